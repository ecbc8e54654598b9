/* object_rows.c -- ordered maps as rows of their own:
 *
 *     "I" version space [hash:8] subkey -> value        hash: 52 bits, of fields and members only
 *
 * A zset's members and scores are kept in step here, each member has its score's row; and so are a
 * hash's fields that have deadlines and the order in which they are due. */

#include "keyspace/object_rows.h"

#include "keyspace/object_run.h"

/* An object up to here is walked in rows that are kept together (cache_cursor_expect_few). */
#define SMALL_COUNT 512
#define SMALL_BYTES ((uint64_t)32 << 10)
#define CHUNKS_LOOKED_AT 8 /* of a string, to tell whether it is in memory */
#define QUEUE_BYTES_MIN ((uint64_t)256 << 10) /* a smaller one is not worth a reader */
#define LOADED_MIN 8       /* rows: fewer are looked up as fast as a walk begins */

/* The row's key, in memory of the keyspace that holds until the next call. */
static struct bytes key_in(struct keyspace *k, uint64_t version, uint8_t space, struct bytes subkey)
{
    struct buf *key = &k->item_key;
    buf_reset(key);
    uint8_t *to = buf_reserve(key, ITEM_KEY_SUBKEY + ITEM_HASH_SIZE);
    item_key(to, version, space);
    size_t size = ITEM_KEY_SUBKEY;
    if (space_is_hashed(space)) {
        put_be64(to + size, item_hash(k->hash_key, subkey));
        size += ITEM_HASH_SIZE;
    }
    buf_commit(key, size);
    buf_append_bytes(key, subkey);
    return buf_bytes(key);
}

struct bytes rows_key(struct object *o, uint8_t space, struct bytes subkey)
{
    return key_in(o->keyspace, o->version, space, subkey);
}

static void ask_for_score(struct keyspace *k, uint64_t version, uint64_t order, struct bytes member)
{
    buf_reset(&k->scratch);
    buf_append_be64(&k->scratch, order);
    buf_append_bytes(&k->scratch, member);
    cache_ask(k->cache, key_in(k, version, SPACE_SCORE, buf_bytes(&k->scratch)));
}

static bool guess_meta(struct keyspace *k, uint32_t asked, struct meta *meta)
{
    struct bytes key, row;
    return cache_guess(k->cache, asked, &key, &row) && key.size >= META_KEY_NAME &&
           meta_parse(key, row, meta);
}

bool keyspace_seems_in_rows(struct keyspace *k, uint32_t asked)
{
    struct meta meta;
    return guess_meta(k, asked, &meta) && meta.version != 0;
}

bool keyspace_ask_element(struct keyspace *k, struct bytes element, const double *score,
                          uint32_t *asked)
{
    struct meta meta;
    if (!guess_meta(k, *asked, &meta) || meta.version == 0)
        return false;
    const uint8_t space = meta.type == TYPE_HASH ? SPACE_FIELD : SPACE_MEMBER;
    if (meta.type == TYPE_ZSET && score != NULL)
        ask_for_score(k, meta.version, score_to_order(*score), element);
    *asked = cache_ask(k->cache, key_in(k, meta.version, space, element));
    return true;
}

void keyspace_ask_old_score(struct keyspace *k, struct bytes member, uint32_t asked)
{
    struct bytes key, score;
    if (cache_guess(k->cache, asked, &key, &score) && key.size >= ITEM_KEY_SUBKEY &&
        score.size == SCORE_SIZE)
        ask_for_score(k, get_be64(bytes_data(key) + 1), get_be64(score.data), member);
}

/* Who is told may bring it at once. */
static bool tell_if_lacking(const struct keyspace *k, struct bytes key,
                            const struct missing_rows *missing)
{
    const bool lacks = cache_lacks(k->cache, key);
    if (lacks)
        missing->tell(missing->context, key);
    return lacks;
}

bool rows_tell_missing(struct object *o, uint8_t space, struct bytes subkey,
                       const struct missing_rows *missing)
{
    return tell_if_lacking(o->keyspace, rows_key(o, space, subkey), missing);
}

static bool peek_in_rows(const struct keyspace *k, struct bytes key, struct meta *meta)
{
    struct bytes row;
    return cache_peek(k->cache, key, &row) && meta_parse(key, row, meta) && meta->version != 0;
}

