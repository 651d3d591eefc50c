/* The commands that add and read the entries of one stream, and set its counters. */
#include "server/machine/commands/types/stream.h"

#include <inttypes.h>

/* Each new entry frees so much garbage, so that writers cannot outrun the freeing. */
enum { FREED_BY_ADD = 4 };

/* ---------------------------------------------------------------- adding */

int kv_validate_stream_add(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__StreamAdd *command = request->stream_add;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status == 0) {
        status = kv_check_pairs(command->pairs, command->n_pairs, settings, ret_error);
    }
    if (status == 0 && command->trim) {
        status = kv_check_retention(command->trim, ret_error);
    }
    if (status == 0 && command->id && !command->next_sequence &&
        kv_streams_id_is_zero(kv_streams_id_of(command->id))) {
        return kv_error_set(ret_error, KV_INVALID, "the id of an entry must be above 0-0");
    }
    return status;
}

static int choose_id(const struct kv_machine *machine,
                     const Kv__StreamAdd *command,
                     struct kv_streams_id last,
                     struct kv_answer *answer,
                     struct kv_streams_id *ret_id)
{
    struct kv_streams_id next = last;
    struct kv_streams_id id = kv_streams_id_of(command->id);

    if (!kv_streams_id_advance(&next)) {
        return kv_error_set(&answer->refusal.error,
                            KV_OVERFLOW,
                            "the stream has had the greatest id: no entry can follow");
    }
    if (!command->id) {
        id.ms = (uint64_t)kv_streams_now_ms(machine);
        *ret_id = id.ms > last.ms ? id : next;
        return 0;
    }
    if (command->next_sequence) {
        id.sequence = id.ms == next.ms ? next.sequence : 0;
    }
    if (kv_streams_id_compare(id, last) <= 0) {
        return kv_error_set(&answer->refusal.error,
                            KV_CONDITION_FAILED,
                            "the id must be above the stream's last id, %" PRIu64 "-%" PRIu64,
                            last.ms,
                            last.sequence);
    }
    *ret_id = id;
    return 0;
}

static int add_entry(struct kv_machine *machine,
                     const Kv__StreamAdd *command,
                     struct kv_machine_stream *stream,
                     struct kv_answer *answer)
{
    Kv__StreamAddResult *result = &answer->result.stream_add;
    const struct kv_slice key = kv_slice_of_proto(command->key);
    struct kv_streams_id id = KV_STREAMS_ID_MIN;
    int status = choose_id(machine, command, stream->head.last_id, answer, &id);

    if (status == 0) {
        status = kv_machine_work(machine, kv_entry_work(command->n_pairs), answer);
    }
    if (status != 0) {
        return status;
    }
    if (!kv_streams_exists(stream)) {
        kv_streams_create(stream);
    }
    kv_free_garbage(machine, stream, FREED_BY_ADD);
    kv_streams_append(stream, id, command->pairs, command->n_pairs);
    stream->head.last_id = id;
    stream->head.entries_added = kv_streams_count_up(stream->head.entries_added);
    result->id = kv_reply_id(machine, id);
    if (command->trim) {
        status = kv_apply_retention(machine, stream, command->trim, answer, &result->trimmed);
    }
    result->length = stream->head.length;
    kv_waiters_note_entry(&machine->waiters, key, id.ms, id.sequence);
    return status ? status : kv_commit_stream(machine, stream, answer);
}

int kv_run_stream_add(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__StreamAdd *command = request->stream_add;
    struct kv_machine_stream stream;
    int status = kv_open_stream(machine, command->key, 0, answer, &stream);

    kv__stream_add_result__init(&answer->result.stream_add);
    if (status == 0 && (kv_streams_exists(&stream) || !command->if_present)) {
        status = add_entry(machine, command, &stream, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, STREAM_ADD, stream_add, stream_add);
    }
    return status;
}

/* ---------------------------------------------------------------- reading */

KV_VALIDATE_KEY(stream_len)

