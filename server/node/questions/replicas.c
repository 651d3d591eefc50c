#include "server/node/questions/replicas.h"

#include "common/math/min_max.h"
#include "server/node/node_internal.h"

enum {
    /* The first byte of a note. An index (u64) follows. */
    WANTED = 'W',
    HELD = 'H',
    NOTE_BYTES = 9,
};

#define SILENCE_NS (KV_QUESTION_MS * UINT64_C(1000000))

/* unreached: only the Redis port asks, see test_redis_wait */
static bool send_index(struct kv_node *node, uint64_t peer_id, uint8_t kind, uint64_t index)
{
    uint8_t note[NOTE_BYTES] = {kind};

    kv_put_u64(note + 1, index);
    return kv_node_send_note(node, peer_id, kv_slice_of(note, sizeof note)) == 0;
}

/* A stored entry above the commit index may yet be replaced by another one. */
/* unreached: likewise */
static uint64_t held_index(const struct kv_node *node)
{
    return kv_min_u64(node->replica_status.stored_index, node->replica_status.commit_index);
}

/* unreached: likewise */
static bool may_report(struct kv_node *node, const struct kv_node_peer *peer)
{
    return peer->id != 0 && peer->machine_version >= KV_SINCE_NOTES &&
           kv_node_is_member(node, peer) && kv_replica_is_connected(node->replica, peer->id);
}

/* Returns how many members beside one hold the op's index. *ret_may_rise: a live one lacks it. */
/* unreached: likewise */
static uint32_t count_replicas(struct kv_node *node, const struct kv_op *op, bool *ret_may_rise)
{
    const uint64_t now_ns = kv_node_now_ns(node);
    uint32_t n = held_index(node) >= op->index;

    *ret_may_rise = n == 0;
    for (size_t i = 0; i < node->n_peers; i++) {
        const struct kv_peer_holding *holding = &node->peers[i].holding;

        if (!may_report(node, &node->peers[i])) {
            continue;
        }
        if (holding->index >= op->index) {
            n++;
        } else if (holding->asked_ns == 0 || now_ns - holding->asked_ns < SILENCE_NS) {
            *ret_may_rise = true;
        }
    }
    return n > 0 ? n - 1 : 0;
}

/* unreached: likewise */
void kv_node_submit_replicas(struct kv_node *node, struct kv_op *op)
{
    op->deadline_ns = kv_node_now_ns(node) + op->question->wait_ms * UINT64_C(1000000);
    op->index = 0;
    kv_node_move(node, op, KV_OP_READ);
}

/* unreached: likewise */
void kv_node_await_replicas(struct kv_node *node, struct kv_op *op)
{
    kv_node_move(node, op, KV_OP_REPLICAS);
    for (size_t i = 0; i < node->n_peers; i++) {
        struct kv_node_peer *peer = &node->peers[i];

        if (may_report(node, peer) && peer->holding.index < op->index) {
            /* After a lost note the peer is silent, until it answers that of another op. */
            (void)send_index(node, peer->id, WANTED, op->index);
            if (peer->holding.asked_ns == 0) {
                peer->holding.asked_ns = kv_node_now_ns(node);
            }
        }
    }
}

/* unreached: likewise */
void kv_node_answer_replicas(struct kv_node *node, struct kv_op *op)
{
    Kv__CountResult result = KV__COUNT_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;
    bool may_rise;

    result.count = count_replicas(node, op, &may_rise);
    reply.result_case = KV__REPLY__RESULT_COUNT;
    reply.count = &result;
    kv_node_finish(node, op, &reply);
}

/* unreached: likewise */
bool kv_node_receive_holding(struct kv_node *node, uint64_t from_id, struct kv_slice note)
{
    if (note.size != NOTE_BYTES || (note.data[0] != WANTED && note.data[0] != HELD)) {
        return false;
    }
    struct kv_node_peer *peer = kv_node_peer(node, from_id);
    const uint64_t index = kv_get_u64(note.data + 1);

    if (peer && note.data[0] == WANTED) {
        peer->holding.wanted_index = kv_max_u64(peer->holding.wanted_index, index);
        peer->holding.told_index = 0;
    } else if (peer) {
        peer->holding.index = index;
        peer->holding.asked_ns = 0;
    }
    node->again = true;
    return true;
}

void kv_node_replicas_peer_left(struct kv_node *node, uint64_t peer_id)
{
    for (size_t i = 0; i < node->n_peers; i++) {
        if (node->peers[i].id == peer_id) {
            node->peers[i].holding = (struct kv_peer_holding){0};
        }
    }
    node->again = node->again || node->lists[KV_OP_REPLICAS].first;
}

/* unreached: likewise */
static void report(struct kv_node *node, struct kv_node_peer *peer)
{
    struct kv_peer_holding *holding = &peer->holding;
    const uint64_t index = held_index(node);

    if (index > holding->told_index && send_index(node, peer->id, HELD, index)) {
        holding->told_index = index;
        holding->wanted_index = index < holding->wanted_index ? holding->wanted_index : 0;
    }
}

/* unreached: likewise */
static void answer_due(struct kv_node *node)
{
    for (struct kv_op *op = node->lists[KV_OP_REPLICAS].first, *next; op; op = next) {
        bool may_rise;

        next = op->next;
        if (count_replicas(node, op, &may_rise) >= op->question->n_replicas || !may_rise) {
            kv_node_answer_replicas(node, op);
        }
    }
}

void kv_node_replicas_turn(struct kv_node *node)
{
    for (size_t i = 0; i < node->n_peers; i++) {
        if (node->peers[i].holding.wanted_index != 0) {
            report(node, &node->peers[i]);
        }
    }
    if (node->lists[KV_OP_REPLICAS].first) {
        answer_due(node);
    }
}
