/* A record: one version of one key, immutable, in one allocation: header, key, value, and the times
 * that it has. It points to the version that it replaced, as long as history keeps that. */
#ifndef KV_MACHINE_RECORD_H
#define KV_MACHINE_RECORD_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/memory/slabs.h"

#include <stdbool.h>
#include <stddef.h>

/* As enum Type of kv.proto. */
enum kv_machine_type {
    KV_MACHINE_TYPE_NONE,
    KV_MACHINE_TYPE_STRING,
    KV_MACHINE_TYPE_COUNTER,
    KV_MACHINE_TYPE_HASH,
    KV_MACHINE_TYPE_LIST,
    KV_MACHINE_TYPE_SET,
    KV_MACHINE_TYPE_ZSET,
    KV_MACHINE_TYPE_LIMITER,
    KV_MACHINE_TYPE_STREAM,
};

/* Types of records that no command sees. */
enum {
    KV_RECORD_NAME = 14,   /* an event without its value, life and type (pack/chunk.h) */
    KV_RECORD_SERIES = 15, /* packed older versions (pack/series.h) */
};

#define KV_VERSION_MAX ((UINT64_C(1) << 40) - 1)

struct kv_record {
    struct kv_record *older; /* see kv_record_older() */
    int64_t mod_revision;
    int64_t create_revision;
    union {
        struct {
            uint64_t version : 40; /* of a key; other records have the size of a long key here */
            uint64_t is_large : 1; /* a collection with records for its elements: struct kv_large */
            uint64_t by_redis : 1;
            uint64_t superseded : 1; /* a later record of the same revision has replaced it */
            uint64_t drops : 1; /* the large collection that it replaced ended with this change */
            uint64_t is_element : 1; /* of the tree of elements, not a key's */
            uint64_t is_short : 1;   /* its class of history (past/past.h); else it is long */
            uint64_t tombstone : 1;  /* the key was deleted at mod_revision */
            uint64_t expired : 1;    /* a key's tombstone: its time, or its lease's, was over */
            uint64_t short_key_size : 16; /* see kv_record_key_size() */
        };
        struct {
            uint64_t : 40;
            uint64_t state_bits : 8; /* from is_large to expired */
        };
        struct {
            uint64_t : 47;
            /* A live string has this in place of `expired`: JsonEdit has made it on this node. It
             * is in no hash and no snapshot. */
            uint64_t is_compact_json : 1;
        };
    };
    union {
        struct {
            uint32_t value_size : 24;
            uint32_t has_expiry : 1; /* it ends at a time of its own ... */
            uint32_t has_lease : 1;  /* ... or with a lease */
            uint32_t has_fields : 1; /* a large hash with times of fields, a stream with garbage */
            uint32_t has_flags : 1;  /* a number of the client's */
            uint32_t type : 4;
        };
        struct {
            uint32_t : 24;
            uint32_t life_bits : 4; /* all has_* */
        };
    };
    uint8_t bytes[]; /* key, value, then 8 bytes for each has_* */
};
_Static_assert(KV_VALUE_BYTES_MAX < 1 << 24, "the size of a value fits its bits");
_Static_assert(KV_LONG_KEY_BYTES_MAX < UINT16_MAX, "a key keeps its version");
_Static_assert(offsetof(struct kv_record, bytes) == 36, "a record costs no more than it must");

/* When a record ends, and what else a client gave it beside its value; 0 each: nothing. What is 0
 * takes no memory. */
struct kv_life {
    int64_t expires_at_ms; /* cluster time; then lease_id is 0 */
    int64_t lease_id;
    int64_t fields_due_ms; /* of a large hash: the least expires_at_ms of its fields; of a stream:
                              since when it has garbage */
    uint64_t flags;        /* of a string: they mean something to clients alone */
    bool by_redis;         /* a key that was last written through the Redis port */
    bool is_short;         /* as in the record */
};

static inline bool kv_record_has_expired(const struct kv_record *record)
{
    return record->tombstone && record->expired;
}

/* Only elements and their indexes have keys that do not fit 16 bits, and they have no version. */
static inline size_t kv_record_key_size(const struct kv_record *record)
{
    return __builtin_expect(record->short_key_size < UINT16_MAX, 1) ? record->short_key_size
                                                                    : (size_t)record->version;
}

static inline struct kv_slice kv_record_key(const struct kv_record *record)
{
    return (struct kv_slice){record->bytes, kv_record_key_size(record)};
}

static inline bool kv_record_has_same_key(const struct kv_record *a, const struct kv_record *b)
{
    return a->is_element == b->is_element && kv_slice_equal(kv_record_key(a), kv_record_key(b));
}

/* Also tells the class of a version from before short history was turned on. */
static inline bool kv_record_is_short(const struct kv_record *record)
{
    return record->is_short || record->by_redis;
}

/* An event of a key is long if its new or its replaced live version is. An element has the class of
 * its event. `older` may be NULL. */
static inline bool kv_event_is_short(const struct kv_record *record, const struct kv_record *older)
{
    return record->is_short &&
           (record->is_element || !older || older->tombstone || kv_record_is_short(older));
}

/* Marks the older one (may be NULL) if both are of one revision: it is of the entry being applied,
 * so no pin has seen it, and it is undone together with the newer one. */
static inline void kv_record_supersede(struct kv_record *older, const struct kv_record *newer)
{
    if (older && older->mod_revision == newer->mod_revision) {
        older->superseded = 1;
    }
}

static inline struct kv_slice kv_record_value(const struct kv_record *record)
{
    return (struct kv_slice){record->bytes + kv_record_key_size(record), record->value_size};
}

