/* test_base_log.c -- log lines on their way to sink and file; panic, its hook and its end. */

#include "test.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/log.h"
#include "base/panic.h"

static void collect(void *context, enum log_level level, const char *line)
{
    buf_printf(context, "[%d]%s\n", (int)level, line);
}

static void a_sink_gets_the_lines_of_its_level_and_above(void **state)
{
    (void)state;
    struct buf lines = {0};
    log_set_sink(collect, &lines);
    log_set_level(LOG_INFO);
    log_debug("raft", "not seen", "x=%d", 1);
    log_info("raft", "became leader", "term=%d", 7);
    log_set_level(LOG_ERROR);
    log_warn("raft", "not seen", "x=%d", 2);
    log_error("kv", "broken", "text=%s", "a\r\nb\tc");
    log_set_level(LOG_OFF);
    log_error("kv", "not seen", "x=%d", 3);
    log_set_sink(NULL, NULL);
    log_set_level(LOG_INFO);
    buf_append_u8(&lines, 0);
    assert_string_equal((char *)buf_data(&lines),
                        "[1]info raft: became leader term=7\n[3]error kv: broken text=a??b?c\n");
    buf_clear(&lines);
}

static void a_long_line_is_cut(void **state)
{
    (void)state;
    char text[5000];
    memset(text, 'x', sizeof(text) - 1);
    text[sizeof(text) - 1] = '\0';
    struct buf lines = {0};
    log_set_sink(collect, &lines);
    log_info("m", text, "x=%s", text);
    log_info("m", "e", "x=%s", text);
    log_set_sink(NULL, NULL);
    assert_in_range(lines.size, 1000, 2500);
    buf_clear(&lines);
}

enum { THREADS = 3, LINES = 500, WAITS_MAX = 10000 };

static void *log_lines(void *number)
{
    for (int i = 0; i < LINES; i++)
        log_info("test", "line", "thread=%d number=%d", *(int *)number, i);
    return NULL;
}

static void new_path(char *path)
{
    strcpy(path, "test_base_log.XXXXXX");
    const int fd = mkstemp(path);
    assert_true(fd >= 0);
    close(fd);
}

static void a_file_gets_all_lines_in_each_threads_order(void **state)
{
    (void)state;
    char path[40];
    new_path(path);
    struct error e;
    assert_int_equal(log_open(path, LOG_INFO, &e), STATUS_OK);
    pthread_t threads[THREADS];
    int numbers[THREADS];
    for (int i = 0; i < THREADS; i++) {
        numbers[i] = i;
        assert_int_equal(pthread_create(&threads[i], NULL, log_lines, &numbers[i]), 0);
    }
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    log_close();

    FILE *file = fopen(path, "r");
    assert_non_null(file);
    char line[200];
    int next[THREADS] = {0};
    while (fgets(line, sizeof(line), file) != NULL) {
        int thread, number, year;
        assert_int_equal(sscanf(line, "%d-%*d-%*dT%*d:%*d:%*fZ info test: line thread=%d number=%d",
                                &year, &thread, &number), 3);
        assert_in_range(thread, 0, THREADS - 1);
        assert_int_equal(number, next[thread]++);
    }
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(next[i], LINES);
    fclose(file);
    unlink(path);
}

static off_t size_of(const char *path)
{
    struct stat s;
    assert_int_equal(stat(path, &s), 0);
    return s.st_size;
}

/* Nobody has to drain or close: the writer writes by itself, each time. */
static void the_writer_writes_soon(void **state)
{
    (void)state;
    char path[40];
    new_path(path);
    struct error e;
    assert_int_equal(log_open(path, LOG_INFO, &e), STATUS_OK);
    for (int i = 0; i < 3; i++) {
        const off_t before = size_of(path);
        log_info("test", "one line", "number=%d", i);
        for (int wait = 0; size_of(path) == before && wait < WAITS_MAX; wait++)
            usleep(1000);
        assert_true(size_of(path) > before);
    }
    log_close();
    unlink(path);
}

static void expect_lines(const char *path, const char *first, const char *second)
{
    char text[1000] = "";
    FILE *f = fopen(path, "re");
    assert_non_null(f);
    const size_t size = fread(text, 1, sizeof(text) - 1, f);
    fclose(f);
    text[size] = '\0';
    int lines = 0;
    for (const char *at = text; (at = strchr(at, '\n')) != NULL; at++)
        lines++;
    assert_int_equal(lines, second == NULL ? 1 : 2);
    assert_non_null(strstr(text, first));
    assert_true(second == NULL || strstr(text, second) != NULL);
}

static void a_renamed_file_is_opened_anew(void **state)
{
    (void)state;
    char path[40], old[48];
    struct error e;
    new_path(path);
    snprintf(old, sizeof(old), "%s.1", path);
    assert_int_equal(log_open(path, LOG_INFO, &e), STATUS_OK);
    log_info("test", "before", "n=%d", 1);
    log_drain();
    assert_int_equal(rename(path, old), 0);
    log_info("test", "renamed", "n=%d", 2);
    log_drain();
    log_reopen();
    log_info("test", "behind", "n=%d", 3);
    log_close();
    expect_lines(old, "before", "renamed");
    expect_lines(path, "behind", NULL);
    unlink(path);
    unlink(old);
}

