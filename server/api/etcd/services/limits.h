/* The limits of etcd clients, each with its reason (docs/internals/etcd.md). */
#ifndef KV_API_ETCD_SERVICES_LIMITS_H
#define KV_API_ETCD_SERVICES_LIMITS_H

#include "common/limits.h"

#define KV_ETCD_METHODS_MAX 96u                /* rows of the table, which are counted one by one */
#define KV_ETCD_ANSWER_BYTES_MAX 2147483647u   /* of one response of Range, as in etcd */
#define KV_ETCD_SORTED_BYTES_MAX (64 * KV_MIB) /* of keys that a call sorts in its own memory */
#define KV_ETCD_PIECE_KEYS 1000u               /* of a part, or a response of RangeStream */
/* Events of unfinished revisions that one Watch RPC collects, since a revision leaves as a whole.
 */
#define KV_ETCD_JOINED_BYTES_MAX (64 * KV_MIB)
#define KV_ETCD_FRAGMENT_BYTES (1536 * KV_KIB) /* of a response with `fragment`, as in etcd */
#define KV_ETCD_PROGRESS_WAITING_MAX 128u /* requests of one Watch RPC: more get no own answer */
#define KV_ETCD_LOCK_LEASE_MS 60000u      /* of a lock or campaign without a lease, as in etcd */
#define KV_ETCD_LOCK_TRIES_MAX                                        \
    8u /* of a waiting contender's command: a minute without a leader \
        */

/* --- the JSON gateway --- */
#define KV_GATEWAY_MESSAGES_MAX 16384u /* of one body: as many watches as a connection may have */
#define KV_GATEWAY_SCRAPES_MAX 4u      /* of a connection at once: each page takes about 2 ms */
#define KV_JSON_VALUES_MAX 262144u     /* of one text: twice the largest transaction; about 20 ms */
#define KV_JSON_DEPTH_MAX 32u /* objects and arrays: the deepest transaction has 14 levels */

#endif
