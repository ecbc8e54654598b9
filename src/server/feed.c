/* feed.c -- see feed.h. */

#include "server/feed.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/prng.h"
#include "command/rdb.h"
#include "keyspace/object.h"
#include "machine/rdb_export.h"
#include "server/follow.h"
#include "server/judge.h"
#include "server/pending.h"
#include "server/rdb_transfer.h"

#define KEYS_BYTES_MAX ((size_t)384 << 20) /* of changed keys that wait for one replica */
#define PATCHES_BYTES_MAX ((size_t)256 << 20) /* beyond, their keys are sent whole */
#define UNSENT_MAX ((size_t)1 << 20)       /* bytes: beyond, its connection is left to catch up */
#define BYTES_PER_US 20 /* at most so many are written: a large value does not take all our time */
#define SLICE_US 1000 /* of one turn */
#define FETCH_KEYS 128
#define LINE_US 1000000 /* signs of life while the file is written */
#define PING_US 10000000
#define FIRST_OFFSET_MAX ((uint64_t)1 << 52) /* exact as a double, for tools that watch replicas */

enum feed_state { FEED_SAVES, FEED_SENDS, FEED_STREAMS };

struct feed {
    struct queue_node node; /* of server.feeds */
    struct conn *conn;
    enum feed_state state;
    struct dict keys;       /* changed, and not sent since */
    struct queue fetched, unfetched; /* the same, oldest first */
    size_t keys_bytes;
    struct buf patches;     /* { struct patch_head, commands unless shared }, oldest first */
    size_t shared_bytes;    /* of the shared ones */
    uint64_t file_index;    /* applied index of the file */
    size_t multi_bytes;     /* of the transaction that is open; 0: none is */
    bool flushed[DATABASES_MAX];
    bool is_flushed, is_lost; /* some of them; it has to begin anew */
    bool has_selected, wants_mark;
    uint32_t db;
    struct buf functions;   /* the row that tells of all libraries, as it was sent */
    struct buf command;     /* for one key, while it is made */
    uint64_t installs;      /* of snapshots: their changes are told to nobody */
    uint64_t next_us, sign_us;
    uint64_t safe, heard_us; /* the offset that the replica has acknowledged, and when */
};

struct changed_key {
    struct dict_node node;
    struct queue_node order;
    uint32_t size;
    uint8_t name[]; /* db:1 key */
};

struct [[gnu::packed]] patch_head {
    uint64_t index;             /* applied before it */
    struct shared_text *shared; /* holds a reference; NULL: size bytes follow */
    uint32_t size;
    uint8_t db;
};

/* The command that sets a large key to the value that it has now. */
struct feed_value {
    struct feed_value *next;
    struct shared_text *command;
    struct buf name; /* db:1 key */
};

static struct bytes name_of(const struct dict_node *node)
{
    const struct changed_key *key = container_of(node, struct changed_key, node);
    return bytes_of(key->name, key->size);
}

/* --- values that replicas share --------------------------------------------------------------- */

/* The link that leads to the value of name; or the last one, which is NULL. A feed sends one large
 * value at a time, so the list is about as long as that of the feeds at most. */
static struct feed_value **value_link(struct server *s, struct bytes name)
{
    struct feed_value **link = &s->feed_values;
    while (*link != NULL && !bytes_equal(buf_bytes(&(*link)->name), name))
        link = &(*link)->next;
    return link;
}

static void drop_value(struct server *s, struct feed_value **link)
{
    struct feed_value *value = *link;
    if (value == NULL)
        return;
    *link = value->next;
    shared_text_unref(s, value->command);
    buf_clear(&value->name);
    free(value);
}

static void drop_values(struct server *s)
{
    while (s->feed_values != NULL)
        drop_value(s, &s->feed_values);
}

static void drop_sent_values(struct server *s)
{
    for (struct feed_value **link = &s->feed_values; *link != NULL;) {
        if (shared_text_has_one_reference((*link)->command))
            drop_value(s, link);
        else
            link = &(*link)->next;
    }
}

/* Takes the memory of command. */
static struct feed_value *add_value(struct server *s, struct bytes name, struct buf *command)
{
    struct feed_value *value = xmalloc(sizeof(*value));
    *value = (struct feed_value){.next = s->feed_values, .command = shared_text_new(s, command)};
    buf_append_bytes(&value->name, name);
    s->feed_values = value;
    return value;
}

/* --- what changes ----------------------------------------------------------------------------- */

