/* Sorting the elements of a list, set or sorted set. Conventions (status, threads, memory,
 * retries): kv/client.h. KV_UNSUPPORTED: a member of the cluster runs a kvd older than 0.10.0. */
#ifndef KV_SORT_H
#define KV_SORT_H

#include <kv/hash.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A pattern names a value for each element. Its first `*` is replaced by the element, which gives
 * the key of a string or counter. `user:*->age` names a field of a hash, and `#` the element
 * itself. The user must be able to read all keys that begin with the text before the `*`. */
struct kv_sort_options {
    struct kv_call_options call;
    struct kv_bytes by;         /* the pattern of the weights; empty: the elements themselves */
    const struct kv_bytes *get; /* patterns whose values are the result; none: the elements */
    size_t n_get;               /* at most 64 */
    bool alpha;                 /* weights are compared as bytes, not as numbers */
    bool descending;
    bool unsorted;       /* keeps the key's own order */
    uint64_t offset;     /* elements to skip */
    uint64_t limit;      /* elements after these; 0: all */
    int64_t at_revision; /* 0: now */
};

/* Returns for each element one field per pattern of `get`, with `value` and `present` and without a
 * name. KV_NOT_A_NUMBER: a weight, without `alpha`. KV_TOO_LARGE: over the work limit, or over one
 * reply. KV_WRONG_TYPE. */
int kv_sort(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_sort_options *options,
            struct kv_fields *ret_values,
            struct kv_error *ret_error) KV_MUST_CHECK;
/* The same, and the values replace what `store` holds, as a list. An absent value is stored as an
 * empty element, and an empty result deletes the key. *ret_stored (may be NULL): the length. */
int kv_sort_store(struct kv_client *client,
                  struct kv_bytes key,
                  struct kv_bytes store,
                  const struct kv_sort_options *options,
                  uint64_t *ret_stored,
                  struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
