/* All that the machine holds. */
#ifndef KV_MACHINE_STATE_INTERNAL_H
#define KV_MACHINE_STATE_INTERNAL_H

#include "common/limits.h"
#include "server/machine/access/users.h"
#include "server/machine/coordination/leases.h"
#include "server/machine/coordination/sessions.h"
#include "server/machine/coordination/stagings.h"
#include "server/machine/coordination/subscribers.h"
#include "server/machine/coordination/topics.h"
#include "server/machine/coordination/waiters.h"
#include "server/machine/script/stored.h"
#include "server/machine/state/changes.h"
#include "server/machine/state/state.h"
#include "server/machine/store/store.h"

#include <xxhash.h>

struct kv_redis_host;
struct kv_script_engine;
struct kv_slot_refusal;
struct kv_trial_refusal;

/* The origin of a request, as of the state in which it runs (commands/cluster/access.c). */
struct kv_caller {
    uint64_t identity;
    Kv__AuthMode mode;
    uint64_t user_id;         /* 0: none; KV_IDENTITY_ADMINISTRATOR */
    uint64_t default_id;      /* without a login while users are off: that of the user `default` */
    bool is_root;             /* also the administrator */
    struct kv_rights *rights; /* one reference; NULL: no user, or the administrator */
    uint64_t lease_looks;     /* keys of other users' leases that the request has looked at */
    uint64_t work_max;        /* the user's bound for one command; 0: none */
    bool has_work_rate;       /* the node books the work of the user's commands */
};

/* How far a defragmentation has come (defrag.c). Not of the state. */
struct kv_machine_defrag {
    bool is_running;
    size_t stage;
    uint64_t sequence; /* of the next event */
    struct kv_buf key; /* where the walk of a tree goes on */
};

/* Whether operations are tested for a dry run (commands/noop.h). */
enum kv_dry {
    KV_DRY_OFF,
    KV_DRY_ON,
    KV_DRY_PREDICTS, /* a script of the log runs, and its dry run would have come so far */
};

