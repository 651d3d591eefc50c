/* The expiry of keys and of fields. */
#include "proto/redis/data/elements.h"

/* The words between the time and `end`; false: answered. */
static bool read_conditions(struct kv_redis_call *call, uint32_t end, Kv__Expire *ret_expire)
{
    for (uint32_t i = 3; i < end; i++) {
        if (kv_redis_is(call, i, "nx")) {
            ret_expire->if_endless = true;
        } else if (kv_redis_is(call, i, "xx")) {
            ret_expire->if_ending = true;
        } else if (kv_redis_is(call, i, "gt")) {
            ret_expire->if_later = true;
        } else if (kv_redis_is(call, i, "lt")) {
            ret_expire->if_earlier = true;
        } else {
            kv_redis_write_error(call->out,
                                 "ERR Unsupported option %.*s",
                                 (int)(call->words[i].size < 128 ? call->words[i].size : 128),
                                 (const char *)call->words[i].data);
            return false;
        }
    }
    if (ret_expire->if_endless &&
        (ret_expire->if_ending || ret_expire->if_later || ret_expire->if_earlier)) {
        kv_redis_write_error(call->out,
                             "ERR NX and XX, GT or LT options at the same time are not compatible");
        return false;
    }
    if (ret_expire->if_later && ret_expire->if_earlier) {
        kv_redis_write_error(call->out,
                             "ERR GT and LT options at the same time are not compatible");
        return false;
    }
    return true;
}

/* False: answered. */
static bool read_time(struct kv_redis_call *call, Kv__Expire *ret_expire)
{
    const int64_t base_ms =
        kv_redis_is_variant(call, KV_REDIS_UNIX_TIME) ? 0 : (int64_t)(call->host->unix_us() / 1000);
    int64_t ms;

    if (!kv_redis_integer(call, 2, &ms)) {
        return false;
    }
    if ((!kv_redis_is_variant(call, KV_REDIS_IN_MS) && __builtin_mul_overflow(ms, 1000, &ms)) ||
        ms > INT64_MAX - base_ms) {
        kv_redis_expire_error(call);
        return false;
    }
    if (kv_redis_is_variant(call, KV_REDIS_UNIX_TIME) || ms <= 0) {
        ret_expire->expiry_case = KV__EXPIRE__EXPIRY_UNTIL_MS;
        ret_expire->until_ms = ms > 0 ? (uint64_t)ms : 0;
    } else {
        ret_expire->expiry_case = KV__EXPIRE__EXPIRY_TTL_MS;
        ret_expire->ttl_ms = (uint64_t)ms;
    }
    return true;
}

/* ---------------------------------------------------------------- keys */

