/* Strings. A counter is one, too: its digits. */
#include "proto/bytes.h"
#include "proto/redis/data/elements.h"

#include "common/math/decimal.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- get and its kin */

void kv_redis_translate_get(struct kv_redis_call *call)
{
    Kv__Get *get = kv_redis_ask(call, KV__REQUEST__COMMAND_GET, &kv__get__descriptor);

    if (get) {
        get->key = kv_redis_key(call, 1);
    }
}

void kv_redis_translate_getdel(struct kv_redis_call *call)
{
    Kv__GetDel *getdel = kv_redis_ask(call, KV__REQUEST__COMMAND_GETDEL, &kv__get_del__descriptor);

    if (getdel) {
        getdel->key = kv_redis_key(call, 1);
    }
}

void kv_redis_translate_getset(struct kv_redis_call *call)
{
    Kv__GetSet *getset = kv_redis_ask(call, KV__REQUEST__COMMAND_GETSET, &kv__get_set__descriptor);

    if (getset) {
        getset->key = kv_redis_key(call, 1);
        getset->value = kv_redis_bytes(call, 2);
    }
}

static void write_value(struct kv_redis_out *out, const Kv__KeyValue *kv)
{
    if (kv && kv->value.len == 0 && out->pieces) {
        kv_redis_write_left_out(out, kv_slice_of_proto(kv->key), 0, -1);
    } else if (kv) {
        kv_redis_write_bulk(out, kv_slice_of_proto(kv->value));
    } else {
        kv_redis_write_nil(out);
    }
}

void kv_redis_render_value(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    (void)call;
    /* get, getset and getdel have the same result. */
    write_value(out, reply->get->kv);
}

