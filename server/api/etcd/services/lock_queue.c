/* A contender for a lock or a leadership (lock.h). */
#include "server/api/etcd/services/lock.h"

#include "common/limits.h"
#include "common/reached.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { LEASE_TEXT_BYTES = sizeof("-8000000000000000") };
/* Watches have the tags after it, so that the items of a cancelled one are recognised. */
enum { TAG_COMMAND };

enum step {
    GRANTING, /* a lease */
    JOINING,  /* writes its key, and reads the oldest */
    LOOKING,  /* for the key before its own */
    WAITING,  /* watches that key */
    LEAVING,  /* the call has failed: deletes its key */
};

struct contender {
    const struct kv_etcd_contest *contest;
    struct kv_etcd_holder holder; /* name and prefix lie at the start of the key */
    ProtobufCBinaryData prefix;
    ProtobufCBinaryData value;
    enum step step;
    uint64_t watch_tag;
    unsigned tries; /* of this step */
    bool owns_lease;
    bool shares_key; /* another call with the same lease had written the key before */
};

static struct contender *contender_of(struct kv_net_call *call)
{
    return KV_CALL_STATE(call, struct contender);
}

/* ---------------------------------------------------------------- commands */

ProtobufCBinaryData
kv_etcd_queue_prefix(struct kv_net_call *call, ProtobufCBinaryData name, size_t more)
{
    uint8_t *prefix = kv_call_keep(call, NULL, name.len + 1 + more);

    if (prefix && name.len > 0) {
        memcpy(prefix, name.data, name.len);
    }
    if (prefix) {
        prefix[name.len] = '/';
    }
    return (ProtobufCBinaryData){name.len + 1, prefix};
}

void kv_etcd_queue_read_init(struct kv_etcd_queue_read *read, ProtobufCBinaryData prefix)
{
    *read = (struct kv_etcd_queue_read){KV__REQUEST__INIT, KV__RANGE__INIT, KV__KEY_RANGE__INIT};
    read->range.start = prefix;
    read->range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    read->body.range = &read->range;
    read->body.order_by = KV__RANGE_ORDER__ORDER_CREATE;
    read->body.limit = 1;
    read->request.command_case = KV__REQUEST__COMMAND_RANGE;
    read->request.range = &read->body;
}

void kv_etcd_queue_watch(struct kv_net_call *call,
                         uint64_t tag,
                         Kv__KeyRange range,
                         int64_t revision)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Watch body = KV__WATCH__INIT;

    body.range = &range;
    body.start_revision = revision + 1;
    body.credit = UINT64_MAX;
    body.no_elements = true;
    request.command_case = KV__REQUEST__COMMAND_WATCH;
    request.watch = &body;
    kv_call_submit(call, tag, &request);
}

/* The call may wait for days, and a clean-up outlives it. So each command has its own deadline. */
static void submit(struct kv_net_call *call, Kv__Request *request)
{
    request->deadline_ms = KV_CALL_DEADLINE_MS;
    kv_call_submit(call, TAG_COMMAND, request);
}

static void submit_txn(struct kv_net_call *call, Kv__Txn *txn)
{
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_TXN;
    request.txn = txn;
    submit(call, &request);
}

/* Submits the request on the condition that the key equals the operand. */
static void submit_if(struct kv_net_call *call,
                      ProtobufCBinaryData key,
                      const Kv__Compare *operand,
                      Kv__Request *request)
{
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    Kv__Compare compare = *operand;
    Kv__Compare *compares[] = {&compare};
    Kv__Txn txn = KV__TXN__INIT;

    range.start = key;
    compare.range = &range;
    compare.comparison = KV__COMPARISON__COMPARE_EQUAL;
    txn.n_compares = txn.n_then = 1;
    txn.compares = compares;
    txn.then = &request;
    submit_txn(call, &txn);
}

