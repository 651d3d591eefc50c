/* A request from its admission to its last answer: what it holds, its bytes and its lines. */
#include "common/inline.h"
#include "common/math/min_max.h"
#include "server/net/net_internal.h"
#include "server/net/usage/work.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- lanes */

/* Only the first and the last holder on a thread touch the count that all threads share. */
static struct kv_lane *hold(struct kv_lane *lane)
{
    if (lane && lane->n_holders++ == 0) {
        (void)kv_user_state_hold(lane->state);
    }
    return lane;
}

static void release(struct kv_lane *lane)
{
    if (lane && --lane->n_holders == 0) {
        kv_user_state_release(lane->state);
    }
}

struct kv_lane *kv_usage_lane_of(struct kv_conn *conn)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    struct kv_lane *lane = conn->usage.lane;

    if (!user) {
        return NULL;
    }
    if (!lane || lane->state != user->state) {
        release(lane);
        lane = kv_usage_lane(&user->state->usage, conn->thread->number, user->name);
        if (lane) {
            lane->state = user->state;
        }
        conn->usage.lane = hold(lane);
    }
    return lane;
}

void kv_usage_conn_deinit(struct kv_conn *conn)
{
    release(conn->usage.lane);
    kv_usage_free_long_tally(conn);
}

/* ---------------------------------------------------------------- the audit log */

static bool is_about_users(unsigned command)
{
    return command >= KV__REQUEST__COMMAND_AUTH_SET && command <= KV__REQUEST__COMMAND_ROLE_DELETE;
}

/* Returns NULL for a cluster that has no users and has not asked for an audit log. */
static struct kv_audit_log *log_of(const struct kv_net_thread *thread, unsigned command)
{
    struct kv_audit_log *log = thread->server->options.audit;

    return log && (thread->login.directory->n_users > 0 || kv_audit_log_has_file(log) ||
                   is_about_users(command))
               ? log
               : NULL;
}

static struct kv_audit_source
source_of(const struct kv_conn *conn, const struct kv_lane *lane, bool is_administrator)
{
    const char *other = is_administrator ? KV_AUDIT_ADMINISTRATOR : KV_AUDIT_NO_LOGIN;

    return (struct kv_audit_source){
        .user = lane ? lane->name : other, .address = conn->address, .protocol = conn->api->name};
}

static void count_refusal(struct kv_net_thread *thread, struct kv_lane *lane, unsigned code)
{
    if (code == KV__CODE__UNAUTHENTICATED) {
        kv_stats_add(&thread->usage.refusals[KV_REFUSAL_UNAUTHENTICATED], 1);
        return;
    }
    kv_stats_add(
        &thread->usage.refusals[code == KV__CODE__QUOTA ? KV_REFUSAL_QUOTA : KV_REFUSAL_PERMISSION],
        1);
    if (lane) {
        kv_stats_add(&lane->counts[KV_COUNT_REFUSED], 1);
    }
}

void kv_usage_refuse(struct kv_conn *conn,
                     const char *command,
                     const Kv__Request *request,
                     const struct kv_error *error)
{
    const unsigned number = request ? (unsigned)request->command_case : 0;
    const unsigned code = (unsigned)-error->status;
    struct kv_audit_log *log = log_of(conn->thread, number);
    struct kv_lane *lane = kv_usage_lane_of(conn);

    if (kv_audit_is_refusal(code)) {
        count_refusal(conn->thread, lane, code);
    }
    if (log) {
        const struct kv_audit_source source =
            source_of(conn, lane, kv_login_of(conn)->state == KV_LOGIN_ADMINISTRATOR);

        /* A rate refuses whatever key comes, and each would get a line of its own. */
        kv_audit_add(
            log,
            &source,
            &(struct kv_audit_event){.command = command ? command : kv_stats_command_name(number),
                                     .request = error->status == KV_BUSY ? NULL : request,
                                     .code = code,
                                     .is_refusal = true,
                                     .reason = error->message});
    }
}

void kv_usage_privileged(struct kv_conn *conn, const char *command)
{
    struct kv_audit_log *log = log_of(conn->thread, 0);

    if (log) {
        const struct kv_audit_source source = source_of(conn, kv_usage_lane_of(conn), false);

        kv_audit_add(
            log, &source, &(struct kv_audit_event){.command = command, .is_privileged = true});
    }
}

void kv_usage_login(struct kv_conn *conn, const char *user, const char *method, int status)
{
    const enum kv_login_result bad =
        status == KV_UNAUTHENTICATED ? KV_LOGIN_WRONG : KV_LOGIN_FAILED;
    struct kv_audit_log *log = log_of(conn->thread, 0);

    kv_stats_add(&conn->thread->usage.logins[status == 0 ? KV_LOGIN_OK : bad], 1);
    if (log) {
        kv_audit_add_login(log,
                           &(struct kv_audit_source){
                               .user = user, .address = conn->address, .protocol = conn->api->name},
                           method,
                           (unsigned)-status);
    }
}

__attribute__((noinline)) static void log_answer(const struct kv_net_answer *answer,
                                                 bool is_refusal)
{
    const struct kv_net_request *request = answer->request;
    const struct kv_request_usage *usage = &request->usage;
    struct kv_audit_log *log = log_of(request->conn->thread, request->command);
    struct kv_audit_source source = source_of(request->conn, usage->lane, usage->is_administrator);
    struct kv_audit_event event = {.command = kv_stats_command_name(request->command),
                                   .code = answer->code,
                                   .is_refusal = is_refusal,
                                   .revision = answer->revision,
                                   .reason = is_refusal ? usage->reason : NULL};

    if (request->is_subscription) {
        event.name = &((const struct kv_net_subscription *)request)->name;
    } else {
        event.request = request->op.request;
    }
    /* The answer to a cancel says OK for a request that was neither checked nor done. */
    if (answer->final && usage->is_cancelled) {
        event.code = KV__CODE__OUTCOME_UNKNOWN;
    }
    source.is_audited = usage->is_audited;
    if (log) {
        kv_audit_add(log, &source, &event);
    }
}

