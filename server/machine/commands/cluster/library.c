/* Libraries of functions. The table has the text of each library, and an item for each of its
 * functions, so that a call and a list need not compile anything to find them. */
#include "proto/redis/glob.h"
#include "server/machine/commands/script.h"

#include <stdlib.h>
#include <string.h>

enum {
    LISTED_BYTES = 96,          /* of a library or function in a reply, without names and texts */
    MATCHED_PER_ELEMENT = 1024, /* bytes of a pattern times bytes of a name */
};

/* ---------------------------------------------------------------- delete */

static bool is_of_library(const void *arg, const struct kv_scripts_item *function)
{
    return kv_slice_equal(kv_scripts_function_of(function).library, *(const struct kv_slice *)arg);
}

static void remove_library(struct kv_machine *machine, const struct kv_scripts_item *library)
{
    (void)kv_scripts_remove_all(
        &machine->scripts, KV_SCRIPTS_FUNCTION, is_of_library, &library->name);
    kv_scripts_remove(&machine->scripts, library);
}

static size_t remove_libraries(struct kv_machine *machine)
{
    (void)kv_scripts_remove_all(&machine->scripts, KV_SCRIPTS_FUNCTION, NULL, NULL);
    return kv_scripts_remove_all(&machine->scripts, KV_SCRIPTS_LIBRARY, NULL, NULL);
}

int kv_validate_library_delete(const Kv__Request *request,
                               const struct kv_machine_settings *settings,
                               struct kv_error *ret_error)
{
    (void)settings;
    return request->library_delete->all && request->library_delete->name.len > 0
               ? kv_error_set(ret_error, KV_INVALID, "the command has both a name and `all`")
               : 0;
}

int kv_run_library_delete(struct kv_machine *machine,
                          const Kv__Request *request,
                          struct kv_answer *answer)
{
    const Kv__LibraryDelete *command = request->library_delete;
    const struct kv_scripts_item *library =
        kv_scripts_find(machine->scripts, KV_SCRIPTS_LIBRARY, kv_slice_of_proto(command->name));
    const int status = kv_work_on_scripts(machine, answer);

    if (status != 0) {
        return status;
    }
    if (!library && !command->all) {
        return kv_error_set(&answer->refusal.error, KV_NOT_FOUND, "no library has this name");
    }
    if (library) {
        remove_library(machine, library);
    }
    kv_answer_count(answer, library ? 1 : remove_libraries(machine));
    KV_ANSWER(answer, LIBRARY_DELETE, library_delete, count);
    return 0;
}

/* ---------------------------------------------------------------- load */

int kv_validate_library_load(const Kv__Request *request,
                             const struct kv_machine_settings *settings,
                             struct kv_error *ret_error)
{
    int status = 0;

    (void)settings;
    for (size_t i = 0; i < request->library_load->n_texts && status == 0; i++) {
        status = kv_check_script_text(request->library_load->texts[i], ret_error);
    }
    return status;
}

static int add_function(struct kv_machine *machine,
                        const struct kv_scripts_function *function,
                        size_t place,
                        struct kv_answer *answer)
{
    const size_t size = kv_scripts_function_size(function);
    uint8_t *body = kv_reply_alloc(machine, size);
    uint8_t small[KV_LUA_NAME_BYTES_MAX];
    const struct kv_scripts_item item = {.kind = KV_SCRIPTS_FUNCTION,
                                         .number = place,
                                         .name = kv_script_small_name(function->name, small),
                                         .body = kv_slice_of(body, size)};
    const int status = kv_machine_work(machine, 1 + size / KV_LUA_STEPS_PER_ELEMENT, answer);

    if (status != 0) {
        return status;
    }
    if (kv_scripts_find(machine->scripts, item.kind, item.name)) {
        return kv_error_set(&answer->refusal.error,
                            KV_EXISTS,
                            "Function %.*s already exists",
                            (int)function->name.size,
                            (const char *)function->name.data);
    }
    if (kv_scripts_count(machine->scripts, item.kind) == KV_LUA_FUNCTIONS_MAX) {
        answer->refusal.hint.limit = (char *)(uintptr_t) "functions";
        answer->refusal.hint.limit_value = KV_LUA_FUNCTIONS_MAX;
        return kv_error_set(&answer->refusal.error,
                            KV_TOO_LARGE,
                            "all libraries have at most %u functions: delete a library",
                            KV_LUA_FUNCTIONS_MAX);
    }
    kv_scripts_function_write(function, body);
    return kv_store_script(machine, &item, answer);
}

