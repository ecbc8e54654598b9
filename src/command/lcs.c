/* lcs.c -- LCS: the longest common subsequence of two strings, by the table of all prefixes.
 *
 * Along a row of that table the length grows by 0 or 1. So a row is kept as bits, and one addition
 * makes 64 cells of the next (the bit-vector algorithm of Crochemore et al., 2001).
 *
 * Redis's table takes 4 bytes a cell, and it refuses one above proto-max-bulk-len. Limit and
 * charges here are by that size too. */

#include <stdckdint.h>
#include <stdlib.h>

#include "base/panic.h"
#include "command/long_read.h"
#include "command/room.h"
#include "command/settings.h"
#include "command/string.h"
#include "command/table.h"

#define WORD_BITS 64
#define WORDS_PER_ROW 64 /* of the table take as long as a row of a long read */

struct lcs {
    struct bytes a, b;
    uint64_t *table; /* row i, bit j is 0: for a[0 .. i], b[j] makes the subsequence longer */
    size_t words;    /* of a row */
    size_t stride;   /* from row to row; 0: only the last one is kept */
    bool indexes, length, match_lengths;
    int64_t match_min;
};

/* A match: a run that is equal in both. */
struct match {
    uint32_t a_first, a_last, b_first, b_last;
};

static bool parse_options(struct exec *x, struct lcs *l)
{
    for (uint32_t i = 3; i < x->arg_count; i++) {
        if (arg_is(x, i, "idx")) {
            l->indexes = true;
        } else if (arg_is(x, i, "len")) {
            l->length = true;
        } else if (arg_is(x, i, "withmatchlen")) {
            l->match_lengths = true;
        } else if (arg_is(x, i, "minmatchlen") && i + 1 < x->arg_count) {
            if (!arg_int64(x, ++i, &l->match_min))
                return false;
            l->match_min = MAX(l->match_min, 0);
        } else {
            reply_syntax_error(x);
            return false;
        }
    }
    if (l->indexes && l->length) {
        reply_error(x, "ERR If you want both the length and indexes, please just use IDX.");
        return false;
    }
    return true;
}

static bool table_fits(struct exec *x, size_t a_size, size_t b_size)
{
    if (a_size >= UINT32_MAX - 1 || b_size >= UINT32_MAX - 1) {
        reply_error(x, "ERR String too long for LCS");
        return false;
    }
    size_t bytes;
    if (ckd_mul(&bytes, (a_size + 1) * (b_size + 1), sizeof(uint32_t)) ||
        bytes > x->settings->proto_max_bulk_len) {
        reply_error(x, "ERR Insufficient memory, transient memory for LCS exceeds "
                       "proto-max-bulk-len");
        return false;
    }
    keyspace_touch(x->keyspace, bytes / TOUCHED_BYTES);
    return room_has(x, bytes);
}

static size_t words_of(size_t bits)
{
    return (bits + WORD_BITS - 1) / WORD_BITS;
}

/* For each byte that a has, a row whose bits are its places in b. The caller frees them. */
static void find_places(const struct lcs *l, uint64_t *places[static 256])
{
    const uint8_t *a = bytes_data(l->a), *b = bytes_data(l->b);
    for (size_t i = 0; i < l->a.size; i++)
        if (places[a[i]] == NULL)
            places[a[i]] = xcalloc(l->words, sizeof(uint64_t));
    for (size_t j = 0; j < l->b.size; j++)
        if (places[b[j]] != NULL)
            places[b[j]][j / WORD_BITS] |= (uint64_t)1 << j % WORD_BITS;
}

/* Returns the length. Neither string is empty. */
static uint32_t fill_table(struct lcs *l)
{
    uint64_t *places[256] = {NULL};
    find_places(l, places);
    l->table = xmalloc(((l->a.size - 1) * l->stride + l->words) * sizeof(*l->table));
    memset(l->table, 0xff, l->words * sizeof(*l->table));
    const uint64_t *above = l->table;
    for (size_t i = 0; i < l->a.size; i++) {
        const uint64_t *equal = places[bytes_data(l->a)[i]];
        uint64_t *row = l->table + i * l->stride, carry = 0;
        for (size_t w = 0; w < l->words; w++) {
            const uint64_t part = above[w] + (above[w] & equal[w]), sum = part + carry;
            carry = (part < above[w]) | (sum < part);
            row[w] = sum | (above[w] & ~equal[w]);
        }
        above = row;
    }
    for (size_t byte = 0; byte < ARRAY_COUNT(places); byte++)
        free(places[byte]);
    uint32_t length = 0;
    for (size_t w = 0; w < l->words; w++)
        length += (uint32_t)__builtin_popcountll(~above[w]);
    return length;
}

