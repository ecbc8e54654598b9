/* long_read.c -- see long_read.h. */

#include "command/long_read.h"

#include <stdlib.h>

#include "base/prng.h"
#include "command/keyspec.h"
#include "command/settings.h"
#include "keyspace/object.h"
#include "keyspace/view.h"

#define ROW_BYTES (LONG_READ_BYTES / LONG_READ_ROWS)
#define CHUNK_BYTES 4096 /* of a string in one row */
/* Rows that are not flushed must be copied for the view. Where they are more than these and half
 * of all, the read is one of memory, and hardly takes longer than the copy. */
#define DIRTY_ROWS 1024

struct long_read {
    struct view *view;
    struct exec exec;
    struct settings settings;
    struct prng chance;
    struct arena arena;
    struct buf out;
    bool (*is_wanted)(void *context);
    void *context;
    bool is_given_up;
};

static struct view *view_of_keys(struct exec *x, size_t dirty_max)
{
    struct key_list keys;
    if (!keyspec_extract(x, &keys))
        return NULL;
    struct bytes *names = arena_alloc(x->arena, keys.count * sizeof(*names));
    for (size_t i = 0; i < keys.count; i++)
        names[i] = x->args[keys.keys[i].position];
    return view_open(x->keyspace, x->db, names, keys.count, dirty_max);
}

bool long_read_takes(struct exec *x, uint64_t rows, uint64_t bytes)
{
    const uint64_t work = rows + bytes / ROW_BYTES;
    if (x->is_taken)
        return true;
    if (x->long_rows == 0 || work < x->long_rows || x->in_script)
        return false;
    if (x->rehearsal != NULL)
        return x->is_taken = true;
    const bool is_in_memory = cache_has_all(keyspace_cache(x->keyspace));
    struct view *view = view_of_keys(x, DIRTY_ROWS + (is_in_memory ? rows : work) / 2);
    if (view == NULL)
        return false;
    struct long_read *r = xcalloc(1, sizeof(*r));
    r->view = view;
    r->settings = *x->settings;
    arena_init(&r->arena);
    struct bytes *args = arena_alloc(&r->arena, x->arg_count * sizeof(*args));
    for (uint32_t i = 0; i < x->arg_count; i++)
        args[i] = arena_copy(&r->arena, x->args[i]);
    r->exec = (struct exec){
        .settings = &r->settings,
        .command = x->command,
        .args = args,
        .arg_count = x->arg_count,
        .db = x->db,
        .chance = &r->chance,
        .arena = &r->arena,
        .reply = {.out = &r->out, .protocol = x->reply.protocol, .size_max = x->reply.size_max},
        .level = x->level,
        .is_in_worker = true,
    };
    prng_seed(&r->chance, prng_next(x->chance));
    x->is_taken = true;
    x->long_read = r;
    return true;
}

bool long_read_takes_lookups(struct exec *x, uint64_t rows, uint64_t bytes)
{
    return (x->rehearsal != NULL || !cache_has_all(keyspace_cache(x->keyspace))) &&
           long_read_takes(x, rows, bytes);
}

bool long_read_takes_part(struct exec *x, const struct object *o, uint64_t count)
{
    if (o->type == TYPE_STRING)
        return count > CHUNK_BYTES && long_read_takes_lookups(x, count / CHUNK_BYTES, count);
    count = MIN(count, o->count);
    return count > 0 && long_read_takes(x, count, o->size_bytes / o->count * count);
}

bool long_read_takes_keys(struct exec *x, uint64_t count)
{
    const uint64_t keys = keyspace_size(x->keyspace, x->db);
    if (keys == 0 || x->long_rows == 0)
        return false;
    const uint64_t row_bytes = MIN(keyspace_used_bytes(x->keyspace) / keys, OBJECT_PACKED_BYTES);
    return long_read_takes(x, MIN(count, keys), MIN(count, keys) * row_bytes);
}

bool long_read_goes_on(struct exec *x)
{
    if (!x->is_in_worker)
        return true;
    struct long_read *r = container_of(x, struct long_read, exec);
    r->is_given_up = r->is_given_up || !r->is_wanted(r->context);
    return !r->is_given_up;
}

bool long_read_run(struct long_read *r, bool (*is_wanted)(void *context), void *context)
{
    r->is_wanted = is_wanted;
    r->context = context;
    if (!long_read_goes_on(&r->exec))
        return false;
    r->exec.keyspace = view_enter(r->view);
    r->exec.command->run(&r->exec);
    view_leave(r->view);
    arena_reset(&r->arena);
    return !r->is_given_up;
}

const struct command *long_read_reply(struct long_read *r, struct reply *reply)
{
    struct exec *x = &r->exec;
    struct buf *out = x->reply.out = reply->out;
    if (out == NULL)
        return x->command;
    x->reply.is_cut |= reply->size_max > 0 && out->size + r->out.size > reply->size_max;
    if (x->reply.is_cut) {
        reply_end_cut(x, out->size);
    } else if (out->size > 0) {
        buf_append_bytes(out, buf_bytes(&r->out));
    } else { /* without a copy */
        buf_clear(out);
        *out = r->out;
        buf_init(&r->out);
    }
    *reply = x->reply;
    return x->command;
}

void long_read_free(struct long_read *r)
{
    if (r == NULL)
        return;
    view_close(r->view);
    arena_clear(&r->arena);
    buf_clear(&r->out);
    free(r);
}
