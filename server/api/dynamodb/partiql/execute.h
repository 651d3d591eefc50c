/* Binds statements to their tables, as the gets and actions of items.h. Private to this folder.
 * Errors as in task.h. */
#ifndef KV_PARTIQL_EXECUTE_H
#define KV_PARTIQL_EXECUTE_H

#include "server/api/dynamodb/partiql/statement.h"

/* name: or an ARN. */
struct kv_dynamo_use *kv_partiql_use(struct kv_dynamo_task *task, struct kv_slice name);
/* Makes gets[i] of a SELECT, which must name one item. */
void kv_partiql_add_get(struct kv_dynamo_task *task,
                        const struct kv_partiql_statement *statement,
                        struct kv_dynamo_get *gets,
                        size_t i);
/* Adds the action of any other statement. */
void kv_partiql_add_action(struct kv_dynamo_write *write,
                           const struct kv_partiql_statement *statement);
/* Like kv_dynamo_commit(). An INSERT of an existing item has the failure KV_DYNAMO_DUPLICATE. */
bool kv_partiql_commit(struct kv_dynamo_write *write);

#endif
