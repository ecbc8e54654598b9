/* rdb_forms.c -- see rdb_forms.h. */

#include "import/rdb_forms.h"

#include "base/crc64.h"
#include "base/encode.h"
#include "command/rdb_parts.h"

/* With Redis's default settings a node has 8 KiB in a list, and 100 entries in a stream. */
#define LIST_NODES 16
#define STREAM_NODES 32
#define UNPACKED_MAX (64 << 20) /* of a name, a library or a listpack that is read */
#define COUNTED_HEAD_MAX 17     /* bytes of a head and its count */

/* A stream's tail: facts, groups of { name, facts, pending, consumers of { name, times, ids } }. */
static const struct form FORMS[] = {
    [RDB_STRING] = {.head = "S"},
    [RDB_LIST] = {"", "", "S", "", PIECE_ELEMENTS},
    [RDB_SET] = {"", "", "S", "", PIECE_ELEMENTS},
    [RDB_ZSET] = {"", "", "SD", "", PIECE_ELEMENTS},
    [RDB_HASH] = {"", "", "SS", "", PIECE_ELEMENTS},
    [RDB_ZSET_2] = {"", "", "S8", "", PIECE_ELEMENTS},
    [FORM_MODULE] = {.head = "LM"},
    [RDB_HASH_ZIPMAP] = {.head = "S"},
    [RDB_LIST_ZIPLIST] = {.head = "S"},
    [RDB_SET_INTSET] = {.head = "S"},
    [RDB_ZSET_ZIPLIST] = {.head = "S"},
    [RDB_HASH_ZIPLIST] = {.head = "S"},
    [RDB_LIST_QUICKLIST] = {"", "", "S", "", LIST_NODES},
    [RDB_STREAM] = {"", "", "SS", "LLL*(SLL*(E8L)*(S8*(E)))", STREAM_NODES},
    [RDB_HASH_LISTPACK] = {.head = "S"},
    [RDB_ZSET_LISTPACK] = {.head = "S"},
    [RDB_LIST_QUICKLIST_2] = {"", "", "LS", "", LIST_NODES},
    [RDB_STREAM_2] = {"", "", "SS", "LLLLLLLL*(SLLL*(E8L)*(S8*(E)))", STREAM_NODES},
    [RDB_SET_LISTPACK] = {.head = "S"},
    [RDB_STREAM_3] = {"", "", "SS", "LLLLLLLL*(SLLL*(E8L)*(S88*(E)))", STREAM_NODES},
    [RDB_HASH_VALKEY] = {"", "", "SS8", "", PIECE_ELEMENTS},
    [RDB_HASH_TIMED] = {"8", "", "LSS", "", PIECE_ELEMENTS},
    [RDB_HASH_TIMED_LISTPACK] = {.head = "8S"},
    [RDB_STREAM_4] = {"", "", "SS", "LLLLLLLL*(SLLL*(E8L)*(S88*(E)))LL*(S*(SLL))LL", STREAM_NODES},
    [RDB_STREAM_5] = {"", "", "SS", "LLLLLLLL*(SLLL*(E8L)*(S88*(E))*(E))LL*(S*(SLL))LL",
                      STREAM_NODES},
    [RDB_ARRAY] = {"", "C", "LA", "", PIECE_ELEMENTS},
};

const struct form *form_of(uint8_t type)
{
    return type < ARRAY_COUNT(FORMS) && FORMS[type].head != NULL ? &FORMS[type] : NULL;
}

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

bool form_read_length(struct input *in, uint64_t *length)
{
    uint8_t head;
    return input_u8(in, &head) && read_length_from(in, head, length);
}

static bool skip_string(struct input *in)
{
    uint8_t head;
    uint64_t size = 0, unpacked = 0;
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
        if (!form_read_length(in, &size) || !form_read_length(in, &unpacked))
            return false;
        in->saved += unpacked - MIN(size, unpacked);
        return input_skip(in, size);
    default:
        return read_length_from(in, head, &size) && input_skip(in, size);
    }
}

