/* StreamDump and StreamLoad: an exact copy of a stream, in pieces.
 *
 * A cursor names the first element of the next piece. It is the name of an entry; or the kind of
 * groups, a u16 size, the name of a group, and what follows the number in the name of one of its
 * elements. */
#include "server/machine/commands/types/stream.h"

#include <inttypes.h>
#include <string.h>

enum {
    CURSOR_GROUP_AT = 3,
    /* Of a consumer or pending entry. A dump counts as much as a load, so each piece can be loaded.
     */
    MEMBER_WORK = 2,
};

/* Where a piece begins. */
struct place {
    bool is_in_groups;
    struct kv_streams_id id;
    struct kv_slice group;
    struct kv_slice rest; /* of the element's name; empty: the group's first element */
};

/* False: no dump has given this cursor. */
static bool parse_cursor(ProtobufCBinaryData cursor, struct place *ret_place)
{
    const uint8_t *p = cursor.data;
    size_t size;

    *ret_place = (struct place){0};
    if (cursor.len == 0) {
        return true;
    }
    if (p[0] == KV_STREAMS_ENTRY && cursor.len == 1 + KV_STREAMS_ID_BYTES) {
        ret_place->id = (struct kv_streams_id){kv_get_u64_be(p + 1), kv_get_u64_be(p + 9)};
        return true;
    }
    if (p[0] != KV_STREAMS_GROUP || cursor.len < CURSOR_GROUP_AT) {
        return false;
    }
    size = kv_get_u16(p + 1);
    if (size > KV_STREAM_NAME_BYTES_MAX || size > cursor.len - CURSOR_GROUP_AT) {
        return false;
    }
    ret_place->is_in_groups = true;
    ret_place->group = kv_slice_of(p + CURSOR_GROUP_AT, size);
    ret_place->rest = kv_slice_of(p + CURSOR_GROUP_AT + size, cursor.len - CURSOR_GROUP_AT - size);
    return ret_place->rest.size <= 1 + KV_STREAM_NAME_BYTES_MAX &&
           (ret_place->rest.size == 0 || ret_place->rest.data[0] == KV_STREAMS_CONSUMER ||
            ret_place->rest.data[0] == KV_STREAMS_PENDING);
}

/* ---------------------------------------------------------------- dumping */

struct dump {
    struct kv_machine_stream stream;
    struct kv_streams_room room;
    uint64_t left; /* of the limit */
    Kv__StreamDumpResult *result;
};

int kv_validate_stream_dump(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    struct place place;

    if (!parse_cursor(request->stream_dump->cursor, &place)) {
        return kv_error_set(ret_error, KV_INVALID, "the cursor is not that of a stream's dump");
    }
    return kv_check_key(request->stream_dump->key, settings, ret_error);
}

/* Takes the room for an element; `live` is NULL if that is not there at the revision. False: the
 * piece ends before it. */
static bool take(struct dump *dump, const struct kv_record *live, struct kv_streams_cost cost)
{
    if (dump->left == 0 ||
        !kv_room_take(&dump->room, live ? cost : (struct kv_streams_cost){0, 1})) {
        dump->result->more = true;
        return false;
    }
    dump->left -= live != NULL;
    return true;
}

static void end_in_group(struct dump *dump, struct kv_slice group, struct kv_slice rest)
{
    const size_t size = CURSOR_GROUP_AT + group.size + rest.size;
    uint8_t *p = kv_reply_alloc(dump->room.machine, size);

    p[0] = KV_STREAMS_GROUP;
    kv_put_u16(p + 1, (uint16_t)group.size);
    memcpy(p + CURSOR_GROUP_AT, group.data, group.size);
    if (rest.size > 0) {
        memcpy(p + CURSOR_GROUP_AT + group.size, rest.data, rest.size);
    }
    dump->result->more = true;
    dump->result->cursor = (ProtobufCBinaryData){size, p};
}

