/* A task runs one operation on a fiber, so the operation is straight code that waits for its
 * commands. Errors are those of work.h. After an error each function here does nothing, so an
 * operation checks only before it uses a result.
 *
 * An operation reads task->request, and writes the members of its response to task->out. It may run
 * several times (kv_dynamo_again()), and commits at most once, as its last command. Only
 * partiql/batch.c commits more often, and does not run again after that. */
#ifndef KV_DYNAMO_TASK_H
#define KV_DYNAMO_TASK_H

#include "common/list.h"
#include "server/api/dynamodb/documents/item.h"
#include "server/api/dynamodb/operations/service.h"

enum {
    KV_DYNAMO_PATIENCE_MS = 5000, /* with conflicts, and with a job that stands still */
    KV_DYNAMO_CHAINS = 256,
};

struct kv_dynamo_service {
    struct kv_dynamo_service_options options;
    uint64_t n_randoms;
    size_t n_tasks, n_spare;
    struct kv_dlist spare;                         /* tasks without a call */
    struct kv_dlist definitions[KV_DYNAMO_CHAINS]; /* by the hash of their name */
    size_t definition_bytes;
};

enum kv_dynamo_capacity { KV_DYNAMO_NO_CAPACITY, KV_DYNAMO_TOTAL, KV_DYNAMO_BY_INDEX };

struct kv_dynamo_task {
    struct kv_dynamo_work work; /* first, for the way back */
    struct kv_dynamo_service *service;
    struct kv_net_call *call;
    char region[KV_DYNAMO_REGION_BYTES];
    struct kv_dynamo_list request;
    struct kv_json_writer out;
    uint64_t deadline_ns; /* of its patience */
    uint64_t id;          /* random; in the cursor of a job that it runs */

    /* Of this run of the operation. */
    struct kv_dlist uses; /* of tables (catalog.h) */
    struct kv_arena side; /* see kv_dynamo_swap_arenas() */
    size_t table_bytes;   /* of these, which may have left the cache */
    enum kv_dynamo_capacity capacity;
    bool is_again;
    bool has_written;

    struct kv_dynamo_turn turn;
    unsigned n_losses; /* runs in which a compare of its write has failed */

    /* task.c */
    void (*operation)(struct kv_dynamo_task *task);
    struct kv_fiber *fiber;
    struct kv_slice body;
    bool is_gzip;
    struct kv_buf response, text;
    uint64_t slice_end_ns;
    enum { KV_DYNAMO_SUBMIT, KV_DYNAMO_SLEEP, KV_DYNAMO_RESPOND } wish; /* of the paused fiber */
    const Kv__Request *command;
    const Kv__Reply *reply;
    uint64_t sleep_ms;
    uint64_t n_posted; /* the tag of the last such command; an awaited one has 0 */
    bool has_responded;
    struct kv_dlink spare_link;
};

/* --- for operations --- */
/* Submits a command, and returns its reply. That is valid until kv_dynamo_proceed(). */
const Kv__Reply *kv_dynamo_await(struct kv_dynamo_task *task, const Kv__Request *command);
/* Lets the task pause at its steps again. */
void kv_dynamo_proceed(void);
/* May end early. */
void kv_dynamo_sleep(struct kv_dynamo_task *task, uint64_t delay_ms);
/* Submits a command whose answer does not matter, also after an error. */
void kv_dynamo_post(struct kv_dynamo_task *task, const Kv__Request *command);
/* A sleep that ends when the key changes after this revision. */
void kv_dynamo_await_change(struct kv_dynamo_task *task,
                            struct kv_slice key,
                            int64_t revision,
                            uint64_t delay_ms);
/* Fails, so that the operation runs again. The client gets the error when patience has run out. */
bool kv_dynamo_again(struct kv_dynamo_task *task, enum kv_dynamo_error error, const char *message);
/* Forgets the error, the tables, and all memory since `mark`, a copy of the arena. */
void kv_dynamo_start_over(struct kv_dynamo_task *task, const struct kv_arena *mark);
/* Exchanges the work's arena and `side`. What is made between two swaps can be freed by itself. */
void kv_dynamo_swap_arenas(struct kv_dynamo_task *task);

/* Writes an item to the response, and accounts its memory. */
void kv_dynamo_put_item(struct kv_dynamo_task *task,
                        const char *name,
                        const struct kv_dynamo_value *item);
/* The same for the text of a stored item that was found valid. */
void kv_dynamo_put_stored(struct kv_dynamo_task *task, const char *name, struct kv_slice text);
/* Make JSON for the store, one text at a time. The result is in the arena. */
struct kv_json_writer kv_dynamo_begin_text(struct kv_dynamo_task *task);
struct kv_slice kv_dynamo_end_text(struct kv_dynamo_task *task,
                                   const struct kv_json_writer *writer);

uint64_t kv_dynamo_random(struct kv_dynamo_task *task);
static inline uint64_t kv_dynamo_now_ns(const struct kv_dynamo_task *task)
{
    return task->service->options.now_ns(task->service->options.arg);
}
static inline uint64_t kv_dynamo_unix_ms(const struct kv_dynamo_task *task)
{
    return task->service->options.unix_ms(task->service->options.arg);
}

/* --- for service.c: the handlers of a method --- */
void kv_dynamo_task_begin(struct kv_net_call *call,
                          struct kv_slice body,
                          void (*operation)(struct kv_dynamo_task *task));
void kv_dynamo_task_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply);
void kv_dynamo_task_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item);
void kv_dynamo_task_wake(struct kv_net_call *call);
void kv_dynamo_task_end(struct kv_net_call *call);
void kv_dynamo_tasks_trim(struct kv_dynamo_service *service);

/* --- the operations --- */
#define KV_DYNAMO_OPERATIONS(X)                    \
    X(GetItem, get_item)                           \
    X(PutItem, write_put)                          \
    X(UpdateItem, write_update)                    \
    X(DeleteItem, write_delete)                    \
    X(Query, query)                                \
    X(Scan, scan)                                  \
    X(BatchGetItem, get_batch)                     \
    X(BatchWriteItem, write_batch)                 \
    X(TransactGetItems, get_transaction)           \
    X(TransactWriteItems, write_transaction)       \
    X(ExecuteStatement, execute_statement)         \
    X(BatchExecuteStatement, execute_batch)        \
    X(ExecuteTransaction, execute_transaction)     \
    X(CreateTable, create_table)                   \
    X(DescribeTable, describe_table)               \
    X(ListTables, list_tables)                     \
    X(UpdateTable, update_table)                   \
    X(DeleteTable, delete_table)                   \
    X(UpdateTimeToLive, update_ttl)                \
    X(DescribeTimeToLive, describe_ttl)            \
    X(TagResource, tag)                            \
    X(UntagResource, untag)                        \
    X(ListTagsOfResource, list_tags)               \
    X(DescribeContinuousBackups, describe_backups) \
    X(UpdateContinuousBackups, update_backups)     \
    X(DescribeLimits, describe_limits)             \
    KV_DYNAMO_STREAM_OPERATIONS(X)
/* These have another target, and come last. */
#define KV_DYNAMO_STREAM_OPERATIONS(X) \
    X(ListStreams, list_streams)       \
    X(DescribeStream, describe_stream) \
    X(GetShardIterator, get_iterator)  \
    X(GetRecords, get_records)

#define KV_DYNAMO_DECLARE(name, function) void kv_dynamo_##function(struct kv_dynamo_task *task);
KV_DYNAMO_OPERATIONS(KV_DYNAMO_DECLARE)
#undef KV_DYNAMO_DECLARE

#endif
