/* What watch, subscribe and elect --observe share. */
#include "client/kvctl/data/data.h"

int kvctl_stream_trouble(struct kvctl *kvctl, const struct kv_error *error)
{
    int code = kvctl_fail(kvctl, error);

    if (error->status != KV_NO_LEADER) {
        return code;
    }
    fprintf(kvctl->err, "kvctl %s: waiting for a leader\n", kvctl->args.command->name);
    return KVCTL_OK;
}

int kvctl_stream_wait_start(struct kvctl *kvctl,
                            int (*started)(void *stream,
                                           unsigned timeout_ms,
                                           struct kv_error *ret_error),
                            void *stream)
{
    const unsigned deadline_ms = kvctl_call_options(kvctl).deadline_ms;
    unsigned left_ms = deadline_ms;
    struct kv_error error;
    int status;

    do {
        unsigned slice_ms = left_ms < KVCTL_LOOK_MS ? left_ms : KVCTL_LOOK_MS;

        status = started(stream, slice_ms, &error);
        if (kvctl_interrupted()) {
            return kvctl_interrupt_code();
        }
        left_ms -= slice_ms;
    } while (status == KV_DEADLINE && left_ms > 0);
    if (status == KV_DEADLINE) {
        status =
            kv_error_set(&error,
                         KV_DEADLINE,
                         "no server answered within %u ms (--timeout): a majority of the nodes "
                         "must be up",
                         deadline_ms);
    }
    return status < 0 ? kvctl_fail(kvctl, &error) : KVCTL_OK;
}
