/* Requests: from submission to their end. */
#include "client/lib/core/keeper.h"
#include "client/lib/core/session_internal.h"
#include "client/lib/shards/router.h"
#include "common/format.h"
#include "proto/commands.h"
#include "proto/frame.h"
#include "tls/crypto.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SLOT_BITS = 16, SLOTS_FIRST = 64 };
_Static_assert(KV_CLIENT_REQUESTS_MAX <= 1u << SLOT_BITS, "a slot's number fits its bits");

/* ---------------------------------------------------------------- lists */

void kv_request_list_push(struct kv_request_list *list, struct kv_request *request)
{
    request->list = list;
    kv_dlist_append(&list->requests, &request->link);
    list->count++;
}

void kv_request_list_push_front(struct kv_request_list *list, struct kv_request *request)
{
    request->list = list;
    kv_dlist_prepend(&list->requests, &request->link);
    list->count++;
}

void kv_request_list_remove(struct kv_request *request)
{
    struct kv_request_list *list = request->list;

    kv_dlist_remove(&list->requests, &request->link);
    list->count--;
    request->list = NULL;
}

/* ---------------------------------------------------------------- small things */

void kv_session_wake_at(struct kv_session *session, uint64_t at_ns)
{
    if (at_ns < session->wake_ns) {
        session->wake_ns = at_ns;
        if (at_ns < session->outer->wake_ns) {
            session->outer->wake_ns = at_ns;
        }
    }
}

/* xorshift64* */
uint64_t kv_session_random(struct kv_session *session)
{
    uint64_t x = session->random;

    x ^= x >> 12;
    x ^= x << 25;
    x ^= x >> 27;
    session->random = x;
    return x * 2685821657736338717ULL;
}

uint64_t kv_session_backoff_ns(struct kv_session *session,
                               unsigned failures,
                               unsigned min_ms,
                               unsigned max_ms)
{
    uint64_t ns = min_ms * KV_NS_PER_MS;
    uint64_t max_ns = max_ms * KV_NS_PER_MS;

    for (unsigned i = 1; i < failures && ns < max_ns; i++) {
        ns *= 2;
    }
    if (ns > max_ns) {
        ns = max_ns;
    }
    return ns / 2 + kv_session_random(session) % (ns / 2 + 1);
}

void kv_endpoint_describe(
    const struct kv_endpoint *endpoint, const char *reason, bool follows, char *text, size_t size)
{
    const bool has_address = strncmp(reason, endpoint->address, strlen(endpoint->address)) == 0;

    kv_format(text,
              size,
              "%s%s%s%s",
              follows ? "; " : "",
              has_address ? "" : endpoint->address,
              has_address ? "" : ": ",
              reason);
}

void kv_session_describe(const struct kv_session *session, char *text, size_t size)
{
    size_t used = 0;

    text[0] = '\0';
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        const struct kv_endpoint *endpoint = &session->endpoints[i];
        const char *why = endpoint->error;

        if (endpoint->is_spare && why[0] == '\0') {
            continue;
        }
        if (why[0] == '\0') {
            why = endpoint->state == KV_LINK_IDLE ? "not tried" : "no answer yet";
        }
        kv_endpoint_describe(endpoint, why, used > 0, text + used, size - used);
        used += strlen(text + used);
    }
}

/* ---------------------------------------------------------------- slots */

static int grow_slots(struct kv_session *session)
{
    size_t n = session->n_slots ? session->n_slots * 2 : SLOTS_FIRST;
    struct kv_request **slots;
    uint32_t *free_slots;

    if (session->n_slots == KV_CLIENT_REQUESTS_MAX) {
        return KV_BUSY;
    }
    slots = realloc(session->slots, n * sizeof(struct kv_request *));
    if (!slots) {
        return KV_NO_MEMORY;
    }
    session->slots = slots;
    free_slots = realloc(session->free_slots, n * sizeof(uint32_t));
    if (!free_slots) {
        return KV_NO_MEMORY;
    }
    session->free_slots = free_slots;
    for (size_t i = n; i-- > session->n_slots;) {
        slots[i] = NULL;
        free_slots[session->n_free++] = (uint32_t)i;
    }
    session->n_slots = n;
    return 0;
}

