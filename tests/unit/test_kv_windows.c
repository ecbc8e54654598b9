/* test_kv_windows.c -- walks through windows see what the database has, and ask it seldom. */

#include "test.h"

#include "base/encode.h"
#include "base/prng.h"
#include "kv/kv_window.h"
#include "kv/kv_windows.h"
#include "kv_place.h"

#define KEYS 6000
#define ROOMY ((size_t)1 << 20)

struct world {
    struct place place;
    struct kv *kv;
    struct kv_windows *windows;
    uint32_t next, end; /* of an ingest */
    size_t value_size;  /* 0: it deletes */
};

/* Rising with n. Each odd one is the very next key behind the even one. */
static struct bytes key_of(uint32_t n)
{
    static uint8_t keys[KEYS + 1][6];
    put_be32(keys[n], n / 2);
    return bytes_of(keys[n], 5 + n % 2);
}

static bool next_row(void *context, struct kv_row *row)
{
    static uint8_t value[2 * WINDOW_BYTES];
    struct world *w = context;
    if (w->next == w->end)
        return false;
    put_le32(value, w->next);
    *row = (struct kv_row){key_of(w->next++), bytes_of(value, w->value_size), w->value_size == 0};
    return true;
}

static void set_rows(struct world *w, uint32_t first, uint32_t count, size_t value_size)
{
    w->next = first;
    w->end = MIN(first + count, KEYS);
    w->value_size = value_size;
    MUST(kv_ingest(w->kv, &(struct kv_ingest){.next = next_row, .context = w}, error));
}

static void begin(struct world *w, enum place_kind kind, size_t bytes_max)
{
    place_open(&w->place, kind, 1);
    const struct kv_options options = {.path = place_path(&w->place, "state"),
                                       .create_if_missing = true};
    MUST(kv_open(w->place.disk, &options, &w->kv, error));
    MUST(kv_hold_compactions(w->kv, true, error)); /* tombstones stay */
    set_rows(w, 0, KEYS, 8);
    w->windows = kv_windows_new(w->kv, bytes_max);
}

static void end(struct world *w)
{
    kv_windows_free(w->windows);
    kv_close(w->kv);
    place_close(&w->place);
}

static struct kv_range all_keys(void)
{
    return (struct kv_range){key_of(0), key_of(KEYS)};
}

/* --- beside a plain iterator ------------------------------------------------------------------ */

enum move { FIRST, LAST, SEEK, SEEK_BACK, NEXT, PREV };

struct pair {
    struct kv_iterator *windowed, *plain;
    bool is_on_row;
};

static bool move(struct kv_iterator *i, enum move how, struct bytes key)
{
    if (how <= LAST)
        return how == FIRST ? kv_iterator_first(i) : kv_iterator_last(i);
    if (how <= SEEK_BACK)
        return how == SEEK ? kv_iterator_seek(i, key) : kv_iterator_seek_back(i, key);
    return how == NEXT ? kv_iterator_next(i) : kv_iterator_prev(i);
}

static void move_both(struct pair *p, enum move how, struct bytes key)
{
    p->is_on_row = move(p->plain, how, key);
    assert_int_equal(move(p->windowed, how, key), p->is_on_row);
    MUST(kv_iterator_status(p->windowed, error));
    if (!p->is_on_row)
        return;
    assert_true(bytes_equal(kv_iterator_key(p->windowed), kv_iterator_key(p->plain)));
    assert_true(bytes_equal(kv_iterator_value(p->windowed), kv_iterator_value(p->plain)));
}

/* Several at once, so that one evicts the window in which another stands. */
static void walk_by_chance(struct world *w, struct prng *chance)
{
    struct pair pairs[3] = {0};
    const uint32_t from = (uint32_t)prng_below(chance, KEYS / 2);
    for (uint32_t n = 0; n < ARRAY_COUNT(pairs); n++) {
        const struct kv_range range =
            n == 0 ? all_keys() : (struct kv_range){key_of(from), key_of(from + n * n * 150)};
        const bool is_sparse = n == 2 && from % 2 == 0;
        pairs[n].windowed =
            (is_sparse ? kv_windows_iterate_sparse : kv_windows_iterate)(w->windows, range);
        pairs[n].plain = kv_iterate(w->kv, range);
    }
    for (int round = 0; round < 200; round++) {
        struct pair *p = &pairs[prng_below(chance, ARRAY_COUNT(pairs))];
        const enum move way = prng_chance(chance, 1, 2) ? NEXT : PREV;
        for (uint64_t n = prng_below(chance, 1 << (round % 9)); n > 0 && p->is_on_row; n--)
            move_both(p, n == 20 ? NEXT : way, BYTES_NONE); /* some turn round */
        const uint32_t near = from + 75 * (uint32_t)prng_below(chance, 10);
        move_both(p, (enum move)prng_below(chance, NEXT), key_of(near));
    }
    for (size_t n = 0; n < ARRAY_COUNT(pairs); n++) {
        kv_iterator_free(pairs[n].windowed);
        kv_iterator_free(pairs[n].plain);
    }
}

