/* config_paths.c -- see config_paths.h. */

#include "server/config_paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include "base/panic.h"
#include "kv/log_store.h"
#include "kv/place.h"
#include "kv/state_store.h"

struct named_path {
    const char *directive;
    const char *path; /* "": not set */
};

/* Beside LOG_DIR and STATE_DIR. For most of them it is an order that something has the name. */
static const char *const own_files[] = {"log.mark", "apply.mark",    "secret",
                                        "LOCK",     QUARANTINE_FILE, HEAL_FILE,
                                        "healed",   "founding",      COPY_FILE};

/* --- comparing -------------------------------------------------------------------------------- */

/* path lies directly in dir, by the folders themselves when both are there, else by their names. */
static bool lies_in(const char *path, const char *dir, const char **name)
{
    const char *slash = strrchr(path, '/');
    *name = slash == NULL ? path : slash + 1;
    char *parent = xstrdup(slash == NULL ? "." : path);
    if (slash != NULL)
        parent[slash == path ? 1 : slash - path] = '\0';
    struct stat a, b;
    const bool is_same = stat(parent, &a) == 0 && stat(dir, &b) == 0
                             ? a.st_dev == b.st_dev && a.st_ino == b.st_ino
                             : strcmp(parent, dir) == 0;
    free(parent);
    return is_same;
}

/* Devices and pipes hold nothing that could be lost: /dev/null may serve for several. */
static bool is_same_file(const char *one, const char *other)
{
    struct stat a, b;
    return stat(one, &a) == 0 && S_ISREG(a.st_mode) && stat(other, &b) == 0 &&
           a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* As disk_path_below(), of what has this name in dir. */
static const char *below_name(const struct config *c, const char *place, const char *name)
{
    char own[DISK_PATH_MAX];
    return place_in(disk_real(), c->dir, name, own) ? disk_path_below(place, own) : NULL;
}

/* --- the names in dir ------------------------------------------------------------------------- */

static bool is_taken(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(own_files); i++)
        if (strcmp(name, own_files[i]) == 0)
            return true;
    return strcmp(name, LOG_DIR) == 0 || strcmp(name, STATE_DIR) == 0;
}

static enum status name_is_taken(const struct config *c, struct named_path p, const char *name,
                                 struct error *e)
{
    return fail(e, STATUS_INVALID,
                "%s %.200s: the node keeps its own data under '%.40s' in dir (%.150s); choose "
                "another name",
                p.directive, p.path, name, c->dir);
}

/* What the node makes may lie in its directory, but not under a name that it takes there. */
static enum status check_name_is_free(const struct config *c, struct named_path p, struct error *e)
{
    char place[DISK_PATH_MAX], part[DISK_PATH_MAX];
    const char *name;
    if (lies_in(p.path, c->dir, &name) && is_taken(name))
        return name_is_taken(c, p, name, e);
    if (!place_of(disk_real(), p.path, place))
        return STATUS_OK;
    for (size_t i = 0; i < ARRAY_COUNT(own_files); i++)
        if (below_name(c, place, own_files[i]) != NULL)
            return name_is_taken(c, p, own_files[i], e);
    snprintf(part, sizeof(part), "%s.part", c->dbfilename); /* each SAVE removes it */
    return below_name(c, place, part) != NULL ? name_is_taken(c, p, part, e) : STATUS_OK;
}

/* --- the names in stores ---------------------------------------------------------------------- */

/* A look that fails refuses nothing: whoever uses the path will name the cause. */
static enum status check_place_is_safe(const struct config *c, struct named_path p, struct error *e)
{
    char place[DISK_PATH_MAX];
    struct error why;
    if (place_of(disk_real(), p.path, place) &&
        place_refuse_unsafe(disk_real(), c->dir, place, &why) == STATUS_INVALID)
        return fail(e, STATUS_INVALID, "%s: %.450s", p.directive, why.text);
    return STATUS_OK;
}

/* The series then has a backup that is not whole, or the path goes with an old one. */
static void warn_of_series(struct config *c, struct named_path p)
{
    char place[DISK_PATH_MAX];
    struct error why;
    if (place_of(disk_real(), p.path, place) &&
        place_refuse_taken(disk_real(), c->dir, place, &why) == STATUS_INVALID)
        buf_printf(&c->warnings, "%s: %s\n", p.directive, why.text);
}

/* The node leaves it alone there, but the cure for several faults is to remove these folders. */
static void warn_of_archive(struct config *c)
{
    static const char *const stores[] = {STATE_DIR, LOG_DIR};
    char place[DISK_PATH_MAX];
    if (*c->archive_dir == '\0' || !place_of(disk_real(), c->archive_dir, place))
        return;
    for (size_t i = 0; i < ARRAY_COUNT(stores); i++)
        if (below_name(c, place, stores[i]) != NULL)
            buf_printf(&c->warnings,
                       "archive-dir: %s lies in the node's folder '%s', and is lost with it when "
                       "that is removed after damage\n",
                       place, stores[i]);
}

