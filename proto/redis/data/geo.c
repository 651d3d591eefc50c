/* Places: members of sorted sets whose scores are positions (common/math/geohash.h). */
#include "common/math/geohash.h"
#include "proto/redis/data/zset.h"

#include <stdio.h>

/* The options, as bits of call->options. */
enum {
    ADD_NX = 1,
    ADD_XX = 2,
    ADD_CH = 4,

    WITH_DISTANCE = 1,
    WITH_HASH = 2,
    WITH_POSITION = 4,
};

/* ---------------------------------------------------------------- words */

static bool answer_error(struct kv_redis_call *call, const char *text)
{
    kv_redis_write_error(call->out, "ERR %s", text);
    return false;
}

/* Sets the bit of call->options for the word's place among three names. False: it is none. */
static bool read_flag(struct kv_redis_call *call, uint32_t word, const char *const names[3])
{
    for (unsigned i = 0; i < 3; i++) {
        if (kv_redis_is(call, word, names[i])) {
            call->options |= 1u << i;
            return true;
        }
    }
    return false;
}

/* The functions that read words return false when they have answered with an error. */
static bool read_point(struct kv_redis_call *call, uint32_t word, struct kv_geo_point *ret_point)
{
    if (!kv_redis_score(call, word, &ret_point->longitude) ||
        !kv_redis_score(call, word + 1, &ret_point->latitude)) {
        return false;
    }
    if (!kv_geo_is_valid(*ret_point)) {
        kv_redis_write_error(call->out,
                             "ERR invalid longitude,latitude pair %f,%f",
                             ret_point->longitude,
                             ret_point->latitude);
        return false;
    }
    return true;
}

/* Returns 0 for an unknown unit. */
static double meters_of(struct kv_slice unit)
{
    return kv_redis_word_is(unit, "m")    ? 1
           : kv_redis_word_is(unit, "km") ? 1000
           : kv_redis_word_is(unit, "ft") ? 0.3048
           : kv_redis_word_is(unit, "mi") ? 1609.34
                                          : 0;
}

static bool check_unit(struct kv_redis_call *call, uint32_t word)
{
    return meters_of(call->words[word]) > 0 ||
           answer_error(call, "unsupported unit provided. please use M, KM, FT, MI");
}

/* ---------------------------------------------------------------- answers */

/* At most 17 decimals. printf rounds exactly, so all nodes print the same. */
static void write_degrees(struct kv_redis_out *out, double degrees)
{
    char text[KV_REDIS_DOUBLE_BYTES];
    size_t size = (size_t)snprintf(text, sizeof text, "%.17f", degrees);

    while (text[size - 1] == '0') {
        size--;
    }
    size -= text[size - 1] == '.';
    if (out->protocol < 3) {
        kv_redis_write_bulk(out, kv_slice_of(text, size));
        return;
    }
    kv_redis_write_raw(out, kv_slice_str(","));
    kv_redis_write_raw(out, kv_slice_of(text, size));
    kv_redis_write_raw(out, kv_slice_str("\r\n"));
}

static void write_point(struct kv_redis_out *out, struct kv_geo_point point)
{
    kv_redis_write_array(out, 2);
    write_degrees(out, point.longitude);
    write_degrees(out, point.latitude);
}

static void write_distance(struct kv_redis_out *out, double distance)
{
    char text[KV_REDIS_DOUBLE_BYTES];

    snprintf(text, sizeof text, "%.4f", distance);
    kv_redis_write_string(out, text);
}

/* ---------------------------------------------------------------- geoadd */

/* Longitude, latitude and member, n times from this word on. NULL: answered. */
static Kv__ZSetMember **read_places(struct kv_redis_call *call, uint32_t word, size_t n)
{
    Kv__ZSetMember *members = kv_redis_alloc(call, n * sizeof *members);
    Kv__ZSetMember **list = members ? kv_redis_alloc(call, n * sizeof(Kv__ZSetMember *)) : NULL;

    for (size_t i = 0; list && i < n; i++, word += 3) {
        struct kv_geo_point point;

        if (!read_point(call, word, &point)) {
            return NULL;
        }
        kv__zset_member__init(&members[i]);
        members[i].score = kv_geo_score(point);
        members[i].member = kv_redis_bytes(call, word + 2);
        list[i] = &members[i];
    }
    return list;
}

