/* Which cluster this replica is of: read from its directory, or founded with the other first
 * members. The log is opened only then. */
#include "common/log.h"
#include "common/reached.h"
#include "raft/members/joining.h"
#include "raft/replica_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { QUIET_MS = 1000 }; /* a founding without trouble is over by then */

static void add_founder(struct kv_identity *identity, const struct kv_replica_member *member)
{
    size_t at = identity->n_founders++;

    for (; at > 0 && identity->founders[at - 1].id > member->id; at--) {
        identity->founders[at] = identity->founders[at - 1];
    }
    identity->founders[at] = (struct kv_founder){.id = member->id};
    snprintf(identity->founders[at].address,
             sizeof identity->founders[at].address,
             "%s",
             member->address);
}

static void init_identity(struct kv_replica *r)
{
    r->identity = (struct kv_identity){
        .node_id = r->options.node_id,
        .name_id = r->options.cluster_id,
        .is_id_given = !r->options.derive_cluster_id,
        .name = r->options.cluster_name ? r->options.cluster_name : "",
    };
    for (size_t i = 0; i < r->options.n_members && r->options.joined_cluster_id == 0; i++) {
        add_founder(&r->identity, &r->options.members[i]);
    }
}

static void see_name(void *arg, const char *name)
{
    (void)name;
    *(bool *)arg = true;
}

/* Releases before founding wrote meta behind the first records of the log. Such a start that was
 * cut short goes on in the way in which it began. */
static bool has_begun_otherwise(const struct kv_replica *r)
{
    const struct kv_disk *disk = &r->env.disk;
    bool has_files = false;

    return disk->ops->list(disk->disk, "wal", see_name, &has_files) == 0 && has_files;
}

/* The set serves only those who are late: what else the directory needs is in meta. */
static int take_meta(struct kv_replica *r,
                     const struct kv_meta *meta,
                     int founding_status,
                     struct kv_error *ret_error)
{
    if (founding_status == KV_WRONG_NODE) {
        return founding_status;
    }
    if (founding_status != 0 && r->identity.n_founders > 0) {
        KV_LOG(WARN, "raft", "founding_unreadable", "reason=\"%s\"", ret_error->message);
    }
    r->format_version = meta->format_version;
    r->identity.cluster_id = meta->cluster_id;
    r->identity.has_begun = true;
    return 0;
}

int kv_replica_identify(struct kv_replica *r, struct kv_error *ret_error)
{
    const struct kv_meta expected = {r->options.cluster_id, r->options.node_id, KV_FORMAT_VERSION};
    struct kv_meta meta;
    bool is_new;
    int status = kv_meta_open(&r->env.disk, &expected, &meta, &r->meta_missing, ret_error);

    init_identity(r);
    if (status != 0) {
        return status;
    }
    if (r->meta_missing && r->options.joined_cluster_id != 0) {
        r->format_version = KV_FORMAT_VERSION;
        r->identity.cluster_id = r->options.joined_cluster_id;
        r->is_joined = true;
        return 0;
    }
    if (r->meta_missing && r->options.n_members == 0) {
        return kv_error_set(ret_error, KV_INVALID, "a new node needs members, or --join");
    }
    status = kv_identity_read(&r->identity, &r->env.disk, &is_new, ret_error);
    if (!r->meta_missing) {
        r->is_joined = status == 0 && is_new && meta.format_version == KV_FORMAT_VERSION;
        return take_meta(r, &meta, status, ret_error);
    }
    if (status != 0) {
        return status;
    }
    r->format_version = KV_FORMAT_VERSION;
    if (is_new && has_begun_otherwise(r)) {
        r->format_version = KV_FORMAT_BEFORE_FOUNDING;
        r->identity.cluster_id = r->options.cluster_id;
        return 0;
    }
    return kv_identity_found(&r->identity, &r->env.disk, kv_env_random_u64(&r->env), ret_error);
}

int kv_replica_open_log(struct kv_replica *r, struct kv_error *ret_error)
{
    r->options.cluster_id = r->snapshots.options.cluster_id = r->identity.cluster_id;
    return kv_replica_recover(r, ret_error);
}

void kv_replica_begin(struct kv_replica *r)
{
    if (r->start_sequence == 0) {
        kv_replica_start_core(r);
    }
    kv_wal_flush(r->wal);
}

/* ---------------------------------------------------------------- hellos */

static bool may_rejoin(const struct kv_replica *r)
{
    return r->options.may_rejoin && !has_begun_otherwise(r);
}

/* Ends a founding node whose cluster exists without its files, so that it starts again and joins.
 */
