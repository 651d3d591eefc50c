/* Hashes: fields with values. */
#include "proto/redis/data/elements.h"

/* ---------------------------------------------------------------- changes */

static bool add_fields(struct kv_redis_call *call, uint32_t first, uint32_t n, Kv__HashSet *set)
{
    Kv__HashField *fields = kv_redis_alloc(call, n * sizeof *fields);

    set->fields = fields ? kv_redis_alloc(call, n * sizeof *set->fields) : NULL;
    for (uint32_t i = 0; set->fields && i < n; i++) {
        kv__hash_field__init(&fields[i]);
        fields[i].name = kv_redis_bytes(call, first + 2 * i);
        fields[i].value = kv_redis_bytes(call, first + 2 * i + 1);
        set->fields[set->n_fields++] = &fields[i];
    }
    return set->fields != NULL;
}

static Kv__HashSet *ask_set(struct kv_redis_call *call)
{
    Kv__HashSet *set;

    if (call->n_words % 2 != 0) {
        kv_redis_arity_error(call);
        return NULL;
    }
    set = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_SET, &kv__hash_set__descriptor);
    if (!set || !add_fields(call, 2, (call->n_words - 2) / 2, set)) {
        return NULL;
    }
    set->key = kv_redis_key(call, 1);
    return set;
}

/* hset, hmset */
void kv_redis_translate_hset(struct kv_redis_call *call)
{
    (void)ask_set(call);
}

void kv_redis_translate_hsetnx(struct kv_redis_call *call)
{
    Kv__HashSet *set = ask_set(call);

    if (set) {
        set->if_absent = true;
    }
}

void kv_redis_translate_hdel(struct kv_redis_call *call)
{
    Kv__HashDelete *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_DELETE, &kv__hash_delete__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->fields = kv_redis_names(call, 2, 1, &command->n_fields);
    }
}

void kv_redis_translate_hincrby(struct kv_redis_call *call)
{
    int64_t delta;
    Kv__HashAdd *add;

    if (!kv_redis_integer(call, 3, &delta)) {
        return;
    }
    add = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_ADD, &kv__hash_add__descriptor);
    if (add) {
        add->key = kv_redis_key(call, 1);
        add->field = kv_redis_bytes(call, 2);
        add->delta = delta;
    }
}

/* ---------------------------------------------------------------- some fields */

/* hget, hmget, hstrlen */
void kv_redis_translate_hget(struct kv_redis_call *call)
{
    Kv__HashGet *get = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_GET, &kv__hash_get__descriptor);

    if (get) {
        get->key = kv_redis_key(call, 1);
        get->fields = kv_redis_names(call, 2, 1, &get->n_fields);
    }
}

static void write_field(const Kv__HashGetResult *result, size_t i, struct kv_redis_out *out)
{
    if (result->present[i]) {
        kv_redis_write_bytes(out, result->values[i]);
    } else {
        kv_redis_write_nil(out);
    }
}

void kv_redis_render_hget(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    write_field(reply->hash_get, 0, out);
}

void kv_redis_render_hmget(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_array(out, reply->hash_get->n_present);
    for (size_t i = 0; i < reply->hash_get->n_present; i++) {
        write_field(reply->hash_get, i, out);
    }
}

void kv_redis_render_hstrlen(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const Kv__HashGetResult *result = reply->hash_get;

    (void)call;
    kv_redis_write_integer(out, result->present[0] ? (int64_t)result->values[0].len : 0);
}

void kv_redis_translate_hexists(struct kv_redis_call *call)
{
    Kv__HashExists *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_EXISTS, &kv__hash_exists__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->fields = kv_redis_names(call, 2, 1, &command->n_fields);
    }
}

/* hexists, sismember: of one element. */
void kv_redis_render_present(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, reply->hash_exists->present[0]);
}

/* ---------------------------------------------------------------- all fields */

