#define _GNU_SOURCE /* sched_getaffinity */
#include "server/placement.h"

#include <sched.h>

enum {
    PERIOD_SYNCS = 32,
    /* With fewer writes for each sync, the other processor is mostly idle. */
    WRITES_MIN = 12,
    /* With more, the wake-ups hardly count, and the core needs its processor. */
    WRITES_MAX = 128,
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

    if (syncs >= PERIOD_SYNCS) {
        *placement = (struct kv_placement){status->wal_syncs, status->commands_proposed};
        kv_worker_follow(log_worker,
                         status->n_members == 1 && writes >= WRITES_MIN * syncs &&
                             writes <= WRITES_MAX * syncs && has_two_processors());
    }
}
