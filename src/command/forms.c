/* forms.c -- streams, element by element; and which of the types it is: see forms.h. */

#include "command/forms.h"

#include "base/encode.h"
#include "base/xxh3.h"
#include "command/stream_group.h"

#define FACTS_SIZE 96
#define NUMBER_BYTES_MAX 8
#define NODE_HEAD 48

/* A hash of numbers: SplitMix64's finalizer, chained. */
static uint64_t mix(uint64_t sum, uint64_t number)
{
    uint64_t z = sum * 31 + number + 0x9e3779b97f4a7c15u;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return z ^ z >> 31;
}

static uint64_t mix_id(uint64_t sum, struct stream_id id)
{
    return mix(mix(sum, id.ms), id.seq);
}

/* A number in a subkey: the count of its bytes, and these. What is behind it goes to *rest. */
static bool take_number(struct bytes subkey, uint64_t *number, struct bytes *rest)
{
    const uint8_t *at = subkey.data;
    if (subkey.size == 0 || at[0] == 0 || at[0] > NUMBER_BYTES_MAX ||
        subkey.size < 1 + (size_t)at[0])
        return false;
    *number = 0;
    for (uint8_t i = 1; i <= at[0]; i++)
        *number = *number << 8 | at[i];
    *rest = bytes_from(subkey, 1 + (size_t)at[0]);
    return *number != 0;
}

static bool take_numbered_id(struct bytes subkey, uint64_t *number, struct stream_id *id)
{
    struct bytes rest;
    if (!take_number(subkey, number, &rest) || rest.size != STREAM_ID_SIZE)
        return false;
    *id = stream_id_decode(rest);
    return true;
}

/* size:4 bytes, again and again; count of them, or any number. */
static bool are_words(struct bytes b, uint64_t count)
{
    struct reader r;
    uint64_t words = 0;
    reader_init(&r, b);
    for (; reader_left(&r) > 0 && !r.failed; words++)
        reader_bytes(&r, reader_le32(&r));
    return !r.failed && (count == UINT64_MAX || words == count);
}

/* --- rows of a stream ------------------------------------------------------------------------- */

static bool entry(struct stream_seen *s, struct bytes subkey, struct bytes value)
{
    const uint32_t words = get_le32(value.data);
    s->last = stream_id_decode(subkey);
    if (s->entries++ == 0)
        s->first = s->last;
    return words % 2 == 0 && are_words(bytes_from(value, 4), words);
}

static bool node(struct stream_seen *s, struct bytes subkey, struct bytes value)
{
    const uint8_t *at = value.data;
    const struct stream_id first = stream_id_decode(subkey);
    const struct stream_id last = stream_id_decode(bytes_of(at, STREAM_ID_SIZE));
    const struct stream_id before = stream_id_decode(bytes_of(at + 32, STREAM_ID_SIZE));
    const uint32_t count = get_le32(at + 24);
    /* It may begin before the end of the one before: after XDEL of that end, and XSETID. */
    s->nodes++;
    s->node_entries += count;
    s->node = first;
    s->node_end = last;
    return count > 0 && stream_id_compare(first, last) <= 0 &&
           stream_id_compare(before, first) < 0 &&
           are_words(bytes_from(value, NODE_HEAD), UINT64_MAX);
}

static bool group(struct stream_seen *s, struct bytes value)
{
    const uint8_t *at = value.data;
    const uint64_t number = get_le64(at + 24), pending = get_le64(at + 32);
    const bool is_timed = value.size == GROUP_SIZE_TIMED;
    s->groups++;
    if (is_timed) {
        s->released += get_le64(at + 64) * mix(0, number);
        s->timed += pending * mix(0, number);
    }
    s->of_groups += pending * mix(0, number);
    s->members += get_le64(at + 40) * mix(0, number);
    if (pending > 0)
        s->lowest += mix_id(number, stream_id_decode(bytes_of(at + 48, STREAM_ID_SIZE)));
    return number != 0 && number <= s->facts.last_number &&
           (is_timed || value.size == GROUP_SIZE);
}

/* Of the place in the order of time that a pending entry has. */
static uint64_t mix_place(uint64_t group, bool is_owned, uint64_t order, uint64_t turn)
{
    return mix(mix(mix(group, is_owned), order), turn);
}

