/* Answers of servers: a request ends with them, or is tried again, there or elsewhere. */
#include "client/lib/core/session_internal.h"
#include "common/format.h"

#include <stdlib.h>

enum { TRIES_BEFORE_TURNING = 3 };

const char *kv_reply_text(const Kv__Reply *reply)
{
    return reply->message[0] ? reply->message : kv_status_text(-(int)reply->code);
}

/* Takes the status of the reply, with the server's own words. */
static void end_with_reply(struct kv_session *session,
                           struct kv_request *request,
                           const Kv__Reply *reply,
                           struct kv_slice packed)
{
    struct kv_error error = {.status = -(int)reply->code};

    if (request->sequence != 0 && reply->code == KV__CODE__OK && reply->message[0] != '\0' &&
        reply->result_case == KV__REPLY__RESULT__NOT_SET) {
        /* It was done, but what it returned is lost. */
        error.status = KV_OUTCOME_UNKNOWN;
        kv_format(error.message, sizeof error.message, "%s", reply->message);
    }
    if (reply->code != KV__CODE__OK) {
        const char *text = kv_reply_text(reply);

        if (kv_status_retry(error.status) == KV_RETRY_NEVER) {
            kv_format(error.message, sizeof error.message, "%s", text);
        } else {
            kv_format(error.message,
                      sizeof error.message,
                      "%s (answered by %s)",
                      text,
                      session->endpoints[request->endpoint].address);
        }
    }
    kv_session_end(session,
                   request,
                   &(struct kv_session_answer){
                       .status = error.status, .reply = reply, .packed = packed, .error = &error});
}

void kv_request_note(struct kv_session *session,
                     struct kv_request *request,
                     int status,
                     const char *reason)
{
    request->failures++;
    if (!request->last) {
        request->last = malloc(sizeof *request->last);
    }
    kv_error_set(
        request->last, status, "%s: %s", session->endpoints[request->endpoint].address, reason);
}

/* Another try that takes as long as the last one would not be answered in time: its outcome would
 * be unknown, where now it is known that nothing was done. The more tries were refused, the less
 * one more is worth that risk. */
static bool is_too_late(const struct kv_request *request, uint64_t now_ns, uint64_t at_ns)
{
    const uint64_t left_ns = at_ns < request->deadline_ns ? request->deadline_ns - at_ns : 0;
    const uint64_t margin_ns = (request->failures - 1) * KV_NS_PER_MS * KV_CLIENT_RETRY_MIN_MS;

    return left_ns <= KV_CLIENT_LAST_TRY_MS * KV_NS_PER_MS && !request->maybe_done &&
           now_ns - request->sent_at_ns + margin_ns >= left_ns;
}

void kv_session_again(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_request *request,
                      bool wait,
                      int status,
                      const char *reason)
{
    kv_request_note(session, request, status, reason);
    kv_request_list_remove(request);
    if (request->is_open && request->deadline_ns == UINT64_MAX) {
        request->deadline_ns = now_ns; /* that was the last try */
    }
    request->retry_at_ns = now_ns;
    if (wait) {
        request->retry_at_ns += kv_session_backoff_ns(
            session, request->failures, KV_CLIENT_RETRY_MIN_MS, KV_CLIENT_RETRY_MAX_MS);
    }
    if (is_too_late(request, now_ns, request->retry_at_ns)) {
        request->retry_at_ns = request->deadline_ns;
    } else if (!wait) {
        request->state = KV_REQUEST_QUEUED;
        kv_request_list_push(&session->queue, request);
        return;
    }
    request->state = KV_REQUEST_WAITING;
    kv_request_list_push(&session->waiting, request);
    kv_session_wake_at(session, request->retry_at_ns);
}

void kv_session_recall(struct kv_session *session, struct kv_request *request, const char *reason)
{
    const int status = request->read ? KV_CLOSED : KV_OUTCOME_UNKNOWN;

    kv_endpoint_send_cancel(session, request);
    request->maybe_done = request->maybe_done || !request->read;
    request->refused_serial = 0;
    kv_session_again(session, session->now_ns, request, false, status, reason);
}

/* Waits as long as a rate demands. The jitter keeps the requests that were refused together from
 * coming back together; it takes at most half of the time that is left then. */
