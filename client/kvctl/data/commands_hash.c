/* kvctl's commands on hashes. */
#include "client/kvctl/data/data.h"

static int fill_hset(struct kvctl_call *call)
{
    Kv__HashSet *command = call->request.hash_set;
    size_t n_words = call->args->n_arguments - 1;
    int code = KVCTL_OK;

    if (n_words % 2 != 0) {
        return kvctl_usage(call->kvctl, "hset needs a value after each field");
    }
    command->n_fields = n_words / 2;
    command->fields = kvctl_alloc(call, command->n_fields * sizeof *command->fields);
    for (size_t i = 0; i < command->n_fields && code == KVCTL_OK; i++) {
        Kv__HashField *field = kvctl_new(call, &kv__hash_field__descriptor);

        field->name = kvctl_word(call, 1 + 2 * i);
        field->ttl_ms = (uint64_t)call->args->numbers[KVCTL_TTL];
        code = kvctl_value(call, 2 + 2 * i, &field->value);
        command->fields[i] = field;
    }
    return code;
}

static bool complete(struct kvctl_call *call, const Kv__HashGetResult *result, size_t first)
{
    size_t n_asked = call->args->n_arguments - first;

    if (result->n_present == n_asked && result->n_values == n_asked) {
        return true;
    }
    fputs("kvctl: the reply of the server has a wrong number of fields\n", call->kvctl->err);
    return false;
}

static int print_hget(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__HashGetResult *result = reply->hash_get;

    if (!complete(call, result, 1)) {
        return KVCTL_REFUSED;
    }
    if (!result->present[0]) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    return kvctl_show_value(call, reply, "value", result->values[0]);
}

/* The words from `first` on are what was asked for. */
static int
print_values(struct kvctl_call *call, const Kv__Reply *reply, size_t first, const char *title)
{
    const Kv__HashGetResult *result = reply->hash_get;
    struct kvctl_out *out;

    if (!complete(call, result, first)) {
        return KVCTL_REFUSED;
    }
    out = kvctl_show_begin_list(call, title);
    for (size_t i = 0; i < result->n_values; i++) {
        kvctl_out_begin(out, NULL);
        kvctl_out_label(out, "name", kv_bytes_of_proto(kvctl_word(call, first + i)));
        if (result->present[i]) {
            kvctl_out_bytes(out, "value", kv_bytes_of_proto(result->values[i]));
        } else {
            kvctl_out_nil(out, "value");
        }
        kvctl_out_end(out);
    }
    return kvctl_show_end_list(call, reply);
}

static int print_hmget(struct kvctl_call *call, const Kv__Reply *reply)
{
    return print_values(call, reply, 1, "fields");
}

int kvctl_print_mget(struct kvctl_call *call, const Kv__Reply *reply)
{
    return print_values(call, reply, 0, "values");
}

