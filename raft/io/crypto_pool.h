/* Threads for cryptography that takes long, such as handshakes. Any loop submits jobs through an
 * inbox of its own, and gets them back there. The submitters bound the queue: a connection has one
 * job at a time. */
#ifndef KV_RAFT_IO_CRYPTO_POOL_H
#define KV_RAFT_IO_CRYPTO_POOL_H

#include "common/list.h"
#include "common/status.h"

#include <stdbool.h>

struct kv_crypto_pool;
struct kv_crypto_inbox;
struct uv_loop_s;

/* Jobs of one priority start in the order of their submission. */
enum kv_crypto_priority { KV_CRYPTO_PEER, KV_CRYPTO_CLIENT, KV_CRYPTO_PRIORITIES };

/* Embedded by the submitter. From kv_crypto_submit until `done` it stays at its place, and the
 * submitter leaves alone what `run` uses. */
struct kv_crypto_job {
    void (*run)(struct kv_crypto_job *job);  /* on a thread of the pool */
    void (*done)(struct kv_crypto_job *job); /* on the loop; may free or submit the job */
    void *arg;
    bool has_run; /* for `done`; false: the inbox was closed first */
    /* The pool's. */
    struct kv_crypto_inbox *inbox;
    struct kv_dlink link;
    struct kv_dlist *queue; /* in which it waits; NULL: it has started */
};

/* name: of the threads, at most 15 characters. n_threads: 1 to KV_CRYPTO_THREADS_MAX.
 * KV_NO_MEMORY: no thread could be started. */
int kv_crypto_pool_open(const char *name,
                        unsigned n_threads,
                        struct kv_crypto_pool **ret_pool) KV_MUST_CHECK;
/* Joins the threads. All inboxes are closed before. Takes NULL. */
void kv_crypto_pool_close(struct kv_crypto_pool *pool);

/* The other functions run on the thread of the inbox's loop. KV_NO_MEMORY, KV_IO. */
int kv_crypto_inbox_open(struct kv_crypto_pool *pool,
                         struct uv_loop_s *loop,
                         struct kv_crypto_inbox **ret_inbox) KV_MUST_CHECK;
/* Waits for the jobs that are running, and calls `done` of all jobs, which must not submit again.
 * Not from within a `done`. The loop must run once more to free the inbox. Takes NULL. */
void kv_crypto_inbox_close(struct kv_crypto_inbox *inbox);

void kv_crypto_submit(struct kv_crypto_inbox *inbox,
                      struct kv_crypto_job *job,
                      enum kv_crypto_priority priority);
/* Takes back a submitted job that has not started; its `done` is then not called. False: the job
 * has started, and `done` follows. */
bool kv_crypto_cancel(struct kv_crypto_job *job);

#endif
