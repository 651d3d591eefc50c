/* The data limit: what the store holds, by content alone, so that all nodes decide alike whatever
 * their allocators, pins and reclamation do. Live data has the first claim: history gets what is
 * left of the limit, and when that is nothing, commands that make the live data larger are refused.
 * Spare messages of topics share that rest with history; the larger of the two is cut first. */
#include "common/inline.h"
#include "common/math/min_max.h"
#include "server/machine/state/evict_streams.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/pack/weight.h"
#include "server/machine/store/shards/moves.h"

#include <inttypes.h>

/* Before version 11, of a key besides key, value and elements, as kv_record_cost() has it. */
enum { KEY_BYTES = 40 };
/* Above the limit, for scripts with the flag allow-oom and for the history of a move. It is little
 * beside the memory that the smallest node keeps free for a command. */
enum { OVERDRAFT_BYTES = 4 * KV_MIB };
/* Above the limit too, for protected keys: this share of the limit, and at most so many bytes. */
enum { RESERVE_SHARE = 16, RESERVE_BYTES_MAX = 4 * KV_MIB };

static uint64_t counted_part(struct kv_weight weight, uint32_t version)
{
    return weight.bytes - (version >= KV_MEMORY_ROOM_VERSION ? weight.excess_bytes : 0);
}

uint64_t kv_machine_key_bytes(const struct kv_machine *machine, const struct kv_record *key)
{
    const uint32_t version = kv_machine_version(machine);

    return version >= KV_WEIGHT_VERSION ? counted_part(kv_weight_of(key), version)
                                        : kv_record_quota_bytes(key);
}

static uint64_t live_bytes_in(const struct kv_machine *machine, uint32_t version)
{
    const struct kv_store *store = &machine->store;
    const uint64_t keys = version >= KV_WEIGHT_VERSION
                              ? counted_part(store->weight, version)
                              : store->data_bytes + KEY_BYTES * kv_tree_count(&store->tree);

    return keys + kv_topics_data_bytes(&machine->topics);
}

uint64_t kv_machine_live_bytes(const struct kv_machine *machine)
{
    return live_bytes_in(machine, kv_machine_version(machine));
}

/* Of what is not data. */
static uint64_t other_bytes(const struct kv_machine *machine)
{
    return machine->sessions.bytes + kv_leases_bytes(&machine->leases) +
           kv_scripts_bytes(machine->scripts) + machine->stagings.reserved_bytes -
           machine->staged_loan_bytes;
}

uint64_t kv_machine_held_bytes(const struct kv_machine *machine)
{
    return kv_machine_live_bytes(machine) + other_bytes(machine);
}

/* Of what gives way to data. */
static uint64_t yielding_bytes(const struct kv_machine *machine)
{
    const struct kv_topics *topics = &machine->topics;

    return kv_store_history_bytes(&machine->store) + topics->spare_bytes -
           topics->spare_excess_bytes;
}

uint64_t kv_machine_used_bytes(const struct kv_machine *machine)
{
    return kv_machine_held_bytes(machine) + yielding_bytes(machine);
}

uint64_t kv_machine_held_bytes_in(const struct kv_machine *machine, uint32_t version)
{
    return live_bytes_in(machine, version) + other_bytes(machine);
}

uint64_t kv_machine_weighed_bytes(const struct kv_machine *machine)
{
    return kv_machine_held_bytes_in(machine, KV_WEIGHT_VERSION) + yielding_bytes(machine);
}

uint64_t kv_machine_data_room_in(const struct kv_machine *machine,
                                 uint32_t version,
                                 uint64_t memory_room_bytes)
{
    const struct kv_weight weight = machine->store.weight;
    const uint64_t uncounted = weight.bytes - counted_part(weight, version);
    /* Less than half of a weight is uncounted, so the lower bound matters only to an overfull
     * store. */
    const uint64_t room = memory_room_bytes - kv_min_u64(uncounted, memory_room_bytes / 2);
    const uint64_t limit = machine->settings.data_bytes;

    return limit != 0 && room >= limit ? 0 : room;
}

void kv_machine_update_data_room(struct kv_machine *machine)
{
    struct kv_machine_settings *settings = &machine->settings;

    if (settings->memory_room_bytes != 0) {
        settings->data_room_bytes =
            kv_machine_data_room_in(machine, settings->version, settings->memory_room_bytes);
    }
}

static uint64_t reserve_bytes(const struct kv_machine *machine, uint64_t limit)
{
    return machine->store.cache.protected.n > 0 &&
                   kv_machine_has(machine, KV_SINCE_PROTECTED_RESERVE)
               ? kv_min_u64(limit / RESERVE_SHARE, RESERVE_BYTES_MAX)
               : 0;
}

/* Returns the most that protected keys and leases can have taken of the reserve. */
static uint64_t reserve_used_bytes(const struct kv_machine *machine, uint64_t limit)
{
    return kv_min_u64(reserve_bytes(machine, limit),
                      machine->store.cache.protected_bytes + kv_leases_bytes(&machine->leases));
}

bool kv_machine_is_overfull(const struct kv_machine *machine)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);

    return limit != 0 &&
           kv_machine_live_bytes(machine) > limit + reserve_used_bytes(machine, limit) &&
           !kv_machine_must_evict(machine) && kv_machine_evictable_stream_bytes(machine) == 0;
}

