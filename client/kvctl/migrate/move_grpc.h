/* A client of gRPC for an import from etcd: one connection, with one call at a time.
 *
 * Errors are those of the link, and these for the status of a call, with its message:
 *   KV_CLOSED           the server is unavailable, or has ended the call or the connection
 *   KV_COMPACTED        the revision is out of range
 *   KV_UNAUTHENTICATED  the token is not valid any more
 *   KV_PERMISSION       any other status */
#ifndef KV_KVCTL_MOVE_GRPC_H
#define KV_KVCTL_MOVE_GRPC_H

#include "client/kvctl/migrate/move_link.h"

struct kvctl_grpc;

/* Borrows the origin. */
int kvctl_grpc_open(const struct kvctl_origin *origin,
                    struct kvctl_grpc **ret_grpc,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes NULL. */
void kvctl_grpc_close(struct kvctl_grpc *grpc);

struct kvctl_grpc_call {
    const char *path;  /* "/package.Service/Method" */
    const char *token; /* NULL: none */
    const ProtobufCMessage *request;
    const ProtobufCMessageDescriptor *response;
    bool is_stream; /* it has any number of responses */
};

/* Begins a call after the last one has ended. Borrows nothing. */
int kvctl_grpc_begin(struct kvctl_grpc *grpc,
                     const struct kvctl_grpc_call *call,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Waits for the call's next response, which stays until the next one is taken. */
int kvctl_grpc_next(struct kvctl_grpc *grpc,
                    const void **ret_response,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Receives for at most about this time. 1: kvctl_grpc_next() will not wait; 0: it would. */
int kvctl_grpc_poll(struct kvctl_grpc *grpc, int wait_ms, struct kv_error *ret_error) KV_MUST_CHECK;

#endif
