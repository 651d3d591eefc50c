/* Between the replica, which writes, fetches and installs snapshots, and the machine, which is what
 * is in them. */
#include "common/math/min_max.h"
#include "server/machine/machine.h"
#include "server/machine/snapshot/snapshot.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/log.h"
#include "common/memory/blocks.h"
#include "common/reached.h"
#include "server/machine/events/messages.h"
#include "server/node/node_internal.h"
#include "server/node/work/work.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---------------------------------------------------------------- the size of the state */

uint64_t kv_node_state_bytes(void *arg)
{
    const struct kv_node *node = arg;
    struct kv_machine_stats stats;

    kv_machine_stats(node->machine, &stats);
    return stats.data_bytes + stats.history_bytes + stats.oldest_bytes + stats.topic_bytes;
}

/* The constants are at the low end of what the host of docs/benchmarks.md needs. */
uint64_t kv_node_state_load_ns(void *arg)
{
    enum { NS_PER_RECORD = 300, NS_PER_KIB = 1500 };
    const struct kv_node *node = arg;
    struct kv_machine_stats stats;

    kv_machine_stats(node->machine, &stats);
    return (stats.keys + stats.elements + stats.versions + stats.topic_messages) * NS_PER_RECORD +
           kv_node_state_bytes(arg) / KV_KIB * NS_PER_KIB;
}

bool kv_node_state_is_full_cache(void *arg)
{
    return kv_machine_is_full_cache(((const struct kv_node *)arg)->machine);
}

/* ---------------------------------------------------------------- room on the disk */

enum {
    /* A disk that still takes writes is not worth a cut of less: times KV_ROOM_HISTORY_BYTES. */
    TIGHT_HISTORY_TIMES = 16,
    /* The nodes look at their disks so often. Before that, the effect of a cut is unknown. */
    CUT_INTERVAL_MS = 1000,
};

/* Less history is not worth a cut. */
static uint64_t least_cut_bytes(const struct kv_node *node)
{
    const uint64_t least = node->options.room_history_bytes;

    return least ? least : KV_ROOM_HISTORY_BYTES;
}

static bool is_within(const struct kv_node *node, const struct kv_room_cut *cut, uint64_t ms)
{
    return cut->revision != 0 && kv_node_now_ns(node) / 1000000 < cut->at_ms + ms;
}

/* Short history goes first, and all of it. Between two such cuts the long history has its turn. */
static bool cuts_short(const struct kv_node *node, const struct kv_machine_stats *stats)
{
    return stats->short_history_bytes >= least_cut_bytes(node) &&
           stats->short_history_bytes >= (stats->data_bytes + stats->topic_bytes) / 16 &&
           !is_within(node, &node->short_cut, UINT64_C(2) * CUT_INTERVAL_MS);
}

/* A tight disk costs the older half of the revisions at a time. A short one costs all: deletes are
 * to make room, and the next snapshot would have what they deleted. False: nothing is to go now. */
static bool
cuts_long(const struct kv_node *node, const struct kv_machine_stats *stats, Kv__Compact *cut)
{
    const struct kv_room_cut *last = &node->long_cut;
    const uint64_t all_bytes = stats->history_bytes + stats->oldest_bytes;
    const uint64_t bytes = all_bytes - stats->short_history_bytes;
    const uint64_t half_of_data = (stats->data_bytes + stats->topic_bytes) / 2;
    const int64_t oldest = stats->long_oldest_revision;

    /* The cut of short history may be enough, unless it was small. */
    if (is_within(node, &node->short_cut, CUT_INTERVAL_MS) &&
        node->short_cut.history_bytes >= bytes / 4) {
        return false;
    }
    if (!node->replica_status.has_room) {
        /* The newest revision may be the deletion that is to make room. */
        cut->with_events = kv_machine_keeps_oldest_events(node->machine);
        return cut->revision != last->revision &&
               all_bytes >= kv_max_u64(least_cut_bytes(node), half_of_data);
    }
    if (is_within(node, last, CUT_INTERVAL_MS) &&
        (oldest < last->revision || bytes < last->history_bytes)) {
        return false;
    }
    cut->revision = oldest + (cut->revision - oldest) / 2;
    return cut->revision > oldest &&
           bytes >= kv_max_u64(TIGHT_HISTORY_TIMES * least_cut_bytes(node), half_of_data);
}

