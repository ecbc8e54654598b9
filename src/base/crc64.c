/* crc64.c -- eight bytes at a time by eight tables ("slicing by 8"), made at the program's start,
 * before any thread. */

#include "base/crc64.h"

#include "base/encode.h"

#define POLYNOMIAL_REFLECTED 0x95ac9329ac4bc9b5u

static uint64_t tables[8][256];

__attribute__((constructor)) static void make_tables(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint64_t crc = i;
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? POLYNOMIAL_REFLECTED : 0);
        tables[0][i] = crc;
    }
    for (uint32_t i = 0; i < 256; i++)
        for (int t = 1; t < 8; t++)
            tables[t][i] = tables[t - 1][i] >> 8 ^ tables[0][tables[t - 1][i] & 0xff];
}

uint64_t crc64(struct bytes b)
{
    return crc64_add(0, b);
}

uint64_t crc64_add(uint64_t crc, struct bytes b)
{
    const uint8_t *next = bytes_data(b);
    size_t left = b.size;
    for (; left >= 8; left -= 8, next += 8) {
        const uint64_t word = get_le64(next) ^ crc;
        /* Written out: -O2 keeps a loop, which takes several times as long. */
        crc = tables[7][word & 0xff] ^ tables[6][word >> 8 & 0xff] ^ tables[5][word >> 16 & 0xff] ^
              tables[4][word >> 24 & 0xff] ^ tables[3][word >> 32 & 0xff] ^
              tables[2][word >> 40 & 0xff] ^ tables[1][word >> 48 & 0xff] ^ tables[0][word >> 56];
    }
    for (; left > 0; left--, next++)
        crc = crc >> 8 ^ tables[0][(crc ^ *next) & 0xff];
    return crc;
}
