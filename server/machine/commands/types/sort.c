/* Sort: the elements of a list, set or sorted set, ordered and replaced by what other keys hold. */
#include "common/fiber.h"
#include "common/math/decimal.h"
#include "server/machine/commands/command.h"
#include "server/machine/store/memory.h"
#include "server/machine/types/list.h"
#include "server/machine/types/map.h"
#include "server/machine/types/zset.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
    VALUE_OVERHEAD_BYTES = 8,   /* of a value on the wire, at most */
    RECORD_OVERHEAD_BYTES = 64, /* of a list element's record */
    COMPARED_BYTES = 256,       /* of an element or weight: as much work as an element */
    NUMBER_BYTES_MAX = 255,     /* a longer weight is no number */
};

struct item {
    struct kv_ref element;
    union { /* the weight; empty or 0 if it is absent */
        struct kv_ref text;
        double number;
    };
    bool has_weight;
};

struct sorting {
    struct kv_machine *machine;
    const Kv__Sort *command;
    struct kv_answer *answer;
    struct item *items;
    size_t n;
    /* Owned; NULL: unsorted. qsort() would move items of this size in a loop without pauses. */
    const struct item **order;
    struct kv_ref *values; /* of the result */
};

/* PREFIX*SUFFIX->FIELD */
struct pattern {
    bool is_element; /* "#" */
    bool has_star;
    struct kv_slice prefix, suffix;
    struct kv_slice field; /* empty: the key's string */
};

static int check_pattern(ProtobufCBinaryData pattern, struct kv_error *ret_error)
{
    if (pattern.len > KV_KEY_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "a pattern has %zu bytes: at most %u are possible",
                            pattern.len,
                            (unsigned)KV_KEY_BYTES_MAX);
    }
    return 0;
}

int kv_validate_sort(const Kv__Request *request,
                     const struct kv_machine_settings *settings,
                     struct kv_error *ret_error)
{
    const Kv__Sort *command = request->sort;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status == 0 && command->store.len > 0) {
        status = kv_check_key(command->store, settings, ret_error);
    }
    if (status == 0 && command->n_get > KV_SORT_PATTERNS_MAX) {
        status = kv_error_set(
            ret_error, KV_TOO_LARGE, "a sort gets at most %u patterns", KV_SORT_PATTERNS_MAX);
    }
    for (size_t i = 0; i < command->n_get && status == 0; i++) {
        status = check_pattern(command->get[i], ret_error);
    }
    return status == 0 ? check_pattern(command->by, ret_error) : status;
}

/* ---------------------------------------------------------------- patterns */

static struct pattern parse_pattern(ProtobufCBinaryData text)
{
    const uint8_t *star = text.len > 0 ? memchr(text.data, '*', text.len) : NULL;
    struct pattern pattern = {.is_element = text.len == 1 && text.data[0] == '#'};

    if (!star) {
        return pattern;
    }
    pattern.has_star = true;
    pattern.prefix = kv_slice_of(text.data, (size_t)(star - text.data));
    pattern.suffix = kv_slice_of(star + 1, text.len - pattern.prefix.size - 1);
    for (size_t i = 0; i + 2 < pattern.suffix.size; i++) {
        if (memcmp(pattern.suffix.data + i, "->", 2) == 0) {
            pattern.field = kv_slice_of(pattern.suffix.data + i + 2, pattern.suffix.size - i - 2);
            pattern.suffix.size = i;
            break;
        }
    }
    return pattern;
}

/* Finds the string or field that the pattern names for an element. A key of another type has none.
 * Returns 1, 0 if there is none, or KV_TOO_LARGE. */
static int find_value(const struct sorting *sorting,
                      const struct pattern *pattern,
                      struct kv_slice element,
                      struct kv_slice *ret_value)
{
    struct kv_machine *machine = sorting->machine;
    const int64_t revision = sorting->command->at_revision;
    uint8_t name[KV_LONG_KEY_BYTES_MAX];
    const struct kv_slice key = {name, pattern->prefix.size + element.size + pattern->suffix.size};
    const struct kv_record *record;
    struct kv_collection hash;
    int status;

