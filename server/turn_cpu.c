#include "server/turn_cpu.h"

#include "common/limits.h"

#include <time.h>

/* This clock costs a system call. */
enum { LOOK_INTERVAL_NS = 2000000 };

uint64_t kv_thread_cpu_ns(void *unused)
{
    struct timespec time = {0};

    (void)unused;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

void kv_turn_cpu_note(struct kv_turn_cpu *cpu, uint64_t now_ns)
{
    uint64_t used_ns, turn_ns;

    if (now_ns - cpu->looked_ns < LOOK_INTERVAL_NS) {
        return;
    }
    used_ns = kv_thread_cpu_ns(NULL);
    turn_ns = cpu->looked_ns > 0 ? used_ns - cpu->used_ns : 0;
    cpu->longest_ns = turn_ns > cpu->longest_ns ? turn_ns : cpu->longest_ns;
    cpu->n_long += turn_ns > KV_LONG_TURN_CPU_NS;
    cpu->looked_ns = now_ns;
    cpu->used_ns = used_ns;
}
