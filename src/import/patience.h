/* patience.h -- a node may be away, or without a majority, for a minute: the import goes on. */

#ifndef IMPORT_PATIENCE_H
#define IMPORT_PATIENCE_H

#include "import/address.h"

struct patience {
    uint64_t fails_since_us; /* 0: the last reply helped */
};

/* Whether it is an error that begins so. */
bool reply_is_error(const struct redisReply *reply, const char *words);
/* CLIENT IMPORT-SOURCE ON */
bool become_import_source(struct redisContext *c, struct error *e);

/* Whether another try may mend it: no majority, a leader that changes, a node that starts. */
bool patience_helps(const struct redisReply *reply);
/* After a failure: whether another try is in time. */
bool patience_lasts(struct patience *p);
void patience_pause(void);
void patience_renew(struct patience *p);
/* A request that may be run twice, over a connection where none is under way: again while that may
 * help. The last reply, the caller's; NULL: the connection is lost. It does not renew patience. */
struct redisReply *patience_ask(struct patience *p, struct redisContext *c, int count,
                                const char **words);
/* NULL: the node did not come back. */
struct redisContext *patience_connect(struct patience *p, const struct address *a,
                                      bool as_import_source, struct error *e);

#endif
