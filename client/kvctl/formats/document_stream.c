/* The records of a stream key: as elements of a document, and as messages of kv.proto. */
#include "client/kvctl/formats/document_stream.h"

#include "client/kvctl/cli/request.h"
#include "client/lib/commands/xstream.h"
#include "common/bytes.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- members */

#define MEMBER(name, type, field, min)                                       \
    {                                                                        \
        name, KVCTL_MEMBER_##type, offsetof(struct kvctl_record, field), min \
    }

const struct kvctl_record_member *kvctl_record_members(enum kvctl_record_kind kind)
{
    static const struct kvctl_record_member members[][6] = {
        [KVCTL_RECORD_COUNTERS] = {MEMBER("last_id", ID, ids[0], 0),
                                   MEMBER("max_deleted_id", ID, ids[1], 0),
                                   MEMBER("entries_added", NUMBER, numbers[0], 0)},
        [KVCTL_RECORD_ENTRY] = {MEMBER("id", ID, ids[0], 0), MEMBER("pairs", PAIRS, pairs, 0)},
        [KVCTL_RECORD_GROUP] = {MEMBER("group", BYTES, group, 0),
                                MEMBER("last_id", ID, ids[0], 0),
                                MEMBER("entries_read", NUMBER, numbers[0], -1)},
        [KVCTL_RECORD_CONSUMER] = {MEMBER("group", BYTES, group, 0),
                                   MEMBER("consumer", BYTES, consumer, 0),
                                   MEMBER("seen_ms", NUMBER, numbers[0], -1),
                                   MEMBER("active_ms", NUMBER, numbers[1], -1)},
        [KVCTL_RECORD_PENDING] = {MEMBER("group", BYTES, group, 0),
                                  MEMBER("id", ID, ids[0], 0),
                                  MEMBER("consumer", BYTES, consumer, 0),
                                  MEMBER("delivered_ms", NUMBER, numbers[0], -1),
                                  MEMBER("deliveries", NUMBER, numbers[1], 0)},
    };

    return members[kind];
}

/* ---------------------------------------------------------------- records as elements */

enum { SIZE_BYTES = 4, ID_BYTES = 16 };

/* The value of an element begins with this. Group, consumer and pairs follow. */
struct head {
    uint64_t kind;
    struct kv_xid ids[2];
    int64_t numbers[2];
};

static uint8_t *put(uint8_t *p, const void *data, size_t size)
{
    if (size > 0) {
        memcpy(p, data, size);
    }
    return p + size;
}

static uint8_t *put_sized(uint8_t *p, const void *data, size_t size)
{
    kv_put_u32(p, (uint32_t)size);
    return put(p + SIZE_BYTES, data, size);
}

/* Most significant byte first, so that bytes sort as numbers do. */
static uint8_t *put_sortable(uint8_t *p, uint64_t number)
{
    for (int shift = 56; shift >= 0; shift -= 8) {
        *p++ = (uint8_t)(number >> shift);
    }
    return p;
}

int kvctl_record_pack_pairs(struct kv_arena *arena,
                            const ProtobufCBinaryData *pairs,
                            size_t n,
                            struct kv_bytes *ret_packed)
{
    size_t size = 0;
    uint8_t *p;

    for (size_t i = 0; i < n; i++) {
        size += SIZE_BYTES + pairs[i].len;
    }
    p = kv_arena_alloc(arena, size + 1);
    if (!p) {
        return KV_NO_MEMORY;
    }
    *ret_packed = kv_bytes_of(p, size);
    for (size_t i = 0; i < n; i++) {
        p = put_sized(p, pairs[i].data, pairs[i].len);
    }
    return 0;
}

bool kvctl_record_next_pair(struct kv_bytes *rest, struct kv_bytes *ret_bytes)
{
    const uint8_t *p = rest->data;

    if (rest->size == 0) {
        return false;
    }
    *ret_bytes = kv_bytes_of(p + SIZE_BYTES, kv_get_u32(p));
    *rest =
        kv_bytes_of(p + SIZE_BYTES + ret_bytes->size, rest->size - SIZE_BYTES - ret_bytes->size);
    return true;
}

