/* Writes that arrive on a follower go to the leader, all of a turn in one message; its replies come
 * back the same way. A command is forwarded once and never from node to node: a leader that is none
 * any more says NOT_LEADER. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/frame.h"
#include "proto/unpack.h"
#include "proto/wire.h"
#include "server/node/node_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    FORWARD_COMMANDS_MAX = KV_NET_SLICES_MAX, /* a slice each */
    FORWARD_BYTES_MAX = 4 * 1024 * 1024,
    REPLIES_BYTES_FLUSH = 1024 * 1024,
    /* Of a command that is decoded on arrival, in one turn: 5 ms for the shortest operations. */
    DECODED_TXN_BYTES_MAX = 512 * 1024,
    DECODED_FIELDS_MAX = 65536,
    BY_REDIS_FIELD = 6,
    COMPRESSED_FIELD = 8,
};

/* ---------------------------------------------------------------- on the follower */

/* On to a free place of the table: a pop that waits may have one for minutes. */
static void skip_taken(struct kv_node *node)
{
    for (unsigned i = 0; i < KV_FORWARD_MAX; i++) {
        if (!node->forwards[node->forward_next % KV_FORWARD_MAX]) {
            return;
        }
        node->forward_next++;
    }
}

/* How many queued writes go into the next message. */
static uint32_t choose_forwards(struct kv_node *node)
{
    uint32_t n = 0;
    size_t bytes = 0;

    if (node->lists[KV_OP_QUEUED].first) {
        skip_taken(node);
    }
    for (struct kv_op *op = node->lists[KV_OP_QUEUED].first; op && n < FORWARD_COMMANDS_MAX;
         op = op->next) {
        if (node->forwards[(node->forward_next + n) % KV_FORWARD_MAX] ||
            (n > 0 && bytes + op->bytes.size > FORWARD_BYTES_MAX)) {
            break;
        }
        bytes += op->bytes.size;
        n++;
    }
    return n;
}

static uint32_t left_ms(uint64_t deadline_ns, uint64_t now_ns)
{
    return deadline_ns > now_ns ? (uint32_t)((deadline_ns - now_ns) / 1000000) + 1 : 1;
}

static void note_forwarded(struct kv_node *node, struct kv_op *op, uint64_t leader_id)
{
    op->times = (struct kv_op_times){.sent = kv_ticks_of(node->busy.since_ns),
                                     .reason = node->flow.queue_reason};
    kv_node_move(node, op, KV_OP_FORWARDED);
    op->index = node->forward_next++;
    op->forwarded_to = leader_id;
    kv_node_extend_deadline(op);
    node->forwards[op->index % KV_FORWARD_MAX] = op;
    node->forwarded++;
}

/* False: the network took nothing, or makes room first; they stay queued. */
static bool forward_batch(struct kv_node *node, uint64_t leader_id, uint32_t n)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Forward forward = KV__FORWARD__INIT;
    uint32_t sizes[FORWARD_COMMANDS_MAX];
    uint32_t deadlines_ms[FORWARD_COMMANDS_MAX];
    struct kv_slice bulk[FORWARD_COMMANDS_MAX];
    struct kv_op *op = node->lists[KV_OP_QUEUED].first;
    uint64_t now_ns = kv_node_now_ns(node);

    if (!kv_replica_prepare(node->replica, leader_id, op->bytes.size)) {
        node->again = true;
        return false;
    }
    for (uint32_t i = 0; i < n; i++, op = op->next) {
        sizes[i] = (uint32_t)op->bytes.size;
        deadlines_ms[i] = left_ms(op->deadline_ns, now_ns);
        bulk[i] = op->bytes;
    }
    forward.id = node->forward_next;
    forward.n_sizes = forward.n_deadlines_ms = n;
    forward.sizes = sizes;
    forward.deadlines_ms = deadlines_ms;
    message.body_case = KV__PEER_MESSAGE__BODY_FORWARD;
    message.forward = &forward;
    if (kv_replica_send(node->replica, leader_id, KV_NET_ORDERED, &message, bulk, n) != 0) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        note_forwarded(node, node->lists[KV_OP_QUEUED].first, leader_id);
    }
    return true;
}

