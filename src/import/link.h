/* link.h -- a connection to the target for requests that keep their order and may be run twice.
 *
 * When the oldest one fails in a way that passes, or the connection is lost, all that lack a reply
 * are sent again, in order. */

#ifndef IMPORT_LINK_H
#define IMPORT_LINK_H

#include "base/buf.h"
#include "import/patience.h"

#define LINK_REQUESTS_MAX 4 /* without a reply: other clients' writes wait behind them */

struct link {
    const struct address *address;
    bool is_import_source;
    uint32_t db;
    struct redisContext *c;
    struct buf held; /* the requests without a reply */
    size_t sizes[LINK_REQUESTS_MAX], count;
    size_t repeated;   /* so many of the oldest were sent before */
    bool was_repeated; /* the request of the last reply was */
    struct patience patience;
    struct error error;
};

/* Where the next requests go. None is under way. */
void link_aim(struct link *l, const struct address *address, bool as_import_source, uint32_t db);
void link_clear(struct link *l);

/* Fewer than LINK_REQUESTS_MAX are under way. */
void link_send(struct link *l, const struct bytes *words, size_t count);
/* The same of a request in RESP, in two parts. */
void link_send_encoded(struct link *l, struct bytes head, struct bytes rest);
/* Of the oldest request; the caller's. NULL: patience is over, see l->error; the link is done. */
struct redisReply *link_reply(struct link *l);

#endif