/* The counters, the entries by id, then each group before its consumers and pending entries. */
static uint8_t *put_name(uint8_t *p, const struct kvctl_record *record)
{
    const enum kvctl_record_kind kind = record->kind;

    if (kind >= KVCTL_RECORD_GROUP) {
        *p++ = KVCTL_RECORD_GROUP;
        p = put_sized(p, record->group.data, record->group.size);
    }
    *p++ = (uint8_t)kind;
    if (kind == KVCTL_RECORD_CONSUMER) {
        p = put(p, record->consumer.data, record->consumer.size);
    } else if (kind == KVCTL_RECORD_ENTRY || kind == KVCTL_RECORD_PENDING) {
        p = put_sortable(put_sortable(p, record->ids[0].ms), record->ids[0].sequence);
    }
    return p;
}

int kvctl_stream_add(struct kvctl_document *document,
                     struct kvctl_entry *entry,
                     const struct kvctl_record *record)
{
    const struct head head = {
        record->kind, {record->ids[0], record->ids[1]}, {record->numbers[0], record->numbers[1]}};
    const size_t names_size = 2 * SIZE_BYTES + record->group.size + record->consumer.size;
    const size_t value_size = sizeof head + names_size + record->pairs.size;
    uint8_t *value = kv_arena_alloc(document->arena, value_size + names_size + ID_BYTES);
    struct kvctl_element *element = value ? kvctl_entry_add(document, entry) : NULL;
    uint8_t *p = value;

    if (!element) {
        return KV_NO_MEMORY;
    }
    p = put(p, &head, sizeof head);
    p = put_sized(p, record->group.data, record->group.size);
    p = put_sized(p, record->consumer.data, record->consumer.size);
    p = put(p, record->pairs.data, record->pairs.size);
    element->value = kv_bytes_of(value, value_size);
    element->name = kv_bytes_of(p, (size_t)(put_name(p, record) - p));
    return 0;
}

struct kvctl_record kvctl_record_of(const struct kvctl_element *element)
{
    struct head head;
    struct kvctl_record record;

    memcpy(&head, element->value.data, sizeof head);
    record = (struct kvctl_record){
        .kind = (enum kvctl_record_kind)head.kind,
        .ids = {head.ids[0], head.ids[1]},
        .numbers = {head.numbers[0], head.numbers[1]},
        .pairs = kv_bytes_of((const uint8_t *)element->value.data + sizeof head,
                             element->value.size - sizeof head),
    };
    (void)kvctl_record_next_pair(&record.pairs, &record.group);
    (void)kvctl_record_next_pair(&record.pairs, &record.consumer);
    return record;
}

size_t kvctl_stream_length(const struct kvctl_entry *entry)
{
    size_t n = 0;

    for (size_t i = 0; i < entry->n_elements; i++) {
        n += kvctl_record_of(&entry->elements[i]).kind == KVCTL_RECORD_ENTRY;
    }
    return n;
}

/* ---------------------------------------------------------------- a whole stream */

static int compare_elements(const void *a, const void *b)
{
    return kvctl_bytes_compare(((const struct kvctl_element *)a)->name,
                               ((const struct kvctl_element *)b)->name);
}

static int add_counters(struct kvctl_document *document, struct kvctl_entry *entry)
{
    struct kvctl_record counters = {.kind = KVCTL_RECORD_COUNTERS};

    for (size_t i = 0; i < entry->n_elements; i++) {
        const struct kvctl_record record = kvctl_record_of(&entry->elements[i]);

        if (record.kind == KVCTL_RECORD_COUNTERS) {
            return 0;
        }
        if (record.kind == KVCTL_RECORD_ENTRY) {
            counters.numbers[0]++;
            counters.ids[0] = kv_xid_compare(record.ids[0], counters.ids[0]) > 0 ? record.ids[0]
                                                                                 : counters.ids[0];
        }
    }
    return kvctl_stream_add(document, entry, &counters);
}

static int wrong(struct kvctl_document *document, const struct kvctl_entry *entry, const char *what)
{
    return kvctl_wrong(document,
                       entry->line,
                       "the stream \"%.*s\" %s",
                       entry->key.size > 100 ? 100 : (int)entry->key.size,
                       (const char *)entry->key.data,
                       what);
}

