/* The commands for one consumer group, except its read. */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/commands/types/stream.h"

/* ---------------------------------------------------------------- the group */

static bool sets_entries_read(const Kv__GroupSet *command)
{
    return command->set_entries_read_case == KV__GROUP_SET__SET_ENTRIES_READ_ENTRIES_READ;
}

int kv_validate_group_set(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__GroupSet *command = request->group_set;
    int status = kv_check_group(command->key, command->group, settings, ret_error);

    if (status == 0 && sets_entries_read(command)) {
        status = kv_check_stream_count(command->entries_read, "entries_read", ret_error);
    }
    if (status == 0 && (command->action < KV__GROUP_ACTION__GROUP_CREATE ||
                        command->action > KV__GROUP_ACTION__GROUP_DESTROY)) {
        return kv_error_set(ret_error, KV_INVALID, "unknown action %d", (int)command->action);
    }
    return status;
}

static void move_group(const struct kv_machine *machine,
                       const Kv__GroupSet *command,
                       struct kv_machine_group *group)
{
    const uint64_t most =
        kv_machine_version(machine) >= 11 ? group->stream->head.entries_added : INT64_MAX;

    group->last_id =
        command->at_end ? group->stream->head.last_id : kv_streams_id_of(command->last_id);
    group->entries_read = sets_entries_read(command)
                              ? (int64_t)kv_min_u64(command->entries_read, most)
                              : KV_GROUPS_UNKNOWN;
    kv_groups_put(group);
}

static int create_or_destroy(struct kv_machine *machine,
                             const Kv__GroupSet *command,
                             struct kv_answer *answer,
                             struct kv_machine_stream *ret_stream)
{
    const bool creates = command->action == KV__GROUP_ACTION__GROUP_CREATE;
    const struct kv_slice name = kv_slice_of_proto(command->group);
    struct kv_machine_group group;
    bool is_there;
    int status = kv_open_stream(machine, command->key, 0, answer, ret_stream);

    if (status == 0 && creates && command->create_stream && !kv_streams_exists(ret_stream)) {
        kv_streams_create(ret_stream);
    }
    if (status == 0) {
        status = kv_require_stream(ret_stream, &command->group, answer);
    }
    if (status != 0) {
        return status;
    }
    is_there = kv_groups_find(ret_stream, name, &group);
    if (creates && is_there) {
        return kv_error_set(&answer->refusal.error, KV_EXISTS, "the stream has such a group");
    }
    if (creates) {
        group = kv_groups_new(ret_stream, name);
        move_group(machine, command, &group);
    } else if (is_there) {
        kv_groups_destroy(&group);
        kv_free_garbage(machine, ret_stream, KV_STREAM_FREED_MAX);
    }
    return 0;
}

int kv_run_group_set(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__GroupSet *command = request->group_set;
    struct kv_opened_group opened;
    int status;

    if (command->action == KV__GROUP_ACTION__GROUP_MOVE) {
        status = kv_open_group(machine, command->key, command->group, answer, &opened);
        if (status == 0) {
            move_group(machine, command, &opened.group);
        }
    } else {
        status = create_or_destroy(machine, command, answer, &opened.stream);
    }
    if (status != 0) {
        return status;
    }
    kv_answer_done(answer, opened.stream.collection.changed);
    kv_waiters_note(&machine->waiters, kv_slice_of_proto(command->key), KV__TYPE__TYPE_STREAM);
    status = kv_commit_stream(machine, &opened.stream, answer);
    if (status == 0) {
        KV_ANSWER(answer, GROUP_SET, group_set, done);
    }
    return status;
}

/* ---------------------------------------------------------------- consumers */

int kv_validate_group_consumer(const Kv__Request *request,
                               const struct kv_machine_settings *settings,
                               struct kv_error *ret_error)
{
    const Kv__GroupConsumer *command = request->group_consumer;
    int status = kv_check_group(command->key, command->group, settings, ret_error);

    return status ? status : kv_check_stream_name(command->consumer, "consumer", ret_error);
}

