/* Finds keys, and fetches them into the processor's cache before that.
 *
 * A prefetch leaves a hint: the key's position in each node on its way. The tree may change
 * before the hint is used, and another key may have the same hash. So a hint is never trusted. It
 * leads from the present root to some leaf, and that leaf's keys show whether it is the right one.
 */
#include "common/assert.h"
#include "server/machine/store/tree/tree_internal.h"

/* Most keys are short: a call would cost as much as the hash. */
#define XXH_INLINE_ALL
#include <xxhash.h>

/* A hint has the upper bits of the key's hash. Below these it has a position for each height. */
enum { POSITION_BITS = 6, HEIGHT_MAX = 7, WAY_BITS = POSITION_BITS * (HEIGHT_MAX + 1) };
_Static_assert(LEAF_SLOTS < 1 << POSITION_BITS, "a position fits its bits");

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

static unsigned position_at(uint64_t hint, unsigned height)
{
    return (unsigned)(hint >> POSITION_BITS * height) % (1u << POSITION_BITS);
}

/* As kv_leaf_search(), but tries the position `guess` first. */
static unsigned search_leaf(const struct kv_tree_node *leaf,
                            struct kv_slice key,
                            unsigned guess,
                            bool *ret_is_there)
{
    *ret_is_there = guess < kv_tree_width(leaf) &&
                    (kv_leaf_is_packed(leaf, guess)
                         ? kv_table_has_key(leaf->pack, kv_leaf_row(leaf, guess), key)
                         : kv_slice_equal(kv_record_key(*kv_leaf_link(leaf, guess)), key));
    return *ret_is_there ? guess : kv_leaf_search(leaf, key, ret_is_there);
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
            at = position_at(hint, height) < node->n ? position_at(hint, height) : node->n - 1u;
        } else {
            at = kv_tree_child_position(node, key);
        }
        ret_path->steps[depth].node = node;
        ret_path->steps[depth++].at = at;
        node = hint != 0 ? node->nodes[at] : kv_tree_step_down(node, at);
    }
    ret_path->steps[depth].node = node;
    ret_path->steps[depth].at =
        search_leaf(node, key, hint != 0 ? position_at(hint, 0) : LEAF_SLOTS, &is_there);
    ret_path->depth = depth + 1;
    return is_there;
}

/* A key between two records of a leaf belongs to that leaf. */
static bool is_between_records(const struct kv_tree_path *path, unsigned at)
{
    return at > 0 && at < kv_tree_width(path->steps[path->depth - 1].node);
}

bool kv_tree_locate(const struct kv_tree *tree, struct kv_slice key, struct kv_tree_path *ret_path)
{
    const uint64_t hint = hint_of(tree, key);

    if (walk(tree, key, hint, ret_path)) {
        return true;
    }
    return hint != 0 && !is_between_records(ret_path, ret_path->steps[ret_path->depth - 1].at) &&
           walk(tree, key, 0, ret_path);
}

bool kv_tree_locate_in_run(const struct kv_tree *tree,
                           struct kv_slice key,
                           unsigned *ret_at,
                           bool *ret_is_there)
{
    const struct kv_tree_path *path = &tree->path;

    if (!tree->is_run || path->depth == 0) {
        return false;
    }
    *ret_at = search_leaf(
        path->steps[path->depth - 1].node, key, path->steps[path->depth - 1].at, ret_is_there);
    return *ret_is_there || is_between_records(path, *ret_at) || kv_tree_leads_to(path, key);
}

struct kv_record *kv_tree_find(const struct kv_tree *tree, struct kv_slice key)
{
    const struct kv_tree_node *leaf;
    struct kv_tree_path path;
    bool is_there;
    unsigned at;

