/* The reads of several streams, which may wait: StreamRead and GroupRead. */
#include "common/reached.h"
#include "server/machine/commands/types/stream.h"

/* Of a stream in the result, besides its key and its entries. */
enum { STREAM_OVERHEAD_BYTES = 16 };

static Kv__StreamFrom from_of(const struct kv_command_wait *read, size_t i)
{
    return read->n_positions > 0 ? read->positions[i]->from : KV__STREAM_FROM__FROM_NEW;
}

static int check_read(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    const struct kv_command_wait read = kv_command_wait(request);
    const Kv__StreamFrom last = read.group ? KV__STREAM_FROM__FROM_NEW : KV__STREAM_FROM__FROM_LAST;
    int status = kv_pop_check_keys(request, settings, ret_error);

    if (status != 0) {
        return status;
    }
    if (read.n_keys == 0 || (read.n_positions != 0 && read.n_positions != read.n_keys)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the read has %zu keys and %zu positions: it needs at least one key, "
                            "and a position for each key or for none",
                            read.n_keys,
                            read.n_positions);
    }
    for (size_t i = 0; i < read.n_positions; i++) {
        if (from_of(&read, i) < KV__STREAM_FROM__FROM_ID || from_of(&read, i) > last) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "position %zu: this read cannot begin from %d",
                                i,
                                (int)from_of(&read, i));
        }
    }
    return kv_pop_check_time(request, settings, ret_error);
}

/* Takes the room of all keys first, so that the entries of one stream cannot fail the next. */
static struct kv_streams_room
begin_read(struct kv_machine *machine, const struct kv_command_wait *read, struct kv_answer *answer)
{
    struct kv_streams_room room = kv_streams_room(machine, answer);
    uint64_t bytes = 0;

    for (size_t i = 0; i < read->n_keys; i++) {
        bytes += STREAM_OVERHEAD_BYTES + read->keys[i].len;
    }
    kv__stream_read_result__init(&answer->result.stream_read);
    if (read->n_keys > 1 && bytes > room.bytes / 2) {
        room.status = kv_reply_too_large(machine, answer, "read fewer streams at once");
        return room;
    }
    room.bytes -= bytes < room.bytes ? bytes : room.bytes;
    room.status = kv_machine_work(machine, read->n_keys, answer);
    return room;
}

static Kv__StreamEntries *new_entries(struct kv_machine *machine, ProtobufCBinaryData key)
{
    Kv__StreamEntries *entries = kv_reply_alloc(machine, sizeof *entries);

    kv__stream_entries__init(entries);
    entries->key = key;
    return entries;
}

/* Walks the entries after the id. */
static void walk_after(struct kv_machine_stream *stream,
                       struct kv_streams_id id,
                       struct kv_streams_walk *ret_walk)
{
    const bool has_next = kv_streams_id_advance(&id);

    kv_streams_walk_entries(
        stream, id, has_next ? KV_STREAMS_ID_MAX : KV_STREAMS_ID_MIN, false, ret_walk);
}

/* ---------------------------------------------------------------- without a group */

int kv_validate_stream_read(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    return check_read(request, settings, ret_error);
}

/* Returns the id after which the read wants entries of its i-th stream. FROM_LAST counts as
 * FROM_NEW. */
static struct kv_streams_id
position_of(const struct kv_command_wait *read, size_t i, const struct kv_machine_stream *stream)
{
    return from_of(read, i) == KV__STREAM_FROM__FROM_ID ? kv_streams_id_of(read->positions[i]->id)
                                                        : stream->head.last_id;
}

