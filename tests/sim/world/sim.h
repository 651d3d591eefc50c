/* The simulator: a cluster of real nodes (raft/, machine, server/node) and real clients (the
 * session core of libkv) in one thread. Clocks, network, disks and workers are simulated; all
 * chance comes from one seed. What the files of the simulator share.
 *
 * Time is simulated ns of one clock that nobody in the simulation sees; each node has its own. */
#ifndef KV_TESTS_SIM_SIM_H
#define KV_TESTS_SIM_SIM_H

#include "client/lib/core/session.h"
#include "raft/replica_internal.h"
#include "raft/wal/internal.h"
#include "server/node/node_internal.h"
#include "tests/sim/check/access.h"
#include "tests/sim/check/calls.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/follow.h"
#include "tests/sim/check/linear/check.h"
#include "tests/sim/check/lives.h"
#include "tests/sim/world/sim_profile.h"
#include "tests/support/c/raft/fake_disk.h"

#include <stdio.h>

enum {
    SIM_CLIENTS_MAX = 8,
    SIM_RESUMERS_MAX = 2,  /* the last ones of the clients */
    SIM_FOLLOWERS_MAX = 4, /* behind the clients, as peers of connections */
    SIM_STREAMS_MAX = 3,   /* of each */
    SIM_CROWD_MAX = 90,    /* of a follower that is a crowd: more than tables begin with */
    SIM_RPC_FIRST = SIM_CLIENTS_MAX + SIM_FOLLOWERS_MAX, /* the peer after the followers */
    SIM_RPC_CLIENTS = 4,
    SIM_PORT = 4700,                                 /* plus the number of the shard */
    SIM_CLUSTER_ID = 77,                             /* likewise */
    SIM_ENDPOINTS_MAX = 8 * KV_CLIENT_ENDPOINTS_MAX, /* of a client, at all shards */
    SIM_NOTES = 512,
    SIM_LANES = 3,
    SIM_FILES_MAX = 512
};
#define SIM_MS UINT64_C(1000000)

/* ---------------------------------------------------------------- events */

enum sim_event_kind {
    SIM_EV_MESSAGE,
    SIM_EV_JOB_RUN,
    SIM_EV_JOB_DONE,
    SIM_EV_TIMER,
    SIM_EV_CONNECT,
    SIM_EV_DISCONNECT,
    SIM_EV_START,
    SIM_EV_TO_SERVER, /* bytes of a client; none: it has closed */
    SIM_EV_TO_CLIENT, /* bytes of a server; none: it has closed */
    SIM_EV_CLIENT_CONNECT,
    SIM_EV_CLIENT_TIMER,
    SIM_EV_CLIENT_THINKS,
    SIM_EV_FAULT,
    SIM_EV_FAULT_END,
    SIM_EV_OPERATOR,
    SIM_EV_KINDS,
};
extern const char *const sim_event_names[SIM_EV_KINDS];

struct sim_event {
    uint64_t time_ns;
    uint64_t order;
    uint64_t incarnation; /* of the node; void after its end */
    uint64_t number;      /* epoch of a link, a connection, or what the kind needs */
    void *data;           /* a job; or bytes, from sim_alloc */
    uint32_t size;
    uint8_t kind, node, peer, lane;
};

/* Chance: a stream for each purpose, so that leaving something out changes little else. */
enum sim_stream {
    SIM_RANDOM_NET,
    SIM_RANDOM_DISK,
    SIM_RANDOM_NODE,
    SIM_RANDOM_LOAD,
    SIM_RANDOM_FAULT,                                 /* and one per kind of fault */
    SIM_RANDOM_SWARM = SIM_RANDOM_FAULT + SIM_STRIKE, /* who is struck, who only reads */
    SIM_RANDOM_KEYS,                                  /* how many there are */
    SIM_RANDOM_TYPES,                                 /* what is done with keys of all types */
    SIM_RANDOM_QUEUES,                                /* pops that wait, limits, compaction */
    SIM_RANDOM_FOLLOW,                                /* what is watched, and how */
    SIM_RANDOM_LIVES,                                 /* ttls and leases */
    SIM_RANDOM_TOPICS,                                /* what is published */
    SIM_RANDOM_RESUME,                                /* what is watched through libkv */
    SIM_RANDOM_LOCKS,                                 /* who takes which lock */
    SIM_RANDOM_SIZES,                                 /* of what is large in a usual cluster */
    SIM_RANDOM_FILES,                                 /* what becomes of files */
    SIM_RANDOM_RARE,                                  /* what few runs have, and how */
    SIM_RANDOM_VERSIONS,                              /* which program a node runs when */
    SIM_RANDOM_MEMBERS,                               /* what the operator wants of them */
    SIM_RANDOM_STRIKES,                               /* at changes of them */
    SIM_RANDOM_USERS,                                 /* changes of rights, and salts */
    SIM_RANDOM_ETCD,                                  /* what clients of etcd's API do */
    SIM_RANDOM_DYNAMODB,                              /* what clients of DynamoDB's API do */
    SIM_RANDOM_LEASES,                                /* of leaders */
    SIM_RANDOM_SHARDS,  /* moves, and what becomes of their requests */
    SIM_RANDOM_IMPORTS, /* raised revisions, and restored strings */
    SIM_RANDOM_PAST,    /* which writes have a short history */
    SIM_RANDOM_STAGING, /* which writes span entries */
    SIM_RANDOM_HANGS,   /* of sim_progress.c */
    SIM_RANDOM_STREAMS
};

