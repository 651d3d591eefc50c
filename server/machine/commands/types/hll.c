/* HyperLogLogs: strings in the format of types/hll.h. */
#include "server/machine/types/hll.h"
#include "common/assert.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/commands/command.h"
#include "server/machine/types/vectors/vectors.h"

#include <string.h>
#include <xxhash.h>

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

/* A key's HyperLogLog. */
struct stored {
    struct kv_string string;
    struct kv_slice text;               /* of a paged string only the header, until load() */
    uint8_t copy[KV_HLL_BYTES_MAX + 1]; /* one more, so that a longer string stays corrupt */
};

/* As kv_read_string(), of a string with the header of a HyperLogLog. */
static int read_hll(struct kv_machine *machine,
                    ProtobufCBinaryData key,
                    int64_t revision,
                    struct stored *ret_stored,
                    struct kv_answer *answer)
{
    struct kv_string *string = &ret_stored->string;
    const int status = kv_read_string(machine, key, revision, string, answer);

    ret_stored->text = kv_slice_of(string->flat, string->size);
    if (kv_string_is_paged(string)) {
        kv_string_copy(&machine->store, string, 0, KV_HLL_HEADER_BYTES, ret_stored->copy);
        ret_stored->text =
            kv_slice_of(ret_stored->copy, kv_min_size(string->size, sizeof ret_stored->copy));
    }
    return status || !string->record || kv_hll_has_header(ret_stored->text)
               ? status
               : refuse_string(KV__HLL_FAULT__HLL_FAULT_HEADER, answer);
}

static struct kv_slice load(struct kv_machine *machine, struct stored *stored)
{
    if (kv_string_is_paged(&stored->string)) {
        kv_string_copy(&machine->store, &stored->string, 0, stored->text.size, stored->copy);
    }
    return stored->text;
}

static bool is_dense(const struct stored *stored)
{
    return stored->string.record && kv_hll_is_dense(stored->text);
}

static int
count_string(struct kv_machine *machine, const struct stored *stored, struct kv_answer *answer)
{
    return kv_machine_work(machine, 1 + stored->text.size / KV_HLL_ELEMENT_STEPS, answer);
}

static int unite(struct kv_machine *machine,
                 uint8_t *registers,
                 struct stored *stored,
                 struct kv_answer *answer)
{
    const int status = count_string(machine, stored, answer);

    return status || !stored->string.record || kv_hll_unite(registers, load(machine, stored))
               ? status
               : refuse_string(KV__HLL_FAULT__HLL_FAULT_REGISTERS, answer);
}

/* ---------------------------------------------------------------- changes */

/* The change of one key. */
struct change {
    struct kv_slice key;
    struct stored before;
    struct kv_hll hll;
};

static int begin_change(struct kv_machine *machine,
                        ProtobufCBinaryData key,
                        struct change *ret_change,
                        struct kv_answer *answer)
{
    ret_change->key = kv_slice_of_proto(key);
    return read_hll(machine, key, 0, &ret_change->before, answer);
}

static int
open_registers(struct kv_machine *machine, struct change *change, struct kv_answer *answer)
{
    return kv_hll_open(&change->hll, load(machine, &change->before))
               ? 0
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
    const struct kv_life life = kv_record_life(change->before.string.record);
    const int status = kv_check_value_size(machine, string.size, answer);

    if (status == 0 && !kv_slice_equal(string, change->before.text)) {
        kv_put_string(machine, change->key, string, &life);
        answer->result.done.done = true;
    }
    return status;
}

static int add_to_sparse(struct kv_machine *machine,
                         const Kv__HllAdd *command,
                         struct change *change,
                         struct kv_answer *answer)
{
    bool is_changed = !change->before.string.record;
    int status = open_registers(machine, change, answer);

    for (size_t i = 0; i < command->n_elements && status == 0; i++) {
        kv_fiber_step();
        is_changed |= kv_hll_insert(&change->hll, kv_slice_of_proto(command->elements[i]));
        status = count_steps(machine, &change->hll, answer);
    }
    return status == 0 && is_changed ? commit_change(machine, change, answer) : status;
}

/* Touches only the header and the pages of the elements' registers. */
static int add_to_dense(struct kv_machine *machine,
                        const Kv__HllAdd *command,
                        const struct change *change,
                        struct kv_answer *answer)
{
    const struct kv_string_edit edit =
        kv_plan_edit(machine, change->key, &change->before.string, 0, 0);
    uint8_t header[KV_HLL_HEADER_BYTES], group[KV_HLL_GROUP_BYTES];
    struct kv_string_draft draft;
    bool has_risen = false;
    int status;

    kv_draft_init(&draft, &edit, command->n_elements);
    for (size_t i = 0; i < command->n_elements; i++) {
        const struct kv_hll_place place = kv_hll_place_of(kv_slice_of_proto(command->elements[i]));

        kv_draft_read(&draft, place.offset, sizeof group, group);
        if (kv_hll_raise_group(group, place.index, place.value)) {
            kv_draft_write(&draft, place.offset, kv_slice_of(group, sizeof group));
            has_risen = true;
        }
    }
    status = has_risen ? kv_check_value_size(machine, edit.size, answer) : 0;
    if (status == 0 && has_risen) {
        memcpy(header, change->before.text.data, sizeof header);
        if (kv_hll_mark_stale(header)) {
            kv_draft_write(&draft, 0, kv_slice_of(header, sizeof header));
        }
        kv_draft_commit(&draft);
        answer->result.done.done = true;
    }
    kv_draft_deinit(&draft);
    return status;
}

