/* Ranges: as one reply, and as pieces of a stream, all at one revision. */
#include "common/math/min_max.h"
#include "server/machine/commands/cluster/work.h"
#include "server/machine/commands/command.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "proto/keyspace.h"
#include "proto/redis/glob.h"
#include "server/machine/commands/order.h"
#include "server/machine/commands/past.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/commands/tally.h"
#include "server/machine/state/walk.h"

#include <inttypes.h>
#include <string.h>

/* Bytes of a key-value on the wire besides key and value, at most. */
enum { KEY_VALUE_OVERHEAD_BYTES = 96, NAME_OVERHEAD_BYTES = 8 };

static int check_filter(int64_t min, int64_t max, const char *what, struct kv_error *ret_error)
{
    if (min < 0 || max < 0 || (max != 0 && min > max)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s revisions from %" PRId64 " to %" PRId64 " are no range",
                            what,
                            min,
                            max);
    }
    return 0;
}

static int check_order_and_total(const Kv__Range *range, struct kv_error *ret_error)
{
    const bool is_ordered = range->order_by != KV__RANGE_ORDER__ORDER_KEY;

    if (range->order_by < KV__RANGE_ORDER__ORDER_KEY ||
        range->order_by > KV__RANGE_ORDER__ORDER_VALUE) {
        return kv_error_set(ret_error, KV_INVALID, "unknown order %d", (int)range->order_by);
    }
    if (range->stream && (is_ordered || range->with_total)) {
        return kv_error_set(
            ret_error, KV_INVALID, "a stream takes neither order_by nor with_total: read in pages");
    }
    if (is_ordered && range->cursor.len > 0 && range->at_revision == 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "a cursor with order_by needs at_revision: that of the first result");
    }
    return 0;
}

static int check_glob(const Kv__Range *range, struct kv_error *ret_error)
{
    if (range->glob && range->glob->text.len > KV_REDIS_PATTERN_BYTES_MAX) {
        return kv_error_set(
            ret_error, KV_INVALID, "a glob has at most %u bytes", KV_REDIS_PATTERN_BYTES_MAX);
    }
    if (range->glob && (!range->keys_only || range->count_only || range->stream ||
                        range->order_by != KV__RANGE_ORDER__ORDER_KEY)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "a glob needs keys_only, and takes no count_only, stream or order_by");
    }
    return 0;
}

int kv_validate_range(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    const Kv__Range *range = request->range;
    int status = kv_check_listed_range(range->range, settings, ret_error);

    if (status == 0) {
        status = check_filter(range->min_mod_revision, range->max_mod_revision, "mod", ret_error);
    }
    if (status == 0) {
        status = check_filter(
            range->min_create_revision, range->max_create_revision, "create", ret_error);
    }
    if (status == 0) {
        status = kv_check_bound(range->cursor, "the cursor", settings, ret_error);
    }
    if (status == 0 && range->cursor.len > 0 && range->count_only) {
        return kv_error_set(ret_error, KV_INVALID, "count_only takes no cursor");
    }
    if (status == 0 && range->stream && range->count_only) {
        return kv_error_set(ret_error, KV_INVALID, "count_only is not streamed");
    }
    status = status ? status : check_glob(range, ret_error);
    return status ? status : check_order_and_total(range, ret_error);
}

/* What to look for, and where to go on. */
struct query {
    const Kv__Range *range;
    int64_t revision; /* 0: now */
    struct kv_bounds *bounds;
    struct kv_slot_filter filter;
    const struct kv_spans *readable;  /* other keys are left out; NULL: none is */
    struct kv_redis_matcher *matcher; /* of the glob; NULL: there is none */
    bool has_position;                /* the last key given; the next is beyond it */
    struct kv_slice position;
    uint64_t max_keys;
    uint64_t max_bytes;
    uint64_t max_visits;
};

struct found {
    size_t n;
    bool more;
    uint64_t visits;      /* keys that were looked at */
    struct kv_slice last; /* last key given or looked at */
};

/* goes_on: from the query's position, else from the start of the range. */
static void seek(const struct kv_machine *machine,
                 const struct query *query,
                 bool goes_on,
                 struct kv_tree_cursor *ret_cursor)
{
    const struct kv_bounds *bounds = query->bounds;

