/* machine.c -- an entry's way through the machine, and reads between entries.
 *
 *   entry -> decode -> newer than its origin's row? -> requests by ordinal -> origin's row -> end
 *                        no: skipped as a whole
 *
 * System rows: "config" the payload of the newest CONFIG entry; "origin:" node:8 (big-endian) ->
 * boot:8 batch:8 staged:4 [term:8 [stopped:1]]. Values are little-endian. */

#include "machine/machine_internal.h"

#include <stdlib.h>
#include <string.h>

#include "base/encode.h"
#include "base/panic.h"
#include "command/secrets.h"
#include "machine/function_index.h"
#include "machine/script.h"

enum { ENTRY_NOOP = 0, ENTRY_DATA = 1, ENTRY_CONFIG = 2 }; /* as raft's kinds */

#define ORIGIN_NAME_SIZE 15 /* "origin:" and the node */

/* --- what commands tell: to the waiters first, then to the host ------------------------------ */

static bool means_gone(const struct key_change *change)
{
    static const char *const events[] = {"del", "expired", "evicted", "rename_from", "move_from"};
    for (size_t i = 0; i < ARRAY_COUNT(events); i++)
        if (change->name != NULL && strcmp(change->name, events[i]) == 0)
            return true;
    return false;
}

static void host_changed(void *context, const struct exec *x, const struct key_change *change)
{
    struct machine *m = x->machine;
    if (m->waiters.keys.count > 0)
        waiters_note(&m->waiters, change->db, change->key, means_gone(change));
    m->options.host->exec.changed(context, x, change);
}

static void host_flushed(void *context, const struct exec *x, int64_t db)
{
    struct machine *m = x->machine;
    waiters_note_all(&m->waiters, db);
    m->options.host->exec.flushed(context, x, db);
}

/* --- life ------------------------------------------------------------------------------------- */

enum status machine_check(struct keyspace *k, uint32_t level_max, struct error *e)
{
    struct bytes config;
    const uint32_t known = level_max == 0 ? FEATURE_LEVEL_MAX : level_max;
    const uint32_t level = keyspace_system_get(k, BYTES("config"), &config) ? config_level(config)
                                                                            : 0;
    return level <= known ? STATUS_OK
                          : fail(e, STATUS_INVALID, "the cluster has feature level %u, and this "
                                 "build knows %u: run the newer version", level, known);
}

static struct machine *create(const struct machine_options *options)
{
    struct machine *m = xcalloc(1, sizeof(*m));
    m->options = *options;
    if (m->options.level_max == 0)
        m->options.level_max = FEATURE_LEVEL_MAX;
    m->keyspace = options->keyspace;
    m->exec_host = options->host->exec;
    m->exec_host.changed = host_changed;
    m->exec_host.flushed = host_flushed;
    bounded_init(m);
    waiters_init(&m->waiters);
    arena_init(&m->arena);
    m->scripts = scripts_new();
    m->functions = function_index_new();
    m->acl = acl_new();
    prng_seed(&m->local_chance, options->local_seed);
    machine_reload(m);
    return m;
}

struct machine *machine_new(const struct machine_options *options)
{
    CHECK(options->host->reply_begin != NULL);
    CHECK(options->host->reply_end != NULL);
    CHECK(options->host->exec.changed != NULL);
    CHECK(options->host->exec.flushed != NULL);
    CHECK(options->host->exec.local != NULL);
    CHECK(options->host->waits != NULL);
    return create(options);
}

static void ignore_change(void *context, const struct exec *x, const struct key_change *change)
{
    (void)context;
    (void)x;
    (void)change;
}

static void ignore_flush(void *context, const struct exec *x, int64_t db)
{
    (void)context;
    (void)x;
    (void)db;
}

struct machine *machine_new_without_clients(struct keyspace *k)
{
    static const struct machine_host host = {
        .exec = {.changed = ignore_change, .flushed = ignore_flush}};
    return create(&(struct machine_options){.keyspace = k, .self = UINT64_MAX, .host = &host});
}

