/* evict.c -- see evict.h. Keys lie in the order of a hash, in memory as in the store, so any run of
 * rows is a fair sample: of each run the coldest SAMPLES-th part goes. Memory is looked at while it
 * has most of the state, for that is the faster way. Where few keys have a deadline, and only those
 * may go, the run is of the expiry index. */

#include "keyspace/evict.h"

#include <stdlib.h>

#include "base/panic.h"
#include "keyspace/object_rows.h"

#define SAMPLES 2 /* keys looked at for each that goes: by hundreds as good as 5 one by one */
#define ROWS_MAX 4096  /* of one look: some milliseconds */
#define KEYS_SHARE 16  /* at least one row of so many in memory is a key's, or the walk is better */
#define NAMES_MAX ((size_t)256 << 10) /* bytes; a longer name goes alone */
#define FEW_DEADLINES 8 /* one key of so many: the index is the shorter way */

struct candidate {
    uint64_t coldness, stamp, size_bytes;
    uint32_t db, name_size;
    size_t name_at; /* in names */
};

struct evictor {
    size_t bucket;    /* where the last look at memory ended */
    struct buf place; /* the first row key that the last walk did not come to */
    struct buf names; /* of the candidates */
    struct buf chosen;
    struct candidate *candidates; /* ROWS_MAX */
    uint32_t count;
    uint64_t seen_bytes;
    uint32_t rows_left; /* of this choice's walks */
    struct evict_need need;
    uint32_t lacking;   /* rows that this choice has told of, and has not got */
    uint32_t told_rows; /* of the index, that the choice before has come over so */
};

struct evictor *evictor_new(void)
{
    struct evictor *e = xcalloc(1, sizeof(*e));
    e->candidates = xcalloc(ROWS_MAX, sizeof(*e->candidates));
    return e;
}

void evictor_free(struct evictor *e)
{
    if (e == NULL)
        return;
    buf_clear(&e->place);
    buf_clear(&e->names);
    buf_clear(&e->chosen);
    free(e->candidates);
    free(e);
}

static void count_keys(const struct keyspace *k, uint64_t *keys, uint64_t *with_deadline)
{
    *keys = *with_deadline = 0;
    for (uint32_t db = 0; db < keyspace_database_count(k); db++) {
        *keys += keyspace_size(k, db);
        *with_deadline += keyspace_expires(k, db);
    }
}

bool evict_can(const struct keyspace *k, bool needs_deadline)
{
    uint64_t keys, with_deadline;
    count_keys(k, &keys, &with_deadline);
    return (needs_deadline ? with_deadline : keys) > 0;
}

/* --- the look --------------------------------------------------------------------------------- */

static uint64_t coldness_of(struct keyspace *k, enum evict_order order, struct bytes meta_row_key)
{
    const uint64_t key = meta_key_access(meta_row_key), now_s = k->now / 1000;
    switch (order) {
    case EVICT_UNUSED:
        return access_idle_s(k->access, key, now_s);
    case EVICT_RARE:
        return UINT8_MAX - access_frequency(k->access, key, now_s);
    case EVICT_ANY:
    case EVICT_SOONEST:
        break;
    }
    return 0;
}

static void note(struct evictor *e, struct keyspace *k, struct evict_rule rule, struct bytes key,
                 struct bytes value)
{
    struct meta m;
    meta_decode(key, value, &m);
    if ((rule.needs_deadline && m.deadline == 0) || deadline_is_due(k, m.deadline))
        return; /* what is due leaves by itself */
    const struct bytes name = bytes_from(key, META_KEY_NAME);
    e->candidates[e->count++] = (struct candidate){
        .coldness = coldness_of(k, rule.order, key),
        .stamp = m.stamp,
        .size_bytes = m.size_bytes,
        .db = meta_key_db(key),
        .name_size = (uint32_t)name.size,
        .name_at = e->names.size,
    };
    buf_append_bytes(&e->names, name);
    e->seen_bytes += m.size_bytes;
}

