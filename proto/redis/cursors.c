/* Cursors of SCAN and its kin. A cursor is the number of a place that one node keeps, and above it
 * how often its walk has lost a place. A node asks the other members for a number that it lacks. */
#include "common/assert.h"
#include "proto/redis/command.h"
#include "proto/redis/peers.h"

#include <stdlib.h>
#include <string.h>

/* A cursor stays below 2^53, because clients read it as a double. */
enum { NUMBER_BITS = 50, LOSSES_MAX = 7 };
#define NUMBER_MAX ((UINT64_C(1) << NUMBER_BITS) - 1)

/* ---------------------------------------------------------------- the host's places */

/* The scope of both names is the user: a place tells of names that others may not read. */
struct place {
    struct kv_name by_number, by_bytes;
    struct kv_dlink link;
    uint64_t number;
    uint32_t n_open; /* walks that have got it and have not continued */
    uint8_t bytes[];
};

/* Under the host's lock, here and below. */
static struct kv_dlist *list_of(struct kv_redis_places *places, const struct place *place)
{
    return place->n_open > 0 ? &places->open : &places->continued;
}

static void set_open(struct kv_redis_places *places, struct place *place, uint32_t n_open)
{
    kv_dlist_remove(list_of(places, place), &place->link);
    place->n_open = n_open;
    kv_dlist_append(list_of(places, place), &place->link);
}

static void drop_oldest(struct kv_redis_places *places)
{
    struct kv_dlist *list =
        kv_dlist_is_empty(&places->continued) ? &places->open : &places->continued;
    struct place *place = KV_DLIST_FIRST(list, struct place, link);

    kv_dlist_remove(list, &place->link);
    kv_names_remove(&places->by_number, &place->by_number);
    kv_names_remove(&places->by_bytes, &place->by_bytes);
    places->bytes -= place->by_bytes.text.size;
    free(place);
}

static struct place *find(const struct kv_redis_places *places, uint64_t user_id, uint64_t number)
{
    return (struct place *)kv_names_find(
        &places->by_number, user_id, kv_slice_of(&number, sizeof number));
}

/* False: no memory. */
static bool
add(struct kv_redis_places *places, uint64_t user_id, uint64_t number, struct kv_slice bytes)
{
    struct place *place = malloc(sizeof *place + bytes.size);

    while (places->by_number.n == KV_REDIS_PLACES_MAX ||
           (places->by_number.n > 0 && places->bytes + bytes.size > KV_REDIS_PLACE_BYTES_MAX)) {
        drop_oldest(places);
    }
    if (!place) {
        return false;
    }
    *place = (struct place){
        .by_number = {.scope = user_id, .text = kv_slice_of(&place->number, sizeof number)},
        .by_bytes = {.scope = user_id, .text = kv_slice_of(place->bytes, bytes.size)},
        .number = number,
        .n_open = 1};
    memcpy(place->bytes, bytes.data, bytes.size);
    if (kv_names_add(&places->by_number, &place->by_number) != 0) {
        free(place);
        return false;
    }
    if (kv_names_add(&places->by_bytes, &place->by_bytes) != 0) {
        kv_names_remove(&places->by_number, &place->by_number);
        free(place);
        return false;
    }
    kv_dlist_append(&places->open, &place->link);
    places->bytes += bytes.size;
    return true;
}

void kv_redis_forget_places(struct kv_redis_host *host)
{
    while (host->places.by_number.n > 0) {
        drop_oldest(&host->places);
    }
}

uint64_t kv_redis_keep_place(struct kv_redis_host *host, uint64_t user_id, struct kv_slice place)
{
    struct kv_redis_places *places = &host->places;
    struct kv_name *name;
    uint64_t number;

    if (host->is_of_machine) {
        return host->keep_place(host->arg, place);
    }
    host->lock(host->arg);
    name = kv_names_find(&places->by_bytes, user_id, place);
    if (name) {
        struct place *equal = KV_CONTAINER_OF(name, struct place, by_bytes);

        set_open(places, equal, equal->n_open + (equal->n_open < UINT32_MAX));
        number = equal->number;
    } else {
        number = (host->run % NUMBER_MAX + places->n_made++) % NUMBER_MAX + 1;
        number = add(places, user_id, number, place) ? number : 0;
    }
    host->unlock(host->arg);
    return number;
}

bool kv_redis_find_place(struct kv_redis_host *host,
                         uint64_t user_id,
                         uint64_t number,
                         struct kv_buf *to)
{
    struct place *place;
    bool is_found;

