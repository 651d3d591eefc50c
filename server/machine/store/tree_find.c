/* Finds keys, and fetches them into the processor's cache before that.
 *
 * A prefetch leaves a hint: the positions of the children on the key's way. The tree may change
 * before the hint is used, and another key may have the same hash. So a hint is never trusted. It
 * leads from the present root to some leaf, and that leaf's keys show whether it is the right one.
 */
#include "common/assert.h"
#include "server/machine/store/tree_internal.h"

/* Most keys are short: a call would cost as much as the hash. */
#define XXH_INLINE_ALL
#include <xxhash.h>

/* A hint has the upper bits of the key's hash. Below these it has a position for each height. */
enum { POSITION_BITS = 6, HEIGHT_MAX = 7, WAY_BITS = POSITION_BITS * HEIGHT_MAX };
_Static_assert(INNER_CHILDREN <= 1 << POSITION_BITS, "a position fits its bits");

enum {
    HEIGHT_MIN = 2,          /* a lower tree is in the cache, and soon searched */
    RECORD_BYTES_MAX = 512u, /* the processor notices by itself that more is read */
};

static bool has_hints(const struct kv_tree *tree)
{
    return tree->root->height >= HEIGHT_MIN && tree->root->height <= HEIGHT_MAX;
}

static uint64_t hash_of(struct kv_slice key)
{
    return XXH3_64bits(key.data, key.size);
}

/* Returns the key's hint, or 0. */
static uint64_t hint_of(const struct kv_tree *tree, struct kv_slice key)
{
    uint64_t hash, hint;

    if (!has_hints(tree)) {
        return 0;
    }
    hash = hash_of(key);
    hint = tree->hints[hash % KV_TREE_HINTS];
    return (hint ^ hash) >> WAY_BITS == 0 ? hint : 0;
}

/* Walks to a leaf: by the hint, or without one by the key. */
static bool
walk(const struct kv_tree *tree, struct kv_slice key, uint64_t hint, struct kv_tree_path *ret_path)
{
    struct kv_tree_node *node = tree->root;
    unsigned depth = 0;
    bool is_there;

    KV_ASSERT(node->height < KV_TREE_DEPTH_MAX);
    for (unsigned height = node->height; height > 0; height--) {
        unsigned at;

        if (hint != 0) {
            at = (unsigned)(hint >> POSITION_BITS * (height - 1)) % (1u << POSITION_BITS);
            at = at < node->n ? at : node->n - 1;
        } else {
            at = kv_tree_child_position(node, key);
        }
        ret_path->steps[depth].node = node;
        ret_path->steps[depth++].at = at;
        node = hint != 0 ? node->nodes[at] : kv_tree_step_down(node, at);
    }
    ret_path->steps[depth].node = node;
    ret_path->steps[depth].at = kv_tree_leaf_position(node, key, &is_there);
    ret_path->depth = depth + 1;
    return is_there;
}

/* A key between two records of a leaf belongs to that leaf. */
static bool is_between_records(const struct kv_tree_path *path)
{
    const unsigned at = path->steps[path->depth - 1].at;

    return at > 0 && at < path->steps[path->depth - 1].node->n;
}

bool kv_tree_locate(const struct kv_tree *tree, struct kv_slice key, struct kv_tree_path *ret_path)
{
    const uint64_t hint = hint_of(tree, key);

    if (walk(tree, key, hint, ret_path)) {
        return true;
    }
    return hint != 0 && !is_between_records(ret_path) && walk(tree, key, 0, ret_path);
}

struct kv_record *kv_tree_find(const struct kv_tree *tree, struct kv_slice key)
{
    const struct kv_tree_node *leaf;
    struct kv_tree_path path;
    bool is_there;
    unsigned at;

    if (tree->is_run && kv_tree_leads_to(&tree->path, key)) {
        leaf = tree->path.steps[tree->path.depth - 1].node;
        at = kv_tree_leaf_position(leaf, key, &is_there);
    } else {
        is_there = kv_tree_locate(tree, key, &path);
        leaf = path.steps[path.depth - 1].node;
        at = path.steps[path.depth - 1].at;
    }
    return is_there ? leaf->records[at] : NULL;
}

/* ---------------------------------------------------------------- prefetching */

void kv_tree_prefetch(const struct kv_tree *tree, struct kv_slice key)
{
    const struct kv_tree_node *node = tree->root;

    if (hint_of(tree, key) != 0) {
        return;
    }
    for (unsigned height = node->height; height > 0; height--) {
        node = kv_tree_step_down(node, kv_tree_child_position(node, key));
    }
}

/* A key on its way down. */
struct descent {
    struct kv_slice key;
    uint64_t hash;
    uint64_t way;
    const struct kv_tree_node *node;
    const struct kv_record *record;
};

/* Takes all keys down one level. No key waits for a node before all have asked for theirs. */
static void descend(struct descent *descents, size_t n, unsigned height)
{
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        const unsigned at = kv_tree_child_position(descent->node, descent->key);

        descent->way = descent->way << POSITION_BITS | at;
        descent->node = kv_tree_step_down(descent->node, at);
        if (height == 2) {
            kv_tree_fetch(descent->node, offsetof(struct kv_tree_node, nodes));
        }
    }
}

/* A change reads the whole record for the state hash, and a get for its reply. */
static void fetch_records(struct descent *descents, size_t n)
{
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        descent->record = kv_tree_leaf_prefetch(descent->node, descent->key);
    }
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        const uint64_t size = descent->record ? kv_record_cost(descent->record) : 0;

        for (uint64_t at = 128; at < size + 63 && at < RECORD_BYTES_MAX; at += 64) {
            __builtin_prefetch((const char *)descent->record + at);
        }
    }
}

void kv_tree_prefetch_many(struct kv_tree *tree, const struct kv_slice *keys, size_t n_keys)
{
    struct descent descents[KV_TREE_PREFETCH_KEYS];
    size_t n = 0;

    KV_ASSERT(n_keys <= KV_TREE_PREFETCH_KEYS);
    if (!has_hints(tree)) {
        return;
    }
    for (size_t i = 0; i < n_keys; i++) {
        const uint64_t hash = hash_of(keys[i]);

        if (n == 0 || hash != descents[n - 1].hash) {
            descents[n++] = (struct descent){.key = keys[i], .hash = hash, .node = tree->root};
        }
    }
    for (unsigned height = tree->root->height; height > 0; height--) {
        descend(descents, n, height);
    }
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        tree->hints[descent->hash % KV_TREE_HINTS] =
            descent->hash >> WAY_BITS << WAY_BITS | descent->way;
    }
    fetch_records(descents, n);
}
