/* Refusals that another try does not cure: of a certificate, of plain text, of a password. Requests
 * end as soon as no endpoint is left, and not at their deadline. */
#include "client/lib/core/session_internal.h"
#include "common/format.h"

#include <string.h>

void kv_endpoint_reconnect(struct kv_session *session,
                           struct kv_endpoint *endpoint,
                           const char *reason)
{
    const unsigned i = (unsigned)(endpoint - session->endpoints);
    const unsigned want = session->want;

    kv_endpoint_lose(session, session->now_ns, endpoint, reason);
    endpoint->failures = 0;
    endpoint->has_failed = false;
    endpoint->retry_at_ns = session->now_ns;
    session->next_try = i;
    session->want = want;
    kv_session_wake_at(session, session->now_ns);
}

void kv_endpoint_refuse(struct kv_session *session,
                        struct kv_endpoint *endpoint,
                        const struct kv_error *why)
{
    /* A node that has restarted, or reloaded its certificate, has written admin.key again. */
    const bool reads_again = session->login.is_local && session->login.refusals++ == 0;

    if (reads_again || (why->status == KV_UNAUTHENTICATED &&
                        kv_credentials_refused(session, endpoint, why->message))) {
        kv_endpoint_reconnect(session, endpoint, why->message);
        return;
    }
    kv_endpoint_lose(session, session->now_ns, endpoint, why->message);
    endpoint->refusal = why->status;
}

void kv_session_on_refused(struct kv_session *outer,
                           uint64_t now_ns,
                           unsigned i,
                           const struct kv_error *why)
{
    struct kv_session *session = kv_session_of_endpoint(outer, &i);
    struct kv_endpoint *endpoint = &session->endpoints[i];

    if (!kv_endpoint_has_link(endpoint)) {
        return;
    }
    session->steering_held = true;
    outer->now_ns = session->now_ns = now_ns;
    kv_endpoint_refuse(session, endpoint, why);
    endpoint->close_wanted = false;
    session->steering_held = false;
    kv_session_steer(session, now_ns);
}

void kv_session_forget_refusals(struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        session->endpoints[i].refusal = 0;
        session->endpoints[i].has_failed = false;
    }
}

/* A learned address may lead nowhere from here, so any failure of it counts. */
static bool do_all_refuse(const struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        const struct kv_endpoint *endpoint = &session->endpoints[i];

        if (endpoint->learned ? !endpoint->has_failed : endpoint->refusal == 0) {
            return false;
        }
    }
    return true;
}

/* Names each reason once: a message has no room for three of them. */
static void describe_refusals(const struct kv_session *session, struct kv_error *ret_why)
{
    char *text = ret_why->message;

    *ret_why = (struct kv_error){.status = session->endpoints[0].refusal};
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        const struct kv_endpoint *endpoint = &session->endpoints[i];
        const size_t used = strlen(text);
        const size_t room = sizeof ret_why->message - used;

        if (i > 0 && strcmp(endpoint->error, session->endpoints[i - 1].error) == 0) {
            kv_format(text + used, room, "; likewise %s", endpoint->address);
        } else if (endpoint->refusal != 0) {
            kv_endpoint_describe(endpoint, endpoint->error, used > 0, text + used, room);
        }
    }
}

/* Ends the requests that wait for a connection. Callbacks may submit others, which stay. */
static void end_waiting(struct kv_session *session, const struct kv_error *why)
{
    const uint64_t newest = kv_session_spare_id(session);

    for (size_t i = 0; i < session->n_slots; i++) {
        struct kv_request *request = session->slots[i];

        if (!request || request->state == KV_REQUEST_SENT) {
            continue;
        }
        if (request->handle > newest) {
            kv_session_wake_at(session, session->now_ns);
        } else if (request->maybe_done && !request->read) {
            kv_session_end_error(session,
                                 request,
                                 KV_OUTCOME_UNKNOWN,
                                 "an earlier try may have been done; %s",
                                 why->message);
        } else {
            kv_session_end_error(session, request, why->status, "%s", why->message);
        }
    }
}

static bool has_login(const struct kv_session *session)
{
    return session->current != KV_SESSION_NONE &&
           !session->endpoints[session->current].login.is_needed;
}

void kv_session_end_refused(struct kv_session *session)
{
    const bool is_barred = !has_login(session) && kv_credentials_is_barred(session);
    struct kv_error why;

    if (!is_barred && (session->current != KV_SESSION_NONE || !do_all_refuse(session))) {
        return;
    }
    if (session->submitting) {
        kv_session_wake_at(session, session->now_ns);
        return;
    }
    if (is_barred) {
        why = session->login.why;
    } else {
        describe_refusals(session, &why);
    }
    /* The next request asks every endpoint again. */
    kv_session_forget_refusals(session);
    end_waiting(session, &why);
}
