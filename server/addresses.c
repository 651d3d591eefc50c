#include "server/addresses.h"

#include "common/format.h"

#include <stdlib.h>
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

/* Tells whether clients reach the Sentinel port at the host of the Redis port. A redis-address with
 * another port than the bound one has a translation that only the operator knows. */
static bool shares_host(const char *redis, const struct kv_config *config, int redis_port)
{
    const char *colon = strrchr(redis, ':');
    const char *listen = config->listen_sentinel;

    return colon && strtol(colon + 1, NULL, 10) == redis_port && listen[0] &&
           (kv_config_is_wildcard(listen) ||
            strncmp(listen, config->listen_redis, (size_t)(strrchr(listen, ':') - listen) + 1) ==
                0 ||
            strncmp(listen, redis, (size_t)(colon - redis) + 1) == 0);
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
    if (shares_host(addresses->redis, config, kv_server_api_port(server, "redis"))) {
        addresses->sentinel_port = (uint16_t)kv_server_api_port(server, "sentinel");
    }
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
