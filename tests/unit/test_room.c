/* test_room.c -- clients wait for room in the shard as long as it may come, and no longer. */

#include "test.h"

#include <stdio.h>
#include <string.h>

#include "shard_world.h"

#include "node/shard.h"

static enum shard_room room_of(struct sw_world *w)
{
    struct shard_status status;
    shard_status(w->shard, &status);
    return status.room;
}

/* ARCHITECTURE §3.1 step 12. */
static void a_disk_that_takes_nothing_is_told(void **state)
{
    (void)state;
    struct sw_world w;
    sw_init(&w, 64 << 10, 64);
    sw_lead(&w);
    char text[1200] = "SET key:0000 ";
    memset(text + 13, 'x', 1000);
    static struct sw_request r[100];
    for (int i = 0; i < 100 && shard_has_room(w.shard); i++) {
        text[10] = (char)('0' + i / 10);
        text[11] = (char)('0' + i % 10);
        sw_write(&w, &r[i], text);
        sw_turn(&w);
        sw_receive(&w, 10);
        sw_append(&w, 10);
        sw_commit(&w, w.log_count);
        sw_mail(&w, 10);
        sw_turn(&w);
    }
    sw_turn(&w);
    assert_int_equal(room_of(&w), ROOM_LATER); /* a flush is under way, and takes its time */
    w.now_us += 4900000;
    sw_turn(&w);
    assert_int_equal(room_of(&w), ROOM_LATER);
    w.now_us += 200000;
    sw_turn(&w);
    assert_int_equal(room_of(&w), ROOM_NO_FLUSH);
    sw_settle(&w); /* it has ended */
    assert_int_equal(room_of(&w), ROOM_NOW);
    for (int i = 0; i < 100; i++)
        sw_request_clear(&r[i]);
    sw_clear(&w);
}

static void a_majority_that_does_not_answer_is_told(void **state)
{
    (void)state;
    struct sw_world w;
    sw_init(&w, 64 << 20, 64);
    sw_lead(&w);
    struct buf large = {0};
    buf_append_string(&large, "SET k ");
    while (large.size < 900000)
        buf_append_u8(&large, 'x');
    buf_append_u8(&large, 0);
    static struct sw_request many[100];
    int count = 0;
    for (; count < 100 && shard_has_room(w.shard); count++)
        sw_write(&w, &many[count], (const char *)buf_data(&large));
    assert_int_equal(count, 24); /* 20 MiB */
    assert_true(shard_has_read_room(w.shard));
    sw_turn(&w);
    assert_int_equal(room_of(&w), ROOM_LATER);
    w.now_us += 4900000;
    sw_turn(&w);
    assert_int_equal(room_of(&w), ROOM_LATER);
    w.now_us += 200000;
    sw_turn(&w);
    assert_int_equal(room_of(&w), ROOM_NO_QUORUM);
    assert_non_null(strstr(sw_reply(&many[count - 1]), "CLUSTERDOWN"));
    buf_clear(&large);
    for (int i = 0; i < count; i++)
        sw_request_clear(&many[i]);
    sw_clear(&w);
}

#define CACHE_BYTES (4 << 20)
#define VALUE_BYTES 10000

/* A new key through the log, while no flush gets on. False: it was not applied. */
static bool add_value(struct sw_world *w, uint64_t origin)
{
    static char text[VALUE_BYTES + 32];
    snprintf(text, sizeof(text), "SET key:%d %0*d", (int)w->log_count, VALUE_BYTES, 0);
    if (origin == SW_SELF)
        sw_write(w, NULL, text);
    else
        sw_append_other(w, text);
    sw_round(w);
    sw_round(w);
    return w->applied == w->log_count;
}

/* Bytes that this node's writers get in. */
static size_t use_up_room(struct sw_world *w)
{
    size_t bytes = 0;
    for (; shard_has_room(w->shard); bytes += VALUE_BYTES)
        assert_true(add_value(w, SW_SELF));
    return bytes;
}

static size_t fill_by_others(struct sw_world *w)
{
    size_t bytes = 0;
    while (bytes < CACHE_BYTES && add_value(w, SW_OTHER))
        bytes += VALUE_BYTES;
    return bytes;
}

static void reads_and_apply_go_on_while_writers_wait_for_the_flush(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request read = {0};
    sw_init(&w, CACHE_BYTES, 64);
    sw_lead(&w);
    assert_in_range(use_up_room(&w), CACHE_BYTES / 2, CACHE_BYTES / 4 * 3);
    sw_append_other(&w, "SET other 1");
    sw_round(&w);
    sw_read(&w, &read, "GET other");
    sw_round(&w);
    sw_round(&w);
    assert_string_equal(sw_reply(&read), "$1\r\n1\r\n");
    assert_in_range(fill_by_others(&w), CACHE_BYTES / 10, CACHE_BYTES / 8 + VALUE_BYTES);
    sw_settle(&w);
    assert_int_equal(w.applied, w.log_count);
    sw_request_clear(&read);
    sw_clear(&w);
}

static void writers_get_a_share_while_others_keep_the_cache_pressed(void **state)
{
    (void)state;
    struct sw_world w;
    sw_init(&w, CACHE_BYTES, 64);
    sw_lead(&w);
    use_up_room(&w);
    sw_work(&w); /* the cut is written, which makes room of an eighth */
    for (size_t bytes = 0; bytes < CACHE_BYTES / 6; bytes += VALUE_BYTES)
        assert_true(add_value(&w, SW_OTHER));
    assert_in_range(use_up_room(&w), CACHE_BYTES / 64 - VALUE_BYTES,
                    CACHE_BYTES / 64 + VALUE_BYTES);
    sw_settle(&w);
    sw_clear(&w);
}

static void no_more_is_under_way_than_the_cache_has_room_for(void **state)
{
    (void)state;
    struct sw_world w;
    static char text[VALUE_BYTES] = "SET k ";
    memset(text + 6, 'x', sizeof(text) - 7);
    sw_init(&w, CACHE_BYTES, 64);
    sw_lead(&w);
    size_t bytes = 0;
    for (; shard_has_room(w.shard); bytes += VALUE_BYTES)
        sw_write(&w, NULL, text);
    assert_in_range(bytes, CACHE_BYTES / 2, CACHE_BYTES / 4 * 3 + VALUE_BYTES);
    sw_clear(&w);
}

static void a_cache_that_fills_again_after_each_flush_is_no_bad_disk(void **state)
{
    (void)state;
    struct sw_world w;
    sw_init(&w, 0, 64);
    sw_lead(&w);
    for (int second = 0; second < 10; second++) {
        add_value(&w, SW_OTHER);
        add_value(&w, SW_OTHER);
        assert_int_equal(room_of(&w), ROOM_LATER);
        w.now_us += 1000000;
        while (w.job != NULL)
            sw_work(&w);
    }
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_that_takes_nothing_is_told),
        cmocka_unit_test(a_majority_that_does_not_answer_is_told),
        cmocka_unit_test(reads_and_apply_go_on_while_writers_wait_for_the_flush),
        cmocka_unit_test(writers_get_a_share_while_others_keep_the_cache_pressed),
        cmocka_unit_test(no_more_is_under_way_than_the_cache_has_room_for),
        cmocka_unit_test(a_cache_that_fills_again_after_each_flush_is_no_bad_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
