/* The search for the successor of a silent leader (docs/adr/0042).
 *
 * A question has two steps. A node answers a linearizable read only when a leader has a quorum, so
 * the read waits out an election. The node's status then names that leader. Requests move only if
 * it is another one than their node had. */
#include "client/lib/core/session_internal.h"

enum {
    OVERDUE_MS = 200,    /* leaves time to connect before the earliest election, at 300 ms */
    PAUSE_MAX_MS = 3200, /* between two questions, while the leader is only slow or distant */
    CALM_MS = 1000,      /* no question was needed for so long after a pause: the backoff ends */
    KEEP_MS = 10000,     /* a connection stays after its question, and saves the next login */
};
_Static_assert(PAUSE_MAX_MS + CALM_MS < KEEP_MS, "a slow leader costs no further logins");

static bool leads(const struct kv_endpoint *endpoint)
{
    return endpoint->leader_id == endpoint->node_id;
}

/* Returns the time from which the endpoint's leader is suspect; UINT64_MAX: no answer is due. */
static uint64_t overdue_ns(const struct kv_endpoint *endpoint)
{
    const bool is_probed = leads(endpoint) && endpoint->probed_ns > endpoint->heard_ns;
    uint64_t since_ns = is_probed ? endpoint->probed_ns : UINT64_MAX;

    if (endpoint->state != KV_LINK_READY || endpoint->leader_id == 0) {
        return UINT64_MAX;
    }
    for (const struct kv_request *request = kv_request_first(&endpoint->sent);
         request && request->sent_at_ns < since_ns;
         request = kv_request_next(request)) {
        const uint64_t due_ns =
            request->sent_at_ns + (request->renews ? KV_CLIENT_RENEWAL_LOG_MS * KV_NS_PER_MS : 0);

        if (!request->waits && !request->lasts && !request->had_items && due_ns < since_ns) {
            since_ns = due_ns;
        }
    }
    /* The bytes of a follower say nothing about the writes that it has forwarded. */
    if (leads(endpoint) && endpoint->heard_ns > since_ns) {
        since_ns = endpoint->heard_ns;
    }
    return since_ns == UINT64_MAX ? UINT64_MAX : since_ns + OVERDUE_MS * KV_NS_PER_MS;
}

void kv_search_expect_answer(struct kv_session *session)
{
    kv_session_wake_at(session, session->now_ns + OVERDUE_MS * KV_NS_PER_MS);
}

/* ---------------------------------------------------------------- asking */

static bool can_be_asked(const struct kv_endpoint *endpoint)
{
    return endpoint->state == KV_LINK_READY && !endpoint->stalled && endpoint->question_id == 0;
}

void kv_search_ask(struct kv_session *session, struct kv_endpoint *endpoint)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ConfigList list = KV__CONFIG_LIST__INIT;

    if (can_be_asked(endpoint) && session->now_ns < endpoint->kept_until_ns) {
        /* Every release has this read, and every user may send it. */
        request.command_case = KV__REQUEST__COMMAND_CONFIG_LIST;
        request.config_list = &list;
        endpoint->question_id = kv_endpoint_ask(session, endpoint, &request);
    }
}

/* Returns a node to ask about the leader, and connects to it if necessary; NULL: there is none. */
static struct kv_endpoint *find_other(struct kv_session *session, const struct kv_endpoint *leader)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        struct kv_endpoint *other = &session->endpoints[i];

        if (other->node_id != leader->node_id && can_be_asked(other)) {
            return other;
        }
    }
    /* A suspicion is not worth the hash of a password for each client. */
    return kv_credentials_need_password(session) ? NULL : kv_session_connect_next(session);
}

static void back_off(struct kv_search *search, uint64_t now_ns)
{
    if (search->pause_ms == 0 || now_ns >= search->next_ns + CALM_MS * KV_NS_PER_MS) {
        search->pause_ms = OVERDUE_MS;
    } else if (search->pause_ms < PAUSE_MAX_MS) {
        search->pause_ms *= 2;
    }
    search->next_ns = now_ns + search->pause_ms * KV_NS_PER_MS;
}

