#include "server/users.h"

#include "common/format.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/text/text.h"
#include "raft/members/meta.h"
#include "server/machine/access/users.h"
#include "server/net/auth/logins.h"
#include "server/net/auth/password.h"
#include "server/net/auth/token.h"
#include "server/process.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ADMIN_KEY "admin.key"
#define USERS_ON "users-on"
/* In that file: the node is a new member, and users may be on at any index. */
#define NOT_KNOWN UINT64_MAX

enum { INDEX_TEXT_BYTES = 24 };

/* ---------------------------------------------------------------- root-password-file */

/* Reads at most `size` bytes. Returns their number, or a negative errno. */
static ssize_t read_file(const char *path, uint8_t *bytes, size_t size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t total = fd < 0 ? -errno : 0;
    ssize_t n = 1;

    while (total >= 0 && (size_t)total < size && n != 0) {
        n = read(fd, bytes + total, size - (size_t)total);
        total = n >= 0 ? total + n : errno == EINTR ? total : -errno;
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return total;
}

static int hash_root(struct kv_users_host *host,
                     const char *path,
                     struct kv_slice password,
                     struct kv_error *ret_error)
{
    uint8_t sha256[KV_SHA256_BYTES];
    int status;

    if (password.size == 0 || password.size > KV_PASSWORD_BYTES_MAX ||
        memchr(password.data, '\n', password.size)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "root-password-file %.300s must have one line: a password of 1 to %u "
                            "bytes",
                            path,
                            KV_PASSWORD_BYTES_MAX);
    }
    if (isblank(password.data[0]) || isblank(password.data[password.size - 1])) {
        KV_LOG(WARN,
               "config",
               "root_password_has_blanks",
               "path=\"%s\" note=\"the spaces or tabs around the password are part of it\"",
               path);
    }
    status = kv_crypto_sha256(password, sha256);
    status = status ? status : kv_password_hash(sha256, host->root_verifier);
    status = status ? status : kv_crypto_random(host->token_secret, sizeof host->token_secret);
    kv_crypto_cleanse(sha256, sizeof sha256);
    return status == 0 ? 0
                       : kv_error_set(ret_error,
                                      KV_NO_MEMORY,
                                      "no memory or no random bytes to hash the password of root");
}

static int take_root(struct kv_users_host *host,
                     const char *path,
                     struct kv_slice content,
                     struct kv_error *ret_error)
{
    char name[sizeof "root-password-file " + 300];
    struct kv_buf scratch;
    int status = 0;

    kv_format(name, sizeof name, "root-password-file %s", path);
    kv_buf_init(&scratch, 2 * KV_PASSWORD_FILE_BYTES_MAX);
    /* hash_root() refuses a longer file. */
    if (content.size <= KV_PASSWORD_FILE_BYTES_MAX) {
        status = kv_text_password(content, name, &scratch, &content, ret_error);
    }
    status = status ? status : hash_root(host, path, content, ret_error);
    kv_crypto_cleanse(scratch.data, scratch.size);
    kv_buf_deinit(&scratch);
    return status;
}

int kv_users_host_read(struct kv_users_host *host,
                       const struct kv_config *config,
                       struct kv_error *ret_error)
{
    const char *path = config->root_password_file;
    /* With a byte that shows a file that is too long. */
    uint8_t text[KV_PASSWORD_FILE_BYTES_MAX + 1];
    const ssize_t size = path[0] ? read_file(path, text, sizeof text) : 0;
    int status = 0;

    if (size == -ENOENT && kv_process_has_file(config, "meta")) {
        /* The operator may delete the file once the cluster has begun. */
        KV_LOG(WARN, "config", "root_password_file_missing", "path=\"%s\"", path);
    } else if (size < 0) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "cannot read root-password-file %.300s: %s",
                              path,
                              strerror((int)-size));
    } else if (path[0]) {
        status = take_root(host, path, kv_slice_of(text, (size_t)size), ret_error);
    }
    kv_crypto_cleanse(text, sizeof text);
    return status;
}

/* ---------------------------------------------------------------- admin.key */

