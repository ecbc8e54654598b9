#include "server/sentinel.h"
#include "server/server.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/clock.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/prng.h"
#include "base/sha1.h"
#include "command/secrets.h"
#include "keyspace/keyspace.h"
#include "kv/disk.h"
#include "machine/machine.h"
#include "runtime/loop.h"
#include "server/client_ask.h"
#include "server/config_users.h"
#include "server/feed.h"
#include "server/io_threads.h"
#include "server/listener.h"
#include "server/local.h"
#include "server/node.h"
#include "server/pause.h"
#include "server/pending.h"
#include "server/refusal.h"
#include "server/tls_reload.h"
#include "server/uses.h"

#define CRON_US 100000
#define PIDFILE_BYTES_MAX 16 /* any pid, and the end of its line */
#define SIZES_PER_CRON 5000 /* rows: some milliseconds */

/* --- SIGHUP ----------------------------------------------------------------------------------- */

static atomic_bool is_hung_up;

/* Says logrotate, which has renamed the log's file. */
static void on_hangup(int number)
{
    (void)number;
    is_hung_up = true;
    log_reopen();
}

/* From the very start: the system's own answer is to end the process. */
static void heed_hangups(void)
{
    struct sigaction action = {.sa_handler = on_hangup, .sa_flags = SA_RESTART};
    sigemptyset(&action.sa_mask);
    if (sigaction(SIGHUP, &action, NULL) != 0)
        panic("sigaction failed");
}

/* --- opening ---------------------------------------------------------------------------------- */

static enum status share_descriptors(struct server *s, struct error *e)
{
    const uint64_t maxclients = (uint64_t)s->config.maxclients;
    const uint64_t limit = descriptors_raise(descriptors_wanted(maxclients));
    if (limit < DESCRIPTORS_MIN)
        return fail(e, STATUS_IO, "%llu file descriptors are too few, at least %d are needed: see "
                    "ulimit -n", (unsigned long long)limit, DESCRIPTORS_MIN);
    s->descriptors = descriptors_share(limit, maxclients);
    if (s->descriptors.clients >= maxclients)
        return STATUS_OK;
    s->config.maxclients = (int64_t)s->descriptors.clients;
    log_warn("server", "maxclients lowered: not enough file descriptors",
             "maxclients=%lld files=%llu (see ulimit -n)", (long long)s->config.maxclients,
             (unsigned long long)limit);
    return STATUS_OK;
}

/* The first bytes of a plain file. false: there is none that can be read. */
static bool read_pidfile(const char *path, struct buf *text)
{
    struct stat about;
    const struct disk_span head = {0, PIDFILE_BYTES_MAX + 1};
    return stat(path, &about) == 0 && S_ISREG(about.st_mode) &&
           disk_read(disk_real(), path, head, text, NULL) == STATUS_OK;
}

/* Zeros are what a loss of power may leave of a pid. */
static bool holds_more_than_a_pid(const char *path)
{
    struct buf text = {0};
    bool is_more = read_pidfile(path, &text) && text.size > PIDFILE_BYTES_MAX;
    for (size_t i = 0; i < text.size; i++)
        is_more |= buf_data(&text)[i] != '\0' && !strchr("0123456789 \r\n", buf_data(&text)[i]);
    buf_clear(&text);
    return is_more;
}

/* Not a device such as /dev/null, nor a file that another node has written since. */
static void remove_pidfile(const char *path)
{
    struct buf text = {0};
    char own[PIDFILE_BYTES_MAX];
    snprintf(own, sizeof(own), "%d\n", (int)getpid());
    if (read_pidfile(path, &text) && /* a full disk leaves it empty */
        (text.size == 0 || bytes_equal(buf_bytes(&text), bytes_from_string(own))))
        unlink(path);
    buf_clear(&text);
}