    /* A cursor that no server gave may lie outside of the range. */
    if (query->range->descending) {
        goes_on =
            goes_on && (!bounds->has_end || kv_slice_compare(query->position, bounds->end) < 0);
        kv_tree_seek_before(&machine->store.tree,
                            goes_on ? query->position : bounds->end,
                            goes_on || bounds->has_end,
                            ret_cursor);
        return;
    }
    goes_on = goes_on && kv_slice_compare(query->position, bounds->start) >= 0;
    kv_tree_seek(&machine->store.tree, goes_on ? query->position : bounds->start, ret_cursor);
    if (goes_on) {
        const struct kv_record *record = kv_tree_cursor_get(ret_cursor);

        if (record && kv_slice_equal(kv_record_key(record), query->position)) {
            kv_tree_next(ret_cursor);
        }
    }
}

static bool is_outside(const struct query *query, struct kv_slice key)
{
    if (query->range->descending) {
        return kv_slice_compare(key, query->bounds->start) < 0;
    }
    return query->bounds->has_end && kv_slice_compare(key, query->bounds->end) >= 0;
}

static bool passes(const struct query *query, const struct kv_record *record)
{
    const Kv__Range *range = query->range;

    return kv_slot_filter_passes(&query->filter, kv_record_key(record)) &&
           (range->min_mod_revision == 0 || record->mod_revision >= range->min_mod_revision) &&
           (range->max_mod_revision == 0 || record->mod_revision <= range->max_mod_revision) &&
           (range->min_create_revision == 0 ||
            record->create_revision >= range->min_create_revision) &&
           (range->max_create_revision == 0 ||
            record->create_revision <= range->max_create_revision);
}

static uint64_t wire_cost(const struct query *query, const struct kv_record *record)
{
    return (query->matcher ? NAME_OVERHEAD_BYTES : KEY_VALUE_OVERHEAD_BYTES) +
           kv_record_key_size(record) + (query->range->keys_only ? 0 : kv_listed_size(record));
}

/* Tells whether a key passes the glob. A long key or glob counts as further visits. */
static bool matches(const struct query *query, struct kv_slice key, uint64_t *visits)
{
    /* Redis's empty key is stored under a name that is not empty. */
    const size_t offset = kv_keyspace_is_empty_key(key) ? key.size : query->range->glob->offset;

    *visits += key.size * query->matcher->n_words / KV_REDIS_GLOB_FIBER_STEP;
    return key.size >= offset &&
           kv_redis_matcher_accepts(query->matcher, kv_slice_after(key, offset));
}

/* Adds a record to machine->kv_pointers, as the i-th. */
static void give(struct kv_machine *machine,
                 const struct query *query,
                 const struct kv_record *record,
                 size_t i)
{
    Kv__KeyValue *kv;

    kv_machine_reserve_kvs(machine, i + 1);
    kv = machine->kv_pointers[i];
    kv_answer_key_value(machine, kv, record, query->range->keys_only);
    if (query->matcher) {
        kv__key_value__init(kv);
        kv->key = kv_proto_of_slice(kv_record_key(record));
    }
}

/* The record at the cursor. Of now, what is dead is stepped over by whole subtrees: a queue of keys
 * has all of its past in front. */
static const struct kv_record *look(const struct query *query, struct kv_tree_cursor *cursor)
{
    if (query->revision == 0) {
        kv_tree_skip_dead(cursor, !query->range->descending);
    }
    return kv_tree_cursor_get(cursor);
}

/* As look(), and passes the keys between two readable spans by one search. */
static const struct kv_record *look_readable(const struct kv_machine *machine,
                                             const struct query *query,
                                             struct kv_tree_cursor *cursor)
{
    const struct kv_spans *readable = query->readable;
    const bool descending = query->range->descending;
    const struct kv_record *record;

    while ((record = look(query, cursor)) && readable &&
           !kv_spans_have(readable, kv_record_key(record))) {
        const size_t rank = kv_spans_rank(readable, kv_record_key(record));

        if (is_outside(query, kv_record_key(record)) || rank == (descending ? 0 : readable->n)) {
            return NULL;
        }
        if (descending) {
            kv_tree_seek_before(&machine->store.tree, readable->spans[rank - 1].end, true, cursor);
        } else {
            kv_tree_seek(&machine->store.tree, readable->spans[rank].start, cursor);
        }
    }
    return record;
}

