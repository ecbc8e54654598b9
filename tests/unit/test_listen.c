/* test_listen.c -- the addresses of bind, on a system without IPv6. */

#include "test.h"

#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "server/listen.h"

/* As a kernel that was started with ipv6.disable=1 answers. */
int socket(int domain, int type, int protocol)
{
    errno = EAFNOSUPPORT;
    return domain == AF_INET6 ? -1 : (int)syscall(SYS_socket, domain, type, protocol);
}

/* 0: it is refused. */
static size_t sockets_of(const char *addresses)
{
    struct listen_sockets sockets;
    struct error e;
    const size_t count = listen_on(addresses, 0, 1, &sockets, &e) == STATUS_OK ? sockets.count : 0;
    listen_close(&sockets);
    return count;
}

static void an_optional_address_may_lack_its_whole_family(void **state)
{
    (void)state;
    assert_int_equal(sockets_of("127.0.0.1 -::1"), 1);
    assert_int_equal(sockets_of("-::* 127.0.0.1"), 1);
    assert_int_equal(sockets_of("127.0.0.1 ::1"), 0);
    assert_int_equal(sockets_of("-::1"), 0);
}

static void a_name_needs_one_address_that_is_there(void **state)
{
    (void)state;
    assert_int_equal(sockets_of("localhost"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_optional_address_may_lack_its_whole_family),
        cmocka_unit_test(a_name_needs_one_address_that_is_there),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
