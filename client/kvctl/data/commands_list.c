/* kvctl's commands on lists. */
#include "client/kvctl/data/data.h"
#include "common/limits.h"

#include <string.h>
#include <strings.h>

/* The last word is the time. One key has a field of its own. */
static int fill_blocking(struct kvctl_call *call)
{
    Kv__ListPop *command = call->request.list_pop;

    if (--command->n_keys == 1) {
        command->key = command->keys[0];
        command->n_keys = 0;
    }
    return kvctl_block_time(call, call->args->n_arguments - 1, &command->block_ms);
}

/* Of several keys the one that had it stands before the element. */
static int print_blocking(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ElementsResult *result = reply->list_pop;
    struct kvctl_out *out = &call->out;

    if (result->key.len == 0 || result->n_elements == 0) {
        return kvctl_show_element(call, reply);
    }
    out->is_exact = true;
    kvctl_out_begin(out, NULL);
    kvctl_out_label(out, "key", kv_bytes_of_proto(result->key));
    kvctl_out_bytes(out, "element", kv_bytes_of_proto(result->elements[0]));
    return kvctl_show_end(call, reply);
}

static int fill_linsert(struct kvctl_call *call)
{
    Kv__ListInsert *command = call->request.list_insert;
    const char *where = call->args->arguments[1];
    int code;

    command->after = strcasecmp(where, "after") == 0;
    if (!command->after && strcasecmp(where, "before") != 0) {
        return kvctl_usage(call->kvctl, "linsert: write before or after, not \"%.100s\"", where);
    }
    code = kvctl_value(call, 2, &command->pivot);
    return code == KVCTL_OK ? kvctl_value(call, 3, &command->element) : code;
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
    Kv__ListMove *command = call->request.list_move;
    int code = parse_end(call, 2, &command->from);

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
     .options = KVCTL_OPTIONS(KVCTL_XX),
     .summary = "add elements at the left end, one after the other",
     .details = ELEMENT_HELP "\nPrints the new length.",
     .example = "kvctl lpush notifications:42 \"Ada wrote\"",
     .request = KV__REQUEST__COMMAND_LIST_PUSH,
     .fields = "key @elements end=LIST_LEFT",
     .print = kvctl_show_count},
    {.name = "rpush",
     .arguments = "KEY ELEMENT...",
     .options = KVCTL_OPTIONS(KVCTL_XX),
     .summary = "add elements at the right end",
     .details = ELEMENT_HELP "\nPrints the new length.",
     .example = "kvctl rpush jobs one two three",
     .request = KV__REQUEST__COMMAND_LIST_PUSH,
     .fields = "key @elements end=LIST_RIGHT",
     .print = kvctl_show_count},
    {.name = "lpop",
     .arguments = "KEY [COUNT]",
     .summary = "remove and print elements at the left end",
     .details = POP_HELP,
     .example = "kvctl lpop jobs",
     .request = KV__REQUEST__COMMAND_LIST_POP,
     .fields = "key count end=LIST_LEFT",
     .print = kvctl_show_popped},
    {.name = "rpop",
     .arguments = "KEY [COUNT]",
     .summary = "remove and print elements at the right end",
     .details = POP_HELP,
     .example = "kvctl rpop notifications:42",
     .request = KV__REQUEST__COMMAND_LIST_POP,
     .fields = "key count end=LIST_RIGHT",
     .print = kvctl_show_popped},
    {.name = "blpop",
     .arguments = "KEY... TIME",
     .summary = "remove and print the element at the left end, or wait for one",
     .details = BLOCK_HELP,
     .example = "kvctl blpop jobs 5s",
     .session = true,
     .request = KV__REQUEST__COMMAND_LIST_POP,
     .fields = "keys end=LIST_LEFT",
     .fill = fill_blocking,
     .print = print_blocking},
    {.name = "brpop",
     .arguments = "KEY... TIME",
     .summary = "remove and print the element at the right end, or wait for one",
     .details = BLOCK_HELP,
     .example = "kvctl brpop jobs 500ms",
     .session = true,
     .request = KV__REQUEST__COMMAND_LIST_POP,
     .fields = "keys end=LIST_RIGHT",
     .fill = fill_blocking,
     .print = print_blocking},
    {.name = "lrange",
     .arguments = "KEY FIRST LAST",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "ELEMENT",
     .summary = "print the elements from FIRST to LAST",
     .details = INDEX_HELP,
     .example = "kvctl lrange notifications:42 0 -1",
     .request = KV__REQUEST__COMMAND_LIST_RANGE,
     .fields = "key first last",
     .print = kvctl_show_elements},
    {.name = "lindex",
     .arguments = "KEY INDEX",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print an element",
     .details = INDEX_HELP,
     .example = "kvctl lindex jobs -1",
     .request = KV__REQUEST__COMMAND_LIST_INDEX,
     .fields = "key index",
     .print = kvctl_show_element},
    {.name = "lset",
     .arguments = "KEY INDEX ELEMENT",
     .summary = "replace an element",
     .details = INDEX_HELP "\n" ELEMENT_HELP,
     .example = "kvctl lset jobs 0 first",
     .request = KV__REQUEST__COMMAND_LIST_SET,
     .fields = "key index @element",
     .print = kvctl_show_done},
    {.name = "llen",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print the length of a list",
     .example = "kvctl llen jobs",
     .request = KV__REQUEST__COMMAND_LIST_LEN,
     .fields = "key",
     .print = kvctl_show_count},
    {.name = "linsert",
     .arguments = "KEY before|after PIVOT ELEMENT",
     .summary = "insert an element before or after the first one equal to PIVOT",
     .details = "Prints the new length. The exit code is 2 if no element is equal to "
                "PIVOT.\n" ELEMENT_HELP,
     .example = "kvctl linsert jobs before two one-and-a-half",
     .request = KV__REQUEST__COMMAND_LIST_INSERT,
     .fields = "key",
     .fill = fill_linsert,
     .print = kvctl_show_count},
    {.name = "lrem",
     .arguments = "KEY COUNT ELEMENT",
     .summary = "remove elements equal to ELEMENT",
     .details = "COUNT N removes the first N, -N the last N, and 0 all of them. Prints the number "
                "of removed elements.\n" ELEMENT_HELP,
     .example = "kvctl lrem jobs 0 two",
     .request = KV__REQUEST__COMMAND_LIST_REMOVE,
     .fields = "key count @element",
     .print = kvctl_show_count},
    {.name = "ltrim",
     .arguments = "KEY FIRST LAST",
     .summary = "keep only the elements from FIRST to LAST",
     .details = INDEX_HELP " Prints the new length.",
     .example = "kvctl ltrim notifications:42 0 99",
     .request = KV__REQUEST__COMMAND_LIST_TRIM,
     .fields = "key first last",
     .print = kvctl_show_count},
    {.name = "blmove",
     .arguments = "KEY TOKEY left|right left|right TIME",
     .summary = "as lmove, or wait for an element",
     .details = "TIME is that of blpop.",
     .example = "kvctl blmove jobs jobs:running left right 1s",
     .session = true,
     .request = KV__REQUEST__COMMAND_LIST_MOVE,
     .fields = "key to",
     .fill = fill_blmove,
     .print = kvctl_show_element},
    {.name = "lmove",
     .arguments = "KEY TOKEY left|right left|right",
     .summary = "move an element from an end of one list to an end of another",
     .details = "Both lists change at one revision. Prints the element; the exit code is 2 if "
                "there is none.",
     .example = "kvctl lmove jobs jobs:running left right",
     .request = KV__REQUEST__COMMAND_LIST_MOVE,
     .fields = "key to",
     .fill = fill_lmove,
     .print = kvctl_show_element},
};
const struct kvctl_group kvctl_list_group = KVCTL_GROUP("lists", "lists", list_commands);