void kv_node_room_turn(struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Compact compact = KV__COMPACT__INIT;
    struct kv_machine_stats stats;
    struct kv_room_cut *cut;

    if (!status->needs_room) {
        return;
    }
    kv_machine_stats(node->machine, &stats);
    request.command_case = KV__REQUEST__COMMAND_COMPACT;
    request.compact = &compact;
    compact.revision = kv_machine_revision(node->machine);
    compact.short_only = cuts_short(node, &stats);
    if (!(compact.short_only || cuts_long(node, &stats, &compact)) ||
        !kv_node_propose_own(node, &request)) {
        return;
    }
    KV_REACHED("history-gives-way");
    cut = compact.short_only ? &node->short_cut : &node->long_cut;
    cut->revision = compact.revision;
    cut->at_ms = kv_node_now_ns(node) / 1000000;
    cut->history_bytes = compact.short_only
                             ? stats.short_history_bytes
                             : stats.history_bytes + stats.oldest_bytes - stats.short_history_bytes;
    KV_LOG(WARN,
           "node",
           "history_cut",
           "revision=%" PRId64 " class=%s bytes=%" PRIu64 " reason=\"%s %s\"",
           compact.revision,
           compact.short_only ? "short" : "long",
           cut->history_bytes,
           status->room != KV_ROOM_ENOUGH ? "the disk of this node is"
                                          : "the disks of too many other voters are",
           status->has_room ? "near the reserve" : "at the reserve");
}

/* ---------------------------------------------------------------- a view of the state */

struct node_view {
    struct kv_machine_view *view;
    struct kv_machine *machine; /* that it is of: another may be installed meanwhile */
};

/* A machine that another has taken the place of; freed on the snapshot worker, since that takes
 * long, as soon as no view of it is open. */
struct kv_retired_machine {
    struct kv_job job;
    struct kv_node *node;
    struct kv_machine *machine;
    size_t n_views;
    bool is_submitted;
    struct kv_retired_machine *next;
};

void *kv_node_snapshot_open(struct kv_node *node, bool without_history)
{
    struct node_view *view = malloc(sizeof *view);
    struct kv_replica_status status;

    if (!view || node->memory.has_no_state || node->memory.must_drop_state ||
        (without_history ? kv_machine_view_open_live : kv_machine_view_open)(node->machine,
                                                                             &view->view) != 0) {
        free(view);
        return NULL;
    }
    view->machine = node->machine;
    node->n_views++;
    /* Who installs it says what it has then. */
    kv_replica_status(node->replica, &status);
    kv_node_note_hash(node, status.applied_index, false);
    return view;
}

int64_t kv_node_saved_revision(const struct kv_node *node, uint64_t snapshots_taken)
{
    const int64_t revision = snapshots_taken == node->saved.next_number ? node->saved.next_revision
                                                                        : node->saved.revision;

    return revision > 0 ? revision : KV_REVISION_FIRST;
}

void *kv_node_snapshot_begin(void *arg)
{
    struct kv_node *node = arg;
    struct kv_replica_status status;

    /* Nothing is packed under a view, so snapshots without a gap would leave all records loose. */
    if (kv_node_packing_is_behind(node)) {
        /* unreached: the simulator's stores are too small, see test_sizes */
        return NULL;
    }
    kv_replica_status(node->replica, &status);
    node->saved.revision = kv_node_saved_revision(node, status.snapshots_taken);
    node->saved.next_revision = kv_machine_revision(node->machine);
    node->saved.next_number = status.snapshots_taken + 1;
    return kv_node_snapshot_open(node, false);
}

