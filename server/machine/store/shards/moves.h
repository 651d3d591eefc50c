/* What a shard knows of its moves (docs/internals/shards/moves.md). Part of the state. A failed
 * command does not take back a change of it. Core thread. */
#ifndef KV_MACHINE_MOVES_H
#define KV_MACHINE_MOVES_H

#include "server/machine/store/shards/shards.h"
#include "server/machine/store/store.h"

/* These decide the state: they change only with a version of the machine. */
enum {
    KV_PIECE_RECORDS = 4096,                /* that a piece looks at: about a millisecond */
    KV_HIDDEN_SWEPT_KEYS = 256,             /* that an entry deletes: about as many as it expires */
    KV_HIDDEN_LOOKS_PER_KEY = 16,           /* of the sweep, for each of these */
    KV_HIDDEN_MERGES_PER_KEY = 4,           /* of deadlines, likewise */
    KV_MOVE_LATE_MS = 500,                  /* by which the deadlines of a piece may be late */
    KV_MOVES_CURSOR_BYTES_MAX = UINT16_MAX, /* holds the longest key and some more */
};
/* Of moves and of revisions in a piece: counting on from here does not overflow. */
#define KV_MOVES_NUMBER_MAX (UINT64_C(1) << 61)

enum kv_move_stage { KV_MOVE_NONE, KV_MOVE_SENDING, KV_MOVE_FENCED, KV_MOVE_RECEIVING };

struct kv_move_record {
    uint64_t number; /* 0: there is none */
    Kv__MoveOutcome outcome;
};

/* The mover's last MovePace. It decides no write's result, so snapshots and the hash lack it. */
struct kv_move_pace {
    uint64_t lag, write_rate;
    int64_t until_ms; /* cluster time */
};

struct kv_moves {
    /* The open move (H1). */
    enum kv_move_stage stage;
    uint32_t peer; /* the other shard */
    uint64_t number;
    struct kv_slot_set slots;
    struct kv_buf position; /* on the target */
    uint64_t n_partial;     /* incoming collections that no command may see yet */
    /* On the target: the most that a piece of this pass has added to a time of the source. */
    bool has_max_shift;
    int64_t max_shift_ms;
    struct kv_move_pace pace; /* on the source */

    /* By source. At 0 is the newest move that this shard has ended as the source. */
    struct kv_move_record records[KV_SHARDS_MAX + 1];

    struct kv_buf sweep_cursor; /* the next key */
    /* The deadlines of these slots lie in store->moved_deadlines, from the cursor on. */
    bool has_unmerged;
    struct kv_slot_set unmerged;
    struct kv_buf merge_cursor;
};

/* Returns store->moves, which the first call makes. */
struct kv_moves *kv_moves_of(struct kv_store *store);
/* Takes NULL. */
void kv_moves_close(struct kv_moves *moves);
/* Copies at most KV_MOVES_CURSOR_BYTES_MAX into the position or a cursor. */
void kv_moves_set_cursor(struct kv_buf *cursor, struct kv_slice bytes);

static inline enum kv_move_stage kv_moves_stage(const struct kv_store *store)
{
    return store->moves ? store->moves->stage : KV_MOVE_NONE;
}

static inline bool kv_moves_is_source(const struct kv_store *store)
{
    return kv_moves_stage(store) == KV_MOVE_SENDING || kv_moves_stage(store) == KV_MOVE_FENCED;
}

/* Tells whether the shard is in a move at this stage, which has the key's slot. */
static inline bool
kv_moves_has_key(const struct kv_store *store, enum kv_move_stage stage, struct kv_slice key)
{
    return kv_moves_stage(store) == stage &&
           kv_slot_set_has(&store->moves->slots, kv_slot_of(&store->shards->table->homes, key));
}

/* Returns the state that the open move gives its slots. */
Kv__SlotState kv_moves_slot_state(const struct kv_moves *moves);

/* Returns what this shard holds of them. */
static inline struct kv_slot_count kv_moves_count(const struct kv_store *store)
{
    return store->shards->by_state[kv_moves_slot_state(store->moves)];
}

/* Tells whether the second tree of deadlines is left of a move that has ended. */
static inline bool kv_moves_is_merging(const struct kv_store *store)
{
    return store->moves && store->moves->has_unmerged && store->moves->stage != KV_MOVE_RECEIVING;
}

/* Returns the part of the state hash; 0 for NULL. */
uint64_t kv_moves_hash(const struct kv_moves *moves);
/* Initialises a buffer with the value of a snapshot's item; empty for NULL. KV_NO_MEMORY. */
int kv_moves_pack(const struct kv_moves *moves, struct kv_buf *ret_packed) KV_MUST_CHECK;
/* Loads such a value into a store without keys. False: it is damaged. */
bool kv_moves_unpack(struct kv_store *store, struct kv_slice packed) KV_MUST_CHECK;
/* Tells whether the states of the slots are those of the open move (H1). */
bool kv_moves_fit_slots(const struct kv_store *store);

#endif
