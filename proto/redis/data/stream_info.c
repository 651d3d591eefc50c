/* XINFO: a stream, its groups and their consumers. */
#include "proto/redis/data/stream.h"

enum { FULL_COUNT_DEFAULT = 10 };

/* "FULL [COUNT count]". False: answered. */
static bool read_full(struct kv_redis_call *call, Kv__StreamInfo *info)
{
    int64_t count = FULL_COUNT_DEFAULT;

    if (!kv_redis_is(call, 3, "full") ||
        (call->n_words != 4 && (call->n_words != 6 || !kv_redis_is(call, 4, "count")))) {
        kv_redis_subcommand_error(call, "XINFO");
        return false;
    }
    if (call->n_words == 6 && !kv_redis_integer(call, 5, &count)) {
        return false;
    }
    info->detail = KV__STREAM_DETAIL__INFO_FULL;
    info->limit = count < 0 ? FULL_COUNT_DEFAULT : (uint64_t)count;
    return true;
}

/* stream, groups, consumers */
void kv_redis_translate_xinfo(struct kv_redis_call *call)
{
    Kv__StreamInfo info = KV__STREAM_INFO__INIT;

    if (kv_redis_is_variant(call, KV_REDIS_OF_GROUP)) {
        info.detail = KV__STREAM_DETAIL__INFO_GROUPS;
    } else if (kv_redis_is_variant(call, KV_REDIS_OF_CONSUMERS)) {
        info.detail = KV__STREAM_DETAIL__INFO_CONSUMERS;
        info.group = kv_redis_bytes(call, 3);
    } else if (call->n_words > 3 && !read_full(call, &info)) {
        return;
    }
    if (kv_redis_stream_key(call, 2, &info.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_INFO, &info.base);
    }
}

/* ---------------------------------------------------------------- pairs of a map */

static void put_number(struct kv_redis_out *out, const char *name, uint64_t value)
{
    kv_redis_write_string(out, name);
    kv_redis_write_integer(out, (int64_t)value);
}

/* -1 is unknown. */
static void put_if_known(struct kv_redis_out *out, const char *name, int64_t value)
{
    kv_redis_write_string(out, name);
    if (value == -1) {
        kv_redis_write_nil(out);
    } else {
        kv_redis_write_integer(out, value);
    }
}

static void put_id(struct kv_redis_out *out, const char *name, const Kv__StreamId *id)
{
    kv_redis_write_string(out, name);
    kv_redis_write_id(out, id);
}

static void put_name(struct kv_redis_out *out, ProtobufCBinaryData name)
{
    kv_redis_write_string(out, "name");
    kv_redis_write_bytes(out, name);
}

/* Three pairs. */
static void put_progress(struct kv_redis_out *out, const Kv__StreamGroup *group)
{
    put_id(out, "last-delivered-id", group->last_id);
    put_if_known(out, "entries-read", group->entries_read);
    put_if_known(out, "lag", group->lag);
}

/* Seven pairs. kvd has no radix tree: its two numbers are estimates from the length. */
static void put_counters(struct kv_redis_out *out, const Kv__StreamInfoResult *info)
{
    const uint64_t n_blocks = (info->length + KV_STREAM_TRIM_STEP - 1) / KV_STREAM_TRIM_STEP;

    put_number(out, "length", info->length);
    put_number(out, "radix-tree-keys", n_blocks);
    put_number(out, "radix-tree-nodes", n_blocks + 1);
    put_id(out, "last-generated-id", info->last_id);
    put_id(out, "max-deleted-entry-id", info->max_deleted_id);
    put_number(out, "entries-added", info->entries_added);
    put_id(out, "recorded-first-entry-id", info->first_id);
}

static void
put_pending(struct kv_redis_out *out, Kv__StreamPending *const *list, size_t n, bool has_consumer)
{
    kv_redis_write_string(out, "pending");
    kv_redis_write_array(out, n);
    for (size_t i = 0; i < n; i++) {
        kv_redis_write_array(out, has_consumer ? 4 : 3);
        kv_redis_write_id(out, list[i]->id);
        if (has_consumer) {
            kv_redis_write_bytes(out, list[i]->consumer);
        }
        kv_redis_write_integer(out, list[i]->delivered_ms);
        kv_redis_write_integer(out, (int64_t)list[i]->deliveries);
    }
}

