/* evict.c -- see evict.h. Of each run of keys at most the coldest SAMPLES-th part goes. Memory is
 * looked at while it has most of the state, for that is the faster way. Where few keys have a
 * deadline, and only those may go, the run is of the expiry index.
 *
 * A run of the store is no fair sample: it may be of one database, hash tag or deadline. So keys
 * also stay that are in the warmer part of all (access_warmth_at_rank). */

#include "keyspace/evict.h"

#include <stdlib.h>

#include "base/panic.h"
#include "keyspace/object_rows.h"

#define SAMPLES 2 /* keys looked at for each that goes: by hundreds as good as 5 one by one */
#define SAMPLE_MIN 8   /* keys, however large they are */
#define ROWS_MAX 4096  /* of one look: some milliseconds */
#define ROW_BYTES 1024 /* a larger row counts as several */
#define KEYS_SHARE 16  /* at least one row of so many in memory is a key's, or the walk is better */
#define NAMES_MAX ((size_t)256 << 10) /* bytes; a longer name goes alone */
#define FEW_DEADLINES 8 /* one key of so many: the index is the shorter way */
/* Hashes with deadlines of fields. More could hide all keys from a look at the index's front. */
#define TIMED_MAX (ROWS_MAX / 4)
/* Eviction is behind by this part of maxmemory, or by so many bytes; apply depends on both. */
#define BEHIND_PART 8
#define BEHIND_BYTES ((uint64_t)64 << 20)
#define OVERFULL_ROW "overfull"

struct candidate {
    uint64_t warmth; /* the lowest goes first */
    uint64_t stamp, size_bytes;
    uint32_t key_size, value_size; /* of its row; the latter 0 if the value is not kept */
    size_t at;                     /* in rows */
};

struct evictor {
    size_t bucket;    /* where the last look at memory ended */
    struct buf place; /* the first row key that the last walk did not come to */
    struct buf rows;  /* of the candidates */
    struct buf chosen;
    struct candidate *candidates; /* ROWS_MAX */
    uint32_t count, count_min;
    uint64_t seen_bytes;
    uint32_t rows_left; /* of this choice's walks */
    struct evict_need need;
    bool is_from_front; /* of the index: the soonest keys, not a sample */
    bool is_front_dead; /* its rows lead to no victims, and the choice cannot wait until they go */
    bool is_walking_keys; /* so it comes to rows that memory may lack */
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
    buf_clear(&e->rows);
    buf_clear(&e->chosen);
    free(e->candidates);
    free(e);
}

struct totals {
    uint64_t keys, with_deadline, timed;
};

static struct totals totals_of(const struct keyspace *k)
{
    struct totals all = {0};
    for (uint32_t db = 0; db < keyspace_database_count(k); db++) {
        all.keys += keyspace_size(k, db);
        all.with_deadline += keyspace_expires(k, db);
        all.timed += keyspace_timed(k, db);
    }
    return all;
}

static uint64_t allowed_count(const struct keyspace *k, bool needs_deadline)
{
    const struct totals all = totals_of(k);
    return needs_deadline ? all.with_deadline : all.keys;
}

bool evict_can(const struct keyspace *k, bool needs_deadline)
{
    return allowed_count(k, needs_deadline) > 0;
}

/* --- the look --------------------------------------------------------------------------------- */

static void note(struct evictor *e, struct keyspace *k, struct evict_rule rule, struct bytes key,
                 struct bytes value)
{
    struct meta m;
    meta_decode(key, value, &m);
    if ((rule.needs_deadline && m.deadline == 0) || deadline_is_due(k, m.deadline))
        return; /* what is due leaves by itself */
    if (!e->is_walking_keys || value.size > ROW_BYTES)
        value = BYTES_NONE;
    e->candidates[e->count++] = (struct candidate){
        .warmth = rule.order == EVICT_UNUSED
                      ? access_warmth(k->access, meta_key_access(key), k->now / 1000)
                      : m.deadline,
        .stamp = m.stamp,
        .size_bytes = m.size_bytes,
        .key_size = (uint32_t)key.size,
        .value_size = (uint32_t)value.size,
        .at = e->rows.size,
    };
    buf_append_bytes(&e->rows, key);
    buf_append_bytes(&e->rows, value);
    if (!e->is_from_front || meta_due(&m) == m.deadline) /* else a field has led to it */
        e->seen_bytes += m.size_bytes;
}

