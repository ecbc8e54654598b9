/* transaction_origin.c -- in a transaction of the log, the origin alone runs reads that can be
 * long, as it does a read between writes. So a worker may make their replies (command/long_read.h),
 * and neither other nodes nor a replay walk the rows.
 *
 * Such a reply is not charged, and cannot undo the transaction by its size. After LRANGE and DEL it
 * is the only copy of the data. So all nodes first check that the keys would fit as a whole;
 * otherwise they all run the read.
 *
 * What is decided here changes the charges: any change needs a feature level (§5 rule 10). */

#include "machine/machine_internal.h"

#include <stdlib.h>

#include "command/keyspec.h"
#include "command/room.h"
#include "keyspace/object.h"

/* Parts of apply-bytes-max. The keys of all such reads of an entry may take the whole. */
#define COMMAND_PART 2 /* a byte of a reply is charged twice */
#define NAMES_PART 16  /* KEYS and SCAN count at most so much: the size of names is not known */

static int compare_names(const void *name, const void *listed)
{
    return strcmp(name, *(const char *const *)listed);
}

/* Reads that can be long, and whose reply is not much larger than their keys. */
static bool is_listed(const struct command *c)
{
    /* clang-format off */
    static const char *const sorted[] = {
        "argrep", "arop", "arscan", "bitcount", "bitpos", "dump", "get", "getrange", "hgetall",
        "hkeys", "hscan", "hvals", "keys", "lpos", "lrange", "mget", "scan", "sdiff", "sinter",
        "sintercard", "smembers", "sscan", "substr", "sunion", "xrange", "xrevrange", "zdiff",
        "zinter", "zintercard", "zrange", "zrangebylex", "zrangebyscore", "zrevrange",
        "zrevrangebylex", "zrevrangebyscore", "zscan", "zunion",
    };
    /* clang-format on */
    return bsearch(c->name, sorted, ARRAY_COUNT(sorted), sizeof(*sorted), compare_names) != NULL &&
           command_container(c) == NULL;
}

/* Expired keys are deleted on the way, on all nodes, as the command would do. */
static uint64_t bytes_of_keys(struct exec *x, const struct request *r, const struct key_list *keys)
{
    uint64_t bytes = 0;
    if (keys->count == 0)
        return MIN(keyspace_used_bytes(x->keyspace), x->settings->apply_bytes_max / NAMES_PART);
    for (size_t i = 0; i < keys->count; i++) {
        struct object o;
        object_open(x->keyspace, r->db, r->args[keys->keys[i].position], &o);
        bytes += o.size_bytes;
        object_close(&o);
    }
    tell_expired(x);
    return bytes;
}

bool transaction_may_leave_to_origin(const struct machine *m, const struct command *command,
                                     const struct request *r)
{
    return m->level >= FEATURE_LEVEL_ORIGIN_READS && (r->flags & REQUEST_READ) &&
           is_listed(command);
}

static void read_here(struct machine *m, struct exec *x, const struct request *r,
                      struct origin_reads *reads, size_t size_max)
{
    const size_t begin = x->reply.out->size;
    struct exec read = *x; /* later commands may depend on nothing of it */
    read.made_max = 0;
    read.reply.size_max = size_max;
    read.chance = &m->local_chance;
    read.long_rows = apply_long_rows(m, reads->long_rows);
    read.long_read = reads->long_read;
    keyspace_read_begin(m->keyspace, keyspace_now(m->keyspace));
    exec_command(m, &read, r);
    keyspace_read_end(m->keyspace);
    if (!read.is_taken)
        reply_end_cut(&read, begin);
    transaction_end_command(&read, &x->reply, begin);
    reads->long_read = read.long_read;
    reads->is_cut |= read.reply.is_cut;
    x->reply = read.reply;
    x->reply.size_max = 0;
    x->reply.is_cut = false;
}

bool transaction_read_at_origin(struct machine *m, struct exec *x, const struct request *r,
                                struct origin_reads *reads)
{
    struct key_list keys;
    if (!(r->flags & REQUEST_READ) || room_is_over(x))
        return false;
    const struct command *command = ahead_keys(m, r, &keys);
    if (command == NULL || !transaction_may_leave_to_origin(m, command, r))
        return false;
    const uint64_t bytes = bytes_of_keys(x, r, &keys), all = x->settings->apply_bytes_max;
    if (bytes > all / COMMAND_PART || m->entry_read_bytes + bytes > all)
        return false;
    m->entry_read_bytes += bytes;
    if (reply_is_wanted(x)) /* a value is never cut, however much its client has yet to read */
        read_here(m, x, r, reads, keys.count == 0 ? reads->size_max : 0);
    return true;
}
