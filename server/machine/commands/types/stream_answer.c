/* What the commands for streams and groups share: checks, opening, and the parts of replies. */
#include "server/machine/commands/types/stream.h"

#include <inttypes.h>

/* On the wire, at most: an id with its tags and sizes, and the numbers beside a name. */
enum { ENTRY_OVERHEAD_BYTES = 32, NAME_OVERHEAD_BYTES = 80 };

/* ---------------------------------------------------------------- checks */

int kv_check_stream_name(ProtobufCBinaryData name, const char *what, struct kv_error *ret_error)
{
    if (name.len <= KV_STREAM_NAME_BYTES_MAX) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_TOO_LARGE,
                        "the name of the %s has %zu bytes, the limit is %u",
                        what,
                        name.len,
                        KV_STREAM_NAME_BYTES_MAX);
}

int kv_check_group(ProtobufCBinaryData key,
                   ProtobufCBinaryData group,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error)
{
    int status = kv_check_key(key, settings, ret_error);

    return status ? status : kv_check_stream_name(group, "group", ret_error);
}

int kv_check_pairs(const ProtobufCBinaryData *pairs,
                   size_t n,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error)
{
    if (n == 0 || n % 2 != 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "an entry has one or more pairs of name and value, not %zu strings",
                            n);
    }
    return kv_check_value(
        (ProtobufCBinaryData){(size_t)kv_streams_entry_bytes(pairs, n), NULL}, settings, ret_error);
}

int kv_check_stream_count(uint64_t count, const char *what, struct kv_error *ret_error)
{
    return count <= INT64_MAX
               ? 0
               : kv_error_set(
                     ret_error, KV_INVALID, "%s is %" PRIu64 ", not below 2^63", what, count);
}

bool kv_is_idle(const struct kv_machine *machine,
                const struct kv_groups_pending *pending,
                uint64_t min_idle_ms)
{
    const int64_t now_ms = kv_streams_now_ms(machine);

    return min_idle_ms == 0 || (now_ms > pending->delivered_ms &&
                                (uint64_t)now_ms - (uint64_t)pending->delivered_ms >= min_idle_ms);
}

/* ---------------------------------------------------------------- opening and committing */

int kv_open_stream(struct kv_machine *machine,
                   ProtobufCBinaryData key,
                   int64_t revision,
                   struct kv_answer *answer,
                   struct kv_machine_stream *ret_stream)
{
    return kv_streams_open(
        &machine->store, kv_slice_of_proto(key), revision, &answer->refusal, ret_stream);
}

static void hint_at(struct kv_answer *answer,
                    Kv__Missing missing,
                    const struct kv_machine_stream *stream,
                    const ProtobufCBinaryData *group)
{
    answer->refusal.hint.missing = missing;
    answer->refusal.hint.key = kv_proto_of_slice(stream->collection.key);
    answer->refusal.hint.group = group ? *group : (ProtobufCBinaryData){0, NULL};
}

int kv_require_stream(const struct kv_machine_stream *stream,
                      const ProtobufCBinaryData *group,
                      struct kv_answer *answer)
{
    char key[KV_QUOTED_NAME_BYTES];

    if (kv_streams_exists(stream)) {
        return 0;
    }
    hint_at(answer, KV__MISSING__MISSING_KEY, stream, group);
    kv_quote_name(stream->collection.key, key, sizeof key);
    return kv_error_set(&answer->refusal.error, KV_NOT_FOUND, "the stream %s does not exist", key);
}

int kv_open_group(struct kv_machine *machine,
                  ProtobufCBinaryData key,
                  ProtobufCBinaryData group,
                  struct kv_answer *answer,
                  struct kv_opened_group *ret_opened)
{
    struct kv_machine_stream *stream = &ret_opened->stream;
    char key_text[KV_QUOTED_NAME_BYTES], group_text[KV_QUOTED_NAME_BYTES];
    int status = kv_open_stream(machine, key, 0, answer, stream);

