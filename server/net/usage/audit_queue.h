/* Lines of the audit log that wait for their file: a ring of bytes, and a table that counts equal
 * lines. No lock, clock or file: audit_log.c adds them. See docs/internals/rates.md. */
#ifndef KV_NET_AUDIT_QUEUE_H
#define KV_NET_AUDIT_QUEUE_H

#include "common/bytes.h"
#include "common/limits.h"

/* What happens to a line when there are many. */
enum kv_audit_class {
    KV_AUDIT_EACH,    /* is written */
    KV_AUDIT_BULK,    /* is written, but leaves a quarter of the ring to the other classes */
    KV_AUDIT_REPEATS, /* equal ones are counted, and written once a second */
    KV_AUDIT_REFUSAL, /* likewise; when too many differ, only their beginnings are kept */
};

struct kv_audit_entry {
    enum kv_audit_class cls;
    /* The event and its fields: printable ASCII, at most KV_AUDIT_TEXT_BYTES_MAX. */
    struct kv_slice text;
    size_t equal_size;  /* entries are equal if these first bytes are */
    size_t coarse_size; /* the beginning that is kept of a refusal; at most equal_size */
};

struct kv_audit_time {
    uint64_t steady_ms;
    int64_t wall_ms; /* since 1970 */
};

struct kv_audit_queue;

/* Returns NULL without memory. */
struct kv_audit_queue *kv_audit_queue_new(size_t ring_bytes);
void kv_audit_queue_free(struct kv_audit_queue *queue);

/* Copies the entry. A line that finds no room is lost, and the next line has the number. */
void kv_audit_queue_add(struct kv_audit_queue *queue,
                        const struct kv_audit_entry *entry,
                        struct kv_audit_time now);
/* Adds the lines of counts that are due; with is_last, of all counts. Returns the steady time of
 * the next call; UINT64_MAX: none is needed before the next entry. */
uint64_t kv_audit_queue_tick(struct kv_audit_queue *queue, struct kv_audit_time now, bool is_last);
/* Moves whole lines into `to`, and returns their size. size: at least KV_AUDIT_LINE_BYTES_MAX. */
size_t kv_audit_queue_take(struct kv_audit_queue *queue, char *to, size_t size);
/* Returns the number of lines that were ever lost. */
uint64_t kv_audit_queue_lost(const struct kv_audit_queue *queue);

#endif
