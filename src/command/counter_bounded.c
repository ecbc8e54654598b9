/* counter_bounded.c -- INCREX: a counter with bounds and an expiry in one command, as for limits of
 * rates. */

#include <stdckdint.h>

#include "command/decimal.h"
#include "command/string.h"
#include "command/table.h"

#define LEVEL 4 /* feature level from which on it is there */
#define LEVEL_INCREMENT_FIRST 6 /* of several errors, from then on, that of the increment is told */

/* Positions of arguments; 0: not given. */
struct increx {
    uint32_t by_int, by_float, low, high;
    uint32_t seconds, ms, at_seconds, at_ms;
    bool saturates, persists, only_new; /* only_new: an expiry where there is none */
};

/* What the counter comes to. */
struct outcome {
    struct bytes value, applied; /* as text; memory of the request */
    bool is_refused;             /* it would leave the bounds: nothing changes */
};

/* --- arguments -------------------------------------------------------------------------------- */

static bool take_word(struct exec *x, uint32_t *n, struct increx *o)
{
    const struct {
        const char *word;
        uint32_t *at;
    } values[] = {{"byint", &o->by_int}, {"byfloat", &o->by_float}, {"lbound", &o->low},
                  {"ubound", &o->high}, {"ex", &o->seconds}, {"px", &o->ms},
                  {"exat", &o->at_seconds}, {"pxat", &o->at_ms}};
    const struct {
        const char *word;
        bool *flag;
    } flags[] = {{"saturate", &o->saturates}, {"persist", &o->persists}, {"enx", &o->only_new}};
    for (size_t i = 0; i < ARRAY_COUNT(values); i++)
        if (arg_is(x, *n, values[i].word)) {
            if (*values[i].at != 0 || *n + 1 == x->arg_count)
                return false;
            *values[i].at = ++*n;
            return true;
        }
    for (size_t i = 0; i < ARRAY_COUNT(flags); i++)
        if (arg_is(x, *n, flags[i].word) && !*flags[i].flag)
            return *flags[i].flag = true;
    return false;
}

static uint32_t count_expiries(const struct increx *o)
{
    return (uint32_t)((o->seconds != 0) + (o->ms != 0) + (o->at_seconds != 0) + (o->at_ms != 0));
}

static bool arg_increment(struct exec *x, uint32_t n, int64_t *number)
{
    static const int64_t any[2] = {INT64_MIN, INT64_MAX};
    return arg_int64_range(x, n, any, number, "ERR Increment is not an integer or out of range");
}

static bool arg_decimal(struct exec *x, uint32_t n, const char *error)
{
    int order;
    if (n == 0 || decimal_compare(x->args[n], BYTES("0"), x->arena, &order))
        return true;
    reply_error(x, error);
    return false;
}

/* Redis reads the increment as it meets it, before it complains of what follows. */
static bool increment_is_number(struct exec *x, const struct increx *o)
{
    int64_t number;
    if (o->by_int != 0 && (o->by_float == 0 || o->by_int < o->by_float))
        return arg_increment(x, o->by_int, &number);
    return arg_decimal(x, o->by_float, "ERR Increment is not a valid float");
}

static bool parse_words(struct exec *x, struct increx *o)
{
    bool good = true;
    *o = (struct increx){0};
    for (uint32_t n = 2; n < x->arg_count && good; n++)
        good = take_word(x, &n, o);
    good = good && !(o->by_int != 0 && o->by_float != 0) &&
           count_expiries(o) + o->persists <= 1 && !(o->persists && o->only_new);
    if (!good && (x->level < LEVEL_INCREMENT_FIRST || increment_is_number(x, o)))
        reply_syntax_error(x);
    return good;
}

/* *deadline 0: none was given. */
static bool parse_expiry(struct exec *x, const struct increx *o, uint64_t *deadline)
{
    *deadline = 0;
    if (count_expiries(o) > 0)
        return arg_deadline(x, MAX(MAX(o->seconds, o->ms), MAX(o->at_seconds, o->at_ms)),
                            o->seconds != 0 || o->at_seconds != 0, o->seconds != 0 || o->ms != 0,
                            deadline);
    if (o->only_new)
        reply_error(x, "ERR ENX flag requires an expiration");
    return !o->only_new;
}

