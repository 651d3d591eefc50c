/* The export is a sequence of steps. A step writes a bounded part of the file, and chooses the next
 * step. Between two steps only cursors and the record of the present key are kept. */
#include "server/machine/rdb_export.h"

#include "common/format.h"
#include "common/math/min_max.h"
#include "common/text/number.h"
#include "proto/keyspace.h"
#include "server/machine/commands/types/stream.h"
#include "server/machine/script/portable.h"
#include "server/machine/store/shards/filter.h"
#include "server/machine/store/zset_index.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    PIECE_BYTES = 256 * KV_KIB,
    PIECE_STEPS = KV_READ_SLICE_STEPS,
    STRING_STEP_BYTES = 32 * KV_KIB,
    REFUSED_NAMES_BYTES = 256,
};

/* What a file may lack. */
enum loss {
    FIELD_TTLS,
    ACTIVE_TIMES,
    OLDER_FORMS,
    JSON_TYPES,
    LEASES,
    FLAGS,
    LIMITERS,
    RESERVED_KEYS,
    FENCED_KEYS,
    LIBRARIES,
    LOSSES
};

static const char *const loss_names[LOSSES] = {
    [FIELD_TTLS] = "TTLs of hash fields",
    [ACTIVE_TIMES] = "active times of stream consumers",
    [OLDER_FORMS] = "the form in which older servers read stream strings of 16378 or 2097146 bytes",
    [JSON_TYPES] = "the type of JSON documents, which are strings unless the target has +json",
    [LEASES] = "leases of keys, which get the remaining time as their TTL",
    [FLAGS] = "Memcached flags of keys",
    [LIMITERS] = "rate limiters",
    [RESERVED_KEYS] = "keys of no database",
    [FENCED_KEYS] = "keys of fenced slots, which another shard takes over",
    [LIBRARIES] = "function libraries that the target would refuse",
};

struct kv_rdb_export {
    struct kv_rdb_export_options options;
    struct kv_rdb_export_report report;
    uint64_t losses[LOSSES];
    struct kv_rdb_writer writer;
    struct kv_machine *machine;
    int64_t epoch_ms; /* the Unix time at cluster time 0 */
    void (*step)(struct kv_rdb_export *rdb);
    size_t n_steps; /* of the present piece */

    size_t library;                          /* the place of the next one */
    char refused_names[REFUSED_NAMES_BYTES]; /* of the first libraries that are left out */
    struct kv_slot_filter served;
    struct kv_tree_cursor keys;

    /* The present key. */
    const struct kv_record *record;
    size_t copies_mark; /* after its copy */
    struct kv_rdb_key key;
    uint64_t at; /* the offset in a string or an inline collection; the nodes of a stream so far */
    struct kv_string string;
    bool is_document;
    struct kv_collection collection;
    struct kv_element_cursor elements;
    struct kv_machine_stream stream;
    struct kv_machine_group group; /* its name is valid for one step only */
    struct kv_streams_walk entries, groups, consumers, pending;
};

static void put_key(struct kv_rdb_export *rdb);

static uint64_t unix_ms(const struct kv_rdb_export *rdb, int64_t cluster_time_ms)
{
    return kv_min_u64((uint64_t)rdb->epoch_ms + (uint64_t)cluster_time_ms, INT64_MAX);
}

/* Converts the expiry of a field; 0: none. */
static uint64_t field_until_ms(const struct kv_rdb_export *rdb, int64_t cluster_time_ms)
{
    return cluster_time_ms ? kv_min_u64(unix_ms(rdb, cluster_time_ms), KV_RDB_FIELD_UNTIL_MS_MAX)
                           : 0;
}

static void put_head(struct kv_rdb_export *rdb, struct kv_rdb_head head)
{
    kv_rdb_put_key(&rdb->writer, &rdb->key, &head);
    rdb->report.n_keys++;
}

/* ---------------------------------------------------------------- strings */

static void put_counter(struct kv_rdb_export *rdb)
{
    const int64_t counter = (int64_t)kv_get_u64(kv_record_value(rdb->record).data);
    char digits[KV_INT64_DIGITS_MAX];
    const size_t size = kv_int64_format(counter, digits);
    uint8_t *room;

    put_head(rdb, (struct kv_rdb_head){.type = KV__TYPE__TYPE_STRING, .count = size});
    room = kv_rdb_put_room(&rdb->writer, size);
    if (room) {
        memcpy(room, digits, size);
    }
}

