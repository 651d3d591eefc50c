/* kvctl's commands on places. */
#include "client/kvctl/data/data.h"

#include <string.h>
#include <strings.h>

/* ---------------------------------------------------------------- words */

/* Returns 0 for an unknown unit. */
static double meters_of(const char *unit)
{
    return strcasecmp(unit, "m") == 0    ? 1
           : strcasecmp(unit, "km") == 0 ? 1000
           : strcasecmp(unit, "ft") == 0 ? 0.3048
           : strcasecmp(unit, "mi") == 0 ? 1609.34
                                         : 0;
}

/* Reads the number at *text, and moves after it. */
static bool take_length(const char **text, double *ret_length)
{
    const size_t size = strspn(*text, "0123456789.");
    char digits[32];

    if (size >= sizeof digits) {
        return false;
    }
    memcpy(digits, *text, size);
    digits[size] = '\0';
    *text += size;
    return kvctl_parse_score(digits, ret_length);
}

static int
read_point(struct kvctl_call *call, size_t i, double *ret_longitude, double *ret_latitude)
{
    const int code = kvctl_score(call, i, "LONGITUDE", ret_longitude);

    return code == KVCTL_OK ? kvctl_score(call, i + 1, "LATITUDE", ret_latitude) : code;
}

/* ---------------------------------------------------------------- output */

