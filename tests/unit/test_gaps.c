/* test_gaps.c -- gaps against a plain array that says of every key whether it may have a row. */

#include "test.h"

#include <stdlib.h>

#include "base/encode.h"
#include "base/prng.h"
#include "keyspace/gaps.h"

#define KEYS 15000 /* more than there may be gaps, each a two-byte number, */
#define LONG_KEYS 4 /* and a few that nothing is noted at */

struct place {
    uint8_t bytes[GAP_KEY_MAX + 1];
    struct bytes key;
};

/* Every third key has a zero more than the one before: they are neighbours. */
static struct bytes key_at(struct place *p, size_t i)
{
    const bool is_long = i % (KEYS / LONG_KEYS) == 1;
    memset(p->bytes, 0, is_long ? sizeof(p->bytes) : 3);
    put_be16(p->bytes, (uint16_t)(i - (i % 3 == 1)));
    return p->key = bytes_of(p->bytes, is_long ? sizeof(p->bytes) : i % 3 == 1 ? 3 : 2);
}

struct model {
    struct gaps gaps;
    struct prng prng;
    bool has_row[KEYS];
};

static void note_somewhere(struct model *m)
{
    const size_t from = 1 + prng_below(&m->prng, KEYS - 1);
    size_t to = from;
    while (to < KEYS && !m->has_row[to])
        to++;
    struct place a, b;
    if (to < KEYS) /* from the row before, or up to this one */
        gaps_note(&m->gaps, (struct gap_edge){key_at(&a, from), false},
                  (struct gap_edge){key_at(&b, to), false});
    if (m->has_row[from - 1] && to < KEYS)
        gaps_note(&m->gaps, (struct gap_edge){key_at(&a, from - 1), true},
                  (struct gap_edge){key_at(&b, to - 1), true});
}

static bool has_row_between(const struct model *m, const struct gap *gap, size_t near)
{
    struct place p;
    for (size_t i = near < 50 ? 0 : near - 50; i < near + 50 && i < KEYS; i++)
        if (m->has_row[i] && bytes_compare(gap_from(gap), key_at(&p, i)) <= 0 &&
            bytes_compare(p.key, gap_to(gap)) < 0)
            return true;
    return false;
}

/* Returns whether the key lies in a gap. */
static bool look(struct model *m, size_t i)
{
    struct place p;
    const struct bytes key = key_at(&p, i);
    struct gap_watch a = {0}, b = {0};
    const struct gap *gap = gaps_behind(&m->gaps, &a, (struct gap_edge){key, false});
    const struct gap *before = gaps_before(&m->gaps, &b, (struct gap_edge){key, true});
    assert_ptr_equal(gap, before); /* of the key itself */
    if (gap == NULL)
        return false;
    assert_false(m->has_row[i]);
    assert_true(bytes_compare(gap_from(gap), key) <= 0);
    assert_true(bytes_compare(key, gap_to(gap)) < 0);
    assert_false(has_row_between(m, gap, i));
    return true;
}

static void check_order(const struct gaps *g)
{
    assert_true(g->count < GAPS_MAX);
    for (size_t i = 0; i < g->count; i++) {
        assert_true(bytes_compare(gap_from(g->all[i]), gap_to(g->all[i])) < 0);
        if (i > 0)
            assert_true(bytes_compare(gap_to(g->all[i - 1]), gap_from(g->all[i])) < 0);
    }
}

static void a_gap_never_holds_a_row_however_they_are_noted_and_cut(void **state)
{
    (void)state;
    struct model *m = calloc(1, sizeof(*m));
    size_t found = 0, most = 0;
    prng_seed(&m->prng, 1);
    for (size_t n = 0; n < 200000; n++) {
        const size_t i = prng_below(&m->prng, KEYS);
        struct place p;
        if (n % 50000 < 25000 || prng_chance(&m->prng, 1, 8)) {
            m->has_row[i] = true;
            gaps_cut(&m->gaps, key_at(&p, i));
        } else {
            m->has_row[i] = false;
            note_somewhere(m);
        }
        found += look(m, prng_below(&m->prng, KEYS));
        most = MAX(most, m->gaps.count);
        if (n % 1000 == 0)
            check_order(&m->gaps);
    }
    assert_true(found > 1000);
    assert_true(most == GAPS_MAX - 1 || most == GAPS_MAX - 2);
    gaps_clear(&m->gaps);
    free(m);
}

static void a_range_overlaps_a_gap_if_they_share_a_key(void **state)
{
    (void)state;
    struct gaps g = {0};
    assert_false(gaps_overlap(&g, BYTES("a"), BYTES("z")));
    gaps_note(&g, (struct gap_edge){BYTES("c"), false}, (struct gap_edge){BYTES("f"), false});
    gaps_note(&g, (struct gap_edge){BYTES("m"), false}, (struct gap_edge){BYTES("p"), false});
    assert_false(gaps_overlap(&g, BYTES("a"), BYTES("c")));
    assert_false(gaps_overlap(&g, BYTES("f"), BYTES("m")));
    assert_false(gaps_overlap(&g, BYTES("p"), BYTES("z")));
    assert_true(gaps_overlap(&g, BYTES("a"), BYTES("d")));
    assert_true(gaps_overlap(&g, BYTES("d"), BYTES("e")));
    assert_true(gaps_overlap(&g, BYTES("o"), BYTES("z")));
    assert_true(gaps_overlap(&g, BYTES("g"), BYTES("z")));
    gaps_clear(&g);
}

/* Such as jobs in a sorted set. */
static void gaps_between_long_keys_are_noted_within_a_bound_of_bytes(void **state)
{
    (void)state;
    static uint8_t from[20000], to[20000];
    const struct gap_edge edges[] = {{bytes_of(from, sizeof(from)), false},
                                     {bytes_of(to, sizeof(to)), false}};
    struct gaps g = {0};
    for (uint16_t i = 0; i < 3000; i += 3) {
        put_be16(from, i);
        put_be16(to, (uint16_t)(i + 2));
        gaps_note(&g, edges[0], edges[1]);
        assert_non_null(gaps_behind(&g, &(struct gap_watch){0}, edges[0]));
        put_be16(to, (uint16_t)(i + 1));
        gaps_cut(&g, edges[1].key);
        assert_in_range(g.bytes, g.count * 2 * sizeof(to), g.count * (2 * sizeof(to) + 1));
        assert_true(g.bytes <= GAPS_BYTES_MAX);
    }
    gaps_clear(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_gap_never_holds_a_row_however_they_are_noted_and_cut),
        cmocka_unit_test(a_range_overlaps_a_gap_if_they_share_a_key),
        cmocka_unit_test(gaps_between_long_keys_are_noted_within_a_bound_of_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