static void dump_entries(struct dump *dump, struct kv_streams_id from)
{
    struct kv_machine *machine = dump->room.machine;
    const struct kv_record *element, *live;
    struct kv_streams_walk walk;

    kv_streams_walk_entries(&dump->stream, from, KV_STREAMS_ID_MAX, false, &walk);
    while ((element = kv_streams_step(&walk, &live))) {
        if (!take(dump, live, kv_cost_of_entry(live))) {
            dump->result->cursor = kv_proto_of_slice(kv_element_name(element));
            return;
        }
        if (live) {
            KV_REPLY_APPEND(machine,
                            dump->result->content,
                            entries,
                            kv_reply_take_entry(machine, kv_streams_id_of_element(live), live));
        }
    }
}

static void
dump_group(struct dump *dump, const struct kv_machine_group *group, struct kv_slice rest)
{
    struct kv_machine *machine = dump->room.machine;
    Kv__StreamGroup *message = kv_reply_group(machine, group);
    const struct kv_record *element, *live;
    struct kv_streams_name from, end;
    struct kv_streams_walk walk;

    KV_REPLY_APPEND(machine, dump->result->content, groups, message);
    kv_groups_name_begin(group, KV_STREAMS_PENDING, &end);
    from = end;
    from.size = KV_STREAMS_GROUP_PREFIX_BYTES;
    kv_streams_name_add(&from, rest);
    kv_streams_walk(&dump->stream, &from, &end, &walk);
    while ((element = kv_streams_step(&walk, &live))) {
        const struct kv_slice name = kv_element_name(element);

        rest = kv_slice_of(name.data + KV_STREAMS_GROUP_PREFIX_BYTES,
                           name.size - KV_STREAMS_GROUP_PREFIX_BYTES);
        if (!take(dump,
                  live,
                  (struct kv_streams_cost){live ? kv_record_cost(live) : 0, MEMBER_WORK})) {
            end_in_group(dump, group->name, rest);
            return;
        }
        if (live && rest.data[0] == KV_STREAMS_CONSUMER) {
            const struct kv_groups_consumer consumer = kv_groups_consumer_of(live);

            KV_REPLY_APPEND(machine, message, consumers, kv_reply_consumer(machine, &consumer));
        } else if (live) {
            const struct kv_groups_pending pending = kv_groups_pending_of(live);

            KV_REPLY_APPEND(machine, message, pending, kv_reply_pending(machine, &pending));
        }
    }
}

static void dump_groups(struct dump *dump, const struct place *place)
{
    const struct kv_record *element, *live;
    struct kv_streams_walk walk;

    kv_groups_walk(&dump->stream, place->group, &walk);
    while (!dump->result->more && (element = kv_streams_step(&walk, &live))) {
        const struct kv_slice whole = kv_element_name(element);
        const struct kv_slice name = kv_slice_of(whole.data + 1, whole.size - 1);
        const struct kv_slice rest =
            kv_slice_equal(name, place->group) ? place->rest : kv_slice_of(NULL, 0);
        struct kv_machine_group group;

        /* The group that a piece goes on with takes no room, so that the piece has an element. */
        if (rest.size == 0 &&
            (dump->left == 0 || !kv_room_take(&dump->room, kv_cost_of_name(name)))) {
            end_in_group(dump, name, rest);
        } else if (live) {
            group = kv_groups_of_element(&dump->stream, live);
            dump_group(dump, &group, rest);
        }
    }
}

int kv_run_stream_dump(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__StreamDump *command = request->stream_dump;
    Kv__StreamContent *content = kv_reply_alloc(machine, sizeof *content);
    struct dump dump = {.room = kv_streams_room(machine, answer),
                        .left = command->limit > 0 ? command->limit : UINT64_MAX,
                        .result = &answer->result.stream_dump};
    struct place place;
    int status = kv_open_stream(machine, command->key, command->at_revision, answer, &dump.stream);

    if (status == 0) {
        status = kv_require_stream(&dump.stream, NULL, answer);
    }
    if (status != 0) {
        return status;
    }
    (void)parse_cursor(command->cursor, &place);
    kv__stream_content__init(content);
    content->last_id = kv_reply_id(machine, dump.stream.head.last_id);
    content->max_deleted_id = kv_reply_id(machine, dump.stream.head.max_deleted_id);
    content->entries_added = dump.stream.head.entries_added;
    kv__stream_dump_result__init(dump.result);
    dump.result->content = content;
    if (!place.is_in_groups) {
        dump_entries(&dump, place.id);
    }
    dump_groups(&dump, &place);
    if (dump.room.status == 0) {
        KV_ANSWER(answer, STREAM_DUMP, stream_dump, stream_dump);
    }
    return dump.room.status;
}

