/* Hands committed entries up, in order and once, from the cache or read back from the log. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/reached.h"
#include "raft/members/configuration.h"
#include "raft/replica_internal.h"
#include "raft/wal/format.h"

#include <inttypes.h>

/* Longest stretch of applying in one turn, so that heartbeats and reads get their turn too. */
enum { APPLY_TURN_NS = 2000000, READ_BYTES = 4 * KV_MIB };

static void apply_configuration(struct kv_replica *r, uint64_t index, struct kv_slice data)
{
    struct raft_event event = {.type = RAFT_CONFIGURATION};

    event.configuration.index = index;
    if (kv_configuration_decode(data, &event.configuration.conf) != 0) {
        /* no memory: guard 9 lets in none that is malformed */
        kv_replica_die(r, KV_CORRUPT, "the configuration at index %" PRIu64 " is malformed", index);
        return;
    }
    kv_replica_step_or_die(r, &event, "CONFIGURATION");
}

/* False: it is to be called with the same entry in another turn. */
static bool apply_one(struct kv_replica *r, uint64_t term, uint16_t type, struct kv_slice data)
{
    const uint64_t index = r->applied_index + 1;

    r->has_applied_part =
        !r->options.ops->apply(r->options.arg, index, term, (enum kv_entry_type)type, data);
    if (r->has_applied_part) {
        KV_REACHED("applied-in-slices");
        return false;
    }
    r->applied_index = index;
    kv_snapshots_note_applied(
        &r->snapshots, data.size + KV_WAL_RECORD_HEADER_BYTES, r->last_now_ms);
    if (type == RAFT_CHANGE && !r->dead) {
        kv_replica_note_configuration(r, index, data);
        apply_configuration(r, index, data);
    }
    return true;
}

static void on_read(struct kv_wal_read *read, int status)
{
    struct kv_replica *r = read->arg;

    r->apply_reader.active = false;
    if (r->apply_reader.is_void) {
        r->apply_reader.is_void = false;
        kv_wal_read_deinit(read);
        return;
    }
    if (status != 0) {
        kv_wal_read_deinit(read);
        kv_replica_die(r,
                       status,
                       "committed entries from index %" PRIu64
                       " on cannot be read back from the log: %s",
                       read->first_index,
                       kv_status_text(status));
        return;
    }
    r->apply_reader.ready = true;
}

static void start_read(struct kv_replica *r, uint64_t index)
{
    struct kv_apply_reader *reader = &r->apply_reader;

    KV_REACHED("apply-read-back");
    reader->active = true;
    reader->read = (struct kv_wal_read){
        .first_index = index,
        .last_index = raft_commit_index(&r->raft),
        .max_bytes = READ_BYTES,
        .done = on_read,
        .arg = r,
    };
    kv_wal_read(r->wal, &reader->read);
}

void kv_replica_apply_void(struct kv_replica *r)
{
    struct kv_apply_reader *reader = &r->apply_reader;

    reader->is_void = reader->active;
    if (reader->ready) {
        reader->ready = false;
        kv_wal_read_deinit(&reader->read);
    }
    kv_wal_read_deinit(&reader->current);
}

/* Makes the finished read the current one, and starts the next. A single entry can be larger than
 * READ_BYTES, so nothing is read beside it. */
static void take_read(struct kv_replica *r)
{
    struct kv_apply_reader *reader = &r->apply_reader;
    const uint64_t next = reader->read.first_index + reader->read.n_entries;

    reader->current = reader->read;
    reader->position = 0;
    reader->ready = false;
    if (reader->current.n_entries > 1 && next <= raft_commit_index(&r->raft) &&
        !kv_entry_cache_get(&r->cache, next)) {
        start_read(r, next);
    }
}

enum outcome { APPLIED_NOTHING, APPLIED_PART, APPLIED_ENTRY };

static enum outcome apply_from_reader(struct kv_replica *r)
{
    struct kv_apply_reader *reader = &r->apply_reader;
    const struct kv_wal_entry *entry = &reader->current.entries[reader->position];

    KV_ASSERT(reader->current.first_index + reader->position == r->applied_index + 1);
    if (entry->term != kv_terms_of(&r->terms, r->applied_index + 1)) {
        kv_replica_die(r,
                       KV_CORRUPT,
                       "entry %" PRIu64 " read back from the log has another term",
                       r->applied_index + 1);
        return APPLIED_NOTHING;
    }
    if (!apply_one(r, entry->term, entry->type, entry->data)) {
        return APPLIED_PART;
    }
    if (++reader->position == reader->current.n_entries) {
        kv_wal_read_deinit(&reader->current);
    }
    return APPLIED_ENTRY;
}

