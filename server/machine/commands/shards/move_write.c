/* Applies a piece at the target, and takes the slots over with the final one. The size of a piece
 * bounds its work and memory, so neither the work limit nor the allowance refuses it. */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "server/machine/commands/shards/move.h"
#include "server/machine/commands/shards/piece.h"
#include "server/machine/state/allowance.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/limiter.h"
#include "server/machine/types/stream.h"

#include <inttypes.h>

/* These change only with a version of the machine. */
enum {
    PASSES_VERSION = 12,
    /* The tolerance doubles, so that a move ends even between clocks of different rates. */
    PASSES_PER_DOUBLING = 2,
    DOUBLINGS_MAX = 32,
};

struct writer {
    struct kv_store *store;
    const Kv__MoveId *id;
    const Kv__MovePiece *piece;
    struct kv_piece_head head;
    struct kv_slice rest; /* of the items */
    uint64_t n_items;
    int64_t shift_ms;   /* from the source's time to this shard's */
    int64_t late_ms;    /* the tolerance for the shifts of the first pass */
    bool has_times;     /* an item has needed the shift */
    uint64_t n_partial; /* as in struct kv_moves */
};

/* ---------------------------------------------------------------- items; false: damaged */

static bool take(struct writer *writer, struct kv_piece_item *ret_item)
{
    return writer->n_items++ < writer->piece->records &&
           kv_piece_take_item(&writer->rest, ret_item);
}

/* Keeps 0, which means never. */
static int64_t shift(struct writer *writer, int64_t time_ms)
{
    int64_t shifted_ms;

    if (time_ms == 0) {
        return 0;
    }
    writer->has_times = true;
    if (__builtin_add_overflow(time_ms, writer->shift_ms, &shifted_ms)) {
        return INT64_MAX;
    }
    return shifted_ms > 0 ? shifted_ms : 1;
}

/* Tells whether a collection lacks elements that commands rely on. Takes NULL. */
static bool is_partial(const struct kv_store *store, const struct kv_record *record)
{
    if (!record || !record->is_large || record->type == KV_MACHINE_TYPE_STRING) {
        return false;
    }
    return record->type == KV_MACHINE_TYPE_STREAM ? !kv_streams_has_all_entries(store, record)
                                                  : kv_record_large(record).count == 0;
}

static bool apply_element(struct writer *writer, struct kv_collection *collection)
{
    const struct kv_record *former;
    struct kv_piece_item item;

    if (!take(writer, &item) ||
        (item.type != KV_MACHINE_TYPE_NONE && item.type != collection->type)) {
        return false;
    }
    former = item.type == KV_MACHINE_TYPE_NONE
                 ? kv_element_remove(collection, item.name)
                 : kv_element_put_until(
                       collection, item.name, item.value, shift(writer, item.life.expires_at_ms));
    if (former && collection->type == KV_MACHINE_TYPE_ZSET) {
        kv_zset_index_remove(writer->store, former);
    }
    if (item.type == KV_MACHINE_TYPE_ZSET) {
        kv_zset_index_add(writer->store,
                          collection->large.id,
                          kv_score_of_bits(kv_get_u64(item.value.data)),
                          item.name);
    }
    return true;
}

/* Applies the elements, and begins the key's record with this shard's number and sums. NULL: the
 * piece is damaged. */
static struct kv_record *
begin_large(struct writer *writer, const struct kv_piece_item *item, const struct kv_record *former)
{
    struct kv_collection collection;
    struct kv_record *record;
    struct kv_slice field;
    uint8_t *head;

    if (!item->continues) {
        kv_collection_create(writer->store, item->name, item->type, &collection);
        (void)kv_collection_enlarge(&collection);
    } else if (former && former->is_large && former->type == item->type) {
        kv_collection_view(writer->store, former, &collection);
    } else {
        return NULL;
    }
    while (kv_piece_has_element_next(writer->rest)) {
        if (!apply_element(writer, &collection)) {
            return NULL;
        }
    }
    collection.life = item->life;
    /* M18 */
    if (item->type == KV_MACHINE_TYPE_HASH &&
        !kv_fields_first(
            writer->store, collection.large.id, &collection.life.fields_due_ms, &field)) {
        collection.life.fields_due_ms = 0;
    }
    record = kv_collection_begin_large(&collection, item->value.size);
    head = record->bytes + item->name.size + KV_LARGE_BYTES;
    memcpy(head, item->value.data + KV_LARGE_BYTES, item->value.size - KV_LARGE_BYTES);
    return record;
}

