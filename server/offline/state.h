/* The state of a node that has stopped: its newest sound snapshot, and its log to the end. */
#ifndef KV_NODE_OFFLINE_STATE_H
#define KV_NODE_OFFLINE_STATE_H

#include "raft/members/members.h"
#include "raft/offline/restore.h"
#include "server/machine/machine.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/node/node.h"
#include "server/offline/left_out.h"

#include <stdio.h>

struct kv_stopped_node {
    uint64_t cluster_id;
    uint64_t node_id;
    struct kv_stopped_log log;
    struct kv_members members;  /* of the newest configuration */
    struct kv_machine *machine; /* NULL: only the log was read */
};

/* The directory is locked. Entries that no majority has confirmed count, too: some may have been
 * acknowledged. loads: makes the state, which takes as much memory as the node. KV_NOT_FOUND: it is
 * no data directory, or one without data; KV_CORRUPT, KV_UNSUPPORTED, KV_IO, KV_NO_MEMORY. */
int kv_stopped_node_read(const struct kv_disk *disk,
                         bool loads,
                         struct kv_stopped_node *ret_node,
                         struct kv_error *ret_error) KV_MUST_CHECK;

/* How the log is applied. Each may be NULL. */
struct kv_replay_options {
    struct kv_left_out *left_out; /* sees each command, also without `loads` */
    struct kv_apply_mark *mark;
};
/* The same as kv_stopped_node_read(), with options. */
int kv_stopped_node_replay(const struct kv_disk *disk,
                           bool loads,
                           struct kv_replay_options options,
                           struct kv_stopped_node *ret_node,
                           struct kv_error *ret_error) KV_MUST_CHECK;
void kv_stopped_node_free(struct kv_stopped_node *node);

/* Applies a command of the log, as a node does. until: no request runs once this revision is
 * reached; 0: all do. 1: it is reached. KV_UNSUPPORTED: it needs a newer kvd. */
int kv_state_apply(struct kv_machine *machine, uint64_t index, struct kv_slice data, int64_t until)
    KV_MUST_CHECK;

/* Prints a line about the shard of this state, after the prefix. Nothing without shards. */
void kv_state_print_shard(const struct kv_machine *machine, const char *prefix, FILE *out);

/* A state as kv_restore.next gives it; zero but for the view. */
struct kv_state_view {
    struct kv_machine_view *view;
    bool is_read;
};
int kv_state_view_next(void *view, struct kv_buf *raw, struct kv_error *ret_error) KV_MUST_CHECK;

#endif
