/* The Watch RPC (docs/internals/etcd.md). Each of its watches is a Watch command of kv.proto, whose
 * tag is the watch id.
 *
 * The call pauses while a watch begins or ends. So `created` leaves in the order of the requests,
 * and an id is free again before the next request is read. */
#include "server/api/etcd/services/watch.h"

#include "common/assert.h"
#include "common/limits.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "proto/pack.h"
#include "server/api/etcd/services/service.h"

#include <stdlib.h>
#include <string.h>

/* The id of a response to all watches of the call, or to none. Also the tag of progress requests.
 */
#define NO_WATCH INT64_C(-1)

enum { HEAD_BYTES_MAX = 80, WATCHES_FIRST = 2 };

enum phase {
    BEGINNING, /* waits for its first item */
    OPEN,
    ENDING, /* `canceled` has left; waits for its last item */
};

struct watch {
    int64_t id;
    struct kv_buf joined; /* events of a revision whose rest has not come yet */
    int64_t joined_revision;
    enum phase phase;
    bool begins_now;
    bool is_mute; /* both filters are set */
    bool wants_fragments;
    bool wants_progress;
};

struct watches {
    struct watch *all; /* sorted by id */
    size_t count, capacity;
    size_t not_open; /* of them */
    int64_t next_id;
    size_t joined_bytes;
    uint64_t progress_asked;   /* requests that the command in progress answers; 0: there is none */
    uint64_t progress_waiting; /* requests that came after that command */
    bool is_half_closed;
};

static const char duplicate_id[] = "mvcc: duplicate watch ID provided on the WatchStream";
static const char empty_range[] = "mvcc: watcher range is empty";
static const char reserved_id[] = "kvd: watch ID -1 stands for all watches; choose another";
static const char no_memory[] = "kvd: the connection has no memory for this watch";
static const char large_revision[] =
    "kvd: the events of one revision exceed the memory of the connection; watch fewer keys, or "
    "without prev_kv";

static struct watches *watches_of(struct kv_net_call *call)
{
    return KV_CALL_STATE(call, struct watches);
}

/* ---------------------------------------------------------------- the table */

