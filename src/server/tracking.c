#include "server/tracking.h"

#include <stdlib.h>

#include "base/panic.h"
#include "command/keyspec.h"
#include "resp/resp_write.h"
#include "server/server.h"

#define EVICTIONS_PER_TURN 100 /* beside one for each new key, while the table is over its limit */
#define SWEPT_IDS_MIN 64       /* a key with fewer readers keeps those that have left */

struct tracked_key {
    struct dict_node node;
    uint64_t *ids; /* rising */
    uint32_t count, capacity, size;
    char name[];
};

/* A key that was changed under a prefix, and by whom (0: by several, or nobody of this node). */
struct changed_key {
    struct dict_node node;
    uint64_t by;
    uint32_t size;
    char name[];
};

struct prefix {
    struct prefix_entry entry; /* in tracking.prefixes */
    struct queue_node in_due;  /* while changed has keys */
    struct queue uses;
    struct dict changed;
    uint32_t size;
    char text[];
};

struct prefix_use {
    struct queue_node in_prefix, in_conn;
    struct conn *conn;
    struct prefix *prefix;
};

static struct bytes tracked_name(const struct dict_node *node)
{
    const struct tracked_key *key = container_of(node, struct tracked_key, node);
    return bytes_of(key->name, key->size);
}

static struct bytes changed_name(const struct dict_node *node)
{
    const struct changed_key *key = container_of(node, struct changed_key, node);
    return bytes_of(key->name, key->size);
}

void tracking_init(struct tracking *t)
{
    *t = (struct tracking){0};
    dict_init(&t->keys, tracked_name);
    prefix_index_init(&t->prefixes);
    queue_init(&t->due);
}

void tracker_init(struct tracker *t)
{
    *t = (struct tracker){0};
    queue_init(&t->prefixes);
}

static void release_key(struct dict_node *node)
{
    struct tracked_key *key = container_of(node, struct tracked_key, node);
    free(key->ids);
    free(key);
}

static void key_free(struct tracking *t, struct tracked_key *key)
{
    dict_remove(&t->keys, &key->node);
    t->items -= key->count;
    release_key(&key->node);
}

static void forget_keys(struct server *s)
{
    litter_take(&s->litter, &s->tracking.keys, release_key);
    s->tracking.items = 0;
}

void tracking_clear(struct server *s)
{
    prefix_index_clear(&s->tracking.prefixes);
    forget_keys(s);
}

/* --- on and off ------------------------------------------------------------------------------- */

static struct bytes prefix_text(const struct prefix *p)
{
    return bytes_of(p->text, p->size);
}

static void forget_changed(struct prefix *p)
{
    if (p->changed.count > 0)
        queue_remove(&p->in_due);
    struct dict_node *node = dict_first(&p->changed), *next;
    for (; node != NULL; node = next) {
        next = dict_next(&p->changed, node);
        dict_remove(&p->changed, node);
        free(container_of(node, struct changed_key, node));
    }
}

static struct prefix *prefix_need(struct tracking *t, struct bytes text)
{
    struct prefix_entry *entry = NULL;
    while ((entry = prefix_index_next(&t->prefixes, text, entry)) != NULL) {
        struct prefix *p = container_of(entry, struct prefix, entry);
        if (bytes_equal(prefix_text(p), text))
            return p;
    }
    if (t->prefix_count >= TRACKING_PREFIXES_MAX)
        return NULL;
    struct prefix *p = xcalloc(1, sizeof(*p) + text.size);
    p->size = (uint32_t)text.size;
    if (text.size > 0)
        memcpy(p->text, text.data, text.size);
    queue_init(&p->uses);
    dict_init(&p->changed, changed_name);
    prefix_index_add(&t->prefixes, &p->entry, text);
    t->prefix_count++;
    return p;
}

static void use_end(struct tracking *t, struct prefix_use *use)
{
    struct prefix *p = use->prefix;
    queue_remove(&use->in_prefix);
    queue_remove(&use->in_conn);
    free(use);
    if (!queue_is_empty(&p->uses))
        return;
    forget_changed(p);
    dict_clear(&p->changed);
    prefix_index_remove(&t->prefixes, &p->entry);
    t->prefix_count--;
    free(p);
}

