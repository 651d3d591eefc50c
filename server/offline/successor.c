#include "server/offline/successor.h"

#include "proto/entry.h"
#include "proto/frame.h"
#include "proto/gates.h"
#include "server/backups/folder.h"
#include "server/backups/pace.h"
#include "server/machine/state/state.h"

#include <inttypes.h>
#include <sys/random.h>
#include <time.h>

/* Entries a second that no cluster reaches: the index of the log begins at the time of the restore,
 * so that ids made of it (leases) were never given before. */
enum { ENTRIES_PER_S = 65536 };
/* Lua prints a number from this one on with an exponent, and rounds it. */
static constexpr int64_t LONG_REVISION = 100'000'000'000'000;
/* A cluster with short revisions has at least so many left. */
static constexpr int64_t SPARE_REVISIONS = 1'000'000'000;

static int64_t time_us(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* ---------------------------------------------------------------- the first revision */

static int64_t greater(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static bool is_in_future(int64_t time_ms, int64_t now_us)
{
    return time_ms > now_us / 1000 + KV_FOLDER_CLOCK_SKEW_MS;
}

/* Returns by how many revisions a state was ahead of the pace; it is negative for nearly all. An
 * unknown time counts as long ago, which gives the greatest lead. */
static int64_t lead_of(struct kv_folder_point state, int64_t now_us)
{
    /* The index dates the last restore, also before the leader has corrected the epoch. */
    const int64_t restored_ms = (int64_t)(state.index / ENTRIES_PER_S + 1) * 1000;
    const int64_t time_ms = greater(state.time_ms, restored_ms);
    const int64_t lead =
        state.revision - kv_pace_revision(time_ms > now_us / 1000 ? now_us : time_ms * 1000);

    /* With a wrong clock nobody knows how long the cluster went on. */
    return is_in_future(state.time_ms, now_us) ? lead + KV_PACE_STEP / 2 : lead;
}

void kv_restore_note_state(struct kv_restore_origin *origin, const struct kv_machine *machine)
{
    const int64_t epoch_ms = (int64_t)kv_machine_settings_of(machine)->epoch_ms;

    origin->revision = kv_machine_revision(machine);
    origin->time_ms = epoch_ms != 0 ? epoch_ms + kv_machine_cluster_time_ms(machine) : 0;
    origin->is_before_short_revisions = kv_machine_version(machine) < KV_SINCE_SHORT_REVISIONS;
}

int64_t kv_restore_lead(const struct kv_folder *folder, uint64_t cluster_id)
{
    const int64_t now_us = time_us();
    int64_t lead = 0;

    for (size_t i = 0; i < folder->n_sound; i++) {
        const struct kv_folder_backup *backup = &folder->backups[i];

        if (((backup->cluster_id ^ cluster_id) & KV_LINEAGE_MASK) == 0) {
            lead = greater(lead, lead_of(backup->first, now_us));
            lead = greater(lead, lead_of(backup->last, now_us));
        }
    }
    return lead;
}

/* Returns Restored.revision. A lead is rounded up to whole steps, so that the backups of some weeks
 * give the same revision at the same time. */
static int64_t first_revision(const struct kv_restore_origin *origin, int64_t now_us)
{
    const struct kv_folder_point state = {origin->last_index, origin->revision, origin->time_ms};
    const int64_t lead = greater(origin->lead, lead_of(state, now_us));
    int64_t revision = kv_pace_revision(now_us);

    if (origin->is_before_short_revisions || lead >= LONG_REVISION) {
        return 0;
    }
    revision += (lead + KV_PACE_STEP - 1) / KV_PACE_STEP * KV_PACE_STEP;
    return revision < LONG_REVISION - SPARE_REVISIONS ? revision : 0;
}

static void warn(const struct kv_restore_origin *origin, int64_t now_us, int64_t revision)
{
    if (is_in_future(origin->time_ms, now_us)) {
        fprintf(stderr,
                "kvd: warning: the state is of %s, but the clock of this machine says %s. If this "
                "clock is wrong, the new cluster may begin below an earlier restore\n",
                kv_time_text(origin->time_ms).text,
                kv_time_text(now_us / 1000).text);
    }
    if (revision == 0 && origin->revision > 0 && origin->revision < LONG_REVISION) {
        fprintf(stderr,
                "kvd: warning: revisions will have 16 digits, because %s. Lua clients of etcd, "
                "such as APISIX, cannot watch from them\n",
                origin->is_before_short_revisions ? "the state is from before machine version 13"
                                                  : "shorter ones may have been used");
    }
}

/* ---------------------------------------------------------------- the plan */

static int make_entry(int64_t now_us, uint64_t boundary, int64_t revision, struct kv_buf *entry)
{
    Kv__Restored command = KV__RESTORED__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    uint8_t packed[64];
    uint8_t *p;

    command.now_us = (uint64_t)now_us;
    command.revision = (uint64_t)revision;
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
    const int64_t now_us = time_us();
    const uint64_t index = (uint64_t)now_us / 1000000 * ENTRIES_PER_S;
    uint64_t random[2];
    int64_t revision;

    if (now_us < KV_PACE_FIRST_US || (uint64_t)now_us > KV_RESTORED_US_MAX ||
        index <= origin->last_index) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the clock of this machine is wrong: it says %" PRId64
                            " s since 1970. Set it first: the new cluster's revisions begin there",
                            now_us / 1000000);
    }
    revision = first_revision(origin, now_us);
    warn(origin, now_us, revision);
    if (getrandom(random, sizeof random, 0) != (ssize_t)sizeof random ||
        make_entry(now_us, index, revision, entry) != 0) {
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
