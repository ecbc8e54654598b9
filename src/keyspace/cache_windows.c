/* cache_windows.c -- the memory of windows (kv/kv_windows.h): a share beside the cache's size, and
 * what rows leave of that size. Once rows are evicted anyway, they give way to windows that
 * are used again within a lap of the hand, as they would to other rows. */

#include "keyspace/cache_rows.h"

#include "kv/kv_windows.h"

#define WINDOWS_SHARE 32
#define EARNED_SHARE 4 /* at most; the rest may all be changes */
#define VIEW_WINDOWS_BYTES ((size_t)4 << 20)

static size_t bytes_of_windows(const struct kv_windows *windows)
{
    return windows == NULL ? 0 : kv_windows_bytes(windows);
}

static size_t room(const struct cache *c)
{
    if (c->is_of_view)
        return VIEW_WINDOWS_BYTES;
    const size_t taken = c->bytes + bytes_of_windows(c->stale_windows);
    return c->size_bytes / WINDOWS_SHARE + c->size_bytes - MIN(c->size_bytes, taken);
}

struct kv_windows *cache_windows(struct cache *c)
{
    if (c->windows == NULL)
        c->windows = kv_windows_new(c->kv, room(c));
    return c->windows;
}

static void free_stale(struct cache *c)
{
    kv_windows_free(c->stale_windows);
    c->stale_windows = NULL;
}

void cache_drop_windows(struct cache *c)
{
    if (bytes_of_windows(c->windows) > bytes_of_windows(c->stale_windows)) {
        free_stale(c);
        c->stale_windows = c->windows;
    } else {
        kv_windows_free(c->windows);
    }
    c->windows = NULL;
}

void cache_free_windows(struct cache *c)
{
    cache_drop_windows(c);
    free_stale(c);
}

/* A lap takes only a part of it away: after a flush the windows have to be read again first. */
static void note_earned(struct cache *c)
{
    const size_t reused = c->windows == NULL ? 0 : kv_windows_reused_bytes(c->windows);
    if (c->windows_lap != c->lap) {
        c->windows_lap = c->lap;
        c->windows_earned /= 2;
        if (c->windows != NULL)
            kv_windows_begin_lap(c->windows);
    }
    const size_t earned_max = c->has_evicted ? c->size_bytes / EARNED_SHARE : 0;
    c->windows_earned = MIN(MAX(c->windows_earned, reused), earned_max);
}

void cache_trim_windows(struct cache *c)
{
    note_earned(c);
    if (c->stale_windows != NULL) {
        kv_windows_resize(c->stale_windows, 0);
        if (kv_windows_bytes(c->stale_windows) == 0)
            free_stale(c);
    }
    if (c->windows != NULL)
        kv_windows_resize(c->windows, room(c));
}

bool cache_has_spare_windows(const struct cache *c)
{
    return c->stale_windows != NULL || bytes_of_windows(c->windows) > room(c);
}

size_t cache_window_bytes(const struct cache *c)
{
    return bytes_of_windows(c->windows) + bytes_of_windows(c->stale_windows);
}
