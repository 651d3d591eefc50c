/* The typed calls on stream keys and their groups. */
#include "client/lib/commands/typed.h"
#include "client/lib/commands/xstream.h"

#include <stdlib.h>

enum { AUTOCLAIM_LIMIT_DEFAULT = 100 };

/* ---------------------------------------------------------------- ids */

/* Returns the messages and the pointers to them as one block to free. NULL: no memory. */
static Kv__StreamId **make_ids(const struct kv_xid *ids, size_t n)
{
    Kv__StreamId **list = calloc(n + 1, sizeof(Kv__StreamId *) + sizeof(Kv__StreamId));

    for (size_t i = 0; list && i < n; i++) {
        list[i] = (Kv__StreamId *)(list + n) + i;
        *list[i] = kv_xid_to_proto(ids[i]);
    }
    return list;
}

/* ---------------------------------------------------------------- results with entries */

/* Appends to result->entries, which has room. */
static void take_entries(struct kv_xentries *result,
                         ProtobufCBinaryData key,
                         Kv__StreamEntry *const *entries,
                         size_t n)
{
    for (size_t i = 0; result->entries && i < n; i++) {
        const size_t n_fields = entries[i]->n_pairs / 2;
        struct kv_xfield *fields = kv_typed_alloc(result->memory, n_fields, sizeof *fields);

        for (size_t k = 0; fields && k < n_fields; k++) {
            fields[k].name = kv_bytes_of_proto(entries[i]->pairs[2 * k]);
            fields[k].value = kv_bytes_of_proto(entries[i]->pairs[2 * k + 1]);
        }
        result->entries[result->n_entries++] = (struct kv_xentry){
            .key = kv_bytes_of_proto(key),
            .id = kv_xid_of_proto(entries[i]->id),
            .n_fields = n_fields,
            .fields = fields,
            .deleted = entries[i]->deleted,
        };
    }
}

static void take_streams(struct kv_xentries *result, Kv__StreamEntries *const *streams, size_t n)
{
    size_t n_entries = 0;

    for (size_t i = 0; i < n; i++) {
        n_entries += streams[i]->n_entries;
    }
    result->entries = kv_typed_alloc(result->memory, n_entries, sizeof *result->entries);
    for (size_t i = 0; i < n; i++) {
        take_entries(result, streams[i]->key, streams[i]->entries, streams[i]->n_entries);
        result->more = result->more || streams[i]->more;
    }
}

static void take_claimed(struct kv_xentries *result, const Kv__GroupClaimResult *claimed)
{
    result->entries = kv_typed_alloc(result->memory, claimed->n_entries, sizeof *result->entries);
    take_entries(result, (ProtobufCBinaryData){0, NULL}, claimed->entries, claimed->n_entries);
    result->next = kv_xid_of_proto(claimed->next);
    result->n_deleted = claimed->n_deleted;
    result->deleted = kv_typed_alloc(result->memory, claimed->n_deleted, sizeof *result->deleted);
    for (size_t i = 0; result->deleted && i < claimed->n_deleted; i++) {
        result->deleted[i] = kv_xid_of_proto(claimed->deleted[i]);
    }
}

static int call_for_entries(const struct kv_typed *typed,
                            Kv__Request__CommandCase number,
                            void *message,
                            struct kv_xentries *ret_entries)
{
    struct kv_typed_memory *memory;
    struct kv_xentries result;
    const Kv__Reply *reply;
    int status = kv_typed_begin(typed, number, message, &memory);

    if (status != 0) {
        return status;
    }
    reply = memory->reply;
    result = (struct kv_xentries){.revision = reply->revision, .memory = memory};
    if (number == KV__REQUEST__COMMAND_STREAM_RANGE) {
        take_streams(&result, &reply->stream_range, 1);
    } else if (number == KV__REQUEST__COMMAND_GROUP_CLAIM) {
        take_claimed(&result, reply->group_claim);
    } else {
        take_streams(&result, reply->stream_read->streams, reply->stream_read->n_streams);
    }
    status = kv_typed_finish(typed, memory);
    if (status == 0) {
        *ret_entries = result;
    }
    return status;
}

