/* The snapshots of one node: takes own ones, keeps and removes files, checks a file that a peer has
 * refused, fetches what a leader offers, and reads pieces for peers that fetch.
 *
 * The replica is known by struct kv_snapshots_ops alone. All functions belong to the thread of the
 * loop. Files are touched by jobs of the snapshot worker, which does one job at a time, and at
 * start. */
#ifndef KV_RAFT_SNAPSHOT_SNAPSHOTS_H
#define KV_RAFT_SNAPSHOT_SNAPSHOTS_H

#include "common/limits.h"
#include "proto/peer.pb-c.h"
#include "raft/io/env.h"
#include "raft/snapshot/file.h"
#include "raft/snapshot/state.h"

#include <stdatomic.h>

/* What the snapshots need of the replica. */
struct kv_snapshots_ops {
    uint64_t (*now_ms)(void *arg); /* never runs back */
    bool (*has_ended)(void *arg);  /* then jobs only clean up */
    bool (*has_room)(void *arg);   /* the disk has its reserve ... */
    bool (*is_roomy)(void *arg);   /* ... and is not tight either */
    /* What is applied, to be written now: all of *ret_meta but the ids. The configuration is
     * copied. False: no snapshot may be taken of it. */
    bool (*applied)(void *arg, struct kv_snapshot_meta *ret_meta);
    /* An own snapshot is written: keeps it, or removes it. */
    void (*taken)(void *arg,
                  const struct kv_snapshot_descriptor *descriptor,
                  struct kv_slice configuration);
    /* Does the log hold this entry, and so all that a snapshot up to it has? */
    bool (*has_entry)(void *arg, uint64_t index, uint64_t term);
    /* What was fetched is loaded: installs it, if its leader still leads. */
    void (*loaded)(void *arg);
    void (*send)(void *arg, uint64_t to_id, const Kv__PeerMessage *message, struct kv_slice bulk);
    void (*die)(void *arg, const struct kv_error *error); /* this node cannot go on */
};

struct kv_snapshots_options {
    uint64_t cluster_id;
    uint64_t node_id;
    uint64_t log_bytes; /* applied since the last snapshot, then a new one; 0: default */
    size_t slice_bytes; /* of a job, and of a piece of a transfer at most; 0: defaults */
    const struct kv_env *env;
    const struct kv_state_ops *state;
    void *state_arg;
    const struct kv_snapshots_ops *ops;
    void *arg;
};

/* A complete snapshot in our directory. */
struct kv_kept_snapshot {
    struct kv_snapshot_descriptor descriptor;
    struct kv_buf configuration; /* encoded; empty when the file was not read yet */
    uint64_t fetched_ms;         /* when a peer last asked for a piece of it; 0: never */
};

/* The steps of a long work that gives way to writes. */
struct kv_pace {
    unsigned rest_ms;       /* from one step of KV_SNAPSHOT_BLOCK_BYTES to the next */
    bool is_resting;        /* no job is submitted; a turn continues the work */
    uint64_t step_ms;       /* when the last step began */
    uint64_t applied_bytes; /* of the snapshots then */
};

/* The one own snapshot that is being written, a slice per job. */
struct kv_snapshot_take {
    struct kv_job job;
    struct kv_snapshots *snapshots;
    bool under_way;
    bool is_wanted;           /* somebody waits for state->snapshot_done */
    atomic_bool is_cancelled; /* the next job gives up */
    void *state;              /* of state->snapshot_open */
    uint64_t log_bytes;
    uint64_t replay_ns;
    uint64_t state_bytes;
    uint64_t written_bytes; /* by the jobs that are done */
    uint64_t advanced_ms;   /* when it began, or its last job was done */
    size_t job_bytes;       /* a job ends with the block that reaches so many */
    struct kv_pace pace;
    uint64_t rests_until_ms;
    unsigned n_given_up; /* in a row, before this one; then it does not rest */
    bool holds_applying; /* no further entry is applied until it ends */
    struct kv_snapshot_meta meta;
    struct kv_buf configuration;
    struct kv_snapshot_writer *writer;
    struct kv_buf raw;
    struct kv_snapshot_descriptor result;
    int status; /* 1: more, 0: done, or why not */
    struct kv_error error;
};

