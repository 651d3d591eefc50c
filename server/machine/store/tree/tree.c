/* Invariants, checked by kv_tree_check_invariants:
 * M1 keys of a leaf ascend; all keys under a child lie between the separators at its sides.
 * M2 a node's live count is the sum of its children's, a leaf's the number of its records that are
 * no tombstones. M3 all leaves are at the same depth. M4 no node is empty but the root of an empty
 * tree. M5 the first `skip` bytes of a node's keys are the same; a prefix is the 8 bytes behind.
 */
#include "server/machine/store/tree/tree.h"

#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/store/tree/tree_internal.h"

#include <string.h>

/* ---------------------------------------------------------------- nodes and their memory */

static struct kv_tree_node *new_node(struct kv_tree *tree, unsigned height, unsigned capacity)
{
    struct kv_tree_node *node =
        kv_slabs_alloc(tree->slabs, height == 0 ? LEAF_BYTES(capacity) : sizeof *node);

    memset(node, 0, NODE_HEAD_BYTES);
    node->born = tree->epoch;
    node->height = (uint8_t)height;
    node->capacity = (uint8_t)capacity;
    tree->n_nodes++;
    return node;
}

static struct separator *new_separator(struct kv_tree *tree, struct kv_slice key)
{
    struct separator *separator = kv_slabs_alloc(tree->slabs, sizeof *separator + key.size);

    separator->references = 1;
    separator->size = (uint32_t)key.size;
    memcpy(separator->bytes, key.data, key.size);
    return separator;
}

static void release_separator(struct kv_tree *tree, struct separator *separator)
{
    if (separator && --separator->references == 0) {
        kv_slabs_free(tree->slabs, separator, sizeof *separator + separator->size);
    }
}

KV_APART void kv_tree_free_node(struct kv_tree *tree, struct kv_tree_node *node)
{
    if (!kv_tree_is_leaf(node)) {
        for (unsigned i = 0; i < node->n; i++) {
            release_separator(tree, node->separators[i]);
        }
    }
    kv_table_release(node->pack, tree->slabs);
    kv_slabs_free(tree->slabs, node, kv_tree_node_bytes(node));
    tree->n_nodes--;
}

/* Copies n children with their prefixes; the separators are then of both. */
static void copy_entries(struct kv_tree_node *to,
                         unsigned to_at,
                         const struct kv_tree_node *from,
                         unsigned from_at,
                         unsigned n)
{
    memmove(to->prefixes + to_at, from->prefixes + from_at, n * sizeof to->prefixes[0]);
    memmove(to->nodes + to_at, from->nodes + from_at, n * sizeof to->nodes[0]);
    memmove(to->separators + to_at, from->separators + from_at, n * sizeof to->separators[0]);
    memmove(to->live + to_at, from->live + from_at, n * sizeof to->live[0]);
}

KV_APART struct kv_tree_node *
kv_tree_copy_node(struct kv_tree *tree, const struct kv_tree_node *node, unsigned capacity)
{
    struct kv_tree_node *copy = new_node(tree, node->height, capacity);

    memcpy(copy, node, NODE_HEAD_BYTES);
    copy->born = tree->epoch;
    copy->capacity = (uint8_t)capacity;
    if (node->pack) {
        node->pack->references++;
    }
    if (kv_tree_is_leaf(node)) {
        kv_leaf_copy_loose(copy, 0, node, 0, node->n);
        return copy;
    }
    copy_entries(copy, 0, node, 0, node->n);
    for (unsigned i = 1; i < node->n; i++) {
        node->separators[i]->references++;
    }
    return copy;
}

/* The node itself, or a copy that may be changed. A leaf gets the capacity for n_loose records. */
static struct kv_tree_node *own(struct kv_tree *tree, struct kv_tree_node *node, unsigned n_loose)
{
    const unsigned capacity =
        n_loose > node->capacity ? kv_leaf_capacity_for(n_loose) : node->capacity;
    struct kv_tree_node *owned = node;

