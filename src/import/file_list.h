/* file_list.h -- the files that a path stands for: itself, those of a manifest, or a pipe's. */

#ifndef IMPORT_FILE_LIST_H
#define IMPORT_FILE_LIST_H

#include "import/input.h"

#define FILE_LIST_MAX 4096

struct file_list {
    char *paths[FILE_LIST_MAX]; /* in their order; owned */
    size_t count;
    int copy; /* of a pipe, which can be read only once; -1: none */
};

/* path: "-" is the standard input. Fails if there is no file, or the first is neither an RDB nor an
 * AOF. file_list_clear() follows in any case. */
bool file_list_find(const char *path, struct file_list *list, struct error *e);
/* From its begin, as often as needed. */
bool file_list_open(const struct file_list *list, size_t i, struct input *in);
void file_list_clear(struct file_list *list);

#endif
