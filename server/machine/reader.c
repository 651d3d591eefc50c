#include "server/machine/reader.h"

#include "common/assert.h"
#include "server/machine/commands/cluster/access.h"
#include "server/machine/commands/command.h"
#include "server/machine/script/engine.h"
#include "server/machine/store/shards/shards.h"

#include <stdlib.h>
#include <string.h>

struct kv_machine_reader {
    struct kv_machine machine; /* only what a read looks at */
    struct kv_tree_pin tree;
    struct kv_tree_pin elements;
    struct kv_tree_pin scores;
    struct kv_tree_pin archive;
    struct kv_tree_pin leases; /* for their deadlines: a read may ask for a ttl */
    struct kv_tree_pin subscribers;
    struct kv_shards shards;
    uint64_t work; /* of a user with a rate; the core reports it when the reader is closed */
    struct kv_string string; /* that is open */
    size_t string_offset;    /* of its next byte */
};

/* None of these may be an operation of a transaction, except the range. A reader has no uses of
 * keys, so there it answers 0. */
bool kv_machine_reader_can(const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_LEASE_INFO:
    case KV__REQUEST__COMMAND_LEASE_LIST:
    case KV__REQUEST__COMMAND_TOPIC_LIST:
    case KV__REQUEST__COMMAND_WHO_AM_I:
    case KV__REQUEST__COMMAND_USER_SET:
    case KV__REQUEST__COMMAND_USER_LIST:
    case KV__REQUEST__COMMAND_ROLE_LIST:
    case KV__REQUEST__COMMAND_QUOTA_LIST:
    case KV__REQUEST__COMMAND_PROTECT_LIST:
    case KV__REQUEST__COMMAND_SHARD_GET:
    case KV__REQUEST__COMMAND_MOVE_READ:
    case KV__REQUEST__COMMAND_REVISION_AT:
        return false;
    case KV__REQUEST__COMMAND_RANGE:
        return !request->range->with_use;
    default:
        return true;
    }
}

/* Returns what kv_history_read_after() and the floors need. */
static struct kv_machine_history view_of(const struct kv_machine_history *history)
{
    return (struct kv_machine_history){.first = history->first,
                                       .first_at = history->first_at,
                                       .chunk_bits = history->chunk_bits,
                                       .n_events = history->n_events,
                                       .oldest_revision = history->oldest_revision,
                                       .base_revision = history->base_revision};
}

static void keep_work(void *arg, uint64_t identity, uint64_t work, bool is_write)
{
    (void)identity;
    (void)is_write;
    ((struct kv_machine_reader *)arg)->work += work;
}

int kv_machine_reader_open(struct kv_machine *machine,
                           uint64_t identity,
                           struct kv_machine_reader **ret_reader)
{
    struct kv_machine_reader *reader = calloc(1, sizeof *reader);
    const struct kv_store *store = &machine->store;
    struct kv_zones zones = {0};
    struct kv_patterns patterns;

