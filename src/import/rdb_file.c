/* rdb_file.c -- see rdb_file.h.
 *
 *     "REDIS0011"  { opcode ... | [expiry] type key value }  255 crc64:8 */

#include "import/rdb_file.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/encode.h"
#include "command/rdb_parts.h"
#include "import/rdb_forms.h"
#include "import/rdb_pieces.h"
#include "import/rdb_templates.h"

#define MAGIC_SIZE 9   /* "REDIS" and four digits, or "VALKEY" and three */
#define OPCODE_MIN 128 /* types count up from 0, opcodes down from 255 */

struct rdb_file {
    struct input *in;
    const struct rdb_visitor *visitor;
    struct rdb_key key;
    unsigned version;
    struct buf name, payload;
    struct templates templates;
};

static bool take_string(void *to, const struct rdb_value *value)
{
    buf_set(to, value->elements[0]);
    return true;
}

/* A string as it is meant: packed ones unpacked, numbers as their digits. */
static bool read_string(struct rdb_file *f, struct buf *to)
{
    return form_decode(f->in, RDB_STRING, take_string, to);
}

static const char *foreign_name(uint8_t type)
{
    const char *name = rdb_type_name(type);
    return name != NULL ? name : type <= 7 ? FORM_MODULE_NAME : "no type that this build knows";
}

static bool read_with_template(struct rdb_file *f)
{
    struct rdb_key *k = &f->key;
    if (!template_read_hash(&f->templates, f->in, k->type, &f->payload))
        return false;
    if (f->visitor->key == NULL)
        return true;
    k->type = RDB_HASH;
    k->payload = form_seal(&f->payload);
    return pieces_of_dump(k, f->visitor);
}

static bool read_key(struct rdb_file *f, uint8_t type)
{
    struct rdb_key *k = &f->key;
    const bool is_known = form_of(type) != NULL &&
                          (type != RDB_HASH_VALKEY || f->version >= RDB_VERSION_VALKEY);
    if (!read_string(f, &f->name))
        return false;
    k->type = type;
    k->name = buf_bytes(&f->name);
    if (!is_known && !template_is_type(type))
        return input_fail(f->in, "key '%.*s' has a value of type %u: %s",
                          (int)MIN(k->name.size, 64), (const char *)k->name.data, type,
                          foreign_name(type));
    bool goes_on;
    if (template_is_type(type))
        goes_on = read_with_template(f);
    else if (f->visitor->key == NULL)
        goes_on = form_skip_value(f->in, form_of(type));
    else if (type == FORM_MODULE)
        goes_on = form_skip_value(f->in, form_of(type)) &&
                  f->visitor->left_out(f->visitor->context, k, foreign_name(type));
    else
        goes_on = pieces_read(f->in, k, &f->payload, f->visitor);
    k->expire_ms = 0;
    return goes_on;
}

static bool read_library(struct rdb_file *f)
{
    return read_string(f, &f->name) &&
           (f->visitor->library == NULL ||
            f->visitor->library(f->visitor->context, buf_bytes(&f->name)));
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
        return form_skip(f->in, "S");
    if (!read_string(f, &f->name))
        return false;
    if (!bytes_to_int64(buf_bytes(&f->name), &db) || db < -1 || db > INT32_MAX)
        return input_fail(f->in, "no database has this number");
    *f->visitor->stream_db = (uint32_t)MAX(db, 0); /* -1: a SELECT comes first */
    return true;
}

/* What stands between keys; *is_key: it is the type of one. */
static bool read_opcode(struct rdb_file *f, uint8_t opcode, bool *is_key)
{
    uint64_t db;
    switch (opcode) {
    case RDB_OPCODE_SELECT:
        if (!form_read_length(f->in, &db))
            return false;
        f->key.db = (uint32_t)db;
        return db <= INT32_MAX || input_fail(f->in, "no database has this number");
    case RDB_OPCODE_EXPIRE_MS:
        return read_expiry(f, 8);
    case RDB_OPCODE_EXPIRE_S:
        return read_expiry(f, 4);
    case RDB_LIBRARY:
        return read_library(f);
    case RDB_OPCODE_TEMPLATE:
        return templates_read(&f->templates, f->in);
    case RDB_OPCODE_AUX:
        return read_fact(f);
    case RDB_OPCODE_SIZES:
        return form_skip(f->in, "LL");
    case RDB_OPCODE_SLOT_INFO:
        return form_skip(f->in, "LLL");
    case RDB_OPCODE_IDLE:
        return form_skip(f->in, "L");
    case RDB_OPCODE_FREQUENCY:
        return input_skip(f->in, 1);
    case RDB_OPCODE_MODULE_AUX:
        return form_skip(f->in, "LM");
    case RDB_OPCODE_SLOT_IMPORT:
        return form_skip(f->in, f->version >= RDB_VERSION_VALKEY ? "S*(LL)" : FORM_KEY_META);
    default:
        *is_key = true;
        return opcode < OPCODE_MIN ||
               input_fail(f->in, "opcode %u of RDB version %u is unknown: the data is damaged, or "
                          "of a newer server (try avow-import --scan)", opcode, f->version);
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

bool rdb_key_is_due(const struct rdb_key *key)
{
    return key->expire_ms != 0 && key->expire_ms <= clock_wall_ms();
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
    templates_init(&f.templates);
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
    templates_clear(&f.templates);
    return right;
}
