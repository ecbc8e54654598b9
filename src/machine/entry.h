/* entry.h -- the bytes of a RAFT_DATA entry: a header, requests, a checksum; of a CONFIG entry the
 * one number that every build can read.
 *
 *   format:1 flags:1 count:2 origin:8 boot:8 batch:8 clock_ms:8 seed:8      header, ENTRY_HEAD_SIZE
 *   count times: kind:1 flags:1 db:1 user:4 argc:4 (size:4 bytes)*
 *   crc32c:4 over all before it
 *
 * Little-endian, encoded field by field. The origin encodes the requests (a batch); the leader puts
 * header and checksum round them. All decoding survives any bytes. */

#ifndef MACHINE_ENTRY_H
#define MACHINE_ENTRY_H

#include "base/arena.h"
#include "base/buf.h"

#define ENTRY_FORMAT 1
#define ENTRY_HEAD_SIZE 44
#define ENTRY_CRC_SIZE 4
#define ENTRY_REQUESTS_MAX 4095           /* a stamp has 12 bits for the ordinal */
#define ENTRY_SIZE_MAX ((size_t)1 << 20)  /* larger requests travel in parts */
#define ENTRY_BATCH_MAX (ENTRY_SIZE_MAX - ENTRY_HEAD_SIZE - ENTRY_CRC_SIZE) /* bytes of requests */
#define ENTRY_PIECE_MAX (ENTRY_BATCH_MAX - 64) /* bytes of a large request that fit one part */

enum request_kind {
    REQ_COMMAND = 1, /* args: a command */
    REQ_EXEC,        /* args[0]: watches, args[1 ..]: commands; exec_... below */
    REQ_PART,        /* args[0]: its number:4 (from 0), args[1]: a piece of an encoded request;
                        REQUEST_LAST runs the whole. Alone in its entry. */
    REQ_EXPIRE_DUE,  /* args[0]: limit:4, args[1]: names as keyspace_met_due gives them, deleted
                        first whatever the limit */
    REQ_CLOCK,       /* nothing: advances the log clock. An empty argument: sets it to that of the
                        entry, also back. Alone in its entry, which has ENTRY_SETS_CLOCK. */
    REQ_UNBLOCK,     /* args[0]: enum unblock_by:1 enum unblock_reason:1 id:8 -> how many waited */
    REQ_CANCEL,      /* args[0]: waiter:8 of this origin: its client is gone */
    REQ_ORIGIN_LOST, /* args[0]: node:8 boot:8: its waiters up to that boot are dropped */
    REQ_RESERVED,    /* of no meaning: not to be used again */
    REQ_SETTING,     /* args: name value [name value ...]: all or nothing */
    REQ_SKIP,        /* nothing: in place of a request that no node survives (entry_skip()) */
    REQ_EVICT,       /* args[0]: names as evictor_choose() gives them, deleted */
    REQ_FOLLOW,      /* args[0]: follow_head(), then what its op takes (follow.h) */
    REQ_LOOK,        /* args[0]: db:1 name: who waits for the key is served, as if it changed */
    REQ_RESUME,      /* nothing: its origin's requests are executed again. First in its entry. */
};

enum request_flags {
    REQUEST_READ = 1,  /* a read that rides in the log batch: run by the origin alone */
    REQUEST_LOCAL = 2, /* CMD_LOCAL: answered by the origin's host alone */
    REQUEST_LAST = 4,  /* REQ_PART: the last one */
    REQUEST_CLIENT = 8, /* REQ_COMMAND that may wait: the last argument is its client's id:8 */
    REQUEST_NO_TOUCH = 32, /* CLIENT NO-TOUCH: what it looks at does not count as used; no part of
                              the state. From the level of that command on */
    REQUEST_SHA = 16,  /* EVAL: the sha of a stored script in place of its source;
                          SCRIPT LOAD: on behalf of an EVAL */
    REQUEST_AUDIENCE = 64, /* REQ_COMMAND, a script: the last argument is that of audience.h */
    REQUEST_IMPORTED = 128, /* CLIENT IMPORT-SOURCE: import_source.c. Of an EXEC: for all of it */
};
#define REQUEST_OF_SESSION (REQUEST_NO_TOUCH | REQUEST_IMPORTED)

enum unblock_by { UNBLOCK_WAITER, UNBLOCK_CLIENT }; /* id is a waiter of this origin, or a client */
enum unblock_reason { UNBLOCK_TIMEOUT, UNBLOCK_ERROR };
#define UNBLOCK_SIZE 10

struct request {
    uint8_t kind, flags;
    uint8_t db;    /* selected */
    uint32_t user; /* 0 = the default user */
    const struct bytes *args;
    uint32_t arg_count;
};

/* Sets the flag, and appends a copy of the argument that it announces. */
void request_append(struct request *r, enum request_flags flag, struct bytes argument,
                    struct arena *arena);
