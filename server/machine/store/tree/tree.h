/* Counted B+tree of byte keys over immutable records, with pinned roots.
 *
 * Single writer. A reader that needs a stable view pins the root: nodes born after the newest pin
 * are changed in place, older ones are copied on write; what a pin can still see is freed after it
 * is gone, in bounded steps. Without pins nothing is copied.
 *
 * Each subtree keeps the count of its live records (those that are no tombstones), so that count,
 * rank and n-th are O(log n). A leaf holds 8 bytes of each key and the records' pointers.
 *
 * A leaf may also keep records in a pack. Whatever looks at one of these gets a copy (copies.h).
 * Whatever takes one out of the tree gets a record of its own. */
#ifndef KV_MACHINE_TREE_H
#define KV_MACHINE_TREE_H

#include "server/machine/store/pack/copies.h"

#include <stddef.h>

#define KV_TREE_DEPTH_MAX \
    12u /* 64^12 keys are never reached; splits keep every level at least half full */

struct kv_history_chunk;
struct kv_pack_key;
struct kv_tree_node;
struct kv_tree_retired;

enum { KV_TREE_HINTS = 256, KV_TREE_HINT_HEIGHTS = 6, KV_TREE_LEAF_RECORDS = 62 };

/* The way to a prefetched key (tree_find.c). */
struct kv_tree_hint {
    uint16_t hash;
    uint8_t positions[KV_TREE_HINT_HEIGHTS]; /* in the node of each height */
};

/* The way from the root to a place in a leaf. */
struct kv_tree_path {
    struct kv_tree_step {
        struct kv_tree_node *node;
        unsigned at;
    } steps[KV_TREE_DEPTH_MAX];
    unsigned depth; /* 0: none */
    bool has_rank;
    uint64_t rank; /* the live records before the leaf; its own changes keep that number */
};

struct kv_tree {
    struct kv_slabs *slabs;   /* memory of its nodes and records */
    struct kv_copies *copies; /* NULL: it is never packed */
    struct kv_tree_node *root;
    uint64_t live;       /* records that are no tombstones */
    uint64_t epoch;      /* birth of nodes made now; grows with each pin */
    uint64_t newest_pin; /* 0: none */
    struct kv_tree_pin *pins;
    struct kv_tree_retired *retired_first; /* what waits to be freed, oldest first */
    struct kv_tree_retired *retired_last;
    uint64_t retired_bytes;
    size_t retired_new; /* since the last kv_tree_reclaim() */
    size_t n_nodes;
    uint64_t n_changes; /* ever; they tell when packing is due */
    unsigned slots; /* of a node: when they are full it is split; tests lower it, to 8 at least */
    /* Where the last change went, until nodes move. */
    struct kv_tree_path path;
    bool is_run; /* the change before went to the same leaf: the next one is tried there, too */
    struct kv_tree_hint hints[KV_TREE_HINTS]; /* by the hash of their keys */
};

/* A stable view. Read it with kv_tree_view_*() or a cursor on `view`. */
struct kv_tree_pin {
    struct kv_tree view;
    uint64_t epoch;
    struct kv_tree_pin *next;
};

/* The slabs outlive it; its records are from there. */
void kv_tree_init(struct kv_tree *tree, struct kv_slabs *slabs, struct kv_copies *copies);
/* Frees nodes, and every record through its `older` chain. No pin may be left. */
void kv_tree_deinit(struct kv_tree *tree);

struct kv_record *kv_tree_find(const struct kv_tree *tree, struct kv_slice key); /* NULL: none */
/* Puts the record in place of its key's; returns that, or NULL. */
struct kv_record *kv_tree_put(struct kv_tree *tree, struct kv_record *record);
/* Puts a record behind all others; false: its key is not behind them, and nothing was done. */
bool kv_tree_append(struct kv_tree *tree, struct kv_record *record) KV_MUST_CHECK;
/* Puts 1 to KV_TREE_LEAF_RECORDS live records behind all others as one leaf, and packs them at
 * once. Their keys ascend. History points to none of them, and no pin is held. */
void kv_tree_append_leaf(struct kv_tree *tree, struct kv_record *const *records, unsigned n);
/* Takes the key out; returns its record, or NULL. */
struct kv_record *kv_tree_remove(struct kv_tree *tree, struct kv_slice key);
/* Takes the record out; false: its key has another one, or none. */
bool kv_tree_remove_record(struct kv_tree *tree, const struct kv_record *record);

uint64_t kv_tree_count(const struct kv_tree *tree);
/* Live records with keys below. */
uint64_t kv_tree_rank(const struct kv_tree *tree, struct kv_slice key);
/* The same of a key that has a record, a little faster. */
uint64_t kv_tree_rank_of(const struct kv_tree *tree, struct kv_slice key);
/* The n-th live record from 0; there are so many. */
struct kv_record *kv_tree_nth(const struct kv_tree *tree, uint64_t n);
/* The same for up to KV_TREE_PREFETCH_KEYS ranks, whose waits for memory overlap. */
void kv_tree_nth_many(const struct kv_tree *tree,
                      const uint64_t *ranks,
                      size_t n,
                      const struct kv_record **ret_records);
