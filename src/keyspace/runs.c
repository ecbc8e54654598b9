/* runs.c -- see runs.h. */

#include "keyspace/runs.h"

#include "keyspace/meta.h"

#define FOUND_MIN 8 /* look-ups cost about as much as a walk that proves useless */
#define FOUND_MAX 1024
#define STEPS_PER_LOOKUP 8
#define CREDIT_MAX 256  /* steps: a dense stretch does not pay for a long way behind it */
#define STEP_BYTES 1024 /* of a row that is passed count as one more step */

static struct bytes map_of(struct bytes key)
{
    return bytes_of(key.data, ITEM_KEY_SUBKEY);
}

static void end_walk(struct run *r)
{
    kv_iterator_free(r->walk);
    r->walk = NULL;
    r->found = 0;
}

static struct run *run_of(struct runs *all, struct bytes key)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (bytes_has_prefix(buf_bytes(&all->of[i].asked), map_of(key)))
            return &all->of[i];
    struct run *r = &all->of[all->count < RUNS_MAX ? all->count++ : all->oldest++ % RUNS_MAX];
    end_walk(r);
    buf_reset(&r->asked);
    r->needed = FOUND_MIN;
    return r;
}

static void begin_walk(struct run *r, struct kv *kv, struct bytes key)
{
    uint8_t end[ITEM_KEY_SUBKEY];
    memcpy(end, key.data, sizeof(end));
    end[sizeof(end) - 1]++; /* the next space */
    r->walk = kv_iterate_near(kv, (struct kv_range){key, bytes_of(end, sizeof(end))});
    r->is_on_row = kv_iterator_first(r->walk);
    r->credit = STEPS_PER_LOOKUP;
}

/* false: key lies too far ahead, or the walk has failed; a look-up then meets what is wrong. */
static bool walk_to(struct run *r, struct bytes key, uint64_t *steps)
{
    r->credit = MIN(r->credit + STEPS_PER_LOOKUP, CREDIT_MAX);
    for (*steps = 1; r->is_on_row && bytes_compare(kv_iterator_key(r->walk), key) < 0;) {
        const bool was_asked = bytes_equal(kv_iterator_key(r->walk), buf_bytes(&r->asked));
        uint64_t cost = 1 + (was_asked ? 0 : kv_iterator_value(r->walk).size / STEP_BYTES);
        if (cost > r->credit)
            return false;
        r->is_on_row = kv_iterator_next(r->walk);
        cost += kv_iterator_passed(r->walk);
        r->credit -= MIN(cost, r->credit);
        *steps += cost;
    }
    return r->is_on_row || kv_iterator_status(r->walk, NULL) == STATUS_OK;
}

static enum status take_row(const struct run *r, struct bytes key, struct buf *value)
{
    const bool is_there = r->is_on_row && bytes_equal(kv_iterator_key(r->walk), key);
    buf_set(value, is_there ? kv_iterator_value(r->walk) : BYTES_NONE);
    return is_there ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status runs_get(struct runs *all, struct kv *kv, struct bytes key, struct buf *value,
                     uint64_t *steps, struct error *e)
{
    struct run *r = run_of(all, key);
    if (bytes_compare(key, buf_bytes(&r->asked)) < 0)
        end_walk(r);
    else if (r->walk == NULL && r->found >= r->needed)
        begin_walk(r, kv, key);
    if (r->walk != NULL && !walk_to(r, key, steps)) {
        end_walk(r);
        r->needed = MIN(2 * r->needed, FOUND_MAX);
    }
    buf_set(&r->asked, key);
    if (r->walk != NULL)
        return take_row(r, key, value);
    const enum status status = kv_get(kv, key, value, e);
    r->found += status == STATUS_OK; /* filters answer for the others */
    *steps = 0;
    return status;
}

void runs_end(struct runs *all)
{
    while (all->count > 0) {
        struct run *r = &all->of[--all->count];
        end_walk(r);
        buf_recycle(&r->asked);
    }
}

void runs_clear(struct runs *all)
{
    runs_end(all);
    for (size_t i = 0; i < RUNS_MAX; i++)
        buf_clear(&all->of[i].asked);
}
