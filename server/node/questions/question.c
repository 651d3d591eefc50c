#include "server/node/questions/question.h"

#include "common/budget.h"
#include "server/node/node_internal.h"
#include "server/node/questions/activity.h"

#include <stdlib.h>
#include <string.h>

enum {
    QUESTIONS_VERSION = 12,    /* of the machine: a peer that knows it answers */
    URGENT_BYTES = 4 * KV_KIB, /* a larger message must not delay votes */
};

/* unreached: only the Redis port and an Activity ask, see test_redis_one_address */
static int
send_to(struct kv_node *node, uint64_t to_id, const Kv__PeerMessage *message, struct kv_slice bytes)
{
    const enum kv_net_class cls = bytes.size <= URGENT_BYTES ? KV_NET_URGENT : KV_NET_ORDERED;

    return kv_replica_send(node->replica, to_id, cls, message, &bytes, bytes.size > 0);
}

/* unreached: likewise */
int kv_node_send_note(struct kv_node *node, uint64_t peer_id, struct kv_slice bytes)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Question head = KV__QUESTION__INIT;

    message.body_case = KV__PEER_MESSAGE__BODY_QUESTION;
    message.question = &head;
    return kv_replica_is_connected(node->replica, peer_id)
               ? kv_replica_send(node->replica, peer_id, KV_NET_ORDERED, &message, &bytes, 1)
               : KV_CLOSED;
}

/* ---------------------------------------------------------------- asking */

/* unreached: likewise */
static void forget_answers(struct kv_op_question *question)
{
    while (question->n_answers > 0) {
        const ProtobufCBinaryData answer = question->answers[--question->n_answers];

        kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)answer.len);
        free(answer.data);
    }
}

/* unreached: likewise */
void kv_node_forget_question(struct kv_op *op)
{
    forget_answers(op->question);
    if (op->question->is_of_node) {
        free(op->question);
        op->question = NULL;
    }
}

/* unreached: likewise */
void kv_node_end_question(struct kv_node *node, struct kv_op *op)
{
    /* The op is the submitter's again before its reply is made. */
    struct kv_op_question question = *op->question;
    Kv__ElementsResult result = KV__ELEMENTS_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    op->question->n_answers = 0;
    result.elements = question.answers;
    result.n_elements = question.n_answers;
    result.more = question.lacks_answer || question.n_awaited > 0;
    reply.result_case = KV__REPLY__RESULT_KEY_RANDOM;
    reply.key_random = &result;
    if (question.is_of_node) {
        kv_node_end_activity(node, op, &question);
    } else {
        kv_node_finish(node, op, &reply);
    }
    forget_answers(&question);
}

/* unreached: likewise */
void kv_node_ask(struct kv_node *node, struct kv_op *op)
{
    struct kv_op_question *question = op->question;
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Question head = KV__QUESTION__INIT;

    op->deadline_ns = kv_node_now_ns(node) + KV_QUESTION_MS * UINT64_C(1000000);
    kv_node_move(node, op, KV_OP_QUESTION);
    if (node->lists[KV_OP_QUESTION].count > KV_QUESTIONS_MAX) {
        kv_node_fail(node,
                     op,
                     KV_BUSY,
                     "%u commands wait for answers of the other nodes: try again",
                     KV_QUESTIONS_MAX);
        return;
    }
    head.id = op->index = kv_env_random_u64(&node->env) | 1;
    message.body_case = KV__PEER_MESSAGE__BODY_QUESTION;
    message.question = &head;
    for (size_t i = 0; i < node->n_peers; i++) {
        const struct kv_node_peer *peer = &node->peers[i];

        if (peer->id == 0 || peer->machine_version < QUESTIONS_VERSION ||
            (question->only_id != 0 && question->only_id != peer->id) ||
            !kv_replica_is_connected(node->replica, peer->id)) {
            continue;
        }
        if (send_to(node, peer->id, &message, question->bytes) == 0) {
            question->awaited[question->n_awaited++] = peer->id;
        } else {
            question->lacks_answer = true;
        }
    }
    if (question->n_awaited == 0) {
        kv_node_end_question(node, op);
    }
}

/* unreached: likewise */
static bool keep_answer(struct kv_op_question *question, struct kv_slice answer)
{
    uint8_t *copy = kv_budget_may_hold(answer.size) ? malloc(answer.size) : NULL;

    if (copy) {
        memcpy(copy, answer.data, answer.size);
        question->answers[question->n_answers++] = (ProtobufCBinaryData){answer.size, copy};
        kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)answer.size);
    }
    return copy != NULL;
}

/* unreached: likewise */
static void take_answer(
    struct kv_node *node, struct kv_op *op, uint64_t from_id, struct kv_slice answer, bool failed)
{
    struct kv_op_question *question = op->question;
    size_t at = 0;

    while (at < question->n_awaited && question->awaited[at] != from_id) {
        at++;
    }
    if (at == question->n_awaited) {
        return;
    }
    question->awaited[at] = question->awaited[--question->n_awaited];
    question->lacks_answer |= failed || (answer.size > 0 && !keep_answer(question, answer));
    if (question->n_awaited == 0 || (question->needs_one && question->n_answers > 0)) {
        kv_node_end_question(node, op);
    }
}

/* unreached: likewise */
void kv_node_receive_answer(struct kv_node *node,
                            uint64_t from_id,
                            const Kv__Answer *answer,
                            struct kv_slice bulk)
{
    for (struct kv_op *op = node->lists[KV_OP_QUESTION].first; op; op = op->next) {
        if (op->index == answer->id) {
            take_answer(node, op, from_id, bulk, answer->failed);
            return;
        }
    }
}

void kv_node_questions_peer_left(struct kv_node *node, uint64_t peer_id)
{
    for (struct kv_op *op = node->lists[KV_OP_QUESTION].first, *next; op; op = next) {
        next = op->next;
        take_answer(node, op, peer_id, kv_slice_of(NULL, 0), false);
    }
}

/* ---------------------------------------------------------------- answering */

/* unreached: likewise */
void kv_node_receive_question(struct kv_node *node,
                              uint64_t from_id,
                              const Kv__Question *question,
                              struct kv_slice bulk)
{
    const struct kv_node_ops *ops = node->options.ops;
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Answer head = KV__ANSWER__INIT;
    struct kv_buf answer;

    if (kv_node_receive_holding(node, from_id, bulk)) {
        return;
    }
    kv_buf_init(&answer, KV_ANSWER_BYTES_MAX);
    head.id = question->id;
    if (bulk.size > 0 && bulk.data[0] == KV_QUESTION_OF_ACTIVITY) {
        head.failed = kv_node_answer_activity(node, kv_slice_after(bulk, 1), &answer) != 0;
    } else {
        head.failed = ops->question && ops->question(node->options.arg, bulk, &answer) != 0;
    }
    message.body_case = KV__PEER_MESSAGE__BODY_ANSWER;
    message.answer = &head;
    if (question->id != 0) {
        (void)send_to(
            node, from_id, &message, kv_slice_of(answer.data, head.failed ? 0 : answer.size));
    }
    kv_buf_deinit(&answer);
}
