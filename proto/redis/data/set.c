/* Sets: members. */
#include "proto/redis/data/elements.h"

/* ---------------------------------------------------------------- members by name */

void kv_redis_translate_sadd(struct kv_redis_call *call)
{
    Kv__SetAdd *add = kv_redis_ask(call, KV__REQUEST__COMMAND_SET_ADD, &kv__set_add__descriptor);

    if (add) {
        add->key = kv_redis_key(call, 1);
        add->members = kv_redis_names(call, 2, 1, &add->n_members);
    }
}

void kv_redis_translate_srem(struct kv_redis_call *call)
{
    Kv__SetRemove *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_SET_REMOVE, &kv__set_remove__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->members = kv_redis_names(call, 2, 1, &command->n_members);
    }
}

/* Asks which members from this word on the set has. */
static void ask_has(struct kv_redis_call *call, uint32_t first)
{
    Kv__SetHas *has = kv_redis_ask(call, KV__REQUEST__COMMAND_SET_HAS, &kv__set_has__descriptor);

    if (has) {
        has->key = kv_redis_key(call, 1);
        has->members = kv_redis_names(call, first, 1, &has->n_members);
    }
}

/* sismember, smismember */
void kv_redis_translate_sismember(struct kv_redis_call *call)
{
    ask_has(call, 2);
}

void kv_redis_render_smismember(const struct kv_redis_call *call,
                                const Kv__Reply *reply,
                                struct kv_redis_out *out)
{
    const Kv__PresentResult *result = reply->set_has;

    (void)call;
    kv_redis_write_array(out, result->n_present);
    for (size_t i = 0; i < result->n_present; i++) {
        kv_redis_write_integer(out, result->present[i]);
    }
}

