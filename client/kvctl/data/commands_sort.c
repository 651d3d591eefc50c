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

/* Text: a line for each element, with a column for each pattern. */
static int print_sort(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__SortResult *result = reply->sort;
    const size_t width = call->args->n_arguments > 1 ? call->args->n_arguments - 1 : 1;
    struct kvctl_out *out;

    if (call->args->set[KVCTL_STORE]) {
        return kvctl_show_number(call, reply, result->stored);
    }
    out = kvctl_show_begin_list(call, "values");
    for (size_t i = 0; i < result->n_values; i++) {
        /* An object, or a value without a name, ends a line. */
        const bool ends_line = out->format == KVCTL_JSON || (i + 1) % width == 0;

        if (i >= result->n_present || !result->present[i]) {
            kvctl_out_nil(out, ends_line ? NULL : "value");
        } else if (ends_line) {
            kvctl_out_begin(out, NULL);
            kvctl_out_bytes(out, "value", kv_bytes_of_proto(result->values[i]));
            kvctl_out_end(out);
        } else {
            kvctl_out_bytes(out, "value", kv_bytes_of_proto(result->values[i]));
        }
    }
    return kvctl_show_end_list(call, reply);
}

static const struct kvctl_command sort_commands[] = {
    {.name = "sort",
     .arguments = "KEY [PATTERN...]",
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
const struct kvctl_group kvctl_sort_group = KVCTL_GROUP("sorting", "sorting", sort_commands);
