/* Read indexes: a lease or confirm rounds on the leader, requests to the leader elsewhere. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "raft/peer_codec.h"
#include "raft/replica_internal.h"

#include <stdlib.h>

/* A round or request whose messages were lost is repeated after this long. */
enum { RESEND_MS = 100 };

/* A follower's reads, being confirmed here. */
struct remote_read {
    struct kv_read read;
    struct kv_replica *replica;
    uint64_t from_id;
    uint64_t id;
};

static void
send_peer_message(struct kv_replica *r, struct kv_peer *peer, const Kv__PeerMessage *message)
{
    kv_buf_clear(&r->buf);
    if (kv_peer_encode(&r->buf, message) == 0) {
        kv_replica_send_buf(r, peer, KV_NET_URGENT);
    }
}

static void send_confirms(struct kv_replica *r)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Confirm confirm = KV__CONFIRM__INIT;
    uint64_t voters[KV_MEMBERS_MAX];
    /* Of the newest configuration: with guard 6 their majority meets that of any later leader. */
    const size_t n_voters = kv_members_list_voters(&r->members.newest, voters);

    confirm.term = r->confirm.term;
    confirm.round = r->confirm.rounds.round;
    kv_replica_ask_for_lease(r, &confirm);
    message.body_case = KV__PEER_MESSAGE__BODY_CONFIRM;
    message.confirm = &confirm;
    for (size_t i = 0; i < n_voters; i++) {
        struct kv_peer *peer = kv_replica_peer(r, voters[i]);

        if (peer && kv_confirm_asks(&r->confirm, voters[i])) {
            send_peer_message(r, peer, &message);
        }
    }
}

static void finish_confirmed_rounds(struct kv_replica *r)
{
    uint64_t voters[KV_MEMBERS_MAX];
    const size_t n_voters = kv_members_list_voters(&r->members.newest, voters);

    kv_confirm_finish(&r->confirm, voters, n_voters);
}

static void start_round(struct kv_replica *r)
{
    uint64_t now = kv_replica_now_ms(r);

    kv_confirm_start(&r->confirm, raft_current_term(&r->raft), raft_commit_index(&r->raft), now);
    /* A follower that is busy with entries may answer late. */
    r->confirm.asks_quick_only &= raft_last_index(&r->raft) == raft_commit_index(&r->raft);
    if (kv_replica_lease_round_ms(r) <= now) {
        r->confirm.asks_quick_only = false;
        kv_replica_note_lease_round(r, now);
    }
    r->resent_ms = now;
    kv_confirm_ack(&r->confirm, r->confirm.term, r->confirm.rounds.round, r->options.node_id);
    send_confirms(r);
    finish_confirmed_rounds(r);
}

/* Asks the leader, or asks again: what was lost is not told to us. */
static void send_read_index(struct kv_replica *r, uint64_t now_ms)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ReadIndex request = KV__READ_INDEX__INIT;
    struct kv_peer *peer = kv_replica_peer(r, r->remote_leader_id);

    r->remote_sent_ms = now_ms;
    request.id = r->remote.round;
    message.body_case = KV__PEER_MESSAGE__BODY_READ_INDEX;
    message.read_index = &request;
    if (peer) {
        send_peer_message(r, peer, &message);
    }
}

static void start_read_index(struct kv_replica *r)
{
    kv_rounds_start(&r->remote, 0, kv_replica_now_ms(r));
    r->remote_leader_id = r->last_leader;
    send_read_index(r, r->remote.started_ms);
}

/* Returns from when on this node may start its next round, or UINT64_MAX. */
static uint64_t next_round_ms(const struct kv_replica *r)
{
    if (kv_replica_is_leader(r)) {
        const bool knows_commit = raft_commit_index(&r->raft) >= r->term_start;
        const uint64_t next_ms =
            kv_min_u64(kv_rounds_next_ms(&r->confirm.rounds), kv_replica_lease_round_ms(r));

        return knows_commit ? next_ms : UINT64_MAX;
    }
    return kv_replica_is_connected(r, r->last_leader) ? kv_rounds_next_ms(&r->remote) : UINT64_MAX;
}

