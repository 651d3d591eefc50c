/* Tells the cluster of a backup: its nodes export the age, and an alert watches that. */
#include "client/kvctl/admin/save.h"

enum { REPORT_DEADLINE_MS = 5000 };

void kvctl_report_backup(struct kvctl *kvctl, int64_t time_s)
{
    const struct kv_call_options options = {.deadline_ms = REPORT_DEADLINE_MS};
    struct kv_client *client = kvctl->client;
    struct kv_error error;
    uint64_t previous;
    int status;

    if (kvctl->args.set[KVCTL_NO_REPORT]) {
        return;
    }
    if (!client && kvctl_open(kvctl, kvctl->endpoints, &client) != KVCTL_OK) {
        return;
    }
    status = kv_config_set(client, "last-backup", (uint64_t)time_s, &options, &previous, &error);
    /* Nodes of older releases export no age. */
    if (status < 0 && status != KV_UNSUPPORTED && status != KV_NOT_FOUND) {
        fprintf(kvctl->err,
                "kvctl %s: the backup is complete, but kvd_backup_age_seconds does not count it: "
                "%s\n",
                kvctl->args.command->name,
                error.message);
    }
    if (client != kvctl->client) {
        kv_client_close(client);
    }
}
