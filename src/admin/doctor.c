/* doctor.c -- see doctor.h. Each check looks at one thing in what the consensus half told last, and
 * says in plain words what it found and what to do. A leader sees most; others say who leads. */

#include "admin/doctor.h"

#include <stdarg.h>
#include <stdio.h>
#include "node/wire.h"
#include "server/config_file.h"
#include "server/node.h"
#include "server/server.h"
#include "server/tls_reload.h"

#define U(value) ((unsigned long long)(value))
#define LAG_ENTRIES 10000       /* behind the leader */
#define LATE_MS 5000            /* in apply, without a break */
#define WALL_OFF_MS 2000        /* a leader hands over at 10 s */
#define WRITE_SLOW_MS 500       /* the oldest log write under way */
#define CHANGE_SLOW_MS 30000    /* a change of members under way */
#define SNAPSHOT_SLOW_MS 600000
#define CERTIFICATE_DAYS 14     /* before it expires */

struct doctor {
    struct server *s;
    const struct consensus_status *status;
    doctor_says *says;
    void *context;
    uint32_t findings;
};

static void say(struct doctor *d, const char *what_to_do, const char *format, ...)
    PRINTF_LIKE(3, 4);

static void say(struct doctor *d, const char *what_to_do, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    d->findings++;
    d->says(d->context, text, what_to_do);
}

static bool is_leader(const struct doctor *d)
{
    return d->status->raft.role == RAFT_LEADER;
}

/* Whether the member answers, as far as this node can tell: a leader hears from all, the others
 * know whether their connection is up. */
static bool is_down(const struct doctor *d, uint32_t i)
{
    const struct member *m = &d->status->members[i];
    const uint64_t silent_ms = d->status->last_contact_ms[i];
    const struct config *config = &d->s->config;
    const uint64_t limit_ms = 2 * (uint64_t)(config->election_ticks * config->tick_ms);
    if (m->node == node_id(d->s->node))
        return false;
    return !m->is_connected || (is_leader(d) && silent_ms > limit_ms);
}

/* Whether a member refuses this process, since another one is connected there as this node. Then a
 * quarantine, a lost majority and lost members are what this process sees, not what the cluster
 * has: replacing this node's number, or recovering from here, would harm the original. */
static bool has_rival(const struct doctor *d)
{
    for (uint32_t i = 0; i < d->status->member_count; i++)
        if (bytes_has_prefix(bytes_from_string(d->status->members[i].failure),
                             BYTES("ERR " PEER_REFUSAL_RIVAL)))
            return true;
    return false;
}

/* --- the checks, the worst first -------------------------------------------------------------- */

static void check_rival(struct doctor *d)
{
    if (has_rival(d))
        say(d, "if this node has just moved from a machine that died: wait some seconds. Else stop "
               "the process on the copy, most likely this one, unless it ends by itself, and leave "
               "the original running. For one more node: start it with an empty directory, and "
               "RAFT ADD it",
            "Two processes run as node %llu: one was started on a copy of the other's directory. "
            "Members refuse this one, and talk to the other.", U(node_id(d->s->node)));
}

static void check_service(struct doctor *d)
{
    const struct consensus_status *status = d->status;
    if (status->removed)
        say(d, "use another node; to use this machine again: stop the node, empty its directory, "
            "start it, RAFT ADD it on a member", "This node was removed from its cluster.");
    if (has_rival(d))
        return;
    if (status->quarantined)
        say(d, d->s->config.auto_heal
               ? "wait: with auto-heal yes it wipes itself when all others are well, and comes "
                 "back as a new node"
               : "if the others have a leader: stop it, empty its directory, start it, and on "
                 "another node: RAFT REPLACE <its number> <its peer address>",
            "This node is quarantined: %s. It answers no command on data.",
            status->outlived ? "it runs on an older copy of its directory, and lacks what it has "
                               "promised since; or a copy of its directory was started elsewhere"
                             : "its state differs from what a majority has");
    else if (status->digest_wrong != 0)
        say(d, "wait: it hands over leadership, then it is quarantined",
            "This node's state differs from the majority's at index %llu.",
            U(status->digest_wrong));
    if (is_leader(d) && status->digest_accused != 0)
        say(d, "look at RAFT DOCTOR there; unless auto-heal is on: RAFT REPLACE it by an empty "
               "node",
            "Node %llu's state differs from what a majority has.", U(status->digest_accused));
}

