/* The queues of a node. Two items with one hash share a queue, which costs only wrong predictions.
 * The static functions need the lock, unless they take it. */
#include "server/api/dynamodb/operations/turns.h"

#include "common/budget.h"
#include "server/api/dynamodb/operations/task.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum {
    RECENT_NS = 500000000,
    CONTESTED_NS = 500000000,
    PREDICTED_BYTES_MAX = 32 * 1024, /* the log holds a prediction, beside the new item */
    WINDOW_FIRST = 64,
    WINDOW_MAX = 256,
};

struct kv_dynamo_queue {
    struct kv_dlink link;
    uint64_t hash;
    struct kv_dlist waiting;
    struct kv_dynamo_task *holder; /* of the turn */
    size_t n_sent, n_writing;      /* tasks that have passed it, and have no answer yet */
    size_t window;                 /* the limit of n_sent; wrong predictions lower it */
    bool has_prediction, has_round;
    uint8_t *prediction; /* the holder uses it without the lock */
    size_t prediction_bytes;
    /* The thread and batch of the last Txn, which the next one must not overtake. */
    const struct kv_dynamo_service *sender;
    size_t batch;
};

static struct kv_dynamo_turns *lock(const struct kv_dynamo_service *service)
{
    struct kv_dynamo_turns *turns = service->options.turns;

    if (turns->threads) {
        turns->threads->lock(service->options.thread);
    }
    return turns;
}

static void unlock(const struct kv_dynamo_service *service)
{
    struct kv_dynamo_turns *turns = service->options.turns;

    if (turns->threads) {
        turns->has_called = !kv_dlist_is_empty(&turns->called);
        turns->threads->unlock(service->options.thread);
    }
}

static struct kv_dlist *chain_of(struct kv_dynamo_turns *turns, uint64_t hash)
{
    return &turns->queues[hash % KV_DYNAMO_QUEUE_CHAINS];
}

