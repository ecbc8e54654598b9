/* rdb_file.c -- see rdb_file.h.
 *
 *     "REDIS0011"  { opcode ... | [expiry] type key value }  255 crc64:8 */

#include "import/rdb_file.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc64.h"
#include "base/encode.h"
#include "command/rdb_parts.h"

#define MAGIC_SIZE 9 /* "REDIS" and four digits, or "VALKEY" and three */
#define LIBRARY_SIZE_MAX (64 << 20)

/* --- values ----------------------------------------------------------------------------------- */

/* How the value of each type is laid out:
 *     S string   L length   D score as text   M value of a module   A element of an array
 *     8 E        so many bytes: 8, or 16 for an id of a stream
 *     *(...)     a length, and what is in the parentheses so many times
 * Streams: nodes, facts, groups of { name, facts, pending, consumers of { name, times, ids } }. */
static const char *const FORMS[] = {
    [RDB_STRING] = "S",
    [RDB_LIST] = "*(S)",
    [RDB_SET] = "*(S)",
    [RDB_ZSET] = "*(SD)",
    [RDB_HASH] = "*(SS)",
    [RDB_ZSET_2] = "*(S8)",
    [7] = "M",
    [RDB_HASH_ZIPMAP] = "S",
    [RDB_LIST_ZIPLIST] = "S",
    [RDB_SET_INTSET] = "S",
    [RDB_ZSET_ZIPLIST] = "S",
    [RDB_HASH_ZIPLIST] = "S",
    [RDB_LIST_QUICKLIST] = "*(S)",
    [RDB_STREAM] = "*(SS)LLL*(SLL*(E8L)*(S8*(E)))",
    [RDB_HASH_LISTPACK] = "S",
    [RDB_ZSET_LISTPACK] = "S",
    [RDB_LIST_QUICKLIST_2] = "*(LS)",
    [RDB_STREAM_2] = "*(SS)LLLLLLLL*(SLLL*(E8L)*(S8*(E)))",
    [RDB_SET_LISTPACK] = "S",
    [RDB_STREAM_3] = "*(SS)LLLLLLLL*(SLLL*(E8L)*(S88*(E)))",
    [RDB_HASH_VALKEY] = "*(SS8)",
    [RDB_HASH_TIMED] = "8*(LSS)",
    [RDB_HASH_TIMED_LISTPACK] = "8S",
    [RDB_STREAM_4] = "*(SS)LLLLLLLL*(SLLL*(E8L)*(S88*(E)))LL*(S*(SLL))LL",
    [RDB_STREAM_5] = "*(SS)LLLLLLLL*(SLLL*(E8L)*(S88*(E))*(E))LL*(S*(SLL))LL",
    [RDB_ARRAY] = "*A",
};

static bool read_length_from(struct input *in, uint8_t head, uint64_t *length)
{
    struct bytes rest;
    if (head < RDB_LENGTH_14) {
        *length = head;
        return true;
    }
    if (head >= RDB_NO_LENGTH)
        return input_fail(in, "no length stands here");
    const size_t size = head < RDB_LENGTH_32 ? 1 : head == RDB_LENGTH_32 ? 4 : 8;
    if (!input_read(in, size, &rest))
        return false;
    const uint8_t *data = bytes_data(rest);
    *length = size == 1   ? (uint64_t)(head & 0x3f) << 8 | *data
              : size == 4 ? get_be32(data)
                          : get_be64(data);
    return true;
}

static bool read_length(struct input *in, uint64_t *length)
{
    uint8_t head;
    return input_u8(in, &head) && read_length_from(in, head, length);
}

static bool skip_string(struct input *in)
{
    uint8_t head;
    uint64_t size, unpacked;
    if (!input_u8(in, &head))
        return false;
    switch (head) {
    case RDB_NO_LENGTH | RDB_INT8:
        return input_skip(in, 1);
    case RDB_NO_LENGTH | RDB_INT16:
        return input_skip(in, 2);
    case RDB_NO_LENGTH | RDB_INT32:
        return input_skip(in, 4);
    case RDB_NO_LENGTH | RDB_COMPRESSED:
        return read_length(in, &size) && read_length(in, &unpacked) && input_skip(in, size);
    default:
        return read_length_from(in, head, &size) && input_skip(in, size);
    }
}

static bool skip_text_score(struct input *in)
{
    uint8_t size;
    return input_u8(in, &size) && (size >= 253 || input_skip(in, size));
}

/* Since Redis 4 a module's value tells of what it is made: opcodes up to 0. */
static bool skip_module_value(struct input *in)
{
    uint64_t opcode, number;
    do {
        if (!read_length(in, &opcode))
            return false;
        const bool right = opcode == 0                  ? true
                           : opcode <= 2                ? read_length(in, &number)
                           : opcode == 3 || opcode == 4 ? input_skip(in, opcode == 3 ? 4 : 8)
                           : opcode == 5                ? skip_string(in)
                                                        : input_fail(in, "no module wrote this");
        if (!right)
            return false;
    } while (opcode != 0);
    return true;
}

