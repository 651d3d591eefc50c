/* The members: who they are, and commands that change them. The log's configuration has them
 * (raft/replica_members.c); a command waits here until it is as the command wants. */
#include "common/assert.h"
#include "common/reached.h"
#include "proto/gates.h"
#include "server/node/node_internal.h"

#include <inttypes.h>
#include <stdio.h>

/* A leader of an older version takes only writes from other nodes. */
enum { FORWARDS_VERSION = 10 };

/* ---------------------------------------------------------------- peers */

void kv_node_peer_added(void *arg, uint64_t peer_id)
{
    struct kv_node *node = arg;
    struct kv_node_peer *peer;
    size_t i = 0;

    while (i < node->n_peers && node->peers[i].id != 0) {
        i++;
    }
    KV_ASSERT(i < KV_PEERS_MAX); /* as many as the replica has */
    node->n_peers = i == node->n_peers ? i + 1 : node->n_peers;
    peer = &node->peers[i];
    peer->id = peer_id;
    peer->machine_version = 0;
    peer->subscribed = peer->sent_subscribed = 0;
    peer->client_address[0] = '\0';
    peer->n_replies = 0;
    kv_buf_deinit(&peer->replies);
    kv_buf_init(&peer->replies, KV_PEER_MESSAGE_BYTES_MAX);
    kv_buf_deinit(&peer->reply_times);
    kv_buf_init(&peer->reply_times, KV_PEER_MESSAGE_BYTES_MAX);
}

void kv_node_peer_removed(void *arg, uint64_t peer_id)
{
    struct kv_node *node = arg;
    struct kv_node_peer *peer = kv_node_peer(node, peer_id);

    KV_ASSERT(peer);
    peer->id = 0;
    peer->n_replies = 0;
    kv_node_version_heard(node);
    node->again = true;
}

bool kv_node_is_member(const struct kv_node *node, const struct kv_node_peer *peer)
{
    const struct kv_members *members = node->replica ? kv_replica_members(node->replica) : NULL;

    /* While a cluster is founded, and at a start, the first members are all. */
    return peer->id != 0 && (!members || members->n == 0 || kv_members_find(members, peer->id));
}

/* ---------------------------------------------------------------- the list */

static void fill_member(
    struct kv_node *node, uint64_t id, const char *address, bool is_voter, Kv__Member *ret_member)
{
    kv__member__init(ret_member);
    ret_member->node_id = id;
    ret_member->peer_address = (char *)(uintptr_t)address;
    ret_member->client_address = (char *)(uintptr_t)kv_node_client_address(node, id);
    ret_member->name = (char *)(uintptr_t)kv_replica_member_name(node->replica, id);
    ret_member->role = (char *)(uintptr_t)(is_voter ? "voter" : "standby");
    ret_member->leader = id == node->replica_status.leader_id;
    ret_member->reachable = kv_replica_is_connected(node->replica, id);
    ret_member->match_index = kv_replica_match_index(node->replica, id);
}

void kv_node_answer_members(struct kv_node *node, struct kv_op *op)
{
    const struct kv_members *members = kv_replica_members(node->replica);
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__MemberListResult result = KV__MEMBER_LIST_RESULT__INIT;
    Kv__Member list[KV_MEMBERS_MAX];
    Kv__Member *pointers[KV_MEMBERS_MAX];
    Kv__SnapshotProgress progress[KV_MEMBERS_MAX];

    for (size_t i = 0; i < members->n; i++) {
        const struct kv_raft_member *member = &members->list[i];

        fill_member(node, member->id, member->address, member->is_voter, &list[i]);
        if (member->id != node->options.node_id) {
            list[i].snapshot_progress = kv_node_snapshot_progress(node, member->id, &progress[i]);
        }
    }
    result.n_members = members->n;
    if (members->n == 0) {
        result.n_members = node->options.n_members;
        for (size_t i = 0; i < result.n_members; i++) {
            const struct kv_node_member *member = &node->options.members[i];

            fill_member(node, member->id, member->peer_address, true, &list[i]);
        }
    }
    for (size_t i = 0; i < result.n_members; i++) {
        pointers[i] = &list[i];
    }
    result.members = pointers;
    reply.result_case = KV__REPLY__RESULT_MEMBER_LIST;
    reply.member_list = &result;
    reply.revision = kv_machine_revision(node->machine);
    kv_node_finish(node, op, &reply);
}

/* ---------------------------------------------------------------- changes */

int kv_node_check_change(void *arg, uint64_t machine_version, struct kv_error *ret_error)
{
    struct kv_node *node = arg;
    const uint32_t active = kv_machine_version(node->machine);
    const uint64_t id = kv_node_who_lacks(node, KV_MEMBERS_VERSION);
    const struct kv_node_peer *peer = kv_node_peer(node, id);
    const char *release = kv_machine_release(KV_MEMBERS_VERSION);
    char text[KV_LACKS_BYTES];

    if (!kv_machine_has_version(node->machine)) {
        return kv_error_set(ret_error, KV_BUSY, "the cluster begins just now");
    }
    if (active >= KV_MEMBERS_VERSION && machine_version != 0 && machine_version < active) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "the new node runs kvd %s, this cluster needs %s or newer",
                            kv_machine_release((uint32_t)machine_version),
                            kv_machine_release(active));
    }
    if (active >= KV_MEMBERS_VERSION) {
        return 0;
    }
    if (peer && !kv_replica_is_connected(node->replica, id)) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "members change when all run kvd %s or newer: %s",
                            release,
                            kv_node_say_who_lacks(node, id, KV_MEMBERS_VERSION, text));
    }
    if (peer) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "node %" PRIu64 " runs kvd %s: members change when all run %s or newer",
                            id,
                            kv_machine_release((uint32_t)peer->machine_version),
                            release);
    }
    return kv_error_set(ret_error,
                        KV_CONDITION_FAILED,
                        "members change once the cluster uses the features of kvd %s, which all "
                        "nodes run: `kvctl cluster upgrade` does it now",
                        release);
}

