#include "server/machine/state/hidden.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "server/machine/store/deadlines.h"

enum { RECORDS_AHEAD = 8 };

/* Finds at most `most` keys of slots that are away (H3), and moves the cursor. Only live keys count
 * as looks, because nodes differ in the tombstones that they still hold (M10). */
static size_t gather(struct kv_store *store, size_t most, struct kv_slice *ret_keys)
{
    const uint64_t n_away = store->shards->by_state[KV__SLOT_STATE__SLOT_AWAY].keys;
    struct kv_buf *from = &kv_moves_of(store)->sweep_cursor;
    struct kv_tree_cursor cursor;
    size_t n = 0;

    kv_tree_seek(&store->tree, kv_buf_slice(from), &cursor);
    for (size_t looks = most * KV_HIDDEN_LOOKS_PER_KEY;; looks--, kv_tree_next(&cursor)) {
        const size_t mark = kv_copies_mark(&store->copies);
        const struct kv_record *record;

        kv_tree_skip_dead(&cursor, true);
        record = kv_tree_cursor_get(&cursor);
        if (!record || n == n_away) {
            kv_buf_clear(from);
            return n;
        }
        if (looks == 0 || n == most) {
            kv_moves_set_cursor(from, kv_record_key(record));
            return n;
        }
        kv_tree_cursor_prefetch(&cursor, RECORDS_AHEAD);
        kv_fiber_step_by(kv_record_key_size(record) / KV_FIBER_STEP_BYTES);
        if (kv_hidden_is_away(store, kv_record_key(record))) {
            ret_keys[n++] = kv_record_key(record);
        } else {
            kv_copies_rewind(&store->copies, mark);
        }
    }
}

void kv_hidden_clear(struct kv_machine *machine)
{
    struct kv_store *store = &machine->store;
    const size_t mark = kv_copies_mark(&store->copies);
    const uint64_t n_changes = kv_history_end_sequence(&store->history) - machine->entry_sequence;
    struct kv_slice keys[KV_HIDDEN_SWEPT_KEYS];
    size_t n;

    KV_ASSERT(machine->sweep_per_entry <= KV_HIDDEN_SWEPT_KEYS);
    n = gather(store, machine->sweep_per_entry, keys);
    for (size_t i = 0; i < n; i++) {
        kv_store_delete(store, keys[i]);
    }
    kv_copies_rewind(&store->copies, mark);
    kv_changes_conceal(machine);
    kv_machine_count_revision(machine);
    /* Each change may have added a deadline to the second tree. */
    if (kv_moves_is_merging(store)) {
        kv_deadlines_merge(store, machine->sweep_per_entry * KV_HIDDEN_MERGES_PER_KEY + n_changes);
    }
}
