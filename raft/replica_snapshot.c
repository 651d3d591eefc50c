/* What the snapshots need of the replica, and what the replica does with own ones: it tells the
 * core, and releases the log. */
#include "common/log.h"
#include "common/reached.h"
#include "raft/members/configuration.h"
#include "raft/peer_codec.h"
#include "raft/replica_internal.h"

#include <inttypes.h>
#include <limits.h>

void kv_replica_note_configuration(struct kv_replica *r, uint64_t index, struct kv_slice encoded)
{
    kv_buf_clear(&r->applied_configuration);
    if (kv_buf_append(&r->applied_configuration, encoded.data, encoded.size) != 0) {
        kv_replica_die(r, KV_NO_MEMORY, "no memory for the configuration at index %" PRIu64, index);
    }
    r->applied_configuration_index = index;
}

int kv_replica_metadata(const struct kv_snapshot_descriptor *descriptor,
                        struct kv_slice configuration,
                        struct raft_snapshot_metadata *ret_metadata)
{
    ret_metadata->index = descriptor->index;
    ret_metadata->term = descriptor->term;
    ret_metadata->configuration_index = descriptor->configuration_index;
    return kv_configuration_decode(configuration, &ret_metadata->configuration);
}

bool kv_replica_has_entry(const struct kv_replica *r, uint64_t index, uint64_t term)
{
    return index <= r->raft.trail.snapshot.index || kv_terms_of(&r->terms, index) == term;
}

/* ---------------------------------------------------------------- own ones */

/* The least index that a snapshot may have: after the newest one, or in its place when it was
 * dropped. */
static uint64_t least_index(const struct kv_replica *r)
{
    uint64_t index = r->raft.trail.snapshot.index;
    bool is_kept = r->snapshots.n_kept > 0 && r->snapshots.kept[0].descriptor.index >= index;

    return index > 0 && !is_kept ? index : index + 1;
}

/* A snapshot would slow the start down, and be out of date at its end. */
static bool is_replaying(const struct kv_replica *r)
{
    return r->applied_index < kv_wal_recovered(r->wal)->last_index &&
           r->applied_index < raft_commit_index(&r->raft);
}

bool kv_replica_describe_applied(const struct kv_replica *r, struct kv_snapshot_meta *ret_meta)
{
    if (r->is_unfit || r->has_applied_part || kv_replica_is_installing(r) ||
        r->applied_configuration_index == 0) {
        return false;
    }
    ret_meta->cluster_id = r->identity.cluster_id;
    ret_meta->node_id = r->options.node_id;
    ret_meta->index = r->applied_index;
    ret_meta->term = kv_terms_of(&r->terms, r->applied_index);
    ret_meta->configuration_index = r->applied_configuration_index;
    ret_meta->configuration =
        kv_slice_of(r->applied_configuration.data, r->applied_configuration.size);
    return ret_meta->term != 0;
}

/* The index of a snapshot must be stored here and applied, and newer than the last one. */
static bool applied(void *arg, struct kv_snapshot_meta *ret_meta)
{
    const struct kv_replica *r = arg;

    return r->applied_index >= least_index(r) && r->applied_index <= r->raft.last_stored &&
           !is_replaying(r) && kv_replica_describe_applied(r, ret_meta);
}

/* Tells the core of the newest; then the log may be released, never before. */
static void record_newest(struct kv_replica *r)
{
    const struct kv_kept_snapshot *newest = &r->snapshots.kept[0];
    struct raft_event event = {.type = RAFT_SNAPSHOT};
    uint64_t index = newest->descriptor.index;
    uint64_t release = kv_snapshots_release_index(&r->snapshots);
    uint64_t trailing;

    if (kv_replica_metadata(&newest->descriptor,
                            kv_slice_of(newest->configuration.data, newest->configuration.size),
                            &event.snapshot.metadata) != 0) {
        /* no memory: it was sound when it was kept */
        kv_replica_die(
            r, KV_CORRUPT, "the configuration of snapshot %" PRIu64 " is malformed", index);
        return;
    }
    /* Entry `release` stays: a peer that has just installed that snapshot goes on after it, and the
     * core looks up the term of the entry before the first that it sends. */
    trailing = release > 0 ? index - release + 1 : index;
    event.snapshot.trailing = trailing > UINT_MAX ? UINT_MAX : (unsigned)trailing;
    kv_replica_step_or_die(r, &event, "SNAPSHOT");
    if (!r->dead && release > 0) {
        KV_REACHED("snapshot-releases-log");
        kv_terms_release(&r->terms, release);
        kv_wal_release(r->wal, release - 1);
    }
}

