/* Checks a request without a cluster, for `kvctl apply`. Pure; any thread. */
#ifndef KV_OFFLINE_VALIDATE_H
#define KV_OFFLINE_VALIDATE_H

#include "common/status.h"
#include "proto/kv.pb-c.h"

/* Returns the error with which every cluster of this release refuses the request, or 0. */
int kv_offline_validate(const Kv__Request *request, struct kv_error *ret_error) KV_MUST_CHECK;
/* Tells whether a cluster can protect so many prefixes, of so many bytes together. */
bool kv_offline_can_protect(size_t n_prefixes, size_t size_bytes);

#endif
