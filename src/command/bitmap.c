/* bitmap.c -- bits within strings: SETBIT, GETBIT, BITCOUNT, BITPOS, BITOP. Bit 0 is the highest of
 * byte 0. Long strings are read in pieces, and of them only those that a range asks for. */

#include <stdckdint.h>
#include <stdlib.h>

#include "base/panic.h"
#include "command/bits.h"
#include "command/long_read.h"
#include "command/room.h"
#include "command/settings.h"
#include "command/table.h"

#define PIECE_SIZE ((size_t)64 * 1024) /* bytes looked at in one go */

/* --- bits of strings -------------------------------------------------------------------------- */

bool arg_bit_offset(struct exec *x, uint32_t n, int bits, uint64_t *offset)
{
    struct bytes text = x->args[n];
    const bool counts_fields = bits > 0 && text.size > 0 && *bytes_data(text) == '#';
    if (counts_fields)
        text = bytes_from(text, 1);
    int64_t parsed;
    if (!bytes_to_int64(text, &parsed) ||
        (counts_fields && ckd_mul(&parsed, parsed, bits)) || parsed < 0 ||
        (uint64_t)parsed >> 3 >= string_size_max(x)) {
        reply_error(x, "ERR bit offset is not an integer or out of range");
        return false;
    }
    *offset = (uint64_t)parsed;
    return true;
}

uint64_t bits_get(struct object *o, uint64_t offset, int bits)
{
    const size_t first = offset / 8, last = (offset + (uint64_t)bits - 1) / 8;
    struct bytes stored = BYTES_NONE;
    if (o->type != TYPE_NONE)
        stored = object_string_range(o, first, last - first + 1);
    uint64_t value = 0;
    for (int i = 0; i < bits; i++) {
        const uint64_t at = offset + (uint64_t)i - first * 8;
        const uint8_t byte = at / 8 < stored.size ? bytes_data(stored)[at / 8] : 0;
        value = value << 1 | (byte >> (7 - at % 8) & 1);
    }
    return value;
}

void bits_set(struct object *o, uint64_t offset, int bits, uint64_t value)
{
    CHECK(o->type == TYPE_STRING);
    const size_t first = offset / 8, count = (offset + (uint64_t)bits - 1) / 8 - first + 1;
    uint8_t bytes[BITS_MAX / 8 + 1] = {0};
    const struct bytes stored = object_string_range(o, first, count);
    if (stored.size > 0)
        memcpy(bytes, stored.data, stored.size);
    for (int i = 0; i < bits; i++) {
        const uint64_t at = offset + (uint64_t)i - first * 8;
        const uint8_t mask = (uint8_t)(1u << (7 - at % 8));
        if (value >> (bits - 1 - i) & 1)
            bytes[at / 8] |= mask;
        else
            bytes[at / 8] &= (uint8_t)~mask;
    }
    object_write_string(o, first, bytes_of(bytes, count));
}

bool bits_grow(struct object *o, uint64_t last_bit)
{
    const size_t size = last_bit / 8 + 1;
    if (o->type == TYPE_NONE)
        object_create(o, TYPE_STRING, ENCODING_RAW);
    else if (object_string_size(o) >= size)
        return false;
    object_write_string(o, size - 1, BYTES("\0"));
    return true;
}

/* --- SETBIT, GETBIT --------------------------------------------------------------------------- */

/* SETBIT key offset value -> the former bit. A bit that is so already leaves the key untouched, its
 * encoding too (Redis makes it raw). */
static void setbit(struct exec *x)
{
    static const char not_a_bit[] = "ERR bit is not an integer or out of range";
    uint64_t offset;
    int64_t bit;
    struct object o;
    if (!arg_bit_offset(x, 2, 0, &offset))
        return;
    if (!bytes_to_int64(x->args[3], &bit) || (bit != 0 && bit != 1)) {
        reply_error(x, not_a_bit);
        return;
    }
    if (!open_key(x, 1, TYPE_STRING, &o))
        return;
    const bool grew = bits_grow(&o, offset);
    const int64_t former = (int64_t)bits_get(&o, offset, 1);
    if (grew || former != bit) {
        bits_set(&o, offset, 1, (uint64_t)bit);
        changed(x, &o, EVENT_STRING, "setbit");
    }
    object_close(&o);
    reply_int64(x, former);
}