static bool refuse_bounds(struct exec *x)
{
    reply_error(x, "ERR LBOUND can't be greater than UBOUND");
    return false;
}

/* --- whole numbers ---------------------------------------------------------------------------- */

struct whole {
    int64_t by, low, high;
};

static bool parse_whole(struct exec *x, const struct increx *o, struct whole *w)
{
    static const int64_t any[2] = {INT64_MIN, INT64_MAX};
    *w = (struct whole){1, INT64_MIN, INT64_MAX};
    return (o->by_int == 0 || arg_increment(x, o->by_int, &w->by)) &&
           (o->low == 0 || arg_int64_range(x, o->low, any, &w->low,
                                           "ERR LBOUND is not an integer or out of range")) &&
           (o->high == 0 || arg_int64_range(x, o->high, any, &w->high,
                                            "ERR UBOUND is not an integer or out of range")) &&
           (w->low <= w->high || refuse_bounds(x));
}

static struct bytes text_of(struct exec *x, int64_t number)
{
    char digits[INT64_DIGITS];
    return arena_copy(x->arena, bytes_from_int64(number, digits));
}

static bool add_whole(struct exec *x, const struct increx *o, const struct whole *w,
                      struct bytes old, struct outcome *out)
{
    int64_t value, sum, applied;
    if (!bytes_to_int64(old, &value)) {
        reply_not_an_integer(x);
        return false;
    }
    const bool overflows = ckd_add(&sum, value, w->by);
    if (overflows)
        sum = w->by > 0 ? INT64_MAX : INT64_MIN;
    out->is_refused = !o->saturates && (overflows || sum < w->low || sum > w->high);
    sum = out->is_refused ? value : MIN(MAX(sum, w->low), w->high);
    if (ckd_sub(&applied, sum, value)) {
        reply_error(x, "ERR applied increment would overflow");
        return false;
    }
    out->value = text_of(x, sum);
    out->applied = text_of(x, applied);
    return true;
}

/* --- decimals --------------------------------------------------------------------------------- */

/* Argument n is infinite; with sign 1 or -1: on that side. */
static bool is_infinite(struct exec *x, uint32_t n, int sign)
{
    int order;
    struct bytes sum;
    return n != 0 && decimal_add(x->args[n], BYTES("0"), x->arena, &sum) == DECIMAL_INFINITE &&
           decimal_compare(x->args[n], BYTES("0"), x->arena, &order) &&
           (sign == 0 || order * sign > 0);
}

static bool parse_decimals(struct exec *x, const struct increx *o)
{
    int order;
    if (!arg_decimal(x, o->by_float, "ERR Increment is not a valid float"))
        return false;
    if (is_infinite(x, o->by_float, 0)) {
        reply_error(x, "ERR BYFLOAT increment cannot be Infinity");
        return false;
    }
    if (!arg_decimal(x, o->low, "ERR LBOUND is not a valid float") ||
        !arg_decimal(x, o->high, "ERR UBOUND is not a valid float"))
        return false;
    if (is_infinite(x, o->low, 1) || is_infinite(x, o->high, -1))
        return refuse_bounds(x);
    return o->low == 0 || o->high == 0 ||
           (decimal_compare(x->args[o->low], x->args[o->high], x->arena, &order) && order <= 0) ||
           refuse_bounds(x);
}

/* Whether bound n is passed by value, upwards (sign 1) or downwards (-1). */
static bool passes(struct exec *x, uint32_t n, struct bytes value, int sign)
{
    int order;
    return n != 0 && decimal_compare(value, x->args[n], x->arena, &order) && order * sign > 0;
}

