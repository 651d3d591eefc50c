/* A reference: bytes of a record that a command keeps for later, such as a member that it sorts.
 *
 * The allowance counts nothing for these bytes, because a loose record lends them. A copy of a
 * packed record would take memory, so the reference names the row of its pack instead. It is valid
 * until the next command starts, or until a key is changed or removed in a tree's leaf that has the
 * pack. New keys may be added meanwhile. */
#ifndef KV_MACHINE_REF_H
#define KV_MACHINE_REF_H

#include "server/machine/store/pack/copies.h"

enum kv_ref_place { KV_REF_IN_MEMORY, KV_REF_IN_PACKED_KEY, KV_REF_IN_PACKED_VALUE };

struct kv_ref {
    const void *data; /* the bytes, or the pack */
    uint32_t size;
    uint16_t offset; /* in the bytes of the packed record */
    uint16_t row : 14;
    uint16_t place : 2; /* enum kv_ref_place */
};

/* Holds the bytes of one reference while they are read. */
union kv_ref_memory {
    struct kv_record record;
    uint8_t bytes[KV_RECORD_COPY_BYTES];
};

/* Borrows the bytes. */
static inline struct kv_ref kv_ref_of(struct kv_slice bytes)
{
    return (struct kv_ref){.data = bytes.data, .size = (uint32_t)bytes.size};
}
/* As kv_copies_keep_part(), but it may keep only the place of the bytes. */
struct kv_ref kv_ref_take(struct kv_copies *copies, size_t mark, struct kv_slice part);
/* Gives a record back if it is the newest copy, and worth a reference. That names the whole row,
 * for the two functions below. False: the record stays. */
bool kv_ref_take_record(struct kv_copies *copies,
                        const struct kv_record *record,
                        struct kv_ref *ret_ref);
const struct kv_record *kv_ref_read_record(struct kv_ref ref, union kv_ref_memory *memory);
const struct kv_record *kv_ref_copy_record(struct kv_ref ref, struct kv_copies *copies);
/* Returns the bytes, which may lie in `memory`. */
struct kv_slice kv_ref_read(struct kv_ref ref, union kv_ref_memory *memory);
/* Returns the bytes, which may be a copy. */
struct kv_slice kv_ref_copy(struct kv_ref ref, struct kv_copies *copies);
/* As kv_slice_compare(). */
int kv_ref_compare(const struct kv_ref *a, const struct kv_ref *b);

#endif
