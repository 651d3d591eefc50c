/* The default of open-to. It is `private` for a data directory that began with a version that has
 * the option. An empty file marks such a directory; older versions ignore that file. */
#ifndef KV_NODE_CONFIG_OPEN_TO_H
#define KV_NODE_CONFIG_OPEN_TO_H

#include "common/status.h"
#include "raft/io/env.h"

enum kv_data_age {
    KV_DATA_NONE,   /* no node has stored anything */
    KV_DATA_MARKED, /* it has the mark */
    KV_DATA_OLDER,  /* it has data, and no mark */
};

/* Looks at the directory. What cannot be read counts as absent: the node's start reports that. */
enum kv_data_age kv_open_to_data_age(const struct kv_disk *disk);
/* Writes the mark, synced. KV_IO. */
int kv_open_to_mark(const struct kv_disk *disk, struct kv_error *ret_error) KV_MUST_CHECK;

#endif
