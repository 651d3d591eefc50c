/* Prefetches in three rounds, because each needs the records of the one before: keys, elements of
 * large collections, and the places of sorted sets' members in the index of scores. The requests
 * are not validated yet. */
#include "server/machine/prefetch.h"

#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/commands/command.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/hll.h"

#include <string.h>

enum { NAME_BYTES_MAX = 64 }; /* longer names of elements are left out */

/* Keys of one tree that are not prefetched yet. */
struct wanted {
    struct kv_tree *tree;
    size_t n;
    struct kv_slice keys[KV_TREE_PREFETCH_KEYS];
    uint8_t bytes[KV_TREE_PREFETCH_KEYS][KV_SCORE_PREFIX_BYTES + NAME_BYTES_MAX]; /* of made keys */
};

/* The first element that a request names. */
struct element {
    struct kv_slice key;
    struct kv_slice name;
    const double *score;              /* that a member gets; NULL: none */
    uint64_t id;                      /* of the large collection; 0: the key holds none */
    uint8_t page[KV_PAGE_NAME_BYTES]; /* the bytes of `name`, in a string */
};

static void begin_round(struct wanted *wanted, struct kv_tree *tree)
{
    wanted->tree = tree;
    wanted->n = 0;
}

static void fetch(struct wanted *wanted)
{
    if (wanted->n > 0) {
        kv_tree_prefetch_many(wanted->tree, wanted->keys, wanted->n);
        wanted->n = 0;
    }
}

static void want(struct wanted *wanted, struct kv_slice key)
{
    wanted->keys[wanted->n++] = key;
    if (wanted->n == KV_TREE_PREFETCH_KEYS) {
        fetch(wanted);
    }
}

static void want_keys(struct wanted *wanted, const Kv__Request *request)
{
    const Kv__Request__CommandCase command = request->command_case;

    if (command == KV__REQUEST__COMMAND_GET) {
        want(wanted, kv_slice_of_proto(request->get->key));
    } else if (command == KV__REQUEST__COMMAND_PUT) {
        want(wanted, kv_slice_of_proto(request->put->key));
    } else if (command == KV__REQUEST__COMMAND_COUNTER_ADD) {
        want(wanted, kv_slice_of_proto(request->counter_add->key));
    } else if (command == KV__REQUEST__COMMAND_LIST_PUSH) {
        want(wanted, kv_slice_of_proto(request->list_push->key));
    } else if (command == KV__REQUEST__COMMAND_LIST_POP) {
        want(wanted, kv_slice_of_proto(request->list_pop->key));
    } else if (command == KV__REQUEST__COMMAND_DELETE && request->delete_->n_keys > 0) {
        want(wanted, kv_slice_of_proto(request->delete_->keys[0]));
    } else if (command == KV__REQUEST__COMMAND_PUT_MANY) {
        for (size_t i = 0; i < request->put_many->n_pairs && i < KV_TREE_PREFETCH_KEYS; i++) {
            want(wanted, kv_slice_of_proto(request->put_many->pairs[i]->key));
        }
    }
}

static bool find_page(const Kv__Request *request, struct element *ret_element)
{
    const Kv__Request__CommandCase command = request->command_case;
    ProtobufCBinaryData key;
    size_t offset;

    if (command == KV__REQUEST__COMMAND_BITS && request->bits->n_fields > 0) {
        key = request->bits->key;
        offset = request->bits->fields[0]->offset / 8;
    } else if (command == KV__REQUEST__COMMAND_SET_RANGE) {
        key = request->set_range->key;
        offset = request->set_range->offset;
    } else if (command == KV__REQUEST__COMMAND_HLL_ADD && request->hll_add->n_elements > 0 &&
               request->hll_add->elements[0].len <= NAME_BYTES_MAX) {
        key = request->hll_add->key;
        offset = kv_hll_place_of(kv_slice_of_proto(request->hll_add->elements[0])).offset;
    } else {
        return false;
    }
    *ret_element = (struct element){.key = kv_slice_of_proto(key),
                                    .name = {ret_element->page, KV_PAGE_NAME_BYTES}};
    kv_page_name(ret_element->page, offset);
    return true;
}

