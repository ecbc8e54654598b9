/* walks.c -- the commands of a request that may come to rows which memory lacks and missing.c
 * cannot name, for the node to have them rehearsed (command/rehearsal.h). Hints, as there. */

#include "machine/machine_internal.h"

#include "base/crc32c.h"
#include "base/panic.h"
#include "command/far_walk.h"
#include "command/keyspec.h"
#include "keyspace/object.h"
#include "machine/script.h"

/* A rehearsal copies the arguments, and reads each key from the store, also one in memory. So of
 * many keys a good part has to be cold. */
#define KEYS_LOOKED_AT 16
#define ARGS_BYTES_MAX ((size_t)16 << 10)
#define FAR_ARGS_BYTES_MAX ((size_t)1 << 20) /* a far walk is worth more */
#define LIKE_WORDS_MAX 7

uint64_t walks_seed(const struct machine *m, uint32_t rehearsal)
{
    return m->options.local_seed + rehearsal;
}

static bool has_pattern(const struct command *command, const struct request *r)
{
    for (uint32_t i = 2; command->has_patterns && i < r->arg_count; i++)
        if (r->args[i].size > 0 && memchr(r->args[i].data, '*', r->args[i].size) != NULL)
            return true;
    return false;
}

bool machine_reads_much(struct machine *m, const struct command *command, const struct request *r)
{
    if (command == NULL)
        return false;
    if (command->flags & CMD_TRY_READ)
        return !script_is_light(m, script_call_of(command, r), BYTES_NONE);
    return has_pattern(command, r) || (reads_much(command, r->args, r->arg_count) &&
                                       !command_reads(command, r->args, r->arg_count));
}

/* Of a command with a far walk; false also where memory lacks its key. */
static bool goes_far(struct machine *m, const struct command *command, const struct request *r,
                     struct far_way *way)
{
    struct object o;
    if (!object_probe_begin(m->keyspace, r->db, r->args[way->key], NULL, &o))
        return false;
    bool is_far = o.size_bytes >= FAR_KEY_BYTES;
    if (is_far) {
        struct exec x;
        exec_begin(m, &x, r);
        x.command = command;
        x.reply = (struct reply){0};
        is_far = command->far_walk->is_likely(&x, &o, way);
    }
    object_probe_end(&o);
    return is_far;
}

bool machine_may_walk_far(const struct command *command, const struct request *r)
{
    const struct far_walk *far = command->far_walk;
    return far != NULL && ahead_write_walks(command, r) &&
           (far->is_asked == NULL || far->is_asked(r->args, r->arg_count));
}

static bool command_walks_far(struct machine *m, const struct request *r, bool is_alone)
{
    struct key_list keys;
    const struct command *command = command_find(r->args, r->arg_count, NULL);
    if (command == NULL || !machine_may_walk_far(command, r) ||
        (command->far_walk->is_seldom && !is_alone) || ahead_keys(m, r, &keys) == NULL)
        return false;
    for (size_t i = 0; i < MIN(keys.count, KEYS_LOOKED_AT); i++) {
        struct far_way way = {.key = keys.keys[i].position};
        if (goes_far(m, command, r, &way) || (is_alone && !command->far_walk->is_seldom &&
                                              keyspace_lacks(m->keyspace, r->db, r->args[way.key])))
            return true;
    }
    return false;
}

bool machine_walks_far(struct machine *m, const struct request *r, bool is_alone)
{
    struct request command = request_without_client(r);
    bool is_far = r->kind == REQ_COMMAND && command_walks_far(m, &command, is_alone);
    for (uint32_t i = 1; r->kind == REQ_EXEC && i < r->arg_count && !is_far; i++)
        is_far = exec_decode_command(r->args[i], &m->arena, &command) &&
                 command_walks_far(m, &command, false);
    arena_reset(&m->arena);
    return is_far;
}

bool machine_reads_keys_alone(const struct command *command, const struct request *r)
{
    return r->kind == REQ_COMMAND && command != NULL && command->probe == NULL &&
           !ahead_walks(command, r) && ahead_elements(command, r).count == 0;
}

static bool may_be_cold(struct machine *m, const struct request *r, const struct key_list *keys)
{
    if (keys->count == 0)
        return keyspace_walk_of_keys_may_be_cold(m->keyspace, r->db);
    for (size_t i = 0; i < keys->count; i += (keys->count - 1) / KEYS_LOOKED_AT + 1)
        if (keyspace_walk_may_be_cold(m->keyspace, r->db, r->args[keys->keys[i].position]))
            return true;
    return false;
}

static bool is_short(const struct request *r)
{
    return bytes_array_size(r->args, r->arg_count) <= ARGS_BYTES_MAX;
}

