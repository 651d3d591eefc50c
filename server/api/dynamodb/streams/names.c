#include "server/api/dynamodb/streams/names.h"

#include <inttypes.h>
#include <xxhash.h>

enum {
    ARN_BYTES_MIN = 37,
    ARN_BYTES_MAX = 1024,
    SHARD_ID_BYTES = 40,
    NUMBER_BYTES_MIN = 21,
    NUMBER_BYTES_MAX = 40,
    SEQUENCE_DIGITS = 10,
    ITERATOR_BYTES_MAX = 2048,
    ITERATOR_AGE_MAX_MS = 15 * 60 * 1000,
};

/* The bytes of an iterator, before base64. */
enum {
    ISSUED_AT = 0,
    NEXT_MS_AT = 8,
    NEXT_SEQUENCE_AT = 16,
    LABEL_AT = 24,
    TABLE_AT = LABEL_AT + KV_DYNAMO_LABEL_BYTES
};

/* The table's ARN, /stream/, and the label. */
struct kv_dynamo_stream kv_dynamo_stream_arn(struct kv_dynamo_task *task,
                                             const struct kv_dynamo_json *json)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_slice arn =
        kv_dynamo_string(work, json, KV_DYNAMO_FROM_TO(ARN_BYTES_MIN, ARN_BYTES_MAX));
    const struct kv_slice kind = kv_slice_str("/stream/");
    struct kv_dynamo_json table;
    struct kv_slice label;

    if (!json || !kv_dynamo_ok(work)) {
        return (struct kv_dynamo_stream){0};
    }
    label = kv_slice_after(arn, arn.size - KV_DYNAMO_LABEL_BYTES);
    table = *json;
    table.text.size -= kind.size + label.size;
    if (!kv_slice_has_prefix(arn, kv_slice_str("arn:")) || !kv_dynamo_is_label(label) ||
        !kv_slice_has_prefix(kv_slice_after(arn, table.text.size), kind)) {
        kv_dynamo_refuse(
            work,
            "Invalid %.*s '%.*s': give an ARN of ListStreams, or the table's LatestStreamArn",
            KV_DYNAMO_SHOW(json->name),
            KV_DYNAMO_SHOW(arn));
    }
    return kv_dynamo_stream_at(task, kv_dynamo_table_name(work, &table), label);
}

struct kv_slice kv_dynamo_shard_id(struct kv_dynamo_work *work,
                                   const struct kv_dynamo_stream *stream)
{
    char text[SHARD_ID_BYTES];

    (void)snprintf(text,
                   sizeof text,
                   "shardId-%020" PRIu64 "-%08" PRIx32,
                   stream->created_ms,
                   (uint32_t)XXH3_64bits(stream->table_name.data, stream->table_name.size));
    return kv_dynamo_copy(work, kv_slice_str(text));
}

struct kv_dynamo_id kv_dynamo_sequence_number(struct kv_dynamo_work *work,
                                              const struct kv_dynamo_json *json)
{
    const struct kv_slice text =
        kv_dynamo_string(work, json, KV_DYNAMO_FROM_TO(NUMBER_BYTES_MIN, NUMBER_BYTES_MAX));
    struct kv_dynamo_id id = {0};

    for (size_t i = 0; i < text.size; i++) {
        uint64_t *part = i + SEQUENCE_DIGITS < text.size ? &id.ms : &id.sequence;

        if (text.data[i] < '0' || text.data[i] > '9' || __builtin_mul_overflow(*part, 10, part) ||
            __builtin_add_overflow(*part, text.data[i] - '0', part)) {
            kv_dynamo_refuse(
                work, "Invalid SequenceNumber '%.*s': give that of a record", KV_DYNAMO_SHOW(text));
        }
    }
    return id;
}

void kv_dynamo_sequence_number_write(struct kv_json_writer *out,
                                     const char *name,
                                     struct kv_dynamo_id id)
{
    kv_json_put_format(
        out, name, "\"%013" PRIu64 "%0*" PRIu64 "\"", id.ms, SEQUENCE_DIGITS, id.sequence);
}

struct kv_dynamo_iterator kv_dynamo_iterator(struct kv_dynamo_task *task,
                                             const struct kv_dynamo_json *json)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_slice text =
        kv_dynamo_string(work, json, KV_DYNAMO_FROM_TO(1, ITERATOR_BYTES_MAX));
    uint8_t *bytes = kv_dynamo_alloc(work, text.size, 1);
    const uint64_t now_ms = kv_dynamo_unix_ms(task);
    struct kv_slice label = {0}, table_name = {0};
    uint64_t issued_ms;
    size_t size;

    if (bytes && kv_base64_decode(text, KV_BASE64_URL, bytes, &size) && size > TABLE_AT) {
        label = kv_slice_of(bytes + LABEL_AT, KV_DYNAMO_LABEL_BYTES);
        table_name = kv_slice_of(bytes + TABLE_AT, size - TABLE_AT);
    }
    if (!bytes || !kv_dynamo_is_label(label) || !kv_dynamo_is_name(table_name)) {
        kv_dynamo_refuse(work, "Invalid ShardIterator: give one of GetShardIterator or GetRecords");
        return (struct kv_dynamo_iterator){0};
    }
    issued_ms = kv_get_u64_be(bytes + ISSUED_AT);
    if (now_ms > issued_ms && now_ms - issued_ms > ITERATOR_AGE_MAX_MS) {
        kv_dynamo_fail(
            work,
            KV_DYNAMO_EXPIRED_ITERATOR,
            "The ShardIterator is older than 15 minutes: get a new one with AFTER_SEQUENCE_NUMBER");
    }
    return (struct kv_dynamo_iterator){
        kv_dynamo_stream_at(task, table_name, label),
        {kv_get_u64_be(bytes + NEXT_MS_AT), kv_get_u64_be(bytes + NEXT_SEQUENCE_AT)}};
}

void kv_dynamo_iterator_write(struct kv_dynamo_task *task,
                              const char *name,
                              const struct kv_dynamo_iterator *iterator)
{
    const struct kv_slice names =
        kv_dynamo_join(&task->work, iterator->stream.label, iterator->stream.table_name);
    uint8_t numbers[LABEL_AT];

    kv_put_u64_be(numbers + ISSUED_AT, kv_dynamo_unix_ms(task));
    kv_put_u64_be(numbers + NEXT_MS_AT, iterator->next.ms);
    kv_put_u64_be(numbers + NEXT_SEQUENCE_AT, iterator->next.sequence);
    kv_json_put_base64(&task->out,
                       name,
                       "",
                       kv_dynamo_join(&task->work, kv_slice_of(numbers, sizeof numbers), names),
                       KV_BASE64_URL);
}
