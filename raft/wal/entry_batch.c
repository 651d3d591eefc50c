#include "raft/wal/entry_batch.h"

#include "common/assert.h"

#include <raft.h>
#include <stdlib.h>

struct kv_entry_batch *kv_entry_batch_new(void *memory)
{
    struct kv_entry_batch *batch = malloc(sizeof *batch);

    if (batch) {
        *batch = (struct kv_entry_batch){memory, 1};
    }
    return batch;
}

void kv_entry_batch_release(struct kv_entry_batch *batch)
{
    KV_ASSERT(batch->references > 0);
    if (--batch->references == 0) {
        raft_free(batch->memory);
        free(batch);
    }
}