    if (node->born <= tree->newest_pin) {
        owned = kv_tree_copy_node(tree, node, capacity);
        kv_tree_retire_node(tree, node);
    } else if (capacity > node->capacity) {
        owned = kv_tree_copy_node(tree, node, capacity);
        kv_tree_free_node(tree, node);
    }
    owned->is_settled = false;
    return owned;
}

void kv_tree_init(struct kv_tree *tree, struct kv_slabs *slabs, struct kv_copies *copies)
{
    *tree = (struct kv_tree){.slabs = slabs, .copies = copies, .epoch = 1, .slots = LEAF_SLOTS};
    tree->root = new_node(tree, 0, LEAF_SLOTS);
}

static void free_subtree(struct kv_tree *tree, struct kv_tree_node *node)
{
    if (!kv_tree_is_leaf(node)) {
        for (unsigned i = 0; i < node->n; i++) {
            free_subtree(tree, node->nodes[i]);
        }
    } else {
        for (unsigned i = 0; i < node->n; i++) {
            struct kv_record *record = kv_leaf_loose(node)[i];

            while (record) {
                struct kv_record *older = record->older;

                kv_record_free(tree->slabs, record);
                record = older;
            }
        }
    }
    kv_tree_free_node(tree, node);
}

void kv_tree_deinit(struct kv_tree *tree)
{
    KV_ASSERT(!tree->pins);
    while (kv_tree_reclaim(tree, SIZE_MAX / 2)) {
    }
    if (tree->root) {
        free_subtree(tree, tree->root);
    }
    tree->root = NULL;
    KV_ASSERT(!tree->retired_first && tree->n_nodes == 0);
}

/* ---------------------------------------------------------------- changing */

static bool leads_to_end(const struct kv_tree_path *path)
{
    for (unsigned level = 0; level + 1 < path->depth; level++) {
        if (path->steps[level].at + 1 < path->steps[level].node->n) {
            return false;
        }
    }
    return path->depth > 0;
}

static struct kv_tree_node *leaf_of(const struct kv_tree_path *path)
{
    return path->steps[path->depth - 1].node;
}

/* Sets tree->path to the key's place; returns whether the key is there. Keys that come in order
 * mostly need no walk. */
static bool move_to(struct kv_tree *tree, struct kv_slice key)
{
    struct kv_tree_path *path = &tree->path;
    const struct kv_tree_node *former = path->depth > 0 ? leaf_of(path) : NULL;
    bool is_there;
    unsigned at;

    if (kv_tree_locate_in_run(tree, key, &at, &is_there)) {
        path->steps[path->depth - 1].at = at;
        return is_there;
    }
    is_there = kv_tree_locate(tree, key, path);
    /* After a split there is no former leaf: a run goes on. */
    tree->is_run = former ? leaf_of(path) == former : tree->is_run;
    return is_there;
}

/* Sets tree->path to the place after the last record. */
static void move_to_end(struct kv_tree *tree)
{
    struct kv_tree_path *path = &tree->path;

    if (!leads_to_end(path)) {
        struct kv_tree_node *node = tree->root;

        path->has_rank = false;
        for (path->depth = 0; !kv_tree_is_leaf(node); node = node->nodes[node->n - 1]) {
            KV_ASSERT(path->depth + 1 < KV_TREE_DEPTH_MAX);
            path->steps[path->depth].node = node;
            path->steps[path->depth++].at = node->n - 1u;
        }
        path->steps[path->depth++].node = node;
    }
    path->steps[path->depth - 1].at = kv_tree_width(leaf_of(path));
}

/* Returns where the tree points to the node of tree->path at this level. */
static struct kv_tree_node **link_at(struct kv_tree *tree, unsigned level)
{
    const struct kv_tree_path *path = &tree->path;

    return level > 0 ? &path->steps[level - 1].node->nodes[path->steps[level - 1].at] : &tree->root;
}

/* Makes every node of tree->path one that may be changed. Returns its leaf, which has the capacity
 * for `more` loose records unless it is full. */
