/* Which cluster the client belongs to. It follows a successor of that cluster, and refuses all
 * others. The rules CL1 to CL7 are in docs/internals/client.md. */
#include "client/lib/core/keeper.h"
#include "client/lib/core/session_internal.h"
#include "client/lib/shards/router.h"
#include "proto/frame.h"

#include <inttypes.h>
#include <string.h>

enum { SHARDS_VERSION = 11 }; /* of the machine: an older node is no shard */

static bool has_same_lineage(uint64_t cluster_id, uint64_t other_id)
{
    return ((cluster_id ^ other_id) & KV_LINEAGE_MASK) == 0;
}

/* A restored shard is found by the map of the shards instead, after its repair. */
static bool follows_restores(const struct kv_session *session)
{
    return session == session->outer && !kv_router_is_routing(session) &&
           (!session->is_direct || session->login.is_local);
}

static bool is_successor(const struct kv_session *session, const Kv__HelloReply *hello)
{
    return session->cluster_id != 0 && hello->cluster_id != session->cluster_id &&
           has_same_lineage(hello->cluster_id, session->cluster_id) &&
           hello->restored_revision > 0 && hello->restored_revision > session->known_revision;
}

static bool is_better_shard(const struct kv_session *session, const Kv__HelloReply *hello)
{
    const struct kv_binding *binding = &session->binding;

    return session == session->outer && !binding->is_firm &&
           (binding->is_leaderless || session->current == KV_SESSION_NONE) &&
           session->cluster_id != 0 && hello->cluster_id != session->cluster_id &&
           hello->shard_mode == KV__SHARD_MODE__SHARDS_ON && hello->shard != 0 &&
           hello->leader_id != 0 &&
           (binding->sharded_id == 0 || binding->sharded_id == hello->sharded_id);
}

static void note_binding(struct kv_session *session, const Kv__HelloReply *hello)
{
    struct kv_binding *binding = &session->binding;

    if (session != session->outer || session->is_direct ||
        hello->machine_version < SHARDS_VERSION ||
        (hello->leader_id != 0 && hello->shard_mode != KV__SHARD_MODE__SHARDS_ON)) {
        binding->is_firm = true;
    }
    binding->is_leaderless = !binding->is_firm && hello->leader_id == 0;
    binding->sharded_id = hello->sharded_id;
}

static void change_cluster(struct kv_session *session, uint64_t cluster_id, const char *why)
{
    session->cluster_id = cluster_id;
    session->known_revision = -1;
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        struct kv_endpoint *endpoint = &session->endpoints[i];

        if (endpoint->state == KV_LINK_READY || endpoint->state == KV_LINK_DRAINING) {
            kv_endpoint_lose(session, session->now_ns, endpoint, why);
        }
        /* The next cluster may give the same id to another node. */
        endpoint->node_id = 0;
        endpoint->is_member = false;
    }
    for (size_t i = 0; i < session->n_slots; i++) {
        struct kv_request *request = session->slots[i];

        if (request && request->maybe_done && !request->read) {
            kv_session_end_error(session,
                                 request,
                                 KV_OUTCOME_UNKNOWN,
                                 "%s before the answer: it may or may not have been done",
                                 why);
        }
    }
}

/* Tells whether the client may change to a restored cluster of any lineage (CL7). */
static bool has_nothing_to_lose(const struct kv_session *session)
{
    return session->has_found_nothing && !session->has_data && follows_restores(session);
}

static int refuse(const struct kv_session *session,
                  struct kv_endpoint *endpoint,
                  const Kv__HelloReply *hello,
                  struct kv_error *ret_error)
{
    const bool is_related = has_same_lineage(hello->cluster_id, session->cluster_id);

    if (hello->cluster_id == 0) {
        return kv_error_set(ret_error,
                            KV_WRONG_NODE,
                            "it is bootstrapping a new cluster, this client uses %016" PRIx64,
                            session->cluster_id);
    }
    if ((is_related || has_nothing_to_lose(session)) && hello->restored_revision < 0) {
        return kv_error_set(ret_error, KV_WRONG_NODE, "it has not loaded its state yet");
    }
    endpoint->is_foreign = true;
    endpoint->restored_id = !is_related && hello->restored_revision > 0 ? hello->cluster_id : 0;
    return kv_error_set(ret_error,
                        KV_WRONG_NODE,
                        "it belongs to cluster %016" PRIx64 ", %s %016" PRIx64,
                        hello->cluster_id,
                        is_related && !is_successor(session, hello)
                            ? "which a restore has replaced by"
                            : "another cluster than this client's",
                        session->cluster_id);
}

