/* The errors of etcd's API. Clients match their codes and texts exactly. */
#ifndef KV_FRONT_ETCD_ERRORS_H
#define KV_FRONT_ETCD_ERRORS_H

#include "server/net/calls/call.h"

/* X(name, gRPC code, text after "etcdserver: ") */
#define KV_ETCD_ERROR_MAP(X)                                                                    \
    X(EMPTY_KEY, INVALID_ARGUMENT, "key is not provided")                                       \
    X(KEY_TOO_LONG, INVALID_ARGUMENT, "key is too long")                                        \
    X(KEY_NOT_FOUND, INVALID_ARGUMENT, "key not found")                                         \
    X(VALUE_PROVIDED, INVALID_ARGUMENT, "value is provided")                                    \
    X(LEASE_PROVIDED, INVALID_ARGUMENT, "lease is provided")                                    \
    X(TOO_MANY_OPS, INVALID_ARGUMENT, "too many operations in txn request")                     \
    X(DUPLICATE_KEY, INVALID_ARGUMENT, "duplicate key given in txn request")                    \
    X(INVALID_SORT, INVALID_ARGUMENT, "invalid sort option")                                    \
    X(TOO_LARGE, INVALID_ARGUMENT, "request is too large")                                      \
    X(COMPACTED, OUT_OF_RANGE, "mvcc: required revision has been compacted")                    \
    X(FUTURE_REVISION, OUT_OF_RANGE, "mvcc: required revision is a future revision")            \
    X(NO_SPACE, RESOURCE_EXHAUSTED, "mvcc: database space exceeded")                            \
    X(TOO_MANY_REQUESTS, RESOURCE_EXHAUSTED, "too many requests")                               \
    /* leases */                                                                                \
    X(LEASE_NOT_FOUND, NOT_FOUND, "requested lease not found")                                  \
    X(LEASE_EXISTS, FAILED_PRECONDITION, "lease already exists")                                \
    X(LEASE_TTL_TOO_LARGE, OUT_OF_RANGE, "too large lease TTL")                                 \
    /* members */                                                                               \
    X(PEER_URL_EXISTS, FAILED_PRECONDITION, "Peer URLs already exists")                         \
    X(NOT_ENOUGH_STARTED,                                                                       \
      FAILED_PRECONDITION,                                                                      \
      "re-configuration failed due to not enough started members")                              \
    X(MEMBER_BAD_URLS, INVALID_ARGUMENT, "given member URLs are invalid")                       \
    X(MEMBER_NOT_FOUND, NOT_FOUND, "member not found")                                          \
    X(MEMBER_NOT_LEARNER, FAILED_PRECONDITION, "can only promote a learner member")             \
    X(LEARNER_NOT_READY,                                                                        \
      FAILED_PRECONDITION,                                                                      \
      "can only promote a learner member which is in sync with leader")                         \
    X(BAD_TRANSFEREE, FAILED_PRECONDITION, "bad leader transferee")                             \
    X(UNHEALTHY, UNAVAILABLE, "unhealthy cluster")                                              \
    /* users and roles */                                                                       \
    X(NO_ROOT_USER, FAILED_PRECONDITION, "root user does not exist")                            \
    X(NO_ROOT_ROLE, FAILED_PRECONDITION, "root user does not have root role")                   \
    X(USER_EXISTS, FAILED_PRECONDITION, "user name already exists")                             \
    X(USER_EMPTY, INVALID_ARGUMENT, "user name is empty")                                       \
    X(USER_NOT_FOUND, FAILED_PRECONDITION, "user name not found")                               \
    X(ROLE_EXISTS, FAILED_PRECONDITION, "role name already exists")                             \
    X(ROLE_EMPTY, INVALID_ARGUMENT, "role name is empty")                                       \
    X(ROLE_NOT_FOUND, FAILED_PRECONDITION, "role name not found")                               \
    X(ROLE_NOT_GRANTED, FAILED_PRECONDITION, "role is not granted to the user")                 \
    X(PERMISSION_NOT_GIVEN, INVALID_ARGUMENT, "permission not given")                           \
    X(PERMISSION_NOT_GRANTED, FAILED_PRECONDITION, "permission is not granted to the role")     \
    X(PERMISSION_DENIED, PERMISSION_DENIED, "permission denied")                                \
    X(AUTH_FAILED, INVALID_ARGUMENT, "authentication failed, invalid user ID or password")      \
    X(AUTH_NOT_ENABLED, FAILED_PRECONDITION, "authentication is not enabled")                   \
    X(INVALID_TOKEN, UNAUTHENTICATED, "invalid auth token")                                     \
    X(INVALID_AUTH_MANAGEMENT, INVALID_ARGUMENT, "invalid auth management")                     \
    /* the node */                                                                              \
    X(NO_LEADER, UNAVAILABLE, "no leader")                                                      \
    X(NOT_LEADER, FAILED_PRECONDITION, "not leader")                                            \
    X(STOPPED, UNAVAILABLE, "server stopped")                                                   \
    X(TIMEOUT, UNAVAILABLE, "request timed out")                                                \
    X(LEADER_FAILED, UNAVAILABLE, "request timed out, possibly due to previous leader failure") \
    X(CORRUPT, DATA_LOSS, "corrupt cluster")

enum kv_etcd_error {
    KV_ETCD_OK,
#define KV_ETCD_ERROR_ENUM(name, code, text) KV_ETCD_##name,
    KV_ETCD_ERROR_MAP(KV_ETCD_ERROR_ENUM)
#undef KV_ETCD_ERROR_ENUM
};

struct kv_call_status kv_etcd_status(enum kv_etcd_error error);
/* Translates a code of kv.proto. Where etcd has no such error, the text is `message`, which it
 * borrows. A method translates NOT_FOUND, EXISTS and OUT_OF_BOUNDS itself before, since their
 * meaning depends on the command. */
struct kv_call_status kv_etcd_status_of(Kv__Code code, const char *message);

#endif