static void wait_for_rate(struct kv_session *session,
                          uint64_t now_ns,
                          struct kv_request *request,
                          int status,
                          const Kv__Reply *reply)
{
    const uint64_t asked_ms = reply->hint->retry_after_ms;
    const unsigned wait_ms =
        asked_ms < KV_DEADLINE_MAX_MS ? (unsigned)asked_ms : KV_DEADLINE_MAX_MS;
    const uint64_t at_ns = now_ns + wait_ms * KV_NS_PER_MS;
    const uint64_t left_ns = at_ns < request->deadline_ns ? request->deadline_ns - at_ns : 0;
    uint64_t jitter_ns;

    kv_session_again(session, now_ns, request, true, status, kv_reply_text(reply));
    jitter_ns = kv_session_backoff_ns(
        session, request->failures, KV_CLIENT_RETRY_MIN_MS, KV_CLIENT_RETRY_MAX_MS);
    request->retry_at_ns = at_ns + (jitter_ns < left_ns / 2 ? jitter_ns : left_ns / 2);
    if (is_too_late(request, now_ns, request->retry_at_ns)) {
        request->retry_at_ns = request->deadline_ns;
    }
    kv_session_wake_at(session, request->retry_at_ns);
}

/* The leader's address may lead nowhere from here, as that of a container does. The leader may
 * still be one of the given endpoints, so each further try wants the next of them. */
static void replace_failed_hint(struct kv_session *session,
                                const struct kv_request *request,
                                uint64_t leader_id)
{
    const struct kv_endpoint *hinted = &session->endpoints[session->want];
    unsigned n_given = 1;

    if (!(hinted->learned && hinted->failures > 0) &&
        (hinted->node_id == leader_id || request->failures < TRIES_BEFORE_TURNING)) {
        return;
    }
    while (n_given < session->n_endpoints && !session->endpoints[n_given].learned) {
        n_given++;
    }
    if (request->failures % n_given != request->endpoint) {
        session->want = request->failures % n_given;
    }
}

/* Which way to turn after a refusal. True: another endpoint is worth trying at once. */
static bool follow(struct kv_session *session,
                   uint64_t now_ns,
                   struct kv_request *request,
                   const Kv__Reply *reply)
{
    const struct kv_endpoint *endpoint = &session->endpoints[request->endpoint];
    bool known = reply->hint && reply->hint->leader_address[0] != '\0';

    if (known) {
        kv_session_hint(session, reply->hint->leader_id, reply->hint->leader_address);
        if (session->want != KV_SESSION_NONE && session->want != request->endpoint) {
            if (reply->code == KV__CODE__NOT_LEADER) {
                replace_failed_hint(session, request, reply->hint->leader_id);
            }
            /* The one that refused would refuse again: give the other time to connect. */
            session->hold_until_ns = now_ns + KV_CLIENT_TRY_NEXT_MS * KV_NS_PER_MS;
            return true;
        }
    }
    if (kv_status_retry(-(int)reply->code) == KV_RETRY_ELSEWHERE ||
        request->failures % (TRIES_BEFORE_TURNING + 1) == TRIES_BEFORE_TURNING) {
        kv_session_turn_away(session, endpoint);
    }
    return false;
}

/* The node has done nothing, and cannot tell of an earlier try: it is not to be trusted, lacks
 * the version for the request, or refuses the client. True: it goes on there, or has ended. */
static bool leave_untrusted(struct kv_session *session,
                            uint64_t now_ns,
                            struct kv_request *request,
                            bool others,
                            const char *text)
{
    const struct kv_endpoint *endpoint = &session->endpoints[request->endpoint];
    bool is_unknown = request->maybe_done && !request->read;

    if (others) {
        kv_session_again(
            session, now_ns, request, false, is_unknown ? KV_OUTCOME_UNKNOWN : KV_CORRUPT, text);
        return true;
    }
    if (is_unknown) {
        kv_once_give_up(session, now_ns, request);
        kv_session_end_error(session,
                             request,
                             KV_OUTCOME_UNKNOWN,
                             "an earlier try may have been done; %s: %s",
                             endpoint->address,
                             text);
    }
    return is_unknown;
}

/* True: the request goes on after a login, or has ended. */
static bool on_unauthenticated(struct kv_session *session,
                               uint64_t now_ns,
                               struct kv_request *request,
                               const char *text)
{
    const bool is_unknown = request->maybe_done && !request->read;

    if (!kv_credentials_again(session, request)) {
        return leave_untrusted(session, now_ns, request, false, text);
    }
    if (request->had_items) {
        /* As after a lost connection: its reader knows where to resume. */
        kv_session_end_error(session,
                             request,
                             request->endless ? KV_CLOSED : KV_OUTCOME_UNKNOWN,
                             "the stream from %s was interrupted: %s",
                             session->endpoints[request->endpoint].address,
                             text);
    } else {
        kv_session_again(session,
                         now_ns,
                         request,
                         false,
                         is_unknown ? KV_OUTCOME_UNKNOWN : KV_UNAUTHENTICATED,
                         text);
    }
    return true;
}

