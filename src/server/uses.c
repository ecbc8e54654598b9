/* uses.c -- see uses.h. */

#include "server/uses.h"

#include "base/encode.h"
#include "keyspace/read_keys.h"
#include "server/relayed.h"
#include "server/server.h"

static_assert(READ_KEYS_MAX * sizeof(uint64_t) < SHARD_RELAY_MAX, "one message holds the list");

static void tell(struct server *s, const struct read_keys *read)
{
    struct buf told = {0};
    buf_append_u8(&told, RELAYED_USES);
    buf_append_le16(&told, (uint16_t)read->count);
    for (uint32_t i = 0; i < read->count; i++)
        buf_append_le64(&told, read->keys[i]);
    shard_relay(s->shard, 0, buf_bytes(&told));
    buf_clear(&told);
}

void uses_cron(struct server *s)
{
    const struct eviction eviction = machine_eviction(shard_machine(s->shard));
    const bool is_wanted = eviction.is_on && eviction.rule.order == EVICT_UNUSED &&
                           s->status.level >= FEATURE_LEVEL_USES_TOLD && shard_relays(s->shard);
    struct read_keys *read = keyspace_list_reads(shard_keyspace(s->shard), is_wanted);
    if (read == NULL || read->count == 0)
        return;
    if (!s->status.is_relay_jammed)
        tell(s, read);
    read->count = 0;
}

bool uses_told(struct server *s, struct reader *r)
{
    const struct bytes keys = reader_bytes(r, reader_le16(r) * sizeof(uint64_t));
    if (r->failed)
        return false;
    struct keyspace *k = shard_keyspace(s->shard);
    const uint64_t now_s = MAX(s->now_ms, keyspace_now(k)) / 1000;
    for (size_t at = 0; at < keys.size; at += sizeof(uint64_t))
        access_note(keyspace_access(k), get_le64(bytes_data(keys) + at), now_s);
    return true;
}
