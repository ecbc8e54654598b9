/* mover.h -- the process that does the work of MIGRATE for a node (server/migrate.h).
 *
 *   node -- DUMP --> this -- RESTORE --> the other server
 *        <-- MULTI DEL EXEC -- once that has said OK
 *
 * The keys are watched from before they are read: what is deleted is what was sent. A key that was
 * written to meanwhile is sent again where REPLACE allows it, else it stays, and the reply says so.
 * It also tells of one that was deleted meanwhile.
 * Wherever this ends, each key is whole at one end at least. */

#ifndef IMPORT_MOVER_H
#define IMPORT_MOVER_H

/* The words that the node says for each MIGRATE, behind those of parent.h; keys follow. */
enum mover_word {
    MOVER_HOST = 5,
    MOVER_PORT,
    MOVER_DB,
    MOVER_TIMEOUT_MS,
    MOVER_COPY, /* "" or not, as the next */
    MOVER_REPLACE,
    MOVER_USER,
    MOVER_PASSWORD, /* "" of no user: no login */
    MOVER_KEYS
};

/* Answers each with "MIGRATED" and the reply, until the node ends it. Returns the exit status. */
int mover_main(void);

#endif
