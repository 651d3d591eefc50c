/* kvctl's commands on sets. */
#include "client/kvctl/data/data.h"

static int fill_sadd(struct kvctl_call *call)
{
    Kv__SetAdd *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_ADD);

    command->key = kvctl_word(call, 0);
    command->members = kvctl_words(call, 1, &command->n_members);
    return KVCTL_OK;
}

static int fill_srem(struct kvctl_call *call)
{
    Kv__SetRemove *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_REMOVE);

    command->key = kvctl_word(call, 0);
    command->members = kvctl_words(call, 1, &command->n_members);
    return KVCTL_OK;
}

static int fill_has(struct kvctl_call *call)
{
    Kv__SetHas *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_HAS);

    command->key = kvctl_word(call, 0);
    command->members = kvctl_words(call, 1, &command->n_members);
    command->at_revision = call->args->numbers[KVCTL_AT];
    return KVCTL_OK;
}

static int fill_smembers(struct kvctl_call *call)
{
    Kv__SetMembers *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_MEMBERS);

    command->key = kvctl_word(call, 0);
    command->limit = (uint64_t)call->args->numbers[KVCTL_LIMIT];
    command->at_revision = call->args->numbers[KVCTL_AT];
    return kvctl_cursor(call, &command->cursor);
}

static int fill_scard(struct kvctl_call *call)
{
    Kv__SetLen *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_LEN);

    command->key = kvctl_word(call, 0);
    command->at_revision = call->args->numbers[KVCTL_AT];
    return KVCTL_OK;
}

static int fill_spop(struct kvctl_call *call)
{
    Kv__SetPop *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_POP);

    command->key = kvctl_word(call, 0);
    return kvctl_count(call, 1, "COUNT", 0, &command->count);
}

static int fill_srandmember(struct kvctl_call *call)
{
    Kv__SetRandom *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_RANDOM);

    command->key = kvctl_word(call, 0);
    command->repeats = call->args->set[KVCTL_REPEATS];
    return kvctl_count(call, 1, "COUNT", 0, &command->count);
}

/* Without COUNT one member as it is, with it a list. */
static int print_pop(struct kvctl_call *call, const Kv__Reply *reply)
{
    return call->args->n_arguments > 1 ? kvctl_show_elements(call, reply)
                                       : kvctl_show_element(call, reply);
}

/* ---------------------------------------------------------------- combinations */

static int fill_combine(struct kvctl_call *call, Kv__Combination combination)
{
    Kv__SetCombine *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_COMBINE);

    command->combination = combination;
    command->keys = kvctl_words(call, 0, &command->n_keys);
    return KVCTL_OK;
}

static int fill_store(struct kvctl_call *call, Kv__Combination combination)
{
    Kv__SetCombine *command = kvctl_begin(call, KV__REQUEST__COMMAND_SET_COMBINE);

    command->combination = combination;
    command->store = kvctl_word(call, 0);
    command->keys = kvctl_words(call, 1, &command->n_keys);
    if (command->store.len == 0) {
        return kvctl_usage(call->kvctl, "%s: TOKEY is empty", call->args->command->name);
    }
    return KVCTL_OK;
}

static int fill_sunion(struct kvctl_call *call)
{
    return fill_combine(call, KV__COMBINATION__COMBINE_UNION);
}

static int fill_sinter(struct kvctl_call *call)
{
    return fill_combine(call, KV__COMBINATION__COMBINE_INTERSECTION);
}

static int fill_sdiff(struct kvctl_call *call)
{
    return fill_combine(call, KV__COMBINATION__COMBINE_DIFFERENCE);
}

static int fill_sunionstore(struct kvctl_call *call)
{
    return fill_store(call, KV__COMBINATION__COMBINE_UNION);
}

static int fill_sinterstore(struct kvctl_call *call)
{
    return fill_store(call, KV__COMBINATION__COMBINE_INTERSECTION);
}

static int fill_sdiffstore(struct kvctl_call *call)
{
    return fill_store(call, KV__COMBINATION__COMBINE_DIFFERENCE);
}

/* ---------------------------------------------------------------- the table */

#define POP_HELP \
    "Prints the member, or (nil) with exit code 2 if the set is empty. With COUNT: one per line."
#define STORE_HELP                                                                                \
    "TOKEY is replaced, whatever its type, or deleted if the result is empty. Prints the number " \
    "of members."