struct object_extent object_peek_extent(struct keyspace *k, uint32_t db, struct bytes name)
{
    const struct bytes key = keyspace_row_key(k, db, name);
    struct bytes row;
    struct meta meta;
    if (!cache_peek(k->cache, key, &row) || !meta_parse(key, row, &meta))
        return (struct object_extent){};
    if (meta.type != TYPE_STRING)
        return (struct object_extent){meta.version == 0 ? 0 : meta.size_bytes, meta.count, false};
    const uint64_t size = meta.version == 0 ? meta.payload.size : meta.count;
    return (struct object_extent){size, size, true};
}

void keyspace_tell_missing(struct keyspace *k, uint32_t number, struct bytes name,
                           struct element_names elements, const struct missing_rows *missing)
{
    const struct bytes key = keyspace_row_key_in(k, number, name);
    struct meta meta;
    tell_if_lacking(k, key, missing);
    if (elements.count == 0 || !peek_in_rows(k, key, &meta))
        return;
    const uint8_t space = meta.type == TYPE_HASH ? SPACE_FIELD : SPACE_MEMBER;
    const bool is_timed = meta.type == TYPE_HASH && meta.fields.size > 0;
    for (size_t i = 0; i < elements.count; i++) {
        const struct bytes element = elements.first[i * elements.step];
        tell_if_lacking(k, key_in(k, meta.version, space, element), missing);
        if (is_timed && elements.with_deadlines)
            tell_if_lacking(k, key_in(k, meta.version, SPACE_DEADLINE, element), missing);
    }
}

static void tell_nobody(void *context, struct bytes key)
{
    (void)context;
    (void)key;
}

bool object_probe_begin(struct keyspace *k, uint32_t db, struct bytes name,
                        const struct missing_rows *missing, struct object *o)
{
    static const struct missing_rows nobody = {.tell = tell_nobody};
    struct meta meta;
    CHECK(k->probe == NULL);
    if (!peek_in_rows(k, keyspace_row_key(k, db, name), &meta))
        return false;
    object_open_due(k, db, name, o);
    k->probe = missing != NULL ? missing : &nobody;
    return true;
}

void object_probe_end(struct object *o)
{
    o->keyspace->probe = NULL;
    object_close(o);
}

bool object_peek(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value)
{
    CHECK(o->keyspace->probe != NULL);
    return cache_peek(o->keyspace->cache, rows_key(o, space, subkey), value);
}

bool object_lacks(struct object *o, uint8_t space, struct bytes subkey)
{
    CHECK(o->keyspace->probe != NULL);
    return cache_lacks(o->keyspace->cache, rows_key(o, space, subkey));
}

bool keyspace_lacks(struct keyspace *k, uint32_t db, struct bytes name)
{
    return cache_lacks(k->cache, keyspace_row_key(k, db, name));
}

static bool lacks_chunks(struct keyspace *k, const struct meta *string)
{
    const uint64_t chunks = (string->count + CHUNK_SIZE - 1) / CHUNK_SIZE;
    for (uint64_t chunk = 0; chunk < chunks; chunk += chunks / CHUNKS_LOOKED_AT + 1) {
        uint8_t number[4];
        put_be32(number, (uint32_t)chunk);
        if (cache_lacks(k->cache, key_in(k, string->version, SPACE_CHUNK, bytes_of(number, 4))))
            return true;
    }
    return false;
}

/* As peek_in_rows(), but it reads the store. The key's command is not to do that again. */
static bool read_in_rows(struct keyspace *k, struct bytes key, struct meta *meta)
{
    struct bytes row;
    if (cache_get(k->cache, key, &row))
        return meta_parse(key, row, meta) && meta->version != 0;
    cache_keep_absence(k->cache, key);
    return false;
}

enum heeded_gaps {
    GAPS_NONE,
    GAPS_OF_READS, /* not those of a stream's groups */
    GAPS_ALL,
};

