/* Commands that leave a key's value as it is: type, rename, copy, touch. */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/keyspace.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/past.h"
#include "server/machine/store/shards/moves.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/stream.h"

#include <string.h>

KV_VALIDATE_KEY(type)

static int check_two(ProtobufCBinaryData key,
                     ProtobufCBinaryData to,
                     const struct kv_machine_settings *settings,
                     struct kv_error *ret_error)
{
    int status = kv_check_key(key, settings, ret_error);

    return status ? status : kv_check_keys(&to, 1, "new name", settings, ret_error);
}

int kv_validate_rename(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    return check_two(request->rename->key, request->rename->to, settings, ret_error);
}

int kv_validate_copy(const Kv__Request *request,
                     const struct kv_machine_settings *settings,
                     struct kv_error *ret_error)
{
    return check_two(request->copy->key, request->copy->to, settings, ret_error);
}

int kv_validate_touch(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    const Kv__Touch *command = request->touch;
    const int status = kv_check_keys(command->keys, command->n_keys, "key", settings, ret_error);

    return status ? status : kv_check_distinct(command->keys, command->n_keys, "key", ret_error);
}

int kv_run_type(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__TypeOf *command = request->type;
    struct kv_cache_scope scope;
    const struct kv_record *record;
    int status = kv_check_keys_at(machine, &command->key, 1, command->at_revision, answer);

    if (status != 0) {
        return status;
    }
    /* Tools ask for the types of all keys, so this is no use of the key. */
    scope = machine->store.cache.read_scope;
    machine->store.cache.read_scope = (struct kv_cache_scope){0};
    record =
        kv_store_get_at(&machine->store, kv_slice_of_proto(command->key), command->at_revision);
    machine->store.cache.read_scope = scope;
    kv__type_result__init(&answer->result.type);
    answer->result.type.type = record ? (Kv__Type)record->type : KV__TYPE__TYPE_NONE;
    answer->result.type.is_json = record && record->type == KV_MACHINE_TYPE_STRING &&
                                  kv_record_life(record).flags == KV_JSON_MARK &&
                                  kv_machine_version(machine) >= KV_JSON_VERSION;
    KV_ANSWER(answer, TYPE, type, type);
    return 0;
}

/* Tells whether a version with the same value makes this flat string a shared one. Keys with a long
 * history stay flat: the renaming of a large collection shortens the history of its range. */
static bool is_worth_sharing(const struct kv_machine *machine, const struct kv_record *record)
{
    return record->value_size > KV_COPIED_STRING_BYTES_MAX &&
           record->type == KV_MACHINE_TYPE_STRING && kv_record_is_short(record) &&
           kv_writer_is_short(machine->store.writer) &&
           kv_machine_version(machine) >= KV_SHARED_STRINGS_VERSION;
}

void kv_put_same_value(struct kv_machine *machine,
                       const struct kv_record *record,
                       const struct kv_life *life)
{
    struct kv_store *store = &machine->store;

    if (is_worth_sharing(machine, record)) {
        kv_string_share(store, record, kv_record_key(record), life);
    } else {
        kv_store_commit(store, kv_store_begin_copy(store, record, kv_record_key(record), life));
    }
}

/* The record that gets, or lends its value to, the name `to`. */
static int find_source(struct kv_machine *machine,
                       struct kv_slice key,
                       struct kv_slice to,
                       bool if_absent,
                       struct kv_answer *answer,
                       struct kv_record **ret_record)
{
    struct kv_record *record = kv_store_get(&machine->store, key);

    if (!record) {
        return kv_answer_not_found(answer);
    }
    kv_cache_note_read(&machine->store, record);
    if (if_absent && kv_store_get(&machine->store, to)) {
        kv_cache_note_read(&machine->store, kv_store_get(&machine->store, to));
        return kv_error_set(&answer->refusal.error, KV_EXISTS, "the new name exists");
    }
    *ret_record = record;
    return 0;
}

static struct kv_life life_of_copy(const Kv__Copy *command, const struct kv_record *record)
{
    const struct kv_life life = kv_record_life(record);

    return command->keep_life ? life : (struct kv_life){.flags = life.flags};
}

static void
copy_element(struct kv_collection *copy, const Kv__Copy *command, const struct kv_record *element)
{
    const struct kv_slice name = kv_element_name(element);

    (void)kv_element_put_until(
        copy, name, kv_record_value(element), life_of_copy(command, element).expires_at_ms);
    if (copy->type == KV_MACHINE_TYPE_ZSET) {
        kv_zset_index_put(copy->store, kv_element_find(copy, name));
    }
}

/* Goes in batches: a change would move the elements from under a cursor. */
static void
copy_elements(struct kv_collection *source, struct kv_collection *copy, const Kv__Copy *command)
{
    enum { BATCH_ELEMENTS = 64 };
    struct kv_store *store = source->store;
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_element_cursor cursor;

    kv_element_seek(source, kv_slice_of(NULL, 0), &cursor);
    for (uint64_t left = kv_collection_count(source); left > 0;) {
        const struct kv_record *batch[BATCH_ELEMENTS];
        const size_t n = kv_min_u64(left, BATCH_ELEMENTS);

        for (size_t i = 0; i < n; i++) {
            batch[i] = kv_element_next(&cursor, NULL);
        }
        for (size_t i = 0; i < n; i++) {
            copy_element(copy, command, batch[i]);
        }
        kv_tree_seek(&store->elements, kv_record_key(batch[n - 1]), &cursor.tree);
        kv_tree_next(&cursor.tree);
        kv_copies_rewind(&store->copies, mark);
        left -= n;
    }
}

