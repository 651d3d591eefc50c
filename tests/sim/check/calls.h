/* What clients asked and were told, in the order of asking: for the checks at the end of a run. */
#ifndef KV_TESTS_SIM_CALLS_H
#define KV_TESTS_SIM_CALLS_H

#include "common/arena.h"
#include "common/bytes.h"
#include "proto/kv.pb-c.h"
#include "server/machine/machine.h"

struct access;
struct checkers;
struct truth;

struct history_call {
    unsigned client;
    struct kv_slice request; /* packed, without id and deadline */
    enum kv_command_class cls;
    bool serializable;
    bool repeatable;   /* the caller allowed to do it twice */
    bool renews;       /* leases: sent again at will, and no harm when it is done after all */
    bool may_wait;     /* a pop: its node sends it again, by the same id, when another leads */
    bool is_stampable; /* libkv takes it for a write, as all that it does not know */
    bool internal;     /* of the session core itself: nobody is told its end */
    bool has_returned;
    uint64_t called_ns, returned_ns;
    int status;            /* 0 or a negative kv_status */
    bool has_reply;        /* a server's own */
    uint64_t reply_id;     /* id of the try that was answered */
    int64_t revision;      /* of the reply */
    struct kv_slice reply; /* packed */
    /* of a stream: the pieces so far */
    int64_t stream_revision;
    uint64_t stream_keys, stream_hash;
    size_t recorded; /* number in the record for the search; SIZE_MAX: not there */
    /* at a shard */
    size_t routed; /* the number + 1 of the call that a router has sent here whole; 0: none */
    uint64_t sent_session, sent_sequence;
    unsigned n_tries;
    /* found at the end */
    unsigned n_committed;
    unsigned n_effects; /* entries that it made a revision with */
    bool is_explained;
    bool is_done;         /* the log answers a try OK; known only with users */
    bool is_due;          /* a refusal: settings or a version of the log ask for it */
    bool is_contradicted; /* a pop that may wait: by one of the answers that the log has for its id
                           */
    uint64_t done_session, done_sequence; /* the stamp with which it was done */
    uint64_t first_wait, last_wait;       /* ids of tries of a pop that waited; 0: none did */
};

/* Tries: ids that the session chose, by client and number. */
struct history_try {
    uint32_t call;     /* its number + 1; 0: none */
    uint64_t identity; /* of a read, as the server stamped it */
    int64_t time_ms;   /* of a read or no-op: the leader's cluster time at its index; 0: none */
    bool is_noop;      /* a write that was answered as a read */
};
struct history_tries {
    struct history_try *all;
    size_t n, capacity;
};

enum { HISTORY_CLIENTS_MAX = 16, HISTORY_ID_CLIENT_SHIFT = 48, HISTORY_ID_SLOT_BITS = 16 };

struct history {
    struct history_call *calls;
    size_t n_calls, capacity;
    struct history_tries tries[HISTORY_CLIENTS_MAX];
    struct kv_arena arena;
    struct access
        *access; /* judges rights in history_check(); borrowed; NULL: there are no users */
    /* Gets the machine of history_check() after each request, and with NULL after each entry. May
     * be NULL. */
    void (*on_step)(void *arg, struct kv_machine *machine, const Kv__Request *request);
    void *on_step_arg;
};

void history_init(struct history *history);
void history_deinit(struct history *history);
/* Returns its number. */
size_t history_call(struct history *history,
                    unsigned client,
                    uint64_t now_ns,
                    const Kv__Request *request,
                    bool repeatable);
void history_item(struct history *history, size_t call, const Kv__StreamItem *item);
void history_return(
    struct history *history, size_t call, uint64_t now_ns, int status, const Kv__Reply *reply);
/* The session sends the call under this id. */
void history_try(struct history *history, unsigned client, uint64_t wire_id, size_t call);
/* NULL: nobody sent it. */
struct history_call *history_find(struct history *history, uint64_t wire_id);
/* Notes the identity of a try. Ids that are not of a call are ignored. */
void history_identify(struct history *history, uint64_t wire_id, uint64_t identity);
uint64_t history_identity(struct history *history, uint64_t wire_id);
/* The same for the time of a read. */
void history_note_time(struct history *history, uint64_t wire_id, int64_t time_ms);
int64_t history_time_ms(struct history *history, uint64_t wire_id);
/* Notes a write that has ended on the path of reads. Without a stamp it is judged as a read. */
void history_note_noop(struct history *history, const Kv__Request *request);
bool history_is_noop(struct history *history, uint64_t wire_id);
/* Was it a read that a node refused as wrong in itself, by no state? What is wrong depends on the
 * settings and the version that the node knew then: each one of the log is shown to
 * history_explain_refusals(), which sets is_due. */
bool history_is_refused_unseen(const struct history_call *call);
void history_explain_refusals(struct history *history, const struct kv_machine_settings *settings);
/* Hash of keys with what is known of them, continued. */
uint64_t history_hash_pairs(uint64_t hash, const Kv__RangeResult *result);

/* Runs the committed log through a fresh machine and compares: each write that was answered is in
 * the log once with that answer, what was refused is not; each read answers from the state of its
 * revision; no answer is older than what was known when it was asked. truth: gets what happened;
 * NULL: nobody wants to know. */
void history_check(struct history *history, struct checkers *checkers, struct truth *truth);
/* The part of history_check() after the log has explained the answers. The revision of an answer is
 * its place in the order of all commands: not before what was answered when it was asked. */
void history_check_real_time(struct history *history, struct checkers *checkers);
/* Calls on_step, if there is one. */
void history_step(struct history *history, struct kv_machine *machine, const Kv__Request *request);
/* Tells whether the machine's history is over a limit of its size. */
bool history_exceeds_limits(const struct kv_machine *machine);
/* Tells whether the history has the revision, and is within those limits also when the events up to
 * there are archived, which makes them larger. */
bool history_can_hold(struct kv_machine *machine, int64_t revision);
/* A step of the log that has moved the oldest readable revision. */
struct history_cut {
    uint64_t index;
    int64_t revision;           /* the oldest one now */
    const Kv__Request *request; /* that has moved it; NULL: the end of the entry has */
    bool was_too_large;         /* the history, for history-bytes or data-limit */
    bool was_over_budget;       /* of short history */
    bool is_held;               /* a revision before this one, by a lasting hold */
    uint64_t age_ms;            /* of the revision */
    uint64_t max_age_ms;        /* history-age */
};
/* The part of history_check() that demands a stated reason for each cut. */
void history_check_cut(const struct history_cut *cut, struct checkers *checkers);

/* After the whole log has run: each call has ended, and the log explains its answer. */
void history_check_explained(const struct history *history, struct checkers *checkers);
/* Returns the name of the call's command in Request. */
const char *history_call_name(const struct history_call *call);

/* What a leader asks for itself: the settings that the flags of a new cluster tell, the parking or
 * cancelling of waits whose clients have left, and history's going from a disk that is short. */
bool history_is_of_leader(const Kv__Request *request);

#endif
