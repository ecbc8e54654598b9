/* command.c -- the way into every command: what is refused before its function runs. */

#include "command/command.h"

#include "base/panic.h"
#include "command/acl_user.h"
#include "command/block.h"
#include "command/settings.h"
#include "keyspace/keyspace.h"

#define UNKNOWN_WORD_MAX 128 /* of an unknown command, and of all its arguments together */

bool command_arity_fits(const struct command *c, uint32_t arg_count)
{
    return c->arity >= 0 ? arg_count == (uint32_t)c->arity : arg_count >= (uint32_t)-c->arity;
}

bool command_has_word(const struct bytes *args, uint32_t arg_count, uint32_t from, const char *word)
{
    for (uint32_t i = from; i < arg_count; i++)
        if (bytes_equal_nocase_string(args[i], word))
            return true;
    return false;
}

bool command_reads(const struct command *c, const struct bytes *args, uint32_t arg_count)
{
    if (!(c->flags & CMD_STORE_OPTION))
        return (c->flags & CMD_READ) != 0;
    /* One that is no option costs an entry, no more. */
    return !command_has_word(args, arg_count, 2, "store") &&
           !command_has_word(args, arg_count, 2, "storedist");
}

bool command_may_block(const struct command *c, const struct bytes *args, uint32_t arg_count)
{
    if (!c->blocks_by_option)
        return (c->flags & CMD_BLOCKING) != 0;
    return command_has_word(args, arg_count, 1, "block");
}

bool command_is_passed_on(const struct command *c)
{
    const uint32_t of_operators = CMD_ADMIN | CMD_NO_SCRIPT; /* PFDEBUG is CMD_ADMIN, too */
    return (c->flags & (CMD_WRITE | CMD_MAY_REPLICATE)) != 0 &&
           (c->flags & of_operators) != of_operators;
}

/* A word of the client's as an error repeats it: cut, and without line ends. */
static void append_word(struct buf *text, struct bytes word, size_t max)
{
    for (size_t i = 0; i < MIN(word.size, max); i++) {
        const uint8_t c = bytes_data(word)[i];
        if (c == '\0') /* Redis prints the word as a C string */
            return;
        buf_append_u8(text, c == '\r' || c == '\n' ? ' ' : c);
    }
}

void command_unknown_text(const struct bytes *args, uint32_t arg_count, struct buf *text)
{
    const struct command *container;
    command_find(args, arg_count, &container);
    if (container != NULL && arg_count > 1) {
        const bool own_words = (container->subcommands->flags & CMD_UNLISTED) != 0;
        buf_append_string(text, own_words
                                    ? "ERR unknown subcommand or wrong number of arguments for '"
                                    : "ERR unknown subcommand '");
        append_word(text, args[1], UNKNOWN_WORD_MAX);
        buf_append_string(text, "'. Try ");
        for (const char *c = container->name; *c != '\0'; c++)
            buf_append_u8(text, (uint8_t)(*c >= 'a' && *c <= 'z' ? *c - 'a' + 'A' : *c));
        buf_append_string(text, " HELP.");
        return;
    }

    buf_append_string(text, "ERR unknown command '");
    append_word(text, args[0], UNKNOWN_WORD_MAX);
    buf_append_string(text, "', with args beginning with: ");
    const size_t begin = text->size;
    for (uint32_t i = 1; i < arg_count && text->size - begin < UNKNOWN_WORD_MAX; i++) {
        buf_append_u8(text, '\'');
        append_word(text, args[i], UNKNOWN_WORD_MAX - (text->size - begin - 1));
        buf_append_string(text, "' ");
    }
}

bool command_is_out_of_memory(const struct exec *x)
{
    return (x->command->flags & CMD_DENY_OOM) &&
           settings_are_full(x->settings, x->keyspace);
}

/* Its EXEC was, or it has waited since. */
static bool is_let_in(const struct exec *x)
{
    return x->in_exec || (x->block != NULL && x->block->ready != NULL);
}

bool command_always(const struct bytes *args, uint32_t arg_count)
{
    (void)args;
    (void)arg_count;
    return true;
}

bool command_is_effect(const struct exec *x)
{
    return x->command->run != NULL && (x->in_exec || x->in_script) &&
           !keyspace_is_read_only(x->keyspace);
}

/* Whether the keys that it looks at count as used (OBJECT IDLETIME, FREQ). */
static void note_use(struct exec *x, bool counts)
{
    if (x->keyspace == NULL || x->is_in_worker)
        return; /* it looks at none, or in a view */
    keyspace_note_use(x->keyspace,
                      settings_keep_frequency(x->settings) ? ACCESS_FREQUENCY : ACCESS_TIME,
                      counts);
}

/* TOUCH is there to make a key used. */
static bool counts_as_use(const struct exec *x)
{
    return (x->command->flags & CMD_NO_TOUCH) == 0 &&
           (!x->leaves_unused || strcmp(x->command->name, "touch") == 0);
}

void command_execute(struct exec *x)
{
    const struct command *c = x->command;
    CHECK(c != NULL);
    CHECK(command_arity_fits(c, x->arg_count));

    if (c->flags & CMD_NOT_YET) {
        char name[COMMAND_NAME_MAX];
        const struct bytes full = command_full_name(c, name);
        reply_errorf(x, "ERR '%.*s' is not supported yet by AvowDB", (int)full.size, name);
        return;
    }
    if (c->flags & CMD_LOCAL && !command_is_effect(x)) {
        x->host->local(x->host_context, x);
        return;
    }
    if (!is_let_in(x) && !x->in_script && command_is_out_of_memory(x)) {
        reply_error(x, "OOM command not allowed when used memory > 'maxmemory'.");
        return;
    }
    CHECK(c->run != NULL);
    const bool tells_end =
        x->client != NULL && x->host->begins != NULL && x->host->begins(x->host_context, x);
    note_use(x, counts_as_use(x));
    const bool counts = x->keyspace != NULL && x->client != NULL && x->user != ACL_NODE_USER &&
                        command_reads(c, x->args, x->arg_count);
    if (counts)
        keyspace_count_lookups(x->keyspace, true);
    c->run(x);
    if (counts)
        keyspace_count_lookups(x->keyspace, false);
    note_use(x, false);
    if (tells_end)
        x->host->ends(x->host_context, x);
}
