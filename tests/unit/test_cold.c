/* test_cold.c -- requests whose rows are on the disk alone: they wait, others do not, and nobody
 * can see that in what is answered. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "base/encode.h"
#include "base/mailbox.h"
#include "command/long_read.h"
#include "keyspace/expire.h"
#include "keyspace/graveyard.h"
#include "machine/follow.h"
#include "node/shard_internal.h"

/* Keys a, b and c are 1, 2 and 3, hash h has 600 fields, and no row of them is in memory. */
static void begin(struct sw_world *w)
{
    sw_init(w, 1 << 20, 64);
    w->options.always_fetch = true;
    w->options.long_read_rows = 3;
    sw_lead(w);
    sw_write(w, NULL, "MSET a 1 b 2 c 3");
    char text[64];
    for (int i = 0; i < 600; i++) {
        sprintf(text, "HSET h f%d v%d", i, i);
        sw_write(w, NULL, text);
    }
    forget_rows(w);
}

static void end(struct sw_world *w, struct sw_request *requests, size_t count)
{
    for (size_t i = 0; i < count; i++)
        sw_request_clear(&requests[i]);
    sw_clear(w);
}

static void a_read_that_waits_for_the_disk_waits_alone(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[4] = {{.slot.owner = "x"}, {.slot.owner = "y"}, {.slot.owner = "z"},
                              {.slot.owner = "x"}};
    begin(&w);
    sw_read(&w, &r[0], "GET a");
    sw_read(&w, &r[1], "GET b");
    turns(&w);
    assert_int_equal(w.fetch_count, 2); /* side by side */
    sw_fetch(&w, 1);
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), "$1\r\n2\r\n");
    assert_string_equal(sw_reply(&r[0]), "");
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[0]), "$1\r\n1\r\n");
    sw_read(&w, &r[2], "GET none");
    turns(&w);
    assert_int_equal(w.fetch_count, 1);
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[2]), "$-1\r\n"); /* and is not looked for again */
    sw_read(&w, &r[3], "MGET a none b");
    turns(&w);
    assert_int_equal(w.fetch_count, 0);
    assert_string_equal(sw_reply(&r[3]), "*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n2\r\n");
    end(&w, r, 4);
}

/* The second read has its row at once, and a write came between: it may not be seen before the
 * first one is answered. */
static void reads_of_one_connection_stay_in_their_order(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[4] = {{.slot.owner = "x"}, {.slot.owner = "x"}, {.slot.owner = "x"},
                              {.slot.owner = "y"}};
    begin(&w);
    sw_read(&w, &r[0], "GET b");
    turns(&w);
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[0]), "$1\r\n2\r\n");
    sw_read(&w, &r[1], "GET a");
    sw_read(&w, &r[2], "GET b");
    sw_read(&w, &r[3], "GET b");
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), "");
    assert_string_equal(sw_reply(&r[2]), "");
    assert_string_equal(sw_reply(&r[3]), "$1\r\n2\r\n");
    assert_int_equal(w.fetch_count, 1);
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), "$1\r\n1\r\n");
    assert_string_equal(sw_reply(&r[2]), "$1\r\n2\r\n");
    end(&w, r, 4);
}

/* As on a connection that many threads share. */
static void a_read_does_not_wait_for_the_rows_of_those_that_come_later(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[3] = {{.slot.owner = "x"}, {.slot.owner = "x"}, {.slot.owner = "x"}};
    begin(&w);
    sw_read(&w, &r[0], "GET a");
    turns(&w);
    sw_read(&w, &r[1], "GET b");
    turns(&w);
    assert_int_equal(w.fetch_count, 2);
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[0]), "$1\r\n1\r\n");
    sw_read(&w, &r[2], "GET c");
    turns(&w);
    assert_int_equal(w.fetch_count, 2); /* none is asked for twice */
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), "$1\r\n2\r\n");
    assert_int_equal(fetch_all(&w), 1);
    assert_string_equal(sw_reply(&r[2]), "$1\r\n3\r\n");
    end(&w, r, 3);
}

static void a_row_that_changes_while_it_is_read_is_the_new_one(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    begin(&w);
    sw_read(&w, &r[0], "GET a");
    turns(&w);
    sw_write(&w, &r[1], "SET a new");
    turns(&w);
    assert_int_equal(w.fetch_count, 2);
    assert_string_equal(sw_reply(&r[1]), "");
    sw_fetch(&w, 1);
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), "+OK\r\n");
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[0]), "$3\r\nnew\r\n");
    end(&w, r, 2);
}

/* First the key's row, which tells where the field's is. */
static void an_element_of_a_large_object_is_fetched_behind_its_key(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    begin(&w);
    sw_read(&w, &r[0], "HGET h f17");
    turns(&w);
    assert_int_equal(w.fetch_count, 1);
    sw_fetch(&w, 0);
    turns(&w);
    assert_int_equal(w.fetch_count, 1);
    assert_string_equal(sw_reply(&r[0]), "");
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[0]), "$3\r\nv17\r\n");
    sw_write(&w, &r[1], "HSET h f18 other");
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), "");
    assert_int_equal(w.fetch_count, 1);
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), ":0\r\n");
    end(&w, r, 2);
}

/* What is taken for present by a part of its hash would be read by the data loop. */
static void each_cold_row_among_others_is_fetched(void **state)
{
    (void)state;
    enum { ROUNDS = 10, KEYS = 100 };
    struct sw_world w;
    struct sw_request r[KEYS];
    char text[64];
    begin(&w);
    sw_write(&w, NULL, "SET a 4");
    turns(&w);
    fetch_all(&w);
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < KEYS; i++) {
            sprintf(text, "SET written:%d:%d v", round, i);
            sw_write(&w, NULL, i % 3 == 0 ? "SET a 5" : "INCR a");
            sw_write(&w, NULL, text);
        }
        turns(&w);
        assert_int_equal(w.fetch_count, KEYS);
        fetch_all(&w);
        for (int i = 0; i < KEYS; i++) {
            r[i] = (struct sw_request){.slot.owner = &r[i]};
            sprintf(text, "GET read:%d:%d", round, i);
            sw_read(&w, &r[i], text);
        }
        turns(&w);
        assert_int_equal(w.fetch_count, KEYS);
        fetch_all(&w);
        for (int i = 0; i < KEYS; i++) {
            assert_string_equal(sw_reply(&r[i]), "$-1\r\n");
            sw_request_clear(&r[i]);
        }
    }
    end(&w, NULL, 0);
}