int kv_run_group_consumer(struct kv_machine *machine,
                          const Kv__Request *request,
                          struct kv_answer *answer)
{
    const Kv__GroupConsumer *command = request->group_consumer;
    const struct kv_slice name = kv_slice_of_proto(command->consumer);
    Kv__CountResult *result = &answer->result.count;
    struct kv_groups_consumer consumer;
    struct kv_opened_group opened;
    int status = kv_open_group(machine, command->key, command->group, answer, &opened);

    if (status != 0) {
        return status;
    }
    kv__count_result__init(result);
    if (command->remove) {
        result->count = kv_groups_count_pending(&opened.group, &name);
        status = kv_machine_work(machine, result->count, answer);
        if (status != 0) {
            return status;
        }
        kv_groups_remove_consumer(&opened.group, name);
    } else if (!kv_groups_find_consumer(&opened.group, name, &consumer)) {
        kv_groups_see_consumer(&opened.group, name, kv_streams_now_ms(machine), false);
        result->count = 1;
    }
    status = kv_commit_stream(machine, &opened.stream, answer);
    if (status == 0) {
        KV_ANSWER(answer, GROUP_CONSUMER, group_consumer, count);
    }
    return status;
}

/* ---------------------------------------------------------------- acknowledging */

int kv_validate_group_ack(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    return kv_check_group(request->group_ack->key, request->group_ack->group, settings, ret_error);
}

int kv_run_group_ack(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__GroupAck *command = request->group_ack;
    struct kv_machine_stream stream;
    struct kv_machine_group group;
    int status = kv_open_stream(machine, command->key, 0, answer, &stream);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_ids, answer);
    }
    kv__count_result__init(&answer->result.count);
    if (status == 0 && kv_groups_find(&stream, kv_slice_of_proto(command->group), &group)) {
        for (size_t i = 0; i < command->n_ids; i++) {
            answer->result.count.count +=
                kv_groups_remove_pending(&group, kv_streams_id_of(command->ids[i]));
        }
        status = kv_commit_stream(machine, &stream, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, GROUP_ACK, group_ack, count);
    }
    return status;
}

/* ---------------------------------------------------------------- claiming */

static bool sets_deliveries(const Kv__GroupClaim *command)
{
    return command->set_deliveries_case == KV__GROUP_CLAIM__SET_DELIVERIES_DELIVERIES;
}

int kv_validate_group_claim(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__GroupClaim *command = request->group_claim;
    int status = kv_check_group(command->key, command->group, settings, ret_error);

    if (status == 0) {
        status = kv_check_stream_name(command->consumer, "consumer", ret_error);
    }
    if (status == 0 && sets_deliveries(command)) {
        status = kv_check_stream_count(command->deliveries, "deliveries", ret_error);
    }
    if (status == 0 && command->scan > 0 && command->n_ids > 0) {
        return kv_error_set(ret_error, KV_INVALID, "a claim has either ids or a scan");
    }
    return status;
}

struct claim {
    const Kv__GroupClaim *command;
    const struct kv_machine_group *group;
    struct kv_streams_room room;
    Kv__GroupClaimResult *result;
};

static int64_t delivery_time_ms(const Kv__GroupClaim *command, int64_t now_ms)
{
    if (command->delivered_case == KV__GROUP_CLAIM__DELIVERED_IDLE_MS) {
        return command->idle_ms >= 0 && command->idle_ms <= now_ms ? now_ms - command->idle_ms
                                                                   : now_ms;
    }
    if (command->delivered_case == KV__GROUP_CLAIM__DELIVERED_DELIVERED_MS) {
        return command->delivered_ms >= 0 && command->delivered_ms <= now_ms ? command->delivered_ms
                                                                             : now_ms;
    }
    return now_ms;
}