void machine_free(struct machine *m)
{
    if (m == NULL)
        return;
    waiters_clear(&m->waiters);
    arena_clear(&m->arena);
    effects_clear(&m->effects);
    scripts_free(m->scripts);
    function_index_free(m->functions);
    acl_free(m->acl);
    free(m);
}

/* Nobody should panic here: consensus does not take what is above it. */
static void take_level(struct machine *m, struct bytes config)
{
    m->level = MAX(config_level(config), FEATURE_LEVEL_FIRST);
    if (m->level > m->options.level_max)
        panic("the cluster has feature level %u; this build knows %u: run the newer version",
              m->level, m->options.level_max);
    keyspace_write_short_rows(m->keyspace, m->level >= FEATURE_LEVEL_SHORT_ROWS);
    keyspace_delete_spans(m->keyspace, m->level >= FEATURE_LEVEL_SPANS);
    keyspace_split_long_rows(m->keyspace, m->level >= FEATURE_LEVEL_LONG_FENCES);
    keyspace_draw_outside_holes(m->keyspace, m->level >= FEATURE_LEVEL_EVEN_DRAWS);
}

void machine_reload(struct machine *m)
{
    settings_init(&m->settings);
    settings_refresh(&m->settings, m->keyspace);
    acl_refresh(m->acl, m->keyspace);
    take_level(m, machine_config(m));
    function_index_forget(m->functions);
    waiters_load(m);
    follow_load(m);
    import_source_load(m);
    replays_load(m);
}

/* --- rows of origins -------------------------------------------------------------------------- */

static struct bytes origin_name(uint64_t node, uint8_t name[static ORIGIN_NAME_SIZE])
{
    memcpy(name, "origin:", 7);
    put_be64(name + 7, node);
    return bytes_of(name, ORIGIN_NAME_SIZE);
}

static struct origin origin_load(struct machine *m, uint64_t node)
{
    uint8_t name[ORIGIN_NAME_SIZE];
    struct bytes row;
    if (!keyspace_system_get(m->keyspace, origin_name(node, name), &row))
        return (struct origin){0};
    CHECK(origin_row_fits(row));
    const uint8_t *at = row.data;
    return (struct origin){.boot = get_le64(at),
                           .batch = get_le64(at + 8),
                           .staged = get_le32(at + ORIGIN_ROW_STAGED),
                           .is_stopped = row.size > ORIGIN_ROW_STOPPED,
                           .term = row.size == ORIGIN_ROW_SIZE ? 0
                                                               : get_le64(at + ORIGIN_ROW_TERM)};
}

static void origin_store(struct machine *m, uint64_t node, const struct origin *origin)
{
    uint8_t name[ORIGIN_NAME_SIZE], row[ORIGIN_ROW_SIZE_MAX];
    put_le64(row, origin->boot);
    put_le64(row + 8, origin->batch);
    put_le32(row + ORIGIN_ROW_STAGED, origin->staged);
    put_le64(row + ORIGIN_ROW_TERM, origin->term);
    row[ORIGIN_ROW_STOPPED] = 1;
    const size_t size = origin->is_stopped                   ? ORIGIN_ROW_SIZE_MAX
                        : m->level >= FEATURE_LEVEL_PRESENCE ? ORIGIN_ROW_STOPPED
                                                             : ORIGIN_ROW_SIZE;
    keyspace_system_put(m->keyspace, origin_name(node, name), bytes_of(row, size));
}

uint64_t origin_term(struct machine *m, uint64_t node, uint64_t boot)
{
    const struct origin origin = origin_load(m, node);
    return origin.boot == boot ? origin.term : 0;
}

bool machine_origin(struct machine *m, uint64_t node, uint64_t *boot, uint64_t *batch)
{
    const struct origin origin = origin_load(m, node);
    *boot = origin.boot;
    *batch = origin.batch;
    return origin.boot != 0 || origin.batch != 0;
}

bool machine_origin_is_stopped(struct machine *m, uint64_t node)
{
    return origin_load(m, node).is_stopped;
}