/* Removes one file that is not kept any more. */
struct kv_snapshot_removal {
    struct kv_job job;
    struct kv_snapshots *snapshots;
    bool under_way;
    bool gives_way;
    uint64_t size_bytes; /* 0: not known */
    uint64_t index;
    uint64_t term;
};

/* Reads one that is kept and may be corrupt. */
struct kv_snapshot_check {
    struct kv_job job;
    struct kv_snapshots *snapshots;
    bool under_way;
    uint64_t index;
    uint64_t term;
    uint64_t size_bytes;
    uint64_t hash; /* 0: not known */
    struct kv_snapshot_reader *reader;
    struct kv_buf raw;
    int status; /* 1: more */
    struct kv_error error;
};

/* Reads a piece for a peer. */
struct kv_snapshot_serve {
    struct kv_job job;
    struct kv_snapshots *snapshots;
    uint64_t peer_id; /* 0: not used yet */
    bool under_way;
    uint64_t index;
    uint64_t term;
    uint64_t offset;
    size_t size;
    struct kv_pace pace;
    struct kv_snapshot_progress progress; /* of the peer, ... */
    uint64_t asked_ms;                    /* ... when it last asked */
    struct kv_buf data;
    int status;
};

/* Loading a complete file into a new state: at start, or before it is installed. */
struct kv_snapshot_load {
    const struct kv_state_ops *state; /* NULL: not open */
    struct kv_snapshot_reader *reader;
    void *restore;
    struct kv_buf raw;
    size_t slice_bytes; /* of one kv_snapshot_load_some */
};

/* fetch.c has the moves between them. */
enum kv_fetch_state {
    KV_FETCH_NONE,
    KV_FETCH_OPENING,    /* the worker looks what an earlier fetch has left of the file */
    KV_FETCH_ASKING,     /* a piece is awaited */
    KV_FETCH_STREAMING,  /* a piece is awaited while another one is written */
    KV_FETCH_WRITING,    /* a piece is written; enough has come for now */
    KV_FETCH_LOADING,    /* the whole file is checked, and loaded into a new state */
    KV_FETCH_READY,      /* the new state waits for the install */
    KV_FETCH_CANCELLED,  /* the present job is the last one for it */
    KV_FETCH_DISCARDING, /* the new state is freed, which takes long */
    KV_FETCH_STATES,
};

struct kv_fetched_piece {
    uint64_t offset;
    struct kv_buf data;
};

/* A snapshot that a leader offers: fetched, loaded, then installed. */
struct kv_fetch {
    struct kv_job job;
    struct kv_snapshots *snapshots;
    enum kv_fetch_state state;
    uint64_t from_id;   /* sends the pieces */
    uint64_t leader_id; /* made the newest offer ... */
    uint64_t term;      /* ... in this term */
    struct kv_snapshot_descriptor descriptor;
    struct kv_buf configuration;
    struct kv_snapshot_receiver *receiver;
    uint64_t next_offset;    /* to be asked for, or awaited */
    uint64_t written_offset; /* in the file */
    uint64_t loaded_offset;  /* by the jobs that are done */
    uint64_t asked_ms;
    uint64_t patience_ms; /* then a piece is asked for again; grows where the network is slow ... */
    size_t piece_bytes;   /* ... and what is asked for becomes less */
    uint64_t heard_ms;    /* an offer, or a piece */
    struct kv_fetched_piece pieces[KV_SNAPSHOT_PIECES_AHEAD];
    size_t n_pieces;
    struct kv_snapshot_load load;
    int status;
    struct kv_error error;
    uint64_t retry_ms; /* no new fetch before, unless it is of another than was refused */
    struct kv_snapshot_id refused;
    struct kv_buf missed; /* an offer for which no fetch could begin yet, encoded; empty: none */
    uint64_t missed_from_id;
};

