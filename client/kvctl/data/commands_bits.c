/* kvctl's commands on bitmaps and HyperLogLogs. */
#include "client/kvctl/data/data.h"
#include "common/limits.h"

#include <strings.h>

/* Returns the place of the i-th word among the names, or -1. */
static int find_word(const struct kvctl_call *call, size_t i, const char *const *names)
{
    for (int k = 0; i < call->args->n_arguments && names[k]; k++) {
        if (strcasecmp(call->args->arguments[i], names[k]) == 0) {
            return k;
        }
    }
    return -1;
}

static int wrong_word(struct kvctl_call *call, size_t i, const char *rule)
{
    return kvctl_usage(call->kvctl,
                       "%s: %s, not \"%.100s\"",
                       call->args->command->name,
                       rule,
                       i < call->args->n_arguments ? call->args->arguments[i] : "");
}

/* ---------------------------------------------------------------- bits and fields */

static Kv__BitField *new_field(struct kvctl_call *call)
{
    Kv__BitField *field = kvctl_new(call, &kv__bit_field__descriptor);

    return field;
}

/* With a width, "#3" is the fourth field of it. */
static int read_offset(struct kvctl_call *call, size_t i, Kv__BitField *field)
{
    const char *word = call->args->arguments[i];
    const bool counts_fields = field->width > 0 && word[0] == '#';
    const int64_t unit = counts_fields ? field->width : 1;
    int64_t number;

    if (!kvctl_parse_number(word + counts_fields, 0, KV_BIT_OFFSET_MAX / unit, &number)) {
        return wrong_word(call, i, "OFFSET must be a bit from 0 to 2^32-1");
    }
    field->offset = (uint64_t)(number * unit);
    return KVCTL_OK;
}

static int read_bit(struct kvctl_call *call, size_t i, int64_t *ret_bit)
{
    return kvctl_parse_number(call->args->arguments[i], 0, 1, ret_bit)
               ? KVCTL_OK
               : wrong_word(call, i, "BIT must be 0 or 1");
}

/* Makes a read, unless a field is written. */
static int ask_fields(struct kvctl_call *call, Kv__BitField **fields, size_t n)
{
    bool writes = false;

    for (size_t i = 0; i < n; i++) {
        writes |= fields[i]->action != KV__BIT_ACTION__BIT_GET;
    }
    if (writes) {
        Kv__Bits *command = kvctl_begin(call, KV__REQUEST__COMMAND_BITS);

        command->key = kvctl_word(call, 0);
        command->fields = fields;
        command->n_fields = n;
    } else {
        Kv__BitsGet *command = kvctl_begin(call, KV__REQUEST__COMMAND_BITS_GET);

        command->key = kvctl_word(call, 0);
        command->fields = fields;
        command->n_fields = n;
        command->at_revision = call->args->numbers[KVCTL_AT];
    }
    return writes && call->args->set[KVCTL_AT]
               ? kvctl_usage(call->kvctl, "bitfield: --at goes with get only")
               : KVCTL_OK;
}

/* getbit, setbit */
static int fill_bit(struct kvctl_call *call)
{
    Kv__BitField **fields = kvctl_alloc(call, sizeof(Kv__BitField *));
    int code = read_offset(call, 1, fields[0] = new_field(call));

    if (code == KVCTL_OK && call->args->n_arguments > 2) {
        fields[0]->action = KV__BIT_ACTION__BIT_SET;
        code = read_bit(call, 2, &fields[0]->value);
    }
    return code == KVCTL_OK ? ask_fields(call, fields, 1) : code;
}

