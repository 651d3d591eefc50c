/* Stalled disks (docs/internals/raft.md, guards 32 and 33). A node measures how long its log waits
 * for a sync, and reports a stall to its peers. No rule of safety depends on these times. */
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "raft/replica_internal.h"

#include <inttypes.h>

enum {
    STALL_ELECTIONS = 3,
    STALL_MIN_MS = 1000,
    /* A large sync has further time, as on a disk of 10 MB/s. */
    SLOWEST_BYTES_PER_MS = 10000,
    /* Between two looks at a log that waits, and between two reports. */
    LOOK_MS = 100,
    /* In a longer gap between two looks the process did not run, so its log worker may not have. */
    GAP_MAX_MS = 2 * LOOK_MS,
};

/* Returns the time after which a small sync is stalled. */
static uint64_t stall_ms(const struct kv_replica *r)
{
    return kv_max_u64((uint64_t)STALL_ELECTIONS * r->options.election_timeout_ms, STALL_MIN_MS);
}

/* Returns the most time that a large sync gets from a leader whose peers are faster. */
static uint64_t short_limit_ms(const struct kv_replica *r)
{
    return stall_ms(r) + stall_ms(r) / 2;
}

/* Tells whether a quorum of the other voters has answered the probe, and has worked for a while
 * since. Disks that hang together return at slightly different times. */
static bool are_others_proven(const struct kv_replica *r)
{
    return r->stall.probe != 0 && r->last_now_ms >= r->stall.no_quorum_ms + stall_ms(r) / 2;
}

/* ---------------------------------------------------------------- this disk */

/* A stall ends with a sync that is in time, or when nothing waits. So a disk on which every sync is
 * late has one long stall. */
static void measure(struct kv_replica *r)
{
    struct kv_stall *stall = &r->stall;
    struct kv_stall_status *status = &stall->status;
    const struct kv_wal_wait wait = kv_wal_wait(r->wal);

    if (wait.bytes == 0) {
        status->is_stalled = false;
        status->wait_ms = 0;
    } else if (stall->limit_ms == 0 || wait.syncs != stall->syncs) {
        status->is_stalled = status->is_stalled && status->wait_ms > stall->limit_ms;
        status->wait_ms = 0;
    } else {
        status->wait_ms += kv_min_u64(r->last_now_ms - stall->looked_ms, GAP_MAX_MS);
        status->is_stalled = status->is_stalled || status->wait_ms > stall->limit_ms;
    }
    stall->limit_ms = wait.bytes == 0 ? 0 : stall_ms(r) + wait.bytes / SLOWEST_BYTES_PER_MS;
    if (are_others_proven(r)) {
        stall->limit_ms = kv_min_u64(stall->limit_ms, short_limit_ms(r));
    }
    stall->syncs = wait.syncs;
    stall->looked_ms = r->last_now_ms;
}

/* Tells whether reads would wait for this disk. A leader sends a follower only a few entries beyond
 * those that it has stored, and the term gate holds a follower's requests for a read index. */
static bool reads_need_disk(const struct kv_replica *r)
{
    const uint64_t needed = kv_replica_is_leader(r) ? r->term_start : r->told_commit;
    const uint64_t known = kv_max_u64(raft_commit_index(&r->raft), r->applied_index);

    return r->synced_sequence < r->gate_sequence || known < needed || r->apply_reader.active;
}

static void log_change(const struct kv_replica *r)
{
    if (r->stall.status.is_stalled) {
        KV_REACHED("disk-stalled");
        KV_LOG(WARN,
               "raft",
               "disk_stalled",
               "directory=%s waited_ms=%" PRIu64,
               r->env.disk.name,
               r->stall.status.wait_ms);
    } else {
        KV_LOG(WARN, "raft", "disk_works", "directory=%s", r->env.disk.name);
    }
}

/* ---------------------------------------------------------------- reports */

/* A report says nothing of a term or a vote, so it does not wait at the term gate. */
static void report(struct kv_replica *r, const struct kv_peer *peer, uint64_t probe)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__DiskReport body = KV__DISK_REPORT__INIT;

    body.stalled = r->stall.status.is_stalled;
    body.probe = probe;
    body.synced_probe = r->synced_sequence >= peer->disk.own_sequence ? peer->disk.own_probe : 0;
    message.body_case = KV__PEER_MESSAGE__BODY_DISK_REPORT;
    message.disk_report = &body;
    (void)!kv_replica_send(r, peer->id, KV_NET_URGENT, &message, NULL, 0);
}

static void report_to_all(struct kv_replica *r)
{
    r->stall.reported_ms = r->last_now_ms;
    for (size_t i = 0; i < r->n_peers; i++) {
        if (r->peers[i].id != 0 && r->peers[i].outbox.connected) {
            report(r, &r->peers[i], r->stall.probe);
        }
    }
}

bool kv_replica_peer_is_stalled(const struct kv_replica *r, const struct kv_peer *peer)
{
    return r->last_now_ms < peer->disk.stalled_until_ms;
}

void kv_replica_receive_disk_report(struct kv_replica *r,
                                    struct kv_peer *peer,
                                    const Kv__DiskReport *theirs)
{
    struct kv_peer_disk *disk = &peer->disk;

    if (theirs->stalled != kv_replica_peer_is_stalled(r, peer)) {
        r->changed = true;
    }
    disk->has_reported = true;
    disk->synced_probe = theirs->synced_probe;
    disk->stalled_until_ms = theirs->stalled ? r->last_now_ms + stall_ms(r) : 0;
    r->stall.peers_until_ms = kv_max_u64(r->stall.peers_until_ms, disk->stalled_until_ms);
    if (theirs->probe == 0) {
        return;
    }
    /* An idle disk that hangs has shown nothing yet. The record repeats what the log has. */
    if (theirs->probe != disk->own_probe && !r->stall.status.is_stalled &&
        !kv_wal_is_full(r->wal)) {
        disk->own_probe = theirs->probe;
        disk->own_sequence =
            kv_wal_write_vote(r->wal, raft_current_term(&r->raft), raft_voted_for(&r->raft));
    }
    report(r, peer, 0);
}

