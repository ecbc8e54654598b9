/* test_table.c -- hash table and sorted set against a plain array of who is in them. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/sorted.h"
#include "keyspace/table.h"

#define ITEMS 60000 /* of so many buckets that some are given back */
#define OPERATIONS 400000

struct item {
    struct table_node node;
    char key[12];
};

struct world {
    struct table table;
    uint32_t noted; /* a hash whose bucket has a note, others may */
    struct item items[ITEMS];
    bool is_there[ITEMS];
    size_t count;
};

static struct bytes key_of(const struct item *item)
{
    return bytes_of(item->key, item->node.key_size);
}

static struct world *world_new(void)
{
    struct world *w = xcalloc(1, sizeof(*w));
    table_init(&w->table, offsetof(struct item, key));
    for (size_t i = 0; i < ITEMS; i++)
        w->items[i].node.key_size =
            (uint32_t)snprintf(w->items[i].key, sizeof(w->items[i].key), "%zu", i);
    return w;
}

static void world_free(struct world *w)
{
    table_clear(&w->table);
    free(w);
}

static void change(struct world *w, size_t i)
{
    struct item *item = &w->items[i];
    const uint32_t hash = table_hash(key_of(item));
    struct table_slot *slot = table_find(&w->table, key_of(item), hash);
    assert_int_equal(slot != NULL, w->is_there[i]);
    if (slot == NULL) {
        table_insert(&w->table, &item->node, hash);
        w->count++;
    } else {
        assert_ptr_equal(table_node(slot), &item->node);
        table_remove(&w->table, hash, slot);
        w->count--;
    }
    w->is_there[i] = !w->is_there[i];
}

/* Wherever the bucket's items come to lie, the note is there. */
static void check_note(struct world *w)
{
    if (w->noted == 0)
        return;
    assert_true(table_note(&w->table, table_bucket(&w->table, w->noted)) > 0);
    for (size_t bucket = 0; bucket < table_bucket_count(&w->table); bucket++)
        table_set_note(&w->table, bucket, 0);
    table_set_note(&w->table, table_bucket(&w->table, w->noted), 1);
}

static void check_all(struct world *w)
{
    check_note(w);
    assert_int_equal(w->table.count, w->count);
    for (size_t i = 0; i < ITEMS; i++) {
        const struct bytes key = key_of(&w->items[i]);
        struct table_slot *slot = table_find(&w->table, key, table_hash(key));
        assert_int_equal(slot != NULL, w->is_there[i]);
        if (slot != NULL)
            assert_ptr_equal(table_node(slot), &w->items[i].node);
    }
    size_t guessed = 0;
    for (size_t i = 0; i < ITEMS; i++)
        guessed += table_guess(&w->table, table_hash(key_of(&w->items[i]))) == &w->items[i].node;
    assert_in_range(guessed, w->count - w->count / 1000, w->count); /* some hashes are equal */
    size_t walked = 0;
    for (size_t bucket = 0; bucket < table_bucket_count(&w->table); bucket++)
        for (size_t place = 0; place < table_bucket_size(&w->table, bucket); place++) {
            struct table_node *n = table_at(&w->table, bucket, place);
            assert_true(w->is_there[container_of(n, struct item, node) - w->items]);
            walked++;
        }
    assert_int_equal(walked, w->count);
}

/* It grows to some thousand buckets, falls to few items and grows again. */
static void holds_what_was_put_and_not_taken_out(void **state)
{
    (void)state;
    struct world *w = world_new();
    struct prng p;
    size_t merges = 0;
    prng_seed(&p, 1);
    w->noted = 0x9e3779b9;
    table_set_note(&w->table, table_bucket(&w->table, w->noted), 1);
    for (size_t n = 0; n < OPERATIONS; n++) {
        const size_t wave = n / (OPERATIONS / 8) % 2 == 0 ? ITEMS : ITEMS / 50;
        size_t i = (size_t)prng_below(&p, ITEMS);
        if (w->is_there[i] && i < wave && prng_chance(&p, 3, 4))
            i = (size_t)prng_below(&p, ITEMS); /* more come than go */
        if (w->is_there[i] || i < wave)
            change(w, i);
        if (table_is_sparse(&w->table) && prng_chance(&p, 1, 2)) {
            const size_t buckets = table_bucket_count(&w->table);
            table_merge_one(&w->table);
            assert_int_equal(table_bucket_count(&w->table), buckets - 1);
            merges++;
        }
        if (n % (OPERATIONS / 40) == 0)
            check_all(w);
    }
    check_all(w);
    assert_true(merges > 10000); /* more than there are: it grew again in between */
    while (table_is_sparse(&w->table))
        table_merge_one(&w->table);
    check_all(w);
    world_free(w);
}