int kv_session_check_cluster(struct kv_session *session,
                             struct kv_endpoint *endpoint,
                             const Kv__HelloReply *hello,
                             struct kv_error *ret_error)
{
    if (follows_restores(session) && is_successor(session, hello)) {
        kv_keeper_end_locks(session->keeper);
        change_cluster(session, hello->cluster_id, "the cluster was restored");
    } else if (is_better_shard(session, hello)) {
        change_cluster(session, hello->cluster_id, "the client left a shard without a leader");
    }
    if (kv_router_on_hello(session, endpoint, hello, ret_error) < 0) {
        return ret_error->status;
    }
    if (session->cluster_id == 0) {
        session->cluster_id = hello->cluster_id;
    }
    /* A client without a login gets no ids, and no answers either. */
    if (hello->cluster_id != session->cluster_id &&
        (hello->cluster_id != 0 || hello->node_id != 0)) {
        return refuse(session, endpoint, hello, ret_error);
    }
    if (hello->cluster_id != 0 && hello->restored_revision > session->known_revision) {
        session->known_revision = hello->restored_revision;
    }
    if (hello->cluster_id != 0) {
        note_binding(session, hello);
    }
    return 0;
}

void kv_session_ask_cluster(struct kv_session *session, struct kv_endpoint *endpoint)
{
    session->binding.is_firm = true;
    session->binding.is_leaderless = false;
    if (session->known_revision < 0 && endpoint->node_id != 0) {
        (void)kv_endpoint_ask_status(session, endpoint);
    }
}

void kv_session_learn_cluster(struct kv_session *session, const Kv__StatusResult *status)
{
    if (session->cluster_id == 0) {
        session->cluster_id = status->cluster_id;
    }
    if (session->known_revision < 0 && strcmp(status->state, "serving") == 0) {
        session->known_revision = status->revision;
    }
}

static void note_answer(struct kv_session *session, bool is_empty)
{
    session->has_found_nothing |= is_empty;
    session->has_data |= !is_empty;
}

static bool is_empty_range(const Kv__RangeResult *range)
{
    return range->n_kvs == 0 && range->count == 0;
}

void kv_session_note_reply(struct kv_session *session, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__NOT_FOUND) {
        note_answer(session, true);
    } else if (reply->code == KV__CODE__OK && reply->result_case != KV__REPLY__RESULT_CONFIG_GET) {
        note_answer(session,
                    reply->result_case == KV__REPLY__RESULT_RANGE && is_empty_range(reply->range));
    }
}

void kv_session_note_item(struct kv_session *session, const Kv__StreamItem *item)
{
    switch (item->item_case) {
    case KV__STREAM_ITEM__ITEM_RANGE:
        note_answer(session, is_empty_range(item->range));
        break;
    case KV__STREAM_ITEM__ITEM_WATCH:
        note_answer(session, item->watch->n_events == 0);
        break;
    case KV__STREAM_ITEM__ITEM_TOPIC:
        note_answer(session, item->topic->n_messages == 0);
        break;
    default:
        note_answer(session, false);
    }
}

const struct kv_endpoint *kv_session_find_foreign(const struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        if (session->endpoints[i].is_foreign) {
            return &session->endpoints[i];
        }
    }
    return NULL;
}

/* A learned address may lead nowhere from here, so any failure of it counts. */
static bool are_all_foreign(const struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        const struct kv_endpoint *endpoint = &session->endpoints[i];

        if (!endpoint->has_failed || !(endpoint->learned || endpoint->is_foreign)) {
            return false;
        }
    }
    return true;
}

/* Returns the id of the restored cluster that the client may change to (CL7), or 0. That cluster
 * begins with one node, so the other endpoints may be down. One lost connection does not show that.
 */
static uint64_t find_replacement(const struct kv_session *session)
{
    uint64_t id = 0;

    for (unsigned i = 0; i < session->n_endpoints && has_nothing_to_lose(session); i++) {
        const struct kv_endpoint *endpoint = &session->endpoints[i];

        if (!endpoint->has_failed ||
            !(endpoint->learned || endpoint->is_foreign || endpoint->failures > 1)) {
            return 0;
        }
        id = id == 0 && endpoint->is_foreign && !endpoint->learned ? endpoint->restored_id : id;
    }
    return id;
}

void kv_session_end_foreign_streams(struct kv_session *session)
{
    uint64_t newest, replacement;

    if (session->current != KV_SESSION_NONE || session->submitting) {
        return;
    }
    replacement = find_replacement(session);
    if (replacement == 0 && !are_all_foreign(session)) {
        return;
    }
    newest = kv_session_spare_id(session);
    kv_session_forget_refusals(session);
    if (replacement != 0) {
        change_cluster(session, replacement, "a restored cluster replaced the client's");
    }
    for (size_t i = 0; i < session->n_slots; i++) {
        struct kv_request *request = session->slots[i];

        /* Callbacks may submit other streams, which ask every endpoint again. */
        if (request && request->endless && request->state != KV_REQUEST_SENT &&
            request->handle < newest) {
            kv_session_end_error(session,
                                 request,
                                 KV_COMPACTED,
                                 "another cluster answers at all endpoints (%s): %s: %s",
                                 replacement != 0 ? "this client now uses it"
                                                  : "restart this program to use it",
                                 session->endpoints[0].address,
                                 session->endpoints[0].error);
        }
    }
}
