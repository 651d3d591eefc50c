/* The command line: options and commands by their tables. */
#include "client/kvctl/cli/foreign.h"
#include "common/limits.h"
#include "common/text/spelling.h"
#include "common/text/text.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { NAME_BYTES_MAX = 64 };

const struct kvctl_command *kvctl_command_at(size_t i)
{
    for (size_t g = 0; g < kvctl_n_groups; g++) {
        if (i < kvctl_groups[g]->n_commands) {
            return &kvctl_groups[g]->commands[i];
        }
        i -= kvctl_groups[g]->n_commands;
    }
    return NULL;
}

size_t kvctl_n_commands(void)
{
    size_t n = 0;

    for (size_t g = 0; g < kvctl_n_groups; g++) {
        n += kvctl_groups[g]->n_commands;
    }
    return n;
}

/* ---------------------------------------------------------------- parsing */

struct parser {
    struct kvctl_args args;
    const char *const *argv;
    int argc;
    int next;
    bool prefix_is_flag; /* --prefix takes no value: it marks an argument, as in etcdctl */
    bool prefix_is_odd;  /* the word after a --prefix is missing, or begins with a dash */
    struct kv_error *error;
};

static int wrong(struct parser *parser, const char *what, const char *value)
{
    kv_error_set(parser->error, KV_INVALID, "%s \"%.100s\"; see kvctl help", what, value);
    return KVCTL_USAGE;
}

/* After a command's name it may have been meant as a key or value. */
static int unknown_option(struct parser *parser, const char *text, const char *nearest)
{
    bool may_be_key = parser->args.n_arguments > 0;
    const char *hint = may_be_key && text[1] != '-' ? NULL : kvctl_option_hint(text);

    /* Without the text: --password=SECRET. */
    if (strncmp(text, "--pass", 6) == 0 || strncmp(text, "--new-pass", 10) == 0) {
        kv_error_set(
            parser->error,
            KV_INVALID,
            "a password is never an argument: the terminal asks for it, or --password-file "
            "FILE and --new-password-file FILE read it");
        return KVCTL_USAGE;
    }
    if (hint) {
        kv_error_set(parser->error, KV_INVALID, "unknown option \"%.100s\": %s", text, hint);
        return KVCTL_USAGE;
    }
    if (nearest) {
        kv_error_set(parser->error,
                     KV_INVALID,
                     "unknown option \"%.100s\", did you mean --%s?",
                     text,
                     nearest);
        return KVCTL_USAGE;
    }
    kv_error_set(parser->error,
                 KV_INVALID,
                 "unknown option \"%.100s\"; see kvctl help%s",
                 text,
                 may_be_key ? ". Write -- before a key or value that begins with a dash: kvctl put "
                              "KEY -- -VALUE"
                            : "");
    return KVCTL_USAGE;
}

static bool is_called(const struct kvctl_option *option, const char *name, size_t size)
{
    const char *alias = option->alias ? option->alias : "";

    if (strlen(option->name) == size && memcmp(option->name, name, size) == 0) {
        return true;
    }
    while (*alias) {
        size_t length = strcspn(alias, " ");

        if (length == size && memcmp(alias, name, size) == 0) {
            return true;
        }
        alias += length + (alias[length] == ' ');
    }
    return false;
}

/* Some names mean one thing to some commands and another to others (--rev): the command that was
 * named before decides. */
static const struct kvctl_option *
find_option(const struct kvctl_command *command, const char *name, size_t size)
{
    const struct kvctl_option *found = NULL;
    const struct kvctl_option *own = NULL;

    for (size_t i = 0; i < kvctl_n_options; i++) {
        const struct kvctl_option *option = &kvctl_options[i];

        if (is_called(option, name, size)) {
            bool named = strlen(option->name) == size && memcmp(option->name, name, size) == 0;

            if (command && kvctl_has_option(command, i) && (!own || named)) {
                own = option;
            }
            found = found ? found : option;
        }
    }
    return own ? own : found;
}

