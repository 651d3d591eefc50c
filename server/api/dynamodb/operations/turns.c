/* Of the writes that have read one version of an item, only one can commit. So the tasks of a
 * thread queue by their item. Two keys with one hash share a queue, which does no harm. */
#include "server/api/dynamodb/operations/task.h"

#include <xxhash.h>

static struct kv_dlist *chain_of(const struct kv_dynamo_task *task)
{
    return &task->service->turns[task->turn_hash % KV_DYNAMO_CHAINS];
}

static struct kv_dynamo_task *first_in_queue(const struct kv_dynamo_task *task)
{
    KV_DLIST_FOR_EACH (other, chain_of(task), struct kv_dynamo_task, turn_link) {
        if (other->turn_hash == task->turn_hash) {
            return other;
        }
    }
    return NULL;
}

void kv_dynamo_take_turn(struct kv_dynamo_task *task, struct kv_slice key, bool is_blind)
{
    if (kv_dlink_is_linked(&task->turn_link)) {
        return;
    }
    task->turn_hash = XXH3_64bits_withSeed(key.data, key.size, task->service->options.seed);
    if (is_blind && !first_in_queue(task)) {
        return;
    }
    kv_dlist_append(chain_of(task), &task->turn_link);
    while (kv_dynamo_ok(&task->work) && first_in_queue(task) != task) {
        const uint64_t now_ns = kv_dynamo_now_ns(task);

        /* Queues end before new tasks are refused, so one item cannot keep all others out. */
        if (now_ns >= task->deadline_ns ||
            task->service->n_tasks > task->service->options.calls_max / 4 * 3) {
            kv_dynamo_fail(
                &task->work, KV_DYNAMO_THROTTLING, "Too many writes wait for this item: try again");
        } else {
            kv_dynamo_sleep(task, (task->deadline_ns - now_ns) / 1000000 + 1);
        }
    }
}

void kv_dynamo_end_turn(struct kv_dynamo_task *task)
{
    if (kv_dlink_is_linked(&task->turn_link)) {
        const bool was_first = first_in_queue(task) == task;
        const struct kv_dynamo_task *next;

        kv_dlist_remove(chain_of(task), &task->turn_link);
        next = was_first ? first_in_queue(task) : NULL;
        if (next) {
            kv_call_rouse(next->call);
        }
    }
}
