/* psync.h -- a server as one of its replicas sees it.
 *
 *     PSYNC ? -1  ->  +FULLRESYNC id offset  ->  an RDB  ->  what is written from then on
 *     PSYNC id n  ->  +CONTINUE [id]         ->  what was written from byte n on */

#ifndef IMPORT_PSYNC_H
#define IMPORT_PSYNC_H

#include "import/rdb_file.h"
#include "import/spool.h"

#define PSYNC_ID_SIZE 40
#define PSYNC_MARK_SIZE 40 /* which ends an RDB of unknown size */
#define PSYNC_SILENCE_US 60000000 /* a source sends PING every ten seconds */

struct redisContext;

struct psync {
    bool is_full;    /* an RDB follows */
    bool is_refused; /* it does not copy to replicas: what it said is the error */
    char id[PSYNC_ID_SIZE + 1];
    uint64_t offset; /* of the source where the RDB ends */
    uint64_t size;   /* of the RDB; 0: unknown */
    char mark[PSYNC_MARK_SIZE + 1]; /* empty: the size was told */
    struct spool_end spool;         /* if one was asked for; its descriptor is the input's */
};

struct psync_question {
    const char *id;  /* of the stream; "": all is asked for */
    uint64_t offset; /* what follows this byte */
    const char *spool_dir;  /* as in spool.h; NULL: the RDB alone is wanted */
    uint64_t spool_reserve;
};

/* Reads the answer up to where the RDB or the stream begins in *in. In any case *in is
 * to be closed. The reader of c is not used any more. */
bool psync_ask(struct redisContext *c, const struct psync_question *question, struct input *in,
               struct psync *answer, struct error *e);
bool psync_read_rdb(struct input *in, const struct psync *p, const struct rdb_visitor *visitor);
/* Tells the source what is safe here. If that is gone, the input ends, behind what is spooled. */
void psync_acknowledge(const struct redisContext *c, uint64_t offset);
/* Of AvowDB alone: a command that is the mark comes behind all that the source has now. */
bool psync_ask_mark(const struct redisContext *c, struct error *e);
bool psync_is_mark(struct bytes command);

#endif
