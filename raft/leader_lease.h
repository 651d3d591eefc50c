/* Leader leases: linearizable reads without a round trip (Raft thesis 6.4.1; guards 26 to 31 of
 * docs/internals/raft.md). In a confirm round a follower promises to take part in no election for a
 * while. As long as a majority is bound so, no later leader can exist.
 *
 * Each node measures durations by its own clock. No node compares two clocks.
 *
 * The rules are in raft/replica_lease.c. */
#ifndef KV_RAFT_LEADER_LEASE_H
#define KV_RAFT_LEADER_LEASE_H

#include "common/status.h"
#include "raft/io/env.h"

#include <stdint.h>

/* These are a part of the peer protocol: a later release may not shorten the promise. */
enum {
    /* Below the default election timeout, so that it hardly delays the election after a silence. */
    KV_PROMISE_MS = 250,
    KV_LEADER_LEASE_MS = 200,
    /* How far a clock's rate may be from real time. chrony slews by 8.3 % at most by default. */
    KV_CLOCK_DRIFT_PERCENT = 10,
};
/* Clocks are rounded down, which can shorten a promise by a millisecond. */
_Static_assert((100 + KV_CLOCK_DRIFT_PERCENT) * KV_LEADER_LEASE_MS <=
                   (100 - KV_CLOCK_DRIFT_PERCENT) * (KV_PROMISE_MS - 1),
               "a lease on the slowest clock ends before a promise on the fastest");

/* What a follower has promised. Times are of the core's clock: if that stands still while the host
 * is suspended, a promise only lasts longer. */
struct kv_promise {
    uint64_t term, round; /* the newest in which it was given */
    uint64_t until_ms;
    uint64_t inherited_until_ms; /* of the process before, whose round is unknown */
};

enum kv_mark_state { KV_MARK_NONE, KV_MARK_UNSYNCED, KV_MARK_SYNCED, KV_MARK_CHANGING };

/* The file that tells the next process of a node that this one may have given a promise. */
struct kv_promise_mark {
    struct kv_job job;
    struct kv_replica *replica;
    enum kv_mark_state state;
    enum kv_mark_state wanted; /* by the job */
    int status;                /* of the job */
    struct kv_error error;
    uint64_t retry_ms;
};

/* The newest promise that a leader has of a follower. */
struct kv_grant {
    uint64_t round;
    uint64_t until_ms; /* by the leader's boot clock, counted from before it asked (guard 26) */
};

/* What a leader keeps beside the grants of its peers. */
struct kv_leader_lease {
    uint64_t discarded_round; /* grants up to this round do not count */
    uint64_t renewal_ms;      /* 0: no follower needs a release */
};

#endif
