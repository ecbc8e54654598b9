/* membership.c -- how members come, go and change their seats, step by step (change.h).
 *
 * What is asked is judged before anything is changed: a wrong, outdated or contradictory request
 * ends with an error and without a CONFIG entry. */

#include "node/consensus_internal.h"

#include <inttypes.h>

#include "base/hostname.h"
#include "base/panic.h"

#define CATCH_UP_LAG 256 /* entries: what goes in one or two APPENDs */
#define APPLY_WAIT_US (90 * SECOND_US) /* longer than the log that stays takes (compact.c) */

/* --- who is there, and how well --------------------------------------------------------------- */

/* What the core knows of a member; false: it knows none of that number. */
static bool find_progress(const struct consensus *c, raft_node node, struct raft_peer_status *found)
{
    struct raft_status status;
    raft_status(c->raft, &status);
    for (size_t i = 0; i < status.peer_count; i++) {
        if (status.peers[i].node != node)
            continue;
        *found = status.peers[i];
        return true;
    }
    return false;
}

static bool is_member(const struct consensus *c, raft_node node)
{
    struct raft_set all;
    config_nodes(&c->config, &all);
    return node_set_has(&all, node);
}

/* Is it still who it was when it comes back, or was its directory emptied? An empty node is not
 * introduced again and stays silent; so what it acknowledged earlier counts only once it speaks,
 * when what was on its way has arrived. An older copy has spoken too: to say who it is. */
static bool has_spoken_since(const struct consensus *c, raft_node node, uint64_t since_us)
{
    const struct peer *p = peer_find((struct consensus *)c, node);
    return p != NULL && !lives_refuses(c, node) &&
           p->heard_us > (since_us == 0 ? 0 : since_us + election_us(c));
}

static bool has_spoken(const struct consensus *c, raft_node node)
{
    const struct peer *p = peer_find((struct consensus *)c, node);
    return p != NULL && has_spoken_since(c, node, p->lost_us);
}

bool member_is_alive(const struct consensus *c, raft_node node)
{
    if (node == c->identity.node_id)
        return true;
    return has_spoken(c, node) &&
           c->now_us - peer_find((struct consensus *)c, node)->heard_us < 2 * election_us(c);
}

/* Only the reply to a heartbeat of ours shows it: a node that is to heal sends none, whichever
 * leader has let it, and nor does an older copy, whoever has found it out. Both send digests. */
static bool member_stays(const struct consensus *c, raft_node node)
{
    if (node == c->identity.node_id)
        return true;
    const struct peer *p = peer_find((struct consensus *)c, node);
    return member_is_alive(c, node) && c->now_us >= p->heals_until_us &&
           p->applied_us > c->leader_since_us && c->now_us - p->applied_us < 2 * election_us(c);
}

/* As a voter it could make the majority late, and so slow all writers (pace.h). One that is always
 * slower gets its seat in the end, and any at once while a voter is missing. */
static bool should_apply_first(const struct consensus *c, const struct peer *p)
{
    for (uint32_t i = 0; i < c->config.incoming.count; i++)
        if (!member_is_alive(c, c->config.incoming.node[i]))
            return false;
    return pace_may_be_late(c, p) &&
           (p->late_since_us == 0 || c->now_us - p->late_since_us < APPLY_WAIT_US);
}

bool learner_is_ready(const struct consensus *c, raft_node node)
{
    struct raft_peer_status progress;
    const struct peer *p = peer_find((struct consensus *)c, node);
    return has_spoken(c, node) && find_progress(c, node, &progress) &&
           progress.match_index > 0 && c->now_us >= p->heals_until_us &&
           progress.match_index + CATCH_UP_LAG >= entry_cache_next(&c->cache) &&
           !should_apply_first(c, p);
}

/* A CONFIG entry reaches a full disk, but not behind entries that it refuses. */
static bool waits_for_room(const struct consensus *c, raft_node node)
{
    const struct peer *p = peer_find((struct consensus *)c, node);
    struct raft_peer_status progress;
    return p != NULL && p->space == SPACE_NONE && find_progress(c, node, &progress) &&
           progress.match_index < c->commit_index;
}