static void walks_see_what_the_database_has(enum place_kind kind)
{
    static const size_t value_sizes[] = {0, 0, 0, 500, 2 * WINDOW_BYTES, 0, 0, 0, 500, 7000};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        const size_t bytes_max = seed % 2 == 0 ? ROOMY : 2 * WINDOW_BYTES;
        struct world w;
        struct prng chance;
        prng_seed(&chance, seed);
        begin(&w, kind, bytes_max);
        for (size_t i = 0; i < 10; i++)
            set_rows(&w, (uint32_t)prng_below(&chance, KEYS / 2),
                     1 + (uint32_t)prng_below(&chance, i % 5 == 4 ? 3 : 400), value_sizes[i]);
        for (int i = 0; i < 15; i++) {
            walk_by_chance(&w, &chance);
            assert_in_range(kv_windows_bytes(w.windows), 1, bytes_max);
        }
        end(&w);
    }
}
BOTH(walks_see_what_the_database_has)

/* --- how often the database is asked ---------------------------------------------------------- */

/* Goes from key n to the row that is expected; returns how many iterators that took. */
static uint64_t reads_of(struct world *w, enum move how, uint32_t n, uint32_t expected)
{
    const uint64_t before = kv_mem_disk_operations(w->place.mem);
    struct kv_iterator *i = kv_windows_iterate(w->windows, all_keys());
    assert_true(move(i, how, key_of(n)));
    assert_true(bytes_equal(kv_iterator_key(i), key_of(expected)));
    kv_iterator_free(i);
    return kv_mem_disk_operations(w->place.mem) - before;
}

static void seeks_alone_get_windows_only_where_they_come_often(void **state)
{
    (void)state;
    struct world w;
    uint64_t top = 0, rising = 0;
    begin(&w, PLACE_MEM, ROOMY);
    set_rows(&w, 3001, 100, 0);
    for (uint32_t n = 0; n < 3000; n += 7)
        assert_int_equal(reads_of(&w, SEEK, n, n), 1);
    assert_int_equal(kv_windows_bytes(w.windows), 0);
    for (uint32_t n = 0; n < 100; n++) {
        top += reads_of(&w, LAST, 0, KEYS - 1);
        rising += reads_of(&w, SEEK_BACK, 3000 + n, 3000);
    }
    assert_int_equal(top, 4 + 1);
    assert_int_equal(rising, 4 + 2);
    end(&w);
}

/* apart: of its keys; those that are 2 apart differ before their last byte, as ids do. */
static void follow_the_head(size_t bytes_max, uint32_t apart)
{
    struct world w;
    begin(&w, PLACE_MEM, bytes_max);
    for (uint32_t n = 1; apart == 2 && n < KEYS; n += 2)
        set_rows(&w, n, 1, 0);
    const uint64_t before = kv_mem_disk_operations(w.place.mem);
    for (uint32_t head = 0; head + apart < KEYS; head += apart) {
        struct kv_iterator *i = kv_windows_iterate(w.windows, all_keys());
        assert_true(kv_iterator_seek(i, key_of(head)) && kv_iterator_next(i));
        assert_true(bytes_equal(kv_iterator_key(i), key_of(head + apart)));
        kv_iterator_free(i);
    }
    assert_in_range(kv_mem_disk_operations(w.place.mem) - before, 1, KEYS / apart / 20);
    end(&w);
}

static void windows_follow_the_head_of_a_queue(void **state)
{
    (void)state;
    follow_the_head(WINDOW_BYTES, 1);
    follow_the_head(ROOMY, 2);
}

/* Over count rows from key n; returns how many iterators that took. */
static uint64_t reads_of_walk(struct world *w, uint32_t n, uint32_t count, bool forward)
{
    const uint64_t before = kv_mem_disk_operations(w->place.mem);
    struct kv_iterator *i = kv_windows_iterate(w->windows, all_keys());
    assert_true(move(i, forward ? SEEK : SEEK_BACK, key_of(n)));
    for (uint32_t steps = 1; steps < count; steps++) {
        assert_true(move(i, forward ? NEXT : PREV, BYTES_NONE));
        assert_true(bytes_equal(kv_iterator_key(i), key_of(forward ? n + steps : n - steps)));
    }
    kv_iterator_free(i);
    return kv_mem_disk_operations(w->place.mem) - before;
}

