/* test_long_reads.c -- long reads wait for room by their kind; transactions and look-ups of many
 * keys leave the data loop when they have read much. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "machine/entry.h"
#include "node/shard_internal.h"

#define LONG_ROWS 100
#define KEYS 200
#define LARGE_BYTES 70000 /* in chunks */
#define ROOM 16
#define CLIENTS 100

static void set_large(struct sw_world *w, struct bytes key)
{
    static uint8_t value[LARGE_BYTES];
    const struct bytes args[] = {BYTES("SET"), key, bytes_of(value, sizeof(value))};
    const struct request set = {.kind = REQ_COMMAND, .args = args, .arg_count = ARRAY_COUNT(args)};
    assert_true(shard_write(w->shard, &set, NULL));
}

/* Only the store has rows: k0 to k199 are 1, the list l has 600 elements, a and b are large. */
static void begin(struct sw_world *w)
{
    char text[64];
    sw_init(w, 8 << 20, 64);
    w->options.always_fetch = true;
    w->options.long_read_rows = LONG_ROWS;
    sw_lead(w);
    for (int i = 0; i < KEYS; i++) {
        snprintf(text, sizeof(text), "SET k%d 1", i);
        sw_write(w, NULL, text);
        sw_write(w, NULL, "RPUSH l e e e");
    }
    set_large(w, BYTES("a"));
    set_large(w, BYTES("b"));
    forget_rows(w);
}

static void end(struct sw_world *w, struct sw_request *requests, size_t count)
{
    for (size_t i = 0; i < count; i++)
        sw_request_clear(&requests[i]);
    sw_clear(w);
}

/* Rows and rehearsals come; jobs of long reads stay where they are. */
static void run_readers(struct sw_world *w)
{
    for (bool has_run = true; has_run;) {
        turns(w);
        has_run = false;
        for (uint32_t i = w->fetch_count; i-- > 0;) {
            if (w->fetches[i]->place > 0) {
                sw_fetch(w, i);
                has_run = true;
            }
        }
    }
}

/* A transaction of the first command and so many times the other, then the last unless NULL. */
static void read_exec(struct sw_world *w, struct sw_request *r, const char *first, uint32_t times,
                      const char *other, const char *last)
{
    struct buf parts[64] = {{0}};
    struct bytes args[64];
    struct bytes words[32];
    const uint32_t count = 2 + times + (last != NULL);
    exec_encode_watches(&parts[0], NULL, 0);
    for (uint32_t i = 1; i < count; i++) {
        const char *later = i < 2 + times ? other : last;
        const struct request command = sw_words(i == 1 ? first : later, 0, words);
        exec_encode_command(&parts[i], &command);
    }
    for (uint32_t i = 0; i < count; i++)
        args[i] = buf_bytes(&parts[i]);
    const struct request exec = {REQ_EXEC, REQUEST_READ, .args = args, .arg_count = count};
    assert_true(shard_read(w->shard, &exec, &r->slot, false));
    for (uint32_t i = 0; i < count; i++)
        buf_clear(&parts[i]);
}

/* text NULL: a transaction. */
static void assert_all_wait_for_room(const char *text, const char *reply)
{
    static struct sw_request r[CLIENTS];
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < CLIENTS; i++) {
        r[i] = (struct sw_request){.slot = {.owner = &r[i], .is_last = true}};
        if (text != NULL)
            sw_read(&w, &r[i], text);
        else
            read_exec(&w, &r[i], "GET k0", 1, "LPOS l none", NULL);
    }
    run_readers(&w);
    for (uint32_t left = CLIENTS; left > 0; left--) {
        uint32_t unanswered = 0;
        for (int i = 0; i < CLIENTS; i++)
            unanswered += !r[i].done;
        assert_int_equal(unanswered, left);
        assert_int_equal(w.shard->long_count, MIN(left, ROOM));
        sw_fetch(&w, 0);
        run_readers(&w);
    }
    for (int i = 0; i < CLIENTS; i++)
        assert_string_equal(sw_reply(&r[i]), reply);
    end(&w, r, CLIENTS);
}

static void no_long_read_runs_in_the_loop_for_want_of_room(void **state)
{
    (void)state;
    assert_all_wait_for_room("LPOS l none", "$-1\r\n");
    assert_all_wait_for_room(NULL, "*2\r\n$1\r\n1\r\n$-1\r\n");
    assert_all_wait_for_room("EVAL return(#redis.call('LRANGE','l',0,-1)) 0", ":600\r\n");
}