/* The request is packed again, because op->bytes has the client's identity only for writes. */
void kv_node_forward_change(struct kv_node *node, struct kv_op *op)
{
    const uint64_t leader_id = node->replica_status.leader_id;
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Forward forward = KV__FORWARD__INIT;
    uint32_t size = (uint32_t)kv__request__get_packed_size(op->request);
    uint32_t deadline_ms = left_ms(op->deadline_ns, kv_node_now_ns(node));
    struct kv_slice bulk;

    skip_taken(node);
    kv_buf_clear(&node->reply_buf);
    /* A node that has refused the op leads no longer, though this one has not heard of it yet. */
    if (leader_id == 0 || leader_id == op->forwarded_to ||
        node->forwards[node->forward_next % KV_FORWARD_MAX] ||
        !kv_buf_reserve(&node->reply_buf, size)) {
        return;
    }
    bulk = kv_slice_of(node->reply_buf.data, kv__request__pack(op->request, node->reply_buf.data));
    forward.id = node->forward_next;
    forward.n_sizes = forward.n_deadlines_ms = 1;
    forward.sizes = &size;
    forward.deadlines_ms = &deadline_ms;
    message.body_case = KV__PEER_MESSAGE__BODY_FORWARD;
    message.forward = &forward;
    if (kv_replica_send(node->replica, leader_id, KV_NET_ORDERED, &message, &bulk, 1) == 0) {
        note_forwarded(node, op, leader_id);
    }
}

/* Those that came from another node while this one led, and were not proposed. */
static void fail_remote_ops(struct kv_node *node)
{
    struct kv_op *op = node->lists[KV_OP_QUEUED].first;

    while (op) {
        struct kv_op *next = op->next;

        if (op->remote) {
            kv_node_fail(node,
                         op,
                         KV_NOT_LEADER,
                         "node %" PRIu64 " leads no longer; nothing was done",
                         node->options.node_id);
        }
        op = next;
    }
}

void kv_node_forward(struct kv_node *node)
{
    uint64_t leader_id = node->replica_status.leader_id;
    uint32_t n;

    fail_remote_ops(node);
    if (kv_node_has_undecided(node) || leader_id == 0 || leader_id == node->options.node_id ||
        !kv_replica_is_connected(node->replica, leader_id)) {
        return;
    }
    while ((n = choose_forwards(node)) > 0 && forward_batch(node, leader_id, n)) {
    }
}

void kv_node_forward_lost(struct kv_node *node, uint64_t peer_id)
{
    struct kv_op *op;

    kv_node_repeat_forwarded(node, peer_id);
    op = node->lists[KV_OP_FORWARDED].first;
    while (op) {
        struct kv_op *next = op->next;

        if (op->forwarded_to == peer_id && op->cls == KV_COMMAND_NODE) {
            /* A change of members may be repeated, also at the same leader. */
            kv_node_forget_places(node, op);
            op->forwarded_to = 0;
            kv_node_change_members(node, op);
        } else if (op->forwarded_to == peer_id && kv_node_may_wait(op)) {
            kv_node_forget_places(node, op);
            kv_node_wait_again(node, op);
        } else if (op->forwarded_to == peer_id) {
            KV_REACHED("forward-lost");
            kv_node_fail(node,
                         op,
                         KV_OUTCOME_UNKNOWN,
                         "the connection to the leader (node %" PRIu64
                         ") was lost after the write was sent to it: it may or may "
                         "not have been done",
                         peer_id);
        }
        op = next;
    }
}

