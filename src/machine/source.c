/* source.c -- see source.h. */

#include "machine/source.h"

void source_begin(struct source *s, const struct exec *outer, struct request as)
{
    *s = (struct source){.outer = outer, .settings = *outer->settings, .request = as};
    s->request.kind = REQ_COMMAND;
    arena_init(&s->arena);
}

void source_end(struct source *s)
{
    arena_clear(&s->arena);
    buf_clear(&s->reply);
}

bool source_is_select(const struct bytes *words)
{
    return bytes_equal_nocase_string(words[0], "select");
}

static bool select_db(const struct machine *m, struct request *r)
{
    int64_t db;
    if (r->arg_count != 2 || !bytes_to_int64(r->args[1], &db) || db < 0 ||
        db >= keyspace_database_count(m->keyspace))
        return false;
    r->db = (uint8_t)db;
    return true;
}

static bool is_known(struct exec *x)
{
    if (x->command == NULL || (x->command->flags & CMD_NOT_YET))
        return false;
    if (x->command->flags & (CMD_WRITE | CMD_MACHINE))
        return true;
    /* Sources also pass on PUBLISH and PFCOUNT. They run on all nodes, as in a transaction. */
    x->in_exec = x->level >= FEATURE_LEVEL_FOLLOWS_ALL;
    return command_is_effect(x);
}

bool source_run(struct source *s, const struct bytes *words, uint32_t count)
{
    struct machine *m = s->outer->machine;
    struct exec x;
    s->request.args = words;
    s->request.arg_count = count;
    buf_reset(&s->reply);
    exec_begin(m, &x, &s->request);
    x.is_replayed = m->level >= FEATURE_LEVEL_FOLLOWS_ALL;
    x.arena = &s->arena;
    x.settings = &s->settings;
    x.chance = s->outer->chance;
    x.reply = (struct reply){.out = &s->reply, .protocol = 2};
    x.command = command_at_level(command_find(words, count, NULL), m->level);
    if (source_is_select(words)) {
        if (select_db(m, &s->request))
            (void)exec_is_allowed(&x); /* it replies the refusal */
        else
            reply_error(&x, "ERR the source has more databases than this cluster ('databases')");
    } else if (is_known(&x)) {
        exec_command(m, &x, &s->request);
    } else {
        reply_error(&x, "ERR AvowDB does not have this command");
    }
    arena_reset(&s->arena);
    return x.reply.errors == 0;
}

void source_tell_refusal(const struct source *s, struct exec *x, const char *code)
{
    const struct request *r = &s->request;
    const struct bytes name = r->args[0], key = r->arg_count > 1 ? r->args[1] : BYTES_NONE;
    const size_t size = s->reply.size > 3 ? s->reply.size - 3 : 0; /* "-" ... "\r\n" */
    reply_errorf(x, "%s the source's %.*s is refused: %.*s (its first argument: '%.*s')", code,
                 (int)MIN(name.size, 32), (const char *)bytes_data(name), (int)MIN(size, 120),
                 (const char *)buf_data(&s->reply) + 1, (int)MIN(key.size, 48),
                 (const char *)bytes_data(key));
}

void source_tell_missing(struct machine *m, struct request *command,
                         const struct missing_rows *missing)
{
    if (source_is_select(command->args))
        (void)select_db(m, command); /* apply refuses a wrong one */
    else
        missing_of_command(m, command, missing);
}