void kv_etcd_submit_if_created(struct kv_net_call *call,
                               ProtobufCBinaryData key,
                               int64_t create_revision,
                               Kv__Request *request)
{
    Kv__Compare compare;

    kv__compare__init(&compare);
    compare.operand_case = KV__COMPARE__OPERAND_CREATE_REVISION;
    compare.create_revision = create_revision;
    submit_if(call, key, &compare, request);
}

void kv_etcd_queue_fail(struct kv_net_call *call, Kv__Code code, const char *message)
{
    if (code == KV__CODE__NOT_FOUND) {
        kv_etcd_fail(call, KV_ETCD_LEASE_NOT_FOUND);
    } else {
        kv_etcd_fail_code(call, code, message);
    }
}

/* ---------------------------------------------------------------- steps */

static void begin_step(struct contender *contender, enum step step)
{
    contender->tries = contender->step == step ? contender->tries + 1 : 1;
    contender->step = step;
}

/* Returns whether the step, which may be done twice, should be tried again after this code. */
static bool may_retry(const struct contender *contender, Kv__Code code)
{
    return contender->tries < KV_ETCD_LOCK_TRIES_MAX &&
           (code == KV__CODE__NO_LEADER || code == KV__CODE__DEADLINE ||
            code == KV__CODE__OUTCOME_UNKNOWN || code == KV__CODE__BUSY);
}

static void grant(struct kv_net_call *call)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LeaseGrant body = KV__LEASE_GRANT__INIT;

    begin_step(contender_of(call), GRANTING);
    body.ttl_ms = KV_ETCD_LOCK_LEASE_MS;
    if (body.ttl_ms < call->context->lease_ttl_min_ms) {
        body.ttl_ms = call->context->lease_ttl_min_ms;
    } else if (body.ttl_ms > call->context->lease_ttl_max_ms) {
        body.ttl_ms = call->context->lease_ttl_max_ms;
    }
    request.command_case = KV__REQUEST__COMMAND_LEASE_GRANT;
    request.lease_grant = &body;
    submit(call, &request);
}

/* A negative id has a sign, as Go prints it. */
static void name_key(struct contender *contender)
{
    const int64_t id = contender->holder.lease_id;
    const int size = snprintf((char *)contender->prefix.data + contender->prefix.len,
                              LEASE_TEXT_BYTES,
                              "%s%" PRIx64,
                              id < 0 ? "-" : "",
                              id < 0 ? -(uint64_t)id : (uint64_t)id);

    contender->holder.key =
        (ProtobufCBinaryData){contender->prefix.len + (size_t)size, contender->prefix.data};
}

/* Writes the key even if it exists, which keeps its place. The new mod revision protects it from
 * the clean-up of an earlier call with the same lease: see leave(). */
static void join(struct kv_net_call *call, ProtobufCBinaryData value)
{
    struct contender *contender = contender_of(call);
    Kv__Request write = KV__REQUEST__INIT;
    Kv__Put put = KV__PUT__INIT;
    struct kv_etcd_queue_read oldest;
    Kv__Request *operations[] = {&write, &oldest.request};
    Kv__Txn txn = KV__TXN__INIT;

    begin_step(contender, JOINING);
    name_key(contender);
    put.key = contender->holder.key;
    put.value = value;
    put.return_previous = true;
    put.expiry_case = KV__PUT__EXPIRY_LEASE_ID;
    put.lease_id = contender->holder.lease_id;
    write.command_case = KV__REQUEST__COMMAND_PUT;
    write.put = &put;
    kv_etcd_queue_read_init(&oldest, contender->prefix);
    oldest.body.keys_only = true;
    txn.n_then = 2;
    txn.then = operations;
    submit_txn(call, &txn);
}

