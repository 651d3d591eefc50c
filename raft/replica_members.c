/* The members as the log has them: who is a peer, and changes of the configuration (guards 6, 7, 16
 * and 22). */
#include "common/assert.h"
#include "common/log.h"
#include "common/reached.h"
#include "raft/member_status.h"
#include "raft/members/joining.h"
#include "raft/replica_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum {
    /* A new or long absent node may know none of the other members, and any of them may lead. */
    STRANGERS_MAX = KV_MEMBERS_MAX - 1,
    BARRIER_BYTES = 8,
};

/* The newest and the committed configuration differ by one member. */
_Static_assert(KV_MEMBERS_MAX + 1 + STRANGERS_MAX <= KV_PEERS_MAX, "members must find a place");

/* ---------------------------------------------------------------- places of peers */

static void copy_address(char to[KV_PEER_ADDRESS_BYTES], const char *from)
{
    snprintf(to, KV_PEER_ADDRESS_BYTES, "%s", from);
}

/* What was read for the peer that had it last may still come. */
static bool is_free(const struct kv_peer *peer)
{
    return peer->id == 0 && !peer->outbox.reading;
}

struct kv_peer *kv_replica_add_peer(struct kv_replica *r, uint64_t id, const char *address)
{
    const struct kv_net *net = &r->env.net;
    struct kv_peer *peer;
    size_t i = 0;

    while (i < r->n_peers && !is_free(&r->peers[i])) {
        i++;
    }
    if (i == KV_PEERS_MAX) {
        return NULL; /* unreached: members and strangers are fewer */
    }
    r->n_peers = i == r->n_peers ? i + 1 : r->n_peers;
    peer = &r->peers[i];
    *peer = (struct kv_peer){.id = id, .room = KV_ROOM_ENOUGH, .since_ms = kv_replica_now_ms(r)};
    copy_address(peer->address, address);
    kv_outbox_init(&peer->outbox, r, id);
    if (r->options.ops->peer_added) {
        r->options.ops->peer_added(r->options.arg, id);
    }
    if (r->has_network && net->ops->add_peer(net->net, id, address) != 0) {
        /* unreached: no memory */
        KV_LOG(WARN, "raft", "peer_not_added", "peer=%" PRIu64 " address=%s", id, address);
    }
    return peer;
}

static void disconnect(struct kv_replica *r, struct kv_peer *peer)
{
    const struct kv_net *net = &r->env.net;

    net->ops->remove_peer(net->net, peer->id);
    if (peer->outbox.connected) {
        kv_replica_on_disconnected(r, peer->id, false);
    }
}

void kv_replica_remove_peer(struct kv_replica *r, struct kv_peer *peer)
{
    KV_REACHED("peer-removed");
    KV_LOG(INFO, "raft", "peer_removed", "peer=%" PRIu64, peer->id);
    disconnect(r, peer);
    if (r->options.ops->peer_removed) {
        r->options.ops->peer_removed(r->options.arg, peer->id);
    }
    kv_outbox_clear(&peer->outbox);
    peer->id = 0;
    peer->offered_ms = 0;
}

static void dial_anew(struct kv_replica *r, struct kv_peer *peer)
{
    const struct kv_net *net = &r->env.net;

    KV_REACHED("peer-moved");
    disconnect(r, peer);
    peer->is_moved = false;
    peer->since_ms = kv_replica_now_ms(r);
    (void)!net->ops->add_peer(net->net, peer->id, peer->address);
}

void kv_peer_move(struct kv_peer *peer, const char *address)
{
    if (strcmp(peer->address, address) != 0) {
        copy_address(peer->address, address);
        peer->is_moved = true;
    }
}

