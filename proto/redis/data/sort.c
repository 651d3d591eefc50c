/* SORT and SORT_RO. */
#include "proto/bytes.h"
#include "proto/redis/command.h"

#include <string.h>

/* A pattern names keys of the client's database; "#" names none. */
static ProtobufCBinaryData pattern_of(struct kv_redis_call *call, uint32_t word)
{
    return kv_redis_is(call, word, "#") ? kv_redis_bytes(call, word) : kv_redis_key(call, word);
}

/* False: answered. */
static bool read_limit(struct kv_redis_call *call, uint32_t word, Kv__Sort *sort)
{
    int64_t offset, count;

    if (!kv_redis_integer(call, word, &offset) || !kv_redis_integer(call, word + 1, &count)) {
        return false;
    }
    /* The limit 0 of kv.proto means all, so an empty window lies after the last element. */
    sort->offset = count == 0 ? UINT64_MAX : offset < 0 ? 0 : (uint64_t)offset;
    sort->limit = count < 0 ? 0 : (uint64_t)count;
    return true;
}

/* Reads the option at this word, and returns the number of its words. 0: answered. */
static uint32_t read_option(struct kv_redis_call *call, uint32_t word, Kv__Sort *sort)
{
    const uint32_t n_left = call->n_words - word - 1;

    if (kv_redis_is(call, word, "asc") || kv_redis_is(call, word, "desc")) {
        sort->descending = kv_redis_is(call, word, "desc");
        return 1;
    }
    if (kv_redis_is(call, word, "alpha")) {
        sort->alpha = true;
        return 1;
    }
    if (n_left >= 2 && kv_redis_is(call, word, "limit")) {
        return read_limit(call, word + 1, sort) ? 3 : 0;
    }
    if (n_left >= 1 && kv_redis_is(call, word, "by")) {
        const struct kv_slice pattern = call->words[word + 1];

        sort->unsorted = sort->unsorted || !memchr(pattern.data, '*', pattern.size);
        sort->by = pattern_of(call, word + 1);
        return 2;
    }
    if (n_left >= 1 && kv_redis_is(call, word, "get")) {
        sort->get[sort->n_get++] = pattern_of(call, word + 1);
        return 2;
    }
    if (n_left < 1 || !kv_redis_is(call, word, "store") ||
        kv_redis_has_flag(call->command, KV_REDIS_FLAG_READONLY)) {
        kv_redis_syntax_error(call);
        return 0;
    }
    sort->store = kv_redis_key(call, word + 1);
    if (sort->store.len == 0 && call->request) {
        kv_redis_refuse(call, KV_INVALID, "the key to store in is empty", "");
    }
    return 2;
}

/* key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC|DESC] [ALPHA] [STORE key] */
void kv_redis_translate_sort(struct kv_redis_call *call)
{
    Kv__Sort *sort = kv_redis_ask(call, KV__REQUEST__COMMAND_SORT, &kv__sort__descriptor);

    if (!sort || !(sort->get = kv_redis_alloc(call, call->n_words / 2 * sizeof *sort->get))) {
        return;
    }
    sort->key = kv_redis_key(call, 1);
    for (uint32_t word = 2; word < call->n_words && call->request;) {
        const uint32_t n = read_option(call, word, sort);

        if (n == 0) {
            call->request = NULL;
        }
        word += n;
    }
}

void kv_redis_render_sort(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    const Kv__SortResult *result = reply->sort;

    if (call->request->sort->store.len > 0) {
        kv_redis_write_integer(out, (int64_t)result->stored);
        return;
    }
    kv_redis_write_array(out, result->n_values);
    for (size_t i = 0; i < result->n_values; i++) {
        if (result->present[i]) {
            kv_redis_write_bulk(out, kv_slice_of_proto(result->values[i]));
        } else {
            kv_redis_write_nil(out);
        }
    }
}