static bool items_may_be_cold(struct keyspace *k, const struct meta *meta, enum heeded_gaps gaps)
{
    const bool is_stream = meta->type == TYPE_STREAM;
    const uint8_t space = is_stream ? SPACE_ENTRY : space_of_type((enum type)meta->type);
    uint8_t bounds[2][ITEM_KEY_SUBKEY];
    const struct bytes lower = bytes_of(bounds[0], ITEM_KEY_SUBKEY);
    const struct bytes upper = bytes_of(bounds[1], ITEM_KEY_SUBKEY);
    item_key(bounds[0], meta->version, space);
    item_key(bounds[1], meta->version, (uint8_t)(space + 1));
    if (!cache_walk_reads_store(k->cache, lower, upper))
        return false;
    if (!is_stream || gaps == GAPS_ALL) {
        item_key(bounds[0], meta->version, 0);
        item_key(bounds[1], meta->version, UINT8_MAX);
    }
    return gaps == GAPS_NONE || !cache_has_gaps(k->cache, lower, upper);
}

bool keyspace_walk_may_be_cold(struct keyspace *k, uint32_t db, struct bytes name)
{
    struct meta meta;
    if (!read_in_rows(k, keyspace_row_key(k, db, name), &meta))
        return false;
    return meta.type == TYPE_STRING ? lacks_chunks(k, &meta)
                                    : items_may_be_cold(k, &meta, GAPS_OF_READS);
}

bool keyspace_write_may_be_cold(struct keyspace *k, uint32_t db, struct bytes name,
                                uint64_t bytes_max)
{
    const struct bytes key = keyspace_row_key(k, db, name);
    struct meta meta;
    return read_in_rows(k, key, &meta) && meta.type != TYPE_STRING &&
           meta.size_bytes <= bytes_max && !cache_is_dirty(k->cache, key) &&
           items_may_be_cold(k, &meta, GAPS_ALL);
}

bool keyspace_old_rows_may_be_cold(struct keyspace *k, uint32_t db, struct bytes name,
                                   bool knows_start)
{
    struct meta meta;
    return read_in_rows(k, keyspace_row_key(k, db, name), &meta) && meta.type != TYPE_STRING &&
           items_may_be_cold(k, &meta, knows_start ? GAPS_NONE : GAPS_ALL);
}

void rows_ask(struct object *o, uint8_t space, struct bytes subkey)
{
    cache_ask(o->keyspace->cache, rows_key(o, space, subkey));
}

bool item_get(struct keyspace *k, struct bytes key, struct bytes *value)
{
    if (k->probe == NULL)
        return cache_get(k->cache, key, value);
    tell_if_lacking(k, key, k->probe);
    *value = BYTES_NONE;
    return cache_peek(k->cache, key, value);
}

bool rows_get(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value)
{
    return item_get(o->keyspace, rows_key(o, space, subkey), value);
}

bool item_glance(struct keyspace *k, struct bytes key, struct bytes *value)
{
    return k->probe == NULL ? cache_glance(k->cache, key, value) : item_get(k, key, value);
}

bool rows_glance(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value)
{
    return item_glance(o->keyspace, rows_key(o, space, subkey), value);
}

static void know(struct object *o, uint8_t space, struct bytes subkey, const struct bytes *value)
{
    if (o->keyspace->savepoint_count > 0)
        cache_know(o->keyspace->cache, rows_key(o, space, subkey), value);
}

/* The space in which (value, subkey) follows a row of space; 0: none does. */
static uint8_t following(const struct object *o, uint8_t space)
{
    if (o->type == TYPE_ZSET && space == SPACE_MEMBER)
        return SPACE_SCORE;
    return o->type == TYPE_HASH && space == SPACE_DEADLINE ? SPACE_DUE : 0;
}

static void follow(struct object *o, uint8_t space, struct bytes value, struct bytes subkey,
                   bool put)
{
    CHECK(value.size == SCORE_SIZE);
    struct buf *joined = &o->keyspace->scratch;
    buf_reset(joined);
    buf_append_bytes(joined, value);
    buf_append_bytes(joined, subkey);
    know(o, space, buf_bytes(joined), put ? NULL : &BYTES_NONE);
    const struct bytes key = rows_key(o, space, buf_bytes(joined));
    if (put)
        keyspace_row_put(o->keyspace, key, BYTES_NONE);
    else
        keyspace_row_del(o->keyspace, key);
    if (space != SPACE_SCORE)
        return;
    if (put)
        fences_put(o, buf_bytes(joined));
    else
        fences_del(o, buf_bytes(joined));
}