/* Returns the position of the first watch whose id is not below `id`. */
static size_t position_of(const struct watches *watches, int64_t id)
{
    size_t low = 0;
    size_t high = watches->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (watches->all[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct watch *find(const struct watches *watches, int64_t id)
{
    const size_t at = position_of(watches, id);

    return at < watches->count && watches->all[at].id == id ? &watches->all[at] : NULL;
}

static bool grow(struct kv_net_call *call)
{
    struct watches *watches = watches_of(call);
    const size_t more = watches->capacity > 0 ? watches->capacity : WATCHES_FIRST;
    const int64_t more_bytes = (int64_t)(more * sizeof(struct watch));
    struct watch *all;

    if (!kv_call_hold(call, more_bytes)) {
        return false;
    }
    all = realloc(watches->all, (watches->capacity + more) * sizeof *all);
    if (!all) {
        kv_call_hold(call, -more_bytes);
        return false;
    }
    watches->all = all;
    watches->capacity += more;
    return true;
}

static void count_not_open(struct kv_net_call *call, int change)
{
    struct watches *watches = watches_of(call);

    watches->not_open += (size_t)change;
    call->is_paused = watches->not_open > 0 && !call->is_ended;
}

static void set_phase(struct kv_net_call *call, struct watch *watch, enum phase phase)
{
    count_not_open(call, (phase != OPEN) - (watch->phase != OPEN));
    watch->phase = phase;
}

/* Returns a watch that is BEGINNING, valid until the table changes. NULL: no memory. */
static struct watch *add(struct kv_net_call *call, int64_t id)
{
    struct watches *watches = watches_of(call);
    const size_t at = position_of(watches, id);
    struct watch *watch;

    if (watches->count == watches->capacity && !grow(call)) {
        return NULL;
    }
    watch = &watches->all[at];
    memmove(watch + 1, watch, (watches->count++ - at) * sizeof *watch);
    *watch = (struct watch){.id = id, .phase = BEGINNING};
    kv_buf_init(&watch->joined, KV_ETCD_JOINED_BYTES_MAX);
    count_not_open(call, 1);
    return watch;
}

static void drop_joined(struct kv_net_call *call, struct watch *watch)
{
    watches_of(call)->joined_bytes -= watch->joined.size;
    kv_call_hold(call, -(int64_t)watch->joined.size);
    kv_buf_deinit(&watch->joined);
    kv_buf_init(&watch->joined, KV_ETCD_JOINED_BYTES_MAX);
}

static void remove_watch(struct kv_net_call *call, struct watch *watch)
{
    struct watches *watches = watches_of(call);
    const size_t at = (size_t)(watch - watches->all);

    drop_joined(call, watch);
    count_not_open(call, -(watch->phase != OPEN));
    memmove(watch, watch + 1, (--watches->count - at) * sizeof *watch);
}

/* ---------------------------------------------------------------- responses */

struct notice {
    int64_t id;
    int64_t revision;
    int64_t compact_revision;
    const char *reason;
    bool created, canceled;
};

/* Sends a response without events. */
static void notify(struct kv_net_call *call, struct notice notice)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, notice.revision);
    Etcd__WatchResponse response = ETCD__WATCH_RESPONSE__INIT;

    response.header = &header;
    response.watch_id = notice.id;
    response.created = notice.created;
    response.canceled = notice.canceled;
    response.compact_revision = notice.compact_revision;
    if (notice.reason) {
        response.cancel_reason = (char *)(uintptr_t)notice.reason;
    }
    kv_call_send(call, &response.base);
}

static void refuse(struct kv_net_call *call, const char *reason)
{
    notify(call,
           (struct notice){.id = NO_WATCH,
                           .revision = call->context->revision,
                           .reason = reason,
                           .created = true,
                           .canceled = true});
}

static void notify_canceled(struct kv_net_call *call, int64_t id, const char *reason)
{
    notify(call,
           (struct notice){
               .id = id, .revision = call->context->revision, .reason = reason, .canceled = true});
}

static void send_events(struct kv_net_call *call,
                        const struct watch *watch,
                        int64_t revision,
                        struct kv_shared *events,
                        bool is_fragment)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, revision);
    Etcd__WatchResponse response = ETCD__WATCH_RESPONSE__INIT;
    uint8_t head[HEAD_BYTES_MAX];

    response.header = &header;
    response.watch_id = watch->id;
    response.fragment = is_fragment;
    kv_call_send_packed(call, kv_slice_of(head, kv_proto_pack(&response.base, head)), events);
}

/* ---------------------------------------------------------------- ends */

static void cancel(struct kv_net_call *call, struct watch *watch, const char *reason)
{
    notify_canceled(call, watch->id, reason);
    drop_joined(call, watch);
    set_phase(call, watch, ENDING);
    kv_call_cancel(call, (uint64_t)watch->id);
}

static void end_if_idle(struct kv_net_call *call)
{
    const struct watches *watches = watches_of(call);

    if (watches->is_half_closed && watches->count == 0 && watches->progress_asked == 0) {
        kv_call_end(call, KV_GRPC_OK, "");
    }
}

/* Returns whether another node could serve the watch, or this one after the repair of its shard. */
static bool is_fault_of_node(Kv__Code code)
{
    return code == KV__CODE__NO_LEADER || code == KV__CODE__SHUTTING_DOWN ||
           code == KV__CODE__NOT_MEMBER || code == KV__CODE__DEADLINE ||
           code == KV__CODE__CORRUPT || code == KV__CODE__MOVED;
}

/* etcd gives these two reasons as printed gRPC errors, and clients match them. */
static const char *reason_of(Kv__Code code, const char *message)
{
    switch (code) {
    case KV__CODE__PERMISSION:
        return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    case KV__CODE__UNAUTHENTICATED:
        return "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    default:
        return message;
    }
}

