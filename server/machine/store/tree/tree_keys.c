#include "server/machine/store/tree/tree_keys.h"

#include "common/assert.h"
#include "server/machine/store/tree/tree_internal.h"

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
