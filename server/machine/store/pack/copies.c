#include "server/machine/store/pack/copies.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/math/min_max.h"

#include <stdlib.h>
#include <string.h>

/* So many chunks stay for the next command. Further ones count as replies. */
enum { CHUNK_BYTES = 32768, CHUNKS_KEPT = 2 };

int kv_copies_grow(struct kv_copies *copies)
{
    const size_t n = copies->n_chunks;

    if ((n & (n - 1)) == 0) {
        uint8_t **chunks =
            (uint8_t **)realloc((void *)copies->chunks, (2 * n + 1) * sizeof *chunks);

        if (!chunks) {
            return KV_NO_MEMORY;
        }
        copies->chunks = chunks;
    }
    copies->chunks[n] = malloc(CHUNK_BYTES);
    if (!copies->chunks[n]) {
        return KV_NO_MEMORY;
    }
    if (copies->n_chunks++ >= CHUNKS_KEPT) {
        kv_budget_charge(KV_BUDGET_REPLIES, CHUNK_BYTES);
    }
    return 0;
}

static void keep_chunks(struct kv_copies *copies, size_t n)
{
    while (copies->n_chunks > n) {
        free(copies->chunks[--copies->n_chunks]);
        if (copies->n_chunks >= CHUNKS_KEPT) {
            kv_budget_charge(KV_BUDGET_REPLIES, -CHUNK_BYTES);
        }
    }
}

void kv_copies_deinit(struct kv_copies *copies)
{
    keep_chunks(copies, 0);
    free((void *)copies->chunks);
    *copies = (struct kv_copies){0};
}

static size_t left_in_chunk(size_t at)
{
    return CHUNK_BYTES - at % CHUNK_BYTES;
}

static void *memory_at(const struct kv_copies *copies, size_t at)
{
    return copies->chunks[at / CHUNK_BYTES] + at % CHUNK_BYTES;
}

struct kv_record *kv_copies_begin(struct kv_copies *copies)
{
    if (left_in_chunk(copies->used) < KV_RECORD_COPY_BYTES) {
        copies->used += left_in_chunk(copies->used);
    }
    if (copies->used / CHUNK_BYTES == copies->n_chunks && kv_copies_grow(copies) != 0) {
        kv_out_of_memory("copies of records");
    }
    return memory_at(copies, copies->used);
}

static size_t size_of(const struct kv_record *record)
{
    return (kv_record_size(record) + 7) / 8 * 8;
}

struct kv_record *kv_copies_end(struct kv_copies *copies, struct kv_record *record)
{
    copies->used += size_of(record);
    copies->newest.record = NULL;
    return record;
}

size_t kv_copies_mark_before(const struct kv_copies *copies, const struct kv_record *record)
{
    const size_t mark = copies->used - size_of(record);

    return size_of(record) <= copies->used && memory_at(copies, mark) == record ? mark
                                                                                : copies->used;
}

const struct kv_record *
kv_copies_keep(struct kv_copies *copies, const struct kv_record *record, void **slot)
{
    const size_t mark = kv_copies_mark_before(copies, record);

    if (mark == copies->used) {
        return record;
    }
    if (*slot) {
        memcpy(*slot, record, kv_record_size(record));
        kv_copies_drop(copies, mark);
    } else {
        *slot = memory_at(copies, mark);
        copies->used = mark + KV_RECORD_COPY_BYTES;
        copies->newest.record = NULL;
    }
    return *slot;
}

void kv_copies_drop(struct kv_copies *copies, size_t mark)
{
    mark = kv_max_size(mark, copies->held);
#ifdef KV_COVER_ENABLED
    for (size_t at = mark; at < copies->used; at += left_in_chunk(at)) {
        memset(memory_at(copies, at), 0xdd, kv_min_size(left_in_chunk(at), copies->used - at));
    }
#endif
    copies->used = mark;
    copies->newest.record = NULL;
    keep_chunks(copies, mark / CHUNK_BYTES + CHUNKS_KEPT);
}

static bool lies_after(const struct kv_copies *copies, size_t mark, const void *data)
{
    for (size_t at = mark; at < copies->used; at += left_in_chunk(at)) {
        if ((uintptr_t)data - (uintptr_t)memory_at(copies, at) < left_in_chunk(at)) {
            return true;
        }
    }
    return false;
}

struct kv_slice kv_copies_drop_but(struct kv_copies *copies, size_t mark, struct kv_slice part)
{
    uint8_t *place;

    mark = kv_max_size(mark, copies->held);
    if (part.size == 0 || !lies_after(copies, mark, part.data)) {
        kv_copies_drop(copies, mark);
        return part;
    }
    /* The first copy after the mark began there. */
    if (left_in_chunk(mark) < KV_RECORD_COPY_BYTES) {
        mark += left_in_chunk(mark);
    }
    place = memmove(memory_at(copies, mark), part.data, part.size);
    kv_copies_drop(copies, mark + (part.size + 7) / 8 * 8);
    return kv_slice_of(place, part.size);
}