void kv_replica_reads_turn(struct kv_replica *r)
{
    uint64_t next_ms;

    /* The reads take effect at this look at the clock, so a pause after it does no harm. */
    if (r->confirm.rounds.waiting.first && kv_replica_has_lease(r)) {
        KV_REACHED("read-by-lease");
        kv_rounds_finish_all(&r->confirm.rounds, 0, raft_commit_index(&r->raft));
    }
    /* Rounds of a single voter end at once and may queue more. */
    while ((next_ms = next_round_ms(r)) != UINT64_MAX && next_ms <= kv_replica_now_ms(r)) {
        if (kv_replica_is_leader(r)) {
            start_round(r);
        } else {
            start_read_index(r);
        }
    }
}

static void fail_remote(struct kv_replica *r)
{
    KV_REACHED("read-index-lost");
    kv_rounds_fail(&r->remote);
}

void kv_replica_reads_role_changed(struct kv_replica *r)
{
    kv_replica_discard_lease(r); /* guard 30 */
    if (!kv_replica_is_leader(r)) {
        kv_rounds_fail(&r->confirm.rounds);
    }
    fail_remote(r);
}

void kv_replica_reads_peer_lost(struct kv_replica *r, uint64_t peer_id)
{
    if (r->remote.asking.first && r->remote_leader_id == peer_id) {
        fail_remote(r);
    }
}

/* Returns when the oldest read has waited too long, or UINT64_MAX. */
static uint64_t timeout_ms(const struct kv_rounds *rounds)
{
    const struct kv_read *read =
        rounds->asking.first ? rounds->asking.first : rounds->waiting.first;

    return read ? read->since_ms + KV_CONFIRM_TIMEOUT_MS : UINT64_MAX;
}

static uint64_t resend_ms(const struct kv_rounds *rounds, uint64_t sent_ms)
{
    return rounds->asking.first ? sent_ms + RESEND_MS : UINT64_MAX;
}

static uint64_t confirm_again_ms(const struct kv_replica *r)
{
    return kv_min_u64(resend_ms(&r->confirm.rounds, r->resent_ms),
                      kv_confirm_widen_ms(&r->confirm));
}

void kv_replica_reads_on_time(struct kv_replica *r, uint64_t now_ms)
{
    if (now_ms >= timeout_ms(&r->confirm.rounds)) {
        kv_rounds_fail(&r->confirm.rounds);
    } else if (now_ms >= confirm_again_ms(r)) {
        r->confirm.asks_quick_only = false;
        r->resent_ms = now_ms;
        send_confirms(r);
    }
    if (now_ms >= timeout_ms(&r->remote)) {
        fail_remote(r);
    } else if (now_ms >= resend_ms(&r->remote, r->remote_sent_ms)) {
        send_read_index(r, now_ms);
    }
}

uint64_t kv_replica_reads_deadline_ms(const struct kv_replica *r)
{
    const uint64_t timeout = kv_min_u64(timeout_ms(&r->confirm.rounds), timeout_ms(&r->remote));
    const uint64_t resend =
        kv_min_u64(confirm_again_ms(r), resend_ms(&r->remote, r->remote_sent_ms));

    return kv_min_u64(next_round_ms(r), kv_min_u64(timeout, resend));
}

size_t kv_replica_count_reads(const struct kv_replica *r)
{
    return r->confirm.rounds.waiting.count + r->confirm.rounds.asking.count +
           r->remote.waiting.count + r->remote.asking.count;
}

int kv_replica_read(struct kv_replica *r, struct kv_read *read)
{
    if (!r->started || r->dead) {
        return KV_NO_LEADER;
    }
    if (kv_replica_count_reads(r) >= KV_READS_MAX) {
        return KV_BUSY;
    }
    if (kv_replica_is_leader(r)) {
        kv_rounds_add(&r->confirm.rounds, read, kv_replica_now_ms(r));
    } else if (r->last_leader != 0) {
        kv_rounds_add(&r->remote, read, kv_replica_now_ms(r));
    } else {
        return KV_NO_LEADER;
    }
    return 0;
}

