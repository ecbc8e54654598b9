/* effects.c -- kind:1, then what the kind has: see the pairs of note_ and tell_. */

#include "machine/effects.h"

#include "base/panic.h"

#define PATCHES_BYTES_MAX ((size_t)64 << 20) /* no room bounds them; later changes have none */
#define TRACKED_BYTES_MAX ((size_t)16 << 20)

enum effect_kind { EFFECT_CHANGED, EFFECT_PATCHED, EFFECT_FLUSHED, EFFECT_PUBLISH };

void effects_clear(struct effects *e)
{
    buf_clear(&e->log);
    buf_clear(&e->patches);
    buf_clear(&e->tracked);
    e->tracks_more = false;
}

static struct bytes read_pointer(struct reader *log)
{
    return reader_bytes(log, sizeof(void *));
}

void effects_note_changed(struct effects *e, const struct bytes *args,
                          const struct key_change *change)
{
    struct buf *log = &e->log;
    const bool is_patched =
        change->patch != NULL && e->patches.size + change->patch->size <= PATCHES_BYTES_MAX;
    if (is_patched)
        buf_append_sized(&e->patches, *change->patch);
    buf_append_u8(log, is_patched ? EFFECT_PATCHED : EFFECT_CHANGED);
    buf_append(log, &args, sizeof(args));
    buf_append_le32(log, change->event_class);
    buf_append(log, &change->name, sizeof(change->name)); /* names are constants of the program */
    buf_append_le32(log, change->db);
    buf_append_le32(log, (uint32_t)change->key.size);
    buf_append_bytes(log, change->key);
}

static void tell_changed(struct reader *log, struct exec *x, const struct bytes *patch)
{
    memcpy(&x->args, read_pointer(log).data, sizeof(x->args));
    struct key_change change = {.event_class = reader_le32(log), .patch = patch};
    memcpy(&change.name, read_pointer(log).data, sizeof(change.name));
    change.db = reader_le32(log);
    change.key = reader_bytes(log, reader_le32(log));
    x->host->changed(x->host_context, x, &change);
}

void effects_note_flushed(struct effects *e, const struct bytes *args, int64_t db)
{
    struct buf *log = &e->log;
    buf_append_u8(log, EFFECT_FLUSHED);
    buf_append(log, &args, sizeof(args));
    buf_append_le64(log, (uint64_t)db);
}

static void tell_flushed(struct reader *log, struct exec *x)
{
    memcpy(&x->args, read_pointer(log).data, sizeof(x->args));
    x->host->flushed(x->host_context, x, (int64_t)reader_le64(log));
}

void effects_note_publish(struct effects *e, const struct exec *x)
{
    struct buf *log = &e->log;
    buf_append_u8(log, EFFECT_PUBLISH);
    buf_append_le32(log, x->arg_count);
    for (uint32_t i = 0; i < x->arg_count; i++) {
        buf_append_le32(log, (uint32_t)x->args[i].size);
        buf_append_bytes(log, x->args[i]);
    }
}

/* On every node. Its reply has been given before. */
static void tell_publish(struct reader *log, struct exec *x)
{
    struct bytes args[3];
    const uint32_t count = reader_le32(log);
    CHECK(count <= ARRAY_COUNT(args));
    for (uint32_t i = 0; i < count; i++)
        args[i] = reader_bytes(log, reader_le32(log));
    x->args = args;
    x->arg_count = count;
    x->command = command_find(args, count, NULL);
    x->reply = (struct reply){.protocol = 2};
    if (x->host->publish != NULL)
        x->host->publish(x->host_context, x, strcmp(x->command->name, "spublish") == 0);
}

bool effects_note_tracked(struct effects *e, const struct bytes *key)
{
    if (e->log.size == 0)
        return false;
    e->tracks_more |= key == NULL || e->tracked.size + key->size > TRACKED_BYTES_MAX;
    if (key != NULL && !e->tracks_more) {
        buf_append_le64(&e->tracked, e->log.size);
        buf_append_sized(&e->tracked, *key);
    }
    return true;
}

/* Those that were noted when the log had this size. */
static void tell_tracked(struct reader *tracked, size_t log_size, const struct exec *x)
{
    while (reader_left(tracked) > 0 && get_le64(tracked->next) == log_size) {
        reader_le64(tracked);
        const struct bytes key = reader_sized(tracked);
        x->host->tracks(x->host_context, x, &key);
    }
}

void effects_tell(struct effects *e, const struct exec *x)
{
    struct reader r, patches, tracked;
    struct bytes patch;
    reader_init(&r, buf_bytes(&e->log));
    reader_init(&patches, buf_bytes(&e->patches));
    reader_init(&tracked, buf_bytes(&e->tracked));
    while (reader_left(&r) > 0) {
        struct exec teller = *x;
        switch ((enum effect_kind)reader_u8(&r)) {
        case EFFECT_CHANGED: tell_changed(&r, &teller, NULL); break;
        case EFFECT_PATCHED:
            patch = reader_sized(&patches);
            tell_changed(&r, &teller, &patch);
            break;
        case EFFECT_FLUSHED: tell_flushed(&r, &teller); break;
        case EFFECT_PUBLISH: tell_publish(&r, &teller); break;
        }
        CHECK(!r.failed);
        tell_tracked(&tracked, e->log.size - reader_left(&r), x);
    }
    if (e->tracks_more)
        x->host->tracks(x->host_context, x, NULL);
    e->tracks_more = false;
    buf_clear(&e->tracked);
    buf_recycle(&e->log);
    buf_clear(&e->patches);
}