static struct kv_tree_node *own_path(struct kv_tree *tree, unsigned more)
{
    struct kv_tree_path *path = &tree->path;
    struct kv_tree_node *leaf = leaf_of(path);

    tree->n_changes++;
    if (tree->newest_pin == 0 && leaf->n + more <= leaf->capacity) {
        leaf->is_settled = false;
        return leaf;
    }
    for (unsigned level = 0; level < path->depth; level++) {
        struct kv_tree_node *node = path->steps[level].node;
        struct kv_tree_node *owned = own(tree, node, node->n + more);

        if (owned != node) {
            *link_at(tree, level) = path->steps[level].node = owned;
        }
    }
    return leaf_of(path);
}

/* Nodes of the path were moved, or belong to a pin now. */
void kv_tree_forget_path(struct kv_tree *tree)
{
    tree->path.depth = 0;
}

static void add_live(struct kv_tree *tree, int64_t more)
{
    const struct kv_tree_path *path = &tree->path;

    tree->live += (uint64_t)more;
    for (unsigned i = 0; more != 0 && i + 1 < path->depth; i++) {
        path->steps[i].node->live[path->steps[i].at] += (uint64_t)more;
    }
}

/* Puts a child at position `at` of an inner node that has room. */
static void insert_child(struct kv_tree_node *node,
                         unsigned at,
                         struct kv_tree_node *child,
                         struct separator *separator)
{
    uint64_t prefix = 0;

    if (separator) {
        kv_tree_admit_key(node, kv_tree_separator_key(separator));
        prefix = kv_tree_prefix(kv_tree_separator_key(separator), node->skip);
    }
    copy_entries(node, at + 1, node, at, node->n - at);
    node->prefixes[at] = prefix;
    node->separators[at] = separator;
    node->nodes[at] = child;
    node->live[at] = kv_tree_live_count(child);
    node->n++;
}

/* Moves the upper part of a full node into a new one, from `keep` on; *ret_separator is its least
 * key. */
static KV_APART struct kv_tree_node *split_node(struct kv_tree *tree,
                                                struct kv_tree_node *node,
                                                unsigned keep,
                                                struct separator **ret_separator)
{
    struct kv_tree_node *right = new_node(tree, node->height, node->capacity);
    struct kv_pack_key memory;

    right->skip = node->skip;
    memcpy(right->common, node->common, sizeof right->common);
    if (kv_tree_is_leaf(node)) {
        kv_leaf_split(tree, node, keep, right);
        *ret_separator = new_separator(tree, kv_leaf_key(right, 0, &memory));
    } else {
        right->n = (uint8_t)(node->n - keep);
        copy_entries(right, 0, node, keep, right->n);
        *ret_separator = right->separators[0];
        right->separators[0] = NULL;
        node->n = (uint8_t)keep;
    }
    kv_tree_extend_skip(node);
    kv_tree_extend_skip(right);
    return right;
}

/* Hangs the new right sibling of path level `level` into its parent, splitting upwards as needed.
 */
static KV_APART void hang_sibling(struct kv_tree *tree,
                                  struct kv_tree_path *path,
                                  unsigned level,
                                  struct kv_tree_node *right,
                                  struct separator *separator)
{
    while (level > 0) {
        struct kv_tree_node *parent = path->steps[level - 1].node;
        unsigned at = path->steps[level - 1].at;
        struct kv_tree_node *target = parent;
        struct kv_tree_node *upper = NULL;
        struct separator *upper_separator = NULL;

        parent->live[at] = kv_tree_live_count(parent->nodes[at]);
        if (parent->n >= tree->slots) {
            unsigned keep = at + 1 == parent->n ? parent->n - 1u : parent->n / 2u;

            upper = split_node(tree, parent, keep, &upper_separator);
            if (at >= keep) {
                target = upper;
                at -= keep;
            }
        }
        insert_child(target, at + 1, right, separator);
        if (!upper) {
            return;
        }
        right = upper;
        separator = upper_separator;
        level--;
    }
    {
        struct kv_tree_node *root = new_node(tree, tree->root->height + 1u, INNER_CHILDREN);

        insert_child(root, 0, tree->root, NULL);
        insert_child(root, 1, right, separator);
        tree->root = root;
    }
}