struct kv_snapshots {
    struct kv_snapshots_options options;
    struct kv_kept_snapshot kept[KV_SNAPSHOTS_MAX]; /* newest first */
    size_t n_kept;
    struct kv_snapshot_id unwanted[KV_SNAPSHOTS_MAX]; /* files to be removed */
    size_t n_unwanted;
    uint64_t state_bytes;   /* of the state that the newest has */
    uint64_t log_bytes;     /* applied since the newest */
    uint64_t padding_bytes; /* in the log since then; the owner sets it now and then */
    uint64_t replay_ns;     /* that a start would need to apply these entries, estimated */
    uint64_t applied_bytes; /* since the start */
    uint64_t busy_until_ms; /* more entries are likely before this time */
    uint64_t retry_ms;      /* no own one is begun before */
    bool is_take_due;       /* one that was kept is gone */
    bool is_quiescing;
    struct kv_snapshot_take take;
    struct kv_snapshot_removal removal;
    struct kv_snapshot_check check;
    struct kv_snapshot_serve serves[KV_MEMBERS_MAX];
    struct kv_fetch fetch;
    uint64_t n_taken;
    uint64_t n_installed;
};

/* keep.c: which files there are */
void kv_snapshots_init(struct kv_snapshots *snapshots, const struct kv_snapshots_options *options);
/* No job is under way. */
void kv_snapshots_deinit(struct kv_snapshots *snapshots);
bool kv_snapshots_idle(const struct kv_snapshots *snapshots);
/* Ends all that is under way; nothing new is begun. */
void kv_snapshots_quiesce(struct kv_snapshots *snapshots);
/* NULL: it is not kept. */
struct kv_kept_snapshot *
kv_snapshots_find(struct kv_snapshots *snapshots, uint64_t index, uint64_t term);
/* 0: there is none. */
uint64_t kv_snapshots_newest_bytes(const struct kv_snapshots *snapshots);
/* Estimates the file of a snapshot of the present state, or of the running snapshot if that is
 * larger. What is new counts as incompressible. */
uint64_t kv_snapshots_next_bytes(const struct kv_snapshots *snapshots);
/* Returns the progress of what this node fetches or loads, or else of what it writes. */
struct kv_snapshot_progress kv_snapshots_progress(const struct kv_snapshots *snapshots);
/* The file is complete and synced: keeps it, in place of all when it is installed. */
void kv_snapshots_keep(struct kv_snapshots *snapshots,
                       const struct kv_snapshot_descriptor *descriptor,
                       struct kv_slice configuration,
                       bool in_place_of_all);
/* It is kept no longer; another one is taken in its place. The file goes, or stays for a start that
 * may be able to read it, until one of its index is taken or the next start finds newer ones. */
void kv_snapshots_drop(struct kv_snapshots *snapshots,
                       uint64_t index,
                       uint64_t term,
                       bool file_goes);
/* Removes the file, unless it is kept. */
void kv_snapshots_remove(struct kv_snapshots *snapshots, uint64_t index, uint64_t term);
/* Files go, or wait for it: none takes their names before. */
bool kv_snapshots_is_removing(const struct kv_snapshots *snapshots);
/* Returns the size of the files that go if the disk is tight, or are going. */
uint64_t kv_snapshots_spare_bytes(const struct kv_snapshots *snapshots);
/* Removes what need not be kept, one file at a time. */
void kv_snapshots_prune(struct kv_snapshots *snapshots);
/* Nobody needs the entries of the log up to here: a restart from the older snapshot begins after
 * it, and a peer that fetches one goes on with the log after that. 0: all are needed. */
uint64_t kv_snapshots_release_index(const struct kv_snapshots *snapshots);
size_t kv_snapshots_slice_bytes(const struct kv_snapshots *snapshots, size_t usual);
/* Gives the snapshot worker a job. */
void kv_snapshots_submit(const struct kv_snapshots *snapshots, struct kv_job *job);

/* pace.c. Counts an entry that was applied at this time. */
void kv_snapshots_note_applied(struct kv_snapshots *snapshots, size_t bytes, uint64_t at_ms);
/* Do writes wait for the disk and the core now? Not on a tight disk, where snapshots make room. */
bool kv_snapshots_give_way(const struct kv_snapshots *snapshots);
/* Returns what the next step may have beside writes. It grows with the time since the last step,
 * and faster than the log, which a restart or the peer has to apply afterwards. */
