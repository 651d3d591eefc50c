#include "server/machine/store/pack/weight.h"

#include "common/math/min_max.h"

/* tests/memory/test_sizes.py compares the results with the memory of a node. */
enum {
    KEY_BYTES = 6,     /* of a packed key: revisions, sizes, and its part of a leaf */
    ELEMENT_BYTES = 6, /* likewise */
    INDEX_BYTES = 2,   /* likewise, of a row in an index */
    RECORD_BYTES = 40, /* of a record that is too large for a pack; as in kv_record_cost() */
    CONTENT_SHARE = 16,
    LIST_SHARED_BYTES = 8,    /* neighbours have almost the same position, ... */
    STREAM_SHARED_BYTES = 35, /* ... or kind, id and sizes of two fields */
};

/* The overhead grows evenly with the content. With a step at the largest packed size, the removal
 * of a small element could make a collection heavier. */
static uint64_t weigh_rows(uint64_t n, uint64_t content_bytes, uint64_t row_bytes)
{
    return content_bytes +
           kv_min_u64(n * row_bytes + content_bytes / CONTENT_SHARE, n * RECORD_BYTES);
}

static uint64_t weigh_elements(const struct kv_record *key)
{
    const struct kv_large large = kv_record_large(key);
    const uint64_t shared_bytes = key->type == KV_MACHINE_TYPE_LIST     ? LIST_SHARED_BYTES
                                  : key->type == KV_MACHINE_TYPE_STREAM ? STREAM_SHARED_BYTES
                                                                        : 0;
    const uint64_t shed_bytes =
        large.count * (RECORD_BYTES + KV_COLLECTION_ID_BYTES + shared_bytes);
    const uint64_t bytes = large.bytes - kv_min_u64(shed_bytes, large.bytes);

    return weigh_rows(large.count, bytes, ELEMENT_BYTES) +
           (key->type == KV_MACHINE_TYPE_ZSET ? weigh_rows(large.count, bytes, INDEX_BYTES) : 0);
}

struct kv_weight kv_weight_of(const struct kv_record *key)
{
    uint64_t weight = weigh_rows(1, kv_record_cost(key) - RECORD_BYTES, KEY_BYTES);

    if (key->has_expiry || key->has_lease) {
        weight += weigh_rows(1, kv_record_key_size(key), INDEX_BYTES);
    }
    weight += key->is_large ? weigh_elements(key) : 0;
    return (struct kv_weight){weight, weight - kv_min_u64(weight, kv_record_quota_bytes(key))};
}

void kv_weight_add(struct kv_weight *sum, const struct kv_record *key)
{
    const struct kv_weight weight = kv_weight_of(key);

    sum->bytes += weight.bytes;
    sum->excess_bytes += weight.excess_bytes;
}

void kv_weight_subtract(struct kv_weight *sum, const struct kv_record *key)
{
    const struct kv_weight weight = kv_weight_of(key);

    sum->bytes -= weight.bytes;
    sum->excess_bytes -= weight.excess_bytes;
}
