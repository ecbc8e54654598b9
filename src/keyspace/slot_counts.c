/* slot_counts.c -- see slot_counts.h. */

#include "keyspace/slot_counts.h"

#include "base/panic.h"

#define COUNT_BITS_MAX 49 /* so that no sum overflows */

void slot_counts_add(struct slot_counts *c, uint32_t slot, int64_t keys)
{
    CHECK(slot < KEYSPACE_SLOTS);
    c->total += (uint64_t)keys;
    c->blocks[slot / SLOTS_PER_BLOCK] += (uint64_t)keys;
    c->slots[slot] += (uint64_t)keys;
}

struct slot_keys slot_counts_at_rank(const struct slot_counts *c, uint64_t rank)
{
    uint32_t slot = 0;
    CHECK(rank < c->total);
    for (; rank >= c->blocks[slot / SLOTS_PER_BLOCK]; slot += SLOTS_PER_BLOCK)
        rank -= c->blocks[slot / SLOTS_PER_BLOCK];
    for (; rank >= c->slots[slot]; slot++)
        rank -= c->slots[slot];
    return (struct slot_keys){slot, c->slots[slot]};
}

static void append_number(struct buf *to, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        buf_append_u8(to, (uint8_t)(number | 0x80));
    buf_append_u8(to, (uint8_t)number);
}

static uint64_t read_number(struct reader *r)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < COUNT_BITS_MAX; shift += 7) {
        const uint8_t byte = reader_u8(r);
        number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return number;
    }
    r->failed = true;
    return 0;
}

void slot_counts_encode(const struct slot_counts *c, struct buf *to)
{
    uint32_t next = 0;
    for (uint32_t slot = 0; slot < KEYSPACE_SLOTS; slot++) {
        if (c->blocks[slot / SLOTS_PER_BLOCK] == 0) {
            slot += SLOTS_PER_BLOCK - 1;
        } else if (c->slots[slot] > 0) {
            append_number(to, slot - next);
            append_number(to, c->slots[slot]);
            next = slot + 1;
        }
    }
}

bool slot_counts_decode(struct slot_counts *c, struct bytes from)
{
    struct reader r;
    reader_init(&r, from);
    for (uint64_t slot = 0; reader_left(&r) > 0; slot++) {
        slot += read_number(&r);
        const uint64_t keys = read_number(&r);
        if (r.failed || slot >= KEYSPACE_SLOTS)
            return false;
        slot_counts_add(c, (uint32_t)slot, (int64_t)keys);
    }
    return true;
}