void rows_put_plain(struct object *o, uint8_t space, struct bytes subkey, struct bytes value)
{
    keyspace_row_put(o->keyspace, rows_key(o, space, subkey), value);
}

void rows_del_plain(struct object *o, uint8_t space, struct bytes subkey)
{
    keyspace_row_del(o->keyspace, rows_key(o, space, subkey));
}

/* old: the row that is there, NULL: none is. */
static void put_row(struct object *o, uint8_t space, struct bytes subkey, struct bytes value,
                    const struct bytes *old)
{
    const uint8_t follower = following(o, space);
    if (old != NULL)
        o->items_bytes -= old->size;
    else
        o->items_bytes += subkey.size + ROW_OVERHEAD_LOGICAL;
    o->items_bytes += value.size;
    o->count += old == NULL && space_is_counted(space);
    if (follower != 0) {
        if (old != NULL)
            follow(o, follower, *old, subkey, false);
        follow(o, follower, value, subkey, true);
    }
    keyspace_row_put(o->keyspace, rows_key(o, space, subkey), value);
}

bool rows_put(struct object *o, uint8_t space, struct bytes subkey, struct bytes value)
{
    struct bytes old;
    const bool is_there = rows_get(o, space, subkey, &old);
    o->dirty = true;
    if (!is_there || !bytes_equal(old, value)) /* SADD of a member, HSET of the same */
        put_row(o, space, subkey, value, is_there ? &old : NULL);
    return !is_there;
}

void rows_put_new(struct object *o, uint8_t space, struct bytes subkey, struct bytes value)
{
    know(o, space, subkey, NULL);
    o->dirty = true;
    put_row(o, space, subkey, value, NULL);
}

/* value: that of the row, which is there. */
static void del_row(struct object *o, uint8_t space, struct bytes subkey, struct bytes value)
{
    o->dirty = true;
    o->items_bytes -= subkey.size + value.size + ROW_OVERHEAD_LOGICAL;
    o->count -= space_is_counted(space);
    if (following(o, space) != 0)
        follow(o, following(o, space), value, subkey, false);
    keyspace_row_del(o->keyspace, rows_key(o, space, subkey));
}

bool rows_del(struct object *o, uint8_t space, struct bytes subkey)
{
    struct bytes old;
    const bool is_there = rows_get(o, space, subkey, &old);
    if (is_there)
        del_row(o, space, subkey, old);
    return is_there;
}

struct bytes rows_know_member(struct object *zset, struct bytes scored)
{
    const struct bytes member = bytes_from(scored, SCORE_SIZE);
    const struct bytes score = bytes_of(scored.data, SCORE_SIZE);
    know(zset, SPACE_MEMBER, member, &score);
    return member;
}

void object_know_member(struct object *zset, struct bytes scored)
{
    struct cache *cache = zset->keyspace->cache;
    const struct bytes score = bytes_of(scored.data, SCORE_SIZE);
    if (!object_is_packed(zset) && !cache_has_all(cache) && cache_has_room(cache))
        cache_know(cache, rows_key(zset, SPACE_MEMBER, bytes_from(scored, SCORE_SIZE)), &score);
}

void rows_del_known(struct object *o, uint8_t space, struct bytes subkey, struct bytes value)
{
    know(o, space, subkey, &value);
    del_row(o, space, subkey, value);
}

void rows_spill(struct object *o)
{
    CHECK(o->version == 0);
    object_own_packed(o);
    const struct bytes image = o->packed;
    o->version = keyspace_next_version(o->keyspace);
    o->count = o->items_bytes = 0;
    size_t offset = 0;
    for (struct element e; packed_next(o, image, &offset, &e);) {
        if (o->type == TYPE_ZSET)
            rows_put(o, SPACE_MEMBER, bytes_from(e.subkey, SCORE_SIZE),
                     bytes_of(e.subkey.data, SCORE_SIZE));
        else
            rows_put(o, e.space, e.subkey, e.value);
    }
    o->packed = BYTES_NONE;
    o->packed_in_row = false;
    buf_reset(&o->scratch);
}

/* --- walks ----------------------------------------------------------------------------------- */

