/* struct kv_worker over a thread: jobs run there one after the other, done() is called on the libuv
 * loop. */
#ifndef KV_RAFT_IO_WORKER_H
#define KV_RAFT_IO_WORKER_H

#include "raft/io/env.h"

struct kv_worker_thread;
struct uv_loop_s;

/* name: of the thread, at most 15 characters. KV_NO_MEMORY: no thread or handle could be had. */
int kv_worker_start(struct uv_loop_s *loop,
                    const char *name,
                    struct kv_worker_thread **ret_worker) KV_MUST_CHECK;
/* The same for the log, with up to KV_WAL_WRITES_MAX threads that each run a job at a time. They
 * ask for a short time slice. From Linux 6.12 on, they then get a busy processor sooner, but no
 * more of its time. That needs no privilege. */
int kv_worker_start_urgent(struct uv_loop_s *loop,
                           const char *name,
                           unsigned n_threads,
                           struct kv_worker_thread **ret_worker) KV_MUST_CHECK;
/* Sets whether a worker of one thread runs each later job on the processor that submits it. */
void kv_worker_follow(struct kv_worker_thread *worker, bool follows);
struct kv_worker kv_worker_of(struct kv_worker_thread *worker);
/* Runs what is queued to its end, joins the thread and closes its handle; done() of jobs not yet
 * reported is not called. The loop must run once more to free the handle. Takes NULL. */
void kv_worker_stop(struct kv_worker_thread *worker);

/* kv_env.run_both over a thread of its own. Without a thread the caller runs both. */
void kv_worker_run_both(struct kv_task beside, struct kv_task here);

#endif
