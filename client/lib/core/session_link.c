/* Connections: which endpoint to use, and what happens when one is lost, closing or silent. */
#include "client/lib/core/session_internal.h"
#include "client/lib/shards/router.h"
#include "common/math/min_max.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static unsigned index_of(const struct kv_session *session, const struct kv_endpoint *endpoint)
{
    return (unsigned)(endpoint - session->endpoints);
}

static bool is_shunned(const struct kv_session *session, unsigned i)
{
    return session->now_ns < session->endpoints[i].shunned_until_ns;
}

static bool are_all_shunned(const struct kv_session *session)
{
    unsigned i = 0;

    while (i < session->n_endpoints && is_shunned(session, i)) {
        i++;
    }
    return i == session->n_endpoints;
}

static bool is_usable(const struct kv_session *session, unsigned i)
{
    return i != KV_SESSION_NONE && session->endpoints[i].state == KV_LINK_READY &&
           !session->endpoints[i].stalled && !is_shunned(session, i);
}

static bool is_opening(const struct kv_endpoint *endpoint)
{
    return endpoint->state == KV_LINK_CONNECTING || endpoint->state == KV_LINK_GREETING;
}

/* Tells whether an attempt to connect is past the short limit. Other nodes are then used. */
static bool is_late(struct kv_session *session, const struct kv_endpoint *endpoint)
{
    const uint64_t usual_ns = endpoint->since_ns + KV_CLIENT_CONNECT_TIMEOUT_MS * KV_NS_PER_MS;

    if (!is_opening(endpoint) || !endpoint->timed_out) {
        return false;
    }
    if (session->now_ns < usual_ns) {
        kv_session_wake_at(session, usual_ns);
    }
    return session->now_ns >= usual_ns;
}

/* ---------------------------------------------------------------- going down */

static void reset_link(struct kv_endpoint *endpoint)
{
    endpoint->state = KV_LINK_IDLE;
    endpoint->stalled = false;
    endpoint->n_abandoned = 0;
    endpoint->probed_ns = 0;
    endpoint->asked_ns = 0;
    endpoint->question_id = 0;
    endpoint->kept_until_ns = 0;
    kv_endpoint_clear_buffers(endpoint);
    endpoint->login = (struct kv_link_login){0};
}

/* What was sent, newest first so that the queue keeps the order: back to the queue where that is
 * safe, to an end where it is not. */
static void empty_sent(struct kv_session *session, struct kv_endpoint *endpoint, const char *reason)
{
    while (kv_request_last(&endpoint->streams)) {
        kv_session_end_error(session,
                             kv_request_last(&endpoint->streams),
                             KV_CLOSED,
                             "the connection to %s was lost: %s",
                             endpoint->address,
                             reason);
    }
    while (kv_request_last(&endpoint->sent)) {
        struct kv_request *request = kv_request_last(&endpoint->sent);
        bool unsent = request->out_end > endpoint->taken_bytes;

        if (unsent || (request->repeatable && !request->had_items)) {
            request->maybe_done = request->maybe_done || !unsent;
            request->refused_serial = 0;
            kv_request_note(session,
                            request,
                            request->maybe_done && !request->read ? KV_OUTCOME_UNKNOWN : KV_CLOSED,
                            reason);
            kv_request_list_remove(request);
            request->state = KV_REQUEST_QUEUED;
            kv_request_list_push_front(&session->queue, request);
            continue;
        }
        kv_session_end_error(session,
                             request,
                             KV_OUTCOME_UNKNOWN,
                             "the connection to %s was lost (%s) before its answer%s",
                             endpoint->address,
                             reason,
                             request->had_items ? " was complete"
                                                : ": the request may or may not have been done");
    }
}