/* As its client sent it: without the id that one carries which may wait. */
static inline struct request request_without_client(const struct request *r)
{
    struct request sent = *r;
    if (r->kind == REQ_COMMAND && (r->flags & REQUEST_CLIENT) != 0 && r->arg_count > 1) {
        sent.arg_count--;
        sent.flags &= (uint8_t)~REQUEST_CLIENT;
    }
    return sent;
}
/* How many of a REQ_COMMAND's arguments are the command's own, given that it has no client's id. */
static inline uint32_t request_own_count(const struct request *r)
{
    return r->arg_count - ((r->flags & REQUEST_AUDIENCE) != 0 && r->arg_count > 1);
}

size_t request_size(const struct request *r);
void request_encode(struct buf *to, const struct request *r);
/* args are borrowed from the bytes read, the array is of the arena. false: nonsense. */
bool request_decode(struct reader *from, struct arena *arena, struct request *r);
/* Steps over one request without looking into it. false: nonsense. */
bool request_pass(struct reader *from);
/* A REQ_PART of the encoded request whole. Apply takes the user, and whether an import sent it,
 * from the last part and not from the whole, so each part has both. */
struct request request_part(struct bytes whole, const struct bytes args[static 2], bool is_last);

/* Whether requests are exactly count requests that machine_apply takes: what a leader asks before
 * it makes an entry of a batch that came from a peer. */
bool entry_batch_is_valid(struct bytes requests, uint32_t count);
/* The same of one decoded request, whatever its size. */
bool entry_request_is_valid(const struct request *r);
/* Whether they are the one REQ_CLOCK that sets the log's clock. */
bool entry_batch_sets_clock(struct bytes requests, uint32_t count);
bool request_sets_clock(const struct request *r);

/* --- EXEC ------------------------------------------------------------------------------------- */

struct watch {
    uint32_t selected;  /* db as the client had it selected */
    uint32_t number;    /* internal db number when watched */
    uint64_t stamp;     /* 0 = absent */
    uint64_t seen;      /* the server's own, not in the log: key_changes.count when watched */
    struct bytes key;
};
/* args[0] of REQ_EXEC. */
void exec_encode_watches(struct buf *to, const struct watch *watches, uint32_t count);
bool exec_decode_watches(struct bytes from, struct arena *arena, struct watch **watches,
                         uint32_t *count);
/* args[1 ..] of REQ_EXEC: one queued command each, with its own flags and db. */
void exec_encode_command(struct buf *to, const struct request *command);
bool exec_decode_command(struct bytes from, struct arena *arena, struct request *command);

/* --- the feature level ------------------------------------------------------------------------ */

/* What all members can do, agreed upon in CONFIG entries (ARCHITECTURE §5 rule 7): whatever an
 * older build would do otherwise, or not at all, is done from a higher level on. */
