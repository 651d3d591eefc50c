/* Inside kvctl: the commands on the cluster, its users, certificates and backups. */
#ifndef KV_KVCTL_ADMIN_H
#define KV_KVCTL_ADMIN_H

#include "client/kvctl/cli/cli.h"
#include "common/text/spelling.h"

extern const struct kvctl_group kvctl_auth_group;
extern const struct kvctl_group kvctl_cert_group;
extern const struct kvctl_group kvctl_quota_group;
extern const struct kvctl_group kvctl_role_group;
extern const struct kvctl_group kvctl_shard_group;
extern const struct kvctl_group kvctl_user_group;

/* --- apply/commands_apply.c --- */
int kvctl_run_apply(struct kvctl *kvctl);

/* --- commands_cluster.c --- */
/* Prints the node's warnings about the size of the store and its limit, or nothing on a failure. */
void kvctl_warn_of_data_limit(struct kvctl *kvctl, struct kv_client *client, const char *who);
int kvctl_run_status(struct kvctl *kvctl);
int kvctl_run_health(struct kvctl *kvctl);
int kvctl_run_member_list(struct kvctl *kvctl);
int kvctl_run_snapshot_take(struct kvctl *kvctl);
int kvctl_run_leader_transfer(struct kvctl *kvctl);

/* --- commands_member.c --- */
int kvctl_run_member_remove(struct kvctl *kvctl);
int kvctl_run_member_promote(struct kvctl *kvctl);
int kvctl_run_member_update(struct kvctl *kvctl);

/* --- commands_settings.c --- */
struct kvctl_setting {
    struct kv_config_entry entry; /* borrows from the reply */
    Kv__Reply *reply;             /* owned */
};
/* Reads any setting, also an unlisted one. A command that writes reads linearizably. KV_NOT_FOUND
 * or KV_UNSUPPORTED: the active machine version lacks the setting. */
int kvctl_read_setting(struct kvctl *kvctl,
                       const char *name,
                       struct kvctl_setting *ret_setting,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns a value as `config set` takes it: its name, or else its number in ret_text. */
const char *
kvctl_setting_text(const char *unit, uint64_t value, char ret_text[KV_AMOUNT_TEXT_BYTES]);
/* Reads a name of a value, an amount with the setting's unit, or a bare number. */
bool kvctl_parse_setting(const char *text, const char *unit, uint64_t *ret_value);
/* Returns the words for a message about what that function takes. They may be in ret_text. */
enum { KVCTL_FORMS_BYTES = 256 };
const char *kvctl_setting_forms(const char *unit, char ret_text[KVCTL_FORMS_BYTES]);
/* ConfigList leaves these out, because scripts rely on its released lines. NULL ends the list. */
extern const char *const kvctl_unlisted_settings[];
int kvctl_run_config_list(struct kvctl *kvctl);
int kvctl_run_config_get(struct kvctl *kvctl);
int kvctl_run_config_set(struct kvctl *kvctl);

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
