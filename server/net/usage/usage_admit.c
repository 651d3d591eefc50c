/* Admission by rates, by a user's share of the waiting requests, and by the number of watches. */
#include "common/budget.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "server/machine/commands/command.h"
#include "server/net/net_internal.h"
#include "server/net/usage/work.h"

#include <inttypes.h>
#include <stdlib.h>

/* A user has half of what may wait on a node. The last eighth of that is for renewals. */
#define SHARE_OF(all, is_free) ((is_free) ? (all) / 2 : (all) / 16 * 7)

/* A larger request is staged or compressed, and waits with fewer bytes. */
#define RESERVED_BYTES_MAX (2 * KV_REQUEST_BYTES_MAX)

_Static_assert(SHARE_OF(KV_NODE_REQUEST_BYTES_MAX, false) > RESERVED_BYTES_MAX,
               "the largest request fits the share");

/* Why a request has to wait. */
struct verdict {
    enum {
        ADMITTED,
        BY_MEMORY,
        BY_SHARE,
        BY_SHARE_BYTES,
        BY_UNMEASURED,
        BY_REQUESTS,
        BY_BYTES,
        BY_WORK,
        BY_PREFIX
    } cause;
    uint64_t wait_ms;
    uint64_t limit;
    const struct kv_directory_quota *quota; /* BY_PREFIX */
};

/* ---------------------------------------------------------------- what is not limited */

static int names_data(void *arg, const struct kv_need *need)
{
    (void)arg;
    return need->kind == KV_NEED_KEY || need->kind == KV_NEED_KEYS || need->kind == KV_NEED_TOPIC ||
           need->kind == KV_NEED_TOPICS;
}

bool kv_usage_is_free(struct kv_conn *conn, const Kv__Request *request)
{
    switch (request->command_case) {
    /* A delay of these would lose a lease or a session, or keep a lock from others. */
    case KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE:
    case KV__REQUEST__COMMAND_LEASE_REVOKE:
    case KV__REQUEST__COMMAND_SESSION_RENEW:
    case KV__REQUEST__COMMAND_SESSION_CANCEL:
    case KV__REQUEST__COMMAND_SESSION_CLOSE:
        return true;
    default:
        break;
    }
    /* A limit must not keep the user from lifting it. Unless users are on, every user may. */
    if (kv_login_of(conn)->user->is_root) {
        return !(kv_command_flags(request) & KV_IN_TXN) &&
               !kv_command_needs(request, names_data, NULL);
    }
    return request->command_case == KV__REQUEST__COMMAND_USER_SET &&
           conn->thread->login.directory->mode != KV__AUTH_MODE__AUTH_ON;
}

static bool has_rates(const struct kv_directory_user *user)
{
    return user && (user->requests_per_s | user->bytes_per_s | user->work_per_s) != 0;
}

bool kv_usage_has_rates(struct kv_conn *conn)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;

    return conn->thread->login.directory->has_prefix_rates || has_rates(user);
}

