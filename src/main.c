/* main.c -- arguments, log, wiring: nothing else. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>
#include "admin/doctor.h"
#include "admin/http.h"
#include "admin/info.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/standard_streams.h"
#include "base/thread.h"
#include "import/follower.h"
#include "import/mover.h"
#include "server/config_file.h"
#include "server/server.h"
#ifdef HAVE_CONFIG_H
#include "config.h"
#endif

static const char help[] =
    "usage: avow-server [FILE | -] [--DIRECTIVE VALUE ...]\n"
    "\n"
    "  FILE               settings in redis.conf's syntax; a directive on the command line wins\n"
    "  -                  the same from standard input\n"
    "  --port N           for clients (6379); peers: --peer-port N (port + 10000)\n"
    "  --dir D            data of this node, and of no other\n"
    "  --cluster-init     an empty directory becomes a new cluster of one node\n"
    "  --cluster-secret-file F\n"
    "                     the secret that all nodes of a cluster share\n"
    "  --check-config     look at the settings only: say what is wrong, or exit with 0\n"
    "  --version, --help\n"
    "\n"
    "More nodes: start each with an empty directory, then on a member: RAFT ADD host:peer-port\n";

#define LOG_USER_FACILITY (1 << 3) /* as syslog.h, whose names are also log.h's */

static int usage_error(const char *text)
{
    fprintf(stderr, "avow-server: %s\n", text);
    return 1;
}

/* Takes name out of argv if it is there. */
static bool take_flag(int *argc, char **argv, const char *name)
{
    for (int i = 1; i < *argc; i++) {
        if (strcmp(argv[i], name) != 0)
            continue;
        memmove(argv + i, argv + i + 1, (size_t)(*argc - i) * sizeof(*argv));
        (*argc)--;
        return true;
    }
    return false;
}

/* daemonize: goes on in a process of its own. The one that was started ends when the node serves,
 * with 0, or when it could not start. Returns what the node says so to; -1 and *result: this is
 * the one that ends, with that. */
static int detach(int *result)
{
    int ready[2];
    char byte;
    *result = 1;
    const pid_t child = pipe(ready) == 0 ? fork() : -1;
    if (child < 0) {
        fprintf(stderr, "avow-server: daemonize: %s\n", strerror(errno));
        return -1;
    }
    if (child == 0 && setsid() >= 0) {
        close(ready[0]);
        return ready[1];
    }
    close(ready[1]);
    if (child > 0 && read(ready[0], &byte, 1) == 1)
        *result = 0;
    return -1;
}

/* The terminal is given back. */
static void tell_ready(int ready)
{
    const int nowhere = open("/dev/null", O_RDWR | O_CLOEXEC);
    const ssize_t told = write(ready, "", 1);
    (void)told; /* whoever started it may have gone */
    close(ready);
    for (int fd = STDIN_FILENO; nowhere >= 0 && fd <= STDERR_FILENO; fd++)
        dup2(nowhere, fd);
    if (nowhere > STDERR_FILENO)
        close(nowhere);
}

static void open_syslog(const struct config *config)
{
    static const int facilities[] = {LOG_USER_FACILITY, 16 << 3, 17 << 3, 18 << 3, 19 << 3,
                                     20 << 3, 21 << 3, 22 << 3, 23 << 3}; /* local0 to local7 */
    if (config->syslog_enabled)
        log_to_syslog(config->syslog_ident, facilities[config->syslog_facility]);
}

static void log_notes(const struct config *config)
{
    struct bytes rest = buf_bytes(&config->notes);
    while (rest.size > 0) {
        const char *end = memchr(rest.data, '\n', rest.size);
        const size_t size = (size_t)(end - (const char *)rest.data);
        log_info("server", "a setting without effect", "%.*s", (int)size, (const char *)rest.data);
        rest = bytes_from(rest, size + 1);
    }
    struct bytes line;
    for (rest = buf_bytes(&config->warnings); config_cut_line(&rest, &line);)
        log_warn("server", "a setting is wrong", "%.*s", (int)line.size, (const char *)line.data);
}

/* The distribution's RocksDB is built with assertions, also behind errors of a disk. */
static const char abort_text[] =
    "avow-server: a library ended this process, see the line before. If that names RocksDB's files "
    "(db/, file/), a disk is full or fails: look at df, quotas and dmesg, then start it again.\n";