void kv_search_on_timer(struct kv_session *session, struct kv_endpoint *endpoint)
{
    const uint64_t now_ns = session->now_ns;
    const uint64_t due_ns = overdue_ns(endpoint);
    struct kv_search *search = &session->search;

    if (now_ns >= due_ns && now_ns >= search->next_ns) {
        struct kv_endpoint *asked = leads(endpoint) ? find_other(session, endpoint) : endpoint;

        back_off(search, now_ns);
        if (asked) {
            asked->kept_until_ns = now_ns + KEEP_MS * KV_NS_PER_MS;
            kv_search_ask(session, asked);
        }
    }
    kv_session_wake_at(session, due_ns > search->next_ns ? due_ns : search->next_ns);
}

/* ---------------------------------------------------------------- moving */

/* Queues the requests that may be sent twice. The others wait for their answer. */
static void resend(struct kv_session *session, struct kv_endpoint *endpoint)
{
    /* By slot: a callback may end other requests. */
    for (size_t i = 0; i < session->n_slots; i++) {
        struct kv_request *request = session->slots[i];

        if (request && request->list == &endpoint->sent && request->is_tried_once &&
            !request->repeatable) {
            kv_endpoint_send_cancel(session, request);
            kv_session_end_error(session,
                                 request,
                                 KV_OUTCOME_UNKNOWN,
                                 "the leader has changed: it may or may not have been done");
        }
    }
    for (struct kv_request *request = kv_request_first(&endpoint->sent), *next; request;
         request = next) {
        next = kv_request_next(request);
        /* A follower takes its blocking pops to the new leader itself. */
        if (request->repeatable && !request->had_items && !request->lasts &&
            (leads(endpoint) || !request->waits)) {
            kv_session_recall(session, request, "the leader has changed");
        }
    }
}

static void leave_leader(struct kv_session *session, struct kv_endpoint *endpoint)
{
    struct kv_request *stream;

    endpoint->stalled = true;
    while ((stream = kv_request_first(&endpoint->streams))) {
        kv_endpoint_send_cancel(session, stream);
        kv_session_end_error(
            session, stream, KV_CLOSED, "%s is silent, and another node leads", endpoint->address);
    }
}

static void on_leader(struct kv_session *session,
                      const struct kv_endpoint *asked,
                      const Kv__StatusResult *status)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        struct kv_endpoint *endpoint = &session->endpoints[i];

        if (endpoint->leader_id == status->leader_id || session->now_ns < overdue_ns(endpoint) ||
            (endpoint != asked && !leads(endpoint))) {
            continue;
        }
        resend(session, endpoint);
        if (endpoint != asked) {
            leave_leader(session, endpoint);
        }
        endpoint->leader_id = status->leader_id;
        session->search = (struct kv_search){0};
        if (!session->stay) {
            kv_session_hint(session, status->leader_id, status->leader_address);
        }
    }
}

/* Returns the leader that the reply names; 0: none. */
static uint64_t leader_in(const Kv__Reply *reply)
{
    if (reply->result_case == KV__REPLY__RESULT_MEMBER_LIST) {
        for (size_t i = 0; i < reply->member_list->n_members; i++) {
            if (reply->member_list->members[i]->leader) {
                return reply->member_list->members[i]->node_id;
            }
        }
    }
    return reply->result_case == KV__REPLY__RESULT_STATUS ? reply->status->leader_id : 0;
}

void kv_search_on_reply(struct kv_session *session,
                        struct kv_endpoint *endpoint,
                        const Kv__Reply *reply)
{
    const uint64_t leader_id = leader_in(reply);

    if (endpoint->question_id != 0 && reply->id == endpoint->question_id) {
        endpoint->question_id = 0;
        if (reply->result_case == KV__REPLY__RESULT_CONFIG_LIST) {
            endpoint->question_id = kv_endpoint_ask_status(session, endpoint);
        } else if (reply->result_case == KV__REPLY__RESULT_STATUS && leader_id != 0) {
            on_leader(session, endpoint, reply->status);
        }
    }
    /* An overdue write may be with the former leader: a question must still find the change. */
    if (leader_id != 0 && session->now_ns < overdue_ns(endpoint)) {
        endpoint->leader_id = leader_id;
    }
}
