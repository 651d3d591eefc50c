/* Invariants of the whole machine, for tests: M1 to M10, M13 to M18, C1 to C6 of collections, T1 to
 * T4 of topics. */
#include "server/machine/machine.h"

#include "common/assert.h"
#include "server/machine/commands/command.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/pack/weight.h"
#include "server/machine/store/shards/moves.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/packed.h"
#include "server/machine/types/stream.h"
#include "server/machine/types/string.h"

#include <string.h>

static void check_versions(const struct kv_machine *machine, const struct kv_record *record)
{
    KV_ASSERT(record->mod_revision <= machine->store.revision);
    for (; record->older; record = record->older) {
        KV_ASSERT(record->older->mod_revision <= record->mod_revision);
    }
}

/* C1: the record's sums are those of the live elements. Returns how many of a sorted set there are.
 */
static uint64_t check_large(const struct kv_machine *machine, const struct kv_record *record)
{
    const struct kv_large large = kv_record_large(record);
    struct kv_large sums = {.id = large.id};
    struct kv_tree_cursor cursor;
    uint8_t prefix[KV_COLLECTION_ID_BYTES];

    KV_ASSERT(large.id <= machine->store.last_collection_id);
    if (record->type == KV_MACHINE_TYPE_STRING) {
        KV_ASSERT(kv_paged_head_is_sound(kv_record_value(record)));
    } else if (kv_shards_hide(machine->store.shards, kv_record_key(record))) {
        /* A move may have brought only some of its elements. */
    } else if (record->type == KV_MACHINE_TYPE_STREAM) {
        kv_streams_check_invariants(&machine->store, record);
    } else {
        KV_ASSERT(large.count > 0);
    }
    kv_put_u64_be(prefix, large.id);
    kv_tree_seek(&machine->store.elements, kv_slice_of(prefix, sizeof prefix), &cursor);
    for (const struct kv_record *element; (element = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        if (memcmp(element->bytes, prefix, sizeof prefix) != 0) {
            break;
        }
        KV_ASSERT(element->is_element && element->type == record->type);
        KV_ASSERT(element->tombstone || kv_deadlines_have(&machine->store, element));
        check_versions(machine, element);
        if (!element->tombstone) {
            /* C7 */
            KV_ASSERT(record->type != KV_MACHINE_TYPE_STRING ||
                      kv_page_is_sound(kv_element_name(element).size, kv_record_value(element)));
            sums.count++;
            sums.bytes += kv_record_cost(element);
            sums.hash += kv_record_hash(element);
            KV_ASSERT(record->type != KV_MACHINE_TYPE_ZSET ||
                      kv_zset_index_has(&machine->store, element));
        }
    }
    KV_ASSERT(memcmp(&sums, &large, sizeof sums) == 0);
    return record->type == KV_MACHINE_TYPE_ZSET ? large.count : 0;
}

/* Nothing is there for the waiter but what is noted. */
static bool is_served(const struct kv_machine *machine, const struct kv_waiter *waiter)
{
    for (size_t i = 0; i < waiter->n_turns; i++) {
        const struct kv_waiters_queue *queue = waiter->turns[i].queue;

        if (!queue->is_ready &&
            kv_wait_is_due((struct kv_store *)(uintptr_t)&machine->store, queue)) {
            return false;
        }
    }
    return true;
}

/* M16: who waits belongs to a session that has no answer for it, and nothing is there for him but
 * what is noted; unless he is parked. */
static void check_waiters(const struct kv_machine *machine)
{
    for (const struct kv_waiter *waiter = machine->waiters.oldest; waiter; waiter = waiter->newer) {
        const struct kv_sessions_one *one =
            kv_sessions_find(&machine->sessions, waiter->session_id);

        KV_ASSERT(one && waiter->sequence > one->acknowledged_through &&
                  !kv_sessions_reply_of(one, waiter->sequence));
        KV_ASSERT(waiter->parked_until_ms != 0 || is_served(machine, waiter));
    }
}

/* M17, M18: the indexes hold each live record that ends, and its lease is there; a hash's earliest
 * deadline is that of its fields. */
static void check_life(const struct kv_machine *machine,
                       const struct kv_record *record,
                       uint64_t *n_due,
                       uint64_t *n_leased)
{
    const struct kv_life life = kv_record_life(record);
    struct kv_slice field;
    int64_t fields_due_ms = 0;

    KV_ASSERT(kv_deadlines_have(&machine->store, record));
    KV_ASSERT(life.expires_at_ms == 0 || life.lease_id == 0);
    KV_ASSERT(life.lease_id == 0 || kv_leases_find(&machine->leases, life.lease_id));
    if (record->is_large && record->type == KV_MACHINE_TYPE_HASH) {
        (void)kv_fields_first(&machine->store, kv_record_large(record).id, &fields_due_ms, &field);
    }
    KV_ASSERT(fields_due_ms == life.fields_due_ms || record->type == KV_MACHINE_TYPE_STREAM);
    *n_due += record->has_expiry || record->has_fields;
    *n_leased += record->has_lease;
}

/* A1 */
static void check_users(const struct kv_machine *machine)
{
    kv_users_check_invariants(&machine->users);
    for (size_t i = 0; i < machine->users.n; i++) {
        const struct kv_user *user = machine->users.by_id[i];
        uint64_t n_leases = 0;
        uint64_t n_sessions = 0;

        for (size_t j = 0; j < machine->leases.heap.n; j++) {
            const struct kv_machine_lease *lease = (const void *)machine->leases.heap.items[j];

            n_leases += lease->owner == user->record->id;
        }
        for (const struct kv_sessions_one *one = machine->sessions.first; one; one = one->next) {
            n_sessions += one->owner == user->record->id;
        }
        KV_ASSERT(n_leases == user->n_leases && n_sessions == user->n_sessions);
    }
}

/* The index has only live stream keys, and their weight. */
static void check_table_streams(const struct kv_store *store)
{
    uint64_t bytes = 0;

    kv_tree_check_invariants(&store->table_streams);
    for (uint64_t i = 0; i < kv_tree_count(&store->table_streams); i++) {
        const struct kv_record *record =
            kv_store_peek(store, kv_record_key(kv_tree_nth(&store->table_streams, i)));

        KV_ASSERT(record && record->type == KV_MACHINE_TYPE_STREAM);
        bytes += kv_weight_of(record).bytes;
    }
    KV_ASSERT(bytes == store->table_stream_bytes);
}

void kv_machine_check_invariants(const struct kv_machine *machine)
{
    struct kv_tree_cursor cursor;
    const size_t mark = kv_copies_mark(&machine->store.copies);
    uint64_t data_bytes = 0;
    struct kv_weight weight = {0};
    uint64_t members = 0;
    uint64_t hash = 0;
    uint64_t n_due = 0, n_leased = 0;

    kv_tree_check_invariants(&machine->store.tree);
    kv_tree_check_invariants(&machine->store.elements);
    kv_tree_check_invariants(&machine->store.scores);
    kv_history_check_invariants(&machine->store.history, machine->store.revision);
    kv_archive_check_invariants(&machine->store);
    kv_zones_check_invariants(&machine->store.past.zones);
    kv_sessions_check_invariants(&machine->sessions);
    kv_waiters_check_invariants(&machine->waiters);
    kv_stagings_check_invariants(&machine->stagings);
    kv_topics_check_invariants(&machine->topics, machine->store.revision);
    check_waiters(machine);
    kv_subscribers_check_invariants(&machine->subscribers);
    kv_leases_check_invariants(&machine->leases);
    check_users(machine);
    kv_quotas_check_invariants(&machine->store.quotas, &machine->store.tree);
    kv_shards_check_invariants(machine->store.shards, &machine->store.tree);
    KV_ASSERT(kv_moves_fit_slots(&machine->store));
    kv_cache_check_invariants(&machine->store);
    kv_tree_check_invariants(&machine->store.deadlines);
    kv_tree_check_invariants(&machine->store.moved_deadlines);
    kv_tree_check_invariants(&machine->store.fields);
    kv_tree_check_invariants(&machine->store.lease_keys);
    check_table_streams(&machine->store);
    kv_tree_seek(&machine->store.tree, kv_slice_of(NULL, 0), &cursor);
    for (const struct kv_record *record; (record = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        check_versions(machine, record);
        if (record->tombstone) {
            continue;
        }
        check_life(machine, record, &n_due, &n_leased);
        data_bytes += kv_record_data_bytes(record);
        kv_weight_add(&weight, record);
        hash += kv_record_hash(record);
        if (record->is_large) {
            members += check_large(machine, record);
        } else if (kv_machine_type_is_collection((enum kv_machine_type)record->type)) {
            /* C2 */
            KV_ASSERT(
                kv_packed_is_sound(&(struct kv_packed){.type = (enum kv_machine_type)record->type,
                                                       .data = kv_record_value(record).data,
                                                       .size = record->value_size}));
        }
    }
    KV_ASSERT(n_due == kv_deadlines_count(&machine->store));
    KV_ASSERT(n_leased == kv_tree_count(&machine->store.lease_keys));
    KV_ASSERT(data_bytes == machine->store.data_bytes);
    KV_ASSERT(weight.bytes == machine->store.weight.bytes);
    KV_ASSERT(weight.excess_bytes == machine->store.weight.excess_bytes);
    KV_ASSERT(hash == machine->store.state_hash);
    /* C3: the index holds each live member once; what ended and waits to be freed is in it, too. */
    KV_ASSERT(kv_tree_count(&machine->store.scores) >= members);
    kv_copies_rewind(machine->store.tree.copies, mark);
}