void kv_endpoint_lose(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_endpoint *endpoint,
                      const char *reason)
{
    unsigned i = index_of(session, endpoint);

    snprintf(endpoint->error, sizeof endpoint->error, "%s", reason);
    endpoint->connect_wanted = false;
    endpoint->close_wanted = true;
    endpoint->has_failed = true;
    endpoint->refusal = 0;
    endpoint->failures++;
    endpoint->retry_at_ns = now_ns + kv_session_backoff_ns(session,
                                                           endpoint->failures,
                                                           KV_CLIENT_RECONNECT_MIN_MS,
                                                           KV_CLIENT_RECONNECT_MAX_MS);
    if (session->current == i) {
        session->current = KV_SESSION_NONE;
    }
    if (session->want == i) {
        session->want = KV_SESSION_NONE;
    }
    session->next_try = (i + 1) % session->n_endpoints;
    empty_sent(session, endpoint, endpoint->error);
    reset_link(endpoint);
}

void kv_endpoint_drain(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint)
{
    unsigned i = index_of(session, endpoint);

    if (endpoint->state != KV_LINK_READY) {
        return;
    }
    endpoint->state = KV_LINK_DRAINING;
    endpoint->failures++;
    endpoint->retry_at_ns = now_ns + KV_CLIENT_RECONNECT_MAX_MS * KV_NS_PER_MS;
    snprintf(endpoint->error, sizeof endpoint->error, "it is shutting down");
    if (session->current == i) {
        session->current = KV_SESSION_NONE;
    }
    if (session->want == i) {
        session->want = KV_SESSION_NONE;
    }
    session->next_try = (i + 1) % session->n_endpoints;
}

/* ---------------------------------------------------------------- where to go */

/* The endpoint of this address; a new one, or one forgotten for it; KV_SESSION_NONE: no room. */
static unsigned learn(struct kv_session *session, const char *text)
{
    char addresses[KV_CLIENT_ENDPOINTS_MAX][KV_CLIENT_ADDRESS_BYTES];
    unsigned slot = KV_SESSION_NONE;
    size_t count;

    /* The secret of admin.key goes to no other node. */
    if (session->login.is_local || kv_endpoints_parse(text, addresses, &count, NULL) < 0 ||
        count != 1) {
        return KV_SESSION_NONE;
    }
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        if (strcmp(session->endpoints[i].address, addresses[0]) == 0) {
            session->endpoints[i].is_member = true;
            return i;
        }
        if (session->endpoints[i].learned && session->endpoints[i].state == KV_LINK_IDLE &&
            i != session->want) {
            slot = i;
        }
    }
    if (session->n_endpoints < KV_CLIENT_ENDPOINTS_MAX) {
        slot = session->n_endpoints++;
    }
    if (slot != KV_SESSION_NONE) {
        struct kv_endpoint *endpoint = &session->endpoints[slot];

        memcpy(endpoint->address, addresses[0], sizeof endpoint->address);
        endpoint->learned = true;
        endpoint->is_member = true;
        endpoint->is_spare = false;
        endpoint->is_foreign = false;
        endpoint->failures = 0;
        endpoint->has_failed = false;
        endpoint->timed_out = false;
        endpoint->refusal = 0;
        endpoint->node_id = 0;
        endpoint->retry_at_ns = 0;
        endpoint->shunned_until_ns = 0;
        endpoint->error[0] = '\0';
    }
    return slot;
}

static bool knows_node(const struct kv_session *session, uint64_t node_id)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        if (session->endpoints[i].node_id == node_id) {
            return true;
        }
    }
    return false;
}

/* The addresses are for clients in general: here they may lead nowhere. */
void kv_session_learn_members(struct kv_session *session, const Kv__MemberListResult *list)
{
    for (size_t i = 0; i < list->n_members; i++) {
        const Kv__Member *member = list->members[i];
        unsigned found = KV_SESSION_NONE;

        if (member->client_address[0] != '\0' && !knows_node(session, member->node_id)) {
            found = learn(session, member->client_address);
        }
        if (found != KV_SESSION_NONE && session->endpoints[found].learned &&
            session->endpoints[found].node_id == 0) {
            session->endpoints[found].is_spare = true;
            session->endpoints[found].node_id = member->node_id;
        }
    }
}

