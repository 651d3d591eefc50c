/* Parts of a sorted set: by rank, by score, and by name among members of one score. */
#include "proto/bytes.h"
#include "proto/gates.h"
#include "proto/redis/data/zset.h"

#include <stdlib.h>
#include <string.h>

/* In which order a part is told. */
enum order { RANKS, SCORES, NAMES };

/* ---------------------------------------------------------------- spans */

/* None of the members; the set is looked at all the same, since it may be of another type. */
static void make_empty(Kv__ZSetSpan *span)
{
    static const Kv__ZSetSpan__Ranks none = {
        .base = PROTOBUF_C_MESSAGE_INIT(&kv__zset_span__ranks__descriptor), .first = 1, .last = 0};

    span->span_case = KV__ZSET_SPAN__SPAN_RANKS;
    span->ranks = (Kv__ZSetSpan__Ranks *)(uintptr_t)&none;
}

/* A number, exclusive behind a parenthesis. */
static bool
read_score_bound(const struct kv_redis_call *call, struct kv_slice word, Kv__ScoreBound *ret_bound)
{
    const size_t before = word.size > 0 && word.data[0] == '(';

    kv__score_bound__init(ret_bound);
    ret_bound->exclusive = before > 0;
    return kv_redis_parse_score(
        call, kv_slice_of(word.data + before, word.size - before), &ret_bound->score);
}

static bool read_scores(struct kv_redis_call *call, uint32_t min, uint32_t max, Kv__ZSetSpan *span)
{
    struct {
        Kv__ZSetSpan__Scores scores;
        Kv__ScoreBound min, max;
    } *part = kv_redis_alloc(call, sizeof *part);

    if (!part) {
        return false;
    }
    if (!read_score_bound(call, call->words[min], &part->min) ||
        !read_score_bound(call, call->words[max], &part->max)) {
        kv_redis_write_error(call->out, "ERR min or max is not a float");
        return false;
    }
    kv__zset_span__scores__init(&part->scores);
    part->scores.min = &part->min;
    part->scores.max = &part->max;
    if (part->min.score > part->max.score) {
        make_empty(span);
    } else {
        span->span_case = KV__ZSET_SPAN__SPAN_SCORES;
        span->scores = &part->scores;
    }
    return true;
}

/* Copies the name, or the one that follows it: a zero byte more. False: no memory, answered. */
static bool copy_name(struct kv_redis_call *call,
                      struct kv_slice name,
                      bool is_next,
                      ProtobufCBinaryData *ret_name)
{
    uint8_t *copy = kv_redis_alloc(call, name.size + 1);

    if (!copy) {
        return false;
    }
    memcpy(copy, name.data, name.size);
    copy[name.size] = 0;
    *ret_name = (ProtobufCBinaryData){name.size + is_next, copy};
    return true;
}

/* The place between two members where a part begins or ends. */
struct name_bound {
    enum { LEAST = -1, NAME, GREATEST } kind;
    ProtobufCBinaryData name; /* the first one behind the place */
};

/* is_behind: of a name that is inclusive the place is behind it, else before it. */
static bool read_name_bound(struct kv_redis_call *call,
                            uint32_t word,
                            bool is_behind,
                            struct name_bound *ret_bound)
{
    const struct kv_slice text = call->words[word];
    const char first = text.size > 0 ? (char)text.data[0] : '\0';

    if (first == '[' || first == '(') {
        ret_bound->kind = NAME;
        return copy_name(call,
                         kv_slice_of(text.data + 1, text.size - 1),
                         (first == '(') != is_behind,
                         &ret_bound->name);
    }
    if (text.size != 1 || (first != '-' && first != '+')) {
        kv_redis_write_error(call->out, "ERR min or max not valid string range item");
        return false;
    }
    ret_bound->kind = first == '-' ? LEAST : GREATEST;
    return true;
}