/* The leader's answer to a try that was not the first: it is read here. */
static void finish_again(struct kv_node *node, struct kv_op *op, struct kv_slice packed)
{
    Kv__Reply *reply = kv__reply__unpack(NULL, packed.size, packed.data);

    if (reply) {
        Kv__Reply told = *reply;

        kv_node_finish(node, op, &told);
        kv__reply__free_unpacked(reply, NULL);
    } else {
        kv_node_fail(node, op, KV_OUTCOME_UNKNOWN, "no memory for the answer: ask again for it");
    }
}

/* A row of ForwardReply.times. */
enum { TIME_POSITION, TIME_QUEUE, TIME_DISK, TIME_WORK, TIME_REASON, TIME_FIELDS };

/* Stamps the op at this position as if its phases at the leader had been here. The time of the two
 * messages counts for the quorum. */
static void
take_times(struct kv_op_times *times, const uint32_t *row, size_t position, uint32_t now)
{
    times->work = row[TIME_POSITION] == position ? row[TIME_WORK] : 0;
    times->began = times->entry.committed = now - times->work;
    times->sent += row[TIME_QUEUE];
    times->entry.stored = times->sent + row[TIME_DISK];
    times->has_entry = true;
    if (times->reason == KV_QUEUE_BUSY && row[TIME_REASON] < KV_QUEUE_REASONS) {
        times->reason = (enum kv_queue_reason)row[TIME_REASON];
    }
}

static void
receive_replies(struct kv_node *node, const Kv__ForwardReply *replies, struct kv_slice bulk)
{
    size_t n = replies->n_ids < replies->n_sizes ? replies->n_ids : replies->n_sizes;
    const uint32_t now = replies->n_times > 0 ? kv_ticks_of(kv_node_now_ns(node)) : 0;
    size_t n_taken = 0; /* of the times */

    for (size_t i = 0; i < n && replies->sizes[i] <= bulk.size; i++) {
        struct kv_op *op = node->forwards[replies->ids[i] % KV_FORWARD_MAX];

        if (n_taken + TIME_FIELDS <= replies->n_times && replies->times[n_taken] == i) {
            n_taken += TIME_FIELDS;
        }
        /* It may have been given up meanwhile. */
        if (op && op->index == replies->ids[i]) {
            const struct kv_slice packed = {bulk.data, replies->sizes[i]};
            const unsigned code = kv_reply_packed_code(packed);
            const enum kv_retry retry = kv_status_retry(-(int)code);

            if (n_taken > 0) {
                take_times(&op->times, &replies->times[n_taken - TIME_FIELDS], i, now);
            }
            if (op->cls == KV_COMMAND_WRITE && (retry == KV_RETRY_OK || retry == KV_RETRY_NEVER)) {
                node->logged_forward = kv_max_u64(node->logged_forward, op->index + 1);
            }
            if (op->cls == KV_COMMAND_NODE && code == KV__CODE__NOT_LEADER) {
                /* The leader has handed over, as it does before its own removal. */
                kv_node_forget_places(node, op);
                kv_node_change_members(node, op);
            } else if (!kv_node_waits_for_leader(node, op, code)) {
                (op->is_sent_again ? finish_again : kv_node_finish_packed)(node, op, packed);
            }
        }
        bulk.data += replies->sizes[i];
        bulk.size -= replies->sizes[i];
    }
}

/* ---------------------------------------------------------------- on the leader */

/* The commands of one message; lives until the last of them has its reply. */
struct remote_batch {
    struct kv_arena arena;
    uint64_t from_id;
    size_t n_left;
    size_t charged_bytes; /* of the arena, to the budget */
    bool has_message;     /* in the arena: its commands need no copy */
};

struct remote_op {
    struct kv_op op;
    struct remote_batch *batch;
    uint64_t forward_id;
    uint64_t arrived_ns;
};