static bool find_element(const Kv__Request *request, struct element *ret_element)
{
    const Kv__Request__CommandCase command = request->command_case;
    ProtobufCBinaryData key, name;
    const double *score = NULL;

    if (command == KV__REQUEST__COMMAND_HASH_SET && request->hash_set->n_fields > 0) {
        key = request->hash_set->key;
        name = request->hash_set->fields[0]->name;
    } else if (command == KV__REQUEST__COMMAND_SET_ADD && request->set_add->n_members > 0) {
        key = request->set_add->key;
        name = request->set_add->members[0];
    } else if (command == KV__REQUEST__COMMAND_ZSET_ADD && request->zset_add->n_members > 0) {
        key = request->zset_add->key;
        name = request->zset_add->members[0]->member;
        score = &request->zset_add->members[0]->score;
    } else {
        return find_page(request, ret_element);
    }
    *ret_element = (struct element){
        .key = kv_slice_of_proto(key), .name = kv_slice_of_proto(name), .score = score};
    return true;
}

/* Makes the element's key in the next free bytes of `wanted`. With a score it is that of the index.
 */
static struct kv_slice
make_key(struct wanted *wanted, const struct element *element, const double *score)
{
    uint8_t *bytes = wanted->bytes[wanted->n];
    const size_t head = score ? (size_t)KV_SCORE_PREFIX_BYTES : (size_t)KV_COLLECTION_ID_BYTES;

    kv_put_u64_be(bytes, element->id);
    if (score) {
        kv_put_u64_be(bytes + KV_COLLECTION_ID_BYTES, kv_score_order(*score));
    }
    memcpy(bytes + head, element->name.data, element->name.size);
    return kv_slice_of(bytes, head + element->name.size);
}

static void
want_element(struct wanted *wanted, const struct kv_record *record, struct element *element)
{
    if (record && record->is_large && element->name.size > 0 &&
        element->name.size <= NAME_BYTES_MAX) {
        element->id = kv_record_large(record).id;
        want(wanted, make_key(wanted, element, NULL));
    }
}

/* A member leaves the place of its old score, and takes that of the new one. */
static void want_scores(struct wanted *wanted, struct kv_store *store, struct element *element)
{
    const struct kv_record *record;

    if (element->id == 0 || !element->score) {
        return;
    }
    record = kv_tree_find(&store->elements, make_key(wanted, element, NULL));
    if (record && !record->tombstone && record->type == KV_MACHINE_TYPE_ZSET) {
        const double former = kv_element_score(record);

        want(wanted, make_key(wanted, element, &former));
    }
    want(wanted, make_key(wanted, element, element->score));
}

KV_FLAT void
kv_machine_prefetch(struct kv_machine *machine, const Kv__Request *const *requests, size_t n)
{
    struct kv_store *store = &machine->store;
    struct element elements[KV_PREFETCH_REQUESTS];
    const struct kv_record *record = NULL;
    size_t n_elements = 0;
    struct wanted wanted;

    KV_ASSERT(n <= KV_PREFETCH_REQUESTS);
    begin_round(&wanted, &store->tree);
    for (size_t i = 0; i < n; i++) {
        if (find_element(requests[i], &elements[n_elements])) {
            want(&wanted, elements[n_elements++].key);
        } else {
            want_keys(&wanted, requests[i]);
        }
    }
    fetch(&wanted);

    begin_round(&wanted, &store->elements);
    for (size_t i = 0; i < n_elements; i++) {
        /* A pipeline often fills one collection. */
        if (i == 0 || !kv_slice_equal(elements[i].key, elements[i - 1].key)) {
            record = kv_store_peek(store, elements[i].key);
        }
        want_element(&wanted, record, &elements[i]);
    }
    fetch(&wanted);

    begin_round(&wanted, &store->scores);
    for (size_t i = 0; i < n_elements; i++) {
        want_scores(&wanted, store, &elements[i]);
    }
    fetch(&wanted);
}