static bool pending_timed(struct stream_seen *s, uint64_t number, struct stream_id id,
                          struct bytes value)
{
    const uint8_t *at = value.data;
    const uint64_t consumer = get_le64(at), delivered_ms = get_le64(at + 8);
    s->timed -= mix(0, number);
    s->by_time += mix_id(mix_place(number, consumer != 0, delivered_ms ^ (uint64_t)INT64_MIN,
                                   get_le64(at + 24)), id);
    if (consumer == 0)
        s->released -= mix(0, number);
    return consumer != 0 || delivered_ms == 0;
}

static bool pending_by_time(struct stream_seen *s, struct bytes subkey, struct bytes value)
{
    uint64_t number;
    struct bytes place;
    if (!take_number(subkey, &number, &place) || place.size != 17 || *bytes_data(place) > 1)
        return false;
    const uint8_t *at = place.data;
    s->by_time -= mix_id(mix_place(number, at[0], get_be64(at + 1), get_be64(at + 9)),
                         stream_id_decode(value));
    return true;
}

static bool pending(struct stream_seen *s, struct bytes subkey, struct bytes value)
{
    uint64_t number;
    struct stream_id id;
    const uint64_t consumer = get_le64(value.data);
    if (!take_numbered_id(subkey, &number, &id))
        return false;
    s->of_groups -= mix(0, number);
    if (consumer != 0) {
        s->of_consumers += mix(0, consumer);
        s->by_consumer += mix_id(consumer, id);
    }
    if (number != s->pending_group)
        s->lowest -= mix_id(number, id);
    s->pending_group = number;
    return value.size == PENDING_SIZE_TIMED ? pending_timed(s, number, id, value)
                                            : value.size == PENDING_SIZE && consumer != 0;
}

static bool pending_by_consumer(struct stream_seen *s, struct bytes subkey)
{
    uint64_t number;
    struct stream_id id;
    if (!take_numbered_id(subkey, &number, &id))
        return false;
    s->by_consumer -= mix_id(number, id);
    return true;
}

static bool consumer(struct stream_seen *s, struct bytes subkey, struct bytes value)
{
    uint64_t number;
    struct bytes rest;
    if (!take_number(subkey, &number, &rest) || rest.size > 0)
        return false;
    s->consumers++;
    s->named += mix(0, number);
    const uint64_t pending = get_le64(bytes_data(value) + 8);
    s->of_consumers -= (pending & ~CONSUMER_ACTIVE) * mix(0, number);
    return number <= s->facts.last_number &&
           (!(pending & CONSUMER_ACTIVE) || value.size >= CONSUMER_SIZE_ACTIVE);
}

static bool consumer_name(struct stream_seen *s, struct bytes subkey, struct bytes value)
{
    uint64_t number;
    struct bytes rest;
    if (!take_number(subkey, &number, &rest))
        return false;
    s->names++;
    s->named -= mix(0, get_le64(value.data));
    s->members -= mix(0, number);
    return true;
}

/* Of something of that producer or, of them, that id. */
static uint64_t mix_name(struct bytes name, uint64_t number)
{
    return mix(xxh3(name), number);
}

static bool producer(struct producers_seen *p, struct bytes name, struct bytes value)
{
    const uint8_t *at = value.data;
    if (name.size == 0) {
        if (value.size != PRODUCERS_FACTS_SIZE)
            return false;
        producers_decode(value, &p->facts);
        return p->facts.first_turn <= p->facts.next_turn;
    }
    const uint64_t count = get_le64(at + 16);
    p->producers++;
    p->counted += count * mix_name(name, 0);
    p->chained += mix_name(name, get_le64(at));
    p->ends += mix_name(name, get_le64(at + 8));
    return value.size == PRODUCER_SIZE && count > 0;
}

static bool produced(struct producers_seen *p, struct bytes subkey, struct bytes value)
{
    p->ids++;
    p->named += mix_name(subkey, get_le64(value.data));
    return get_le32(subkey.data) <= subkey.size - 4;
}

