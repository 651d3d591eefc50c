#include "proto/redis/host.h"

#include "proto/redis/access.h"

#include <stdlib.h>
#include <string.h>

enum {
    /* A number of a place has this many bits of its own; those above are of the process. All
     * together stay below 2^53, since clients read them as doubles. */
    PLACE_BITS = 37,
    RUN_BITS = 15,
};

void kv_redis_host_init(struct kv_redis_host *host)
{
    host->first_place = host->next_place = 1;
    host->trim_step = KV_STREAM_TRIM_STEP;
    kv_redis_logs_init(host->logs);
    for (size_t row = 0; kv_redis_command_at(row); row++) {
        host->categories[row] = kv_redis_categories_of(kv_redis_command_at(row));
    }
}

static void drop_place(struct kv_redis_host *host)
{
    struct kv_redis_place *place = &host->places[host->first_place++ % KV_REDIS_PLACES_MAX];

    host->place_bytes -= place->size;
    free(place->bytes);
    *place = (struct kv_redis_place){0};
}

void kv_redis_host_deinit(struct kv_redis_host *host)
{
    while (host->first_place < host->next_place) {
        drop_place(host);
    }
    kv_redis_logs_deinit(host->logs);
    free(host->places);
    for (size_t i = 0; i < KV_REDIS_SETTINGS_MAX; i++) {
        free(host->settings[i]);
    }
}

/* ---------------------------------------------------------------- places */

static uint64_t number_of(const struct kv_redis_host *host, uint64_t place)
{
    return (host->run & ((1u << RUN_BITS) - 1)) << PLACE_BITS |
           (place & ((1ULL << PLACE_BITS) - 1));
}

static uint64_t add_place(struct kv_redis_host *host, struct kv_redis_place place)
{
    if (!host->places) {
        host->places = calloc(KV_REDIS_PLACES_MAX, sizeof *host->places);
    }
    if (!host->places) {
        return 0;
    }
    while (host->next_place - host->first_place == KV_REDIS_PLACES_MAX ||
           (host->place_bytes + place.size > KV_REDIS_PLACE_BYTES_MAX &&
            host->first_place < host->next_place)) {
        drop_place(host);
    }
    host->places[host->next_place % KV_REDIS_PLACES_MAX] = place;
    host->place_bytes += place.size;
    return number_of(host, host->next_place++);
}

uint64_t kv_redis_keep_place(struct kv_redis_host *host, uint64_t user_id, struct kv_slice place)
{
    uint8_t *bytes;
    uint64_t number;

    if (host->is_of_machine) {
        return host->keep_place(host->arg, place);
    }
    bytes = malloc(place.size + 1);
    if (!bytes) {
        return 0;
    }
    memcpy(bytes, place.data, place.size);
    host->lock(host->arg);
    number = add_place(host, (struct kv_redis_place){bytes, (uint32_t)place.size, user_id});
    host->unlock(host->arg);
    if (number == 0) {
        free(bytes);
    }
    return number;
}

bool kv_redis_find_place(struct kv_redis_host *host,
                         uint64_t user_id,
                         uint64_t number,
                         struct kv_buf *to)
{
    const struct kv_redis_place *place;
    uint64_t at;
    bool is_found;

    if (host->is_of_machine) {
        return host->find_place(host->arg, number, to);
    }
    host->lock(host->arg);
    /* The next one from the oldest on whose number ends so. */
    at = host->first_place + ((number - host->first_place) & ((1ULL << PLACE_BITS) - 1));
    place = host->places ? &host->places[at % KV_REDIS_PLACES_MAX] : NULL;
    is_found = place && at < host->next_place && number_of(host, at) == number &&
               place->user_id == user_id && kv_buf_append(to, place->bytes, place->size) == 0;
    host->unlock(host->arg);
    return is_found;
}