int kvctl_stream_finish(struct kvctl_document *document, struct kvctl_entry *entry)
{
    struct kvctl_record last = {.kind = KVCTL_RECORD_COUNTERS};
    size_t n = 1;

    if (add_counters(document, entry) != 0) {
        return KV_NO_MEMORY;
    }
    qsort(entry->elements, entry->n_elements, sizeof entry->elements[0], compare_elements);
    for (size_t i = 1; i < entry->n_elements; i++) {
        const struct kvctl_element element = entry->elements[i];
        const struct kvctl_record record = kvctl_record_of(&element);

        if (compare_elements(&entry->elements[n - 1], &element) != 0) {
            entry->elements[n++] = element;
        } else if (!kvctl_bytes_equal(entry->elements[n - 1].value, element.value)) {
            entry->n_elements = n;
            return wrong(document, entry, "has two different records with one id or name");
        }
        if (record.kind > KVCTL_RECORD_GROUP &&
            (last.kind < KVCTL_RECORD_GROUP || !kvctl_bytes_equal(last.group, record.group))) {
            entry->n_elements = n;
            return wrong(document, entry, "names a group that has no record of its own");
        }
        last = record;
    }
    entry->n_elements = n;
    return 0;
}

/* ---------------------------------------------------------------- from StreamDump */

static struct kv_bytes bytes_of(ProtobufCBinaryData data)
{
    return kv_bytes_of(data.data, data.len);
}

static int
add_group(struct kvctl_document *document, struct kvctl_entry *entry, const Kv__StreamGroup *group)
{
    const struct kv_bytes name = bytes_of(group->name);
    int status = kvctl_stream_add(document,
                                  entry,
                                  &(struct kvctl_record){.kind = KVCTL_RECORD_GROUP,
                                                         .group = name,
                                                         .ids = {kv_xid_of_proto(group->last_id)},
                                                         .numbers = {group->entries_read}});

    for (size_t i = 0; i < group->n_consumers && status == 0; i++) {
        const Kv__StreamConsumer *from = group->consumers[i];
        const struct kvctl_record record = {.kind = KVCTL_RECORD_CONSUMER,
                                            .group = name,
                                            .consumer = bytes_of(from->name),
                                            .numbers = {from->seen_ms, from->active_ms}};

        status = kvctl_stream_add(document, entry, &record);
    }
    for (size_t i = 0; i < group->n_pending && status == 0; i++) {
        const Kv__StreamPending *from = group->pending[i];
        const struct kvctl_record record = {
            .kind = KVCTL_RECORD_PENDING,
            .group = name,
            .consumer = bytes_of(from->consumer),
            .ids = {kv_xid_of_proto(from->id)},
            .numbers = {from->delivered_ms,
                        from->deliveries < INT64_MAX ? (int64_t)from->deliveries : INT64_MAX}};

        status = kvctl_stream_add(document, entry, &record);
    }
    return status;
}

int kvctl_stream_add_piece(struct kvctl_document *document,
                           struct kvctl_entry *entry,
                           const Kv__StreamContent *piece)
{
    const struct kvctl_record counters = {
        .kind = KVCTL_RECORD_COUNTERS,
        .ids = {kv_xid_of_proto(piece->last_id), kv_xid_of_proto(piece->max_deleted_id)},
        .numbers = {(int64_t)piece->entries_added}};
    struct kv_arena scratch;
    int status = entry->n_elements == 0 ? kvctl_stream_add(document, entry, &counters) : 0;

    kv_arena_init(&scratch, KVCTL_DOCUMENT_BYTES_MAX);
    for (size_t i = 0; i < piece->n_entries && status == 0; i++) {
        const Kv__StreamEntry *from = piece->entries[i];
        struct kvctl_record record = {.kind = KVCTL_RECORD_ENTRY,
                                      .ids = {kv_xid_of_proto(from->id)}};

        status = kvctl_record_pack_pairs(&scratch, from->pairs, from->n_pairs, &record.pairs);
        status = status ? status : kvctl_stream_add(document, entry, &record);
    }
    kv_arena_deinit(&scratch);
    for (size_t i = 0; i < piece->n_groups && status == 0; i++) {
        status = add_group(document, entry, piece->groups[i]);
    }
    return status;
}

/* ---------------------------------------------------------------- to StreamLoad */

static ProtobufCBinaryData data_of(struct kv_bytes bytes)
{
    return (ProtobufCBinaryData){bytes.size, (uint8_t *)bytes.data};
}

