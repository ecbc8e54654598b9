/* buf.c -- a growing run of bytes.
 *
 *     memory  [ consumed | in use ........ | room ]
 *               start ---^   start + size -^      ^- capacity
 *
 * Invariant: start + size <= capacity. Consumed bytes are reused when they are at least as many as
 * those in use, so that moving costs each byte a constant. */

#include "base/buf.h"

#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/encode.h"
#include "base/panic.h"

#define CAPACITY_MIN 64

void buf_init(struct buf *b)
{
    *b = (struct buf){0};
}

void buf_clear(struct buf *b)
{
    if (b->memory != NULL) /* jemalloc's free(NULL) takes its slow path */
        free(b->memory);
    buf_init(b);
}

static void grow(struct buf *b, size_t needed)
{
    /* Twice as much, so that growing by little copies each byte a constant; or all at once. */
    const size_t capacity = MAX(MAX(needed, 2 * b->capacity), CAPACITY_MIN);
    if (b->start == 0) {
        b->memory = xrealloc(b->memory, capacity);
    } else {
        uint8_t *memory = xmalloc(capacity);
        memcpy(memory, b->memory + b->start, b->size);
        free(b->memory);
        b->memory = memory;
        b->start = 0;
    }
    b->capacity = capacity;
}

void buf_make_room(struct buf *b, size_t size)
{
    size_t needed;
    const bool overflow = ckd_add(&needed, b->size, size);
    CHECK(!overflow);
    if (needed > b->capacity || b->start < b->size) { /* nearly full of bytes in use: double */
        grow(b, needed);
        return;
    }
    if (b->size > 0)
        memcpy(b->memory, b->memory + b->start, b->size); /* apart, for start >= size */
    b->start = 0;
}

void buf_append_string(struct buf *b, const char *text)
{
    buf_append(b, text, strlen(text));
}

void buf_append_u8(struct buf *b, uint8_t value)
{
    *buf_reserve(b, 1) = value;
    b->size++;
}

void buf_append_le16(struct buf *b, uint16_t value)
{
    put_le16(buf_reserve(b, sizeof(value)), value);
    b->size += sizeof(value);
}

void buf_append_le32(struct buf *b, uint32_t value)
{
    put_le32(buf_reserve(b, sizeof(value)), value);
    b->size += sizeof(value);
}

void buf_append_le64(struct buf *b, uint64_t value)
{
    put_le64(buf_reserve(b, sizeof(value)), value);
    b->size += sizeof(value);
}

void buf_append_be32(struct buf *b, uint32_t value)
{
    put_be32(buf_reserve(b, sizeof(value)), value);
    b->size += sizeof(value);
}

void buf_append_be64(struct buf *b, uint64_t value)
{
    put_be64(buf_reserve(b, sizeof(value)), value);
    b->size += sizeof(value);
}

void buf_append_sized(struct buf *b, struct bytes bytes)
{
    CHECK(bytes.size <= UINT32_MAX);
    buf_append_le32(b, (uint32_t)bytes.size);
    buf_append_bytes(b, bytes);
}

void buf_printf(struct buf *b, const char *format, ...)
{
    size_t room = 128; /* enough for most lines; a longer one is printed twice */
    for (;;) {
        char *to = (char *)buf_reserve(b, room);
        va_list args;
        va_start(args, format);
        const int printed = vsnprintf(to, room, format, args);
        va_end(args);
        CHECK(printed >= 0);
        if ((size_t)printed < room) {
            b->size += (size_t)printed;
            return;
        }
        room = (size_t)printed + 1;
    }
}

void buf_take(struct buf *b, struct buf *from)
{
    if (b->size > 0) {
        buf_append_bytes(b, buf_bytes(from));
        buf_clear(from);
        return;
    }
    buf_clear(b);
    *b = *from;
    buf_init(from);
}

void buf_consume(struct buf *b, size_t size)
{
    CHECK(size <= b->size);
    b->size -= size;
    b->start = b->size == 0 ? 0 : b->start + size;
}

void buf_truncate(struct buf *b, size_t size)
{
    CHECK(size <= b->size);
    b->size = size;
    if (size == 0)
        b->start = 0;
}
