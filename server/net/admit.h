/* Admission: what happens to the request of any protocol before the core gets it. On the
 * connection's thread. */
#ifndef KV_NET_ADMIT_H
#define KV_NET_ADMIT_H

#include "server/net/decode.h"

struct kv_conn;
struct kv_net_batch;

/* Refuses a stranger, and gives the request the identity of the connection. Gives an AuthSet its
 * secret. kv_net_request_submit() and kv_net_subscription_submit() call it, so no request passes
 * by. batch: of the request. Errors, in decoded->error: those of kv_login_check(); KV_BUSY. */
int kv_net_admit(struct kv_conn *conn,
                 struct kv_net_batch *batch,
                 struct kv_decoded_request *decoded) KV_MUST_CHECK;

#endif
