/* follow.h -- the cluster as a replica of a server of Redis or Valkey: of which one, and how far.
 *
 *   REPLICAOF      -> BEGIN   the row; clients' writes are refused from here on
 *   the leader's      TAKE    a new number, which shuts out all readers before it
 *   reader         -> PLACE   where in the source's stream the state is, or that a copy begins
 *                     APPLY   commands of the source, and their bytes counted, in one entry
 *                     PROBLEM why there is no connection
 *   REPLICAOF NO ONE -> END
 *
 * The position lies in the same cut as the data that it covers: whoever reads on after a change of
 * the leader neither loses a command nor runs one twice. While a cluster follows, keys that are due
 * are absent to clients, and go when the source says so. */

#ifndef MACHINE_FOLLOW_H
#define MACHINE_FOLLOW_H

#include <string.h>
#include "base/buf.h"
#include "base/bytes.h"

#define FOLLOW_HOST_MAX 256
#define FOLLOW_USER_MAX 128
#define FOLLOW_SECRET_MAX 512
#define FOLLOW_ID_SIZE 40 /* of a stream: hexadecimal digits */
#define FOLLOW_PROBLEM_MAX 256
#define FOLLOW_BATCH_SIZE ((size_t)256 << 10) /* of APPLY; less if the reader has no more */

#define FOLLOW_BEGIN_ARGS 5
enum follow_op {
    FOLLOW_BEGIN = 1, /* host, port:2, user, password: FOLLOW_BEGIN_ARGS with the head */
    FOLLOW_END,
    FOLLOW_TAKE,      /* -> what FOLLOW_TAKEN_... name */
    FOLLOW_PLACE,     /* phase:1, stream's id, offset:8 */
    FOLLOW_APPLY,     /* commands in RESP */
    FOLLOW_PROBLEM,   /* text */
};
enum follow_phase { FOLLOW_WAITS, FOLLOW_COPIES, FOLLOW_STREAMS };

/* An error of APPLY, with the position behind it: the commands before that have used up
 * apply-bytes-max, and the rest is to be sent again. */
#define FOLLOW_PARTIAL "PARTIAL "

/* A source that speaks TLS is told, and kept, as rediss://host. */
#define FOLLOW_TLS "rediss://"
static inline const char *follow_host(const char *host, bool *is_secure)
{
    *is_secure = strncmp(host, FOLLOW_TLS, sizeof(FOLLOW_TLS) - 1) == 0;
    return *is_secure ? host + sizeof(FOLLOW_TLS) - 1 : host;
}

/* args[0] of REQ_FOLLOW: op:1 run:8 from:8. run and from count from FOLLOW_PLACE on. */
#define FOLLOW_HEAD_SIZE 17
void follow_head(enum follow_op op, uint64_t run, uint64_t from,
                 uint8_t head[static FOLLOW_HEAD_SIZE]);

/* The elements of the reply to FOLLOW_TAKE. */
enum follow_taken {
    FOLLOW_TAKEN_RUN, FOLLOW_TAKEN_PHASE, FOLLOW_TAKEN_OFFSET, FOLLOW_TAKEN_ID, FOLLOW_TAKEN_HOST,
    FOLLOW_TAKEN_PORT, FOLLOW_TAKEN_USER, FOLLOW_TAKEN_PASSWORD, FOLLOW_TAKEN_COUNT
};

struct follow {
    bool is_on;
    uint8_t phase;     /* enum follow_phase */
    uint8_t db;        /* selected at offset */
    uint16_t port;
    uint64_t run;      /* of the reader that may write */
    uint64_t offset;   /* bytes of the stream, or of the copy, that are in the state */
    char id[FOLLOW_ID_SIZE + 1];
    char host[FOLLOW_HOST_MAX], user[FOLLOW_USER_MAX], password[FOLLOW_SECRET_MAX + 1];
    char problem[FOLLOW_PROBLEM_MAX]; /* empty: there is a connection */
    /* Hints, not in the row: */
    uint64_t asked;       /* run, as the last REPLICAOF set it; 0: unknown */
    uint64_t reader_node; /* that sent the last batch; 0: unknown */
    bool has_backlog;     /* its reader had more */
    bool left_copy;       /* the data is a part of a copy that was given up; also if !is_on */
    bool catches_up;      /* with the writes during the copy; until a PLACE or a short batch */
};

/* The state is at no position of the source's stream yet. */
static inline bool follow_is_copying(const struct follow *f)
{
    return f->phase == FOLLOW_COPIES || (f->phase == FOLLOW_STREAMS && f->id[0] == '\0');
}

/* The old data is gone, and the source's is not all there. */
struct keyspace;
bool follow_has_part_of_copy(struct keyspace *k);
#define FOLLOW_PART_TEXT "the cluster is in the middle of a copy (REPLICAOF): try again after it"

/* false: no such row was ever written. */
bool follow_decode(struct bytes row, struct follow *f);

#endif