    status = kv_machine_work(machine, 1, sorting->answer);
    if (status != 0 || !pattern->has_star || key.size == 0 || key.size > sizeof name) {
        return status;
    }
    memcpy(name, pattern->prefix.data, pattern->prefix.size);
    if (element.size > 0) {
        memcpy(name + pattern->prefix.size, element.data, element.size);
    }
    memcpy(name + pattern->prefix.size + element.size, pattern->suffix.data, pattern->suffix.size);
    record = kv_store_get_at(&machine->store, key, revision);
    if (!record || pattern->field.size == 0) {
        struct kv_string string;

        if (!record || !kv_record_string(machine, record, &string)) {
            return 0;
        }
        status = kv_string_text(machine, &string, sorting->answer, ret_value);
        return status != 0 ? status : 1;
    }
    if (record->type != KV_MACHINE_TYPE_HASH) {
        return 0;
    }
    status = kv_open_hash(
        machine, (ProtobufCBinaryData){key.size, name}, revision, sorting->answer, &hash);
    if (status != 0 || !hash.is_large) {
        return status != 0 ? status : kv_map_find(&hash, pattern->field, ret_value);
    }
    /* A reference needs the whole copy, of which kv_map_find() would keep only the value. */
    record = kv_element_find(&hash, pattern->field);
    *ret_value = record ? kv_record_value(record) : kv_slice_of(NULL, 0);
    return record != NULL;
}

/* The same for any pattern, as a reference. */
static int look_up(const struct sorting *sorting,
                   const struct pattern *pattern,
                   struct kv_ref element,
                   struct kv_ref *ret_value)
{
    struct kv_copies *copies = &sorting->machine->store.copies;
    const size_t mark = kv_copies_mark(copies);
    union kv_ref_memory memory;
    struct kv_slice value = {0};
    int found;

    if (pattern->is_element) {
        *ret_value = element;
        return 1;
    }
    found = find_value(sorting, pattern, kv_ref_read(element, &memory), &value);
    *ret_value = kv_ref_take(copies, mark, found == 1 ? value : kv_slice_of(NULL, 0));
    return found;
}

/* ---------------------------------------------------------------- the elements */

static int collect_list(struct sorting *sorting, struct kv_collection *list)
{
    struct kv_machine_list_cursor cursor;
    int status = kv_machine_list_seek(list, 0, &sorting->answer->refusal, &cursor);

    for (size_t i = 0; i < sorting->n && status == 0; i++) {
        const size_t mark = kv_copies_mark(&list->store->copies);
        struct kv_slice element = {0};

        (void)kv_machine_list_next(&cursor, &element);
        sorting->items[i].element = kv_ref_take(&list->store->copies, mark, element);
        status = kv_machine_work(sorting->machine, cursor.n_visited, sorting->answer);
        cursor.n_visited = 0;
    }
    return status;
}

static int collect_set(struct sorting *sorting, struct kv_collection *set)
{
    struct kv_map_cursor cursor;
    struct kv_ref member;
    int status = 0;

    kv_map_seek(set, kv_slice_of(NULL, 0), &cursor);
    for (size_t i = 0; i < sorting->n && status == 0 && kv_map_next_name(&cursor, &member); i++) {
        sorting->items[i].element = member;
        status = kv_machine_work(sorting->machine, cursor.n_visited, sorting->answer);
        cursor.n_visited = 0;
    }
    return status;
}

static int collect_zset(struct sorting *sorting, struct kv_collection *zset)
{
    struct kv_machine_zset_item *members;
    const int status = kv_machine_zset_collect(zset, &sorting->answer->refusal, &members);

    if (status != 0) {
        return status;
    }
    if (sorting->command->unsorted) {
        kv_machine_zset_sort(members, sorting->n, false);
    }
    for (size_t i = 0; i < sorting->n; i++) {
        sorting->items[i].element = members[i].member;
    }
    return 0;
}

