/* What is right for the text of an option, and for several options together. */
#include "common/format.h"
#include "common/math/min_max.h"
#include "common/text/spelling.h"
#include "server/config/config_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* What may stand in a host name or a numeric address; so no address needs quoting anywhere. */
static const char host_bytes[] =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]%";

/* The port of HOST:PORT, -1 when it is none. */
static long port_of(const char *address)
{
    const char *colon = strrchr(address, ':');
    long port;

    if (!colon || strlen(colon + 1) > 5 || colon[1] == '\0' ||
        strspn(colon + 1, "0123456789") != strlen(colon + 1)) {
        return -1;
    }
    port = strtol(colon + 1, NULL, 10);
    return port <= 65535 ? port : -1;
}

static size_t host_size(const char *address)
{
    const char *colon = strrchr(address, ':');

    return colon ? (size_t)(colon - address) : 0;
}

/* An address to listen on may have no host and any port; one to connect to needs both. */
static int
check_address(const char *option, const char *address, bool to_connect, struct kv_error *ret_error)
{
    size_t size = host_size(address);
    const char *colon = memchr(address, ':', size);
    bool is_port_alone = strspn(address, "0123456789") == strlen(address);

    if (port_of(address) < 0 || strspn(address, host_bytes) != strlen(address) ||
        size > KV_NAME_BYTES_MAX || (colon && address[0] != '[') || (to_connect && size == 0)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s: \"%.80s\" is not an address: use HOST:PORT or [IPV6]:PORT%s",
                            option,
                            address,
                            is_port_alone && !to_connect ? "; :PORT is every address of this host"
                                                         : "");
    }
    if (to_connect && port_of(address) == 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s: no node can connect to port 0 of \"%.80s\": name its real port",
                            option,
                            address);
    }
    if (to_connect && kv_config_is_wildcard(address)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s: \"%.80s\" means every address: name the one to connect to",
                            option,
                            address);
    }
    return 0;
}

bool kv_config_is_wildcard(const char *address)
{
    size_t size = host_size(address);

    return size == 0 || (size == 7 && strncmp(address, "0.0.0.0", size) == 0) ||
           (size == 4 && strncmp(address, "[::]", size) == 0);
}

static int
parse_member(struct kv_config *config, const char *text, size_t size, struct kv_error *ret_error)
{
    struct kv_config_member *member = &config->members[config->n_members];
    char copy[320];
    char *equals;
    char *end;
    int status;

    if (config->n_members == KV_MEMBERS_MAX) {
        return kv_error_set(
            ret_error, KV_INVALID, "members: the limit is %u members", KV_MEMBERS_MAX);
    }
    if (size >= sizeof copy) {
        return kv_error_set(
            ret_error, KV_INVALID, "members: a member is longer than %zu bytes", sizeof copy - 1);
    }
    memcpy(copy, text, size);
    copy[size] = '\0';
    equals = strchr(copy, '=');
    member->id = strtoull(copy, &end, 10);
    if (!equals || end != equals || copy[0] < '0' || copy[0] > '9' || member->id == 0 ||
        member->id > INT64_MAX || strlen(equals + 1) >= sizeof member->address) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "members: \"%.80s\" is not a member: use ID=HOST:PORT,...",
                            copy);
    }
    status = check_address("members", equals + 1, true, ret_error);
    if (status != 0) {
        return status;
    }
    memcpy(member->address, equals + 1, strlen(equals + 1) + 1);
    for (size_t i = 0; i < config->n_members; i++) {
        if (config->members[i].id == member->id) {
            return kv_error_set(
                ret_error, KV_INVALID, "members: node %" PRIu64 " appears twice", member->id);
        }
        if (strcmp(config->members[i].address, member->address) == 0) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "members: nodes %" PRIu64 " and %" PRIu64
                                " have the same address, %s",
                                config->members[i].id,
                                member->id,
                                member->address);
        }
    }
    config->n_members++;
    return 0;
}

static int parse_members(struct kv_config *config, struct kv_error *ret_error)
{
    const char *p = config->members_text;
    int status = 0;

    config->n_members = 0;
    while (*p && status == 0) {
        size_t size = strcspn(p, ",");

        status = parse_member(config, p, size, ret_error);
        p += size + (p[size] == ',');
    }
    return status;
}

static int check_addresses(const char *option, const char *text, struct kv_error *ret_error)
{
    struct kv_slice item;
    int status = 0;

    while (status == 0 && kv_next_item(&text, &item)) {
        char address[320];

        (void)snprintf(address, sizeof address, "%.*s", (int)item.size, (const char *)item.data);
        status = check_address(option, address, true, ret_error);
    }
    return status;
}

