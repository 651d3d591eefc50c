/* The file shard-map holds the last table of slots that the node has applied. A starting node
 * applies its log only when it hears of a leader, and its snapshot may be older than any move. So
 * its ports show the table of this file until it has caught up. Core thread. */
#ifndef KV_SHARD_FILE_H
#define KV_SHARD_FILE_H

#include "raft/io/env.h"
#include "server/net/server.h"

struct kv_shard_file {
    /* Set by the caller, and borrowed. The other fields begin as zero. */
    struct kv_disk disk;
    struct kv_worker worker;
    struct kv_server *server;

    const struct kv_shard_table *table; /* last read or written; one reference; NULL: no file */
    struct kv_job job;
    bool is_writing;
    struct kv_buf content; /* empty: the job deletes the file */
    struct kv_error error; /* of the job */
    bool has_failed;       /* the job before */
};

/* Tells what the options and the file say before the node has read its state. Any thread. */
bool kv_shards_may_be_on(const struct kv_config *config);
/* Reads the file before the ports serve. Ignores one that is corrupt or of another cluster. */
void kv_shard_file_start(struct kv_shard_file *file, struct kv_node *node);
/* Follows each turn once the node has caught up. A failed write is only logged. */
void kv_shard_file_turn(struct kv_shard_file *file, struct kv_node *node);
/* Requires that the worker has stopped. */
void kv_shard_file_deinit(struct kv_shard_file *file);

#endif
