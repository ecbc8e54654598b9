/* access.c -- see access.h. */

#include "keyspace/access.h"

#include <stdlib.h>

#include "base/panic.h"
#include "base/prefetch.h"

#define LINE_BITS_MIN 14
#define LINE_BITS_MAX 20
#define LINE_SIZE 64 /* one line of the processor's cache */
#define WAYS 7
#define COUNTER_MAX 255
#define USES_MAX 512 /* two to each page of the lines */
#define ASKED_AHEAD 32
/* A tag has the bits of a mixed key below those of the smallest table's line. So line and tag tell
 * the key's line in a table of any size. */
#define TAG_SHIFT (32 - LINE_BITS_MIN)
/* Reads have the node's time, entries the log's. A use that is further ahead had a wrong clock. */
#define SKEW_MINUTES 10
#define MINUTES_MASK 0xffffff
#define SAMPLE_RANK 64 /* a sample is so large that the wanted rank is this one in it */
#define SAMPLE_LINES_MAX 2048

struct place {
    uint32_t tag; /* 0: free */
    uint32_t value;
};

struct line {
    uint32_t forgotten_s; /* no key that it has forgotten was used later */
    uint32_t unused;
    struct place places[WAYS];
};

#define DELETED UINT64_MAX /* in place of the time */

struct use {
    uint64_t key, now_s;
};

struct access {
    struct line *lines; /* in memory, aligned; as many as line_bits can name */
    void *memory;
    uint32_t line_bits;
    struct use uses[USES_MAX]; /* not in lines yet */
    size_t use_count;
    enum access_kept kept;
    struct lfu_rule lfu;
    uint64_t since_s;
    struct prng chance; /* decides nothing that another node sees */
};

static size_t lines_size(const struct access *a)
{
    return sizeof(*a->lines) << a->line_bits;
}

/* Pages that no key has come to yet take no memory. */
static void make_lines(struct access *a, uint32_t line_bits)
{
    static_assert(sizeof(struct line) == LINE_SIZE, "a line is a line of the processor's cache");
    a->line_bits = line_bits;
    a->memory = xcalloc(1, lines_size(a) + LINE_SIZE);
    const uintptr_t at = (uintptr_t)a->memory;
    a->lines = (void *)((uint8_t *)a->memory + (LINE_SIZE - at % LINE_SIZE) % LINE_SIZE);
}

struct access *access_new(void)
{
    struct access *a = xcalloc(1, sizeof(*a));
    make_lines(a, LINE_BITS_MIN);
    a->lfu = (struct lfu_rule){10, 1};
    prng_seed(&a->chance, 1);
    return a;
}

void access_free(struct access *a)
{
    if (a != NULL)
        free(a->memory);
    free(a);
}

void access_reset(struct access *a, uint64_t now_s)
{
    memset(a->lines, 0, lines_size(a));
    a->use_count = 0;
    a->since_s = now_s;
}

void access_keep(struct access *a, enum access_kept kept, uint64_t now_s)
{
    if (a->kept == kept)
        return;
    access_reset(a, now_s);
    a->kept = kept;
}

void access_set_lfu(struct access *a, struct lfu_rule rule)
{
    a->lfu = rule;
}

/* --- places ----------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t key)
{
    key *= UINT64_C(0x9e3779b97f4a7c15);
    return key ^ key >> 32;
}

static struct line *line_of(struct access *a, uint64_t key)
{
    return &a->lines[mix(key) >> (64 - a->line_bits)];
}

static uint32_t tag_of(uint64_t key)
{
    return (uint32_t)(mix(key) >> TAG_SHIFT) | 1;
}

static struct place *find(struct access *a, uint64_t key)
{
    struct line *line = line_of(a, key);
    const uint32_t tag = tag_of(key);
    for (size_t i = 0; i < WAYS; i++)
        if (line->places[i].tag == tag)
            return &line->places[i];
    return NULL;
}

/* --- frequencies ------------------------------------------------------------------------------ */

static uint32_t pack(uint8_t counter, uint64_t now_s)
{
    return (uint32_t)(now_s / 60) << 8 | counter;
}

/* now_s, or the value's own time where that is slightly ahead. */
static uint64_t not_before(uint32_t value, uint64_t now_s)
{
    const uint64_t ahead = ((value >> 8) - now_s / 60) & MINUTES_MASK;
    return ahead <= SKEW_MINUTES ? now_s + 60 * ahead : now_s;
}

