/* xxh3.c -- XXH3 as in the xxHash specification, with its default secret and seed 0. Three ways: up
 * to 16 bytes, up to 240, and above by blocks of 16 stripes in eight lanes. */

#include "base/xxh3.h"

#include "base/encode.h"
#include "base/panic.h"

#define PRIME32_1 0x9e3779b1u
#define PRIME32_2 0x85ebca77u
#define PRIME32_3 0xc2b2ae3du
#define PRIME64_1 0x9e3779b185ebca87u
#define PRIME64_2 0xc2b2ae3d27d4eb4fu
#define PRIME64_3 0x165667b19e3779f9u
#define PRIME64_4 0x85ebca77c2b2ae63u
#define PRIME64_5 0x27d4eb2f165667c5u
#define PRIME_MIX_1 0x165667919e3779f9u
#define PRIME_MIX_2 0x9fb21c651e98df25u

#define LANES 8
#define STRIPE 64
#define STRIPES 16 /* of a block: each begins 8 bytes further on in the secret */
#define BLOCK (STRIPES * STRIPE)
#define SECRET_SIZE 192

static const uint8_t secret[SECRET_SIZE] = {
    0xb8, 0xfe, 0x6c, 0x39, 0x23, 0xa4, 0x4b, 0xbe, 0x7c, 0x01, 0x81, 0x2c, 0xf7, 0x21, 0xad, 0x1c,
    0xde, 0xd4, 0x6d, 0xe9, 0x83, 0x90, 0x97, 0xdb, 0x72, 0x40, 0xa4, 0xa4, 0xb7, 0xb3, 0x67, 0x1f,
    0xcb, 0x79, 0xe6, 0x4e, 0xcc, 0xc0, 0xe5, 0x78, 0x82, 0x5a, 0xd0, 0x7d, 0xcc, 0xff, 0x72, 0x21,
    0xb8, 0x08, 0x46, 0x74, 0xf7, 0x43, 0x24, 0x8e, 0xe0, 0x35, 0x90, 0xe6, 0x81, 0x3a, 0x26, 0x4c,
    0x3c, 0x28, 0x52, 0xbb, 0x91, 0xc3, 0x00, 0xcb, 0x88, 0xd0, 0x65, 0x8b, 0x1b, 0x53, 0x2e, 0xa3,
    0x71, 0x64, 0x48, 0x97, 0xa2, 0x0d, 0xf9, 0x4e, 0x38, 0x19, 0xef, 0x46, 0xa9, 0xde, 0xac, 0xd8,
    0xa8, 0xfa, 0x76, 0x3f, 0xe3, 0x9c, 0x34, 0x3f, 0xf9, 0xdc, 0xbb, 0xc7, 0xc7, 0x0b, 0x4f, 0x1d,
    0x8a, 0x51, 0xe0, 0x4b, 0xcd, 0xb4, 0x59, 0x31, 0xc8, 0x9f, 0x7e, 0xc9, 0xd9, 0x78, 0x73, 0x64,
    0xea, 0xc5, 0xac, 0x83, 0x34, 0xd3, 0xeb, 0xc3, 0xc5, 0x81, 0xa0, 0xff, 0xfa, 0x13, 0x63, 0xeb,
    0x17, 0x0d, 0xdd, 0x51, 0xb7, 0xf0, 0xda, 0x49, 0xd3, 0x16, 0x55, 0x26, 0x29, 0xd4, 0x68, 0x9e,
    0x2b, 0x16, 0xbe, 0x58, 0x7d, 0x47, 0xa1, 0xfc, 0x8f, 0xf8, 0xb8, 0xd1, 0x7a, 0xd0, 0x31, 0xce,
    0x45, 0xcb, 0x3a, 0x8f, 0x95, 0x16, 0x04, 0x28, 0xaf, 0xd7, 0xfb, 0xca, 0xbb, 0x4b, 0x40, 0x7e,
};

static inline uint64_t secret_word(size_t at)
{
    return get_le64(secret + at);
}