static struct kv_record *begin_small(struct writer *writer, const struct kv_piece_item *item)
{
    struct kv_record *record =
        kv_store_begin(writer->store, item->name, item->type, item->value.size, &item->life);
    struct kv_limiter limiter;

    memcpy(record->bytes + item->name.size, item->value.data, item->value.size);
    if (item->type == KV_MACHINE_TYPE_LIMITER) {
        kv_limiter_load(item->value, &limiter);
        limiter.tat_ms = (uint64_t)shift(writer, (int64_t)limiter.tat_ms);
        kv_limiter_store(&limiter, record->bytes + item->name.size);
    }
    return record;
}

static bool apply_key(struct writer *writer)
{
    struct kv_store *store = writer->store;
    const struct kv_record *former = NULL;
    struct kv_piece_item item;
    struct kv_record *record;

    if (!take(writer, &item) || item.is_element || item.create_revision > writer->head.revision ||
        !kv_moves_has_key(store, KV_MOVE_RECEIVING, item.name)) {
        return false;
    }
    /* Most keys need only the search that puts them. */
    if (writer->n_partial > 0 || item.continues || item.type == KV_MACHINE_TYPE_NONE) {
        former = kv_store_peek(store, item.name);
        writer->n_partial -= writer->n_partial > 0 && is_partial(store, former);
    }
    if (item.type == KV_MACHINE_TYPE_NONE) {
        /* One revision of the source may have created and deleted it. */
        if (former) {
            kv_store_delete(store, item.name);
        }
        return true;
    }
    item.life.expires_at_ms = shift(writer, item.life.expires_at_ms);
    item.life.fields_due_ms = shift(writer, item.life.fields_due_ms);
    record = item.is_large ? begin_large(writer, &item, former) : begin_small(writer, &item);
    if (!record) {
        return false;
    }
    record->create_revision = (int64_t)item.create_revision;
    record->version = item.version & KV_VERSION_MAX;
    kv_store_commit(store, record);
    writer->n_partial += is_partial(store, record);
    return true;
}

/* ---------------------------------------------------------------- the piece */

static int refuse_damaged(const Kv__MoveId *id, struct kv_error *ret_error)
{
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "a piece from shard %u is damaged: cancel the move, and begin it again",
                        id->source);
}

static int check_complete(const struct writer *writer, struct kv_error *ret_error)
{
    const struct kv_slot_count count = kv_moves_count(writer->store);

    if (count.keys != writer->head.keys || count.bytes != writer->head.bytes) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%" PRIu64 " keys of %" PRIu64 " bytes have arrived, but shard %u has "
                            "%" PRIu64 " of %" PRIu64 ": cancel the move, and begin it again",
                            count.keys,
                            count.bytes,
                            writer->id->source,
                            writer->head.keys,
                            writer->head.bytes);
    }
    return writer->n_partial == 0 ? 0 : refuse_damaged(writer->id, ret_error);
}

static int apply_items(struct writer *writer, struct kv_error *ret_error)
{
    struct kv_store *store = writer->store;
    const size_t mark = kv_copies_mark(&store->copies);

    /* Root needs no right to a key, and by_redis moves with the key. */
    kv_cover_end(&store->cover);
    store->writer = KV_WRITER_NONE;
    store->work += writer->piece->records;
    while (writer->rest.size > 0) {
        if (!apply_key(writer)) {
            return refuse_damaged(writer->id, ret_error);
        }
        kv_copies_rewind(&store->copies, mark);
    }
    /* Quotas count these keys, and refuse only the writes of clients. */
    store->quotas.is_touched_over = false;
    return writer->piece->is_final ? check_complete(writer, ret_error) : 0;
}