/* Puts a record with a new key at the place of tree->path. */
static void insert_record(struct kv_tree *tree, struct kv_record *record)
{
    struct kv_tree_path *path = &tree->path;
    const unsigned width = kv_tree_width(leaf_of(path));
    const unsigned at = path->steps[path->depth - 1].at;
    struct kv_tree_node *leaf = own_path(tree, width < tree->slots || at < width);
    struct kv_tree_node *right;
    struct separator *separator;

    add_live(tree, !record->tombstone);
    if (width < tree->slots) {
        kv_leaf_insert(leaf, at, record);
        return;
    }
    /* Keys that come in order fill their leaves whole. */
    if (at == width) {
        right = new_node(tree, 0, LEAF_SLOTS);
        kv_leaf_insert(right, 0, record);
        separator = new_separator(tree, kv_record_key(record));
    } else {
        right = split_node(tree, leaf, width / 2, &separator);
        if (at <= width / 2) {
            kv_leaf_insert(leaf, at, record);
        } else {
            kv_leaf_insert(right, at - width / 2, record);
        }
    }
    hang_sibling(tree, path, path->depth - 1, right, separator);
    kv_tree_forget_path(tree);
}

KV_FLAT struct kv_record *kv_tree_put(struct kv_tree *tree, struct kv_record *record)
{
    struct kv_record *former;
    struct kv_tree_node *leaf;
    unsigned at;

    if (!move_to(tree, kv_record_key(record))) {
        insert_record(tree, record);
        return NULL;
    }
    at = tree->path.steps[tree->path.depth - 1].at;
    leaf = own_path(tree, kv_leaf_is_packed(leaf_of(&tree->path), at));
    former = kv_leaf_replace(tree, leaf, at, record);
    add_live(tree, (int64_t)former->tombstone - (int64_t)record->tombstone);
    /* The deletion of a range continues with the next record. */
    if (record->tombstone) {
        tree->path.steps[tree->path.depth - 1].at++;
    }
    return former;
}

bool kv_tree_append(struct kv_tree *tree, struct kv_record *record)
{
    struct kv_tree_path *path = &tree->path;
    struct kv_pack_key memory;
    unsigned width;

    move_to_end(tree);
    width = kv_tree_width(leaf_of(path));
    if (width > 0 && kv_slice_compare(kv_leaf_key(leaf_of(path), width - 1, &memory),
                                      kv_record_key(record)) >= 0) {
        return false;
    }
    insert_record(tree, record);
    return true;
}

void kv_tree_append_leaf(struct kv_tree *tree, struct kv_record *const *records, unsigned n)
{
    struct kv_tree_node *leaf = new_node(tree, 0, LEAF_SLOTS);
    struct separator *separator =
        kv_tree_width(tree->root) > 0 ? new_separator(tree, kv_record_key(records[0])) : NULL;

    KV_ASSERT(!tree->pins && n > 0 && n <= LEAF_SLOTS);
    memset(leaf->prefixes, 0, n * sizeof leaf->prefixes[0]);
    memcpy(kv_leaf_loose(leaf), records, n * sizeof records[0]);
    leaf->n = (uint8_t)n;
    (void)kv_tree_pack_at(tree, &leaf, INT64_MAX, true);
    kv_tree_find_skip(leaf);
    move_to_end(tree);
    add_live(tree, n);
    tree->n_changes += n; /* an idle process compresses the pack */
    if (separator) {
        hang_sibling(tree, &tree->path, tree->path.depth - 1, leaf, separator);
    } else {
        kv_tree_free_node(tree, tree->root);
        tree->root = leaf;
    }
    kv_tree_forget_path(tree);
}