/* The read that comes to the same rows as the write r. */
static struct request read_like(struct machine *m, const struct request *r, const char *pattern)
{
    const uint32_t room = LIKE_WORDS_MAX + r->arg_count;
    struct bytes *args = arena_alloc(&m->arena, room * sizeof(*args));
    struct request read = {.kind = REQ_COMMAND, .db = r->db, .args = args};
    for (const char *word = pattern; *word != '\0'; word += *word == ' ') {
        const size_t size = strcspn(word, " ");
        CHECK(read.arg_count < LIKE_WORDS_MAX);
        if (word[0] == '$') {
            const uint32_t first = (uint32_t)(word[1] - '0');
            CHECK(first < r->arg_count);
            for (uint32_t i = first; i < (word[2] == '+' ? r->arg_count : first + 1); i++)
                args[read.arg_count++] = r->args[i];
        } else {
            args[read.arg_count++] = bytes_of(word, size);
        }
        word += size;
    }
    return read;
}

struct walk_finder {
    const struct cold_walks *walks;
    uint64_t seed;
    uint32_t *entry_reads; /* handed out so far; NULL: the request is in no entry */
    bool is_origins;       /* no other node reads the rows */
    bool wants_scan;
    const struct far_way *way; /* of a far walk, or NULL */
};

/* All wait for the rehearsals of an entry. They are in vain for reads that workers take
 * (apply_long_rows()), but for the first: that tells whether walks sleep. */
static bool may_be_long(const struct machine *m, const struct command *command,
                        const struct request *r, const struct walk_finder *f)
{
    return f->entry_reads != NULL &&
           (f->is_origins || transaction_may_leave_to_origin(m, command, r)) &&
           (*f->entry_reads)++ > 0;
}

static bool hand_out(struct machine *m, const struct command *command, const struct request *r,
                     const struct walk_finder *f)
{
    struct exec x;
    exec_begin(m, &x, r);
    x.command = command;
    if (may_be_long(m, command, r, f))
        x.long_rows = LONG_READ_ROWS / APPLY_LEAST_PART;
    struct rehearsal *rehearsal = rehearsal_new(&x, f->seed, 0);
    if (f->wants_scan)
        rehearsal_want_scan(rehearsal);
    if (f->way != NULL)
        rehearsal_want_far_walk(rehearsal, f->way);
    return f->walks->take(f->walks->context, rehearsal);
}

/* As a read or before the log; not in an entry, behind which all would wait for both runs. */
static bool of_script(struct machine *m, const struct command *command, const struct request *r,
                      const struct walk_finder *f)
{
    if ((f->walks->number == 0 && !f->walks->is_before_log) || !machine_reads_much(m, command, r))
        return true;
    struct rehearsal *rehearsal = script_rehearsal_new(m, command, r, f->seed);
    return rehearsal == NULL || f->walks->take(f->walks->context, rehearsal);
}

static bool is_cold_read(struct machine *m, const struct command *command, const struct request *r,
                         const struct key_list *keys)
{
    return command->walks && command_reads(command, r->args, r->arg_count) &&
           !missing_is_passed_over(command, r) && is_short(r) &&
           (has_pattern(command, r) || may_be_cold(m, r, keys));
}

static bool is_cold_write(struct machine *m, const struct request *r, const struct key_list *keys,
                          bool is_any_size)
{
    for (size_t i = 0; i < MIN(keys->count, KEYS_LOOKED_AT); i++) {
        const struct bytes name = r->args[keys->keys[i].position];
        if (is_any_size ? keyspace_old_rows_may_be_cold(m->keyspace, r->db, name, false)
                        : keyspace_write_may_be_cold(m->keyspace, r->db, name, REHEARSED_KEY_BYTES))
            return is_short(r);
    }
    return false;
}

/* Before the log it notes that r is rehearsed; in the entry it tells whether it was not. */
static bool is_first_rehearsal(struct machine *m, const struct request *r, bool is_before_log)
{
    uint32_t sum = r->db;
    for (uint32_t i = 0; i < r->arg_count; i++)
        sum = crc32c(sum, r->args[i]);
    uint32_t *noted = &m->rehearsed[sum % ARRAY_COUNT(m->rehearsed)];
    if (!is_before_log && *noted != sum)
        return true;
    *noted = is_before_log ? sum : 0;
    return is_before_log;
}

static bool is_rehearsed(const struct command *write, const struct request *r, bool is_before_log)
{
    if (write->reads_like == NULL)
        return ahead_write_walks(write, r);
    if (write->reads_much != NULL)
        return is_before_log && write->reads_much(r->args, r->arg_count);
    return !(is_before_log && write->draws);
}

static bool is_far_walk(struct machine *m, const struct command *write, const struct request *r,
                        struct far_way *way)
{
    const struct bytes name = r->args[way->key];
    const bool is_rehearsed_whole =
        is_short(r) && keyspace_write_may_be_cold(m->keyspace, r->db, name, REHEARSED_KEY_BYTES);
    return !is_rehearsed_whole && goes_far(m, write, r, way) &&
           keyspace_old_rows_may_be_cold(m->keyspace, r->db, name, way->from_size > 0);
}

