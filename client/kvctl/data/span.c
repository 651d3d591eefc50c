/* The words that name a part of a sorted set: ranks, scores or members. */
#include "client/kvctl/data/data.h"

#include <string.h>

/* "1.5", "(1.5" (exclusive), "-inf", "+inf". */
static int parse_bound(struct kvctl_call *call, size_t i, Kv__ScoreBound **ret_bound)
{
    Kv__ScoreBound *bound = kvctl_new(call, &kv__score_bound__descriptor);
    const char *text = call->args->arguments[i];

    bound->exclusive = text[0] == '(';
    if (!kvctl_parse_score(text + bound->exclusive, &bound->score)) {
        return kvctl_usage(call->kvctl,
                           "%s: a bound must be a score such as 1.5, (1.5 to exclude it, inf or "
                           "-inf, not \"%.100s\"",
                           call->args->command->name,
                           text);
    }
    *ret_bound = bound;
    return KVCTL_OK;
}

/* "[a" with it, "(a" without it, "-" and "+": the ends. A range of kvd is [start, end): the least
 * bytes behind x are x and a zero byte. */
static int
parse_member_bound(struct kvctl_call *call, const char *text, bool is_end, ProtobufCBinaryData *ret)
{
    bool behind = (text[0] == '(') != is_end;
    size_t size;

    if (text[0] != '[' && text[0] != '(') {
        return kvctl_usage(
            call->kvctl,
            "%s --by-lex: a bound must be [a, (a to exclude it, - or +, not \"%.100s\"",
            call->args->command->name,
            text);
    }
    size = strlen(text) - 1;
    ret->data = kvctl_alloc(call, size + 1);
    memcpy(ret->data, text + 1, size);
    ret->len = size + behind;
    return KVCTL_OK;
}

static int fill_lex(struct kvctl_call *call, Kv__ZSetSpan *span, const char *min, const char *max)
{
    Kv__KeyRange *range = kvctl_new(call, &kv__key_range__descriptor);
    int code = KVCTL_OK;

    span->span_case = KV__ZSET_SPAN__SPAN_MEMBERS;
    span->members = range;
    if (strcmp(min, "-") == 0 && strcmp(max, "+") == 0) {
        range->special = KV__KEY_RANGE__SPECIAL__ALL;
        return KVCTL_OK;
    }
    if (strcmp(min, "-") != 0) {
        code = parse_member_bound(call, min, false, &range->start);
    } else {
        /* The least member there can be. */
        range->start = (ProtobufCBinaryData){1, (uint8_t *)"\0"};
    }
    if (strcmp(max, "+") == 0) {
        range->special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    } else if (code == KVCTL_OK) {
        code = parse_member_bound(call, max, true, &range->end);
    }
    return code;
}

/* The words first and last by --by-score, --by-lex, or as ranks. With --rev the greater of scores
 * and members may come first, as in redis. */
int kvctl_span(struct kvctl_call *call, bool ranked, Kv__ZSetSpan **ret_span)
{
    Kv__ZSetSpan *span = kvctl_new(call, &kv__zset_span__descriptor);
    bool by_lex = call->args->set[KVCTL_BY_LEX];
    bool by_score = call->args->set[KVCTL_BY_SCORE] || !ranked;
    bool swapped = call->args->set[KVCTL_REV];
    int code;

    *ret_span = span;
    if (by_lex && call->args->set[KVCTL_BY_SCORE]) {
        return kvctl_usage(
            call->kvctl, "%s takes one of --by-score and --by-lex", call->args->command->name);
    }
    if (by_lex) {
        const char *const *words = call->args->arguments;

        return fill_lex(call, span, words[swapped ? 2 : 1], words[swapped ? 1 : 2]);
    }
    if (by_score) {
        span->scores = kvctl_new(call, &kv__zset_span__scores__descriptor);
        span->span_case = KV__ZSET_SPAN__SPAN_SCORES;
        code = parse_bound(call, swapped ? 2 : 1, &span->scores->min);
        return code == KVCTL_OK ? parse_bound(call, swapped ? 1 : 2, &span->scores->max) : code;
    }
    span->ranks = kvctl_new(call, &kv__zset_span__ranks__descriptor);
    span->span_case = KV__ZSET_SPAN__SPAN_RANKS;
    code = kvctl_integer(call, 1, "FIRST", &span->ranks->first);
    return code == KVCTL_OK ? kvctl_integer(call, 2, "LAST", &span->ranks->last) : code;
}
