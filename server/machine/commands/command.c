/* Finds the handlers of a command, and checks what can be told of it without the state. */
#include "server/machine/commands/command.h"

#include "common/inline.h"

static int validate_for_node(const Kv__Request *request,
                             const struct kv_machine_settings *settings,
                             struct kv_error *ret_error)
{
    (void)request;
    (void)settings;
    (void)ret_error;
    return 0;
}

/* The functions of a command, by its effect. A command without them does not link. */
#define BOTH(name) kv_validate_##name, kv_run_##name
#define FOR_READ BOTH
#define FOR_WRITE BOTH
#define FOR_WRITE_IF_STORED BOTH
#define FOR_WRITE_IF_WAITS BOTH
#define FOR_WRITE_OR_DRY BOTH
#define FOR_READ_OR_STREAM BOTH
#define FOR_TXN BOTH
#define FOR_SUBSCRIPTION(name) kv_validate_##name, NULL
#define FOR_NODE(name) validate_for_node, NULL
#define FOR_NODE_STREAM FOR_NODE

static const struct kv_command commands[] = {
#define ROW(name, tag, effect, flags, ...) \
    [KV__REQUEST__COMMAND_##tag] = {FOR_##effect(name), ((flags)&KV_OVERDRAWS) != 0},
    KV_COMMAND_MAP(ROW)
#undef ROW
};

int kv_command_overdraw(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const uint64_t before = kv_machine_live_bytes(machine);
    const int status = kv_command_find(request)->run(machine, request, answer);

    kv_machine_note_overdraft(machine, before);
    return status;
}

const struct kv_command *kv_command_find(const Kv__Request *request)
{
    size_t tag = (size_t)request->command_case;

    return &commands[tag < sizeof commands / sizeof commands[0] ? tag : 0];
}

KV_INLINE int kv_command_validate(const Kv__Request *request,
                                  const struct kv_machine_settings *settings,
                                  struct kv_error *ret_error)
{
    const struct kv_command *command = kv_command_find(request);

    if (request->command_case == KV__REQUEST__COMMAND__NOT_SET) {
        return kv_error_set(ret_error, KV_INVALID, "the request names no command");
    }
    if (!command->validate) {
        return kv_error_set(
            ret_error, KV_UNSUPPORTED, "this server does not support the command yet");
    }
    if (request->session) {
        int status = kv_stamp_validate(request, kv_command_classify(request), ret_error);

        if (status != 0) {
            return status;
        }
    }
    if (kv_command_waits(request) && !request->session) {
        return kv_error_set(ret_error, KV_INVALID, "a pop that waits needs a session");
    }
    return command->validate(request, settings, ret_error);
}
