/* script_route.c -- where the origin sends a request that runs a script: to the reads or to the
 * log, with its source or its sha (machine_script_*() of machine.h). Nothing here changes a row. */

#include "machine/script.h"

#include "machine/machine_internal.h"
#include "machine/script_hints.h"
#include "machine/script_text.h"

static bool is_declared_to_read(struct bytes source)
{
    if (!bytes_has_prefix(source, BYTES("#!")))
        return false;
    struct buf error = {0};
    uint32_t flags;
    const bool good = script_flags_parse(source, &flags, &error);
    buf_clear(&error);
    return good && (flags & SCRIPT_NO_WRITES);
}

bool script_brings_source(const struct command *c)
{
    return strncmp(c->name, "eval", 4) == 0 && strncmp(c->name, "evalsha", 7) != 0;
}

uint32_t script_call_of(const struct command *c, const struct request *r)
{
    char hex[SHA1_HEX_SIZE + 1];
    if (!script_brings_source(c) || (r->flags & REQUEST_SHA))
        return script_hint_of_call(r->args[1]);
    sha1_hex(r->args[1], hex);
    return script_hint_of_call(bytes_of(hex, SHA1_HEX_SIZE));
}

bool machine_script_only_reads(struct machine *m, const struct command *c, const struct request *r)
{
    uint8_t sha[SHA1_SIZE];
    if (strncmp(c->name, "fcall", 5) == 0)
        return function_only_reads(m, r->args[1]);
    if (script_brings_source(c))
        return is_declared_to_read(r->args[1]);
    return sha1_parse(r->args[1], sha) && script_is_stored(m->keyspace, sha) &&
           is_declared_to_read(script_source(m->keyspace, sha));
}

enum script_way machine_script_way(struct machine *m, const struct command *c,
                                   const struct request *r, bool follows_writes)
{
    uint8_t sha[SHA1_SIZE];
    char hex[SHA1_HEX_SIZE + 1];
    const bool is_ro = (c->flags & CMD_READ) != 0;
    const bool has_source = script_brings_source(c);
    if (strncmp(c->name, "fcall", 5) == 0) {
        if (is_ro)
            return SCRIPT_READS;
        const struct bytes hint = function_hint_of(m, r->args[1]);
        const bool known = hint.size > 0 && script_has_written(m, script_hint_of_name(hint));
        arena_reset(&m->arena);
        return known ? SCRIPT_TO_LOG : SCRIPT_TRY_READ;
    }
    if (has_source)
        sha1(r->args[1], sha);
    else if (!sha1_parse(r->args[1], sha))
        return SCRIPT_READS; /* NOSCRIPT */
    const bool stored = script_is_stored(m->keyspace, sha);
    if (stored && (is_ro || is_declared_to_read(script_source(m->keyspace, sha))))
        return SCRIPT_READS;
    sha1_print(sha, hex);
    const uint64_t hint = has_source && !stored ? script_hint_of_shape(r->args[1])
                                                : script_hint_of_name(bytes_of(hex, SHA1_HEX_SIZE));
    if (!is_ro && script_has_written(m, hint))
        return SCRIPT_TO_LOG;
    if (stored && follows_writes && script_text_only_reads(script_source(m->keyspace, sha)))
        return SCRIPT_READS;
    return SCRIPT_TRY_READ;
}

static bool mentions_publish(struct bytes text)
{
    const struct bytes word = BYTES("publish");
    for (size_t i = 0; i + word.size <= text.size; i++)
        if ((bytes_data(text)[i] | 0x20) == 'p' &&
            bytes_equal_nocase(bytes_of(bytes_data(text) + i, word.size), word))
            return true;
    return false;
}

bool machine_script_may_publish(struct machine *m, const struct command *c, const struct request *r)
{
    uint8_t sha[SHA1_SIZE];
    if (!(c->flags & CMD_TRY_READ) || (c->flags & CMD_READ))
        return false;
    for (uint32_t i = 3; i < r->arg_count; i++) /* the command's name may be an argument */
        if (r->args[i].size <= strlen("spublish") && mentions_publish(r->args[i]))
            return true;
    if (script_brings_source(c))
        return mentions_publish(r->args[1]);
    const bool is_known = strcmp(c->name, "evalsha") == 0 && sha1_parse(r->args[1], sha) &&
                          script_is_stored(m->keyspace, sha);
    return !is_known || mentions_publish(script_source(m->keyspace, sha));
}

bool machine_script_is_new(struct machine *m, const struct request *r)
{
    uint8_t sha[SHA1_SIZE];
    if (r->kind != REQ_COMMAND || r->arg_count < 3 ||
        (!bytes_equal_nocase_string(r->args[0], "eval") &&
         !bytes_equal_nocase_string(r->args[0], "eval_ro")))
        return false;
    sha1(r->args[1], sha);
    return !script_is_stored(m->keyspace, sha);
}

struct request machine_script_store(const struct request *r, struct arena *arena)
{
    struct bytes *args = arena_alloc(arena, 3 * sizeof(*args));
    args[0] = BYTES("script");
    args[1] = BYTES("load");
    args[2] = r->args[1];
    return (struct request){.kind = REQ_COMMAND,
                            .flags = REQUEST_SHA,
                            .db = r->db,
                            .user = ACL_NODE_USER,
                            .args = args,
                            .arg_count = 3};
}

void machine_script_shorten(struct machine *m, struct request *r, struct arena *arena)
{
    uint8_t sha[SHA1_SIZE];
    if (r->kind != REQ_COMMAND || (r->flags & REQUEST_SHA) || r->arg_count < 3 ||
        !bytes_equal_nocase_string(r->args[0], "eval") || r->args[1].size <= SHA1_HEX_SIZE)
        return;
    sha1(r->args[1], sha);
    if (!script_is_stored(m->keyspace, sha))
        return;
    char hex[SHA1_HEX_SIZE + 1];
    sha1_print(sha, hex);
    struct bytes *args = arena_alloc(arena, r->arg_count * sizeof(*args));
    memcpy(args, r->args, r->arg_count * sizeof(*args));
    args[1] = arena_copy(arena, bytes_of(hex, SHA1_HEX_SIZE));
    r->args = args;
    r->flags |= REQUEST_SHA;
}
