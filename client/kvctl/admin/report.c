/* Tells the cluster of its backups and its standby: its nodes export the ages, and alerts watch
 * these. */
#include "client/kvctl/admin/save.h"
#include "server/backups/lineages.h"

#include <time.h>

enum { REPORT_DEADLINE_MS = 5000 };

static int
report(struct kvctl *kvctl, const char *setting, int64_t time_s, struct kv_error *ret_error)
{
    const struct kv_call_options options = {.deadline_ms = REPORT_DEADLINE_MS};
    struct kv_client *client = kvctl->client;
    uint64_t previous;
    int status;

    if (!client && kvctl_open(kvctl, kvctl->endpoints, &client) != KVCTL_OK) {
        return 0; /* it has said why */
    }
    status = kv_config_set(client, setting, (uint64_t)time_s, &options, &previous, ret_error);
    if (client != kvctl->client) {
        kv_client_close(client);
    }
    return status;
}

/* Nodes of older releases lack the setting, and export no age. */
static bool is_failure(int status)
{
    return status < 0 && status != KV_UNSUPPORTED && status != KV_NOT_FOUND;
}

void kvctl_report_backup(struct kvctl *kvctl, int64_t time_s)
{
    struct kv_error error;

    if (!kvctl->args.set[KVCTL_NO_REPORT] &&
        is_failure(report(kvctl, "last-backup", time_s, &error))) {
        fprintf(kvctl->err,
                "kvctl %s: the backup is complete, but kvd_backup_age_seconds does not count it: "
                "%s\n",
                kvctl->args.command->name,
                error.message);
    }
}

bool kvctl_report_standby(struct kvctl *kvctl, int64_t time_s, bool is_quiet)
{
    struct kv_error error;
    const int status = report(kvctl, "last-standby", time_s, &error);

    if (status < 0 && !is_quiet) {
        fprintf(kvctl->err,
                "kvctl %s: the copy goes on, but kvd_standby_lag_seconds does not count it: %s\n",
                kvctl->args.command->name,
                is_failure(status) ? error.message : "the cluster needs release 0.13.0");
    }
    return status >= 0;
}

void kvctl_report_unrelated(struct kvctl *kvctl, const char *folder)
{
    const char *command = kvctl->args.command->name;
    struct kv_lineages lineages = {.n = 0};
    struct kv_error error;

    if (kv_lineages_read(folder, &lineages, &error) == 0 && lineages.n > 1) {
        fprintf(kvctl->err,
                "kvctl %s: warning: %s has backups of unrelated clusters. If this cluster has lost "
                "its data, restore the other one. Else move the other one's backups away:\n",
                command,
                folder);
        kv_lineages_count(&lineages);
        kv_lineages_print(&lineages, kvctl->err);
        if (!kvctl->args.set[KVCTL_SERIALIZABLE] &&
            is_failure(report(kvctl, "last-unrelated-backup", time(NULL), &error))) {
            fprintf(kvctl->err, "kvctl %s: no alert tells of that: %s\n", command, error.message);
        }
    }
    kv_lineages_deinit(&lineages);
}