/* Reads the action at the word *at, and moves after it. */
static int read_action(struct kvctl_call *call, size_t *at, Kv__BitField *field)
{
    static const char *const actions[] = {"get", "set", "incrby", NULL};
    const size_t i = *at;
    const int action = find_word(call, i, actions);
    const char *type;
    int64_t width;
    int code;

    if (action < 0) {
        return wrong_word(call, i, "an ACTION begins with get, set, incrby or overflow");
    }
    field->action = (Kv__BitAction)action;
    *at += field->action == KV__BIT_ACTION__BIT_GET ? 3 : 4;
    if (*at > call->args->n_arguments) {
        return kvctl_usage(call->kvctl,
                           "bitfield: get needs TYPE OFFSET, set and incrby need TYPE OFFSET N");
    }
    type = call->args->arguments[i + 1];
    field->is_signed = type[0] == 'i';
    if ((!field->is_signed && type[0] != 'u') ||
        !kvctl_parse_number(type + 1, 1, field->is_signed ? 64 : 63, &width)) {
        return wrong_word(call, i + 1, "TYPE must be u1 to u63, or i1 to i64");
    }
    field->width = (uint32_t)width;
    code = read_offset(call, i + 2, field);
    return code == KVCTL_OK && i + 3 < *at ? kvctl_integer(call, i + 3, "N", &field->value) : code;
}

static int fill_bitfield(struct kvctl_call *call)
{
    static const char *const overflows[] = {"wrap", "sat", "fail", NULL};
    Kv__BitField **fields = kvctl_alloc(call, call->args->n_arguments * sizeof(Kv__BitField *));
    int overflow = KV__BIT_OVERFLOW__BIT_WRAP, code = KVCTL_OK;
    size_t n = 0;

    for (size_t i = 1; i < call->args->n_arguments && code == KVCTL_OK;) {
        if (strcasecmp(call->args->arguments[i], "overflow") == 0) {
            overflow = find_word(call, i + 1, overflows);
            code = overflow < 0 ? wrong_word(call, i + 1, "overflow is wrap, sat or fail") : code;
            i += 2;
        } else {
            fields[n] = new_field(call);
            fields[n]->overflow = (Kv__BitOverflow)overflow;
            code = read_action(call, &i, fields[n++]);
        }
    }
    return code == KVCTL_OK ? ask_fields(call, fields, n) : code;
}

static int print_fields(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__BitsResult *result = reply->bits;
    struct kvctl_out *out = kvctl_show_begin_list(call, "numbers");
    int code = KVCTL_OK;

    for (size_t i = 0; i < result->n_numbers; i++) {
        if (i < result->n_done && result->done[i]) {
            kvctl_out_i64(out, NULL, result->numbers[i]);
        } else {
            kvctl_out_nil(out, NULL);
            code = KVCTL_NOT_MET;
        }
    }
    kvctl_show_end_list(call, reply);
    return code;
}

/* ---------------------------------------------------------------- ranges */

static int fill_bitpos(struct kvctl_call *call)
{
    Kv__BitFind *command = call->request.bit_find;
    const size_t n = call->args->n_arguments;
    int64_t bit = 0;
    int code = read_bit(call, 1, &bit);

    command->bit = bit == 1;
    command->past_end = n < 4;
    code = code == KVCTL_OK && n > 2 ? kvctl_integer(call, 2, "FIRST", &command->first) : code;
    return code == KVCTL_OK && n > 3 ? kvctl_integer(call, 3, "LAST", &command->last) : code;
}

static int print_bitpos(struct kvctl_call *call, const Kv__Reply *reply)
{
    kvctl_show_counter(call, reply);
    return reply->bit_find->value < 0 ? KVCTL_NOT_MET : KVCTL_OK;
}