static bool has_enough(const struct evictor *e, uint64_t bytes)
{
    return e->count == ROWS_MAX ||
           (e->seen_bytes >= bytes && e->count + e->lacking >= e->count_min);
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
    for (uint32_t rows = 0; !has_enough(e, bytes); rows++) {
        is_there = cache_sample_next(k->cache, &sample, &key, &value);
        if (!is_there || (rows >= ROWS_MAX && e->count < rows / KEYS_SHARE))
            break;
        if (bytes_data(key)[0] == 'K' &&
            keyspace_database_of(k, meta_key_db(key), &selected) != NULL)
            note(e, k, rule, key, value);
    }
    e->bucket = sample.bucket;
    return has_enough(e, bytes);
}

static void forget_candidates(struct evictor *e)
{
    e->count = e->lacking = 0;
    e->seen_bytes = 0;
    buf_reset(&e->rows);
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
    struct bytes value;
    buf_reset(&k->scratch);
    buf_append_u8(&k->scratch, 'K');
    buf_append_bytes(&k->scratch, bytes_from(row, EXPIRY_KEY_DB));
    const struct bytes key = buf_bytes(&k->scratch);
    if (is_left_to_readers(e, k, key)) {
        e->seen_bytes += keyspace_used_bytes(k) / totals_of(k).keys;
        e->lacking++;
    } else if (cache_get(k->cache, key, &value)) {
        note(e, k, rule, key, value);
    }
}

static bool wants_more(const struct evictor *e, uint64_t bytes)
{
    return e->rows_left > 0 && !has_enough(e, bytes) &&
           (e->lacking == 0 || e->lacking < e->need.lacking_max);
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
        if (!e->need.is_urgent)
            e->rows_left -= MIN(e->rows_left - 1, (uint32_t)(value.size / ROW_BYTES));
        const bool is_index = bytes_data(key)[0] == 'X';
        if (!e->is_from_front) {
            buf_set(&e->place, key);
            buf_append_u8(&e->place, 0); /* the first key behind it */
        }
        if (keyspace_database_of(k, is_index ? expiry_key_db(key) : meta_key_db(key), &selected) ==
            NULL)
            continue;
        if (is_index)
            follow_index(e, k, rule, key);
        else
            note(e, k, rule, key, value);
    }
    const bool is_paused = !is_there && cursor.is_paused;
    if (is_paused && !e->is_from_front) {
        buf_set(&e->place, cursor.place);
    }
    keyspace_read_ahead(k, &cursor);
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
    if (!e->is_from_front && bytes_has_prefix(buf_bytes(&e->place), start))
        buf_append_bytes(&began, buf_bytes(&e->place));
    else
        buf_append_bytes(&began, table == 'X' ? front_key(k, FRONT_DEADLINES) : start);
    e->rows_left = rows_max;
    if (look(e, k, rule, bytes, buf_bytes(&began), end) && !e->is_from_front) {
        buf_reset(&e->place);
        look(e, k, rule, bytes, start, buf_bytes(&began));
    }
    e->told_rows = 0;
    if (e->lacking > 0) {
        e->told_rows = rows_max - e->rows_left;
        forget_candidates(e);
        if (!e->is_from_front)
            buf_set(&e->place, buf_bytes(&began));
    }
    buf_clear(&began);
}

/* --- the choice ------------------------------------------------------------------------------- */

/* The coldest first; of those that are alike, what was written first. */
static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->warmth != y->warmth)
        return x->warmth < y->warmth ? -1 : 1;
    return (x->stamp > y->stamp) - (x->stamp < y->stamp);
}

/* Its row stays in memory, so that apply need not read it again. */
static void choose(struct evictor *e, struct keyspace *k, const struct candidate *c)
{
    const struct bytes key = bytes_of(buf_data(&e->rows) + c->at, c->key_size);
    const struct bytes value = bytes_of(bytes_data(key) + key.size, c->value_size);
    buf_append_be32(&e->chosen, meta_key_db(key));
    buf_append_be64(&e->chosen, c->stamp);
    buf_append_be32(&e->chosen, c->key_size - META_KEY_NAME);
    buf_append_bytes(&e->chosen, bytes_from(key, META_KEY_NAME));
    if (value.size > 0)
        cache_know(k->cache, key, &value);
}

