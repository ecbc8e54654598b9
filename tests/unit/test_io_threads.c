/* test_io_threads.c -- a stream whose socket an I/O thread has is a stream as any other. */

#include "test.h"

#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "runtime/loop.h"
#include "server/io_threads.h"

#define LONG_US 10000000 /* for what must happen, on a busy machine, too */

struct world {
    struct loop *loop;
    struct io_threads *io;
    struct stream stream;
    struct io_work work;
    int client;
    unsigned news;         /* that came */
    struct buf in, unsent; /* of what was under way at its return */
};

static void tell(void *owner, unsigned news, const struct io_rest *rest)
{
    struct world *w = owner;
    w->news |= news;
    if (rest == NULL)
        return;
    buf_append_bytes(&w->in, rest->in);
    buf_append_bytes(&w->unsent, rest->out);
}

static void begin(struct world *w, size_t threads)
{
    struct error e;
    int ends[2];
    *w = (struct world){0};
    assert_int_equal(loop_new(&w->loop, &e), STATUS_OK);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    w->client = ends[0];
    w->io = io_threads_new(w->loop, tell);
    io_threads_set(w->io, threads);
    stream_tcp_init(&w->stream, ends[1]);
    io_link_open(w->io, &w->stream, w, &w->work);
}

static void end(struct world *w)
{
    if (w->stream.fd >= 0)
        stream_close(&w->stream);
    io_threads_free(w->io);
    loop_free(w->loop);
    close(w->client);
    buf_clear(&w->in);
    buf_clear(&w->unsent);
}

/* Turns of a data loop until one of the news has come. */
static void wait_for(struct world *w, unsigned news)
{
    const uint64_t deadline_us = clock_boot_us() + LONG_US;
    while ((w->news & news) == 0 && clock_boot_us() < deadline_us) {
        io_threads_give(w->io);
        loop_wait(w->loop, io_threads_sleep(w->io, false) ? deadline_us : 0);
        io_threads_awake(w->io);
        io_threads_take(w->io);
    }
    assert_true((w->news & news) != 0);
    w->news &= ~news;
}

static size_t client_takes(struct world *w, uint8_t *to, size_t size)
{
    size_t done = 0;
    const uint64_t deadline_us = clock_boot_us() + LONG_US;
    while (done < size && clock_boot_us() < deadline_us) {
        const ssize_t got = recv(w->client, to + done, size - done, 0);
        if (got == 0)
            break;
        if (got > 0)
            done += (size_t)got;
        else
            loop_nap(100);
    }
    return done;
}

static void bytes_go_both_ways_and_the_end_comes_last(void **state)
{
    (void)state;
    struct world w;
    char to[16];
    begin(&w, 1);
    assert_int_equal(stream_read(&w.stream, to, sizeof(to)), STREAM_AGAIN);
    for (int round = 0; round < 100; round++) {
        assert_int_equal(send(w.client, "request", 7, 0), 7);
        wait_for(&w, IO_INPUT);
        assert_int_equal(stream_read(&w.stream, to, 3), 3);
        assert_true(w.stream.has_more);
        assert_int_equal(stream_read(&w.stream, to + 3, sizeof(to) - 3), 4);
        assert_memory_equal(to, "request", 7);
        assert_int_equal(stream_write(&w.stream, "reply", 5), 5);
        io_threads_give(w.io);
        assert_int_equal(client_takes(&w, (uint8_t *)to, 5), 5);
        assert_memory_equal(to, "reply", 5);
    }
    send(w.client, "last", 4, 0);
    shutdown(w.client, SHUT_WR);
    wait_for(&w, IO_INPUT);
    assert_int_equal(stream_read(&w.stream, to, sizeof(to)), 4);
    wait_for(&w, IO_HUNG_UP);
    while (!w.stream.has_more)
        wait_for(&w, IO_INPUT);
    assert_int_equal(stream_read(&w.stream, to, sizeof(to)), STREAM_ENDED);
    end(&w);
}

