#include "server/member.h"

#include "common/assert.h"
#include "common/format.h"
#include "common/log.h"
#include "raft/io/disk_posix.h"
#include "raft/members/identity.h"
#include "raft/members/joining.h"
#include "raft/members/meta.h"
#include "raft/transport/transport_join.h"
#include "raft/transport/transport_meet.h"
#include "server/node/node.h"
#include "server/users.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

static bool has_file(const char *directory, const char *name)
{
    char path[PATH_MAX];

    kv_format(path, sizeof path, "%s/%s", directory, name);
    return access(path, F_OK) == 0;
}

int kv_member_refuse_etcd(const char *directory, struct kv_error *ret_error)
{
    if (!has_file(directory, "member/snap/db") || has_file(directory, "meta")) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_WRONG_NODE,
                        "%.100s has the data of etcd. Stop etcd, and run `kvd restore "
                        "%.100s/member/snap/db --data-dir NEW`; a file of `etcdctl snapshot save` "
                        "works too. Start one node on NEW, and the others with --join. See "
                        "docs/guide/migration.md",
                        directory,
                        directory);
}

static const char *own_address(const struct kv_config *config)
{
    return config->peer_address[0] ? config->peer_address : config->listen_peer;
}

static const struct kv_config_member *find_member(const struct kv_config *config, uint64_t id)
{
    for (size_t i = 0; i < config->n_members; i++) {
        if (config->members[i].id == id) {
            return &config->members[i];
        }
    }
    return NULL;
}

/* Tells whether the directory of a configured first member is that of its successor. A directory
 * that cannot be read is reported when the node opens it. */
static bool has_successor(const struct kv_config *config, const struct kv_disk *disk)
{
    struct kv_meta meta;
    struct kv_error error;
    bool is_missing;

    if (!config->rejoin || !config->members_text[0] ||
        kv_meta_read(disk, &meta, &is_missing, &error) != 0) {
        return false;
    }
    if (is_missing) {
        return kv_joining_has_begun(disk);
    }
    /* A joined or restored node has a new id, and has founded nothing. */
    return meta.format_version != KV_FORMAT_BEFORE_FOUNDING && !find_member(config, meta.node_id) &&
           kv_identity_name(disk) == 0;
}

/* Changes the options of a first member into those of a node that joins the others. */
static void replace_members_by_join(struct kv_config *config)
{
    const struct kv_config_member *self = find_member(config, config->node_id);

    KV_ASSERT(self);
    if (!config->peer_address[0]) {
        kv_format(config->peer_address, sizeof config->peer_address, "%s", self->address);
    }
    for (size_t i = 0; i < config->n_members; i++) {
        const size_t used = strlen(config->join);

        if (&config->members[i] != self || config->n_members == 1) {
            kv_format(config->join + used,
                      sizeof config->join - used,
                      "%s%s",
                      used > 0 ? "," : "",
                      config->members[i].address);
        }
    }
    config->members_text[0] = '\0';
    config->n_members = 0;
}

/* A node that was a member before has its id in its directory. */
static int join(struct kv_config *config,
                const struct kv_disk *disk,
                const struct kv_newcomer *newcomer,
                struct kv_membership *ret_membership,
                struct kv_error *ret_error)
{
    struct kv_net_join request = {
        .name_id = config->cluster_id,
        .machine_version = KV_MACHINE_VERSION,
        .peer_address = own_address(config),
        .replaces = config->replaces,
        .stays = config->stay,
        .rejoins = config->rejoin,
    };
    const struct kv_join_options options = {
        config->join, &request, newcomer->client_address, newcomer->tls};
    struct kv_joined joined;
    struct kv_meta meta;
    int status = kv_meta_read(disk, &meta, &ret_membership->is_new, ret_error);

    if (status == 0 && !ret_membership->is_new) {
        config->node_id = meta.node_id;
        ret_membership->cluster_id = meta.cluster_id;
        return kv_joining_check_removed(disk, meta.node_id, ret_error);
    }
    if (status == 0) {
        status = kv_joining_nonce(disk, newcomer->random, &request.nonce, ret_error);
    }
    if (status == 0) {
        status = kv_users_mark_newcomer(config, disk, ret_error);
    }
    if (status == 0) {
        status = kv_join(&options, &joined, ret_error);
    }
    if (status == 0) {
        config->node_id = joined.node_id;
        ret_membership->cluster_id = joined.cluster_id;
        config->n_members = 1;
        config->members[0].id = joined.member_id;
        memcpy(
            config->members[0].address, joined.member_address, sizeof config->members[0].address);
        KV_LOG(INFO, "kvd", "joined", "node=%" PRIu64, joined.node_id);
    }
    return status;
}

int kv_member_join(struct kv_config *config,
                   struct kv_disk_posix *posix,
                   const struct kv_newcomer *newcomer,
                   struct kv_membership *ret_membership,
                   struct kv_error *ret_error)
{
    const struct kv_disk disk = kv_disk_posix_disk(posix);

    if (has_successor(config, &disk)) {
        replace_members_by_join(config);
        ret_membership->is_successor = true;
    }
    return config->join[0] ? join(config, &disk, newcomer, ret_membership, ret_error) : 0;
}

int kv_member_check_cluster(const struct kv_config *config,
                            struct kv_disk_posix *posix,
                            struct kv_transport *transport,
                            const struct kv_membership *membership,
                            struct kv_error *ret_error)
{
    const struct kv_disk disk = kv_disk_posix_disk(posix);
    struct kv_met met;

    if (!kv_transport_meet(
            transport, config->join, own_address(config), membership->cluster_id, &met)) {
        return membership->is_successor ? 0 : kv_joining_check(&disk, config->node_id, ret_error);
    }
    if (met.cluster_id == membership->cluster_id) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_WRONG_NODE,
                        "%s belongs to node %" PRIu64 " of cluster %" PRIu64
                        ", but %s is of cluster %" PRIu64
                        ": choose an empty --data-dir to join that one, or leave out --join",
                        disk.name,
                        config->node_id,
                        membership->cluster_id,
                        met.address,
                        met.cluster_id);
}

/* The node's id is fixed in its transport and its storage, so the start begins again. */
void kv_member_restart_to_join(const struct kv_config *config,
                               struct kv_disk_posix *posix,
                               char *const *argv)
{
    const struct kv_disk disk = kv_disk_posix_disk(posix);

    if (!has_successor(config, &disk)) {
        return;
    }
    KV_LOG(WARN,
           "kvd",
           "rejoining",
           "directory=%s address=%s reason=\"the cluster exists, and the directory is empty\"",
           disk.name,
           find_member(config, config->node_id)->address);
    kv_member_restart(argv);
}

void kv_member_restart(char *const *argv)
{
    char program[PATH_MAX] = "";

    kv_log_flush();
    if (getauxval(AT_BASE) == 0) {
        /* The kernel started the loader as the program, as the portable archive's launcher asks. */
        execvp(argv[0], argv);
    } else if (readlink("/proc/self/exe", program, sizeof program - 1) > 0) {
        /* By its path: the process would otherwise be named "exe". */
        execv(program, argv);
    }
    KV_LOG(ERROR, "kvd", "restart_failed", "error=\"%s\"", strerror(errno));
}
