/* Work on one leaf after the other that changes no content: packing and defragmentation. No pin is
 * held, and nothing waits to be freed. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "server/machine/store/tree/tree_internal.h"

enum {
    PACK_ROWS_MIN = 4,   /* fewer records take less memory loose */
    PACK_LINES_MAX = 16, /* a search reads few of more */
    CHANGES_MIN = 8,     /* rows that come or go: a new pack costs as much for one as for many */
    COMPRESS_WORK = 8 * KV_RECORD_PACK_WORK, /* of a row */
};

/* Returns where the tree points to the key's leaf, and sets the key to the least one of the next
 * leaf. With `moves` it moves the inner nodes and separators on the way. */
static struct kv_tree_node **next_leaf(struct kv_tree *tree, struct kv_buf *key, bool moves)
{
    const struct kv_slice from =
        key->size > 0 ? kv_slice_of(key->data, key->size) : kv_slice_str("");
    struct kv_tree_node **link = &tree->root;
    const struct separator *next = NULL;

    KV_ASSERT(!tree->pins && !tree->retired_first);
    kv_tree_forget_path(tree);
    while (!kv_tree_is_leaf(*link)) {
        struct kv_tree_node *node = moves ? kv_slabs_move(tree->slabs, *link, sizeof *node) : *link;
        const unsigned at = kv_tree_child_position(node, from);
        struct separator *separator = node->separators[at];

        *link = node;
        if (moves && separator && kv_slabs_may_move(tree->slabs, separator)) {
            KV_ASSERT(separator->references == 1);
            node->separators[at] =
                kv_slabs_move(tree->slabs, separator, sizeof *separator + separator->size);
        }
        if (at + 2 < node->n) {
            __builtin_prefetch(node->nodes[at + 1]);
            __builtin_prefetch(node->separators[at + 2]);
        }
        next = at + 1 < node->n ? node->separators[at + 1] : next;
        link = &node->nodes[at];
    }
    kv_buf_clear(key);
    /* Without memory for the key, the rest of the tree stays as it is. */
    if (next && kv_buf_append(key, next->bytes, next->size) != 0) {
        kv_buf_clear(key);
    }
    return link;
}

/* ---------------------------------------------------------------- packing */

/* Returns the positions of the loose records that can be packed now. Notes if no other ever can. */
static uint64_t choose(struct kv_tree_node *leaf, int64_t before_revision)
{
    struct kv_record *const *records = kv_leaf_loose(leaf);
    uint64_t loose = ~leaf->packed, chosen = 0;

    for (unsigned i = 0; i < leaf->n; i++) {
        __builtin_prefetch(records[i]);
        __builtin_prefetch(records[i]->bytes);
    }
    leaf->is_settled = true;
    for (unsigned i = 0; i < leaf->n; i++, loose &= loose - 1) {
        if (!kv_pack_takes(records[i])) {
            continue;
        }
        if (records[i]->older || records[i]->mod_revision >= before_revision) {
            leaf->is_settled = false;
        } else {
            chosen |= loose & -loose;
        }
    }
    return chosen;
}

static uint8_t search_lines(const struct kv_table *pack)
{
    return (uint8_t)kv_min_size(kv_table_search_bytes(pack) / 64 + 2, PACK_LINES_MAX);
}

/* Gives the leaf a new pack, of the records at these positions. They include all packed ones. */
static void repack(struct kv_tree *tree, struct kv_tree_node *leaf, uint64_t positions)
{
    const size_t mark = kv_copies_mark(tree->copies);
    struct kv_record **records = kv_leaf_loose(leaf);
    struct kv_record *rows[LEAF_SLOTS];
    uint64_t loose = ~leaf->packed;
    unsigned n_rows = 0, n_kept = 0;

    for (uint64_t left = positions; left != 0; left &= left - 1) {
        rows[n_rows++] = kv_leaf_get(leaf, (unsigned)__builtin_ctzll(left), tree->copies);
    }
    kv_table_release(leaf->pack, tree->slabs);
    leaf->pack = kv_pack_new(rows, n_rows, tree->slabs);
    kv_copies_rewind(tree->copies, mark);
    for (unsigned i = 0; i < leaf->n; i++, loose &= loose - 1) {
        if (positions & loose & -loose) {
            kv_record_free(tree->slabs, records[i]);
        } else {
            leaf->prefixes[n_kept] = leaf->prefixes[i];
            records[n_kept++] = records[i];
        }
    }
    leaf->n = (uint8_t)n_kept;
    leaf->n_packed = (uint8_t)n_rows;
    leaf->packed = positions;
    leaf->rows = kv_bits_below(UINT64_MAX, n_rows);
    leaf->pack_lines = search_lines(leaf->pack);
}

