#include "tests/sim/check/ranges.h"

#include "common/assert.h"
#include "common/reached.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/shards/shards.h"
#include "server/machine/types/string.h"
#include "tests/sim/check/calls.h"
#include "tests/sim/check/truth.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { DIGITS_BYTES = 24, PIECE_BYTES = 1024 * 1024 };

/* The keys of a range at a revision, ascending. */
struct listing {
    struct kv_store *store;
    const struct kv_record **records;
    size_t n;
};

static bool
is_of_slots(const struct kv_shards *shards, const Kv__KeyRange *range, struct kv_slice key)
{
    if (!shards || range->slots.len == 0) {
        return !kv_shards_hide(shards, key);
    }
    return kv_slot_is_listed(range->slots, kv_slot_of(&shards->table->homes, key));
}

static struct listing
list(const struct kv_machine *machine, const Kv__KeyRange *range, int64_t revision)
{
    struct listing listing = {.store = (struct kv_store *)(uintptr_t)&machine->store};
    struct kv_tree_cursor cursor;
    struct kv_bounds bounds;

    kv_bounds_of(range, &bounds);
    kv_tree_seek(&machine->store.tree, bounds.start, &cursor);
    for (const struct kv_record *newest;
         (newest = kv_tree_cursor_get(&cursor)) &&
         (!bounds.has_end || kv_slice_compare(kv_record_key(newest), bounds.end) < 0);
         kv_tree_next(&cursor)) {
        const struct kv_record *record = kv_store_record_at(listing.store, newest, revision);

        if (record && is_of_slots(machine->store.shards, range, kv_record_key(record))) {
            const struct kv_record **records =
                realloc(listing.records, (listing.n + 1) * sizeof(struct kv_record *));

            KV_ASSERT(records);
            listing.records = records;
            listing.records[listing.n++] = record;
        }
    }
    return listing;
}

static struct kv_string
value_of(const struct kv_store *store, const struct kv_record *record, char digits[DIGITS_BYTES])
{
    if (record->type == KV_MACHINE_TYPE_COUNTER) {
        const int64_t number = (int64_t)kv_get_u64(kv_record_value(record).data);

        (void)snprintf(digits, DIGITS_BYTES, "%" PRId64, number);
        return kv_string_of(kv_slice_str(digits));
    }
    return record->type == KV_MACHINE_TYPE_STRING ? kv_string_open(store, record)
                                                  : (struct kv_string){0};
}

static bool is_before(struct kv_store *store,
                      const Kv__Range *range,
                      const struct kv_record *a,
                      const struct kv_record *b)
{
    char digits[2][DIGITS_BYTES];
    const struct kv_string values[] = {value_of(store, a, digits[0]),
                                       value_of(store, b, digits[1])};
    int64_t sign;

    switch (range->order_by) {
    case KV__RANGE_ORDER__ORDER_VERSION:
        sign = (int64_t)a->version - (int64_t)b->version;
        break;
    case KV__RANGE_ORDER__ORDER_CREATE:
        sign = a->create_revision - b->create_revision;
        break;
    case KV__RANGE_ORDER__ORDER_MOD:
        sign = a->mod_revision - b->mod_revision;
        break;
    default:
        sign = kv_string_compare(store, &values[0], &values[1]);
        break;
    }
    return sign == 0 ? kv_slice_compare(kv_record_key(a), kv_record_key(b)) < 0
                     : (sign > 0) == (range->descending != 0);
}

static bool is_within(int64_t revision, int64_t min, int64_t max)
{
    return revision >= min && (max == 0 || revision <= max);
}

/* Returns the first record after `last` that passes the filters, or NULL. */
static const struct kv_record *
next_after(const struct listing *listing, const Kv__Range *range, const struct kv_record *last)
{
    const struct kv_record *next = NULL;

    for (size_t i = 0; i < listing->n; i++) {
        const struct kv_record *record = listing->records[i];

        if (is_within(record->mod_revision, range->min_mod_revision, range->max_mod_revision) &&
            is_within(
                record->create_revision, range->min_create_revision, range->max_create_revision) &&
            (!last || is_before(listing->store, range, last, record)) &&
            (!next || is_before(listing->store, range, record, next))) {
            next = record;
        }
    }
    return next;
}

