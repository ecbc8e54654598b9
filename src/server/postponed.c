/* postponed.c -- see postponed.h. */

#include "server/postponed.h"

#include "base/panic.h"
#include "server/dispatch_internal.h"

/* Of one connection. As much may be published in one turn, before a jammed link is noticed. */
#define POSTPONED_BYTES_MAX CONN_READ_SIZE

/* Other nodes would tell the keyspace events of later writes before the message. */
static bool would_be_overtaken(const struct server *s)
{
    const uint32_t of_no_write = EVENT_KEYSPACE | EVENT_KEYEVENT | EVENT_EXPIRED | EVENT_EVICTED;
    return (s->settings->notify_keyspace_events & ~of_no_write) != 0 && shard_relays(s->shard);
}

bool postponed_add(struct incoming *in)
{
    struct conn *c = in->conn;
    if (c->slot_count == 0 || c->postponed.size + c->request_bytes > POSTPONED_BYTES_MAX ||
        would_be_overtaken(c->server))
        return false;
    const struct request request = dispatch_as_request(in, c->session.db);
    request_encode(&c->postponed, &request);
    dispatch_slot(in)->is_postponed = true;
    return true;
}

/* Its user's rights may have changed since it was dispatched. */
static void execute(struct conn *c, struct exec *x)
{
    struct buf why_not = {0};
    if (acl_permits(c, x->command, x->args, x->arg_count, &why_not))
        command_execute(x);
    else
        reply_error_bytes(x, buf_bytes(&why_not));
    buf_clear(&why_not);
}

void postponed_run(struct slot *slot)
{
    struct conn *c = slot->conn;
    struct reader reader;
    struct request r;
    reader_init(&reader, buf_bytes(&c->postponed));
    const bool is_whole = request_decode(&reader, &c->server->arena, &r);
    CHECK(is_whole);

    const struct incoming in = {.conn = c,
                                .parsed = r.args,
                                .arg_count = r.arg_count,
                                .command = slot->info->command,
                                .info = slot->info};
    struct exec x;
    dispatch_begin_reply(&x, slot, &in);
    slot->begun = ticks_now();
    slot_begin(slot);
    execute(c, &x);
    dispatch_account(slot, &x.reply);

    buf_consume(&c->postponed, request_size(&r));
    if (!postponed_any(c))
        buf_clear(&c->postponed);
}