void kv_redis_translate_strlen(struct kv_redis_call *call)
{
    Kv__StrLen *strlen = kv_redis_ask(call, KV__REQUEST__COMMAND_STRLEN, &kv__str_len__descriptor);

    if (strlen) {
        strlen->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_strlen(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, (int64_t)reply->strlen->length);
}

enum { DIGEST_DIGITS = 16 };

void kv_redis_translate_digest(struct kv_redis_call *call)
{
    kv_redis_translate_strlen(call);
    if (call->request) {
        call->request->strlen->digest = true;
    }
}

void kv_redis_render_digest(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    char digits[DIGEST_DIGITS + 1];

    (void)call;
    (void)snprintf(digits, sizeof digits, "%016" PRIx64, reply->strlen->digest);
    kv_redis_write_string(out, digits);
}

void kv_redis_translate_getrange(struct kv_redis_call *call)
{
    int64_t first, last;
    Kv__GetRange *range;

    if (!kv_redis_integer(call, 2, &first) || !kv_redis_integer(call, 3, &last)) {
        return;
    }
    range = kv_redis_ask(call, KV__REQUEST__COMMAND_GET_RANGE, &kv__get_range__descriptor);
    if (range) {
        range->key = kv_redis_key(call, 1);
        range->first = first;
        range->last = last;
    }
}

void kv_redis_render_getrange(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    const ProtobufCBinaryData value = reply->get_range->value;

    if (value.len == 0 && out->pieces) {
        const Kv__GetRange *range = call->request->get_range;

        kv_redis_write_left_out(out, kv_slice_of_proto(range->key), range->first, range->last);
    } else {
        kv_redis_write_bulk(out, kv_slice_of_proto(value));
    }
}

/* ---------------------------------------------------------------- set and its kin */

enum { SET_GET = 1 }; /* call->options: the old value is the answer */

/* Redis adds the time since 1970, and refuses what is beyond 64 bits then. */
#define PRESENT_MS (1LL << 41)

/* How a command gives the expiry of a key. */
enum time_form { NO_TIME, EX, PX, EXAT, PXAT };

static enum time_form form_of(const struct kv_redis_call *call, uint32_t word)
{
    static const char *const names[] = {[EX] = "ex", [PX] = "px", [EXAT] = "exat", [PXAT] = "pxat"};

    for (enum time_form form = EX; form <= PXAT; form++) {
        if (kv_redis_is(call, word, names[form])) {
            return form;
        }
    }
    return NO_TIME;
}

/* False: answered. */
static bool
read_ttl(struct kv_redis_call *call, uint32_t word, enum time_form form, uint64_t *ret_ms)
{
    const bool in_seconds = form == EX || form == EXAT;
    int64_t ttl;

    if (!kv_redis_integer(call, word, &ttl)) {
        return false;
    }
    if (ttl <= 0 || (in_seconds && __builtin_mul_overflow(ttl, 1000, &ttl)) ||
        ttl > INT64_MAX - PRESENT_MS) {
        kv_redis_expire_error(call);
        return false;
    }
    *ret_ms = (uint64_t)ttl;
    return true;
}

static Kv__Put *ask_put(struct kv_redis_call *call, uint32_t value)
{
    Kv__Put *put = kv_redis_ask(call, KV__REQUEST__COMMAND_PUT, &kv__put__descriptor);

    if (put) {
        put->key = kv_redis_key(call, 1);
        put->value = kv_redis_bytes(call, value);
    }
    return put;
}

/* SET with GET and a condition: the answer is the old value also when the condition is not met. A
 * command that fails within a transaction would answer without it. */
static Kv__Put *ask_put_or_get(struct kv_redis_call *call, bool if_present)
{
    Kv__Txn *txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    Kv__Compare *present = txn ? kv_redis_set_compare(call, txn, kv_redis_key(call, 1)) : NULL;
    Kv__Put *put = NULL;
    Kv__Get *get = NULL;

    if (present) {
        put = kv_redis_add_operation(call, txn, 2, KV__REQUEST__COMMAND_PUT, &kv__put__descriptor);
    }
    if (put) {
        get = kv_redis_add_operation(call, txn, 2, KV__REQUEST__COMMAND_GET, &kv__get__descriptor);
    }
    if (!get) {
        return NULL;
    }
    present->operand_case = KV__COMPARE__OPERAND_EXISTS;
    present->exists = if_present;
    get->key = put->key = present->range->start;
    put->value = kv_redis_bytes(call, 2);
    txn->otherwise = &txn->then[--txn->n_then];
    txn->n_otherwise = 1;
    return put;
}

/* The words after the value: conditions, the life of the key, the answer. */
struct set_options {
    Kv__Put__ConditionCase condition;
    uint32_t ttl; /* the word with the number; 0: none */
    enum time_form form;
    uint32_t compared; /* the word after IFEQ or its kin; 0: none */
    bool keep;
    bool get;
};

static bool is_of_digest(const struct kv_redis_call *call, uint32_t word)
{
    return kv_redis_is(call, word, "ifdeq") || kv_redis_is(call, word, "ifdne");
}

static bool is_negation(const struct kv_redis_call *call, uint32_t word)
{
    return kv_redis_is(call, word, "ifne") || kv_redis_is(call, word, "ifdne");
}

static bool is_comparison(const struct kv_redis_call *call, uint32_t word)
{
    return !kv_redis_is_before(call, KV_REDIS_8_VERSION) &&
           (kv_redis_is(call, word, "ifeq") || is_negation(call, word) || is_of_digest(call, word));
}

/* Makes the word the operand: a value, or a digest. False: answered. */
static bool
read_operand(struct kv_redis_call *call, uint32_t word, bool is_digest, Kv__Compare *compare)
{
    char digits[DIGEST_DIGITS + 1] = "";

    if (!is_digest) {
        compare->operand_case = KV__COMPARE__OPERAND_VALUE;
        compare->value = kv_redis_bytes(call, word);
        return true;
    }
    if (call->words[word].size == DIGEST_DIGITS) {
        memcpy(digits, call->words[word].data, DIGEST_DIGITS);
    }
    if (strspn(digits, "0123456789abcdefABCDEF") != DIGEST_DIGITS) {
        call->request = NULL;
        kv_redis_write_error(call->out, "ERR must be exactly 16 hexadecimal characters");
        return false;
    }
    compare->operand_case = KV__COMPARE__OPERAND_DIGEST;
    compare->digest = strtoull(digits, NULL, 16);
    return true;
}

static bool
read_set_options(const struct kv_redis_call *call, uint32_t first, struct set_options *options)
{
    for (uint32_t i = first; i < call->n_words; i++) {
        const bool has_life = options->ttl || options->keep;

        if (kv_redis_is(call, i, "nx") && options->condition != KV__PUT__CONDITION_IF_PRESENT) {
            options->condition = KV__PUT__CONDITION_IF_ABSENT;
        } else if (kv_redis_is(call, i, "xx") &&
                   options->condition != KV__PUT__CONDITION_IF_ABSENT) {
            options->condition = KV__PUT__CONDITION_IF_PRESENT;
        } else if (kv_redis_is(call, i, "get")) {
            options->get = true;
        } else if (kv_redis_is(call, i, "keepttl") && !options->ttl) {
            options->keep = true;
        } else if (form_of(call, i) != NO_TIME && !has_life && i + 1 < call->n_words) {
            options->form = form_of(call, i);
            options->ttl = ++i;
        } else if (is_comparison(call, i) && !options->compared && i + 1 < call->n_words) {
            options->compared = ++i;
        } else {
            return false;
        }
    }
    return !options->compared || options->condition == KV__PUT__CONDITION__NOT_SET;
}

static Kv__Put *ask_put_if_value(struct kv_redis_call *call, uint32_t compared)
{
    Kv__Put *put = ask_put_or_get(call, true);
    Kv__Txn *txn;

    if (!put || !call->request) {
        return NULL;
    }
    txn = call->request->txn;
    if (!read_operand(call, compared, is_of_digest(call, compared - 1), txn->compares[0])) {
        return NULL;
    }
    /* IFNE sets an absent key, of which no compare of the value holds. */
    if (is_negation(call, compared - 1)) {
        Kv__Request **reads = txn->otherwise;

        txn->otherwise = txn->then;
        txn->then = reads;
    }
    return put;
}

static void set_expiry(Kv__Put *put, const struct set_options *options, uint64_t ttl_ms)
{
    if (options->form >= EXAT) {
        put->expiry_case = KV__PUT__EXPIRY_UNTIL_MS;
        put->until_ms = ttl_ms;
    } else if (options->ttl) {
        put->expiry_case = KV__PUT__EXPIRY_TTL_MS;
        put->ttl_ms = ttl_ms;
    } else if (options->keep) {
        put->expiry_case = KV__PUT__EXPIRY_KEEP;
        put->keep = true;
    }
}

void kv_redis_translate_set(struct kv_redis_call *call)
{
    struct set_options options = {0};
    uint64_t ttl_ms = 0;
    Kv__Put *put;

    if (!read_set_options(call, 3, &options)) {
        kv_redis_syntax_error(call);
        return;
    }
    if (options.ttl && !read_ttl(call, options.ttl, options.form, &ttl_ms)) {
        return;
    }
    if (options.compared) {
        put = ask_put_if_value(call, options.compared);
    } else if (options.get && options.condition != KV__PUT__CONDITION__NOT_SET) {
        put = ask_put_or_get(call, options.condition == KV__PUT__CONDITION_IF_PRESENT);
    } else {
        put = ask_put(call, 2);
    }
    if (!put) {
        return;
    }
    if (!options.get) {
        put->condition_case = options.condition;
        put->if_absent = options.condition != KV__PUT__CONDITION__NOT_SET;
    }
    put->return_previous = options.get;
    put->only_string = options.get || options.compared;
    call->options = options.get ? SET_GET : 0;
    set_expiry(put, &options, ttl_ms);
}

/* NULL: there was none. */
static const Kv__KeyValue *old_value(const Kv__Reply *reply)
{
    if (reply->result_case == KV__REPLY__RESULT_TXN) {
        reply = reply->txn->replies[0];
    }
    switch (reply->result_case) {
    case KV__REPLY__RESULT_PUT:
        return reply->put->previous;
    case KV__REPLY__RESULT_GET:
        return reply->get->kv;
    default:
        return NULL;
    }
}

void kv_redis_render_set(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    if (call->options & SET_GET) {
        write_value(out, old_value(reply));
    } else if (reply->code == KV__CODE__OK &&
               (reply->result_case != KV__REPLY__RESULT_TXN ||
                reply->txn->replies[0]->result_case == KV__REPLY__RESULT_PUT)) {
        kv_redis_write_text(out, "OK");
    } else {
        kv_redis_write_nil(out);
    }
}

void kv_redis_translate_setex(struct kv_redis_call *call)
{
    uint64_t ttl_ms;
    Kv__Put *put;

    if (!read_ttl(call, 2, kv_redis_is_variant(call, KV_REDIS_IN_MS) ? PX : EX, &ttl_ms)) {
        return;
    }
    put = ask_put(call, 3);
    if (put) {
        put->expiry_case = KV__PUT__EXPIRY_TTL_MS;
        put->ttl_ms = ttl_ms;
    }
}

void kv_redis_translate_setnx(struct kv_redis_call *call)
{
    Kv__Put *put = ask_put(call, 2);

    if (put) {
        put->condition_case = KV__PUT__CONDITION_IF_ABSENT;
        put->if_absent = true;
    }
}

/* ---------------------------------------------------------------- changes */

void kv_redis_translate_append(struct kv_redis_call *call)
{
    Kv__Append *append = kv_redis_ask(call, KV__REQUEST__COMMAND_APPEND, &kv__append__descriptor);

    if (append) {
        append->key = kv_redis_key(call, 1);
        append->value = kv_redis_bytes(call, 2);
    }
}

void kv_redis_translate_setrange(struct kv_redis_call *call)
{
    int64_t offset;
    Kv__SetRange *range;

    if (!kv_redis_integer(call, 2, &offset)) {
        return;
    }
    if (offset < 0) {
        kv_redis_write_error(call->out, "ERR offset is out of range");
        return;
    }
    range = kv_redis_ask(call, KV__REQUEST__COMMAND_SET_RANGE, &kv__set_range__descriptor);
    if (range) {
        range->key = kv_redis_key(call, 1);
        range->offset = (uint64_t)offset;
        range->value = kv_redis_bytes(call, 3);
    }
}

void kv_redis_render_length(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)call;
    /* append and set_range have the same result. */
    kv_redis_write_integer(out, (int64_t)reply->append->length);
}

