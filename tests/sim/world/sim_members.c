/* The profile `members`: an operator adds, replaces, removes, promotes and moves members while the
 * faults go on. A refusal is an answer like any other; an answer may be lost. The operator knows
 * which nodes will not come back: removes no others that are needed, and replaces them. */
#include "tests/sim/world/sim.h"

#include "common/assert.h"
#include "server/net/decode.h"

#include <inttypes.h>
#include <string.h>

enum {
    FIRST_MAX = 5,
    BEHIND_MS = 10000, /* a leader that was paused looks at old answers */
    SPLIT_ONE_IN = 20, /* runs */
    SPARE_IDS = 3,     /* to replace what is lost at the end */
    WISH_MEAN_MS = 1500,
    LOOK_MS = 1000,  /* after the faults */
    AWAY_LOOKS = 10, /* then nobody will tell a removed node so any more */
    DEADLINE_MS = 5000,
    LOST_PERMILLE = 150, /* of the answers */
    ARENA_BYTES = 65536,
    REMOVED = 7 /* exit code */
};

static uint64_t pick(struct sim *sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_MEMBERS, below);
}

void sim_members_choose(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;
    const unsigned n_first = 1 + (unsigned)pick(sim, FIRST_MAX);

    profile->n_nodes = sim->options.n_nodes ? sim->options.n_nodes : SIM_NODES_MAX;
    profile->n_first = n_first < profile->n_nodes ? n_first : profile->n_nodes;
    if (!(sim->options.faults_off & 1u << SIM_STRIKE)) {
        profile->strike_percent = (unsigned)pick(sim, 2) * (10 + (unsigned)pick(sim, 60));
        profile->is_split = sim_random(sim, SIM_RANDOM_STRIKES, SPLIT_ONE_IN) == 0;
    }
    if (profile->is_split) {
        profile->is_upgraded = false;
        profile->strike_percent = 0;
        profile->n_first = profile->n_nodes < 4 ? profile->n_nodes : 4;
        memset(profile->fault_every_ms, 0, sizeof profile->fault_every_ms);
    }
}

static void think(struct sim *sim)
{
    const uint64_t after_ms =
        sim->has_healed ? LOOK_MS : sim_random_time(sim, SIM_RANDOM_MEMBERS, WISH_MEAN_MS);

    sim_push(
        sim,
        (struct sim_event){.time_ns = sim->now_ns + after_ms * SIM_MS, .kind = SIM_EV_OPERATOR});
}

void sim_members_begin(struct sim *sim)
{
    if (sim->profile.n_first > 0) {
        kv_arena_init(&sim->admin.arena, ARENA_BYTES);
        sim->admin.n_given = sim->profile.n_first;
        think(sim);
    }
}

void sim_members_free(struct sim *sim)
{
    if (sim->profile.n_first > 0) {
        kv_arena_deinit(&sim->admin.arena);
        if (sim->admin.copy) {
            fake_disk_free(sim->admin.copy);
        }
    }
}

/* ---------------------------------------------------------------- who is a member */

/* The leader of the newest term; NULL: there is none. */
static const struct sim_node *leader_of(const struct sim *sim)
{
    const struct sim_node *leader = NULL;
    uint64_t term = 0;

    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        const struct sim_node *node = &sim->nodes[i];
        struct kv_replica_status status;

        if (node->is_up && kv_replica_is_leader(node->node->replica)) {
            kv_replica_status(node->node->replica, &status);
            leader = status.term > term ? node : leader;
            term = status.term > term ? status.term : term;
        }
    }
    return leader;
}

unsigned sim_members_newest(const struct sim *sim)
{
    return sim->profile.n_first > 0 ? sim->admin.n_given : sim->profile.n_nodes;
}

bool sim_members_has(const struct sim *sim, unsigned id)
{
    const struct sim_node *leader = sim->profile.n_first > 0 ? leader_of(sim) : NULL;

    return !leader || kv_members_find(kv_replica_members(leader->node->replica), id);
}

