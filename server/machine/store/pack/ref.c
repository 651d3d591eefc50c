#include "server/machine/store/pack/ref.h"

#include "common/fiber.h"
#include "common/inline.h"
#include "server/machine/store/pack/pack.h"

/* Each comparison of a reference unpacks its row, so a copy is faster. */
enum {
    COPIED_BYTES_MAX = 48,            /* fit into what an element of work counts */
    PLAIN_COPIES_BYTES = 16 * KV_MIB, /* of a command: as much as those of a reply take */
    UNPACK_STEPS = 2,
};
_Static_assert(KV_TABLE_ROWS_MAX <= 1 << 14, "a reference holds the row");

static bool is_worth_it(const struct kv_copies *copies, size_t size)
{
    return size > COPIED_BYTES_MAX && (copies->used >= PLAIN_COPIES_BYTES || copies->is_sparing);
}

struct kv_ref kv_ref_take(struct kv_copies *copies, size_t mark, struct kv_slice part)
{
    const struct kv_record *copy = copies->newest.record;
    struct kv_ref ref;
    size_t offset;

    if (copies->used <= mark || !copy || !is_worth_it(copies, part.size)) {
        return kv_ref_of(kv_copies_keep_part(copies, mark, part));
    }
    offset = (uintptr_t)part.data - (uintptr_t)copy->bytes;
    if (offset >= kv_record_key_size(copy) + copy->value_size) {
        return kv_ref_of(kv_copies_keep_part(copies, mark, part));
    }
    ref = (struct kv_ref){.data = copies->newest.pack,
                          .size = (uint32_t)part.size,
                          .offset = (uint16_t)offset,
                          .row = copies->newest.row & (KV_TABLE_ROWS_MAX - 1),
                          .place = offset + part.size <= kv_record_key_size(copy)
                                       ? KV_REF_IN_PACKED_KEY
                                       : KV_REF_IN_PACKED_VALUE};
    kv_copies_rewind(copies, mark);
    return ref;
}

bool kv_ref_take_record(struct kv_copies *copies,
                        const struct kv_record *record,
                        struct kv_ref *ret_ref)
{
    const struct kv_slice bytes = {record->bytes, kv_record_key_size(record) + record->value_size};

    if (record != copies->newest.record || !is_worth_it(copies, bytes.size)) {
        return false;
    }
    *ret_ref = kv_ref_take(copies, kv_copies_mark_before(copies, record), bytes);
    return true;
}

const struct kv_record *kv_ref_read_record(struct kv_ref ref, union kv_ref_memory *memory)
{
    kv_fiber_step_by(UNPACK_STEPS);
    kv_pack_unpack(ref.data, ref.row, &memory->record);
    return &memory->record;
}

const struct kv_record *kv_ref_copy_record(struct kv_ref ref, struct kv_copies *copies)
{
    kv_fiber_step_by(UNPACK_STEPS);
    return kv_pack_copy(ref.data, ref.row, copies);
}

KV_INLINE struct kv_slice kv_ref_read(struct kv_ref ref, union kv_ref_memory *memory)
{
    if (ref.place == KV_REF_IN_MEMORY) {
        return kv_slice_of(ref.data, ref.size);
    }
    kv_fiber_step_by(UNPACK_STEPS);
    if (ref.place == KV_REF_IN_PACKED_KEY) {
        (void)kv_table_text(ref.data, ref.row, 0, memory->record.bytes);
    } else {
        kv_pack_unpack(ref.data, ref.row, &memory->record);
    }
    return kv_slice_of(memory->record.bytes + ref.offset, ref.size);
}

struct kv_slice kv_ref_copy(struct kv_ref ref, struct kv_copies *copies)
{
    const size_t mark = kv_copies_mark(copies);

    if (ref.place == KV_REF_IN_MEMORY) {
        return kv_slice_of(ref.data, ref.size);
    }
    return kv_copies_keep_part(
        copies, mark, kv_slice_of(kv_ref_copy_record(ref, copies)->bytes + ref.offset, ref.size));
}

static KV_APART int compare_packed(const struct kv_ref *a, const struct kv_ref *b)
{
    union kv_ref_memory memory[2];

    return kv_slice_compare(kv_ref_read(*a, &memory[0]), kv_ref_read(*b, &memory[1]));
}

KV_INLINE int kv_ref_compare(const struct kv_ref *a, const struct kv_ref *b)
{
    return a->place == KV_REF_IN_MEMORY && b->place == KV_REF_IN_MEMORY
               ? kv_slice_compare(kv_slice_of(a->data, a->size), kv_slice_of(b->data, b->size))
               : compare_packed(a, b);
}
