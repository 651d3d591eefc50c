/* Several sorted sets as one: union, intersection, difference. */
#include "proto/redis/data/zset.h"

/* What a command says behind the keys. */
struct combine_options {
    uint32_t first, n_keys; /* words */
    uint32_t weights;       /* the first word; 0: none */
    Kv__Aggregate aggregate;
    uint64_t limit; /* of zintercard; 0: none */
    bool with_scores;
};

/* Whether the command stores the result, and where. */
static bool has_store(const struct kv_redis_call *call)
{
    return call->command->keys == KV_REDIS_KEYS_ONE_AND_COUNTED;
}

static bool is_card(const struct kv_redis_call *call)
{
    return kv_redis_is_variant(call, KV_REDIS_COUNTS);
}

/* "numkeys key ...": False: answered. */
static bool read_keys(struct kv_redis_call *call, struct combine_options *options)
{
    const uint32_t word = has_store(call) ? 2 : 1;
    int64_t n_keys;

    if (!kv_redis_integer(call, word, &n_keys)) {
        return false;
    }
    if (n_keys < 1) {
        kv_redis_write_error(
            call->out, "ERR at least 1 input key is needed for '%s' command", call->command->name);
        return false;
    }
    if (n_keys > (int64_t)call->n_words - word - 1) {
        kv_redis_syntax_error(call);
        return false;
    }
    options->first = word + 1;
    options->n_keys = (uint32_t)n_keys;
    return true;
}

static bool
read_aggregate(struct kv_redis_call *call, uint32_t word, struct combine_options *options)
{
    if (kv_redis_is(call, word, "sum")) {
        options->aggregate = KV__AGGREGATE__AGGREGATE_SUM;
    } else if (kv_redis_is(call, word, "min")) {
        options->aggregate = KV__AGGREGATE__AGGREGATE_MIN;
    } else if (kv_redis_is(call, word, "max")) {
        options->aggregate = KV__AGGREGATE__AGGREGATE_MAX;
    } else {
        kv_redis_syntax_error(call);
        return false;
    }
    return true;
}

static bool read_limit(struct kv_redis_call *call, uint32_t word, uint64_t *ret_limit)
{
    int64_t limit;

    if (!kv_int64_parse(call->words[word], &limit) || limit < 0) {
        kv_redis_write_error(call->out, "ERR LIMIT can't be negative");
        return false;
    }
    *ret_limit = (uint64_t)limit;
    return true;
}

/* False: answered. */
static bool read_options(struct kv_redis_call *call, struct combine_options *options)
{
    const bool has_scores =
        kv_redis_is_variant(call, KV_REDIS_UNION | KV_REDIS_INTERSECTION) && !is_card(call);
    uint32_t i = options->first + options->n_keys;

    while (i < call->n_words) {
        const uint32_t n_rest = call->n_words - i;
        uint32_t n_taken = 2;
        bool is_read = true;

        if (has_scores && n_rest > options->n_keys && kv_redis_is(call, i, "weights")) {
            options->weights = i + 1;
            n_taken = options->n_keys + 1;
        } else if (has_scores && n_rest > 1 && kv_redis_is(call, i, "aggregate")) {
            is_read = read_aggregate(call, i + 1, options);
        } else if (!has_store(call) && !is_card(call) && kv_redis_is(call, i, "withscores")) {
            options->with_scores = true;
            n_taken = 1;
        } else if (is_card(call) && n_rest > 1 && kv_redis_is(call, i, "limit")) {
            is_read = read_limit(call, i + 1, &options->limit);
        } else {
            kv_redis_syntax_error(call);
            is_read = false;
        }
        if (!is_read) {
            return false;
        }
        i += n_taken;
    }
    return true;
}

/* NULL: answered. */
static double *read_weights(struct kv_redis_call *call, const struct combine_options *options)
{
    double *weights = kv_redis_alloc(call, options->n_keys * sizeof *weights);

    for (uint32_t i = 0; weights && i < options->n_keys; i++) {
        kv_redis_step(call);
        if (!kv_redis_parse_score(call, call->words[options->weights + i], &weights[i])) {
            kv_redis_write_error(call->out, "ERR weight value is not a float");
            return NULL;
        }
    }
    return weights;
}

/* zunion, zinter, zdiff, zintercard, and with "store" */
void kv_redis_translate_zcombine(struct kv_redis_call *call)
{
    struct combine_options *options = kv_redis_alloc(call, sizeof *options);
    double *weights = NULL;
    Kv__ZSetCombine *combine;

    if (!options) {
        return;
    }
    *options = (struct combine_options){0};
    call->memo = options;
    if (!read_keys(call, options) || !read_options(call, options)) {
        return;
    }
    if (options->weights > 0) {
        weights = read_weights(call, options);
        if (!weights) {
            return;
        }
    }
    combine = kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_COMBINE, &kv__zset_combine__descriptor);
    if (!combine) {
        return;
    }
    combine->combination =
        kv_redis_is_variant(call, KV_REDIS_UNION)          ? KV__COMBINATION__COMBINE_UNION
        : kv_redis_is_variant(call, KV_REDIS_INTERSECTION) ? KV__COMBINATION__COMBINE_INTERSECTION
                                                           : KV__COMBINATION__COMBINE_DIFFERENCE;
    combine->aggregate = options->aggregate;
    combine->with_sets = true;
    combine->weights = weights;
    combine->n_weights = weights ? options->n_keys : 0;
    combine->keys = kv_redis_keys(call, options->first, 1, &combine->n_keys);
    combine->n_keys = options->n_keys;
    if (has_store(call)) {
        combine->store = kv_redis_store_key(call);
    }
}

void kv_redis_render_zcombine(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    const struct combine_options *options = call->memo;
    const Kv__ZSetMembersResult *result = reply->zset_combine;

    if (has_store(call)) {
        kv_redis_write_integer(out, (int64_t)result->stored);
    } else if (is_card(call)) {
        kv_redis_write_limited(options->limit, result->n_members, out);
    } else {
        kv_redis_write_members(
            result, options->with_scores ? KV_REDIS_SCORES_PAIRS : KV_REDIS_SCORES_NONE, out);
    }
}
