/* stream_producers.c -- see stream_producers.h. */

#include "command/stream_producers.h"

#include "base/encode.h"
#include "base/panic.h"
#include "base/xxh3.h"
#include "command/long_read.h"
#include "command/settings.h"

#define DURATION_DEFAULT 100 /* of streams without a row, in seconds, */
#define IDS_DEFAULT 100      /* and ids; the settings' defaults */
#define TURN_SIZE 8
/* Rows of turns that are looked at for each id that is added: what has expired goes faster than
 * new ones come, and no request pays for all of it. */
#define LOOKS 8

/* --- rows ------------------------------------------------------------------------------------- */

struct producer {
    uint64_t first, last, count;
};

void producers_decode(struct bytes value, struct stream_producers *p)
{
    CHECK(value.size == PRODUCERS_FACTS_SIZE);
    const uint8_t *from = bytes_data(value);
    *p = (struct stream_producers){.duration_s = get_le64(from),
                                   .ids_max = get_le64(from + 8),
                                   .producers = get_le64(from + 16),
                                   .ids = get_le64(from + 24),
                                   .added = get_le64(from + 32),
                                   .duplicates = get_le64(from + 40),
                                   .first_turn = get_le64(from + 48),
                                   .next_turn = get_le64(from + 56)};
}

void producers_get(struct object *o, struct stream_producers *p)
{
    struct bytes value;
    if (object_get(o, SPACE_PRODUCER, BYTES_NONE, &value))
        producers_decode(value, p);
    else
        *p = (struct stream_producers){.duration_s = DURATION_DEFAULT,
                                       .ids_max = IDS_DEFAULT,
                                       .first_turn = 1,
                                       .next_turn = 1};
}

bool producers_are_told(const struct stream_producers *p)
{
    return p->duration_s != DURATION_DEFAULT || p->ids_max != IDS_DEFAULT || p->ids > 0 ||
           p->added > 0 || p->duplicates > 0;
}

void producers_put(struct stream *s, const struct stream_producers *p)
{
    const uint64_t facts[] = {p->duration_s, p->ids_max,    p->producers,  p->ids,
                              p->added,      p->duplicates, p->first_turn, p->next_turn};
    uint8_t value[PRODUCERS_FACTS_SIZE];
    for (size_t i = 0; i < ARRAY_COUNT(facts); i++)
        put_le64(value + 8 * i, facts[i]);
    object_put(&s->object, SPACE_PRODUCER, BYTES_NONE, bytes_of(value, sizeof(value)));
}

void stream_begin(struct exec *x, struct stream *s)
{
    const struct settings *set = x->settings;
    struct stream_producers p;
    stream_create(s);
    if (x->level < STREAM_LEVEL_PRODUCERS ||
        (set->stream_idmp_duration == DURATION_DEFAULT && set->stream_idmp_maxsize == IDS_DEFAULT))
        return;
    producers_get(&s->object, &p);
    p.duration_s = set->stream_idmp_duration;
    p.ids_max = set->stream_idmp_maxsize;
    producers_put(s, &p);
}

static bool get_producer(struct object *o, struct bytes name, struct producer *r)
{
    struct bytes value;
    if (!object_get(o, SPACE_PRODUCER, name, &value))
        return false;
    CHECK(value.size == PRODUCER_SIZE);
    const uint8_t *from = bytes_data(value);
    *r = (struct producer){get_le64(from), get_le64(from + 8), get_le64(from + 16)};
    return true;
}

static void put_producer(struct stream *s, struct bytes name, const struct producer *r)
{
    uint8_t value[PRODUCER_SIZE];
    put_le64(value, r->first);
    put_le64(value + 8, r->last);
    put_le64(value + 16, r->count);
    object_put(&s->object, SPACE_PRODUCER, name, bytes_of(value, sizeof(value)));
}

static void append_names(struct buf *to, const struct produced *d)
{
    buf_append_le32(to, (uint32_t)d->producer.size);
    buf_append_bytes(to, d->producer);
    buf_append_bytes(to, d->id);
}

static struct bytes turn_key(uint8_t key[static TURN_SIZE], uint64_t turn)
{
    put_be64(key, turn);
    return bytes_of(key, TURN_SIZE);
}

static void turn_decode(uint64_t turn, struct bytes value, struct produced *d)
{
    struct reader r;
    CHECK(value.size >= PRODUCED_TURN_HEAD + 4);
    reader_init(&r, value);
    d->turn = turn;
    d->next = reader_le64(&r);
    d->added_ms = reader_le64(&r);
    d->entry = stream_id_decode(reader_bytes(&r, STREAM_ID_SIZE));
    d->producer = reader_bytes(&r, reader_le32(&r));
    CHECK(!r.failed);
    d->id = reader_bytes(&r, reader_left(&r));
}

