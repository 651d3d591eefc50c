/* Connects to a name that has several addresses, for callers that may block. Any thread. */
#ifndef KV_COMMON_DIAL_H
#define KV_COMMON_DIAL_H

#include <stdbool.h>

struct addrinfo;

/* An address that is silent for so long gets the next one beside it (RFC 8305, section 5). */
enum { KV_DIAL_NEXT_MS = 250 };

/* Returns a blocking TCP socket to the first of the addresses that accepts, or -1 with errno. The
 * last attempt gets timeout_ms. is_stopped may be NULL; once it says true, errno is EINTR. */
int kv_dial(const struct addrinfo *addresses, int timeout_ms, bool (*is_stopped)(void));

#endif
