#include "server/memory.h"

#include "common/budget.h"
#include "common/math/min_max.h"
#include "common/memory/available.h"
#include "common/memory/blocks.h"
#include "server/machine/memory.h"

#include <time.h>

enum {
    HEAP_BUFFER_SHARE = 128, /* of the limit: a larger buffer has a mapping of its own */
    KEPT_BLOCKS_SHARE = 64,
    KEPT_BLOCKS_DATA_SHARE = 32, /* of data-limit */
    TRIM_SHARE = 32, /* of the limit: so much that nobody counts makes a trim worth its time */
    TRIM_INTERVAL_MS = 100,
    TIGHT_TRIM_INTERVAL_MS = 25,
    GROWTH_BYTES_PER_MS = 64 << 20, /* many times what a process can fill */
    MEASURE_MS_MIN = 1,
    MEASURE_MS_MAX = 100,
    LOOK_MS = 500,
    IDLE_MS = 2000,
    IDLE_CPU_SHARE = 16, /* of one core */
    IDLE_TRIMS = 4,      /* one at each look, until every module has had a tick */
    IDLE_TRIM_BYTES = 1 << 20,
};

/* By itself glibc keeps freed buffers of up to this size, and twice as much for each thread. */
#define HEAP_BUFFER_BYTES_MAX (32 * KV_MIB)

/* A data limit of 0 is none. */
static void keep_blocks(uint64_t data_limit)
{
    const uint64_t most = kv_budget_bound(KV_BLOCKS_KEPT_MAX * KV_BLOCK_BYTES, KEPT_BLOCKS_SHARE);
    const uint64_t wanted = kv_max_u64(data_limit / KEPT_BLOCKS_DATA_SHARE, KV_BLOCK_BYTES);

    kv_blocks_keep((data_limit == 0 ? most : kv_min_u64(most, wanted)) / KV_BLOCK_BYTES);
}

void kv_memory_init(struct kv_memory *memory, uint64_t limit_bytes)
{
    *memory = (struct kv_memory){.other_bytes = UINT64_MAX};
    kv_budget_set_limit(limit_bytes);
    kv_budget_note_resident(kv_resident_memory());
    keep_blocks(0);
    kv_blocks_keep_heap(kv_budget_bound(HEAP_BUFFER_BYTES_MAX, HEAP_BUFFER_SHARE));
}

/* Holes in malloc's heap stay resident. They are part of what nobody counts. */
static uint64_t uncounted_bytes(const struct kv_node *node)
{
    struct kv_machine_memory store;
    uint64_t counted;

    kv_machine_memory_get(kv_node_machine(node), &store);
    counted = store.bytes + kv_budget_client_bytes() + kv_budget_charged(KV_BUDGET_LOADING);
    return kv_budget_resident() > counted ? kv_budget_resident() - counted : 0;
}

static bool must_trim_full(const struct kv_memory *memory, uint64_t other, uint64_t now_ms)
{
    const uint64_t interval_ms =
        kv_budget_calls_for(KV_FREE_SPARES) ? TIGHT_TRIM_INTERVAL_MS : TRIM_INTERVAL_MS;

    return kv_budget_limit() != 0 && now_ms - memory->trimmed_ms >= interval_ms &&
           kv_budget_resident() > kv_budget_limit() / 2 &&
           (other - memory->other_bytes > kv_budget_limit() / TRIM_SHARE ||
            kv_budget_calls_for(KV_FREE_SPARES));
}

/* Judges by CPU time, which also shows the work after a load: snapshots, packing and freeing.
 * False: it is too early to tell. */
static bool look_at_work(struct kv_memory *memory, uint64_t now_ms)
{
    const uint64_t span_ms = now_ms - memory->looked_ms;
    struct timespec time = {0};
    uint64_t cpu_ms;

    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
    cpu_ms = (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
    if (memory->looked_ms == 0 ||
        (cpu_ms - memory->cpu_ms) * IDLE_CPU_SHARE > (span_ms > LOOK_MS ? span_ms : LOOK_MS)) {
        memory->busy_ms = now_ms;
        /* The work of a trim is no reason for more trims. */
        memory->idle_looks = memory->trimmed_ms == memory->looked_ms ? memory->idle_looks : 0;
    } else if (span_ms < LOOK_MS) {
        return false;
    }
    memory->looked_ms = now_ms;
    memory->cpu_ms = cpu_ms;
    kv_budget_note_idle(now_ms - memory->busy_ms >= IDLE_MS);
    return true;
}

static bool must_trim_idle(struct kv_memory *memory, uint64_t other, uint64_t now_ms)
{
    if (!look_at_work(memory, now_ms)) {
        return false;
    }
    if (other - memory->other_bytes > IDLE_TRIM_BYTES) {
        memory->idle_looks = 0;
    }
    if (!kv_budget_is_idle()) {
        return false;
    }
    /* A slow disk or peer can delay the freeing of a buffer, which no count shows. So the trims go
     * on at intervals that double. */
    memory->idle_looks++;
    return memory->idle_looks <= IDLE_TRIMS || __builtin_popcountll(memory->idle_looks) == 1;
}

void kv_memory_turn(struct kv_memory *memory, const struct kv_node *node, uint64_t now_ms)
{
    uint64_t wait_ms, other;

    if (now_ms < memory->due_ms) {
        return;
    }
    kv_budget_note_resident(kv_resident_memory());
    wait_ms = kv_budget_free() / GROWTH_BYTES_PER_MS;
    wait_ms = wait_ms > MEASURE_MS_MIN ? wait_ms : MEASURE_MS_MIN;
    memory->due_ms = now_ms + (wait_ms < MEASURE_MS_MAX ? wait_ms : MEASURE_MS_MAX);
    keep_blocks(kv_machine_settings_of(kv_node_machine(node))->data_bytes);
    other = uncounted_bytes(node);
    memory->other_bytes = other < memory->other_bytes ? other : memory->other_bytes;
    if (must_trim_idle(memory, other, now_ms) || must_trim_full(memory, other, now_ms)) {
        kv_blocks_trim_later();
        memory->other_bytes = other;
        memory->trimmed_ms = now_ms;
    }
}