/* Exactly once: an origin's batches are applied by rising (boot, batch), each at most once. */
static bool is_newer(const struct entry_head *head, const struct origin *origin)
{
    if (head->boot != origin->boot)
        return head->boot > origin->boot;
    return head->batch > origin->batch;
}

/* --- entries ---------------------------------------------------------------------------------- */

static bool may_execute(const struct run *run, const struct request *r, uint32_t ordinal)
{
    if (ordinal > 1)
        return bounded_next_request(run->machine);
    return !run->origin->is_stopped || r->kind == REQ_RESUME || run->head->boot > run->origin->boot;
}

/* Returns how many were left out. */
static uint32_t apply_requests(struct run *run, struct reader *reader)
{
    struct machine *m = run->machine;
    const uint64_t loads_mark = cache_mark_loads(keyspace_cache(m->keyspace));
    struct look_ahead ahead = {0};
    for (uint32_t ordinal = 1; ordinal <= run->head->count; ordinal++) {
        struct request r;
        machine_look_ahead(m, &ahead, reader_rest(reader));
        if (!request_decode(reader, &m->arena, &r))
            panic("request %u of a committed entry is malformed", ordinal);
        if (!may_execute(run, &r, ordinal)) {
            arena_reset(&m->arena);
            return run->head->count - ordinal + 1;
        }
        if (ordinal == 1 && !parts_continue(run->origin, run->head, &r))
            parts_drop(m->keyspace, run->head->origin, run->origin);
        run->request = &r;
        run->ordinal = ordinal;
        apply_request(run);
        arena_reset(&m->arena);
        cache_drop_loads(keyspace_cache(m->keyspace), loads_mark);
    }
    if (reader_left(reader) > 0)
        panic("a committed entry has %zu bytes behind its requests", reader_left(reader));
    return 0;
}

static uint32_t apply_data(struct machine *m, const struct machine_entry *entry)
{
    struct entry_head head = {0};
    struct reader reader;
    struct error e;
    if (entry_decode(entry->payload, &head, &reader, &e) != STATUS_OK)
        panic("entry %llu: %s", (unsigned long long)entry->index, e.text);
    keyspace_entry_begin(m->keyspace, entry->index, entry->term, head.clock_ms);
    m->entry_made = m->entry_instructions = m->entry_read_bytes = m->room_taken = 0;
    m->entry_file_work = cache_file_work(keyspace_cache(m->keyspace));
    m->entry_is_unrehearsed = head.batch <= m->unrehearsed_batch;

    uint32_t left_out = 0;
    struct origin origin = origin_load(m, head.origin);
    struct run run = {
        .machine = m,
        .head = &head,
        .origin = &origin,
        .own = entry_is_own(m, &head),
        .term = entry->term,
        .shows_life = m->level >= FEATURE_LEVEL_PRESENCE && origin.term != entry->term,
    };
    if (!is_newer(&head, &origin)) {
        m->duplicates++;
    } else {
        if (head.boot > origin.boot) /* whoever waited there is gone */
            waiters_lose_origin(m, head.origin, head.boot - 1);
        if (head.flags & ENTRY_SETS_CLOCK && machine_level(m) >= FEATURE_LEVEL_CLOCK_SET)
            keyspace_set_clock(m->keyspace, head.clock_ms);
        left_out = apply_requests(&run, &reader);
        origin.is_stopped = left_out > 0;
        if (!origin.is_stopped || left_out < head.count) /* else its waiters were not served */
            origin.term = entry->term;
        origin.boot = head.boot;
        origin.batch = head.batch;
        origin_store(m, head.origin, &origin);
    }
    keyspace_entry_end(m->keyspace);
    return left_out;
}

/* What the state has in clear from below FEATURE_LEVEL_PASSWORD_HASHED. */
static void hash_password(struct keyspace *k)
{
    char kept[SECRETS_KEPT_SIZE];
    struct bytes value;
    if (!keyspace_setting(k, "requirepass", &value))
        return;
    const struct bytes hashed = secrets_kept(BYTES("requirepass"), value, kept);
    if (!bytes_equal(hashed, value))
        keyspace_set_setting(k, "requirepass", hashed);
}

