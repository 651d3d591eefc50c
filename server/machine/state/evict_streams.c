/* An eviction puts all streams with a valid head into a heap. It takes a *run* of records from the
 * first stream, until another stream has an older record, and then orders the heap again. Each
 * choice depends on the state alone.
 *
 * Invariants:
 * - The streams keep an eighth of the data limit together.
 * - The horizon in a stream's head is its last dropped record, so readers learn of each loss.
 * - No record of the running command is dropped, and the tombstones fit its allowance. */
#include "server/machine/state/evict_streams.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/dynamodb/stream_keys.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/heap.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/shards/shards.h"
#include "server/machine/types/stream.h"

#include <stdlib.h>
#include <string.h>

/* These change only with a version of the machine. */
enum {
    KEPT_SHARE = 8, /* of the data limit */
    /* An eviction looks at all streams, so it also frees this much for the next writes. */
    AHEAD_SHARE = 256,
    AHEAD_BYTES_MAX = 256 * KV_KIB,
    /* The weight of a record is at most its cost, and at least its cost less so many bytes. */
    UNWEIGHED_BYTES = 83,
};

/* The order of the heap: garbage, the records of deleted tables by age, the others by age. */
#define ORDER_OF_GARBAGE 0
#define ORDER_OF_TABLES (INT64_C(1) << 62)

/* The keys of one stream. */
struct names {
    uint8_t bytes[KV_DYNAMO_STREAM_KEY_BYTES_MAX];
    size_t size;
};

struct eviction {
    struct kv_machine *machine;
    struct kv_heap heap;   /* an item's number is its place in store.table_streams */
    uint64_t wanted_bytes; /* still to be freed */
    uint64_t spare_bytes;  /* that the streams have above their eighth */
};

/* ---------------------------------------------------------------- the streams */

static void read_names(const struct kv_store *store, uint64_t place, struct names *ret_names)
{
    const struct kv_slice key = kv_record_key(kv_tree_nth(&store->table_streams, place));

    memcpy(ret_names->bytes, key.data, key.size);
    ret_names->size = key.size;
}

/* Returns the key of the head ('m') or of the records ('r'), valid until the next call. */
static struct kv_slice key_of(struct names *names, char kind)
{
    names->bytes[names->size - 1] = (uint8_t)kind;
    return kv_slice_of(names->bytes, names->size);
}

/* NULL: the key is absent, of a slot that is not served, or of another type. */
static const struct kv_record *
find(const struct kv_store *store, struct kv_slice key, enum kv_machine_type type)
{
    const struct kv_record *record = kv_store_peek(store, key);

    return record && record->type == type && !kv_shards_hide(store->shards, key) ? record : NULL;
}

static const struct kv_record *find_head(const struct kv_store *store, struct names *names)
{
    const struct kv_record *head = find(store, key_of(names, 'm'), KV_MACHINE_TYPE_STRING);

    return head && !head->is_large && head->value_size > KV_DYNAMO_HEAD_NAMES_AT &&
                   head->value_size <= KV_DYNAMO_STREAM_KEY_BYTES_MAX
               ? head
               : NULL;
}

/* A definition that is newer than a closed stream belongs to another table of the same name. */
static bool
is_of_deleted_table(const struct kv_store *store, struct names names, const struct kv_record *head)
{
    const struct kv_record *definition;

    if (kv_get_u64_be(kv_record_value(head).data + KV_DYNAMO_HEAD_CLOSED_AT) == 0) {
        return false;
    }
    names.size -= KV_DYNAMO_STREAM_SUFFIX_BYTES - 1;
    definition = kv_store_peek(store, key_of(&names, 'd'));
    return !definition || definition->create_revision > head->create_revision;
}

static int64_t order_of(const struct kv_machine_stream *stream, bool is_deleted)
{
    const uint64_t age = 1 + kv_min_u64(stream->head.first_id.ms, ORDER_OF_TABLES - 2);

    return stream->has_garbage ? ORDER_OF_GARBAGE
                               : (is_deleted ? 0 : ORDER_OF_TABLES) + (int64_t)age;
}

static void
open_records(struct kv_store *store, struct names *names, struct kv_machine_stream *ret_stream)
{
    struct kv_refusal unused;
    const int status = kv_streams_open(store, key_of(names, 'r'), 0, &unused, ret_stream);

    KV_ASSERT(status == 0 && kv_streams_exists(ret_stream));
}

/* Adds a stream to the heap, unless it has no valid head. Returns the bytes that it has added. */
static uint64_t enlist(struct eviction *eviction, uint64_t place, struct kv_heap_item *item)
{
    struct kv_store *store = &eviction->machine->store;
    struct kv_machine_stream stream;
    const struct kv_record *head;
    struct names names;
    bool is_deleted;

    read_names(store, place, &names);
    head = find_head(store, &names);
    if (!head || !find(store, key_of(&names, 'r'), KV_MACHINE_TYPE_STREAM)) {
        return 0;
    }
    is_deleted = is_of_deleted_table(store, names, head);
    open_records(store, &names, &stream);
    *item = (struct kv_heap_item){.deadline_ms = order_of(&stream, is_deleted), .number = place};
    kv_heap_add(&eviction->heap, item);
    return kv_machine_key_bytes(eviction->machine, stream.collection.record);
}

/* ---------------------------------------------------------------- dropping */

static void move_horizon(struct kv_store *store, struct names *names, struct kv_streams_id horizon)
{
    const struct kv_record *head = find_head(store, names);
    const struct kv_life life = kv_record_life(head);
    struct kv_record *next = kv_store_begin_copy(store, head, kv_record_key(head), &life);
    uint8_t *value = next->bytes + names->size;

    kv_put_u64_be(value + KV_DYNAMO_HEAD_HORIZON_MS_AT, horizon.ms);
    kv_put_u64_be(value + KV_DYNAMO_HEAD_HORIZON_SEQUENCE_AT, horizon.sequence);
    value[KV_DYNAMO_HEAD_VIEW_AT] |= KV_DYNAMO_HEAD_EVICTED;
    kv_store_commit(store, next);
}

