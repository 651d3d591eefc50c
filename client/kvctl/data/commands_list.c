/* kvctl's commands on lists. */
#include "client/kvctl/data/data.h"
#include "common/limits.h"

#include <string.h>
#include <strings.h>

static int fill_push(struct kvctl_call *call, Kv__ListEnd end)
{
    Kv__ListPush *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_PUSH);

    command->key = kvctl_word(call, 0);
    command->end = end;
    command->if_present = call->args->set[KVCTL_XX];
    return kvctl_values(call, 1, &command->elements, &command->n_elements);
}

static int fill_lpush(struct kvctl_call *call)
{
    return fill_push(call, KV__LIST_END__LIST_LEFT);
}

static int fill_rpush(struct kvctl_call *call)
{
    return fill_push(call, KV__LIST_END__LIST_RIGHT);
}

static int fill_pop(struct kvctl_call *call, Kv__ListEnd end)
{
    Kv__ListPop *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_POP);

    command->key = kvctl_word(call, 0);
    command->end = end;
    return kvctl_count(call, 1, "COUNT", 0, &command->count);
}

static int fill_lpop(struct kvctl_call *call)
{
    return fill_pop(call, KV__LIST_END__LIST_LEFT);
}

static int fill_rpop(struct kvctl_call *call)
{
    return fill_pop(call, KV__LIST_END__LIST_RIGHT);
}

/* Without COUNT one element as it is, with it a list. */
static int print_pop(struct kvctl_call *call, const Kv__Reply *reply)
{
    return call->args->n_arguments > 1 ? kvctl_show_elements(call, reply)
                                       : kvctl_show_element(call, reply);
}

/* "5s" or, as redis has it, "5". */
static int fill_blocking(struct kvctl_call *call, Kv__ListEnd end)
{
    Kv__ListPop *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_POP);
    const size_t n_keys = call->args->n_arguments - 1;

    if (n_keys == 1) {
        command->key = kvctl_word(call, 0);
    } else {
        command->keys = kvctl_words(call, 0, &command->n_keys);
        command->n_keys = n_keys;
    }
    command->end = end;
    return kvctl_block_time(call, n_keys, &command->block_ms);
}

/* Of several keys the one that had it stands before the element. */
static int print_blocking(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ElementsResult *result = reply->list_pop;
    const struct kv_bytes key = kv_bytes_of(result->key.data, result->key.len);
    FILE *out = call->kvctl->out;

    if (key.size == 0 || result->n_elements == 0 || call->args->format == KVCTL_VALUE) {
        return kvctl_show_element(call, reply);
    }
    if (call->args->format == KVCTL_TEXT) {
        kvctl_print_escaped(out, key);
        fputc('\t', out);
        return kvctl_show_element(call, reply);
    }
    fputc('{', out);
    kvctl_print_json_bytes(out, "key", key);
    fputc(',', out);
    kvctl_show_bytes(
        call, "element", kv_bytes_of(result->elements[0].data, result->elements[0].len));
    kvctl_show_end(call, reply);
    return KVCTL_OK;
}

static int fill_blpop(struct kvctl_call *call)
{
    return fill_blocking(call, KV__LIST_END__LIST_LEFT);
}

static int fill_brpop(struct kvctl_call *call)
{
    return fill_blocking(call, KV__LIST_END__LIST_RIGHT);
}

static int fill_lrange(struct kvctl_call *call)
{
    Kv__ListRange *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_RANGE);
    int code = kvctl_integer(call, 1, "FIRST", &command->first);

    if (code == KVCTL_OK) {
        code = kvctl_integer(call, 2, "LAST", &command->last);
    }
    command->key = kvctl_word(call, 0);
    command->at_revision = call->args->numbers[KVCTL_AT];
    return code;
}

static int fill_lindex(struct kvctl_call *call)
{
    Kv__ListIndex *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_INDEX);

    command->key = kvctl_word(call, 0);
    command->at_revision = call->args->numbers[KVCTL_AT];
    return kvctl_integer(call, 1, "INDEX", &command->index);
}

static int fill_lset(struct kvctl_call *call)
{
    Kv__ListSet *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_SET);
    int code = kvctl_integer(call, 1, "INDEX", &command->index);

    command->key = kvctl_word(call, 0);
    return code == KVCTL_OK ? kvctl_value(call, 2, &command->element) : code;
}