static int parse_listeners(const char *option,
                           const char *list,
                           char ret_listeners[KV_CLIENT_ADDRESSES_MAX][KV_ADDRESS_BYTES],
                           size_t *ret_n,
                           struct kv_error *ret_error)
{
    struct kv_slice item;
    int status = 0;

    *ret_n = 0;
    while (status == 0 && kv_next_item(&list, &item)) {
        char address[KV_CONFIG_TEXT_BYTES];

        if (*ret_n == KV_CLIENT_ADDRESSES_MAX) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "%s: the limit is %u addresses",
                                option,
                                KV_CLIENT_ADDRESSES_MAX);
        }
        kv_format(address, sizeof address, "%.*s", (int)item.size, (const char *)item.data);
        status = check_address(option, address, false, ret_error);
        kv_format(ret_listeners[(*ret_n)++], KV_ADDRESS_BYTES, "%s", address);
    }
    return status;
}

static int parse_redis_listeners(struct kv_config *config, struct kv_error *ret_error)
{
    const char *list = config->listen_redis_text;
    struct kv_slice item;

    config->listen_redis[0] = config->redis_socket[0] = '\0';
    while (kv_next_item(&list, &item)) {
        const bool is_path = item.size > 0 && item.data[0] == '/';
        char *field = is_path ? config->redis_socket : config->listen_redis;
        const size_t size = is_path ? sizeof config->redis_socket : sizeof config->listen_redis;

        if (field[0] || (!is_path && memchr(item.data, '/', item.size))) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "redis-listen: \"%.120s\" must be one address, one absolute path, "
                                "or both: 127.0.0.1:4703,/run/kvd/redis.sock",
                                config->listen_redis_text);
        }
        if (is_path && item.size >= size) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "redis-listen: the path has %zu bytes, and Linux takes %zu for a "
                                "socket: choose a shorter one",
                                item.size,
                                size - 1);
        }
        kv_format(field, size, "%.*s", (int)item.size, (const char *)item.data);
    }
    return config->listen_redis[0]
               ? check_address("redis-listen", config->listen_redis, false, ret_error)
               : 0;
}

bool kv_option_is_extra_listener(const struct kv_option *option)
{
    return option->type == KV_OPTION_LISTEN_OR_PATH ||
           (option->type == KV_OPTION_LISTEN && strcmp(option->name, "peer-listen") != 0);
}

const char *kv_option_listener(const struct kv_config *config, const struct kv_option *option)
{
    return option->type == KV_OPTION_LISTEN_OR_PATH ? config->listen_redis
                                                    : (const char *)config + option->offset;
}

int kv_option_check(struct kv_config *config,
                    const struct kv_option *option,
                    struct kv_error *ret_error)
{
    const char *text = (const char *)config + option->offset;
    bool may_be_empty = option->type == KV_OPTION_FILE || kv_option_is_extra_listener(option) ||
                        strcmp(option->name, "etcd-member-names") == 0 ||
                        strcmp(option->name, "etcd-name") == 0 ||
                        option->type == KV_OPTION_ADDRESS || option->type == KV_OPTION_ADDRESSES ||
                        option->type == KV_OPTION_MEMBERS;

    if (option->type == KV_OPTION_LISTEN_OR_PATH) {
        return parse_redis_listeners(config, ret_error);
    }
    if (text == config->listen_http) {
        return parse_listeners(
            option->name, text, config->http_listeners, &config->n_http_listeners, ret_error);
    }
    if (!kv_option_is_text(option) || (text[0] == '\0' && may_be_empty)) {
        return 0;
    }
    if (option->type == KV_OPTION_CHOICE) {
        return kv_option_check_choice(option, text, ret_error);
    }
    if (option->type == KV_OPTION_MEMBERS) {
        return parse_members(config, ret_error);
    }
    if (option->type == KV_OPTION_ADDRESSES) {
        return check_addresses(option->name, text, ret_error);
    }
    if (option->type == KV_OPTION_LISTENS) {
        return text[0] ? parse_listeners(option->name,
                                         text,
                                         config->client_listeners,
                                         &config->n_client_listeners,
                                         ret_error)
                       : check_address(option->name, text, false, ret_error);
    }
    if (option->type == KV_OPTION_LISTEN || option->type == KV_OPTION_ADDRESS) {
        return check_address(option->name, text, option->type == KV_OPTION_ADDRESS, ret_error);
    }
    if (text[0] == '\0') {
        return kv_error_set(ret_error, KV_INVALID, "%s is empty", option->name);
    }
    if (strcmp(option->name, "log-level") == 0 && kv_log_level_parse(text, &config->level) != 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "log-level must be debug, info, warn, error or off, not \"%.40s\"",
                            text);
    }
    return kv_option_check_protocols(config, option, ret_error);
}