const char *kv_replica_address_of_options(const struct kv_replica *r, uint64_t id)
{
    for (size_t i = 0; i < r->identity.n_founders; i++) {
        if (r->identity.founders[i].id == id) {
            return r->identity.founders[i].address;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- the core's configurations */

/* Each node of a cluster that was never changed may have addresses of its own for the others. */
static void follow_member(struct kv_replica *r, const struct kv_raft_member *member)
{
    const char *wanted =
        r->members.newest.is_unchanged ? kv_replica_address_of_options(r, member->id) : NULL;
    struct kv_peer *peer = kv_replica_peer(r, member->id);

    wanted = wanted ? wanted : member->address;
    if (member->id == r->options.node_id) {
        return;
    }
    if (!peer) {
        peer = kv_replica_add_peer(r, member->id, wanted);
    }
    if (!peer) {
        /* unreached: members and strangers are fewer than the places */
        kv_replica_die(r, KV_INTERNAL, "no place for node %" PRIu64, member->id);
        return;
    }
    if (strcmp(peer->logged_address, wanted) != 0) {
        copy_address(peer->logged_address, wanted);
        kv_peer_move(peer, wanted);
    }
}

void kv_replica_members_follow(struct kv_replica *r)
{
    struct kv_replica_members *members = &r->members;
    const struct raft *core = &r->raft;

    if (!members->is_stale && members->uncommitted_index == core->configuration_uncommitted_index &&
        members->committed_index == core->configuration_committed_index) {
        return;
    }
    members->is_stale = false;
    members->uncommitted_index = core->configuration_uncommitted_index;
    members->committed_index = core->configuration_committed_index;
    if (kv_members_read(&core->configuration, &members->newest) != 0 ||
        kv_members_read(&core->configuration_committed, &members->committed) != 0) {
        /* unreached: none comes from the wire, and the log has checksums */
        kv_replica_die(r,
                       KV_CORRUPT,
                       "the configuration in the log is malformed: replace this member "
                       "(docs/operations)");
        return;
    }
    for (size_t i = 0; i < members->newest.n && !r->dead; i++) {
        follow_member(r, &members->newest.list[i]);
    }
    for (size_t i = 0; i < members->committed.n && !r->dead; i++) {
        if (!kv_members_find(&members->newest, members->committed.list[i].id)) {
            follow_member(r, &members->committed.list[i]);
        }
    }
    members->is_due = true;
}

const struct kv_members *kv_replica_members(const struct kv_replica *r)
{
    return &r->members.newest;
}

/* Returns NULL if this node, or the peer's last hello, has no name. */
static const char *said_name(struct kv_replica *r, uint64_t id)
{
    const struct kv_peer *peer = kv_replica_peer(r, id);

    if (id == r->options.node_id) {
        return r->options.name;
    }
    return peer && peer->said_name[0] ? peer->said_name : NULL;
}

const char *kv_replica_member_name(struct kv_replica *r, uint64_t id)
{
    const struct kv_raft_member *member = kv_members_find(&r->members.newest, id);
    const char *logged = member ? member->name : "";
    const char *said = said_name(r, id);

    return said && (!logged[0] || kv_replica_is_connected(r, id)) ? said : logged;
}

size_t kv_replica_applied_voters(const struct kv_replica *r, uint64_t ids[KV_MEMBERS_MAX])
{
    return kv_members_list_voters(&r->members.committed, ids);
}

/* Peers go here and not in a step of the core, since who waits for them is told. */
void kv_replica_members_turn(struct kv_replica *r)
{
    const struct kv_replica_members *members = &r->members;

    for (size_t i = 0; i < r->n_peers && !r->dead; i++) {
        struct kv_peer *peer = &r->peers[i];

        if (peer->id != 0 && members->is_due &&
            !kv_guard_22_is_heard(&members->newest, &members->committed, peer->id)) {
            kv_replica_remove_peer(r, peer);
        } else if (peer->id != 0 && peer->is_moved && !peer->outbox.connected) {
            /* One that is connected has not moved, whatever its address is called. */
            dial_anew(r, peer);
        }
    }
    r->members.is_due = false;
}

/* ---------------------------------------------------------------- hellos */

void kv_replica_tell_identity(void *arg, struct kv_net_identity *ret_ours)
{
    struct kv_replica *r = arg;
    const struct kv_raft_member *self = kv_members_find(&r->members.newest, r->options.node_id);
    const struct kv_peer *leader = kv_replica_peer(r, r->last_leader);
    const char *address = kv_replica_address_of_options(r, r->options.node_id);

    kv_identity_tell(&r->identity, ret_ours);
    address = r->options.peer_address ? r->options.peer_address : self ? self->address : address;
    copy_address(ret_ours->peer_address, address ? address : "");
    ret_ours->is_address_given = r->options.peer_address != NULL;
    snprintf(ret_ours->name, sizeof ret_ours->name, "%s", r->options.name ? r->options.name : "");
    ret_ours->leader_id = kv_replica_is_leader(r) ? r->options.node_id : r->last_leader;
    copy_address(ret_ours->leader_address,
                 leader                    ? leader->address
                 : kv_replica_is_leader(r) ? ret_ours->peer_address
                                           : "");
}

bool kv_replica_is_stranger(const struct kv_replica *r, const struct kv_peer *peer)
{
    return peer->id != 0 && !kv_members_find(&r->members.newest, peer->id) &&
           !kv_members_find(&r->members.committed, peer->id);
}

static unsigned count_strangers(const struct kv_replica *r)
{
    unsigned n = 0;

    for (size_t i = 0; i < r->n_peers; i++) {
        n += kv_replica_is_stranger(r, &r->peers[i]);
    }
    return n;
}

enum kv_net_verdict kv_replica_judge_stranger(struct kv_replica *r,
                                              uint64_t id,
                                              const char *address,
                                              struct kv_error *ret_reason)
{
    const struct kv_replica_members *members = &r->members;

    if (!r->started) {
        (void)!kv_error_set(ret_reason, KV_BUSY, "this node is starting");
        return KV_NET_WAIT;
    }
    if (!kv_guard_22_is_heard(&members->newest, &members->committed, id)) {
        KV_REACHED("guard-22-removed");
        (void)!kv_error_set(
            ret_reason, KV_NOT_MEMBER, "node %" PRIu64 " was removed from the cluster", id);
        return KV_NET_REMOVED;
    }
    /* It was added later than our log knows. */
    if (address[0] == '\0' || count_strangers(r) >= STRANGERS_MAX ||
        !kv_replica_add_peer(r, id, address)) {
        (void)!kv_error_set(ret_reason, KV_WRONG_NODE, "node %" PRIu64 " is not a member", id);
        return KV_NET_REFUSE;
    }
    KV_REACHED("guard-22-stranger");
    return KV_NET_ACCEPT;
}

enum kv_net_verdict kv_replica_judge_peer(struct kv_replica *r,
                                          uint64_t id,
                                          const struct kv_net_identity *theirs,
                                          bool is_answer,
                                          struct kv_error *ret_reason)
{
    struct kv_peer *peer = kv_replica_peer(r, id);

    if (!peer) {
        return kv_replica_judge_stranger(r, id, theirs->peer_address, ret_reason);
    }
    snprintf(peer->said_name,
             sizeof peer->said_name,
             "%s",
             kv_member_is_name(theirs->name) ? theirs->name : "");
    if (theirs->is_address_given) {
        copy_address(peer->said_address, theirs->peer_address);
        /* It was reached where it answers. */
        if (!is_answer && !peer->outbox.connected) {
            kv_peer_move(peer, theirs->peer_address);
        }
    }
    if (is_answer) {
        kv_replica_hear_leader(r, peer, theirs);
    }
    return KV_NET_ACCEPT;
}

/* ---------------------------------------------------------------- a removed node */

static void date_of(int64_t time_ms, char text[32])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm date;

    if (time_ms <= 0 || !gmtime_r(&seconds, &date) ||
        strftime(text, 32, " on %Y-%m-%d", &date) == 0) {
        text[0] = '\0';
    }
}

void kv_replica_on_removed(void *arg, uint64_t peer_id)
{
    struct kv_replica *r = arg;
    struct kv_error error = {0};
    char date[32] = "";

    if (r->dead || !r->started) {
        return;
    }
    KV_REACHED("removed");
    if (r->options.ops->time_ms) {
        date_of(r->options.ops->time_ms(r->options.arg), date);
    }
    /* Else the next start hears it again. */
    if (r->stall.status.is_stalled) {
        KV_LOG(WARN, "raft", "removal_not_noted", "reason=\"the disk is stalled\"");
    } else if (kv_joining_note_removed(&r->env.disk, date, &error) != 0) {
        KV_LOG(WARN, "raft", "removal_not_noted", "reason=\"%s\"", error.message);
    }
    /* Clients are sent there: it leads, or knows who does. */
    r->last_leader = peer_id;
    kv_replica_die(r,
                   KV_NOT_MEMBER,
                   "node %" PRIu64 " was removed from the cluster, as node %" PRIu64
                   " says: it serves no more",
                   r->options.node_id,
                   peer_id);
}

/* ---------------------------------------------------------------- changes */

/* An entry of our term, after which all before it is known to be committed. */
static int submit(struct kv_replica *r, enum raft_entry_type type, struct raft_buffer data)
{
    struct raft_event event = {.type = RAFT_SUBMIT};
    struct raft_entry entry = {
        .term = raft_current_term(&r->raft), .type = type, .buf = data, .batch = data.base};
    int rv;

    event.submit.entries = &entry;
    event.submit.n = 1;
    rv = kv_replica_step(r, &event);
    if (rv != 0) {
        raft_free(data.base); /* unreached: it has no memory */
    }
    return rv == 0 ? 0 : rv == RAFT_NOTLEADER ? KV_NOT_LEADER : KV_BUSY;
}

static void submit_barrier(struct kv_replica *r)
{
    struct raft_buffer data = {raft_malloc(BARRIER_BYTES), BARRIER_BYTES};

    if (data.base) {
        KV_REACHED("guard-6-barrier");
        memset(data.base, 0, BARRIER_BYTES);
        (void)!submit(r, RAFT_BARRIER, data);
    }
}

/* Guard 6: without a committed entry of our term a former leader's change may still come to hold.
 */
static bool has_committed_in_term(struct kv_replica *r)
{
    const uint64_t term = raft_current_term(&r->raft);

    if (kv_terms_of(&r->terms, raft_commit_index(&r->raft)) == term) {
        return true;
    }
    if (kv_terms_of(&r->terms, r->cache.last_index) != term) {
        submit_barrier(r);
    }
    return false;
}

int kv_replica_change(struct kv_replica *r, const struct kv_members *next)
{
    const struct kv_raft_member *self = kv_members_find(next, r->options.node_id);
    struct raft_buffer data;
    int status;

    if (!kv_replica_is_leader(r) || raft_transferee(&r->raft) != 0) {
        return KV_NOT_LEADER;
    }
    if (r->raft.configuration_uncommitted_index != 0 || !kv_replica_log_takes(r) ||
        !has_committed_in_term(r)) {
        return KV_BUSY;
    }
    /* Guard 7: another leader does this. */
    if (!self || !self->is_voter || !kv_guard_6_is_single(&r->members.newest, next)) {
        return KV_INVALID;
    }
    status = kv_members_encode(next, &data);
    return status ? status : submit(r, RAFT_CHANGE, data);
}

/* ---------------------------------------------------------------- what the leader sees */

static struct kv_member_sight sight_of(struct kv_replica *r, uint64_t id)
{
    const struct kv_peer *peer = kv_replica_peer(r, id);
    struct kv_member_sight sight = {0};

    if (!peer) {
        return (struct kv_member_sight){
            .is_connected = true, .can_vote = true, .address = r->options.peer_address};
    }
    sight.is_connected = peer->outbox.connected;
    sight.can_vote = peer->room >= KV_ROOM_ENOUGH && !peer->is_unfit;
    sight.n_ready = peer->n_ready;
    sight.n_absent = peer->n_absent;
    sight.address = peer->said_address[0] ? peer->said_address : NULL;
    return sight;
}

static struct kv_members_view look_at_members(struct kv_replica *r,
                                              struct kv_member_sight sights[KV_MEMBERS_MAX])
{
    const struct kv_replica_ops *ops = r->options.ops;
    struct kv_member_status statuses[KV_MEMBERS_MAX];
    const size_t n = kv_replica_look_at_members(r, statuses);
    const bool has_names = ops->has_names && ops->has_names(r->options.arg);

    KV_ASSERT(n == r->members.newest.n);
    for (size_t i = 0; i < n; i++) {
        sights[i] = sight_of(r, statuses[i].id);
        sights[i].behind_bytes = statuses[i].behind_bytes;
        sights[i].name = has_names ? said_name(r, statuses[i].id) : NULL;
    }
    return (struct kv_members_view){
        .members = &r->members.newest,
        .sights = sights,
        .leader_id = r->options.node_id,
        .voters_max = ops->voters_max ? ops->voters_max(r->options.arg) : KV_VOTERS_DEFAULT,
    };
}

/* Does what a plan says. */
static enum kv_member_step take_step(struct kv_replica *r,
                                     enum kv_member_step step,
                                     const struct kv_members *next,
                                     struct kv_error *ret_error)
{
    int status = 0;

    if (step == KV_STEP_CHANGE) {
        status = kv_replica_change(r, next);
    } else if (step == KV_STEP_HAND_OVER) {
        KV_REACHED("guard-7-hands-over");
        status = kv_replica_transfer(r, 0);
    } else {
        return step;
    }
    if (status != 0 && status != KV_BUSY && status != KV_NOT_FOUND) {
        /* unreached: the plan is made of what this leader has */
        (void)!kv_error_set(ret_error, status, "the members stay: %s", kv_status_text(status));
        return KV_STEP_REFUSED;
    }
    return KV_STEP_WAIT;
}

/* Nothing is open: what the newest configuration says is committed. */
static bool is_settled(const struct kv_replica *r)
{
    return r->raft.configuration_uncommitted_index == 0 && raft_transferee(&r->raft) == 0;
}

enum kv_member_step
kv_replica_wish(struct kv_replica *r, const struct kv_member_wish *wish, struct kv_error *ret_error)
{
    struct kv_member_sight sights[KV_MEMBERS_MAX];
    struct kv_members_view view;
    struct kv_members next;
    enum kv_member_step step;

    if (!kv_replica_is_leader(r)) {
        (void)!kv_error_set(ret_error, KV_NOT_LEADER, "only the leader changes the members");
        return KV_STEP_REFUSED;
    }
    if (!is_settled(r)) {
        return KV_STEP_WAIT;
    }
    view = look_at_members(r, sights);
    step = kv_members_plan(&view, wish, &next, ret_error);
    return take_step(r, step, &next, ret_error);
}

void kv_replica_on_join(void *arg,
                        const struct kv_net_join *join,
                        struct kv_net_join_answer *ret_answer)
{
    struct kv_replica *r = arg;
    const struct kv_replica_ops *ops = r->options.ops;
    const struct kv_peer *leader = kv_replica_peer(r, r->last_leader);
    const struct kv_member_wish wish = {
        .kind = KV_WISH_ADD,
        .address = join->peer_address,
        .nonce = join->nonce,
        .replaces = join->replaces,
        .stays = join->stays,
        .rejoins = join->rejoins,
    };

    (void)!kv_error_set(&ret_answer->reason, 0, "the cluster has no leader now");
    if (r->dead || !r->started) {
        return;
    }
    if (join->name_id != r->identity.name_id) {
        ret_answer->status =
            kv_error_set(&ret_answer->reason,
                         KV_INVALID,
                         "the new node is of a cluster of another name: give it --cluster%s%s, and "
                         "--cluster-id if the members have one",
                         r->identity.name[0] ? " " : "",
                         r->identity.name);
        return;
    }
    for (size_t i = 0; i < r->members.committed.n; i++) {
        const struct kv_raft_member *member = &r->members.committed.list[i];

        if (member->nonce == join->nonce && join->nonce != 0 &&
            strcmp(member->address, join->peer_address) == 0) {
            ret_answer->node_id = member->id;
            return;
        }
    }
    if (!kv_replica_is_leader(r)) {
        copy_address(ret_answer->leader_address, leader ? leader->address : "");
        return;
    }
    (void)!kv_error_set(&ret_answer->reason, 0, "it is being added");
    ret_answer->status =
        ops->check_change
            ? ops->check_change(r->options.arg, join->machine_version, &ret_answer->reason)
            : 0;
    if (ret_answer->status == 0 &&
        kv_replica_wish(r, &wish, &ret_answer->reason) == KV_STEP_REFUSED) {
        ret_answer->status = ret_answer->reason.status;
    }
}

/* ---------------------------------------------------------------- once a second */

/* How long each follower has had all that was committed at the look before. */
static void look_at_progress(struct kv_replica *r)
{
    struct kv_replica_members *members = &r->members;
    const bool is_new = members->looked_term != raft_current_term(&r->raft);

    if (is_new) {
        members->looked_term = raft_current_term(&r->raft);
    }
    for (size_t i = 0; i < r->n_peers; i++) {
        struct kv_peer *peer = &r->peers[i];
        const uint64_t match = peer->id ? kv_replica_match_index(r, peer->id) : 0;

        if (is_new || !peer->outbox.connected || match == 0 || match < members->looked_index) {
            peer->n_ready = 0;
        } else if (peer->n_ready < KV_MEMBER_READY_LOOKS) {
            peer->n_ready++;
        }
        peer->n_absent = is_new || peer->has_come || match > 0 ? 0 : peer->n_absent + 1;
    }
    members->looked_index = raft_commit_index(&r->raft);
}

static void change_by_itself(struct kv_replica *r)
{
    const struct kv_replica_ops *ops = r->options.ops;
    struct kv_member_sight sights[KV_MEMBERS_MAX];
    struct kv_error error = {0};
    struct kv_members_view view;
    struct kv_members next;
    enum kv_member_step step;

    if (!is_settled(r) ||
        (ops->check_change && ops->check_change(r->options.arg, 0, &error) != 0)) {
        return;
    }
    view = look_at_members(r, sights);
    step = kv_members_plan_next(&view, &next, &error);
    if (step != KV_STEP_NONE) {
        KV_LOG(INFO, "raft", "members", "next=\"%s\"", error.message);
        (void)take_step(r, step, &next, &error);
    }
}

void kv_replica_members_on_tick(struct kv_replica *r, uint64_t now_ms)
{
    kv_replica_contact_on_tick(r, now_ms);
    if (kv_replica_is_leader(r)) {
        look_at_progress(r);
        change_by_itself(r);
    }
}