/* NULL: each feed is to keep a copy. */
static struct shared_text *share_patch(struct server *s, const struct bytes *patch)
{
    const bool are_several = queue_next(&s->feeds, queue_first(&s->feeds)) != NULL;
    if (patch == NULL || patch->size < UNSENT_MAX || patch->size > PATCHES_BYTES_MAX ||
        !are_several)
        return NULL;
    struct buf copy = {0};
    buf_append_bytes(&copy, *patch);
    return shared_text_new(s, &copy);
}

static bool keep_patch(struct feed *f, const struct key_change *change, struct shared_text *shared)
{
    if (change->patch == NULL ||
        f->patches.size + f->shared_bytes + change->patch->size > PATCHES_BYTES_MAX)
        return false;
    const struct patch_head head = {
        .index = keyspace_applied(shard_keyspace(f->conn->server->shard)).index,
        .shared = shared,
        .size = (uint32_t)change->patch->size,
        .db = (uint8_t)change->db,
    };
    buf_append(&f->patches, &head, sizeof(head));
    if (shared != NULL) {
        shared_text_ref(shared);
        f->shared_bytes += head.size;
    } else {
        buf_append_bytes(&f->patches, *change->patch);
    }
    return true;
}

static struct patch_head first_patch(const struct feed *f)
{
    struct patch_head head;
    CHECK(f->patches.size >= sizeof(head));
    memcpy(&head, buf_data(&f->patches), sizeof(head));
    return head;
}

static void drop_first_patch(struct feed *f)
{
    const struct patch_head head = first_patch(f);
    buf_consume(&f->patches, sizeof(head) + (head.shared == NULL ? head.size : 0));
    f->shared_bytes -= head.shared == NULL ? 0 : head.size;
    shared_text_unref(f->conn->server, head.shared);
}

static void note(struct feed *f, struct bytes name, const struct key_change *change,
                 struct shared_text *shared)
{
    if (dict_find(&f->keys, name) != NULL || keep_patch(f, change, shared))
        return;
    struct changed_key *key = xcalloc(1, sizeof(*key) + name.size);
    key->size = (uint32_t)name.size;
    memcpy(key->name, name.data, name.size);
    dict_add(&f->keys, &key->node);
    queue_push_back(&f->unfetched, &key->order);
    f->keys_bytes += sizeof(*key) + name.size;
    f->is_lost = f->is_lost || f->keys_bytes > KEYS_BYTES_MAX;
}

static void forget(struct feed *f, struct dict_node *node)
{
    struct changed_key *key = container_of(node, struct changed_key, node);
    dict_remove(&f->keys, node);
    queue_remove(&key->order);
    f->keys_bytes -= sizeof(*key) + key->size;
    free(key);
}

void feeds_changed(struct server *s, const struct key_change *change)
{
    struct queue_node *node = queue_first(&s->feeds);
    if (node == NULL) {
        if (change->patch != NULL) /* the last replica has gone */
            machine_make_patches(shard_machine(s->shard), false);
        return;
    }
    struct buf name = {0};
    buf_append_u8(&name, (uint8_t)change->db);
    buf_append_bytes(&name, change->key);
    drop_value(s, value_link(s, buf_bytes(&name)));
    struct shared_text *shared = share_patch(s, change->patch);
    for (; node != NULL; node = queue_next(&s->feeds, node))
        note(container_of(node, struct feed, node), buf_bytes(&name), change, shared);
    shared_text_unref(s, shared);
    buf_clear(&name);
}

/* SWAPDB tells of its databases in the same way: what is in them is no change of their keys. */
void feeds_flushed(struct server *s, const struct exec *x, int64_t db)
{
    drop_values(s);
    struct queue_node *node = queue_first(&s->feeds);
    for (; node != NULL; node = queue_next(&s->feeds, node)) {
        struct feed *f = container_of(node, struct feed, node);
        f->is_flushed = true;
        for (uint32_t i = 0; i < keyspace_database_count(x->keyspace); i++) {
            if (db >= 0 && i != (uint32_t)db)
                continue;
            f->flushed[i] = true;
            f->is_lost = f->is_lost || keyspace_size(x->keyspace, i) > 0;
        }
    }
}

/* --- what is sent ----------------------------------------------------------------------------- */

static void put_words(struct buf *out, const struct bytes *words, size_t count)
{
    buf_printf(out, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        buf_printf(out, "$%zu\r\n", words[i].size);
        buf_append_bytes(out, words[i]);
        buf_append_string(out, "\r\n");
    }
}

static void put_word(struct buf *out, const char *word)
{
    const struct bytes words[] = {bytes_from_string(word)};
    put_words(out, words, 1);
}

