/* The limits of Memcached clients, each with its reason (docs/internals/memcached.md). */
#ifndef KV_API_MEMCACHED_COMMANDS_LIMITS_H
#define KV_API_MEMCACHED_COMMANDS_LIMITS_H

#include "common/limits.h"

#define KV_MEMCACHED_KEY_BYTES_MAX 250u               /* as in memcached */
#define KV_MEMCACHED_LINE_BYTES_MAX (16 * KV_KIB)     /* what memcached reads at a time */
#define KV_MEMCACHED_GET_LINE_BYTES_MAX (12 * KV_MIB) /* of get and gat: 50,000 longest keys */
#define KV_MEMCACHED_GET_KEYS_MAX 1024u       /* of one request; a longer get takes several */
#define KV_MEMCACHED_WORDS_MAX 19u            /* of a meta command, as in memcached */
#define KV_MEMCACHED_OPAQUE_BYTES_MAX 32u     /* with its letter O, as in memcached */
#define KV_MEMCACHED_FLUSH_PIECE_KEYS 8192u   /* of one request of flush_all: about 1 ms */
#define KV_MEMCACHED_FLUSH_PIECES_MAX 100000u /* ends a flush that writers keep up with */
#define KV_MEMCACHED_DUMP_PIECE_KEYS 1024u    /* of one request of a dump: about 100 KiB of lines */
/* Beyond each exptime of memcached, which has 32 bits. Sums of such times do not overflow. */
#define KV_MEMCACHED_TTL_MAX_MS (UINT32_MAX * UINT64_C(1000))
/* Of a message of PLAIN: two names and a password. */
#define KV_MEMCACHED_SASL_BYTES_MAX (2 * (KV_USER_NAME_BYTES_MAX + 1) + KV_PASSWORD_BYTES_MAX)

_Static_assert(KV_MEMCACHED_GET_LINE_BYTES_MAX >=
                   KV_MEMCACHED_LINE_BYTES_MAX + KV_VALUE_BYTES_MAX + 2,
               "a get is the longest command");

#endif