/* ---------------------------------------------------------------- loading */

static int check_entries(const Kv__StreamContent *content,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    struct kv_streams_id before = KV_STREAMS_ID_MIN;
    int status = 0;

    for (size_t i = 0; i < content->n_entries && status == 0; i++) {
        const Kv__StreamEntry *entry = content->entries[i];
        const struct kv_streams_id id = kv_streams_id_of(entry->id);

        if (kv_streams_id_compare(id, before) <= 0 ||
            kv_streams_id_compare(id, kv_streams_id_of(content->last_id)) > 0) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "entry %zu has the id %" PRIu64 "-%" PRIu64
                                ": ids must ascend from above 0-0 to last_id at most",
                                i,
                                id.ms,
                                id.sequence);
        }
        before = id;
        status = kv_check_pairs(entry->pairs, entry->n_pairs, settings, ret_error);
    }
    return status;
}

static int check_least(int64_t number, int64_t least, const char *what, struct kv_error *ret_error)
{
    return number >= least ? 0
                           : kv_error_set(ret_error,
                                          KV_INVALID,
                                          "%s is %" PRId64 ", the least is %" PRId64,
                                          what,
                                          number,
                                          least);
}

static int check_group(const Kv__StreamGroup *group, struct kv_error *ret_error)
{
    int status = kv_check_stream_name(group->name, "group", ret_error);

    if (status == 0) {
        status = check_least(group->entries_read, KV_GROUPS_UNKNOWN, "entries_read", ret_error);
    }
    for (size_t i = 0; i < group->n_consumers && status == 0; i++) {
        const Kv__StreamConsumer *consumer = group->consumers[i];

        status = kv_check_stream_name(consumer->name, "consumer", ret_error);
        if (status == 0) {
            status = check_least(consumer->seen_ms, 0, "seen_ms", ret_error);
        }
        if (status == 0) {
            status = check_least(consumer->active_ms, KV_GROUPS_NEVER, "active_ms", ret_error);
        }
    }
    for (size_t i = 0; i < group->n_pending && status == 0; i++) {
        const Kv__StreamPending *pending = group->pending[i];

        status = kv_check_stream_name(pending->consumer, "consumer", ret_error);
        if (status == 0) {
            status = check_least(pending->delivered_ms, 0, "delivered_ms", ret_error);
        }
        if (status == 0) {
            status = kv_check_stream_count(pending->deliveries, "deliveries", ret_error);
        }
    }
    return status;
}

int kv_validate_stream_load(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__StreamContent *content = request->stream_load->content;
    int status = kv_check_key(request->stream_load->key, settings, ret_error);

    if (status != 0) {
        return status;
    }
    if (!content) {
        return kv_error_set(ret_error, KV_INVALID, "the load has no content");
    }
    status = kv_check_stream_count(content->entries_added, "entries_added", ret_error);
    if (status == 0) {
        status = check_entries(content, settings, ret_error);
    }
    for (size_t i = 0; i < content->n_groups && status == 0; i++) {
        status = check_group(content->groups[i], ret_error);
    }
    return status;
}

static uint64_t work_of(const Kv__StreamContent *content)
{
    uint64_t work = content->n_groups;

    for (size_t i = 0; i < content->n_entries; i++) {
        work += kv_entry_work(content->entries[i]->n_pairs);
    }
    for (size_t i = 0; i < content->n_groups; i++) {
        work += MEMBER_WORK * (content->groups[i]->n_consumers + content->groups[i]->n_pending);
    }
    return work;
}

/* Checks that the content can follow what the stream has. */
static int check_sequel(const Kv__StreamContent *content,
                        struct kv_machine_stream *stream,
                        struct kv_answer *answer)
{
    struct kv_error *error = &answer->refusal.error;
    struct kv_streams_id first;

