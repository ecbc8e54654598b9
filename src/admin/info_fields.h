/* info_fields.h -- the lines of INFO, for the files that write its sections. */

#ifndef ADMIN_INFO_FIELDS_H
#define ADMIN_INFO_FIELDS_H

#include "base/buf.h"
#include "base/encode.h"

#define U(value) ((unsigned long long)(value))

static inline void field(struct buf *to, const char *name, struct bytes value)
{
    buf_append_string(to, name);
    buf_append_u8(to, ':');
    buf_append_bytes(to, value);
    buf_append_string(to, "\r\n");
}

static inline void number(struct buf *to, const char *name, uint64_t value)
{
    char digits[INT64_DIGITS];
    field(to, name, bytes_from_uint64(value, digits));
}

static inline void text(struct buf *to, const char *name, const char *value)
{
    field(to, name, bytes_from_string(value));
}

#endif