    if (!reader || kv_zones_copy(&store->past.zones, &zones) != 0 ||
        kv_patterns_copy(&store->past.patterns, &patterns) != 0) {
        kv_zones_deinit(&zones);
        free(reader);
        return KV_NO_MEMORY;
    }
    kv_tree_pin(&machine->store.past.archive.index, &reader->archive, NULL);
    kv_tree_pin(&machine->store.tree, &reader->tree, &reader->machine.store.copies);
    kv_tree_pin(&machine->store.elements, &reader->elements, &reader->machine.store.copies);
    kv_tree_pin(&machine->store.scores, &reader->scores, &reader->machine.store.copies);
    kv_tree_pin(&machine->leases.by_id, &reader->leases, NULL);
    reader->machine.leases.by_id = reader->leases.view;
    kv_tree_pin(&machine->subscribers.records, &reader->subscribers, NULL);
    reader->machine.subscribers.records = reader->subscribers.view;
    reader->machine.scripts = kv_scripts_hold(machine->scripts);
    reader->machine.engine = machine->readers_engine;
    machine->readers_engine = NULL;
    reader->machine.script_observer = machine->script_observer;
    reader->machine.settings = machine->settings;
    reader->machine.cluster_time_ms = machine->cluster_time_ms;
    /* As many as a request can use: the next reader chooses anew. */
    reader->machine.random_reads = machine->random_reads;
    machine->random_reads += KV_LONG_TXN_OPERATIONS_MAX;
    reader->machine.operation = machine->operation;
    reader->machine.store = (struct kv_store){
        .tree = reader->tree.view,
        .elements = reader->elements.view,
        .scores = reader->scores.view,
        .history = view_of(&store->history),
        .past = {.has_classes = store->past.has_classes,
                 .archive = {view_of(&store->past.archive.events), reader->archive.view},
                 .zones = zones,
                 .patterns = patterns},
        .revision = store->revision,
        .empty_revision = store->empty_revision,
        .state_hash = store->state_hash,
    };
    if (store->shards) {
        reader->shards.table = kv_shard_table_hold(store->shards->table);
        memcpy(reader->shards.by_state, store->shards->by_state, sizeof reader->shards.by_state);
        reader->machine.store.shards = &reader->shards;
    }
    kv_arena_init(&reader->machine.store.arena, KV_REPLY_MEMORY_BYTES_MAX);
    kv_caller_open(machine, identity, &reader->machine.caller);
    kv_machine_on_work(&reader->machine, keep_work, reader);
    *ret_reader = reader;
    return 0;
}

static void copy_dates(const struct kv_machine_history *from, struct kv_machine_history *to)
{
    to->entry_unix_ms = from->entry_unix_ms;
    to->marks = from->n_marks > 0 ? malloc(from->n_marks * sizeof *to->marks) : NULL;
    if (to->marks) {
        kv_history_copy_marks(from, to->marks);
        to->n_marks = to->marks_capacity = from->n_marks;
    } else if (from->n_marks > 0) {
        to->entry_unix_ms = 0;
    }
}

void kv_machine_reader_add_dates(const struct kv_machine *machine, struct kv_machine_reader *reader)
{
    copy_dates(&machine->store.history, &reader->machine.store.history);
    copy_dates(&machine->store.past.archive.events, &reader->machine.store.past.archive.events);
}

void kv_machine_reader_widen(struct kv_machine_reader *reader)
{
    reader->machine.narrow_elements = reader->machine.settings.work_elements;
    if (reader->machine.narrow_elements < KV_WHOLE_ELEMENTS_MAX) {
        reader->machine.settings.work_elements = KV_WHOLE_ELEMENTS_MAX;
    }
    reader->machine.settings.reply_bytes = KV_WHOLE_BYTES_MAX;
    kv_arena_init(&reader->machine.store.arena,
                  KV_REPLY_MEMORY_BYTES_MAX * (KV_WHOLE_BYTES_MAX / KV_REPLY_BYTES_DEFAULT));
}

void kv_machine_reader_lift_reply_limit(struct kv_machine_reader *reader)
{
    KV_ASSERT(reader->machine.narrow_elements > 0);
    reader->machine.settings.reply_bytes = INT64_MAX;
}

void kv_machine_reader_grant(struct kv_machine_reader *reader, uint64_t bytes)
{
    kv_allowance_grant(&reader->machine, bytes);
}

bool kv_machine_reader_lacks_memory(const struct kv_machine_reader *reader)
{
    return reader->machine.store.held.was_exceeded;
}

bool kv_machine_reader_uses_grant(const struct kv_machine_reader *reader)
{
    return kv_held_bytes(&reader->machine.store.held) >
           kv_allowance_bytes(&reader->machine.settings);
}

void kv_machine_reader_set_time(struct kv_machine_reader *reader, int64_t now_ms)
{
    kv_machine_set_read_time(&reader->machine, now_ms);
}

void kv_machine_reader_stop(struct kv_machine_reader *reader)
{
    reader->machine.store.work_max = 0;
}

