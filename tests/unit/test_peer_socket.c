/* test_peer_socket.c -- when a connection between nodes is given up. */

#include "test.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "runtime/peer_socket.h"

static int option(int fd, int name)
{
    int value = 0;
    socklen_t size = sizeof(value);
    assert_int_equal(getsockopt(fd, IPPROTO_TCP, name, &value, &size), 0);
    return value;
}

/* Linux ends an idle connection at TCP_USER_TIMEOUT, however many probes are still allowed. */
static void an_idle_connection_outlives_lost_probes(void **state)
{
    (void)state;
    struct peer_sockets sockets;
    struct error e;
    assert_int_equal(peer_socket_listen("127.0.0.1", 0, &sockets, &e), STATUS_OK);
    const int listener = sockets.fd[0];
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(peer_socket_port(listener)),
                                   .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int fd = peer_socket_connect((const struct sockaddr *)&to, sizeof(to));
    assert_true(fd >= 0);
    const int probes = option(fd, TCP_KEEPCNT);
    assert_true(probes >= 3);
    assert_true(option(fd, TCP_USER_TIMEOUT) >=
                1000 * (option(fd, TCP_KEEPIDLE) + probes * option(fd, TCP_KEEPINTVL)));
    close(fd);
    close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_connection_outlives_lost_probes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
