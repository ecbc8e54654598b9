/* long_read.c -- see long_read.h. */

#include "command/long_read.h"

#include <stdlib.h>

#include "base/prng.h"
#include "command/keyspec.h"
#include "command/rehearsal.h"
#include "command/settings.h"
#include "keyspace/object.h"
#include "keyspace/view.h"

#define CHUNK_BYTES 4096 /* of a string in one row */
/* Rows that are not flushed must be copied for the view. Where they are more than these and half
 * of all, the read is one of memory, and hardly takes longer than the copy. */
#define DIRTY_ROWS 1024
#define LOOKUP_ROWS 16 /* of a walk take as long as one look-up in the store */
#define MISSES_MAX 32  /* look-ups in the store, after which a worker may do all of them */
#define KEYS_KEPT 4096 /* whose rows a worker keeps in memory, */
#define KEPT_BYTES ((size_t)8 << 20) /* and of these */
#define MANY_PARTS 15

/* One command. */
struct part {
    struct long_read *read;
    struct view *view;
    void (*run)(struct exec *x);
    struct exec exec;
    struct settings settings;
    struct prng chance;
    size_t at;           /* where its reply belongs in the frame */
    struct bytes args[]; /* their bytes follow */
};

struct long_read {
    struct part **parts; /* each holds a view: cache_has_room_for_a_view() bounds them */
    uint32_t count, capacity;
    uint64_t work;
    struct long_task *task;
    bool is_transaction, is_executed;
    struct buf frame; /* what the transaction has replied in the data loop */
    struct buf out;
    struct reply reply; /* the errors of all */
    const struct long_read_worker *worker;
    bool is_given_up;
};

/* --- in the data loop ------------------------------------------------------------------------- */

static struct view *view_of_keys(struct exec *x, size_t dirty_max)
{
    struct key_list keys;
    if (!keyspec_extract(x, &keys))
        return NULL;
    struct bytes *names = arena_alloc(x->arena, keys.count * sizeof(*names));
    for (size_t i = 0; i < keys.count; i++)
        names[i] = x->args[keys.keys[i].position];
    return view_open(x->keyspace, x->db, names, keys.count, dirty_max);
}

static bool is_long(const struct exec *x, uint64_t work)
{
    return x->long_rows > 0 && work >= x->long_rows;
}

/* It is taken without a part. */
static bool waits_for_room(struct exec *x, uint64_t work)
{
    x->awaited_kind = (uint8_t)long_kind_of(x->in_script, work, x->long_rows);
    return x->is_taken = x->long_read == NULL && (x->full_kinds >> x->awaited_kind & 1) != 0;
}

static void append_part(struct long_read *r, struct part *p)
{
    if (r->count == r->capacity) {
        r->capacity = MAX(1, 2 * r->capacity);
        r->parts = xrealloc(r->parts, r->capacity * sizeof(struct part *));
    }
    *p = (struct part){.read = r};
    r->parts[r->count++] = p;
}

static bool add_part(struct exec *x, uint64_t work, struct view *view)
{
    if (view == NULL)
        return false;
    const struct exec *whole = x->in_script ? x->script : x;
    if (x->long_read == NULL)
        x->long_read = xcalloc(1, sizeof(*x->long_read));
    struct part *p = xmalloc(sizeof(*p) + bytes_array_size(whole->args, whole->arg_count));
    append_part(x->long_read, p);
    p->read->work += work;
    p->view = view;
    p->run = whole->command->run;
    p->settings = *x->settings;
    bytes_array_copy(p->args, whole->args, whole->arg_count);
    p->exec = (struct exec){
        .settings = &p->settings,
        .command = whole->command,
        .args = p->args,
        .arg_count = whole->arg_count,
        .db = whole->db,
        .chance = &p->chance,
        .reply = {.out = &p->read->out,
                  .protocol = whole->reply.protocol,
                  .size_max = whole->reply.size_max},
        .level = x->level,
        .long_read = p->read,
        .is_in_worker = true,
    };
    prng_seed(&p->chance, prng_next(x->chance));
    return x->is_taken = true;
}