void kv_xentries_free(struct kv_xentries *entries)
{
    if (entries) {
        kv_typed_memory_free(entries->memory);
        *entries = (struct kv_xentries){0};
    }
}

/* ---------------------------------------------------------------- adding and deleting */

struct retention {
    Kv__StreamRetention message;
    Kv__StreamId min_id;
};

/* Returns the message in *room. NULL: all entries are kept. */
static Kv__StreamRetention *make_retention(const struct kv_xretention *trim, struct retention *room)
{
    if (trim->keep == KV_XKEEP_ALL) {
        return NULL;
    }
    kv__stream_retention__init(&room->message);
    room->message.approximate = trim->approximate;
    room->message.limit = trim->limit;
    if (trim->keep == KV_XKEEP_LENGTH) {
        room->message.keep_case = KV__STREAM_RETENTION__KEEP_MAX_LENGTH;
        room->message.max_length = trim->max_length;
    } else if (trim->keep == KV_XKEEP_FROM_ID) {
        room->min_id = kv_xid_to_proto(trim->min_id);
        room->message.keep_case = KV__STREAM_RETENTION__KEEP_MIN_ID;
        room->message.min_id = &room->min_id;
    }
    return &room->message;
}

int kv_xadd(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_xfield *fields,
            size_t n_fields,
            const struct kv_xadd_options *options,
            struct kv_xid *ret_id,
            struct kv_error *ret_error)
{
    const struct kv_xadd_options given = options ? *options : (struct kv_xadd_options){0};
    struct kv_typed typed = {client, &given.call, ret_error};
    Kv__StreamAdd command = KV__STREAM_ADD__INIT;
    Kv__StreamId id = kv_xid_to_proto(given.id);
    struct retention retention;
    Kv__Reply *reply;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.id = given.next_sequence || !kv_xid_is_zero(given.id) ? &id : NULL;
    command.next_sequence = given.next_sequence;
    command.if_present = given.if_present;
    command.trim = make_retention(&given.trim, &retention);
    command.pairs = calloc(n_fields + 1, 2 * sizeof *command.pairs);
    if (!command.pairs) {
        return kv_typed_no_memory(&typed);
    }
    for (size_t i = 0; i < n_fields; i++) {
        command.pairs[command.n_pairs++] = kv_bytes_to_proto(fields[i].name);
        command.pairs[command.n_pairs++] = kv_bytes_to_proto(fields[i].value);
    }
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_STREAM_ADD, &command, &reply);
    if (status == 0 && !reply->stream_add->id) {
        status = kv_error_set(ret_error, KV_NOT_FOUND, "the key does not exist; nothing was added");
    } else if (status == 0 && ret_id) {
        *ret_id = kv_xid_of_proto(reply->stream_add->id);
    }
    kv_reply_free(reply);
    free(command.pairs);
    return status;
}

int kv_xtrim(struct kv_client *client,
             struct kv_bytes key,
             const struct kv_xretention *trim,
             const struct kv_call_options *options,
             uint64_t *ret_deleted,
             struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__StreamTrim command = KV__STREAM_TRIM__INIT;
    struct retention retention;

    command.key = kv_bytes_to_proto(key);
    command.trim = make_retention(trim, &retention);
    return kv_typed_count(&typed, KV__REQUEST__COMMAND_STREAM_TRIM, &command, ret_deleted);
}

int kv_xdel(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_xid *ids,
            size_t n_ids,
            const struct kv_call_options *options,
            uint64_t *ret_deleted,
            struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__StreamDelete command = KV__STREAM_DELETE__INIT;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.n_ids = n_ids;
    command.ids = make_ids(ids, n_ids);
    if (!command.ids) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_count(&typed, KV__REQUEST__COMMAND_STREAM_DELETE, &command, ret_deleted);
    free(command.ids);
    return status;
}

int kv_xsetid(struct kv_client *client,
              struct kv_bytes key,
              struct kv_xid last_id,
              const struct kv_call_options *options,
              struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__StreamSet command = KV__STREAM_SET__INIT;
    Kv__StreamId id = kv_xid_to_proto(last_id);

    command.key = kv_bytes_to_proto(key);
    command.last_id = &id;
    return kv_typed_done(&typed, KV__REQUEST__COMMAND_STREAM_SET, &command);
}

