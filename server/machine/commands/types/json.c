#include "server/machine/commands/types/json.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/fiber.h"
#include "common/math/min_max.h"

#include <stdlib.h>
#include <string.h>

enum { ALLOCATION_OVERHEAD_BYTES = 16, SMALL_RESULT_BYTES = 256, COPIED_BYTES_PER_STEP = 8 };
enum { SMALL_BLOCK_BYTES = 2 * KV_KIB, UNUSED_CHUNK_BYTES = 16 * KV_KIB };
enum { CHECK_BYTES_PER_BYTE = 8 }; /* for the names of one object that fills the document */

_Static_assert(offsetof(struct kv_json_command, work) == 0, "the ops find the command");

static void charge(struct kv_json_work *work, uint64_t steps)
{
    const struct kv_json_command *command = (struct kv_json_command *)work;

    work->status = kv_store_steps(
        &command->machine->store, steps / KV_JSON_ELEMENT_STEPS, &command->answer->refusal);
}

static void *allocate(struct kv_json_work *work, size_t size)
{
    const struct kv_json_command *command = (struct kv_json_command *)work;
    struct kv_store *store = &command->machine->store;

    work->status = kv_held_check(&store->held, size, &command->answer->refusal);
    if (work->status != 0) {
        return NULL;
    }
    /* A block may leave up to its own size unused in the former chunk of the arena. */
    store->held.scratch_bytes +=
        size + (size <= SMALL_BLOCK_BYTES ? ALLOCATION_OVERHEAD_BYTES
                                          : kv_min_size(size, UNUSED_CHUNK_BYTES));
    return kv_store_alloc(store, size);
}

void kv_json_begin(struct kv_machine *machine,
                   struct kv_answer *answer,
                   struct kv_json_command *ret_command)
{
    static const struct kv_json_work_ops ops = {charge, allocate};

    *ret_command = (struct kv_json_command){.work.ops = &ops,
                                            .machine = machine,
                                            .answer = answer,
                                            .json.work = &ret_command->work,
                                            .arena = machine->store.arena,
                                            .scratch_bytes = machine->store.held.scratch_bytes};
    kv__json_result__init(&answer->result.json);
}

static int read_text(struct kv_json_command *command, struct kv_slice *ret_text)
{
    if (command->string.size > KV_VALUE_BYTES_MAX) {
        return kv_check_value_size(command->machine, command->string.size, command->answer);
    }
    if (kv_store_gives_up(&command->machine->store, command->string.size / KV_JSON_ELEMENT_STEPS)) {
        return KV_TOO_LARGE;
    }
    return kv_string_text(command->machine, &command->string, command->answer, ret_text);
}

/* A check that one node makes and another skips. So it counts nothing, and no limit ends it. */
struct free_check {
    struct kv_json_work work;
    struct kv_store *store;
};

static void only_pause(struct kv_json_work *work, uint64_t steps)
{
    (void)work;
    kv_fiber_step_by(steps / KV_JSON_ELEMENT_STEPS);
}

static void *only_allocate(struct kv_json_work *work, size_t size)
{
    return kv_store_alloc(((struct free_check *)work)->store, size);
}

static bool check_for_free(struct kv_store *store, struct kv_slice text)
{
    static const struct kv_json_work_ops ops = {only_pause, only_allocate};
    struct free_check check = {{.ops = &ops, .input_bytes = UINT32_MAX}, store};
    const struct kv_arena arena = store->arena;
    const bool is_compact =
        kv_json_check(&(struct kv_json){.work = &check.work, .text = text}, NULL);

    kv_arena_rewind(&store->arena, &arena);
    return is_compact;
}

/* Returns true for compact text; false leaves it to kv_json_open(). A node that has loaded the
 * record from a snapshot lacks is_compact_json. Its result and its counts must be the same. */
static bool is_compact(struct kv_json_command *command, struct kv_slice text)
{
    const struct kv_record *record = command->string.record;
    struct kv_store *store = &command->machine->store;

    /* All nodes have the bit of a version that the running command has made. */
    if (record->is_compact_json && record->mod_revision > store->revision) {
        return kv_json_spend(&command->work, text.size / COPIED_BYTES_PER_STEP);
    }
    return kv_held_bytes(&store->held) + CHECK_BYTES_PER_BYTE * text.size <=
               store->held.max_bytes &&
           kv_json_spend(&command->work, text.size) &&
           (record->is_compact_json || check_for_free(store, text));
}

