#include "server/rdb_transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/panic.h"
#include "kv/disk.h"
#include "machine/rdb_export.h"
#include "server/conn.h"
#include "server/server.h"

#define PIECE ((size_t)256 * 1024) /* bytes: little beside what the kernel buffers for a socket */

struct rdb_transfer {
    int fd;
    uint64_t left; /* bytes not read yet */
};

void rdb_transfer_begin(struct server *s, struct conn *c, struct exec *x)
{
    char path[DISK_PATH_MAX];
    struct error e;
    struct stat about;
    if (disk_join(path, s->config.dir, s->config.dbfilename, &e) != STATUS_OK) {
        reply_errorf(x, "ERR %s", e.text);
        return;
    }
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &about) != 0) {
        reply_errorf(x, "ERR the file that was saved cannot be read: %s", strerror(errno));
        if (fd >= 0)
            close(fd);
        return;
    }
    c->transfer = xcalloc(1, sizeof(*c->transfer));
    *c->transfer = (struct rdb_transfer){fd, (uint64_t)about.st_size};
    buf_printf(x->reply.out, "$%llu\r\n", (unsigned long long)about.st_size);
    if (c->feed == NULL)
        conn_finish(c);
}

static bool take_piece(void *context, struct bytes piece)
{
    buf_append_bytes(context, piece);
    return true;
}

void rdb_transfer_functions(struct server *s, struct conn *c, struct exec *x)
{
    struct buf file = {0};
    const struct rdb_sink sink = {take_piece, &file, NULL};
    rdb_export_libraries(shard_keyspace(s->shard), &sink);
    buf_printf(x->reply.out, "$%zu\r\n", file.size);
    buf_append_bytes(x->reply.out, buf_bytes(&file));
    buf_clear(&file);
    conn_finish(c);
}

bool rdb_transfer_feed(struct conn *c)
{
    struct rdb_transfer *t = c->transfer;
    const size_t size = (size_t)MIN(t->left, PIECE);
    uint8_t *to = buf_reserve(&c->out, size);
    ssize_t got;
    do {
        got = read(t->fd, to, size);
    } while (got < 0 && errno == EINTR);
    if (got <= 0) {
        log_warn("client", "an RDB file could not be sent to its end", "id=%llu error=\"%s\"",
                 (unsigned long long)c->id, got < 0 ? strerror(errno) : "it became shorter");
        return false;
    }
    buf_commit(&c->out, (size_t)got);
    t->left -= (uint64_t)got;
    if (t->left == 0) {
        rdb_transfer_end(t);
        c->transfer = NULL;
    }
    return true;
}

void rdb_transfer_end(struct rdb_transfer *t)
{
    if (t == NULL)
        return;
    close(t->fd);
    free(t);
}