static bool use_prefix(struct conn *c, struct bytes text)
{
    struct prefix *p = prefix_need(&c->server->tracking, text);
    if (p == NULL)
        return false;
    const struct queue *own = &c->tracker.prefixes;
    struct queue_node *node = text.size == 0 ? queue_first(own) : NULL; /* no other comes twice */
    for (; node != NULL; node = queue_next(own, node))
        if (container_of(node, struct prefix_use, in_conn)->prefix == p)
            return true;
    struct prefix_use *use = xmalloc(sizeof(*use));
    *use = (struct prefix_use){.conn = c, .prefix = p};
    queue_push_back(&p->uses, &use->in_prefix);
    queue_push_back(&c->tracker.prefixes, &use->in_conn);
    c->tracker.prefix_bytes += sizeof(*use) + p->size;
    return true;
}

bool tracking_on(struct conn *c, const struct tracking_options *options)
{
    struct tracker *t = &c->tracker;
    if (!t->is_on)
        c->server->tracking.clients++;
    t->is_on = true;
    t->is_bcast = options->is_bcast;
    t->is_optin = options->is_optin;
    t->is_optout = options->is_optout;
    t->is_noloop = options->is_noloop;
    t->is_broken = false;
    t->redirect = options->redirect;
    if (!t->is_bcast)
        return true;
    bool fits = options->prefix_count > 0 || use_prefix(c, BYTES_NONE);
    for (size_t i = 0; i < options->prefix_count && fits; i++)
        fits = use_prefix(c, options->prefixes[i]);
    return fits;
}

void tracking_off(struct conn *c)
{
    struct tracker *t = &c->tracker;
    struct queue_node *node;
    while ((node = queue_first(&t->prefixes)) != NULL)
        use_end(&c->server->tracking, container_of(node, struct prefix_use, in_conn));
    if (t->is_on)
        c->server->tracking.clients--;
    tracker_init(t);
}

struct bytes *tracking_prefixes(const struct conn *c, size_t *count)
{
    const struct queue *own = &c->tracker.prefixes;
    const struct queue_node *node;
    *count = 0;
    for (node = queue_first(own); node != NULL; node = queue_next(own, node))
        (*count)++;
    struct bytes *all = xmalloc(*count * sizeof(*all)), *next = all;
    for (node = queue_first(own); node != NULL; node = queue_next(own, node))
        *next++ = prefix_text(container_of(node, struct prefix_use, in_conn)->prefix);
    return all;
}

/* --- reads ------------------------------------------------------------------------------------ */

/* Room for as many ids again as stay, so that each new one pays for two looks at most. */
static void make_room(struct server *s, struct tracked_key *key)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < key->count; i++)
        if (key->count < SWEPT_IDS_MIN || conn_by_id(s, key->ids[i]) != NULL)
            key->ids[kept++] = key->ids[i];
    s->tracking.items -= key->count - kept;
    key->count = kept;
    key->capacity = MAX(2, 2 * kept);
    key->ids = xrealloc(key->ids, key->capacity * sizeof(*key->ids));
}