/* GETBIT key offset */
static void getbit(struct exec *x)
{
    uint64_t offset;
    struct object o;
    if (!arg_bit_offset(x, 2, 0, &offset) || !open_key(x, 1, TYPE_STRING, &o))
        return;
    reply_int64(x, (int64_t)bits_get(&o, offset, 1));
    object_close(&o);
}

static void probe_bit(struct exec *x, struct object *o)
{
    uint64_t offset;
    if (o->type == TYPE_STRING && arg_bit_offset(x, 2, 0, &offset))
        bits_get(o, offset, 1);
}

/* --- ranges ----------------------------------------------------------------------------------- */

/* Bits first .. last of a string; empty when first > last. */
struct bit_range {
    int64_t first, last;
};

/* BYTE or BIT at argument n, if there is one. */
static bool arg_unit(struct exec *x, uint32_t n, bool *in_bits)
{
    *in_bits = arg_is(x, n, "bit");
    if (n >= x->arg_count || *in_bits || arg_is(x, n, "byte"))
        return true;
    reply_syntax_error(x);
    return false;
}

/* From start and end in bytes or bits, negative ones from the end of size bytes. */
static struct bit_range range_in_bits(int64_t start, int64_t end, size_t size, bool in_bits)
{
    const int64_t total = (int64_t)size * (in_bits ? 8 : 1);
    start = MAX(start < 0 ? start + total : start, 0);
    end = MAX(end < 0 ? end + total : end, 0);
    end = MIN(end, total - 1);
    if (in_bits || start > end)
        return (struct bit_range){start, end};
    return (struct bit_range){start * 8, end * 8 + 7};
}

/* The bytes of a range, those beyond it at either end as if they were ends; a piece per call. */
struct bit_walk {
    struct object *o;
    struct bit_range range;
    size_t next;      /* byte */
    bool fill;        /* what bits of the end bytes outside of the range read as */
    uint8_t piece[PIECE_SIZE];
};

static struct bytes next_piece(struct bit_walk *w)
{
    const size_t first = (size_t)w->range.first / 8, last = (size_t)w->range.last / 8;
    if (w->next > last)
        return BYTES_NONE;
    const struct bytes stored =
        object_string_range(w->o, w->next, MIN(PIECE_SIZE, last - w->next + 1));
    CHECK(stored.size > 0);
    memcpy(w->piece, stored.data, stored.size);
    const uint8_t before = (uint8_t)~(0xff >> w->range.first % 8);
    const uint8_t after = (uint8_t)(0x7f >> w->range.last % 8);
    if (w->next == first)
        w->piece[0] = (uint8_t)(w->fill ? w->piece[0] | before : w->piece[0] & ~before);
    if (w->next + stored.size > last) {
        uint8_t *end = &w->piece[stored.size - 1];
        *end = (uint8_t)(w->fill ? *end | after : *end & ~after);
    }
    w->next += stored.size;
    return bytes_of(w->piece, stored.size);
}

static inline __attribute__((always_inline)) int64_t ones_in(struct bytes piece)
{
    int64_t count = 0;
    size_t i = 0;
    for (; i + 8 <= piece.size; i += 8)
        count += __builtin_popcountll(get_le64(bytes_data(piece) + i));
    for (; i < piece.size; i++)
        count += __builtin_popcount(bytes_data(piece)[i]);
    return count;
}

#if defined(__x86_64__) /* whose baseline lacks the instruction: each word would be a call */
__attribute__((target("popcnt"))) static int64_t ones_by_instruction(struct bytes piece)
{
    return ones_in(piece);
}
#endif

static int64_t count_ones(struct bytes piece)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("popcnt"))
        return ones_by_instruction(piece);
#endif
    return ones_in(piece);
}

