/* What the files of the replica share. */
#ifndef KV_RAFT_REPLICA_INTERNAL_H
#define KV_RAFT_REPLICA_INTERNAL_H

#include "common/arena.h"
#include "common/limits.h"
#include "raft/entry_cache.h"
#include "raft/guards.h"
#include "raft/leader_lease.h"
#include "raft/members/identity.h"
#include "raft/members/members.h"
#include "raft/members/meta.h"
#include "raft/outbox.h"
#include "raft/replica.h"
#include "raft/snapshot/snapshots.h"
#include "raft/terms.h"

#include <raft.h>

/* Spread of early elections, so that they seldom collide. */
enum { KV_EARLY_ELECTION_MIN_MS = 2, KV_EARLY_ELECTION_SPREAD_MS = 40 };

/* One write of entries that the log has not reported yet. */
struct kv_pending_write {
    uint64_t sequence;
    uint64_t first_index;
    uint64_t last_index;
};

/* Writes that wait for their sync; each turn adds few, group commit takes all. */
#define KV_PENDING_WRITES_MAX 4096u

/* What a peer has reported of its disk, and asked of ours (stall.c). */
struct kv_peer_disk {
    uint64_t stalled_until_ms; /* its report of a stall holds so long, unless it is repeated */
    bool has_reported;         /* since this node's probe began */
    uint64_t synced_probe;
    uint64_t own_probe;    /* its newest probe for which this node has written a record ... */
    uint64_t own_sequence; /* ... with this write sequence */
};

/* A place for a peer: it stays where it is while the peer has it, since jobs point to it. */
struct kv_peer {
    uint64_t id;                                /* 0: nobody has the place */
    char address[KV_PEER_ADDRESS_BYTES];        /* where it is dialed */
    char logged_address[KV_PEER_ADDRESS_BYTES]; /* of the newest configuration; "": not in it */
    char said_address[KV_PEER_ADDRESS_BYTES];   /* as its hello said; "": nothing */
    char said_name[KV_NAME_BYTES_MAX + 1];      /* likewise */
    bool is_moved;                              /* to be dialed at another address */
    bool has_come;                              /* it was connected */
    uint64_t since_ms; /* it is dialed at this address, or is connected there */
    uint64_t heard_ms; /* its last message came */
    unsigned n_ready;  /* these two as in struct kv_member_sight */
    unsigned n_absent;
    struct kv_outbox outbox;
    uint64_t told_commit;    /* commit index that it knows, or that is on its way to it */
    uint64_t appended_ms;    /* AppendEntries of whatever kind were last sent to it */
    uint64_t read_index;     /* the last one that it was given */
    bool awaits_commits;     /* as its last result said */
    bool is_spare;           /* the last commit did not need it */
    uint64_t reads_until_ms; /* it has asked for a read index, and may do so again until then */
    uint64_t offered_ms;     /* a snapshot was last offered to it; 0: never */
    enum kv_room room;       /* as it said last */
    struct kv_peer_disk disk;
    bool is_unfit; /* leadership is not handed to it */
    /* That we led, with entries that it had acknowledged, when the connection was made (guard 25);
     * 0: none. */
    uint64_t connected_term;
    bool has_forgotten; /* logged */
    struct kv_grant grant;
    /* Its newest RequestVote or TimeoutNow, which waits for the end of this node's promise. */
    struct raft_message deferred;
    uint64_t deferred_until_ms; /* it is dropped then */
};

/* Committed entries that are no longer cached, read back from the log to be applied. */
struct kv_apply_reader {
    struct kv_wal_read read;
    bool active;  /* the job runs */
    bool is_void; /* and nobody wants what it brings */
    bool ready;   /* `read` has its entries */
    /* The read before, whose entries are applied meanwhile. */
    struct kv_wal_read current;
    size_t position;
};

