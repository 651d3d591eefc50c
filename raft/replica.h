/* One replica of the log: drives libraft's core (raft_step) with every guard, keeps the log on disk
 * (raft/wal/wal.h), talks to its peers (raft/io/env.h) and hands committed entries up in order.
 * Knows nothing of what entries mean.
 *
 * Runs on the core's thread. Nothing here calls back into the caller from within a call of the
 * caller's, except what says so: kv_replica_ops come from kv_replica_turn, from the network's, the
 * workers' and the timer's callbacks. After any of those the owner of the loop calls
 * kv_replica_turn before it sleeps. */
#ifndef KV_RAFT_REPLICA_H
#define KV_RAFT_REPLICA_H

#include "common/bytes.h"
#include "proto/peer.pb-c.h"
#include "raft/confirm.h"
#include "raft/io/env.h"
#include "raft/member_status.h"
#include "raft/members/members.h"
#include "raft/snapshot/state.h"
#include "raft/wal/wal.h"

struct kv_replica;
struct kv_snapshot_meta;

/* As raft_entry_type of the core. */
enum kv_entry_type { KV_ENTRY_COMMAND = 1, KV_ENTRY_BARRIER = 2, KV_ENTRY_CHANGE = 3 };

/* Of a disk, as members tell each other: less than the reserve is SHORT, less than half NONE. A
 * TIGHT disk has its reserve, but the next snapshot may take it. That value is last, because
 * releases before 0.12.0 take all from ENOUGH on as room for writes. */
enum kv_room { KV_ROOM_NONE, KV_ROOM_SHORT, KV_ROOM_ENOUGH, KV_ROOM_TIGHT };

enum kv_role { KV_ROLE_STARTING, KV_ROLE_FOLLOWER, KV_ROLE_CANDIDATE, KV_ROLE_LEADER };

struct kv_replica_member {
    uint64_t id;
    const char *address; /* peer address, host:port */
};

struct kv_replica_ops {
    /* At start, each command of the log: does this program know what it means? KV_UNSUPPORTED with
     * a text ends the start. NULL: it knows all. */
    int (*check_command)(void *arg, struct kv_slice data, struct kv_error *ret_error);
    /* The next committed entry; data is borrowed for the call. False: it is not finished, and the
     * next turn calls again with the same entry; until then no snapshot is taken. */
    bool (*apply)(
        void *arg, uint64_t index, uint64_t term, enum kv_entry_type type, struct kv_slice data);
    /* Own entries from first_index on were replaced by another leader's; must not call back. */
    void (*truncated)(void *arg, uint64_t first_index);
    /* Role, term or leader changed. */
    void (*changed)(void *arg);
    /* A message that is not the replica's own: forwards. Borrowed for the call. */
    void (*receive)(void *arg,
                    uint64_t from_id,
                    const Kv__PeerMessage *message,
                    struct kv_slice bulk);
    /* A node that may send and be sent to, and one that may no longer. Also from kv_replica_open,
     * and not to call back. */
    void (*peer_added)(void *arg, uint64_t peer_id);
    void (*peer_removed)(void *arg, uint64_t peer_id);
    /* On the leader: may the members change now? machine_version: of a node that wants to join; 0:
     * none does. A status, and why not. NULL: they may. */
    int (*check_change)(void *arg, uint64_t machine_version, struct kv_error *ret_error);
    /* By themselves no more members become voters. NULL: KV_VOTERS_DEFAULT. */
    size_t (*voters_max)(void *arg);
    /* Whether the log may have the names of members. NULL: it never may. */
    bool (*has_names)(void *arg);
    /* Whether clients wait for what this node applies, as watches do. NULL: none ever does. */
    bool (*awaits_commits)(void *arg);
    /* Whether the applied state allows leader leases. NULL: it never does. */
    bool (*has_leader_leases)(void *arg);
    /* Since 1970, for messages alone; NULL, or 0: nobody knows. */
    int64_t (*time_ms)(void *arg);
    /* On the leader: the time that goes with a read index. NULL, or 0: none does. */
    int64_t (*read_time_ms)(void *arg);
    void (*peer_connected)(void *arg, uint64_t peer_id);
    void (*peer_disconnected)(void *arg, uint64_t peer_id);
    void (*peer_info)(void *arg, uint64_t peer_id, const struct kv_peer_info *info);
    struct kv_state_ops state; /* as snapshots have it */
    /* Takes a restored one in place of the state: everything up to index is applied. */
    void (*restore_install)(void *arg, void *restore, uint64_t index);
    /* This node cannot go on; called once. */
    void (*fatal)(void *arg, const struct kv_error *error);
};

