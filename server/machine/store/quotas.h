/* Quotas: limits of what the live keys with a prefix hold, and how much that is. Part of the state.
 *
 * The store counts each live record when it comes and goes, so a change that is taken back, and a
 * snapshot that is loaded, count alike. A new quota counts the keys before it in steps: until then
 * it covers the keys below a cursor only (A5). Core thread. */
#ifndef KV_MACHINE_QUOTAS_H
#define KV_MACHINE_QUOTAS_H

#include "server/machine/store/tree/tree.h"

enum kv_quota_amount { KV_QUOTA_KEYS, KV_QUOTA_BYTES, KV_QUOTA_LEASED_KEYS, KV_QUOTA_AMOUNTS };

struct kv_quota {
    uint64_t limit[KV_QUOTA_AMOUNTS]; /* 0: none */
    uint64_t used[KV_QUOTA_AMOUNTS];
    uint64_t requests_per_s; /* for the nodes; 0: no limit */
    uint8_t *cursor;         /* the least key that is not counted; NULL: all are */
    size_t cursor_size;
    /* Not of the state. */
    struct kv_quota *parent;          /* of the longest prefix of this prefix */
    int64_t growth[KV_QUOTA_AMOUNTS]; /* zeros, but within kv_quotas_exceeded() */
    uint64_t refused;
    size_t prefix_size;
    uint8_t prefix[];
};

/* Zero-initialise. */
struct kv_quotas {
    struct kv_quota **sorted; /* by prefix; room for KV_QUOTAS_MAX, or NULL */
    size_t n;
    size_t n_counting;
    bool is_touched_over; /* the running command has added to a quota that is over its limit */
};

static inline struct kv_slice kv_quota_prefix(const struct kv_quota *quota)
{
    return kv_slice_of(quota->prefix, quota->prefix_size);
}

void kv_quotas_deinit(struct kv_quotas *quotas);
/* Returns the place in `sorted` of the first prefix that is not less. */
size_t kv_quotas_place(const struct kv_quotas *quotas, struct kv_slice prefix);
/* NULL: the prefix has no quota. */
struct kv_quota *kv_quotas_find(const struct kv_quotas *quotas, struct kv_slice prefix);
/* Adds one without limits, of which the keys below the cursor are counted; NULL: all are. The
 * prefix has none, and there is room. */
struct kv_quota *
kv_quotas_add(struct kv_quotas *quotas, struct kv_slice prefix, const struct kv_slice *cursor);
void kv_quotas_remove(struct kv_quotas *quotas, struct kv_quota *quota);

/* Notes that a record is live from now on (sign 1), or no longer (-1). */
void kv_quotas_note_any(struct kv_quotas *quotas, const struct kv_record *record, int sign);
static inline void
kv_quotas_note(struct kv_quotas *quotas, const struct kv_record *record, int sign)
{
    if (quotas->n > 0 && !record->is_element) {
        kv_quotas_note_any(quotas, record, sign);
    }
}
/* Counts at most n_keys more keys of the tree for this quota, or (NULL) for any that needs it. */
void kv_quotas_count(struct kv_quotas *quotas,
                     struct kv_quota *quota,
                     const struct kv_tree *tree,
                     size_t n_keys);

struct kv_machine_history;
/* An amount that changes have raised above its limit. */
struct kv_quota_excess {
    struct kv_quota *quota;
    enum kv_quota_amount amount;
    uint64_t growth; /* by these changes */
};
/* Finds the first such amount for the last n_changes of the history. False: there is none. */
bool kv_quotas_exceeded(struct kv_quotas *quotas,
                        const struct kv_machine_history *history,
                        uint64_t n_changes,
                        struct kv_quota_excess *ret_excess);

/* Returns the part of the state hash; 0 without quotas. */
uint64_t kv_quotas_hash(const struct kv_quotas *quotas);
/* Asserts A5 by counting again. */
void kv_quotas_check_invariants(const struct kv_quotas *quotas, const struct kv_tree *tree);

#endif
