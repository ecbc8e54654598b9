/* copied.c -- how much a short request will copy from other keys, by their sizes as memory has
 * them now. A hint for its origin, which ends a batch by it. */

#include "machine/machine_internal.h"

#include "command/keyspec.h"

static uint64_t of_command(struct machine *m, const struct request *r)
{
    struct key_list keys;
    const struct command *command = command_find(r->args, r->arg_count, NULL);
    if (command == NULL || command->copies == COPIES_NOTHING || ahead_keys(m, r, &keys) == NULL)
        return 0;
    uint64_t sum = 0, least = UINT64_MAX;
    for (size_t i = 0; i < keys.count; i++) {
        if (!(keys.keys[i].flags & KEY_RO))
            continue;
        const struct bytes name = r->args[keys.keys[i].position];
        const uint64_t bytes = keyspace_peek_size(m->keyspace, r->db, name);
        if (command->copies == COPIES_FIRST)
            return bytes;
        sum += bytes;
        least = MIN(least, bytes);
    }
    return command->copies == COPIES_LEAST ? MIN(least, sum) : sum;
}

uint64_t machine_copied_bytes(struct machine *m, const struct request *r)
{
    uint64_t bytes = r->kind == REQ_COMMAND ? of_command(m, r) : 0;
    struct request command;
    for (uint32_t i = 1; r->kind == REQ_EXEC && i < r->arg_count; i++)
        if (exec_decode_command(r->args[i], &m->arena, &command))
            bytes += of_command(m, &command);
    arena_reset(&m->arena);
    return bytes;
}
