/* slot.c -- where a name stands in the order of keys. */

#include "keyspace/keyspace_state.h"

/* CRC-16/XMODEM: polynomial 0x1021, initial 0, not reflected. Four bytes at a time: crc16_table[n]
 * has what a byte comes to with n zeros behind it. */
static uint16_t crc16_table[4][256];

static void __attribute__((constructor)) fill_table(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i << 8;
        for (int n = 0; n < 4; n++) {
            for (int bit = 0; bit < 8; bit++)
                crc = (crc << 1 ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
            crc16_table[n][i] = (uint16_t)crc;
        }
    }
}

static uint32_t crc16(struct bytes b)
{
    const uint8_t *p = b.data;
    size_t left = b.size;
    uint32_t crc = 0;
    for (; left >= 4; left -= 4, p += 4)
        crc = (uint32_t)(crc16_table[3][crc >> 8 ^ p[0]] ^ crc16_table[2][(crc & 0xff) ^ p[1]] ^
                         crc16_table[1][p[2]] ^ crc16_table[0][p[3]]);
    for (; left > 0; left--, p++)
        crc = (crc << 8 ^ crc16_table[0][crc >> 8 ^ *p]) & 0xffff;
    return crc;
}

/* Redis Cluster: what stands between the first '{' and the first '}' behind it, if anything does,
 * is hashed alone. */
struct bytes keyspace_tag(struct bytes name)
{
    const uint8_t *open = name.size == 0 ? NULL : memchr(name.data, '{', name.size);
    if (open == NULL)
        return BYTES_NONE;
    const struct bytes behind = bytes_from(name, (size_t)(open + 1 - bytes_data(name)));
    const uint8_t *close = behind.size == 0 ? NULL : memchr(behind.data, '}', behind.size);
    return close == NULL ? BYTES_NONE : bytes_of(behind.data, (size_t)(close - bytes_data(behind)));
}

uint32_t keyspace_slot(struct bytes name)
{
    const struct bytes tag = keyspace_tag(name);
    return crc16(tag.size > 0 ? tag : name) & 0x3fff;
}

uint64_t meta_position(const uint8_t *hash_key, struct bytes name)
{
    return (uint64_t)keyspace_slot(name) << 38 | siphash(hash_key, name) >> 26;
}

uint64_t keyspace_position(const struct keyspace *k, struct bytes name)
{
    return meta_position(k->hash_key, name);
}
