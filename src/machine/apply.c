/* apply.c -- one request in apply: by its kind, with or without a reader of its reply. */

#include "machine/machine_internal.h"

#include "base/encode.h"
#include "base/panic.h"
#include "command/secrets.h"
#include "keyspace/evict.h"
#include "keyspace/expire.h"
#include "machine/script.h"

/* --- one command ------------------------------------------------------------------------------ */

void exec_begin(struct machine *m, struct exec *x, const struct request *r)
{
    settings_refresh(&m->settings, m->keyspace);
    acl_refresh(m->acl, m->keyspace);
    *x = (struct exec){
        .keyspace = m->keyspace,
        .settings = &m->settings,
        .args = r->args,
        .arg_count = r->arg_count,
        .db = r->db,
        .arena = &m->arena,
        .host = &m->exec_host,
        .host_context = m->options.exec_context,
        .machine = m,
        .user = r->user,
        .acl = m->acl,
        .level = m->level,
        .is_replayed = import_source_sent(m, r),
    };
    /* An import source changes keys that are due, which a replica may not have. */
    x->makes_patches = m->makes_patches && !x->is_replayed;
}

/* Every node asks the same of the same rows. The origin has asked before, by those it knew then;
 * that spares the log what is refused. */
bool exec_is_allowed(struct exec *x)
{
    static const char *const reasons[] = {
        [ACL_NO_COMMAND] = "no permission to execute the command or subcommand",
        [ACL_NO_DATABASE] = "no permission to access the database",
        [ACL_NO_KEY] = "no permission to touch the specified keys",
        [ACL_NO_LOGIN] = "no password was given",
        [ACL_NO_CHANNEL] = "no permission to access one of the channels used as arguments",
    };
    struct acl_denial denial;
    if (acl_allows(x, &denial))
        return true;
    if (x->client != NULL && x->host->denied != NULL)
        x->host->denied(x->host_context, x, &denial);
    if (x->in_exec) {
        reply_errorf(x, "NOPERM ACLs rules changed between the moment the transaction was "
                        "accumulated and the EXEC call. This command is no longer allowed for the "
                        "following reason: %s", reasons[denial.verdict]);
        return false;
    }
    struct buf text = {0};
    acl_denial_text(&denial, x->command, &text);
    reply_error_bytes(x, buf_bytes(&text));
    buf_clear(&text);
    return false;
}

/* By the node's host, which may look at rows but not touch them: only the origin runs it. */
static void run_local(struct exec *x)
{
    if (x->client == NULL)
        return;
    const uint64_t made = x->made;
    const bool has_begun = keyspace_look_begin(x->keyspace);
    command_execute(x);
    keyspace_look_end(x->keyspace, has_begun);
    x->made = made; /* the other nodes know nothing of it */
}

static void run_found(struct machine *m, struct exec *x, const struct request *r)
{
    if (x->command->flags & CMD_MACHINE)
        script_command(m, x, (r->flags & REQUEST_SHA) != 0);
    else
        command_execute(x);
    if (!keyspace_is_read_only(m->keyspace))
        tell_expired(x);
}

static bool may_make_much(const struct exec *x)
{
    const struct command *c = x->command;
    return (c->flags & CMD_MACHINE) != 0 ||
           (c->makes_much > 0 && x->arg_count >= c->makes_much && x->level >= c->much_level);
}

void exec_command(struct machine *m, struct exec *x, const struct request *r)
{
    CHECK(r->arg_count > 0);
    x->args = r->args;
    x->arg_count = request_own_count(r);
    m->audience = x->arg_count < r->arg_count ? r->args[x->arg_count] : BYTES_NONE;
    x->db = r->db;
    x->leaves_unused = (r->flags & REQUEST_NO_TOUCH) != 0;
    x->command = command_at_level(command_find(x->args, x->arg_count, NULL), x->level);
    if (x->command == NULL) /* its origin had the level before it let it through */
        panic("a committed entry holds an unknown command \"%.*s\": run the newer version",
              (int)MIN(r->args[0].size, 64), (const char *)r->args[0].data);
    if (!command_arity_fits(x->command, x->arg_count)) {
        reply_wrong_arity(x);
        return;
    }
    if (r->db >= keyspace_database_count(m->keyspace)) {
        reply_error(x, "ERR DB index is out of range");
        return;
    }
    if (!exec_is_allowed(x))
        return;
    const char *refusal = follow_refusal(m, x);
    if (refusal != NULL) {
        reply_error(x, refusal + 1);
        return;
    }
    if (x->command->flags & CMD_LOCAL && !command_is_effect(x)) {
        run_local(x);
        return;
    }
    if (is_replay(x->command)) { /* each of its commands is bounded */
        replay_command(m, x, r);
        return;
    }
    struct bounded begun;
    const bool is_bounded = may_make_much(x) && bounded_begin(m, x, r, &begun);
    run_found(m, x, r);
    if (is_bounded)
        bounded_end(m, x, &begun);
}