static void a_walk_down_may_take_out_what_it_comes_to(void **state)
{
    (void)state;
    struct world *w = world_new();
    for (size_t i = 0; i < ITEMS; i++)
        change(w, i);
    size_t longest = 0;
    for (size_t bucket = 0; bucket < table_bucket_count(&w->table); bucket++) {
        longest = MAX(longest, table_bucket_size(&w->table, bucket));
        for (size_t place = table_bucket_size(&w->table, bucket); place-- > 0;) {
            struct table_node *n = table_at(&w->table, bucket, place);
            const size_t i = (size_t)(container_of(n, struct item, node) - w->items);
            if (i % 3 == 0)
                continue;
            table_remove_at(&w->table, bucket, place);
            w->is_there[i] = false;
            w->count--;
        }
    }
    assert_true(longest > 2 * TABLE_SLOTS - 1); /* three buckets in a row were among them */
    check_all(w);
    world_free(w);
}

static void an_item_is_replaced_in_its_slot(void **state)
{
    (void)state;
    struct world *w = world_new();
    for (size_t i = 0; i < ITEMS; i++)
        change(w, i);
    struct item other = w->items[77];
    const struct bytes key = key_of(&other);
    table_replace(table_find(&w->table, key, table_hash(key)), &other.node);
    assert_ptr_equal(table_node(table_find(&w->table, key, table_hash(key))), &other.node);
    assert_int_equal(w->table.count, ITEMS);
    world_free(w);
}

static void assert_in_order(const struct world *w, const struct sorted *s)
{
    struct bytes before = BYTES_NONE;
    size_t count = 0;
    for (struct sorted_position p = {0, 0}; sorted_at(s, p) != NULL; p = sorted_next(s, p)) {
        const struct item *item = container_of(sorted_at(s, p), struct item, node);
        const struct sorted_position found =
            sorted_seek(s, key_of(item), offsetof(struct item, key));
        assert_true(w->is_there[item - w->items]);
        assert_true(bytes_compare(before, key_of(item)) < 0);
        assert_ptr_equal(sorted_at(s, found), &item->node);
        before = key_of(item);
        count++;
    }
    assert_int_equal(count, w->count);
}

/* Few are inserted, many merged. Some keys begin with the same eight bytes. */
static void a_sorted_set_takes_in_piles_of_any_size(void **state)
{
    (void)state;
    static const size_t piles[] = {3, 31, 300, 1, 5000, 255, 256, 700, 20000, 40, 3000, 9000};
    struct world *w = world_new();
    struct sorted s = {0};
    struct prng chance;
    prng_seed(&chance, 1);
    for (size_t i = 0; i < 1000; i += 2)
        w->items[i].node.key_size =
            (uint32_t)snprintf(w->items[i].key, sizeof(w->items[i].key), "55555555%zu", i);
    for (size_t i = 0; i < ARRAY_COUNT(piles); i++) {
        for (const size_t end = w->count + piles[i]; w->count < end;) {
            const size_t n = prng_below(&chance, ITEMS);
            if (w->is_there[n])
                continue;
            w->is_there[n] = true;
            w->count++;
            sorted_add(&s, &w->items[n].node);
        }
        sorted_settle(&s, offsetof(struct item, key));
        assert_in_order(w, &s);
    }
    sorted_clear(&s);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(holds_what_was_put_and_not_taken_out),
        cmocka_unit_test(a_walk_down_may_take_out_what_it_comes_to),
        cmocka_unit_test(an_item_is_replaced_in_its_slot),
        cmocka_unit_test(a_sorted_set_takes_in_piles_of_any_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