static void a_key_with_a_long_name_is_fetched_too(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    char text[1100];
    begin(&w);
    sprintf(text, "GET %01000d", 1);
    sw_read(&w, &r[0], text);
    sprintf(text, "INCR %01000d", 2);
    sw_write(&w, &r[1], text);
    turns(&w);
    assert_int_equal(w.fetch_count, 2);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[0]), "$-1\r\n");
    assert_string_equal(sw_reply(&r[1]), ":1\r\n");
    end(&w, r, 2);
}

/* Memory has the rows that are looked at ahead: the first keys, and that of the hash. */
static void rows_beyond_the_look_ahead_are_fetched_too(void **state)
{
    (void)state;
    enum { ARGS = 100 };
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    struct bytes args[ARGS] = {BYTES("EXISTS")};
    char text[1100];
    begin(&w);
    sw_write(&w, NULL, "SET a 4");
    sw_write(&w, NULL, "EXPIRE h 1000");
    turns(&w);
    fetch_all(&w);
    for (int i = 1; i < ARGS; i++)
        args[i] = i < ARGS - 1 ? BYTES("a") : BYTES("b");
    const struct request exists = {.kind = REQ_COMMAND, .args = args, .arg_count = ARGS};
    assert_true(shard_read(w.shard, &exists, &r[0].slot, false));
    sprintf(text, "HSET h %01000d v", 1);
    sw_write(&w, &r[1], text);
    turns(&w);
    assert_int_equal(w.fetch_count, 2);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[0]), ":99\r\n");
    assert_string_equal(sw_reply(&r[1]), ":1\r\n");
    end(&w, r, 2);
}

static void the_row_of_a_write_is_read_once_while_it_is_replicated(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    begin(&w);
    sw_write(&w, NULL, "INCR a");
    assert_int_equal(w.fetch_count, 0); /* no write has lacked a row yet */
    assert_int_equal(fetched_rows(&w), 1);
    sw_write(&w, &r[0], "INCR b");
    assert_int_equal(w.fetch_count, 1);
    turns(&w);
    assert_int_equal(w.fetch_count, 1); /* the entry waits for that one */
    assert_string_equal(sw_reply(&r[0]), "");
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[0]), ":3\r\n");
    sw_write(&w, &r[1], "INCR c");
    sw_fetch(&w, 0);
    assert_int_equal(fetched_rows(&w), 0);
    assert_string_equal(sw_reply(&r[1]), ":4\r\n");
    end(&w, r, 2);
}

static void a_read_in_the_log_is_fetched_for_by_its_origin_alone(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    sw_write(&w, NULL, "INCR a");
    sw_ride(&w, &r, "GET b");
    assert_int_equal(fetched_rows(&w), 2);
    assert_string_equal(sw_reply(&r), "$1\r\n2\r\n");
    sw_crash(&w, KV_MEM_POWER_LOSS); /* the next life applies the entry as another node does */
    assert_int_equal(fetched_rows(&w), 1);
    end(&w, &r, 1);
}

static void each_element_that_a_command_names_is_fetched(void **state)
{
    (void)state;
    static const struct { const char *text, *reply; uint32_t rows; } cases[] = {
        {"HMGET h f1 f2 f3", "*3\r\n$2\r\nv1\r\n$2\r\nv2\r\n$2\r\nv3\r\n", 3},
        {"HSET h f4 a f5 b", ":0\r\n", 2},
        {"HDEL h f6 f7 none", ":2\r\n", 3},
        {"HINCRBY h n 5", ":5\r\n", 1},
        {"HLEN h", ":599\r\n", 0},
        {"ZADD z XX CH 0.5 m1 0.5 m2", ":2\r\n", 2 + 1}, /* and CH, taken for one */
        {"ZINCRBY z 1 m3", "$1\r\n4\r\n", 1},
        {"ZMSCORE z m4 m5", "*2\r\n$1\r\n4\r\n$1\r\n5\r\n", 2},
        {"ZCOUNT z 10 11", ":2\r\n", 0 + 1}, /* no row, but a rehearsal */
    };
    struct sw_world w;
    char text[64];
    begin(&w);
    for (int i = 0; i < 200; i++) {
        sprintf(text, "ZADD z %d m%d", i, i);
        sw_write(&w, NULL, text);
    }
    forget_rows(&w);
    sw_write(&w, NULL, "PERSIST h");
    sw_write(&w, NULL, "PERSIST z");
    assert_int_equal(fetched_rows(&w), 2);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct sw_request r = {.slot.owner = "x"};
        sw_write(&w, &r, cases[i].text);
        assert_int_equal(fetched_rows(&w), cases[i].rows);
        assert_string_equal(sw_reply(&r), cases[i].reply);
        sw_request_clear(&r);
    }
    end(&w, NULL, 0);
}

static void the_rows_of_a_transaction_are_fetched(void **state)
{
    (void)state;
    struct sw_world w;
    struct buf parts[3] = {{0}};
    const struct bytes get[] = {BYTES("GET"), BYTES("a")};
    const struct bytes hget[] = {BYTES("HGET"), BYTES("h"), BYTES("f9")};
    exec_encode_watches(&parts[0], NULL, 0);
    exec_encode_command(&parts[1], &(struct request){REQ_COMMAND, .args = get, .arg_count = 2});
    exec_encode_command(&parts[2], &(struct request){REQ_COMMAND, .args = hget, .arg_count = 3});
    const struct bytes args[] = {buf_bytes(&parts[0]), buf_bytes(&parts[1]), buf_bytes(&parts[2])};
    const struct request exec = {.kind = REQ_EXEC, .args = args, .arg_count = ARRAY_COUNT(args)};
    for (int writes = 0; writes <= 1; writes++) {
        struct sw_request r = {.slot.owner = "x"};
        begin(&w);
        assert_true(writes ? shard_write(w.shard, &exec, &r.slot)
                           : shard_read(w.shard, &exec, &r.slot, false));
        assert_int_equal(fetched_rows(&w), 3);
        assert_string_equal(sw_reply(&r), "*2\r\n$1\r\n1\r\n$2\r\nv9\r\n");
        end(&w, &r, 1);
    }
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        buf_clear(&parts[i]);
}

#define NAMES_MAX 60000
#define LINE_JOBS 512

/* The command with the keys from key:first on. Valid until the next call. */
static struct request of_many(const char *command, uint32_t first, uint32_t count)
{
    static char names[NAMES_MAX][16];
    static struct bytes args[1 + NAMES_MAX];
    args[0] = bytes_from_string(command);
    for (uint32_t i = 0; i < count; i++)
        args[1 + i] = bytes_of(names[i], (size_t)sprintf(names[i], "key:%u", first + i));
    return (struct request){.kind = REQ_COMMAND, .args = args, .arg_count = 1 + count};
}

