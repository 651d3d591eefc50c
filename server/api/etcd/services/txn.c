/* Txn: etcd's checks, and the translation to one Txn of kv.proto. The first check bounds the depth,
 * so all recursion here ends within KV_TXN_DEPTH_MAX. */
#include "server/api/etcd/services/kv.h"

#include "common/limits.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "proto/gates.h"

#include <stdlib.h>
#include <string.h>

enum { INLINE_STEPS = 16, LANE_BITS = 16 };

_Static_assert(KV_TXN_DEPTH_MAX *LANE_BITS <= 64 && 2 * KV_TXN_OPERATIONS_MAX + 3 < 1U << LANE_BITS,
               "a path has a lane for each level, and a lane holds a transaction and a branch");

/* What the response needs to know of one operation. Steps are in the order of the request: a
 * transaction, its success branch, its failure branch. */
struct step {
    struct kv_etcd_range_plan plan; /* of a range */
    uint32_t failure;               /* of a transaction: the first step of that branch */
    uint32_t next;                  /* the step after this one and all within it */
};

struct txn {
    struct step *steps;
    bool has_lease;
    bool has_write;
    struct step inline_steps[INLINE_STEPS];
};

/* --- the first check --- */

struct census {
    const struct kv_net_call *call;
    size_t operations;
    bool is_too_deep;
    bool is_unknown; /* a compare's target or result */
};

static enum kv_etcd_error
check_txn(struct census *census, const Etcd__TxnRequest *txn, size_t budget, unsigned depth);

static enum kv_etcd_error
check_operation(struct census *census, const Etcd__RequestOp *op, size_t budget, unsigned depth)
{
    switch (op->request_case) {
    case ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return kv_etcd_range_check(census->call, op->request_range);
    case ETCD__REQUEST_OP__REQUEST_REQUEST_PUT:
        return kv_etcd_put_check(census->call, op->request_put);
    case ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return kv_etcd_keys_check(
            census->call, op->request_delete_range->key, op->request_delete_range->range_end);
    case ETCD__REQUEST_OP__REQUEST_REQUEST_TXN:
        return check_txn(census, op->request_txn, budget, depth + 1);
    default:
        return KV_ETCD_KEY_NOT_FOUND;
    }
}

/* The longest list of each level takes from the budget of the levels within it. */
static enum kv_etcd_error
check_txn(struct census *census, const Etcd__TxnRequest *txn, size_t budget, unsigned depth)
{
    const size_t longest = kv_max_size(txn->n_compare, kv_max_size(txn->n_success, txn->n_failure));
    enum kv_etcd_error error = KV_ETCD_OK;

    if (depth > KV_TXN_DEPTH_MAX) {
        census->is_too_deep = true;
        return KV_ETCD_OK;
    }
    census->operations += txn->n_success + txn->n_failure;
    if (longest > budget || census->operations > KV_TXN_OPERATIONS_MAX) {
        return KV_ETCD_TOO_MANY_OPS;
    }
    for (size_t i = 0; i < txn->n_compare && error == KV_ETCD_OK; i++) {
        const Etcd__Compare *compare = txn->compare[i];

        error = kv_etcd_keys_check(census->call, compare->key, compare->range_end);
        census->is_unknown |=
            (unsigned)compare->result > ETCD__COMPARE__COMPARE_RESULT__NOT_EQUAL ||
            (unsigned)compare->target > ETCD__COMPARE__COMPARE_TARGET__LEASE;
    }
    for (size_t i = 0; i < txn->n_success && error == KV_ETCD_OK; i++) {
        error = check_operation(census, txn->success[i], budget - longest, depth);
    }
    for (size_t i = 0; i < txn->n_failure && error == KV_ETCD_OK; i++) {
        error = check_operation(census, txn->failure[i], budget - longest, depth);
    }
    return error;
}

/* --- keys that are written twice --- */

/* A put, or a deletion. Its path has a lane for each transaction around it, the outermost in the
 * highest bits. A lane holds the number of the transaction, and the branch in its lowest bit. */
