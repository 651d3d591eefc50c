/* The bytes of a snapshot file, made in memory while they are read. A node whose data directory is
 * gone makes its backups this way. Synchronous, on any one thread at a time. */
#ifndef KV_RAFT_SNAPSHOT_STREAM_H
#define KV_RAFT_SNAPSHOT_STREAM_H

#include "raft/snapshot/file.h"

struct kv_snapshot_stream;

/* `read` is kv_state_ops.snapshot_read. Borrows the view until the close, and copies the meta.
 * KV_NO_MEMORY. */
int kv_snapshot_stream_open(const struct kv_snapshot_meta *meta,
                            int (*read)(void *view, struct kv_buf *buf, size_t max_bytes),
                            void *view,
                            struct kv_snapshot_stream **ret_stream,
                            struct kv_error *ret_error) KV_MUST_CHECK;
/* Appends the next KV_SNAPSHOT_PIECE_BYTES, fewer at the end and none after it. KV_NO_MEMORY. */
int kv_snapshot_stream_read(struct kv_snapshot_stream *stream,
                            struct kv_buf *piece,
                            struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes NULL. */
void kv_snapshot_stream_close(struct kv_snapshot_stream *stream);

#endif