static void put_select(struct feed *f, uint32_t db, struct buf *out)
{
    char digits[INT64_DIGITS];
    if (f->has_selected && f->db == db)
        return;
    const struct bytes words[] = {BYTES("SELECT"), bytes_from_uint64(db, digits)};
    put_words(out, words, ARRAY_COUNT(words));
    f->has_selected = true;
    f->db = db;
}

static void put_value(struct server *s, struct object *o, struct buf *out)
{
    char digits[INT64_DIGITS];
    struct buf payload = {0};
    const struct bytes deadline = bytes_from_uint64(o->deadline, digits);
    if (o->type == TYPE_STRING) {
        const struct bytes words[] = {BYTES("SET"), o->name, object_string(o), BYTES("PXAT"),
                                      deadline};
        put_words(out, words, o->deadline == 0 ? 3 : 5);
        return;
    }
    rdb_write(o, s->settings, true, &payload);
    const struct bytes words[] = {BYTES("RESTORE"), o->name, deadline, buf_bytes(&payload),
                                  BYTES("REPLACE"), BYTES("ABSTTL")};
    put_words(out, words, ARRAY_COUNT(words));
    buf_clear(&payload);
}

static void write_key(struct server *s, struct bytes name, struct buf *out)
{
    const struct bytes words[] = {BYTES("DEL"), bytes_from(name, 1)};
    struct object o;
    if (object_open(shard_keyspace(s->shard), *bytes_data(name), words[1], &o))
        put_value(s, &o, out);
    else
        put_words(out, words, ARRAY_COUNT(words));
    object_close(&o);
}

static void put_key(struct server *s, struct feed *f, struct bytes name, struct buf *out)
{
    struct feed_value *value = *value_link(s, name);
    put_select(f, *bytes_data(name), out);
    if (value == NULL) {
        struct buf *command = &f->command;
        write_key(s, name, command);
        if (command->size >= UNSENT_MAX)
            value = add_value(s, name, command);
        else
            buf_append_bytes(out, buf_bytes(command));
        buf_recycle(command);
    }
    if (value != NULL)
        shared_output_append(f->conn, value->command);
}

static void put_patches(struct feed *f, struct buf *out)
{
    for (; f->patches.size > 0 && f->multi_bytes < UNSENT_MAX; drop_first_patch(f)) {
        const struct patch_head head = first_patch(f);
        const bool is_in_file = head.index < f->file_index;
        if (is_in_file)
            continue;
        put_select(f, head.db, out);
        if (head.shared != NULL)
            shared_output_append(f->conn, head.shared);
        else
            buf_append(out, buf_data(&f->patches) + sizeof(head), head.size);
        f->multi_bytes += head.size;
    }
    if (f->patches.size == 0)
        buf_clear(&f->patches);
}

static void put_flushes(struct feed *f, struct buf *out)
{
    for (uint32_t db = 0; db < DATABASES_MAX && f->is_flushed; db++) {
        if (!f->flushed[db])
            continue;
        put_select(f, db, out);
        put_word(out, "FLUSHDB");
        f->flushed[db] = false;
    }
    f->is_flushed = false;
}

static bool functions_changed(struct server *s, const struct feed *f)
{
    return !bytes_equal(rdb_export_functions_mark(shard_keyspace(s->shard)),
                        buf_bytes(&f->functions));
}

static void take_functions_mark(struct server *s, struct feed *f)
{
    buf_reset(&f->functions);
    buf_append_bytes(&f->functions, rdb_export_functions_mark(shard_keyspace(s->shard)));
}

static void put_library(void *context, struct bytes source)
{
    const struct bytes words[] = {BYTES("FUNCTION"), BYTES("LOAD"), source};
    put_words(context, words, ARRAY_COUNT(words));
}

static void put_functions(struct server *s, struct feed *f, struct buf *out)
{
    static const struct bytes flush[] = {BYTES("FUNCTION"), BYTES("FLUSH")};
    if (!functions_changed(s, f))
        return;
    put_words(out, flush, ARRAY_COUNT(flush));
    rdb_export_each_library(shard_keyspace(s->shard), put_library, out);
    take_functions_mark(s, f);
}

static bool has_time(uint64_t until_us)
{
    return clock_boot_us() < until_us;
}

static void fetch_keys(struct server *s, struct feed *f, uint64_t until_us)
{
    for (int i = 0; i < FETCH_KEYS && !queue_is_empty(&f->unfetched) && has_time(until_us); i++) {
        struct queue_node *node = queue_pop_front(&f->unfetched);
        const struct bytes name = name_of(&container_of(node, struct changed_key, order)->node);
        const struct bytes args[] = {BYTES("GET"), bytes_from(name, 1)};
        queue_push_back(&f->fetched, node);
        shard_fetch(s->shard, &(struct request){.kind = REQ_COMMAND, .db = *bytes_data(name),
                                                .args = args, .arg_count = ARRAY_COUNT(args)});
    }
}

