/* Places: members of sorted sets whose scores are positions (common/math/geohash.h). */
#include "common/fiber.h"
#include "common/math/geohash.h"
#include "common/reached.h"
#include "server/machine/commands/command.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/zset.h"

#include <math.h>
#include <stdlib.h>

/* Bytes of a place on the wire besides its member, at most. */
enum { PLACE_OVERHEAD_BYTES = 48 };

/* ---------------------------------------------------------------- checks */

static int check_point(struct kv_geo_point point, struct kv_error *ret_error)
{
    if (kv_geo_is_valid(point)) {
        return 0;
    }
    /* Processors differ in the sign of NaN. */
    if (isnan(point.longitude) || isnan(point.latitude)) {
        return kv_error_set(ret_error, KV_INVALID, "a position is not a number (NaN)");
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "longitude %g and latitude %g are no position: the limits are "
                        "180 and 85.05112878 degrees in either direction",
                        point.longitude,
                        point.latitude);
}

static struct kv_geo_point point_of(const Kv__GeoPlace *place)
{
    return (struct kv_geo_point){place->longitude, place->latitude};
}

int kv_validate_geo_add(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    const Kv__GeoAdd *command = request->geo_add;
    int status = kv_check_key(command->key, settings, ret_error);

    if (command->n_places == 0) {
        return kv_error_set(ret_error, KV_INVALID, "no places are named");
    }
    if (command->if_absent && command->if_present) {
        return kv_error_set(ret_error, KV_INVALID, "if_absent and if_present exclude each other");
    }
    for (size_t i = 0; i < command->n_places && status == 0; i++) {
        status = kv_check_names(&command->places[i]->member, 1, "member", settings, ret_error);
        if (status == 0) {
            status = check_point(point_of(command->places[i]), ret_error);
        }
    }
    return status;
}

int kv_validate_geo_get(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    const Kv__GeoGet *command = request->geo_get;
    const int status = kv_check_key(command->key, settings, ret_error);

    return status ? status
                  : kv_check_names(
                        command->members, command->n_members, "member", settings, ret_error);
}

int kv_validate_geo_search(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__GeoSearch *command = request->geo_search;
    int status = kv_check_key(command->key, settings, ret_error);

    if (!(command->radius >= 0 && command->width >= 0 && command->height >= 0)) {
        return kv_error_set(ret_error, KV_INVALID, "radius, width and height must be 0 or more");
    }
    if (!(command->unit_m >= 0) || isinf(command->unit_m)) {
        return kv_error_set(ret_error, KV_INVALID, "unit_m must be a positive number");
    }
    if ((unsigned)command->order > KV__GEO_ORDER__GEO_FARTHEST) {
        return kv_error_set(ret_error, KV_INVALID, "unknown order %d", (int)command->order);
    }
    if (command->any && command->limit == 0) {
        return kv_error_set(ret_error, KV_INVALID, "`any` needs a limit");
    }
    if (status == 0 && command->store.len > 0) {
        status = kv_check_key(command->store, settings, ret_error);
    }
    if (status != 0) {
        return status;
    }
    return command->center_case == KV__GEO_SEARCH__CENTER_FROM_MEMBER
               ? kv_check_names(&command->from_member, 1, "member", settings, ret_error)
               : check_point((struct kv_geo_point){command->longitude, command->latitude},
                             ret_error);
}

/* ---------------------------------------------------------------- single places */

int kv_run_geo_add(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__GeoAdd *command = request->geo_add;
    Kv__ZSetAdd add = KV__ZSET_ADD__INIT;
    Kv__Request as_zset = KV__REQUEST__INIT;
    Kv__ZSetMember *members;
    int status;

    if (command->n_places > machine->settings.work_elements) {
        return kv_machine_work(machine, command->n_places, answer);
    }
    members = kv_reply_alloc(machine, command->n_places * sizeof *members);
    add.members = kv_reply_alloc(machine, command->n_places * sizeof(Kv__ZSetMember *));
    for (size_t i = 0; i < command->n_places; i++) {
        kv_fiber_step();
        kv__zset_member__init(&members[i]);
        members[i].member = command->places[i]->member;
        members[i].score = kv_geo_score(point_of(command->places[i]));
        add.members[add.n_members++] = &members[i];
    }
    add.key = command->key;
    add.if_absent = command->if_absent;
    add.if_present = command->if_present;
    as_zset.command_case = KV__REQUEST__COMMAND_ZSET_ADD;
    as_zset.zset_add = &add;
    status = kv_run_zset_add(machine, &as_zset, answer);
    if (status == 0) {
        KV_ANSWER(answer, GEO_ADD, geo_add, zset_add);
    }
    return status;
}

