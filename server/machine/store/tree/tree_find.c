/* Finds keys, and fetches them into the processor's cache before that.
 *
 * A prefetch leaves a hint: the key's position in each node on its way. The tree may change
 * before the hint is used, and another key may have the same hash. So a hint is never trusted. It
 * leads from the present root to some leaf, and that leaf's keys show whether it is the right one.
 */
#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/store/tree/tree_internal.h"

enum {
    HEIGHT_MIN = 2,          /* a lower tree is in the cache, and soon searched */
    RECORD_BYTES_MAX = 512u, /* the processor notices by itself that more is read */
};

static bool has_hints(const struct kv_tree *tree)
{
    return tree->root->height >= HEIGHT_MIN && tree->root->height < KV_TREE_HINT_HEIGHTS;
}

/* Returns 24 bits. A collision costs only a search, so the hash need not withstand an attack. */
static uint32_t hash_of(struct kv_slice key)
{
    const uint64_t factor = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t hash = key.size;

    if (key.size < 8) {
        for (size_t at = 0; at < key.size; at++) {
            hash = hash << 8 | key.data[at];
        }
    } else {
        for (size_t at = 0; at < key.size - 8; at += 8) {
            hash = __builtin_bswap64((hash ^ kv_get_u64(key.data + at)) * factor);
        }
        hash ^= kv_get_u64_be(key.data + key.size - 8);
    }
    return (uint32_t)(hash * factor >> 40);
}
_Static_assert(KV_TREE_HINTS == 1 << 8, "a hash has the index of a hint, and its 16 bits");

/* Returns the key's hint, or NULL. */
static const struct kv_tree_hint *hint_of(const struct kv_tree *tree, struct kv_slice key)
{
    uint32_t hash;

    if (!has_hints(tree)) {
        return NULL;
    }
    hash = hash_of(key);
    return tree->hints[hash >> 16].hash == (uint16_t)hash ? &tree->hints[hash >> 16] : NULL;
}

static bool has_key_at(const struct kv_tree_node *leaf, unsigned at, struct kv_slice key)
{
    struct kv_slice own;

    if (at >= kv_tree_width(leaf)) {
        return false;
    }
    if (kv_leaf_is_packed(leaf, at)) {
        return kv_table_has_key(leaf->pack, kv_leaf_row(leaf, at), key);
    }
    own = kv_record_key(*kv_leaf_link(leaf, at));
    return own.size == key.size && kv_tree_same_bytes(own.data, key.data, key.size);
}

/* As kv_leaf_search(), but tries the position `guess` first. */
static unsigned search_leaf(const struct kv_tree_node *leaf,
                            struct kv_slice key,
                            unsigned guess,
                            bool *ret_is_there)
{
    *ret_is_there = has_key_at(leaf, guess, key);
    return *ret_is_there ? guess : kv_leaf_search(leaf, key, ret_is_there);
}

/* Walks to a leaf: by the hint, or without one by the key. */
static inline bool walk(const struct kv_tree *tree,
                        struct kv_slice key,
                        const struct kv_tree_hint *hint,
                        struct kv_tree_path *ret_path)
{
    struct kv_tree_node *node = tree->root;
    struct kv_tree_step *step = ret_path->steps;
    size_t height = node->height;
    bool is_there;

    KV_ASSERT(height < KV_TREE_DEPTH_MAX);
    ret_path->has_rank = false;
    ret_path->depth = (unsigned)height + 1;
    for (; height > 0; height--, step++) {
        const unsigned at = !hint                               ? kv_tree_child_position(node, key)
                            : hint->positions[height] < node->n ? hint->positions[height]
                                                                : 0;

        *step = (struct kv_tree_step){node, at};
        node = hint ? node->nodes[at] : kv_tree_step_down(node, at);
    }
    step->node = node;
    step->at = hint ? search_leaf(node, key, hint->positions[0], &is_there)
                    : kv_leaf_search(node, key, &is_there);
    return is_there;
}

/* A key between two records of a leaf belongs to that leaf. */
static bool is_between_records(const struct kv_tree_path *path, unsigned at)
{
    return at > 0 && at < kv_tree_width(path->steps[path->depth - 1].node);
}

