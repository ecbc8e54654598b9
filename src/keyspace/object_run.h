/* object_run.h -- subkeys whose rows are about to be changed, some at a time: so the memory brings
 * what those changes look for side by side, where a walk that changes each row in turn would wait
 * for one after the other. Nothing but the time depends on it.
 *
 *     while (object_next(...) && object_run_add(&run, o, space, subkey)) ...
 *     object_bring(o);
 *     for (uint32_t i = 0; i < run.count; i++)
 *         object_put(o, space, object_run_at(&run, i), ...); */

#ifndef KEYSPACE_OBJECT_RUN_H
#define KEYSPACE_OBJECT_RUN_H

#include "base/buf.h"
#include "keyspace/object.h"

#define OBJECT_RUN_MAX 16
#define OBJECT_RUN_BYTES 4096 /* beyond them the copies cost more than the waits */

struct object_run { /* all zero: empty */
    struct buf text; /* copies */
    size_t ends[OBJECT_RUN_MAX];
    uint32_t count;
};

/* Of space of o. false: it was the last that fits. */
static inline bool object_run_add(struct object_run *run, struct object *o, uint8_t space,
                                  struct bytes subkey)
{
    object_ask(o, space, subkey);
    buf_append_bytes(&run->text, subkey);
    run->ends[run->count++] = run->text.size;
    return run->count < OBJECT_RUN_MAX;
}

static inline struct bytes object_run_at(const struct object_run *run, uint32_t i)
{
    const size_t from = i == 0 ? 0 : run->ends[i - 1];
    return bytes_from(bytes_of(buf_data(&run->text), run->ends[i]), from);
}

static inline void object_run_reset(struct object_run *run)
{
    buf_reset(&run->text);
    run->count = 0;
}

static inline void object_run_clear(struct object_run *run)
{
    buf_clear(&run->text);
}

#endif
