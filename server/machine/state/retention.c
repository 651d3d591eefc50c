#include "server/machine/state/retention.h"

#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/shards/moves.h"

enum {
    SHORT_SHARE = 8,             /* of the live data */
    LONG_BYTES_MIN = 4 * KV_MIB, /* at the data limit, against short events */
    SPARED_MS = 1100,            /* a second after the last event of a mark */
};

void kv_retention_follow_setting(struct kv_machine *machine)
{
    struct kv_store *store = &machine->store;
    const bool was_on = store->past.has_classes;

    store->past.has_classes = machine->settings.short_history != KV_SHORT_HISTORY_OFF;
    if (store->past.has_classes && !was_on) {
        kv_zones_rebuild(store);
    }
}

int64_t kv_retention_date(const struct kv_machine *machine)
{
    const int64_t epoch_ms = (int64_t)machine->settings.epoch_ms;

    return kv_machine_version(machine) >= KV_SHORT_HISTORY_VERSION && epoch_ms != 0
               ? epoch_ms + machine->cluster_time_ms
               : 0;
}

/* ---------------------------------------------------------------- budgets */

static uint64_t long_bytes(const struct kv_store *store)
{
    return kv_store_history_bytes(store) + kv_store_oldest_bytes(store) -
           kv_store_short_bytes(store);
}

static uint64_t short_budget(const struct kv_machine *machine)
{
    return kv_max_u64(machine->store.past.short_bytes_min,
                      kv_machine_live_bytes(machine) / SHORT_SHARE);
}

int64_t kv_retention_due_ms(const struct kv_machine *machine)
{
    const struct kv_store *store = &machine->store;
    const struct kv_history_mark *mark = kv_history_first_mark(&store->history);
    int64_t held_ms;

    if (kv_store_short_bytes(store) <= machine->store.past.short_bytes_min ||
        !store->past.has_classes || kv_store_short_bytes(store) <= short_budget(machine) ||
        kv_moves_is_source(store)) {
        return INT64_MAX;
    }
    held_ms = kv_holds_end_ms(&store->past.holds,
                              mark ? mark->revision : store->history.oldest_revision,
                              store->history.base_revision);
    return mark && mark->time_ms + SPARED_MS > held_ms ? mark->time_ms + SPARED_MS : held_ms;
}

/* ---------------------------------------------------------------- cutting */

/* Returns the log that has the oldest mark. */
static struct kv_machine_history *oldest_log(struct kv_store *store)
{
    return store->past.archive.events.n_marks > 0 ? &store->past.archive.events : &store->history;
}

static bool is_too_old(const struct kv_machine *machine, const struct kv_history_mark *mark)
{
    return machine->cluster_time_ms > mark->time_ms &&
           (uint64_t)(machine->cluster_time_ms - mark->time_ms) > machine->settings.history_age_ms;
}

enum cut { CUT_NOTHING, CUT_LONG, CUT_SHORT };

/* Decides by the limits that neither a hold nor the last second may exceed. */
static enum cut choose_cut(struct kv_machine *machine, uint64_t room_bytes)
{
    struct kv_store *store = &machine->store;
    const struct kv_history_mark *mark = kv_history_first_mark(oldest_log(store));
    const uint64_t most = machine->settings.history_bytes;
    const uint64_t n_short = kv_store_short_bytes(store), n_long = long_bytes(store);

    if (mark && (is_too_old(machine, mark) || n_long > most)) {
        return CUT_LONG;
    }
    if (n_short + n_long > room_bytes) {
        if (n_short > 0 && (n_short >= n_long || n_long <= LONG_BYTES_MIN) &&
            !kv_moves_is_source(store)) {
            return CUT_SHORT;
        }
        /* Without a mark the oldest revision is the newest. Its long events stay. */
        if (mark) {
            return CUT_LONG;
        }
    }
    return n_short > most ? CUT_SHORT : CUT_NOTHING;
}

