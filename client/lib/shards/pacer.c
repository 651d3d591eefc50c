#include "client/lib/shards/pacer.h"

#include "common/math/min_max.h"

#define NS_PER_MS UINT64_C(1000000)

enum {
    NS_PER_RECORD = 10000, /* of the copy: leaves most of each shard's core to its clients */
    CATCH_UP_MS = 500,     /* of a stall that the pace makes up for */
    WINDOW_MS = 250,
    AMPLE_GAIN = 50000,   /* records a second: half the pace of the copy */
    CHANGES_PER_GAIN = 2, /* with more, a move struggles */
    ELEMENT_BYTES = 2048, /* a node counts so much of a write as one more element */
    WRITE_RATE_MIN = 8,   /* one script may make thousands of changes */
};

void kv_pacer_interrupt(struct kv_pacer *pacer)
{
    pacer->window.is_open = false;
}

/* The gain is by how many records the remaining work has shrunk. */
static void judge_window(struct kv_pacer *pacer, uint64_t took_ms, uint64_t lag)
{
    const struct kv_pacer_window *window = &pacer->window;
    const uint64_t gain = kv_max_u64(window->scanned + window->first_lag, lag) - lag;
    const uint64_t carried = (window->changes + window->bytes / ELEMENT_BYTES) * 1000 / took_ms;
    const bool struggles =
        window->changes > CHANGES_PER_GAIN * gain && gain * 1000 / took_ms < AMPLE_GAIN;
    /* One window may have met a stall, or the writes that were queued before a new rate. */
    const bool slows = struggles && pacer->was_struggling;

    if (slows && pacer->write_rate != 0) {
        pacer->write_rate = kv_max_u64(pacer->write_rate / 2, WRITE_RATE_MIN);
    } else if (slows) {
        pacer->write_rate = kv_max_u64(carried / 2, WRITE_RATE_MIN);
        pacer->free_rate = 4 * pacer->write_rate;
    } else if (!struggles && window->scanned > window->changes) {
        pacer->write_rate += pacer->write_rate / 4;
        /* Writers that still use their rate would outrun the move again. */
        if (pacer->write_rate > kv_max_u64(pacer->free_rate, 4 * carried)) {
            pacer->write_rate = 0;
        }
    }
    pacer->was_struggling = struggles && !slows;
}

bool kv_pacer_note(struct kv_pacer *pacer, uint64_t now_ns, const Kv__MovePiece *piece)
{
    struct kv_pacer_window *window = &pacer->window;
    const uint64_t earliest_ns = now_ns - kv_min_u64(now_ns, CATCH_UP_MS * NS_PER_MS);
    const uint64_t copied = piece->records - kv_min_u64(piece->changes, piece->records);
    const uint64_t took_ms = (now_ns - window->began_ns) / NS_PER_MS;
    const bool ends_window = window->is_open && took_ms >= WINDOW_MS;

    pacer->read_due_ns = kv_max_u64(pacer->read_due_ns, earliest_ns) + copied * NS_PER_RECORD;
    window->changes += piece->changes;
    window->scanned += piece->scanned;
    window->bytes += piece->content.len;
    if (ends_window) {
        judge_window(pacer, took_ms, piece->lag);
    }
    if (ends_window || !window->is_open) {
        *window =
            (struct kv_pacer_window){.is_open = true, .began_ns = now_ns, .first_lag = piece->lag};
    }
    return ends_window;
}
