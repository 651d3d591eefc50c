/* Hot keys and prefixes, from a sample of the requests (docs/internals/activity.md).
 *
 * A thread takes one request in `interval`, at random distances, and counts it with that *weight*.
 * It takes each *heavy* request, with weight 1: one with many bytes or much work. The counts are in
 * a sketch (sketch.h), for the *window* of the last 5 to 10 s.
 *
 *   state    interval                  begins
 *   empty    1                         at the start, and after a window without requests
 *   sparse   32; 1 at a very low rate  with the first sample
 *   dense    1                         when an Activity finds too few samples; the window restarts
 *
 * In each state the interval grows with the rate, so a node takes at most 10,000 samples a second.
 */
#ifndef KV_NET_ACTIVITY_HOT_H
#define KV_NET_ACTIVITY_HOT_H

#include "common/arena.h"
#include "proto/kv.pb-c.h"

#include <stdatomic.h>

struct kv_hot_window;
struct kv_net_request;
struct kv_net_thread;
struct kv_server;

/* Zero at first. */
struct kv_hot {
    struct kv_hot_window *window; /* under the lock of struct kv_activity; NULL: empty */
    _Atomic uint32_t interval;    /* 0: as 1 */
};

/* Zero at first. */
struct kv_thread_hot {
    int32_t n_to_skip; /* before the next sample */
    uint32_t interval; /* by which that was drawn; 0: as 1 */
    uint64_t random;
};

/* Counts a request that has its final answer. */
void kv_hot_note(const struct kv_net_request *request, struct kv_thread_hot *hot);
void kv_hot_tick(struct kv_net_thread *thread);
void kv_hot_free(struct kv_hot *hot);

/* On the core: the view HOT_KEYS. A key may have two rows. KV_NO_MEMORY. */
int kv_hot_fill(struct kv_server *server,
                struct kv_arena *arena,
                Kv__ActivityResult *result) KV_MUST_CHECK;

#endif