/* Bits by node. */
static uint32_t voters_of(const struct kv_members *members)
{
    uint32_t voters = 0;

    for (size_t i = 0; i < members->n; i++) {
        voters |= members->list[i].is_voter ? 1u << members->list[i].id : 0;
    }
    return voters;
}

/* Where the log of the node's disk ends, or its newest snapshot. */
static uint64_t stored_index(const struct sim *sim, unsigned id)
{
    const struct checked_disk *disk = &sim->checkers.nodes[id].disk;
    uint64_t index = disk->last_index;

    for (size_t i = 0; i < disk->n_snapshots; i++) {
        index = disk->snapshots[i].index > index ? disk->snapshots[i].index : index;
    }
    return index;
}

/* The last entry that any node had applied so long ago. */
static uint64_t applied_before(const struct sim *sim, uint64_t ms)
{
    const struct lives *lives = &sim->lives;
    size_t index = lives->n_applied;

    while (index > 0 && (lives->applied_ns[index - 1] == 0 ||
                         lives->applied_ns[index - 1] + ms * SIM_MS > sim->now_ns)) {
        index--;
    }
    return index;
}

/* A standby that becomes a voter has the log, up to what is new. It counts when the change is
 * committed: its leader may have been none. */
static void watch_promotion(const struct sim_node *leader)
{
    struct sim *sim = leader->sim;
    struct sim_admin *admin = &sim->admin;
    const struct kv_replica_members *members = &leader->node->replica->members;

    if (members->uncommitted_index == 0 && members->committed_index == admin->promotion_index) {
        if (admin->promoted_has < admin->promoted_needs) {
            sim_fail(sim,
                     "a standby with %" PRIu64 " entries becomes a voter, %" PRIu64
                     " were committed long ago",
                     admin->promoted_has,
                     admin->promoted_needs);
        }
        return;
    }
    for (size_t i = 0; i < members->newest.n; i++) {
        const struct kv_raft_member *member = &members->newest.list[i];
        const struct kv_raft_member *before = kv_members_find(&members->committed, member->id);

        if (member->is_voter && before && !before->is_voter) {
            admin->promotion_index = members->uncommitted_index;
            /* Its disk may have been replaced since it was heard last. */
            admin->promoted_has = sim->nodes[member->id].is_old
                                      ? UINT64_MAX
                                      : stored_index(sim, (unsigned)member->id);
            admin->promoted_needs = applied_before(sim, BEHIND_MS);
        }
    }
}

void sim_members_watch(struct sim_node *node)
{
    const struct kv_replica *replica = node->node->replica;
    const uint64_t change = replica->members.uncommitted_index + replica->members.committed_index;
    uint32_t voters;

    if (node->sim->profile.n_first == 0) {
        return;
    }
    voters = voters_of(kv_replica_members(replica));
    checkers_voters(&node->sim->checkers, node->id, voters);
    if (kv_replica_is_leader(replica)) {
        /* Guard 7. */
        if (!(voters & 1u << node->id)) {
            sim_fail(node->sim, "node %u leads, and is no voter", node->id);
        }
        sim_split_watch(node);
        if (change != node->seen_change) {
            watch_promotion(node);
            sim_strike(node);
        }
    }
    node->seen_change = change;
}

/* ---------------------------------------------------------------- what may be lost */

/* Will not come back, or may refuse to. */
static uint32_t lost_nodes(const struct sim *sim)
{
    uint32_t lost = 0;

    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        lost |= sim->nodes[i].is_lost || sim->nodes[i].is_damaged ? 1u << i : 0;
    }
    return lost;
}

static bool can_write(uint32_t voters, uint32_t lost)
{
    return 2 * __builtin_popcount(voters & ~lost) > __builtin_popcount(voters);
}

/* Also when the leader goes on with what it may be about to do: a standby becomes a voter, one that
 * is replaced or that the operator wants to be removed goes. */