bool kv_usage_needs_alone(struct kv_conn *conn, const Kv__Request *request)
{
    const struct kv_directory *directory = conn->thread->login.directory;
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    struct kv_prefix_tally *tally = &conn->thread->usage.tally;

    if (has_rates(user) || (user && user->is_audited)) {
        return true;
    }
    if (!directory->has_prefix_rates) {
        return false;
    }
    kv_prefixes_tally(directory, user, request, tally);
    for (size_t i = 0; i < tally->n; i++) {
        if (directory->quotas[tally->places[i]].requests_per_s != 0) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- the verdict */

/* A request and its client. */
struct asking {
    struct kv_conn *conn;
    const struct kv_decoded_request *decoded;
    const struct kv_directory_user *user; /* may be NULL */
    struct kv_lane *lane;                 /* of that user */
    uint64_t operations, bytes;
};

static bool reserve(const struct asking *asking,
                    enum kv_holding holding,
                    uint64_t amount,
                    uint64_t all,
                    struct verdict *verdict)
{
    struct kv_usage_state *state = &asking->user->state->usage;

    if (kv_lane_reserve(asking->lane, state, holding, amount, SHARE_OF(all, false)) ||
        (kv_usage_is_free(asking->conn, asking->decoded->request) &&
         kv_lane_reserve(asking->lane, state, holding, amount, SHARE_OF(all, true)))) {
        return true;
    }
    *verdict = (struct verdict){.cause = holding == KV_HOLDS_BYTES ? BY_SHARE_BYTES : BY_SHARE,
                                .limit = SHARE_OF(all, false)};
    return false;
}

/* Returns the number of claims. */
static size_t gather_claims(const struct asking *asking, struct kv_thread_usage *usage)
{
    const struct kv_directory *directory = asking->conn->thread->login.directory;
    const struct kv_directory_user *user = asking->user;
    size_t n = 0;

    if (has_rates(user) && !kv_usage_is_free(asking->conn, asking->decoded->request)) {
        struct kv_usage_state *state = &user->state->usage;

        usage->claims[n] =
            (struct kv_claim){&state->requests, user->requests_per_s, asking->operations};
        n += user->requests_per_s != 0;
        usage->claims[n] = (struct kv_claim){&state->bytes, user->bytes_per_s, asking->bytes};
        n += user->bytes_per_s != 0;
        /* The core books the work afterwards, so the request only waits for a debt. */
        usage->claims[n] = (struct kv_claim){&state->work, user->work_per_s, 0};
        n += user->work_per_s != 0;
    }
    for (size_t i = 0; i < usage->tally.n; i++) {
        const size_t place = usage->tally.places[i];
        const struct kv_directory_quota *quota = &directory->quotas[place];

        if (quota->requests_per_s != 0) {
            usage->claims[n++] = (struct kv_claim){&quota->state->usage.requests,
                                                   quota->requests_per_s,
                                                   usage->tally.operations[place]};
        }
    }
    return n;
}

static struct verdict
verdict_of(const struct asking *asking, const struct kv_claim *claim, uint64_t wait_ns)
{
    const struct kv_net_thread *thread = asking->conn->thread;
    struct verdict verdict = {BY_REQUESTS, (wait_ns + 999999) / 1000000, claim->per_s, NULL};

    if (asking->user && claim->bucket == &asking->user->state->usage.bytes) {
        verdict.cause = BY_BYTES;
    }
    if (asking->user && claim->bucket == &asking->user->state->usage.work) {
        verdict.cause = BY_WORK;
    }
    for (size_t i = 0; i < thread->usage.tally.n; i++) {
        const struct kv_directory_quota *quota =
            &thread->login.directory->quotas[thread->usage.tally.places[i]];

        if (claim->bucket == &quota->state->usage.requests) {
            verdict.cause = BY_PREFIX;
            verdict.quota = quota;
        }
    }
    return verdict;
}

/* Without memory the request is not counted. */
static void count_prefix(const struct kv_net_thread *thread,
                         const struct kv_directory_quota *quota,
                         enum kv_count count,
                         uint64_t n)
{
    struct kv_lane *lane = kv_usage_lane(&quota->state->usage, thread->number, "");

    if (lane) {
        kv_stats_add(&lane->counts[count], n);
    }
}

static void count_admitted(const struct asking *asking)
{
    const struct kv_net_thread *thread = asking->conn->thread;
    const struct kv_prefix_tally *tally = &thread->usage.tally;

    if (asking->lane) {
        kv_stats_add(&asking->lane->counts[KV_COUNT_REQUESTS], asking->operations);
        kv_stats_add(&asking->lane->counts[KV_COUNT_BYTES], asking->bytes);
    }
    for (size_t i = 0; i < tally->n; i++) {
        count_prefix(thread,
                     &thread->login.directory->quotas[tally->places[i]],
                     KV_COUNT_REQUESTS,
                     tally->operations[tally->places[i]]);
    }
}

static void count_limited(struct kv_conn *conn, const struct verdict *verdict)
{
    struct kv_lane *lane = kv_usage_lane_of(conn);

    if (lane) {
        kv_stats_add(&lane->counts[KV_COUNT_RATE_LIMITED], 1);
    }
    if (verdict->quota) {
        count_prefix(conn->thread, verdict->quota, KV_COUNT_RATE_LIMITED, 1);
    }
}

/* Takes the permits of a request and counts it, or takes nothing. */
static struct verdict
judge(struct kv_conn *conn, const struct kv_decoded_request *decoded, size_t bytes, bool may_owe)
{
    struct kv_net_thread *thread = conn->thread;
    const struct kv_conn_login *login = kv_login_of(conn);
    const struct kv_long_tally *known = decoded->has_long_tally ? conn->usage.long_tally : NULL;
    const struct asking asking = {conn,
                                  decoded,
                                  login->user,
                                  kv_usage_lane_of(conn),
                                  known ? known->operations : kv_rates_operations(decoded->request),
                                  bytes};
    struct verdict verdict = {.cause = ADMITTED};
    size_t slowest = 0;
    uint64_t wait_ns;
    size_t n;

    if (login->state == KV_LOGIN_ADMINISTRATOR || login->state == KV_LOGIN_LINK ||
        login->is_stranger) {
        return verdict;
    }
    if (asking.user && !asking.lane) {
        return (struct verdict){.cause = BY_MEMORY};
    }
    if (asking.user && decoded->cls != KV_COMMAND_SUBSCRIBE &&
        (!reserve(&asking, KV_HOLDS_REQUESTS, 1, KV_NODE_REQUESTS_MAX, &verdict) ||
         !reserve(&asking,
                  KV_HOLDS_BYTES,
                  kv_min_u64(bytes, RESERVED_BYTES_MAX),
                  KV_NODE_REQUEST_BYTES_MAX,
                  &verdict))) {
        return verdict;
    }
    if (asking.user && asking.user->work_per_s != 0 && !may_owe &&
        kv_usage_has_most_unmeasured(asking.user) &&
        kv_usage_is_unmeasured(conn, decoded->request, bytes)) {
        return (struct verdict){.cause = BY_UNMEASURED,
                                .limit = kv_usage_unmeasured_max(asking.user)};
    }
    thread->usage.tally.n = 0;
    if (known) {
        thread->usage.tally = known->prefixes;
    } else if (thread->login.directory->n_quotas > 0) {
        kv_prefixes_tally(
            thread->login.directory, asking.user, decoded->request, &thread->usage.tally);
    }
    n = gather_claims(&asking, &thread->usage);
    while (may_owe && n > 0) {
        kv_rates_book(&thread->usage.claims[--n], thread->now_ns);
    }
    wait_ns = n > 0 ? kv_rates_take(thread->usage.claims, n, thread->now_ns, &slowest) : 0;
    if (wait_ns > 0) {
        return verdict_of(&asking, &thread->usage.claims[slowest], wait_ns);
    }
    count_admitted(&asking);
    return verdict;
}

/* Does what judge() would do for most requests of a user without rates, in a few instructions.
 * False: nothing is done. */
static inline bool
admit_quickly(struct kv_conn *conn, const struct kv_decoded_request *decoded, size_t bytes)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    struct kv_lane *lane = conn->usage.lane;

    if (!user || !lane || lane->state != user->state || has_rates(user) ||
        conn->thread->login.directory->n_quotas > 0 ||
        decoded->request->command_case == KV__REQUEST__COMMAND_TXN ||
        decoded->cls == KV_COMMAND_SUBSCRIBE || !kv_lane_has_room(lane, KV_HOLDS_REQUESTS, 1) ||
        !kv_lane_has_room(lane, KV_HOLDS_BYTES, bytes)) {
        return false;
    }
    kv_stats_add(&lane->counts[KV_COUNT_REQUESTS], 1);
    kv_stats_add(&lane->counts[KV_COUNT_BYTES], bytes);
    return true;
}

/* ---------------------------------------------------------------- waiting for permits */

void kv_usage_stop_waiting(struct kv_conn *conn)
{
    struct kv_conn_usage *usage = &conn->usage;

    if (usage->queue) {
        kv_dlist_remove(usage->queue, &usage->link);
        usage->queue = NULL;
    }
}

static void move_all(struct kv_dlist *from, struct kv_dlist *to)
{
    KV_DLIST_FOR_EACH_SAFE (conn, from, struct kv_conn, usage.link) {
        kv_dlist_remove(from, &conn->usage.link);
        kv_dlist_append(to, &conn->usage.link);
        conn->usage.queue = to;
    }
}

/* The end of the turn resumes the connections in this order. */
static void wake_all(struct kv_dlist *queue)
{
    struct kv_conn *conn;

    while ((conn = KV_DLIST_FIRST(queue, struct kv_conn, usage.link))) {
        kv_usage_stop_waiting(conn);
        if (kv_conn_is_open(conn)) {
            kv_conn_put(conn, 0);
            conn->protocol->tick(conn);
        }
    }
}

/* The connections that had no permit come first, so a long pipeline cannot starve them. */
static void on_timer(uv_timer_t *timer)
{
    struct kv_net_thread *thread = timer->data;
    /* A connection with calls asks again in its tick, and may then wait again. */
    struct kv_dlist due = {0};

    kv_login_refresh(thread);
    move_all(&thread->usage.starved, &due);
    move_all(&thread->usage.served, &due);
    wake_all(&due);
    /* Timers run after the end of a turn in some versions of libuv. */
    kv_wakeup_send(&thread->wake);
}

static void try_again(struct kv_conn *conn, uint64_t wait_ms)
{
    struct kv_thread_usage *usage = &conn->thread->usage;
    struct kv_dlist *queue = conn->usage.is_starved ? &usage->starved : &usage->served;
    const uint64_t ms = kv_min_u64(kv_max_u64(wait_ms, KV_RATE_RETRY_MS_MIN), KV_RATE_RETRY_MS_MAX);

    if (conn->usage.queue || conn->closing) {
        return;
    }
    conn->usage.queue = queue;
    kv_dlist_append(queue, &conn->usage.link);
    if (!uv_is_active((uv_handle_t *)&usage->timer) || uv_timer_get_due_in(&usage->timer) > ms) {
        uv_timer_start(&usage->timer, on_timer, ms, 0);
    }
}

static void wait_for_permits(struct kv_conn *conn, const struct verdict *verdict)
{
    if (conn->usage.queue || conn->closing) {
        return;
    }
    if (!conn->usage.is_starved) {
        count_limited(conn, verdict);
    }
    if (conn->usage.limited_since_ns == 0) {
        conn->usage.limited_since_ns = conn->thread->now_ns;
    }
    try_again(conn, verdict->wait_ms);
    conn->usage.is_starved = true;
}

static bool is_long(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_TXN &&
           request->txn->n_then > KV_TALLY_STEP_OPERATIONS;
}

void kv_usage_free_long_tally(struct kv_conn *conn)
{
    if (conn->usage.long_tally) {
        kv_budget_charge(KV_BUDGET_CONNECTIONS, -(int64_t)sizeof *conn->usage.long_tally);
        free(conn->usage.long_tally);
        conn->usage.long_tally = NULL;
    }
}

/* Counts a step of a long transaction. Tells whether judge() may follow. Without memory it does,
 * and counts all at once. */
static KV_APART bool tally_step(struct kv_conn *conn, struct kv_decoded_request *decoded)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    const struct kv_directory *directory = conn->thread->login.directory;
    struct kv_long_tally **tally = &conn->usage.long_tally;

    if (!decoded->has_long_tally || (*tally)->directory_number != directory->number) {
        kv_usage_free_long_tally(conn);
        *tally = directory->n_quotas > 0 ? calloc(1, sizeof **tally) : NULL;
        kv_budget_charge(KV_BUDGET_CONNECTIONS, *tally ? (int64_t)sizeof **tally : 0);
        decoded->has_long_tally = *tally != NULL;
    }
    if (!*tally) {
        return true;
    }
    (*tally)->directory_number = directory->number;
    return kv_prefixes_tally_step(directory, user, decoded->request, *tally);
}