static void check_start(struct doctor *d)
{
    const uint64_t index = d->s->status.ended_in;
    if (index == 0)
        return;
    char what_to_do[160];
    snprintf(what_to_do, sizeof(what_to_do), "wait; if it ends again in the same entry, see "
             "\"An entry that ends every node\" in OPERATIONS.md (avow-check skip DIR %llu)",
             U(index));
    say(d, what_to_do, "The last start of this node ended while it applied entry %llu of the log.",
        U(index));
}

/* What ends this node in apply for want of memory ends it again at each start. */
static void check_memory(struct doctor *d)
{
    const uint64_t limit = server_memory_limit(), needed = server_memory_needed(d->s);
    if (needed > limit)
        say(d, "give it more, or lower cache-size here, or the other two for all nodes",
            "This node can have %llu MiB of memory; cache-size, apply-bytes-max and "
            "script-memory-max allow %llu: one request may end it.",
            U(limit >> 20), U(needed >> 20));
}

static void check_settings(struct doctor *d)
{
    struct bytes rest = buf_bytes(&d->s->config.warnings), line;
    while (config_cut_line(&rest, &line))
        say(d, "correct it and restart this node", "A setting is wrong: %.*s.", (int)line.size,
            (const char *)line.data);
}

static void check_leader(struct doctor *d)
{
    uint32_t voters = 0, down = 0, lost = 0;
    for (uint32_t i = 0; i < d->status->member_count; i++) {
        const struct member *m = &d->status->members[i];
        const bool is_lost = m->node == node_id(d->s->node) ? d->status->outlived
                                                            : m->is_outlived || m->is_empty;
        voters += m->voter;
        lost += m->voter && is_lost;
        down += m->voter && !is_lost && is_down(d, i);
    }
    if (d->status->raft.leader != 0 || d->status->removed || has_rival(d))
        return;
    if (voters == 0)
        say(d, "if it stays so, see that the members can reach this node at its announce-host",
            "This node is being added, and has got nothing from a leader yet.");
    else if (lost > 0 && (down + lost) * 2 >= voters)
        say(d, "bring back the nodes or disks that are missing; else see \"A majority is lost for "
               "good\" in OPERATIONS.md, before any directory is emptied",
            "No leader, and no majority: of %u voters, %u run on an empty directory or an older "
            "copy, and %u cannot be reached. Reads and writes wait.", voters, lost, down);
    else if (down * 2 >= voters)
        say(d, "start the nodes that are down; if they are lost for good: docs on avow-check "
               "recover", "No leader, and no majority: %u of %u voters cannot be reached. Reads "
            "and writes wait.", down, voters);
    else
        say(d, "wait a second and look again; if it stays so, look at network and clocks between "
               "the nodes, and at election-ticks", "No leader is known at the moment.");
}

static void say_emptied(struct doctor *d, const struct member *m)
{
    char what_to_do[HOST_MAX + 128];
    snprintf(what_to_do, sizeof(what_to_do),
             "see that its disk is mounted; if that is lost, and auto-heal is off: "
             "RAFT REPLACE %llu %s:%u",
             U(m->node), m->address.host, m->address.port);
    say(d, what_to_do, "Node %llu (%s:%u, a voter) is down: an empty node answers in its place.",
        U(m->node), m->address.host, m->address.port);
}

/* Another voter at the address of m, which answers; 0 = none. */
static uint64_t voter_in_place_of(const struct doctor *d, const struct member *m)
{
    for (uint32_t i = 0; i < d->status->member_count; i++) {
        const struct member *other = &d->status->members[i];
        if (other != m && other->voter && !is_down(d, i) &&
            address_equal(&other->address, &m->address))
            return other->node;
    }
    return 0;
}

static void say_down(struct doctor *d, uint32_t i)
{
    const struct member *m = &d->status->members[i];
    const uint64_t silent_ms = d->status->last_contact_ms[i], heir = voter_in_place_of(d, m);
    char since[48] = "never heard by this node", cause[PEER_FAILURE_MAX + 32] = "", removal[96];
    const char *what_to_do = "start it, or look at the network; if its disk is lost: RAFT REPLACE "
                             "it by an empty node";
    if (silent_ms != UINT64_MAX)
        snprintf(since, sizeof(since), "last heard %llu.%llu s ago", U(silent_ms / 1000),
                 U(silent_ms % 1000 / 100));
    if (heir != 0) {
        snprintf(cause, sizeof(cause), " Node %llu is at its address.", U(heir));
        snprintf(removal, sizeof(removal),
                 "if that was added in its place: RAFT REMOVE %llu; else start it", U(m->node));
        what_to_do = removal;
    } else if (m->is_connected) {
        snprintf(cause, sizeof(cause), " It is connected, but does not answer.");
        what_to_do = "look at its process and the network, and see that it can reach this node: "
                     "announce-host, announce-peer-port, bind and firewall here";
    } else if (m->failure[0] != '\0') {
        snprintf(cause, sizeof(cause), " The last attempt to connect: %s.", m->failure);
        if (strncmp(m->failure, "ERR ", 4) == 0)
            what_to_do = "a node runs there, but refuses this one: correct the settings or the "
                         "directory of the one that is wrong, and restart it";
    }
    say(d, what_to_do, "Node %llu (%s:%u, a %s) is down: %s.%s", U(m->node), m->address.host,
        m->address.port, m->voter ? "voter" : "learner", since, cause);
}

