/* Snapshots of other nodes (docs/internals/snapshots.md). A leader's offer is checked here and
 * fetched by raft/snapshot/; once the file is loaded the offer goes to the core, which asks for the
 * install: an exchange of two pointers and one record of the log. A crash at any point leaves the
 * old state or the new one. */
#include "common/assert.h"
#include "common/log.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "raft/members/configuration.h"
#include "raft/peer_codec.h"
#include "raft/replica_internal.h"

#include <inttypes.h>

bool kv_replica_is_installing(const struct kv_replica *r)
{
    return r->raft.snapshot.installing || r->install_sequence != 0 ||
           kv_fetch_has_all(&r->snapshots.fetch);
}

/* ---------------------------------------------------------------- offers */

void kv_replica_send_install(struct kv_replica *r,
                             struct kv_peer *peer,
                             const struct raft_install_snapshot *install)
{
    const struct kv_kept_snapshot *kept =
        kv_snapshots_find(&r->snapshots, install->last_index, install->last_term);

    /* The core knows of none but the newest that it was told of. */
    if (!kept || kept->configuration.size == 0 || r->is_unfit) {
        return;
    }
    peer->offered_ms = kv_replica_now_ms(r);
    kv_buf_clear(&r->buf);
    if (kv_peer_encode_install(&r->buf,
                               install,
                               &kept->descriptor,
                               kv_slice_of(kept->configuration.data, kept->configuration.size)) ==
        0) {
        kv_replica_send_buf(r, peer, KV_NET_URGENT);
    }
}

/* Gives an InstallSnapshot to the core; what it wants is carried out from inside. */
static void step_install(struct kv_replica *r,
                         const struct kv_peer *peer,
                         uint64_t term,
                         const struct kv_snapshot_descriptor *descriptor,
                         struct kv_slice configuration)
{
    struct raft_message message = {
        .type = RAFT_INSTALL_SNAPSHOT,
        .server_id = peer->id,
        .server_address = peer->address,
    };
    struct raft_install_snapshot *install = &message.install_snapshot;
    struct raft_event event = {.type = RAFT_RECEIVE};
    struct raft_snapshot_metadata metadata;

    install->term = term;
    install->last_index = descriptor->index;
    install->last_term = descriptor->term;
    install->conf_index = descriptor->configuration_index;
    install->data.len = 1;
    install->data.base = raft_malloc(1);
    if (!install->data.base || kv_replica_metadata(descriptor, configuration, &metadata) != 0) {
        raft_free(install->data.base);
        kv_replica_die(r, KV_NO_MEMORY, "no memory to install a snapshot");
        return;
    }
    install->conf = metadata.configuration;
    event.receive.message = &message;
    kv_replica_step_or_die(r, &event, "InstallSnapshot");
}

void kv_replica_install_fetched(struct kv_replica *r)
{
    struct kv_fetch *fetch = &r->snapshots.fetch;

    if (fetch->term < raft_current_term(&r->raft) || raft_state(&r->raft) == RAFT_LEADER) {
        return; /* the leader of today offers again, if it is still needed */
    }
    step_install(r,
                 kv_replica_peer(r, fetch->leader_id),
                 fetch->term,
                 &fetch->descriptor,
                 kv_slice_of(fetch->configuration.data, fetch->configuration.size));
    /* The install has taken the state. Otherwise the core has all that is in it by now. */
    if (fetch->state == KV_FETCH_READY) {
        kv_fetch_cancel(fetch);
    }
}

/* NULL, or what is wrong with it. */
static const char *check_offer(const Kv__InstallSnapshot *offer)
{
    struct raft_configuration configuration;

    if (offer->term == 0 || offer->last_term > offer->term ||
        !kv_snapshot_is_possible(offer->last_index, offer->last_term, offer->configuration_index)) {
        return "numbers that cannot be";
    }
    if (offer->configuration.len == 0 || offer->configuration.len > KV_CONFIGURATION_BYTES_MAX) {
        return "a configuration of a wrong size";
    }
    if (kv_configuration_decode(kv_slice_of_proto(offer->configuration), &configuration) != 0) {
        return "a malformed configuration";
    }
    raft_configuration_close(&configuration);
    return NULL;
}

/* An older leader learns our term (guard 1). True: it was one. */
static bool answer_stale(struct kv_replica *r, struct kv_peer *peer, uint64_t term)
{
    struct raft_message offered = {.type = RAFT_INSTALL_SNAPSHOT, .server_id = peer->id};
    struct raft_message answer = {.type = RAFT_APPEND_ENTRIES_RESULT};

    offered.install_snapshot.term = term;
    if (!kv_guard_1_is_stale(
            &offered, raft_current_term(&r->raft), &answer.append_entries_result)) {
        return false;
    }
    kv_replica_answer_stale(r, peer, &answer);
    return true;
}

/* An offer waits outside of the core until the snapshot is here. Until then the core hears its
 * leader by it, and says so: an empty AppendEntries before the first entry acknowledges nothing.
 * Otherwise a leader that needs this node for its majority would step down in each transfer. */