/* ---------------------------------------------------------------- reading */

int kv_xlen(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_get_options *options,
            uint64_t *ret_length,
            struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__StreamLen command = KV__STREAM_LEN__INIT;

    command.key = kv_bytes_to_proto(key);
    command.at_revision = options ? options->at_revision : 0;
    return kv_typed_count(&typed, KV__REQUEST__COMMAND_STREAM_LEN, &command, ret_length);
}

int kv_xrange(struct kv_client *client,
              struct kv_bytes key,
              const struct kv_xrange_options *options,
              struct kv_xentries *ret_entries,
              struct kv_error *ret_error)
{
    const struct kv_xrange_options given = options ? *options : (struct kv_xrange_options){0};
    struct kv_typed typed = {client, &given.call, ret_error};
    Kv__StreamRange command = KV__STREAM_RANGE__INIT;
    Kv__StreamId min = kv_xid_to_proto(given.min);
    Kv__StreamId max = kv_xid_to_proto(given.max);

    command.key = kv_bytes_to_proto(key);
    command.min = &min;
    command.max = kv_xid_is_zero(given.max) ? NULL : &max;
    command.descending = given.descending;
    command.limit = given.limit;
    command.at_revision = given.at_revision;
    return call_for_entries(&typed, KV__REQUEST__COMMAND_STREAM_RANGE, &command, ret_entries);
}

/* The arrays of a read's request. */
struct places {
    ProtobufCBinaryData *keys;
    Kv__StreamPosition **positions;
    struct place {
        Kv__StreamPosition position;
        Kv__StreamId id;
    } * room;
};

/* False: no memory. The caller frees the places in any case. */
static bool make_places(const struct kv_xposition *positions, size_t n, struct places *ret_places)
{
    ret_places->keys = calloc(n + 1, sizeof *ret_places->keys);
    ret_places->positions = calloc(n + 1, sizeof(Kv__StreamPosition *));
    ret_places->room = calloc(n + 1, sizeof *ret_places->room);
    if (!ret_places->keys || !ret_places->positions || !ret_places->room) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        struct place *place = &ret_places->room[i];

        kv__stream_position__init(&place->position);
        place->id = kv_xid_to_proto(positions[i].after);
        if (positions[i].is_new) {
            place->position.from = KV__STREAM_FROM__FROM_NEW;
        } else {
            place->position.id = &place->id;
        }
        ret_places->keys[i] = kv_bytes_to_proto(positions[i].key);
        ret_places->positions[i] = &place->position;
    }
    return true;
}

/* consumer NULL: a read without a group. */
static int read_streams(struct kv_client *client,
                        const struct kv_xconsumer *consumer,
                        const struct kv_xposition *positions,
                        size_t n,
                        const struct kv_xread_options *options,
                        struct kv_xentries *ret_entries,
                        struct kv_error *ret_error)
{
    struct kv_xread_options given = options ? *options : (struct kv_xread_options){0};
    struct kv_typed typed = {client, &given.call, ret_error};
    Kv__StreamRead plain = KV__STREAM_READ__INIT;
    Kv__GroupRead shared = KV__GROUP_READ__INIT;
    struct places places;
    int status = make_places(positions, n, &places)
                     ? kv_typed_wait(given.block_ms, &given.call, ret_error)
                     : kv_typed_no_memory(&typed);

    plain.n_keys = plain.n_positions = shared.n_keys = shared.n_positions = n;
    plain.keys = shared.keys = places.keys;
    plain.positions = shared.positions = places.positions;
    plain.limit = shared.limit = given.limit;
    plain.block_ms = shared.block_ms = given.block_ms;
    if (status == 0 && consumer) {
        shared.group = kv_bytes_to_proto(consumer->group);
        shared.consumer = kv_bytes_to_proto(consumer->name);
        shared.no_ack = given.no_ack;
        status = call_for_entries(&typed, KV__REQUEST__COMMAND_GROUP_READ, &shared, ret_entries);
    } else if (status == 0) {
        status = call_for_entries(&typed, KV__REQUEST__COMMAND_STREAM_READ, &plain, ret_entries);
    }
    free(places.keys);
    free(places.positions);
    free(places.room);
    return status;
}

