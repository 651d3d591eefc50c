/* When a key under a prefix was last deleted, in fixed memory. History forgets deletions; this
 * summary still proves that a range had none (kv_machine_read_gap()).
 *
 * Each of a few prefix lengths has a row of revisions, indexed by the prefix's hash. Prefixes share
 * cells, and an undone deletion stays, so a cell is an upper bound. Snapshots have the summary from
 * machine version 11 on. No command reads it. */
#ifndef KV_MACHINE_DELETIONS_H
#define KV_MACHINE_DELETIONS_H

#include "common/bytes.h"

enum {
    KV_DELETIONS_ROWS = 10,
    KV_DELETIONS_COLUMNS = 256,
    KV_DELETIONS_CELLS = KV_DELETIONS_ROWS * KV_DELETIONS_COLUMNS,
    KV_DELETIONS_CELL_BYTES = 10, /* packed: u16 index, u64 revision */
    KV_DELETIONS_BYTES_MAX = KV_DELETIONS_CELLS * KV_DELETIONS_CELL_BYTES,
};

/* Zero-initialise. */
struct kv_deletions {
    int64_t first_revision; /* it says nothing about earlier ones; 0: it is not kept */
    int64_t cells[KV_DELETIONS_CELLS];
};

static inline bool kv_deletions_cover(const struct kv_deletions *deletions, int64_t revision)
{
    return deletions->first_revision != 0 && revision >= deletions->first_revision;
}
void kv_deletions_note(struct kv_deletions *deletions, struct kv_slice key, int64_t revision);
/* Raises first_revision, if the summary is kept. */
void kv_deletions_forget_before(struct kv_deletions *deletions, int64_t revision);
/* Returns whether it is certain that no key with the prefix was deleted at or after the revision,
 * which is first_revision or a later one. */
bool kv_deletions_none_since(const struct kv_deletions *deletions,
                             struct kv_slice prefix,
                             int64_t revision);

/* Packs the cells that are in use, and returns their size. */
size_t kv_deletions_pack(const struct kv_deletions *deletions, uint8_t out[KV_DELETIONS_BYTES_MAX]);
/* False: the bytes are malformed. */
bool kv_deletions_unpack(struct kv_deletions *deletions, struct kv_slice packed) KV_MUST_CHECK;

#endif
