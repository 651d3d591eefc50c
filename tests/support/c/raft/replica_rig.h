/* One replica (node 1) over a disk in memory, with workers, network and clock that move only when
 * the test says so; the test plays its peers. For tests of what one node may answer when. */
#ifndef KV_TESTS_SUPPORT_REPLICA_RIG_H
#define KV_TESTS_SUPPORT_REPLICA_RIG_H

#include "raft/replica_internal.h"
#include "tests/support/c/raft/fake_disk.h"

#define REPLICA_RIG_MEMBERS_MAX 5u
#define REPLICA_RIG_MESSAGES_MAX 1024u
/* A state that the owner does not know how to restore. */
#define REPLICA_RIG_NEWER_STATE "newer"

struct replica_rig_worker {
    struct kv_job *first;
    struct kv_job *last;
};

struct replica_rig_message {
    uint64_t to_id;
    Kv__PeerMessage *message;
};

/* Where the replica wants to reach a peer; id 0: asks who is there. */
struct replica_rig_link {
    uint64_t id;
    char address[64];
};

struct replica_rig {
    size_t n_members; /* these two as it is configured at the next start */
    uint64_t first_member;
    bool lists_backwards; /* the members, in its options */
    bool keeps_silent;    /* the peers say no hello */
    const char *seeds;
    uint64_t joined_cluster_id; /* not 0: it was no first member */
    struct fake_disk *disk;
    struct kv_env env;
    struct kv_net_handler handler;
    struct replica_rig_worker log_worker;
    struct replica_rig_worker other_worker;
    struct kv_replica *replica;
    uint64_t now_ns;
    uint64_t suspended_ns; /* which only the boot clock has counted */
    bool has_leader_leases;
    uint64_t timer_ms;
    uint64_t random;
    uint64_t snapshot_log_bytes; /* these two to be set before a start; 0: default */
    uint64_t wal_segment_bytes;
    uint64_t apply_ns;     /* that an entry takes */
    uint64_t preempted_ns; /* that it takes besides, without CPU time */
    uint64_t cpu_ns;
    uint64_t state_bytes; /* these two as the state reports them */
    uint64_t load_ns;
    bool is_full_cache;
    uint64_t fails_at; /* the owner cannot apply this entry; 0: it can do all */
    struct replica_rig_message sent[REPLICA_RIG_MESSAGES_MAX];
    size_t n_sent;
    struct replica_rig_link links[2 * KV_PEERS_MAX];
    size_t n_links;
    unsigned n_announced;   /* so often the peers were to hear a new hello */
    uint64_t applied[4096]; /* term by index */
    uint64_t n_applied;
    bool is_preparing;   /* the network, for a large message */
    bool is_making_room; /* as the state says */
    unsigned n_fatal;
    struct kv_error error;
};

void replica_rig_init(struct replica_rig *rig, size_t n_members);
void replica_rig_deinit(struct replica_rig *rig);
/* Opens the replica and connects it to all peers; nothing is synced yet. */
void replica_rig_start(struct replica_rig *rig);
/* The same, which may fail: the status, and rig->error. */
int replica_rig_open(struct replica_rig *rig);
/* kill -9: what was written stays. */
void replica_rig_kill(struct replica_rig *rig);

/* The log worker does its next job; false: it has none. */
bool replica_rig_sync(struct replica_rig *rig);
/* So does the one for files and snapshots. */
bool replica_rig_work(struct replica_rig *rig);
/* Does all that the workers have. */
void replica_rig_settle(struct replica_rig *rig);
/* Lets time pass, then calls the timer. */
void replica_rig_wait(struct replica_rig *rig, uint64_t ms);

void replica_rig_receive(struct replica_rig *rig,
                         uint64_t from_id,
                         const struct raft_message *message);
/* The entries follow append->prev_log_index. */
void replica_rig_append(struct replica_rig *rig,
                        uint64_t from_id,
                        const struct raft_append_entries *append,
                        const struct kv_wal_entry *entries,
                        unsigned n_entries);
void replica_rig_receive_other(struct replica_rig *rig,
                               uint64_t from_id,
                               const Kv__PeerMessage *message,
                               struct kv_slice bulk);

/* A leader's offer of a snapshot, and a piece of one. */
void replica_rig_offer_snapshot(struct replica_rig *rig,
                                uint64_t from_id,
                                uint64_t term,
                                const struct kv_snapshot_descriptor *descriptor,
                                struct kv_slice configuration);
void replica_rig_send_piece(struct replica_rig *rig,
                            uint64_t from_id,
                            const struct kv_snapshot_descriptor *descriptor,
                            uint64_t offset,
                            struct kv_slice bytes);

/* Wins an election with the votes of the nodes behind it. */
void replica_rig_lead(struct replica_rig *rig);

/* A follower's answer to an AppendEntries of this leader's. */
void replica_rig_answer_append(struct replica_rig *rig,
                               uint64_t from_id,
                               raft_index rejected,
                               raft_index last_log_index);
/* Proposes eight bytes; the status. */
int replica_rig_propose(struct replica_rig *rig);

/* The newest message of a kind to a peer since the last replica_rig_forget; NULL: none. */
const Kv__PeerMessage *
replica_rig_sent(const struct replica_rig *rig, uint64_t to_id, Kv__PeerMessage__BodyCase body);
void replica_rig_forget(struct replica_rig *rig);
/* Where it dials a peer; NULL: it does not. */
const char *replica_rig_dials(const struct replica_rig *rig, uint64_t id);

#endif