static int fill_llen(struct kvctl_call *call)
{
    Kv__ListLen *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_LEN);

    command->key = kvctl_word(call, 0);
    command->at_revision = call->args->numbers[KVCTL_AT];
    return KVCTL_OK;
}

static int fill_linsert(struct kvctl_call *call)
{
    Kv__ListInsert *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_INSERT);
    const char *where = call->args->arguments[1];
    int code;

    command->after = strcasecmp(where, "after") == 0;
    if (!command->after && strcasecmp(where, "before") != 0) {
        return kvctl_usage(call->kvctl, "linsert: write before or after, not \"%.100s\"", where);
    }
    command->key = kvctl_word(call, 0);
    code = kvctl_value(call, 2, &command->pivot);
    return code == KVCTL_OK ? kvctl_value(call, 3, &command->element) : code;
}

static int fill_lrem(struct kvctl_call *call)
{
    Kv__ListRemove *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_REMOVE);
    int code = kvctl_integer(call, 1, "COUNT", &command->count);

    command->key = kvctl_word(call, 0);
    return code == KVCTL_OK ? kvctl_value(call, 2, &command->element) : code;
}

static int fill_ltrim(struct kvctl_call *call)
{
    Kv__ListTrim *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_TRIM);
    int code = kvctl_integer(call, 1, "FIRST", &command->first);

    if (code == KVCTL_OK) {
        code = kvctl_integer(call, 2, "LAST", &command->last);
    }
    command->key = kvctl_word(call, 0);
    return code;
}

static int parse_end(struct kvctl_call *call, size_t i, Kv__ListEnd *ret_end)
{
    const char *text = call->args->arguments[i];

    *ret_end = strcasecmp(text, "right") == 0 ? KV__LIST_END__LIST_RIGHT : KV__LIST_END__LIST_LEFT;
    if (strcasecmp(text, "right") != 0 && strcasecmp(text, "left") != 0) {
        return kvctl_usage(
            call->kvctl, "lmove: an end must be left or right, not \"%.100s\"", text);
    }
    return KVCTL_OK;
}

static int fill_lmove(struct kvctl_call *call)
{
    Kv__ListMove *command = kvctl_begin(call, KV__REQUEST__COMMAND_LIST_MOVE);
    int code = parse_end(call, 2, &command->from);

    command->key = kvctl_word(call, 0);
    command->to = kvctl_word(call, 1);
    return code == KVCTL_OK ? parse_end(call, 3, &command->to_end) : code;
}

static int fill_blmove(struct kvctl_call *call)
{
    const int code = fill_lmove(call);

    return code == KVCTL_OK ? kvctl_block_time(call, 4, &call->request.list_move->block_ms) : code;
}

/* ---------------------------------------------------------------- the table */

#define ELEMENT_HELP                                                                           \
    "ELEMENT is a text, - for standard input, @FILE for the content of a file, or @@TEXT for " \
    "the text @TEXT."
#define INDEX_HELP "Indexes count from 0, negative ones from the end: -1 is the last element."
#define POP_HELP                                                                               \
    "Prints the element, or (nil) with exit code 2 if the list is empty. With COUNT: one per " \
    "line."
#define BLOCK_HELP                                                                                 \
    "TIME is 500ms, 5s, 5 (seconds) or 2m, at most 10m. The client that waits longest gets the "   \
    "next element.\nOf several keys the first that has one is taken from, and printed too. After " \
    "TIME: (nil) and exit code 2."

