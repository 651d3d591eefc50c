/* What a write will cost, told before it is proposed: so that the leader can see to it that others
 * do not wait for long. A wrong guess costs time, and nothing else. */
#include "server/machine/commands/command.h"
#include "server/machine/commands/types/json.h"
#include "server/machine/commands/types/removals.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/shards/moves.h"
#include "server/machine/types/hll.h"
#include "server/machine/types/stream_group.h"

/* Bytes that are as much work as an element. */
enum { ELEMENT_BYTES = 2048 };

/* Such a write gets an entry of its own, so further look-ups would change nothing. */
static bool fills_entry(uint64_t elements)
{
    return elements > KV_BATCH_ELEMENTS_MAX;
}

static uint64_t elements_of(const struct kv_machine *machine, ProtobufCBinaryData key)
{
    const struct kv_record *record = kv_store_peek(&machine->store, kv_slice_of_proto(key));

    return record ? kv_record_elements(record) : 0;
}

static uint64_t
elements_of_all(const struct kv_machine *machine, const ProtobufCBinaryData *keys, size_t n)
{
    uint64_t sum = n;

    for (size_t i = 0; i < n && !fills_entry(sum); i++) {
        sum += elements_of(machine, keys[i]);
    }
    return sum;
}

/* Of a change that copies the key's string, which then has `least` bytes or more. The estimate
 * keeps an entry from making gigabytes of versions, which history can drop only at the entry's end.
 */
static uint64_t
estimate_copy(const struct kv_machine *machine, ProtobufCBinaryData key, uint64_t least)
{
    const struct kv_record *record = kv_store_peek(&machine->store, kv_slice_of_proto(key));
    const uint64_t flat = kv_record_is_shared(record) ? kv_record_length(record)
                          : record                    ? record->value_size
                                                      : 0;
    const uint64_t size = flat > least ? flat : least;

    return (size < KV_VALUE_BYTES_MAX ? size : KV_VALUE_BYTES_MAX) / ELEMENT_BYTES;
}

/* Of an edit. From version 11 on, it copies at most a flat string that exists. */
static uint64_t
estimate_edit(const struct kv_machine *machine, ProtobufCBinaryData key, uint64_t end)
{
    return estimate_copy(machine, key, kv_machine_version(machine) < 11 ? end : 0);
}

/* Of a change that reads all pages of a string, and may fill its holes. */
static uint64_t estimate_pages(const struct kv_machine *machine, ProtobufCBinaryData key)
{
    const struct kv_record *record = kv_store_peek(&machine->store, kv_slice_of_proto(key));

    return kv_record_is_paged(record) ? kv_record_length(record) / KV_PAGE_BYTES : 0;
}

/* A command on a JSON document reads all of its text. */
static uint64_t estimate_json(const struct kv_machine *machine, ProtobufCBinaryData key)
{
    const struct kv_record *record = kv_store_peek(&machine->store, kv_slice_of_proto(key));

    return record ? kv_record_length(record) / KV_JSON_ELEMENT_STEPS : 0;
}

static uint64_t
estimate_copies(const struct kv_machine *machine, const ProtobufCBinaryData *keys, size_t n)
{
    uint64_t sum = n;

    for (size_t i = 0; i < n && !fills_entry(sum); i++) {
        sum += estimate_copy(machine, keys[i], 0) + estimate_pages(machine, keys[i]);
    }
    return sum;
}

static uint64_t estimate_load(const Kv__StreamContent *stream)
{
    uint64_t sum = stream ? stream->n_entries : 0;

    for (size_t i = 0; stream && i < stream->n_groups; i++) {
        sum += 1 + stream->groups[i]->n_consumers + stream->groups[i]->n_pending;
    }
    return sum;
}

static uint64_t estimate_content(const Kv__Content *content)
{
    return content->n_fields + content->n_elements + content->n_members +
           estimate_load(content->stream);
}

/* Counts the entries that are new to the group, or pending for the consumer. */
static uint64_t estimate_group(const struct kv_machine *machine,
                               ProtobufCBinaryData key,
                               ProtobufCBinaryData name,
                               const ProtobufCBinaryData *consumer)
{
    const struct kv_record *record = kv_store_peek(&machine->store, kv_slice_of_proto(key));
    const struct kv_slice owner = consumer ? kv_slice_of_proto(*consumer) : kv_slice_of(NULL, 0);
    struct kv_machine_stream stream;
    struct kv_machine_group group;

    if (!record || record->type != KV_MACHINE_TYPE_STREAM || name.len > KV_STREAM_NAME_BYTES_MAX ||
        owner.size > KV_STREAM_NAME_BYTES_MAX) {
        return 0;
    }
    kv_streams_view(&machine->store, record, &stream);
    if (!kv_groups_find(&stream, kv_slice_of_proto(name), &group)) {
        return 0;
    }
    return consumer ? kv_groups_count_pending(&group, &owner)
                    : stream.head.length - kv_streams_rank(&stream, group.last_id);
}