bool form_decode(struct input *in, uint8_t type,
                 bool (*take)(void *context, const struct rdb_value *value), void *context)
{
    struct rdb_value value;
    const struct rdb_limits limits = {
        .level = RDB_LEVEL_NEWER, .elements_max = UINT64_MAX, .unpacked_max = UNPACKED_MAX};
    struct arena arena;
    struct buf payload = {0};
    buf_append_u8(&payload, type);
    in->copy = &payload;
    const bool is_there = skip_string(in);
    in->copy = NULL;
    arena_init(&arena);
    const enum rdb_result result = rdb_read(form_seal(&payload), &limits, &arena, &value);
    const bool right = is_there && result == RDB_OK && take(context, &value);
    rdb_value_clear(&value);
    arena_clear(&arena);
    buf_clear(&payload);
    return right || input_fail(in, "a string that cannot be unpacked");
}

static bool skip_text_score(struct input *in)
{
    uint8_t size;
    return input_u8(in, &size) && (size >= 253 || input_skip(in, size));
}

/* Since Redis 4 a module's value tells of what it is made: opcodes up to 0. */
static bool skip_module_value(struct input *in)
{
    uint64_t opcode = 0, number;
    do {
        if (!form_read_length(in, &opcode))
            return false;
        const bool right = opcode == 0                  ? true
                           : opcode <= 2                ? form_read_length(in, &number)
                           : opcode == 3 || opcode == 4 ? input_skip(in, opcode == 3 ? 4 : 8)
                           : opcode == 5                ? skip_string(in)
                                                        : input_fail(in, "no module wrote this");
        if (!right)
            return false;
    } while (opcode != 0);
    return true;
}

/* A number, a float or a string. */
static bool skip_array_value(struct input *in)
{
    uint8_t kind;
    return input_u8(in, &kind) && (kind == 1 || kind == 2 ? input_skip(in, 8) : skip_string(in));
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
bool form_skip(struct input *in, const char *form)
{
    uint64_t count = 0, number = 0;
    bool right = true;
    for (; right && *form != '\0' && *form != ')'; form++) {
        switch (*form) {
        case 'S':
            right = skip_string(in);
            break;
        case 'L':
            right = form_read_length(in, &number);
            break;
        case 'D':
            right = skip_text_score(in);
            break;
        case '4':
        case '8':
            right = input_skip(in, *form == '4' ? 4 : 8);
            break;
        case 'E':
            right = input_skip(in, 16);
            break;
        case 'M':
            right = skip_module_value(in);
            break;
        case 'A':
            right = skip_array_value(in);
            break;
        case 'C':
            right = form_read_length(in, &number) && (number == 0 || form_read_length(in, &number));
            break;
        default: /* '*' */
            right = form_read_length(in, &count);
            for (; right && count > 0; count--)
                right = form_skip(in, form + 2);
            form = behind_group(form + 1);
        }
    }
    return right;
}

bool form_skip_value(struct input *in, const struct form *form)
{
    uint64_t count = 0;
    if (form->item == NULL)
        return form_skip(in, form->head);
    bool right =
        form_skip(in, form->head) && form_read_length(in, &count) && form_skip(in, form->counted);
    for (; right && count > 0; count--)
        right = form_skip(in, form->item);
    return right && form_skip(in, form->tail);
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

/* The last node of a list or stream is left out: it may hold a single element. */
uint64_t form_elements(struct bytes payload)
{
    const struct form *form = form_of(*bytes_data(payload));
    struct input in;
    uint64_t count = 0;
    if (form == NULL || form->item == NULL)
        return 0;
    input_attach(&in, -1, "a value");
    buf_append(&in.ahead, bytes_data(payload) + 1, MIN(payload.size - 1, COUNTED_HEAD_MAX));
    const bool has_items = form_skip(&in, form->head) && form_read_length(&in, &count) && count > 0;
    input_close(&in);
    return has_items ? MIN(count - 1, payload.size) * (PIECE_ELEMENTS / form->piece_items) : 0;
}

struct bytes form_seal(struct buf *payload)
{
    buf_append_le16(payload, version_for(*buf_data(payload)));
    buf_append_le64(payload, crc64(buf_bytes(payload)));
    return buf_bytes(payload);
}
