/* Hashes: fields with values. */
#include "common/text/number.h"
#include "server/machine/commands/command.h"
#include "server/machine/store/memory.h"
#include "server/machine/types/map.h"

#include <stdlib.h>

/* Bytes of a field on the wire besides name and value, at most. */
enum { FIELD_OVERHEAD_BYTES = 24 };

/* ---------------------------------------------------------------- checks */

/* The names of fields as an array of bytes. */
static int check_fields(const Kv__HashSet *command,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    ProtobufCBinaryData *names;
    int status = 0;

    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        status = kv_check_field(
            command->fields[i]->name, command->fields[i]->value, settings, ret_error);
    }
    if (status != 0) {
        return status;
    }
    if (command->n_fields == 1) {
        return kv_check_names(&command->fields[0]->name, 1, "field", settings, ret_error);
    }
    names = kv_machine_alloc((command->n_fields + 1) * sizeof *names);
    for (size_t i = 0; i < command->n_fields; i++) {
        names[i] = command->fields[i]->name;
    }
    status = kv_check_names_in_order(names, command->n_fields, "field", settings, ret_error);
    free(names);
    return status;
}

int kv_validate_hash_set(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    int status = kv_check_key(request->hash_set->key, settings, ret_error);

    return status ? status : check_fields(request->hash_set, settings, ret_error);
}

int kv_validate_hash_get(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__HashGet *command = request->hash_get;
    int status = kv_check_key(command->key, settings, ret_error);

    return status
               ? status
               : kv_check_names(command->fields, command->n_fields, "field", settings, ret_error);
}

KV_VALIDATE_KEY(hash_get_all)

int kv_validate_hash_delete(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__HashDelete *command = request->hash_delete;
    int status = kv_check_key(command->key, settings, ret_error);

    return status ? status
                  : kv_check_names_in_order(
                        command->fields, command->n_fields, "field", settings, ret_error);
}

int kv_validate_hash_exists(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__HashExists *command = request->hash_exists;
    int status = kv_check_key(command->key, settings, ret_error);

    return status
               ? status
               : kv_check_names(command->fields, command->n_fields, "field", settings, ret_error);
}

KV_VALIDATE_KEY(hash_len)
KV_VALIDATE_KEY(hash_random)

int kv_validate_hash_add(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__HashAdd *command = request->hash_add;
    int status = kv_check_key(command->key, settings, ret_error);

    return status ? status : kv_check_names(&command->field, 1, "field", settings, ret_error);
}

int kv_validate_hash_scan(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    int status = kv_check_key(request->hash_scan->key, settings, ret_error);

    return status ? status : kv_check_cursor(request->hash_scan->cursor, settings, ret_error);
}

int kv_validate_hash_names(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    int status = kv_check_key(request->hash_names->key, settings, ret_error);

    return status ? status : kv_check_cursor(request->hash_names->cursor, settings, ret_error);
}

/* ---------------------------------------------------------------- changes */

int kv_open_hash(struct kv_machine *machine,
                 ProtobufCBinaryData key,
                 int64_t revision,
                 struct kv_answer *answer,
                 struct kv_collection *ret_hash)
{
    return kv_collection_open(&machine->store,
                              kv_slice_of_proto(key),
                              KV_MACHINE_TYPE_HASH,
                              revision,
                              &answer->refusal,
                              ret_hash);
}

static int
check_ttls(const struct kv_machine *machine, const Kv__HashSet *command, struct kv_answer *answer)
{
    int status = 0;

    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        status = kv_check_ttl(machine, command->fields[i]->ttl_ms, answer);
    }
    return status;
}

