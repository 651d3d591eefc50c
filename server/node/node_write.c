/* Proposes writes: all that wait in this turn become one log entry. node_apply.c answers them. */
#include "common/inline.h"
#include "common/reached.h"
#include "proto/entry.h"
#include "server/node/node_internal.h"

#include <raft.h>
#include <stdlib.h>

enum { REQUEST_OVERHEAD_BYTES = 8 };

/* What the next entry is made of: renewals come first (machine.h, kv_machine_begin). */
struct batch {
    enum kv_op_state from; /* the list of its other writes; KV_OP_NONE: it has none */
    int64_t time_ms;
    uint32_t n_renewals;
    uint32_t n_queued;
    size_t bytes;
    uint64_t elements; /* of the queued writes, at least one for each */
};

static uint32_t size_of_batch(const struct batch *batch)
{
    return batch->n_renewals + batch->n_queued;
}

/* The writes of a client keep their order: a large one waits for what came before it. */
static bool is_next_of_client(const struct kv_op *op)
{
    return op->state != KV_OP_LARGE || op->listener->n_queued == 0;
}

/* from: as in the batch. */
static void choose_batch(struct kv_node *node, enum kv_op_state from, struct batch *ret_batch)
{
    const int64_t now_ms = kv_node_cluster_time_ms(node);
    struct batch batch = {.from = from, .time_ms = now_ms};
    const uint64_t cost_max = kv_flow_cost_max(kv_flow_views(node));
    size_t renewal_bytes;
    uint64_t elements = 0;

    batch.n_renewals = kv_node_renewals(node, &batch.time_ms, &renewal_bytes);
    /* Whatever else counts its time from the entry's waits for one of now. */
    for (struct kv_op *op = batch.time_ms == now_ms ? node->lists[from].first : NULL;
         op && batch.n_queued < KV_BATCH_COMMANDS_MAX && is_next_of_client(op);
         op = op->next) {
        size_t more = op->bytes.size + REQUEST_OVERHEAD_BYTES;

        elements += op->elements;
        if ((batch.n_queued + batch.n_renewals > 0 && batch.bytes + more > KV_BATCH_BYTES_MAX) ||
            (batch.n_queued > 0 && (elements > KV_BATCH_ELEMENTS_MAX ||
                                    kv_flow_cost(batch.bytes, batch.elements) > cost_max))) {
            break;
        }
        batch.bytes += more;
        batch.elements += op->elements > 0 ? op->elements : 1;
        batch.n_queued++;
    }
    batch.bytes += renewal_bytes + (size_t)batch.n_renewals * REQUEST_OVERHEAD_BYTES;
    *ret_batch = batch;
}

static size_t write_requests(uint8_t *p, const struct kv_op *op, uint32_t n)
{
    size_t size = 0;

    for (uint32_t i = 0; i < n; i++, op = op->next) {
        size += kv_entry_write_request(p + size, op->bytes);
    }
    return size;
}

/* Returns raft_malloc memory. NULL: there is none, or its pages take more turns. */
static uint8_t *entry_memory(struct kv_node *node, size_t size)
{
    struct kv_buf *large = &node->large_entry;
    uint8_t *memory;

    if (size <= KV_COPY_BYTES_MAX) {
        return raft_malloc(size);
    }
    if (!kv_buf_prepare(large, size, &node->large_entry_bytes)) {
        node->again = true;
        return NULL;
    }
    memory = raft_realloc(large->data, size);
    if (memory) {
        kv_buf_init(large, large->max_size);
    }
    return memory;
}

/* Returns as entry_memory(). */
static uint8_t *encode_batch(struct kv_node *node, const struct batch *batch, size_t *ret_size)
{
    uint8_t *data = entry_memory(node, kv_entry_size_max(batch->bytes, size_of_batch(batch)));
    size_t size;

    if (!data) {
        return NULL;
    }
    size = kv_entry_write_head(data, kv_node_stamp(node), batch->time_ms);
    size += kv_entry_write_subscribed(data + size, kv_channels_subscribed(node));
    size += write_requests(data + size, node->lists[KV_OP_RENEWAL].first, batch->n_renewals);
    size += write_requests(data + size, node->lists[batch->from].first, batch->n_queued);
    *ret_size = size;
    return data;
}

static void fill_proposal(struct kv_node *node,
                          const struct batch *batch,
                          struct kv_proposal *proposal,
                          uint64_t now_ns)
{
    const struct kv_op_times times = {
        .sent = kv_ticks_of(now_ns), .reason = node->flow.queue_reason, .has_entry = true};

    for (uint32_t i = 0; i < proposal->n_slots; i++) {
        struct kv_op *op = node->lists[i < batch->n_renewals ? KV_OP_RENEWAL : batch->from].first;

        proposal->slots[i] = op;
        kv_node_move(node, op, KV_OP_PROPOSED);
        op->index = proposal->index;
        op->slot = i;
        op->times = times;
    }
}

