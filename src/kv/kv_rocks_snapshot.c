/* kv_rocks_snapshot.c -- a snapshot of RocksDB as a database that can only be read. */

#define _GNU_SOURCE /* pthread_rwlockattr_setkind_np() */
#include <stdlib.h>

#include "kv/kv_rocks_internal.h"

struct snapshot {
    struct kv base;
    struct kv_rocks *of;
    const rocksdb_snapshot_t *at;
    rocksdb_readoptions_t *options;
    bool is_brief;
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
    if (s->is_brief)
        pthread_rwlock_unlock(&s->of->brief_snapshots);
    free(s);
}

static enum status snapshot_get(struct kv *kv, struct bytes key, struct buf *value, struct error *e)
{
    return rocks_get_with(snapshot_of(kv)->of, snapshot_of(kv)->options, key, value, e);
}

static struct kv_iterator *snapshot_iterate(struct kv *kv, struct kv_range range, enum kv_walk how)
{
    const struct snapshot *s = snapshot_of(kv);
    /* Long walks would push all other blocks out of the cache. */
    return rocks_iterate_at(s->of, s->at, range, s->is_brief ? how : KV_WALK_ONCE);
}

/* By default a writer would wait for as long as readers overlap. */
void rocks_snapshots_init(struct kv_rocks *k)
{
    pthread_rwlockattr_t kind;
    pthread_rwlockattr_init(&kind);
    pthread_rwlockattr_setkind_np(&kind, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&k->brief_snapshots, &kind);
    pthread_rwlockattr_destroy(&kind);
}

void rocks_snapshots_wait(struct kv_rocks *k)
{
    pthread_rwlock_wrlock(&k->brief_snapshots);
    pthread_rwlock_unlock(&k->brief_snapshots);
}

struct kv *rocks_snapshot(struct kv *kv, bool is_brief)
{
    static const struct kv_ops ops = {
        .close = snapshot_close,
        .get = snapshot_get,
        .iterate = snapshot_iterate,
    };
    if (is_brief && pthread_rwlock_tryrdlock(&rocks_of(kv)->brief_snapshots) != 0)
        return NULL;
    struct snapshot *s = xmalloc(sizeof(*s));
    s->base.ops = &ops;
    s->of = rocks_of(kv);
    s->is_brief = is_brief;
    s->at = rocksdb_create_snapshot(s->of->db);
    s->options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(s->options, s->at);
    return &s->base;
}