struct kv_machine {
    struct kv_store store;
    struct kv_leases leases;
    struct kv_sessions sessions;
    struct kv_waiters waiters;
    struct kv_stagings stagings;
    struct kv_topics topics;
    struct kv_subscribers subscribers;
    struct kv_users users;
    struct kv_scripts *scripts;
    struct kv_machine_defrag defrag;
    /* No state. NULL: no script has needed one yet. */
    struct kv_script_engine *engine;
    struct kv_script_engine *readers_engine;    /* lent to one reader at a time */
    uint64_t free_texts[KV_LUA_FREE_TEXTS_MAX]; /* of the running command: their hashes */
    size_t n_free_texts;
    bool may_overdraw;        /* the running command has begun a script with the flag allow-oom */
    uint64_t subscribed;      /* of the running entry */
    uint64_t narrow_elements; /* of a reader that is widened: the setting work-limit; else 0 */
    uint64_t granted_bytes;   /* of a reader: kv_machine_reader_grant() */
    bool leaves_out_strings;  /* of a reader: kv_machine_reader_leave_out_strings() */
    uint64_t left_out_bytes;
    uint64_t staged_loan_bytes; /* of the running command: kv_staging_loan(), if it was staged */
    uint64_t long_reply_bytes;  /* of the running command: Request.reply_mib */
    struct kv_caller caller;    /* of the running command; of a reader, for its life */
    bool is_asked;              /* this node's client, or a follower's, waits for that command */
    /* kv_machine_on_trial(); may be NULL. */
    void (*on_trial)(void *arg, const struct kv_trial_refusal *refusal);
    void *on_trial_arg;
    /* kv_machine_on_work(); may be NULL. */
    void (*on_work)(void *arg, uint64_t identity, uint64_t work, bool is_write);
    void *on_work_arg;
    /* kv_machine_on_slot_trial(); may be NULL. */
    void (*on_slot_trial)(void *arg, const struct kv_slot_refusal *refusal);
    void *on_slot_trial_arg;
    const Kv__Request *routed; /* on a shard: the running request, or operation of a group, ... */
    unsigned routed_slot;      /* ... and the slot of its scripts (commands/shards/slots.c) */
    size_t count_per_entry;    /* keys, for new quotas and shards; tests lower it */
    size_t records_per_piece;  /* of a move; tests lower it */
    int64_t move_late_ms;      /* by which a move may extend a deadline; tests lower it */
    size_t sweep_per_entry;    /* keys of slots that are away; tests lower it */
    /* kv_machine_on_wake(); may be NULL. */
    void (*wake)(void *arg, void *tag, Kv__Reply *reply);
    void *wake_arg;
    /* kv_machine_on_unkept_reply(); may be NULL. */
    void (*on_unkept_reply)(void *arg, const Kv__SessionStamp *stamp, Kv__Reply *reply);
    void *on_unkept_reply_arg;
    kv_changes_fn on_changes; /* may be NULL */
    void *on_changes_arg;
    const Kv__SessionStamp *answering;     /* kv_machine_answering() */
    struct kv_redis_host *script_observer; /* kv_machine_observe_scripts(); may be NULL */
    uint64_t unobserved_index;
    struct kv_machine_settings settings;
    int64_t cluster_time_ms;
    uint64_t applied_index;
    bool entry_changed;
    bool expired;            /* this entry has ended what is due */
    int64_t expired_ms;      /* the deadlines that had passed then: leases up to it are dead */
    bool has_backlog;        /* some of these are left for later entries */
    int64_t read_time_ms;    /* kv_machine_set_read_time() */
    size_t expire_per_entry; /* tests lower it */
    struct kv_lateness lateness;
    size_t serve_per_command; /* tests lower it */
    bool served_rest;        /* this entry has served what its commands, or earlier entries, left */
    bool is_first_entry;     /* the one being applied, of all */
    bool is_founding_entry;  /* it gives a new cluster its first version, which is 10 or later */
    uint64_t entry_sequence; /* of the entry's first event */
    uint64_t evictions_left; /* for the running command, or after the entry's commands */
    bool is_in_command;
    enum kv_dry dry;
    uint8_t script_misses[1024]; /* no state: failed dry runs, by the hash of the script */
    bool reading;                /* outside the log: an answer may differ from other nodes' */
    uint64_t random_reads;       /* so that each chooses anew */
    uint64_t trial_elements;     /* that the next read may touch before it gives up; 0: all */
    uint64_t operation;          /* number of the running operation within its entry, from 0 */
    size_t reclaim_per_entry;    /* tests lower it */
    XXH3_state_t *command_hash;  /* scratch */
    /* No state: what reads have estimated of HyperLogLogs, by the hash of the key. */
    struct kv_hll_memo {
        uint8_t key[79], key_size; /* a longer key has no memo */
        int64_t mod_revision;
        uint64_t estimate;
    } hll_memos[256];
    /* Scratch for replies of several keys, in the arena. */
    Kv__KeyValue **kv_pointers;
    size_t kvs_capacity;
    const struct kv_record **records;
    size_t records_capacity;
};

/* --- state.c --- */
/* Makes the changes so far a revision, if there are any. */
void kv_machine_count_revision(struct kv_machine *machine);
/* Skips the revisions up to this one, unless it is reached. */
void kv_machine_raise_revision(struct kv_machine *machine, int64_t revision);

/* --- usage.c --- */
/* Returns what the data limit counts for a live key with its elements. */
uint64_t kv_machine_key_bytes(const struct kv_machine *machine, const struct kv_record *key);
/* Of keys, values and elements with their overhead. */
uint64_t kv_machine_live_bytes(const struct kv_machine *machine);
/* The same with sessions, leases, scripts and stagings: all that counts against the data limit,
 * except history and spare messages. */