static void lines_that_a_full_disk_costs_are_counted(void **state)
{
    (void)state;
    char path[40], text[200] = "";
    struct rlimit before;
    new_path(path);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(log_open(path, LOG_INFO, NULL), STATUS_OK);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){2, before.rlim_max}), 0);
    for (int i = 0; i < 3; i++) {
        log_info("test", "lost", "n=%d", i);
        log_drain();
    }
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    log_info("test", "room", "n=%d", 3);
    log_close();
    FILE *f = fopen(path, "re");
    assert_non_null(f);
    assert_true(fread(text, 1, sizeof(text) - 1, f) > 3);
    fclose(f);
    unlink(path);
    assert_int_equal(text[2], '\n');
    assert_non_null(strstr(text, "room n=3\n"));
    assert_non_null(strstr(text, "lines dropped count=3\n"));
}

/* As fork(); the child's standard error is a new pipe. */
static pid_t fork_with_stderr_to(int ends[static 2])
{
    assert_int_equal(pipe(ends), 0);
    const pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0)
        dup2(ends[1], STDERR_FILENO);
    return pid;
}

static void a_pipe_that_nobody_reads_does_not_hold_up_the_end(void **state)
{
    (void)state;
    int ends[2];
    const pid_t pid = fork_with_stderr_to(ends);
    if (pid == 0) {
        alarm(30);
        if (log_open(NULL, LOG_INFO, NULL) != STATUS_OK)
            _exit(1);
        for (int i = 0; i < 10000; i++)
            log_info("test", "more than a pipe holds", "%200d", i);
        log_close();
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    close(ends[0]);
    close(ends[1]);
}

static void a_path_that_cannot_be_opened_is_an_error(void **state)
{
    (void)state;
    struct error e;
    assert_int_equal(log_open("/nowhere/at/all/x.log", LOG_INFO, &e), STATUS_IO);
    assert_non_null(strstr(e.text, "/nowhere/at/all/x.log"));
}

static jmp_buf back;
static char told[200];

static void leap(void *context, const char *message)
{
    (*(int *)context)++;
    snprintf(told, sizeof(told), "%s", message);
    longjmp(back, 1);
}

static void a_panic_calls_the_hook_with_its_message(void **state)
{
    (void)state;
    static int calls;
    for (volatile int i = 0; i < 2; i++) { /* a simulator lives through many */
        panic_set_hook(leap, &calls);
        if (setjmp(back) == 0)
            CHECK(calls == -1);
    }
    panic_set_hook(NULL, NULL);
    assert_int_equal(calls, 2);
    assert_non_null(strstr(told, "test_base_log.c:"));
    assert_non_null(strstr(told, "check failed: calls == -1"));
}

static void panic_again(void *context, const char *message)
{
    (void)context;
    panic("within the hook of: %s", message);
}

static void a_panic_ends_the_process_even_if_the_hook_panics(void **state)
{
    (void)state;
    for (int with_hook = 0; with_hook < 2; with_hook++) {
        const pid_t pid = fork();
        assert_true(pid >= 0);
        if (pid == 0) {
            const struct rlimit no_core = {0, 0};
            setrlimit(RLIMIT_CORE, &no_core);
            signal(SIGABRT, SIG_DFL);
            panic_set_hook(with_hook ? panic_again : NULL, NULL);
            panic("on purpose: %d", 42);
        }
        int status;
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_true(WIFSIGNALED(status));
        assert_int_equal(WTERMSIG(status), SIGABRT);
    }
}

static void a_panic_ends_the_process_though_nobody_reads_its_words(void **state)
{
    (void)state;
    int ends[2];
    const pid_t pid = fork_with_stderr_to(ends);
    if (pid == 0) {
        fcntl(ends[1], F_SETFL, O_NONBLOCK);
        while (write(ends[1], "x", 1) == 1)
            continue;
        fcntl(ends[1], F_SETFL, 0);
        close(ends[0]);
        panic("on purpose");
    }
    int status = 0;
    for (int i = 0; i < 300 && waitpid(pid, &status, WNOHANG) == 0; i++)
        usleep(100000);
    close(ends[0]);
    close(ends[1]);
    assert_true(WIFSIGNALED(status));
}

static void an_abort_of_a_library_is_explained(void **state)
{
    (void)state;
    int ends[2];
    const pid_t pid = fork_with_stderr_to(ends);
    if (pid == 0) {
        const struct rlimit no_core = {0, 0};
        setrlimit(RLIMIT_CORE, &no_core);
        panic_explain_aborts("look at the disk\n");
        panic_note("while at entry", 7);
        abort();
    }
    close(ends[1]);
    char text[64] = "";
    for (size_t size = 0, got = 1; got > 0; size += got)
        got = (size_t)read(ends[0], text + size, sizeof(text) - 1 - size);
    assert_string_equal(text, "look at the disk\n(while at entry 7)\n");
    close(ends[0]);
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sink_gets_the_lines_of_its_level_and_above),
        cmocka_unit_test(a_long_line_is_cut),
        cmocka_unit_test(a_file_gets_all_lines_in_each_threads_order),
        cmocka_unit_test(the_writer_writes_soon),
        cmocka_unit_test(a_renamed_file_is_opened_anew),
        cmocka_unit_test(lines_that_a_full_disk_costs_are_counted),
        cmocka_unit_test(a_pipe_that_nobody_reads_does_not_hold_up_the_end),
        cmocka_unit_test(a_path_that_cannot_be_opened_is_an_error),
        cmocka_unit_test(a_panic_calls_the_hook_with_its_message),
        cmocka_unit_test(a_panic_ends_the_process_even_if_the_hook_panics),
        cmocka_unit_test(a_panic_ends_the_process_though_nobody_reads_its_words),
        cmocka_unit_test(an_abort_of_a_library_is_explained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
