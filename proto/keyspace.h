/* What the state machine, the node and the front of redis agree on: the keys of databases, the
 * mark of JSON documents, and the bits of the setting keyspace-events. */
#ifndef KV_PROTO_KEYSPACE_H
#define KV_PROTO_KEYSPACE_H

#include "common/bytes.h"
#include "common/limits.h"

#include <string.h>

/* The keys of databases 1 to 15 begin with this, and then have a byte with the number. */
#define KV_DATABASE_PREFIX "\xff\xffkvd\0d"
enum { KV_DATABASE_BYTES = sizeof KV_DATABASE_PREFIX };
/* No key of database 0 begins with so many bytes of that prefix. */
enum { KV_RESERVED_BYTES = KV_DATABASE_BYTES - 2 };

/* The store has no empty key. This one stands for that of database 0. */
#define KV_EMPTY_KEY "\xff\xffkvd\1"

static inline bool kv_keyspace_is_empty_key(struct kv_slice key)
{
    return key.size == sizeof KV_EMPTY_KEY - 1 && memcmp(key.data, KV_EMPTY_KEY, key.size) == 0;
}

/* Turns a key into the name that a client of Redis knows, and returns its database. */
static inline uint8_t kv_keyspace_split(struct kv_slice *key)
{
    const bool has_prefix = key->size >= KV_DATABASE_BYTES &&
                            memcmp(key->data, KV_DATABASE_PREFIX, KV_DATABASE_BYTES - 1) == 0;
    const uint8_t database = has_prefix ? key->data[KV_DATABASE_BYTES - 1] : 0;

    if (database > 0) {
        *key = kv_slice_of(key->data + KV_DATABASE_BYTES, key->size - KV_DATABASE_BYTES);
    } else if (kv_keyspace_is_empty_key(*key)) {
        key->size = 0;
    }
    return database;
}

/* The flags of a string that is a JSON document for clients of Redis, from this machine version on.
 * The upper bits are random. The lower 34 bits are those of Memcached's items, and are zero. */
#define KV_JSON_MARK UINT64_C(0x6a3d91c000000000)
enum { KV_JSON_VERSION = 12 };

/* What INFO shows of the keys. */
struct kv_keyspace_counts {
    uint64_t keys[KV_REDIS_DATABASES];
    uint64_t expiring[KV_REDIS_DATABASES]; /* with a TTL of their own */
    uint64_t with_expiring_fields[KV_REDIS_DATABASES];
    /* Of this node. */
    uint64_t unsaved_revisions;   /* after its newest snapshot */
    uint64_t freeing_collections; /* have left the history; their elements are freed in steps */
    /* Not of the state: since the machine was opened or loaded. */
    uint64_t hits, misses; /* of the reads that this node has answered */
    uint64_t expired_fields;
    uint64_t freed_collections;
};

/* The letters of notify-keyspace-events. The first one is the lowest bit of the setting. */
#define KV_KEYSPACE_LETTERS "g$lshzxetdnKEm"

/* 0: it is no such letter. */
static inline uint64_t kv_keyspace_bit(char letter)
{
    const char *letters = KV_KEYSPACE_LETTERS;
    const char *found = letter ? strchr(letters, letter) : NULL;

    return found ? UINT64_C(1) << (found - letters) : 0;
}

#endif