/* Looks at the free space of the disk. */
struct kv_space_check {
    struct kv_job job;
    struct kv_replica *replica;
    int64_t free_bytes;
    uint64_t spare_bytes; /* of the snapshots when the look began */
    uint64_t n_segments;  /* that the log had at the last look */
    bool under_way;
};

/* Watches the syncs of the log (stall.c). */
struct kv_stall {
    struct kv_stall_status status;
    uint64_t limit_ms; /* the sync that the log waits for is stalled after so long; 0: none waits */
    uint64_t syncs;    /* of the log, at the last look */
    uint64_t looked_ms;
    uint64_t reported_ms;
    uint64_t peers_until_ms;   /* no peer's report of a stall holds longer */
    uint64_t probe;            /* of a leader whose sync is late: when it began to ask; 0: none */
    uint64_t probe_index;      /* its last index then */
    uint64_t no_quorum_ms;     /* when the others last lacked a quorum, or a handover was tried */
    uint64_t commit_index;     /* at the last look */
    uint64_t late_until_ms;    /* a commit before this time has waited for stalled disks */
    uint64_t commits_until_ms; /* commits_late holds until then */
};

/* The members as the core has them (replica_members.c). */
struct kv_replica_members {
    struct kv_members newest;
    struct kv_members committed;
    uint64_t uncommitted_index; /* of the core, when these were read */
    uint64_t committed_index;
    bool is_stale;         /* another configuration was appended, perhaps at the same index */
    bool is_due;           /* peers may have to go */
    uint64_t looked_term;  /* in which we led at the last look */
    uint64_t looked_index; /* committed then */
};

struct kv_replica {
    struct kv_replica_options options;
    struct kv_env env;
    struct raft raft;
    bool raft_is_open;
    struct kv_identity identity;
    bool is_announcement_due;   /* hellos have something new to say */
    uint64_t founding_since_ms; /* 0: no time has passed */
    char waits_for[320];        /* while it is founded, or has no leader: whom for, as logged */
    unsigned n_leaderless;      /* looks in a row without a leader */
    unsigned n_seeds;           /* that the network asks */
    uint32_t format_version;    /* of meta */
    bool meta_missing;          /* to be written once the log has begun */
    bool is_bootstrap;          /* the log begins now */
    bool is_joined;             /* not a first member: its log may be empty */
    bool started;               /* the core has had its START */
    bool stepping;
    bool dead;
    bool is_log_gone; /* its files are: the replica applies what is committed, then withdraws */
    bool was_alone;   /* when it withdrew, it led as the only voter */
    bool is_unfit;    /* kv_replica_become_unfit */
    bool changed;     /* tell the owner at the end of the turn */
    /* A TimeoutNow that waits until its receiver has stored the whole log; server_id 0: none. */
    struct raft_message handover;

    struct kv_wal *wal;
    struct kv_entry_cache cache;
    struct kv_terms terms;
    struct raft_entry *log_entries; /* as recovered, until START has taken them */
    size_t n_log_entries;
    uint64_t start_sequence; /* START waits until this is synced */
    uint64_t start_term;
    uint64_t start_vote;
    uint64_t gate_sequence; /* newest term+vote record: messages wait for it */
    uint64_t synced_sequence;
    struct kv_pending_write pending[KV_PENDING_WRITES_MAX];
    size_t pending_first;
    size_t n_pending;

    struct kv_peer peers[KV_PEERS_MAX];
    size_t n_peers; /* places that were ever taken */
    bool has_network;
    struct kv_replica_members members;
    uint64_t leader_heard_ms; /* guard 16 */

    uint64_t told_commit; /* highest commit index that a leader told, far ahead of ours maybe */
    uint64_t first_told_commit;
    uint64_t applied_index;
    struct kv_apply_reader apply_reader;
    bool was_long_turn;    /* the last one that applied entries */
    bool has_applied_part; /* of the entry after applied_index */
    /* The configuration as of the applied index, encoded. */
    struct kv_buf applied_configuration;
    uint64_t applied_configuration_index;
    /* The newest configuration of the log, applied or not, encoded (guard 5). */
    struct kv_buf newest_change;
    uint64_t newest_change_index;

