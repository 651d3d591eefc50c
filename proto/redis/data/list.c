/* Lists: elements by place. */
#include "proto/bytes.h"
#include "proto/redis/data/elements.h"

/* Reads LEFT or RIGHT. False: the word is neither, which is answered. */
static bool read_end(struct kv_redis_call *call, uint32_t word, Kv__ListEnd *ret_end)
{
    if (!kv_redis_is(call, word, "left") && !kv_redis_is(call, word, "right")) {
        kv_redis_syntax_error(call);
        return false;
    }
    *ret_end = kv_redis_is(call, word, "left") ? KV__LIST_END__LIST_LEFT : KV__LIST_END__LIST_RIGHT;
    return true;
}

static Kv__ListEnd end_of(const struct kv_redis_call *call)
{
    return kv_redis_is_variant(call, KV_REDIS_RIGHT) ? KV__LIST_END__LIST_RIGHT
                                                     : KV__LIST_END__LIST_LEFT;
}

/* ---------------------------------------------------------------- push, pop */

/* lpush, rpush, lpushx, rpushx */
void kv_redis_translate_push(struct kv_redis_call *call)
{
    Kv__ListPush *push =
        kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_PUSH, &kv__list_push__descriptor);

    if (push) {
        push->key = kv_redis_key(call, 1);
        push->end = end_of(call);
        push->if_present = kv_redis_is_variant(call, KV_REDIS_IF_PRESENT);
        push->elements = kv_redis_names(call, 2, 1, &push->n_elements);
    }
}

static void ask_length(struct kv_redis_call *call)
{
    Kv__ListLen *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_LEN, &kv__list_len__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

/* lpop, rpop */
void kv_redis_translate_pop(struct kv_redis_call *call)
{
    const bool has_count = call->n_words > 2;
    uint64_t count = 1;
    Kv__ListPop *pop;

    if (call->n_words > 3) {
        kv_redis_arity_error(call);
        return;
    }
    if (has_count && !kv_redis_count(call, 2, &count)) {
        return;
    }
    if (count == 0) {
        /* Takes nothing, and tells whether there is a list. */
        ask_length(call);
        return;
    }
    pop = kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_POP, &kv__list_pop__descriptor);
    if (pop) {
        pop->key = kv_redis_key(call, 1);
        pop->end = end_of(call);
        pop->count = count;
    }
}

void kv_redis_write_elements(const Kv__ElementsResult *result, struct kv_redis_out *out)
{
    kv_redis_write_array(out, result->n_elements);
    for (size_t i = 0; i < result->n_elements; i++) {
        kv_redis_write_bytes(out, result->elements[i]);
    }
}

/* lindex, lmove: there is at most one element. */
void kv_redis_render_element(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const Kv__ElementsResult *result = reply->list_pop;

    (void)call;
    if (result->n_elements > 0) {
        kv_redis_write_bytes(out, result->elements[0]);
    } else {
        kv_redis_write_nil(out);
    }
}

void kv_redis_render_pop(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    const bool has_list = reply->result_case == KV__REPLY__RESULT_LIST_LEN
                              ? reply->list_len->count > 0
                              : reply->list_pop->n_elements > 0;

    if (call->n_words == 2) {
        kv_redis_render_element(call, reply, out);
    } else if (!has_list) {
        kv_redis_write_nil_array(out);
    } else if (reply->result_case == KV__REPLY__RESULT_LIST_LEN) {
        kv_redis_write_array(out, 0);
    } else {
        kv_redis_write_elements(reply->list_pop, out);
    }
}

/* lmove, rpoplpush; blmove, brpoplpush: the last word is the time */
void kv_redis_translate_lmove(struct kv_redis_call *call)
{
    const bool waits = kv_redis_has_flag(call->command, KV_REDIS_FLAG_BLOCKING);
    Kv__ListEnd from = KV__LIST_END__LIST_RIGHT;
    Kv__ListEnd to = KV__LIST_END__LIST_LEFT;
    uint64_t block_ms = 0;
    Kv__ListMove *move;

    if (call->n_words > 4 && (!read_end(call, 3, &from) || !read_end(call, 4, &to))) {
        return;
    }
    if (waits && !kv_redis_timeout(call, call->n_words - 1, &block_ms)) {
        return;
    }
    move = kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_MOVE, &kv__list_move__descriptor);
    if (move) {
        move->key = kv_redis_key(call, 1);
        move->to = kv_redis_key(call, 2);
        move->from = from;
        move->to_end = to;
        move->block_ms = block_ms;
    }
}

