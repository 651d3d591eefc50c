/* A walk over the live keys of a range, for code that may change each key that it gets. It keeps
 * the copies of a few packed records at a time, however many keys it passes. Core thread. */
#ifndef KV_MACHINE_STATE_WALK_H
#define KV_MACHINE_STATE_WALK_H

#include "server/machine/store/store.h"

/* Gets a live record, which it borrows for the call; kv_copies_hold() keeps it for the command. It
 * may change that key, and keys outside of the range. Returns 0 to get the next key. */
typedef int (*kv_walk_fn)(void *arg, const struct kv_record *record);

struct kv_walk {
    const Kv__KeyRange *range; /* valid; its slots select keys, too */
    struct kv_slice from;      /* keys before this one are left out */
    bool skips_protected;
    kv_walk_fn fn;
    void *arg;
};

/* Calls walk->fn in ascending order, and returns its first result that is not 0. Counts no work. */
int kv_walk_keys(struct kv_store *store, const struct kv_walk *walk);
/* Counts the live keys of a valid range, whatever their slots. */
uint64_t kv_walk_count(const struct kv_store *store, const Kv__KeyRange *range);
/* Moves the cursor after the keys of a prefix. False: no key can follow them. */
bool kv_walk_skip_prefix(const struct kv_store *store,
                         struct kv_slice prefix,
                         struct kv_tree_cursor *cursor);

#endif
