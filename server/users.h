/* What kvd does for users outside of the ports: the first password of root, the files admin.key
 * and users-on, and what follows from the cluster's mode. On the core's thread. */
#ifndef KV_SERVER_USERS_H
#define KV_SERVER_USERS_H

#include "raft/transport/transport.h"
#include "server/config/config.h"
#include "server/net/server.h"

/* Borrowed until the stop. */
struct kv_users_host_parts {
    const struct kv_config *config;
    const struct kv_net_security *security;
    struct kv_server *server;
    struct kv_transport *transport;
    struct kv_disk disk;
};

struct kv_users_host {
    /* For struct kv_node_options; the verifier is "" without root-password-file. */
    char root_verifier[KV_VERIFIER_BYTES_MAX + 1];
    uint8_t token_secret[KV_TOKEN_SECRET_BYTES];
    struct kv_users_host_parts parts;
    /* Of the certificate that admin.key names; 0: it names none. */
    uint64_t generation;
    uint64_t on_index;       /* as in the file users-on; 0: there is none */
    uint64_t catch_up_index; /* of a new member: the cluster's commit index; 0: not known yet */
    uint64_t revision;       /* of the users */
    uint64_t changed_index;  /* at which that revision was first seen */
    bool was_on;
};

/* Reads and hashes root-password-file, if the option is set. KV_INVALID, KV_NO_MEMORY. */
int kv_users_host_read(struct kv_users_host *host,
                       const struct kv_config *config,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Before a node with an empty directory asks to join: writes users-on, so that every later start is
 * closed until the node has caught up. Errors of kv_meta_write_file. */
int kv_users_mark_newcomer(const struct kv_config *config,
                           const struct kv_disk *disk,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* Tells what the data directory says before the node has read its state. Any thread. */
bool kv_users_may_be_on(const struct kv_config *config);
/* Before the ports serve: writes admin.key, and reads users-on. The node holds the lock of the data
 * directory. A failure is only logged: a node with a full disk must start. */
void kv_users_host_start(struct kv_users_host *host,
                         const struct kv_users_host_parts *parts,
                         const struct kv_node *node);
/* After each turn of the node, before its answers leave: follows the mode, and a reloaded
 * certificate. */
void kv_users_host_turn(struct kv_users_host *host, struct kv_node *node);
/* Warns if clients from other machines need no login. node: NULL for --check-config, which knows
 * only the options. */
void kv_users_host_warn(const struct kv_config *config, const struct kv_node *node);
/* Deletes admin.key, whose port another process may take now. */
void kv_users_host_stop(struct kv_users_host *host);

#endif