static int collect(struct sorting *sorting)
{
    struct kv_store *store = &sorting->machine->store;
    struct kv_refusal *refusal = &sorting->answer->refusal;
    const struct kv_slice key = kv_slice_of_proto(sorting->command->key);
    const int64_t revision = sorting->command->at_revision;
    const struct kv_record *record;
    struct kv_collection source;
    int status = kv_store_check_revision(store, revision, refusal);

    record = status == 0 ? kv_store_get_at(store, key, revision) : NULL;
    if (!record) {
        return status;
    }
    if (record->type != KV_MACHINE_TYPE_LIST && record->type != KV_MACHINE_TYPE_SET &&
        record->type != KV_MACHINE_TYPE_ZSET) {
        return kv_error_set(&refusal->error,
                            KV_WRONG_TYPE,
                            "the key holds a %s, not a list, set or sorted set",
                            kv_machine_type_name(record->type));
    }
    status = kv_collection_open(store, key, record->type, revision, refusal, &source);
    if (status != 0) {
        return status;
    }
    /* Checked before memory for so many is taken. */
    if (store->work + kv_collection_count(&source) > store->work_max) {
        return kv_store_work(store, kv_collection_count(&source), refusal);
    }
    sorting->n = kv_collection_count(&source);
    status = kv_held_check(&store->held, sorting->n * KV_HELD_ELEMENT_BYTES, refusal);
    if (status != 0) {
        return status;
    }
    sorting->items = kv_reply_alloc(sorting->machine, sorting->n * sizeof *sorting->items);
    kv_fiber_prepare_copy(sorting->items, sorting->n * sizeof *sorting->items);
    memset(sorting->items, 0, sorting->n * sizeof *sorting->items);
    return record->type == KV_MACHINE_TYPE_LIST  ? collect_list(sorting, &source)
           : record->type == KV_MACHINE_TYPE_SET ? collect_set(sorting, &source)
                                                 : collect_zset(sorting, &source);
}

/* ---------------------------------------------------------------- the order */

/* As redis reads a weight: the empty text is 0. */
static bool
parse_weight(const struct kv_machine *machine, struct kv_slice weight, double *ret_number)
{
    char text[NUMBER_BYTES_MAX + 1];
    char *end;

    if (weight.size == 0 || weight.size > NUMBER_BYTES_MAX) {
        *ret_number = 0;
        return weight.size == 0;
    }
    memcpy(text, weight.data, weight.size);
    text[weight.size] = '\0';
    *ret_number =
        kv_machine_version(machine) >= 11 ? kv_decimal_read(text, &end) : strtod(text, &end);
    /* Only overflow is refused: CPUs disagree on when a result has underflowed. */
    return end == text + weight.size && !isnan(*ret_number) &&
           (!isinf(*ret_number) || strpbrk(text, "iI"));
}

static int weigh(const struct sorting *sorting, const struct pattern *by, struct item *item)
{
    struct kv_copies *copies = &sorting->machine->store.copies;
    const size_t mark = kv_copies_mark(copies);
    struct kv_ref weight = {0};
    const int found = look_up(sorting, by, item->element, &weight);
    uint64_t bytes = item->element.size;
    union kv_ref_memory memory;
    char name[KV_QUOTED_NAME_BYTES];

    if (found < 0) {
        return found;
    }
    item->has_weight = found;
    if (found && sorting->command->alpha) {
        item->text = weight;
        bytes += weight.size;
    } else if (!found ||
               parse_weight(sorting->machine, kv_ref_read(weight, &memory), &item->number)) {
        kv_copies_rewind(copies, mark);
    } else {
        kv_quote_name(kv_ref_read(item->element, &memory), name, sizeof name);
        return kv_error_set(&sorting->answer->refusal.error,
                            KV_NOT_A_NUMBER,
                            "the weight of %s is no number: sort by bytes (alpha)",
                            name);
    }
    return kv_machine_work(sorting->machine, bytes / COMPARED_BYTES, sorting->answer);
}

/* Equal items have equal elements, so the result does not depend on the algorithm of qsort(). */
static int compare_numbers(const void *left, const void *right)
{
    const struct item *a = *(const struct item *const *)left;
    const struct item *b = *(const struct item *const *)right;

    kv_fiber_step();
    if (a->number != b->number) {
        return a->number < b->number ? -1 : 1;
    }
    return kv_ref_compare(&a->element, &b->element);
}

static int compare_texts(const void *left, const void *right)
{
    const struct item *a = *(const struct item *const *)left;
    const struct item *b = *(const struct item *const *)right;
    const int order = a->has_weight != b->has_weight ? a->has_weight - b->has_weight
                                                     : kv_ref_compare(&a->text, &b->text);

    kv_fiber_step();
    return order != 0 ? order : kv_ref_compare(&a->element, &b->element);
}

static int sort(struct sorting *sorting)
{
    const Kv__Sort *command = sorting->command;
    const struct pattern by =
        command->by.len > 0 ? parse_pattern(command->by) : (struct pattern){.is_element = true};
    int status = 0;

    for (size_t i = 0; i < sorting->n && status == 0; i++) {
        status = weigh(sorting, &by, &sorting->items[i]);
    }
    if (status != 0 || sorting->n < 2) {
        return status;
    }
    sorting->order = kv_machine_alloc(sorting->n * sizeof(struct item *));
    for (size_t i = 0; i < sorting->n; i++) {
        kv_fiber_step();
        sorting->order[i] = &sorting->items[i];
    }
    qsort(sorting->order,
          sorting->n,
          sizeof(struct item *),
          command->alpha ? compare_texts : compare_numbers);
    return 0;
}

