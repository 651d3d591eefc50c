#include "server/security.h"

#include "common/log.h"
#include "common/memory/available.h"

#include <time.h>
enum { CORES_FOR_MORE_THREADS = 8, CORES_PER_THREAD = 4 };

static const char open_by_age[] = "open-to is any, because the data directory is of an older "
                                  "version: set open-to to private, or to any if that is intended";

static struct kv_tls_context_options client_files(const struct kv_config *config)
{
    /* gRPC offers h2 alone. Browsers and curl offer both, and the HTTP port has no HTTP/2. */
    static const char *const protocols[] = {"kvd/1", "http/1.1", "h2", NULL};
    struct kv_tls_context_options files = kv_config_client_tls(config);

    files.protocols = protocols;
    return files;
}

/* Puts the option before the message, since clients and peers may have different files. */
static int blame(const char *option, int status, struct kv_error *ret_error)
{
    if (status != 0) {
        const struct kv_error cause = *ret_error;

        kv_error_set(ret_error, status, "%s: %s", option, cause.message);
    }
    return status;
}

static int
check_files(const char *option, struct kv_tls_context_options files, struct kv_error *ret_error)
{
    struct kv_tls_context *context = NULL;
    const int status = kv_tls_context_open(&files, &context, ret_error);

    kv_tls_context_release(context);
    return blame(option, status, ret_error);
}

/* The links read their files later, and again when these have changed. */
static int check_link_files(const struct kv_config *config, struct kv_error *ret_error)
{
    return config->tls != KV_TLS_OFF && config->link_tls_ca[0]
               ? check_files("link-tls-ca", kv_config_link_tls(config), ret_error)
               : 0;
}

int kv_security_check(const struct kv_config *config, struct kv_error *ret_error)
{
    int status = 0;

    if (config->tls != KV_TLS_OFF) {
        status = check_files("tls", client_files(config), ret_error);
    }
    if (status == 0 && config->peer_tls != KV_TLS_OFF) {
        status = check_files("peer-tls", kv_config_peer_tls(config), ret_error);
    }
    return status ? status : check_link_files(config, ret_error);
}

static unsigned count_threads(void)
{
    const unsigned cores = kv_available_cores("");
    const unsigned n = cores >= CORES_FOR_MORE_THREADS ? cores / CORES_PER_THREAD : 1;

    return n < KV_CRYPTO_THREADS_MAX ? n : KV_CRYPTO_THREADS_MAX;
}

int kv_security_open(struct kv_security *security,
                     const struct kv_config *config,
                     struct uv_loop_s *loop,
                     struct kv_error *ret_error)
{
    struct kv_net_security *net = &security->net;
    struct kv_tls_keeper_options options = {.loop = loop};
    int status = kv_audit_log_open(config->audit_log, &security->audit, ret_error);

    if (status != 0) {
        return status;
    }
    security->config = config;
    net->tls = config->tls;
    net->is_admin_plain = config->tls == KV_TLS_OFF || client_files(config).require_client_cert;
    if (config->tls == KV_TLS_OFF && config->peer_tls == KV_TLS_OFF) {
        return 0;
    }
    if (!kv_crypto_protect_keys(config->max_connections)) {
        KV_LOG(WARN, "tls", "keys_may_be_swapped", "remedy=\"raise the limit of locked memory\"");
    }
    if (kv_crypto_pool_open("crypto", count_threads(), &net->pool) != 0) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "cannot start the crypto threads");
    }
    options.pool = net->pool;
    if (config->tls != KV_TLS_OFF) {
        options.name = "clients";
        options.files = client_files(config);
        status = blame("tls", kv_tls_keeper_open(&options, &net->keeper, ret_error), ret_error);
    }
    if (status == 0 && config->peer_tls != KV_TLS_OFF) {
        options.name = "peers";
        options.files = kv_config_peer_tls(config);
        status = blame(
            "peer-tls", kv_tls_keeper_open(&options, &net->peer_keeper, ret_error), ret_error);
    }
    return status ? status : check_link_files(config, ret_error);
}

