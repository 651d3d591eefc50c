#include "server/machine/state/allowance.h"

#include "common/inline.h"
#include "common/math/min_max.h"
#include "server/machine/state/internal.h"

/* A smaller part of the allowance is no flood, and so much is left to a write in any flood. */
enum { SPARE_SHARE = 8 };
/* Of the data limit: a node whose store is full keeps so much free (common/budget.h). */
enum { LIMIT_SHARE = 8 };

/* Returns the data limit that the allowance follows. A derived data-room changes with each write,
 * and an engine drops its images whenever its bounds change. */
static uint64_t steady_limit(const struct kv_machine_settings *settings)
{
    const uint64_t room = settings->memory_room_bytes;

    if (room == 0) {
        return kv_settings_data_limit(settings);
    }
    return settings->data_bytes == 0 ? room : kv_min_u64(settings->data_bytes, room);
}

/* Returns how much memory-room exceeds data-limit. */
static uint64_t surplus(const struct kv_machine_settings *settings)
{
    return kv_less_u64(settings->memory_room_bytes, steady_limit(settings));
}

static uint64_t allowance_up_to(const struct kv_machine_settings *settings, uint64_t most)
{
    const uint64_t limit = steady_limit(settings);
    const uint64_t share = limit / LIMIT_SHARE;

    if (settings->version < 11) {
        return UINT64_MAX;
    }
    if (limit == 0) {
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
        bool gets_surplus;
    } parts[] = {
        [KV_ALLOWANCE_WRITTEN] = {2, KV_COMMAND_WRITTEN_BYTES_MAX, false},
        [KV_ALLOWANCE_FLOOD_WRITE] = {4ULL * KV_BATCH_COMMANDS_MAX, KV_FLOOD_WRITE_BYTES, true},
        [KV_ALLOWANCE_COMPILING] = {2, KV_LUA_MEMORY_BYTES, true},
        [KV_ALLOWANCE_IMAGES] = {4, KV_LUA_IMAGES_BYTES_MAX, false},
        [KV_ALLOWANCE_SCRIPTS] = {4, KV_LUA_STORED_BYTES_MAX, false},
        [KV_ALLOWANCE_PASSING] = {4, KV_LUA_STORED_BYTES_MAX, false},
        [KV_ALLOWANCE_WAITERS] = {4, KV_WAITERS_BYTES_MAX, true},
        [KV_ALLOWANCE_ANSWERS] = {4, KV_SESSIONS_REPLY_BYTES_MAX, true},
    };
    const uint64_t more = parts[part].gets_surplus ? surplus(settings) : 0;
    const uint64_t share = (kv_allowance_bytes(settings) + more) / parts[part].divisor;

    /* The data limit counts stored scripts, and refuses those that do not fit. */
    if (part == KV_ALLOWANCE_SCRIPTS && settings->version >= KV_MEMORY_ROOM_VERSION) {
        return parts[part].most;
    }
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
static KV_INLINE uint64_t flood_above(const struct kv_machine *machine, uint64_t least)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t dropped = kv_machine_version(machine) >= 11 ? machine->store.dropped_bytes : 0;
    const uint64_t passing =
        kv_store_history_bytes(&machine->store) + machine->topics.spare_bytes + dropped;
    uint64_t used, level;

    if (passing <= least || limit == 0) {
        return 0;
    }
    used = kv_machine_used_bytes(machine) + dropped;
    /* Version 10 allows so much above the limit. */
    level = limit +
            kv_min_u64(kv_less_u64(surplus(&machine->settings), machine->store.weight.excess_bytes),
                       KV_COMMAND_WRITTEN_BYTES_MAX);
    return used > level + least ? kv_min_u64(used - level, passing) : 0;
}

static uint64_t full_allowance(const struct kv_machine *machine)
{
    /* A widened reader has an arena of that many times the size. */
    const uint64_t times =
        machine->narrow_elements > 0 ? KV_WHOLE_BYTES_MAX / KV_REPLY_BYTES_DEFAULT : 1;
    const uint64_t most = times * KV_ALLOWANCE_BYTES_MAX;

    return kv_max_u64(allowance_up_to(&machine->settings, most),
                      kv_min_u64(machine->granted_bytes, most));
}

/* Returns the part of memory-room that writes may borrow. A node below 1 GiB gives its store more
 * than seven eighths of its memory less 192 MiB (common/budget.c). That part is only for data:
 * while it is unused, long reads need it. */
static uint64_t lendable(uint64_t room)
{
    const uint64_t rising =
        kv_min_u64(kv_less_u64(room, 48 * KV_MIB) / 3 * 2, room / 8 + 52 * KV_MIB);

    return room - kv_min_u64(rising, kv_less_u64(704 * KV_MIB, room) / 11 * 3);
}