bool kv_usage_take_permits(struct kv_conn *conn, struct kv_decoded_request *decoded, size_t bytes)
{
    struct verdict verdict;

    if (decoded->has_permits) {
        return true;
    }
    if (is_long(decoded->request) && !tally_step(conn, decoded)) {
        try_again(conn, 0);
        return false;
    }
    verdict = admit_quickly(conn, decoded, bytes) ? (struct verdict){.cause = ADMITTED}
                                                  : judge(conn, decoded, bytes, false);
    decoded->has_permits = verdict.cause == ADMITTED;
    if (decoded->has_permits) {
        conn->usage.is_starved = false;
    } else {
        wait_for_permits(conn, &verdict);
    }
    if (decoded->has_permits && decoded->has_long_tally) {
        kv_usage_free_long_tally(conn);
        decoded->has_long_tally = false;
    }
    return decoded->has_permits;
}

bool kv_usage_owe_permits(struct kv_conn *conn, struct kv_decoded_request *decoded)
{
    decoded->has_permits = judge(conn, decoded, decoded->bytes.size, true).cause == ADMITTED;
    return decoded->has_permits;
}

/* 0: no rate applies to the answers of this request. */
static uint64_t answer_bytes_per_s(const struct kv_net_request *request)
{
    const struct kv_request_usage *usage = &request->usage;

    return usage->is_followed && usage->lane && !usage->is_free
               ? atomic_load_explicit(&usage->lane->state->usage.bytes_per_s, memory_order_relaxed)
               : 0;
}

