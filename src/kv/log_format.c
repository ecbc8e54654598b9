/* log_format.c -- rows of the log database; see log_format.h. */

#include "kv/log_format.h"

#include <lz4.h>

#include "base/crc32c.h"
#include "base/panic.h"

#define SIZE_FIELD 4 /* bytes, before an LZ4 block */

struct log_key log_key(uint32_t group, enum log_table table, uint64_t index)
{
    struct log_key key;
    put_be32(key.bytes, group);
    key.bytes[4] = (uint8_t)table;
    put_be64(key.bytes + 5, index);
    return key;
}

uint64_t log_key_index(struct bytes key)
{
    CHECK(key.size == LOG_KEY_SIZE);
    return get_be64(bytes_data(key) + 5);
}

void log_row_seal(struct bytes key, uint8_t *value, size_t size)
{
    put_le32(value + size, crc32c(crc32c(0, key), bytes_of(value, size)));
}

bool log_row_open(struct bytes key, struct bytes value, struct bytes *body)
{
    if (value.size < LOG_CRC_SIZE)
        return false;
    *body = bytes_of(value.data, value.size - LOG_CRC_SIZE);
    return crc32c(crc32c(0, key), *body) == get_le32(bytes_data(value) + body->size);
}

static void put_header(const struct log_entry *entry, uint8_t flags, uint8_t *body)
{
    CHECK(!(entry->kind & LOG_COMPRESSED));
    body[0] = entry->kind | flags;
    put_le64(body + 1, entry->term);
}

size_t log_entry_encode(const struct log_entry *entry, uint8_t *body)
{
    put_header(entry, 0, body);
    if (entry->payload.size > 0)
        memcpy(body + LOG_ENTRY_HEADER, entry->payload.data, entry->payload.size);
    return LOG_ENTRY_HEADER + entry->payload.size;
}

size_t log_entry_compress(const struct log_entry *entry, uint8_t *body)
{
    const int size = (int)entry->payload.size, room = size - size / 4 - SIZE_FIELD;
    if (room <= 0)
        return 0;
    char *block = (char *)body + LOG_ENTRY_HEADER + SIZE_FIELD;
    const int block_size = LZ4_compress_default(entry->payload.data, block, size, room);
    if (block_size <= 0)
        return 0;
    put_header(entry, LOG_COMPRESSED, body);
    put_le32(body + LOG_ENTRY_HEADER, (uint32_t)size);
    return LOG_ENTRY_HEADER + SIZE_FIELD + (size_t)block_size;
}

static bool decompress(struct bytes *payload, struct buf *memory)
{
    if (payload->size < SIZE_FIELD)
        return false;
    const uint32_t size = get_le32(payload->data);
    const struct bytes block = bytes_from(*payload, SIZE_FIELD);
    if (size > LOG_PAYLOAD_MAX || block.size >= size)
        return false;
    buf_reset(memory);
    char *to = (char *)buf_reserve(memory, size);
    if (LZ4_decompress_safe(block.data, to, (int)block.size, (int)size) != (int)size)
        return false;
    buf_commit(memory, size);
    *payload = buf_bytes(memory);
    return true;
}

bool log_entry_decode(struct bytes body, struct buf *memory, struct log_entry *entry)
{
    if (body.size < LOG_ENTRY_HEADER)
        return false;
    entry->kind = bytes_data(body)[0] & (uint8_t)~LOG_COMPRESSED;
    entry->term = get_le64(bytes_data(body) + 1);
    entry->payload = bytes_of(bytes_data(body) + LOG_ENTRY_HEADER, body.size - LOG_ENTRY_HEADER);
    return !(bytes_data(body)[0] & LOG_COMPRESSED) || decompress(&entry->payload, memory);
}