static bool bears(const struct sim *sim, const struct kv_members *members, unsigned id)
{
    const uint32_t lost = lost_nodes(sim) | 1u << id;
    const uint32_t voters = voters_of(members) | 1u << id;
    uint32_t going = sim->now_ns < sim->admin.removes_ns ? 1u << sim->admin.removes : 0;

    for (size_t i = 0; i < members->n; i++) {
        going |= 1u << members->list[i].replaces;
    }
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        if (going & voters & ~lost & 1u << i && !can_write(voters & ~(1u << i), lost)) {
            return false;
        }
    }
    return can_write(voters, lost);
}

bool sim_members_can_lose(const struct sim *sim, unsigned id)
{
    const struct sim_node *leader = leader_of(sim);

    return leader && bears(sim, &leader->node->replica->members.newest, id) &&
           bears(sim, &leader->node->replica->members.committed, id);
}

static bool is_lost(const struct sim *sim, uint64_t id)
{
    return lost_nodes(sim) >> id & 1;
}

/* An operator does not remove one that is needed since others are lost. */
static bool may_go(const struct sim *sim, uint64_t id)
{
    const struct sim_node *leader = leader_of(sim);
    const uint32_t voters = leader ? voters_of(&leader->node->replica->members.newest) : 0;

    return is_lost(sim, id) || can_write(voters & ~(1u << id), lost_nodes(sim));
}

/* A member that is lost; 0: none is. One that was to replace another goes first: until then no
 * other member may change. */
static unsigned lost_member(const struct sim *sim)
{
    const struct sim_node *leader = leader_of(sim);
    unsigned found = 0;

    for (unsigned i = 1; leader && i <= sim->admin.n_given; i++) {
        const struct kv_raft_member *member =
            kv_members_find(&leader->node->replica->members.newest, i);

        if (sim->nodes[i].is_lost && member && (found == 0 || member->replaces)) {
            found = i;
        }
    }
    return found;
}

bool sim_members_is_standby(const struct sim *sim, unsigned id)
{
    const struct sim_node *leader = sim->profile.n_first > 0 ? leader_of(sim) : NULL;
    const struct kv_raft_member *member =
        leader ? kv_members_find(&leader->node->replica->members.newest, id) : NULL;

    return member && !member->is_voter;
}

/* As raft/members/members_plan.c promotes by itself. */
static bool is_odd(const struct kv_members *members, size_t voters_max)
{
    const size_t n_voters = kv_members_count_voters(members);
    size_t n_ready = 0;

    for (size_t i = 0; i < members->n; i++) {
        n_ready += !members->list[i].is_voter && !members->list[i].stays;
    }
    return n_voters % 2 == 0 ? n_ready == 0 || n_voters + 1 > voters_max
                             : n_ready < 2 || n_voters + 2 > voters_max;
}

bool sim_members_are_settled(const struct sim *sim)
{
    const struct sim_node *leader = sim->profile.n_first > 0 ? leader_of(sim) : NULL;

    if (!leader) {
        return sim->profile.n_first == 0;
    }
    const struct kv_members *members = &leader->node->replica->members.newest;

    for (size_t i = 0; i < members->n; i++) {
        if (kv_members_find(members, members->list[i].replaces)) {
            return false;
        }
    }
    return leader->node->replica->raft.configuration_uncommitted_index == 0 &&
           !sim->admin.is_asking && sim->admin.nonce == 0 && lost_member(sim) == 0 &&
           is_odd(members, kv_node_voters_max(leader->node));
}

/* ---------------------------------------------------------------- removed nodes */

bool sim_members_is_noted(const struct sim_node *node)
{
    uint64_t size = UINT64_MAX;

    /* The file may be empty. */
    (void)fake_disk_data(node->disk, "removed", &size);
    return size != UINT64_MAX;
}

bool sim_members_may_end(const struct sim_node *node)
{
    return node->is_told && node->exit_code == REMOVED;
}

void sim_members_watch_answer(struct sim_node *node, const struct kv_op *op, Kv__Code code)
{
    if (node->is_told && code == KV__CODE__OK && op->cls != KV_COMMAND_NODE) {
        sim_fail(node->sim, "node %u was told that it is removed, and serves", node->id);
    }
}

