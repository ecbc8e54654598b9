/* main.c -- avow-import: arguments, and what is told in the end. */

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/standard_streams.h"
#include "import/source.h"
#include "import/tunnel.h"
#include "import/users.h"
#ifdef HAVE_CONFIG_H
#include "config.h"
#endif

static const char help[] =
    "usage: avow-import SOURCE [options]\n"
    "Copies all databases, deadlines and functions into a node of AvowDB. SOURCE is a dump.rdb, "
    "an\n"
    "AOF file, an appendonlydir, or redis://[[user:]password@]host[:port] of a server that runs\n"
    "(rediss:// with TLS); - reads a file from the standard input.\n"
    "\n"
    "  --to ADDRESS    the node; default redis://127.0.0.1:6379\n"
    "  --replace       keys that are there get the value of the source; without it they stay\n"
    "  --follow        of a server: goes on with what is written there until Ctrl-C\n"
    "  --scan          of a server: by SCAN and DUMP, where PSYNC is not allowed\n"
    "  --cluster       of a node of a Redis Cluster: copies all its primaries\n"
    "  --users FILE    also the users of this ACL file\n"
    "  --verify WHICH  compares values with the source: none, sample (default; one of 64) or all\n"
    "  --cacert FILE, --cert FILE, --key FILE, --insecure\n"
    "                  for rediss://, as redis-cli has them: authorities (default: the\n"
    "                  system's), our certificate and key; any certificate will do\n"
    "  --version, --help\n"
    "\n"
    "Passwords that an address does not have are taken from REDISCLI_AUTH (source) and AVOW_AUTH\n"
    "(node). A second run goes on where the first one ended; after commands of an AOF or of\n"
    "--follow it needs an empty cluster. Exit status: 0 all is there, 1 it failed, 2 something\n"
    "differs, could not be compared, was refused, left out or evicted.\n";

struct arguments {
    const char *source, *users;
    bool has_target; /* --to was given */
    struct target_options target;
    struct server_options server;
    struct tunnel_options tls;
};

static int usage_error(const char *what, const char *detail)
{
    fprintf(stderr, "avow-import: %s%s\n%s", what, detail, help);
    return 1;
}

static int failed(const struct error *e)
{
    fprintf(stderr, "avow-import: %s\n", e->text);
    return 1;
}