/* The second request comes before, while and after the data loop takes the first. */
static void what_comes_while_the_input_is_here_is_read_afterwards(void **state)
{
    (void)state;
    struct world w;
    char to[16];
    begin(&w, 1);
    for (uint64_t round = 0; round < 2000; round++) {
        assert_int_equal(send(w.client, "a", 1, 0), 1);
        wait_for(&w, IO_INPUT);
        assert_int_equal(send(w.client, "bb", 2, 0), 2);
        loop_nap(round % 4 == 0 ? round / 10 : 0);
        assert_int_equal(stream_read(&w.stream, to, sizeof(to)), 1);
        wait_for(&w, IO_INPUT);
        assert_int_equal(stream_read(&w.stream, to, sizeof(to)), 2);
    }
    end(&w);
}

static void one_client_does_not_keep_a_loop_from_dozing_and_many_do(void **state)
{
    (void)state;
    enum { MANY = 64 };
    struct world w;
    struct stream streams[MANY];
    int clients[MANY];
    begin(&w, 1);
    io_threads_give(w.io);
    assert_int_equal(send(w.client, "a", 1, 0), 1);
    const uint64_t deadline_us = clock_boot_us() + LONG_US;
    while (io_threads_sleep(w.io, false) && clock_boot_us() < deadline_us)
        loop_wait(w.loop, deadline_us);
    assert_true(io_threads_sleep(w.io, true));
    for (int i = 0; i < MANY; i++) {
        int ends[2];
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
        clients[i] = ends[0];
        assert_int_equal(send(clients[i], "a", 1, 0), 1);
        stream_tcp_init(&streams[i], ends[1]);
        io_link_open(w.io, &streams[i], &w, &(struct io_work){0});
    }
    io_threads_give(w.io);
    while (io_threads_sleep(w.io, true) && clock_boot_us() < deadline_us)
        loop_wait(w.loop, deadline_us);
    assert_true(clock_boot_us() < deadline_us);
    io_threads_awake(w.io);
    for (int i = 0; i < MANY; i++) {
        stream_close(&streams[i]);
        close(clients[i]);
    }
    end(&w);
}

/* What a client does not take stays with the connection, but for a little or half of it. */
static void a_full_link_takes_no_more_until_there_is_room(void **state)
{
    (void)state;
    static uint8_t sent[4 << 20], got[4 << 20];
    struct world w;
    begin(&w, 1);
    for (size_t i = 0; i < sizeof(sent); i++)
        sent[i] = (uint8_t)(i * 31 >> 7);
    size_t done = 0, taken = 0;
    while (done < sizeof(sent)) {
        const ssize_t written = stream_write(&w.stream, sent + done, sizeof(sent) - done);
        const size_t most = MIN(LINK_BYTES_MAX, MAX(LINK_BYTES, (sizeof(sent) - done) / 2));
        assert_true(written == STREAM_AGAIN || (written > 0 && (size_t)written <= most));
        assert_true(done > 0 || (size_t)written == LINK_BYTES_MAX);
        done += written > 0 ? (size_t)written : 0;
        if (done == sizeof(sent) || !io_link_await(w.stream.link))
            continue;
        io_threads_give(w.io);
        const ssize_t some = recv(w.client, got + taken, sizeof(got) - taken, 0);
        taken += some > 0 ? (size_t)some : 0;
        io_threads_take(w.io);
    }
    stream_close(&w.stream); /* the rest comes all the same */
    io_threads_give(w.io);
    assert_int_equal(taken + client_takes(&w, got + taken, sizeof(got) - taken), sizeof(sent));
    assert_memory_equal(got, sent, sizeof(sent));
    assert_int_equal(client_takes(&w, got, 1), 0);
    end(&w);
}

/* The input is with the data loop while the client sends, so that the thread finds all of it. */
static size_t next_read_of_much(struct world *w, size_t room_before)
{
    static uint8_t bytes[LINK_BYTES_MAX];
    assert_int_equal(send(w->client, "a", 1, 0), 1);
    wait_for(w, IO_INPUT);
    assert_int_equal(send(w->client, bytes, 2 * LINK_BYTES, 0), 2 * LINK_BYTES);
    assert_int_equal(stream_read(&w->stream, bytes, room_before), 1);
    wait_for(w, IO_INPUT);
    return (size_t)stream_read(&w->stream, bytes, sizeof(bytes));
}