    if (kv_streams_id_compare(kv_streams_id_of(content->last_id), stream->head.last_id) < 0) {
        return kv_error_set(error, KV_CONDITION_FAILED, "last_id is below the stream's last id");
    }
    if (content->entries_added < stream->head.length + content->n_entries) {
        return kv_error_set(error,
                            KV_OUT_OF_BOUNDS,
                            "entries_added is below the stream's length, %" PRIu64,
                            stream->head.length + content->n_entries);
    }
    if (content->n_entries == 0) {
        return 0;
    }
    first = kv_streams_id_of(content->entries[0]->id);
    if (kv_streams_find(stream, first) || kv_streams_has_after(stream, first)) {
        return kv_error_set(
            error, KV_CONDITION_FAILED, "the first entry is not after the stream's newest entry");
    }
    return kv_check_garbage(stream, first, answer);
}

static int load_group(const Kv__StreamGroup *message,
                      struct kv_machine_stream *stream,
                      struct kv_answer *answer)
{
    struct kv_machine_group group;
    struct kv_groups_consumer consumer;

    if (!kv_groups_find(stream, kv_slice_of_proto(message->name), &group)) {
        group = kv_groups_new(stream, kv_slice_of_proto(message->name));
    }
    group.last_id = kv_streams_id_of(message->last_id);
    group.entries_read = message->entries_read;
    kv_groups_put(&group);
    for (size_t i = 0; i < message->n_consumers; i++) {
        const Kv__StreamConsumer *one = message->consumers[i];

        consumer =
            (struct kv_groups_consumer){kv_slice_of_proto(one->name), one->seen_ms, one->active_ms};
        kv_groups_put_consumer(&group, &consumer);
    }
    for (size_t i = 0; i < message->n_pending; i++) {
        const Kv__StreamPending *one = message->pending[i];
        const struct kv_groups_pending pending = {kv_streams_id_of(one->id),
                                                  kv_slice_of_proto(one->consumer),
                                                  one->delivered_ms,
                                                  one->deliveries};

        if (!kv_groups_find_consumer(&group, pending.consumer, &consumer)) {
            return kv_error_set(&answer->refusal.error,
                                KV_NOT_FOUND,
                                "the consumer of the pending entry %" PRIu64 "-%" PRIu64
                                " is not in its group",
                                pending.id.ms,
                                pending.id.sequence);
        }
        kv_groups_put_pending(&group, &pending);
    }
    return 0;
}

static int load_content(const Kv__StreamContent *content,
                        struct kv_machine_stream *stream,
                        struct kv_answer *answer)
{
    int status = check_sequel(content, stream, answer);

    if (status != 0) {
        return status;
    }
    if (!kv_streams_exists(stream)) {
        kv_streams_create(stream);
    }
    stream->head.last_id = kv_streams_id_of(content->last_id);
    stream->head.max_deleted_id = kv_streams_id_of(content->max_deleted_id);
    stream->head.entries_added = content->entries_added;
    stream->collection.changed = true;
    for (size_t i = 0; i < content->n_entries; i++) {
        const Kv__StreamEntry *entry = content->entries[i];

        kv_streams_append(stream, kv_streams_id_of(entry->id), entry->pairs, entry->n_pairs);
    }
    for (size_t i = 0; i < content->n_groups && status == 0; i++) {
        status = load_group(content->groups[i], stream, answer);
    }
    return status;
}

int kv_run_stream_load(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__StreamLoad *command = request->stream_load;
    const struct kv_slice key = kv_slice_of_proto(command->key);
    struct kv_machine_stream stream;
    int status = kv_machine_work(machine, work_of(command->content), answer);

    if (status != 0) {
        return status;
    }
    if (command->replace) {
        kv_streams_absent(&machine->store, key, &stream);
    } else {
        status = kv_open_stream(machine, command->key, 0, answer, &stream);
    }
    if (status == 0) {
        status = load_content(command->content, &stream, answer);
    }
    if (status == 0) {
        status = kv_commit_stream(machine, &stream, answer);
    }
    if (status != 0) {
        return status;
    }
    kv_waiters_note(&machine->waiters, key, KV__TYPE__TYPE_STREAM);
    kv_answer_count(answer, stream.head.length);
    KV_ANSWER(answer, STREAM_LOAD, stream_load, count);
    return 0;
}
