#include "server/session.h"

#include <stdlib.h>

#include "base/panic.h"
#include "command/command.h"
#include "command/secrets.h"

void session_init(struct session *s)
{
    memset(s, 0, sizeof(*s));
    s->protocol = 2;
    s->only_reads = true;
}

void session_clear(struct session *s)
{
    session_multi_end(s);
    session_forget_secrets(s);
    free(s->name);
    free(s->library_name);
    free(s->library_version);
    session_init(s);
}

void session_reset(struct session *s)
{
    session_multi_end(s);
    free(s->name);
    s->name = NULL;
    s->db = 0;
    s->protocol = 2;
    /* skips_next stays: it is meant for the reply of RESET */
    s->is_silent = s->no_evict = s->no_touch = s->is_replica = false;
    s->can_redirect = s->imports = s->awaits_debugger = false;
    s->user = 0;
    s->is_authenticated = false; /* the caller knows whether a password is asked for */
}

static size_t name_bytes(const char *name)
{
    return name == NULL ? 0 : strlen(name) + 1;
}

size_t session_memory(const struct session *s)
{
    return name_bytes(s->name) + name_bytes(s->library_name) + name_bytes(s->library_version) +
           buf_footprint(&s->queue) + s->secrets.capacity + s->queue_capacity * sizeof(*s->ends) +
           s->watch_capacity * sizeof(*s->watches) + s->watched_bytes;
}

bool session_set_name(char **name, struct bytes text)
{
    for (size_t i = 0; i < text.size; i++)
        if (bytes_data(text)[i] < '!' || bytes_data(text)[i] > '~')
            return false;
    free(*name);
    *name = NULL;
    if (text.size > 0) {
        *name = xmalloc(text.size + 1);
        memcpy(*name, text.data, text.size);
        (*name)[text.size] = '\0';
    }
    return true;
}

/* --- transaction ------------------------------------------------------------------------------ */

void session_multi_begin(struct session *s)
{
    CHECK(!s->in_multi);
    CHECK(s->queue_count == 0);
    s->in_multi = true;
    s->has_failed = false;
    s->multi_db = s->db;
    s->flags_any = 0;
    s->guess = (struct reply_guess){};
    s->only_reads = true;
    s->runs_alone = s->changes_connection = false;
    session_forget_secrets(s);
}

bool session_multi_has_room(const struct session *s, const struct request *request)
{
    return s->queue_count < SESSION_QUEUE_MAX &&
           s->queue.size + s->secrets.size + request_size(request) <= SESSION_QUEUE_BYTES_MAX;
}

void session_multi_add(struct session *s, const struct request *request, uint32_t flags)
{
    CHECK(s->in_multi);
    if (s->queue_count == s->queue_capacity) {
        s->queue_capacity = MAX(16, 2 * s->queue_capacity);
        s->ends = xrealloc(s->ends, s->queue_capacity * sizeof(*s->ends));
    }
    exec_encode_command(&s->queue, request);
    s->ends[s->queue_count++] = (uint32_t)s->queue.size;
    s->flags_any |= flags;
    if (!(request->flags & REQUEST_READ) || (flags & CMD_TRY_READ)) /* EVAL_RO stores its source */
        s->only_reads = false;
}

const struct bytes *session_withhold(struct session *s, struct arena *arena,
                                     const struct request *request)
{
    const struct bytes *hidden = secrets_hidden(arena, request->args, request->arg_count);
    struct bytes *queued = arena_alloc(arena, request->arg_count * sizeof(*queued));
    for (uint32_t i = 0; i < request->arg_count; i++) {
        char *place = arena_alloc(arena, INT64_DIGITS);
        queued[i] = request->args[i];
        if (hidden[i].data == request->args[i].data)
            continue;
        queued[i] = bytes_from_int64((int64_t)s->secrets.size, place);
        buf_append_le32(&s->secrets, (uint32_t)request->args[i].size);
        buf_append_bytes(&s->secrets, request->args[i]);
    }
    return queued;
}