static int64_t count_bits(struct object *o, struct bit_range range)
{
    struct bit_walk w = {.o = o, .range = range, .next = (size_t)range.first / 8};
    int64_t count = 0;
    for (struct bytes piece = next_piece(&w); piece.size > 0; piece = next_piece(&w))
        count += count_ones(piece);
    return count;
}

/* BITCOUNT key [start [end [BYTE | BIT]]] */
static void bitcount(struct exec *x)
{
    struct object o;
    if (!open_key(x, 1, TYPE_STRING, &o))
        return;
    const bool exists = o.type != TYPE_NONE;
    const size_t size = exists ? object_string_size(&o) : 0;
    int64_t start = 0, end = -1;
    bool in_bits = false;
    if (!exists) {
        reply_int64(x, 0);
    } else if ((x->arg_count == 3 && !settings_reply_newer(x->settings, x->level)) ||
               x->arg_count > 5) {
        reply_syntax_error(x);
    } else if ((x->arg_count < 3 || arg_int64(x, 2, &start)) &&
               (x->arg_count < 4 || arg_int64(x, 3, &end))) {
        const bool empty = x->arg_count > 2 && start < 0 && end < 0 && start > end;
        if (empty) {
            reply_int64(x, 0); /* before the unit is looked at, as in Redis */
        } else if (arg_unit(x, 4, &in_bits)) {
            const struct bit_range range = range_in_bits(start, end, size, in_bits);
            if (range.first > range.last)
                reply_int64(x, 0);
            else if (!long_read_takes_part(x, &o, (uint64_t)(range.last - range.first) / 8))
                reply_int64(x, count_bits(&o, range));
        }
    }
    object_close(&o);
}

/* How many bytes at its begin are copies of word. */
static size_t words_of(struct bytes piece, uint64_t word)
{
    size_t size = 0;
    while (size + 8 <= piece.size && get_le64(bytes_data(piece) + size) == word)
        size += 8;
    return size;
}

/* The first bit of the kind in the range, or -1. */
static int64_t find_bit(struct exec *x, struct object *o, struct bit_range range, bool bit)
{
    struct bit_walk w = {.o = o, .range = range, .next = (size_t)range.first / 8, .fill = !bit};
    const uint8_t nothing = bit ? 0x00 : 0xff;
    int64_t base = range.first / 8 * 8;
    uint64_t pieces = 0;
    for (struct bytes piece = next_piece(&w); piece.size > 0; piece = next_piece(&w)) {
        for (size_t i = words_of(piece, bit ? 0 : UINT64_MAX); i < piece.size; i++) {
            const uint8_t byte = bytes_data(piece)[i];
            if (byte == nothing)
                continue;
            const uint8_t sought = bit ? byte : (uint8_t)~byte;
            return base + (int64_t)i * 8 + __builtin_clz(sought) - 24;
        }
        base += (int64_t)piece.size * 8;
        pieces++;
        if ((pieces & (pieces - 1)) == 0 && long_read_takes_part(x, o, 2 * pieces * PIECE_SIZE))
            break;
    }
    return -1;
}

static void reply_position(struct exec *x, struct object *o, bool bit)
{
    const size_t size = object_string_size(o);
    int64_t start = 0, end = -1;
    bool in_bits = false;
    if (x->arg_count > 6) {
        reply_syntax_error(x);
        return;
    }
    if ((x->arg_count > 3 && !arg_int64(x, 3, &start)) || !arg_unit(x, 5, &in_bits) ||
        (x->arg_count > 4 && !arg_int64(x, 4, &end)))
        return;
    const struct bit_range range = range_in_bits(start, end, size, in_bits);
    if (range.first > range.last) {
        reply_int64(x, -1);
        return;
    }
    int64_t position = find_bit(x, o, range, bit);
    if (position < 0 && !bit && x->arg_count <= 4) /* without an end, zeros follow the string */
        position = (int64_t)size * 8;
    reply_int64(x, position);
}

