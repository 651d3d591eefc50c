/* What shards add to the usual load: tags, writes that are hard to move, and lists of slots. */
#include "tests/sim/shards/shards.h"

#include "proto/bytes.h"
#include "tests/sim/check/queues.h"
#include "tests/support/c/allocate.h"

/* Sorts before the keys that the search for an order follows. */
#define TAG_FORMAT "A{%u}"

enum { HARD_PERCENT = 35, NAME_BYTES = 24, FEW_KEYS = 8, PROGRESS_MS = 100, TTL_MAX_MS = 400 };

static const struct {
    unsigned command;
    char type;
} hard_writes[] = {
    {KV__REQUEST__COMMAND_HASH_SET, 'h'},    {KV__REQUEST__COMMAND_HASH_SET, 'h'},
    {KV__REQUEST__COMMAND_HASH_EXPIRE, 'h'}, {KV__REQUEST__COMMAND_HASH_DELETE, 'h'},
    {KV__REQUEST__COMMAND_RENAME, 'h'},      {KV__REQUEST__COMMAND_EXPIRE, 'h'},
    {KV__REQUEST__COMMAND_STREAM_ADD, 'e'},  {KV__REQUEST__COMMAND_STREAM_ADD, 'e'},
    {KV__REQUEST__COMMAND_GROUP_SET, 'e'},   {KV__REQUEST__COMMAND_GROUP_READ, 'e'},
    {KV__REQUEST__COMMAND_GROUP_READ, 'e'},  {KV__REQUEST__COMMAND_RENAME, 'e'},
    {KV__REQUEST__COMMAND_LIST_PUSH, 'l'},   {KV__REQUEST__COMMAND_LIST_POP, 'l'},
    {KV__REQUEST__COMMAND_ZSET_ADD, 'z'},    {KV__REQUEST__COMMAND_SET_ADD, 's'},
    {KV__REQUEST__COMMAND_BITS, 't'},        {KV__REQUEST__COMMAND_LIMITER_ACQUIRE, 'r'},
    {KV__REQUEST__COMMAND_RENAME, 'x'},      {KV__REQUEST__COMMAND_COPY, 'x'},
};
enum { N_HARD = sizeof hard_writes / sizeof hard_writes[0], N_FAVOURED = 6 };

bool sim_shards_draft(struct sim *front, struct kv_arena *arena, Kv__Request *request)
{
    struct sim_shards *shards = front->shards;
    /* Each run favours a few neighbours of the list, so that they build on each other. */
    const uint64_t spread = sim_shards_pick(shards, 3) ? N_FAVOURED : N_HARD;
    const uint64_t i = (front->options.seed / 4 + sim_shards_pick(shards, spread)) % N_HARD;

    snprintf(
        front->tag, sizeof front->tag, TAG_FORMAT, (unsigned)(sim_shards_pick(shards, 4) == 0));
    if (sim_shards_pick(shards, 100) >= HARD_PERCENT) {
        return false;
    }
    sim_types_draft_write(front, arena, hard_writes[i].command, hard_writes[i].type, request);
    return true;
}

/* Shortens a time of the command, so that it may end within the run. */
static void shorten(Kv__Request *request, const char *name)
{
    const ProtobufCFieldDescriptor *command =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, request->command_case);
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(command->descriptor, name);
    uint8_t *body = *(uint8_t **)(void *)((uint8_t *)request + command->offset);
    uint64_t *time_ms;

    if (!field || (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF &&
                   kv_get_u32(body + field->quantifier_offset) != field->id)) {
        return;
    }
    time_ms = (uint64_t *)(void *)(body + field->offset);
    *time_ms = *time_ms > TTL_MAX_MS ? 1 + *time_ms % TTL_MAX_MS : *time_ms;
}

void sim_shards_aim(struct sim_shards *shards,
                    Kv__Request *request,
                    struct kv_call_options *options)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_CONFIG_SET:
    case KV__REQUEST__COMMAND_COMPACT:
    case KV__REQUEST__COMMAND_LEADER_TRANSFER:
    case KV__REQUEST__COMMAND_SNAPSHOT_NOW:
        options->shard = sim_shards_any(shards)->shard;
        break;
    case KV__REQUEST__COMMAND_LEASE_GRANT:
    case KV__REQUEST__COMMAND_SESSION_OPEN:
        break;
    default:
        shorten(request, "ttl_ms");
        shorten(request, "block_ms");
        break;
    }
}

void sim_shards_aim_stream(struct sim *cluster, Kv__Request *request)
{
    const struct kv_shard_table *table = sim_shard_table(cluster);
    struct kv_slot_set *slots;

    if (request->command_case == KV__REQUEST__COMMAND_SUBSCRIBE) {
        request->subscribe->progress_ms = PROGRESS_MS;
        return;
    }
    slots = kv_test_calloc(1, sizeof *slots);
    if (table &&
        (sim_shards_pick(cluster->shards, 2) || !sim_shards_choose_slots(cluster, slots))) {
        *slots = table->served;
    }
    request->watch->range->slots = kv_proto_of(slots->bits, sizeof slots->bits);
    request->watch->progress_ms = PROGRESS_MS;
}

bool sim_shards_choose_slots(struct sim *cluster, struct kv_slot_set *ret_slots)
{
    const struct kv_shard_table *table = sim_shard_table(cluster);
    const uint64_t quarters = 1 + sim_shards_pick(cluster->shards, 4);
    bool has_any = false;

    *ret_slots = (struct kv_slot_set){0};
    for (unsigned i = 0; table && (i < cluster->profile.n_keys || i < FEW_KEYS); i++) {
        char names[5][NAME_BYTES];

        snprintf(names[0], NAME_BYTES, "key/%u/%03u", i % 3, i);
        snprintf(names[1], NAME_BYTES, "c/%03u", i);
        snprintf(names[2], NAME_BYTES, "b/l/%u", i);
        snprintf(names[3], NAME_BYTES, QUEUES_PREFIX "%u", i);
        snprintf(names[4], NAME_BYTES, TAG_FORMAT, i);
        for (size_t k = 0; k < sizeof names / sizeof names[0]; k++) {
            const unsigned slot = kv_slot_hash(kv_slice_str(names[k]));

            if (kv_shard_table_serves(table, slot) &&
                sim_shards_pick(cluster->shards, 4) < quarters) {
                kv_slot_set_add(ret_slots, slot);
                has_any = true;
            }
        }
    }
    return has_any;
}
