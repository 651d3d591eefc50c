#include "proto/redis/host.h"

#include "proto/redis/access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* A number of a place has this many bits of its own; those above are of the process. All
     * together stay below 2^53, since clients read them as doubles. */
    PLACE_BITS = 37,
    RUN_BITS = 15,
    /* As redis shortens what SLOWLOG keeps. */
    SLOW_WORDS_MAX = 32,
    SLOW_WORD_BYTES_MAX = 128,
};

void kv_redis_host_init(struct kv_redis_host *host)
{
    host->first_place = host->next_place = 1;
    host->slower_than_us = KV_REDIS_SLOW_US;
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

static void drop_slow(struct kv_redis_host *host)
{
    struct kv_redis_slow *slow = &host->slow[host->first_slow++ % KV_REDIS_SLOW_MAX];

    free(slow->words);
    *slow = (struct kv_redis_slow){0};
}

void kv_redis_host_deinit(struct kv_redis_host *host)
{
    while (host->first_place < host->next_place) {
        drop_place(host);
    }
    while (host->first_slow < host->next_slow) {
        drop_slow(host);
    }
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

/* ---------------------------------------------------------------- slow commands */

/* The words as SLOWLOG tells them, each with its size before it. */
static uint8_t *copy_words(const struct kv_redis_call *call, uint32_t *ret_n)
{
    const uint32_t n = call->n_words < SLOW_WORDS_MAX ? call->n_words : SLOW_WORDS_MAX;
    uint8_t *words = malloc(n * (size_t)(4 + SLOW_WORD_BYTES_MAX + 48));
    uint8_t *p = words;

    for (uint32_t i = 0; words && i < n; i++) {
        const struct kv_slice word = call->words[i];
        size_t size = word.size < SLOW_WORD_BYTES_MAX ? word.size : SLOW_WORD_BYTES_MAX;

        memcpy(p + 4, word.data, size);
        if (i + 1 == n && n < call->n_words) {
            size = (size_t)sprintf((char *)p + 4, "... (%u more arguments)", call->n_words - n + 1);
        } else if (size < word.size) {
            size += (size_t)sprintf((char *)p + 4 + size, "... (%zu more bytes)", word.size - size);
        }
        kv_put_u32(p, (uint32_t)size);
        p += 4 + size;
    }
    *ret_n = n;
    return words;
}

void kv_redis_note_time(struct kv_redis_host *host,
                        const struct kv_redis_client *client,
                        const struct kv_redis_call *call,
                        uint64_t duration_ns)
{
    const int64_t limit = atomic_load_explicit(&host->slower_than_us, memory_order_relaxed);
    struct kv_redis_slow *slow;
    uint8_t *words;
    uint32_t n;

    if (limit < 0 || duration_ns / 1000 < (uint64_t)limit || call->is_secret ||
        !(words = copy_words(call, &n))) {
        return;
    }
    host->lock(host->arg);
    if (host->next_slow - host->first_slow == KV_REDIS_SLOW_MAX) {
        drop_slow(host);
    }
    slow = &host->slow[host->next_slow % KV_REDIS_SLOW_MAX];
    *slow = (struct kv_redis_slow){.id = host->next_slow++,
                                   .at_s = host->unix_us() / 1000000,
                                   .duration_us = duration_ns / 1000,
                                   .words = words,
                                   .n_words = n};
    memcpy(slow->address, client->address, sizeof slow->address);
    memcpy(slow->name, client->name, sizeof slow->name);
    host->unlock(host->arg);
}

void kv_redis_forget_slow(struct kv_redis_host *host)
{
    host->lock(host->arg);
    while (host->first_slow < host->next_slow) {
        drop_slow(host);
    }
    host->unlock(host->arg);
}