int kv_run_stream_len(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__StreamLen *command = request->stream_len;
    struct kv_machine_stream stream;
    int status = kv_open_stream(machine, command->key, command->at_revision, answer, &stream);

    if (status == 0) {
        kv_answer_count(answer, stream.head.length);
        KV_ANSWER(answer, STREAM_LEN, stream_len, count);
    }
    return status;
}

KV_VALIDATE_KEY(stream_range)

int kv_run_stream_range(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const Kv__StreamRange *command = request->stream_range;
    struct kv_streams_room room = kv_streams_room(machine, answer);
    struct kv_machine_stream stream;
    struct kv_streams_walk walk;
    int status = kv_open_stream(machine, command->key, command->at_revision, answer, &stream);

    if (status != 0) {
        return status;
    }
    kv__stream_entries__init(&answer->result.stream_entries);
    kv_streams_walk_entries(&stream,
                            kv_streams_id_of(command->min),
                            command->max ? kv_streams_id_of(command->max) : KV_STREAMS_ID_MAX,
                            command->descending,
                            &walk);
    kv_collect_entries(
        &room, &walk, command->limit, (struct kv_streams_cost){0}, &answer->result.stream_entries);
    if (room.status == 0) {
        KV_ANSWER(answer, STREAM_RANGE, stream_range, stream_entries);
    }
    return room.status;
}

/* ---------------------------------------------------------------- the counters */

static bool sets_entries_added(const Kv__StreamSet *command)
{
    return command->set_entries_added_case == KV__STREAM_SET__SET_ENTRIES_ADDED_ENTRIES_ADDED;
}

int kv_validate_stream_set(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__StreamSet *command = request->stream_set;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status == 0 && sets_entries_added(command)) {
        status = kv_check_stream_count(command->entries_added, "entries_added", ret_error);
    }
    if (status == 0 && kv_streams_id_compare(kv_streams_id_of(command->last_id),
                                             kv_streams_id_of(command->max_deleted_id)) < 0) {
        return kv_error_set(ret_error, KV_INVALID, "last_id is below max_deleted_id");
    }
    return status;
}

static int check_counters(const Kv__StreamSet *command,
                          struct kv_machine_stream *stream,
                          struct kv_answer *answer)
{
    struct kv_streams_id id = kv_streams_id_of(command->last_id);
    struct kv_error *error = &answer->refusal.error;

    if (kv_streams_id_compare(id, stream->head.max_deleted_id) < 0) {
        answer->refusal.hint.limit = (char *)(uintptr_t) "max-deleted-id";
        return kv_error_set(
            error, KV_CONDITION_FAILED, "last_id is below the id of a deleted entry");
    }
    if (kv_streams_has_after(stream, id)) {
        return kv_error_set(
            error, KV_CONDITION_FAILED, "last_id is below the id of the newest entry");
    }
    if (sets_entries_added(command) && command->entries_added < stream->head.length) {
        return kv_error_set(error,
                            KV_OUT_OF_BOUNDS,
                            "entries_added is below the stream's length, %" PRIu64,
                            stream->head.length);
    }
    return kv_streams_id_advance(&id) ? kv_check_garbage(stream, id, answer) : 0;
}

int kv_run_stream_set(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__StreamSet *command = request->stream_set;
    const struct kv_streams_id max_deleted_id = kv_streams_id_of(command->max_deleted_id);
    struct kv_machine_stream stream;
    int status = kv_open_stream(machine, command->key, 0, answer, &stream);

    if (status == 0) {
        status = kv_require_stream(&stream, NULL, answer);
    }
    if (status == 0) {
        status = check_counters(command, &stream, answer);
    }
    if (status != 0) {
        return status;
    }
    stream.head.last_id = kv_streams_id_of(command->last_id);
    if (sets_entries_added(command)) {
        stream.head.entries_added = command->entries_added;
    }
    if (!kv_streams_id_is_zero(max_deleted_id)) {
        stream.head.max_deleted_id = max_deleted_id;
    }
    stream.collection.changed = true;
    kv_answer_done(answer, true);
    status = kv_commit_stream(machine, &stream, answer);
    if (status == 0) {
        KV_ANSWER(answer, STREAM_SET, stream_set, done);
    }
    return status;
}