static const struct kvctl_option *find_letter(char letter)
{
    /* The letter of etcdctl. */
    if (letter == 'w') {
        return &kvctl_options[KVCTL_OUTPUT];
    }
    for (size_t i = 0; i < kvctl_n_options; i++) {
        if (letter && kvctl_options[i].letter == letter) {
            return &kvctl_options[i];
        }
    }
    return NULL;
}

const struct kvctl_option *kvctl_word_option(const struct kvctl_command *command, const char *word)
{
    if (word[0] != '-' || word[1] == '\0' || word[1] == '.' || (word[1] >= '0' && word[1] <= '9')) {
        return NULL;
    }
    if (word[1] == '-') {
        return find_option(command, word + 2, strcspn(word + 2, "="));
    }
    return word[2] == '\0' ? find_letter(word[1]) : NULL;
}

static int wrong_value(struct parser *parser, const struct kvctl_option *option, const char *value)
{
    static const char *const forms[] = {
        [KVCTL_NUMBER] = "a whole number, 0 or more",
        [KVCTL_INTEGER] = "a whole number",
        [KVCTL_DURATION] = "a time such as " KV_TIME_FORMS ", at most 3650d",
        [KVCTL_LIFETIME] = "a time such as " KV_TIME_FORMS ", above zero and below 2^63 ms",
        [KVCTL_PAST] = "a revision, a time ago such as 10m, or a date such as 2026-12-24T17:15:00Z",
        [KVCTL_FORMAT] = "text, json, value or table",
        [KVCTL_SIZE] = "a size such as " KV_SIZE_FORMS ", or a number of bytes",
        [KVCTL_NAMES] = "names with commas between them",
    };

    kv_error_set(parser->error,
                 KV_INVALID,
                 "--%s must be %s, not \"%.100s\"",
                 option->name,
                 forms[option->type],
                 value);
    return KVCTL_USAGE;
}

static bool parse_size(const char *text, int64_t *ret_bytes)
{
    uint64_t bytes;

    if (kvctl_parse_number(text, 0, INT64_MAX, ret_bytes)) {
        return true;
    }
    if (kv_parse_size(text, &bytes) != 0 || bytes > INT64_MAX) {
        return false;
    }
    *ret_bytes = (int64_t)bytes;
    return true;
}

static int take_names(struct parser *parser, const struct kvctl_option *option, const char *value)
{
    struct kvctl_args *args = &parser->args;
    const size_t n_before = args->n_names;
    struct kv_slice item = kv_slice_str(value);

    args->names = args->names ? args->names : calloc(KVCTL_NAMES_MAX, sizeof *args->names);
    if (!args->names) {
        kv_error_set(parser->error, KV_NO_MEMORY, "out of memory");
        return KVCTL_LOCAL;
    }
    for (const char *rest = value;
         option->type == KVCTL_STRINGS ? args->n_names == n_before : kv_next_item(&rest, &item);) {
        if (args->n_names == KVCTL_NAMES_MAX) {
            return wrong(parser, "too many names for the option", option->name);
        }
        args->names[args->n_names++] =
            (struct kvctl_name){option->id, kv_bytes_of(item.data, item.size)};
    }
    return args->n_names > n_before ? KVCTL_OK : wrong_value(parser, option, value);
}

static bool parse_format(const char *text, struct kvctl_args *args)
{
    static const struct {
        const char *name;
        enum kvctl_format format;
        bool table;
    } formats[] = {
        {"text", KVCTL_TEXT, false},
        {"json", KVCTL_JSON, false},
        {"value", KVCTL_VALUE, false},
        {"table", KVCTL_TEXT, true},
        {"simple", KVCTL_TEXT, false}, /* of etcdctl */
    };

    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++) {
        if (strcasecmp(text, formats[i].name) == 0) {
            args->format = formats[i].format;
            args->table = formats[i].table;
            return true;
        }
    }
    return false;
}

