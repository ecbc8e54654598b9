/* config_table.h -- the rows of settings, for config.c alone. */

#ifndef SERVER_CONFIG_TABLE_H
#define SERVER_CONFIG_TABLE_H

#include "server/config.h"

extern const struct config_row config_rows[];
extern const size_t config_row_count;

/* The note on a directive of another version that has no row here; NULL: it is none of them. */
const char *config_why_passed(struct bytes name);

/* Checks of CONFIG_SPECIAL rows (config.c). */
bool config_check_output_limits(struct bytes value, struct buf *canonical, struct error *e);
bool config_check_permissions(struct bytes value, struct buf *canonical, struct error *e);
void config_assign_permissions(struct config *c, const char *canonical);
void config_assign_output_limits(struct config *c, const char *canonical);
bool config_check_save(struct bytes value, struct buf *canonical, struct error *e);
bool config_check_percentiles(struct bytes value, struct buf *canonical, struct error *e);
void config_assign_percentiles(struct config *c, const char *canonical);
bool config_check_shutdown(struct bytes value, struct buf *canonical, struct error *e);
bool config_check_three_numbers(struct bytes value, struct buf *canonical, struct error *e);

#endif
