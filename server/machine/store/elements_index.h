/* Which records of a revision belong to the elements of which collection.
 *
 * A reader of the history finds those of one collection without passing over all others. A revision
 * may change 4096 large hashes, and each of their events would look at the records of all. */
#ifndef KV_MACHINE_ELEMENTS_INDEX_H
#define KV_MACHINE_ELEMENTS_INDEX_H

#include "server/machine/store/store.h"

/* Made in one go, about 20 ns a record, and kept until the index of another revision is asked for.
 * first: sequence of the revision's first record in the store's history, or in its archive. */
const struct kv_elements_index *kv_elements_index_of(struct kv_store *store,
                                                     const struct kv_machine_history *history,
                                                     uint64_t first,
                                                     int64_t revision);
void kv_elements_index_free(struct kv_elements_index *index); /* takes NULL */
/* Offsets in the revision of records that may be of elements of the collection, ascending; the
 * first at or behind `from`, and the one behind another. UINT64_MAX: there is none. */
uint64_t kv_elements_index_begin(const struct kv_elements_index *index, uint64_t id, uint64_t from);
uint64_t kv_elements_index_next(const struct kv_elements_index *index, uint64_t offset);

#endif
