/* rdb_forms.h -- where a value of an RDB ends, and where it can be cut, without decoding it.
 *
 * A layout is a string of these letters:
 *     S string   L length   D score as text   M value of a module
 *     A C        of an array: a value, and its cursor
 *     4 8 E      so many bytes: 4, 8, or 16 for an id of a stream
 *     *(...)     a length, and what is in the parentheses so many times */

#ifndef IMPORT_RDB_FORMS_H
#define IMPORT_RDB_FORMS_H

#include "import/input.h"

#define FORM_MODULE 7       /* the type of a module's value */
#define PIECE_ELEMENTS 4096 /* a node applies so many in some 10 ms */

/* What modules have attached to a key (Redis 8.6): before its type, in a file and in a DUMP. */
#define FORM_KEY_META "*(4M)"
#define FORM_MODULE_NAME "a module's value"

/* head, a count, counted, item so many times, tail. Without an item, head is all. */
struct form {
    const char *head, *counted, *item, *tail;
    uint64_t piece_items;
};

/* NULL: no type that this build knows. */
const struct form *form_of(uint8_t type);

bool form_read_length(struct input *in, uint64_t *length);
bool form_skip(struct input *in, const char *form);
bool form_skip_value(struct input *in, const struct form *form);

/* Reads one string as a value of this type. take borrows that, and tells whether it fits. */
struct rdb_value;
bool form_decode(struct input *in, uint8_t type,
                 bool (*take)(void *context, const struct rdb_value *value), void *context);

/* The work of restoring a value, in elements, as its count tells it; 0 for one without items. */
uint64_t form_elements(struct bytes payload);

/* Appends the footer to a type and its value, and returns the whole. */
struct bytes form_seal(struct buf *payload);

#endif
