/* What a command answers with: memory, limits of a reply, and records as the protocol has them. */
#include "common/assert.h"
#include "common/number.h"
#include "server/machine/commands/command.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int kv_machine_check_written(const struct kv_machine *machine,
                             uint64_t more,
                             struct kv_answer *answer)
{
    const uint64_t written = machine->store.written_bytes;

    if (more <= KV_COMMAND_WRITTEN_BYTES_MAX && written <= KV_COMMAND_WRITTEN_BYTES_MAX - more) {
        return 0;
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "written-bytes";
    answer->refusal.hint.limit_value = KV_COMMAND_WRITTEN_BYTES_MAX;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "the command would write more than %llu bytes: do it in pieces",
                        KV_COMMAND_WRITTEN_BYTES_MAX);
}

uint64_t kv_reply_room(const struct kv_machine *machine)
{
    uint64_t bytes = machine->settings.reply_bytes;

    return bytes - (bytes / 2 < 4096 ? bytes / 2 : 4096);
}

int kv_reply_too_large(const struct kv_machine *machine,
                       struct kv_answer *answer,
                       const char *advice)
{
    answer->refusal.hint.limit = (char *)(uintptr_t) "reply-limit";
    answer->refusal.hint.limit_value = machine->settings.reply_bytes;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "the reply would have more than %" PRIu64
                        " bytes (setting reply-limit): %s",
                        machine->settings.reply_bytes,
                        advice);
}

void kv_key_value_fill(Kv__KeyValue *kv, const struct kv_record *record, bool keys_only)
{
    struct kv_slice key = kv_record_key(record);
    struct kv_slice value = kv_record_value(record);

    kv__key_value__init(kv);
    kv->key = (ProtobufCBinaryData){key.size, (uint8_t *)(uintptr_t)key.data};
    if (!keys_only && record->type == KV_MACHINE_TYPE_STRING) {
        kv->value = (ProtobufCBinaryData){value.size, (uint8_t *)(uintptr_t)value.data};
    }
    kv->type = (Kv__Type)record->type;
    kv->create_revision = record->create_revision;
    kv->mod_revision = record->mod_revision;
    kv->version = (int64_t)record->version;
    kv->lease_id = kv_record_life(record).lease_id;
    kv->expires_at_ms = kv_record_life(record).expires_at_ms;
    kv->counter = record->type == KV_MACHINE_TYPE_COUNTER ? (int64_t)kv_get_u64(value.data) : 0;
    kv->elements = kv_record_elements(record);
}

bool kv_record_text(struct kv_machine *machine,
                    const struct kv_record *record,
                    struct kv_slice *ret_text)
{
    const struct kv_slice value = kv_record_value(record);
    char *digits;

    if (record->type == KV_MACHINE_TYPE_STRING) {
        *ret_text = value;
        return true;
    }
    if (record->type != KV_MACHINE_TYPE_COUNTER || kv_machine_version(machine) < 7) {
        return false;
    }
    digits = kv_reply_alloc(machine, KV_INT64_DIGITS_MAX);
    *ret_text = kv_slice_of(digits, kv_int64_format((int64_t)kv_get_u64(value.data), digits));
    return true;
}

bool kv_record_number(const struct kv_machine *machine,
                      const struct kv_record *record,
                      int64_t *ret_number)
{
    if (record->type == KV_MACHINE_TYPE_COUNTER) {
        *ret_number = (int64_t)kv_get_u64(kv_record_value(record).data);
        return true;
    }
    return record->type == KV_MACHINE_TYPE_STRING && kv_machine_version(machine) >= 7 &&
           kv_int64_parse(kv_record_value(record), ret_number);
}

/* The least key behind all that begin with the prefix; false: there is none. */
static bool prefix_end(struct kv_slice prefix, struct kv_bounds *bounds)
{
    size_t size = prefix.size;

    while (size > 0 && prefix.data[size - 1] == 0xff) {
        size--;
    }
    if (size == 0) {
        return false;
    }
    memcpy(bounds->end_memory, prefix.data, size);
    bounds->end_memory[size - 1]++;
    bounds->end = kv_slice_of(bounds->end_memory, size);
    return true;
}

void kv_bounds_of(const Kv__KeyRange *range, struct kv_bounds *ret_bounds)
{
    ret_bounds->start = kv_slice_of_proto(range->start);
    ret_bounds->has_end = false;
    ret_bounds->end = kv_slice_of(NULL, 0);
    switch (range->special) {
    case KV__KEY_RANGE__SPECIAL__PREFIX:
        ret_bounds->has_end = prefix_end(ret_bounds->start, ret_bounds);
        return;
    case KV__KEY_RANGE__SPECIAL__FROM_KEY:
        return;
    case KV__KEY_RANGE__SPECIAL__ALL:
        ret_bounds->start = kv_slice_of(NULL, 0);
        return;
    default:
        break;
    }
    ret_bounds->has_end = true;
    if (range->end.len > 0) {
        ret_bounds->end = kv_slice_of_proto(range->end);
        return;
    }
    /* One key: up to its least successor. */
    memcpy(ret_bounds->end_memory, range->start.data, range->start.len);
    ret_bounds->end_memory[range->start.len] = 0;
    ret_bounds->end = kv_slice_of(ret_bounds->end_memory, range->start.len + 1);
}