static void read_many(struct sw_world *w, struct sw_request *r, uint32_t first, uint32_t count)
{
    const struct request many = of_many("EXISTS", first, count);
    assert_true(shard_read(w->shard, &many, &r->slot, false));
}

/* The next read comes before the last has its row. */
static void a_pipeline_that_never_runs_dry_is_not_held_whole(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {0};
    struct shard_status status;
    char text[1100];
    begin(&w);
    w.shard->warming.next_us = NEVER; /* seconds pass */
    for (int i = 0; i < 1000; i++) {
        r[i % 2] = (struct sw_request){.slot.owner = "x"};
        sprintf(text, "GET %01000d", i);
        sw_read(&w, &r[i % 2], text);
        turns(&w);
        if (i == 0)
            continue;
        sw_fetch(&w, 0);
        turns(&w);
        assert_string_equal(sw_reply(&r[1 - i % 2]), "$-1\r\n");
        sw_request_clear(&r[1 - i % 2]);
    }
    shard_status(w.shard, &status);
    assert_in_range(status.requests_in_flight, 1, 100);
    assert_in_range(status.bytes_in_flight, 1000, 100000);
    fetch_all(&w);
    end(&w, &r[1], 1);
}

static void begin_with_room(struct sw_world *w)
{
    begin(w);
    w->options.cache_bytes = 64 << 20;
    sw_crash(w, KV_MEM_POWER_LOSS);
    w->holds_fetches = false;
    sw_settle(w);
    w->holds_fetches = true;
}

static void all_rows_of_a_large_request_are_fetched(void **state)
{
    (void)state;
    struct sw_world w;
    for (int writes = 0; writes <= 1; writes++) {
        struct sw_request r = {.slot.owner = "x"};
        const struct request many = of_many(writes ? "DEL" : "TOUCH", 0, NAMES_MAX);
        begin_with_room(&w);
        assert_true(writes ? shard_write(w.shard, &many, &r.slot)
                           : shard_read(w.shard, &many, &r.slot, false));
        assert_int_equal(fetched_rows(&w), NAMES_MAX);
        assert_string_equal(sw_reply(&r), ":0\r\n");
        end(&w, &r, 1);
    }
}

static void rows_that_the_cache_cannot_keep_are_not_fetched_without_end(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    read_many(&w, &r, 0, NAMES_MAX);
    uint32_t jobs = 0;
    for (turns(&w); w.fetch_count > 0; turns(&w))
        for (int i = 0; i < 1000 && w.fetch_count > 0; i++, jobs++)
            sw_fetch(&w, 0);
    assert_in_range(jobs, NAMES_MAX + 1, 2 * NAMES_MAX + 3 * 4096 + 1);
    assert_string_equal(sw_reply(&r), ":0\r\n");
    end(&w, &r, 1);
}

static void the_rows_of_a_pipeline_are_fetched_side_by_side(void **state)
{
    (void)state;
    enum { READS = 1000 };
    static struct sw_request r[READS];
    struct sw_world w;
    begin_with_room(&w);
    for (uint32_t i = 0; i < READS; i++) {
        r[i].slot.owner = "x";
        read_many(&w, &r[i], i, 1);
    }
    turns(&w);
    assert_int_equal(w.fetch_count, READS);
    for (uint32_t i = 0; i < READS; i++)
        assert_int_equal(w.fetches[i]->place, i + 1);
    assert_int_equal(fetch_all(&w), READS);
    assert_string_equal(sw_reply(&r[READS - 1]), ":0\r\n");
    end(&w, r, READS);
}

static void many_large_reads_are_served_in_order_and_leave_room_for_others(void **state)
{
    (void)state;
    enum { CLIENTS = 70, KEYS = 500 };
    static struct sw_request r[CLIENTS + 1];
    const uint32_t jobs = 7 * CLIENTS + 2 * LINE_JOBS;
    struct sw_world w;
    begin_with_room(&w);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        r[i].slot.owner = &r[i];
        read_many(&w, &r[i], i * KEYS, KEYS);
    }
    turns(&w);
    assert_int_equal(w.fetch_count, jobs);
    sw_write(&w, NULL, "INCR a");
    r[CLIENTS].slot.owner = "x";
    sw_read(&w, &r[CLIENTS], "GET b");
    turns(&w);
    assert_int_equal(w.fetch_count, jobs + 2);
    sw_fetch(&w, jobs);
    sw_fetch(&w, jobs);
    turns(&w);
    assert_string_equal(sw_reply(&r[CLIENTS]), "$1\r\n2\r\n");
    for (int i = 0; i < CLIENTS * KEYS / 2; i++)
        sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[CLIENTS / 3]), ":0\r\n");
    assert_string_equal(sw_reply(&r[CLIENTS * 2 / 3]), "");
    assert_int_equal(fetched_rows(&w), CLIENTS * KEYS / 2);
    assert_string_equal(sw_reply(&r[CLIENTS - 1]), ":0\r\n");
    end(&w, r, CLIENTS + 1);
}

/* As while the loop is busy: the readers run all jobs before it takes a row. */
static void readers_put_jobs_off_while_they_hold_many_large_values(void **state)
{
    (void)state;
    enum { KEYS = 400, VALUE_BYTES = 60000, HELD = (8 << 20) / VALUE_BYTES + 1 };
    static struct job *jobs[KEYS];
    static char text[VALUE_BYTES + 32];
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin_with_room(&w);
    for (int i = 0; i < KEYS; i++) {
        sprintf(text, "SET key:%d %0*d", i, VALUE_BYTES, i);
        write_now(&w, text);
    }
    forget_rows(&w);
    read_many(&w, &r, 0, KEYS);
    turns(&w);
    for (uint32_t left = KEYS; left > 0; left -= MIN(left, HELD)) {
        assert_int_equal(w.fetch_count, left);
        w.fetch_count = 0;
        for (uint32_t i = 0; i < left; i++) {
            jobs[i] = w.fetches[i];
            jobs[i]->work(jobs[i]);
        }
        for (uint32_t i = 0; i < left; i++)
            jobs[i]->done(jobs[i]);
    }
    assert_int_equal(fetched_rows(&w), 0);
    assert_string_equal(sw_reply(&r), ":400\r\n");
    end(&w, &r, 1);
}

static void a_read_waits_only_for_the_beginning_of_a_much_larger_one(void **state)
{
    (void)state;
    enum { KEYS = 1000 };
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    begin_with_room(&w);
    read_many(&w, &r[0], 0, NAMES_MAX);
    read_many(&w, &r[1], NAMES_MAX, KEYS);
    turns(&w);
    for (int i = 0; i < NAMES_MAX / 4; i++)
        sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[0]), "");
    assert_string_equal(sw_reply(&r[1]), ":0\r\n");
    end(&w, r, 2); /* with rows in line */
}