void kv_session_learn_addresses(struct kv_session *session, const char *list)
{
    char addresses[KV_CLIENT_ENDPOINTS_MAX][KV_CLIENT_ADDRESS_BYTES];
    size_t count;

    if (kv_endpoints_parse(list, addresses, &count, NULL) == 0) {
        /* The leader comes first, and may not be forgotten for the others. */
        while (count > 0) {
            (void)learn(session, addresses[--count]);
        }
    }
}

void kv_session_hint(struct kv_session *session, uint64_t leader_id, const char *address)
{
    unsigned found = KV_SESSION_NONE;

    for (unsigned i = 0; leader_id != 0 && i < session->n_endpoints; i++) {
        if (session->endpoints[i].node_id == leader_id &&
            (found == KV_SESSION_NONE ||
             session->endpoints[i].failures < session->endpoints[found].failures)) {
            found = i;
        }
    }
    if (found == KV_SESSION_NONE && address[0] != '\0') {
        found = learn(session, address);
    }
    if (found != KV_SESSION_NONE && session->endpoints[found].state != KV_LINK_DRAINING &&
        !is_shunned(session, found)) {
        session->want = found == session->current ? KV_SESSION_NONE : found;
    }
}

static bool is_only_kept(const struct kv_session *session, unsigned i)
{
    const struct kv_endpoint *endpoint = &session->endpoints[i];

    return is_usable(session, i) && session->now_ns < endpoint->kept_until_ns &&
           endpoint->question_id == 0 && endpoint->sent.count + endpoint->streams.count == 0;
}

void kv_session_turn_away(struct kv_session *session, const struct kv_endpoint *endpoint)
{
    unsigned i = index_of(session, endpoint);
    unsigned next = (i + 1) % session->n_endpoints;

    while (next != i && is_shunned(session, next)) {
        next = (next + 1) % session->n_endpoints;
    }
    /* Many requests may say the same: only the first turns. */
    if (next != i && session->current == i &&
        (session->want == KV_SESSION_NONE || session->want == i ||
         is_late(session, &session->endpoints[session->want]))) {
        session->want = next;
        if (!endpoint->stalled && is_only_kept(session, next)) {
            /* A new hello sends the client back if its node still leads. */
            kv_endpoint_reconnect(session, &session->endpoints[next], "");
        }
    }
}

bool kv_endpoint_shun(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint)
{
    unsigned shunned = index_of(session, endpoint);

    endpoint->shunned_until_ns = now_ns + KV_CLIENT_SHUN_MS * KV_NS_PER_MS;
    snprintf(endpoint->error, sizeof endpoint->error, "it is not to be trusted");
    if (session->want == shunned) {
        session->want = KV_SESSION_NONE;
    }
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        const struct kv_endpoint *other = &session->endpoints[i];
        bool is_away = other->state == KV_LINK_IDLE && other->failures > 0;

        if (!is_shunned(session, i) && !(session->impatient && is_away)) {
            return true;
        }
    }
    return false;
}

static void start_connect(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint)
{
    reset_link(endpoint);
    endpoint->state = KV_LINK_CONNECTING;
    endpoint->connect_wanted = true;
    endpoint->is_foreign = false;
    endpoint->since_ns = now_ns;
    kv_session_wake_at(session, now_ns + KV_CLIENT_CONNECT_TIMEOUT_MS * KV_NS_PER_MS);
    session->next_try = (index_of(session, endpoint) + 1) % session->n_endpoints;
}

/* One that is silent is better than none; so is one that is shunned, when all are. */
static bool is_better_than_none(const struct kv_session *session, unsigned i)
{
    return i != KV_SESSION_NONE && session->endpoints[i].state == KV_LINK_READY &&
           (!is_shunned(session, i) || are_all_shunned(session));
}

static void choose_current(struct kv_session *session)
{
    if (is_usable(session, session->want)) {
        session->current = session->want;
        session->want = KV_SESSION_NONE;
    }
    if (is_usable(session, session->current)) {
        return;
    }
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        if (is_usable(session, i)) {
            session->current = i;
            return;
        }
    }
    if (is_better_than_none(session, session->current)) {
        return;
    }
    session->current = KV_SESSION_NONE;
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        if (is_better_than_none(session, i)) {
            session->current = i;
        }
    }
}

