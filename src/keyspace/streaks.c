/* streaks.c -- see streaks.h. */

#include "keyspace/streaks.h"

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

static void end_walk(struct streak *s)
{
    kv_iterator_free(s->walk);
    s->walk = NULL;
    s->found = 0;
}

static struct streak *streak_of(struct streaks *all, struct bytes key)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (bytes_has_prefix(buf_bytes(&all->of[i].asked), map_of(key)))
            return &all->of[i];
    struct streak *s =
        &all->of[all->count < STREAKS_MAX ? all->count++ : all->oldest++ % STREAKS_MAX];
    end_walk(s);
    buf_reset(&s->asked);
    s->needed = FOUND_MIN;
    return s;
}

static void begin_walk(struct streak *s, struct kv *kv, struct bytes key)
{
    uint8_t end[ITEM_KEY_SUBKEY];
    memcpy(end, key.data, sizeof(end));
    end[sizeof(end) - 1]++; /* the next space */
    s->walk = kv_iterate_near(kv, (struct kv_range){key, bytes_of(end, sizeof(end))});
    s->is_on_row = kv_iterator_first(s->walk);
    s->credit = STEPS_PER_LOOKUP;
}

/* false: key lies too far ahead, or the walk has failed; a look-up then meets what is wrong. */
static bool walk_to(struct streak *s, struct bytes key, uint64_t *steps)
{
    s->credit = MIN(s->credit + STEPS_PER_LOOKUP, CREDIT_MAX);
    for (*steps = 1; s->is_on_row && bytes_compare(kv_iterator_key(s->walk), key) < 0;) {
        const bool was_asked = bytes_equal(kv_iterator_key(s->walk), buf_bytes(&s->asked));
        uint64_t cost = 1 + (was_asked ? 0 : kv_iterator_value(s->walk).size / STEP_BYTES);
        if (cost > s->credit)
            return false;
        s->is_on_row = kv_iterator_next(s->walk);
        cost += kv_iterator_passed(s->walk);
        s->credit -= MIN(cost, s->credit);
        *steps += cost;
    }
    return s->is_on_row || kv_iterator_status(s->walk, NULL) == STATUS_OK;
}

static enum status take_row(const struct streak *s, struct bytes key, struct buf *value)
{
    const bool is_there = s->is_on_row && bytes_equal(kv_iterator_key(s->walk), key);
    buf_set(value, is_there ? kv_iterator_value(s->walk) : BYTES_NONE);
    return is_there ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status streaks_get(struct streaks *all, struct kv *kv, struct bytes key, struct buf *value,
                        uint64_t *steps, struct error *e)
{
    struct streak *s = streak_of(all, key);
    if (bytes_compare(key, buf_bytes(&s->asked)) < 0)
        end_walk(s);
    else if (s->walk == NULL && s->found >= s->needed)
        begin_walk(s, kv, key);
    if (s->walk != NULL && !walk_to(s, key, steps)) {
        end_walk(s);
        s->needed = MIN(2 * s->needed, FOUND_MAX);
    }
    buf_set(&s->asked, key);
    if (s->walk != NULL)
        return take_row(s, key, value);
    const enum status status = kv_get(kv, key, value, e);
    s->found += status == STATUS_OK; /* filters answer for the others */
    *steps = 0;
    return status;
}

void streaks_end(struct streaks *all)
{
    while (all->count > 0) {
        struct streak *s = &all->of[--all->count];
        end_walk(s);
        buf_recycle(&s->asked);
    }
}

void streaks_clear(struct streaks *all)
{
    streaks_end(all);
    for (size_t i = 0; i < STREAKS_MAX; i++)
        buf_clear(&all->of[i].asked);
}
