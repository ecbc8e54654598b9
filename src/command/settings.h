/* settings.h -- replicated settings: limits that decide outcomes, hence the same on all nodes at
 * the same log position (ARCHITECTURE §5 rule 4). Kept as system rows, changed by entries of kind
 * SETTING, shown and set by CONFIG like the local ones. */

#ifndef COMMAND_SETTINGS_H
#define COMMAND_SETTINGS_H

#include "base/buf.h"
#include "base/bytes.h"

struct keyspace;

#define REQUIREPASS_MAX 512 /* as long as Redis takes one */
#define BULK_LEN_MIN (1024 * 1024) /* bytes: the least that proto-max-bulk-len may be */

enum maxmemory_policy {
    POLICY_VOLATILE_LRU, POLICY_VOLATILE_LFU, POLICY_VOLATILE_RANDOM, POLICY_VOLATILE_TTL,
    POLICY_ALLKEYS_LRU, POLICY_ALLKEYS_LFU, POLICY_ALLKEYS_RANDOM, POLICY_NOEVICTION,
};

enum acl_pubsub_default { ACL_PUBSUB_ALL, ACL_PUBSUB_NONE };

struct setting_text {
    uint32_t size;
    char text[REQUIREPASS_MAX];
};

struct settings {
    uint64_t version; /* keyspace_settings_version() that this was parsed from */
    uint64_t proto_max_bulk_len;
    uint64_t maxmemory;
    uint64_t maxmemory_policy; /* enum maxmemory_policy */
    bool evicts; /* the policy was set since all nodes can evict: an older one has no effect */
    uint64_t databases;
    uint64_t hash_max_listpack_entries, hash_max_listpack_value;
    int64_t list_max_listpack_size;
    uint64_t list_compress_depth;
    uint64_t set_max_intset_entries;
    uint64_t set_max_listpack_entries, set_max_listpack_value; /* entries 0: words of 7.0 */
    uint64_t zset_max_listpack_entries, zset_max_listpack_value;
    uint64_t hll_sparse_max_bytes;
    uint64_t stream_node_max_bytes, stream_node_max_entries;
    uint64_t stream_idmp_duration, stream_idmp_maxsize; /* of new streams: seconds, ids */
    uint64_t acl_pubsub_default; /* enum acl_pubsub_default */
    uint64_t apply_bytes_max;    /* that one request may make (room.h) */
    uint64_t apply_rows_max;     /* rows that one command may write */
    uint64_t script_instructions_max, script_memory_max; /* of one script in apply; bytes: live */
    uint64_t script_writes_max; /* bytes: what one script changes, as it was and as it is */
    uint32_t notify_keyspace_events; /* enum event_class */
    bool active_expire;
    bool newer_replies; /* settings_reply_newer() */
    bool script_deny_debug; /* DEBUG SET-DISABLE-DENY-SCRIPTS sets it to no */
    struct setting_text requirepass; /* empty: none */
};

struct setting {
    const char *name, *alias; /* alias: the older name, or NULL */
    const char *default_value;
    bool (*parse)(struct bytes value, void *field); /* true: value is valid and *field is set */
    void (*print)(const void *field, struct buf *out); /* as CONFIG GET shows it */
    size_t field; /* offset in struct settings */
};

/* The row of a replicated setting, by name or alias, case ignored; NULL: not a replicated one. */
const struct setting *setting_find(struct bytes name);
/* Of a foreign state: its value could have been set. Settings of other names are let pass. */
bool setting_row_is_sound(struct bytes name, struct bytes value);
const struct setting *setting_at(size_t n); /* NULL behind the last */
/* The row "S setting:" of this name stands beside a maxmemory-policy that evicts. */
#define SETTING_EVICTS "evicts"
/* The feature level from which on all members know it. */
uint32_t setting_level(const struct setting *s);
/* The same of a valid value: from there on it may be set. */
uint32_t setting_value_level(const struct setting *s, struct bytes value);

/* maxmemory-policy asks for how often keys are used (LFU), not for when. */
bool settings_keep_frequency(const struct settings *s);

/* What maxmemory-policy asks for at maxmemory is done. */
bool settings_evict(const struct settings *s);
bool settings_evict_timed(const struct settings *s); /* only keys with a deadline (volatile-...) */

/* What is evicted is still in the log while others write: they may go so far beyond maxmemory. */
#define EVICTION_LAG_MAX ((uint64_t)256 << 20)
/* Whether commands that add data are refused now: beyond maxmemory, and nothing can be evicted. */
bool settings_are_full(const struct settings *s, struct keyspace *k);

/* Why parse() refuses value, as CONFIG SET says it behind "(... argument 'x') - ". */
const char *setting_refusal(const struct setting *s, struct bytes value);

/* All defaults. */
void settings_init(struct settings *s);
/* Parses again what changed in the keyspace since; cheap when nothing did. */
void settings_refresh(struct settings *s, struct keyspace *k);

/* notify-keyspace-events: letters to enum event_class and back. */
bool event_classes_parse(struct bytes letters, uint32_t *classes);
void event_classes_print(uint32_t classes, struct buf *out);

/* "1gb", "100", "5mb" ... as Redis's memtoull: k m g are powers of 1000, kb mb gb of 1024. */
bool memory_size_parse(struct bytes text, uint64_t *size);

/* Whether a request that Redis 7.0 answers one way, and later versions another, gets the later
 * answer at this feature level. */
bool settings_reply_newer(const struct settings *s, uint32_t level);

#endif
