/* test_key_sizes.c -- the counts of keys by size and slot against a walk over all keys. */

#include "test.h"

#include <stdio.h>
#include <string.h>

#include "base/prng.h"
#include "keyspace_world.h"

#define NAMES 40

/* By looking at every key. */
static void count_by_hand(struct world *w, uint32_t db, uint64_t keys[KEY_SIZE_CLASSES])
{
    struct key_cursor cursor;
    struct bytes name;
    uint64_t position;
    enum type type;
    memset(keys, 0, KEY_SIZE_CLASSES * sizeof(*keys));
    keyspace_walk(w->k, &cursor, db, 0);
    while (key_cursor_next(&cursor, &name, &position, &type)) {
        struct object o;
        char kept[16];
        assert_true(name.size < sizeof(kept));
        memcpy(kept, name.data, name.size);
        assert_true(object_open(w->k, db, bytes_of(kept, name.size), &o));
        keys[key_size_class(type, type == TYPE_STRING ? object_string_size(&o) : o.count)]++;
        object_close(&o);
    }
    key_cursor_close(&cursor);
}

static void check(struct world *w, int step)
{
    uint64_t wanted[KEY_SIZE_CLASSES];
    for (uint32_t db = 0; db < 3; db++) {
        count_by_hand(w, db, wanted);
        for (uint32_t type = 1; type <= KEY_SIZE_TYPES; type++) {
            uint64_t keys[KEY_SIZE_BINS] = {0};
            keyspace_sizes(w->k, db, (enum type)type, keys);
            for (uint32_t bin = 0; bin < KEY_SIZE_BINS; bin++)
                if (keys[bin] != wanted[1 + (type - 1) * KEY_SIZE_BINS + bin])
                    fail_msg("step %d: db %u type %u bin %u: %llu", step, db, type, bin,
                             (unsigned long long)keys[bin]);
        }
    }
}

/* false: they are not counted yet. */
static bool check_slots(struct world *w, uint32_t db)
{
    static struct slot_keys counts[KEYSPACE_SLOTS];
    struct key_cursor cursor;
    struct bytes name;
    uint64_t position, left = 0;
    __uint128_t deadlines = 0;
    enum type type;
    if (!keyspace_slot_keys(w->k, db, 0, KEYSPACE_SLOTS - 1, counts))
        return false;
    keyspace_walk(w->k, &cursor, db, 0);
    while (key_cursor_next(&cursor, &name, &position, &type)) {
        struct object o;
        assert_true(object_open_walked(&cursor, name, &o));
        deadlines += o.deadline;
        object_close(&o);
        counts[keyspace_slot(name)].keys--;
    }
    key_cursor_close(&cursor);
    assert_int_equal(keyspace_mean_deadline(w->k, db),
                     (uint64_t)(deadlines / MAX(keyspace_expires(w->k, db), 1)));
    for (size_t slot = 0; slot < KEYSPACE_SLOTS; slot++)
        left |= counts[slot].keys;
    assert_int_equal(left, 0);
    return true;
}

static void change_key(struct world *w, struct prng *p)
{
    static const char text[5000] = "x";
    const uint32_t db = (uint32_t)prng_below(p, 3);
    char name[16], other[16], item[16];
    struct object o;
    snprintf(name, sizeof(name), "%u", (unsigned)prng_below(p, NAMES));
    snprintf(other, sizeof(other), "%u", (unsigned)prng_below(p, NAMES));
    snprintf(item, sizeof(item), "%u", (unsigned)prng_below(p, 1000));
    const bool is_there = object_open(w->k, db, bytes_from_string(name), &o);
    switch (prng_below(p, 6)) {
    case 0:
        object_set_string(&o, bytes_of(text, prng_below(p, sizeof(text))));
        object_set_deadline(&o, prng_chance(p, 1, 4) ? 0 : prng_next(p) >> 1);
        object_save(&o);
        break;
    case 1:
        if (is_there)
            object_delete(&o);
        break;
    case 2:
        if (is_there && strcmp(name, other) != 0)
            object_rename(&o, (uint32_t)prng_below(p, 3), bytes_from_string(other));
        break;
    case 3:
        object_replace(&o, TYPE_STREAM, ENCODING_STREAM);
        object_save(&o);
        break;
    default:
        if (o.type != TYPE_SET)
            object_replace(&o, TYPE_SET, ENCODING_HASHTABLE);
        object_put(&o, SPACE_MEMBER, bytes_from_string(item), BYTES_NONE);
        object_save(&o);
    }
    object_close(&o);
}