void kv_machine_reader_close(struct kv_machine *machine, struct kv_machine_reader *reader)
{
    if (!reader) {
        return;
    }
    kv_past_keep_lowest(&machine->store.past, reader->machine.store.past.needed_revision);
    kv_zones_deinit(&reader->machine.store.past.zones);
    kv_patterns_deinit(&reader->machine.store.past.patterns);
    free(reader->machine.store.history.marks);
    free(reader->machine.store.past.archive.events.marks);
    kv_tree_unpin(&machine->store.past.archive.index, &reader->archive);
    kv_tree_unpin(&machine->store.tree, &reader->tree);
    kv_tree_unpin(&machine->store.elements, &reader->elements);
    kv_tree_unpin(&machine->store.scores, &reader->scores);
    kv_tree_unpin(&machine->leases.by_id, &reader->leases);
    kv_tree_unpin(&machine->subscribers.records, &reader->subscribers);
    kv_scripts_release(reader->machine.scripts);
    kv_shard_table_release(reader->shards.table);
    kv_script_engine_close(machine->readers_engine);
    machine->readers_engine = reader->machine.engine;
    if (reader->work > 0 && machine->on_work) {
        machine->on_work(
            machine->on_work_arg, reader->machine.caller.identity, reader->work, false);
    }
    kv_caller_close(&reader->machine.caller);
    kv_arena_deinit(&reader->machine.store.arena);
    kv_copies_deinit(&reader->machine.store.copies);
    free(reader->machine.records);
    free(reader);
}

struct kv_machine *kv_machine_reader_machine(struct kv_machine_reader *reader)
{
    return &reader->machine;
}

void kv_machine_reader_read_page(struct kv_machine_reader *reader,
                                 const Kv__Request *request,
                                 kv_machine_reply_fn fn,
                                 void *arg)
{
    KV_ASSERT(kv_machine_reader_can(request));
    (void)kv_machine_answer(&reader->machine, request, KV_COMMAND_READ, fn, arg);
}

void kv_machine_reader_read(struct kv_machine_reader *reader,
                            const Kv__Request *request,
                            kv_machine_reply_fn fn,
                            void *arg)
{
    kv_machine_reader_read_page(reader, request, fn, arg);
    /* Freeing much takes time, which is not to be the core's. */
    kv_arena_deinit(&reader->machine.store.arena);
    kv_copies_deinit(&reader->machine.store.copies);
}

struct kv_reader_memory kv_machine_reader_memory(const struct kv_machine_reader *reader)
{
    const struct kv_store *store = &reader->machine.store;

    return (struct kv_reader_memory){kv_copies_mark(&store->copies),
                                     store->arena.used_bytes + store->held.script_bytes};
}

void kv_machine_reader_clamp(struct kv_machine_reader *reader,
                             struct kv_slice key,
                             int64_t first,
                             int64_t last,
                             uint64_t ret_range[2])
{
    const struct kv_record *record = kv_store_peek(&reader->machine.store, key);

    kv_clamp_range(
        record ? kv_record_elements(record) : 0, first, last, &ret_range[0], &ret_range[1]);
}

void kv_machine_reader_leave_out_strings(struct kv_machine_reader *reader)
{
    reader->machine.leaves_out_strings = true;
}

uint64_t kv_machine_reader_left_out_bytes(const struct kv_machine_reader *reader)
{
    return reader->machine.left_out_bytes;
}

size_t kv_machine_reader_open_string(struct kv_machine_reader *reader,
                                     struct kv_slice key,
                                     int64_t first,
                                     int64_t last)
{
    struct kv_store *store = &reader->machine.store;
    const struct kv_record *record =
        reader->machine.left_out_bytes > 0 ? kv_store_peek(store, key) : NULL;
    uint64_t from, to;

    if (!record || !kv_record_is_paged(record)) {
        return 0;
    }
    reader->string = kv_string_open(store, record);
    kv_clamp_range(reader->string.size, first, last, &from, &to);
    reader->string_offset = from;
    return to - from;
}

void kv_machine_reader_copy_string(struct kv_machine_reader *reader, size_t size, uint8_t *to)
{
    kv_string_copy(&reader->machine.store, &reader->string, reader->string_offset, size, to);
    reader->string_offset += size;
}
