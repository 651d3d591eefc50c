/* Sends a write that fits no log entry as steps that do (docs/internals/staging.md). The node that
 * has the client does this, leader or not. Each step is a report, and one is in progress at a time.
 *
 *   step      on success                        on failure
 *   OPEN      APPEND                            the client gets the refusal
 *   APPEND    APPEND, or RUN after the last     the client gets the refusal; DISCARD
 *   RUN       the client gets the answer; DISCARD, which mostly finds nothing
 *   DISCARD   the end                           the end: the staging expires
 *
 * ST4 A write that fails before RUN is sent has changed nothing, and its client is told so.
 * ST5 RUN has the write's stamp, so the write takes effect once however often RUN is sent. */
#ifndef KV_NODE_STAGING_H
#define KV_NODE_STAGING_H

#include "server/node/node.h"

/* Takes a write that has `staged`. It waits in KV_OP_STAGED. */
void kv_staging_begin(struct kv_node *node, struct kv_op *op);
/* Sends the next step of each write whose last step has ended. */
void kv_staging_turn(struct kv_node *node);
/* Notes that an op in KV_OP_STAGED ends. */
void kv_staging_forget(struct kv_node *node, const struct kv_op *op);
/* Frees all. No op is left in the node. */
void kv_staging_close(struct kv_node *node);

#endif