/* An operation that moves the member if the source has it. */
static void add_move(struct kv_redis_call *call, Kv__Txn *txn)
{
    Kv__Txn *move =
        kv_redis_add_operation(call, txn, 3, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    Kv__Compare *compare = move ? kv_redis_set_compare(call, move, kv_redis_key(call, 1)) : NULL;
    Kv__SetRemove *removal = NULL;
    Kv__SetAdd *addition = NULL;

    if (compare) {
        compare->operand_case = KV__COMPARE__OPERAND_SET_MEMBER;
        compare->set_member = kv_redis_bytes(call, 3);
        removal = kv_redis_add_operation(
            call, move, 2, KV__REQUEST__COMMAND_SET_REMOVE, &kv__set_remove__descriptor);
    }
    if (removal) {
        removal->key = kv_redis_key(call, 1);
        removal->members = kv_redis_names(call, 3, 1, &removal->n_members);
        addition = kv_redis_add_operation(
            call, move, 2, KV__REQUEST__COMMAND_SET_ADD, &kv__set_add__descriptor);
    }
    if (addition) {
        addition->key = kv_redis_key(call, 2);
        addition->members = kv_redis_names(call, 3, 1, &addition->n_members);
    }
}

/* If there is a source: looks at the types of both, and moves the member. Within one set nothing
 * moves. */
void kv_redis_translate_smove(struct kv_redis_call *call)
{
    Kv__Compare *compare;
    Kv__Txn *txn;

    if (kv_slice_equal(call->words[1], call->words[2])) {
        ask_has(call, 3);
        return;
    }
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    compare = txn ? kv_redis_set_compare(call, txn, kv_redis_key(call, 1)) : NULL;
    if (!compare) {
        return;
    }
    compare->operand_case = KV__COMPARE__OPERAND_EXISTS;
    compare->exists = true;
    for (uint32_t i = 1; i <= 2; i++) {
        Kv__SetLen *length = kv_redis_add_operation(
            call, txn, 3, KV__REQUEST__COMMAND_SET_LEN, &kv__set_len__descriptor);

        if (!length) {
            return;
        }
        length->key = kv_redis_key(call, i);
    }
    add_move(call, txn);
}

void kv_redis_render_smove(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__TxnResult *result = reply->txn;

    if (reply->result_case == KV__REPLY__RESULT_SET_HAS) {
        kv_redis_render_present(call, reply, out);
    } else {
        kv_redis_write_integer(out, result->succeeded && result->replies[2]->txn->succeeded);
    }
}

/* ---------------------------------------------------------------- all members */

void kv_redis_translate_scard(struct kv_redis_call *call)
{
    Kv__SetLen *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_SET_LEN, &kv__set_len__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

static void write_members(const Kv__ElementsResult *result, struct kv_redis_out *out)
{
    for (size_t i = 0; i < result->n_elements; i++) {
        kv_redis_write_bytes(out, result->elements[i]);
    }
}

void kv_redis_translate_smembers(struct kv_redis_call *call)
{
    Kv__SetMembers *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_SET_MEMBERS, &kv__set_members__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

/* smembers, sinter, sunion, sdiff */
void kv_redis_render_smembers(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    const Kv__ElementsResult *result = reply->set_members;

    (void)call;
    if (kv_redis_is_whole(result->more, "SSCAN", out)) {
        kv_redis_write_set(out, result->n_elements);
        write_members(result, out);
    }
}

void kv_redis_translate_sscan(struct kv_redis_call *call)
{
    ProtobufCBinaryData cursor = {0};
    Kv__SetMembers *scan;

    if (!kv_redis_begin_walk(call, 2, &cursor)) {
        return;
    }
    scan = kv_redis_ask(call, KV__REQUEST__COMMAND_SET_MEMBERS, &kv__set_members__descriptor);
    if (scan) {
        scan->key = kv_redis_key(call, 1);
        scan->cursor = cursor;
        scan->limit = kv_redis_walk_limit(call, KV_REDIS_SMALL_MAP);
        scan->with_rest = kv_redis_walk_of(call)->has_progress;
    }
}

void kv_redis_render_sscan(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__ElementsResult *result = reply->set_members;
    struct kv_redis_matcher matcher;
    size_t n = 0;

    if (!kv_redis_end_step(
            call, result->more ? result->cursor : (ProtobufCBinaryData){0}, result->rest, out)) {
        return;
    }
    kv_redis_begin_matching(call, &matcher);
    for (size_t i = 0; i < result->n_elements; i++) {
        n += kv_redis_is_wanted(&matcher, result->elements[i]);
    }
    kv_redis_write_array(out, n);
    for (size_t i = 0; i < result->n_elements; i++) {
        if (kv_redis_is_wanted(&matcher, result->elements[i])) {
            kv_redis_write_bytes(out, result->elements[i]);
        }
    }
}

/* ---------------------------------------------------------------- members by chance */

void kv_redis_translate_spop(struct kv_redis_call *call)
{
    uint64_t count = 1;
    Kv__SetPop *pop;

    if (call->n_words > 3) {
        kv_redis_syntax_error(call);
        return;
    }
    if (call->n_words > 2 && !kv_redis_count(call, 2, &count)) {
        return;
    }
    if (count == 0) {
        /* Takes nothing, and tells of a key of another type. */
        kv_redis_translate_scard(call);
        return;
    }
    pop = kv_redis_ask(call, KV__REQUEST__COMMAND_SET_POP, &kv__set_pop__descriptor);
    if (pop) {
        pop->key = kv_redis_key(call, 1);
        pop->count = count;
    }
}

void kv_redis_render_spop(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    if (call->n_words == 2) {
        kv_redis_render_element(call, reply, out);
    } else if (reply->result_case == KV__REPLY__RESULT_SET_POP) {
        kv_redis_write_set(out, reply->set_pop->n_elements);
        write_members(reply->set_pop, out);
    } else {
        kv_redis_write_set(out, 0);
    }
}

/* ---------------------------------------------------------------- several sets */

static Kv__SetCombine *ask_combine(struct kv_redis_call *call, uint32_t first, size_t n)
{
    Kv__SetCombine *combine =
        kv_redis_ask(call, KV__REQUEST__COMMAND_SET_COMBINE, &kv__set_combine__descriptor);

    if (!combine) {
        return NULL;
    }
    combine->combination =
        kv_redis_is_variant(call, KV_REDIS_UNION)          ? KV__COMBINATION__COMBINE_UNION
        : kv_redis_is_variant(call, KV_REDIS_INTERSECTION) ? KV__COMBINATION__COMBINE_INTERSECTION
                                                           : KV__COMBINATION__COMBINE_DIFFERENCE;
    combine->keys = kv_redis_keys(call, first, 1, &combine->n_keys);
    combine->n_keys = n;
    return combine->keys ? combine : NULL;
}

/* sinter, sunion, sdiff */
void kv_redis_translate_scombine(struct kv_redis_call *call)
{
    (void)ask_combine(call, 1, call->n_words - 1);
}

/* sinterstore, sunionstore, sdiffstore */
void kv_redis_translate_scombinestore(struct kv_redis_call *call)
{
    Kv__SetCombine *combine = ask_combine(call, 2, call->n_words - 2);

    if (combine) {
        combine->store = kv_redis_store_key(call);
    }
}

void kv_redis_render_scombinestore(const struct kv_redis_call *call,
                                   const Kv__Reply *reply,
                                   struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, (int64_t)reply->set_combine->stored);
}

/* Reads "numkeys key ... [LIMIT limit]". False: answered. */
static bool read_keys(struct kv_redis_call *call, uint64_t *ret_n_keys, uint64_t *ret_limit)
{
    const uint32_t n_words = call->n_words;
    int64_t n_keys;

    if (!kv_int64_parse(call->words[1], &n_keys) || n_keys <= 0) {
        kv_redis_write_error(call->out, "ERR numkeys should be greater than 0");
        return false;
    }
    if (n_keys > (int64_t)n_words - 2) {
        kv_redis_write_error(call->out, "ERR Number of keys can't be greater than number of args");
        return false;
    }
    *ret_n_keys = (uint64_t)n_keys;
    *ret_limit = 0;
    for (uint32_t i = 2 + (uint32_t)n_keys; i < n_words; i += 2) {
        int64_t limit;

        if (i + 1 == n_words || !kv_redis_is(call, i, "limit")) {
            kv_redis_syntax_error(call);
            return false;
        }
        if (!kv_int64_parse(call->words[i + 1], &limit) || limit < 0) {
            kv_redis_write_error(call->out, "ERR LIMIT can't be negative");
            return false;
        }
        *ret_limit = (uint64_t)limit;
    }
    return true;
}

void kv_redis_translate_sintercard(struct kv_redis_call *call)
{
    uint64_t n_keys;
    uint64_t *limit = kv_redis_alloc(call, sizeof *limit);

    call->memo = limit;
    if (limit && read_keys(call, &n_keys, limit)) {
        (void)ask_combine(call, 2, n_keys);
    }
}

void kv_redis_render_sintercard(const struct kv_redis_call *call,
                                const Kv__Reply *reply,
                                struct kv_redis_out *out)
{
    kv_redis_write_limited(*(const uint64_t *)call->memo, reply->set_combine->n_elements, out);
}