static void nobody_waits_for_the_rows_of_a_connection_that_has_ended(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "x"}};
    begin_with_room(&w);
    read_many(&w, &r[0], 0, NAMES_MAX);
    turns(&w);
    const uint32_t jobs = w.fetch_count;
    shard_forget(w.shard, &r[0].slot);
    sw_read(&w, &r[1], "DBSIZE"); /* of a new one at its address */
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), ":4\r\n");
    assert_int_equal(fetched_rows(&w), jobs);
    assert_int_equal(w.shard->cold_count, 0);
    end(&w, r, 2);
}

static bool workers_have_stopped(void *context, uint64_t us)
{
    (void)context;
    (void)us;
    return false;
}

static void no_row_leaves_its_line_once_the_workers_have_stopped(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin_with_room(&w);
    read_many(&w, &r, 0, NAMES_MAX);
    turns(&w);
    w.shard->o.workers.pause = workers_have_stopped;
    for (uint32_t jobs = w.fetch_count; jobs > 0; jobs--)
        sw_fetch(&w, 0);
    assert_int_equal(w.fetch_count, 0);
    end(&w, &r, 1);
}

/* As after a restart, or on a node that was away: more rows than may be under way at once. */
static void all_rows_of_a_backlog_are_fetched_a_few_entries_ahead(void **state)
{
    (void)state;
    enum { ENTRIES = 200, WRITES = 100 };
    struct sw_world w;
    char text[64];
    uint32_t fetched = 0;
    begin(&w);
    w.options.cache_bytes = 64 << 20;
    sw_crash(&w, KV_MEM_POWER_LOSS);
    turns(&w);
    for (int i = 0; i < ENTRIES * WRITES; i++) {
        sprintf(text, "SET key:%d v", i);
        sw_write(&w, NULL, text);
        if (i % WRITES == WRITES - 1)
            fetched_rows(&w);
    }
    assert_true(w.commit - w.durable >= ENTRIES);
    sw_crash(&w, KV_MEM_POWER_LOSS);
    for (turns(&w); w.fetch_count > 0; fetched += fetch_all(&w))
        assert_in_range(fetch_entry_rows(w.shard), 1, 1024 + WRITES);
    assert_int_equal(fetched, ENTRIES * WRITES);
    assert_int_equal(w.applied, w.commit);
    end(&w, NULL, 0);
}

static void cold_keys_expire_some_at_a_time_and_are_fetched_first(void **state)
{
    (void)state;
    enum { KEYS = 1000 };
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    char text[64];
    begin(&w);
    for (int i = 0; i < KEYS; i++) {
        sprintf(text, "SET key:%d v PX 60000", i);
        sw_write(&w, NULL, text);
    }
    forget_rows(&w);
    w.wall_ms += 61000;
    w.now_us += 200000;
    turns(&w);
    assert_in_range(w.fetch_count, 1, 128);
    assert_int_equal(fetched_rows(&w), KEYS);
    sw_read(&w, &r, "DBSIZE");
    turns(&w);
    assert_string_equal(sw_reply(&r), ":4\r\n");
    end(&w, &r, 1);
}

static uint64_t store_reads(struct sw_world *w)
{
    struct cache_stats stats;
    cache_stats(keyspace_cache(shard_keyspace(w->shard)), &stats);
    return stats.misses;
}

/* A cold hash of which so many fields are about to be due, and one more never if it stays. */
static void begin_with_timed_fields(struct sw_world *w, int count, bool stays)
{
    char text[64];
    lead_with_readers(w, 8 << 20, FEATURE_LEVEL_MAX);
    for (int i = 0; i < count; i++) {
        sprintf(text, "HSETEX timed PX 60000 FIELDS 1 f%d v", i);
        sw_write(w, NULL, text);
    }
    if (stays)
        sw_write(w, NULL, "HSET timed stays v");
    forget_rows(w);
    write_now(w, "EXISTS timed");
    w->wall_ms += 61000;
    w->now_us += 200000;
}

static void cold_fields_expire_some_at_a_time_and_are_fetched_first(void **state)
{
    (void)state;
    enum { FIELDS = 1500 };
    struct sw_world w;
    begin_with_timed_fields(&w, FIELDS, true);
    uint64_t before = store_reads(&w);
    turns(&w);
    assert_int_equal(w.fetch_count, 2 * 128); /* value and deadline */
    assert_int_equal(fetched_rows(&w), 2 * FIELDS);
    assert_int_equal(store_reads(&w) - before, 2 * FIELDS + 1); /* and the order of deadlines */
    assert_int_equal(expire_fields_gone(shard_keyspace(w.shard)), FIELDS);
    sw_clear(&w);

    begin_with_timed_fields(&w, FIELDS, false); /* it goes as one row */
    before = store_reads(&w);
    assert_int_equal(fetched_rows(&w), 0);
    assert_int_equal(store_reads(&w) - before, 0);
    assert_int_equal(expire_fields_gone(shard_keyspace(w.shard)), FIELDS);
    sw_clear(&w);
}

static void the_rows_of_evictions_and_of_a_source_are_fetched(void **state)
{
    (void)state;
    struct sw_world w;
    struct buf names = {0};
    uint8_t head[FOLLOW_HEAD_SIZE];
    begin(&w);
    buf_append_be32(&names, 0); /* database, stamp, name */
    buf_append_be64(&names, 1);
    buf_append_be32(&names, 1);
    buf_append_u8(&names, 'c');
    const struct bytes victims = buf_bytes(&names);
    shard_write_own(w.shard, &(struct request){REQ_EVICT, .args = &victims, .arg_count = 1});
    assert_int_equal(fetched_rows(&w), 1);
    follow_head(FOLLOW_APPLY, 1, 0, head);
    const struct bytes args[] = {bytes_of(head, sizeof(head)),
                                 BYTES("INCR a\r\nINCR c\r\nSELECT 1\r\nINCR c\r\n")};
    shard_write_own(w.shard, &(struct request){REQ_FOLLOW, .args = args, .arg_count = 2});
    assert_int_equal(fetched_rows(&w), 2);
    buf_clear(&names);
    end(&w, NULL, 0);
}

