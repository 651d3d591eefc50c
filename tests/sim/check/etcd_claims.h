/* What the responses of etcd's API claim about the store, and whether it is true (truth.h). The
 * oracle judges the commands of a call; this judges their translation. */
#ifndef KV_TESTS_SIM_ETCD_CLAIMS_H
#define KV_TESTS_SIM_ETCD_CLAIMS_H

#include "proto/etcd.pb-c.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/truth.h"

enum { ETCD_CLAIM_KEY_BYTES = 32 };

enum etcd_claim_kind {
    ETCD_CLAIM_EVENTS, /* the events in (after, revision] have this sum */
    ETCD_CLAIM_KEYS,   /* the keys at the revision have this sum */
    ETCD_CLAIM_HOLDER, /* at the revision `holder` is the oldest key */
};

/* The keys [start, end). An empty end names the key alone, and an empty start all keys. */
struct etcd_keys {
    char start[ETCD_CLAIM_KEY_BYTES], end[ETCD_CLAIM_KEY_BYTES];
};

struct etcd_claim {
    enum etcd_claim_kind kind;
    unsigned client;
    struct etcd_keys keys;
    int64_t after, revision;
    uint64_t sum; /* of hashes, so that the order within a revision does not count */
    bool no_puts, no_deletes, with_previous;
    char holder[ETCD_CLAIM_KEY_BYTES];
};

/* Zero-initialise it. */
struct etcd_claims {
    struct etcd_claim *all;
    size_t n, capacity;
};

/* Returns 0 for NULL. */
uint64_t etcd_hash_key(const Etcd__KeyValue *kv);
uint64_t etcd_hash_event(const Etcd__Event *event);
void etcd_claims_add(struct etcd_claims *claims, struct etcd_claim claim);
void etcd_claims_judge(const struct etcd_claims *claims,
                       const struct truth *truth,
                       struct checkers *checkers);
void etcd_claims_deinit(struct etcd_claims *claims);

#endif