static bool read_names(struct kv_redis_call *call, uint32_t min, uint32_t max, Kv__ZSetSpan *span)
{
    struct name_bound from = {0}, to = {0};
    Kv__KeyRange *range = kv_redis_alloc(call, sizeof *range);

    if (!range || !read_name_bound(call, min, false, &from) ||
        !read_name_bound(call, max, true, &to)) {
        return false;
    }
    if (from.kind == GREATEST || to.kind == LEAST || (to.kind == NAME && to.name.len == 0) ||
        (from.kind == NAME && to.kind == NAME &&
         kv_slice_compare(kv_slice_of_proto(from.name), kv_slice_of_proto(to.name)) >= 0)) {
        make_empty(span);
        return true;
    }
    kv__key_range__init(range);
    range->start = from.name;
    if (to.kind == GREATEST) {
        range->special =
            from.name.len > 0 ? KV__KEY_RANGE__SPECIAL__FROM_KEY : KV__KEY_RANGE__SPECIAL__ALL;
    } else {
        range->end = to.name;
    }
    span->span_case = KV__ZSET_SPAN__SPAN_MEMBERS;
    span->members = range;
    return true;
}

/* What two words say of a part. NULL: answered. */
static Kv__ZSetSpan *
read_span(struct kv_redis_call *call, enum order order, uint32_t min, uint32_t max)
{
    struct {
        Kv__ZSetSpan span;
        Kv__ZSetSpan__Ranks ranks;
    } *part = kv_redis_alloc(call, sizeof *part);
    bool is_read = false;

    if (!part) {
        return NULL;
    }
    kv__zset_span__init(&part->span);
    kv__zset_span__ranks__init(&part->ranks);
    part->span.span_case = KV__ZSET_SPAN__SPAN_RANKS;
    part->span.ranks = &part->ranks;
    switch (order) {
    case RANKS:
        is_read = kv_redis_integer(call, min, &part->ranks.first) &&
                  kv_redis_integer(call, max, &part->ranks.last);
        break;
    case SCORES:
        is_read = read_scores(call, min, max, &part->span);
        break;
    case NAMES:
        is_read = read_names(call, min, max, &part->span);
        break;
    }
    return is_read ? &part->span : NULL;
}

static enum order order_of(const struct kv_redis_call *call)
{
    return kv_redis_is_variant(call, KV_REDIS_BY_LEX)     ? NAMES
           : kv_redis_is_variant(call, KV_REDIS_BY_SCORE) ? SCORES
                                                          : RANKS;
}

/* ---------------------------------------------------------------- zrange and its kin */

/* The words behind the bounds. */
struct range_options {
    enum order order;
    bool is_descending;
    bool with_scores;
    int64_t offset;
    int64_t limit; /* below 0: none */
};

static bool has_store(const struct kv_redis_call *call)
{
    return call->command->keys == KV_REDIS_KEYS_TWO;
}

/* Only zrange and zrangestore say the order by words. False: answered. */
static bool
read_range_options(struct kv_redis_call *call, uint32_t first, struct range_options *options)
{
    const bool is_general = kv_redis_is_variant(call, KV_REDIS_ANY_ORDER);

    for (uint32_t i = first; i < call->n_words; i++) {
        const bool has_order = options->order != RANKS;

        if (!has_store(call) && kv_redis_is(call, i, "withscores")) {
            options->with_scores = true;
        } else if (kv_redis_is(call, i, "limit") && i + 2 < call->n_words) {
            if (!kv_redis_integer(call, i + 1, &options->offset) ||
                !kv_redis_integer(call, i + 2, &options->limit)) {
                return false;
            }
            i += 2;
        } else if (is_general && !options->is_descending && kv_redis_is(call, i, "rev")) {
            options->is_descending = true;
        } else if (is_general && !has_order && kv_redis_is(call, i, "bylex")) {
            options->order = NAMES;
        } else if (is_general && !has_order && kv_redis_is(call, i, "byscore")) {
            options->order = SCORES;
        } else {
            kv_redis_syntax_error(call);
            return false;
        }
    }
    if (options->limit != -1 && options->order == RANKS) {
        kv_redis_write_error(call->out,
                             "ERR syntax error, LIMIT is only supported in combination with either "
                             "BYSCORE or BYLEX");
        return false;
    }
    if (options->with_scores && options->order == NAMES) {
        kv_redis_write_error(
            call->out, "ERR syntax error, WITHSCORES not supported in combination with BYLEX");
        return false;
    }
    return true;
}