/* Redis has two kinds of nil: the list is empty in a transaction, or no element came in time. */
void kv_redis_render_blmove(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    if (reply->code == KV__CODE__DEADLINE) {
        kv_redis_write_nil_array(out);
    } else if (reply->result_case == KV__REPLY__RESULT_LIST_MOVE) {
        kv_redis_render_element(call, reply, out);
    } else {
        kv_redis_write_nil(out);
    }
}

/* ---------------------------------------------------------------- reads */

void kv_redis_translate_llen(struct kv_redis_call *call)
{
    ask_length(call);
}

static void ask_range(struct kv_redis_call *call, int64_t first, int64_t last)
{
    Kv__ListRange *range =
        kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_RANGE, &kv__list_range__descriptor);

    if (range) {
        range->key = kv_redis_key(call, 1);
        range->first = first;
        range->last = last;
    }
}

void kv_redis_translate_lrange(struct kv_redis_call *call)
{
    int64_t first, last;

    if (kv_redis_integer(call, 2, &first) && kv_redis_integer(call, 3, &last)) {
        ask_range(call, first, last);
    }
}

void kv_redis_render_lrange(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_elements(reply->list_range, out);
}

/* A range of one, since an index outside of the list is no error. */
void kv_redis_translate_lindex(struct kv_redis_call *call)
{
    int64_t index;

    if (kv_redis_integer(call, 2, &index)) {
        ask_range(call, index, index);
    }
}

/* ---------------------------------------------------------------- changes by place or value */

/* Makes a transaction of one command, which is done if the list is there: redis tells an absent
 * list from one without such an element. */
static void *ask_if_present(struct kv_redis_call *call,
                            Kv__Request__CommandCase command,
                            const ProtobufCMessageDescriptor *message)
{
    Kv__Txn *txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    Kv__Compare *present = txn ? kv_redis_set_compare(call, txn, kv_redis_key(call, 1)) : NULL;

    if (!present) {
        return NULL;
    }
    present->operand_case = KV__COMPARE__OPERAND_EXISTS;
    present->exists = true;
    return kv_redis_add_operation(call, txn, 1, command, message);
}

void kv_redis_translate_lset(struct kv_redis_call *call)
{
    int64_t index;
    Kv__ListSet *set;

    if (!kv_redis_integer(call, 2, &index)) {
        return;
    }
    set = ask_if_present(call, KV__REQUEST__COMMAND_LIST_SET, &kv__list_set__descriptor);
    if (set) {
        set->key = kv_redis_key(call, 1);
        set->index = index;
        set->element = kv_redis_bytes(call, 3);
    }
}

void kv_redis_render_lset(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    if (reply->txn->succeeded) {
        kv_redis_write_text(out, "OK");
    } else {
        kv_redis_write_error(out, "ERR no such key");
    }
}

void kv_redis_translate_linsert(struct kv_redis_call *call)
{
    const bool is_after = kv_redis_is(call, 2, "after");
    Kv__ListInsert *insert;

    if (!is_after && !kv_redis_is(call, 2, "before")) {
        kv_redis_syntax_error(call);
        return;
    }
    insert = ask_if_present(call, KV__REQUEST__COMMAND_LIST_INSERT, &kv__list_insert__descriptor);
    if (insert) {
        insert->key = kv_redis_key(call, 1);
        insert->after = is_after;
        insert->pivot = kv_redis_bytes(call, 3);
        insert->element = kv_redis_bytes(call, 4);
    }
}

void kv_redis_render_linsert(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    (void)call;
    if (reply->code == KV__CODE__NOT_FOUND) {
        kv_redis_write_integer(out, -1); /* the element beside which it should be */
    } else if (reply->txn->succeeded) {
        kv_redis_write_integer(out, (int64_t)reply->txn->replies[0]->list_insert->count);
    } else {
        kv_redis_write_integer(out, 0);
    }
}

void kv_redis_translate_lrem(struct kv_redis_call *call)
{
    int64_t count;
    Kv__ListRemove *command;

    if (!kv_redis_integer(call, 2, &count)) {
        return;
    }
    command = kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_REMOVE, &kv__list_remove__descriptor);
    if (command) {
        command->key = kv_redis_key(call, 1);
        command->count = count;
        command->element = kv_redis_bytes(call, 3);
    }
}