bool long_read_takes_named(struct exec *x, uint64_t rows, uint64_t bytes, const struct bytes *names,
                           size_t count)
{
    const uint64_t work = long_read_work_of(rows, bytes);
    if (x->is_taken || !is_long(x, work) || waits_for_room(x, work))
        return x->is_taken;
    if (x->rehearsal != NULL)
        return rehearsal_end_long(x, work);
    if (x->in_script)
        return add_part(x, work, view_open_state(x->keyspace));
    const bool is_in_memory = cache_has_all(keyspace_cache(x->keyspace));
    const size_t dirty_max = DIRTY_ROWS + (is_in_memory ? rows : work) / 2;
    return add_part(x, work,
                    names == NULL ? view_of_keys(x, dirty_max)
                                  : view_open(x->keyspace, x->db, names, count, dirty_max));
}

bool long_read_takes(struct exec *x, uint64_t rows, uint64_t bytes)
{
    return long_read_takes_named(x, rows, bytes, NULL, 0);
}

bool long_read_takes_lookups(struct exec *x, uint64_t rows, uint64_t bytes)
{
    return (x->rehearsal != NULL || !cache_has_all(keyspace_cache(x->keyspace))) &&
           long_read_takes(x, rows, bytes);
}

bool long_read_takes_part(struct exec *x, const struct object *o, uint64_t count)
{
    if (o->type == TYPE_STRING)
        return count > CHUNK_BYTES && long_read_takes_lookups(x, count / CHUNK_BYTES, count);
    count = MIN(count, o->count);
    return count > 0 && long_read_takes(x, count, o->size_bytes / o->count * count);
}

bool long_read_takes_value(struct exec *x, const struct object *o, command_run *get)
{
    if (x->value_rows == 0 || o->count == 0 || x->made_max > 0) /* all nodes charge alike */
        return false;
    struct prng chance = *x->chance; /* the other nodes draw nothing */
    struct exec read = *x;
    read.chance = &chance;
    read.long_rows = x->value_rows;
    keyspace_read_begin(x->keyspace, keyspace_now(x->keyspace));
    const bool is_taken = long_read_takes_part(&read, o, o->count);
    keyspace_read_end(x->keyspace);
    x->long_read = read.long_read;
    long_read_set_run(x, get);
    return is_taken;
}

/* Of a key's own row, about. Only strings are larger there than a packed collection. */
static uint64_t mean_row_bytes(const struct exec *x, uint64_t keys)
{
    const uint64_t mean = keyspace_used_bytes(x->keyspace) / keys;
    uint64_t strings[KEY_SIZE_BINS], bytes = 0;
    if (mean <= OBJECT_PACKED_BYTES)
        return mean;
    if (keyspace_sizes(x->keyspace, x->db, TYPE_STRING, strings))
        for (uint32_t bin = 1; (size_t)1 << bin <= OBJECT_WHOLE_STRING_MAX; bin++)
            bytes += (strings[bin] << bin) * 3 / 4;
    return MAX(bytes / keys, OBJECT_PACKED_BYTES);
}

bool long_read_takes_keys(struct exec *x, uint64_t count)
{
    const uint64_t keys = keyspace_size(x->keyspace, x->db);
    if (keys == 0 || x->long_rows == 0)
        return false;
    const uint64_t row_bytes = mean_row_bytes(x, keys);
    return long_read_takes(x, MIN(count, keys), MIN(count, keys) * row_bytes);
}

bool long_read_takes_unnamed(struct exec *x, uint64_t count)
{
    const uint64_t work = LOOKUP_ROWS * count;
    if (x->is_taken || x->rehearsal != NULL || !is_long(x, work) ||
        cache_has_all(keyspace_cache(x->keyspace)) || waits_for_room(x, work))
        return x->is_taken;
    return add_part(x, work,
                    x->in_script ? view_open_state(x->keyspace)
                                 : view_open_all(x->keyspace, x->db, DIRTY_ROWS + work));
}

struct lookups lookups_of_elements(const struct exec *x, uint64_t count)
{
    const uint64_t misses = cache_misses(keyspace_cache(x->keyspace)) + MISSES_MAX;
    return (struct lookups){.left = count, .misses = x->rehearsal == NULL ? misses : UINT64_MAX};
}

