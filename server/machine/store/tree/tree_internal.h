/* Nodes of the counted tree, and how keys are found in one. */
#ifndef KV_MACHINE_TREE_INTERNAL_H
#define KV_MACHINE_TREE_INTERNAL_H

#include "common/inline.h"
#include "common/math/bits.h"
#include "server/machine/store/pack/pack.h"
#include "server/machine/store/tree/tree.h"

/* A collection's number, a score and the beginning of most names fit in what a node keeps of its
 * keys' common bytes: then a search looks into no key for them. */
enum { LEAF_SLOTS = KV_TREE_LEAF_RECORDS, INNER_CHILDREN = 62, NODE_COMMON_BYTES = 24 };

/* Least key of a child; several versions of an inner node may share one. */
struct separator {
    uint32_t references;
    uint32_t size;
    uint8_t bytes[];
};

_Static_assert(LEAF_SLOTS < 64, "a leaf's tombstones fit a word");
_Static_assert((int)LEAF_SLOTS == (int)INNER_CHILDREN, "nodes of both kinds hold as many prefixes");

/* What is looked through lies side by side: a search reads prefixes alone, a rank the counts.
 *
 * Keys that sit together begin alike: what tells them apart stands behind the bytes that all keys
 * of a node share. So a prefix is the 8 bytes of a key from the node's skip on, big endian: they
 * compare like memcmp.
 *
 * A record of a leaf is loose or packed. Its position counts the records of both kinds before it,
 * its index only the loose ones. Only loose records have prefixes, and share the common bytes. */
struct kv_tree_node {
    uint64_t born;
    uint16_t skip;
    uint8_t n;      /* children, or loose records */
    uint8_t height; /* 0: a leaf */
    /* Of a leaf. */
    uint8_t capacity; /* it ends after so many prefixes, and as many pointers to records */
    uint8_t n_packed;
    uint8_t pack_lines;    /* of the processor's cache, which a search in the pack reads */
    bool is_settled;       /* there is nothing to pack until it changes */
    uint64_t dead;         /* the positions of tombstones */
    uint64_t packed;       /* the positions of packed records ... */
    uint64_t rows;         /* ... and their rows */
    struct kv_table *pack; /* NULL: no record is packed */
    /* Of both. */
    uint8_t common[NODE_COMMON_BYTES]; /* what the keys share, when it is no longer than this */
    uint64_t prefixes[LEAF_SLOTS];     /* of records, or separators (not of the first child) */
    /* Of an inner node. */
    struct kv_tree_node *nodes[INNER_CHILDREN];
    struct separator *separators[INNER_CHILDREN]; /* NULL of the first child */
    uint64_t live[INNER_CHILDREN];
};
#define NODE_HEAD_BYTES offsetof(struct kv_tree_node, prefixes)
#define LEAF_BYTES(capacity) (NODE_HEAD_BYTES + (capacity) * (sizeof(uint64_t) + sizeof(void *)))

static inline bool kv_tree_is_leaf(const struct kv_tree_node *node)
{
    return node->height == 0;
}

static inline size_t kv_tree_node_bytes(const struct kv_tree_node *node)
{
    return kv_tree_is_leaf(node) ? LEAF_BYTES(node->capacity) : sizeof *node;
}

/* Its children, or its records of both kinds. */
static inline unsigned kv_tree_width(const struct kv_tree_node *node)
{
    return (unsigned)node->n + node->n_packed;
}

/* Tells whether two runs of bytes are equal. For short keys a call of memcmp() costs more. */
static KV_INLINE bool kv_tree_same_bytes(const uint8_t *a, const uint8_t *b, size_t size)
{
    if (size >= 8) {
        return kv_get_u64(a + size - 8) == kv_get_u64(b + size - 8) &&
               kv_get_u64(a) == kv_get_u64(b) &&
               (size <= 16 || (size <= 32 ? __builtin_memcmp(a + size / 2 - 8, b + size / 2 - 8, 16)
                                          : __builtin_memcmp(a, b, size)) == 0);
    }
    if (size >= 4) {
        return kv_get_u32(a + size - 4) == kv_get_u32(b + size - 4) &&
               kv_get_u32(a) == kv_get_u32(b);
    }
    return size == 0 || (a[0] == b[0] && a[size / 2] == b[size / 2] && a[size - 1] == b[size - 1]);
}