static int print_fields(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__HashFieldsResult *result = reply->hash_scan;
    struct kvctl_out *out = kvctl_show_begin_list(call, "fields");

    for (size_t i = 0; i < result->n_fields; i++) {
        const Kv__HashField *field = result->fields[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_label(out, "name", kv_bytes_of_proto(field->name));
        kvctl_out_bytes(out, "value", kv_bytes_of_proto(field->value));
        if (field->ttl_ms > 0) {
            kvctl_out_show(out, KVCTL_IN_JSON);
            kvctl_out_u64(out, "ttl_ms", field->ttl_ms);
        }
        kvctl_out_end(out);
    }
    return kvctl_show_end_page(call, reply, result->more ? &result->cursor : NULL);
}

/* ---------------------------------------------------------------- the table */

static const struct kvctl_command hash_commands[] = {
    {.name = "hset",
     .arguments = "KEY FIELD VALUE [FIELD VALUE]...",
     .options = KVCTL_OPTIONS(KVCTL_NX, KVCTL_TTL),
     .summary = "set fields of a hash",
     .details = "Prints the number of new fields. With --nx it sets the fields only if none of "
                "them exists, otherwise the exit\ncode is 2. With --ttl these fields expire, "
                "without it they do not.\nVALUE is a text, - for standard input, @FILE for the "
                "content of a file, or @@TEXT for the text @TEXT.",
     .example = "kvctl hset user:42 name Ada city Paris",
     .request = KV__REQUEST__COMMAND_HASH_SET,
     .fields = "key",
     .fill = fill_hset,
     .print = kvctl_show_count},
    {.name = "hget",
     .arguments = "KEY FIELD",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print a field of a hash",
     .details = "Prints (nil) with exit code 2 if the field does not exist.",
     .example = "kvctl hget user:42 name",
     .request = KV__REQUEST__COMMAND_HASH_GET,
     .fields = "key fields",
     .print = print_hget},
    {.name = "hmget",
     .arguments = "KEY FIELD...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "FIELD\tVALUE",
     .summary = "print several fields of a hash",
     .details = "Text: field, tab, value; (nil) for a field that does not exist.",
     .example = "kvctl hmget user:42 name city",
     .request = KV__REQUEST__COMMAND_HASH_GET,
     .fields = "key fields",
     .print = print_hmget},
    {.name = "hgetall",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "FIELD\tVALUE",
     .summary = "print all fields of a hash, in bytewise order",
     .details = "Text: field, tab, value. If the hash is too large for one reply, use hscan.",
     .example = "kvctl hgetall user:42",
     .request = KV__REQUEST__COMMAND_HASH_GET_ALL,
     .fields = "key",
     .print = print_fields},
    {.name = "hscan",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_CURSOR, KVCTL_LIMIT, KVCTL_AT),
     .columns = "FIELD\tVALUE",
     .summary = "print fields of a hash in pieces",
     .details = "If there are more fields, the --cursor for the next piece is printed (JSON: more, "
                "cursor). With --at REVISION\nall pieces are of one revision.",
     .example = "kvctl hscan user:42 --limit 100",
     .request = KV__REQUEST__COMMAND_HASH_SCAN,
     .fields = "key",
     .print = print_fields},
    {.name = "hkeys",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_CURSOR, KVCTL_LIMIT, KVCTL_AT),
     .summary = "print the names of the fields of a hash, in bytewise order",
     .details = "If there are more fields than --limit or a reply allows, the --cursor for the "
                "next ones is printed.",
     .example = "kvctl hkeys user:42",
     .request = KV__REQUEST__COMMAND_HASH_NAMES,
     .fields = "key",
     .print = kvctl_show_elements},
    {.name = "hrandfield",
     .arguments = "KEY [COUNT]",
     .options = KVCTL_OPTIONS(KVCTL_REPEATS),
     .summary = "print different random fields of a hash",
     .details = "Text: field, tab, value.",
     .example = "kvctl hrandfield user:42 2",
     .request = KV__REQUEST__COMMAND_HASH_RANDOM,
     .fields = "key count",
     .print = print_fields},
    {.name = "hdel",
     .arguments = "KEY FIELD...",
     .summary = "delete fields of a hash",
     .details = "Prints the number of deleted fields.",
     .example = "kvctl hdel user:42 city",
     .request = KV__REQUEST__COMMAND_HASH_DELETE,
     .fields = "key fields",
     .print = kvctl_show_count},
    {.name = "hexists",
     .arguments = "KEY FIELD...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "check which fields a hash has",
     .details = "The exit code is 2 if a field is missing.",
     .example = "kvctl hexists user:42 name",
     .request = KV__REQUEST__COMMAND_HASH_EXISTS,
     .fields = "key fields",
     .print = kvctl_show_present},
    {.name = "hlen",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "count the fields of a hash",
     .example = "kvctl hlen user:42",
     .request = KV__REQUEST__COMMAND_HASH_LEN,
     .fields = "key",
     .print = kvctl_show_count},
    {.name = "hincrbyfloat",
     .arguments = "KEY FIELD N",
     .summary = "add a decimal number to a field, and print the sum",
     .example = "kvctl hincrbyfloat user:42 balance 0.25",
     .request = KV__REQUEST__COMMAND_DECIMAL_ADD,
     .fields = "key field delta",
     .print = kvctl_show_element},
    {.name = "hincrby",
     .arguments = "KEY FIELD N",
     .summary = "add N to a field that holds a number, and print it",
     .details = "A new field starts at 0. The field may also be one that hset wrote, if it holds a "
                "whole number.",
     .example = "kvctl hincrby user:42 logins 1",
     .request = KV__REQUEST__COMMAND_HASH_ADD,
     .fields = "key field delta",
     .print = kvctl_show_counter},
};
const struct kvctl_group kvctl_hash_group = KVCTL_GROUP("hashes", "hashes", hash_commands);
