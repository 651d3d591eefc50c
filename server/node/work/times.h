/* Where the time of an op goes (docs/internals/activity.md).
 *
 * The core stamps an op with the clock as it has last read it, so a stamp costs one store. Only the
 * stamps of a slow op are turned into phases. A stamp that is missing extends the phase before it.
 *
 *   arrival -> sent       queue    waits to be proposed or forwarded, or to ask for a read index
 *   sent -> stored        disk     its entry is written to this node's log
 *   stored -> committed   quorum   a majority stores the entry, or confirms the read index
 *   committed -> began    queue    earlier entries or reads run
 *   work                  apply    runs; measured only if it is not small (work.h)
 *   the rest              reply
 *
 * An op that runs in pieces moves `began` forward, so the time between two pieces counts as queue.
 * A follower stamps a forwarded write by the phases that the leader sends with its reply. */
#ifndef KV_NODE_WORK_TIMES_H
#define KV_NODE_WORK_TIMES_H

#include "server/node/flow/reason.h"

#include <stdint.h>

/* A tick is about a microsecond. Ticks wrap after 73 minutes, and are used only in differences. */
enum { KV_TICK_SHIFT = 10 };

static inline uint32_t kv_ticks_of(uint64_t ns)
{
    return (uint32_t)(ns >> KV_TICK_SHIFT);
}

/* Why an op has waited in a queue. */
enum kv_queue_reason : uint8_t {
    KV_QUEUE_BUSY,    /* the core had other requests */
    KV_QUEUE_BACKLOG, /* earlier entries were being applied */
    KV_QUEUE_NO_LEADER,
    KV_QUEUE_UNREAD,   /* its client had not taken earlier answers */
    KV_QUEUE_PIPELINE, /* before its arrival: for earlier commands of its connection, ... */
    KV_QUEUE_SESSION,  /* ... or for the connection's session */
    KV_QUEUE_FLOW,     /* plus an enum kv_flow_reason */
    KV_QUEUE_REASONS = KV_QUEUE_FLOW + KV_FLOW_N_REASONS
};

/* Of an entry that this node has proposed. */
struct kv_entry_times {
    uint32_t stored, committed;
};

/* Ticks; 0: that has not happened. All zero when the op is submitted. */
struct kv_op_times {
    uint32_t sent;
    struct kv_entry_times entry;
    uint32_t began;
    uint32_t work;                    /* a duration */
    enum kv_queue_reason reason;      /* before `sent` */
    enum kv_queue_reason late_reason; /* after `committed`, with has_late_reason */
    bool has_late_reason : 1;         /* false: KV_QUEUE_BACKLOG */
    bool has_entry : 1;
    bool is_running; /* its work is being measured */
};

enum kv_phase {
    KV_PHASE_RATE_LIMIT, /* before the arrival */
    KV_PHASE_QUEUE,
    KV_PHASE_DISK,
    KV_PHASE_QUORUM,
    KV_PHASE_APPLY,
    KV_PHASE_REPLY,
    KV_PHASES
};

struct kv_phases {
    uint64_t ns[KV_PHASES];
    enum kv_queue_reason reason;
};

/* Divides the time from the op's arrival to now_ns into phases, which add up to it. Any thread. */
struct kv_phases
kv_op_phases(const struct kv_op_times *times, uint64_t arrived_ns, uint64_t now_ns);
/* Returns a static word, such as "backlog". Takes any number. */
const char *kv_queue_reason_name(unsigned reason);

/* Notes why the op waits after its commit. */
static inline void kv_op_times_wait(struct kv_op_times *times, enum kv_queue_reason reason)
{
    times->late_reason = reason;
    times->has_late_reason = true;
}

/* Notes that the op has run since then, in one of several pieces. */
void kv_op_times_add_work(struct kv_op_times *times, uint64_t since_ns, uint64_t now_ns);

#endif
