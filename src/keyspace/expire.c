/* expire.c -- the expiry index: rows "X" deadline db pos name, earliest first; a key has one, for
 * itself or the first of its fields. Rows of flushed databases stay until they are purged; walks
 * pass over them.
 *
 * Walks begin at the table's front (front.h), and end at the time that they are asked about: EXPIRE
 * and DEL leave gaps of any size between now and the next deadline. So each node passes what is
 * gone once, as its time comes. That may be millions of rows for one moment, such as midnight: the
 * search goes in slices, and the limit of a request ends before them. */

#include "keyspace/expire.h"

#include "keyspace/front.h"
#include "keyspace/object_rows.h"

#define GROUP_MS 65536 /* deadlines that the cache sorts together */
#define SORTED_GROUPS 3 /* later rows are in the store when their time comes */
#define PASSED_MAX 4096 /* deleted rows, and those of flushed databases, by one look; */
#define STEPS_PER_ROW 4 /* and so many for each deadline that was set, or that may expire */

struct bytes expire_index_key(struct buf *key, uint64_t deadline, struct bytes meta_row_key)
{
    buf_reset(key);
    buf_append_u8(key, 'X');
    buf_append_be64(key, deadline);
    buf_append_bytes(key, bytes_from(meta_row_key, 1));
    return buf_bytes(key);
}

void expire_index_put(struct keyspace *k, uint64_t deadline, struct bytes meta_row_key)
{
    keyspace_row_put(k, expire_index_key(&k->key, deadline, meta_row_key), BYTES_NONE);
    k->deadlines_set++;
    if (front_put(k, FRONT_DEADLINES, buf_bytes(&k->key)))
        k->front_is_deadline = true;
}

void expire_index_del(struct keyspace *k, uint64_t deadline, struct bytes meta_row_key)
{
    keyspace_row_del(k, expire_index_key(&k->key, deadline, meta_row_key));
    if (bytes_equal(buf_bytes(&k->key), front_key(k, FRONT_DEADLINES)))
        k->front_is_deadline = false;
}

struct until {
    uint8_t key[9];
};

/* The end of the rows with a deadline up to until_ms. */
static struct bytes end_of(struct until *end, uint64_t until_ms)
{
    end->key[0] = until_ms == UINT64_MAX ? 'Y' : 'X';
    put_be64(end->key + 1, until_ms + 1);
    return bytes_of(end->key, sizeof(end->key));
}

static bool has_deadlines(const struct keyspace *k)
{
    for (uint32_t db = 0; db < k->now_counters.database_count; db++)
        if (k->now_counters.databases[db].expires > 0 || k->now_counters.databases[db].timed > 0)
            return true;
    return false;
}

/* The next row of a database that is there. */
static bool next_entry(struct keyspace *k, struct cache_cursor *cursor, uint32_t *selected,
                       struct bytes *key)
{
    struct bytes value;
    while (cache_cursor_next(cursor, key, &value))
        if (keyspace_database_of(k, expiry_key_db(*key), selected) != NULL)
            return true;
    return false;
}

static void open_look(struct keyspace *k, struct cache_cursor *cursor, struct bytes end,
                      uint64_t rows)
{
    cache_cursor_open(k->cache, cursor, front_key(k, FRONT_DEADLINES), end, FORWARD);
    cache_cursor_set_steps(cursor, PASSED_MAX + STEPS_PER_ROW * rows);
}

/* Raises the front towards the first row before end, or to end. */
static void find_front(struct keyspace *k, struct bytes end)
{
    struct cache_cursor cursor;
    struct bytes key;
    uint32_t selected;
    open_look(k, &cursor, end, k->deadlines_set - k->deadlines_searched);
    k->front_is_deadline = next_entry(k, &cursor, &selected, &key);
    k->search_goes_on = cursor.is_paused;
    front_raise(k, FRONT_DEADLINES, k->front_is_deadline || cursor.is_paused ? cursor.place : end);
    cache_cursor_close(&cursor);
}

/* As rows come, not all when the first walk enters their group. */
static void sort_ahead(struct keyspace *k)
{
    for (uint64_t i = 0; i < SORTED_GROUPS; i++) {
        uint8_t key[9] = {'X'};
        put_be64(key + 1, k->now + i * GROUP_MS);
        cache_sort(k->cache, bytes_of(key, sizeof(key)));
    }
}

uint64_t expire_next_deadline(struct keyspace *k, uint64_t until_ms)
{
    sort_ahead(k);
    struct until until;
    const struct bytes end = end_of(&until, has_deadlines(k) ? until_ms : UINT64_MAX);
    k->search_goes_on = false;
    if (!has_deadlines(k))
        front_raise(k, FRONT_DEADLINES, end);
    else if (!k->front_is_deadline && bytes_compare(front_key(k, FRONT_DEADLINES), end) < 0)
        find_front(k, end);
    k->deadlines_searched = k->deadlines_set;
    if (!k->front_is_deadline)
        return 0;
    const uint64_t deadline = get_be64(bytes_data(front_key(k, FRONT_DEADLINES)) + 1);
    return deadline <= until_ms ? deadline : 0;
}

