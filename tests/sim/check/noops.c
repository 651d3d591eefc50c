#include "tests/sim/check/noops.h"

#include "common/assert.h"
#include "server/machine/machine.h"
#include "server/machine/state/internal.h"

#include <inttypes.h>
#include <stdlib.h>

struct runs {
    uint64_t hashes[2]; /* of the replies, the dry run's first */
    bool is_logged;
    kv_machine_reply_fn fn;
    void *arg;
};

static void on_reply(void *arg, Kv__Reply *reply)
{
    struct runs *runs = arg;
    uint8_t *packed = malloc(kv__reply__get_packed_size(reply) + 1);

    KV_ASSERT(packed);
    runs->hashes[runs->is_logged] = XXH3_64bits(packed, kv__reply__pack(reply, packed));
    free(packed);
    if (runs->is_logged) {
        runs->fn(runs->arg, reply);
    }
}

bool noops_execute(struct checkers *checkers,
                   struct kv_machine *machine,
                   const Kv__Request *request,
                   kv_machine_reply_fn fn,
                   void *arg)
{
    struct runs runs = {.fn = fn, .arg = arg};
    Kv__Request unstamped = *request;
    bool is_noop, is_answered;

    unstamped.session = NULL;
    is_noop =
        kv_command_validate(&unstamped, &machine->settings, &(struct kv_error){}) == 0 &&
        kv_machine_answer_noop(machine, &unstamped, machine->cluster_time_ms, on_reply, &runs);
    /* A retry gets an older reply, and the expiry of a backlog raises the revision. */
    if (!is_noop || request->session || machine->has_backlog) {
        return kv_machine_execute(machine, request, fn, arg);
    }
    runs.is_logged = true;
    is_answered = kv_machine_execute(machine, request, on_reply, &runs);
    if (runs.hashes[0] != runs.hashes[1]) {
        checkers_fail(checkers,
                      "the dry run of the request with id %" PRIx64 " differs from entry %" PRIu64,
                      request->id,
                      machine->applied_index);
    }
    return is_answered;
}
