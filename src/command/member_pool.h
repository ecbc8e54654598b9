/* member_pool.h -- the members of many sets in one table: one look-up stands for one in each. */

#ifndef COMMAND_MEMBER_POOL_H
#define COMMAND_MEMBER_POOL_H

#include "keyspace/object.h"

/* Not taken of the request's room (room.h): no result depends on a pool. */
#define MEMBER_POOL_BYTES_MAX ((size_t)32 << 20)

struct member_pool;

struct member_pool *member_pool_new(void);
void member_pool_free(struct member_pool *pool); /* NULL is allowed */

/* Copies the members of a set or sorted set; number is above 0. False: they do not fit, and
 * nothing was done. */
bool member_pool_add(struct member_pool *pool, struct object *set, uint32_t number);
/* The highest number of a set that has member; 0: none has. */
uint32_t member_pool_find(const struct member_pool *pool, struct bytes member);

#endif