static void hear_leader(struct kv_replica *r, const struct kv_peer *peer, uint64_t term)
{
    struct raft_message message = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = peer->id,
        .server_address = peer->address,
    };
    struct raft_event event = {.type = RAFT_RECEIVE};

    message.append_entries.term = term;
    event.receive.message = &message;
    r->leader_heard_ms = kv_replica_now_ms(r);
    kv_replica_step_or_die(r, &event, "an offer");
}

void kv_replica_receive_install(struct kv_replica *r,
                                struct kv_peer *peer,
                                const Kv__InstallSnapshot *offer)
{
    const char *wrong = check_offer(offer);

    if (wrong) {
        KV_LOG(WARN, "raft", "offer_refused", "peer=%" PRIu64 " reason=\"%s\"", peer->id, wrong);
        return;
    }
    if (answer_stale(r, peer, offer->term)) {
        return;
    }
    if (raft_state(&r->raft) == RAFT_LEADER && offer->term == raft_current_term(&r->raft)) {
        kv_replica_die(r,
                       KV_CORRUPT,
                       "peer %" PRIu64 " claims to lead term %" PRIu64 ", which this node leads",
                       peer->id,
                       offer->term);
        return;
    }
    kv_replica_note_commit(r, offer->last_index);
    hear_leader(r, peer, offer->term);
    /* Guard 11: one at a time. */
    if (r->dead || r->raft.snapshot.installing || r->install_sequence != 0) {
        return;
    }
    if (kv_replica_has_entry(r, offer->last_index, offer->last_term)) {
        const struct kv_snapshot_descriptor descriptor = kv_snapshot_offered(offer);

        KV_REACHED("snapshot-offer-known");
        /* The core tells the leader so. */
        step_install(r, peer, offer->term, &descriptor, kv_slice_of_proto(offer->configuration));
        return;
    }
    kv_fetch_offer(&r->snapshots.fetch, peer->id, offer);
}

/* ---------------------------------------------------------------- install */

/* The core has taken the offer: its log begins after the snapshot now, and so do we. */
void kv_replica_install(struct kv_replica *r, const struct raft_update *update)
{
    struct kv_fetch *fetch = &r->snapshots.fetch;
    const struct kv_slice configuration =
        kv_slice_of(fetch->configuration.data, fetch->configuration.size);
    const struct raft_snapshot_metadata *metadata = &update->snapshot.metadata;
    uint64_t index = metadata->index;

    KV_ASSERT(fetch->state == KV_FETCH_READY && fetch->descriptor.index == index);
    KV_ASSERT(fetch->descriptor.term == metadata->term);
    raft_free(update->snapshot.chunk.base);
    raft_configuration_close((struct raft_configuration *)(uintptr_t)&metadata->configuration);
    if (index <= r->applied_index) {
        kv_replica_die(r,
                       KV_CORRUPT,
                       "the leader installs a snapshot at index %" PRIu64 ", but up to %" PRIu64
                       " is applied here: this node's log and the cluster's have diverged",
                       index,
                       r->applied_index);
        return;
    }
    KV_REACHED("snapshot-installed");
    KV_LOG(INFO,
           "raft",
           "snapshot_installed",
           "index=%" PRIu64 " term=%" PRIu64 " applied=%" PRIu64,
           index,
           fetch->descriptor.term,
           r->applied_index);
    /* First, since the owner may be within an entry. */
    r->options.ops->truncated(r->options.arg, 1);
    kv_replica_apply_void(r);
    kv_entry_cache_deinit(&r->cache);
    kv_entry_cache_init(&r->cache, index);
    kv_terms_deinit(&r->terms);
    if (kv_terms_init(&r->terms, index, fetch->descriptor.term) != 0) {
        kv_replica_die(r, KV_NO_MEMORY, "no memory to install a snapshot");
        return;
    }
    r->options.ops->restore_install(r->options.arg, fetch->load.restore, index);
    r->applied_index = index;
    r->has_applied_part = false;
    r->snapshots.log_bytes = r->snapshots.padding_bytes = r->snapshots.replay_ns = 0;
    r->snapshots.state_bytes = r->options.ops->state.bytes(r->options.arg);
    r->snapshots.n_installed++;
    r->changed = true;
    kv_replica_note_configuration(r, fetch->descriptor.configuration_index, configuration);
    r->install_sequence = kv_wal_write_boundary(r->wal, index, fetch->descriptor.term);
    kv_snapshots_keep(&r->snapshots, &fetch->descriptor, configuration, true);
    kv_fetch_installed(fetch);
}

void kv_replica_installed(struct kv_replica *r)
{
    const struct kv_kept_snapshot *kept = &r->snapshots.kept[0];
    struct raft_event event = {.type = RAFT_PERSISTED_SNAPSHOT};

    r->install_sequence = 0;
    event.persisted_snapshot.last = true;
    if (kv_replica_metadata(&kept->descriptor,
                            kv_slice_of(kept->configuration.data, kept->configuration.size),
                            &event.persisted_snapshot.metadata) != 0) {
        kv_replica_die(r, KV_NO_MEMORY, "no memory to install a snapshot");
        return;
    }
    kv_replica_step_or_die(r, &event, "PERSISTED_SNAPSHOT");
    kv_wal_release(r->wal, kept->descriptor.index);
}
