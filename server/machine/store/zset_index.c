#include "server/machine/store/zset_index.h"

#include "common/assert.h"

#include <string.h>

uint64_t kv_score_bits(double score)
{
    uint64_t bits;

    memcpy(&bits, &score, sizeof bits);
    return bits;
}

double kv_score_of_bits(uint64_t bits)
{
    double score;

    memcpy(&score, &bits, sizeof score);
    return score;
}

/* IEEE 754: positive numbers ascend with their bits, negative ones descend. */
uint64_t kv_score_order(double score)
{
    uint64_t bits = kv_score_bits(score + 0.0); /* -0 becomes 0 */

    return bits >> 63 ? ~bits : bits | UINT64_C(1) << 63;
}

double kv_score_of_order(uint64_t order)
{
    return kv_score_of_bits(order >> 63 ? order & ~(UINT64_C(1) << 63) : ~order);
}

static struct kv_slice make_key(const struct kv_record *element, struct kv_index_key *key)
{
    return kv_zset_index_key(kv_get_u64_be(element->bytes),
                             kv_score_order(kv_element_score(element)),
                             kv_element_name(element),
                             key);
}

void kv_zset_index_add(struct kv_store *store, uint64_t id, double score, struct kv_slice member)
{
    struct kv_index_key key;
    struct kv_slice bytes = kv_zset_index_key(id, kv_score_order(score), member, &key);
    struct kv_record *former = kv_tree_put(&store->scores, kv_record_new(&store->slabs, bytes, 0));

    kv_index_key_deinit(&key);
    KV_ASSERT(!former);
}

void kv_zset_index_put(struct kv_store *store, const struct kv_record *element)
{
    kv_zset_index_add(
        store, kv_get_u64_be(element->bytes), kv_element_score(element), kv_element_name(element));
}

void kv_zset_index_remove(struct kv_store *store, const struct kv_record *element)
{
    struct kv_index_key key;
    struct kv_record *record = kv_tree_remove(&store->scores, make_key(element, &key));

    kv_index_key_deinit(&key);
    KV_ASSERT(record);
    kv_tree_retire_record(&store->scores, record);
}

bool kv_zset_index_has(const struct kv_store *store, const struct kv_record *element)
{
    struct kv_index_key key;
    const bool is_there = kv_tree_find(&store->scores, make_key(element, &key)) != NULL;

    kv_index_key_deinit(&key);
    return is_there;
}
