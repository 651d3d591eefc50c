/* Trims and deletions of a stream's entries, and what they do to its consumer groups. */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/commands/types/stream.h"

/* ---------------------------------------------------------------- references */

struct deletion {
    struct kv_machine *machine;
    struct kv_answer *answer;
    struct kv_machine_stream *stream;
    Kv__StreamReferences references;
    /* Set by list_groups(). */
    struct kv_machine_group *groups; /* none with REFERENCES_KEEP */
    size_t n_groups;
    struct kv_streams_id read_id; /* all of them have read up to it */
};

/* What a listed group counts against the allowance. */
enum { GROUP_BYTES = 64 };
_Static_assert(sizeof(struct kv_machine_group) <= GROUP_BYTES, "it is counted");

static int check_references(Kv__StreamReferences references, struct kv_error *ret_error)
{
    return (unsigned)references <= KV__STREAM_REFERENCES__REFERENCES_ACKED
               ? 0
               : kv_error_set(ret_error, KV_INVALID, "unknown references %d", (int)references);
}

/* Counts the work, and checks what has been written so far. */
static int take_step(const struct deletion *deletion, uint64_t work)
{
    const int status = kv_store_steps(&deletion->machine->store, work, &deletion->answer->refusal);

    return status ? status : kv_machine_check_written(deletion->machine, 0, deletion->answer);
}

static int list_groups(struct deletion *deletion)
{
    struct kv_machine_stream *stream = deletion->stream;
    struct kv_streams_walk walk;
    int status;

    deletion->read_id = KV_STREAMS_ID_MAX;
    if (deletion->references == KV__STREAM_REFERENCES__REFERENCES_KEEP ||
        stream->head.last_group == 0) {
        return 0;
    }
    deletion->n_groups = (size_t)kv_groups_count(stream);
    deletion->machine->store.held.scratch_bytes += deletion->n_groups * GROUP_BYTES;
    status = take_step(deletion, deletion->n_groups);
    if (status != 0) {
        return status;
    }
    deletion->groups =
        kv_reply_alloc(deletion->machine, deletion->n_groups * sizeof *deletion->groups);
    kv_groups_walk(stream, kv_slice_of(NULL, 0), &walk);
    for (size_t i = 0; i < deletion->n_groups; i++) {
        deletion->groups[i] = kv_groups_of_element(stream, kv_streams_next(&walk));
        if (kv_streams_id_compare(deletion->groups[i].last_id, deletion->read_id) < 0) {
            deletion->read_id = deletion->groups[i].last_id;
        }
    }
    return 0;
}

static bool awaits_delivery(const struct deletion *deletion, struct kv_streams_id id)
{
    return deletion->references == KV__STREAM_REFERENCES__REFERENCES_ACKED &&
           kv_streams_id_compare(id, deletion->read_id) > 0;
}

/* Does to the groups what the deletion of the entry asks for. False: the entry must stay. */
static bool release(const struct deletion *deletion, struct kv_streams_id id)
{
    struct kv_groups_pending pending;

    for (size_t i = 0; i < deletion->n_groups; i++) {
        if (deletion->references == KV__STREAM_REFERENCES__REFERENCES_DELETE) {
            (void)kv_groups_remove_pending(&deletion->groups[i], id);
        } else if (kv_groups_find_pending(&deletion->groups[i], id, &pending)) {
            return false;
        }
    }
    return !awaits_delivery(deletion, id);
}

/* ---------------------------------------------------------------- trimming */

int kv_check_retention(const Kv__StreamRetention *trim, struct kv_error *ret_error)
{
    return trim && trim->keep_case != KV__STREAM_RETENTION__KEEP__NOT_SET
               ? check_references(trim->references, ret_error)
               : kv_error_set(ret_error, KV_INVALID, "a trim needs max_length or min_id");
}

static uint64_t count_excess(struct kv_machine_stream *stream, const Kv__StreamRetention *trim)
{
    const uint64_t length = stream->head.length;
    const uint64_t step = trim->step > 0 ? trim->step : KV_STREAM_TRIM_STEP;
    uint64_t n;

    if (trim->keep_case == KV__STREAM_RETENTION__KEEP_MIN_ID) {
        n = kv_streams_rank(stream, kv_streams_id_of(trim->min_id));
    } else {
        n = length > trim->max_length ? length - trim->max_length : 0;
    }
    n = trim->limit > 0 && n > trim->limit ? trim->limit : n;
    return trim->approximate && n < length ? n - n % step : n;
}

/* Moves the id to the first entry from there on. False: the trim may take no such entry. */
static bool find_next(const struct deletion *deletion,
                      const Kv__StreamRetention *trim,
                      struct kv_streams_id *id)
{
    struct kv_streams_walk walk;
    const struct kv_record *entry;

    kv_streams_walk_entries(deletion->stream, *id, KV_STREAMS_ID_MAX, false, &walk);
    entry = kv_streams_next(&walk);
    if (!entry) {
        return false;
    }
    *id = kv_streams_id_of_element(entry);
    return !awaits_delivery(deletion, *id) &&
           (trim->keep_case != KV__STREAM_RETENTION__KEEP_MIN_ID ||
            kv_streams_id_compare(*id, kv_streams_id_of(trim->min_id)) < 0);
}

