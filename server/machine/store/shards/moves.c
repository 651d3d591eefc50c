/* The packed form is a list of parts, each with a varint for its size. The first part holds all
 * numbers, also as varints. The greatest shift follows them, if there is one. */
#include "server/machine/store/shards/moves.h"

#include "common/assert.h"
#include "common/math/xxh3.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/shards/sized.h"

#include <stdlib.h>

enum part { NUMBERS, SLOTS, UNMERGED, POSITION, SWEEP_CURSOR, MERGE_CURSOR, PARTS };
enum number {
    STAGE,
    PEER,
    NUMBER,
    PARTIAL,
    RECORDS,
    N_NUMBERS = RECORDS + 2 * (KV_SHARDS_MAX + 1)
};

struct parts {
    struct kv_slice all[PARTS];
    uint8_t numbers[(N_NUMBERS + 1) * KV_VARINT_BYTES_MAX];
};

struct kv_moves *kv_moves_of(struct kv_store *store)
{
    if (!store->moves) {
        store->moves = kv_machine_alloc(sizeof *store->moves);
        *store->moves = (struct kv_moves){0};
        kv_buf_init(&store->moves->position, KV_MOVES_CURSOR_BYTES_MAX);
        kv_buf_init(&store->moves->sweep_cursor, KV_MOVES_CURSOR_BYTES_MAX);
        kv_buf_init(&store->moves->merge_cursor, KV_MOVES_CURSOR_BYTES_MAX);
    }
    return store->moves;
}

void kv_moves_close(struct kv_moves *moves)
{
    if (moves) {
        kv_buf_deinit(&moves->position);
        kv_buf_deinit(&moves->sweep_cursor);
        kv_buf_deinit(&moves->merge_cursor);
        free(moves);
    }
}

void kv_moves_set_cursor(struct kv_buf *cursor, struct kv_slice bytes)
{
    kv_buf_clear(cursor);
    if (bytes.size > 0 && kv_buf_append(cursor, bytes.data, bytes.size) != 0) {
        kv_out_of_memory("the cursor of a move");
    }
}

static void take_apart(const struct kv_moves *moves, struct parts *ret_parts)
{
    uint8_t *p = ret_parts->numbers;

    p = kv_varint_put(p, moves->stage);
    p = kv_varint_put(p, moves->peer);
    p = kv_varint_put(p, moves->number);
    p = kv_varint_put(p, moves->n_partial);
    for (size_t i = 0; i <= KV_SHARDS_MAX; i++) {
        p = kv_varint_put(p, moves->records[i].number);
        p = kv_varint_put(p, (uint64_t)moves->records[i].outcome);
    }
    if (moves->has_max_shift) {
        p = kv_varint_put(p, (uint64_t)moves->max_shift_ms);
    }
    ret_parts->all[NUMBERS] = kv_slice_of(ret_parts->numbers, (size_t)(p - ret_parts->numbers));
    ret_parts->all[SLOTS] = kv_slice_of(moves->slots.bits, KV_SLOTS / 8);
    ret_parts->all[UNMERGED] = kv_slice_of(moves->unmerged.bits, KV_SLOTS / 8);
    ret_parts->all[POSITION] = kv_buf_slice(&moves->position);
    ret_parts->all[SWEEP_CURSOR] = kv_buf_slice(&moves->sweep_cursor);
    ret_parts->all[MERGE_CURSOR] = kv_buf_slice(&moves->merge_cursor);
}

uint64_t kv_moves_hash(const struct kv_moves *moves)
{
    struct parts parts;
    uint64_t hash = 0;

    if (!moves) {
        return 0;
    }
    take_apart(moves, &parts);
    for (size_t i = 0; i < PARTS; i++) {
        hash = kv_xxh3_seeded(parts.all[i].data, parts.all[i].size, hash);
    }
    return hash;
}

int kv_moves_pack(const struct kv_moves *moves, struct kv_buf *ret_packed)
{
    struct parts parts;

    kv_buf_init(ret_packed, KV_SNAPSHOT_ITEM_BYTES_MAX);
    if (!moves) {
        return 0;
    }
    take_apart(moves, &parts);
    for (size_t i = 0; i < PARTS; i++) {
        uint8_t *p = kv_buf_reserve(ret_packed, KV_VARINT_BYTES_MAX + parts.all[i].size);

        if (!p) {
            return KV_NO_MEMORY;
        }
        ret_packed->size += (size_t)(kv_sized_put(p, parts.all[i]) - p);
    }
    return 0;
}

