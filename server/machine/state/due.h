/* What a linearizable read needs to be exact about time (docs/internals/expiry.md). now_ms is the
 * leader's cluster time, which is ahead of the log's. Core thread, between commands. */
#ifndef KV_MACHINE_DUE_H
#define KV_MACHINE_DUE_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>

struct kv_machine;

/* Tells whether a valid read might see a key, field or lease whose deadline is before now_ms. */
bool kv_machine_meets_due(struct kv_machine *machine, const Kv__Request *request, int64_t now_ms);
/* Makes the next reads count remaining times from now_ms. The caller sets 0 again
 * before the machine applies anything. */
void kv_machine_set_read_time(struct kv_machine *machine, int64_t now_ms);

#endif
