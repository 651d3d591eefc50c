/* kvctl's commands on sorted sets. */
#include "client/kvctl/data/data.h"

#include <math.h>
#include <string.h>
#include <strings.h>

/* ---------------------------------------------------------------- adding, removing */

static int fill_members(struct kvctl_call *call)
{
    Kv__ZSetAdd *command = call->request.zset_add;
    size_t n_words = call->args->n_arguments - 1;
    int code = KVCTL_OK;

    if (n_words % 2 != 0) {
        return kvctl_usage(call->kvctl, "zadd needs a member after each score");
    }
    command->n_members = n_words / 2;
    command->members = kvctl_alloc(call, command->n_members * sizeof *command->members);
    for (size_t i = 0; i < command->n_members && code == KVCTL_OK; i++) {
        Kv__ZSetMember *member = kvctl_new(call, &kv__zset_member__descriptor);

        code = kvctl_score(call, 1 + 2 * i, "SCORE", &member->score);
        member->member = kvctl_word(call, 2 + 2 * i);
        command->members[i] = member;
    }
    return code;
}

static int fill_zadd(struct kvctl_call *call)
{
    const bool *set = call->args->set;

    if (set[KVCTL_NX] + set[KVCTL_GT] + set[KVCTL_LT] > 1 || (set[KVCTL_NX] && set[KVCTL_XX])) {
        return kvctl_usage(call->kvctl,
                           "zadd takes one of --nx, --gt and --lt, and not --nx with --xx");
    }
    if (set[KVCTL_INCR] && call->args->n_arguments != 3) {
        return kvctl_usage(call->kvctl, "zadd --incr takes one score and member");
    }
    return fill_members(call);
}

static int show_score(struct kvctl_call *call, const Kv__Reply *reply, double score)
{
    kvctl_out_score(kvctl_show_begin(call), "score", score);
    return kvctl_show_end(call, reply);
}

static int print_zadd(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ZSetAddResult *result = reply->zset_add;
    const bool increment = call->request.zset_add->increment;
    const bool *set = call->args->set;
    struct kvctl_out *out = &call->out;

    if (increment && result->changed == 0 && !call->nested &&
        (set[KVCTL_NX] || set[KVCTL_XX] || set[KVCTL_GT] || set[KVCTL_LT])) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    if (increment) {
        return show_score(call, reply, result->score);
    }
    if (out->format != KVCTL_JSON) {
        return kvctl_show_number(call, reply, set[KVCTL_CH] ? result->changed : result->added);
    }
    kvctl_out_begin(out, NULL);
    kvctl_out_u64(out, "added", result->added);
    kvctl_out_u64(out, "changed", result->changed);
    return kvctl_show_end(call, reply);
}

/* ---------------------------------------------------------------- scores, ranks */

static bool complete(struct kvctl_call *call, const Kv__ZSetScoreResult *result)
{
    size_t n_asked = call->args->n_arguments - 1;

    if (result->n_present == n_asked && result->n_scores == n_asked) {
        return true;
    }
    fputs("kvctl: the reply of the server has a wrong number of members\n", call->kvctl->err);
    return false;
}

static int print_zscore(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ZSetScoreResult *result = reply->zset_score;

    if (!complete(call, result)) {
        return KVCTL_REFUSED;
    }
    if (!result->present[0]) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    return show_score(call, reply, result->scores[0]);
}

static int print_zmscore(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ZSetScoreResult *result = reply->zset_score;
    struct kvctl_out *out;

    if (!complete(call, result)) {
        return KVCTL_REFUSED;
    }
    out = kvctl_show_begin_list(call, "members");
    for (size_t i = 0; i < result->n_scores; i++) {
        kvctl_out_begin(out, NULL);
        kvctl_out_key(out, "member", kv_bytes_of_proto(kvctl_word(call, 1 + i)));
        if (result->present[i]) {
            kvctl_out_score(out, "score", result->scores[i]);
        } else {
            kvctl_out_null(out, "score", "(nil)");
        }
        kvctl_out_end(out);
    }
    return kvctl_show_end_list(call, reply);
}