static bool is_connecting(struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        if (is_opening(&session->endpoints[i]) && !is_late(session, &session->endpoints[i])) {
            return true;
        }
    }
    return false;
}

struct kv_endpoint *kv_session_connect_next(struct kv_session *session)
{
    const uint64_t now_ns = session->now_ns;
    uint64_t overtake_ns = KV_CLIENT_TRY_NEXT_MS * KV_NS_PER_MS;
    const unsigned n = session->n_endpoints;
    unsigned chosen = KV_SESSION_NONE;
    bool all = are_all_shunned(session);

    /* Twice around: the spare ones come last. */
    for (unsigned k = 0; k / 2 < n && chosen == KV_SESSION_NONE; k++) {
        unsigned i = (session->next_try + k) % n;
        struct kv_endpoint *endpoint = &session->endpoints[i];

        if (endpoint->state != KV_LINK_IDLE || endpoint->is_spare != (k >= n) ||
            (is_shunned(session, i) && !(session->current == KV_SESSION_NONE && all))) {
            continue;
        }
        if (endpoint->retry_at_ns <= now_ns) {
            chosen = i;
        } else {
            kv_session_wake_at(session, endpoint->retry_at_ns);
        }
    }
    if (chosen == KV_SESSION_NONE) {
        return NULL;
    }
    start_connect(session, now_ns, &session->endpoints[chosen]);
    kv_session_wake_at(session, now_ns + overtake_ns);
    return &session->endpoints[chosen];
}

/* Nothing usable: connects to the next one, unless a connection is being made and still young. */
static void connect_any(struct kv_session *session, uint64_t now_ns)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        struct kv_endpoint *endpoint = &session->endpoints[i];

        if (is_opening(endpoint) && now_ns < kv_credentials_overtake_ns(endpoint)) {
            kv_session_wake_at(session, kv_credentials_overtake_ns(endpoint));
            return;
        }
    }
    (void)kv_session_connect_next(session);
}

/* Looks for a shard with a leader at all given endpoints (CL6). */
static void connect_given(struct kv_session *session, uint64_t now_ns)
{
    const uint64_t round_ns = KV_CLIENT_STALL_MS * KV_NS_PER_MS;
    const struct kv_request *first = kv_request_first(&session->queue);
    struct kv_binding *binding = &session->binding;

    if (binding->greet_at_ns == 0) {
        binding->hold_until_ns =
            kv_min_u64(now_ns + round_ns, first ? now_ns / 2 + first->deadline_ns / 2 : UINT64_MAX);
    }
    if (now_ns >= binding->greet_at_ns) {
        binding->greet_at_ns = now_ns + round_ns;
        for (unsigned i = 0; i < session->n_endpoints && !session->endpoints[i].learned; i++) {
            if (session->endpoints[i].state == KV_LINK_IDLE &&
                session->endpoints[i].retry_at_ns <= now_ns) {
                start_connect(session, now_ns, &session->endpoints[i]);
            }
        }
    }
    kv_session_wake_at(session, binding->greet_at_ns);
}

static void connect_more(struct kv_session *session, uint64_t now_ns)
{
    if (kv_credentials_is_barred(session)) {
        kv_session_wake_at(session, session->login.barred_until_ns);
        return;
    }
    if (session->want != KV_SESSION_NONE) {
        struct kv_endpoint *endpoint = &session->endpoints[session->want];

        if (endpoint->state == KV_LINK_IDLE && endpoint->retry_at_ns <= now_ns) {
            start_connect(session, now_ns, endpoint);
        } else if (endpoint->state == KV_LINK_IDLE || endpoint->state == KV_LINK_DRAINING) {
            session->want = KV_SESSION_NONE;
        }
    }
    if (!is_usable(session, session->current)) {
        connect_any(session, now_ns);
    }
    if (session->binding.is_leaderless) {
        connect_given(session, now_ns);
    }
}