static uint64_t slot_of(uint64_t id)
{
    return id & ((1u << SLOT_BITS) - 1);
}

void kv_session_stamp(struct kv_session *session, struct kv_request *request)
{
    request->wire_id = ++session->outer->next_id << SLOT_BITS | slot_of(request->handle);
}

uint64_t kv_session_spare_id(struct kv_session *session)
{
    return ++session->outer->next_id << SLOT_BITS;
}

size_t kv_session_place(uint64_t handle)
{
    return slot_of(handle);
}

int kv_session_make_room(struct kv_session *session)
{
    return session->n_free == 0 ? grow_slots(session) : 0;
}

uint64_t kv_session_reserve(struct kv_session *session)
{
    return kv_session_spare_id(session) | session->free_slots[--session->n_free];
}

void kv_session_release(struct kv_session *session, uint64_t handle)
{
    session->free_slots[session->n_free++] = (uint32_t)slot_of(handle);
}

static struct kv_request *in_slot(struct kv_session *session, uint64_t id)
{
    return slot_of(id) < session->n_slots ? session->slots[slot_of(id)] : NULL;
}

struct kv_request *kv_session_of_handle(struct kv_session *session, uint64_t id)
{
    struct kv_request *request = in_slot(session, id);

    return request && request->handle == id ? request : NULL;
}

struct kv_request *kv_session_locate(struct kv_session **session, uint64_t now_ns, uint64_t id)
{
    struct kv_session *outer = *session;
    struct kv_request *request = outer->router ? kv_router_find(outer->router, id, session)
                                               : kv_session_of_handle(outer, id);

    outer->now_ns = now_ns;
    if (*session) {
        (*session)->now_ns = now_ns;
    }
    return request;
}

struct kv_request *kv_session_find(struct kv_session *session, uint64_t wire_id)
{
    struct kv_request *request = in_slot(session, wire_id);

    return request && request->state == KV_REQUEST_SENT && request->wire_id == wire_id ? request
                                                                                       : NULL;
}

/* ---------------------------------------------------------------- ends */

void kv_request_free(struct kv_request *request)
{
    if (request->is_secret) {
        kv_crypto_cleanse(request->body, request->body_size + request->new_password_size);
    }
    free(request->last);
    free(request);
}

void kv_session_take_out(struct kv_session *session, struct kv_request *request, int status)
{
    kv_request_list_remove(request);
    session->slots[slot_of(request->handle)] = NULL;
    session->n_requests--;
    session->request_bytes -= request->body_size;
    kv_once_finish(session, request);
    kv_credentials_on_end(session, request, status);
}

void kv_session_end(struct kv_session *session,
                    struct kv_request *request,
                    const struct kv_session_answer *answer)
{
    if ((request->routed || answer->status < 0) && kv_router_on_answer(session, request, answer)) {
        return;
    }
    kv_session_take_out(session, request, answer->status);
    kv_session_release(session, request->handle);
    request->end_fn(request->arg, answer);
    kv_request_free(request);
}

void kv_session_end_error(
    struct kv_session *session, struct kv_request *request, int status, const char *format, ...)
{
    struct kv_error error = {.status = status};
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(error.message, sizeof error.message, format, arguments);
    va_end(arguments);
    kv_session_end(
        session, request, &(struct kv_session_answer){.status = status, .error = &error});
}

/* NULL: none was asked for in vain. */
static const struct kv_error *why_no_session(const struct kv_session *session)
{
    for (size_t i = 0; i < session->n_slots; i++) {
        const struct kv_request *request = session->slots[i];

        if (request && request->internal && request->last) {
            return request->last;
        }
    }
    return session->once.state == KV_ONCE_NONE && session->once.why.status != 0 ? &session->once.why
                                                                                : NULL;
}