/* ---------------------------------------------------------------- answers */

static void write_stream(const Kv__StreamInfoResult *info, struct kv_redis_out *out)
{
    kv_redis_write_map(out, 10);
    put_counters(out, info);
    put_number(out, "groups", info->group_count);
    kv_redis_write_string(out, "first-entry");
    kv_redis_write_entry(out, info->first_entry);
    kv_redis_write_string(out, "last-entry");
    kv_redis_write_entry(out, info->last_entry);
}

static void write_groups(const Kv__StreamInfoResult *info, struct kv_redis_out *out)
{
    kv_redis_write_array(out, info->n_groups);
    for (size_t i = 0; i < info->n_groups; i++) {
        const Kv__StreamGroup *group = info->groups[i];

        kv_redis_write_map(out, 6);
        put_name(out, group->name);
        put_number(out, "consumers", group->consumer_count);
        put_number(out, "pending", group->pending_count);
        put_progress(out, group);
    }
}

static void write_consumers(const Kv__StreamInfoResult *info, struct kv_redis_out *out)
{
    const Kv__StreamGroup *group = info->groups[0];

    kv_redis_write_array(out, group->n_consumers);
    for (size_t i = 0; i < group->n_consumers; i++) {
        const Kv__StreamConsumer *consumer = group->consumers[i];

        kv_redis_write_map(out, 4);
        put_name(out, consumer->name);
        put_number(out, "pending", consumer->pending_count);
        kv_redis_write_string(out, "idle");
        kv_redis_write_idle(out, info->now_ms, consumer->seen_ms);
        kv_redis_write_string(out, "inactive");
        if (consumer->active_ms < 0) {
            kv_redis_write_integer(out, -1);
        } else {
            kv_redis_write_idle(out, info->now_ms, consumer->active_ms);
        }
    }
}

static void write_full_group(const Kv__StreamGroup *group, struct kv_redis_out *out)
{
    kv_redis_write_map(out, 7);
    put_name(out, group->name);
    put_progress(out, group);
    put_number(out, "pel-count", group->pending_count);
    put_pending(out, group->pending, group->n_pending, true);
    kv_redis_write_string(out, "consumers");
    kv_redis_write_array(out, group->n_consumers);
    for (size_t i = 0; i < group->n_consumers; i++) {
        const Kv__StreamConsumer *consumer = group->consumers[i];

        kv_redis_write_map(out, 5);
        put_name(out, consumer->name);
        kv_redis_write_string(out, "seen-time");
        kv_redis_write_integer(out, consumer->seen_ms);
        kv_redis_write_string(out, "active-time");
        kv_redis_write_integer(out, consumer->active_ms);
        put_number(out, "pel-count", consumer->pending_count);
        put_pending(out, consumer->pending, consumer->n_pending, false);
    }
}

static void write_full(const Kv__StreamInfoResult *info, struct kv_redis_out *out)
{
    kv_redis_write_map(out, 9);
    put_counters(out, info);
    kv_redis_write_string(out, "entries");
    kv_redis_write_entries(out, info->entries, info->n_entries);
    kv_redis_write_string(out, "groups");
    kv_redis_write_array(out, info->n_groups);
    for (size_t i = 0; i < info->n_groups; i++) {
        write_full_group(info->groups[i], out);
    }
}

void kv_redis_render_xinfo(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__StreamDetail detail = call->request->stream_info->detail;

    if (reply->code != KV__CODE__OK) {
        kv_redis_write_missing(call, reply, "ERR no such key", out);
    } else if (detail == KV__STREAM_DETAIL__INFO_GROUPS) {
        write_groups(reply->stream_info, out);
    } else if (detail == KV__STREAM_DETAIL__INFO_CONSUMERS) {
        write_consumers(reply->stream_info, out);
    } else if (detail == KV__STREAM_DETAIL__INFO_FULL) {
        write_full(reply->stream_info, out);
    } else {
        write_stream(reply->stream_info, out);
    }
}