/* The key before this one may have left without ever holding, so each deletion needs a new look. */
static void look(struct kv_net_call *call)
{
    struct contender *contender = contender_of(call);
    const struct kv_etcd_holder *holder = &contender->holder;
    struct kv_etcd_queue_read before;

    begin_step(contender, LOOKING);
    kv_etcd_queue_read_init(&before, contender->prefix);
    before.body.keys_only = true;
    before.body.descending = true;
    before.body.max_create_revision = holder->create_revision - 1;
    kv_etcd_submit_if_created(call, holder->key, holder->create_revision, &before.request);
}

static void revoke(struct kv_net_call *call, int64_t lease_id)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LeaseRevoke body = KV__LEASE_REVOKE__INIT;

    body.lease_id = lease_id;
    request.command_case = KV__REQUEST__COMMAND_LEASE_REVOKE;
    request.lease_revoke = &body;
    submit(call, &request);
}

/* As submit_if() for the contender's key, and only while the queue has an older key. */
static void submit_if_behind(struct kv_net_call *call, const Kv__Compare *own, Kv__Request *request)
{
    const struct contender *contender = contender_of(call);
    Kv__KeyRange queue = KV__KEY_RANGE__INIT;
    Kv__Compare is_oldest;
    Kv__Compare *compares[] = {&is_oldest};
    Kv__Txn txn = KV__TXN__INIT;
    Kv__Request nested = KV__REQUEST__INIT;

    queue.start = contender->prefix;
    queue.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    kv__compare__init(&is_oldest);
    is_oldest.range = &queue;
    is_oldest.comparison = KV__COMPARISON__COMPARE_GREATER;
    is_oldest.operand_case = KV__COMPARE__OPERAND_CREATE_REVISION;
    is_oldest.create_revision = contender->holder.create_revision - 1;
    txn.n_compares = txn.n_otherwise = 1;
    txn.compares = compares;
    txn.otherwise = &request;
    nested.command_case = KV__REQUEST__COMMAND_TXN;
    nested.txn = &txn;
    submit_if(call, contender->holder.key, own, &nested);
}

/* Deletes the key, unless the client may hold the lock from another call with the same lease. A
 * later call has changed the mod revision. An earlier one may have won if the key is the oldest. */
static void leave(struct kv_net_call *call)
{
    struct contender *contender = contender_of(call);
    Kv__Compare compare;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Delete body = KV__DELETE__INIT;

    begin_step(contender, LEAVING);
    if (contender->owns_lease) {
        revoke(call, contender->holder.lease_id);
    } else if (contender->holder.joined_revision != 0) {
        KV_REACHED("etcd-contender-leaves");
        kv__compare__init(&compare);
        compare.operand_case = KV__COMPARE__OPERAND_MOD_REVISION;
        compare.mod_revision = contender->holder.joined_revision;
        body.n_keys = 1;
        body.keys = &contender->holder.key;
        request.command_case = KV__REQUEST__COMMAND_DELETE;
        request.delete_ = &body;
        if (contender->shares_key) {
            submit_if_behind(call, &compare, &request);
        } else {
            submit_if(call, contender->holder.key, &compare, &request);
        }
    }
}

static void fail(struct kv_net_call *call, Kv__Code code, const char *message)
{
    kv_etcd_queue_fail(call, code, message);
    leave(call);
}

static void win(struct kv_net_call *call, int64_t revision)
{
    struct contender *contender = contender_of(call);

    contender->holder.revision = revision;
    contender->contest->won(call, &contender->holder);
}

/* ---------------------------------------------------------------- answers */

static void on_granted(struct kv_net_call *call, const Kv__Reply *reply)
{
    struct contender *contender = contender_of(call);

    contender->holder.lease_id = reply->lease_grant->lease_id;
    contender->owns_lease = true;
    if (call->is_ended) {
        leave(call);
    } else {
        join(call, contender->value);
    }
}

