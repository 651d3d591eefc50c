/* Quotas and protection of prefixes, and the usage of a node. All calls need kvd 0.9.0, and a role
 * with operate (KV_PERMISSION). Conventions (status, threads, memory, retries): kv/client.h. */
#ifndef KV_QUOTA_H
#define KV_QUOTA_H

#include <kv/client.h>
#include <kv/elements.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Limits of all keys with a prefix; 0: none. A write that raises an amount above its limit ends
 * with KV_QUOTA. */
struct kv_quota_limits {
    uint64_t keys;
    uint64_t bytes; /* the sum of the keys' sizes with their overhead, without history */
    uint64_t leased_keys;
    uint64_t requests_per_s; /* on each node by itself; libkv waits when it is exceeded */
};
/* Creates or replaces the quota of a prefix; the empty prefix stands for all keys. KV_TOO_LARGE:
 * there are 1024. */
int kv_quota_set(struct kv_client *client,
                 struct kv_bytes prefix,
                 const struct kv_quota_limits *limits,
                 const struct kv_call_options *options,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* KV_NOT_FOUND. */
int kv_quota_delete(struct kv_client *client,
                    struct kv_bytes prefix,
                    const struct kv_call_options *options,
                    struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_quota_info {
    struct kv_bytes prefix;
    struct kv_quota_limits limits;
    uint64_t keys; /* in use, as the next two */
    uint64_t bytes;
    uint64_t leased_keys;
    bool counting;    /* the keys that were there before the quota are not all counted yet */
    uint64_t refused; /* writes, since the node that answers has loaded its state */
};
struct kv_quota_list {
    size_t n_quotas;
    const struct kv_quota_info *quotas;
    bool more; /* go on from the last prefix with a zero byte appended */
    void *memory;
};
struct kv_quota_list_options {
    struct kv_bytes from; /* quotas of this prefix and greater ones */
    uint64_t limit;       /* 0: what one reply holds */
    struct kv_call_options call;
};
/* Lists quotas by prefix; options may be NULL. */
int kv_quota_list(struct kv_client *client,
                  const struct kv_quota_list_options *options,
                  struct kv_quota_list *ret_list,
                  struct kv_error *ret_error) KV_MUST_CHECK;
void kv_quota_list_free(struct kv_quota_list *list);

struct kv_usage_info {
    struct kv_bytes name; /* of the user, or the prefix */
    uint64_t requests;
    uint64_t bytes;        /* of users only */
    uint64_t rate_limited; /* refused or delayed by a rate */
    uint64_t refused;      /* users: with KV_PERMISSION or KV_QUOTA; prefixes: with KV_QUOTA */
};
struct kv_usage_report {
    size_t n_users;
    const struct kv_usage_info *users;
    size_t n_prefixes;
    const struct kv_usage_info *prefixes;
    void *memory;
};
/* Tells the requests that the node that answers has taken since its start: of the 100 busiest
 * users, and of the 100 busiest prefixes with a quota. */
int kv_usage_report(struct kv_client *client,
                    const struct kv_call_options *options,
                    struct kv_usage_report *ret_report,
                    struct kv_error *ret_error) KV_MUST_CHECK;
void kv_usage_report_free(struct kv_usage_report *report);

/* Keeps the keys of a prefix from FLUSHDB, FLUSHALL, SWAPDB, Memcached's flush_all and eviction.
 * The empty prefix stands for all keys. These three calls need kvd 0.12.0 (KV_UNSUPPORTED).
 * KV_TOO_LARGE: it has more than 1024 bytes, there are 1024, or all would have more than 48 KiB. */
int kv_protect(struct kv_client *client,
               struct kv_bytes prefix,
               const struct kv_call_options *options,
               struct kv_error *ret_error) KV_MUST_CHECK;
/* Removes exactly this prefix. KV_NOT_FOUND. */
int kv_unprotect(struct kv_client *client,
                 struct kv_bytes prefix,
                 const struct kv_call_options *options,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Gives all protected prefixes in ascending order; kv_elements_free() frees them. */
int kv_protect_list(struct kv_client *client,
                    const struct kv_call_options *options,
                    struct kv_elements *ret_prefixes,
                    struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
