/* The options of TLS and open-to: their words, their combinations, and their warnings. */
#include "common/format.h"
#include "server/config/config_internal.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>

enum { WORDS_MAX = 4 };

/* The words are in the order of the enum that they stand for. */
static const struct choice {
    const char *option;
    const char *words[WORDS_MAX];
    const char *listed;
} choices[] = {
    {"tls", {"off", "allow", "require"}, "off, allow or require"},
    {"peer-tls", {"off", "allow", "require"}, "off, allow or require"},
    {"tls-client-cert", {"ask", "require"}, "ask or require"},
    {"tls-min-version", {"1.2", "1.3"}, "1.2 or 1.3"},
    {"etcd-metrics", {"off", "on", "plain"}, "off, on or plain"},
    {"log-format", {"text", "json"}, "text or json"},
    {"redis-socket-access", {"owner", "group", "all"}, "owner, group or all"},
    {"open-to", {"any", "private", "loopback", "auto"}, "loopback, private, any or auto"},
};

static const struct choice *choice_of(const char *option)
{
    const struct choice *choice = choices;

    while (strcmp(choice->option, option) != 0) {
        choice++;
    }
    return choice;
}

/* -1: the option has no such word. */
static int index_of(const char *option, const char *word)
{
    const struct choice *choice = choice_of(option);

    for (int i = 0; i < WORDS_MAX && choice->words[i]; i++) {
        if (strcmp(choice->words[i], word) == 0) {
            return i;
        }
    }
    return -1;
}

int kv_option_check_choice(const struct kv_option *option,
                           const char *text,
                           struct kv_error *ret_error)
{
    if (index_of(option->name, text) >= 0) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "%s must be %s, not \"%.40s\"",
                        option->name,
                        choice_of(option->name)->listed,
                        text);
}

struct kv_tls_context_options kv_config_client_tls(const struct kv_config *config)
{
    return (struct kv_tls_context_options){
        .cert_file = config->tls_files.cert,
        .key_file = config->tls_files.key,
        .ca_file = config->tls_files.ca,
        .crl_file = config->tls_files.crl,
        .require_client_cert = strcmp(config->tls_client_cert, "require") == 0,
        .only_accepts = true,
        .only_tls13 = strcmp(config->tls_min_version, "1.3") == 0,
    };
}

struct kv_tls_context_options kv_config_peer_tls(const struct kv_config *config)
{
    const struct kv_config_tls_files *own = &config->peer_tls_files;
    /* A key belongs to its certificate, and a CRL to its CA. */
    const struct kv_config_tls_files *identity = own->cert[0] ? own : &config->tls_files;
    const struct kv_config_tls_files *trust = own->ca[0] ? own : &config->tls_files;

    return (struct kv_tls_context_options){
        .cert_file = identity->cert,
        .key_file = identity->key,
        .ca_file = trust->ca,
        .crl_file = own->crl[0] ? own->crl : trust->crl,
        .require_client_cert = true,
        .is_for_peers = true,
        .only_tls13 = true,
        .no_tickets = true,
    };
}

struct kv_tls_context_options kv_config_link_tls(const struct kv_config *config)
{
    const bool has_own_ca = config->link_tls_ca[0] != '\0';

    return (struct kv_tls_context_options){
        .cert_file = config->tls_files.cert,
        .key_file = config->tls_files.key,
        .ca_file = has_own_ca ? config->link_tls_ca : config->tls_files.ca,
        .crl_file = has_own_ca ? "" : config->tls_files.crl,
    };
}

static int check_needs(const struct kv_config *config, struct kv_error *ret_error)
{
    const struct kv_tls_context_options clients = kv_config_client_tls(config);
    const struct kv_tls_context_options peers = kv_config_peer_tls(config);
    const bool has_peer_tls = config->peer_tls != KV_TLS_OFF;
    const struct {
        bool is_wanted;
        const char *needed;
        const char *message;
    } needs[] = {
        {config->tls != KV_TLS_OFF,
         clients.cert_file,
         "tls needs tls-cert: the certificate of this node (kvctl cert makes one)"},
        {clients.key_file[0], clients.cert_file, "tls-key needs tls-cert: its certificate"},
        {clients.crl_file[0], clients.ca_file, "tls-crl needs tls-ca: the CAs that sign the lists"},
        {clients.require_client_cert,
         clients.ca_file,
         "tls-client-cert require needs tls-ca: the CAs of the clients' certificates"},
        {clients.require_client_cert,
         config->tls == KV_TLS_OFF ? "" : config->tls_text,
         "tls-client-cert require needs tls: set it to require"},
        {config->link_tls_ca[0],
         clients.cert_file,
         "link-tls-ca needs tls-cert: links use TLS if the client port does"},
        {has_peer_tls,
         peers.cert_file,
         "peer-tls needs peer-tls-cert or tls-cert: the certificate of this node"},
        {has_peer_tls,
         peers.ca_file,
         "peer-tls needs peer-tls-ca or tls-ca: the CAs of the other nodes' certificates"},
        {config->peer_tls_files.key[0],
         config->peer_tls_files.cert,
         "peer-tls-key needs peer-tls-cert: its certificate"},
        {peers.crl_file[0],
         peers.ca_file,
         "peer-tls-crl needs peer-tls-ca or tls-ca: the CAs that sign the lists"},
    };

    for (size_t i = 0; i < sizeof needs / sizeof needs[0]; i++) {
        if (needs[i].is_wanted && !needs[i].needed[0]) {
            return kv_error_set(ret_error, KV_INVALID, "%s", needs[i].message);
        }
    }
    return 0;
}

