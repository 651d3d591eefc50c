#include "server/machine/store/shards/shards.h"

#include "common/assert.h"
#include "common/inline.h"
#include "proto/bytes.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { COUNTS_BYTES = KV_ALL_SLOTS * sizeof(struct kv_slot_count) };

static void add(struct kv_slot_count *sum, const struct kv_slot_count *count)
{
    sum->keys += count->keys;
    sum->bytes += count->bytes;
    sum->leased_keys += count->leased_keys;
    sum->expiring += count->expiring;
    sum->with_expiring_fields += count->with_expiring_fields;
}

static void subtract(struct kv_slot_count *sum, const struct kv_slot_count *count)
{
    sum->keys -= count->keys;
    sum->bytes -= count->bytes;
    sum->leased_keys -= count->leased_keys;
    sum->expiring -= count->expiring;
    sum->with_expiring_fields -= count->with_expiring_fields;
}

/* ---------------------------------------------------------------- the table */

struct kv_shards *kv_shards_open(struct kv_shard_table *table)
{
    struct kv_shards *shards = kv_machine_alloc(sizeof *shards);

    kv_shard_table_seal(table);
    *shards = (struct kv_shards){.table = table, .counts = kv_machine_alloc(COUNTS_BYTES)};
    memset(shards->counts, 0, COUNTS_BYTES);
    return shards;
}

void kv_shards_close(struct kv_shards *shards)
{
    if (shards) {
        kv_shard_table_release(shards->table);
        free(shards->counts);
        free(shards->cursor);
        free(shards);
    }
}

void kv_shards_commit(struct kv_shards *shards, struct kv_shard_table *table)
{
    const uint8_t *former = shards->table->states;

    kv_shard_table_seal(table);
    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        if (table->states[slot] != former[slot]) {
            subtract(&shards->by_state[former[slot]], &shards->counts[slot]);
            add(&shards->by_state[table->states[slot]], &shards->counts[slot]);
        }
    }
    kv_shard_table_release(shards->table);
    shards->table = table;
}

void kv_shards_set_states(struct kv_shards *shards,
                          const struct kv_slot_set *slots,
                          Kv__SlotState state,
                          uint32_t owner)
{
    struct kv_shard_table *table = kv_shard_table_copy(shards->table);

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_set_has(slots, slot)) {
            table->states[slot] = (uint8_t)state;
            table->owners[slot] = owner != 0 ? (uint8_t)owner : table->owners[slot];
        }
    }
    kv_shards_commit(shards, table);
}

/* ---------------------------------------------------------------- counting */

static void set_cursor(struct kv_shards *shards, const struct kv_slice *cursor)
{
    free(shards->cursor);
    shards->cursor = cursor ? kv_machine_alloc(cursor->size + 1) : NULL;
    shards->cursor_size = cursor ? cursor->size : 0;
    if (cursor && cursor->size > 0) {
        memcpy(shards->cursor, cursor->data, cursor->size);
    }
}

static bool is_counted(const struct kv_shards *shards, struct kv_slice key)
{
    return !shards->cursor ||
           kv_slice_compare(key, kv_slice_of(shards->cursor, shards->cursor_size)) < 0;
}

/* Takes NULL. */
static struct kv_slot_count count_of(const struct kv_record *record, int sign)
{
    const uint64_t one = (uint64_t)sign;

    if (!record || record->tombstone) {
        return (struct kv_slot_count){0};
    }
    return (struct kv_slot_count){
        .keys = one,
        .bytes = one * kv_record_quota_bytes(record),
        .leased_keys = record->has_lease ? one : 0,
        .expiring = record->has_expiry ? one : 0,
        .with_expiring_fields =
            record->has_fields && record->type == KV_MACHINE_TYPE_HASH ? one : 0,
    };
}

static void add_to_slot(struct kv_shards *shards, struct kv_slice key, struct kv_slot_count count)
{
    const unsigned slot = kv_slot_of(&shards->table->homes, key);

    add(&shards->counts[slot], &count);
    add(&shards->by_state[shards->table->states[slot]], &count);
}

KV_APART void kv_shards_note_any(struct kv_shards *shards,
                                 const struct kv_record *older,
                                 const struct kv_record *record,
                                 int sign)
{
    const struct kv_slot_count gone = count_of(older, -sign);
    struct kv_slot_count change = count_of(record, sign);

    add(&change, &gone);
    /* The slot's counts are seldom in the cache, and many writes leave them as they are. */
    if (memcmp(&change, &(struct kv_slot_count){0}, sizeof change) != 0 &&
        is_counted(shards, kv_record_key(record))) {
        add_to_slot(shards, kv_record_key(record), change);
    }
}

