/* A start with --join: of a new node, which becomes a member first, or of one that was a member.
 *
 * With --rejoin a first member may turn into such a node. An empty directory begins to found as
 * always, and cannot succeed without all other first members. When one of them answers that the
 * cluster exists, the node notes that in its directory and starts again, as if with --join. */
#ifndef KV_MEMBER_H
#define KV_MEMBER_H

#include "common/status.h"
#include "raft/transport/transport.h"
#include "server/config/config.h"

struct kv_disk_posix;

struct kv_membership {
    uint64_t cluster_id;
    bool is_new;       /* it has joined just now */
    bool is_successor; /* its options are those of a first member */
};

/* What a node needs to ask for membership, beside its options. */
struct kv_newcomer {
    const char *client_address;
    uint64_t random;
    struct kv_transport_tls tls;
};

/* Refuses a data directory that has etcd's data and none of kvd's. KV_WRONG_NODE. */
int kv_member_refuse_etcd(const char *directory, struct kv_error *ret_error) KV_MUST_CHECK;

/* Sets config->node_id, and the members that are dialed first. A new node waits until it is a
 * member. With --rejoin, may first replace the config's members by join. Does nothing for a first
 * member. Errors of kv_meta_read, kv_joining_nonce, kv_joining_check_removed and kv_join. */
int kv_member_join(struct kv_config *config,
                   struct kv_disk_posix *posix,
                   const struct kv_newcomer *newcomer,
                   struct kv_membership *ret_membership,
                   struct kv_error *ret_error) KV_MUST_CHECK;

/* Of a node that was a member before: is its cluster the one at the addresses of --join?
 * KV_WRONG_NODE: it is not, or kv_joining_check says no. */
int kv_member_check_cluster(const struct kv_config *config,
                            struct kv_disk_posix *posix,
                            struct kv_transport *transport,
                            const struct kv_membership *membership,
                            struct kv_error *ret_error) KV_MUST_CHECK;

/* Executes the program again if the node has ended in order to rejoin. Returns otherwise, and when
 * that fails. */
void kv_member_restart_to_join(const struct kv_config *config,
                               struct kv_disk_posix *posix,
                               char *const *argv);
/* Replaces the process by a new start with the same arguments. Returns only after a failure. */
void kv_member_restart(char *const *argv);

#endif