static void check_members(struct doctor *d)
{
    if (d->status->removed || has_rival(d)) /* it hears of them no more */
        return;
    for (uint32_t i = 0; i < d->status->member_count; i++) {
        const struct member *m = &d->status->members[i];
        if (m->is_outlived)
            say(d, "look at RAFT DOCTOR there; unless auto-heal is on: RAFT REPLACE it by an empty "
                   "node",
                "Node %llu runs on an older copy of its directory, and is not listened to.",
                U(m->node));
        else if (m->voter && m->is_empty && (is_down(d, i) || !m->is_alive))
            say_emptied(d, m);
        else if (is_down(d, i))
            say_down(d, i);
        else if (m->learner && !m->spare && is_leader(d))
            say(d, "wait until it has caught up; it votes then",
                "Node %llu is a learner and does not vote yet.", U(m->node));
    }
}

/* What other findings advise does not work in a cluster of the greatest size. */
static void check_places(struct doctor *d)
{
    const struct consensus_status *status = d->status;
    bool may_be_lost = status->quarantined || status->digest_accused != 0;
    for (uint32_t i = 0; i < status->member_count; i++)
        may_be_lost = may_be_lost || is_down(d, i) || status->members[i].is_outlived ||
                      !status->members[i].is_alive;
    if (may_be_lost && !status->removed && !has_rival(d) && status->member_count == RAFT_NODES_MAX)
        say(d, "to replace a member: first RAFT REMOVE it, then RAFT ADD the empty node",
            "The cluster has %d members, the most: RAFT REPLACE and auto-heal lack a free place.",
            RAFT_NODES_MAX);
}

static void check_lag(struct doctor *d)
{
    const struct raft_status *raft = &d->status->raft;
    for (size_t i = 0; i < raft->peer_count && is_leader(d); i++) {
        const struct raft_peer_status *p = &raft->peers[i];
        if (p->state == PROGRESS_SNAPSHOT)
            say(d, "wait; look at disk and network there if it does not end",
                "Node %llu is too far behind for the log and needs a snapshot.", U(p->node));
        else if (p->match_index > 0 && p->match_index + LAG_ENTRIES < raft->last_index)
            say(d, "look at disk, processor and network there",
                "Node %llu is %llu entries behind.", U(p->node),
                U(raft->last_index - p->match_index));
    }
    for (uint32_t i = 0; i < d->status->member_count; i++)
        if (d->status->members[i].late_ms > LATE_MS)
            say(d, "give it as much processor, disk and cache-size as the others have",
                "Node %llu has been late in applying the log for %llu s: its clients wait.",
                U(d->status->members[i].node), U(d->status->members[i].late_ms / 1000));
    if (raft->state_lost)
        say(d, "wait for the leader's snapshot; if it does not come, look at RAFT DOCTOR there",
            "The state of this node is gone. Its log is sound, so that it votes and acknowledges, "
            "but it answers no command on data.");
    if (*d->status->snapshot_refused != '\0')
        say(d, "do what it says here; the leader tries again by itself",
            "This node could not take a snapshot: %s.", d->status->snapshot_refused);
    if (d->s->status.is_behind)
        say(d, "use another node; if it lasts, give this one as much processor, disk and "
            "cache-size as the others have",
            "This node is behind the others, and answers LOADING.");
    else if (d->s->status.applied_index + LAG_ENTRIES < raft->commit_index)
        say(d, "wait; if it does not shrink, look at processor and disk of this node",
            "This node has applied %llu entries less than are committed.",
            U(raft->commit_index - d->s->status.applied_index));
}

