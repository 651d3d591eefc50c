/* Publish and TopicList; what can be told of Subscribe without the state. */
#include "server/machine/commands/cluster/topic.h"

#include "server/machine/commands/command.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/store/glob.h"

#include <inttypes.h>
#include <string.h>

/* Of one topic of a list besides its name. */
enum { INFO_OVERHEAD_BYTES = 64 };
/* From this machine version on the messages of Redis's PUBLISH can be spare. */
enum { SPARE_VERSION = 12 };

static int check_topic(ProtobufCBinaryData topic, struct kv_error *ret_error)
{
    if (topic.len == 0) {
        return kv_error_set(
            ret_error, KV_INVALID, "the topic is empty: 1 to %u bytes", KV_KEY_BYTES_MAX);
    }
    if (topic.len > KV_KEY_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the topic has %zu bytes, the limit is %u",
                            topic.len,
                            KV_KEY_BYTES_MAX);
    }
    return 0;
}

static int check_name(const Kv__Publish *command, struct kv_error *ret_error)
{
    if (!command->transient) {
        return command->sharded
                   ? kv_error_set(ret_error, KV_INVALID, "a sharded message must be transient")
                   : check_topic(command->topic, ret_error);
    }
    if (command->topic.len > KV_CHANNEL_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the channel has %zu bytes, the limit is %u",
                            command->topic.len,
                            KV_CHANNEL_BYTES_MAX);
    }
    return 0;
}

int kv_validate_publish(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    const Kv__Publish *command = request->publish;
    int status = check_name(command, ret_error);

    if (status == 0 && command->payload.len > settings->value_bytes) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the payload has %zu bytes, the limit is %" PRIu64
                            " (setting value-limit)",
                            command->payload.len,
                            settings->value_bytes);
    }
    return status;
}

bool kv_machine_keeps_message(const struct kv_machine *machine, const Kv__Publish *command)
{
    const struct kv_slice name = kv_slice_of_proto(command->topic);
    const struct kv_shard_table *table = kv_machine_shard_table(machine);

    if (!command->transient) {
        return true;
    }
    if (kv_shard_table_is_on(table) && !kv_homes_have(&table->homes, name)) {
        return false;
    }
    if (command->sharded || name.size == 0 || name.size > KV_KEY_BYTES_MAX) {
        return false;
    }
    /* Channels leave half of topic-limit to Publish without `transient`, which it can refuse. */
    return kv_topics_find(&machine->topics, name) ||
           (machine->settings.transient_channels == 0 &&
            2 * kv_tree_count(&machine->topics.names) < machine->settings.topics);
}

int64_t kv_machine_floor_revision(const struct kv_machine *machine)
{
    return machine->topics.floor.revision;
}

static int
count_message(struct kv_machine *machine, const Kv__Publish *command, struct kv_answer *answer)
{
    const uint64_t bytes = KV_MESSAGE_BYTES + command->topic.len + command->payload.len;
    const int status = kv_machine_check_written(machine, bytes, answer);

    if (status == 0) {
        machine->store.written_bytes += bytes;
        machine->store.held.made_bytes += bytes + KV_HELD_VERSION_BYTES;
    }
    return status;
}

static int publish_transient(struct kv_machine *machine,
                             const Kv__Publish *command,
                             bool is_stray,
                             struct kv_answer *answer)
{
    const struct kv_topic_message message = {.topic = kv_slice_of_proto(command->topic),
                                             .payload = kv_slice_of_proto(command->payload),
                                             .is_sharded = command->sharded,
                                             .is_stray = is_stray};
    const int status = count_message(machine, command, answer);

    if (status == 0) {
        kv_topics_publish_transient(&machine->topics, machine->store.revision + 1, &message);
    }
    return status;
}

static int
publish_kept(struct kv_machine *machine, const Kv__Publish *command, struct kv_answer *answer)
{
    struct kv_slice name = kv_slice_of_proto(command->topic);
    struct kv_topics *topics = &machine->topics;
    struct kv_topic *topic = kv_topics_find(topics, name);
    /* The end of the entry drops the topics of spare messages that exceed the limit. */
    const uint64_t n_topics = kv_tree_count(&topics->names) - topics->spare_topics;
    const struct kv_kept_message message = {
        .position.revision = machine->store.revision + 1,
        .time_ms = machine->cluster_time_ms,
        .payload = kv_slice_of_proto(command->payload),
        .by_redis = command->transient && kv_machine_version(machine) >= SPARE_VERSION};
    int status;

    if (!topic && n_topics >= machine->settings.topics) {
        answer->refusal.hint.limit = (char *)(uintptr_t) "topic-limit";
        answer->refusal.hint.limit_value = machine->settings.topics;
        return kv_error_set(&answer->refusal.error,
                            KV_BUSY,
                            "there are %" PRIu64 " topics, the limit is %" PRIu64
                            " (setting topic-limit); those without messages go",
                            n_topics,
                            machine->settings.topics);
    }
    /* Retention drops older messages only when the command has succeeded. */
    status = kv_machine_version(machine) >= 11 ? count_message(machine, command, answer) : 0;
    if (status != 0) {
        return status;
    }
    if (!topic) {
        topic = kv_topics_add(topics, name, topics->floor);
    }
    kv_topics_publish(topics,
                      topic,
                      message,
                      &(struct kv_topic_retention){machine->settings.topic_messages,
                                                   machine->settings.topic_bytes});
    return 0;
}

