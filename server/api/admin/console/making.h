/* What query.c, change.c and activity.c share while they make a request. Each function that returns
 * a status sets making->error. */
#ifndef KV_CONSOLE_MAKING_H
#define KV_CONSOLE_MAKING_H

#include "server/api/admin/console/query.h"

/* A query that is being made. */
struct making {
    struct kv_console_query *query;
    struct kv_slice parameters;
    struct kv_slice body;
    struct kv_arena *arena;
    struct kv_console_scope scope;
    size_t start_size;
    struct kv_error *error;
};

/* --- query.c --- */
int kv_console_take_key(struct making *making, ProtobufCBinaryData *ret_key) KV_MUST_CHECK;
/* Takes the key of a write, and the revision at which the page has shown it. */
int kv_console_take_version(struct making *making,
                            ProtobufCBinaryData *ret_key,
                            int64_t *ret_revision) KV_MUST_CHECK;
/* These three take 0 for an absent parameter. */
int kv_console_take_unsigned(struct making *making,
                             const char *name,
                             uint64_t *ret_number) KV_MUST_CHECK;
int kv_console_take_signed(struct making *making,
                           const char *name,
                           int64_t *ret_number) KV_MUST_CHECK;
int kv_console_take_id(struct making *making, Kv__StreamId *ret_id) KV_MUST_CHECK;
/* Splits the body into query->parts. */
int kv_console_take_parts(struct making *making, size_t n_least, size_t n_most) KV_MUST_CHECK;

/* --- change.c: each makes a transaction that compares the key's revision --- */
int kv_console_make_create(struct making *making) KV_MUST_CHECK;
int kv_console_make_add(struct making *making) KV_MUST_CHECK;
int kv_console_make_replace(struct making *making) KV_MUST_CHECK;
int kv_console_make_remove(struct making *making) KV_MUST_CHECK;
int kv_console_make_delete(struct making *making) KV_MUST_CHECK;

/* --- activity.c --- */
int kv_console_make_activity(struct making *making) KV_MUST_CHECK;
int kv_console_make_kill(struct making *making) KV_MUST_CHECK;

#endif
