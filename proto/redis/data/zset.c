/* Sorted sets: members with scores. Parts of them: zset_range.c; several of them: zset_combine.c.
 */
#include "proto/redis/data/zset.h"

/* ---------------------------------------------------------------- zadd, zincrby */

/* The words before the scores, as bits of call->options. */
enum {
    ADD_NX = 1,
    ADD_XX = 2,
    ADD_GT = 4,
    ADD_LT = 8,
    ADD_CH = 16,
    ADD_INCR = 32,
};

/* Returns the first word that is no option. */
static uint32_t read_add_options(struct kv_redis_call *call)
{
    static const char *const names[] = {"nx", "xx", "gt", "lt", "ch", "incr"};
    const size_t n = sizeof names / sizeof names[0];

    for (uint32_t i = 2; i < call->n_words; i++) {
        /* Most words are scores. */
        size_t option = call->words[i].size > 0 && call->words[i].data[0] <= '9' ? n : 0;

        while (option < n && !kv_redis_is(call, i, names[option])) {
            option++;
        }
        if (option == n) {
            return i;
        }
        call->options |= 1U << option;
    }
    return call->n_words;
}

/* False: answered. */
static bool check_add_options(struct kv_redis_call *call, uint32_t n_rest)
{
    const uint32_t options = call->options;
    const uint32_t excluding = options & (ADD_NX | ADD_GT | ADD_LT);
    const char *error = NULL;

    if (n_rest == 0 || n_rest % 2 != 0) {
        error = "ERR syntax error";
    } else if ((options & ADD_NX) && (options & ADD_XX)) {
        error = "ERR XX and NX options at the same time are not compatible";
    } else if (excluding & (excluding - 1)) {
        error = "ERR GT, LT, and/or NX options at the same time are not compatible";
    } else if ((options & ADD_INCR) && n_rest > 2) {
        error = "ERR INCR option supports a single increment-element pair";
    }
    if (error) {
        kv_redis_write_error(call->out, "%s", error);
    }
    return !error;
}

bool kv_redis_score(struct kv_redis_call *call, uint32_t word, double *ret_score)
{
    if (kv_redis_parse_score(call, call->words[word], ret_score)) {
        return true;
    }
    kv_redis_write_error(call->out, "ERR value is not a valid float");
    return false;
}

/* Pairs of score and member from this word on. NULL: answered. */
static Kv__ZSetMember **read_members(struct kv_redis_call *call, uint32_t first, size_t *ret_n)
{
    const size_t n = (call->n_words - first) / 2;
    Kv__ZSetMember *members = kv_redis_alloc(call, n * sizeof *members);
    Kv__ZSetMember **list = members ? kv_redis_alloc(call, n * sizeof *list) : NULL;

    for (size_t i = 0; list && i < n; i++) {
        const uint32_t word = first + 2 * (uint32_t)i;

        kv__zset_member__init(&members[i]);
        if (!kv_redis_score(call, word, &members[i].score)) {
            return NULL;
        }
        members[i].member = kv_redis_bytes(call, word + 1);
        list[i] = &members[i];
    }
    *ret_n = n;
    return list;
}

/* zadd, zincrby */
void kv_redis_translate_zadd(struct kv_redis_call *call)
{
    uint32_t first = 2;
    Kv__ZSetMember **members;
    Kv__ZSetAdd *add;
    size_t n;

    if (kv_redis_is_variant(call, KV_REDIS_INCREMENTS)) {
        call->options = ADD_INCR;
    } else {
        first = read_add_options(call);
    }
    if (!check_add_options(call, call->n_words - first)) {
        return;
    }
    members = read_members(call, first, &n);
    if (!members) {
        return;
    }
    if ((call->options & ADD_INCR) && (call->options & ADD_XX) && members[0]->score == 0) {
        /* Changes nothing, so the answer would not tell whether the member is there. */
        kv_redis_ask_score(call, first + 1);
        return;
    }
    add = kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_ADD, &kv__zset_add__descriptor);
    if (add) {
        add->key = kv_redis_key(call, 1);
        add->members = members;
        add->n_members = n;
        add->if_absent = (call->options & ADD_NX) != 0;
        add->if_present = (call->options & ADD_XX) != 0;
        add->if_greater = (call->options & ADD_GT) != 0;
        add->if_less = (call->options & ADD_LT) != 0;
        add->increment = (call->options & ADD_INCR) != 0;
    }
}

void kv_redis_render_zadd(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    const Kv__ZSetAddResult *result = reply->zset_add;
    const bool needs_change = (call->options & (ADD_NX | ADD_GT | ADD_LT)) != 0;

    if (reply->result_case == KV__REPLY__RESULT_ZSET_SCORE) {
        kv_redis_write_score(reply->zset_score, needs_change ? SIZE_MAX : 0, out);
    } else if (!(call->options & ADD_INCR)) {
        kv_redis_write_integer(out,
                               (int64_t)(call->options & ADD_CH ? result->changed : result->added));
    } else if (result->changed == 0 &&
               (needs_change || ((call->options & ADD_XX) && result->score == 0))) {
        kv_redis_write_nil(out);
    } else {
        kv_redis_write_double(out, result->score);
    }
}

