/* The live keys of etcd's bucket "key", which has each change by its revision. An index in memory
 * orders the keys. All but the smallest values stay in the file. */
#ifndef KV_OFFLINE_ETCD_KEYS_H
#define KV_OFFLINE_ETCD_KEYS_H

#include "common/text/quote.h"
#include "server/offline/etcd/bolt.h"

struct kv_etcd_keys;
struct kv_leases;
struct kv_record;

/* Keys with one problem. */
struct kv_etcd_key_group {
    uint64_t count;
    char first[KV_QUOTED_NAME_BYTES];
};

struct kv_etcd_key_totals {
    int64_t revision; /* of the last change; 0: there is none */
    uint64_t changes;
    uint64_t keys;
    uint64_t data_bytes; /* of the live keys and their values */
    uint64_t largest_value_bytes;
    struct kv_etcd_key_group too_large; /* for every setting of kvd */
    struct kv_etcd_key_group orphans;   /* their lease is missing, so they get none */
};

/* Reads and checks all changes. Borrows the file and the leases. Errors of kv_bolt_walk(). */
int kv_etcd_keys_open(const struct kv_bolt *bolt,
                      const struct kv_leases *leases,
                      struct kv_etcd_keys **ret_keys,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes nullptr. */
void kv_etcd_keys_close(struct kv_etcd_keys *keys);
const struct kv_etcd_key_totals *kv_etcd_keys_totals(const struct kv_etcd_keys *keys);
/* Reads the next key in ascending order, if no key is too large. The record is valid until the next
 * call, and nullptr after the last key. Errors of kv_bolt_read(). */
int kv_etcd_keys_next(struct kv_etcd_keys *keys,
                      const struct kv_record **ret_record,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Reads a revision as etcd stores it: big endian, '_', and the number of the change in it. False:
 * it is malformed, or above KV_RAISED_REVISION_MAX. */
bool kv_etcd_revision_read(struct kv_slice bytes, int64_t *ret_revision);

#endif
