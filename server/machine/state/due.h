/* What a linearizable read needs to be exact about time (docs/internals/expiry.md). now_ms is the
 * leader's cluster time, which is ahead of the log's. Core thread, between commands. */
#ifndef KV_MACHINE_DUE_H
#define KV_MACHINE_DUE_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>

struct kv_machine;

/* The keys and ranges that one try of a read looks up: a few milliseconds. */
enum { KV_DUE_NEEDS_MAX = 8192 };

/* How far a waiting read is known to have no due key. The read's owner frees it. */
struct kv_due_progress;

struct kv_due_read {
    const Kv__Request *request; /* valid */
    int64_t now_ms;
    /* It runs by kv_machine_try_read(). That hides flushed keys, and gives a script up if a call
     * meets a due key. A reader can do neither. */
    bool is_trial;
    struct kv_due_progress **progress; /* points to NULL at the first try; may be NULL */
};

/* Tells whether the read must try again after the next entry. It might see a flushed key, or a key,
 * field or lease whose deadline is before now_ms. Each try does bounded work. */
bool kv_machine_read_waits(struct kv_machine *machine, const struct kv_due_read *read);
/* The same for a read that is no trial, and keeps no progress. */
bool kv_machine_meets_due(struct kv_machine *machine, const Kv__Request *request, int64_t now_ms);
/* Tells whether keys are flushed and not yet removed (flush.h). */
bool kv_machine_is_flushing(const struct kv_machine *machine);
/* Makes the next reads count remaining times from now_ms. The caller sets 0 again
 * before the machine applies anything. */
void kv_machine_set_read_time(struct kv_machine *machine, int64_t now_ms);

#endif
