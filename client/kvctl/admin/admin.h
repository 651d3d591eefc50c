/* Inside kvctl: the commands on the cluster, its users, certificates and backups. */
#ifndef KV_KVCTL_ADMIN_H
#define KV_KVCTL_ADMIN_H

#include "client/kvctl/cli/cli.h"

extern const struct kvctl_group kvctl_auth_group;
extern const struct kvctl_group kvctl_cert_group;
extern const struct kvctl_group kvctl_quota_group;
extern const struct kvctl_group kvctl_role_group;
extern const struct kvctl_group kvctl_shard_group;
extern const struct kvctl_group kvctl_user_group;

/* --- commands_cluster.c --- */
int kvctl_run_config_list(struct kvctl *kvctl);
int kvctl_run_config_get(struct kvctl *kvctl);
int kvctl_run_config_set(struct kvctl *kvctl);
int kvctl_run_status(struct kvctl *kvctl);
int kvctl_run_health(struct kvctl *kvctl);
int kvctl_run_member_list(struct kvctl *kvctl);
int kvctl_run_snapshot_take(struct kvctl *kvctl);
int kvctl_run_leader_transfer(struct kvctl *kvctl);

/* --- commands_member.c --- */
int kvctl_run_member_remove(struct kvctl *kvctl);
int kvctl_run_member_promote(struct kvctl *kvctl);
int kvctl_run_member_update(struct kvctl *kvctl);

/* --- commands_upgrade.c --- */
#define KVCTL_HOLD_SETTING "upgrade-hold" /* ConfigList leaves it out */
int kvctl_run_cluster_upgrade(struct kvctl *kvctl);

/* --- follow_log.c --- */
int kvctl_run_snapshot_follow(struct kvctl *kvctl);

/* --- member_wait.c --- */
int kvctl_run_member_wait(struct kvctl *kvctl);

/* --- restart.c --- */
int kvctl_run_cluster_restart(struct kvctl *kvctl);

/* --- save.c --- */
int kvctl_run_snapshot_save(struct kvctl *kvctl);

/* --- status_screen.c --- */
void kvctl_show_status(FILE *out, const char *endpoint, const Kv__StatusResult *status);

/* --- top.c --- */
int kvctl_run_top(struct kvctl *kvctl);

/* --- snapshot_list.c --- */
int kvctl_run_snapshot_list(struct kvctl *kvctl);

#endif
