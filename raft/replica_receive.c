/* What comes from peers: decoded, checked, guarded, and only then shown to the core. */
#include "common/assert.h"
#include "common/log.h"
#include "common/reached.h"
#include "raft/members/configuration.h"
#include "raft/peer_codec.h"
#include "raft/replica_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static bool log_matches(const struct kv_replica *r, raft_index index, raft_term term)
{
    return index == 0 || kv_terms_of(&r->terms, index) == term;
}

/* Guard 5. */
static void commit_earlier_change(struct kv_replica *r,
                                  raft_index prev_index,
                                  raft_term prev_term,
                                  const struct raft_entry *first)
{
    raft_index uncommitted = r->raft.configuration_uncommitted_index;
    struct raft_event event = {.type = RAFT_CONFIGURATION};

    if (!kv_guard_5_is_committed(
            uncommitted, prev_index, log_matches(r, prev_index, prev_term), first)) {
        return;
    }
    KV_ASSERT(r->newest_change_index == uncommitted);
    event.configuration.index = uncommitted;
    if (kv_configuration_decode(kv_slice_of(r->newest_change.data, r->newest_change.size),
                                &event.configuration.conf) != 0) {
        /* no memory: guard 9 lets in none that is malformed */
        kv_replica_die(r, KV_CORRUPT, "the configuration at index %llu is malformed", uncommitted);
        return;
    }
    kv_replica_step_or_die(r, &event, "CONFIGURATION");
}

/* One piece of a received AppendEntries (guard 3): entries[from..from+n), in an allocation that the
 * core takes. */
static void step_piece(struct kv_replica *r,
                       const struct raft_message *message,
                       raft_index prev_index,
                       raft_term prev_term,
                       unsigned from,
                       unsigned n)
{
    struct raft_message piece = *message;
    struct raft_append_entries *append = &piece.append_entries;
    struct raft_event event = {.type = RAFT_RECEIVE};

    append->prev_log_index = prev_index;
    append->prev_log_term = prev_term;
    /* A late notice or resend that ends before what is committed here: the core would go back. */
    if (prev_index + n < raft_commit_index(&r->raft) &&
        append->leader_commit > raft_commit_index(&r->raft)) {
        append->leader_commit = raft_commit_index(&r->raft);
    }
    append->entries = n > 0 ? message->append_entries.entries + from : NULL;
    append->n_entries = n;
    event.receive.message = &piece;
    kv_replica_step_or_die(r, &event, "AppendEntries");
}

/* Gives the piece an allocation of its own. */
static int copy_batch(struct raft_entry *entries, unsigned n)
{
    size_t size = 0;
    uint8_t *memory;

    for (unsigned i = 0; i < n; i++) {
        size += entries[i].buf.len;
    }
    memory = raft_malloc(size ? size : 1);
    if (!memory) {
        return KV_NO_MEMORY;
    }
    for (unsigned i = 0, offset = 0; i < n; i++) {
        if (entries[i].buf.len > 0) {
            memcpy(memory + offset, entries[i].buf.base, entries[i].buf.len);
        }
        entries[i].buf.base = memory + offset;
        entries[i].batch = memory;
        offset += (unsigned)entries[i].buf.len;
    }
    return 0;
}

void kv_replica_note_commit(struct kv_replica *r, uint64_t index)
{
    r->told_commit = index > r->told_commit ? index : r->told_commit;
    r->first_told_commit = r->first_told_commit ? r->first_told_commit : index;
}