static void
taken(void *arg, const struct kv_snapshot_descriptor *descriptor, struct kv_slice configuration)
{
    struct kv_replica *r = arg;

    /* Another one was installed meanwhile, or the state is not to be trusted. */
    if (descriptor->index < least_index(r) || r->raft.snapshot.installing || r->is_unfit) {
        KV_REACHED("snapshot-taken-too-late");
        kv_snapshots_remove(&r->snapshots, descriptor->index, descriptor->term);
        return;
    }
    kv_snapshots_keep(&r->snapshots, descriptor, configuration, false);
    /* In place of a dropped one, of which the core knows. */
    if (descriptor->index > r->raft.trail.snapshot.index) {
        record_newest(r);
    }
}

bool kv_replica_hold_snapshot(struct kv_replica *r, struct kv_held_snapshot *held)
{
    struct kv_snapshots *s = &r->snapshots;
    struct kv_kept_snapshot *kept = held->index != 0 ? kv_snapshots_find(s, held->index, held->term)
                                    : s->n_kept > 0  ? &s->kept[0]
                                                     : NULL;

    if (!kept) {
        return false;
    }
    kept->fetched_ms = kv_replica_now_ms(r);
    *held = (struct kv_held_snapshot){
        kept->descriptor.index, kept->descriptor.term, kept->descriptor.size_bytes};
    return true;
}

struct kv_snapshot_progress kv_replica_snapshot_progress(const struct kv_replica *r,
                                                         uint64_t member_id)
{
    return member_id == r->options.node_id ? kv_snapshots_progress(&r->snapshots)
                                           : kv_snapshots_peer_progress(&r->snapshots, member_id);
}

uint64_t kv_replica_snapshot_advanced_ms(const struct kv_replica *r)
{
    return r->snapshots.take.advanced_ms;
}

int kv_replica_read_log(struct kv_replica *r,
                        uint64_t after_index,
                        uint64_t after_term,
                        struct kv_wal_read *read)
{
    if (!r->started || r->dead || after_index > r->applied_index) {
        return 1;
    }
    if (after_index + 1 < kv_wal_first_index(r->wal) || kv_terms_of(&r->terms, after_index) == 0) {
        return KV_COMPACTED;
    }
    if (kv_terms_of(&r->terms, after_index) != after_term) {
        return KV_CONDITION_FAILED;
    }
    if (after_index == r->applied_index) {
        return 1;
    }
    read->first_index = after_index + 1;
    read->last_index = r->applied_index;
    kv_wal_read(r->wal, read);
    return 0;
}

enum { PROMPT_TRIES_MAX = 2 };

int kv_replica_take_snapshot(struct kv_replica *r)
{
    struct kv_snapshots *s = &r->snapshots;

    if (!r->started || r->dead || r->applied_configuration_index == 0) {
        return KV_NO_LEADER;
    }
    if (!s->take.under_way && s->n_kept > 0 && r->applied_index == s->kept[0].descriptor.index) {
        const struct kv_snapshot_descriptor *newest = &s->kept[0].descriptor;

        r->options.ops->state.snapshot_done(
            r->options.arg, 0, newest->index, newest->size_bytes, &s->take.error);
        return 0;
    }
    if (kv_replica_is_installing(r)) {
        return KV_BUSY;
    }
    /* One burst of changes, as after a large deletion, makes the node give up a snapshot. That is
     * no failure, so somebody who waits gets the next tries without the pause. */
    if (s->take.is_cancelled && s->take.n_given_up <= PROMPT_TRIES_MAX && !s->is_quiescing) {
        s->retry_ms = 0;
    }
    if (r->last_now_ms < s->retry_ms) {
        return KV_BUSY;
    }
    s->take.is_wanted = true;
    return 0;
}

void kv_replica_hurry_snapshot(struct kv_replica *r)
{
    r->snapshots.take.rests_until_ms = 0;
}

/* Without a snapshot the log fills the disk, and no member can catch up. */
enum { GIVE_UPS_MAX = 4 };