static void on_joined(struct kv_net_call *call, const Kv__Reply *reply)
{
    struct kv_etcd_holder *holder = &contender_of(call)->holder;
    const Kv__KeyValue *previous = reply->txn->replies[0]->put->previous;
    const Kv__KeyValue *oldest = reply->txn->replies[1]->range->kvs[0];

    contender_of(call)->shares_key = previous != NULL;
    holder->joined_revision = reply->revision;
    holder->create_revision = previous ? previous->create_revision : reply->revision;
    if (call->is_ended) {
        leave(call);
    } else if (oldest->create_revision == holder->create_revision) {
        win(call, reply->revision);
    } else {
        look(call);
    }
}

static void on_looked(struct kv_net_call *call, const Kv__Reply *reply)
{
    struct contender *contender = contender_of(call);
    Kv__KeyRange range = KV__KEY_RANGE__INIT;

    if (call->is_ended) {
        leave(call);
    } else if (!reply->txn->succeeded) {
        kv_call_end(call, KV_GRPC_UNKNOWN, contender->contest->lost);
        leave(call);
    } else if (reply->txn->replies[0]->range->n_kvs == 0) {
        win(call, reply->revision);
    } else {
        KV_REACHED("etcd-contender-waits");
        begin_step(contender, WAITING);
        range.start = reply->txn->replies[0]->range->kvs[0]->key;
        kv_etcd_queue_watch(call, ++contender->watch_tag, range, reply->revision);
    }
}

static void on_error(struct kv_net_call *call, const Kv__Reply *reply)
{
    const struct contender *contender = contender_of(call);

    if (contender->step == LEAVING) {
        /* After the last try the key expires with its lease. */
        if (may_retry(contender, reply->code)) {
            leave(call);
        }
    } else if (contender->step == LOOKING && !call->is_ended && may_retry(contender, reply->code)) {
        look(call);
    } else {
        fail(call, reply->code, reply->message);
    }
}

static bool is_awaited(struct kv_net_call *call, uint64_t tag)
{
    return contender_of(call)->step == WAITING && tag == contender_of(call)->watch_tag;
}

void kv_etcd_contender_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const enum step step = contender_of(call)->step;

    if (tag != TAG_COMMAND && !is_awaited(call, tag)) {
        return;
    }
    if (reply->code != KV__CODE__OK) {
        on_error(call, reply);
    } else if (step == GRANTING) {
        on_granted(call, reply);
    } else if (step == JOINING) {
        on_joined(call, reply);
    } else if (step == LOOKING) {
        on_looked(call, reply);
    }
}

static bool has_deletion(const Kv__WatchEvents *events)
{
    for (size_t i = 0; i < events->n_events; i++) {
        if (events->events[i]->kind != KV__EVENT_KIND__EVENT_PUT) {
            return true;
        }
    }
    return false;
}

void kv_etcd_contender_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item)
{
    if (!is_awaited(call, tag)) {
        return;
    }
    if (item->end && item->code != KV__CODE__COMPACTED) {
        fail(call, item->code, item->message);
    } else if (item->end || has_deletion(item->watch)) {
        kv_call_cancel(call, tag);
        look(call);
    }
}

/* In every other step a reply follows, and the clean-up begins there. */
void kv_etcd_contender_abort(struct kv_net_call *call)
{
    if (contender_of(call)->step == WAITING) {
        leave(call);
    }
}

void kv_etcd_contend(struct kv_net_call *call,
                     const struct kv_etcd_contest *contest,
                     ProtobufCBinaryData name,
                     int64_t lease_id,
                     ProtobufCBinaryData value)
{
    struct contender *contender = contender_of(call);

    contender->contest = contest;
    contender->prefix = kv_etcd_queue_prefix(call, name, LEASE_TEXT_BYTES);
    if (!contender->prefix.data) {
        return;
    }
    contender->holder.name = (ProtobufCBinaryData){name.len, contender->prefix.data};
    contender->holder.lease_id = lease_id;
    if (lease_id != 0) {
        join(call, value);
        return;
    }
    contender->value = (ProtobufCBinaryData){value.len, kv_call_keep(call, value.data, value.len)};
    if (contender->value.data) {
        grant(call);
    }
}
