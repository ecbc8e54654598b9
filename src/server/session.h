/* session.h -- what a connection has told us: database, protocol, name, and its transaction.
 *
 *              MULTI                    EXEC, DISCARD, RESET
 *   plain ------------------> queueing ----------------------> plain
 *                              |    ^
 *                              +----+ a queued command; an error marks it failed: EXEC aborts
 *
 * Watched keys (WATCH) carry the stamp that they had; EXEC sends both to the log, where they are
 * compared (ARCHITECTURE §3.3). Pure state: knows no sockets and no shard. */

#ifndef SERVER_SESSION_H
#define SERVER_SESSION_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/dict.h"
#include "machine/entry.h"
#include "server/forecast.h"

#define SESSION_QUEUE_MAX (1u << 20)     /* commands of one transaction */
#define SESSION_QUEUE_BYTES_MAX ((size_t)1 << 30)
#define SESSION_WATCHES_MAX 65536

struct session {
    uint32_t db;
    uint8_t protocol; /* 2 or 3 */
    bool is_authenticated;
    uint32_t user; /* id, command/acl_user.h */
    bool is_silent;    /* CLIENT REPLY OFF */
    bool skips_next;   /* CLIENT REPLY SKIP: the next reply */
    bool no_evict;
    bool no_touch;     /* keys that it looks at do not count as used */
    bool imports;      /* CLIENT IMPORT-SOURCE: for its requests no key is due */
    bool can_redirect; /* CLIENT CAPA REDIRECT: it was told us, and there is nothing to it here */
    bool awaits_debugger; /* SCRIPT DEBUG YES: the next EVAL is to change nothing */
    bool is_replica;   /* REPLCONF listening-port: a server of Redis that wants to follow */
    uint16_t replica_port;
    bool wants_functions; /* REPLCONF rdb-filter-only functions: nothing else */
    char *name, *library_name, *library_version; /* NULL = none */

    bool in_multi, has_failed;
    uint32_t multi_db;    /* what SELECT inside has chosen for those that follow */
    uint32_t flags_any;   /* of all queued commands, or-ed */
    struct reply_guess guess; /* of their replies */
    bool only_reads;      /* nothing queued that is not CMD_READ, and no script */
    bool runs_alone;      /* something queued makes EXEC a barrier */
    bool changes_connection; /* and may close it, or change what it is sent */
    struct buf queue;     /* queued commands, encoded */
    uint32_t *ends;       /* of each in queue */
    uint32_t queue_count, queue_capacity;
    struct buf secrets;   /* size:4 bytes each; the queue, and the log, have where each begins */

    struct watch *watches; /* keys lie in watched */
    uint32_t watch_count, watch_capacity;
    size_t watched_bytes;
    bool lacks_watch;      /* WATCH has named a key that is not among them: EXEC must not run */
    struct dict watched;   /* initialized at the first watch */
};

/* The database of the next command. */
static inline uint32_t session_db(const struct session *s)
{
    return s->in_multi ? s->multi_db : s->db;
}

void session_init(struct session *s);
void session_clear(struct session *s);
/* RESET: as a new connection, but for authentication. */
void session_reset(struct session *s);
size_t session_memory(const struct session *s); /* bytes, beside the struct */

/* Takes printable text without blanks; false: it is not. Empty takes the name off. */
bool session_set_name(char **name, struct bytes text);

void session_multi_begin(struct session *s);
bool session_multi_has_room(const struct session *s, const struct request *request);
/* Copies the command, which there is room for; flags are the command's. */
void session_multi_add(struct session *s, const struct request *request, uint32_t flags);
/* Its arguments as they may be added: passwords stay here until EXEC has run. */
const struct bytes *session_withhold(struct session *s, struct arena *arena,
                                     const struct request *request);
/* And as they were, of those that EXEC runs. */
const struct bytes *session_reveal(const struct session *s, struct arena *arena,
                                   const struct bytes *args, uint32_t count);
void session_forget_secrets(struct session *s); /* EXEC has run, or will not */
void session_multi_end(struct session *s); /* EXEC, DISCARD: forgets queue and watches */

/* A key that was seen with this stamp. Watched already: nothing. false: too many. */
bool session_watch(struct session *s, const struct watch *watch);
void session_unwatch(struct session *s);

/* The transaction as one request; everything lives in arena or in the session. */
void session_exec_request(const struct session *s, struct arena *arena, struct request *request);

#endif
