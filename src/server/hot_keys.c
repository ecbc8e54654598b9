#include "server/hot_keys.h"

#include <stdlib.h>

#include "base/encode.h"
#include "base/panic.h"
#include "base/xxh3.h"
#include "command/keyspec.h"

/* --- tables ----------------------------------------------------------------------------------- */

static void table_free(struct hot_table *t)
{
    for (size_t i = 0; t != NULL && i < HOT_LINES * HOT_WAYS; i++)
        free(t->places[i / HOT_WAYS][i % HOT_WAYS].name);
    free(t);
}

static bool is_key(const struct hot_key *k, uint64_t hash, uint32_t db, struct bytes name)
{
    return k->hash == hash && k->db == db && bytes_equal(bytes_of(k->name, k->size), name);
}

static void table_add(struct hot_table *t, uint32_t db, struct bytes name, uint64_t amount)
{
    const uint64_t hash = xxh3(name) | 1;
    struct hot_key *line = t->places[(hash >> 32) % HOT_LINES], *least = line;
    for (size_t i = 0; i < HOT_WAYS; i++) {
        if (is_key(&line[i], hash, db, name)) {
            line[i].seen += amount;
            line[i].rank += amount;
            return;
        }
        if (line[i].rank < least->rank)
            least = &line[i];
    }
    const uint64_t rank = least->rank + amount;
    free(least->name);
    *least = (struct hot_key){.hash = hash, .seen = amount, .rank = rank, .db = db,
                              .size = (uint32_t)name.size, .name = xmalloc(name.size + 1)};
    memcpy(least->name, name.data, name.size);
}

static int busier_first(const void *a, const void *b)
{
    const struct hot_key *const *x = a, *const *y = b;
    return (*x)->seen < (*y)->seen ? 1 : (*x)->seen > (*y)->seen ? -1 : 0;
}

uint32_t hot_keys_list(const struct hot_session *session, enum hot_metric metric,
                       const struct hot_key **to, uint32_t max)
{
    const struct hot_key *all[HOT_LINES * HOT_WAYS];
    const struct hot_table *t = session->tables[metric];
    uint32_t count = 0;
    for (size_t i = 0; t != NULL && i < HOT_LINES * HOT_WAYS; i++) {
        const struct hot_key *k = &t->places[i / HOT_WAYS][i % HOT_WAYS];
        if (k->hash != 0 && k->seen > 0)
            all[count++] = k;
    }
    if (count > 0)
        qsort(all, count, sizeof(*all), busier_first);
    count = MIN(count, max);
    memcpy(to, all, count * sizeof(*to));
    return count;
}

/* --- sessions --------------------------------------------------------------------------------- */

static void look_who_is_on(struct hot_keys *h)
{
    h->is_on = false;
    for (int user = 0; user < HOT_USERS; user++)
        h->is_on = h->is_on || h->sessions[user].is_on;
    if (!h->is_on)
        buf_clear(&h->names);
    h->name_count = h->key_count = 0;
}

void hot_keys_forget(struct hot_keys *h, enum hot_user user)
{
    struct hot_session *s = &h->sessions[user];
    for (int metric = 0; metric < HOT_METRICS; metric++)
        table_free(s->tables[metric]);
    free(s->options.slots);
    *s = (struct hot_session){0};
    look_who_is_on(h);
}

void hot_keys_begin(struct hot_keys *h, enum hot_user user, const struct hot_options *options)
{
    struct hot_session *s = &h->sessions[user];
    hot_keys_forget(h, user);
    s->is_on = true;
    s->options = *options;
    for (int metric = 0; metric < HOT_METRICS; metric++)
        if (options->has[metric])
            s->tables[metric] = xcalloc(1, sizeof(*s->tables[metric]));
    if (h->chance.state[0] == 0) {
        uint64_t seed;
        prng_secret(&seed, sizeof(seed));
        prng_seed(&h->chance, seed);
    }
    look_who_is_on(h);
}

void hot_keys_end(struct hot_keys *h, enum hot_user user)
{
    h->sessions[user].is_on = false;
    look_who_is_on(h);
}

void hot_keys_fade(struct hot_keys *h, enum hot_user user)
{
    struct hot_session *s = &h->sessions[user];
    for (int metric = 0; metric < HOT_METRICS; metric++) {
        s->all[metric] /= 2;
        for (size_t i = 0; s->tables[metric] != NULL && i < HOT_LINES * HOT_WAYS; i++) {
            struct hot_key *k = &s->tables[metric]->places[i / HOT_WAYS][i % HOT_WAYS];
            k->seen /= 2;
            k->rank /= 2;
        }
    }
}

void hot_keys_clear(struct hot_keys *h)
{
    for (int user = 0; user < HOT_USERS; user++)
        hot_keys_forget(h, (enum hot_user)user);
}

/* --- commands --------------------------------------------------------------------------------- */

void hot_keys_note(struct hot_keys *h, const struct exec *x)
{
    struct key_list keys;
    if (!keyspec_extract(x, &keys))
        return;
    h->key_count += (uint32_t)keys.count;
    for (size_t i = 0; i < keys.count && h->name_count < HOT_KEYS_MAX; i++) {
        const struct bytes name = x->args[keys.keys[i].position];
        if (name.size > HOT_NAME_MAX || (keys.keys[i].flags & KEY_NOT_KEY) != 0)
            continue;
        buf_append_le32(&h->names, x->db);
        buf_append_le32(&h->names, (uint32_t)name.size);
        buf_append_bytes(&h->names, name);
        h->name_count++;
    }
}

static bool is_in_slots(const struct hot_options *o, struct bytes name)
{
    const uint32_t slot = o->slots == NULL ? 0 : keyspace_slot(name);
    return o->slots == NULL || (o->slots[slot / 64] >> slot % 64 & 1) != 0;
}

static void account(struct hot_keys *h, struct hot_session *s, const struct hot_cost *cost)
{
    const uint64_t amounts[HOT_METRICS] = {[HOT_CPU] = cost->ticks, [HOT_NET] = cost->net_bytes};
    const bool is_sampled =
        s->options.sample <= 1 || prng_chance(&h->chance, 1, s->options.sample);
    bool is_in = false;
    struct reader names;
    reader_init(&names, buf_bytes(&h->names));
    for (uint32_t i = 0; i < h->name_count; i++) {
        const uint32_t db = reader_le32(&names);
        const struct bytes name = reader_bytes(&names, reader_le32(&names));
        if (!is_in_slots(&s->options, name))
            continue;
        is_in = true;
        for (int metric = 0; metric < HOT_METRICS && is_sampled; metric++)
            if (s->tables[metric] != NULL)
                table_add(s->tables[metric], db, name, amounts[metric] / h->key_count);
    }
    for (int metric = 0; metric < HOT_METRICS; metric++) {
        s->all[metric] += amounts[metric];
        s->of_slots[metric] += is_in ? amounts[metric] : 0;
        s->sampled[metric] += is_in && is_sampled ? amounts[metric] : 0;
    }
}

void hot_keys_ran(struct hot_keys *h, const struct hot_cost *cost)
{
    for (int user = 0; user < HOT_USERS; user++) {
        struct hot_session *s = &h->sessions[user];
        if (s->is_on && cost->now_us < s->options.until_us)
            account(h, s, cost);
        else if (s->is_on)
            s->is_on = false;
    }
    buf_recycle(&h->names);
    look_who_is_on(h);
}