static void ask_add(struct kv_redis_call *call, int64_t delta)
{
    Kv__CounterAdd *add =
        kv_redis_ask(call, KV__REQUEST__COMMAND_COUNTER_ADD, &kv__counter_add__descriptor);

    if (add) {
        add->key = kv_redis_key(call, 1);
        add->delta = delta;
    }
}

void kv_redis_translate_incr(struct kv_redis_call *call)
{
    ask_add(call, kv_redis_is_variant(call, KV_REDIS_DECREMENTS) ? -1 : 1);
}

void kv_redis_translate_incrby(struct kv_redis_call *call)
{
    const bool is_decrement = kv_redis_is_variant(call, KV_REDIS_DECREMENTS);
    int64_t delta;

    if (!kv_redis_integer(call, 2, &delta)) {
        return;
    }
    if (is_decrement && delta == INT64_MIN) {
        kv_redis_write_error(call->out, "ERR decrement would overflow");
        return;
    }
    ask_add(call, is_decrement ? -delta : delta);
}

void kv_redis_render_counter(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, reply->counter_add->value);
}

/* incrbyfloat, hincrbyfloat */
void kv_redis_translate_incrbyfloat(struct kv_redis_call *call)
{
    const uint32_t delta = call->n_words - 1;
    Kv__DecimalAdd *add;
    double number;

    if (!kv_decimal_is_valid(call->words[delta])) {
        const bool is_infinite = !kv_redis_is_before(call, KV_REDIS_8_VERSION) &&
                                 kv_redis_parse_double(call->words[delta], &number) &&
                                 isinf(number);

        kv_redis_write_error(call->out,
                             !is_infinite ? "ERR value is not a valid float"
                             : delta == 3 ? "ERR value is NaN or Infinity"
                                          : "ERR increment would produce NaN or Infinity");
        return;
    }
    add = kv_redis_ask(call, KV__REQUEST__COMMAND_DECIMAL_ADD, &kv__decimal_add__descriptor);
    if (!add) {
        return;
    }
    add->key = kv_redis_key(call, 1);
    add->delta = kv_redis_bytes(call, delta);
    if (kv_redis_is_variant(call, KV_REDIS_OF_HASH)) {
        add->part_case = KV__DECIMAL_ADD__PART_FIELD;
        add->field = kv_redis_bytes(call, 2);
    }
}