/* ---------------------------------------------------------------- nodes */

struct sim;
struct sim_node;

struct sim_worker {
    struct sim_node *node;
    uint64_t free_ns; /* when its last job ends: one at a time */
    uint64_t done_ns; /* when that is told */
};

struct sim_clock {
    uint64_t global_ns, local_ns; /* the same moment */
    uint64_t rate_ppm;            /* local time per global time */
};

/* Where a synced batch of the log lies, for bit flips that must be noticed. */
struct sim_place {
    char name[KV_WAL_NAME_BYTES];
    uint64_t offset;
};
enum { SIM_PLACES = 3 + KV_WAL_WRITES_MAX, SIM_WORKERS = 5 };

struct sim_node {
    struct sim *sim;
    unsigned id;
    bool is_up;
    bool has_log;           /* it is open, and watched */
    bool has_stopped;       /* told by the node */
    bool is_closing;        /* nothing that it says leaves */
    bool may_die;           /* a storage fault was injected since it started */
    unsigned n_disk_faults; /* under way, that it may end itself for */
    bool is_full;           /* its disk */
    bool is_bad;            /* a part of it */
    bool is_damaged;        /* a bit of it was changed; never wiped, may refuse to start */
    uint64_t hash_error;    /* what its state hash is too large by */
    bool has_differed;      /* in this process */
    bool is_wiped;          /* its files are gone: it must refuse to start */
    bool is_old;            /* its files are an old copy */
    bool is_given_up;       /* an upgrade may have gone on without it */
    bool may_found;         /* unless nobody can have acknowledged anything before */
    bool is_lost;           /* it has refused to start, or is no member yet */
    bool is_told;           /* this process: that the node was removed */
    uint64_t seen_change;   /* indexes of its configurations, added, when it was last looked at */
    unsigned joined_by;     /* the member that it knows at first; 0: a first member */
    uint64_t joined_cluster_id;
    bool is_dying;
    int exit_code; /* that it would end with */
    bool power_fails_at_cut;
    uint64_t incarnation;
    struct fake_disk *disk;
    struct kv_node *node;
    struct kv_net_handler handler;
    struct kv_replica_ops replica_ops; /* its own, with our apply */
    bool (*apply)(
        void *arg, uint64_t index, uint64_t term, enum kv_entry_type type, struct kv_slice data);
    void (*install)(void *arg, void *restore, uint64_t index); /* likewise */
    bool cut_snapshot;   /* the disk is cut in the next job of the snapshot worker */
    bool cut_at_release; /* when the log next releases segments */
    unsigned flaps;      /* it is killed so many times more, each time soon after its start */
    struct sim_worker workers[SIM_WORKERS];
    struct sim_clock clock, boot_clock;
    uint64_t told_ns;        /* by its clock, which is slow to look at */
    uint64_t timer_ms;       /* on its clock */
    uint64_t timer_event_ns; /* when the earliest timer event comes */
    uint64_t paused_until_ns;
    uint64_t stalled_until_ns; /* its disk */
    unsigned slow_disk;        /* jobs take so many times longer; 0: not */
    struct sim_place places[SIM_PLACES];
    unsigned n_places;
    uint64_t begun_record, durable_record; /* the last of the log that the checkers know as such */
    enum kv_role last_role;
    uint64_t last_term;
    struct sim_conn *conns;
    char why[200]; /* it ended */
    int why_status;
    uint32_t version;         /* of the machine, that its program knows */
    uint32_t newest_version;  /* that any program of it has known */
    uint64_t upgraded_ns;     /* from here on it runs the newer program ... */
    uint64_t went_back_ns[2]; /* ... but for this time */
};

