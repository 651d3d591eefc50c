/* A function on a stack of its own, which can pause and go on later. It runs on the caller's
 * thread, so nothing is concurrent, and a run is as deterministic as the decisions to pause. */
#ifndef KV_COMMON_FIBER_H
#define KV_COMMON_FIBER_H

#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_fiber;

struct kv_fiber_ops {
    void (*run)(void *arg);
    /* Called on the fiber when its steps are used up. May pause it, and allow more steps. */
    void (*steps_used)(void *arg);
};

/* Borrows ops. KV_NO_MEMORY. */
int kv_fiber_open(const struct kv_fiber_ops *ops,
                  void *arg,
                  struct kv_fiber **ret_fiber) KV_MUST_CHECK;
/* Takes NULL. Of a paused fiber, the memory that only its stack knows is lost. */
void kv_fiber_close(struct kv_fiber *fiber);
/* Calls ops->run, or goes on where that paused. Returns at its end or its next pause. */
void kv_fiber_run(struct kv_fiber *fiber);
bool kv_fiber_is_paused(const struct kv_fiber *fiber);
/* On a fiber: returns from kv_fiber_run(). */
void kv_fiber_pause(void);
/* Notes that nobody wants the result of a paused fiber. It still has to run to its end. */
void kv_fiber_abandon(struct kv_fiber *fiber);
/* Returns whether this code runs on such a fiber: then a long loop may end early. */
bool kv_fiber_is_abandoned(void);

/* Gets the pages for a copy of more than KV_COPY_BYTES_MAX, with steps. Does nothing for a smaller
 * one, or outside of a fiber. */
void kv_fiber_prepare_copy(void *to, size_t size);

/* So many bytes that are copied count as a step. */
enum { KV_FIBER_STEP_BYTES = 1024 };

/* For the functions below. */
extern _Thread_local unsigned kv_fiber_steps;
void kv_fiber_steps_used(void);

/* Sets the steps until ops->steps_used; 0: never, as at the start and after a pause. Returns those
 * that were left. */
static inline unsigned kv_fiber_allow(unsigned steps)
{
    const unsigned left = kv_fiber_steps;

    kv_fiber_steps = steps;
    return left;
}

/* Marks a place in a long loop at which a pause is safe. Does nothing outside of a fiber. */
static inline void kv_fiber_step(void)
{
    if (kv_fiber_steps != 0 && --kv_fiber_steps == 0) {
        kv_fiber_steps_used();
    }
}

/* The same for work that is worth n steps, and one at least. */
static inline void kv_fiber_step_by(uint64_t n)
{
    if (n > 1 && kv_fiber_steps > 1) {
        kv_fiber_steps = n < kv_fiber_steps ? kv_fiber_steps - (unsigned)(n - 1) : 1;
    }
    kv_fiber_step();
}

#endif
