/* Memory of entries, from raft_malloc, which the cache and the log share. On the core's thread. */
#ifndef KV_RAFT_WAL_ENTRY_BATCH_H
#define KV_RAFT_WAL_ENTRY_BATCH_H

struct kv_entry_batch {
    void *memory;
    unsigned references;
};

/* Takes memory (from raft_malloc) with one reference; NULL without memory. */
struct kv_entry_batch *kv_entry_batch_new(void *memory);
void kv_entry_batch_release(struct kv_entry_batch *batch);

#endif