static void receive_append(struct kv_replica *r, struct raft_message *message)
{
    struct raft_append_entries *append = &message->append_entries;
    void *batch = append->n_entries > 0 ? append->entries[0].batch : NULL;
    raft_index prev_index = append->prev_log_index;
    raft_term prev_term = append->prev_log_term;
    unsigned from = kv_guard_2_clamp(r->raft.trail.snapshot.index,
                                     r->raft.trail.snapshot.term,
                                     r->raft.trail.offset,
                                     append->n_entries,
                                     &prev_index,
                                     &prev_term);
    bool shared =
        from == 0 && (append->n_entries == 0 ||
                      kv_guard_3_piece(append->entries, append->n_entries, 0) == append->n_entries);

    r->leader_heard_ms = kv_replica_now_ms(r);
    kv_replica_note_commit(r, append->leader_commit);
    if (shared) {
        if (append->n_entries > 0) {
            commit_earlier_change(r, prev_index, prev_term, &append->entries[0]);
        }
        step_piece(r, message, prev_index, prev_term, 0, append->n_entries);
        return;
    }
    if (from == append->n_entries) {
        step_piece(r, message, prev_index, prev_term, 0, 0);
    }
    while (from < append->n_entries && !r->dead) {
        unsigned n = kv_guard_3_piece(append->entries, append->n_entries, from);
        raft_term last_term = append->entries[from + n - 1].term;

        if (copy_batch(append->entries + from, n) != 0) {
            break;
        }
        commit_earlier_change(r, prev_index, prev_term, &append->entries[from]);
        step_piece(r, message, prev_index, prev_term, from, n);
        prev_index += n;
        prev_term = last_term;
        from += n;
    }
    raft_free(batch);
}

/* Entries of messages that are dropped. */
static void free_entries(const struct raft_message *message)
{
    if (message->type == RAFT_APPEND_ENTRIES && message->append_entries.n_entries > 0) {
        raft_free(message->append_entries.entries[0].batch);
    }
}

/* Guard 25: the leader tells a peer that lost what it had acknowledged, again with each of its
 * rejections, until it has ended. */
static void tell_forgotten(struct kv_replica *r, struct kv_peer *peer, raft_index match)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__EntriesLost lost = KV__ENTRIES_LOST__INIT;

    if (!peer->has_forgotten) {
        KV_REACHED("guard-25-forgotten");
        KV_LOG(ERROR,
               "raft",
               "peer_has_forgotten",
               "peer=%" PRIu64 " address=%s acknowledged=%llu "
               "advice=\"its files were lost or replaced by older ones: docs/operations, Replace a "
               "member\"",
               peer->id,
               peer->address,
               match);
    }
    peer->has_forgotten = peer->is_unfit = true;
    lost.term = raft_current_term(&r->raft);
    lost.index = match;
    lost.entry_term = kv_terms_of(&r->terms, match);
    message.body_case = KV__PEER_MESSAGE__BODY_ENTRIES_LOST;
    message.entries_lost = &lost;
    (void)!kv_replica_send(r, peer->id, KV_NET_URGENT, &message, NULL, 0);
}

/* The leader says that we had acknowledged this entry. */
static void
receive_lost(struct kv_replica *r, const struct kv_peer *peer, const Kv__EntriesLost *lost)
{
    if (lost->term != raft_current_term(&r->raft) || kv_replica_is_leader(r) ||
        lost->index <= r->raft.trail.snapshot.index ||
        log_matches(r, lost->index, lost->entry_term)) {
        return;
    }
    kv_replica_die(r,
                   KV_CORRUPT,
                   "this node had acknowledged entries up to %" PRIu64 " to node %" PRIu64
                   ", and its log in %s ends at %" PRIu64
                   ": files were lost, or replaced by an older copy. It must not vote any more: "
                   "replace this member (docs/operations tells how)",
                   lost->index,
                   peer->id,
                   r->env.disk.name,
                   r->cache.last_index);
}

static bool is_late(struct kv_replica *r, struct kv_peer *peer, const struct raft_message *message)
{
    raft_index match;

    if (kv_guard_10_is_late(message, raft_state(&r->raft)) ||
        kv_guard_11_is_busy(message, r->raft.snapshot.installing)) {
        return true;
    }
    if (message->type != RAFT_APPEND_ENTRIES_RESULT ||
        raft_match_index(&r->raft, message->server_id, &match) != 0) {
        return false;
    }
    if (kv_guard_25_has_forgotten(&message->append_entries_result,
                                  peer->connected_term,
                                  raft_current_term(&r->raft),
                                  match)) {
        tell_forgotten(r, peer, match);
        return true;
    }
    return kv_guard_13_is_late(&message->append_entries_result, raft_current_term(&r->raft), match);
}

