/* Leader leases (raft/leader_lease.h): the leader's lease, and the promises of its followers. */
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "raft/replica_internal.h"

#include <errno.h>

enum {
    /* The lease has no gap while a round trip takes less than the other three quarters. */
    RENEWAL_MS = KV_LEADER_LEASE_MS / 4,
    /* An older message is of an election or a transfer that has been given up. */
    DEFERRED_MAX_MS = 2 * KV_PROMISE_MS,
    MARK_RETRY_MS = 10000,
};

static bool is_enabled(const struct kv_replica *r)
{
    return r->options.ops->has_leader_leases && r->options.ops->has_leader_leases(r->options.arg);
}

/* ---------------------------------------------------------------- the leader */

/* Guard 26: a suspended leader must find its lease expired. */
static uint64_t lease_clock_ms(const struct kv_replica *r)
{
    return r->env.clock.ops->boot_ns(r->env.clock.clock) / 1000000;
}

/* Until it has applied the entries of former leaders, a leader knows neither the commit index nor
 * the setting (guard 30). */
static bool wants_lease(const struct kv_replica *r)
{
    return kv_replica_is_leader(r) && is_enabled(r) && r->applied_index >= r->term_start &&
           raft_transferee(&r->raft) == 0 && kv_members_count_voters(&r->members.newest) > 1;
}

void kv_replica_discard_lease(struct kv_replica *r)
{
    r->lease = (struct kv_leader_lease){.discarded_round = r->confirm.rounds.round};
}

uint64_t kv_replica_lease_round_ms(const struct kv_replica *r)
{
    if (wants_lease(r)) {
        return r->lease.renewal_ms;
    }
    return r->lease.renewal_ms != 0 ? 0 : UINT64_MAX;
}

void kv_replica_ask_for_lease(struct kv_replica *r, Kv__Confirm *confirm)
{
    if (wants_lease(r)) {
        confirm->lease_until_ms = lease_clock_ms(r) + KV_LEADER_LEASE_MS;
    } else {
        /* Guard 29: this message releases the follower. */
        r->lease.discarded_round = confirm->round;
    }
}

void kv_replica_note_lease_round(struct kv_replica *r, uint64_t now_ms)
{
    r->lease.renewal_ms = wants_lease(r) ? now_ms + RENEWAL_MS : 0;
}

void kv_replica_note_grant(struct kv_replica *r,
                           struct kv_peer *peer,
                           const Kv__ConfirmResult *result)
{
    if (result->lease_until_ms != 0 && result->lease_until_ms >= peer->grant.until_ms &&
        result->round <= r->confirm.rounds.round &&
        result->lease_until_ms <= lease_clock_ms(r) + KV_LEADER_LEASE_MS) {
        peer->grant = (struct kv_grant){result->round, result->lease_until_ms};
    }
}

bool kv_replica_has_lease(const struct kv_replica *r)
{
    const struct kv_members *members = &r->members.newest;
    size_t n = 1; /* the leader, which steps down before it votes */
    uint64_t now_ms;

    if (!wants_lease(r)) {
        return false;
    }
    now_ms = lease_clock_ms(r);
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct kv_grant *grant = &r->peers[i].grant;
        const struct kv_raft_member *member = kv_members_find(members, r->peers[i].id);

        /* Guard 30: with guard 6 a majority of these voters meets that of the next leader. */
        if (member && member->is_voter) {
            n += grant->round > r->lease.discarded_round && now_ms < grant->until_ms;
        }
    }
    return n > kv_members_count_voters(members) / 2;
}

/* ---------------------------------------------------------------- promises */

uint64_t kv_replica_promise_end_ms(const struct kv_replica *r)
{
    return kv_max_u64(r->promise.until_ms, r->promise.inherited_until_ms);
}

static bool is_bound(struct kv_replica *r)
{
    const uint64_t end_ms = kv_replica_promise_end_ms(r);

    return end_ms != 0 && kv_replica_now_ms(r) < end_ms;
}