static int
check_presence(struct kv_collection *hash, const Kv__HashSet *command, struct kv_answer *answer)
{
    for (size_t i = 0; (command->if_absent || command->if_present) && i < command->n_fields; i++) {
        const bool exists = kv_map_has(hash, kv_slice_of_proto(command->fields[i]->name));

        if (exists ? command->if_absent : command->if_present) {
            return kv_error_set(&answer->refusal.error,
                                exists ? KV_EXISTS : KV_NOT_FOUND,
                                exists ? "field %zu of the command exists"
                                       : "field %zu of the command is absent",
                                i);
        }
    }
    return 0;
}

int kv_run_hash_set(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__HashSet *command = request->hash_set;
    struct kv_collection hash;
    uint64_t added = 0;
    int status = kv_open_hash(machine, command->key, 0, answer, &hash);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_fields, answer);
    }
    if (status == 0) {
        status = check_ttls(machine, command, answer);
    }
    if (status == 0) {
        status = check_presence(&hash, command, answer);
    }
    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < command->n_fields; i++) {
        const Kv__HashField *field = command->fields[i];
        const struct kv_slice name = kv_slice_of_proto(field->name);
        const int64_t end_ms = command->keep_ttl && field->ttl_ms == 0
                                   ? kv_map_expires_at_ms(&hash, name)
                                   : kv_ttl_end_ms(machine, field->ttl_ms);

        added += kv_map_put_until(&hash, name, kv_slice_of_proto(field->value), end_ms);
    }
    kv_collection_commit(&hash);
    kv_answer_count(answer, added);
    KV_ANSWER(answer, HASH_SET, hash_set, count);
    return 0;
}

int kv_run_hash_delete(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__HashDelete *command = request->hash_delete;
    struct kv_collection hash;
    int status = kv_open_hash(machine, command->key, 0, answer, &hash);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_fields, answer);
    }
    if (status == 0) {
        status = kv_begin_outcomes(machine, command->each ? command->n_fields : 0, answer);
    }
    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < command->n_fields; i++) {
        const bool was_there = kv_map_remove(&hash, kv_slice_of_proto(command->fields[i]));

        kv_add_outcome(answer, was_there ? KV_OUTCOME_DELETED : KV_OUTCOME_ABSENT);
    }
    kv_collection_commit(&hash);
    KV_ANSWER(answer, HASH_DELETE, hash_delete, count);
    return 0;
}

int kv_run_hash_add(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__HashAdd *command = request->hash_add;
    struct kv_slice name = kv_slice_of_proto(command->field);
    struct kv_slice value;
    struct kv_collection hash;
    char text[KV_INT64_DIGITS_MAX];
    int64_t number = 0;
    int status = kv_open_hash(machine, command->key, 0, answer, &hash);

    if (status != 0) {
        return status;
    }
    if (kv_map_find(&hash, name, &value) && !kv_int64_parse(value, &number)) {
        return kv_error_set(&answer->refusal.error,
                            kv_machine_version(machine) >= 7 ? KV_NOT_A_NUMBER : KV_WRONG_TYPE,
                            "the field holds no decimal number");
    }
    if (__builtin_add_overflow(number, command->delta, &number)) {
        return kv_error_set(
            &answer->refusal.error, KV_OVERFLOW, "the field would be beyond 64 bits");
    }
    value = kv_slice_of(text, kv_int64_format(number, text));
    (void)kv_map_put_until(&hash, name, value, kv_map_expires_at_ms(&hash, name));
    kv_collection_commit(&hash);
    kv__counter_result__init(&answer->result.counter);
    answer->result.counter.value = number;
    KV_ANSWER(answer, HASH_ADD, hash_add, counter);
    return 0;
}

/* ---------------------------------------------------------------- reads */

