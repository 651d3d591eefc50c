/* The service Lease. etcd counts in seconds, and kv.proto in milliseconds. No lease has the id 0.
 */
#include "server/api/etcd/services/service.h"

#include "common/limits.h"

#include <string.h>

enum {
    MS_PER_S = 1000,
    /* As in etcd with its default timeouts. Its clients renew too rarely for a shorter lease. */
    TTL_MIN_S = 2,
    FIRST_RENEWALS = 8,
    /* Of a key or lease in a response besides its bytes, about. */
    ITEM_OVERHEAD_BYTES = 16,
};

/* --- LeaseGrant, LeaseRevoke --- */

static void grant_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__LeaseGrantRequest *request = (const Etcd__LeaseGrantRequest *)message;
    const int64_t setting_s = (int64_t)(call->context->lease_ttl_min_ms + MS_PER_S - 1) / MS_PER_S;
    const int64_t min_s = setting_s > TTL_MIN_S ? setting_s : TTL_MIN_S;
    Kv__Request command = KV__REQUEST__INIT;
    Kv__LeaseGrant grant = KV__LEASE_GRANT__INIT;

    if (request->ttl > KV_ETCD_LEASE_TTL_S_MAX) {
        kv_etcd_fail(call, KV_ETCD_LEASE_TTL_TOO_LARGE);
        return;
    }
    grant.lease_id = request->id;
    grant.ttl_ms = (uint64_t)(request->ttl > min_s ? request->ttl : min_s) * MS_PER_S;
    command.command_case = KV__REQUEST__COMMAND_LEASE_GRANT;
    command.lease_grant = &grant;
    kv_call_submit(call, 0, &command);
}

static void grant_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__LeaseGrantResponse response = ETCD__LEASE_GRANT_RESPONSE__INIT;

    (void)tag;
    if (reply->code == KV__CODE__EXISTS) {
        kv_etcd_fail(call, KV_ETCD_LEASE_EXISTS);
    } else if (reply->code == KV__CODE__OUT_OF_BOUNDS) {
        kv_etcd_fail(call, KV_ETCD_LEASE_TTL_TOO_LARGE);
    } else if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        response.id = reply->lease_grant->lease_id;
        response.ttl = (int64_t)(reply->lease_grant->ttl_ms / MS_PER_S);
        kv_call_answer(call, &response.base);
    }
}

static void revoke_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__LeaseRevoke revoke = KV__LEASE_REVOKE__INIT;

    revoke.lease_id = ((const Etcd__LeaseRevokeRequest *)message)->id;
    if (revoke.lease_id == 0) {
        kv_etcd_fail(call, KV_ETCD_LEASE_NOT_FOUND);
        return;
    }
    command.command_case = KV__REQUEST__COMMAND_LEASE_REVOKE;
    command.lease_revoke = &revoke;
    kv_call_submit(call, 0, &command);
}

static void revoke_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__LeaseRevokeResponse response = ETCD__LEASE_REVOKE_RESPONSE__INIT;

    (void)tag;
    if (reply->code == KV__CODE__NOT_FOUND) {
        kv_etcd_fail(call, KV_ETCD_LEASE_NOT_FOUND);
    } else if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

/* --- LeaseKeepAlive: many renewals are in progress, and the responses keep their order --- */

struct renewal {
    int64_t id;
    int64_t ttl_s; /* 0: there is no such lease */
    int64_t revision;
    bool is_answered;
};

/* A ring. A renewal's tag is its number in the stream. */
struct renewals {
    struct renewal *ring;
    size_t capacity;
    uint64_t first;
    uint64_t end;
    bool is_closed;
};

static struct renewal *renewal_at(const struct renewals *renewals, uint64_t number)
{
    return &renewals->ring[number % renewals->capacity];
}

/* False has ended the call. */
static bool grow(struct kv_net_call *call, struct renewals *renewals)
{
    struct renewals larger = *renewals;

    larger.capacity = renewals->capacity > 0 ? 2 * renewals->capacity : FIRST_RENEWALS;
    larger.ring = kv_call_keep(call, NULL, larger.capacity * sizeof(struct renewal));
    if (larger.ring == NULL) {
        return false;
    }
    for (uint64_t number = 0; number < renewals->capacity; number++) {
        *renewal_at(&larger, renewals->first + number) =
            *renewal_at(renewals, renewals->first + number);
    }
    *renewals = larger;
    return true;
}

static void send_renewals(struct kv_net_call *call)
{
    struct renewals *renewals = KV_CALL_STATE(call, struct renewals);

    while (renewals->first < renewals->end && renewal_at(renewals, renewals->first)->is_answered) {
        const struct renewal *renewal = renewal_at(renewals, renewals->first++);
        Etcd__ResponseHeader header = kv_etcd_header(call, renewal->revision);
        Etcd__LeaseKeepAliveResponse response = ETCD__LEASE_KEEP_ALIVE_RESPONSE__INIT;

        response.header = &header;
        response.id = renewal->id;
        response.ttl = renewal->ttl_s;
        kv_call_send(call, &response.base);
    }
    call->is_paused = renewals->end - renewals->first >= KV_CALL_KEEP_ALIVES_MAX;
    if (renewals->is_closed && renewals->first == renewals->end) {
        kv_call_end(call, KV_GRPC_OK, "");
    }
}

