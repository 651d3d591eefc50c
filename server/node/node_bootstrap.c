/* Settings, the user and the mode of shards that flags give a new cluster: its first leader writes
 * them into the log as the very first entry of requests. Whether an entry is that is decided when
 * it is applied, so nothing is lost, nor set again, when several nodes lead one after the other at
 * the beginning. */
#include "server/machine/access/users.h"
#include "server/machine/store/bounds.h"
#include "server/node/node_internal.h"

bool kv_node_propose_setting(struct kv_node *node,
                             const char *name,
                             uint64_t value,
                             bool at_bootstrap)
{
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    set.name = (char *)(uintptr_t)name;
    set.value = value;
    set.at_bootstrap = at_bootstrap;
    request.command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request.config_set = &set;
    return kv_node_propose_own(node, &request);
}

/* The requests of one entry. */
struct founding {
    Kv__Request requests[KV_SETTINGS_MAX + 3];
    Kv__ConfigSet settings[KV_SETTINGS_MAX];
    size_t n_requests, n_settings;
};

static Kv__Request *add_request(struct founding *founding, Kv__Request__CommandCase command)
{
    Kv__Request *request = &founding->requests[founding->n_requests++];

    kv__request__init(request);
    request->command_case = command;
    request->identity = KV_IDENTITY_ADMINISTRATOR;
    return request;
}

static Kv__ConfigSet *add_setting(struct founding *founding, const char *name, uint64_t value)
{
    Kv__ConfigSet *set = &founding->settings[founding->n_settings++];

    kv__config_set__init(set);
    set->name = (char *)(uintptr_t)name;
    set->value = value;
    set->at_bootstrap = true;
    add_request(founding, KV__REQUEST__COMMAND_CONFIG_SET)->config_set = set;
    return set;
}

/* The allowance of the very next write depends on it. */
static void add_memory_room(const struct kv_node *node, uint32_t version, struct founding *founding)
{
    const uint64_t room = version >= KV_MEMORY_ROOM_VERSION ? kv_node_memory_room(node) : 0;

    if (room != 0) {
        add_setting(founding, "memory-room", room)->at_bootstrap = false;
    }
}

bool kv_node_propose_version(struct kv_node *node, uint32_t version)
{
    struct founding entry = {0};

    add_memory_room(node, version, &entry);
    return kv_node_propose_requests(node, version, entry.requests, entry.n_requests);
}

/* The log sets them, because the machine's own defaults are those of all older clusters. So an
 * upgrade never makes stored keys a cache. */
static void
add_new_settings(const struct kv_node *node, uint32_t version, struct founding *founding)
{
    const struct kv_setting *setting;

    for (size_t i = 0; (setting = kv_settings_at(i, version)); i++) {
        const uint64_t value = kv_settings_new_value(setting, version);

        if (value != setting->default_value) {
            (void)add_setting(founding, setting->name, value);
        }
    }
    if (node->options.cache_prefix) {
        add_setting(founding, "cache-prefix", 0)->text =
            kv_proto_of_slice(kv_slice_str(node->options.cache_prefix));
    }
    if (node->options.is_redis_wide && version >= KV_SUBSCRIBERS_VERSION) {
        (void)add_setting(founding, "redis-wide", 1);
    }
    add_memory_room(node, version, founding);
}

bool kv_node_propose_first_version(struct kv_node *node, uint32_t version)
{
    struct founding founding = {0};

    if (version >= 10) {
        add_new_settings(node, version, &founding);
    }
    return kv_node_propose_requests(node, version, founding.requests, founding.n_requests);
}

/* Members that do not know users or shards stop at this entry, and say why. */
static bool propose_founding(struct kv_node *node)
{
    struct founding founding = {0};
    Kv__ShardSet shard = KV__SHARD_SET__INIT;
    Kv__UserSet user = KV__USER_SET__INIT;
    Kv__AuthSet auth = KV__AUTH_SET__INIT;
    char root[] = KV_ROLE_ROOT;
    char *roles[] = {root};

    user.name = root;
    user.secret_case = KV__USER_SET__SECRET_VERIFIER;
    user.verifier = (char *)(uintptr_t)node->options.root_verifier;
    user.add_roles = roles;
    user.n_add_roles = 1;
    auth.mode = KV__AUTH_MODE__AUTH_ON;
    auth.token_secret = (ProtobufCBinaryData){KV_TOKEN_SECRET_BYTES, node->options.token_secret};
    shard.change_case = KV__SHARD_SET__CHANGE_AT_BOOTSTRAP;
    shard.at_bootstrap = user.at_bootstrap = auth.at_bootstrap = true;
    /* It comes first, because reads are served between the requests of an entry. */
    if (node->options.is_sharded) {
        add_request(&founding, KV__REQUEST__COMMAND_SHARD_SET)->shard_set = &shard;
    }
    if (node->options.root_verifier) {
        add_request(&founding, KV__REQUEST__COMMAND_USER_SET)->user_set = &user;
        add_request(&founding, KV__REQUEST__COMMAND_AUTH_SET)->auth_set = &auth;
    }
    (void)add_setting(&founding, "data-limit", node->options.max_data_bytes);
    add_new_settings(node, KV_MACHINE_VERSION, &founding);
    return kv_node_propose_requests(
        node, KV_MACHINE_VERSION, founding.requests, founding.n_requests);
}

bool kv_node_bootstrap_turn(struct kv_node *node)
{
    const bool has_rules = node->options.root_verifier || node->options.is_sharded;

    if ((node->options.max_data_bytes == 0 && !has_rules) || node->led_term == 0 ||
        node->led_term == node->bootstrap_term || kv_machine_applied_index(node->machine) != 0) {
        return true;
    }
    /* The entry raises the version: first the log must show that the cluster is new. */
    if (has_rules && node->replica_status.applied_index < node->led_index) {
        return false;
    }
    if (has_rules
            ? propose_founding(node)
            : kv_node_propose_setting(node, "data-limit", node->options.max_data_bytes, true)) {
        node->bootstrap_term = node->led_term;
    }
    return !has_rules || node->bootstrap_term == node->led_term;
}