static void end_to_rejoin(struct kv_replica *r)
{
    struct kv_error error = {0};

    if (kv_joining_begin_instead(&r->env.disk, kv_env_random_u64(&r->env), &error) != 0) {
        kv_replica_die(r, error.status, "%s", error.message);
    } else {
        kv_replica_die(r,
                       KV_WRONG_NODE,
                       "the cluster exists, and %s is empty: the next start joins as a new member",
                       r->env.disk.name);
    }
}

void kv_replica_found_on_met(struct kv_replica *r,
                             const char *address,
                             const struct kv_net_identity *theirs)
{
    /* Only a node that has joined names no first members. An outdated DNS record may lead to a
     * node of another cluster, which then names another address as its own. */
    if (theirs->n_members == 0 && strcmp(theirs->peer_address, address) == 0 && may_rejoin(r)) {
        end_to_rejoin(r);
    }
}

/* A node that has joined may have the very id that the first members give to its address. */
static void
on_refused_answer(struct kv_replica *r, uint64_t peer_id, const struct kv_net_identity *theirs)
{
    for (size_t i = 0; i < r->identity.n_founders; i++) {
        if (r->identity.founders[i].id == peer_id) {
            kv_replica_found_on_met(r, r->identity.founders[i].address, theirs);
        }
    }
}

enum kv_net_verdict kv_replica_judge_hello(void *arg,
                                           uint64_t peer_id,
                                           const struct kv_net_identity *theirs,
                                           bool is_answer,
                                           struct kv_error *ret_reason)
{
    struct kv_replica *r = arg;
    bool has_changed;

    if (r->dead) {
        (void)!kv_error_set(ret_reason,
                            KV_CLOSED,
                            "%s",
                            r->is_log_gone ? "its data directory is gone" : "this node is ending");
        return KV_NET_REFUSE;
    }
    switch (
        kv_identity_hear(&r->identity, &r->env.disk, peer_id, theirs, &has_changed, ret_reason)) {
    case KV_HEARD_SAME:
        r->is_announcement_due = r->is_announcement_due || has_changed;
        return kv_replica_judge_peer(r, peer_id, theirs, is_answer, ret_reason);
    case KV_HEARD_WAIT:
        r->is_announcement_due = r->is_announcement_due || has_changed;
        return KV_NET_WAIT;
    case KV_HEARD_REFUSED:
        if (is_answer && r->identity.cluster_id == 0 && theirs->cluster_id != 0) {
            on_refused_answer(r, peer_id, theirs);
        }
        return KV_NET_REFUSE;
    case KV_HEARD_LOST:
        /* Whoever dials us may be of another cluster: only the members that we dial count. */
        if (is_answer && may_rejoin(r)) {
            end_to_rejoin(r);
        } else if (is_answer) {
            kv_replica_die(r, KV_WRONG_NODE, "%s", ret_reason->message);
        }
        return KV_NET_WAIT;
    case KV_HEARD_FAILED:
        kv_replica_die(r, ret_reason->status, "%s", ret_reason->message);
        return KV_NET_REFUSE;
    }
    return KV_NET_REFUSE; /* unreached: all cases return */
}

/* ---------------------------------------------------------------- turns */

static void announce(struct kv_replica *r)
{
    const struct kv_net *net = &r->env.net;

    if (r->is_announcement_due && net->ops->announce) {
        net->ops->announce(net->net);
    }
    r->is_announcement_due = false;
}

void kv_replica_found_turn(struct kv_replica *r)
{
    struct kv_error error = {0};
    int status;

    if (r->identity.cluster_id != 0) {
        KV_LOG(INFO,
               "raft",
               "founded",
               "cluster=%" PRIu64 " members=%zu",
               r->identity.cluster_id,
               r->identity.n_founders);
        r->waits_for[0] = '\0';
        status = kv_replica_open_log(r, &error);
        if (status != 0) {
            kv_replica_die(r, status, "%s", error.message);
            return;
        }
        kv_replica_begin(r);
        r->changed = true;
    }
    announce(r);
}

void kv_replica_found_on_time(struct kv_replica *r, uint64_t now_ms)
{
    char text[sizeof r->waits_for];

    if (r->founding_since_ms == 0) {
        r->founding_since_ms = now_ms;
    }
    kv_identity_describe(&r->identity, text, sizeof text);
    if (now_ms - r->founding_since_ms < QUIET_MS || strcmp(text, r->waits_for) == 0) {
        return;
    }
    memcpy(r->waits_for, text, sizeof text);
    KV_LOG(WARN,
           "raft",
           "founding",
           "directory=%s waits_for=\"%s\" advice=\"a new cluster begins when all its first members "
           "are up\"",
           r->env.disk.name,
           text);
}