bool config_can_decide(const struct consensus *c, const struct raft_config *config)
{
    uint32_t alive = 0;
    for (uint32_t i = 0; i < config->incoming.count; i++)
        alive += member_stays(c, config->incoming.node[i]) &&
                 !waits_for_room(c, config->incoming.node[i]);
    return alive > config->incoming.count / 2;
}

/* One that could lead is not enough: a voter that cannot may have the longer log, and an older
 * build does not pass it on (raft/election.c). */
static bool config_can_elect(struct consensus *c, const struct raft_config *config)
{
    const struct raft_set *voters = &config->incoming;
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++)
        count += member_stays(c, voters->node[i]) &&
                 !pace_cannot_lead(c, peer_find(c, voters->node[i]));
    return count > voters->count / 2;
}

/* Neither a snapshot nor room on its disk has to come first. */
static bool is_whole(const struct consensus *c, raft_node node)
{
    if (node == c->identity.node_id)
        return true;
    struct raft_status at;
    struct raft_peer_status progress;
    raft_status(c->raft, &at);
    const struct peer *p = peer_find((struct consensus *)c, node);
    return find_progress(c, node, &progress) && progress.match_index + 1 >= at.first_index &&
           !p->has_no_state && p->space != SPACE_NONE;
}

bool majority_stays_without(const struct consensus *c, raft_node node)
{
    const struct raft_set *voters = &c->config.incoming;
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++)
        count += voters->node[i] != node && member_stays(c, voters->node[i]) &&
                 is_whole(c, voters->node[i]);
    return count > voters->count / 2;
}

bool member_is_empty(const struct consensus *c, raft_node node)
{
    const struct peer *p = peer_find((struct consensus *)c, node);
    return p != NULL && p->up[CHANNEL_CONTROL] && p->empty_us != 0 &&
           p->heard_us < p->empty_us + election_us(c); /* what lingered */
}

/* A node that has acknowledged entries and is empty now has lost what it promised to keep: it must
 * come back as somebody new (§6.4), not under its old id. What it acknowledged to an earlier leader
 * we do not know: so an id is told only by the leader that gave it away, which heard of no entry
 * there; and not before no other leader could give it away as well. Nor to an empty node where one
 * has spoken under it: that would count its boots anew, and be taken for a former life. */
static bool can_be_introduced(const struct consensus *c, raft_node node)
{
    struct raft_peer_status progress;
    const struct peer *p = peer_find((struct consensus *)c, node);
    if (p != NULL && p->heard_us != 0 && p->heard_us <= p->empty_us)
        return false;
    return node >= c->first_given && c->config_index <= c->commit_index &&
           find_progress(c, node, &progress) && progress.match_index == 0;
}

/* Somebody else may just have told it: then it speaks soon. */
bool learner_is_emptied(const struct consensus *c, raft_node node)
{
    return c->config_index <= c->commit_index && !can_be_introduced(c, node) &&
           member_is_empty(c, node) &&
           c->now_us > peer_find((struct consensus *)c, node)->empty_us + 2 * election_us(c);
}

void membership_introduce(struct consensus *c, raft_node node)
{
    if (!can_be_introduced(c, node))
        return;
    struct peer *p = peer_find(c, node);
    if (p != NULL)
        p->heals_until_us = 0; /* it has come back empty */
    struct block *members = config_block(c, &c->config);
    buf_reset(&c->out);
    struct wire_introduce introduce = {.node = node};
    memcpy(introduce.cluster_id, c->identity.cluster_id, sizeof(introduce.cluster_id));
    memcpy(introduce.hash_key, c->identity.hash_key, sizeof(introduce.hash_key));
    wire_encode_introduce(&c->out, &introduce, block_bytes(members));
    const struct bytes part = buf_bytes(&c->out);
    peers_send_frame(c, node, CHANNEL_CONTROL, &part, 1);
    block_unref(members);
}

/* --- proposing -------------------------------------------------------------------------------- */

