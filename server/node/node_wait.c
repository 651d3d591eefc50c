/* Pops that wait, and whether their clients are there (commands/types/wait.c is what the machine
 * does).
 *
 * The leader has the op of each client that waits, as the waiter's tag; what came from a client of
 * another node has its op there, too. When a client's connection closes, its op goes, and the
 * leader parks the waiter that has no op any more. When another term has begun, its leader parks
 * all first; whoever has a client's op sends it again, and the wait goes on. So an element is taken
 * only for a client that is there, whichever node has died. */
#include "common/reached.h"
#include "server/machine/coordination/waiters.h"
#include "server/node/node_internal.h"

#include <stdlib.h>
#include <string.h>

/* Told in one entry. */
enum { TOLD_MAX = 1024 };

bool kv_node_may_wait(const struct kv_op *op)
{
    return kv_command_waits(op->request) && op->request->session;
}

/* ---------------------------------------------------------------- on the leader */

static void add_leaving(struct kv_node *node, const struct kv_leaving *leaving)
{
    struct kv_leavings *list = &node->leavings;

    if (list->n == list->capacity) {
        size_t capacity = list->capacity ? 2 * list->capacity : 64;
        struct kv_leaving *items =
            capacity <= 4 * KV_WAITERS_MAX ? realloc(list->items, capacity * sizeof *items) : NULL;

        /* Without memory for it the wait ends by its deadline, or with its session. */
        if (!items) {
            return;
        }
        list->items = items;
        list->capacity = capacity;
    }
    list->items[list->n++] = *leaving;
    node->again = true;
}

void kv_node_wait_left(struct kv_node *node, const Kv__SessionStamp *stamp)
{
    uint64_t at_ms = kv_node_now_ns(node) / 1000000;

    if (node->led_term == 0 || node->dead) {
        return;
    }
    /* Version 1 knows no parked waits: there it is cancelled when its client had time to come
     * back. */
    at_ms += kv_machine_version(node->machine) < 2 ? KV_WAITER_PARKED_MS : 0;
    add_leaving(node,
                &(struct kv_leaving){
                    .session_id = stamp->session_id, .sequence = stamp->sequence, .at_ms = at_ms});
}

/* The pop is in an entry that is not applied. Its waiter is parked by an entry before all that is
 * written from now on. Should it be another try by then, the pop's end is found when it is applied.
 */
static void leave_early(struct kv_node *node, const Kv__SessionStamp *stamp)
{
    const struct kv_waiter *waiter =
        kv_machine_waiter(node->machine, stamp->session_id, stamp->sequence);

    if (node->led_term == 0 || node->dead || kv_machine_version(node->machine) < 2) {
        return;
    }
    KV_REACHED("wait-left-early");
    add_leaving(node,
                &(struct kv_leaving){.session_id = stamp->session_id,
                                     .sequence = stamp->sequence,
                                     .is_early = true,
                                     .tries = waiter ? waiter->tries + 1 : 0});
}

static bool propose_cancel(struct kv_node *node, const struct kv_leaving *leaving)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__SessionCancel cancel = KV__SESSION_CANCEL__INIT;

    cancel.session_id = leaving->session_id;
    cancel.sequence = leaving->sequence;
    request.command_case = KV__REQUEST__COMMAND_SESSION_CANCEL;
    request.session_cancel = &cancel;
    return kv_node_propose_own(node, &request);
}

static bool propose_park(struct kv_node *node, Kv__SessionPark__Wait *waits, size_t n, bool all)
{
    Kv__SessionPark__Wait *pointers[TOLD_MAX];
    Kv__Request request = KV__REQUEST__INIT;
    Kv__SessionPark park = KV__SESSION_PARK__INIT;

    for (size_t i = 0; i < n; i++) {
        pointers[i] = &waits[i];
    }
    park.waits = pointers;
    park.n_waits = n;
    park.all = all;
    request.command_case = KV__REQUEST__COMMAND_SESSION_PARK;
    request.session_park = &park;
    return kv_node_propose_own(node, &request);
}