static void the_rows_of_a_replay_are_fetched(void **state)
{
    (void)state;
    struct sw_world w;
    const struct bytes args[] = {BYTES("RAFT"), BYTES("REPLAY"), BYTES("1"), BYTES("0"),
                                 BYTES("3"),    BYTES("DEL"),    BYTES("a"), BYTES("c")};
    begin(&w);
    sw_raise_level(&w, FEATURE_LEVEL_MAX);
    turns(&w);
    shard_write_own(w.shard, &(struct request){REQ_COMMAND, REQUEST_IMPORTED, .args = args,
                                               .arg_count = ARRAY_COUNT(args)});
    assert_int_equal(fetched_rows(&w), 2);
    end(&w, NULL, 0);
}

#define STORED_KEYS 4000

static int next_key;

/* Keys from key:0 on are on the disk alone, and each read takes read_us. */
static void begin_measuring(struct sw_world *w, uint64_t read_us)
{
    char text[64];
    begin(w);
    w->holds_fetches = false;
    for (int i = 0; i < STORED_KEYS; i++) {
        sprintf(text, "SET key:%d old", i);
        sw_write(w, NULL, text);
    }
    forget_rows(w);
    measure_reads(w, read_us);
    w->shard->warming.next_us = NEVER; /* seconds pass */
    next_key = 0;
}

/* How many of the 10 rows of an entry went to threads. */
static uint32_t fetched_of_entry(struct sw_world *w)
{
    char text[64];
    for (int i = 0; i < 10; i++) {
        sprintf(text, "SET key:%d v", next_key++);
        sw_write(w, NULL, text);
    }
    turns(w);
    const uint32_t fetched = w->fetch_count;
    fetch_all(w);
    return fetched;
}

static uint32_t fetched_in_the_end(struct sw_world *w)
{
    for (int round = 1; round < 60; round++)
        fetched_of_entry(w);
    return fetched_of_entry(w);
}

/* Every read takes 100 us: on a busy processor, then on a disk, then as before. */
static void threads_read_only_while_reads_sleep(void **state)
{
    (void)state;
    struct sw_world w;
    begin_measuring(&w, 100);
    assert_int_equal(fetched_in_the_end(&w), 0);
    reads_sleep = true;
    assert_int_equal(fetched_in_the_end(&w), 10);
    reads_sleep = false;
    assert_int_equal(fetched_in_the_end(&w), 0);
    end(&w, NULL, 0);
}

/* The first row of the entry tells that reads sleep again. */
static void behind_a_run_of_quick_reads_no_entry_is_left_to_the_loop(void **state)
{
    (void)state;
    struct sw_world w;
    begin_measuring(&w, 400);
    reads_sleep = true;
    fetched_in_the_end(&w);
    for (int quick = 0; quick < 4; quick++) {
        for (reads_sleep = false; fetched_of_entry(&w) > 0;)
            continue;
        for (int i = 0; i < quick; i++)
            assert_int_equal(fetched_of_entry(&w), 0);
        reads_sleep = true;
        assert_int_equal(fetched_of_entry(&w), 9);
    }
    reads_sleep = false;
    end(&w, NULL, 0);
}

/* Seals a batch of count writes of the keys from first on. Returns how often its wait was used. */
static uint32_t slices_of_batch(struct sw_world *w, int first, int count)
{
    char text[64];
    for (int i = first; i < first + count; i++) {
        sprintf(text, "APPEND key:%d !", i);
        sw_write(w, NULL, text);
    }
    w->now_us += 10000;
    sw_turn(w);
    uint32_t slices = 0;
    while (shard_use_wait(w->shard))
        slices++;
    return slices;
}

static void quick_rows_of_a_batch_are_read_while_it_is_replicated(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin_measuring(&w, 10);
    fetched_of_entry(&w);
    const uint64_t before = cache_misses(w.shard->cache);
    assert_int_equal(slices_of_batch(&w, 100, 40), 3); /* others get their turn in between */
    assert_int_equal(cache_misses(w.shard->cache), before + 40);
    assert_int_equal(fetched_rows(&w), 0);
    assert_int_equal(cache_misses(w.shard->cache), before + 40); /* apply has read none */
    assert_int_equal(slices_of_batch(&w, 100, 40), 1);
    turns(&w);
    assert_int_equal(slices_of_batch(&w, 100, 40), 0); /* the last batch lacked nothing */
    turns(&w);
    sw_read(&w, &r, "GET key:139");
    turns(&w);
    assert_string_equal(sw_reply(&r), "$6\r\nold!!!\r\n");
    end(&w, &r, 1);
}

static void the_loop_reads_no_more_for_a_batch_once_a_read_has_slept(void **state)
{
    (void)state;
    struct sw_world w;
    begin_measuring(&w, 400);
    fetched_of_entry(&w);
    reads_sleep = true;
    const uint64_t before = cache_misses(w.shard->cache);
    slices_of_batch(&w, 100, 40);
    assert_int_equal(cache_misses(w.shard->cache), before + 1);
    assert_int_equal(fetched_rows(&w), 39);
    reads_sleep = false;
    end(&w, NULL, 0);
}

#define WIDE_KEYS 1000

/* Their values are 30 times the cache. */
static void begin_with_wide_rows(struct sw_world *w)
{
    static uint8_t value[32 << 10];
    begin(w);
    w->holds_fetches = false;
    for (uint32_t i = 0; i < WIDE_KEYS; i++) {
        const struct bytes args[] = {BYTES("SET"), of_many("", i, 1).args[1],
                                     bytes_of(value, sizeof(value))};
        shard_write_own(w->shard, &(struct request){REQ_COMMAND, .args = args, .arg_count = 3});
        sw_settle(w);
    }
    sw_write(w, NULL, "SET a 2");
    forget_rows(w);
    measure_reads(w, 1);
}

static void assert_cache_is_near_its_size(struct sw_world *w, struct sw_request *r)
{
    (void)r;
    struct cache_stats cache;
    cache_stats(w->shard->cache, &cache);
    assert_in_range(cache.bytes, 1 << 20, 6 << 20);
}

/* No row leaves the cache within a turn; apply itself would hold one at a time. */
static void the_loop_reads_few_rows_ahead_of_apply_in_one_turn(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin_with_wide_rows(&w);
    w.shard->fetches.skipped = 0; /* the entry is one that is looked at */
    w.on_done = assert_cache_is_near_its_size;
    sw_write(&w, &r, "INCR a");
    const struct request del = of_many("DEL", 0, WIDE_KEYS);
    shard_write_own(w.shard, &del);
    assert_int_equal(fetched_rows(&w), 0);
    assert_string_equal(sw_reply(&r), ":3\r\n");
    end(&w, &r, 1);
}