/* A small limit is close enough, and needs no look at the streams. */
static uint64_t estimate_group_read(const struct kv_machine *machine, const Kv__GroupRead *read)
{
    enum { SMALL_LIMIT = 128 };
    uint64_t sum = read->n_keys;

    if (read->limit > 0 && read->limit <= SMALL_LIMIT) {
        return read->n_keys * read->limit;
    }
    for (size_t i = 0; i < read->n_keys && !fills_entry(sum); i++) {
        const bool is_again =
            i < read->n_positions && read->positions[i]->from == KV__STREAM_FROM__FROM_ID;
        const uint64_t n =
            estimate_group(machine, read->keys[i], read->group, is_again ? &read->consumer : NULL);

        sum += read->limit > 0 && read->limit < n ? read->limit : n;
    }
    return sum;
}

static uint64_t estimate_streams(const struct kv_machine *machine, const Kv__Request *request)
{
    const Kv__GroupConsumer *consumer = request->group_consumer;
    const Kv__GroupClaim *claim = request->group_claim;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_STREAM_DELETE:
        return request->stream_delete->n_ids;
    case KV__REQUEST__COMMAND_STREAM_TRIM:
        return request->stream_trim->trim && request->stream_trim->trim->references
                   ? elements_of(machine, request->stream_trim->key)
                   : 0;
    case KV__REQUEST__COMMAND_STREAM_LOAD:
        return estimate_load(request->stream_load->content);
    case KV__REQUEST__COMMAND_GROUP_CONSUMER:
        return estimate_group(machine, consumer->key, consumer->group, &consumer->consumer);
    case KV__REQUEST__COMMAND_GROUP_READ:
        return estimate_group_read(machine, request->group_read);
    case KV__REQUEST__COMMAND_GROUP_ACK:
        return request->group_ack->n_ids;
    case KV__REQUEST__COMMAND_GROUP_CLAIM:
        return claim->n_ids +
               (claim->scan < KV_WORK_ELEMENTS_MAX ? claim->scan : KV_WORK_ELEMENTS_MAX);
    default:
        return 0;
    }
}

/* Of strings that are changed in part, of places, of databases, and of moves. */
static uint64_t estimate_other(const struct kv_machine *machine, const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_APPEND:
        return estimate_copy(machine, request->append->key, 0) +
               (request->append->front ? estimate_pages(machine, request->append->key) : 0);
    case KV__REQUEST__COMMAND_SET_RANGE:
        return estimate_edit(machine, request->set_range->key, request->set_range->offset);
    case KV__REQUEST__COMMAND_JSON_READ:
        return estimate_json(machine, request->json_read->key);
    case KV__REQUEST__COMMAND_JSON_EDIT:
        return estimate_json(machine, request->json_edit->key);
    case KV__REQUEST__COMMAND_BITS:
        return request->bits->n_fields +
               estimate_edit(machine, request->bits->key, kv_bits_reach(request->bits));
    case KV__REQUEST__COMMAND_BIT_COMBINE:
        return estimate_copies(machine, request->bit_combine->keys, request->bit_combine->n_keys);
    case KV__REQUEST__COMMAND_HLL_ADD:
        return request->hll_add->n_elements + estimate_copy(machine, request->hll_add->key, 0);
    case KV__REQUEST__COMMAND_HLL_MERGE:
        return (request->hll_merge->n_sources + 1) * KV_HLL_REGISTERS / KV_HLL_ELEMENT_STEPS;
    case KV__REQUEST__COMMAND_GEO_ADD:
        return request->geo_add->n_places;
    case KV__REQUEST__COMMAND_GEO_SEARCH:
        return request->geo_search->store.len > 0 ? elements_of(machine, request->geo_search->key)
                                                  : 0;
    case KV__REQUEST__COMMAND_DATABASE_SWAP:
        return kv_tree_count(&machine->store.tree);
    case KV__REQUEST__COMMAND_RENAME:
        return kv_moves_has_key(
                   &machine->store, KV_MOVE_SENDING, kv_slice_of_proto(request->rename->to))
                   ? elements_of(machine, request->rename->key) +
                         estimate_pages(machine, request->rename->key)
                   : 0;
    case KV__REQUEST__COMMAND_STAGE:
        return request->stage->step == KV__STAGE__STEP__RUN ? request->stage->size / KV_PAGE_BYTES
                                                            : 0;
    case KV__REQUEST__COMMAND_MOVE_WRITE:
        return request->move_write->piece ? request->move_write->piece->records : 0;
    default:
        return estimate_streams(machine, request);
    }
}