/* count elements, each behind its distance from the one before: number, float or string. */
static bool skip_array(struct input *in, uint64_t count)
{
    uint64_t cursor, index;
    uint8_t kind;
    if (!read_length(in, &cursor) || (cursor != 0 && !read_length(in, &cursor)))
        return false;
    for (; count > 0; count--) {
        if (!read_length(in, &index) || !input_u8(in, &kind))
            return false;
        if (!(kind == 1 || kind == 2 ? input_skip(in, 8) : skip_string(in)))
            return false;
    }
    return true;
}

static const char *behind_group(const char *form)
{
    for (int depth = 0;; form++) {
        depth += *form == '(' ? 1 : *form == ')' ? -1 : 0;
        if (depth == 0)
            return form;
    }
}

/* Recursion ends with the parentheses of a form: three levels. */
static bool skip_form(struct input *in, const char *form)
{
    uint64_t count, number;
    bool right = true;
    for (; right && *form != '\0' && *form != ')'; form++) {
        switch (*form) {
        case 'S':
            right = skip_string(in);
            break;
        case 'L':
            right = read_length(in, &number);
            break;
        case 'D':
            right = skip_text_score(in);
            break;
        case '8':
            right = input_skip(in, 8);
            break;
        case 'E':
            right = input_skip(in, 16);
            break;
        case 'M':
            right = read_length(in, &number) && skip_module_value(in);
            break;
        default: /* '*' */
            right = read_length(in, &count);
            if (form[1] == 'A')
                return right && skip_array(in, count);
            for (; right && count > 0; count--)
                right = skip_form(in, form + 2);
            form = behind_group(form + 1);
        }
    }
    return right;
}

/* --- the file --------------------------------------------------------------------------------- */

struct rdb_file {
    struct input *in;
    const struct rdb_visitor *visitor;
    struct rdb_key key;
    unsigned version;
    struct buf name, payload, scratch;
};

/* A string as it is meant: packed ones unpacked, numbers as their digits. */
static bool read_string(struct rdb_file *f, struct buf *to)
{
    struct rdb_value value;
    const struct rdb_limits limits = {
        .level = RDB_LEVEL_NEWER, .elements_max = 1, .unpacked_max = LIBRARY_SIZE_MAX};
    struct arena arena;
    buf_reset(&f->scratch);
    buf_append_u8(&f->scratch, RDB_STRING);
    f->in->copy = &f->scratch;
    const bool right = skip_string(f->in);
    f->in->copy = NULL;
    if (!right)
        return false;
    rdb_put_footer(&f->scratch, 0);
    arena_init(&arena);
    const enum rdb_result result = rdb_read(buf_bytes(&f->scratch), &limits, &arena, &value);
    buf_reset(to);
    if (result == RDB_OK)
        buf_append_bytes(to, value.elements[0]);
    rdb_value_clear(&value);
    arena_clear(&arena);
    return result == RDB_OK || input_fail(f->in, "a string that cannot be unpacked");
}

/* The lowest version that has the type, so that older servers take what they know. */
static uint16_t version_for(uint8_t type)
{
    return type == RDB_HASH_VALKEY  ? RDB_VERSION_VALKEY
           : type >= RDB_STREAM_5   ? RDB_VERSION_RELEASED
           : type == RDB_STREAM_4   ? RDB_VERSION_PRODUCERS
           : type >= RDB_HASH_TIMED ? RDB_VERSION_TIMED
           : type > RDB_STREAM_2    ? 11
                                    : RDB_VERSION;
}

static const char *foreign_name(uint8_t type)
{
    const char *name = rdb_type_name(type);
    return name != NULL ? name : type <= 7 ? "a module's value" : "no type that this build knows";
}

static bool read_key(struct rdb_file *f, uint8_t type)
{
    struct rdb_key *k = &f->key;
    const bool is_known = type < ARRAY_COUNT(FORMS) && FORMS[type] != NULL &&
                          (type != RDB_HASH_VALKEY || f->version >= RDB_VERSION_VALKEY);
    if (!read_string(f, &f->name))
        return false;
    k->type = type;
    k->name = buf_bytes(&f->name);
    if (!is_known)
        return input_fail(f->in, "key '%.*s' has a value of type %u: %s",
                          (int)MIN(k->name.size, 64), (const char *)k->name.data, type,
                          foreign_name(type));
    buf_reset(&f->payload);
    buf_append_u8(&f->payload, type);
    f->in->copy = &f->payload;
    const bool right = skip_form(f->in, FORMS[type]);
    f->in->copy = NULL;
    if (!right)
        return false;
    const uint16_t version = version_for(type);
    buf_append_le16(&f->payload, version);
    buf_append_le64(&f->payload, crc64(buf_bytes(&f->payload)));
    k->payload = buf_bytes(&f->payload);
    const bool is_foreign = type == 7;
    const bool goes_on = is_foreign
                             ? f->visitor->left_out(f->visitor->context, k, foreign_name(type))
                             : f->visitor->key(f->visitor->context, k);
    k->expire_ms = 0;
    return goes_on;
}