/* Connections that nobody needs any more. */
static void close_idle(struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        struct kv_endpoint *endpoint = &session->endpoints[i];
        bool open = endpoint->state == KV_LINK_READY || endpoint->state == KV_LINK_DRAINING;

        if (is_usable(session, i) && session->now_ns < endpoint->kept_until_ns) {
            kv_session_wake_at(session, endpoint->kept_until_ns);
        } else if (open && i != session->current && i != session->want &&
                   endpoint->sent.count == 0 && endpoint->streams.count == 0) {
            reset_link(endpoint);
            endpoint->close_wanted = true;
            if (session->current == KV_SESSION_NONE) {
                /* It may be the only one: what waits for a connection tries it again. */
                kv_session_wake_at(session, endpoint->retry_at_ns);
            }
        }
    }
}

/* ---------------------------------------------------------------- sending */

/* No deadline ends them soon: only a question shows whether the node lives. */
static bool is_patient(const struct kv_request *request)
{
    return request->waits || request->lasts || request->endless;
}

static void send_queue(struct kv_session *session, uint64_t now_ns)
{
    struct kv_endpoint *endpoint;

    if (session->current == KV_SESSION_NONE) {
        return;
    }
    endpoint = &session->endpoints[session->current];
    if (endpoint->login.is_needed ||
        (!is_usable(session, session->current) && is_connecting(session))) {
        return;
    }
    if (session->want != KV_SESSION_NONE && now_ns < session->hold_until_ns) {
        kv_session_wake_at(session, session->hold_until_ns);
        return;
    }
    if (session->binding.is_leaderless && now_ns < session->binding.hold_until_ns &&
        is_connecting(session)) {
        kv_session_wake_at(session, session->binding.hold_until_ns);
        return;
    }
    while (kv_request_first(&session->queue) &&
           endpoint->sent.count + endpoint->n_abandoned < endpoint->requests_max) {
        struct kv_request *request = kv_request_first(&session->queue);

        if (now_ns >= request->deadline_ns) {
            /* The timer, which is due, ends it. */
            kv_session_wake_at(session, now_ns);
            return;
        }
        if (!kv_endpoint_send(session, now_ns, endpoint, request)) {
            kv_session_wake_at(session, now_ns + KV_CLIENT_RETRY_MIN_MS * KV_NS_PER_MS);
            return;
        }
        kv_search_expect_answer(session);
    }
}

/* ---------------------------------------------------------------- events of the driver */

bool kv_endpoint_has_link(const struct kv_endpoint *endpoint)
{
    return endpoint->state != KV_LINK_IDLE && !endpoint->close_wanted;
}

void kv_session_on_connected(struct kv_session *outer, uint64_t now_ns, unsigned i)
{
    struct kv_session *session = kv_session_of_endpoint(outer, &i);
    struct kv_endpoint *endpoint = &session->endpoints[i];

    if (endpoint->state != KV_LINK_CONNECTING) {
        return;
    }
    outer->now_ns = session->now_ns = now_ns;
    endpoint->state = KV_LINK_GREETING;
    endpoint->login.is_needed = true;
    kv_session_steer(session, now_ns);
}

void kv_session_on_closed(struct kv_session *outer, uint64_t now_ns, unsigned i, const char *reason)
{
    struct kv_session *session = kv_session_of_endpoint(outer, &i);
    struct kv_endpoint *endpoint = &session->endpoints[i];
    char said[sizeof endpoint->error];

    if (!kv_endpoint_has_link(endpoint)) {
        return;
    }
    session->steering_held = true;
    outer->now_ns = session->now_ns = now_ns;
    /* One that was closing said why before. */
    snprintf(
        said, sizeof said, "%s", endpoint->state == KV_LINK_DRAINING ? endpoint->error : reason);
    kv_endpoint_lose(session, now_ns, endpoint, said);
    endpoint->close_wanted = false;
    session->steering_held = false;
    kv_session_steer(session, now_ns);
}

