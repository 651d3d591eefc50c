/* What a node does about its own memory (docs/internals/memory.md). Nothing here changes the state
 * but through the log. */
#include "common/budget.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "server/machine/memory.h"
#include "server/machine/state/allowance.h"
#include "server/node/node_internal.h"

#include <inttypes.h>

void kv_node_warn_of_size(uint64_t bytes, bool *has_warned)
{
    const uint64_t share = kv_budget_store_share();

    /* A full store exceeds its share a little. */
    if (*has_warned || kv_less_u64(bytes, share) <= kv_less_u64(kv_budget_limit(), share) / 4) {
        return;
    }
    *has_warned = true;
    KV_LOG(WARN,
           "node",
           "data_outgrows_memory",
           "bytes_so_far=%" PRIu64 " memory_bytes=%" PRIu64
           " advice=\"the kernel may kill this node, also at each start. Give it more memory, "
           "which loses nothing: KVD_MEMORY with compose, the value memory with Helm\"",
           bytes,
           kv_budget_limit());
}

/* ---------------------------------------------------------------- what views keep */

/* Packing catches up within this time after a view. */
enum { UNPACKED_MS = 10000 };
/* For so long after a view, packing comes before the next snapshot. */
enum { CATCH_UP_MS = 3000 };

/* What is written under a view stays unpacked until that ends. Like pinned memory it passes, so it
 * is no reason to refuse writes or to evict. */
static void note_unpacked(struct kv_node *node, const struct kv_machine_memory *store)
{
    struct kv_node_memory *memory = &node->memory;
    const int64_t overhead =
        (int64_t)(store->bytes - store->pinned_bytes - store->slack_bytes - store->counted_bytes);
    const int64_t unpacked = (int64_t)memory->unpacked_bytes + overhead - memory->overhead_bytes;

    memory->overhead_bytes = overhead;
    if (node->n_views > 0) {
        memory->unpacked_until_ms = kv_node_now_ns(node) / 1000000 + UNPACKED_MS;
    } else if (memory->unpacked_bytes == 0 || kv_budget_calls_for(KV_FREE_SPARES) ||
               kv_node_now_ns(node) / 1000000 >= memory->unpacked_until_ms) {
        memory->unpacked_bytes = 0;
        return;
    }
    memory->unpacked_bytes = unpacked > 0 ? (uint64_t)unpacked : 0;
}

bool kv_node_packing_is_behind(const struct kv_node *node)
{
    return node->memory.unpacked_bytes > kv_node_store_target(node) / 8 &&
           kv_node_now_ns(node) / 1000000 + UNPACKED_MS <
               node->memory.unpacked_until_ms + CATCH_UP_MS &&
           kv_machine_pack(node->machine, 0);
}

/* ---------------------------------------------------------------- memory-room and data-room */

static uint64_t memory_room_of(const struct kv_node *node, const struct kv_machine_memory *memory)
{
    const uint64_t share = kv_budget_store_share();
    const uint64_t bytes = kv_less_u64(memory->bytes,
                                       memory->pinned_bytes + memory->excess_slack_bytes +
                                           node->memory.unpacked_bytes);
    uint64_t room;

    if (kv_budget_limit() == 0) {
        return 0;
    }
    if (bytes <= share) {
        room = memory->counted_bytes + (share - bytes);
    } else {
        room = (uint64_t)((double)memory->counted_bytes * (double)share / (double)bytes);
    }
    /* Data that packs well may be overwritten with data that does not, and that is never refused.
     */
    room = room < share ? room : share;
    room = room > KV_DATA_ROOM_BYTES_MIN ? room : KV_DATA_ROOM_BYTES_MIN;
    return room < KV_DATA_BYTES_MAX ? room : KV_DATA_BYTES_MAX;
}

uint64_t kv_node_memory_room(const struct kv_node *node)
{
    struct kv_machine_memory memory;

    kv_machine_memory_get(node->machine, &memory);
    return memory_room_of(node, &memory);
}

/* A room rises later than it falls, so that it does not follow each block that comes and goes. */
static bool is_far_from(uint64_t present, uint64_t room, bool has_dead)
{
    const uint64_t step = present / KV_DATA_ROOM_STEPS;

    return room > present + 4 * step || (room + step < present && !has_dead);
}

static bool must_change(const struct kv_machine_settings *settings, uint64_t room, bool has_dead)
{
    const uint64_t limit = kv_settings_data_limit(settings);

    return room == 0 || limit == 0 ? room != settings->data_room_bytes
                                   : is_far_from(limit, room, has_dead);
}