static int run(struct server *s)
{
    standard_streams_fill();
    panic_explain_aborts(abort_text);
    panic_explain_faults();
    int result = 0, ready = -1;
    if (s->config.daemonize && (ready = detach(&result)) < 0)
        return result;
    struct error e = {0};
    if (log_open(s->config.logfile, config_log_level(&s->config), &e) != STATUS_OK)
        return usage_error(e.text);
    open_syslog(&s->config);
    log_info("server", "starting", "version=%s pid=%d", PACKAGE_VERSION, (int)getpid());
    bool has_started = true;
    log_notes(&s->config);
    if (!thread_raise_stack_limit())
        log_warn("server", "a deeply nested script can end this node", "%s",
                 "change=\"ulimit -s 8192\"");
    struct http *http = NULL;
    if (server_open(s, &e) == STATUS_OK && http_open(s, &http, &e) == STATUS_OK) {
        http_start(http);
        if (ready >= 0)
            tell_ready(ready);
        server_run(s);
        result = s->is_shut_out;
        if (s->wants_restart && s->config.is_from_stream) {
            log_error("server", "cannot start anew: start it again", "%s",
                      "reason=\"its settings came from a pipe or standard input\"");
            s->wants_restart = false;
            result = 1;
        }
    } else {
        log_error("server", "cannot start", "%s", e.text);
        has_started = false;
        result = 1;
    }
    http_stop(http);
    server_close(s);
    http_free(http);
    log_close();
    if (!has_started && *s->config.logfile != '\0')
        usage_error(e.text); /* also where it was started */
    return result;
}

/* All that is wrong in the files, or the one thing that is wrong elsewhere. */
static int mistakes(const struct config *config, const struct error *e)
{
    struct bytes rest = buf_bytes(&config->mistakes);
    if (rest.size == 0)
        return usage_error(e->text);
    while (rest.size > 0) {
        const size_t size = (size_t)((const char *)memchr(rest.data, '\n', rest.size) + 1 -
                                     (const char *)rest.data);
        fprintf(stderr, "avow-server: %.*s", (int)size, (const char *)rest.data);
        rest = bytes_from(rest, size);
    }
    return 1;
}

static int tell_notes(const struct config *config)
{
    if (config->notes.size > 0)
        fwrite(buf_data(&config->notes), 1, config->notes.size, stdout);
    if (config->warnings.size > 0)
        fwrite(buf_data(&config->warnings), 1, config->warnings.size, stderr);
    return 0;
}

/* A start by /proc/self/exe, as at the end of main(), would be "exe" to top and pkill. */
static void name_process(const char *path)
{
    const char *slash = strrchr(path, '/');
    prctl(PR_SET_NAME, slash == NULL ? path : slash + 1);
}

int main(int argc, char **argv)
{
    if (take_flag(&argc, argv, "--help") || take_flag(&argc, argv, "-h")) {
        fputs(help, stdout);
        return 0;
    }
    if (take_flag(&argc, argv, "--version") || take_flag(&argc, argv, "-v")) {
        puts("avow-server " PACKAGE_VERSION);
        return 0;
    }
    if (argc == 2 && strcmp(argv[1], "--follow-source") == 0) /* server/follow.c starts it so */
        return follower_main();
    if (argc == 2 && strcmp(argv[1], "--move-keys") == 0) /* server/migrate.c */
        return mover_main();
    name_process(argv[0]);
    const bool check_only = take_flag(&argc, argv, "--check-config");
    struct server *s = xcalloc(1, sizeof(*s));
    struct error e = {0};
    bool wants_restart = false;
    config_init(&s->config);
    s->info = (struct server_info){info_text, info_wants_raft, info_raft, doctor_text};
    int result;
    if (config_read_arguments(&s->config, argc - 1, argv + 1, &e) != STATUS_OK ||
        config_finish(&s->config, &e) != STATUS_OK)
        result = mistakes(&s->config, &e);
    else
        result = check_only ? tell_notes(&s->config) : run(s);
    wants_restart = s->wants_restart;
    config_clear(&s->config);
    free(s);
    if (wants_restart) {
        execv("/proc/self/exe", argv);
        return usage_error("cannot start anew: start it again");
    }
    return result;
}
