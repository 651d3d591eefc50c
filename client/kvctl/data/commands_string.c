/* kvctl's commands on strings. */
#include "client/kvctl/data/data.h"
#include "client/lib/blocking.h"

#include <inttypes.h>

#define VALUE_HELP                                                                           \
    "VALUE is a text, - for standard input, @FILE for the content of a file, or @@TEXT for " \
    "the text @TEXT."

/* Of get, getset and getdel. */
static int print_pair(struct kvctl_call *call, const Kv__Reply *reply)
{
    return kvctl_show_pair(call, reply->get->kv);
}

static int show_length(struct kvctl_call *call, uint64_t length)
{
    kvctl_out_u64(kvctl_show_begin(call), "length", length);
    kvctl_out_end(&call->out);
    return KVCTL_OK;
}

/* Of append and setrange. */
static int print_length(struct kvctl_call *call, const Kv__Reply *reply)
{
    return show_length(call, reply->append->length);
}

static int print_strlen(struct kvctl_call *call, const Kv__Reply *reply)
{
    return show_length(call, reply->strlen->length);
}

/* ---------------------------------------------------------------- put */

static int fill_put(struct kvctl_call *call)
{
    const bool *set = call->args->set;

    if (set[KVCTL_IF_ABSENT] + set[KVCTL_IF_PRESENT] + set[KVCTL_IF_REV] + set[KVCTL_IF_VALUE] >
        1) {
        return kvctl_usage(call->kvctl,
                           "put takes one of --if-absent, --if-present, --if-rev and --if-value");
    }
    if (set[KVCTL_TTL] + set[KVCTL_UNTIL] + set[KVCTL_LEASE] + set[KVCTL_KEEP] > 1) {
        return kvctl_usage(call->kvctl, "put takes one of --ttl, --until, --lease and --keep");
    }
    return kvctl_value(call, 1, &call->request.put->value);
}

