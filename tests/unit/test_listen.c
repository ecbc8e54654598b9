/* test_listen.c -- the addresses of bind, on a system without IPv6. */

#include "test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "server/listen.h"

/* As a kernel that was started with ipv6.disable=1 answers. */
int socket(int domain, int type, int protocol)
{
    errno = EAFNOSUPPORT;
    return domain == AF_INET6 ? -1 : (int)syscall(SYS_socket, domain, type, protocol);
}

/* As with a hosts file that has localhost as ::1, and twice as 127.0.0.1. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **found)
{
    static struct sockaddr_in6 six = {.sin6_family = AF_INET6};
    static struct sockaddr_in four = {.sin_family = AF_INET};
    static struct addrinfo all[3];
    (void)service;
    (void)hints;
    four.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    all[0] = (struct addrinfo){
        .ai_family = AF_INET6, .ai_addr = (struct sockaddr *)&six, .ai_addrlen = sizeof(six)};
    all[1] = all[2] = (struct addrinfo){
        .ai_family = AF_INET, .ai_addr = (struct sockaddr *)&four, .ai_addrlen = sizeof(four)};
    if (name != NULL && strcmp(name, "localhost") == 0) {
        all[0].ai_next = &all[1];
        all[1].ai_next = &all[2];
    }
    *found = name != NULL && strcmp(name, "127.0.0.1") == 0 ? &all[1] : &all[0];
    return 0;
}

void freeaddrinfo(struct addrinfo *found)
{
    (void)found;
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
