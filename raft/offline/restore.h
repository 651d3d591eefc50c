/* A data directory for a new cluster of one node, made of a state from elsewhere
 * (docs/internals/snapshots.md, "Restoring"). For programs that run beside a node, not within one:
 * everything is synchronous, on the calling thread.
 *
 * The log of the new cluster has one entry, which begins after a boundary. The state is its only
 * snapshot, at that boundary. */
#ifndef KV_RAFT_RESTORE_H
#define KV_RAFT_RESTORE_H

#include "common/bytes.h"
#include "common/status.h"
#include "raft/io/env.h"
#include "raft/wal/wal.h"

struct kv_restore {
    uint64_t cluster_id; /* of no other cluster */
    uint64_t node_id;
    uint64_t index; /* of the boundary */
    uint64_t term;
    uint64_t log_seed;           /* random, as in struct kv_wal_options */
    struct kv_slice first_entry; /* a command */
    uint64_t segment_bytes;      /* of the log; 0: default. For tests */
    /* The next block of the state replaces what is in the buffer, whose bound is
     * KV_SNAPSHOT_BLOCK_BYTES_MAX. 1: there was one, 0: there is no more, or a negative status. */
    int (*next)(void *arg, struct kv_buf *raw, struct kv_error *ret_error);
    void *arg;
};

/* Locks the directory. KV_IN_USE: another process has it; KV_EXISTS: it has files. What an
 * interrupted restore has left is removed first. */
int kv_restore_check(const struct kv_disk *disk, struct kv_error *ret_error) KV_MUST_CHECK;
/* After kv_restore_check(). Errors of next(), KV_IO, KV_NO_SPACE, KV_NO_MEMORY: the directory is
 * empty again. */
int kv_restore_write(const struct kv_disk *disk,
                     const struct kv_restore *restore,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* The log of a node that has stopped, and whose directory is locked. */
struct kv_stopped_log {
    uint64_t first_index;
    uint64_t last_index;
    uint64_t last_term; /* of the last entry; the boundary's, if there is none */
};
/* Visits all entries. As a start does, it removes a torn end. Errors of kv_wal_open and fn. */
int kv_restore_read_log(const struct kv_disk *disk,
                        uint64_t cluster_id,
                        uint64_t node_id,
                        kv_wal_visit_fn fn,
                        void *arg,
                        struct kv_stopped_log *ret_log,
                        struct kv_error *ret_error) KV_MUST_CHECK;

/* The highest member id that the cluster of an encoded configuration ever gave. KV_CORRUPT,
 * KV_NO_MEMORY. */
int kv_restore_last_member(struct kv_slice configuration, uint64_t *ret_id) KV_MUST_CHECK;

#endif
