#include "raft/member_status.h"

#include "raft/members/members.h"
#include "raft/replica_internal.h"

/* Entries that are no longer in the log come as a snapshot. */
static uint64_t bytes_after(const struct kv_replica *r, uint64_t index)
{
    const struct kv_snapshot_descriptor *newest = &r->snapshots.kept[0].descriptor;

    if (r->snapshots.n_kept > 0 && index + 1 < kv_wal_first_index(r->wal)) {
        return newest->size_bytes + kv_wal_bytes_from(r->wal, newest->index + 1);
    }
    return kv_wal_bytes_from(r->wal, index + 1);
}

static bool is_stalled(const struct kv_replica *r, uint64_t id)
{
    for (size_t i = 0; i < r->n_peers; i++) {
        if (r->peers[i].id == id) {
            return kv_replica_peer_is_stalled(r, &r->peers[i]);
        }
    }
    return id == r->options.node_id && r->stall.status.is_stalled;
}

size_t kv_replica_look_at_members(const struct kv_replica *r,
                                  struct kv_member_status ret_members[KV_MEMBERS_MAX])
{
    struct kv_members members;

    if (!r->started || kv_members_read(&r->raft.configuration, &members) != 0) {
        return 0;
    }
    for (size_t i = 0; i < members.n; i++) {
        const struct kv_raft_member *member = &members.list[i];
        const uint64_t match = kv_replica_match_index(r, member->id);
        const uint64_t last = r->cache.last_index;

        ret_members[i] = (struct kv_member_status){
            .id = member->id,
            .is_voter = member->is_voter,
            .stays = member->stays,
            .is_connected = kv_replica_is_connected(r, member->id),
            .is_stalled = is_stalled(r, member->id),
        };
        if (kv_replica_is_leader(r) && match < last) {
            ret_members[i].behind_entries = last - match;
            ret_members[i].behind_bytes = bytes_after(r, match);
        }
    }
    return members.n;
}