struct write {
    struct kv_slice key;
    struct kv_slice end; /* of a deletion; empty: the key alone */
    uint64_t path;
};

/* Two operations cannot both run if their paths part at the branches of one transaction. */
static bool can_both_run(const struct write *a, const struct write *b)
{
    return a->path == b->path || (63 - __builtin_clzll(a->path ^ b->path)) % LANE_BITS != 0;
}

static int by_key(const void *a, const void *b)
{
    return kv_slice_compare(((const struct write *)a)->key, ((const struct write *)b)->key);
}

/* Returns the position of the first put of this key or a greater one. */
static size_t first_from(const struct write *puts, size_t count, struct kv_slice key)
{
    size_t low = 0;

    while (low < count) {
        const size_t middle = low + (count - low) / 2;

        if (kv_slice_compare(puts[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            count = middle;
        }
    }
    return low;
}

/* Whether one of the sorted puts has a key of the write, and can run with it. */
static bool collides(const struct write *write, const struct write *puts, size_t count)
{
    const size_t end = write->end.size > 0 ? first_from(puts, count, write->end) : count;

    for (size_t i = first_from(puts, count, write->key); i < end; i++) {
        if (write->end.size == 0 && !kv_slice_equal(puts[i].key, write->key)) {
            break;
        }
        if (can_both_run(write, &puts[i])) {
            return true;
        }
    }
    return false;
}

/* --- the command --- */

struct builder {
    struct kv_net_call *call;
    struct txn *txn;
    uint32_t step_count;
    struct write *puts;
    size_t put_count;
    struct write *deletions;
    size_t deletion_count;
    bool has_nested_compare;
    bool is_serializable; /* every operation so far is a serializable range */
};

static bool has_duplicate(struct builder *builder)
{
    struct write *puts = builder->puts;
    const size_t count = builder->put_count;

    qsort(puts, count, sizeof *puts, by_key);
    for (size_t i = 0; i + 1 < count; i++) {
        if (collides(&puts[i], puts + i + 1, count - i - 1)) {
            return true;
        }
    }
    for (size_t i = 0; i < builder->deletion_count; i++) {
        if (collides(&builder->deletions[i], puts, count)) {
            return true;
        }
    }
    return false;
}

/* An operand that does not fit the target counts as 0, or as the empty value. */
static void set_operand(const Etcd__Compare *from, Kv__Compare *to)
{
    const Etcd__Compare__TargetUnionCase given = from->target_union_case;

    switch (from->target) {
    case ETCD__COMPARE__COMPARE_TARGET__VERSION:
        to->operand_case = KV__COMPARE__OPERAND_VERSION;
        to->version = given == ETCD__COMPARE__TARGET_UNION_VERSION ? from->version : 0;
        break;
    case ETCD__COMPARE__COMPARE_TARGET__CREATE:
        to->operand_case = KV__COMPARE__OPERAND_CREATE_REVISION;
        to->create_revision =
            given == ETCD__COMPARE__TARGET_UNION_CREATE_REVISION ? from->create_revision : 0;
        break;
    case ETCD__COMPARE__COMPARE_TARGET__MOD:
        to->operand_case = KV__COMPARE__OPERAND_MOD_REVISION;
        to->mod_revision =
            given == ETCD__COMPARE__TARGET_UNION_MOD_REVISION ? from->mod_revision : 0;
        break;
    case ETCD__COMPARE__COMPARE_TARGET__LEASE:
        to->operand_case = KV__COMPARE__OPERAND_LEASE_ID;
        to->lease_id = given == ETCD__COMPARE__TARGET_UNION_LEASE ? from->lease : 0;
        break;
    default:
        to->operand_case = KV__COMPARE__OPERAND_VALUE;
        to->value =
            given == ETCD__COMPARE__TARGET_UNION_VALUE ? from->value : (ProtobufCBinaryData){0};
        break;
    }
}

static bool build_compares(struct kv_net_call *call, const Etcd__TxnRequest *from, Kv__Txn *to)
{
    static const Kv__Comparison comparisons[] = {
        [ETCD__COMPARE__COMPARE_RESULT__EQUAL] = KV__COMPARISON__COMPARE_EQUAL,
        [ETCD__COMPARE__COMPARE_RESULT__GREATER] = KV__COMPARISON__COMPARE_GREATER,
        [ETCD__COMPARE__COMPARE_RESULT__LESS] = KV__COMPARISON__COMPARE_LESS,
        [ETCD__COMPARE__COMPARE_RESULT__NOT_EQUAL] = KV__COMPARISON__COMPARE_NOT_EQUAL,
    };
    struct {
        Kv__Compare compare;
        Kv__KeyRange keys;
    } *parts = kv_call_alloc(call, from->n_compare, sizeof *parts);

    to->n_compares = from->n_compare;
    to->compares = kv_call_alloc(call, from->n_compare, sizeof(Kv__Compare *));
    if (parts == NULL || to->compares == NULL) {
        return false;
    }
    for (size_t i = 0; i < from->n_compare; i++) {
        const Etcd__Compare *source = from->compare[i];
        Kv__Compare *compare = to->compares[i] = &parts[i].compare;

        kv__compare__init(compare);
        parts[i].keys = kv_etcd_key_range(source->key, source->range_end);
        compare->range = &parts[i].keys;
        compare->comparison = comparisons[source->result];
        compare->not_empty = source->range_end.len > 0;
        set_operand(source, compare);
    }
    return true;
}

struct operation {
    Kv__Request request;
    union {
        struct kv_etcd_range_command range;
        Kv__Put put;
        struct kv_etcd_delete_command deletion;
        Kv__Txn txn;
    };
};

/* Where an operation is. */
struct place {
    uint64_t path;
    unsigned depth;
};

static bool
build_txn(struct builder *builder, const Etcd__TxnRequest *from, struct place place, Kv__Txn *to);

static bool build_operation(struct builder *builder,
                            const Etcd__RequestOp *from,
                            struct place place,
                            struct operation *to)
{
    struct step *step = &builder->txn->steps[builder->step_count];
    const Kv__KeyRange *deleted = &to->deletion.keys;

    to->request = (Kv__Request)KV__REQUEST__INIT;
    builder->is_serializable &= from->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE &&
                                from->request_range->serializable;
    switch (from->request_case) {
    case ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE:
        step->plan = kv_etcd_range_command(from->request_range, &to->range);
        to->request.command_case = KV__REQUEST__COMMAND_RANGE;
        to->request.range = &to->range.range;
        break;
    case ETCD__REQUEST_OP__REQUEST_REQUEST_PUT:
        kv_etcd_put_command(from->request_put, &to->put);
        to->request.command_case = KV__REQUEST__COMMAND_PUT;
        to->request.put = &to->put;
        builder->txn->has_lease |= from->request_put->lease != 0;
        builder->txn->has_write = true;
        builder->puts[builder->put_count++] =
            (struct write){.key = kv_slice_of_proto(to->put.key), .path = place.path};
        break;
    case ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        kv_etcd_delete_command(from->request_delete_range, &to->deletion);
        to->request.command_case = KV__REQUEST__COMMAND_DELETE;
        to->request.delete_ = &to->deletion.delete_;
        builder->txn->has_write = true;
        /* etcd accepts puts beside a deletion without an end. */
        if (deleted->special == KV__KEY_RANGE__SPECIAL__NONE) {
            builder->deletions[builder->deletion_count++] = (struct write){
                kv_slice_of_proto(deleted->start), kv_slice_of_proto(deleted->end), place.path};
        }
        break;
    default:
        to->request.command_case = KV__REQUEST__COMMAND_TXN;
        to->request.txn = &to->txn;
        builder->has_nested_compare |= from->request_txn->n_compare > 0;
        return build_txn(builder, from->request_txn, place, &to->txn);
    }
    step->next = ++builder->step_count;
    return true;
}

/* NULL has ended the call. */
static Kv__Request **build_branch(struct builder *builder,
                                  Etcd__RequestOp *const *from,
                                  size_t count,
                                  struct place place)
{
    Kv__Request **requests = kv_call_alloc(builder->call, count, sizeof(Kv__Request *));
    struct operation *operations = kv_call_alloc(builder->call, count, sizeof *operations);

    if (requests == NULL || operations == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        requests[i] = &operations[i].request;
        if (!build_operation(builder, from[i], place, &operations[i])) {
            return NULL;
        }
    }
    return requests;
}

static bool
build_txn(struct builder *builder, const Etcd__TxnRequest *from, struct place place, Kv__Txn *to)
{
    struct step *step = &builder->txn->steps[builder->step_count++];
    const unsigned shift = LANE_BITS * (KV_TXN_DEPTH_MAX - ++place.depth);

    *to = (Kv__Txn)KV__TXN__INIT;
    place.path |= (uint64_t)builder->step_count << (shift + 1);
    to->whole_ranges = builder->call->context->machine_version >= KV_SINCE_WHOLE_MULTI;
    to->n_then = from->n_success;
    to->then = build_branch(builder, from->success, from->n_success, place);
    if (to->then == NULL) {
        return false;
    }
    step->failure = builder->step_count;
    place.path |= UINT64_C(1) << shift;
    to->n_otherwise = from->n_failure;
    to->otherwise = build_branch(builder, from->failure, from->n_failure, place);
    step->next = builder->step_count;
    return to->otherwise != NULL && build_compares(builder->call, from, to);
}

/* Returns the number of operations at all depths. Negative has ended the call. */
static int check(struct kv_net_call *call, const Etcd__TxnRequest *request)
{
    struct census census = {.call = call};
    const enum kv_etcd_error error = check_txn(&census, request, KV_TXN_OPERATIONS_MAX, 1);

    _Static_assert(KV_TXN_DEPTH_MAX == 4, "the message names it");
    if (error != KV_ETCD_OK) {
        kv_etcd_fail(call, error);
    } else if (census.is_too_deep) {
        kv_call_end(call, KV_GRPC_INVALID_ARGUMENT, "kvd: transactions are nested deeper than 4");
    } else if (census.is_unknown) {
        kv_call_end(
            call, KV_GRPC_INVALID_ARGUMENT, "kvd: a compare has an unknown target or result");
    }
    return call->is_ended ? -1 : (int)census.operations;
}

void kv_etcd_txn_message(struct kv_net_call *call, const ProtobufCMessage *request)
{
    const Etcd__TxnRequest *from = (const Etcd__TxnRequest *)request;
    struct txn *txn = KV_CALL_STATE(call, struct txn);
    const int operations = check(call, from);
    const size_t steps = (size_t)operations + 1;
    struct builder builder = {.call = call, .txn = txn, .is_serializable = operations > 0};
    Kv__Request command = KV__REQUEST__INIT;
    Kv__Txn outermost;

    if (operations < 0) {
        return;
    }
    txn->steps = steps <= INLINE_STEPS ? txn->inline_steps
                                       : kv_call_keep(call, NULL, steps * sizeof(struct step));
    builder.puts = kv_call_alloc(call, steps, sizeof(struct write));
    builder.deletions = kv_call_alloc(call, steps, sizeof(struct write));
    if (txn->steps == NULL || builder.puts == NULL || builder.deletions == NULL ||
        !build_txn(&builder, from, (struct place){0}, &outermost)) {
        return;
    }
    if (has_duplicate(&builder)) {
        kv_etcd_fail(call, KV_ETCD_DUPLICATE_KEY);
        return;
    }
    if (builder.put_count + builder.deletion_count > 0 && kv_etcd_is_too_large(call, request)) {
        return;
    }
    outermost.compares_first = builder.has_nested_compare;
    command.serializable = builder.is_serializable;
    command.command_case = KV__REQUEST__COMMAND_TXN;
    command.txn = &outermost;
    kv_call_submit(call, 0, &command);
}

/* --- the response --- */

struct answer {
    Etcd__ResponseOp op;
    Etcd__ResponseHeader header;
    union {
        Etcd__RangeResponse range;
        Etcd__PutResponse put;
        Etcd__DeleteRangeResponse deletion;
        Etcd__TxnResponse txn;
    };
};

static bool answer_txn(struct kv_net_call *call,
                       uint32_t step,
                       const Kv__TxnResult *result,
                       Etcd__TxnResponse *ret_response);

/* The state that the range has seen may be gone, so it has no second page. */
static bool fail_partial(struct kv_net_call *call, bool was_applied)
{
    kv_call_end(call,
                KV_GRPC_RESOURCE_EXHAUSTED,
                was_applied
                    ? "kvd: the transaction was applied, but a range in it exceeds the setting "
                      "reply-limit; read that range by itself"
                    : "kvd: a range in the transaction exceeds the setting reply-limit; read that "
                      "range by itself");
    return false;
}

/* Inner headers have the revision alone. That of a transaction is empty. */
static bool
answer_operation(struct kv_net_call *call, uint32_t step, const Kv__Reply *reply, struct answer *to)
{
    const struct kv_etcd_range_plan *plan = &KV_CALL_STATE(call, struct txn)->steps[step].plan;
    bool is_done;

    to->op = (Etcd__ResponseOp)ETCD__RESPONSE_OP__INIT;
    to->header = (Etcd__ResponseHeader)ETCD__RESPONSE_HEADER__INIT;
    to->header.revision = reply->revision;
    switch (reply->result_case) {
    case KV__REPLY__RESULT_RANGE:
        is_done = kv_etcd_range_is_partial(plan, reply->range, reply->range->n_kvs)
                      ? fail_partial(call, KV_CALL_STATE(call, struct txn)->has_write)
                      : kv_etcd_range_response(call, plan, reply->range, &to->range);
        to->range.header = &to->header;
        to->op.response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
        to->op.response_range = &to->range;
        break;
    case KV__REPLY__RESULT_PUT:
        is_done = kv_etcd_put_response(call, reply->put, &to->put);
        to->put.header = &to->header;
        to->op.response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
        to->op.response_put = &to->put;
        break;
    case KV__REPLY__RESULT_DELETE:
        is_done = kv_etcd_delete_response(call, reply->delete_, &to->deletion);
        to->deletion.header = &to->header;
        to->op.response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
        to->op.response_delete_range = &to->deletion;
        break;
    default:
        is_done = answer_txn(call, step, reply->txn, &to->txn);
        to->header.revision = 0;
        to->txn.header = &to->header;
        to->op.response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
        to->op.response_txn = &to->txn;
        break;
    }
    return is_done;
}

static bool answer_txn(struct kv_net_call *call,
                       uint32_t step,
                       const Kv__TxnResult *result,
                       Etcd__TxnResponse *ret_response)
{
    const struct step *steps = KV_CALL_STATE(call, struct txn)->steps;
    struct answer *answers = kv_call_alloc(call, result->n_replies, sizeof *answers);
    uint32_t next = result->succeeded ? step + 1 : steps[step].failure;

    *ret_response = (Etcd__TxnResponse)ETCD__TXN_RESPONSE__INIT;
    ret_response->succeeded = result->succeeded;
    ret_response->n_responses = result->n_replies;
    ret_response->responses = kv_call_alloc(call, result->n_replies, sizeof(Etcd__ResponseOp *));
    if (answers == NULL || ret_response->responses == NULL) {
        return false;
    }
    for (size_t i = 0; i < result->n_replies; i++, next = steps[next].next) {
        ret_response->responses[i] = &answers[i].op;
        if (!answer_operation(call, next, result->replies[i], &answers[i])) {
            return false;
        }
    }
    return true;
}

void kv_etcd_txn_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__TxnResponse response;

    (void)tag;
    if (reply->hint != NULL && strcmp(reply->hint->limit, "range-page") == 0) {
        (void)fail_partial(call, false);
        return;
    }
    if (!kv_etcd_put_failed(call, reply, KV_CALL_STATE(call, struct txn)->has_lease) &&
        answer_txn(call, 0, reply->txn, &response)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}