    struct kv_snapshots snapshots;
    uint64_t install_sequence; /* of the boundary record of a snapshot being installed; 0: none */
    /* At start: of the snapshot that was loaded. */
    uint64_t restored_index;
    uint64_t restored_term;

    struct kv_confirm confirm;
    struct kv_rounds remote;   /* a round is a request to the leader, and its number the id */
    int64_t remote_time_ms;    /* of the last result */
    uint64_t remote_leader_id; /* of the newest request */
    uint64_t remote_sent_ms;
    size_t n_remote_reads; /* of followers, being answered */
    uint64_t term_start;   /* first index that proves this leader's term */

    struct kv_leader_lease lease;
    struct kv_promise promise;
    struct kv_promise_mark promise_mark;
    bool has_deferred; /* a message of some peer */

    struct kv_space_check space_check;
    enum kv_room room;  /* of our own disk */
    int64_t free_bytes; /* of it, at the last look; below 0: not known */
    struct kv_stall stall;

    uint64_t last_now_ms;
    uint64_t on_time_ms; /* of the last kv_replica_on_time: turns must not put the timer off */
    uint64_t notice_ms;  /* when some peer is to be told the commit index; UINT64_MAX: none is */
    uint64_t last_tick_ms;
    uint64_t resent_ms;
    uint64_t elections;
    int last_state;
    uint64_t last_leader;
    uint64_t last_term;
    struct kv_arena arena; /* of the message being received */
    void *received;        /* holds that message, if it is large: from malloc, as raft_malloc is */
    struct kv_buf buf;     /* of the message being sent */
    /* A turn works on at most one entry above KV_APPEND_BYTES_MAX, or proposes that much in all. */
    bool has_copied_large;
    size_t proposed_bytes; /* in this turn */
    bool large_waits;      /* in an outbox */
};

/* replica.c */
uint64_t kv_replica_now_ms(struct kv_replica *r);
void kv_replica_die(struct kv_replica *r, int status, const char *format, ...) KV_PRINTF(3, 4);
struct kv_peer *kv_replica_peer(struct kv_replica *r, uint64_t id);
bool kv_replica_is_leader(const struct kv_replica *r);
/* The leader tells a follower the commit index, unless all that it may know is told or on its way.
 */
void kv_replica_tell_commit(struct kv_replica *r, struct kv_peer *peer);
/* Has the log room for another batch of entries, or does the disk lag too far behind? */
bool kv_replica_log_takes(const struct kv_replica *r);
/* The voter with the longest log that can store entries and has at least so much room, or 0. */
uint64_t kv_replica_choose_successor(struct kv_replica *r, enum kv_room room);

/* replica_snapshot.c: the replica's side of raft/snapshot/snapshots.h */
void kv_replica_snapshots_init(struct kv_replica *r);
/* At start: gives the owner the state of the newest kept snapshot. Takes it, or NULL. */
void kv_replica_restore(struct kv_replica *r, void *restore);
void kv_replica_note_configuration(struct kv_replica *r, uint64_t index, struct kv_slice encoded);
/* With the decoded configuration, which the core takes. */
int kv_replica_metadata(const struct kv_snapshot_descriptor *descriptor,
                        struct kv_slice configuration,
                        struct raft_snapshot_metadata *ret_metadata) KV_MUST_CHECK;
/* Does the log hold this entry, or a snapshot that has it? */
bool kv_replica_has_entry(const struct kv_replica *r, uint64_t index, uint64_t term);

/* replica_install.c: offers of snapshots, and the install */
void kv_replica_send_install(struct kv_replica *r,
                             struct kv_peer *peer,
                             const struct raft_install_snapshot *install);
void kv_replica_receive_install(struct kv_replica *r,
                                struct kv_peer *peer,
                                const Kv__InstallSnapshot *offer);