struct sim_link {
    uint64_t epoch;                  /* of the sender's connection; 0: down */
    uint64_t heard;                  /* epoch from which the receiver still takes messages */
    uint64_t delivery_ns[SIM_LANES]; /* of the newest message */
    uint64_t blocked_ns[SIM_LANES];  /* nothing is delivered before */
    uint64_t silent_ns;              /* since when nothing came through; 0: it does */
    uint64_t free_ns;                /* slow links: when the last byte has left */
    size_t queued_bytes;
    unsigned failures;
    bool is_cut;
    bool is_slow;
    bool is_wanted; /* the sender has this peer */
};

/* --- sim_versions.c --- */
/* Which program it runs when. */
void sim_versions_init(struct sim_node *node);
/* The version that the node's program knows if it starts now. */
uint32_t sim_version_now(const struct sim_node *node);
/* Asks for the next version now. */
void sim_versions_draft(Kv__Request *request);
/* Stops a node whose program is to be replaced. */
void sim_versions_turn(struct sim_node *node);
/* May it end since the cluster's version is newer than its program? Then it gets the newest. */
bool sim_versions_may_end(struct sim_node *node, int status);

/* ---------------------------------------------------------------- clients */

struct sim_conn {
    struct sim *cluster;
    uint64_t number;
    unsigned client, endpoint, node;
    uint64_t incarnation; /* of the node */
    bool is_open;         /* at the server */
    bool hello_done, lz4;
    bool is_logging_in; /* later frames wait */
    bool is_refused;    /* the login of its hello */
    uint64_t identity;
    uint64_t to_server_ns, to_client_ns; /* newest deliveries */
    struct kv_buf in, out;
    struct sim_op *ops;
    struct kv_listener listener;
    struct sim_conn *next; /* of the node */
};

struct sim_client {
    struct sim *sim;
    unsigned id; /* from 0 */
    struct kv_session *session;
    uint64_t conns[SIM_ENDPOINTS_MAX]; /* numbers; 0: none */
    uint64_t timer_event_ns;
    unsigned n_pending;
    uint64_t n_commands;
    uint64_t healed_writes; /* acknowledged since the faults have ended */
    uint64_t last_id;       /* to cancel */
    uint64_t waiting_id;    /* of its newest pop that waits, or did */
    uint64_t held_id;       /* of a streamed range that gets no credit now; 0: none */
    uint64_t n_published;
    int64_t tokens[2];   /* of the locks that it believes to hold; 0: it does not */
    uint64_t n_pushed;   /* values, each like no other */
    uint64_t heard_from; /* node and its incarnation, while an answer is handled */
};

/* What a follower wants to know for the whole run: streams of it follow each other. */
struct sim_interest {
    uint8_t *request; /* packed */
    size_t request_size;
    struct followed *now; /* NULL: it is not open */
    uint64_t id;
    int64_t next; /* revision to go on with; 0: now */
    bool is_slow;
};

struct resumed;
struct sim_resumed {
    struct resumed *resumed; /* NULL: it is not open */
    struct followed *followed;
};

struct sim_follower {
    struct sim *sim;
    unsigned id;        /* from 0 */
    uint64_t conn;      /* number; 0: none */
    bool is_ready;      /* the server has said hello */
    bool is_logged_out; /* it leaves, and logs in at another node */
    uint64_t heard_ns, last_id;
    struct kv_buf in;
    struct sim_interest streams[SIM_CROWD_MAX];
    unsigned n_streams;
};

/* Changes the members, one wish after the other. */
struct sim_admin {
    struct kv_op op; /* the wish that a node has now */
    struct kv_arena arena;
    struct kv_listener listener;
    bool is_asking;
    unsigned n_given; /* ids that the cluster gave */
    uint64_t nonce;   /* of the directory that is to join; 0: none is */
    uint64_t replaces;
    uint64_t promotion_index; /* of the newest one, with what the node had and should have */
    uint64_t promoted_has, promoted_needs;
    uint64_t removes;       /* the newest wish: it or what it replaces may go ... */
    uint64_t removes_ns;    /* ... until then */
    struct fake_disk *copy; /* of a node's files; NULL: there is none */
    unsigned copy_of;
    uint64_t copy_term;                 /* of that node when it was ended */
    uint64_t copy_index;                /* its last one then */
    unsigned n_away[SIM_NODES_MAX + 1]; /* looks in a row at which a node was up, and no member */
};