static bool unpack_numbers(struct kv_moves *moves, struct kv_slice rest)
{
    uint64_t numbers[N_NUMBERS], shift_ms = 0;

    for (size_t i = 0; i < N_NUMBERS; i++) {
        if (!kv_varint_take(&rest, &numbers[i]) || numbers[i] > KV_MOVES_NUMBER_MAX) {
            return false;
        }
    }
    for (size_t i = 0; i <= KV_SHARDS_MAX; i++) {
        const uint64_t *record = &numbers[RECORDS + 2 * i];

        if (record[1] > KV__MOVE_OUTCOME__MOVE_REFUSED) {
            return false;
        }
        moves->records[i] = (struct kv_move_record){record[0], (Kv__MoveOutcome)record[1]};
    }
    moves->stage = (enum kv_move_stage)numbers[STAGE];
    moves->peer = (uint32_t)numbers[PEER];
    moves->number = numbers[NUMBER];
    moves->n_partial = numbers[PARTIAL];
    moves->has_max_shift = rest.size > 0;
    if (moves->has_max_shift && !kv_varint_take(&rest, &shift_ms)) {
        return false;
    }
    moves->max_shift_ms = (int64_t)shift_ms;
    return rest.size == 0 && numbers[STAGE] <= KV_MOVE_RECEIVING && numbers[PEER] <= KV_SHARDS_MAX;
}

bool kv_moves_unpack(struct kv_store *store, struct kv_slice packed)
{
    struct kv_moves *moves = kv_moves_of(store);
    struct kv_slice parts[PARTS];

    for (size_t i = 0; i < PARTS; i++) {
        if (!kv_sized_take(&packed, KV_MOVES_CURSOR_BYTES_MAX, &parts[i])) {
            return false;
        }
    }
    if (packed.size > 0 || !unpack_numbers(moves, parts[NUMBERS]) ||
        parts[SLOTS].size != KV_SLOTS / 8 || parts[UNMERGED].size != KV_SLOTS / 8) {
        return false;
    }
    memcpy(moves->slots.bits, parts[SLOTS].data, parts[SLOTS].size);
    memcpy(moves->unmerged.bits, parts[UNMERGED].data, parts[UNMERGED].size);
    moves->has_unmerged = kv_slot_set_count(&moves->unmerged) > 0;
    kv_moves_set_cursor(&moves->position, parts[POSITION]);
    kv_moves_set_cursor(&moves->sweep_cursor, parts[SWEEP_CURSOR]);
    kv_moves_set_cursor(&moves->merge_cursor, parts[MERGE_CURSOR]);
    return kv_moves_fit_slots(store);
}

Kv__SlotState kv_moves_slot_state(const struct kv_moves *moves)
{
    static const Kv__SlotState states[] = {[KV_MOVE_SENDING] = KV__SLOT_STATE__SLOT_LEAVING,
                                           [KV_MOVE_FENCED] = KV__SLOT_STATE__SLOT_FENCED,
                                           [KV_MOVE_RECEIVING] = KV__SLOT_STATE__SLOT_INCOMING};

    return states[moves->stage];
}

bool kv_moves_fit_slots(const struct kv_store *store)
{
    const struct kv_moves *moves = store->moves;

    if (!moves || !store->shards) {
        return !moves || (moves->stage == KV_MOVE_NONE && !moves->has_unmerged);
    }
    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        const uint8_t state = store->shards->table->states[slot];

        if (kv_slot_set_has(&moves->slots, slot) ? state != kv_moves_slot_state(moves)
                                                 : state > KV__SLOT_STATE__SLOT_OWNED) {
            return false;
        }
    }
    return moves->stage != KV_MOVE_RECEIVING ||
           (memcmp(&moves->slots, &moves->unmerged, sizeof moves->slots) == 0 &&
            moves->merge_cursor.size == 0);
}