/* A node without its pid file serves all the same, as Redis does. */
static void write_pidfile(struct server *s)
{
    const char *path = s->config.pidfile;
    if (*path == '\0')
        return;
    if (holds_more_than_a_pid(path)) {
        log_warn("server", "cannot write the pidfile", "path=%s error=\"%s\"", path,
                 "the file holds something else than a pid, and is kept");
        return;
    }
    FILE *f = fopen(path, "we");
    bool is_written = f != NULL && fprintf(f, "%d\n", (int)getpid()) > 0;
    is_written = f != NULL && fclose(f) == 0 && is_written;
    s->has_pidfile = f != NULL;
    if (!is_written)
        log_warn("server", "cannot write the pidfile", "path=%s error=\"%s\"", path,
                 strerror(errno));
}

enum status server_open(struct server *s, struct error *e)
{
    server_init(s);
    heed_hangups();
    service_open(&s->service);
    enum status status = share_descriptors(s, e);
    if (status == STATUS_OK)
        status = loop_new(&s->loop, e);
    if (status != STATUS_OK)
        return status;
    run_open(s);
    s->io = io_threads_new(s->loop, conn_socket_hear);
    status = tls_reload_open(s, e);
    if (status == STATUS_OK)
        status = listener_open(s, &s->listener, e);
    if (status != STATUS_OK)
        return status;
    const struct node_options options = {&s->config, s->loop, &server_shard_host, s,
                                         s->certificates, s->descriptors.log_files,
                                         s->descriptors.state_files};
    status = node_open(&options, &s->node, e);
    if (status != STATUS_OK)
        return status;
    s->shard = node_shard(s->node);
    write_pidfile(s);
    return STATUS_OK;
}

void server_shared_id(const struct server *s, char id[static SHARED_ID_SIZE])
{
    uint8_t name[8];
    put_le64(name, log_identity_name(node_identity(s->node)));
    sha1_hex(bytes_of(name, sizeof(name)), id);
}

void server_close(struct server *s)
{
    follow_close(s);
    migrate_close(s);
    run_close(s);
    conns_close(s);
    io_threads_free(s->io);
    listener_close(s->listener);
    node_close(s->node);
    tls_reload_close(s);
    pending_close(s);
    loop_free(s->loop);
    service_close(&s->service);
    server_clear(s);
    if (s->has_pidfile)
        remove_pidfile(s->config.pidfile);
}

/* --- a turn ----------------------------------------------------------------------------------- */

#define FOUNDING_LATE_US UINT64_C(3000000)

static void propose_users(struct server *s)
{
    struct buf command = {0};
    for (size_t i = 0; i < s->config.user_count; i++) {
        buf_reset(&command);
        config_user_command(&s->config, i, &command);
        const size_t most = command.size / sizeof(uint32_t); /* each word has its size */
        struct bytes *words = xcalloc(most, sizeof(*words));
        const size_t count = config_words(buf_bytes(&command), words, most);
        const struct request request = {.kind = REQ_COMMAND, .user = ACL_NODE_USER, .args = words,
                                        .arg_count = (uint32_t)count};
        shard_write_own(s->shard, &request);
        free(words);
    }
    buf_clear(&command);
}

/* The file's replicated settings and users are the first thing that a new cluster agrees on. */
static void propose_initial(struct server *s)
{
    s->initial_sent = true;
    s->founding_late_us = s->now_us + FOUNDING_LATE_US;
    const struct config *config = &s->config;
    if (!node_is_new(s->node))
        return;
    for (size_t i = 0; i < config->initial_count; i++) {
        char kept[SECRETS_KEPT_SIZE];
        const struct bytes name = bytes_from_string(config->initial[i].name);
        const struct bytes value = bytes_from_string(config->initial[i].value);
        const uint32_t level = machine_level(shard_machine(s->shard));
        const struct bytes args[] = {
            name, level < FEATURE_LEVEL_PASSWORD_HASHED ? value : secrets_kept(name, value, kept)};
        const struct request request = {.kind = REQ_SETTING, .args = args, .arg_count = 2};
        shard_write_own(s->shard, &request);
    }
    propose_users(s);
}

static void print_value(const struct setting *setting, struct bytes value, struct buf *to)
{
    struct settings parsed;
    settings_init(&parsed);
    if (setting->parse(value, (char *)&parsed + setting->field))
        setting->print((const char *)&parsed + setting->field, to);
}

