/* memory.c -- what the process uses, for INFO and MEMORY STATS. */

#ifdef HAVE_CONFIG_H
#include <config.h> /* not ours beside it: the build's */
#endif
#ifdef HAVE_JEMALLOC
#include <jemalloc/jemalloc.h>
#else
#include <malloc.h>
#endif
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>
#include "base/cgroup.h"
#include "base/log.h"
#include "keyspace/expire.h"
#include "keyspace/graveyard.h"
#include "keyspace/keyspace.h"
#include "server/server.h"

#define UNUSED_MAX ((size_t)32 << 20) /* behind a flush */

#ifdef HAVE_JEMALLOC
/* An idle node has nothing that would make the allocator give back what it does not use. (The
 * allocator reads this name; MALLOC_CONF in the environment has the last word.) Tried: fewer arenas
 * save 2 to 4 MiB, and slow large pipelines by 15 %; memory given back after 3 s in place of 10
 * slows SET by 6 %. */
const char *malloc_conf = "background_thread:true";

static extent_hooks_t *plain_hooks, large_page_hooks;

/* (its signature is not ours) */
static void *alloc_large_pages(extent_hooks_t *hooks, void *at, size_t size, size_t alignment,
                               bool *zero, bool *commit, unsigned arena)
{
    (void)hooks;
    void *memory = plain_hooks->alloc(plain_hooks, at, size, alignment, zero, commit, arena);
    if (memory != NULL)
        madvise(memory, size, MADV_HUGEPAGE); /* where the kernel refuses, pages are small */
    return memory;
}

/* Other threads have no rows, and large pages would have each of them hold megabytes for a few
 * buffers. */
static void use_large_pages(void)
{
    unsigned arena;
    size_t size = sizeof(arena);
    char name[64];
    if (mallctl("thread.arena", &arena, &size, NULL, 0) != 0)
        return;
    snprintf(name, sizeof(name), "arena.%u.extent_hooks", arena);
    size = sizeof(plain_hooks);
    if (mallctl(name, &plain_hooks, &size, NULL, 0) != 0)
        return;
    large_page_hooks = *plain_hooks;
    large_page_hooks.alloc = alloc_large_pages;
    extent_hooks_t *const hooks = &large_page_hooks;
    mallctl(name, NULL, NULL, (void *)&hooks, sizeof(hooks)); /* or they stay as they are */
}

/* Blocks of 8 MiB and more have an arena of their own, made with the first. jemalloc 5.3.0 gives
 * them back when they are freed. Later releases leave that to the background thread, and a node
 * with large requests or replies then takes twice the memory that its limits allow for. */
void server_return_large_blocks(void)
{
    size_t threshold = 0, size = sizeof(threshold);
    if (mallctl("opt.oversize_threshold", &threshold, &size, NULL, 0) != 0 || threshold == 0)
        return;
    void *block = mallocx(threshold, 0);
    if (block == NULL)
        return;
    unsigned arena;
    size = sizeof(arena);
    if (mallctl("arenas.lookup", &arena, &size, &block, sizeof(block)) == 0) {
        char name[64];
        ssize_t at_once = 0;
        snprintf(name, sizeof(name), "arena.%u.dirty_decay_ms", arena);
        mallctl(name, NULL, NULL, &at_once, sizeof(at_once));
    }
    dallocx(block, 0);
}
#else
static void use_large_pages(void)
{
}

void server_return_large_blocks(void)
{
}
#endif

/* Rows lie all over the memory, so with pages of 4 KiB most of a look-up is the walk through the
 * page tables. But where a host looks which pages of a virtual machine are in use, each look at a
 * large one makes the next access to all of its 2 MiB a trap, of 5 us for each 4 KiB. */
void server_choose_pages(bool are_small)
{
    if (!are_small)
        use_large_pages();
    else if (prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0) != 0)
        log_warn("server", "large pages cannot be switched off", "why=%s", strerror(errno));
}

static uint64_t resident_bytes(void)
{
    unsigned long long total, resident = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f == NULL)
        return 0;
    if (fscanf(f, "%llu %llu", &total, &resident) != 2)
        resident = 0;
    fclose(f);
    return (uint64_t)resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

#ifdef HAVE_JEMALLOC
static uint64_t allocator_figure(const char *name, uint64_t unknown)
{
    size_t figure = 0, size = sizeof(figure);
    return mallctl(name, &figure, &size, NULL, 0) == 0 ? figure : unknown;
}
#endif

/* What was asked for, the pages it lies in, and what the allocator holds of the system. */
static void allocator_figures(struct process_memory *memory)
{
#ifdef HAVE_JEMALLOC
    uint64_t epoch = 1;
    size_t size = sizeof(epoch);
    mallctl("epoch", &epoch, &size, &epoch, sizeof(epoch)); /* figures of now */
    memory->used = allocator_figure("stats.allocated", memory->resident);
    memory->active = allocator_figure("stats.active", memory->resident);
    memory->held = allocator_figure("stats.resident", memory->resident);
#else
    const struct mallinfo2 m = mallinfo2();
    memory->used = m.uordblks + m.hblkhd;
    memory->active = memory->held = memory->resident;
#endif
}