static bool
is_in_order(const struct listing *listing, const Kv__Range *range, const Kv__RangeResult *result)
{
    const struct kv_record *last = NULL;

    for (size_t i = 0; i < listing->n; i++) {
        if (kv_slice_equal(kv_record_key(listing->records[i]), kv_slice_of_proto(range->cursor))) {
            last = listing->records[i];
        }
    }
    for (size_t i = 0; i < result->n_kvs; i++) {
        last = next_after(listing, range, last);
        if (!last || !kv_slice_equal(kv_record_key(last), kv_slice_of_proto(result->kvs[i]->key))) {
            return false;
        }
    }
    return (range->limit == 0 || result->n_kvs <= range->limit) &&
           (next_after(listing, range, last) != NULL) == (result->more != 0);
}

static const char *
judge_range(const struct kv_machine *machine, const Kv__Range *range, const Kv__RangeResult *result)
{
    const bool is_ordered = range->order_by != KV__RANGE_ORDER__ORDER_KEY && !range->count_only;
    const char *objection = NULL;
    struct listing listing;

    if (!is_ordered && !range->with_total) {
        return NULL;
    }
    listing = list(machine, range->range, result->revision);
    if (range->with_total && listing.n > result->count &&
        result->revision < machine->store.revision) {
        KV_REACHED("total-of-the-past");
    }
    if (result->total != (range->with_total ? listing.n : 0)) {
        objection = "its total is not the number of keys";
    } else if (is_ordered && !is_in_order(&listing, range, result)) {
        objection = "its keys are not the first in their order";
    }
    free(listing.records);
    return objection;
}

static const char *judge_digest(const struct kv_machine *machine,
                                const Kv__Digest *digest,
                                const Kv__DigestResult *result)
{
    const struct listing listing = list(machine, digest->range, result->revision);
    uint64_t hash = 0;

    for (size_t i = 0; i < listing.n; i++) {
        hash += kv_record_hash(listing.records[i]);
    }
    free(listing.records);
    return result->keys == listing.n && result->hash == hash ? NULL : "it is not that of the keys";
}

static const char *
judge_count(const struct kv_machine *machine, const Kv__Count *count, uint64_t answer)
{
    const struct listing listing = list(
        machine, count->range, count->at_revision ? count->at_revision : machine->store.revision);

    free(listing.records);
    return answer == listing.n ? NULL : "it is not the number of keys in its slots";
}

const char *ranges_objection(const struct kv_machine *machine,
                             const Kv__Request *request,
                             const Kv__Reply *reply)
{
    switch (reply->result_case) {
    case KV__REPLY__RESULT_RANGE:
        return judge_range(machine, request->range, reply->range);
    case KV__REPLY__RESULT_COUNT:
        return machine->store.shards ? judge_count(machine, request->count, reply->count->count)
                                     : NULL;
    case KV__REPLY__RESULT_DIGEST:
        return judge_digest(machine, request->digest, reply->digest);
    default:
        return NULL;
    }
}

size_t ranges_count_busy(const struct kv_machine *machine)
{
    const struct kv_patterns *patterns = &machine->store.past.patterns;
    size_t n = 0;

    for (size_t i = 0; i < patterns->n; i++) {
        n += patterns->all[i].state != KV_PATTERN_ENDED;
    }
    return n;
}

bool ranges_are_all_quiet_kept(struct kv_machine *machine)
{
    struct kv_store *store = &machine->store;
    const struct kv_machine_history *log = &store->history;
    const uint64_t budget = store->past.short_bytes_min;
    uint64_t bytes = kv_store_quiet_bytes(store);

    for (uint64_t at = kv_history_find(log, log->base_revision + 1);
         at < kv_history_end_sequence(log) && bytes <= budget;
         at++) {
        const struct kv_record *event = kv_history_peek(log, at);
        const struct kv_record *older = kv_record_older(event, &store->copies);

        if (event->is_element ? event->is_short : kv_past_is_quiet(&store->past, event, older)) {
            bytes += kv_archived_cost(event, older);
        }
    }
    return bytes <= budget && budget <= machine->settings.history_bytes &&
           kv_machine_history_room(machine) == UINT64_MAX;
}

/* A key may lose its past early only if a pattern has it. */
static bool is_floor_right(const struct kv_store *store, struct kv_slice key)
{
    const struct kv_key_span span = kv_span_of_key(key);
    const int64_t floor = kv_past_floor(store, &span);

    return floor == kv_store_long_oldest(store) ||
           kv_patterns_have(&store->past.patterns, key, floor);
}

