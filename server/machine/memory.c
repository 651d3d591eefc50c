/* Runs the packing (store/pack/sweep.h) and the defragmentation, and sums up the memory.
 *
 * The defragmentation must find every pointer to a record that it moves.
 *
 * A record is named by a leaf or by the version that replaced it, and by the event log while its
 * change is there, unless that is packed as a name. So the event log moves the records that it
 * points to, and the trees move the others.
 * The log is walked before and after the trees, since records pass between the two meanwhile. */
#include "server/machine/memory.h"

#include "server/machine/machine.h"
#include "server/machine/state/allowance.h"
#include "server/machine/state/internal.h"

enum {
    SEARCH_WORK = 64, /* of a search in a tree: about as long as so many looks at pointers */
    VERSIONS_MAX =
        16 /* passed for one event; an older version moves with the next event of its key */
};

static struct kv_record *move_plain(void *arg, struct kv_record *record)
{
    return kv_record_move(&((struct kv_machine *)arg)->store.slabs, record);
}

static struct kv_record *move_unlogged(void *arg, struct kv_record *record)
{
    const struct kv_machine *machine = arg;

    return kv_history_may_point_to(&machine->store.history, record) ? record
                                                                    : move_plain(arg, record);
}

static struct kv_record *move_archived(void *arg, struct kv_record *record)
{
    return kv_archive_move(&((struct kv_machine *)arg)->store.past.archive, record);
}

static struct kv_record *move_lease(void *arg, struct kv_record *record)
{
    return kv_leases_move_record(&((struct kv_machine *)arg)->leases, record);
}

static struct kv_record *move_topic(void *arg, struct kv_record *record)
{
    struct kv_record *moved = move_plain(arg, record);

    kv_topic_of(moved)->record = moved;
    return moved;
}

static struct kv_record *move_message(void *arg, struct kv_record *record)
{
    return kv_topics_move_message(&((struct kv_machine *)arg)->topics, record);
}

/* Every tree in the machine's slabs. */
static const struct {
    size_t offset;
    kv_tree_move_fn move;
} trees[] = {
    {offsetof(struct kv_machine, store.tree), move_unlogged},
    {offsetof(struct kv_machine, store.elements), move_unlogged},
    {offsetof(struct kv_machine, store.past.archive.index), move_archived},
    {offsetof(struct kv_machine, store.scores), move_plain},
    {offsetof(struct kv_machine, store.deadlines), move_plain},
    {offsetof(struct kv_machine, store.moved_deadlines), move_plain},
    {offsetof(struct kv_machine, store.fields), move_plain},
    {offsetof(struct kv_machine, store.lease_keys), move_plain},
    {offsetof(struct kv_machine, store.table_streams), move_plain},
    {offsetof(struct kv_machine, store.cache.uses), move_plain},
    {offsetof(struct kv_machine, leases.by_id), move_lease},
    {offsetof(struct kv_machine, topics.names), move_topic},
    {offsetof(struct kv_machine, topics.messages), move_message},
    {offsetof(struct kv_machine, topics.by_loss), move_plain},
    {offsetof(struct kv_machine, subscribers.records), move_plain},
};
enum { N_TREES = sizeof trees / sizeof trees[0] };

static struct kv_tree *tree_at(struct kv_machine *machine, size_t i)
{
    return (struct kv_tree *)((uint8_t *)machine + trees[i].offset);
}

/* Moves the record of an event if it is among the newest versions. Returns where it is now. */
static struct kv_record *move_event(struct kv_store *store, struct kv_record *record)
{
    struct kv_record **link;

    if (record->type == KV_RECORD_NAME) {
        return kv_record_move(&store->slabs, record);
    }
    link =
        kv_tree_link(record->is_element ? &store->elements : &store->tree, kv_record_key(record));
    for (unsigned i = 0; link && *link && i < VERSIONS_MAX; i++) {
        if (*link == record) {
            *link = kv_record_move(&store->slabs, record);
            return *link;
        }
        link = &(*link)->older;
    }
    return record;
}

/* Moves the version that the record replaced. */
static void move_older(struct kv_store *store, struct kv_record *record)
{
    struct kv_machine_history *history = &store->history;
    struct kv_record **link = NULL;

    if (kv_history_may_point_to(history, record->older)) {
        link = kv_history_link_to(history, record->older);
        if (!link) {
            return;
        }
    }
    record->older = kv_record_move(&store->slabs, record->older);
    if (link) {
        *link = record->older;
    }
}

/* Returns the work that is left when the end of the log is reached, or 0. */
static int64_t walk_events(struct kv_machine *machine, int64_t work)
{
    struct kv_store *store = &machine->store;
    uint64_t *sequence = &machine->defrag.sequence;

    if (*sequence < kv_history_first_sequence(&store->history)) {
        *sequence = kv_history_first_sequence(&store->history);
    }
    for (; work > 0 && *sequence < kv_history_end_sequence(&store->history); ++*sequence) {
        struct kv_record **link = kv_history_move(&store->history, *sequence);

        work -= link ? KV_RECORD_LOOK_WORK : 2;
        if (link && kv_slabs_may_move(&store->slabs, *link) && (*link)->type != KV_RECORD_SERIES) {
            work -= SEARCH_WORK + (int64_t)kv_record_move_work(*link);
            *link = move_event(store, *link);
        }
        if (link && (*link)->older && kv_slabs_may_move(&store->slabs, (*link)->older)) {
            work -= SEARCH_WORK + (int64_t)kv_record_move_work((*link)->older);
            move_older(store, *link);
        }
    }
    return work > 0 ? work : 0;
}