/* A page ends at the allowance, as it does at the limit of a reply. The client of a widened reader
 * cannot ask for the next page, so that read lacks memory. */
static bool holds_too_much(struct kv_machine *machine, const struct query *query, size_t n)
{
    struct kv_held *held = &machine->store.held;
    const bool ends = !query->range->count_only &&
                      kv_held_bytes(held) + n * KV_HELD_ELEMENT_BYTES > held->max_bytes;

    held->was_exceeded |= ends && machine->narrow_elements > 0;
    return ends;
}

/* Gives back the copies since the mark, but for the i-th key of the reply. Returns that. */
static struct kv_slice keep_only_key(struct kv_machine *machine, size_t mark, size_t i)
{
    Kv__KeyValue *kv = machine->kv_pointers[i];
    const struct kv_slice key =
        kv_copies_keep_part(&machine->store.copies, mark, kv_slice_of_proto(kv->key));

    kv->key = kv_proto_of_slice(key);
    return key;
}

/* Fills machine->kv_pointers (unless count_only) with what the query finds, at least one key when
 * there is any. */
static struct found collect(struct kv_machine *machine, const struct query *query)
{
    const Kv__Range *range = query->range;
    struct found found = {0};
    struct kv_tree_cursor cursor;
    struct kv_copies *copies = &machine->store.copies;
    size_t mark = kv_copies_mark(copies);
    void *passed = NULL;
    uint64_t bytes = 0;

    seek(machine, query, query->has_position, &cursor);
    for (const struct kv_record *newest; (newest = look_readable(machine, query, &cursor));
         range->descending ? kv_tree_previous(&cursor) : kv_tree_next(&cursor)) {
        const struct kv_record *record =
            query->revision ? kv_store_record_at(&machine->store, newest, query->revision) : newest;
        bool is_wanted = record && passes(query, record);

        if (is_outside(query, kv_record_key(newest))) {
            kv_copies_rewind(copies, mark);
            return found;
        }
        if (kv_store_is_dead(&machine->store, newest)) {
            continue;
        }
        kv_fiber_step();
        if (found.n == query->max_keys || ++found.visits > query->max_visits ||
            kv_store_gives_up(&machine->store, found.visits) || kv_fiber_is_abandoned()) {
            found.more = true;
            return found;
        }
        is_wanted =
            is_wanted && (!query->matcher || matches(query, kv_record_key(record), &found.visits));
        if (is_wanted) {
            uint64_t cost = range->count_only ? 0 : wire_cost(query, record);

            if (found.n > 0 &&
                (bytes + cost > query->max_bytes || holds_too_much(machine, query, found.n))) {
                found.more = true;
                return found;
            }
            bytes += cost;
            if (!range->count_only) {
                give(machine, query, record, found.n);
            }
            found.n++;
        }
        if (range->count_only || !is_wanted) {
            newest = kv_copies_keep(copies, record ? record : newest, &passed);
        }
        found.last = kv_record_key(newest);
        if (is_wanted && range->keys_only && !range->count_only) {
            found.last = keep_only_key(machine, mark, found.n - 1);
        }
        mark = kv_copies_mark(copies);
    }
    return found;
}

/* As collect(), with a glob. Keys that do not match take no memory, so only the work limit bounds
 * their number. Apart, for the size of the matcher. */
static KV_APART struct found collect_matches(struct kv_machine *machine, struct query query)
{
    struct kv_redis_matcher matcher;

    kv_redis_matcher_init(&matcher, kv_slice_of_proto(query.range->glob->text));
    query.matcher = &matcher;
    query.max_visits = machine->settings.work_elements;
    return collect(machine, &query);
}

static bool is_inside(const struct query *query, struct kv_slice key)
{
    return kv_slice_compare(key, query->bounds->start) >= 0 &&
           (!query->bounds->has_end || kv_slice_compare(key, query->bounds->end) < 0) &&
           (!query->readable || kv_spans_have(query->readable, key)) &&
           kv_slot_filter_passes(&query->filter, key);
}