struct lookups lookups_of_keys(const struct exec *x, uint64_t count)
{
    struct lookups l = lookups_of_elements(x, count);
    l.of_keys = true;
    l.loads_mark = cache_mark_loads(keyspace_cache(x->keyspace));
    return l;
}

struct lookups lookups_of_args(const struct exec *x)
{
    struct lookups l = lookups_of_keys(x, x->arg_count - 1);
    l.of_args = true;
    return l;
}

/* A worker notes no uses. */
static void note_uses(struct exec *x, uint64_t last_args)
{
    for (uint64_t i = x->arg_count - last_args; i < x->arg_count; i++)
        object_note_use(x->keyspace, x->db, x->args[i]);
}

bool lookups_read_string(struct exec *x, struct lookups *l, uint64_t size)
{
    if (size <= OBJECT_WHOLE_STRING_MAX || l->bytes == UINT64_MAX)
        return true;
    l->bytes += size;
    const uint64_t work = long_read_work_of(0, l->bytes), done = x->arg_count - 1 - l->left;
    if (!is_long(x, work))
        return true;
    l->bytes = UINT64_MAX;
    const uint64_t lookups = work / LOOKUP_ROWS * (done + l->left) / done + 1;
    if (x->rehearsal != NULL)
        rehearsal_end_long(x, LOOKUP_ROWS * lookups);
    if (!long_read_takes_unnamed(x, lookups))
        return true;
    l->misses = UINT64_MAX;
    note_uses(x, l->left);
    return false;
}

bool long_read_keeps_much(const struct cache *cache)
{
    struct cache_stats stats;
    cache_stats(cache, &stats);
    return stats.bytes > stats.dirty_bytes + KEPT_BYTES;
}

bool lookups_go_on(struct exec *x, struct lookups *l)
{
    struct cache *cache = keyspace_cache(x->keyspace);
    if (cache_misses(cache) >= l->misses) {
        l->misses = UINT64_MAX;
        if (l->of_keys)
            long_read_takes_unnamed(x, l->left);
        else
            long_read_takes_lookups(x, LOOKUP_ROWS * l->left, 0);
        if (x->is_taken && l->of_args)
            note_uses(x, l->left);
    }
    if (l->of_keys && x->is_in_worker && (l->left % KEYS_KEPT == 0 || long_read_keeps_much(cache)))
        cache_turn(cache); /* it is the worker's own */
    else if (l->of_keys)
        cache_drop_loads(cache, l->loads_mark);
    if (x->rehearsal != NULL && long_read_keeps_much(cache))
        x->is_taken = true; /* it would hand over all of them */
    l->left--;
    return !x->is_taken && long_read_goes_on(x);
}

void long_read_set_run(struct exec *x, void (*run)(struct exec *x))
{
    if (x->long_read != NULL)
        x->long_read->parts[x->long_read->count - 1]->run = run;
}

void long_read_keep(struct exec *x, uint64_t number)
{
    if (x->long_read != NULL)
        x->long_read->parts[x->long_read->count - 1]->exec.kept = number;
}

uint64_t long_read_rows_of_state(const struct exec *x)
{
    struct cache_stats stats;
    cache_stats(keyspace_cache(x->keyspace), &stats);
    const uint64_t copied =
        long_read_work_of(stats.dirty_rows, stats.dirty_bytes + stats.frozen_bytes);
    return MAX(x->long_rows, copied - MIN(copied, DIRTY_ROWS));
}

bool long_read_takes_state(struct exec *x, uint64_t rows)
{
    if (!is_long(x, rows) || waits_for_room(x, rows))
        return x->is_taken;
    return add_part(x, rows, view_open_state(x->keyspace));
}

bool long_read_has_many_parts(const struct long_read *r)
{
    return r->count >= MANY_PARTS;
}

void long_read_set_task(struct long_read *r, struct long_task *task)
{
    r->task = task;
}

struct long_task *long_read_task(const struct long_read *r)
{
    return r->task;
}

bool long_read_is_script(const struct long_read *r)
{
    return r->task != NULL && !r->is_transaction;
}

uint64_t long_read_work(const struct long_read *r)
{
    return r->work;
}

const struct exec *long_read_first(const struct long_read *r)
{
    return &r->parts[0]->exec;
}

