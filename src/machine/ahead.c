/* ahead.c -- the rows of the next requests, asked for before they are needed.
 *
 * A million keys lie all over the memory. A look-up waits for two lines of it, one after the other:
 * most of what a SET costs in apply. The lines of many requests come in little more time than those
 * of one. First those of the keys; then, as far as they are large sets, hashes and sorted sets,
 * those of the elements that the requests name; then those of the scores that these had. */

#include "machine/machine_internal.h"

#include "command/args.h"
#include "command/keyspec.h"
#include "keyspace/cache.h"

#define AHEAD_REQUESTS 32
#define AHEAD_KEYS 64
#define AHEAD_ENOUGH 16 /* keys, for no further request: more would push each other out again */
#define AHEAD_NAME_MAX 256 /* a longer one takes longer to hash than its row to come */

struct asked {
    uint32_t rows[AHEAD_KEYS];
    struct element {
        struct bytes name; /* that is looked for in it; empty: none */
        bool has_score;    /* and may get this one */
        double score;
    } elements[AHEAD_KEYS];
    uint8_t requests[AHEAD_KEYS]; /* whose, from 0 */
    uint32_t count;
    uint32_t walking; /* a bit for each request: it walks, or has a probe */
    uint32_t missing; /* a bit for each request: rows of it may be missing from memory */
};
static_assert(AHEAD_REQUESTS <= 32, "a bit for each");

static struct element_names after_fields(struct element_spec spec, const struct request *r)
{
    for (uint32_t n = spec.first; n < r->arg_count; n++)
        if (bytes_equal_nocase_string(r->args[n - 2], "fields"))
            return (struct element_names){&r->args[n], .count = (r->arg_count - n) / spec.step,
                                          .step = spec.step};
    return (struct element_names){0};
}

struct element_names ahead_elements(const struct command *command, const struct request *r)
{
    const struct element_spec spec = command->elements;
    if (spec.first == 0 || r->arg_count <= (uint32_t)spec.first + spec.behind)
        return (struct element_names){0};
    if (spec.after_fields)
        return after_fields(spec, r);
    if (spec.step == 0)
        return (struct element_names){&r->args[spec.first], .count = 1, .step = 1};
    const uint32_t last = r->arg_count - 1 - spec.behind, more = (last - spec.first) / spec.step;
    return (struct element_names){&r->args[last - more * spec.step], .count = more + 1,
                                  .step = spec.step};
}

/* The first of names, mostly the only one. A write of a sorted set has the score before it. */
static struct element element_of(const struct command *command, struct element_names names)
{
    struct element e = {.name = BYTES_NONE};
    if (names.count == 0)
        return e;
    e.name = names.first[0];
    e.has_score = (command->acl & ACL_SORTEDSET) != 0 && (command->flags & CMD_WRITE) != 0 &&
                  command->elements.first > 2 && bytes_to_double(names.first[-1], &e.score);
    return e;
}

const struct command *ahead_keys(struct machine *m, const struct request *r, struct key_list *keys)
{
    if (r->kind != REQ_COMMAND || r->db >= keyspace_database_count(m->keyspace))
        return NULL;
    const struct command *command = command_find(r->args, r->arg_count, NULL);
    if (command == NULL || !command_arity_fits(command, r->arg_count))
        return NULL;
    const struct exec x = {.command = command, .args = r->args, .arg_count = r->arg_count,
                           .arena = &m->arena, .level = m->level};
    return keyspec_extract(&x, keys) ? command : NULL;
}

