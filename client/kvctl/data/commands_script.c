/* kvctl's commands on scripts and libraries of functions. */
#include "client/kvctl/data/data.h"
#include "common/text/text.h"

#include <string.h>

/* Reads the i-th word as kvctl_value() does. Lua takes neither a byte-order mark nor UTF-16. */
static int read_source(struct kvctl_call *call, size_t i, ProtobufCBinaryData *ret_text)
{
    struct kv_error error;
    struct kv_buf scratch;
    struct kv_slice text;
    int code = kvctl_value(call, i, ret_text);

    if (code != KVCTL_OK) {
        return code;
    }
    kv_buf_init(&scratch, 2 * KV_VALUE_BYTES_MAX);
    text = kv_slice_of(ret_text->data, ret_text->len);
    if (kv_text_decode(text, call->args->arguments[i], KV_TEXT_COPIED, &scratch, &text, &error) <
        0) {
        code = kvctl_usage(call->kvctl, "%s", error.message);
    } else if (text.size > 0 && text.data != ret_text->data) {
        ret_text->data = memcpy(kvctl_alloc(call, text.size), text.data, text.size);
    }
    ret_text->len = text.size;
    kv_buf_deinit(&scratch);
    return code;
}

/* ---------------------------------------------------------------- running */

/* SOURCE [NUMKEYS [KEY...] [ARGUMENT...]] */
static int fill_script(struct kvctl_call *call, Kv__Script__SourceCase source)
{
    const struct kvctl_args *args = call->args;
    Kv__Script *command = kvctl_begin(call,
                                      args->set[KVCTL_READ_ONLY] ? KV__REQUEST__COMMAND_SCRIPT_READ
                                                                 : KV__REQUEST__COMMAND_SCRIPT);
    int64_t n_keys = 0;
    int code = KVCTL_OK;

    if (args->n_arguments > 1 &&
        !kvctl_parse_number(args->arguments[1], 0, (int64_t)args->n_arguments - 2, &n_keys)) {
        return kvctl_usage(call->kvctl,
                           "%s: NUMKEYS says how many of the %zu words after it are keys, not "
                           "\"%.100s\"",
                           args->command->name,
                           args->n_arguments - 2,
                           args->arguments[1]);
    }
    command->source_case = source;
    /* The three sources share their place. */
    command->text = kvctl_word(call, 0);
    if (source == KV__SCRIPT__SOURCE_TEXT) {
        code = read_source(call, 0, &command->text);
    }
    if (code != KVCTL_OK || args->n_arguments == 1) {
        return code;
    }
    command->keys = kvctl_words(call, 2, &command->n_keys);
    command->n_keys = (size_t)n_keys;
    return kvctl_values(call, 2 + command->n_keys, &command->arguments, &command->n_arguments);
}

static int fill_eval(struct kvctl_call *call)
{
    return fill_script(call, KV__SCRIPT__SOURCE_TEXT);
}

static int fill_evalsha(struct kvctl_call *call)
{
    return fill_script(call, KV__SCRIPT__SOURCE_SHA1);
}

static int fill_fcall(struct kvctl_call *call)
{
    return fill_script(call, KV__SCRIPT__SOURCE_FUNCTION);
}

static bool is_collection(const Kv__ScriptValue *value)
{
    return value->kind >= KV__SCRIPT_KIND__SCRIPT_ARRAY &&
           value->kind <= KV__SCRIPT_KIND__SCRIPT_MAP;
}

static void write_text(struct kvctl_out *out, const Kv__ScriptValue *value)
{
    const char *name = value->kind == KV__SCRIPT_KIND__SCRIPT_STATUS  ? "ok"
                       : value->kind == KV__SCRIPT_KIND__SCRIPT_ERROR ? "err"
                                                                      : NULL;

    if (!name && kvctl_is_text(kv_bytes_of_proto(value->text))) {
        kvctl_out_text(out, NULL, kv_bytes_of_proto(value->text));
        return;
    }
    kvctl_out_begin(out, NULL);
    kvctl_out_bytes(out, name ? name : "value", kv_bytes_of_proto(value->text));
    kvctl_out_end(out);
}

