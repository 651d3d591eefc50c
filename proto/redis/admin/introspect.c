/* COMMAND: what clients and tools learn from the table of commands. */
#include "common/math/min_max.h"
#include "proto/redis/access.h"
#include "proto/redis/admin/modules.h"
#include "proto/redis/data/stream.h"
#include "proto/redis/glob.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* Whether the row is a part of another one, as client|id is. */
static bool is_part(const struct kv_redis_command *command)
{
    return strchr(command->name, '|') != NULL;
}

/* The table has no rows for HELP: the row of a container stands for it. */
struct help {
    struct kv_redis_command row;
    char name[32];
};

static const struct kv_redis_command *help_of(const struct kv_redis_command *container,
                                              struct help *room)
{
    (void)snprintf(room->name, sizeof room->name, "%s|help", container->name);
    room->row = (struct kv_redis_command){.name = room->name,
                                          .group = container->group,
                                          .flags = KV_REDIS_FLAG_LOADING | KV_REDIS_FLAG_STALE,
                                          .arity = -2,
                                          .also_in = container->also_in};
    return &room->row;
}

/* Finds each name of COMMAND LIST. NULL: it is none. */
static const struct kv_redis_command *find_listed(struct kv_slice name, struct help *room)
{
    const size_t size = name.size - kv_min_size(name.size, strlen("|help"));
    const struct kv_redis_command *container;

    if (!kv_redis_word_is(kv_slice_after(name, size), "|help")) {
        return kv_redis_command_find(name);
    }
    container = kv_redis_command_find(kv_slice_of(name.data, size));
    return container && kv_redis_has_parts(container) ? help_of(container, room) : NULL;
}

/* ---------------------------------------------------------------- keys */

/* Words with keys: first, last (below 0: from the end) and step; 0: there are none. */
struct positions {
    int first, last, step;
};

static struct positions positions_of(const struct kv_redis_command *command)
{
    const int first = 1 + is_part(command);

    switch (command->keys) {
    case KV_REDIS_KEYS_ONE:
        return (struct positions){first, first, 1};
    case KV_REDIS_KEYS_TWO:
        return (struct positions){first, first + 1, 1};
    case KV_REDIS_KEYS_ALL:
        return (struct positions){first, -1, 1};
    case KV_REDIS_KEYS_FROM_SECOND:
        return (struct positions){first + 1, -1, 1};
    case KV_REDIS_KEYS_PAIRS:
        return (struct positions){first, -1, 2};
    case KV_REDIS_KEYS_TRIPLES:
        return (struct positions){first, -1, 3};
    case KV_REDIS_KEYS_BEFORE_LAST:
        return (struct positions){first, -2, 1};
    case KV_REDIS_KEYS_ONE_AND_STORE:
    case KV_REDIS_KEYS_ONE_AND_COUNTED:
        return (struct positions){first, first, 1};
    case KV_REDIS_KEYS_COUNTED:
    case KV_REDIS_KEYS_COUNTED_PAIRS:
    case KV_REDIS_KEYS_COUNTED_SECOND:
    case KV_REDIS_KEYS_STREAMS:
    case KV_REDIS_KEYS_NONE:
        break;
    }
    return (struct positions){0, 0, 0};
}

/* The word with the number of the keys that follow it; 0: there is none. */
static int count_position(const struct kv_redis_command *command)
{
    switch (command->keys) {
    case KV_REDIS_KEYS_COUNTED:
    case KV_REDIS_KEYS_COUNTED_PAIRS:
        return 1;
    case KV_REDIS_KEYS_COUNTED_SECOND:
    case KV_REDIS_KEYS_ONE_AND_COUNTED:
        return 2;
    default:
        return 0;
    }
}

static struct kv_redis_key_words evenly(uint32_t n, uint32_t first, uint32_t step)
{
    return (struct kv_redis_key_words){n, first, first + step, step};
}

/* Of a command whose words say how many keys they have. */
static struct kv_redis_key_words
counted_keys(const struct kv_redis_command *command, const struct kv_slice *words, uint32_t n_words)
{
    const uint32_t at = (uint32_t)count_position(command);
    const uint32_t step = command->keys == KV_REDIS_KEYS_COUNTED_PAIRS ? 2 : 1;
    int64_t n;

    if (!kv_int64_parse(words[at], &n) || n < 1 || n > (n_words - 1 - at) / step) {
        return (struct kv_redis_key_words){0};
    }
    return command->keys == KV_REDIS_KEYS_ONE_AND_COUNTED
               ? (struct kv_redis_key_words){(uint32_t)n + 1, 1, at + 1, step}
               : evenly((uint32_t)n, at + 1, step);
}

