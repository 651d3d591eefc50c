/* Pops that wait for an element: who waits for which keys, first come, first served. Part of the
 * state: changed by committed entries only, times are cluster times. A waiter is a sequence of a
 * session that has no answer yet; it ends when it is served, at its deadline, when it is cancelled,
 * and with its session. While its client is away it is parked: then it gets nothing, and ends soon.
 *
 * This is the table; what the commands do with it is commands/types/wait.c. Core thread. Memory
 * that cannot be had aborts the process (machine.h). */
#ifndef KV_MACHINE_WAITERS_H
#define KV_MACHINE_WAITERS_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/status.h"
#include "proto/commands.h"
#include "server/machine/coordination/sessions.h"
#include "server/machine/store/heap.h"

struct kv_waiters_queue;

#define KV_WAITER_TRIES (1u << 15)

/* The place of a waiter in the queue of one of its keys. */
struct kv_waiter_turn {
    struct kv_heap_item item; /* by the waiter's number; in the heap unless it is parked */
    struct kv_waiter *waiter;
    struct kv_waiters_queue *queue;
};

struct kv_waiter {
    struct kv_heap_item due; /* its number ascends in the order of registration, never used again */
    int64_t until_ms;        /* its own deadline; `due` may be earlier while it is parked */
    int64_t parked_until_ms; /* 0: it is not */
    uint32_t tries;          /* of its client behind the first, modulo KV_WAITER_TRIES */
    uint64_t session_id;
    uint64_t sequence;
    uint64_t command_hash;
    struct kv_slice request; /* packed: what is run when its turn comes. Empty: it takes one
                                element of the list that is its only key ... */
    bool last_end;           /* ... the last, not the first */
    void *tag; /* not of the state: whoever is to be told on this node; NULL: nobody */
    uint64_t hash;
    struct kv_waiter *newer; /* of all, by ascending number */
    struct kv_waiter *older;
    struct kv_waiter *same_slot;
    struct kv_waiter **same_slot_link; /* what points to it there */
    size_t n_turns;
    struct kv_waiter_turn turns[]; /* one for each key */
};

/* What the waiters of a stream wait for: an entry that is new to a group, or one after an id. All
 * zero for other types. */
struct kv_waiters_place {
    bool is_of_group;
    struct kv_slice group;
    uint64_t after_ms;
    uint64_t after_sequence;
};

/* Those of one key, type and place. It is there as long as somebody waits. */
struct kv_waiters_queue {
    struct kv_heap_item ready; /* while is_ready; its number is the first waiter's */
    bool is_ready; /* its key has become what they wait for, and was not looked at yet */
    Kv__Type type; /* a list, sorted set or stream */
    struct kv_waiters_place place;
    struct kv_heap waiting; /* those that are not parked: who waits longest, first */
    size_t n;               /* all */
    struct kv_waiters_queue *same_slot;
    size_t key_size;
    uint8_t key[]; /* followed by the group of the place */
};

struct kv_waiters {
    uint64_t last_number; /* given; 0: nobody ever waited */
    size_t n;
    uint64_t bytes; /* counted */
    uint64_t hash;  /* sum over the waiters */
    struct kv_waiter *oldest;
    struct kv_waiter *newest;
    struct kv_waiter **sessions;      /* slots by session */
    struct kv_waiters_queue **queues; /* slots by key */
    struct kv_heap heap;              /* of all, by (deadline, number) */
    struct kv_heap ready;             /* queues that are ready: who waits longest, first */
};

void kv_waiters_init(struct kv_waiters *waiters);
void kv_waiters_deinit(struct kv_waiters *waiters);

/* NULL: the sequence does not wait. */
struct kv_waiter *
kv_waiters_find(const struct kv_waiters *waiters, uint64_t session_id, uint64_t sequence);
/* A waiter of the session, whichever; NULL: none. */
struct kv_waiter *kv_waiters_of_session(const struct kv_waiters *waiters, uint64_t session_id);
static inline bool kv_waiters_is_full(const struct kv_waiters *waiters)
{
    return waiters->n == KV_WAITERS_MAX || waiters->bytes >= KV_WAITERS_BYTES_MAX;
}
/* Copies deadlines, tries and what is asked for of `like`; its number is above all former ones. The
 * table is not full, the sequence does not wait yet. */
