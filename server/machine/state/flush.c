#include "server/machine/state/flush.h"
#include "server/machine/state/due.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/needs.h"
#include "server/machine/state/allowance.h"
#include "server/machine/state/retention.h"
#include "server/machine/state/walk.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/shards/shards.h"

enum {
    KEY_BYTES_PER_LOOK = 256,               /* a step passes fewer long keys */
    MORE_KEYS_MAX = 8 * KV_FLUSH_STEP_KEYS, /* of a step, after an entry with many changes */
    READ_LOOKS_MAX = 256, /* a read that finds only newer keys in so many waits all the same */
};

/* Gives the part of a listed range that lies within the bounds, which it borrows. False: none. */
static bool intersect(const struct kv_flushed_range *flushed,
                      const struct kv_bounds *bounds,
                      Kv__KeyRange *ret_part)
{
    struct kv_slice start = kv_buf_slice(&flushed->start), end = kv_buf_slice(&flushed->end);

    if (bounds && kv_slice_compare(bounds->start, start) > 0) {
        start = bounds->start;
    }
    if (bounds && bounds->has_end && (end.size == 0 || kv_slice_compare(bounds->end, end) < 0)) {
        end = bounds->end;
    }
    kv__key_range__init(ret_part);
    ret_part->start = kv_proto_of_slice(start);
    ret_part->end = kv_proto_of_slice(end);
    if (end.size == 0) {
        ret_part->special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    }
    return end.size == 0 || kv_slice_compare(start, end) < 0;
}

/* Walks the keys that a range shares with the listed ones. Returns as kv_walk_keys(). */
static int walk_listed(struct kv_store *store, const Kv__KeyRange *range, kv_walk_fn fn, void *arg)
{
    Kv__KeyRange part;
    const struct kv_walk walk = {.range = &part, .skips_protected = true, .fn = fn, .arg = arg};
    struct kv_bounds bounds;
    int status = 0;

    kv_bounds_of(range, &bounds);
    for (size_t i = 0; i < store->flushed.n && status == 0; i++) {
        status = intersect(&store->flushed.all[i], &bounds, &part) ? kv_walk_keys(store, &walk) : 0;
    }
    return status;
}

/* ---------------------------------------------------------------- the command */

static bool is_gradual(const struct kv_store *store, const Kv__Delete *command)
{
    const struct kv_shards *shards = store->shards;
    uint64_t n_keys = 0;

    if (command->n_keys > 0 || command->limit > 0 || command->return_previous ||
        command->n_ranges > KV_FLUSHED_RANGES_MAX - store->flushed.n ||
        (shards && (shards->table->is_moving || kv_shards_hidden(shards).keys > 0))) {
        return false;
    }
    for (size_t i = 0; i < command->n_ranges; i++) {
        if (command->ranges[i]->slots.len > 0) {
            return false;
        }
        n_keys += kv_walk_count(store, command->ranges[i]);
    }
    return n_keys > store->backlog.flush_at_once_keys;
}

bool kv_flush_takes(const struct kv_machine *machine, const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_DELETE &&
           request == machine->store.backlog.request &&
           kv_machine_has(machine, KV_SINCE_LEAN_DELETIONS) &&
           (request->delete_->only_asks ||
            (request->delete_->gradual && is_gradual(&machine->store, request->delete_)));
}

/* Lists the range in place of those that it covers. */
static void list_range(struct kv_store *store, const struct kv_bounds *bounds)
{
    struct kv_flushed *flushed = &store->flushed;

    for (size_t i = flushed->n; i-- > 0;) {
        const struct kv_slice end = kv_buf_slice(&flushed->all[i].end);

        if (kv_slice_compare(bounds->start, kv_buf_slice(&flushed->all[i].start)) <= 0 &&
            (!bounds->has_end || (end.size > 0 && kv_slice_compare(end, bounds->end) <= 0))) {
            kv_flushed_remove(flushed, i);
        }
    }
    kv_flushed_add(flushed, store->revision, bounds->start, bounds->end);
}

bool kv_flush_run(struct kv_machine *machine, const Kv__Delete *command)
{
    struct kv_store *store = &machine->store;
    struct kv_bounds bounds;
    Kv__KeyRange part;
    bool is_listed = false;

    KV_ASSERT(!store->changed);
    for (size_t i = 0; i < command->n_ranges; i++) {
        kv_bounds_of(command->ranges[i], &bounds);
        if (!command->only_asks && kv_walk_count(store, command->ranges[i]) > 0) {
            KV_REACHED("flush-gradual");
            list_range(store, &bounds);
            kv_retention_hold_deletion(machine);
            machine->has_backlog = true;
        }
        for (size_t at = 0; at < store->flushed.n; at++) {
            is_listed = is_listed || intersect(&store->flushed.all[at], &bounds, &part);
        }
        kv_fiber_step();
    }
    return is_listed;
}

