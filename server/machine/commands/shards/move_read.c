/* Makes the piece that follows a position: the changes since then, then live records. */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "server/machine/commands/shards/move.h"
#include "server/machine/commands/shards/piece.h"
#include "server/machine/store/elements_index.h"
#include "server/machine/store/pack/series.h"
#include "server/machine/types/collection.h"

#include <inttypes.h>

enum { CONTENT_BYTES_MIN = 4096, RECORDS_AHEAD = 8, GLANCES_PER_LOOK = 4 };

struct maker {
    struct kv_store *store;
    struct kv_piece_position at; /* after the content */
    uint8_t *content;
    size_t size, capacity, max_size;
    uint64_t n_items;
    uint64_t n_looks, max_looks;
    uint64_t n_glances;
    uint64_t lag; /* as in MovePiece */
};

static bool is_full(const struct maker *maker)
{
    return maker->n_looks >= maker->max_looks || maker->size >= maker->max_size;
}

/* Counts a record that the piece looks at. The slot of a long key takes longer to compute. */
static void look(struct maker *maker, const struct kv_record *record)
{
    maker->n_looks += 1 + kv_record_key_size(record) / KV_KIB;
}

/* Counts a change that the piece leaves out. Those of other slots must not hold the move up. */
static void glance(struct maker *maker, const struct kv_record *event)
{
    maker->n_glances++;
    maker->n_looks +=
        (maker->n_glances % GLANCES_PER_LOOK == 0) + kv_record_key_size(event) / KV_KIB;
}

static bool is_moving(const struct maker *maker, struct kv_slice key)
{
    return kv_moves_has_key(maker->store, maker->store->moves->stage, key);
}

static void add(struct maker *maker, const struct kv_record *record, bool continues)
{
    const struct kv_piece_item item = {
        .type = record->tombstone ? KV_MACHINE_TYPE_NONE : (enum kv_machine_type)record->type,
        .is_element = record->is_element,
        .is_large = record->is_large,
        .continues = continues,
        .create_revision = (uint64_t)record->create_revision,
        .version = record->is_element ? 0 : (uint64_t)record->version,
        .life = kv_record_life(record),
        .name = record->is_element ? kv_element_name(record) : kv_record_key(record),
        .value = kv_record_value(record)};
    const size_t end = maker->size + KV_PIECE_FIXED_BYTES_MAX + item.name.size + item.value.size;

    if (end > maker->capacity) {
        maker->capacity = kv_max_size(end, 2 * maker->capacity);
        maker->content =
            memcpy(kv_store_alloc(maker->store, maker->capacity), maker->content, maker->size);
    }
    maker->size = (size_t)(kv_piece_put_item(maker->content + maker->size, &item) - maker->content);
    maker->n_items++;
}

/* ---------------------------------------------------------------- changes */

static bool is_within(const struct kv_piece_position *at, struct kv_slice key)
{
    return at->cursor == KV_PIECE_WITHIN_KEY && kv_slice_equal(key, at->key);
}

static bool is_copied(const struct kv_piece_position *at, struct kv_slice key)
{
    return at->cursor == KV_PIECE_AT_END || at->pass > 0 || kv_slice_compare(key, at->key) < 0 ||
           is_within(at, key);
}

/* The key under the cursor gets all its changes, also those after the cursor. */
static void add_changed_element(struct maker *maker, struct kv_slice key, struct kv_record *event)
{
    struct kv_piece_position *at = &maker->at;

    add(maker, kv_history_resolve(&maker->store->elements, event), false);
    /* An element that the target lacks may take the place of this one. */
    if (at->skip > 0 && event->tombstone && is_within(at, key) &&
        kv_slice_has_prefix(kv_element_name(event), at->name)) {
        at->skip--;
    }
}

/* The records of the elements stand before the key's, in the revision that begins at the sequence
 * `first`. False: the piece ends among them. */
static bool add_changed_elements(struct maker *maker, const struct kv_record *key, uint64_t first)
{
    struct kv_store *store = maker->store;
    const size_t mark = kv_copies_mark(&store->copies);
    const uint64_t id = kv_record_large(key).id, end = maker->at.records;
    const struct kv_elements_index *index =
        end > store->elements_direct
            ? kv_elements_index_of(store, &store->history, first, key->mod_revision)
            : NULL;
    uint64_t offset =
        index ? kv_elements_index_begin(index, id, maker->at.elements) : maker->at.elements;

    while (offset < end) {
        struct kv_record *event = kv_history_peek(&store->history, first + offset);

        look(maker, event);
        if (event->is_element && !event->superseded && kv_get_u64_be(event->bytes) == id) {
            add_changed_element(maker, kv_record_key(key), event);
        }
        kv_copies_rewind(&store->copies, mark);
        offset = index ? kv_elements_index_next(index, offset) : offset + 1;
        if (offset < end && is_full(maker)) {
            KV_REACHED("move-ends-in-change");
            maker->at.elements = offset;
            return false;
        }
    }
    maker->at.elements = 0;
    return true;
}

