/* Settings that a flag gives a new cluster: its first leader writes them into the log as the very
 * first entry of requests. Whether an entry is that is decided when it is applied, so nothing is
 * lost, nor set again, when several nodes lead one after the other at the beginning. */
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

void kv_node_bootstrap_turn(struct kv_node *node)
{
    if (node->options.max_data_bytes == 0 || node->led_term == 0 ||
        node->led_term == node->bootstrap_term || kv_machine_applied_index(node->machine) != 0) {
        return;
    }
    if (kv_node_propose_setting(node, "data-limit", node->options.max_data_bytes, true)) {
        node->bootstrap_term = node->led_term;
    }
}
