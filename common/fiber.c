/* MAP_ANONYMOUS, MAP_STACK */
#define _DEFAULT_SOURCE
/* The fortified _longjmp() refuses another stack. */
#undef _FORTIFY_SOURCE
#include "common/fiber.h"

#include "common/assert.h"
#include "common/bytes.h"
#include "common/limits.h"
#include "common/sanitizers.h"

#include <setjmp.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

#if KV_ASAN
#include <sanitizer/asan_interface.h>
#elif KV_TSAN
#include <sanitizer/tsan_interface.h>
#endif

/* Below the stack: an overflow ends the process. Larger than any frame. */
#define GUARD_BYTES KV_MIB

/* swapcontext() makes a system call for the signal mask. Only the sanitizers need it. */
enum { JUMPS = !KV_ASAN && !KV_TSAN };

/* The fiber, or its caller. */
struct side {
    ucontext_t context;
    jmp_buf registers;
    const void *stack;
    size_t stack_bytes;
    void *sanitizer; /* its state of this side */
};

struct kv_fiber {
    struct side own, caller;
    const struct kv_fiber_ops *ops;
    void *arg;
    char *memory;
    bool is_paused;
    bool is_abandoned;
};

_Thread_local unsigned kv_fiber_steps;
static _Thread_local struct kv_fiber *running;

static void arrive(struct side *here, struct side *from)
{
#if KV_ASAN
    __sanitizer_finish_switch_fiber(here->sanitizer, &from->stack, &from->stack_bytes);
#else
    (void)here;
    (void)from;
#endif
}

static void go(struct side *from, struct side *to)
{
#if KV_ASAN
    __sanitizer_start_switch_fiber(&from->sanitizer, to->stack, to->stack_bytes);
#elif KV_TSAN
    from->sanitizer = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to->sanitizer, 0);
#endif
    if (!JUMPS) {
        KV_ASSERT(swapcontext(&from->context, &to->context) == 0);
    } else if (_setjmp(from->registers) == 0) {
        _longjmp(to->registers, 1);
    }
    arrive(from, to);
}

static void run_for_ever(void)
{
    struct kv_fiber *fiber = running;

    if (JUMPS) {
        if (_setjmp(fiber->own.registers) == 0) {
            _longjmp(fiber->caller.registers, 1); /* to make_context() */
        }
    }
    arrive(&fiber->own, &fiber->caller);
    for (;;) {
        fiber->ops->run(fiber->arg);
        go(&fiber->own, &fiber->caller);
    }
}

static void make_context(struct kv_fiber *fiber)
{
    struct side *own = &fiber->own;
    struct kv_fiber *outer = running;

    KV_ASSERT(getcontext(&own->context) == 0);
    own->stack = own->context.uc_stack.ss_sp = fiber->memory + GUARD_BYTES;
    own->stack_bytes = own->context.uc_stack.ss_size = KV_FIBER_STACK_BYTES;
    makecontext(&own->context, run_for_ever, 0);
#if KV_TSAN
    own->sanitizer = __tsan_create_fiber(0);
#endif
    if (JUMPS) {
        running = fiber;
        if (_setjmp(fiber->caller.registers) == 0) {
            KV_ASSERT(setcontext(&own->context) == 0);
        }
        running = outer;
    }
}

int kv_fiber_open(const struct kv_fiber_ops *ops, void *arg, struct kv_fiber **ret_fiber)
{
    const size_t size = GUARD_BYTES + KV_FIBER_STACK_BYTES;
    struct kv_fiber *fiber = calloc(1, sizeof *fiber);
    char *memory = fiber
                       ? mmap(NULL, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0)
                       : MAP_FAILED;

    if (memory == MAP_FAILED) {
        free(fiber);
        return KV_NO_MEMORY;
    }
    if (mprotect(memory + GUARD_BYTES, KV_FIBER_STACK_BYTES, PROT_READ | PROT_WRITE) != 0) {
        (void)munmap(memory, size);
        free(fiber);
        return KV_NO_MEMORY;
    }
    fiber->ops = ops;
    fiber->arg = arg;
    fiber->memory = memory;
    make_context(fiber);
    *ret_fiber = fiber;
    return 0;
}

void kv_fiber_close(struct kv_fiber *fiber)
{
    if (!fiber) {
        return;
    }
    KV_ASSERT(fiber != running);
#if KV_ASAN
    __asan_unpoison_memory_region(fiber->memory + GUARD_BYTES, KV_FIBER_STACK_BYTES);
#elif KV_TSAN
    __tsan_destroy_fiber(fiber->own.sanitizer);
#endif
    (void)munmap(fiber->memory, GUARD_BYTES + KV_FIBER_STACK_BYTES);
    free(fiber);
}

void kv_fiber_run(struct kv_fiber *fiber)
{
    KV_ASSERT(!running);
    running = fiber;
    fiber->is_paused = false;
    go(&fiber->caller, &fiber->own);
    running = NULL;
    kv_fiber_steps = 0;
}

bool kv_fiber_is_paused(const struct kv_fiber *fiber)
{
    return fiber->is_paused;
}

void kv_fiber_pause(void)
{
    running->is_paused = true;
    go(&running->own, &running->caller);
}

void kv_fiber_abandon(struct kv_fiber *fiber)
{
    fiber->is_abandoned = true;
}

bool kv_fiber_is_abandoned(void)
{
    return running && running->is_abandoned;
}

void kv_fiber_prepare_copy(void *to, size_t size)
{
    const size_t piece = (size_t)KV_APPLY_STEPS * KV_FIBER_STEP_BYTES;

    for (size_t at = 0; size > KV_COPY_BYTES_MAX && kv_fiber_steps != 0 && at + piece <= size;
         at += piece) {
        kv_pages_touch((char *)to + at, piece);
        kv_fiber_step_by(KV_APPLY_STEPS);
    }
}

void kv_fiber_steps_used(void)
{
    running->ops->steps_used(running->arg);
}