/* Without a sync: the next start writes another key. Returns 0 or a negative errno. */
static int replace_file(const struct kv_disk *disk, const char *text)
{
    struct kv_file *file;
    int status;

    /* A file that is left over may be longer, or have another mode. */
    (void)disk->ops->unlink(disk->disk, ADMIN_KEY ".tmp");
    status = disk->ops->open(disk->disk, ADMIN_KEY ".tmp", KV_DISK_WRITE | KV_DISK_CREATE, &file);
    if (status != 0) {
        return status;
    }
    status = disk->ops->pwrite(disk->disk, file, text, strlen(text), 0);
    disk->ops->close(disk->disk, file);
    return status == 0 ? disk->ops->rename(disk->disk, ADMIN_KEY ".tmp", ADMIN_KEY) : status;
}

static struct kv_slice local_host(const char *listen)
{
    if (!kv_config_is_wildcard(listen)) {
        return kv_slice_of(listen, (size_t)(strrchr(listen, ':') - listen));
    }
    /* [::] takes IPv4 too, and a container often has no ::1. */
    return kv_slice_str("127.0.0.1");
}

static void write_admin_key(struct kv_users_host *host)
{
    const struct kv_slice name = local_host(host->parts.config->client_listeners[0]);
    char secret[2 * KV_ADMIN_KEY_BYTES + 1];
    char fingerprint[2 * KV_SHA256_BYTES + 1] = "";
    char text[KV_CONFIG_TEXT_BYTES + sizeof secret + sizeof fingerprint + 64];
    int status;

    if (!host->parts.security->is_admin_plain) {
        struct kv_tls_context *context =
            kv_tls_keeper_get(host->parts.security->keeper, &host->generation);

        kv_hex_write(kv_tls_context_info(context)->fingerprint, KV_SHA256_BYTES, fingerprint);
        kv_tls_context_release(context);
    }
    kv_hex_write(
        kv_logins_admin_key(kv_server_logins(host->parts.server)), KV_ADMIN_KEY_BYTES, secret);
    kv_format(text,
              sizeof text,
              "address %.*s:%d\nsecret %s\n%s%s%s",
              (int)name.size,
              (const char *)name.data,
              kv_server_port(host->parts.server),
              secret,
              fingerprint[0] ? "fingerprint " : "",
              fingerprint,
              fingerprint[0] ? "\n" : "");
    status = replace_file(&host->parts.disk, text);
    if (status != 0) {
        KV_LOG(WARN,
               "kvd",
               "admin_key_not_written",
               "error=\"%s\" effect=\"kvctl --local does not work until the next start\"",
               strerror(-status));
        kv_users_host_stop(host);
    }
    kv_crypto_cleanse(secret, sizeof secret);
    kv_crypto_cleanse(text, sizeof text);
}

void kv_users_host_stop(struct kv_users_host *host)
{
    (void)host->parts.disk.ops->unlink(host->parts.disk.disk, ADMIN_KEY ".tmp");
    (void)host->parts.disk.ops->unlink(host->parts.disk.disk, ADMIN_KEY);
}

/* ---------------------------------------------------------------- the mode */

static bool has_users_on(const struct kv_node *node)
{
    return kv_machine_users(kv_node_machine(node))->mode == KV__AUTH_MODE__AUTH_ON;
}

/* A node starts with its snapshot, and applies its log only when it hears of a leader. The snapshot
 * may be older than `auth on`. So the file users-on has the index at which users were on. */
static void read_on_index(struct kv_users_host *host)
{
    char path[KV_CONFIG_TEXT_BYTES + sizeof USERS_ON + 1];
    char text[INDEX_TEXT_BYTES] = "";

    kv_format(path, sizeof path, "%s/" USERS_ON, host->parts.config->data_dir);
    if (read_file(path, (uint8_t *)text, sizeof text - 1) != -ENOENT) {
        /* A file that cannot be read still shows that users were on. */
        host->on_index = strtoull(text, NULL, 10);
        host->on_index += host->on_index == 0;
    }
}

bool kv_users_may_be_on(const struct kv_config *config)
{
    return kv_process_has_file(config, USERS_ON);
}

static int store_index(const struct kv_disk *disk, uint64_t index, struct kv_error *ret_error)
{
    char text[INDEX_TEXT_BYTES];

    kv_format(text, sizeof text, "%" PRIu64 "\n", index);
    return kv_meta_write_file(disk, USERS_ON, (const uint8_t *)text, strlen(text), ret_error);
}

int kv_users_mark_newcomer(const struct kv_config *config,
                           const struct kv_disk *disk,
                           struct kv_error *ret_error)
{
    /* A cluster with users takes no join without TLS. */
    return config->peer_tls == KV_TLS_OFF ? 0 : store_index(disk, NOT_KNOWN, ret_error);
}