static int check_join(const struct kv_config *config, struct kv_error *ret_error)
{
    if (!config->join[0]) {
        return config->replaces == 0 && !config->stay
                   ? 0
                   : kv_error_set(ret_error,
                                  KV_INVALID,
                                  "%s needs join: the address of a member",
                                  config->stay ? "stay" : "replaces");
    }
    if (config->members_text[0]) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "members and join exclude each other: a node is one of the first "
                            "members, or joins them");
    }
    if (!config->peer_address[0] &&
        (kv_config_is_wildcard(config->listen_peer) || port_of(config->listen_peer) == 0)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "peer-address is missing: the other nodes connect to this one, and "
                            "peer-listen %.80s has no host or port",
                            config->listen_peer);
    }
    return 0;
}

static int check_members(struct kv_config *config, struct kv_error *ret_error)
{
    if (config->join[0]) {
        config->n_members = 0;
        return 0;
    }
    if (config->members_text[0] == '\0') {
        config->members[0].id = config->node_id;
        snprintf(config->members[0].address, sizeof config->members[0].address, "127.0.0.1:0");
        config->n_members = 1;
        return 0;
    }
    for (size_t i = 0; i < config->n_members; i++) {
        if (config->members[i].id == config->node_id) {
            return 0;
        }
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "node-id %" PRIu64 " is not among the members \"%.200s\"",
                        config->node_id,
                        config->members_text);
}

/* Two listeners on one port of one address. */
static bool is_same_place(const char *a, const char *b)
{
    return port_of(a) != 0 && port_of(a) == port_of(b) &&
           (kv_config_is_wildcard(a) || kv_config_is_wildcard(b) || strcmp(a, b) == 0);
}

bool kv_config_may_lack_redis(const struct kv_config *config)
{
    const char *name = "redis-listen";

    return strcmp(config->listen_redis_text, kv_option_find(name, strlen(name))->default_text) == 0;
}

struct listener {
    const char *option;
    const char *address; /* "": none */
};

enum { LISTENERS_MAX = 2 * KV_CLIENT_ADDRESSES_MAX + KV_OPTIONS_MAX };

/* Returns their number. */
static size_t list_listeners(const struct kv_config *config, struct listener *ret_listeners)
{
    size_t n = 0;

    for (size_t i = 0; i < config->n_client_listeners; i++) {
        ret_listeners[n++] = (struct listener){"client-listen", config->client_listeners[i]};
    }
    for (const struct kv_option *each = kv_options; each < kv_options + kv_n_options; each++) {
        if (each->type == KV_OPTION_LISTEN || each->type == KV_OPTION_LISTEN_OR_PATH) {
            ret_listeners[n++] = (struct listener){each->name, kv_option_listener(config, each)};
        }
        for (size_t i = 0; each->offset == offsetof(struct kv_config, listen_http) &&
                           i < config->n_http_listeners;
             i++) {
            ret_listeners[n++] = (struct listener){each->name, config->http_listeners[i]};
        }
    }
    return n;
}

static int check_listeners(struct kv_config *config, struct kv_error *ret_error)
{
    struct listener listeners[LISTENERS_MAX];
    const size_t n = list_listeners(config, listeners);

    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < i; k++) {
            if (!listeners[i].address[0] || !listeners[k].address[0] ||
                !is_same_place(listeners[i].address, listeners[k].address)) {
                continue;
            }
            /* A port that an older kvd had for something else stays with that. */
            if (listeners[i].address == config->listen_redis && kv_config_may_lack_redis(config)) {
                config->listen_redis[0] = config->listen_redis_text[0] = '\0';
                continue;
            }
            if (strcmp(listeners[i].option, listeners[k].option) == 0) {
                return kv_error_set(ret_error,
                                    KV_INVALID,
                                    "%s: %.80s and %.80s are the same port",
                                    listeners[i].option,
                                    listeners[k].address,
                                    listeners[i].address);
            }
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "%s and %s cannot both be %.80s",
                                listeners[k].option,
                                listeners[i].option,
                                listeners[i].address);
        }
    }
    return 0;
}