/* Both halves of the product, one over the other. */
static inline uint64_t fold(uint64_t a, uint64_t b)
{
    const unsigned __int128 product = (unsigned __int128)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static uint64_t avalanche(uint64_t x)
{
    x = (x ^ x >> 37) * PRIME_MIX_1;
    return x ^ x >> 32;
}

static uint64_t avalanche_small(uint64_t x)
{
    x = (x ^ x >> 33) * PRIME64_2;
    x = (x ^ x >> 29) * PRIME64_3;
    return x ^ x >> 32;
}

/* --- up to 16 bytes --------------------------------------------------------------------------- */

static uint64_t hash_1_to_3(const uint8_t *data, size_t size)
{
    const uint32_t all = data[size - 1] | (uint32_t)size << 8 | (uint32_t)data[0] << 16 |
                         (uint32_t)data[size / 2] << 24;
    return avalanche_small((get_le32(secret) ^ get_le32(secret + 4)) ^ (uint64_t)all);
}

static uint64_t hash_4_to_8(const uint8_t *data, size_t size)
{
    const uint64_t all = get_le32(data + size - 4) | (uint64_t)get_le32(data) << 32;
    uint64_t x = secret_word(8) ^ secret_word(16) ^ all;
    x ^= (x << 49 | x >> 15) ^ (x << 24 | x >> 40);
    x *= PRIME_MIX_2;
    x ^= (x >> 35) + size;
    x *= PRIME_MIX_2;
    return x ^ x >> 28;
}

static uint64_t hash_9_to_16(const uint8_t *data, size_t size)
{
    const uint64_t low = secret_word(24) ^ secret_word(32) ^ get_le64(data);
    const uint64_t high = secret_word(40) ^ secret_word(48) ^ get_le64(data + size - 8);
    return avalanche(size + __builtin_bswap64(low) + high + fold(low, high));
}

/* --- up to 240 -------------------------------------------------------------------------------- */

static uint64_t mix(const uint8_t *data, size_t secret_at)
{
    return fold(get_le64(data) ^ secret_word(secret_at),
                get_le64(data + 8) ^ secret_word(secret_at + 8));
}

static uint64_t hash_17_to_128(const uint8_t *data, size_t size)
{
    uint64_t sum = size * PRIME64_1;
    for (size_t i = 0; i <= (size - 1) / 32; i++) { /* from both ends towards the middle */
        sum += mix(data + 16 * i, 32 * i);
        sum += mix(data + size - 16 * (i + 1), 32 * i + 16);
    }
    return avalanche(sum);
}

static uint64_t hash_129_to_240(const uint8_t *data, size_t size)
{
    uint64_t sum = size * PRIME64_1;
    for (size_t i = 0; i < 8; i++)
        sum += mix(data + 16 * i, 16 * i);
    sum = avalanche(sum);
    for (size_t i = 8; i < size / 16; i++)
        sum += mix(data + 16 * i, 16 * (i - 8) + 3);
    return avalanche(sum + mix(data + size - 16, 119));
}

/* --- above ------------------------------------------------------------------------------------ */

static void add_stripe(uint64_t lanes[static LANES], const uint8_t *stripe, size_t secret_at)
{
    for (size_t i = 0; i < LANES; i++) {
        const uint64_t word = get_le64(stripe + 8 * i);
        const uint64_t mixed = word ^ secret_word(secret_at + 8 * i);
        lanes[i ^ 1] += word;
        lanes[i] += (mixed & UINT32_MAX) * (mixed >> 32);
    }
}

static void scramble(uint64_t lanes[static LANES])
{
    for (size_t i = 0; i < LANES; i++)
        lanes[i] = (lanes[i] ^ lanes[i] >> 47 ^ secret_word(SECRET_SIZE - STRIPE + 8 * i)) *
                   PRIME32_1;
}

static void fill_lanes(const uint8_t *data, size_t size, uint64_t lanes[static LANES])
{
    const uint8_t *const last = data + size - STRIPE;
    size_t left = size;
    for (; left > BLOCK; left -= BLOCK, data += BLOCK) {
        for (size_t i = 0; i < STRIPES; i++)
            add_stripe(lanes, data + STRIPE * i, 8 * i);
        scramble(lanes);
    }
    for (size_t i = 0; i < (left - 1) / STRIPE; i++)
        add_stripe(lanes, data + STRIPE * i, 8 * i);
    add_stripe(lanes, last, SECRET_SIZE - STRIPE - 7);
}

static uint64_t merge_lanes(const uint64_t lanes[static LANES], size_t secret_at, uint64_t sum)
{
    for (size_t i = 0; i < LANES; i += 2)
        sum += fold(lanes[i] ^ secret_word(secret_at + 8 * i),
                    lanes[i + 1] ^ secret_word(secret_at + 8 + 8 * i));
    return avalanche(sum);
}

#define LANES_AT_FIRST                                                                     \
    {PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1}

static uint64_t hash_long(const uint8_t *data, size_t size)
{
    uint64_t lanes[LANES] = LANES_AT_FIRST;
    fill_lanes(data, size, lanes);
    return merge_lanes(lanes, 11, size * PRIME64_1);
}

uint64_t xxh3(struct bytes b)
{
    const uint8_t *data = b.data;
    if (b.size == 0)
        return avalanche_small(secret_word(56) ^ secret_word(64));
    if (b.size <= 3)
        return hash_1_to_3(data, b.size);
    if (b.size <= 8)
        return hash_4_to_8(data, b.size);
    if (b.size <= 16)
        return hash_9_to_16(data, b.size);
    if (b.size <= 128)
        return hash_17_to_128(data, b.size);
    return b.size <= 240 ? hash_129_to_240(data, b.size) : hash_long(data, b.size);
}

/* --- 128 bits --------------------------------------------------------------------------------- */

static struct xxh3_wide multiply(uint64_t a, uint64_t b)
{
    const unsigned __int128 product = (unsigned __int128)a * b;
    return (struct xxh3_wide){(uint64_t)product, (uint64_t)(product >> 64)};
}

static struct xxh3_wide wide_4_to_8(const uint8_t *data, size_t size)
{
    const uint64_t all = get_le32(data) | (uint64_t)get_le32(data + size - 4) << 32;
    struct xxh3_wide x =
        multiply(all ^ secret_word(16) ^ secret_word(24), PRIME64_1 + ((uint64_t)size << 2));
    x.high += x.low << 1;
    x.low ^= x.high >> 3;
    x.low = (x.low ^ x.low >> 35) * PRIME_MIX_2;
    x.low ^= x.low >> 28;
    x.high = avalanche(x.high);
    return x;
}

static struct xxh3_wide wide_9_to_16(const uint8_t *data, size_t size)
{
    const uint64_t low = get_le64(data);
    const uint64_t high = get_le64(data + size - 8);
    const uint64_t keyed = high ^ secret_word(48) ^ secret_word(56);
    struct xxh3_wide x = multiply(low ^ high ^ secret_word(32) ^ secret_word(40), PRIME64_1);
    x.low += (uint64_t)(size - 1) << 54;
    x.high += keyed + (keyed & UINT32_MAX) * (PRIME32_2 - 1);
    x.low ^= __builtin_bswap64(x.high);
    struct xxh3_wide y = multiply(x.low, PRIME64_2);
    y.high += x.high * PRIME64_2;
    return (struct xxh3_wide){avalanche(y.low), avalanche(y.high)};
}

static void mix_wide(struct xxh3_wide *sum, const uint8_t *a, const uint8_t *b, size_t secret_at)
{
    sum->low += mix(a, secret_at);
    sum->low ^= get_le64(b) + get_le64(b + 8);
    sum->high += mix(b, secret_at + 16);
    sum->high ^= get_le64(a) + get_le64(a + 8);
}

static struct xxh3_wide finish_wide(struct xxh3_wide sum, size_t size)
{
    const uint64_t high = sum.low * PRIME64_1 + sum.high * PRIME64_4 + size * PRIME64_2;
    return (struct xxh3_wide){avalanche(sum.low + sum.high), 0 - avalanche(high)};
}

static struct xxh3_wide wide_17_to_128(const uint8_t *data, size_t size)
{
    struct xxh3_wide sum = {size * PRIME64_1, 0};
    for (size_t i = (size - 1) / 32 + 1; i-- > 0;) /* from the middle towards both ends */
        mix_wide(&sum, data + 16 * i, data + size - 16 * (i + 1), 32 * i);
    return finish_wide(sum, size);
}

static struct xxh3_wide wide_129_to_240(const uint8_t *data, size_t size)
{
    struct xxh3_wide sum = {size * PRIME64_1, 0};
    for (size_t i = 0; i < 4; i++)
        mix_wide(&sum, data + 32 * i, data + 32 * i + 16, 32 * i);
    sum = (struct xxh3_wide){avalanche(sum.low), avalanche(sum.high)};
    for (size_t i = 4; i < size / 32; i++)
        mix_wide(&sum, data + 32 * i, data + 32 * i + 16, 32 * (i - 4) + 3);
    mix_wide(&sum, data + size - 16, data + size - 32, 103);
    return finish_wide(sum, size);
}

static struct xxh3_wide wide_long(const uint8_t *data, size_t size)
{
    uint64_t lanes[LANES] = LANES_AT_FIRST;
    fill_lanes(data, size, lanes);
    return (struct xxh3_wide){
        merge_lanes(lanes, 11, size * PRIME64_1),
        merge_lanes(lanes, SECRET_SIZE - STRIPE - 11, ~(size * PRIME64_2))};
}

struct xxh3_wide xxh3_wide(struct bytes b)
{
    const uint8_t *data = b.data;
    CHECK(b.size >= 4);
    if (b.size <= 8)
        return wide_4_to_8(data, b.size);
    if (b.size <= 16)
        return wide_9_to_16(data, b.size);
    if (b.size <= 128)
        return wide_17_to_128(data, b.size);
    return b.size <= 240 ? wide_129_to_240(data, b.size) : wide_long(data, b.size);
}