/* zrange, zrangebyscore, zrangebylex, and each with "rev"; zrangestore */
void kv_redis_translate_zrange(struct kv_redis_call *call)
{
    struct range_options *options = kv_redis_alloc(call, sizeof *options);
    const uint32_t key = has_store(call) ? 2 : 1;
    uint32_t min = key + 1, max = key + 2;
    Kv__ZSetSpan *span;
    Kv__ZSetRange *range;

    if (!options) {
        return;
    }
    *options = (struct range_options){
        .order = order_of(call),
        .is_descending = kv_redis_is_variant(call, KV_REDIS_REVERSE),
        .limit = -1,
    };
    if (!read_range_options(call, key + 3, options)) {
        return;
    }
    if (options->is_descending && options->order != RANKS) {
        /* The greatest comes first. */
        min = key + 2;
        max = key + 1;
    }
    span = read_span(call, options->order, min, max);
    range = span ? kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_RANGE, &kv__zset_range__descriptor)
                 : NULL;
    if (!range) {
        return;
    }
    if (options->order == RANKS) {
        options->offset = 0; /* LIMIT 1 -1 is no limit, and nothing is left out */
    } else if (options->offset < 0 || options->limit == 0) {
        make_empty(span);
        options->offset = 0;
    }
    call->memo = options;
    range->key = kv_redis_key(call, key);
    range->span = span;
    range->descending = options->is_descending;
    range->offset = (uint64_t)options->offset;
    range->limit = options->limit > 0 ? (uint64_t)options->limit : 0;
    if (has_store(call)) {
        range->store = kv_redis_store_key(call);
    }
}

void kv_redis_render_zrangestore(const struct kv_redis_call *call,
                                 const Kv__Reply *reply,
                                 struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, (int64_t)reply->zset_range->stored);
}

void kv_redis_render_zrange(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const struct range_options *options = call->memo;
    const Kv__ZSetMembersResult *result = reply->zset_range;
    const bool is_limit = options->limit > 0 && result->n_members == (uint64_t)options->limit;

    if (kv_redis_is_whole(result->more && !is_limit, "ZSCAN", out)) {
        kv_redis_write_members(
            result, options->with_scores ? KV_REDIS_SCORES_PAIRS : KV_REDIS_SCORES_NONE, out);
    }
}

/* ---------------------------------------------------------------- zscan */

/* By name, since ranks and scores change between two steps. */
void kv_redis_translate_zscan(struct kv_redis_call *call)
{
    struct {
        Kv__ZSetSpan span;
        Kv__KeyRange members;
    } *part = kv_redis_alloc(call, sizeof *part);
    ProtobufCBinaryData cursor = {0};
    Kv__ZSetRange *range;

    if (!part || !kv_redis_begin_walk(call, 2, &cursor)) {
        return;
    }
    kv__zset_span__init(&part->span);
    kv__key_range__init(&part->members);
    part->span.span_case = KV__ZSET_SPAN__SPAN_MEMBERS;
    part->span.members = &part->members;
    part->members.special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    if (cursor.len > 0 && !copy_name(call, kv_slice_of_proto(cursor), true, &part->members.start)) {
        return;
    }
    range = kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_RANGE, &kv__zset_range__descriptor);
    if (range) {
        range->key = kv_redis_key(call, 1);
        range->span = &part->span;
        range->limit = kv_redis_walk_limit(call, KV_REDIS_SMALL_ZSET);
        range->with_rest = kv_redis_walk_of(call)->has_progress;
    }
}