void sim_members_watch_packed(struct sim_node *node, const struct kv_op *op, struct kv_slice reply)
{
    Kv__Reply *unpacked = node->is_told ? kv__reply__unpack(NULL, reply.size, reply.data) : NULL;

    if (unpacked) {
        sim_members_watch_answer(node, op, unpacked->code);
        kv__reply__free_unpacked(unpacked, NULL);
    }
}

/* It is connected to one. */
static bool meets_member(const struct sim *sim, unsigned id)
{
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        if (sim->links[id][i].epoch != 0 && sim->nodes[i].is_up && sim_members_has(sim, i)) {
            return true;
        }
    }
    return false;
}

/* A node is not told of a removal that is not committed. */
static bool is_being_removed(const struct sim *sim, unsigned id)
{
    const struct sim_node *leader = leader_of(sim);

    return leader && kv_members_find(&leader->node->replica->members.committed, id);
}

/* One that knows no present member hears nothing. It must not serve, and the operator ends it. */
static void see_off(struct sim *sim)
{
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        /* Its files are gone, and so are the first members that could say what it has lost. */
        const bool waits = node->is_wiped && !node->has_log;
        struct kv_node_status status;

        if (!node->is_up || ((sim_members_has(sim, i) || is_being_removed(sim, i)) && !waits)) {
            sim->admin.n_away[i] = 0;
        } else if (++sim->admin.n_away[i] == AWAY_LOOKS) {
            kv_node_status_get(node->node, &status);
            if (status.serving) {
                sim_fail(sim, "node %u was removed long ago, and serves", i);
            }
            if (!waits && meets_member(sim, i)) {
                sim_fail(sim, "node %u was removed long ago, and no member tells it", i);
            }
            sim_note(sim, i, "is ended: it is no member, or waits for what is gone");
            sim_node_end(node, SIM_END_KILLED);
            node->is_lost = true;
        }
    }
}

/* All have the same members, with their roles and addresses. */
static void check_same(struct sim *sim, unsigned id)
{
    const struct sim_node *leader = leader_of(sim);
    const struct kv_members *ours;
    const struct kv_members *theirs;

    if (!leader || !sim->nodes[id].is_up) {
        return;
    }
    ours = kv_replica_members(sim->nodes[id].node->replica);
    theirs = kv_replica_members(leader->node->replica);
    for (size_t i = 0; i < theirs->n; i++) {
        const struct kv_raft_member *a = &ours->list[i];
        const struct kv_raft_member *b = &theirs->list[i];

        if (ours->n != theirs->n || ours->last_id != theirs->last_id || a->id != b->id ||
            a->is_voter != b->is_voter || strcmp(a->address, b->address) != 0) {
            sim_fail(sim, "at the end node %u has other members than node %u", id, leader->id);
        }
    }
}

void sim_members_check_end(struct sim *sim)
{
    for (unsigned i = 1; i <= sim->profile.n_nodes && sim->profile.n_first > 0; i++) {
        check_same(sim, i);
        if (sim_members_is_noted(&sim->nodes[i]) && sim_members_has(sim, i)) {
            sim_fail(sim, "node %u was told that it is removed, and is a member", i);
        }
    }
}

/* ---------------------------------------------------------------- answers */

static void start_joined(struct sim *sim, unsigned by, const Kv__MemberAddResult *result)
{
    struct sim_admin *admin = &sim->admin;
    struct sim_node *node;

    /* The operator goes on with one directory until it has an id. */
    if (result->node_id != admin->n_given + 1) {
        sim_fail(sim,
                 "a new node gets id %" PRIu64 ", the newest one was %u",
                 result->node_id,
                 admin->n_given);
        return;
    }
    sim->has_begun = true;
    node = &sim->nodes[++admin->n_given];
    admin->nonce = 0;
    node->joined_by = by;
    node->joined_cluster_id = result->cluster_id;
    node->is_lost = false;
    sim_push(sim,
             (struct sim_event){.time_ns = sim->now_ns + SIM_MS * (1 + pick(sim, 500)),
                                .kind = SIM_EV_START,
                                .node = (uint8_t)node->id,
                                .incarnation = node->incarnation});
}