/* false: memory has too few keys to choose from. */
static bool look_in_memory(struct evictor *e, struct keyspace *k, struct evict_rule rule,
                           uint64_t bytes)
{
    struct cache_sample sample;
    struct bytes key, value;
    uint32_t selected;
    bool is_there = true;
    cache_sample_open(k->cache, &sample, e->bucket);
    for (uint32_t rows = 0; e->count < ROWS_MAX && e->seen_bytes < bytes; rows++) {
        is_there = cache_sample_next(k->cache, &sample, &key, &value);
        if (!is_there || (rows >= ROWS_MAX && e->count < rows / KEYS_SHARE))
            break;
        if (bytes_data(key)[0] == 'K' &&
            keyspace_database_of(k, meta_key_db(key), &selected) != NULL)
            note(e, k, rule, key, value);
    }
    e->bucket = sample.bucket;
    return e->count == ROWS_MAX || e->seen_bytes >= bytes;
}

static void forget_candidates(struct evictor *e)
{
    e->count = e->lacking = 0;
    e->seen_bytes = 0;
    buf_reset(&e->names);
}

static bool is_left_to_readers(struct evictor *e, struct keyspace *k, struct bytes key)
{
    if (e->need.missing == NULL || e->told_rows > 0 || !cache_lacks(k->cache, key))
        return false;
    e->need.missing->tell(e->need.missing->context, key);
    return cache_lacks(k->cache, key);
}

/* Notes the key that a row of the index leads to; one that is lacking counts as an average one. */
static void follow_index(struct evictor *e, struct keyspace *k, struct evict_rule rule,
                         struct bytes row)
{
    uint64_t keys, with_deadline;
    struct bytes value;
    buf_reset(&k->scratch);
    buf_append_u8(&k->scratch, 'K');
    buf_append_bytes(&k->scratch, bytes_from(row, EXPIRY_KEY_DB));
    const struct bytes key = buf_bytes(&k->scratch);
    if (is_left_to_readers(e, k, key)) {
        count_keys(k, &keys, &with_deadline);
        e->seen_bytes += keyspace_used_bytes(k) / keys;
        e->lacking++;
    } else if (cache_get(k->cache, key, &value)) {
        note(e, k, rule, key, value);
    }
}

static bool wants_more(const struct evictor *e, uint64_t bytes)
{
    return e->rows_left > 0 && e->seen_bytes < bytes &&
           (e->lacking == 0 || e->lacking < e->need.lacking_max);
}

/* The next look goes on from here, in either table. */
static void read_ahead(struct keyspace *k, const struct cache_cursor *cursor)
{
    struct queue_place place = {.direction = FORWARD};
    if (k->queue_watch.tell == NULL || !cache_cursor_stored_key(cursor, &place.key))
        return;
    const uint8_t behind = (uint8_t)(bytes_data(place.key)[0] + 1);
    place.lower = bytes_of(place.key.data, 1);
    place.upper = bytes_of(&behind, 1);
    k->queue_watch.tell(k->queue_watch.context, &place);
}

/* Walks [from, to); true: it came to the end. Else place is where the next look begins. */
static bool look(struct evictor *e, struct keyspace *k, struct evict_rule rule, uint64_t bytes,
                 struct bytes from, struct bytes to)
{
    struct cache_cursor cursor;
    struct bytes key, value;
    uint32_t selected;
    bool is_there = true;
    cache_cursor_open(k->cache, &cursor, from, to, FORWARD);
    cache_cursor_set_steps(&cursor, ROWS_MAX);
    for (; wants_more(e, bytes); e->rows_left--) {
        is_there = cache_cursor_next(&cursor, &key, &value);
        if (!is_there)
            break;
        const bool is_index = bytes_data(key)[0] == 'X';
        buf_set(&e->place, key);
        buf_append_u8(&e->place, 0); /* the first key behind it */
        if (keyspace_database_of(k, is_index ? expiry_key_db(key) : meta_key_db(key), &selected) ==
            NULL)
            continue;
        if (is_index)
            follow_index(e, k, rule, key);
        else
            note(e, k, rule, key, value);
    }
    const bool is_paused = !is_there && cursor.is_paused;
    if (is_paused) {
        buf_set(&e->place, cursor.place);
    }
    read_ahead(k, &cursor);
    cache_cursor_close(&cursor);
    return !is_there && !is_paused;
}

