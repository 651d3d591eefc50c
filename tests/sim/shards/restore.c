/* A shard that is restored from an older snapshot. The state machine gets what `kvd restore` gives
 * it: the snapshot, then the entry Restored. No node runs it, because the checkers of a cluster
 * know one log only. */
#include "tests/sim/shards/shards.h"

#include "common/assert.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/state/internal.h"

enum { SWEEP_ENTRIES_MAX = 100 };

static struct kv_machine *copy_by_snapshot(struct kv_machine *machine)
{
    struct kv_machine_view *view;
    struct kv_machine_loader *loader;
    struct kv_machine *copy;
    struct kv_error error;
    struct kv_buf buf;

    kv_buf_init(&buf, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    KV_ASSERT(kv_machine_view_open(machine, &view) == 0 && kv_machine_loader_open(&loader) == 0);
    for (int more = 1; more == 1; kv_buf_clear(&buf)) {
        more = kv_machine_view_read(view, &buf, KV_SNAPSHOT_BLOCK_BYTES);
        KV_ASSERT(more >= 0 && kv_machine_loader_feed(loader, kv_buf_slice(&buf), &error) == 0);
    }
    KV_ASSERT(kv_machine_loader_finish(loader, &copy, &error) == 0);
    kv_machine_loader_close(loader);
    kv_machine_view_close(machine, view);
    kv_buf_deinit(&buf);
    return copy;
}

static void on_reply(void *arg, Kv__Reply *reply)
{
    *(Kv__Code *)arg = reply->code;
}

/* Applies an entry with the request; NULL: an empty one. */
static Kv__Code apply(struct kv_machine *machine, const Kv__Request *request)
{
    Kv__Code code = KV__CODE__OK;

    KV_ASSERT(kv_machine_begin(machine, machine->applied_index + 1, KV_MACHINE_VERSION, 0) == 0);
    if (request) {
        kv_machine_execute(machine, request, on_reply, &code);
    }
    kv_machine_end(machine);
    return code;
}

/* Demands that the machine answers for these slots alone, of those that have had keys. */
static void check_serves(struct sim *cluster,
                         struct kv_machine *machine,
                         const struct kv_slot_set *slots,
                         const char *when)
{
    Kv__Get get = KV__GET__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_GET;
    request.get = &get;
    for (size_t i = 0; i < cluster->truth.n_keys; i++) {
        const unsigned slot = kv_slot_of(&cluster->shards->homes, cluster->truth.keys[i].key);
        Kv__Code code;

        get.key = kv_proto_of_slice(cluster->truth.keys[i].key);
        kv_machine_read(machine, &request, on_reply, &code);
        if ((code != KV__CODE__MOVED) != kv_slot_set_has(slots, slot)) {
            sim_fail(cluster,
                     "restored from an older snapshot, it answers %s for slot %u %s its repair",
                     kv_status_name(-(int)code),
                     slot,
                     when);
        }
    }
}

/* Gives the machine the slots that its cluster has at the end of the run. */
static void repair(struct sim *cluster, struct kv_machine *machine)
{
    const struct kv_shard_table *now = sim_shard_table(cluster);
    Kv__ShardSet set = KV__SHARD_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Code code = KV__CODE__BUSY;

    set.sharded_id = now->sharded_id;
    set.shard = cluster->shard;
    set.change_case = KV__SHARD_SET__CHANGE_REPAIR;
    set.repair = kv_proto_of(now->served.bits, KV_SLOTS / 8);
    request.command_case = KV__REQUEST__COMMAND_SHARD_SET;
    request.shard_set = &set;
    for (unsigned i = 0;
         i < SWEEP_ENTRIES_MAX &&
         (code == KV__CODE__BUSY || kv_shards_hidden(machine->store.shards).keys > 0);
         i++) {
        code = apply(machine, code == KV__CODE__OK ? NULL : &request);
    }
    if (code != KV__CODE__OK || kv_shards_hidden(machine->store.shards).keys > 0) {
        sim_fail(cluster, "a repair fails or leaves hidden keys: %s", kv_status_name(-(int)code));
    }
    check_serves(cluster, machine, &now->served, "after");
}

void sim_restore_check(struct sim *cluster, struct kv_machine *machine)
{
    const struct kv_shard_table *table = kv_machine_shard_table(machine);
    Kv__Restored restored = KV__RESTORED__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    struct kv_machine *copy;

    if (!table || table->n_shards < 2) {
        return;
    }
    if (memcmp(&table->served, &sim_shard_table(cluster)->served, sizeof table->served) != 0) {
        KV_REACHED("restored-with-old-slots");
    }
    copy = copy_by_snapshot(machine);
    restored.boundary = copy->applied_index;
    restored.now_us = cluster->now_ns / 1000;
    request.command_case = KV__REQUEST__COMMAND_RESTORED;
    request.restored = &restored;
    KV_ASSERT(apply(copy, &request) == KV__CODE__OK);
    check_serves(cluster, copy, &(struct kv_slot_set){0}, "before");
    repair(cluster, copy);
    kv_machine_check_invariants(copy);
    kv_machine_close(copy);
}