static void put_bytes(struct kv_rdb_export *rdb)
{
    const size_t size = kv_min_size(rdb->string.size - rdb->at, STRING_STEP_BYTES);
    uint8_t *room = kv_rdb_put_room(&rdb->writer, size);

    if (room) {
        kv_string_copy(&rdb->machine->store, &rdb->string, rdb->at, size, room);
    }
    rdb->at += size;
    rdb->step = rdb->at < rdb->string.size ? put_bytes : put_key;
    if (rdb->is_document && rdb->step == put_key) {
        kv_rdb_end_document(&rdb->writer);
    }
}

/* The mark proves nothing: APPEND keeps it. */
static bool holds_document(const struct kv_rdb_export *rdb)
{
    const struct kv_string *string = &rdb->string;
    uint8_t *copy;

    if (string->size > KV_VALUE_BYTES_MAX) {
        return false;
    }
    if (!kv_string_is_paged(string)) {
        return kv_rdb_is_document(kv_slice_of(string->flat, string->size));
    }
    copy = kv_store_alloc(&rdb->machine->store, string->size);
    kv_string_copy(&rdb->machine->store, string, 0, string->size, copy);
    return kv_rdb_is_document(kv_slice_of(copy, string->size));
}

static void begin_string(struct kv_rdb_export *rdb)
{
    const bool is_marked = kv_record_life(rdb->record).flags == KV_JSON_MARK;

    rdb->string = kv_string_open(&rdb->machine->store, rdb->record);
    rdb->at = 0;
    rdb->is_document = is_marked && rdb->options.has_json && holds_document(rdb);
    rdb->losses[JSON_TYPES] += is_marked && !rdb->options.has_json;
    put_head(rdb,
             (struct kv_rdb_head){.type = KV__TYPE__TYPE_STRING,
                                  .count = rdb->string.size,
                                  .is_document = rdb->is_document});
    put_bytes(rdb);
}

/* ---------------------------------------------------------------- hashes, lists and sets */

/* False: the collection has no further element. */
static bool next_element(struct kv_rdb_export *rdb, struct kv_element *ret_element)
{
    const enum kv_machine_type type = (enum kv_machine_type)rdb->record->type;
    const struct kv_record *element;

    if (!rdb->record->is_large) {
        const struct kv_slice value = kv_record_value(rdb->record);
        const struct kv_packed packed = {.type = type, .data = value.data, .size = value.size};

        rdb->at = kv_packed_get(&packed, rdb->at, ret_element);
        return rdb->at > 0;
    }
    element = kv_element_next(&rdb->elements, NULL);
    if (element) {
        *ret_element = (struct kv_element){
            .name =
                type == KV_MACHINE_TYPE_LIST ? kv_record_value(element) : kv_element_name(element),
            .value = kv_record_value(element),
            .score = type == KV_MACHINE_TYPE_ZSET ? kv_element_score(element) : 0,
            .expires_at_ms = kv_record_life(element).expires_at_ms,
        };
    }
    return element != NULL;
}

static void put_element(struct kv_rdb_export *rdb)
{
    struct kv_rdb_writer *writer = &rdb->writer;
    struct kv_element element = {0};

    if (!next_element(rdb, &element)) {
        rdb->step = put_key;
    } else if (rdb->record->type == KV_MACHINE_TYPE_HASH) {
        rdb->losses[FIELD_TTLS] +=
            element.expires_at_ms && !kv_rdb_target_has_times(writer->target);
        kv_rdb_put_field(
            writer, element.name, element.value, field_until_ms(rdb, element.expires_at_ms));
    } else if (rdb->record->type == KV_MACHINE_TYPE_ZSET) {
        kv_rdb_put_member(writer, element.name, element.score);
    } else {
        kv_rdb_put_string(writer, element.name);
    }
}

static void begin_collection(struct kv_rdb_export *rdb)
{
    const struct kv_record *record = rdb->record;

    if (record->is_large) {
        kv_collection_view(&rdb->machine->store, record, &rdb->collection);
        kv_element_seek(&rdb->collection, kv_slice_of(NULL, 0), &rdb->elements);
    }
    rdb->at = kv_packed_first();
    put_head(rdb,
             (struct kv_rdb_head){
                 .type = (Kv__Type)record->type,
                 .count = kv_record_elements(record),
                 .earliest_ms = field_until_ms(rdb, kv_record_life(record).fields_due_ms),
             });
    rdb->step = put_element;
}

/* ---------------------------------------------------------------- the groups of a stream */

static void put_group(struct kv_rdb_export *rdb);
static void put_consumer(struct kv_rdb_export *rdb);

