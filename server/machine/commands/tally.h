/* The number of keys in a range at a revision, and the sum of their hashes.
 *
 * The tree counts the present keys by rank, and the store has the sum of all present hashes. For a
 * past revision the changes since are subtracted from these, or the range is walked, whichever is
 * less work. The choice depends on the log alone (M10), so a write may use it. */
#ifndef KV_MACHINE_TALLY_H
#define KV_MACHINE_TALLY_H

#include "server/machine/access/spans.h"
#include "server/machine/store/shards/filter.h"
#include "server/machine/store/store.h"

struct kv_tally_query {
    const struct kv_bounds *bounds;
    const struct kv_spans *readable; /* other keys are left out; NULL: none is */
    struct kv_slot_filter filter;
    int64_t revision; /* that can be read; 0: now */
    bool with_hash;
};

struct kv_tally {
    uint64_t keys;
    uint64_t hash; /* 0 unless it was asked for */
};

/* KV_TOO_LARGE: the work limit. Counting the present keys without a filter is no work. */
int kv_tally_keys(struct kv_store *store,
                  const struct kv_tally_query *query,
                  struct kv_refusal *refusal,
                  struct kv_tally *ret_tally) KV_MUST_CHECK;

#endif