static void a_read_that_waits_for_room_counts_its_keys_once(void **state)
{
    (void)state;
    static struct sw_request r[CLIENTS];
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < CLIENTS; i++) {
        r[i].slot.owner = &r[i];
        sw_read(&w, &r[i], "LPOS l none");
    }
    fetched_rows(&w);
    assert_int_equal(keyspace_lookups(w.shard->keyspace).hits, CLIENTS);
    end(&w, r, CLIENTS);
}

static void scripts_that_take_all_their_room_keep_no_other_read_waiting(void **state)
{
    (void)state;
    static struct sw_request r[CLIENTS];
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < CLIENTS; i++) {
        r[i].slot = (struct reply_slot){.owner = &r[i], .is_last = true};
        if (i > 0)
            sw_read(&w, &r[i], "EVAL return(#redis.call('LRANGE','l',0,-1)) 0");
    }
    run_readers(&w);
    sw_read(&w, &r[0], "LPOS l none");
    run_readers(&w);
    assert_int_equal(w.fetch_count, ROOM + 1);
    sw_fetch(&w, ROOM);
    assert_string_equal(sw_reply(&r[0]), "$-1\r\n");
    end(&w, r, CLIENTS);
}

static void reads_between_writes_go_to_workers_and_take_no_room(void **state)
{
    (void)state;
    static struct sw_request r[CLIENTS + 1];
    struct sw_world w;
    begin(&w);
    for (int i = 0; i <= CLIENTS; i++)
        r[i].slot.owner = &r[i];
    for (int i = 0; i < CLIENTS; i++)
        sw_ride(&w, &r[i], "LPOS l none");
    run_readers(&w);
    assert_int_equal(w.shard->long_count, CLIENTS);
    sw_read(&w, &r[CLIENTS], "LPOS l none");
    run_readers(&w);
    assert_int_equal(w.shard->long_count, CLIENTS + 1);
    fetch_all(&w);
    for (int i = 0; i <= CLIENTS; i++)
        assert_string_equal(sw_reply(&r[i]), "$-1\r\n");
    end(&w, r, CLIENTS + 1);
}

static void late_replies_wait_for_room_unless_the_node_stops(void **state)
{
    (void)state;
    static struct sw_request r[CLIENTS];
    struct sw_world w;
    begin(&w);
    shard_hold_late_replies(w.shard, true);
    for (int i = 0; i < CLIENTS; i++) {
        r[i].slot.owner = &r[i];
        sw_ride(&w, &r[i], "GET a");
    }
    sw_write(&w, NULL, "DEL a");
    fetched_rows(&w);
    assert_int_equal(w.shard->long_count, CLIENTS);
    assert_true(w.next_due_us > w.now_us);
    shard_hold_late_replies(w.shard, false);
    turns(&w);
    shard_hold_late_replies(w.shard, true);
    shard_forget(w.shard, &r[ROOM].slot);
    fetched_rows(&w);
    for (int i = 0; i < CLIENTS; i++)
        assert_int_equal(r[i].done, i < ROOM);
    shard_stop(w.shard);
    sw_turn(&w);
    while (w.fetch_count > 0)
        sw_fetch(&w, 0);
    for (int i = 0; i < CLIENTS; i++)
        assert_int_equal(r[i].reply.size, i == ROOM ? 0 : strlen("$70000\r\n\r\n") + LARGE_BYTES);
    end(&w, r, CLIENTS);
}

static void assert_replies(struct sw_request *r, const char *head, int times, const char *each,
                           const char *last)
{
    struct buf want = {0};
    buf_append_string(&want, head);
    for (int i = 0; i < times; i++)
        buf_append_string(&want, each);
    buf_append_string(&want, last);
    buf_append_u8(&want, 0);
    assert_string_equal(sw_reply(r), (const char *)buf_data(&want));
    buf_clear(&want);
}