/* Whether the client is still away, and which try it has left. False: it has come back, or was
 * served meanwhile. */
static bool
has_left(const struct kv_node *node, const struct kv_leaving *leaving, uint32_t *ret_tries)
{
    const struct kv_waiter *waiter =
        kv_machine_waiter(node->machine, leaving->session_id, leaving->sequence);

    if (leaving->is_early) {
        *ret_tries = leaving->tries;
        return true;
    }
    *ret_tries = waiter ? waiter->tries : 0;
    return waiter && !waiter->tag && waiter->parked_until_ms == 0;
}

/* Keeps those from `from` on, and the `kept` first ones. */
static void keep_rest(struct kv_leavings *list, size_t kept, size_t from)
{
    memmove(list->items + kept, list->items + from, (list->n - from) * sizeof list->items[0]);
    list->n = kept + list->n - from;
}

/* Proposes what ends the waits of clients that have left. */
static void tell_machine(struct kv_node *node)
{
    const bool may_park = kv_machine_version(node->machine) >= 2;
    const uint64_t now_ms = kv_node_now_ns(node) / 1000000;
    struct kv_leavings *list = &node->leavings;
    Kv__SessionPark__Wait waits[TOLD_MAX];
    size_t n_waits = 0;
    size_t kept = 0;
    size_t i = 0;

    for (; i < list->n && n_waits < TOLD_MAX; i++) {
        const struct kv_leaving *leaving = &list->items[i];
        uint32_t tries;
        const bool is_away = has_left(node, leaving, &tries);

        /* What can be parked need not wait. So none is moved here, should parking fail below. */
        if (!may_park && leaving->at_ms > now_ms) {
            list->items[kept++] = *leaving;
        } else if (is_away && may_park) {
            kv__session_park__wait__init(&waits[n_waits]);
            waits[n_waits].session_id = leaving->session_id;
            waits[n_waits].sequence = leaving->sequence;
            waits[n_waits++].tries = tries;
        } else if (is_away && !propose_cancel(node, leaving)) {
            break; /* unreached: the log is seldom full here */
        }
    }
    if (n_waits > 0 && !propose_park(node, waits, n_waits, false)) {
        /* Not now: they are looked at again. */
        return;
    }
    keep_rest(list, kept, i);
}

/* Those that wait in version 1 when another leads: their clients had time to come again. */
static void sweep(struct kv_node *node)
{
    node->sweep_ms = UINT64_MAX;
    for (const struct kv_waiter *waiter = kv_machine_oldest_waiter(node->machine); waiter;
         waiter = waiter->newer) {
        if (!waiter->tag) {
            add_leaving(node,
                        &(struct kv_leaving){.session_id = waiter->session_id,
                                             .sequence = waiter->sequence});
        }
    }
}

/* Before anything else of our term: whoever is there asks again, behind it. */
static bool park_all(struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;

    if (node->parked_term == node->led_term) {
        return true;
    }
    /* What waits, and which version that is, is known when all of the former terms is applied. */
    if (status->applied_index < status->last_index) {
        return false;
    }
    if (kv_machine_oldest_waiter(node->machine)) {
        if (kv_machine_version(node->machine) < 2) {
            node->sweep_ms = kv_node_now_ns(node) / 1000000 + KV_WAITER_PARKED_MS;
        } else if (!propose_park(node, NULL, 0, true)) {
            return false; /* unreached: the log is seldom full here */
        }
    }
    node->parked_term = node->led_term;
    return true;
}

bool kv_node_waits_turn(struct kv_node *node)
{
    if (!park_all(node)) {
        return false;
    }
    if (kv_node_now_ns(node) / 1000000 >= node->sweep_ms) {
        sweep(node);
    }
    if (node->leavings.n > 0) {
        tell_machine(node);
    }
    return true;
}

bool kv_node_waits_are_held(struct kv_node *node)
{
    return node->led_term != 0 && node->parked_term != node->led_term &&
           node->replica_status.applied_index >= node->replica_status.last_index &&
           kv_flow_takes(node, 0);
}

/* ---------------------------------------------------------------- a client leaves */