static void the_loop_reads_few_rows_of_a_pipeline_before_the_log_in_one_turn(void **state)
{
    (void)state;
    struct sw_world w;
    begin_with_wide_rows(&w);
    for (uint32_t first = 0; first < WIDE_KEYS; first += 100) {
        const struct request del = of_many("DEL", first, 100);
        if (shard_prepare(w.shard, &del, &(struct write_source){.client = 1}))
            break;
    }
    assert_cache_is_near_its_size(&w, NULL);
    assert_true(fetched_rows(&w) > 0);
    assert_int_equal(w.prepared_count, 1);
    const struct request next = of_many("DEL", WIDE_KEYS - 100, 100);
    assert_false(shard_prepare(w.shard, &next, &(struct write_source){.client = 1}));
    end(&w, NULL, 0);
}

static void a_busy_loop_leaves_quick_rows_to_threads_while_they_are_many(void **state)
{
    (void)state;
    struct sw_world w;
    begin_measuring(&w, 10);
    shard_note_load(w.shard, false);
    assert_int_equal(fetched_of_entry(&w), 0);
    shard_note_load(w.shard, false); /* it is not busy */
    assert_int_equal(fetched_of_entry(&w), 0);
    shard_note_load(w.shard, true);
    assert_int_equal(fetched_of_entry(&w), 10);
    shard_note_load(w.shard, true);
    assert_int_equal(fetched_of_entry(&w), 10);
    for (int i = 0; i < 200; i++)
        sw_write(&w, NULL, "SET key:0 hot");
    turns(&w);
    shard_note_load(w.shard, true); /* 10 of 210 */
    assert_int_equal(fetched_of_entry(&w), 0);
    next_key = STORED_KEYS;
    shard_note_load(w.shard, true);
    fetched_of_entry(&w);
    shard_note_load(w.shard, true); /* all were new */
    assert_int_equal(fetched_of_entry(&w), 0);
    end(&w, NULL, 0);
}

static void while_most_keys_are_new_only_the_others_go_to_threads(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin_measuring(&w, 400);
    reads_sleep = true;
    assert_int_equal(fetched_in_the_end(&w), 10);
    next_key = STORED_KEYS;
    assert_int_equal(fetched_of_entry(&w), 10);
    assert_int_equal(fetched_in_the_end(&w), 0);
    sw_write(&w, &r, "DEL none key:3999 neither");
    assert_int_equal(fetched_rows(&w), 1);
    assert_string_equal(sw_reply(&r), ":1\r\n");
    reads_sleep = false;
    end(&w, &r, 1);
}

/* How many of the rows of a read of so many new keys went to threads. */
static uint32_t fetched_of_absent(struct sw_world *w, uint32_t count)
{
    static char names[300][16];
    struct bytes args[1 + ARRAY_COUNT(names)] = {BYTES("EXISTS")};
    struct sw_request r = {.slot.owner = "x"};
    for (uint32_t i = 0; i < count; i++)
        args[1 + i] = bytes_of(names[i], (size_t)sprintf(names[i], "none:%d", next_key++));
    const struct request exists = {.kind = REQ_COMMAND, .args = args, .arg_count = 1 + count};
    assert_true(shard_read(w->shard, &exists, &r.slot, false));
    const uint32_t fetched = fetched_rows(w);
    assert_string_equal(sw_reply(&r), ":0\r\n");
    sw_request_clear(&r);
    return fetched;
}

static void the_loop_asks_the_filters_for_the_first_rows_of_a_read_alone(void **state)
{
    (void)state;
    struct sw_world w;
    begin_measuring(&w, 400);
    reads_sleep = true;
    fetched_in_the_end(&w);
    assert_int_equal(fetched_of_absent(&w, 20), 20);
    assert_int_equal(fetched_of_absent(&w, 20), 0);
    assert_int_equal(fetched_of_absent(&w, 300), 300 - 256);
    reads_sleep = false;
    end(&w, NULL, 0);
}

static void who_left_while_his_row_was_read_is_not_answered(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "x"}};
    begin(&w);
    sw_read(&w, &r[0], "GET a");
    sw_read(&w, &r[1], "GET b");
    turns(&w);
    shard_forget(w.shard, &r[0].slot);
    assert_int_equal(w.fetch_count, 2);
    sw_fetch(&w, 1);
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), "");
    sw_fetch(&w, 0);
    turns(&w);
    assert_string_equal(sw_reply(&r[0]), "");
    assert_string_equal(sw_reply(&r[1]), "$1\r\n2\r\n");
    end(&w, r, 2);
}

static void a_long_read_sees_its_moment_while_others_go_on(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[3] = {{.slot.owner = "x"}, {.slot.owner = "x"}, {.slot.owner = "y"}};
    begin(&w);
    write_now(&w, "HDEL h f1 f2");
    write_now(&w, "HSET h f0 before");
    sw_read(&w, &r[0], "HVALS h");
    sw_read(&w, &r[1], "HGET h f0");
    turns(&w);
    sw_fetch(&w, 0); /* the rehearsal */
    turns(&w);
    sw_write(&w, &r[2], "HSET h f0 after f1 after");
    turns(&w);
    assert_string_equal(sw_reply(&r[2]), ":1\r\n");
    assert_false(shard_flush(w.shard));
    sw_work(&w);
    sw_work(&w);
    turns(&w);
    assert_int_equal(w.durable, w.commit);
    assert_string_equal(sw_reply(&r[0]), "");
    assert_string_equal(sw_reply(&r[1]), "");
    sw_fetch(&w, 0);
    turns(&w);
    assert_memory_equal(sw_reply(&r[0]), "*598\r\n", 6);
    assert_non_null(strstr(sw_reply(&r[0]), "before"));
    assert_null(strstr(sw_reply(&r[0]), "after"));
    assert_string_equal(sw_reply(&r[1]), "$5\r\nafter\r\n");
    end(&w, r, 3);
}

static void long_reads_in_an_entry_see_their_place_in_it(void **state)
{
    (void)state;
    static const char *const reads[] = {"GET a", "KEYS [ax]", "LLEN a", "KEYS b*", "GET b", NULL};
    struct sw_world w;
    struct sw_request r[3] = {{.slot.owner = "x"}, {.slot.owner = "x"}, {.slot.owner = "x"}};
    begin(&w);
    write_now(&w, "MSET a 1 b 2 x 3");
    const uint64_t entries = w.log_count;
    sw_write(&w, NULL, "DEL x");
    write_exec(&w, &r[0], REQUEST_READ, reads);
    sw_write(&w, NULL, "RENAME a x");
    sw_ride(&w, &r[1], "KEYS [ax]");
    sw_write(&w, &r[2], "DEL x b");
    turns(&w);
    assert_int_equal(w.log_count, entries + 1);
    assert_string_equal(sw_reply(&r[2]), ":2\r\n");
    assert_int_equal(w.shard->long_count, 2);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[0]),
                        "*5\r\n$1\r\n1\r\n*1\r\n$1\r\na\r\n"
                        "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
                        "*1\r\n$1\r\nb\r\n$1\r\n2\r\n");
    assert_string_equal(sw_reply(&r[1]), "*1\r\n$1\r\nx\r\n");
    end(&w, r, 3);
}