static int check_redis(struct kv_config *config, struct kv_error *ret_error)
{
    config->redis_socket_mode = strcmp(config->redis_socket_access, "all") == 0     ? 0666
                                : strcmp(config->redis_socket_access, "group") == 0 ? 0660
                                                                                    : 0600;
    if (config->listen_sentinel[0] && !config->listen_redis[0]) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "sentinel-listen needs an address in redis-listen: a Sentinel sends "
                            "its clients there");
    }
    return 0;
}

/* The others tell clients where this node is. */
static int check_advertised(const struct kv_config *config, struct kv_error *ret_error)
{
    if (config->n_members != 1 && !config->advertise_client[0] &&
        kv_config_is_wildcard(config->client_listeners[0])) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "client-address is missing: the other nodes send clients here, and "
                            "client-listen %.80s has no host",
                            config->client_listeners[0]);
    }
    return 0;
}

void kv_config_warn(const struct kv_config *config,
                    void (*fn)(void *arg, const char *warning),
                    void *arg)
{
    char text[256];

    if (config->n_members > 0 && config->n_members % 2 == 0) {
        snprintf(text,
                 sizeof text,
                 "a cluster of %zu nodes tolerates no more failed nodes than one of %zu",
                 config->n_members,
                 config->n_members - 1);
        fn(arg, text);
    }
    for (size_t i = 0; i < config->n_members && config->members_text[0]; i++) {
        const struct kv_config_member *member = &config->members[i];

        if (member->id == config->node_id && !config->peer_address[0] &&
            port_of(config->listen_peer) != 0 &&
            port_of(member->address) != port_of(config->listen_peer)) {
            snprintf(text,
                     sizeof text,
                     "the other nodes connect to this node at %.80s, but peer-listen is %.80s",
                     member->address,
                     config->listen_peer);
            fn(arg, text);
        }
    }
    kv_config_warn_security(config, fn, arg);
}

static struct kv_slice host_of(const char *address)
{
    const char *colon = strrchr(address, ':');

    return kv_slice_of(address, colon ? (size_t)(colon - address) : strlen(address));
}

uint64_t kv_config_members_here(const struct kv_config *config)
{
    const char *own = "";
    uint64_t n = 0;

    for (size_t i = 0; i < config->n_members; i++) {
        own = config->members[i].id == config->node_id ? config->members[i].address : own;
    }
    for (size_t i = 0; i < config->n_members; i++) {
        n += kv_slice_equal(host_of(config->members[i].address), host_of(own));
    }
    return n > 0 && config->memory_limit_bytes == KV_CONFIG_AUTO ? n : 1;
}

uint64_t kv_config_data_limit(const struct kv_config *config, uint64_t memory_bytes)
{
    enum { SMALL_BESIDE_BYTES = 224 * KV_MIB };
    const uint64_t memory = memory_bytes / kv_config_members_here(config);
    const uint64_t usual = memory / 100 * 70 / KV_MIB * KV_MIB;
    /* Below 1 GiB the node's buffers shrink with its memory. */
    const uint64_t small = kv_min_u64(kv_less_u64(memory, SMALL_BESIDE_BYTES), memory / 16 * 9);
    const uint64_t limit =
        kv_max_u64(kv_less_u64(usual, KV_DATA_BYTES_BESIDE), small / KV_MIB * KV_MIB);

    if (config->max_data_bytes != KV_CONFIG_AUTO) {
        return config->max_data_bytes;
    }
    if (memory_bytes == 0) {
        return 0; /* unknown: no limit */
    }
    return kv_min_u64(kv_max_u64(limit, KV_DATA_BYTES_MIN_AUTO), KV_DATA_BYTES_MAX);
}

int kv_config_check(struct kv_config *config, struct kv_error *ret_error)
{
    int status = check_listeners(config, ret_error);

    if (status == 0) {
        status = check_redis(config, ret_error);
    }
    if (status == 0) {
        status = check_join(config, ret_error);
    }
    if (status == 0) {
        status = check_members(config, ret_error);
    }
    if (status == 0) {
        status = check_advertised(config, ret_error);
    }
    if (status == 0) {
        status = kv_config_check_security(config, ret_error);
    }
    if (status != 0) {
        return status;
    }
    if (config->heartbeat_ms * 3 > config->election_timeout_ms) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "heartbeat-interval %" PRIu64
                            "ms is more than a third of election-timeout %" PRIu64
                            "ms: two lost heartbeats would start an election",
                            config->heartbeat_ms,
                            config->election_timeout_ms);
    }
    /* Never 0, and the same on every node. */
    config->cluster_id = config->given_cluster_id
                             ? config->given_cluster_id
                             : XXH3_64bits(config->cluster, strlen(config->cluster)) >> 1 | 1;
    return 0;
}
