/* array.h -- what the files of array commands share.
 *
 * An array has elements at any indexes from 0 to ARRAY_INDEX_MAX. The key of one in SPACE_ELEMENT
 * is its index, 8 bytes; an index without an element has no row. Fields of the object:
 *
 *     next:8  length:8      little-endian
 *
 * next: where ARINSERT puts the next element, 0 until it or ARSEEK was called, ARRAY_INDEX_MAX + 1
 * behind the last index; length: the highest index with an element, plus one. */

#ifndef COMMAND_ARRAY_H
#define COMMAND_ARRAY_H

#include "command/args.h"

#define ARRAY_LEVEL 6 /* feature level from which on there are arrays */
#define ARRAY_INDEX_MAX (UINT64_MAX - 1)

/* Both ends included, first <= last. */
struct array_range {
    uint64_t first, last;
};

/* ERR invalid array index */
bool arg_array_index(struct exec *x, uint32_t n, uint64_t *index);
/* The same, or one more: behind the last one. */
bool arg_array_next(struct exec *x, uint32_t n, uint64_t *next);
/* Two of them, in any order; *direction: which one came first. */
bool arg_array_range(struct exec *x, uint32_t n, struct array_range *range,
                     enum direction *direction);
void reply_array_index(struct exec *x, uint64_t index);
/* An array of the two. */
void reply_array_pair(struct exec *x, uint64_t index, struct bytes value);

/* Opens key 1 as an array, created where it is absent. */
bool array_open_write(struct exec *x, struct object *array);
void array_create(struct object *array);
/* Empties it; the deadline stays, next does not. */
void array_clear(struct object *array);

uint64_t array_length(const struct object *array);
uint64_t array_next(const struct object *array);
void array_set_next(struct object *array, uint64_t next);

bool array_get(struct object *array, uint64_t index, struct bytes *value);
/* true = there was none at index */
bool array_put(struct object *array, uint64_t index, struct bytes value);
/* Takes an element away; array_mend() is due before anything else. */
bool array_erase(struct object *array, uint64_t index);
void array_erase_known(struct object *array, uint64_t index, struct bytes value); /* of a walk */
void array_mend(struct object *array);

/* The elements within range, from the end where direction begins. */
struct array_walk {
    struct object_cursor cursor;
    struct array_range range;
    bool is_open;
    bool is_done; /* the next row may lie behind many that are gone */
};
void array_walk_begin(struct array_walk *w, struct object *array, struct array_range range,
                      enum direction direction);
bool array_walk_next(struct array_walk *w, uint64_t *index, struct bytes *value);
void array_walk_end(struct array_walk *w);

/* Replies with what is at each index of range, null where nothing is. */
void array_reply_all(struct exec *x, struct object *array, struct array_range range,
                     enum direction direction);

#endif