static void a_transaction_may_have_more_long_reads_than_get_a_view(void **state)
{
    (void)state;
    const char *reads[21] = {NULL};
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot = {.owner = "y", .is_urgent = true}}};
    for (int i = 0; i < 20; i++)
        reads[i] = i % 3 == 0 ? "KEYS *" : "KEYS [ab]";
    begin(&w);
    write_exec(&w, &r[0], REQUEST_READ, reads);
    write_exec(&w, &r[1], REQUEST_READ, reads);
    turns(&w);
    assert_true(!r[0].done && r[1].done);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[0]), sw_reply(&r[1]));
    end(&w, r, 2);
}

static void huge_reads_wait_for_room_and_others_go_on(void **state)
{
    (void)state;
    enum { CLIENTS = 200, ROOM = 4 };
    static struct sw_request r[2 * CLIENTS + 1];
    struct sw_request *const later = &r[CLIENTS], *const other = &later[CLIENTS];
    struct sw_world w;
    begin(&w);
    w.holds_fetches = false;
    sw_read(&w, other, "HLEN h");
    sw_settle(&w);
    sw_request_clear(other);
    w.holds_fetches = true;
    for (int i = 0; i < CLIENTS; i++) {
        r[i].slot.owner = later[i].slot.owner = &r[i];
        sw_read(&w, &r[i], "HSCAN h 0 COUNT 1000 MATCH f7");
        sw_read(&w, &later[i], "HLEN h");
    }
    turns(&w);
    for (uint32_t i = w.fetch_count; i > 0; i--) /* their rehearsals */
        sw_fetch(&w, 0);
    for (int i = 0; i < 10; i++)
        turns(&w);
    assert_int_equal(w.shard->long_count, ROOM);
    for (int i = 0; i < 2 * CLIENTS; i++)
        assert_string_equal(sw_reply(&r[i]), "");

    shard_forget(w.shard, &r[100].slot);
    shard_forget(w.shard, &later[100].slot);
    *other = (struct sw_request){.slot.owner = &r[100]};
    sw_read(&w, other, "HLEN h");
    turns(&w);
    assert_string_equal(sw_reply(other), ":600\r\n");

    for (int i = 0; i < CLIENTS; i++) {
        if (i == 100)
            continue;
        assert_in_range(w.shard->long_count, 1, ROOM);
        sw_fetch(&w, 0);
        assert_string_equal(sw_reply(&r[i]), "*2\r\n$1\r\n0\r\n*2\r\n$2\r\nf7\r\n$2\r\nv7\r\n");
        turns(&w);
        assert_string_equal(sw_reply(&later[i]), ":600\r\n");
    }
    assert_int_equal(w.shard->cold_count, 0);
    end(&w, r, ARRAY_COUNT(r));
}

static void a_long_read_that_was_left_holds_nobody(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "x"}};
    begin(&w);
    sw_read(&w, &r[0], "KEYS *");
    turns(&w);
    shard_forget(w.shard, &r[0].slot);
    sw_read(&w, &r[1], "DBSIZE");
    turns(&w);
    assert_string_equal(sw_reply(&r[1]), ":4\r\n");
    sw_fetch(&w, 0);
    assert_string_equal(sw_reply(&r[0]), "");
    end(&w, r, 2);
}

static void a_long_read_leaves_out_only_what_the_log_has_expired(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    write_now(&w, "PEXPIRE a 60000");
    const uint64_t entries = w.log_count;
    w.wall_ms += 61000;
    sw_read(&w, &r, "KEYS [ab]");
    turns(&w);
    assert_true(w.log_count > entries);
    sw_fetch(&w, 0);
    assert_string_equal(sw_reply(&r), "*1\r\n$1\r\nb\r\n");
    end(&w, &r, 1);
}

static void randomkey_looks_among_many_due_keys_in_a_worker(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    char text[64];
    sw_init(&w, 64 << 20, 64);
    sw_lead(&w);
    const struct bytes off[] = {BYTES("active-expire"), BYTES("no")};
    shard_write_own(w.shard, &(struct request){.kind = REQ_SETTING, .args = off, .arg_count = 2});
    for (int i = 0; i < 3 * LONG_READ_ROWS; i++) {
        snprintf(text, sizeof(text), "SET {tag}%d v PX 60000", i);
        sw_write(&w, NULL, text);
    }
    sw_write(&w, NULL, "SET {tag}stays v");
    forget_rows(&w);
    w.wall_ms += 61000;
    write_now(&w, "PERSIST {tag}stays");
    sw_read(&w, &r[0], "RANDOMKEY");
    sw_read(&w, &r[1], "DBSIZE");
    turns(&w);
    fetch_all(&w); /* its rehearsal */
    assert_int_equal(w.shard->long_count, 1);
    assert_true(!r[0].done && r[1].done);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[0]), "$10\r\n{tag}stays\r\n");
    end(&w, r, 2);
}

/* A snapshot would close the store under the worker. */
static void a_worker_reads_what_is_purged_and_a_snapshot_waits_for_it(void **state)
{
    (void)state;
    struct sw_world w;
    struct consensus_mail answer;
    begin(&w);
    sw_write(&w, NULL, "DEL h");
    turns(&w);
    fetch_all(&w); /* its key */
    assert_non_null(w.survey);
    assert_int_equal(graveyard_count(shard_keyspace(w.shard)), 1);
    const struct shard_mail late = {.kind = MAIL_INSTALL, .index = w.applied, .term = w.term};
    assert_true(mailbox_send(w.to_shard, &late));
    sw_turn(&w);
    assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 0);
    sw_work(&w);
    sw_turn(&w);
    assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 1);
    assert_int_equal(answer.kind, MAIL_INSTALLED);
    turns(&w);
    assert_int_equal(graveyard_count(shard_keyspace(w.shard)), 0);
    sw_clear(&w);
}