/* The stages are the event log, each tree, and the event log again. True: all are done. */
static bool walk(struct kv_machine *machine, int64_t work)
{
    struct kv_machine_defrag *defrag = &machine->defrag;

    while (work > 0 && defrag->stage <= N_TREES + 1) {
        if (defrag->stage == 0 || defrag->stage == N_TREES + 1) {
            work = walk_events(machine, work);
            defrag->stage += work > 0;
        } else {
            const size_t i = defrag->stage - 1;

            work -= SEARCH_WORK + (int64_t)kv_tree_move_leaf(
                                      tree_at(machine, i), &defrag->key, trees[i].move, machine);
            defrag->stage += defrag->key.size == 0;
        }
    }
    return defrag->stage > N_TREES + 1;
}

/* Tells whether records may move. What waits to be freed names records and separators, too, so it
 * frees some of that. *ret_again: another call will get further. */
static bool make_way(struct kv_machine *machine, bool *ret_again)
{
    *ret_again = false;
    for (size_t i = 0; i < N_TREES; i++) {
        if (tree_at(machine, i)->pins) {
            return false;
        }
        if (tree_at(machine, i)->retired_first && kv_machine_reclaim(machine)) {
            *ret_again = true;
            return false;
        }
    }
    return true;
}

bool kv_machine_pack(struct kv_machine *machine, size_t work)
{
    struct kv_store *store = &machine->store;
    bool again = !store->tree.pins && kv_sweep_is_due(store);

    kv_copies_reset(&store->copies);
    if (!again || work == 0 || !make_way(machine, &again)) {
        return again;
    }
    kv_sweep_run(store, (int64_t)work);
    return kv_sweep_is_due(store);
}

uint64_t kv_machine_changes(struct kv_machine *machine)
{
    return kv_sweep_changes(&machine->store);
}

bool kv_machine_defragment(struct kv_machine *machine, size_t work)
{
    struct kv_machine_defrag *defrag = &machine->defrag;
    bool again;

    if (!defrag->is_running) {
        if (!kv_slabs_begin_defrag(&machine->store.slabs)) {
            return false;
        }
        defrag->is_running = true;
        defrag->stage = 0;
        defrag->sequence = 0;
    }
    if (!make_way(machine, &again)) {
        return again;
    }
    if (walk(machine, (int64_t)work)) {
        kv_slabs_end_defrag(&machine->store.slabs);
        defrag->is_running = false;
        return !machine->store.slabs.defrag.moves_all;
    }
    return true;
}

/* ---------------------------------------------------------------- the whole machine */

void kv_machine_memory_get(const struct kv_machine *machine, struct kv_machine_memory *ret_memory)
{
    const struct kv_store *store = &machine->store;
    const uint64_t slack = kv_slabs_slack(&store->slabs);
    const uint64_t slack_max = kv_slabs_slack_max(&store->slabs);
    /* Sessions, leases and scripts lie outside of the slabs. */
    const uint64_t outside = kv_machine_held_bytes(machine) - kv_machine_live_bytes(machine);
    uint64_t pinned = store->cache.frequencies.replaced_bytes;

    for (size_t i = 0; i < N_TREES; i++) {
        pinned +=
            ((const struct kv_tree *)((const uint8_t *)machine + trees[i].offset))->retired_bytes;
    }
    *ret_memory = (struct kv_machine_memory){
        .bytes = store->slabs.used_bytes + slack + store->slabs.plain_bytes + outside +
                 machine->waiters.bytes + kv_frequencies_bytes(&store->cache.frequencies),
        .history_bytes = kv_store_history_bytes(store) + kv_store_oldest_bytes(store),
        .script_bytes = kv_scripts_bytes(machine->scripts),
        .pinned_bytes = pinned,
        .slack_bytes = slack,
        .excess_slack_bytes = slack > slack_max ? slack - slack_max : 0,
        .counted_bytes = kv_machine_weighed_bytes(machine) + kv_store_oldest_bytes(store),
        .has_dead = store->dropped.n > 0 || kv_history_has_dead(&store->history) ||
                    kv_history_has_dead(&store->past.archive.events),
    };
}

uint64_t kv_machine_borrower_bytes(const struct kv_machine *machine)
{
    const uint64_t loan = kv_allowance_loan(machine);

    return loan > 0 ? kv_allowance_bytes(&machine->settings) + loan : 0;
}

int kv_machine_open_stand_in(struct kv_machine *former, struct kv_machine **ret_machine)
{
    struct kv_machine *machine;
    const int status = kv_machine_open(&machine);

    if (status != 0) {
        return status;
    }
    machine->users = former->users;
    former->users = (struct kv_users){0};
    machine->store.quotas = former->store.quotas;
    former->store.quotas = (struct kv_quotas){0};
    machine->settings = former->settings;
    machine->cluster_time_ms = former->cluster_time_ms;
    machine->applied_index = former->applied_index;
    machine->store.revision = former->store.revision;
    kv_past_compact(&machine->store, machine->store.revision, false);
    *ret_machine = machine;
    return 0;
}