int kv_run_publish(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Publish *command = request->publish;
    const bool is_stray = kv_shard_table_is_on(kv_machine_shard_table(machine)) &&
                          kv_slots_is_stray(machine, request);
    uint64_t n_receivers = 0;
    int status = command->counts ? kv_count_receivers(machine, command, answer, &n_receivers) : 0;

    if (status != 0) {
        return status;
    }
    kv_cover_assert(&machine->store.cover, kv_slice_of_proto(command->topic), KV_TOUCH_PUBLISH);
    status = !is_stray && kv_machine_keeps_message(machine, command)
                 ? publish_kept(machine, command, answer)
                 : publish_transient(machine, command, is_stray, answer);
    if (status != 0) {
        return status;
    }
    machine->store.changed = true;
    kv__publish_result__init(&answer->result.publish);
    answer->result.publish.revision = machine->store.revision + 1;
    answer->result.publish.receivers = n_receivers;
    KV_ANSWER(answer, PUBLISH, publish, publish);
    return 0;
}

static int check_start(const Kv__Subscribe *command, struct kv_error *ret_error)
{
    if (command->start_revision < 0) {
        return kv_error_set(
            ret_error, KV_INVALID, "revision %" PRId64 " is negative", command->start_revision);
    }
    if (command->start_revision > 0 && command->last > 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "a subscription begins at a revision or with the last messages, not "
                            "both: start_revision %" PRId64 ", last %" PRIu64,
                            command->start_revision,
                            command->last);
    }
    if (command->last > KV_TOPIC_LAST_MAX) {
        return kv_error_set(ret_error,
                            KV_OUT_OF_BOUNDS,
                            "the last %" PRIu64 " messages: at most %u",
                            command->last,
                            KV_TOPIC_LAST_MAX);
    }
    return kv_check_progress(command->progress_ms, ret_error);
}

int kv_validate_subscribe(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__Subscribe *command = request->subscribe;
    int status = command->pattern
                     ? kv_glob_compile(kv_slice_of_proto(command->topic), NULL, ret_error)
                     : check_topic(command->topic, ret_error);

    (void)settings;
    return status == 0 ? check_start(command, ret_error) : status;
}

int kv_validate_topic_list(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    int status = kv_check_bound(request->topic_list->prefix, "the prefix", settings, ret_error);

    return status == 0
               ? kv_check_bound(request->topic_list->cursor, "the cursor", settings, ret_error)
               : status;
}

static Kv__TopicInfo *new_info(struct kv_machine *machine, const struct kv_record *name)
{
    const struct kv_topic *topic = kv_topic_of(name);
    Kv__TopicInfo *info = kv_reply_alloc(machine, sizeof *info);

    kv__topic_info__init(info);
    info->topic = kv_proto_of(name->bytes, kv_record_key_size(name));
    info->messages = topic->n;
    info->bytes = topic->bytes;
    info->newest_revision =
        topic->messages[(topic->first + topic->n - 1) % topic->capacity]->mod_revision;
    return info;
}

static bool has_prefix(const struct kv_record *name, struct kv_slice prefix)
{
    return kv_record_key_size(name) >= prefix.size &&
           (prefix.size == 0 || memcmp(name->bytes, prefix.data, prefix.size) == 0);
}

/* Subscribers are filled in by the node, which alone knows them. */
int kv_run_topic_list(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__TopicList *command = request->topic_list;
    const struct kv_slice prefix = kv_slice_of_proto(command->prefix);
    const struct kv_slice behind = kv_slice_of_proto(command->cursor);
    const uint64_t limit =
        command->limit && command->limit < KV_TOPIC_LIST_MAX ? command->limit : KV_TOPIC_LIST_MAX;
    Kv__TopicListResult *result = &answer->result.topic_list;
    uint64_t room = kv_reply_room(machine);
    struct kv_tree_cursor cursor;
    const struct kv_record *name;

    kv__topic_list_result__init(result);
    result->topics = kv_reply_alloc(machine, (size_t)limit * sizeof *result->topics);
    kv_tree_seek(
        &machine->topics.names, kv_slice_compare(behind, prefix) > 0 ? behind : prefix, &cursor);
    for (; (name = kv_tree_cursor_get(&cursor)) && has_prefix(name, prefix);
         kv_tree_next(&cursor)) {
        const uint64_t cost = kv_record_key(name).size + INFO_OVERHEAD_BYTES;

        if (behind.size > 0 && kv_slice_compare(kv_record_key(name), behind) <= 0) {
            continue;
        }
        if (result->n_topics == limit || cost > room) {
            result->more = true;
            break;
        }
        result->topics[result->n_topics++] = new_info(machine, name);
        room -= cost;
    }
    KV_ANSWER(answer, TOPIC_LIST, topic_list, topic_list);
    return 0;
}