int kv_xread(struct kv_client *client,
             const struct kv_xposition *positions,
             size_t n_positions,
             const struct kv_xread_options *options,
             struct kv_xentries *ret_entries,
             struct kv_error *ret_error)
{
    return read_streams(client, NULL, positions, n_positions, options, ret_entries, ret_error);
}

int kv_xreadgroup(struct kv_client *client,
                  const struct kv_xconsumer *consumer,
                  const struct kv_xposition *positions,
                  size_t n_positions,
                  const struct kv_xread_options *options,
                  struct kv_xentries *ret_entries,
                  struct kv_error *ret_error)
{
    return read_streams(client, consumer, positions, n_positions, options, ret_entries, ret_error);
}

/* ---------------------------------------------------------------- groups */

static int set_group(struct kv_client *client,
                     Kv__GroupAction action,
                     struct kv_bytes key,
                     struct kv_bytes group,
                     const struct kv_xgroup_options *options,
                     struct kv_error *ret_error)
{
    const struct kv_xgroup_options given = options ? *options : (struct kv_xgroup_options){0};
    struct kv_typed typed = {client, &given.call, ret_error};
    Kv__GroupSet command = KV__GROUP_SET__INIT;
    Kv__StreamId id = kv_xid_to_proto(given.after);
    Kv__Reply *reply;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.group = kv_bytes_to_proto(group);
    command.action = action;
    command.at_end = given.at_end;
    command.last_id = given.at_end || kv_xid_is_zero(given.after) ? NULL : &id;
    command.create_stream = given.create_stream;
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_GROUP_SET, &command, &reply);
    if (status == 0 && action == KV__GROUP_ACTION__GROUP_DESTROY && !reply->group_set->done) {
        status = kv_error_set(ret_error, KV_NOT_FOUND, "the stream has no such group");
    }
    kv_reply_free(reply);
    return status;
}

int kv_xgroup_create(struct kv_client *client,
                     struct kv_bytes key,
                     struct kv_bytes group,
                     const struct kv_xgroup_options *options,
                     struct kv_error *ret_error)
{
    return set_group(client, KV__GROUP_ACTION__GROUP_CREATE, key, group, options, ret_error);
}

int kv_xgroup_setid(struct kv_client *client,
                    struct kv_bytes key,
                    struct kv_bytes group,
                    const struct kv_xgroup_options *options,
                    struct kv_error *ret_error)
{
    return set_group(client, KV__GROUP_ACTION__GROUP_MOVE, key, group, options, ret_error);
}

int kv_xgroup_destroy(struct kv_client *client,
                      struct kv_bytes key,
                      struct kv_bytes group,
                      const struct kv_call_options *options,
                      struct kv_error *ret_error)
{
    const struct kv_xgroup_options only_call = {.call = options ? *options
                                                                : (struct kv_call_options){0}};

    return set_group(client, KV__GROUP_ACTION__GROUP_DESTROY, key, group, &only_call, ret_error);
}

int kv_xgroup_delconsumer(struct kv_client *client,
                          struct kv_bytes key,
                          const struct kv_xconsumer *consumer,
                          const struct kv_call_options *options,
                          uint64_t *ret_dropped,
                          struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__GroupConsumer command = KV__GROUP_CONSUMER__INIT;

    command.key = kv_bytes_to_proto(key);
    command.group = kv_bytes_to_proto(consumer->group);
    command.consumer = kv_bytes_to_proto(consumer->name);
    command.remove = true;
    return kv_typed_count(&typed, KV__REQUEST__COMMAND_GROUP_CONSUMER, &command, ret_dropped);
}