static int take_value(struct parser *parser, const struct kvctl_option *option, const char *value)
{
    int64_t number = 0;
    bool valid = true;

    switch (option->type) {
    case KVCTL_NUMBER:
        valid = kvctl_parse_number(value, 0, INT64_MAX, &number);
        break;
    case KVCTL_INTEGER:
        valid = kvctl_parse_number(value, INT64_MIN, INT64_MAX, &number);
        break;
    case KVCTL_DURATION:
        valid = kvctl_parse_duration_ms(value, &number);
        break;
    case KVCTL_LIFETIME:
        valid = kvctl_parse_ttl_ms(value, &number);
        break;
    case KVCTL_PAST:
        valid = kvctl_parse_past(value, &number);
        break;
    case KVCTL_SIZE:
        valid = parse_size(value, &number);
        break;
    case KVCTL_NAMES:
    case KVCTL_STRINGS:
        return take_names(parser, option, value);
    case KVCTL_FORMAT:
        valid = parse_format(value, &parser->args);
        break;
    default:
        break;
    }
    if (!valid) {
        return wrong_value(parser, option, value);
    }
    if (option->id == KVCTL_PREFIX) {
        if (parser->args.n_prefixes == KVCTL_PREFIXES_MAX) {
            kv_error_set(parser->error,
                         KV_INVALID,
                         "--prefix can be given %d times, not more",
                         (int)KVCTL_PREFIXES_MAX);
            return KVCTL_USAGE;
        }
        parser->args.prefixes[parser->args.n_prefixes++] = value;
    }
    parser->args.strings[option->id] = value;
    parser->args.numbers[option->id] = number;
    return KVCTL_OK;
}

/* Sets the name, of one word or two, that it has looked for last. */
static const struct kvctl_command *find_words(const char *const *words,
                                              size_t n_words,
                                              char ret_name[2 * NAME_BYTES_MAX],
                                              size_t *ret_used)
{
    const struct kvctl_command *command = NULL;

    *ret_used = n_words > 0;
    if (n_words > 0) {
        snprintf(ret_name, (size_t)2 * NAME_BYTES_MAX, "%.60s", words[0]);
        command = kvctl_find_command(ret_name);
    }
    if (!command && n_words > 1) {
        *ret_used = 2;
        snprintf(ret_name, (size_t)2 * NAME_BYTES_MAX, "%.60s %.60s", words[0], words[1]);
        command = kvctl_find_command(ret_name);
    }
    return command;
}

const struct kvctl_command *
kvctl_words_command(const char *const *words, size_t n_words, size_t *ret_used)
{
    char name[2 * NAME_BYTES_MAX];

    return find_words(words, n_words, name, ret_used);
}

/* Guesses the command of a line whose options come first; NULL: no later word names one. */
static const struct kvctl_command *command_ahead(const struct parser *parser)
{
    const struct kvctl_command *command = NULL;
    size_t used;

    for (int i = parser->next; i < parser->argc && !command; i++) {
        command = kvctl_words_command(parser->argv + i, (size_t)(parser->argc - i), &used);
    }
    return command;
}

/* --name, --name=value, --name value, -l value. */
static int take_option(struct parser *parser, const char *text)
{
    size_t used;
    const struct kvctl_command *command =
        kvctl_words_command(parser->args.arguments, parser->args.n_arguments, &used);
    const char *equals = strchr(text, '=');
    const struct kvctl_option *option;
    const char *value = NULL;

    if (text[1] == '-') {
        size_t size = equals ? (size_t)(equals - text) - 2 : strlen(text) - 2;
        char name[NAME_BYTES_MAX + 1];

        option = find_option(command, text + 2, size);
        if (!option) {
            snprintf(name, sizeof name, "%.*s", size > 60 ? 60 : (int)size, text + 2);
            command = command ? command : command_ahead(parser);
            return unknown_option(parser, text, kvctl_suggest_option(command, name));
        }
        value = equals ? equals + 1 : NULL;
    } else {
        option = text[2] == '\0' ? find_letter(text[1]) : NULL;
        if (!option) {
            return unknown_option(parser, text, NULL);
        }
    }
    parser->args.set[option->id] = true;
    if (option->id == KVCTL_LINES) {
        parser->args.format = KVCTL_JSON;
    }
    if (option->id == KVCTL_IS_PREFIX && value) {
        parser->args.arguments[parser->args.n_arguments++] = value;
        return KVCTL_OK;
    }
    if (option->id == KVCTL_PREFIX && !value) {
        if (parser->prefix_is_flag) {
            return KVCTL_OK;
        }
        parser->prefix_is_odd |=
            parser->next == parser->argc || parser->argv[parser->next][0] == '-';
    }
    if (option->type == KVCTL_FLAG) {
        return value ? wrong(parser, "this option takes no value:", text) : KVCTL_OK;
    }
    if (!value) {
        if (parser->next == parser->argc) {
            return wrong(parser, "a value is missing after", text);
        }
        value = parser->argv[parser->next++];
    }
    return take_value(parser, option, value);
}