static int print_zrank(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = kvctl_show_begin(call);

    kvctl_out_u64(out, "rank", reply->zset_rank->rank);
    kvctl_out_show(out, call->args->set[KVCTL_SCORES] ? KVCTL_ALWAYS : KVCTL_IN_JSON);
    kvctl_out_score(out, "score", reply->zset_rank->score);
    return kvctl_show_end(call, reply);
}

/* ---------------------------------------------------------------- spans */

static int fill_zrange(struct kvctl_call *call)
{
    Kv__ZSetRange *command = call->request.zset_range;

    if (call->args->set[KVCTL_STORE] && command->store.len == 0) {
        return kvctl_usage(call->kvctl, "zrange: TOKEY is empty");
    }
    return kvctl_span(call, true, &command->span);
}

static int print_members(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ZSetMembersResult *result = reply->zset_range;
    const bool scores = call->args->set[KVCTL_SCORES] ||
                        call->request.command_case == KV__REQUEST__COMMAND_ZSET_POP;
    struct kvctl_out *out = &call->out;

    if (call->args->set[KVCTL_STORE]) {
        return kvctl_show_stored(call, reply);
    }
    kvctl_out_begin(out, NULL);
    if (result->key.len > 0) {
        kvctl_out_bytes(out, "key", kv_bytes_of_proto(result->key));
    }
    kvctl_out_begin_list(out, "members");
    for (size_t i = 0; i < result->n_members; i++) {
        kvctl_out_begin(out, NULL);
        kvctl_out_key(out, "member", kv_bytes_of_proto(result->members[i]->member));
        kvctl_out_show(out, scores ? KVCTL_ALWAYS : KVCTL_IN_JSON);
        kvctl_out_score(out, "score", result->members[i]->score);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
    if (result->more && out->format == KVCTL_JSON) {
        kvctl_out_bool(out, "more", true);
    } else if (result->more && !call->args->set[KVCTL_LIMIT]) {
        fputs("kvctl: there is more: use --offset and --limit\n", call->kvctl->err);
    }
    return kvctl_show_end(call, reply);
}

static int fill_zcount(struct kvctl_call *call)
{
    return kvctl_span(call, false, &call->request.zset_count->span);
}

static int fill_zcard(struct kvctl_call *call)
{
    Kv__ZSetSpan *span = kvctl_new(call, &kv__zset_span__descriptor);

    span->ranks = kvctl_new(call, &kv__zset_span__ranks__descriptor);
    span->span_case = KV__ZSET_SPAN__SPAN_RANKS;
    span->ranks->last = -1;
    call->request.zset_count->span = span;
    return KVCTL_OK;
}

static int fill_zremrange(struct kvctl_call *call)
{
    return kvctl_span(call, true, &call->request.zset_remove_range->span);
}

/* The last word is the time. */
static int fill_bzpop(struct kvctl_call *call)
{
    Kv__ZSetPop *command = call->request.zset_pop;

    return kvctl_block_time(call, --command->n_keys, &command->block_ms);
}

/* ---------------------------------------------------------------- combinations */

static int fill_weights(struct kvctl_call *call, Kv__ZSetCombine *command)
{
    const char *text = call->args->strings[KVCTL_WEIGHTS];
    size_t n = 0;

    command->weights = kvctl_alloc(call, command->n_keys * sizeof *command->weights);
    while (text && n < command->n_keys) {
        size_t length = strcspn(text, ",");
        char number[64];

        snprintf(number, sizeof number, "%.*s", (int)(length < 63 ? length : 63), text);
        if (!kvctl_parse_score(number, &command->weights[n])) {
            break;
        }
        n++;
        text = text[length] ? text + length + 1 : NULL;
    }
    command->n_weights = n;
    if (text || n != command->n_keys) {
        return kvctl_usage(
            call->kvctl,
            "--weights must have a number for each of the %zu keys, such as 1,2.5, not \"%.100s\"",
            command->n_keys,
            call->args->strings[KVCTL_WEIGHTS]);
    }
    return KVCTL_OK;
}

static int fill_combination(struct kvctl_call *call)
{
    static const char *const names[] = {"sum", "min", "max"};
    Kv__ZSetCombine *command = call->request.zset_combine;
    const struct kvctl_args *args = call->args;
    bool known = !args->set[KVCTL_AGGREGATE];

    command->with_sets = args->set[KVCTL_WITH_SETS];
    for (unsigned i = 0; args->set[KVCTL_AGGREGATE] && i < 3; i++) {
        if (strcasecmp(args->strings[KVCTL_AGGREGATE], names[i]) == 0) {
            command->aggregate = (Kv__Aggregate)i;
            known = true;
        }
    }
    if (!known) {
        return kvctl_usage(call->kvctl,
                           "--aggregate must be sum, min or max, not \"%.100s\"",
                           args->strings[KVCTL_AGGREGATE]);
    }
    return args->set[KVCTL_WEIGHTS] ? fill_weights(call, command) : KVCTL_OK;
}

static int fill_store(struct kvctl_call *call)
{
    if (call->request.zset_combine->store.len == 0) {
        return kvctl_usage(call->kvctl, "%s: TOKEY is empty", call->args->command->name);
    }
    return fill_combination(call);
}

/* ---------------------------------------------------------------- the table */

#define SPAN KVCTL_BY_SCORE, KVCTL_BY_LEX
#define COMBINE KVCTL_WEIGHTS, KVCTL_AGGREGATE, KVCTL_WITH_SETS
#define BOUNDS_HELP                                                                               \
    "Ranks count from 0, negative ones from the end. With --by-score a bound is 1.5, (1.5 to "    \
    "exclude it,\n-inf or inf. With --by-lex, for sets whose scores are all equal, it is [a, (a " \
    "to "                                                                                         \
    "exclude it, - or +."
#define STORE_HELP                                                                                \
    "TOKEY is replaced, whatever its type, or deleted if the result is empty. Prints the number " \
    "of members."

static const struct kvctl_command zset_commands[] = {
    {.name = "zadd",
     .arguments = "KEY SCORE MEMBER [SCORE MEMBER]...",
     .options = KVCTL_OPTIONS(KVCTL_NX, KVCTL_XX, KVCTL_GT, KVCTL_LT, KVCTL_INCR, KVCTL_CH),
     .summary = "set the scores of members of a sorted set",
     .details = "Prints the number of new members. A score is a number, inf or -inf.",
     .example = "kvctl zadd leaderboard 1500 player:1 1720.5 player:2",
     .request = KV__REQUEST__COMMAND_ZSET_ADD,
     .fields = "key if_greater=--gt if_less=--lt increment=--incr",
     .fill = fill_zadd,
     .print = print_zadd},
    {.name = "zincrby",
     .arguments = "KEY N MEMBER",
     .summary = "add N to the score of a member, and print it",
     .example = "kvctl zincrby leaderboard 10 player:1",
     .request = KV__REQUEST__COMMAND_ZSET_ADD,
     .fields = "key increment=true",
     .fill = fill_members,
     .print = print_zadd},
    {.name = "zrem",
     .arguments = "KEY MEMBER...",
     .summary = "remove members from a sorted set",
     .details = "Prints the number of removed members.",
     .example = "kvctl zrem leaderboard player:1",
     .request = KV__REQUEST__COMMAND_ZSET_REMOVE,
     .fields = "key members",
     .print = kvctl_show_count},
    {.name = "zscore",
     .arguments = "KEY MEMBER",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print the score of a member",
     .details = "Prints (nil) with exit code 2 if the member does not exist.",
     .example = "kvctl zscore leaderboard player:1",
     .request = KV__REQUEST__COMMAND_ZSET_SCORE,
     .fields = "key members",
     .print = print_zscore},
    {.name = "zmscore",
     .arguments = "KEY MEMBER...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "MEMBER\tSCORE",
     .summary = "print the scores of members",
     .details = "Text: member, tab, score; (nil) for a member that does not exist.",
     .example = "kvctl zmscore leaderboard player:1 player:2",
     .request = KV__REQUEST__COMMAND_ZSET_SCORE,
     .fields = "key members",
     .print = print_zmscore},
    {.name = "zrank",
     .arguments = "KEY MEMBER",
     .options = KVCTL_OPTIONS(KVCTL_REV, KVCTL_SCORES, KVCTL_AT),
     .summary = "print the rank of a member, counted from 0",
     .details =
         "--rev counts from the greatest score. The exit code is 2 if the member does not exist.",
     .example = "kvctl zrank leaderboard player:1 --rev",
     .request = KV__REQUEST__COMMAND_ZSET_RANK,
     .fields = "key member",
     .print = print_zrank},
    {.name = "zrange",
     .arguments = "KEY FIRST LAST | KEY MIN MAX --by-score | --by-lex",
     .options = KVCTL_OPTIONS(
         SPAN, KVCTL_REV, KVCTL_SCORES, KVCTL_STORE, KVCTL_OFFSET, KVCTL_LIMIT, KVCTL_AT),
     .columns = "MEMBER\tSCORE",
     .summary = "print members in order",
     .details =
         BOUNDS_HELP "\nWith --rev the greatest members come first, and MAX is written before MIN.",
     .example = "kvctl zrange leaderboard 0 2 --rev --scores",
     .request = KV__REQUEST__COMMAND_ZSET_RANGE,
     .fields = "key",
     .fill = fill_zrange,
     .print = print_members},
    {.name = "zcount",
     .arguments = "KEY MIN MAX",
     .options = KVCTL_OPTIONS(KVCTL_BY_LEX, KVCTL_AT),
     .summary = "count the members between two scores",
     .details = BOUNDS_HELP,
     .example = "kvctl zcount leaderboard 1000 '(2000'",
     .request = KV__REQUEST__COMMAND_ZSET_COUNT,
     .fields = "key",
     .fill = fill_zcount,
     .print = kvctl_show_count},
    {.name = "zcard",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "count the members of a sorted set",
     .example = "kvctl zcard leaderboard",
     .request = KV__REQUEST__COMMAND_ZSET_COUNT,
     .fields = "key",
     .fill = fill_zcard,
     .print = kvctl_show_count},
    {.name = "zpopmin",
     .arguments = "KEY [COUNT]",
     .columns = "MEMBER\tSCORE",
     .summary = "remove and print the members with the least scores",
     .details = "Text: member, tab, score.",
     .example = "kvctl zpopmin delayed",
     .request = KV__REQUEST__COMMAND_ZSET_POP,
     .fields = "key count",
     .print = print_members},
    {.name = "zpopmax",
     .arguments = "KEY [COUNT]",
     .columns = "MEMBER\tSCORE",
     .summary = "remove and print the members with the greatest scores",
     .details = "Text: member, tab, score.",
     .example = "kvctl zpopmax leaderboard 3",
     .request = KV__REQUEST__COMMAND_ZSET_POP,
     .fields = "key count greatest=true",
     .print = print_members},
    {.name = "bzpopmin",
     .arguments = "KEY... TIME",
     .summary = "as zpopmin, or wait for a member",
     .details = "TIME is that of blpop. Text: key, tab, member, tab, score.",
     .example = "kvctl bzpopmin delayed 1s",
     .session = true,
     .request = KV__REQUEST__COMMAND_ZSET_POP,
     .fields = "keys",
     .fill = fill_bzpop,
     .print = print_members},
    {.name = "bzpopmax",
     .arguments = "KEY... TIME",
     .summary = "as zpopmax, or wait for a member",
     .details = "TIME is that of blpop. Text: key, tab, member, tab, score.",
     .example = "kvctl bzpopmax delayed 1s",
     .session = true,
     .request = KV__REQUEST__COMMAND_ZSET_POP,
     .fields = "keys greatest=true",
     .fill = fill_bzpop,
     .print = print_members},
    {.name = "zrandmember",
     .arguments = "KEY [COUNT]",
     .options = KVCTL_OPTIONS(KVCTL_REPEATS, KVCTL_SCORES),
     .summary = "print different random members of a sorted set",
     .example = "kvctl zrandmember leaderboard 3",
     .request = KV__REQUEST__COMMAND_ZSET_RANDOM,
     .fields = "key count",
     .print = print_members},
    {.name = "zremrange",
     .arguments = "KEY FIRST LAST | KEY MIN MAX --by-score | --by-lex",
     .options = KVCTL_OPTIONS(SPAN),
     .summary = "remove members by rank, score or name",
     .details = BOUNDS_HELP "\nPrints the number of removed members.",
     .example = "kvctl zremrange leaderboard -inf '(1000' --by-score",
     .request = KV__REQUEST__COMMAND_ZSET_REMOVE_RANGE,
     .fields = "key",
     .fill = fill_zremrange,
     .print = kvctl_show_count},
    {.name = "zunion",
     .arguments = "KEY...",
     .options = KVCTL_OPTIONS(COMBINE, KVCTL_SCORES),
     .columns = "MEMBER\tSCORE",
     .summary = "print the union of sorted sets",
     .example = "kvctl zunion week:1 week:2 --weights 1,2 --scores",
     .request = KV__REQUEST__COMMAND_ZSET_COMBINE,
     .fields = "keys combination=COMBINE_UNION",
     .fill = fill_combination,
     .print = print_members},
    {.name = "zinter",
     .arguments = "KEY...",
     .options = KVCTL_OPTIONS(COMBINE, KVCTL_SCORES),
     .columns = "MEMBER\tSCORE",
     .summary = "print the intersection of sorted sets",
     .example = "kvctl zinter week:1 week:2 --aggregate max --scores",
     .request = KV__REQUEST__COMMAND_ZSET_COMBINE,
     .fields = "keys combination=COMBINE_INTERSECTION",
     .fill = fill_combination,
     .print = print_members},
    {.name = "zdiff",
     .arguments = "KEY...",
     .options = KVCTL_OPTIONS(KVCTL_SCORES),
     .columns = "MEMBER\tSCORE",
     .summary = "print the members of the first sorted set that no other has",
     .example = "kvctl zdiff week:2 week:1",
     .request = KV__REQUEST__COMMAND_ZSET_COMBINE,
     .fields = "keys combination=COMBINE_DIFFERENCE",
     .print = print_members},
    {.name = "zunionstore",
     .arguments = "TOKEY KEY...",
     .options = KVCTL_OPTIONS(COMBINE),
     .summary = "store the union of sorted sets",
     .details = STORE_HELP,
     .example = "kvctl zunionstore month week:1 week:2",
     .request = KV__REQUEST__COMMAND_ZSET_COMBINE,
     .fields = "store keys combination=COMBINE_UNION",
     .fill = fill_store,
     .print = kvctl_show_stored},
    {.name = "zinterstore",
     .arguments = "TOKEY KEY...",
     .options = KVCTL_OPTIONS(COMBINE),
     .summary = "store the intersection of sorted sets",
     .details = STORE_HELP,
     .example = "kvctl zinterstore regulars week:1 week:2 --aggregate min",
     .request = KV__REQUEST__COMMAND_ZSET_COMBINE,
     .fields = "store keys combination=COMBINE_INTERSECTION",
     .fill = fill_store,
     .print = kvctl_show_stored},
    {.name = "zdiffstore",
     .arguments = "TOKEY KEY...",
     .summary = "store the members of the first sorted set that no other has",
     .details = STORE_HELP,
     .example = "kvctl zdiffstore newcomers week:2 week:1",
     .request = KV__REQUEST__COMMAND_ZSET_COMBINE,
     .fields = "store keys combination=COMBINE_DIFFERENCE",
     .fill = fill_store,
     .print = kvctl_show_stored},
};
const struct kvctl_group kvctl_zset_group =
    KVCTL_GROUP("sorted-sets", "sorted sets", zset_commands);
