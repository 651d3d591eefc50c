/* The limits of Memcached clients, each with its reason (docs/internals/memcached.md). */
#ifndef KV_API_MEMCACHED_COMMANDS_LIMITS_H
#define KV_API_MEMCACHED_COMMANDS_LIMITS_H

#include "common/limits.h"

#define KV_MEMCACHED_KEY_BYTES_MAX 250u              /* as in memcached */
#define KV_MEMCACHED_LINE_BYTES_MAX (16 * KV_KIB)    /* what memcached reads at a time */
#define KV_MEMCACHED_GET_LINE_BYTES_MAX (4 * KV_MIB) /* of get and gat: 16,000 longest keys */
#define KV_MEMCACHED_GET_KEYS_MAX 1024u       /* of one request; a longer get takes several */
#define KV_MEMCACHED_WORDS_MAX 19u            /* of a meta command, as in memcached */
#define KV_MEMCACHED_OPAQUE_BYTES_MAX 32u     /* with its letter O, as in memcached */
#define KV_MEMCACHED_FLUSH_PIECE_KEYS 8192u   /* of one request of flush_all: about 1 ms */
#define KV_MEMCACHED_FLUSH_PIECES_MAX 100000u /* ends a flush that writers keep up with */

#endif