static void notify_compacted(struct kv_net_call *call, const struct watch *watch, int64_t oldest)
{
    KV_REACHED("etcd-watch-compacted");
    if (watch->phase == BEGINNING) {
        notify(
            call,
            (struct notice){.id = watch->id, .revision = call->context->revision, .created = true});
    }
    notify(call, (struct notice){.id = watch->id, .compact_revision = oldest, .canceled = true});
}

/* The command of a watch has had its final answer. */
static void on_end(struct kv_net_call *call,
                   uint64_t tag,
                   Kv__Code code,
                   const char *message,
                   const Kv__Hint *hint)
{
    struct watch *watch = find(watches_of(call), (int64_t)tag);

    KV_ASSERT(watch);
    if (watch->phase == ENDING) {
        /* The client knows already. */
    } else if (is_fault_of_node(code)) {
        /* clientv3 resumes its watches after this code, and gives them up after most others. It
         * also gives them up after the text "no leader", though other nodes may have one. */
        code = code == KV__CODE__NO_LEADER ? KV__CODE__DEADLINE : code;
        kv_call_end(call, KV_GRPC_UNAVAILABLE, kv_etcd_status_of(code, message).text);
    } else if (code == KV__CODE__COMPACTED) {
        notify_compacted(call, watch, hint->oldest_start_revision);
    } else if (watch->phase == BEGINNING) {
        refuse(call, reason_of(code, message));
    } else {
        notify_canceled(call, watch->id, reason_of(code, message));
    }
    remove_watch(call, watch);
    end_if_idle(call);
}

static void on_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item)
{
    KV_ASSERT(item->end); /* all others are shared */
    on_end(call, tag, item->code, item->message, item->hint);
}

/* ---------------------------------------------------------------- events */

static bool join(struct kv_net_call *call, struct watch *watch, const struct kv_shared *events)
{
    struct watches *watches = watches_of(call);

    if (!events) {
        return true;
    }
    if (watches->joined_bytes + events->size > KV_ETCD_JOINED_BYTES_MAX ||
        !kv_call_hold(call, (int64_t)events->size)) {
        return false;
    }
    if (kv_buf_append(&watch->joined, events->data, events->size) != 0) {
        kv_call_hold(call, -(int64_t)events->size);
        return false;
    }
    watches->joined_bytes += events->size;
    return true;
}

/* Fragments leave one after the other, because clientv3 drops a response of another watch that
 * comes between two. So even a watch that accepts fragments waits for the whole revision. */
static void send_joined(struct kv_net_call *call, struct watch *watch, int64_t revision)
{
    struct kv_slice rest = kv_slice_of(watch->joined.data, watch->joined.size);

    KV_REACHED("etcd-watch-joined");
    while (rest.size > 0) {
        const size_t size =
            watch->wants_fragments ? kv_etcd_events_cut(rest, KV_ETCD_FRAGMENT_BYTES) : rest.size;
        struct kv_shared *events = kv_shared_new(size);

        if (!events) {
            kv_call_end(call, KV_GRPC_UNAVAILABLE, no_memory);
            break;
        }
        memcpy(events->data, rest.data, size);
        rest = kv_slice_of(rest.data + size, rest.size - size);
        send_events(call, watch, revision, events, rest.size > 0);
        kv_shared_release(events);
    }
    drop_joined(call, watch);
}

/* Sends the revisions that the item finishes. False: no memory. */
static bool
send_finished(struct kv_net_call *call, struct watch *watch, const struct kv_etcd_watch_cache *item)
{
    const bool is_split =
        item->events && watch->wants_fragments && item->events->size > KV_ETCD_FRAGMENT_BYTES;

    if (is_split || (watch->joined.size > 0 && item->revision >= watch->joined_revision)) {
        if (!join(call, watch, item->events)) {
            return false;
        }
        send_joined(call, watch, item->revision);
    } else if (item->events) {
        send_events(call, watch, item->revision, item->events, false);
    }
    return true;
}

