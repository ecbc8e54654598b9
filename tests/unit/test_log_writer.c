/* test_log_writer.c -- what waits becomes one write; completions come in order, and only for what
 * is on disk; in place when that is allowed and nothing is under way. */

#include "test.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mailbox.h"
#include "base/panic.h"
#include "kv/kv_mem.h"
#include "kv/log_store.h"
#include "node/mail.h"
#include "runtime/chaos.h"
#include "runtime/log_writer.h"

#define WRITES 60

struct place {
    struct kv_mem_disk *disk;
    struct log_store *log;
    struct mailbox *inbox;
    struct log_writer *writer;
    struct chaos chaos;
    struct log_writer_port port;
    struct log_entry entries[WRITES + 1];
    struct log_write writes[WRITES + 1];
    struct log_job jobs[WRITES + 1];
};

static void place_open(struct place *p)
{
    *p = (struct place){.disk = kv_mem_disk_new(1)};
    const struct log_store_options options = {.disk = kv_mem_disk(p->disk), .dir = "n"};
    struct log_recovered found;
    struct error e;
    if (log_store_open(&options, &p->log, &found, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    log_recovered_clear(&found);
    p->inbox = mailbox_new_blocking(sizeof(struct consensus_mail), 128);
    p->writer = log_writer_start(p->log, p->inbox);
    log_writer_obey(p->writer, &p->chaos);
    p->port = log_writer_port(p->writer);
    for (uint64_t i = 1; i <= WRITES; i++) {
        p->entries[i] = (struct log_entry){.term = 1, .kind = 1, .payload = BYTES("content")};
        p->writes[i] = (struct log_write){.first = i, .entries = &p->entries[i], .entry_count = 1};
        p->jobs[i] = (struct log_job){.id = i, .write = &p->writes[i]};
    }
}

static void place_close(struct place *p)
{
    log_writer_stop(p->writer);
    log_store_close(p->log);
    mailbox_free(p->inbox);
    kv_mem_disk_free(p->disk);
}

static void await_persisted(struct place *p, uint64_t id)
{
    uint64_t newest = 0;
    while (newest < id) {
        struct consensus_mail mail;
        if (mailbox_receive(p->inbox, &mail, 1) == 0) {
            mailbox_wait(p->inbox);
            continue;
        }
        assert_int_equal(mail.kind, MAIL_PERSISTED);
        assert_true(mail.id > newest);
        newest = mail.id;
    }
    assert_int_equal(newest, id);
}

static void persisted_ids_rise_up_to_the_last_and_groups_form(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    for (uint64_t i = 1; i <= WRITES; i++)
        assert_int_equal(p.port.submit(p.port.context, &p.jobs[i], false), SUBMIT_QUEUED);
    await_persisted(&p, WRITES);
    struct log_writer_stats stats;
    log_writer_stats(p.writer, &stats);
    assert_int_equal(stats.jobs, WRITES);
    assert_true(stats.syncs <= WRITES);
    log_writer_stop(p.writer);
    p.writer = NULL;
    struct log_block block = {0};
    struct error e;
    assert_int_equal(log_store_read(p.log, &(struct log_range){1, WRITES, SIZE_MAX}, &block, &e),
                     STATUS_OK);
    assert_int_equal(block.count, WRITES);
    log_block_clear(&block);
    place_close(&p);
}

/* However much waits, the next completion is not further away than LOG_GROUP_BYTES_MAX. */
static void groups_are_bounded_in_bytes(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    for (uint64_t i = 1; i <= WRITES; i++) {
        p.jobs[i].bytes = LOG_GROUP_BYTES_MAX / 3 + 1; /* as its entries were that large: two fit */
        assert_int_equal(p.port.submit(p.port.context, &p.jobs[i], false), SUBMIT_QUEUED);
    }
    log_writer_stop(p.writer);
    p.writer = NULL;
    uint64_t newest = 0;
    struct consensus_mail mail;
    while (mailbox_receive(p.inbox, &mail, 1) == 1) {
        assert_in_range(mail.id, newest + 1, newest + 2);
        newest = mail.id;
    }
    place_close(&p);
}

static void what_is_queued_when_it_stops_is_written(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    for (uint64_t i = 1; i <= WRITES; i++)
        p.port.submit(p.port.context, &p.jobs[i], false);
    log_writer_stop(p.writer);
    p.writer = NULL;
    struct log_block block = {0};
    struct error e;
    assert_int_equal(log_store_read(p.log, &(struct log_range){WRITES, WRITES, 1}, &block, &e),
                     STATUS_OK);
    log_block_clear(&block);
    place_close(&p);
}

static void a_write_in_place_is_durable_at_once_and_mails_nothing(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    assert_int_equal(p.port.submit(p.port.context, &p.jobs[1], true), SUBMIT_DONE);
    assert_int_equal(mailbox_count(p.inbox), 0);
    struct log_block block = {0};
    struct error e;
    assert_int_equal(log_store_read(p.log, &(struct log_range){1, 1, 1}, &block, &e), STATUS_OK);
    log_block_clear(&block);
    place_close(&p);
}

/* --- a write that is held for the caller ------------------------------------------------------ */

/* Whether job id, of so many bytes, was left to the caller; it is durable afterwards. */
static bool is_held(struct place *p, uint64_t id, size_t bytes, bool is_wanted)
{
    p->jobs[id].bytes = bytes;
    log_writer_hold(p->writer);
    assert_int_equal(p->port.submit(p->port.context, &p->jobs[id], false), SUBMIT_QUEUED);
    const bool held = log_writer_release(p->writer, is_wanted);
    if (held)
        log_writer_write_held(p->writer);
    await_persisted(p, id);
    return held;
}

/* A busy machine makes any disk look slow for a while. */
static uint64_t write_until_held(struct place *p, uint64_t id)
{
    struct log_writer_stats stats = {0};
    for (; stats.in_place == 0; id++) {
        assert_true(id <= WRITES);
        usleep(1000); /* its completion woke us: on a shared processor the thread has yet to rest */
        is_held(p, id, 100, true);
        log_writer_stats(p->writer, &stats);
    }
    return id;
}

static void a_small_write_is_left_to_who_wants_it_and_others_are_not(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    assert_false(is_held(&p, 1, 100, false));
    assert_false(is_held(&p, 2, 0, true)); /* a vote, a cut */
    assert_false(is_held(&p, 3, 1 << 20, true));
    log_writer_hold(p.writer);
    assert_false(log_writer_release(p.writer, true));
    const uint64_t next = write_until_held(&p, 4);
    assert_int_equal(p.port.submit(p.port.context, &p.jobs[next], false), SUBMIT_QUEUED);
    await_persisted(&p, next); /* without a hold the thread is woken at once */
    place_close(&p);
}

static void a_slow_disk_is_left_to_the_thread_until_it_is_quick_again(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    chaos_slow_disk(&p.chaos, 40);
    is_held(&p, 1, 100, false);
    chaos_slow_disk(&p.chaos, 0);
    assert_false(is_held(&p, 2, 100, true));
    write_until_held(&p, 3);
    place_close(&p);
}

static void a_write_behind_another_one_is_not_held(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    chaos_slow_disk(&p.chaos, 200);
    assert_int_equal(p.port.submit(p.port.context, &p.jobs[1], false), SUBMIT_QUEUED);
    assert_false(is_held(&p, 2, 100, true));
    place_close(&p);
}

/* In a child: what a panic does. */
static void a_failed_write_ends_the_process(void **state)
{
    (void)state;
    fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        struct place p;
        if (freopen("/dev/null", "w", stderr) == NULL)
            _exit(1);
        place_open(&p);
        kv_mem_disk_fault(p.disk, KV_MEM_FAIL, 1);
        p.port.submit(p.port.context, &p.jobs[1], true);
        _exit(0);
    }
    int outcome;
    assert_int_equal(waitpid(child, &outcome, 0), child);
    assert_true(WIFSIGNALED(outcome) || WEXITSTATUS(outcome) > 1);
}

static void a_large_write_is_not_done_in_place(void **state)
{
    (void)state;
    struct place p;
    place_open(&p);
    p.jobs[1].bytes = 60 << 10;
    assert_int_equal(p.port.submit(p.port.context, &p.jobs[1], true), SUBMIT_QUEUED);
    await_persisted(&p, 1);
    place_close(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(persisted_ids_rise_up_to_the_last_and_groups_form),
        cmocka_unit_test(groups_are_bounded_in_bytes),
        cmocka_unit_test(what_is_queued_when_it_stops_is_written),
        cmocka_unit_test(a_write_in_place_is_durable_at_once_and_mails_nothing),
        cmocka_unit_test(a_small_write_is_left_to_who_wants_it_and_others_are_not),
        cmocka_unit_test(a_slow_disk_is_left_to_the_thread_until_it_is_quick_again),
        cmocka_unit_test(a_write_behind_another_one_is_not_held),
        cmocka_unit_test(a_failed_write_ends_the_process),
        cmocka_unit_test(a_large_write_is_not_done_in_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