static void open_space(struct object *o, struct object_cursor *cursor)
{
    uint8_t lower[ITEM_KEY_SUBKEY], upper[ITEM_KEY_SUBKEY];
    item_key(lower, o->version, cursor->space);
    item_key(upper, o->version, (uint8_t)(cursor->space + 1));
    cache_cursor_open(o->keyspace->cache, &cursor->rows, bytes_of(lower, sizeof(lower)),
                      bytes_of(upper, sizeof(upper)), cursor->direction);
    if (o->count <= SMALL_COUNT && o->items_bytes <= SMALL_BYTES)
        cache_cursor_expect_few(&cursor->rows);
    else
        cache_cursor_expect_many(&cursor->rows);
}

void rows_seek(struct object *o, struct object_cursor *cursor, struct bytes from)
{
    open_space(o, cursor);
    if (from.size > 0)
        cache_cursor_seek(&cursor->rows, rows_key(o, cursor->space, from));
}

void rows_seek_hash(struct object *o, struct object_cursor *cursor, uint64_t hash)
{
    CHECK(space_is_hashed(cursor->space));
    open_space(o, cursor);
    uint8_t key[ITEM_KEY_SUBKEY + ITEM_HASH_SIZE];
    item_key(key, o->version, cursor->space);
    put_be64(key + ITEM_KEY_SUBKEY, hash);
    cache_cursor_seek(&cursor->rows, bytes_of(key, sizeof(key)));
}

uint64_t rows_place_hash(const struct object_cursor *cursor)
{
    CHECK(space_is_hashed(cursor->space));
    return get_be64(bytes_data(cursor->rows.place) + ITEM_KEY_SUBKEY);
}

bool rows_cursor_next(struct object_cursor *cursor, struct bytes *subkey, struct bytes *value)
{
    struct bytes key;
    if (!cache_cursor_next(&cursor->rows, &key, value))
        return false;
    size_t before = ITEM_KEY_SUBKEY;
    if (space_is_hashed(cursor->space)) {
        cursor->hash = get_be64(bytes_data(key) + before);
        before += ITEM_HASH_SIZE;
    }
    *subkey = bytes_from(key, before);
    return true;
}

static bool may_leap(const struct object_cursor *cursor)
{
    return !cursor->packed && !cursor->object->hides_due && cache_cursor_may_leap(&cursor->rows);
}

uint64_t object_leap_to(struct object_cursor *cursor, uint64_t count, struct bytes wanted)
{
    const uint64_t rows = may_leap(cursor) ? cache_cursor_leap_to(&cursor->rows, count, wanted) : 0;
    cursor->object->keyspace->touched += rows;
    return rows;
}

uint64_t object_leap(struct object_cursor *cursor, uint64_t count, struct bytes stop)
{
    struct object *o = cursor->object;
    if (!may_leap(cursor))
        return 0;
    const struct bytes key = stop.size == 0 ? stop : rows_key(o, cursor->space, stop);
    const uint64_t rows = cache_cursor_leap(&cursor->rows, count, key);
    o->keyspace->touched += rows;
    return rows;
}

/* Not by object_next(), which scripts pay for: nodes differ in what they have in memory. */
void object_load(struct object *o, uint8_t space, struct bytes from, enum direction direction,
                 uint64_t count)
{
    struct cache *cache = o->keyspace->cache;
    struct object_cursor cursor;
    struct bytes key, value;
    if (object_is_packed(o) || count < LOADED_MIN || !cache_lacks(cache, rows_key(o, space, from)))
        return;
    object_seek(o, &cursor, space, from, direction);
    for (; count > 0 && cache_cursor_next(&cursor.rows, &key, &value); count--)
        cache_take(cache, key, &value, cache_store_version(cache));
    object_cursor_close(&cursor);
}

/* --- queues ---------------------------------------------------------------------------------- */

void keyspace_watch_queues(struct keyspace *k, struct queue_watch watch)
{
    k->queue_watch = watch;
}

static bool is_watched(const struct object *o)
{
    return !object_is_packed(o) && o->items_bytes >= QUEUE_BYTES_MIN &&
           o->keyspace->queue_watch.tell != NULL && !cache_has_all(o->keyspace->cache);
}