int kv_run_hash_get(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__HashGet *command = request->hash_get;
    Kv__HashGetResult *result = &answer->result.hash_get;
    /* Version 2 answered in the log with the value of a neighbour. */
    const bool is_empty_if_absent = machine->reading || kv_machine_version(machine) >= 3;
    struct kv_collection hash;
    uint64_t bytes = 0;
    int status = kv_open_hash(machine, command->key, command->at_revision, answer, &hash);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_fields, answer);
    }
    if (status != 0) {
        return status;
    }
    kv__hash_get_result__init(result);
    result->n_present = result->n_values = command->n_fields;
    result->present = kv_reply_alloc(machine, result->n_present * sizeof *result->present);
    result->values = kv_reply_alloc(machine, result->n_values * sizeof *result->values);
    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);
        struct kv_slice value = {0};

        result->present[i] = kv_map_find(&hash, kv_slice_of_proto(command->fields[i]), &value);
        if (!result->present[i] && is_empty_if_absent) {
            value = (struct kv_slice){0};
        }
        result->values[i] = kv_proto_of_slice(value);
        bytes += value.size + FIELD_OVERHEAD_BYTES;
        if (bytes > kv_reply_room(machine)) {
            kv_copies_rewind(&machine->store.copies, mark);
        }
        status = kv_machine_work(machine, 0, answer);
    }
    if (status != 0) {
        return status;
    }
    if (bytes > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "ask for fewer fields at once");
    }
    KV_ANSWER(answer, HASH_GET, hash_get, hash_get);
    return 0;
}

int kv_run_hash_exists(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__HashExists *command = request->hash_exists;
    Kv__PresentResult *result = &answer->result.present;
    struct kv_collection hash;
    int status = kv_open_hash(machine, command->key, command->at_revision, answer, &hash);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_fields, answer);
    }
    if (status != 0) {
        return status;
    }
    kv__present_result__init(result);
    result->n_present = command->n_fields;
    result->present = kv_reply_alloc(machine, result->n_present * sizeof *result->present);
    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        result->present[i] = kv_map_has(&hash, kv_slice_of_proto(command->fields[i]));
        status = kv_machine_work(machine, 0, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, HASH_EXISTS, hash_exists, present);
    }
    return status;
}

int kv_run_hash_len(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    struct kv_collection hash;
    int status = kv_open_hash(
        machine, request->hash_len->key, request->hash_len->at_revision, answer, &hash);

    if (status != 0) {
        return status;
    }
    kv_answer_count(answer, kv_collection_count(&hash));
    KV_ANSWER(answer, HASH_LEN, hash_len, count);
    return 0;
}

static Kv__HashField *make_field(struct kv_machine *machine, const struct kv_element *element)
{
    Kv__HashField *field = kv_reply_alloc(machine, sizeof *field);

    kv__hash_field__init(field);
    field->name = kv_proto_of_slice(element->name);
    field->value = kv_proto_of_slice(element->value);
    if (element->expires_at_ms != 0) {
        field->ttl_ms = (uint64_t)kv_remaining_ms(machine, element->expires_at_ms);
    }
    return field;
}

/* Gives fields behind the name `after` as long as they fit; tells whether there are more. */
static int collect_fields(struct kv_machine *machine,
                          struct kv_collection *hash,
                          struct kv_slice after,
                          uint64_t limit,
                          struct kv_answer *answer)
{
    Kv__HashFieldsResult *result = &answer->result.hash_fields;
    uint64_t room = kv_reply_room(machine);
    struct kv_map_cursor cursor;
    struct kv_element element;
    size_t capacity = 0;
    int status = kv_map_page_name(hash, &after, &answer->refusal);

