#include "server/node/questions/activity.h"

#include "common/budget.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "proto/activity/join.h"
#include "proto/bytes.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/machine/access/users.h"
#include "server/machine/commands/cluster/access.h"
#include "server/node/node_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* The rows of 200,000 connections, until they are sorted and cut. */
    MEMORY_BYTES_MAX = 128 * KV_MIB,
    FILTER_BYTES_MAX = 512,
    /* A key that is among the first of the cluster may be further down on one node. */
    HOT_KEYS_MIN = 200,
};

/* unreached: the simulator has no network threads, see tests/integration/activity */
static void init_arena(struct kv_arena *arena)
{
    kv_arena_init(arena, kv_min_u64(MEMORY_BYTES_MAX, kv_max_u64(kv_budget_room(), KV_MIB)));
}

/* ---------------------------------------------------------------- the part of one node */

/* unreached: likewise */
static int make_part(struct kv_node *node,
                     Kv__Activity asked,
                     const struct kv_op *asker,
                     struct kv_arena *arena,
                     Kv__ActivityResult *ret_part)
{
    const struct kv_activity_ops *ops = node->options.activity_ops;
    Kv__ActivityResult all = KV__ACTIVITY_RESULT__INIT;
    int status;

    if (!ops || (asked.node_id != 0 && asked.node_id != node->options.node_id)) {
        *ret_part = all;
        return 0;
    }
    if (asked.view == KV__ACTIVITY__VIEW__HOT_KEYS) {
        asked.limit = (uint32_t)kv_max_u64(asked.limit, HOT_KEYS_MIN);
    } else if (asked.group != KV__ACTIVITY__GROUP__BY_NOTHING) {
        asked.limit = KV_ACTIVITY_ROWS_MAX;
    }
    status = ops->fill(node->options.activity_arg, &asked, asker, arena, &all);
    if (status == 0) {
        status = kv_activity_join(arena, &asked, &(Kv__ActivityResult *){&all}, 1, ret_part);
    }
    return status;
}

/* unreached: likewise */
int kv_node_answer_activity(struct kv_node *node, struct kv_slice packed, struct kv_buf *answer)
{
    const Kv__Activity *asked;
    Kv__ActivityResult part;
    struct kv_arena arena;
    int status;

    init_arena(&arena);
    asked = kv_proto_unpack_in(&arena, &kv__activity__descriptor, packed);
    status = asked ? make_part(node, *asked, NULL, &arena, &part) : KV_INVALID;
    if (status == 0) {
        uint8_t *to = kv_buf_reserve(answer, kv_proto_size(&part.base) + 1);

        answer->size += to ? kv_proto_pack(&part.base, to) : 0;
        status = to ? 0 : KV_NO_MEMORY;
    }
    kv_arena_deinit(&arena);
    return status;
}

/* ---------------------------------------------------------------- asking */

/* unreached: likewise */
static bool is_member(struct kv_node *node, uint64_t id)
{
    const struct kv_node_peer *peer = kv_node_peer(node, id);

    return id == node->options.node_id || (peer && kv_node_is_member(node, peer));
}

/* Returns what is wrong with the request, or NULL. */
/* unreached: likewise */
static const char *fault_of(const Kv__Activity *asked)
{
    const size_t filter_bytes =
        strlen(asked->protocol) + asked->user.len + strlen(asked->address) + asked->name.len;
    enum kv_log_level level;

    if ((unsigned)asked->view > KV__ACTIVITY__VIEW__HOT_KEYS ||
        (unsigned)asked->group > KV__ACTIVITY__GROUP__BY_PROTOCOL) {
        return "this kvd does not know the view or the group";
    }
    if (asked->limit > KV_ACTIVITY_ROWS_MAX) {
        return "limit is at most 10000: select fewer rows, or group them";
    }
    if (filter_bytes > FILTER_BYTES_MAX) {
        return "protocol, user, address and name have at most 512 bytes together";
    }
    if (asked->kill && (asked->view != KV__ACTIVITY__VIEW__CLIENTS ||
                        (filter_bytes == 0 && asked->client_id == 0))) {
        return "kill needs the view CLIENTS, and an id, protocol, user, address or name";
    }
    if (asked->log_level[0] && kv_log_level_parse(asked->log_level, &level) != 0) {
        return "the log level must be debug, info, warn, error or off";
    }
    return NULL;
}

/* unreached: likewise */
void kv_node_ask_activity(struct kv_node *node, struct kv_op *op)
{
    Kv__Activity asked = *op->request->activity;
    const char *fault = fault_of(&asked);
    uint8_t *bytes;

    if (fault) {
        kv_node_fail(node, op, KV_INVALID, "%s", fault);
        return;
    }
    if (asked.node_id != 0 && !is_member(node, asked.node_id)) {
        kv_node_fail(node,
                     op,
                     KV_NOT_FOUND,
                     "node %" PRIu64 " is no member of this cluster: see kvctl member list",
                     asked.node_id);
        return;
    }
    asked.base.n_unknown_fields = 0;
    op->question = calloc(1, sizeof *op->question + 1 + kv_proto_size(&asked.base));
    if (!op->question) {
        kv_node_fail(node, op, KV_BUSY, "no memory to ask the other nodes now");
        return;
    }
    bytes = (uint8_t *)(op->question + 1);
    bytes[0] = KV_QUESTION_OF_ACTIVITY;
    op->question->bytes = kv_slice_of(bytes, 1 + kv_proto_pack(&asked.base, bytes + 1));
    op->question->only_id = asked.node_id;
    op->question->is_of_node = true;
    kv_node_ask(node, op);
}

/* ---------------------------------------------------------------- the answer */

