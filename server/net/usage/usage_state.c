#include "server/net/usage/usage_state.h"

#include <string.h>

struct kv_lane *kv_usage_lane(struct kv_usage_state *state, unsigned thread, const char *name)
{
    struct kv_lane *lane = atomic_load_explicit(&state->lanes[thread], memory_order_relaxed);
    size_t size;

    if (lane) {
        return lane;
    }
    size = (sizeof *lane + strlen(name)) / KV_RING_LINE_BYTES * KV_RING_LINE_BYTES +
           KV_RING_LINE_BYTES;
    lane = aligned_alloc(KV_RING_LINE_BYTES, size);
    if (lane) {
        memset(lane, 0, size);
        memcpy(lane->name, name, strlen(name) + 1);
        atomic_store_explicit(&state->lanes[thread], lane, memory_order_release);
    }
    return lane;
}

uint64_t kv_usage_count(const struct kv_usage_state *state, unsigned n_threads, enum kv_count count)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i <= n_threads; i++) {
        const struct kv_lane *lane = atomic_load_explicit(
            &state->lanes[i < n_threads ? i : KV_NET_THREAD_HTTP], memory_order_acquire);

        sum += lane ? atomic_load_explicit(&lane->counts[count], memory_order_relaxed) : 0;
    }
    return sum;
}

void kv_usage_state_deinit(struct kv_usage_state *state)
{
    for (unsigned i = 0; i <= KV_NET_THREAD_HTTP; i++) {
        free(atomic_load_explicit(&state->lanes[i], memory_order_relaxed));
    }
}

bool kv_lane_reserve(struct kv_lane *lane,
                     struct kv_usage_state *state,
                     enum kv_holding holding,
                     uint64_t amount,
                     uint64_t limit)
{
    const uint64_t wanted = lane->used[holding] + amount;
    uint64_t held;
    uint64_t more;

    if (kv_lane_has_room(lane, holding, amount)) {
        return true;
    }
    held = atomic_load_explicit(&state->held[holding], memory_order_relaxed);
    do {
        more = wanted - lane->reserved[holding];
        if (held + more > limit) {
            return false;
        }
        /* A spare step near the limit would let other requests into the room of renewals. */
        more += limit - held - more > limit / 4 ? kv_lane_step(holding) : 0;
    } while (!atomic_compare_exchange_weak_explicit(
        &state->held[holding], &held, held + more, memory_order_relaxed, memory_order_relaxed));
    lane->reserved[holding] += more;
    return true;
}
