/* What the Redis port of a shard knows of redirects without the state machine. */
#include "common/format.h"
#include "proto/redis/command.h"
#include "proto/redis/shards.h"
#include "server/api/redis/resp_conn.h"
#include "server/machine/store/shards/table.h"
#include "server/node/shards/report.h"

#include <string.h>

/* ---------------------------------------------------------------- a node that does not serve */

/* The command has no stamp yet, so this MOVED need not come from the log (H8). */
bool kv_resp_redirect_alone(struct resp_conn *resp, struct kv_redis_call *call)
{
    struct kv_net_thread *thread = resp->conn.thread;
    const struct kv_node_status *status = kv_net_thread_status(thread);
    const struct kv_shard_table *table = thread->shards;
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Hint hint = KV__HINT__INIT;
    struct kv_route route;
    struct kv_error error;

    if (status->serving || kv_server_lacks_map(thread->server, status) || table->number == 0 ||
        call->is_lesson || call->request->command_case == KV__REQUEST__COMMAND_PUBLISH) {
        return false;
    }
    route = kv_command_slot(&table->homes, call->request);
    if (route.kind != KV_ROUTE_SLOT || table->states[route.slot] != KV__SLOT_STATE__SLOT_AWAY) {
        return false;
    }
    (void)kv_shard_table_moved(table, route.slot, &hint, &error);
    reply.code = call->misrouted = KV__CODE__MOVED;
    reply.message = error.message;
    reply.hint = &hint;
    kv_redis_write_misrouted(call, &reply, call->out);
    return true;
}

/* ---------------------------------------------------------------- ASK in a pipeline */

/* An even rebalance leaves these lowest slots on shard 1, with any number of shards. */
enum { KEPT_SLOTS = KV_SLOTS / KV_SHARDS_MAX };

/* Returns the home prefix of a command that gets ASK, or would after the trial. Else it is empty.
 */
static struct kv_slice asked_prefix(const struct kv_shard_table *table,
                                    const struct kv_redis_call *call)
{
    const struct kv_redis_key_words keys =
        kv_redis_key_words(call->command, call->words, call->n_words);

    for (size_t i = 0; keys.n > 0 && i < table->homes.n; i++) {
        const struct kv_slice key = call->words[keys.first];

        if (kv_slice_has_prefix(key, kv_homes_at(&table->homes, i)) &&
            (kv_shard_table_is_on(table) || kv_slot_hash(key) >= KEPT_SLOTS)) {
            return kv_homes_at(&table->homes, i);
        }
    }
    return kv_slice_str("");
}

static void count_ask(struct kv_server *server, const struct kv_resp_asks *ask)
{
    struct kv_resp_server *shared = kv_resp_server_of(server);
    size_t i = 0;

    shared->host.lock(server);
    while (i < shared->n_asks && (strcmp(shared->asks[i].what, ask->what) != 0 ||
                                  strcmp(shared->asks[i].user, ask->user) != 0)) {
        i++;
    }
    if (i < shared->n_asks) {
        shared->asks[i].count++;
    } else if (i < KV_RESP_ASKS_MAX) {
        shared->asks[shared->n_asks++] = *ask;
        kv_wakeup_send(&server->wake);
    }
    shared->host.unlock(server);
}

void kv_resp_note_pipelined(struct resp_conn *resp, const struct kv_redis_call *call)
{
    const struct kv_shard_table *table = resp->conn.thread->shards;
    struct kv_slice prefix;

    if ((kv_shard_table_is_on(table) && table->number <= KV_HOME_SHARD) || call->database > 0 ||
        !(call->request || call->misrouted || (resp->client.in_multi && !resp->client.aborted))) {
        return;
    }
    prefix = asked_prefix(table, call);
    if (prefix.size > 0) {
        struct kv_resp_asks ask = {.count = 1};

        kv_format(
            ask.user, sizeof ask.user, "%s", resp->client.user.name ? resp->client.user.name : "");
        kv_format(ask.what,
                  sizeof ask.what,
                  "%s %.*s",
                  call->command->name,
                  (int)prefix.size,
                  (const char *)prefix.data);
        count_ask(resp->conn.thread->server, &ask);
    }
}

void kv_resp_report_asks(struct kv_server *server)
{
    struct kv_resp_server *shared = kv_resp_server_of(server);

    shared->host.lock(server);
    for (size_t i = 0; i < shared->n_asks; i++) {
        const struct kv_resp_asks *asks = &shared->asks[i];

        kv_node_note_asks(server->node, asks->user, kv_slice_str(asks->what), asks->count);
    }
    shared->n_asks = 0;
    shared->host.unlock(server);
}