/* Of the sorted candidates. Where they are all keys, none is colder elsewhere. */
static void spare_the_warm(struct evictor *e, struct keyspace *k, struct evict_rule rule)
{
    const uint64_t allowed = allowed_count(k, rule.needs_deadline);
    if (e->count >= allowed)
        return;
    e->count = (e->count + SAMPLES - 1) / SAMPLES;
    if (rule.order != EVICT_UNUSED || e->need.is_urgent)
        return;
    const uint32_t bound = access_warmth_at_rank(k->access, allowed / SAMPLES, k->now / 1000);
    while (e->count > 0 && e->candidates[e->count - 1].warmth > bound)
        e->count--;
}

/* In the order in which they go. */
static void find_candidates(struct evictor *e, struct keyspace *k, struct evict_rule rule)
{
    const struct totals all = totals_of(k);
    e->is_from_front = rule.order == EVICT_SOONEST && all.timed <= TIMED_MAX && !e->is_front_dead;
    const bool is_index_short = all.with_deadline + all.timed < all.keys / FEW_DEADLINES;
    const bool by_index = e->is_from_front || (rule.needs_deadline && is_index_short);
    const bool samples = rule.order != EVICT_ANY && !e->is_from_front;
    const uint64_t wanted = samples ? e->need.bytes * SAMPLES : e->need.bytes;
    e->is_walking_keys = false;
    e->count_min = samples ? SAMPLE_MIN : 0;
    forget_candidates(e);
    if (by_index || !look_in_memory(e, k, rule, wanted)) {
        forget_candidates(e);
        e->is_walking_keys = !by_index;
        look_round(e, k, rule, wanted, by_index ? 'X' : 'K');
    }
    if (rule.order != EVICT_ANY)
        qsort(e->candidates, e->count, sizeof(*e->candidates), compare_candidates);
    if (samples)
        spare_the_warm(e, k, rule);
}

/* A look at the front has spent all its rows on few candidates: the others are of flushed databases
 * or due. They go by themselves, but that may take minutes. */
static bool has_met_dead_front(const struct evictor *e)
{
    return e->is_from_front && e->rows_left == 0 && e->told_rows == 0 &&
           e->count < ROWS_MAX / KEYS_SHARE && !has_enough(e, e->need.bytes);
}

uint64_t evictor_choose(struct evictor *e, struct keyspace *k, struct evict_rule rule,
                        struct evict_need need, struct bytes *names)
{
    uint64_t chosen = 0;
    const bool is_repeated = e->told_rows > 0;
    e->need = need;
    e->is_front_dead = e->is_front_dead && is_repeated;
    find_candidates(e, k, rule);
    if (need.is_urgent && !is_repeated && has_met_dead_front(e)) {
        e->is_front_dead = true;
        find_candidates(e, k, rule);
    }
    buf_reset(&e->chosen);
    for (uint32_t i = 0; i < e->count && chosen < need.bytes; i++) {
        const struct candidate *c = &e->candidates[i];
        if (e->chosen.size > 0 && e->chosen.size + c->key_size > NAMES_MAX)
            break;
        choose(e, k, c);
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

bool evict_changed_key(struct keyspace *k, const struct evict_name *name, bool needs_deadline,
                       uint32_t *selected)
{
    struct object o;
    if (keyspace_database_of(k, name->db, selected) == NULL)
        return false;
    const bool goes =
        object_open(k, *selected, name->name, &o) && (!needs_deadline || o.deadline != 0);
    if (goes)
        object_delete(&o);
    object_close(&o);
    return goes;
}

bool evict_is_behind(const struct keyspace *k, uint64_t maxmemory)
{
    const uint64_t used = keyspace_used_bytes(k);
    return used > maxmemory && used - maxmemory > MIN(maxmemory / BEHIND_PART, BEHIND_BYTES);
}

uint64_t evict_overfull_bytes(struct keyspace *k)
{
    struct bytes row;
    if (!keyspace_system_get(k, BYTES(OVERFULL_ROW), &row))
        return 0;
    CHECK(row.size == sizeof(uint64_t));
    return get_le64(row.data);
}

void evict_note_limit(struct keyspace *k, uint64_t maxmemory)
{
    uint8_t used[sizeof(uint64_t)];
    put_le64(used, keyspace_used_bytes(k));
    if (keyspace_is_full(k, maxmemory))
        keyspace_system_put(k, BYTES(OVERFULL_ROW), bytes_of(used, sizeof(used)));
    else
        keyspace_system_del(k, BYTES(OVERFULL_ROW));
}

void evict_note_progress(struct keyspace *k, uint64_t maxmemory)
{
    if (keyspace_used_bytes(k) < evict_overfull_bytes(k))
        evict_note_limit(k, maxmemory);
}