/* Log and state may be links, and so lie anywhere. */
static enum status check_stores(struct config *c, struct error *e)
{
    char log[DISK_PATH_MAX], state[DISK_PATH_MAX];
    const struct named_path dir = {"dir", c->dir};
    enum status status = check_place_is_safe(c, dir, e);
    if (status == STATUS_OK)
        warn_of_series(c, dir);
    if (status != STATUS_OK || !place_in(disk_real(), c->dir, LOG_DIR, log) ||
        !place_in(disk_real(), c->dir, STATE_DIR, state))
        return status;
    if (strcmp(log, state) == 0) /* each would replace the other's CURRENT */
        return fail(e, STATUS_INVALID,
                    "'log' and 'state' in dir are one folder, %.200s: give each its own", log);
    status = check_place_is_safe(c, (struct named_path){"'log' in dir", log}, e);
    if (status == STATUS_OK)
        status = check_place_is_safe(c, (struct named_path){"'state' in dir", state}, e);
    return status;
}

/* --- what the node writes, and what it reads -------------------------------------------------- */

/* SAVE gives the file that it finds there another name. */
static void warn_of_save(struct config *c, struct named_path p)
{
    char place[DISK_PATH_MAX], saved[DISK_PATH_MAX];
    if (place_of(disk_real(), p.path, place) &&
        place_in(disk_real(), c->dir, c->dbfilename, saved) && strcmp(place, saved) == 0)
        buf_printf(&c->warnings, "dbfilename: SAVE would take the place of %s %s\n", p.directive,
                   p.path);
}

static enum status check_output(struct config *c, struct named_path p, struct error *e)
{
    if (*p.path == '\0')
        return STATUS_OK;
    enum status status = check_name_is_free(c, p, e);
    if (status == STATUS_OK)
        status = check_place_is_safe(c, p, e);
    if (status != STATUS_OK)
        return status;
    warn_of_series(c, p);
    warn_of_save(c, p);
    return STATUS_OK;
}

static enum status check_input(struct config *c, struct named_path p, struct error *e)
{
    const struct named_path written[] = {
        {"logfile", c->logfile}, {"pidfile", c->pidfile}, {"raft-trace", c->raft_trace}};
    if (*p.path == '\0')
        return STATUS_OK;
    for (size_t i = 0; i < ARRAY_COUNT(written); i++)
        if (is_same_file(written[i].path, p.path))
            return fail(e, STATUS_INVALID,
                        "%s %.200s would write into %s %.200s: choose another name",
                        written[i].directive, written[i].path, p.directive, p.path);
    warn_of_save(c, p);
    return check_place_is_safe(c, p, e);
}

enum status config_check_paths(struct config *c, struct error *e)
{
    const struct named_path outputs[] = {{"logfile", c->logfile},
                                         {"pidfile", c->pidfile},
                                         {"raft-trace", c->raft_trace},
                                         {"unixsocket", c->unixsocket},
                                         {"archive-dir", c->archive_dir}};
    const struct named_path inputs[] = {{"cluster-secret-file", c->cluster_secret_file},
                                        {"tls-cert-file", c->tls.cert_file},
                                        {"tls-key-file", c->tls.key_file},
                                        {"tls-client-cert-file", c->tls.client_cert_file},
                                        {"tls-client-key-file", c->tls.client_key_file},
                                        {"tls-ca-cert-file", c->tls.ca_file},
                                        {"tls-ca-cert-dir", c->tls.ca_dir},
                                        {"tls-dh-params-file", c->tls.dh_file}};
    if (*c->dbfilename == '\0' || strchr(c->dbfilename, '/') != NULL || is_taken(c->dbfilename))
        return fail(e, STATUS_INVALID,
                    "dbfilename '%s' must be the name of a file of its own in "
                    "dir, such as dump.rdb",
                    c->dbfilename);
    enum status status = check_stores(c, e);
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(outputs); i++)
        status = check_output(c, outputs[i], e);
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(inputs); i++)
        status = check_input(c, inputs[i], e);
    for (const char *path = NULL; status == STATUS_OK && disk_next_name(&c->files_read, &path);) {
        const char *what = strcmp(path, c->aclfile) == 0 ? "aclfile" : "the configuration file";
        status = check_input(c, (struct named_path){what, path}, e);
    }
    if (status == STATUS_OK)
        warn_of_archive(c);
    return status;
}