bool expire_search_goes_on(const struct keyspace *k)
{
    return k->search_goes_on;
}

uint32_t expire_due(struct keyspace *k, uint32_t limit)
{
    struct until until;
    struct cache_cursor cursor;
    struct bytes key;
    uint32_t selected, deleted = 0;
    const struct bytes end = end_of(&until, k->now);
    if (!has_deadlines(k) || bytes_compare(front_key(k, FRONT_DEADLINES), end) >= 0)
        return 0;
    const uint64_t deadlines_set = k->deadlines_set; /* a hash's next one is none of a writer */
    cache_cursor_open(k->cache, &cursor, front_key(k, FRONT_DEADLINES), end, FORWARD);
    while (deleted < limit && next_entry(k, &cursor, &selected, &key)) {
        front_raise(k, FRONT_DEADLINES, key);
        uint32_t left = limit - deleted;
        struct object o;
        object_open_some(k, selected, bytes_from(key, EXPIRY_KEY_NAME), &left, &o);
        object_close(&o);
        CHECK(left < limit - deleted);
        deleted = limit - left;
    }
    if (deleted < limit && !k->front_is_deadline)
        front_raise(k, FRONT_DEADLINES, end);
    cache_cursor_close(&cursor);
    k->deadlines_set = deadlines_set;
    return deleted;
}

uint64_t expire_deadlines_set(const struct keyspace *k)
{
    return k->deadlines_set;
}

uint64_t expire_fields_gone(const struct keyspace *k)
{
    return k->fields_expired;
}

/* The key of a row of the index, or the fields that it stands for. Until memory has the key, it
 * counts as one. */
static struct due_told tell_entry(struct keyspace *k, uint32_t selected, struct bytes entry,
                                  struct expire_look look, const struct missing_rows *missing)
{
    struct due_told n = {.seen = 1};
    struct bytes row;
    struct meta meta;
    buf_reset(&k->key);
    buf_append_u8(&k->key, 'K');
    buf_append_bytes(&k->key, bytes_from(entry, EXPIRY_KEY_DB));
    const struct bytes key = buf_bytes(&k->key);
    if (cache_lacks(k->cache, key)) {
        missing->tell(missing->context, key);
        n.told = 1;
    } else if (cache_peek(k->cache, key, &row) && meta_parse(key, row, &meta) &&
               meta.type == TYPE_HASH && meta.version != 0 && meta.fields.size > 0) {
        struct object o;
        object_open_due(k, selected, bytes_from(entry, EXPIRY_KEY_NAME), &o);
        n = object_tell_due(&o, look, missing);
        n.seen = MAX(n.seen, 1);
        object_close(&o);
    }
    return n;
}

uint32_t expire_tell_missing(struct keyspace *k, struct expire_look look,
                             const struct missing_rows *missing)
{
    struct until until;
    struct cache_cursor cursor;
    struct bytes key;
    uint32_t selected, seen = 0, told = 0;
    const struct bytes end = end_of(&until, look.now_ms);
    if (!has_deadlines(k) || bytes_compare(front_key(k, FRONT_DEADLINES), end) >= 0)
        return look.limit;
    open_look(k, &cursor, end, look.limit);
    while (seen < look.limit && told < look.missing_max &&
           next_entry(k, &cursor, &selected, &key)) {
        const struct expire_look rest = {look.now_ms, look.limit - seen, look.missing_max - told};
        const struct due_told n = missing == NULL ? (struct due_told){.seen = 1}
                                                  : tell_entry(k, selected, key, rest, missing);
        seen += n.seen;
        told += n.told;
    }
    const bool is_cut = cursor.is_paused || told > 0; /* a key that lacks may have many fields */
    cache_cursor_close(&cursor);
    return is_cut ? seen : look.limit;
}

bool expire_key(struct keyspace *k, uint32_t internal_db, struct bytes name)
{
    uint32_t selected;
    if (keyspace_database_of(k, internal_db, &selected) == NULL)
        return false;
    const size_t before = buf_bytes(&k->expired).size;
    struct object o;
    object_open(k, selected, name, &o);
    object_close(&o);
    return buf_bytes(&k->expired).size > before;
}

void expire_note_deleted(struct keyspace *k, uint32_t selected, struct bytes name,
                         enum expired what)
{
    buf_append_u8(&k->expired, (uint8_t)what);
    buf_append_le32(&k->expired, selected);
    buf_append_le32(&k->expired, (uint32_t)name.size);
    buf_append_bytes(&k->expired, name);
}

bool keyspace_take_expired(struct keyspace *k, uint32_t *db, struct buf *name,
                           enum expired *what)
{
    struct reader r;
    reader_init(&r, buf_bytes(&k->expired));
    if (reader_left(&r) == 0)
        return false;
    *what = reader_u8(&r);
    *db = reader_le32(&r);
    buf_append_bytes(name, reader_bytes(&r, reader_le32(&r)));
    CHECK(!r.failed);
    buf_consume(&k->expired, buf_bytes(&k->expired).size - reader_left(&r));
    return true;
}
