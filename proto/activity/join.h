/* Joins the answers to an Activity of kv.proto. A node joins those of the members, and kvctl those
 * of the shards. Pure; any thread. */
#ifndef KV_PROTO_ACTIVITY_JOIN_H
#define KV_PROTO_ACTIVITY_JOIN_H

#include "common/arena.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"

enum { KV_ACTIVITY_ROWS_DEFAULT = 100, KV_ACTIVITY_ROWS_MAX = 10000 };

/* Returns the length of an address without its port: of "10.0.0.1" or "[::1]". */
size_t kv_activity_host_size(const char *address);

/* Adds up the parts, groups their clients, sorts each list, and cuts it at the request's limit. The
 * result has its arrays in the arena, and borrows the rows of the parts, which may change.
 * KV_NO_MEMORY. */
int kv_activity_join(struct kv_arena *arena,
                     const Kv__Activity *asked,
                     Kv__ActivityResult *const *parts,
                     size_t n_parts,
                     Kv__ActivityResult *ret_result) KV_MUST_CHECK;

#endif