/* Gives the order all keys of the range that pass the filters. The cursor is the key of the last
 * record that the client has. A key outside of the range must not be looked at. */
static int feed_order(struct kv_machine *machine,
                      const struct query *query,
                      struct kv_order *order,
                      struct kv_answer *answer)
{
    struct kv_store *store = &machine->store;
    struct kv_tree_cursor cursor;
    int status = 0;

    if (query->has_position) {
        const struct kv_record *last =
            is_inside(query, query->position)
                ? kv_store_get_at(store, query->position, query->revision)
                : NULL;

        if (!last) {
            return kv_error_set(
                &answer->refusal.error, KV_INVALID, "the cursor is not of this range and revision");
        }
        kv_order_start_after(order, last);
    }
    seek(machine, query, false, &cursor);
    for (const struct kv_record *newest;
         status == 0 && (newest = look_readable(machine, query, &cursor)) &&
         !is_outside(query, kv_record_key(newest));
         query->range->descending ? kv_tree_previous(&cursor) : kv_tree_next(&cursor)) {
        const struct kv_record *record =
            query->revision ? kv_store_record_at(store, newest, query->revision) : newest;
        const bool is_wanted = record && passes(query, record);

        status = kv_machine_work(machine,
                                 is_wanted ? kv_order_work(order, record)
                                           : !kv_store_is_dead(store, newest),
                                 answer);
        if (status == 0 && is_wanted) {
            kv_order_add(order, record);
        } else {
            (void)kv_copies_keep(&store->copies, record ? record : newest, &order->slot);
        }
    }
    return status;
}

/* As collect(), in another order than by key. KV_TOO_LARGE, KV_INVALID. */
static int collect_ordered(struct kv_machine *machine,
                           const struct query *query,
                           struct kv_answer *answer,
                           struct found *found)
{
    const Kv__Range *range = query->range;
    struct kv_order order = {.machine = machine,
                             .by = range->order_by,
                             .descending = range->descending,
                             .most = query->max_keys,
                             .expected = kv_walk_count(&machine->store, range->range)};
    const int status = feed_order(machine, query, &order, answer);
    uint64_t bytes = 0;

    if (status != 0) {
        return status;
    }
    kv_order_finish(&order);
    for (; found->n < order.n; found->n++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);
        const struct kv_record *record = kv_order_record(&order, found->n);

        bytes += wire_cost(query, record);
        if (found->n > 0 && (bytes > query->max_bytes || holds_too_much(machine, query, 0))) {
            break;
        }
        give(machine, query, record, found->n);
        found->last =
            range->keys_only ? keep_only_key(machine, mark, found->n) : kv_record_key(record);
    }
    found->more = order.has_more || found->n < order.n;
    return 0;
}

static void fill_result(struct kv_machine *machine,
                        const struct query *query,
                        const struct found *found,
                        int64_t revision,
                        Kv__RangeResult *ret_result)
{
    kv__range_result__init(ret_result);
    ret_result->count = found->n;
    ret_result->revision = revision;
    ret_result->more = found->more;
    if (!query->range->count_only) {
        ret_result->n_kvs = found->n;
        ret_result->kvs = machine->kv_pointers;
    }
    if (found->more) {
        ret_result->cursor = kv_proto_of_slice(found->last);
    }
}

/* The client may ask for the next page at this revision. */
static void note_next_page(struct kv_machine *machine,
                           const struct query *query,
                           const struct found *found,
                           int64_t revision)
{
    if (found->more) {
        const struct kv_key_span span = kv_span_of_bounds(query->bounds);

        kv_past_need(&machine->store, &span, revision);
    }
}

/* Returns whether neither a filter nor a cursor leaves out keys of the range. */
static bool wants_all(const struct query *query)
{
    const Kv__Range *range = query->range;

    return !range->min_mod_revision && !range->max_mod_revision && !range->min_create_revision &&
           !range->max_create_revision && !query->has_position && !range->glob;
}

static int count_all(struct kv_machine *machine,
                     const struct query *query,
                     struct kv_answer *answer,
                     uint64_t *ret_count)
{
    const struct kv_tally_query counted = {.bounds = query->bounds,
                                           .readable = query->readable,
                                           .filter = query->filter,
                                           .revision = query->revision};
    struct kv_tally tally = {0};
    const int status = kv_tally_keys(&machine->store, &counted, &answer->refusal, &tally);

    *ret_count = tally.keys;
    return status;
}