/* Of the machine, of the container or service, of the process. */
uint64_t server_memory_limit(void)
{
    uint64_t limit = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    limit = MIN(limit, cgroup_limits("").memory_bytes);
    struct rlimit own;
    if (getrlimit(RLIMIT_AS, &own) == 0 && own.rlim_cur != RLIM_INFINITY)
        limit = MIN(limit, own.rlim_cur);
    return limit;
}

uint64_t server_memory_needed(struct server *s)
{
    const uint64_t cache_bytes = (uint64_t)s->config.cache_size;
    if (s->shard == NULL)
        return cache_bytes;
    const struct settings *settings = machine_settings(shard_machine(s->shard));
    return cache_bytes + settings->apply_bytes_max + settings->script_memory_max;
}

void server_memory(struct server *s, struct memory_figures *memory)
{
    const struct census *census = census_of(s);
    struct process_memory *process = &s->process_memory;
    if (census->good_until_us == 0 || process->good_until_us != census->good_until_us) {
        process->resident = resident_bytes();
        allocator_figures(process);
        process->good_until_us = census->good_until_us;
    }
    server_data_figures(s, memory);
    memory->used = process->used;
    memory->resident = process->resident;
    memory->active = process->active;
    memory->held = process->held;
    s->stats.peak_memory = MAX(s->stats.peak_memory, memory->used);
    memory->peak = s->stats.peak_memory;
    memory->clients = census->client_bytes;
    memory->replicas = census->replica_bytes;
}

void server_data_figures(struct server *s, struct memory_figures *memory)
{
    *memory = (struct memory_figures){0};
    if (s->shard == NULL)
        return;
    struct keyspace *k = shard_keyspace(s->shard);
    struct cache_stats cache;
    cache_stats(keyspace_cache(k), &cache);
    memory->cache = cache.bytes;
    memory->dirty = cache.dirty_bytes + cache.frozen_bytes;
    memory->windows = cache.window_bytes;
    memory->hits = cache.hits;
    memory->misses = cache.misses;
    memory->passed = cache.passed;
    memory->lookups = keyspace_lookups(k);
    memory->lookups.hits -= s->stats.lookups_before.hits;
    memory->lookups.misses -= s->stats.lookups_before.misses;
    memory->expired_fields = expire_fields_gone(k) - s->stats.expired_fields_before;
    memory->waited_keys = machine_waited_keys(shard_machine(s->shard));
    memory->buried = graveyard_count(k);
    memory->purged = graveyard_purged(k) - s->stats.purged_before;
    memory->dataset = keyspace_used_bytes(k);
    memory->keys = keyspace_key_count(k);
}

bool server_database(struct server *s, uint32_t n, struct database_figures *db)
{
    if (s->shard == NULL)
        return false;
    struct keyspace *k = shard_keyspace(s->shard);
    if (n >= keyspace_database_count(k))
        return false;
    const uint64_t mean_ms = keyspace_mean_deadline(k, n), now_ms = MAX(s->now_ms, keyspace_now(k));
    *db = (struct database_figures){keyspace_size(k, n), keyspace_expires(k, n),
                                    keyspace_timed(k, n), mean_ms - MIN(mean_ms, now_ms)};
    return true;
}

#ifdef HAVE_JEMALLOC
static void take_text(void *context, const char *text)
{
    buf_append_string(context, text);
}
#endif

void server_malloc_stats(struct buf *text)
{
#ifdef HAVE_JEMALLOC
    malloc_stats_print(take_text, text, "");
#else
    buf_append_string(text, "Stats not supported for the current allocator");
#endif
}

static size_t unused_bytes(void)
{
#ifdef HAVE_JEMALLOC
    uint64_t epoch = 1;
    size_t pages = 0, size = sizeof(epoch);
    char name[64];
    snprintf(name, sizeof(name), "stats.arenas.%u.pdirty", (unsigned)MALLCTL_ARENAS_ALL);
    mallctl("epoch", &epoch, &size, &epoch, size); /* figures are as of then */
    size = sizeof(pages);
    mallctl(name, &pages, &size, NULL, 0);
    return pages * allocator_figure("arenas.page", 0); /* on arm64 not the kernel's size */
#else
    return SIZE_MAX;
#endif
}

/* What a flush took lies around for ten seconds otherwise. But where much is unused, large requests
 * come and go, and each page that is given back costs the next one a fault. */
void server_memory_after(enum worker worker)
{
    if (worker == WORKER_REST || worker == WORKER_SAVE || worker == WORKER_SCRUB ||
        (worker == WORKER_FLUSH && unused_bytes() <= UNUSED_MAX))
        server_purge_memory();
}

void server_purge_memory(void)
{
#ifdef HAVE_JEMALLOC
    char name[64];
    snprintf(name, sizeof(name), "arena.%u.purge", (unsigned)MALLCTL_ARENAS_ALL);
    mallctl(name, NULL, NULL, NULL, 0);
#else
    malloc_trim(0);
#endif
}
