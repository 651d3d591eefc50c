/* What a node shows of users, quotas and the audit log: the answer to UsageReport, and metrics. */
#ifndef KV_NET_USAGE_REPORT_H
#define KV_NET_USAGE_REPORT_H

#include "common/bytes.h"
#include "common/limits.h"
#include "proto/kv.pb-c.h"

struct kv_directory;
struct kv_server;

/* The memory of the newest UsageReportResult. */
struct kv_usage_report {
    Kv__Usage rows[2 * KV_USAGE_ROWS_MAX];
    Kv__Usage *pointers[2 * KV_USAGE_ROWS_MAX];
};

/* A copy of the fullest quotas, for another thread than the core. */
struct kv_quota_rows {
    size_t n;
    struct kv_quota_row {
        char label[5 * KV_AUDIT_KEY_BYTES + 16]; /* the prefix, escaped */
        uint64_t used[3], limit[3];              /* by enum kv_quota_amount */
        uint64_t refused;
    } rows[KV_USAGE_ROWS_MAX];
};

/* On the core. The result borrows from the server until the end of the turn. */
void kv_usage_fill_report(struct kv_server *server, Kv__UsageReportResult *result);
/* On the core. A server without a node has no rows. */
void kv_usage_copy_quotas(const struct kv_server *server, struct kv_quota_rows *ret_rows);
/* Appends the metrics. On the thread that holds `directory`. KV_TOO_LARGE, KV_NO_MEMORY: of the
 * page. */
int kv_usage_metrics(struct kv_buf *page,
                     const struct kv_server *clients,
                     const struct kv_directory *directory,
                     const struct kv_quota_rows *quotas) KV_MUST_CHECK;

#endif
