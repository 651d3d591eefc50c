/* The typed calls on scripts and libraries. */
#include "client/lib/commands/typed.h"

#include <kv/script.h>
#include <stdlib.h>
#include <string.h>

_Static_assert((int)KV_SCRIPT_VERBATIM == (int)KV__SCRIPT_KIND__SCRIPT_VERBATIM, "as in kv.proto");

/* ---------------------------------------------------------------- running */

void kv_script_result_free(struct kv_script_result *result)
{
    if (result) {
        kv_typed_memory_free(result->memory);
        *result = (struct kv_script_result){0};
    }
}

/* Makes a tree of values in prefix order. Read from the end, the elements of each value are on top
 * of a stack. False: they are no tree, or memory->has_failed. */
static bool build_tree(struct kv_typed_memory *memory, struct kv_script_value *ret_root)
{
    const Kv__ScriptResult *result = memory->reply->script;
    struct kv_script_value *stack = kv_typed_alloc(memory, result->n_values, sizeof *stack);
    struct kv_script_value *elements = kv_typed_alloc(memory, result->n_values, sizeof *elements);
    size_t depth = 0;

    for (size_t i = result->n_values; i > 0 && stack && elements; i--) {
        const Kv__ScriptValue *given = result->values[i - 1];
        struct kv_script_value value = {.kind = (enum kv_script_kind)given->kind,
                                        .number = given->number,
                                        .text = kv_bytes_of_proto(given->text)};
        const size_t width = value.kind == KV_SCRIPT_MAP ? 2 : 1;

        if (value.kind < KV_SCRIPT_ARRAY || value.kind > KV_SCRIPT_MAP) {
            value.integer = given->integer;
        } else if ((uint64_t)given->integer > depth / width) {
            return false;
        } else {
            value.elements = elements;
            value.n_elements = (size_t)given->integer * width;
        }
        for (size_t k = 0; k < value.n_elements; k++) {
            *elements++ = stack[--depth];
        }
        stack[depth++] = value;
    }
    if (depth == 1) {
        *ret_root = stack[0];
    }
    return depth == 1;
}

static int take_result(const struct kv_typed *typed,
                       struct kv_typed_memory *memory,
                       struct kv_script_result *ret_result)
{
    struct kv_script_result result = {.raised = memory->reply->script->raised,
                                      .revision = memory->reply->revision,
                                      .memory = memory};
    const bool is_tree = build_tree(memory, &result.value);
    const int status = kv_typed_finish(typed, memory);

    if (status != 0) {
        return status;
    }
    if (!is_tree) {
        kv_typed_memory_free(memory);
        return kv_error_set(typed->error, KV_INTERNAL, "the server's result is no tree of values");
    }
    *ret_result = result;
    return 0;
}

static int run(const struct kv_typed *typed,
               Kv__Request__CommandCase number,
               const struct kv_script_call *call,
               struct kv_script_result *ret_result)
{
    Kv__Script command;
    struct kv_typed_memory *memory = NULL;
    int status;

    kv__script__init(&command);
    command.source_case = call->kind == KV_SCRIPT_SHA1       ? KV__SCRIPT__SOURCE_SHA1
                          : call->kind == KV_SCRIPT_FUNCTION ? KV__SCRIPT__SOURCE_FUNCTION
                                                             : KV__SCRIPT__SOURCE_TEXT;
    /* The three sources share their place. */
    command.text = kv_bytes_to_proto(call->source);
    command.n_keys = call->n_keys;
    command.keys = kv_typed_list(call->keys, call->n_keys);
    command.n_arguments = call->n_arguments;
    command.arguments = kv_typed_list(call->arguments, call->n_arguments);
    status = command.keys && command.arguments ? kv_typed_begin(typed, number, &command, &memory)
                                               : kv_typed_no_memory(typed);
    free(command.keys);
    free(command.arguments);
    return status == 0 && memory ? take_result(typed, memory, ret_result) : status;
}

int kv_script(struct kv_client *client,
              const struct kv_script_call *call,
              const struct kv_call_options *options,
              struct kv_script_result *ret_result,
              struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};

    return run(&typed, KV__REQUEST__COMMAND_SCRIPT, call, ret_result);
}

int kv_script_read(struct kv_client *client,
                   const struct kv_script_call *call,
                   const struct kv_call_options *options,
                   struct kv_script_result *ret_result,
                   struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};

    return run(&typed, KV__REQUEST__COMMAND_SCRIPT_READ, call, ret_result);
}

/* ---------------------------------------------------------------- stored scripts */

int kv_script_load(struct kv_client *client,
                   struct kv_bytes text,
                   const struct kv_call_options *options,
                   char ret_sha1[KV_SCRIPT_SHA1_SIZE],
                   struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__ScriptLoad command = KV__SCRIPT_LOAD__INIT;
    struct kv_elements result;
    int status;

    command.text = kv_bytes_to_proto(text);
    status = kv_typed_elements(&typed, KV__REQUEST__COMMAND_SCRIPT_LOAD, &command, &result);
    if (status != 0) {
        return status;
    }
    if (result.n_elements == 1 && result.elements[0].size == KV_SCRIPT_SHA1_SIZE - 1) {
        memcpy(ret_sha1, result.elements[0].data, KV_SCRIPT_SHA1_SIZE - 1);
        ret_sha1[KV_SCRIPT_SHA1_SIZE - 1] = '\0';
    } else {
        status = kv_error_set(ret_error, KV_INTERNAL, "the server's result is no SHA1");
    }
    kv_elements_free(&result);
    return status;
}

