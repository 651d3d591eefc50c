/* Which prefixes are busy: a watch on everything, counted. What the node cannot tell in time it
 * leaves to catch-up, and we look again from now on when that is too far behind: it is a sample. */
#include "client/kvctl/admin/top.h"
#include "client/kvctl/cli/login.h"
#include "proto/names/key_name.h"

#include <string.h>

void kvctl_top_busy_open(struct kvctl *kvctl, unsigned shard, struct kvctl_top_busy *busy)
{
    struct kv_watch_options options = {.range.kind = KV_RANGE_ALL, .keys_only = true};
    struct kv_client_options of_shard = kvctl_client_options(kvctl, kvctl->endpoints);
    struct kv_error error = {0};

    kvctl_top_busy_close(busy);
    /* The changes of all shards would swamp one process, and a dead shard would hide the rest. */
    of_shard.shard = shard;
    if ((shard && kv_client_open(&of_shard, &busy->client, &error) < 0) ||
        kv_watch_open(shard ? busy->client : kvctl->client, &options, &busy->watch, &error) < 0) {
        busy->watch = NULL;
    }
    snprintf(busy->error, sizeof busy->error, "%.150s", error.message);
}

void kvctl_top_busy_close(struct kvctl_top_busy *busy)
{
    kv_watch_close(busy->watch);
    kv_client_close(busy->client);
    busy->watch = NULL;
    busy->client = NULL;
}

/* A table is one prefix, also if its name has a dot. */
static void count_change(struct kvctl_top_busy *busy, struct kv_slice key)
{
    uint8_t buffer[KV_BUSY_PREFIX_BYTES - 1];
    struct kv_slice name = busy->by_name ? kv_key_name(key, buffer, sizeof buffer) : key;

    if (name.data == buffer && kv_slice_has_prefix(name, kv_slice_str("[table "))) {
        const uint8_t *end = memchr(buffer, ']', name.size);

        name.size = end ? (size_t)(end - buffer) + 1 : name.size;
        kv_busy_add_whole(&busy->counts, name);
    } else {
        kv_busy_add(&busy->counts, name);
    }
}

void kvctl_top_busy_count(struct kvctl_top_busy *busy, int64_t until_ms)
{
    int64_t now_ms = kvctl_now_ms();

    do {
        int64_t left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
        unsigned slice_ms = left_ms < KVCTL_LOOK_MS ? (unsigned)left_ms : KVCTL_LOOK_MS;
        struct kv_event_batch *batch;
        struct kv_error error;
        int status = kv_watch_next(busy->watch, slice_ms, &batch, &error);

        if (status == 1) {
            for (size_t i = 0; i < batch->n_events; i++) {
                const struct kv_bytes key = batch->events[i].pair.key;

                count_change(busy, kv_slice_of(key.data, key.size));
            }
            kv_event_batch_free(batch);
        } else if (status < 0) {
            busy->is_refused = status == KV_PERMISSION;
            snprintf(busy->error,
                     sizeof busy->error,
                     "%.150s",
                     busy->is_refused ? "the user may not read all keys" : error.message);
            kvctl_top_busy_close(busy);
        }
        now_ms = kvctl_now_ms();
    } while (busy->watch && now_ms < until_ms && !kvctl_interrupted() && !kvctl_top_screen_quit());
}