/* Answers are booked when they come, so this only waits for their debt. */
static bool await_debt(struct kv_conn *conn, struct kv_usage_state *state, uint64_t per_s)
{
    size_t slowest;
    const uint64_t wait_ns = kv_rates_take(&(struct kv_claim){&state->bytes, per_s, 0},
                                           1,
                                           conn->thread->server->options.now_ns(),
                                           &slowest);

    if (wait_ns > 0) {
        wait_for_permits(conn, &(struct verdict){BY_BYTES, wait_ns / 1000000 + 1, per_s, NULL});
    } else {
        conn->usage.is_starved = false;
    }
    return wait_ns > 0;
}

bool kv_usage_may_send(struct kv_conn *conn, const struct kv_net_request *request)
{
    const uint64_t per_s = answer_bytes_per_s(request);

    return per_s == 0 || !await_debt(conn, &request->usage.lane->state->usage, per_s);
}

bool kv_usage_may_go_on(struct kv_conn *conn, const Kv__Request *request)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;

    return !user || user->bytes_per_s == 0 || kv_usage_is_free(conn, request) ||
           !await_debt(conn, &user->state->usage, user->bytes_per_s);
}

/* The client then hears something twice a second, and its timeouts do not pass. */
uint64_t kv_usage_piece_bytes(const struct kv_net_request *request)
{
    const uint64_t per_s = answer_bytes_per_s(request);

    return per_s == 0 ? UINT32_MAX : kv_min_u64(per_s / 2 + 1, UINT32_MAX);
}