/* BITPOS key bit [start [end [BYTE | BIT]]] */
static void bitpos(struct exec *x)
{
    int64_t bit;
    struct object o;
    if (!arg_int64(x, 2, &bit))
        return;
    if (bit != 0 && bit != 1) {
        reply_error(x, "ERR The bit argument must be 1 or 0.");
        return;
    }
    if (!open_key(x, 1, TYPE_STRING, &o))
        return;
    if (o.type == TYPE_NONE)
        reply_int64(x, bit ? -1 : 0); /* an endless run of zeros */
    else
        reply_position(x, &o, bit);
    object_close(&o);
}

/* --- BITOP ------------------------------------------------------------------------------------ */

enum bit_operation {
    BITOP_AND, BITOP_OR, BITOP_XOR, BITOP_NOT,
    BITOP_ONE,   /* set in exactly one */
    BITOP_DIFF,  /* in the first, in none of the others */
    BITOP_DIFF1, /* in one of the others, not in the first */
    BITOP_ANDOR, /* in the first and in one of the others */
    BITOP_COUNT
};
#define BITOP_LEVEL_ONE 4 /* feature level from which on there are those from BITOP_ONE on */

static bool arg_operation(struct exec *x, enum bit_operation *operation)
{
    static const char *const names[] = {"and", "or", "xor", "not",
                                        "one", "diff", "diff1", "andor"};
    static const char *const pairs[] = {
        [BITOP_DIFF] = "DIFF", [BITOP_DIFF1] = "DIFF1", [BITOP_ANDOR] = "ANDOR"};
    for (int i = BITOP_AND; i < BITOP_COUNT; i++)
        if (arg_is_at(x, 1, names[i], i >= BITOP_ONE ? BITOP_LEVEL_ONE : 0)) {
            *operation = (enum bit_operation)i;
            if (i >= BITOP_DIFF && x->arg_count < 5) {
                reply_errorf(x, "ERR BITOP %s must be called with at least two source keys.",
                             pairs[i]);
                return false;
            }
            if (i == BITOP_NOT && x->arg_count != 4) {
                reply_error(x, "ERR BITOP NOT must be called with a single source key.");
                return false;
            }
            return true;
        }
    reply_syntax_error(x);
    return false;
}

/* The length of the longest source; false: one is no string. */
static bool longest_source(struct exec *x, size_t *size)
{
    *size = 0;
    for (uint32_t i = 3; i < x->arg_count; i++) {
        struct object o;
        if (!open_key(x, i, TYPE_STRING, &o))
            return false;
        if (o.type != TYPE_NONE)
            *size = MAX(*size, object_string_size(&o));
        object_close(&o);
    }
    return true;
}

typedef uint8_t bit_word __attribute__((vector_size(16), aligned(1), may_alias));
#define WORD_SIZE sizeof(bit_word)

struct combination {
    enum bit_operation operation;
    size_t words;
    bit_word *result;
    bit_word *beside; /* the first source; for ONE what was set more than once; or NULL */
};

/* count words of a source, from its word at on. */
static void combine_words(struct combination c, size_t at, const bit_word *from, size_t count,
                          bool is_first)
{
    bit_word *to = (c.operation > BITOP_ONE && is_first ? c.beside : c.result) + at;
    if (c.operation == BITOP_ONE)
        for (size_t i = 0; i < count; i++)
            c.beside[at + i] |= to[i] & from[i];
    if (c.operation == BITOP_AND)
        for (size_t i = 0; i < count; i++)
            to[i] &= from[i];
    else if (c.operation == BITOP_XOR || c.operation == BITOP_NOT)
        for (size_t i = 0; i < count; i++)
            to[i] ^= from[i];
    else
        for (size_t i = 0; i < count; i++)
            to[i] |= from[i];
}

/* One source more; shorter ones go on with zeros. */
static void combine(struct combination c, struct object *source, bool is_first)
{
    static_assert(PIECE_SIZE % TOUCHED_BYTES == 0, "pieces are charged as the whole string is");
    const size_t size = source->type == TYPE_NONE ? 0 : object_string_size(source);
    size_t at = 0;
    while (WORD_SIZE * at < size) {
        const struct bytes piece = object_string_range(source, WORD_SIZE * at, PIECE_SIZE);
        const size_t count = piece.size / WORD_SIZE;
        const struct bytes rest = bytes_from(piece, WORD_SIZE * count);
        combine_words(c, at, piece.data, count, is_first);
        at += count;
        if (rest.size > 0) {
            bit_word last = {0};
            memcpy(&last, rest.data, rest.size);
            combine_words(c, at++, &last, 1, is_first);
        }
    }
    if (c.operation == BITOP_AND)
        memset(c.result + at, 0, WORD_SIZE * (c.words - at));
}

