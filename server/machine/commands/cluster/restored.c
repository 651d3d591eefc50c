/* The first entry of a cluster that `kvd restore` has made of a backup. What the lost cluster gave
 * its clients after the backup is not known here. So revisions and ids of sessions go on after all
 * that it can have given; ids of leases do so by the index of the log. */
#include "server/machine/commands/command.h"
#include "server/machine/store/shards/shards.h"

#include <inttypes.h>

int kv_validate_restored(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__Restored *command = request->restored;

    (void)settings;
    if (command->now_us > KV_RESTORED_US_MAX || command->boundary >= INT64_MAX ||
        command->revision > KV_RESTORED_US_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "no cluster begins at %" PRIu64 " us, index %" PRIu64
                            ", revision %" PRIu64,
                            command->now_us,
                            command->boundary,
                            command->revision);
    }
    return 0;
}

/* Their time begins again: their clients have to find the new cluster first. One that has expired
 * stays so, since a part of its keys may be gone. Before its repair, shard 1 takes no renewal. */
static void renew_leases(struct kv_machine *machine)
{
    const struct kv_shards *shards = machine->store.shards;
    const bool pauses = shards && kv_shard_table_to_repair(shards->table) == KV_HOME_SHARD;
    struct kv_machine_lease *lease;
    struct kv_tree_cursor cursor;
    struct kv_error error;

    kv_leases_seek(&machine->leases, 0, &cursor);
    for (; (lease = kv_leases_at(&cursor)); kv_tree_next(&cursor)) {
        if (kv_lease_find_live(machine, kv_machine_lease_id(lease), &lease, &error) != 0) {
            continue;
        }
        if (pauses) {
            kv_leases_pause(&machine->leases, lease);
        } else {
            kv_leases_renew(&machine->leases, lease, machine->cluster_time_ms);
        }
    }
}

/* Nothing before the revision can be read: the lost cluster may have had others of those numbers.
 */
static void move_revision(struct kv_machine *machine, int64_t revision)
{
    machine->store.revision = revision;
    kv_past_compact(&machine->store, revision, kv_machine_keeps_oldest_events(machine));
    kv_deletions_forget_before(&machine->store.deletions, revision);
    machine->topics.lost_until = revision - 1;
    machine->topics.losses++;
}

/* Slots may have moved since the backup, also to shards that it does not list. The only shard
 * forgets its former members. */
static void doubt_slots(struct kv_shards *shards)
{
    struct kv_shard_table *table = kv_shard_table_copy(shards->table);

    if (kv_shard_table_is_alone(table)) {
        kv_shard_table_set_list(table, NULL, 0);
    }
    table->needs_repair = kv_shard_table_to_repair(table) != 0;
    /* It may be a copy, which must not reach the original's shards. */
    kv_shard_table_unlink(table);
    kv_shards_commit(shards, table);
}

int kv_run_restored(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__Restored *command = request->restored;
    struct kv_sessions *sessions = &machine->sessions;
    const uint64_t next = (uint64_t)machine->store.revision + 1;
    const uint64_t last_id = command->now_us > next ? command->now_us : next;
    const uint64_t least = command->revision != 0 ? command->revision : command->now_us;

    if (command->boundary + 1 != machine->applied_index) {
        return kv_error_set(
            &answer->refusal.error, KV_INVALID, "only the first entry after a restore can be this");
    }
    while (sessions->first) {
        kv_session_remove(machine, sessions->first);
    }
    if (sessions->last_id < last_id) {
        sessions->last_id = last_id;
    }
    /* A token of the lost cluster must not name a user of this one. */
    if (machine->users.revision > 0 && machine->users.last_number < last_id) {
        machine->users.last_number = last_id;
    }
    renew_leases(machine);
    move_revision(machine, (int64_t)(least > next ? least : next));
    if (machine->store.shards) {
        doubt_slots(machine->store.shards);
    }
    return 0;
}