static int compare_by_score(const void *first, const void *second)
{
    const Kv__ZSetMember *a = *(Kv__ZSetMember *const *)first,
                         *b = *(Kv__ZSetMember *const *)second;

    return a->score != b->score
               ? (a->score > b->score) - (a->score < b->score)
               : kv_slice_compare(kv_slice_of_proto(a->member), kv_slice_of_proto(b->member));
}

/* Returns the members of a page. As in Redis, those of a small sorted set are in the order of their
 * scores. They then lie in `room`. */
static Kv__ZSetMember *const *order_page(const struct kv_redis_call *call,
                                         const Kv__ZSetMembersResult *result,
                                         Kv__ZSetMember *room[KV_REDIS_SMALL_ZSET])
{
    if (!kv_redis_walk_of(call)->is_first || result->more || result->n_members == 0 ||
        result->n_members > KV_REDIS_SMALL_ZSET || kv_redis_is_before(call, KV_SINCE_ONE_CURSOR)) {
        return result->members;
    }
    memcpy(room, result->members, result->n_members * sizeof(Kv__ZSetMember *));
    qsort(room, result->n_members, sizeof(Kv__ZSetMember *), compare_by_score);
    return room;
}

void kv_redis_render_zscan(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__ZSetMembersResult *result = reply->zset_range;
    const ProtobufCBinaryData last =
        result->more ? result->members[result->n_members - 1]->member : (ProtobufCBinaryData){0};
    const struct kv_redis_filter *filter = call->memo;
    Kv__ZSetMember *room[KV_REDIS_SMALL_ZSET];
    Kv__ZSetMember *const *members = order_page(call, result, room);
    struct kv_redis_matcher matcher;
    size_t n = 0;

    if (!kv_redis_end_step(call, last, result->rest, out)) {
        return;
    }
    kv_redis_begin_matching(call, &matcher);
    for (size_t i = 0; i < result->n_members; i++) {
        n += kv_redis_is_wanted(&matcher, members[i]->member);
    }
    kv_redis_write_array(out, filter->names_only ? n : 2 * n);
    for (size_t i = 0; i < result->n_members; i++) {
        char text[KV_REDIS_DOUBLE_BYTES];

        if (kv_redis_is_wanted(&matcher, members[i]->member)) {
            kv_redis_write_bytes(out, members[i]->member);
            if (filter->names_only) {
                continue;
            }
            /* A string in both protocols. */
            kv_redis_write_bulk(
                out, kv_slice_of(text, kv_redis_format_score(out, text, members[i]->score)));
        }
    }
}

/* ---------------------------------------------------------------- how many; removal */

void kv_redis_translate_zcard(struct kv_redis_call *call)
{
    Kv__ZSetCount *count =
        kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_COUNT, &kv__zset_count__descriptor);

    if (count) {
        count->key = kv_redis_key(call, 1);
    }
}

/* zcount, zlexcount */
void kv_redis_translate_zcount(struct kv_redis_call *call)
{
    const enum order order = order_of(call) == NAMES ? NAMES : SCORES;
    Kv__ZSetSpan *span = read_span(call, order, 2, 3);

    if (span) {
        kv_redis_translate_zcard(call);
    }
    if (call->request) {
        call->request->zset_count->span = span;
    }
}

/* zremrangebyrank, zremrangebyscore, zremrangebylex */
void kv_redis_translate_zremrange(struct kv_redis_call *call)
{
    Kv__ZSetSpan *span = read_span(call, order_of(call), 2, 3);
    Kv__ZSetRemoveRange *command = span ? kv_redis_ask(call,
                                                       KV__REQUEST__COMMAND_ZSET_REMOVE_RANGE,
                                                       &kv__zset_remove_range__descriptor)
                                        : NULL;

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->span = span;
    }
}
