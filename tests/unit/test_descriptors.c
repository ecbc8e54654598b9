/* test_descriptors.c -- how file descriptors are shared out. */

#include "test.h"
#include "runtime/peer.h"
#include "server/descriptors.h"

#define MAXCLIENTS 10000

static uint64_t taken(const struct descriptors *d)
{
    return PEER_SOCKETS_MAX + 3 * (uint64_t)d->http_clients + d->log_files + d->state_files;
}

static void with_enough_nobody_has_less_than_it_can_use(void **state)
{
    (void)state;
    const uint64_t limit = descriptors_wanted(MAXCLIENTS);
    const struct descriptors d = descriptors_share(limit, MAXCLIENTS);
    assert_int_equal(d.clients, MAXCLIENTS);
    assert_int_equal(d.http_clients, DESCRIPTORS_HTTP_MAX);
    assert_int_equal(d.log_files, DESCRIPTORS_STORE_MAX);
    assert_int_equal(d.state_files, DESCRIPTORS_STORE_MAX);
}

static void the_state_and_clients_share_what_is_left(void **state)
{
    (void)state;
    const uint64_t limit = descriptors_wanted(MAXCLIENTS);
    const struct descriptors some = descriptors_share(limit + 500, MAXCLIENTS);
    assert_int_equal(some.clients, MAXCLIENTS + 250);
    assert_int_equal(some.state_files, DESCRIPTORS_STORE_MAX + 250);
    const struct descriptors many = descriptors_share(1 << 20, MAXCLIENTS);
    assert_int_equal(many.state_files, DESCRIPTORS_STATE_MAX);
    assert_int_equal(many.log_files, DESCRIPTORS_STORE_MAX);
}

static void the_parts_are_never_more_than_the_whole(void **state)
{
    (void)state;
    static const uint64_t maxima[] = {1, 100, 1000, MAXCLIENTS, UINT32_MAX};
    for (size_t i = 0; i < sizeof(maxima) / sizeof(*maxima); i++) {
        struct descriptors before = {0};
        for (uint64_t limit = 512; limit < 20000; limit += 7) {
            const struct descriptors d = descriptors_share(limit, maxima[i]);
            assert_true(taken(&d) + d.clients < limit);
            assert_true(d.clients >= 1 && d.http_clients >= 4);
            assert_true(d.log_files >= 20 && d.state_files >= 20);
            assert_true(d.http_clients >= before.http_clients || maxima[i] > 100);
            before = d;
        }
    }
}

static void the_least_is_enough_to_begin_with(void **state)
{
    (void)state;
    const struct descriptors d = descriptors_share(DESCRIPTORS_MIN, MAXCLIENTS);
    assert_true(d.clients >= 16 && d.http_clients > 0);
    assert_true(d.clients + 3 * (uint64_t)d.http_clients + d.log_files + d.state_files <
                DESCRIPTORS_MIN / 4 * 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(with_enough_nobody_has_less_than_it_can_use),
        cmocka_unit_test(the_state_and_clients_share_what_is_left),
        cmocka_unit_test(the_parts_are_never_more_than_the_whole),
        cmocka_unit_test(the_least_is_enough_to_begin_with),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