/* last: the bytes of the last reply, if the peer's buffer lacks them. */
static void flush_peer(struct kv_node *node, struct kv_node_peer *peer, struct kv_slice last)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ForwardReply replies = KV__FORWARD_REPLY__INIT;
    const struct kv_slice bulk[] = {{peer->replies.data, peer->replies.size}, last};

    if (peer->n_replies == 0) {
        return;
    }
    replies.n_ids = replies.n_sizes = peer->n_replies;
    replies.ids = peer->reply_ids;
    replies.sizes = peer->reply_sizes;
    replies.times = (void *)peer->reply_times.data;
    replies.n_times = peer->reply_times.size / sizeof *replies.times;
    message.body_case = KV__PEER_MESSAGE__BODY_FORWARD_REPLY;
    message.forward_reply = &replies;
    /* When the connection is gone, the follower has told its clients so by itself. */
    (void)!kv_replica_send(
        node->replica, peer->id, KV_NET_ORDERED, &message, bulk, last.size > 0 ? 2 : 1);
    peer->n_replies = 0;
    kv_buf_clear(&peer->replies);
    kv_buf_clear(&peer->reply_times);
}

void kv_node_flush_replies(struct kv_node *node)
{
    for (size_t i = 0; i < node->n_peers; i++) {
        flush_peer(node, &node->peers[i], kv_slice_of(NULL, 0));
    }
}

/* A MULTI with its watched keys has more structs than a native request may have. */
static size_t multi_bytes_max(void)
{
    return kv_max_u64(2 * KV_DECODED_BYTES_MAX,
                      kv_budget_bound(KV_MULTI_MEMORY_BYTES_MAX, KV_BUDGET_BESIDE_SHARE));
}

static struct remote_batch *new_remote_batch(uint64_t from_id)
{
    struct remote_batch *batch = calloc(1, sizeof *batch);

    if (batch) {
        kv_arena_init(&batch->arena, 2 * multi_bytes_max());
        batch->from_id = from_id;
        batch->n_left = 1; /* ours, until all are submitted */
    }
    return batch;
}

static void release_remote_batch(struct remote_batch *batch)
{
    if (--batch->n_left == 0) {
        kv_budget_charge(KV_BUDGET_REQUESTS, -(int64_t)batch->charged_bytes);
        kv_arena_deinit(&batch->arena);
        free(batch);
    }
}

bool kv_node_is_remote(const struct kv_op *op, uint64_t from_id, uint64_t id)
{
    const struct remote_op *remote = op->remote;

    return remote && remote->batch->from_id == from_id && (id == 0 || remote->forward_id == id);
}

void kv_node_drop_remote(struct kv_node *node, struct kv_op *op)
{
    kv_node_release(node, op);
    kv_node_remote_end(node, op);
}

void kv_node_remote_end(struct kv_node *node, struct kv_op *op)
{
    struct remote_op *remote = op->remote;

    (void)node;
    release_remote_batch(remote->batch);
}

/* Most nodes never answer another one. */
static bool has_reply_room(struct kv_node_peer *peer)
{
    if (!peer->reply_ids) {
        peer->reply_ids = malloc(FORWARD_COMMANDS_MAX * sizeof *peer->reply_ids);
    }
    if (!peer->reply_sizes) {
        peer->reply_sizes = malloc(FORWARD_COMMANDS_MAX * sizeof *peer->reply_sizes);
    }
    return peer->reply_ids && peer->reply_sizes;
}

/* Without memory the follower counts all the time for the quorum. */
static KV_APART void
add_times(struct kv_node *node, struct kv_node_peer *peer, const struct remote_op *remote)
{
    const struct kv_phases phases =
        kv_op_phases(&remote->op.times, remote->arrived_ns, kv_node_now_ns(node));
    const uint32_t row[TIME_FIELDS] = {[TIME_POSITION] = (uint32_t)peer->n_replies,
                                       [TIME_QUEUE] = kv_ticks_of(phases.ns[KV_PHASE_QUEUE]),
                                       [TIME_DISK] = kv_ticks_of(phases.ns[KV_PHASE_DISK]),
                                       [TIME_WORK] = remote->op.times.work,
                                       [TIME_REASON] = phases.reason};

    peer->timed_sent = remote->op.times.sent;
    if (peer->machine_version >= KV_SINCE_ACTIVITY) {
        (void)!kv_buf_append(&peer->reply_times, row, sizeof row);
    }
}

