/* The way of a write: all that wait in this turn become one log entry; what is committed is applied
 * and answered. */
#include "common/assert.h"
#include "common/inline.h"
#include "common/reached.h"
#include "proto/entry.h"
#include "proto/unpack.h"
#include "server/machine/prefetch.h"
#include "server/machine/store/memory.h"
#include "server/node/node_internal.h"

#include <inttypes.h>
#include <raft.h>
#include <stdlib.h>

enum {
    REQUEST_OVERHEAD_BYTES = 8,
    /* Of a request that are as much work as an element. */
    EFFORT_BYTES = 64,
    /* So much, about 0.2 ms, is applied without a look at the clock. */
    EFFORT_UNTIMED = 512,
    /* Of a request that is decoded before its turn, without a pause. */
    SMALL_BYTES = 2048,
};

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
            (batch.n_queued > 0 && elements > KV_BATCH_ELEMENTS_MAX)) {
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

static void
fill_proposal(struct kv_node *node, const struct batch *batch, struct kv_proposal *proposal)
{
    for (uint32_t i = 0; i < proposal->n_slots; i++) {
        struct kv_op *op = node->lists[i < batch->n_renewals ? KV_OP_RENEWAL : batch->from].first;

        proposal->slots[i] = op;
        kv_node_move(node, op, KV_OP_PROPOSED);
        op->index = proposal->index;
        op->slot = i;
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
    if (kv_replica_propose(node->replica, data, size, &proposal->index, &proposal->term) != 0) {
        /* no memory: kv_node_can_propose has ruled out the rest */
        free(proposal->slots);
        return false;
    }
    proposal->proposed_ms = kv_node_now_ns(node) / 1000000;
    kv_node_slow_for_views(node, batch->elements);
    fill_proposal(node, batch, proposal);
    /* Other entries can follow each other without end, and must not prolong a wait. */
    if (batch->from == KV_OP_QUEUED) {
        kv_node_pace_proposed(node, proposal);
    }
    node->proposals[(node->proposals_first + node->n_proposals++) % KV_PROPOSALS_MAX] = *proposal;
    node->entries_proposed++;
    node->commands_proposed += proposal->n_slots;
    return true;
}

bool kv_node_can_propose(const struct kv_node *node, size_t bytes)
{
    return node->n_proposals < KV_PROPOSALS_MAX && kv_replica_can_propose(node->replica, bytes);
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
    data = kv_node_can_propose(node, bytes) ? raft_malloc(kv_entry_size_max(bytes, n)) : NULL;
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

    if (!kv_node_can_propose(node, batch->bytes)) {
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
    node->time_proposed_ms = batch->time_ms;
    if (batch->n_renewals > 0) {
        kv_node_renewals_proposed(node, batch->time_ms);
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

/* Only an entry with room for further writes can wait. */
static bool is_paced(struct kv_node *node, const struct batch *batch)
{
    return batch->n_renewals == 0 && batch->from == KV_OP_QUEUED &&
           batch->n_queued == node->lists[KV_OP_QUEUED].count &&
           kv_node_is_paced(node, batch->bytes);
}

static bool is_slowed(struct kv_node *node, const struct batch *batch)
{
    const uint64_t due_ms = node->memory.slowed_until_ns / 1000000;

    if (node->n_views == 0 || batch->n_renewals > 0 || due_ms <= kv_node_now_ns(node) / 1000000) {
        return false;
    }
    node->paced_until_ms = due_ms;
    return true;
}

/* False when nothing more can be proposed now. */
static bool propose_some(struct kv_node *node, enum kv_op_state from)
{
    struct batch batch;

    choose_batch(node, from, &batch);
    return size_of_batch(&batch) > 0 && !is_slowed(node, &batch) && !is_paced(node, &batch) &&
           propose_batch(node, &batch);
}

KV_INLINE void kv_node_queue_write(struct kv_node *node, struct kv_op *op)
{
    const uint64_t most = node->options.large_elements;
    uint64_t elements;

    if (kv_node_is_renewal(op)) {
        kv_node_move(node, op, KV_OP_RENEWAL);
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
        kv_node_pace_arrived(node, op->listener);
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

/* Whose disk it is, and what goes on. */
static void fail_for_room(struct kv_node *node, struct kv_op *op)
{
    const struct kv_replica_status *status = &node->replica_status;
    const char *what = status->can_write ? "reads and deletes go on" : "reads go on";

    if (status->room < KV_ROOM_ENOUGH) {
        kv_node_fail(node,
                     op,
                     KV_NO_SPACE,
                     "the disk of node %" PRIu64 " (%s) is at its reserve: make room there; %s",
                     node->options.node_id,
                     node->env.disk.name,
                     what);
    } else {
        kv_node_fail(
            node,
            op,
            KV_NO_SPACE,
            "the disks of a majority of the nodes are at their reserve: make room there; %s",
            what);
    }
}

/* Short of disk: what grows is refused before it is proposed, all else goes on while it can. */
static void refuse_for_room(struct kv_node *node, enum kv_op_state state)
{
    struct kv_op *op = node->lists[state].first;

    while (op) {
        struct kv_op *next = op->next;

        if (!node->replica_status.can_write || op->is_packed || kv_command_grows(op->request)) {
            KV_REACHED("no-space");
            fail_for_room(node, op);
        }
        op = next;
    }
}

void kv_node_propose(struct kv_node *node)
{
    kv_node_pace_turn(node);
    if (!node->replica_status.has_room || !node->replica_status.can_write) {
        refuse_for_room(node, KV_OP_QUEUED);
        refuse_for_room(node, KV_OP_RENEWAL);
        refuse_for_room(node, KV_OP_LARGE);
    }
    while ((node->lists[KV_OP_QUEUED].first || node->lists[KV_OP_RENEWAL].first) &&
           propose_some(node, KV_OP_QUEUED)) {
    }
    /* One entry at a time, so that whatever comes meanwhile has no more than that before it. */
    if (node->lists[KV_OP_LARGE].first && !kv_node_has_proposed(node, KV_OP_LARGE)) {
        (void)propose_some(node, KV_OP_LARGE);
    }
}

/* Ends what is left of a proposal that will not be applied as ours. */
static void drop_proposal(struct kv_node *node, struct kv_proposal *proposal)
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
        drop_proposal(node, last);
        node->n_proposals--;
    }
}

struct reply_target {
    struct kv_node *node;
    struct kv_op *op;
};

static void on_reply(void *arg, Kv__Reply *reply)
{
    struct reply_target *target = arg;

    target->node->slice.op = NULL;
    if (target->node->unfit_index != 0 || target->node->dead) {
        kv_node_fail(
            target->node,
            target->op,
            KV_OUTCOME_UNKNOWN,
            "this node stopped serving during the write: it may or may not have been done");
        return;
    }
    kv_node_finish(target->node, target->op, reply);
}

void kv_node_woken(void *arg, void *tag, Kv__Reply *reply)
{
    struct kv_node *node = arg;
    struct kv_op *op = tag;

    /* It waits no more: nobody has left. */
    kv_node_forget_places(node, op);
    kv_node_move(node, op, KV_OP_QUEUED);
    kv_node_finish(node, op, reply);
}

void kv_node_fail_waiting(struct kv_node *node, const char *why)
{
    while (node->lists[KV_OP_WAITING].first) {
        kv_node_fail(node,
                     node->lists[KV_OP_WAITING].first,
                     KV_OUTCOME_UNKNOWN,
                     "%s: it may or may not have been done",
                     why);
    }
}

/* The newest try is told; the one before came by a connection that its client has left. */
static KV_APART void make_wait(struct kv_node *node, struct kv_op *op)
{
    struct kv_op *before = kv_machine_tag_waiter(node->machine, op->request->session, NULL);

    if (before) {
        kv_node_fail(node, before, KV_OUTCOME_UNKNOWN, "another try of the same request waits");
    }
    kv_node_move(node, op, KV_OP_WAITING);
    kv_node_extend_deadline(op);
    (void)kv_machine_tag_waiter(node->machine, op->request->session, op);
}

/* The proposal of this entry, if it is one of ours, at the front of the queue; the caller removes
 * it. Entries are applied in order, and those that others took the place of have gone before. */
static bool
find_proposal(struct kv_node *node, uint64_t index, uint64_t term, struct kv_proposal *ret_proposal)
{
    const struct kv_proposal *first = &node->proposals[node->proposals_first];

    if (node->n_proposals == 0 || first->index > index) {
        return false;
    }
    KV_ASSERT(first->index == index && first->term == term);
    *ret_proposal = *first;
    return true;
}

static KV_INLINE bool run(struct kv_node *node,
                          const Kv__Request *request,
                          size_t size,
                          kv_machine_reply_fn fn,
                          void *arg)
{
    const bool may_change_table = kv_node_may_change_table(request);
    bool is_done;

    /* A pop that may wait follows its client and the leader, which both can go during a pause. */
    if (kv_command_waits(request)) {
        (void)kv_fiber_allow(0);
    }
    if (may_change_table) {
        kv_node_shards_begin_command(node);
        kv_pubsub_begin_command(node, request);
    }
    kv_node_begin_command(node, request, size);
    is_done = kv_machine_execute(node->machine, request, fn, arg);
    kv_node_end_command(node);
    node->slice.op = NULL;
    if (may_change_table) {
        kv_pubsub_end_command(node);
        kv_node_shards_end_command(node);
    }
    return is_done;
}

/* The arena is too small, or the request is malformed. The latter changes nothing on any node; the
 * former must not make this one differ, nor may a lack of memory. */
static KV_APART void execute_unbounded(struct kv_node *node, struct kv_slice bytes)
{
    Kv__Request *request = kv__request__unpack(&kv_machine_allocator, bytes.size, bytes.data);

    if (request) {
        /* unreached: a sound request is seldom larger than the arena */
        run(node, kv_machine_expand(request, &node->arena), bytes.size, NULL, NULL);
        kv__request__free_unpacked(request, &kv_machine_allocator);
    }
}

/* Returns true if the op waits on, and is none of its proposal any more. request: the bytes
 * decoded, or NULL. term: of an entry of ours, or 0. */
static bool execute(struct kv_node *node,
                    struct kv_op *op,
                    const Kv__Request *request,
                    struct kv_slice bytes,
                    uint64_t term)
{
    struct reply_target target = {node, op};

    node->commands_applied++;
    node->slice.op = op;
    kv_node_allow_pauses(node);
    if (op && !op->is_packed) {
        request = op->request;
    } else {
        request =
            request ? request : kv_proto_unpack_in(&node->arena, &kv__request__descriptor, bytes);
        request = request ? kv_machine_expand(request, &node->arena) : NULL;
    }
    if (op && request) {
        if (run(node, request, bytes.size, on_reply, &target)) {
            return false;
        }
        if (term == node->led_term) {
            make_wait(node, op);
        } else {
            kv_node_wait_again(node, op);
        }
        return true;
    }
    if (!request) {
        execute_unbounded(node, bytes);
    } else if (!run(node, request, bytes.size, NULL, NULL) && term != 0) {
        /* Its client has left meanwhile. */
        kv_node_wait_left(node, request->session);
    }
    return false;
}

void kv_node_set_mark(struct kv_node *node, struct kv_apply_mark *mark)
{
    node->mark = mark;
}

/* False: it changes nothing, on every node alike, or this one has ended. */
static bool begin_entry(struct kv_node *node,
                        uint64_t index,
                        struct kv_slice data,
                        const struct kv_entry_reader *reader)
{
    struct kv_error error;
    int status;

    if (reader->machine_version != 0 && !kv_machine_has_version(node->machine)) {
        /* Calls wait for the first version on the network threads. */
        node->options.ops->changed(node->options.arg);
    }
    if (kv_node_check_version(node, data, &error) != 0) {
        kv_node_die(node, error.status, error.message);
        return false;
    }
    status =
        kv_machine_begin(node->machine, index, reader->machine_version, reader->cluster_time_ms);
    KV_ASSERT(status == 0);
    kv_machine_set_subscribed(node->machine, reader->subscribed);
    node->applying = (struct kv_applying){.index = index};
    return true;
}

static void end_entry(struct kv_node *node)
{
    const uint64_t began_ns = kv_node_now_ns(node);

    kv_apply_mark_set(node->mark, node->applying.index, KV_APPLY_NO_COMMAND);
    kv_node_allow_pauses(node);
    kv_machine_pass_time(node->machine);
    kv_machine_serve_rest(node->machine);
    kv_watch_note(node);
    kv_machine_end(node->machine);
    kv_apply_mark_set(node->mark, node->applying.index, KV_APPLY_DONE);
    node->applying.index = 0;
    kv_node_clock_applied(node, began_ns);
}

/* Has this turn applied enough? Looks at the clock only now and then. */
static bool is_slice_over(struct kv_node *node, struct kv_slice request)
{
    const uint64_t most = node->options.apply_slice_effort;
    struct kv_applying *applying = &node->applying;

    applying->effort += 1 + request.size / EFFORT_BYTES + kv_machine_effort(node->machine);
    if (node->slice.has_paused || (most > 0 && applying->effort >= most)) {
        applying->effort = 0;
        return true;
    }
    if (applying->effort < EFFORT_UNTIMED) {
        return false;
    }
    applying->effort = 0;
    return kv_node_now_ns(node) > node->busy.began_ns + KV_APPLY_SLICE_NS;
}

/* The next requests of an entry, whose keys were prefetched together. */
struct group {
    size_t n, next;
    const Kv__Request *decoded[KV_PREFETCH_REQUESTS]; /* in the node's arena; NULL: not yet */
    struct kv_slice bytes[KV_PREFETCH_REQUESTS];
};

static struct kv_op *op_at(const struct kv_proposal *proposal, size_t slot)
{
    return slot < proposal->n_slots ? proposal->slots[slot] : NULL;
}

/* Reads the requests after `bytes`, prefetches for all, and decodes the small ones that have no
 * op. A large one ends the group. An op can end in a pause, so the group keeps nothing of it. */
static void begin_group(struct kv_node *node,
                        const struct kv_proposal *proposal,
                        struct kv_slice bytes,
                        struct kv_entry_reader *after,
                        struct group *ret_group)
{
    const Kv__Request *requests[KV_PREFETCH_REQUESTS];
    size_t n = 0, n_requests = 0;

    (void)kv_fiber_allow(0);
    kv_arena_reset(&node->arena);
    do {
        const struct kv_op *op = op_at(proposal, node->applying.slot + n);
        const Kv__Request *decoded = NULL;

        if (!op && bytes.size <= SMALL_BYTES) {
            decoded = kv_proto_unpack_in(&node->arena, &kv__request__descriptor, bytes);
        }
        if (op || decoded) {
            requests[n_requests++] = op ? op->request : decoded;
        }
        ret_group->bytes[n] = bytes;
        ret_group->decoded[n++] = decoded;
    } while (n < KV_PREFETCH_REQUESTS && bytes.size <= SMALL_BYTES &&
             kv_entry_read_request(after, &bytes) == 1);
    ret_group->n = n;
    ret_group->next = 0;
    kv_machine_prefetch(node->machine, requests, n_requests);
}

/* False: a part of it. Each request is atomic, and those before it are committed: reads between two
 * slices see a state that was. */
static bool apply_command(struct kv_node *node,
                          uint64_t index,
                          struct kv_proposal *proposal,
                          struct kv_slice data)
{
    struct kv_applying *applying = &node->applying;
    struct kv_entry_reader reader;
    struct kv_slice request;
    struct group group = {0};

    if (kv_entry_read_head(data, &reader) != 0) {
        return true;
    }
    if (applying->index == index) {
        reader.rest =
            kv_slice_of(data.data + data.size - applying->rest_bytes, applying->rest_bytes);
    } else if (!begin_entry(node, index, data, &reader)) {
        return true;
    }
    while (group.next < group.n || kv_entry_read_request(&reader, &request) == 1) {
        const uint32_t i = applying->slot;

        kv_apply_mark_set(node->mark, index, i + 1);
        if (group.next == group.n) {
            begin_group(node, proposal, request, &reader, &group);
        }
        request = group.bytes[group.next];
        applying->slot++;
        if (execute(
                node, op_at(proposal, i), group.decoded[group.next++], request, proposal->term)) {
            proposal->slots[i] = NULL;
        }
        if (is_slice_over(node, request) && request.data + request.size < data.data + data.size) {
            applying->rest_bytes = data.size - (size_t)(request.data + request.size - data.data);
            kv_watch_note(node);
            return false;
        }
    }
    kv_arena_reset(&node->arena);
    end_entry(node);
    return true;
}

void kv_node_apply_slice(void *arg)
{
    struct kv_node *node = arg;
    struct kv_apply_slice *slice = &node->slice;

    slice->noted_revision = kv_machine_revision(node->machine);
    slice->ends_entry = apply_command(node, slice->index, &slice->proposal, slice->data);
}

/* Begins the next slice, or goes on with the paused one. True: the entry is applied. */
static bool run_slice(struct kv_node *node,
                      uint64_t index,
                      const struct kv_proposal *proposal,
                      struct kv_slice data)
{
    if (!kv_node_is_paused(node)) {
        node->slice = (struct kv_apply_slice){.index = index, .data = data, .proposal = *proposal};
    }
    KV_ASSERT(node->slice.index == index && node->slice.data.data == data.data);
    kv_fiber_run(node->fiber);
    return node->slice.ends_entry;
}

static bool is_compared_at(const struct kv_node *node, uint64_t index)
{
    uint64_t every = node->options.state_hash_entries;

    return index % (every ? every : KV_STATE_HASH_ENTRIES) == 0;
}

bool kv_node_apply(
    void *arg, uint64_t index, uint64_t term, enum kv_entry_type type, struct kv_slice data)
{
    struct kv_node *node = arg;
    struct kv_proposal proposal = {0};
    bool ours;

    if (node->memory.has_no_state) {
        kv_node_restart_stateless(node);
    }
    if (node->dead) {
        return true;
    }
    ours = find_proposal(node, index, term, &proposal);
    if (type == KV_ENTRY_COMMAND && !run_slice(node, index, &proposal, data)) {
        return false;
    }
    if (ours) {
        drop_proposal(node, &proposal);
        node->proposals_first = (node->proposals_first + 1) % KV_PROPOSALS_MAX;
        node->n_proposals--;
        kv_node_pace_applied(node, &proposal);
        /* The next of its kind may go. */
        node->again = node->again || (proposal.is_large && node->lists[KV_OP_LARGE].first) ||
                      (proposal.renews && node->lists[KV_OP_RENEWAL].first);
    }
    if (is_compared_at(node, index) && !node->dead) {
        kv_node_note_hash(node, index, true);
    }
    return true;
}
