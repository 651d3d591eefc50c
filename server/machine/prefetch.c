#include "server/machine/prefetch.h"

#include "common/assert.h"
#include "server/machine/commands/command.h"

#include <string.h>

enum { NAME_BYTES_MAX = 56 }; /* longer names of elements are left out */

struct wanted {
    struct kv_slice keys[KV_TREE_PREFETCH_KEYS], elements[KV_PREFETCH_REQUESTS];
    size_t n_keys, n_elements;
    uint8_t names[KV_PREFETCH_REQUESTS][KV_COLLECTION_ID_BYTES + NAME_BYTES_MAX];
    struct kv_slice last_key;
    const struct kv_record *collection; /* of last_key, once that is repeated */
};

static void want_key(const struct kv_store *store, struct wanted *wanted, ProtobufCBinaryData key)
{
    if (wanted->n_keys == KV_TREE_PREFETCH_KEYS) {
        kv_tree_prefetch_many(&store->tree, wanted->keys, wanted->n_keys);
        wanted->n_keys = 0;
    }
    wanted->keys[wanted->n_keys++] = kv_slice_of_proto(key);
}

/* A key that is repeated is in the cache, and its elements are not. */
static void want_element(const struct kv_store *store,
                         struct wanted *wanted,
                         ProtobufCBinaryData key,
                         ProtobufCBinaryData name)
{
    uint8_t *bytes = wanted->names[wanted->n_elements];

    if (!kv_slice_equal(wanted->last_key, kv_slice_of_proto(key))) {
        wanted->last_key = kv_slice_of_proto(key);
        wanted->collection = NULL;
        want_key(store, wanted, key);
        return;
    }
    if (!wanted->collection) {
        wanted->collection = kv_store_peek(store, wanted->last_key);
    }
    if (wanted->collection && wanted->collection->is_large && name.len > 0 &&
        name.len <= NAME_BYTES_MAX) {
        kv_put_u64_be(bytes, kv_record_large(wanted->collection).id);
        memcpy(bytes + KV_COLLECTION_ID_BYTES, name.data, name.len);
        wanted->elements[wanted->n_elements++] =
            kv_slice_of(bytes, KV_COLLECTION_ID_BYTES + name.len);
    }
}

static void want(const struct kv_store *store, struct wanted *wanted, const Kv__Request *request)
{
    const Kv__Request__CommandCase command = request->command_case;

    if (command == KV__REQUEST__COMMAND_GET) {
        want_key(store, wanted, request->get->key);
    } else if (command == KV__REQUEST__COMMAND_PUT) {
        want_key(store, wanted, request->put->key);
    } else if (command == KV__REQUEST__COMMAND_COUNTER_ADD) {
        want_key(store, wanted, request->counter_add->key);
    } else if (command == KV__REQUEST__COMMAND_PUT_MANY) {
        for (size_t i = 0; i < request->put_many->n_pairs && i < KV_TREE_PREFETCH_KEYS; i++) {
            want_key(store, wanted, request->put_many->pairs[i]->key);
        }
    } else if (command == KV__REQUEST__COMMAND_HASH_SET && request->hash_set->n_fields > 0) {
        want_element(store, wanted, request->hash_set->key, request->hash_set->fields[0]->name);
    } else if (command == KV__REQUEST__COMMAND_SET_ADD && request->set_add->n_members > 0) {
        want_element(store, wanted, request->set_add->key, request->set_add->members[0]);
    } else if (command == KV__REQUEST__COMMAND_ZSET_ADD && request->zset_add->n_members > 0) {
        want_element(store, wanted, request->zset_add->key, request->zset_add->members[0]->member);
    }
}

void kv_machine_prefetch(const struct kv_machine *machine,
                         const Kv__Request *const *requests,
                         size_t n)
{
    struct wanted wanted = {0};

    KV_ASSERT(n <= KV_PREFETCH_REQUESTS);
    for (size_t i = 0; i < n; i++) {
        want(&machine->store, &wanted, requests[i]);
    }
    kv_tree_prefetch_many(&machine->store.tree, wanted.keys, wanted.n_keys);
    kv_tree_prefetch_many(&machine->store.elements, wanted.elements, wanted.n_elements);
}
