/* cold_world.h -- a shard_world whose readers work only when the test says so. */

#ifndef TESTS_COLD_WORLD_H
#define TESTS_COLD_WORLD_H

#include "shard_world.h"

/* An empty leader, whose readers get every row that memory lacks. */
static inline void lead_with_readers(struct sw_world *w, size_t cache_bytes, uint32_t level)
{
    sw_init(w, cache_bytes, 64);
    w->options.always_fetch = true;
    sw_lead(w);
    sw_raise_level(w, level);
    sw_settle(w);
}

static inline void forget_rows(struct sw_world *w)
{
    w->holds_fetches = false;
    sw_settle(w);
    assert_false(shard_flush(w->shard));
    sw_settle(w);
    assert_int_equal(w->durable, w->commit);
    sw_crash(w, KV_MEM_POWER_LOSS);
    sw_settle(w);
    w->holds_fetches = true;
}

static inline void turns(struct sw_world *w)
{
    for (int i = 0; i < 10; i++) {
        w->now_us += 1000;
        sw_round(w);
    }
}

/* Returns how many jobs those were. */
static inline uint32_t fetch_all(struct sw_world *w)
{
    uint32_t count = 0;
    for (; w->fetch_count > 0; count++)
        sw_fetch(w, 0);
    turns(w);
    return count;
}

/* How many jobs went to threads until all was done. */
static inline uint32_t fetched_rows(struct sw_world *w)
{
    uint32_t count = 0;
    for (turns(w); w->fetch_count > 0;)
        count += fetch_all(w);
    return count;
}

static inline void write_now(struct sw_world *w, const char *text)
{
    w->holds_fetches = false;
    sw_write(w, NULL, text);
    sw_settle(w);
    w->holds_fetches = true;
}

/* A transaction of the commands up to a NULL, in the log. */
static inline void write_exec(struct sw_world *w, struct sw_request *r, uint8_t flags,
                              const char *const *texts)
{
    struct buf parts[32] = {{0}};
    struct bytes args[32], words[32];
    uint32_t count = 1;
    exec_encode_watches(&parts[0], NULL, 0);
    for (; *texts != NULL; texts++) {
        const struct request command = sw_words(*texts, flags, words);
        exec_encode_command(&parts[count++], &command);
    }
    for (uint32_t i = 0; i < count; i++)
        args[i] = buf_bytes(&parts[i]);
    const struct request exec = {REQ_EXEC, flags, .args = args, .arg_count = count};
    assert_true(shard_write(w->shard, &exec, &r->slot));
    for (uint32_t i = 0; i < count; i++)
        buf_clear(&parts[i]);
}

static bool reads_sleep;

static inline uint64_t thread_sleeps(void)
{
    static uint64_t count;
    return count += reads_sleep;
}

/* The shard goes by what it measures: each read takes so long, asleep if reads_sleep. */
static inline void measure_reads(struct sw_world *w, uint64_t read_us)
{
    w->options.always_fetch = false;
    w->options.thread_sleeps = thread_sleeps;
    sw_crash(w, KV_MEM_POWER_LOSS);
    sw_settle(w);
    w->look_us = read_us;
}

#endif