    if (status == 0) {
        status = kv_require_stream(stream, &group, answer);
    }
    if (status != 0 || kv_groups_find(stream, kv_slice_of_proto(group), &ret_opened->group)) {
        return status;
    }
    hint_at(answer, KV__MISSING__MISSING_GROUP, stream, &group);
    kv_quote_name(kv_slice_of_proto(key), key_text, sizeof key_text);
    kv_quote_name(kv_slice_of_proto(group), group_text, sizeof group_text);
    (void)kv_error_set(&answer->refusal.error,
                       KV_NOT_FOUND,
                       "the stream %s has no group %s",
                       key_text,
                       group_text);
    return KV_NOT_FOUND;
}

/* Half of the work that is left stays for later operations of a transaction. */
void kv_free_garbage(struct kv_machine *machine, struct kv_machine_stream *stream, uint64_t n)
{
    struct kv_store *store = &machine->store;
    const uint64_t spare = store->work < store->work_max ? (store->work_max - store->work) / 2 : 0;

    store->work += kv_streams_sweep(stream, n < spare ? n : spare);
}

int kv_check_garbage(struct kv_machine_stream *stream,
                     struct kv_streams_id id,
                     struct kv_answer *answer)
{
    if (!kv_streams_has_garbage_from(stream, id)) {
        return 0;
    }
    return kv_error_set(&answer->refusal.error,
                        KV_BUSY,
                        "trimmed entries from the id %" PRIu64 "-%" PRIu64
                        " on are not freed yet: try again later",
                        id.ms,
                        id.sequence);
}

int kv_commit_stream(struct kv_machine *machine,
                     struct kv_machine_stream *stream,
                     struct kv_answer *answer)
{
    kv_streams_commit(stream, machine->cluster_time_ms);
    return kv_machine_check_written(machine, 0, answer);
}

/* ---------------------------------------------------------------- room */

struct kv_streams_cost kv_cost_of_entry(const struct kv_record *entry)
{
    const size_t n = entry ? kv_streams_entry_strings(kv_record_value(entry)) : 0;

    /* Tag and size of a string take at most one byte more than its size does in the record. */
    return (struct kv_streams_cost){ENTRY_OVERHEAD_BYTES + (entry ? entry->value_size + n : 0),
                                    kv_entry_work(n)};
}

struct kv_streams_cost kv_cost_of_name(struct kv_slice name)
{
    return (struct kv_streams_cost){NAME_OVERHEAD_BYTES + name.size, 1};
}

struct kv_streams_room kv_streams_room(struct kv_machine *machine, struct kv_answer *answer)
{
    return (struct kv_streams_room){
        .machine = machine, .answer = answer, .bytes = kv_reply_room(machine)};
}

static bool use(struct kv_streams_room *room, struct kv_streams_cost cost)
{
    room->is_used = true;
    room->bytes -= cost.bytes < room->bytes ? cost.bytes : room->bytes;
    room->status = kv_machine_work(room->machine, cost.work, room->answer);
    return room->status == 0;
}

bool kv_room_take(struct kv_streams_room *room, struct kv_streams_cost cost)
{
    const struct kv_machine *machine = room->machine;
    /* The rest is for old versions that are passed over, and for later operations. */
    const uint64_t most = kv_page_elements(machine) - kv_page_elements(machine) / 8;

    if (room->is_used && (cost.bytes > room->bytes || machine->store.work + cost.work > most)) {
        room->is_full = true;
    }
    return !room->is_full && room->status == 0 && use(room, cost);
}

bool kv_room_demand(struct kv_streams_room *room, struct kv_streams_cost cost)
{
    if (room->status == 0 && room->is_used && cost.bytes > room->bytes) {
        room->status = kv_reply_too_large(room->machine, room->answer, "ask for fewer entries");
    }
    return room->status == 0 && use(room, cost);
}

/* ---------------------------------------------------------------- parts of replies */

void *kv_reply_extend(struct kv_machine *machine, void *array, size_t n)
{
    /* kv_reply_grow() begins with 16 and doubles, so the capacity follows from n. */
    size_t capacity = n == 0 || (n >= 16 && (n & (n - 1)) == 0) ? n : n + 1;

    return kv_reply_grow(machine, array, n, &capacity, sizeof(void *));
}

Kv__StreamId *kv_reply_id(struct kv_machine *machine, struct kv_streams_id id)
{
    Kv__StreamId *message = kv_reply_alloc(machine, sizeof *message);

    kv__stream_id__init(message);
    message->ms = id.ms;
    message->sequence = id.sequence;
    return message;
}