/* The writes of one entry share a row, and those that were quick need none. */
static bool needs_times(const struct kv_node *node,
                        const struct kv_node_peer *peer,
                        const struct remote_op *remote)
{
    enum { QUICK_NS = 3000000, QUICK_WORK_TICKS = 50 };

    if (remote->op.times.work > QUICK_WORK_TICKS) {
        return true;
    }
    return peer->reply_times.size > 0 ? remote->op.times.sent != peer->timed_sent
                                      : node->busy.since_ns > remote->arrived_ns + QUICK_NS;
}

/* peer: NULL if it is none any more. */
static void add_reply(struct kv_node *node,
                      struct kv_node_peer *peer,
                      uint64_t forward_id,
                      struct kv_slice reply)
{
    /* Nobody is there for it, or it is lost as the connection may be. */
    if (!peer || !has_reply_room(peer)) {
        return;
    }
    peer->reply_ids[peer->n_replies] = forward_id;
    peer->reply_sizes[peer->n_replies++] = (uint32_t)reply.size;
    if (peer->n_replies == FORWARD_COMMANDS_MAX ||
        peer->replies.size + reply.size > REPLIES_BYTES_FLUSH ||
        kv_buf_append(&peer->replies, reply.data, reply.size) != 0) {
        flush_peer(node, peer, reply);
    }
}

void kv_node_remote_reply(struct kv_node *node, struct kv_op *op, struct kv_slice reply)
{
    struct remote_op *remote = op->remote;
    struct kv_node_peer *peer = kv_node_peer(node, remote->batch->from_id);

    if (peer && needs_times(node, peer, remote) && has_reply_room(peer)) {
        add_times(node, peer, remote);
    }
    add_reply(node, peer, remote->forward_id, reply);
    kv_node_remote_end(node, op);
}

/* A command that cannot even be read: the others of its message go on. */
static void refuse_remote(struct kv_node *node, uint64_t from_id, uint64_t forward_id)
{
    Kv__Reply reply = KV__REPLY__INIT;
    uint8_t packed[256];
    size_t size;

    reply.code = KV__CODE__BUSY;
    reply.message =
        (char *)(uintptr_t) "the leader could not read the command, or has no memory for it";
    size = kv__reply__get_packed_size(&reply);
    KV_ASSERT(size <= sizeof packed);
    kv__reply__pack(&reply, packed);
    add_reply(node, kv_node_peer(node, from_id), forward_id, kv_slice_of(packed, size));
}

/* The leader cannot slow the client of another node. */
static bool fits_memory(size_t size)
{
    return size <= KV_CONNECTION_SHORT_BYTES ||
           (kv_budget_fits_write(size) && !kv_budget_calls_for(KV_STOP_FLOODS));
}

_Static_assert(DECODED_FIELDS_MAX > 4 * KV_POP_KEYS_MAX, "a command that waits is decoded");

static bool is_slow_to_decode(const struct kv_wire_field *command)
{
    struct kv_slice rest = command->bytes;
    struct kv_wire_field field;
    size_t n = 0;

    if (command->number == KV__REQUEST__COMMAND_TXN) {
        return rest.size > DECODED_TXN_BYTES_MAX ||
               (kv_wire_next(&rest, &field) && field.number == COMPRESSED_FIELD);
    }
    while (n <= DECODED_FIELDS_MAX && kv_wire_next(&rest, &field)) {
        n++;
    }
    return n > DECODED_FIELDS_MAX;
}

/* Finds the field of a command that is decoded only when it is applied, where the node can pause.
 * The node that has sent it has bounded its memory. A leader without room on its disk must know
 * whether a command only deletes, so it then decodes all but a MULTI. */