/* ---------------------------------------------------------------- many keys */

void kv_redis_translate_mget(struct kv_redis_call *call)
{
    Kv__GetMany *get = kv_redis_ask(call, KV__REQUEST__COMMAND_GET_MANY, &kv__get_many__descriptor);

    if (get) {
        get->keys = kv_redis_keys(call, 1, 1, &get->n_keys);
    }
}

/* What is there and no string is nil, as in redis. */
void kv_redis_render_mget(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    const Kv__HashGetResult *result = reply->get_many;

    kv_redis_write_array(out, result->n_present);
    for (size_t i = 0; i < result->n_present; i++) {
        if (result->present[i] && result->values[i].len == 0 && out->pieces) {
            kv_redis_write_left_out(
                out, kv_slice_of_proto(call->request->get_many->keys[i]), 0, -1);
        } else if (result->present[i]) {
            kv_redis_write_bulk(out, kv_slice_of_proto(result->values[i]));
        } else {
            kv_redis_write_nil(out);
        }
    }
}

/* mset, msetnx */
void kv_redis_translate_mset(struct kv_redis_call *call)
{
    const uint32_t n = call->n_words / 2;
    Kv__PutMany *put;
    Kv__StringPair *pairs;

    if (call->n_words % 2 == 0) {
        kv_redis_write_error(
            call->out, "ERR wrong number of arguments for '%s' command", call->command->name);
        return;
    }
    put = kv_redis_ask(call, KV__REQUEST__COMMAND_PUT_MANY, &kv__put_many__descriptor);
    pairs = put ? kv_redis_alloc(call, n * sizeof *pairs) : NULL;
    if (pairs) {
        put->pairs = kv_redis_alloc(call, n * sizeof *put->pairs);
    }
    for (uint32_t i = 0; pairs && put->pairs && i < n; i++) {
        kv__string_pair__init(&pairs[i]);
        pairs[i].key = kv_redis_key(call, 2 * i + 1);
        pairs[i].value = kv_redis_bytes(call, 2 * i + 2);
        put->pairs[put->n_pairs++] = &pairs[i];
        put->if_absent = call->command->otherwise == KV_REDIS_ZERO;
    }
}

