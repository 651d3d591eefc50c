/* HyperLogLogs: strings in the format of types/hll.h. */
#include "server/machine/types/hll.h"
#include "common/reached.h"
#include "server/machine/commands/command.h"

/* ---------------------------------------------------------------- checks */

KV_VALIDATE_KEY(hll_add)

int kv_validate_hll_count(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__HllCount *command = request->hll_count;

    return kv_check_keys(command->keys, command->n_keys, "key", settings, ret_error);
}

int kv_validate_hll_merge(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__HllMerge *command = request->hll_merge;
    int status = kv_check_key(command->key, settings, ret_error);

    for (size_t i = 0; i < command->n_sources && status == 0; i++) {
        status = kv_check_key(command->sources[i], settings, ret_error);
    }
    return status;
}

/* ---------------------------------------------------------------- strings */

static int refuse_string(Kv__HllFault fault, struct kv_answer *answer)
{
    answer->refusal.hint.hll_fault = fault;
    return kv_error_set(&answer->refusal.error,
                        KV_WRONG_TYPE,
                        fault == KV__HLL_FAULT__HLL_FAULT_HEADER
                            ? "the key holds a string that is no HyperLogLog"
                            : "the key holds a HyperLogLog whose registers are corrupt");
}

/* As kv_read_string(), of a string with the header of a HyperLogLog. */
static int read_hll(struct kv_machine *machine,
                    ProtobufCBinaryData key,
                    int64_t revision,
                    struct kv_string *ret_string,
                    struct kv_answer *answer)
{
    const int status = kv_read_string(machine, key, revision, ret_string, answer);

    return status || !ret_string->record || kv_hll_has_header(ret_string->text)
               ? status
               : refuse_string(KV__HLL_FAULT__HLL_FAULT_HEADER, answer);
}

static int unite(struct kv_machine *machine,
                 uint8_t *registers,
                 const struct kv_string *string,
                 struct kv_answer *answer)
{
    const int status =
        kv_machine_work(machine, 1 + string->text.size / KV_HLL_ELEMENT_STEPS, answer);

    return status || !string->record || kv_hll_unite(registers, string->text)
               ? status
               : refuse_string(KV__HLL_FAULT__HLL_FAULT_REGISTERS, answer);
}

/* ---------------------------------------------------------------- changes */

/* The change of one key. */
struct change {
    struct kv_slice key;
    struct kv_string before;
    struct kv_hll hll;
};

static int begin_change(struct kv_machine *machine,
                        ProtobufCBinaryData key,
                        struct change *ret_change,
                        struct kv_answer *answer)
{
    const int status = read_hll(machine, key, 0, &ret_change->before, answer);

    ret_change->key = kv_slice_of_proto(key);
    return status || kv_hll_open(&ret_change->hll, ret_change->before.text)
               ? status
               : refuse_string(KV__HLL_FAULT__HLL_FAULT_REGISTERS, answer);
}

static int count_steps(struct kv_machine *machine, struct kv_hll *hll, struct kv_answer *answer)
{
    const uint64_t elements = hll->steps / KV_HLL_ELEMENT_STEPS;

    hll->steps %= KV_HLL_ELEMENT_STEPS;
    return elements > 0 ? kv_machine_work(machine, elements, answer) : 0;
}

/* Makes a new version, unless it would have the same bytes. */
static int
commit_change(struct kv_machine *machine, struct change *change, struct kv_answer *answer)
{
    const struct kv_slice string = kv_hll_finish(&change->hll);
    const struct kv_life life = kv_record_life(change->before.record);
    const int status = kv_check_value_size(machine, string.size, answer);

    if (status == 0 && !kv_slice_equal(string, change->before.text)) {
        kv_put_string(machine, change->key, string, &life);
        answer->result.done.done = true;
    }
    return status;
}

int kv_run_hll_add(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__HllAdd *command = request->hll_add;
    struct change change;
    bool has_risen = false;
    int status = kv_machine_work(machine, command->n_elements, answer);

    if (status == 0) {
        status = begin_change(machine, command->key, &change, answer);
    }
    for (size_t i = 0; i < command->n_elements && status == 0; i++) {
        has_risen |= kv_hll_insert(&change.hll, kv_slice_of_proto(command->elements[i]));
        status = count_steps(machine, &change.hll, answer);
    }
    kv__done_result__init(&answer->result.done);
    if (status == 0 && (has_risen || !change.before.record)) {
        status = commit_change(machine, &change, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, HLL_ADD, hll_add, done);
    }
    return status;
}

int kv_run_hll_merge(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__HllMerge *command = request->hll_merge;
    uint8_t registers[KV_HLL_REGISTERS] = {0};
    struct change change;
    int status = begin_change(machine, command->key, &change, answer);

    for (size_t i = 0; i < command->n_sources && status == 0; i++) {
        struct kv_string source;

        status = read_hll(machine, command->sources[i], 0, &source, answer);
        if (status == 0) {
            status = unite(machine, registers, &source, answer);
        }
        if (status == 0 && source.record && kv_hll_is_dense(source.text)) {
            kv_hll_make_dense(&change.hll);
        }
    }
    for (unsigned i = 0; i < KV_HLL_REGISTERS && status == 0; i++) {
        if (registers[i] > 0 && kv_hll_raise(&change.hll, i, registers[i])) {
            KV_REACHED("hll-merged");
        }
        change.hll.steps++;
        status = count_steps(machine, &change.hll, answer);
    }
    kv__done_result__init(&answer->result.done);
    if (status == 0) {
        status = commit_change(machine, &change, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, HLL_MERGE, hll_merge, done);
    }
    return status;
}

/* ---------------------------------------------------------------- counts */

int kv_run_hll_count(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__HllCount *command = request->hll_count;
    Kv__CountResult *result = &answer->result.count;
    uint8_t registers[KV_HLL_REGISTERS] = {0};
    bool is_cached = false;
    int status = kv_machine_work(machine, KV_HLL_REGISTERS / KV_HLL_ELEMENT_STEPS, answer);

    kv__count_result__init(result);
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        struct kv_string string;

        status = read_hll(machine, command->keys[i], command->at_revision, &string, answer);
        /* A read cannot store an estimate, so only a string from redis has one. */
        is_cached = status == 0 && command->n_keys == 1 && string.record &&
                    kv_hll_cached(string.text, &result->count);
        if (status == 0 && !is_cached) {
            status = unite(machine, registers, &string, answer);
        }
    }
    if (status == 0) {
        result->count = is_cached ? result->count : kv_hll_estimate(registers);
        KV_ANSWER(answer, HLL_COUNT, hll_count, count);
    }
    return status;
}