static int add_library(struct kv_machine *machine,
                       const struct kv_script_image *image,
                       bool replaces,
                       struct kv_answer *answer)
{
    const struct kv_scripts_item item = {
        .kind = KV_SCRIPTS_LIBRARY, .name = image->name, .body = image->text.bytes};
    const struct kv_scripts_item *former = kv_scripts_find(machine->scripts, item.kind, item.name);
    int status;

    if (former && !replaces) {
        return kv_error_set(&answer->refusal.error,
                            KV_EXISTS,
                            "Library '%.*s' already exists",
                            (int)item.name.size,
                            (const char *)item.name.data);
    }
    if (former) {
        remove_library(machine, former);
    }
    status = kv_store_script(machine, &item, answer);
    for (size_t i = 0; i < image->n_functions && status == 0; i++) {
        status = add_function(machine, &image->functions[i], i, answer);
    }
    return status ? status : kv_work_on_scripts(machine, answer);
}

int kv_run_library_load(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const Kv__LibraryLoad *command = request->library_load;
    const uint64_t bytes = kv_scripts_bytes(machine->scripts);
    Kv__ElementsResult *result = &answer->result.elements;
    int status = kv_machine_work(machine, command->n_texts, answer);

    kv__elements_result__init(result);
    if (status == 0 && command->flush) {
        status = kv_work_on_scripts(machine, answer);
        (void)remove_libraries(machine);
    }
    if (status != 0) {
        return status;
    }
    result->elements = kv_reply_alloc(machine, command->n_texts * sizeof *result->elements);
    for (size_t i = 0; i < command->n_texts; i++) {
        const struct kv_script_text text = kv_script_text_of(command->texts[i], true);
        const struct kv_script_image *image = NULL;

        status = kv_compile(machine, &text, answer, &image);
        status = status ? status : add_library(machine, image, command->replace, answer);
        if (status != 0) {
            return status;
        }
        result->elements[result->n_elements++] = kv_reply_bytes(machine, image->name);
    }
    status = kv_check_scripts_space(machine, bytes, answer);
    if (status == 0) {
        KV_ANSWER(answer, LIBRARY_LOAD, library_load, elements);
    }
    return status;
}

/* ---------------------------------------------------------------- list */

int kv_validate_library_list(const Kv__Request *request,
                             const struct kv_machine_settings *settings,
                             struct kv_error *ret_error)
{
    (void)settings;
    return request->library_list->pattern.len <= KV_REDIS_PATTERN_BYTES_MAX
               ? 0
               : kv_error_set(ret_error,
                              KV_TOO_LARGE,
                              "a pattern has at most %u bytes",
                              KV_REDIS_PATTERN_BYTES_MAX);
}

/* By library, then in the order of their registration. */
static int compare_functions(const void *a, const void *b)
{
    const struct kv_scripts_item *x = *(const struct kv_scripts_item *const *)a;
    const struct kv_scripts_item *y = *(const struct kv_scripts_item *const *)b;
    const int order =
        kv_slice_compare(kv_scripts_function_of(x).library, kv_scripts_function_of(y).library);

    return order ? order : (x->number > y->number) - (x->number < y->number);
}

static const struct kv_scripts_item **sorted_functions(struct kv_machine *machine)
{
    const size_t first = kv_scripts_place(machine->scripts, KV_SCRIPTS_FUNCTION);
    const size_t n = kv_scripts_count(machine->scripts, KV_SCRIPTS_FUNCTION);
    const struct kv_scripts_item **functions = kv_reply_alloc(machine, (n + 1) * sizeof(void *));

    for (size_t i = 0; i < n; i++) {
        functions[i] = kv_scripts_at(machine->scripts, first + i);
    }
    functions[n] = NULL;
    qsort(functions, n, sizeof(void *), compare_functions);
    return functions;
}