/* "1gb" is 1073741824. */
static bool means_the_same(const struct setting *setting, struct bytes a, struct bytes b)
{
    struct buf texts[2] = {{0}, {0}};
    char kept[2][SECRETS_KEPT_SIZE];
    const struct bytes name = bytes_from_string(setting->name);
    print_value(setting, secrets_kept(name, a, kept[0]), &texts[0]);
    print_value(setting, secrets_kept(name, b, kept[1]), &texts[1]);
    const bool is_same = bytes_equal(buf_bytes(&texts[0]), buf_bytes(&texts[1]));
    buf_clear(&texts[0]);
    buf_clear(&texts[1]);
    return is_same;
}

/* Whether the setting is in force as the file has it. */
static bool setting_is_in(const struct server *s, size_t i)
{
    const struct config *config = &s->config;
    const struct config_initial *initial = &config->initial[i];
    const struct setting *setting = setting_find(bytes_from_string(initial->name));
    struct bytes value;
    if (!keyspace_setting(shard_keyspace(s->shard), initial->name, &value))
        value = bytes_from_string(setting->default_value);
    return means_the_same(setting, value, bytes_from_string(initial->value));
}

static bool founding_lacks(const struct server *s, struct bytes *name)
{
    for (size_t i = 0; i < s->config.initial_count; i++) {
        *name = bytes_from_string(s->config.initial[i].name);
        if (!setting_is_in(s, i))
            return true;
    }
    return !config_users_are_in(&s->config, s->acl, name);
}

/* Before that no client is let in: a password is among them, and users. */
static bool initial_applied(struct server *s)
{
    struct bytes name;
    if (!node_is_new(s->node) || !founding_lacks(s, &name))
        return true;
    if (s->now_us < s->founding_late_us)
        return false;
    s->founding_late_us = UINT64_MAX;
    log_error("server", "no client is served until a setting or user of the file is in force",
              "name=\"%.*s\" limits=\"%d users with %zu bytes of rules each, no blank in a name; "
              "databases can only grow\"",
              (int)MIN(name.size, 100), (const char *)name.data, ACL_USERS_MAX,
              ACL_USER_BYTES_MAX);
    return false;
}

/* What the file says and the cluster has otherwise: the cluster counts. */
static void tell_differences(const struct server *s)
{
    struct bytes name;
    for (size_t i = 0; i < s->config.initial_count; i++)
        if (!setting_is_in(s, i))
            log_warn("server", "the file has another value than the cluster, whose value counts",
                     "name=%s change=\"CONFIG SET on any node\"", s->config.initial[i].name);
    if (!config_users_are_in(&s->config, s->acl, &name))
        log_warn("server", "the file has other users than the cluster, whose users count",
                 "user=%.*s change=\"ACL SETUSER on any node\"", (int)MIN(name.size, 100),
                 (const char *)name.data);
}

/* What Redis's rdb_changes_since_last_save would count: commands not in a flush yet. */
static void look_at_flushes(struct server *s, const struct shard_status *before)
{
    if (s->status.flushes != before->flushes)
        s->changes.saved = s->changes.cut;
    if (s->status.flush_running && !before->flush_running)
        s->changes.cut = s->changes.all;
}

static void look_at_shard(struct server *s)
{
    struct shard_status *status = &s->status;
    const struct shard_status before = *status;
    shard_status(s->shard, status);
    look_at_flushes(s, &before);
    if (before.leader != 0)
        s->led_us = s->now_us;
    if (status->installs != before.installs) {
        key_changes_note_all(&s->key_changes);
        tracking_flushed(s); /* nobody knows what has changed */
    }
    s->settings = machine_settings(shard_machine(s->shard));
    s->acl = machine_acl(shard_machine(s->shard));
    server_acl_turn(s);
    sentinel_turn(s);
    if (status->ready && !s->initial_sent)
        propose_initial(s);
    if (status->ready && !s->is_ready && initial_applied(s)) {
        node_founded(s->node);
        s->is_ready = true;
        log_info("server", "ready", "node=%llu leader=%llu applied=%llu",
                 (unsigned long long)node_id(s->node), (unsigned long long)status->leader,
                 (unsigned long long)status->applied_index);
        tell_differences(s);
        conns_resume(s);
    }
    shed_turn(s);
    if (status->room != before.room && refusal_room(s) != NULL)
        conns_resume(s); /* who waits for room is refused, too */
    if (before.is_relay_jammed && !status->is_relay_jammed)
        conns_resume(s);
}

