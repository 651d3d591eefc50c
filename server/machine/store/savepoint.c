/* Taking back what a command has done: by the log of events, newest first. */
#include "common/assert.h"
#include "common/fiber.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/shards/shards.h"
#include "server/machine/store/store.h"
#include "server/machine/store/zset_index.h"

/* Brings the index of scores to what it was before this record was made. */
static void undo_score(struct kv_store *store, const struct kv_record *element)
{
    if (element->type != KV_MACHINE_TYPE_ZSET) {
        return;
    }
    if (!element->tombstone) {
        kv_zset_index_remove(store, element);
    }
    if (element->older && !element->older->tombstone) {
        kv_zset_index_put(store, element->older);
    }
}

void kv_store_save(const struct kv_store *store, struct kv_store_point *ret_point)
{
    kv_history_save(&store->history, &ret_point->history);
    ret_point->changed = store->changed;
    ret_point->last_collection_id = store->last_collection_id;
    ret_point->data_bytes = store->data_bytes;
    ret_point->weight = store->weight;
    ret_point->state_hash = store->state_hash;
    ret_point->evictions = store->cache.evictions;
    ret_point->made_bytes = store->held.made_bytes;
    ret_point->overdrawn_bytes = store->overdrawn_bytes;
    ret_point->deleted_bytes = store->past.deleted_bytes;
    ret_point->protected_bytes = store->cache.protected_bytes;
    ret_point->n_notices = store->notices.n;
    ret_point->named_until = store->notices.named_until;
}

/* The record was made by the command: no pin has seen it. */
static void undo(void *arg, struct kv_record *record)
{
    struct kv_store *store = arg;
    struct kv_tree *tree = record->is_element ? &store->elements : &store->tree;
    struct kv_record *found;

    kv_fiber_step();
    if (record->is_element) {
        undo_score(store, record);
    }
    if (record->older) {
        if (record->older->mod_revision == record->mod_revision) {
            record->older->superseded = 0;
        }
        found = kv_tree_put(tree, record->older);
    } else {
        found = kv_tree_remove(tree, kv_record_key(record));
    }
    KV_ASSERT(found == record);
    if (!record->tombstone) {
        kv_deadlines_remove(store, record);
        kv_quotas_note(&store->quotas, record, -1);
    }
    if (record->older && !record->older->tombstone) {
        kv_deadlines_add(store, record->older);
        kv_quotas_note(&store->quotas, record->older, 1);
    }
    kv_shards_note(store->shards, record->older, record, -1);
    kv_record_free(&store->slabs, record);
}

void kv_store_restore(struct kv_store *store, const struct kv_store_point *point)
{
    kv_history_undo(&store->history, &point->history, undo, store);
    store->last_collection_id = point->last_collection_id;
    store->data_bytes = point->data_bytes;
    store->weight = point->weight;
    store->state_hash = point->state_hash;
    store->changed = point->changed;
    store->cache.evictions = point->evictions;
    store->held.made_bytes = point->made_bytes;
    store->overdrawn_bytes = point->overdrawn_bytes;
    store->past.deleted_bytes = point->deleted_bytes;
    store->past.element_bytes = 0;
    store->notices.n = point->n_notices;
    store->notices.named_until = point->named_until;
}