/* Returns the key of the n-th live record, which may lie in `memory`. A change of that key or
 * beside it then needs no walk. */
struct kv_slice kv_tree_move_to_nth(struct kv_tree *tree, uint64_t n, struct kv_pack_key *memory);

/* Walks records, tombstones too, in key order. Valid until the tree changes (a pin's view: until it
 * goes). */
struct kv_tree_cursor {
    struct {
        const struct kv_tree_node *node;
        unsigned at;
    } path[KV_TREE_DEPTH_MAX];
    unsigned depth; /* 0: at the end */
    struct kv_copies *copies;
};
/* To the first record with a key at or behind `key`. */
void kv_tree_seek(const struct kv_tree *tree,
                  struct kv_slice key,
                  struct kv_tree_cursor *ret_cursor);
void kv_tree_seek_first(const struct kv_tree *tree, struct kv_tree_cursor *ret_cursor);
/* To the last record with a key below `key`; has_key false: the very last. */
void kv_tree_seek_before(const struct kv_tree *tree,
                         struct kv_slice key,
                         bool has_key,
                         struct kv_tree_cursor *ret_cursor);
/* NULL: beyond the end. */
struct kv_record *kv_tree_cursor_get(const struct kv_tree_cursor *cursor);
void kv_tree_next(struct kv_tree_cursor *cursor);
void kv_tree_previous(struct kv_tree_cursor *cursor);
/* From where it stands, itself included, on to the next live record, or back to the one before.
 * Subtrees without one are passed at once. */
void kv_tree_skip_dead(struct kv_tree_cursor *cursor, bool forward);
/* Returns the key of the next live record, which exists, and moves the cursor after it. Unpacks
 * only the key, into `memory`. */
struct kv_slice kv_tree_next_key(struct kv_tree_cursor *cursor, struct kv_pack_key *memory);
/* Fetches the key's leaf into the processor's cache. */
void kv_tree_prefetch(const struct kv_tree *tree, struct kv_slice key);
/* Fetches the leaves and records of several keys, so that their waits for memory overlap. The tree
 * remembers the ways for a while: the next look-ups and changes of these keys search no inner node.
 */
enum { KV_TREE_PREFETCH_KEYS = 16 };
void kv_tree_prefetch_many(struct kv_tree *tree, const struct kv_slice *keys, size_t n);
/* A hint to the processor: the record so many steps ahead is wanted soon. */
void kv_tree_cursor_prefetch(const struct kv_tree_cursor *cursor, unsigned ahead);

/* While a pin is held, any one other thread may read its view: the writer changes no byte that can
 * be reached from there. The copies are the reader's. */
void kv_tree_pin(struct kv_tree *tree, struct kv_tree_pin *pin, struct kv_copies *copies);
void kv_tree_unpin(struct kv_tree *tree, struct kv_tree_pin *pin);
/* These happen at once when nothing is pinned and nothing waits, otherwise in this order by
 * kv_tree_reclaim(), as soon as all pins of now are gone. */
void kv_tree_retire_record(struct kv_tree *tree, struct kv_record *record);
/* Frees the version that the record replaced, and forgets it. */
void kv_tree_retire_older(struct kv_tree *tree, struct kv_record *record);
void kv_tree_retire_chunk(struct kv_tree *tree, struct kv_history_chunk *chunk);
/* Frees of what no pin can see some n pieces, more when much came since the last call. True: there
 * is more. */
bool kv_tree_reclaim(struct kv_tree *tree, size_t n);

/* For packing and defragmentation, while no pin is held and nothing waits to be freed. */
/* Returns where the tree names the key's record; NULL: it has none, or a packed one. */
struct kv_record **kv_tree_link(struct kv_tree *tree, struct kv_slice key);
/* Returns the record, or where it is after kv_record_move(). */
typedef struct kv_record *(*kv_tree_move_fn)(void *arg, struct kv_record *record);
/* Moves the key's leaf and the nodes above it, and offers its records to fn. Then sets the key to
 * the least one of the next leaf, or empties it after the last. Returns the work. */
size_t kv_tree_move_leaf(struct kv_tree *tree, struct kv_buf *key, kv_tree_move_fn fn, void *arg);
/* Packs the small records of the key's leaf that have no older version and a mod_revision before
 * this one. Only if it is thorough, it renews a pack with few changes, and compresses the pack.
 * Then as kv_tree_move_leaf(). */
size_t kv_tree_pack_leaf(struct kv_tree *tree,
                         struct kv_buf *key,
                         int64_t before_revision,
                         bool is_thorough);

/* Asserts M1 to M5. */
void kv_tree_check_invariants(const struct kv_tree *tree);

#endif