static bool find_packed(struct kv_slice request, bool has_room, struct kv_slice *ret_field)
{
    struct kv_wire_field field;
    bool is_by_redis = false;

    for (const uint8_t *at = request.data; kv_wire_next(&request, &field); at = request.data) {
        const Kv__Request head = {.command_case = (Kv__Request__CommandCase)field.number};

        is_by_redis = is_by_redis || field.number == BY_REDIS_FIELD;
        if (kv_command_flags(&head) & KV_IN_TXN) {
            *ret_field = kv_slice_of(at, (size_t)(request.data - at));
            return (has_room || (is_by_redis && field.number == KV__REQUEST__COMMAND_TXN)) &&
                   is_slow_to_decode(&field);
        }
    }
    return false;
}

/* Returns the request with an empty transaction in place of the field, or NULL. */
static const Kv__Request *
unpack_without(struct kv_arena *arena, struct kv_slice request, struct kv_slice field)
{
    static const Kv__Txn empty = KV__TXN__INIT;
    const size_t before = (size_t)(field.data - request.data), size = request.size - field.size;
    uint8_t *rest = kv_arena_alloc(arena, size);
    Kv__Request *head;

    if (!rest) {
        return NULL;
    }
    memcpy(rest, request.data, before);
    memcpy(rest + before, field.data + field.size, size - before);
    head = kv_proto_unpack_in(arena, &kv__request__descriptor, kv_slice_of(rest, size));
    if (head) {
        head->command_case = KV__REQUEST__COMMAND_TXN;
        head->txn = (Kv__Txn *)(uintptr_t)&empty;
    }
    return head;
}

/* Decodes a command into the batch's arena; NULL: it is no request, or there is no memory. */
static struct remote_op *
decode_remote(const struct kv_node *node, struct remote_batch *batch, struct kv_slice bytes)
{
    struct remote_op *remote;
    const uint8_t *kept;
    struct kv_slice command;
    const bool stays_packed = bytes.size > KV_NET_LARGE_BYTES &&
                              find_packed(bytes, node->replica_status.has_room, &command);
    struct kv_error error;
    bool unknown;

    if (!fits_memory(bytes.size) ||
        (!stays_packed &&
         kv_proto_scan(&kv__request__descriptor, bytes, multi_bytes_max(), &unknown, &error) !=
             0)) {
        return NULL;
    }
    remote = kv_arena_alloc(&batch->arena, sizeof *remote);
    kept = batch->has_message ? bytes.data : kv_arena_copy(&batch->arena, bytes.data, bytes.size);
    if (!remote || !kept) {
        return NULL;
    }
    memset(remote, 0, sizeof *remote);
    remote->batch = batch;
    remote->op.remote = remote;
    remote->op.bytes = kv_slice_of(kept, bytes.size);
    remote->op.is_packed = stays_packed;
    remote->op.request =
        stays_packed
            ? unpack_without(&batch->arena, bytes, command)
            : kv_proto_unpack_in(&batch->arena, &kv__request__descriptor, remote->op.bytes);
    kv_budget_charge(KV_BUDGET_REQUESTS, (int64_t)(batch->arena.used_bytes - batch->charged_bytes));
    batch->charged_bytes = batch->arena.used_bytes;
    return remote->op.request ? remote : NULL;
}