/* ---------------------------------------------------------------- requests */

/* Returns the lane of the user, with one more holder. */
static struct kv_lane *hold_lane_of(struct kv_conn *conn, const struct kv_directory_user *user)
{
    struct kv_lane *lane = conn->usage.lane;

    return hold(user && lane && lane->state == user->state ? lane : kv_usage_lane_of(conn));
}

KV_INLINE void kv_usage_begin(struct kv_net_request *request)
{
    struct kv_conn *conn = request->conn;
    /* Admission has made it current. */
    const struct kv_conn_login *login = &conn->login;
    struct kv_request_usage *usage = &request->usage;
    struct kv_lane *lane;

    if ((!conn->thread->login.directory->has_users_or_quotas &&
         !log_of(conn->thread, request->command)) ||
        request->command == KV__REQUEST__COMMAND_LOGIN) {
        return;
    }
    if (conn->usage.limited_since_ns != 0) {
        request->limited_ns =
            kv_min_u64(request->arrived_ns - conn->usage.limited_since_ns, request->waited_ns);
        conn->usage.limited_since_ns = 0;
        conn->usage.limited_until_ns = request->arrived_ns;
    }
    lane = hold_lane_of(conn, login->user);
    usage->lane = lane;
    usage->is_followed = true;
    if (request->is_subscription) {
        kv_audit_name_of(request->op.request, &((struct kv_net_subscription *)request)->name);
    }
    if (!lane) {
        usage->is_administrator = login->state == KV_LOGIN_ADMINISTRATOR;
        return;
    }
    usage->is_audited = login->user->is_audited;
    if (login->user->bytes_per_s != 0) {
        usage->is_free = kv_usage_is_free(conn, request->op.request);
    }
    if (login->user->work_per_s != 0 &&
        kv_usage_is_unmeasured(conn, request->op.request, request->op.bytes.size)) {
        usage->is_unmeasured = true;
        atomic_fetch_add_explicit(&lane->state->usage.n_unmeasured, 1, memory_order_relaxed);
    }
    if (request->is_subscription) {
        lane->used[KV_HOLDS_WATCHES]++;
    } else {
        usage->bytes = (uint32_t)request->op.bytes.size;
        lane->used[KV_HOLDS_REQUESTS]++;
        lane->used[KV_HOLDS_BYTES] += usage->bytes;
    }
}

/* Without memory the line has no reason. */
void kv_usage_note_reason(struct kv_net_request *request, unsigned code, const char *message)
{
    if (request->usage.is_followed && kv_audit_is_refusal(code)) {
        request->usage.reason = strdup(message);
    }
}

void kv_usage_note_packed(struct kv_net_request *request, struct kv_slice reply)
{
    Kv__Reply *refusal =
        request->usage.is_followed && kv_audit_is_refusal(kv_reply_packed_code(reply))
            ? kv__reply__unpack(NULL, reply.size, reply.data)
            : NULL;

    if (refusal) {
        kv_usage_note_reason(request, (unsigned)refusal->code, refusal->message);
        kv__reply__free_unpacked(refusal, NULL);
    }
}

static void end_unmeasured(struct kv_request_usage *usage)
{
    if (usage->is_unmeasured) {
        usage->is_unmeasured = false;
        atomic_fetch_sub_explicit(&usage->lane->state->usage.n_unmeasured, 1, memory_order_relaxed);
    }
}

static void book(const struct kv_net_answer *answer)
{
    const struct kv_net_request *request = answer->request;
    struct kv_lane *lane = request->usage.lane;
    struct kv_usage_state *state = &lane->state->usage;
    const uint64_t per_s = atomic_load_explicit(&state->bytes_per_s, memory_order_relaxed);

    kv_stats_add(&lane->counts[KV_COUNT_BYTES], answer->size);
    if (per_s != 0 && !request->usage.is_free) {
        kv_rates_book(&(struct kv_claim){&state->bytes, per_s, answer->size},
                      request->conn->thread->now_ns);
    }
}

void kv_usage_answer(const struct kv_net_answer *answer)
{
    struct kv_net_request *request = answer->request;
    struct kv_request_usage *usage = &request->usage;
    const bool is_first = !usage->has_answered;
    const bool is_refusal = answer->final && kv_audit_is_refusal(answer->code);

    usage->has_answered = true;
    if (usage->lane) {
        book(answer);
        end_unmeasured(usage);
    }
    if (is_refusal && usage->is_tentative) {
        return;
    }
    if (is_refusal) {
        count_refusal(request->conn->thread, usage->lane, answer->code);
    }
    if (is_refusal ||
        (is_first && (usage->is_audited || (!request->is_subscription &&
                                            kv_audit_is_privileged(request->op.request))))) {
        log_answer(answer, is_refusal);
    }
}

void kv_usage_end(struct kv_net_request *request)
{
    struct kv_lane *lane = request->usage.lane;

    end_unmeasured(&request->usage);
    if (request->usage.reason) {
        free(request->usage.reason);
    }
    if (lane && request->is_subscription) {
        kv_lane_free(lane, &lane->state->usage, KV_HOLDS_WATCHES, 1);
    } else if (lane) {
        kv_lane_free(lane, &lane->state->usage, KV_HOLDS_REQUESTS, 1);
        kv_lane_free(lane, &lane->state->usage, KV_HOLDS_BYTES, request->usage.bytes);
    }
    release(lane);
}
