/* Walks keys alone, which spares the copy of a packed record. */
#ifndef KV_MACHINE_TREE_KEYS_H
#define KV_MACHINE_TREE_KEYS_H

#include "server/machine/store/pack/pack.h"
#include "server/machine/store/tree/tree.h"

/* Returns the key of the first live record from the cursor on, and moves past it. There is such a
 * record. The key borrows the memory or the record. */
struct kv_slice kv_tree_next_key(struct kv_tree_cursor *cursor, struct kv_pack_key *memory);

#endif