/* Makes the puts of a transaction depend on whether each of their keys exists. */
static void require_keys(struct kv_redis_call *call, Kv__Txn *txn, bool exist)
{
    Kv__Compare **compares = kv_redis_alloc(call, txn->n_then * sizeof *compares);

    for (size_t i = 0; call->request && i < txn->n_then; i++) {
        kv_redis_step(call);
        compares[i] = kv_redis_set_compare(call, txn, txn->then[i]->put->key);
        if (compares[i]) {
            compares[i]->operand_case = KV__COMPARE__OPERAND_EXISTS;
            compares[i]->exists = exist;
        }
    }
    txn->compares = compares;
    txn->n_compares = txn->n_then;
}

/* msetex n key value ... [NX | XX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL] */
void kv_redis_translate_msetex(struct kv_redis_call *call)
{
    struct set_options options = {0};
    uint64_t ttl_ms = 0;
    Kv__Txn *txn;
    int64_t n;

    if (!kv_int64_parse(call->words[1], &n) || n < 1 || n > INT32_MAX) {
        kv_redis_write_error(call->out, "ERR invalid numkeys value or out of range");
        return;
    }
    if (2 + 2 * n > call->n_words || !read_set_options(call, 2 + 2 * (uint32_t)n, &options) ||
        options.get || options.compared) {
        kv_redis_syntax_error(call);
        return;
    }
    if (options.ttl && !read_ttl(call, options.ttl, options.form, &ttl_ms)) {
        return;
    }
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    for (uint32_t i = 0; call->request && i < n; i++) {
        Kv__Put *put = kv_redis_add_operation(
            call, txn, (size_t)n, KV__REQUEST__COMMAND_PUT, &kv__put__descriptor);

        if (put) {
            put->key = kv_redis_key(call, 2 * i + 2);
            put->value = kv_redis_bytes(call, 2 * i + 3);
            set_expiry(put, &options, ttl_ms);
        }
    }
    if (call->request && options.condition != KV__PUT__CONDITION__NOT_SET) {
        require_keys(call, txn, options.condition == KV__PUT__CONDITION_IF_PRESENT);
    }
}

