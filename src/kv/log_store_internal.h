/* log_store_internal.h -- what the two halves of the log store share: log_store.c (writing,
 * reading) and log_recover.c (opening). */

#ifndef KV_LOG_STORE_INTERNAL_H
#define KV_LOG_STORE_INTERNAL_H

#include <stdatomic.h>

#include "base/arena.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/log_format.h"

struct log_store {
    struct disk *disk;
    struct kv *kv;
    struct disk_mark *mark; /* NULL: read-only */
    uint64_t found_mark;    /* at the opening; 0 if unchecked */
    char path[DISK_PATH_MAX]; /* of the database */
    bool unchecked;           /* see log_store_options */
    bool failed;              /* a write failed: nothing more is written */
    uint64_t number;          /* of the last write */
    bool has_compressed;      /* any entry, ever */
    uint32_t untried;         /* so many of the next large entries are written as they are */
    uint64_t node_id;
    uint64_t (*boot_of)(uint64_t node, const struct log_entry *entry); /* see log_store_options */

    /* The log as the writer leaves it. */
    uint64_t base_index, last_index;
    uint64_t *configs; /* indexes of the config rows, rising: those above the base, and one below */
    size_t config_count, config_capacity;

    /* What readers may count on: lowered before rows go, raised after rows came. A reader that
     * misses a row and finds another number of cuts than before has lost a race, not a row. */
    _Atomic uint64_t readable_base, readable_last, cuts;
    _Atomic uint64_t durable_base; /* no crash brings the entries up to it back */

    /* The batch in the making. */
    struct arena arena;
    struct kv_change *changes;
    size_t change_count, change_capacity;
};

/* STATUS_CORRUPT, with what is damaged and what to do about it. */
enum status log_damaged(const struct log_store *store, struct error *e, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Room in store->configs for so many. */
void log_need_configs(struct log_store *store, size_t count);

/* Fills store and recovered from the open database. */
enum status log_recover(struct log_store *store, struct log_recovered *recovered, struct error *e);

#endif