uint64_t kv_machine_held_bytes(const struct kv_machine *machine);
/* What counts against the data limit: the held bytes, history and spare messages. */
uint64_t kv_machine_used_bytes(const struct kv_machine *machine);
/* Returns what counts against memory-room: the same, with the whole weight of each key. */
uint64_t kv_machine_weighed_bytes(const struct kv_machine *machine);
/* Derives data-room from memory-room, if that is set. Runs after each request of the log. */
void kv_machine_update_data_room(struct kv_machine *machine);
/* Returns what spare messages may take beside data and history. */
uint64_t kv_machine_spare_room(const struct kv_machine *machine);
/* Returns what the data limit leaves for both classes of history; UINT64_MAX: there is no limit. */
uint64_t kv_machine_history_room(const struct kv_machine *machine);
/* Lets the growth of the live data since then exceed the data limit, by 4 MiB in all. */
void kv_machine_note_overdraft(struct kv_machine *machine, uint64_t live_before);
/* KV_NO_SPACE: a command has made the live data larger than before, and than the data limit. */
int kv_machine_check_space(const struct kv_machine *machine,
                           const struct kv_store_point *point,
                           uint64_t live_before,
                           struct kv_refusal *refusal) KV_MUST_CHECK;
/* KV_NO_SPACE: what is there and so many bytes of something else are more than the data limit. */
int kv_machine_check_room(const struct kv_machine *machine,
                          uint64_t bytes,
                          struct kv_refusal *refusal) KV_MUST_CHECK;
/* The same for a new lease. It may use the reserve of protected keys, whose locks need leases. */
int kv_machine_check_lease_room(const struct kv_machine *machine,
                                struct kv_refusal *refusal) KV_MUST_CHECK;

/* --- evict.c --- */
static inline struct kv_cache_scope kv_machine_cache_scope(const struct kv_machine *machine)
{
    const struct kv_machine_settings *settings = &machine->settings;

    return (struct kv_cache_scope){
        kv_settings_cache_prefix(settings), true, settings->eviction_policy};
}
/* Evicts for the running command, so that its changes since the point pass the data limit and the
 * quotas. The caller checks these afterwards, and takes the evictions back with the command. */
void kv_machine_evict_for_changes(struct kv_machine *machine,
                                  const struct kv_store_point *since,
                                  uint64_t live_before);
/* Likewise, so that `more` bytes fit the data limit. Stops when `most` bytes are freed. */
void kv_machine_evict_for_bytes(struct kv_machine *machine, uint64_t more, uint64_t most);
/* Runs after the commands of an entry. Drops a bounded number of spare messages, and evicts a
 * bounded number of keys in a revision of their own. */
void kv_machine_evict(struct kv_machine *machine);
/* Returns whether kv_machine_evict() has something to do. */
bool kv_machine_must_evict(const struct kv_machine *machine);

/* --- expire.c --- */
/* Also counts the lease out of those of its owner. */
void kv_machine_remove_lease(struct kv_machine *machine, struct kv_machine_lease *lease);
/* Ends what is due, a bounded number of pieces, in the order of (deadline, key), once an entry. */
void kv_machine_expire(struct kv_machine *machine, size_t max_pieces);
/* Expires the due keys and fields that a valid request of the log names. Between commands that
 * makes revisions; within a script the changes are the script's. From version 11 on. */
void kv_machine_expire_named(struct kv_machine *machine, const Kv__Request *request);
/* The same for one key, between commands. */
void kv_machine_expire_key(struct kv_machine *machine, struct kv_slice key);

/* --- due.c: a key is due if its deadline, its lease's or a field's is at most passed_ms --- */
bool kv_due_is_key(const struct kv_machine *machine,
                   const struct kv_record *record,
                   int64_t passed_ms);
/* Gets a due key, and may change it. NULL: a range too long to search. Returns 0 for the next. */
typedef int (*kv_due_fn)(struct kv_machine *machine, struct kv_record *record);
/* Calls fn for the due keys that a valid request names. Returns the first result that is not 0. */
int kv_due_visit(struct kv_machine *machine,
                 const Kv__Request *request,
                 int64_t passed_ms,
                 kv_due_fn fn);

#endif