static void put_owned_id(struct kv_rdb_export *rdb)
{
    const struct kv_record *element = kv_streams_next(&rdb->pending);

    if (element) {
        kv_rdb_put_id(&rdb->writer, kv_reply_id(rdb->machine, kv_streams_id_of_element(element)));
    } else {
        rdb->step = put_consumer;
    }
}

static void put_consumer(struct kv_rdb_export *rdb)
{
    const struct kv_record *element = kv_streams_next(&rdb->consumers);
    struct kv_groups_consumer consumer;

    if (!element) {
        rdb->step = put_group;
        return;
    }
    consumer = kv_groups_consumer_of(element);
    /* A server that finds no active time takes the time at which the consumer was seen. */
    rdb->losses[ACTIVE_TIMES] +=
        consumer.active_ms != consumer.seen_ms && !kv_rdb_target_has_times(rdb->writer.target);
    kv_rdb_put_consumer(&rdb->writer,
                        kv_reply_consumer(rdb->machine, &consumer),
                        kv_groups_count_pending(&rdb->group, &consumer.name));
    kv_groups_walk_pending(&rdb->group, &consumer.name, KV_STREAMS_ID_MIN, &rdb->pending);
    rdb->step = put_owned_id;
}

static void put_pending(struct kv_rdb_export *rdb)
{
    struct kv_groups_pending pending;

    if (kv_groups_next_pending(&rdb->group, &rdb->pending, &pending)) {
        kv_rdb_put_pending(&rdb->writer, kv_reply_pending(rdb->machine, &pending));
        return;
    }
    kv_rdb_put_length(&rdb->writer, kv_groups_count_consumers(&rdb->group));
    kv_groups_walk_consumers(&rdb->group, &rdb->consumers);
    rdb->step = put_consumer;
}

static void put_group(struct kv_rdb_export *rdb)
{
    const struct kv_record *element = kv_streams_next(&rdb->groups);

    if (!element) {
        rdb->step = put_key;
        return;
    }
    rdb->group = kv_groups_of_element(&rdb->stream, element);
    kv_rdb_put_group(&rdb->writer,
                     kv_reply_group(rdb->machine, &rdb->group),
                     kv_groups_count_pending(&rdb->group, NULL));
    kv_groups_walk_pending(&rdb->group, NULL, KV_STREAMS_ID_MIN, &rdb->pending);
    rdb->step = put_pending;
}

/* ---------------------------------------------------------------- the entries of a stream */

static void rewind_entries(struct kv_rdb_export *rdb)
{
    kv_streams_walk_entries(
        &rdb->stream, KV_STREAMS_ID_MIN, KV_STREAMS_ID_MAX, false, &rdb->entries);
}

/* Finds the entries of the next node, and returns their number; 0: there are no more. */
static size_t next_node(struct kv_rdb_export *rdb,
                        const struct kv_record *ret_entries[KV_RDB_NODE_ENTRIES])
{
    size_t n = 0;

    for (size_t bytes = 0; n < KV_RDB_NODE_ENTRIES && bytes < KV_RDB_NODE_BYTES &&
                           (ret_entries[n] = kv_streams_next(&rdb->entries));
         n++) {
        bytes += ret_entries[n]->value_size;
    }
    rdb->n_steps += n;
    return n;
}

static void put_stream_state(struct kv_rdb_export *rdb)
{
    const struct kv_streams_head *head = &rdb->stream.head;

    kv_rdb_put_stream(&rdb->writer,
                      &(struct kv_rdb_stream){
                          .length = head->length,
                          .first_id = kv_reply_id(rdb->machine, head->first_id),
                          .last_id = kv_reply_id(rdb->machine, head->last_id),
                          .max_deleted_id = kv_reply_id(rdb->machine, head->max_deleted_id),
                          .entries_added = head->entries_added,
                          .n_groups = kv_groups_count(&rdb->stream),
                      });
    kv_groups_walk(&rdb->stream, kv_slice_of(NULL, 0), &rdb->groups);
    rdb->step = put_group;
}

static void put_node(struct kv_rdb_export *rdb)
{
    const struct kv_record *records[KV_RDB_NODE_ENTRIES];
    Kv__StreamEntry *entries[KV_RDB_NODE_ENTRIES];
    const size_t n = next_node(rdb, records);

    if (n == 0) {
        rdb->step = put_stream_state;
        return;
    }
    for (size_t i = 0; i < n; i++) {
        entries[i] = kv_reply_entry(rdb->machine, kv_streams_id_of_element(records[i]), records[i]);
    }
    kv_rdb_put_node(&rdb->writer, entries, n);
}

