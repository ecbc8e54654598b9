/* object_random.c -- elements by chance. Large objects are ordered by a keyed hash and have no
 * index, so a draw begins at a random hash. For a write all nodes and versions must draw alike. */

#include "keyspace/object_rows.h"

#include "base/prng.h"

#define COUNTED_MAX 1024 /* elements in rows: up to here a random one is drawn by counting */
#define RANDOM_AFTER_SEEK 64
#define HASHES ((uint64_t)1 << 52)
/* With fewer, or more of them taken, a set that is popped gets holes that skew single draws. */
#define SAMPLE_ELEMENTS 64
#define SAMPLE_ONE_OF 8
#define HOLE_ELEMENTS 16 /* hashes for so many are empty by chance once in e^16 draws */
#define HOLE_TRIES 32    /* each halves what is unknown of a hole, on average */

/* To the steps-th element from here; behind the last comes the first. */
static void go_round(struct object_cursor *cursor, uint64_t steps, struct bytes *subkey,
                     struct bytes *value)
{
    struct object *o = cursor->object;
    const uint8_t space = cursor->space;
    for (int ends = 0; steps > 0;) {
        steps -= object_leap(cursor, steps - 1, BYTES_NONE);
        if (object_next(cursor, subkey, value)) {
            steps--;
            continue;
        }
        ends++;
        CHECK(ends <= RANDOM_AFTER_SEEK); /* as often, if there is one element in rows */
        object_cursor_close(cursor);
        object_seek(o, cursor, space, BYTES_NONE, FORWARD);
    }
}

/* To the first element from a hash on. SSCAN with SREM leaves a hole, whose hashes would all lead
 * to the same few elements: then another hash is drawn, outside of what is known of that hole. */
static void seek_outside_holes(struct object *o, struct object_cursor *cursor, uint8_t space,
                               uint64_t from, struct prng *chance, struct bytes *subkey,
                               struct bytes *value)
{
    for (int tries = 1;; tries++) {
        object_seek_hash(o, cursor, space, from);
        go_round(cursor, 1, subkey, value);
        const uint64_t first = object_cursor_hash(cursor), hole = (first - from) % HASHES;
        if (hole <= HASHES * HOLE_ELEMENTS / o->count || tries == HOLE_TRIES)
            return;
        object_cursor_close(cursor);
        from = (first + prng_below(chance, HASHES - hole)) % HASHES;
    }
}

/* Keeps an element in the object's memory. */
static void keep(struct object *o, struct bytes *subkey, struct bytes *value)
{
    buf_reset(&o->text);
    buf_append_bytes(&o->text, *subkey);
    buf_append_bytes(&o->text, *value);
    *subkey = bytes_of(buf_data(&o->text), subkey->size);
    *value = bytes_of(buf_data(&o->text) + subkey->size, value->size);
}

void object_random(struct object *o, uint8_t space, struct prng *chance, struct bytes *subkey,
                   struct bytes *value)
{
    CHECK(o->count > 0);
    CHECK(space_is_hashed(space));
    const bool counts = object_is_packed(o) || o->count <= COUNTED_MAX;
    const uint64_t from = counts ? 0 : prng_below(chance, HASHES);
    uint64_t steps = 1 + prng_below(chance, counts ? o->count : RANDOM_AFTER_SEEK);
    struct object_cursor cursor;
    if (counts) {
        object_seek(o, &cursor, space, BYTES_NONE, FORWARD);
    } else if (keyspace_is_read_only(o->keyspace) || o->keyspace->draws_outside_holes) {
        seek_outside_holes(o, &cursor, space, from, chance, subkey, value);
        steps--;
    } else {
        object_seek_hash(o, &cursor, space, from);
    }
    go_round(&cursor, steps, subkey, value);
    keep(o, subkey, value);
    object_cursor_close(&cursor);
}

/* It takes two numbers of chance whatever it finds, so a rehearsal on older rows comes to the same
 * places. */
void object_sample_begin(struct object *o, uint8_t space, struct prng *chance,
                         struct object_sample *s)
{
    CHECK(o->count > (uint64_t)8 * SAMPLE_ELEMENTS); /* it must not come round to its beginning */
    s->from = prng_below(chance, HASHES);
    s->hashes = HASHES * SAMPLE_ELEMENTS / o->count;
    prng_seed(&s->chance, prng_next(chance));
    object_seek_hash(o, &s->cursor, space, s->from);
}

bool object_sample_next(struct object_sample *s, struct bytes *subkey, struct bytes *value)
{
    uint64_t steps = 1;
    while (prng_below(&s->chance, SAMPLE_ONE_OF) != 0)
        steps++;
    go_round(&s->cursor, steps, subkey, value);
    return (object_cursor_hash(&s->cursor) - s->from) % HASHES < s->hashes;
}

void object_sample_end(struct object_sample *s)
{
    object_cursor_close(&s->cursor);
}
