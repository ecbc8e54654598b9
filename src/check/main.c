/* main.c -- avow-check: arguments, and as whom it runs. */

#define _GNU_SOURCE /* strptime(), timegm() */

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/standard_streams.h"
#include "base/thread.h"
#include "check/check.h"
#include "kv/disk.h"
#ifdef HAVE_CONFIG_H
#include "config.h"
#endif

static const char help[] =
    "usage: avow-check info DIR                      who and how far the node of DIR is\n"
    "       avow-check log DIR [--from I] [--count N] [--json]\n"
    "                                                entries of its log, a line each\n"
    "       avow-check log BACKUP --archive A [--from I] [--count N] [--json]\n"
    "                                                those behind a backup, to find a point\n"
    "       avow-check verify DIR                    reads everything, every checksum; DIR may\n"
    "                                                be a backup, or a series of them\n"
    "       avow-check verify BACKUP --archive A     also every segment of the archive, and that\n"
    "                                                no entry behind the backup is missing\n"
    "       avow-check recover DIR --new-cluster [--yes]\n"
    "                                                the majority is lost for good: makes a new\n"
    "                                                cluster of this node, tells what is lost\n"
    "       avow-check salvage DIR NEW               the log is damaged or gone, and no other\n"
    "                                                node has the data: makes the directory NEW\n"
    "                                                of a new cluster of what can be read\n"
    "       avow-check skip DIR INDEX [--term T] [--yes]\n"
    "                                                an entry ends every node: takes it out of\n"
    "                                                this node's log; do it on all of them\n"
    "       avow-check restore BACKUP DIR [--archive A] [--to-index I | --to-time T] [--apply]\n"
    "                                                makes the directory DIR of a new cluster of\n"
    "                                                one of a backup (RAFT BACKUP), or of the\n"
    "                                                newest of a series; A: its archive-dir;\n"
    "                                                T: 2026-11-29T01:02:03Z, or ms since 1970;\n"
    "                                                --apply: applies the log now, not at the\n"
    "                                                node's start\n"
    "       avow-check --version, --help\n"
    "\n"
    "The node must not run. Only recover and skip change anything, only restore and\n"
    "salvage make anything.\n";

int check_failed(const struct error *e)
{
    fprintf(stderr, "avow-check: %s\n", e->text);
    return 1;
}

static int usage_error(const char *what)
{
    fprintf(stderr, "avow-check: %s\n%s", what, help);
    return 1;
}

static bool parse_number(const char *text, uint64_t *number)
{
    char *end;
    *number = strtoull(text, &end, 10);
    return *text >= '0' && *text <= '9' && *end == '\0';
}

/* Digits behind a decimal mark at *text, if there is one; what is finer than a ms is dropped. */
static unsigned take_fraction_ms(const char **text)
{
    unsigned ms = 0;
    if (**text != '.' && **text != ',')
        return 0;
    for (unsigned weight = 100; isdigit((unsigned char)*++*text); weight /= 10)
        ms += weight * (unsigned)(**text - '0');
    return ms;
}

/* RFC 3339, also as date -Ins and --rfc-3339 write it; or milliseconds. */
static bool parse_time(const char *text, uint64_t *ms)
{
    struct tm told = {0};
    const char *rest = strptime(text, "%Y-%m-%d", &told);
    if (rest == NULL)
        return parse_number(text, ms);
    rest = *rest == 'T' || *rest == ' ' ? strptime(rest + 1, "%H:%M:%S", &told) : NULL;
    if (rest == NULL)
        return false;
    const unsigned fraction_ms = take_fraction_ms(&rest);
    rest = strptime(rest, "%z", &told);
    struct tm day = {.tm_year = told.tm_year, .tm_mon = told.tm_mon, .tm_mday = told.tm_mday};
    const time_t seconds =
        timegm(&day) + told.tm_hour * 3600 + told.tm_min * 60 + told.tm_sec - told.tm_gmtoff;
    *ms = (uint64_t)seconds * 1000 + fraction_ms;
    /* timegm() makes the 31st of November the 1st of December. */
    return rest != NULL && *rest == '\0' && seconds >= 0 && day.tm_mday == told.tm_mday;
}

