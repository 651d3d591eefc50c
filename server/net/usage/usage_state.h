/* What rates and counts keep about a user, or about a prefix. It is part of the state in the
 * directory (directory_state.h), and begins as zeros. See docs/internals/rates.md. */
#ifndef KV_NET_USAGE_STATE_H
#define KV_NET_USAGE_STATE_H

#include "common/limits.h"
#include "server/net/ring.h"
#include "server/net/usage/rates.h"

struct kv_user_state;

#define KV_NET_THREADS_MAX 64u
/* The number of the http thread, which comes after those of all network threads. */
#define KV_NET_THREAD_HTTP KV_NET_THREADS_MAX

enum kv_count {
    KV_COUNT_REQUESTS,
    KV_COUNT_BYTES,
    KV_COUNT_RATE_LIMITED,
    KV_COUNT_REFUSED,
    KV_COUNTS
};

/* What a user holds on a node until it is answered. */
enum kv_holding { KV_HOLDS_REQUESTS, KV_HOLDS_BYTES, KV_HOLDS_WATCHES, KV_HOLDINGS };

/* The part of one thread. Only that thread changes it; any thread may read the counts. */
struct kv_lane {
    _Alignas(KV_RING_LINE_BYTES) _Atomic uint64_t counts[KV_COUNTS];
    /* The rest is of users only. */
    size_t n_holders; /* connections and requests; together they hold one reference of `state` */
    struct kv_user_state *state;
    uint64_t used[KV_HOLDINGS];
    uint64_t reserved[KV_HOLDINGS]; /* of the state's `held` */
    char name[];
};

struct kv_usage_state {
    _Atomic(struct kv_lane *) lanes[KV_NET_THREAD_HTTP + 1]; /* NULL until the thread needs it */
    _Atomic uint64_t bytes_per_s;                            /* for answers that come much later */
    _Atomic uint64_t held[KV_HOLDINGS];                      /* reserved by all lanes */
    struct kv_bucket requests, bytes, work;
    struct kv_bucket late_work;    /* on the Unix clock: kv_rates_book_late() */
    _Atomic uint64_t n_unmeasured; /* waiting requests that may do much work (work.h) */
};

/* Returns the thread's lane, which the first call makes with a copy of the name. NULL: no memory.
 */
struct kv_lane *kv_usage_lane(struct kv_usage_state *state, unsigned thread, const char *name);
/* Returns the sum of the first n_threads lanes and the lane of the http thread. */
uint64_t
kv_usage_count(const struct kv_usage_state *state, unsigned n_threads, enum kv_count count);
void kv_usage_state_deinit(struct kv_usage_state *state);

/* A lane reserves in steps, so that most requests touch no memory of another thread. The number of
 * watches is exact. */
static inline uint64_t kv_lane_step(enum kv_holding holding)
{
    return holding == KV_HOLDS_REQUESTS ? 64 : holding == KV_HOLDS_BYTES ? 128 * KV_KIB : 0;
}

static inline bool
kv_lane_has_room(const struct kv_lane *lane, enum kv_holding holding, uint64_t amount)
{
    return lane->used[holding] + amount <= lane->reserved[holding];
}

/* Reserves room for `amount` more, unless all lanes would then have reserved more than the limit.
 */
bool kv_lane_reserve(struct kv_lane *lane,
                     struct kv_usage_state *state,
                     enum kv_holding holding,
                     uint64_t amount,
                     uint64_t limit);

/* Uses `amount` less. A lane with more than two spare steps gives back all but one. */
static inline void kv_lane_free(struct kv_lane *lane,
                                struct kv_usage_state *state,
                                enum kv_holding holding,
                                uint64_t amount)
{
    const uint64_t kept = lane->used[holding] - amount + kv_lane_step(holding);

    lane->used[holding] -= amount;
    if (lane->reserved[holding] > kept + kv_lane_step(holding)) {
        atomic_fetch_sub_explicit(
            &state->held[holding], lane->reserved[holding] - kept, memory_order_relaxed);
        lane->reserved[holding] = kept;
    }
}

#endif
