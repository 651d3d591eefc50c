/* Commands for streams that sim_types.c has filled blindly would seldom succeed. Here most of them
 * get few groups and consumers, ids that exist, and lists that fit together. */
#include "tests/sim/world/sim.h"

#include "common/assert.h"

struct draft {
    struct sim *sim;
    struct kv_arena *arena;
};

static uint64_t pick(const struct draft *draft, uint64_t below)
{
    return sim_random(draft->sim, SIM_RANDOM_TYPES, below);
}

static void *make(const struct draft *draft, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = kv_arena_alloc(draft->arena, descriptor->sizeof_message);

    KV_ASSERT(message);
    protobuf_c_message_init(descriptor, message);
    return message;
}

static ProtobufCBinaryData one_of(const struct draft *draft, const char *letters, uint64_t n)
{
    return (ProtobufCBinaryData){1, (uint8_t *)(uintptr_t)(letters + pick(draft, n))};
}

static ProtobufCBinaryData any_group(const struct draft *draft)
{
    return one_of(draft, "gggh", 4);
}

static ProtobufCBinaryData any_consumer(const struct draft *draft)
{
    return one_of(draft, "abc", 3);
}

/* Most entries have the ids 0-1, 0-2 and so on. */
static Kv__StreamId *any_id(const struct draft *draft)
{
    Kv__StreamId *id = make(draft, &kv__stream_id__descriptor);

    id->sequence = pick(draft, pick(draft, 2) ? 4 : 12);
    return id;
}

static void settle_ids(const struct draft *draft, Kv__StreamId **ids, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        ids[i] = any_id(draft);
    }
}

static Kv__StreamRetention *any_retention(const struct draft *draft, Kv__StreamRetention *trim)
{
    trim = trim ? trim : make(draft, &kv__stream_retention__descriptor);
    if (trim->keep_case == KV__STREAM_RETENTION__KEEP__NOT_SET) {
        trim->keep_case = KV__STREAM_RETENTION__KEEP_MAX_LENGTH;
        trim->max_length = pick(draft, 12);
    }
    return trim;
}

static void settle_add(const struct draft *draft, Kv__StreamAdd *add)
{
    ProtobufCBinaryData *pair = kv_arena_alloc(draft->arena, 2 * sizeof *pair);

    KV_ASSERT(pair);
    pair[0] = pair[1] = add->pairs[0];
    add->pairs = add->n_pairs == 1 ? pair : add->pairs;
    add->n_pairs = add->n_pairs == 1 ? 2 : add->n_pairs / 2 * 2;
    add->if_present = add->if_present && pick(draft, 2);
    add->trim = add->trim ? any_retention(draft, add->trim) : NULL;
    add->next_sequence = add->key.data[add->key.len - 1] % 2 == 0;
    add->id = add->next_sequence ? any_id(draft) : NULL;
}

static void settle_positions(const struct draft *draft,
                             Kv__StreamPosition **positions,
                             size_t *n,
                             size_t n_keys)
{
    *n = *n >= n_keys && pick(draft, 3) == 0 ? n_keys : 0;
    for (size_t i = 0; i < *n; i++) {
        positions[i]->id = any_id(draft);
    }
}

static void settle_read(const struct draft *draft, Kv__GroupRead *read)
{
    read->group = any_group(draft);
    read->consumer = any_consumer(draft);
    read->n_keys = pick(draft, 3) ? 1 : read->n_keys;
    settle_positions(draft, read->positions, &read->n_positions, read->n_keys);
}

static void settle_claim(const struct draft *draft, Kv__GroupClaim *claim)
{
    claim->group = any_group(draft);
    claim->consumer = any_consumer(draft);
    claim->n_ids = claim->scan > 0 ? 0 : claim->n_ids;
    claim->start = NULL;
    claim->last_id = claim->last_id ? any_id(draft) : NULL;
    settle_ids(draft, claim->ids, claim->n_ids);
}

/* A stream without entries, and with one group. */
static void settle_load(const struct draft *draft, Kv__StreamLoad *load)
{
    Kv__StreamGroup **groups = kv_arena_alloc(draft->arena, sizeof(Kv__StreamGroup *));

    KV_ASSERT(groups);
    groups[0] = make(draft, &kv__stream_group__descriptor);
    groups[0]->name = any_group(draft);
    load->content = make(draft, &kv__stream_content__descriptor);
    load->content->last_id = any_id(draft);
    load->content->entries_added = 12;
    load->content->groups = groups;
    load->content->n_groups = 1;
}

static void settle_group(const struct draft *draft, Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_GROUP_SET:
        request->group_set->group = any_group(draft);
        request->group_set->last_id = pick(draft, 4) ? NULL : any_id(draft);
        request->group_set->create_stream = pick(draft, 4) > 0;
        if (pick(draft, 3) > 0) {
            request->group_set->action = KV__GROUP_ACTION__GROUP_CREATE;
        }
        break;
    case KV__REQUEST__COMMAND_GROUP_CONSUMER:
        request->group_consumer->group = any_group(draft);
        request->group_consumer->consumer = any_consumer(draft);
        break;
    case KV__REQUEST__COMMAND_GROUP_READ:
        settle_read(draft, request->group_read);
        break;
    case KV__REQUEST__COMMAND_GROUP_ACK:
        request->group_ack->group = any_group(draft);
        settle_ids(draft, request->group_ack->ids, request->group_ack->n_ids);
        break;
    case KV__REQUEST__COMMAND_GROUP_CLAIM:
        settle_claim(draft, request->group_claim);
        break;
    case KV__REQUEST__COMMAND_GROUP_PENDING:
        request->group_pending->group = any_group(draft);
        request->group_pending->consumer = any_consumer(draft);
        break;
    default:
        break;
    }
}

void sim_streams_settle(struct sim *sim, struct kv_arena *arena, Kv__Request *request)
{
    const struct draft draft = {sim, arena};
    Kv__StreamRead *read = request->stream_read;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_STREAM_ADD:
        settle_add(&draft, request->stream_add);
        break;
    case KV__REQUEST__COMMAND_STREAM_TRIM:
        request->stream_trim->trim = any_retention(&draft, request->stream_trim->trim);
        break;
    case KV__REQUEST__COMMAND_STREAM_DELETE:
        settle_ids(&draft, request->stream_delete->ids, request->stream_delete->n_ids);
        request->stream_delete->group = any_group(&draft);
        break;
    case KV__REQUEST__COMMAND_STREAM_READ:
        settle_positions(&draft, read->positions, &read->n_positions, read->n_keys);
        break;
    case KV__REQUEST__COMMAND_STREAM_SET:
        request->stream_set->last_id = any_id(&draft);
        break;
    case KV__REQUEST__COMMAND_STREAM_INFO:
        request->stream_info->group = any_group(&draft);
        break;
    case KV__REQUEST__COMMAND_STREAM_LOAD:
        settle_load(&draft, request->stream_load);
        break;
    default:
        settle_group(&draft, request);
    }
}
