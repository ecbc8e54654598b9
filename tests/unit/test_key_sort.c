/* test_key_sort.c -- the order is that of the bytes, wherever keys differ and however they end. */

#include "test.h"

#include <stdlib.h>

#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/key_sort.h"

#define KEY_MAX 120
#define KEY_OFFSET offsetof(struct item, key)

struct item {
    struct table_node node;
    uint8_t key[KEY_MAX];
};

static int compare(const void *a, const void *b)
{
    return bytes_compare(node_key(a, KEY_OFFSET), node_key(b, KEY_OFFSET));
}

/* Zeros, but for a few bytes: long ties, ties within ties, and keys that begin others. Returns how
 * many are left without doubles, in order. */
static size_t make_keys(struct item *items, size_t count, size_t size_max, struct prng *chance)
{
    for (size_t i = 0; i < count; i++) {
        items[i] = (struct item){.node.key_size = 1 + (uint32_t)prng_below(chance, size_max)};
        for (uint64_t left = prng_below(chance, 4); left > 0; left--)
            items[i].key[prng_below(chance, size_max)] = (uint8_t)prng_below(chance, 3) * 127;
    }
    qsort(items, count, sizeof(*items), compare);
    size_t kept = 1;
    for (size_t i = 1; i < count; i++)
        if (compare(&items[kept - 1], &items[i]) != 0)
            items[kept++] = items[i];
    return kept;
}

static uint64_t head_of(const struct item *item, bool has_heads)
{
    return has_heads ? key_head(node_key(&item->node, KEY_OFFSET), 0) : 0;
}

static void check_order(struct item *in_order, size_t count, bool has_heads, struct prng *chance)
{
    struct sorted_item *items = xcalloc(count, sizeof(*items));
    for (size_t i = 0; i < count; i++) {
        const size_t other = prng_below(chance, i + 1);
        items[i] = items[other];
        items[other] = (struct sorted_item){head_of(&in_order[i], has_heads), &in_order[i].node};
    }
    key_sort(items, count, KEY_OFFSET);
    for (size_t i = 0; i < count; i++) {
        assert_ptr_equal(items[i].node, &in_order[i].node);
        assert_int_equal(items[i].head, head_of(&in_order[i], has_heads));
    }
    free(items);
}

static void items_come_by_key_and_keep_their_heads(void **state)
{
    (void)state;
    static const size_t counts[] = {1, 2, 31, 32, 33, 300, 20000}, sizes[] = {3, 9, 20, KEY_MAX};
    struct prng chance;
    prng_seed(&chance, 1);
    for (size_t c = 0; c < ARRAY_COUNT(counts); c++)
        for (size_t s = 0; s < ARRAY_COUNT(sizes); s++) {
            struct item *items = xcalloc(counts[c], sizeof(*items));
            const size_t count = make_keys(items, counts[c], sizes[s], &chance);
            check_order(items, count, true, &chance);
            check_order(items, count, false, &chance);
            free(items);
        }
}

static void a_head_has_zeros_behind_the_key(void **state)
{
    (void)state;
    const struct bytes key = bytes_of("\1\2\3\4\5\6\7\10\377", 9);
    assert_int_equal(key_head(key, 0), 0x0102030405060708);
    assert_int_equal(key_head(key, 1), 0x02030405060708ff);
    assert_int_equal(key_head(key, 2), 0x030405060708ff00);
    assert_int_equal(key_head(key, 8), 0xff00000000000000);
    assert_int_equal(key_head(key, 9), 0);
    assert_int_equal(key_head(key, 10), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(items_come_by_key_and_keep_their_heads),
        cmocka_unit_test(a_head_has_zeros_behind_the_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