/* ---------------------------------------------------------------- the result */

/* Finds the values of the elements that offset and limit leave. */
static int project(struct sorting *sorting, Kv__SortResult *result)
{
    const Kv__Sort *command = sorting->command;
    const size_t width = command->n_get > 0 ? command->n_get : 1;
    const size_t first = command->offset < sorting->n ? command->offset : sorting->n;
    const size_t left = sorting->n - first;
    const size_t n = command->limit > 0 && command->limit < left ? command->limit : left;
    /* Also bounds the memory of the result. A single column costs what its elements have cost. */
    int status = kv_machine_work(sorting->machine, n * (width - 1), sorting->answer);

    result->n_present = result->n_values = status == 0 ? n * width : 0;
    if (result->n_values == 0) {
        return status;
    }
    result->present = kv_reply_alloc(sorting->machine, n * width * sizeof *result->present);
    sorting->values = kv_reply_alloc(sorting->machine, n * width * sizeof *sorting->values);
    for (size_t column = 0; column < width; column++) {
        const struct pattern pattern = command->n_get > 0 ? parse_pattern(command->get[column])
                                                          : (struct pattern){.is_element = true};

        for (size_t row = 0; row < n; row++) {
            const size_t i = command->descending ? sorting->n - 1 - first - row : first + row;
            const struct item *item = sorting->order ? sorting->order[i] : &sorting->items[i];
            const int found =
                look_up(sorting, &pattern, item->element, &sorting->values[row * width + column]);

            kv_fiber_step();
            if (found < 0) {
                return found;
            }
            result->present[row * width + column] = found;
        }
    }
    return 0;
}

static uint64_t
bytes_of(const struct sorting *sorting, const Kv__SortResult *result, uint64_t overhead_bytes)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < result->n_values; i++) {
        bytes += sorting->values[i].size + overhead_bytes;
    }
    return bytes;
}

/* Moves the values of the result into a list. */
static int store(const struct sorting *sorting, Kv__SortResult *result)
{
    struct kv_machine *machine = sorting->machine;
    struct kv_answer *answer = sorting->answer;
    struct kv_collection list;
    int status = kv_machine_work(machine, result->n_values, answer);

    if (status == 0) {
        status = kv_machine_check_written(
            machine, bytes_of(sorting, result, RECORD_OVERHEAD_BYTES), answer);
    }
    if (status != 0) {
        return status;
    }
    kv_collection_create(
        &machine->store, kv_slice_of_proto(sorting->command->store), KV_MACHINE_TYPE_LIST, &list);
    for (size_t i = 0; i < result->n_values && status == 0; i++) {
        union kv_ref_memory memory;

        status = kv_machine_list_insert(
            &list, i, kv_ref_read(sorting->values[i], &memory), &answer->refusal);
    }
    if (status == 0) {
        kv_collection_commit(&list);
        result->stored = result->n_values;
        result->n_present = result->n_values = 0;
    }
    return status;
}

static int give(const struct sorting *sorting, Kv__SortResult *result)
{
    struct kv_machine *machine = sorting->machine;

    if (bytes_of(sorting, result, VALUE_OVERHEAD_BYTES) > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, sorting->answer, "give a limit, or store the result");
    }
    result->values = kv_reply_alloc(machine, result->n_values * sizeof *result->values);
    for (size_t i = 0; i < result->n_values; i++) {
        kv_fiber_step();
        result->values[i] =
            kv_proto_of_slice(kv_ref_copy(sorting->values[i], &machine->store.copies));
    }
    return 0;
}

int kv_run_sort(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    struct sorting sorting = {.machine = machine, .command = request->sort, .answer = answer};
    Kv__SortResult *result = kv_reply_alloc(machine, sizeof *result);
    int status = collect(&sorting);

    kv__sort_result__init(result);
    if (status == 0 && !sorting.command->unsorted) {
        status = sort(&sorting);
    }
    if (status == 0) {
        status = project(&sorting, result);
    }
    free(sorting.order);
    if (status == 0) {
        status = sorting.command->store.len > 0 ? store(&sorting, result) : give(&sorting, result);
    }
    if (status == 0) {
        answer->reply.result_case = KV__REPLY__RESULT_SORT;
        answer->reply.sort = result;
    }
    return status;
}
