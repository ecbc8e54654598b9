#include "server/tls_reload.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "server/node.h"
#include "server/server.h"

#define US_PER_S 1000000

struct tls_reload {
    struct job job; /* first */
    struct server *server;
    uint64_t looked_us; /* boot */
    uint64_t version; /* of the settings */
    char refusal[ERROR_TEXT_MAX];
    /* of the job: */
    bool is_running, at_once, reads_all; /* at_once: asked for; reads_all: by this job */
    struct config *config; /* its tls settings, in memory of their own */
    uint64_t job_version;
    bool was_refused;
    uint64_t seen, in_use; /* marks of the files: at the last look; of the set */
    struct certificate_set *read; /* NULL: nothing new, or an error */
    enum status status;
    struct error error;
};

/* --- settings --------------------------------------------------------------------------------- */

static bool is_tls(const struct config_row *row)
{
    const size_t begin = offsetof(struct config, tls);
    return !(row->flags & (CONFIG_REMEMBERED | CONFIG_ALIAS)) && row->field >= begin &&
           row->field < begin + sizeof(struct tls_options);
}

/* Of these settings the tls-* alone; to be freed by free_copy(). */
static struct config *copy_tls(const struct config *config)
{
    struct config *copy = xcalloc(1, sizeof(*copy));
    const struct config_row *row;
    for (size_t i = 0; (row = config_row_at(i)) != NULL; i++)
        if (is_tls(row))
            config_assign(copy, row, bytes_from_string(config_text(config, row)));
    return copy;
}

static void free_copy(struct config *copy)
{
    config_clear(copy);
    free(copy);
}

static bool has_tls(const struct server *s, const struct tls_change *changes, size_t count)
{
    for (size_t i = 0; i < count && s->certificates != NULL; i++)
        if (is_tls(changes[i].row))
            return true;
    return false;
}

enum status tls_reload_check(const struct server *s, const struct tls_change *changes,
                             size_t count, struct error *e)
{
    if (!has_tls(s, changes, count))
        return STATUS_OK;
    struct config *next = copy_tls(&s->config);
    for (size_t i = 0; i < count; i++)
        if (is_tls(changes[i].row))
            config_assign(next, changes[i].row, changes[i].value);
    const enum status status = certificates_check(&next->tls, e);
    free_copy(next);
    return status;
}

/* --- a new set -------------------------------------------------------------------------------- */

static void use(struct server *s, struct certificate_set *set)
{
    struct certificate_facts facts;
    certificates_use(s->certificates, set);
    s->tls_reload->refusal[0] = '\0';
    certificates_facts(s->certificates, &facts);
    log_info("server", "certificates loaded", "cert=%s serial=%s days_left=%lld",
             s->config.tls.cert_file, facts.server.serial,
             (long long)(facts.server.until_s - (int64_t)(clock_wall_ms() / 1000)) / 86400);
}

static void refuse(struct server *s, const struct error *e)
{
    snprintf(s->tls_reload->refusal, sizeof(s->tls_reload->refusal), "%s", e->text);
    log_error("server", "the certificates in use stay", "why=\"%s\"", e->text);
}

static void reload_now(struct server *s)
{
    struct certificate_set *set;
    struct error e;
    if (certificates_read(&s->config.tls, &set, &e) == STATUS_OK)
        use(s, set);
    else
        refuse(s, &e);
}

void tls_reload_changed(struct server *s, const struct tls_change *changes, size_t count)
{
    if (!has_tls(s, changes, count))
        return;
    s->tls_reload->version++;
    reload_now(s);
}

/* --- files that change ------------------------------------------------------------------------ */

/* In a worker's thread. Files that are being replaced change once more: so they are read when two
 * looks have seen the same. Refused ones are read again and again: their rights, a date that has
 * come or a disk that works again do not show in the mark. */
static void look(struct job *job)
{
    struct tls_reload *r = (struct tls_reload *)job;
    const struct tls_options *options = &r->config->tls;
    const uint64_t mark = certificates_mark(options);
    const bool is_still = mark == r->seen;
    r->seen = mark;
    r->read = NULL;
    r->status = STATUS_OK;
    if (!r->reads_all && (!is_still || (mark == r->in_use && !r->was_refused)))
        return;
    r->status = certificates_read(options, &r->read, &r->error);
}

static void looked(struct job *job)
{
    struct tls_reload *r = (struct tls_reload *)job;
    r->is_running = false;
    free_copy(r->config);
    r->config = NULL;
    if (r->job_version != r->version)
        certificate_set_free(r->read); /* CONFIG SET was faster */
    else if (r->read != NULL)
        use(r->server, r->read);
    else if (r->status != STATUS_OK && (r->reads_all || strcmp(r->refusal, r->error.text) != 0))
        refuse(r->server, &r->error);
    r->read = NULL;
}

void tls_reload_turn(struct server *s, bool at_once)
{
    struct tls_reload *r = s->tls_reload;
    if (r == NULL)
        return;
    r->at_once |= at_once;
    const uint64_t every_us = (uint64_t)s->config.tls_reload_interval_s * US_PER_S;
    const bool is_due = every_us > 0 && s->now_us >= r->looked_us + every_us;
    if (r->is_running || (!is_due && !r->at_once))
        return;
    struct certificate_facts facts;
    certificates_facts(s->certificates, &facts);
    r->in_use = facts.mark;
    r->was_refused = r->refusal[0] != '\0';
    r->looked_us = s->now_us;
    r->is_running = true;
    r->reads_all = r->at_once;
    r->at_once = false;
    r->job_version = r->version;
    r->config = copy_tls(&s->config);
    const struct workers_port workers = node_workers(s->node);
    workers.submit(workers.context, WORKER_LOOK, &r->job);
}

const char *tls_reload_refusal(const struct server *s)
{
    return s->tls_reload == NULL ? "" : s->tls_reload->refusal;
}

/* --- life ------------------------------------------------------------------------------------- */

enum status tls_reload_open(struct server *s, struct error *e)
{
    struct certificate_set *set;
    if (!config_wants_tls(&s->config))
        return STATUS_OK;
    const enum status status = certificates_read(&s->config.tls, &set, e);
    if (status != STATUS_OK)
        return status;
    s->certificates = certificates_new();
    s->tls_reload = xcalloc(1, sizeof(*s->tls_reload));
    s->tls_reload->server = s;
    s->tls_reload->job = (struct job){.work = look, .done = looked};
    use(s, set);
    return STATUS_OK;
}

void tls_reload_close(struct server *s)
{
    struct tls_reload *r = s->tls_reload;
    if (r == NULL)
        return;
    if (r->config != NULL)
        free_copy(r->config);
    certificate_set_free(r->read);
    free(r);
    certificates_free(s->certificates);
    s->tls_reload = NULL;
    s->certificates = NULL;
}