struct found {
    struct kv_machine_zset_member member;
    double distance_m;
    size_t number; /* in the order of the search: it decides between equal distances */
};

static int answer_places(struct kv_machine *machine,
                         const struct found *found,
                         size_t n,
                         double unit_m,
                         struct kv_answer *answer)
{
    Kv__GeoResult *result = &answer->result.geo;
    Kv__GeoPlace *places;
    uint64_t bytes = 0;

    for (size_t i = 0; i < n; i++) {
        bytes += found[i].member.member.size + PLACE_OVERHEAD_BYTES;
    }
    if (bytes > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "ask for fewer places at once");
    }
    places = kv_reply_alloc(machine, n * sizeof *places);
    kv__geo_result__init(result);
    result->places = kv_reply_alloc(machine, n * sizeof(Kv__GeoPlace *));
    for (size_t i = 0; i < n; i++) {
        const struct kv_geo_point point = kv_geo_point_of(found[i].member.score);

        kv__geo_place__init(&places[i]);
        places[i].member = kv_proto_of_slice(found[i].member.member);
        places[i].longitude = point.longitude;
        places[i].latitude = point.latitude;
        places[i].distance = found[i].distance_m / unit_m;
        places[i].score = found[i].member.score;
        result->places[result->n_places++] = &places[i];
    }
    return 0;
}

int kv_run_geo_get(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__GeoGet *command = request->geo_get;
    struct found *found = NULL;
    struct kv_collection zset;
    size_t n = 0, capacity = 0;
    int status = kv_open_zset(machine, command->key, command->at_revision, answer, &zset);

    for (size_t i = 0; i < command->n_members && status == 0; i++) {
        struct kv_machine_zset_member member = {.member = kv_slice_of_proto(command->members[i])};

        if (kv_machine_zset_find(&zset, member.member, &member.score)) {
            found = kv_reply_grow(machine, found, n, &capacity, sizeof *found);
            found[n].member = member;
            found[n++].distance_m = kv_geo_distance_m(kv_geo_point_of(found[0].member.score),
                                                      kv_geo_point_of(member.score));
        }
        status = kv_machine_work(machine, KV_GEO_DISTANCE_ELEMENTS, answer);
    }
    if (status == 0) {
        status = answer_places(machine, found, n, 1, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, GEO_GET, geo_get, geo);
    }
    return status;
}

/* ---------------------------------------------------------------- searches */

struct search {
    struct kv_collection zset;
    struct kv_machine_zset_view view;
    struct kv_geo_area area;
    double unit_m;
    uint64_t enough; /* so many places end the search */
    struct found *found;
    size_t n, capacity;
};

static int open_search(struct kv_machine *machine,
                       const Kv__GeoSearch *command,
                       struct kv_answer *answer,
                       struct search *search)
{
    struct kv_geo_area *area = &search->area;
    double score = 0;
    const int status = kv_open_zset(machine, command->key, 0, answer, &search->zset);

    if (status != 0) {
        return status;
    }
    search->unit_m = command->unit_m > 0 ? command->unit_m : 1;
    search->enough = command->any ? command->limit : UINT64_MAX;
    area->center = (struct kv_geo_point){command->longitude, command->latitude};
    area->is_box = command->in_box;
    area->half_width_m = (area->is_box ? command->width / 2 : command->radius) * search->unit_m;
    area->half_height_m = (area->is_box ? command->height / 2 : command->radius) * search->unit_m;
    if (command->center_case == KV__GEO_SEARCH__CENTER_FROM_MEMBER) {
        if (!kv_machine_zset_find(&search->zset, kv_slice_of_proto(command->from_member), &score) &&
            kv_collection_count(&search->zset) > 0) {
            return kv_error_set(
                &answer->refusal.error, KV_NOT_FOUND, "the member at the center does not exist");
        }
        area->center = kv_geo_point_of(score);
    }
    return kv_machine_zset_view_open(&search->zset, false, &answer->refusal, &search->view);
}