static uint64_t estimate_delete(const struct kv_machine *machine, const Kv__Delete *command)
{
    uint64_t sum = command->n_keys + command->n_ranges;
    uint64_t first;

    for (size_t i = 0; i < command->n_ranges && !fills_entry(sum); i++) {
        sum += kv_count_keys(machine, command->ranges[i], &first);
    }
    return sum;
}

/* Another order than by key looks at all keys, whatever the limit. */
static uint64_t estimate_range(const struct kv_machine *machine, const Kv__Range *range)
{
    uint64_t first;

    return range->order_by == KV__RANGE_ORDER__ORDER_KEY
               ? 0
               : kv_count_keys(machine, range->range, &first);
}

static uint64_t
estimate_all(const struct kv_machine *machine, Kv__Request *const *operations, size_t n)
{
    uint64_t sum = n;

    for (size_t i = 0; i < n && !fills_entry(sum); i++) {
        sum += kv_machine_estimate(machine, operations[i], 0);
    }
    return sum;
}

/* Transactions are KV_TXN_DEPTH_MAX deep at most. Of the branches one is run: which, nobody knows.
 */
uint64_t
kv_machine_estimate(const struct kv_machine *machine, const Kv__Request *request, size_t size)
{
    const uint64_t bytes = size / ELEMENT_BYTES;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_DELETE:
        return bytes + estimate_delete(machine, request->delete_);
    case KV__REQUEST__COMMAND_RANGE:
        return bytes + estimate_range(machine, request->range);
    case KV__REQUEST__COMMAND_TXN:
        return bytes + estimate_all(machine, request->txn->then, request->txn->n_then) +
               estimate_all(machine, request->txn->otherwise, request->txn->n_otherwise);
    case KV__REQUEST__COMMAND_PUT_MANY:
        return bytes + request->put_many->n_pairs;
    case KV__REQUEST__COMMAND_TOUCH:
        return request->touch->n_keys;
    case KV__REQUEST__COMMAND_HASH_DELETE:
        return bytes + request->hash_delete->n_fields;
    case KV__REQUEST__COMMAND_HASH_EXPIRE:
        return bytes + request->hash_expire->n_fields;
    case KV__REQUEST__COMMAND_ZSET_RANGE:
        return request->zset_range->store.len > 0 ? elements_of(machine, request->zset_range->key)
                                                  : 0;
    case KV__REQUEST__COMMAND_HASH_SET:
        return bytes + request->hash_set->n_fields;
    case KV__REQUEST__COMMAND_LIST_PUSH:
        return bytes + request->list_push->n_elements;
    case KV__REQUEST__COMMAND_SET_ADD:
        return bytes + request->set_add->n_members;
    case KV__REQUEST__COMMAND_SET_REMOVE:
        return bytes + request->set_remove->n_members;
    case KV__REQUEST__COMMAND_ZSET_ADD:
        return bytes + request->zset_add->n_members;
    case KV__REQUEST__COMMAND_ZSET_REMOVE:
        return bytes + request->zset_remove->n_members;
    case KV__REQUEST__COMMAND_RESTORE:
        return bytes + estimate_content(request->restore->content);
    case KV__REQUEST__COMMAND_COPY:
        return elements_of(machine, request->copy->key) +
               estimate_pages(machine, request->copy->key);
    case KV__REQUEST__COMMAND_LIST_INSERT:
        return elements_of(machine, request->list_insert->key);
    case KV__REQUEST__COMMAND_LIST_REMOVE:
        return elements_of(machine, request->list_remove->key);
    case KV__REQUEST__COMMAND_LIST_TRIM:
        return kv_estimate_list_trim(&machine->store, request->list_trim);
    case KV__REQUEST__COMMAND_ZSET_REMOVE_RANGE:
        return kv_estimate_zset_remove_range(&machine->store, request->zset_remove_range);
    case KV__REQUEST__COMMAND_SET_COMBINE:
        return elements_of_all(machine, request->set_combine->keys, request->set_combine->n_keys);
    case KV__REQUEST__COMMAND_ZSET_COMBINE:
        return elements_of_all(machine, request->zset_combine->keys, request->zset_combine->n_keys);
    case KV__REQUEST__COMMAND_SORT:
        return elements_of(machine, request->sort->key) * (2 + request->sort->n_get);
    case KV__REQUEST__COMMAND_LIST_POP:
        return request->list_pop->count;
    case KV__REQUEST__COMMAND_SET_POP:
        return request->set_pop->count;
    case KV__REQUEST__COMMAND_ZSET_POP:
        return request->zset_pop->count;
    case KV__REQUEST__COMMAND_LEASE_REVOKE:
        return kv_lease_keys_count(&machine->store, request->lease_revoke->lease_id);
    default:
        return bytes + estimate_other(machine, request);
    }
}
