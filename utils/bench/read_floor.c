/* read_floor.c -- the least that a GET of a value on the disk takes: receive, read one block at a
 * random place, answer. A thread for each connection; no index, no checksum, no hand-over.
 *
 *   make utils/bench/read_floor
 *   utils/bench/read_floor PORT FILE ...
 *
 * It listens on 127.0.0.1 until it is killed. Clients must not pipeline. The key "formed" counts as
 * one in memory. */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/panic.h"
#include "base/prng.h"
#include "base/thread.h"

#define BLOCK_BYTES 4096
#define VALUE_BYTES 1250

static struct file {
    int fd;
    uint64_t size;
} *files;
static size_t file_count;

static void *serve(void *context)
{
    const int fd = *(int *)context;
    char request[256], reply[16 + BLOCK_BYTES] = {0};
    const size_t head = (size_t)snprintf(reply, sizeof(reply), "$%d\r\n", VALUE_BYTES);
    struct prng chance;
    prng_seed(&chance, clock_boot_us() << 16 | (uint64_t)fd);
    for (ssize_t got; (got = recv(fd, request, sizeof(request) - 1, 0)) > 0;) {
        const struct file *f = &files[prng_below(&chance, file_count)];
        const off_t place = (off_t)prng_below(&chance, f->size - BLOCK_BYTES);
        request[got] = '\0';
        if (strstr(request, "formed") == NULL && pread(f->fd, reply + head, BLOCK_BYTES, place) < 0)
            panic("pread: %s", strerror(errno));
        reply[head + VALUE_BYTES] = '\r';
        reply[head + VALUE_BYTES + 1] = '\n';
        if (send(fd, reply, head + VALUE_BYTES + 2, MSG_NOSIGNAL) < 0)
            break;
    }
    close(fd);
    free(context);
    return NULL;
}

int main(int count, char **words)
{
    if (count < 3) {
        fprintf(stderr, "usage: read_floor PORT FILE ...\n");
        return 1;
    }
    files = xcalloc((size_t)count, sizeof(*files));
    for (int i = 2; i < count; i++) {
        const int fd = open(words[i], O_RDONLY | O_CLOEXEC);
        const off_t size = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
        if (size <= BLOCK_BYTES || posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM) != 0)
            panic("%s cannot be read, or is too small", words[i]);
        files[file_count++] = (struct file){fd, (uint64_t)size};
    }
    const struct sockaddr_in at = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)strtoul(words[1], NULL, 10)),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (const struct sockaddr *)&at, sizeof(at)) != 0 ||
        listen(listener, 511) != 0)
        panic("cannot listen: %s", strerror(errno));
    for (int fd; (fd = accept(listener, NULL, NULL)) >= 0;) {
        pthread_t thread;
        thread_start(&thread, "floor", serve, memcpy(xmalloc(sizeof(fd)), &fd, sizeof(fd)));
        pthread_detach(thread);
    }
    panic("accept: %s", strerror(errno));
}
