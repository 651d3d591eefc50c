/* Which single change comes next: for a command, or by itself. */
#include "raft/members/members.h"

#include "common/format.h"
#include "common/text/spelling.h"
#include "proto/reserved_member.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* ---------------------------------------------------------------- voters that can be spared */

static const struct kv_member_sight *sight_of(const struct kv_members_view *view,
                                              const struct kv_raft_member *member)
{
    return &view->sights[member - view->members->list];
}

static bool is_ready(const struct kv_members_view *view, const struct kv_raft_member *member)
{
    const struct kv_member_sight *sight = sight_of(view, member);

    return sight->is_connected && sight->can_vote && sight->n_ready >= KV_MEMBER_READY_LOOKS;
}

/* Of the voters as they would be. */
struct quorum {
    size_t n_voters;
    size_t n_connected;
    size_t n_ready; /* that have all that is committed: entries can be committed at once */
    uint64_t away[KV_MEMBERS_MAX];
    size_t n_away;
};

/* Without the member `removed`, with `promoted` as a voter; 0: none. */
static struct quorum
quorum_after(const struct kv_members_view *view, uint64_t removed, uint64_t promoted)
{
    struct quorum quorum = {0};

    for (size_t i = 0; i < view->members->n; i++) {
        const struct kv_raft_member *member = &view->members->list[i];

        if (member->id == removed || (!member->is_voter && member->id != promoted)) {
            continue;
        }
        quorum.n_voters++;
        quorum.n_ready += member->id == view->leader_id || is_ready(view, member);
        if (view->sights[i].is_connected) {
            quorum.n_connected++;
        } else {
            quorum.away[quorum.n_away++] = member->id;
        }
    }
    return quorum;
}

static size_t majority_of(const struct quorum *quorum)
{
    return quorum->n_voters / 2 + 1;
}

static bool can_write(const struct quorum *quorum)
{
    return quorum->n_connected >= majority_of(quorum);
}

static bool can_spare_one(const struct quorum *quorum)
{
    return quorum->n_connected > majority_of(quorum);
}

/* ---------------------------------------------------------------- texts */

static enum kv_member_step refuse(struct kv_error *ret_error, int status, const char *format, ...)
    KV_PRINTF(3, 4);

static enum kv_member_step refuse(struct kv_error *ret_error, int status, const char *format, ...)
{
    va_list arguments;

    ret_error->status = status;
    va_start(arguments, format);
    kv_vformat(ret_error->message, sizeof ret_error->message, format, arguments);
    va_end(arguments);
    return KV_STEP_REFUSED;
}

static const char *amount(uint64_t bytes, char text[32])
{
    static const char *const units[] = {"KB", "MB", "GB", "TB"};
    double value = (double)bytes / 1000;
    size_t unit = 0;

    while (value >= 1000 && unit + 1 < sizeof units / sizeof units[0]) {
        value /= 1000;
        unit++;
    }
    snprintf(text, 32, "%.1f %s", value, units[unit]);
    return text;
}

static enum kv_member_step refuse_quorum(const struct quorum *after, struct kv_error *ret_error)
{
    char names[160] = "";
    size_t used = 0;

    for (size_t i = 0; i < after->n_away && used + 32 < sizeof names; i++) {
        used += (size_t)snprintf(names + used,
                                 sizeof names - used,
                                 "%s%" PRIu64,
                                 i == 0                   ? ""
                                 : i + 1 == after->n_away ? " and "
                                                          : ", ",
                                 after->away[i]);
    }
    return refuse(ret_error,
                  KV_CONDITION_FAILED,
                  "of the %zu voters left node%s %s do%s not answer: nothing could be written any "
                  "more. Bring %s back, or add a node first",
                  after->n_voters,
                  after->n_away > 1 ? "s" : "",
                  names,
                  after->n_away > 1 ? "" : "es",
                  after->n_away > 1 ? "them" : "it");
}

/* ---------------------------------------------------------------- the configurations */

static void
remove_member(const struct kv_members *members, uint64_t id, struct kv_members *ret_next)
{
    *ret_next = *members;
    ret_next->n = 0;
    for (size_t i = 0; i < members->n; i++) {
        if (members->list[i].id != id) {
            ret_next->list[ret_next->n++] = members->list[i];
        }
    }
}

