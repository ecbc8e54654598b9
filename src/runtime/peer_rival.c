/* peer_rival.c -- two processes as one node: one was started on a copy of the other's directory.
 *
 * A copy of a running node looks like a later start of it (node/lives.h). Once a peer has heard
 * it, the original counts as the older one for good. So the copy must not be heard:
 *
 *   listener  while a node speaks from one place, it is refused from any other
 *   dialer    refused so for longer than a dead process could seem to speak, it is the copy
 *
 * A node that has really moved waits PEER_SILENT_US at most, and only if its old machine has left
 * the connections open. */

#include "runtime/peer_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "node/members.h"

/* The second half is for frames that were on their way when their process died. */
#define COPY_REFUSED_US (2 * PEER_SILENT_US)

/* --- the listener's side ---------------------------------------------------------------------- */

/* Two processes cannot have one address; a node whose network comes and goes keeps its own. */
static bool are_from_one_place(const struct peer_conn *a, const struct peer_conn *b)
{
    return address_equal(&a->hello.announce, &b->hello.announce) &&
           strcmp(a->source, b->source) == 0;
}

static bool are_of_one_node(const struct hello *a, const struct hello *b)
{
    return a->from == b->from && a->incarnation == b->incarnation &&
           memcmp(a->cluster_id, b->cluster_id, sizeof(a->cluster_id)) == 0;
}

/* On either channel: between followers the control connection is silent. */
static bool is_heard(const struct peer_conn *c)
{
    const struct queue *incoming = &c->peers->incoming;
    const uint64_t now_us = clock_boot_us();
    for (const struct queue_node *at = queue_first(incoming); at != NULL;
         at = queue_next(incoming, at)) {
        const struct peer_conn *other = container_of(at, struct peer_conn, node);
        if (other->state == CONN_UP && are_of_one_node(&other->hello, &c->hello) &&
            are_from_one_place(other, c) && now_us - other->heard_us < PEER_SILENT_US)
            return true;
    }
    return false;
}

bool rival_defends(const struct peer_conn *older, const struct peer_conn *c,
                   char why[static PEER_REFUSAL_MAX])
{
    if (!are_of_one_node(&older->hello, &c->hello) || are_from_one_place(older, c) ||
        !is_heard(older))
        return false;
    (void)snprintf(why, PEER_REFUSAL_MAX,
                   PEER_REFUSAL_RIVAL "%" PRIu64 ": %.45s:%u is refused while %.45s:%u speaks",
                   c->hello.from, c->source, (unsigned)c->hello.announce.port, older->source,
                   (unsigned)older->hello.announce.port);
    return true;
}

/* --- the dialer's side ------------------------------------------------------------------------ */

/* A link that has been up is that of a process that was here first. */
void rival_note_failure(struct link *l, const char *why)
{
    struct peers *p = l->peers;
    if (l->has_been_up ||
        !bytes_has_prefix(bytes_from_string(why), BYTES("ERR " PEER_REFUSAL_RIVAL))) {
        l->contested_us = 0;
        return;
    }
    if (l->contested_us == 0)
        l->contested_us = clock_boot_us();
    /* By the dial, not by now: the refusal may have waited while this process stood still. */
    if (l->dialed_us < l->contested_us + COPY_REFUSED_US || p->is_copy)
        return;
    p->is_copy = true;
    if (p->found_copy != NULL)
        p->found_copy(p->context, why + strlen("ERR "));
}

bool rival_is_suspected(const struct peers *p)
{
    for (size_t i = 0; i < p->link_count; i++)
        if (p->links[i]->contested_us != 0)
            return true;
    return false;
}
