#include "server/machine/state/allowance.h"

#include "common/math/min_max.h"
#include "server/machine/state/internal.h"

/* A smaller part of the allowance is no flood, and so much is left to a write in any flood. */
enum { SPARE_SHARE = 8 };
/* Of the data limit: a node whose store is full keeps so much free (common/budget.h). */
enum { LIMIT_SHARE = 8 };

static uint64_t allowance_up_to(const struct kv_machine_settings *settings, uint64_t most)
{
    const uint64_t share = kv_settings_data_limit(settings) / LIMIT_SHARE;

    if (settings->version < 11) {
        return UINT64_MAX;
    }
    if (kv_settings_data_limit(settings) == 0) {
        return most;
    }
    return share > KV_ALLOWANCE_BYTES_MIN ? kv_min_u64(share, most) : KV_ALLOWANCE_BYTES_MIN;
}

uint64_t kv_allowance_bytes(const struct kv_machine_settings *settings)
{
    return allowance_up_to(settings, KV_ALLOWANCE_BYTES_MAX);
}

/* Inlined with a constant part, it needs no division. Each write asks twice. */
__attribute__((always_inline)) static inline uint64_t
part_of(const struct kv_machine_settings *settings, enum kv_allowance_part part)
{
    static const struct {
        uint64_t divisor, most;
    } parts[] = {
        [KV_ALLOWANCE_WRITTEN] = {2, KV_COMMAND_WRITTEN_BYTES_MAX},
        [KV_ALLOWANCE_FLOOD_WRITE] = {4ULL * KV_BATCH_COMMANDS_MAX, KV_FLOOD_WRITE_BYTES},
        [KV_ALLOWANCE_COMPILING] = {2, KV_LUA_MEMORY_BYTES},
        [KV_ALLOWANCE_IMAGES] = {4, KV_LUA_IMAGES_BYTES_MAX},
        [KV_ALLOWANCE_SCRIPTS] = {4, KV_LUA_STORED_BYTES_MAX},
        [KV_ALLOWANCE_WAITERS] = {4, KV_WAITERS_BYTES_MAX},
        [KV_ALLOWANCE_ANSWERS] = {4, KV_SESSIONS_REPLY_BYTES_MAX},
    };
    const uint64_t share = kv_allowance_bytes(settings) / parts[part].divisor;

    return part == KV_ALLOWANCE_WRITTEN && settings->version >= 11
               ? share
               : kv_min_u64(share, parts[part].most);
}

uint64_t kv_allowance_part(const struct kv_machine_settings *settings, enum kv_allowance_part part)
{
    return part_of(settings, part);
}

/* Returns what the end of the entry frees of the memory above the data limit, if that is more than
 * `least`; else 0. */
static uint64_t flood_above(const struct kv_machine *machine, uint64_t least)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t dropped = kv_machine_version(machine) >= 11 ? machine->store.dropped_bytes : 0;
    const uint64_t passing = machine->store.history.bytes + dropped;
    uint64_t used;

    if (passing <= least || limit == 0) {
        return 0;
    }
    used = kv_machine_used_bytes(machine) + dropped;
    return used > limit + least ? kv_min_u64(used - limit, passing) : 0;
}

static uint64_t full_allowance(const struct kv_machine *machine)
{
    /* A widened reader has an arena of that many times the size. */
    const uint64_t times =
        machine->narrow_elements > 0 ? KV_WHOLE_BYTES_MAX / KV_REPLY_BYTES_DEFAULT : 1;

    return allowance_up_to(&machine->settings, times * KV_ALLOWANCE_BYTES_MAX);
}

void kv_allowance_start(struct kv_machine *machine, bool is_write)
{
    const uint64_t all = full_allowance(machine);
    const uint64_t spare = all / SPARE_SHARE;
    const uint64_t flood = is_write && machine->entry_changed ? flood_above(machine, spare) : 0;

    machine->store.held.max_bytes = all - kv_min_u64(flood, all - spare);
    machine->store.written_max = part_of(&machine->settings, KV_ALLOWANCE_WRITTEN);
    machine->store.held.is_shared = flood > 0;
}

bool kv_allowance_was_short(const struct kv_machine *machine)
{
    return machine->store.held.was_exceeded && machine->store.held.is_shared;
}

bool kv_allowance_is_flooded(const struct kv_machine *machine)
{
    return kv_machine_version(machine) >= 10 &&
           flood_above(machine, part_of(&machine->settings, KV_ALLOWANCE_WRITTEN)) > 0;
}
