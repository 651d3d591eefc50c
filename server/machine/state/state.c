#include "server/machine/state/state.h"

#include "common/inline.h"
#include "server/machine/script/engine.h"
#include "server/machine/state/flush.h"
#include "server/machine/state/internal.h"
#include "server/machine/state/retention.h"
#include "server/machine/store/shards/moves.h"

#include <stdlib.h>

static void note_queue(void *arg, const struct kv_record *record)
{
    kv_waiters_note(arg, kv_record_key(record), (Kv__Type)record->type);
}

int kv_machine_open(struct kv_machine **ret_machine)
{
    struct kv_machine *machine = calloc(1, sizeof *machine);

    if (!machine) {
        return KV_NO_MEMORY;
    }
    machine->command_hash = XXH3_createState();
    if (!machine->command_hash) {
        free(machine);
        return KV_NO_MEMORY;
    }
    kv_store_init(&machine->store);
    machine->store.on_queue = note_queue;
    machine->store.on_queue_arg = &machine->waiters;
    kv_leases_init(&machine->leases, &machine->store.slabs);
    kv_sessions_init(&machine->sessions);
    kv_waiters_init(&machine->waiters);
    kv_topics_init(&machine->topics, &machine->store.slabs);
    kv_subscribers_init(&machine->subscribers, &machine->store.slabs);
    kv_settings_init(&machine->settings);
    kv_buf_init(&machine->defrag.key, UINT16_MAX);
    machine->reclaim_per_entry = KV_RECLAIM_PER_ENTRY;
    machine->expire_per_entry = KV_EXPIRE_PIECES;
    machine->serve_per_command = KV_WAITERS_SERVED_MAX;
    machine->count_per_entry = KV_QUOTA_COUNT_KEYS;
    machine->records_per_piece = KV_PIECE_RECORDS;
    machine->move_late_ms = KV_MOVE_LATE_MS;
    machine->sweep_per_entry = KV_HIDDEN_SWEPT_KEYS;
    machine->store.backlog.flush_at_once_keys = KV_FLUSH_AT_ONCE_KEYS;
    machine->store.backlog.flush_step_keys = KV_FLUSH_STEP_KEYS;
    *ret_machine = machine;
    return 0;
}

void kv_machine_close(struct kv_machine *machine)
{
    if (!machine) {
        return;
    }
    kv_leases_deinit(&machine->leases);
    kv_sessions_deinit(&machine->sessions);
    (void)XXH3_freeState(machine->command_hash);
    kv_waiters_deinit(&machine->waiters);
    kv_stagings_deinit(&machine->stagings);
    kv_topics_deinit(&machine->topics);
    kv_subscribers_deinit(&machine->subscribers);
    kv_users_deinit(&machine->users);
    kv_scripts_release(machine->scripts);
    kv_script_engine_close(machine->engine);
    kv_script_engine_close(machine->readers_engine);
    kv_store_deinit(&machine->store);
    kv_buf_deinit(&machine->defrag.key);
    free(machine->records);
    free(machine);
}

const char *kv_machine_release(uint32_t version)
{
    static const char *const releases[] = {"0.1.0",
                                           "0.1.0",
                                           "0.2.0",
                                           "0.3.0",
                                           "0.4.0",
                                           "0.5.0",
                                           "0.6.0",
                                           "0.7.0",
                                           "0.8.0",
                                           "0.9.0",
                                           "0.10.0",
                                           "0.11.0",
                                           "0.12.0",
                                           "0.13.0"};

    _Static_assert(sizeof releases / sizeof releases[0] == KV_MACHINE_VERSION + 1, "one for each");
    return version <= KV_MACHINE_VERSION ? releases[version] : "a newer one";
}

uint32_t kv_machine_version(const struct kv_machine *machine)
{
    return machine->settings.version > 0 ? machine->settings.version : 1;
}

bool kv_machine_has_version(const struct kv_machine *machine)
{
    return machine->settings.version > 0;
}

bool kv_machine_has_key(const struct kv_machine *machine, struct kv_slice key)
{
    return kv_store_peek(&machine->store, key) != NULL;
}

int64_t kv_machine_revision(const struct kv_machine *machine)
{
    return machine->store.revision;
}

int64_t kv_machine_restored_revision(const struct kv_machine *machine)
{
    return machine->topics.lost_until != 0 ? machine->topics.lost_until + 1 : 0;
}

int64_t kv_machine_empty_revision(const struct kv_machine *machine)
{
    return machine->store.empty_revision;
}

int64_t kv_machine_oldest_revision(const struct kv_machine *machine)
{
    return machine->store.history.oldest_revision;
}

int64_t kv_machine_oldest_start_revision(const struct kv_machine *machine)
{
    return kv_history_oldest_start(&machine->store.history);
}

bool kv_machine_keeps_oldest_events(const struct kv_machine *machine)
{
    return kv_machine_version(machine) >= 10;
}

int64_t kv_machine_cluster_time_ms(const struct kv_machine *machine)
{
    return machine->cluster_time_ms;
}

uint64_t kv_machine_applied_index(const struct kv_machine *machine)
{
    return machine->applied_index;
}

struct kv_scripts *kv_machine_scripts(const struct kv_machine *machine)
{
    return machine->scripts;
}

const struct kv_machine_settings *kv_machine_settings_of(const struct kv_machine *machine)
{
    return &machine->settings;
}

uint64_t kv_machine_state_hash(const struct kv_machine *machine)
{
    return machine->store.state_hash + kv_sessions_hash(&machine->sessions) +
           kv_waiters_hash(&machine->waiters) + kv_topics_hash(&machine->topics) +
           machine->leases.hash + kv_users_hash(&machine->users) +
           kv_quotas_hash(&machine->store.quotas) + kv_cache_hash(&machine->store.cache) +
           kv_scripts_hash(machine->scripts) + kv_shards_hash(machine->store.shards) +
           kv_moves_hash(machine->store.moves) + kv_flushed_hash(&machine->store.flushed) +
           machine->subscribers.hash + machine->stagings.hash;
}

KV_INLINE void kv_machine_count_revision(struct kv_machine *machine)
{
    if (machine->store.changed) {
        if (kv_cache_has_uses(&machine->store.cache)) {
            const struct kv_cache_scope scope = kv_machine_cache_scope(machine);

            kv_cache_count_changes(&machine->store, &scope);
        }
        if (machine->store.past.deleted_bytes > KV_MASS_DELETION_BYTES) {
            kv_retention_hold_deletion(machine);
        }
        machine->store.past.deleted_bytes = machine->store.past.element_bytes = 0;
        machine->store.revision++;
        machine->store.changed = false;
        machine->entry_changed = true;
    }
}

void kv_machine_raise_revision(struct kv_machine *machine, int64_t revision)
{
    struct kv_store *store = &machine->store;

    /* A restore to a revision in the gap gets the state before the command. */
    if (store->halt_revision != 0 && revision > store->halt_revision) {
        revision = store->halt_revision;
    }
    if (revision > store->revision) {
        store->revision = revision;
        machine->entry_changed = true;
    }
}