/* The time is over. */
static void end_late(struct kv_session *session, uint64_t now_ns, struct kv_request *request)
{
    char endpoints[KV_ERROR_MESSAGE_SIZE];
    const char *address = session->endpoints[request->endpoint].address;

    kv_once_give_up(session, now_ns, request);
    if (request->is_stopped) {
        kv_session_end_error(session,
                             request,
                             KV_OUTCOME_UNKNOWN,
                             "stopped by the caller: it may or may not have been done");
        return;
    }
    if (request->state == KV_REQUEST_SENT) {
        struct kv_endpoint *endpoint = &session->endpoints[request->endpoint];

        kv_endpoint_send_cancel(session, request);
        kv_session_turn_away(session, endpoint);
        kv_session_end_error(session,
                             request,
                             KV_DEADLINE,
                             "%s did not answer before the deadline%s%s%s",
                             address,
                             request->read ? "" : ": it may or may not have been done",
                             request->last ? "; last answer of " : "",
                             request->last ? request->last->message : "");
        return;
    }
    if (request->last) {
        kv_session_end_error(session,
                             request,
                             request->last->status,
                             "not done before the deadline; last answer of %s",
                             request->last->message);
        return;
    }
    if (request->state == KV_REQUEST_UNSTAMPED && why_no_session(session)) {
        kv_session_end_error(session,
                             request,
                             why_no_session(session)->status,
                             "not done before the deadline, no session was opened for it: %s",
                             why_no_session(session)->message);
        return;
    }
    kv_session_describe(session, endpoints, sizeof endpoints);
    kv_session_end_error(
        session, request, KV_CLOSED, "no endpoint answered before the deadline: %s", endpoints);
}

/* ---------------------------------------------------------------- open, close, submit, cancel */

static int check_options(const struct kv_client_options *options, struct kv_error *ret_error)
{
    if (options->name && (strlen(options->name) > KV_NAME_BYTES_MAX)) {
        return kv_error_set(
            ret_error, KV_INVALID, "the client's name has over %u bytes", KV_NAME_BYTES_MAX);
    }
    if (options->deadline_ms > KV_DEADLINE_MAX_MS) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "a deadline of %u ms, at most %u",
                            options->deadline_ms,
                            KV_DEADLINE_MAX_MS);
    }
    if (options->shard > KV_SHARDS_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "shard %u: shards have the numbers 1 to %d",
                            options->shard,
                            KV_SHARDS_MAX);
    }
    if (options->shard != 0 && (options->direct || options->local_dir)) {
        return kv_error_set(
            ret_error,
            KV_INVALID,
            "a local or direct client stays with its own cluster: name no shard beside it");
    }
    return kv_credentials_check_options(options, ret_error);
}

int kv_session_open(const struct kv_client_options *options,
                    uint64_t seed,
                    struct kv_session **ret_session,
                    struct kv_error *ret_error)
{
    char addresses[KV_CLIENT_ENDPOINTS_MAX][KV_CLIENT_ADDRESS_BYTES] = {"the local node"};
    struct kv_session *session;
    size_t count = 1;
    int status;

    status = check_options(options, ret_error);
    if (status == 0 && !options->local_dir) {
        status = kv_endpoints_parse(options->endpoints, addresses, &count, ret_error);
    }
    if (status < 0) {
        return status;
    }
    session = calloc(1, sizeof *session);
    if (!session) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    snprintf(session->name, sizeof session->name, "%s", options->name ? options->name : "libkv");
    session->deadline_default_ns =
        (options->deadline_ms ? options->deadline_ms : KV_DEADLINE_DEFAULT_MS) * KV_NS_PER_MS;
    session->outer = session;
    session->shard = options->shard;
    session->is_direct = options->direct || options->local_dir;
    session->stay = options->stay || options->local_dir;
    session->impatient = options->impatient;
    session->compress = options->compress;
    session->once.state = options->no_session ? KV_ONCE_OFF : KV_ONCE_NONE;
    session->once.ttl_wanted_ms = options->session_ttl_ms;
    session->random = seed | 1;
    session->known_revision = -1;
    session->wake_ns = UINT64_MAX;
    session->current = KV_SESSION_NONE;
    session->want = KV_SESSION_NONE;
    session->n_endpoints = (unsigned)count;
    kv_credentials_init(&session->login, options);
    kv_arena_init(&session->arena, KV_DECODED_BYTES_MAX);
    for (unsigned i = 0; i < KV_CLIENT_ENDPOINTS_MAX; i++) {
        struct kv_endpoint *endpoint = &session->endpoints[i];

        if (i < count) {
            memcpy(endpoint->address, addresses[i], sizeof endpoint->address);
        }
        kv_buf_init(&endpoint->in, KV_FRAME_HEADER_BYTES + KV_REPLY_FRAME_BYTES_MAX);
        kv_buf_init(&endpoint->out, KV_CLIENT_OUT_BYTES_MAX);
    }
    *ret_session = session;
    return 0;
}

