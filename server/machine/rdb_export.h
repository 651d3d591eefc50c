/* Makes an RDB file of a machine's keys and function libraries, in pieces. The file has what the
 * Redis port shows; of a shard, the keys of the slots that it serves. See
 * docs/internals/migration.md.
 *
 * The export checks no permission. It is used by one thread at a time. */
#ifndef KV_MACHINE_RDB_EXPORT_H
#define KV_MACHINE_RDB_EXPORT_H

#include "proto/redis/rdb/write.h"

struct kv_machine;
struct kv_rdb_export;

struct kv_rdb_export_options {
    enum kv_rdb_target target;
    bool has_json;          /* the target has the JSON module; else documents are strings */
    struct kv_slice prefix; /* not empty: only the keys that begin so, and no libraries; borrowed */
    bool skips_keys;        /* only the libraries */
    uint64_t unix_ms;       /* the present time, for a state without the setting `epoch` */
};

/* What the pieces have had so far. */
struct kv_rdb_export_report {
    bool is_complete;
    int64_t revision;
    uint64_t n_keys;
    uint64_t size_bytes;
    /* Of a complete file: what it lacks, as "rate limiters (2), ..."; "": nothing. */
    char left_out[1024];
    bool lacks_field_ttls, lacks_libraries;
    bool needs_target; /* a file for another target would have some of that */
};

/* KV_NO_MEMORY. */
int kv_rdb_export_open(const struct kv_rdb_export_options *options,
                       struct kv_rdb_export **ret_rdb) KV_MUST_CHECK;
/* Takes NULL. Does not look at the machine, which may be gone. */
void kv_rdb_export_close(struct kv_rdb_export *rdb);

/* Appends the next piece of a file that is not complete. A piece has at most 256 KiB and one
 * element, and may be empty. It takes a few milliseconds, and the time to check one JSON document
 * or library.
 *
 * Each call gets the same machine, which nothing else reads or changes from the first call on.
 * After an error the export can only be closed.
 *   KV_CONDITION_FAILED  the machine is a restored shard that awaits its repair
 *   KV_NO_MEMORY         also at the maximum of `out` */
int kv_rdb_export_next(struct kv_rdb_export *rdb,
                       struct kv_machine *machine,
                       struct kv_buf *out,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Borrowed from the export. */
const struct kv_rdb_export_report *kv_rdb_export_report(const struct kv_rdb_export *rdb);

#endif
