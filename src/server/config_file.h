/* config_file.h -- how config_file.c reads a file, for config_rewrite.c. */

#ifndef SERVER_CONFIG_FILE_H
#define SERVER_CONFIG_FILE_H

#include "server/config.h"

/* Appends all of the file to *to. */
enum status config_slurp(const char *path, struct buf *to, struct error *e);
/* The file without the mark (BOM) that some editors put before UTF-8. */
struct bytes config_content(const struct buf *file);
/* Cuts the first line off *rest, without its end; false when nothing is left. */
bool config_cut_line(struct bytes *rest, struct bytes *line);
struct bytes config_trimmed(struct bytes line);
/* As if the file at path held text. */
enum status config_read_text(struct config *c, const char *path, struct bytes text,
                             struct error *e);

#endif
