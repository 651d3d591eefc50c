/* A backup: the file of a snapshot, wherever it lies. For the commands of kvd that run beside a
 * node; synchronous, on the calling thread. */
#ifndef KV_NODE_OFFLINE_BACKUP_H
#define KV_NODE_OFFLINE_BACKUP_H

#include "raft/snapshot/file.h"
#include "server/machine/machine.h"

struct kv_backup;
struct kv_restore_origin;
struct kv_shard_table;

/* Checks the head. KV_NOT_FOUND; KV_CORRUPT; KV_WRONG_NODE: of a newer format; KV_WRONG_TYPE:
 * packed, or of another program; KV_IO. */
int kv_backup_open(const char *path,
                   struct kv_backup **ret_backup,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes NULL. */
void kv_backup_close(struct kv_backup *backup);
/* Borrowed from the backup. */
const struct kv_snapshot_meta *kv_backup_meta(const struct kv_backup *backup);
/* Reads what the head and the first block say of the cluster. kv_backup_next() still gives that
 * block. KV_CORRUPT, KV_IO, KV_NO_MEMORY. */
int kv_backup_read_origin(const struct kv_backup *backup,
                          struct kv_restore_origin *ret_origin,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes a struct kv_backup; as kv_restore.next. The first block is also loaded: KV_UNSUPPORTED, a
 * newer kvd has made it. What was read before an error is void. */
int kv_backup_next(void *backup, struct kv_buf *raw, struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns kv_shards_item_table() of the blocks that were read. Borrowed from the backup. */
const struct kv_shard_table *kv_backup_shard_table(const struct kv_backup *backup);
/* Returns the number of keys, once all blocks were read. */
uint64_t kv_backup_keys(const struct kv_backup *backup);
/* Makes the state of all blocks. The loader compares its totals and its hash with what the file
 * says of them. KV_CORRUPT, KV_UNSUPPORTED, KV_NO_MEMORY. */
int kv_backup_load(struct kv_backup *backup,
                   struct kv_machine **ret_machine,
                   struct kv_error *ret_error) KV_MUST_CHECK;

/* The exit code of `kvd` for a status (docs/operations/configuration.md). */
int kv_offline_exit_code(int status);
/* The value of "--NAME VALUE" or "--NAME=VALUE" at argv[*i], which moves on; NULL: another word. */
const char *kv_offline_option(int argc, char *const *argv, int *i, const char *name);

#endif