void kv_security_choose_open_to(struct kv_security *security,
                                const struct kv_config *config,
                                const struct kv_disk *disk)
{
    security->data_age = kv_open_to_data_age(disk);
    security->net.open_to = config->open_to;
    if (config->is_open_to_auto && security->data_age == KV_DATA_OLDER) {
        security->net.open_to = KV_OPEN_TO_ANY;
        security->is_open_by_age = kv_config_listens_beyond_loopback(config);
    }
    if (security->is_open_by_age) {
        KV_LOG(WARN, "config", "unwise", "warning=\"%s\"", open_by_age);
    }
}

int kv_security_mark(const struct kv_security *security,
                     const struct kv_disk *disk,
                     struct kv_error *ret_error)
{
    return security->data_age == KV_DATA_NONE ? kv_open_to_mark(disk, ret_error) : 0;
}

static void note_expiry(struct kv_tls_keeper *keeper, Kv__StatusResult *status)
{
    struct kv_tls_keeper_status files;

    kv_tls_keeper_status(keeper, &files);
    if (status->tls_expires_at_ms == 0 || files.info.expires_at_ms < status->tls_expires_at_ms) {
        status->tls_expires_at_ms = files.info.expires_at_ms;
        status->tls_lifetime_ms = (uint64_t)files.info.lifetime_ms;
    }
}

void kv_security_fill_status(const struct kv_security *security, Kv__StatusResult *status)
{
    if (security->net.keeper) {
        note_expiry(security->net.keeper, status);
    }
    if (security->net.peer_keeper) {
        note_expiry(security->net.peer_keeper, status);
    }
}

/* A restored node has a new id. It serves alone, so the fault would show only when others join. */
static void warn_of_node_id(const struct kv_security *security,
                            void (*fn)(void *arg, const char *warning),
                            void *arg)
{
    struct kv_tls_keeper_status files;

    kv_tls_keeper_status(security->net.peer_keeper, &files);
    if (files.info.node_id != 0 && files.info.node_id != security->config->node_id) {
        fn(arg,
           "the certificate for peers has the id of another node, so other nodes refuse this one: "
           "make one without --node-id (kvctl cert node HOST)");
    }
}

void kv_security_warn_of_files(const struct kv_security *security,
                               void (*fn)(void *arg, const char *warning),
                               void *arg)
{
    const int64_t now_ms = (int64_t)time(NULL) * 1000;

    if (security->net.keeper) {
        kv_tls_keeper_warn(security->net.keeper, now_ms, fn, arg);
    }
    if (security->net.peer_keeper) {
        kv_tls_keeper_warn(security->net.peer_keeper, now_ms, fn, arg);
        warn_of_node_id(security, fn, arg);
    }
}

void kv_security_warn_of_options(const struct kv_security *security,
                                 const struct kv_config *config,
                                 bool has_users_on,
                                 void (*fn)(void *arg, const char *warning),
                                 void *arg)
{
    kv_config_warn_security(config, fn, arg);
    if (security->is_open_by_age) {
        fn(arg, open_by_age);
    }
    if (has_users_on) {
        kv_config_warn_with_users(config, fn, arg);
    } else if (kv_config_listens_beyond_loopback(config)) {
        fn(arg, "clients can connect from beyond loopback, and need no login: see kvctl auth");
    }
}

void kv_security_reload(struct kv_security *security)
{
    kv_audit_log_reopen(security->audit);
    kv_tls_keeper_reload(security->net.keeper);
    kv_tls_keeper_reload(security->net.peer_keeper);
}

void kv_security_close(struct kv_security *security)
{
    kv_tls_keeper_close(security->net.keeper);
    kv_tls_keeper_close(security->net.peer_keeper);
    security->net.keeper = security->net.peer_keeper = NULL;
}

void kv_security_free(struct kv_security *security)
{
    kv_crypto_pool_close(security->net.pool);
    security->net.pool = NULL;
    kv_audit_log_close(security->audit);
    security->audit = NULL;
}