struct members membership_now(const struct consensus *c)
{
    return (struct members){
        .config = {.incoming = c->config.incoming, .learners = c->config.learners},
        .next_node = c->next_node,
        .level = c->level,
        .spares = c->spares,
    };
}

enum status membership_propose(struct consensus *c, const struct members *target, raft_index *index)
{
    const bool same_spares = target->spares.count == c->spares.count &&
                             memcmp(&target->spares, &c->spares, sizeof(c->spares)) == 0;
    const raft_node next_node = c->next_node;
    const uint32_t level = c->level;
    const struct raft_set spares = c->spares;
    CHECK(target->level >= level);
    c->next_node = target->next_node; /* the entry is written with these */
    c->level = target->level;
    c->spares = target->spares;
    const struct raft_input input = {.type = RAFT_CHANGE, .config = &target->config,
                                     .ok = !same_spares || target->level != level};
    const enum status status = core_step(c, &input, index);
    if (status != STATUS_OK) {
        c->next_node = next_node;
        c->level = level;
        c->spares = spares;
    }
    return status;
}

/* A new leader, or one with a new member, has yet to hear the reply to a heartbeat. */
static void refuse_unless_it_passes(struct consensus *c, struct change *change, const char *why)
{
    if (change->doubt_us == 0)
        change->doubt_us = c->now_us;
    if (c->now_us - change->doubt_us >= election_us(c) / 2)
        change_end(c, change, false, "%s", why);
}

/* Goes on to step once the core has taken the change; if it is busy it is asked again later. */
static void propose(struct consensus *c, struct change *change, const struct members *target,
                    enum change_step step)
{
    if (!config_can_decide(c, &target->config)) {
        refuse_unless_it_passes(c, change, "most of the voters that there would be do not answer "
                                "or have no room, and without them nothing could be decided: bring "
                                "them back first, or remove those that are gone");
        return;
    }
    if (!node_set_has(&target->config.incoming, c->identity.node_id) &&
        !config_can_elect(c, &target->config)) {
        refuse_unless_it_passes(c, change, "the leader would leave, and too many of the other "
                                "voters cannot lead: they are quarantined, or wait for a snapshot; "
                                "see RAFT DOCTOR");
        return;
    }
    change->doubt_us = 0;
    switch (membership_propose(c, target, &change->index)) {
    case STATUS_OK:
        change->deadline_us = c->now_us + CHANGE_COMMIT_US;
        change->step = step;
        return;
    case STATUS_STALE:
        change_end(c, change, true, "OK");
        return;
    case STATUS_INVALID:
        change_end(c, change, false, "the cluster cannot have these members: at least one voter "
                   "must stay, and %d nodes are the most", RAFT_NODES_MAX);
        return;
    default:
        return;
    }
}

/* A joint configuration counts both the node that comes and the one that goes. */
static void end_for_lack_of_place(struct consensus *c, struct change *change)
{
    if (change->op != ADMIN_REPLACE) {
        change_end(c, change, false, "a cluster has at most %d nodes", RAFT_NODES_MAX);
        return;
    }
    change_end(c, change, false,
               "a cluster has at most %d nodes, and a replacement needs a free place: first RAFT "
               "REMOVE %" PRIu64 ", then RAFT ADD %.100s:%u%s",
               RAFT_NODES_MAX, change->old, change->address.host, (unsigned)change->address.port,
               node_set_has(&c->spares, change->old) ? " LEARNER" : "");
}

static void add_learner(struct consensus *c, struct change *change)
{
    struct members target = membership_now(c);
    node_set_remove(&target.config.learners, change->emptied);
    node_set_remove(&target.spares, change->emptied);
    struct raft_set all;
    config_nodes(&target.config, &all);
    if (all.count >= RAFT_NODES_MAX) {
        end_for_lack_of_place(c, change);
        return;
    }
    node_set_add(&target.config.learners, change->node);
    if (change->op != ADMIN_ADD) /* not to be promoted before its time */
        node_set_add(&target.spares, change->node);
    target.next_node = MAX(c->next_node, change->node + 1); /* this id is used up */
    propose(c, change, &target, CHANGE_LEARNER);
}

