/* What a node sees of each member: for operators and their monitoring. On the core's thread. */
#ifndef KV_RAFT_MEMBER_STATUS_H
#define KV_RAFT_MEMBER_STATUS_H

#include "common/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_replica;

/* What stalled disks do to this node (raft/stall.c). */
struct kv_stall_status {
    uint64_t wait_ms;   /* of its oldest unsynced write, since the last sync ended; 0: none waits */
    bool is_stalled;    /* its own disk */
    bool blocks_reads;  /* for that reason it can serve no linearizable read */
    bool blocks_writes; /* some disk is stalled, and the other connected voters are no quorum */
    bool commits_late;  /* entries have committed in spite of that, within a write's deadline */
    uint64_t handovers; /* that it has begun for its stalled disk */
};

struct kv_member_status {
    uint64_t id;
    bool is_voter;
    bool stays;        /* a standby that never votes */
    bool is_connected; /* with this node, which is connected with itself */
    bool is_stalled;   /* its disk */
    /* Of the log, what the member has not stored. On the leader; 0 on the others. */
    uint64_t behind_entries;
    uint64_t behind_bytes; /* with the snapshot, if it needs that; roughly */
};

/* The members of the newest configuration in the log, in its order; how many. None before there is
 * a log. */
size_t kv_replica_look_at_members(const struct kv_replica *replica,
                                  struct kv_member_status ret_members[KV_MEMBERS_MAX]);

#endif