/* expire, pexpire, expireat, pexpireat */
void kv_redis_translate_expire(struct kv_redis_call *call)
{
    Kv__Expire given = KV__EXPIRE__INIT;
    Kv__Expire *expire;

    if (!read_conditions(call, call->n_words, &given) || !read_time(call, &given)) {
        return;
    }
    expire = kv_redis_ask(call, KV__REQUEST__COMMAND_EXPIRE, &kv__expire__descriptor);
    if (expire) {
        *expire = given;
        expire->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_expire(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    /* Without a condition also when the key had this very time already. */
    kv_redis_write_integer(out, call->n_words == 3 || reply->expire->done);
}

void kv_redis_translate_persist(struct kv_redis_call *call)
{
    Kv__Persist *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_PERSIST, &kv__persist__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_translate_ttl(struct kv_redis_call *call)
{
    Kv__Ttl *command = kv_redis_ask(call, KV__REQUEST__COMMAND_TTL, &kv__ttl__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_ttl(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    const Kv__TtlResult *result = reply->ttl;
    const int64_t ms = kv_redis_is_variant(call, KV_REDIS_UNIX_TIME) && result->remaining_ms >= 0
                           ? (int64_t)result->until_ms
                           : result->remaining_ms;

    kv_redis_write_integer(out,
                           !kv_redis_is_variant(call, KV_REDIS_IN_MS) && ms >= 0
                               ? ms / 1000 + (ms % 1000 >= 500)
                               : ms);
}

/* ---------------------------------------------------------------- fields */

/* "FIELDS n field ..." from this word on. NULL: answered. */
static ProtobufCBinaryData *read_fields(struct kv_redis_call *call, uint32_t word, size_t *ret_n)
{
    int64_t n;

    if (!kv_redis_is(call, word, "fields")) {
        kv_redis_write_error(
            call->out, "ERR Mandatory argument FIELDS is missing or not at the right position");
        return NULL;
    }
    if (!kv_int64_parse(call->words[word + 1], &n) || n < 1) {
        kv_redis_write_error(call->out, "ERR Number of fields must be a positive integer");
        return NULL;
    }
    if (n != call->n_words - word - 2) {
        kv_redis_write_error(call->out,
                             "ERR The `numfields` parameter must match the number of arguments");
        return NULL;
    }
    return kv_redis_names(call, word + 2, 1, ret_n);
}

/* NULL: answered. */
static Kv__HashExpire *ask_hash_expire(struct kv_redis_call *call, uint32_t word)
{
    size_t n = 0;
    ProtobufCBinaryData *fields = read_fields(call, word, &n);
    Kv__HashExpire *expire =
        fields ? kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_EXPIRE, &kv__hash_expire__descriptor)
               : NULL;

    if (expire) {
        expire->key = kv_redis_key(call, 1);
        expire->fields = fields;
        expire->n_fields = n;
    }
    return expire;
}

/* Returns the word where FIELDS is, or should be. Valkey takes two conditions before it. */
static uint32_t find_fields(const struct kv_redis_call *call)
{
    if (kv_redis_is(call, 4, "fields")) {
        return 4;
    }
    return !kv_redis_is_before(call, KV_REDIS_8_VERSION) && call->n_words > 6 &&
                   !kv_redis_is(call, 3, "fields") && kv_redis_is(call, 5, "fields")
               ? 5
               : 3;
}

/* hexpire, hpexpire, hexpireat, hpexpireat */
void kv_redis_translate_hexpire(struct kv_redis_call *call)
{
    const uint32_t fields = find_fields(call);
    Kv__Expire given = KV__EXPIRE__INIT;
    Kv__HashExpire *expire;

    if (!read_time(call, &given) || !read_conditions(call, fields, &given)) {
        return;
    }
    if (call->words[2].data[0] == '-') {
        kv_redis_write_error(call->out, "ERR invalid expire time, must be >= 0");
        return;
    }
    expire = ask_hash_expire(call, fields);
    if (!expire) {
        return;
    }
    if (given.expiry_case == KV__EXPIRE__EXPIRY_TTL_MS) {
        expire->expiry_case = KV__HASH_EXPIRE__EXPIRY_TTL_MS;
        expire->ttl_ms = given.ttl_ms;
    } else {
        expire->expiry_case = KV__HASH_EXPIRE__EXPIRY_UNTIL_MS;
        expire->until_ms = given.until_ms;
    }
    expire->if_endless = given.if_endless;
    expire->if_ending = given.if_ending;
    expire->if_later = given.if_later;
    expire->if_earlier = given.if_earlier;
}

void kv_redis_translate_hpersist(struct kv_redis_call *call)
{
    (void)ask_hash_expire(call, 2);
}

/* httl, hpttl, hexpiretime, hpexpiretime */
void kv_redis_translate_httl(struct kv_redis_call *call)
{
    size_t n = 0;
    ProtobufCBinaryData *fields = read_fields(call, 2, &n);
    Kv__HashTtl *ttl =
        fields ? kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_TTL, &kv__hash_ttl__descriptor)
               : NULL;

    if (ttl) {
        ttl->key = kv_redis_key(call, 1);
        ttl->fields = fields;
        ttl->n_fields = n;
        ttl->until = kv_redis_is_variant(call, KV_REDIS_UNIX_TIME);
    }
}

void kv_redis_render_numbers(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const Kv__NumbersResult *result = reply->hash_ttl;
    const bool are_seconds = reply->result_case == KV__REPLY__RESULT_HASH_TTL &&
                             !kv_redis_is_variant(call, KV_REDIS_IN_MS);
    const bool persists = kv_redis_is_variant(call, KV_REDIS_PERSISTS);

    kv_redis_write_array(out, result->n_numbers);
    for (size_t i = 0; i < result->n_numbers; i++) {
        const int64_t number = persists && result->numbers[i] == 0 ? -1 : result->numbers[i];

        kv_redis_write_integer(out, are_seconds && number > 0 ? (number - 1) / 1000 + 1 : number);
    }
}