static void make_voter(struct consensus *c, struct change *change)
{
    struct members target = membership_now(c);
    node_set_remove(&target.config.learners, change->node);
    node_set_remove(&target.spares, change->node);
    node_set_add(&target.config.incoming, change->node);
    propose(c, change, &target, CHANGE_VOTER);
}

/* The new one takes the seat that the old one had: a voter's, or a learner's. */
static void take_seat(struct consensus *c, struct change *change)
{
    if (!is_member(c, change->old)) {
        change_end(c, change, false, "node %" PRIu64 " was removed meanwhile; node %" PRIu64
                   " is a spare now: RAFT PROMOTE it, or RAFT REMOVE it", change->old,
                   change->node);
        return;
    }
    struct members target = membership_now(c);
    if (!node_set_has(&target.spares, change->old))
        node_set_remove(&target.spares, change->node);
    if (node_set_has(&target.config.incoming, change->old)) {
        node_set_remove(&target.config.learners, change->node);
        node_set_add(&target.config.incoming, change->node);
    }
    node_set_remove(&target.config.incoming, change->old);
    node_set_remove(&target.config.learners, change->old);
    node_set_remove(&target.spares, change->old);
    propose(c, change, &target, CHANGE_VOTER);
}

/* --- beginning -------------------------------------------------------------------------------- */

/* The member at address; 0 = none. Whoever was there before and is none any more is forgotten. */
static raft_node member_at(struct consensus *c, const struct peer_address *address)
{
    raft_node node;
    while ((node = book_node_at(&c->book, address)) != 0 && !is_member(c, node)) {
        node_set_remove(&c->guests, node);
        book_forget(&c->book, node);
    }
    return node;
}

/* It must speak once more, however much it has acknowledged. */
static void start_catch_up(struct consensus *c, struct change *change, raft_node node)
{
    change->node = node;
    change->step = CHANGE_CATCH_UP;
    change->since_us = change->catch_up_us = c->now_us;
    change->deadline_us = c->now_us + (node_set_has(&c->config.learners, node)
                                       ? CHANGE_CATCH_UP_US : CHANGE_CONTACT_US);
}

static void start_contact(struct consensus *c, struct change *change)
{
    change->node = c->next_node;
    change->step = CHANGE_CONTACT;
    change->deadline_us = c->now_us + CHANGE_CONTACT_US;
    book_set(&c->book, change->node, &change->address);
    peers_connect(c);
}

/* A voter is at the address of a new node: if it is still there, all is as it was asked for. */
static void at_a_voters_place(struct consensus *c, struct change *change, raft_node known)
{
    if (change->op != ADMIN_ADD && !member_is_alive(c, known)) {
        change_end(c, change, false,
                   "node %" PRIu64 " is known there and votes already; if its directory was "
                   "emptied: RAFT REPLACE %" PRIu64 " %.100s:%u",
                   known, known, change->address.host, (unsigned)change->address.port);
    } else if (change->op != ADMIN_ADD) {
        change_end(c, change, false, "node %" PRIu64 " is there and votes already", known);
    } else if (known == c->identity.node_id) {
        change->node = known;
        change_end(c, change, true, "OK");
    } else {
        start_catch_up(c, change, known);
    }
}

static void start_add(struct consensus *c, struct change *change)
{
    const raft_node known = member_at(c, &change->address);
    if (known == 0) {
        start_contact(c, change);
    } else if (!node_set_has(&c->config.learners, known)) {
        at_a_voters_place(c, change, known);
    } else if (change->op == ADMIN_ADD_LEARNER && !node_set_has(&c->spares, known)) {
        struct members target = membership_now(c);
        node_set_add(&target.spares, known);
        change->node = known;
        propose(c, change, &target, CHANGE_LEARNER);
    } else {
        start_catch_up(c, change, known);
    }
}

raft_node learner_beside(const struct consensus *c, raft_node old,
                         const struct peer_address *address)
{
    for (uint32_t i = 0; i < c->config.learners.count; i++) {
        const raft_node node = c->config.learners.node[i];
        const struct peer_address *at = book_find(&c->book, node);
        if (node > old && at != NULL && address != NULL && address_equal(at, address))
            return node;
    }
    return 0;
}

