/* local_hot_keys.c -- HOTKEYS: the keys that take most of this node's time and traffic. */

#include <stdlib.h>
#include <sys/resource.h>

#include "base/clock.h"
#include "base/panic.h"
#include "server/local.h"

/* --- START ------------------------------------------------------------------------------------ */

#define COUNT_DEFAULT 10
#define DURATION_MAX_S 1000000

struct start {
    struct hot_options options;
    int64_t count, duration_s;
};

/* METRICS count [CPU] [NET]; *i behind them. */
static const char *take_metrics(const struct exec *x, uint32_t *i, struct start *start)
{
    static const char *const names[HOT_METRICS] = {[HOT_CPU] = "cpu", [HOT_NET] = "net"};
    int64_t wanted;
    if (*i + 1 >= x->arg_count || !arg_is(x, *i, "metrics"))
        return "ERR METRICS parameter is required";
    if (!bytes_to_int64(x->args[*i + 1], &wanted) || wanted <= 0 || wanted > HOT_METRICS)
        return "ERR METRICS count must be > 0 and <= 2";
    const uint32_t first = *i + 2;
    for (*i = first; *i < x->arg_count && *i < first + (uint32_t)wanted; (*i)++) {
        int metric = 0;
        while (metric < HOT_METRICS && !arg_is(x, *i, names[metric]))
            metric++;
        if (metric == HOT_METRICS)
            break;
        if (start->options.has[metric])
            return metric == HOT_CPU ? "ERR METRICS CPU defined more than once!"
                                     : "ERR METRICS NET defined more than once!";
        start->options.has[metric] = true;
    }
    if (*i == first && *i < x->arg_count)
        return "ERR METRICS no valid metrics passed. Supported: CPU|NET";
    return *i == first + (uint32_t)wanted
               ? NULL : "ERR METRICS count does not match number of metric types provided";
}

/* SLOTS count slot ...; *i at the last of them. */
static const char *take_slots(const struct server *s, const struct exec *x, uint32_t *i,
                              struct start *start)
{
    int64_t count, slot;
    if (!s->config.cluster_enabled)
        return "ERR SLOTS parameter cannot be used in non-cluster mode";
    if (!bytes_to_int64(x->args[*i + 1], &count) || count <= 0 || count > KEYSPACE_SLOTS)
        return "ERR SLOTS count must be > 0 and <= 16384";
    if (count > x->arg_count - *i - 2)
        return "ERR not enough slot numbers provided";
    free(start->options.slots);
    start->options.slots = xcalloc(KEYSPACE_SLOTS / 64, sizeof(uint64_t));
    (*i)++;
    for (int64_t n = 0; n < count; n++) {
        if (!bytes_to_int64(x->args[++*i], &slot) || slot < 0 || slot >= KEYSPACE_SLOTS)
            return "ERR Invalid or out of range slot";
        const uint64_t bit = (uint64_t)1 << slot % 64;
        if (start->options.slots[slot / 64] & bit)
            return "ERR duplicate slot number";
        start->options.slots[slot / 64] |= bit;
    }
    return NULL;
}

static const char *take_number(const struct exec *x, uint32_t n, int64_t max, int64_t *number,
                               const char *error)
{
    return bytes_to_int64(x->args[n], number) && *number > 0 && *number <= max ? NULL : error;
}

static const char *take_options(const struct server *s, const struct exec *x, struct start *start)
{
    uint32_t i = 2;
    const char *error = take_metrics(x, &i, start);
    for (; i < x->arg_count && error == NULL; i++) {
        int64_t sample;
        if (i + 1 == x->arg_count) {
            error = "ERR syntax error";
        } else if (arg_is(x, i, "count")) {
            error = take_number(x, ++i, HOT_LIST_MAX, &start->count,
                                "ERR COUNT must be between 1 and 64");
        } else if (arg_is(x, i, "duration")) {
            error = take_number(x, ++i, DURATION_MAX_S, &start->duration_s,
                                "ERR DURATION must be between 1 and 1000000");
        } else if (arg_is(x, i, "sample")) {
            error = take_number(x, ++i, INT32_MAX, &sample, "ERR SAMPLE ratio must be positive");
            start->options.sample = error == NULL ? (uint32_t)sample : 1;
        } else if (arg_is(x, i, "slots")) {
            error = take_slots(s, x, &i, start);
        } else {
            error = "ERR syntax error";
        }
    }
    return error;
}