/* Makes the piece the next revision. The checks that follow each write come too late to take back
 * the position or a takeover, so this makes them first. */
static int apply(struct kv_machine *machine, struct writer *writer, struct kv_refusal *refusal)
{
    struct kv_store *store = &machine->store;
    const uint64_t live_bytes = kv_machine_live_bytes(machine);
    struct kv_store_point point;
    int status;

    kv_store_save(store, &point);
    store->changed = true;
    status = apply_items(writer, &refusal->error);
    if (status == 0) {
        kv_changes_conceal(machine);
        kv_machine_evict_for_changes(machine, &point, live_bytes);
        status = kv_machine_check_space(machine, &point, live_bytes, refusal);
    }
    if (status == KV_NO_SPACE) {
        return kv_error_set(&refusal->error,
                            KV_NO_SPACE,
                            "shard %u is full at %" PRIu64
                            " bytes: give it more memory or a higher "
                            "data-limit, or move fewer slots to it",
                            writer->id->target,
                            refusal->hint.limit_value);
    }
    return status;
}

/* No past revision of this shard has the true keys of the slots, and no event is a client's. */
static void take_over(struct kv_machine *machine)
{
    struct kv_store *store = &machine->store;

    kv_machine_count_revision(machine);
    kv_past_compact(store, store->revision, false);
    kv_deletions_forget_before(&store->deletions, store->revision + 1);
    kv_move_close(store, KV__MOVE_OUTCOME__MOVE_TAKEN);
}

/* Notes the piece's shift. False: the piece may have travelled long, as the next one will show. */
static bool note_shift(const struct writer *writer)
{
    struct kv_moves *moves = writer->store->moves;
    const bool is_usual =
        moves->has_max_shift && writer->shift_ms - writer->late_ms <= moves->max_shift_ms;

    if (writer->has_times && (!moves->has_max_shift || writer->shift_ms > moves->max_shift_ms)) {
        moves->has_max_shift = true;
        moves->max_shift_ms = writer->shift_ms;
    }
    return is_usual || !writer->has_times;
}

/* The shift falls while this shard's time stands still, and the earlier times are late by as much.
 * At the end of such a pass, this begins another one and returns true. */
static bool passes_again(const struct writer *writer)
{
    struct kv_moves *moves = writer->store->moves;
    uint8_t bytes[KV_PIECE_FIXED_BYTES_MAX];
    struct kv_piece_position at;
    int64_t late_ms;

    if (!moves->has_max_shift || !kv_piece_get_position(kv_buf_slice(&moves->position), &at) ||
        at.cursor != KV_PIECE_AT_END) {
        return false;
    }
    late_ms = writer->late_ms << kv_min_u64(at.pass / PASSES_PER_DOUBLING, DOUBLINGS_MAX);
    if (moves->max_shift_ms <= writer->shift_ms + late_ms) {
        return false;
    }
    KV_REACHED("move-passes-again");
    at.pass++;
    at.cursor = KV_PIECE_BEFORE_KEY;
    at.key = at.name = kv_slice_of(NULL, 0);
    kv_moves_set_cursor(&moves->position,
                        kv_slice_of(bytes, (size_t)(kv_piece_put_position(bytes, &at) - bytes)));
    moves->has_max_shift = false;
    return true;
}

/* Stores the position after a piece. Returns whether the times of all copied keys are right. */
static bool advance(const struct writer *writer)
{
    struct kv_moves *moves = writer->store->moves;

    moves->n_partial = writer->n_partial;
    kv_moves_set_cursor(&moves->position, kv_slice_of_proto(writer->piece->next_position));
    return writer->head.version < PASSES_VERSION || (note_shift(writer) && !passes_again(writer));
}

static int
check_piece(struct kv_machine *machine, struct writer *writer, struct kv_error *ret_error)
{
    if (!kv_piece_unseal(writer->id, writer->piece, &writer->head)) {
        return refuse_damaged(writer->id, ret_error);
    }
    if (writer->head.version != kv_machine_version(machine)) {
        return kv_error_set(
            ret_error,
            KV_INVALID,
            "shards %u and %u run different machine versions: finish the upgrade first",
            writer->id->source,
            writer->id->target);
    }
    if (kv_allowance_is_flooded(machine)) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "other writes have filled the memory of shard %u: try again",
                            writer->id->target);
    }
    return 0;
}

