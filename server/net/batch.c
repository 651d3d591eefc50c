/* Memory of what travels between the threads and the core, used again without malloc. */
#include "server/net/net_internal.h"

#include "common/assert.h"
#include "common/budget.h"

#include <stdlib.h>

enum { SPARE_BATCHES_MAX = 16, ALONE_CHUNK_BYTES = 2048 };

static struct kv_net_batch *make_batch(struct kv_net_thread *thread)
{
    struct kv_net_batch *batch = calloc(1, sizeof *batch);

    if (batch) {
        kv_arena_init(&batch->arena,
                      KV_NET_ARENA_BYTES +
                          kv_budget_bound(KV_BUDGET_CLIENT_BYTES_MAX, KV_BUDGET_CLIENT_SHARE) +
                          kv_budget_bound(KV_MULTI_MEMORY_BYTES_MAX, KV_BUDGET_BESIDE_SHARE));
        batch->thread = thread;
        atomic_init(&batch->references, 1);
    }
    return batch;
}

static struct kv_net_batch *make_small(struct kv_net_thread *thread, size_t chunk_bytes)
{
    struct kv_net_batch *batch = make_batch(thread);

    if (batch) {
        kv_arena_init_small(&batch->arena, KV_NET_ARENA_BYTES, chunk_bytes);
        batch->is_small = true;
    }
    return batch;
}

struct kv_net_batch *kv_net_batch_make_alone(struct kv_net_thread *thread)
{
    return make_small(thread, ALONE_CHUNK_BYTES);
}

struct kv_net_batch *kv_net_batch_make_small(struct kv_net_thread *thread)
{
    return make_small(thread, sizeof(struct kv_net_subscription));
}

size_t kv_net_batch_charge(struct kv_net_batch *batch)
{
    const size_t bytes = batch->arena.used_bytes;
    const size_t more = bytes > batch->charged_bytes ? bytes - batch->charged_bytes : 0;

    if (more > 0) {
        kv_budget_charge(KV_BUDGET_REQUESTS, (int64_t)more);
        batch->charged_bytes = bytes;
    }
    return more;
}

void kv_net_batch_empty(struct kv_net_batch *batch)
{
    kv_budget_charge(KV_BUDGET_REQUESTS, -(int64_t)batch->charged_bytes);
    batch->charged_bytes = 0;
    kv_arena_reset(&batch->arena);
    batch->first = batch->last = NULL;
}

struct kv_net_batch *kv_net_batch_new(struct kv_net_thread *thread)
{
    struct kv_net_batch *batch = thread->spare_batches;

    if (!batch) {
        return make_batch(thread);
    }
    thread->spare_batches = batch->next;
    thread->n_spare_batches--;
    batch->next = NULL;
    atomic_init(&batch->references, 1);
    return batch;
}

static bool drop(struct kv_net_batch *batch)
{
    return atomic_fetch_sub_explicit(&batch->references, 1, memory_order_acq_rel) == 1;
}

static void free_batch(struct kv_net_batch *batch)
{
    kv_budget_charge(KV_BUDGET_REQUESTS, -(int64_t)batch->charged_bytes);
    kv_arena_deinit(&batch->arena);
    free(batch);
}

void kv_net_batch_release(struct kv_net_batch *batch)
{
    if (drop(batch)) {
        free_batch(batch);
    }
}

void kv_net_batch_recycle(struct kv_net_batch *batch)
{
    struct kv_net_thread *thread = batch->thread;

    if (!drop(batch)) {
        return;
    }
    if (batch->is_small || thread->n_spare_batches >= SPARE_BATCHES_MAX ||
        batch->arena.used_bytes > KV_NET_SPARE_BYTES) {
        free_batch(batch);
        return;
    }
    kv_net_batch_empty(batch);
    batch->next = thread->spare_batches;
    thread->spare_batches = batch;
    thread->n_spare_batches++;
}

void kv_net_batch_free_spare(struct kv_net_thread *thread)
{
    while (thread->spare_batches) {
        struct kv_net_batch *batch = thread->spare_batches;

        thread->spare_batches = batch->next;
        free_batch(batch);
    }
    thread->n_spare_batches = 0;
}

struct kv_net_answers *kv_net_answers_get(struct kv_net_thread *thread)
{
    struct kv_net_answers *answers = kv_ring_take(&thread->spare);

    if (answers) {
        return answers;
    }
    answers = calloc(1, sizeof *answers);
    KV_ASSERT(answers);
    kv_buf_init(&answers->bytes, SIZE_MAX / 2);
    kv_buf_init(&answers->rendered, SIZE_MAX / 2);
    return answers;
}

void kv_net_answers_free(struct kv_net_answers *answers)
{
    kv_buf_deinit(&answers->bytes);
    kv_buf_deinit(&answers->rendered);
    free(answers->answers);
    free(answers);
}

void kv_net_answers_recycle(struct kv_net_thread *thread, struct kv_net_answers *answers)
{
    bool is_small = answers->bytes.capacity + answers->rendered.capacity <= KV_NET_SPARE_BYTES &&
                    answers->capacity * sizeof *answers->answers <= KV_NET_SPARE_BYTES;

    kv_buf_clear(&answers->bytes);
    answers->n_answers = answers->n_taken = 0;
    if (!is_small || !kv_ring_put(&thread->spare, answers)) {
        kv_net_answers_free(answers);
    }
}

void kv_net_large_done(struct kv_conn *conn, struct kv_net_large *large)
{
    struct kv_server *server = conn->thread->server;
    const size_t bytes = large->counted_bytes;

    kv_large_put(&server->larges, large);
    if (bytes > 0) {
        kv_net_room_make(conn->room, 0, bytes, server);
    }
}

void kv_net_larges_done(struct kv_conn *conn, struct kv_net_large *first)
{
    while (first) {
        struct kv_net_large *next = first->next;

        kv_net_large_done(conn, first);
        first = next;
    }
}