static void tell_place(const struct object *o, uint8_t space, struct queue_place place)
{
    uint8_t lower[ITEM_KEY_SUBKEY], upper[ITEM_KEY_SUBKEY];
    item_key(lower, o->version, space);
    item_key(upper, o->version, (uint8_t)(space + 1));
    place.lower = bytes_of(lower, sizeof(lower));
    place.upper = bytes_of(upper, sizeof(upper));
    o->keyspace->queue_watch.tell(o->keyspace->queue_watch.context, &place);
}

void object_read_ahead(struct object *o, uint8_t space, struct bytes from, enum direction direction,
                       uint64_t consumer)
{
    if (!is_watched(o))
        return;
    const struct bytes key = rows_key(o, space, from);
    if (cache_lacks(o->keyspace->cache, key))
        tell_place(o, space,
                   (struct queue_place){.key = key, .direction = direction, .consumer = consumer});
}

void object_cursor_read_ahead(const struct object_cursor *cursor, uint64_t consumer)
{
    struct queue_place place = {.direction = cursor->direction, .consumer = consumer};
    if (!cursor->packed && is_watched(cursor->object) &&
        cache_cursor_stored_key(&cursor->rows, &place.key))
        tell_place(cursor->object, cursor->space, place);
}

/* --- whole versions -------------------------------------------------------------------------- */

uint64_t object_row_count(const struct object *o)
{
    if (o->version == 0)
        return 0;
    return o->type == TYPE_STRING ? o->count / 4096 + 1 : o->count;
}

void object_bury_rows(const struct object *o)
{
    grave_bury_version(o->keyspace, o->version, object_row_count(o),
                       grave_rows((uint8_t)o->type, o->count, o->items_bytes));
}

static void walk_all_rows(const struct object *o, struct cache_cursor *cursor)
{
    uint8_t lower[9], upper[9];
    lower[0] = upper[0] = 'I';
    put_be64(lower + 1, o->version);
    put_be64(upper + 1, o->version + 1);
    cache_cursor_open(o->keyspace->cache, cursor, bytes_of(lower, 9), bytes_of(upper, 9), FORWARD);
}

bool object_scan_rows(const struct object *o, bool (*goes_on)(void *context), void *context)
{
    if (o->version == 0)
        return true;
    struct cache_cursor cursor;
    struct bytes key, value;
    bool is_wanted;
    walk_all_rows(o, &cursor);
    do
        is_wanted = goes_on(context);
    while (is_wanted && cache_cursor_next(&cursor, &key, &value));
    cache_cursor_close(&cursor);
    return is_wanted;
}

/* rows: keys and values by turns, each behind its size. */
static void put_all(struct keyspace *k, struct buf *rows)
{
    struct reader rest;
    reader_init(&rest, buf_bytes(rows));
    cache_bring(k->cache);
    while (reader_left(&rest) > 0) {
        const struct bytes key = reader_sized(&rest), value = reader_sized(&rest);
        keyspace_row_put(k, key, value);
    }
    buf_reset(rows);
}

/* Small rows go in runs (object_run.h). */
uint64_t object_copy_rows(struct object *o)
{
    struct keyspace *k = o->keyspace;
    const uint64_t version = keyspace_next_version(k);
    struct cache_cursor cursor;
    walk_all_rows(o, &cursor);
    struct buf to = {0}, run = {0};
    struct bytes key, value;
    for (uint64_t count = 1; cache_cursor_next(&cursor, &key, &value); count++) {
        buf_reset(&to);
        buf_append_u8(&to, 'I');
        buf_append_be64(&to, version);
        buf_append_bytes(&to, bytes_from(key, 9));
        if (run.size == 0 && to.size + value.size >= OBJECT_RUN_BYTES) {
            keyspace_row_put(k, buf_bytes(&to), value);
            continue;
        }
        cache_ask(k->cache, buf_bytes(&to));
        buf_append_sized(&run, buf_bytes(&to));
        buf_append_sized(&run, value);
        if (count % OBJECT_RUN_MAX == 0 || run.size >= OBJECT_RUN_BYTES)
            put_all(k, &run);
    }
    put_all(k, &run);
    buf_clear(&run);
    buf_clear(&to);
    cache_cursor_close(&cursor);
    return version;
}