/* The list is newer than the last flush, so its rehearsal brings none of the keys. */
static void a_sort_whose_keys_are_cold_goes_on_in_a_worker(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    char text[64];
    begin(&w);
    for (int i = 0; i < 100; i++) {
        snprintf(text, sizeof(text), "HSET h%d f0 %d", i, 100 - i);
        sw_write(&w, NULL, text);
    }
    forget_rows(&w);
    for (int i = 0; i < 100; i++) {
        snprintf(text, sizeof(text), "RPUSH list %d", i);
        sw_write(&w, NULL, text);
    }
    write_now(&w, "RENAME h h5");
    write_now(&w, "HSET h5 f0 -7");
    sw_read(&w, &r, "SORT list BY h*->f0 LIMIT 0 2 GET # GET h*->f0");
    turns(&w);
    fetch_all(&w); /* its rehearsal */
    assert_int_equal(w.shard->long_count, 1);
    sw_write(&w, NULL, "HSET h5 f0 1000");
    turns(&w);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r), "*4\r\n$1\r\n5\r\n$2\r\n-7\r\n$2\r\n99\r\n$1\r\n1\r\n");
    end(&w, &r, 1);
}

/* The view of a database's names has no values of rows that are not flushed, but for these. */
static void keys_in_a_worker_knows_which_hashes_have_fields_left(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    sw_raise_level(&w, FEATURE_LEVEL_MAX);
    const struct bytes off[] = {BYTES("active-expire"), BYTES("no")};
    shard_write_own(w.shard, &(struct request){.kind = REQ_SETTING, .args = off, .arg_count = 2});
    write_now(&w, "HSETEX x PX 60000 FIELDS 1 f 1");
    write_now(&w, "HSETEX y PX 60000 FIELDS 1 f 1");
    write_now(&w, "HSET y stays 1");
    w.wall_ms += 61000;
    write_now(&w, "SET a 2");
    sw_read(&w, &r, "KEYS [xy]");
    turns(&w);
    assert_int_equal(w.shard->long_count, 1);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r), "*1\r\n$1\r\ny\r\n");
    end(&w, &r, 1);
}

static void a_walk_over_few_keys_is_long_if_their_rows_are_large(void **state)
{
    (void)state;
    static char text[40000];
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    lead_with_readers(&w, 64 << 20, FEATURE_LEVEL_MAX);
    memset(text, 'v', sizeof(text) - 1);
    for (int i = 0; i < 120; i++) {
        text[snprintf(text, 16, "SET k%d", i)] = ' ';
        write_now(&w, text);
    }
    forget_rows(&w);
    sw_read(&w, &r, "KEYS ?7");
    turns(&w);
    assert_int_equal(w.shard->long_count, 1);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r), "*1\r\n$2\r\nk7\r\n");
    end(&w, &r, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_that_waits_for_the_disk_waits_alone),
        cmocka_unit_test(reads_of_one_connection_stay_in_their_order),
        cmocka_unit_test(a_read_does_not_wait_for_the_rows_of_those_that_come_later),
        cmocka_unit_test(a_row_that_changes_while_it_is_read_is_the_new_one),
        cmocka_unit_test(an_element_of_a_large_object_is_fetched_behind_its_key),
        cmocka_unit_test(each_cold_row_among_others_is_fetched),
        cmocka_unit_test(a_key_with_a_long_name_is_fetched_too),
        cmocka_unit_test(rows_beyond_the_look_ahead_are_fetched_too),
        cmocka_unit_test(the_row_of_a_write_is_read_once_while_it_is_replicated),
        cmocka_unit_test(a_read_in_the_log_is_fetched_for_by_its_origin_alone),
        cmocka_unit_test(each_element_that_a_command_names_is_fetched),
        cmocka_unit_test(the_rows_of_a_transaction_are_fetched),
        cmocka_unit_test(a_pipeline_that_never_runs_dry_is_not_held_whole),
        cmocka_unit_test(all_rows_of_a_large_request_are_fetched),
        cmocka_unit_test(rows_that_the_cache_cannot_keep_are_not_fetched_without_end),
        cmocka_unit_test(the_rows_of_a_pipeline_are_fetched_side_by_side),
        cmocka_unit_test(many_large_reads_are_served_in_order_and_leave_room_for_others),
        cmocka_unit_test(readers_put_jobs_off_while_they_hold_many_large_values),
        cmocka_unit_test(a_read_waits_only_for_the_beginning_of_a_much_larger_one),
        cmocka_unit_test(nobody_waits_for_the_rows_of_a_connection_that_has_ended),
        cmocka_unit_test(no_row_leaves_its_line_once_the_workers_have_stopped),
        cmocka_unit_test(all_rows_of_a_backlog_are_fetched_a_few_entries_ahead),
        cmocka_unit_test(cold_keys_expire_some_at_a_time_and_are_fetched_first),
        cmocka_unit_test(cold_fields_expire_some_at_a_time_and_are_fetched_first),
        cmocka_unit_test(the_rows_of_evictions_and_of_a_source_are_fetched),
        cmocka_unit_test(the_rows_of_a_replay_are_fetched),
        cmocka_unit_test(threads_read_only_while_reads_sleep),
        cmocka_unit_test(behind_a_run_of_quick_reads_no_entry_is_left_to_the_loop),
        cmocka_unit_test(quick_rows_of_a_batch_are_read_while_it_is_replicated),
        cmocka_unit_test(the_loop_reads_no_more_for_a_batch_once_a_read_has_slept),
        cmocka_unit_test(the_loop_reads_few_rows_ahead_of_apply_in_one_turn),
        cmocka_unit_test(the_loop_reads_few_rows_of_a_pipeline_before_the_log_in_one_turn),
        cmocka_unit_test(a_busy_loop_leaves_quick_rows_to_threads_while_they_are_many),
        cmocka_unit_test(while_most_keys_are_new_only_the_others_go_to_threads),
        cmocka_unit_test(the_loop_asks_the_filters_for_the_first_rows_of_a_read_alone),
        cmocka_unit_test(who_left_while_his_row_was_read_is_not_answered),
        cmocka_unit_test(a_long_read_sees_its_moment_while_others_go_on),
        cmocka_unit_test(long_reads_in_an_entry_see_their_place_in_it),
        cmocka_unit_test(a_transaction_may_have_more_long_reads_than_get_a_view),
        cmocka_unit_test(huge_reads_wait_for_room_and_others_go_on),
        cmocka_unit_test(a_long_read_that_was_left_holds_nobody),
        cmocka_unit_test(a_long_read_leaves_out_only_what_the_log_has_expired),
        cmocka_unit_test(randomkey_looks_among_many_due_keys_in_a_worker),
        cmocka_unit_test(a_worker_reads_what_is_purged_and_a_snapshot_waits_for_it),
        cmocka_unit_test(a_sort_whose_keys_are_cold_goes_on_in_a_worker),
        cmocka_unit_test(keys_in_a_worker_knows_which_hashes_have_fields_left),
        cmocka_unit_test(a_walk_over_few_keys_is_long_if_their_rows_are_large),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
