#include "client/kvctl/admin/members.h"
#include "client/kvctl/cli/login.h"

#include <string.h>

enum { ASK_DEADLINE_MS = 1000 }; /* an endpoint that hangs does not hold up the others for long */

int kvctl_list_endpoints(struct kvctl *kvctl, struct kvctl_endpoints *ret_endpoints)
{
    const char *local_dir = kvctl->login->local_dir;
    struct kv_error error;

    if (local_dir) {
        snprintf(ret_endpoints->addresses[0], KV_CLIENT_ADDRESS_BYTES, "%s", local_dir);
        ret_endpoints->n = 1;
        return KVCTL_OK;
    }
    if (kv_endpoints_parse(kvctl->endpoints, ret_endpoints->addresses, &ret_endpoints->n, &error) <
        0) {
        return kvctl_usage(kvctl, "%s", error.message);
    }
    return KVCTL_OK;
}

/* Takes the address for the member that answers there. */
static int try_endpoint(struct kvctl *kvctl,
                        const char address[KV_CLIENT_ADDRESS_BYTES],
                        struct kvctl_members *members)
{
    const struct kv_call_options options = {.deadline_ms = ASK_DEADLINE_MS};
    struct kv_client *client;
    struct kv_node_info info;
    struct kv_error error;
    const int code = kvctl_open(kvctl, address, &client);

    if (code != KVCTL_OK) {
        return code;
    }
    if (kv_status(client, &options, &info, &error) == 0) {
        for (size_t i = 0; i < members->n; i++) {
            if (members->list[i].id == info.node_id) {
                memcpy(members->list[i].address, address, KV_CLIENT_ADDRESS_BYTES);
            }
        }
        kv_node_info_free(&info);
    }
    kv_client_close(client);
    return KVCTL_OK;
}

int kvctl_find_members(struct kvctl *kvctl, struct kvctl_members *ret_members)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    struct kvctl_endpoints endpoints;
    struct kv_member_list list;
    struct kv_error error;
    int code = kvctl_list_endpoints(kvctl, &endpoints);

    ret_members->n = 0;
    if (code != KVCTL_OK) {
        return code;
    }
    if (kv_member_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    for (size_t i = 0; i < list.n_members && i < KV_MEMBERS_MAX; i++) {
        struct kvctl_member *member = &ret_members->list[ret_members->n++];

        member->id = list.members[i].node_id;
        member->votes = strcmp(list.members[i].role, "standby") != 0;
        /* The key of one node opens no other. */
        snprintf(member->address,
                 sizeof member->address,
                 "%s",
                 kvctl->login->local_dir ? "" : list.members[i].client_address);
    }
    kv_member_list_free(&list);
    for (size_t i = 0; i < endpoints.n && code == KVCTL_OK; i++) {
        code = try_endpoint(kvctl, endpoints.addresses[i], ret_members);
    }
    return code;
}

int kvctl_ask_member(struct kvctl *kvctl,
                     const struct kvctl_member *member,
                     const Kv__Request *request,
                     Kv__Reply **ret_reply,
                     struct kv_error *ret_error)
{
    const struct kv_client_options client_options = kvctl_client_options(kvctl, member->address);
    const struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_client *client = NULL;
    int status;

    if (!member->address[0]) {
        return kv_error_set(ret_error,
                            KV_CLOSED,
                            "%s",
                            kvctl->login->local_dir ? "--local reaches only one node"
                                                    : "it is not connected");
    }
    status = kv_client_open(&client_options, &client, ret_error);
    status = status ? status : kvctl_ask(client, request, &options, ret_reply, ret_error);
    kv_client_close(client);
    return status;
}

size_t kvctl_parse_nodes(const char *text, uint64_t ret_ids[KV_MEMBERS_MAX])
{
    size_t n = 0;

    while (n < KV_MEMBERS_MAX) {
        const size_t size = strcspn(text, ",");
        char word[24];
        int64_t id;

        if (size >= sizeof word) {
            return 0;
        }
        memcpy(word, text, size);
        word[size] = '\0';
        if (!kvctl_parse_number(word, 1, INT64_MAX, &id)) {
            return 0;
        }
        ret_ids[n++] = (uint64_t)id;
        if (text[size] == '\0') {
            return n;
        }
        text += size + 1;
    }
    return 0;
}