bool kv_json_load(struct kv_json_command *command, ProtobufCBinaryData key, bool may_be_absent)
{
    struct kv_json_work *work = &command->work;
    struct kv_answer *answer = command->answer;
    struct kv_slice text = {0};

    work->status =
        kv_get_string(command->machine, kv_slice_of_proto(key), 0, &command->string, answer);
    if (!command->string.record) {
        work->status = may_be_absent ? 0 : kv_answer_not_found(answer);
        return may_be_absent;
    }
    if (work->status != 0) {
        work->error = "Existing key has wrong Redis type";
        return false;
    }
    work->status = read_text(command, &text);
    if (is_compact(command, text)) {
        command->json.text = text;
        work->input_bytes += text.size;
    } else if (!kv_json_open(work, text, &command->json) && work->status == KV_INVALID) {
        work->status = KV_WRONG_TYPE;
    }
    command->was_compact = command->json.text.data == text.data;
    return work->status == 0;
}

/* As with Get, one whole value is answered whatever the reply limit is. */
static bool has_reply_room(struct kv_json_command *command, size_t more)
{
    if (command->result.size + more >
        KV_JSON_BASE_RESULT_BYTES + KV_JSON_RESULT_BYTES_PER_BYTE * command->json.text.size) {
        return kv_json_fail(&command->work,
                            KV_TOO_LARGE,
                            "the result is too large: use fewer matches, or less white space");
    }
    if (command->work.status == 0 &&
        command->result.size + more >
            kv_max_u64(kv_reply_room(command->machine), command->json.text.size + 2)) {
        command->work.status =
            kv_reply_too_large(command->machine, command->answer, "use a path with fewer matches");
    }
    return command->work.status == 0;
}

void kv_json_answer(struct kv_json_command *command, struct kv_slice text)
{
    if (has_reply_room(command, text.size)) {
        kv_json_spend(&command->work, 4 + text.size / COPIED_BYTES_PER_STEP);
        kv_json_add_text(&command->work, &command->result, text);
    }
}

/* Frees the run's memory but for the result: a transaction may read a large document many times. */
static struct kv_slice keep_only(struct kv_json_command *command, struct kv_slice result)
{
    struct kv_store *store = &command->machine->store;
    uint8_t small[SMALL_RESULT_BYTES], *copy;

    if (store->held.scratch_bytes - command->scratch_bytes <= 2 * result.size) {
        return result;
    }
    copy = result.size <= sizeof small ? small : malloc(result.size);
    if (!copy) {
        kv_out_of_memory("the result of a JSON command");
    }
    kv_budget_charge(KV_BUDGET_REPLIES, copy != small ? (int64_t)result.size : 0);
    memcpy(copy, result.data, result.size);
    kv_arena_rewind(&store->arena, &command->arena);
    store->held.scratch_bytes = command->scratch_bytes + result.size;
    result.data = memcpy(kv_store_alloc(store, result.size), copy, result.size);
    if (copy != small) {
        free(copy);
        kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)result.size);
    }
    return result;
}

int kv_json_finish(struct kv_json_command *command, Kv__Reply__ResultCase result)
{
    const struct kv_json_work *work = &command->work;
    struct kv_answer *answer = command->answer;
    struct kv_slice text = kv_slice_str("");

    kv_json_charge(&command->work);
    if (has_reply_room(command, 0) && command->result.size > 0) {
        text = kv_json_text_of(&command->result);
    }
    answer->result.json.json = kv_proto_of_slice(keep_only(command, text));
    if (work->status == 0) {
        answer->reply.result_case = result;
        answer->reply.json_read = &answer->result.json;
    } else if (work->error) {
        answer->refusal.hint.json_error = (char *)(uintptr_t)work->error;
        answer->refusal.hint.json_line = work->line;
        answer->refusal.hint.json_column = work->column;
        return kv_error_set(&answer->refusal.error, work->status, "%s", work->error);
    }
    return work->status;
}
