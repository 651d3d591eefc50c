/* Of a data directory: LOCK and meta (cluster id, node id, format version; written once).
 * A second process, another node's or cluster's directory, or a newer format is refused by name. */
#ifndef KV_RAFT_META_H
#define KV_RAFT_META_H

#include "common/status.h"
#include "raft/io/env.h"

#define KV_FORMAT_VERSION 2u
/* Its cluster's id is the one of the options. */
#define KV_FORMAT_BEFORE_FOUNDING 1u
/* This file is there while a restore fills the directory. */
#define KV_META_RESTORING "restoring"
/* This empty file says that the directory began with a version that has the option open-to. */
#define KV_META_OPEN_TO "open-to-private"
/* This file says which entry a process applies (server/offline/deaths.h). */
#define KV_META_APPLYING "applying"
/* This empty file says that the node may have promised a leader lease (raft/leader_lease.h). */
#define KV_META_PROMISES "promises"

struct kv_meta {
    uint64_t cluster_id;
    uint64_t node_id;
    uint32_t format_version;
};

/* Locks the directory, reads its meta and checks it against the node that wants to start;
 * *ret_missing when there is none yet. The cluster's id is checked where it is that of the options
 * (KV_FORMAT_BEFORE_FOUNDING); else raft/members/identity.h does so. KV_IN_USE: another process has
 * it; KV_WRONG_NODE: of another node, cluster or newer format, or half restored; KV_CORRUPT; KV_IO.
 */
int kv_meta_open(const struct kv_disk *disk,
                 const struct kv_meta *expected,
                 struct kv_meta *ret_meta,
                 bool *ret_missing,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Only the lock. KV_IN_USE, KV_IO. */
int kv_meta_lock(const struct kv_disk *disk, struct kv_error *ret_error) KV_MUST_CHECK;
bool kv_meta_is_restoring(const struct kv_disk *disk);
/* Reads it alone, without the lock and whatever node it is of; *ret_missing when there is none. A
 * newer format has its version and ids in the same places. KV_CORRUPT; KV_IO. */
int kv_meta_read(const struct kv_disk *disk,
                 struct kv_meta *ret_meta,
                 bool *ret_missing,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Writes it, synced with the directory: once, when the log's first records are on disk. So a
 * directory with meta but without a log has lost its log. */
int kv_meta_write(const struct kv_disk *disk,
                  const struct kv_meta *meta,
                  struct kv_error *ret_error) KV_MUST_CHECK;
/* Replaces a small file, whole or not at all, synced with the directory. */
int kv_meta_write_file(const struct kv_disk *disk,
                       const char *name,
                       const uint8_t *data,
                       size_t size,
                       struct kv_error *ret_error) KV_MUST_CHECK;

#endif