static int search_range(struct kv_machine *machine,
                        struct search *search,
                        struct kv_geo_range range,
                        struct kv_answer *answer)
{
    const struct kv_slice none = {0};
    const uint64_t to = kv_machine_zset_view_rank(&search->view, kv_score_order(range.to), none);
    uint64_t at = kv_machine_zset_view_rank(&search->view, kv_score_order(range.from), none);
    struct kv_machine_zset_cursor cursor;
    int status = 0;

    if (at < to) {
        kv_machine_zset_seek(&search->view, at, false, &cursor);
    }
    for (; at < to && search->n < search->enough && status == 0; at++) {
        struct found next = {.number = search->n};
        struct kv_geo_point point;
        bool is_near;

        kv_machine_zset_next(&cursor, &next.member);
        point = kv_geo_point_of(next.member.score);
        is_near = kv_geo_is_near(&search->area, point);
        if (is_near && kv_geo_contains(&search->area, point, &next.distance_m)) {
            search->found =
                kv_reply_grow(machine, search->found, search->n, &search->capacity, sizeof next);
            search->found[search->n++] = next;
        }
        status = kv_machine_work(machine, is_near ? KV_GEO_DISTANCE_ELEMENTS : 1, answer);
    }
    return status;
}

static int compare_numbers(const struct found *a, const struct found *b)
{
    return (a->number > b->number) - (a->number < b->number);
}

static int nearest_first(const void *first, const void *second)
{
    const struct found *a = first, *b = second;

    kv_fiber_step();
    return a->distance_m == b->distance_m  ? compare_numbers(a, b)
           : a->distance_m < b->distance_m ? -1
                                           : 1;
}

static int farthest_first(const void *first, const void *second)
{
    const struct found *a = first, *b = second;

    return a->distance_m == b->distance_m ? compare_numbers(a, b) : nearest_first(b, a);
}

static int store_places(struct kv_machine *machine,
                        const Kv__GeoSearch *command,
                        const struct search *search,
                        struct kv_answer *answer)
{
    struct kv_machine_zset_item *members = kv_reply_alloc(machine, search->n * sizeof *members);
    int status;

    for (size_t i = 0; i < search->n; i++) {
        kv_fiber_step();
        members[i].member = kv_ref_of(search->found[i].member.member);
        members[i].score = search->found[i].member.score;
        if (command->store_distances) {
            KV_REACHED("distance-stored");
            members[i].score = search->found[i].distance_m / search->unit_m;
        }
    }
    status = kv_store_zset(machine, command->store, members, search->n, answer);
    kv__geo_result__init(&answer->result.geo);
    answer->result.geo.stored = search->n;
    return status;
}

int kv_run_geo_search(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__GeoSearch *command = request->geo_search;
    struct kv_geo_range ranges[KV_GEO_RANGES_MAX];
    struct search search = {0};
    int status = open_search(machine, command, answer, &search);
    const size_t n_ranges = status == 0 ? kv_geo_cover(&search.area, ranges) : 0;

    if (status == 0) {
        status = kv_machine_work(machine, n_ranges + KV_GEO_DISTANCE_ELEMENTS, answer);
    }
    for (size_t i = 0; i < n_ranges && status == 0; i++) {
        status = search_range(machine, &search, ranges[i], answer);
    }
    if (status != 0) {
        return status;
    }
    if (search.n > 1 &&
        (command->order != KV__GEO_ORDER__GEO_UNORDERED || (command->limit > 0 && !command->any))) {
        qsort(search.found,
              search.n,
              sizeof *search.found,
              command->order == KV__GEO_ORDER__GEO_FARTHEST ? farthest_first : nearest_first);
    }
    if (command->limit > 0 && command->limit < search.n) {
        search.n = (size_t)command->limit;
    }
    status = command->store.len > 0
                 ? store_places(machine, command, &search, answer)
                 : answer_places(machine, search.found, search.n, search.unit_m, answer);
    if (status == 0) {
        KV_ANSWER(answer, GEO_SEARCH, geo_search, geo);
    }
    return status;
}