void long_read_leave_out(struct exec *x, const struct reply *before, size_t size)
{
    x->long_read->parts[x->long_read->count - 1]->at = size;
    x->is_taken = false;
    x->reply = *before;
    buf_truncate(x->reply.out, size);
}

void long_read_set_executed(struct long_read *r)
{
    r->is_executed = true;
}

bool long_read_is_executed(const struct long_read *r)
{
    return r->is_executed;
}

void long_read_detach(struct exec *x, size_t begin)
{
    struct long_read *r = x->long_read;
    r->is_transaction = x->in_exec;
    if (r->is_transaction) {
        r->reply = x->reply;
        buf_append_bytes(&r->frame, bytes_from(buf_bytes(x->reply.out), begin));
        for (uint32_t i = 0; i < r->count; i++)
            r->parts[i]->at -= begin;
    }
    buf_truncate(x->reply.out, begin);
}

/* --- in the worker ---------------------------------------------------------------------------- */

bool long_read_goes_on(const struct exec *x)
{
    if (!x->is_in_worker)
        return true;
    struct long_read *r = x->long_read;
    r->is_given_up = r->is_given_up || !r->worker->is_wanted(r->worker->context);
    return !r->is_given_up;
}

static bool is_task(const struct part *p)
{
    return p->read->task != NULL && p == p->read->parts[p->read->count - 1];
}

static void run_part(struct part *p, const struct long_read_worker *w)
{
    struct exec *x = &p->exec;
    struct arena arena;
    const uint64_t began_us = w->now_us(w->context);
    const size_t size = p->read->out.size;
    arena_init(&arena);
    x->arena = &arena;
    x->keyspace = view_enter(p->view);
    if (is_task(p))
        p->read->task->run(p->read->task, x);
    else
        p->run(x);
    if (p->read->is_executed)
        reply_end_cut(x, size);
    view_leave(p->view);
    arena_clear(&arena);
    x->arena = NULL;
    x->keyspace = NULL;
    x->worker_us = w->now_us(w->context) - began_us;
    x->worker_size = p->read->out.size - size;
    reply_add_outcome(&p->read->reply, &x->reply);
}

bool long_read_run(struct long_read *r, const struct long_read_worker *w)
{
    struct reader frame;
    size_t at = 0;
    reader_init(&frame, buf_bytes(&r->frame));
    r->worker = w;
    for (uint32_t i = 0; i < r->count && (r->is_executed || !r->reply.is_cut); i++) {
        struct part *p = r->parts[i];
        if (!long_read_goes_on(&p->exec))
            break;
        buf_append_bytes(&r->out, reader_bytes(&frame, p->at - at));
        run_part(p, w);
        at = p->at;
    }
    buf_append_bytes(&r->out, reader_bytes(&frame, reader_left(&frame)));
    buf_clear(&r->frame);
    r->worker = NULL;
    return !r->is_given_up;
}

/* --- in the data loop again ------------------------------------------------------------------- */

void long_read_tell_parts(struct long_read *r, const struct exec_host *host, void *context,
                          void *client)
{
    if (!r->is_transaction || client == NULL || host->ran == NULL)
        return;
    for (uint32_t i = 0; i < r->count && !is_task(r->parts[i]); i++) {
        r->parts[i]->exec.client = client;
        host->ran(context, &r->parts[i]->exec);
    }
}

const struct command *long_read_reply(struct long_read *r, struct reply *reply)
{
    struct exec x = {.reply = *reply};
    reply_add_outcome(&x.reply, &r->reply);
    x.reply.is_cut |= reply->size_max > 0 && reply->out->size + r->out.size > reply->size_max;
    if (x.reply.is_cut && !r->is_executed)
        reply_end_cut(&x, reply->out->size);
    else
        buf_take(reply->out, &r->out);
    *reply = x.reply;
    return r->is_transaction ? NULL : r->parts[0]->exec.command;
}

void long_read_free(struct long_read *r)
{
    if (r == NULL)
        return;
    for (uint32_t i = 0; i < r->count; i++) {
        view_close(r->parts[i]->view);
        free(r->parts[i]);
    }
    free(r->parts);
    if (r->task != NULL)
        r->task->free(r->task);
    buf_clear(&r->frame);
    buf_clear(&r->out);
    free(r);
}
