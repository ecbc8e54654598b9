/* table.c -- linear hashing: see table.h. */

#include "keyspace/table.h"

#include <stdlib.h>

#include "base/encode.h"
#include "base/panic.h"

#define FIRST_BUCKETS ((size_t)8)
#define SEGMENT_BUCKETS ((size_t)4096) /* the first segment is smaller while the table is */
#define HASH_KEPT_FROM 9 /* the lowest of the hash's bits in a slot */
#define WALK_ASKED ((size_t)16) /* buckets whose items the memory brings side by side */
#define EACH_BYTE UINT64_C(0x0101010101010101)
#define TAG_ENDS UINT64_C(0x0080808080808080) /* the highest bit of each tag */

static struct table_bucket *buckets_new(size_t count)
{
    struct table_bucket *b = aligned_alloc(sizeof(*b), count * sizeof(*b)); /* a cache line each */
    CHECK(b != NULL);
    memset(b, 0, count * sizeof(*b));
    return b;
}

void table_init(struct table *t, size_t key_offset)
{
    *t = (struct table){.key_offset = key_offset, .mask = FIRST_BUCKETS - 1};
    t->segments = xmalloc(sizeof(*t->segments));
    /* Twice the buckets in use: the upper half is where splits go. */
    t->segments[0] = buckets_new(2 * FIRST_BUCKETS);
}

static struct table_bucket *bucket_at(const struct table *t, size_t bucket)
{
    return &t->segments[bucket / SEGMENT_BUCKETS][bucket % SEGMENT_BUCKETS];
}

size_t table_bucket(const struct table *t, uint32_t hash)
{
    const size_t bucket = hash & t->mask;
    return bucket < t->split ? hash & (2 * t->mask + 1) : bucket;
}

/* Of the hash's upper end; the lower one finds the bucket. */
static uint8_t tag_of(uint32_t hash)
{
    const uint8_t tag = (uint8_t)(hash >> 24);
    return tag == 0 ? 1 : tag;
}

unsigned table_note(const struct table *t, size_t bucket)
{
    return bucket_at(t, bucket)->note;
}

void table_set_note(struct table *t, size_t bucket, unsigned note)
{
    bucket_at(t, bucket)->note = note & TABLE_NOTE_MAX;
}

static size_t slot_count(const struct table_bucket *b)
{
    return b->is_full ? TABLE_SLOTS - 1 : TABLE_SLOTS;
}

static struct table_bucket *more_of(const struct table_bucket *b)
{
    return b->is_full ? (struct table_bucket *)(uintptr_t)b->slots[TABLE_SLOTS - 1].bits : NULL;
}

static void free_more(struct table_bucket *b)
{
    for (struct table_bucket *more = more_of(b); more != NULL;) {
        struct table_bucket *next = more_of(more);
        free(more);
        more = next;
    }
}

void table_clear(struct table *t)
{
    if (t->segments == NULL)
        return;
    const size_t count = table_bucket_count(t);
    for (size_t bucket = 0; bucket < count; bucket++)
        free_more(bucket_at(t, bucket));
    for (size_t segment = 0; segment * SEGMENT_BUCKETS < count; segment++)
        free(t->segments[segment]);
    free(t->segments);
    *t = (struct table){0};
}

