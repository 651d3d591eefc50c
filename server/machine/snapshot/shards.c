/* The state of a shard as an item of a snapshot, and back. Nothing that is read is trusted. */
#include "server/machine/snapshot/shards.h"

#include "proto/bytes.h"
#include "server/machine/snapshot/load_internal.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/shards/moves.h"

#include <stdlib.h>
#include <string.h>

_Static_assert(KV_LONG_KEY_BYTES_MAX < UINT16_MAX, "the cursor is the key of the item");

int kv_shards_item(const struct kv_machine *machine, struct kv_buf *items)
{
    const struct kv_shards *shards = machine->store.shards;
    uint8_t head[KV_ITEM_HEAD_BYTES] = {KV_ITEM_SHARD};
    struct kv_shards_message message;
    uint8_t *packed;
    size_t size;
    int status;

    if (!shards) {
        return 0;
    }
    kv_shards_describe(shards, &message);
    message.state.controller_ago_ms = (uint64_t)(machine->cluster_time_ms - shards->controller_ms);
    message.state.link_secrets = kv_proto_of_slice(kv_link_state_bytes(&shards->table->links));
    packed = malloc(kv__shard_state__get_packed_size(&message.state));
    if (!packed) {
        return KV_NO_MEMORY;
    }
    size = kv__shard_state__pack(&message.state, packed);
    kv_put_u16(head + 2, (uint16_t)shards->cursor_size);
    kv_put_u32(head + 4, (uint32_t)(shards->cursor_size + size));
    status = kv_buf_append(items, head, sizeof head);
    status = status ? status : kv_buf_append(items, shards->cursor, shards->cursor_size);
    status = status ? status : kv_buf_append(items, packed, size);
    free(packed);
    return status;
}

/* Returns an owned table; NULL: the message is malformed. */
static struct kv_shard_table *table_of(const Kv__ShardState *state)
{
    struct kv_shard_table *table;
    struct kv_error unused;

    if (!state->self || !state->map || state->states.len != KV_ALL_SLOTS ||
        state->map->owners.len != KV_SLOTS || kv_shard_check_map(state->map, &unused) != 0) {
        return NULL;
    }
    table = kv_shard_table_copy(NULL);
    table->mode = state->mode;
    table->sharded_id = state->sharded_id;
    table->number = state->self->number;
    table->needs_repair = state->needs_repair;
    table->is_replaced = state->is_replaced;
    table->is_linked = state->is_linked;
    memcpy(table->states, state->states.data, KV_ALL_SLOTS);
    memcpy(table->owners, state->map->owners.data, KV_SLOTS);
    kv_shard_table_set_list(table, state->map->shards, state->map->n_shards);
    if (kv_homes_of(state->home_prefixes, state->n_home_prefixes, &table->homes, &unused) != 0 ||
        !kv_link_state_of(kv_slice_of_proto(state->link_secrets), &table->links) ||
        !kv_shard_table_is_sound(table)) {
        kv_shard_table_release(table);
        return NULL;
    }
    return table;
}

static const struct kv_shard_table *unpack_table(struct kv_slice packed)
{
    Kv__ShardState *state =
        kv__shard_state__unpack(&kv_machine_allocator, packed.size, packed.data);
    struct kv_shard_table *table = state ? table_of(state) : NULL;

    if (table) {
        kv_shard_table_seal(table);
    }
    kv__shard_state__free_unpacked(state, &kv_machine_allocator);
    return table;
}

const struct kv_shard_table *kv_shards_item_table(struct kv_slice items)
{
    while (items.size >= KV_ITEM_HEAD_BYTES && items.data[0] <= KV_ITEM_SHARD) {
        const size_t value_at = KV_ITEM_HEAD_BYTES + (size_t)kv_get_u16(items.data + 2);
        const size_t size = KV_ITEM_HEAD_BYTES + (size_t)kv_get_u32(items.data + 4);

        if (size > items.size || value_at > size) {
            break;
        }
        if (items.data[0] == KV_ITEM_SHARD) {
            return unpack_table(kv_slice_of(items.data + value_at, size - value_at));
        }
        items = kv_slice_after(items, size);
    }
    return NULL;
}

/* The records follow, and are counted as they come. */
static bool load(struct kv_machine *machine, const Kv__ShardState *state, struct kv_slice cursor)
{
    struct kv_shard_table *table;
    struct kv_shards *shards;

    if (machine->store.shards || kv_machine_version(machine) < KV_SHARDS_VERSION ||
        (state->link_secrets.len > 0 && kv_machine_version(machine) < KV_LINKS_VERSION) ||
        cursor.size > (state->counting ? KV_LONG_KEY_BYTES_MAX : 0) ||
        state->controller_ago_ms > (uint64_t)machine->cluster_time_ms) {
        return false;
    }
    table = table_of(state);
    if (!table) {
        return false;
    }
    shards = machine->store.shards = kv_shards_open(table);
    shards->handovers = state->handovers;
    shards->controller_ms = machine->cluster_time_ms - (int64_t)state->controller_ago_ms;
    if (state->counting) {
        kv_shards_recount(shards, cursor);
    }
    return true;
}

int kv_loader_shard(struct kv_machine_loader *loader,
                    const struct kv_item *item,
                    struct kv_error *ret_error)
{
    Kv__ShardState *state =
        kv__shard_state__unpack(&kv_machine_allocator, item->value.size, item->value.data);
    const bool is_sound = state && load(loader->machine, state, item->key);

    kv__shard_state__free_unpacked(state, &kv_machine_allocator);
    return is_sound ? 0
                    : kv_loader_refuse(
                          loader, KV_CORRUPT, ret_error, "the state of the shard is malformed");
}

int kv_loader_moves(struct kv_machine_loader *loader,
                    const struct kv_item *item,
                    struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;

    return !store->moves && item->key.size == 0 && kv_moves_unpack(store, item->value)
               ? 0
               : kv_loader_refuse(
                     loader, KV_CORRUPT, ret_error, "the state of the moves is malformed");
}
