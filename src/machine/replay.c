/* replay.c -- RAFT REPLAY: an import's commands, counted in the state, so that a batch whose
 * outcome is unknown can be sent again (docs/REPLAY.md).
 *
 * A replay ends when expiry resumes: its next commands might need a key that is deleted then.
 * System row "replays": id:8 done:8 for each, the one that was used last first. */

#include "machine/source.h"

#include <inttypes.h>

#include "base/encode.h"
#include "base/panic.h"
#include "command/args.h"

#define ROW BYTES("replays")
#define RECORD_SIZE 16

enum { ARG_ID = 2, ARG_BEFORE, ARG_COMMANDS };

/* --- the row ---------------------------------------------------------------------------------- */

bool replays_row_fits(struct bytes row)
{
    return row.size > 0 && row.size % RECORD_SIZE == 0 && row.size / RECORD_SIZE <= REPLAYS_MAX;
}

void replays_load(struct machine *m)
{
    struct bytes row;
    m->replay_count = 0;
    if (!keyspace_system_get(m->keyspace, ROW, &row))
        return;
    if (!replays_row_fits(row))
        panic("the row of the replays is malformed");
    for (; row.size > 0; row = bytes_from(row, RECORD_SIZE))
        m->replays[m->replay_count++] =
            (struct replay){get_le64(row.data), get_le64(bytes_data(row) + 8)};
}

void replays_end(struct machine *m)
{
    if (m->replay_count > 0)
        keyspace_system_del(m->keyspace, ROW);
    m->replay_count = 0;
}

/* replay_count if there is none. */
static size_t find(const struct machine *m, uint64_t id)
{
    size_t at = 0;
    while (at < m->replay_count && m->replays[at].id != id)
        at++;
    return at;
}

static void store(struct machine *m, struct replay replay)
{
    uint8_t row[REPLAYS_MAX * RECORD_SIZE];
    const size_t at = MIN(find(m, replay.id), REPLAYS_MAX - 1);
    m->replay_count = MAX(m->replay_count, at + 1);
    memmove(m->replays + 1, m->replays, at * sizeof(replay));
    m->replays[0] = replay;
    for (size_t i = 0; i < m->replay_count; i++) {
        put_le64(row + i * RECORD_SIZE, m->replays[i].id);
        put_le64(row + i * RECORD_SIZE + 8, m->replays[i].done);
    }
    keyspace_system_put(m->keyspace, ROW, bytes_of(row, m->replay_count * RECORD_SIZE));
}

/* --- a batch ---------------------------------------------------------------------------------- */

/* Steps *command, which begins without args, to the next one. False: no whole one follows. */
static bool next_command(const struct request *batch, struct request *command)
{
    const ptrdiff_t at =
        command->args == NULL ? ARG_COMMANDS : command->args + command->arg_count - batch->args;
    int64_t count;
    if (at >= batch->arg_count || !bytes_to_int64(batch->args[at], &count) || count < 1 ||
        count >= batch->arg_count - at)
        return false;
    command->args = batch->args + at + 1;
    command->arg_count = (uint32_t)count;
    return true;
}

/* False: x has the reason. A command that this level lacks is refused at its turn. */
static bool is_well_formed(struct exec *x, const struct request *batch)
{
    struct request command = {0};
    uint32_t taken = ARG_COMMANDS;
    for (; next_command(batch, &command); taken += 1 + command.arg_count) {
        const struct command *c =
            command_at_level(command_find(command.args, command.arg_count, NULL), x->level);
        if (c != NULL && !command_is_passed_on(c) && !source_is_select(command.args)) {
            reply_errorf(x, "ERR '%s' cannot be replayed", c->name);
            return false;
        }
    }
    if (taken != batch->arg_count)
        reply_syntax_error(x);
    return taken == batch->arg_count;
}

/* Returns the number of commands of the replay that are done afterwards. */
static uint64_t run_batch(struct exec *x, const struct request *batch, uint64_t before,
                          uint64_t done)
{
    const struct machine *m = x->machine;
    struct request command = {0};
    struct source source;
    bool is_refused = false, had_all_room = true;
    source_begin(&source, x,
                 (struct request){.flags = REQUEST_IMPORTED, .db = batch->db, .user = x->user});
    for (uint64_t n = before; !is_refused && next_command(batch, &command); n++) {
        if (n < done && !source_is_select(command.args))
            continue;
        had_all_room = m->room_taken == 0;
        is_refused = !source_run(&source, command.args, command.arg_count);
        done += n == done && !is_refused;
    }
    if (!is_refused)
        reply_int64(x, (int64_t)done);
    else if (!had_all_room && bytes_has_prefix(buf_bytes(&source.reply), BYTES("-" OVER_ROOM_TEXT)))
        reply_error(x, "PARTIAL the entry has reached apply-bytes-max: send the batch again");
    else
        source_tell_refusal(&source, x, "ERR");
    source_end(&source);
    return done;
}

static void go_on(struct exec *x, const struct request *batch, struct replay *replay)
{
    int64_t before;
    if (!arg_int64_range(x, ARG_BEFORE, (int64_t[]){0, INT64_MAX}, &before, NULL) ||
        !is_well_formed(x, batch))
        return;
    if ((uint64_t)before > replay->done)
        reply_errorf(x, "ERR only %" PRIu64 " commands of the replay are done", replay->done);
    else
        replay->done = run_batch(x, batch, (uint64_t)before, replay->done);
}

void replay_command(struct machine *m, struct exec *x, const struct request *r)
{
    int64_t id;
    if (!import_source_sent(m, r) || x->in_exec || keyspace_is_read_only(m->keyspace)) {
        reply_error(x, "ERR RAFT REPLAY takes CLIENT IMPORT-SOURCE ON");
        return;
    }
    if (!arg_int64(x, ARG_ID, &id))
        return;
    const size_t at = find(m, (uint64_t)id);
    struct replay replay = {(uint64_t)id, at < m->replay_count ? m->replays[at].done : 0};
    if (x->arg_count == ARG_BEFORE) {
        reply_int64(x, (int64_t)replay.done);
    } else if (at < m->replay_count) {
        go_on(x, r, &replay);
    } else {
        reply_error(x, "ERR no such replay: it ends when keys expire, after a minute without a "
                       "write of the import");
        return;
    }
    store(m, replay);
}

void replay_tell_missing(struct machine *m, const struct request *r,
                         const struct missing_rows *missing)
{
    struct request command = {.kind = REQ_COMMAND, .db = r->db};
    while (next_command(r, &command))
        source_tell_missing(m, &command, missing);
}