/* Six decimals of a degree are finer than a stored position. */
static void print_places(struct kvctl_call *call, const Kv__Reply *reply, bool with_distances)
{
    struct kvctl_out *out = kvctl_show_begin_list(call, "places");

    for (size_t i = 0; i < reply->geo_search->n_places; i++) {
        const Kv__GeoPlace *place = reply->geo_search->places[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_bytes(out, "member", kv_bytes_of_proto(place->member));
        kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
        kvctl_out_number(out, "longitude", "%.6f", place->longitude);
        kvctl_out_number(out, "latitude", "%.6f", place->latitude);
        if (with_distances) {
            kvctl_out_number(out, "distance", "%.4f", place->distance);
        }
        kvctl_out_end(out);
    }
    kvctl_show_end_list(call, reply);
}

/* ---------------------------------------------------------------- commands */

static int fill_geoadd(struct kvctl_call *call)
{
    Kv__GeoAdd *command = call->request.geo_add;
    int code = KVCTL_OK;

    if (call->args->n_arguments % 3 != 1) {
        return kvctl_usage(call->kvctl, "geoadd: each place needs LONGITUDE LATITUDE MEMBER");
    }
    command->places = kvctl_alloc(call, call->args->n_arguments / 3 * sizeof(Kv__GeoPlace *));
    for (size_t i = 1; i < call->args->n_arguments && code == KVCTL_OK; i += 3) {
        Kv__GeoPlace *place = kvctl_new(call, &kv__geo_place__descriptor);

        place->member = kvctl_word(call, i + 2);
        command->places[command->n_places++] = place;
        code = read_point(call, i, &place->longitude, &place->latitude);
    }
    return code;
}

static int print_geoadd(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ZSetAddResult *result = reply->geo_add;

    return kvctl_show_number(
        call, reply, call->args->set[KVCTL_CH] ? result->changed : result->added);
}

static int print_geopos(struct kvctl_call *call, const Kv__Reply *reply)
{
    print_places(call, reply, false);
    return reply->geo_get->n_places + 1 < call->args->n_arguments ? KVCTL_NOT_MET : KVCTL_OK;
}

static double unit_of_geodist(const struct kvctl_args *args)
{
    return args->n_arguments > 3 ? meters_of(args->arguments[3]) : 1;
}

static int fill_geodist(struct kvctl_call *call)
{
    if (unit_of_geodist(call->args) == 0) {
        return kvctl_usage(call->kvctl,
                           "geodist: the unit must be m, km, ft or mi, not \"%.100s\"",
                           call->args->arguments[3]);
    }
    call->request.geo_get->n_members = 2;
    return KVCTL_OK;
}

static int print_geodist(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (reply->geo_get->n_places < 2) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    kvctl_out_number(kvctl_show_begin(call),
                     "distance",
                     "%.4f",
                     reply->geo_get->places[1]->distance / unit_of_geodist(call->args));
    return kvctl_show_end(call, reply);
}

static int read_area(struct kvctl_call *call, Kv__GeoSearch *command)
{
    const struct kvctl_args *args = call->args;
    const char *given = args->strings[args->set[KVCTL_BOX] ? KVCTL_BOX : KVCTL_RADIUS];
    const char *rest = given;
    bool has_lengths;

    if (args->set[KVCTL_BOX] == args->set[KVCTL_RADIUS]) {
        return kvctl_usage(call->kvctl, "geosearch: give either --radius or --box");
    }
    command->in_box = args->set[KVCTL_BOX];
    has_lengths = command->in_box ? take_length(&rest, &command->width) && *rest++ == 'x' &&
                                        take_length(&rest, &command->height)
                                  : take_length(&rest, &command->radius);
    command->unit_m = has_lengths ? meters_of(rest) : 0;
    if (command->unit_m == 0) {
        return kvctl_usage(call->kvctl,
                           "geosearch: %s, with the unit m, km, ft or mi, not \"%.100s\"",
                           command->in_box ? "--box is written as 4x2.5km"
                                           : "--radius is written as 2.5km",
                           given);
    }
    return KVCTL_OK;
}

static int fill_geosearch(struct kvctl_call *call)
{
    const struct kvctl_args *args = call->args;
    Kv__GeoSearch *command = call->request.geo_search;
    int code = KVCTL_OK;

    command->order =
        args->set[KVCTL_DESC] ? KV__GEO_ORDER__GEO_FARTHEST : KV__GEO_ORDER__GEO_NEAREST;
    if ((args->set[KVCTL_STORE] || command->store_distances) && command->store.len == 0) {
        return kvctl_usage(call->kvctl, "geosearch: --store needs a TOKEY that is not empty");
    }
    if (args->n_arguments == 2) {
        command->center_case = KV__GEO_SEARCH__CENTER_FROM_MEMBER;
        command->from_member = kvctl_word(call, 1);
    } else {
        code = read_point(call, 1, &command->longitude, &command->latitude);
    }
    return code == KVCTL_OK ? read_area(call, command) : code;
}

static int print_geosearch(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (call->args->set[KVCTL_STORE]) {
        return kvctl_show_number(call, reply, reply->geo_search->stored);
    }
    print_places(call, reply, true);
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- the table */

static const struct kvctl_command geo_commands[] = {
    {.name = "geoadd",
     .arguments = "KEY LONGITUDE LATITUDE MEMBER...",
     .options = KVCTL_OPTIONS(KVCTL_NX, KVCTL_XX, KVCTL_CH),
     .summary = "add places to a sorted set, or move them",
     .details = "Each place has the three words. Prints the number of new members. zrem removes a "
                "place.",
     .example = "kvctl geoadd cities 13.405 52.52 berlin 9.993 53.551 hamburg",
     .request = KV__REQUEST__COMMAND_GEO_ADD,
     .fields = "key",
     .fill = fill_geoadd,
     .print = print_geoadd},
    {.name = "geopos",
     .arguments = "KEY MEMBER...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "MEMBER\tLONGITUDE\tLATITUDE",
     .summary = "print the positions of places",
     .details = "A missing member is left out, and the exit code is 2.",
     .example = "kvctl geopos cities berlin",
     .request = KV__REQUEST__COMMAND_GEO_GET,
     .fields = "key members",
     .print = print_geopos},
    {.name = "geodist",
     .arguments = "KEY MEMBER MEMBER [m|km|ft|mi]",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print the distance between two places",
     .details = "The default unit is m. Prints (nil) with exit code 2 if a member is missing.",
     .example = "kvctl geodist cities berlin hamburg km",
     .request = KV__REQUEST__COMMAND_GEO_GET,
     .fields = "key members",
     .fill = fill_geodist,
     .print = print_geodist},
    {.name = "geosearch",
     .arguments = "KEY MEMBER | KEY LONGITUDE LATITUDE",
     .min_arguments = 2,
     .max_arguments = 3,
     .options = KVCTL_OPTIONS(
         KVCTL_LIMIT, KVCTL_DESC, KVCTL_STORE, KVCTL_RADIUS, KVCTL_BOX, KVCTL_ANY, KVCTL_DISTANCES),
     .columns = "MEMBER\tLONGITUDE\tLATITUDE\tDISTANCE",
     .summary = "print the places around a center, nearest first",
     .details = "Needs --radius or --box. Distances have the same unit: m, km, ft or mi. Text: "
                "member, longitude, latitude\nand distance, with tabs between them.",
     .example = "kvctl geosearch cities 11 53 --radius 200km --limit 10",
     .request = KV__REQUEST__COMMAND_GEO_SEARCH,
     .fields = "key any=--any store_distances=--distances",
     .fill = fill_geosearch,
     .print = print_geosearch},
};
const struct kvctl_group kvctl_geo_group = KVCTL_GROUP("places", "places", geo_commands);
