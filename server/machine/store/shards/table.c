#include "server/machine/store/shards/table.h"

#include "common/assert.h"
#include "common/limits.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

const struct kv_shard_table *kv_shard_table_hold(const struct kv_shard_table *table)
{
    if (table) {
        atomic_fetch_add(table->references, 1);
    }
    return table;
}

static void free_list(const struct kv_shard_table *table)
{
    kv__shard_map__free_unpacked(table->list, &kv_machine_allocator);
    free((void *)(uintptr_t)table->packed.data);
}

void kv_shard_table_release(const struct kv_shard_table *table)
{
    if (table && atomic_fetch_sub(table->references, 1) == 1) {
        free_list(table);
        free(table->references);
        free((void *)(uintptr_t)table);
    }
}

struct kv_shard_table *kv_shard_table_copy(const struct kv_shard_table *table)
{
    struct kv_shard_table *copy = kv_machine_alloc(sizeof *copy);

    if (table) {
        *copy = *table;
    } else {
        *copy = (struct kv_shard_table){.mode = KV__SHARD_MODE__SHARDS_ON};
        kv_homes_default(&copy->homes);
    }
    copy->references = kv_machine_alloc(sizeof *copy->references);
    atomic_init(copy->references, 1);
    copy->list = NULL;
    copy->packed = kv_slice_of(NULL, 0);
    kv_shard_table_set_list(copy, copy->shards, copy->n_shards);
    return copy;
}

void kv_shard_table_set_list(struct kv_shard_table *table, Kv__Shard **shards, size_t n)
{
    Kv__ShardMap list = KV__SHARD_MAP__INIT;
    uint8_t *bytes;
    size_t size;

    list.shards = shards;
    list.n_shards = n;
    bytes = kv_machine_alloc(kv__shard_map__get_packed_size(&list) + 1);
    size = kv__shard_map__pack(&list, bytes);
    free_list(table);
    table->packed = kv_slice_of(bytes, size);
    table->list = kv__shard_map__unpack(&kv_machine_allocator, size, bytes);
    KV_ASSERT(table->list);
    table->shards = table->list->shards;
    table->n_shards = n;
}

void kv_shard_table_unlink(struct kv_shard_table *table)
{
    table->is_linked = table->is_replaced = false;
    memset(&table->links, 0, sizeof table->links);
}

static uint64_t hash_of(const struct kv_shard_table *table)
{
    const uint8_t identity[] = {(uint8_t)table->mode,
                                (uint8_t)table->number,
                                (uint8_t)(table->needs_repair + table->is_replaced)};
    const struct kv_slice links = kv_link_state_bytes(&table->links);
    uint64_t hash = XXH3_64bits_withSeed(identity, sizeof identity, table->sharded_id);

    if (links.size > 0) {
        hash = XXH3_64bits_withSeed(links.data, links.size, hash + table->is_linked);
    }
    for (size_t i = 0; i < table->homes.n; i++) {
        hash = XXH3_64bits_withSeed(table->homes.prefixes[i], table->homes.sizes[i], hash);
    }
    hash = XXH3_64bits_withSeed(table->states, sizeof table->states, hash);
    hash = XXH3_64bits_withSeed(table->owners, sizeof table->owners, hash);
    return XXH3_64bits_withSeed(table->packed.data, table->packed.size, hash);
}

/* Tells whether the slot begins a byte of a set whose slots are like the eight before. Most do. */
static bool repeats_eight(const struct kv_shard_table *table, unsigned slot)
{
    return slot % 8 == 0 && slot > 0 && slot < KV_SLOTS &&
           kv_get_u64(&table->states[slot]) == kv_get_u64(&table->states[slot - 8]) &&
           kv_get_u64(&table->owners[slot]) == kv_get_u64(&table->owners[slot - 8]);
}

void kv_shard_table_seal(struct kv_shard_table *table)
{
    table->served = (struct kv_slot_set){0};
    table->is_moving = false;
    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        const bool is_own = kv_slot_is_served(table->states[slot]);

        if (repeats_eight(table, slot)) {
            table->served.bits[slot / 8] = table->served.bits[slot / 8 - 1];
            slot += 7;
            continue;
        }
        table->is_moving |= table->states[slot] > KV__SLOT_STATE__SLOT_OWNED;
        if (is_own && !table->needs_repair) {
            kv_slot_set_add(&table->served, slot);
        }
        if (slot != KV_HOME_SLOT && (is_own || table->owners[slot] == table->number)) {
            table->owners[slot] = is_own ? (uint8_t)table->number : 0;
        }
    }
    table->hash = hash_of(table);
}

uint32_t kv_shard_table_owner(const struct kv_shard_table *table, unsigned slot)
{
    const uint32_t owner = slot == KV_HOME_SLOT ? KV_HOME_SHARD : table->owners[slot];

    /* A restored shard may be a copy, whose clients must not reach the original's shards. */
    if (table->sharded_id == 0 || table->needs_repair) {
        return 0;
    }
    return owner != table->number || kv_shard_table_serves(table, slot) ? owner : 0;
}

const Kv__Shard *kv_shard_table_find(const struct kv_shard_table *table, uint32_t number)
{
    for (size_t i = 0; i < table->n_shards; i++) {
        if (table->shards[i]->number == number) {
            return table->shards[i];
        }
    }
    return NULL;
}