static inline size_t kv_record_life_bytes(const struct kv_record *record)
{
    static const uint8_t sizes[] = {0, 8, 8, 16, 8, 16, 16, 24, 8, 16, 16, 24, 16, 24, 24, 32};

    return sizes[record->life_bits];
}

/* In memory. */
static inline size_t kv_record_size(const struct kv_record *record)
{
    return offsetof(struct kv_record, bytes) + kv_record_key_size(record) + record->value_size +
           kv_record_life_bytes(record);
}

/* Of NULL: it never ends. */
struct kv_life kv_record_life(const struct kv_record *record);
/* The earliest deadline that the record itself tells; INT64_MAX: none. A lease's is not known here.
 */
int64_t kv_record_due_ms(const struct kv_record *record);

/* The value of a large collection's record: four numbers, little endian. */
struct kv_large {
    uint64_t id;    /* its elements' keys begin with it; never used again */
    uint64_t count; /* live elements */
    uint64_t bytes; /* the sum of their costs ... */
    uint64_t hash;  /* ... and of their hashes */
};
enum {
    KV_LARGE_BYTES = 32,
    KV_STREAM_HEAD_BYTES = 80, /* follow in a stream's record; the first number is its length */
};

static inline struct kv_large kv_record_large(const struct kv_record *record)
{
    const uint8_t *p = kv_record_value(record).data;

    return (struct kv_large){
        kv_get_u64(p), kv_get_u64(p + 8), kv_get_u64(p + 16), kv_get_u64(p + 24)};
}

static inline bool kv_record_has_same_collection(const struct kv_record *a,
                                                 const struct kv_record *b)
{
    return a->is_large && b->is_large && kv_record_large(a).id == kv_record_large(b).id;
}

/* What it counts against limits: by content, never by allocator. */
static inline uint64_t kv_record_cost(const struct kv_record *record)
{
    return 40 + kv_record_key_size(record) + (uint64_t)record->value_size +
           kv_record_life_bytes(record);
}

/* Key, value, and the elements that belong to it. */
static inline uint64_t kv_record_data_bytes(const struct kv_record *record)
{
    return kv_record_key_size(record) + (uint64_t)record->value_size +
           kv_record_life_bytes(record) + (record->is_large ? kv_record_large(record).bytes : 0);
}

/* See types/string.h. */
static inline bool kv_record_is_paged(const struct kv_record *record)
{
    return record && record->is_large && record->type == KV_MACHINE_TYPE_STRING;
}

/* Returns the size of a string in either form; of other types, that of the record's value. */
static inline uint64_t kv_record_length(const struct kv_record *record)
{
    return kv_record_is_paged(record) ? kv_get_u64(kv_record_value(record).data + KV_LARGE_BYTES)
                                      : record->value_size;
}

/* Returns what a key counts for in quotas and KeySize. Pages never count more than their string. */
static inline uint64_t kv_record_quota_bytes(const struct kv_record *record)
{
    const uint64_t cost = kv_record_cost(record);
    const uint64_t stored = cost + (record->is_large ? kv_record_large(record).bytes : 0);
    const uint64_t flat = cost - record->value_size + kv_record_length(record);

    return kv_record_is_paged(record) && flat < stored ? flat : stored;
}

const char *kv_machine_type_name(enum kv_machine_type type);
static inline bool kv_machine_type_is_collection(enum kv_machine_type type)
{
    return type == KV_MACHINE_TYPE_HASH || type == KV_MACHINE_TYPE_LIST ||
           type == KV_MACHINE_TYPE_SET || type == KV_MACHINE_TYPE_ZSET ||
           type == KV_MACHINE_TYPE_STREAM;
}
/* Elements of a collection, entries of a stream; 0 for other types. */
static inline uint64_t kv_record_elements(const struct kv_record *record)
{
    if (!kv_machine_type_is_collection((enum kv_machine_type)record->type)) {
        return 0;
    }
    if (record->type == KV_MACHINE_TYPE_STREAM) {
        return kv_get_u64(kv_record_value(record).data + KV_LARGE_BYTES);
    }
    return record->is_large ? kv_record_large(record).count : *kv_record_value(record).data;
}

/* The key of a large collection's element: the collection's number, 8 bytes, big endian, then the
 * element's name. */
enum { KV_COLLECTION_ID_BYTES = 8 };
static inline struct kv_slice kv_element_name(const struct kv_record *record)
{
    return kv_slice_of(record->bytes + KV_COLLECTION_ID_BYTES,
                       kv_record_key_size(record) - (size_t)KV_COLLECTION_ID_BYTES);
}

/* The value's bytes are not set. Never NULL: without memory the process ends, since skipping a
 * change would let nodes diverge. */
struct kv_record *kv_record_new(struct kv_slabs *slabs, struct kv_slice key, size_t value_size);
struct kv_record *kv_record_new_living(struct kv_slabs *slabs,
                                       struct kv_slice key,
                                       size_t value_size,
                                       const struct kv_life *life);
/* Into the slabs that it is from; takes NULL. */
void kv_record_free(struct kv_slabs *slabs, struct kv_record *record);
/* As kv_slabs_move(). */
struct kv_record *kv_record_move(struct kv_slabs *slabs, struct kv_record *record);
/* Work in the background: to read a record's head, which is not in the cache, to pack the record,
 * and to move it. */
enum { KV_RECORD_LOOK_WORK = 16, KV_RECORD_PACK_WORK = 24 };
static inline size_t kv_record_move_work(const struct kv_record *record)
{
    return KV_RECORD_LOOK_WORK + kv_record_cost(record) / 16;
}
/* Of a live record's content, for the state hash. A large collection's tells that of its elements.
 */
uint64_t kv_record_hash(const struct kv_record *record);
/* Of its key, mod_revision and class. */
uint64_t kv_record_name_hash(const struct kv_record *record);

#endif
