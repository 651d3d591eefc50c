/* A snapshot of etcd, or the data of a stopped member, for `kvd restore` and `kvd inspect`. Errors
 * name the file. Warnings go to standard error. */
#ifndef KV_OFFLINE_ETCD_SOURCE_H
#define KV_OFFLINE_ETCD_SOURCE_H

#include "server/offline/etcd/state.h"

#include <limits.h>

struct kv_etcd_source {
    char path[PATH_MAX]; /* of the snapshot or the file db */
    int fd;
    struct kv_etcd_state state;
};

/* Tells whether the path is a file of bbolt, or etcd's data directory, its folder member, or its
 * folder snap. The source is then ready for kv_etcd_source_read(), and needs
 * kv_etcd_source_deinit(). */
bool kv_etcd_source_find(const char *path, struct kv_etcd_source *ret_source);
void kv_etcd_source_deinit(struct kv_etcd_source *source);
/* Reads the state, and keeps etcd from opening the file. KV_IN_USE: etcd has it open; the errors of
 * kv_etcd_state_init(). */
int kv_etcd_source_read(struct kv_etcd_source *source, struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks that a restore loses no key. KV_CONDITION_FAILED: the member's log has newer changes; the
 * errors of kv_etcd_state_check_sizes() and kv_etcd_log_read(). */
int kv_etcd_source_check(const struct kv_etcd_source *source,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Prints what the file holds. */
void kv_etcd_source_describe(const struct kv_etcd_source *source, FILE *out);

#endif
