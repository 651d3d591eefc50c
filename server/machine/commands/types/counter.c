/* Counters: signed 64-bit numbers. A string of digits is one too, and stays a string. */
#include "common/text/number.h"
#include "server/machine/commands/command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

int kv_validate_counter_add(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__CounterAdd *command = request->counter_add;

    if (command->unsigned_delta_case != KV__COUNTER_ADD__UNSIGNED_DELTA__NOT_SET &&
        (command->delta != 0 || command->min || command->max)) {
        return kv_error_set(
            ret_error, KV_INVALID, "increment and decrement go without delta, min and max");
    }
    if (command->min && command->max && command->min->value > command->max->value) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the least value %" PRId64 " is above the greatest, %" PRId64,
                            command->min->value,
                            command->max->value);
    }
    return kv_check_key(command->key, settings, ret_error);
}

int kv_validate_counter_get(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    return kv_check_key(request->counter_get->key, settings, ret_error);
}

int kv_validate_counter_set(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    return kv_check_key(request->counter_set->key, settings, ret_error);
}

struct counter {
    const struct kv_record *record; /* NULL: the key is absent */
    int64_t value;
};

static int get_counter(struct kv_machine *machine,
                       struct kv_slice key,
                       int64_t revision,
                       struct counter *ret_counter,
                       struct kv_answer *answer)
{
    const struct kv_record *record;
    int status = kv_store_check_key_at(&machine->store, key, revision, &answer->refusal);

    if (status != 0) {
        return status;
    }
    record = kv_store_get_at(&machine->store, key, revision);
    *ret_counter = (struct counter){.record = record};
    if (!record || kv_record_number(machine, record, &ret_counter->value)) {
        return 0;
    }
    if (record->type != KV_MACHINE_TYPE_STRING || kv_machine_version(machine) < 7) {
        return kv_wrong_type(&answer->refusal, record, KV_MACHINE_TYPE_COUNTER);
    }
    return kv_error_set(&answer->refusal.error,
                        KV_NOT_A_NUMBER,
                        "the string is not a whole number of 64 bits in plain digits");
}

/* As what it was before: a counter, or a string of digits. */
static void put_counter(struct kv_machine *machine,
                        struct kv_slice key,
                        const struct counter *before,
                        int64_t value,
                        const struct kv_life *life)
{
    const bool is_string = before->record && before->record->type == KV_MACHINE_TYPE_STRING;
    char digits[KV_INT64_DIGITS_MAX];
    const size_t size = is_string ? kv_int64_format(value, digits) : 8;
    struct kv_record *record =
        kv_store_begin(&machine->store,
                       key,
                       is_string ? KV_MACHINE_TYPE_STRING : KV_MACHINE_TYPE_COUNTER,
                       size,
                       life);

    if (is_string) {
        memcpy(record->bytes + key.size, digits, size);
    } else {
        kv_put_u64(record->bytes + key.size, (uint64_t)value);
    }
    kv_store_commit(&machine->store, record);
}

static void answer_counter(struct kv_answer *answer, int64_t value)
{
    kv__counter_result__init(&answer->result.counter);
    answer->result.counter.value = value;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static bool parse_unsigned(struct kv_slice text, uint64_t *ret_value)
{
    size_t at = 0, end = text.size;

    while (at < end && is_blank(text.data[at])) {
        at++;
    }
    while (at < end && is_blank(text.data[end - 1])) {
        end--;
    }
    at += at < end && text.data[at] == '+';
    *ret_value = 0;
    for (size_t i = at; i < end; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' ||
            __builtin_mul_overflow(*ret_value, 10, ret_value) ||
            __builtin_add_overflow(*ret_value, text.data[i] - '0', ret_value)) {
            return false;
        }
    }
    return at < end;
}