/* The new node may stand where the old one stood, if that has lost its directory. */
static void start_replace(struct consensus *c, struct change *change)
{
    const raft_node begun = learner_beside(c, change->old, &change->address);
    if (!is_member(c, change->old)) {
        change_end(c, change, false, "node %" PRIu64 " is not a member", change->old);
        return;
    }
    const raft_node known = member_at(c, &change->address);
    if (begun != 0) {
        start_catch_up(c, change, begun);
    } else if (known == 0) {
        start_contact(c, change);
    } else if (known != change->old && node_set_has(&c->config.learners, known)) {
        start_catch_up(c, change, known);
    } else if (known != change->old) {
        at_a_voters_place(c, change, known);
    } else if (member_is_alive(c, known)) {
        change_end(c, change, false, "node %" PRIu64 " itself is at %.100s:%u and answers: stop it "
                   "and empty its directory, or give another address", known,
                   change->address.host, (unsigned)change->address.port);
    } else {
        start_contact(c, change);
    }
}

struct change *membership_addition(struct consensus *c)
{
    for (size_t i = 0; i < CHANGES_MAX; i++)
        if (change_dials(c->changes[i].op) && c->changes[i].step > CHANGE_START &&
            c->changes[i].step < CHANGE_FORWARDED)
            return &c->changes[i];
    return NULL;
}

bool membership_take_turn(struct consensus *c, const struct peer_address *address)
{
    struct change *other = membership_addition(c);
    if (other == NULL)
        return true;
    const struct peer *p = peer_find(c, other->node);
    if (other->step != CHANGE_CATCH_UP || !node_set_has(&c->config.learners, other->node) ||
        address_equal(&other->address, address) || p == NULL || p->up[CHANNEL_CONTROL] ||
        c->now_us - MAX(p->heard_us, other->begun_us) <= CHANGE_CONTACT_US)
        return false;
    change_end(c, other, false,
               "node %" PRIu64 " is a learner, but is not reached, and another node waits to be "
               "added: start it and ask again, or RAFT REMOVE it",
               other->node);
    return true;
}

/* A client that has timed out asks again: that waits for the addition under way, while its node
 * answers. Only the newest repetition does, or those of clients that are gone would take all
 * places. */
static void wait_if_repeated(struct consensus *c, struct change *change)
{
    const struct change *first = membership_addition(c);
    if (!change_repeats(change, first) || !member_is_alive(c, first->node))
        return;
    for (size_t i = 0; i < c->changes_used; i++)
        if (change_repeats(&c->changes[i], first) && c->changes[i].id > change->id)
            return;
    change->deadline_us = c->now_us + CHANGE_START_US;
}

static void start_dialing(struct consensus *c, struct change *change)
{
    if (change->address.host[0] == '\0' || change->address.port == 0) {
        change_end(c, change, false, "an address is host:port of the new node's peer channel");
        return;
    }
    if (!membership_take_turn(c, &change->address)) {
        wait_if_repeated(c, change);
        return; /* it has CHANGE_START_US to get it */
    }
    if (change->op == ADMIN_REPLACE)
        start_replace(c, change);
    else
        start_add(c, change);
}

static void start_remove(struct consensus *c, struct change *change)
{
    if (!is_member(c, change->node)) {
        change_end(c, change, false, "node %" PRIu64 " is not a member", change->node);
        return;
    }
    struct members target = membership_now(c);
    node_set_remove(&target.config.incoming, change->node);
    node_set_remove(&target.config.learners, change->node);
    node_set_remove(&target.spares, change->node);
    if (target.config.incoming.count == 0)
        change_end(c, change, false, "the last voter cannot be removed");
    else
        propose(c, change, &target, CHANGE_VOTER);
}

static void start_promote(struct consensus *c, struct change *change)
{
    if (!is_member(c, change->node))
        change_end(c, change, false, "node %" PRIu64 " is not a member", change->node);
    else if (!node_set_has(&c->config.learners, change->node))
        change_end(c, change, false, "node %" PRIu64 " votes already", change->node);
    else
        start_catch_up(c, change, change->node);
}