/* Blocking pops and snapshots are silent for minutes, which says nothing of their node. */
static bool has_only_waits(const struct kv_endpoint *endpoint)
{
    const struct kv_request *request = kv_request_first(&endpoint->sent);

    while (request && (request->waits || request->lasts)) {
        request = kv_request_next(request);
    }
    return kv_request_first(&endpoint->sent) && !request;
}

static bool has_patient(const struct kv_endpoint *endpoint)
{
    const struct kv_request *request = kv_request_first(&endpoint->sent);

    while (request && !is_patient(request)) {
        request = kv_request_next(request);
    }
    return request || endpoint->streams.count > 0;
}

/* An impatient client makes no second attempt. So its first one gets the long limit, if the request
 * that waits for it has more than the default deadline. */
static bool may_connect_slowly(const struct kv_session *session, const struct kv_endpoint *endpoint)
{
    const struct kv_request *first = kv_request_first(&session->queue);

    return endpoint->timed_out ||
           (session->impatient && session->current == KV_SESSION_NONE && first && !first->endless &&
            first->deadline_ns > endpoint->since_ns + KV_DEADLINE_DEFAULT_MS * KV_NS_PER_MS);
}

static void
watch_connecting(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint)
{
    const bool waits_for_hash = endpoint->login.is_slow || endpoint->login.is_needed;
    const uint64_t connect_ms = may_connect_slowly(session, endpoint)
                                    ? KV_CLIENT_SLOW_CONNECT_TIMEOUT_MS
                                    : KV_CLIENT_CONNECT_TIMEOUT_MS;
    const uint64_t limit_ms = waits_for_hash ? KV_CLIENT_LOGIN_TIMEOUT_MS : connect_ms;
    const uint64_t limit_ns = endpoint->since_ns + limit_ms * KV_NS_PER_MS;

    if (now_ns < limit_ns) {
        kv_session_wake_at(session, limit_ns);
        return;
    }
    endpoint->timed_out = !session->impatient;
    kv_endpoint_lose(session,
                     now_ns,
                     endpoint,
                     endpoint->state == KV_LINK_CONNECTING
                         ? "timed out while connecting"
                         : "connected, but no answer to the hello");
}

/* Another try starts the work again, such as an upload, a sync or the hash of a password. So the
 * wait doubles with each try. Otherwise a request that is slow at all nodes would never end. */
static void
recall_stalled(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint)
{
    for (struct kv_request *request = kv_request_first(&endpoint->sent), *next; request;
         request = next) {
        const uint64_t doublings = kv_min_u64(request->stalls, KV_CLIENT_STALL_DOUBLINGS_MAX);
        const uint64_t due_ns =
            request->sent_at_ns + (KV_CLIENT_STALL_MS * KV_NS_PER_MS << doublings);

        next = kv_request_next(request);
        if (now_ns < due_ns) {
            kv_session_wake_at(session, due_ns);
        } else if ((request->read || request->sequence != 0) && !request->had_items &&
                   !request->lasts) {
            request->stalls++;
            kv_session_recall(session, request, "no answer in time");
        }
    }
}

void kv_endpoint_on_timer(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint)
{
    uint64_t stall_ns = KV_CLIENT_STALL_MS * KV_NS_PER_MS;
    uint64_t base_ns;

    if (is_opening(endpoint)) {
        watch_connecting(session, now_ns, endpoint);
        return;
    }
    if (kv_credentials_on_timer(session, endpoint)) {
        return;
    }
    if (has_patient(endpoint)) {
        kv_stream_probe(session, now_ns, endpoint);
    }
    if (has_only_waits(endpoint)) {
        return;
    }
    if ((endpoint->sent.count == 0 && endpoint->asked_ns == 0) || session->n_endpoints < 2) {
        return;
    }
    /* Requests may end by their deadlines sooner than that, one after the other. */
    base_ns =
        endpoint->asked_ns ? endpoint->asked_ns : kv_request_first(&endpoint->sent)->sent_at_ns;
    base_ns = endpoint->heard_ns > base_ns ? endpoint->heard_ns : base_ns;
    if (now_ns - base_ns < stall_ns) {
        kv_session_wake_at(session, base_ns + stall_ns);
        return;
    }
    endpoint->stalled = true;
    kv_session_turn_away(session, endpoint);
    recall_stalled(session, now_ns, endpoint);
    kv_session_wake_at(session, now_ns + stall_ns);
}

