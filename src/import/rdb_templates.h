/* rdb_templates.h -- hashes that share the names of their fields (Redis 8.10), made plain ones.
 *
 *     a template, behind its opcode    id  count  name ...
 *     a hash in a file                 values
 *     a hash in a DUMP                 0  listpack of names  values
 *                                      1  count  name ...    values
 *
 * Values are a listpack whose first element is the template's id, or a string for each name; in a
 * file the id stands before those strings. Nodes take only the DUMP, from feature level 22 on, and
 * only whole: a plain hash can go in pieces, and to any node. */

#ifndef IMPORT_RDB_TEMPLATES_H
#define IMPORT_RDB_TEMPLATES_H

#include "base/dict.h"
#include "import/input.h"

/* Of one file. */
struct templates {
    struct dict by_id;
};

void templates_init(struct templates *all);
void templates_clear(struct templates *all);
bool templates_read(struct templates *all, struct input *in);

bool template_is_type(uint8_t type);
/* Reads a value of such a type. plain becomes the type and value of a hash, without a footer. */
bool template_read_hash(const struct templates *all, struct input *in, uint8_t type,
                        struct buf *plain);

#endif