struct arguments {
    struct log_options log;
    bool new_cluster, confirmed;
    uint64_t index, term; /* skip */
};

/* NULL, or what is wrong. */
static const char *parse(int argc, char **argv, struct arguments *a)
{
    const bool is_skip = strcmp(argv[1], "skip") == 0;
    const bool takes_archive = strcmp(argv[1], "log") == 0 || strcmp(argv[1], "verify") == 0;
    a->log.count = UINT64_MAX;
    if (is_skip && (argc < 4 || !parse_number(argv[3], &a->index) || a->index == 0))
        return "skip takes the number of an entry";
    for (int i = is_skip ? 4 : 3; i < argc; i++) {
        const bool is_from = strcmp(argv[i], "--from") == 0;
        if (is_from || strcmp(argv[i], "--count") == 0) {
            if (i + 1 == argc || !parse_number(argv[i + 1], is_from ? &a->log.from : &a->log.count))
                return "--from and --count take a number";
            i++;
        } else if (is_skip && strcmp(argv[i], "--term") == 0) {
            if (i + 1 == argc || !parse_number(argv[++i], &a->term) || a->term == 0)
                return "--term takes a number";
        } else if (takes_archive && strcmp(argv[i], "--archive") == 0) {
            if (i + 1 == argc)
                return "--archive takes a directory";
            a->log.archive = argv[++i];
        } else if (strcmp(argv[i], "--json") == 0) {
            a->log.json = true;
        } else if (strcmp(argv[i], "--new-cluster") == 0) {
            a->new_cluster = true;
        } else if (strcmp(argv[i], "--yes") == 0) {
            a->confirmed = true;
        } else {
            return "there is no such option";
        }
    }
    return NULL;
}

/* Of a command whose output is all that it does. */
static int end_output(int result)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return result;
    fputs("avow-check: the output is not complete: it cannot be written\n", stderr);
    return 1;
}

static int run(struct node_dir *n, const char *command, const struct arguments *a)
{
    if (strcmp(command, "info") == 0)
        return end_output(check_info(n));
    if (strcmp(command, "log") == 0)
        return end_output(check_log(n, &a->log));
    if (strcmp(command, "verify") == 0)
        return check_verify(n);
    if (strcmp(command, "skip") == 0)
        return check_skip(n, &(struct skip_options){a->index, a->term, a->confirmed});
    return check_recover(n, a->confirmed);
}

/* NULL, or what is wrong. */
static const char *parse_restore(int argc, char **argv, struct restore_options *o)
{
    if (argc < 4)
        return "restore takes a backup and a directory to make";
    *o = (struct restore_options){.backup = argv[2], .dir = argv[3]};
    for (int i = 4; i < argc; i++) {
        if (strcmp(argv[i], "--apply") == 0) {
            o->applies = true;
        } else if (i + 1 == argc) {
            return "the last option lacks its value";
        } else if (strcmp(argv[i], "--archive") == 0) {
            o->archive = argv[++i];
        } else if (strcmp(argv[i], "--to-index") == 0) {
            if (!parse_number(argv[++i], &o->to_index) || o->to_index == 0)
                return "--to-index takes the number of an entry";
        } else if (strcmp(argv[i], "--to-time") == 0) {
            if (!parse_time(argv[++i], &o->to_time_ms) || o->to_time_ms == 0)
                return "--to-time takes a time like 2026-11-29T01:02:03Z (or +01:00 for the "
                       "Z), or ms since 1970";
        } else {
            return "there is no such option";
        }
    }
    return o->to_index != 0 && o->to_time_ms != 0 ? "--to-index or --to-time, not both" : NULL;
}

