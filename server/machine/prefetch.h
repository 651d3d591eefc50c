/* A look-up in a large store mostly waits for memory. The waits of requests that run one after the
 * other can overlap. Changes no state. Core thread. */
#ifndef KV_MACHINE_PREFETCH_H
#define KV_MACHINE_PREFETCH_H

#include "server/machine/machine.h"

enum { KV_PREFETCH_REQUESTS = 16 };

/* Fetches into the processor's cache what up to KV_PREFETCH_REQUESTS requests will look at. */
void kv_machine_prefetch(struct kv_machine *machine, const Kv__Request *const *requests, size_t n);

#endif
