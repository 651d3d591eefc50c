/* Memory for the copies that reads make of packed records: a stack, of one thread.
 *
 * A copy is valid until the next command starts. A loop that only looks at records gives their
 * copies back with a mark. Builds for tests destroy what is given back. */
#ifndef KV_MACHINE_COPIES_H
#define KV_MACHINE_COPIES_H

#include "server/machine/store/pack/table.h"
#include "server/machine/store/record.h"

enum {
    KV_RECORD_COPY_BYTES = sizeof(struct kv_record) + KV_TABLE_ROW_BYTES_MAX + KV_TABLE_SLACK_BYTES
};

/* Zero-initialise. */
struct kv_copies {
    uint8_t **chunks;
    size_t n_chunks;
    size_t used; /* bytes, with the unused ends of chunks */
    size_t held; /* of these: no rewind gives them back */
    /* The newest copy and its origin, if it is a whole row of a pack (ref.h). */
    struct {
        const struct kv_record *record; /* NULL: it is none */
        const struct kv_table *pack;
        size_t row;
    } newest;
    bool is_sparing; /* references replace copies from the first one on; tests set it */
};

void kv_copies_deinit(struct kv_copies *copies);
/* Adds room for some copies ahead of time, for a reader that may fail. KV_NO_MEMORY. */
int kv_copies_grow(struct kv_copies *copies) KV_MUST_CHECK;
/* Returns KV_RECORD_COPY_BYTES for the next copy. Never NULL. */
struct kv_record *kv_copies_begin(struct kv_copies *copies);
/* Keeps what the record needs of them, and returns it. */
struct kv_record *kv_copies_end(struct kv_copies *copies, struct kv_record *record);
/* For a loop that keeps a changing few of many records. If the record is the newest copy, it moves
 * into the slot, in place of the one before. *slot is NULL at first. Returns where the record is.
 */
const struct kv_record *
kv_copies_keep(struct kv_copies *copies, const struct kv_record *record, void **slot);
void kv_copies_drop(struct kv_copies *copies, size_t mark);
struct kv_slice kv_copies_drop_but(struct kv_copies *copies, size_t mark, struct kv_slice part);

static inline size_t kv_copies_mark(const struct kv_copies *copies)
{
    return copies->used;
}

/* Returns the mark before the record if that is the newest copy, else the present one. */
size_t kv_copies_mark_before(const struct kv_copies *copies, const struct kv_record *record);

/* Gives back the copies that were made since the mark. */
static inline void kv_copies_rewind(struct kv_copies *copies, size_t mark)
{
    if (copies->used > mark) {
        kv_copies_drop(copies, mark);
    }
}

/* Gives back the copies that were made since the mark, but for a part of one record. Returns where
 * the part is now. Takes any other bytes, too. */
static inline struct kv_slice
kv_copies_keep_part(struct kv_copies *copies, size_t mark, struct kv_slice part)
{
    return copies->used > mark ? kv_copies_drop_but(copies, mark, part) : part;
}

/* Keeps all copies up to now until the next reset. */
static inline void kv_copies_hold(struct kv_copies *copies)
{
    copies->held = copies->used;
}

static inline void kv_copies_reset(struct kv_copies *copies)
{
    copies->held = 0;
    kv_copies_rewind(copies, 0);
}

#endif