int kv_run_hll_add(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__HllAdd *command = request->hll_add;
    struct change change;
    int status = kv_machine_work(machine, command->n_elements, answer);

    if (status == 0) {
        status = begin_change(machine, command->key, &change, answer);
    }
    kv__done_result__init(&answer->result.done);
    if (status == 0) {
        status = is_dense(&change.before) ? add_to_dense(machine, command, &change, answer)
                                          : add_to_sparse(machine, command, &change, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, HLL_ADD, hll_add, done);
    }
    return status;
}

/* Each register is a step, also one that is skipped. Skipped steps become work one element at a
 * time, because a transaction goes on with the work at which an operation has failed. */
static int
merge(struct kv_machine *machine, struct kv_hll *hll, uint8_t *registers, struct kv_answer *answer)
{
    const struct kv_slice header = {hll->bytes, KV_HLL_HEADER_BYTES};
    int status = 0;

    for (unsigned i = 0; i < KV_HLL_REGISTERS && status == 0; i++) {
        const size_t most = kv_min_size(KV_HLL_REGISTERS - 1 - i, KV_HLL_ELEMENT_STEPS);
        const size_t skipped =
            kv_hll_is_dense(header) ? most : kv_vectors()->skip(registers + i + 1, most, 0);

        if (registers[i] > 0 && kv_hll_raise(hll, i, registers[i])) {
            KV_REACHED("hll-merged");
        }
        hll->steps++;
        status = count_steps(machine, hll, answer);
        hll->steps += skipped;
        status = status ? status : count_steps(machine, hll, answer);
        i += (unsigned)skipped;
    }
    if (kv_hll_is_dense(header)) {
        kv_hll_raise_dense(hll, registers);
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

    status = status ? status : open_registers(machine, &change, answer);
    for (size_t i = 0; i < command->n_sources && status == 0; i++) {
        struct stored source;

        status = read_hll(machine, command->sources[i], 0, &source, answer);
        if (status == 0) {
            status = unite(machine, registers, &source, answer);
        }
        if (status == 0 && is_dense(&source)) {
            kv_hll_make_dense(&change.hll);
        }
    }
    status = status ? status : merge(machine, &change.hll, registers, answer);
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

/* False: the registers are corrupt. */
static bool estimate(struct kv_slice string, uint64_t *ret_estimate)
{
    uint8_t registers[KV_HLL_REGISTERS];

    if (!kv_hll_is_dense(string)) {
        return kv_hll_estimate_sparse(string, ret_estimate);
    }
    memset(registers, 0, sizeof registers);
    KV_ASSERT(kv_hll_unite(registers, string));
    *ret_estimate = kv_hll_estimate(registers);
    return true;
}

/* As estimate(), through the machine's memos. Not for a write: its key may have several versions
 * of one revision, and its result must not depend on the node. */
static bool recall(struct kv_machine *machine, struct stored *stored, uint64_t *ret_estimate)
{
    const struct kv_record *record = stored->string.record;
    const struct kv_slice key = kv_record_key(record);
    const size_t n_memos = sizeof machine->hll_memos / sizeof machine->hll_memos[0];
    struct kv_hll_memo *memo = &machine->hll_memos[XXH3_64bits(key.data, key.size) % n_memos];

    if (memo->mod_revision == record->mod_revision &&
        kv_slice_equal(key, kv_slice_of(memo->key, memo->key_size))) {
        *ret_estimate = memo->estimate;
        return true;
    }
    if (!estimate(load(machine, stored), ret_estimate)) {
        return false;
    }
    /* A trial that gives up has not loaded all pages. */
    if (!machine->store.gave_up && key.size <= sizeof memo->key) {
        memcpy(memo->key, key.data, key.size);
        memo->key_size = (uint8_t)key.size;
        memo->mod_revision = record->mod_revision;
        memo->estimate = *ret_estimate;
    }
    return true;
}

static int
count_one(struct kv_machine *machine, const Kv__HllCount *command, struct kv_answer *answer)
{
    uint64_t *count = &answer->result.count.count;
    struct stored stored;
    bool is_sound;
    int status = read_hll(machine, command->keys[0], command->at_revision, &stored, answer);

    /* A read cannot store an estimate, so only a string from redis has one. */
    if (status != 0 || (stored.string.record && kv_hll_cached(stored.text, count))) {
        return status;
    }
    status = count_string(machine, &stored, answer);
    if (status != 0 || !stored.string.record) {
        return status;
    }
    is_sound = machine->reading && command->at_revision == 0
                   ? recall(machine, &stored, count)
                   : estimate(load(machine, &stored), count);
    return is_sound ? 0 : refuse_string(KV__HLL_FAULT__HLL_FAULT_REGISTERS, answer);
}

static int
count_union(struct kv_machine *machine, const Kv__HllCount *command, struct kv_answer *answer)
{
    uint8_t registers[KV_HLL_REGISTERS] = {0};
    int status = 0;

    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        struct stored stored;

        status = read_hll(machine, command->keys[i], command->at_revision, &stored, answer);
        status = status ? status : unite(machine, registers, &stored, answer);
    }
    answer->result.count.count = kv_hll_estimate(registers);
    return status;
}

int kv_run_hll_count(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__HllCount *command = request->hll_count;
    int status = kv_machine_work(machine, KV_HLL_REGISTERS / KV_HLL_ELEMENT_STEPS, answer);

    kv__count_result__init(&answer->result.count);
    if (status == 0) {
        status = (command->n_keys == 1 ? count_one : count_union)(machine, command, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, HLL_COUNT, hll_count, count);
    }
    return status;
}