int kv_shard_table_moved(const struct kv_shard_table *table,
                         unsigned slot,
                         Kv__Hint *ret_hint,
                         struct kv_error *ret_error)
{
    const char *why = "its shard is unknown: see kvctl shard list";

    ret_hint->slot = slot;
    ret_hint->shard = kv_shard_table_owner(table, slot);
    if (ret_hint->shard != 0) {
        return kv_error_set(ret_error,
                            KV_MOVED,
                            "slot %u is not served here: ask shard %u, or use a client that routes",
                            slot,
                            ret_hint->shard);
    }
    if (table->sharded_id == 0) {
        why = "this cluster is no shard yet: run kvctl shard init, or kvctl shard add";
    } else if (table->needs_repair) {
        return kv_error_set(ret_error,
                            KV_MOVED,
                            "slot %u is not served here, and this shard %s",
                            slot,
                            kv_shard_stop_text(table->is_replaced));
    }
    return kv_error_set(ret_error, KV_MOVED, "slot %u is not served here, and %s", slot, why);
}

size_t kv_shard_table_list_with(const struct kv_shard_table *table,
                                uint32_t number,
                                Kv__Shard *entry,
                                Kv__Shard *ret_list[KV_SHARDS_MAX])
{
    size_t i = 0, n = 0;

    while (i < table->n_shards && table->shards[i]->number < number) {
        ret_list[n++] = table->shards[i++];
    }
    if (entry) {
        ret_list[n++] = entry;
    }
    for (; i < table->n_shards; i++) {
        if (table->shards[i]->number != number) {
            ret_list[n++] = table->shards[i];
        }
    }
    return n;
}

/* ---------------------------------------------------------------- checks */

bool kv_shard_table_is_alone(const struct kv_shard_table *table)
{
    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        if (table->states[slot] != KV__SLOT_STATE__SLOT_OWNED) {
            return false;
        }
    }
    return !table->needs_repair &&
           (table->n_shards == 0 || table->shards[table->n_shards - 1]->number == KV_HOME_SHARD);
}

bool kv_shard_table_is_sound(const struct kv_shard_table *table)
{
    const unsigned home = table->states[KV_HOME_SLOT];

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (table->states[slot] >
            (table->number != 0 ? KV__SLOT_STATE__SLOT_INCOMING : KV__SLOT_STATE__SLOT_AWAY)) {
            return false;
        }
    }
    if (kv_shard_table_has_secret(table) ? table->number == 0 || table->needs_repair
                                         : table->is_linked) {
        return false;
    }
    return table->is_replaced <= table->needs_repair &&
           table->number <= (table->sharded_id != 0 ? KV_SHARDS_MAX : 0) &&
           (home == KV__SLOT_STATE__SLOT_AWAY ||
            (home == KV__SLOT_STATE__SLOT_OWNED && table->number == KV_HOME_SHARD)) &&
           (table->mode == KV__SHARD_MODE__SHARDS_ON ||
            (table->mode == KV__SHARD_MODE__SHARDS_TRIAL && kv_shard_table_is_alone(table)));
}

int kv_shard_check_number(uint32_t number, struct kv_error *ret_error)
{
    return number >= 1 && number <= KV_SHARDS_MAX
               ? 0
               : kv_error_set(ret_error,
                              KV_INVALID,
                              "there can be no shard %u: take a number from 1 to %d",
                              number,
                              KV_SHARDS_MAX);
}

/* Addresses go into lines of the Redis protocol as they are. */
static bool is_address(const char *text)
{
    size_t n = 0;

    while (text[n] > ' ' && text[n] <= '~') {
        n++;
    }
    return text[n] == '\0' && n < KV_PEER_ADDRESS_BYTES;
}

int kv_shard_check_entry(const Kv__Shard *entry, struct kv_error *ret_error)
{
    bool is_sound = entry->n_members <= KV_MEMBERS_MAX && entry->base.n_unknown_fields == 0 &&
                    entry->move_source <= KV_SHARDS_MAX && entry->move_target <= KV_SHARDS_MAX;

    for (size_t i = 0; i < entry->n_members && is_sound; i++) {
        const Kv__ShardMember *member = entry->members[i];

        is_sound = is_address(member->client_address) && is_address(member->redis_address) &&
                   member->base.n_unknown_fields == 0;
    }
    if (!is_sound) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the entry of shard %u is malformed: it takes up to %u members, with "
                            "addresses of under %u visible ASCII characters",
                            entry->number,
                            KV_MEMBERS_MAX,
                            KV_PEER_ADDRESS_BYTES);
    }
    return kv_shard_check_number(entry->number, ret_error);
}

int kv_shard_check_map(const Kv__ShardMap *map, struct kv_error *ret_error)
{
    int status = 0;

    if (map->owners.len != 0 && map->owners.len != KV_SLOTS) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the map has %zu owners: give %d, or none",
                            map->owners.len,
                            KV_SLOTS);
    }
    for (size_t slot = 0; slot < map->owners.len; slot++) {
        if (map->owners.data[slot] > KV_SHARDS_MAX) {
            return kv_shard_check_number(map->owners.data[slot], ret_error);
        }
    }
    for (size_t i = 0; i < map->n_shards && status == 0; i++) {
        if (i > 0 && map->shards[i]->number <= map->shards[i - 1]->number) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "shard %u is out of order: list each shard once, by number",
                                map->shards[i]->number);
        }
        status = kv_shard_check_entry(map->shards[i], ret_error);
    }
    return status;
}
