/* The audit log's file and the thread that writes it. No caller ever waits for the file: lines wait
 * in a queue (audit_queue.h), and are lost when that is full. Any thread. */
#ifndef KV_NET_AUDIT_LOG_H
#define KV_NET_AUDIT_LOG_H

#include "server/net/usage/audit_queue.h"

struct kv_audit_log;

/* Opens the file, or creates it with mode 0600. Borrows the path; "": lines go to standard error,
 * with the log. KV_INVALID, KV_NO_MEMORY. */
int kv_audit_log_open(const char *path,
                      struct kv_audit_log **ret_log,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Writes what waits, for at most KV_AUDIT_CLOSE_MS. No other thread uses the log any more. Takes
 * NULL. */
void kv_audit_log_close(struct kv_audit_log *log);

/* Copies the entry. */
void kv_audit_log_add(struct kv_audit_log *log, const struct kv_audit_entry *entry);
/* Makes the writer open the path again. If that fails, the former file stays. Takes NULL. */
void kv_audit_log_reopen(struct kv_audit_log *log);
bool kv_audit_log_has_file(const struct kv_audit_log *log);
/* Returns the number of lines that were ever lost. */
uint64_t kv_audit_log_lost(struct kv_audit_log *log);

#endif