static struct kv_raft_member *change_member(const struct kv_members *members,
                                            const struct kv_raft_member *member,
                                            struct kv_members *ret_next)
{
    *ret_next = *members;
    return &ret_next->list[member - members->list];
}

/* The member that takes another one's place while both are there; NULL: none does. */
static const struct kv_raft_member *replacement(const struct kv_members *members)
{
    for (size_t i = 0; i < members->n; i++) {
        const struct kv_raft_member *member = &members->list[i];

        if (member->replaces && kv_members_find(members, member->replaces)) {
            return member;
        }
    }
    return NULL;
}

static enum kv_member_step refuse_busy(const struct kv_members_view *view,
                                       const struct kv_raft_member *new_member,
                                       struct kv_error *ret_error)
{
    char text[32];

    return refuse(ret_error,
                  KV_BUSY,
                  "members are being changed: node %" PRIu64 " replaces node %" PRIu64 ", %s to go",
                  new_member->id,
                  new_member->replaces,
                  amount(sight_of(view, new_member)->behind_bytes, text));
}

/* ---------------------------------------------------------------- commands */

static const struct kv_raft_member *find_address(const struct kv_members *members,
                                                 const char *address)
{
    for (size_t i = 0; i < members->n; i++) {
        if (strcmp(members->list[i].address, address) == 0) {
            return &members->list[i];
        }
    }
    return NULL;
}

/* A host, a port and nothing else: the text goes into the configuration. */
static bool is_address(const char *address)
{
    char parsed[KV_ADDRESS_BYTES];

    return kv_parse_address(kv_slice_str(address), 0, parsed) == 0 &&
           strcmp(parsed, address) == 0 && address[0] != ':' &&
           strcmp(strrchr(address, ':'), ":0") != 0 && !strpbrk(address, " \t\r\n");
}

static enum kv_member_step refuse_address(const char *address, struct kv_error *ret_error)
{
    return refuse(ret_error,
                  KV_INVALID,
                  "\"%.80s\" is not an address that other nodes can connect to: use HOST:PORT or "
                  "[IPV6]:PORT",
                  address);
}

/* Where a member says that others reach it; NULL: it does not say, or is not there now. */
static const char *said_address(const struct kv_members_view *view,
                                const struct kv_raft_member *member)
{
    const struct kv_member_sight *sight = sight_of(view, member);

    return sight->is_connected && sight->address && is_address(sight->address) ? sight->address
                                                                               : NULL;
}

static enum kv_member_step plan_move(const struct kv_members_view *view,
                                     const struct kv_member_wish *wish,
                                     struct kv_members *ret_next,
                                     struct kv_error *ret_error)
{
    const struct kv_raft_member *member = kv_members_find(view->members, wish->id);
    const struct kv_raft_member *owner = find_address(view->members, wish->address);
    struct kv_raft_member *moved;
    const char *said;

    if (!member) {
        return refuse(ret_error, KV_NOT_FOUND, "node %" PRIu64 " is not a member", wish->id);
    }
    said = said_address(view, member);
    if (strcmp(member->address, wish->address) == 0) {
        return KV_STEP_NONE;
    }
    if (!is_address(wish->address)) {
        return refuse_address(wish->address, ret_error);
    }
    if (owner && owner->id != member->replaces) {
        return refuse(
            ret_error, KV_EXISTS, "%s is node %" PRIu64 "'s address", wish->address, owner->id);
    }
    if (said && strcmp(said, wish->address) != 0) {
        return refuse(ret_error,
                      KV_CONDITION_FAILED,
                      "node %" PRIu64 " says that it is at %s: start it with --peer-address %s "
                      "instead",
                      wish->id,
                      said,
                      wish->address);
    }
    moved = change_member(view->members, member, ret_next);
    snprintf(moved->address, sizeof moved->address, "%s", wish->address);
    return KV_STEP_CHANGE;
}

/* May the new node take the place that it asks for? */
static enum kv_member_step check_replacement(const struct kv_members_view *view,
                                             const struct kv_member_wish *wish,
                                             struct kv_error *ret_error)
{
    const struct kv_raft_member *other = replacement(view->members);