/* Hands an entry (raft_malloc memory, taken) with the first renewals and queued writes to the log.
 * False: not now; they stay where they are. */
static bool propose_entry(struct kv_node *node,
                          uint8_t *data,
                          size_t size,
                          const struct batch *batch,
                          struct kv_proposal *proposal)
{
    uint64_t now_ns;

    if (kv_replica_propose(node->replica, data, size, &proposal->index, &proposal->term) != 0) {
        /* no memory: kv_flow_takes has ruled out the rest */
        free(proposal->slots);
        return false;
    }
    now_ns = kv_node_now_ns(node);
    proposal->proposed_ms = now_ns / 1000000;
    if (node->n_views > 0 && batch->n_queued > 0) {
        kv_flow_charge(
            &node->flow, kv_flow_views(node), kv_flow_cost(batch->bytes, batch->elements), now_ns);
    }
    fill_proposal(node, batch, proposal, now_ns);
    /* Other entries can follow each other without end, and must not prolong a wait. */
    if (batch->from == KV_OP_QUEUED) {
        node->flow.pace.index = proposal->index;
        kv_flow_pace_proposed(&node->flow.pace, proposal->slots, proposal->n_slots, now_ns);
    }
    node->proposals[(node->proposals_first + node->n_proposals++) % KV_PROPOSALS_MAX] = *proposal;
    node->entries_proposed++;
    node->commands_proposed += proposal->n_slots;
    return true;
}

/* False: no memory. */
static bool write_own(uint8_t *data, size_t *size, const Kv__Request *request)
{
    uint8_t *bytes = malloc(kv__request__get_packed_size(request));

    if (bytes) {
        const struct kv_slice packed = kv_slice_of(bytes, kv__request__pack(request, bytes));

        *size += kv_entry_write_request(data + *size, packed);
    }
    free(bytes);
    return bytes != NULL;
}

bool kv_node_propose_requests(struct kv_node *node,
                              uint32_t version,
                              const Kv__Request *requests,
                              size_t n)
{
    struct kv_proposal proposal = {0};
    size_t bytes = REQUEST_OVERHEAD_BYTES;
    size_t size;
    uint8_t *data;

    for (size_t i = 0; i < n; i++) {
        bytes += kv__request__get_packed_size(&requests[i]);
    }
    data = kv_flow_takes(node, bytes) ? raft_malloc(kv_entry_size_max(bytes, n)) : NULL;
    if (!data) {
        return false;
    }
    size = kv_entry_write_head(data, version, kv_node_cluster_time_ms(node));
    for (size_t i = 0; i < n; i++) {
        if (!write_own(data, &size, &requests[i])) {
            raft_free(data);
            return false;
        }
    }
    return propose_entry(node, data, size, &(struct batch){0}, &proposal);
}

bool kv_node_propose_own(struct kv_node *node, const Kv__Request *request)
{
    Kv__Request own = *request;

    if (kv_node_stamp(node) >= KV_USERS_VERSION) {
        own.identity = KV_IDENTITY_ADMINISTRATOR;
    }
    return kv_node_propose_requests(node, kv_node_stamp(node), &own, 1);
}

/* False: not now. */
static bool propose_batch(struct kv_node *node, const struct batch *batch)
{
    struct kv_proposal proposal = {.n_slots = size_of_batch(batch),
                                   .is_large = batch->from == KV_OP_LARGE,
                                   .renews = batch->n_renewals > 0};
    size_t size;
    uint8_t *data;

    if (!kv_flow_takes(node, batch->bytes)) {
        return false;
    }
    /* Without memory they wait on, until their deadlines. */
    proposal.slots = malloc((proposal.n_slots + 1) * sizeof *proposal.slots);
    data = proposal.slots ? encode_batch(node, batch, &size) : NULL;
    if (!data) {
        free(proposal.slots);
        return false;
    }
    if (!propose_entry(node, data, size, batch, &proposal)) {
        return false; /* unreached: see propose_entry */
    }
    node->clock.proposed_ms = batch->time_ms;
    if (batch->n_renewals > 0) {
        kv_node_renewals_proposed(node, batch->time_ms, batch->n_renewals);
    }
    return true;
}

static struct kv_proposal *newest_proposal(struct kv_node *node)
{
    return &node->proposals[(node->proposals_first + node->n_proposals - 1) % KV_PROPOSALS_MAX];
}

