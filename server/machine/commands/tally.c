#include "server/machine/commands/tally.h"

#include "common/fiber.h"

/* As much work as one element. */
enum { ELEMENT_EVENTS = 16, ELEMENT_HASHED_BYTES = 4096 };

/* One run of kv_tally_keys(). */
struct run {
    struct kv_store *store;
    const struct kv_tally_query *query;
    struct kv_refusal *refusal;
    struct kv_tally tally;
    uint64_t visits_left; /* of the walk; 0: it was given up */
};

static bool is_before_end(struct kv_slice key, bool has_end, struct kv_slice end)
{
    return !has_end || kv_slice_compare(key, end) < 0;
}

static size_t count_parts(const struct kv_tally_query *query)
{
    return query->readable ? query->readable->n : 1;
}

/* Returns what the range has in common with a readable span. It may end before it starts. */
static struct kv_name_span part_at(const struct kv_tally_query *query, size_t i)
{
    const struct kv_bounds *bounds = query->bounds;
    struct kv_name_span part =
        query->readable ? query->readable->spans[i] : (struct kv_name_span){0};

    if (kv_slice_compare(part.start, bounds->start) < 0) {
        part.start = bounds->start;
    }
    if (bounds->has_end && is_before_end(bounds->end, part.has_end, part.end)) {
        part.end = bounds->end;
        part.has_end = true;
    }
    return part;
}

static bool has_key(const struct kv_tally_query *query, struct kv_slice key)
{
    return kv_slice_compare(key, query->bounds->start) >= 0 &&
           is_before_end(key, query->bounds->has_end, query->bounds->end) &&
           (!query->readable || kv_spans_have(query->readable, key)) &&
           kv_slot_filter_passes(&query->filter, key);
}

static int count_present(const struct run *run, uint64_t *count)
{
    const struct kv_tally_query *query = run->query;
    const struct kv_tree *tree = &run->store->tree;
    int status = 0;

    for (size_t i = 0; i < count_parts(query) && status == 0; i++) {
        const struct kv_name_span part = part_at(query, i);
        const uint64_t first = kv_tree_rank(tree, part.start);
        const uint64_t end = part.has_end ? kv_tree_rank(tree, part.end) : kv_tree_count(tree);

        if (first < end && !query->filter.homes) {
            *count += end - first;
        } else if (first < end) {
            status = kv_slot_filter_count(
                run->store, &query->filter, (struct kv_ranks){first, end}, run->refusal, count);
        }
    }
    return status;
}

/* Adds (sign 1) or subtracts (-1) a version. Takes NULL and tombstones as nothing. */
static int add(struct run *run, const struct kv_record *record, int sign)
{
    int status;

    if (!record || record->tombstone) {
        return 0;
    }
    run->tally.keys += (uint64_t)sign;
    if (!run->query->with_hash) {
        return 0;
    }
    status = kv_store_work(run->store, kv_record_cost(record) / ELEMENT_HASHED_BYTES, run->refusal);
    if (status == 0) {
        run->tally.hash += (uint64_t)sign * kv_record_hash(record);
    }
    return status;
}

static int walk_part(struct run *run, const struct kv_name_span *part)
{
    struct kv_store *store = run->store;
    const int64_t revision = run->query->revision;
    struct kv_tree_cursor cursor;
    int status = 0;

    for (kv_tree_seek(&store->tree, part->start, &cursor); status == 0 && run->visits_left > 0;
         kv_tree_next(&cursor)) {
        const size_t mark = kv_copies_mark(&store->copies);
        const struct kv_record *record;

        if (revision == 0) {
            kv_tree_skip_dead(&cursor, true);
        }
        record = kv_tree_cursor_get(&cursor);
        if (!record || !is_before_end(kv_record_key(record), part->has_end, part->end)) {
            break;
        }
        if (kv_store_is_dead(store, record)) {
            continue;
        }
        run->visits_left--;
        if (kv_slot_filter_passes(&run->query->filter, kv_record_key(record))) {
            status = add(run, revision ? kv_store_record_at(store, record, revision) : record, 1);
        }
        status = status ? status : kv_store_work(store, 1, run->refusal);
        kv_copies_rewind(&store->copies, mark);
    }
    return status;
}

/* Turns the tally of the present into that of the revision before the events. */
static int subtract_events(struct run *run, struct kv_history_reader *events)
{
    struct kv_copies *copies = &run->store->copies;
    const size_t mark = kv_copies_mark(copies);
    int status = 0;

    for (struct kv_record *record; status == 0 && (record = kv_history_reader_peek(events, copies));
         kv_history_reader_next(events)) {
        kv_fiber_step();
        if (!record->is_element && has_key(run->query, kv_record_key(record))) {
            record = run->query->with_hash ? kv_history_resolve(&run->store->tree, record) : record;
            status = add(run, record, -1);
            status = status ? status : add(run, kv_record_older(record, copies), 1);
        }
        kv_copies_rewind(copies, mark);
    }
    return status;
}

int kv_tally_keys(struct kv_store *store,
                  const struct kv_tally_query *query,
                  struct kv_refusal *refusal,
                  struct kv_tally *ret_tally)
{
    struct run run = {.store = store, .query = query, .refusal = refusal};
    struct kv_history_reader events = {0}, archived = {0};
    const int64_t base = store->history.base_revision;
    const bool is_archived = query->revision != 0 && query->revision < base;
    uint64_t n_present = 0, events_work;
    int status = count_present(&run, &n_present);
    /* Archived events have no value to hash. */
    const bool knows_present =
        !query->with_hash || (n_present == kv_tree_count(&store->tree) && !is_archived);

    if (query->revision != 0) {
        kv_history_read_after(&store->history, is_archived ? base : query->revision, &events);
    }
    if (is_archived) {
        kv_history_read_after(&store->past.archive.events, query->revision, &archived);
    }
    events_work = (events.left + archived.left) / (query->with_hash ? 1 : ELEMENT_EVENTS);
    /* The walk also meets deleted keys, whose number is not known before. */
    run.visits_left = !knows_present ? UINT64_MAX : n_present < events_work ? events_work : 0;
    for (size_t i = 0; i < count_parts(query) && status == 0 && run.visits_left > 0; i++) {
        const struct kv_name_span part = part_at(query, i);

        status = walk_part(&run, &part);
    }
    if (status == 0 && run.visits_left == 0) {
        run.tally = (struct kv_tally){n_present, query->with_hash ? store->state_hash : 0};
        status = events_work > 0 ? kv_store_work(store, events_work, refusal) : 0;
        status = status ? status : subtract_events(&run, &events);
        status = status ? status : subtract_events(&run, &archived);
    }
    if (status == 0) {
        *ret_tally = run.tally;
    }
    return status;
}
