/* LinkPublish: the messages that a node relays to the shard of their channels. That node has
 * checked the rights of their publishers. */
#include "server/machine/commands/command.h"
#include "server/machine/commands/shards/slots.h"

int kv_validate_link_publish(const Kv__Request *request,
                             const struct kv_machine_settings *settings,
                             struct kv_error *ret_error)
{
    const Kv__LinkPublish *command = request->link_publish;
    bool is_sound = command->n_messages <= KV_LINK_MESSAGES_MAX;

    (void)settings;
    for (size_t i = 0; i < command->n_messages && is_sound; i++) {
        is_sound = kv_message_is_plain(command->messages[i]) && !command->messages[i]->counts;
    }
    return is_sound ? 0
                    : kv_error_set(ret_error,
                                   KV_INVALID,
                                   "a link publishes up to %d transient messages, none of them "
                                   "sharded or counted",
                                   KV_LINK_MESSAGES_MAX);
}

/* The refusal of one message is its answer. An error ends the whole command. */
static int publish(struct kv_machine *machine, Kv__Publish *message, struct kv_answer *answer)
{
    Kv__Request request = KV__REQUEST__INIT;
    int status;

    request.command_case = KV__REQUEST__COMMAND_PUBLISH;
    request.publish = message;
    kv_answer_init(answer);
    status = kv_command_validate(&request, &machine->settings, &answer->refusal.error);
    status = status ? status : kv_slots_check(machine, &request, &answer->refusal);
    if (status != 0) {
        kv_answer_refuse(answer, status);
        return 0;
    }
    kv_cover_begin(&machine->store.cover, &request);
    status = kv_run_alone(machine, &request, answer);
    kv_cover_end(&machine->store.cover);
    return status;
}

int kv_run_link_publish(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const Kv__LinkPublish *command = request->link_publish;
    Kv__LinkRefusals *result = kv_reply_alloc(machine, sizeof *result);
    struct kv_answer *one = NULL;

    if (!machine->store.shards) {
        return kv_error_set(
            &answer->refusal.error, KV_CONDITION_FAILED, "this cluster is no shard: use publish");
    }
    kv__link_refusals__init(result);
    result->refusals = kv_reply_alloc(machine, command->n_messages * sizeof(Kv__Reply *));
    for (size_t i = 0; i < command->n_messages; i++) {
        one = one ? one : kv_reply_alloc(machine, sizeof *one);
        const int status = publish(machine, command->messages[i], one);

        if (status != 0) {
            answer->refusal = one->refusal;
            return status;
        }
        if (one->reply.code != KV__CODE__OK) {
            one->reply.id = i;
            result->refusals[result->n_refusals++] = &one->reply;
            one = NULL;
        }
    }
    answer->reply.result_case = KV__REPLY__RESULT_LINK_PUBLISH;
    answer->reply.link_publish = result;
    return 0;
}
