/* Rates by the generic cell rate algorithm (GCRA). A bucket is one number: the time at which it is
 * full again. It holds the permits of one second. No lock and no clock; any thread.
 * See docs/internals/rates.md. */
#ifndef KV_NET_RATES_H
#define KV_NET_RATES_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* Zero is a full bucket. */
struct kv_bucket {
    _Atomic uint64_t full_ns;
};

/* The permits that one request needs of one bucket. */
struct kv_claim {
    struct kv_bucket *bucket;
    uint64_t per_s; /* not 0 */
    uint64_t permits;
};

/* Takes the permits of all claims, or of none. A claim of more than a bucket holds passes when the
 * bucket is full, and leaves a debt. Returns 0, or the nanoseconds until all claims would pass.
 * Then *ret_slowest is the index of the claim that waits longest. */
uint64_t
kv_rates_take(const struct kv_claim *claims, size_t n, uint64_t now_ns, size_t *ret_slowest);
/* Takes the permits even if the bucket lacks them. */
void kv_rates_book(const struct kv_claim *claim, uint64_t now_ns);
/* Books permits that were used at the Unix time used_ns. `past` follows such late claims on that
 * clock, and the claim's bucket gets only what the rate has not paid for by unix_ns. One thread. */
struct kv_late_claim {
    struct kv_claim claim;
    struct kv_bucket *past;
    uint64_t used_ns, unix_ns;
};
void kv_rates_book_late(const struct kv_late_claim *late, uint64_t now_ns);

/* Forgets the debt, which is a time and so belongs to one rate. */
static inline void kv_bucket_fill(struct kv_bucket *bucket)
{
    atomic_store_explicit(&bucket->full_ns, 0, memory_order_relaxed);
}

#endif