static bool is_held(const struct kv_replica *r)
{
    return r->snapshots.take.holds_applying && !r->has_applied_part;
}

static enum outcome apply_next(struct kv_replica *r)
{
    const struct kv_apply_reader *reader = &r->apply_reader;
    const struct kv_cached_entry *entry;

    if (is_held(r)) {
        return APPLIED_NOTHING;
    }
    if (reader->ready && reader->current.n_entries == 0) {
        take_read(r);
    }
    if (reader->current.n_entries > 0) {
        return apply_from_reader(r);
    }
    if (reader->active || r->applied_index >= raft_commit_index(&r->raft)) {
        return APPLIED_NOTHING;
    }
    entry = kv_entry_cache_get(&r->cache, r->applied_index + 1);
    if (!entry) {
        start_read(r, r->applied_index + 1);
        return APPLIED_NOTHING;
    }
    return apply_one(r, entry->term, entry->type, entry->data) ? APPLIED_ENTRY : APPLIED_PART;
}

/* The last entry that no connected member will ask this node for. */
static uint64_t delivered_index(const struct kv_replica *r, uint64_t index)
{
    for (size_t i = 0; i < r->n_peers && kv_replica_is_leader(r); i++) {
        const struct kv_peer *peer = &r->peers[i];
        const uint64_t match =
            peer->id != 0 && peer->outbox.connected ? kv_replica_match_index(r, peer->id) : index;

        index = match < index ? match : index;
    }
    return index;
}

/* The last entries of an idle cluster, which a new leader may have to send. A single member needs
 * no more either. */
enum { IDLE_CACHE_BYTES = 64 * KV_KIB };

static void trim_cache(struct kv_replica *r)
{
    /* What is committed while applying is held is read back from the log. */
    const uint64_t done = is_held(r) ? raft_commit_index(&r->raft) : r->applied_index;
    const uint64_t keep_behind = done < r->raft.last_stored ? done : r->raft.last_stored;
    const size_t min_bytes = kv_budget_is_idle() || r->raft.configuration.n == 1
                                 ? IDLE_CACHE_BYTES
                                 : KV_ENTRY_CACHE_BYTES_MIN;
    size_t max_bytes = r->options.entry_cache_bytes;

    kv_entry_cache_trim(&r->cache, keep_behind, max_bytes ? max_bytes : KV_ENTRY_CACHE_BYTES_MAX);
    if (r->cache.bytes > min_bytes) {
        kv_entry_cache_trim(&r->cache, delivered_index(r, keep_behind), min_bytes);
    }
}

/* Beside a turn that applies so long, two system calls for its CPU time cost little. */
enum { LONG_TURN_NS = 100000 };

/* On a busy host the monotonic clock also counts the time of other processes. 0: not measured. */
static uint64_t cpu_ns_if_long(const struct kv_replica *r)
{
    const struct kv_clock *clock = &r->env.clock;

    return r->was_long_turn && r->applied_index < raft_commit_index(&r->raft) && clock->ops->cpu_ns
               ? clock->ops->cpu_ns(clock->clock)
               : 0;
}

bool kv_replica_apply_some(struct kv_replica *r)
{
    const struct kv_clock *clock = &r->env.clock;
    const uint64_t began_ns = clock->ops->now_ns(clock->clock);
    const uint64_t began_cpu_ns = cpu_ns_if_long(r);
    uint64_t spent_ns = 0;
    enum outcome outcome = APPLIED_ENTRY;

    while (outcome == APPLIED_ENTRY && !r->dead) {
        /* Reads and snapshots get their turn between two long entries. */
        const bool is_long = r->has_applied_part;

        outcome = apply_next(r);
        if (outcome != APPLIED_NOTHING) {
            spent_ns = clock->ops->now_ns(clock->clock) - began_ns;
        }
        if (is_long || spent_ns > APPLY_TURN_NS) {
            break;
        }
    }
    if (spent_ns > 0) {
        spent_ns = began_cpu_ns != 0 ? clock->ops->cpu_ns(clock->clock) - began_cpu_ns : spent_ns;
        r->was_long_turn = spent_ns > LONG_TURN_NS;
        kv_snapshots_note_work(&r->snapshots, spent_ns);
    }
    trim_cache(r);
    return outcome != APPLIED_NOTHING;
}
