#include "server/addresses.h"

#include "common/format.h"

#include <string.h>

static void
choose(char address[KV_PEER_ADDRESS_BYTES], const char *given, const char *listen, int port)
{
    if (port != 0 && given[0]) {
        kv_format(address, KV_PEER_ADDRESS_BYTES, "%.279s", given);
    } else if (port != 0 && !kv_config_is_wildcard(listen)) {
        kv_format(address,
                  KV_PEER_ADDRESS_BYTES,
                  "%.*s:%d",
                  (int)(strrchr(listen, ':') - listen),
                  listen,
                  port);
    }
}

void kv_addresses_choose_client(struct kv_addresses *addresses,
                                const struct kv_config *config,
                                const struct kv_server *server)
{
    choose(addresses->client,
           config->advertise_client,
           config->client_listeners[0],
           kv_server_port(server));
    choose(addresses->redis,
           config->advertise_redis,
           config->listen_redis,
           kv_server_api_port(server, "redis"));
}

void kv_addresses_choose_peer(struct kv_addresses *addresses,
                              const struct kv_config *config,
                              int bound_port)
{
    const char *address = config->peer_address[0]   ? config->peer_address
                          : config->members_text[0] ? ""
                                                    : config->listen_peer;
    const char *colon = strrchr(address, ':');

    if (colon && !kv_config_is_wildcard(address)) {
        choose(addresses->peer, strcmp(colon, ":0") == 0 ? "" : address, address, bound_port);
    }
}
