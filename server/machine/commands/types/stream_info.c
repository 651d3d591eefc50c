/* StreamInfo: the counters of a stream, its groups and their consumers. */
#include "server/machine/commands/types/stream.h"

struct info {
    const Kv__StreamInfo *command;
    struct kv_streams_room room;
    Kv__StreamInfoResult *result;
};

int kv_validate_stream_info(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__StreamInfo *command = request->stream_info;

    if (command->detail < KV__STREAM_DETAIL__INFO_STREAM ||
        command->detail > KV__STREAM_DETAIL__INFO_FULL) {
        return kv_error_set(ret_error, KV_INVALID, "unknown detail %d", (int)command->detail);
    }
    return kv_check_group(command->key, command->group, settings, ret_error);
}

static bool is_wanted(const struct info *info, size_t n)
{
    return info->command->limit == 0 || n < info->command->limit;
}

/* Returns NULL for NULL, and when there is no room. */
static Kv__StreamEntry *describe_entry(struct info *info, const struct kv_record *entry)
{
    return entry && kv_room_demand(&info->room, kv_cost_of_entry(entry))
               ? kv_reply_take_entry(info->room.machine, kv_streams_id_of_element(entry), entry)
               : NULL;
}

static void list_entries(struct info *info, struct kv_machine_stream *stream)
{
    struct kv_streams_walk walk;
    Kv__StreamEntry *entry;

    kv_streams_walk_entries(stream, KV_STREAMS_ID_MIN, KV_STREAMS_ID_MAX, false, &walk);
    while (is_wanted(info, info->result->n_entries) &&
           (entry = describe_entry(info, kv_streams_next(&walk)))) {
        KV_REPLY_APPEND(info->room.machine, info->result, entries, entry);
    }
}

/* Returns the pending entries of the consumer, or of all for NULL. */
static Kv__StreamPending **list_pending(struct info *info,
                                        const struct kv_machine_group *group,
                                        const struct kv_slice *consumer,
                                        size_t *ret_n)
{
    struct kv_machine *machine = info->room.machine;
    Kv__StreamPending **list = NULL;
    struct kv_groups_pending pending;
    struct kv_streams_walk walk;
    size_t n = 0;

    kv_groups_walk_pending(group, consumer, KV_STREAMS_ID_MIN, &walk);
    while (is_wanted(info, n) && kv_groups_next_pending(group, &walk, &pending) &&
           kv_room_demand(&info->room, kv_cost_of_name(pending.consumer))) {
        list = kv_reply_extend(machine, list, n);
        list[n++] = kv_reply_pending(machine, &pending);
    }
    *ret_n = n;
    return list;
}

static void
list_consumers(struct info *info, const struct kv_machine_group *group, Kv__StreamGroup *message)
{
    struct kv_machine *machine = info->room.machine;
    const struct kv_record *element;
    struct kv_streams_walk walk;

    kv_groups_walk_consumers(group, &walk);
    while ((element = kv_streams_next(&walk))) {
        const struct kv_groups_consumer consumer = kv_groups_consumer_of(element);
        Kv__StreamConsumer *one;

        if (!kv_room_demand(&info->room, kv_cost_of_name(consumer.name))) {
            return;
        }
        one = kv_reply_consumer(machine, &consumer);
        one->pending_count = kv_groups_count_pending(group, &consumer.name);
        if (info->command->detail == KV__STREAM_DETAIL__INFO_FULL) {
            one->pending = list_pending(info, group, &consumer.name, &one->n_pending);
        }
        KV_REPLY_APPEND(machine, message, consumers, one);
    }
}

static void add_group(struct info *info, const struct kv_machine_group *group)
{
    const Kv__StreamDetail detail = info->command->detail;
    Kv__StreamGroup *message;

    if (!kv_room_demand(&info->room, kv_cost_of_name(group->name))) {
        return;
    }
    message = kv_reply_group(info->room.machine, group);
    message->lag = kv_groups_lag(group, kv_machine_version(info->room.machine));
    message->pending_count = kv_groups_count_pending(group, NULL);
    message->consumer_count = kv_groups_count_consumers(group);
    if (detail == KV__STREAM_DETAIL__INFO_FULL) {
        message->pending = list_pending(info, group, NULL, &message->n_pending);
    }
    if (detail != KV__STREAM_DETAIL__INFO_GROUPS) {
        list_consumers(info, group, message);
    }
    KV_REPLY_APPEND(info->room.machine, info->result, groups, message);
}

static void list_groups(struct info *info, struct kv_machine_stream *stream)
{
    const struct kv_record *element;
    struct kv_streams_walk walk;

    kv_groups_walk(stream, kv_slice_of(NULL, 0), &walk);
    while (info->room.status == 0 && (element = kv_streams_next(&walk))) {
        const struct kv_machine_group group = kv_groups_of_element(stream, element);

        add_group(info, &group);
    }
}

static void describe_counters(struct info *info, struct kv_machine_stream *stream)
{
    struct kv_machine *machine = info->room.machine;
    Kv__StreamInfoResult *result = info->result;

    kv__stream_info_result__init(result);
    result->length = stream->head.length;
    result->first_id = kv_reply_id(machine, stream->head.first_id);
    result->last_id = kv_reply_id(machine, stream->head.last_id);
    result->max_deleted_id = kv_reply_id(machine, stream->head.max_deleted_id);
    result->entries_added = stream->head.entries_added;
    result->group_count = kv_groups_count(stream);
    result->now_ms = kv_streams_now_ms(machine);
}

int kv_run_stream_info(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__StreamInfo *command = request->stream_info;
    struct info info = {command, kv_streams_room(machine, answer), &answer->result.stream_info};
    struct kv_opened_group opened;
    struct kv_machine_stream *stream = &opened.stream;
    int status = command->detail == KV__STREAM_DETAIL__INFO_CONSUMERS
                     ? kv_open_group(machine, command->key, command->group, answer, &opened)
                     : kv_open_stream(machine, command->key, 0, answer, stream);

    if (status == 0) {
        status = kv_require_stream(stream, NULL, answer);
    }
    if (status != 0) {
        return status;
    }
    describe_counters(&info, stream);
    if (command->detail == KV__STREAM_DETAIL__INFO_STREAM) {
        info.result->first_entry =
            describe_entry(&info, kv_streams_find(stream, stream->head.first_id));
        info.result->last_entry = describe_entry(&info, kv_streams_newest(stream));
    } else if (command->detail == KV__STREAM_DETAIL__INFO_CONSUMERS) {
        add_group(&info, &opened.group);
    } else {
        if (command->detail == KV__STREAM_DETAIL__INFO_FULL) {
            list_entries(&info, stream);
        }
        list_groups(&info, stream);
    }
    if (info.room.status == 0) {
        KV_ANSWER(answer, STREAM_INFO, stream_info, stream_info);
    }
    return info.room.status;
}