/* One is loaded, about to be installed, or on its way into the log. */
bool kv_replica_is_installing(const struct kv_replica *r);
/* Gives the offer of what was fetched to the core, if its leader still leads. */
void kv_replica_install_fetched(struct kv_replica *r);
/* Carries out the core's update. */
void kv_replica_install(struct kv_replica *r, const struct raft_update *update);
void kv_replica_installed(struct kv_replica *r); /* the boundary is synced */

/* space.c */
void kv_replica_check_space(struct kv_replica *r);
/* With less than this free the disk is short. */
uint64_t kv_replica_reserve_bytes(const struct kv_replica *r);
/* Looks when the log has another segment: it may fill the disk within a second. */
void kv_replica_space_turn(struct kv_replica *r);
/* The disk is tight or short, and the log and the newest snapshot have far more than the state. */
bool kv_replica_snapshot_makes_room(const struct kv_replica *r);
/* On the leader: may what grows be admitted? We and a majority of the voters have room. */
bool kv_replica_has_room(const struct kv_replica *r);
/* On the leader: is our disk tight or short, or those of so many that no majority is left? */
bool kv_replica_needs_room(const struct kv_replica *r);
/* On the leader: can anything be committed? Our log and a majority take entries. */
bool kv_replica_can_write(const struct kv_replica *r);
/* Returns the room that a follower reports. It has none while its log waits for a segment. */
enum kv_room kv_replica_room_for_entries(const struct kv_replica *r);
void kv_replica_note_room(struct kv_peer *peer, const struct raft_append_entries_result *result);
/* Turns it into a heartbeat that is true whatever our log holds beyond the commit index: so the
 * leader stays known, hears from us, and learns how much room we have. The caller frees the
 * entries. */
void kv_replica_refuse_entries(struct kv_replica *r, struct raft_append_entries *append);
/* False: this node neither campaigns nor accepts a transfer. */
bool kv_replica_may_lead(const struct kv_replica *r);
/* Has the core's timeout come for a node that must not campaign yet? It has no leader any more. */
bool kv_replica_is_patient(const struct kv_replica *r, uint64_t now_ms);
/* The core's timeout. A node without room lets others campaign first, and a promise delays it. */
uint64_t kv_replica_election_deadline_ms(const struct kv_replica *r);

/* stall.c */
/* Uses the time that the turn has last read. */
void kv_replica_stall_turn(struct kv_replica *r);
uint64_t kv_replica_stall_deadline_ms(const struct kv_replica *r);
void kv_replica_receive_disk_report(struct kv_replica *r,
                                    struct kv_peer *peer,
                                    const Kv__DiskReport *theirs);
bool kv_replica_peer_is_stalled(const struct kv_replica *r, const struct kv_peer *peer);
/* Tells whether a peer is connected and reports no stall. While this node probes, the peer must
 * also have synced since then. */
bool kv_replica_peer_can_store(const struct kv_replica *r, const struct kv_peer *peer);

/* replica_found.c: until identity.cluster_id is known there is no log (r->wal) */
int kv_replica_identify(struct kv_replica *r, struct kv_error *ret_error) KV_MUST_CHECK;
/* Of the cluster that is known now. */
int kv_replica_open_log(struct kv_replica *r, struct kv_error *ret_error) KV_MUST_CHECK;
/* Starts consensus, or writes what it waits for. */
void kv_replica_begin(struct kv_replica *r);
void kv_replica_tell_identity(void *arg, struct kv_net_identity *ret_ours);
enum kv_net_verdict kv_replica_judge_hello(void *arg,
                                           uint64_t peer_id,
                                           const struct kv_net_identity *theirs,
                                           bool is_answer,
                                           struct kv_error *ret_reason);
void kv_replica_found_turn(struct kv_replica *r);
/* Handles a node of some cluster that answers at the address of another first member. */
void kv_replica_found_on_met(struct kv_replica *r,
                             const char *address,
                             const struct kv_net_identity *theirs);