static const struct kvctl_command set_commands[] = {
    {.name = "sadd",
     .arguments = "KEY MEMBER...",
     .min_arguments = 2,
     .max_arguments = -1,
     .summary = "add members to a set",
     .details = "Prints the number of new members.",
     .example = "kvctl sadd user:42:skills c math",
     .fill = fill_sadd,
     .print = kvctl_show_count},
    {.name = "srem",
     .arguments = "KEY MEMBER...",
     .min_arguments = 2,
     .max_arguments = -1,
     .summary = "remove members from a set",
     .details = "Prints the number of removed members.",
     .example = "kvctl srem user:42:skills c",
     .fill = fill_srem,
     .print = kvctl_show_count},
    {.name = "sismember",
     .arguments = "KEY MEMBER",
     .min_arguments = 2,
     .max_arguments = 2,
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "check whether a set has a member",
     .details = "Prints yes, or no with exit code 2.",
     .example = "kvctl sismember user:42:skills math",
     .fill = fill_has,
     .print = kvctl_show_present},
    {.name = "smismember",
     .arguments = "KEY MEMBER...",
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "check which members a set has",
     .details = "The exit code is 2 if a member is missing.",
     .example = "kvctl smismember user:42:skills c math",
     .fill = fill_has,
     .print = kvctl_show_present},
    {.name = "smembers",
     .arguments = "KEY",
     .min_arguments = 1,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_CURSOR, KVCTL_LIMIT, KVCTL_AT),
     .columns = "MEMBER",
     .summary = "print the members of a set, in bytewise order",
     .details = "If there are more members than --limit or a reply allows, the --cursor for the "
                "next ones is printed.",
     .example = "kvctl smembers user:42:skills",
     .fill = fill_smembers,
     .print = kvctl_show_elements},
    {.name = "scard",
     .arguments = "KEY",
     .min_arguments = 1,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "count the members of a set",
     .example = "kvctl scard user:42:skills",
     .fill = fill_scard,
     .print = kvctl_show_count},
    {.name = "spop",
     .arguments = "KEY [COUNT]",
     .min_arguments = 1,
     .max_arguments = 2,
     .summary = "remove and print random members of a set",
     .details = POP_HELP,
     .example = "kvctl spop raffle",
     .fill = fill_spop,
     .print = print_pop},
    {.name = "srandmember",
     .arguments = "KEY [COUNT]",
     .min_arguments = 1,
     .max_arguments = 2,
     .options = KVCTL_OPTIONS(KVCTL_REPEATS),
     .summary = "print different random members of a set",
     .details = POP_HELP,
     .example = "kvctl srandmember raffle 3",
     .fill = fill_srandmember,
     .print = print_pop},
    {.name = "sunion",
     .arguments = "KEY...",
     .min_arguments = 1,
     .max_arguments = -1,
     .summary = "print the union of sets",
     .example = "kvctl sunion user:42:skills user:7:skills",
     .fill = fill_sunion,
     .print = kvctl_show_elements},
    {.name = "sinter",
     .arguments = "KEY...",
     .min_arguments = 1,
     .max_arguments = -1,
     .summary = "print the intersection of sets",
     .example = "kvctl sinter user:42:skills user:7:skills",
     .fill = fill_sinter,
     .print = kvctl_show_elements},
    {.name = "sdiff",
     .arguments = "KEY...",
     .min_arguments = 1,
     .max_arguments = -1,
     .summary = "print the members of the first set that no other set has",
     .example = "kvctl sdiff user:42:skills user:7:skills",
     .fill = fill_sdiff,
     .print = kvctl_show_elements},
    {.name = "sunionstore",
     .arguments = "TOKEY KEY...",
     .min_arguments = 2,
     .max_arguments = -1,
     .summary = "store the union of sets",
     .details = STORE_HELP,
     .example = "kvctl sunionstore skills user:42:skills user:7:skills",
     .fill = fill_sunionstore,
     .print = kvctl_show_stored},
    {.name = "sinterstore",
     .arguments = "TOKEY KEY...",
     .min_arguments = 2,
     .max_arguments = -1,
     .summary = "store the intersection of sets",
     .details = STORE_HELP,
     .example = "kvctl sinterstore shared user:42:skills user:7:skills",
     .fill = fill_sinterstore,
     .print = kvctl_show_stored},
    {.name = "sdiffstore",
     .arguments = "TOKEY KEY...",
     .min_arguments = 2,
     .max_arguments = -1,
     .summary = "store the members of the first set that no other set has",
     .details = STORE_HELP,
     .example = "kvctl sdiffstore only user:42:skills user:7:skills",
     .fill = fill_sdiffstore,
     .print = kvctl_show_stored},
};
const struct kvctl_group kvctl_set_group = {
    "sets",
    set_commands,
    sizeof set_commands / sizeof set_commands[0],
};
