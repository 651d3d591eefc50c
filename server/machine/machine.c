#include "server/machine/machine.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/entry.h"
#include "server/machine/commands/cluster/stage.h"
#include "server/machine/commands/cluster/work.h"
#include "server/machine/state/flush.h"
#include "server/machine/state/hidden.h"
#include "server/machine/state/retention.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/shards/shards.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/collection.h"

#include <stdlib.h>

enum { EVICT_PAUSE_MS = 100 };
/* A round of kv_machine_reclaim() frees about so much if all pieces are small. */
enum { ROUND_BYTES_MIN = 64 * KV_RECLAIM_PER_ENTRY, LARGE_ENTRY_BYTES = 4 * KV_MIB };

int kv_machine_begin(struct kv_machine *machine,
                     uint64_t index,
                     uint32_t machine_version,
                     int64_t cluster_time_ms)
{
    const bool had_dates = kv_machine_version(machine) >= KV_SHORT_HISTORY_VERSION;

    KV_ASSERT(index > machine->applied_index);
    if (machine_version > KV_MACHINE_VERSION) {
        return KV_UNSUPPORTED;
    }
    /* The version of an older cluster rises by one at a time. */
    machine->is_founding_entry = kv_machine_version(machine) == 1 && machine_version >= 10;
    /* An upgrade leaves scripts the steps that work-limit gave them. */
    if (machine_version >= 11 && machine->settings.version < 11) {
        machine->settings.script_steps = machine->settings.work_elements * KV_LUA_STEPS_PER_ELEMENT;
    }
    if (machine_version > machine->settings.version) {
        machine->settings.version = machine_version;
    }
    if (machine->settings.version >= 11 && machine->store.deletions.first_revision == 0) {
        /* The first revision has no events. */
        machine->store.deletions.first_revision =
            machine->store.revision + (machine->store.revision > KV_REVISION_FIRST);
    }
    machine->is_first_entry = machine->applied_index == 0;
    machine->applied_index = index;
    kv_retention_begin_entry(machine, cluster_time_ms);
    if (cluster_time_ms > machine->cluster_time_ms) {
        machine->cluster_time_ms = cluster_time_ms;
    }
    machine->store.history.entry_unix_ms = kv_retention_date(machine);
    if (!had_dates) {
        machine->store.past.undated_until_ms = machine->store.history.entry_unix_ms;
    }
    kv_copies_reset(&machine->store.copies);
    machine->entry_changed = false;
    machine->entry_sequence = kv_history_end_sequence(&machine->store.history);
    machine->operation = 0;
    machine->expired = false;
    machine->has_backlog = false;
    machine->store.backlog.looks = machine->store.backlog.bytes = 0;
    machine->served_rest = false;
    machine->store.dropped_bytes = 0;
    kv_wait_expire(machine);
    kv_session_expire(machine);
    kv_stagings_expire(&machine->stagings, machine->cluster_time_ms);
    kv_topics_begin_entry(&machine->topics);
    kv_topics_expire(&machine->topics, machine->cluster_time_ms, machine->settings.topic_age_ms);
    return 0;
}

KV_INLINE bool kv_machine_execute(struct kv_machine *machine,
                                  const Kv__Request *request,
                                  kv_machine_reply_fn fn,
                                  void *arg)
{
    struct kv_error unused;
    bool answered = true;

    if (request->command_case != KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE) {
        kv_machine_expire(machine, KV_EXPIRE_PIECES_BESIDE);
    }
    machine->store.backlog.request = request;
    if (machine->has_backlog && !kv_store_is_halted(&machine->store) &&
        kv_command_validate(request, &machine->settings, &unused) == 0) {
        kv_machine_expire_named(machine, request);
    }
    if (kv_store_is_halted(&machine->store)) {
        return true;
    }
    kv_caller_open(machine, request->identity, &machine->caller);
    machine->is_asked = fn != NULL;
    if (request->session) {
        machine->answering = request->session;
        answered = kv_execute_stamped(machine, request, fn, arg);
        machine->answering = NULL;
        if (!answered && fn) {
            kv_cache_note_named_keys(machine, request);
        }
    } else {
        kv_machine_write(machine, request, fn, arg);
    }
    kv_caller_close(&machine->caller);
    machine->store.backlog.request = NULL;
    machine->store.backlog.is_too_large = false;
    /* One that begins to wait has made nothing, and nobody can be told yet that it is served. */
    if (answered && kv_waiters_ready(&machine->waiters)) {
        kv_wait_serve(machine);
    }
    kv_machine_update_data_room(machine);
    return answered;
}

