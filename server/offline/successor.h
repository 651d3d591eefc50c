/* The ids, the first index and the first entry of a cluster that succeeds a lost one. */
#ifndef KV_NODE_OFFLINE_SUCCESSOR_H
#define KV_NODE_OFFLINE_SUCCESSOR_H

#include "raft/offline/restore.h"

/* The lost cluster, as far as it is known. */
struct kv_restore_origin {
    uint64_t last_index;
    uint64_t last_term;
    uint64_t last_member;
    uint64_t cluster_id;
    int64_t revision;
    int64_t time_ms; /* Unix time at which the cluster had that revision; 0: unknown */
    /* A release before 0.13.0 can restore the state too, and may have done so. */
    bool is_before_short_revisions;
    int64_t lead; /* kv_restore_lead() of its other backups; 0: none are known */
};

struct kv_folder;
struct kv_machine;

/* Sets the revision, the time and is_before_short_revisions from the state that is restored. */
void kv_restore_note_state(struct kv_restore_origin *origin, const struct kv_machine *machine);
/* Returns by how many revisions the backups of that cluster's lineage were ahead of
 * kv_pace_revision() at most, or 0. An import can raise the revision so far. */
int64_t kv_restore_lead(const struct kv_folder *folder, uint64_t cluster_id);

/* What a new cluster is from now on: new ids, a boundary of this time, and the entry Restored. The
 * entry is in the buffer. Warns on standard error. KV_INVALID: the clock of this machine is wrong;
 * KV_NO_MEMORY. */
int kv_restore_plan(const struct kv_restore_origin *origin,
                    struct kv_buf *entry,
                    struct kv_restore *ret_restore,
                    struct kv_error *ret_error) KV_MUST_CHECK;

#endif