/* ---------------------------------------------------------------- steering */

/* An impatient client ends its requests as soon as every endpoint has failed. */
static void give_up(struct kv_session *session)
{
    char endpoints[KV_ERROR_MESSAGE_SIZE];
    bool all = are_all_shunned(session);

    for (unsigned i = 0; i < session->n_endpoints; i++) {
        bool is_away =
            session->endpoints[i].state == KV_LINK_IDLE && session->endpoints[i].failures > 0;

        if (!is_away && (!is_shunned(session, i) || all)) {
            return;
        }
    }
    kv_session_describe(session, endpoints, sizeof endpoints);
    for (size_t i = 0; i < session->n_slots; i++) {
        struct kv_request *request = session->slots[i];
        bool sure = request && (request->read || !request->maybe_done);

        if (request) {
            kv_session_end_error(session,
                                 request,
                                 sure ? KV_CLOSED : KV_OUTCOME_UNKNOWN,
                                 "no endpoint can be reached: %s",
                                 endpoints);
        }
    }
}

void kv_session_steer(struct kv_session *session, uint64_t now_ns)
{
    if (session->steering_held || session->closing) {
        return;
    }
    session->now_ns = now_ns;
    choose_current(session);
    session->steering_held = true;
    kv_credentials_greet(session);
    if (session->n_requests > 0) {
        kv_session_end_refused(session);
        kv_session_end_foreign_streams(session);
    }
    session->steering_held = false;
    if (session->n_requests > 0) {
        if (session->impatient && session->submitting) {
            /* Time for the driver to connect. */
            kv_session_wake_at(session, now_ns);
        } else if (session->impatient) {
            session->steering_held = true;
            give_up(session);
            session->steering_held = false;
        }
        connect_more(session, now_ns);
    }
    session->steering_held = true;
    kv_once_pump(session, now_ns);
    kv_credentials_pump(session);
    session->steering_held = false;
    send_queue(session, now_ns);
    close_idle(session);
}

static bool next_action(struct kv_session *session, struct kv_session_action *ret_action)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        struct kv_endpoint *endpoint = &session->endpoints[i];

        if (endpoint->close_wanted || endpoint->connect_wanted) {
            ret_action->kind = endpoint->close_wanted ? KV_SESSION_DISCONNECT : KV_SESSION_CONNECT;
            ret_action->endpoint = i;
            ret_action->address = endpoint->address;
            *(endpoint->close_wanted ? &endpoint->close_wanted : &endpoint->connect_wanted) = false;
            return true;
        }
    }
    return false;
}

bool kv_session_next_action(struct kv_session *session, struct kv_session_action *ret_action)
{
    for (unsigned i = 1; session->router && i < kv_router_session_count(session->router); i++) {
        if (next_action(kv_router_session(session->router, i), ret_action)) {
            ret_action->endpoint += i * KV_CLIENT_ENDPOINTS_MAX;
            return true;
        }
    }
    return next_action(session, ret_action);
}

bool kv_session_take_output(struct kv_session *outer, unsigned i, struct kv_buf *buf)
{
    struct kv_session *session = kv_session_of_endpoint(outer, &i);
    struct kv_endpoint *endpoint = &session->endpoints[i];
    struct kv_buf taken = endpoint->out;

    if (taken.size == 0 || endpoint->state == KV_LINK_CONNECTING) {
        return false;
    }
    endpoint->out = *buf;
    endpoint->out.max_size = KV_CLIENT_OUT_BYTES_MAX;
    endpoint->taken_bytes = endpoint->out_bytes;
    endpoint->has_secret = false;
    *buf = taken;
    return true;
}