#define FEATURE_LEVEL_FIRST 1
#define FEATURE_LEVEL_MAX 24 /* of this build; docs/FEATURE-LEVELS.md lists what each brought */
#define FEATURE_LEVEL_WAITERS_ASKED 2
#define FEATURE_LEVEL_SHORT_ROWS 3
#define FEATURE_LEVEL_LIBRARIES_SHOWN 4 /* pairs() of a script goes over string, redis ... */
#define FEATURE_LEVEL_SCRIPTS_OF_LATER 5 /* server.call(), and BLPOP and its kin in scripts */
#define FEATURE_LEVEL_LIVES 4 /* builds that know it say which life of a node they are */
#define FEATURE_LEVEL_CLOCK_SET 4
#define FEATURE_LEVEL_PRESENCE 4 /* a waiter is served once its origin is in the log of this term */
#define FEATURE_LEVEL_ROOM 4 /* what a request makes in apply is bounded: bounded.c */
#define FEATURE_LEVEL_EVICTION 5 /* maxmemory-policy, when it is set from then on, has an effect */
#define FEATURE_LEVEL_OPEN_USER 5 /* writes by ACL_OPEN_USER */
#define FEATURE_LEVEL_FOLLOW 5 /* REPLICAOF: REQ_FOLLOW */
#define FEATURE_LEVEL_PASSWORD_HASHED 6 /* requirepass is kept as its hash: secrets_kept() */
#define FEATURE_LEVEL_NO_TOUCH 6 /* REQUEST_NO_TOUCH */
#define FEATURE_LEVEL_LOOK 6 /* REQ_LOOK: the time may serve who waits */
#define FEATURE_LEVEL_AUDIENCE 7 /* REQUEST_AUDIENCE */
#define FEATURE_LEVEL_SCRIPTS_WAIT 7 /* WAIT and WAITAOF answer in every script */
#define FEATURE_LEVEL_REDIS_8 7 /* redis_version is 8.8.0 */
#define FEATURE_LEVEL_SPANS 8 /* many elements are deleted as a range: keyspace/object_span.h */
#define FEATURE_LEVEL_PREPARE 9 /* nodes tell each other of large writes: node/prepare.c */
#define FEATURE_LEVEL_IMPORT_SOURCE 10 /* REQUEST_IMPORTED */
#define FEATURE_LEVEL_FOLLOWS_ALL 10 /* a source's PUBLISH, PFCOUNT; exec.is_replayed */
#define FEATURE_LEVEL_FULL_ENTRY 13 /* it stops its origin until REQ_RESUME: bounded.c */
#define FEATURE_LEVEL_LOG_COMPRESSED 14 /* a node's own log may be: kv/log_format.h */
#define FEATURE_LEVEL_OBJECT_KEYS 15 /* Lua hashes no addresses: script_lua_keys.c */
#define FEATURE_LEVEL_LIBRARIES_KEPT 15 /* a top level is counted apart: script_lua_kept.c */
#define FEATURE_LEVEL_INSERT_PRICED 15 /* table.insert() before index 1 */
#define FEATURE_LEVEL_PORTS_TOLD 16 /* RELAYED_PORTS */
#define FEATURE_LEVEL_USES_TOLD 17 /* RELAYED_USES */
#define FEATURE_LEVEL_OVERFULL 17 /* evict_note_limit() */
#define FEATURE_LEVEL_LONG_FENCES 17 /* keyspace_split_long_rows() */
#define FEATURE_LEVEL_EVEN_DRAWS 21 /* keyspace_draw_outside_holes() */
#define FEATURE_LEVEL_SERVER_AT_LOAD 18 /* Valkey's name of redis, in FUNCTION LOAD */
#define FEATURE_LEVEL_JSON_ARRAYS 18 /* cjson.decode_array_with_array_mt() */
#define FEATURE_LEVEL_CHECKED_DATABASE 18 /* redis.acl_check_cmd() knows the selected one */
#define FEATURE_LEVEL_ORIGIN_READS 19 /* in an EXEC that all nodes run: transaction_origin.c */
#define FEATURE_LEVEL_SCRIPTS_RETIRED 21 /* their room is apart from that of known ones */
#define FEATURE_LEVEL_FUNCTIONS_MOVE 21 /* between the libraries of one FUNCTION RESTORE */
#define FEATURE_LEVEL_RAW_GLOBALS 21 /* rawget(_G, ...), getmetatable('').__index, cjson.new() */
#define FEATURE_LEVEL_WAITERS_BOUNDED 21 /* bounded.c, also when they are served */
#define FEATURE_LEVEL_PARTS_DROPPED 21 /* those of removed nodes, by a CONFIG entry */
#define FEATURE_LEVEL_EVICTS_CHANGED 22 /* evict_changed_key() */
#define FEATURE_LEVEL_PARTS_PRICED 24 /* scripts pay for the part of a table or text that is used */
#define FEATURE_LEVEL_NUMBERS_PRICED 5 /* scripts pay for numbers that become text */

/* In the payload of a CONFIG entry, of any format: also one that this build cannot read further.
 * 0: these bytes are none. */
uint32_t config_level(struct bytes payload);
/* Whether such a payload, of a level above the first, lists its members and node is none. */
bool config_lacks_node(struct bytes payload, uint64_t node);

/* --- the whole entry -------------------------------------------------------------------------- */

enum entry_flags { ENTRY_SETS_CLOCK = 1 }; /* the log's clock becomes clock_ms, also back */

struct entry_head {
    uint8_t format, flags;
    uint16_t count;
    uint64_t origin, boot, batch;
    uint64_t clock_ms, seed;
};

/* The boot number under which node proposed a DATA entry; 0 = another node did, or nobody knows. */
uint64_t entry_boot_of(uint64_t node, struct bytes payload);

/* Whether these are the requests in an entry's payload. */
bool entry_holds(struct bytes payload, struct bytes requests);

/* A whole entry of the origin's encoded requests, appended to *to. */
void entry_encode(struct buf *to, const struct entry_head *head, struct bytes requests);

/* Checks size and checksum, reads the header, sets *requests to read from behind it.
 * STATUS_CORRUPT, or STATUS_INVALID for a format this build does not know. */
enum status entry_decode(struct bytes payload, struct entry_head *head, struct reader *requests,
                         struct error *e);

/* What takes the place of an entry that ends every node in apply, appended to *to: as many requests
 * of the same batch, which do nothing. All builds apply it alike. payload may be any bytes. */
void entry_skip(struct bytes payload, struct buf *to);
bool entry_is_skipped(struct bytes payload);

/* REPLICAOF NO ONE as the entry at index, appended to *to. From FEATURE_LEVEL_FOLLOW on. */
void entry_end_following(uint64_t index, uint64_t clock_ms, struct buf *to);

/* The header alone, nothing checked but its size; false: too short. */
bool entry_peek(struct bytes payload, struct entry_head *head);
/* The log's clock behind the entry. */
uint64_t entry_clock_after(struct bytes entry, uint64_t before_ms);

/* One line per request for people (RAFT LOG, avow-check): "SET k v", long arguments shortened. */
void entry_describe(struct bytes payload, struct buf *to);
/* One such line. Of a transaction it shows the first commands_max commands. */
void request_describe(const struct request *r, uint32_t commands_max, struct arena *arena,
                      struct buf *to);

#endif
