/* kv.c -- passes the calls of kv.h on to the backend, after a look at what the caller promised. */

#include "kv/kv.h"

#include "base/panic.h"
#include "kv/kv_backend.h"

enum status kv_open(struct disk *d, const struct kv_options *options, struct kv **kv,
                    struct error *e)
{
    CHECK(options->path != NULL);
    CHECK(!(options->read_only && options->create_if_missing));
    *kv = NULL;
    return d->ops->open_kv(d, options, kv, e);
}

enum status kv_destroy(struct disk *d, const char *path, struct error *e)
{
    return d->ops->destroy_kv(d, path, e);
}

void kv_close(struct kv *kv)
{
    if (kv != NULL)
        kv->ops->close(kv);
}

enum status kv_get(struct kv *kv, struct bytes key, struct buf *value, struct error *e)
{
    buf_reset(value);
    return kv->ops->get(kv, key, value, e);
}

bool kv_surely_lacks(struct kv *kv, struct bytes key)
{
    return kv->ops->surely_lacks(kv, key);
}

/* RocksDB takes neither an open end nor one before the beginning. */
static void check_range(struct bytes from, struct bytes to)
{
    CHECK(to.size > 0);
    CHECK(bytes_compare(from, to) <= 0);
}

enum status kv_write(struct kv *kv, const struct kv_change *changes, size_t count, struct error *e)
{
    for (size_t i = 0; i < count; i++)
        if (changes[i].kind == KV_DELETE_RANGE)
            check_range(changes[i].key, changes[i].value);
    return kv->ops->write(kv, changes, count, e);
}

enum status kv_drop_range(struct kv *kv, struct kv_range range, uint64_t room, bool thoroughly,
                          struct error *e)
{
    return kv->ops->drop_range(kv, range, room, thoroughly, e);
}

enum status kv_ingest(struct kv *kv, const struct kv_ingest *ingest, struct error *e)
{
    for (size_t i = 0; i < ingest->range_count; i++)
        check_range(ingest->ranges[i].from, ingest->ranges[i].to);
    return kv->ops->ingest(kv, ingest, e);
}

struct kv *kv_snapshot(struct kv *kv)
{
    return kv->ops->snapshot(kv, false);
}

struct kv *kv_snapshot_briefly(struct kv *kv)
{
    return kv->ops->snapshot(kv, true);
}

bool kv_compact_step(struct kv *kv)
{
    return kv->ops->compact_step == NULL || kv->ops->compact_step(kv);
}

uint64_t kv_compaction_bytes(struct kv *kv)
{
    return kv->ops->compaction_bytes == NULL ? 0 : kv->ops->compaction_bytes(kv);
}

enum status kv_check_files(struct kv *kv, struct error *e)
{
    return kv->ops->check_files == NULL ? STATUS_OK : kv->ops->check_files(kv, e);
}

enum status kv_remove_dead_files(struct kv *kv, struct error *e)
{
    return kv->ops->remove_dead_files == NULL ? STATUS_OK : kv->ops->remove_dead_files(kv, e);
}

uint64_t kv_ingest_delay_us(struct kv *kv, int64_t room)
{
    return kv->ops->ingest_delay_us == NULL ? 0 : kv->ops->ingest_delay_us(kv, room);
}

void kv_resize_cache(struct kv *kv, size_t bytes)
{
    if (kv->ops->resize_cache != NULL)
        kv->ops->resize_cache(kv, bytes);
}

enum status kv_hold_compactions(struct kv *kv, bool holds, struct error *e)
{
    return kv->ops->hold_compactions == NULL ? STATUS_OK : kv->ops->hold_compactions(kv, holds, e);
}

enum status kv_give_back(struct kv *kv, const struct kv_range *ranges, size_t count,
                         enum kv_pace pace, struct error *e)
{
    for (size_t i = 0; i < count; i++) {
        CHECK(ranges[i].from.size > 0);
        check_range(ranges[i].from, ranges[i].to);
    }
    return count == 0 ? STATUS_OK : kv->ops->give_back(kv, ranges, count, pace, e);
}

enum status kv_checkpoint(struct kv *kv, const char *path, struct error *e)
{
    return kv->ops->checkpoint(kv, path, e);
}

void kv_stats(struct kv *kv, struct kv_stats *stats, struct buf *text)
{
    *stats = (struct kv_stats){0};
    kv->ops->stats(kv, stats, text);
}

void kv_stats_at_once(struct kv *kv, struct kv_stats *stats)
{
    *stats = (struct kv_stats){0};
    if (kv->ops->stats_at_once != NULL)
        kv->ops->stats_at_once(kv, stats);
    else
        kv->ops->stats(kv, stats, NULL);
}

struct kv_iterator *kv_iterate(struct kv *kv, struct kv_range range)
{
    return kv->ops->iterate(kv, range, KV_WALK_PLAIN);
}

struct kv_iterator *kv_iterate_once(struct kv *kv, struct kv_range range)
{
    return kv->ops->iterate(kv, range, KV_WALK_ONCE);
}

struct kv_iterator *kv_iterate_near(struct kv *kv, struct kv_range range)
{
    return kv->ops->iterate(kv, range, KV_WALK_NEAR);
}

bool kv_iterator_first(struct kv_iterator *i)
{
    return i->ops->first(i);
}

bool kv_iterator_last(struct kv_iterator *i)
{
    return i->ops->last(i);
}

bool kv_iterator_seek(struct kv_iterator *i, struct bytes key)
{
    return i->ops->seek(i, key);
}

bool kv_iterator_seek_back(struct kv_iterator *i, struct bytes key)
{
    return i->ops->seek_back(i, key);
}

bool kv_iterator_next(struct kv_iterator *i)
{
    return i->ops->next(i);
}

bool kv_iterator_prev(struct kv_iterator *i)
{
    return i->ops->prev(i);
}

struct bytes kv_iterator_key(const struct kv_iterator *i)
{
    return i->ops->key(i);
}

struct bytes kv_iterator_value(const struct kv_iterator *i)
{
    return i->ops->value(i);
}

enum status kv_iterator_status(const struct kv_iterator *i, struct error *e)
{
    return i->ops->status(i, e);
}

uint64_t kv_iterator_passed(const struct kv_iterator *i)
{
    return i->ops->passed(i);
}

void kv_iterator_free(struct kv_iterator *i)
{
    if (i != NULL)
        i->ops->free(i);
}