static Kv__StreamId *make_id(struct kvctl_call *call, struct kv_xid id)
{
    Kv__StreamId *message = kvctl_alloc(call, sizeof *message);

    *message = kv_xid_to_proto(id);
    return message;
}

static Kv__StreamEntry *make_entry(struct kvctl_call *call, const struct kvctl_record *record)
{
    Kv__StreamEntry *entry = kvctl_new(call, &kv__stream_entry__descriptor);
    struct kv_bytes rest = record->pairs;
    struct kv_bytes one;
    size_t n = 0;

    while (kvctl_record_next_pair(&rest, &one)) {
        n++;
    }
    entry->id = make_id(call, record->ids[0]);
    entry->pairs = kvctl_alloc(call, n * sizeof *entry->pairs);
    for (rest = record->pairs; kvctl_record_next_pair(&rest, &one);) {
        entry->pairs[entry->n_pairs++] = data_of(one);
    }
    return entry;
}

/* Returns the group of the element `at`, with room for its records from there to `end`. Its own
 * record is at or before that element. */
static Kv__StreamGroup *
make_group(struct kvctl_call *call, const struct kvctl_element *at, const struct kvctl_element *end)
{
    Kv__StreamGroup *group = kvctl_new(call, &kv__stream_group__descriptor);
    struct kvctl_record record;
    size_t n = 1;

    while (at + n < end && kvctl_record_of(at + n).kind != KVCTL_RECORD_GROUP) {
        n++;
    }
    while ((record = kvctl_record_of(at)).kind != KVCTL_RECORD_GROUP) {
        at--;
    }
    group->name = data_of(record.group);
    group->last_id = make_id(call, record.ids[0]);
    group->entries_read = record.numbers[0];
    group->consumers = kvctl_alloc(call, n * sizeof(Kv__StreamConsumer *));
    group->pending = kvctl_alloc(call, n * sizeof(Kv__StreamPending *));
    return group;
}

static void
add_to_group(struct kvctl_call *call, Kv__StreamGroup *group, const struct kvctl_record *record)
{
    if (record->kind == KVCTL_RECORD_CONSUMER) {
        Kv__StreamConsumer *consumer = kvctl_new(call, &kv__stream_consumer__descriptor);

        consumer->name = data_of(record->consumer);
        consumer->seen_ms = record->numbers[0];
        consumer->active_ms = record->numbers[1];
        group->consumers[group->n_consumers++] = consumer;
    } else if (record->kind == KVCTL_RECORD_PENDING) {
        Kv__StreamPending *pending = kvctl_new(call, &kv__stream_pending__descriptor);

        pending->id = make_id(call, record->ids[0]);
        pending->consumer = data_of(record->consumer);
        pending->delivered_ms = record->numbers[0];
        pending->deliveries = (uint64_t)record->numbers[1];
        group->pending[group->n_pending++] = pending;
    }
}

Kv__StreamContent *kvctl_stream_content(struct kvctl_call *call,
                                        const struct kvctl_entry *whole,
                                        const struct kvctl_entry *part)
{
    const struct kvctl_record counters = kvctl_record_of(&whole->elements[0]);
    const struct kvctl_element *end = part->elements + part->n_elements;
    Kv__StreamContent *content = kvctl_new(call, &kv__stream_content__descriptor);

    content->last_id = make_id(call, counters.ids[0]);
    content->max_deleted_id = make_id(call, counters.ids[1]);
    content->entries_added = (uint64_t)counters.numbers[0];
    content->entries = kvctl_alloc(call, part->n_elements * sizeof(Kv__StreamEntry *));
    content->groups = kvctl_alloc(call, part->n_elements * sizeof(Kv__StreamGroup *));
    for (const struct kvctl_element *at = part->elements; at < end; at++) {
        const struct kvctl_record record = kvctl_record_of(at);

        if (record.kind == KVCTL_RECORD_ENTRY) {
            content->entries[content->n_entries++] = make_entry(call, &record);
        } else if (record.kind != KVCTL_RECORD_COUNTERS) {
            if (record.kind == KVCTL_RECORD_GROUP || content->n_groups == 0) {
                content->groups[content->n_groups++] = make_group(call, at, end);
            }
            add_to_group(call, content->groups[content->n_groups - 1], &record);
        }
    }
    return content;
}