void kv_usage_thread_start(struct kv_net_thread *thread)
{
    uv_timer_init(thread->loop, &thread->usage.timer);
    thread->usage.timer.data = thread;
}

void kv_usage_thread_stop(struct kv_net_thread *thread)
{
    if (!uv_is_closing((uv_handle_t *)&thread->usage.timer)) {
        uv_close((uv_handle_t *)&thread->usage.timer, NULL);
    }
}

/* ---------------------------------------------------------------- refusals */

static int
refuse_busy(struct kv_conn *conn, struct kv_decoded_request *decoded, const struct verdict *verdict)
{
    static const char *const limits[] = {[BY_MEMORY] = "",
                                         [BY_SHARE] = "user-waiting-requests",
                                         [BY_SHARE_BYTES] = "user-waiting-bytes",
                                         [BY_UNMEASURED] = "user-waiting-work",
                                         [BY_WORK] = "user-work-per-s",
                                         [BY_REQUESTS] = "user-requests-per-s",
                                         [BY_BYTES] = "user-bytes-per-s",
                                         [BY_PREFIX] = "quota-requests-per-s"};
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    const char *unit = verdict->cause == BY_BYTES || verdict->cause == BY_SHARE_BYTES ? "bytes"
                       : verdict->cause == BY_WORK                                    ? "elements"
                       : verdict->cause == BY_UNMEASURED ? "requests of unknown work"
                                                         : "requests";
    char prefix[KV_QUOTED_NAME_BYTES];

    decoded->limit = limits[verdict->cause];
    decoded->limit_value = verdict->limit;
    decoded->retry_after_ms = verdict->wait_ms;
    if (verdict->quota) {
        kv_quote_name(verdict->quota->prefix, prefix, sizeof prefix);
        return kv_error_set(&decoded->error,
                            KV_BUSY,
                            "%s may get %" PRIu64 " requests a second on this node: wait %" PRIu64
                            " ms",
                            prefix,
                            verdict->limit,
                            verdict->wait_ms);
    }
    if (verdict->cause == BY_MEMORY || !user) {
        return kv_error_set(&decoded->error, KV_BUSY, "the server has no memory for a request");
    }
    if (verdict->wait_ms == 0) {
        return kv_error_set(&decoded->error,
                            KV_BUSY,
                            "user %s may have %" PRIu64
                            " %s waiting on this node: wait for answers",
                            user->name,
                            verdict->limit,
                            unit);
    }
    return kv_error_set(
        &decoded->error,
        KV_BUSY,
        verdict->cause == BY_BYTES ? "user %s may send and get %" PRIu64
                                     " %s a second on this node: wait %" PRIu64 " ms"
        : verdict->cause == BY_WORK
            ? "user %s may work on %" PRIu64 " %s a second on this node: wait %" PRIu64 " ms"
            : "user %s may send %" PRIu64 " %s a second to this node: wait %" PRIu64 " ms",
        user->name,
        verdict->limit,
        unit,
        verdict->wait_ms);
}

