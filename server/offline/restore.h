/* `kvd restore FILE --data-dir DIR`: a new cluster of one node from a backup. */
#ifndef KV_NODE_OFFLINE_RESTORE_H
#define KV_NODE_OFFLINE_RESTORE_H

#include "server/offline/successor.h"

/* The arguments after "restore"; returns the exit code, as of kvd. */
int kv_restore_main(int argc, char *const *argv);

/* Gives what root has written to the owner of the directory. KV_IO. */
int kv_restore_hand_over(const char *directory, struct kv_error *ret_error) KV_MUST_CHECK;
/* How the node is started, and what its clients see. */
void kv_restore_tell(const struct kv_restore *restore, const char *directory);
/* Adds the step that this shard needs; nothing for 0. */
void kv_restore_tell_repair(uint32_t shard);

#endif