/* Each command but the first is long by itself; so many that the rest share a view. */
static void the_rest_of_a_transaction_sees_the_moment_of_its_beginning(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    write_now(&w, "SET k1 2");
    read_exec(&w, &r, "GET k1", 40, "LPOS l new", "GET k1");
    run_readers(&w);
    const uint64_t work = cache_store_work(w.shard->cache);
    assert_int_equal(w.fetch_count, 1);
    assert_in_range(work, 0, 600);
    sw_write(&w, NULL, "SET k1 3");
    sw_write(&w, NULL, "LPUSH l new");
    run_readers(&w);
    sw_fetch(&w, 0);
    assert_replies(&r, "*42\r\n$1\r\n2\r\n", 40, "$-1\r\n", "$1\r\n2\r\n");
    end(&w, &r, 1);
}

static void a_transaction_stays_for_a_command_that_needs_the_loop(void **state)
{
    (void)state;
    static const char *const lasts[] = {"GET k1", "TOUCH k1"};
    for (size_t i = 0; i < ARRAY_COUNT(lasts); i++) {
        struct sw_world w;
        struct sw_request r = {.slot.owner = "x"};
        begin(&w);
        w.options.cache_bytes = 1; /* each command reads the store */
        sw_crash(&w, KV_MEM_POWER_LOSS);
        sw_settle(&w);
        read_exec(&w, &r, "LLEN l", 60, "LPOS l none MAXLEN 50", lasts[i]);
        run_readers(&w);
        assert_int_equal(w.shard->long_count, i == 0);
        fetch_all(&w);
        assert_replies(&r, "*62\r\n:600\r\n", 60, "$-1\r\n", i == 0 ? "$1\r\n1\r\n" : ":1\r\n");
        end(&w, &r, 1);
    }
}

static void a_worker_reads_the_large_strings_of_many_keys(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    sw_read(&w, &r, "MGET k0 a none b");
    run_readers(&w);
    assert_int_equal(w.shard->long_count, 1);
    sw_write(&w, NULL, "DEL a b");
    run_readers(&w);
    sw_fetch(&w, 0);
    assert_true(r.done);
    assert_int_equal(r.reply.size, strlen("*4\r\n$1\r\n1\r\n$-1\r\n") +
                                       2 * (strlen("$70000\r\n\r\n") + LARGE_BYTES));
    end(&w, &r, 1);
}

/* As while walks do not sleep. */
static void stop_rehearsals(struct sw_world *w)
{
    w->shard->o.always_fetch = false;
    w->shard->rehearsals.probe_us = NEVER;
}

/* Each reads 10 rows, a tenth of a long read. */
static void the_reads_of_an_entry_share_a_part_of_one_long_read(void **state)
{
    (void)state;
    static struct sw_request r[CLIENTS];
    struct sw_world w;
    char text[64];
    begin(&w);
    stop_rehearsals(&w);
    for (int i = 0; i < CLIENTS; i++) {
        r[i].slot.owner = &r[i];
        snprintf(text, sizeof(text), "LRANGE l %d %d", i % 60 * 10, i % 60 * 10 + 9);
        sw_ride(&w, &r[i], text);
    }
    sw_write(&w, NULL, "DEL l");
    run_readers(&w);
    assert_true(r[0].done);
    assert_in_range(w.shard->long_count, CLIENTS - 3, CLIENTS - 1);
    fetch_all(&w);
    for (int i = 0; i < CLIENTS; i++) {
        assert_replies(&r[i], "*10\r\n", 10, "$1\r\ne\r\n", "");
        assert_true(r[i].slot.store_work >= 10); /* what paces its connection */
    }
    end(&w, r, CLIENTS);
}

static void reads_that_were_not_rehearsed_do_not_run_in_the_loop(void **state)
{
    (void)state;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    struct sw_world w;
    begin(&w);
    sw_ride(&w, &r[0], "LRANGE l 0 1");
    sw_ride(&w, &r[1], "LRANGE l 0 49");
    run_readers(&w);
    assert_int_equal(w.shard->long_count, 2);
    fetch_all(&w);
    assert_replies(&r[1], "*50\r\n", 50, "$1\r\ne\r\n", "");
    end(&w, r, 2);
}