static int too_many_to_count(const struct kv_machine *machine, struct kv_answer *answer)
{
    answer->refusal.hint.limit = (char *)(uintptr_t) "work-limit";
    answer->refusal.hint.limit_value = machine->settings.work_elements;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "counting looks at more than %" PRIu64
                        " keys (setting work-limit): count in pieces",
                        machine->settings.work_elements);
}

/* Finds the keys, and with with_total the number of all. */
static int find(struct kv_machine *machine,
                const struct query *query,
                struct kv_answer *answer,
                struct found *found,
                uint64_t *ret_total)
{
    const Kv__Range *range = query->range;
    int status = 0;

    /* A count of the past without with_total walks: older logs rely on the work that this takes. */
    if (range->count_only && wants_all(query) && (query->revision == 0 || range->with_total)) {
        status = count_all(machine, query, answer, ret_total);
        found->n = kv_min_u64(*ret_total, query->max_keys);
        return status;
    }
    if (range->order_by != KV__RANGE_ORDER__ORDER_KEY && !range->count_only) {
        status = collect_ordered(machine, query, answer, found);
    } else {
        *found = range->glob ? collect_matches(machine, *query) : collect(machine, query);
    }
    if (found->more && range->count_only && found->n < query->max_keys) {
        status = too_many_to_count(machine, answer);
    }
    *ret_total = found->n;
    if (status == 0 && range->with_total && (found->more || !wants_all(query)) &&
        !machine->store.gave_up) {
        status = count_all(machine, query, answer, ret_total);
    }
    machine->store.work += found->visits;
    return status;
}

/* Counts the keys after a page, by their ranks. Moves the start of the query's bounds. */
static int count_rest(struct kv_machine *machine,
                      struct query *query,
                      const struct found *found,
                      struct kv_answer *answer)
{
    const Kv__Range *range = query->range;
    uint64_t n;
    int status;

    if (!found->more || found->last.size == 0 || range->at_revision != 0 || range->descending ||
        range->order_by != KV__RANGE_ORDER__ORDER_KEY) {
        return 0;
    }
    query->bounds->start = found->last;
    query->filter = (struct kv_slot_filter){0};
    status = count_all(machine, query, answer, &n);
    answer->result.range.rest = n - (n > 0);
    return status;
}

static int
answer_range(struct kv_machine *machine, const Kv__Range *range, struct kv_answer *answer)
{
    /* Within a transaction that has changed something, now is the revision that it makes. */
    int64_t revision =
        range->at_revision ? range->at_revision : machine->store.revision + machine->store.changed;
    struct kv_bounds bounds;
    struct query query = {
        .bounds = &bounds,
        .range = range,
        .revision = kv_store_is_now(&machine->store, range->at_revision) ? 0 : range->at_revision,
        .readable = range->permitted_only ? kv_caller_readable(&machine->caller) : NULL,
        .has_position = range->cursor.len > 0,
        .position = kv_slice_of_proto(range->cursor),
        .max_keys = range->limit ? range->limit : UINT64_MAX,
        .max_bytes =
            machine->settings.reply_bytes - kv_min_u64(machine->settings.reply_bytes / 2, 4096),
        .max_visits = range->count_only ? kv_work_limit(machine) : kv_page_elements(machine),
    };
    struct found found = {0};
    uint64_t total = 0;
    int status;

    kv_bounds_of(range->range, &bounds);
    status = kv_check_bounds_at(machine, &bounds, range->at_revision, answer);
    if (status != 0) {
        return status;
    }
    query.filter = kv_slot_filter_of(&machine->store, range->range, query.revision);
    status = find(machine, &query, answer, &found, &total);
    if (status != 0) {
        return status;
    }
    note_next_page(machine, &query, &found, revision);
    fill_result(machine, &query, &found, revision, &answer->result.range);
    answer->result.range.total = range->with_total ? total : 0;
    return range->with_rest ? count_rest(machine, &query, &found, answer) : 0;
}

