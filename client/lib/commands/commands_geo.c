/* The typed calls on places. */
#include "client/lib/commands/typed.h"

#include <kv/geo.h>
#include <stdlib.h>

void kv_places_free(struct kv_places *places)
{
    if (places) {
        kv_typed_memory_free(places->memory);
        *places = (struct kv_places){0};
    }
}

static int call_for_places(const struct kv_typed *typed,
                           Kv__Request__CommandCase number,
                           void *message,
                           struct kv_places *ret_places)
{
    struct kv_typed_memory *memory;
    const Kv__GeoResult *result;
    struct kv_place *places;
    int status = kv_typed_begin(typed, number, message, &memory);

    if (status < 0) {
        return status;
    }
    result = memory->reply->geo_search;
    places = kv_typed_alloc(memory, result->n_places, sizeof *places);
    for (size_t i = 0; places && i < result->n_places; i++) {
        const Kv__GeoPlace *place = result->places[i];

        places[i] = (struct kv_place){
            kv_bytes_of_proto(place->member), place->longitude, place->latitude, place->distance};
    }
    status = kv_typed_finish(typed, memory);
    if (status == 0) {
        *ret_places = (struct kv_places){
            result->n_places, places, result->stored, memory->reply->revision, memory};
    }
    return status;
}

/* The array of pointers and the messages, as one block that the caller frees. NULL: no memory. */
static Kv__GeoPlace **places_to_proto(const struct kv_place *places, size_t n)
{
    Kv__GeoPlace **list = calloc(n + 1, sizeof(Kv__GeoPlace *) + sizeof(Kv__GeoPlace));

    for (size_t i = 0; list && i < n; i++) {
        Kv__GeoPlace *place = list[i] = (Kv__GeoPlace *)(list + n) + i;

        kv__geo_place__init(place);
        place->member = kv_bytes_to_proto(places[i].member);
        place->longitude = places[i].longitude;
        place->latitude = places[i].latitude;
    }
    return list;
}

int kv_geo_add(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_place *places,
               size_t n_places,
               const struct kv_geo_add_options *options,
               struct kv_zset_add_result *ret_result,
               struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__GeoAdd command = KV__GEO_ADD__INIT;
    Kv__Reply *reply;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.if_absent = options && options->if_absent;
    command.if_present = options && options->if_present;
    command.n_places = n_places;
    command.places = places_to_proto(places, n_places);
    if (!command.places) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_GEO_ADD, &command, &reply);
    if (reply && ret_result) {
        *ret_result = (struct kv_zset_add_result){.added = reply->geo_add->added,
                                                  .changed = reply->geo_add->changed};
    }
    kv_reply_free(reply);
    free(command.places);
    return status;
}

int kv_geo_get(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_bytes *members,
               size_t n_members,
               const struct kv_get_options *options,
               struct kv_places *ret_places,
               struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__GeoGet command = KV__GEO_GET__INIT;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.at_revision = options ? options->at_revision : 0;
    command.n_members = n_members;
    command.members = kv_typed_list(members, n_members);
    if (!command.members) {
        return kv_typed_no_memory(&typed);
    }
    status = call_for_places(&typed, KV__REQUEST__COMMAND_GEO_GET, &command, ret_places);
    free(command.members);
    return status;
}

int kv_geo_search(struct kv_client *client,
                  struct kv_bytes key,
                  const struct kv_geo_query *query,
                  const struct kv_call_options *options,
                  struct kv_places *ret_places,
                  struct kv_error *ret_error)
{
    static const Kv__GeoOrder orders[] = {[KV_GEO_NEAREST] = KV__GEO_ORDER__GEO_NEAREST,
                                          [KV_GEO_FARTHEST] = KV__GEO_ORDER__GEO_FARTHEST,
                                          [KV_GEO_UNORDERED] = KV__GEO_ORDER__GEO_UNORDERED};
    const struct kv_typed typed = {client, options, ret_error};
    Kv__GeoSearch command;

    kv__geo_search__init(&command);
    if ((unsigned)query->order > KV_GEO_UNORDERED) {
        return kv_error_set(ret_error, KV_INVALID, "unknown order %d", (int)query->order);
    }
    command.key = kv_bytes_to_proto(key);
    if (query->from_member) {
        command.center_case = KV__GEO_SEARCH__CENTER_FROM_MEMBER;
        command.from_member = kv_bytes_to_proto(query->center.member);
    } else {
        command.longitude = query->center.longitude;
        command.latitude = query->center.latitude;
    }
    command.radius = query->radius_m;
    command.in_box = query->in_box;
    command.width = query->width_m;
    command.height = query->height_m;
    command.order = orders[query->order];
    command.limit = query->limit;
    command.any = query->any;
    command.store = kv_bytes_to_proto(query->store);
    command.store_distances = query->store_distances;
    return call_for_places(&typed, KV__REQUEST__COMMAND_GEO_SEARCH, &command, ret_places);
}