/* The number of nodes precedes the nodes, so the entries are walked twice. */
static void count_node(struct kv_rdb_export *rdb)
{
    const struct kv_record *records[KV_RDB_NODE_ENTRIES];

    if (next_node(rdb, records) > 0) {
        rdb->at++;
        return;
    }
    put_head(rdb, (struct kv_rdb_head){.type = KV__TYPE__TYPE_STREAM, .count = rdb->at});
    rewind_entries(rdb);
    rdb->step = put_node;
}

static void begin_stream(struct kv_rdb_export *rdb)
{
    kv_streams_view(&rdb->machine->store, rdb->record, &rdb->stream);
    rdb->at = 0;
    rewind_entries(rdb);
    rdb->step = count_node;
}

/* ---------------------------------------------------------------- the file */

static void put_end(struct kv_rdb_export *rdb)
{
    struct kv_rdb_export_report *report = &rdb->report;

    rdb->losses[OLDER_FORMS] = rdb->writer.n_disputed;
    for (size_t i = 0; i < LOSSES; i++) {
        const size_t at = strlen(report->left_out);

        if (rdb->losses[i] > 0) {
            kv_format(report->left_out + at,
                      sizeof report->left_out - at,
                      "%s%s (%" PRIu64 "%s)",
                      at > 0 ? "; " : "",
                      loss_names[i],
                      rdb->losses[i],
                      i == LIBRARIES ? rdb->refused_names : "");
        }
    }
    if (report->left_out[0]) {
        kv_rdb_put_note(&rdb->writer, "%kvd-left-out", report->left_out);
    }
    kv_rdb_put_end(&rdb->writer);
    report->lacks_field_ttls = rdb->losses[FIELD_TTLS] > 0;
    report->lacks_libraries = rdb->losses[LIBRARIES] > 0;
    report->needs_target |= rdb->losses[FIELD_TTLS] || rdb->losses[ACTIVE_TIMES] ||
                            rdb->losses[OLDER_FORMS] || rdb->losses[JSON_TYPES];
    report->is_complete = true;
}

/* Fills rdb->key for the present record. False: the file cannot have the key. */
static bool describe_key(struct kv_rdb_export *rdb)
{
    const struct kv_machine *machine = rdb->machine;
    const struct kv_life life = kv_record_life(rdb->record);
    const int64_t end_ms =
        life.lease_id
            ? kv_leases_deadline_ms(&machine->leases, life.lease_id, machine->cluster_time_ms)
            : life.expires_at_ms;
    struct kv_rdb_key *key = &rdb->key;

    key->name = kv_record_key(rdb->record);
    key->database = kv_keyspace_split(&key->name);
    key->expires = life.lease_id || life.expires_at_ms;
    key->until_ms = (int64_t)unix_ms(rdb, end_ms);
    if (key->database >= KV_REDIS_DATABASES ||
        (key->database == 0 &&
         kv_slice_has_prefix(key->name, kv_slice_of(KV_DATABASE_PREFIX, KV_RESERVED_BYTES)))) {
        rdb->losses[RESERVED_KEYS]++;
        return false;
    }
    if (rdb->record->type == KV_MACHINE_TYPE_LIMITER) {
        rdb->losses[LIMITERS]++;
        return false;
    }
    rdb->losses[LEASES] += life.lease_id != 0;
    rdb->losses[FLAGS] += life.flags != 0 && life.flags != KV_JSON_MARK;
    return true;
}

static void put_key(struct kv_rdb_export *rdb)
{
    struct kv_copies *copies = &rdb->machine->store.copies;
    const struct kv_record *record;

    kv_copies_reset(copies);
    kv_tree_skip_dead(&rdb->keys, true);
    record = rdb->record = kv_tree_cursor_get(&rdb->keys);
    rdb->copies_mark = kv_copies_mark(copies);
    if (!record || !kv_slice_has_prefix(kv_record_key(record), rdb->options.prefix)) {
        rdb->step = put_end;
        return;
    }
    kv_tree_next(&rdb->keys);
    if (!kv_slot_filter_passes(&rdb->served, kv_record_key(record)) || !describe_key(rdb)) {
        return;
    }
    switch (record->type) {
    case KV_MACHINE_TYPE_COUNTER:
        put_counter(rdb);
        break;
    case KV_MACHINE_TYPE_STRING:
        begin_string(rdb);
        break;
    case KV_MACHINE_TYPE_STREAM:
        begin_stream(rdb);
        break;
    default:
        begin_collection(rdb);
    }
}