static void rows_that_were_walked_are_not_read_again(void **state)
{
    (void)state;
    for (int forward = 0; forward <= 1; forward++) {
        struct world w;
        begin(&w, PLACE_MEM, ROOMY);
        for (uint32_t n = 20; n + 20 < KEYS; n += 17) /* pieces, with holes between them */
            assert_int_equal(reads_of_walk(&w, n, 10, forward), 1);
        assert_int_equal(reads_of_walk(&w, forward ? 0 : KEYS - 1, KEYS, forward), 1);
        assert_int_equal(reads_of_walk(&w, 0, KEYS, true), 0);
        assert_int_equal(reads_of_walk(&w, KEYS - 1, KEYS, false), 0);
        assert_in_range(kv_windows_bytes(w.windows), 14 * KEYS, 24 * KEYS); /* they were joined */
        end(&w);
    }
}

static void a_sparse_walk_copies_no_live_rows(void **state)
{
    (void)state;
    struct world w;
    begin(&w, PLACE_MEM, ROOMY);
    for (int round = 0; round < 20; round++) {
        struct kv_iterator *i = kv_windows_iterate_sparse(w.windows, all_keys());
        uint32_t rows = 0;
        for (bool is_row = kv_iterator_first(i); is_row; is_row = kv_iterator_next(i))
            rows++;
        assert_int_equal(rows, KEYS);
        kv_iterator_free(i);
    }
    assert_int_equal(kv_windows_bytes(w.windows), 0);
    end(&w);
}

static void large_rows_are_kept_where_they_displace_nothing(void **state)
{
    (void)state;
    static const size_t sizes[] = {3000, 8000, LARGE_ROW_BYTES_MAX};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        struct world w;
        begin(&w, PLACE_MEM, ROOMY);
        set_rows(&w, 1000, 200, sizes[i]);
        assert_int_equal(reads_of_walk(&w, 0, 1030, true), 1);
        assert_int_equal(reads_of_walk(&w, 1029, 100, false), sizes[i] == LARGE_ROW_BYTES_MAX);
        assert_int_equal(reads_of_walk(&w, 1000, 200, true), 1);
        assert_int_equal(reads_of_walk(&w, 0, 1000, true), 0);
        assert_in_range(kv_windows_bytes(w.windows), 1, ROOMY);
        end(&w);
    }
}

static void scans_leave_what_is_in_use_and_new_places_still_get_in(void **state)
{
    (void)state;
    struct world w;
    uint64_t reads = 0;
    begin(&w, PLACE_MEM, 3 * WINDOW_BYTES);
    for (uint32_t round = 0; round < 300; round++) {
        reads += reads_of_walk(&w, 0, 300, true);
        reads_of_walk(&w, 1000 + 1013 * round % 4000, 1000, true);
    }
    assert_in_range(reads, 1, 30);
    reads = 0;
    for (uint32_t round = 0; round < 300; round++)
        reads += reads_of_walk(&w, 500 + round * 7 % 200, 100, true);
    assert_in_range(reads, 1, 100);
    kv_windows_resize(w.windows, 0);
    assert_int_equal(kv_windows_bytes(w.windows), 0);
    end(&w);
}

/* --- what stops a window ---------------------------------------------------------------------- */

static void a_read_that_fails_is_never_the_end_of_the_rows(void **state)
{
    (void)state;
    for (uint64_t failing = 1; failing <= 5; failing++) {
        struct world w;
        int failures = 0;
        begin(&w, PLACE_MEM, ROOMY);
        kv_mem_disk_fault(w.place.mem, KV_MEM_FAIL, failing);
        for (int round = 0; round < 20; round++) {
            struct kv_iterator *i = kv_windows_iterate(w.windows, all_keys());
            const bool is_row = kv_iterator_seek(i, key_of(10));
            assert_int_equal(kv_iterator_status(i, NULL), is_row ? STATUS_OK : STATUS_IO);
            failures += !is_row;
            kv_iterator_free(i);
        }
        assert_int_equal(failures, failing < 5); /* the fifth read is the window's */
        end(&w);
    }
}