/* Claims a pending entry if it is idle, or forgets it if it is deleted. False: there is no room. */
static bool claim_one(struct claim *claim, struct kv_groups_pending pending, uint64_t min_idle_ms)
{
    struct kv_machine *machine = claim->room.machine;
    const Kv__GroupClaim *command = claim->command;
    const struct kv_record *entry = kv_streams_find(claim->group->stream, pending.id);
    const struct kv_record *shown = command->ids_only ? NULL : entry;
    const bool stays = entry && !kv_is_idle(machine, &pending, min_idle_ms);
    struct kv_streams_cost cost = {0, 1};

    if (!stays) {
        /* The names count as in a delivery. */
        cost = kv_cost_of_entry(shown);
        cost.bytes += 64 + command->consumer.len + pending.consumer.size;
        cost.work += 3;
    }
    if (!(command->scan > 0 ? kv_room_take : kv_room_demand)(&claim->room, cost)) {
        return false;
    }
    if (!entry) {
        (void)kv_groups_remove_pending(claim->group, pending.id);
        KV_REPLY_APPEND(machine, claim->result, deleted, kv_reply_id(machine, pending.id));
    } else if (!stays) {
        KV_REACHED("group-claimed");
        pending.consumer = kv_slice_of_proto(command->consumer);
        pending.delivered_ms = delivery_time_ms(command, kv_streams_now_ms(machine));
        if (sets_deliveries(command)) {
            pending.deliveries = command->deliveries;
        } else if (!command->ids_only) {
            pending.deliveries = kv_streams_count_up(pending.deliveries);
        }
        kv_groups_put_pending(claim->group, &pending);
        KV_REPLY_APPEND(
            machine, claim->result, entries, kv_reply_take_entry(machine, pending.id, shown));
    }
    return true;
}

static void claim_ids(struct claim *claim)
{
    const Kv__GroupClaim *command = claim->command;

    claim->room.status = kv_machine_work(claim->room.machine, command->n_ids, claim->room.answer);
    for (size_t i = 0; i < command->n_ids && claim->room.status == 0; i++) {
        struct kv_groups_pending pending = {.id = kv_streams_id_of(command->ids[i]),
                                            .deliveries = 1};

        if (kv_groups_find_pending(claim->group, pending.id, &pending)) {
            (void)claim_one(claim, pending, command->min_idle_ms);
        } else if (command->force && kv_streams_find(claim->group->stream, pending.id)) {
            (void)claim_one(claim, pending, 0);
        }
    }
}

static void claim_by_scan(struct claim *claim)
{
    const Kv__GroupClaim *command = claim->command;
    Kv__GroupClaimResult *result = claim->result;
    struct kv_groups_pending pending = {.id = kv_streams_id_of(command->start)};
    bool has_next = kv_groups_first_pending(claim->group, NULL, pending.id, &pending);

    for (uint64_t looked = 0; has_next && looked / KV_STREAM_SCAN_FACTOR < command->scan &&
                              result->n_entries + result->n_deleted < command->scan &&
                              claim_one(claim, pending, command->min_idle_ms);
         looked++) {
        has_next = kv_streams_id_advance(&pending.id) &&
                   kv_groups_first_pending(claim->group, NULL, pending.id, &pending);
    }
    result->next = kv_reply_id(claim->room.machine, has_next ? pending.id : KV_STREAMS_ID_MIN);
}

int kv_run_group_claim(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__GroupClaim *command = request->group_claim;
    struct kv_opened_group opened;
    struct claim claim = {
        command, &opened.group, kv_streams_room(machine, answer), &answer->result.group_claim};
    int status = kv_open_group(machine, command->key, command->group, answer, &opened);

    if (status != 0) {
        return status;
    }
    kv__group_claim_result__init(claim.result);
    (command->scan > 0 ? claim_by_scan : claim_ids)(&claim);
    if (claim.room.status != 0) {
        return claim.room.status;
    }
    if (kv_streams_id_compare(kv_streams_id_of(command->last_id), opened.group.last_id) > 0) {
        opened.group.last_id = kv_streams_id_of(command->last_id);
        kv_groups_put(&opened.group);
    }
    kv_groups_see_consumer(&opened.group,
                           kv_slice_of_proto(command->consumer),
                           kv_streams_now_ms(machine),
                           claim.result->n_entries > 0);
    status = kv_commit_stream(machine, &opened.stream, answer);
    if (status == 0) {
        KV_ANSWER(answer, GROUP_CLAIM, group_claim, group_claim);
    }
    return status;
}