void kv_replica_found_on_time(struct kv_replica *r, uint64_t now_ms);

/* replica_members.c */
/* Takes a place and dials; NULL: there is none. */
struct kv_peer *kv_replica_add_peer(struct kv_replica *r, uint64_t id, const char *address);
void kv_replica_remove_peer(struct kv_replica *r, struct kv_peer *peer);
/* It is dialed there from the next turn on, unless it is connected. */
void kv_peer_move(struct kv_peer *peer, const char *address);
/* No configuration here has it. */
bool kv_replica_is_stranger(const struct kv_replica *r, const struct kv_peer *peer);
/* NULL: the options do not have it. */
const char *kv_replica_address_of_options(const struct kv_replica *r, uint64_t id);
/* Of a node that no configuration here has: may it become a peer (guard 22)? */
enum kv_net_verdict kv_replica_judge_stranger(struct kv_replica *r,
                                              uint64_t id,
                                              const char *address,
                                              struct kv_error *ret_reason);
/* After each step of the core: reads its configurations when they have changed. */
void kv_replica_members_follow(struct kv_replica *r);
void kv_replica_members_turn(struct kv_replica *r);
void kv_replica_members_on_tick(struct kv_replica *r, uint64_t now_ms);
/* Of a peer that belongs to the cluster: is it known, or to be known? */
enum kv_net_verdict kv_replica_judge_peer(struct kv_replica *r,
                                          uint64_t id,
                                          const struct kv_net_identity *theirs,
                                          bool is_answer,
                                          struct kv_error *ret_reason);
void kv_replica_on_removed(void *arg, uint64_t peer_id);
void kv_replica_on_join(void *arg,
                        const struct kv_net_join *join,
                        struct kv_net_join_answer *ret_answer);

/* replica_contact.c: where the other members are when the log does not say it */
int kv_replica_ask_seeds(struct kv_replica *r) KV_MUST_CHECK;
void kv_replica_on_met(void *arg,
                       uint64_t node_id,
                       const char *address,
                       const struct kv_net_identity *theirs);
/* A peer has said whom it follows. */
void kv_replica_hear_leader(struct kv_replica *r,
                            const struct kv_peer *teller,
                            const struct kv_net_identity *theirs);
void kv_replica_contact_on_tick(struct kv_replica *r, uint64_t now_ms);

/* replica_start.c */
int kv_replica_recover(struct kv_replica *r, struct kv_error *ret_error) KV_MUST_CHECK;
void kv_replica_start_core(struct kv_replica *r);
void kv_replica_unload_log(struct kv_replica *r); /* harmless when there is none */

/* replica_step.c: feeds the core and carries out what it asks for. Returns the core's code. */
int kv_replica_step(struct kv_replica *r, struct raft_event *event) KV_MUST_CHECK;
void kv_replica_step_or_die(struct kv_replica *r, struct raft_event *event, const char *what);
void kv_replica_send_append(struct kv_replica *r,
                            struct kv_peer *peer,
                            const struct raft_append_entries *append);
/* Sends the TimeoutNow that waits, if its receiver has stored the log by now: the core sends it as
 * soon as the entries are on their way, and who has not stored them ignores it. */
void kv_replica_hand_over(struct kv_replica *r);
/* Sends r->buf as the head. */
void kv_replica_send_buf(struct kv_replica *r, struct kv_peer *peer, enum kv_net_class cls);
/* The log holds a configuration at this index. */
int kv_replica_note_change(struct kv_replica *r,
                           uint64_t index,
                           struct kv_slice encoded) KV_MUST_CHECK;
/* Writes the core's term and vote: what is sent from now on waits for them. */
void kv_replica_note_term(struct kv_replica *r);
void kv_replica_on_synced(void *arg, uint64_t sequence);
void kv_replica_on_wal_failed(void *arg, const struct kv_error *error);

