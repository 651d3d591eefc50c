/* What a write will cost, told before it is proposed: so that the leader can see to it that others
 * do not wait for long. A wrong guess costs time, and nothing else. */
#include "server/machine/commands/command.h"
#include "server/machine/store/deadlines.h"

/* Bytes that are as much work as an element. */
enum { ELEMENT_BYTES = 2048 };

static uint64_t elements_of(const struct kv_machine *machine, ProtobufCBinaryData key)
{
    const struct kv_record *record = kv_store_get(&machine->store, kv_slice_of_proto(key));

    return record ? kv_record_elements(record) : 0;
}

static uint64_t
elements_of_all(const struct kv_machine *machine, const ProtobufCBinaryData *keys, size_t n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < n; i++) {
        sum += elements_of(machine, keys[i]);
    }
    return sum;
}

static uint64_t estimate_delete(const struct kv_machine *machine, const Kv__Delete *command)
{
    uint64_t sum = command->n_keys;
    uint64_t first;

    for (size_t i = 0; i < command->n_ranges; i++) {
        sum += kv_count_keys(machine, command->ranges[i], &first);
    }
    return sum;
}

static uint64_t
estimate_all(const struct kv_machine *machine, Kv__Request *const *operations, size_t n)
{
    uint64_t sum = n;

    for (size_t i = 0; i < n; i++) {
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
    case KV__REQUEST__COMMAND_COPY:
        return elements_of(machine, request->copy->key);
    case KV__REQUEST__COMMAND_LIST_INSERT:
        return elements_of(machine, request->list_insert->key);
    case KV__REQUEST__COMMAND_LIST_REMOVE:
        return elements_of(machine, request->list_remove->key);
    case KV__REQUEST__COMMAND_LIST_TRIM:
        return elements_of(machine, request->list_trim->key);
    case KV__REQUEST__COMMAND_ZSET_REMOVE_RANGE:
        return elements_of(machine, request->zset_remove_range->key);
    case KV__REQUEST__COMMAND_SET_COMBINE:
        return elements_of_all(machine, request->set_combine->keys, request->set_combine->n_keys);
    case KV__REQUEST__COMMAND_ZSET_COMBINE:
        return elements_of_all(machine, request->zset_combine->keys, request->zset_combine->n_keys);
    case KV__REQUEST__COMMAND_LIST_POP:
        return request->list_pop->count;
    case KV__REQUEST__COMMAND_SET_POP:
        return request->set_pop->count;
    case KV__REQUEST__COMMAND_ZSET_POP:
        return request->zset_pop->count;
    case KV__REQUEST__COMMAND_LEASE_REVOKE:
        return kv_lease_keys_count(&machine->store, request->lease_revoke->lease_id);
    default:
        return bytes;
    }
}
