/* For targets whose replies come in the order of the requests. It uses conn->state. */
#ifndef KVBENCH_IN_ORDER_H
#define KVBENCH_IN_ORDER_H

#include "client/kvbench/targets/target.h"

/* Returns the size of the reply at p. 0: it is not whole yet. */
typedef size_t (*reply_size_fn)(const uint8_t *p, size_t size, bool *ret_is_error);

/* KV_NO_MEMORY. */
int in_order_open(struct bench_conn *conn);
void in_order_close(struct bench_conn *conn);
/* The next request is that of this slot. */
void in_order_add(struct bench_conn *conn, unsigned slot);
/* As `parse` of struct target. Until conn->ready, the reply is that to a login. */
int in_order_parse(struct bench_conn *conn, reply_size_fn reply_size, completed_fn completed);

#endif
