#define _GNU_SOURCE
#include "raft/io/crypto_pool.h"

#include "common/assert.h"
#include "common/limits.h"
#include "common/memory/blocks.h"
#include "raft/io/wakeup.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>

/* One mutex guards all lists. */
struct kv_crypto_pool {
    pthread_mutex_t mutex;
    pthread_cond_t has_work;
    pthread_cond_t has_finished;
    struct kv_dlist queues[KV_CRYPTO_PRIORITIES];
    bool is_stopping;
    pthread_t threads[KV_CRYPTO_THREADS_MAX];
    unsigned n_threads;
};

struct kv_crypto_inbox {
    struct kv_wakeup wakeup;
    struct kv_crypto_pool *pool;
    struct kv_dlist finished;
    unsigned n_running;
    bool is_closing;
};

static void dequeue(struct kv_crypto_job *job)
{
    kv_dlist_remove(job->queue, &job->link);
    job->queue = NULL;
}

/* ---------------------------------------------------------------- the threads */

static struct kv_crypto_job *first_job(struct kv_crypto_pool *pool)
{
    for (size_t i = 0; i < KV_CRYPTO_PRIORITIES; i++) {
        if (!kv_dlist_is_empty(&pool->queues[i])) {
            return KV_DLIST_FIRST(&pool->queues[i], struct kv_crypto_job, link);
        }
    }
    return NULL;
}

static void run_job(struct kv_crypto_pool *pool, struct kv_crypto_job *job)
{
    struct kv_crypto_inbox *inbox = job->inbox;

    dequeue(job);
    inbox->n_running++;
    pthread_mutex_unlock(&pool->mutex);
    job->run(job);
    pthread_mutex_lock(&pool->mutex);
    job->has_run = true;
    kv_dlist_append(&inbox->finished, &job->link);
    /* The woken loop may take the processor at once, and then wants the mutex. */
    pthread_mutex_unlock(&pool->mutex);
    kv_wakeup_send(&inbox->wakeup);
    pthread_mutex_lock(&pool->mutex);
    inbox->n_running--;
    pthread_cond_broadcast(&pool->has_finished);
}

static void *run_thread(void *arg)
{
    struct kv_crypto_pool *pool = arg;

    kv_blocks_add_thread();
    pthread_mutex_lock(&pool->mutex);
    while (!pool->is_stopping) {
        struct kv_crypto_job *job = first_job(pool);

        if (job) {
            run_job(pool, job);
        } else {
            pthread_cond_wait(&pool->has_work, &pool->mutex);
        }
    }
    pthread_mutex_unlock(&pool->mutex);
    return NULL;
}

int kv_crypto_pool_open(const char *name, unsigned n_threads, struct kv_crypto_pool **ret_pool)
{
    struct kv_crypto_pool *pool = calloc(1, sizeof *pool);
    sigset_t all;
    sigset_t before;

    KV_ASSERT(n_threads >= 1 && n_threads <= KV_CRYPTO_THREADS_MAX);
    if (!pool) {
        return KV_NO_MEMORY;
    }
    pthread_mutex_init(&pool->mutex, NULL);
    pthread_cond_init(&pool->has_work, NULL);
    pthread_cond_init(&pool->has_finished, NULL);
    /* Signals are for the threads that run loops. */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    while (pool->n_threads < n_threads &&
           pthread_create(&pool->threads[pool->n_threads], NULL, run_thread, pool) == 0) {
        pthread_setname_np(pool->threads[pool->n_threads++], name);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (pool->n_threads < n_threads) {
        kv_crypto_pool_close(pool);
        return KV_NO_MEMORY;
    }
    *ret_pool = pool;
    return 0;
}

void kv_crypto_pool_close(struct kv_crypto_pool *pool)
{
    if (!pool) {
        return;
    }
    pthread_mutex_lock(&pool->mutex);
    KV_ASSERT(!first_job(pool));
    pool->is_stopping = true;
    pthread_cond_broadcast(&pool->has_work);
    pthread_mutex_unlock(&pool->mutex);
    for (unsigned i = 0; i < pool->n_threads; i++) {
        pthread_join(pool->threads[i], NULL);
    }
    pthread_cond_destroy(&pool->has_finished);
    pthread_cond_destroy(&pool->has_work);
    pthread_mutex_destroy(&pool->mutex);
    free(pool);
}

/* ---------------------------------------------------------------- the loops */

static void deliver(void *arg)
{
    struct kv_crypto_inbox *inbox = arg;
    struct kv_dlist finished;

    pthread_mutex_lock(&inbox->pool->mutex);
    finished = inbox->finished;
    inbox->finished = (struct kv_dlist){0};
    pthread_mutex_unlock(&inbox->pool->mutex);
    KV_DLIST_FOR_EACH_SAFE (job, &finished, struct kv_crypto_job, link) {
        job->done(job);
    }
}

int kv_crypto_inbox_open(struct kv_crypto_pool *pool,
                         struct uv_loop_s *loop,
                         struct kv_crypto_inbox **ret_inbox)
{
    struct kv_crypto_inbox *inbox = calloc(1, sizeof *inbox);
    const int status = inbox ? kv_wakeup_init(&inbox->wakeup, loop, deliver, inbox) : KV_NO_MEMORY;

    if (status != 0) {
        free(inbox);
        return status;
    }
    inbox->pool = pool;
    *ret_inbox = inbox;
    return 0;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void kv_crypto_inbox_close(struct kv_crypto_inbox *inbox)
{
    struct kv_crypto_pool *pool;

    if (!inbox) {
        return;
    }
    pool = inbox->pool;
    inbox->is_closing = true;
    pthread_mutex_lock(&pool->mutex);
    for (size_t i = 0; i < KV_CRYPTO_PRIORITIES; i++) {
        KV_DLIST_FOR_EACH_SAFE (job, &pool->queues[i], struct kv_crypto_job, link) {
            if (job->inbox == inbox) {
                dequeue(job);
                kv_dlist_append(&inbox->finished, &job->link);
            }
        }
    }
    while (inbox->n_running > 0) {
        pthread_cond_wait(&pool->has_finished, &pool->mutex);
    }
    pthread_mutex_unlock(&pool->mutex);
    deliver(inbox);
    kv_wakeup_close(&inbox->wakeup, on_closed);
}

void kv_crypto_submit(struct kv_crypto_inbox *inbox,
                      struct kv_crypto_job *job,
                      enum kv_crypto_priority priority)
{
    struct kv_crypto_pool *pool = inbox->pool;

    KV_ASSERT(!inbox->is_closing);
    job->inbox = inbox;
    job->has_run = false;
    pthread_mutex_lock(&pool->mutex);
    job->queue = &pool->queues[priority];
    kv_dlist_append(job->queue, &job->link);
    pthread_mutex_unlock(&pool->mutex);
    pthread_cond_signal(&pool->has_work);
}

bool kv_crypto_cancel(struct kv_crypto_job *job)
{
    struct kv_crypto_pool *pool = job->inbox->pool;
    bool was_queued;

    pthread_mutex_lock(&pool->mutex);
    was_queued = job->queue != NULL;
    if (was_queued) {
        dequeue(job);
    }
    pthread_mutex_unlock(&pool->mutex);
    return was_queued;
}
