/* The target sees an ordinary move. So it hides the keys until the takeover, and checks them. */
#include "client/kvctl/shards/refill.h"

#include "client/kvctl/config/config.h"
#include "common/format.h"
#include "proto/bytes.h"

#include <inttypes.h>

enum { POLL_MS = 50, PATIENCE_MS = 60000 };

struct transfer {
    struct kvctl_shards *shards;
    Kv__MoveId id;
    struct kv_buf position; /* of the target */
    bool is_taken;
    int status;
};

uint32_t kvctl_refill_source(const struct kvctl_shards *shards, uint32_t target)
{
    for (uint32_t n = KV_SHARDS_MAX; n >= 1; n--) {
        if (!shards->links[n].reply) {
            return n;
        }
    }
    return target % KV_SHARDS_MAX + 1;
}

/* Reads the target's state once it has deleted its hidden keys. These would refuse the move (H3),
 * or take its room. */
static int wait_for_sweep(struct kvctl_shards *shards, uint32_t target)
{
    uint64_t n_hidden = 0;

    for (int still_ms = 0; still_ms < PATIENCE_MS; still_ms += POLL_MS) {
        int status = kvctl_shards_read(shards, target);

        if (status != 0 || shards->states.of[target]->hidden_keys == 0) {
            return status;
        }
        still_ms = shards->states.of[target]->hidden_keys == n_hidden ? still_ms : 0;
        n_hidden = shards->states.of[target]->hidden_keys;
        status = kvctl_shards_sleep(shards, POLL_MS);
        if (status != 0) {
            return status;
        }
    }
    return kvctl_shards_refuse(
        shards, "shard %u keeps keys of other slots: see `kvctl shard list`", target);
}

/* H2 */
static uint64_t next_number(const Kv__ShardState *target, uint32_t source)
{
    for (size_t i = 0; i < target->n_records; i++) {
        if (target->records[i]->source == source) {
            return target->records[i]->number + 1;
        }
    }
    return 1;
}

/* Waits out BUSY: the target may still merge the deadlines of the former move, or lack memory. */
static int send_to_target(struct transfer *transfer, const Kv__Request *request)
{
    struct kvctl_shards *shards = transfer->shards;
    const uint64_t until_ns = uv_hrtime() + PATIENCE_MS * UINT64_C(1000000);
    Kv__Reply *reply = NULL;
    int status;

    do {
        status = kvctl_shards_call(shards, transfer->id.target, request, &reply);
    } while (status == KV_BUSY && uv_hrtime() < until_ns &&
             kvctl_shards_sleep(shards, POLL_MS) == 0);
    transfer->is_taken = reply && reply->result_case == KV__REPLY__RESULT_MOVE_WRITE &&
                         reply->move_write->outcome == KV__MOVE_OUTCOME__MOVE_TAKEN;
    kv_reply_free(reply);
    return status;
}

static int write_piece(struct transfer *transfer, Kv__MovePiece *piece)
{
    const ProtobufCBinaryData next = piece->next_position;
    Kv__MoveWrite write = KV__MOVE_WRITE__INIT;
    int status;

    write.id = &transfer->id;
    write.piece = piece;
    /* They are for the pace of a mover, and a node of 0.11.0 refuses them. */
    piece->scanned = piece->lag = 0;
    status = send_to_target(transfer, KVCTL_REQUEST(MOVE_WRITE, move_write, &write));
    kv_buf_clear(&transfer->position);
    if (status == 0 && kv_buf_append(&transfer->position, next.data, next.len) != 0) {
        return kv_error_set(&transfer->shards->error, KV_NO_MEMORY, "out of memory");
    }
    return status;
}

static void on_piece(void *arg, Kv__Reply *reply)
{
    struct transfer *transfer = arg;

    transfer->status =
        reply->result_case == KV__REPLY__RESULT_MOVE_READ
            ? write_piece(transfer, reply->move_read)
            : kvctl_shards_refuse(transfer->shards, "cannot read the backup: %s", reply->message);
}

