/* A node's table of the places of walks (cursors.h). */
#include "proto/redis/cursors.h"
#include "proto/redis/host.h"

#include <stdlib.h>
#include <string.h>

/* The scope of both names is the user: a place tells of names that others may not read. */
struct place {
    struct kv_name by_number, by_bytes;
    struct kv_dlink link;
    uint64_t number;
    uint32_t n_open; /* walks that have got it and have not continued */
    bool is_own;     /* this node has numbered it, and has it in by_bytes */
    uint8_t bytes[];
};

/* NULL: no memory. */
static struct place *make(uint64_t user_id, struct kv_slice head, struct kv_slice tail)
{
    struct place *place = malloc(sizeof *place + head.size + tail.size);

    if (!place) {
        return NULL;
    }
    *place = (struct place){
        .by_number = {.scope = user_id,
                      .text = {(const uint8_t *)&place->number, sizeof place->number}},
        .by_bytes = {.scope = user_id, .text = {place->bytes, head.size + tail.size}},
        .n_open = 1};
    if (head.size > 0) {
        memcpy(place->bytes, head.data, head.size);
    }
    memcpy(place->bytes + head.size, tail.data, tail.size);
    return place;
}

/* ---------------------------------------------------------------- under the host's lock */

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

static void open_again(struct kv_redis_places *places, struct place *place)
{
    set_open(places, place, place->n_open + (place->n_open < UINT32_MAX));
}

static void drop(struct kv_redis_places *places, struct place *place)
{
    kv_dlist_remove(list_of(places, place), &place->link);
    kv_names_remove(&places->by_number, &place->by_number);
    if (place->is_own) {
        kv_names_remove(&places->by_bytes, &place->by_bytes);
    }
    places->bytes -= place->by_bytes.text.size;
    free(place);
}

static void drop_oldest(struct kv_redis_places *places)
{
    struct kv_dlist *list =
        kv_dlist_is_empty(&places->continued) ? &places->open : &places->continued;

    drop(places, KV_DLIST_FIRST(list, struct place, link));
}

static struct place *find(const struct kv_redis_places *places, uint64_t user_id, uint64_t number)
{
    return (struct place *)kv_names_find(
        &places->by_number, user_id, kv_slice_of(&number, sizeof number));
}

/* False: no memory, and the caller still owns the place. */
static bool add(struct kv_redis_places *places, struct place *place)
{
    const size_t size = place->by_bytes.text.size;

    while (places->by_number.n == KV_REDIS_PLACES_MAX ||
           (places->by_number.n > 0 && places->bytes + size > KV_REDIS_PLACE_BYTES_MAX)) {
        drop_oldest(places);
    }
    if (kv_names_add(&places->by_number, &place->by_number) != 0) {
        return false;
    }
    if (place->is_own && kv_names_add(&places->by_bytes, &place->by_bytes) != 0) {
        kv_names_remove(&places->by_number, &place->by_number);
        return false;
    }
    kv_dlist_append(&places->open, &place->link);
    places->bytes += size;
    return true;
}

static uint64_t next_number(struct kv_redis_host *host, bool is_tagged)
{
    const uint64_t old_max = (UINT64_C(1) << KV_REDIS_OLD_PLACE_BITS) - 1;
    const uint64_t count = host->run % old_max + host->places.n_made++;

    return is_tagged ? kv_redis_place_number(kv_redis_origin_of_node(host->node_id), count)
                     : count % old_max + 1;
}

/* ---------------------------------------------------------------- the interface */

void kv_redis_forget_places(struct kv_redis_host *host)
{
    while (host->places.by_number.n > 0) {
        drop_oldest(&host->places);
    }
}

uint64_t
kv_redis_keep_place(struct kv_redis_host *host, uint64_t user_id, struct kv_redis_place place)
{
    struct kv_redis_places *places = &host->places;
    struct place *made = make(user_id, place.progress, place.name), *equal;
    const bool is_tagged = place.progress.size > 0;
    struct kv_name *name;
    uint64_t number = 0;

    if (!made) {
        return 0;
    }
    host->lock(host->arg);
    name = kv_names_find(&places->by_bytes, user_id, made->by_bytes.text);
    equal = name ? KV_CONTAINER_OF(name, struct place, by_bytes) : NULL;
    if (equal && (equal->number >= KV_REDIS_PLACE_TAG) == is_tagged) {
        open_again(places, equal);
        number = equal->number;
    } else {
        made->number = next_number(host, is_tagged);
        made->is_own = true;
        if (add(places, made)) {
            number = made->number;
            made = NULL;
        }
    }
    host->unlock(host->arg);
    free(made);
    return number;
}

void kv_redis_adopt_place(struct kv_redis_host *host,
                          uint64_t user_id,
                          uint64_t number,
                          struct kv_slice place)
{
    struct kv_redis_places *places = &host->places;
    struct place *made = make(user_id, kv_slice_of(NULL, 0), place), *former;

    host->lock(host->arg);
    former = find(places, user_id, number);
    if (former && kv_slice_equal(former->by_bytes.text, place)) {
        open_again(places, former);
    } else {
        /* Two places can have one hash. */
        if (former) {
            drop(places, former);
        }
        if (made) {
            made->number = number;
            made = add(places, made) ? NULL : made;
        }
    }
    host->unlock(host->arg);
    free(made);
}

static bool look_up(struct kv_redis_host *host,
                    uint64_t user_id,
                    uint64_t number,
                    bool continues,
                    struct kv_buf *to)
{
    struct place *place;
    bool is_found;

    host->lock(host->arg);
    place = find(&host->places, user_id, number);
    is_found = place && (!to || kv_buf_append(to, place->bytes, place->by_bytes.text.size) == 0);
    if (is_found && continues) {
        set_open(&host->places, place, place->n_open - (place->n_open > 0));
    }
    host->unlock(host->arg);
    return is_found;
}

bool kv_redis_peek_place(struct kv_redis_host *host,
                         uint64_t user_id,
                         uint64_t number,
                         struct kv_buf *to)
{
    return look_up(host, user_id, number, false, to);
}

bool kv_redis_find_place(struct kv_redis_host *host,
                         uint64_t user_id,
                         uint64_t number,
                         struct kv_buf *to)
{
    return look_up(host, user_id, number, true, to);
}