static const struct kvctl_command list_commands[] = {
    {.name = "lpush",
     .arguments = "KEY ELEMENT...",
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_XX),
     .summary = "add elements at the left end, one after the other",
     .details = ELEMENT_HELP "\nPrints the new length.",
     .example = "kvctl lpush notifications:42 \"Ada wrote\"",
     .fill = fill_lpush,
     .print = kvctl_show_count},
    {.name = "rpush",
     .arguments = "KEY ELEMENT...",
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_XX),
     .summary = "add elements at the right end",
     .details = ELEMENT_HELP "\nPrints the new length.",
     .example = "kvctl rpush jobs one two three",
     .fill = fill_rpush,
     .print = kvctl_show_count},
    {.name = "lpop",
     .arguments = "KEY [COUNT]",
     .min_arguments = 1,
     .max_arguments = 2,
     .summary = "remove and print elements at the left end",
     .details = POP_HELP,
     .example = "kvctl lpop jobs",
     .fill = fill_lpop,
     .print = print_pop},
    {.name = "rpop",
     .arguments = "KEY [COUNT]",
     .min_arguments = 1,
     .max_arguments = 2,
     .summary = "remove and print elements at the right end",
     .details = POP_HELP,
     .example = "kvctl rpop notifications:42",
     .fill = fill_rpop,
     .print = print_pop},
    {.name = "blpop",
     .arguments = "KEY... TIME",
     .min_arguments = 2,
     .max_arguments = -1,
     .summary = "remove and print the element at the left end, or wait for one",
     .details = BLOCK_HELP,
     .example = "kvctl blpop jobs 5s",
     .session = true,
     .fill = fill_blpop,
     .print = print_blocking},
    {.name = "brpop",
     .arguments = "KEY... TIME",
     .min_arguments = 2,
     .max_arguments = -1,
     .summary = "remove and print the element at the right end, or wait for one",
     .details = BLOCK_HELP,
     .example = "kvctl brpop jobs 500ms",
     .session = true,
     .fill = fill_brpop,
     .print = print_blocking},
    {.name = "lrange",
     .arguments = "KEY FIRST LAST",
     .min_arguments = 3,
     .max_arguments = 3,
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "ELEMENT",
     .summary = "print the elements from FIRST to LAST",
     .details = INDEX_HELP,
     .example = "kvctl lrange notifications:42 0 -1",
     .fill = fill_lrange,
     .print = kvctl_show_elements},
    {.name = "lindex",
     .arguments = "KEY INDEX",
     .min_arguments = 2,
     .max_arguments = 2,
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print an element",
     .details = INDEX_HELP,
     .example = "kvctl lindex jobs -1",
     .fill = fill_lindex,
     .print = kvctl_show_element},
    {.name = "lset",
     .arguments = "KEY INDEX ELEMENT",
     .min_arguments = 3,
     .max_arguments = 3,
     .summary = "replace an element",
     .details = INDEX_HELP "\n" ELEMENT_HELP,
     .example = "kvctl lset jobs 0 first",
     .fill = fill_lset,
     .print = kvctl_show_done},
    {.name = "llen",
     .arguments = "KEY",
     .min_arguments = 1,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print the length of a list",
     .example = "kvctl llen jobs",
     .fill = fill_llen,
     .print = kvctl_show_count},
    {.name = "linsert",
     .arguments = "KEY before|after PIVOT ELEMENT",
     .min_arguments = 4,
     .max_arguments = 4,
     .summary = "insert an element before or after the first one equal to PIVOT",
     .details = "Prints the new length. The exit code is 2 if no element is equal to "
                "PIVOT.\n" ELEMENT_HELP,
     .example = "kvctl linsert jobs before two one-and-a-half",
     .fill = fill_linsert,
     .print = kvctl_show_count},
    {.name = "lrem",
     .arguments = "KEY COUNT ELEMENT",
     .min_arguments = 3,
     .max_arguments = 3,
     .summary = "remove elements equal to ELEMENT",
     .details = "COUNT N removes the first N, -N the last N, and 0 all of them. Prints the number "
                "of removed elements.\n" ELEMENT_HELP,
     .example = "kvctl lrem jobs 0 two",
     .fill = fill_lrem,
     .print = kvctl_show_count},
    {.name = "ltrim",
     .arguments = "KEY FIRST LAST",
     .min_arguments = 3,
     .max_arguments = 3,
     .summary = "keep only the elements from FIRST to LAST",
     .details = INDEX_HELP " Prints the new length.",
     .example = "kvctl ltrim notifications:42 0 99",
     .fill = fill_ltrim,
     .print = kvctl_show_count},
    {.name = "blmove",
     .arguments = "KEY TOKEY left|right left|right TIME",
     .min_arguments = 5,
     .max_arguments = 5,
     .summary = "as lmove, or wait for an element",
     .details = "TIME is that of blpop.",
     .example = "kvctl blmove jobs jobs:running left right 1s",
     .session = true,
     .fill = fill_blmove,
     .print = kvctl_show_element},
    {.name = "lmove",
     .arguments = "KEY TOKEY left|right left|right",
     .min_arguments = 4,
     .max_arguments = 4,
     .summary = "move an element from an end of one list to an end of another",
     .details = "Both lists change at one revision. Prints the element; the exit code is 2 if "
                "there is none.",
     .example = "kvctl lmove jobs jobs:running left right",
     .fill = fill_lmove,
     .print = kvctl_show_element},
};
const struct kvctl_group kvctl_list_group = {
    "lists",
    list_commands,
    sizeof list_commands / sizeof list_commands[0],
};