void kv_redis_translate_hlen(struct kv_redis_call *call)
{
    Kv__HashLen *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_LEN, &kv__hash_len__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

/* hgetall, hvals */
void kv_redis_translate_hgetall(struct kv_redis_call *call)
{
    Kv__HashGetAll *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_GET_ALL, &kv__hash_get_all__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_hgetall(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const Kv__HashFieldsResult *result = reply->hash_get_all;

    (void)call;
    if (!kv_redis_is_whole(result->more, "HSCAN", out)) {
        return;
    }
    kv_redis_write_map(out, result->n_fields);
    for (size_t i = 0; i < result->n_fields; i++) {
        kv_redis_write_bytes(out, result->fields[i]->name);
        kv_redis_write_bytes(out, result->fields[i]->value);
    }
}

void kv_redis_render_hvals(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__HashFieldsResult *result = reply->hash_get_all;

    (void)call;
    if (!kv_redis_is_whole(result->more, "HSCAN", out)) {
        return;
    }
    kv_redis_write_array(out, result->n_fields);
    for (size_t i = 0; i < result->n_fields; i++) {
        kv_redis_write_bytes(out, result->fields[i]->value);
    }
}

void kv_redis_translate_hkeys(struct kv_redis_call *call)
{
    Kv__HashNames *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_NAMES, &kv__hash_names__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_hkeys(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__ElementsResult *result = reply->hash_names;

    (void)call;
    if (!kv_redis_is_whole(result->more, "HSCAN", out)) {
        return;
    }
    kv_redis_write_array(out, result->n_elements);
    for (size_t i = 0; i < result->n_elements; i++) {
        kv_redis_write_bytes(out, result->elements[i]);
    }
}

void kv_redis_translate_hscan(struct kv_redis_call *call)
{
    ProtobufCBinaryData cursor = {0};
    Kv__HashScan *scan;

    if (!kv_redis_begin_walk(call, 2, &cursor)) {
        return;
    }
    scan = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_SCAN, &kv__hash_scan__descriptor);
    if (scan) {
        scan->key = kv_redis_key(call, 1);
        scan->cursor = cursor;
        scan->limit = kv_redis_walk_limit(call, KV_REDIS_SMALL_MAP);
        scan->with_rest = kv_redis_walk_of(call)->has_progress;
    }
}

void kv_redis_render_hscan(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__HashFieldsResult *result = reply->hash_scan;
    const struct kv_redis_filter *filter = call->memo;
    struct kv_redis_matcher matcher;
    size_t n = 0;

    if (!kv_redis_end_step(
            call, result->more ? result->cursor : (ProtobufCBinaryData){0}, result->rest, out)) {
        return;
    }
    kv_redis_begin_matching(call, &matcher);
    for (size_t i = 0; i < result->n_fields; i++) {
        n += kv_redis_is_wanted(&matcher, result->fields[i]->name);
    }
    kv_redis_write_array(out, filter->names_only ? n : 2 * n);
    for (size_t i = 0; i < result->n_fields; i++) {
        if (kv_redis_is_wanted(&matcher, result->fields[i]->name)) {
            kv_redis_write_bytes(out, result->fields[i]->name);
            if (!filter->names_only) {
                kv_redis_write_bytes(out, result->fields[i]->value);
            }
        }
    }
}

/* ---------------------------------------------------------------- hgetdel, hgetex, hsetex */

/* The latest Unix time at which Redis lets a field expire. */
#define FIELD_END_MS_MAX ((1LL << 46) - 1)

/* The words after the key. */
struct field_options {
    uint32_t first;                     /* the word of the first field */
    bool if_absent, if_present;         /* of the fields */
    bool if_key_absent, if_key_present; /* as in Valkey */
    bool changes_expiry, keeps_expiry;
    Kv__HashExpire expire; /* has the key and the names also without a change */
};

static void count_error(struct kv_redis_call *call)
{
    kv_redis_write_error(
        call->out,
        "ERR numfields should be greater than 0 and match the provided number of fields");
}

/* Reads the number in this word, and the names after it. False: answered. */
static bool
read_names(struct kv_redis_call *call, uint32_t word, uint32_t step, struct field_options *options)
{
    int64_t n;

    if (!kv_redis_integer(call, word, &n)) {
        return false;
    }
    if (n < 1 || n > (call->n_words - word - 1) / step) {
        count_error(call);
        return false;
    }
    options->first = word + 1;
    options->expire.fields = kv_redis_names(call, word + 1, step, &options->expire.n_fields);
    options->expire.n_fields = (size_t)n;
    return options->expire.fields != NULL;
}

static bool is_time_option(const struct kv_redis_call *call, uint32_t word)
{
    return kv_redis_is(call, word, "ex") || kv_redis_is(call, word, "px") ||
           kv_redis_is(call, word, "exat") || kv_redis_is(call, word, "pxat");
}

/* Reads such an option and its number. False: answered. */
static bool read_time(struct kv_redis_call *call, uint32_t word, Kv__HashExpire *expire)
{
    const bool in_seconds = kv_redis_is(call, word, "ex") || kv_redis_is(call, word, "exat");
    const bool is_ttl = kv_redis_is(call, word, "ex") || kv_redis_is(call, word, "px");
    const int64_t base_ms = is_ttl ? (int64_t)(call->host->unix_us() / 1000) : 0;
    int64_t ms;

    if (!kv_redis_integer(call, word + 1, &ms)) {
        return false;
    }
    if (ms < 0 || (in_seconds && __builtin_mul_overflow(ms, 1000, &ms)) ||
        ms > FIELD_END_MS_MAX - base_ms) {
        kv_redis_expire_error(call);
        return false;
    }
    if (is_ttl && ms > 0) {
        expire->expiry_case = KV__HASH_EXPIRE__EXPIRY_TTL_MS;
        expire->ttl_ms = (uint64_t)ms;
    } else {
        expire->expiry_case = KV__HASH_EXPIRE__EXPIRY_UNTIL_MS;
        expire->until_ms = (uint64_t)ms;
    }
    return true;
}

/* Reads the option in this word. Returns the number of its words; 0: answered. */
static uint32_t
read_option(struct kv_redis_call *call, uint32_t word, struct field_options *options)
{
    const bool sets = kv_redis_is_variant(call, KV_REDIS_SETS);
    const bool may_expire = !kv_redis_is_variant(call, KV_REDIS_DELETES) &&
                            !options->changes_expiry && !options->keeps_expiry;
    const bool has_value = word + 1 < call->n_words;
    const uint32_t step = sets ? 2 : 1;

    if (has_value && options->first == 0 && kv_redis_is(call, word, "fields")) {
        return read_names(call, word + 1, step, options)
                   ? 2 + step * (uint32_t)options->expire.n_fields
                   : 0;
    }
    if (has_value && may_expire && is_time_option(call, word)) {
        options->changes_expiry = true;
        return read_time(call, word, &options->expire) ? 2 : 0;
    }
    if (!sets && may_expire && kv_redis_is(call, word, "persist")) {
        options->changes_expiry = true;
    } else if (sets && !options->if_present && kv_redis_is(call, word, "fnx")) {
        options->if_absent = true;
    } else if (sets && !options->if_absent && kv_redis_is(call, word, "fxx")) {
        options->if_present = true;
    } else if (sets && !options->if_key_present && kv_redis_is(call, word, "nx")) {
        options->if_key_absent = true;
    } else if (sets && !options->if_key_absent && kv_redis_is(call, word, "xx")) {
        options->if_key_present = true;
    } else if (sets && may_expire && kv_redis_is(call, word, "keepttl")) {
        options->keeps_expiry = true;
    } else if (options->first > 0) {
        count_error(call);
        return 0;
    } else {
        kv_redis_syntax_error(call);
        return 0;
    }
    return 1;
}

/* Reads the words, and makes an empty transaction. NULL: answered. */
static Kv__Txn *ask_on_fields(struct kv_redis_call *call, struct field_options *ret_options)
{
    Kv__Txn *txn;

    *ret_options = (struct field_options){.expire = KV__HASH_EXPIRE__INIT};
    for (uint32_t i = 2; i < call->n_words;) {
        const uint32_t n = read_option(call, i, ret_options);

        if (n == 0) {
            return NULL;
        }
        i += n;
    }
    if (ret_options->first == 0) {
        kv_redis_syntax_error(call);
        return NULL;
    }
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    if (txn) {
        ret_options->expire.key = kv_redis_key(call, 1);
    }
    return call->request ? txn : NULL;
}

enum { OPERATIONS_MAX = 2 };

static bool add_get(struct kv_redis_call *call, Kv__Txn *txn, const Kv__HashExpire *named)
{
    Kv__HashGet *get = kv_redis_add_operation(
        call, txn, OPERATIONS_MAX, KV__REQUEST__COMMAND_HASH_GET, &kv__hash_get__descriptor);

    if (get) {
        get->key = named->key;
        get->fields = named->fields;
        get->n_fields = named->n_fields;
    }
    return get != NULL;
}

static void add_expire(struct kv_redis_call *call, Kv__Txn *txn, const Kv__HashExpire *given)
{
    Kv__HashExpire *expire = kv_redis_add_operation(
        call, txn, OPERATIONS_MAX, KV__REQUEST__COMMAND_HASH_EXPIRE, &kv__hash_expire__descriptor);

    if (expire) {
        *expire = *given;
    }
}

void kv_redis_translate_hgetdel(struct kv_redis_call *call)
{
    struct field_options options;
    Kv__Txn *txn = ask_on_fields(call, &options);
    Kv__HashDelete *command;

    if (!txn || !add_get(call, txn, &options.expire)) {
        return;
    }
    command = kv_redis_add_operation(
        call, txn, OPERATIONS_MAX, KV__REQUEST__COMMAND_HASH_DELETE, &kv__hash_delete__descriptor);
    if (command) {
        command->key = options.expire.key;
        command->fields = options.expire.fields;
        command->n_fields = options.expire.n_fields;
        command->each = true;
    }
}

void kv_redis_translate_hgetex(struct kv_redis_call *call)
{
    struct field_options options;
    Kv__Txn *txn = ask_on_fields(call, &options);

    if (txn && add_get(call, txn, &options.expire) && options.changes_expiry) {
        add_expire(call, txn, &options.expire);
    }
}

void kv_redis_render_hgetex(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const Kv__HashGetResult *read = reply->txn->replies[0]->hash_get;
    const Kv__Reply *last = reply->txn->replies[reply->txn->n_replies - 1];
    /* Negative for an absent field. A field that is named twice may be gone the second time. */
    const int64_t *outcomes = NULL;

    (void)call;
    if (last->result_case == KV__REPLY__RESULT_HASH_DELETE) {
        outcomes = last->hash_delete->outcomes;
    } else if (last->result_case == KV__REPLY__RESULT_HASH_EXPIRE) {
        outcomes = last->hash_expire->numbers;
    }
    kv_redis_write_array(out, read->n_present);
    for (size_t i = 0; i < read->n_present; i++) {
        if (outcomes && outcomes[i] < 0) {
            kv_redis_write_nil(out);
        } else {
            write_field(read, i, out);
        }
    }
}

/* A key of another type passes, and fails the write. */
static void refuse_type(struct kv_redis_call *call, Kv__Txn *txn, Kv__Type type)
{
    Kv__Compare *compare = kv_redis_set_compare(call, txn, txn->then[0]->hash_set->key);

    if (compare) {
        compare->comparison = KV__COMPARISON__COMPARE_NOT_EQUAL;
        compare->operand_case = KV__COMPARE__OPERAND_TYPE;
        compare->type = type;
    }
}

void kv_redis_translate_hsetex(struct kv_redis_call *call)
{
    struct field_options options;
    Kv__Txn *txn = ask_on_fields(call, &options);
    Kv__HashSet *set = txn ? kv_redis_add_operation(call,
                                                    txn,
                                                    OPERATIONS_MAX,
                                                    KV__REQUEST__COMMAND_HASH_SET,
                                                    &kv__hash_set__descriptor)
                           : NULL;

    if (!set || !add_fields(call, options.first, (uint32_t)options.expire.n_fields, set)) {
        return;
    }
    set->key = options.expire.key;
    set->if_absent = options.if_absent;
    set->if_present = options.if_present;
    set->keep_ttl = options.keeps_expiry;
    if (options.changes_expiry) {
        add_expire(call, txn, &options.expire);
    }
    if (call->request && (options.if_key_absent || options.if_key_present)) {
        refuse_type(call, txn, options.if_key_absent ? KV__TYPE__TYPE_HASH : KV__TYPE__TYPE_NONE);
    }
}