static void
take_events(struct kv_net_call *call, struct watch *watch, const struct kv_etcd_watch_cache *item)
{
    if (watch->is_mute || (!item->events && !item->unfinished && watch->joined.size == 0)) {
        if (watch->wants_progress) {
            send_events(call, watch, item->revision, NULL, false);
        }
    } else if (send_finished(call, watch, item) && join(call, watch, item->unfinished)) {
        watch->joined_revision = item->revision + 1;
    } else {
        cancel(call, watch, large_revision);
    }
}

/* The first item names the revision before the first event. Some clients resume after the revision
 * of `created`, so the node's newer revision would make them skip events. */
static void open_watch(struct kv_net_call *call, struct watch *watch, int64_t revision)
{
    if (!watch->begins_now && revision > call->context->revision) {
        revision = call->context->revision;
    }
    notify(
        call,
        (struct notice){.id = watch->id, .revision = revision > 1 ? revision : 1, .created = true});
    set_phase(call, watch, OPEN);
}

static void on_shared(struct kv_net_call *call, uint64_t tag, struct kv_shared *item)
{
    struct kv_etcd_watch_cache *cache = kv_etcd_context_of(call)->watch_cache;
    struct watch *watch = find(watches_of(call), (int64_t)tag);

    KV_ASSERT(watch);
    if (watch->phase == ENDING) {
        return;
    }
    if (kv_etcd_watch_cache_fill(cache, item, call->scratch) != 0) {
        kv_call_end(call, KV_GRPC_UNAVAILABLE, no_memory);
    } else if (watch->phase == BEGINNING) {
        open_watch(call, watch, cache->revision);
    } else {
        take_events(call, watch, cache);
    }
}

/* ---------------------------------------------------------------- progress */

/* One command answers the requests that came before it. */
static void ask_progress(struct kv_net_call *call)
{
    struct watches *watches = watches_of(call);
    Kv__Request request = KV__REQUEST__INIT;
    /* The node does not run it. Any read would do that needs only a login. */
    Kv__ConfigList body = KV__CONFIG_LIST__INIT;

    if (watches->progress_asked > 0 || watches->progress_waiting == 0) {
        return;
    }
    watches->progress_asked = watches->progress_waiting;
    watches->progress_waiting = 0;
    request.deadline_ms = KV_DEADLINE_DEFAULT_MS;
    request.command_case = KV__REQUEST__COMMAND_CONFIG_LIST;
    request.config_list = &body;
    kv_call_progress(call, (uint64_t)NO_WATCH, &request);
}

/* A request that fails gets no answer, as in etcd while a watch is behind. */
static void on_progress(struct kv_net_call *call, const Kv__Reply *reply)
{
    struct watches *watches = watches_of(call);

    for (uint64_t i = 0; i < watches->progress_asked && reply->code == KV__CODE__OK; i++) {
        notify(call, (struct notice){.id = NO_WATCH, .revision = reply->revision});
    }
    watches->progress_asked = 0;
    ask_progress(call);
    end_if_idle(call);
}

static void on_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    if ((int64_t)tag == NO_WATCH) {
        on_progress(call, reply);
    } else {
        on_end(call, tag, reply->code, reply->message, reply->hint);
    }
}

/* ---------------------------------------------------------------- requests */

static bool has_filter(const Etcd__WatchCreateRequest *create,
                       Etcd__WatchCreateRequest__FilterType filter)
{
    for (size_t i = 0; i < create->n_filters; i++) {
        if (create->filters[i] == filter) {
            return true;
        }
    }
    return false;
}

