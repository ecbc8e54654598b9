/* buf.h -- a growing run of bytes that owns its memory; also a queue of bytes (append at the end,
 * consume at the front). Pointers into it live until the next change. */

#ifndef BASE_BUF_H
#define BASE_BUF_H

#include "base/bytes.h"
#include "base/encode.h"
#include "base/panic.h"
#include "base/status.h"

struct buf {
    uint8_t *memory;
    size_t start;    /* first byte in use */
    size_t size;     /* bytes in use */
    size_t capacity; /* bytes of memory */
};

void buf_init(struct buf *b);  /* empty, no memory; { 0 } is the same */
void buf_clear(struct buf *b); /* gives the memory back; empty again */

/* Empty, keeps the memory. */
static inline void buf_reset(struct buf *b)
{
    b->start = 0;
    b->size = 0;
}

#define BUF_RECYCLED_MAX ((size_t)1 << 20)

/* Empty, for a buffer that outlives requests: it keeps no memory that only a rare one needs. */
static inline void buf_recycle(struct buf *b)
{
    if (b->capacity > BUF_RECYCLED_MAX)
        buf_clear(b);
    else
        buf_reset(b);
}

static inline uint8_t *buf_data(const struct buf *b)
{
    return b->memory + b->start;
}

static inline struct bytes buf_bytes(const struct buf *b)
{
    return (struct bytes){b->size == 0 ? NULL : b->memory + b->start, b->size};
}

/* Bytes that can come behind the last one before the memory has to grow. */
static inline size_t buf_room(const struct buf *b)
{
    return b->capacity - b->start - b->size;
}

/* Its memory, about, without the pages that doubling has added and nobody has touched. */
static inline size_t buf_footprint(const struct buf *b)
{
    return MIN(b->capacity, MAX(b->start + b->size, (size_t)16 << 10));
}

void buf_make_room(struct buf *b, size_t size); /* the rare half of buf_reserve() */

/* Room for size more bytes behind the last one; buf_commit() then makes the written ones count. */
static inline uint8_t *buf_reserve(struct buf *b, size_t size)
{
    if (b->memory == NULL || size > buf_room(b))
        buf_make_room(b, size);
    return b->memory + b->start + b->size;
}

static inline void buf_commit(struct buf *b, size_t size)
{
    CHECK(size <= buf_room(b));
    b->size += size;
}

static inline void buf_append(struct buf *b, const void *data, size_t size)
{
    if (size == 0)
        return;
    memcpy(buf_reserve(b, size), data, size);
    b->size += size;
}

static inline void buf_append_bytes(struct buf *b, struct bytes bytes)
{
    buf_append(b, bytes.data, bytes.size);
}

/* In the place of what it had; bytes lie outside of it. */
static inline void buf_set(struct buf *b, struct bytes bytes)
{
    buf_reset(b);
    buf_append_bytes(b, bytes);
}

void buf_append_string(struct buf *b, const char *text);
void buf_append_u8(struct buf *b, uint8_t value);
void buf_append_le16(struct buf *b, uint16_t value);
void buf_append_le32(struct buf *b, uint32_t value);
void buf_append_le64(struct buf *b, uint64_t value);
void buf_append_be32(struct buf *b, uint32_t value);
void buf_append_be64(struct buf *b, uint64_t value);
void buf_append_sized(struct buf *b, struct bytes bytes); /* le32 size, bytes; reader_sized() */
void buf_printf(struct buf *b, const char *format, ...) PRINTF_LIKE(2, 3);
/* Appends what from has, without a copy if b is empty, and clears from. */
void buf_take(struct buf *b, struct buf *from);

/* Drops size bytes from the front; amortized constant time per byte. */
void buf_consume(struct buf *b, size_t size);

/* Cuts the end so that size bytes stay. */
void buf_truncate(struct buf *b, size_t size);

/* A cursor over borrowed bytes. Reading beyond the end sets failed and yields zeros, so a decoder
 * checks once, at its end. Nothing read from a peer can go wrong in another way. */
struct reader {
    const uint8_t *next, *end;
    bool failed;
};

static inline size_t reader_left(const struct reader *r) { return (size_t)(r->end - r->next); }
static inline struct bytes reader_rest(const struct reader *r)
{
    return bytes_of(r->next, reader_left(r));
}

static inline void reader_init(struct reader *r, struct bytes b)
{
    r->next = b.size == 0 ? (const uint8_t *)"" : bytes_data(b);
    r->end = r->next + b.size;
    r->failed = false;
}

/* The next size bytes, or NULL when there are not so many: then and from then on all reads fail. */
static inline const uint8_t *reader_take(struct reader *r, size_t size)
{
    if (r->failed || size > reader_left(r)) {
        r->failed = true;
        r->next = r->end;
        return NULL;
    }
    const uint8_t *taken = r->next;
    r->next += size;
    return taken;
}

static inline uint8_t reader_u8(struct reader *r)
{
    const uint8_t *from = reader_take(r, 1);
    return from == NULL ? 0 : *from;
}

static inline uint16_t reader_le16(struct reader *r)
{
    const uint8_t *from = reader_take(r, 2);
    return from == NULL ? 0 : get_le16(from);
}

static inline uint32_t reader_le32(struct reader *r)
{
    const uint8_t *from = reader_take(r, 4);
    return from == NULL ? 0 : get_le32(from);
}

static inline uint64_t reader_le64(struct reader *r)
{
    const uint8_t *from = reader_take(r, 8);
    return from == NULL ? 0 : get_le64(from);
}

static inline uint32_t reader_be32(struct reader *r)
{
    const uint8_t *from = reader_take(r, 4);
    return from == NULL ? 0 : get_be32(from);
}

static inline uint64_t reader_be64(struct reader *r)
{
    const uint8_t *from = reader_take(r, 8);
    return from == NULL ? 0 : get_be64(from);
}

/* Borrowed. */
static inline struct bytes reader_bytes(struct reader *r, size_t size)
{
    const uint8_t *from = reader_take(r, size);
    return from == NULL ? BYTES_NONE : bytes_of(from, size);
}

static inline struct bytes reader_sized(struct reader *r)
{
    return reader_bytes(r, reader_le32(r));
}

#endif