static void rows_that_windows_have_take_nothing_of_that_part(void **state)
{
    (void)state;
    static struct sw_request r[CLIENTS];
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < 500; i++) /* beyond an image */
        sw_write(&w, NULL, "RPUSH l e e e e e e e e e e e e e e e e e e e e");
    forget_rows(&w);
    sw_read(&w, &r[0], "LRANGE l 0 79");
    fetched_rows(&w);
    stop_rehearsals(&w);
    for (int i = 1; i < CLIENTS; i++)
        sw_ride(&w, &r[i], "LRANGE l 0 49");
    run_readers(&w);
    for (int i = 1; i < CLIENTS; i++)
        assert_replies(&r[i], "*50\r\n", 50, "$1\r\ne\r\n", "");
    end(&w, r, CLIENTS);
}

static void a_worker_reads_the_old_value_of_a_write(void **state)
{
    (void)state;
    static const char *const cases[][2] = {{"GETDEL a", ":0\r\n"},
                                           {"GETEX a PXAT 1", ":0\r\n"},
                                           {"GETSET a new", ":3\r\n"},
                                           {"SET a new GET", ":3\r\n"},
                                           {"SET a new GET NX", ":70000\r\n"}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct sw_world w;
        struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
        begin(&w);
        write_now(&w, "SETRANGE a 0 old");
        sw_write(&w, &r[0], cases[i][0]);
        run_readers(&w);
        sw_read(&w, &r[1], "STRLEN a");
        run_readers(&w);
        assert_string_equal(sw_reply(&r[1]), cases[i][1]);
        assert_false(r[0].done);
        fetch_all(&w);
        assert_int_equal(r[0].reply.size, strlen("$70000\r\n\r\n") + LARGE_BYTES);
        assert_string_equal(sw_reply(&r[0]), "$70000\r\nold");
        assert_int_equal(keyspace_digest(w.shard->keyspace), sw_replay_digest(&w));
        end(&w, r, 2);
    }
}

static void lcs_reads_long_strings_in_a_worker_and_none_that_it_refuses(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    begin(&w);
    write_now(&w, "EXISTS a b k0");
    const uint64_t work = cache_store_work(w.shard->cache);
    sw_read(&w, &r[0], "LCS a b");
    sw_read(&w, &r[1], "LCS a k0 LEN");
    run_readers(&w);
    assert_non_null(strstr(sw_reply(&r[0]), "-ERR Insufficient memory"));
    assert_int_equal(w.shard->long_count, 1);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[1]), ":0\r\n");
    assert_int_equal(cache_store_work(w.shard->cache), work);
    end(&w, r, 2);
}

static void a_worker_digests_the_state_of_its_moment(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot = {.owner = "x", .is_urgent = true}}, {.slot.owner = "y"}};
    begin(&w);
    write_now(&w, "LPUSH l new");
    sw_read(&w, &r[0], "DEBUG DIGEST");
    sw_read(&w, &r[1], "DEBUG DIGEST");
    run_readers(&w);
    assert_true(r[0].done);
    assert_false(r[1].done);
    sw_write(&w, NULL, "LPUSH l newer");
    turns(&w);
    assert_false(r[1].done);
    fetch_all(&w);
    assert_int_equal(strlen(sw_reply(&r[0])), strlen("+\r\n") + 40);
    assert_true(bytes_equal(buf_bytes(&r[1].reply), buf_bytes(&r[0].reply)));
    end(&w, r, 2);
}

static void pending_entries_make_a_dump_long_and_no_range(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r[2] = {{.slot.owner = "x"}, {.slot.owner = "y"}};
    begin(&w);
    for (int i = 0; i < 1000; i++)
        sw_write(&w, NULL, "XADD s * f v");
    sw_write(&w, NULL, "XGROUP CREATE s g 0");
    sw_write(&w, NULL, "XREADGROUP GROUP g c STREAMS s >");
    sw_write(&w, NULL, "XTRIM s MAXLEN 3");
    sw_write(&w, NULL, "COPY s empty");
    sw_write(&w, NULL, "XTRIM empty MAXLEN 0");
    forget_rows(&w);
    sw_read(&w, &r[0], "XRANGE s - +");
    sw_read(&w, &r[1], "DUMP empty");
    run_readers(&w);
    assert_true(r[0].done);
    assert_false(r[1].done);
    fetch_all(&w);
    assert_true(r[1].reply.size > (size_t)1000 * 16);
    end(&w, r, 2);
}