static int run_restore(int argc, char **argv)
{
    struct restore_options options;
    if (!thread_raise_stack_limit())
        fputs("avow-check: a deeply nested script can end this run (ulimit -s 8192)\n", stderr);
    for (int i = 2; i < argc && i < 4; i++)
        disk_trim_slashes(argv[i]);
    const char *wrong = parse_restore(argc, argv, &options);
    return wrong != NULL ? usage_error(wrong) : check_restore(&options);
}

static int run_salvage(int argc, char **argv)
{
    if (argc != 4 || argv[3][0] == '-')
        return usage_error("salvage takes a node's directory and a directory to make");
    disk_trim_slashes(argv[3]);
    return check_salvage(argv[2], argv[3]);
}

/* A change makes new files in the log. The node may be unable to read those of root, so root
 * becomes the log's owner. The way to the directory may be closed to that user, as to a container's
 * volume: then *dir becomes ".". */
static enum status become_owner(const char **dir, struct error *e)
{
    struct stat log;
    const int fd = geteuid() == 0 ? open(*dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fd < 0)
        return STATUS_OK;
    bool is_done = true;
    if (fstatat(fd, LOG_DIR, &log, 0) == 0 && log.st_uid != 0)
        is_done = setgroups(0, NULL) == 0 && setgid(log.st_gid) == 0 && setuid(log.st_uid) == 0;
    const int cause = errno;
    if (is_done && access(*dir, X_OK) != 0 && fchdir(fd) == 0)
        *dir = ".";
    close(fd);
    if (is_done)
        return STATUS_OK;
    return fail(e, STATUS_IO, "run this as user %u, who owns the log of %.200s: %s",
                (unsigned)log.st_uid, *dir, strerror(cause));
}

int main(int argc, char **argv)
{
    static const char *const commands[] = {"info", "log", "verify", "recover", "skip"};
    standard_streams_fill();
    if (argc == 2 && strcmp(argv[1], "--help") == 0) {
        fputs(help, stdout);
        return 0;
    }
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        puts("avow-check " PACKAGE_VERSION);
        return 0;
    }
    if (argc < 3)
        return usage_error("a command and a directory are expected");
    if (strcmp(argv[1], "restore") == 0)
        return run_restore(argc, argv);
    if (strcmp(argv[1], "salvage") == 0)
        return run_salvage(argc, argv);
    bool is_known = false;
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++)
        is_known = is_known || strcmp(argv[1], commands[i]) == 0;
    if (!is_known)
        return usage_error("there is no such command");
    struct arguments a = {0};
    const char *wrong = parse(argc, argv, &a);
    if (wrong != NULL)
        return usage_error(wrong);
    struct error e = {0};
    enum backup_kind backup = BACKUP_NONE;
    const bool is_verify = strcmp(argv[1], "verify") == 0;
    if (is_verify && backup_kind_of(argv[2], &backup, &e) != STATUS_OK)
        return check_failed(&e);
    if (backup != BACKUP_NONE)
        return check_verify_backup(argv[2], backup, a.log.archive);
    if (is_verify && a.log.archive != NULL)
        return usage_error("--archive goes with a backup: this is neither a backup nor a series");
    if (a.log.archive != NULL)
        return end_output(check_log_of_backup(argv[2], &a.log));
    const bool is_recover = strcmp(argv[1], "recover") == 0;
    if (is_recover && !a.new_cluster)
        return usage_error("recover makes a new cluster: say so with --new-cluster");
    struct node_dir n;
    const bool changes = (is_recover || strcmp(argv[1], "skip") == 0) && a.confirmed;
    const char *dir = argv[2];
    if (changes && become_owner(&dir, &e) != STATUS_OK)
        return check_failed(&e);
    const enum status status = node_dir_open(&n, dir, !changes, &e);
    const int result = status == STATUS_OK ? run(&n, argv[1], &a) : check_failed(&e);
    node_dir_close(&n);
    return result;
}