static struct kv_redis_key_words
store_keys(const struct kv_redis_command *command, const struct kv_slice *words, uint32_t n_words)
{
    struct kv_redis_key_words keys = {.n = 1, .first = 1};

    /* The options follow the words that the command must have. */
    for (uint32_t i = (uint32_t)-command->arity; i + 1 < n_words; i++) {
        kv_fiber_step();
        if (kv_redis_word_is(words[i], "store") || kv_redis_word_is(words[i], "storedist")) {
            keys.n = 2;
            keys.second = ++i;
        } else if (kv_redis_word_is(words[i], "by") || kv_redis_word_is(words[i], "get")) {
            i++;
        }
    }
    return keys;
}

struct kv_redis_key_words kv_redis_key_words(const struct kv_redis_command *command,
                                             const struct kv_slice *words,
                                             uint32_t n_words)
{
    const struct positions at = positions_of(command);
    const int last = at.last < 0 ? (int)n_words + at.last : at.last;

    if (count_position(command) > 0) {
        return counted_keys(command, words, n_words);
    }
    if (command->keys == KV_REDIS_KEYS_ONE_AND_STORE) {
        return store_keys(command, words, n_words);
    }
    if (command->keys == KV_REDIS_KEYS_STREAMS) {
        const uint32_t first = kv_redis_first_stream(words, n_words);

        return evenly(first > 0 ? (n_words - first) / 2 : 0, first, 1);
    }
    return evenly(at.step > 0 ? (uint32_t)((last - at.first) / at.step + 1) : 0,
                  (uint32_t)at.first,
                  (uint32_t)at.step);
}

#define TEXT(bit, text) text,
static const char *const flag_names[] = {KV_REDIS_FLAG_MAP(TEXT)};
static const char *const key_flag_names[] = {KV_REDIS_KEY_FLAG_MAP(TEXT)};
static const char *const category_names[] = {KV_REDIS_CATEGORY_MAP(TEXT)};
#undef TEXT

static void write_bits(uint32_t bits, const char *const *names, struct kv_redis_out *out)
{
    kv_redis_write_set(out, (size_t)__builtin_popcount(bits));
    for (; bits != 0; bits &= bits - 1) {
        kv_redis_write_text(out, names[__builtin_ctz(bits)]);
    }
}

/* Writes the answer of GETKEYS or GETKEYSANDFLAGS. */
static void write_keys(const struct kv_redis_call *call,
                       const struct kv_redis_command *command,
                       const struct kv_redis_key_words *keys)
{
    const bool has_flags = kv_redis_is(call, 1, "getkeysandflags");
    const uint32_t first_flags = has_flags ? kv_redis_key_flags(call, command, true) : 0;
    const uint32_t later_flags = has_flags ? kv_redis_key_flags(call, command, false) : 0;

    kv_redis_write_array(call->out, keys->n);
    for (uint32_t i = 0; i < keys->n; i++) {
        kv_redis_step(call);
        if (has_flags) {
            kv_redis_write_array(call->out, 2);
        }
        kv_redis_write_bulk(call->out, call->words[2 + kv_redis_key_word(keys, i)]);
        if (has_flags) {
            write_bits(i == 0 ? first_flags : later_flags, key_flag_names, call->out);
        }
    }
}

/* The row that the words after GETKEYS name, which may be that of a part. NULL: none. */
static const struct kv_redis_command *find_asked(const struct kv_redis_call *call)
{
    const struct kv_redis_command *command = kv_redis_command_find(call->words[2]);
    const struct kv_redis_command *part;

    if (!command || !kv_redis_has_parts(command) || call->n_words < 4) {
        return command;
    }
    for (size_t i = 0; (part = kv_redis_command_at(i)); i++) {
        if (kv_redis_is_part_of(part, command) &&
            kv_redis_is(call, 3, part->name + strlen(command->name) + 1)) {
            return part;
        }
    }
    return command;
}

