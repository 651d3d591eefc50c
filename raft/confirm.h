/* Confirm rounds: reads without the log (Raft thesis 6.4, ReadIndex). A leader of term T takes its
 * commit index, asks the voters "is your term still T?", and serves the reads when a majority,
 * asked after the reads came in, has said yes. One round serves all reads queued before it. No
 * clock decides whether a round confirms a read.
 *
 * The next round collects reads while one is in progress. On a slow network it starts before that
 * one ends, so that a read waits for one round trip and not for two. An answer counts for its round
 * and for all earlier ones, because it was asked for after they began.
 *
 * A round that closely follows a finished one asks only the voters that have confirmed that one.
 * The others are asked when it takes long. A majority is needed either way.
 *
 * Pure bookkeeping: the replica sends and receives. */
#ifndef KV_RAFT_CONFIRM_H
#define KV_RAFT_CONFIRM_H

#include "common/limits.h"
#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* One read (or a batch) that wants an index to wait for. The owner keeps it alive until done() is
 * called. */
struct kv_read {
    /* status 0: index is set. KV_NO_LEADER: nothing is known, safe to retry. */
    void (*done)(struct kv_read *read, int status);
    void *arg;
    uint64_t index;
    /* the queue's */
    struct kv_read *next;
    uint64_t round;
    uint64_t since_ms; /* of its arrival, and then of the start of its round */
};

struct kv_read_queue {
    struct kv_read *first;
    struct kv_read *last;
    size_t count;
};

/* The rounds in which a leader asks the voters, or a follower asks the leader. */
struct kv_rounds {
    struct kv_read_queue waiting; /* for the next round */
    struct kv_read_queue asking;  /* of the rounds in progress, oldest first */
    uint64_t round;               /* the newest; never reused within a process */
    uint64_t started_ms;          /* of the newest */
};

void kv_rounds_add(struct kv_rounds *rounds, struct kv_read *read, uint64_t now_ms);
/* Returns from when on the next round may start, or UINT64_MAX if no read waits for it. */
uint64_t kv_rounds_next_ms(const struct kv_rounds *rounds);
/* Begins a round over the reads that wait. They get the index. */
void kv_rounds_start(struct kv_rounds *rounds, uint64_t index, uint64_t now_ms);
/* Ends a round and all earlier ones, and calls done() of their reads. Their indexes are raised to
 * `index`. Ignores a round that has not begun. */
void kv_rounds_finish(struct kv_rounds *rounds, uint64_t round, int status, uint64_t index);
/* Ends all reads, oldest first, also those that wait for a round. */
void kv_rounds_finish_all(struct kv_rounds *rounds, int status, uint64_t index);
/* Gives KV_NO_LEADER to all reads, oldest first. */
void kv_rounds_fail(struct kv_rounds *rounds);

/* The newest round that a member has confirmed. */
struct kv_confirm_ack {
    uint64_t id; /* not a position, because the configuration may change */
    uint64_t round;
};

struct kv_confirm {
    struct kv_rounds rounds;
    uint64_t term;        /* of the rounds in progress */
    bool asks_quick_only; /* the newest round: only the voters that confirmed the one before */
    struct kv_confirm_ack acks[KV_MEMBERS_MAX];
};

/* Begins a round; the caller sends (term, round) to the voters that it asks. The rounds of an
 * earlier term must have been failed. */
void kv_confirm_start(struct kv_confirm *confirm,
                      uint64_t term,
                      uint64_t commit_index,
                      uint64_t now_ms);
/* Notes the answer of a member, unless it is for another term or a round that has not begun. */
void kv_confirm_ack(struct kv_confirm *confirm, uint64_t term, uint64_t round, uint64_t id);
/* Returns the newest round that the member has confirmed, or 0. */
uint64_t kv_confirm_round_of(const struct kv_confirm *confirm, uint64_t id);
/* Tells whether the newest round asks this voter, and lacks its answer. */
bool kv_confirm_asks(const struct kv_confirm *confirm, uint64_t id);
/* Returns when the caller must clear asks_quick_only and ask again, or UINT64_MAX. */
uint64_t kv_confirm_widen_ms(const struct kv_confirm *confirm);
/* Ends the rounds that a majority has confirmed. voters: of the newest configuration. */
void kv_confirm_finish(struct kv_confirm *confirm, const uint64_t *voters, size_t n_voters);

#endif