static bool produced_turn(struct producers_seen *p, struct bytes subkey, struct bytes value)
{
    const uint64_t turn = get_be64(subkey.data), next = get_le64(value.data);
    const struct bytes names = bytes_from(value, PRODUCED_TURN_HEAD);
    const uint32_t size = get_le32(names.data);
    if (size > names.size - 4 || turn < p->facts.first_turn || turn >= p->facts.next_turn ||
        (next != 0 && next <= turn))
        return false;
    const struct bytes name = bytes_of(bytes_data(names) + 4, size);
    p->turns++;
    p->last_turn = turn;
    p->counted -= mix_name(name, 0);
    p->named -= mix_name(names, turn);
    p->chained -= mix_name(name, turn);
    if (next != 0)
        p->chained += mix_name(name, next);
    else
        p->ends -= mix_name(name, turn);
    return true;
}

static bool producers_end(const struct producers_seen *p)
{
    return p->producers == p->facts.producers && p->ids == p->facts.ids && p->ids == p->turns &&
           (p->ids == 0 || p->last_turn == p->facts.next_turn - 1) &&
           p->counted == 0 && p->named == 0 && p->chained == 0 && p->ends == 0;
}

static bool is_same(struct stream_id a, struct stream_id b)
{
    return stream_id_compare(a, b) == 0;
}

static bool stream_end(const struct stream_seen *s)
{
    const struct stream *f = &s->facts;
    return s->entries == s->node_entries && s->nodes == f->node_count &&
           s->groups == f->group_count && s->consumers == s->names && s->by_consumer == 0 &&
           s->of_groups == 0 && s->of_consumers == 0 && s->members == 0 && s->named == 0 &&
           s->lowest == 0 && s->released == 0 && s->timed == 0 && s->by_time == 0 &&
           producers_end(&s->producers) && is_same(s->first, f->first) &&
           stream_id_compare(s->last, f->last) <= 0 && is_same(s->node, f->last_node) &&
           stream_id_compare(s->last, s->node_end) <= 0;
}

/* --- of an object ----------------------------------------------------------------------------- */

bool forms_begin(struct forms *f, const struct object_form *of)
{
    f->of = *of;
    if (of->type == TYPE_LIST)
        return list_seen_begin(&f->list, of);
    if (of->type == TYPE_ARRAY)
        return array_seen_begin(&f->array_length, of);
    f->stream = (struct stream_seen){0};
    struct object o = {.type = of->type, .fields_size = (uint8_t)of->fields.size};
    if (of->fields.size != FACTS_SIZE)
        return false;
    memcpy(o.fields, of->fields.data, FACTS_SIZE);
    stream_facts(&o, &f->stream.facts);
    return true;
}

bool forms_element(struct forms *f, enum space space, struct bytes subkey, struct bytes value)
{
    struct stream_seen *s = &f->stream;
    switch (space) {
    case SPACE_ELEMENT:
        return f->of.type == TYPE_ARRAY ? array_seen_element(&f->array_length, subkey)
                                        : list_seen_element(&f->list, subkey);
    case SPACE_FENCE: return list_seen_fence(&f->list, subkey, value);
    case SPACE_ENTRY: return entry(s, subkey, value);
    case SPACE_NODE: return node(s, subkey, value);
    case SPACE_GROUP: return group(s, value);
    case SPACE_PENDING: return pending(s, subkey, value);
    case SPACE_PENDING_BY_CONSUMER: return pending_by_consumer(s, subkey);
    case SPACE_CONSUMER: return consumer(s, subkey, value);
    case SPACE_CONSUMER_NAME: return consumer_name(s, subkey, value);
    case SPACE_PENDING_BY_TIME: return pending_by_time(s, subkey, value);
    case SPACE_PRODUCER: return producer(&s->producers, subkey, value);
    case SPACE_PRODUCED: return produced(&s->producers, subkey, value);
    case SPACE_PRODUCED_TURN: return produced_turn(&s->producers, subkey, value);
    default: return false;
    }
}

bool forms_end(struct forms *f)
{
    if (f->of.type == TYPE_ARRAY)
        return array_seen_end(f->array_length, &f->of);
    return f->of.type == TYPE_LIST ? list_seen_end(&f->list, &f->of) : stream_end(&f->stream);
}