static void a_range_becomes_long_where_long_entries_follow_short_ones(void **state)
{
    (void)state;
    static uint8_t value[LARGE_BYTES];
    const struct bytes args[] = {BYTES("XADD"), BYTES("s"), BYTES("*"), BYTES("f"),
                                 bytes_of(value, sizeof(value))};
    const struct request add = {.kind = REQ_COMMAND, .args = args, .arg_count = ARRAY_COUNT(args)};
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    for (int i = 0; i < 17; i++)
        sw_write(&w, NULL, "XADD s * f v");
    for (int i = 0; i < 3; i++)
        assert_true(shard_write(w.shard, &add, NULL));
    forget_rows(&w);
    sw_read(&w, &r, "XRANGE s - +");
    run_readers(&w);
    assert_int_equal(w.shard->long_count, 1);
    fetch_all(&w);
    assert_true(r.reply.size > 3 * sizeof(value));
    end(&w, &r, 1);
}

/* The reply is short, and so would be a walk over as many fields. */
static void draws_become_long_by_what_they_pass(void **state)
{
    (void)state;
    static uint8_t value[2000];
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    for (uint32_t i = 0; i < 1000; i++) {
        const struct bytes args[] = {BYTES("HSET"), BYTES("h"), bytes_of(&i, sizeof(i)),
                                     bytes_of(value, sizeof(value))};
        const struct request set = {
            .kind = REQ_COMMAND, .args = args, .arg_count = ARRAY_COUNT(args)};
        assert_true(shard_write(w.shard, &set, NULL));
    }
    forget_rows(&w);
    sw_read(&w, &r, "HRANDFIELD h -5");
    run_readers(&w);
    assert_int_equal(w.shard->long_count, 1);
    fetch_all(&w);
    assert_int_equal(r.reply.size, strlen("*5\r\n") + 5 * strlen("$4\r\nname\r\n"));
    end(&w, &r, 1);
}

static void large_reads_wait_with_their_connections_while_small_ones_go_on(void **state)
{
    (void)state;
    enum { LARGE, BEHIND, LONG, EXEC, SCRIPT, GONE, SMALL, COUNT };
    struct sw_request r[COUNT];
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < COUNT; i++)
        r[i] = (struct sw_request){.slot = {.owner = &r[i], .is_urgent = i != LONG}};
    r[BEHIND].slot.owner = &r[LARGE];
    r[SCRIPT].slot.is_last = true; /* it runs behind the entry that stores its source */
    shard_hold_large_reads(w.shard, true);
    sw_read(&w, &r[LARGE], "GET a");
    sw_read(&w, &r[BEHIND], "GET k1");
    sw_read(&w, &r[LONG], "LPOS l none");
    read_exec(&w, &r[EXEC], "GET k0", 1, "GET b", "GET k2");
    sw_read(&w, &r[SCRIPT], "EVAL_RO return(redis.call('get','a')) 0");
    sw_read(&w, &r[GONE], "GET a");
    sw_read(&w, &r[SMALL], "GET k3");
    run_readers(&w);
    shard_forget(w.shard, &r[GONE].slot);
    w.now_us += 60000000;
    turns(&w);
    for (int i = 0; i < SMALL; i++)
        assert_string_equal(sw_reply(&r[i]), "");
    assert_string_equal(sw_reply(&r[SMALL]), "$1\r\n1\r\n");
    assert_true(w.next_due_us > w.now_us);
    shard_hold_large_reads(w.shard, false);
    fetched_rows(&w);
    const size_t large = strlen("$70000\r\n\r\n") + LARGE_BYTES;
    assert_int_equal(r[LARGE].reply.size, large);
    assert_string_equal(sw_reply(&r[BEHIND]), "$1\r\n1\r\n");
    assert_string_equal(sw_reply(&r[LONG]), "$-1\r\n");
    assert_int_equal(r[EXEC].reply.size, strlen("*3\r\n") + 2 * strlen("$1\r\n1\r\n") + large);
    assert_int_equal(r[SCRIPT].reply.size, large);
    assert_int_equal(w.shard->cold_count, 0);
    end(&w, r, COUNT);
}

