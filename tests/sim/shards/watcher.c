/* A client that watches a prefix through its router: over all slots, or in one. It watches again
 * when a move has ended the watch. The events of each key must be true, in order and without a gap.
 */
#include "tests/sim/shards/shards.h"

#include "common/reached.h"
#include "proto/bytes.h"
#include "tests/sim/check/resume.h"
#include "tests/support/c/allocate.h"

#include <inttypes.h>

void sim_watcher_turn(struct sim_shards *shards)
{
    static const char *const prefixes[] = {"", "key/", "A{0}"};
    struct sim *front = shards->front;
    struct sim_client *client = &front->clients[SIM_WATCHER];
    struct sim_resumed *watch = &shards->watch;
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    Kv__Watch command = KV__WATCH__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    if (front->options.seed % 3 != 0 || (watch->followed && watch->followed->is_open)) {
        return;
    }
    if (!client->session) {
        sim_client_connect(sim_shards_any(shards), SIM_WATCHER, false);
    }
    resumed_close(watch->resumed, front->now_ns);
    range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    range.start = kv_proto_of_slice(
        kv_slice_str(prefixes[sim_shards_pick(shards, sizeof prefixes / sizeof prefixes[0])]));
    command.range = &range;
    command.keys_only = true;
    request.command_case = KV__REQUEST__COMMAND_WATCH;
    request.watch = &command;
    watch->followed = kv_test_calloc(1, sizeof *watch->followed);
    followed_init(watch->followed, SIM_WATCHER, &request, 0);
    sim_follow_keep(front, watch->followed);
    watch->resumed = resumed_open(client->session, front->now_ns, &request, watch->followed);
    front->counts.streams++;
    sim_client_pump(client);
}

/* Returns the first revision after this one at which any shard has changed the key while it served
 * it, or behind the fence of a cancelled move. */
static int64_t next_change(const struct sim_shards *shards, struct kv_slice key, int64_t after)
{
    int64_t next = INT64_MAX;

    for (unsigned shard = 1; shard <= shards->n; shard++) {
        const struct truth *truth = &shards->clusters[shard]->truth;

        for (size_t i = 0; i < truth->n_events && truth->events[i].revision < next; i++) {
            const struct true_event *event = &truth->events[i];

            if (event->revision > after && (!event->is_hidden || event->is_unfenced) &&
                kv_slice_equal(event->key, key)) {
                next = event->revision;
            }
        }
    }
    return next;
}

/* Judges the last of a watch's events so far. */
static void check_event(struct sim_shards *shards, const Kv__KeyValue *const *events, size_t last)
{
    const struct kv_slice key = kv_slice_of_proto(events[last]->key);
    const int64_t revision = events[last]->mod_revision;
    int64_t after = revision - 1;

    for (size_t i = 0; i < last; i++) {
        after = kv_slice_equal(kv_slice_of_proto(events[i]->key), key) ? events[i]->mod_revision
                                                                       : after;
    }
    if (next_change(shards, key, after) != revision) {
        sim_fail(shards->front,
                 "a routed watch has an event of \"%.*s\" at revision %" PRId64
                 ", which is not the next change after %" PRId64,
                 (int)key.size,
                 (const char *)key.data,
                 revision,
                 after);
    }
}

void sim_watcher_check(struct sim_shards *shards)
{
    const Kv__KeyValue **events = NULL;
    size_t capacity = 0;

    for (size_t i = 0; i < shards->front->n_followed; i++) {
        const struct followed *followed = shards->front->followed[i];
        size_t n = 0;

        for (size_t k = 0; k < followed->n_items; k++) {
            const Kv__WatchEvents *item = followed->items[k]->watch;

            for (size_t e = 0; e < item->n_events; e++) {
                events = kv_test_grow(events, &capacity, n, sizeof(const Kv__KeyValue *));
                events[n] = item->events[e]->kv;
                check_event(shards, events, n++);
            }
        }
        if (n > 0 && followed->status == KV_COMPACTED) {
            KV_REACHED("routed-watch-ended");
        }
    }
    free(events);
}
