/* Random members and fields. */
#include "proto/redis/data/zset.h"

/* call->options. The store is asked for a count of 0 too, since the key may have another type. */
enum { WANTS_NONE = 1, WITH_VALUES = 2 };

struct draw {
    uint64_t count;
    bool repeats;
};

/* "key [count [with]]"; with: NULL if the command has no such word. False: answered. */
static bool read_draw(struct kv_redis_call *call, const char *with, struct draw *ret_draw)
{
    const bool has_with = with && call->n_words == 4 && kv_redis_is(call, 3, with);
    int64_t count = 1;

    if (call->n_words > 2 && !kv_redis_integer(call, 2, &count)) {
        return false;
    }
    if (call->n_words > 3 && !has_with) {
        kv_redis_syntax_error(call);
        return false;
    }
    if (count < -INT64_MAX / (has_with ? 2 : 1) && !kv_redis_is_before(call, KV_REDIS_8_VERSION)) {
        kv_redis_write_error(call->out, "ERR value is out of range");
        return false;
    }
    call->options = (count == 0 ? WANTS_NONE : 0) | (has_with ? WITH_VALUES : 0);
    ret_draw->repeats = count < 0;
    ret_draw->count = count < 0 ? 0 - (uint64_t)count : (uint64_t)count;
    return true;
}

/* Writes the head of an answer of n elements. Returns how many elements must follow. */
static size_t begin_answer(const struct kv_redis_call *call, size_t n, struct kv_redis_out *out)
{
    const size_t wanted = call->options & WANTS_NONE ? 0 : n;
    const bool is_flat = (call->options & WITH_VALUES) && out->protocol == 2;

    if (call->n_words > 2) {
        kv_redis_write_array(out, is_flat ? 2 * wanted : wanted);
    } else if (n == 0) {
        kv_redis_write_nil(out);
    }
    return wanted;
}

/* Returns whether the value must follow. */
static bool
write_name(const struct kv_redis_call *call, ProtobufCBinaryData name, struct kv_redis_out *out)
{
    const bool with_value = call->options & WITH_VALUES;

    if (with_value && out->protocol > 2) {
        kv_redis_write_array(out, 2);
    }
    kv_redis_write_bytes(out, name);
    return with_value;
}

void kv_redis_translate_srandmember(struct kv_redis_call *call)
{
    struct draw draw;
    Kv__SetRandom *random =
        read_draw(call, NULL, &draw)
            ? kv_redis_ask(call, KV__REQUEST__COMMAND_SET_RANDOM, &kv__set_random__descriptor)
            : NULL;

    if (random) {
        random->key = kv_redis_key(call, 1);
        random->count = draw.count;
        random->repeats = draw.repeats;
    }
}

void kv_redis_render_srandmember(const struct kv_redis_call *call,
                                 const Kv__Reply *reply,
                                 struct kv_redis_out *out)
{
    const size_t n = begin_answer(call, reply->set_random->n_elements, out);

    for (size_t i = 0; i < n; i++) {
        kv_redis_write_bytes(out, reply->set_random->elements[i]);
    }
}

void kv_redis_translate_hrandfield(struct kv_redis_call *call)
{
    struct draw draw;
    Kv__HashRandom *random =
        read_draw(call, "withvalues", &draw)
            ? kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_RANDOM, &kv__hash_random__descriptor)
            : NULL;

    if (random) {
        random->key = kv_redis_key(call, 1);
        random->count = draw.count;
        random->repeats = draw.repeats;
    }
}

void kv_redis_render_hrandfield(const struct kv_redis_call *call,
                                const Kv__Reply *reply,
                                struct kv_redis_out *out)
{
    Kv__HashField *const *fields = reply->hash_random->fields;
    const size_t n = begin_answer(call, reply->hash_random->n_fields, out);

    for (size_t i = 0; i < n; i++) {
        if (write_name(call, fields[i]->name, out)) {
            kv_redis_write_bytes(out, fields[i]->value);
        }
    }
}

void kv_redis_translate_zrandmember(struct kv_redis_call *call)
{
    struct draw draw;
    Kv__ZSetRandom *random =
        read_draw(call, "withscores", &draw)
            ? kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_RANDOM, &kv__zset_random__descriptor)
            : NULL;

    if (random) {
        random->key = kv_redis_key(call, 1);
        random->count = draw.count;
        random->repeats = draw.repeats;
    }
}

void kv_redis_render_zrandmember(const struct kv_redis_call *call,
                                 const Kv__Reply *reply,
                                 struct kv_redis_out *out)
{
    Kv__ZSetMember *const *members = reply->zset_random->members;
    const size_t n = begin_answer(call, reply->zset_random->n_members, out);

    for (size_t i = 0; i < n; i++) {
        if (write_name(call, members[i]->member, out)) {
            kv_redis_write_double(out, members[i]->score);
        }
    }
}