static int
add_unsigned(struct kv_machine *machine, const Kv__CounterAdd *command, struct kv_answer *answer)
{
    const struct kv_slice key = kv_slice_of_proto(command->key);
    const struct kv_record *record = kv_store_get(&machine->store, key);
    struct kv_life life = kv_record_life(record);
    uint64_t value = (uint64_t)command->initial;
    char digits[KV_INT64_DIGITS_MAX + 1];
    struct kv_slice text;
    const int status = kv_check_ttl(machine, command->ttl_ms, answer);

    if (status != 0) {
        return status;
    }
    if (!record) {
        life.expires_at_ms = kv_ttl_end_ms(machine, command->ttl_ms);
    } else if (!kv_record_text(machine, record, &text)) {
        return kv_wrong_type(&answer->refusal, record, KV_MACHINE_TYPE_STRING);
    } else if (!parse_unsigned(text, &value)) {
        return kv_error_set(&answer->refusal.error,
                            KV_NOT_A_NUMBER,
                            "the value is not an unsigned number of 64 bits");
    }
    if (command->unsigned_delta_case == KV__COUNTER_ADD__UNSIGNED_DELTA_INCREMENT) {
        value += command->increment;
    } else {
        value -= command->decrement < value ? command->decrement : value;
    }
    text = kv_slice_of(digits, (size_t)snprintf(digits, sizeof digits, "%" PRIu64, value));
    kv_put_string(machine, key, text, &life);
    answer_counter(answer, (int64_t)value);
    KV_ANSWER(answer, COUNTER_ADD, counter_add, counter);
    return 0;
}

static int
add_signed(struct kv_machine *machine, const Kv__CounterAdd *command, struct kv_answer *answer)
{
    struct kv_slice key = kv_slice_of_proto(command->key);
    struct counter counter = {0};
    int status = get_counter(machine, key, 0, &counter, answer);
    struct kv_life life;
    int64_t before, value;

    if (status == 0) {
        status = kv_check_ttl(machine, command->ttl_ms, answer);
    }
    if (status != 0) {
        return status;
    }
    life = kv_record_life(counter.record);
    if (!counter.record) {
        life.expires_at_ms = kv_ttl_end_ms(machine, command->ttl_ms);
    }
    before = counter.record ? counter.value : command->initial;
    if (__builtin_add_overflow(before, command->delta, &value)) {
        return kv_error_set(&answer->refusal.error,
                            KV_OVERFLOW,
                            "%" PRId64 " plus %" PRId64 " is beyond 64 bits",
                            before,
                            command->delta);
    }
    if ((command->min && value < command->min->value) ||
        (command->max && value > command->max->value)) {
        return kv_error_set(&answer->refusal.error,
                            KV_OUT_OF_BOUNDS,
                            "%" PRId64 " plus %" PRId64 " is %s the bound",
                            before,
                            command->delta,
                            command->min && value < command->min->value ? "below" : "above");
    }
    if (!counter.record || value != before) {
        put_counter(machine, key, &counter, value, &life);
    }
    answer_counter(answer, value);
    KV_ANSWER(answer, COUNTER_ADD, counter_add, counter);
    return 0;
}

int kv_run_counter_add(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__CounterAdd *command = request->counter_add;

    if (command->if_present && !kv_store_get(&machine->store, kv_slice_of_proto(command->key))) {
        return kv_answer_not_found(answer);
    }
    return command->unsigned_delta_case == KV__COUNTER_ADD__UNSIGNED_DELTA__NOT_SET
               ? add_signed(machine, command, answer)
               : add_unsigned(machine, command, answer);
}

int kv_run_counter_get(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__CounterGet *command = request->counter_get;
    struct counter counter = {0};
    int status = get_counter(
        machine, kv_slice_of_proto(command->key), command->at_revision, &counter, answer);

    if (status != 0) {
        return status;
    }
    if (!counter.record) {
        return kv_answer_not_found(answer);
    }
    answer_counter(answer, counter.value);
    KV_ANSWER(answer, COUNTER_GET, counter_get, counter);
    return 0;
}

int kv_run_counter_set(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__CounterSet *command = request->counter_set;
    struct kv_slice key = kv_slice_of_proto(command->key);
    struct counter counter = {0};
    int status = get_counter(machine, key, 0, &counter, answer);

    if (status != 0) {
        return status;
    }
    if (!counter.record || counter.value != command->value) {
        const struct kv_life life = kv_record_life(counter.record);

        put_counter(machine, key, &counter, command->value, &life);
    }
    answer_counter(answer, command->value);
    KV_ANSWER(answer, COUNTER_SET, counter_set, counter);
    return 0;
}