bool kv_replica_promise(struct kv_replica *r, const Kv__Confirm *confirm)
{
    struct kv_promise *promise = &r->promise;
    const bool is_later = confirm->term > promise->term || confirm->round > promise->round;

    /* Guard 27: a candidate in its pre-vote has the leader's term, and may vote for itself next. */
    if (confirm->term != raft_current_term(&r->raft) || raft_state(&r->raft) != RAFT_FOLLOWER) {
        return false;
    }
    if (confirm->lease_until_ms == 0) {
        if (is_later && promise->until_ms != 0) {
            KV_REACHED("guard-29-released");
            promise->until_ms = 0;
        }
        return false;
    }
    if (r->promise_mark.state != KV_MARK_SYNCED) {
        return false; /* guard 28 */
    }
    if (is_later) {
        promise->term = confirm->term;
        promise->round = confirm->round;
    }
    promise->until_ms = kv_replica_now_ms(r) + KV_PROMISE_MS;
    return true;
}

bool kv_guard_27_defers(struct kv_replica *r,
                        struct kv_peer *peer,
                        const struct raft_message *message)
{
    if ((message->type != RAFT_REQUEST_VOTE && message->type != RAFT_TIMEOUT_NOW) || !is_bound(r)) {
        return false;
    }
    KV_REACHED("guard-27-deferred");
    peer->deferred = *message;
    peer->deferred_until_ms = kv_replica_now_ms(r) + DEFERRED_MAX_MS;
    r->has_deferred = true;
    return true;
}

/* To consensus they are messages that the network has delayed. */
static void receive_deferred(struct kv_replica *r)
{
    r->has_deferred = false;
    for (size_t i = 0; i < r->n_peers && !r->dead; i++) {
        struct kv_peer *peer = &r->peers[i];

        if (peer->id != 0 && kv_replica_now_ms(r) < peer->deferred_until_ms) {
            peer->deferred_until_ms = 0;
            kv_replica_receive_raft(r, peer, &peer->deferred);
        }
    }
}

/* ---------------------------------------------------------------- the mark (guard 28) */

void kv_replica_inherit_promise(struct kv_replica *r)
{
    const struct kv_disk *disk = &r->env.disk;
    struct kv_file *file;
    const int status = disk->ops->open(disk->disk, KV_META_PROMISES, KV_DISK_READ, &file);

    if (status == 0) {
        disk->ops->close(disk->disk, file);
    }
    if (status != -ENOENT) {
        KV_REACHED("guard-28-inherited");
        r->promise_mark.state = KV_MARK_UNSYNCED;
        r->promise.inherited_until_ms = kv_replica_now_ms(r) + KV_PROMISE_MS;
    }
}

static void change_mark(struct kv_job *job)
{
    struct kv_promise_mark *mark = (struct kv_promise_mark *)job;
    const struct kv_disk *disk = &mark->replica->env.disk;

    mark->status = 0;
    if (mark->wanted == KV_MARK_SYNCED) {
        mark->status =
            kv_meta_write_file(disk, KV_META_PROMISES, (const uint8_t *)"", 0, &mark->error);
    } else {
        /* A mark that stays only makes the next start wait. */
        (void)disk->ops->unlink(disk->disk, KV_META_PROMISES);
    }
}

static void on_mark_changed(struct kv_job *job)
{
    struct kv_promise_mark *mark = (struct kv_promise_mark *)job;

    mark->state = mark->status == 0 ? mark->wanted : KV_MARK_UNSYNCED;
    if (mark->status != 0) {
        mark->retry_ms = kv_replica_now_ms(mark->replica) + MARK_RETRY_MS;
        KV_LOG(WARN,
               "raft",
               "no_leader_lease",
               "error=\"%s\" advice=\"reads may need a round trip: check this node's disk\"",
               mark->error.message);
    }
}

static void tend_mark(struct kv_replica *r)
{
    struct kv_promise_mark *mark = &r->promise_mark;
    const enum kv_mark_state wanted = is_enabled(r) ? KV_MARK_SYNCED : KV_MARK_NONE;

    if (mark->state == wanted || mark->state == KV_MARK_CHANGING ||
        r->last_now_ms < mark->retry_ms) {
        return;
    }
    /* An older release ignores the mark. It refuses a log that has the setting. */
    if (wanted == KV_MARK_SYNCED ? r->applied_index > r->raft.last_stored : is_bound(r)) {
        return;
    }
    *mark = (struct kv_promise_mark){
        .job = {.run = change_mark, .done = on_mark_changed},
        .replica = r,
        .state = KV_MARK_CHANGING,
        .wanted = wanted,
    };
    r->env.file_worker.ops->submit(r->env.file_worker.worker, &mark->job);
}

void kv_replica_promises_turn(struct kv_replica *r)
{
    tend_mark(r);
    if (r->has_deferred && !is_bound(r)) {
        receive_deferred(r);
    }
}
