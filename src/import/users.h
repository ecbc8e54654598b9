/* users.h -- the users of an ACL file (users.acl) become users of the target. */

#ifndef IMPORT_USERS_H
#define IMPORT_USERS_H

#include "base/buf.h"
#include "import/address.h"

struct users {
    const char *path;
    struct buf lines; /* each ends with a zero byte; comments are empty */
};

/* Before the data is sent, which may take hours and not be repeatable. Rules are the target's to
 * judge. The caller clears lines in any case. */
bool users_read(struct users *users, struct error *e);
/* Once only. Foreign rules (command/foreign.h) that the target does not know are left out, and
 * named on stderr. */
bool users_send(struct users *users, const struct address *to, uint64_t *count, struct error *e);

#endif
