/* be64toh */
#define _DEFAULT_SOURCE
#include "common/inline.h"
#include "server/machine/store/tree/tree_internal.h"

#include <endian.h>
#include <string.h>

/* Of records with one prefix: a search looks at few of many. */
enum { TIES_FETCHED = 4 };

uint64_t kv_tree_prefix(struct kv_slice key, size_t skip)
{
    uint64_t prefix = 0;

    if (key.size >= skip + sizeof prefix) {
        memcpy(&prefix, key.data + skip, sizeof prefix);
        return be64toh(prefix);
    }
    if (key.size >= sizeof prefix && key.size > skip) {
        memcpy(&prefix, key.data + key.size - sizeof prefix, sizeof prefix);
        return be64toh(prefix) << 8 * (skip + sizeof prefix - key.size);
    }
    for (size_t i = skip; i < key.size; i++) {
        prefix |= (uint64_t)key.data[i] << (56 - 8 * (i - skip));
    }
    return prefix;
}

/* Length of what two keys have in common at their beginning, at most `limit`. */
size_t kv_tree_common_length(struct kv_slice a, struct kv_slice b, size_t limit)
{
    a.size = a.size < limit ? a.size : limit;
    return kv_slice_common_size(a, b);
}

struct kv_slice kv_tree_separator_key(const struct separator *separator)
{
    return kv_slice_of(separator->bytes, separator->size);
}

/* Any key of the node: they all share its first `skip` bytes. */
struct kv_slice kv_tree_key_in(const struct kv_tree_node *node)
{
    return kv_tree_is_leaf(node) ? kv_record_key(kv_leaf_loose(node)[0])
                                 : kv_tree_separator_key(node->separators[1]);
}

/* The `skip` bytes that all keys share. */
static const uint8_t *common_of(const struct kv_tree_node *node)
{
    return node->skip <= NODE_COMMON_BYTES ? node->common : kv_tree_key_in(node).data;
}

static void keep_common(struct kv_tree_node *node, struct kv_slice key, size_t skip)
{
    node->skip = (uint16_t)skip;
    if (skip > 0 && skip <= NODE_COMMON_BYTES) {
        memcpy(node->common, key.data, skip);
    }
}

/* Are all keys of the node behind the key (< 0) or before it (> 0) by their common bytes alone? 0:
 * look closer. */
static int compare_skipped(const struct kv_tree_node *node, struct kv_slice key)
{
    const uint8_t *common = common_of(node);

    if (key.size >= node->skip && kv_tree_same_bytes(key.data, common, node->skip)) {
        return 0;
    }
    return kv_slice_compare(key, kv_slice_of(common, node->skip));
}

/* As compare_skipped() where that comes first: the few loose keys beside a pack share more than the
 * leaf's keys do, so equal prefixes say little. */
static int compare_beside_pack(const struct kv_tree_node *leaf, struct kv_slice key)
{
    return leaf->pack && leaf->n > 0 && leaf->skip <= NODE_COMMON_BYTES ? compare_skipped(leaf, key)
                                                                        : 0;
}

/* Keys that the node has for comparing: of all records, or the separators of all children but the
 * first.
 */
static bool has_keys(const struct kv_tree_node *node)
{
    return node->n > (kv_tree_is_leaf(node) ? 0 : 1);
}

static KV_APART void set_skip(struct kv_tree_node *node, size_t skip)
{
    keep_common(node, kv_tree_key_in(node), skip);
    if (kv_tree_is_leaf(node)) {
        for (unsigned i = 0; i < node->n; i++) {
            node->prefixes[i] = kv_tree_prefix(kv_record_key(kv_leaf_loose(node)[i]), skip);
        }
    } else {
        for (unsigned i = 1; i < node->n; i++) {
            node->prefixes[i] = kv_tree_prefix(kv_tree_separator_key(node->separators[i]), skip);
        }
    }
}

/* Returns how many bytes the keys have in common: the first and the last tell for all. */
static size_t longest_skip(const struct kv_tree_node *node)
{
    const struct kv_slice last = kv_tree_is_leaf(node)
                                     ? kv_record_key(kv_leaf_loose(node)[node->n - 1])
                                     : kv_tree_separator_key(node->separators[node->n - 1]);

    return kv_tree_common_length(kv_tree_key_in(node), last, UINT16_MAX);
}

void kv_tree_find_skip(struct kv_tree_node *node)
{
    if (has_keys(node)) {
        set_skip(node, longest_skip(node));
    } else {
        node->skip = 0;
    }
}

/* New prefixes cost a miss of the cache for each key, and mostly they would be the old ones. */
void kv_tree_extend_skip(struct kv_tree_node *node)
{
    if (!has_keys(node) || longest_skip(node) != node->skip) {
        kv_tree_find_skip(node);
    }
}

/* Before the key comes into the node. */
void kv_tree_admit_key(struct kv_tree_node *node, struct kv_slice key)
{
    if (!has_keys(node)) {
        keep_common(node, key, key.size < UINT16_MAX ? key.size : UINT16_MAX);
        return;
    }
    if (compare_skipped(node, key) != 0) {
        set_skip(node,
                 kv_tree_common_length(kv_slice_of(common_of(node), node->skip), key, node->skip));
    }
}

/* Skips `step` prefixes if the last of them is below `prefix`. The processor would guess every
 * second branch wrong, so a mask takes the step: gcc makes a branch of "?". */
static inline size_t
skip_below(const struct kv_tree_node *node, size_t at, size_t step, uint64_t prefix)
{
    return at + (step & -(size_t)(node->prefixes[at + step - 1] < prefix));
}