static void submit(struct kv_net_call *call,
                   struct watch *watch,
                   const Etcd__WatchCreateRequest *create,
                   Kv__KeyRange *range)
{
    const bool wants_puts = !has_filter(create, ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT);
    const bool wants_deletes =
        !has_filter(create, ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE);
    Kv__EventKind kinds[3];
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Watch body = KV__WATCH__INIT;

    watch->begins_now = create->start_revision == 0;
    watch->is_mute = !wants_puts && !wants_deletes;
    watch->wants_fragments = create->fragment;
    watch->wants_progress = create->progress_notify;
    if (wants_puts) {
        kinds[body.n_kinds++] = KV__EVENT_KIND__EVENT_PUT;
    }
    if (wants_deletes) {
        kinds[body.n_kinds++] = KV__EVENT_KIND__EVENT_DELETE;
    }
    /* No kinds would mean all, so a mute watch asks for the rarest. */
    if (wants_deletes || watch->is_mute) {
        kinds[body.n_kinds++] = KV__EVENT_KIND__EVENT_EXPIRE;
    }
    body.kinds = kinds;
    body.range = range;
    body.start_revision = create->start_revision;
    body.with_previous = create->prev_kv;
    body.progress_ms = create->progress_notify ? kv_etcd_context_of(call)->progress_ms : 0;
    body.credit = UINT64_MAX;
    body.no_elements = true;
    body.skip_idle = true;
    request.command_case = KV__REQUEST__COMMAND_WATCH;
    request.watch = &body;
    kv_call_submit(call, (uint64_t)watch->id, &request);
}

static int64_t choose_id(struct watches *watches)
{
    while (find(watches, watches->next_id)) {
        watches->next_id++;
    }
    return watches->next_id++;
}

/* Returns why the request is refused, or NULL. */
static const char *check_create(const struct watches *watches,
                                const Etcd__WatchCreateRequest *create,
                                const Kv__KeyRange *range)
{
    if (create->start_revision < 0) {
        return kv_etcd_status(KV_ETCD_COMPACTED).text;
    }
    if (kv_slice_equal(kv_slice_of_proto(range->start), kv_slice_of_proto(range->end))) {
        return empty_range;
    }
    if (create->watch_id == NO_WATCH) {
        return reserved_id;
    }
    return create->watch_id != 0 && find(watches, create->watch_id) ? duplicate_id : NULL;
}

static void on_create(struct kv_net_call *call, const Etcd__WatchCreateRequest *create)
{
    struct watches *watches = watches_of(call);
    uint8_t zero = 0;
    const ProtobufCBinaryData lowest_key = {1, &zero};
    Kv__KeyRange range =
        kv_etcd_key_range(create->key.len > 0 ? create->key : lowest_key, create->range_end);
    const char *reason = check_create(watches, create, &range);
    struct watch *watch;

    if (reason) {
        refuse(call, reason);
        return;
    }
    watch = add(call, create->watch_id != 0 ? create->watch_id : choose_id(watches));
    if (watch) {
        submit(call, watch, create, &range);
    } else {
        refuse(call, no_memory);
    }
}

static void on_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__WatchRequest *request = (const Etcd__WatchRequest *)message;
    struct watches *watches = watches_of(call);
    struct watch *watch;

    switch (request->request_union_case) {
    case ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        on_create(call, request->create_request);
        break;
    case ETCD__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        watch = find(watches, request->cancel_request->watch_id);
        if (watch) {
            cancel(call, watch, NULL);
        }
        break;
    case ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        watches->progress_waiting += watches->progress_waiting < KV_ETCD_PROGRESS_WAITING_MAX;
        ask_progress(call);
        break;
    default:
        /* As in etcd, an unknown request does not disturb the watches. */
        break;
    }
}

static void on_half_close(struct kv_net_call *call)
{
    watches_of(call)->is_half_closed = true;
    end_if_idle(call);
}

static void deinit(struct kv_net_call *call)
{
    struct watches *watches = watches_of(call);

    for (size_t i = 0; i < watches->count; i++) {
        kv_buf_deinit(&watches->all[i].joined);
    }
    free(watches->all);
}

static const struct kv_call_method methods[] = {
    {.name = "Watch",
     .path = "watch",
     .request = &etcd__watch_request__descriptor,
     .response = &etcd__watch_response__descriptor,
     .takes_stream = true,
     .gives_stream = true,
     .message = on_message,
     .half_close = on_half_close,
     .reply = on_reply,
     .item = on_item,
     .shared = on_shared,
     .deinit = deinit},
};

const struct kv_etcd_service kv_etcd_service_watch = KV_ETCD_SERVICE("etcdserverpb.Watch", methods);