static uint64_t cpu_ms(const struct timeval *time)
{
    return (uint64_t)time->tv_sec * 1000 + (uint64_t)time->tv_usec / 1000;
}

/* Of the whole process, until now or the session's end. */
static void take_totals(const struct server *s, struct hot_totals *totals)
{
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage) != 0)
        memset(&usage, 0, sizeof(usage));
    totals->at_ms = s->now_ms;
    totals->user_ms = cpu_ms(&usage.ru_utime);
    totals->system_ms = cpu_ms(&usage.ru_stime);
    totals->net_bytes = s->stats.input_bytes + s->stats.output_bytes;
}

static void end_session(struct server *s)
{
    take_totals(s, &s->hot_ended);
    hot_keys_end(&s->hot_keys, HOT_ASKED);
    s->hot_is_running = false;
}

void hotkeys_cron(struct server *s)
{
    if (s->hot_is_running && s->now_us >= s->hot_keys.sessions[HOT_ASKED].options.until_us)
        end_session(s);
}

static bool is_running(struct server *s)
{
    hotkeys_cron(s);
    return s->hot_is_running;
}

void hotkeys_start(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct start start = {.options = {.sample = 1, .until_us = UINT64_MAX},
                          .count = COUNT_DEFAULT};
    const char *error = take_options(s, x, &start);
    if (error == NULL && is_running(s))
        error = "ERR hotkey tracking session already in progress";
    if (error != NULL) {
        free(start.options.slots);
        reply_error(x, error);
        return;
    }
    if (start.duration_s > 0)
        start.options.until_us = s->now_us + (uint64_t)start.duration_s * 1000000;
    hot_keys_begin(&s->hot_keys, HOT_ASKED, &start.options);
    s->hot_count = (uint32_t)start.count;
    s->hot_is_running = true;
    take_totals(s, &s->hot_begun);
    reply_ok(x);
}

void hotkeys_stop(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    if (!is_running(s)) {
        reply_null(x);
        return;
    }
    end_session(s);
    reply_ok(x);
}

void hotkeys_reset(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    if (is_running(s)) {
        reply_error(x, "ERR hotkey tracking session in progress, stop tracking first");
        return;
    }
    hot_keys_forget(&s->hot_keys, HOT_ASKED);
    reply_ok(x);
}

/* --- GET -------------------------------------------------------------------------------------- */

static void reply_field(struct exec *x, const char *name, uint64_t value, size_t *fields)
{
    reply_bulk_string(x, name);
    reply_int64(x, (int64_t)value);
    (*fields)++;
}

static bool has_slot(const struct hot_options *o, uint32_t slot)
{
    return slot < KEYSPACE_SLOTS && (o->slots == NULL || (o->slots[slot / 64] >> slot % 64 & 1));
}

/* Each row of neighbours as its first and last; one alone as itself. */
static void reply_slots(struct exec *x, const struct hot_options *o)
{
    size_t ranges = 0;
    const size_t begun = reply_array_begin(x);
    for (uint32_t slot = 0; slot < KEYSPACE_SLOTS; slot++) {
        const uint32_t first = slot;
        if (!has_slot(o, slot))
            continue;
        while (has_slot(o, slot + 1))
            slot++;
        reply_array(x, slot > first ? 2 : 1);
        reply_int64(x, first);
        if (slot > first)
            reply_int64(x, slot);
        ranges++;
    }
    reply_array_end(x, begun, ranges);
}

/* As it is told: microseconds, bytes. */
static uint64_t told(enum hot_metric metric, uint64_t amount)
{
    return metric == HOT_CPU ? ticks_to_us(amount) : amount;
}

static void reply_sums(struct exec *x, const struct hot_session *session, size_t *fields)
{
    static const char *const names[HOT_METRICS][3] = {
        {"sampled-commands-selected-slots-us", "all-commands-selected-slots-us",
         "all-commands-all-slots-us"},
        {"net-bytes-sampled-commands-selected-slots", "net-bytes-all-commands-selected-slots",
         "net-bytes-all-commands-all-slots"},
    };
    for (int metric = 0; metric < HOT_METRICS; metric++) {
        if (session->options.slots != NULL && session->options.sample > 1)
            reply_field(x, names[metric][0],
                        told((enum hot_metric)metric, session->sampled[metric]), fields);
        if (session->options.slots != NULL)
            reply_field(x, names[metric][1],
                        told((enum hot_metric)metric, session->of_slots[metric]), fields);
        reply_field(x, names[metric][2], told((enum hot_metric)metric, session->all[metric]),
                    fields);
    }
}