/* ---------------------------------------------------------------- what is pending */

static bool names_consumer(const Kv__GroupPending *command)
{
    return command->of_consumer_case == KV__GROUP_PENDING__OF_CONSUMER_CONSUMER;
}

int kv_validate_group_pending(const Kv__Request *request,
                              const struct kv_machine_settings *settings,
                              struct kv_error *ret_error)
{
    const Kv__GroupPending *command = request->group_pending;
    int status = kv_check_group(command->key, command->group, settings, ret_error);

    return status == 0 && names_consumer(command)
               ? kv_check_stream_name(command->consumer, "consumer", ret_error)
               : status;
}

static void summarize(struct kv_streams_room *room,
                      const struct kv_machine_group *group,
                      Kv__GroupPendingResult *result)
{
    struct kv_machine *machine = room->machine;
    const struct kv_record *element;
    struct kv_groups_pending first;
    struct kv_streams_walk walk;

    if (!kv_groups_first_pending(group, NULL, KV_STREAMS_ID_MIN, &first)) {
        return;
    }
    result->count = kv_groups_count_pending(group, NULL);
    result->min = kv_reply_id(machine, first.id);
    result->max = kv_reply_id(machine, kv_groups_last_pending(group));
    kv_groups_walk_consumers(group, &walk);
    while ((element = kv_streams_next(&walk))) {
        const struct kv_groups_consumer consumer = kv_groups_consumer_of(element);
        const uint64_t n = kv_groups_count_pending(group, &consumer.name);

        if (!kv_room_demand(
                room, n > 0 ? kv_cost_of_name(consumer.name) : (struct kv_streams_cost){0, 1})) {
            return;
        }
        if (n > 0) {
            KV_REPLY_APPEND(machine, result, consumers, kv_reply_consumer(machine, &consumer));
            result->consumers[result->n_consumers - 1]->pending_count = n;
        }
    }
}

static void list_pending(struct kv_streams_room *room,
                         const Kv__GroupPending *command,
                         const struct kv_machine_group *group,
                         Kv__GroupPendingResult *result)
{
    struct kv_machine *machine = room->machine;
    const struct kv_streams_id max =
        command->max ? kv_streams_id_of(command->max) : KV_STREAMS_ID_MAX;
    const struct kv_slice consumer =
        names_consumer(command) ? kv_slice_of_proto(command->consumer) : kv_slice_of(NULL, 0);
    struct kv_groups_pending pending;
    struct kv_streams_walk walk;

    kv_groups_walk_pending(
        group, names_consumer(command) ? &consumer : NULL, kv_streams_id_of(command->min), &walk);
    while ((command->limit == 0 || result->n_pending < command->limit) &&
           kv_groups_next_pending(group, &walk, &pending) &&
           kv_streams_id_compare(pending.id, max) <= 0) {
        const bool is_listed = kv_is_idle(machine, &pending, command->min_idle_ms);

        if (!kv_room_take(room,
                          is_listed ? kv_cost_of_name(pending.consumer)
                                    : (struct kv_streams_cost){0, 1})) {
            result->next = kv_reply_id(machine, pending.id);
            return;
        }
        if (is_listed) {
            KV_REPLY_APPEND(machine, result, pending, kv_reply_pending(machine, &pending));
        }
    }
}

int kv_run_group_pending(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer)
{
    const Kv__GroupPending *command = request->group_pending;
    Kv__GroupPendingResult *result = &answer->result.group_pending;
    struct kv_streams_room room = kv_streams_room(machine, answer);
    struct kv_opened_group opened;
    int status = kv_open_group(machine, command->key, command->group, answer, &opened);

    if (status != 0) {
        return status;
    }
    kv__group_pending_result__init(result);
    result->now_ms = kv_streams_now_ms(machine);
    if (command->summary) {
        summarize(&room, &opened.group, result);
    } else {
        list_pending(&room, command, &opened.group, result);
    }
    if (room.status == 0) {
        KV_ANSWER(answer, GROUP_PENDING, group_pending, group_pending);
    }
    return room.status;
}
