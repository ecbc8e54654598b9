/* run.c -- see run.h. */

#include "server/run.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "runtime/loop.h"
#include "runtime/stand_in.h"
#include "server/io_threads.h"
#include "server/node.h"
#include "server/server.h"

#define STOP_MAX_US 10000000    /* an orderly end that takes longer is given up */
#define STOP_REPLIES_US 5000000 /* of that time, for late replies */
#define STOP_LOOK_US 10000
#define PATIENCE_US 4000 /* with a sync; one that is done in place usually takes half at most */
#define NAP_PART 3 /* without I/O threads nobody reads during a nap, so the batch waits for that */

/* --- signals and the end ---------------------------------------------------------------------- */

static atomic_int signals_seen;
static struct loop *signal_loop;

static void on_signal(int number)
{
    (void)number;
    if (++signals_seen > 1)
        _exit(1); /* asked twice: at once */
    loop_wake(signal_loop);
}

static void handle_signals(struct server *s)
{
    struct sigaction action = {.sa_handler = on_signal};
    signal_loop = s->loop;
    sigemptyset(&action.sa_mask);
    if (sigaction(SIGTERM, &action, NULL) != 0 || sigaction(SIGINT, &action, NULL) != 0)
        panic("sigaction failed");
    action.sa_handler = SIG_IGN;
    if (sigaction(SIGPIPE, &action, NULL) != 0)
        panic("sigaction failed");
}

void server_stop(struct server *s)
{
    if (s->is_stopping)
        return;
    s->is_stopping = true;
    log_info("server", "stopping", "signals=%d", (int)signals_seen);
    service_stopping(&s->service);
    if (s->shard != NULL)
        shard_stop(s->shard);
    else
        s->has_stopped = true;
}

static bool is_to_end(const struct server *s)
{
    return signals_seen > 0 || node_is_shut_out(s->node);
}

void run_heed_signals(struct server *s)
{
    if (is_to_end(s))
        server_stop(s);
}

/* --- a step ----------------------------------------------------------------------------------- */

static bool clients_only_write(const struct server *s)
{
    return s->now_us >= s->run.asked_us + CONSENSUS_LATELY_US;
}

/* Until when what the I/O threads read can gather; 0: it cannot. */
static uint64_t doze_end_us(const struct server *s)
{
    if (!s->io_load.is_high || s->shard == NULL || !clients_only_write(s))
        return 0;
    const uint64_t end_us = shard_round_end_us(s->shard);
    return end_us > s->now_us ? end_us : 0;
}

/* Until when the loop may wait; 0: something has come. */
static uint64_t server_sleep(struct server *s)
{
    const uint64_t doze_us = doze_end_us(s);
    if (s->shard != NULL)
        shard_listen(s->shard, s->pubsub.subscriptions > 0 || s->tracking.clients > 0 ||
                                   !queue_is_empty(&s->feeds));
    const bool node = node_sleep(s->node);
    const bool guest = s->guest.turn == NULL || s->guest.sleep(s->guest.context);
    const bool io = io_threads_sleep(s->io, doze_us > 0);
    if (!(node && guest && io))
        return 0;
    return doze_us > 0 ? MIN(s->run.due_us, doze_us) : s->run.due_us;
}

static void server_awake(struct server *s)
{
    node_awake(s->node);
    io_threads_awake(s->io);
    if (s->guest.turn != NULL)
        s->guest.awake(s->guest.context);
}

/* Who would wait for a sync of the main thread? Not clients that write: theirs is the next one. */
static bool may_write(const struct server *s)
{
    return s->run.stand_in != NULL && !s->run.is_stood_in && !s->is_stopping &&
           !s->io_load.is_high && queue_is_empty(&s->ready) && clients_only_write(s);
}

/* Would a single voter's sync in place hold anybody up? A lone client waits for it in any case. */
static bool is_needed_meanwhile(const struct server *s)
{
    return s->io_load.is_high || (s->conn_count > 1 && !clients_only_write(s));
}

/* false: it took so long that the stand-in has done steps. */
static bool write_log(struct server *s)
{
    struct run *r = &s->run;
    stand_in_give(r->stand_in, clock_boot_us());
    node_write_log(s->node);
    stand_in_take(r->stand_in);
    const bool was_quick = !r->is_stood_in;
    r->is_stood_in = false;
    return was_quick;
}

/* false: the rest of this step is void, and the next one due at once. */
static bool turn_consensus(struct server *s, bool is_idle)
{
    node_set_busy(s->node, is_needed_meanwhile(s));
    struct consensus_turned turned = node_consensus_turn(s->node, is_idle && may_write(s));
    if (turned.writes && !write_log(s)) {
        s->run.due_us = 0;
        return false;
    }
    if (turned.writes)
        turned = node_consensus_turn(s->node, false);
    s->run.due_us = MIN(s->run.due_us, turned.due_us);
    return true;
}