static void begin_election_within(struct kv_replica *r, raft_time wait)
{
    const raft_time now = kv_replica_now_ms(r);
    const raft_time randomized = r->raft.follower_state.randomized_election_timeout;

    KV_ASSERT(raft_state(&r->raft) == RAFT_FOLLOWER);
    if (now + wait < raft_timeout(&r->raft) && now + wait > randomized) {
        r->raft.election_timer_start = now + wait - randomized;
    }
}

/* A candidate with a shorter log cannot win, and a spare peer usually has one. So this node does
 * not wait out the random time of its early election. */
static void overtake_candidate(struct kv_replica *r, const struct raft_request_vote *request)
{
    const raft_time now = r->last_now_ms;

    if (raft_state(&r->raft) == RAFT_FOLLOWER && r->raft.follower_state.current_leader.id == 0 &&
        request->pre_vote && request->last_log_index < raft_last_index(&r->raft) &&
        raft_timeout(&r->raft) <= now + KV_EARLY_ELECTION_MIN_MS + KV_EARLY_ELECTION_SPREAD_MS) {
        KV_REACHED("candidate-overtaken");
        begin_election_within(r, 0);
    }
}

/* Guard 15. */
static void receive_vote_request(struct kv_replica *r, struct raft_message *message)
{
    char address[] = "self";
    struct raft_server self = {.id = r->options.node_id, .address = address, .role = RAFT_VOTER};
    const struct raft_configuration real = r->raft.configuration;
    struct raft_event event = {.type = RAFT_RECEIVE};

    event.receive.message = message;
    if (kv_guard_15_votes_too(&r->raft, message)) {
        KV_REACHED("guard-15-votes-too");
        r->raft.configuration = (struct raft_configuration){.servers = &self, .n = 1};
    }
    kv_replica_step_or_die(r, &event, "a request for a vote");
    r->raft.configuration = real;
    overtake_candidate(r, &message->request_vote);
}

/* How many entries after `match` may be on their way to a peer. */
static unsigned window_after(const struct kv_replica *r, raft_index match)
{
    const uint64_t bytes = kv_wal_bytes_from(r->wal, match + 1);
    unsigned n = KV_WINDOW_ENTRIES_MAX;

    while (n > 1 && bytes - kv_wal_bytes_from(r->wal, match + 1 + n) > KV_WINDOW_BYTES_MAX) {
        n /= 2;
    }
    return n;
}

/* The core fills the window of a peer when it confirms entries. At a proposal it sends them to
 * peers that have confirmed nearly all: the others would get them one by one. */
static void receive_append_result(struct kv_replica *r, struct raft_message *message)
{
    struct raft_event event = {.type = RAFT_RECEIVE};

    event.receive.message = message;
    if (message->append_entries_result.rejected == 0) {
        raft_set_max_inflight_entries(
            &r->raft, window_after(r, message->append_entries_result.last_log_index));
    }
    kv_replica_step_or_die(r, &event, "AppendEntriesResult");
    raft_set_max_inflight_entries(&r->raft, KV_INFLIGHT_ENTRIES_MAX);
    kv_replica_hand_over(r);
}

void kv_replica_answer_stale(struct kv_replica *r,
                             struct kv_peer *peer,
                             struct raft_message *answer)
{
    answer->append_entries_result.capacity = (unsigned short)kv_replica_room_for_entries(r);
    kv_buf_clear(&r->buf);
    if (kv_peer_encode_raft(&r->buf, answer) == 0) {
        kv_replica_send_buf(r, peer, KV_NET_URGENT);
    }
}

void kv_replica_receive_raft(struct kv_replica *r,
                             struct kv_peer *peer,
                             struct raft_message *message)
{
    struct raft_message answer = {.type = RAFT_APPEND_ENTRIES_RESULT};
    struct raft_event event = {.type = RAFT_RECEIVE};
    const char *what;