static void cut(struct kv_machine *machine, uint64_t room_bytes, uint64_t work_max)
{
    struct kv_store *store = &machine->store;
    uint64_t work = 0;

    for (;; kv_fiber_step()) {
        const enum cut choice = choose_cut(machine, room_bytes);

        if (choice == CUT_LONG) {
            kv_past_compact(store,
                            kv_history_first_mark(oldest_log(store))->revision,
                            kv_machine_keeps_oldest_events(machine));
        } else if (choice == CUT_SHORT ||
                   (work < work_max && kv_retention_due_ms(machine) <= machine->cluster_time_ms)) {
            KV_REACHED("short-history-cut");
            work += kv_archive_advance(store);
        } else {
            return;
        }
    }
}

void kv_retention_end_entry(struct kv_machine *machine)
{
    struct kv_machine_history *history = &machine->store.history;
    const uint64_t n_events = kv_history_end_sequence(history) - machine->entry_sequence;

    history->entry_unix_ms = kv_retention_date(machine);
    /* Not when all of the entry was compacted by its end. */
    if (machine->entry_changed && machine->store.revision > history->oldest_revision) {
        kv_history_mark(history, machine->store.revision, machine->cluster_time_ms);
    }
    cut(machine,
        kv_machine_history_room(machine),
        machine->store.past.work_per_entry + 2 * n_events);
}

void kv_retention_make_room(struct kv_machine *machine, uint64_t bytes)
{
    const uint64_t room_bytes = kv_machine_history_room(machine);

    if (!machine->entry_changed) {
        cut(machine, room_bytes - kv_min_u64(bytes, room_bytes), 0);
    }
}

void kv_retention_cut_short(struct kv_machine *machine, int64_t revision)
{
    struct kv_store *store = &machine->store;

    while (kv_store_short_bytes(store) > store->history.new_short_bytes) {
        const struct kv_history_mark *mark = kv_history_first_mark(&store->history);

        if (mark && mark->revision > revision) {
            return;
        }
        (void)kv_archive_advance(store);
    }
}

/* ---------------------------------------------------------------- for the node */

struct kv_machine_floor kv_machine_floor_of(const struct kv_machine *machine,
                                            const struct kv_key_span *span)
{
    const struct kv_store *store = &machine->store;
    const int64_t floor = kv_past_floor(store, span);

    /* The first revision has no events, so none of it is ever gone. */
    return (struct kv_machine_floor){
        .oldest_revision = floor,
        .start_revision = floor == KV_REVISION_FIRST ? floor : kv_past_base(store, span) + 1,
        .advice = kv_past_advice(store, floor)};
}

struct kv_machine_floor kv_machine_floor_of_range(const struct kv_machine *machine,
                                                  const Kv__KeyRange *range)
{
    struct kv_key_span span = {0};
    struct kv_bounds bounds;

    if (range) {
        kv_bounds_of(range, &bounds);
        span = kv_span_of_bounds(&bounds);
    }
    return kv_machine_floor_of(machine, &span);
}

bool kv_machine_wants_holds(const struct kv_machine *machine)
{
    const uint64_t bytes = kv_store_short_bytes(&machine->store);

    return bytes > machine->store.past.short_bytes_min / 2 && machine->store.past.has_classes &&
           bytes > short_budget(machine) / 2;
}

bool kv_machine_is_open(const struct kv_machine *machine, const struct kv_key_span *span)
{
    return kv_past_is_open(&machine->store, span);
}

int64_t kv_machine_held_revision(const struct kv_machine *machine)
{
    return kv_holds_lowest(
        &machine->store.past.holds, machine->cluster_time_ms, machine->store.history.base_revision);
}

int64_t kv_machine_take_needed_revision(struct kv_machine *machine)
{
    const int64_t revision = machine->store.past.needed_revision;

    machine->store.past.needed_revision = 0;
    return revision;
}