void kv_node_leave_wait(struct kv_node *node, const struct kv_op *op)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ForwardCancel cancel = KV__FORWARD_CANCEL__INIT;

    if (!kv_node_may_wait(op)) {
        return;
    }
    if (op->state == KV_OP_PROPOSED) {
        leave_early(node, op->request->session);
    }
    if (op->state != KV_OP_FORWARDED) {
        return;
    }
    cancel.id = op->index;
    cancel.session_id = op->request->session->session_id;
    cancel.sequence = op->request->session->sequence;
    message.body_case = KV__PEER_MESSAGE__BODY_FORWARD_CANCEL;
    message.forward_cancel = &cancel;
    /* If it cannot be sent, the leader loses this connection, which says the same of all. */
    (void)!kv_replica_send(node->replica, op->forwarded_to, KV_NET_ORDERED, &message, NULL, 0);
}

/* NULL: it has its answer, or a newer try has taken its place. */
static struct kv_op *
find_remote(const struct kv_node *node, uint64_t from_id, const Kv__ForwardCancel *cancel)
{
    static const enum kv_op_state states[] = {KV_OP_PROPOSED, KV_OP_QUEUED};
    const struct kv_waiter *waiter =
        kv_machine_waiter(node->machine, cancel->session_id, cancel->sequence);

    if (waiter && waiter->tag && kv_node_is_remote(waiter->tag, from_id, cancel->id)) {
        return waiter->tag;
    }
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        for (struct kv_op *op = node->lists[states[i]].first; op; op = op->next) {
            if (kv_node_is_remote(op, from_id, cancel->id)) {
                return op;
            }
        }
    }
    return NULL;
}

void kv_node_receive_cancel(struct kv_node *node, uint64_t from_id, const Kv__ForwardCancel *cancel)
{
    struct kv_op *op = find_remote(node, from_id, cancel);

    if (op) {
        kv_node_leave_wait(node, op);
        kv_node_drop_remote(node, op);
    }
}

static void drop_waits(struct kv_node *node, enum kv_op_state state, uint64_t peer_id)
{
    struct kv_op *op = node->lists[state].first;

    while (op) {
        struct kv_op *next = op->next;

        if (kv_node_is_remote(op, peer_id, 0) && kv_node_may_wait(op)) {
            KV_REACHED("waits-of-lost-peer");
            kv_node_leave_wait(node, op);
            kv_node_drop_remote(node, op);
        }
        op = next;
    }
}

void kv_node_waits_of_peer_left(struct kv_node *node, uint64_t peer_id)
{
    drop_waits(node, KV_OP_WAITING, peer_id);
    drop_waits(node, KV_OP_PROPOSED, peer_id);
    drop_waits(node, KV_OP_QUEUED, peer_id);
}

/* ---------------------------------------------------------------- another term */

void kv_node_wait_again(struct kv_node *node, struct kv_op *op)
{
    if (op->remote) {
        /* The node that it came from sends it again by itself. */
        kv_node_drop_remote(node, op);
        return;
    }
    KV_REACHED("wait-sent-again");
    op->is_sent_again = true;
    kv_node_move(node, op, KV_OP_QUEUED);
    node->again = true;
}

static void send_all_again(struct kv_node *node, enum kv_op_state state)
{
    struct kv_op *op = node->lists[state].first;

    while (op) {
        struct kv_op *next = op->next;

        if (kv_node_may_wait(op)) {
            kv_node_forget_places(node, op);
            kv_node_wait_again(node, op);
        }
        op = next;
    }
}

void kv_node_waits_follow(struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;

    /* A new term may begin with the old leader, until the next one is heard. */
    if (status->leader_id == 0 ||
        (status->term == node->waits_term && status->leader_id == node->waits_leader)) {
        return;
    }
    node->waits_term = status->term;
    node->waits_leader = status->leader_id;
    node->leavings.n = 0;
    node->sweep_ms = UINT64_MAX;
    send_all_again(node, KV_OP_WAITING);
    send_all_again(node, KV_OP_FORWARDED);
    kv_node_repeat_forwarded(node, 0);
}