/* Takes child `at` out of an inner node. */
static void remove_child(struct kv_tree *tree, struct kv_tree_node *node, unsigned at)
{
    release_separator(tree, node->separators[at]);
    copy_entries(node, at, node, at + 1, node->n - at - 1);
    node->n--;
    if (at == 0 && node->n > 0) {
        release_separator(tree, node->separators[0]);
        node->separators[0] = NULL;
    }
}

/* Moves everything of child at + 1 into child at, when they fit one node with room to spare. */
static bool merge_children(struct kv_tree *tree, struct kv_tree_node *parent, unsigned at)
{
    struct kv_tree_node *left = parent->nodes[at];
    struct kv_tree_node *right = parent->nodes[at + 1];
    const unsigned width = kv_tree_width(left) + kv_tree_width(right);

    if (width > tree->slots * 3 / 4) {
        return false;
    }
    left = parent->nodes[at] = own(tree, left, width);
    right = parent->nodes[at + 1] = own(tree, right, kv_tree_width(right));
    if (kv_tree_is_leaf(left)) {
        kv_leaf_join(tree, left, right);
    } else {
        copy_entries(left, left->n, right, 0, right->n);
        left->separators[left->n] = parent->separators[at + 1];
        left->separators[left->n]->references++;
    }
    left->n += right->n;
    kv_tree_find_skip(left);
    right->n = 0; /* its separators moved along */
    parent->live[at] += parent->live[at + 1];
    remove_child(tree, parent, at + 1);
    kv_tree_free_node(tree, right);
    return true;
}

/* After a removal: empty nodes go, small ones join a neighbour, a root with one child gives way to
 * it. All that are freed are owned: they were on the path, or are made so here. */
static KV_APART void tidy(struct kv_tree *tree)
{
    const struct kv_tree_path *path = &tree->path;
    bool changed = false;

    for (unsigned level = path->depth - 1; level > 0; level--) {
        struct kv_tree_node *node = path->steps[level].node;
        struct kv_tree_node *parent = path->steps[level - 1].node;
        unsigned at = path->steps[level - 1].at;

        if (kv_tree_width(node) == 0) {
            remove_child(tree, parent, at);
            kv_tree_free_node(tree, node);
            changed = true;
        } else if (kv_tree_width(node) < tree->slots / 4) {
            if (at + 1 < parent->n) {
                changed |= merge_children(tree, parent, at);
            } else if (at > 0) {
                changed |= merge_children(tree, parent, at - 1);
            }
        }
    }
    while (!kv_tree_is_leaf(tree->root) && tree->root->n <= 1) {
        struct kv_tree_node *root = tree->root;

        tree->root = root->n == 1 ? own(tree, root->nodes[0], 0) : new_node(tree, 0, LEAF_SLOTS);
        kv_tree_free_node(tree, root);
        changed = true;
    }
    if (changed) {
        kv_tree_forget_path(tree);
    }
}

/* Takes the key's record out, if it is this one (NULL: whichever). */
static KV_FLAT struct kv_record *
remove_record(struct kv_tree *tree, struct kv_slice key, const struct kv_record *only)
{
    struct kv_record *record;
    struct kv_tree_node *leaf;
    unsigned at;

    if (!move_to(tree, key)) {
        return NULL;
    }
    at = tree->path.steps[tree->path.depth - 1].at;
    leaf = leaf_of(&tree->path);
    if (only && (kv_leaf_is_packed(leaf, at) || *kv_leaf_link(leaf, at) != only)) {
        return NULL;
    }
    record = kv_leaf_remove(tree, own_path(tree, 0), at);
    add_live(tree, -(int64_t)!record->tombstone);
    if (kv_tree_width(leaf_of(&tree->path)) < tree->slots / 4) {
        tidy(tree);
    }
    return record;
}

struct kv_record *kv_tree_remove(struct kv_tree *tree, struct kv_slice key)
{
    return remove_record(tree, key, NULL);
}

bool kv_tree_remove_record(struct kv_tree *tree, const struct kv_record *record)
{
    return remove_record(tree, kv_record_key(record), record) != NULL;
}