/* From where the last look ended, round to there. One that lacked rows is made again. */
static void look_round(struct evictor *e, struct keyspace *k, struct evict_rule rule,
                       uint64_t bytes, char table)
{
    const uint8_t first = (uint8_t)table, behind = (uint8_t)(table + 1);
    const struct bytes start = bytes_of(&first, 1), end = bytes_of(&behind, 1);
    const uint32_t rows_max = e->told_rows > 0 ? e->told_rows : ROWS_MAX;
    struct buf began = {0};
    if (rule.order != EVICT_SOONEST && bytes_has_prefix(buf_bytes(&e->place), start))
        buf_append_bytes(&began, buf_bytes(&e->place));
    else
        buf_append_bytes(&began, table == 'X' ? front_key(k, FRONT_DEADLINES) : start);
    e->rows_left = rows_max;
    if (look(e, k, rule, bytes, buf_bytes(&began), end)) {
        buf_reset(&e->place);
        if (rule.order != EVICT_SOONEST)
            look(e, k, rule, bytes, start, buf_bytes(&began));
    }
    e->told_rows = 0;
    if (e->lacking > 0) {
        e->told_rows = rows_max - e->rows_left;
        forget_candidates(e);
        buf_set(&e->place, buf_bytes(&began));
    }
    buf_clear(&began);
}

/* --- the choice ------------------------------------------------------------------------------- */

/* The coldest first; of those that are alike, what was written first. */
static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->coldness != y->coldness)
        return x->coldness > y->coldness ? -1 : 1;
    return (x->stamp > y->stamp) - (x->stamp < y->stamp);
}

static void append_name(struct buf *to, const struct candidate *c, struct bytes name)
{
    buf_append_be32(to, c->db);
    buf_append_be64(to, c->stamp);
    buf_append_be32(to, c->name_size);
    buf_append_bytes(to, name);
}

uint64_t evictor_choose(struct evictor *e, struct keyspace *k, struct evict_rule rule,
                        struct evict_need need, struct bytes *names)
{
    uint64_t keys, with_deadline, bytes = need.bytes, chosen = 0;
    count_keys(k, &keys, &with_deadline);
    const bool by_index = rule.order == EVICT_SOONEST ||
                          (rule.needs_deadline && with_deadline < keys / FEW_DEADLINES);
    const bool samples = rule.order == EVICT_UNUSED || rule.order == EVICT_RARE;
    const uint64_t wanted = samples ? bytes * SAMPLES : bytes;
    forget_candidates(e);
    e->need = need;
    e->rows_left = ROWS_MAX;
    if (by_index || !look_in_memory(e, k, rule, wanted)) {
        forget_candidates(e);
        look_round(e, k, rule, wanted, by_index ? 'X' : 'K');
    }
    if (samples && e->rows_left == 0) /* the look ended early: the warmer part stays still */
        bytes = MIN(bytes, e->seen_bytes / SAMPLES);
    if (samples)
        qsort(e->candidates, e->count, sizeof(*e->candidates), compare_candidates);
    buf_reset(&e->chosen);
    for (uint32_t i = 0; i < e->count && chosen < bytes; i++) {
        const struct candidate *c = &e->candidates[i];
        if (e->chosen.size > 0 && e->chosen.size + c->name_size > NAMES_MAX)
            break;
        append_name(&e->chosen, c, bytes_of(buf_data(&e->names) + c->name_at, c->name_size));
        chosen += c->size_bytes;
    }
    *names = buf_bytes(&e->chosen);
    return chosen;
}

/* --- in apply --------------------------------------------------------------------------------- */

bool evict_key(struct keyspace *k, const struct evict_name *name, uint32_t *selected)
{
    struct object o;
    if (keyspace_database_of(k, name->db, selected) == NULL)
        return false;
    const bool is_same = object_open(k, *selected, name->name, &o) && o.stamp == name->stamp;
    if (is_same)
        object_delete(&o);
    object_close(&o);
    return is_same;
}
