/* The limits of the console, each with its reason (docs/internals/console.md). */
#ifndef KV_API_ADMIN_CONSOLE_LIMITS_H
#define KV_API_ADMIN_CONSOLE_LIMITS_H

#include "common/limits.h"

#define KV_CONSOLE_REQUESTS_MAX \
    32u /* in progress on a node: the other connections are for probes */
#define KV_CONSOLE_ROWS_MAX                                               \
    100u /* keys, elements or events of an answer: under 1 ms of the core \
          */
#define KV_CONSOLE_EVENT_ELEMENTS_MAX 5u          /* of each list within an event: one line */
#define KV_CONSOLE_WHOLE_BYTES_MAX (128 * KV_KIB) /* of a string that is shown whole, or edited */
#define KV_CONSOLE_VALUE_BYTES_MAX (16 * KV_KIB)  /* shown of a longer one: several screens */
#define KV_CONSOLE_VERSIONS_MAX 6u                /* of an answer: five differences, up to 1 MiB */
#define KV_CONSOLE_SEARCH_KEYS_MAX 10000u         /* examined for an answer: a few ms of a worker */
#define KV_CONSOLE_ELEMENT_BYTES_MAX 256u         /* shown of an element, or of an event's value */
#define KV_CONSOLE_NAME_BYTES_MAX 1024u /* of a field's name or a member that is sent whole */
#define KV_CONSOLE_EDITED_BYTES_MAX                                                  \
    (64 * KV_KIB)                     /* of an element: it fits a body with its name \
                                       */
#define KV_CONSOLE_PROBES_MAX 40u     /* pages that one step of a search reads: about 1 ms */
#define KV_CONSOLE_SCAN_KEYS_MAX 500u /* listed, measured or named at once: under 1 ms */
#define KV_CONSOLE_LEASES_MAX 50u     /* of a page; each takes a request of its own */
#define KV_CONSOLE_CLIENTS_MAX 10000u /* that pages reach: the most that Activity lists */
#define KV_CONSOLE_CREDIT_BYTES (256 * KV_KIB) /* of a watch: about 2 ms of the http thread */
#define KV_CONSOLE_POLL_MS 3000u   /* a poll without events: then a closed page frees its place */
#define KV_CONSOLE_SAMPLE_MS 1000u /* of counting changes by prefix, as in kvctl top */
/* Of a request to the http port: the longest key as base64, and the fields of a browser. */
#define KV_CONSOLE_HEAD_BYTES_MAX (KV_LONG_KEY_BYTES_MAX / 3 * 4 + 8 * KV_KIB)

#endif