/* A read, or a write of which no server can have done anything. */
static bool is_without_effect(const struct kv_request *request)
{
    return request->read || (request->state != KV_REQUEST_SENT && !request->maybe_done);
}

void kv_session_close(struct kv_session *session)
{
    if (!session) {
        return;
    }
    session->closing = true;
    for (size_t i = 0; i < session->n_slots; i++) {
        struct kv_request *request = session->slots[i];

        if (request) {
            bool sure = is_without_effect(request);

            kv_session_end_error(session,
                                 request,
                                 sure ? KV_CLOSED : KV_OUTCOME_UNKNOWN,
                                 "the client was closed%s",
                                 sure ? "" : ": it may or may not have been done");
        }
    }
    kv_router_close(session->router);
    for (unsigned i = 0; i < KV_CLIENT_ENDPOINTS_MAX; i++) {
        kv_endpoint_clear_buffers(&session->endpoints[i]);
        kv_buf_deinit(&session->endpoints[i].in);
        kv_buf_deinit(&session->endpoints[i].out);
    }
    kv_keeper_close(session->keeper);
    kv_credentials_deinit(&session->login);
    kv_arena_deinit(&session->arena);
    free(session->slots);
    free(session->free_slots);
    free(session);
}

/* A write that carries no stamp of the caller's. */
static bool is_stampable(const Kv__Request *request)
{
    return !request->session && !kv_command_is_repeatable(request) &&
           !(kv_command_flags(request) & KV_OF_SESSION);
}

/* The request as it travels, but for id, deadline and stamp, which change with every send. */
static int pack_request(const Kv__Request *original,
                        const struct kv_call_options *options,
                        bool stream,
                        struct kv_slice new_password,
                        struct kv_request **ret_request)
{
    Kv__Request copy = *original;
    Kv__Range range;
    Kv__Watch watch;
    Kv__Subscribe subscribe;
    Kv__Backup backup;
    Kv__BackupResume resume;
    bool endless = stream && kv_stream_fill(&copy, &watch, &subscribe);
    struct kv_request *request;
    size_t size;

    copy.id = 0;
    copy.deadline_ms = 0;
    copy.serializable = copy.serializable || (options && options->serializable);
    if (stream && copy.command_case == KV__REQUEST__COMMAND_RANGE) {
        range = *copy.range;
        range.stream = true;
        range.credit = KV_CLIENT_STREAM_CREDIT_BYTES;
        copy.range = &range;
    }
    kv_stream_fill_backup(&copy, &backup, &resume);
    size = kv__request__get_packed_size(&copy);
    if (size + KV_CLIENT_FIELDS_BYTES > KV_REQUEST_BYTES_MAX) {
        return KV_TOO_LARGE;
    }
    request = calloc(1, sizeof *request + size + new_password.size);
    if (!request) {
        return KV_NO_MEMORY;
    }
    request->body_size = kv__request__pack(&copy, request->body);
    if (new_password.size > 0) {
        memcpy(request->body + request->body_size, new_password.data, new_password.size);
        request->new_password_size = new_password.size;
    }
    request->is_login = copy.command_case == KV__REQUEST__COMMAND_LOGIN;
    request->is_secret = request->is_login || copy.command_case == KV__REQUEST__COMMAND_USER_SET;
    request->read = kv_command_is_repeatable(&copy) && !(kv_command_flags(&copy) & KV_OF_LEADER);
    request->may_repeat = (options && options->repeatable) || kv_command_is_repeatable(&copy);
    request->once = is_stampable(&copy);
    request->repeatable = request->may_repeat || request->once;
    request->endless = endless;
    request->waits = kv_command_waits(&copy);
    request->is_of_one_slot = options && options->one_slot;
    request->renews = copy.command_case == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE;
    request->is_move_write = copy.command_case == KV__REQUEST__COMMAND_MOVE_WRITE;
    request->lasts = kv_command_flags(&copy) & KV_LASTS;
    *ret_request = request;
    return 0;
}