    if (kv_guard_9_check(message, &what) != 0) {
        KV_LOG(WARN, "raft", "message_refused", "peer=%" PRIu64 " reason=\"%s\"", peer->id, what);
        free_entries(message);
        return;
    }
    if (kv_guard_1_is_stale(message, raft_current_term(&r->raft), &answer.append_entries_result)) {
        KV_REACHED("guard-1-stale-term");
        free_entries(message);
        kv_replica_answer_stale(r, peer, &answer);
        return;
    }
    if (message->type == RAFT_APPEND_ENTRIES) {
        if (message->append_entries.n_entries > 0 &&
            kv_replica_room_for_entries(r) == KV_ROOM_NONE) {
            free_entries(message);
            kv_replica_refuse_entries(r, &message->append_entries);
        }
        /* A full log queue: the leader will send again; answering nothing is flow control. */
        if (message->append_entries.n_entries > 0 && !kv_replica_log_takes(r)) {
            free_entries(message);
            return;
        }
        /* Two leaders in one term cannot be; if the sender claims it the core must not see it. */
        if (raft_state(&r->raft) == RAFT_LEADER &&
            message->append_entries.term == raft_current_term(&r->raft)) {
            free_entries(message);
            kv_replica_die(r,
                           KV_CORRUPT,
                           "peer %" PRIu64 " claims to lead term %llu, which this node leads",
                           peer->id,
                           raft_current_term(&r->raft));
            return;
        }
        receive_append(r, message);
        return;
    }
    if (message->type == RAFT_APPEND_ENTRIES_RESULT &&
        message->append_entries_result.term == raft_current_term(&r->raft)) {
        kv_replica_note_room(peer, &message->append_entries_result);
        if (message->append_entries_result.rejected != 0) {
            kv_outbox_note_rejection(&peer->outbox);
        }
    }
    /* Who may not lead is not made to. */
    if (is_late(r, peer, message) ||
        (message->type == RAFT_TIMEOUT_NOW && !kv_replica_may_lead(r))) {
        KV_REACHED("guard-10-13-late");
        return;
    }
    if (message->type == RAFT_REQUEST_VOTE) {
        receive_vote_request(r, message);
        return;
    }
    if (message->type == RAFT_APPEND_ENTRIES_RESULT) {
        receive_append_result(r, message);
        return;
    }
    event.receive.message = message;
    kv_replica_step_or_die(r, &event, "a peer's message");
}

static void dispatch(struct kv_replica *r,
                     struct kv_peer *peer,
                     const Kv__PeerMessage *message,
                     struct kv_slice bulk)
{
    struct raft_message core_message;
    struct kv_error error;
    int status = kv_peer_to_raft(
        &r->arena, peer->id, peer->address, message, bulk, &r->received, &core_message, &error);

    if (status < 0) {
        KV_LOG(WARN,
               "raft",
               "message_refused",
               "peer=%" PRIu64 " reason=\"%s\"",
               peer->id,
               error.message);
        return;
    }
    if (message->body_case == KV__PEER_MESSAGE__BODY_APPEND_ENTRIES_RESULT) {
        peer->awaits_commits = message->append_entries_result->awaits_commits;
    }
    if (status == 1) {
        if (!kv_guard_27_defers(r, peer, &core_message)) {
            kv_replica_receive_raft(r, peer, &core_message);
        }
        return;
    }
    switch (message->body_case) {
    case KV__PEER_MESSAGE__BODY_CONFIRM:
        kv_replica_receive_confirm(r, peer, message->confirm);
        break;
    case KV__PEER_MESSAGE__BODY_CONFIRM_RESULT:
        kv_replica_receive_confirm_result(r, peer, message->confirm_result);
        break;
    case KV__PEER_MESSAGE__BODY_READ_INDEX:
        peer->reads_until_ms = r->last_now_ms + KV_PEER_READS_MS;
        kv_replica_receive_read_index(r, peer, message->read_index);
        break;
    case KV__PEER_MESSAGE__BODY_READ_INDEX_RESULT:
        kv_replica_receive_read_index_result(r, peer->id, message->read_index_result);
        break;
    case KV__PEER_MESSAGE__BODY_INSTALL_SNAPSHOT:
        kv_replica_receive_install(r, peer, message->install_snapshot);
        break;
    case KV__PEER_MESSAGE__BODY_SNAPSHOT_FETCH:
        kv_snapshots_serve(&r->snapshots, peer->id, message->snapshot_fetch, r->is_unfit);
        break;
    case KV__PEER_MESSAGE__BODY_SNAPSHOT_PIECE:
        kv_fetch_receive(&r->snapshots.fetch, peer->id, message->snapshot_piece, bulk);
        break;
    case KV__PEER_MESSAGE__BODY_ENTRIES_LOST:
        receive_lost(r, peer, message->entries_lost);
        break;
    case KV__PEER_MESSAGE__BODY_DISK_REPORT:
        kv_replica_receive_disk_report(r, peer, message->disk_report);
        break;
    default:
        r->options.ops->receive(r->options.arg, peer->id, message, bulk);
        break;
    }
}