static void note_shard_latencies(struct server *s)
{
    static const struct {
        enum latency_event event;
        enum phase phase;
    } phases[] = {{LATENCY_WRITE_QUEUE, PHASE_QUEUE},
                  {LATENCY_WRITE_REPLICATE, PHASE_REPLICATE},
                  {LATENCY_WRITE_APPLY, PHASE_APPLY}};
    server_note_latency(s, LATENCY_EXPIRE_CYCLE, shard_take_expiry_us(s->shard));
    for (size_t i = 0; i < ARRAY_COUNT(phases); i++)
        server_note_latency(s, phases[i].event, shard_take_phase_us(s->shard, phases[i].phase));
}

static void cron(struct server *s)
{
    if (s->now_us < s->next_cron_us)
        return;
    s->next_cron_us = s->now_us + CRON_US;
    const bool was_hung_up = atomic_exchange(&is_hung_up, false);
    if (was_hung_up)
        log_info("server", "the log's file is opened anew", "signal=SIGHUP");
    tls_reload_turn(s, was_hung_up);
    ticks_calibrate();
    server_settings_changed(s); /* the rate of ticks is known better */
    stats_sample(&s->stats, s->now_us);
    listener_resume(s->listener);
    conns_cron(s);
    server_look_at_scripts(s);
    const struct node_latencies took = node_take_latencies(s->node);
    server_note_latency(s, LATENCY_FSYNC, took.sync_us);
    server_note_latency(s, LATENCY_CONSENSUS_LOOP, took.turn_us);
    if (s->shard != NULL) {
        note_shard_latencies(s);
        uses_cron(s);
        keyspace_count_sizes(shard_keyspace(s->shard), SIZES_PER_CRON);
    }
    pending_cron(s);
    pubsub_cron(s);
    tracking_cron(s);
    hotkeys_cron(s);
    server_shared_id(s, s->shared_id);
    follow_cron(s);
    migrate_cron(s);
    service_turn(&s->service, s);
}

uint64_t server_turn(struct server *s)
{
    const uint64_t began_us = clock_boot_us(); /* a busy script moves now_us on */
    s->now_us = began_us;
    s->now_ms = clock_wall_ms();
    pause_turn(s);
    cron(s);
    node_run_workers(s->node);
    if (s->shard == NULL)
        s->shard = node_shard(s->node);
    if (s->guest.turn != NULL)
        s->guest.turn(s, s->guest.context);
    intake_turn(s);
    bool busy = conns_turn(s);
    listener_turn(s->listener);
    uint64_t due_us = s->next_cron_us;
    pubsub_tell(s);
    http_book_tell(s);
    if (s->shard != NULL) {
        due_us = MIN(due_us, shard_turn(s->shard));
        look_at_shard(s);
        due_us = MIN(due_us, feeds_turn(s));
    }
    const bool held_reads = s->outlet_pace.state == OUTLET_HOLDS; /* which due_us leaves out */
    confirms_turn(s);
    due_us = MIN(due_us, pending_turn(s));
    due_us = MIN(due_us, client_questions_turn(s));
    due_us = MIN(due_us, pause_due_us(s));
    if (!queue_is_empty(&s->ready) || lines_next(s) != NULL) { /* the shard has made room */
        conns_turn(s);
        busy = true; /* what came of it is the shard's next turn */
    }
    tracking_turn(s);
    conns_flush(s);
    conns_reap(s);
    busy = busy || (held_reads && s->outlet_pace.state != OUTLET_HOLDS);
    busy = conns_leave(s) || busy;
    busy = pubsub_sweep(&s->pubsub) || busy;
    busy = litter_turn(&s->litter) || busy;
    arena_reset(&s->arena);
    const uint64_t took_us = clock_boot_us() - began_us;
    s->stats.turns++;
    s->stats.turn_us += took_us;
    server_note_latency(s, LATENCY_DATA_LOOP, took_us);
    return busy || !queue_is_empty(&s->ready) ? 0 : due_us;
}