/* First of prefixes[low..n) that is not below `prefix`. The first step leaves a power of two of
 * candidates, so the other steps are constants. */
static unsigned lower_bound(const struct kv_tree_node *node, unsigned low, uint64_t prefix)
{
    const size_t n = node->n - low;
    size_t at = low;

    if (n >= 16) {
        at = n >= 32 ? skip_below(node, skip_below(node, at, n - 31, prefix), 16, prefix)
                     : skip_below(node, at, n - 15, prefix);
        at = skip_below(node, skip_below(node, at, 8, prefix), 4, prefix);
    } else if (n >= 4) {
        at = n >= 8 ? skip_below(node, skip_below(node, at, n - 7, prefix), 4, prefix)
                    : skip_below(node, at, n - 3, prefix);
    } else {
        at = n >= 2 ? skip_below(node, at, n - 1, prefix) : at;
        return (unsigned)(n >= 1 ? skip_below(node, at, 1, prefix) : at);
    }
    return (unsigned)skip_below(node, skip_below(node, at, 2, prefix), 1, prefix);
}

/* First record whose key is at or behind `key`; *ret_equal: it is that key. What the keys have in
 * common is looked at last, in one of the records, which are scattered in memory: a key that is
 * there was compared as a whole. */
KV_FLAT unsigned
kv_tree_loose_index(const struct kv_tree_node *leaf, struct kv_slice key, bool *ret_equal)
{
    uint64_t prefix = key.size > leaf->skip ? kv_tree_prefix(key, leaf->skip) : 0;
    unsigned low, high;
    int order;

    *ret_equal = false;
    order = compare_beside_pack(leaf, key);
    if (order != 0) {
        return order < 0 ? 0 : leaf->n;
    }
    low = high = lower_bound(leaf, 0, prefix);
    while (high < leaf->n && leaf->prefixes[high] == prefix) {
        high++;
    }
    while (low < high) {
        unsigned middle = (low + high) / 2;

        order = kv_slice_compare(kv_record_key(kv_leaf_loose(leaf)[middle]), key);
        if (order == 0) {
            *ret_equal = true;
            return middle;
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    order = leaf->n > 0 ? compare_skipped(leaf, key) : 0;
    return order == 0 ? low : order < 0 ? 0 : leaf->n;
}

unsigned kv_tree_loose_index_of(const struct kv_tree_node *leaf, struct kv_slice key)
{
    uint64_t prefix = kv_tree_prefix(key, leaf->skip);
    unsigned at = lower_bound(leaf, 0, prefix);
    bool equal;

    if (at + 1 == leaf->n || leaf->prefixes[at + 1] != prefix) {
        return at;
    }
    return kv_tree_loose_index(leaf, key, &equal);
}

unsigned
kv_tree_loose_candidates(const struct kv_tree_node *leaf, struct kv_slice key, unsigned *ret_first)
{
    const uint64_t prefix = kv_tree_prefix(key, leaf->skip);
    const unsigned first = lower_bound(leaf, 0, prefix);
    unsigned at = first;

    *ret_first = first;
    if (compare_beside_pack(leaf, key) != 0) {
        return 0;
    }
    while (at < leaf->n && leaf->prefixes[at] == prefix && at < first + TIES_FETCHED) {
        at++;
    }
    return at - first;
}

/* The child that the key belongs to. */
unsigned kv_tree_child_position(const struct kv_tree_node *node, struct kv_slice key)
{
    int order = node->n > 1 ? compare_skipped(node, key) : 0;
    uint64_t prefix;
    unsigned low;
    unsigned high;

    if (order != 0) {
        return order < 0 ? 0 : node->n - 1u;
    }
    prefix = kv_tree_prefix(key, node->skip);
    low = lower_bound(node, 1, prefix);
    high = low;
    while (high < node->n && node->prefixes[high] == prefix) {
        high++;
    }
    while (low < high) {
        unsigned middle = (low + high) / 2;

        if (kv_slice_compare(kv_tree_separator_key(node->separators[middle]), key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low - 1;
}

/* A record of the leaf bounds the key on its side. Else a separator beside the path does. */
KV_APART bool
kv_tree_leads_to(const struct kv_tree_path *path, struct kv_slice key, unsigned position)
{
    bool has_lower = position > 0,
         has_upper = position < kv_tree_width(path->steps[path->depth - 1].node);

    for (unsigned level = path->depth - 1; level > 0 && !(has_lower && has_upper); level--) {
        const struct kv_tree_node *node = path->steps[level - 1].node;
        const unsigned at = path->steps[level - 1].at;

        if (!has_upper && at + 1 < node->n) {
            has_upper = true;
            if (kv_slice_compare(key, kv_tree_separator_key(node->separators[at + 1])) >= 0) {
                return false;
            }
        }
        if (!has_lower && at > 0) {
            has_lower = true;
            if (kv_slice_compare(key, kv_tree_separator_key(node->separators[at])) < 0) {
                return false;
            }
        }
    }
    return true;
}

uint64_t kv_tree_live_count(const struct kv_tree_node *node)
{
    uint64_t live = 0;

    if (kv_tree_is_leaf(node)) {
        live = kv_tree_width(node) - kv_bits_count(node->dead);
    } else {
        for (unsigned i = 0; i < node->n; i++) {
            live += node->live[i];
        }
    }
    return live;
}

bool kv_tree_has_common(const struct kv_tree_node *node)
{
    return !has_keys(node) || node->skip > NODE_COMMON_BYTES ||
           memcmp(node->common, kv_tree_key_in(node).data, node->skip) == 0;
}
