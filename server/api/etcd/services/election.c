/* The service v3electionpb.Election. The leader is the holder of a queue (lock.h), and the value of
 * its key is what it proclaims. */
#include "server/api/etcd/services/lock.h"

static const char not_leader[] = "election: not leader";

/* ---------------------------------------------------------------- Campaign */

static void on_elected(struct kv_net_call *call, const struct kv_etcd_holder *holder)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, holder->joined_revision);
    Etcd__CampaignResponse response = ETCD__CAMPAIGN_RESPONSE__INIT;
    Etcd__LeaderKey leader = ETCD__LEADER_KEY__INIT;

    leader.name = holder->name;
    leader.key = holder->key;
    leader.rev = holder->create_revision;
    leader.lease = holder->lease_id;
    response.header = &header;
    response.leader = &leader;
    kv_call_answer(call, &response.base);
}

static void campaign(struct kv_net_call *call, const ProtobufCMessage *message)
{
    static const struct kv_etcd_contest contest = {on_elected, not_leader};
    const Etcd__CampaignRequest *request = (const Etcd__CampaignRequest *)message;

    if (!kv_etcd_is_too_large(call, message)) {
        kv_etcd_contend(call, &contest, request->name, request->lease, request->value);
    }
}

/* ---------------------------------------------------------------- Proclaim and Resign */

/* False: the call has ended. */
static bool check_leader(struct kv_net_call *call, const Etcd__LeaderKey *leader)
{
    if (!leader) {
        kv_call_end(call, KV_GRPC_UNKNOWN, "\"leader\" field must be provided");
        return false;
    }
    if (leader->key.len == 0) {
        kv_etcd_fail(call, KV_ETCD_EMPTY_KEY);
    }
    return leader->key.len > 0;
}

static void proclaim(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__ProclaimRequest *asked = (const Etcd__ProclaimRequest *)message;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Put put = KV__PUT__INIT;

    if (!check_leader(call, asked->leader) || kv_etcd_is_too_large(call, message)) {
        return;
    }
    /* The compare would take 0 for an absent key, and the put would make a key without a lease. */
    if (asked->leader->rev == 0) {
        kv_call_end(call, KV_GRPC_UNKNOWN, not_leader);
        return;
    }
    put.key = asked->leader->key;
    put.value = asked->value;
    if (asked->leader->lease != 0) {
        put.expiry_case = KV__PUT__EXPIRY_LEASE_ID;
        put.lease_id = asked->leader->lease;
    } else {
        put.expiry_case = KV__PUT__EXPIRY_KEEP;
        put.keep = true;
    }
    request.command_case = KV__REQUEST__COMMAND_PUT;
    request.put = &put;
    kv_etcd_submit_if_created(call, put.key, asked->leader->rev, &request);
}