/* A removed node makes no further batch, which would drop them. */
static void drop_parts_of_removed(struct machine *m, struct bytes config)
{
    for (uint64_t node = 0; parts_next_origin(m->keyspace, &node);) {
        if (!config_lacks_node(config, node))
            continue;
        struct origin origin = origin_load(m, node);
        parts_drop(m->keyspace, node, &origin);
        origin_store(m, node, &origin);
    }
}

uint32_t machine_apply(struct machine *m, const struct machine_entry *entry)
{
    CHECK(entry->index == keyspace_applied(m->keyspace).index + 1);
    if (entry->kind == ENTRY_DATA)
        return apply_data(m, entry);
    if (entry->kind != ENTRY_NOOP && entry->kind != ENTRY_CONFIG)
        panic("entry %llu is of kind %u, which this build does not know",
              (unsigned long long)entry->index, entry->kind);
    keyspace_entry_begin(m->keyspace, entry->index, entry->term, 0);
    if (entry->kind == ENTRY_CONFIG) {
        const uint32_t before = m->level;
        take_level(m, entry->payload);
        if (before < FEATURE_LEVEL_PASSWORD_HASHED && m->level >= FEATURE_LEVEL_PASSWORD_HASHED)
            hash_password(m->keyspace);
        if (m->level >= FEATURE_LEVEL_PARTS_DROPPED)
            drop_parts_of_removed(m, entry->payload);
        keyspace_system_put(m->keyspace, BYTES("config"), entry->payload);
    }
    keyspace_entry_end(m->keyspace);
    return 0;
}

/* --- reads ------------------------------------------------------------------------------------ */

/* The size of the output at which the reply's room ends. 0: its client's limit comes first. */
static size_t room_end(const struct read_run *run)
{
    if (run->reply_room == 0 || run->reply->out == NULL)
        return 0;
    const size_t end = run->reply->out->size + run->reply_room;
    return run->reply->size_max == 0 || end < run->reply->size_max ? end : 0;
}

/* end: room_end(). */
static void read_request(struct machine *m, const struct read_run *run, size_t end, struct exec *x,
                         struct wish *block)
{
    exec_begin(m, x, run->request);
    x->chance = &m->local_chance;
    if (run->rehearsal != 0) {
        prng_seed(&m->rehearsed_chance, walks_seed(m, run->rehearsal));
        x->chance = &m->rehearsed_chance;
    }
    x->reply = *run->reply;
    if (end > 0)
        x->reply.size_max = end;
    x->client = run->client;
    x->block = block;
    x->long_rows = reply_is_wanted(x) ? run->long_rows : 0;
    x->full_kinds = run->full_kinds;
    if (run->request->kind == REQ_EXEC) {
        transaction_exec(m, x, run->request, NULL);
    } else {
        CHECK(run->request->kind == REQ_COMMAND);
        exec_command(m, x, run->request);
    }
}

