/* The state of a shard in a snapshot. */
#ifndef KV_MACHINE_SNAPSHOT_SHARDS_H
#define KV_MACHINE_SNAPSHOT_SHARDS_H

#include "common/bytes.h"
#include "common/status.h"

struct kv_item;
struct kv_machine;
struct kv_machine_loader;

/* Appends it as a whole item (format.h), if the cluster has shards. KV_NO_MEMORY. */
int kv_shards_item(const struct kv_machine *machine, struct kv_buf *items) KV_MUST_CHECK;
/* Returns an owned table of that item among these whole ones. NULL: it is absent or malformed. */
const struct kv_shard_table *kv_shards_item_table(struct kv_slice items);
/* KV_CORRUPT. */
int kv_loader_shard(struct kv_machine_loader *loader,
                    const struct kv_item *item,
                    struct kv_error *ret_error) KV_MUST_CHECK;
int kv_loader_moves(struct kv_machine_loader *loader,
                    const struct kv_item *item,
                    struct kv_error *ret_error) KV_MUST_CHECK;

#endif