/* As Redis's LFUDecrAndReturn: one less for each period that has passed. */
static uint8_t decayed(const struct access *a, uint32_t value, uint64_t now_s)
{
    const uint32_t minutes = (not_before(value, now_s) / 60 - (value >> 8)) & MINUTES_MASK;
    const uint32_t periods = a->lfu.decay_minutes == 0 ? 0 : minutes / a->lfu.decay_minutes;
    const uint32_t counter = value & COUNTER_MAX;
    return (uint8_t)(counter - MIN(counter, periods));
}

/* As Redis's LFULogIncr: the higher, the less likely. */
static uint8_t raised(struct access *a, uint8_t counter)
{
    if (counter == COUNTER_MAX)
        return counter;
    const uint64_t above = (uint64_t)(counter - MIN(counter, ACCESS_NEW_COUNTER));
    return (uint8_t)(counter + (prng_below(&a->chance, above * a->lfu.log_factor + 1) == 0));
}

/* --- in and out ------------------------------------------------------------------------------- */

static uint32_t warmth(const struct access *a, const struct place *p, uint64_t now_s)
{
    if (p == NULL || p->tag == 0)
        return 0;
    if (a->kept == ACCESS_FREQUENCY)
        return 1u + decayed(a, p->value, now_s);
    return p->value > now_s + 60 * (uint64_t)SKEW_MINUTES ? 1 : MAX(p->value, 1);
}

/* A free one, or the coldest. */
static struct place *coldest_of(const struct access *a, struct line *line, uint64_t now_s)
{
    struct place *coldest = &line->places[0];
    uint32_t least = warmth(a, coldest, now_s);
    for (size_t i = 1; i < WAYS && least > 0; i++) {
        const uint32_t other = warmth(a, &line->places[i], now_s);
        if (other < least) {
            coldest = &line->places[i];
            least = other;
        }
    }
    return coldest;
}

static void give_up(const struct access *a, struct line *line, const struct place *p,
                    uint64_t now_s)
{
    const uint32_t now = (uint32_t)now_s, used_s = a->kept == ACCESS_TIME ? p->value : now;
    if (p->tag != 0)
        line->forgotten_s = MAX(line->forgotten_s, MIN(used_s, now));
}

/* A place for a key that has none. */
static struct place *take(struct access *a, uint64_t key, uint64_t now_s)
{
    struct line *line = line_of(a, key);
    struct place *coldest = coldest_of(a, line, now_s);
    give_up(a, line, coldest, now_s);
    coldest->tag = tag_of(key);
    return coldest;
}

static void note(struct access *a, uint64_t key, uint64_t now_s)
{
    struct place *p = find(a, key);
    if (p == NULL)
        take(a, key, now_s)->value =
            a->kept == ACCESS_TIME ? (uint32_t)now_s : pack(ACCESS_NEW_COUNTER, now_s);
    else if (a->kept == ACCESS_TIME)
        p->value = (uint32_t)now_s;
    else
        p->value = pack(raised(a, decayed(a, p->value, now_s)), not_before(p->value, now_s));
}

static void forget(struct access *a, uint64_t key)
{
    struct place *p = find(a, key);
    if (p != NULL)
        *p = (struct place){0};
}

static void settle(struct access *a)
{
    for (size_t i = 0; i < a->use_count; i++) {
        const struct use *use = &a->uses[i];
        if (i % ASKED_AHEAD == 0)
            for (size_t j = i; j < MIN(i + ASKED_AHEAD, a->use_count); j++)
                prefetch(line_of(a, a->uses[j].key));
        if (use->now_s == DELETED)
            forget(a, use->key);
        else
            note(a, use->key, use->now_s);
    }
    a->use_count = 0;
}

static void put(struct access *a, uint64_t key, uint32_t value, uint64_t now_s)
{
    settle(a);
    struct place *p = find(a, key);
    if (p == NULL)
        p = take(a, key, now_s);
    p->value = value;
}

void access_note(struct access *a, uint64_t key, uint64_t now_s)
{
    if (a == NULL)
        return;
    if (a->use_count == USES_MAX)
        settle(a);
    a->uses[a->use_count++] = (struct use){key, now_s};
}

void access_forget(struct access *a, uint64_t key)
{
    access_note(a, key, DELETED);
}