static bool get_turn(struct object *o, uint64_t turn, struct produced *d)
{
    uint8_t key[TURN_SIZE];
    struct bytes value;
    if (!object_get(o, SPACE_PRODUCED_TURN, turn_key(key, turn), &value))
        return false;
    turn_decode(turn, value, d);
    return true;
}

void producers_id(struct object *o, uint64_t turn, struct produced *d)
{
    const bool is_there = get_turn(o, turn, d);
    CHECK(is_there);
}

static void put_turn(struct stream *s, const struct produced *d)
{
    uint8_t key[TURN_SIZE];
    struct buf value = {0};
    buf_append_le64(&value, d->next);
    buf_append_le64(&value, d->added_ms);
    buf_append_be64(&value, d->entry.ms);
    buf_append_be64(&value, d->entry.seq);
    append_names(&value, d);
    object_put(&s->object, SPACE_PRODUCED_TURN, turn_key(key, d->turn), buf_bytes(&value));
    buf_clear(&value);
}

/* --- the life of an id ------------------------------------------------------------------------ */

static bool has_expired(const struct stream_producers *p, uint64_t now_ms, const struct produced *d)
{
    return now_ms >= d->added_ms && now_ms - d->added_ms >= p->duration_s * 1000;
}

static bool find_turn(struct object *o, const struct produced *d, uint64_t *turn)
{
    struct buf key = {0};
    struct bytes value;
    append_names(&key, d);
    const bool is_there = object_get(o, SPACE_PRODUCED, buf_bytes(&key), &value);
    buf_clear(&key);
    if (!is_there)
        return false;
    CHECK(value.size == 8);
    *turn = get_le64(value.data);
    return true;
}

bool produced_fits(struct bytes producer, struct bytes id)
{
    return producer.size + id.size + sizeof(uint32_t) <= ARGUMENT_SIZE_MAX;
}

bool producers_find(struct object *o, const struct stream_producers *p, uint64_t now_ms,
                    struct produced *d)
{
    uint64_t turn;
    if (p->ids == 0 || !find_turn(o, d, &turn))
        return false;
    producers_id(o, turn, d);
    return !has_expired(p, now_ms, d);
}

/* Forgets the oldest id of producer name, which is there. False: it was the last, so that the
 * producer is gone too. */
static bool forget_first(struct stream *s, struct stream_producers *p, struct bytes name,
                         struct producer *r)
{
    uint8_t turn[TURN_SIZE];
    struct buf key = {0};
    struct produced d;
    producers_id(&s->object, r->first, &d);
    append_names(&key, &d);
    r->first = d.next;
    r->count--;
    p->ids--;
    object_del(&s->object, SPACE_PRODUCED, buf_bytes(&key));
    object_del(&s->object, SPACE_PRODUCED_TURN, turn_key(turn, d.turn));
    if (r->count > 0) {
        put_producer(s, name, r);
    } else {
        p->producers--;
        object_del(&s->object, SPACE_PRODUCER, name);
    }
    buf_clear(&key);
    return r->count > 0;
}

/* The oldest of all is the oldest of its producer. */
static void forget_expired(struct stream *s, struct stream_producers *p, uint64_t now_ms)
{
    struct buf name = {0};
    for (int looks = LOOKS; looks > 0 && p->first_turn < p->next_turn; looks--) {
        struct produced d;
        struct producer r;
        if (get_turn(&s->object, p->first_turn, &d)) {
            if (!has_expired(p, now_ms, &d))
                break;
            buf_reset(&name);
            buf_append_bytes(&name, d.producer);
            const bool is_there = get_producer(&s->object, buf_bytes(&name), &r);
            CHECK(is_there);
            CHECK(r.first == d.turn);
            forget_first(s, p, buf_bytes(&name), &r);
        }
        p->first_turn++;
    }
    buf_clear(&name);
}

/* An id of that name that has expired goes, and with it what is older. */
static void forget_old(struct stream *s, struct stream_producers *p, const struct produced *d)
{
    struct producer r;
    uint64_t turn;
    while (find_turn(&s->object, d, &turn)) {
        const bool is_there = get_producer(&s->object, d->producer, &r);
        CHECK(is_there);
        forget_first(s, p, d->producer, &r);
    }
}

static void set_next(struct stream *s, uint64_t turn, uint64_t next)
{
    struct buf names = {0};
    struct produced d;
    producers_id(&s->object, turn, &d);
    buf_append_bytes(&names, d.producer); /* the row is written from what it lends */
    buf_append_bytes(&names, d.id);
    d.id = bytes_from(buf_bytes(&names), d.producer.size);
    d.producer = bytes_of(buf_data(&names), d.producer.size);
    d.next = next;
    put_turn(s, &d);
    buf_clear(&names);
}

