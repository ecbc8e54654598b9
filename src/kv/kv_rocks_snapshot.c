/* kv_rocks_snapshot.c -- a snapshot of RocksDB as a database that can only be read. */

#include <stdlib.h>

#include "kv/kv_rocks_internal.h"

struct snapshot {
    struct kv base;
    struct kv_rocks *of;
    const rocksdb_snapshot_t *at;
    rocksdb_readoptions_t *options;
};

static struct snapshot *snapshot_of(struct kv *kv)
{
    return container_of(kv, struct snapshot, base);
}

static void snapshot_close(struct kv *kv)
{
    struct snapshot *s = snapshot_of(kv);
    rocksdb_readoptions_destroy(s->options);
    rocksdb_release_snapshot(s->of->db, s->at);
    free(s);
}

static enum status snapshot_get(struct kv *kv, struct bytes key, struct buf *value, struct error *e)
{
    return rocks_get_with(snapshot_of(kv)->of, snapshot_of(kv)->options, key, value, e);
}

static struct kv_iterator *snapshot_iterate(struct kv *kv, struct kv_range range, bool once)
{
    (void)once; /* always: long walks would push all other blocks out of the cache */
    return rocks_iterate_at(snapshot_of(kv)->of, snapshot_of(kv)->at, range, true);
}

static void snapshot_stats(struct kv *kv, struct kv_stats *stats, struct buf *text)
{
    kv_stats(&snapshot_of(kv)->of->base, stats, text);
}

struct kv *rocks_snapshot(struct kv *kv)
{
    static const struct kv_ops ops = {
        .close = snapshot_close,
        .get = snapshot_get,
        .iterate = snapshot_iterate,
        .stats = snapshot_stats,
    };
    struct snapshot *s = xmalloc(sizeof(*s));
    s->base.ops = &ops;
    s->of = rocks_of(kv);
    s->at = rocksdb_create_snapshot(s->of->db);
    s->options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(s->options, s->at);
    return &s->base;
}