KV_INLINE uint64_t kv_allowance_loan(const struct kv_machine *machine)
{
    const struct kv_store *store = &machine->store;
    const uint64_t room = lendable(machine->settings.memory_room_bytes);
    const uint64_t own = kv_allowance_bytes(&machine->settings);
    uint64_t used, reserved;

    if (room == 0 || own >= KV_ALLOWANCE_BORROWING_BYTES_MAX) {
        return 0;
    }
    used = kv_machine_weighed_bytes(machine) + kv_store_oldest_bytes(store) + store->dropped_bytes +
           machine->staged_loan_bytes;
    /* History alone fills the store of a small node. Such a node keeps this much more than the
     * least allowance free for a command (common/budget.c). */
    reserved = kv_min_u64(room / LIMIT_SHARE, kv_less_u64(KV_COMMAND_WRITTEN_BYTES_MAX, own));
    reserved = kv_min_u64(reserved, kv_store_history_bytes(store));
    return kv_min_u64(kv_less_u64(room + reserved, used), KV_ALLOWANCE_BORROWING_BYTES_MAX - own);
}

void kv_allowance_start(struct kv_machine *machine, bool is_write)
{
    const uint64_t all = full_allowance(machine);
    const uint64_t spare = all / SPARE_SHARE;
    const bool shares = is_write && machine->entry_changed;
    const uint64_t flood = shares ? flood_above(machine, spare) : 0;
    const uint64_t backlog = shares ? machine->store.backlog.bytes : 0;
    const uint64_t loan = is_write ? kv_allowance_loan(machine) : 0;
    const uint64_t left = all - kv_min_u64(flood, all - spare) + loan;

    machine->store.held.max_bytes = left - kv_min_u64(backlog, left - spare);
    machine->store.written_max = part_of(&machine->settings, KV_ALLOWANCE_WRITTEN);
    machine->store.held.is_shared = (flood | backlog) > 0;
    if (is_write && machine->settings.memory_room_bytes != 0) {
        machine->store.written_max = kv_max_u64(
            machine->store.written_max, kv_min_u64(all + loan, KV_COMMAND_WRITTEN_BYTES_MAX));
    }
    if (machine->staged_loan_bytes > 0) {
        machine->store.held.max_bytes += machine->staged_loan_bytes;
        machine->store.written_max += machine->staged_loan_bytes;
    }
}

void kv_allowance_lend_free_room(struct kv_machine *machine)
{
    struct kv_held *held = &machine->store.held;
    const uint64_t free_bytes =
        kv_less_u64(kv_settings_data_limit(&machine->settings),
                    kv_machine_weighed_bytes(machine) + kv_store_oldest_bytes(&machine->store) +
                        machine->store.dropped_bytes);
    const uint64_t most = kv_min_u64(kv_allowance_bytes(&machine->settings) + free_bytes,
                                     KV_ALLOWANCE_BORROWING_BYTES_MAX);

    held->max_bytes = held->is_shared ? held->max_bytes : kv_max_u64(held->max_bytes, most);
}

void kv_allowance_grant(struct kv_machine *machine, uint64_t bytes)
{
    machine->granted_bytes = bytes;
    machine->store.held.max_bytes = full_allowance(machine);
}

bool kv_allowance_was_short(const struct kv_machine *machine)
{
    return (machine->store.held.was_exceeded && machine->store.held.is_shared) ||
           machine->store.backlog.is_too_large;
}

/* A removed key stays in the history until the end of the entry, and counts there. Beside that it
 * takes KV_HELD_VERSION_BYTES. Together they may fill the store's memory and the allowance. */
bool kv_allowance_take_backlog(struct kv_machine *machine, uint64_t n_keys)
{
    struct kv_store *store = &machine->store;
    const uint64_t room =
        kv_max_u64(machine->settings.memory_room_bytes, kv_settings_data_limit(&machine->settings));
    const uint64_t of_script = store->held.script_bytes + store->held.scratch_bytes;
    const uint64_t used = kv_machine_weighed_bytes(machine) + kv_store_oldest_bytes(store) +
                          store->backlog.bytes + (machine->is_in_command ? of_script : 0);

    store->backlog.is_too_large |=
        room != 0 && used + n_keys * KV_HELD_ELEMENT_BYTES > room + full_allowance(machine);
    store->backlog.bytes += store->backlog.is_too_large ? 0 : n_keys * KV_HELD_VERSION_BYTES;
    return !store->backlog.is_too_large;
}

KV_INLINE bool kv_allowance_is_flooded(const struct kv_machine *machine)
{
    return kv_machine_version(machine) >= 10 &&
           flood_above(machine, part_of(&machine->settings, KV_ALLOWANCE_WRITTEN)) > 0;
}