/* ---------------------------------------------------------------- quorums */

bool kv_replica_peer_can_store(const struct kv_replica *r, const struct kv_peer *peer)
{
    const struct kv_stall *stall = &r->stall;

    if (!peer->outbox.connected || kv_replica_peer_is_stalled(r, peer)) {
        return false;
    }
    if (stall->probe == 0) {
        return true;
    }
    /* Releases before 0.13.0 answer no probe. */
    return r->last_now_ms < peer->heard_ms + stall_ms(r) / 2 &&
           (peer->disk.has_reported ? peer->disk.synced_probe == stall->probe
                                    : kv_replica_match_index(r, peer->id) >= stall->probe_index);
}

static bool is_connected_and_not_stalled(const struct kv_replica *r, const struct kv_peer *peer)
{
    return peer->outbox.connected && !kv_replica_peer_is_stalled(r, peer);
}

/* Tells whether the peers that count, and this node if it does, are a quorum of the voters. */
static bool has_quorum(struct kv_replica *r,
                       bool (*counts)(const struct kv_replica *r, const struct kv_peer *peer),
                       bool counts_self)
{
    uint64_t voters[KV_MEMBERS_MAX];
    const size_t n_voters = kv_members_list_voters(&r->members.newest, voters);
    size_t n = 0;

    for (size_t i = 0; i < n_voters; i++) {
        const struct kv_peer *peer = kv_replica_peer(r, voters[i]);

        if (voters[i] == r->options.node_id) {
            n += counts_self;
        } else {
            n += peer && counts(r, peer);
        }
    }
    return n > n_voters / 2;
}

/* Disks on which each sync is late are stalled too, but they still commit writes. */
static bool commits_late(struct kv_replica *r)
{
    struct kv_stall *stall = &r->stall;
    const uint64_t index = raft_commit_index(&r->raft);

    if (index > stall->commit_index) {
        stall->commits_until_ms =
            r->last_now_ms < stall->late_until_ms ? r->last_now_ms + KV_DEADLINE_DEFAULT_MS : 0;
    }
    if (stall->status.blocks_writes) {
        stall->late_until_ms = r->last_now_ms + stall_ms(r);
    }
    stall->commit_index = index;
    return stall->status.blocks_writes && r->last_now_ms < stall->commits_until_ms;
}

/* ---------------------------------------------------------------- the leader */

/* Halfway to a stall the leader asks its peers for a sync, so it has their answers in time. */
static void tend_probe(struct kv_replica *r)
{
    struct kv_stall *stall = &r->stall;
    const bool is_late = stall->status.is_stalled ||
                         stall->status.wait_ms > kv_min_u64(stall->limit_ms, short_limit_ms(r)) / 2;

    if (!is_late || !kv_replica_is_leader(r)) {
        stall->probe = 0;
    } else if (stall->probe == 0) {
        stall->probe = stall->no_quorum_ms = r->last_now_ms;
        stall->probe_index = r->cache.last_index;
        for (size_t i = 0; i < r->n_peers; i++) {
            r->peers[i].disk.has_reported = false;
        }
    }
}

/* Guard 33. The others must elect without this node, whose vote cannot be synced. */
static void hand_over(struct kv_replica *r)
{
    struct kv_stall *stall = &r->stall;
    uint64_t successor;

    if (!has_quorum(r, kv_replica_peer_can_store, false)) {
        stall->no_quorum_ms = r->last_now_ms;
    }
    if (!stall->status.is_stalled || !are_others_proven(r)) {
        return;
    }
    stall->no_quorum_ms = r->last_now_ms;
    successor = kv_replica_choose_successor(r, KV_ROOM_SHORT);
    if (successor != 0 && kv_replica_transfer(r, successor) == 0) {
        KV_REACHED("guard-33-hands-over");
        stall->status.handovers++;
        KV_LOG(WARN, "raft", "hand_over_for_stall", "to=%" PRIu64, successor);
    }
}

/* ---------------------------------------------------------------- turns */

void kv_replica_stall_turn(struct kv_replica *r)
{
    struct kv_stall *stall = &r->stall;
    struct kv_stall_status *status = &stall->status;
    const struct kv_stall_status before = *status;

    measure(r);
    tend_probe(r);
    status->blocks_reads = status->is_stalled && reads_need_disk(r);
    status->blocks_writes = (status->is_stalled || r->last_now_ms < stall->peers_until_ms) &&
                            !has_quorum(r, is_connected_and_not_stalled, !status->is_stalled);
    status->commits_late = commits_late(r);
    if (status->is_stalled != before.is_stalled) {
        log_change(r);
        report_to_all(r);
        r->changed = true;
    } else if ((status->is_stalled || stall->probe != 0) &&
               r->last_now_ms >= stall->reported_ms + LOOK_MS) {
        report_to_all(r);
    }
    if (status->blocks_reads != before.blocks_reads ||
        status->blocks_writes != before.blocks_writes ||
        status->commits_late != before.commits_late) {
        r->changed = true;
    }
    if (stall->probe != 0) {
        hand_over(r);
    }
}

uint64_t kv_replica_stall_deadline_ms(const struct kv_replica *r)
{
    return r->stall.limit_ms != 0 && !r->dead ? r->on_time_ms + LOOK_MS : UINT64_MAX;
}