int kv_run_range(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const int status = answer_range(machine, request->range, answer);

    if (status == 0) {
        if (request->range->with_use) {
            answer->result.range.use = kv_cache_describe_use(machine, request->range);
        } else {
            kv_cache_note_range(machine, request->range);
        }
        KV_ANSWER(answer, RANGE, range, range);
    }
    return status;
}

int kv_count_filtered(struct kv_machine *machine,
                      const Kv__Count *count,
                      struct kv_answer *answer,
                      uint64_t *ret_count)
{
    Kv__Range range = KV__RANGE__INIT;
    int status;

    range.range = count->range;
    range.at_revision = count->at_revision;
    range.count_only = true;
    range.permitted_only = count->permitted_only;
    status = answer_range(machine, &range, answer);
    if (status == 0) {
        *ret_count = answer->result.range.count;
    }
    return status;
}

/* Remembers where the next piece begins. */
static void move_stream(struct kv_range_stream *stream, const struct found *found)
{
    stream->returned += found->n;
    if (found->last.size > 0) {
        KV_ASSERT(found->last.size <= sizeof stream->position);
        memcpy(stream->position, found->last.data, found->last.size);
        stream->position_size = found->last.size;
    }
}

/* Checks the slots before each piece, and fixes the revision once. */
static int start_stream(struct kv_machine *machine,
                        const struct query *query,
                        struct kv_range_stream *stream,
                        struct kv_answer *answer)
{
    const Kv__Range *range = query->range;
    const struct kv_need need = {.kind = KV_NEED_KEYS, .range = range->range};
    const int64_t revision = stream->started ? stream->revision : range->at_revision;
    int status = kv_slots_judge_need(kv_machine_shard_table(machine), &need, &answer->refusal);

    status = status ? status : kv_check_bounds_at(machine, query->bounds, revision, answer);
    if (status == 0 && !stream->started) {
        stream->started = true;
        stream->revision = range->at_revision ? range->at_revision : machine->store.revision;
        if (range->cursor.len > 0) {
            memcpy(stream->position, range->cursor.data, range->cursor.len);
            stream->position_size = range->cursor.len;
        }
    }
    return status;
}

int kv_machine_range_piece(struct kv_machine *machine,
                           const Kv__Range *range,
                           struct kv_range_stream *stream,
                           size_t max_bytes,
                           kv_machine_piece_fn fn,
                           void *arg,
                           struct kv_error *ret_error)
{
    struct kv_answer answer = {0};
    struct kv_bounds bounds;
    struct query query = {.range = range, .bounds = &bounds, .max_bytes = max_bytes};
    Kv__RangeResult result;
    struct found found;
    int status;

    kv_bounds_of(range->range, &bounds);
    status = start_stream(machine, &query, stream, &answer);
    if (status != 0) {
        if (ret_error) {
            *ret_error = answer.refusal.error;
        }
        return status;
    }
    query.revision = stream->revision == machine->store.revision ? 0 : stream->revision;
    query.has_position = stream->position_size > 0;
    query.position = kv_slice_of(stream->position, stream->position_size);
    query.max_keys = range->limit ? range->limit - stream->returned : UINT64_MAX;
    query.filter = kv_slot_filter_of(&machine->store, range->range, query.revision);
    /* Frees the records and paged strings that the former piece has copied. */
    kv_store_start_command(&machine->store, UINT64_MAX);
    kv_machine_reset_scratch(machine);
    machine->store.is_read = true;
    kv_caller_open(machine, stream->identity, &machine->caller);
    query.readable = range->permitted_only ? kv_caller_readable(&machine->caller) : NULL;
    query.max_visits = stream->max_visits ? kv_min_u64(stream->max_visits, kv_work_limit(machine))
                                          : kv_page_elements(machine);
    found = collect(machine, &query);
    if (machine->caller.has_work_rate) {
        kv_work_report(machine, found.visits, false);
    }
    kv_caller_close(&machine->caller);
    note_next_page(machine, &query, &found, stream->revision);
    fill_result(machine, &query, &found, stream->revision, &result);
    move_stream(stream, &found);
    /* Stopped by the limit: then nothing more follows, whatever lies behind. */
    if (range->limit && stream->returned >= range->limit) {
        fn(arg, &result, stream->revision);
        return 0;
    }
    fn(arg, &result, stream->revision);
    return found.more ? 1 : 0;
}
