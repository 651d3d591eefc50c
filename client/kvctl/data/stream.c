/* What watch, subscribe, xread --follow and elect --observe share. */
#include "client/kvctl/data/data.h"

#include <inttypes.h>
#include <unistd.h>

struct kvctl_stream_goal kvctl_stream_goal_of(const struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    struct kvctl_stream_goal goal = {
        .n_left = args->set[KVCTL_COUNT] ? args->numbers[KVCTL_COUNT] : INT64_MAX,
        .end_ms = INT64_MAX,
    };

    if (args->set[KVCTL_TIMEOUT] && args->set[KVCTL_COUNT]) {
        goal.end_ms = kvctl_now_ms() + args->numbers[KVCTL_TIMEOUT];
    } else if (args->set[KVCTL_TIMEOUT] && isatty(fileno(kvctl->err))) {
        fprintf(kvctl->err,
                "kvctl %s: runs until ctrl-C; --timeout ends it only with --count\n",
                args->command->name);
    }
    return goal;
}

int kvctl_stream_check(const struct kvctl *kvctl, const struct kvctl_stream_goal *goal)
{
    const struct kvctl_args *args = &kvctl->args;

    if (kvctl_interrupted()) {
        return kvctl_interrupt_code();
    }
    if (goal->n_left == 0 || kvctl_now_ms() < goal->end_ms) {
        return KVCTL_OK;
    }
    kvctl_print_line(kvctl->err,
                     "kvctl %s: %" PRId64 " of %" PRId64 " arrived within %s (--timeout)",
                     args->command->name,
                     args->numbers[KVCTL_COUNT] - goal->n_left,
                     args->numbers[KVCTL_COUNT],
                     args->strings[KVCTL_TIMEOUT]);
    return KVCTL_NOT_MET;
}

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