/* false: r needs further rows. */
static bool ask_for_keys(struct machine *m, const struct request *r, uint32_t number,
                         struct asked *asked)
{
    struct key_list keys;
    const struct command *command = ahead_keys(m, r, &keys);
    if (command == NULL)
        return r->kind == REQ_COMMAND;
    const struct element_names names = ahead_elements(command, r);
    const struct element element = element_of(command, names);
    const uint32_t before = asked->count;
    asked->walking |= (uint32_t)(ahead_walks(command, r) || command->probe != NULL) << number;
    if (command->walks && keys.count == 0)
        return false;
    for (size_t i = 0; i < keys.count && asked->count < AHEAD_KEYS; i++) {
        const struct bytes name = r->args[keys.keys[i].position];
        if (name.size > AHEAD_NAME_MAX)
            continue;
        asked->elements[asked->count] = element;
        asked->requests[asked->count] = (uint8_t)number;
        asked->rows[asked->count++] = keyspace_ask(m->keyspace, r->db, name);
    }
    if (command->has_patterns || (command->flags & CMD_TRY_READ) || is_replay(command))
        return false;
    return asked->count - before == keys.count && names.count <= 1 &&
           element.name.size <= AHEAD_NAME_MAX;
}

static void ask_for_rows(struct machine *m, struct asked *asked)
{
    struct cache *cache = keyspace_cache(m->keyspace);
    cache_bring(cache);
    for (uint32_t i = 0; i < asked->count && !cache_has_all(cache); i++)
        if (cache_seems_to_lack(cache, asked->rows[i]))
            asked->missing |= (uint32_t)1 << asked->requests[i];
}

static void note_walks(struct machine *m, struct asked *asked)
{
    if (asked->walking == 0 || cache_has_all(keyspace_cache(m->keyspace)))
        return;
    for (uint32_t i = 0; i < asked->count; i++) {
        const uint32_t bit = (uint32_t)1 << asked->requests[i];
        if ((asked->walking & bit) && keyspace_seems_in_rows(m->keyspace, asked->rows[i]))
            asked->missing |= bit;
    }
}

/* They take the places of the keys. */
static void ask_for_elements(struct machine *m, struct asked *asked)
{
    const uint32_t key_count = asked->count;
    asked->count = 0;
    for (uint32_t i = 0; i < key_count; i++) {
        const struct element *e = &asked->elements[i];
        if (e->name.size > 0 && e->name.size <= AHEAD_NAME_MAX &&
            keyspace_ask_element(m->keyspace, e->name, e->has_score ? &e->score : NULL,
                                 &asked->rows[i])) {
            asked->requests[asked->count] = asked->requests[i];
            asked->elements[asked->count] = *e;
            asked->rows[asked->count++] = asked->rows[i];
        }
    }
}

/* A new score deletes the row of the old one, which need not come from the disk for that. */
static void ask_for_old_scores(struct machine *m, const struct asked *asked)
{
    for (uint32_t i = 0; i < asked->count; i++)
        if (asked->elements[i].has_score)
            keyspace_ask_old_score(m->keyspace, asked->elements[i].name, asked->rows[i]);
    cache_bring(keyspace_cache(m->keyspace));
}

static struct look_ahead ask_for_next(struct machine *m, struct bytes requests)
{
    struct reader reader;
    struct asked asked;
    asked.count = asked.walking = asked.missing = 0;
    uint32_t seen = 0;
    reader_init(&reader, requests);
    do {
        struct request r;
        if (!request_decode(&reader, &m->arena, &r)) {
            seen++;
            break;
        }
        r = request_without_client(&r);
        if (!ask_for_keys(m, &r, seen, &asked) && !cache_has_all(keyspace_cache(m->keyspace)))
            asked.missing |= (uint32_t)1 << seen;
        seen++;
    } while (seen < AHEAD_REQUESTS && asked.count < AHEAD_ENOUGH && reader_left(&reader) > 0);
    ask_for_rows(m, &asked);
    note_walks(m, &asked);
    ask_for_elements(m, &asked);
    if (asked.count > 0) {
        ask_for_rows(m, &asked);
        ask_for_old_scores(m, &asked);
    }
    arena_reset(&m->arena);
    return (struct look_ahead){seen, asked.missing};
}

bool machine_look_ahead(struct machine *m, struct look_ahead *ahead, struct bytes requests)
{
    if (ahead->left == 0)
        *ahead = ask_for_next(m, requests);
    const bool may_lack = ahead->missing & 1;
    ahead->left--;
    ahead->missing >>= 1;
    return may_lack;
}