    if (host->is_of_machine) {
        return host->find_place(host->arg, number, to);
    }
    host->lock(host->arg);
    place = find(&host->places, user_id, number);
    is_found = place && kv_buf_append(to, place->bytes, place->by_bytes.text.size) == 0;
    if (is_found) {
        set_open(&host->places, place, place->n_open - (place->n_open > 0));
    }
    host->unlock(host->arg);
    return is_found;
}

/* ---------------------------------------------------------------- places of other members */

/* Returns the number in the call's cursor; 0: there is none that a node can have. */
static uint64_t number_of(const struct kv_redis_call *call)
{
    const uint32_t word = call->command->keys == KV_REDIS_KEYS_NONE ? 1 : 2;
    int64_t cursor;

    return kv_int64_parse(call->words[word], &cursor) &&
                   (uint64_t)cursor >> NUMBER_BITS <= LOSSES_MAX
               ? (uint64_t)cursor & NUMBER_MAX
               : 0;
}

/* Without an answer, or without memory for it, the place is lost. */
static void adopt(struct kv_redis_call *call, const Kv__Reply *reply)
{
    struct kv_redis_host *host = call->host;

    if (reply->code == KV__CODE__OK && reply->key_random->n_elements > 0) {
        host->lock(host->arg);
        if (!find(&host->places, call->user_id, number_of(call))) {
            (void)add(&host->places,
                      call->user_id,
                      number_of(call),
                      kv_slice_of_proto(reply->key_random->elements[0]));
        }
        host->unlock(host->arg);
    }
    if (call->has_run) {
        call->is_partial = true;
    } else {
        kv_redis_write_text(call->out, "QUEUED");
    }
}

bool kv_redis_fetch_place(struct kv_redis_call *call)
{
    struct kv_redis_host *host = call->host;
    const uint64_t number = number_of(call);
    bool is_here;

    if (number == 0 || !host->has_peers || call->has_asked_for_place || call->client->runs_exec) {
        return false;
    }
    host->lock(host->arg);
    is_here = find(&host->places, call->user_id, number) != NULL;
    host->unlock(host->arg);
    if (!is_here) {
        kv_redis_ask_for_place(call, number, adopt);
    }
    return !is_here;
}

/* ---------------------------------------------------------------- cursors of commands */

static bool copy_place(struct kv_redis_call *call, uint64_t number, ProtobufCBinaryData *ret_place)
{
    struct kv_buf place;

    kv_buf_init(&place, KV_REDIS_PLACE_BYTES_MAX);
    if (kv_redis_find_place(call->host, call->user_id, number, &place) && place.size > 0) {
        ret_place->data = kv_arena_copy(call->arena, place.data, place.size);
        ret_place->len = ret_place->data ? place.size : 0;
        if (!ret_place->data && call->host->is_of_machine) {
            kv_out_of_memory("a call of a script");
        }
    }
    kv_buf_deinit(&place);
    return ret_place->len > 0;
}

bool kv_redis_find_cursor(struct kv_redis_call *call, uint32_t word, ProtobufCBinaryData *ret_place)
{
    int64_t cursor;

    if (!kv_int64_parse(call->words[word], &cursor) || cursor < 0) {
        kv_redis_write_error(call->out, "ERR invalid cursor");
        return false;
    }
    *ret_place = (ProtobufCBinaryData){0, NULL};
    if (cursor == 0) {
        return true;
    }
    if (call->host->is_of_machine) {
        (void)copy_place(call, (uint64_t)cursor, ret_place);
        return true;
    }
    if (kv_redis_fetch_place(call)) {
        return false;
    }
    call->n_losses = number_of(call) == 0 ? 0 : (uint8_t)(cursor >> NUMBER_BITS);
    if (!copy_place(call, number_of(call), ret_place) && call->n_losses++ == LOSSES_MAX) {
        kv_redis_write_error(call->out, "ERR invalid cursor");
        return false;
    }
    return true;
}

bool kv_redis_write_cursor(const struct kv_redis_call *call,
                           ProtobufCBinaryData place,
                           struct kv_redis_out *out)
{
    uint64_t cursor = 0;

    if (place.len > 0) {
        cursor = kv_redis_keep_place(call->host, call->user_id, kv_slice_of_proto(place));
        if (cursor == 0) {
            kv_redis_write_error(out, "ERR the server has no memory for a cursor");
            return false;
        }
        cursor |= (uint64_t)call->n_losses << NUMBER_BITS;
    }
    kv_redis_write_array(out, 2);
    kv_redis_write_digits(out, (int64_t)cursor);
    return true;
}