/* Each has a room of its own, since one element may go to thousands of groups. But no entry ends
 * between them: so each refusal halves the room of the others, which bounds the work in vain. */
void exec_waiter(struct run *run, struct exec *x, const struct request *r)
{
    struct machine *m = run->machine;
    struct bounded begun;
    bool is_bounded = x->level >= FEATURE_LEVEL_WAITERS_BOUNDED && may_make_much(x);
    if (is_bounded) {
        const uint64_t all = x->settings->apply_bytes_max;
        m->room_taken = all - (all >> MIN(run->waiters_refused, 63));
        is_bounded = bounded_begin(m, x, r, &begun);
    }
    command_execute(x);
    tell_expired(x);
    if (is_bounded && !bounded_end(m, x, &begun)) {
        x->block->waits = false;
        run->waiters_refused++;
    }
}

static uint64_t long_rows_of(const struct run *run)
{
    const struct machine_options *o = &run->machine->options;
    const bool may_be_long = run->reply.out != NULL && o->host->long_rows != NULL;
    return may_be_long ? o->host->long_rows(o->context, run->ordinal) : 0;
}

uint64_t apply_long_rows(const struct machine *m, uint64_t rows)
{
    const struct cache *cache = keyspace_cache(m->keyspace);
    if (rows == 0 || cache_has_all(cache))
        return rows;
    if (!m->entry_is_unrehearsed &&
        cache_file_work(cache) - m->entry_file_work < rows / APPLY_SHARED_PART)
        return rows;
    return MAX(rows / APPLY_LEAST_PART, 1);
}

/* x->long_read makes the reply, which began at begin. */
static void reply_late(struct run *run, struct exec *x, size_t begin)
{
    const struct machine_options *o = &run->machine->options;
    run->waits = true;
    if (!(run->request->flags & REQUEST_READ))
        long_read_set_executed(x->long_read);
    long_read_detach(x, begin);
    o->host->is_long(o->context, run->ordinal, x->long_read);
}

/* At its place in the log: it may wait, if it is one that does. */
static void run_command(struct run *run, struct exec *x)
{
    const struct request command = request_without_client(run->request);
    const size_t begin = reply_size_from(&x->reply, 0);
    struct wish block = {0};
    x->block = &block;
    x->value_rows = apply_long_rows(run->machine, long_rows_of(run));
    exec_command(run->machine, x, &command);
    x->block = NULL;
    run->command = x->command;
    if (block.waits)
        run->waits = waiters_add(run, x, &block);
    else if (x->long_read != NULL)
        reply_late(run, x, begin);
}

static void run_transaction(struct run *run, struct exec *x)
{
    const size_t begin = reply_size_from(&x->reply, 0);
    struct origin_reads reads = {.long_rows = long_rows_of(run), .size_max = run->reply.size_max};
    transaction_exec(run->machine, x, run->request, &reads);
    x->reply.is_cut = reads.is_cut;
    x->long_read = reads.long_read;
    if (x->long_read != NULL)
        reply_late(run, x, begin);
}

/* A read that rides (§3.10): by the origin alone, at its place, at the entry's time. */
static void run_riding_read(struct run *run, struct exec *x)
{
    struct machine *m = run->machine;
    const struct request *r = run->request;
    if (x->reply.out == NULL)
        return;
    const size_t begin = x->reply.out->size;
    x->reply.size_max = run->reply.size_max;
    x->long_rows = apply_long_rows(m, long_rows_of(run));
    x->chance = &m->local_chance;
    keyspace_read_begin(m->keyspace, keyspace_now(m->keyspace));
    import_source_begin(m, r);
    if (r->kind == REQ_EXEC)
        transaction_exec(m, x, r, NULL);
    else
        exec_command(m, x, r);
    import_source_end(m, r);
    keyspace_read_end(m->keyspace);
    if (x->long_read != NULL)
        reply_late(run, x, begin);
    else
        reply_end_cut(x, begin);
}