static void change(struct world *w, struct prng *p)
{
    const bool is_tried = prng_chance(p, 1, 4), is_nested = prng_chance(p, 1, 2);
    if (is_tried)
        keyspace_savepoint_begin(w->k);
    for (int i = 0; i < 5; i++)
        change_key(w, p);
    if (is_tried && is_nested) {
        keyspace_savepoint_begin(w->k);
        change_key(w, p);
        if (prng_chance(p, 1, 2))
            keyspace_savepoint_end(w->k);
        else
            keyspace_savepoint_roll_back(w->k);
    }
    if (prng_chance(p, 1, 10))
        keyspace_swap(w->k, 0, 1 + (uint32_t)prng_below(p, 2));
    if (prng_chance(p, 1, 30))
        keyspace_flush(w->k, (uint32_t)prng_below(p, 3));
    check_slots(w, 0);
    if (is_tried && prng_chance(p, 1, 2))
        keyspace_savepoint_end(w->k);
    else if (is_tried)
        keyspace_savepoint_roll_back(w->k);
}

static bool one_row(void *context, struct kv_row *row)
{
    struct bytes *key = context;
    *row = (struct kv_row){.key = *key, .value = BYTES("12345678")};
    *key = BYTES_NONE;
    return row->key.size > 0;
}

/* The row of counts is that of another applied position, as an older build leaves it. */
static void forget(struct world *w, struct bytes key)
{
    struct error e;
    const struct kv_ingest ingest = {.next = one_row, .context = &key};
    assert_int_equal(kv_ingest(w->kv, &ingest, &e), STATUS_OK);
}

static void counts_are_those_of_a_walk_whatever_happens(void **state)
{
    (void)state;
    struct world w;
    struct prng p;
    prng_seed(&p, 7);
    world_init(&w, 1 << 20);
    for (int step = 0; step < 1200; step++) {
        uint64_t counted;
        world_begin(&w, 1000);
        change(&w, &p);
        world_end(&w);
        keyspace_count_sizes(w.k, 14 + (uint64_t)step / 4); /* nothing is purged here */
        if (keyspace_sizes_are_counted(w.k, &counted))
            check(&w, step);
        const bool has_slots = check_slots(&w, 0) && check_slots(&w, 1) && check_slots(&w, 2);
        if (step % 40 != 39)
            continue;
        assert_true(has_slots);
        world_flush(&w);
        world_begin(&w, 1000);
        keyspace_swap(w.k, 0, 1); /* their rows are written again, that of the third is not */
        world_end(&w);
        world_flush(&w);
        const struct bytes rows[] = {BYTES("Sother"), BYTES("Ssizes"), BYTES("Sslots")};
        const int lost = step / 40 % 3;
        forget(&w, rows[lost]);
        world_close(&w);
        world_open(&w, 1 << 20);
        assert_int_equal(check_slots(&w, 0), lost == 0);
        assert_int_equal(keyspace_sizes_are_counted(w.k, &counted), lost != 1);
    }
    world_clear(&w);
}

static void large_counts_are_read_back_and_nonsense_is_refused(void **state)
{
    (void)state;
    static struct slot_counts counts, read;
    struct buf row = {0};
    slot_counts_add(&counts, 0, 128);
    slot_counts_add(&counts, KEYSPACE_SLOTS - 1, (int64_t)1 << 40);
    slot_counts_encode(&counts, &row);
    assert_true(slot_counts_decode(&read, buf_bytes(&row)));
    assert_memory_equal(&read, &counts, sizeof(counts));
    assert_int_equal(slot_counts_at_rank(&read, 127).slot, 0);
    assert_int_equal(slot_counts_at_rank(&read, 128).slot, KEYSPACE_SLOTS - 1);
    assert_false(slot_counts_decode(&read, bytes_of(buf_data(&row), row.size - 1)));
    buf_append_bytes(&row, BYTES("\0\1"));
    assert_false(slot_counts_decode(&read, buf_bytes(&row)));
    assert_false(slot_counts_decode(&read, BYTES("\0\xff\xff\xff\xff\xff\xff\xff\1")));
    buf_clear(&row);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counts_are_those_of_a_walk_whatever_happens),
        cmocka_unit_test(large_counts_are_read_back_and_nonsense_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
