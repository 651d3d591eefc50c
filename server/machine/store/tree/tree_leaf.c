/* The records of a leaf by their position, whether they are loose or packed.
 *
 * A pack never changes. A row that is replaced or removed only leaves `rows`. So the copies of a
 * leaf for pins, and the halves of a split, share its pack. */
#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/store/tree/tree_internal.h"

#include <string.h>

static uint64_t bit(unsigned at)
{
    return UINT64_C(1) << at;
}

static uint64_t with_gap(uint64_t bits, unsigned at)
{
    return bits >> at << at << 1 | kv_bits_below(bits, at);
}

static uint64_t without(uint64_t bits, unsigned at)
{
    return bits >> at >> 1 << at | kv_bits_below(bits, at);
}

/* ---------------------------------------------------------------- reading */

struct kv_slice
kv_leaf_key(const struct kv_tree_node *leaf, unsigned at, struct kv_pack_key *memory)
{
    return kv_leaf_is_packed(leaf, at) ? kv_pack_key(leaf->pack, kv_leaf_row(leaf, at), memory)
                                       : kv_record_key(*kv_leaf_link(leaf, at));
}

KV_FLAT unsigned
kv_leaf_search_both(const struct kv_tree_node *leaf, struct kv_slice key, bool *ret_equal)
{
    unsigned index = 0, row;

    if (leaf->n > 0) {
        index = kv_tree_loose_index(leaf, key, ret_equal);
        if (*ret_equal) {
            return kv_bits_nth(~leaf->packed, index);
        }
    }
    kv_leaf_fetch_pack(leaf);
    row = kv_table_search(leaf->pack, key, ret_equal);
    *ret_equal = *ret_equal && (leaf->rows & bit(row));
    return index + kv_bits_count(kv_bits_below(leaf->rows, row));
}

/* ---------------------------------------------------------------- changing */

void kv_leaf_copy_loose(struct kv_tree_node *to,
                        unsigned to_index,
                        const struct kv_tree_node *from,
                        unsigned from_index,
                        unsigned n)
{
    memmove(to->prefixes + to_index, from->prefixes + from_index, n * sizeof to->prefixes[0]);
    memmove((void *)(kv_leaf_loose(to) + to_index),
            (void *)(kv_leaf_loose(from) + from_index),
            n * sizeof(struct kv_record *));
}

/* The position is free, and not marked as packed. */
static void add_loose(struct kv_tree_node *leaf, unsigned at, struct kv_record *record)
{
    const unsigned index = kv_leaf_loose_before(leaf, at);

    KV_ASSERT(leaf->n < leaf->capacity);
    kv_tree_admit_key(leaf, kv_record_key(record));
    kv_leaf_copy_loose(leaf, index + 1, leaf, index, leaf->n - index);
    leaf->prefixes[index] = kv_tree_prefix(kv_record_key(record), leaf->skip);
    kv_leaf_loose(leaf)[index] = record;
    leaf->n++;
}

static void set_rows(struct kv_tree *tree, struct kv_tree_node *leaf, uint64_t rows)
{
    leaf->rows = rows;
    leaf->n_packed = (uint8_t)kv_bits_count(rows);
    if (rows == 0) {
        kv_table_release(leaf->pack, tree->slabs);
        leaf->pack = NULL;
        leaf->pack_lines = 0;
    }
}

/* Leaves the position free. */
static struct kv_record *take_row(struct kv_tree *tree, struct kv_tree_node *leaf, unsigned at)
{
    const unsigned row = kv_leaf_row(leaf, at);
    struct kv_record *record = kv_pack_extract(leaf->pack, row, tree->slabs);

    leaf->packed &= ~bit(at);
    set_rows(tree, leaf, leaf->rows & ~bit(row));
    return record;
}

void kv_leaf_insert(struct kv_tree_node *leaf, unsigned at, struct kv_record *record)
{
    leaf->packed = with_gap(leaf->packed, at);
    leaf->dead = with_gap(leaf->dead, at) | (uint64_t)record->tombstone << at;
    add_loose(leaf, at, record);
}

struct kv_record *kv_leaf_replace(struct kv_tree *tree,
                                  struct kv_tree_node *leaf,
                                  unsigned at,
                                  struct kv_record *record)
{
    struct kv_record *former;

    if (kv_leaf_is_packed(leaf, at)) {
        former = take_row(tree, leaf, at);
        add_loose(leaf, at, record);
    } else {
        former = *kv_leaf_link(leaf, at);
        *kv_leaf_link(leaf, at) = record;
    }
    leaf->dead = (leaf->dead & ~bit(at)) | (uint64_t)record->tombstone << at;
    return former;
}

struct kv_record *kv_leaf_remove(struct kv_tree *tree, struct kv_tree_node *leaf, unsigned at)
{
    struct kv_record *record;

    if (kv_leaf_is_packed(leaf, at)) {
        record = take_row(tree, leaf, at);
    } else {
        const unsigned index = kv_leaf_loose_before(leaf, at);

        record = kv_leaf_loose(leaf)[index];
        leaf->n--;
        kv_leaf_copy_loose(leaf, index, leaf, index + 1, leaf->n - index);
    }
    leaf->packed = without(leaf->packed, at);
    leaf->dead = without(leaf->dead, at);
    return record;
}

void kv_leaf_split(struct kv_tree *tree,
                   struct kv_tree_node *leaf,
                   unsigned keep,
                   struct kv_tree_node *right)
{
    const unsigned n_loose = kv_leaf_loose_before(leaf, keep);

    right->n = (uint8_t)(leaf->n - n_loose);
    kv_leaf_copy_loose(right, 0, leaf, n_loose, right->n);
    leaf->n = (uint8_t)n_loose;
    right->dead = leaf->dead >> keep;
    leaf->dead = kv_bits_below(leaf->dead, keep);
    right->packed = leaf->packed >> keep;
    leaf->packed = kv_bits_below(leaf->packed, keep);
    if (right->packed != 0) {
        const uint64_t kept = kv_bits_below(leaf->rows, kv_bits_nth(leaf->rows, keep - n_loose));

        right->pack = leaf->pack;
        right->pack_lines = leaf->pack_lines;
        right->pack->references++;
        set_rows(tree, right, leaf->rows & ~kept);
        set_rows(tree, leaf, kept);
    }
}

void kv_leaf_join(struct kv_tree *tree, struct kv_tree_node *left, struct kv_tree_node *right)
{
    struct kv_tree_node *lesser = left->n_packed < right->n_packed ? left : right;
    const unsigned width = kv_tree_width(left);

    while (lesser->packed != 0) {
        const unsigned at = kv_bits_nth(lesser->packed, 0);

        add_loose(lesser, at, take_row(tree, lesser, at));
    }
    kv_leaf_copy_loose(left, left->n, right, 0, right->n);
    left->dead |= right->dead << width;
    if (right->pack) {
        left->pack = right->pack;
        left->pack_lines = right->pack_lines;
        left->pack->references++;
        left->packed = right->packed << width;
        set_rows(tree, left, right->rows);
    }
}