int kv_run_stream_read(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const struct kv_command_wait read = kv_command_wait(request);
    struct kv_streams_room room = begin_read(machine, &read, answer);

    for (size_t i = 0; i < read.n_keys && room.status == 0; i++) {
        const bool is_last = from_of(&read, i) == KV__STREAM_FROM__FROM_LAST;
        Kv__StreamEntries *entries = new_entries(machine, read.keys[i]);
        struct kv_machine_stream stream;
        struct kv_streams_walk walk;

        room.status = kv_open_stream(machine, read.keys[i], 0, answer, &stream);
        if (room.status != 0) {
            break;
        }
        if (is_last) {
            kv_streams_walk_entries(&stream, KV_STREAMS_ID_MIN, KV_STREAMS_ID_MAX, true, &walk);
        } else {
            walk_after(&stream, position_of(&read, i, &stream), &walk);
        }
        kv_collect_entries(&room,
                           &walk,
                           is_last ? 1 : request->stream_read->limit,
                           (struct kv_streams_cost){0},
                           entries);
        if (entries->n_entries > 0) {
            KV_REPLY_APPEND(machine, &answer->result.stream_read, streams, entries);
        }
    }
    if (room.status == 0) {
        KV_ANSWER(answer, STREAM_READ, stream_read, stream_read);
    }
    return room.status;
}

/* ---------------------------------------------------------------- in a group */

int kv_validate_group_read(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    int status = check_read(request, settings, ret_error);

    if (status == 0) {
        status = kv_check_stream_name(request->group_read->group, "group", ret_error);
    }
    return status ? status
                  : kv_check_stream_name(request->group_read->consumer, "consumer", ret_error);
}

/* A delivery writes the consumer's name twice. To count that as bytes of the reply keeps a read
 * without a limit below what one command may write. */
static struct kv_streams_cost cost_of_delivery(const Kv__GroupRead *command)
{
    return command->no_ack ? (struct kv_streams_cost){0}
                           : (struct kv_streams_cost){32 + command->consumer.len, 2};
}

static void deliver_new(struct kv_streams_room *room,
                        const Kv__GroupRead *command,
                        struct kv_machine_group *group,
                        Kv__StreamEntries *result)
{
    struct kv_groups_pending pending = {.consumer = kv_slice_of_proto(command->consumer),
                                        .delivered_ms = kv_streams_now_ms(room->machine),
                                        .deliveries = 1};
    struct kv_streams_walk walk;

    walk_after(group->stream, group->last_id, &walk);
    kv_collect_entries(room, &walk, command->limit, cost_of_delivery(command), result);
    if (room->status != 0 || result->n_entries == 0) {
        return;
    }
    KV_REACHED("group-delivered");
    for (size_t i = 0; i < result->n_entries; i++) {
        pending.id = kv_streams_id_of(result->entries[i]->id);
        kv_groups_advance(group, pending.id, kv_machine_version(room->machine));
        if (!command->no_ack) {
            kv_groups_put_pending(group, &pending);
        }
    }
    kv_groups_put(group);
}

static void deliver_again(struct kv_streams_room *room,
                          const Kv__GroupRead *command,
                          const struct kv_machine_group *group,
                          struct kv_streams_id after,
                          Kv__StreamEntries *result)
{
    struct kv_machine *machine = room->machine;
    const struct kv_slice consumer = kv_slice_of_proto(command->consumer);
    struct kv_groups_pending pending = {.id = after};

    while ((command->limit == 0 || result->n_entries < command->limit) &&
           kv_streams_id_advance(&pending.id) &&
           kv_groups_first_pending(group, &consumer, pending.id, &pending)) {
        const struct kv_record *entry = kv_streams_find(group->stream, pending.id);
        struct kv_streams_cost cost = kv_cost_of_entry(entry);

        cost.bytes += consumer.size;
        cost.work += 2;
        if (!kv_room_take(room, cost)) {
            result->more = true;
            return;
        }
        KV_REPLY_APPEND(machine, result, entries, kv_reply_take_entry(machine, pending.id, entry));
        result->entries[result->n_entries - 1]->deleted = !entry;
        if (entry) {
            pending.delivered_ms = kv_streams_now_ms(machine);
            pending.deliveries = kv_streams_count_up(pending.deliveries);
            kv_groups_put_pending(group, &pending);
        }
    }
}