/* One wait, and a turn of both halves. */
static void step(struct server *s)
{
    struct run *r = &s->run;
    /* A single voter that reads its sockets itself is a sixth slower with naps. */
    if (s->shard != NULL && r->due_us != 0 && (!s->status.is_alone || s->io_load.is_high))
        loop_nap(shard_nap_us(s->shard) / (s->io_load.is_high ? 1 : NAP_PART));
    const uint64_t until_us = server_sleep(s);
    const bool was_busy = until_us != 0 && s->shard != NULL && shard_use_wait(s->shard);
    loop_wait(s->loop, was_busy ? 0 : until_us);
    server_awake(s);
    if (!turn_consensus(s, r->due_us != 0))
        return;
    r->due_us = server_turn(s);
    turn_consensus(s, r->due_us != 0);
}

static void stand_in_step(void *context)
{
    struct server *s = context;
    if (!s->run.is_stood_in)
        s->run.due_us = 0; /* the main thread may have left in the middle of its step */
    s->run.is_stood_in = true;
    if (node_wants_restart(s->node)) {
        loop_nap(STOP_LOOK_US);
        return;
    }
    run_heed_signals(s);
    step(s);
}

/* --- from start to end ------------------------------------------------------------------------ */

void run_open(struct server *s)
{
    if (s->config.loops != 2)
        return;
    s->run.stand_in = stand_in_start(&(struct stand_in_options){.name = "data",
                                                                .loop = s->loop,
                                                                .turn = stand_in_step,
                                                                .context = s,
                                                                .patience_us = PATIENCE_US});
    if (s->run.stand_in == NULL)
        panic("cannot start the thread data: %s", strerror(errno));
}

void run_close(struct server *s)
{
    stand_in_give(s->run.stand_in, UINT64_MAX / 2);
    stand_in_stop(s->run.stand_in);
    s->run.stand_in = NULL;
}

static void announce(const struct server *s)
{
    log_info("server", "listening", "port=%d tls_port=%d peer_port=%u dir=%s", (int)s->config.port,
             (int)s->config.tls_port, node_peer_port(s->node), s->config.dir);
    if (node_id(s->node) == 0)
        log_info("server", "waiting to be introduced to a cluster",
                 "on a member: RAFT ADD <this host>:%u", node_peer_port(s->node));
    else
        log_info("server", "member", "cluster=%016llx node=%llu boot=%llu",
                 (unsigned long long)log_identity_name(node_identity(s->node)),
                 (unsigned long long)node_id(s->node), (unsigned long long)node_boot(s->node));
}

/* A write may have deleted what its reply holds. */
static bool owes_replies(const struct server *s)
{
    for (struct queue_node *n = queue_first(&s->conns); n != NULL; n = queue_next(&s->conns, n))
        if (conn_delays_stop(container_of(n, struct conn, node)))
            return true;
    return io_threads_delay_stop(s->io); /* of connections that are closed */
}

static void end_in_order(struct server *s)
{
    const uint64_t began_us = clock_boot_us(), deadline_us = began_us + STOP_MAX_US;
    server_stop(s);
    while (owes_replies(s) && clock_boot_us() < began_us + STOP_REPLIES_US)
        step(s);
    bool is_flushed = false;
    while (!(s->has_stopped && (is_flushed || s->status.flush_failed)) &&
           clock_boot_us() < deadline_us) {
        s->run.due_us = MIN(s->run.due_us, clock_boot_us() + STOP_LOOK_US);
        step(s);
        is_flushed = s->has_stopped && (s->shard == NULL || shard_flush(s->shard));
    }
    if (!s->has_stopped)
        log_warn("server", "leadership was not handed over in time", "waited_ms=%d",
                 STOP_MAX_US / 1000);
    log_info("server", "stopped", "flushed=%s", is_flushed ? "yes" : "no");
}

void server_run(struct server *s)
{
    server_choose_pages(s->config.disable_thp);
    server_return_large_blocks();
    handle_signals(s);
    announce(s);
    node_start(s->node);
    while (!is_to_end(s) && !s->is_stopping && !node_wants_restart(s->node))
        step(s);
    s->is_shut_out = node_is_shut_out(s->node);
    s->wants_restart = node_wants_restart(s->node);
    if (!s->wants_restart) /* else what it has is worth nothing, or is in the log */
        end_in_order(s);
}
