/* Which channels have a subscriber at some node, as a Bloom filter of 64 bits. The leader puts it
 * into its entries, so PUBLISH in a script has the same result on every node. The bits of a name
 * are part of the machine's version. See docs/internals/channels.md. */
#ifndef KV_MACHINE_SCRIPT_SUBSCRIBED_H
#define KV_MACHINE_SCRIPT_SUBSCRIBED_H

#include "common/bytes.h"

enum { KV_SUBSCRIBED_BITS = 64, KV_SUBSCRIBED_VERSION = 11 };

/* Returns the bits that a subscription sets. */
uint64_t kv_subscribed_bits(struct kv_slice name, bool is_pattern);
/* Tells whether a message may have a receiver. False is certain. */
bool kv_subscribed_has(uint64_t filter, struct kv_slice channel);

#endif