/* Of the class "never". True: the request goes on, or has ended with another code. */
static bool on_refusal(struct kv_session *session,
                       uint64_t now_ns,
                       struct kv_request *request,
                       const Kv__Reply *reply)
{
    const bool is_denied = reply->code == KV__CODE__PERMISSION || reply->code == KV__CODE__QUOTA;

    if (reply->code == KV__CODE__UNAUTHENTICATED) {
        return on_unauthenticated(session, now_ns, request, kv_reply_text(reply));
    }
    /* With a stamp, an earlier try that was done would have got its first answer again. But a node
     * refuses a new password before the log sees its stamp. */
    return (reply->code == KV__CODE__UNSUPPORTED ||
            (is_denied && (request->sequence == 0 || request->is_secret))) &&
           leave_untrusted(session, now_ns, request, false, kv_reply_text(reply));
}

/* Thousands of requests may wait for space together, and each is tried many times. */
enum { NO_SPACE_QUIET_MS = 10000 };

static void tell_no_space(struct kv_session *session, uint64_t now_ns, const char *text)
{
    if (session->no_space.fn && now_ns >= session->no_space.quiet_until_ns) {
        session->no_space.quiet_until_ns = now_ns + NO_SPACE_QUIET_MS * KV_NS_PER_MS;
        session->no_space.fn(session->no_space.arg, text);
    }
}

/* Of the classes "later" and "elsewhere". False: the request ends with this reply. */
static bool try_later(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_request *request,
                      const Kv__Reply *reply)
{
    struct kv_endpoint *endpoint = &session->endpoints[request->endpoint];
    const char *text = kv_reply_text(reply);
    int status = -(int)reply->code;
    bool at_once;

    if (request->is_tried_once && !request->maybe_done) {
        return false;
    }
    if (request->maybe_done && !request->read) {
        /* This time nothing was done, but an earlier time may have been. */
        status = KV_OUTCOME_UNKNOWN;
    }
    if (reply->code == KV__CODE__BUSY && reply->hint && reply->hint->retry_after_ms > 0) {
        wait_for_rate(session, now_ns, request, status, reply);
        return true;
    }
    if (reply->code == KV__CODE__BUSY || reply->code == KV__CODE__NO_SPACE) {
        /* A full disk or a busy node is for people to know, not to be waited for. */
        if (request->endless || request->lasts || request->is_move_write) {
            return false;
        }
        if (reply->code == KV__CODE__NO_SPACE) {
            tell_no_space(session->outer, now_ns, text);
        }
        kv_session_again(session, now_ns, request, true, status, text);
        return true;
    }
    at_once = follow(session, now_ns, request, reply) && request->failures < TRIES_BEFORE_TURNING;
    if (reply->code == KV__CODE__SHUTTING_DOWN) {
        at_once = at_once || request->failures < TRIES_BEFORE_TURNING;
    }
    kv_session_again(session, now_ns, request, !at_once, status, text);
    if (reply->code == KV__CODE__SHUTTING_DOWN) {
        kv_endpoint_drain(session, now_ns, endpoint);
    }
    return true;
}

void kv_session_answered(struct kv_session *session,
                         uint64_t now_ns,
                         struct kv_request *request,
                         const Kv__Reply *reply,
                         struct kv_slice packed)
{
    struct kv_endpoint *endpoint = &session->endpoints[request->endpoint];
    int status = -(int)reply->code;
    const char *text = kv_reply_text(reply);
    bool others = reply->code == KV__CODE__CORRUPT && kv_endpoint_shun(session, now_ns, endpoint);

    switch (request->had_items ? KV_RETRY_NEVER : kv_status_retry(status)) {
    case KV_RETRY_LATER:
    case KV_RETRY_ELSEWHERE:
        if (try_later(session, now_ns, request, reply)) {
            return;
        }
        break;
    case KV_RETRY_UNKNOWN:
        if (reply->code == KV__CODE__SESSION_EXPIRED && request->sequence != 0) {
            kv_once_expired(session, request);
            return;
        }
        if (reply->code != KV__CODE__DEADLINE && reply->code != KV__CODE__SESSION_EXPIRED &&
            request->repeatable) {
            request->maybe_done = true;
            kv_session_again(session, now_ns, request, true, status, text);
            return;
        }
        if (reply->code == KV__CODE__DEADLINE && request->is_stopped) {
            kv_session_end_error(
                session, request, KV_CLOSED, "stopped by the caller: nothing was done");
            return;
        }
        if (reply->code == KV__CODE__DEADLINE) {
            kv_session_turn_away(session, endpoint);
        }
        break;
    case KV_RETRY_FATAL:
        if (reply->code == KV__CODE__CORRUPT &&
            leave_untrusted(session, now_ns, request, others, text)) {
            return;
        }
        kv_once_answered(session, request);
        break;
    default:
        if (on_refusal(session, now_ns, request, reply)) {
            return;
        }
        kv_once_answered(session, request);
        break;
    }
    end_with_reply(session, request, reply, packed);
}
