/* fuzz_hll.c -- what holds for any bytes that a string may hold when it is called a HyperLogLog
 * (SET and RESTORE let anybody write them):
 *   - no function reads or writes beyond them (ASan looks), and each ends;
 *   - adding to what is whole is never corrupt, keeps it whole and no shorter than an empty one;
 *   - what is whole has the same registers sparse and dense; a register never falls;
 *   - its count is that of its registers; changes give the same bytes together as one by one. */

#include "fuzz.h"

#include "base/panic.h"
#include "base/prng.h"
#include "base/xxh3.h"
#include "command/hll_image.h"

const char fuzz_corpus[] = "hll";
const uint64_t fuzz_rounds = 100000;
const char *const fuzz_words[] = {
    "HYLL\x01", "HYLL", "\x7f\xff", "\x7f\xfe", "\x40\x01", "\x3f", "\x80", "\xff", "\x84",
    "\x80\x80", "\x83", "\x88\x88", "\x7f", "\x40", "\x01", NULL,
};

#define ADDED 3

/* data says what is added too. False: it is corrupt. */
static bool add_some(struct hll *h, const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < ADDED; i++) {
        const size_t from = size * i / ADDED;
        if (hll_add(h, bytes_of(data + from, MIN(size - from, 3 * i))) == HLL_CORRUPT)
            return false;
        const uint32_t index = (uint32_t)(i * 523 + data[from]) % HLL_REGISTERS;
        if (hll_raise(h, index, (uint8_t)(1 + data[from] % 51)) == HLL_CORRUPT)
            return false;
        hll_make_stale(h);
        CHECK(hll_is_valid(buf_bytes(&h->image)));
    }
    return true;
}

/* Neighbours in any order, with few values: runs split and join. */
static void raise_together_and_apart(struct bytes input)
{
    struct hll together, apart;
    hll_init(&together, input, HLL_IMAGE_MAX);
    hll_init(&apart, input, HLL_IMAGE_MAX);
    struct prng p;
    prng_seed(&p, xxh3(input));
    for (int i = 0; i < 12; i++) {
        const uint32_t index = (uint32_t)prng_below(&p, 10);
        const uint8_t value = (uint8_t)(1 + prng_below(&p, 2));
        apart.near = (struct hll_place){0};
        const enum hll_result result = hll_raise(&together, index, value);
        const enum hll_result other = hll_raise(&apart, index, value);
        CHECK(result == other);
    }
    CHECK(bytes_equal(buf_bytes(&together.image), buf_bytes(&apart.image)));
    hll_clear(&together);
    hll_clear(&apart);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = bytes_of(data, size);
    if (!hll_is_valid(input))
        return 0;
    uint8_t before[HLL_REGISTERS] = {0}, after[HLL_REGISTERS] = {0}, dense[HLL_REGISTERS] = {0};
    const bool was_whole = hll_merge(input, before);
    int64_t count;
    const bool is_counted = hll_count(input, &count);
    CHECK(is_counted == was_whole);
    CHECK(!was_whole || count == hll_estimate(before));
    raise_together_and_apart(input);

    struct hll h;
    hll_init(&h, input, data[size - 1] % 2 == 0 ? 3000 : size + 4);
    const bool added = add_some(&h, data, size);
    CHECK(added || !was_whole);
    if (was_whole) {
        const bool is_whole = hll_merge(buf_bytes(&h.image), after);
        CHECK(is_whole);
        for (uint32_t i = 0; i < HLL_REGISTERS; i++)
            CHECK(after[i] >= before[i]);
        const bool was_dense = hll_encoding_of(buf_bytes(&h.image)) == HLL_DENSE;
        hll_make_dense(&h);
        CHECK(h.image.size == HLL_DENSE_SIZE);
        if (was_dense)
            memcpy(dense, after, sizeof(dense));
        else
            hll_merge(buf_bytes(&h.image), dense);
        CHECK(memcmp(after, dense, sizeof(dense)) == 0);
    } else {
        hll_make_dense(&h);
    }
    hll_clear(&h);
    return 0;
}
