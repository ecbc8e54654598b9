/* local_tracking.c -- CLIENT TRACKING, CACHING, TRACKINGINFO, GETREDIR. */

#include <stdlib.h>

#include "base/panic.h"
#include "server/local.h"

/* --- TRACKING --------------------------------------------------------------------------------- */

static bool parse_redirect(struct server *s, struct exec *x, uint32_t i,
                           struct tracking_options *options)
{
    int64_t id;
    if (options->redirect != 0) {
        reply_error(x, "ERR A client can only redirect to a single other client");
        return false;
    }
    if (!arg_int64(x, i, &id))
        return false;
    if (conn_by_id(s, (uint64_t)id) == NULL) {
        reply_error(x, "ERR The client ID you want redirect to does not exist");
        return false;
    }
    options->redirect = (uint64_t)id;
    return true;
}

static bool parse_options(struct server *s, struct exec *x, struct tracking_options *options)
{
    struct bytes *prefixes = arena_alloc(x->arena, x->arg_count * sizeof(*prefixes));
    options->prefixes = prefixes;
    for (uint32_t i = 3; i < x->arg_count; i++) {
        const bool has_value = i + 1 < x->arg_count;
        if (arg_is(x, i, "redirect") && has_value) {
            if (!parse_redirect(s, x, ++i, options))
                return false;
        } else if (arg_is(x, i, "bcast")) {
            options->is_bcast = true;
        } else if (arg_is(x, i, "optin")) {
            options->is_optin = true;
        } else if (arg_is(x, i, "optout")) {
            options->is_optout = true;
        } else if (arg_is(x, i, "noloop")) {
            options->is_noloop = true;
        } else if (arg_is(x, i, "prefix") && has_value) {
            prefixes[options->prefix_count++] = x->args[++i];
        } else {
            reply_syntax_error(x);
            return false;
        }
    }
    return true;
}

/* What does not go together, among the options or with what is on already; NULL: all does. */
static const char *contradiction(const struct tracker *t, const struct tracking_options *o)
{
    if (!o->is_bcast && o->prefix_count > 0)
        return "ERR PREFIX option requires BCAST mode to be enabled";
    if (t->is_on && t->is_bcast != o->is_bcast)
        return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, "
               "and then re-enabling it with a different mode.";
    if (o->is_bcast && (o->is_optin || o->is_optout))
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    if (o->is_optin && o->is_optout)
        return "ERR You can't specify both OPTIN mode and OPTOUT mode";
    if ((o->is_optin && t->is_optout) || (o->is_optout && t->is_optin))
        return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, "
               "and then re-enabling it with a different mode.";
    return NULL;
}

static void refuse_prefix(struct exec *x, struct bytes prefix, const char *with, struct bytes other)
{
    reply_errorf(x, "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single "
                    "client must not overlap.", (int)MIN(prefix.size, 128),
                 (const char *)prefix.data, with, (int)MIN(other.size, 128),
                 other.size == 0 ? "" : (const char *)other.data);
}

struct placed_prefix {
    struct bytes text;
    size_t place;
};

static int compare_prefixes(const void *a, const void *b)
{
    const struct placed_prefix *left = a, *right = b;
    return bytes_compare(left->text, right->text);
}

/* The first of o's prefixes that overlaps another, or one of own; if none does, its last. */
static size_t first_overlap(const struct tracking_options *o, const struct bytes *own,
                            size_t own_count)
{
    const size_t given = o->prefix_count, count = given + own_count;
    struct placed_prefix *all = xmalloc(count * sizeof(*all));
    for (size_t i = 0; i < count; i++)
        all[i] = (struct placed_prefix){i < given ? o->prefixes[i] : own[i - given], i};
    qsort(all, count, sizeof(*all), compare_prefixes); /* each is followed by its extensions */
    size_t first = given - 1;
    for (size_t i = 1, root = 0; i < count; i++)
        if (bytes_has_prefix(all[i].text, all[root].text))
            first = MIN(first, MIN(all[i].place, all[root].place));
        else
            root = i;
    free(all);
    return first;
}

