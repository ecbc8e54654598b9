/* bounded.c -- requests in apply that can make much of little: within their room (command/room.h),
 * or not at all.
 *
 *   exec_command, transaction_exec -> bounded_begin: savepoint, the host hears nothing yet
 *   and exec_waiter                   the commands, charged for what they make
 *                                     bounded_end: told, or rolled back and an error
 *
 * EXEC, scripts and commands with makes_much run so, from feature level 4 on. Their room is
 * apply-bytes-max, and more by what the request itself has brought, which is bounded where it came
 * in. No flush comes between the requests of an entry, so the entry needs a bound too. It is full
 * after a small part of apply-bytes-max, and its origin proposes the rest again (node/resume.c).
 * Below FEATURE_LEVEL_FULL_ENTRY its requests share one room instead. */

#include "machine/machine_internal.h"

#include "command/room.h"
#include "machine/effects.h"
#include "machine/function_index.h"
#include "machine/script.h"

#define ROOM_MIN ((uint64_t)64 << 10) /* for who comes last in an entry: 4095 take as much again */
#define BROUGHT_TIMES 2                /* a value that replaces another counts with it */
#define FULL_PART 16                   /* of apply-bytes-max */
#define FULL_BYTES_MAX ((uint64_t)16 << 20) /* reads and other entries wait meanwhile */
#define FULL_INSTRUCTIONS 10000000          /* about a tenth of a second */

static_assert(ROOM_LEVEL == FEATURE_LEVEL_ROOM, "the command layer cannot include entry.h");

/* --- what the host would hear ----------------------------------------------------------------- */

static void note_changed(void *context, const struct exec *x, const struct key_change *change)
{
    struct machine *m = x->machine;
    (void)context;
    effects_note_changed(&m->effects, x->args, change);
}

static void note_flushed(void *context, const struct exec *x, int64_t db)
{
    struct machine *m = x->machine;
    (void)context;
    effects_note_flushed(&m->effects, x->args, db);
}

static uint64_t note_publish(void *context, const struct exec *x, bool is_shard)
{
    struct machine *m = x->machine;
    const struct exec_host *host = &m->options.host->exec;
    effects_note_publish(&m->effects, x);
    return host->receivers == NULL ? 0 : host->receivers(context, x, is_shard);
}

static void note_tracked(void *context, const struct exec *x, const struct bytes *key)
{
    struct machine *m = x->machine;
    if (!effects_note_tracked(&m->effects, key))
        m->exec_host.tracks(context, x, key);
}

void bounded_init(struct machine *m)
{
    m->bounded_host = m->exec_host;
    m->bounded_host.changed = note_changed;
    m->bounded_host.flushed = note_flushed;
    m->bounded_host.publish = note_publish;
    m->bounded_host.tracks = note_tracked;
}

/* --- the bound -------------------------------------------------------------------------------- */

bool bounded_next_request(struct machine *m)
{
    if (m->level < FEATURE_LEVEL_FULL_ENTRY)
        return true;
    m->room_taken = 0;
    settings_refresh(&m->settings, m->keyspace);
    return m->entry_made < MIN(m->settings.apply_bytes_max / FULL_PART, FULL_BYTES_MAX) &&
           m->entry_instructions < FULL_INSTRUCTIONS;
}

static uint64_t room_of(const struct machine *m, const struct request *r)
{
    uint64_t brought = 0;
    for (uint32_t i = 0; i < r->arg_count; i++)
        brought += r->args[i].size;
    const uint64_t all = m->settings.apply_bytes_max;
    return MAX(all - MIN(all, m->room_taken), ROOM_MIN) + BROUGHT_TIMES * brought;
}

bool bounded_begin(struct machine *m, struct exec *x, const struct request *r,
                   struct bounded *begun)
{
    if (x->level < FEATURE_LEVEL_ROOM || x->made_max > 0 || keyspace_is_read_only(m->keyspace))
        return false;
    *begun = (struct bounded){
        .reply = x->reply,
        .reply_size = reply_size_from(&x->reply, 0),
        .function_changes = function_index_changes(m->functions),
    };
    x->made = 0;
    x->made_max = room_of(m, r);
    x->host = &m->bounded_host;
    keyspace_savepoint_begin(m->keyspace);
    return true;
}

bool bounded_end(struct machine *m, struct exec *x, const struct bounded *begun)
{
    const bool is_over = room_is_over(x);
    x->made_max = 0;
    x->host = &m->exec_host;
    if (!is_over) {
        m->room_taken += x->made + keyspace_savepoint_peak(m->keyspace);
        /* Unlike the peak, this has what a row takes beside its key and value. */
        const uint64_t made = x->made + keyspace_savepoint_bytes(m->keyspace);
        m->entry_made += made;
        m->made_bytes += made;
        keyspace_savepoint_end(m->keyspace);
        effects_tell(&m->effects, x);
        return true;
    }
    m->entry_made += FULL_BYTES_MAX; /* it has taken its time */
    keyspace_savepoint_roll_back(m->keyspace);
    functions_rolled_back(m, begun->function_changes);
    effects_clear(&m->effects);
    x->reply = begun->reply;
    if (x->reply.out != NULL)
        buf_truncate(x->reply.out, begun->reply_size);
    reply_over_room(x);
    return false;
}

void reply_over_room(struct exec *x)
{
    reply_errorf(x, OVER_ROOM_TEXT " = %llu "
                 "bytes of replies and changes; all that it changed was taken back",
                 (unsigned long long)x->settings->apply_bytes_max);
}