void kv_redis_render_succeeded(const struct kv_redis_call *call,
                               const Kv__Reply *reply,
                               struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, reply->txn->succeeded);
}

/* ---------------------------------------------------------------- getex */

/* getex key [EX s | PX ms | EXAT s | PXAT ms | PERSIST] */
void kv_redis_translate_getex(struct kv_redis_call *call)
{
    const bool persists = call->n_words == 3 && kv_redis_is(call, 2, "persist");
    const enum time_form form = call->n_words == 4 ? form_of(call, 2) : NO_TIME;
    uint64_t ttl_ms = 0;
    Kv__Expire *expire;

    if (call->n_words == 2) {
        kv_redis_translate_get(call);
        return;
    }
    if (!persists && form == NO_TIME) {
        kv_redis_syntax_error(call);
        return;
    }
    if (!persists && !read_ttl(call, 3, form, &ttl_ms)) {
        return;
    }
    expire = kv_redis_ask(call, KV__REQUEST__COMMAND_EXPIRE, &kv__expire__descriptor);
    if (expire) {
        expire->key = kv_redis_key(call, 1);
        expire->return_value = true;
        if (persists) {
            expire->expiry_case = KV__EXPIRE__EXPIRY_PERSIST;
            expire->persist = true;
        } else if (form >= EXAT) {
            expire->expiry_case = KV__EXPIRE__EXPIRY_UNTIL_MS;
            expire->until_ms = ttl_ms;
        } else {
            expire->expiry_case = KV__EXPIRE__EXPIRY_TTL_MS;
            expire->ttl_ms = ttl_ms;
        }
    }
}

void kv_redis_render_getex(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    (void)call;
    write_value(
        out, reply->result_case == KV__REPLY__RESULT_EXPIRE ? reply->expire->kv : reply->get->kv);
}

/* ---------------------------------------------------------------- delex, delifeq */

/* Compares the value with the last word. The other branch fails for a key of another type. */
static void ask_delete_if(struct kv_redis_call *call, bool is_digest, bool negates)
{
    Kv__Txn *txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    Kv__Compare *compare = txn ? kv_redis_set_compare(call, txn, kv_redis_key(call, 1)) : NULL;
    Kv__Delete *command = NULL;
    Kv__StrLen *len = NULL;

    if (compare) {
        command = kv_redis_add_operation(
            call, txn, 2, KV__REQUEST__COMMAND_DELETE, &kv__delete__descriptor);
    }
    if (command) {
        len = kv_redis_add_operation(
            call, txn, 2, KV__REQUEST__COMMAND_STRLEN, &kv__str_len__descriptor);
    }
    if (!len || !read_operand(call, call->n_words - 1, is_digest, compare)) {
        return;
    }
    compare->comparison =
        negates ? KV__COMPARISON__COMPARE_NOT_EQUAL : KV__COMPARISON__COMPARE_EQUAL;
    len->key = compare->range->start;
    command->keys = &len->key;
    command->n_keys = 1;
    txn->otherwise = &txn->then[--txn->n_then];
    txn->n_otherwise = 1;
}

void kv_redis_translate_delifeq(struct kv_redis_call *call)
{
    ask_delete_if(call, false, false);
}

void kv_redis_translate_delex(struct kv_redis_call *call)
{
    if (call->n_words == 2) {
        kv_redis_translate_del(call);
    } else if (call->n_words != 4) {
        kv_redis_arity_error(call);
    } else if (!is_comparison(call, 2)) {
        kv_redis_write_error(call->out, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    } else {
        ask_delete_if(call, is_of_digest(call, 2), is_negation(call, 2));
    }
}

void kv_redis_render_delex(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    if (call->n_words == 2) {
        kv_redis_render_del(call, reply, out);
    } else {
        kv_redis_write_integer(out, reply->txn->succeeded);
    }
}
