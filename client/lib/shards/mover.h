/* The mover takes one move of slots to its end (docs/internals/shards/moves.md). It reads the
 * states of both shards and sends the next step, so it may die at any time, and several may run at
 * once.
 *
 * It does no I/O. After opening, after each answer, and at kv_mover_wake_ns(), the driver sends
 * what kv_mover_next() gives until there is nothing. Each request gets one answer, if only an
 * error. */
#ifndef KV_CLIENT_MOVER_H
#define KV_CLIENT_MOVER_H

#include "proto/shards/slot.h"

/* Borrowed until the next call. The request needs no session. */
struct kv_shard_ask {
    uint64_t id;
    uint32_t shard;
    const Kv__Request *request;
};

/* Borrowed for the call. */
struct kv_shard_answer {
    uint64_t id;
    int status;
    const char *message;    /* of a status other than 0 */
    const Kv__Reply *reply; /* may be NULL, unless the status is 0 */
};

/* Returns the number of the shard that has sent the state. 0: it is none, or a part is missing. */
uint32_t kv_shard_number(const Kv__ShardState *state);

struct kv_mover_options {
    uint32_t source, target;
    const struct kv_slot_set *slots; /* NULL: continues the move that is open between the two */
    bool cancels;                    /* refuses that move instead, unless it is too late */
    uint64_t patience_ms;            /* it gives up after so long without a step; 0: a minute */
};

struct kv_mover_progress {
    bool is_over;
    /* Then: MOVE_OPEN if no move was found or begun, or if it is left for the next mover. */
    Kv__MoveOutcome outcome;
    /* Then: status 0 if it did what was asked. After KV_COMPACTED, KV_NO_SPACE and KV_INVALID with
     * MOVE_REFUSED, fewer slots may succeed. KV_BUSY: one of the shards is in another move. */
    struct kv_error error;
    uint64_t keys;         /* of the slots, at the source */
    uint64_t records;      /* written to the target */
    uint64_t pause_ns;     /* from sending the fence to the answer of the takeover */
    uint64_t lag, max_lag; /* as in MovePiece */
    uint64_t write_rate;   /* as in MovePace */
    bool has_slowed;       /* it has set one */
};

struct kv_mover;

/* Copies the options. KV_NO_MEMORY. */
int kv_mover_open(const struct kv_mover_options *options,
                  uint64_t now_ns,
                  struct kv_mover **ret_mover) KV_MUST_CHECK;
/* At any time. Takes NULL. */
void kv_mover_close(struct kv_mover *mover);
bool kv_mover_next(struct kv_mover *mover, uint64_t now_ns, struct kv_shard_ask *ret_ask);
void kv_mover_on_answer(struct kv_mover *mover,
                        uint64_t now_ns,
                        const struct kv_shard_answer *answer);
/* UINT64_MAX: it waits for answers only. */
uint64_t kv_mover_wake_ns(const struct kv_mover *mover);
const struct kv_mover_progress *kv_mover_progress(const struct kv_mover *mover);

#endif