void kv_node_data_room_turn(struct kv_node *node)
{
    const struct kv_machine_settings *settings = kv_machine_settings_of(node->machine);
    const uint64_t limit = kv_settings_data_limit(settings);
    const char *name = "data-room";
    uint64_t present = settings->data_room_bytes;
    struct kv_machine_memory memory;
    uint64_t memory_room, room, wanted, now_ms;
    bool is_due;

    if (settings->version < KV_WEIGHT_VERSION || kv_node_is_paused(node)) {
        return;
    }
    kv_machine_memory_get(node->machine, &memory);
    memory_room = memory_room_of(node, &memory);
    wanted = room = kv_machine_data_room_in(node->machine, settings->version, memory_room);
    is_due = must_change(settings, room, memory.has_dead);
    /* While memory-room is set, the machine derives data-room from it. */
    if (settings->version >= KV_MEMORY_ROOM_VERSION &&
        memory_room + settings->memory_room_bytes > 0) {
        name = "memory-room";
        present = settings->memory_room_bytes;
        wanted = memory_room;
        is_due = is_due || is_far_from(present, wanted, memory.has_dead);
    }
    if (!is_due) {
        return;
    }
    now_ms = kv_node_now_ns(node) / 1000000;
    if (present != node->memory.proposed_room && now_ms < node->memory.again_ms) {
        return;
    }
    if (!kv_node_propose_setting(node, name, wanted, false)) {
        return;
    }
    node->memory.proposed_room = wanted;
    node->memory.again_ms = now_ms + KV_TIME_LOG_MS;
    /* Far from the limit it takes nothing from anybody. */
    if (room != 0 && (limit == 0 || room < limit) && memory.counted_bytes > room / 2) {
        KV_LOG(INFO,
               "node",
               "data_room_lowered",
               "bytes=%" PRIu64 " counted_bytes=%" PRIu64 " store_memory_bytes=%" PRIu64
               " reason=\"the memory holds less than data-limit\"",
               room,
               memory.counted_bytes,
               memory.bytes);
    }
}

/* ---------------------------------------------------------------- aged history */

/* Less history is not worth an entry. */
enum { AGED_BYTES_MIN = 256 * KV_KIB };

void kv_node_history_turn(struct kv_node *node)
{
    const int64_t revision = kv_machine_revision(node->machine);
    const int64_t age_ms = (int64_t)kv_machine_settings_of(node->machine)->history_age_ms;
    struct kv_machine_memory memory;

    if (!kv_budget_is_idle() || kv_node_is_paused(node) || node->memory.aged_revision == revision ||
        kv_node_cluster_time_ms(node) <= kv_machine_cluster_time_ms(node->machine) + age_ms) {
        return;
    }
    kv_machine_memory_get(node->machine, &memory);
    if (memory.history_bytes < AGED_BYTES_MIN || kv_node_propose_time(node)) {
        node->memory.aged_revision = revision;
    }
}

/* ---------------------------------------------------------------- room for a snapshot */

void kv_node_fail_stateless(struct kv_node *node, struct kv_op *op)
{
    kv_node_fail(
        node, op, KV_NO_LEADER, "this node loads a snapshot; nothing was done: use another");
}

void kv_node_restart_stateless(struct kv_node *node)
{
    kv_node_die(
        node, KV_BUSY, "the state was dropped for a snapshot, and is needed before that has come");
}

/* Writes that are on their way to the leader need no state, and keep their outcome. */
static void fail_reads(struct kv_node *node)
{
    size_t n_before;

    /* The end of one op may move another. */
    do {
        n_before = node->n_ops + node->subscriptions.n;
        for (int state = KV_OP_QUEUED; state < KV_OP_STATES; state++) {
            for (struct kv_op *op = node->lists[state].first, *next; op; op = next) {
                next = op->next;
                if (op->cls != KV_COMMAND_NODE && op->cls != KV_COMMAND_WRITE) {
                    kv_node_fail_stateless(node, op);
                }
            }
        }
    } while (node->n_ops + node->subscriptions.n != n_before);
}

static bool lacks_room_to_load(uint64_t store_bytes)
{
    const uint64_t loading = kv_budget_charged(KV_BUDGET_LOADING);

    return loading > 0 &&
           (kv_budget_calls_for(KV_END_VIEWS) || store_bytes + loading > kv_budget_store_share());
}

bool kv_node_is_making_room(void *arg)
{
    const struct kv_node *node = arg;

    return node->memory.must_drop_state && !node->dead;
}

/* The snapshot will replace the state, which only serves stale reads until then. */
static void drop_state_if_due(struct kv_node *node, uint64_t bytes)
{
    const struct kv_replica_status *status = &node->replica_status;
    struct kv_machine *stand_in;

    node->memory.must_drop_state = status->fetch_index != 0 && node->unfit_index == 0 &&
                                   bytes >= KV_DROPPED_STATE_BYTES_MIN && lacks_room_to_load(bytes);
    if (!node->memory.must_drop_state || node->n_views > 0 ||
        status->applied_index < status->commit_index) {
        return;
    }
    fail_reads(node);
    if (kv_machine_open_stand_in(node->machine, &stand_in) != 0) {
        return;
    }
    KV_LOG(WARN,
           "node",
           "state_dropped",
           "bytes=%" PRIu64 " snapshot=%" PRIu64 " reason=\"the memory does not hold both\"",
           bytes,
           status->fetch_index);
    kv_node_replace_machine(node, stand_in);
    node->memory.must_drop_state = false;
    node->memory.has_no_state = true;
}

