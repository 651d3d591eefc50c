/* Inside kvctl: the nodes that a command asks one by one. Functions return an enum kvctl_exit, and
 * have printed the reason of a failure. */
#ifndef KV_KVCTL_MEMBERS_H
#define KV_KVCTL_MEMBERS_H

#include "client/kvctl/cli/cli.h"
#include "client/lib/core/session.h"
#include "common/limits.h"

struct kvctl_endpoints {
    char addresses[KV_CLIENT_ENDPOINTS_MAX][KV_CLIENT_ADDRESS_BYTES];
    size_t n;
};
/* Splits --endpoints. With --local the data directory stands for the only address. */
int kvctl_list_endpoints(struct kvctl *kvctl, struct kvctl_endpoints *ret_endpoints);

struct kvctl_member {
    uint64_t id;
    bool votes;
    char address[KV_CLIENT_ADDRESS_BYTES]; /* "": kvctl has no way to it */
};
struct kvctl_members {
    struct kvctl_member list[KV_MEMBERS_MAX];
    size_t n;
};
/* Asks the cluster for its members. An endpoint at which a member answers beats the address that
 * the member announces: in front of containers, that address may lead nowhere. */
int kvctl_find_members(struct kvctl *kvctl, struct kvctl_members *ret_members);
/* As kvctl_ask(): returns a status, and prints nothing. */
int kvctl_ask_member(struct kvctl *kvctl,
                     const struct kvctl_member *member,
                     const Kv__Request *request,
                     Kv__Reply **ret_reply,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* Reads "3" or "3,4", and returns the number of ids; 0: it is no such list. */
size_t kvctl_parse_nodes(const char *text, uint64_t ret_ids[KV_MEMBERS_MAX]);

#endif