/* `wanted` is NULL for a key that was absent. */
static bool is_past_right(struct kv_store *store,
                          struct kv_slice key,
                          int64_t revision,
                          const Kv__KeyValue *wanted)
{
    const struct kv_key_span span = kv_span_of_key(key);
    const struct kv_record *record;

    if (revision < kv_past_floor(store, &span) || revision >= store->history.oldest_revision) {
        return true;
    }
    KV_REACHED("archive-read");
    record = kv_store_record_at(store, kv_tree_find(&store->tree, key), revision);
    if (!record || !wanted) {
        return !record && !wanted;
    }
    return record->mod_revision == wanted->mod_revision &&
           record->version == (uint64_t)wanted->version && record->type == (unsigned)wanted->type &&
           (record->type != KV_MACHINE_TYPE_STRING || record->is_large ||
            kv_slice_equal(kv_record_value(record), kv_slice_of_proto(wanted->value)));
}

const char *
ranges_archive_objection(struct kv_machine *machine, const struct truth *truth, uint64_t salt)
{
    struct kv_store *store = &machine->store;

    for (uint64_t i = 0; i < 4 && truth->n_events > 0 && kv_archive_is_used(&store->past.archive);
         i++) {
        const struct true_event *event = &truth->events[(4 * salt + i) * 7919 % truth->n_events];

        kv_store_start_command(store, UINT64_MAX);
        if (!is_past_right(store, event->key, event->revision, event->after) ||
            !is_past_right(store, event->key, event->revision - 1, event->before)) {
            return "the archive has another version than the key had then";
        }
        if (!is_floor_right(store, event->key)) {
            return "a quiet key has lost its past";
        }
    }
    return NULL;
}

struct pieces {
    uint64_t hash, keys;
};

static void on_piece(void *arg, Kv__RangeResult *result, int64_t revision)
{
    struct pieces *pieces = arg;

    (void)revision;
    pieces->hash = history_hash_pairs(pieces->hash, result);
    pieces->keys += result->n_kvs;
}

static bool
is_stream_right(struct kv_machine *machine, const struct history_call *call, const Kv__Range *range)
{
    struct kv_range_stream *stream = calloc(1, sizeof *stream);
    struct pieces pieces = {0};
    struct kv_error error;
    int status;

    KV_ASSERT(stream);
    do {
        status =
            kv_machine_range_piece(machine, range, stream, PIECE_BYTES, on_piece, &pieces, &error);
    } while (status == 1);
    free(stream);
    return status == 0 && pieces.hash == call->stream_hash && pieces.keys == call->stream_keys;
}

/* After a cancelled move, a stream may ask for a revision at which its slot was fenced. */
static bool is_right_without_fence(struct kv_machine *machine,
                                   const struct history_call *call,
                                   const Kv__Range *range)
{
    const struct kv_shard_table *table = machine->store.shards->table;
    struct kv_shard_table *unfenced = kv_shard_table_copy(table);
    bool is_right;

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (table->states[slot] == KV__SLOT_STATE__SLOT_FENCED) {
            unfenced->states[slot] = KV__SLOT_STATE__SLOT_OWNED;
        }
    }
    kv_shard_table_seal(unfenced);
    machine->store.shards->table = unfenced;
    is_right = is_stream_right(machine, call, range);
    machine->store.shards->table = table;
    kv_shard_table_release(unfenced);
    return is_right;
}

bool ranges_explain_stream(struct kv_machine *machine,
                           const struct history_call *call,
                           const Kv__Range *range)
{
    return is_stream_right(machine, call, range) ||
           (range->at_revision != 0 && machine->store.shards &&
            is_right_without_fence(machine, call, range));
}

static void adopt_uses(Kv__Reply *reply, const Kv__Reply *told)
{
    if (reply->result_case != told->result_case) {
        return;
    }
    if (reply->result_case == KV__REPLY__RESULT_RANGE && reply->range->use && told->range->use) {
        reply->range->use->idle_ms = told->range->use->idle_ms;
        reply->range->use->frequency = told->range->use->frequency;
    } else if (reply->result_case == KV__REPLY__RESULT_TXN) {
        for (size_t i = 0; i < reply->txn->n_replies && i < told->txn->n_replies; i++) {
            adopt_uses(reply->txn->replies[i], told->txn->replies[i]);
        }
    }
}

void ranges_adopt_uses(Kv__Reply *reply, const struct history_call *call)
{
    Kv__Reply *told = kv__reply__unpack(NULL, call->reply.size, call->reply.data);

    if (told) {
        adopt_uses(reply, told);
        kv__reply__free_unpacked(told, NULL);
    }
}
