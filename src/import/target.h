/* target.h -- the server that is filled: requests in a pipeline, replies counted by what they mean.
 *
 * Each RESTORE is kept until its reply is here. One that was certainly or possibly not executed (no
 * majority, a lost connection) is sent again; if it had been executed, the key is there with the
 * same value, and counts as restored. */

#ifndef IMPORT_TARGET_H
#define IMPORT_TARGET_H

#include "import/address.h"
#include "import/rdb_file.h"
#include "import/server_info.h"

enum verify { VERIFY_NONE, VERIFY_SAMPLE, VERIFY_ALL };

struct target_options {
    struct address address;
    bool replace;
    enum verify verify;
};

struct target;

struct target *target_new(const struct target_options *options, struct error *e);
void target_free(struct target *t);

/* As it is now; over a connection of its own. */
struct server_info target_info(const struct target *t);
/* Whether any database holds a key. */
bool target_is_empty(struct target *t, bool *is_empty);

/* Each may wait for earlier replies. False: error says why, nothing more can be done. */
bool target_restore(struct target *t, const struct rdb_key *key);
/* As large and piece of an rdb_visitor. */
bool target_begin_large(struct target *t, const struct rdb_key *key, bool *takes_pieces);
bool target_piece(struct target *t, const struct piece *piece);
bool target_library(struct target *t, struct bytes source);
/* The source does not tell which it has. */
void target_lacks_libraries(struct target *t, const char *why);
/* Before anything is sent, if commands will follow the keys: these may move a deadline that has
 * passed by now, so the node is asked to keep what is due. If it refuses, the user is warned.
 * fits_batches: batcher_takes() each command. */
bool target_begin_replay(struct target *t, bool fits_batches);
/* Now and then while commands are waited for: the node keeps what is due as long as writes come. */
void target_keep_replaying(struct target *t);
/* The database of the commands that follow. */
bool target_select(struct target *t, uint32_t db);
/* A request in RESP as it came from a log; it is not run twice. name: as command_next(). */
bool target_command(struct target *t, struct bytes request, const char *name);
bool target_is_in_multi(const struct target *t);
void target_left_out(struct target *t, const struct rdb_key *key, const char *what);
/* Waits for all replies, and loads the libraries that had to wait for later ones. */
bool target_finish(struct target *t);
/* From here on what is given later is later there, too: a key may come twice. */
bool target_keep_order(struct target *t);

const struct error *target_error(const struct target *t);
bool target_replaces(const struct target *t);
/* Commands were sent, which a second run would repeat. */
bool target_has_replayed(const struct target *t);
uint64_t target_done(const struct target *t); /* keys and commands: answered, or in a batch */

/* So far nothing differs, is refused or left out. */
bool target_has_all(const struct target *t);
/* Counts for each database and type, and what was compared. True: nothing differs, is refused or
 * left out. */
bool target_report(const struct target *t);

#endif