bool kv_replica_give_up_snapshot(struct kv_replica *r, bool may_hold)
{
    struct kv_snapshot_take *take = &r->snapshots.take;

    if (!take->under_way || take->is_cancelled || (may_hold && take->holds_applying)) {
        return false;
    }
    if (may_hold && take->n_given_up >= GIVE_UPS_MAX) {
        KV_REACHED("snapshot-holds-applying");
        take->holds_applying = true;
        KV_LOG(WARN,
               "raft",
               "snapshot_holds_writes",
               "index=%" PRIu64 " reason=\"%u were given up for their memory\" "
               "advice=\"add memory, or write less\"",
               take->meta.index,
               take->n_given_up);
        return false;
    }
    kv_snapshots_cancel_take(&r->snapshots);
    KV_LOG(WARN,
           "raft",
           "snapshot_given_up",
           "index=%" PRIu64 " reason=\"it keeps too much memory from being freed\"",
           take->meta.index);
    return true;
}

void kv_replica_quiesce(struct kv_replica *r)
{
    kv_snapshots_quiesce(&r->snapshots);
}

/* ---------------------------------------------------------------- at start */

void kv_replica_restore(struct kv_replica *r, void *restore)
{
    const struct kv_kept_snapshot *kept = &r->snapshots.kept[0];

    if (restore) {
        kv_replica_note_configuration(
            r,
            kept->descriptor.configuration_index,
            kv_slice_of(kept->configuration.data, kept->configuration.size));
        r->options.ops->restore_install(r->options.arg, restore, kept->descriptor.index);
        r->snapshots.state_bytes = r->options.ops->state.bytes(r->options.arg);
        r->restored_index = kept->descriptor.index;
        r->restored_term = kept->descriptor.term;
    }
}

/* ---------------------------------------------------------------- what the snapshots need */

static uint64_t now_ms(void *arg)
{
    return kv_replica_now_ms(arg);
}

static bool has_ended(void *arg)
{
    return ((const struct kv_replica *)arg)->dead;
}

static bool has_room(void *arg)
{
    return ((const struct kv_replica *)arg)->room >= KV_ROOM_ENOUGH;
}

static bool is_roomy(void *arg)
{
    return ((const struct kv_replica *)arg)->room == KV_ROOM_ENOUGH;
}

static bool has_entry(void *arg, uint64_t index, uint64_t term)
{
    return kv_replica_has_entry(arg, index, term);
}

static void loaded(void *arg)
{
    kv_replica_install_fetched(arg);
}

/* Pieces have a connection of their own. */
static void
send_message(void *arg, uint64_t to_id, const Kv__PeerMessage *message, struct kv_slice bulk)
{
    struct kv_replica *r = arg;
    struct kv_peer *peer = kv_replica_peer(r, to_id);

    if (!peer) {
        KV_REACHED("piece-for-removed");
        return; /* it was removed while the disk was read for it */
    }
    if (message->body_case == KV__PEER_MESSAGE__BODY_SNAPSHOT_PIECE) {
        /* What the network does not take is asked for again. */
        (void)!kv_replica_send(r, to_id, KV_NET_BULK, message, &bulk, 1);
        return;
    }
    kv_buf_clear(&r->buf);
    if (kv_peer_encode(&r->buf, message) == 0) {
        kv_replica_send_buf(r, peer, KV_NET_URGENT);
    }
}

static void die(void *arg, const struct kv_error *error)
{
    kv_replica_die(arg, error->status, "%s", error->message);
}

void kv_replica_snapshots_init(struct kv_replica *r)
{
    static const struct kv_snapshots_ops ops = {
        .now_ms = now_ms,
        .has_ended = has_ended,
        .has_room = has_room,
        .is_roomy = is_roomy,
        .applied = applied,
        .taken = taken,
        .has_entry = has_entry,
        .loaded = loaded,
        .send = send_message,
        .die = die,
    };
    const struct kv_snapshots_options options = {
        .cluster_id = r->options.cluster_id,
        .node_id = r->options.node_id,
        .log_bytes = r->options.snapshot_log_bytes,
        .slice_bytes = r->options.snapshot_slice_bytes,
        .env = &r->env,
        .state = &r->options.ops->state,
        .state_arg = r->options.arg,
        .ops = &ops,
        .arg = r,
    };

    kv_buf_init(&r->applied_configuration, KV_CONFIGURATION_BYTES_MAX);
    kv_snapshots_init(&r->snapshots, &options);
}