static void write_on_index(struct kv_users_host *host, uint64_t index)
{
    const struct kv_disk *disk = &host->parts.disk;
    struct kv_error error;

    host->on_index = index;
    if (index == 0) {
        (void)disk->ops->unlink(disk->disk, USERS_ON);
    } else if (store_index(disk, index, &error) != 0) {
        KV_LOG(WARN, "kvd", "users_on_not_written", "error=\"%s\"", error.message);
    }
}

/* A new member applies the log from before `auth on`, too. So it stays closed until it has applied
 * what was committed when it first heard of a leader. */
static void follow_catch_up(struct kv_users_host *host, struct kv_node *node)
{
    struct kv_node_status status;

    kv_node_status_get(node, &status);
    if (host->catch_up_index == 0 && status.serving) {
        host->catch_up_index = status.cluster_commit_index;
    }
    if (host->catch_up_index != 0 && status.applied_index >= host->catch_up_index) {
        write_on_index(host,
                       has_users_on(node) ? kv_machine_applied_index(kv_node_machine(node)) : 0);
    }
}

static void warn(void *arg, const char *warning)
{
    (void)arg;
    KV_LOG(WARN, "config", "unwise", "warning=\"%s\"", warning);
}

static void follow_mode(struct kv_users_host *host, const struct kv_node *node)
{
    const uint64_t applied = kv_machine_applied_index(kv_node_machine(node));
    const bool is_on = has_users_on(node);
    /* An entry may be applied over several turns. The first one of a new cluster makes root. */
    const bool is_closed = applied < host->on_index ||
                           (applied == host->on_index && applied > 0 && !is_on) ||
                           (applied == 0 && host->root_verifier[0]);

    /* The file is written on the core, so it waits for the end of a stall. */
    if (!is_closed && is_on != (host->on_index != 0) && !kv_node_is_stalled(node)) {
        write_on_index(host, is_on ? applied : 0);
    }
    if (is_on && !host->was_on) {
        kv_config_warn_with_users(host->parts.config, warn, NULL);
    }
    host->was_on = is_on;
    kv_logins_set_closed(kv_server_logins(host->parts.server), is_closed);
    kv_transport_refuse_plain_joins(host->parts.transport, is_on || is_closed);
}

/* A node that starts without a quorum has only the users of its snapshot. Clients of Redis Cluster
 * log in at all shards, so a refusal here would keep them from the healthy ones. */
static void save_users(struct kv_users_host *host, struct kv_node *node)
{
    const struct kv_machine *machine = kv_node_machine(node);

    if (host->revision != kv_machine_users(machine)->revision) {
        host->revision = kv_machine_users(machine)->revision;
        host->changed_index = kv_machine_applied_index(machine);
    }
    if (host->on_index <= kv_machine_applied_index(machine)) {
        kv_node_save_shard(node, kv_max_u64(host->on_index, host->changed_index));
    }
}

void kv_users_host_start(struct kv_users_host *host,
                         const struct kv_users_host_parts *parts,
                         const struct kv_node *node)
{
    host->parts = *parts;
    write_admin_key(host);
    read_on_index(host);
    follow_mode(host, node);
}

void kv_users_host_turn(struct kv_users_host *host, struct kv_node *node)
{
    if (host->on_index == NOT_KNOWN && !kv_node_is_stalled(node)) {
        follow_catch_up(host, node);
    }
    follow_mode(host, node);
    if (host->was_on) {
        save_users(host, node);
    }
    if (host->generation != 0 &&
        host->generation != kv_tls_keeper_generation(host->parts.security->keeper) &&
        !kv_node_is_stalled(node)) {
        write_admin_key(host);
    }
}

void kv_users_host_warn(const struct kv_config *config, const struct kv_node *node)
{
    /* A new cluster may serve before it has applied the entry that makes root. */
    const bool gets_root = config->root_password_file[0] &&
                           (!node || kv_machine_applied_index(kv_node_machine(node)) == 0);

    if (!node && gets_root) {
        kv_config_warn_with_users(config, warn, NULL);
    }
    if (kv_config_listens_beyond_loopback(config) && !gets_root && !(node && has_users_on(node))) {
        KV_LOG(WARN,
               "config",
               "unwise",
               "warning=\"clients can connect from beyond loopback, and need no login%s: see kvctl "
               "auth\"",
               node ? "" : " unless the cluster has users on");
    }
}
