/* rdb_array.c -- payloads of arrays, in the form of Redis 8.8.
 *
 *     count has_cursor [cursor] { index kind value }       all but value: lengths
 *
 * cursor is the index that ARINSERT used last, or that ARSEEK made it believe. */

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/encode.h"
#include "command/array.h"
#include "command/rdb_parts.h"

/* Of a value. Numbers are little-endian; Redis packs each kind into a pointer, so that the payload
 * tells what fits there. Doubles are read alone: which texts Redis makes of them is not written
 * down, and it takes a string as well. */
enum kind { KIND_STRING, KIND_INT64, KIND_DOUBLE, KIND_SMALL };

#define SMALL_MAX 7
#define PACKED_INT_MAX (((int64_t)1 << 61) - 1)
#define PACKED_INT_MIN (-PACKED_INT_MAX - 1)

/* --- writing ---------------------------------------------------------------------------------- */

static void put_value(struct buf *out, struct bytes value)
{
    int64_t number;
    if (bytes_to_int64(value, &number) && number >= PACKED_INT_MIN && number <= PACKED_INT_MAX) {
        rdb_put_length(out, KIND_INT64);
        buf_append_le64(out, (uint64_t)number);
    } else {
        rdb_put_length(out, value.size <= SMALL_MAX ? KIND_SMALL : KIND_STRING);
        rdb_put_string(out, value);
    }
}

void rdb_put_array(struct object *o, const struct rdb_target *t)
{
    struct buf *out = t->out;
    const uint64_t next = array_next(o);
    struct array_walk w;
    struct bytes value;
    uint64_t index;
    rdb_put_type(t, RDB_ARRAY);
    rdb_put_length(out, object_count(o));
    rdb_put_length(out, next > 0);
    if (next > 0)
        rdb_put_length(out, next - 1);
    array_walk_begin(&w, o, (struct array_range){0, ARRAY_INDEX_MAX}, FORWARD);
    while (rdb_goes_on(t) && array_walk_next(&w, &index, &value)) {
        rdb_put_length(out, index);
        put_value(out, value);
    }
    array_walk_end(&w);
}

/* --- reading ---------------------------------------------------------------------------------- */

#define DOUBLE_SIZE 48
#define WHOLE_MAX 4611686018427387904.0 /* 2^62: up to there whole numbers have all their digits */
#define DIGITS_MAX 17

/* Digits and their exponent, as few as tell the number: d.ddd * 10^exponent. */
static int shortest(double value, char digits[static DIGITS_MAX + 1], int *exponent)
{
    char text[DOUBLE_SIZE];
    int precision = DIGITS_MAX - 3;
    do
        snprintf(text, sizeof(text), "%.*e", precision, value);
    while (precision++ < DIGITS_MAX - 1 && strtod(text, NULL) != value);
    int count = 0;
    for (const char *c = text; *c != 'e'; c++)
        if (*c != '.')
            digits[count++] = *c;
    while (count > 1 && digits[count - 1] == '0')
        count--;
    digits[count] = '\0';
    *exponent = atoi(strchr(text, 'e') + 1);
    return count;
}

/* The text that Redis had before it made a double of it. */
static struct bytes double_text(double value, char text[static DOUBLE_SIZE])
{
    char digits[DIGITS_MAX + 1];
    int exponent, size;
    const char *sign = signbit(value) ? "-" : "";
    value = fabs(value);
    if (value <= WHOLE_MAX && value == floor(value)) {
        size = snprintf(text, DOUBLE_SIZE, "%s%.1f", sign, value);
        return bytes_of(text, (size_t)size);
    }
    const int count = shortest(value, digits, &exponent), zeros = exponent - count + 1;
    if (zeros >= 0 && exponent < count + 7)
        size = snprintf(text, DOUBLE_SIZE, "%s%s%.*s.0", sign, digits, zeros, "0000000");
    else if (zeros < 0 && exponent >= 0)
        size = snprintf(text, DOUBLE_SIZE, "%s%.*s.%s", sign, exponent + 1, digits,
                        digits + exponent + 1);
    else if (zeros < 0 && (zeros > -7 || exponent > -4))
        size = snprintf(text, DOUBLE_SIZE, "%s0.%.*s%s", sign, -exponent - 1, "0000000", digits);
    else
        size = snprintf(text, DOUBLE_SIZE, "%s%c%s%se%+d", sign, digits[0], count > 1 ? "." : "",
                        digits + 1, exponent);
    return bytes_of(text, (size_t)size);
}

static bool read_number(struct rdb_source *s, enum kind kind, struct bytes *value)
{
    char text[DOUBLE_SIZE];
    uint8_t *kept;
    double number;
    const uint64_t bits = reader_le64(&s->bytes);
    memcpy(&number, &bits, sizeof(number));
    if (!rdb_corrupt_unless(s, !s->bytes.failed && (kind == KIND_INT64 || isfinite(number))))
        return false;
    *value = kind == KIND_INT64 ? bytes_from_int64((int64_t)bits, text) : double_text(number, text);
    if (!rdb_unpack(s, value->size, &kept))
        return false;
    memcpy(kept, value->data, value->size);
    value->data = kept;
    return true;
}

static bool read_element(struct rdb_source *s, uint64_t *index, struct bytes *value)
{
    uint64_t kind;
    if (!rdb_read_length(s, index) || !rdb_corrupt_unless(s, *index <= ARRAY_INDEX_MAX) ||
        !rdb_read_length(s, &kind))
        return false;
    if (kind == KIND_INT64 || kind == KIND_DOUBLE)
        return read_number(s, (enum kind)kind, value);
    return rdb_corrupt_unless(s, kind <= KIND_SMALL) && rdb_read_string(s, value) &&
           rdb_corrupt_unless(s, kind == KIND_STRING || value->size <= SMALL_MAX);
}

bool rdb_read_array(struct rdb_source *s)
{
    struct rdb_value *v = s->value;
    uint64_t count, has_cursor, index;
    struct bytes value;
    if (!rdb_read_length(s, &count) || !rdb_read_length(s, &has_cursor) ||
        !rdb_corrupt_unless(s, has_cursor <= 1) ||
        (has_cursor && !rdb_read_length(s, &v->next)) ||
        !rdb_corrupt_unless(s, v->next <= ARRAY_INDEX_MAX))
        return false;
    v->next += has_cursor;
    for (; count > 0; count--) {
        if (!read_element(s, &index, &value) || !rdb_add(s, value))
            return false;
        v->indexes[v->count - 1] = index;
    }
    return true;
}

void rdb_array_restore(const struct rdb_value *v, struct object *o)
{
    if (o->type == TYPE_NONE)
        array_create(o);
    for (size_t i = 0; i < v->count; i++)
        array_put(o, v->indexes[i], v->elements[i]);
    array_set_next(o, v->next);
}