static int fill_bitop(struct kvctl_call *call)
{
    static const char *const operators[] = {"or", "and", "xor", "not", NULL};
    Kv__BitCombine *command = kvctl_begin(call, KV__REQUEST__COMMAND_BIT_COMBINE);
    const int operation = find_word(call, 0, operators);

    if (operation < 0) {
        return wrong_word(call, 0, "the operator must be and, or, xor or not");
    }
    command->operation = (Kv__BitOperator)operation;
    command->store = kvctl_word(call, 1);
    command->keys = kvctl_words(call, 2, &command->n_keys);
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- HyperLogLogs */

static int print_pfadd(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (call->out.format != KVCTL_JSON) {
        return kvctl_show_number(call, reply, reply->hll_add->done);
    }
    kvctl_out_bool(kvctl_show_begin(call), "changed", reply->hll_add->done);
    return kvctl_show_end(call, reply);
}

/* ---------------------------------------------------------------- the table */

#define RANGE_HELP "FIRST and LAST are bytes, both included. Negative ones count from the end."

static const struct kvctl_command bit_commands[] = {
    {.name = "setbit",
     .arguments = "KEY OFFSET BIT",
     .summary = "set a bit of a string to 0 or 1",
     .details = "Prints the former bit. Bit 0 is the highest bit of the first byte. The string "
                "grows as needed.",
     .example = "kvctl setbit active:monday 42 1",
     .fill = fill_bit,
     .print = print_fields},
    {.name = "getbit",
     .arguments = "KEY OFFSET",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print a bit of a string",
     .details = "Bits after the end of the string are 0.",
     .example = "kvctl getbit active:monday 42",
     .fill = fill_bit,
     .print = print_fields},
    {.name = "bitcount",
     .arguments = "KEY [FIRST [LAST]]",
     .options = KVCTL_OPTIONS(KVCTL_AT, KVCTL_IN_BITS),
     .summary = "count the bits that are 1",
     .details = RANGE_HELP,
     .example = "kvctl bitcount active:monday",
     .request = KV__REQUEST__COMMAND_BIT_COUNT,
     .fields = "key first last=-1 last in_bits=--bits",
     .print = kvctl_show_count},
    {.name = "bitpos",
     .arguments = "KEY BIT [FIRST [LAST]]",
     .options = KVCTL_OPTIONS(KVCTL_AT, KVCTL_IN_BITS),
     .summary = "print the offset of the first 0 or 1",
     .details = RANGE_HELP "\nPrints -1 with exit code 2 if there is no such bit. Without LAST, "
                           "zeros follow the string.",
     .example = "kvctl bitpos active:monday 1",
     .request = KV__REQUEST__COMMAND_BIT_FIND,
     .fields = "key last=-1 in_bits=--bits",
     .fill = fill_bitpos,
     .print = print_bitpos},
    {.name = "bitop",
     .arguments = "and|or|xor|not TOKEY KEY...",
     .summary = "store a bitwise combination of strings",
     .details = "TOKEY is replaced, whatever its type, or deleted if the result is empty. Prints "
                "the length of the result.",
     .example = "kvctl bitop and active:both active:monday active:tuesday",
     .fill = fill_bitop,
     .print = kvctl_show_count},
    {.name = "bitfield",
     .arguments = "KEY ACTION...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "read and change integers within a string",
     .details = "An ACTION is get TYPE OFFSET, set TYPE OFFSET N, incrby TYPE OFFSET N, or "
                "overflow wrap|sat|fail for the\nactions after it. TYPE is u1 to u63, or i1 to "
                "i64. The OFFSET #3 is the fourth field of that width. set\nprints the former "
                "number, incrby the new one, and an action that fails (nil) with exit code 2.",
     .example = "kvctl bitfield levels overflow sat incrby u4 8 20 get u4 0",
     .fill = fill_bitfield,
     .print = print_fields},
    {.name = "pfadd",
     .arguments = "KEY [ELEMENT...]",
     .summary = "add elements to a HyperLogLog, which counts different ones",
     .details = "Prints 1 if the key has changed, else 0.",
     .example = "kvctl pfadd visitors:monday ada bob",
     .request = KV__REQUEST__COMMAND_HLL_ADD,
     .fields = "key elements",
     .print = print_pfadd},
    {.name = "pfcount",
     .arguments = "KEY...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "estimate the number of different elements in HyperLogLogs",
     .details = "An element of several keys counts once. The standard error is 0.81 %.",
     .example = "kvctl pfcount visitors:monday visitors:tuesday",
     .request = KV__REQUEST__COMMAND_HLL_COUNT,
     .fields = "keys",
     .print = kvctl_show_count},
    {.name = "pfmerge",
     .arguments = "TOKEY [KEY...]",
     .summary = "add the elements of HyperLogLogs to another one",
     .example = "kvctl pfmerge visitors:week visitors:monday visitors:tuesday",
     .request = KV__REQUEST__COMMAND_HLL_MERGE,
     .fields = "key sources",
     .print = kvctl_show_done},
};
const struct kvctl_group kvctl_bit_group =
    KVCTL_GROUP("bitmaps", "bitmaps and HyperLogLogs", bit_commands);
