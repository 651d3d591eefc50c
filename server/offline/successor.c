#include "server/offline/successor.h"

#include "proto/entry.h"
#include "proto/frame.h"
#include "server/machine/state/state.h"

#include <inttypes.h>
#include <sys/random.h>
#include <time.h>

/* Entries a second that no cluster reaches: the index of the log begins at the time of the restore,
 * so that ids made of it (leases) were never given before. */
enum { ENTRIES_PER_S = 65536 };
/* 2026-01-01. A clock that is before it was never set. */
#define FIRST_US UINT64_C(1767225600000000)

static uint64_t time_us(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static int make_entry(uint64_t now_us, uint64_t boundary, struct kv_buf *entry)
{
    Kv__Restored command = KV__RESTORED__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    uint8_t packed[64];
    uint8_t *p;

    command.now_us = now_us;
    command.boundary = boundary;
    request.command_case = KV__REQUEST__COMMAND_RESTORED;
    request.restored = &command;
    kv_buf_init(entry, 256);
    p = kv_buf_reserve(entry, kv_entry_size_max(sizeof packed, 1));
    if (!p) {
        return KV_NO_MEMORY;
    }
    /* Time 0 leaves the cluster's own where it was. */
    entry->size = kv_entry_write_head(p, KV_MACHINE_VERSION, 0);
    entry->size += kv_entry_write_request(p + entry->size,
                                          kv_slice_of(packed, kv__request__pack(&request, packed)));
    return 0;
}

/* Keeps the lineage of the id, and draws its other bits. The result differs from the predecessor's
 * id, and is positive as a signed number. */
static uint64_t successor_id(uint64_t predecessor_id, uint64_t random)
{
    const uint64_t step = KV_LINEAGE_MASK + 1;
    const uint64_t drawn = (random >> 1 & ~KV_LINEAGE_MASK) | step;
    const uint64_t id = drawn | (predecessor_id & KV_LINEAGE_MASK);

    return id != predecessor_id ? id : id ^ 2 * step;
}

int kv_restore_plan(const struct kv_restore_origin *origin,
                    struct kv_buf *entry,
                    struct kv_restore *ret_restore,
                    struct kv_error *ret_error)
{
    const uint64_t now_us = time_us();
    const uint64_t index = now_us / 1000000 * ENTRIES_PER_S;
    uint64_t random[2];

    if (now_us < FIRST_US || now_us > KV_RESTORED_US_MAX || index <= origin->last_index) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the clock of this machine is wrong: it says %" PRIu64
                            " s since 1970. Set it first: the new cluster's revisions begin there",
                            now_us / 1000000);
    }
    if (getrandom(random, sizeof random, 0) != (ssize_t)sizeof random ||
        make_entry(now_us, index, entry) != 0) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory, or no random numbers");
    }
    *ret_restore = (struct kv_restore){
        .cluster_id = successor_id(origin->cluster_id, random[0]),
        .node_id = origin->last_member + 1,
        .index = index,
        .term = origin->last_term + 1,
        .log_seed = random[1],
        .first_entry = kv_slice_of(entry->data, entry->size),
    };
    return 0;
}