size_t kv_tree_pack_at(struct kv_tree *tree,
                       struct kv_tree_node **link,
                       int64_t before_revision,
                       bool is_thorough)
{
    struct kv_tree_node *leaf = *link;
    size_t work = (size_t)leaf->n * KV_RECORD_LOOK_WORK;
    const unsigned n_unused = leaf->pack ? (unsigned)leaf->pack->n_rows - leaf->n_packed : 0;
    const unsigned least = !leaf->pack ? PACK_ROWS_MIN : is_thorough ? 1 : CHANGES_MIN;
    uint64_t chosen;

    if (leaf->is_settled || n_unused + leaf->n < least) {
        return 0;
    }
    chosen = choose(leaf, before_revision);
    if (n_unused + kv_bits_count(chosen) < least) {
        leaf->is_settled = leaf->is_settled && (!leaf->pack || (n_unused == 0 && chosen == 0));
    } else {
        repack(tree, leaf, leaf->packed | chosen);
        work += (size_t)leaf->n_packed * KV_RECORD_PACK_WORK;
    }
    if (leaf->pack && leaf->capacity > kv_leaf_capacity_for(leaf->n)) {
        *link = kv_tree_copy_node(tree, leaf, kv_leaf_capacity_for(leaf->n));
        kv_tree_free_node(tree, leaf);
    }
    return work;
}

size_t kv_tree_pack_leaf(struct kv_tree *tree,
                         struct kv_buf *key,
                         int64_t before_revision,
                         bool is_thorough)
{
    struct kv_tree_node **link = next_leaf(tree, key, false);
    const size_t work = kv_tree_pack_at(tree, link, before_revision, is_thorough);
    struct kv_tree_node *leaf = *link;

    if (!is_thorough || !leaf->pack || !kv_table_may_compress(leaf->pack)) {
        return work;
    }
    leaf->pack = kv_table_compress(leaf->pack, tree->slabs);
    leaf->pack_lines = search_lines(leaf->pack);
    return work + (size_t)leaf->pack->n_rows * COMPRESS_WORK;
}

/* ---------------------------------------------------------------- defragmentation */

struct kv_record **kv_tree_link(struct kv_tree *tree, struct kv_slice key)
{
    struct kv_tree_path path;
    const bool is_there = kv_tree_locate(tree, key, &path);
    const struct kv_tree_node *leaf = path.steps[path.depth - 1].node;
    const unsigned at = path.steps[path.depth - 1].at;

    KV_ASSERT(!tree->pins && !tree->retired_first);
    return is_there && !kv_leaf_is_packed(leaf, at) ? kv_leaf_link(leaf, at) : NULL;
}

size_t kv_tree_move_leaf(struct kv_tree *tree, struct kv_buf *key, kv_tree_move_fn fn, void *arg)
{
    struct kv_tree_node **link = next_leaf(tree, key, true);
    struct kv_tree_node *leaf = kv_slabs_move(tree->slabs, *link, kv_tree_node_bytes(*link));
    struct kv_record **records = kv_leaf_loose(leaf);
    size_t work = leaf->n;

    *link = leaf;
    if (leaf->pack && kv_slabs_may_move(tree->slabs, leaf->pack)) {
        work += KV_RECORD_LOOK_WORK + (size_t)leaf->pack->size / 16;
        if (leaf->pack->references > 1) {
            work += (size_t)leaf->n_packed * KV_RECORD_PACK_WORK;
            repack(tree, leaf, leaf->packed);
        }
        leaf->pack = kv_table_move(leaf->pack, tree->slabs);
    }
    for (unsigned i = 0; i < leaf->n; i++) {
        if (kv_slabs_may_move(tree->slabs, records[i])) {
            work += kv_record_move_work(records[i]);
            records[i] = fn(arg, records[i]);
        }
    }
    return work;
}