const struct kvctl_command *kvctl_find_command(const char *name)
{
    const struct kvctl_command *command;
    const struct kvctl_alias *alias = kvctl_find_alias(name);

    name = alias ? alias->command : name;
    /* Scripts for redis-cli are in capitals. */
    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        if (strcasecmp(command->name, name) == 0) {
            return command;
        }
    }
    return NULL;
}

/* One word or two; takes them off the arguments. */
static int take_command(struct parser *parser)
{
    struct kvctl_args *args = &parser->args;
    const struct kvctl_alias *alias;
    char name[2 * NAME_BYTES_MAX];
    size_t words;

    if (args->n_arguments == 0 && args->set[KVCTL_VERSION]) {
        args->command = kvctl_find_command("version");
        return KVCTL_OK;
    }
    if (args->n_arguments == 0) {
        if (args->set[KVCTL_HELP]) {
            return KVCTL_OK;
        }
        kv_error_set(parser->error, KV_INVALID, "no command given; see kvctl help");
        return KVCTL_USAGE;
    }
    args->command = find_words(args->arguments, args->n_arguments, name, &words);
    if (!args->command && args->n_arguments > 1 && strcmp(parser->argv[1], "-h") == 0 &&
        kvctl_words_command(args->arguments + 1, args->n_arguments - 1, &words)) {
        kv_error_set(parser->error, KV_INVALID, "-h is the help: write --endpoints HOST:PORT");
        return KVCTL_USAGE;
    }
    if (!args->command) {
        kvctl_unknown_command(args->arguments, args->n_arguments, parser->error);
        return KVCTL_USAGE;
    }
    args->n_arguments -= words;
    /* With the NULL behind them: they may be another program's. */
    memmove(args->arguments, args->arguments + words, (args->n_arguments + 1) * sizeof(char *));
    alias = kvctl_find_alias(name);
    for (size_t i = 0; alias && i < kvctl_n_options; i++) {
        args->set[i] |= kvctl_options_have(alias->flags, i);
    }
    kvctl_take_keywords(args, name);
    return KVCTL_OK;
}

/* Says whether --prefix selects the keys of the command, instead of further arguments. */
static bool selects_by_prefix(const struct kvctl_command *command)
{
    return command && kvctl_has_option(command, KVCTL_PREFIX) &&
           (kvctl_arity_of(command).min == 0 || kvctl_has_option(command, KVCTL_FROM));
}

/* Makes the one further argument the value of a --prefix that had none. */
static int take_marked_prefix(struct parser *parser)
{
    struct kvctl_args *args = &parser->args;
    const char *prefix;

    if (!selects_by_prefix(args->command) || args->n_prefixes > 0 ||
        args->n_arguments != kvctl_arity_of(args->command).min + 1) {
        return KVCTL_USAGE;
    }
    prefix = args->arguments[--args->n_arguments];
    args->arguments[args->n_arguments] = NULL;
    return take_value(parser, &kvctl_options[KVCTL_PREFIX], prefix);
}

