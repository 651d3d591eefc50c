#include "tests/sim/check/dynamodb/records.h"

#include "common/reached.h"
#include "proto/bytes.h"
#include "server/api/dynamodb/streams/stream.h"
#include "tests/support/c/allocate.h"

struct recorded_stream {
    struct kv_dynamo_stream head;
    bool has_head, has_records;
    struct kv_dynamo_id *ids; /* of all records that were ever added */
    size_t n_ids, ids_capacity, n_trimmed;
};

static struct recorded_stream *stream_of(struct table_records *records, struct kv_slice key)
{
    const struct kv_slice label =
        kv_slice_of(key.data + key.size - 1 - KV_DYNAMO_LABEL_BYTES, KV_DYNAMO_LABEL_BYTES);

    for (size_t i = 0; i < records->n_streams; i++) {
        if (kv_slice_equal(records->streams[i].head.label, label)) {
            return &records->streams[i];
        }
    }
    records->streams = kv_test_grow(
        records->streams, &records->streams_capacity, records->n_streams, sizeof *records->streams);
    records->streams[records->n_streams] = (struct recorded_stream){.head.label = label};
    return &records->streams[records->n_streams++];
}

static bool is_open(const struct recorded_stream *stream, const struct kv_dynamo_table *definition)
{
    return definition && definition->stream.is_open &&
           kv_slice_equal(definition->stream.label, stream->head.label);
}

static struct table_item
image(struct kv_dynamo_work *work, struct kv_dynamo_list record, const char *name)
{
    return table_item_read(work, kv_dynamo_object(work, kv_dynamo_find(record, name)));
}

static const char *replay(struct table_records *records,
                          struct kv_dynamo_work *work,
                          const struct kv_dynamo_table *definition,
                          const struct true_entry *entry)
{
    const struct kv_arena mark = work->arena;
    const struct kv_dynamo_list record = kv_dynamo_json_parse(work, entry->value);
    const struct table_item before = image(work, record, "OldImage"),
                            after = image(work, record, "NewImage");
    struct table_item *item = &records->items[image(work, record, "Keys").id];
    const char *event = before.stamp == 0 ? "INSERT" : after.stamp == 0 ? "REMOVE" : "MODIFY";

    KV_ASSERT(kv_dynamo_ok(work));
    kv_arena_rewind(&work->arena, &mark);
    if (memcmp(item, &before, sizeof before) != 0) {
        return "an OldImage is not the previous NewImage";
    }
    *item = after;
    if (!kv_slice_equal(entry->name, kv_slice_str("EXPIRE"))) {
        return kv_slice_equal(entry->name, kv_slice_str(event)) && before.stamp != after.stamp
                   ? NULL
                   : "an event does not fit its images";
    }
    KV_REACHED("dynamodb-expiry-recorded");
    return after.stamp == 0 && before.expiry_s != 0 && definition->ttl_attribute.size > 0 &&
                   definition->job != KV_DYNAMO_STOP_TTL
               ? NULL
               : "an item expires without a TTL";
}

const char *table_records_change(struct table_records *records,
                                 struct kv_dynamo_work *work,
                                 const struct kv_dynamo_table *definition,
                                 const struct true_event *event)
{
    struct recorded_stream *stream = stream_of(records, event->key);
    const struct true_entries *entries = event->entries;
    const char *fault = NULL;

    if (event->key.data[event->key.size - 1] == 'm') {
        stream->has_head =
            event->after && kv_dynamo_take_head(&stream->head,
                                                &(struct kv_dynamo_row){.value = kv_slice_of_proto(
                                                                            event->after->value)});
        return NULL;
    }
    stream->has_records = event->after != NULL;
    if (!event->after) {
        KV_REACHED("dynamodb-stream-deleted");
        stream->n_ids = stream->n_trimmed = 0;
        return NULL;
    }
    for (const struct true_entry *entry = entries->added; entry && !fault; entry = entry->next) {
        stream->ids =
            kv_test_grow(stream->ids, &stream->ids_capacity, stream->n_ids, sizeof *stream->ids);
        stream->ids[stream->n_ids++] = (struct kv_dynamo_id){entry->ms, entry->sequence};
        fault = is_open(stream, definition) ? replay(records, work, definition, entry)
                                            : "a closed stream gets a record";
    }
    if (!fault && stream->n_ids > entries->length) {
        KV_REACHED("dynamodb-stream-trimmed");
        stream->n_trimmed = stream->n_ids - entries->length;
    }
    return fault;
}

const char *table_records_check(const struct table_records *records,
                                const struct kv_dynamo_table *definition)
{
    for (size_t i = 0; i < records->n_streams; i++) {
        const struct recorded_stream *stream = &records->streams[i];
        const struct kv_dynamo_id last =
            stream->n_trimmed > 0 ? stream->ids[stream->n_trimmed - 1] : (struct kv_dynamo_id){0};

        if (stream->has_head != stream->has_records) {
            return "a stream lacks one of its two keys";
        }
        if (is_open(stream, definition) != (stream->has_head && stream->head.closed_ms == 0)) {
            return "a head does not agree with the definition";
        }
        if (stream->has_head && memcmp(&last, &stream->head.horizon, sizeof last) != 0) {
            return "the horizon is not the last trimmed record";
        }
    }
    return NULL;
}

void table_records_deinit(struct table_records *records)
{
    for (size_t i = 0; i < records->n_streams; i++) {
        free(records->streams[i].ids);
    }
    free(records->streams);
}