static int copy_large(struct kv_machine *machine,
                      const struct kv_record *record,
                      const Kv__Copy *command,
                      struct kv_answer *answer)
{
    const enum kv_machine_type type = (enum kv_machine_type)record->type;
    struct kv_machine_stream stream;
    struct kv_collection source;
    struct kv_collection *copy = &stream.collection;
    int status = kv_collection_open(
        &machine->store, kv_record_key(record), type, 0, &answer->refusal, &source);

    if (status == 0) {
        status = kv_machine_work(machine, kv_collection_count(&source), answer);
    }
    if (status == 0) {
        status = kv_machine_check_written(machine, source.large.bytes, answer);
    }
    if (status != 0) {
        return status;
    }
    kv_collection_create(&machine->store, kv_slice_of_proto(command->to), type, copy);
    copy->life = life_of_copy(command, record);
    (void)kv_collection_enlarge(copy);
    copy_elements(&source, copy, command);
    if (type == KV_MACHINE_TYPE_STREAM) {
        stream.head = kv_streams_head_of(record);
        stream.head.born_revision = 0;
        stream.has_garbage = record->has_fields;
        kv_streams_commit(&stream, machine->cluster_time_ms);
    } else if (type == KV_MACHINE_TYPE_STRING) {
        kv_pages_commit(copy, kv_record_length(record));
    } else {
        kv_collection_commit(copy);
    }
    return 0;
}

/* Two keys never share an element, so the copy of a shared string is flat. */
static int copy_key(struct kv_machine *machine,
                    const struct kv_record *record,
                    const Kv__Copy *command,
                    struct kv_answer *answer)
{
    struct kv_store *store = &machine->store;
    const struct kv_slice to = kv_slice_of_proto(command->to);
    const struct kv_life life = life_of_copy(command, record);
    const struct kv_string shared =
        kv_record_is_shared(record) ? kv_string_open(store, record) : (struct kv_string){0};

    if (shared.flat) {
        kv_put_string(machine, to, kv_slice_of(shared.flat, shared.size), &life);
    } else if (record->is_large) {
        return copy_large(machine, record, command, answer);
    } else {
        kv_store_commit(store, kv_store_begin_copy(store, record, to, &life));
    }
    return 0;
}

/* A move finds the elements of a new key among the changes, so they are copied for it. */
static int rename_key(struct kv_machine *machine,
                      const struct kv_record *record,
                      struct kv_slice to,
                      struct kv_answer *answer)
{
    struct kv_store *store = &machine->store;

    if (is_worth_sharing(machine, record)) {
        const struct kv_life life = kv_record_life(record);

        kv_store_delete(store, kv_record_key(record));
        kv_string_share(store, record, to, &life);
        return 0;
    }
    if (!record->is_large || !kv_moves_has_key(store, KV_MOVE_SENDING, to)) {
        kv_store_rename(store, record, to);
        return 0;
    }
    KV_REACHED("move-rename-copies");
    if (copy_key(
            machine, record, &(Kv__Copy){.to = kv_proto_of_slice(to), .keep_life = true}, answer) !=
        0) {
        answer->refusal.hint.limit = (char *)(uintptr_t) "move";
        return kv_error_set(
            &answer->refusal.error,
            KV_BUSY,
            "the key is too large to rename while slot %u moves: try again after the move",
            kv_slot_of(&store->shards->table->homes, to));
    }
    kv_store_delete(store, kv_record_key(record));
    return 0;
}

int kv_run_rename(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Rename *command = request->rename;
    struct kv_slice key = kv_slice_of_proto(command->key);
    struct kv_slice to = kv_slice_of_proto(command->to);
    const bool is_same = kv_slice_equal(key, to);
    struct kv_record *record = NULL;
    int status = find_source(machine, key, to, command->if_absent, answer, &record);

    if (status == 0 && !is_same) {
        status = rename_key(machine, record, to, answer);
    }
    if (status != 0) {
        return status;
    }
    kv_answer_done(answer, !is_same);
    KV_ANSWER(answer, RENAME, rename, done);
    return 0;
}

int kv_run_copy(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Copy *command = request->copy;
    struct kv_slice key = kv_slice_of_proto(command->key);
    struct kv_slice to = kv_slice_of_proto(command->to);
    const bool is_same = kv_slice_equal(key, to);
    struct kv_record *record = NULL;
    int status = find_source(machine, key, to, command->if_absent, answer, &record);

    if (status == 0 && command->keep_life && record->has_lease) {
        status = kv_access_check_lease(
            machine, request, kv_record_life(record).lease_id, &answer->refusal.error);
    }
    if (status == 0 && !is_same) {
        status = copy_key(machine, record, command, answer);
    }
    if (status != 0) {
        return status;
    }
    kv_answer_done(answer, !is_same);
    KV_ANSWER(answer, COPY, copy, done);
    return 0;
}

int kv_run_touch(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Touch *command = request->touch;
    uint64_t count = 0;
    int status = kv_machine_work(machine, command->n_keys, answer);

    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);
        struct kv_slice key = kv_slice_of_proto(command->keys[i]);
        const struct kv_record *record = kv_store_get(&machine->store, key);

        if (record) {
            const struct kv_life life = kv_record_life(record);

            kv_put_same_value(machine, record, &life);
            count++;
            status = kv_machine_check_written(machine, 0, answer);
        }
        kv_copies_rewind(&machine->store.copies, mark);
    }
    if (status != 0) {
        return status;
    }
    kv_answer_count(answer, count);
    KV_ANSWER(answer, TOUCH, touch, count);
    return 0;
}