void kv_redis_translate_geoadd(struct kv_redis_call *call)
{
    static const char *const names[] = {"nx", "xx", "ch"};
    uint32_t first = 2;
    Kv__ZSetMember **members;
    Kv__ZSetAdd *add;

    while (first < call->n_words && read_flag(call, first, names)) {
        first++;
    }
    if (first == call->n_words || (call->n_words - first) % 3 != 0 ||
        ((call->options & ADD_NX) && (call->options & ADD_XX))) {
        kv_redis_syntax_error(call);
        return;
    }
    members = read_places(call, first, (call->n_words - first) / 3);
    add = members ? kv_redis_ask(call, KV__REQUEST__COMMAND_ZSET_ADD, &kv__zset_add__descriptor)
                  : NULL;
    if (add) {
        add->members = members;
        add->n_members = (call->n_words - first) / 3;
        add->if_absent = (call->options & ADD_NX) != 0;
        add->if_present = (call->options & ADD_XX) != 0;
        add->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_geoadd(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const Kv__ZSetAddResult *result = reply->zset_add;

    kv_redis_write_integer(out,
                           (int64_t)(call->options & ADD_CH ? result->changed : result->added));
}

/* ---------------------------------------------------------------- geopos, geohash, geodist */

/* geopos, geohash */
void kv_redis_translate_geopos(struct kv_redis_call *call)
{
    /* Without members only the key's type matters: the key's own name serves as a member. */
    kv_redis_ask_score(call, call->n_words > 2 ? 2 : 1);
}

void kv_redis_render_geopos(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    kv_redis_write_array(out, call->n_words - 2);
    for (size_t i = 0; i < call->n_words - 2; i++) {
        if (reply->zset_score->present[i]) {
            write_point(out, kv_geo_point_of(reply->zset_score->scores[i]));
        } else {
            kv_redis_write_nil_array(out);
        }
    }
}

void kv_redis_render_geohash(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    char text[KV_GEO_TEXT_BYTES];

    kv_redis_write_array(out, call->n_words - 2);
    for (size_t i = 0; i < call->n_words - 2; i++) {
        if (reply->zset_score->present[i]) {
            kv_geo_text(kv_geo_point_of(reply->zset_score->scores[i]), text);
            kv_redis_write_string(out, text);
        } else {
            kv_redis_write_nil(out);
        }
    }
}

void kv_redis_translate_geodist(struct kv_redis_call *call)
{
    if (call->n_words > 5) {
        kv_redis_syntax_error(call);
    } else if (call->n_words == 4 || check_unit(call, 4)) {
        kv_redis_ask_score(call, 2);
    }
    if (call->request) {
        call->request->zset_score->n_members = 2; /* without the unit */
    }
}

void kv_redis_render_geodist(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const Kv__ZSetScoreResult *result = reply->zset_score;

    if (!result->present[0] || !result->present[1]) {
        kv_redis_write_nil(out);
        return;
    }
    write_distance(
        out,
        kv_geo_distance_m(kv_geo_point_of(result->scores[0]), kv_geo_point_of(result->scores[1])) /
            (call->n_words == 5 ? meters_of(call->words[4]) : 1));
}

/* ---------------------------------------------------------------- searches */

/* A search while its words are read. */
struct search {
    struct kv_redis_call *call;
    Kv__GeoSearch command;
    uint32_t store_word; /* 0: none */
    bool has_point, has_radius;
};

static bool has_member(const struct search *search)
{
    return search->command.center_case == KV__GEO_SEARCH__CENTER_FROM_MEMBER;
}

static void read_member(struct search *search, uint32_t word)
{
    search->command.center_case = KV__GEO_SEARCH__CENTER_FROM_MEMBER;
    search->command.from_member = kv_redis_bytes(search->call, word);
}

static bool read_center(struct search *search, uint32_t word)
{
    struct kv_geo_point point = {0, 0};

    search->has_point = read_point(search->call, word, &point);
    search->command.longitude = point.longitude;
    search->command.latitude = point.latitude;
    return search->has_point;
}

static bool read_unit(struct search *search, uint32_t word)
{
    search->command.unit_m = meters_of(search->call->words[word]);
    return check_unit(search->call, word);
}

static bool read_radius(struct search *search, uint32_t word)
{
    struct kv_redis_call *call = search->call;

    search->has_radius = true;
    if (!kv_redis_parse_double(call->words[word], &search->command.radius)) {
        return answer_error(call, "need numeric radius");
    }
    return search->command.radius < 0 ? answer_error(call, "radius cannot be negative")
                                      : read_unit(search, word + 1);
}

static bool read_box(struct search *search, uint32_t word)
{
    struct kv_redis_call *call = search->call;
    Kv__GeoSearch *command = &search->command;

    command->in_box = true;
    if (!kv_redis_parse_double(call->words[word], &command->width)) {
        return answer_error(call, "need numeric width");
    }
    if (!kv_redis_parse_double(call->words[word + 1], &command->height)) {
        return answer_error(call, "need numeric height");
    }
    return command->width < 0 || command->height < 0
               ? answer_error(call, "height or width cannot be negative")
               : read_unit(search, word + 2);
}

static bool read_count(struct search *search, uint32_t word)
{
    int64_t count;

    if (!kv_redis_integer(search->call, word, &count)) {
        return false;
    }
    search->command.limit = (uint64_t)count;
    return count > 0 || answer_error(search->call, "COUNT must be > 0");
}

/* Whether the word is this option, and n more words follow. */
static bool is_option(const struct search *search, uint32_t word, const char *name, uint32_t n)
{
    return n < search->call->n_words - word && kv_redis_is(search->call, word, name);
}

/* The three functions for options return the number of the option's words; 0: answered. */
static uint32_t read_radius_option(struct search *search, uint32_t word)
{
    if (kv_redis_has_flag(search->call->command, KV_REDIS_FLAG_WRITE) &&
        (is_option(search, word, "store", 1) || is_option(search, word, "storedist", 1))) {
        search->command.store_distances = kv_redis_is(search->call, word, "storedist");
        search->store_word = word + 1;
        return 2;
    }
    kv_redis_syntax_error(search->call);
    return 0;
}

static uint32_t read_search_option(struct search *search, uint32_t word)
{
    if (is_option(search, word, "storedist", 0) && search->store_word > 0) {
        search->command.store_distances = true;
        return 1;
    }
    if (is_option(search, word, "frommember", 1) && !search->has_point) {
        read_member(search, word + 1);
        return 2;
    }
    if (is_option(search, word, "fromlonlat", 2) && !has_member(search)) {
        return read_center(search, word + 1) ? 3 : 0;
    }
    if (is_option(search, word, "byradius", 2) && !search->command.in_box) {
        return read_radius(search, word + 1) ? 3 : 0;
    }
    if (is_option(search, word, "bybox", 3) && !search->has_radius) {
        return read_box(search, word + 1) ? 4 : 0;
    }
    kv_redis_syntax_error(search->call);
    return 0;
}

static uint32_t read_option(struct search *search, uint32_t word)
{
    static const char *const with[] = {"withdist", "withhash", "withcoord"};
    Kv__GeoSearch *command = &search->command;

    if (is_option(search, word, "count", 1)) {
        return read_count(search, word + 1) ? 2 : 0;
    }
    if (is_option(search, word, "any", 0)) {
        command->any = true;
    } else if (is_option(search, word, "asc", 0)) {
        command->order = KV__GEO_ORDER__GEO_NEAREST;
    } else if (is_option(search, word, "desc", 0)) {
        command->order = KV__GEO_ORDER__GEO_FARTHEST;
    } else if (!read_flag(search->call, word, with)) {
        return command->from_radius ? read_radius_option(search, word)
                                    : read_search_option(search, word);
    }
    return 1;
}

static bool check_options(const struct search *search)
{
    struct kv_redis_call *call = search->call;
    const bool has_center = search->has_point || has_member(search);

    if (search->store_word > 0 && call->options != 0) {
        kv_redis_write_error(
            call->out,
            "ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
            search->command.from_radius ? "STORE option in GEORADIUS" : "GEOSEARCHSTORE");
        return false;
    }
    if (!has_center || (!search->has_radius && !search->command.in_box)) {
        kv_redis_write_error(call->out,
                             "ERR exactly one of %s can be specified for %.*s",
                             has_center ? "BYRADIUS and BYBOX" : "FROMMEMBER or FROMLONLAT",
                             (int)call->words[0].size,
                             (const char *)call->words[0].data);
        return false;
    }
    return !search->command.any || search->command.limit > 0 ||
           answer_error(call, "the ANY argument requires COUNT argument");
}

/* Reads the options from `word` on, and asks for a search in the key at key_word. */
static void ask_search(struct search *search, uint32_t key_word, uint32_t word)
{
    struct kv_redis_call *call = search->call;
    Kv__GeoSearch *command;

    for (uint32_t n; word < call->n_words; word += n) {
        n = read_option(search, word);
        if (n == 0) {
            return;
        }
    }
    command = check_options(search)
                  ? kv_redis_ask(call, KV__REQUEST__COMMAND_GEO_SEARCH, &kv__geo_search__descriptor)
                  : NULL;
    if (!command) {
        return;
    }
    *command = search->command;
    command->key = kv_redis_key(call, key_word);
    if (search->store_word > 0 && call->request) {
        command->store = kv_redis_key(call, search->store_word);
        if (command->store.len == 0 && call->request) {
            kv_redis_refuse(call, KV_INVALID, "the key to store in is empty", "");
        }
    }
}

/* georadius, georadiusbymember, and both with _ro */
void kv_redis_translate_georadius(struct kv_redis_call *call)
{
    struct search search = {.call = call};
    const uint32_t radius_word = kv_redis_is_variant(call, KV_REDIS_BY_MEMBER) ? 3 : 4;

    kv__geo_search__init(&search.command);
    search.command.from_radius = true;
    if (radius_word == 3) {
        read_member(&search, 2);
    }
    if ((has_member(&search) || read_center(&search, 2)) && read_radius(&search, radius_word)) {
        ask_search(&search, 1, radius_word + 2);
    }
}

/* geosearch, geosearchstore */
void kv_redis_translate_geosearch(struct kv_redis_call *call)
{
    struct search search = {.call = call, .store_word = call->command->keys == KV_REDIS_KEYS_TWO};

    kv__geo_search__init(&search.command);
    ask_search(&search, search.store_word + 1, search.store_word + 2);
}

static void write_place(uint32_t options, const Kv__GeoPlace *place, struct kv_redis_out *out)
{
    if (options != 0) {
        kv_redis_write_array(out, 1 + (size_t)__builtin_popcount(options));
    }
    kv_redis_write_bytes(out, place->member);
    if (options & WITH_DISTANCE) {
        write_distance(out, place->distance);
    }
    if (options & WITH_HASH) {
        kv_redis_write_integer(out, (int64_t)kv_geo_bits(place->score));
    }
    if (options & WITH_POSITION) {
        write_point(out, (struct kv_geo_point){place->longitude, place->latitude});
    }
}

void kv_redis_render_places(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const Kv__GeoResult *result = reply->geo_search;

    if (reply->code != KV__CODE__OK) {
        kv_redis_write_error(out, "ERR could not decode requested zset member");
    } else if (call->request->geo_search->store.len > 0) {
        kv_redis_write_integer(out, (int64_t)result->stored);
    } else {
        kv_redis_write_array(out, result->n_places);
        for (size_t i = 0; i < result->n_places; i++) {
            write_place(call->options, result->places[i], out);
        }
    }
}
