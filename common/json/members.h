/* A hash table of the members of one object, by their names. */
#ifndef KV_COMMON_JSON_MEMBERS_H
#define KV_COMMON_JSON_MEMBERS_H

#include "common/json/document.h"
#include "common/math/xxh3.h"

#include <string.h>

/* The caller sets `json`, and zeroes the rest. */
struct kv_json_members {
    const struct kv_json *json;
    struct kv_json_list slots; /* of uint32_t: the offset of a member, or 0 */
    size_t n_slots;
};

/* Empties the table, and makes room for n members. */
static inline bool kv_json_members_reset(struct kv_json_members *members, size_t n)
{
    const size_t size = (4 * n + 1) * sizeof(uint32_t);

    if (!kv_json_reserve(members->json->work, &members->slots, size)) {
        return false;
    }
    memset(members->slots.data, 0, size);
    members->n_slots = size / sizeof(uint32_t);
    return true;
}

/* Returns the slot that has this name with its quotes, or else the free slot for it. Collisions
 * cost steps, so names that were chosen to collide end the command. */
static inline uint32_t *kv_json_members_slot(const struct kv_json_members *members,
                                             struct kv_slice name)
{
    enum { PROBE_STEPS = 8, COMPARED_BYTES_PER_STEP = 8 };
    const struct kv_json *json = members->json;
    uint32_t *slots = members->slots.data;
    size_t i = (size_t)((XXH3_64bits(name.data, name.size) >> 32) * members->n_slots >> 32);

    while (kv_json_spend(json->work, PROBE_STEPS + name.size / COMPARED_BYTES_PER_STEP) &&
           slots[i] != 0 && !kv_slice_has_prefix(kv_slice_after(json->text, slots[i]), name)) {
        i = i + 1 < members->n_slots ? i + 1 : 0;
    }
    return &slots[i];
}

#endif