/* Read as clients read: a key that is due is gone. */
static void put_fetched(struct server *s, struct feed *f, uint64_t until_us, struct buf *out)
{
    struct keyspace *k = shard_keyspace(s->shard);
    struct queue_node *node;
    keyspace_read_begin(k, keyspace_applied(k).clock_ms);
    while ((node = queue_first(&f->fetched)) != NULL && f->multi_bytes < UNSENT_MAX) {
        struct dict_node *key = &container_of(node, struct changed_key, order)->node;
        const size_t before = conn_sendable_bytes(f->conn);
        put_key(s, f, name_of(key), out);
        forget(f, key);
        f->multi_bytes += conn_sendable_bytes(f->conn) - before;
        if (!has_time(until_us))
            break;
    }
    keyspace_read_end(k);
}

static bool has_changes(struct server *s, const struct feed *f)
{
    return f->keys.count > 0 || f->patches.size > 0 || f->is_flushed || functions_changed(s, f);
}

static void put_values(struct server *s, struct feed *f, struct buf *out)
{
    const size_t begun = conn_sendable_bytes(f->conn);
    const uint64_t until_us = clock_boot_us() + SLICE_US;
    put_flushes(f, out);
    put_functions(s, f, out);
    do {
        if (queue_is_empty(&f->fetched))
            fetch_keys(s, f, until_us);
        if (shard_is_fetching(s->shard))
            break;
        put_fetched(s, f, until_us, out);
    } while (f->keys.count > 0 && f->multi_bytes < UNSENT_MAX && has_time(until_us));
    f->next_us = s->now_us + (conn_sendable_bytes(f->conn) - begun) / BYTES_PER_US;
}

/* A transaction may take several turns: what changes meanwhile is sent again before its end. */
static void put_changes(struct server *s, struct feed *f, struct buf *out)
{
    const size_t begun = out->size;
    if (f->multi_bytes == 0) {
        put_word(out, "MULTI");
        f->multi_bytes = out->size - begun;
    }
    put_patches(f, out);
    if (f->patches.size == 0)
        put_values(s, f, out);
    if (f->keys.count == 0 || f->multi_bytes >= UNSENT_MAX) {
        put_word(out, "EXEC");
        f->multi_bytes = 0;
    }
}

/* Not while it waits for its connection or the readers: they bring a turn. */
static bool can_send(struct server *s, const struct feed *f)
{
    return f->state == FEED_STREAMS && conn_sendable_bytes(f->conn) <= UNSENT_MAX &&
           !shard_is_fetching(s->shard);
}

static void stream(struct server *s, struct feed *f)
{
    struct buf *out = &f->conn->out;
    const size_t before = out->size;
    if (s->now_us < f->next_us)
        return;
    if (has_changes(s, f))
        put_changes(s, f, out);
    else if (s->now_us - f->sign_us > PING_US)
        put_word(out, "PING");
    if (f->wants_mark && !has_changes(s, f)) {
        put_words(out, (struct bytes[]){BYTES("PING"), BYTES("mark")}, 2);
        f->wants_mark = false;
    }
    if (out->size == before)
        return;
    f->sign_us = s->now_us;
    conn_note_output(f->conn);
}

static uint64_t turn(struct server *s, struct feed *f)
{
    struct conn *c = f->conn;
    if (f->is_lost || f->installs != s->status.installs || follow_source(s) != NULL) {
        conn_close(c, "a replica has to begin anew");
        return UINT64_MAX;
    }
    if (f->state == FEED_SAVES && s->now_us - f->sign_us > LINE_US) {
        buf_append_string(&c->out, "\n");
        f->sign_us = s->now_us;
        conn_note_output(c);
    }
    if (f->state == FEED_SENDS && c->transfer == NULL) {
        log_info("client", "a replica has the data, and follows", "addr=%s", c->address);
        f->state = FEED_STREAMS;
    }
    if (can_send(s, f))
        stream(s, f);
    const bool has_more = f->keys.count > 0 || f->patches.size > 0 || f->wants_mark;
    return can_send(s, f) && has_more ? f->next_us : UINT64_MAX;
}