static void reply_keys(struct exec *x, const struct server *s, enum hot_metric metric,
                       size_t *fields)
{
    static const char *const names[HOT_METRICS] = {"by-cpu-time-us", "by-net-bytes"};
    const struct hot_session *session = &s->hot_keys.sessions[HOT_ASKED];
    const struct hot_key *keys[HOT_LIST_MAX];
    if (!session->options.has[metric])
        return;
    const uint32_t count = hot_keys_list(session, metric, keys, s->hot_count);
    reply_bulk_string(x, names[metric]);
    reply_array(x, 2 * (size_t)count);
    for (uint32_t i = 0; i < count; i++) {
        reply_bulk(x, bytes_of(keys[i]->name, keys[i]->size));
        reply_int64(x, (int64_t)told(metric, keys[i]->seen));
    }
    (*fields)++;
}

void hotkeys_get(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    const bool is_on = is_running(s);
    const struct hot_session *session = &s->hot_keys.sessions[HOT_ASKED];
    const struct hot_options *o = &session->options;
    const struct hot_totals *begun = &s->hot_begun;
    if (!o->has[HOT_CPU] && !o->has[HOT_NET]) {
        reply_null(x);
        return;
    }
    if (is_on)
        take_totals(s, &s->hot_ended);
    const struct hot_totals *now = &s->hot_ended;
    size_t fields = 1;
    reply_array(x, 1);
    const size_t map = reply_array_begin(x);
    reply_field(x, "tracking-active", is_on, &fields);
    reply_field(x, "sample-ratio", o->sample, &fields);
    reply_bulk_string(x, "selected-slots");
    reply_slots(x, o);
    reply_sums(x, session, &fields);
    reply_field(x, "collection-start-time-unix-ms", begun->at_ms, &fields);
    reply_field(x, "collection-duration-ms", now->at_ms - MIN(now->at_ms, begun->at_ms), &fields);
    if (o->has[HOT_CPU]) {
        reply_field(x, "total-cpu-time-user-ms", now->user_ms - begun->user_ms, &fields);
        reply_field(x, "total-cpu-time-sys-ms", now->system_ms - begun->system_ms, &fields);
    }
    if (o->has[HOT_NET])
        reply_field(x, "total-net-bytes", now->net_bytes - MIN(now->net_bytes, begun->net_bytes),
                    &fields);
    reply_keys(x, s, HOT_CPU, &fields);
    reply_keys(x, s, HOT_NET, &fields);
    reply_map_end(x, map, fields);
}

void hotkeys_help(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    static const char *const lines[] = {
        "START <METRICS count [CPU] [NET]> [COUNT k] [DURATION duration] [SAMPLE ratio] "
        "[SLOTS count slot...]",
        "    Starts hotkeys tracking with specified metrics.",
        "    * METRICS count [CPU] [NET]",
        "        Specify count of metrics and choose amongst:",
        "        - CPU: Track hotkeys by CPU time percentage",
        "        - NET: Track hotkeys by network bytes percentage",
        "    * COUNT k",
        "        Specifies the value of K for the top-K hotkeys tracking. Default: 10",
        "    * DURATION duration",
        "        Specifies tracking duration in seconds. 0 means tracking will continue until "
        "manually stopped. Default: 0",
        "    * SAMPLE ratio",
        "        Keys are tracked with probability 1/ratio. Default: 1 (tracks every key)",
        "    * SLOTS count slot...",
        "        Specify which slots to track keys from. Only available in cluster mode. Default: "
        "empty (track all slots)",
        "STOP",
        "    Stop hotkeys tracking. Results are still available via GET",
        "GET",
        "    Get results from hotkeys tracking.",
        "RESET",
        "    Reset memory used for hotkeys tracking. Tracking must have been stopped.",
        "    Results will no longer be available after this command.",
        NULL,
    };
    reply_help(x, lines);
}