void kv_replica_on_receive(void *arg, uint64_t from_id, const uint8_t *bytes, size_t size)
{
    struct kv_replica *r = arg;
    const struct kv_net *net = &r->env.net;
    struct kv_peer *peer = kv_replica_peer(r, from_id);
    Kv__PeerMessage *message;
    struct kv_slice bulk;
    struct kv_error error;

    /* Removed just now. */
    if (!peer || !r->started || r->dead) {
        return;
    }
    kv_arena_reset(&r->arena);
    if (kv_peer_decode(&r->arena, kv_slice_of(bytes, size), &message, &bulk, &error) != 0) {
        KV_LOG(WARN,
               "raft",
               "message_refused",
               "peer=%" PRIu64 " reason=\"%s\"",
               from_id,
               error.message);
        return;
    }
    peer->heard_ms = kv_replica_now_ms(r);
    r->received = net->ops->take_received ? net->ops->take_received(net->net) : NULL;
    dispatch(r, peer, message, bulk);
    free(kv_replica_take_received(r));
}

void *kv_replica_take_received(struct kv_replica *r)
{
    void *memory = r->received;

    r->received = NULL;
    return memory;
}

void kv_replica_on_connected(void *arg, uint64_t peer_id)
{
    struct kv_replica *r = arg;
    struct kv_peer *peer = kv_replica_peer(r, peer_id);

    if (!peer) {
        return;
    }
    peer->outbox.connected = peer->has_come = true;
    peer->told_commit = 0;
    peer->is_unfit = false; /* it may have been replaced: its hash will tell */
    peer->has_forgotten = false;
    peer->connected_term = 0;
    if (kv_replica_match_index(r, peer_id) > 0) {
        peer->connected_term = raft_current_term(&r->raft);
    }
    r->options.ops->peer_connected(r->options.arg, peer_id);
}

void kv_replica_hasten_election(struct kv_replica *r)
{
    const uint64_t random = r->env.clock.ops->random(r->env.clock.clock);

    begin_election_within(r, KV_EARLY_ELECTION_MIN_MS + random % KV_EARLY_ELECTION_SPREAD_MS);
}

/* The leader's process is probably gone: forget it, so that we neither wait out the whole election
 * timeout nor refuse others our vote. */
static void leader_was_reset(struct kv_replica *r)
{
    KV_REACHED("leader-was-reset");
    r->raft.follower_state.current_leader.id = 0;
    kv_replica_hasten_election(r);
    r->changed = true;
    r->last_leader = 0;
}

void kv_replica_on_disconnected(void *arg, uint64_t peer_id, bool reset)
{
    struct kv_replica *r = arg;
    struct kv_peer *peer = kv_replica_peer(r, peer_id);

    if (!peer) {
        return;
    }
    peer->outbox.connected = false;
    peer->since_ms = kv_replica_now_ms(r);
    kv_outbox_clear(&peer->outbox);
    if (r->started && reset && raft_state(&r->raft) == RAFT_FOLLOWER &&
        r->raft.follower_state.current_leader.id == peer_id) {
        leader_was_reset(r);
    }
    kv_replica_reads_peer_lost(r, peer_id);
    r->options.ops->peer_disconnected(r->options.arg, peer_id);
}

void kv_replica_on_peer_info(void *arg, uint64_t peer_id, const struct kv_peer_info *info)
{
    struct kv_replica *r = arg;

    r->options.ops->peer_info(r->options.arg, peer_id, info);
}