static void reads_that_have_room_again_keep_no_cold_read_waiting(void **state)
{
    (void)state;
    static struct sw_request r[CLIENTS];
    struct sw_request *cold = &r[CLIENTS - 1];
    struct sw_world w;
    begin(&w);
    shard_hold_large_reads(w.shard, true);
    for (int i = 0; i < CLIENTS; i++)
        r[i] = (struct sw_request){.slot = {.owner = &r[i], .is_urgent = true}};
    for (int i = 0; i < CLIENTS - 1; i++)
        sw_read(&w, &r[i], "GET a");
    run_readers(&w);
    sw_read(&w, cold, "GET k1");
    turns(&w);
    assert_int_equal(w.fetch_count, 1);
    sw_fetch(&w, 0);
    shard_hold_large_reads(w.shard, false);
    w.look_us = 3000;
    sw_turn(&w);
    assert_true(r[0].done && cold->done);
    assert_false(r[CLIENTS / 2].done); /* each large reply is followed by a look at the clock */
    w.look_us = 0;
    fetched_rows(&w);
    assert_true(r[CLIENTS - 2].done);
    end(&w, r, CLIENTS);
}

static void take_the_room(struct sw_world *w, struct sw_request *r)
{
    (void)r;
    shard_hold_large_reads(w->shard, true);
}

static void reads_of_all_kinds_get_room_in_the_order_in_which_they_came(void **state)
{
    (void)state;
    enum { FIRST, SCRIPT, HUGE, LAST, COUNT };
    static const char *const texts[] = {"GET a", "EVAL return(#redis.call('LRANGE','l',0,-1)) 0",
                                        "LRANGE huge 0 -1", "GET b"};
    struct sw_request r[COUNT];
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < LONG_READ_HUGE_TIMES * LONG_ROWS; i += 8)
        sw_write(&w, NULL, "RPUSH huge e e e e e e e e");
    forget_rows(&w);
    shard_hold_large_reads(w.shard, true);
    for (int i = 0; i < COUNT; i++) {
        r[i] = (struct sw_request){
            .slot = {.owner = &r[i], .is_last = true, .is_urgent = i == FIRST || i == LAST}};
        sw_read(&w, &r[i], texts[i]);
        fetched_rows(&w);
    }
    w.on_done = take_the_room;
    shard_hold_large_reads(w.shard, false);
    turns(&w);
    assert_true(r[FIRST].done);
    assert_int_equal(w.shard->long_count, 0);
    shard_hold_large_reads(w.shard, false);
    turns(&w);
    assert_int_equal(w.shard->room_taken[LONG_SCRIPT], 1);
    assert_int_equal(w.shard->room_taken[LONG_HUGE], 1);
    fetched_rows(&w);
    for (int i = 0; i < COUNT; i++)
        assert_true(r[i].done);
    end(&w, r, COUNT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_long_read_runs_in_the_loop_for_want_of_room),
        cmocka_unit_test(a_read_that_waits_for_room_counts_its_keys_once),
        cmocka_unit_test(scripts_that_take_all_their_room_keep_no_other_read_waiting),
        cmocka_unit_test(reads_between_writes_go_to_workers_and_take_no_room),
        cmocka_unit_test(late_replies_wait_for_room_unless_the_node_stops),
        cmocka_unit_test(the_rest_of_a_transaction_sees_the_moment_of_its_beginning),
        cmocka_unit_test(a_transaction_stays_for_a_command_that_needs_the_loop),
        cmocka_unit_test(a_worker_reads_the_large_strings_of_many_keys),
        cmocka_unit_test(the_reads_of_an_entry_share_a_part_of_one_long_read),
        cmocka_unit_test(reads_that_were_not_rehearsed_do_not_run_in_the_loop),
        cmocka_unit_test(rows_that_windows_have_take_nothing_of_that_part),
        cmocka_unit_test(a_worker_reads_the_old_value_of_a_write),
        cmocka_unit_test(lcs_reads_long_strings_in_a_worker_and_none_that_it_refuses),
        cmocka_unit_test(a_worker_digests_the_state_of_its_moment),
        cmocka_unit_test(pending_entries_make_a_dump_long_and_no_range),
        cmocka_unit_test(a_range_becomes_long_where_long_entries_follow_short_ones),
        cmocka_unit_test(draws_become_long_by_what_they_pass),
        cmocka_unit_test(large_reads_wait_with_their_connections_while_small_ones_go_on),
        cmocka_unit_test(reads_that_have_room_again_keep_no_cold_read_waiting),
        cmocka_unit_test(reads_of_all_kinds_get_room_in_the_order_in_which_they_came),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
