#include "server/node/flow/policy.h"

#include "common/math/min_max.h"

#define WORDS(name, label, warning) {label, warning},
const struct kv_flow_words kv_flow_words[KV_FLOW_N_REASONS] = {KV_FLOW_REASONS(WORDS)};

enum {
    MS_NS = 1000000,
    /* A write under a view copies a leaf, and unpacks a record. */
    ELEMENT_BYTES = 512,
    /* Views may take the store so far beyond its target. */
    ALLOWANCE_EIGHTHS = 3,
    /* The delay when half of that allowance is used: 25 MB/s, or 50,000 small writes a second. */
    HALF_NS_PER_BYTE = 40,
    /* The longest delays. A slow disk leaves 1 MB/s of writes, and a slow client 10 MB/s. */
    SNAPSHOT_NS_PER_BYTE_MAX = 1000,
    READER_NS_PER_BYTE_MAX = 100,
    /* The longest delay after one entry. */
    DELAY_NS_MAX = 400 * MS_NS,
};

struct kv_flow_wait
kv_flow_decide(struct kv_flow *flow, const struct kv_flow_batch *batch, uint64_t now_ns)
{
    /* Timers have whole milliseconds, so shorter delays add up first. */
    const uint64_t slowed_ns = flow->slowed_until_ns / MS_NS * MS_NS;

    if (slowed_ns > now_ns) {
        return (struct kv_flow_wait){slowed_ns, KV_FLOW_SNAPSHOT};
    }
    return batch->has_room ? kv_flow_pace_decide(&flow->pace, batch, now_ns)
                           : (struct kv_flow_wait){0};
}

/* The delay grows with used / left. So the sum that views keep nears its bound ever more slowly,
 * however long they take. */
struct kv_flow_views kv_flow_judge_views(const struct kv_flow_store *store)
{
    const uint64_t needed = kv_less_u64(store->bytes, store->spared) + store->next;
    const uint64_t used = kv_min_u64(store->kept, kv_less_u64(store->bytes, store->target));
    const uint64_t left = kv_min_u64(kv_less_u64(store->target / 8 * ALLOWANCE_EIGHTHS, used),
                                     kv_max_u64(store->room, kv_less_u64(store->share, needed)));
    const uint64_t most =
        store->has_only_snapshot ? SNAPSHOT_NS_PER_BYTE_MAX : READER_NS_PER_BYTE_MAX;
    const bool exceed_memory =
        store->room == 0 && needed > store->share && store->kept > store->spared;

    return (struct kv_flow_views){kv_min_u64(HALF_NS_PER_BYTE * used / kv_max_u64(left, 1), most),
                                  exceed_memory || store->unreclaimed > store->pin_limit,
                                  exceed_memory};
}

uint64_t kv_flow_cost(uint64_t bytes, uint64_t elements)
{
    return bytes + elements * ELEMENT_BYTES;
}

uint64_t kv_flow_cost_max(struct kv_flow_views views)
{
    return views.ns_per_byte == 0 ? UINT64_MAX : DELAY_NS_MAX / 4 / views.ns_per_byte;
}

void kv_flow_charge(struct kv_flow *flow,
                    struct kv_flow_views views,
                    uint64_t cost,
                    uint64_t now_ns)
{
    flow->slowed_until_ns =
        kv_min_u64(kv_max_u64(flow->slowed_until_ns, now_ns) + cost * views.ns_per_byte,
                   now_ns + DELAY_NS_MAX);
}