int64_t kv_replica_read_time_ms(const struct kv_replica *r)
{
    if (!kv_replica_is_leader(r)) {
        return r->remote_time_ms;
    }
    return r->options.ops->read_time_ms ? r->options.ops->read_time_ms(r->options.arg) : 0;
}

void kv_replica_receive_confirm(struct kv_replica *r,
                                struct kv_peer *peer,
                                const Kv__Confirm *confirm)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ConfirmResult result = KV__CONFIRM_RESULT__INIT;

    result.term = confirm->term;
    result.round = confirm->round;
    result.same_term = confirm->term == raft_current_term(&r->raft);
    message.body_case = KV__PEER_MESSAGE__BODY_CONFIRM_RESULT;
    message.confirm_result = &result;
    result.lease_until_ms = kv_replica_promise(r, confirm) ? confirm->lease_until_ms : 0;
    send_peer_message(r, peer, &message);
}

void kv_replica_receive_confirm_result(struct kv_replica *r,
                                       struct kv_peer *peer,
                                       const Kv__ConfirmResult *result)
{
    if (!result->same_term || !kv_replica_is_leader(r) ||
        result->term != raft_current_term(&r->raft)) {
        return;
    }
    kv_confirm_ack(&r->confirm, result->term, result->round, peer->id);
    kv_replica_note_grant(r, peer, result);
    finish_confirmed_rounds(r);
}

static void send_read_index_result(
    struct kv_replica *r, uint64_t to_id, uint64_t id, int status, uint64_t index)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ReadIndexResult result = KV__READ_INDEX_RESULT__INIT;
    struct kv_peer *peer = kv_replica_peer(r, to_id);

    if (!peer) {
        return;
    }
    result.id = id;
    result.status = -status;
    result.index = index;
    result.time_ms = status == 0 ? kv_replica_read_time_ms(r) : 0;
    message.body_case = KV__PEER_MESSAGE__BODY_READ_INDEX_RESULT;
    message.read_index_result = &result;
    /* What it waits for next. If it has yet to acknowledge these entries, a later turn tells it. */
    peer->read_index = index;
    kv_replica_tell_commit(r, peer);
    send_peer_message(r, peer, &message);
}

static void remote_read_done(struct kv_read *read, int status)
{
    struct remote_read *remote = read->arg;

    remote->replica->n_remote_reads--;
    send_read_index_result(remote->replica, remote->from_id, remote->id, status, read->index);
    free(remote);
}

void kv_replica_receive_read_index(struct kv_replica *r,
                                   struct kv_peer *peer,
                                   const Kv__ReadIndex *request)
{
    struct remote_read *remote = NULL;

    if (kv_replica_is_leader(r) && r->n_remote_reads < KV_READS_MAX) {
        remote = malloc(sizeof *remote);
    }
    if (!remote) {
        send_read_index_result(r, peer->id, request->id, KV_NO_LEADER, 0);
        return;
    }
    *remote = (struct remote_read){
        .read = {.done = remote_read_done},
        .replica = r,
        .from_id = peer->id,
        .id = request->id,
    };
    remote->read.arg = remote;
    r->n_remote_reads++;
    kv_rounds_add(&r->confirm.rounds, &remote->read, kv_replica_now_ms(r));
}

void kv_replica_receive_read_index_result(struct kv_replica *r,
                                          uint64_t from_id,
                                          const Kv__ReadIndexResult *result)
{
    /* The index was asked for after the reads of earlier requests came, so it serves them, too. */
    if (from_id == r->remote_leader_id) {
        r->remote_time_ms = result->time_ms;
        kv_rounds_finish(
            &r->remote, result->id, result->status == 0 ? 0 : KV_NO_LEADER, result->index);
    }
}