/* Returns what the held bytes leave of a data limit. */
static uint64_t free_bytes(const struct kv_machine *machine, uint64_t limit)
{
    return limit - kv_min_u64(limit, kv_machine_held_bytes(machine));
}

uint64_t kv_machine_spare_room(const struct kv_machine *machine)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t left = free_bytes(machine, limit);
    const uint64_t history =
        kv_store_history_bytes(&machine->store) + kv_store_oldest_bytes(&machine->store);

    return limit == 0 ? UINT64_MAX : left - kv_min_u64(history, left / 2);
}

uint64_t kv_machine_history_room(const struct kv_machine *machine)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t left = free_bytes(machine, limit);
    const uint64_t spare = kv_min_u64(machine->topics.spare_bytes, left - left / 2);
    /* A move needs some history, and a full shard needs the move. */
    const uint64_t least = kv_moves_is_source(&machine->store) ? OVERDRAFT_BYTES : 0;

    return limit == 0 ? UINT64_MAX : kv_max_u64(left - spare, least);
}

static int no_space(const struct kv_machine *machine,
                    uint64_t holds,
                    uint64_t would_hold,
                    struct kv_refusal *refusal)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);

    refusal->hint.limit = (char *)(uintptr_t) "data-limit";
    refusal->hint.limit_value = limit;
    if (kv_machine_version(machine) < 11) {
        return kv_error_set(&refusal->error,
                            KV_NO_SPACE,
                            "the store holds %" PRIu64 " bytes and would hold %" PRIu64
                            ", the limit is %" PRIu64
                            " (setting data-limit): delete something, or raise it",
                            holds,
                            would_hold,
                            limit);
    }
    return kv_error_set(&refusal->error,
                        KV_NO_SPACE,
                        "the store is full: it holds %" PRIu64 " bytes and would hold %" PRIu64
                        ", the limit is %" PRIu64 " (%s",
                        holds,
                        would_hold,
                        limit,
                        limit == machine->settings.data_bytes
                            ? "setting data-limit): delete something, or raise it"
                            : "what the leader's memory holds): delete something, or add memory");
}

/* A stream's weight sheds the same bytes for each element. So the removal of a shorter one adds a
 * few, and must not be refused for that. */
static uint64_t tolerance(const struct kv_machine *machine, const struct kv_store_point *point)
{
    const uint64_t bytes = machine->store.data_bytes;

    return kv_machine_version(machine) >= 11 && bytes < point->data_bytes
               ? (point->data_bytes - bytes) / 16
               : 0;
}

void kv_machine_note_overdraft(struct kv_machine *machine, uint64_t live_before)
{
    const uint64_t live = kv_machine_live_bytes(machine);

    if (live > live_before && kv_machine_has(machine, KV_SINCE_OVERDRAFT)) {
        machine->store.overdrawn_bytes += live - live_before;
    }
}

/* Tells whether the reserve has room, if the store would hold so many bytes. The overdraft of other
 * keys cannot take it from protected keys that are smaller than the reserve. */
static bool
fits_reserve(const struct kv_machine *machine, uint64_t limit, uint64_t holds, uint64_t more)
{
    const uint64_t reserve = reserve_bytes(machine, limit);

    return holds + more <= limit + reserve || reserve_used_bytes(machine, limit) + more < reserve;
}

/* Tells whether a command may grow the live data by so much, although that exceeds the limit. */
static KV_APART bool may_exceed(const struct kv_machine *machine,
                                const struct kv_store_point *point,
                                uint64_t holds,
                                uint64_t growth)
{
    const struct kv_store *store = &machine->store;
    const uint64_t limit = kv_settings_data_limit(&machine->settings);

    if (store->cache.protected_bytes >= point->protected_bytes + growth &&
        fits_reserve(machine, limit, holds, 0)) {
        return true;
    }
    return holds <= limit + reserve_used_bytes(machine, limit) + OVERDRAFT_BYTES &&
           (machine->may_overdraw || growth <= store->overdrawn_bytes - point->overdrawn_bytes);
}

KV_INLINE int kv_machine_check_space(const struct kv_machine *machine,
                                     const struct kv_store_point *point,
                                     uint64_t live_before,
                                     struct kv_refusal *refusal)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t live = kv_machine_live_bytes(machine);
    const uint64_t other = other_bytes(machine);
    uint64_t unchanged;

    /* Sessions count, but none is refused: who deletes may need one. */
    if (limit == 0 || live + other <= limit) {
        return 0;
    }
    unchanged = live_before + tolerance(machine, point);
    if (live <= unchanged || may_exceed(machine, point, live + other, live - unchanged)) {
        return 0;
    }
    return no_space(machine, live_before + other, live + other, refusal);
}

int kv_machine_check_room(const struct kv_machine *machine,
                          uint64_t bytes,
                          struct kv_refusal *refusal)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t holds = kv_machine_live_bytes(machine) + other_bytes(machine);

    if (limit == 0 || holds + bytes <= limit) {
        return 0;
    }
    return no_space(machine, holds, holds + bytes, refusal);
}

int kv_machine_check_lease_room(const struct kv_machine *machine, struct kv_refusal *refusal)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);

    return fits_reserve(machine, limit, kv_machine_held_bytes(machine), KV_LEASE_COST_BYTES)
               ? 0
               : kv_machine_check_room(machine, KV_LEASE_COST_BYTES, refusal);
}