void kv_shards_recount(struct kv_shards *shards, struct kv_slice cursor)
{
    memset(shards->counts, 0, COUNTS_BYTES);
    memset(shards->by_state, 0, sizeof shards->by_state);
    set_cursor(shards, &cursor);
}

static const struct kv_record *next_live(struct kv_tree_cursor *cursor)
{
    kv_tree_skip_dead(cursor, true);
    return kv_tree_cursor_get(cursor);
}

void kv_shards_count(struct kv_shards *shards, const struct kv_tree *tree, size_t n_keys)
{
    const struct kv_record *record;
    struct kv_tree_cursor cursor;
    struct kv_slice next;

    if (!shards || !shards->cursor) {
        return;
    }
    kv_tree_seek(tree, kv_slice_of(shards->cursor, shards->cursor_size), &cursor);
    for (; (record = next_live(&cursor)) && n_keys > 0; kv_tree_next(&cursor), n_keys--) {
        add_to_slot(shards, kv_record_key(record), count_of(record, 1));
    }
    next = record ? kv_record_key(record) : kv_slice_of(NULL, 0);
    set_cursor(shards, record ? &next : NULL);
}

struct kv_slot_count kv_shards_sum(const struct kv_shards *shards, const struct kv_slot_set *slots)
{
    struct kv_slot_count sum = {0};

    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        if (kv_slot_set_has(slots, slot)) {
            add(&sum, &shards->counts[slot]);
        }
    }
    return sum;
}

struct kv_slot_count kv_shards_hidden(const struct kv_shards *shards)
{
    struct kv_slot_count sum = {0};

    for (unsigned state = 0; shards && state < KV_SLOT_STATES; state++) {
        if (!kv_slot_is_served(state) || shards->table->needs_repair) {
            add(&sum, &shards->by_state[state]);
        }
    }
    return sum;
}

void kv_shards_describe(const struct kv_shards *shards, struct kv_shards_message *ret_message)
{
    const struct kv_shard_table *table = shards ? shards->table : NULL;
    Kv__ShardState *state = &ret_message->state;

    kv__shard_state__init(state);
    state->self = &ret_message->self;
    kv__shard__init(state->self);
    if (!table) {
        return;
    }
    state->mode = table->mode;
    state->sharded_id = table->sharded_id;
    state->self->number = table->number;
    for (unsigned i = 0; i < KV_SLOT_STATES && !table->needs_repair; i++) {
        state->self->keys += kv_slot_is_served(i) ? shards->by_state[i].keys : 0;
        state->self->bytes += kv_slot_is_served(i) ? shards->by_state[i].bytes : 0;
    }
    for (size_t i = 0; i < table->homes.n; i++) {
        ret_message->homes[i] = kv_proto_of_slice(kv_homes_at(&table->homes, i));
    }
    state->home_prefixes = ret_message->homes;
    state->n_home_prefixes = table->homes.n;
    state->states = kv_proto_of(table->states, sizeof table->states);
    ret_message->map = *table->list;
    state->map = &ret_message->map;
    state->map->owners = kv_proto_of(table->owners, sizeof table->owners);
    state->handovers = shards->handovers;
    state->needs_repair = table->needs_repair;
    state->is_replaced = table->is_replaced;
    state->is_linked = table->is_linked;
    state->counting = shards->cursor != NULL;
    state->hidden_keys = kv_shards_hidden(shards).keys;
}

/* ---------------------------------------------------------------- checks */

uint64_t kv_shards_hash(const struct kv_shards *shards)
{
    uint64_t hash;

    if (!shards) {
        return 0;
    }
    hash = shards->table->hash + shards->handovers;
    hash = XXH3_64bits_withSeed(shards->by_state, sizeof shards->by_state, hash);
    hash += (uint64_t)shards->controller_ms;
    return shards->cursor ? XXH3_64bits_withSeed(shards->cursor, shards->cursor_size, hash) : hash;
}

void kv_shards_check_invariants(const struct kv_shards *shards, const struct kv_tree *tree)
{
    const struct kv_record *record;
    struct kv_tree_cursor cursor;
    struct kv_shards again;

    if (!shards) {
        return;
    }
    again = (struct kv_shards){.table = shards->table, .counts = calloc(1, COUNTS_BYTES)};
    KV_ASSERT(again.counts);
    kv_tree_seek(tree, kv_slice_of(NULL, 0), &cursor);
    while ((record = next_live(&cursor)) && is_counted(shards, kv_record_key(record))) {
        add_to_slot(&again, kv_record_key(record), count_of(record, 1));
        kv_tree_next(&cursor);
    }
    KV_ASSERT(memcmp(again.counts, shards->counts, COUNTS_BYTES) == 0);
    KV_ASSERT(memcmp(again.by_state, shards->by_state, sizeof again.by_state) == 0);
    KV_ASSERT(kv_shard_table_is_sound(shards->table));
    free(again.counts);
}