static void a_link_reads_as_much_as_the_connection_has_room_for(void **state)
{
    (void)state;
    const size_t rooms[] = {16, LINK_BYTES * 3 / 2 + 1, LINK_BYTES_MAX};
    const size_t reads[] = {LINK_BYTES, LINK_BYTES * 3 / 2, 2 * LINK_BYTES};
    for (size_t i = 0; i < ARRAY_COUNT(rooms); i++) {
        struct world w;
        begin(&w, 1);
        assert_int_equal(next_read_of_much(&w, rooms[i]), reads[i]);
        end(&w);
    }
}

static void a_stream_comes_back_with_all_that_was_under_way(void **state)
{
    (void)state;
    struct world w;
    char to[LINK_BYTES];
    static const char zeros[LINK_BYTES];
    begin(&w, 1);
    assert_int_equal(send(w.client, "unread", 6, 0), 6);
    wait_for(&w, IO_INPUT);
    size_t written = 0;
    for (int i = 0; i < 100; i++) { /* more than the socket takes */
        const ssize_t some = stream_write(&w.stream, zeros, sizeof(zeros));
        written += some > 0 ? (size_t)some : 0;
        io_threads_give(w.io);
        loop_nap(100);
        io_threads_take(w.io);
    }
    io_link_return(w.stream.link);
    assert_int_equal(stream_write(&w.stream, "x", 1), STREAM_AGAIN);
    wait_for(&w, IO_RETURNED);
    assert_null(w.stream.link);
    assert_int_equal(w.in.size, 6);
    assert_memory_equal(buf_data(&w.in), "unread", 6);
    size_t taken = 0;
    for (ssize_t got; (got = recv(w.client, to, sizeof(to), 0)) > 0;)
        taken += (size_t)got;
    assert_int_equal(taken + w.unsent.size, written);
    assert_int_equal(send(w.client, "more", 4, 0), 4);
    assert_int_equal(stream_read(&w.stream, to, sizeof(to)), 4);
    end(&w);
}

static void a_link_that_is_leaving_reads_nothing_more(void **state)
{
    (void)state;
    struct world w;
    char to[16];
    begin(&w, 1);
    assert_int_equal(send(w.client, "first", 5, 0), 5);
    wait_for(&w, IO_INPUT);
    io_link_return(w.stream.link);
    io_threads_give(w.io);
    assert_int_equal(send(w.client, "second", 6, 0), 6);
    assert_int_equal(stream_read(&w.stream, to, sizeof(to)), 5);
    assert_int_equal(stream_read(&w.stream, to, sizeof(to)), STREAM_AGAIN);
    wait_for(&w, IO_RETURNED);
    assert_int_equal(w.in.size, 0);
    assert_int_equal(stream_read(&w.stream, to, sizeof(to)), 6);
    end(&w);
}

/* As while a child process is between fork and exec: closing does not end the socket's events. */
static void a_closed_link_hears_nothing_of_a_socket_that_lives_on(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 1);
    const int copy = dup(w.stream.fd);
    stream_close(&w.stream);
    io_threads_give(w.io);
    struct io_thread_figures figures = {.clients = 1};
    for (; figures.clients > 0; io_thread_figures(w.io, 1, &figures))
        io_threads_take(w.io);
    assert_int_equal(shutdown(w.client, SHUT_WR), 0);
    loop_nap(50000);
    assert_true(io_threads_sleep(w.io, false)); /* no news */
    close(copy);
    end(&w);
}

static void a_thread_that_is_not_wanted_any_more_has_misplaced_links(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 2);
    assert_true(io_link_may_stay(w.stream.link, &w.work));
    io_threads_set(w.io, 0);
    assert_false(io_link_may_stay(w.stream.link, &w.work));
    end(&w);
}

/* --- who has which connection ----------------------------------------------------------------- */

enum { POOL = 200, THREADS = 3 };

struct pool {
    struct world world;
    struct stream streams[POOL];
    struct io_work works[POOL];
    int clients[POOL];
    bool leaves[POOL];
    uint64_t turns[THREADS], moves; /* since the last look */
};

