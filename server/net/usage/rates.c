#include "server/net/usage/rates.h"

#include "common/limits.h"
#include "common/math/min_max.h"

#include <stdbool.h>

#define SECOND_NS UINT64_C(1000000000)
#define DEBT_NS_MAX (KV_RATE_DEBT_S_MAX * SECOND_NS)

/* Rounds down, so that a bucket holds a whole second of permits at every rate. */
static uint64_t cost_ns(const struct kv_claim *claim)
{
    const uint64_t most = UINT64_MAX / SECOND_NS;
    const uint64_t ns = (claim->permits < most ? claim->permits : most) * SECOND_NS / claim->per_s;

    return ns < DEBT_NS_MAX ? ns : DEBT_NS_MAX;
}

static uint64_t wait_ns(uint64_t full_ns, uint64_t cost, uint64_t now_ns)
{
    const uint64_t latest_ns = now_ns + (cost < SECOND_NS ? SECOND_NS - cost : 0);

    return full_ns > latest_ns ? full_ns - latest_ns : 0;
}

/* Returns 0, or the wait of a claim that is not forced. */
static uint64_t take_one(struct kv_bucket *bucket, uint64_t cost, uint64_t now_ns, bool is_forced)
{
    _Atomic uint64_t *time = &bucket->full_ns;
    uint64_t full_ns = atomic_load_explicit(time, memory_order_relaxed);
    uint64_t next_ns;

    do {
        const uint64_t wait = is_forced ? 0 : wait_ns(full_ns, cost, now_ns);

        if (wait > 0) {
            return wait;
        }
        next_ns = (full_ns > now_ns ? full_ns : now_ns) + cost;
        next_ns = next_ns < now_ns + DEBT_NS_MAX ? next_ns : now_ns + DEBT_NS_MAX;
    } while (!atomic_compare_exchange_weak_explicit(
        time, &full_ns, next_ns, memory_order_relaxed, memory_order_relaxed));
    return 0;
}

/* The bucket may have been filled meanwhile. */
static void give_back(const struct kv_claim *claim)
{
    _Atomic uint64_t *time = &claim->bucket->full_ns;
    const uint64_t cost = cost_ns(claim);
    uint64_t full_ns = atomic_load_explicit(time, memory_order_relaxed);

    while (!atomic_compare_exchange_weak_explicit(time,
                                                  &full_ns,
                                                  full_ns > cost ? full_ns - cost : 0,
                                                  memory_order_relaxed,
                                                  memory_order_relaxed)) {
    }
}

uint64_t
kv_rates_take(const struct kv_claim *claims, size_t n, uint64_t now_ns, size_t *ret_slowest)
{
    uint64_t longest_ns = 0;

    /* A refusal only reads, so a flood of refused requests does not disturb other threads. */
    for (size_t i = 0; i < n; i++) {
        const uint64_t full_ns =
            atomic_load_explicit(&claims[i].bucket->full_ns, memory_order_relaxed);
        const uint64_t wait = wait_ns(full_ns, cost_ns(&claims[i]), now_ns);

        if (wait > longest_ns) {
            longest_ns = wait;
            *ret_slowest = i;
        }
    }
    for (size_t i = 0; i < n && longest_ns == 0; i++) {
        longest_ns = take_one(claims[i].bucket, cost_ns(&claims[i]), now_ns, false);
        if (longest_ns > 0) {
            /* Another thread was faster. */
            *ret_slowest = i;
            for (size_t k = 0; k < i; k++) {
                give_back(&claims[k]);
            }
        }
    }
    return longest_ns;
}

void kv_rates_book(const struct kv_claim *claim, uint64_t now_ns)
{
    (void)take_one(claim->bucket, cost_ns(claim), now_ns, true);
}

void kv_rates_book_late(const struct kv_late_claim *late, uint64_t now_ns)
{
    const uint64_t cost = cost_ns(&late->claim);
    uint64_t paid_ns;

    (void)take_one(late->past, cost, late->used_ns, true);
    paid_ns = atomic_load_explicit(&late->past->full_ns, memory_order_relaxed);
    if (paid_ns > late->unix_ns) {
        (void)take_one(late->claim.bucket, kv_min_u64(cost, paid_ns - late->unix_ns), now_ns, true);
    }
}