static void check_disk(struct doctor *d)
{
    const struct consensus_status *status = d->status;
    const char *const make_room = "make room: delete what is not needed, enlarge the disk; service "
                                  "comes back by itself";
    if (status->files_are_gone)
        say(d, "put them back; else stop the node, and replace it or use avow-check salvage",
            "Files of this node's log or state were deleted or moved. All writes are refused.");
    else if (status->space != SPACE_PLENTY)
        say(d, make_room, "The disk of this node is nearly full: %llu bytes are free, disk-reserve "
            "is %llu. %s.", U(status->disk_free), U(d->s->config.disk_reserve),
            status->space == SPACE_NONE ? "All writes are refused"
                                        : "Writes that grow are refused");
    for (uint32_t i = 0; i < status->member_count; i++)
        if (is_leader(d) && status->members[i].space != SPACE_PLENTY)
            say(d, make_room, "The disk of node %llu is nearly full.",
                U(status->members[i].node));
    if (status->write_age_ms > WRITE_SLOW_MS)
        say(d, "look at the disk (dmesg, iostat); a leader hands over by itself",
            "A write of the log has been under way for %llu ms.", U(status->write_age_ms));
    if (d->s->status.flush_failed)
        say(d, make_room, "A flush of the state failed a moment ago for want of space.");
}

static void check_clock(struct doctor *d)
{
    for (uint32_t i = 0; i < d->status->member_count; i++) {
        const int64_t ahead_ms = d->status->members[i].wall_ahead_ms;
        if (is_leader(d) && (ahead_ms > WALL_OFF_MS || ahead_ms < -WALL_OFF_MS))
            say(d, "set the clock there by NTP",
                "The clock of node %llu is %lld ms %s the others'.",
                U(d->status->members[i].node), (long long)(ahead_ms < 0 ? -ahead_ms : ahead_ms),
                ahead_ms < 0 ? "behind" : "ahead of");
    }
    if (is_leader(d) && d->status->log_ahead_ms > WALL_OFF_MS)
        say(d, "see that the clocks are right, then RAFT CLOCK NOW",
            "The log's time is %lld ms ahead of the nodes' clocks: what has a TTL expires too "
            "early, and new deadlines come late.", (long long)d->status->log_ahead_ms);
}

static void check_changes(struct doctor *d)
{
    const struct consensus_status *status = d->status;
    const struct raft_config *config = &status->raft.config;
    if (status->removed)
        return;
    /* After a start, only a leader can tell how much of the log is committed. */
    if (config->outgoing.count > 0 ||
        (status->raft.leader != 0 && status->raft.config_index > status->raft.commit_index))
        say(d, "wait; it needs a majority of the old voters and one of the new",
            "A change of the cluster's members is under way.");
    if (status->change_age_ms > CHANGE_SLOW_MS)
        say(d, "see that the new node runs, with the same secret; look at its log",
            "An administration request has been under way for %llu s.",
            U(status->change_age_ms / 1000));
    if (status->snapshot_age_ms > SNAPSHOT_SLOW_MS)
        say(d, "look at disk and network of the receiver",
            "A snapshot has been on its way for %llu s.", U(status->snapshot_age_ms / 1000));
    if (is_leader(d) && config->outgoing.count == 0 && config->incoming.count == 2)
        say(d, "add a third: RAFT ADD host:peer-port",
            "There are two voters: if either goes down, nothing is decided.");
}

/* Versions may be mixed for as long as an upgrade takes: until all know more than is in force. */
static void check_levels(struct doctor *d)
{
    const struct consensus_status *status = d->status;
    uint32_t most = status->level_max;
    for (uint32_t i = 0; i < status->member_count; i++)
        most = MAX(most, status->members[i].build.level);
    for (uint32_t i = 0; i < status->member_count && most > status->level; i++) {
        const struct member *m = &status->members[i];
        if (m->build.level == 0)
            say(d, "start it with the newer version, or RAFT REMOVE it",
                "Newer versions run here, but the feature level stays %u: it is not known what "
                "node %llu will run.", status->level, U(m->node));
        else if (m->build.level <= status->level)
            say(d, "finish the upgrade (docs/UPGRADE.md): run the newer version there",
                "Versions are mixed: the feature level stays %u because of node %llu, which knows "
                "no other; others know %u.", status->level, U(m->node), most);
    }
}

static void check_source(struct doctor *d)
{
    const struct follow_troubles t = follow_troubles(d->s);
    if (t.left_copy)
        say(d, "REPLICAOF the source again, and wait for master_link_status:up; to keep the data "
               "as it is: REPLICAOF NO ONE once more",
            "A copy by REPLICAOF was given up: the cluster has only a part of its source's data.");
    if (t.problem != NULL)
        say(d, "if it stays so, mend that; the same REPLICAOF tries again at once",
            "The cluster gets nothing from its source (REPLICAOF): %s.", t.problem);
    if (t.excess_bytes > 0)
        say(d, "raise maxmemory before REPLICAOF NO ONE",
            "The source's data is %llu bytes beyond maxmemory: after REPLICAOF NO ONE %s.",
            U(t.excess_bytes), t.evicts ? "keys are evicted" : "writes that grow are refused");
}