/* Returns why the part of a peer is missing. */
/* unreached: likewise */
static const char *
absence_of(struct kv_node *node, const struct kv_op_question *question, uint64_t id)
{
    for (size_t i = 0; i < question->n_awaited; i++) {
        if (question->awaited[i] == id) {
            return "it has not answered within 1 s";
        }
    }
    if (!kv_replica_is_connected(node->replica, id)) {
        return "it is not connected";
    }
    return kv_node_peer(node, id)->machine_version < KV_SINCE_ACTIVITY
               ? "it runs a kvd before 0.13.0"
               : "its answer is lost, or there is no memory for it";
}

/* unreached: likewise */
static int compare_nodes(const void *a, const void *b)
{
    const uint64_t left = (*(Kv__ActivityNode *const *)a)->id;
    const uint64_t right = (*(Kv__ActivityNode *const *)b)->id;

    return (left > right) - (left < right);
}

/* The members that were asked for. */
struct roll {
    Kv__ActivityNode absent[KV_PEERS_MAX];
    Kv__ActivityNode *nodes[2 * KV_PEERS_MAX + 1];
};

/* Adds the members that have not answered to the result's nodes. */
/* unreached: likewise */
static void add_absent(struct kv_node *node,
                       const struct kv_op_question *question,
                       struct roll *roll,
                       Kv__ActivityResult *result)
{
    size_t n = kv_min_size(result->n_nodes, KV_PEERS_MAX + 1);

    memcpy(roll->nodes, result->nodes, n * sizeof *roll->nodes);
    for (size_t i = 0; i < node->n_peers; i++) {
        const uint64_t id = node->peers[i].id;
        size_t at = 0;

        while (at < n && roll->nodes[at]->id != id) {
            at++;
        }
        if (at == n && kv_node_is_member(node, &node->peers[i]) &&
            (question->only_id == 0 || question->only_id == id)) {
            kv__activity_node__init(&roll->absent[i]);
            roll->absent[i].id = id;
            roll->absent[i].error = (char *)(uintptr_t)absence_of(node, question, id);
            roll->nodes[n++] = &roll->absent[i];
        }
    }
    qsort(roll->nodes, n, sizeof *roll->nodes, compare_nodes);
    result->nodes = roll->nodes;
    result->n_nodes = n;
}

/* A key that is cut needs the right to all keys that begin so. */
/* unreached: likewise */
static void hide_key(struct kv_node *node, const struct kv_op *op, Kv__KeyShown *key)
{
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    struct kv_need need = {.kind = KV_NEED_KEYS, .rights = KV_RIGHT_READ, .range = &range};
    struct kv_error error;

    if (!key) {
        return;
    }
    need.name = kv_slice_of_proto(key->key);
    range.start = key->key;
    if (key->is_topic) {
        need.kind = key->is_cut || key->is_prefix ? KV_NEED_TOPICS : KV_NEED_TOPIC;
    } else if (key->is_range) {
        range.end = key->end;
        range.special =
            key->end.len > 0 ? KV__KEY_RANGE__SPECIAL__NONE : KV__KEY_RANGE__SPECIAL__FROM_KEY;
    } else if (key->is_cut || key->is_prefix) {
        range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    } else {
        need.kind = KV_NEED_KEY;
    }
    /* The ends of a range that are cut can be equal, and everybody may read an empty range. */
    if (key->is_range && key->end.len > 0 &&
        kv_slice_compare(need.name, kv_slice_of_proto(key->end)) >= 0) {
        range.end.len = 0;
        range.special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    }
    if (kv_machine_check_need(
            node->machine, op->request->identity, op->request->command_case, &need, &error) != 0) {
        key->key.len = key->end.len = 0;
        key->is_cut = false;
        key->is_hidden = true;
    }
}

/* In a trial each user may read all keys, and the check would count in its report. */
/* unreached: likewise */
static void hide_keys(struct kv_node *node, const struct kv_op *op, Kv__ActivityResult *result)
{
    if (kv_machine_users(node->machine)->mode != KV__AUTH_MODE__AUTH_ON) {
        return;
    }
    for (size_t i = 0; i < result->n_slow_requests; i++) {
        hide_key(node, op, result->slow_requests[i]->key);
    }
    for (size_t i = 0; i < result->n_keys; i++) {
        hide_key(node, op, result->keys[i]->key);
    }
    for (size_t i = 0; i < result->n_prefixes; i++) {
        hide_key(node, op, result->prefixes[i]->key);
    }
}

/* unreached: likewise */
void kv_node_end_activity(struct kv_node *node,
                          struct kv_op *op,
                          const struct kv_op_question *question)
{
    Kv__ActivityResult own, result;
    Kv__ActivityResult *parts[KV_PEERS_MAX + 1] = {&own};
    Kv__Reply reply = KV__REPLY__INIT;
    struct kv_arena arena;
    struct roll roll;
    size_t n_parts = 1;

    if (!kv_node_still_permits(node, op)) {
        return;
    }
    init_arena(&arena);
    for (size_t i = 0; i < question->n_answers; i++) {
        parts[n_parts] = kv_proto_unpack_in(
            &arena, &kv__activity_result__descriptor, kv_slice_of_proto(question->answers[i]));
        n_parts += parts[n_parts] != NULL;
    }
    if (make_part(node, *op->request->activity, op, &arena, &own) != 0 ||
        kv_activity_join(&arena, op->request->activity, parts, n_parts, &result) != 0) {
        kv_node_fail(node, op, KV_BUSY, "no memory for so many rows now: select fewer");
    } else {
        add_absent(node, question, &roll, &result);
        hide_keys(node, op, &result);
        reply.result_case = KV__REPLY__RESULT_ACTIVITY;
        reply.activity = &result;
        kv_node_finish(node, op, &reply);
    }
    kv_arena_deinit(&arena);
}
