/* kvctl's commands on counters and rate limiters. */
#include "client/kvctl/data/data.h"
#include "common/text/spelling.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

/* ---------------------------------------------------------------- counters */

static Kv__Int64Bound *bound(struct kvctl_call *call, enum kvctl_option_id id)
{
    Kv__Int64Bound *bound = NULL;

    if (call->args->set[id]) {
        bound = kvctl_new(call, &kv__int64_bound__descriptor);
        bound->value = call->args->numbers[id];
    }
    return bound;
}

static int fill_bounds(struct kvctl_call *call)
{
    call->request.counter_add->min = bound(call, KVCTL_MIN);
    call->request.counter_add->max = bound(call, KVCTL_MAX);
    return KVCTL_OK;
}

static int fill_decrby(struct kvctl_call *call)
{
    Kv__CounterAdd *command = call->request.counter_add;

    /* The least number has no counterpart. */
    if (command->delta == INT64_MIN) {
        return kvctl_usage(call->kvctl, "decrby: N cannot be -2^63");
    }
    command->delta = -command->delta;
    return fill_bounds(call);
}

static int fill_counter(struct kvctl_call *call)
{
    Kv__CounterGet *get;
    Kv__CounterSet *set;

    if (call->args->n_arguments == 2) {
        set = kvctl_begin(call, KV__REQUEST__COMMAND_COUNTER_SET);
        set->key = kvctl_word(call, 0);
        if (call->args->set[KVCTL_AT]) {
            return kvctl_usage(call->kvctl,
                               "counter: --at works without N: the past cannot be changed");
        }
        return kvctl_integer(call, 1, "N", &set->value);
    }
    get = kvctl_begin(call, KV__REQUEST__COMMAND_COUNTER_GET);
    get->key = kvctl_word(call, 0);
    get->at_revision = call->args->numbers[KVCTL_AT];
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- limiters */

/* "100/s", "5/min", "10/500ms", "3/2h": number and period. */
static bool parse_rate(const char *text, Kv__LimiterAcquire *command)
{
    const char *slash = strchr(text, '/');
    char number[20];
    char period[64];
    int64_t rate;
    uint64_t ms;

    if (!slash || (size_t)(slash - text) >= sizeof number || strlen(slash) >= sizeof period - 1) {
        return false;
    }
    snprintf(number, sizeof number, "%.*s", (int)(slash - text), text);
    /* A unit alone is one of it. */
    snprintf(period, sizeof period, "%s%s", isalpha((unsigned char)slash[1]) ? "1" : "", slash + 1);
    if (!kvctl_parse_number(number, 0, INT64_MAX, &rate) || kv_parse_time(period, &ms) != 0) {
        return false;
    }
    command->rate = (uint64_t)rate;
    command->period_ms = ms;
    return true;
}

static int fill_limit(struct kvctl_call *call)
{
    Kv__LimiterAcquire *command = call->request.limiter_acquire;
    const struct kvctl_args *args = call->args;

    if (!args->set[KVCTL_RATE]) {
        return kvctl_usage(call->kvctl, "limit needs --rate, such as --rate 100/s");
    }
    if (!parse_rate(args->strings[KVCTL_RATE], command)) {
        return kvctl_usage(call->kvctl,
                           "--rate must be N/TIME, such as 100/s, 5/m or 10/500ms, not \"%.100s\"",
                           args->strings[KVCTL_RATE]);
    }
    command->burst = args->set[KVCTL_BURST] ? (uint64_t)args->numbers[KVCTL_BURST] : command->rate;
    return KVCTL_OK;
}

static int print_limit(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__LimiterResult *result = reply->limiter_acquire;
    struct kvctl_out *out = kvctl_show_begin(call);

    if (out->format == KVCTL_VALUE) {
        kvctl_out_u64(out, NULL, result->allowed);
    } else if (result->allowed) {
        kvctl_out_prose(out, "allowed, %" PRIu64 " remaining\n", result->remaining);
    } else {
        kvctl_out_prose(out,
                        "refused, %" PRIu64 " remaining, retry after %" PRIu64 " ms\n",
                        result->remaining,
                        result->retry_after_ms);
    }
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_bool(out, "allowed", result->allowed);
    kvctl_out_u64(out, "remaining", result->remaining);
    kvctl_out_u64(out, "retry_after_ms", result->retry_after_ms);
    kvctl_show_end(call, reply);
    return result->allowed ? KVCTL_OK : KVCTL_NOT_MET;
}

/* ---------------------------------------------------------------- the table */

#define BOUNDS_HELP                                                                            \
    "A result beyond --min, --max or 64 bits is an error, and changes nothing. --ttl applies " \
    "only to a new\ncounter."

static const struct kvctl_command counter_commands[] = {
    {.name = "incr",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_MIN, KVCTL_MAX, KVCTL_INITIAL, KVCTL_TTL),
     .summary = "add 1 to a counter, and print it",
     .details = BOUNDS_HELP,
     .example = "kvctl incr visits",
     .request = KV__REQUEST__COMMAND_COUNTER_ADD,
     .fields = "key delta=1 initial=--initial",
     .fill = fill_bounds,
     .print = kvctl_show_counter},
    {.name = "decr",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_MIN, KVCTL_MAX, KVCTL_INITIAL, KVCTL_TTL),
     .summary = "subtract 1 from a counter, and print it",
     .details = BOUNDS_HELP,
     .example = "kvctl decr --min 0 --initial 10 tickets",
     .request = KV__REQUEST__COMMAND_COUNTER_ADD,
     .fields = "key delta=-1 initial=--initial",
     .fill = fill_bounds,
     .print = kvctl_show_counter},
    {.name = "incrby",
     .arguments = "KEY N",
     .options = KVCTL_OPTIONS(KVCTL_MIN, KVCTL_MAX, KVCTL_INITIAL, KVCTL_TTL),
     .summary = "add N to a counter, and print it",
     .details = BOUNDS_HELP,
     .example = "kvctl incrby visits 10",
     .request = KV__REQUEST__COMMAND_COUNTER_ADD,
     .fields = "key delta initial=--initial",
     .fill = fill_bounds,
     .print = kvctl_show_counter},
    {.name = "decrby",
     .arguments = "KEY N",
     .options = KVCTL_OPTIONS(KVCTL_MIN, KVCTL_MAX, KVCTL_INITIAL, KVCTL_TTL),
     .summary = "subtract N from a counter, and print it",
     .details = BOUNDS_HELP,
     .example = "kvctl decrby tickets 2 --min 0",
     .request = KV__REQUEST__COMMAND_COUNTER_ADD,
     .fields = "key delta initial=--initial",
     .fill = fill_decrby,
     .print = kvctl_show_counter},
    {.name = "incrbyfloat",
     .arguments = "KEY N",
     .summary = "add a decimal number to a string, and print the sum",
     .example = "kvctl incrbyfloat price 0.25",
     .request = KV__REQUEST__COMMAND_DECIMAL_ADD,
     .fields = "key delta",
     .print = kvctl_show_element},
    {.name = "counter",
     .arguments = "KEY [N]",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print or set a counter",
     .details = "A string of digits is read and set like a counter, and stays a string.",
     .example = "kvctl counter visits",
     .fill = fill_counter,
     .print = kvctl_show_counter},
    {.name = "limit",
     .arguments = "KEY --rate N/TIME [--burst N] [--permits N]",
     .options = KVCTL_OPTIONS(KVCTL_RATE, KVCTL_BURST, KVCTL_PERMITS),
     .summary = "take permits from a rate limiter",
     .details = "The exit code is 0 if the request is allowed, and 2 if it is refused: then the "
                "answer has the time to wait.\nA limiter that does not exist is created.",
     .example = "kvctl limit api:ada --rate 100/s --burst 20",
     .request = KV__REQUEST__COMMAND_LIMITER_ACQUIRE,
     .fields = "key n=1 n=--permits",
     .fill = fill_limit,
     .print = print_limit},
};
const struct kvctl_group kvctl_counter_group =
    KVCTL_GROUP("counters", "counters and rate limiters", counter_commands);
