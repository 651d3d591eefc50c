/* Lets the network threads of a node share the queues of operations/turns.h. */
#include "common/assert.h"
#include "server/api/dynamodb/api.h"

static uv_mutex_t *mutex_of(const struct kv_net_thread *thread)
{
    return &kv_dynamo_shared_of(thread->server)->mutex;
}

static void lock(void *thread)
{
    uv_mutex_lock(mutex_of(thread));
}

static void unlock(void *thread)
{
    uv_mutex_unlock(mutex_of(thread));
}

static void wake(void *arg)
{
    struct kv_net_thread *thread = arg;

    if (!atomic_load(&thread->ended)) {
        kv_wakeup_send(&thread->wake);
    }
}

static size_t open_batch(void *arg)
{
    struct kv_net_thread *thread = arg;

    return atomic_load(&thread->to_core.written);
}

static bool has_core_taken(void *arg, size_t batch)
{
    struct kv_net_thread *thread = arg;

    return atomic_load(&thread->to_core.read) > batch;
}

void kv_dynamo_threads_open(struct kv_server *server)
{
    static const struct kv_dynamo_threads threads = {
        lock, unlock, wake, open_batch, has_core_taken};
    struct kv_dynamo_shared *shared = kv_dynamo_shared_of(server);

    KV_ASSERT(uv_mutex_init(&shared->mutex) == 0);
    shared->turns.threads = server->n_threads > 1 ? &threads : NULL;
    if (uv_random(NULL, NULL, &shared->turns.seed, sizeof shared->turns.seed, 0, NULL) != 0) {
        shared->turns.seed = uv_hrtime();
    }
}

void kv_dynamo_threads_close(struct kv_server *server)
{
    uv_mutex_destroy(&kv_dynamo_shared_of(server)->mutex);
}
