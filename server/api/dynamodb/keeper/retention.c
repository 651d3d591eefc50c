/* How long streams keep their records, and how much memory that takes. */
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/api/dynamodb/keeper/round.h"

#include <xxhash.h>

enum {
    /* The present rate is an average over this part of the retention: 10 minutes of 24 hours. */
    WINDOW_SHARE = 144,
    WINDOW_MS_MIN = 5 * KV_DYNAMO_ROUND_MS,
};

void kv_dynamo_trim(struct kv_dynamo_task *task, struct kv_dynamo_stream *stream)
{
    const uint64_t now_ms = kv_dynamo_unix_ms(task);
    const uint64_t until_ms =
        now_ms - kv_min_u64(now_ms, task->service->options.stream_retention_ms);
    struct kv_dynamo_txn read = {.task = task}, write = {.task = task};

    kv_dynamo_txn_get(&read, stream->head_key);
    kv_dynamo_txn_last_entry(&read, stream->records_key, (struct kv_dynamo_id){until_ms, 0});
    if (!kv_dynamo_txn_run(&read) || !kv_dynamo_take_head(stream, read.results[0].rows)) {
        return;
    }
    if (stream->closed_ms != 0 && stream->closed_ms <= until_ms) {
        kv_dynamo_txn_if_unchanged(&write, stream->head_key, stream->revision);
        kv_dynamo_txn_delete(&write, stream->head_key);
        kv_dynamo_txn_delete(&write, stream->records_key);
    } else if (read.results[1].count > 0) {
        stream->horizon = read.results[1].ids[0];
        stream->is_evicted = false;
        kv_dynamo_txn_trim(&write, stream->records_key, stream->horizon);
        kv_dynamo_txn_put_head(&write, stream);
    }
    if (write.writes) {
        kv_dynamo_txn_run(&write);
    }
}

bool kv_dynamo_lacks_records(struct kv_dynamo_task *task, struct kv_dynamo_stream *stream)
{
    struct kv_dynamo_txn read = {.task = task};

    kv_dynamo_txn_get(&read, stream->head_key);
    return kv_dynamo_txn_run(&read) && kv_dynamo_take_head(stream, read.results[0].rows) &&
           stream->is_evicted &&
           stream->horizon.ms + task->service->options.stream_retention_ms >
               kv_dynamo_unix_ms(task);
}

uint64_t kv_dynamo_meter_stream(struct kv_dynamo_task *task, const struct kv_dynamo_stream *stream)
{
    const struct kv_slice key = stream->records_key;
    struct kv_dynamo_meter *meter =
        &kv_dynamo_keeper_of(task)->meters[XXH3_64bits(key.data, key.size) % KV_DYNAMO_METERS];
    Kv__StreamInfo info = KV__STREAM_INFO__INIT;
    Kv__KeySize size = KV__KEY_SIZE__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    const Kv__Reply *reply;
    uint64_t bytes = 0;

    info.key = size.key = kv_proto_of_slice(key);
    info.detail = KV__STREAM_DETAIL__INFO_GROUPS; /* without the first and the last entry */
    request.command_case = KV__REQUEST__COMMAND_STREAM_INFO;
    request.stream_info = &info;
    reply = kv_dynamo_await(task, &request);
    if (reply && reply->result_case == KV__REPLY__RESULT_STREAM_INFO) {
        meter->n_records += reply->stream_info->length;
        meter->n_added += reply->stream_info->entries_added;
        request.command_case = KV__REQUEST__COMMAND_KEY_SIZE;
        request.key_size = &size;
        reply = kv_dynamo_await(task, &request);
        bytes =
            reply && reply->result_case == KV__REPLY__RESULT_KEY_SIZE ? reply->key_size->count : 0;
    }
    kv_dynamo_proceed();
    meter->bytes += bytes;
    return bytes;
}

uint64_t kv_dynamo_project_growth(struct kv_dynamo_task *task)
{
    struct kv_dynamo_keeper *keeper = kv_dynamo_keeper_of(task);
    const uint64_t retention_ms = task->service->options.stream_retention_ms;
    const double window_ms = (double)kv_max_u64(retention_ms / WINDOW_SHARE, WINDOW_MS_MIN);
    const uint64_t now_ns = kv_dynamo_now_ns(task);
    double added_bytes = 0;

    for (size_t i = 0; i < KV_DYNAMO_METERS; i++) {
        struct kv_dynamo_meter *meter = &keeper->meters[i];

        /* The count falls when a stream is deleted. */
        if (meter->n_records > 0 && meter->n_added > meter->n_added_before) {
            added_bytes +=
                (double)meter->bytes / (double)meter->n_records *
                (double)kv_min_u64(meter->n_added - meter->n_added_before, meter->n_records);
        }
        meter->n_added_before = meter->n_added;
    }
    if (keeper->metered_ns != 0) {
        keeper->bytes_per_ms = (keeper->bytes_per_ms * window_ms + added_bytes) /
                               (window_ms + (double)(now_ns - keeper->metered_ns) / 1e6);
    }
    keeper->metered_ns = now_ns;
    return (uint64_t)(keeper->bytes_per_ms * (double)retention_ms);
}