    if (wish->replaces == 0) {
        return KV_STEP_CHANGE;
    }
    if (wish->stays) {
        return refuse(ret_error,
                      KV_INVALID,
                      "a node that never votes cannot take the place of node %" PRIu64
                      ": leave out --stay or --replaces",
                      wish->replaces);
    }
    if (!kv_members_find(view->members, wish->replaces)) {
        return refuse(ret_error,
                      KV_NOT_FOUND,
                      "node %" PRIu64 " is not a member: start the new node without --replaces",
                      wish->replaces);
    }
    return other ? refuse_busy(view, other, ret_error) : KV_STEP_CHANGE;
}

/* No node has had the id of a reserved member, so none has voted or confirmed entries under it. The
 * new node learns the id only when its own nonce is committed. */
static bool takes_reservation(const struct kv_raft_member *owner, const struct kv_member_wish *wish)
{
    return owner && kv_nonce_is_reserved(owner->nonce) && !owner->is_voter &&
           !kv_nonce_is_reserved(wish->nonce) && wish->replaces == 0;
}

static enum kv_member_step plan_add(const struct kv_members_view *view,
                                    const struct kv_member_wish *wish,
                                    struct kv_members *ret_next,
                                    struct kv_error *ret_error)
{
    const struct kv_members *members = view->members;
    const struct kv_raft_member *owner = find_address(members, wish->address);
    struct kv_raft_member *added;
    enum kv_member_step step;

    for (size_t i = 0; i < members->n; i++) {
        if (members->list[i].nonce == wish->nonce && wish->nonce != 0) {
            const struct kv_member_wish to_move = {.id = members->list[i].id,
                                                   .address = wish->address};

            /* It has started again before it heard the answer, perhaps elsewhere. */
            return plan_move(view, &to_move, ret_next, ret_error);
        }
    }
    if (wish->nonce == 0) {
        return refuse(ret_error, KV_INVALID, "the new node has no number of its own: nonce is 0");
    }
    if (!is_address(wish->address)) {
        return refuse_address(wish->address, ret_error);
    }
    if (takes_reservation(owner, wish)) {
        added = change_member(members, owner, ret_next);
        added->nonce = wish->nonce;
        added->stays = owner->stays || wish->stays;
        return KV_STEP_CHANGE;
    }
    if (owner && owner->id != wish->replaces) {
        return refuse(ret_error,
                      KV_EXISTS,
                      "%s is node %" PRIu64 "'s; --replaces %" PRIu64 " takes its place",
                      wish->address,
                      owner->id,
                      owner->id);
    }
    step = check_replacement(view, wish, ret_error);
    if (step != KV_STEP_CHANGE) {
        return step;
    }
    if (members->n == KV_MEMBERS_MAX) {
        return refuse(ret_error,
                      KV_CONDITION_FAILED,
                      "the cluster has %u members, and cannot have more: remove one first",
                      KV_MEMBERS_MAX);
    }
    *ret_next = *members;
    added = &ret_next->list[ret_next->n++];
    *added = (struct kv_raft_member){
        .id = ++ret_next->last_id,
        .nonce = wish->nonce,
        .replaces = wish->replaces,
        .stays = wish->stays,
    };
    snprintf(added->address, sizeof added->address, "%s", wish->address);
    return KV_STEP_CHANGE;
}

/* Adds a node that has lost its files, in the place of the member at its address. A standby there
 * is removed first: it may be an earlier attempt of this node, whose files were lost as well. */
static enum kv_member_step plan_rejoin(const struct kv_members_view *view,
                                       const struct kv_member_wish *wish,
                                       struct kv_members *ret_next,
                                       struct kv_error *ret_error)
{
    const struct kv_members *members = view->members;
    const struct kv_raft_member *standby = NULL;
    struct kv_member_wish to_add = *wish;

    for (size_t i = 0; i < members->n; i++) {
        if (members->list[i].nonce == wish->nonce) {
            return plan_add(view, wish, ret_next, ret_error);
        }
    }
    for (size_t i = 0; i < members->n; i++) {
        const struct kv_raft_member *member = &members->list[i];

        if (strcmp(member->address, wish->address) != 0 || takes_reservation(member, wish)) {
            continue;
        }
        if (sight_of(view, member)->is_connected) {
            return refuse(ret_error,
                          KV_BUSY,
                          "node %" PRIu64 " still answers at %s: stop it, or stop the new node",
                          member->id,
                          member->address);
        }
        if (member->is_voter) {
            to_add.replaces = member->id;
        } else {
            standby = member;
        }
    }
    if (standby) {
        remove_member(members, standby->id, ret_next);
        return KV_STEP_CHANGE;
    }
    return plan_add(view, &to_add, ret_next, ret_error);
}