/* One for each key that needs it. Returns whether there was any; *wants_more as of_command(). */
static bool of_far_walks(struct machine *m, const struct command *write, const struct request *r,
                         const struct key_list *keys, struct walk_finder f, bool *wants_more)
{
    bool has_any = false;
    if (!machine_may_walk_far(write, r) ||
        bytes_array_size(r->args, r->arg_count) > FAR_ARGS_BYTES_MAX)
        return false;
    for (size_t i = 0; i < MIN(keys->count, KEYS_LOOKED_AT) && *wants_more; i++) {
        struct far_way way = {.key = keys->keys[i].position};
        if (!is_far_walk(m, write, r, &way))
            continue;
        f.way = &way;
        *wants_more = hand_out(m, write, r, &f);
        has_any = true;
    }
    return has_any;
}

static bool of_write(struct machine *m, const struct command *write, struct request r,
                     struct key_list *keys, const struct walk_finder *f)
{
    const bool is_before_log = f->walks->is_before_log;
    if (!is_rehearsed(write, &r, is_before_log))
        return true;
    bool wants_more = true;
    if (is_before_log && of_far_walks(m, write, &r, keys, *f, &wants_more))
        return wants_more;
    struct walk_finder like = *f;
    const bool is_like_read = write->reads_like != NULL &&
                              !(ahead_write_walks(write, &r) && is_cold_write(m, &r, keys, false));
    const bool is_any_size = is_before_log && reads_much(write, r.args, r.arg_count);
    if (is_like_read)
        r = read_like(m, &r, write->reads_like);
    const struct command *command = is_like_read ? ahead_keys(m, &r, keys) : write;
    const bool is_cold =
        command != NULL && (is_like_read ? is_cold_read(m, command, &r, keys)
                                         : is_cold_write(m, &r, keys, is_any_size));
    if (!is_cold || !is_first_rehearsal(m, &r, is_before_log))
        return true;
    like.is_origins = strcmp(command->name, "get") == 0; /* long_read_takes_value() */
    like.wants_scan = write->copies_rows;
    return hand_out(m, command, &r, &like);
}

/* false: no more are wanted. */
static bool of_command(struct machine *m, const struct request *r, const struct walk_finder *f)
{
    struct key_list keys;
    const struct command *command = command_at_level(ahead_keys(m, r, &keys), m->level);
    if (command == NULL)
        return true;
    if (command->flags & CMD_TRY_READ)
        return of_script(m, command, r, f);
    if (!command_reads(command, r->args, r->arg_count))
        return of_write(m, command, *r, &keys, f);
    const bool is_before_log = f->walks->is_before_log, follows_pattern = has_pattern(command, r);
    if ((is_before_log && !follows_pattern) || !is_cold_read(m, command, r, &keys) ||
        (follows_pattern && !is_first_rehearsal(m, r, is_before_log)))
        return true;
    return hand_out(m, command, r, f);
}

static bool of_request(struct machine *m, const struct request *r, const struct walk_finder *f)
{
    struct request command = request_without_client(r);
    if (r->kind != REQ_EXEC)
        return of_command(m, &command, f);
    for (uint32_t i = 1; i < r->arg_count; i++)
        if (exec_decode_command(r->args[i], &m->arena, &command) && !of_command(m, &command, f))
            return false;
    return true;
}

void machine_tell_walks(struct machine *m, const struct request *r, const struct cold_walks *walks)
{
    of_request(m, r, &(struct walk_finder){walks, .seed = walks_seed(m, walks->number)});
    arena_reset(&m->arena);
}

void machine_tell_entry_walks(struct machine *m, struct bytes payload,
                              const struct cold_walks *walks)
{
    struct entry_head head;
    struct reader reader;
    struct request r;
    struct error e;
    if (entry_decode(payload, &head, &reader, &e) != STATUS_OK)
        return;
    const bool is_origin = entry_is_own(m, &head);
    uint32_t reads = 0;
    for (uint32_t i = 0; i < head.count && request_decode(&reader, &m->arena, &r); i++) {
        const struct walk_finder f = {walks, request_seed(&head, i + 1), &reads,
                                      .is_origins = (r.flags & REQUEST_READ) != 0};
        if ((is_origin || !f.is_origins) && !of_request(m, &r, &f))
            break;
    }
    if (is_origin && reads > 1)
        m->unrehearsed_batch = MAX(m->unrehearsed_batch, head.batch);
    arena_reset(&m->arena);
}

void machine_rehearsed(struct machine *m, const struct rehearsal *r)
{
    const uint64_t rows = rehearsal_hand_over(r, m->keyspace);
    if (rehearsal_tag(r) != 0)
        script_was_rehearsed(m, rehearsal_tag(r), rows);
}
