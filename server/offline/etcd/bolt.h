/* Reads a file of bbolt, the B+tree in which etcd keeps its state (docs/internals/migration.md).
 * No byte of the file is trusted. Synchronous, on the calling thread. Errors do not name the file.
 */
#ifndef KV_OFFLINE_ETCD_BOLT_H
#define KV_OFFLINE_ETCD_BOLT_H

#include "common/bytes.h"

struct kv_bolt {
    int fd; /* borrowed */
    uint32_t page_bytes;
    uint64_t n_pages;
    uint64_t root_page;
    bool has_checksum; /* the SHA-256 that ends a snapshot of etcd; it is verified */
    bool is_copy;      /* it ends with its last page, and has one root in both meta pages */
};

/* One pair of a bucket. The slices are valid during the call that gets them. */
struct kv_bolt_item {
    struct kv_slice key, value;
    uint64_t offset; /* of the value in the file */
};

/* Returns 0 for the next item, or a status that ends the walk. */
typedef int (*kv_bolt_visit_fn)(void *arg,
                                const struct kv_bolt_item *item,
                                struct kv_error *ret_error);

/* Tells whether the file has bbolt's magic number in one of its two meta pages. */
bool kv_bolt_is_file(int fd);
/* Checks the meta pages, the size and the checksum. KV_CORRUPT; KV_UNSUPPORTED: another version of
 * the format; KV_IO, KV_NO_MEMORY. */
int kv_bolt_open(int fd, struct kv_bolt *ret_bolt, struct kv_error *ret_error) KV_MUST_CHECK;
/* Visits the items of a top-level bucket by ascending key. KV_WRONG_TYPE: there is no such bucket;
 * KV_CORRUPT, KV_IO, KV_NO_MEMORY, and the errors of `visit`. */
int kv_bolt_walk(const struct kv_bolt *bolt,
                 const char *bucket,
                 kv_bolt_visit_fn visit,
                 void *arg,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Appends bytes of any file to the buffer. KV_CORRUPT: the file ends earlier; KV_IO, KV_NO_MEMORY.
 */
int kv_bolt_read(int fd,
                 uint64_t offset,
                 size_t size,
                 struct kv_buf *buf,
                 struct kv_error *ret_error) KV_MUST_CHECK;

#endif