static enum kv_member_step plan_remove(const struct kv_members_view *view,
                                       const struct kv_member_wish *wish,
                                       struct kv_members *ret_next,
                                       struct kv_error *ret_error)
{
    const struct kv_raft_member *member = kv_members_find(view->members, wish->id);
    const struct kv_raft_member *newcomer = replacement(view->members);
    const struct quorum before = quorum_after(view, 0, 0);
    const struct quorum after = quorum_after(view, wish->id, 0);

    if (!member) {
        return kv_members_has_removed(view->members, wish->id)
                   ? KV_STEP_NONE
                   : refuse(ret_error, KV_NOT_FOUND, "node %" PRIu64 " is not a member", wish->id);
    }
    remove_member(view->members, wish->id, ret_next);
    if (!member->is_voter) {
        return KV_STEP_CHANGE;
    }
    if (after.n_voters == 0) {
        return refuse(ret_error,
                      KV_CONDITION_FAILED,
                      "node %" PRIu64 " is the only voter: add the node that takes its place first",
                      wish->id);
    }
    /* The removal of either ends a replacement; what else goes on meanwhile would weaken both. */
    if (newcomer && member != newcomer && member->id != newcomer->replaces) {
        return refuse_busy(view, newcomer, ret_error);
    }
    if (!can_write(&after)) {
        return refuse_quorum(&after, ret_error);
    }
    if (can_spare_one(&before) && !can_spare_one(&after) && !wish->yes) {
        return refuse(ret_error,
                      KV_CONDITION_FAILED,
                      "after this the loss of one more node stops all writes; --yes does it");
    }
    return wish->id == view->leader_id ? KV_STEP_HAND_OVER : KV_STEP_CHANGE;
}

static enum kv_member_step refuse_laggard(const struct kv_members_view *view,
                                          const struct kv_raft_member *member,
                                          struct kv_error *ret_error)
{
    const struct kv_member_sight *sight = sight_of(view, member);
    char text[32];

    if (!sight->is_connected) {
        return refuse(ret_error,
                      KV_CONDITION_FAILED,
                      "node %" PRIu64 " does not answer: start it first",
                      member->id);
    }
    if (!sight->can_vote) {
        return refuse(ret_error,
                      KV_CONDITION_FAILED,
                      "node %" PRIu64 " has no room on its disk, or its state is corrupt",
                      member->id);
    }
    if (sight->behind_bytes < KV_MIB) {
        return KV_STEP_WAIT;
    }
    return refuse(ret_error,
                  KV_CONDITION_FAILED,
                  "node %" PRIu64 " is %s behind; it is promoted by itself when it is not",
                  member->id,
                  amount(sight->behind_bytes, text));
}

static enum kv_member_step plan_promote(const struct kv_members_view *view,
                                        const struct kv_member_wish *wish,
                                        struct kv_members *ret_next,
                                        struct kv_error *ret_error)
{
    const struct kv_raft_member *member = kv_members_find(view->members, wish->id);
    const struct kv_raft_member *newcomer = replacement(view->members);
    const struct quorum after = quorum_after(view, 0, wish->id);

    if (!member) {
        return refuse(ret_error, KV_NOT_FOUND, "node %" PRIu64 " is not a member", wish->id);
    }
    if (member->is_voter) {
        return KV_STEP_NONE;
    }
    if (newcomer && newcomer != member) {
        return refuse_busy(view, newcomer, ret_error);
    }
    if (!is_ready(view, member)) {
        return refuse_laggard(view, member, ret_error);
    }
    if (!can_write(&after)) {
        return refuse_quorum(&after, ret_error);
    }
    if (after.n_voters == 2 && !wish->yes) {
        return refuse(ret_error,
                      KV_CONDITION_FAILED,
                      "then both nodes are needed to write, until there is a third; --yes does it");
    }
    /* It is connected, so that no fewer voters can be spared than before. */
    change_member(view->members, member, ret_next)->is_voter = true;
    return KV_STEP_CHANGE;
}

/* A node that began alone has no address in the log. Its first other member must find one there. */
static enum kv_member_step plan_own_address(const struct kv_members_view *view,
                                            struct kv_members *ret_next,
                                            struct kv_error *ret_error)
{
    const struct kv_raft_member *own = kv_members_find(view->members, view->leader_id);
    const struct kv_member_wish wish = {.id = own->id, .address = said_address(view, own)};