uint64_t kv_pace_allowed_bytes(const struct kv_pace *pace, const struct kv_snapshots *snapshots);
/* Begins or continues a rest, if a step of `bytes` has to wait. At most KV_SNAPSHOT_BLOCK_BYTES. */
bool kv_pace_rest(struct kv_pace *pace, const struct kv_snapshots *snapshots, size_t bytes);
/* Notes that a step begins. */
void kv_pace_step(struct kv_pace *pace, const struct kv_snapshots *snapshots);
/* Returns when the next rest ends; UINT64_MAX: nothing rests. */
uint64_t kv_snapshots_deadline_ms(const struct kv_snapshots *snapshots);

/* take.c: own ones. Begins one when it is due, or when is_due says so. Continues what has rested,
 * also for peers. */
void kv_snapshots_turn(struct kv_snapshots *snapshots, bool is_due);
/* Counts the time that one turn has spent on applying entries. */
void kv_snapshots_note_work(struct kv_snapshots *snapshots, uint64_t spent_ns);
/* Ends one that is being written; the next begins no sooner than after a pause. */
void kv_snapshots_cancel_take(struct kv_snapshots *snapshots);

/* check.c: is the file still what was written? One that is not is dropped. */
void kv_snapshots_check(struct kv_snapshots *snapshots, uint64_t index, uint64_t term);

/* serve.c: answers a peer that fetches; nothing is served when is_unfit. */
void kv_snapshots_serve(struct kv_snapshots *snapshots,
                        uint64_t peer_id,
                        const Kv__SnapshotFetch *fetch,
                        bool is_unfit);
/* Returns the progress of a peer that fetches from this node. */
struct kv_snapshot_progress kv_snapshots_peer_progress(const struct kv_snapshots *snapshots,
                                                       uint64_t peer_id);
/* Reads the pieces whose rest is over. */
void kv_snapshots_serve_turn(struct kv_snapshots *snapshots);

/* load.c. What a start finds in snap/. */
struct kv_snapshots_found {
    void *restore;          /* owned: the state of the newest sound file; NULL: there is none */
    uint64_t index;         /* of that */
    struct kv_error fatal;  /* no start: a newer release has written a file, or resources lack */
    struct kv_error passed; /* the first file that is of another cluster, or could not be read */
};
/* At start: loads the newest file that is sound, and keeps it and the older ones. */
void kv_snapshots_load(struct kv_snapshots *snapshots, struct kv_snapshots_found *ret_found);
/* Returns the fatal error, or that of a passed file if the log, which begins at log_first_index,
 * needs more than was loaded. */
int kv_snapshots_judge(const struct kv_snapshots_found *found,
                       uint64_t log_first_index,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Of what was received, or NULL: the complete file. */
int kv_snapshot_load_open(struct kv_snapshot_load *load,
                          const struct kv_snapshots *snapshots,
                          const struct kv_snapshot_receiver *receiver,
                          const struct kv_snapshot_id *id,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* 1: more to do, 0: load->restore is whole, or a negative status. */
int kv_snapshot_load_some(struct kv_snapshot_load *load, struct kv_error *ret_error) KV_MUST_CHECK;
/* Keeps the restore. */
void kv_snapshot_load_close(struct kv_snapshot_load *load);

/* fetch.c: from a leader's offer, which is sound, to the loaded state */
struct kv_snapshot_descriptor kv_snapshot_offered(const Kv__InstallSnapshot *offer);
void kv_fetch_offer(struct kv_fetch *fetch, uint64_t from_id, const Kv__InstallSnapshot *offer);
void kv_fetch_receive(struct kv_fetch *fetch,
                      uint64_t from_id,
                      const Kv__SnapshotPiece *piece,
                      struct kv_slice bulk);
void kv_fetch_on_time(struct kv_fetch *fetch, uint64_t now_ms);
void kv_fetch_cancel(struct kv_fetch *fetch);
/* READY: the owner of the state has taken load.restore. */
void kv_fetch_installed(struct kv_fetch *fetch);
void kv_fetch_init(struct kv_fetch *fetch, struct kv_snapshots *snapshots);
void kv_fetch_deinit(struct kv_fetch *fetch);
bool kv_fetch_has_job(const struct kv_fetch *fetch);
/* The file comes, or is about to. */
bool kv_fetch_is_receiving(const struct kv_fetch *fetch);
/* The whole file is here, or what was loaded is freed: no other file may take its name. */
bool kv_fetch_has_all(const struct kv_fetch *fetch);

#endif