static bool submit_remote(struct kv_node *node,
                          struct remote_batch *batch,
                          uint64_t forward_id,
                          struct kv_slice bytes,
                          uint32_t deadline_ms)
{
    struct remote_op *remote = decode_remote(node, batch, bytes);
    const Kv__Request *request = remote ? remote->op.request : NULL;
    struct remote_batch *own = NULL;

    /* A pop that waits for minutes must not hold the others' memory. */
    if (request && kv_command_waits(request)) {
        own = new_remote_batch(batch->from_id);
        batch = own;
        remote = own ? decode_remote(node, own, bytes) : NULL;
    }
    if (!remote) {
        if (own) {
            release_remote_batch(own);
        }
        return false;
    }
    remote->forward_id = forward_id;
    remote->op.cls =
        remote->op.is_packed ? KV_COMMAND_WRITE : kv_command_classify(remote->op.request);
    remote->arrived_ns = kv_node_now_ns(node);
    remote->op.deadline_ns = remote->arrived_ns + (uint64_t)deadline_ms * 1000000;
    /* The decoding has taken about as long as the entry's compression will. */
    remote->op.skips_turn = bytes.size > KV_MIB;
    batch->n_left++;
    kv_node_submit(node, &remote->op);
    if (own) {
        release_remote_batch(own);
    }
    return true;
}

static void receive_commands(struct kv_node *node,
                             uint64_t from_id,
                             const Kv__Forward *forward,
                             struct kv_slice bulk)
{
    struct remote_batch *batch = new_remote_batch(from_id);
    size_t n =
        forward->n_sizes < forward->n_deadlines_ms ? forward->n_sizes : forward->n_deadlines_ms;
    void *message = batch ? kv_replica_take_received(node->replica) : NULL;

    if (!batch) {
        return;
    }
    batch->has_message = message && kv_arena_adopt(&batch->arena, message, bulk.size) == 0;
    for (size_t i = 0; i < n && forward->sizes[i] <= bulk.size; i++) {
        if (!submit_remote(node,
                           batch,
                           forward->id + i,
                           kv_slice_of(bulk.data, forward->sizes[i]),
                           forward->deadlines_ms[i])) {
            refuse_remote(node, from_id, forward->id + i);
        }
        bulk.data += forward->sizes[i];
        bulk.size -= forward->sizes[i];
    }
    if (!batch->has_message) {
        free(message);
    }
    release_remote_batch(batch);
}

void kv_node_receive(void *arg,
                     uint64_t from_id,
                     const Kv__PeerMessage *message,
                     struct kv_slice bulk)
{
    struct kv_node *node = arg;

    if (message->body_case == KV__PEER_MESSAGE__BODY_FORWARD) {
        receive_commands(node, from_id, message->forward, bulk);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_FORWARD_REPLY) {
        receive_replies(node, message->forward_reply, bulk);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_FORWARD_CANCEL) {
        kv_node_receive_cancel(node, from_id, message->forward_cancel);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_STATE_HASH) {
        kv_node_receive_hash(node, from_id, message->state_hash);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_STATE_VERDICT) {
        kv_node_receive_verdict(node, message->state_verdict);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_SUBSCRIBED) {
        kv_channels_receive_subscribed(node, from_id, message->subscribed->filter);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_QUESTION) {
        kv_node_receive_question(node, from_id, message->question, bulk);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_ANSWER) {
        kv_node_receive_answer(node, from_id, message->answer, bulk);
    } else if (message->body_case == KV__PEER_MESSAGE__BODY_VITALS && node->options.ops->vitals) {
        /* unreached: only kvd reports, see test_console */
        node->options.ops->vitals(node->options.arg,
                                  from_id,
                                  message->vitals,
                                  (kv_node_now_ns(node) - node->started_ns) / 1000000);
    }
}

/* unreached: only kvd reports, see test_console */
void kv_node_send_vitals(struct kv_node *node, Kv__Vitals *report)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;

    message.body_case = KV__PEER_MESSAGE__BODY_VITALS;
    message.vitals = report;
    for (size_t i = 0; i < node->n_peers && !node->dead; i++) {
        const struct kv_node_peer *peer = &node->peers[i];

        if (peer->id != 0 && peer->machine_version >= KV_VITALS_VERSION &&
            kv_replica_is_connected(node->replica, peer->id)) {
            (void)!kv_replica_send(node->replica, peer->id, KV_NET_URGENT, &message, NULL, 0);
        }
    }
}