/* ---------------------------------------------------------------- room for the next write */

/* A write waits for 5 s, and the next large command takes a part of that. */
enum { MAKE_ROOM_MS = 3000 };

/* Returns whether another step would free more. */
static bool make_room(struct kv_machine *machine, const struct kv_machine_memory *memory)
{
    /* New packs do not fit into the holes of loose records, so packing first takes memory. */
    return kv_machine_reclaim(machine) ||
           (memory->excess_slack_bytes > 0 && kv_machine_defragment(machine, KV_DEFRAG_WORK)) ||
           kv_machine_pack(machine, KV_DEFRAG_WORK) ||
           kv_machine_defragment(machine, KV_DEFRAG_WORK);
}

/* The state machine admits a write by the weight of the data. What a long entry has written is not
 * packed yet, and what it has replaced is not freed, so both take more than that. */
bool kv_node_makes_room(struct kv_node *node)
{
    const uint64_t now_ms = kv_node_now_ns(node) / 1000000;
    const uint64_t write_bytes = kv_machine_borrower_bytes(node->machine);
    struct kv_node_memory *own = &node->memory;
    const uint64_t waited_ms = own->write_waits ? now_ms - own->write_waits_since_ms : 0;
    struct kv_machine_memory memory;

    kv_machine_memory_get(node->machine, &memory);
    own->write_waits_since_ms = now_ms - waited_ms;
    own->write_waits =
        kv_less_u64(memory.bytes + write_bytes, KV_ALLOWANCE_BYTES_MIN) > kv_budget_store_share() &&
        waited_ms < MAKE_ROOM_MS && make_room(node->machine, &memory);
    if (own->write_waits) {
        kv_node_spent(node, "reclaim");
        return true;
    }
    /* Packing goes on taking memory after small entries have passed. */
    if (now_ms >= own->long_entry_ms + UNPACKED_MS) {
        own->long_entry_ms = 0;
    }
    return false;
}

/* ---------------------------------------------------------------- each turn */

bool kv_node_memory_turn(struct kv_node *node)
{
    struct kv_machine_memory memory;
    bool has_more;

    if (node->memory.has_no_state && node->replica_status.role == KV_ROLE_LEADER) {
        kv_node_restart_stateless(node);
    }
    if (node->dead || kv_node_is_paused(node)) {
        return !node->dead;
    }
    /* Packing, or a flush, frees most of what a defragmentation would move. */
    has_more = kv_node_packing_turn(node) || (!kv_machine_is_flushing(node->machine) &&
                                              kv_machine_defragment(node->machine, KV_DEFRAG_WORK));
    kv_machine_memory_get(node->machine, &memory);
    /* Otherwise only entries free it, and a node without any request or subscription. */
    if (memory.bytes > kv_budget_store_share() / 2 &&
        (memory.has_dead || memory.pinned_bytes > 0)) {
        has_more = kv_machine_reclaim(node->machine) || has_more;
    }
    if (has_more) {
        node->again = true;
        kv_node_spent(node, "reclaim");
    }
    note_unpacked(node, &memory);
    kv_node_warn_of_size(kv_less_u64(memory.bytes, memory.pinned_bytes), &node->memory.has_warned);
    drop_state_if_due(node, memory.bytes);
    return !node->dead;
}

/* ---------------------------------------------------------------- the report */

void kv_node_memory_report(const struct kv_node *node, struct kv_memory_report *ret_report)
{
    const uint64_t loading = kv_budget_charged(KV_BUDGET_LOADING);
    struct kv_machine_memory store;
    uint64_t content, history;

    kv_machine_memory_get(node->machine, &store);
    content = kv_less_u64(store.bytes, store.script_bytes + store.slack_bytes + store.pinned_bytes);
    history = store.history_bytes;
    /* Packed, both can take less than is counted. They lie in the same slabs. */
    if (content < store.counted_bytes) {
        history = (uint64_t)((double)history * (double)content / (double)store.counted_bytes);
    }
    *ret_report = (struct kv_memory_report){
        kv_budget_limit(),
        kv_budget_resident(),
        {{"data", kv_less_u64(content, history)},
         {"history", history},
         {"scripts", store.script_bytes},
         {"slack", store.slack_bytes},
         {"pinned", store.pinned_bytes},
         {"loading", loading},
         {"requests", kv_budget_charged(KV_BUDGET_REQUESTS)},
         {"connections", kv_budget_charged(KV_BUDGET_CONNECTIONS)},
         {"replies", kv_budget_charged(KV_BUDGET_REPLIES)},
         {"events", kv_budget_charged(KV_BUDGET_EVENTS)},
         {"other",
          kv_less_u64(kv_budget_resident(), store.bytes + loading + kv_budget_client_bytes())},
         {"sockets", kv_budget_charged(KV_BUDGET_SOCKETS)}}};
}