static int print_put(struct kvctl_call *call, const Kv__Reply *reply)
{
    const bool done = reply->code == KV__CODE__OK;
    const Kv__PutResult *result = reply->put;
    struct kvctl_out *out = &call->out;

    /* A refusal without what is there has nothing to tell. */
    if (!done && !result->previous) {
        return KVCTL_OK;
    }
    if (done && call->nested) {
        kvctl_out_prose(out, "OK\n");
    } else if (done) {
        kvctl_out_prose(out, "OK, revision %" PRId64 "\n", reply->revision);
    }
    kvctl_out_begin(out, NULL);
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_bool(out, "done", done);
    kvctl_out_i64(out, "revision", reply->revision);
    if (done) {
        kvctl_out_i64(out, "version", result->version);
    }
    if (result->previous) {
        const struct kv_pair previous = kv_pair_of_proto(result->previous, 0);

        out->is_exact = true;
        kvctl_out_show(out, KVCTL_ALWAYS);
        kvctl_out_pair(out, "previous", &previous, false);
    }
    kvctl_out_end(out);
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- the others */

static int fill_mset(struct kvctl_call *call)
{
    Kv__PutMany *command = call->request.put_many;
    int code = KVCTL_OK;

    if (call->args->n_arguments % 2 != 0) {
        return kvctl_usage(call->kvctl, "mset needs a value after each key");
    }
    command->n_pairs = call->args->n_arguments / 2;
    command->pairs = kvctl_alloc(call, command->n_pairs * sizeof *command->pairs);
    for (size_t i = 0; i < command->n_pairs && code == KVCTL_OK; i++) {
        Kv__StringPair *pair = kvctl_new(call, &kv__string_pair__descriptor);

        pair->key = kvctl_word(call, 2 * i);
        code = kvctl_value(call, 2 * i + 1, &pair->value);
        command->pairs[i] = pair;
    }
    return code;
}

static int print_part(struct kvctl_call *call, const Kv__Reply *reply)
{
    call->out.is_exact = true;
    kvctl_out_bytes(kvctl_show_begin(call), "value", kv_bytes_of_proto(reply->get_range->value));
    kvctl_out_end(&call->out);
    return KVCTL_OK;
}

static int fill_setrange(struct kvctl_call *call)
{
    Kv__SetRange *range = call->request.set_range;
    int64_t offset = 0;

    if (!kvctl_parse_number(call->args->arguments[1], 0, INT64_MAX, &offset)) {
        return kvctl_usage(call->kvctl,
                           "setrange: OFFSET must be a whole number, 0 or more, not \"%.100s\"",
                           call->args->arguments[1]);
    }
    range->offset = (uint64_t)offset;
    return kvctl_value(call, 2, &range->value);
}

static const struct kvctl_command string_commands[] = {
    {.name = "put",
     .arguments = "KEY VALUE",
     .options = KVCTL_OPTIONS(KVCTL_ONLY_STRING,
                              KVCTL_IF_ABSENT,
                              KVCTL_IF_PRESENT,
                              KVCTL_IF_REV,
                              KVCTL_IF_VALUE,
                              KVCTL_PREV,
                              KVCTL_TTL,
                              KVCTL_UNTIL,
                              KVCTL_LEASE,
                              KVCTL_KEEP,
                              KVCTL_FLAGS),
     .summary = "set a key to a string",
     .details =
         VALUE_HELP "\nIf a condition is not met, nothing changes and the exit code is "
                    "2.\nWithout --ttl, --until, --lease or --keep the key no longer expires.",
     .example = "kvctl put --if-absent lock/backup host-a",
     .request = KV__REQUEST__COMMAND_PUT,
     .fields = "key if_absent=--if-absent if_present=--if-present if_mod_revision=--if-rev "
               "if_value=--if-value keep=--keep return_previous=--prev flags=--flags "
               "only_string=--only-string",
     .fill = fill_put,
     .print = print_put},
    {.name = "get",
     .arguments = "KEY... | --prefix P | --from A [--to B] | --all",
     .min_arguments = 0,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(
         KVCTL_AT, KVCTL_RANGE_OPTIONS, KVCTL_LIMIT, KVCTL_KEYS_ONLY, KVCTL_COUNT_ONLY, KVCTL_DESC),
     .summary = "print the value of a key, of several keys, or of a range",
     .details = "--output value prints the exact bytes and nothing else. With several keys get is "
                "mget, and with a range it is\nrange.",
     .example = "kvctl get greeting",
     .request = KV__REQUEST__COMMAND_GET,
     .fields = "key",
     .print = print_pair},
    {.name = "mget",
     .arguments = "KEY...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "KEY\tVALUE",
     .summary = "print the values of several keys",
     .details = "Text: key, tab, value; (nil) for a key that does not exist or holds a collection.",
     .example = "kvctl mget greeting visits",
     .request = KV__REQUEST__COMMAND_GET_MANY,
     .fields = "keys",
     .print = kvctl_print_mget},
    {.name = "mset",
     .arguments = "KEY VALUE [KEY VALUE]...",
     .options = KVCTL_OPTIONS(KVCTL_NX),
     .summary = "put several keys at once",
     .details =
         "Prints the number of new keys. With --nx it puts them only if none of them exists, "
         "otherwise the exit code is 2.\nVALUE as for put.",
     .example = "kvctl mset greeting hello farewell bye",
     .request = KV__REQUEST__COMMAND_PUT_MANY,
     .fill = fill_mset,
     .print = kvctl_show_count},
    {.name = "append",
     .arguments = "KEY VALUE",
     .summary = "append to a string",
     .details = VALUE_HELP "\nPrints the new length.",
     .example = "kvctl append log \"one more\"",
     .request = KV__REQUEST__COMMAND_APPEND,
     .fields = "key @value",
     .print = print_length},
    {.name = "getset",
     .arguments = "KEY VALUE",
     .summary = "set a key, and print its previous value",
     .details = VALUE_HELP,
     .example = "kvctl getset color green",
     .request = KV__REQUEST__COMMAND_GETSET,
     .fields = "key @value",
     .print = print_pair},
    {.name = "getdel",
     .arguments = "KEY",
     .summary = "delete a key, and print its value",
     .example = "kvctl getdel color",
     .request = KV__REQUEST__COMMAND_GETDEL,
     .fields = "key",
     .print = print_pair},
    {.name = "strlen",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print the length of a string in bytes",
     .details = "Prints 0 if the key does not exist.",
     .example = "kvctl strlen greeting",
     .request = KV__REQUEST__COMMAND_STRLEN,
     .fields = "key",
     .print = print_strlen},
    {.name = "getrange",
     .arguments = "KEY FIRST LAST",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print a part of a string",
     .details =
         "Prints the bytes FIRST to LAST, both included. Negative positions count from the end.",
     .example = "kvctl getrange greeting 0 -2",
     .request = KV__REQUEST__COMMAND_GET_RANGE,
     .fields = "key first last",
     .print = print_part},
    {.name = "setrange",
     .arguments = "KEY OFFSET VALUE",
     .summary = "overwrite a part of a string",
     .details = VALUE_HELP "\nZero bytes fill a gap. Prints the new length.",
     .example = "kvctl setrange greeting 0 J",
     .request = KV__REQUEST__COMMAND_SET_RANGE,
     .fields = "key",
     .fill = fill_setrange,
     .print = print_length},
};
const struct kvctl_group kvctl_string_group = KVCTL_GROUP("strings", "strings", string_commands);