int kv_script_exists(struct kv_client *client,
                     const struct kv_bytes *sha1s,
                     size_t n_sha1s,
                     const struct kv_call_options *options,
                     bool *ret_present,
                     struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__ScriptExists command = KV__SCRIPT_EXISTS__INIT;
    int status;

    command.n_sha1s = n_sha1s;
    command.sha1s = kv_typed_list(sha1s, n_sha1s);
    if (!command.sha1s) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_present(&typed,
                              KV__REQUEST__COMMAND_SCRIPT_EXISTS,
                              &command,
                              &(struct kv_typed_present){n_sha1s, ret_present});
    free(command.sha1s);
    return status;
}

int kv_script_flush(struct kv_client *client,
                    const struct kv_call_options *options,
                    uint64_t *ret_deleted,
                    struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__ScriptFlush command = KV__SCRIPT_FLUSH__INIT;

    return kv_typed_count(&typed, KV__REQUEST__COMMAND_SCRIPT_FLUSH, &command, ret_deleted);
}

/* ---------------------------------------------------------------- libraries */

int kv_library_load(struct kv_client *client,
                    const struct kv_bytes *texts,
                    size_t n_texts,
                    const struct kv_library_load_options *options,
                    struct kv_elements *ret_names,
                    struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__LibraryLoad command = KV__LIBRARY_LOAD__INIT;
    int status;

    command.n_texts = n_texts;
    command.texts = kv_typed_list(texts, n_texts);
    command.replace = options && options->replace;
    command.flush = options && options->flush;
    if (!command.texts) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_elements(&typed, KV__REQUEST__COMMAND_LIBRARY_LOAD, &command, ret_names);
    free(command.texts);
    return status;
}

int kv_library_delete(struct kv_client *client,
                      struct kv_bytes name,
                      const struct kv_call_options *options,
                      struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__LibraryDelete command = KV__LIBRARY_DELETE__INIT;

    command.name = kv_bytes_to_proto(name);
    return kv_typed_count(&typed, KV__REQUEST__COMMAND_LIBRARY_DELETE, &command, NULL);
}

int kv_library_flush(struct kv_client *client,
                     const struct kv_call_options *options,
                     uint64_t *ret_deleted,
                     struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__LibraryDelete command = KV__LIBRARY_DELETE__INIT;

    command.all = true;
    return kv_typed_count(&typed, KV__REQUEST__COMMAND_LIBRARY_DELETE, &command, ret_deleted);
}

void kv_libraries_free(struct kv_libraries *libraries)
{
    if (libraries) {
        kv_typed_memory_free(libraries->memory);
        *libraries = (struct kv_libraries){0};
    }
}

static struct kv_library_function function_of(struct kv_typed_memory *memory,
                                              const Kv__LibraryFunction *given)
{
    struct kv_bytes *flags = kv_typed_alloc(memory, given->n_flags, sizeof *flags);

    for (size_t i = 0; flags && i < given->n_flags; i++) {
        flags[i] = kv_bytes_of_proto(given->flags[i]);
    }
    return (struct kv_library_function){kv_bytes_of_proto(given->name),
                                        kv_bytes_of_proto(given->description),
                                        given->n_flags,
                                        flags};
}

static struct kv_library library_of(struct kv_typed_memory *memory, const Kv__Library *given)
{
    struct kv_library_function *functions =
        kv_typed_alloc(memory, given->n_functions, sizeof *functions);

    for (size_t i = 0; functions && i < given->n_functions; i++) {
        functions[i] = function_of(memory, given->functions[i]);
    }
    return (struct kv_library){kv_bytes_of_proto(given->name),
                               kv_bytes_of_proto(given->text),
                               given->n_functions,
                               functions};
}

int kv_library_list(struct kv_client *client,
                    struct kv_bytes pattern,
                    bool with_text,
                    const struct kv_call_options *options,
                    struct kv_libraries *ret_libraries,
                    struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__LibraryList command = KV__LIBRARY_LIST__INIT;
    const Kv__LibraryListResult *result;
    struct kv_typed_memory *memory;
    struct kv_library *libraries;
    int status;

    command.pattern = kv_bytes_to_proto(pattern);
    command.with_text = with_text;
    status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_LIBRARY_LIST, &command, &memory);
    if (status != 0) {
        return status;
    }
    result = memory->reply->library_list;
    libraries = kv_typed_alloc(memory, result->n_libraries, sizeof *libraries);
    for (size_t i = 0; libraries && i < result->n_libraries; i++) {
        libraries[i] = library_of(memory, result->libraries[i]);
    }
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_libraries = (struct kv_libraries){result->n_libraries, libraries, memory};
    }
    return status;
}