/* `get` of several keys is mget, and `get` of a range is range. */
static int resolve_get(struct parser *parser)
{
    struct kvctl_args *args = &parser->args;
    const bool *set = args->set;
    const bool ranged = set[KVCTL_PREFIX] || set[KVCTL_FROM] || set[KVCTL_TO] || set[KVCTL_ALL];

    if (ranged == (args->n_arguments > 0)) {
        kv_error_set(parser->error, KV_INVALID, "usage: kvctl get %s", args->command->arguments);
        return KVCTL_USAGE;
    }
    if (ranged) {
        args->command = kvctl_find_command("range");
    } else if (set[KVCTL_LIMIT] || set[KVCTL_KEYS_ONLY] || set[KVCTL_COUNT_ONLY] ||
               set[KVCTL_DESC]) {
        kv_error_set(parser->error,
                     KV_INVALID,
                     "get: --limit, --keys-only, --count-only and --desc need --prefix, --from or "
                     "--all");
        return KVCTL_USAGE;
    } else if (args->n_arguments > 1) {
        args->command = kvctl_find_command("mget");
    }
    return KVCTL_OK;
}

static int refuse_option(struct parser *parser, const struct kvctl_option *option)
{
    const char *command = parser->args.command->name;
    const char *meant = kvctl_option_synonym(parser->args.command, option->name);

    if (meant) {
        kv_error_set(parser->error,
                     KV_INVALID,
                     "%s has no option --%s, did you mean --%s?",
                     command,
                     option->name,
                     meant);
    } else {
        kv_error_set(parser->error,
                     KV_INVALID,
                     "%s has no option --%s; see kvctl help %s (write -- before a key or value "
                     "that begins with a dash)",
                     command,
                     option->name,
                     command);
    }
    return KVCTL_USAGE;
}

static int check(struct parser *parser)
{
    const struct kvctl_args *args = &parser->args;
    const struct kvctl_command *command = args->command;

    if (!command || args->set[KVCTL_HELP]) {
        return KVCTL_OK;
    }
    for (size_t i = 0; i < kvctl_n_options; i++) {
        const struct kvctl_option *option = &kvctl_options[i];

        if (args->set[i] && !kvctl_is_global_option(i) && !kvctl_has_option(command, i)) {
            return refuse_option(parser, option);
        }
    }
    if (args->numbers[KVCTL_TIMEOUT] > KV_DEADLINE_MAX_MS && !command->waits && !command->lasts) {
        kv_error_set(parser->error,
                     KV_INVALID,
                     "--timeout must be at most %um, not \"%.100s\"",
                     (unsigned)KV_DEADLINE_MAX_MS / 60000,
                     args->strings[KVCTL_TIMEOUT]);
        return KVCTL_USAGE;
    }
    if (args->n_arguments < kvctl_arity_of(command).min ||
        args->n_arguments > kvctl_arity_of(command).max) {
        kv_error_set(parser->error,
                     KV_INVALID,
                     "usage: kvctl %s%s%s (%zu argument%s given)",
                     command->name,
                     command->arguments[0] ? " " : "",
                     command->arguments,
                     args->n_arguments,
                     args->n_arguments == 1 ? "" : "s");
        return KVCTL_USAGE;
    }
    if (args->set[KVCTL_IS_PREFIX] && args->n_arguments == 0) {
        return wrong(parser, "a value is missing after", "--prefix");
    }
    return strcmp(command->name, "get") == 0 ? resolve_get(parser) : KVCTL_OK;
}

/* Editors and web pages make one long dash of two: the option that was meant. */
static const struct kvctl_option *find_dashed(const char *text)
{
    static const char *const dashes[] = {"\xe2\x80\x93", "\xe2\x80\x94"};

    for (size_t i = 0; i < sizeof dashes / sizeof dashes[0]; i++) {
        size_t size = strlen(dashes[i]);

        if (strncmp(text, dashes[i], size) == 0) {
            return find_option(NULL, text + size, strcspn(text + size, "="));
        }
    }
    return NULL;
}