int kv_flush_check_idle(const struct kv_store *store, struct kv_error *ret_error)
{
    return store->flushed.n == 0 ? 0
                                 : kv_error_set(ret_error,
                                                KV_BUSY,
                                                "the keys of a flush are being removed: try again");
}

/* ---------------------------------------------------------------- removing */

void kv_flush_remove(struct kv_machine *machine, const struct kv_record *record)
{
    kv_changes_name_rest(machine);
    kv_store_delete(&machine->store, kv_record_key(record));
    (void)kv_changes_next_unnamed(machine);
}

static int remove_in_range(void *arg, const struct kv_record *record)
{
    struct kv_machine *machine = arg;

    if (!kv_flush_has(&machine->store, record)) {
        return 0;
    }
    if (!kv_allowance_take_backlog(machine, 1)) {
        return 1;
    }
    kv_flush_remove(machine, record);
    return 0;
}

static int remove_needed(void *arg, const struct kv_need *need)
{
    struct kv_machine *machine = arg;
    struct kv_store *store = &machine->store;

    if (need->kind == KV_NEED_KEY) {
        const size_t mark = kv_copies_mark(&store->copies);
        const struct kv_record *record = kv_store_peek(store, need->name);

        if (kv_flush_has(store, record)) {
            kv_flush_remove(machine, record);
        }
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    return need->kind == KV_NEED_KEYS ? walk_listed(store, need->range, remove_in_range, machine)
                                      : 0;
}

void kv_flush_remove_named(struct kv_machine *machine, const Kv__Request *request)
{
    if (machine->store.flushed.n > 0) {
        (void)kv_command_needs(request, remove_needed, machine);
    }
}

struct step {
    struct kv_store *store;
    int64_t looks_left;
};

static int step_at(void *arg, const struct kv_record *record)
{
    struct step *step = arg;
    struct kv_flushed_range *range = &step->store->flushed.all[0];

    if (step->looks_left <= 0) {
        kv_flushed_advance(range, kv_record_key(record));
        return 1;
    }
    step->looks_left -= 1 + (int64_t)kv_record_key_size(record) / KEY_BYTES_PER_LOOK;
    if (record->mod_revision <= range->revision) {
        kv_store_delete(step->store, kv_record_key(record));
    }
    return 0;
}

/* A step outruns the entry's own writes, so it reaches the end of a range that writers fill. */
void kv_flush_step(struct kv_machine *machine)
{
    struct kv_store *store = &machine->store;
    const uint64_t n_changes = kv_history_end_sequence(&store->history) - machine->entry_sequence;
    struct step step = {
        store, (int64_t)(store->backlog.flush_step_keys + kv_min_u64(n_changes, MORE_KEYS_MAX))};
    Kv__KeyRange range;
    const struct kv_walk walk = {
        .range = &range, .skips_protected = true, .fn = step_at, .arg = &step};

    KV_ASSERT(store->flushed.n > 0 && !store->changed);
    while (store->flushed.n > 0 &&
           (!intersect(&store->flushed.all[0], NULL, &range) || kv_walk_keys(store, &walk) == 0)) {
        kv_flushed_remove(&store->flushed, 0);
    }
    kv_changes_conceal(machine);
    kv_machine_count_revision(machine);
}

/* ---------------------------------------------------------------- reads */

struct search {
    struct kv_store *store;
    bool hides;
    size_t n_looks;
    size_t n_searched; /* keys and ranges; a read with too many waits for the end of the flush */
};

static int search_at(void *arg, const struct kv_record *record)
{
    struct search *search = arg;

    return kv_flush_has(search->store, record) || ++search->n_looks > READ_LOOKS_MAX;
}

static int search_needed(void *arg, const struct kv_need *need)
{
    struct search *search = arg;
    struct kv_store *store = search->store;
    const size_t mark = kv_copies_mark(&store->copies);
    bool is_flushed;

    /* A range of one key is read like any other range. */
    if (need->kind != KV_NEED_KEYS &&
        (need->kind != KV_NEED_KEY || (search->hides && !need->range))) {
        return 0;
    }
    if (++search->n_searched > KV_DUE_NEEDS_MAX) {
        return 1;
    }
    if (need->kind == KV_NEED_KEYS) {
        return walk_listed(store, need->range, search_at, search);
    }
    is_flushed = kv_flush_has(store, kv_store_peek(store, need->name));
    kv_copies_rewind(&store->copies, mark);
    return is_flushed;
}

bool kv_flush_meets(struct kv_store *store, const Kv__Request *request, bool hides)
{
    return store->flushed.n > 0 &&
           kv_command_needs(request, search_needed, &(struct search){store, hides, 0, 0}) != 0;
}