int kv_session_make(struct kv_session *session,
                    const Kv__Request *original,
                    const struct kv_call_options *options,
                    bool stream,
                    struct kv_request **ret_request)
{
    struct kv_request *request;
    int status = kv_session_make_room(session);

    if (status == 0) {
        status = pack_request(original,
                              options,
                              stream,
                              kv_credentials_new_password(&session->login, original),
                              &request);
    }
    if (status < 0) {
        return status;
    }
    if (session->request_bytes + request->body_size > KV_CLIENT_BYTES_MAX) {
        kv_request_free(request);
        return KV_BUSY;
    }
    if (session->once.state == KV_ONCE_OFF) {
        request->once = false;
        request->repeatable = request->may_repeat;
    }
    *ret_request = request;
    return 0;
}

void kv_session_add(struct kv_session *session, struct kv_request *request)
{
    request->handle = kv_session_reserve(session);
    kv_session_insert(session, request);
}

void kv_session_insert(struct kv_session *session, struct kv_request *request)
{
    session->slots[slot_of(request->handle)] = request;
    session->n_requests++;
    session->request_bytes += request->body_size;
    kv_once_admit(session, request);
    kv_session_wake_at(session, request->deadline_ns);
}

void kv_session_steer_new(struct kv_session *session, uint64_t now_ns)
{
    session->submitting = true;
    kv_session_steer(session, now_ns);
    session->submitting = false;
}

int kv_session_submit(struct kv_session *session,
                      uint64_t now_ns,
                      const Kv__Request *original,
                      const struct kv_call_options *options,
                      kv_session_item_fn item_fn,
                      kv_session_end_fn end_fn,
                      void *arg,
                      uint64_t *ret_id)
{
    const unsigned shard = options && options->shard ? options->shard : session->shard;
    uint64_t deadline_ns = session->deadline_default_ns;
    struct kv_narrowed narrowed;
    struct kv_request *request;
    int status;

    session->now_ns = now_ns;
    if (session->closing) {
        return KV_CLOSED;
    }
    if (original->command_case == KV__REQUEST__COMMAND__NOT_SET ||
        (options && options->deadline_ms > KV_DEADLINE_MAX_MS &&
         !(kv_command_flags(original) & KV_LASTS)) ||
        shard > (session->is_direct ? 0 : KV_SHARDS_MAX)) {
        return KV_INVALID;
    }
    original = shard != 0 ? kv_router_narrow(original, &narrowed) : original;
    status = kv_session_make(session, original, options, item_fn != NULL, &request);
    if (status < 0) {
        return status;
    }
    if (options && options->deadline_ms > 0) {
        request->is_open = options->deadline_ms == KV_DEADLINE_OPEN_MS;
        deadline_ns = (request->is_open ? KV_DEADLINE_MAX_MS : options->deadline_ms) * KV_NS_PER_MS;
    }
    request->deadline_ns = request->endless ? UINT64_MAX : now_ns + deadline_ns;
    request->item_fn = item_fn;
    request->end_fn = end_fn;
    request->arg = arg;
    if (request->waits) {
        request->waits_until_ns = now_ns + kv_command_wait(original).block_ms * KV_NS_PER_MS;
    }
    if (session->router || shard != 0) {
        status = kv_router_submit(session, request, original, shard, ret_id);
        if (status < 0) {
            kv_request_free(request);
        }
        return status;
    }
    kv_session_add(session, request);
    if (ret_id) {
        *ret_id = request->handle;
    }
    kv_session_steer_new(session, now_ns);
    return 0;
}