uint64_t kv_machine_effort(const struct kv_machine *machine)
{
    return kv_work_effort(machine);
}

void kv_machine_read(struct kv_machine *machine,
                     const Kv__Request *request,
                     kv_machine_reply_fn fn,
                     void *arg)
{
    (void)kv_machine_try_read(machine, request, 0, fn, arg);
}

KV_INLINE bool kv_machine_try_read(struct kv_machine *machine,
                                   const Kv__Request *request,
                                   uint64_t max_elements,
                                   kv_machine_reply_fn fn,
                                   void *arg)
{
    struct kv_store *store = &machine->store;
    bool is_answered;

    machine->trial_elements = max_elements;
    kv_caller_open(machine, request->identity, &machine->caller);
    machine->is_asked = true;
    store->backlog.checks_calls = true;
    /* A read that does not wait for a range of flushed keys sees them all. */
    store->flushed.is_hiding = store->flushed.n > 0 && !kv_flush_meets(store, request, true);
    is_answered = kv_machine_answer(machine, request, KV_COMMAND_READ, fn, arg);
    store->backlog.checks_calls = store->flushed.is_hiding = false;
    kv_caller_close(&machine->caller);
    return is_answered;
}

void kv_machine_halt_at(struct kv_machine *machine, int64_t revision)
{
    machine->store.halt_revision = revision;
}

void kv_machine_pass_time(struct kv_machine *machine)
{
    kv_machine_expire(machine, KV_EXPIRE_PIECES);
}

void kv_machine_expire_before_command(struct kv_machine *machine)
{
    kv_machine_expire(machine, KV_EXPIRE_PIECES_BESIDE);
}

void kv_machine_serve_rest(struct kv_machine *machine)
{
    if (!machine->served_rest) {
        machine->served_rest = true;
        kv_wait_serve(machine);
        if (kv_hidden_must_clear(&machine->store) && !kv_store_is_halted(&machine->store)) {
            kv_hidden_clear(machine);
        }
        if (machine->store.flushed.n > 0 && !kv_store_is_halted(&machine->store)) {
            kv_flush_step(machine);
        }
        if (!kv_store_is_halted(&machine->store)) {
            kv_machine_evict(machine);
        }
    }
}

/* A round frees a number of pieces, the oldest first. An entry that replaces much needs more
 * rounds, or its large versions would pile up behind many small ones. */
static void reclaim_after_entry(struct kv_machine *machine, uint64_t replaced_bytes)
{
    uint64_t n_more = replaced_bytes >= LARGE_ENTRY_BYTES ? replaced_bytes / ROUND_BYTES_MIN : 0;

    for (; kv_machine_reclaim(machine) && n_more > 0; n_more--) {
        kv_fiber_step_by(machine->reclaim_per_entry);
    }
}

void kv_machine_end(struct kv_machine *machine)
{
    const uint64_t replaced_bytes = machine->store.history.new_bytes + machine->store.dropped_bytes;

    kv_machine_expire(machine, KV_EXPIRE_PIECES);
    kv_machine_serve_rest(machine);
    kv_machine_update_data_room(machine);
    kv_quotas_count(&machine->store.quotas, NULL, &machine->store.tree, machine->count_per_entry);
    kv_shards_count(machine->store.shards, &machine->store.tree, machine->count_per_entry);
    kv_cache_end_entry(machine);
    kv_retention_end_entry(machine);
    reclaim_after_entry(machine, replaced_bytes);
}

bool kv_machine_reclaim(struct kv_machine *machine)
{
    const size_t n = machine->reclaim_per_entry;
    bool store = kv_store_reclaim(&machine->store, n);
    bool names = kv_tree_reclaim(&machine->topics.names, n);
    bool messages = kv_tree_reclaim(&machine->topics.messages, n);
    bool leases = kv_tree_reclaim(&machine->leases.by_id, n);
    bool subscribers = kv_tree_reclaim(&machine->subscribers.records, n);

    return store || names || messages || leases || subscribers;
}