/* An empty value is that of no entry. */
static Kv__StreamEntry *
reply_value(struct kv_machine *machine, struct kv_streams_id id, struct kv_slice value)
{
    /* One block has less padding than two. */
    struct {
        Kv__StreamEntry entry;
        Kv__StreamId id;
    } *both = kv_reply_alloc(machine, sizeof *both);
    Kv__StreamEntry *message = &both->entry;

    kv__stream_entry__init(message);
    kv__stream_id__init(&both->id);
    both->id.ms = id.ms;
    both->id.sequence = id.sequence;
    message->id = &both->id;
    if (value.size > 0) {
        message->n_pairs = kv_streams_entry_strings(value);
        message->pairs = kv_reply_alloc(machine, message->n_pairs * sizeof *message->pairs);
        /* kv_entry_work() has counted the other half of them. */
        machine->store.held.scratch_bytes += message->n_pairs * sizeof(uint64_t);
        kv_streams_entry_unpack(value, message->pairs);
    }
    return message;
}

Kv__StreamEntry *
kv_reply_entry(struct kv_machine *machine, struct kv_streams_id id, const struct kv_record *entry)
{
    return reply_value(machine, id, entry ? kv_record_value(entry) : kv_slice_of(NULL, 0));
}

Kv__StreamEntry *kv_reply_take_entry(struct kv_machine *machine,
                                     struct kv_streams_id id,
                                     const struct kv_record *entry)
{
    struct kv_copies *copies = &machine->store.copies;
    size_t mark;

    if (!entry) {
        return kv_reply_entry(machine, id, NULL);
    }
    mark = kv_copies_mark_before(copies, entry);
    return reply_value(machine, id, kv_copies_keep_part(copies, mark, kv_record_value(entry)));
}

Kv__StreamPending *kv_reply_pending(struct kv_machine *machine,
                                    const struct kv_groups_pending *pending)
{
    Kv__StreamPending *message = kv_reply_alloc(machine, sizeof *message);

    kv__stream_pending__init(message);
    message->id = kv_reply_id(machine, pending->id);
    message->consumer = kv_proto_of_slice(pending->consumer);
    message->delivered_ms = pending->delivered_ms;
    message->deliveries = pending->deliveries;
    return message;
}

Kv__StreamConsumer *kv_reply_consumer(struct kv_machine *machine,
                                      const struct kv_groups_consumer *consumer)
{
    Kv__StreamConsumer *message = kv_reply_alloc(machine, sizeof *message);

    kv__stream_consumer__init(message);
    message->name = kv_proto_of_slice(consumer->name);
    message->seen_ms = consumer->seen_ms;
    message->active_ms = consumer->active_ms;
    return message;
}

Kv__StreamGroup *kv_reply_group(struct kv_machine *machine, const struct kv_machine_group *group)
{
    Kv__StreamGroup *message = kv_reply_alloc(machine, sizeof *message);

    kv__stream_group__init(message);
    message->name = kv_proto_of_slice(group->name);
    message->last_id = kv_reply_id(machine, group->last_id);
    message->entries_read = group->entries_read;
    return message;
}

void kv_collect_entries(struct kv_streams_room *room,
                        struct kv_streams_walk *walk,
                        uint64_t limit,
                        struct kv_streams_cost extra,
                        Kv__StreamEntries *result)
{
    struct kv_machine *machine = room->machine;
    const struct kv_record *entry;

    while (room->status == 0 && (limit == 0 || result->n_entries < limit) &&
           kv_streams_step(walk, &entry)) {
        const struct kv_streams_cost cost = kv_cost_of_entry(entry);

        /* A reply that says `more` has an entry to go on from. */
        if (!entry && result->n_entries == 0) {
            room->status = kv_machine_work(machine, 1, room->answer);
        } else if (!kv_room_take(room,
                                 (struct kv_streams_cost){entry ? cost.bytes + extra.bytes : 0,
                                                          cost.work + extra.work})) {
            result->more = true;
            return;
        } else if (entry) {
            KV_REPLY_APPEND(machine,
                            result,
                            entries,
                            kv_reply_take_entry(machine, kv_streams_id_of_element(entry), entry));
        }
    }
}
