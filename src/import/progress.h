/* progress.h -- a line every second, on a terminal over itself. */

#ifndef IMPORT_PROGRESS_H
#define IMPORT_PROGRESS_H

#include <stdint.h>

struct progress {
    uint64_t begun_us, last_us;
    uint64_t total;  /* bytes that there are to read; 0: unknown */
    uint64_t passed; /* of them, those of earlier files */
    bool is_terminal;
};

void progress_begin(struct progress *p);
/* done: keys and commands; bytes: read so far of this file. */
void progress_show(struct progress *p, uint64_t done, uint64_t bytes);
/* Ends the line; what was done in all, and how fast. */
void progress_end(struct progress *p, uint64_t done);

#endif