int kv_node_snapshot_read(void *snapshot, struct kv_buf *buf, size_t max_bytes)
{
    struct node_view *view = snapshot;

    return kv_machine_view_read(view->view, buf, max_bytes);
}

static void run_free(struct kv_job *job)
{
    struct kv_retired_machine *retired = (struct kv_retired_machine *)job;

    kv_machine_close(retired->machine);
    retired->machine = NULL;
    /* A load may be the next job, and cannot use what another thread's heap keeps. */
    if (kv_budget_limit() != 0) {
        kv_blocks_trim();
    }
}

static void free_done(struct kv_job *job)
{
    struct kv_retired_machine *retired = (struct kv_retired_machine *)job;
    struct kv_retired_machine **link = &retired->node->retired;

    while (*link != retired) {
        link = &(*link)->next; /* unreached: two former states are seldom left */
    }
    *link = retired->next;
    free(retired);
}

static void free_if_unseen(struct kv_node *node, struct kv_retired_machine *retired)
{
    if (retired->n_views > 0 || retired->is_submitted || node->dead) {
        return;
    }
    retired->is_submitted = true;
    retired->job.run = run_free;
    retired->job.done = free_done;
    node->env.snapshot_worker.ops->submit(node->env.snapshot_worker.worker, &retired->job);
}

void kv_node_view_closed(struct kv_node *node, const struct kv_machine *machine)
{
    if (machine == node->machine) {
        node->n_views--;
    }
    for (struct kv_retired_machine *retired = node->retired; retired; retired = retired->next) {
        if (retired->machine == machine) {
            retired->n_views--;
            free_if_unseen(node, retired);
            break;
        }
    }
}

void kv_node_snapshot_close(void *arg, void *snapshot)
{
    struct kv_node *node = arg;
    struct node_view *view = snapshot;

    kv_machine_view_close(view->machine, view->view);
    kv_node_view_closed(node, view->machine);
    free(view);
}

void kv_node_free_retired(struct kv_node *node)
{
    while (node->retired) {
        struct kv_retired_machine *retired = node->retired;

        node->retired = retired->next;
        kv_machine_close(retired->machine);
        free(retired);
    }
}

/* ---------------------------------------------------------------- a new state */

struct node_restore {
    struct kv_machine_loader *loader;
    struct kv_machine *machine; /* once it is whole */
    uint64_t charged_bytes;
    bool has_warned;
};

void *kv_node_restore_open(void)
{
    struct node_restore *restore = calloc(1, sizeof *restore);

    if (restore && kv_machine_loader_open(&restore->loader) != 0) {
        free(restore);
        restore = NULL;
    }
    return restore;
}

int kv_node_restore_feed(void *arg, struct kv_slice piece, struct kv_error *ret_error)
{
    struct node_restore *restore = arg;
    const int status = kv_machine_loader_feed(restore->loader, piece, ret_error);
    const uint64_t bytes = kv_machine_loader_bytes(restore->loader);

    kv_budget_charge(KV_BUDGET_LOADING, (int64_t)(bytes - restore->charged_bytes));
    restore->charged_bytes = bytes;
    kv_node_warn_of_size(bytes, &restore->has_warned);
    return status;
}

int kv_node_restore_finish(void *arg, struct kv_error *ret_error)
{
    struct node_restore *restore = arg;

    return kv_machine_loader_finish(restore->loader, &restore->machine, ret_error);
}

void kv_node_restore_close(void *arg)
{
    struct node_restore *restore = arg;

    if (restore) {
        kv_budget_charge(KV_BUDGET_LOADING, -(int64_t)restore->charged_bytes);
        kv_machine_loader_close(restore->loader);
        kv_machine_close(restore->machine);
        free(restore);
    }
}