int kv_xack(struct kv_client *client,
            struct kv_bytes key,
            struct kv_bytes group,
            const struct kv_xid *ids,
            size_t n_ids,
            const struct kv_call_options *options,
            uint64_t *ret_acknowledged,
            struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__GroupAck command = KV__GROUP_ACK__INIT;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.group = kv_bytes_to_proto(group);
    command.n_ids = n_ids;
    command.ids = make_ids(ids, n_ids);
    if (!command.ids) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_count(&typed, KV__REQUEST__COMMAND_GROUP_ACK, &command, ret_acknowledged);
    free(command.ids);
    return status;
}

static Kv__GroupClaim make_claim(struct kv_bytes key,
                                 const struct kv_xconsumer *consumer,
                                 const struct kv_xclaim_options *options)
{
    Kv__GroupClaim command = KV__GROUP_CLAIM__INIT;

    command.key = kv_bytes_to_proto(key);
    command.group = kv_bytes_to_proto(consumer->group);
    command.consumer = kv_bytes_to_proto(consumer->name);
    command.min_idle_ms = options ? options->min_idle_ms : 0;
    command.ids_only = options && options->ids_only;
    return command;
}

int kv_xclaim(struct kv_client *client,
              struct kv_bytes key,
              const struct kv_xconsumer *consumer,
              const struct kv_xid *ids,
              size_t n_ids,
              const struct kv_xclaim_options *options,
              struct kv_xentries *ret_entries,
              struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__GroupClaim command = make_claim(key, consumer, options);
    int status;

    command.n_ids = n_ids;
    command.ids = make_ids(ids, n_ids);
    if (!command.ids) {
        return kv_typed_no_memory(&typed);
    }
    status = call_for_entries(&typed, KV__REQUEST__COMMAND_GROUP_CLAIM, &command, ret_entries);
    free(command.ids);
    return status;
}

int kv_xautoclaim(struct kv_client *client,
                  struct kv_bytes key,
                  const struct kv_xconsumer *consumer,
                  const struct kv_xclaim_options *options,
                  struct kv_xentries *ret_entries,
                  struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__GroupClaim command = make_claim(key, consumer, options);
    Kv__StreamId start = kv_xid_to_proto(options ? options->start : (struct kv_xid){0, 0});

    command.scan = options && options->limit > 0 ? options->limit : AUTOCLAIM_LIMIT_DEFAULT;
    command.start = &start;
    return call_for_entries(&typed, KV__REQUEST__COMMAND_GROUP_CLAIM, &command, ret_entries);
}

/* ---------------------------------------------------------------- pending entries */

static struct kv_xdeliveries take_deliveries(struct kv_typed_memory *memory)
{
    const Kv__GroupPendingResult *from = memory->reply->group_pending;
    struct kv_xdelivery *list = kv_typed_alloc(memory, from->n_pending, sizeof *list);

    for (size_t i = 0; list && i < from->n_pending; i++) {
        list[i] = (struct kv_xdelivery){
            .id = kv_xid_of_proto(from->pending[i]->id),
            .consumer = kv_bytes_of_proto(from->pending[i]->consumer),
            .idle_ms = kv_xstream_idle_ms(from->now_ms, from->pending[i]->delivered_ms),
            .deliveries = from->pending[i]->deliveries,
        };
    }
    return (struct kv_xdeliveries){.n_deliveries = from->n_pending,
                                   .deliveries = list,
                                   .next = kv_xid_of_proto(from->next),
                                   .revision = memory->reply->revision,
                                   .memory = memory};
}

int kv_xpending(struct kv_client *client,
                struct kv_bytes key,
                struct kv_bytes group,
                const struct kv_xpending_options *options,
                struct kv_xdeliveries *ret_deliveries,
                struct kv_error *ret_error)
{
    const struct kv_xpending_options given = options ? *options : (struct kv_xpending_options){0};
    struct kv_typed typed = {client, &given.call, ret_error};
    Kv__StreamId min = kv_xid_to_proto(given.min);
    Kv__GroupPending command;
    struct kv_typed_memory *memory;
    struct kv_xdeliveries result;
    int status;