uint64_t
kv_count_keys(const struct kv_machine *machine, const Kv__KeyRange *range, uint64_t *ret_first)
{
    const struct kv_tree *tree = &machine->store.tree;
    struct kv_bounds bounds;
    uint64_t end;

    kv_bounds_of(range, &bounds);
    end = bounds.has_end ? kv_tree_rank(tree, bounds.end) : kv_tree_count(tree);
    *ret_first = kv_tree_rank(tree, bounds.start);
    return end > *ret_first ? end - *ret_first : 0;
}

void kv_machine_reserve_kvs(struct kv_machine *machine, size_t n)
{
    size_t capacity = machine->kvs_capacity ? machine->kvs_capacity : 16;
    Kv__KeyValue *kvs = machine->kvs;

    if (n <= machine->kvs_capacity) {
        return;
    }
    while (capacity < n) {
        capacity *= 2;
    }
    machine->kvs = kv_reply_alloc(machine, capacity * sizeof *machine->kvs);
    machine->kv_pointers = kv_reply_alloc(machine, capacity * sizeof(Kv__KeyValue *));
    if (machine->kvs_capacity > 0) {
        memcpy(machine->kvs, kvs, machine->kvs_capacity * sizeof *kvs);
    }
    for (size_t i = 0; i < capacity; i++) {
        machine->kv_pointers[i] = &machine->kvs[i];
    }
    machine->kvs_capacity = capacity;
}

void kv_machine_reserve_records(struct kv_machine *machine, size_t n)
{
    size_t capacity = machine->records_capacity ? machine->records_capacity : 64;

    if (n <= machine->records_capacity) {
        return;
    }
    while (capacity < n) {
        capacity *= 2;
    }
    machine->records = realloc(machine->records, capacity * sizeof(struct kv_record *));
    KV_ASSERT(machine->records);
    machine->records_capacity = capacity;
}

void kv_machine_reset_scratch(struct kv_machine *machine)
{
    machine->kvs = NULL;
    machine->kv_pointers = NULL;
    machine->kvs_capacity = 0;
}

void kv_answer_init(struct kv_answer *answer)
{
    kv__reply__init(&answer->reply);
    kv__hint__init(&answer->refusal.hint);
    answer->refusal.error.message[0] = '\0';
}

void kv_answer_refuse(struct kv_answer *answer, int status)
{
    answer->reply.code = (Kv__Code)-status;
    answer->reply.message = answer->refusal.error.message;
    answer->reply.hint = &answer->refusal.hint;
}

/* What a write that failed had changed is taken back. */
static int run_write(struct kv_machine *machine,
                     const struct kv_command *command,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const uint64_t live_bytes = kv_machine_live_bytes(machine);
    const struct kv_machine_settings settings = machine->settings;
    struct kv_store_point point;
    int status;

    kv_store_save(&machine->store, &point);
    status = command->run(machine, request, answer);
    if (status == 0) {
        status = kv_machine_check_space(machine, live_bytes, &answer->refusal);
    }
    if (status != 0 && machine->store.changed) {
        kv_store_restore(&machine->store, &point);
        machine->settings = settings;
        kv_topics_undo(&machine->topics);
        /* It may borrow from what is gone. */
        answer->reply.result_case = KV__REPLY__RESULT__NOT_SET;
    }
    machine->operation++;
    return status;
}

static int run(struct kv_machine *machine,
               const Kv__Request *request,
               enum kv_command_class cls,
               struct kv_answer *answer)
{
    const struct kv_command *command = kv_command_find(request);
    int status = kv_command_validate(request, &machine->settings, &answer->refusal.error);

    if (status != 0) {
        return status;
    }
    if (!command->run || kv_command_writes(request) != (cls == KV_COMMAND_WRITE)) {
        return kv_error_set(&answer->refusal.error, KV_INVALID, "the command does not belong here");
    }
    return cls == KV_COMMAND_WRITE ? run_write(machine, command, request, answer)
                                   : command->run(machine, request, answer);
}

static void start_command(struct kv_machine *machine, enum kv_command_class cls)
{
    const uint64_t most = machine->settings.work_elements;
    const uint64_t trial = machine->trial_elements;
    const bool is_trial = trial > 0 && trial < most;

    machine->trial_elements = 0;
    kv_store_start_command(&machine->store, is_trial ? trial : most);
    machine->store.is_read = cls == KV_COMMAND_READ;
    machine->store.is_trial = is_trial;
    kv_machine_reset_scratch(machine);
    machine->reading = cls == KV_COMMAND_READ;
}

bool kv_machine_answer(struct kv_machine *machine,
                       const Kv__Request *request,
                       enum kv_command_class cls,
                       kv_machine_reply_fn fn,
                       void *arg)
{
    struct kv_answer answer;
    int status;

    start_command(machine, cls);
    kv_answer_init(&answer);
    status = run(machine, request, cls, &answer);
    if (machine->store.gave_up) {
        machine->store.is_trial = machine->store.gave_up = false;
        return false;
    }
    machine->store.is_trial = false;
    if (status != 0) {
        kv_answer_refuse(&answer, status);
    }
    if (machine->store.changed) {
        KV_ASSERT(status == 0);
        machine->store.revision++;
        machine->store.changed = false;
        machine->entry_changed = true;
        kv_topics_commit(&machine->topics);
    }
    answer.reply.id = request->id;
    answer.reply.revision = machine->store.revision;
    if (fn) {
        fn(arg, &answer.reply);
    }
    return true;
}
