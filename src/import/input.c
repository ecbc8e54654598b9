/* input.c -- see input.h. */

#include "import/input.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/crc64.h"

#define READ_SIZE ((size_t)256 << 10)
#define LINE_MAX_SIZE ((size_t)64 << 10)

bool input_fail(struct input *in, const char *format, ...)
{
    if (in->error.status != STATUS_OK)
        return false;
    char what[ERROR_TEXT_MAX / 2];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof(what), format, args);
    va_end(args);
    (void)!fail(&in->error, STATUS_CORRUPT, "%s, byte %" PRIu64 ": %s", in->name, in->position,
                what);
    return false;
}

void input_attach(struct input *in, int fd, const char *name)
{
    *in = (struct input){.fd = fd, .name = name};
}

bool input_open(struct input *in, const char *path)
{
    struct stat s;
    input_attach(in, open(path, O_RDONLY | O_CLOEXEC), path);
    if (in->fd < 0 || fstat(in->fd, &s) != 0)
        return input_fail(in, "%s", strerror(errno));
    if (S_ISREG(s.st_mode))
        in->size = (uint64_t)s.st_size;
    return true;
}

void input_close(struct input *in)
{
    if (in->fd >= 0)
        close(in->fd);
    in->fd = -1;
    buf_clear(&in->ahead);
}

static bool fail_early(struct input *in, const char *what)
{
    return input_fail(in, "%s", in->cause != NULL ? in->cause : what);
}

/* Reads more, at least one byte. False: the end, or an error, which is noted. */
static bool fill(struct input *in)
{
    uint8_t *room = buf_reserve(&in->ahead, READ_SIZE);
    ssize_t got;
    do
        got = read(in->fd, room, READ_SIZE);
    while (got < 0 && errno == EINTR);
    if (got < 0)
        return input_fail(in, "cannot read: %s", errno == EAGAIN ? TIMEOUT_TEXT : strerror(errno));
    buf_commit(&in->ahead, (size_t)got);
    return got > 0;
}

bool input_at_end(struct input *in)
{
    return in->ahead.size == 0 && !fill(in);
}

int input_peek(struct input *in)
{
    return input_at_end(in) ? -1 : *buf_data(&in->ahead);
}

/* What was returned as borrowed stays where it is until the next fill(). */
static void consume(struct input *in, size_t size)
{
    if (in->copy != NULL)
        buf_append(in->copy, buf_data(&in->ahead), size);
    in->sum = crc64_add(in->sum, bytes_of(buf_data(&in->ahead), size));
    buf_consume(&in->ahead, size);
    in->position += size;
}

bool input_read(struct input *in, size_t size, struct bytes *bytes)
{
    while (in->ahead.size < size)
        if (!fill(in)) {
            consume(in, in->ahead.size); /* as input_skip(): the position tells where it ended */
            return fail_early(in, "ends in the middle");
        }
    *bytes = bytes_of(buf_data(&in->ahead), size);
    consume(in, size);
    return true;
}

bool input_skip(struct input *in, uint64_t size)
{
    while (size > 0) {
        if (in->ahead.size == 0 && !fill(in))
            return fail_early(in, "ends in the middle");
        const size_t part = (size_t)MIN(size, in->ahead.size);
        consume(in, part);
        size -= part;
    }
    return true;
}

bool input_u8(struct input *in, uint8_t *value)
{
    struct bytes one = BYTES_NONE;
    if (!input_read(in, 1, &one))
        return false;
    *value = *bytes_data(one);
    return true;
}

bool input_line(struct input *in, struct bytes *line)
{
    const uint8_t *end = NULL;
    while (in->ahead.size == 0 ||
           (end = memchr(buf_data(&in->ahead), '\n', in->ahead.size)) == NULL) {
        if (in->ahead.size > LINE_MAX_SIZE)
            return input_fail(in, "a line without an end");
        if (fill(in))
            continue;
        if (in->ahead.size == 0 || in->error.status != STATUS_OK)
            return fail_early(in, "ends where a line should be");
        break;
    }
    const size_t size = end == NULL ? in->ahead.size : (size_t)(end - buf_data(&in->ahead));
    *line = bytes_of(buf_data(&in->ahead), size);
    consume(in, size + (end != NULL));
    if (line->size > 0 && bytes_data(*line)[line->size - 1] == '\r')
        line->size--;
    return true;
}
