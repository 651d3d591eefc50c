/* The commands that CLIENT PAUSE holds. The mode WRITE follows the flags of Redis and not the class
 * of a request: a read-only script or a blocking read goes through the log, and changes no key. */
#include "proto/redis/command.h"
#include "server/api/redis/resp_conn.h"
#include "server/machine/script/engine.h"
#include "server/machine/state/state.h"

void kv_resp_share_scripts(struct kv_server *server)
{
    struct kv_resp_server *shared = kv_resp_server_of(server);
    const uint64_t end_ns = shared->host.writes_pause_ns;
    struct kv_scripts *former = shared->scripts;
    struct kv_scripts *scripts = end_ns > 0 && server->options.now_ns() < end_ns
                                     ? kv_machine_scripts(kv_node_machine(server->node))
                                     : NULL;

    if (scripts != former) {
        uv_mutex_lock(&shared->lock);
        shared->scripts = kv_scripts_hold(scripts);
        uv_mutex_unlock(&shared->lock);
        kv_scripts_release(former);
    }
}

static bool script_may_write(struct kv_resp_server *shared, const Kv__Script *script)
{
    bool is_read_only;

    uv_mutex_lock(&shared->lock);
    is_read_only = script->read_only || kv_script_declares_no_writes(shared->scripts, script);
    uv_mutex_unlock(&shared->lock);
    return !is_read_only;
}

/* Redis also holds PUBLISH and PFCOUNT, because it may replicate them. */
static bool counts_as_write(struct kv_resp_server *shared, const struct kv_redis_call *call)
{
    if (!call->request) {
        return false;
    }
    if (call->request->command_case == KV__REQUEST__COMMAND_SCRIPT) {
        return script_may_write(shared, call->request->script);
    }
    return kv_redis_has_flag(call->command, KV_REDIS_FLAG_WRITE) ||
           kv_redis_has_trait(call->command, KV_REDIS_PUBLISHES | KV_REDIS_PAUSES_AS_WRITE);
}

__attribute__((cold)) static bool has_write(struct kv_resp_server *shared,
                                            const struct kv_redis_call *call)
{
    const uint32_t n = call->group ? call->group->n : call->n_parts;

    for (uint32_t i = 0; i < n; i++) {
        if (counts_as_write(shared, call->group ? call->group->members[i].call : call->parts[i])) {
            return true;
        }
    }
    return counts_as_write(shared, call);
}

bool kv_resp_pause_holds(struct kv_conn *conn, const struct kv_pipeline_command *command)
{
    struct resp_conn *resp = (struct resp_conn *)conn;
    const bool is_held =
        kv_resp_is_paused(resp) && !resp->began_pause &&
        (conn->thread->now_ns < resp->client.host->reads_pause_ns ||
         has_write(kv_resp_server_of(conn->thread->server), command->request.owner));

    atomic_store_explicit(&resp->client.is_paused, is_held, memory_order_relaxed);
    return is_held;
}