static void keep_alive_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    struct renewals *renewals = KV_CALL_STATE(call, struct renewals);
    int64_t id = ((const Etcd__LeaseKeepAliveRequest *)message)->id;
    Kv__Request command = KV__REQUEST__INIT;
    Kv__LeaseKeepAlive keep_alive = KV__LEASE_KEEP_ALIVE__INIT;
    const uint64_t number = renewals->end;

    if (number - renewals->first == renewals->capacity && !grow(call, renewals)) {
        return;
    }
    renewals->end++;
    *renewal_at(renewals, number) =
        (struct renewal){.id = id, .revision = call->context->revision, .is_answered = id == 0};
    if (id != 0) {
        keep_alive.n_lease_ids = 1;
        keep_alive.lease_ids = &id;
        command.command_case = KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE;
        command.lease_keep_alive = &keep_alive;
        kv_call_submit(call, number, &command);
    }
    send_renewals(call);
}

static void keep_alive_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    struct renewal *renewal = renewal_at(KV_CALL_STATE(call, struct renewals), tag);

    if (reply->code != KV__CODE__NOT_FOUND && kv_etcd_failed(call, reply)) {
        return;
    }
    if (reply->code == KV__CODE__OK) {
        /* Rounded up, since 0 would declare a lease of kvd's own clients lost. */
        renewal->ttl_s =
            (int64_t)((reply->lease_keep_alive->leases[0]->ttl_ms + MS_PER_S - 1) / MS_PER_S);
    }
    renewal->revision = reply->revision;
    renewal->is_answered = true;
    send_renewals(call);
}

static void keep_alive_half_close(struct kv_net_call *call)
{
    KV_CALL_STATE(call, struct renewals)->is_closed = true;
    send_renewals(call);
}

/* --- lists that come in pages --- */

struct page {
    struct page *previous;
    size_t count;
    _Alignas(void *) uint8_t items[];
};

struct listing {
    int64_t id;
    struct page *newest;
    size_t count;
    size_t bytes;
};

/* False has ended the call. */
static bool add_bytes(struct kv_net_call *call, struct listing *listing, size_t bytes)
{
    listing->bytes += bytes;
    if (listing->bytes > KV_ETCD_ANSWER_BYTES_MAX) {
        kv_call_end(call,
                    KV_GRPC_RESOURCE_EXHAUSTED,
                    "kvd: the response would exceed 64 MiB; kvctl lease reads such lists in pages");
    }
    return !call->is_ended;
}

/* Returns the copy of the items. NULL has ended the call. */
static void *add_page(
    struct kv_net_call *call, struct listing *listing, const void *items, size_t count, size_t size)
{
    struct page *page = add_bytes(call, listing, count * ITEM_OVERHEAD_BYTES)
                            ? kv_call_keep(call, NULL, sizeof *page + count * size)
                            : NULL;

    if (page == NULL) {
        return NULL;
    }
    page->previous = listing->newest;
    page->count = count;
    if (count > 0) {
        memcpy(page->items, items, count * size);
    }
    listing->newest = page;
    listing->count += count;
    return page->items;
}

/* Returns the items of all pages in the scratch arena. NULL has ended the call. */
static void *join_pages(struct kv_net_call *call, const struct listing *listing, size_t size)
{
    uint8_t *items = kv_call_alloc(call, listing->count, size);
    size_t position = listing->count;

    for (const struct page *page = listing->newest; items != NULL && page != NULL;
         page = page->previous) {
        position -= page->count;
        memcpy(items + position * size, page->items, page->count * size);
    }
    return items;
}

/* --- LeaseTimeToLive --- */

static void ask_info(struct kv_net_call *call, bool with_keys, ProtobufCBinaryData cursor)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__LeaseInfo info = KV__LEASE_INFO__INIT;

    info.lease_id = KV_CALL_STATE(call, struct listing)->id;
    info.with_keys = with_keys;
    info.cursor = cursor;
    command.command_case = KV__REQUEST__COMMAND_LEASE_INFO;
    command.lease_info = &info;
    kv_call_submit(call, 0, &command);
}

/* info: NULL if there is no such lease. */
static void answer_info(struct kv_net_call *call, int64_t revision, const Kv__LeaseInfoResult *info)
{
    const struct listing *listing = KV_CALL_STATE(call, struct listing);
    Etcd__ResponseHeader header = kv_etcd_header(call, revision);
    Etcd__LeaseTimeToLiveResponse response = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;

    response.header = &header;
    response.id = listing->id;
    response.ttl = -1;
    if (info != NULL) {
        response.ttl = (int64_t)(info->remaining_ms / MS_PER_S);
        response.grantedttl = (int64_t)((info->ttl_ms + MS_PER_S - 1) / MS_PER_S);
        response.n_keys = listing->count;
        response.keys = join_pages(call, listing, sizeof(ProtobufCBinaryData));
    }
    kv_call_answer(call, &response.base);
}