/* Prefetches the first bytes of a node. */
static inline void kv_tree_fetch(const struct kv_tree_node *node, size_t size)
{
#pragma GCC unroll 32
    for (size_t i = 0; i < size; i += 64) {
        __builtin_prefetch((const char *)node + i);
    }
}

/* The child, whose memory is fetched as a whole if it is a leaf: a search in it would wait for one
 * line after the other. */
static inline struct kv_tree_node *kv_tree_step_down(const struct kv_tree_node *node, unsigned at)
{
    struct kv_tree_node *child = node->nodes[at];

    if (node->height == 1) {
        kv_tree_fetch(child, LEAF_BYTES(LEAF_SLOTS));
    }
    return child;
}

/* tree_node.c */
/* Eight bytes of the key from `skip` on, big endian: they compare like memcmp. */
uint64_t kv_tree_prefix(struct kv_slice key, size_t skip);
/* Length of what two keys have in common at their beginning, at most `limit`. */
size_t kv_tree_common_length(struct kv_slice a, struct kv_slice b, size_t limit);
struct kv_slice kv_tree_separator_key(const struct separator *separator);
/* Any key of the node: they all share its first `skip` bytes. */
struct kv_slice kv_tree_key_in(const struct kv_tree_node *node);
/* Looks anew at what the keys have in common, and sets the prefixes. */
void kv_tree_find_skip(struct kv_tree_node *node);
/* The same after the node has lost keys; its prefixes are valid. */
void kv_tree_extend_skip(struct kv_tree_node *node);
/* Before the key comes into the node. */
void kv_tree_admit_key(struct kv_tree_node *node, struct kv_slice key);
/* The index of the first loose record whose key is at or behind `key`; *ret_equal: it is that key.
 */
unsigned kv_tree_loose_index(const struct kv_tree_node *leaf, struct kv_slice key, bool *ret_equal);
/* Of a key that is there: without a look at its record where prefixes tell. */
unsigned kv_tree_loose_index_of(const struct kv_tree_node *leaf, struct kv_slice key);
/* Returns how many loose records a search for the key looks at, from the index *ret_first on.
 * Reads only prefixes. */
unsigned
kv_tree_loose_candidates(const struct kv_tree_node *leaf, struct kv_slice key, unsigned *ret_first);
/* The child that the key belongs to. */
unsigned kv_tree_child_position(const struct kv_tree_node *node, struct kv_slice key);
/* Does the key belong into the leaf at the end of the path, where it would have this position? */
bool kv_tree_leads_to(const struct kv_tree_path *path, struct kv_slice key, unsigned position);
/* M5: what a node keeps of its keys' common bytes are those. */
bool kv_tree_has_common(const struct kv_tree_node *node);
uint64_t kv_tree_live_count(const struct kv_tree_node *node);

static inline bool kv_tree_is_dead(const struct kv_tree_node *leaf, unsigned at)
{
    return leaf->dead >> at & 1;
}
/* Tombstones among the first n records. */
static inline unsigned kv_tree_dead_before(const struct kv_tree_node *leaf, unsigned n)
{
    return kv_bits_count(kv_bits_below(leaf->dead, n));
}