uint64_t feeds_turn(struct server *s)
{
    uint64_t due_us = UINT64_MAX;
    drop_sent_values(s);
    struct queue_node *node = queue_first(&s->feeds), *next;
    for (; node != NULL; node = next) {
        next = queue_next(&s->feeds, node);
        struct feed *f = container_of(node, struct feed, node);
        if (f->conn->state != CONN_CLOSED)
            due_us = MIN(due_us, turn(s, f));
    }
    return due_us;
}

/* --- its begin and its end -------------------------------------------------------------------- */

/* All streams of a cluster have its id, by which a circle is known, but other bytes. A Redis lets
 * whoever names its id and an offset in its backlog go on without a copy: so they lie far apart. */
static void name_stream(const struct server *s, struct buf *out)
{
    uint64_t drawn;
    prng_secret(&drawn, sizeof(drawn));
    buf_printf(out, "+FULLRESYNC %s %llu\r\n", s->shared_id,
               (unsigned long long)(1 + drawn % FIRST_OFFSET_MAX));
}

static void send_file(struct server *s, struct conn *c, struct exec *x)
{
    if (arg_is(x, 0, "psync"))
        name_stream(s, x->reply.out);
    c->feed->state = FEED_SENDS;
    c->feed->file_index = s->saving.index;
    rdb_transfer_begin(s, c, x);
}

/* The code makes a replica try again in a second; after any other it asks at once, without end. */
void feed_begin(struct server *s, struct conn *c, struct exec *x)
{
    if (local_refuse_in_exec(x))
        return;
    local_speak(s, x);
    if (c->feed != NULL || s->shard == NULL || s->saving.is_running || follow_source(s) != NULL) {
        reply_error(x, "NOMASTERLINK this node writes an RDB file, or follows another server, or "
                       "belongs to no cluster yet: ask again");
        return;
    }
    if (judge_is_behind(c)) {
        reply_error(x, SHARD_BEHIND_TEXT);
        return;
    }
    struct feed *f = xcalloc(1, sizeof(*f));
    dict_init(&f->keys, name_of);
    queue_init(&f->fetched);
    queue_init(&f->unfetched);
    f->conn = c;
    f->installs = s->status.installs;
    f->sign_us = f->heard_us = s->now_us;
    struct pending *p = pending_new(s, x, PENDING_SAVE, send_file);
    if (!pending_save(s, p)) {
        pending_drop(p);
        free(f);
        reply_error(x, "NOMASTERLINK too much is in flight: ask again");
        return;
    }
    take_functions_mark(s, f);
    c->feed = f;
    queue_push_back(&s->feeds, &f->node);
    machine_make_patches(shard_machine(s->shard), true);
}

bool feed_save_failed(struct conn *c, struct exec *x, const char *why)
{
    if (c->feed == NULL || c->feed->state != FEED_SAVES)
        return false;
    reply_errorf(x, "NOMASTERLINK no RDB file was saved: %s", why);
    feed_free(c->feed);
    c->feed = NULL;
    return true;
}

void feed_acknowledged(struct conn *c, uint64_t offset)
{
    c->feed->safe = MAX(c->feed->safe, offset);
    c->feed->heard_us = c->server->now_us;
}

void feed_ask_mark(struct conn *c)
{
    c->feed->wants_mark = true;
}

static void release_key(struct dict_node *node)
{
    free(container_of(node, struct changed_key, node));
}

void feed_free(struct feed *f)
{
    if (f == NULL)
        return;
    queue_remove(&f->node);
    drop_values(f->conn->server); /* without feeds, changes would not drop them */
    litter_take(&f->conn->server->litter, &f->keys, release_key);
    while (f->shared_bytes > 0)
        drop_first_patch(f);
    buf_clear(&f->patches);
    buf_clear(&f->functions);
    buf_clear(&f->command);
    free(f);
}

uint32_t feeds_info(struct server *s, uint32_t first, struct buf *to)
{
    static const char *const states[] = {
        [FEED_SAVES] = "wait_bgsave", [FEED_SENDS] = "send_bulk", [FEED_STREAMS] = "online"};
    uint32_t count = 0;
    struct queue_node *node = queue_first(&s->feeds);
    for (; node != NULL; node = queue_next(&s->feeds, node), count++) {
        const struct feed *f = container_of(node, struct feed, node);
        const char *colon = strrchr(f->conn->address, ':');
        buf_printf(to, "slave%u:ip=%.*s,port=%u,state=%s,offset=%llu,lag=%llu\r\n", first + count,
                   (int)(colon == NULL ? 0 : colon - f->conn->address), f->conn->address,
                   f->conn->session.replica_port, states[f->state], (unsigned long long)f->safe,
                   (unsigned long long)((s->now_us - f->heard_us) / 1000000));
    }
    return count;
}
