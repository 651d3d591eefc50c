/* Reads the write-ahead log of a stopped etcd, to find changes that its file db lacks. */
#ifndef KV_OFFLINE_ETCD_LOG_H
#define KV_OFFLINE_ETCD_LOG_H

#include "common/status.h"

#include <stdint.h>

struct kv_leases;

/* Begins as zeros, but for the first two fields. */
struct kv_etcd_log {
    uint64_t applied_index;         /* etcd's consistent index: the db has the log up to here */
    const struct kv_leases *leases; /* of the db; borrowed */
    uint64_t newer_index;           /* the first entry that may change the db; 0: none */
    uint32_t crc;                   /* of all records so far */
};

/* Reads the segments of a folder from the applied index on. KV_NOT_FOUND: it has none, or does not
 * exist; KV_CORRUPT, KV_IO, KV_NO_MEMORY. */
int kv_etcd_log_read(struct kv_etcd_log *log,
                     const char *folder,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Reads the next segment. The last one may end with a torn record. Errors do not name the file. */
int kv_etcd_log_read_segment(struct kv_etcd_log *log,
                             int fd,
                             bool is_last,
                             struct kv_error *ret_error) KV_MUST_CHECK;

#endif
