/* The definitions that a thread has read, and those that a task uses. A cached one may be stale,
 * and the task's user may have no right to it. So a response needs a Txn that has compared it. */
#ifndef KV_DYNAMO_CATALOG_H
#define KV_DYNAMO_CATALOG_H

#include "server/api/dynamodb/operations/table.h"
#include "server/api/dynamodb/operations/txn.h"

/* A table in one run of an operation. */
struct kv_dynamo_use {
    const struct kv_dynamo_table *table;
    struct kv_dynamo_cached *cached;
    struct kv_slice label; /* its name or ARN, as the request has it */
    bool is_confirmed;
    bool has_new_job;
    bool minds_job; /* its client may be waiting for the end of the job */
    /* Halves of capacity units; those of indexes by number. */
    uint32_t halves, index_halves[KV_DYNAMO_INDEXES_MAX];
    struct kv_dlink link;
};

/* Finds a table, also one that is being deleted. */
struct kv_dynamo_use *kv_dynamo_use_any(struct kv_dynamo_task *task, struct kv_slice name);
/* Finds the table of the member TableName, for its items. */
struct kv_dynamo_use *kv_dynamo_use_table(struct kv_dynamo_task *task,
                                          struct kv_dynamo_list object);
/* The same for a member of RequestItems. */
struct kv_dynamo_use *kv_dynamo_use_member(struct kv_dynamo_task *task,
                                           const struct kv_dynamo_json *member);
void kv_dynamo_release_tables(struct kv_dynamo_task *task);

/* Takes the result of comparing the task's definitions, and returns it. */
bool kv_dynamo_note_comparison(struct kv_dynamo_task *task, bool are_current);
/* Compares them, unless that was done. */
bool kv_dynamo_confirm(struct kv_dynamo_task *task);
/* The same after an error that a stale definition may have caused. */
void kv_dynamo_confirm_refusal(struct kv_dynamo_task *task);

/* Tells whether the task should look after the job of one of its tables, and copies that name. */
bool kv_dynamo_find_job(struct kv_dynamo_task *task, char ret_name[KV_DYNAMO_NAME_BYTES_MAX + 1]);
void kv_dynamo_catalog_clear(struct kv_dynamo_service *service);

/* --- capacity.c --- */
enum { KV_DYNAMO_READ_UNIT_BYTES = 4096, KV_DYNAMO_WRITE_UNIT_BYTES = 1024 };

/* Reads ReturnConsumedCapacity into the task. */
void kv_dynamo_capacity_begin(struct kv_dynamo_task *task);
/* Returns the units that so many bytes take, one at least. */
uint32_t kv_dynamo_units(uint64_t bytes, unsigned unit_bytes);
/* Write ConsumedCapacity, if it was asked for: of the one table, or as a list. second_name: under
 * which a transaction repeats its units, or NULL. */
void kv_dynamo_capacity_write(struct kv_dynamo_task *task);
void kv_dynamo_capacities_write(struct kv_dynamo_task *task, const char *second_name);

#endif
