/* Where the other members are when the log does not say it: they moved, or were replaced, while
 * this node was away. */
#include "common/log.h"
#include "common/reached.h"
#include "common/text/spelling.h"
#include "raft/replica_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    STRANGER_MS = 10000,   /* a peer that no configuration has is forgotten when it is away */
    ADDRESS_MS = 5000,     /* one that is not reached is tried at its other address */
    LEADERLESS_LOOKS = 30, /* then people are told whom this node waits for */
    NAMED_MAX = 2,         /* of these; the others are counted */
};

/* ---------------------------------------------------------------- seeds */

int kv_replica_ask_seeds(struct kv_replica *r)
{
    const struct kv_net *net = &r->env.net;
    const char *rest = r->options.seeds ? r->options.seeds : "";
    struct kv_slice item;
    int status = 0;

    while (status == 0 && kv_next_item(&rest, &item)) {
        char address[KV_PEER_ADDRESS_BYTES];

        (void)snprintf(address, sizeof address, "%.*s", (int)item.size, (const char *)item.data);
        status = net->ops->add_peer(net->net, 0, address);
        r->n_seeds += status == 0;
    }
    return status;
}

static void forget_seeds(struct kv_replica *r)
{
    for (; r->n_seeds > 0; r->n_seeds--) {
        r->env.net.ops->remove_peer(r->env.net.net, 0);
    }
}

/* ---------------------------------------------------------------- what others say */

/* A node of this cluster is said to be there. is_newer: by one that knows more than our log. */
static void meet(struct kv_replica *r, uint64_t id, const char *address, bool is_newer)
{
    struct kv_peer *peer = kv_replica_peer(r, id);
    struct kv_error reason;

    if (id == r->options.node_id || address[0] == '\0') {
        return;
    }
    if (!peer) {
        (void)kv_replica_judge_stranger(r, id, address, &reason);
    } else if (!peer->outbox.connected && (is_newer || !r->members.newest.is_unchanged)) {
        /* In a cluster that was never changed each node may have addresses of its own. */
        kv_peer_move(peer, address);
    }
}

void kv_replica_on_met(void *arg,
                       uint64_t node_id,
                       const char *address,
                       const struct kv_net_identity *theirs)
{
    struct kv_replica *r = arg;
    struct kv_error reason = {0};
    bool has_changed;

    if (r->dead || theirs->cluster_id == 0) {
        return;
    }
    if (r->identity.cluster_id == 0) {
        kv_replica_found_on_met(r, address, theirs);
    } else if (r->started &&
               kv_identity_hear(
                   &r->identity, &r->env.disk, node_id, theirs, &has_changed, &reason) ==
                   KV_HEARD_SAME) {
        KV_REACHED("met-another");
        meet(r, node_id, address, node_id > r->members.newest.last_id);
    }
}

/* The cluster has had a leader, and this node has heard of none since its start. */
static bool awaits_leader_after_restart(struct kv_replica *r)
{
    return r->started && r->start_term > 1 && r->leader_heard_ms == 0 &&
           raft_current_term(&r->raft) == r->start_term && raft_state(&r->raft) == RAFT_FOLLOWER;
}

void kv_replica_hear_leader(struct kv_replica *r,
                            const struct kv_peer *teller,
                            const struct kv_net_identity *theirs)
{
    if (theirs->leader_id == 0 && awaits_leader_after_restart(r)) {
        KV_REACHED("restart-without-leader");
        kv_replica_hasten_election(r);
    }
    if (r->started && theirs->leader_id != 0 && theirs->leader_id != teller->id) {
        meet(r, theirs->leader_id, theirs->leader_address, kv_replica_is_stranger(r, teller));
    }
}

/* ---------------------------------------------------------------- once a second */

/* Peers that do not answer: strangers are forgotten, members may be at their other address. */
static void tend_absent(struct kv_replica *r, uint64_t now_ms)
{
    for (size_t i = 0; i < r->n_peers && !r->dead; i++) {
        struct kv_peer *peer = &r->peers[i];
        const char *other = kv_replica_address_of_options(r, peer->id);
        const uint64_t away_ms = now_ms - peer->since_ms;

        if (peer->id == 0 || peer->outbox.connected) {
            continue;
        }
        if (kv_replica_is_stranger(r, peer)) {
            /* A node that has got nothing yet knows no others. */
            if (away_ms >= STRANGER_MS && r->members.newest.n > 0) {
                kv_replica_remove_peer(r, peer);
            }
        } else if (away_ms >= ADDRESS_MS) {
            other = other ? other : peer->said_address;
            kv_peer_move(
                peer, other[0] && strcmp(peer->address, other) != 0 ? other : peer->logged_address);
            peer->since_ms = now_ms;
        }
    }
}

/* "node 2 (host:port), node 3 (host:port) and 2 more", and what to do; "": all voters answer. */
static void describe_missing(const struct kv_replica *r, char *text, size_t size)
{
    const struct kv_members *members = &r->members.newest;
    size_t used = 0;
    unsigned n = 0;

    text[0] = '\0';
    for (size_t i = 0; i < members->n; i++) {
        const struct kv_raft_member *member = &members->list[i];

        if (member->is_voter && !kv_replica_is_connected(r, member->id) && n++ < NAMED_MAX) {
            used += (size_t)snprintf(text + used,
                                     size - used,
                                     "%snode %" PRIu64 " (%.60s)",
                                     used ? ", " : "",
                                     member->id,
                                     member->address);
        }
    }
    if (n > NAMED_MAX) {
        used += (size_t)snprintf(text + used, size - used, " and %u more", n - NAMED_MAX);
    }
    if (n > 0) {
        (void)snprintf(
            text + used,
            size - used,
            "; if they were replaced, start this node with --join HOST:PORT of a present "
            "member; if they moved, put their addresses in members or join");
    }
}

static void look_for_leader(struct kv_replica *r)
{
    char text[sizeof r->waits_for] = "";

    if (kv_replica_is_leader(r) || r->last_leader != 0) {
        r->n_leaderless = 0;
        forget_seeds(r);
    } else if (++r->n_leaderless >= LEADERLESS_LOOKS) {
        describe_missing(r, text, sizeof text);
    }
    if (strcmp(text, r->waits_for) != 0) {
        memcpy(r->waits_for, text, sizeof text);
        r->changed = true;
        if (text[0]) {
            KV_REACHED("leaderless");
            KV_LOG(WARN, "raft", "no_leader", "waits_for=\"%s\"", text);
        }
    }
}

void kv_replica_contact_on_tick(struct kv_replica *r, uint64_t now_ms)
{
    tend_absent(r, now_ms);
    look_for_leader(r);
}