static bool read_library(struct rdb_file *f)
{
    return read_string(f, &f->name) &&
           f->visitor->library(f->visitor->context, buf_bytes(&f->name));
}

static bool read_expiry(struct rdb_file *f, size_t size)
{
    struct bytes time;
    if (!input_read(f->in, size, &time))
        return false;
    f->key.expire_ms = size == 8 ? get_le64(time.data) : (uint64_t)get_le32(time.data) * 1000;
    return true;
}

static bool read_fact(struct rdb_file *f)
{
    int64_t db;
    if (!read_string(f, &f->name))
        return false;
    if (f->visitor->stream_db == NULL || !bytes_equal(buf_bytes(&f->name), BYTES("repl-stream-db")))
        return skip_string(f->in);
    if (!read_string(f, &f->name))
        return false;
    if (!bytes_to_int64(buf_bytes(&f->name), &db) || db < -1 || db > INT32_MAX)
        return input_fail(f->in, "no database has this number");
    *f->visitor->stream_db = (uint32_t)MAX(db, 0); /* -1: a SELECT comes first */
    return true;
}

static bool skip_slot_import(struct rdb_file *f)
{
    uint64_t number;
    if (f->version >= RDB_VERSION_VALKEY)
        return skip_form(f->in, "S*(LL)");
    if (!read_length(f->in, &number))
        return false;
    for (; number > 0; number--)
        if (!input_skip(f->in, 4) || !skip_module_value(f->in))
            return false;
    return true;
}

/* What stands between keys; *is_key: it is the type of one. */
static bool read_opcode(struct rdb_file *f, uint8_t opcode, bool *is_key)
{
    uint64_t db;
    switch (opcode) {
    case RDB_OPCODE_SELECT:
        if (!read_length(f->in, &db))
            return false;
        f->key.db = (uint32_t)db;
        return db <= INT32_MAX || input_fail(f->in, "no database has this number");
    case RDB_OPCODE_EXPIRE_MS:
        return read_expiry(f, 8);
    case RDB_OPCODE_EXPIRE_S:
        return read_expiry(f, 4);
    case RDB_LIBRARY:
        return read_library(f);
    case RDB_OPCODE_AUX:
        return read_fact(f);
    case RDB_OPCODE_SIZES:
        return skip_form(f->in, "LL");
    case RDB_OPCODE_SLOT_INFO:
        return skip_form(f->in, "LLL");
    case RDB_OPCODE_IDLE:
        return skip_form(f->in, "L");
    case RDB_OPCODE_FREQUENCY:
        return input_skip(f->in, 1);
    case RDB_OPCODE_MODULE_AUX:
        return skip_form(f->in, "M");
    case RDB_OPCODE_SLOT_IMPORT:
        return skip_slot_import(f);
    default:
        *is_key = true;
        return true;
    }
}

static bool read_version(struct rdb_file *f)
{
    struct bytes magic;
    char digits[5] = {0};
    if (!input_read(f->in, MAGIC_SIZE, &magic))
        return false;
    const char *text = magic.data;
    const bool is_valkey = memcmp(text, "VALKEY", 6) == 0;
    if (!is_valkey && memcmp(text, "REDIS", 5) != 0)
        return input_fail(f->in, "this is no RDB file");
    memcpy(digits, text + (is_valkey ? 6 : 5), is_valkey ? 3 : 4);
    f->version = (unsigned)atoi(digits);
    return f->version > 0 || input_fail(f->in, "this is no RDB file");
}

bool rdb_is_next(struct input *in)
{
    const int first = input_peek(in);
    return first == 'R' || first == 'V';
}

/* Files of before version 5 end without a checksum; 0: the writer had them switched off. */
static bool read_end(struct rdb_file *f, uint64_t sum)
{
    struct bytes told;
    if (f->version < 5)
        return true;
    return input_read(f->in, 8, &told) &&
           (get_le64(told.data) == 0 || get_le64(told.data) == sum ||
            input_fail(f->in, "the checksum is wrong: something in it is damaged"));
}

bool rdb_file_read(struct input *in, const struct rdb_visitor *visitor)
{
    struct rdb_file f = {.in = in, .visitor = visitor};
    in->sum = 0;
    bool right = read_version(&f), at_end = false;
    while (right && !at_end) {
        uint8_t opcode;
        bool is_key = false;
        right = input_u8(in, &opcode);
        if (right && opcode == RDB_OPCODE_END)
            at_end = true;
        else if (right)
            right = read_opcode(&f, opcode, &is_key) && (!is_key || read_key(&f, opcode));
    }
    right = right && read_end(&f, in->sum);
    buf_clear(&f.name);
    buf_clear(&f.payload);
    buf_clear(&f.scratch);
    return right;
}