/* Of sim_split.c. */
struct sim_split {
    unsigned old_leader; /* 0: there is no split */
    bool is_divided;
};

/* Of sim_progress.c. */
struct sim_progress {
    uint64_t bad_disks; /* a bit for each node id */
    size_t writes_max;  /* that their logs take */
    uint64_t end_ns, looked_ns;
    uint64_t commit_index;
    uint64_t waited_ns, bound_ns; /* of writes, since that index was committed */
};

struct sim_note {
    uint64_t time_ns;
    unsigned node;
    char text[232];
};

struct sim_counts {
    uint64_t faults[SIM_FAULTS];
    uint64_t events, messages, commands, acknowledged_writes, unknown, refused, reads;
    uint64_t restarts, recoveries_cut, refusals, entries, snapshots, installs, simulated_ns,
        keys_given_up, streams, stream_items, takeovers;
};

/* A cluster with its clients. With shards a run has several (tests/sim/shards/shards.h). */
struct sim {
    struct sim *first;         /* of the run: it has the clients and the table of connections */
    struct sim *next;          /* of the same run; owned */
    struct sim_shards *shards; /* shared by all of the run; NULL unless the profile is `shards` */
    unsigned shard;            /* its number; 0: it is none */
    uint64_t age_ms;           /* that was added to its cluster time */
    char tag[8];               /* begins the keys of the request in `typed` */
    struct sim_options options;
    struct sim_profile profile;
    uint64_t start_ns, now_ns, end_ns;
    bool has_begun; /* a majority of the first members */
    bool has_healed;
    bool load_ended;
    bool is_over;
    uint64_t order;
    uint64_t random[SIM_RANDOM_STREAMS];
    struct sim_event *events; /* heap */
    size_t n_events, events_capacity;
    struct sim_node nodes[SIM_NODES_MAX + 1];
    struct sim_link links[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
    uint64_t next_epoch;
    unsigned loss_permille;
    uint64_t slow_bytes_per_ms; /* of slow links */
    unsigned behind;            /* the node that is kept so; 0: none */
    uint64_t behind_until_ns;   /* at the latest */
    struct kv_node_member members[SIM_NODES_MAX];
    char addresses[SIM_NODES_MAX][32];
    struct sim_client clients[SIM_CLIENTS_MAX];
    struct sim_follower followers[SIM_FOLLOWERS_MAX];
    struct sim_etcd *etcd;         /* NULL unless the profile is `etcd` */
    struct sim_dynamodb *dynamodb; /* NULL unless the profile is `dynamodb` */
    struct sim_admin admin;
    struct sim_split split;
    struct sim_progress progress;
    struct sim_resumed resumed[SIM_RESUMERS_MAX][SIM_STREAMS_MAX];
    struct followed **followed; /* all streams that ever were */
    size_t n_followed, followed_capacity;
    struct kv_arena follow_arena;
    struct truth truth;
    struct lives lives;
    int64_t chosen_lease;    /* the newest that the cluster gave a number */
    uint64_t led_term;       /* the highest that has had a leader */
    int64_t known_revision;  /* newest that anybody was told of */
    struct sim_conn **conns; /* by number - 1 */
    size_t n_conns, conns_capacity;
    struct sim_op *free_ops;
    void *free_memory[32]; /* by power of two */
    struct checkers checkers;
    struct history history;
    struct kv_history *recorded; /* the same, for the search */
    struct kv_arena typed;       /* the request of all types that is being made */
    uint64_t trace_hash;
    struct sim_note notes[SIM_NOTES];
    uint64_t n_notes;
    struct sim_counts counts;
};

/* sim.c */
struct sim *sim_new(const struct sim_options *options);
void sim_free(struct sim *sim);
/* Handles events until the condition holds. False: not within the time, or a check has failed. */
bool sim_run_until(struct sim *sim, bool (*condition)(struct sim *sim), uint64_t max_ms);
/* Also makes the failure of a shard that of the run. */
bool sim_has_failed(struct sim *sim);
uint64_t sim_random(struct sim *sim, enum sim_stream stream, uint64_t below);
/* Around the mean, never 0. */
uint64_t sim_random_time(struct sim *sim, enum sim_stream stream, uint64_t mean);
bool sim_chance(struct sim *sim, enum sim_stream stream, unsigned permille);
uint64_t sim_push(struct sim *sim, struct sim_event event);
/* Messages of a link that would come later come then, in their order. */
void sim_hasten(struct sim *sim, unsigned from, unsigned to, uint64_t time_ns);
/* A node's jobs that are due from `from_ns` on come so much earlier. */
void sim_hasten_jobs(struct sim *sim, unsigned node, uint64_t from_ns, uint64_t by_ns);
void *sim_alloc(struct sim *sim, size_t size);
void sim_release(struct sim *sim, void *memory);
void sim_note(struct sim *sim, unsigned node, const char *format, ...) KV_PRINTF(3, 4);
void sim_fail(struct sim *sim, const char *format, ...) KV_PRINTF(2, 3);
/* The last events, by node. */
void sim_print_notes(const struct sim *sim, FILE *file);

/* sim_run.c */
/* Runs it to its end and checks everything. False: checkers.message says what is wrong. */
bool sim_run(struct sim *sim);

/* sim_profile.c */
void sim_profile_choose(struct sim *sim);

/* sim_node.c */
void sim_node_init(struct sim *sim, unsigned id);
void sim_node_start(struct sim_node *node);
/* An empty one: the node may take part only if nobody can have acknowledged anything so far. */
void sim_node_new_disk(struct sim_node *node);
/* After a machine came into the node: it is made as shape.h says, every other one wholly. */
void sim_node_shape_machine(struct sim_node *node);
enum sim_end { SIM_END_STOPPED, SIM_END_KILLED, SIM_END_POWER };
void sim_node_end(struct sim_node *node, enum sim_end how);
void sim_node_restart_later(struct sim_node *node);
uint64_t sim_node_now_ns(const struct sim_node *node);
/* Of its machine, as it would be without a bit that has flipped in it. */
uint64_t sim_node_state_hash(const struct sim_node *node);
void sim_node_set_rate(struct sim_node *node, uint64_t rate_ppm);
void sim_node_arm(struct sim_node *node);
void sim_node_on_timer(struct sim_node *node);
void sim_node_run_job(struct sim_node *node, struct sim_event *event);
/* After every event in which the node was called. */
void sim_node_turn(struct sim_node *node);

/* sim_members.c: does nothing unless the profile is `members` */
void sim_members_choose(struct sim *sim);
void sim_members_begin(struct sim *sim);
void sim_members_free(struct sim *sim);
void sim_members_on_event(struct sim *sim);
/* As the leader has them; true when none leads. */
bool sim_members_has(const struct sim *sim, unsigned id);
/* Without the node, for good, a majority of the voters stays, whatever change is under way. */
bool sim_members_can_lose(const struct sim *sim, unsigned id);
bool sim_members_is_standby(const struct sim *sim, unsigned id);
/* The newest node that there is: faults strike those. */
unsigned sim_members_newest(const struct sim *sim);
/* The operator has nothing left to do, and the leader neither. */
bool sim_members_are_settled(const struct sim *sim);
/* Tells the checkers which nodes vote, as this one has them. */
void sim_members_watch(struct sim_node *node);
/* It has noted on its disk that it was removed. */
bool sim_members_is_noted(const struct sim_node *node);
/* It ends itself since it was removed. */
bool sim_members_may_end(const struct sim_node *node);
/* A node answers a request. */
void sim_members_watch_answer(struct sim_node *node, const struct kv_op *op, Kv__Code code);
void sim_members_watch_packed(struct sim_node *node, const struct kv_op *op, struct kv_slice reply);
/* False: the operator did not ask for this. */
bool sim_members_on_reply(struct sim_node *node, const struct kv_op *op, const Kv__Reply *reply);
void sim_members_check_end(struct sim *sim);

/* sim_copies.c */
void sim_copies_take(struct sim *sim);
/* If the cluster can do without the node. */
void sim_copies_put_back(struct sim *sim);

/* sim_split.c */
/* After each turn of a leader. */
void sim_split_watch(struct sim_node *leader);
void sim_split_on_event(struct sim *sim, const struct sim_event *event);

/* sim_progress.c */
/* In some runs, lets disks hang or be slow, and checks that the cluster goes on. The other faults
 * have ended. is_whole: the nodes have recovered from them. */
void sim_progress_check(struct sim *sim, bool is_whole);

/* sim_strikes.c */
/* The leader has appended or committed a change of the members. */
void sim_strike(struct sim_node *leader);
void sim_strike_end(struct sim *sim, const struct sim_event *event);

/* sim_watch.c: what nodes do is told to the checkers */
void sim_watch_start(struct sim_node *node);
void sim_watch_turn(struct sim_node *node);
/* Notes the batches that the log has started. Does one begin the log anew behind a snapshot? */
bool sim_watch_started_batches(struct sim_node *node);
/* Notes the batches that are written, up to the first that is not. */
void sim_watch_written_batches(struct sim_node *node);
bool sim_batch_has_run(const struct kv_wal_batch *batch);
void sim_watch_message(struct sim_node *node, struct kv_slice message);

/* sim_snapshots.c */
void sim_snapshots_look(struct sim_node *node);
/* The part of a snapshot that is being fetched, if there is one: what it notes is there. */
void sim_snapshots_look_at_part(struct sim_node *node);
/* Somebody may want an own one just while another is fetched, or the log has no room. */
void sim_snapshots_before_job(struct sim_node *node);
void sim_snapshots_on_install(void *arg, void *restore, uint64_t index);
/* All nodes hold the same, former versions of keys too. */
void sim_snapshots_check_end(struct sim *sim);

/* sim_disk.c */
/* The members that were never damaged stay a majority without it, too. */
bool sim_disk_may_damage(const struct sim_node *node);
/* A bit changes, of what was synced long ago. False: not now. */
bool sim_disk_flip(struct sim_node *node);
/* In some runs it is just that which the job reads, or there is no room for what it makes. */
void sim_disk_before_job(struct sim_node *node, const struct kv_job *job);
void sim_disk_fill(struct sim_node *node);
/* Some calls fail: of files of snapshots, or reads of the log. False: not now. */
bool sim_disk_go_bad(struct sim_node *node, enum sim_fault fault);
void sim_disk_be_well(struct sim_node *node);

/* sim_net.c */
extern const struct kv_net_ops sim_net_ops;
void sim_net_on_message(struct sim *sim, struct sim_event *event);
void sim_net_on_stray(struct sim *sim, const struct sim_event *event);
void sim_net_on_connect(struct sim *sim, const struct sim_event *event);
void sim_net_on_disconnect(struct sim *sim, const struct sim_event *event);
void sim_net_node_started(struct sim *sim, unsigned node);
void sim_net_node_ended(struct sim *sim, unsigned node, bool abrupt);
/* What a slow link has queued is sent as fast as others send. */
void sim_net_quicken(struct sim *sim, unsigned from, unsigned to);
void sim_net_lose(struct sim *sim, unsigned from, unsigned to);

/* sim_server.c: what server/net is to a node */
extern const struct kv_node_ops sim_node_ops;
struct sim_conn *
sim_server_accept(struct sim *sim, unsigned node, unsigned client, unsigned endpoint);
void sim_server_on_bytes(struct sim *sim, struct sim_event *event);
void sim_server_on_stray(struct sim *sim, struct sim_event *event);
void sim_server_flush(struct sim_node *node);
void sim_server_node_ended(struct sim_node *node, bool abrupt);
void sim_server_free(struct sim *sim);
struct sim_conn *sim_conn_of(struct sim *sim, uint64_t number);
/* The node at the other end knows of it: one that lost its power says nothing. */
bool sim_conn_is_alive(const struct sim *sim, const struct sim_conn *conn);

/* sim_users.c */
#define SIM_PASSWORD "secret"
void sim_users_choose(struct sim *sim);
/* Returns the user of a client or, from SIM_CLIENTS_MAX on, of a follower; NULL: no login. */
const char *sim_users_name(const struct sim *sim, unsigned client);
/* Drafts a command about users or quotas, or a read with permitted_only; in the arena. The request
 * may borrow from a node. False: the client sends something else. */
bool sim_users_draft(struct sim_client *client, struct kv_arena *arena, Kv__Request *request);
/* Keeps back the credit of the client's newest streamed range for a while, so that rights change
 * in the middle of it. After each turn of the client's load. */
void sim_users_hold(struct sim_client *client);
/* True: no right and no quota hinders a client any more. */
bool sim_users_are_settled(const struct sim *sim);

/* sim_login.c */
enum { SIM_TOKEN_BYTES = 16 };
struct sim_login {
    uint64_t identity;
    Kv__LoginResult result;
    uint8_t token[SIM_TOKEN_BYTES];
};
/* A request that a node has and that is no write. Zero-initialise. */
struct sim_asked {
    const Kv__Request *request; /* NULL: its answers are not noted */
    uint64_t from;              /* the first place of the log that it may be answered from */
    bool has_items;
    ProtobufCBinaryData cursor; /* of its newest piece */
    uint64_t seen, seen_ns;     /* place and time at which it was last seen open */
};
struct kv_user;
/* True: the user is there, and SIM_PASSWORD logs in. */
bool sim_login_works(const struct kv_user *user);
/* Looks the login up in the node's state. False: it is refused. */
bool sim_login(const struct sim_node *node, const Kv__Login *login, struct sim_login *ret_login);
/* Gives the op's request the identity, and new bytes in the arena. */
void sim_login_stamp(struct sim_node *node,
                     uint64_t identity,
                     struct kv_arena *arena,
                     struct kv_op *op);
/* These note for access.h: the op before it is submitted, its answers (item NULL: a shared one),
 * and that it is still open after a turn. */
void sim_login_asked(struct sim_node *node, const struct kv_op *op, struct sim_asked *ret_asked);
void sim_login_reply(struct sim_node *node, const struct sim_asked *asked, const Kv__Reply *reply);
void sim_login_packed(struct sim_node *node, const struct sim_asked *asked, struct kv_slice reply);
void sim_login_item(struct sim_node *node, struct sim_asked *asked, const Kv__StreamItem *item);
void sim_login_open(struct sim_node *node, struct sim_asked *asked);

/* sim_client.c */
/* Opens a session to a cluster of the client's run. is_direct: it never routes. */
void sim_client_connect(struct sim *cluster, unsigned id, bool is_direct);
/* Connects it, and begins its load. */
void sim_client_open(struct sim *sim, unsigned id);
void sim_client_on_event(struct sim *sim, struct sim_event *event);
void sim_client_pump(struct sim_client *client);
void sim_client_reset(struct sim_client *client);
/* Returns the id of a request or answer, which is its first field. */
uint64_t sim_frame_id(struct kv_slice body);
/* Bytes, or none: it closes. */
void sim_client_send(struct sim *sim, struct sim_conn *conn, struct kv_slice bytes);

/* sim_locks.c */
/* To take a lock, to write under it, to renew its lease, to give it back; in the arena. */
void sim_locks_draft(struct sim_client *client, struct kv_arena *arena, Kv__Request *request);
void sim_locks_ended(struct sim_client *client,
                     const struct history_call *call,
                     const Kv__Reply *reply);

/* sim_resume.c */
void sim_resume_think(struct sim_client *client);
bool sim_resume_is_caught_up(struct sim *sim, int64_t revision);
void sim_resume_free(struct sim *sim);

/* sim_lives.c */
/* A command on keys that end, or on leases; in the arena. */
void sim_lives_draft(struct sim *sim, struct kv_arena *arena, bool is_write, Kv__Request *request);
/* Nothing is left on any node that ends by itself. */
bool sim_lives_are_over(const struct sim *sim);

/* sim_topics.c */
/* A publication, or several in a transaction; in the arena. */
void sim_topics_draft(struct sim_client *client, struct kv_arena *arena, Kv__Request *request);

/* sim_large.c */
/* More than an item of a stream holds, at one revision; in the arena. */
void sim_large_draft(struct sim_client *client, struct kv_arena *arena, Kv__Request *request);

/* sim_follow.c */
void sim_follow_begin(struct sim *sim);
/* Something to follow. */
void sim_follow_choose(struct sim *sim, struct sim_interest *ret_interest);
/* Takes it, until the end of the run. */
void sim_follow_keep(struct sim *sim, struct followed *followed);
uint64_t sim_follow_progress_ms(const Kv__Request *request);
void sim_follow_free(struct sim *sim);
void sim_follow_on_event(struct sim *sim, const struct sim_event *event);
/* All are open and have told everything up to the revision. */
bool sim_follow_is_caught_up(const struct sim *sim, int64_t revision);
/* Judges all streams by the truth. */
void sim_follow_check(struct sim *sim);

/* sim_etcd.c */
void sim_etcd_choose(struct sim *sim);
void sim_etcd_begin(struct sim *sim);
void sim_etcd_on_event(struct sim *sim, const struct sim_event *event);
/* True: every watch has received everything up to the revision, and no other call is left. */
bool sim_etcd_is_caught_up(const struct sim *sim, int64_t revision);
void sim_etcd_check(struct sim *sim);
void sim_etcd_free(struct sim *sim);

/* sim_dynamodb.c */
void sim_dynamodb_choose(struct sim *sim);
void sim_dynamodb_begin(struct sim *sim);
void sim_dynamodb_on_event(struct sim *sim, const struct sim_event *event);
/* True: every job has finished, the tables are deleted, and no call is left. */
bool sim_dynamodb_is_done(const struct sim *sim);
void sim_dynamodb_check(struct sim *sim);
void sim_dynamodb_free(struct sim *sim);

/* sim_call.c */
/* is_judged: by the model of the search; else by the log alone. */
void sim_call_submit(struct sim_client *client,
                     Kv__Request *request,
                     struct kv_call_options options,
                     bool is_stream,
                     bool is_judged);
struct kv_request;
/* Returns the number of the call that a request of a session carries; SIZE_MAX: none. */
size_t sim_call_of(const struct kv_request *request);

/* sim_load.c */
void sim_load_next(struct sim_client *client);
/* Asks for a snapshot. */
bool sim_load_snapshot(struct sim_client *client);

/* sim_streams.c */
/* Changes a filled command for streams so that it is likely to succeed. */
void sim_streams_settle(struct sim *sim, struct kv_arena *arena, Kv__Request *request);

/* sim_types.c */
/* A command on keys of all types, or a transaction of them; in the arena. */
void sim_types_draft(struct sim *sim, struct kv_arena *arena, bool is_write, Kv__Request *request);
/* The same for one command that writes, by its field of Request, on keys of a type. */
void sim_types_draft_write(
    struct sim *sim, struct kv_arena *arena, unsigned number, char type, Kv__Request *request);
/* Draws most fields of a command on bitmaps, HyperLogLogs or places again, and the string of a
 * restore (sim_bits.c). */
void sim_bits_settle(struct sim *sim, struct kv_arena *arena, Kv__Request *request);

/* sim_json.c */
/* Gives a command on a document its key, paths and values. Leaves other commands alone. */
void sim_json_settle(struct sim *sim, struct kv_arena *arena, Kv__Request *request);
/* Fails the run if the reply shows a document with only a part of an edit. */
void sim_json_check(struct sim *sim, const Kv__Reply *reply);

/* sim_scripts.c */
/* Gives a command of scripts its texts and names, in the arena. Leaves other commands alone. */
void sim_scripts_draft(struct sim *sim, struct kv_arena *arena, Kv__Request *request);

/* sim_settings.c */
enum sim_setting {
    SIM_SETTING_ANY,
    SIM_SETTING_TIGHT, /* one that commands run into, as low as can be */
    SIM_SETTING_DATA_LIMIT,
    SIM_SETTING_NO_DATA_LIMIT
};
void sim_settings_draft(struct sim *sim,
                        struct kv_arena *arena,
                        enum sim_setting what,
                        Kv__Request *request);
/* Drafts a change that the profile needs now. Returns whether there is one. */
bool sim_settings_draft_due(struct sim_client *client, Kv__Request *request);
/* True: a node has a data limit, which may keep clients from writing. */
bool sim_settings_limit_data(const struct sim *sim);

/* sim_spoil.c */
/* Spoils one field of the command. */
void sim_spoil(struct sim *sim, struct kv_arena *arena, Kv__Request *request);

/* sim_queue.c */
/* A push or a pop, also one that waits or is ended while it does; in the arena. False: not now. */
bool sim_queue_draft(struct sim_client *client, struct kv_arena *arena, Kv__Request *request);
/* The client gives up its newest pop that waits. */
void sim_queue_give_up(struct sim_client *client);

/* sim_fault.c */
void sim_faults_begin(struct sim *sim);
void sim_fault_on_event(struct sim *sim, const struct sim_event *event);
/* Returns the node that leads; 0: none does. */
unsigned sim_leader(const struct sim *sim);
/* It may be one that flaps. */
void sim_fault_node_started(struct sim_node *node);
/* Ends the processes whose state differs when promotions make them half of the voters. No
 * comparison could tell the right state then. */
void sim_fault_keep_majority(struct sim_node *leader);
/* How many ms it lasts. */
uint64_t sim_fault_end_later(struct sim *sim, enum sim_fault fault, unsigned node);
void sim_faults_heal(struct sim *sim);

#endif
