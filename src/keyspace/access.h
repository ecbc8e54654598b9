/* access.h -- when, or how often, keys were last used on this node: what OBJECT IDLETIME and FREQ
 * tell, and eviction goes by. No part of the state: it begins anew with the process.
 *
 *     key --hash--> one of 16384 or more lines { forgotten, (tag, value) x 7 }    64 bytes each
 *
 * value: seconds (ACCESS_TIME), or minutes << 8 | a logarithmic counter (ACCESS_FREQUENCY), as
 * Redis keeps them in each object. A line that is full forgets the key that was not used for
 * longest, or is used least, and remembers when: a key that is not there was not used since.
 *
 * Uses are noted one behind the other, and put into the lines by some hundred: each line is in
 * another page of memory than the last, and a use would wait for that. */

#ifndef KEYSPACE_ACCESS_H
#define KEYSPACE_ACCESS_H

#include "base/bytes.h"
#include "base/prng.h"

enum access_kept { ACCESS_TIME, ACCESS_FREQUENCY };

#define ACCESS_NEW_COUNTER 5 /* of a key that is new (LFU_INIT_VAL) */

/* lfu-log-factor and lfu-decay-time (0: never); 10 and 1 until they are set. */
struct lfu_rule {
    uint32_t log_factor, decay_minutes;
};

struct access;

struct access *access_new(void);
void access_free(struct access *a);
/* Whatever is there was not used since now_s, as far as known. */
void access_reset(struct access *a, uint64_t now_s);
/* So many keys are to be remembered, ACCESS_KEYS_MAX at most; the warmest stay. */
#define ACCESS_KEYS_MAX ((uint64_t)7 << 20) /* 64 MiB */
void access_resize(struct access *a, uint64_t keys, uint64_t now_s);
/* Where something else was kept before, it begins anew. */
void access_keep(struct access *a, enum access_kept kept, uint64_t now_s);
void access_set_lfu(struct access *a, struct lfu_rule rule);

/* A key is named by its hash. With a NULL nothing is noted. */
void access_note(struct access *a, uint64_t key, uint64_t now_s);
void access_forget(struct access *a, uint64_t key);

/* Seconds since it was used; with a key that is not remembered: at least so many. */
uint64_t access_idle_s(struct access *a, uint64_t key, uint64_t now_s);
void access_set_idle(struct access *a, uint64_t key, uint64_t idle_s, uint64_t now_s);
/* 0 to 255; decayed up to now. */
uint8_t access_frequency(struct access *a, uint64_t key, uint64_t now_s);
void access_set_frequency(struct access *a, uint64_t key, uint8_t counter, uint64_t now_s);

/* The higher, the later or the more often it was used; 0: it is not remembered. */
uint32_t access_warmth(struct access *a, uint64_t key, uint64_t now_s);
/* A warmth above which are at most count keys, estimated by a sample to about a quarter of count.
 * UINT32_MAX: they are too few for a sample. */
uint32_t access_warmth_at_rank(struct access *a, uint64_t count, uint64_t now_s);

#endif
