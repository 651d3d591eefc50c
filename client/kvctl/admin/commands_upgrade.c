/* The cluster's machine version, after an upgrade of all its nodes. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/members.h"
#include "common/limits.h"
#include "common/math/min_max.h"

#include <inttypes.h>
#include <string.h>

/* A key: members of every version keep it alike, whoever leads. */
static int hold_by_key(struct kvctl *kvctl, bool hold, struct kv_error *ret_error)
{
    const struct kv_put_options put = {.call = kvctl_call_options(kvctl)};
    const struct kv_bytes key = kv_bytes_str(KV_UPGRADE_HOLD_KEY);
    const struct kv_bytes value = kv_bytes_str("kvctl cluster upgrade --hold");

    return hold ? kv_put(kvctl->client, key, value, &put, NULL, ret_error)
                : kv_delete(kvctl->client, &key, 1, &put.call, NULL, ret_error);
}

/* Only one shard can have the key. */
static int hold_by_setting(struct kvctl *kvctl, bool hold, struct kv_error *ret_error)
{
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;

    set.name = (char *)KVCTL_HOLD_SETTING;
    set.value = hold;
    return kvctl_send(kvctl, KVCTL_REQUEST(CONFIG_SET, config_set, &set), NULL, ret_error);
}

static int change_hold(struct kvctl *kvctl, bool hold, struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Reply *reply = NULL;
    uint64_t was_set = 0;
    int status = kvctl_ask_shard(kvctl->client, &options, &reply, ret_error);
    const bool is_shard = reply && reply->shard_get->mode != KV__SHARD_MODE__SHARDS_OFF;

    kv_reply_free(reply);
    if (status == KV_UNSUPPORTED || (status == 0 && hold && !is_shard)) {
        return hold_by_key(kvctl, hold, ret_error);
    }
    /* The mode may have changed since the hold, so --resume ends both kinds. */
    if (status == 0 && !is_shard) {
        status = kv_config_get(kvctl->client, KVCTL_HOLD_SETTING, &options, &was_set, ret_error);
    }
    if (status == 0 && (is_shard || was_set)) {
        status = hold_by_setting(kvctl, hold, ret_error);
    }
    status = status || hold ? status : hold_by_key(kvctl, false, ret_error);
    return status == KV_MOVED ? 0 : status;
}

