#include "server/memory.h"

#include "common/budget.h"
#include "common/memory/available.h"
#include "common/memory/blocks.h"
#include "server/machine/memory.h"

#include <malloc.h>

enum {
    HEAP_BUFFER_SHARE = 128, /* of the limit: a larger buffer has a mapping of its own */
    KEPT_BLOCKS_SHARE = 64,
    TRIM_SHARE = 32, /* of the limit: so much that nobody counts makes a trim worth its time */
    TRIM_INTERVAL_MS = 100,
    TIGHT_TRIM_INTERVAL_MS = 25,
    GROWTH_BYTES_PER_MS = 64 << 20, /* many times what a process can fill */
    MEASURE_MS_MIN = 1,
    MEASURE_MS_MAX = 100,
};

/* By itself glibc keeps freed buffers of up to this size, and twice as much for each thread. */
#define HEAP_BUFFER_BYTES_MAX (32 * KV_MIB)

void kv_memory_init(struct kv_memory *memory, uint64_t limit_bytes)
{
    uint64_t heap_bytes;

    *memory = (struct kv_memory){.other_bytes = UINT64_MAX};
    kv_budget_set_limit(limit_bytes);
    kv_budget_note_resident(kv_resident_memory());
    kv_blocks_keep(kv_budget_bound(KV_BLOCKS_KEPT_MAX * KV_BLOCK_BYTES, KEPT_BLOCKS_SHARE) /
                   KV_BLOCK_BYTES);
    heap_bytes = kv_budget_bound(HEAP_BUFFER_BYTES_MAX, HEAP_BUFFER_SHARE);
    if (heap_bytes < HEAP_BUFFER_BYTES_MAX) {
        (void)mallopt(M_MMAP_THRESHOLD, (int)heap_bytes);
        (void)mallopt(M_TRIM_THRESHOLD, (int)(2 * heap_bytes));
    }
}

/* Holes in malloc's heap stay resident. They are part of what nobody counts. */
static void trim_if_due(struct kv_memory *memory, const struct kv_node *node, uint64_t now_ms)
{
    const uint64_t interval_ms = kv_budget_is_tight() ? TIGHT_TRIM_INTERVAL_MS : TRIM_INTERVAL_MS;
    struct kv_machine_memory store;
    uint64_t counted, other;

    kv_machine_memory_get(kv_node_machine(node), &store);
    counted = store.bytes + kv_budget_client_bytes() + kv_budget_charged(KV_BUDGET_LOADING);
    other = kv_budget_resident() > counted ? kv_budget_resident() - counted : 0;
    memory->other_bytes = other < memory->other_bytes ? other : memory->other_bytes;
    if (now_ms - memory->trimmed_ms >= interval_ms &&
        kv_budget_resident() > kv_budget_limit() / 2 &&
        (other - memory->other_bytes > kv_budget_limit() / TRIM_SHARE || kv_budget_is_tight())) {
        kv_blocks_trim_later();
        memory->other_bytes = other;
        memory->trimmed_ms = now_ms;
    }
}

void kv_memory_turn(struct kv_memory *memory, const struct kv_node *node, uint64_t now_ms)
{
    uint64_t wait_ms;

    if (now_ms < memory->due_ms) {
        return;
    }
    kv_budget_note_resident(kv_resident_memory());
    wait_ms = kv_budget_free() / GROWTH_BYTES_PER_MS;
    wait_ms = wait_ms > MEASURE_MS_MIN ? wait_ms : MEASURE_MS_MIN;
    memory->due_ms = now_ms + (wait_ms < MEASURE_MS_MAX ? wait_ms : MEASURE_MS_MAX);
    if (kv_budget_limit() != 0) {
        trim_if_due(memory, node, now_ms);
    }
}