/* ---------------------------------------------------------------- members by name */

void kv_redis_translate_zrem(struct kv_redis_call *call)
{
    Kv__ZSetRemove *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_REMOVE, &kv__zset_remove__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->members = kv_redis_names(call, 2, 1, &command->n_members);
    }
}

void kv_redis_ask_score(struct kv_redis_call *call, uint32_t first)
{
    Kv__ZSetScore *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_SCORE, &kv__zset_score__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->members = kv_redis_names(call, first, 1, &command->n_members);
    }
}

/* zscore, zmscore */
void kv_redis_translate_zscore(struct kv_redis_call *call)
{
    kv_redis_ask_score(call, 2);
}

void kv_redis_write_score(const Kv__ZSetScoreResult *result, size_t i, struct kv_redis_out *out)
{
    if (i < result->n_present && result->present[i]) {
        kv_redis_write_double(out, result->scores[i]);
    } else {
        kv_redis_write_nil(out);
    }
}

void kv_redis_render_zscore(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_score(reply->zset_score, 0, out);
}

void kv_redis_render_zmscore(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_array(out, reply->zset_score->n_present);
    for (size_t i = 0; i < reply->zset_score->n_present; i++) {
        kv_redis_write_score(reply->zset_score, i, out);
    }
}

/* zrank, zrevrank */
void kv_redis_translate_zrank(struct kv_redis_call *call)
{
    Kv__ZSetRank *rank;

    if (call->n_words > 4) {
        kv_redis_arity_error(call);
        return;
    }
    if (call->n_words == 4 && !kv_redis_is(call, 3, "withscore")) {
        kv_redis_syntax_error(call);
        return;
    }
    rank = kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_RANK, &kv__zset_rank__descriptor);
    if (rank) {
        rank->key = kv_redis_key(call, 1);
        rank->member = kv_redis_bytes(call, 2);
        rank->descending = kv_redis_is_variant(call, KV_REDIS_REVERSE);
    }
}

void kv_redis_render_zrank(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const bool with_score = call->n_words == 4;

    if (reply->code != KV__CODE__OK) {
        if (with_score) {
            kv_redis_write_nil_array(out);
        } else {
            kv_redis_write_nil(out);
        }
        return;
    }
    if (with_score) {
        kv_redis_write_array(out, 2);
    }
    kv_redis_write_integer(out, (int64_t)reply->zset_rank->rank);
    if (with_score) {
        kv_redis_write_double(out, reply->zset_rank->score);
    }
}

/* ---------------------------------------------------------------- pops */

/* zpopmin, zpopmax */
void kv_redis_translate_zpop(struct kv_redis_call *call)
{
    uint64_t count = 1;
    Kv__ZSetPop *pop;

    if (call->n_words > 3) {
        kv_redis_syntax_error(call);
        return;
    }
    if (call->n_words > 2 && !kv_redis_count(call, 2, &count)) {
        return;
    }
    if (count == 0) {
        /* Takes nothing, and tells of a key of another type. */
        kv_redis_translate_zcard(call);
        return;
    }
    pop = kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_POP, &kv__zset_pop__descriptor);
    if (pop) {
        pop->key = kv_redis_key(call, 1);
        pop->greatest = kv_redis_is_variant(call, KV_REDIS_REVERSE);
        pop->count = count;
    }
}

void kv_redis_write_members(const Kv__ZSetMembersResult *result,
                            enum kv_redis_scores scores,
                            struct kv_redis_out *out)
{
    const bool has_pairs = scores == KV_REDIS_SCORES_ALWAYS_PAIRS ||
                           (scores == KV_REDIS_SCORES_PAIRS && out->protocol >= 3);
    const size_t n_each = scores == KV_REDIS_SCORES_NONE || has_pairs ? 1 : 2;

    kv_redis_write_array(out, result->n_members * n_each);
    for (size_t i = 0; i < result->n_members; i++) {
        if (has_pairs) {
            kv_redis_write_array(out, 2);
        }
        kv_redis_write_bytes(out, result->members[i]->member);
        if (scores != KV_REDIS_SCORES_NONE) {
            kv_redis_write_double(out, result->members[i]->score);
        }
    }
}

/* Flat without a count, since there is only one. */
void kv_redis_render_zpop(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    if (reply->result_case == KV__REPLY__RESULT_ZSET_COUNT) {
        kv_redis_write_array(out, 0);
        return;
    }
    kv_redis_write_members(
        reply->zset_pop, call->n_words == 2 ? KV_REDIS_SCORES_FLAT : KV_REDIS_SCORES_PAIRS, out);
}
