/* The CPU time that the core's thread takes between two polls, with all that it does for sockets.
 * Unlike wall time it leaves out what other processes take. */
#ifndef KV_SERVER_TURN_CPU_H
#define KV_SERVER_TURN_CPU_H

#include <stdint.h>

/* Zero at first. */
struct kv_turn_cpu {
    uint64_t looked_ns, used_ns; /* both clocks at the last look */
    uint64_t longest_ns;
    uint64_t n_long; /* above KV_LONG_TURN_CPU_NS */
};

/* Notes the end of a turn. Turns of up to 2 ms before it can count with it. */
void kv_turn_cpu_note(struct kv_turn_cpu *cpu, uint64_t now_ns);
/* Returns the CPU time of the calling thread. It fits kv_clock_ops.cpu_ns. */
uint64_t kv_thread_cpu_ns(void *unused);

#endif