    kv__hash_fields_result__init(result);
    kv_map_seek(hash, after, &cursor);
    while (status == 0 && kv_map_next(&cursor, &element)) {
        uint64_t cost = element.name.size + element.value.size + FIELD_OVERHEAD_BYTES;

        if (after.size > 0 && kv_slice_equal(element.name, after)) {
            continue;
        }
        if (result->n_fields > 0 && (result->n_fields >= limit || cost > room)) {
            const ProtobufCBinaryData last = result->fields[result->n_fields - 1]->name;

            result->cursor = kv_proto_of_slice(kv_map_page_end(hash, kv_slice_of_proto(last)));
            result->more = result->cursor.len > 0;
            if (result->more) {
                break;
            }
            /* No cursor leads behind the empty name: one more goes with it. */
            if (cost > room) {
                return kv_reply_too_large(machine, answer, "get the fields by their names");
            }
        }
        status = kv_machine_work(machine, cursor.n_visited, answer);
        cursor.n_visited = 0;
        if (status != 0) {
            break;
        }
        result->fields = kv_reply_grow(
            machine, result->fields, result->n_fields, &capacity, sizeof(Kv__HashField *));
        result->fields[result->n_fields++] = make_field(machine, &element);
        room -= cost < room ? cost : room;
    }
    return status;
}

int kv_run_hash_get_all(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const Kv__HashGetAll *command = request->hash_get_all;
    struct kv_collection hash;
    int status = kv_open_hash(machine, command->key, command->at_revision, answer, &hash);

    if (status == 0) {
        status = collect_fields(machine, &hash, kv_slice_of(NULL, 0), UINT64_MAX, answer);
    }
    if (status == 0 && answer->result.hash_fields.more) {
        status = kv_reply_too_large(machine, answer, "scan the hash in pieces");
    }
    if (status == 0) {
        KV_ANSWER(answer, HASH_GET_ALL, hash_get_all, hash_fields);
    }
    return status;
}

int kv_run_hash_scan(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__HashScan *command = request->hash_scan;
    Kv__HashFieldsResult *result = &answer->result.hash_fields;
    uint64_t limit = command->limit ? command->limit : UINT64_MAX;
    struct kv_collection hash;
    int status = kv_open_hash(machine, command->key, command->at_revision, answer, &hash);

    if (limit > kv_page_elements(machine) / 2) {
        limit = kv_page_elements(machine) / 2;
    }
    if (status == 0) {
        status = collect_fields(machine, &hash, kv_slice_of_proto(command->cursor), limit, answer);
    }
    if (status == 0 && command->with_rest && result->more) {
        result->rest = kv_map_count_after(
            &hash, kv_slice_of_proto(result->fields[result->n_fields - 1]->name));
    }
    if (status == 0) {
        KV_ANSWER(answer, HASH_SCAN, hash_scan, hash_fields);
    }
    return status;
}

int kv_run_hash_names(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__HashNames *command = request->hash_names;
    struct kv_collection hash;
    int status = kv_open_hash(machine, command->key, command->at_revision, answer, &hash);

    if (status == 0) {
        status = kv_collect_names(
            machine, &hash, kv_slice_of_proto(command->cursor), command->limit, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, HASH_NAMES, hash_names, elements);
    }
    return status;
}

int kv_run_hash_random(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__HashRandom *command = request->hash_random;
    Kv__HashFieldsResult *result = &answer->result.hash_fields;
    struct kv_choice choice = {.n = command->count, .repeats = command->repeats};
    struct kv_collection hash;
    uint64_t bytes = 0;
    int status = kv_open_hash(machine, command->key, 0, answer, &hash);

    if (status == 0) {
        status = kv_choose(machine, kv_collection_count(&hash), &choice, answer);
    }
    if (status != 0) {
        return status;
    }
    kv__hash_fields_result__init(result);
    result->n_fields = choice.n;
    result->fields = kv_reply_alloc(machine, choice.n * sizeof(Kv__HashField *));
    for (size_t i = 0; i < choice.n && bytes <= kv_reply_room(machine); i++) {
        struct kv_element element;

        kv_map_nth(&hash, choice.positions[i], &element);
        result->fields[i] = make_field(machine, &element);
        bytes += element.name.size + element.value.size + FIELD_OVERHEAD_BYTES;
    }
    if (bytes > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "ask for fewer fields at once");
    }
    KV_ANSWER(answer, HASH_RANDOM, hash_random, hash_fields);
    return 0;
}
