/* Packs the event log and the trees of a store in bounded steps. When and whether that happens
 * changes no answer. */
#ifndef KV_MACHINE_SWEEP_H
#define KV_MACHINE_SWEEP_H

#include "common/bytes.h"

struct kv_store;

enum { KV_SWEEP_TREES = 8 };

struct kv_sweep {
    struct {
        struct kv_buf key;   /* where its pass goes on; empty: none runs */
        uint64_t n_changes;  /* when its last pass began ... */
        uint64_t n_thorough; /* ... and its last thorough one */
        bool is_thorough;
    } trees[KV_SWEEP_TREES];
    size_t turn;   /* a tree, or after them the event log */
    bool is_eager; /* one change makes a thorough pass due; tests set it */
};

void kv_sweep_init(struct kv_sweep *sweep);
void kv_sweep_deinit(struct kv_sweep *sweep);
/* Returns the number of changes of all trees, ever. */
uint64_t kv_sweep_changes(struct kv_store *store);
bool kv_sweep_is_due(struct kv_store *store);
/* Does about so much work (record.h). No pin is held, and nothing waits to be freed. */
void kv_sweep_run(struct kv_store *store, int64_t work);

#endif
