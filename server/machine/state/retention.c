#include "server/machine/state/retention.h"

#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/past/choice.h"
#include "server/machine/store/shards/moves.h"

enum {
    SHORT_SHARE = 8,             /* of the live data */
    LONG_BYTES_MIN = 4 * KV_MIB, /* at the data limit, against short events */
    SPARED_MS = 1100,            /* a second after the last event of a mark */
    QUIET_ROOM_SHARE = 16,       /* of the room, which long events leave to quiet ones */
    QUIET_LEAST_SHARE = 256,     /* of short_bytes_min: with a smaller budget nothing is quiet */
    MEASURE_SHARE = 16,          /* of a budget: quiet writes between two measurements */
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

void kv_retention_begin_entry(struct kv_machine *machine, int64_t cluster_time_ms)
{
    struct kv_store *store = &machine->store;

    if (store->past.patterns.n > 0) {
        const int64_t n_periods = cluster_time_ms / KV_PATTERN_PERIOD_MS -
                                  machine->cluster_time_ms / KV_PATTERN_PERIOD_MS;

        if (n_periods > 0) {
            kv_patterns_end_periods(
                &store->past.patterns, n_periods, store->revision, kv_store_long_base(store));
        }
    } else if (!kv_patterns_are_used(&store->past.patterns) &&
               kv_machine_has(machine, KV_SINCE_QUIET_HISTORY)) {
        kv_past_use_patterns(store);
    }
}

void kv_retention_hold_deletion(struct kv_machine *machine)
{
    struct kv_store *store = &machine->store;

    if (store->past.has_classes && kv_machine_has(machine, KV_SINCE_QUIET_HISTORY)) {
        const int64_t now_ms = machine->cluster_time_ms;
        /* An operator seldom knows the exact revision, so the hold begins a minute earlier. */
        const struct kv_lasting_hold hold = {
            .until_ms = now_ms + KV_HOLD_DELETION_MS,
            .first = kv_history_revision_before(&store->history, now_ms - KV_HOLD_MINUTE_MS),
            .last = store->revision};

        KV_REACHED("deletion-held");
        kv_past_hold(store, hold, now_ms);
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
           kv_store_short_bytes(store) - kv_store_quiet_bytes(store);
}

static uint64_t short_budget(const struct kv_machine *machine)
{
    return kv_max_u64(machine->store.past.short_bytes_min,
                      kv_machine_live_bytes(machine) / SHORT_SHARE);
}

/* Quiet events get half of the room that long ones leave. */
static uint64_t quiet_budget(const struct kv_machine *machine, uint64_t room_bytes)
{
    const uint64_t half = (room_bytes - kv_min_u64(room_bytes, long_bytes(&machine->store))) / 2;
    const uint64_t least = (room_bytes - kv_min_u64(room_bytes, LONG_BYTES_MIN)) / QUIET_ROOM_SHARE;
    const uint64_t budget =
        kv_min_u64(kv_min_u64(short_budget(machine), machine->settings.history_bytes),
                   kv_max_u64(half, least));

    return budget < machine->store.past.short_bytes_min / QUIET_LEAST_SHARE ? 0 : budget;
}

/* The margin is for events that come between two measurements. */
static bool has_too_much_quiet(const struct kv_machine *machine, uint64_t room_bytes)
{
    const uint64_t bytes = kv_store_quiet_bytes(&machine->store);

    return bytes > 0 && bytes - bytes / 8 > quiet_budget(machine, room_bytes);
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

int64_t kv_retention_due_ms(const struct kv_machine *machine)
{
    const struct kv_store *store = &machine->store;
    const struct kv_history_mark *mark = kv_history_first_mark(&store->history);
    const int64_t base = store->history.base_revision;
    int64_t revision;

    if (kv_store_short_bytes(store) <= machine->store.past.short_bytes_min ||
        !store->past.has_classes || kv_store_short_bytes(store) <= short_budget(machine) ||
        kv_moves_is_source(store)) {
        return INT64_MAX;
    }
    revision = mark ? mark->revision : store->history.oldest_revision;
    return later(later(mark ? mark->time_ms + SPARED_MS : 0, store->past.quiet.waits_until_ms),
                 later(kv_holds_end_ms(&store->past.holds, revision, base),
                       kv_lasting_holds_end_ms(&store->past.lasting, revision, base)));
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

/* Makes ranges busy if the quiet ones may be over their budget. Without a budget, all keys are busy
 * up to the revision. Returns whether the patterns have changed. */
static bool limit_quiet(struct kv_machine *machine, uint64_t room_bytes, int64_t revision)
{
    struct kv_store *store = &machine->store;
    const struct kv_quiet *quiet = &store->past.quiet;
    const uint64_t budget = quiet_budget(machine, room_bytes);

    if (revision <= store->past.patterns.revision && kv_store_quiet_bytes(store) == 0) {
        return false;
    }
    if (budget == 0) {
        store->past.patterns.revision = later(store->past.patterns.revision, revision);
        kv_archive_settle(store, true);
        return false;
    }
    /* A measurement walks all events. */
    return (has_too_much_quiet(machine, room_bytes) ||
            (quiet->measured_bytes + quiet->new_bytes > budget &&
             quiet->new_bytes > kv_max_u64(budget, kv_store_short_bytes(store)) / MEASURE_SHARE)) &&
           kv_choose_busy_ranges(store, budget);
}

/* Cuts the first mark of the history, and returns the work. If it `may_wait` and a range has become
 * busy, it first gives the nodes a second to propose holds. At most half of the time is for that.
 */
static uint64_t cut_short(struct kv_machine *machine, uint64_t room_bytes, bool may_wait)
{
    struct kv_store *store = &machine->store;
    const struct kv_history_mark *mark = kv_history_first_mark(&store->history);

    if (limit_quiet(machine, room_bytes, mark ? mark->revision : store->history.oldest_revision) &&
        may_wait && machine->cluster_time_ms >= store->past.quiet.waits_until_ms + SPARED_MS) {
        store->past.quiet.waits_until_ms = machine->cluster_time_ms + SPARED_MS;
        return 0;
    }
    KV_REACHED("short-history-cut");
    if (has_too_much_quiet(machine, room_bytes)) {
        kv_archive_settle(store, true);
    }
    return kv_archive_advance(store);
}

enum cut { CUT_NOTHING, CUT_LONG, CUT_SHORT, CUT_QUIET };

/* Decides by the limits that neither a hold nor the last second may exceed. */
static enum cut choose_cut(struct kv_machine *machine, uint64_t room_bytes)
{
    struct kv_store *store = &machine->store;
    const struct kv_history_mark *mark = kv_history_first_mark(oldest_log(store));
    const uint64_t most = machine->settings.history_bytes;
    const uint64_t n_short = kv_store_short_bytes(store), n_long = long_bytes(store);
    const uint64_t n_quiet = kv_store_quiet_bytes(store);

    if (mark && (is_too_old(machine, mark) || n_long > most)) {
        return CUT_LONG;
    }
    if (n_quiet > most && has_too_much_quiet(machine, room_bytes)) {
        return CUT_QUIET;
    }
    if (n_short + n_quiet + n_long > room_bytes) {
        if (has_too_much_quiet(machine, room_bytes) && !kv_moves_is_source(store)) {
            return CUT_QUIET;
        }
        if (n_short > 0 && (n_short + n_quiet >= n_long || n_long <= LONG_BYTES_MIN) &&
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
        } else if (choice == CUT_QUIET) {
            (void)limit_quiet(machine, room_bytes, store->history.base_revision);
            kv_archive_settle(store, true);
        } else if (choice == CUT_SHORT ||
                   (work < work_max && kv_retention_due_ms(machine) <= machine->cluster_time_ms)) {
            work += cut_short(machine, room_bytes, choice != CUT_SHORT);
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
        (void)cut_short(machine, kv_machine_history_room(machine), false);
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

bool kv_machine_is_busy(const struct kv_machine *machine, const struct kv_key_span *span)
{
    return kv_past_is_busy(&machine->store, span);
}

int64_t kv_machine_busy_choice_ms(const struct kv_machine *machine)
{
    return machine->store.past.quiet.waits_until_ms;
}

bool kv_machine_holds_for(const struct kv_machine *machine, int64_t revision, uint64_t ms)
{
    const struct kv_store *store = &machine->store;

    return kv_lasting_holds_end_ms(
               &store->past.lasting, revision + 1, store->history.base_revision) >=
           machine->cluster_time_ms + (int64_t)ms;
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