void membership_start(struct consensus *c, struct change *change)
{
    if (change_dials(change->op))
        start_dialing(c, change);
    else if (change->op == ADMIN_REMOVE)
        start_remove(c, change);
    else
        start_promote(c, change);
}

/* --- going on --------------------------------------------------------------------------------- */

bool membership_is_committed(const struct consensus *c, const struct change *change)
{
    return c->commit_index >= change->index && !config_is_joint(&c->config) &&
           c->config_index <= c->commit_index;
}

/* A copy of a large state may take hours: it is waited for while anything moves. */
static void wait_on(struct consensus *c, struct change *change, raft_index match_index)
{
    const bool is_sent = c->send.step != SEND_IDLE && c->send.to == change->node;
    if (!is_sent && match_index <= change->reached)
        return;
    change->reached = MAX(change->reached, match_index);
    change->deadline_us = c->now_us + CHANGE_CATCH_UP_US;
}

/* The node was reached at the address that was asked for, and is heard; but it announces another,
 * where it is not, as with settings that were copied from a member. true: the change has ended. */
static bool end_if_astray(struct consensus *c, struct change *change)
{
    const struct peer *p = peer_find(c, change->node);
    if (!change_dials(change->op) || p == NULL || p->up[CHANNEL_CONTROL] ||
        address_equal(&p->address, &change->address) ||
        c->now_us - p->heard_us > CHANGE_CONTACT_US) {
        change->astray_us = 0;
        return false;
    }
    if (change->astray_us == 0)
        change->astray_us = c->now_us;
    if (c->now_us - change->astray_us <= CHANGE_CONTACT_US)
        return false;
    change_end(c, change, false, "node %" PRIu64 " announces %.100s:%u, and is not reached there: "
               "correct its announce-host or announce-peer-port, restart it, and ask again",
               change->node, p->address.host, (unsigned)p->address.port);
    return true;
}

/* An answer may wait for an introduction, or for the replacement of a learner that was emptied. */
static bool answer_is_overdue(const struct consensus *c, uint64_t asked_us)
{
    return c->now_us - asked_us > CHANGE_CONTACT_US + 2 * election_us(c);
}

/* The learner is reached, but has never been heard: it answers on a connection of its own, to the
 * address that this node announces. Not refused beforehand, even if that is no address: a hint in
 * its setting peer may lead it here. true: the change has ended. */
static bool end_if_unanswerable(struct consensus *c, struct change *change)
{
    const struct peer *p = peer_find(c, change->node);
    const struct peer_address *self = &c->o.self, *told = book_find(&c->book, c->identity.node_id);
    if (p == NULL || p->heard_us != 0 || !p->up[CHANNEL_CONTROL] ||
        !answer_is_overdue(c, MAX(p->up_us, change->catch_up_us)))
        return false;
    if (self->host[0] != '\0' && !hostname_is_well_formed(bytes_from_string(self->host)))
        change_end(c, change, false,
                   "node %" PRIu64 " cannot answer: the announce-host of node %" PRIu64 " is not a "
                   "host name or IP address; correct it, restart that node, and ask again",
                   change->node, c->identity.node_id);
    else
        change_end(c, change, false,
                   "node %" PRIu64 " is reached, but does not answer: it must reach node %" PRIu64
                   " at %.80s:%u; check announce-host, announce-peer-port, bind and firewall of "
                   "node %" PRIu64 ", and ask again",
                   change->node, c->identity.node_id,
                   told != NULL ? told->host : "<source address>",
                   (unsigned)(told != NULL ? told : self)->port, c->identity.node_id);
    return true;
}

/* Of a request about a learner that was there before it: only one that answers is waited for. An
 * empty node cannot, until it is introduced or replaced. */
static bool is_silent_from_the_start(const struct consensus *c, const struct change *change)
{
    return change->since_us != 0 && !has_spoken_since(c, change->node, change->since_us) &&
           answer_is_overdue(c, change->since_us) &&
           !(change_dials(change->op) && member_is_empty(c, change->node));
}

