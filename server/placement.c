#define _GNU_SOURCE /* sched_getaffinity */
#include "server/placement.h"

#include <sched.h>

enum {
    PERIOD_SYNCS = 32,
    /* With fewer requests at once, or fewer writes for each sync, the other processor has time. */
    WAITING_MIN = 32,
    WAITING_MS = 1000, /* a look at so many counts for this time */
    WRITES_MIN = 8,
    /* With more, the wake-ups hardly count, and the core needs its processor. */
    WRITES_MAX = 40,
};

static bool has_two_processors(void)
{
    cpu_set_t allowed;

    return sched_getaffinity(0, sizeof allowed, &allowed) == 0 && CPU_COUNT(&allowed) == 2;
}

void kv_placement_update(struct kv_placement *placement,
                         const struct kv_node_status *status,
                         struct kv_worker_thread *log_worker)
{
    const uint64_t syncs = status->wal_syncs - placement->syncs;
    const uint64_t writes = status->commands_proposed - placement->commands;

    if (status->requests_waiting >= WAITING_MIN) {
        placement->crowded_until_ms = status->uptime_ms + WAITING_MS;
    }
    if (syncs >= PERIOD_SYNCS) {
        placement->syncs = status->wal_syncs;
        placement->commands = status->commands_proposed;
        kv_worker_follow(log_worker,
                         status->n_members == 1 &&
                             status->uptime_ms < placement->crowded_until_ms &&
                             writes >= WRITES_MIN * syncs && writes <= WRITES_MAX * syncs &&
                             has_two_processors());
    }
}