static int copy(struct transfer *transfer, struct kv_saved_slots *saved, ProtobufCBinaryData slots)
{
    Kv__MoveStep step;
    Kv__MoveRead read = KV__MOVE_READ__INIT;

    kv__move_step__init(&step);
    step.id = read.id = &transfer->id;
    step.step_case = KV__MOVE_STEP__STEP_ACCEPT;
    step.accept = slots;
    transfer->status = send_to_target(transfer, KVCTL_REQUEST(MOVE_STEP, move_step, &step));
    kv_buf_init(&transfer->position, KV_REPLY_BYTES_DEFAULT);
    while (transfer->status == 0 && !transfer->is_taken) {
        read.position = kv_proto_of_slice(kv_buf_slice(&transfer->position));
        kv_saved_slots_read(saved, &read, on_piece, transfer);
    }
    kv_buf_deinit(&transfer->position);
    if (transfer->status != 0) {
        const struct kv_error reason = transfer->shards->error;

        /* Frees the room for the target's clients. If this fails, the next repair does it. */
        step.step_case = KV__MOVE_STEP__STEP_REFUSE;
        step.refuse = true;
        (void)send_to_target(transfer, KVCTL_REQUEST(MOVE_STEP, move_step, &step));
        transfer->shards->error = reason;
    }
    return transfer->status;
}

static int move_slots(struct kvctl_shards *shards,
                      struct kvctl_refill *refill,
                      uint32_t target,
                      const struct kv_slot_set *slots)
{
    struct transfer transfer = {.shards = shards, .id = KV__MOVE_ID__INIT};
    const Kv__Move move = {.id = &transfer.id, .slots = kv_slot_set_field(slots)};
    int status = wait_for_sweep(shards, target);
    const Kv__ShardState *state = shards->states.of[target];
    uint64_t n_keys = 0;
    char text[200];

    if (status != 0) {
        return status;
    }
    transfer.id.sharded_id = shards->sharded_id;
    transfer.id.source = kvctl_refill_source(shards, target);
    transfer.id.target = target;
    transfer.id.number = next_number(state, transfer.id.source);
    status = kv_saved_slots_fence(
        &refill->saved, &move, state->machine_version, &n_keys, &shards->error);
    status = status ? status : copy(&transfer, &refill->saved, move.slots);
    if (status == 0) {
        kv_format(text,
                  sizeof text,
                  "has taken %u slots (%s) with %" PRIu64 " keys from the backup of shard %u",
                  kv_slot_set_count(slots),
                  kvctl_slots_text(slots).text,
                  n_keys,
                  refill->saved.loaded);
        kvctl_shards_tell(shards, target, true, text);
    }
    return status;
}

/* Takes the next move of the holder's file out of the plan. Returns its target; 0: none is left. */
static uint32_t
next_move(struct kvctl_refill *refill, uint32_t holder, struct kv_slot_set *ret_slots)
{
    uint32_t target = 0;

    *ret_slots = (struct kv_slot_set){{0}};
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (refill->saved.holders[slot] == holder && refill->targets[slot] != 0 &&
            (target == 0 || refill->targets[slot] == target)) {
            target = refill->targets[slot];
            refill->targets[slot] = 0;
            kv_slot_set_add(ret_slots, slot);
        }
    }
    return target;
}

int kvctl_refill_run(struct kvctl_shards *shards, struct kvctl_refill *refill)
{
    struct kv_slot_set slots;
    uint32_t target;
    int result = 0;

    for (uint32_t holder = 1; holder <= KV_SHARDS_MAX; holder++) {
        while (result == 0 && (target = next_move(refill, holder, &slots)) != 0) {
            kvctl_shards_note(
                shards, "reading the keys of shard %u in %s", holder, refill->saved.path);
            result = kv_saved_slots_load(&refill->saved, holder, &shards->error) == 0
                         ? move_slots(shards, refill, target, &slots)
                         : kvctl_local_fault(shards->kvctl, &shards->error);
        }
    }
    kv_saved_slots_deinit(&refill->saved);
    if (result != 0) {
        kvctl_shards_note(shards, "some slots have no owner until this command succeeds");
    }
    return result;
}