static struct kv_dynamo_queue *find_queue(struct kv_dynamo_turns *turns, uint64_t hash)
{
    KV_DLIST_FOR_EACH (queue, chain_of(turns, hash), struct kv_dynamo_queue, link) {
        if (queue->hash == hash) {
            return queue;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- recent writes */

/* Replaces another item that has the same place. */
static struct kv_dynamo_recent *recent_of(struct kv_dynamo_turns *turns, uint64_t hash)
{
    struct kv_dynamo_recent *recent = &turns->recent[hash % KV_DYNAMO_RECENT_ITEMS];

    if (recent->tag != hash >> 32) {
        *recent = (struct kv_dynamo_recent){.tag = (uint32_t)(hash >> 32)};
    }
    return recent;
}

struct kv_dynamo_heat kv_dynamo_note_write(struct kv_dynamo_task *task, struct kv_slice key)
{
    const uint64_t now_ns = kv_dynamo_now_ns(task);
    struct kv_dynamo_heat heat = {
        .hash = XXH3_64bits_withSeed(key.data, key.size, task->service->options.turns->seed)};
    struct kv_dynamo_turns *turns = lock(task->service);
    struct kv_dynamo_recent *recent = recent_of(turns, heat.hash);

    heat.n_writes = now_ns < recent->written_ns + RECENT_NS ? recent->n_writes : 0;
    heat.has_rivals = now_ns < recent->contested_until_ns || find_queue(turns, heat.hash);
    recent->n_writes = heat.n_writes + 1;
    recent->written_ns = now_ns;
    unlock(task->service);
    return heat;
}

static bool is_contested(struct kv_dynamo_turns *turns, const struct kv_dynamo_task *task)
{
    const uint64_t until_ns = recent_of(turns, task->turn.hash)->contested_until_ns;

    return until_ns != 0 && kv_dynamo_now_ns(task) < until_ns;
}

/* ---------------------------------------------------------------- whose turn it is */

/* NULL: none may begin before an answer has come. A change of the thread takes time, so the tasks
 * of `preferred` come first. */
static struct kv_dynamo_task *successor(const struct kv_dynamo_queue *queue,
                                        const struct kv_dynamo_service *preferred)
{
    struct kv_dynamo_task *first =
        KV_DLIST_FIRST(&queue->waiting, struct kv_dynamo_task, turn.link);
    struct kv_dynamo_task *found = NULL;
    size_t n = 0;

    if (!first || queue->n_sent == 0) {
        return first;
    }
    /* A task that cannot follow begins the next round, so this round may pass it. */
    if (!queue->has_prediction || queue->n_sent >= queue->window ||
        (!first->turn.may_follow && !queue->has_round)) {
        return NULL;
    }
    for (struct kv_dynamo_task *task = first; task && n++ < WINDOW_MAX;
         task = KV_DLIST_NEXT(task, struct kv_dynamo_task, turn.link)) {
        if (task->turn.may_follow && (!preferred || task->service == preferred)) {
            return task;
        }
        found = !found && task->turn.may_follow ? task : found;
    }
    return found;
}

static bool may_begin(const struct kv_dynamo_turns *turns, const struct kv_dynamo_task *holder)
{
    const struct kv_dynamo_queue *queue = holder->turn.queue;

    return queue->n_sent == 0 || queue->sender == holder->service ||
           turns->threads->has_core_taken(queue->sender->options.thread, queue->batch);
}

/* Tells a called task that its turn has come, or has its thread do that. */
static void notify(struct kv_dynamo_turns *turns,
                   struct kv_dynamo_task *holder,
                   const struct kv_dynamo_service *here)
{
    if (!may_begin(turns, holder)) {
        return;
    }
    if (holder->service == here) {
        kv_dlist_remove(&turns->called, &holder->turn.link);
        kv_call_rouse(holder->call);
    } else {
        turns->threads->wake(holder->service->options.thread);
    }
}

static void advance(struct kv_dynamo_queue *queue,
                    const struct kv_dynamo_service *here,
                    const struct kv_dynamo_service *preferred)
{
    struct kv_dynamo_turns *turns = here->options.turns;
    struct kv_dynamo_task *next = queue->holder ? NULL : successor(queue, preferred);

    if (next) {
        struct kv_dynamo_turn *turn = &next->turn;

        kv_dlist_remove(&queue->waiting, &turn->link);
        kv_dlist_append(&turns->called, &turn->link);
        queue->holder = next;
        turn->follows = queue->has_prediction && turn->may_follow;
        turn->follows_writes = queue->n_writing > 0;
        if (!turn->follows) {
            queue->has_prediction = false;
            queue->has_round = next->n_losses > 0 || is_contested(turns, next);
        }
        turn->is_in_round = queue->has_round;
    }
    if (queue->holder && kv_dlink_is_linked(&queue->holder->turn.link)) {
        notify(turns, queue->holder, here);
    }
}

void kv_dynamo_turns_wake(struct kv_dynamo_turns *turns, void *thread)
{
    turns->threads->lock(thread);
    KV_DLIST_FOR_EACH (task, &turns->called, struct kv_dynamo_task, turn.link) {
        notify(turns, task, NULL);
    }
    turns->threads->unlock(thread);
}

void kv_dynamo_turns_resume(struct kv_dynamo_service *service)
{
    struct kv_dynamo_turns *turns = lock(service);

    KV_DLIST_FOR_EACH_SAFE (task, &turns->called, struct kv_dynamo_task, turn.link) {
        notify(turns, task, service);
    }
    unlock(service);
}

/* ---------------------------------------------------------------- the turn of a task */

/* A task that has lost gets its former place, which is near the front. */
static void insert_by_age(struct kv_dlist *waiting, struct kv_dynamo_task *task)
{
    struct kv_dlist older = {0};
    struct kv_dynamo_task *other;

    if (task->n_losses == 0) {
        kv_dlist_append(waiting, &task->turn.link);
        return;
    }
    for (size_t n = 0;
         n < WINDOW_MAX && (other = KV_DLIST_FIRST(waiting, struct kv_dynamo_task, turn.link)) &&
         other->deadline_ns <= task->deadline_ns;
         n++) {
        kv_dlist_remove(waiting, &other->turn.link);
        kv_dlist_prepend(&older, &other->turn.link);
    }
    kv_dlist_prepend(waiting, &task->turn.link);
    KV_DLIST_FOR_EACH_SAFE (each, &older, struct kv_dynamo_task, turn.link) {
        kv_dlist_remove(&older, &each->turn.link);
        kv_dlist_prepend(waiting, &each->turn.link);
    }
}

static void join_queue(struct kv_dynamo_turns *turns, struct kv_dynamo_task *task)
{
    struct kv_dynamo_queue *queue = find_queue(turns, task->turn.hash);

    if (!queue) {
        queue = malloc(sizeof *queue);
        if (!queue) {
            kv_dynamo_fail_memory(&task->work);
            return;
        }
        kv_budget_charge(KV_BUDGET_REQUESTS, sizeof *queue);
        *queue = (struct kv_dynamo_queue){.hash = task->turn.hash, .window = WINDOW_FIRST};
        kv_dlist_append(chain_of(turns, queue->hash), &queue->link);
    }
    task->turn.queue = queue;
    insert_by_age(&queue->waiting, task);
    advance(queue, task->service, NULL);
}

static void wait_in_queue(struct kv_dynamo_task *task)
{
    const uint64_t now_ns = kv_dynamo_now_ns(task);

    unlock(task->service);
    /* Queues end before new tasks are refused, so one item cannot keep all others out. */
    if (now_ns >= task->deadline_ns ||
        task->service->n_tasks > task->service->options.calls_max / 4 * 3) {
        kv_dynamo_fail(
            &task->work, KV_DYNAMO_THROTTLING, "Too many writes wait for this item: try again");
    } else {
        kv_dynamo_sleep(task, (task->deadline_ns - now_ns) / 1000000 + 1);
    }
    lock(task->service);
}

void kv_dynamo_take_turn(struct kv_dynamo_task *task, uint64_t hash, bool may_follow)
{
    struct kv_dynamo_turn *turn = &task->turn;

    *turn = (struct kv_dynamo_turn){.hash = hash, .may_follow = may_follow};
    join_queue(lock(task->service), task);
    while (kv_dynamo_ok(&task->work) && kv_dlink_is_linked(&turn->link)) {
        turn->has_waited = true;
        wait_in_queue(task);
    }
    unlock(task->service);
    if (!kv_dynamo_ok(&task->work)) {
        kv_dynamo_end_turn(task, KV_DYNAMO_FAILED);
    } else if (turn->follows) {
        turn->predicted = kv_dynamo_copy(
            &task->work, kv_slice_of(turn->queue->prediction, turn->queue->prediction_bytes));
    }
}

/* For the holder. False: the text is too large, or memory is lacking. */
static bool keep_prediction(struct kv_dynamo_queue *queue, struct kv_slice text)
{
    uint8_t *copy = text.size > 0 && text.size <= PREDICTED_BYTES_MAX ? malloc(text.size) : NULL;
    const size_t bytes = copy ? text.size : 0;

    kv_budget_charge(KV_BUDGET_REQUESTS, (int64_t)bytes - (int64_t)queue->prediction_bytes);
    free(queue->prediction);
    queue->prediction = copy ? memcpy(copy, text.data, bytes) : NULL;
    queue->prediction_bytes = bytes;
    return bytes == text.size;
}

bool kv_dynamo_pass_turn(struct kv_dynamo_task *task, struct kv_slice text, bool writes)
{
    struct kv_dynamo_turn *turn = &task->turn;
    struct kv_dynamo_queue *queue = turn->queue;
    const bool is_kept = keep_prediction(queue, text);
    const struct kv_dynamo_turns *turns = lock(task->service);
    bool ends_round;

    turn->has_passed = true;
    turn->writes = writes;
    queue->holder = NULL;
    queue->n_sent++;
    queue->n_writing += writes;
    queue->sender = task->service;
    queue->batch = turns->threads ? turns->threads->open_batch(task->service->options.thread) : 0;
    /* An earlier task may have failed since this one got its prediction. */
    queue->has_prediction = is_kept && (queue->has_prediction || !turn->follows);
    advance(queue, task->service, task->service);
    ends_round = turn->is_in_round && !queue->holder;
    queue->has_prediction = queue->has_prediction && !ends_round;
    unlock(task->service);
    return ends_round;
}

static void take_answer(struct kv_dynamo_task *task, enum kv_dynamo_outcome outcome)
{
    const struct kv_dynamo_turn *turn = &task->turn;
    struct kv_dynamo_queue *queue = turn->queue;
    const bool is_done = outcome != KV_DYNAMO_LOST && outcome != KV_DYNAMO_FAILED;

    queue->n_sent--;
    queue->n_writing -= turn->writes;
    if (is_done && queue->window < WINDOW_MAX) {
        queue->window++;
    } else if (outcome == KV_DYNAMO_LOST && queue->window > 1) {
        queue->window--;
    }
    /* A round lasts no longer than the write of the task that has made its claim. */
    if (!is_done || (turn->is_in_round && !turn->follows)) {
        queue->has_prediction = false;
    }
    if (outcome == KV_DYNAMO_LOST || outcome == KV_DYNAMO_DONE_AMONG_CLAIMS) {
        recent_of(task->service->options.turns, turn->hash)->contested_until_ns =
            kv_dynamo_now_ns(task) + CONTESTED_NS;
    }
}

void kv_dynamo_end_turn(struct kv_dynamo_task *task, enum kv_dynamo_outcome outcome)
{
    struct kv_dynamo_queue *queue = task->turn.queue;
    struct kv_dynamo_turns *turns;

    if (!queue) {
        return;
    }
    turns = lock(task->service);
    if (task->turn.has_passed) {
        take_answer(task, outcome);
    } else if (kv_dlink_is_linked(&task->turn.link)) {
        kv_dlist_remove(queue->holder == task ? &turns->called : &queue->waiting, &task->turn.link);
    }
    if (queue->holder == task) {
        queue->holder = NULL;
    }
    advance(queue, task->service, NULL);
    if (!queue->holder && queue->n_sent == 0) {
        kv_dlist_remove(chain_of(turns, queue->hash), &queue->link);
        (void)keep_prediction(queue, (struct kv_slice){0});
        free(queue);
        kv_budget_charge(KV_BUDGET_REQUESTS, -(int64_t)sizeof *queue);
    }
    unlock(task->service);
    task->turn = (struct kv_dynamo_turn){0};
}