bool kv_tree_locate(const struct kv_tree *tree, struct kv_slice key, struct kv_tree_path *ret_path)
{
    const struct kv_tree_hint *hint = hint_of(tree, key);

    if (hint) {
        const bool is_there = walk(tree, key, hint, ret_path);

        if (is_there || is_between_records(ret_path, ret_path->steps[ret_path->depth - 1].at)) {
            return is_there;
        }
    }
    return walk(tree, key, NULL, ret_path);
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
    return *ret_is_there || is_between_records(path, *ret_at) ||
           kv_tree_leads_to(path, key, *ret_at);
}

KV_FLAT struct kv_record *kv_tree_find(const struct kv_tree *tree, struct kv_slice key)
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

    if (hint_of(tree, key)) {
        return;
    }
    for (unsigned height = node->height; height > 0; height--) {
        node = kv_tree_step_down(node, kv_tree_child_position(node, key));
    }
}

/* A key on its way down. */
struct descent {
    struct kv_slice key;
    struct kv_tree_hint *hint;
    const struct kv_tree_node *node;
    unsigned at;                    /* in the node */
    unsigned n_candidates;          /* among the loose records of a leaf */
    const struct kv_record *record; /* probably the key's; NULL: not known */
};

/* Takes all keys down one level. No key waits for a node before all have asked for theirs. */
static void descend(struct descent *descents, size_t n, unsigned height)
{
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        const struct kv_tree_node *node = descent->node;
        const unsigned at = kv_tree_child_position(node, descent->key);

        descent->at = at;
        descent->hint->positions[height] = (uint8_t)at;
        __builtin_prefetch((const void *)&node->nodes[at]);
        __builtin_prefetch(&node->live[at]); /* for a key that comes or goes */
    }
    for (struct descent *descent = descents; descent < descents + n; descent++) {
        descent->node = descent->node->nodes[descent->at];
        if (height == 1) {
            kv_tree_fetch(descent->node, NODE_HEAD_BYTES);
        } else if (height == 2) {
            kv_tree_fetch(descent->node, offsetof(struct kv_tree_node, nodes));
        }
    }
}

/* The head of a leaf tells what else a search reads. */
static void fetch_leaves(struct descent *descents, size_t n)
{
    for (const struct descent *descent = descents; descent < descents + n; descent++) {
        const struct kv_tree_node *leaf = descent->node;

#pragma GCC unroll 8
        for (unsigned i = 0; i < LEAF_SLOTS; i += 8) {
            if (i % 16 == 0 && i >= leaf->n) {
                break;
            }
            __builtin_prefetch((const char *)leaf->prefixes + (i + 7) * sizeof leaf->prefixes[0]);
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
        descent->hint->positions[0] = (uint8_t)descent->at;
        for (uint64_t at = 128; at < size + 63 && at < RECORD_BYTES_MAX; at += 64) {
            __builtin_prefetch((const char *)descent->record + at);
        }
    }
}

KV_FLAT void kv_tree_prefetch_many(struct kv_tree *tree, const struct kv_slice *keys, size_t n_keys)
{
    struct descent descents[KV_TREE_PREFETCH_KEYS];
    uint32_t last_hash = UINT32_MAX;
    size_t n = 0;

    KV_ASSERT(n_keys <= KV_TREE_PREFETCH_KEYS);
    if (!has_hints(tree)) {
        return;
    }
    for (size_t i = 0; i < n_keys; i++) {
        __builtin_prefetch(keys[i].data);
    }
    for (size_t i = 0; i < n_keys; i++) {
        const uint32_t hash = hash_of(keys[i]);
        struct kv_tree_hint *hint = &tree->hints[hash >> 16];

        if (hash != last_hash) {
            hint->hash = (uint16_t)hash;
            descents[n++] = (struct descent){.key = keys[i], .hint = hint, .node = tree->root};
        }
        last_hash = hash;
    }
    for (unsigned height = tree->root->height; height > 0; height--) {
        descend(descents, n, height);
    }
    fetch_leaves(descents, n);
    fetch_records(descents, n);
}