bool sim_members_on_reply(struct sim_node *node, const struct kv_op *op, const Kv__Reply *reply)
{
    struct sim *sim = node->sim;
    struct sim_admin *admin = &sim->admin;

    if (op != &admin->op) {
        return false;
    }
    admin->is_asking = false;
    if (node->is_closing || sim_chance(sim, SIM_RANDOM_MEMBERS, LOST_PERMILLE)) {
        sim_note(sim, node->id, "its answer to the operator is lost");
        return true;
    }
    sim_note(sim,
             node->id,
             "answers the operator: %s %.70s",
             kv_status_name(-(int)reply->code),
             reply->message);
    if (reply->code == KV__CODE__OK && reply->result_case == KV__REPLY__RESULT_MEMBER_ADD) {
        start_joined(sim, node->id, reply->member_add);
    } else if (reply->code == KV__CODE__INVALID) {
        /* Each wish makes sense by itself. */
        sim_fail(sim, "the operator is told: %s", reply->message);
    } else if (reply->code == KV__CODE__NOT_FOUND) {
        admin->replaces = 0; /* it was removed */
    }
    return true;
}

/* ---------------------------------------------------------------- wishes */

static void submit(struct sim_node *node, const Kv__Request *request)
{
    struct sim_admin *admin = &node->sim->admin;
    struct kv_decoded_request decoded;
    struct kv_error error;
    const size_t size = kv__request__get_packed_size(request);
    uint8_t *bytes;

    kv_arena_reset(&admin->arena);
    bytes = kv_arena_alloc(&admin->arena, size);
    KV_ASSERT(bytes);
    kv__request__pack(request, bytes);
    KV_ASSERT(kv_decode_request(&admin->arena,
                                kv_slice_of(bytes, size),
                                kv_machine_settings_of(node->node->machine),
                                &decoded,
                                &error) == 0 &&
              decoded.status == 0);
    admin->op = (struct kv_op){.request = decoded.request,
                               .bytes = decoded.bytes,
                               .cls = decoded.cls,
                               .gate = decoded.gate,
                               .listener = &admin->listener,
                               .deadline_ns = sim_node_now_ns(node) + DEADLINE_MS * SIM_MS};
    if (node->sim->history.access) {
        sim_login_stamp(node, KV_IDENTITY_ADMINISTRATOR, &admin->arena, &admin->op);
    }
    admin->is_asking = true;
    kv_node_submit(node->node, &admin->op);
    sim_node_turn(node);
}

/* The leader may do so until the deadline, whatever becomes of the answer. */
static void will_remove(struct sim *sim, uint64_t id)
{
    sim->admin.removes = id;
    sim->admin.removes_ns = sim->now_ns + 2 * DEADLINE_MS * SIM_MS;
}

static void add(struct sim_node *node)
{
    struct sim *sim = node->sim;
    struct sim_admin *admin = &sim->admin;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberAdd command = KV__MEMBER_ADD__INIT;

    if (admin->nonce == 0) {
        const unsigned lost = lost_member(sim);

        admin->nonce = 1 + pick(sim, UINT64_C(1) << 40);
        admin->replaces = lost ? lost : pick(sim, 2) ? 1 + pick(sim, admin->n_given) : 0;
    }
    admin->replaces = may_go(sim, admin->replaces) ? admin->replaces : 0;
    will_remove(sim, admin->replaces);
    command.peer_address = sim->addresses[admin->n_given];
    command.nonce = admin->nonce;
    command.replaces = admin->replaces;
    command.stay = admin->nonce % 8 == 0 && admin->replaces == 0;
    request.id = 1;
    request.command_case = KV__REQUEST__COMMAND_MEMBER_ADD;
    request.member_add = &command;
    sim_note(
        sim, node->id, "is asked to add node %u for %" PRIu64, admin->n_given + 1, admin->replaces);
    /* One that cannot be replaced is left alone at the next try. */
    admin->replaces = pick(sim, 4) ? admin->replaces : 0;
    submit(node, &request);
}

