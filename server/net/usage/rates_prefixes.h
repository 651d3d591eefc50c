/* The quotas that a request counts for, by a directory. See docs/internals/rates.md. */
#ifndef KV_NET_RATES_PREFIXES_H
#define KV_NET_RATES_PREFIXES_H

#include "server/net/auth/directory.h"

struct kv_users;

/* Places in the quotas of a directory. */
struct kv_prefix_set {
    uint64_t words[KV_QUOTAS_MAX / 64];
};

/* The quotas of one request. One of each thread; zero-initialise. */
struct kv_prefix_tally {
    size_t n;
    uint16_t places[KV_QUOTAS_MAX];
    /* These are by place. */
    uint32_t operations[KV_QUOTAS_MAX];
    uint64_t marks[KV_QUOTAS_MAX];         /* the last operation that was counted, ... */
    uint16_t counted_until[KV_QUOTAS_MAX]; /* ... which also has the places up to this one */
    uint64_t mark;
};

/* Returns, for each user of the directory, the quotas within whose prefix the user has a right. The
 * array is owned. NULL: every user counts for every prefix. On the core. Without memory the process
 * ends. */
struct kv_prefix_set *kv_prefixes_reach(const struct kv_directory *directory,
                                        const struct kv_users *users);

/* Fills the tally for a valid request. An operation counts once for each prefix that it touches and
 * that the user reaches. user: of the directory, or NULL. */
void kv_prefixes_tally(const struct kv_directory *directory,
                       const struct kv_directory_user *user,
                       const Kv__Request *request,
                       struct kv_prefix_tally *tally);

/* A few milliseconds. */
enum { KV_TALLY_STEP_OPERATIONS = 65536 };

/* Of a transaction with more operations than a step has; zero-initialise. */
struct kv_long_tally {
    uint64_t directory_number; /* for the caller */
    size_t n_done;             /* of `then` */
    uint64_t operations;       /* as of kv_rates_operations() */
    struct kv_prefix_tally prefixes;
};

/* Adds the next operations to the tally. Returns whether it is complete. All steps get the same
 * directory, user and request. */
bool kv_prefixes_tally_step(const struct kv_directory *directory,
                            const struct kv_directory_user *user,
                            const Kv__Request *request,
                            struct kv_long_tally *tally);

/* Returns the operations of both branches at all depths, and at least 1. */
uint64_t kv_rates_operations(const Kv__Request *request);

#endif