void kv_machine_on_wake(struct kv_machine *machine, kv_machine_wake_fn fn, void *arg)
{
    machine->wake = fn;
    machine->wake_arg = arg;
}

void kv_machine_on_unkept_reply(struct kv_machine *machine, kv_machine_unkept_fn fn, void *arg)
{
    machine->on_unkept_reply = fn;
    machine->on_unkept_reply_arg = arg;
}

void *kv_machine_tag_waiter(struct kv_machine *machine, const Kv__SessionStamp *stamp, void *tag)
{
    struct kv_waiter *waiter =
        kv_waiters_find(&machine->waiters, stamp->session_id, stamp->sequence);
    void *before = waiter ? waiter->tag : NULL;

    if (waiter) {
        waiter->tag = tag;
    }
    return before;
}

const struct kv_waiter *kv_machine_oldest_waiter(const struct kv_machine *machine)
{
    return machine->waiters.oldest;
}

const struct kv_waiter *
kv_machine_waiter(const struct kv_machine *machine, uint64_t session_id, uint64_t sequence)
{
    return kv_waiters_find(&machine->waiters, session_id, sequence);
}

int64_t kv_machine_next_due_ms(const struct kv_machine *machine)
{
    const struct kv_waiter *waiter = kv_waiters_next_due(&machine->waiters);
    const int64_t topics_ms =
        kv_topics_next_due_ms(&machine->topics, machine->settings.topic_age_ms);
    const int64_t history_ms = kv_retention_due_ms(machine);
    const int64_t staged_ms = kv_stagings_next_due_ms(&machine->stagings);
    int64_t due_ms = kv_sessions_next_due_ms(&machine->sessions);
    int64_t lease_due_ms = kv_machine_next_lease_due_ms(machine);
    int64_t key_due_ms;
    struct kv_slice key;

    if (kv_waiters_ready(&machine->waiters) || machine->store.quotas.n_counting > 0 ||
        (machine->store.shards && machine->store.shards->cursor) ||
        kv_hidden_must_clear(&machine->store) || machine->store.flushed.n > 0) {
        return machine->cluster_time_ms;
    }
    if (kv_machine_must_evict(machine)) {
        if (kv_shards_hidden(machine->store.shards).keys == 0) {
            return machine->cluster_time_ms;
        }
        /* All keys of the cache may be hidden, and then entries evict nothing. */
        due_ms = (int64_t)kv_min_u64((uint64_t)due_ms,
                                     (uint64_t)machine->cluster_time_ms + EVICT_PAUSE_MS);
    }
    due_ms = staged_ms < due_ms ? staged_ms : due_ms;
    due_ms = topics_ms < due_ms ? topics_ms : due_ms;
    due_ms = history_ms < due_ms ? history_ms : due_ms;
    if (waiter && waiter->due.deadline_ms < due_ms) {
        due_ms = waiter->due.deadline_ms;
    }
    if (lease_due_ms < due_ms) {
        due_ms = lease_due_ms;
    }
    return kv_deadlines_first(&machine->store, &key_due_ms, &key) && key_due_ms < due_ms
               ? key_due_ms + 1
               : due_ms;
}

int64_t kv_machine_next_lease_due_ms(const struct kv_machine *machine)
{
    const struct kv_machine_lease *lease = kv_leases_first(&machine->leases);

    return lease ? lease->item.deadline_ms + 1 : INT64_MAX;
}

void kv_machine_observe_scripts(struct kv_machine *machine,
                                struct kv_redis_host *host,
                                uint64_t after_index)
{
    machine->script_observer = host;
    machine->unobserved_index = after_index;
}

void kv_machine_set_subscribed(struct kv_machine *machine, uint64_t subscribed)
{
    machine->subscribed = subscribed;
}

/* Hidden keys are of database 0, unless all keys are hidden: the others are home. */
static void subtract_hidden(uint64_t counts[KV_REDIS_DATABASES], uint64_t n_hidden)
{
    for (size_t i = 0; i < KV_REDIS_DATABASES && n_hidden > 0; i++) {
        const uint64_t n = kv_min_u64(counts[i], n_hidden);

        counts[i] -= n;
        n_hidden -= n;
    }
}

