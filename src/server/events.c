#include "server/events.h"

#include "base/encode.h"
#include "command/keyspec.h"
#include "keyspace/keyspace.h"
#include "keyspace/object.h"

#define MISSES_BYTES_MAX ((size_t)1 << 20) /* of scripts and patterns; more are told at once */

/* Memory of the command's arena. */
struct miss_watch {
    const struct exec *exec;
    struct key_list keys;
    struct bytes *absent; /* the arguments that it is to miss, in their order */
    size_t absent_count, told_count;
    uint32_t errors_before;
};

void events_changed(struct server *s, const struct key_change *change)
{
    const uint32_t wanted = s->settings->notify_keyspace_events;
    if (change->name == NULL || !(wanted & change->event_class) || s->pubsub.subscriptions == 0)
        return;
    if (!s->is_ready)
        return;
    const struct bytes event = bytes_from_string(change->name);
    struct buf channel = {0};
    if (wanted & EVENT_KEYSPACE) {
        buf_printf(&channel, "__keyspace@%u__:", change->db);
        buf_append_bytes(&channel, change->key);
        pubsub_deliver(s, &(struct message){TOPIC_CHANNEL, buf_bytes(&channel), event});
        buf_reset(&channel);
    }
    if (wanted & EVENT_KEYEVENT) {
        buf_printf(&channel, "__keyevent@%u__:%s", change->db, change->name);
        pubsub_deliver(s, &(struct message){TOPIC_CHANNEL, buf_bytes(&channel), change->key});
    }
    buf_clear(&channel);
}

static bool is_one_of(const struct command *c, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(c->name, names[i]) == 0)
            return true;
    return false;
}

/* Whether Redis looks for the key as a read does, which tells when it is not there. */
static bool is_looked_for(const struct exec *x, const struct key_position *key)
{
    static const char *const silent[] = {"encoding", "freq", "idletime", "refcount", "usage"};
    static const char *const readers[] = {"getset", "getdel", "getex", "pfmerge", "xack",
                                          "xclaim", "xautoclaim"}; /* among the writes */
    const struct command *c = x->command;
    if (c->flags & CMD_READ)
        return !is_one_of(c, silent, ARRAY_COUNT(silent));
    if (strcmp(c->name, "set") == 0)
        return command_has_word(x->args, x->arg_count, 3, "get");
    if (strcmp(c->name, "bitfield") == 0)
        return !command_has_word(x->args, x->arg_count, 2, "set") &&
               !command_has_word(x->args, x->arg_count, 2, "incrby");
    return (key->flags & KEY_RO) != 0 || is_one_of(c, readers, ARRAY_COUNT(readers));
}

static bool is_there(const struct exec *x, struct bytes key)
{
    struct object o;
    /* the other nodes do not look: nothing may come of it */
    const bool has_begun = keyspace_look_begin(x->keyspace);
    const bool found = object_open(x->keyspace, x->db, key, &o);
    object_close(&o);
    keyspace_look_end(x->keyspace, has_begun);
    return found;
}

static void tell_misses(struct server *s)
{
    struct reader misses;
    reader_init(&misses, buf_bytes(&s->misses));
    while (reader_left(&misses) > 0) {
        const uint32_t db = reader_le32(&misses);
        const struct bytes key = reader_sized(&misses);
        events_changed(s, &(struct key_change){EVENT_KEY_MISS, "keymiss", db, key, NULL});
    }
    buf_clear(&s->misses);
}

/* The size of a request bounds the misses among its own arguments. */
static void note_miss(struct server *s, const struct exec *x, struct bytes key)
{
    const bool is_bounded = !x->in_script && !x->command->has_patterns;
    buf_append_le32(&s->misses, x->db);
    buf_append_sized(&s->misses, key);
    if (!s->is_in_read || (!is_bounded && s->misses.size > MISSES_BYTES_MAX))
        tell_misses(s);
}

/* By place, not by letters: a source may have the name of the destination. */
static bool is_same_argument(struct bytes a, struct bytes b)
{
    return a.data == b.data && a.size == b.size;
}

static bool is_made_by_pattern(const struct miss_watch *w, struct bytes name)
{
    if (!w->exec->command->has_patterns)
        return false;
    for (size_t i = 0; i < w->keys.count; i++)
        if (is_same_argument(name, w->exec->args[w->keys.keys[i].position]))
            return false;
    return true;
}

static void on_miss(void *context, struct bytes name)
{
    struct server *s = context;
    struct miss_watch *w = s->miss_watch;
    if (w->told_count < w->absent_count && is_same_argument(name, w->absent[w->told_count]))
        w->told_count++;
    else if (!is_made_by_pattern(w, name))
        return;
    note_miss(s, w->exec, name);
}

bool events_begins(struct server *s, const struct exec *x)
{
    if (!(s->settings->notify_keyspace_events & EVENT_KEY_MISS) || x->keyspace == NULL ||
        s->pubsub.subscriptions == 0)
        return false;
    struct key_list keys;
    if (strcmp(x->command->group, "scripting") == 0)
        return false; /* its commands look */
    if (!keyspec_extract(x, &keys) || keys.count == 0)
        return false;
    struct miss_watch *w = arena_alloc(x->arena, sizeof(*w));
    *w = (struct miss_watch){.exec = x, .keys = keys, .errors_before = x->reply.errors};
    w->absent = arena_alloc(x->arena, keys.count * sizeof(*w->absent));
    for (size_t i = 0; i < keys.count; i++) {
        const struct bytes key = x->args[keys.keys[i].position];
        if (is_looked_for(x, &keys.keys[i]) && !is_there(x, key))
            w->absent[w->absent_count++] = key;
    }
    if (w->absent_count == 0 && !x->command->has_patterns)
        return false;
    CHECK(s->miss_watch == NULL); /* a command with keys runs no other */
    s->miss_watch = w;
    keyspace_report_misses(x->keyspace, on_miss, s);
    return true;
}

void events_ends(struct server *s, const struct exec *x)
{
    const struct miss_watch *w = s->miss_watch;
    keyspace_report_misses(x->keyspace, NULL, NULL);
    s->miss_watch = NULL;
    const bool looks_first = strcmp(x->command->name, "xautoclaim") == 0; /* in Redis, not here */
    if (x->reply.errors > w->errors_before && !looks_first)
        return;
    for (size_t i = w->told_count; i < w->absent_count; i++)
        note_miss(s, x, w->absent[i]);
}

void events_read_ends(struct server *s, bool is_dropped)
{
    if (s->misses.size == 0)
        return;
    if (is_dropped)
        buf_clear(&s->misses);
    else
        tell_misses(s);
}