bool kv_node_propose_time(struct kv_node *node)
{
    struct batch batch;

    choose_batch(node, KV_OP_NONE, &batch);
    if (!propose_batch(node, &batch)) {
        return false;
    }
    newest_proposal(node)->is_of_time = true;
    return true;
}

static bool is_deferred(struct kv_node *node, const struct batch *batch)
{
    const bool has_room = batch->n_renewals == 0 && batch->from == KV_OP_QUEUED &&
                          batch->n_queued == node->lists[KV_OP_QUEUED].count;

    return batch->n_queued > 0 &&
           kv_flow_defers(
               node,
               &(struct kv_flow_batch){batch->bytes, batch->n_queued, has_room, node->n_proposals});
}

/* False when nothing more can be proposed now. */
static bool propose_some(struct kv_node *node, enum kv_op_state from)
{
    struct kv_op *first = node->lists[from].first;
    struct batch batch;

    if (first && first->skips_turn) {
        first->skips_turn = false;
        node->again = true;
        return false;
    }
    choose_batch(node, from, &batch);
    if (is_deferred(node, &batch)) {
        if (batch.n_renewals == 0) {
            return false;
        }
        choose_batch(node, KV_OP_NONE, &batch); /* renewals do not wait for other writes */
    }
    return size_of_batch(&batch) > 0 && propose_batch(node, &batch);
}

KV_INLINE void kv_node_queue_write(struct kv_node *node, struct kv_op *op)
{
    const uint64_t most = node->options.large_elements;
    uint64_t elements;

    if (kv_node_is_renewal(op)) {
        kv_node_queue_renewal(node, op);
        return;
    }
    elements = kv_machine_estimate(node->machine, op->request, op->bytes.size);
    op->elements = elements < UINT32_MAX ? (uint32_t)elements : UINT32_MAX;
    /* What came later from the same client stays behind it. Forwarded writes have no listener: they
     * all stay in one queue. */
    if (op->listener &&
        (op->listener->n_large > 0 ||
         (node->led_term != 0 && elements > (most ? most : KV_LARGE_WRITE_ELEMENTS)))) {
        KV_REACHED("large-write-waits");
        kv_node_move(node, op, KV_OP_LARGE);
        return;
    }
    if (op->listener) {
        kv_flow_pace_arrived(
            &node->flow.pace, op->listener, op->listener->n_queued == 0 ? kv_node_now_ns(node) : 0);
    }
    kv_node_move(node, op, KV_OP_QUEUED);
}

void kv_node_large_writes_follow(struct kv_node *node)
{
    while (node->lists[KV_OP_LARGE].first) {
        kv_node_move(node, node->lists[KV_OP_LARGE].first, KV_OP_QUEUED);
    }
}

bool kv_node_has_proposed(const struct kv_node *node, enum kv_op_state from)
{
    for (size_t i = 0; i < node->n_proposals; i++) {
        const struct kv_proposal *proposal =
            &node->proposals[(node->proposals_first + i) % KV_PROPOSALS_MAX];

        if (from == KV_OP_LARGE ? proposal->is_large : proposal->renews) {
            return true;
        }
    }
    return false;
}

void kv_node_propose(struct kv_node *node)
{
    while ((node->lists[KV_OP_QUEUED].first || node->lists[KV_OP_RENEWAL].first) &&
           propose_some(node, KV_OP_QUEUED)) {
    }
    /* One entry at a time, so that whatever comes meanwhile has no more than that before it. */
    if (node->lists[KV_OP_LARGE].first && !kv_node_has_proposed(node, KV_OP_LARGE)) {
        (void)propose_some(node, KV_OP_LARGE);
    }
}

void kv_node_drop_proposal(struct kv_node *node, struct kv_proposal *proposal)
{
    for (uint32_t i = proposal->n_slots; i > 0; i--) {
        struct kv_op *op = proposal->slots[i - 1];

        if (op && op->repeats && !node->dead) {
            proposal->slots[i - 1] = NULL;
            kv_node_repeat(node, op);
        } else if (op) {
            kv_node_fail(node,
                         op,
                         KV_OUTCOME_UNKNOWN,
                         "leadership was lost after the write was proposed: it may or may not have "
                         "been done");
        }
    }
    free(proposal->slots);
    proposal->slots = NULL;
}

void kv_node_truncated(void *arg, uint64_t first_index)
{
    struct kv_node *node = arg;

    /* Only a snapshot replaces what is committed. */
    if (first_index <= node->slice.index) {
        kv_node_end_pause(node);
    }
    while (node->n_proposals > 0) {
        struct kv_proposal *last = newest_proposal(node);

        if (last->index < first_index) {
            return;
        }
        KV_REACHED("proposal-truncated");
        kv_node_drop_proposal(node, last);
        node->n_proposals--;
    }
}
