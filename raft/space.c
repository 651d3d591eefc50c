/* Full disks. How much room the data directory has is looked at once a second, and whenever the log
 * has taken another segment, on the file worker; members tell their leader with every answer to an
 * AppendEntries (its capacity field). */
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "raft/replica_internal.h"

#include <inttypes.h>

/* What the log needs. */
static uint64_t log_reserve_bytes(const struct kv_replica *r)
{
    uint64_t segment =
        r->options.wal_segment_bytes ? r->options.wal_segment_bytes : KV_WAL_SEGMENT_BYTES;

    return segment < KV_DISK_RESERVE_BYTES ? segment : KV_DISK_RESERVE_BYTES;
}

/* Or the next snapshot, which will be about as large as the last. */
uint64_t kv_replica_reserve_bytes(const struct kv_replica *r)
{
    uint64_t log = log_reserve_bytes(r);

    return kv_snapshots_newest_bytes(&r->snapshots) > log ? kv_snapshots_newest_bytes(&r->snapshots)
                                                          : log;
}

bool kv_replica_snapshot_makes_room(const struct kv_replica *r)
{
    return r->room != KV_ROOM_ENOUGH &&
           kv_snapshots_newest_bytes(&r->snapshots) + r->snapshots.log_bytes +
                   r->snapshots.padding_bytes >
               2 * r->options.ops->state.bytes(r->options.arg) + log_reserve_bytes(r);
}

static uint64_t unwritten_bytes(const struct kv_snapshots *s)
{
    const uint64_t next = kv_snapshots_next_bytes(s);

    return next - kv_min_u64(next, s->take.written_bytes);
}

/* With less than this free the disk is short. A running snapshot may use the reserve, as long as
 * its remainder fits beside the log's reserve. */
static uint64_t needed_bytes(const struct kv_replica *r)
{
    const uint64_t reserve = kv_replica_reserve_bytes(r);

    return r->snapshots.take.under_way
               ? kv_min_u64(reserve, unwritten_bytes(&r->snapshots) + log_reserve_bytes(r))
               : reserve;
}

/* With less than this free the disk is tight. The next snapshot must fit beside the reserve, and so
 * must the log that is written until a smaller snapshot has made room. */
static uint64_t ample_bytes(const struct kv_replica *r)
{
    const uint64_t next = kv_snapshots_next_bytes(&r->snapshots);

    return kv_max_u64(kv_replica_reserve_bytes(r), next) + unwritten_bytes(&r->snapshots) +
           next / KV_SNAPSHOT_LOG_TIMES + 2 * log_reserve_bytes(r);
}

/* A disk that cannot say is not full: a write will tell. */
static enum kv_room room_of(const struct kv_replica *r, int64_t free_bytes)
{
    uint64_t spare_bytes;

    if (free_bytes < 0 || (uint64_t)free_bytes >= ample_bytes(r)) {
        return KV_ROOM_ENOUGH;
    }
    if ((uint64_t)free_bytes < log_reserve_bytes(r) / 2) {
        return KV_ROOM_NONE;
    }
    /* An older snapshot goes now. Its removal may have ended during the look. */
    spare_bytes = kv_max_u64(r->space_check.spare_bytes, kv_snapshots_spare_bytes(&r->snapshots));
    return (uint64_t)free_bytes + spare_bytes >= needed_bytes(r) ? KV_ROOM_TIGHT : KV_ROOM_SHORT;
}

/* Leadership goes to a member that has room, if one is connected; each look at the disk tries once.
 */
static void hand_over(struct kv_replica *r)
{
    uint64_t successor = kv_replica_choose_successor(r, KV_ROOM_ENOUGH);

    if (successor != 0 && kv_replica_transfer(r, successor) == 0) {
        KV_LOG(WARN, "raft", "hand_over_for_room", "to=%" PRIu64, successor);
    }
}

static void run(struct kv_job *job)
{
    struct kv_space_check *check = (struct kv_space_check *)job;
    const struct kv_disk *disk = &check->replica->env.disk;

    check->free_bytes = disk->ops->free_bytes(disk->disk);
}

static void done(struct kv_job *job)
{
    struct kv_space_check *check = (struct kv_space_check *)job;
    struct kv_replica *r = check->replica;
    enum kv_room room = room_of(r, check->free_bytes);

    check->under_way = false;
    r->free_bytes = check->free_bytes;
    if (r->dead) {
        return;
    }
    if (room != r->room) {
        static const char *const events[] = {
            "disk_is_full", "disk_is_short", "disk_has_room", "disk_is_tight"};

        r->room = room;
        r->changed = true;
        KV_LOG(WARN,
               "raft",
               events[room],
               "directory=%s free_bytes=%" PRId64 " reserve_bytes=%" PRIu64,
               r->env.disk.name,
               check->free_bytes,
               kv_replica_reserve_bytes(r));
    }
    if (room != KV_ROOM_ENOUGH) {
        kv_snapshots_prune(&r->snapshots);
    }
    /* unreached: a short disk seldom has more log than state; test_full_disk */
    if (kv_replica_snapshot_makes_room(r) && !r->snapshots.is_quiescing &&
        (uint64_t)check->free_bytes > r->options.ops->state.bytes(r->options.arg)) {
        r->snapshots.retry_ms = 0; /* what had no room may have it now */
    }
    if (room < KV_ROOM_ENOUGH && kv_replica_is_leader(r)) {
        hand_over(r);
    }
}