int kv_config_check_security(struct kv_config *config, struct kv_error *ret_error)
{
    config->tls = (enum kv_tls_mode)index_of("tls", config->tls_text);
    config->peer_tls = (enum kv_tls_mode)index_of("peer-tls", config->peer_tls_text);
    config->is_open_to_auto = strcmp(config->open_to_text, "auto") == 0;
    config->open_to = config->is_open_to_auto
                          ? KV_OPEN_TO_PRIVATE
                          : (enum kv_open_to)index_of("open-to", config->open_to_text);
    return check_needs(config, ret_error);
}

/* No name is looked up: each one but localhost counts as an address beyond loopback. */
static bool is_beyond_loopback(const char *listen)
{
    const char *colon = strrchr(listen, ':');
    const int in_brackets = listen[0] == '[';
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
    char host[KV_NAME_BYTES_MAX + 1];

    if (!colon) {
        return false;
    }
    kv_format(
        host, sizeof host, "%.*s", (int)(colon - listen) - 2 * in_brackets, listen + in_brackets);
    if (inet_pton(AF_INET, host, &v4.sin_addr) == 1) {
        return !kv_open_to_admits(KV_OPEN_TO_LOOPBACK, (const struct sockaddr *)&v4);
    }
    if (inet_pton(AF_INET6, host, &v6.sin6_addr) == 1) {
        return !kv_open_to_admits(KV_OPEN_TO_LOOPBACK, (const struct sockaddr *)&v6);
    }
    return strcmp(host, "localhost") != 0;
}

bool kv_config_listens_beyond_loopback(const struct kv_config *config)
{
    for (size_t i = 0; i < config->n_client_listeners; i++) {
        if (is_beyond_loopback(config->client_listeners[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < config->n_http_listeners; i++) {
        if (is_beyond_loopback(config->http_listeners[i])) {
            return true;
        }
    }
    for (const struct kv_option *each = kv_options; each < kv_options + kv_n_options; each++) {
        if (kv_option_is_extra_listener(each) &&
            is_beyond_loopback(kv_option_listener(config, each))) {
            return true;
        }
    }
    return false;
}

void kv_config_warn_security(const struct kv_config *config,
                             void (*fn)(void *arg, const char *warning),
                             void *arg)
{
    if (config->tls == KV_TLS_OFF && kv_config_listens_beyond_loopback(config)) {
        fn(arg, "clients can connect from beyond loopback, and nothing is encrypted: set tls");
    }
    if (config->peer_tls == KV_TLS_OFF && is_beyond_loopback(config->listen_peer)) {
        fn(arg, "nodes can connect from beyond loopback, and none is verified: set peer-tls");
    }
    if (config->tls == KV_TLS_OFF && config->peer_tls == KV_TLS_OFF &&
        (config->tls_files.cert[0] || config->peer_tls_files.cert[0])) {
        fn(arg, "the certificate is not used, because tls and peer-tls are off");
    }
    if (config->tls == KV_TLS_ALLOW && kv_config_client_tls(config).require_client_cert) {
        fn(arg, "with tls allow, plain connections need no certificate: set tls to require");
    }
}

void kv_config_warn_with_users(const struct kv_config *config,
                               void (*fn)(void *arg, const char *warning),
                               void *arg)
{
    if (config->peer_tls != KV_TLS_REQUIRE && config->open_to != KV_OPEN_TO_LOOPBACK &&
        is_beyond_loopback(config->listen_peer)) {
        fn(arg,
           "users are on, but each host within open-to can claim to be a member, and so read and "
           "write all data: set peer-tls to require");
    }
}
