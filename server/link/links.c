#define _GNU_SOURCE /* pthread_setname_np */
#include "server/link/links.h"

#include "server/link/caller.h"

#include <pthread.h>
#include <stdlib.h>

/* Calls on their way to one loop. KV_LINK_CALLS_MAX bounds them. */
struct mailbox {
    uv_async_t wake;
    struct kv_dlist calls;
};

struct kv_link_thread {
    struct kv_node *node;
    pthread_t id;
    uv_loop_t loop;
    struct kv_link_caller caller;
    pthread_mutex_t lock; /* of both lists */
    struct mailbox to_thread, to_core;
    atomic_bool stops;
};

static void post(struct mailbox *box, struct kv_link_call *call)
{
    struct kv_link_thread *thread = box->wake.data;

    pthread_mutex_lock(&thread->lock);
    kv_dlist_append(&box->calls, &call->link);
    pthread_mutex_unlock(&thread->lock);
    uv_async_send(&box->wake);
}

/* NULL: it is empty. */
static struct kv_link_call *take(struct mailbox *box)
{
    struct kv_link_thread *thread = box->wake.data;
    struct kv_link_call *call;

    pthread_mutex_lock(&thread->lock);
    call = KV_DLIST_FIRST(&box->calls, struct kv_link_call, link);
    if (call) {
        kv_dlist_remove(&box->calls, &call->link);
    }
    pthread_mutex_unlock(&thread->lock);
    return call;
}

/* ---------------------------------------------------------------- on the thread */

static void on_answered(struct kv_link_caller *caller, struct kv_link_call *call)
{
    post(&KV_CONTAINER_OF(caller, struct kv_link_thread, caller)->to_core, call);
}

static void on_calls(uv_async_t *wake)
{
    struct kv_link_thread *thread = wake->data;
    const bool stops = thread->stops; /* then no call follows these */
    struct kv_link_call *call;

    while ((call = take(&thread->to_thread))) {
        kv_link_caller_send(&thread->caller, call);
    }
    if (stops) {
        kv_link_caller_deinit(&thread->caller);
        uv_unref((uv_handle_t *)wake);
    }
}

static void *run(void *arg)
{
    struct kv_link_thread *thread = arg;

    kv_link_caller_init(&thread->caller, &thread->loop);
    uv_run(&thread->loop, UV_RUN_DEFAULT);
    return NULL;
}

/* ---------------------------------------------------------------- on the core */

static void on_answers(uv_async_t *wake)
{
    struct kv_link_thread *thread = wake->data;
    struct kv_link_call *call;

    while ((call = take(&thread->to_core))) {
        kv_node_link_return(thread->node, call);
    }
}

static void on_closed(uv_handle_t *wake)
{
    free(wake->data);
}

/* The thread does not run. */
static void free_thread(struct kv_link_thread *thread)
{
    uv_close((uv_handle_t *)&thread->to_thread.wake, NULL);
    uv_run(&thread->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&thread->loop);
    pthread_mutex_destroy(&thread->lock);
    uv_close((uv_handle_t *)&thread->to_core.wake, on_closed);
}

/* NULL: no memory, descriptor or thread is left. */
static struct kv_link_thread *start(const struct kv_links *links)
{
    struct kv_link_thread *thread = calloc(1, sizeof *thread);

    if (!thread || uv_loop_init(&thread->loop) != 0) {
        free(thread);
        return NULL;
    }
    thread->node = links->node;
    thread->caller.config = links->config;
    thread->caller.own_address = links->client_address;
    thread->caller.answered = on_answered;
    pthread_mutex_init(&thread->lock, NULL);
    /* These share the descriptor that each loop has already. */
    uv_async_init(&thread->loop, &thread->to_thread.wake, on_calls);
    uv_async_init(links->loop, &thread->to_core.wake, on_answers);
    thread->to_thread.wake.data = thread->to_core.wake.data = thread;
    if (pthread_create(&thread->id, NULL, run, thread) != 0) {
        free_thread(thread);
        return NULL;
    }
    (void)pthread_setname_np(thread->id, "link");
    return thread;
}

int kv_links_call(struct kv_links *links, struct kv_link_call *call)
{
    if (!links->node) {
        return KV_CLOSED;
    }
    links->thread = links->thread ? links->thread : start(links);
    if (!links->thread) {
        return KV_IO;
    }
    post(&links->thread->to_thread, call);
    return 0;
}

void kv_links_close(struct kv_links *links)
{
    struct kv_link_thread *thread = links->thread;

    if (thread) {
        thread->stops = true;
        uv_async_send(&thread->to_thread.wake);
        pthread_join(thread->id, NULL);
        on_answers(&thread->to_core.wake);
        free_thread(thread);
    }
    *links = (struct kv_links){0};
}