void kv_replica_check_space(struct kv_replica *r)
{
    struct kv_space_check *check = &r->space_check;

    if (check->under_way) {
        return;
    }
    check->under_way = true;
    check->replica = r;
    check->spare_bytes = kv_snapshots_spare_bytes(&r->snapshots);
    check->job.run = run;
    check->job.done = done;
    r->env.file_worker.ops->submit(r->env.file_worker.worker, &check->job);
}

void kv_replica_space_turn(struct kv_replica *r)
{
    struct kv_wal_stats stats;

    kv_wal_stats(r->wal, &stats);
    if (stats.segments != r->space_check.n_segments && !r->space_check.under_way) {
        r->space_check.n_segments = stats.segments;
        kv_replica_check_space(r);
    }
}

/* Have a majority of the voters a room from `least` to `most`, ourselves counted as if we had? */
static bool majority_has(const struct kv_replica *r, enum kv_room least, enum kv_room most)
{
    unsigned n_voters = 0;
    unsigned n_roomy = 0;

    for (unsigned i = 0; i < r->raft.configuration.n; i++) {
        const struct raft_server *server = &r->raft.configuration.servers[i];

        if (server->role == RAFT_VOTER) {
            n_voters++;
            for (size_t j = 0; j < r->n_peers; j++) {
                n_roomy += r->peers[j].id == server->id && r->peers[j].room >= least &&
                           r->peers[j].room <= most;
            }
        }
    }
    return n_roomy + 1 > n_voters / 2;
}

bool kv_replica_has_room(const struct kv_replica *r)
{
    return r->room >= KV_ROOM_ENOUGH && majority_has(r, KV_ROOM_ENOUGH, KV_ROOM_TIGHT);
}

bool kv_replica_needs_room(const struct kv_replica *r)
{
    return r->room != KV_ROOM_ENOUGH || !majority_has(r, KV_ROOM_ENOUGH, KV_ROOM_ENOUGH);
}

bool kv_replica_can_write(const struct kv_replica *r)
{
    return !kv_wal_is_out_of_room(r->wal) && majority_has(r, KV_ROOM_SHORT, KV_ROOM_TIGHT);
}

enum kv_room kv_replica_room_for_entries(const struct kv_replica *r)
{
    return kv_wal_is_out_of_room(r->wal) ? KV_ROOM_NONE : r->room;
}

void kv_replica_note_room(struct kv_peer *peer, const struct raft_append_entries_result *result)
{
    /* Releases before 0.11.0 report a full disk in each answer of guard 1. */
    const bool is_of_guard_1 =
        result->rejected == 0 && result->last_log_index == 0 && result->capacity == KV_ROOM_NONE;

    if ((result->features & KV_RAFT_FEATURE_CAPACITY) && !is_of_guard_1) {
        peer->room =
            result->capacity <= KV_ROOM_TIGHT ? (enum kv_room)result->capacity : KV_ROOM_ENOUGH;
    }
}

void kv_replica_refuse_entries(struct kv_replica *r, struct raft_append_entries *append)
{
    uint64_t commit = raft_commit_index(&r->raft);

    KV_REACHED("refuses-entries");
    append->entries = NULL;
    append->n_entries = 0;
    append->leader_commit = append->leader_commit < commit ? append->leader_commit : commit;
    append->prev_log_index = commit;
    append->prev_log_term = commit ? kv_terms_of(&r->terms, commit) : 0;
}

/* Guard 32 for a stalled disk: the vote of a candidate must be synced. */
bool kv_replica_may_lead(const struct kv_replica *r)
{
    return !r->is_unfit && !r->stall.status.is_stalled;
}

bool kv_replica_is_patient(const struct kv_replica *r, uint64_t now_ms)
{
    return (r->room == KV_ROOM_NONE || !kv_replica_may_lead(r)) && r->raft.state == RAFT_FOLLOWER &&
           raft_timeout(&r->raft) <= now_ms;
}

uint64_t kv_replica_election_deadline_ms(const struct kv_replica *r)
{
    uint64_t deadline = raft_timeout(&r->raft);

    if (!kv_replica_may_lead(r) && r->raft.state != RAFT_LEADER) {
        return UINT64_MAX;
    }
    if (r->room == KV_ROOM_NONE && r->raft.state == RAFT_FOLLOWER) {
        deadline += (uint64_t)KV_FULL_DISK_PATIENCE_ELECTIONS * r->options.election_timeout_ms;
    }
    /* Guard 27. The promises of all followers end together, so their elections are spread. */
    if (r->raft.state == RAFT_FOLLOWER && kv_replica_promise_end_ms(r) != 0) {
        const uint64_t spread_ms =
            r->raft.follower_state.randomized_election_timeout % KV_EARLY_ELECTION_SPREAD_MS;

        deadline = kv_max_u64(deadline,
                              kv_replica_promise_end_ms(r) + KV_EARLY_ELECTION_MIN_MS + spread_ms);
    }
    return deadline;
}