/* The reply has copies: a later operation of a transaction may free the items. */
static Kv__LibraryFunction *describe_function(struct kv_machine *machine,
                                              const struct kv_scripts_item *item)
{
    const struct kv_scripts_function function = kv_scripts_function_of(item);
    Kv__LibraryFunction *told = kv_reply_alloc(machine, sizeof *told);

    kv__library_function__init(told);
    told->name = kv_reply_bytes(machine, function.name);
    told->description = kv_reply_bytes(machine, function.description);
    told->has_description = function.has_description;
    told->flags = kv_reply_alloc(machine, KV_SCRIPT_FLAGS * sizeof *told->flags);
    for (unsigned i = 0; i < KV_SCRIPT_FLAGS; i++) {
        if (function.flags >> i & 1) {
            told->flags[told->n_flags++] =
                kv_reply_bytes(machine, kv_slice_str(kv_script_flag_names[i]));
        }
    }
    return told;
}

/* A library of the table, as a list shows it. */
struct listed {
    const struct kv_scripts_item *item;
    struct kv_slice text; /* empty unless it is asked for */
    const struct kv_scripts_item *const *functions;
    size_t n_functions;
};

static uint64_t size_of(const struct listed *listed)
{
    uint64_t bytes = LISTED_BYTES + listed->item->name.size + listed->text.size;

    for (size_t i = 0; i < listed->n_functions; i++) {
        bytes += LISTED_BYTES + listed->functions[i]->body.size;
    }
    return bytes;
}

static Kv__Library *describe_library(struct kv_machine *machine, const struct listed *listed)
{
    Kv__Library *told = kv_reply_alloc(machine, sizeof *told);

    kv__library__init(told);
    told->name = kv_reply_bytes(machine, listed->item->name);
    told->text = kv_reply_bytes(machine, listed->text);
    told->functions = kv_reply_alloc(machine, listed->n_functions * sizeof(void *));
    for (size_t i = 0; i < listed->n_functions; i++) {
        told->functions[told->n_functions++] = describe_function(machine, listed->functions[i]);
    }
    return told;
}

/* Adds a library to the result if its name matches. *bytes: of the result so far. */
static int list_library(struct kv_machine *machine,
                        const struct listed *listed,
                        struct kv_slice pattern,
                        uint64_t *bytes,
                        struct kv_answer *answer)
{
    Kv__LibraryListResult *result = &answer->result.library_list;
    const struct kv_slice name = listed->item->name;
    const uint64_t size = size_of(listed);
    int status = kv_machine_work(machine, pattern.size * name.size / MATCHED_PER_ELEMENT, answer);

    if (status != 0 || (pattern.size > 0 && !kv_redis_glob(pattern, name))) {
        return status;
    }
    *bytes += size;
    if (*bytes > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "list fewer libraries by a pattern");
    }
    status = kv_machine_work(machine, size / KV_KIB, answer);
    if (status == 0) {
        result->libraries[result->n_libraries++] = describe_library(machine, listed);
    }
    return status;
}

int kv_run_library_list(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const Kv__LibraryList *command = request->library_list;
    const size_t first = kv_scripts_place(machine->scripts, KV_SCRIPTS_LIBRARY);
    const size_t n = kv_scripts_count(machine->scripts, KV_SCRIPTS_LIBRARY);
    Kv__LibraryListResult *result = &answer->result.library_list;
    struct listed listed = {0};
    uint64_t bytes = 0;
    int status = kv_machine_work(
        machine, n + kv_scripts_count(machine->scripts, KV_SCRIPTS_FUNCTION), answer);

    if (status != 0) {
        return status;
    }
    kv__library_list_result__init(result);
    result->libraries = kv_reply_alloc(machine, n * sizeof(void *));
    listed.functions = sorted_functions(machine);
    for (size_t i = 0; i < n && status == 0; i++) {
        listed.item = kv_scripts_at(machine->scripts, first + i);
        listed.text = command->with_text ? listed.item->body : kv_slice_of(NULL, 0);
        listed.functions += listed.n_functions;
        listed.n_functions = 0;
        while (listed.functions[listed.n_functions] &&
               is_of_library(&listed.item->name, listed.functions[listed.n_functions])) {
            listed.n_functions++;
        }
        status =
            list_library(machine, &listed, kv_slice_of_proto(command->pattern), &bytes, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, LIBRARY_LIST, library_list, library_list);
    }
    return status;
}
