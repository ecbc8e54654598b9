/* test_spool.c -- what a source sends arrives whole and in order, however the spool's disk is. */

#include "test.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "seed.h"

#include "base/prng.h"
#include "import/spool.h"

#define MIB ((size_t)1 << 20)
#define PATTERN_SIZE 65521 /* a prime: no piece that is lost or repeated is a multiple of it */
#define PATIENCE_MS 30000

struct link {
    int source, connection;
    struct spool_end end;
    size_t sent, taken;
    uint8_t pattern[PATTERN_SIZE];
    struct prng prng;
};

static const struct spool_options roomy = {.dir = ".", .sign = {"sign", 4}};

static void begin(struct link *l, const struct spool_options *options)
{
    const struct timeval timeout = {.tv_sec = PATIENCE_MS / 1000};
    const uint64_t seed = test_seed("SPOOL_SEED");
    struct error e = {0};
    int pair[2];
    print_message("SPOOL_SEED=%llu\n", (unsigned long long)seed);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    *l = (struct link){.source = pair[0], .connection = pair[1]};
    prng_seed(&l->prng, seed);
    for (size_t i = 0; i < PATTERN_SIZE; i++)
        l->pattern[i] = (uint8_t)prng_next(&l->prng);
    setsockopt(l->connection, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    assert_int_equal(spool_open(options, l->connection, &l->end, &e), STATUS_OK);
}

/* False: the source has had to wait for wait_ms. */
static bool give(struct link *l, size_t size, int wait_ms)
{
    struct pollfd room = {.fd = l->source, .events = POLLOUT};
    for (const size_t until = l->sent + size; l->sent < until;) {
        const size_t at = l->sent % PATTERN_SIZE, part = MIN(until - l->sent, PATTERN_SIZE - at);
        if (poll(&room, 1, wait_ms) != 1)
            return false;
        const ssize_t done = send(l->source, l->pattern + at, part, MSG_DONTWAIT);
        assert_true(done > 0 || errno == EAGAIN);
        l->sent += done > 0 ? (size_t)done : 0;
    }
    return true;
}

static void take(struct link *l, size_t size)
{
    uint8_t got[PATTERN_SIZE];
    for (const size_t until = l->taken + size; l->taken < until;) {
        const size_t at = l->taken % PATTERN_SIZE;
        const ssize_t done = read(l->end.fd, got, MIN(until - l->taken, PATTERN_SIZE - at));
        assert_true(done > 0);
        assert_int_equal(memcmp(got, l->pattern + at, (size_t)done), 0);
        l->taken += (size_t)done;
    }
}

/* The reader gets the rest although the source is gone, and then the end. */
static void finish(struct link *l)
{
    char more;
    close(l->source);
    take(l, l->sent - l->taken);
    assert_int_equal(read(l->end.fd, &more, 1), 0);
    close(l->end.fd);
    close(l->connection);
}

static void take_turns(struct link *l)
{
    for (int i = 0; i < 60; i++) {
        give(l, prng_below(&l->prng, 3 * MIB), 2);
        take(l, prng_chance(&l->prng, 1, 8) ? l->sent - l->taken
                                            : prng_below(&l->prng, (l->sent - l->taken) / 2 + 1));
    }
}

static void a_source_does_not_wait_for_the_reader(void **state)
{
    (void)state;
    static struct link l;
    struct pollfd heard = {.events = POLLIN};
    char sign[4];
    begin(&l, &roomy);
    assert_true(give(&l, 30 * MIB, PATIENCE_MS));
    heard.fd = l.source;
    assert_int_equal(poll(&heard, 1, PATIENCE_MS), 1);
    assert_int_equal(read(l.source, sign, sizeof(sign)), sizeof(sign));
    assert_memory_equal(sign, "sign", sizeof(sign));
    while (l.taken < 20 * MIB) {
        assert_true(spool_has_more(&l.end));
        take(&l, MIB / 4);
    }
    take(&l, l.sent - l.taken);
    assert_false(spool_has_more(&l.end));
    assert_true(give(&l, 10 * MIB, PATIENCE_MS));
    take_turns(&l);
    assert_true(give(&l, 5 * MIB, PATIENCE_MS));
    finish(&l);
}

static void check_source_waits(struct link *l)
{
    assert_false(give(l, 30 * MIB, 100));
    take_turns(l);
    finish(l);
}

static void without_a_directory_or_room_it_waits(void **state)
{
    (void)state;
    static struct link l;
    begin(&l, &(struct spool_options){.dir = "./not-there", .sign = roomy.sign});
    check_source_waits(&l);
    begin(&l, &(struct spool_options){.dir = ".", .reserve = UINT64_MAX / 2, .sign = roomy.sign});
    check_source_waits(&l);
}

static void a_file_that_takes_no_more_loses_nothing(void **state)
{
    (void)state;
    static struct link l;
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){2 * MIB + 77, before.rlim_max}), 0);
    begin(&l, &roomy);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    check_source_waits(&l);
}

static void the_spool_ends_with_its_reader(void **state)
{
    (void)state;
    static struct link l;
    begin(&l, &roomy);
    assert_true(give(&l, 2 * MIB, PATIENCE_MS));
    close(l.end.fd);
    close(l.connection);
    struct pollfd gone = {.fd = l.source};
    assert_int_equal(poll(&gone, 1, PATIENCE_MS), 1);
    close(l.source);
}

static bool has_4_mib(void *context, struct bytes more)
{
    size_t *size = context;
    *size += more.size;
    return *size >= 4 * MIB;
}

static void what_is_of_no_use_is_dropped_when_the_source_ends(void **state)
{
    (void)state;
    static struct link l;
    size_t seen = 0;
    const struct spool_options options = {".", 0, roomy.sign, has_4_mib, &seen};
    begin(&l, &options);
    assert_true(give(&l, 4 * MIB, PATIENCE_MS));
    finish(&l);
    begin(&l, &options);
    assert_true(give(&l, 4 * MIB - 1, PATIENCE_MS));
    close(l.source);
    struct pollfd gone = {.fd = l.end.fd};
    assert_int_equal(poll(&gone, 1, PATIENCE_MS), 1);
    close(l.end.fd);
    close(l.connection);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_source_does_not_wait_for_the_reader),
        cmocka_unit_test(without_a_directory_or_room_it_waits),
        cmocka_unit_test(a_file_that_takes_no_more_loses_nothing),
        cmocka_unit_test(the_spool_ends_with_its_reader),
        cmocka_unit_test(what_is_of_no_use_is_dropped_when_the_source_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
