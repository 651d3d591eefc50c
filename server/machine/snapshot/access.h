/* Users, roles, quotas, protected prefixes and flushed ranges for a snapshot. */
#ifndef KV_MACHINE_SNAPSHOT_ACCESS_H
#define KV_MACHINE_SNAPSHOT_ACCESS_H

#include "common/bytes.h"

struct kv_machine;

/* Appends them as whole items (format.h). KV_NO_MEMORY. */
int kv_access_items(const struct kv_machine *machine, struct kv_buf *items) KV_MUST_CHECK;
int kv_flushed_items(const struct kv_machine *machine, struct kv_buf *items) KV_MUST_CHECK;
int kv_protected_items(const struct kv_machine *machine, struct kv_buf *items) KV_MUST_CHECK;

#endif