    if (kv_tree_locate_in_run(tree, key, &at, &is_there)) {
        leaf = tree->path.steps[tree->path.depth - 1].node;
    } else {
        is_there = kv_tree_locate(tree, key, &path);
        leaf = path.steps[path.depth - 1].node;
        at = path.steps[path.depth - 1].at;
    }
    return is_there ? kv_leaf_get(leaf, at, tree->copies) : NULL;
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
    unsigned at;                    /* in the node */
    unsigned n_candidates;          /* among the loose records of a leaf */
    const struct kv_record *record; /* probably the key's; NULL: not known */
};

/* Takes all keys down one level. No key waits for a node before all have asked for theirs. */
static void descend(struct descent *descents, size_t n, unsigned height)
{
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        descent->at = kv_tree_child_position(descent->node, descent->key);
        descent->way = descent->way << POSITION_BITS | descent->at;
        __builtin_prefetch((const void *)&descent->node->nodes[descent->at]);
        __builtin_prefetch(&descent->node->live[descent->at]); /* for a key that comes or goes */
    }
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        descent->node = descent->node->nodes[descent->at];
        if (height == 2) {
            kv_tree_fetch(descent->node, offsetof(struct kv_tree_node, nodes));
        } else if (height == 1) {
            kv_tree_fetch(descent->node, NODE_HEAD_BYTES);
        }
    }
}

/* The head of a leaf tells what else a search reads. */
static void fetch_leaves(struct descent *descents, size_t n)
{
    for (const struct descent *descent = descents; descent < descents + n; descent++) {
        const struct kv_tree_node *leaf = descent->node;

        for (unsigned i = 0; leaf->n > 0 && i < leaf->n + 8u; i += 8) {
            __builtin_prefetch((const char *)leaf->prefixes + i * sizeof leaf->prefixes[0]);
        }
    }
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        const struct kv_tree_node *leaf = descent->node;

        descent->n_candidates = kv_tree_loose_candidates(leaf, descent->key, &descent->at);
        __builtin_prefetch((const void *)(kv_leaf_loose(leaf) + descent->at));
        /* A new key moves the pointers after it. */
        for (unsigned i = descent->at; descent->n_candidates != 1 && i < leaf->n; i += 8) {
            __builtin_prefetch((const void *)(kv_leaf_loose(leaf) + i + 8));
        }
    }
}

/* Returns the key's position in a leaf with a pack. */
static unsigned fetch_row(const struct kv_tree_node *leaf, struct kv_slice key)
{
    bool is_there;
    const unsigned at = kv_leaf_search_both(leaf, key, &is_there);

    if (is_there && kv_leaf_is_packed(leaf, at)) {
        kv_table_prefetch(leaf->pack, kv_leaf_row(leaf, at));
    }
    return is_there ? at : LEAF_SLOTS;
}

/* A change reads the whole record for the state hash, and a get for its reply. */
static void fetch_records(struct descent *descents, size_t n)
{
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        const struct kv_tree_node *leaf = descent->node;
        struct kv_record *const *candidates = kv_leaf_loose(leaf) + descent->at;

        for (unsigned i = 0; i < descent->n_candidates; i++) {
            __builtin_prefetch(candidates[i]);
            __builtin_prefetch((const char *)candidates[i] + 64);
        }
        if (descent->n_candidates == 1) {
            descent->record = candidates[0];
        } else {
            descent->at = LEAF_SLOTS;
            kv_leaf_fetch_pack(leaf);
        }
    }
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        const uint64_t size = descent->record ? kv_record_cost(descent->record) : 0;

        if (descent->node->pack) {
            descent->at = descent->record ? kv_bits_nth(~descent->node->packed, descent->at)
                                          : fetch_row(descent->node, descent->key);
        }
        descent->way = descent->way << POSITION_BITS | descent->at;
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
        __builtin_prefetch(keys[i].data);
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
    fetch_leaves(descents, n);
    fetch_records(descents, n);
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        tree->hints[descent->hash % KV_TREE_HINTS] =
            descent->hash >> WAY_BITS << WAY_BITS | descent->way;
    }
}