/* Outside of JSON the value gets no separator and no line end. */
static void print_scalar(struct kvctl_call *call, const Kv__ScriptValue *value)
{
    struct kvctl_out alone = kvctl_out_to(call->out.file, call->out.format);
    const bool json = call->out.format == KVCTL_JSON;
    struct kvctl_out *out = json ? &call->out : &alone;
    const char *name = json ? NULL : "value";

    switch (value->kind) {
    case KV__SCRIPT_KIND__SCRIPT_NIL:
        kvctl_out_nil(out, name);
        break;
    case KV__SCRIPT_KIND__SCRIPT_INTEGER:
        kvctl_out_i64(out, name, value->integer);
        break;
    case KV__SCRIPT_KIND__SCRIPT_BOOLEAN:
        if (json) {
            kvctl_out_bool(out, name, value->integer != 0);
        } else {
            kvctl_out_string(out, name, value->integer ? "true" : "false");
        }
        break;
    case KV__SCRIPT_KIND__SCRIPT_DOUBLE:
        kvctl_out_score(out, name, value->number);
        break;
    default:
        if (json) {
            write_text(out, value);
            break;
        }
        fputs(value->kind == KV__SCRIPT_KIND__SCRIPT_ERROR ? "(error) " : "", out->file);
        kvctl_out_bytes(out, name, kv_bytes_of_proto(value->text));
    }
}

/* An array, set or map that is being printed. */
struct level {
    uint64_t n, n_printed; /* a map's keys and values count separately */
    bool is_map;
};

/* JSON: a map is an array of pairs. Text: each element or pair of the outermost value has a line,
 * and what it contains has columns. */
static void begin_element(struct kvctl_call *call, struct level *level, size_t depth)
{
    const bool begins_pair = level->is_map && level->n_printed % 2 == 0;
    const bool is_first = level->n_printed++ == 0;
    struct kvctl_out *out = &call->out;

    if (out->format == KVCTL_JSON && begins_pair) {
        if (!is_first) {
            kvctl_out_end_list(out);
        }
        kvctl_out_begin_list(out, NULL);
    } else if (out->format != KVCTL_JSON && !is_first) {
        const bool begins_line = depth == 1 && (begins_pair || !level->is_map);

        /* A table has only the columns of its titles. */
        fputs(begins_line ? "\n" : call->kvctl->in_table ? " " : "\t", out->file);
    }
}

static void print_tree(struct kvctl_call *call, const Kv__ScriptResult *result)
{
    struct level *levels = kvctl_alloc(call, result->n_values * sizeof *levels);
    struct kvctl_out *out = &call->out;
    size_t depth = 0;

    for (size_t i = 0; i < result->n_values; i++) {
        const Kv__ScriptValue *value = result->values[i];
        const bool is_map = value->kind == KV__SCRIPT_KIND__SCRIPT_MAP;

        if (depth > 0) {
            begin_element(call, &levels[depth - 1], depth);
        }
        if (is_collection(value)) {
            kvctl_out_begin_list(out, NULL);
            levels[depth++] = (struct level){(uint64_t)value->integer << is_map, 0, is_map};
        } else {
            print_scalar(call, value);
        }
        for (; depth > 0 && levels[depth - 1].n_printed == levels[depth - 1].n; depth--) {
            if (out->format == KVCTL_JSON && levels[depth - 1].is_map && levels[depth - 1].n > 0) {
                kvctl_out_end_list(out);
            }
            kvctl_out_end_list(out);
        }
    }
}

static int print_result(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ScriptResult *result = reply->script;
    const Kv__ScriptValue *first = result->n_values > 0 ? result->values[0] : NULL;
    FILE *out = call->out.file;
    FILE *err = call->kvctl->err;

    if (!first) {
        fputs("kvctl: the reply of the server has no value\n", err);
        return KVCTL_REFUSED;
    }
    if (call->args->format == KVCTL_JSON) {
        kvctl_out_name(kvctl_show_begin(call), "result");
        print_tree(call, result);
        kvctl_show_end(call, reply);
    } else if (first->kind != KV__SCRIPT_KIND__SCRIPT_ERROR) {
        print_tree(call, result);
        if (is_collection(first) ? first->integer > 0 : call->args->format == KVCTL_TEXT) {
            fputc('\n', out);
        }
    }
    if (first->kind == KV__SCRIPT_KIND__SCRIPT_ERROR) {
        fputs("kvctl: the script has failed: ", err);
        kvctl_print_escaped(err, kv_bytes_of_proto(first->text));
        fputc('\n', err);
        return KVCTL_REFUSED;
    }
    return first->kind == KV__SCRIPT_KIND__SCRIPT_NIL ? KVCTL_NOT_MET : KVCTL_OK;
}