static struct kv_keyspace_counts count_keyspace(const struct kv_store *store)
{
    const struct kv_slot_count hidden = kv_shards_hidden(store->shards);
    struct kv_keyspace_counts counts = store->counts;
    uint8_t prefix[KV_DATABASE_BYTES] = KV_DATABASE_PREFIX;
    uint64_t first;
    uint64_t left = kv_cache_count(store, kv_slice_of(prefix, sizeof prefix - 1), &first);

    counts.freeing_collections = store->dropped.n;
    counts.keys[0] = kv_tree_count(&store->tree);
    for (uint8_t database = 1; database < KV_REDIS_DATABASES && left > 0; database++) {
        prefix[sizeof prefix - 1] = database;
        counts.keys[database] = kv_cache_count(store, kv_slice_of(prefix, sizeof prefix), &first);
        counts.keys[0] -= counts.keys[database];
        left -= counts.keys[database];
    }
    subtract_hidden(counts.keys, hidden.keys);
    subtract_hidden(counts.expiring, hidden.expiring);
    subtract_hidden(counts.with_expiring_fields, hidden.with_expiring_fields);
    return counts;
}

void kv_machine_stats(const struct kv_machine *machine, struct kv_machine_stats *ret_stats)
{
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);
    struct kv_cache_pools pools;

    kv_cache_find_pools(&machine->store, &scope, &pools);
    *ret_stats = (struct kv_machine_stats){
        .keys = kv_tree_count(&machine->store.tree),
        .data_bytes = machine->store.data_bytes,
        .elements = kv_tree_count(&machine->store.elements),
        .history_bytes = kv_store_history_bytes(&machine->store),
        .oldest_bytes = kv_store_oldest_bytes(&machine->store),
        .short_history_bytes = kv_store_short_bytes(&machine->store),
        .long_oldest_revision = kv_store_long_oldest(&machine->store),
        .versions = kv_store_versions(&machine->store),
        .used_bytes = kv_machine_used_bytes(machine),
        .sessions = machine->sessions.n,
        .session_bytes = machine->sessions.bytes,
        .staged_bytes = machine->stagings.reserved_bytes,
        .waiters = machine->waiters.n,
        .leases = machine->leases.heap.n,
        .expiring = kv_deadlines_count(&machine->store),
        .leased = kv_tree_count(&machine->store.lease_keys),
        .lateness = machine->lateness,
        .key_writes = machine->store.history.key_writes,
        .key_deletions = machine->store.history.key_deletions,
        .cache_keys = pools.n_cached,
        .keyspace = count_keyspace(&machine->store),
        .evictions = machine->store.cache.evictions,
        .topics = kv_tree_count(&machine->topics.names),
        .topic_messages = kv_tree_count(&machine->topics.messages),
        .topic_bytes = machine->topics.bytes,
        .scripts = kv_scripts_count(machine->scripts, KV_SCRIPTS_SCRIPT),
        .libraries = kv_scripts_count(machine->scripts, KV_SCRIPTS_LIBRARY),
        .functions = kv_scripts_count(machine->scripts, KV_SCRIPTS_FUNCTION),
        .script_bytes = kv_scripts_bytes(machine->scripts),
        .unreclaimed_bytes =
            machine->store.tree.retired_bytes + machine->store.elements.retired_bytes +
            machine->store.scores.retired_bytes + machine->topics.names.retired_bytes +
            machine->topics.messages.retired_bytes + machine->leases.by_id.retired_bytes +
            machine->store.cache.uses.retired_bytes + machine->subscribers.records.retired_bytes +
            machine->store.past.archive.index.retired_bytes,
    };
}

/* The leader has expanded the request before it was logged, so only memory can be missing. */
const Kv__Request *kv_machine_expand(const Kv__Request *request, struct kv_arena *arena)
{
    request = kv_entry_is_compressed(request) ? kv_entry_expand(request, arena) : request;
    if (!request) {
        kv_out_of_memory("a compressed transaction");
    }
    return request;
}
