#define _GNU_SOURCE /* pthread_setname_np, sched_getcpu */
#include "raft/io/worker.h"

#include "common/assert.h"
#include "common/memory/blocks.h"
#include "raft/io/wakeup.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <uv.h>

struct job_list {
    struct kv_job *first;
    struct kv_job *last;
};

struct kv_worker_thread {
    pthread_t threads[KV_WAL_WRITES_MAX];
    unsigned n_threads;
    bool is_urgent;
    bool follows;  /* the processor of the loop */
    int processor; /* to which it is bound for that; -1: none */
    pthread_mutex_t lock;
    sem_t wake; /* a post for each job, and to stop each thread; a condition costs a further system
                   call */
    struct job_list queued; /* under lock */
    struct job_list done;   /* under lock */
    struct kv_wakeup wakeup;
};

static void push(struct job_list *list, struct kv_job *job)
{
    job->next = NULL;
    if (list->last) {
        list->last->next = job;
    } else {
        list->first = job;
    }
    list->last = job;
}

static struct kv_job *pop(struct job_list *list)
{
    struct kv_job *job = list->first;

    if (job) {
        list->first = job->next;
        if (!list->first) {
            list->last = NULL;
        }
    }
    return job;
}

/* The first version of Linux's struct sched_attr, which glibc 2.36 lacks. */
struct schedule {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns, deadline_ns, period_ns;
};

static void shorten_slice(void)
{
    enum { SHORTEST_SLICE_NS = 100000 };
    struct schedule schedule = {0};

    if (syscall(SYS_sched_getattr, 0, &schedule, sizeof schedule, 0) == 0 &&
        schedule.policy == SCHED_OTHER) {
        schedule.runtime_ns = SHORTEST_SLICE_NS;
        (void)syscall(SYS_sched_setattr, 0, &schedule, 0);
    }
}

static void *run(void *arg)
{
    struct kv_worker_thread *worker = arg;
    struct kv_job *job;

    kv_blocks_add_thread();
    if (worker->is_urgent) {
        shorten_slice();
    }
    for (;;) {
        while (sem_wait(&worker->wake) != 0) {
            KV_ASSERT(errno == EINTR);
        }
        pthread_mutex_lock(&worker->lock);
        job = pop(&worker->queued);
        pthread_mutex_unlock(&worker->lock);
        if (!job) {
            return NULL;
        }
        job->run(job);
        pthread_mutex_lock(&worker->lock);
        push(&worker->done, job);
        pthread_mutex_unlock(&worker->lock);
        /* Whoever is woken may run at once, and would wait for the lock. */
        kv_wakeup_send(&worker->wakeup);
    }
}

static void on_wakeup(void *arg)
{
    struct kv_worker_thread *worker = arg;
    struct kv_job *job;

    pthread_mutex_lock(&worker->lock);
    job = worker->done.first;
    worker->done = (struct job_list){0};
    pthread_mutex_unlock(&worker->lock);
    while (job) {
        struct kv_job *next = job->next;

        job->done(job);
        job = next;
    }
}

/* A refusal changes only the speed. */
static void bind_to(struct kv_worker_thread *worker, int processor)
{
    cpu_set_t allowed;

    if (processor == worker->processor) {
        return;
    }
    worker->processor = processor;
    CPU_ZERO(&allowed);
    if (processor >= 0) {
        CPU_SET((size_t)processor, &allowed);
    } else {
        (void)sched_getaffinity(0, sizeof allowed, &allowed);
    }
    (void)pthread_setaffinity_np(worker->threads[0], sizeof allowed, &allowed);
}

void kv_worker_follow(struct kv_worker_thread *worker, bool follows)
{
    worker->follows = follows;
}

static void submit(void *arg, struct kv_job *job)
{
    struct kv_worker_thread *worker = arg;

    bind_to(worker, worker->follows ? sched_getcpu() : -1);
    pthread_mutex_lock(&worker->lock);
    push(&worker->queued, job);
    pthread_mutex_unlock(&worker->lock);
    sem_post(&worker->wake);
}

static const struct kv_worker_ops ops = {submit};

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static int start(uv_loop_t *loop,
                 const char *name,
                 unsigned n_threads,
                 bool is_urgent,
                 struct kv_worker_thread **ret_worker)
{
    struct kv_worker_thread *worker = calloc(1, sizeof *worker);

    if (!worker) {
        return KV_NO_MEMORY;
    }
    if (kv_wakeup_init(&worker->wakeup, loop, on_wakeup, worker) != 0) {
        free(worker);
        return KV_NO_MEMORY;
    }
    pthread_mutex_init(&worker->lock, NULL);
    sem_init(&worker->wake, 0, 0);
    worker->is_urgent = is_urgent;
    worker->processor = -1;
    KV_ASSERT(n_threads > 0 && n_threads <= KV_WAL_WRITES_MAX);
    for (; worker->n_threads < n_threads; worker->n_threads++) {
        pthread_t *thread = &worker->threads[worker->n_threads];

        if (pthread_create(thread, NULL, run, worker) != 0) {
            kv_worker_stop(worker);
            return KV_NO_MEMORY;
        }
        /* For ps and gdb only; a long name is refused, which does no harm. */
        (void)pthread_setname_np(*thread, name);
    }
    *ret_worker = worker;
    return 0;
}

int kv_worker_start(struct uv_loop_s *loop, const char *name, struct kv_worker_thread **ret_worker)
{
    return start(loop, name, 1, false, ret_worker);
}

int kv_worker_start_urgent(struct uv_loop_s *loop,
                           const char *name,
                           unsigned n_threads,
                           struct kv_worker_thread **ret_worker)
{
    return start(loop, name, n_threads, true, ret_worker);
}

struct kv_worker kv_worker_of(struct kv_worker_thread *worker)
{
    return (struct kv_worker){&ops, worker};
}

void kv_worker_stop(struct kv_worker_thread *worker)
{
    if (!worker) {
        return;
    }
    for (unsigned i = 0; i < worker->n_threads; i++) {
        sem_post(&worker->wake);
    }
    for (unsigned i = 0; i < worker->n_threads; i++) {
        KV_ASSERT(pthread_join(worker->threads[i], NULL) == 0);
    }
    pthread_mutex_destroy(&worker->lock);
    sem_destroy(&worker->wake);
    kv_wakeup_close(&worker->wakeup, on_closed);
}

static void *run_task(void *arg)
{
    const struct kv_task *task = arg;

    task->run(task->arg);
    return NULL;
}

void kv_worker_run_both(struct kv_task beside, struct kv_task here)
{
    pthread_t thread;
    const bool has_thread = pthread_create(&thread, NULL, run_task, &beside) == 0;

    if (!has_thread) {
        beside.run(beside.arg);
    }
    here.run(here.arg);
    KV_ASSERT(!has_thread || pthread_join(thread, NULL) == 0);
}