static void time_to_live_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__LeaseTimeToLiveRequest *request = (const Etcd__LeaseTimeToLiveRequest *)message;

    KV_CALL_STATE(call, struct listing)->id = request->id;
    if (request->id == 0) {
        answer_info(call, call->context->revision, NULL);
    } else {
        ask_info(call, request->keys, (ProtobufCBinaryData){0});
    }
}

/* False has ended the call. */
static bool keep_keys(struct kv_net_call *call, const Kv__LeaseInfoResult *info)
{
    struct listing *listing = KV_CALL_STATE(call, struct listing);
    ProtobufCBinaryData *keys = add_page(call, listing, info->keys, info->n_keys, sizeof *keys);

    for (size_t i = 0; keys != NULL && i < info->n_keys; i++) {
        if (!add_bytes(call, listing, keys[i].len) ||
            (keys[i].data = kv_call_keep(call, keys[i].data, keys[i].len)) == NULL) {
            return false;
        }
    }
    return keys != NULL;
}

static void time_to_live_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const Kv__LeaseInfoResult *info = reply->lease_info;

    (void)tag;
    if (reply->code == KV__CODE__NOT_FOUND) {
        answer_info(call, reply->revision, NULL);
        return;
    }
    if (kv_etcd_failed(call, reply) || (info->n_keys > 0 && !keep_keys(call, info))) {
        return;
    }
    if (info->more && info->n_keys > 0) {
        ask_info(call, true, info->keys[info->n_keys - 1]);
    } else {
        answer_info(call, reply->revision, info);
    }
}

/* --- LeaseLeases --- */

static void ask_list(struct kv_net_call *call, int64_t after_id)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__LeaseList list = KV__LEASE_LIST__INIT;

    list.after_id = after_id;
    command.command_case = KV__REQUEST__COMMAND_LEASE_LIST;
    command.lease_list = &list;
    kv_call_submit(call, 0, &command);
}

static void leases_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    ask_list(call, 0);
}

static void answer_list(struct kv_net_call *call, const struct listing *listing, int64_t revision)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, revision);
    Etcd__LeaseLeasesResponse response = ETCD__LEASE_LEASES_RESPONSE__INIT;
    const int64_t *ids = join_pages(call, listing, sizeof *ids);
    Etcd__LeaseStatus *leases = kv_call_alloc(call, listing->count, sizeof *leases);

    response.header = &header;
    response.n_leases = listing->count;
    response.leases = kv_call_alloc(call, listing->count, sizeof(Etcd__LeaseStatus *));
    if (ids == NULL || leases == NULL || response.leases == NULL) {
        return;
    }
    for (size_t i = 0; i < listing->count; i++) {
        leases[i] = (Etcd__LeaseStatus)ETCD__LEASE_STATUS__INIT;
        leases[i].id = ids[i];
        response.leases[i] = &leases[i];
    }
    kv_call_answer(call, &response.base);
}

static void leases_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    struct listing *listing = KV_CALL_STATE(call, struct listing);
    const Kv__LeaseListResult *list = reply->lease_list;

    (void)tag;
    if (kv_etcd_failed(call, reply) ||
        add_page(call, listing, list->lease_ids, list->n_lease_ids, sizeof(int64_t)) == NULL) {
        return;
    }
    if (list->more) {
        ask_list(call, list->last_id);
    } else {
        answer_list(call, listing, reply->revision);
    }
}

static const struct kv_call_method methods[] = {
    {
        .name = "LeaseGrant",
        .path = "lease/grant",
        .request = &etcd__lease_grant_request__descriptor,
        .response = &etcd__lease_grant_response__descriptor,
        .message = grant_message,
        .reply = grant_reply,
    },
    {
        .name = "LeaseRevoke",
        .path = "lease/revoke",
        .alias = "kv/lease/revoke",
        .request = &etcd__lease_revoke_request__descriptor,
        .response = &etcd__lease_revoke_response__descriptor,
        .message = revoke_message,
        .reply = revoke_reply,
    },
    {
        .name = "LeaseKeepAlive",
        .path = "lease/keepalive",
        .request = &etcd__lease_keep_alive_request__descriptor,
        .response = &etcd__lease_keep_alive_response__descriptor,
        .takes_stream = true,
        .gives_stream = true,
        .message = keep_alive_message,
        .half_close = keep_alive_half_close,
        .reply = keep_alive_reply,
    },
    {
        .name = "LeaseTimeToLive",
        .path = "lease/timetolive",
        .alias = "kv/lease/timetolive",
        .request = &etcd__lease_time_to_live_request__descriptor,
        .response = &etcd__lease_time_to_live_response__descriptor,
        .message = time_to_live_message,
        .reply = time_to_live_reply,
    },
    {
        .name = "LeaseLeases",
        .path = "lease/leases",
        .alias = "kv/lease/leases",
        .request = &etcd__lease_leases_request__descriptor,
        .response = &etcd__lease_leases_response__descriptor,
        .message = leases_message,
        .reply = leases_reply,
    },
};

const struct kv_etcd_service kv_etcd_service_lease = KV_ETCD_SERVICE("etcdserverpb.Lease", methods);
