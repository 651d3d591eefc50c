/* Additions to strings and fields that hold decimal numbers. */
#include "common/math/decimal.h"
#include "server/machine/commands/command.h"
#include "server/machine/types/map.h"

int kv_validate_decimal_add(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__DecimalAdd *command = request->decimal_add;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status == 0 && command->part_case == KV__DECIMAL_ADD__PART_FIELD) {
        status = kv_check_names(&command->field, 1, "field", settings, ret_error);
    }
    if (status == 0 && !kv_decimal_is_valid(kv_slice_of_proto(command->delta))) {
        return kv_error_set(
            ret_error, KV_INVALID, "delta is no decimal number such as -1.5 or 2e3");
    }
    return status;
}

/* Replaces *value by the sum, which also becomes the result. */
static int add(struct kv_machine *machine,
               const Kv__DecimalAdd *command,
               struct kv_slice *value,
               struct kv_answer *answer)
{
    Kv__ElementsResult *result = &answer->result.elements;
    char *sum = kv_reply_alloc(machine, KV_DECIMAL_BYTES);
    const int size = kv_decimal_sum(*value, kv_slice_of_proto(command->delta), sum);

    if (size < 0) {
        return kv_error_set(&answer->refusal.error,
                            size,
                            size == KV_OVERFLOW ? "the sum would be beyond the range of a double"
                                                : "the value is no decimal number");
    }
    *value = kv_slice_of(sum, (size_t)size);
    kv__elements_result__init(result);
    result->elements = kv_reply_alloc(machine, sizeof *result->elements);
    result->elements[result->n_elements++] = kv_proto_of_slice(*value);
    KV_ANSWER(answer, DECIMAL_ADD, decimal_add, elements);
    return 0;
}

static int
add_to_string(struct kv_machine *machine, const Kv__DecimalAdd *command, struct kv_answer *answer)
{
    const struct kv_slice key = kv_slice_of_proto(command->key);
    const struct kv_record *record = kv_store_get(&machine->store, key);
    const struct kv_life life = kv_record_life(record);
    struct kv_slice value = kv_slice_str("0");
    int status;

    if (record && !kv_record_text(machine, record, &value)) {
        return kv_wrong_type(&answer->refusal, record, KV_MACHINE_TYPE_STRING);
    }
    status = add(machine, command, &value, answer);
    if (status == 0) {
        kv_put_string(machine, key, value, &life);
    }
    return status;
}

static int
add_to_field(struct kv_machine *machine, const Kv__DecimalAdd *command, struct kv_answer *answer)
{
    const struct kv_slice name = kv_slice_of_proto(command->field);
    struct kv_collection hash;
    struct kv_slice value;
    int status = kv_open_hash(machine, command->key, 0, answer, &hash);

    if (status != 0) {
        return status;
    }
    if (!kv_map_find(&hash, name, &value)) {
        value = kv_slice_str("0");
    }
    status = add(machine, command, &value, answer);
    if (status == 0) {
        (void)kv_map_put_until(&hash, name, value, kv_map_expires_at_ms(&hash, name));
        kv_collection_commit(&hash);
    }
    return status;
}

int kv_run_decimal_add(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    return request->decimal_add->part_case == KV__DECIMAL_ADD__PART_FIELD
               ? add_to_field(machine, request->decimal_add, answer)
               : add_to_string(machine, request->decimal_add, answer);
}