struct kv_replica_options {
    uint64_t cluster_id;      /* made of the cluster's name, or given by the operator */
    bool derive_cluster_id;   /* a new cluster gets one of its own, made of that */
    const char *cluster_name; /* for messages; NULL: none */
    uint64_t node_id;
    /* The first ones, this one too; copied. Once the cluster is founded its log says who the
     * members are. */
    const struct kv_replica_member *members;
    size_t n_members;
    const char *peer_address; /* where others reach this node; NULL: where they do already */
    const char *name; /* of this node, as kv_member_is_name() accepts it; borrowed. NULL: none */
    /* This node was added to the cluster of this id, as node_id, and its directory may be empty.
     * members are some of that cluster then, or none: who is dialed first. 0: members are the first
     * ones. */
    uint64_t joined_cluster_id;
    /* HOST:PORT,... where members may be; borrowed. They are asked who is there until a leader is
     * known. NULL: none. */
    const char *seeds;
    /* A founding node whose cluster exists prepares its directory for a join before it ends. */
    bool may_rejoin;
    unsigned election_timeout_ms;
    unsigned heartbeat_ms;
    uint64_t wal_segment_bytes;  /* 0: default */
    uint64_t snapshot_log_bytes; /* applied since the last snapshot, then a new one; 0: default */
    /* of a job of the snapshot worker, and of a piece of a transfer at most; 0: defaults */
    size_t snapshot_slice_bytes;
    size_t entry_cache_bytes;   /* beyond it entries are read back from the log; 0: default */
    size_t unsynced_writes_max; /* for tests: the log is full with so many; 0: default */
    const struct kv_env *env;   /* borrowed for the replica's life */
    const struct kv_replica_ops *ops;
    void *arg;
};

/* Locks the directory and recovers the log. An empty directory takes part in the founding of a
 * cluster first (raft/members/identity.h), which several members need the network for. Consensus
 * starts by itself once all is on disk. Errors of kv_meta_open, kv_identity_read and kv_wal_open;
 * KV_INVALID when the log's members are others. After a founding ops->fatal tells them,
 * KV_WRONG_NODE when the cluster has had this member before. */
int kv_replica_open(const struct kv_replica_options *options,
                    struct kv_replica **ret_replica,
                    struct kv_error *ret_error) KV_MUST_CHECK;
void kv_replica_close(struct kv_replica *replica); /* takes NULL; when no job is under way */

/* Leader: appends a command. Takes data (from raft_malloc), also on failure.
 * KV_NOT_LEADER (or handing over), KV_BUSY (guard 18, log queue full). */
int kv_replica_propose(struct kv_replica *replica,
                       void *data,
                       size_t size,
                       uint64_t *ret_index,
                       uint64_t *ret_term) KV_MUST_CHECK;
/* Returns the bytes of the entries that are not committed. */
uint64_t kv_replica_inflight_bytes(const struct kv_replica *replica);
/* Would kv_replica_propose of so many bytes be taken now? */
bool kv_replica_can_propose(const struct kv_replica *replica, size_t size);

/* 64 random bits from the environment: where a process begins its numbers, so that an answer meant
 * for an earlier one of the same node is never taken for its own. */
uint64_t kv_env_random_u64(const struct kv_env *env);

/* Asks for a read index, here or from the leader. Answered by read->done, never from within this
 * call. KV_NO_LEADER: none is known; KV_BUSY: too many wait. Then done() is not called. */
int kv_replica_read(struct kv_replica *replica, struct kv_read *read) KV_MUST_CHECK;
/* Returns the leader's read_time_ms(), within the done() of a read that has got its index. */
int64_t kv_replica_read_time_ms(const struct kv_replica *replica);
/* Tells whether this node holds a leader lease: no later leader can exist at this moment. */
bool kv_replica_has_lease(const struct kv_replica *replica);