/* Where id is, or belongs. */
static uint32_t place_of(const struct tracked_key *key, uint64_t id)
{
    uint32_t low = 0, high = key->count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (key->ids[middle] < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void note_reader(struct server *s, struct tracked_key *key, uint64_t id)
{
    uint32_t low = place_of(key, id);
    if (low < key->count && key->ids[low] == id)
        return;
    if (key->count == key->capacity) {
        make_room(s, key);
        low = place_of(key, id);
    }
    memmove(key->ids + low + 1, key->ids + low, (key->count - low) * sizeof(*key->ids));
    key->ids[low] = id;
    key->count++;
    s->tracking.items++;
}

static void remember(struct server *s, struct bytes name, uint64_t id)
{
    struct tracking *t = &s->tracking;
    struct dict_node *node = dict_find(&t->keys, name);
    if (node == NULL) {
        struct tracked_key *key = xcalloc(1, sizeof(*key) + name.size);
        key->size = (uint32_t)name.size;
        if (name.size > 0)
            memcpy(key->name, name.data, name.size);
        node = &key->node;
        dict_add(&t->keys, node);
        t->new_keys++;
    }
    note_reader(s, container_of(node, struct tracked_key, node), id);
}

/* By way of x's host: earlier changes of a transaction or script are told at its end, and would
 * take the keys out again. */
static void remember_all(const struct exec *x, const struct exec *asked)
{
    struct key_list keys;
    if (!keyspec_extract(asked, &keys))
        return;
    for (size_t i = 0; i < keys.count; i++)
        x->host->tracks(x->host_context, x, &asked->args[keys.keys[i].position]);
}

void tracking_dispatched(struct conn *c, const char *name)
{
    if (!c->session.in_multi && strncmp(name, "client", 6) != 0)
        c->tracker.caching = false;
}

void tracking_begins(const struct exec *x)
{
    const struct conn *c = x->client;
    const struct tracker *t = &c->tracker;
    if (t->is_on && c->server->tracking.current_us == 0) /* the next cron may find it stale again */
        c->server->tracking.current_us = c->server->now_us;
    if (!t->is_on || t->is_bcast || !(x->command->flags & CMD_READ) ||
        strcmp(x->command->group, "scripting") == 0)
        return;
    const bool given = c->replying != NULL && c->replying->caching;
    if ((t->is_optin && !given) || (t->is_optout && given))
        return;
    /* A script that reads is taken to have read all keys it declares, as in Redis 7.0, and those
     * that it did read, declared or not, as since 7.2. */
    if (x->in_script && !x->script_has_read)
        remember_all(x, x->script);
    remember_all(x, x);
}

/* --- telling ---------------------------------------------------------------------------------- */

/* What one client or many are told: an array of keys or a null, as RESP. */
struct notice {
    struct buf bytes;
    struct shared_text *shared; /* not NULL: it has the bytes */
};

static void notice_share(struct server *s, struct notice *n, uint64_t receivers)
{
    if (shared_text_pays(n->bytes.size, receivers))
        n->shared = shared_text_new(s, &n->bytes);
}

static void notice_clear(struct server *s, struct notice *n)
{
    buf_clear(&n->bytes);
    shared_text_unref(s, n->shared);
}

/* c (or to whom it redirects) is told. */
static void tell(struct conn *c, const struct notice *notice)
{
    struct server *s = c->server;
    struct conn *to = c;
    struct buf message = {0};
    if (c->tracker.redirect != 0) {
        to = conn_by_id(s, c->tracker.redirect);
        if (to == NULL) {
            c->tracker.is_broken = true;
            to = c;
            if (c->session.protocol == RESP3) {
                resp_push(&message, RESP3, 2);
                resp_bulk(&message, BYTES("tracking-redir-broken"));
                resp_int64(&message, (int64_t)c->tracker.redirect);
            }
            notice = NULL;
        }
    }
    if (notice != NULL && to->session.protocol == RESP3) {
        resp_push(&message, RESP3, 2);
        resp_bulk(&message, BYTES("invalidate"));
    } else if (notice != NULL && to != c && pubsub_is_subscriber(to)) {
        resp_push(&message, RESP2, 3);
        resp_bulk(&message, BYTES("message"));
        resp_bulk(&message, BYTES("__redis__:invalidate"));
    } else {
        notice = NULL; /* RESP2 has no pushes */
    }
    if (notice != NULL)
        buf_append_bytes(&message, buf_bytes(&notice->bytes));
    if (notice != NULL && notice->shared != NULL)
        conn_push_shared(to, buf_bytes(&message), notice->shared);
    else if (message.size > 0)
        conn_push(to, buf_bytes(&message));
    buf_clear(&message);
}

/* Tells all who may hold the key; by: who changed it. */
static void invalidate(struct server *s, struct tracked_key *key, const struct conn *by)
{
    struct notice notice = {0};
    resp_array(&notice.bytes, 1);
    resp_bulk(&notice.bytes, bytes_of(key->name, key->size));
    notice_share(s, &notice, key->count);
    for (uint32_t i = 0; i < key->count; i++) {
        struct conn *c = conn_by_id(s, key->ids[i]);
        if (c == NULL || !c->tracker.is_on || c->tracker.is_bcast ||
            (c->tracker.is_noloop && c == by))
            continue;
        tell(c, &notice);
    }
    notice_clear(s, &notice);
    key_free(&s->tracking, key);
}

static void note_changed(struct prefix *p, struct bytes name, uint64_t by)
{
    struct dict_node *node = dict_find(&p->changed, name);
    if (node == NULL) {
        struct changed_key *key = xcalloc(1, sizeof(*key) + name.size);
        key->size = (uint32_t)name.size;
        if (name.size > 0)
            memcpy(key->name, name.data, name.size);
        key->by = by;
        dict_add(&p->changed, &key->node);
    } else if (container_of(node, struct changed_key, node)->by != by) {
        container_of(node, struct changed_key, node)->by = 0;
    }
}

void tracking_changed(struct server *s, const struct exec *x, const struct key_change *change)
{
    struct tracking *t = &s->tracking;
    const struct conn *by = x->client;
    struct prefix_entry *entry = NULL;
    while ((entry = prefix_index_next(&t->prefixes, change->key, entry)) != NULL) {
        struct prefix *p = container_of(entry, struct prefix, entry);
        if (!bytes_has_prefix(change->key, prefix_text(p)))
            continue;
        if (p->changed.count == 0)
            queue_push_back(&t->due, &p->in_due);
        note_changed(p, change->key, by == NULL ? 0 : by->id);
    }
    struct dict_node *found = dict_find(&t->keys, change->key);
    if (found != NULL)
        invalidate(s, container_of(found, struct tracked_key, node), by);
}

static void tell_of_all_keys(struct conn *c)
{
    const struct conn *to =
        c->tracker.redirect == 0 ? c : conn_by_id(c->server, c->tracker.redirect);
    struct notice null = {0};
    resp_null(&null.bytes, to != NULL && to->session.protocol == RESP3 ? RESP3 : RESP2);
    tell(c, &null);
    notice_clear(c->server, &null);
}

void tracking_read(struct conn *c, const struct bytes *key)
{
    if (key != NULL)
        remember(c->server, *key, c->id);
    else
        tell_of_all_keys(c);
}

void tracking_flushed(struct server *s)
{
    forget_keys(s); /* also what those read who track no more */
    const struct queue_node *node = s->tracking.clients == 0 ? NULL : queue_first(&s->conns);
    for (; node != NULL; node = queue_next(&s->conns, node)) {
        struct conn *c = container_of(node, struct conn, node);
        if (c->tracker.is_on)
            tell_of_all_keys(c);
    }
}

/* The keys changed under p, but for those that the client not_by alone changed (0: all). */
static size_t write_changed(const struct prefix *p, uint64_t not_by, struct buf *to)
{
    size_t count = 0;
    buf_reset(to);
    const size_t at = resp_defer(to);
    const struct dict_node *node = dict_first(&p->changed);
    for (; node != NULL; node = dict_next(&p->changed, node)) {
        const struct changed_key *key = container_of(node, struct changed_key, node);
        if (not_by != 0 && key->by == not_by)
            continue;
        resp_bulk(to, bytes_of(key->name, key->size));
        count++;
    }
    resp_defer_end(to, at, RESP2, RESP_ARRAY, count);
    return count;
}

/* Only these need a list of their own with NOLOOP. */
static void mark_changers(struct server *s, const struct prefix *p)
{
    s->tracking.round++;
    const struct dict_node *node = dict_first(&p->changed);
    for (; node != NULL; node = dict_next(&p->changed, node)) {
        const uint64_t by = container_of(node, struct changed_key, node)->by;
        struct conn *c = by == 0 ? NULL : conn_by_id(s, by);
        if (c != NULL)
            c->tracker.changed_round = s->tracking.round;
    }
}

static void tell_prefix(struct server *s, struct prefix *p)
{
    struct notice all = {0}, others = {0};
    write_changed(p, 0, &all.bytes);
    notice_share(s, &all, queue_count(&p->uses));
    mark_changers(s, p);
    const struct queue_node *node = queue_first(&p->uses);
    for (; node != NULL; node = queue_next(&p->uses, node)) {
        struct conn *c = container_of(node, struct prefix_use, in_prefix)->conn;
        if (!c->tracker.is_noloop || c->tracker.changed_round != s->tracking.round)
            tell(c, &all);
        else if (write_changed(p, c->id, &others.bytes) > 0)
            tell(c, &others);
    }
    notice_clear(s, &all);
    notice_clear(s, &others);
    forget_changed(p);
}

/* Whoever may hold a key that we forget is told as if it had changed. */
static void limit_keys(struct server *s)
{
    struct tracking *t = &s->tracking;
    const uint64_t max = (uint64_t)s->config.tracking_table_max_keys;
    size_t left = EVICTIONS_PER_TURN + t->new_keys;
    t->new_keys = 0;
    while (max > 0 && t->keys.count > max && left-- > 0) {
        struct dict_node *node = dict_near(&t->keys, (s->now_us + left) * 2654435761u);
        invalidate(s, container_of(node, struct tracked_key, node), NULL);
    }
}

void tracking_turn(struct server *s)
{
    limit_keys(s);
    struct queue_node *node;
    while ((node = queue_first(&s->tracking.due)) != NULL)
        tell_prefix(s, container_of(node, struct prefix, in_due));
}

/* Once is enough, until a client reads again. */
void tracking_cron(struct server *s)
{
    struct tracking *t = &s->tracking;
    const struct shard_status *status = &s->status;
    const bool is_left_behind =
        s->busy.script != NULL && (!status->is_alone || shard_relays(s->shard));
    if (status->leader != 0 && status->service == SERVICE_FULL && !status->is_behind &&
        status->room != ROOM_NO_FLUSH && !is_left_behind) {
        t->current_us = s->now_us;
    } else if (t->current_us != 0 && s->now_us - t->current_us >= CUT_OFF_US) {
        t->current_us = 0;
        tracking_flushed(s);
    }
}