static int set_hold(struct kvctl *kvctl, bool hold)
{
    struct kv_error error;

    if (change_hold(kvctl, hold, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (kvctl->args.format == KVCTL_JSON) {
        struct kvctl_out out = kvctl_out_of(kvctl);

        kvctl_out_begin(&out, NULL);
        kvctl_out_bool(&out, "held", hold);
        kvctl_out_end(&out);
    } else {
        fputs(hold ? "held: the cluster does not go on to a newer machine version by itself\n"
                   : "not held: the cluster goes on to a newer machine version by itself\n",
              kvctl->out);
    }
    return KVCTL_OK;
}

static void print_result(struct kvctl *kvctl, const Kv__ClusterUpgradeResult *result)
{
    if (kvctl->args.format != KVCTL_TEXT) {
        struct kvctl_out out = kvctl_out_of(kvctl);

        kvctl_out_begin(&out, NULL);
        kvctl_out_show(&out, KVCTL_IN_JSON);
        kvctl_out_u64(&out, "previous_version", result->previous_version);
        kvctl_out_show(&out, KVCTL_ALWAYS);
        kvctl_out_u64(&out, "machine_version", result->machine_version);
        kvctl_out_end(&out);
    } else if (result->previous_version == result->machine_version) {
        fprintf(kvctl->out,
                "nothing to do: the cluster is at machine version %" PRIu64
                ", the newest that its nodes know\n",
                result->machine_version);
    } else {
        fprintf(kvctl->out,
                "the cluster is at machine version %" PRIu64 ", it was at %" PRIu64 "\n",
                result->machine_version,
                result->previous_version);
    }
}

static bool is_named(const struct kv_config_entry *entry, const char *name)
{
    return strcmp(entry->name, name) == 0;
}

/* Returns a setting's number in a new cluster with the same data limit. */
static uint64_t new_value(const struct kv_config_list *list, const struct kv_config_entry *entry)
{
    if (is_named(entry, "data-limit") || is_named(entry, "epoch") ||
        is_named(entry, "last-backup") || strcmp(entry->unit, "text") == 0) {
        return entry->value; /* it has no fixed default */
    }
    for (size_t i = 0; is_named(entry, "history-bytes") && i < list->n_entries; i++) {
        if (is_named(&list->entries[i], "data-limit")) {
            const uint64_t share = list->entries[i].value / KV_HISTORY_DATA_SHARE;

            return kv_min_u64(kv_max_u64(share, entry->default_value), entry->max);
        }
    }
    return entry->default_value;
}

/* *heading is printed first, and is then empty. */
static void print_difference(struct kvctl *kvctl,
                             const struct kv_config_entry *entry,
                             uint64_t value,
                             const char **heading)
{
    char now[KV_AMOUNT_TEXT_BYTES], new[KV_AMOUNT_TEXT_BYTES];

    fprintf(kvctl->err,
            "%s  %-16s %s %s; new: %s\n",
            *heading,
            entry->name,
            kvctl_setting_text(entry->unit, entry->value, now),
            entry->unit,
            kvctl_setting_text(entry->unit, value, new));
    *heading = "";
}

/* An upgrade keeps all settings, so the cluster may refuse what a new one accepts. */
static void print_differing_settings(struct kvctl *kvctl)
{
    static const char *const unlisted[] = {"short-history", "stream-eviction"};
    const struct kv_call_options options = kvctl_call_options(kvctl);
    const char *heading = "kvctl cluster upgrade: these settings differ from a new cluster's; "
                          "`kvctl config set NAME VALUE` changes one:\n";
    struct kv_config_list list;
    struct kv_error error;

    fflush(kvctl->out);
    if (kv_config_list(kvctl->client, &options, &list, &error) < 0) {
        fprintf(kvctl->err, "kvctl cluster upgrade: cannot list the settings: %s\n", error.message);
        return;
    }
    for (size_t i = 0; i < list.n_entries; i++) {
        const struct kv_config_entry *entry = &list.entries[i];
        const uint64_t value = new_value(&list, entry);

        if (entry->value != value) {
            print_difference(kvctl, entry, value, &heading);
        } else if (is_named(entry, "cache-prefix") && entry->text.size == 0) {
            fprintf(kvctl->err,
                    "%s  %-16s empty; new: memcached/, if it serves Memcached\n",
                    heading,
                    entry->name);
            heading = "";
        }
    }
    kv_config_list_free(&list);
    for (size_t i = 0; i < sizeof unlisted / sizeof unlisted[0]; i++) {
        struct kvctl_setting setting;

        if (kvctl_read_setting(kvctl, unlisted[i], &setting, &error) == 0) {
            if (setting.entry.value == 0) {
                print_difference(kvctl, &setting.entry, setting.entry.default_value, &heading);
            }
            kv_reply_free(setting.reply);
        }
    }
}

static int upgrade(struct kvctl *kvctl, const Kv__Request *request)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_error error;
    Kv__Reply *reply;
    int status = kv_call(kvctl->client, request, &options, &reply, &error);

    if (status == 0 && reply->result_case != KV__REPLY__RESULT_CLUSTER_UPGRADE &&
        reply->result_case != KV__REPLY__RESULT_UPGRADE_WITHOUT) {
        status = kv_error_set(&error, KV_INTERNAL, "the reply of the server has no result");
    }
    if (status == KV_UNSUPPORTED) {
        status = kv_error_set(&error,
                              KV_CONDITION_FAILED,
                              "a node runs an older kvd than this kvctl: upgrade all nodes first "
                              "(kvctl status shows their versions)");
    }
    if (status < 0) {
        kv_reply_free(reply);
        return kvctl_fail(kvctl, &error);
    }
    print_result(kvctl,
                 reply->result_case == KV__REPLY__RESULT_UPGRADE_WITHOUT ? reply->upgrade_without
                                                                         : reply->cluster_upgrade);
    kv_reply_free(reply);
    print_differing_settings(kvctl);
    return KVCTL_OK;
}

static int upgrade_all(struct kvctl *kvctl)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ClusterUpgrade command = KV__CLUSTER_UPGRADE__INIT;

    request.command_case = KV__REQUEST__COMMAND_CLUSTER_UPGRADE;
    request.cluster_upgrade = &command;
    return upgrade(kvctl, &request);
}

static int upgrade_without(struct kvctl *kvctl, const char *nodes)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__UpgradeWithout command = KV__UPGRADE_WITHOUT__INIT;
    uint64_t ids[KV_MEMBERS_MAX];

    command.n_node_ids = kvctl_parse_nodes(nodes, ids);
    command.node_ids = ids;
    if (command.n_node_ids == 0) {
        return kvctl_usage(kvctl,
                           "cluster upgrade: --without takes the ids of lost nodes, such as 3 or "
                           "3,4, not \"%.100s\"",
                           nodes);
    }
    request.command_case = KV__REQUEST__COMMAND_UPGRADE_WITHOUT;
    request.upgrade_without = &command;
    return upgrade(kvctl, &request);
}

int kvctl_run_cluster_upgrade(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;

    if (args->set[KVCTL_HOLD] + args->set[KVCTL_RESUME] + args->set[KVCTL_WITHOUT] > 1) {
        return kvctl_usage(kvctl, "cluster upgrade takes one of --hold, --resume and --without");
    }
    if (args->set[KVCTL_HOLD] || args->set[KVCTL_RESUME]) {
        return set_hold(kvctl, args->set[KVCTL_HOLD]);
    }
    return args->set[KVCTL_WITHOUT] ? upgrade_without(kvctl, args->strings[KVCTL_WITHOUT])
                                    : upgrade_all(kvctl);
}