static void read_in_group(struct kv_streams_room *room, const Kv__GroupRead *command, size_t i)
{
    struct kv_machine *machine = room->machine;
    const bool is_new =
        command->n_positions == 0 || command->positions[i]->from == KV__STREAM_FROM__FROM_NEW;
    Kv__StreamEntries *entries = new_entries(machine, command->keys[i]);
    struct kv_opened_group opened;

    room->status = kv_open_group(machine, command->keys[i], command->group, room->answer, &opened);
    if (room->status != 0) {
        return;
    }
    if (is_new) {
        deliver_new(room, command, &opened.group, entries);
    } else {
        deliver_again(
            room, command, &opened.group, kv_streams_id_of(command->positions[i]->id), entries);
    }
    if (room->status != 0) {
        return;
    }
    kv_groups_see_consumer(&opened.group,
                           kv_slice_of_proto(command->consumer),
                           kv_streams_now_ms(machine),
                           is_new && !command->no_ack && entries->n_entries > 0);
    if (!is_new || entries->n_entries > 0) {
        KV_REPLY_APPEND(machine, &room->answer->result.stream_read, streams, entries);
    }
    room->status = kv_commit_stream(machine, &opened.stream, room->answer);
}

int kv_run_group_read(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const struct kv_command_wait read = kv_command_wait(request);
    struct kv_streams_room room = begin_read(machine, &read, answer);

    for (size_t i = 0; i < read.n_keys && room.status == 0; i++) {
        read_in_group(&room, request->group_read, i);
    }
    if (room.status == 0) {
        KV_ANSWER(answer, GROUP_READ, group_read, stream_read);
    }
    return room.status;
}

/* ---------------------------------------------------------------- waiting */

/* False: the key holds another type. */
static bool peek(struct kv_store *store, struct kv_slice key, struct kv_machine_stream *ret_stream)
{
    struct kv_refusal unused;

    return kv_streams_open(store, key, 0, &unused, ret_stream) == 0;
}

/* Returns whether the group exists, and has been given all entries. */
static bool is_drained(struct kv_machine_stream *stream, struct kv_slice name)
{
    struct kv_machine_group group;

    return kv_groups_find(stream, name, &group) && !kv_streams_has_after(stream, group.last_id);
}

static bool
finds_nothing(const struct kv_command_wait *wait, size_t i, struct kv_machine_stream *stream)
{
    if (wait->group) {
        return from_of(wait, i) == KV__STREAM_FROM__FROM_NEW &&
               is_drained(stream, kv_slice_of_proto(*wait->group));
    }
    return from_of(wait, i) == KV__STREAM_FROM__FROM_LAST
               ? stream->head.length == 0
               : !kv_streams_has_after(stream, position_of(wait, i, stream));
}

bool kv_streams_must_wait(struct kv_machine *machine, const struct kv_command_wait *wait)
{
    struct kv_machine_stream stream;

    for (size_t i = 0; i < wait->n_keys; i++) {
        if (!peek(&machine->store, kv_slice_of_proto(wait->keys[i]), &stream) ||
            !finds_nothing(wait, i, &stream)) {
            return false;
        }
    }
    return true;
}

Kv__StreamRead *kv_streams_fix_positions(struct kv_machine *machine, const Kv__StreamRead *command)
{
    const struct kv_command_wait read = {.positions = command->positions,
                                         .n_positions = command->n_positions};
    Kv__StreamRead *fixed = kv_reply_alloc(machine, sizeof *fixed);
    struct kv_machine_stream stream;

    *fixed = *command;
    fixed->n_positions = 0;
    for (size_t i = 0; i < command->n_keys; i++) {
        Kv__StreamPosition *position = kv_reply_alloc(machine, sizeof *position);

        kv__stream_position__init(position);
        if (peek(&machine->store, kv_slice_of_proto(command->keys[i]), &stream)) {
            position->id = kv_reply_id(machine, position_of(&read, i, &stream));
        }
        KV_REPLY_APPEND(machine, fixed, positions, position);
    }
    return fixed;
}

bool kv_streams_is_due(struct kv_store *store, const struct kv_waiters_queue *queue)
{
    const struct kv_waiters_place *place = &queue->place;
    struct kv_machine_stream stream;

    if (!peek(store, kv_waiters_queue_key(queue), &stream)) {
        return place->is_of_group;
    }
    return place->is_of_group
               ? !is_drained(&stream, place->group)
               : kv_streams_has_after(
                     &stream, (struct kv_streams_id){place->after_ms, place->after_sequence});
}