static inline uint64_t mix(uint64_t a, uint64_t b)
{
    const __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static inline uint64_t word_at(const uint8_t *p)
{
    uint64_t word;
    memcpy(&word, p, sizeof(word));
    return word;
}

/* Multiply and fold, eight bytes at a time; the last eight overlap those before. The odd constants
 * are digits of pi. */
uint32_t table_hash(struct bytes key)
{
    const uint64_t first = 0x243f6a8885a308d3u, second = 0x13198a2e03707345u;
    const uint8_t *p = key.data;
    size_t left = key.size;
    uint64_t h = first ^ key.size;
    if (left < 8) {
        uint64_t word = 0;
        if (left > 0)
            memcpy(&word, p, left);
        h = mix(h ^ word, second);
    } else {
        for (; left > 8; left -= 8, p += 8)
            h = mix(h ^ word_at(p), second);
        h = mix(h ^ word_at(p + left - 8), second);
    }
    h = mix(h, first);
    return (uint32_t)(h ^ h >> 32);
}

/* --- one bucket ------------------------------------------------------------------------------- */

static bool has_key(const struct table *t, const struct table_node *n, struct bytes key)
{
    node_ask(n);
    return n->key_size == key.size &&
           memcmp((const uint8_t *)n + t->key_offset, key.data, key.size) == 0;
}

/* The highest bit of the byte of each slot whose item may be the one, and perhaps of some more. */
static uint64_t candidates(const struct table_bucket *b, uint32_t hash)
{
    const uint64_t differ = get_le64((const uint8_t *)b) ^ EACH_BYTE * tag_of(hash);
    return (differ - EACH_BYTE) & ~differ & TAG_ENDS;
}

struct table_slot *table_find(const struct table *t, struct bytes key, uint32_t hash)
{
    struct table_bucket *b = bucket_at(t, table_bucket(t, hash));
    for (; b != NULL; b = more_of(b)) {
        uint64_t found = candidates(b, hash);
        for (; found != 0; found &= found - 1) {
            const size_t i = (size_t)__builtin_ctzll(found) / 8;
            if (b->tags[i] != 0 && has_key(t, table_node(&b->slots[i]), key))
                return &b->slots[i];
        }
    }
    return NULL;
}

void table_ask(const struct table *t, uint32_t hash)
{
    prefetch(bucket_at(t, table_bucket(t, hash)));
}

/* By the tag alone one of 50 keys that are not there would seem to be. */
static struct table_node *guess_in(const struct table_bucket *b, uint32_t hash)
{
    for (uint64_t found = candidates(b, hash); found != 0; found &= found - 1) {
        const size_t i = (size_t)__builtin_ctzll(found) / 8;
        if (b->tags[i] == tag_of(hash) &&
            b->slots[i].bits >> TABLE_ADDRESS_BITS == (uint16_t)(hash >> HASH_KEPT_FROM))
            return table_node(&b->slots[i]);
    }
    return NULL;
}

struct table_node *table_guess(const struct table *t, uint32_t hash)
{
    struct table_node *n = NULL;
    const struct table_bucket *b = bucket_at(t, table_bucket(t, hash));
    for (; n == NULL && b != NULL; b = more_of(b))
        n = guess_in(b, hash);
    return n;
}

/* One item of seven lies in a bucket behind a full one, which is a third line to wait for. */
void table_ask_items(const struct table *t, const uint32_t *hashes, size_t count)
{
    CHECK(count <= TABLE_ASK_MAX);
    const void *buckets[TABLE_ASK_MAX];
    struct table_node *nodes[TABLE_ASK_MAX];
    uint32_t sought[TABLE_ASK_MAX];
    for (size_t i = 0; i < count; i++) {
        sought[i] = hashes[i];
        buckets[i] = bucket_at(t, table_bucket(t, hashes[i]));
    }
    prefetch_all(buckets, count);
    while (count > 0) {
        size_t found = 0, behind = 0;
        for (size_t i = 0; i < count; i++) {
            const struct table_bucket *b = buckets[i];
            if ((nodes[found] = guess_in(b, sought[i])) != NULL) {
                found++;
            } else if (b->is_full) {
                sought[behind] = sought[i];
                buckets[behind++] = more_of(b);
            }
        }
        prefetch_all(buckets, behind);
        nodes_ask(nodes, found);
        count = behind;
    }
}

static size_t size_of(const struct table_bucket *b) /* without more */
{
    size_t size = slot_count(b);
    while (size > 0 && b->tags[size - 1] == 0)
        size--;
    return size;
}

/* Not for free slots: an address that is not mapped costs a walk of the page tables each time. */
void table_ask_ahead(const struct table *t, size_t bucket)
{
    if (bucket % WALK_ASKED != 0 || bucket + 2 * WALK_ASKED > table_bucket_count(t))
        return;
    const void *lines[WALK_ASKED * (2 * TABLE_SLOTS + 1)];
    size_t count = 0;
    for (size_t i = bucket; i < bucket + WALK_ASKED; i++) {
        const struct table_bucket *b = bucket_at(t, i), *later = bucket_at(t, i + WALK_ASKED);
        if (later->is_full)
            lines[count++] = more_of(later);
        for (int depth = 0; depth < 2 && b != NULL; depth++, b = more_of(b))
            for (size_t slot = size_of(b); slot-- > 0;)
                lines[count++] = table_node(&b->slots[slot]);
    }
    prefetch_all(lines, count);
}

void table_ask_all_in(const struct table *t, size_t bucket)
{
    for (const struct table_bucket *b = bucket_at(t, bucket); b != NULL; b = more_of(b))
        for (size_t i = size_of(b); i-- > 0;)
            node_ask(table_node(&b->slots[i]));
}

static void put_at(struct table_bucket *b, size_t i, uint8_t tag, struct table_slot slot)
{
    b->tags[i] = tag;
    b->slots[i] = slot;
}

static void put(struct table_bucket *b, uint8_t tag, struct table_slot slot)
{
    while (b->is_full)
        b = more_of(b);
    const size_t size = size_of(b);
    if (size < TABLE_SLOTS) {
        put_at(b, size, tag, slot);
        return;
    }
    const size_t last = TABLE_SLOTS - 1;
    struct table_bucket *more = buckets_new(1);
    put_at(more, 0, b->tags[last], b->slots[last]);
    put_at(more, 1, tag, slot);
    b->tags[last] = 0;
    b->is_full = true;
    b->slots[last].bits = (uintptr_t)more;
}

/* The bucket of a place, which becomes the one within it. */
static struct table_bucket *find_place(const struct table *t, size_t bucket, size_t *place)
{
    struct table_bucket *b = bucket_at(t, bucket);
    for (; *place >= slot_count(b); b = more_of(b)) {
        CHECK(b->is_full);
        *place -= slot_count(b);
    }
    CHECK(b->tags[*place] != 0);
    return b;
}

size_t table_bucket_size(const struct table *t, size_t bucket)
{
    size_t size = 0;
    const struct table_bucket *b = bucket_at(t, bucket);
    for (; b->is_full; b = more_of(b))
        size += TABLE_SLOTS - 1;
    return size + size_of(b);
}

struct table_node *table_at(const struct table *t, size_t bucket, size_t place)
{
    const struct table_bucket *b = find_place(t, bucket, &place);
    return table_node(&b->slots[place]);
}

/* Takes the last item out of the bucket. */
static struct table_slot take_last(struct table_bucket *b, uint8_t *tag)
{
    struct table_bucket *before = NULL;
    for (; b->is_full; b = more_of(b))
        before = b;
    const size_t size = size_of(b), last = size - 1;
    CHECK(size > 0);
    const struct table_slot slot = b->slots[last];
    *tag = b->tags[last];
    b->tags[last] = 0;
    if (before != NULL && last == 1) { /* the one that is left fits where it came from */
        before->is_full = false;
        put_at(before, TABLE_SLOTS - 1, b->tags[0], b->slots[0]);
        free(b);
    }
    return slot;
}

void table_remove_at(struct table *t, size_t bucket, size_t place)
{
    const size_t last = table_bucket_size(t, bucket) - 1;
    CHECK(place <= last);
    uint8_t tag;
    const struct table_slot slot = take_last(bucket_at(t, bucket), &tag);
    if (place < last) {
        struct table_bucket *b = find_place(t, bucket, &place);
        put_at(b, place, tag, slot);
    }
    t->count--;
}

void table_remove(struct table *t, uint32_t hash, const struct table_slot *slot)
{
    const size_t bucket = table_bucket(t, hash);
    const struct table_node *n = table_node(slot);
    size_t place = table_bucket_size(t, bucket) - 1;
    while (table_at(t, bucket, place) != n)
        place--;
    table_remove_at(t, bucket, place);
}

/* --- growing ---------------------------------------------------------------------------------- */

/* Room for the buckets up to count. */
static void grow(struct table *t, size_t count)
{
    const size_t had = (count - 1) / 2 + 1; /* count doubles */
    CHECK(count == 2 * had);
    if (count <= SEGMENT_BUCKETS) {
        struct table_bucket *wider = buckets_new(count);
        memcpy(wider, t->segments[0], had * sizeof(*wider));
        free(t->segments[0]);
        t->segments[0] = wider;
    } else {
        t->segments = xrealloc(t->segments, count / SEGMENT_BUCKETS * sizeof(*t->segments));
    }
}

/* Whether an item goes to the new bucket: one bit of its hash, of which the slot has 16 and the tag
 * those above. */
static bool goes_high(const struct table *t, const struct table_slot *slot, uint8_t tag)
{
    const uint64_t bit = t->mask + 1;
    if (bit < (uint64_t)1 << HASH_KEPT_FROM) /* few buckets */
        return (table_hash(table_key(t, table_node(slot))) & bit) != 0;
    const uint64_t low_tag_bit = 1; /* tag_of() may have set it; the slot knows */
    const uint64_t hash = slot->bits >> TABLE_ADDRESS_BITS << HASH_KEPT_FROM |
                          (tag & ~low_tag_bit) << 24;
    return (hash & bit) != 0;
}

static void split_one(struct table *t)
{
    const size_t bucket = t->split, new_bucket = t->mask + 1 + t->split;
    if (new_bucket >= SEGMENT_BUCKETS && new_bucket % SEGMENT_BUCKETS == 0)
        t->segments[new_bucket / SEGMENT_BUCKETS] = buckets_new(SEGMENT_BUCKETS);
    struct table_bucket *low = bucket_at(t, bucket), *high = bucket_at(t, new_bucket);
    const struct table_bucket old = *low;
    *low = (struct table_bucket){.note = old.note};
    high->note = old.note;
    for (const struct table_bucket *b = &old; b != NULL; b = more_of(b))
        for (size_t i = 0, count = size_of(b); i < count; i++) {
            const bool is_high = goes_high(t, &b->slots[i], b->tags[i]);
            put(is_high ? high : low, b->tags[i], b->slots[i]);
        }
    free_more((struct table_bucket *)&old);
    if (++t->split > t->mask) { /* all are split: the next round begins */
        t->mask = 2 * t->mask + 1;
        t->split = 0;
        grow(t, 2 * (t->mask + 1));
    }
}

static struct table_slot slot_for(struct table_node *n, uint64_t kept)
{
    const uint64_t address = (uintptr_t)n;
    CHECK(address >> TABLE_ADDRESS_BITS == 0);
    return (struct table_slot){kept << TABLE_ADDRESS_BITS | address};
}

void table_replace(struct table_slot *slot, struct table_node *n)
{
    *slot = slot_for(n, slot->bits >> TABLE_ADDRESS_BITS);
}

void table_insert(struct table *t, struct table_node *n, uint32_t hash)
{
    if (++t->count > TABLE_LOAD * table_bucket_count(t))
        split_one(t);
    put(bucket_at(t, table_bucket(t, hash)), tag_of(hash), slot_for(n, hash >> HASH_KEPT_FROM));
}

/* A first segment that is smaller would have to be copied; it is not worth that. */
bool table_is_sparse(const struct table *t)
{
    const size_t buckets = table_bucket_count(t);
    return buckets > SEGMENT_BUCKETS && t->count < (TABLE_LOAD - 1) * buckets;
}

void table_merge_one(struct table *t)
{
    if (t->split == 0) { /* none of this round is split: back to the one before */
        t->mask /= 2;
        t->split = t->mask + 1;
    }
    t->split--;
    const size_t last = t->mask + 1 + t->split;
    struct table_bucket *low = bucket_at(t, t->split), *high = bucket_at(t, last);
    table_set_note(t, t->split, MIN(TABLE_NOTE_MAX, (unsigned)low->note + high->note));
    for (const struct table_bucket *b = high; b != NULL; b = more_of(b))
        for (size_t i = 0, count = size_of(b); i < count; i++)
            put(low, b->tags[i], b->slots[i]);
    free_more(high);
    *high = (struct table_bucket){0};
    if (last % SEGMENT_BUCKETS == 0)
        free(t->segments[last / SEGMENT_BUCKETS]);
}