static int
write_piece(struct kv_machine *machine, const Kv__MoveWrite *command, struct kv_refusal *refusal)
{
    const Kv__MovePiece *piece = command->piece;
    struct kv_store *store = &machine->store;
    const uint64_t evictions = store->cache.evictions;
    struct writer writer = {.store = store,
                            .id = command->id,
                            .piece = piece,
                            .late_ms = machine->move_late_ms,
                            .n_partial = store->moves->n_partial};
    int status = check_piece(machine, &writer, &refusal->error);

    if (status != 0) {
        return status;
    }
    writer.rest = kv_slice_after(kv_slice_of_proto(piece->content), KV_PIECE_HEAD_BYTES);
    /* Both times are cut off to milliseconds, and nothing may expire early. */
    writer.shift_ms = machine->cluster_time_ms - (int64_t)writer.head.time_ms + 1;
    if (writer.rest.size > 0 || piece->is_final) {
        /* Makes a compare with a mod revision of the source fail here. The node may report the
         * revision while the command has paused, so it stays raised if the piece fails. */
        kv_machine_raise_revision(machine, (int64_t)writer.head.revision);
        if (kv_store_is_halted(store)) {
            return 0;
        }
        status = apply(machine, &writer, refusal);
    }
    /* Watches need the events of evicted keys, so the next final piece then takes over. */
    if (status == 0 && advance(&writer) && piece->is_final && store->cache.evictions == evictions) {
        take_over(machine);
    }
    return status;
}

/* ---------------------------------------------------------------- the command */

int kv_validate_move_write(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__MovePiece *piece = request->move_write->piece;
    const int status = kv_move_check_id(request->move_write->id, ret_error);

    (void)settings;
    if (status == 0 &&
        (!piece || piece->content.len > KV_PIECE_BYTES_MAX || piece->records > KV_PIECE_ITEMS_MAX ||
         piece->next_position.len == 0 || piece->next_position.len > KV_MOVES_CURSOR_BYTES_MAX)) {
        return refuse_damaged(request->move_write->id, ret_error);
    }
    return status;
}

static int
write_once(struct kv_machine *machine, const Kv__MoveWrite *command, struct kv_refusal *refusal)
{
    const struct kv_move_record record = kv_move_record_of(&machine->store, command->id->source);
    const Kv__MovePiece *piece = command->piece;
    struct kv_slice position;

    if (record.number == command->id->number && record.outcome == KV__MOVE_OUTCOME__MOVE_TAKEN) {
        return 0;
    }
    if (kv_move_check_open(&machine->store, command->id, &refusal->error) != 0) {
        return KV_CONDITION_FAILED;
    }
    /* H7: a takeover could not be recorded. */
    if (record.number != command->id->number) {
        return kv_error_set(&refusal->error,
                            KV_CONDITION_FAILED,
                            "shard %u has begun a later move: run kvctl shard cancel",
                            command->id->source);
    }
    position = kv_buf_slice(&machine->store.moves->position);
    /* H4 */
    if (kv_slice_equal(position, kv_slice_of_proto(piece->position))) {
        return write_piece(machine, command, refusal);
    }
    if (!piece->is_final && kv_slice_equal(position, kv_slice_of_proto(piece->next_position))) {
        return 0;
    }
    return kv_error_set(&refusal->error,
                        KV_CONDITION_FAILED,
                        "shard %u is at another position: read its state again",
                        command->id->target);
}

int kv_run_move_write(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__MoveId *id = request->move_write->id;
    int status = kv_move_check_shard(&machine->store, id, id->target, &answer->refusal.error);

    status = status ? status : write_once(machine, request->move_write, &answer->refusal);
    if (status == 0) {
        answer->reply.result_case = KV__REPLY__RESULT_MOVE_WRITE;
        answer->reply.move_write =
            kv_move_result(machine, id->source, kv_move_record_of(&machine->store, id->source));
    }
    return status;
}