static void check_archive(struct doctor *d)
{
    const struct consensus_status *status = d->status;
    if (status->archive_failing_ms > 0)
        say(d, "look at the disk of archive-dir and at the log of this node; the log is kept for a "
            "while, then the archive gets a gap",
            "The log has not been archived for %llu s, since entry %llu.",
            U(status->archive_failing_ms / 1000), U(status->archive_index));
    if (status->archive_gap_last != 0)
        say(d, "RAFT BACKUP now: points behind it can be restored again; then remove the segments "
            "before the gap",
            "The archive of this node lacks entries %llu to %llu.", U(status->archive_gap_first),
            U(status->archive_gap_last));
}

static void check_scrub(struct doctor *d)
{
    if (d->status->scrub_finding[0] == '\0')
        return;
    say(d,
        d->status->raft.config.incoming.count > 1
            ? "RAFT SCRUB the other nodes; if another voter is sound, stop this one, remove its "
              "folder `state` alone, and start it again"
            : "check the disk, and RAFT SCRUB again; if the fault stays, restore a backup",
        "The last scrub found a fault in this node's state: %.400s.", d->status->scrub_finding);
}

static void check_certificate(struct doctor *d, const char *setting,
                              const struct certificate_fact *fact)
{
    const int64_t left_s = fact->until_s - (int64_t)(d->s->now_ms / 1000);
    if (fact->serial[0] == '\0' || left_s > CERTIFICATE_DAYS * 86400)
        return;
    if (left_s <= 0)
        say(d, "replace the file; the node sees it by itself",
            "The certificate in %s has expired: clients refuse it, or are refused.", setting);
    else
        say(d, "replace the file before; the node sees it by itself",
            "The certificate in %s expires in %lld days.", setting, (long long)left_s / 86400);
}

static void check_peers_tls(struct doctor *d)
{
    for (uint32_t i = 0; i < d->status->member_count; i++) {
        const struct member *m = &d->status->members[i];
        if (d->s->config.tls.replication != TLS_REPLICATION_NO && m->build.level != 0 &&
            m->node != node_id(d->s->node) && !m->build.speaks_tls)
            say(d, "restart it with tls-replication yes",
                "Node %llu speaks no TLS with other nodes: what it is told can be read on the "
                "network.", U(m->node));
    }
}

static void check_certificates(struct doctor *d)
{
    struct certificate_facts facts;
    if (d->s->certificates == NULL)
        return;
    certificates_facts(d->s->certificates, &facts);
    check_certificate(d, "tls-cert-file", &facts.server);
    check_certificate(d, "tls-client-cert-file", &facts.client);
    check_certificate(d, "tls-ca-cert-file", &facts.authority);
    check_certificate(d, "the chain of tls-cert-file or tls-client-cert-file", &facts.chain);
    if (*tls_reload_refusal(d->s) != '\0')
        say(d, "mend the file; the node sees it by itself",
            "Certificate files have changed and are not in use: %s.", tls_reload_refusal(d->s));
}

uint32_t doctor_find(struct server *s, doctor_says *says, void *context)
{
    static void (*const checks[])(struct doctor *) = {
        check_rival, check_service, check_start, check_memory, check_leader, check_members,
        check_places, check_disk, check_lag, check_clock, check_changes, check_levels,
        check_source, check_archive, check_certificates, check_peers_tls, check_scrub,
        check_settings,
    };
    struct doctor d = {.s = s, .status = &s->consensus, .says = says,
                       .context = context};
    if (node_id(s->node) == 0) {
        say(&d, "on a member: RAFT ADD <this host>:<peer port>",
            "This node belongs to no cluster yet.");
        check_settings(&d);
        return d.findings;
    }
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++)
        checks[i](&d);
    return d.findings;
}

struct page {
    struct buf *to;
    uint32_t count;
};

static void print(void *context, const char *what, const char *what_to_do)
{
    struct page *page = context;
    buf_printf(page->to, "%u. %s\n   -> %s\n", ++page->count, what, what_to_do);
}

void doctor_text(struct server *s, struct buf *to)
{
    struct page page = {to, 0};
    if (doctor_find(s, print, &page) == 0)
        buf_append_string(to, "Nothing is wrong as far as this node can tell.\n");
    const struct raft_status *raft = &s->consensus.raft;
    if (node_id(s->node) != 0 && raft->role != RAFT_LEADER && raft->leader != 0)
        buf_printf(to, "The leader, node %llu, sees more: ask it, too.\n", U(raft->leader));
}