    return wish.address && !is_address(own->address) ? plan_move(view, &wish, ret_next, ret_error)
                                                     : KV_STEP_NONE;
}

enum kv_member_step kv_members_plan(const struct kv_members_view *view,
                                    const struct kv_member_wish *wish,
                                    struct kv_members *ret_next,
                                    struct kv_error *ret_error)
{
    switch (wish->kind) {
    case KV_WISH_ADD:
        return plan_own_address(view, ret_next, ret_error) == KV_STEP_CHANGE ? KV_STEP_CHANGE
               : wish->rejoins ? plan_rejoin(view, wish, ret_next, ret_error)
                               : plan_add(view, wish, ret_next, ret_error);
    case KV_WISH_REMOVE:
        return plan_remove(view, wish, ret_next, ret_error);
    case KV_WISH_PROMOTE:
        return plan_promote(view, wish, ret_next, ret_error);
    case KV_WISH_MOVE:
        return plan_move(view, wish, ret_next, ret_error);
    }
    return KV_STEP_NONE; /* unreached: all cases return */
}

/* ---------------------------------------------------------------- by itself */

static enum kv_member_step promote(const struct kv_members_view *view,
                                   const struct kv_raft_member *member,
                                   struct kv_members *ret_next,
                                   struct kv_error *ret_error)
{
    const struct quorum after = quorum_after(view, 0, member->id);

    if (!can_write(&after)) {
        return KV_STEP_NONE;
    }
    change_member(view->members, member, ret_next)->is_voter = true;
    (void)!kv_error_set(ret_error, 0, "node %" PRIu64 " becomes a voter", member->id);
    return KV_STEP_CHANGE;
}

/* A live voter goes when the new one votes, and the voters left can write without it at once; one
 * that is away before that, so that fewer are needed to write. */
static enum kv_member_step go_on_replacing(const struct kv_members_view *view,
                                           const struct kv_raft_member *newcomer,
                                           struct kv_members *ret_next,
                                           struct kv_error *ret_error)
{
    const struct kv_raft_member *old = kv_members_find(view->members, newcomer->replaces);
    const struct quorum after = quorum_after(view, old->id, 0);
    const struct kv_member_sight *sight = sight_of(view, newcomer);
    const bool is_there = sight->is_connected && sight->can_vote;

    if (newcomer->is_voter ? !is_there : !is_ready(view, newcomer)) {
        return KV_STEP_NONE;
    }
    if (!newcomer->is_voter && old->is_voter &&
        (sight_of(view, old)->is_connected || after.n_voters == 0)) {
        return promote(view, newcomer, ret_next, ret_error);
    }
    if (!can_write(&after) || (old->is_voter && sight_of(view, old)->is_connected &&
                               after.n_ready < majority_of(&after))) {
        return KV_STEP_NONE;
    }
    (void)!kv_error_set(ret_error,
                        0,
                        "node %" PRIu64 " is removed: node %" PRIu64 " takes its place",
                        old->id,
                        newcomer->id);
    if (old->id == view->leader_id) {
        return KV_STEP_HAND_OVER;
    }
    remove_member(view->members, old->id, ret_next);
    return KV_STEP_CHANGE;
}

/* Only to an odd number: an even one bears no more losses, and needs more voters to write. */
static enum kv_member_step promote_ready(const struct kv_members_view *view,
                                         struct kv_members *ret_next,
                                         struct kv_error *ret_error)
{
    const size_t n_voters = kv_members_count_voters(view->members);
    const struct kv_raft_member *first = NULL;
    size_t n_ready = 0;

    for (size_t i = 0; i < view->members->n; i++) {
        const struct kv_raft_member *member = &view->members->list[i];

        if (member->is_voter || member->stays || !is_ready(view, member)) {
            continue;
        }
        /* It takes the place of a voter that has gone, however many there may be. */
        if (member->replaces && n_voters % 2 == 0) {
            return promote(view, member, ret_next, ret_error);
        }
        first = first ? first : member;
        n_ready++;
    }
    if ((n_voters % 2 == 0 && n_ready >= 1 && n_voters + 1 <= view->voters_max) ||
        (n_voters % 2 == 1 && n_ready >= 2 && n_voters + 2 <= view->voters_max)) {
        return promote(view, first, ret_next, ret_error);
    }
    return KV_STEP_NONE;
}