struct kv_waiter *kv_waiters_add(struct kv_waiters *waiters,
                                 const struct kv_waiter *like,
                                 uint64_t number,
                                 const struct kv_command_wait *wait);
void kv_waiters_remove(struct kv_waiters *waiters, struct kv_waiter *waiter);
/* It gets nothing from now on, and ends at this time, if not before. */
void kv_waiters_park(struct kv_waiters *waiters, struct kv_waiter *waiter, int64_t until_ms);
/* Its client has asked again: it waits in its former place, until its own deadline. */
void kv_waiters_resume(struct kv_waiters *waiters, struct kv_waiter *waiter);
/* What there is besides keys, numbers and deadline, for hash and snapshot: which end, then the
 * tries, then until when it is parked; the highest bit says that it has a request. */
#define KV_WAITER_HAS_REQUEST (UINT64_C(1) << 63)
static inline uint64_t kv_waiter_word(const struct kv_waiter *waiter)
{
    return waiter->last_end | (uint64_t)waiter->tries << 1 |
           (uint64_t)waiter->parked_until_ms << 16 |
           (waiter->request.size > 0 ? KV_WAITER_HAS_REQUEST : 0);
}
static inline struct kv_slice kv_waiters_queue_key(const struct kv_waiters_queue *queue)
{
    return kv_slice_of(queue->key, queue->key_size);
}
/* What tells its keys: the packed request, or the only key. */
static inline struct kv_slice kv_waiter_wish(const struct kv_waiter *waiter)
{
    return waiter->request.size > 0 ? waiter->request
                                    : kv_waiters_queue_key(waiter->turns[0].queue);
}

/* The key has become this type, or its stream has changed: those that wait for it are looked at
 * when the command is done. */
void kv_waiters_note(struct kv_waiters *waiters, struct kv_slice key, Kv__Type type);
/* The same for a new entry of a stream. Readers that wait for a later id are left out. */
void kv_waiters_note_entry(struct kv_waiters *waiters,
                           struct kv_slice key,
                           uint64_t ms,
                           uint64_t sequence);
/* The same for one queue. */
void kv_waiters_note_queue(struct kv_waiters *waiters, struct kv_waiters_queue *queue);
/* Is a list or sorted set noted, with somebody who waits for it? */
bool kv_waiters_is_noted(const struct kv_waiters *waiters, struct kv_slice key, Kv__Type type);
/* Of the keys that are noted that of who waits longest; NULL: none is. */
struct kv_waiters_queue *kv_waiters_ready(const struct kv_waiters *waiters);
/* Who waits longest for the key, and is not parked; NULL: nobody. */
struct kv_waiter *kv_waiters_first(const struct kv_waiters_queue *queue);
/* The key has nothing for those that wait for it. */
void kv_waiters_unready(struct kv_waiters *waiters, struct kv_waiters_queue *queue);
/* No key is noted any more. */
void kv_waiters_forget_ready(struct kv_waiters *waiters);

/* The one that ends next by its deadline; NULL: nobody waits. */
struct kv_waiter *kv_waiters_next_due(const struct kv_waiters *waiters);

/* The table's part of the state hash. */
uint64_t kv_waiters_hash(const struct kv_waiters *waiters);
/* Asserts M15 of the table. */
void kv_waiters_check_invariants(const struct kv_waiters *waiters);

/* --- waiters_snapshot.c --- */
/* The waiters as of one moment, for a snapshot: bodies of its items (snapshot/format.h). */
struct kv_waiters_copy {
    uint64_t last_number;
    uint64_t n;
    struct kv_buf bodies; /* of each: u32 size, body */
};
/* KV_NO_MEMORY. */
int kv_waiters_copy(const struct kv_waiters *waiters,
                    struct kv_waiters_copy *ret_copy) KV_MUST_CHECK;
void kv_waiters_copy_deinit(struct kv_waiters_copy *copy);
/* Adds what a body says, believing nothing. The sessions are there. KV_CORRUPT with a text. */
int kv_waiters_restore(struct kv_waiters *waiters,
                       const struct kv_sessions *sessions,
                       struct kv_slice body,
                       int64_t now_ms,
                       struct kv_error *ret_error) KV_MUST_CHECK;

#endif