    kv__group_pending__init(&command);
    command.key = kv_bytes_to_proto(key);
    command.group = kv_bytes_to_proto(group);
    command.min = &min;
    command.limit = given.limit;
    command.min_idle_ms = given.min_idle_ms;
    if (given.consumer) {
        command.of_consumer_case = KV__GROUP_PENDING__OF_CONSUMER_CONSUMER;
        command.consumer = kv_bytes_to_proto(*given.consumer);
    }
    status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_GROUP_PENDING, &command, &memory);
    if (status != 0) {
        return status;
    }
    result = take_deliveries(memory);
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_deliveries = result;
    }
    return status;
}

void kv_xdeliveries_free(struct kv_xdeliveries *deliveries)
{
    if (deliveries) {
        kv_typed_memory_free(deliveries->memory);
        *deliveries = (struct kv_xdeliveries){0};
    }
}

/* ---------------------------------------------------------------- state */

static struct kv_xgroup_info take_group(struct kv_typed_memory *memory, const Kv__StreamGroup *from)
{
    const int64_t now_ms = memory->reply->stream_info->now_ms;
    struct kv_xconsumer_info *consumers =
        from->n_consumers > 0 ? kv_typed_alloc(memory, from->n_consumers, sizeof *consumers) : NULL;

    for (size_t i = 0; consumers && i < from->n_consumers; i++) {
        consumers[i] = (struct kv_xconsumer_info){
            .name = kv_bytes_of_proto(from->consumers[i]->name),
            .n_pending = from->consumers[i]->pending_count,
            .idle_ms = kv_xstream_idle_ms(now_ms, from->consumers[i]->seen_ms),
        };
    }
    return (struct kv_xgroup_info){
        .name = kv_bytes_of_proto(from->name),
        .last_id = kv_xid_of_proto(from->last_id),
        .lag = from->lag,
        .n_pending = from->pending_count,
        .n_consumers = consumers ? from->n_consumers : from->consumer_count,
        .consumers = consumers,
    };
}

static int
describe(const struct kv_typed *typed, Kv__StreamInfo *command, struct kv_xstream_info *ret_info)
{
    const Kv__StreamInfoResult *from;
    struct kv_typed_memory *memory;
    struct kv_xstream_info info;
    int status = kv_typed_begin(typed, KV__REQUEST__COMMAND_STREAM_INFO, command, &memory);

    if (status != 0) {
        return status;
    }
    from = memory->reply->stream_info;
    info = (struct kv_xstream_info){
        .length = from->length,
        .entries_added = from->entries_added,
        .first_id = kv_xid_of_proto(from->first_id),
        .last_id = kv_xid_of_proto(from->last_id),
        .n_groups = from->n_groups,
        .groups = kv_typed_alloc(memory, from->n_groups, sizeof *info.groups),
        .revision = memory->reply->revision,
        .memory = memory,
    };
    for (size_t i = 0; info.groups && i < from->n_groups; i++) {
        info.groups[i] = take_group(memory, from->groups[i]);
    }
    status = kv_typed_finish(typed, memory);
    if (status == 0) {
        *ret_info = info;
    }
    return status;
}

int kv_xinfo(struct kv_client *client,
             struct kv_bytes key,
             const struct kv_call_options *options,
             struct kv_xstream_info *ret_info,
             struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__StreamInfo command = KV__STREAM_INFO__INIT;

    command.key = kv_bytes_to_proto(key);
    command.detail = KV__STREAM_DETAIL__INFO_GROUPS;
    return describe(&typed, &command, ret_info);
}

int kv_xinfo_consumers(struct kv_client *client,
                       struct kv_bytes key,
                       struct kv_bytes group,
                       const struct kv_call_options *options,
                       struct kv_xstream_info *ret_info,
                       struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__StreamInfo command = KV__STREAM_INFO__INIT;

    command.key = kv_bytes_to_proto(key);
    command.detail = KV__STREAM_DETAIL__INFO_CONSUMERS;
    command.group = kv_bytes_to_proto(group);
    return describe(&typed, &command, ret_info);
}

void kv_xstream_info_free(struct kv_xstream_info *info)
{
    if (info) {
        kv_typed_memory_free(info->memory);
        *info = (struct kv_xstream_info){0};
    }
}