static void a_window_ends_before_many_deleted_rows(void **state)
{
    (void)state;
    struct world w;
    begin(&w, PLACE_REAL, ROOMY);
    set_rows(&w, 10, KEYS - 20, 0);
    struct window *low = window_read(w.kv, all_keys(), key_of(0), true);
    struct window *high = window_read(w.kv, all_keys(), key_of(KEYS), false);
    assert_int_equal(low->count, 10);
    assert_true(bytes_compare(low->range.to, key_of(10)) <= 0);
    assert_int_equal(high->count, 10);
    assert_true(bytes_equal(high->range.from, key_of(KEYS - 10)));
    assert_null(window_read(w.kv, all_keys(), key_of(KEYS / 2), true));
    window_unref(low);
    window_unref(high);
    end(&w);
}

static void a_step_that_gives_up_ends_the_copy_at_the_last_row(void **state)
{
    (void)state;
    struct world w;
    begin(&w, PLACE_REAL, ROOMY);
    set_rows(&w, 20, KEYS - 30, 0);
    for (int is_near = 1; is_near >= 0; is_near--) {
        struct kv_iterator *i =
            (is_near ? kv_windows_iterate_near : kv_windows_iterate)(w.windows, all_keys());
        uint32_t rows = 0;
        for (bool is_row = kv_iterator_first(i); is_row; is_row = kv_iterator_next(i))
            rows++;
        assert_int_equal(rows, is_near ? 20 : 30);
        assert_int_equal(kv_iterator_status(i, NULL), is_near ? STATUS_BUSY : STATUS_OK);
        kv_iterator_free(i);
    }
    end(&w);
}

static void deleted_rows_are_sought_through_once_and_only_if_to_their_end(void **state)
{
    (void)state;
    struct world w;
    begin(&w, PLACE_REAL, ROOMY);
    set_rows(&w, 10, KEYS - 20, 0);
    struct kv_iterator *i = kv_windows_iterate_near(w.windows, all_keys());
    assert_false(kv_iterator_seek(i, key_of(20)));
    assert_int_equal(kv_iterator_status(i, NULL), STATUS_BUSY);
    kv_iterator_free(i);
    for (uint32_t n = 20; n < 30; n++) {
        i = kv_windows_iterate(w.windows, all_keys());
        assert_true(kv_iterator_seek(i, key_of(n)));
        assert_true(bytes_equal(kv_iterator_key(i), key_of(KEYS - 10)));
        assert_int_equal(kv_iterator_passed(i), n == 20 ? KEYS - 30 : 0);
        kv_iterator_free(i);
    }
    end(&w);
}

/* As at the head of a list that was drained and is pushed to again. */
static void a_seek_stops_where_deleted_rows_were_passed_before(void **state)
{
    (void)state;
    for (int forward = 0; forward <= 1; forward++) {
        struct world w;
        uint64_t passed = 0;
        begin(&w, PLACE_REAL, ROOMY);
        set_rows(&w, 10, KEYS - 20, 0);
        for (uint32_t n = 20, apart = 1; n < KEYS - 20; n += apart, apart = apart * 7 % 300) {
            struct kv_iterator *i = kv_windows_iterate(w.windows, all_keys());
            assert_true(move(i, forward ? SEEK : SEEK_BACK, key_of(forward ? KEYS - n : n)));
            assert_true(bytes_equal(kv_iterator_key(i), key_of(forward ? KEYS - 10 : 9)));
            passed += kv_iterator_passed(i);
            kv_iterator_free(i);
        }
        assert_in_range(passed, KEYS / 2, 2 * KEYS);
        end(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROWS(walks_see_what_the_database_has),
        cmocka_unit_test(seeks_alone_get_windows_only_where_they_come_often),
        cmocka_unit_test(windows_follow_the_head_of_a_queue),
        cmocka_unit_test(rows_that_were_walked_are_not_read_again),
        cmocka_unit_test(a_sparse_walk_copies_no_live_rows),
        cmocka_unit_test(large_rows_are_kept_where_they_displace_nothing),
        cmocka_unit_test(scans_leave_what_is_in_use_and_new_places_still_get_in),
        cmocka_unit_test(a_step_that_gives_up_ends_the_copy_at_the_last_row),
        cmocka_unit_test(a_read_that_fails_is_never_the_end_of_the_rows),
        cmocka_unit_test(a_window_ends_before_many_deleted_rows),
        cmocka_unit_test(deleted_rows_are_sought_through_once_and_only_if_to_their_end),
        cmocka_unit_test(a_seek_stops_where_deleted_rows_were_passed_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