void kv_redis_translate_command_getkeys(struct kv_redis_call *call)
{
    const struct kv_redis_command *command = find_asked(call);
    const uint32_t n = call->n_words - 2;
    struct kv_redis_key_words keys;

    if (!command) {
        kv_redis_write_error(call->out, "ERR Invalid command specified");
        return;
    }
    if (command->keys == KV_REDIS_KEYS_NONE) {
        kv_redis_write_error(call->out, "ERR The command has no key arguments");
        return;
    }
    if (command->arity >= 0 ? n != (uint32_t)command->arity : n < (uint32_t)-command->arity) {
        kv_redis_write_error(call->out, "ERR Invalid number of arguments specified for command");
        return;
    }
    keys = kv_redis_key_words(command, call->words + 2, n);
    if (keys.n == 0 && !kv_redis_has_flag(command, KV_REDIS_FLAG_NO_MANDATORY_KEYS)) {
        kv_redis_write_error(call->out, "ERR Invalid arguments specified for command");
        return;
    }
    write_keys(call, command, &keys);
}

/* ---------------------------------------------------------------- key specifications */

/* Where the search for some keys begins, and how they lie from there on. */
struct spec {
    const char *keyword; /* that precedes them; NULL: they begin at `index` */
    int index;           /* with a keyword: where the search for it begins; 0: it is not known */
    bool is_counted;     /* their number comes first */
    int last, step;      /* `last` counts from the first of them, or below 0 from the end */
    int limit;           /* they are only this part of the remaining words; 0: all */
    bool are_others;     /* they have the flags of the other keys, not those of the first one */
};

enum { SPECS_MAX = 3 };

/* Those of SORT follow from its patterns and options, which no specification can describe. */
static size_t find_store_specs(const struct kv_redis_command *command, struct spec *ret_specs)
{
    if (command->translate == kv_redis_translate_sort) {
        ret_specs[1] = (struct spec){0};
        ret_specs[2] = (struct spec){.are_others = true};
        return 3;
    }
    ret_specs[1] = (struct spec){"STORE", -command->arity, .step = 1, .are_others = true};
    ret_specs[2] = (struct spec){"STOREDIST", -command->arity, .step = 1, .are_others = true};
    return 3;
}

/* Returns their number. */
static size_t find_specs(const struct kv_redis_command *command, struct spec ret_specs[SPECS_MAX])
{
    const struct positions at = positions_of(command);
    const struct spec counted = {.index = count_position(command),
                                 .is_counted = true,
                                 .step = command->keys == KV_REDIS_KEYS_COUNTED_PAIRS ? 2 : 1,
                                 .are_others = at.first > 0};
    size_t n = 0;

    if (command->keys == KV_REDIS_KEYS_STREAMS) {
        ret_specs[0] = (struct spec){"STREAMS", -command->arity - 3, .last = -1, 1, 2};
        return 1;
    }
    if (at.last != at.first && command->other_keys != 0) {
        ret_specs[n++] = (struct spec){.index = at.first, .step = 1};
        ret_specs[n++] = (struct spec){
            .index = at.first + 1, .last = at.last < 0 ? at.last : 0, 1, .are_others = true};
    } else if (at.first > 0) {
        ret_specs[n++] = (struct spec){
            .index = at.first, .last = at.last < 0 ? at.last : at.last - at.first, at.step};
    }
    if (counted.index > 0) {
        ret_specs[n++] = counted;
    }
    return command->keys == KV_REDIS_KEYS_ONE_AND_STORE ? find_store_specs(command, ret_specs) : n;
}

/* Begins a part of a specification, with n pairs in its "spec". */
static void write_part(struct kv_redis_out *out, const char *name, const char *type, size_t n)
{
    kv_redis_write_string(out, name);
    kv_redis_write_map(out, 2);
    kv_redis_write_string(out, "type");
    kv_redis_write_string(out, type);
    kv_redis_write_string(out, "spec");
    kv_redis_write_map(out, n);
}

static void write_number(struct kv_redis_out *out, const char *name, int number)
{
    kv_redis_write_string(out, name);
    kv_redis_write_integer(out, number);
}