static bool add_decimals(struct exec *x, const struct increx *o, struct bytes old,
                         struct outcome *out)
{
    struct bytes sum, value;
    enum decimal_result result = decimal_add(old, BYTES("0"), x->arena, &value);
    if (result == DECIMAL_OK)
        result = decimal_add(old, x->args[o->by_float], x->arena, &sum);
    if (result == DECIMAL_INVALID) {
        reply_error(x, "ERR value is not a valid float");
        return false;
    }
    if (result == DECIMAL_INFINITE) {
        reply_error(x, "ERR increment would produce NaN or Infinity");
        return false;
    }
    const uint32_t passed = passes(x, o->low, sum, -1)   ? o->low
                            : passes(x, o->high, sum, 1) ? o->high
                                                         : 0;
    out->is_refused = passed != 0 && !o->saturates;
    if (passed != 0 && o->saturates)
        decimal_add(x->args[passed], BYTES("0"), x->arena, &sum); /* finite: it was passed */
    out->value = out->is_refused ? value : sum;
    result = decimal_subtract(out->value, value, x->arena, &out->applied);
    if (result != DECIMAL_OK)
        reply_error(x, "ERR applied increment would overflow");
    return result == DECIMAL_OK;
}

/* --- the command ------------------------------------------------------------------------------ */

static void store(struct exec *x, struct object *key, const struct increx *o, struct bytes value,
                  uint64_t deadline)
{
    if (o->only_new && key->deadline != 0)
        deadline = 0;
    if (deadline != 0 && keyspace_is_past(x->keyspace, (int64_t)deadline)) {
        if (key->type != TYPE_NONE)
            delete_key(x, key);
        return;
    }
    const bool had_deadline = key->deadline != 0;
    if (key->type == TYPE_NONE)
        object_create(key, TYPE_STRING, o->by_float != 0 ? ENCODING_EMBSTR : ENCODING_INT);
    object_set_string(key, value);
    if (o->by_float != 0 && key->encoding == ENCODING_INT)
        key->encoding = ENCODING_EMBSTR;
    if (deadline != 0 || o->persists)
        object_set_deadline(key, deadline);
    changed(x, key, EVENT_STRING, o->by_float != 0 ? "incrbyfloat" : "incrby");
    if (deadline != 0 || (o->persists && had_deadline))
        key_event(x, EVENT_GENERIC, deadline != 0 ? "expire" : "persist", x->db, key->name);
}

static void reply_number(struct exec *x, const struct increx *o, struct bytes number)
{
    int64_t whole = 0;
    if (o->by_float != 0) {
        reply_decimal(x, number);
        return;
    }
    bytes_to_int64(number, &whole);
    reply_int64(x, whole);
}

/* INCREX key [BYINT n | BYFLOAT n] [LBOUND n] [UBOUND n] [SATURATE]
 * [EX s | PX ms | EXAT s | PXAT ms | PERSIST] [ENX] -> the value, and what was added */
static void increx(struct exec *x)
{
    struct increx o;
    struct whole w;
    struct outcome out = {0};
    struct object key;
    uint64_t deadline;
    if (!parse_words(x, &o) ||
        !(o.by_float != 0 ? parse_decimals(x, &o) : parse_whole(x, &o, &w)) ||
        !parse_expiry(x, &o, &deadline) || !open_key(x, 1, TYPE_STRING, &key))
        return;
    const struct bytes old = key.type == TYPE_NONE ? BYTES("0") : object_string_if_short(&key);
    const bool good = o.by_float != 0 ? add_decimals(x, &o, old, &out)
                                      : add_whole(x, &o, &w, old, &out);
    if (good && !out.is_refused)
        store(x, &key, &o, out.value, deadline);
    object_close(&key);
    if (good) {
        reply_array(x, 2);
        reply_number(x, &o, out.value);
        reply_number(x, &o, out.applied);
    }
}

const struct command counter_bounded_commands[] = {
    {.name = "increx", .run = increx, .arity = -2, .level = LEVEL,
     .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE)},
     .acl = ACL_STRING, .group = "string", .since = "8.8.0", .complexity = "O(1)",
     .summary = "Adds to a counter within bounds, and sets its expiry."},
    {.name = NULL},
};