/* All connections are at the first of several threads. */
static void pool_begin(struct pool *p)
{
    *p = (struct pool){0};
    begin(&p->world, THREADS);
    for (int i = 0; i < POOL; i++) {
        int ends[2];
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
        p->clients[i] = ends[0];
        stream_tcp_init(&p->streams[i], ends[1]);
        io_link_open(p->world.io, &p->streams[i], &p->world, &p->works[i]);
        assert_int_equal(io_link_thread(p->streams[i].link), 1);
    }
}

static void pool_end(struct pool *p)
{
    for (int i = 0; i < POOL; i++) {
        stream_close(&p->streams[i]);
        close(p->clients[i]);
    }
    end(&p->world);
}

static void pool_turn(struct pool *p, int i)
{
    struct stream *stream = &p->streams[i];
    if (stream->link == NULL) {
        io_link_open(p->world.io, stream, &p->world, &p->works[i]);
    } else if (!io_link_may_stay(stream->link, &p->works[i])) {
        io_link_return(stream->link);
        p->leaves[i] = true;
        p->moves++;
    }
    p->turns[io_link_thread(stream->link) - 1]++;
}

static void pool_take_back(struct pool *p)
{
    for (int i = 0; i < POOL; i++) {
        while (p->leaves[i] && p->streams[i].link != NULL)
            wait_for(&p->world, IO_RETURNED);
        p->leaves[i] = false;
    }
}

/* Between two looks the first busy connections have 100 turns each, the others seldom. */
static void pool_run(struct pool *p, int busy, int seldom)
{
    for (int look = 0; look < 10; look++) {
        io_threads_adapt(p->world.io, clock_boot_us(), true);
        memset(p->turns, 0, sizeof(p->turns));
        p->moves = 0;
        for (int round = 0; round < 100; round++) {
            for (int i = 0; i < POOL; i++)
                if (i < busy || (i + round) % 100 < seldom)
                    pool_turn(p, i);
            pool_take_back(p);
        }
    }
}

static void threads_share_the_work_whatever_idle_connections_they_have(void **state)
{
    (void)state;
    static const struct {
        int busy, seldom;
    } loads[] = {{30, 0}, {30, 1}, {3, 0}, {0, 50}};
    for (size_t n = 0; n < ARRAY_COUNT(loads); n++) {
        struct pool p;
        pool_begin(&p);
        pool_run(&p, loads[n].busy, loads[n].seldom);
        const uint64_t share = (p.turns[0] + p.turns[1] + p.turns[2]) / THREADS;
        for (int thread = 0; thread < THREADS; thread++)
            assert_in_range(p.turns[thread], share * 2 / 3, share * 5 / 4);
        assert_int_equal(p.moves, 0);
        pool_end(&p);
    }
}

static void connections_that_cannot_be_spread_evenly_come_to_rest(void **state)
{
    (void)state;
    for (int busy = 1; busy <= 5; busy++) {
        struct pool p;
        pool_begin(&p);
        pool_run(&p, busy, 0);
        assert_int_equal(p.moves, 0);
        for (int thread = 0; thread < THREADS; thread++)
            assert_in_range(p.turns[thread], 100 * (busy / THREADS), 100 * ((busy + 2) / THREADS));
        pool_end(&p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_go_both_ways_and_the_end_comes_last),
        cmocka_unit_test(what_comes_while_the_input_is_here_is_read_afterwards),
        cmocka_unit_test(one_client_does_not_keep_a_loop_from_dozing_and_many_do),
        cmocka_unit_test(a_full_link_takes_no_more_until_there_is_room),
        cmocka_unit_test(a_link_reads_as_much_as_the_connection_has_room_for),
        cmocka_unit_test(a_stream_comes_back_with_all_that_was_under_way),
        cmocka_unit_test(a_link_that_is_leaving_reads_nothing_more),
        cmocka_unit_test(a_closed_link_hears_nothing_of_a_socket_that_lives_on),
        cmocka_unit_test(a_thread_that_is_not_wanted_any_more_has_misplaced_links),
        cmocka_unit_test(threads_share_the_work_whatever_idle_connections_they_have),
        cmocka_unit_test(connections_that_cannot_be_spread_evenly_come_to_rest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
