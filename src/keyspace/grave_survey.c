/* grave_survey.c -- see grave_survey.h. */

#include "keyspace/grave_survey.h"

#include <stdlib.h>

#include "base/panic.h"
#include "keyspace/keyspace.h"
#include "keyspace/meta.h"
#include "kv/kv.h"

#define GRAVES_MAX 64                    /* each costs a seek on the disk */
#define READ_BYTES_MAX ((size_t)8 << 20) /* each survey begins with a seek and no read-ahead */
#define FOUND_BYTES_MAX ((size_t)1 << 20)
#define OWED_BYTES_MAX ((size_t)256 << 20) /* for rows_min: a snapshot waits for it */
#define ROW_BYTES 4096                     /* as a chunk of a string */
#define STREAM_ROW_BYTES 256               /* its count leaves out pending entries and consumers */

void grave_bounds(const struct grave *g, uint8_t *lower, uint8_t *upper)
{
    lower[0] = upper[0] = g->size == VERSION_GRAVE_SIZE ? 'I' : 'K';
    memcpy(lower + 1, g->key + 1, g->size - 1u);
    if (g->size == VERSION_GRAVE_SIZE)
        put_be64(upper + 1, get_be64(lower + 1) + 1);
    else
        put_be32(upper + 1, get_be32(lower + 1) + 1);
}

uint64_t grave_rows(uint8_t type, uint64_t count, uint64_t bytes)
{
    if (type == TYPE_STRING) /* count is its length */
        return count / ROW_BYTES + 1;
    return MAX(count, bytes / (type == TYPE_STREAM ? STREAM_ROW_BYTES : ROW_BYTES));
}

struct remains remains_of(struct bytes key, struct bytes row)
{
    if (bytes_data(key)[0] != 'K')
        return (struct remains){0};
    struct meta m;
    meta_decode(key, row, &m);
    return (struct remains){meta_due(&m), m.version, grave_rows(m.type, m.count, m.size_bytes)};
}

static void note(struct grave_survey *s, struct bytes key, struct remains remains)
{
    const struct finding f = {s->graves[s->done], remains, (uint32_t)key.size};
    buf_append(&s->found, &f, sizeof(f));
    buf_append_bytes(&s->found, key);
}

static bool is_wanted(const struct grave *g, struct bytes key, struct remains remains)
{
    if (g->dead_versions > 0)
        return expiry_key_db(key) == get_be32(g->key + 1);
    return !g->is_large || remains.due != 0 || remains.version != 0;
}

struct amount {
    size_t rows, bytes;
};

static bool goes_on(struct grave_survey *s, struct amount read)
{
    if (s->is_wanted != NULL && !s->is_wanted(s))
        return false;
    if (s->done + read.rows < s->rows_min)
        return read.bytes < OWED_BYTES_MAX;
    return s->done < GRAVES_MAX && read.bytes < READ_BYTES_MAX && s->found.size < FOUND_BYTES_MAX;
}

/* false: it has not come to its end. */
static bool survey_grave(struct grave_survey *s, struct kv *store, struct amount *read)
{
    const struct grave *g = &s->graves[s->done];
    uint8_t lower[VERSION_GRAVE_SIZE], upper[VERSION_GRAVE_SIZE];
    grave_bounds(g, lower, upper);
    struct kv_range rest = {bytes_of(lower, g->size), bytes_of(upper, g->size)};
    if (g->dead_versions > 0)
        rest = (struct kv_range){BYTES("X"), BYTES("Y")};
    if (s->place.size > 0)
        rest.from = buf_bytes(&s->place);
    struct kv_iterator *i = kv_iterate_once(store, rest);
    bool has_row = kv_iterator_first(i);
    for (; has_row && goes_on(s, *read); has_row = kv_iterator_next(i)) {
        const struct bytes key = kv_iterator_key(i), row = kv_iterator_value(i);
        const struct remains remains = remains_of(key, row);
        if (is_wanted(g, key, remains))
            note(s, key, remains);
        read->rows++;
        read->bytes += key.size + row.size;
    }
    buf_reset(&s->place);
    if (has_row)
        buf_append_bytes(&s->place, kv_iterator_key(i));
    s->status = kv_iterator_status(i, &s->error);
    kv_iterator_free(i);
    return !has_row && s->status == STATUS_OK;
}

void grave_survey_init(struct grave_survey *s, struct bytes graves, size_t rows_min)
{
    const size_t count = MIN(graves.size / sizeof(struct grave), MAX(rows_min, (size_t)GRAVES_MAX));
    *s = (struct grave_survey){xmalloc(count * sizeof(struct grave)), count, .rows_min = rows_min};
    memcpy(s->graves, graves.data, count * sizeof(struct grave));
}

void grave_survey_run(struct grave_survey *s, struct kv *store)
{
    struct amount read = {0};
    for (; s->done < s->count && goes_on(s, read) && survey_grave(s, store, &read); s->done++)
        note(s, BYTES_NONE, (struct remains){0});
}

void grave_survey_clear(struct grave_survey *s)
{
    free(s->graves);
    buf_clear(&s->place);
    buf_clear(&s->found);
    *s = (struct grave_survey){0};
}
