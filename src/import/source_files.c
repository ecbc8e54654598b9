/* source_files.c -- dump.rdb, appendonly.aof, appendonlydir. */

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "import/batcher.h"
#include "import/file_list.h"
#include "import/source.h"

#define END_MARK_SIZE 40

struct files {
    struct file_list list;
    bool has_commands;
    bool has_odd_commands; /* that no batch takes, as a file that was made by hand may */
};

/* redis-cli --rdb - cannot take back the mark that ends a transfer without a disk. */
static void skip_end_mark(struct input *in)
{
    const int first = input_peek(in);
    if (first > 0 && isxdigit(first) && in->position + END_MARK_SIZE == in->size)
        (void)input_skip(in, END_MARK_SIZE); /* an error stays in it */
}

/* The last command of an AOF may be cut off where the server was killed. */
static bool is_torn_end(const struct input *in, bool is_last)
{
    return is_last && in->size != 0 && in->position >= in->size;
}

static void tell_torn_end(const struct input *in, uint64_t begun)
{
    fprintf(stderr, "%s: its last command, from byte %" PRIu64 " on, is not whole, and left out\n",
            in->name, begun);
}

/* target NULL: only looked through. */
static bool read_commands(struct files *f, struct input *in, struct target *target,
                          struct progress *p, bool is_last)
{
    struct buf raw = {0};
    char name[COMMAND_NAME_SIZE];
    bool right = true;
    while (right && !input_at_end(in)) {
        const uint64_t begun = in->position;
        right = command_next(in, &raw, name);
        if (!right && is_torn_end(in, is_last)) {
            if (target != NULL)
                tell_torn_end(in, begun);
            in->error = (struct error){0};
            right = true;
            break;
        }
        if (right && target != NULL) {
            right = command_forward(target, &raw, name);
            progress_show(p, target_done(target), in->position);
        } else if (right && !batcher_takes(buf_bytes(&raw), name)) {
            f->has_odd_commands = true;
        }
    }
    buf_clear(&raw);
    return right && in->error.status == STATUS_OK && (target == NULL || target_finish(target));
}

static bool read_file(struct files *f, size_t i, struct target *target, struct progress *p,
                      struct error *e)
{
    struct input in;
    const struct rdb_visitor look = {0};
    struct sender sender = {target, p, &in};
    const struct rdb_visitor send = sender_visitor(&sender);
    bool right = file_list_open(&f->list, i, &in);
    if (target == NULL)
        p->total += in.size;
    if (right && rdb_is_next(&in)) {
        right = rdb_file_read(&in, target == NULL ? &look : &send);
        if (right)
            skip_end_mark(&in);
    }
    if (right && target == NULL && !input_at_end(&in))
        f->has_commands = true;
    if (right && target != NULL && !input_at_end(&in))
        right = target_select(target, 0);
    if (right)
        right = read_commands(f, &in, target, p, i + 1 == f->list.count);
    if (!right)
        *e = in.error.status != STATUS_OK || target == NULL ? in.error : *target_error(target);
    if (target != NULL)
        p->passed += in.size;
    input_close(&in);
    return right;
}

/* Commands change what is there: they only make sense on what their files began with. */
static bool may_fill(const struct files *f, struct target *target, bool replace, struct error *e)
{
    bool is_empty = true;
    if (!f->has_commands || replace)
        return true;
    if (!target_is_empty(target, &is_empty)) {
        *e = *target_error(target);
        return false;
    }
    if (!is_empty)
        (void)!fail(e, STATUS_INVALID,
                    "the target holds keys already, which commands of an AOF would "
                    "change: --replace allows that");
    return is_empty;
}

bool source_files(const char *path, struct target *target, struct progress *progress,
                  struct error *e)
{
    struct files *f = xcalloc(1, sizeof(*f));
    bool right = file_list_find(path, &f->list, e);
    for (size_t i = 0; right && i < f->list.count; i++)
        right = read_file(f, i, NULL, progress, e);
    right = right && may_fill(f, target, target_replaces(target), e);
    if (right && f->has_commands && !target_begin_replay(target, !f->has_odd_commands)) {
        *e = *target_error(target);
        right = false;
    }
    for (size_t i = 0; right && i < f->list.count; i++)
        right = read_file(f, i, target, progress, e);
    file_list_clear(&f->list);
    free(f);
    return right;
}
