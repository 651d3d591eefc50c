/* The numbers of Redis subscribers: the reports of the nodes, and PUBSUB. */
#include "server/machine/commands/cluster/topic.h"
#include "server/machine/commands/command.h"

/* Of a name or a number in a reply. */
enum { ITEM_BYTES = 10 };

static int check_kind(Kv__SubscriberKind kind, struct kv_error *ret_error)
{
    return (unsigned)kind <= KV__SUBSCRIBER_KIND__OF_SHARD_CHANNEL
               ? 0
               : kv_error_set(ret_error, KV_INVALID, "unknown kind of subscribers %d", (int)kind);
}

const struct kv_subscribers *kv_machine_subscribers(const struct kv_machine *machine)
{
    return &machine->subscribers;
}

/* ---------------------------------------------------------------- reports */

int kv_validate_subscribers_set(const Kv__Request *request,
                                const struct kv_machine_settings *settings,
                                struct kv_error *ret_error)
{
    const Kv__SubscribersSet *command = request->subscribers_set;
    int status = 0;

    (void)settings;
    if (command->node_id == 0 ||
        (command->stamp == 0 && (!command->resets || command->n_rows > 0))) {
        return kv_error_set(ret_error, KV_INVALID, "a report needs a node and a stamp");
    }
    for (size_t i = 0; i < command->n_rows && status == 0; i++) {
        status = check_kind(command->rows[i]->kind, ret_error);
    }
    return status;
}

int kv_run_subscribers_set(struct kv_machine *machine,
                           const Kv__Request *request,
                           struct kv_answer *answer)
{
    const Kv__SubscribersSet *command = request->subscribers_set;
    struct kv_subscribers *table = &machine->subscribers;
    struct kv_reporter reporter = kv_subscribers_reporter(table, command->node_id);
    const bool begins = command->resets && command->stamp != 0;

    (void)answer;
    if (reporter.stamp == command->stamp || (!begins && reporter.stamp != command->after)) {
        return 0;
    }
    if (command->resets) {
        kv_subscribers_reset(table, reporter.id);
    }
    reporter.stamp = command->stamp;
    reporter.has_uncounted = command->has_uncounted;
    for (size_t i = 0; i < command->n_rows; i++) {
        const Kv__SubscribersSet__Row *row = command->rows[i];
        const struct kv_subscribed_name name = {row->kind, kv_slice_of_proto(row->name)};

        if (!kv_subscribers_set(table, name, reporter.id, row->count)) {
            reporter.has_uncounted = true;
        }
    }
    kv_subscribers_set_reporter(table, &reporter);
    machine->store.work += command->n_rows / 4;
    return 0;
}

/* ---------------------------------------------------------------- counts */

int kv_count_receivers(struct kv_machine *machine,
                       const Kv__Publish *command,
                       struct kv_answer *answer,
                       uint64_t *ret_n)
{
    const struct kv_subscribers *table = &machine->subscribers;
    const struct kv_subscribed_name channel = {
        command->sharded ? KV__SUBSCRIBER_KIND__OF_SHARD_CHANNEL : KV__SUBSCRIBER_KIND__OF_CHANNEL,
        kv_slice_of_proto(command->topic)};
    uint64_t n = kv_subscribers_count(table, channel, 0);
    uint64_t work = 0;

    if (!command->sharded) {
        n += kv_subscribers_match(table, channel.text, &work);
    }
    *ret_n = n > 0 ? n : kv_subscribers_has_uncounted(table);
    return kv_machine_work(machine, work, answer);
}

/* A user learns nothing of channels to which it may not subscribe. */
static bool may_see(const struct kv_machine *machine, struct kv_slice channel)
{
    const struct kv_caller *caller = &machine->caller;
    const struct kv_need need = kv_need_of_topic(channel, false);

    return caller->mode != KV__AUTH_MODE__AUTH_ON || caller->is_root ||
           (caller->rights && kv_rights_lack(caller->rights, &need) == 0);
}

static int
count_each(struct kv_machine *machine, const Kv__Subscribers *command, struct kv_answer *answer)
{
    Kv__SubscribersResult *result = &answer->result.subscribers;
    int status = 0;

    if (command->n_names * ITEM_BYTES > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "ask for fewer channels");
    }
    result->n_counts = command->n_names;
    result->counts = kv_reply_alloc(machine, command->n_names * sizeof *result->counts);
    for (size_t i = 0; i < command->n_names && status == 0; i++) {
        const struct kv_subscribed_name name = {command->kind,
                                                kv_slice_of_proto(command->names[i])};

        result->counts[i] =
            may_see(machine, name.text) ? kv_subscribers_count(&machine->subscribers, name, 0) : 0;
        status = kv_machine_work(machine, 1, answer);
    }
    return status;
}

/* Counts the names first, while `names` is NULL, and then fills that. */
static int
list(struct kv_machine *machine, const Kv__Subscribers *command, struct kv_answer *answer)
{
    const struct kv_subscribed_name prefix = {command->kind, kv_slice_of_proto(command->prefix)};
    Kv__SubscribersResult *result = &answer->result.subscribers;
    struct kv_tree_cursor cursor;
    struct kv_slice name;
    uint64_t bytes = 0;
    int status = 0;

    result->n_names = 0;
    kv_subscribers_seek(&machine->subscribers, prefix, &cursor);
    for (; status == 0 && kv_subscribers_name_at(&cursor, prefix, &name); kv_tree_next(&cursor)) {
        if (may_see(machine, name)) {
            if (result->names) {
                result->names[result->n_names] = kv_proto_of_slice(name);
            }
            result->n_names++;
            bytes += name.size + ITEM_BYTES;
        }
        status = bytes > kv_reply_room(machine)
                     ? kv_reply_too_large(machine, answer, "give a longer prefix of the channels")
                     : kv_machine_work(machine, 1, answer);
    }
    return status;
}

int kv_validate_subscribers(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    (void)settings;
    return check_kind(request->subscribers->kind, ret_error);
}

int kv_run_subscribers(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__Subscribers *command = request->subscribers;
    Kv__SubscribersResult *result = &answer->result.subscribers;
    int status;

    kv__subscribers_result__init(result);
    status = command->lists ? list(machine, command, answer) : count_each(machine, command, answer);
    if (status == 0 && result->n_names > 0) {
        result->names = kv_reply_alloc(machine, result->n_names * sizeof *result->names);
        status = list(machine, command, answer);
    }
    if (status != 0) {
        return status;
    }
    result->patterns =
        kv_subscribers_count_names(&machine->subscribers, KV__SUBSCRIBER_KIND__OF_PATTERN);
    KV_ANSWER(answer, SUBSCRIBERS, subscribers, subscribers);
    return 0;
}