static void begin_keys(struct kv_rdb_export *rdb)
{
    const struct kv_store *store = &rdb->machine->store;
    Kv__KeyRange all = KV__KEY_RANGE__INIT;

    all.special = KV__KEY_RANGE__SPECIAL__ALL;
    all.served_slots = store->shards != NULL;
    rdb->served = kv_slot_filter_of(store, &all, 0);
    if (store->shards) {
        rdb->losses[FENCED_KEYS] = store->shards->by_state[KV__SLOT_STATE__SLOT_FENCED].keys;
    }
    kv_tree_seek(&store->tree, rdb->options.prefix, &rdb->keys);
    rdb->step = put_key;
}

/* A name has only letters, digits and underscores, and each user may list it. */
static void leave_library_out(struct kv_rdb_export *rdb, const struct kv_scripts_item *library)
{
    const size_t at = strlen(rdb->refused_names);

    rdb->losses[LIBRARIES]++;
    if (at + sizeof ", " + library->name.size <= sizeof rdb->refused_names) {
        kv_format(rdb->refused_names + at,
                  sizeof rdb->refused_names - at,
                  "%s %.*s",
                  at > 0 ? "," : ":",
                  (int)library->name.size,
                  (const char *)library->name.data);
    }
    rdb->report.needs_target = rdb->report.needs_target ||
                               kv_script_is_portable(library->body, KV_RDB_FOR_REDIS) ||
                               kv_script_is_portable(library->body, KV_RDB_FOR_VALKEY);
}

static void put_library(struct kv_rdb_export *rdb)
{
    const struct kv_scripts *scripts = rdb->machine->scripts;

    if (rdb->library == kv_scripts_place(scripts, KV_SCRIPTS_LIBRARY + 1)) {
        rdb->step = rdb->options.skips_keys ? put_end : begin_keys;
        return;
    }
    const struct kv_scripts_item *library = kv_scripts_at(scripts, rdb->library++);

    if (kv_script_is_portable(library->body, rdb->writer.target)) {
        kv_rdb_put_library(&rdb->writer, library->body);
    } else {
        leave_library_out(rdb, library);
    }
    rdb->n_steps = PIECE_STEPS; /* a body may run long */
}

static void begin_file(struct kv_rdb_export *rdb)
{
    const struct kv_machine *machine = rdb->machine;

    rdb->report.revision = machine->store.revision;
    rdb->epoch_ms = machine->settings.epoch_ms
                        ? (int64_t)machine->settings.epoch_ms
                        : (int64_t)rdb->options.unix_ms - machine->cluster_time_ms;
    rdb->library = kv_scripts_place(machine->scripts, KV_SCRIPTS_LIBRARY);
    kv_rdb_put_magic(&rdb->writer);
    rdb->step = rdb->options.prefix.size > 0 ? begin_keys : put_library;
}

int kv_rdb_export_open(const struct kv_rdb_export_options *options, struct kv_rdb_export **ret_rdb)
{
    struct kv_rdb_export *rdb = calloc(1, sizeof *rdb);

    if (!rdb) {
        return KV_NO_MEMORY;
    }
    rdb->options = *options;
    rdb->writer.target = options->target;
    rdb->step = begin_file;
    *ret_rdb = rdb;
    return 0;
}

void kv_rdb_export_close(struct kv_rdb_export *rdb)
{
    free(rdb);
}

int kv_rdb_export_next(struct kv_rdb_export *rdb,
                       struct kv_machine *machine,
                       struct kv_buf *out,
                       struct kv_error *ret_error)
{
    struct kv_store *store = &machine->store;
    const size_t start = out->size;

    if (store->shards && store->shards->table->needs_repair) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "shard %" PRIu32 " serves no key, because it %s",
                            store->shards->table->number,
                            kv_shard_stop_text(store->shards->table->is_replaced));
    }
    rdb->machine = machine;
    rdb->n_steps = 0;
    kv_rdb_begin_piece(&rdb->writer, out);
    while (!rdb->report.is_complete && rdb->writer.status == 0 && rdb->n_steps++ < PIECE_STEPS &&
           out->size - start < PIECE_BYTES) {
        rdb->step(rdb);
        kv_copies_rewind(&store->copies, rdb->copies_mark);
        kv_arena_reset(&store->arena);
    }
    /* A reader gets a new arena for each read. */
    kv_arena_deinit(&store->arena);
    rdb->report.size_bytes += out->size - start;
    return kv_rdb_end_piece(&rdb->writer) == 0
               ? 0
               : kv_error_set(ret_error, KV_NO_MEMORY, "no memory for a piece of the file");
}

const struct kv_rdb_export_report *kv_rdb_export_report(const struct kv_rdb_export *rdb)
{
    return &rdb->report;
}