static bool parse_verify(const char *text, enum verify *verify)
{
    static const char *const words[] = {"none", "sample", "all"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (strcmp(text, words[i]) == 0) {
            *verify = (enum verify)i;
            return true;
        }
    return false;
}

/* Others see the arguments of a process: passwords do not stay there. */
static void hide_password(char *address)
{
    char *at = strrchr(address, '@');
    char *login = strstr(address, "://");
    for (char *next = login == NULL ? at : login + 3; at != NULL && next < at; next++)
        *next = '*';
}

static bool take_address(char *text, const char *variable, struct address *a, struct error *e)
{
    const bool right = address_parse(text, getenv(variable), a, e) == STATUS_OK;
    hide_password(text);
    return right;
}

/* Whether argv[*i] is one of TLS; *i is at its value then. */
static bool take_tls(int argc, char **argv, int *i, struct tunnel_options *tls)
{
    const struct {
        const char *name, **value;
    } files[] = {{"--cacert", &tls->ca_file}, {"--cert", &tls->cert_file},
                 {"--key", &tls->key_file}};
    if (strcmp(argv[*i], "--insecure") == 0) {
        tls->is_insecure = true;
        return true;
    }
    for (size_t n = 0; n < ARRAY_COUNT(files); n++)
        if (strcmp(argv[*i], files[n].name) == 0 && *i + 1 < argc) {
            *files[n].value = argv[++*i];
            return true;
        }
    return false;
}

/* 0, or the exit status of a mistake. */
static int parse(int argc, char **argv, struct arguments *a)
{
    static char to_default[] = "redis://127.0.0.1:6379";
    struct error e = {0};
    char *to = to_default;
    for (int i = 1; i < argc; i++) {
        const bool has_value = i + 1 < argc;
        if (take_tls(argc, argv, &i, &a->tls))
            continue;
        if (strcmp(argv[i], "--replace") == 0)
            a->target.replace = true;
        else if (strcmp(argv[i], "--follow") == 0)
            a->server.follow = true;
        else if (strcmp(argv[i], "--scan") == 0)
            a->server.scan = true;
        else if (strcmp(argv[i], "--cluster") == 0)
            a->server.cluster = true;
        else if (strcmp(argv[i], "--to") == 0 && has_value)
            to = argv[++i];
        else if (strcmp(argv[i], "--users") == 0 && has_value)
            a->users = argv[++i];
        else if (strcmp(argv[i], "--verify") == 0 && has_value) {
            if (!parse_verify(argv[++i], &a->target.verify))
                return usage_error("--verify takes none, sample or all, not ", argv[i]);
        } else if (argv[i][0] == '-' && argv[i][1] != '\0')
            return usage_error("no such option, or it lacks its value: ", argv[i]);
        else if (a->source != NULL)
            return usage_error("one source at a time; this is a second one: ", argv[i]);
        else
            a->source = argv[i];
    }
    if (a->source == NULL)
        return usage_error("a source is expected", "");
    if (a->server.cluster && a->server.follow)
        return usage_error("a Redis Cluster is copied, not followed: ", "--cluster or --follow");
    a->has_target = to != to_default;
    if (!take_address(to, "AVOW_AUTH", &a->target.address, &e))
        return failed(&e);
    a->target.address.tls = &a->tls;
    if (!is_address(a->source))
        return a->server.follow || a->server.scan || a->server.cluster
                   ? usage_error("--cluster, --follow and --scan are for a server: ", a->source)
                   : 0;
    if (!take_address((char *)a->source, "REDISCLI_AUTH", &a->server.address, &e))
        return failed(&e);
    a->server.address.tls = &a->tls;
    return 0;
}

/* Where the old server runs, the default address is its own. */
static bool is_meant(const struct arguments *a, const struct server_info *target, struct error *e)
{
    return a->has_target || !target->is_known || target->is_avow ||
           fail(e, STATUS_INVALID, "%s:%d is no node of AvowDB: --to names the one to be filled",
                a->target.address.host, a->target.address.port) == STATUS_OK;
}

static bool copy(const struct arguments *a, struct target *target, struct progress *progress,
                 struct error *e)
{
    if (!is_address(a->source))
        return source_files(a->source, target, progress, e);
    return a->server.cluster ? source_cluster(&a->server, target, progress, e)
                             : source_server(&a->server, target, progress, e);
}

/* A cache takes every key, and gives others up for it. Its count begins anew at a restart. */
static bool has_kept_all(const struct target *target, const struct server_info *before)
{
    const struct server_info now = target_info(target);
    const bool has_evicted = now.evicted_keys != before->evicted_keys && now.evicted_keys > 0;
    if (!has_evicted && !now.will_evict)
        return true;
    puts("the target has reached its maxmemory, and evicts keys: raise that, and run this again");
    return false;
}

static const char *how_to_go_on(bool is_copied, bool has_replayed)
{
    if (is_copied)
        return "The copy of the data has ended as told above; /dev/null as the source sends the "
               "users alone.\n";
    return has_replayed ? "Commands of the source were run, which a second run would repeat: "
                          "it needs an empty cluster.\n"
                        : "What is told above is done; run it again to go on.\n";
}

static int run(const struct arguments *a, struct users *acl)
{
    struct error e = {0};
    struct progress progress;
    uint64_t users = 0;
    if (acl->path != NULL && !users_read(acl, &e))
        return failed(&e);
    struct target *target = target_new(&a->target, &e);
    if (target == NULL)
        return failed(&e);
    const struct server_info before = target_info(target);
    if (!is_meant(a, &before, &e)) {
        target_free(target);
        return failed(&e);
    }
    progress_begin(&progress);
    bool right = copy(a, target, &progress, &e);
    if (!target_finish(target) && right) {
        right = false;
        e = *target_error(target);
    }
    progress_end(&progress, target_done(target));
    bool all_well = target_report(target);
    if (right && !has_kept_all(target, &before))
        all_well = false;
    const bool has_replayed = target_has_replayed(target);
    const bool is_copied = right;
    if (right && acl->path != NULL) {
        right = users_send(acl, &a->target.address, &users, &e);
        printf("users: %llu\n", (unsigned long long)users);
        if (right && users == 0) /* as an export that failed leaves it */
            fprintf(stderr, "%s names no user: the target may ask for no password\n", acl->path);
    }
    target_free(target);
    if (!right) {
        failed(&e);
        fputs(how_to_go_on(is_copied, has_replayed), stderr);
        return 1;
    }
    return all_well ? 0 : 2;
}

static void end_as_killed(int number)
{
    _exit(128 + number);
}

/* Process 1, as in a container, gets no signal that it does not handle. */
static void let_signals_end(void)
{
    if (getpid() != 1)
        return;
    signal(SIGINT, end_as_killed);
    signal(SIGTERM, end_as_killed);
}

int main(int argc, char **argv)
{
    struct arguments a = {.target.verify = VERIFY_SAMPLE};
    if (argc == 2 && strcmp(argv[1], "--help") == 0) {
        fputs(help, stdout);
        return 0;
    }
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        puts("avow-import " PACKAGE_VERSION);
        return 0;
    }
    standard_streams_fill();
    signal(SIGPIPE, SIG_IGN); /* hiredis writes without MSG_NOSIGNAL */
    let_signals_end();
    const int mistake = parse(argc, argv, &a);
    struct users acl = {.path = a.users};
    const int status = mistake != 0 ? mistake : run(&a, &acl);
    buf_clear(&acl.lines);
    return status;
}