/* Drops one run, whose records have an order up to `last_order`. The exact weight is known only
 * after the commit, so the run counts with its bounds. Returns the last dropped id, or 0-0. */
static struct kv_streams_id drop_run(const struct eviction *eviction,
                                     struct kv_machine_stream *stream,
                                     bool is_deleted,
                                     int64_t last_order)
{
    struct kv_store *store = &eviction->machine->store;
    const size_t mark = kv_copies_mark(&store->copies);
    const struct kv_large before = stream->collection.large;
    struct kv_streams_id dropped = KV_STREAMS_ID_MIN;
    uint64_t most_bytes = 0, least_bytes = 0;

    while (least_bytes < eviction->wanted_bytes && order_of(stream, is_deleted) <= last_order &&
           kv_held_bytes(&store->held) < store->held.max_bytes) {
        if (!stream->has_garbage) {
            const struct kv_record *oldest = kv_streams_find(stream, stream->head.first_id);

            if (!oldest || oldest->mod_revision > store->revision ||
                most_bytes + kv_record_cost(oldest) > eviction->spare_bytes) {
                break;
            }
            dropped = stream->head.first_id;
            kv_streams_trim(stream, 1);
        }
        (void)kv_streams_sweep(stream, 1);
        most_bytes = before.bytes - stream->collection.large.bytes;
        least_bytes = most_bytes -
                      kv_min_u64(most_bytes,
                                 (before.count - stream->collection.large.count) * UNWEIGHED_BYTES);
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    return dropped;
}

/* Takes a run from the first stream of the heap. A stream that gives nothing leaves the heap. */
static void evict_from_first(struct eviction *eviction)
{
    struct kv_machine *machine = eviction->machine;
    struct kv_store *store = &machine->store;
    struct kv_heap_item *item = kv_heap_first(&eviction->heap);
    const uint64_t live_bytes = kv_machine_live_bytes(machine);
    const struct kv_heap_item *rival;
    struct kv_machine_stream stream;
    struct kv_streams_id dropped;
    struct names names;
    uint64_t freed_bytes;
    bool is_deleted;

    kv_heap_remove(&eviction->heap, item);
    rival = kv_heap_first(&eviction->heap);
    read_names(store, item->number, &names);
    is_deleted = is_of_deleted_table(store, names, find_head(store, &names));
    open_records(store, &names, &stream);
    dropped = drop_run(eviction, &stream, is_deleted, rival ? rival->deadline_ms : INT64_MAX);
    if (!stream.collection.changed) {
        return;
    }
    kv_changes_name_rest(machine);
    kv_streams_commit(&stream, machine->cluster_time_ms);
    kv_changes_name_removal(machine, 't', "xtrim");
    if (!kv_streams_id_is_zero(dropped)) {
        KV_REACHED("evicted-stream-records");
        move_horizon(store, &names, dropped);
        kv_changes_name_rest(machine);
    }
    freed_bytes = live_bytes - kv_min_u64(live_bytes, kv_machine_live_bytes(machine));
    eviction->wanted_bytes -= kv_min_u64(eviction->wanted_bytes, freed_bytes);
    eviction->spare_bytes -= kv_min_u64(eviction->spare_bytes, freed_bytes);
    item->deadline_ms = order_of(&stream, is_deleted);
    kv_heap_add(&eviction->heap, item);
}

static uint64_t above_kept(const struct kv_machine *machine, uint64_t bytes)
{
    return bytes - kv_min_u64(bytes, kv_settings_data_limit(&machine->settings) / KEPT_SHARE);
}

uint64_t kv_machine_evictable_stream_bytes(const struct kv_machine *machine)
{
    return machine->settings.stream_eviction != 0
               ? above_kept(machine, machine->store.table_stream_bytes)
               : 0;
}

static void evict(struct kv_machine *machine, uint64_t needed_bytes)
{
    struct kv_store *store = &machine->store;
    const uint64_t n = kv_tree_count(&store->table_streams);
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_heap_item *items = kv_machine_alloc(n * sizeof *items);
    struct eviction eviction = {.machine = machine};
    uint64_t bytes = 0;

    for (uint64_t place = 0; place < n; place++) {
        bytes += enlist(&eviction, place, &items[place]);
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    eviction.spare_bytes = above_kept(machine, bytes);
    if (eviction.spare_bytes >= needed_bytes) {
        eviction.wanted_bytes = needed_bytes + kv_min_u64(limit / AHEAD_SHARE, AHEAD_BYTES_MAX);
    }
    while (eviction.wanted_bytes > 0 && kv_heap_first(&eviction.heap)) {
        evict_from_first(&eviction);
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    kv_heap_deinit(&eviction.heap);
    free(items);
}

void kv_machine_evict_streams(struct kv_machine *machine, uint64_t needed_bytes)
{
    struct kv_store *store = &machine->store;
    const enum kv_writer writer = store->writer;
    const bool is_checked = store->cover.is_checked;
    const uint64_t deleted_bytes = store->past.deleted_bytes;

    if (needed_bytes == 0 || kv_machine_evictable_stream_bytes(machine) < needed_bytes) {
        return;
    }
    /* The command needs no right to the streams, and must not make them keys of a Redis client. */
    store->cover.is_checked = false;
    store->writer = KV_WRITER_SHORT;
    evict(machine, needed_bytes);
    store->cover.is_checked = is_checked;
    store->writer = writer;
    store->past.deleted_bytes = deleted_bytes;
}
