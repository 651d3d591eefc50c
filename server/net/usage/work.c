#include "server/net/usage/work.h"

#include "common/math/min_max.h"
#include "server/net/net_internal.h"
#include "server/node/work/work.h"

enum {
    UNMEASURED_MIN = 16, /* keeps a pipeline busy during a round trip of the log */
    /* An older entry is booked at its own time. So a node that replays its log, or catches up,
     * makes no debt of work that the user has spread over hours. */
    TIMELY_MS = 1000,
};

#define MS_NS UINT64_C(1000000)

void kv_usage_book_work(struct kv_server *server, const struct kv_usage_work *work)
{
    const struct kv_directory *directory = kv_logins_directory(server->logins);
    const struct kv_directory_user *user = work->identity == KV_IDENTITY_NOBODY
                                               ? directory->nobody
                                               : kv_directory_identify(directory, work->identity);
    struct kv_claim claim;

    if (!user || user->work_per_s == 0) {
        return;
    }
    claim = (struct kv_claim){&user->state->usage.work, user->work_per_s, work->elements};
    if (work->age_ms <= TIMELY_MS) {
        kv_rates_book(&claim, server->options.now_ns());
        return;
    }
    kv_rates_book_late(&(struct kv_late_claim){.claim = claim,
                                               .past = &user->state->usage.late_work,
                                               .used_ns = (work->unix_ms - work->age_ms) * MS_NS,
                                               .unix_ns = (work->unix_ms - TIMELY_MS) * MS_NS},
                       server->options.now_ns());
}

bool kv_usage_is_unmeasured(struct kv_conn *conn, const Kv__Request *request, size_t size)
{
    /* A request that waits for other clients would keep its place for long. */
    return !kv_work_is_small(request, size) && !kv_command_waits(request) &&
           kv_command_classify(request) != KV_COMMAND_SUBSCRIBE && !kv_usage_is_free(conn, request);
}

uint64_t kv_usage_unmeasured_max(const struct kv_directory_user *user)
{
    return kv_max_u64(UNMEASURED_MIN, user->work != 0 ? user->work_per_s / user->work : 0);
}

bool kv_usage_has_most_unmeasured(const struct kv_directory_user *user)
{
    return atomic_load_explicit(&user->state->usage.n_unmeasured, memory_order_relaxed) >=
           kv_usage_unmeasured_max(user);
}