/* ---------------------------------------------------------------- stored scripts */

static int fill_script_load(struct kvctl_call *call)
{
    return read_source(call, 0, &call->request.script_load->text);
}

static int print_script_exists(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__PresentResult *result = reply->script_exists;
    struct kvctl_out *out = kvctl_show_begin_list(call, "asked");
    bool all = true;

    for (size_t i = 0; i < call->args->n_arguments; i++) {
        const bool present = i < result->n_present && result->present[i];

        all = all && present;
        kvctl_out_begin(out, NULL);
        kvctl_out_bytes(out, "name", kv_bytes_of_proto(kvctl_word(call, i)));
        kvctl_out_bool(out, "present", present);
        kvctl_out_end(out);
    }
    kvctl_show_end_list(call, reply);
    return all ? KVCTL_OK : KVCTL_NOT_MET;
}

/* ---------------------------------------------------------------- libraries */

static int fill_function_load(struct kvctl_call *call)
{
    Kv__LibraryLoad *command = call->request.library_load;
    int code = KVCTL_OK;

    for (size_t i = 0; i < command->n_texts && code == KVCTL_OK; i++) {
        code = read_source(call, i, &command->texts[i]);
    }
    return code;
}

static void write_functions(struct kvctl_out *out, const Kv__Library *library)
{
    kvctl_out_bytes(out, "name", kv_bytes_of_proto(library->name));
    kvctl_out_begin_list(out, "functions");
    for (size_t i = 0; i < library->n_functions; i++) {
        const Kv__LibraryFunction *function = library->functions[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_bytes(out, "name", kv_bytes_of_proto(function->name));
        kvctl_out_bytes(out, "description", kv_bytes_of_proto(function->description));
        kvctl_out_begin_list(out, "flags");
        for (size_t k = 0; k < function->n_flags; k++) {
            kvctl_out_text(out, NULL, kv_bytes_of_proto(function->flags[k]));
        }
        kvctl_out_end_list(out);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
}

static void print_functions(FILE *out, const Kv__Library *library)
{
    for (size_t i = 0; i < library->n_functions; i++) {
        const Kv__LibraryFunction *function = library->functions[i];

        kvctl_print_escaped(out, kv_bytes_of_proto(library->name));
        fputc('\t', out);
        kvctl_print_escaped(out, kv_bytes_of_proto(function->name));
        fputc('\t', out);
        for (size_t k = 0; k < function->n_flags; k++) {
            fputs(k > 0 ? "," : "", out);
            kvctl_print_escaped(out, kv_bytes_of_proto(function->flags[k]));
        }
        fputc('\t', out);
        kvctl_print_escaped(out, kv_bytes_of_proto(function->description));
        fputc('\n', out);
    }
}

static int print_function_list(struct kvctl_call *call, const Kv__Reply *reply)
{
    const bool with_code = call->args->set[KVCTL_WITH_CODE];
    struct kvctl_out *out = kvctl_show_begin_list(call, "libraries");

    for (size_t i = 0; i < reply->library_list->n_libraries; i++) {
        const Kv__Library *library = reply->library_list->libraries[i];

        kvctl_out_begin(out, NULL);
        if (out->format == KVCTL_JSON) {
            write_functions(out, library);
        } else if (!with_code) {
            print_functions(out->file, library);
        }
        if (with_code) {
            kvctl_out_bytes(out, "code", kv_bytes_of_proto(library->text));
        }
        kvctl_out_end(out);
    }
    return kvctl_show_end_list(call, reply);
}

/* ---------------------------------------------------------------- the table */

#define CALL_ARGUMENTS "[NUMKEYS [KEY...] [ARGUMENT...]]"
#define CALL_HELP "Arguments, output and exit codes are those of eval."

static const struct kvctl_command script_commands[] = {
    {.name = "eval",
     .arguments = "SCRIPT " CALL_ARGUMENTS,
     .options = KVCTL_OPTIONS(KVCTL_READ_ONLY),
     .columns = "RESULT",
     .summary = "run a Lua script as one command",
     .details =
         "SCRIPT and each ARGUMENT may be @FILE, or - for standard input. The script gets "
         "NUMKEYS words as KEYS, and the\nrest as ARGV. Each element of a result has a line. "
         "The exit code is 2 for nil or false, and 4 for an error of\nthe script. Writes "
         "before such an error stay.",
     .example = "kvctl eval \"return redis.call('incrby', KEYS[1], ARGV[1])\" 1 visits 5",
     .fill = fill_eval,
     .print = print_result},
    {.name = "evalsha",
     .arguments = "SHA1 " CALL_ARGUMENTS,
     .options = KVCTL_OPTIONS(KVCTL_READ_ONLY),
     .columns = "RESULT",
     .summary = "run a stored script",
     .details = CALL_HELP,
     .example = "kvctl evalsha e0e1f9fabfc9d4800c877a703b823ac0578ff8db",
     .fill = fill_evalsha,
     .print = print_result},
    {.name = "fcall",
     .arguments = "FUNCTION " CALL_ARGUMENTS,
     .options = KVCTL_OPTIONS(KVCTL_READ_ONLY),
     .columns = "RESULT",
     .summary = "run a function of a library",
     .details = CALL_HELP,
     .example = "kvctl fcall reserve 1 stock:7 2",
     .fill = fill_fcall,
     .print = print_result},
    {.name = "script load",
     .arguments = "SCRIPT",
     .summary = "store a script, and print its SHA1",
     .details = "SCRIPT may be @FILE, or - for standard input.",
     .example = "kvctl script load \"return 1\"",
     .request = KV__REQUEST__COMMAND_SCRIPT_LOAD,
     .fill = fill_script_load,
     .print = kvctl_show_element},
    {.name = "script exists",
     .arguments = "SHA1...",
     .columns = "SHA1\tEXISTS",
     .summary = "check which scripts are stored",
     .details = "The exit code is 2 if a script is missing.",
     .example = "kvctl script exists e0e1f9fabfc9d4800c877a703b823ac0578ff8db",
     .request = KV__REQUEST__COMMAND_SCRIPT_EXISTS,
     .fields = "sha1s",
     .print = print_script_exists},
    {.name = "script flush",
     .arguments = "",
     .summary = "delete all stored scripts",
     .details = "Prints their number. Libraries stay.",
     .example = "kvctl script flush",
     .request = KV__REQUEST__COMMAND_SCRIPT_FLUSH,
     .print = kvctl_show_count},
    {.name = "function load",
     .arguments = "CODE...",
     .options = KVCTL_OPTIONS(KVCTL_REPLACE),
     .summary = "store libraries of functions, all or none",
     .details = "CODE may be @FILE, or - for standard input. It begins with the line #!lua "
                "name=NAME. Prints the names.",
     .example = "kvctl function load --replace @shop.lua",
     .request = KV__REQUEST__COMMAND_LIBRARY_LOAD,
     .fields = "texts replace=--replace",
     .fill = fill_function_load,
     .print = kvctl_show_elements},
    {.name = "function list",
     .arguments = "[PATTERN]",
     .options = KVCTL_OPTIONS(KVCTL_WITH_CODE),
     .columns = "LIBRARY\tFUNCTION\tFLAGS\tDESCRIPTION",
     .summary = "list the functions of the libraries whose names match",
     .details = "--with-code --output value prints the code of the libraries as it was loaded.",
     .example = "kvctl function list",
     .request = KV__REQUEST__COMMAND_LIBRARY_LIST,
     .fields = "pattern with_text=--with-code",
     .print = print_function_list},
    {.name = "function delete",
     .arguments = "LIBRARY",
     .summary = "delete a library with its functions",
     .example = "kvctl function delete shop",
     .request = KV__REQUEST__COMMAND_LIBRARY_DELETE,
     .fields = "name",
     .print = kvctl_show_done},
    {.name = "function flush",
     .arguments = "",
     .summary = "delete all libraries",
     .details = "Prints their number.",
     .example = "kvctl function flush",
     .request = KV__REQUEST__COMMAND_LIBRARY_DELETE,
     .fields = "all=true",
     .print = kvctl_show_count},
};
const struct kvctl_group kvctl_script_group = KVCTL_GROUP("scripts", "scripts", script_commands);
