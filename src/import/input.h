/* input.h -- bytes that come one after the other, from a file or a connection.
 *
 * Every read returns false at the first thing that is wrong, and error says what and where. */

#ifndef IMPORT_INPUT_H
#define IMPORT_INPUT_H

#include "base/buf.h"

/* In place of the system's words for EAGAIN, which a socket gives when its time is over. */
#define TIMEOUT_TEXT "no answer in time: the server is frozen, overloaded, or cut off"

struct input {
    int fd;
    const char *name;  /* for messages; borrowed */
    const char *cause; /* of an early end, for messages; may be NULL */
    struct buf ahead;  /* read, not consumed yet */
    uint64_t position; /* bytes consumed since the begin */
    uint64_t size;     /* of a file; 0: unknown */
    uint64_t sum;      /* CRC-64 of the bytes consumed */
    uint64_t saved;    /* bytes by which the strings of an RDB were shorter for their compression */
    struct buf *copy;  /* not NULL: all that is consumed is appended there, too */
    struct error error;
};

/* A file; input_close() closes it. */
bool input_open(struct input *in, const char *path);
/* A connection, or any descriptor, which stays the caller's. */
void input_attach(struct input *in, int fd, const char *name);
void input_close(struct input *in);

/* "NAME, byte N: ...": the first one stays. Returns false. */
bool input_fail(struct input *in, const char *format, ...) PRINTF_LIKE(2, 3);

/* Whether nothing comes any more. Waits for a connection. */
bool input_at_end(struct input *in);
/* The next byte, not consumed; -1: the end, or an error. */
int input_peek(struct input *in);
/* Consumes size bytes. They are borrowed until the next call. */
bool input_read(struct input *in, size_t size, struct bytes *bytes);
bool input_skip(struct input *in, uint64_t size);
bool input_u8(struct input *in, uint8_t *value);
/* Up to a line feed, without it and without a carriage return before it. The last line may lack
 * it. */
bool input_line(struct input *in, struct bytes *line);

#endif