static void on_proclaimed(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__ProclaimResponse response = ETCD__PROCLAIM_RESPONSE__INIT;

    (void)tag;
    if (reply->code != KV__CODE__OK) {
        kv_etcd_queue_fail(call, reply->code, reply->message);
    } else if (!reply->txn->succeeded) {
        kv_call_end(call, KV_GRPC_UNKNOWN, not_leader);
    } else {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

static void resign(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Etcd__LeaderKey *leader = ((const Etcd__ResignRequest *)message)->leader;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Delete body = KV__DELETE__INIT;

    if (!check_leader(call, leader)) {
        return;
    }
    body.n_keys = 1;
    body.keys = &leader->key;
    request.command_case = KV__REQUEST__COMMAND_DELETE;
    request.delete_ = &body;
    kv_etcd_submit_if_created(call, leader->key, leader->rev, &request);
}

static void on_resigned(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__ResignResponse response = ETCD__RESIGN_RESPONSE__INIT;

    (void)tag;
    if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

/* ---------------------------------------------------------------- Leader and Observe */

struct observer {
    ProtobufCBinaryData prefix;
    uint64_t tag;          /* of the command whose answers count */
    int64_t sent_revision; /* the mod revision in the last response */
    bool has_leader;       /* the watch is of the leader's key, and not of the prefix */
};

static struct observer *observer_of(struct kv_net_call *call)
{
    return KV_CALL_STATE(call, struct observer);
}

static void read_leader(struct kv_net_call *call)
{
    struct observer *observer = observer_of(call);
    struct kv_etcd_queue_read read;

    kv_etcd_queue_read_init(&read, observer->prefix);
    kv_call_submit(call, ++observer->tag, &read.request);
}

static void ask_leader(struct kv_net_call *call, const ProtobufCMessage *message)
{
    struct observer *observer = observer_of(call);

    observer->prefix = kv_etcd_queue_prefix(call, ((const Etcd__LeaderRequest *)message)->name, 0);
    if (observer->prefix.data) {
        read_leader(call);
    }
}

static void send_leader(struct kv_net_call *call, const Kv__KeyValue *leader, int64_t revision)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, revision);
    Etcd__LeaderResponse response = ETCD__LEADER_RESPONSE__INIT;
    Etcd__KeyValue kv;

    if (!kv_etcd_key_value(call->scratch, leader, true, &kv)) {
        kv_etcd_fail(call, KV_ETCD_TOO_MANY_REQUESTS);
        return;
    }
    response.header = &header;
    response.kv = &kv;
    kv_call_send(call, &response.base);
    observer_of(call)->sent_revision = leader->mod_revision;
}

static void on_leader(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    (void)tag;
    if (kv_etcd_failed(call, reply)) {
        return;
    }
    if (reply->range->n_kvs == 0) {
        kv_call_end(call, KV_GRPC_UNKNOWN, "election: no leader");
        return;
    }
    send_leader(call, reply->range->kvs[0], reply->revision);
    kv_call_end(call, KV_GRPC_OK, "");
}

/* Watches the leader's key after the revision. leader NULL: waits for the first candidate. */
static void follow(struct kv_net_call *call, const Kv__KeyValue *leader, int64_t revision)
{
    struct observer *observer = observer_of(call);
    Kv__KeyRange range = KV__KEY_RANGE__INIT;

    observer->has_leader = leader != NULL;
    range.start = leader ? leader->key : observer->prefix;
    range.special = leader ? KV__KEY_RANGE__SPECIAL__NONE : KV__KEY_RANGE__SPECIAL__PREFIX;
    if (!call->is_ended) {
        kv_etcd_queue_watch(call, ++observer->tag, range, revision);
    }
}

static void on_observed_read(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const Kv__KeyValue *leader;

    if (tag != observer_of(call)->tag || kv_etcd_failed(call, reply)) {
        return;
    }
    leader = reply->range->n_kvs > 0 ? reply->range->kvs[0] : NULL;
    /* After a compaction the read may find what the client knows already. */
    if (leader && (leader->mod_revision != observer_of(call)->sent_revision ||
                   !observer_of(call)->has_leader)) {
        send_leader(call, leader, reply->revision);
    }
    follow(call, leader, reply->revision);
}

static void on_observed_event(struct kv_net_call *call, const Kv__Event *event)
{
    struct observer *observer = observer_of(call);

    if (event->kind != KV__EVENT_KIND__EVENT_PUT) {
        observer->has_leader = false;
        kv_call_cancel(call, observer->tag);
        read_leader(call);
        return;
    }
    send_leader(call, event->kv, event->kv->mod_revision);
    if (!observer->has_leader) {
        kv_call_cancel(call, observer->tag);
        follow(call, event->kv, event->kv->mod_revision);
    }
}

static void on_observed_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item)
{
    const struct observer *observer = observer_of(call);

    if (tag != observer->tag) {
        return;
    }
    if (item->code == KV__CODE__COMPACTED) {
        read_leader(call);
    } else if (item->end) {
        kv_etcd_fail_code(call, item->code, item->message);
    } else {
        for (size_t i = 0; i < item->watch->n_events && tag == observer->tag; i++) {
            on_observed_event(call, item->watch->events[i]);
        }
    }
}

static const struct kv_call_method methods[] = {
    {.name = "Campaign",
     .path = "election/campaign",
     .request = &etcd__campaign_request__descriptor,
     .response = &etcd__campaign_response__descriptor,
     .message = campaign,
     KV_ETCD_CONTENDER_HANDLERS},
    {.name = "Proclaim",
     .path = "election/proclaim",
     .request = &etcd__proclaim_request__descriptor,
     .response = &etcd__proclaim_response__descriptor,
     .message = proclaim,
     .reply = on_proclaimed},
    {.name = "Leader",
     .path = "election/leader",
     .request = &etcd__leader_request__descriptor,
     .response = &etcd__leader_response__descriptor,
     .message = ask_leader,
     .reply = on_leader},
    {.name = "Observe",
     .path = "election/observe",
     .request = &etcd__leader_request__descriptor,
     .response = &etcd__leader_response__descriptor,
     .gives_stream = true,
     .message = ask_leader,
     .reply = on_observed_read,
     .item = on_observed_item},
    {.name = "Resign",
     .path = "election/resign",
     .request = &etcd__resign_request__descriptor,
     .response = &etcd__resign_response__descriptor,
     .message = resign,
     .reply = on_resigned},
};

const struct kv_etcd_service kv_etcd_service_election =
    KV_ETCD_SERVICE("v3electionpb.Election", methods);