static bool has_fallen_silent(struct consensus *c, const struct change *change)
{
    const struct peer *p = peer_find(c, change->node);
    return p != NULL && c->now_us - MAX(p->heard_us, change->catch_up_us) >
                            CHANGE_SILENT_US + 2 * election_us(c);
}

/* true: the change has ended. */
static bool end_if_silent(struct consensus *c, struct change *change)
{
    if (change->astray_us != 0 ||
        (!is_silent_from_the_start(c, change) && !has_fallen_silent(c, change)))
        return false;
    change_end(c, change, false,
               "node %" PRIu64 " is a learner, but does not answer: start it and ask again, or "
               "RAFT REMOVE it; if it runs, see RAFT DOCTOR there",
               change->node);
    return true;
}

static void catch_up(struct consensus *c, struct change *change)
{
    struct raft_peer_status progress;
    if (!find_progress(c, change->node, &progress)) {
        change_end(c, change, false, "node %" PRIu64 " was removed meanwhile", change->node);
        return;
    }
    if (end_if_astray(c, change))
        return;
    if (progress.match_index == 0 && c->now_us - change->told_us > SECOND_US) {
        change->told_us = c->now_us;
        membership_introduce(c, change->node);
    }
    const bool votes = node_set_has(&c->config.incoming, change->node);
    if (!votes)
        wait_on(c, change, progress.match_index);
    if (change_dials(change->op) && !votes && learner_is_emptied(c, change->node)) {
        change->emptied = change->node; /* another takes its place */
        start_contact(c, change);
        return;
    }
    if (!votes && (end_if_unanswerable(c, change) || end_if_silent(c, change)))
        return;
    if (!has_spoken_since(c, change->node, change->since_us) ||
        (!votes && !learner_is_ready(c, change->node)))
        return;
    if (votes ? change->op == ADMIN_ADD : change->op == ADMIN_ADD_LEARNER)
        change_end(c, change, true, "OK");
    else if (change->op == ADMIN_REPLACE)
        take_seat(c, change);
    else
        make_voter(c, change);
}

/* A learner that has said since the dialing began that it is at that address; 0 = none. */
static raft_node learner_come(const struct consensus *c, const struct change *change)
{
    const raft_node node = learner_beside(c, change->old, &change->address);
    return change->op != ADMIN_ADD_LEARNER || node_set_has(&c->spares, node) ? node : 0;
}

/* Who knows less than the level in force could not take the log. It may rise later: by then the new
 * node is a member, and is asked (caretaker.c). */
static void contact(struct consensus *c, struct change *change)
{
    const raft_node come = change->emptied == 0 ? learner_come(c, change) : 0;
    if (come != 0) {
        start_catch_up(c, change, come);
        peers_connect(c); /* forgets the id that was not used */
        return;
    }
    const struct peer *p = peer_find(c, change->node);
    if (p == NULL || !p->up[CHANNEL_CONTROL])
        return;
    if (p->build.level < c->level)
        change_end(c, change, false, "the node at %.100s:%u runs version %s, which knows feature "
                   "level %u; the cluster has level %u: run the newer version there",
                   change->address.host, (unsigned)change->address.port, p->build.version,
                   p->build.level, c->level);
    else
        add_learner(c, change);
}

void membership_go_on(struct consensus *c, struct change *change)
{
    switch (change->step) {
    case CHANGE_CONTACT:
        contact(c, change);
        return;
    case CHANGE_LEARNER:
        if (!membership_is_committed(c, change))
            return;
        change->step = CHANGE_CATCH_UP;
        change->deadline_us = c->now_us + CHANGE_CATCH_UP_US;
        change->catch_up_us = c->now_us;
        change->told_us = 0;
        change->since_us = 0; /* it was of the emptied learner in whose place this one is */
        return;
    case CHANGE_CATCH_UP:
        catch_up(c, change);
        return;
    case CHANGE_VOTER:
        if (membership_is_committed(c, change))
            change_end(c, change, true, "OK");
        return;
    case CHANGE_FREE:
    case CHANGE_START:
    case CHANGE_TRANSFER:
    case CHANGE_FORWARDED:
        return;
    }
}
