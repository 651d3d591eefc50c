/* Changes of a definition, and the jobs that bring a table's keys into line with it. Each step of
 * a job compares the definition and the cursor, so any task may run any step. */
#ifndef KV_DYNAMO_JOBS_H
#define KV_DYNAMO_JOBS_H

#include "server/api/dynamodb/operations/keys.h"

/* Returns a copy to change. */
struct kv_dynamo_table *kv_dynamo_table_copy(struct kv_dynamo_task *task,
                                             const struct kv_dynamo_table *table);
void kv_dynamo_txn_define(struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table);
/* Runs a Txn that changes a definition. If a compare fails, the operation runs again. */
bool kv_dynamo_commit_definition(struct kv_dynamo_txn *txn);
/* Commits the Txn and a definition with a new job, which the task runs after its response. Waits
 * for another job. Returns whether the job has ended at once. */
bool kv_dynamo_begin_job(struct kv_dynamo_txn *txn,
                         struct kv_dynamo_use *use,
                         const struct kv_dynamo_table *changed);
/* Lowers a count of items, each with a nested Txn of so many operations, until it fits a step. */
uint64_t
kv_dynamo_step_items(const struct kv_dynamo_task *task, uint64_t count, uint64_t operations);
/* Runs the job of a table until its end or that time, unless another task does. Gives up after many
 * errors. */
void kv_dynamo_run_job(struct kv_dynamo_task *task, struct kv_slice name, uint64_t until_ns);

#endif