/* Two members would have one address, and neither takes the place of the other. */
static bool
share_address(const struct kv_members *members, const struct kv_raft_member *a, size_t at)
{
    const struct kv_raft_member *b = &members->list[at];

    return a != b && strcmp(a->address, b->address) == 0 && a->replaces != b->id &&
           b->replaces != a->id;
}

/* Who would have the address of another one stays where it was, which may be in the way of a third
 * one. */
static void take_back_shared(const struct kv_members *from, struct kv_members *next)
{
    for (bool is_done = false; !is_done;) {
        bool is_shared[KV_MEMBERS_MAX] = {false};

        is_done = true;
        for (size_t i = 0; i < next->n; i++) {
            for (size_t k = 0; k < next->n; k++) {
                is_shared[i] = is_shared[i] || share_address(next, &next->list[i], k);
            }
        }
        for (size_t i = 0; i < next->n; i++) {
            if (is_shared[i] && strcmp(next->list[i].address, from->list[i].address) != 0) {
                next->list[i] = from->list[i];
                is_done = false;
            }
        }
    }
}

/* Nodes that have moved say so themselves. All go at once, since they may have exchanged their
 * addresses. */
static enum kv_member_step follow_addresses(const struct kv_members_view *view,
                                            struct kv_members *ret_next,
                                            struct kv_error *ret_error)
{
    enum kv_member_step step = KV_STEP_NONE;

    *ret_next = *view->members;
    for (size_t i = 0; i < ret_next->n; i++) {
        struct kv_raft_member *member = &ret_next->list[i];
        const char *said = said_address(view, &view->members->list[i]);

        if (said) {
            snprintf(member->address, sizeof member->address, "%s", said);
        }
    }
    take_back_shared(view->members, ret_next);
    for (size_t i = 0; i < ret_next->n && step == KV_STEP_NONE; i++) {
        const struct kv_raft_member *member = &ret_next->list[i];

        if (strcmp(member->address, view->members->list[i].address) != 0) {
            (void)!kv_error_set(
                ret_error, 0, "node %" PRIu64 " is at %s now", member->id, member->address);
            step = KV_STEP_CHANGE;
        }
    }
    return step;
}

/* A member keeps its name until it says another one. */
static enum kv_member_step follow_names(const struct kv_members_view *view,
                                        struct kv_members *ret_next,
                                        struct kv_error *ret_error)
{
    enum kv_member_step step = KV_STEP_NONE;

    *ret_next = *view->members;
    ret_next->stays_unchanged = view->members->is_unchanged;
    for (size_t i = 0; i < ret_next->n; i++) {
        struct kv_raft_member *member = &ret_next->list[i];
        const struct kv_member_sight *sight = &view->sights[i];

        if (sight->is_connected && sight->name && strcmp(sight->name, member->name) != 0) {
            snprintf(member->name, sizeof member->name, "%s", sight->name);
            (void)!kv_error_set(ret_error, 0, "node %" PRIu64 " has a new name", member->id);
            step = KV_STEP_CHANGE;
        }
    }
    return step;
}

enum kv_member_step kv_members_plan_next(const struct kv_members_view *view,
                                         struct kv_members *ret_next,
                                         struct kv_error *ret_error)
{
    const struct kv_raft_member *newcomer = replacement(view->members);
    enum kv_member_step step = follow_addresses(view, ret_next, ret_error);

    for (size_t i = 0; i < view->members->n && step == KV_STEP_NONE; i++) {
        const struct kv_raft_member *member = &view->members->list[i];

        if (!member->is_voter && view->sights[i].n_absent >= KV_MEMBER_ABSENT_LOOKS) {
            remove_member(view->members, member->id, ret_next);
            (void)!kv_error_set(
                ret_error, 0, "node %" PRIu64 " is removed: it was never connected", member->id);
            return KV_STEP_CHANGE;
        }
    }
    if (step == KV_STEP_NONE) {
        step = follow_names(view, ret_next, ret_error);
    }
    if (step != KV_STEP_NONE) {
        return step;
    }
    return newcomer ? go_on_replacing(view, newcomer, ret_next, ret_error)
                    : promote_ready(view, ret_next, ret_error);
}
