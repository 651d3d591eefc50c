#include "server/machine/store/past/holds.h"

void kv_holds_add(struct kv_holds *holds, int64_t revision, int64_t now_ms, int64_t base)
{
    const int64_t period = now_ms / KV_HOLD_SLOT_MS;
    const struct kv_hold hold = {(period + KV_HOLD_SLOTS) * KV_HOLD_SLOT_MS, revision};
    struct kv_hold *slot = &holds->slots[period % KV_HOLD_SLOTS];

    if (revision >= base &&
        (slot->until_ms != hold.until_ms || slot->revision < base || revision < slot->revision)) {
        *slot = hold;
    }
}

int64_t kv_holds_lowest(const struct kv_holds *holds, int64_t now_ms, int64_t base)
{
    int64_t lowest = INT64_MAX;

    for (int i = 0; i < KV_HOLD_SLOTS; i++) {
        const struct kv_hold *slot = &holds->slots[i];

        if (slot->until_ms > now_ms && slot->revision >= base && slot->revision < lowest) {
            lowest = slot->revision;
        }
    }
    return lowest;
}

int64_t kv_holds_end_ms(const struct kv_holds *holds, int64_t revision, int64_t base)
{
    int64_t end_ms = 0;

    for (int i = 0; i < KV_HOLD_SLOTS; i++) {
        const struct kv_hold *slot = &holds->slots[i];

        if (slot->revision >= base && slot->revision < revision && slot->until_ms > end_ms) {
            end_ms = slot->until_ms;
        }
    }
    return end_ms;
}