/* KV_QUOTA. */
static int reserve_watch(struct kv_conn *conn, struct kv_decoded_request *decoded)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    struct kv_lane *lane = kv_usage_lane_of(conn);

    if (!lane || kv_lane_reserve(lane,
                                 &user->state->usage,
                                 KV_HOLDS_WATCHES,
                                 1,
                                 user->watches ? user->watches : UINT64_MAX)) {
        return 0;
    }
    decoded->limit = "user-watches";
    decoded->limit_value = user->watches;
    return kv_error_set(&decoded->error,
                        KV_QUOTA,
                        "user %s may have %" PRIu64
                        " watches and subscriptions on this node and has them: "
                        "end some, or raise it (kvctl user set)",
                        user->name,
                        user->watches);
}

/* A subscription cannot wait for its turn: it is one of many words of a command. So it passes, and
 * the next command waits. */
static void delay_next(struct kv_conn *conn,
                       const struct kv_decoded_request *decoded,
                       const struct verdict *verdict)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;

    if (user && user->requests_per_s != 0) {
        kv_rates_book(&(struct kv_claim){&user->state->usage.requests,
                                         user->requests_per_s,
                                         kv_rates_operations(decoded->request)},
                      conn->thread->now_ns);
    }
    conn->usage.is_starved = false;
    wait_for_permits(conn, verdict);
}

/* Not inlined, so that kv_usage_admit() needs no large stack frame. */
__attribute__((noinline)) static int admit(struct kv_conn *conn, struct kv_decoded_request *decoded)
{
    const bool subscribes = decoded->cls == KV_COMMAND_SUBSCRIBE;
    struct verdict verdict;

    if (subscribes && reserve_watch(conn, decoded) != 0) {
        return KV_QUOTA;
    }
    verdict = judge(conn, decoded, decoded->bytes.size, false);
    if (verdict.cause == ADMITTED) {
        return 0;
    }
    if (conn->protocol->waits_for_permits) {
        delay_next(conn, decoded, &verdict);
        return 0;
    }
    if (subscribes && conn->usage.lane) {
        /* Gives the reserved watch back. */
        kv_lane_free(conn->usage.lane, &conn->usage.lane->state->usage, KV_HOLDS_WATCHES, 0);
    }
    count_limited(conn, &verdict);
    return refuse_busy(conn, decoded, &verdict);
}

int kv_usage_admit(struct kv_conn *conn, struct kv_decoded_request *decoded)
{
    if (!conn->thread->login.directory->has_users_or_quotas ||
        (conn->protocol->waits_for_permits && decoded->cls != KV_COMMAND_SUBSCRIBE) ||
        admit_quickly(conn, decoded, decoded->bytes.size)) {
        return 0;
    }
    return admit(conn, decoded);
}