static void finish_beside(struct combination c)
{
    for (size_t i = 0; i < c.words; i++)
        c.result[i] = c.operation == BITOP_DIFF    ? c.beside[i] & ~c.result[i]
                      : c.operation == BITOP_ANDOR ? c.beside[i] & c.result[i]
                                                   : c.result[i] & ~c.beside[i];
}

static void store_result(struct exec *x, struct bytes result)
{
    struct object o;
    open_key(x, 2, TYPE_NONE, &o);
    if (result.size > 0) {
        const bool had_other_type = o.type != TYPE_NONE && o.type != TYPE_STRING;
        object_set_string(&o, result);
        object_set_deadline(&o, 0);
        o.encoding = ENCODING_RAW;
        if (had_other_type) { /* changed() would call the key new */
            object_save(&o);
            key_event(x, EVENT_STRING, "set", x->db, x->args[2]);
        } else {
            changed(x, &o, EVENT_STRING, "set");
        }
    } else if (o.type != TYPE_NONE) {
        delete_key(x, &o);
    }
    object_close(&o);
}

/* BITOP AND | OR | XOR | NOT | ONE | DIFF | DIFF1 | ANDOR destination source ... -> the length of
 * the result */
static void bitop(struct exec *x)
{
    enum bit_operation operation;
    size_t size;
    if (!arg_operation(x, &operation) || !longest_source(x, &size))
        return;
    if (!room_has(x, 2 * size)) /* the result here, and its rows */
        return;
    struct combination c = {.operation = operation, .words = size / WORD_SIZE + 1};
    const bool ones = operation == BITOP_AND || operation == BITOP_NOT;
    c.result = xmalloc(WORD_SIZE * c.words);
    memset(c.result, ones ? 0xff : 0x00, WORD_SIZE * c.words); /* NOT is XOR with ones */
    c.beside = operation >= BITOP_ONE ? xcalloc(c.words, WORD_SIZE) : NULL;
    for (uint32_t i = 3; i < x->arg_count; i++) {
        struct object o;
        open_key(x, i, TYPE_STRING, &o);
        combine(c, &o, i == 3);
        object_close(&o);
    }
    if (c.beside != NULL)
        finish_beside(c);
    free(c.beside);
    store_result(x, bytes_of(c.result, size));
    free(c.result);
    reply_int64(x, (int64_t)size);
}

const struct command bitmap_commands[] = {
    {.name = "bitcount", .run = bitcount, .arity = -2, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_BITMAP, .group = "bitmap", .since = "2.6.0", .complexity = "O(N)",
     .summary = "How many bits are set."},
    {.name = "bitop", .run = bitop, .arity = -4, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(2, KEY_OW | KEY_UPDATE), KEY_RANGE(3, -1, 1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_BITMAP, .group = "bitmap", .since = "2.6.0", .complexity = "O(N)",
     .makes_much = 1, .reads_like = "mget $3+", .reads_much = command_always,
     .summary = "Combines strings bit by bit."},
    {.name = "bitpos", .run = bitpos, .arity = -3, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_BITMAP, .group = "bitmap", .since = "2.8.7", .complexity = "O(N)",
     .summary = "Where the first bit of a kind is."},
    {.name = "getbit", .run = getbit, .arity = 3, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .probe = probe_bit,
     .acl = ACL_BITMAP, .group = "bitmap", .since = "2.2.0", .complexity = "O(1)",
     .summary = "One bit of a string."},
    {.name = "setbit", .run = setbit, .arity = 4, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE)},
     .probe = probe_bit,
     .acl = ACL_BITMAP, .group = "bitmap", .since = "2.2.0", .complexity = "O(1)",
     .summary = "Sets one bit of a string."},
    {.name = NULL},
};