/* --- the other kinds -------------------------------------------------------------------------- */

/* Names that readers wait for first, whatever the backlog; then the index. */
static void run_expire_due(struct machine *m, struct exec *x, const struct request *r)
{
    struct reader names;
    CHECK(r->arg_count == 2);
    CHECK(r->args[0].size == 4);
    if (m->follow.is_on) /* its source says when keys go */
        return;
    if (import_source_pauses_expiry(m, keyspace_now(m->keyspace)))
        return;
    replays_end(m);
    reader_init(&names, r->args[1]);
    while (reader_left(&names) > 0) {
        const struct due_name due = expire_read_name(&names);
        if (names.failed)
            panic("a committed expiry has malformed names");
        expire_key(x->keyspace, due.db, due.name);
    }
    const uint32_t limit = get_le32(r->args[0].data);
    if (limit > 0)
        expire_due(x->keyspace, limit);
    tell_expired(x);
}

static struct evict_name next_victim(struct reader *names)
{
    const struct evict_name name = evict_read_name(names);
    if (names->failed)
        panic("a committed eviction has malformed names");
    return name;
}

/* A key that is written without a pause is never as the leader saw it, and would grow for ever. The
 * settings are those of now: they may have changed since the choice. */
static void evict_changed(struct exec *x, struct bytes victims)
{
    struct reader names;
    if (x->level < FEATURE_LEVEL_EVICTS_CHANGED || !settings_evict(x->settings))
        return;
    reader_init(&names, victims);
    while (reader_left(&names) > 0 && evict_is_behind(x->keyspace, x->settings->maxmemory)) {
        const struct evict_name name = next_victim(&names);
        uint32_t db;
        if (evict_changed_key(x->keyspace, &name, settings_evict_timed(x->settings), &db))
            key_event(x, EVENT_EVICTED, "evicted", db, name.name);
    }
}

/* First those that are as they were when the leader chose them. */
static void run_evict(const struct machine *m, struct exec *x, const struct request *r)
{
    struct reader names;
    if (m->follow.is_on) /* its source says when keys go */
        return;
    reader_init(&names, r->args[0]);
    while (reader_left(&names) > 0) {
        const struct evict_name name = next_victim(&names);
        uint32_t db;
        if (evict_key(x->keyspace, &name, &db))
            key_event(x, EVENT_EVICTED, "evicted", db, name.name);
    }
    evict_changed(x, r->args[0]);
    evict_note_progress(x->keyspace, x->settings->maxmemory);
    tell_expired(x);
}

static void refuse_setting(struct exec *x, const struct setting *setting, const char *why)
{
    reply_errorf(x, "ERR CONFIG SET failed (possibly related to argument '%s') - %s", setting->name,
                 why);
}

static void set_setting(struct exec *x, const char *name, struct bytes value)
{
    char kept[SECRETS_KEPT_SIZE];
    const bool is_hashed = x->level >= FEATURE_LEVEL_PASSWORD_HASHED;
    if (is_hashed) /* also one that was proposed below that level */
        value = secrets_kept(bytes_from_string(name), value, kept);
    keyspace_set_setting(x->keyspace, name, value);
    if (strcmp(name, "maxmemory-policy") == 0 && x->level >= FEATURE_LEVEL_EVICTION)
        keyspace_set_setting(x->keyspace, SETTING_EVICTS, BYTES("yes"));
    if (strcmp(name, "requirepass") == 0)
        acl_set_default_password(x->acl, x->keyspace, value, is_hashed);
}

