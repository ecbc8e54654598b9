/* missing.c -- the rows that requests are going to need and memory does not have, for the node to
 * fetch (node/fetch.c). All of it is a hint: a row that is not told is read by who needs it, and
 * nonsense is left to machine_apply(). Only rows whose keys are known beforehand are told, not
 * those that a walk (walks.c) or a script comes to. */

#include "machine/machine_internal.h"

#include "base/encode.h"
#include "command/keyspec.h"
#include "keyspace/evict.h"
#include "keyspace/expire.h"
#include "keyspace/object.h"

static const struct element_names no_elements;

/* XREAD waits for what comes behind the last entry at its turn, so that turn is not put off. */
bool missing_is_passed_over(const struct command *command, const struct request *r)
{
    if (!(command->flags & CMD_READ) || !(command->flags & CMD_BLOCKING))
        return false;
    for (uint32_t i = 1; i < r->arg_count; i++)
        if (bytes_equal(r->args[i], BYTES("$")) || bytes_equal(r->args[i], BYTES("+")))
            return true;
    return false;
}

void missing_of_keys(struct keyspace *k, const struct command *command, const struct request *r,
                     const struct key_list *keys, const struct missing_rows *missing)
{
    const uint32_t number = keyspace_database_number(k, r->db);
    struct element_names elements = ahead_elements(command, r);
    elements.with_deadlines = (command->flags & CMD_WRITE) || command->elements.of_deadlines;
    for (size_t i = 0; i < keys->count; i++)
        keyspace_tell_missing(k, number, r->args[keys->keys[i].position], elements, missing);
}

void missing_by_probe(struct exec x, const struct key_list *keys,
                      const struct missing_rows *missing)
{
    struct object o;
    x.reply = (struct reply){0};
    for (size_t i = 0; x.command->probe != NULL && i < keys->count; i++)
        if (object_probe_begin(x.keyspace, x.db, x.args[keys->keys[i].position], missing, &o)) {
            x.command->probe(&x, &o);
            object_probe_end(&o);
        }
}

bool missing_of_command(struct machine *m, const struct request *r,
                        const struct missing_rows *missing)
{
    struct key_list keys;
    const struct command *command = ahead_keys(m, r, &keys);
    if (command == NULL || missing_is_passed_over(command, r))
        return false;
    if (is_replay(command) && import_source_sent(m, r)) /* not one within another */
        replay_tell_missing(m, r, missing);
    missing_of_keys(m->keyspace, command, r, &keys, missing);
    if (command->probe != NULL) {
        struct exec x;
        exec_begin(m, &x, r);
        x.command = command;
        missing_by_probe(x, &keys, missing);
    }
    return ahead_walks(command, r);
}

static bool of_transaction(struct machine *m, const struct request *r,
                           const struct missing_rows *missing)
{
    struct watch *watches;
    struct request command;
    uint32_t count;
    bool walks = false;
    if (r->arg_count == 0 || !exec_decode_watches(r->args[0], &m->arena, &watches, &count))
        return false;
    for (uint32_t i = 0; i < count; i++)
        keyspace_tell_missing(m->keyspace, watches[i].number, watches[i].key, no_elements, missing);
    for (uint32_t i = 1; i < r->arg_count; i++)
        if (exec_decode_command(r->args[i], &m->arena, &command))
            walks |= missing_of_command(m, &command, missing);
    return walks;
}

static void of_due_names(struct machine *m, struct bytes all, const struct missing_rows *missing)
{
    struct reader names;
    reader_init(&names, all);
    while (reader_left(&names) > 0) {
        const struct due_name due = expire_read_name(&names);
        if (names.failed)
            return;
        if (due.db != DUE_NO_KEY)
            keyspace_tell_missing(m->keyspace, due.db, due.name, no_elements, missing);
    }
}

static void of_victims(struct machine *m, struct bytes all, const struct missing_rows *missing)
{
    struct reader names;
    reader_init(&names, all);
    while (reader_left(&names) > 0) {
        const struct evict_name victim = evict_read_name(&names);
        if (names.failed)
            return;
        keyspace_tell_missing(m->keyspace, victim.db, victim.name, no_elements, missing);
    }
}

static bool of_request(struct machine *m, const struct request *r,
                       const struct missing_rows *missing)
{
    const struct request sent = request_without_client(r);
    if (r->kind == REQ_COMMAND)
        return missing_of_command(m, &sent, missing);
    if (r->kind == REQ_EXEC)
        return of_transaction(m, r, missing);
    if (r->kind == REQ_FOLLOW)
        follow_tell_missing(m, r, missing);
    else if (r->kind == REQ_EXPIRE_DUE && r->arg_count == 2)
        of_due_names(m, r->args[1], missing);
    else if (r->kind == REQ_EVICT && r->arg_count == 1)
        of_victims(m, r->args[0], missing);
    return false;
}

void machine_tell_missing(struct machine *m, const struct request *r,
                          const struct missing_rows *missing)
{
    of_request(m, r, missing);
    arena_reset(&m->arena);
}

static void tell_keys(struct machine *m, const struct request *r, key_taker *take, void *context)
{
    struct key_list keys;
    if (ahead_keys(m, r, &keys) == NULL)
        return;
    for (size_t i = 0; i < keys.count; i++)
        take(context, r->db, r->args[keys.keys[i].position]);
}

void machine_tell_keys(struct machine *m, const struct request *r, key_taker *take, void *context)
{
    struct request command = request_without_client(r);
    tell_keys(m, &command, take, context);
    for (uint32_t i = 1; r->kind == REQ_EXEC && i < r->arg_count; i++)
        if (exec_decode_command(r->args[i], &m->arena, &command))
            tell_keys(m, &command, take, context);
    arena_reset(&m->arena);
}

/* How many of the keys that are due r deletes, whichever they are. */
static uint32_t due_limit(const struct request *r)
{
    const bool has_limit = r->kind == REQ_EXPIRE_DUE && r->arg_count == 2 && r->args[0].size == 4;
    return has_limit ? get_le32(r->args[0].data) : 0;
}

struct entry_missing machine_tell_entry_missing(struct machine *m, struct bytes payload,
                                                bool is_next, const struct missing_rows *missing)
{
    struct entry_missing told = {.is_whole = true};
    struct entry_head head;
    struct reader reader;
    struct request r;
    struct error e;
    if (entry_decode(payload, &head, &reader, &e) != STATUS_OK)
        return told;
    const bool is_own = entry_is_own(m, &head);
    struct look_ahead ahead = {0};
    uint32_t limit = 0;
    for (uint32_t i = 0; i < head.count; i++) {
        const bool may_lack = machine_look_ahead(m, &ahead, reader_rest(&reader));
        if (!request_decode(&reader, &m->arena, &r))
            break;
        if (may_lack && (is_own || !(r.flags & REQUEST_READ)))
            told.may_walk |= of_request(m, &r, missing);
        limit = MAX(limit, due_limit(&r));
    }
    arena_reset(&m->arena);
    const struct expire_look look = {head.clock_ms, .limit = limit, .missing_max = UINT32_MAX};
    if (limit > 0 && is_next)
        expire_tell_missing(m->keyspace, look, missing);
    told.is_whole = limit == 0 || is_next;
    return told;
}
