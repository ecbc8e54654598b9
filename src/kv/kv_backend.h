/* kv_backend.h -- what a disk and its databases have to provide. Included by the backends and the
 * files that pass calls on (kv.c, disk.c, kv_windows.c), by nobody else. */

#ifndef KV_KV_BACKEND_H
#define KV_KV_BACKEND_H

#include "kv/disk.h"
#include "kv/kv.h"

enum kv_walk { KV_WALK_PLAIN, KV_WALK_ONCE, KV_WALK_NEAR }; /* kv_iterate() and its kin */

struct kv_ops {
    void (*close)(struct kv *kv);
    struct kv *(*snapshot)(struct kv *kv, bool is_brief);
    enum status (*get)(struct kv *kv, struct bytes key, struct buf *value, struct error *e);
    bool (*surely_lacks)(struct kv *kv, struct bytes key);
    enum status (*write)(struct kv *kv, const struct kv_change *changes, size_t count,
                         struct error *e);
    enum status (*drop_range)(struct kv *kv, struct kv_range range, uint64_t room,
                              bool thoroughly, struct error *e);
    enum status (*ingest)(struct kv *kv, const struct kv_ingest *ingest, struct error *e);
    enum status (*check_files)(struct kv *kv, struct error *e); /* NULL: it has none */
    bool (*compact_step)(struct kv *kv); /* NULL: deleted rows take no space */
    uint64_t (*compaction_bytes)(struct kv *kv);                                 /* the same */
    enum status (*remove_dead_files)(struct kv *kv, struct error *e);            /* the same */
    enum status (*hold_compactions)(struct kv *kv, bool holds, struct error *e); /* the same */
    uint64_t (*ingest_delay_us)(struct kv *kv, int64_t room);                    /* the same */
    enum status (*give_back)(struct kv *kv, const struct kv_range *ranges, size_t count,
                             enum kv_pace pace, struct error *e);
    enum status (*checkpoint)(struct kv *kv, const char *path, struct error *e);
    void (*resize_cache)(struct kv *kv, size_t bytes); /* NULL: it has none */
    void (*stats)(struct kv *kv, struct kv_stats *stats, struct buf *text);
    void (*stats_at_once)(struct kv *kv, struct kv_stats *stats); /* NULL: .stats is */

    struct kv_iterator *(*iterate)(struct kv *kv, struct kv_range range, enum kv_walk how);
    bool (*first)(struct kv_iterator *i);
    bool (*last)(struct kv_iterator *i);
    bool (*seek)(struct kv_iterator *i, struct bytes key);
    bool (*seek_back)(struct kv_iterator *i, struct bytes key);
    bool (*next)(struct kv_iterator *i);
    bool (*prev)(struct kv_iterator *i);
    struct bytes (*key)(const struct kv_iterator *i);
    struct bytes (*value)(const struct kv_iterator *i);
    enum status (*status)(const struct kv_iterator *i, struct error *e);
    uint64_t (*passed)(const struct kv_iterator *i);
    void (*free)(struct kv_iterator *i);
};

struct disk_mark {
    struct disk *disk;
    uint64_t *word; /* of this process, or in the simulated disk */
    int fd;         /* of the file that has a copy; -1: there is none */
};

struct disk_ops {
    enum status (*open_kv)(struct disk *d, const struct kv_options *options, struct kv **kv,
                           struct error *e);
    enum status (*destroy_kv)(struct disk *d, const char *path, struct error *e);
    enum status (*make_dir)(struct disk *d, const char *path, struct error *e);
    enum status (*list)(struct disk *d, const char *path, disk_visitor *visit, void *context,
                        struct error *e);
    enum status (*remove)(struct disk *d, const char *path, struct error *e);
    enum status (*rename)(struct disk *d, const char *from, const char *to, struct error *e);
    enum status (*size)(struct disk *d, const char *path, uint64_t *size, struct error *e);
    enum status (*read)(struct disk *d, const char *path, struct disk_span span, struct buf *to,
                        struct error *e);
    enum status (*write)(struct disk *d, const char *path, uint64_t offset, struct bytes data,
                         struct error *e);
    enum status (*sync)(struct disk *d, const char *path, struct error *e);
    enum status (*replace)(struct disk *d, const char *path, struct bytes data, struct error *e);
    enum status (*link)(struct disk *d, const char *from, const char *to, struct error *e);
    enum status (*resolve)(struct disk *d, const char *path, char to[static DISK_PATH_MAX],
                           struct error *e);
    bool (*read_link)(const char *path, char to[static DISK_PATH_MAX]); /* NULL: it has none */
    enum status (*space)(struct disk *d, const char *path, uint64_t *free_bytes, struct error *e);
    enum status (*mark_open)(struct disk *d, const char *path, struct disk_mark **mark,
                             struct error *e);
    enum status (*mark_read)(struct disk *d, const char *path, uint64_t *value, struct error *e);
    void (*mark_close)(struct disk_mark *mark);
};

/* kv_rocks.c's part of the real disk. */
enum status kv_rocks_open(struct disk *d, const struct kv_options *options, struct kv **kv,
                          struct error *e);
enum status kv_rocks_destroy(struct disk *d, const char *path, struct error *e);

#endif
