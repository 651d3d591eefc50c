/* The server's configuration: one table of options, from which flags (--name VALUE), environment
 * (KVD_NAME), the YAML file and the help come. Flags beat environment beat file beat defaults. */
#ifndef KV_NODE_CONFIG_H
#define KV_NODE_CONFIG_H

#include "common/limits.h"
#include "common/log.h"
#include "common/status.h"
#include "common/text/open_to.h"
#include "common/text/spelling.h"
#include "tls/context.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define KV_CONFIG_TEXT_BYTES 1024u
#define KV_CONFIG_SOCKET_BYTES 108 /* of a path in struct sockaddr_un */
#define KV_CONFIG_WORD_BYTES 64u

struct kv_config_member {
    uint64_t id;
    char address[280];
};

struct kv_config_tls_files {
    char cert[KV_CONFIG_TEXT_BYTES];
    char key[KV_CONFIG_TEXT_BYTES];
    char ca[KV_CONFIG_TEXT_BYTES];
    char crl[KV_CONFIG_TEXT_BYTES];
};

struct kv_config {
    /* As given, one field per row of the table. */
    uint64_t node_id;
    char cluster[KV_CONFIG_TEXT_BYTES];
    uint64_t given_cluster_id; /* 0: from the name */
    char members_text[4 * KV_CONFIG_TEXT_BYTES];
    char join[4 * KV_CONFIG_TEXT_BYTES]; /* members to ask; "": this node is a first member */
    uint64_t replaces;                   /* 0: no other member */
    bool stay;
    bool rejoin;
    bool sharded;
    bool redis_wide;
    char peer_address[KV_CONFIG_TEXT_BYTES];
    char data_dir[KV_CONFIG_TEXT_BYTES];
    char listen_client[KV_CONFIG_TEXT_BYTES];
    char protocols[KV_CONFIG_WORD_BYTES];
    char etcd_version[KV_CONFIG_WORD_BYTES];
    char etcd_name[KV_NAME_BYTES_MAX + 1];
    uint64_t etcd_request_bytes; /* 0: the settings bound a request */
    char etcd_member_names[4 * KV_CONFIG_TEXT_BYTES];
    char etcd_metrics[KV_CONFIG_WORD_BYTES];
    char http_published_on[KV_CONFIG_TEXT_BYTES];
    bool console_edit;
    uint64_t etcd_progress_ms;
    char memcached_prefix[KV_CONFIG_WORD_BYTES];
    char dynamodb_prefix[KV_CONFIG_WORD_BYTES];
    uint64_t dynamodb_stream_retention_ms;
    bool dynamodb_strict;
    char advertise_redis[KV_CONFIG_TEXT_BYTES];
    char advertise_client[KV_CONFIG_TEXT_BYTES];
    char listen_peer[KV_CONFIG_TEXT_BYTES];
    char listen_http[KV_CONFIG_TEXT_BYTES];
    char listen_redis_text[KV_CONFIG_TEXT_BYTES];
    char redis_socket_access[KV_CONFIG_WORD_BYTES];
    char listen_sentinel[KV_CONFIG_TEXT_BYTES];
    char ports_file[KV_CONFIG_TEXT_BYTES];
    uint64_t net_threads;
    uint64_t max_connections;
    uint64_t election_timeout_ms;
    uint64_t heartbeat_ms;
    uint64_t wal_segment_bytes;
    uint64_t snapshot_log_bytes;
    uint64_t snapshot_bytes_per_s; /* to each node */
    uint64_t memory_limit_bytes;   /* KV_CONFIG_AUTO: by the cgroup or the host */
    uint64_t max_data_bytes; /* of a new cluster; 0: no limit; KV_CONFIG_AUTO: by the memory */
    char log_level[KV_CONFIG_TEXT_BYTES];
    char log_format[KV_CONFIG_WORD_BYTES];
    bool log_keys;
    bool peer_compression;
    bool core_dumps;
    char tls_text[KV_CONFIG_WORD_BYTES];
    struct kv_config_tls_files tls_files;
    char tls_client_cert[KV_CONFIG_WORD_BYTES];
    char tls_min_version[KV_CONFIG_WORD_BYTES];
    char peer_tls_text[KV_CONFIG_WORD_BYTES];
    struct kv_config_tls_files peer_tls_files;
    char link_tls_ca[KV_CONFIG_TEXT_BYTES];
    char open_to_text[KV_CONFIG_WORD_BYTES];
    char audit_log[KV_CONFIG_TEXT_BYTES];
    char root_password_file[KV_CONFIG_TEXT_BYTES];
    /* Derived. */
    char client_listeners[KV_CLIENT_ADDRESSES_MAX][KV_ADDRESS_BYTES]; /* of listen_client */
    size_t n_client_listeners;                                        /* at least 1 */
    char http_listeners[KV_CLIENT_ADDRESSES_MAX][KV_ADDRESS_BYTES];   /* of listen_http */
    size_t n_http_listeners;
    char listen_redis[KV_ADDRESS_BYTES];       /* of listen_redis_text; "": none */
    char redis_socket[KV_CONFIG_SOCKET_BYTES]; /* likewise */
    unsigned redis_socket_mode;
    bool speaks_dynamodb;
    bool speaks_etcd;
    bool speaks_memcached;
    enum kv_tls_mode tls;
    enum kv_tls_mode peer_tls;
    bool is_open_to_auto;    /* the data directory decides */
    enum kv_open_to open_to; /* with auto: the value for a new data directory */
    struct kv_config_member members[KV_MEMBERS_MAX]; /* none: it joins others */
    size_t n_members;
    uint64_t cluster_id;
    enum kv_log_level level;
};

