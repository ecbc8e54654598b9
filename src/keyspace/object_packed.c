/* object_packed.c -- ordered maps packed in the meta row: one image, scanned from its front.
 *
 *     count:2   { [space:1] size subkey size value } ...      sizes as LEB128, counts little-endian
 *
 * space stands in streams, and in hashes that have had deadlines; all others have one space in the
 * image: a zset's SPACE_SCORE, from whose subkeys the members and their scores are read too. Order:
 * hashes and sets by insertion, an intset by number, all others by (space, subkey). */

#include "keyspace/object_rows.h"

#include "base/crc32c.h"

#define INDEX_SLOTS (2 * OBJECT_PACKED_COUNT)
#define HEADER_SIZE 2
#define LENGTH_MAX 5

uint64_t packed_count(struct bytes image)
{
    return image.size < HEADER_SIZE ? 0 : get_le16(image.data);
}

static bool read_sized(const uint8_t **p, const uint8_t *end, struct bytes *b)
{
    size_t size = 0;
    for (unsigned shift = 0;; shift += 7) {
        if (*p == end || shift >= 7 * LENGTH_MAX)
            return false;
        const uint8_t byte = *(*p)++;
        size |= (size_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            break;
    }
    if (size > (size_t)(end - *p))
        return false;
    *b = bytes_of(*p, size);
    *p += size;
    return true;
}

static uint8_t *write_sized(uint8_t *to, struct bytes b)
{
    size_t size = b.size;
    for (; size >= 0x80; size >>= 7)
        *to++ = (uint8_t)(size | 0x80);
    *to++ = (uint8_t)size;
    if (b.size > 0)
        memcpy(to, b.data, b.size);
    return to + b.size;
}

static size_t sized(struct bytes b)
{
    size_t length = 1;
    for (size_t size = b.size; size >= 0x80; size >>= 7)
        length++;
    return length + b.size;
}

static bool has_spaces(const struct object *o)
{
    return o->type == TYPE_STREAM || object_is_timed(o);
}

/* The element at offset, before the end of the image; false: there is no whole one. */
static bool read_element(const struct object *o, struct bytes image, size_t offset,
                         struct element *e)
{
    const uint8_t *start = image.data, *p = start + offset, *end = start + image.size;
    e->offset = offset;
    e->space = has_spaces(o) ? *p++ : space_of_type(o->type);
    if (!read_sized(&p, end, &e->subkey) || !read_sized(&p, end, &e->value))
        return false;
    e->end = (size_t)(p - start);
    return true;
}

/* Searches pay this for each element. So the usual one, with sizes of one byte, is read without a
 * call, and stays in registers. */
static inline __attribute__((always_inline)) bool
next_element(const struct object *o, struct bytes image, size_t *offset, struct element *e)
{
    const uint8_t *start = image.data;
    const size_t at = MAX(*offset, (size_t)HEADER_SIZE);
    if (image.size <= HEADER_SIZE || at == image.size)
        return false;
    const size_t subkey = at + has_spaces(o) + 1;
    CHECK(subkey < image.size);
    const size_t value = subkey + start[subkey - 1] + 1;
    if (start[subkey - 1] < 0x80 && value <= image.size && start[value - 1] < 0x80) {
        e->offset = at;
        e->end = value + start[value - 1];
        e->space = has_spaces(o) ? start[at] : space_of_type(o->type);
        e->subkey = bytes_of(start + subkey, start[subkey - 1]);
        e->value = bytes_of(start + value, start[value - 1]);
        CHECK(e->end <= image.size);
    } else {
        struct element large;
        const bool is_whole = read_element(o, image, at, &large);
        CHECK(is_whole);
        *e = large;
    }
    *offset = e->end;
    return true;
}

bool packed_next(const struct object *o, struct bytes image, size_t *offset, struct element *e)
{
    return next_element(o, image, offset, e);
}

bool packed_is_whole(const struct object *o, struct bytes image)
{
    struct element e = {.end = HEADER_SIZE};
    while (e.end < image.size)
        if (!read_element(o, image, e.end, &e))
            return false;
    return image.size == 0 || image.size >= HEADER_SIZE;
}

/* The view that space has of an element: a zset's is stored by score alone. */
static inline bool view(const struct object *o, uint8_t space, struct element *e)
{
    if (space == SPACE_MEMBER && o->type == TYPE_ZSET) {
        CHECK(e->subkey.size >= SCORE_SIZE);
        e->value = bytes_of(e->subkey.data, SCORE_SIZE);
        e->subkey = bytes_from(e->subkey, SCORE_SIZE);
        return true;
    }
    return e->space == space;
}

/* As bytes_equal() and bytes_compare(), but most subkeys are told apart without a call: names and
 * numbers differ at their end, positions and scores within 8 bytes. */
static inline bool subkeys_equal(struct bytes a, struct bytes b)
{
    return a.size == b.size &&
           (a.size == 0 || bytes_data(a)[a.size - 1] == bytes_data(b)[a.size - 1]) &&
           bytes_equal(a, b);
}

static inline int compare_subkeys(struct bytes a, struct bytes b)
{
    if (MIN(a.size, b.size) < sizeof(uint64_t) || get_be64(a.data) == get_be64(b.data))
        return bytes_compare(a, b);
    return get_be64(a.data) < get_be64(b.data) ? -1 : 1;
}

static bool find(const struct object *o, uint8_t space, struct bytes subkey, struct element *found)
{
    size_t offset = 0;
    for (struct element e; next_element(o, o->packed, &offset, &e);)
        if (view(o, space, &e) && subkeys_equal(e.subkey, subkey)) {
            *found = e;
            return true;
        }
    return false;
}

bool packed_get(const struct object *o, uint8_t space, struct bytes subkey, struct bytes *value)
{
    struct element e;
    const bool is_there = find(o, space, subkey, &e);
    *value = is_there ? e.value : BYTES_NONE;
    return is_there;
}

/* Linear probing. The hash needs no secret: at worst a look-up sees all members, as find() does. */
struct packed_index {
    uint32_t offsets[INDEX_SLOTS]; /* 0: free */
};

/* The slot that has member, which is *e then, or the free one for it. */
static uint32_t index_slot(const struct object *o, const struct packed_index *index,
                           struct bytes member, struct element *e)
{
    for (uint32_t slot = crc32c(0, member) % INDEX_SLOTS;; slot = (slot + 1) % INDEX_SLOTS) {
        size_t offset = index->offsets[slot];
        if (offset == 0 || (packed_next(o, o->packed, &offset, e) && view(o, SPACE_MEMBER, e) &&
                            subkeys_equal(e->subkey, member)))
            return slot;
    }
}

struct packed_index *packed_index_new(const struct object *o)
{
    CHECK(o->count <= OBJECT_PACKED_COUNT);
    struct packed_index *index = xcalloc(1, sizeof(*index));
    size_t offset = 0;
    for (struct element e, other; packed_next(o, o->packed, &offset, &e);)
        if (view(o, SPACE_MEMBER, &e))
            index->offsets[index_slot(o, index, e.subkey, &other)] = (uint32_t)e.offset;
    return index;
}

bool packed_index_get(const struct object *o, const struct packed_index *index, struct bytes member,
                      struct bytes *value)
{
    struct element e = {0};
    const bool is_there = index->offsets[index_slot(o, index, member, &e)] != 0;
    *value = is_there ? e.value : BYTES_NONE;
    return is_there;
}

/* --- changing -------------------------------------------------------------------------------- */

static bool is_by_insertion(const struct object *o)
{
    return o->type == TYPE_HASH || (o->type == TYPE_SET && o->encoding != ENCODING_INTSET);
}

/* Whether the walk order of space is the order of its subkeys. */
static bool is_by_subkey(const struct object *o, uint8_t space)
{
    return !space_is_hashed(space) && !is_by_insertion(o);
}

/* Of two different texts that bytes_to_int64() takes, which have no leading zeros. */
static bool is_higher_number(struct bytes a, struct bytes b)
{
    const bool is_negative = bytes_data(a)[0] == '-';
    if (is_negative != (bytes_data(b)[0] == '-'))
        return !is_negative;
    return (a.size == b.size ? compare_subkeys(a, b) > 0 : a.size > b.size) != is_negative;
}

static bool is_before(const struct object *o, const struct element *e, uint8_t space,
                      struct bytes subkey)
{
    if (o->encoding == ENCODING_INTSET)
        return is_higher_number(subkey, e->subkey);
    if (e->space != space)
        return e->space < space;
    return compare_subkeys(e->subkey, subkey) < 0;
}

/* Where a new element is to stand; if is_by_subkey(), also where an old one does. */
static size_t place_of(const struct object *o, uint8_t space, struct bytes subkey)
{
    if (is_by_insertion(o))
        return MAX(o->packed.size, (size_t)HEADER_SIZE);
    size_t offset = 0;
    struct element e;
    int64_t number;
    const bool fits = o->encoding != ENCODING_INTSET || bytes_to_int64(subkey, &number);
    CHECK(fits);
    while (next_element(o, o->packed, &offset, &e))
        if (!is_before(o, &e, space, subkey))
            return e.offset;
    return MAX(o->packed.size, (size_t)HEADER_SIZE);
}

static bool stands_at(const struct object *o, size_t offset, const struct element *wanted,
                      struct element *found)
{
    return packed_next(o, o->packed, &offset, found) && found->space == wanted->space &&
           bytes_equal(found->subkey, wanted->subkey);
}

/* Makes the old_size bytes at offset new_size bytes, not yet filled. */
static uint8_t *splice(struct object *o, size_t offset, size_t old_size, size_t new_size)
{
    object_own_packed(o);
    if (o->scratch.size == 0)
        buf_append_le16(&o->scratch, 0);
    const size_t behind = o->scratch.size - offset - old_size;
    if (new_size > old_size) {
        buf_reserve(&o->scratch, new_size - old_size);
        buf_commit(&o->scratch, new_size - old_size);
    }
    uint8_t *at = buf_data(&o->scratch) + offset;
    memmove(at + new_size, at + old_size, behind);
    if (new_size < old_size)
        buf_truncate(&o->scratch, o->scratch.size - (old_size - new_size));
    o->packed = buf_bytes(&o->scratch);
    o->dirty = true;
    return at;
}

static void count_by(struct object *o, int change)
{
    o->count = (uint64_t)((int64_t)o->count + change);
    CHECK(o->count <= OBJECT_PACKED_COUNT);
    put_le16(buf_data(&o->scratch), (uint16_t)o->count);
}

static size_t count_all(const struct object *o)
{
    if (!has_spaces(o))
        return o->count;
    size_t count = 0, offset = 0;
    for (struct element e; packed_next(o, o->packed, &offset, &e);)
        count++;
    return count;
}

static void write_element(struct object *o, size_t offset, size_t old_size,
                          const struct element *e)
{
    const bool has_space = has_spaces(o);
    uint8_t *to = splice(o, offset, old_size, has_space + sized(e->subkey) + sized(e->value));
    if (has_space)
        *to++ = e->space;
    write_sized(write_sized(to, e->subkey), e->value);
}

static bool has_room(const struct object *o, const struct element *new, size_t old_size)
{
    const size_t size = MAX(o->packed.size, (size_t)HEADER_SIZE) - old_size + 1 +
                        sized(new->subkey) + sized(new->value);
    const size_t max = MIN(o->packed_max_bytes, (uint32_t)OBJECT_PACKED_BYTES_MAX);
    return size <= max && count_all(o) + (old_size == 0) <= OBJECT_PACKED_COUNT;
}

enum packed_outcome packed_put(struct object *o, uint8_t space, struct bytes subkey,
                               struct bytes value)
{
    struct element old, new = {.space = space, .subkey = subkey, .value = value};
    const bool by_subkey = is_by_subkey(o, space); /* then one search does for both */
    const size_t place = by_subkey ? place_of(o, space, subkey) : 0;
    const bool is_there =
        by_subkey ? stands_at(o, place, &new, &old) : find(o, space, subkey, &old);
    const size_t old_size = is_there ? old.end - old.offset : 0;
    const bool is_zset = o->type == TYPE_ZSET;
    if (is_zset && is_there && bytes_equal(old.value, value))
        return PACKED_REPLACED;
    if (is_zset)
        new.subkey.size = SCORE_SIZE + subkey.size; /* of (score, member), for has_room() */
    if (!has_room(o, &new, old_size))
        return PACKED_FULL;

    if (is_zset) {
        struct buf *joined = &o->keyspace->scratch;
        buf_reset(joined);
        buf_append_bytes(joined, value);
        buf_append_bytes(joined, subkey);
        new = (struct element){.space = SPACE_SCORE, .subkey = buf_bytes(joined)};
        if (is_there)
            splice(o, old.offset, old_size, 0);
        write_element(o, place_of(o, SPACE_SCORE, new.subkey), 0, &new);
    } else if (is_there) {
        write_element(o, old.offset, old_size, &new);
    } else {
        write_element(o, by_subkey ? place : place_of(o, space, subkey), 0, &new);
    }
    count_by(o, !is_there && space_is_counted(space) ? 1 : 0);
    return is_there ? PACKED_REPLACED : PACKED_NEW;
}

bool packed_del(struct object *o, uint8_t space, struct bytes subkey)
{
    struct element e;
    if (!find(o, space, subkey, &e))
        return false;
    splice(o, e.offset, e.end - e.offset, 0);
    count_by(o, space_is_counted(space) ? -1 : 0);
    return true;
}

void packed_make_timed(struct object *o)
{
    CHECK(o->type == TYPE_HASH);
    CHECK(o->fields_size == 0);
    struct buf image = {0};
    size_t offset = 0;
    buf_append_le16(&image, (uint16_t)o->count);
    for (struct element e; packed_next(o, o->packed, &offset, &e);) {
        buf_append_u8(&image, e.space);
        buf_append(&image, bytes_data(o->packed) + e.offset, e.end - e.offset);
    }
    buf_reset(&o->scratch);
    buf_append_bytes(&o->scratch, buf_bytes(&image));
    o->packed = buf_bytes(&o->scratch);
    o->packed_in_row = false;
    buf_clear(&image);
}

/* --- walks ----------------------------------------------------------------------------------- */

void packed_seek(struct object *o, struct object_cursor *cursor, struct bytes from)
{
    cursor->borrowed = o->packed;
    if (!keyspace_is_read_only(o->keyspace)) { /* else nothing can change it */
        buf_append_bytes(&cursor->image, o->packed);
        cursor->borrowed = buf_bytes(&cursor->image);
    }
    const bool by_subkey = is_by_subkey(o, cursor->space);
    size_t offset = 0, before = 0, upto = 0, same = SIZE_MAX; /* elements < from; <= from */
    for (struct element e; next_element(o, cursor->borrowed, &offset, &e);) {
        if (!view(o, cursor->space, &e))
            continue;
        const int order = compare_subkeys(e.subkey, from);
        before += order < 0;
        upto += order <= 0;
        if (order == 0)
            same = cursor->count;
        CHECK(cursor->count < OBJECT_PACKED_COUNT);
        cursor->offsets[cursor->count++] = (uint32_t)e.offset;
    }
    /* next counts from 1 when walking backward: 0 is the end */
    const bool forward = cursor->direction == FORWARD;
    if (from.size == 0)
        cursor->next = forward ? 0 : cursor->count;
    else if (by_subkey)
        cursor->next = (uint32_t)(forward ? before : upto);
    else if (same == SIZE_MAX)
        cursor->next = forward ? cursor->count : 0;
    else
        cursor->next = (uint32_t)(forward ? same : same + 1);
}

bool packed_cursor_next(struct object_cursor *cursor, struct bytes *subkey, struct bytes *value)
{
    size_t offset;
    if (cursor->direction == FORWARD) {
        if (cursor->next == cursor->count)
            return false;
        offset = cursor->offsets[cursor->next++];
    } else {
        if (cursor->next == 0)
            return false;
        offset = cursor->offsets[--cursor->next];
    }
    struct element e;
    const bool is_there = packed_next(cursor->object, cursor->borrowed, &offset, &e);
    CHECK(is_there);
    view(cursor->object, cursor->space, &e);
    *subkey = e.subkey;
    *value = e.value;
    return true;
}
