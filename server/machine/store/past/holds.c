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

void kv_lasting_holds_add(struct kv_lasting_holds *holds,
                          struct kv_lasting_hold hold,
                          int64_t now_ms,
                          int64_t base)
{
    size_t n = 0;

    if (hold.last < base) {
        return;
    }
    hold.until_ms = (hold.until_ms / KV_HOLD_MINUTE_MS + 1) * KV_HOLD_MINUTE_MS;
    for (size_t i = 0; i < holds->n; i++) {
        const struct kv_lasting_hold other = holds->all[i];

        if (other.until_ms <= now_ms || other.last < base) {
            continue;
        }
        /* Only a damaged snapshot fills the list with other minutes. */
        if (other.until_ms == hold.until_ms || n + 1 == KV_LASTING_HOLDS_MAX) {
            hold.first = other.first < hold.first ? other.first : hold.first;
            hold.last = other.last > hold.last ? other.last : hold.last;
        } else {
            holds->all[n++] = other;
        }
    }
    holds->all[n] = hold;
    holds->n = n + 1;
}

int64_t
kv_lasting_holds_end_ms(const struct kv_lasting_holds *holds, int64_t revision, int64_t base)
{
    int64_t end_ms = 0;

    for (size_t i = 0; i < holds->n; i++) {
        const struct kv_lasting_hold *hold = &holds->all[i];

        if (hold->last >= base && hold->first < revision && hold->until_ms > end_ms) {
            end_ms = hold->until_ms;
        }
    }
    return end_ms;
}