/* All or nothing: the first that is wrong is named, as CONFIG SET does. */
static void run_setting(struct exec *x, const struct request *r)
{
    CHECK(r->arg_count % 2 == 0);
    struct settings tried = *x->settings;
    for (uint32_t i = 0; i < r->arg_count; i += 2) {
        const struct setting *setting = setting_find(r->args[i]);
        if (setting == NULL)
            panic("a committed entry sets \"%.*s\", which this build does not know",
                  (int)MIN(r->args[i].size, 64), (const char *)r->args[i].data);
        if (!setting->parse(r->args[i + 1], (char *)&tried + setting->field)) {
            refuse_setting(x, setting, setting_refusal(setting, r->args[i + 1]));
            return;
        }
    }
    if (tried.databases < keyspace_database_count(x->keyspace)) {
        refuse_setting(x, setting_find(BYTES("databases")), "their number can only grow");
        return;
    }
    const bool has_new_limit = tried.maxmemory != x->settings->maxmemory ||
                               tried.maxmemory_policy != x->settings->maxmemory_policy;
    if (has_new_limit && x->level >= FEATURE_LEVEL_OVERFULL)
        evict_note_limit(x->keyspace, tried.maxmemory);
    for (uint32_t i = 0; i < r->arg_count; i += 2)
        set_setting(x, setting_find(r->args[i])->name, r->args[i + 1]);
    keyspace_set_database_count(x->keyspace, (uint32_t)tried.databases);
    reply_ok(x);
}

void apply_kind(struct run *run, struct exec *x)
{
    struct machine *m = run->machine;
    const struct request *r = run->request;
    if (r->flags & REQUEST_READ) {
        run_riding_read(run, x);
        run->command = x->command;
        return;
    }
    switch (r->kind) {
    case REQ_COMMAND:
        import_source_begin(m, r);
        run_command(run, x);
        import_source_end(m, r);
        return;
    case REQ_EXEC:
        import_source_begin(m, r);
        run_transaction(run, x);
        import_source_end(m, r);
        return;
    case REQ_PART:
        parts_apply(run, x);
        return;
    case REQ_EXPIRE_DUE:
        run_expire_due(m, x, r);
        m->expiries++;
        return;
    case REQ_UNBLOCK:
        waiters_unblock(run, x);
        return;
    case REQ_CANCEL:
        waiters_cancel(run);
        return;
    case REQ_ORIGIN_LOST:
        waiters_origin_lost(run);
        return;
    case REQ_SETTING:
        run_setting(x, r);
        return;
    case REQ_EVICT:
        run_evict(m, x, r);
        return;
    case REQ_FOLLOW:
        follow_apply(run, x);
        return;
    case REQ_LOOK:
        waiters_note(&m->waiters, *bytes_data(r->args[0]), bytes_from(r->args[0], 1), false);
        reply_ok(x);
        return;
    case REQ_RESUME: /* apply_data() clears the mark */
    case REQ_CLOCK:  /* the entry's header has done it */
        reply_ok(x);
        return;
    case REQ_SKIP:
        reply_error(x, "ERR skipped by order of the operator, not executed");
        return;
    default:
        panic("a committed entry holds a request of kind %u, which this build does not know",
              r->kind);
    }
}

/* --- the reader of the reply ------------------------------------------------------------------ */

static bool reply_begin(struct run *run)
{
    const struct machine_options *o = &run->machine->options;
    run->reply = (struct reply){.protocol = 2};
    run->client = NULL;
    run->command = NULL;
    if (!run->own)
        return false;
    if (o->host->reply_begin(o->context, run->head->batch, run->ordinal, &run->reply, &run->client))
        return true;
    run->reply = (struct reply){.protocol = 2};
    run->client = NULL;
    return false;
}

static void reply_end(struct run *run, const struct exec *x)
{
    const struct machine_options *o = &run->machine->options;
    run->reply = x->reply;
    o->host->reply_end(o->context, run->head->batch, run->ordinal, &run->reply, run->command);
}

void apply_request(struct run *run)
{
    struct machine *m = run->machine;
    keyspace_request_begin(m->keyspace, run->ordinal);

    struct prng chance;
    prng_seed(&chance, request_seed(run->head, run->ordinal));
    const bool wanted = reply_begin(run);
    struct exec x;
    exec_begin(m, &x, run->request);
    x.chance = &chance;
    x.reply = run->reply;
    x.reply.size_max = 0;
    x.client = run->client;
    run->chance = &chance;
    run->waits = false;
    apply_kind(run, &x);
    if (wanted && !run->waits)
        reply_end(run, &x);
    waiters_serve(run);
}
