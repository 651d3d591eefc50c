/* The state that snapshots are made of. The snapshots carry its bytes and do not know what they
 * mean. */
#ifndef KV_RAFT_SNAPSHOT_STATE_H
#define KV_RAFT_SNAPSHOT_STATE_H

#include "common/bytes.h"
#include "common/status.h"

/* How far a snapshot file is. */
struct kv_snapshot_progress {
    const char *phase; /* "written", "fetched" or "loaded"; NULL: there is no such work */
    uint64_t done_bytes;
    uint64_t total_bytes; /* an estimate while it is written */
};

struct kv_state_ops {
    /* Roughly what a snapshot of it takes. */
    uint64_t (*bytes)(void *arg);
    /* Roughly the CPU time that a start needs to load such a snapshot. */
    uint64_t (*load_ns)(void *arg);
    /* Whether most of the state is a cache that evicts. Its restart may take longer. */
    bool (*is_full_cache)(void *arg);
    /* Freezes a view of what is applied; NULL: not now. */
    void *(*snapshot_open)(void *arg);
    /* On the snapshot worker: appends the view's next bytes, about max_bytes, in pieces that may be
     * loaded one by one. 1: there are more, 0: those were the last, or a negative status. */
    int (*snapshot_read)(void *snapshot, struct kv_buf *buf, size_t max_bytes);
    void (*snapshot_close)(void *arg, void *snapshot);
    /* The snapshot that was asked for is done, or was given up. */
    void (*snapshot_done)(
        void *arg, int status, uint64_t index, uint64_t size_bytes, const struct kv_error *error);
    /* A state that is built from those pieces in order, on the snapshot worker or at start. NULL:
     * no memory. */
    void *(*restore_open)(void);
    int (*restore_feed)(void *restore, struct kv_slice piece, struct kv_error *ret_error);
    int (*restore_finish)(void *restore, struct kv_error *ret_error); /* all pieces were there */
    void (*restore_close)(void *restore);                             /* takes NULL */
    /* Tells whether such a state must not grow yet, because memory is being freed. May be NULL. */
    bool (*is_making_room)(void *arg);
};

#endif