/* A large collection that is new at its key has all its elements in this revision, because a
 * rename in a leaving slot copies them. */
static bool add_change(struct maker *maker, struct kv_record *event, uint64_t first)
{
    const struct kv_record *record = kv_history_resolve(&maker->store->tree, event);
    const struct kv_record *before;

    look(maker, record);
    if (!record->is_large) {
        add(maker, record, false);
        return true;
    }
    before = kv_record_at(record, record->mod_revision - 1, &maker->store->copies);
    add(maker,
        record,
        maker->at.elements > 0 || (before && before->is_large &&
                                   kv_record_large(before).id == kv_record_large(record).id));
    return add_changed_elements(maker, record, first);
}

/* Returns whether the changes have reached the present. */
static bool add_changes(struct maker *maker)
{
    struct kv_store *store = maker->store;
    struct kv_piece_position *at = &maker->at;
    const size_t mark = kv_copies_mark(&store->copies);
    const uint64_t end = kv_history_end_sequence(&store->history);
    uint64_t sequence = kv_history_find(&store->history, at->revision + 1) + at->records;

    for (; sequence < end; sequence++, at->records++) {
        struct kv_record *event = kv_history_peek(&store->history, sequence);

        if (event->mod_revision > at->revision + 1) {
            at->revision = event->mod_revision - 1;
            at->records = 0;
        }
        if (is_full(maker)) {
            maker->lag = end - sequence;
            return false;
        }
        if (event->is_element || event->superseded || !is_copied(at, kv_record_key(event)) ||
            !is_moving(maker, kv_record_key(event))) {
            glance(maker, event);
        } else if (!add_change(maker, event, sequence - at->records)) {
            maker->lag = end - sequence + at->records - at->elements;
            return false;
        }
        kv_copies_rewind(&store->copies, mark);
    }
    at->revision = store->revision;
    at->records = 0;
    return true;
}

/* ---------------------------------------------------------------- live records */

static void set_cursor(struct maker *maker, enum kv_piece_cursor cursor, struct kv_slice key)
{
    maker->at = (struct kv_piece_position){
        .revision = maker->at.revision, .cursor = cursor, .key = key, .pass = maker->at.pass};
}

/* A further pass sends only the records that hold a time. */
static bool is_wanted(const struct maker *maker, const struct kv_record *record)
{
    return maker->at.pass == 0 || record->has_expiry || record->has_fields ||
           record->type == KV_MACHINE_TYPE_LIMITER;
}

/* A name may have megabytes, so the position holds its beginning and a rank. */
static void
stop_at_element(struct maker *maker, struct kv_collection *collection, struct kv_slice name)
{
    KV_REACHED("move-ends-in-collection");
    set_cursor(maker, KV_PIECE_WITHIN_KEY, collection->key);
    maker->at.name = kv_slice_of(name.data, kv_min_size(name.size, KV_PIECE_NAME_BYTES));
    maker->at.skip =
        kv_element_rank(collection, name) - kv_element_rank(collection, maker->at.name);
}

/* False: the piece ends among the elements. */
static bool add_collection(struct maker *maker, const struct kv_record *record)
{
    const bool continues = is_within(&maker->at, kv_record_key(record));
    struct kv_copies *copies = &maker->store->copies;
    const size_t mark = kv_copies_mark(copies);
    struct kv_slice from = kv_slice_of(NULL, 0);
    const struct kv_record *element;
    struct kv_collection collection;
    struct kv_element_cursor cursor;

    add(maker, record, continues || maker->at.pass > 0);
    if (maker->at.pass > 0 && !(record->type == KV_MACHINE_TYPE_HASH && record->has_fields)) {
        return true;
    }
    kv_collection_view(maker->store, record, &collection);
    if (continues) {
        const uint64_t rank = kv_element_rank(&collection, maker->at.name);

        if (maker->at.skip >= collection.large.count - rank) {
            return true;
        }
        from = kv_element_name(kv_element_nth(&collection, rank + maker->at.skip));
    }
    kv_element_seek(&collection, from, &cursor);
    for (bool is_first = true; (element = kv_element_next(&cursor, NULL)); is_first = false) {
        if (!is_first && is_full(maker)) {
            stop_at_element(maker, &collection, kv_element_name(element));
            return false;
        }
        look(maker, element);
        if (is_wanted(maker, element)) {
            add(maker, element, false);
        }
        kv_copies_rewind(copies, mark);
    }
    return true;
}

