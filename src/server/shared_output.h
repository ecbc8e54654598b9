/* shared_output.h -- large output that many connections get is held once, not by each of them:
 * a message, a line of MONITOR, an invalidation, a value for replicas.
 *
 * A connection's output is its own buffer, with shared texts spliced in at certain places:
 *
 *   out      [reply][head][\n][reply][head][\n]
 *   splices               ^ text 1         ^ text 2, each but for its last byte
 *
 * Replies are appended to out as ever, and know nothing of splices. A text counts in full for the
 * limits of each connection that has to send it, and once for those of all together (outlet.h).
 *
 * Invariants:
 *   1. Bytes of out follow each splice. So out is empty only when nothing is left to send.
 *   2. Only the data loop touches a text: a link copies what it takes (io_threads.h). */

#ifndef SERVER_SHARED_OUTPUT_H
#define SERVER_SHARED_OUTPUT_H

#include <sys/types.h>

#include "base/bytes.h"

struct buf;
struct conn;
struct server;
struct shared_text;
struct splice;

/* Embedded in a connection; all zeros when empty. */
struct shared_output {
    struct splice *first, *last;
    size_t unsent_bytes; /* of their texts */
    size_t before_bytes; /* of out, before the last splice */
};

/* Whether a text of this size is better shared by so many connections than copied for each. */
bool shared_text_pays(size_t size, uint64_t receivers);
/* Takes the memory of text, which is not empty. The caller has the one reference. */
struct shared_text *shared_text_new(struct server *s, struct buf *text);
struct bytes shared_text_bytes(const struct shared_text *text);
void shared_text_ref(struct shared_text *text);
bool shared_text_has_one_reference(const struct shared_text *text);
void shared_text_unref(struct server *s, struct shared_text *text); /* NULL: nothing */

/* Appends text to the connection's output. */
void shared_output_append(struct conn *c, struct shared_text *text);
/* So many bytes were put in front of out. */
void shared_output_shift(struct conn *c, size_t size);
/* Writes what the socket takes of out and its splices, and drops that from them. Returns as
 * stream_write(). */
ssize_t shared_output_write(struct conn *c);
/* Forgets the splices: out is not going to be sent. */
void shared_output_drop(struct conn *c);

#endif
