/* audience.c -- see audience.h. */

#include "machine/audience.h"

#include "command/glob.h"

#define HEAD_SIZE 9

void audience_add(struct buf *audience, enum audience_kind kind, struct bytes name, uint64_t count)
{
    if (count == 0 || audience->size + HEAD_SIZE + name.size > AUDIENCE_SIZE_MAX)
        return;
    buf_append_u8(audience, (uint8_t)kind);
    buf_append_le32(audience, (uint32_t)MIN(count, UINT32_MAX));
    buf_append_le32(audience, (uint32_t)name.size);
    buf_append_bytes(audience, name);
}

uint64_t audience_count(struct bytes audience, struct bytes channel, bool is_shard)
{
    uint64_t by_name = 0, by_pattern = 0;
    struct reader r;
    reader_init(&r, audience);
    while (reader_left(&r) > 0) {
        const uint8_t kind = reader_u8(&r);
        const uint32_t count = reader_le32(&r);
        const struct bytes name = reader_bytes(&r, reader_le32(&r));
        if (r.failed)
            break;
        if (kind == (is_shard ? AUDIENCE_SHARD : AUDIENCE_CHANNEL) && bytes_equal(name, channel))
            by_name = count;
        else if (kind == AUDIENCE_PATTERN && !is_shard && glob_match(name, channel, false))
            by_pattern += count;
    }
    return by_name + by_pattern;
}