/* False: it has replied. */
static bool is_apart(struct exec *x, struct bytes prefix, const char *with,
                     const struct bytes *others, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_has_prefix(prefix, others[i]) || bytes_has_prefix(others[i], prefix)) {
            refuse_prefix(x, prefix, with, others[i]);
            return false;
        }
    return true;
}

static bool prefixes_are_apart(const struct conn *c, struct exec *x,
                               const struct tracking_options *o)
{
    if (o->prefix_count == 0)
        return true;
    size_t count;
    struct bytes *own = tracking_prefixes(c, &count);
    const size_t i = o->prefix_count == 1 ? 0 : first_overlap(o, own, count);
    const struct bytes *suspect = &o->prefixes[i];
    const bool are_apart =
        is_apart(x, *suspect, "an existing", own, count) &&
        is_apart(x, *suspect, "another provided", suspect + 1, o->prefix_count - i - 1);
    free(own);
    return are_apart;
}

/* Whether CLIENT CACHING was said. Inside EXEC that is for the rest of it, and for nothing else. */
static bool *caching_of(struct conn *c, const struct exec *x)
{
    return x->in_exec && c->replying != NULL ? &c->replying->caching : &c->tracker.caching;
}

void client_tracking(struct server *s, struct conn *c, struct exec *x)
{
    struct tracking_options options = {0};
    if (!parse_options(s, x, &options))
        return;
    if (arg_is(x, 2, "off")) {
        tracking_off(c);
        *caching_of(c, x) = false;
        reply_ok(x);
        return;
    }
    if (!arg_is(x, 2, "on")) {
        reply_syntax_error(x);
        return;
    }
    const char *error = contradiction(&c->tracker, &options);
    if (error != NULL) {
        reply_error(x, error);
        return;
    }
    if (options.is_bcast && !prefixes_are_apart(c, x, &options))
        return;
    if (tracking_on(c, &options))
        reply_ok(x);
    else
        reply_errorf(x, "ERR too many prefixes: at most %d of all clients of a node",
                     TRACKING_PREFIXES_MAX);
}

void client_caching(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    const struct tracker *t = &c->tracker;
    if (!t->is_on) {
        reply_error(x, "ERR CLIENT CACHING can be called only when the client is in tracking mode "
                       "with OPTIN or OPTOUT mode enabled");
    } else if (arg_is(x, 2, "yes") && !t->is_optin) {
        reply_error(x, "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN "
                       "mode.");
    } else if (arg_is(x, 2, "no") && !t->is_optout) {
        reply_error(x, "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT "
                       "mode.");
    } else if (!arg_is(x, 2, "yes") && !arg_is(x, 2, "no")) {
        reply_syntax_error(x);
    } else {
        *caching_of(c, x) = true;
        reply_ok(x);
    }
}

/* --- what is on ------------------------------------------------------------------------------- */

static int64_t redirection(const struct conn *c)
{
    return c->tracker.is_on ? (int64_t)c->tracker.redirect : -1;
}

void client_getredir(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    reply_int64(x, redirection(c));
}

void client_trackinginfo(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    const struct tracker *t = &c->tracker;
    const bool caching = *caching_of(c, x);
    const struct {
        bool is_set;
        const char *name;
    } flags[] = {
        {t->is_on, "on"}, {!t->is_on, "off"}, {t->is_bcast, "bcast"}, {t->is_optin, "optin"},
        {t->is_optin && caching, "caching-yes"}, {t->is_optout, "optout"},
        {t->is_optout && caching, "caching-no"}, {t->is_noloop, "noloop"},
        {t->is_broken, "broken_redirect"},
    };
    size_t count = 0;
    reply_map(x, 3);
    reply_bulk_string(x, "flags");
    size_t begun = reply_array_begin(x);
    for (size_t i = 0; i < ARRAY_COUNT(flags); i++) {
        if (!flags[i].is_set)
            continue;
        reply_bulk_string(x, flags[i].name);
        count++;
    }
    reply_set_end(x, begun, count);
    reply_bulk_string(x, "redirect");
    reply_int64(x, redirection(c));
    reply_bulk_string(x, "prefixes");
    struct bytes *prefixes = tracking_prefixes(c, &count);
    reply_array(x, count);
    for (size_t i = 0; i < count; i++)
        reply_bulk(x, prefixes[i]);
    free(prefixes);
}
