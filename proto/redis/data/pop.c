/* Pops that take from the first of many keys that is there, and those that wait for one. */
#include "proto/redis/data/zset.h"

#include <math.h>

/* Of lists, or of sorted sets. */
struct pop {
    uint32_t first, n_keys; /* words */
    bool is_last;           /* from the right, or the greatest */
    uint64_t count;
    uint64_t block_ms; /* 0: it does not wait */
};

static bool is_of_zsets(const struct kv_redis_call *call)
{
    return kv_redis_is_variant(call, KV_REDIS_OF_ZSET);
}

static void ask_pop(struct kv_redis_call *call, const struct pop *pop)
{
    size_t n; /* also of the words behind the keys */

    if (is_of_zsets(call)) {
        Kv__ZSetPop *asked =
            kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_POP, &kv__zset_pop__descriptor);

        if (asked) {
            asked->keys = kv_redis_keys(call, pop->first, 1, &n);
            asked->n_keys = pop->n_keys;
            asked->greatest = pop->is_last;
            asked->count = pop->count;
            asked->block_ms = pop->block_ms;
        }
    } else {
        Kv__ListPop *asked =
            kv_redis_ask(call, KV__REQUEST__COMMAND_LIST_POP, &kv__list_pop__descriptor);

        if (asked) {
            asked->keys = kv_redis_keys(call, pop->first, 1, &n);
            asked->n_keys = pop->n_keys;
            asked->end = pop->is_last ? KV__LIST_END__LIST_RIGHT : KV__LIST_END__LIST_LEFT;
            asked->count = pop->count;
            asked->block_ms = pop->block_ms;
        }
    }
}

/* ---------------------------------------------------------------- one element */

/* Seconds; 0 is without an end. */
bool kv_redis_timeout(struct kv_redis_call *call, uint32_t word, uint64_t *ret_ms)
{
    double seconds;

    if (!kv_redis_parse_double(call->words[word], &seconds)) {
        kv_redis_write_error(call->out, "ERR timeout is not a float or out of range");
        return false;
    }
    if (seconds < 0) {
        kv_redis_write_error(call->out, "ERR timeout is negative");
        return false;
    }
    *ret_ms = seconds == 0 || seconds >= KV_WAIT_MS_MAX / 1000.0 ? KV_WAIT_MS_MAX
                                                                 : (uint64_t)ceil(seconds * 1000);
    return true;
}

/* blpop, brpop, bzpopmin, bzpopmax: keys, and the time */
void kv_redis_translate_bpop(struct kv_redis_call *call)
{
    struct pop pop = {.first = 1,
                      .n_keys = call->n_words - 2,
                      .is_last = kv_redis_is_variant(call, KV_REDIS_RIGHT | KV_REDIS_REVERSE),
                      .count = 1};

    if (kv_redis_timeout(call, call->n_words - 1, &pop.block_ms)) {
        ask_pop(call, &pop);
    }
}

/* In a transaction it does not wait: there may be no element. When the client has gone there is no
 * result. */
void kv_redis_render_bpop(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    if (reply->result_case == KV__REPLY__RESULT_LIST_POP && reply->list_pop->n_elements > 0) {
        kv_redis_write_array(out, 2);
        kv_redis_write_bulk(out, kv_redis_name_of(call, reply->list_pop->key));
        kv_redis_write_bytes(out, reply->list_pop->elements[0]);
    } else if (reply->result_case == KV__REPLY__RESULT_ZSET_POP && reply->zset_pop->n_members > 0) {
        kv_redis_write_array(out, 3);
        kv_redis_write_bulk(out, kv_redis_name_of(call, reply->zset_pop->key));
        kv_redis_write_bytes(out, reply->zset_pop->members[0]->member);
        kv_redis_write_double(out, reply->zset_pop->members[0]->score);
    } else {
        kv_redis_write_nil_array(out);
    }
}

/* ---------------------------------------------------------------- several elements */

/* False: the word is no number above 0, which is answered. */
static bool
read_positive(struct kv_redis_call *call, uint32_t word, const char *what, uint64_t *ret_value)
{
    int64_t value;

    if (!kv_int64_parse(call->words[word], &value) || value < 1) {
        kv_redis_write_error(call->out, "ERR %s should be greater than 0", what);
        return false;
    }
    *ret_value = (uint64_t)value;
    return true;
}

/* "numkeys key [key ...] end [COUNT count]". False: answered. */
static bool read_pop(struct kv_redis_call *call, uint32_t word, struct pop *pop)
{
    const char *first = is_of_zsets(call) ? "min" : "left";
    const char *last = is_of_zsets(call) ? "max" : "right";
    uint64_t n_keys;
    uint32_t end;

    if (!read_positive(call, word, "numkeys", &n_keys)) {
        return false;
    }
    if (n_keys >= call->n_words - word - 1) {
        kv_redis_syntax_error(call);
        return false;
    }
    end = word + 1 + (uint32_t)n_keys;
    pop->first = word + 1;
    pop->n_keys = (uint32_t)n_keys;
    pop->is_last = kv_redis_is(call, end, last);
    if ((!pop->is_last && !kv_redis_is(call, end, first)) ||
        (call->n_words > end + 1 &&
         (call->n_words == end + 2 || !kv_redis_is(call, end + 1, "count")))) {
        kv_redis_syntax_error(call);
        return false;
    }
    if (call->n_words > end + 1 && !read_positive(call, end + 2, "count", &pop->count)) {
        return false;
    }
    if (call->n_words > end + 3) {
        kv_redis_syntax_error(call);
        return false;
    }
    return true;
}

/* lmpop, zmpop; blmpop, bzmpop: the first word is the time */
void kv_redis_translate_mpop(struct kv_redis_call *call)
{
    const bool waits = kv_redis_has_flag(call->command, KV_REDIS_FLAG_BLOCKING);
    struct pop pop = {.count = 1};

    if (read_pop(call, waits ? 2 : 1, &pop) &&
        (!waits || kv_redis_timeout(call, 1, &pop.block_ms))) {
        ask_pop(call, &pop);
    }
}

void kv_redis_render_mpop(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    if (reply->result_case == KV__REPLY__RESULT_LIST_POP && reply->list_pop->n_elements > 0) {
        kv_redis_write_array(out, 2);
        kv_redis_write_bulk(out, kv_redis_name_of(call, reply->list_pop->key));
        kv_redis_write_elements(reply->list_pop, out);
    } else if (reply->result_case == KV__REPLY__RESULT_ZSET_POP && reply->zset_pop->n_members > 0) {
        kv_redis_write_array(out, 2);
        kv_redis_write_bulk(out, kv_redis_name_of(call, reply->zset_pop->key));
        kv_redis_write_members(reply->zset_pop, KV_REDIS_SCORES_ALWAYS_PAIRS, out);
    } else {
        kv_redis_write_nil_array(out);
    }
}