static bool grows_at(const struct lcs *l, size_t i, size_t j)
{
    return (l->table[i * l->stride + j / WORD_BITS] >> j % WORD_BITS & 1) == 0;
}

static void reply_match(struct exec *x, const struct lcs *l, const struct match *m, size_t *count)
{
    const uint32_t size = m->a_last - m->a_first + 1;
    if (size < l->match_min)
        return;
    reply_array(x, l->match_lengths ? 3 : 2);
    reply_array(x, 2);
    reply_int64(x, m->a_first);
    reply_int64(x, m->a_last);
    reply_array(x, 2);
    reply_int64(x, m->b_first);
    reply_int64(x, m->b_last);
    if (l->match_lengths)
        reply_int64(x, size);
    ++*count;
}

/* Walks the table back from its end. The subsequence is written before common_end; if that is NULL,
 * each run of matches is replied when it is complete. Returns how many were. */
static size_t walk_back(struct exec *x, const struct lcs *l, char *common_end)
{
    const uint8_t *a = bytes_data(l->a), *b = bytes_data(l->b);
    size_t i = l->a.size, j = l->b.size, count = 0;
    struct match m = {0};
    bool open = false;
    while (i > 0 && j > 0) {
        if (a[i - 1] != b[j - 1]) {
            if (grows_at(l, i - 1, j - 1))
                i--;
            else
                j--;
            if (open && common_end == NULL)
                reply_match(x, l, &m, &count);
            open = false;
            continue;
        }
        i--;
        j--;
        if (common_end != NULL)
            *--common_end = (char)a[i];
        if (!open)
            m = (struct match){.a_last = (uint32_t)i, .b_last = (uint32_t)j};
        open = true;
        m.a_first = (uint32_t)i;
        m.b_first = (uint32_t)j;
    }
    if (open && common_end == NULL)
        reply_match(x, l, &m, &count);
    return count;
}

static void reply_lcs(struct exec *x, struct lcs *l)
{
    l->words = words_of(l->b.size);
    l->stride = l->length ? 0 : l->words;
    const uint32_t length = l->a.size == 0 || l->b.size == 0 ? 0 : fill_table(l);
    if (l->indexes) {
        reply_map(x, 2);
        reply_bulk_string(x, "matches");
        const size_t begun = reply_array_begin(x);
        reply_array_end(x, begun, walk_back(x, l, NULL));
        reply_bulk_string(x, "len");
        reply_int64(x, length);
    } else if (l->length) {
        reply_int64(x, length);
    } else {
        char *common = xmalloc(length);
        walk_back(x, l, common + length);
        reply_bulk(x, bytes_of(common, length));
        free(common);
    }
    free(l->table);
}

static size_t size_of(const struct object *o)
{
    return o->type == TYPE_NONE ? 0 : object_string_size(o);
}

static bool is_long(struct exec *x, size_t a_size, size_t b_size)
{
    const uint64_t steps = a_size * words_of(b_size) + a_size + b_size;
    return long_read_takes(x, steps / WORDS_PER_ROW, a_size + b_size);
}

static void compare(struct exec *x, struct object *a, struct object *b)
{
    struct lcs l = {0};
    if (!parse_options(x, &l) || !table_fits(x, size_of(a), size_of(b)) ||
        is_long(x, size_of(a), size_of(b))) {
        object_string_charge(a, size_of(a));
        object_string_charge(b, size_of(b));
        return;
    }
    l.a = a->type == TYPE_NONE ? BYTES_NONE : object_string(a);
    l.b = b->type == TYPE_NONE ? BYTES_NONE : object_string(b);
    reply_lcs(x, &l);
}

/* LCS key1 key2 [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN] */
static void lcs(struct exec *x)
{
    struct object a, b;
    object_open(x->keyspace, x->db, x->args[1], &a);
    object_open(x->keyspace, x->db, x->args[2], &b);
    if ((a.type != TYPE_NONE && a.type != TYPE_STRING) ||
        (b.type != TYPE_NONE && b.type != TYPE_STRING))
        reply_error(x, "ERR The specified keys must contain string values");
    else
        compare(x, &a, &b);
    object_close(&a);
    object_close(&b);
}

const struct command lcs_commands[] = {
    {.name = "lcs", .run = lcs, .arity = -3, .flags = CMD_READ, .walks = true,
     .keys = {KEY_RANGE(1, 1, 1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_STRING, .group = "string", .since = "7.0.0", .complexity = "O(N*M)",
     .summary = "The longest common subsequence of two strings."},
    {.name = NULL},
};