static int refuse_dash(struct parser *parser, const char *text, const struct kvctl_option *option)
{
    kv_error_set(
        parser->error,
        KV_INVALID,
        "\"%.100s\" begins with a long dash: write --%s (or -- before it, if it is a key or "
        "value)",
        text,
        option->name);
    return KVCTL_USAGE;
}

/* What is wrong may be what nobody sees. */
static void tell_hidden(struct parser *parser)
{
    const struct kv_error wrong = *parser->error;
    size_t line;

    for (int i = 1; i < parser->argc; i++) {
        const char *hidden = kv_text_hidden(kv_slice_str(parser->argv[i]), 1, &line);

        if (hidden) {
            kv_error_set(parser->error,
                         wrong.status,
                         "%.300s (there is %s in \"%.60s\")",
                         wrong.message,
                         hidden,
                         parser->argv[i]);
            return;
        }
    }
}

/* The caller frees parser->args, also after a failure. */
static int parse(struct parser *parser)
{
    struct kvctl_args *args = &parser->args;
    bool options_end = false;
    int result = KVCTL_OK;

    args->arguments = calloc((size_t)parser->argc + 1, sizeof(char *));
    if (!args->arguments) {
        kv_error_set(parser->error, KV_NO_MEMORY, "out of memory");
        return KVCTL_LOCAL;
    }
    while (parser->next < parser->argc && result == KVCTL_OK) {
        const char *text = parser->argv[parser->next++];
        const struct kvctl_option *dashed = options_end ? NULL : find_dashed(text);

        /* A lone dash is standard input, -1, -.5 and -inf are numbers. */
        if (dashed) {
            result = refuse_dash(parser, text, dashed);
        } else if (options_end || text[0] != '-' || text[1] == '\0' ||
                   (text[1] >= '0' && text[1] <= '9') || text[1] == '.' ||
                   strcmp(text, "-inf") == 0) {
            args->arguments[args->n_arguments++] = text;
        } else if (strcmp(text, "--") == 0) {
            options_end = true;
            args->after_dashes = parser->next < parser->argc ? parser->argv[parser->next] : NULL;
        } else {
            result = take_option(parser, text);
        }
    }
    result = result ? result : take_command(parser);
    if (result == KVCTL_OK && parser->prefix_is_flag) {
        result = take_marked_prefix(parser);
    }
    return result ? result : check(parser);
}

/* Says whether `del user/ --prefix` or `get --prefix --keys-only user/` may be meant. A line that
 * is right with the next word as the prefix keeps that meaning. */
static bool may_mark_prefix(const struct parser *parser, int result)
{
    const struct kvctl_args *args = &parser->args;

    return parser->prefix_is_odd &&
           (result == KVCTL_USAGE || (selects_by_prefix(args->command) &&
                                      args->n_arguments > kvctl_arity_of(args->command).min));
}

int kvctl_args_parse(int argc,
                     const char *const *argv,
                     struct kvctl_args *ret_args,
                     struct kv_error *ret_error)
{
    struct parser parser = {.argv = argv, .argc = argc, .next = 1, .error = ret_error};
    int result = parse(&parser);

    if (may_mark_prefix(&parser, result)) {
        struct kv_error error = {.status = 0};
        struct parser second = {
            .argv = argv, .argc = argc, .next = 1, .prefix_is_flag = true, .error = &error};

        if (parse(&second) == KVCTL_OK) {
            kvctl_args_free(&parser.args);
            *ret_args = second.args;
            return KVCTL_OK;
        }
        kvctl_args_free(&second.args);
        if (result != KVCTL_OK && error.status != 0) {
            *ret_error = error;
        }
    }
    if (result != KVCTL_OK) {
        tell_hidden(&parser);
        kvctl_args_free(&parser.args);
        return result;
    }
    *ret_args = parser.args;
    return KVCTL_OK;
}

void kvctl_args_free(struct kvctl_args *args)
{
    free(args->arguments);
    args->arguments = NULL;
    free(args->names);
    args->names = NULL;
}