static void change(struct sim_node *node)
{
    struct sim *sim = node->sim;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberRemove remove = KV__MEMBER_REMOVE__INIT;
    Kv__MemberPromote promote = KV__MEMBER_PROMOTE__INIT;
    Kv__MemberUpdate update = KV__MEMBER_UPDATE__INIT;
    const unsigned lost = sim->has_healed ? lost_member(sim) : 0;
    const uint64_t id = lost ? lost : 1 + pick(sim, sim->admin.n_given);
    const uint64_t throw = lost || !may_go(sim, id) ? (lost ? 0 : 9) : pick(sim, 10);
    char address[32];

    request.id = 1;
    if (throw < 5) {
        remove.node_id = id;
        remove.yes = lost || pick(sim, 2) == 0;
        will_remove(sim, id);
        request.command_case = KV__REQUEST__COMMAND_MEMBER_REMOVE;
        request.member_remove = &remove;
    } else if (throw < 8) {
        promote.node_id = id;
        promote.yes = pick(sim, 4) > 0;
        request.command_case = KV__REQUEST__COMMAND_MEMBER_PROMOTE;
        request.member_promote = &promote;
    } else {
        (void)snprintf(address, sizeof address, "node%u:%u", (unsigned)id, 4800 + (unsigned) throw);
        update.node_id = id;
        update.peer_address = address;
        request.command_case = KV__REQUEST__COMMAND_MEMBER_UPDATE;
        request.member_update = &update;
    }
    sim_note(sim,
             node->id,
             "is asked to %s node %" PRIu64,
             throw < 5   ? "remove"
             : throw < 8 ? "promote"
                         : "move",
             id);
    submit(node, &request);
}

/* Members of an older cluster that are lost, and some that are only away. */
static void give_up(struct sim_node *node)
{
    struct sim *sim = node->sim;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__UpgradeWithout command = KV__UPGRADE_WITHOUT__INIT;
    uint64_t ids[SIM_NODES_MAX];

    command.node_ids = ids;
    for (unsigned i = 1; i <= sim->admin.n_given; i++) {
        struct sim_node *other = &sim->nodes[i];

        if (sim_members_has(sim, i) && !other->is_up &&
            (other->is_lost || (!sim->has_healed && pick(sim, 2) == 0))) {
            other->is_given_up = true;
            ids[command.n_node_ids++] = i;
            sim_note(sim, node->id, "is asked for an upgrade without node %u", i);
        }
    }
    request.id = 1;
    request.command_case = KV__REQUEST__COMMAND_UPGRADE_WITHOUT;
    request.upgrade_without = &command;
    submit(node, &request);
}

static bool is_older(const struct sim *sim)
{
    const struct sim_node *leader = leader_of(sim);

    return leader && kv_machine_version(leader->node->machine) < KV_MEMBERS_VERSION;
}

/* After the faults, only what is left to do. */
static void ask(struct sim *sim, struct sim_node *node)
{
    const bool is_joining = sim->admin.nonce != 0;
    const unsigned n_left = sim->profile.n_nodes - sim->admin.n_given;

    if (is_older(sim) && (sim->has_healed ? lost_member(sim) > 0 : pick(sim, 2) == 0)) {
        give_up(node);
    } else if (sim->has_healed) {
        if (is_joining || (lost_member(sim) && n_left > 0)) {
            add(node);
        } else if (lost_member(sim)) {
            change(node);
        }
    } else if (n_left > (is_joining ? 0 : SPARE_IDS) && pick(sim, 10) < (is_joining ? 8 : 5)) {
        add(node);
    } else {
        change(node);
    }
}

void sim_members_on_event(struct sim *sim)
{
    const struct sim_node *leader = leader_of(sim);
    const unsigned id =
        leader && pick(sim, 5) ? leader->id : 1 + (unsigned)pick(sim, sim->profile.n_nodes);
    struct sim_node *node = &sim->nodes[id];

    if (sim->has_healed) {
        see_off(sim);
        sim_copies_put_back(sim);
    } else {
        sim_copies_take(sim);
    }
    if (!sim->admin.is_asking && node->is_up && node->paused_until_ns <= sim->now_ns) {
        ask(sim, node);
    }
    think(sim);
}
