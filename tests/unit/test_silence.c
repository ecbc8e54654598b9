/* test_silence.c -- a server that says nothing is named as the cause, at every step. */

#include "test.h"

#include <arpa/inet.h>
#include <hiredis/hiredis.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/panic.h"
#include "import/address.h"
#include "import/psync.h"
#include "import/tunnel.h"

#define CAUSE "no answer in time"

/* As of a stopped process: the kernel takes connections. */
static int listen_silently(struct address *a)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(at);
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
    assert_int_equal(listen(fd, 4), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    *a = (struct address){.host = "127.0.0.1", .port = ntohs(at.sin_port), .timeout_ms = 100};
    return fd;
}

static void in_the_login_and_the_handshake(void **)
{
    const struct tunnel_options tls = {0};
    struct address a;
    const int listener = listen_silently(&a);
    strcpy(a.password, "word");
    a.tls = &tls;
    for (int is_secure = 0; is_secure < 2; is_secure++) {
        struct error e = {0};
        a.is_secure = is_secure;
        assert_null(address_connect(&a, &e));
        assert_non_null(strstr(e.text, CAUSE));
    }
    close(listener);
}

static void before_and_in_a_copy(void **)
{
    struct address a;
    struct error e = {0};
    struct input in;
    struct psync answer;
    const int listener = listen_silently(&a);
    redisContext *c = address_connect(&a, &e);
    assert_non_null(c);
    assert_false(psync_ask(c, &(struct psync_question){.id = ""}, &in, &answer, &e));
    assert_non_null(strstr(e.text, CAUSE));
    assert_non_null(strstr(address_why_not(c, NULL), CAUSE));
    assert_false(input_skip(&in, 1));
    assert_non_null(strstr(in.error.text, CAUSE));
    input_close(&in);
    redisFree(c);
    close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(in_the_login_and_the_handshake),
        cmocka_unit_test(before_and_in_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