/* tree_leaf.c */
/* Few sizes, so that a leaf is seldom copied as it grows. */
static inline unsigned kv_leaf_capacity_for(unsigned n_loose)
{
    return n_loose == 0 ? 0 : n_loose <= 4 ? 4 : n_loose <= 16 ? 16 : LEAF_SLOTS;
}
static inline struct kv_record **kv_leaf_loose(const struct kv_tree_node *leaf)
{
    return (struct kv_record **)((uintptr_t)leaf->prefixes + leaf->capacity * sizeof(uint64_t));
}
static inline bool kv_leaf_is_packed(const struct kv_tree_node *leaf, unsigned at)
{
    return leaf->packed >> at & 1;
}
static inline unsigned kv_leaf_loose_before(const struct kv_tree_node *leaf, unsigned at)
{
    return leaf->packed == 0 ? at : at - kv_bits_count(kv_bits_below(leaf->packed, at));
}
/* Of a loose record. */
static inline struct kv_record **kv_leaf_link(const struct kv_tree_node *leaf, unsigned at)
{
    return &kv_leaf_loose(leaf)[kv_leaf_loose_before(leaf, at)];
}
/* Of a packed record. */
static inline unsigned kv_leaf_row(const struct kv_tree_node *leaf, unsigned at)
{
    return leaf->rows == leaf->packed
               ? at
               : kv_bits_nth(leaf->rows, kv_bits_count(kv_bits_below(leaf->packed, at)));
}
static inline struct kv_record *
kv_leaf_get(const struct kv_tree_node *leaf, unsigned at, struct kv_copies *copies)
{
    return kv_leaf_is_packed(leaf, at) ? kv_pack_copy(leaf->pack, kv_leaf_row(leaf, at), copies)
                                       : *kv_leaf_link(leaf, at);
}
static inline void kv_leaf_fetch_pack(const struct kv_tree_node *leaf)
{
    for (size_t i = 0; i < leaf->pack_lines; i++) {
        __builtin_prefetch((const char *)leaf->pack + 64 * i);
    }
}
struct kv_slice
kv_leaf_key(const struct kv_tree_node *leaf, unsigned at, struct kv_pack_key *memory);
unsigned kv_leaf_search_both(const struct kv_tree_node *leaf, struct kv_slice key, bool *ret_equal);
/* Returns the position of the first record at or after the key. */
static inline unsigned
kv_leaf_search(const struct kv_tree_node *leaf, struct kv_slice key, bool *ret_equal)
{
    return leaf->pack ? kv_leaf_search_both(leaf, key, ret_equal)
                      : kv_tree_loose_index(leaf, key, ret_equal);
}
/* These change leaves that no pin sees, and that have the capacity. */
void kv_leaf_copy_loose(struct kv_tree_node *to,
                        unsigned to_index,
                        const struct kv_tree_node *from,
                        unsigned from_index,
                        unsigned n);
void kv_leaf_insert(struct kv_tree_node *leaf, unsigned at, struct kv_record *record);
/* Returns the former record. */
struct kv_record *kv_leaf_replace(struct kv_tree *tree,
                                  struct kv_tree_node *leaf,
                                  unsigned at,
                                  struct kv_record *record);
struct kv_record *kv_leaf_remove(struct kv_tree *tree, struct kv_tree_node *leaf, unsigned at);
/* Moves the records from `keep` on into an empty leaf. */
void kv_leaf_split(struct kv_tree *tree,
                   struct kv_tree_node *leaf,
                   unsigned keep,
                   struct kv_tree_node *right);
/* Puts the records of `right` after those of `left`; the caller adds `n` and sets the prefixes. The
 * records of the smaller pack become loose. */
void kv_leaf_join(struct kv_tree *tree, struct kv_tree_node *left, struct kv_tree_node *right);

/* tree_find.c */
/* Sets the path to the first record at or after the key in the key's leaf. Returns whether that is
 * the key's record. */
bool kv_tree_locate(const struct kv_tree *tree, struct kv_slice key, struct kv_tree_path *ret_path);
/* Returns whether the key belongs to the leaf of a run of changes. Then *ret_at is its position
 * there, and *ret_is_there says whether that is the key's record. */
bool kv_tree_locate_in_run(const struct kv_tree *tree,
                           struct kv_slice key,
                           unsigned *ret_at,
                           bool *ret_is_there);
/* tree_sweep.c */
/* As kv_tree_pack_leaf(), of the leaf that the link points to. */
size_t kv_tree_pack_at(struct kv_tree *tree,
                       struct kv_tree_node **link,
                       int64_t before_revision,
                       bool is_thorough);
/* tree.c */
/* The copy shares the records, the pack, the children and the separators. */
struct kv_tree_node *
kv_tree_copy_node(struct kv_tree *tree, const struct kv_tree_node *node, unsigned capacity);
void kv_tree_free_node(struct kv_tree *tree, struct kv_tree_node *node);
void kv_tree_forget_path(struct kv_tree *tree);
/* tree_pin.c */
void kv_tree_retire_node(struct kv_tree *tree, struct kv_tree_node *node);

#endif