void producers_add(struct stream *s, struct stream_producers *p, uint64_t now_ms,
                   const struct produced *d)
{
    uint8_t turn[8];
    struct buf key = {0};
    struct producer r;
    struct produced row = *d;
    forget_expired(s, p, now_ms);
    forget_old(s, p, d);
    row.turn = p->next_turn++;
    row.next = 0;
    row.added_ms = d->added_ms == 0 ? now_ms : d->added_ms;
    if (get_producer(&s->object, d->producer, &r)) {
        set_next(s, r.last, row.turn);
    } else {
        r = (struct producer){.first = row.turn};
        p->producers++;
    }
    r.last = row.turn;
    r.count++;
    p->ids++;
    p->added++;
    put_le64(turn, row.turn);
    append_names(&key, d);
    object_put(&s->object, SPACE_PRODUCED, buf_bytes(&key), bytes_of(turn, sizeof(turn)));
    buf_clear(&key);
    put_turn(s, &row);
    put_producer(s, d->producer, &r);
    while (r.count > p->ids_max)
        forget_first(s, p, d->producer, &r);
}

/* Deletes the rows of a space from subkey on. */
static void delete_all(struct stream *s, uint8_t space, struct bytes from)
{
    struct object_cursor cursor;
    struct bytes subkey, value;
    object_seek(&s->object, &cursor, space, from, FORWARD);
    while (object_next(&cursor, &subkey, &value))
        object_del_known(&s->object, space, subkey, value);
    object_cursor_close(&cursor);
}

void producers_clear(struct stream *s, struct stream_producers *p)
{
    uint8_t key[TURN_SIZE];
    if (p->ids > 0) {
        delete_all(s, SPACE_PRODUCER, BYTES_NONE);
        delete_all(s, SPACE_PRODUCED, BYTES_NONE);
        delete_all(s, SPACE_PRODUCED_TURN, turn_key(key, p->first_turn));
    }
    p->producers = p->ids = 0;
    p->first_turn = p->next_turn;
}

/* --- for readers ------------------------------------------------------------------------------ */

struct producers_known producers_known(struct exec *x, struct object *o,
                                       const struct stream_producers *p)
{
    const uint64_t now_ms = keyspace_now(x->keyspace);
    uint8_t key[TURN_SIZE];
    struct object_cursor cursor;
    struct bytes subkey, value;
    struct producers_known known = {p->producers, p->ids};
    struct produced d;
    if (p->ids == 0)
        return known;
    producers_id(o, p->next_turn - 1, &d); /* the newest of all: no other pushes it out */
    if (has_expired(p, now_ms, &d))
        return (struct producers_known){0, 0};
    object_seek(o, &cursor, SPACE_PRODUCED_TURN, turn_key(key, p->first_turn), FORWARD);
    for (uint64_t count = 1, next = p->first_turn; object_next(&cursor, &subkey, &value); count++) {
        turn_decode(get_be64(subkey.data), value, &d);
        keyspace_touch(x->keyspace, d.turn - next); /* all versions charge a script for each turn */
        next = d.turn + 1;
        const bool has_doubled = (count & (count - 1)) == 0;
        if (!has_expired(p, now_ms, &d) ||
            (has_doubled && long_read_takes(x, MIN(2 * count, p->ids), 0)))
            break;
        known.ids--;
        known.producers -= d.next == 0;
    }
    object_cursor_close(&cursor);
    return known;
}

void producers_walk(struct object *o, struct object_cursor *cursor)
{
    static const uint8_t first_name[1] = {0}; /* behind the empty one */
    object_seek(o, cursor, SPACE_PRODUCER, bytes_of(first_name, 1), FORWARD);
}

bool producers_next(struct object_cursor *cursor, struct bytes *name, uint64_t *ids,
                    uint64_t *first_turn)
{
    struct bytes value;
    if (!object_next(cursor, name, &value))
        return false;
    CHECK(value.size == PRODUCER_SIZE);
    *first_turn = get_le64(value.data);
    *ids = get_le64(bytes_data(value) + 16);
    return true;
}

static uint64_t turned(uint64_t x)
{
    return x << 1 | x >> 63;
}

void produced_auto_id(const struct bytes *pairs, uint32_t count, struct buf *scratch,
                      uint8_t id[static PRODUCED_AUTO_SIZE])
{
    struct xxh3_wide sum = {0, 0}, mixed = {0, 0};
    for (uint32_t i = 0; i + 1 < count; i += 2) {
        buf_reset(scratch);
        buf_append_bytes(scratch, pairs[i]);
        buf_append_le64(scratch, pairs[i].size);
        buf_append_bytes(scratch, pairs[i + 1]);
        const struct xxh3_wide pair = xxh3_wide(buf_bytes(scratch));
        sum.low += pair.low;
        sum.high += pair.high;
        mixed.low ^= pair.low;
        mixed.high ^= pair.high;
    }
    put_le64(id, sum.low ^ turned(mixed.high));
    put_le64(id + 8, sum.high ^ turned(mixed.low));
}