enum read_result machine_read(struct machine *m, struct read_run *run)
{
    const uint64_t clock_ms = keyspace_applied(m->keyspace).clock_ms;
    const uint64_t now_ms = run->judge_by_log ? clock_ms : MAX(run->now_ms, clock_ms);
    const size_t out_size = reply_size_from(run->reply, 0), end = room_end(run);
    const struct key_lookups lookups = keyspace_lookups(m->keyspace);
    struct exec x;
    struct wish block = {0};
    m->wants = READ_DONE;
    m->may_move = run->request->kind == REQ_COMMAND && !(run->request->flags & REQUEST_READ);
    m->may_store = run->may_store;
    m->may_await_expiry = !run->judge_by_log;
    m->may_come_back = run->may_come_back && run->request->kind == REQ_COMMAND;
    keyspace_read_begin(m->keyspace, now_ms);
    import_source_begin(m, run->request);
    read_request(m, run, end, &x, &block);
    import_source_end(m, run->request);
    const bool met_due = !run->judge_by_log && keyspace_met_due(m->keyspace, run->names);
    keyspace_read_end(m->keyspace);
    run->awaited_kind = x.awaited_kind;
    CHECK(run->reply_room == 0 || x.long_read == NULL);
    /* The result of a script is not cut. */
    const bool exceeds_room = end > 0 && (x.reply.is_cut || run->reply->out->size > end);
    if (!met_due && ((x.is_taken && x.long_read == NULL) || exceeds_room))
        m->wants = READ_WANTS_ROOM;
    else if (!met_due && block.waits)
        run->reader = waiters_add_reader(m, run, &block);
    m->may_move = m->may_store = m->may_await_expiry = m->may_come_back = false;
    arena_reset(&m->arena);
    if (met_due || m->wants != READ_DONE) { /* nothing was said */
        long_read_free(x.long_read);
        keyspace_set_lookups(m->keyspace, lookups); /* it runs again */
        if (run->reply->out != NULL)
            buf_truncate(run->reply->out, out_size);
        return m->wants != READ_DONE ? m->wants : READ_MET_DUE;
    }
    if ((run->long_read = x.long_read) != NULL) {
        long_read_detach(&x, out_size);
        return READ_IS_LONG;
    }
    reply_end_cut(&x, out_size);
    *run->reply = x.reply;
    run->command = x.command;
    if (!block.waits)
        return READ_DONE;
    run->timeout_ms = block.timeout_ms;
    return READ_WAITS;
}

/* --- what others ask -------------------------------------------------------------------------- */

uint64_t machine_duplicates(const struct machine *m)
{
    return m->duplicates;
}

uint64_t machine_made_bytes(const struct machine *m)
{
    return m->made_bytes;
}

uint64_t machine_expiries(const struct machine *m)
{
    return m->expiries;
}

struct bytes machine_config(struct machine *m)
{
    struct bytes payload;
    if (!keyspace_system_get(m->keyspace, BYTES("config"), &payload))
        return BYTES_NONE;
    return payload;
}

uint32_t machine_level(const struct machine *m)
{
    return m->level;
}

const struct settings *machine_settings(struct machine *m)
{
    settings_refresh(&m->settings, m->keyspace);
    return &m->settings;
}

const struct acl *machine_acl(struct machine *m)
{
    acl_refresh(m->acl, m->keyspace);
    return m->acl;
}

bool machine_active_expire(struct machine *m)
{
    return machine_settings(m)->active_expire && !m->follow.is_on;
}

static struct evict_rule rule_of(const struct settings *settings)
{
    static const enum evict_order orders[] = {
        [POLICY_VOLATILE_LRU] = EVICT_UNUSED, [POLICY_VOLATILE_LFU] = EVICT_UNUSED,
        [POLICY_VOLATILE_RANDOM] = EVICT_ANY, [POLICY_VOLATILE_TTL] = EVICT_SOONEST,
        [POLICY_ALLKEYS_LRU] = EVICT_UNUSED,  [POLICY_ALLKEYS_LFU] = EVICT_UNUSED,
        [POLICY_ALLKEYS_RANDOM] = EVICT_ANY,  [POLICY_NOEVICTION] = EVICT_ANY,
    };
    return (struct evict_rule){orders[settings->maxmemory_policy], settings_evict_timed(settings)};
}

struct eviction machine_eviction(struct machine *m)
{
    const struct settings *settings = machine_settings(m);
    const bool has_policy = settings->maxmemory > 0 &&
                            settings->maxmemory_policy != POLICY_NOEVICTION;
    return (struct eviction){
        .version = settings->version,
        .is_on = settings_evict(settings) && !m->follow.is_on,
        .is_old = has_policy && !settings->evicts,
        .maxmemory = settings->maxmemory,
        .lag_max = EVICTION_LAG_MAX,
        .rule = rule_of(settings),
    };
}

void machine_make_patches(struct machine *m, bool makes)
{
    m->makes_patches = makes;
}