size_t kv_node_voters_max(void *arg)
{
    const struct kv_node *node = arg;

    return (size_t)kv_machine_settings_of(node->machine)->voters;
}

bool kv_node_has_names(void *arg)
{
    const struct kv_node *node = arg;

    return kv_machine_version(node->machine) >= KV_SINCE_MEMBER_NAMES;
}

static struct kv_member_wish wish_of(const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_MEMBER_ADD:
        return (struct kv_member_wish){
            .kind = KV_WISH_ADD,
            .address = request->member_add->peer_address,
            .nonce = request->member_add->nonce,
            .replaces = request->member_add->replaces,
            .stays = request->member_add->stay,
        };
    case KV__REQUEST__COMMAND_MEMBER_REMOVE:
        return (struct kv_member_wish){
            .kind = KV_WISH_REMOVE,
            .id = request->member_remove->node_id,
            .yes = request->member_remove->yes,
        };
    case KV__REQUEST__COMMAND_MEMBER_PROMOTE:
        return (struct kv_member_wish){
            .kind = KV_WISH_PROMOTE,
            .id = request->member_promote->node_id,
            .yes = request->member_promote->yes,
        };
    default:
        KV_ASSERT(request->command_case == KV__REQUEST__COMMAND_MEMBER_UPDATE);
        return (struct kv_member_wish){
            .kind = KV_WISH_MOVE,
            .id = request->member_update->node_id,
            .address = request->member_update->peer_address,
        };
    }
}

static void finish(struct kv_node *node, struct kv_op *op, uint64_t nonce)
{
    const struct kv_members *members = kv_replica_members(node->replica);
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__MemberAddResult result = KV__MEMBER_ADD_RESULT__INIT;

    if (op->request->command_case == KV__REQUEST__COMMAND_MEMBER_ADD) {
        result.cluster_id = node->replica_status.cluster_id;
        for (size_t i = 0; i < members->n; i++) {
            if (members->list[i].nonce == nonce) {
                result.node_id = members->list[i].id;
            }
        }
        reply.result_case = KV__REPLY__RESULT_MEMBER_ADD;
        reply.member_add = &result;
    }
    reply.revision = kv_machine_revision(node->machine);
    kv_node_finish(node, op, &reply);
}

/* Ends the op, or brings the members closer to what it wants. */
static void go_on(struct kv_node *node, struct kv_op *op)
{
    const struct kv_member_wish wish = wish_of(op->request);
    struct kv_error error = {0};
    const int status = kv_node_check_change(node, 0, &error);
    enum kv_member_step step = status == KV_BUSY ? KV_STEP_WAIT : KV_STEP_REFUSED;

    if (status == 0) {
        step = kv_replica_wish(node->replica, &wish, &error);
    }
    if (step == KV_STEP_NONE) {
        finish(node, op, wish.nonce);
    } else if (step == KV_STEP_REFUSED) {
        KV_REACHED("member-change-refused");
        kv_node_fail(node, op, error.status, "%s", error.message);
    }
}

bool kv_node_is_member_change(const struct kv_op *op)
{
    const Kv__Request__CommandCase command = op->request->command_case;

    return command == KV__REQUEST__COMMAND_MEMBER_ADD ||
           command == KV__REQUEST__COMMAND_MEMBER_REMOVE ||
           command == KV__REQUEST__COMMAND_MEMBER_PROMOTE ||
           command == KV__REQUEST__COMMAND_MEMBER_UPDATE;
}

void kv_node_change_members(struct kv_node *node, struct kv_op *op)
{
    kv_node_move(node, op, KV_OP_MEMBERS);
    node->again = true;
}

/* The leader drops its connection to a removed node, and so cannot send the answer. */
void kv_node_finish_own_removal(struct kv_node *node)
{
    static const enum kv_op_state states[] = {KV_OP_MEMBERS, KV_OP_FORWARDED};

    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        for (struct kv_op *op = node->lists[states[i]].first, *next; op; op = next) {
            next = op->next;
            if (op->request->command_case == KV__REQUEST__COMMAND_MEMBER_REMOVE &&
                op->request->member_remove->node_id == node->options.node_id) {
                finish(node, op, 0);
            }
        }
    }
}

void kv_node_members_turn(struct kv_node *node)
{
    struct kv_op *op = node->lists[KV_OP_MEMBERS].first;

    while (op) {
        struct kv_op *next = op->next;

        if (node->replica_status.role == KV_ROLE_LEADER) {
            go_on(node, op);
        } else if (op->follows_leader && kv_machine_version(node->machine) >= FORWARDS_VERSION) {
            kv_node_forward_change(node, op);
        } else {
            kv_node_fail(node, op, KV_NOT_LEADER, "only the leader changes the members");
        }
        op = next;
    }
}
