/* Applies committed entries in slices, and answers the writes that this node has proposed. */
#include "common/assert.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/entry.h"
#include "proto/unpack.h"
#include "server/machine/prefetch.h"
#include "server/machine/store/memory.h"
#include "server/node/node_internal.h"
#include "server/node/work/work.h"

enum {
    /* Of a request that are as much work as an element. */
    EFFORT_BYTES = 64,
    /* So much, about 0.2 ms, is applied without a look at the clock. */
    EFFORT_UNTIMED = 512,
    /* Of a request that is decoded before its turn, without a pause. */
    SMALL_BYTES = 2048,
};

struct reply_target {
    struct kv_node *node;
    struct kv_op *op;
};

static void on_reply(void *arg, Kv__Reply *reply)
{
    struct reply_target *target = arg;

    target->node->slice.op = NULL;
    target->node->slice.request = NULL;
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
    op->times.is_running = false;
    kv_node_move(node, op, KV_OP_WAITING);
    kv_node_extend_deadline(op);
    (void)kv_machine_tag_waiter(node->machine, op->request->session, op);
}

/* The proposal of this entry, if it is one of ours, at the front of the queue; the caller removes
 * it. Entries are applied in order, and those that others took the place of have gone before. */
static bool
find_proposal(struct kv_node *node, uint64_t index, uint64_t term, struct kv_proposal *ret_proposal)
{
    struct kv_proposal *first = &node->proposals[node->proposals_first];

    if (node->n_proposals == 0 || first->index > index) {
        return false;
    }
    KV_ASSERT(first->index == index && first->term == term);
    if (first->times.committed == 0) {
        first->times.committed = kv_ticks_of(node->busy.since_ns);
    }
    *ret_proposal = *first;
    return true;
}

/* op: NULL if nobody waits for the reply. */
static KV_INLINE bool
run(struct kv_node *node, const Kv__Request *request, size_t size, struct kv_op *op)
{
    const bool may_change_table = kv_node_may_change_table(request);
    struct reply_target target = {node, op};
    uint64_t began_ns;
    bool is_done;

    /* A pop that may wait follows its client and the leader, which both can go during a pause. */
    if (kv_command_waits(request)) {
        (void)kv_fiber_allow(0);
    }
    if (may_change_table) {
        kv_node_shards_begin_command(node);
        kv_pubsub_begin_command(node, request);
    }
    kv_node_begin_command(node, op, request, size);
    began_ns = node->busy.since_ns;
    node->slice.request = request;
    is_done = kv_machine_execute(node->machine, request, op ? on_reply : NULL, op ? &target : NULL);
    node->slice.request = NULL;
    kv_node_end_command(node);
    if (!op && node->busy.n_small == 0 && !kv_work_is_small(request, size)) {
        kv_node_name_command(
            node, request, NULL, node->busy.since_ns - kv_max_u64(began_ns, node->busy.began_ns));
    }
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
        run(node, kv_machine_expand(request, &node->arena), bytes.size, NULL);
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
        if (run(node, request, bytes.size, op)) {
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
    } else if (!run(node, request, bytes.size, NULL) && term != 0) {
        /* Its client has left meanwhile. */
        kv_node_wait_left(node, request->session);
    }
    return false;
}

void kv_node_set_mark(struct kv_node *node, struct kv_apply_mark *mark)
{
    node->mark = mark;
}

/* The mark is a mapped file, so a store into it can wait for the disk. The sync of the entry shows
 * that the disk works. A node in a crash loop never catches up, so it marks all entries. */
static void mark(struct kv_node *node, uint64_t index, uint32_t command)
{
    if (index <= node->replica_status.stored_index || !node->has_caught_up) {
        kv_apply_mark_set(node->mark, index, command);
    }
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

    mark(node, node->applying.index, KV_APPLY_NO_COMMAND);
    kv_node_allow_pauses(node);
    kv_machine_pass_time(node->machine);
    kv_machine_serve_rest(node->machine);
    kv_watch_note(node);
    kv_machine_end(node->machine);
    mark(node, node->applying.index, KV_APPLY_DONE);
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

        mark(node, index, i + 1);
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
        if (node->memory.long_entry_ms != 0 && kv_node_makes_room(node)) {
            return false;
        }
        node->slice = (struct kv_apply_slice){.index = index, .data = data, .proposal = *proposal};
    }
    KV_ASSERT(node->slice.index == index && node->slice.data.data == data.data);
    kv_fiber_run(node->fiber);
    if (node->slice.has_paused) {
        node->memory.long_entry_ms = kv_node_now_ns(node) / 1000000;
    }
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
        kv_node_drop_proposal(node, &proposal);
        node->proposals_first = (node->proposals_first + 1) % KV_PROPOSALS_MAX;
        node->n_proposals--;
        node->flow.pace.commit_took_ms = kv_node_now_ns(node) / 1000000 - proposal.proposed_ms;
        /* The next of its kind may go. */
        node->again = node->again || (proposal.is_large && node->lists[KV_OP_LARGE].first) ||
                      (proposal.renews && node->lists[KV_OP_RENEWAL].first) ||
                      (node->flow.wake_ms != 0 && node->n_proposals == KV_UNPACED_ENTRIES - 1);
    }
    if (is_compared_at(node, index) && !node->dead) {
        kv_node_note_hash(node, index, true);
    }
    return true;
}
