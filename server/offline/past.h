/* A folder of backups: the state at a time or revision. */
#ifndef KV_NODE_OFFLINE_PAST_H
#define KV_NODE_OFFLINE_PAST_H

#include "server/offline/choice.h"
#include "server/offline/restore.h"
#include "server/offline/state.h"

/* Builds the state of the backup that kv_folder_choose() finds, and applies its log up to the
 * moment. Says on standard output what was reached. Warnings go to standard error, and so does the
 * content of the folder after a refusal. Errors of kv_folder_choose, kv_lineages_check and
 * kv_backup_load. */
int kv_past_load(const char *directory,
                 const struct kv_restore_choice *choice,
                 const struct kv_moment *moment,
                 struct kv_machine **ret_machine,
                 struct kv_restore_origin *ret_origin,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Builds the state at the end of one backup's log, to count its keys. Errors of kv_backup_load. */
int kv_past_count_keys(const char *directory, const char *name, uint64_t *ret_keys) KV_MUST_CHECK;

#endif