/* Deletes at most *n entries, and sets *n to their number. Skips those that must stay. */
static int trim_each(const struct deletion *deletion, const Kv__StreamRetention *trim, uint64_t *n)
{
    struct kv_machine_stream *stream = deletion->stream;
    struct kv_streams_id id = KV_STREAMS_ID_MIN;
    const size_t mark = kv_copies_mark(&deletion->machine->store.copies);
    const uint64_t length = stream->head.length;
    int status = 0;

    while (status == 0 && length - stream->head.length < *n && kv_streams_id_advance(&id) &&
           find_next(deletion, trim, &id)) {
        const bool may_go = release(deletion, id);

        if (may_go && kv_streams_id_compare(id, stream->head.first_id) == 0) {
            kv_streams_trim(stream, 1);
        } else if (may_go) {
            (void)kv_streams_delete(stream, id);
        }
        kv_copies_rewind(&deletion->machine->store.copies, mark);
        status = take_step(deletion, 1 + deletion->n_groups);
    }
    *n = length - stream->head.length;
    return status;
}

/* Frees some of n trimmed entries, which the commit counts as deleted bytes. The others are counted
 * here, with the average size of an element. */
static void free_trimmed(struct kv_machine *machine, struct kv_machine_stream *stream, uint64_t n)
{
    const struct kv_large before = stream->collection.large;
    uint64_t n_left;

    kv_free_garbage(machine, stream, kv_min_u64(n, KV_STREAM_FREED_MAX));
    n_left = n - (before.count - stream->collection.large.count);
    if (n_left > 0 && before.count > 0 && kv_writer_is_short(machine->store.writer)) {
        machine->store.past.deleted_bytes += n_left * (before.bytes / before.count);
    }
}

int kv_apply_retention(struct kv_machine *machine,
                       struct kv_machine_stream *stream,
                       const Kv__StreamRetention *trim,
                       struct kv_answer *answer,
                       uint64_t *ret_n)
{
    struct deletion deletion = {
        .machine = machine, .answer = answer, .stream = stream, .references = trim->references};
    uint64_t n = count_excess(stream, trim);
    int status = n > 0 ? list_groups(&deletion) : 0;

    if (status == 0 && deletion.n_groups > 0) {
        status = trim_each(&deletion, trim, &n);
    } else if (status == 0 && n > 0) {
        kv_streams_trim(stream, n);
    }
    if (status != 0) {
        return status;
    }
    if (n > 0) {
        KV_REACHED("stream-trimmed");
        free_trimmed(machine, stream, n);
    }
    *ret_n = n;
    return 0;
}

int kv_validate_stream_trim(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    int status = kv_check_key(request->stream_trim->key, settings, ret_error);

    return status ? status : kv_check_retention(request->stream_trim->trim, ret_error);
}

int kv_run_stream_trim(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__StreamTrim *command = request->stream_trim;
    struct kv_machine_stream stream;
    uint64_t n = 0;
    int status = kv_open_stream(machine, command->key, 0, answer, &stream);

    status = status ? status : kv_apply_retention(machine, &stream, command->trim, answer, &n);
    status = status ? status : kv_commit_stream(machine, &stream, answer);
    if (status == 0) {
        kv_answer_count(answer, n);
        KV_ANSWER(answer, STREAM_TRIM, stream_trim, count);
    }
    return status;
}

/* ---------------------------------------------------------------- deleting */

int kv_validate_stream_delete(const Kv__Request *request,
                              const struct kv_machine_settings *settings,
                              struct kv_error *ret_error)
{
    const Kv__StreamDelete *command = request->stream_delete;
    const int status = kv_check_group(command->key, command->group, settings, ret_error);

    return status ? status : check_references(command->references, ret_error);
}

static enum kv_outcome
delete_entry(const struct deletion *deletion, const Kv__StreamDelete *command, size_t i)
{
    const struct kv_streams_id id = kv_streams_id_of(command->ids[i]);
    struct kv_machine_group group;

    if (command->ack &&
        !(kv_groups_find(deletion->stream, kv_slice_of_proto(command->group), &group) &&
          kv_groups_remove_pending(&group, id))) {
        return KV_OUTCOME_ABSENT;
    }
    if (!release(deletion, id)) {
        return KV_OUTCOME_KEPT;
    }
    return kv_streams_delete(deletion->stream, id) || command->ack ? KV_OUTCOME_DELETED
                                                                   : KV_OUTCOME_ABSENT;
}

int kv_run_stream_delete(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer)
{
    const Kv__StreamDelete *command = request->stream_delete;
    struct kv_machine_stream stream;
    struct deletion deletion = {
        .machine = machine, .answer = answer, .stream = &stream, .references = command->references};
    int status = kv_open_stream(machine, command->key, 0, answer, &stream);
    const uint64_t length = status ? 0 : stream.head.length;

    status = status ? status : kv_machine_work(machine, command->n_ids, answer);
    status = status ? status : list_groups(&deletion);
    status =
        status ? status : kv_begin_outcomes(machine, command->each ? command->n_ids : 0, answer);
    for (size_t i = 0; i < command->n_ids && status == 0; i++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);

        kv_add_outcome(answer, delete_entry(&deletion, command, i));
        kv_copies_rewind(&machine->store.copies, mark);
        if (deletion.n_groups > 0 || command->ack) {
            status = take_step(&deletion, deletion.n_groups);
        }
    }
    status = status ? status : kv_commit_stream(machine, &stream, answer);
    if (status == 0) {
        answer->result.count.count = length - stream.head.length;
        KV_ANSWER(answer, STREAM_DELETE, stream_delete, count);
    }
    return status;
}
