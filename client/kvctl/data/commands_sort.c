/* kvctl sort. */
#include "client/kvctl/data/data.h"

#include <string.h>

static int fill_sort(struct kvctl_call *call)
{
    const struct kvctl_args *args = call->args;
    Kv__Sort *command = call->request.sort;

    /* Such a word is mostly an option of redis, as in `sort KEY DESC`. */
    for (size_t i = 1; i < args->n_arguments; i++) {
        if (strcmp(args->arguments[i], "#") != 0 && !strchr(args->arguments[i], '*')) {
            return kvctl_usage(call->kvctl,
                               "sort: a PATTERN has a * or is #, not \"%.100s\"; options begin "
                               "with dashes: --desc",
                               args->arguments[i]);
        }
    }
    command->unsorted = args->set[KVCTL_BY] && !strchr(args->strings[KVCTL_BY], '*');
    if (args->set[KVCTL_STORE] && command->store.len == 0) {
        return kvctl_usage(call->kvctl, "sort: TOKEY is empty");
    }
    return KVCTL_OK;
}

static void print_value(struct kvctl_call *call, const Kv__SortResult *result, size_t i)
{
    const bool json = call->args->format == KVCTL_JSON;
    FILE *out = call->kvctl->out;

    if (i >= result->n_present || !result->present[i]) {
        fputs(json ? "null" : call->args->format == KVCTL_TEXT ? "(nil)" : "", out);
        return;
    }
    fputs(json ? "{" : "", out);
    kvctl_show_bytes(call, "value", kv_bytes_of(result->values[i].data, result->values[i].len));
    fputs(json ? "}" : "", out);
}

/* Text: a line for each element, with a column for each pattern. */
static int print_sort(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__SortResult *result = reply->sort;
    const size_t width = call->args->n_arguments > 1 ? call->args->n_arguments - 1 : 1;
    const bool json = call->args->format == KVCTL_JSON;
    FILE *out = call->kvctl->out;

    if (call->args->set[KVCTL_STORE]) {
        Kv__CountResult count = {.count = result->stored};

        return kvctl_show_count(call, &(Kv__Reply){.revision = reply->revision, .count = &count});
    }
    fputs(json ? "{\"values\":[" : "", out);
    for (size_t i = 0; i < result->n_values; i++) {
        fputs(json && i > 0 ? "," : "", out);
        print_value(call, result, i);
        fputs(json ? "" : (i + 1) % width == 0 ? "\n" : "\t", out);
    }
    if (json) {
        fputc(']', out);
        kvctl_show_end(call, reply);
    }
    return KVCTL_OK;
}

static const struct kvctl_command sort_commands[] = {
    {.name = "sort",
     .arguments = "KEY [PATTERN...]",
     .min_arguments = 1,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(
         KVCTL_DESC, KVCTL_OFFSET, KVCTL_LIMIT, KVCTL_STORE, KVCTL_AT, KVCTL_BY, KVCTL_ALPHA),
     .summary = "print the elements of a list, set or sorted set in order",
     .details =
         "A pattern names a value for each element, which replaces its *: name:* is a string, "
         "user:*->age a field of a\nhash, and # the element itself. With PATTERNs their "
         "values are printed, in columns. --by with a pattern\nwithout * keeps the order of "
         "the key. --store makes a list.",
     .example = "kvctl sort team 'user:*->name' --by 'user:*->age' --desc --limit 10",
     .request = KV__REQUEST__COMMAND_SORT,
     .fields = "key get by=--by alpha=--alpha",
     .fill = fill_sort,
     .print = print_sort},
};
const struct kvctl_group kvctl_sort_group = {
    "sorting", sort_commands, sizeof sort_commands / sizeof sort_commands[0]};
