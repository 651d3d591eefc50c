/* Users' names in messages. */
#ifndef KV_COMMON_QUOTE_H
#define KV_COMMON_QUOTE_H

#include "common/bytes.h"
#include "common/limits.h"

/* Writes the beginning of a key or topic for a message, in quotes and as ASCII. */
enum { KV_QUOTED_NAME_BYTES = 4 * KV_TRIAL_NAME_BYTES + 12 };
void kv_quote_name(struct kv_slice name, char *text, size_t size);

#endif