static void add_live(struct maker *maker)
{
    struct kv_store *store = maker->store;
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_tree_cursor cursor;

    for (kv_tree_seek(&store->tree, maker->at.key, &cursor);; kv_tree_next(&cursor)) {
        const struct kv_record *record;

        kv_copies_rewind(&store->copies, mark);
        kv_tree_skip_dead(&cursor, true);
        record = kv_tree_cursor_get(&cursor);
        if (!record) {
            set_cursor(maker, KV_PIECE_AT_END, kv_slice_of(NULL, 0));
            return;
        }
        if (is_full(maker)) {
            set_cursor(maker, KV_PIECE_BEFORE_KEY, kv_record_key(record));
            return;
        }
        kv_tree_cursor_prefetch(&cursor, RECORDS_AHEAD);
        look(maker, record);
        if (!is_wanted(maker, record) || !is_moving(maker, kv_record_key(record))) {
            continue;
        }
        if (!record->is_large) {
            add(maker, record, false);
        } else if (!add_collection(maker, record)) {
            return;
        }
    }
}

/* ---------------------------------------------------------------- the command */

int kv_validate_move_read(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    (void)settings;
    return kv_move_check_id(request->move_read->id, ret_error);
}

static int refuse_position(const Kv__MoveId *id, struct kv_refusal *refusal)
{
    return kv_error_set(&refusal->error,
                        KV_INVALID,
                        "shard %u has not made this position: run kvctl shard cancel",
                        id->source);
}

static int
find_position(struct maker *maker, const Kv__MoveRead *command, struct kv_refusal *refusal)
{
    const struct kv_machine_history *history = &maker->store->history;
    struct kv_piece_position *at = &maker->at;

    if (command->position.len == 0) {
        at->revision = maker->store->revision;
        return 0;
    }
    if (!kv_piece_get_position(kv_slice_of_proto(command->position), at)) {
        return refuse_position(command->id, refusal);
    }
    if (at->revision > maker->store->revision - (at->records > 0)) {
        return kv_error_set(&refusal->error,
                            KV_BUSY,
                            "this node of shard %u has not reached the position: try again",
                            command->id->source);
    }
    /* H5 */
    if (at->revision < history->base_revision) {
        refusal->hint.oldest_revision = history->oldest_revision;
        return kv_error_set(&refusal->error,
                            KV_COMPACTED,
                            "the move needs the history after revision %" PRId64
                            ": move fewer slots, or raise history-bytes on shard %u",
                            at->revision,
                            command->id->source);
    }
    return at->records <= kv_history_find(history, at->revision + 2) -
                              kv_history_find(history, at->revision + 1)
               ? 0
               : refuse_position(command->id, refusal);
}

static Kv__MovePiece *make_piece(struct maker *maker)
{
    struct kv_store *store = maker->store;
    Kv__MovePiece *piece = kv_store_alloc(store, sizeof *piece);
    uint64_t n_looks;
    bool is_present;
    uint8_t *next;

    maker->capacity = CONTENT_BYTES_MIN;
    maker->content = kv_store_alloc(store, maker->capacity);
    maker->size = KV_PIECE_HEAD_BYTES;
    is_present = add_changes(maker);
    kv__move_piece__init(piece);
    piece->changes = maker->n_items;
    piece->lag = maker->lag;
    n_looks = maker->n_looks;
    /* H5 */
    if (is_present && kv_moves_count(store).keys == 0) {
        set_cursor(maker, KV_PIECE_AT_END, kv_slice_of(NULL, 0));
    } else if (is_present && maker->at.cursor != KV_PIECE_AT_END && !is_full(maker)) {
        add_live(maker);
    }
    next =
        kv_store_alloc(store, KV_PIECE_FIXED_BYTES_MAX + maker->at.key.size + maker->at.name.size);
    piece->next_position =
        kv_proto_of(next, (size_t)(kv_piece_put_position(next, &maker->at) - next));
    piece->content = kv_proto_of(maker->content, maker->size);
    piece->scanned = maker->n_looks - n_looks;
    piece->records = maker->n_items;
    piece->caught_up = is_present && maker->at.cursor == KV_PIECE_AT_END;
    /* H6 */
    piece->is_final = piece->caught_up && store->moves->stage == KV_MOVE_FENCED;
    store->work += maker->n_looks;
    return piece;
}

int kv_run_move_read(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__MoveRead *command = request->move_read;
    struct kv_store *store = &machine->store;
    struct maker maker = {.store = store,
                          .max_size = kv_min_size(KV_PIECE_BYTES, kv_reply_room(machine)),
                          .max_looks = machine->records_per_piece};
    int status =
        kv_move_check_shard(store, command->id, command->id->source, &answer->refusal.error);

    status = status ? status : kv_move_check_open(store, command->id, &answer->refusal.error);
    status = status ? status : find_position(&maker, command, &answer->refusal);
    if (status != 0) {
        return status;
    }
    answer->reply.result_case = KV__REPLY__RESULT_MOVE_READ;
    answer->reply.move_read = make_piece(&maker);
    answer->reply.move_read->position = command->position;
    kv_piece_seal(command->id,
                  &(struct kv_piece_head){.version = kv_machine_version(machine),
                                          .revision = (uint64_t)store->revision,
                                          .time_ms = (uint64_t)kv_present_ms(machine),
                                          .keys = kv_moves_count(store).keys,
                                          .bytes = kv_moves_count(store).bytes},
                  answer->reply.move_read);
    return 0;
}
