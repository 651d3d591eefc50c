#include "server/machine/store/deletions.h"

#include "common/inline.h"

/* The lengths and the hash (FNV-1a) are part of the snapshot's format. */
static const uint8_t lengths[KV_DELETIONS_ROWS] = {1, 2, 3, 4, 6, 8, 12, 16, 24, 32};
#define HASH_BASIS 2166136261u
#define HASH_PRIME 16777619u

/* Finds the cell in each row whose length the key has, and returns their number. */
static size_t find_cells(struct kv_slice key, size_t ret_cells[KV_DELETIONS_ROWS])
{
    uint32_t hash = HASH_BASIS;
    size_t row = 0;

    for (size_t at = 0; row < KV_DELETIONS_ROWS && lengths[row] <= key.size; row++) {
        for (; at < lengths[row]; at++) {
            hash = (hash ^ key.data[at]) * HASH_PRIME;
        }
        ret_cells[row] = row * KV_DELETIONS_COLUMNS + hash % KV_DELETIONS_COLUMNS;
    }
    return row;
}

KV_APART void
kv_deletions_note(struct kv_deletions *deletions, struct kv_slice key, int64_t revision)
{
    size_t cells[KV_DELETIONS_ROWS];
    /* A loaded history may have deletions from before the summary. */
    const size_t n = kv_deletions_cover(deletions, revision) ? find_cells(key, cells) : 0;

    for (size_t i = 0; i < n; i++) {
        if (deletions->cells[cells[i]] < revision) {
            deletions->cells[cells[i]] = revision;
        }
    }
}

void kv_deletions_forget_before(struct kv_deletions *deletions, int64_t revision)
{
    if (kv_deletions_cover(deletions, revision)) {
        deletions->first_revision = revision;
    }
}

bool kv_deletions_none_since(const struct kv_deletions *deletions,
                             struct kv_slice prefix,
                             int64_t revision)
{
    size_t cells[KV_DELETIONS_ROWS];
    const size_t n = find_cells(prefix, cells);

    for (size_t i = 0; i < n; i++) {
        if (deletions->cells[cells[i]] < revision) {
            return true;
        }
    }
    return false;
}

size_t kv_deletions_pack(const struct kv_deletions *deletions, uint8_t out[KV_DELETIONS_BYTES_MAX])
{
    size_t size = 0;

    for (size_t i = 0; i < KV_DELETIONS_CELLS; i++) {
        if (deletions->cells[i] != 0) {
            kv_put_u16(out + size, (uint16_t)i);
            kv_put_u64(out + size + 2, (uint64_t)deletions->cells[i]);
            size += KV_DELETIONS_CELL_BYTES;
        }
    }
    return size;
}

bool kv_deletions_unpack(struct kv_deletions *deletions, struct kv_slice packed)
{
    size_t next = 0;

    if (packed.size % KV_DELETIONS_CELL_BYTES != 0) {
        return false;
    }
    for (size_t at = 0; at < packed.size; at += KV_DELETIONS_CELL_BYTES) {
        const size_t i = kv_get_u16(packed.data + at);
        const int64_t revision = (int64_t)kv_get_u64(packed.data + at + 2);

        if (i < next || i >= KV_DELETIONS_CELLS || revision <= 0) {
            return false;
        }
        deletions->cells[i] = revision;
        next = i + 1;
    }
    return true;
}
