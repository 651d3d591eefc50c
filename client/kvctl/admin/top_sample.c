/* What each node says of itself, and what has changed since the last look. */
#include "client/kvctl/admin/top.h"
#include "client/kvctl/cli/login.h"

#include <stdlib.h>
#include <string.h>

/* A node that is not there is not to hold up the others. The first look also waits for handshakes
 * and logins. */
enum { STATUS_DEADLINE_MS = 500, LOGIN_DEADLINE_MS = 3000 };

/* ---------------------------------------------------------------- nodes */

static int
open_client(const struct kvctl *kvctl, struct kvctl_top_node *node, struct kv_error *ret_error)
{
    struct kv_client_options options = kvctl_client_options(kvctl, node->address);

    options.name = "kvctl top";
    options.shard = 0;
    options.direct = true;
    return kv_client_open(&options, &node->client, ret_error);
}

static int
add_node(struct kvctl *kvctl, struct kvctl_top_sample *sample, const char *address, size_t size)
{
    struct kvctl_top_node *node = &sample->nodes[sample->n_nodes];
    struct kv_error error;

    if (sample->n_nodes == KVCTL_TOP_NODES_MAX || size == 0 || size >= sizeof node->address) {
        return KVCTL_OK;
    }
    memcpy(node->address, address, size);
    node->address[size] = '\0';
    node->requests_per_s = -1;
    if (open_client(kvctl, node, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    sample->n_nodes++;
    return KVCTL_OK;
}

static int add_endpoints(struct kvctl *kvctl, struct kvctl_top_sample *sample)
{
    const char *p = kvctl->endpoints;
    int code = KVCTL_OK;

    while (*p && code == KVCTL_OK) {
        size_t size = strcspn(p, ",");

        code = add_node(kvctl, sample, p, size);
        p += size + (p[size] == ',');
    }
    return code;
}

int kvctl_top_open(struct kvctl *kvctl, struct kvctl_top_sample *sample)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_member_list list;
    struct kv_error error;
    int code = KVCTL_OK;

    memset(sample, 0, sizeof *sample);
    sample->kvctl = kvctl;
    sample->changes_per_s = -1;
    sample->entries_per_s = -1;
    if (kv_member_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (kvctl->login->local_dir) {
        kv_member_list_free(&list);
        return add_node(kvctl, sample, "--local", strlen("--local"));
    }
    for (size_t i = 0; i < list.n_members && code == KVCTL_OK; i++) {
        const char *address = list.members[i].client_address;

        code = add_node(kvctl, sample, address, strlen(address));
    }
    /* Members that were never heard of have no address. */
    if (code == KVCTL_OK && sample->n_nodes < list.n_members) {
        kvctl_top_close(sample);
        code = add_endpoints(kvctl, sample);
    }
    kv_member_list_free(&list);
    return code;
}

void kvctl_top_close(struct kvctl_top_sample *sample)
{
    for (size_t i = 0; i < sample->n_nodes; i++) {
        kv_client_close(sample->nodes[i].client);
        kv_node_info_free(&sample->nodes[i].info);
        kv_node_info_free(&sample->nodes[i].before);
        kv_reply_free(sample->nodes[i].usage);
        kv_reply_free(sample->nodes[i].usage_before);
        sample->nodes[i] = (struct kvctl_top_node){0};
    }
    sample->n_nodes = 0;
    kvctl_top_shards_close(&sample->shards);
}

/* ---------------------------------------------------------------- latencies */

/* The bound of the class in which the n-th of the counts is. */
static uint64_t bound_of(const struct kv_node_info *info, const uint64_t *counts, uint64_t n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < info->n_latencies; i++) {
        sum += counts[i];
        if (sum >= n) {
            return info->latency_bounds_us[i];
        }
    }
    return UINT64_MAX;
}

static struct kvctl_top_latency latency_between(const struct kv_node_info *before,
                                                const struct kv_node_info *now)
{
    uint64_t counts[64] = {0};
    struct kvctl_top_latency latency = {0};
    bool comparable = before->n_latencies == now->n_latencies && now->n_latencies < 64 &&
                      now->uptime_ms >= before->uptime_ms;

    for (size_t i = 0; comparable && now->n_latencies > 0 && i <= now->n_latencies; i++) {
        counts[i] = now->latency_counts[i] - before->latency_counts[i];
        latency.count += counts[i];
    }
    if (latency.count > 0) {
        latency.median_us = bound_of(now, counts, (latency.count + 1) / 2);
        latency.p99_us = bound_of(now, counts, (latency.count * 99 + 99) / 100);
    }
    return latency;
}

/* ---------------------------------------------------------------- looks */

/* A client whose node ends turns to the leader, and stays there. The next look is at the address
 * again. */
static bool is_another_node(const struct kvctl *kvctl,
                            struct kvctl_top_node *node,
                            const struct kv_node_info *info)
{
    struct kv_error error;

    if (node->node_id == 0 || node->node_id == info->node_id) {
        node->node_id = info->node_id;
        return false;
    }
    kv_client_close(node->client);
    node->client = NULL;
    node->node_id = 0;
    if (open_client(kvctl, node, &error) < 0) {
        snprintf(node->error, sizeof node->error, "%.150s", error.message);
    } else {
        snprintf(node->error, sizeof node->error, "it has ended");
    }
    return true;
}

static void look_at(const struct kvctl *kvctl,
                    struct kvctl_top_node *node,
                    const struct kv_call_options *options,
                    double seconds)
{
    struct kv_node_info info;
    struct kv_error error;

    node->answers = node->has_lag = false;
    node->requests_per_s = -1;
    node->latency = (struct kvctl_top_latency){0};
    if (!node->client && open_client(kvctl, node, &error) < 0) {
        return;
    }
    if (kv_status(node->client, options, &info, &error) < 0) {
        snprintf(node->error, sizeof node->error, "%.150s", error.message);
        return;
    }
    if (is_another_node(kvctl, node, &info)) {
        kv_node_info_free(&info);
        return;
    }
    node->answers = true;
    kv_node_info_free(&node->before);
    node->before = node->info;
    node->info = info;
    if (node->before.memory && seconds > 0 && info.uptime_ms >= node->before.uptime_ms) {
        node->requests_per_s = (double)(info.requests - node->before.requests) / seconds;
        node->latency = latency_between(&node->before, &info);
    }
}

static void note_lags(struct kvctl_top_sample *sample, const Kv__MemberListResult *list)
{
    uint64_t stored = 0;

    /* Only a leader knows these indexes: a node that has just lost the lead answers with zeros. */
    for (size_t i = 0; i < list->n_members; i++) {
        stored = list->members[i]->leader ? list->members[i]->match_index : stored;
    }
    for (size_t i = 0; i < list->n_members && stored > 0; i++) {
        const Kv__Member *member = list->members[i];

        for (size_t k = 0; k < sample->n_nodes; k++) {
            if (sample->nodes[k].node_id == member->node_id ||
                strcmp(sample->nodes[k].address, member->client_address) == 0) {
                sample->nodes[k].has_lag = true;
                sample->nodes[k].lag =
                    stored > member->match_index ? stored - member->match_index : 0;
            }
        }
    }
}

static void ask_lags(struct kvctl_top_sample *sample, const struct kv_call_options *options)
{
    Kv__MemberList command = KV__MEMBER_LIST__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_MEMBER_LIST;
    request.member_list = &command;
    for (size_t i = 0; i < sample->n_nodes; i++) {
        const struct kvctl_top_node *node = &sample->nodes[i];
        Kv__Reply *reply = NULL;

        if (node->answers && node->info.node_id == node->info.leader_id &&
            kvctl_ask(node->client, &request, options, &reply, NULL) == 0 && reply->member_list) {
            note_lags(sample, reply->member_list);
        }
        kv_reply_free(reply);
    }
}

const struct kv_node_info *kvctl_top_newest(const struct kvctl_top_sample *sample)
{
    const struct kv_node_info *newest = NULL;

    for (size_t i = 0; i < sample->n_nodes; i++) {
        const struct kvctl_top_node *node = &sample->nodes[i];

        if (node->answers && (!newest || node->info.revision > newest->revision)) {
            newest = &node->info;
        }
    }
    return newest;
}

const struct Kv__StatusResult *kvctl_top_status(const struct kvctl_top_node *node)
{
    return ((const Kv__Reply *)node->info.memory)->status;
}

const struct kvctl_top_node *kvctl_top_slowest(const struct kvctl_top_sample *sample)
{
    const struct kvctl_top_node *slowest = NULL;
    uint64_t us = 0;

    for (size_t i = 0; i < sample->n_nodes; i++) {
        const struct kvctl_top_node *node = &sample->nodes[i];

        if (node->answers && kvctl_top_status(node)->slowest_turn_us > us) {
            us = kvctl_top_status(node)->slowest_turn_us;
            slowest = node;
        }
    }
    return slowest;
}

void kvctl_top_look(struct kvctl_top_sample *sample)
{
    const struct kv_node_info *newest = kvctl_top_newest(sample);
    int64_t revision = newest ? newest->revision : 0;
    uint64_t index = newest ? newest->commit_index : 0;
    int64_t now_ms = kvctl_now_ms();
    double seconds = sample->at_ms ? (double)(now_ms - sample->at_ms) / 1000 : 0;
    const struct kvctl_login *login = sample->kvctl->login;
    const bool logs_in = sample->at_ms == 0 && (login->user || login->has_tls);
    const struct kv_call_options options = {.deadline_ms =
                                                logs_in ? LOGIN_DEADLINE_MS : STATUS_DEADLINE_MS};

    for (size_t i = 0; i < sample->n_nodes; i++) {
        look_at(sample->kvctl, &sample->nodes[i], &options, seconds);
        kvctl_top_usage_ask(&sample->nodes[i], &options);
    }
    ask_lags(sample, &options);
    kvctl_top_usage_sum(sample);
    kvctl_top_shards_look(sample, &options);
    sample->at_ms = now_ms;
    newest = kvctl_top_newest(sample);
    sample->changes_per_s = sample->entries_per_s = -1;
    if (newest && revision > 0 && seconds > 0 && newest->revision >= revision) {
        sample->changes_per_s = (double)(newest->revision - revision) / seconds;
    }
    if (newest && revision > 0 && seconds > 0 && newest->commit_index >= index) {
        sample->entries_per_s = (double)(newest->commit_index - index) / seconds;
    }
}