void kv_session_cancel(struct kv_session *session, uint64_t now_ns, uint64_t id)
{
    struct kv_router *router = session->router;
    struct kv_request *request = kv_session_locate(&session, now_ns, id);
    const char *known = "";
    bool sure;

    if (!request) {
        return;
    }
    if (!session) {
        kv_router_cancel(router, request);
        return;
    }
    sure = is_without_effect(request);
    if (!request->read) {
        known = sure ? ": nothing was done" : ": it may or may not have been done";
    }
    if (request->state == KV_REQUEST_SENT) {
        kv_endpoint_send_cancel(session, request);
    }
    kv_once_give_up(session, now_ns, request);
    kv_session_end_error(
        session, request, sure ? KV_CLOSED : KV_OUTCOME_UNKNOWN, "stopped by the caller%s", known);
    kv_session_steer(session, now_ns);
}

void kv_session_try_once(struct kv_session *session, uint64_t id)
{
    struct kv_request *request = kv_session_locate(&session, session->now_ns, id);

    if (request) {
        request->is_tried_once = true;
    }
}

void kv_session_stop(struct kv_session *session, uint64_t now_ns, uint64_t id)
{
    struct kv_session *outer = session;
    struct kv_request *request = kv_session_locate(&session, now_ns, id);
    const uint64_t until_ns = now_ns + KV_CLIENT_STOP_MS * KV_NS_PER_MS;

    if (!request || !session || !request->waits || request->sequence == 0 ||
        is_without_effect(request)) {
        kv_session_cancel(outer, now_ns, id);
        return;
    }
    if (!request->is_stopped) {
        request->is_stopped = true;
        request->deadline_ns = request->deadline_ns < until_ns ? request->deadline_ns : until_ns;
        kv_session_wake_at(session, request->deadline_ns);
        kv_once_give_up(session, now_ns, request);
        kv_session_steer(session, now_ns);
    }
}

/* ---------------------------------------------------------------- time */

void kv_session_on_timer(struct kv_session *session, uint64_t now_ns)
{
    session->steering_held = true;
    session->wake_ns = UINT64_MAX;
    session->now_ns = now_ns;
    kv_once_on_timer(session, now_ns);
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        kv_endpoint_on_timer(session, now_ns, &session->endpoints[i]);
        kv_search_on_timer(session, &session->endpoints[i]);
    }
    /* By slot: callbacks may submit, which moves lists and the array. */
    for (size_t i = 0; i < session->n_slots; i++) {
        struct kv_request *request = session->slots[i];

        if (!request) {
            continue;
        }
        if (now_ns >= request->deadline_ns && request->is_open &&
            request->state == KV_REQUEST_SENT) {
            request->deadline_ns = UINT64_MAX;
        }
        if (now_ns >= request->deadline_ns) {
            end_late(session, now_ns, request);
            continue;
        }
        kv_session_wake_at(session, request->deadline_ns);
        if (request->state == KV_REQUEST_WAITING) {
            if (now_ns >= request->retry_at_ns) {
                kv_request_list_remove(request);
                request->state = KV_REQUEST_QUEUED;
                kv_request_list_push(&session->queue, request);
            } else {
                kv_session_wake_at(session, request->retry_at_ns);
            }
        }
    }
    kv_session_run_timers(session, now_ns);
    if (session->router) {
        kv_router_on_timer(session->router);
    }
    session->steering_held = false;
    kv_session_steer(session, now_ns);
}

uint64_t kv_session_wake_ns(const struct kv_session *session)
{
    return session->wake_ns;
}

size_t kv_session_pending(const struct kv_session *session)
{
    return session->router ? kv_router_pending(session->router)
                           : session->n_requests - session->once.n_internal;
}

const char *kv_session_endpoint(const struct kv_session *session)
{
    return session->current == KV_SESSION_NONE ? "" : session->endpoints[session->current].address;
}

unsigned kv_session_endpoint_count(const struct kv_session *session)
{
    return session->router ? kv_router_session_count(session->router) * KV_CLIENT_ENDPOINTS_MAX
                           : session->n_endpoints;
}

struct kv_session *kv_session_of_endpoint(const struct kv_session *outer, unsigned *endpoint)
{
    const unsigned index = *endpoint / KV_CLIENT_ENDPOINTS_MAX;

    *endpoint %= KV_CLIENT_ENDPOINTS_MAX;
    return index == 0 ? outer->outer : kv_router_session(outer->router, index);
}