const struct bytes *session_reveal(const struct session *s, struct arena *arena,
                                   const struct bytes *args, uint32_t count)
{
    const struct bytes *hidden = secrets_hidden(arena, args, count);
    struct bytes *revealed = arena_alloc(arena, count * sizeof(*revealed));
    for (uint32_t i = 0; i < count; i++) {
        uint64_t place;
        revealed[i] = args[i];
        if (hidden[i].data == args[i].data || !bytes_to_uint64(args[i], &place))
            continue;
        struct reader r;
        reader_init(&r, bytes_from(buf_bytes(&s->secrets), place));
        const uint32_t size = reader_le32(&r);
        const struct bytes secret = reader_bytes(&r, size);
        revealed[i] = r.failed ? args[i] : secret;
    }
    return revealed;
}

void session_forget_secrets(struct session *s)
{
    if (s->secrets.size > 0)
        explicit_bzero(buf_data(&s->secrets), s->secrets.size);
    buf_clear(&s->secrets);
}

void session_multi_end(struct session *s)
{
    s->in_multi = s->has_failed = false;
    buf_clear(&s->queue);
    free(s->ends);
    s->ends = NULL;
    s->queue_count = s->queue_capacity = 0;
    session_unwatch(s);
}

/* --- watched keys ----------------------------------------------------------------------------- */

struct watched_key {
    struct dict_node node;
    size_t size;
    char name[]; /* the selected database, then the key */
};

static struct bytes watched_name(const struct dict_node *node)
{
    const struct watched_key *key = container_of(node, struct watched_key, node);
    return bytes_of(key->name, key->size);
}

static struct watched_key *watched_key_new(const struct watch *watch)
{
    const size_t size = sizeof(watch->selected) + watch->key.size;
    struct watched_key *key = xmalloc(sizeof(*key) + size);
    *key = (struct watched_key){.size = size};
    memcpy(key->name, &watch->selected, sizeof(watch->selected));
    if (watch->key.size > 0)
        memcpy(key->name + sizeof(watch->selected), watch->key.data, watch->key.size);
    return key;
}

bool session_watch(struct session *s, const struct watch *watch)
{
    if (s->watched.name == NULL) /* once: its secret costs a system call */
        dict_init(&s->watched, watched_name);
    struct watched_key *key = watched_key_new(watch);
    const struct bytes name = watched_name(&key->node);
    const bool is_watched = dict_find(&s->watched, name) != NULL; /* the first look counts */
    if (is_watched || s->watch_count == SESSION_WATCHES_MAX) {
        free(key);
        s->lacks_watch |= !is_watched;
        return is_watched;
    }
    if (s->watch_count == s->watch_capacity) {
        s->watch_capacity = MAX(4, 2 * s->watch_capacity);
        s->watches = xrealloc(s->watches, s->watch_capacity * sizeof(*s->watches));
    }
    dict_add(&s->watched, &key->node);
    s->watched_bytes += sizeof(*key) + key->size;
    s->watches[s->watch_count] = *watch;
    s->watches[s->watch_count++].key = bytes_from(name, sizeof(watch->selected));
    return true;
}

void session_unwatch(struct session *s)
{
    s->lacks_watch = false;
    if (s->watch_capacity == 0)
        return;
    struct dict_node *node = dict_first(&s->watched), *next;
    for (; node != NULL; node = next) {
        next = dict_next(&s->watched, node);
        free(container_of(node, struct watched_key, node));
    }
    dict_clear(&s->watched);
    free(s->watches);
    s->watches = NULL;
    s->watch_count = s->watch_capacity = 0;
    s->watched_bytes = 0;
}

void session_exec_request(const struct session *s, struct arena *arena, struct request *request)
{
    struct buf watches = {0};
    exec_encode_watches(&watches, s->watches, s->watch_count);
    struct bytes *args = arena_alloc(arena, (1 + s->queue_count) * sizeof(*args));
    args[0] = arena_copy(arena, buf_bytes(&watches));
    buf_clear(&watches);
    uint32_t start = 0;
    for (uint32_t i = 0; i < s->queue_count; i++) {
        args[1 + i] = bytes_of(buf_data(&s->queue) + start, s->ends[i] - start);
        start = s->ends[i];
    }
    *request = (struct request){
        .kind = REQ_EXEC, .db = (uint8_t)s->db, .user = s->user, .args = args,
        .arg_count = 1 + s->queue_count};
}