/* When a key that is not remembered may have been used last. */
static uint64_t unknown_since(struct access *a, uint64_t key)
{
    return MAX(a->since_s, (uint64_t)line_of(a, key)->forgotten_s);
}

uint64_t access_idle_s(struct access *a, uint64_t key, uint64_t now_s)
{
    if (a->kept != ACCESS_TIME)
        return 0;
    settle(a);
    const struct place *p = find(a, key);
    const uint64_t used_s = p != NULL ? p->value : unknown_since(a, key);
    return now_s - MIN(now_s, used_s);
}

void access_set_idle(struct access *a, uint64_t key, uint64_t idle_s, uint64_t now_s)
{
    if (a->kept == ACCESS_TIME)
        put(a, key, (uint32_t)(now_s - MIN(now_s, idle_s)), now_s);
}

uint8_t access_frequency(struct access *a, uint64_t key, uint64_t now_s)
{
    settle(a);
    const struct place *p = a->kept == ACCESS_FREQUENCY ? find(a, key) : NULL;
    const uint32_t value = p != NULL ? p->value : pack(ACCESS_NEW_COUNTER, unknown_since(a, key));
    return decayed(a, value, now_s);
}

void access_set_frequency(struct access *a, uint64_t key, uint8_t counter, uint64_t now_s)
{
    if (a->kept == ACCESS_FREQUENCY)
        put(a, key, pack(counter, now_s), now_s);
}

/* --- for eviction ----------------------------------------------------------------------------- */

uint32_t access_warmth(struct access *a, uint64_t key, uint64_t now_s)
{
    settle(a);
    return warmth(a, find(a, key), now_s);
}

static int warmest_first(const void *a, const void *b)
{
    const uint32_t *x = a, *y = b;
    return (*x < *y) - (*x > *y);
}

uint32_t access_warmth_at_rank(struct access *a, uint64_t count, uint64_t now_s)
{
    const uint64_t all_lines = (uint64_t)1 << a->line_bits;
    const uint64_t lines = SAMPLE_RANK * all_lines / MAX(count, 1) + 1;
    if (lines > SAMPLE_LINES_MAX)
        return UINT32_MAX;
    settle(a);
    const struct line *first = &a->lines[prng_below(&a->chance, all_lines - lines)];
    uint32_t *sample = xmalloc(lines * WAYS * sizeof(*sample));
    size_t size = 0;
    for (size_t i = 0; i < lines * WAYS; i++) {
        sample[size] = warmth(a, &first[i / WAYS].places[i % WAYS], now_s);
        size += sample[size] > 0;
    }
    qsort(sample, size, sizeof(*sample), warmest_first);
    const uint32_t found = size > SAMPLE_RANK ? sample[SAMPLE_RANK] : 0;
    free(sample);
    return found;
}

/* --- another size ----------------------------------------------------------------------------- */

/* top: the line's number in the smallest table. */
static void take_over(struct access *a, const struct line *from, uint64_t top, uint64_t now_s)
{
    a->since_s = MAX(a->since_s, (uint64_t)from->forgotten_s);
    for (const struct place *p = from->places; p < from->places + WAYS; p++) {
        if (p->tag == 0)
            continue;
        struct line *line = &a->lines[(top << 32 | p->tag) >> (64 - TAG_SHIFT - a->line_bits)];
        struct place *coldest = coldest_of(a, line, now_s);
        const bool is_warmer = warmth(a, p, now_s) > warmth(a, coldest, now_s);
        give_up(a, line, is_warmer ? coldest : p, now_s);
        if (is_warmer)
            *coldest = *p;
    }
}

void access_resize(struct access *a, uint64_t keys, uint64_t now_s)
{
    const uint32_t old_bits = a->line_bits;
    uint32_t line_bits = LINE_BITS_MIN;
    while (line_bits < LINE_BITS_MAX && (uint64_t)WAYS << line_bits < keys)
        line_bits++;
    if (line_bits == old_bits)
        return;
    settle(a);
    const struct line *old = a->lines;
    void *old_memory = a->memory;
    make_lines(a, line_bits);
    for (uint64_t i = 0; i < (uint64_t)1 << old_bits; i++)
        take_over(a, &old[i], i >> (old_bits - LINE_BITS_MIN), now_s);
    free(old_memory);
}
