/* A hash table of the members of one object, by their names. */
#ifndef KV_COMMON_JSON_MEMBERS_H
#define KV_COMMON_JSON_MEMBERS_H

#include "common/json/document.h"

#include <string.h>

struct kv_json_name {
    uint32_t at; /* of its opening quote; 0: a free slot */
    uint32_t hash;
};

/* The caller sets `json`, and zeroes the rest. */
struct kv_json_members {
    const struct kv_json *json;
    struct kv_json_list slots; /* of struct kv_json_name */
    size_t n_slots;
};

/* Hashes the name [at, end) of a text. Unlike XXH3, this has no branch for up to 16 bytes. */
static inline struct kv_json_name kv_json_name(struct kv_slice text, size_t at, size_t end)
{
    const uint64_t factor = UINT64_C(0x9e3779b97f4a7c15);
    const size_t size = end - at, n_first = size < 8 ? size : 8;
    const uint8_t *name = text.data + at;
    const uint64_t kept = UINT64_MAX >> (64 - 8 * n_first);
    uint8_t padded[8] = {0};
    uint64_t hash;

    if (text.size - at < sizeof padded) {
        name = memcpy(padded, name, size);
    }
    hash = ((kv_get_u64(name) & kept) + size) * factor;
    for (size_t i = 8; i + 8 < size; i += 8) {
        hash = (hash ^ hash >> 32 ^ kv_get_u64(name + i)) * factor;
    }
    hash = (hash ^ hash >> 32 ^ (kv_get_u64(name + size - n_first) & kept)) * factor;
    return (struct kv_json_name){(uint32_t)at, (uint32_t)(hash >> 32)};
}

/* Empties the table, and makes room for n members. */
static inline bool kv_json_members_reset(struct kv_json_members *members, size_t n)
{
    const size_t size = (2 * n + 1) * sizeof(struct kv_json_name);

    if (!kv_json_reserve(members->json->work, &members->slots, size)) {
        return false;
    }
    memset(members->slots.data, 0, size);
    members->n_slots = size / sizeof(struct kv_json_name);
    return true;
}

/* Returns the slot that has a name of `owner`, or else the free slot for it. Collisions cost steps,
 * so names that were chosen to collide end the command. */
static inline struct kv_json_name *kv_json_members_slot(const struct kv_json_members *members,
                                                        const struct kv_json *owner,
                                                        struct kv_json_name name)
{
    enum { COLLISION_STEPS = 4 };
    struct kv_json_name *slots = members->slots.data;
    size_t i = (size_t)((uint64_t)name.hash * members->n_slots >> 32);

    while (
        slots[i].at != 0 && kv_json_spend(owner->work, COLLISION_STEPS) &&
        (slots[i].hash != name.hash ||
         !kv_slice_has_prefix(kv_slice_after(members->json->text, slots[i].at),
                              kv_json_span(owner, name.at, kv_json_string_end(owner, name.at))))) {
        i = i + 1 < members->n_slots ? i + 1 : 0;
    }
    return &slots[i];
}

#endif