/* The amount of an option that was given as "auto". */
#define KV_CONFIG_AUTO UINT64_MAX

/* What kv_config_load found to do. */
enum kv_config_action { KV_CONFIG_RUN, KV_CONFIG_CHECK, KV_CONFIG_HELP, KV_CONFIG_VERSION };

/* Reads file, environment (`KEY=VALUE` strings, NULL-terminated) and flags, checks every value and
 * their combination. KV_INVALID: the message names option, place (file and line, variable, or
 * flag), and what would be right. */
int kv_config_load(int argc,
                   char *const *argv,
                   char *const *environment,
                   struct kv_config *ret_config,
                   enum kv_config_action *ret_action,
                   struct kv_error *ret_error) KV_MUST_CHECK;

/* Runs `kvd --read-etcd-config FILE` for kvd-etcd, which has no parser of YAML. Prints KEY=VALUE
 * and a zero byte for each key. A nested key is OUTER.INNER, and a list has commas. Returns the
 * exit code, or -1 for other arguments. */
int kv_config_etcd_main(int argc, char *const *argv);

/* What works, and is probably not what is meant: one call for each. */
void kv_config_warn(const struct kv_config *config,
                    void (*fn)(void *arg, const char *warning),
                    void *arg);
/* Only the warnings about TLS. */
void kv_config_warn_security(const struct kv_config *config,
                             void (*fn)(void *arg, const char *warning),
                             void *arg);
/* Returns the files and rules of TLS for clients, peers or links. The texts are the config's. */
struct kv_tls_context_options kv_config_client_tls(const struct kv_config *config);
struct kv_tls_context_options kv_config_peer_tls(const struct kv_config *config);
struct kv_tls_context_options kv_config_link_tls(const struct kv_config *config);
/* Tells whether another machine may reach the client, Redis or HTTP port. */
bool kv_config_listens_beyond_loopback(const struct kv_config *config);
/* Calls fn for each option that lets a stranger pass the users of a cluster that has them on. */
void kv_config_warn_with_users(const struct kv_config *config,
                               void (*fn)(void *arg, const char *warning),
                               void *arg);
/* Nobody has chosen redis-listen: whoever else uses that port may have it. */
bool kv_config_may_lack_redis(const struct kv_config *config);
/* Whether a listening address means every address of the machine. */
bool kv_config_is_wildcard(const char *address);

/* The options as a table for people (--help), or as Markdown (docs/operations/configuration.md). */
void kv_config_print_help(FILE *out);
void kv_config_print_markdown(FILE *out);
/* The values in force, as a YAML file that gives the same. */
void kv_config_print(const struct kv_config *config, FILE *out);

/* max-data-bytes as a number. By default it is 70 % of the memory that a node may use, without what
 * it needs for itself; a node below 1 GiB needs less. Members with as much memory thus reach the
 * limit, and none is killed. First members with the same host have equal shares of its memory,
 * unless memory-limit is given. */
uint64_t kv_config_data_limit(const struct kv_config *config, uint64_t memory_bytes);
/* Returns how many nodes share the host's memory: 1 if memory-limit is given. */
uint64_t kv_config_members_here(const struct kv_config *config);

#endif
