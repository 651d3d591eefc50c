/* Slots divide the names of keys and channels among shards. Pure; any thread. */
#ifndef KV_PROTO_SLOT_H
#define KV_PROTO_SLOT_H

#include "common/bytes.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"

enum {
    KV_SLOTS = 16384,        /* those of Redis Cluster */
    KV_HOME_SLOT = KV_SLOTS, /* of the names with a home prefix */
    KV_ALL_SLOTS = KV_SLOTS + 1,
    KV_SLOT_SET_BYTES = (KV_ALL_SLOTS + 7) / 8,
    KV_HOME_SHARD = 1,
    KV_SHARDS_MAX = 128,
    KV_HOMES_MAX = 32,
    KV_HOME_BYTES_MAX = 128,
};

/* The home prefixes. Zero-initialise; may be copied. */
struct kv_homes {
    size_t n;
    uint8_t first_bytes[256 / 8]; /* a bitmap, which spares most names the comparisons */
    uint8_t sizes[KV_HOMES_MAX];
    uint8_t prefixes[KV_HOMES_MAX][KV_HOME_BYTES_MAX];
};

static inline struct kv_slice kv_homes_at(const struct kv_homes *homes, size_t i)
{
    return kv_slice_of(homes->prefixes[i], homes->sizes[i]);
}

/* Gives the prefixes that kvd's own features use. */
void kv_homes_default(struct kv_homes *ret_homes);
/* Ignores a prefix that is there. KV_INVALID, KV_TOO_LARGE. */
int kv_homes_add(struct kv_homes *homes,
                 struct kv_slice prefix,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes the list of a message. Errors as of kv_homes_add(). */
int kv_homes_of(const ProtobufCBinaryData *prefixes,
                size_t n,
                struct kv_homes *ret_homes,
                struct kv_error *ret_error) KV_MUST_CHECK;
/* Tells whether the name begins with a home prefix. */
bool kv_homes_have(const struct kv_homes *homes, struct kv_slice name);

/* Returns what stands between the first "{" and the next "}". Empty: the name has no tag. */
struct kv_slice kv_slot_tag(struct kv_slice name);
/* Returns the slot that a client of Redis Cluster computes. */
unsigned kv_slot_hash(struct kv_slice name);
/* Returns the slot of a key or channel, which may be KV_HOME_SLOT. */
unsigned kv_slot_of(const struct kv_homes *homes, struct kv_slice name);

static inline bool kv_slot_is_served(unsigned state)
{
    return state == KV__SLOT_STATE__SLOT_OWNED || state == KV__SLOT_STATE__SLOT_LEAVING;
}

/* A set of slots, as kv.proto has it. Zero-initialise. */
struct kv_slot_set {
    uint8_t bits[KV_SLOT_SET_BYTES];
};

static inline void kv_slot_set_add(struct kv_slot_set *set, unsigned slot)
{
    set->bits[slot / 8] |= (uint8_t)(1u << slot % 8);
}

static inline bool kv_slot_set_has(const struct kv_slot_set *set, unsigned slot)
{
    return set->bits[slot / 8] >> slot % 8 & 1;
}

/* The same for the field of a message. */
static inline bool kv_slot_is_listed(ProtobufCBinaryData slots, unsigned slot)
{
    return slot / 8 < slots.len && slots.data[slot / 8] >> slot % 8 & 1;
}

unsigned kv_slot_set_count(const struct kv_slot_set *set);
/* Returns the field of a message, which borrows the set. */
ProtobufCBinaryData kv_slot_set_field(const struct kv_slot_set *set);
/* False: the field is too long, or lists a slot that does not exist. */
bool kv_slot_set_of(ProtobufCBinaryData slots, struct kv_slot_set *ret_set) KV_MUST_CHECK;

#endif