/* replica_receive.c */
void kv_replica_note_commit(struct kv_replica *r, uint64_t index);
/* Sends the answer of guard 1, with the room of this disk as the core would report it. */
void kv_replica_answer_stale(struct kv_replica *r,
                             struct kv_peer *peer,
                             struct raft_message *answer);
/* Passes a message through the guards to the core. Takes its entries. */
void kv_replica_receive_raft(struct kv_replica *r,
                             struct kv_peer *peer,
                             struct raft_message *message);
void kv_replica_on_receive(void *arg, uint64_t from_id, const uint8_t *message, size_t size);
void kv_replica_on_connected(void *arg, uint64_t peer_id);
/* On a follower: moves its pre-vote to the next 42 ms. Pre-vote keeps a mistake harmless. */
void kv_replica_hasten_election(struct kv_replica *r);
void kv_replica_on_disconnected(void *arg, uint64_t peer_id, bool reset);
void kv_replica_on_peer_info(void *arg, uint64_t peer_id, const struct kv_peer_info *info);

/* replica_apply.c */
bool kv_replica_apply_some(struct kv_replica *r); /* true: more is ready */
/* What is being read back is not applied any more: an installed snapshot holds it. */
void kv_replica_apply_void(struct kv_replica *r);

/* replica_lease.c */
/* Returns when a round must renew or release the promises, or UINT64_MAX. */
uint64_t kv_replica_lease_round_ms(const struct kv_replica *r);
/* Notes that a round has asked all voters. */
void kv_replica_note_lease_round(struct kv_replica *r, uint64_t now_ms);
/* Makes a Confirm, which is about to be sent, ask for a promise or release from one. */
void kv_replica_ask_for_lease(struct kv_replica *r, Kv__Confirm *confirm);
/* Keeps the promise in a result of the current term, if it has one. */
void kv_replica_note_grant(struct kv_replica *r,
                           struct kv_peer *peer,
                           const Kv__ConfirmResult *result);
void kv_replica_discard_lease(struct kv_replica *r);
/* Gives or ends a promise, as the leader asks. Returns whether it gave one. */
bool kv_replica_promise(struct kv_replica *r, const Kv__Confirm *confirm);
/* Returns from when on this node may take part in elections; 0: it has no promise. */
uint64_t kv_replica_promise_end_ms(const struct kv_replica *r);
/* Keeps a message that could break the promise for later. Returns whether it did. */
bool kv_guard_27_defers(struct kv_replica *r,
                        struct kv_peer *peer,
                        const struct raft_message *message);
/* Binds the node by what its last process may have promised. The directory must be locked. */
void kv_replica_inherit_promise(struct kv_replica *r);
void kv_replica_promises_turn(struct kv_replica *r);

/* replica_read.c */
void kv_replica_reads_turn(struct kv_replica *r);
void kv_replica_reads_on_time(struct kv_replica *r, uint64_t now_ms);
void kv_replica_reads_role_changed(struct kv_replica *r);
void kv_replica_reads_peer_lost(struct kv_replica *r, uint64_t peer_id);
void kv_replica_receive_confirm(struct kv_replica *r,
                                struct kv_peer *peer,
                                const Kv__Confirm *confirm);
void kv_replica_receive_confirm_result(struct kv_replica *r,
                                       struct kv_peer *peer,
                                       const Kv__ConfirmResult *result);
void kv_replica_receive_read_index(struct kv_replica *r,
                                   struct kv_peer *peer,
                                   const Kv__ReadIndex *request);
void kv_replica_receive_read_index_result(struct kv_replica *r,
                                          uint64_t from_id,
                                          const Kv__ReadIndexResult *result);
/* When reads need kv_replica_reads_on_time and a turn; UINT64_MAX: nothing waits. */
uint64_t kv_replica_reads_deadline_ms(const struct kv_replica *r);
/* Counts the reads that have no index yet. */
size_t kv_replica_count_reads(const struct kv_replica *r);

#endif
