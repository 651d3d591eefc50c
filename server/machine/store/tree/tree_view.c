/* Looking: count, rank, cursors, pins' checks. Nothing here changes a node. */
#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/store/tree/tree_internal.h"

uint64_t kv_tree_count(const struct kv_tree *tree)
{
    return tree->live;
}

static KV_FLAT uint64_t rank(const struct kv_tree *tree, struct kv_slice key, bool is_there)
{
    const struct kv_tree_node *node = tree->root;
    uint64_t before = 0;
    bool equal;
    unsigned at;

    while (!kv_tree_is_leaf(node)) {
        at = kv_tree_child_position(node, key);
#pragma GCC unroll 4
        for (unsigned i = 0; i < at; i++) {
            before += node->live[i];
        }
        node = kv_tree_step_down(node, at);
    }
    at = is_there && !node->pack ? kv_tree_loose_index_of(node, key)
                                 : kv_leaf_search(node, key, &equal);
    return before + at - kv_tree_dead_before(node, at);
}

uint64_t kv_tree_rank(const struct kv_tree *tree, struct kv_slice key)
{
    return key.size > 0 ? rank(tree, key, false) : 0;
}

uint64_t kv_tree_rank_of(const struct kv_tree *tree, struct kv_slice key)
{
    return rank(tree, key, true);
}

/* Returns the leaf of the n-th live record, and makes *n its number there. Reads no leaf.
 * ret_steps gets the inner nodes, and may be NULL. */
static struct kv_tree_node *
nth_leaf(const struct kv_tree *tree, uint64_t *n, struct kv_tree_step *ret_steps)
{
    struct kv_tree_node *node = tree->root;
    uint64_t left = *n, total = tree->live;

    KV_ASSERT(left < total);
    for (unsigned height = node->height; height > 0; height--) {
        const uint64_t *live = node->live;

        /* From the nearer end: lists and sorted sets are mostly used at their ends. */
        if (left <= total / 2) {
            for (; left >= *live; live++) {
                left -= *live;
            }
        } else {
            live += node->n;
            do {
                total -= *--live;
            } while (total > left);
            left -= total;
        }
        KV_ASSERT((size_t)(live - node->live) < node->n);
        if (ret_steps) {
            *ret_steps++ = (struct kv_tree_step){node, (unsigned)(live - node->live)};
        }
        total = *live;
        node = node->nodes[live - node->live];
    }
    *n = left;
    return node;
}

static unsigned nth_position(const struct kv_tree_node *leaf, uint64_t n)
{
    KV_ASSERT(n < kv_tree_live_count(leaf));
    return leaf->dead == 0 ? (unsigned)n : kv_bits_nth(~leaf->dead, (unsigned)n);
}

struct kv_record *kv_tree_nth(const struct kv_tree *tree, uint64_t n)
{
    const struct kv_tree_node *leaf = nth_leaf(tree, &n, NULL);

    kv_leaf_fetch_pack(leaf);
    return kv_leaf_get(leaf, nth_position(leaf, n), tree->copies);
}

KV_FLAT struct kv_slice
kv_tree_move_to_nth(struct kv_tree *tree, uint64_t n, struct kv_pack_key *memory)
{
    struct kv_tree_path *path = &tree->path;
    struct kv_tree_step *last = &path->steps[tree->root->height];

    if (path->depth == 0 || !path->has_rank || n - path->rank >= kv_tree_live_count(last->node)) {
        uint64_t in_leaf = n;

        last->node = nth_leaf(tree, &in_leaf, path->steps);
        kv_leaf_fetch_pack(last->node);
        path->depth = tree->root->height + 1u;
        path->has_rank = true;
        path->rank = n - in_leaf;
    }
    tree->is_run = true;
    last->at = nth_position(last->node, n - path->rank);
    return kv_leaf_key(last->node, last->at, memory);
}

