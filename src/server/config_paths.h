/* config_paths.h -- the settings that name files and folders, held against each other and against
 * the places that stores take (kv/place.h).
 *
 * A start is refused only where something would be overwritten or removed. What works, but is
 * likely to cost a file later, goes to the warnings. Nothing is made or changed here. */

#ifndef SERVER_CONFIG_PATHS_H
#define SERVER_CONFIG_PATHS_H

#include "server/config.h"

/* When all files of settings and users have been read. */
enum status config_check_paths(struct config *c, struct error *e);

#endif