static void write_search(const struct spec *spec, struct kv_redis_out *out)
{
    if (spec->index == 0) {
        write_part(out, "begin_search", "unknown", 0);
        write_part(out, "find_keys", "unknown", 0);
        return;
    }
    write_part(out, "begin_search", spec->keyword ? "keyword" : "index", spec->keyword ? 2 : 1);
    if (spec->keyword) {
        kv_redis_write_string(out, "keyword");
        kv_redis_write_string(out, spec->keyword);
    }
    write_number(out, spec->keyword ? "startfrom" : "index", spec->index);
    write_part(out, "find_keys", spec->is_counted ? "keynum" : "range", 3);
    if (spec->is_counted) {
        write_number(out, "keynumidx", 0);
        write_number(out, "firstkey", 1);
        write_number(out, "keystep", spec->step);
    } else {
        write_number(out, "lastkey", spec->last);
        write_number(out, "keystep", spec->step);
        write_number(out, "limit", spec->limit);
    }
}

static void write_specs(const struct kv_redis_command *command, struct kv_redis_out *out)
{
    struct spec specs[SPECS_MAX];
    const size_t n = find_specs(command, specs);

    kv_redis_write_set(out, n);
    for (size_t i = 0; i < n; i++) {
        kv_redis_write_map(out, 3);
        kv_redis_write_string(out, "flags");
        write_bits(kv_redis_spec_flags(command, !specs[i].are_others), key_flag_names, out);
        write_search(&specs[i], out);
    }
}

/* ---------------------------------------------------------------- command, command info */

static size_t count_parts(const struct kv_redis_command *command)
{
    size_t n = 0;

    for (size_t i = 0; kv_redis_has_parts(command) && kv_redis_command_at(i); i++) {
        n += kv_redis_is_part_of(kv_redis_command_at(i), command);
    }
    return n;
}

/* All but the parts. */
static void write_row(const struct kv_redis_command *command, struct kv_redis_out *out)
{
    const struct positions keys = positions_of(command);

    kv_redis_write_array(out, 10);
    kv_redis_write_string(out, command->name);
    kv_redis_write_integer(out, command->arity);
    write_bits(command->flags, flag_names, out);
    kv_redis_write_integer(out, keys.first);
    kv_redis_write_integer(out, keys.last);
    kv_redis_write_integer(out, keys.step);
    write_bits(kv_redis_categories_of(command), category_names, out);
    kv_redis_write_set(out, 0); /* tips for clients of a cluster */
    write_specs(command, out);
}

static void write_command(const struct kv_redis_command *command, struct kv_redis_out *out)
{
    write_row(command, out);
    kv_redis_write_array(out, count_parts(command));
    for (size_t i = 0; kv_redis_has_parts(command) && kv_redis_command_at(i); i++) {
        if (kv_redis_is_part_of(kv_redis_command_at(i), command)) {
            write_row(kv_redis_command_at(i), out);
            kv_redis_write_array(out, 0);
        }
    }
}

static size_t count_commands(void)
{
    size_t n = 0;

    for (size_t i = 0; kv_redis_command_at(i); i++) {
        n += !is_part(kv_redis_command_at(i));
    }
    return n;
}

void kv_redis_translate_command_count(struct kv_redis_call *call)
{
    kv_redis_write_integer(call->out, (int64_t)count_commands());
}

/* Also "command" alone: all. */
void kv_redis_translate_command_info(struct kv_redis_call *call)
{
    struct help help;

    if (call->n_words <= 2) {
        kv_redis_write_array(call->out, count_commands());
        for (size_t i = 0; kv_redis_command_at(i); i++) {
            if (!is_part(kv_redis_command_at(i))) {
                write_command(kv_redis_command_at(i), call->out);
            }
        }
        return;
    }
    if (!kv_redis_check_names(call, 2)) {
        return;
    }
    kv_redis_write_array(call->out, call->n_words - 2);
    for (uint32_t i = 2; i < call->n_words; i++) {
        const struct kv_redis_command *command = find_listed(call->words[i], &help);

        if (command) {
            write_command(command, call->out);
        } else {
            kv_redis_write_nil_array(call->out);
        }
    }
}

/* ---------------------------------------------------------------- command docs, command list */