void kv_tree_nth_many(const struct kv_tree *tree,
                      const uint64_t *ranks,
                      size_t n,
                      const struct kv_record **ret_records)
{
    const struct kv_tree_node *leaves[KV_TREE_PREFETCH_KEYS];
    uint64_t numbers[KV_TREE_PREFETCH_KEYS];
    unsigned at[KV_TREE_PREFETCH_KEYS];

    KV_ASSERT(n <= KV_TREE_PREFETCH_KEYS);
    for (size_t i = 0; i < n; i++) {
        numbers[i] = ranks[i];
        leaves[i] = nth_leaf(tree, &numbers[i], NULL);
        kv_tree_fetch(leaves[i], NODE_HEAD_BYTES);
    }
    for (size_t i = 0; i < n; i++) {
        at[i] = nth_position(leaves[i], numbers[i]);
        if (kv_leaf_is_packed(leaves[i], at[i])) {
            kv_table_prefetch_head(leaves[i]->pack);
        } else {
            __builtin_prefetch((const void *)kv_leaf_link(leaves[i], at[i]));
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (kv_leaf_is_packed(leaves[i], at[i])) {
            kv_table_prefetch(leaves[i]->pack, kv_leaf_row(leaves[i], at[i]));
        } else {
            __builtin_prefetch((*kv_leaf_link(leaves[i], at[i]))->bytes);
        }
    }
    for (size_t i = 0; i < n; i++) {
        ret_records[i] = kv_leaf_get(leaves[i], at[i], tree->copies);
    }
}

/* ---------------------------------------------------------------- cursors */

static void go_down(struct kv_tree_cursor *cursor, const struct kv_tree_node *node, bool to_last)
{
    for (;;) {
        KV_ASSERT(cursor->depth < KV_TREE_DEPTH_MAX);
        cursor->path[cursor->depth].node = node;
        cursor->path[cursor->depth].at = to_last ? kv_tree_width(node) - 1 : 0;
        cursor->depth++;
        if (kv_tree_is_leaf(node)) {
            return;
        }
        node = node->nodes[cursor->path[cursor->depth - 1].at];
    }
}

struct kv_record *kv_tree_cursor_get(const struct kv_tree_cursor *cursor)
{
    if (cursor->depth == 0) {
        return NULL;
    }
    return kv_leaf_get(
        cursor->path[cursor->depth - 1].node, cursor->path[cursor->depth - 1].at, cursor->copies);
}

/* The present position is beyond its leaf: on to the next leaf, or to the end. */
static void step_up(struct kv_tree_cursor *cursor, bool forward)
{
    while (--cursor->depth > 0) {
        const struct kv_tree_node *node = cursor->path[cursor->depth - 1].node;
        unsigned at = cursor->path[cursor->depth - 1].at;

        if (forward ? at + 1 < node->n : at > 0) {
            at = forward ? at + 1 : at - 1;
            cursor->path[cursor->depth - 1].at = at;
            go_down(cursor, node->nodes[at], !forward);
            return;
        }
    }
}

/* To the nearest subtree beside the present ones that holds a live record. */
static void step_to_live(struct kv_tree_cursor *cursor, bool forward)
{
    while (--cursor->depth > 0) {
        const struct kv_tree_node *node = cursor->path[cursor->depth - 1].node;
        unsigned *at = &cursor->path[cursor->depth - 1].at;

        while (forward ? *at + 1 < node->n : *at > 0) {
            *at = forward ? *at + 1 : *at - 1;
            if (node->live[*at] > 0) {
                go_down(cursor, node->nodes[*at], !forward);
                return;
            }
        }
    }
}

void kv_tree_skip_dead(struct kv_tree_cursor *cursor, bool forward)
{
    while (cursor->depth > 0) {
        const struct kv_tree_node *leaf = cursor->path[cursor->depth - 1].node;
        unsigned *at = &cursor->path[cursor->depth - 1].at;

        while (kv_tree_is_dead(leaf, *at) && (forward ? *at + 1 < kv_tree_width(leaf) : *at > 0)) {
            *at = forward ? *at + 1 : *at - 1;
        }
        if (!kv_tree_is_dead(leaf, *at)) {
            return;
        }
        step_to_live(cursor, forward);
    }
}

struct kv_slice kv_tree_next_key(struct kv_tree_cursor *cursor, struct kv_pack_key *memory)
{
    struct kv_slice key;

    kv_tree_skip_dead(cursor, true);
    KV_ASSERT(cursor->depth > 0);
    key = kv_leaf_key(
        cursor->path[cursor->depth - 1].node, cursor->path[cursor->depth - 1].at, memory);
    kv_tree_next(cursor);
    return key;
}

void kv_tree_next(struct kv_tree_cursor *cursor)
{
    if (cursor->depth > 0 && ++cursor->path[cursor->depth - 1].at >=
                                 kv_tree_width(cursor->path[cursor->depth - 1].node)) {
        step_up(cursor, true);
    }
}

void kv_tree_previous(struct kv_tree_cursor *cursor)
{
    if (cursor->depth > 0 && cursor->path[cursor->depth - 1].at-- == 0) {
        step_up(cursor, false);
    }
}

void kv_tree_cursor_prefetch(const struct kv_tree_cursor *cursor, unsigned ahead)
{
    const struct kv_tree_node *leaf = cursor->path[cursor->depth - 1].node;
    unsigned at = cursor->path[cursor->depth - 1].at + ahead;

    if (at < kv_tree_width(leaf) && !kv_leaf_is_packed(leaf, at)) {
        __builtin_prefetch(*kv_leaf_link(leaf, at));
    }
}

/* To the first record at or behind the key, which may lie one beyond its leaf's end. */
static KV_APART void
seek_record(const struct kv_tree *tree, struct kv_slice key, struct kv_tree_cursor *cursor)
{
    const struct kv_tree_node *node = tree->root;
    bool equal;

    cursor->depth = 0;
    cursor->copies = tree->copies;
    for (;;) {
        cursor->path[cursor->depth].node = node;
        if (kv_tree_is_leaf(node)) {
            cursor->path[cursor->depth++].at = kv_leaf_search(node, key, &equal);
            return;
        }
        cursor->path[cursor->depth].at = kv_tree_child_position(node, key);
        node = kv_tree_step_down(node, cursor->path[cursor->depth++].at);
    }
}

void kv_tree_seek(const struct kv_tree *tree,
                  struct kv_slice key,
                  struct kv_tree_cursor *ret_cursor)
{
    seek_record(tree, key, ret_cursor);
    if (ret_cursor->path[ret_cursor->depth - 1].at >=
        kv_tree_width(ret_cursor->path[ret_cursor->depth - 1].node)) {
        step_up(ret_cursor, true);
    }
}

void kv_tree_seek_first(const struct kv_tree *tree, struct kv_tree_cursor *ret_cursor)
{
    ret_cursor->depth = 0;
    ret_cursor->copies = tree->copies;
    if (kv_tree_width(tree->root) > 0) {
        go_down(ret_cursor, tree->root, false);
    }
}

void kv_tree_seek_before(const struct kv_tree *tree,
                         struct kv_slice key,
                         bool has_key,
                         struct kv_tree_cursor *ret_cursor)
{
    if (has_key) {
        seek_record(tree, key, ret_cursor);
        kv_tree_previous(ret_cursor);
        return;
    }
    ret_cursor->depth = 0;
    ret_cursor->copies = tree->copies;
    if (kv_tree_width(tree->root) > 0) {
        go_down(ret_cursor, tree->root, true);
    }
}

/* ---------------------------------------------------------------- checks */

static void check_leaf(const struct kv_tree_node *leaf)
{
    const unsigned width = kv_tree_width(leaf);
    struct kv_pack_key memory[2];
    struct kv_slice before = {0};

    KV_ASSERT(leaf->n <= leaf->capacity && (leaf->packed | leaf->dead) >> width == 0);
    KV_ASSERT(kv_bits_count(leaf->packed) == leaf->n_packed && !(leaf->packed & leaf->dead));
    KV_ASSERT(kv_bits_count(leaf->rows) == leaf->n_packed && !leaf->pack == !leaf->n_packed);
    for (unsigned at = 0, i = 0; at < width; at++) {
        const struct kv_slice key = kv_leaf_key(leaf, at, &memory[at % 2]);

        KV_ASSERT(at == 0 || kv_slice_compare(before, key) < 0);
        before = key;
        if (!kv_leaf_is_packed(leaf, at)) {
            KV_ASSERT(kv_tree_is_dead(leaf, at) == kv_leaf_loose(leaf)[i]->tombstone);
            KV_ASSERT(leaf->prefixes[i] == kv_tree_prefix(key, leaf->skip));
            KV_ASSERT(kv_tree_common_length(kv_tree_key_in(leaf), key, UINT16_MAX) >= leaf->skip);
            i++;
        }
    }
}

static unsigned check_node(const struct kv_tree_node *node,
                           struct kv_slice low,
                           bool has_low,
                           struct kv_slice high,
                           bool has_high,
                           bool is_root)
{
    unsigned depth = 0;

    KV_ASSERT(is_root || kv_tree_width(node) > 0);
    KV_ASSERT(kv_tree_has_common(node));
    if (kv_tree_is_leaf(node)) {
        struct kv_pack_key memory;

        check_leaf(node);
        KV_ASSERT(!has_low || kv_slice_compare(low, kv_leaf_key(node, 0, &memory)) <= 0);
        KV_ASSERT(!has_high ||
                  kv_slice_compare(kv_leaf_key(node, kv_tree_width(node) - 1, &memory), high) < 0);
        return 1;
    }
    for (unsigned i = 0; i < node->n; i++) {
        const struct separator *mine = node->separators[i];
        const struct separator *next = i + 1 < node->n ? node->separators[i + 1] : NULL;
        unsigned below;

        KV_ASSERT((i == 0) == !mine);
        KV_ASSERT(!mine ||
                  node->prefixes[i] == kv_tree_prefix(kv_tree_separator_key(mine), node->skip));
        KV_ASSERT(!mine || kv_tree_common_length(kv_tree_key_in(node),
                                                 kv_tree_separator_key(mine),
                                                 UINT16_MAX) >= node->skip);
        KV_ASSERT(node->live[i] == kv_tree_live_count(node->nodes[i]));
        below = check_node(node->nodes[i],
                           mine ? kv_tree_separator_key(mine) : low,
                           mine || has_low,
                           next ? kv_tree_separator_key(next) : high,
                           next || has_high,
                           false);
        KV_ASSERT(node->nodes[i]->height + 1 == node->height);
        KV_ASSERT(depth == 0 || depth == below);
        depth = below;
    }
    return depth + 1;
}

void kv_tree_check_invariants(const struct kv_tree *tree)
{
    KV_ASSERT(tree->live == kv_tree_live_count(tree->root));
    (void)check_node(tree->root, kv_slice_of(NULL, 0), false, kv_slice_of(NULL, 0), false, true);
}