void kv_redis_translate_ltrim(struct kv_redis_call *call)
{
    int64_t first, last;
    Kv__ListTrim *trim;

    if (!kv_redis_integer(call, 2, &first) || !kv_redis_integer(call, 3, &last)) {
        return;
    }
    trim = kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_TRIM, &kv__list_trim__descriptor);
    if (trim) {
        trim->key = kv_redis_key(call, 1);
        trim->first = first;
        trim->last = last;
    }
}

/* ---------------------------------------------------------------- lpos */

struct find_options {
    int64_t rank; /* the first match that is told, from the end when below 0 */
    uint64_t count;
    uint64_t most; /* elements that are looked at; 0: all */
    bool has_count;
};

/* False: the word is no such number, which is answered. */
static bool
read_amount(struct kv_redis_call *call, uint32_t word, const char *name, uint64_t *ret_amount)
{
    int64_t amount;

    if (!kv_int64_parse(call->words[word], &amount) || amount < 0) {
        kv_redis_write_error(call->out, "ERR %s can't be negative", name);
        return false;
    }
    *ret_amount = (uint64_t)amount;
    return true;
}

static bool read_rank(struct kv_redis_call *call, uint32_t word, int64_t *ret_rank)
{
    if (!kv_redis_integer(call, word, ret_rank)) {
        return false;
    }
    if (*ret_rank == INT64_MIN && !kv_redis_is_before(call, KV_REDIS_8_VERSION)) {
        kv_redis_write_error(call->out, "ERR value is out of range");
        return false;
    }
    if (*ret_rank == 0) {
        kv_redis_write_error(call->out,
                             "ERR RANK can't be zero: use 1 to start from the first match, 2 from "
                             "the second ... or use negative to start from the end of the list");
    }
    return *ret_rank != 0;
}

static bool read_find_options(struct kv_redis_call *call, struct find_options *options)
{
    for (uint32_t i = 3; i < call->n_words; i += 2) {
        const bool has_value = i + 1 < call->n_words;
        bool is_read = false;

        if (has_value && kv_redis_is(call, i, "rank")) {
            is_read = read_rank(call, i + 1, &options->rank);
        } else if (has_value && kv_redis_is(call, i, "count")) {
            is_read = options->has_count = read_amount(call, i + 1, "COUNT", &options->count);
        } else if (has_value && kv_redis_is(call, i, "maxlen")) {
            is_read = read_amount(call, i + 1, "MAXLEN", &options->most);
        } else {
            kv_redis_syntax_error(call);
        }
        if (!is_read) {
            return false;
        }
    }
    return true;
}

void kv_redis_translate_lpos(struct kv_redis_call *call)
{
    struct find_options *options = kv_redis_alloc(call, sizeof *options);

    if (!options) {
        return;
    }
    *options = (struct find_options){.rank = 1};
    call->memo = options;
    if (read_find_options(call, options)) {
        ask_range(call, 0, -1);
    }
}

/* Writes the places that are wanted, or only counts them. */
static size_t find_places(const struct kv_redis_call *call,
                          const Kv__ElementsResult *list,
                          struct kv_redis_out *out)
{
    const struct find_options *options = call->memo;
    const bool is_from_end = options->rank < 0;
    const uint64_t first = is_from_end ? 0 - (uint64_t)options->rank : (uint64_t)options->rank;
    const uint64_t most = options->has_count ? options->count : 1;
    uint64_t n_matches = 0;
    size_t n = 0;

    for (size_t i = 0; i < list->n_elements && (options->most == 0 || i < options->most); i++) {
        const size_t place = is_from_end ? list->n_elements - 1 - i : i;
        const ProtobufCBinaryData element = list->elements[place];

        if (!kv_slice_equal(kv_slice_of_proto(element), call->words[2]) || ++n_matches < first) {
            continue;
        }
        if (out) {
            kv_redis_write_integer(out, (int64_t)place);
        }
        if (++n == most) {
            break;
        }
    }
    return n;
}

void kv_redis_render_lpos(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    const struct find_options *options = call->memo;
    const size_t n = find_places(call, reply->list_range, NULL);

    if (options->has_count) {
        kv_redis_write_array(out, n);
    } else if (n == 0) {
        kv_redis_write_nil(out);
    }
    if (n > 0) {
        (void)find_places(call, reply->list_range, out);
    }
}
