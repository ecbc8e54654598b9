/* test_cut_order.c -- rows come by key, each once, however many there are. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/cut_order.h"

static struct row *row_new(const char *key)
{
    struct row *row = xcalloc(1, sizeof(*row) + strlen(key));
    row->node.key_size = (uint32_t)strlen(key);
    memcpy(row->key, key, strlen(key));
    return row;
}

static void shuffle(struct row **rows, size_t count)
{
    struct prng prng;
    prng_seed(&prng, 1);
    for (size_t i = count; i > 1; i--) {
        const size_t other = prng_below(&prng, i);
        struct row *row = rows[i - 1];
        rows[i - 1] = rows[other];
        rows[other] = row;
    }
}

/* Keys that rise with i: format has one number. The first ones are shuffled. */
static void check_order(const char *format, size_t count, size_t shuffled)
{
    struct row **rows = xcalloc(count + 1, sizeof(*rows));
    struct row **by_key = xcalloc(count + 1, sizeof(*by_key));
    struct cut_order order;
    cut_order_init(&order, count);
    for (size_t i = 0; i < count; i++) {
        char key[64];
        snprintf(key, sizeof(key), format, i);
        rows[i] = by_key[i] = row_new(key);
    }
    shuffle(rows, shuffled);
    for (size_t i = 0; i < count; i++)
        cut_order_add(&order, rows[i]);
    cut_order_sort(&order);
    for (size_t i = 0; i < count; i++)
        assert_ptr_equal(cut_order_next(&order), by_key[i]);
    assert_null(cut_order_next(&order));
    assert_null(cut_order_next(&order));
    cut_order_clear(&order);
    for (size_t i = 0; i < count; i++)
        free(rows[i]);
    free(rows);
    free(by_key);
}

static void rows_come_by_key(void **state)
{
    (void)state;
    static const size_t counts[] = {0, 1, 2, 255, 256, 257, 511, 512, 513, 5000, 100000};
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++) {
        check_order("%08zu", counts[i], counts[i]);
        check_order("what all of them begin with %08zu", counts[i], counts[i]);
        check_order("%08zu and what they end with", counts[i], counts[i]);
        check_order("some come in order, as those of a list %08zu", counts[i], counts[i] / 3);
    }
}

/* Zeros at a key's end are no different from its end in what is compared first. */
static void one_key_may_begin_another(void **state)
{
    (void)state;
    enum { COUNT = 1000 };
    struct row *rows[COUNT], *by_key[COUNT];
    struct cut_order order;
    cut_order_init(&order, COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        rows[i] = by_key[i] = xcalloc(1, sizeof(struct row) + i + 1);
        rows[i]->node.key_size = (uint32_t)i + 1;
    }
    shuffle(rows, COUNT);
    for (size_t i = 0; i < COUNT; i++)
        cut_order_add(&order, rows[i]);
    cut_order_sort(&order);
    for (size_t i = 0; i < COUNT; i++)
        assert_ptr_equal(cut_order_next(&order), by_key[i]);
    assert_null(cut_order_next(&order));
    cut_order_clear(&order);
    for (size_t i = 0; i < COUNT; i++)
        free(rows[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_come_by_key),
        cmocka_unit_test(one_key_may_begin_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
