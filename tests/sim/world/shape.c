#include "tests/sim/world/shape.h"

#include "server/machine/state/internal.h"

enum { TREE_SLOTS = 8, RECLAIM_PIECES = 8, QUOTA_KEYS = 3, FEW_ZONES = 6, ARCHIVE_WORK = 4 };

void shape_machine(struct kv_machine *machine)
{
    struct kv_tree *const trees[] = {&machine->store.tree,
                                     &machine->store.elements,
                                     &machine->store.past.archive.index,
                                     &machine->store.scores,
                                     &machine->store.deadlines,
                                     &machine->store.moved_deadlines,
                                     &machine->store.fields,
                                     &machine->store.lease_keys,
                                     &machine->leases.by_id,
                                     &machine->topics.names,
                                     &machine->topics.messages};

    for (size_t i = 0; i < sizeof trees / sizeof trees[0]; i++) {
        trees[i]->slots = TREE_SLOTS;
    }
    machine->reclaim_per_entry = RECLAIM_PIECES;
}

void shape_packing(struct kv_machine *machine, unsigned chunk_bits)
{
    machine->store.sweep.is_eager = true;
    if (machine->store.history.n_chunks == 0) {
        machine->store.history.chunk_bits = chunk_bits;
    }
}

void shape_defragmentation(struct kv_machine *machine)
{
    machine->store.slabs.defrag.moves_all = true;
}

void shape_history(struct kv_machine *machine, size_t marks)
{
    if (marks > 0) {
        machine->store.history.marks_max = marks;
        machine->count_per_entry = QUOTA_KEYS;
    }
}

void shape_past(struct kv_machine *machine, size_t short_bytes)
{
    if (short_bytes > 0) {
        machine->store.past.short_bytes_min = short_bytes;
        machine->store.past.work_per_entry = ARCHIVE_WORK;
        machine->store.past.zones.max = short_bytes % 2 ? FEW_ZONES : KV_ZONES_MAX;
    }
}

void shape_moves(struct kv_machine *machine, size_t records)
{
    if (records > 0) {
        machine->records_per_piece = records;
        machine->move_late_ms = 10 + (int64_t)records;
        machine->sweep_per_entry = 1 + records / 16;
    }
}