static void retire(struct kv_node *node, struct kv_machine *machine)
{
    struct kv_retired_machine *retired;

    /* At start nothing has seen it, and no worker may be left with it if the start fails. */
    if (!node->replica) {
        kv_machine_close(machine);
        return;
    }
    retired = calloc(1, sizeof *retired);
    if (!retired) {
        /* One that a worker looks at stays until the process ends, which is now. */
        if (node->n_views == 0) {
            kv_machine_close(machine);
        }
        kv_node_die(node, KV_NO_MEMORY, "no memory to install a snapshot");
        return;
    }
    retired->node = node;
    retired->machine = machine;
    retired->n_views = node->n_views;
    retired->next = node->retired;
    node->retired = retired;
    node->n_views = 0;
    free_if_unseen(node, retired);
}

void kv_node_replace_machine(struct kv_node *node, struct kv_machine *machine)
{
    struct kv_machine *former = node->machine;

    kv_node_fail_waiting(node, "the state of this node was replaced while the pop waited");
    kv_watch_flush(node);
    kv_topic_flush(node);
    kv_subscriptions_restart(node);
    node->machine = machine;
    node->saved.next_revision = node->saved.revision = kv_machine_revision(machine);
    node->applying.index = 0;
    kv_machine_on_wake(node->machine, kv_node_woken, node);
    kv_machine_on_unkept_reply(node->machine, kv_node_take_unkept_reply, node);
    kv_machine_on_trial(node->machine, kv_node_note_trial, node);
    kv_node_observe_work(node);
    kv_machine_on_publish(node->machine, kv_topic_published, node);
    kv_machine_observe_scripts(node->machine, node->options.script_observer, 0);
    kv_topic_restarted(node);
    kv_channels_attach(node);
    retire(node, former);
}

void kv_node_restore_install(void *arg, void *restore_arg, uint64_t index)
{
    struct kv_node *node = arg;
    struct node_restore *restore = restore_arg;
    struct kv_error error;

    KV_ASSERT(restore->machine && kv_machine_applied_index(restore->machine) <= index);
    kv_node_replace_machine(node, restore->machine);
    kv_apply_mark_set(node->mark, index, KV_APPLY_DONE);
    node->memory.has_no_state = false;
    kv_node_shards_follow(node);
    restore->machine = NULL;
    kv_node_restore_close(restore);
    if (node->replica &&
        kv_node_check_active(node, kv_machine_version(node->machine), &error) != 0) {
        /* unreached: a newer release seldom leads before the cluster has its version */
        kv_node_die(node, error.status, error.message);
    }
    node->again = true;
    kv_node_note_hash(node, index, true);
}

/* ---------------------------------------------------------------- on request */

void kv_node_snapshot_done(
    void *arg, int status, uint64_t index, uint64_t size_bytes, const struct kv_error *error)
{
    struct kv_node *node = arg;
    struct kv_op *op;

    while ((op = node->lists[KV_OP_SNAPSHOT].first)) {
        if (status == 0) {
            Kv__Reply reply = KV__REPLY__INIT;
            Kv__SnapshotNowResult result = KV__SNAPSHOT_NOW_RESULT__INIT;

            result.index = index;
            result.bytes = size_bytes;
            reply.result_case = KV__REPLY__RESULT_SNAPSHOT_NOW;
            reply.snapshot_now = &result;
            reply.revision = kv_machine_revision(node->machine);
            kv_node_finish(node, op, &reply);
        } else if (status == KV_CLOSED) {
            /* No status of the protocol: that is this node's own affair. */
            kv_node_fail(node,
                         op,
                         KV_BUSY,
                         "no snapshot was taken: it was given up, since one is installed instead, "
                         "or since too much changed while it was written");
        } else {
            kv_node_fail(node,
                         op,
                         status,
                         "no snapshot was taken: %s%s",
                         error->message,
                         status == KV_NO_SPACE ? ": make room there, then take it again" : "");
        }
    }
}
