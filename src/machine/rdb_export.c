/* rdb_export.c -- see rdb_export.h.
 *
 *     "REDIS0010" aux... library... { SELECT db sizes { [expiry] type key value } } END crc64 */

#include "machine/rdb_export.h"

#include "base/crc64.h"
#include "base/encode.h"
#include "command/rdb_parts.h"
#include "command/settings.h"
#include "keyspace/object.h"

#define LIBRARY_NUMBER_SIZE 8 /* in front of the source in the row of a library */

struct export
{
    struct keyspace *k;
    const struct rdb_sink *sink;
    struct settings settings;
    struct buf out;
    uint64_t sum, keys;
    bool timed; /* fields of some hash have deadlines */
    bool is_stopped; /* by the sink */
};

static bool pass_on(struct export *x)
{
    const struct bytes piece = buf_bytes(&x->out);
    x->sum = crc64_add(x->sum, piece);
    const bool goes_on = x->sink->write(x->sink->context, piece);
    buf_reset(&x->out);
    return goes_on;
}

static bool drain(void *context)
{
    struct export *x = context;
    if (!x->is_stopped && x->sink->is_wanted != NULL)
        x->is_stopped = !x->sink->is_wanted(x->sink->context);
    if (!x->is_stopped && x->out.size >= RDB_EXPORT_PIECE)
        x->is_stopped = !pass_on(x);
    return !x->is_stopped;
}

static void put_aux(struct export *x, const char *name, struct bytes value)
{
    buf_append_u8(&x->out, RDB_OPCODE_AUX);
    rdb_put_string(&x->out, bytes_from_string(name));
    rdb_put_string(&x->out, value);
}

static void put_head(struct export *x)
{
    for (uint32_t db = 0; db < keyspace_database_count(x->k); db++)
        x->timed = x->timed || keyspace_timed(x->k, db) > 0;
    buf_printf(&x->out, "REDIS%04d", x->timed ? RDB_VERSION_TIMED : RDB_VERSION);
    put_aux(x, "redis-bits", BYTES("64"));
}

bool rdb_export_wrote(struct bytes head)
{
    static const char first[] = "\xFA\x0Aredis-bits"; /* behind REDIS and four digits */
    return head.size == RDB_EXPORT_HEAD_SIZE && memcmp(head.data, "REDIS", 5) == 0 &&
           memcmp(bytes_data(head) + 9, first, sizeof(first) - 1) == 0;
}

void rdb_export_each_library(struct keyspace *k, void (*take)(void *context, struct bytes source),
                             void *context)
{
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_cursor_open(keyspace_cache(k), &cursor, BYTES("Fl"), BYTES("Fm"), FORWARD);
    while (cache_cursor_next(&cursor, &key, &value))
        take(context, bytes_from(value, LIBRARY_NUMBER_SIZE));
    cache_cursor_close(&cursor);
}

struct bytes rdb_export_functions_mark(struct keyspace *k)
{
    struct bytes row;
    return keyspace_system_get(k, BYTES("functions"), &row) ? row : BYTES_NONE;
}

static void put_library(void *context, struct bytes source)
{
    rdb_put_library(context, source);
}

static void put_libraries(struct export *x)
{
    rdb_export_each_library(x->k, put_library, &x->out);
}

static void put_key(struct export *x, const struct key_cursor *cursor, struct bytes name)
{
    struct object o;
    if (object_open_walked(cursor, name, &o)) {
        if (o.deadline > 0) {
            buf_append_u8(&x->out, RDB_OPCODE_EXPIRE_MS);
            buf_append_le64(&x->out, o.deadline);
        }
        rdb_put_object(&o, &x->settings, x->timed, &(struct rdb_target){&x->out, name, drain, x});
        x->keys++;
    }
    object_close(&o);
}

static bool put_database(struct export *x, uint32_t db)
{
    struct key_cursor cursor;
    struct bytes name;
    uint64_t position;
    enum type type;
    if (keyspace_size(x->k, db) == 0)
        return true;
    buf_append_u8(&x->out, RDB_OPCODE_SELECT);
    rdb_put_length(&x->out, db);
    buf_append_u8(&x->out, RDB_OPCODE_SIZES);
    rdb_put_length(&x->out, keyspace_size(x->k, db));
    rdb_put_length(&x->out, keyspace_expires(x->k, db));
    keyspace_walk(x->k, &cursor, db, 0);
    while (drain(x) && key_cursor_next(&cursor, &name, &position, &type)) {
        put_key(x, &cursor, name);
        cache_turn(keyspace_cache(x->k)); /* until then it keeps the rows that were looked up */
    }
    key_cursor_close(&cursor);
    return !x->is_stopped;
}

static bool put_end(struct export *x)
{
    buf_append_u8(&x->out, RDB_OPCODE_END);
    const uint64_t sum = crc64_add(x->sum, buf_bytes(&x->out));
    buf_append_le64(&x->out, sum);
    return pass_on(x);
}

bool rdb_export(struct keyspace *k, const struct rdb_sink *sink, uint64_t *keys)
{
    struct export x = {.k = k, .sink = sink};
    bool goes_on = true;
    settings_init(&x.settings);
    settings_refresh(&x.settings, k);
    keyspace_read_begin(k, keyspace_applied(k).clock_ms);
    put_head(&x);
    put_libraries(&x);
    for (uint32_t db = 0; goes_on && db < keyspace_database_count(k); db++)
        goes_on = put_database(&x, db);
    keyspace_read_end(k);
    goes_on = goes_on && put_end(&x);
    *keys = x.keys;
    buf_clear(&x.out);
    return goes_on;
}

void rdb_export_libraries(struct keyspace *k, const struct rdb_sink *sink)
{
    struct export x = {.k = k, .sink = sink};
    buf_printf(&x.out, "REDIS%04d", RDB_VERSION);
    put_libraries(&x);
    put_end(&x);
    buf_clear(&x.out);
}
