/* Writes that compete for an item (docs/internals/dynamodb.md#hot-items). Those of one node take
 * turns in a queue, and the nodes take turns by claims in the store. Both only avoid conflicts:
 * the compares of a write's own Txn make it correct. */
#ifndef KV_DYNAMO_TURNS_H
#define KV_DYNAMO_TURNS_H

#include "common/bytes.h"
#include "common/list.h"

#include <stdatomic.h>

struct kv_dynamo_service;
struct kv_dynamo_task;

enum { KV_DYNAMO_QUEUE_CHAINS = 1024, KV_DYNAMO_RECENT_ITEMS = 2048 };

/* What a node with several network threads provides. `thread` is that of a service's options. */
struct kv_dynamo_threads {
    void (*lock)(void *thread);
    void (*unlock)(void *thread);
    /* Makes the thread call kv_dynamo_turns_resume(). */
    void (*wake)(void *thread);
    /* Returns the number of the batch in which the calling thread's next command goes to the
     * core. */
    size_t (*open_batch)(void *thread);
    bool (*has_core_taken)(void *thread, size_t batch);
};

/* What the services of a node share. Its owner sets the first two members, and clears the rest. */
struct kv_dynamo_turns {
    uint64_t seed;                           /* differs between nodes */
    const struct kv_dynamo_threads *threads; /* NULL: there is one */
    struct kv_dlist queues[KV_DYNAMO_QUEUE_CHAINS];
    struct kv_dlist called; /* tasks whose turn has come, and which do not know that yet */
    atomic_bool has_called;
    struct kv_dynamo_recent {
        uint32_t tag, n_writes;
        uint64_t written_ns, contested_until_ns;
    } recent[KV_DYNAMO_RECENT_ITEMS];
};

/* The part of a task. */
struct kv_dynamo_turn {
    struct kv_dynamo_queue *queue; /* NULL: it is in none */
    struct kv_dlink link;          /* among the waiting tasks of that queue, or the called ones */
    uint64_t hash;                 /* of the item, with the node's seed */
    bool may_follow;

    /* When its turn has come. */
    bool has_waited;
    bool follows;              /* it has a prediction, and does not read the item */
    struct kv_slice predicted; /* the item's text; empty: absent */
    bool follows_writes; /* which have no answer yet, so a read would not see the prediction */
    bool is_in_round;    /* under a claim. Unless it follows, the task makes that claim */

    bool has_passed, writes;
};

/* What a node remembers of an item. */
struct kv_dynamo_heat {
    uint64_t hash;
    uint32_t n_writes; /* before this one, since the last long pause */
    bool has_rivals;   /* the item has a queue, or is contested */
};

enum kv_dynamo_outcome {
    KV_DYNAMO_DONE,
    KV_DYNAMO_DONE_AMONG_CLAIMS, /* it has changed the item, and has seen other claims */
    KV_DYNAMO_LOST,              /* a compare has failed */
    KV_DYNAMO_FAILED,
};

/* --- for commit.c --- */
/* Counts a write of an item. */
struct kv_dynamo_heat kv_dynamo_note_write(struct kv_dynamo_task *task, struct kv_slice key);
/* Waits in the queue of an item, and fills task->turn. */
void kv_dynamo_take_turn(struct kv_dynamo_task *task, uint64_t hash, bool may_follow);
/* Gives the turn to the next task, just before this one submits its Txn. text: what the item will
 * be. Returns whether a round ends with this task. */
bool kv_dynamo_pass_turn(struct kv_dynamo_task *task, struct kv_slice text, bool writes);
/* Leaves the queue, if the task is in one. */
void kv_dynamo_end_turn(struct kv_dynamo_task *task, enum kv_dynamo_outcome outcome);

/* --- for a node with several threads, while has_called --- */
/* On the core, after it has taken batches. thread: any. */
void kv_dynamo_turns_wake(struct kv_dynamo_turns *turns, void *thread);
/* On the thread of the service. */
void kv_dynamo_turns_resume(struct kv_dynamo_service *service);

#endif