static void write_docs(const struct kv_redis_command *command, struct kv_redis_out *out)
{
    const size_t parts = count_parts(command);

    kv_redis_write_string(out, command->name);
    kv_redis_write_map(out, parts > 0 ? 3 : 2);
    kv_redis_write_string(out, "summary");
    kv_redis_write_string(out, "As in redis.");
    kv_redis_write_string(out, "group");
    kv_redis_write_string(out, command->group);
    if (parts == 0) {
        return;
    }
    kv_redis_write_string(out, "subcommands");
    kv_redis_write_map(out, parts);
    for (size_t i = 0; kv_redis_command_at(i); i++) {
        const struct kv_redis_command *part = kv_redis_command_at(i);

        if (kv_redis_is_part_of(part, command)) {
            kv_redis_write_string(out, part->name);
            kv_redis_write_map(out, 2);
            kv_redis_write_string(out, "summary");
            kv_redis_write_string(out, "As in redis.");
            kv_redis_write_string(out, "group");
            kv_redis_write_string(out, part->group);
        }
    }
}

void kv_redis_translate_command_docs(struct kv_redis_call *call)
{
    size_t n = call->n_words == 2 ? count_commands() : 0;
    struct help help;

    if (!kv_redis_check_names(call, 2)) {
        return;
    }
    for (uint32_t i = 2; i < call->n_words; i++) {
        n += find_listed(call->words[i], &help) != NULL;
    }
    kv_redis_write_map(call->out, n);
    for (size_t i = 0; call->n_words == 2 && kv_redis_command_at(i); i++) {
        if (!is_part(kv_redis_command_at(i))) {
            write_docs(kv_redis_command_at(i), call->out);
        }
    }
    for (uint32_t i = 2; i < call->n_words; i++) {
        const struct kv_redis_command *command = find_listed(call->words[i], &help);

        if (command) {
            write_docs(command, call->out);
        }
    }
}

static bool passes_filter(const struct kv_redis_call *call, const struct kv_redis_command *command)
{
    if (call->n_words == 2) {
        return true;
    }
    if (kv_redis_is(call, 3, "pattern")) {
        return kv_redis_glob(call->words[4], kv_slice_str(command->name));
    }
    if (kv_redis_is(call, 3, "module")) {
        return kv_slice_equal(call->words[4], kv_slice_str(KV_REDIS_JSON_MODULE)) &&
               strcmp(command->group, "json") == 0;
    }
    return kv_redis_categories_of(command) & kv_redis_category_find(call->words[4]);
}

/* Returns how many names pass the filter. Writes them unless `out` is NULL. */
static size_t list_names(const struct kv_redis_call *call, struct kv_redis_out *out)
{
    struct help help;
    size_t n = 0;

    for (size_t i = 0; kv_redis_command_at(i); i++) {
        for (const struct kv_redis_command *row = kv_redis_command_at(i); row;
             row = kv_redis_has_parts(row) ? help_of(row, &help) : NULL) {
            const bool passes = passes_filter(call, row);

            n += passes;
            if (passes && out) {
                kv_redis_write_string(out, row->name);
            }
        }
    }
    return n;
}

/* [FILTERBY PATTERN pattern | ACLCAT category | MODULE name] */
void kv_redis_translate_command_list(struct kv_redis_call *call)
{
    const bool has_filter = call->n_words == 5 && kv_redis_is(call, 2, "filterby") &&
                            (kv_redis_is(call, 3, "pattern") || kv_redis_is(call, 3, "aclcat") ||
                             kv_redis_is(call, 3, "module"));

    if (call->n_words != 2 && !has_filter) {
        kv_redis_syntax_error(call);
        return;
    }
    if (has_filter && !kv_redis_check_pattern(call, call->words[4])) {
        return;
    }
    kv_redis_write_array(call->out, list_names(call, NULL));
    (void)list_names(call, call->out);
}

/* ---------------------------------------------------------------- help */

/* CLIENT HELP and its like: the parts of the command. */
void kv_redis_write_help(const struct kv_redis_command *command, struct kv_redis_out *out)
{
    const size_t size = strlen(command->name) + 1;
    char title[96];

    (void)snprintf(
        title, sizeof title, "%s <subcommand> [<arg> ...]. The subcommands are:", command->name);
    kv_redis_write_array(out, count_parts(command) + 1);
    for (size_t i = 0; i + 1 < size; i++) {
        title[i] = (char)toupper((unsigned char)title[i]);
    }
    kv_redis_write_text(out, title);
    for (size_t i = 0; kv_redis_command_at(i); i++) {
        if (kv_redis_is_part_of(kv_redis_command_at(i), command)) {
            kv_redis_write_text(out, kv_redis_command_at(i)->name + size);
        }
    }
}