/* Leader: hands over to `to_id`, or to the most advanced connected voter (0).
 * KV_NOT_LEADER, KV_BUSY (one is under way), KV_NOT_FOUND (no such voter, or none that is
 * connected and has a working disk). */
int kv_replica_transfer(struct kv_replica *replica, uint64_t to_id) KV_MUST_CHECK;

/* The members of the newest configuration in the log; none before there is a log. Borrowed until
 * the next call of anything else here. */
const struct kv_members *kv_replica_members(const struct kv_replica *replica);
/* Returns the name that a connected member says, or else the one in the log; "": none. Borrowed
 * likewise. */
const char *kv_replica_member_name(struct kv_replica *replica, uint64_t member_id);
/* The voters as of the applied index; how many. */
size_t kv_replica_applied_voters(const struct kv_replica *replica, uint64_t ids[KV_MEMBERS_MAX]);
/* Leader: the next step towards a wish, which is to be repeated after a while until it is
 * KV_STEP_NONE: then it is committed. KV_STEP_REFUSED with ret_error; KV_NOT_LEADER: also when
 * leadership was handed over for it. */
enum kv_member_step kv_replica_wish(struct kv_replica *replica,
                                    const struct kv_member_wish *wish,
                                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Leader: submits the next configuration, the only way to do so. Guards 6 and 7: KV_INVALID when it
 * is not a single change, or one that this node must leave to another leader. KV_NOT_LEADER;
 * KV_BUSY: one is not committed yet, or nothing of this term is. */
int kv_replica_change(struct kv_replica *replica, const struct kv_members *next) KV_MUST_CHECK;

/* Writes a snapshot of what is applied now, or joins one that is being written; ops->snapshot_done
 * tells. KV_BUSY: one is being installed, or the last try failed just now. KV_NO_LEADER: nothing is
 * applied yet. */
int kv_replica_take_snapshot(struct kv_replica *replica) KV_MUST_CHECK;
/* A snapshot on this node's disk, snap/<index>-<term>. */
struct kv_held_snapshot {
    uint64_t index;
    uint64_t term;
    uint64_t size_bytes;
};
/* Keeps a snapshot for a reader, for KV_SNAPSHOT_FETCH_IDLE_MS after each call: that of this index
 * and term, or of index 0 the newest. Fills *held. False: there is none. */
bool kv_replica_hold_snapshot(struct kv_replica *replica, struct kv_held_snapshot *held);
/* Returns the progress of a member's snapshot. That of another member is known only if it fetches
 * from this node. */
struct kv_snapshot_progress kv_replica_snapshot_progress(const struct kv_replica *replica,
                                                         uint64_t member_id);
/* Returns when an own snapshot last made progress. */
uint64_t kv_replica_snapshot_advanced_ms(const struct kv_replica *replica);
/* Describes what is applied, for a backup that the caller makes. The configuration is borrowed
 * until the next turn. False: the state is not to be trusted, or not that of a whole entry. */
bool kv_replica_describe_applied(const struct kv_replica *replica,
                                 struct kv_snapshot_meta *ret_meta);
/* Begins to read the applied entries after one, which has this term. The caller has set max_bytes,
 * done and arg of the read. 0: done() is called, as of kv_wal_read. 1: nothing newer is applied
 * here. KV_COMPACTED: the log begins later. KV_CONDITION_FAILED: it has another entry there. */
int kv_replica_read_log(struct kv_replica *replica,
                        uint64_t after_index,
                        uint64_t after_term,
                        struct kv_wal_read *read) KV_MUST_CHECK;
/* Lets an own snapshot that is being written rest no more. */
void kv_replica_hurry_snapshot(struct kv_replica *replica);
/* Ends an own snapshot that is being written, to be tried again later. False: none has ended.
 * may_hold: after several in a row, applying pauses instead, until this one is written. */
bool kv_replica_give_up_snapshot(struct kv_replica *replica, bool may_hold);
/* Gives up what is under way in the background, so that the replica becomes idle soon. */
void kv_replica_quiesce(struct kv_replica *replica);

/* The owner's state is not to be trusted: this node neither campaigns nor makes snapshots, nor
 * gives them to others, from now on. It goes on storing the log. */
void kv_replica_become_unfit(struct kv_replica *replica);
/* Another member's state is not to be trusted: leadership is not handed to it. */
void kv_replica_note_unfit(struct kv_replica *replica, uint64_t member_id);

/* The owner has failed, perhaps within ops->apply: nothing more is applied, stored or answered. */
void kv_replica_end(struct kv_replica *replica);

/* Sends a message of the caller's own kind. KV_BUSY, KV_CLOSED: it is gone. */
int kv_replica_send(struct kv_replica *replica,
                    uint64_t peer_id,
                    enum kv_net_class cls,
                    const Kv__PeerMessage *message,
                    const struct kv_slice *bulk,
                    size_t n_bulk) KV_MUST_CHECK;

/* As kv_net_ops.prepare. Returns true at once for a message that is not large. */
bool kv_replica_prepare(struct kv_replica *replica, uint64_t peer_id, size_t size);
/* As kv_net_ops.take_received, within ops->receive. */
void *kv_replica_take_received(struct kv_replica *replica);

/* Does what the last events made due: applies (bounded in time), starts read rounds, tells
 * followers what is committed, hands writes to the log worker. True: more is due at once, call
 * again soon. */
bool kv_replica_turn(struct kv_replica *replica);
/* The timer came. */
void kv_replica_on_time(struct kv_replica *replica);
/* When kv_replica_on_time wants to be called, ms on the clock. */
uint64_t kv_replica_deadline_ms(const struct kv_replica *replica);

struct kv_replica_status {
    uint64_t cluster_id; /* 0: it is being founded */
    /* While it is founded, and without a leader for long: these members are missing, and what to
     * do; "" when it is not known yet. */
    const char *waits_for;
    enum kv_role role;
    uint64_t term;
    uint64_t leader_id; /* 0: none known */
    uint64_t commit_index;
    uint64_t cluster_commit_index; /* as a leader told, or ours */
    /* The first commit index that a leader told since the start. For a leader that was told none,
     * the start of its term. 0: neither. */
    uint64_t catch_up_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t stored_index; /* synced here */
    bool transferring;
    uint64_t elections; /* started by this node */
    uint64_t confirm_rounds;
    uint64_t reads_waiting;
    struct kv_wal_stats wal;
    uint64_t snapshot_index; /* of the newest, 0: none */
    uint64_t snapshot_bytes;
    uint64_t snapshots_taken;
    uint64_t snapshots_installed;
    bool snapshot_under_way;     /* an own one */
    bool snapshot_holds;         /* nothing is applied until it ends */
    uint64_t fetch_index;        /* of the one that is being fetched, 0: none */
    uint64_t fetch_bytes;        /* of it that are here */
    uint64_t fetch_size_bytes;   /* of all of it */
    enum kv_room room;           /* of this node's disk */
    int64_t disk_free_bytes;     /* at the last look, one second ago; below 0: not known */
    uint64_t disk_reserve_bytes; /* with less than this free it is short */
    bool has_room;               /* leader: what grows may be admitted */
    bool needs_room;             /* leader: its disk, or too many others, are tight or short */
    bool can_write;              /* leader: anything may */
    struct kv_stall_status stall;
    /* The files of the log are gone. The replica has left consensus for good, and applies nothing.
     */
    bool is_data_gone;
    bool was_alone; /* then: it was the only voter, so no node has a newer state */
    bool idle;      /* no disk job under way: may be closed */
};
void kv_replica_status(const struct kv_replica *replica, struct kv_replica_status *ret_status);
/* Leader only: what the member has stored; 0 when unknown. */
uint64_t kv_replica_match_index(const struct kv_replica *replica, uint64_t member_id);
bool kv_replica_is_connected(const struct kv_replica *replica, uint64_t member_id);
/* Returns when the last message of a peer came; 0: none has. */
uint64_t kv_replica_heard_ms(struct kv_replica *replica, uint64_t peer_id);

#endif
