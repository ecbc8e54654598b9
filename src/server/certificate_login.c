#include "server/certificate_login.h"

#include "base/log.h"
#include "runtime/certificates.h"
#include "server/acl.h"
#include "server/route.h"
#include "server/server.h"

/* The first name that is a user who is on. */
static void login(struct conn *c)
{
    struct server *s = c->server;
    const enum certificate_name kind = (enum certificate_name)s->config.tls_user;
    struct buf name = {0};
    for (uint32_t i = 0; certificate_name(c->stream.tls, kind, i, &name); i++) {
        const struct acl_user *u = acl_user_by_name(s->acl, buf_bytes(&name));
        if (u == NULL || !u->is_on)
            continue;
        c->session.user = u->id;
        c->session.is_authenticated = true;
        buf_clear(&name);
        return;
    }
    if (certificate_name(c->stream.tls, kind, 0, &name))
        acl_log_certificate(c, buf_bytes(&name));
    buf_clear(&name);
}

static void turn_away(struct conn *c, const char *text)
{
    buf_append_string(&c->out, text);
    conn_finish(c);
}

void certificate_login_begin(struct conn *c)
{
    struct server *s = c->server;
    struct buf name = {0};
    const enum certificate_name kind = (enum certificate_name)s->config.tls_user;
    const bool has_name = certificate_name(c->stream.tls, kind, 0, &name);
    buf_clear(&name);
    if (!has_name)
        return;
    /* Nobody has told it of other users than its own; or no answer comes before SCRIPT KILL. */
    if (s->shard == NULL || s->busy.script != NULL) {
        login(c);
        return;
    }
    struct slot *slot = slot_push(c, NULL);
    slot->kind = SLOT_CERTIFICATE;
    c->state = CONN_ALONE;
    if (route_confirm(slot))
        return;
    slot_pop(slot);
    turn_away(c, "-CLUSTERDOWN too much is in flight\r\n");
}

void certificate_login_finish(struct slot *slot, bool failed)
{
    if (failed)
        turn_away(slot->conn, "-CLUSTERDOWN no majority of the cluster is there to say whose "
                              "certificate this is\r\n");
    else
        login(slot->conn);
}
