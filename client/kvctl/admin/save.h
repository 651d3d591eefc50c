/* Inside kvctl: backups that are saved, and what follows them. */
#ifndef KV_KVCTL_SAVE_H
#define KV_KVCTL_SAVE_H

#include "client/kvctl/cli/cli.h"

struct kvctl_saved {
    char path[4096];
    uint64_t bytes;
    uint64_t cluster_id;
    uint64_t index; /* of the log, that the state is of */
    uint64_t term;
    uint32_t crc; /* of its head */
};

/* Saves a backup as the argument of `snapshot save` says, and reports it. An enum kvctl_exit, said.
 */
int kvctl_save(struct kvctl *kvctl, const char *argument, struct kvctl_saved *ret_saved);
int kvctl_save_unreported(struct kvctl *kvctl, const char *argument, struct kvctl_saved *ret_saved);
/* Tells the cluster that a backup has all that was acknowledged at that time, in seconds since
 * 1970. A failure is a warning: the backup is as good without it. */
void kvctl_report_backup(struct kvctl *kvctl, int64_t time_s);
/* Tells the cluster that its standby has all that was acknowledged at that time. False: that has
 * failed, which a warning says unless is_quiet. */
bool kvctl_report_standby(struct kvctl *kvctl, int64_t time_s, bool is_quiet);
/* Warns and tells the cluster if the folder has backups of unrelated clusters. */
void kvctl_report_unrelated(struct kvctl *kvctl, const char *folder);
/* Makes the path of a new backup in the folder, of the present time. No file has it. */
void kvctl_name_backup(const char *folder, char *ret_path, size_t size);
/* Does --keep in the folder at `path`, where `saved` is new. Deletes only backups that this one
 * surely replaces, and warns of others. */
void kvctl_remove_backups(struct kvctl *kvctl, const char *path, const struct kvctl_saved *saved);
/* Makes the path of a backup that of its log. */
void kvctl_log_path(char *path);

/* --- shards/backup_set.c --- */
/* Runs `snapshot save DIR` for all shards. */
int kvctl_save_set(struct kvctl *kvctl);
/* Verifies and prints the sets of the folder. Returns 0 if it has none, 1 if the newest is whole,
 * or the status of its fault. */
int kvctl_list_sets(struct kvctl_out *out, const char *folder, struct kv_error *ret_error);

#endif
