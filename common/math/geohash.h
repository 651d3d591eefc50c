/* Positions on the earth as scores of sorted sets, as redis stores them.
 *
 * Longitude and latitude are each cut into 2^26 steps. The score has the bits of the two steps in
 * turns, those of the longitude first. So the positions in a cell of any coarser grid are one range
 * of scores. Angles are in degrees. Results are the same on every node. Pure. */
#ifndef KV_COMMON_GEOHASH_H
#define KV_COMMON_GEOHASH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KV_GEO_LONGITUDE_MAX 180.0
#define KV_GEO_LATITUDE_MAX 85.05112878 /* where the square map of Mercator ends */

struct kv_geo_point {
    double longitude, latitude;
};

/* False also for NaN. */
bool kv_geo_is_valid(struct kv_geo_point point);
/* Of a valid point. */
double kv_geo_score(struct kv_geo_point point);
/* Returns the middle of the score's cell. Any score but NaN gives a valid point. */
struct kv_geo_point kv_geo_point_of(double score);
/* Returns the bits of the score, as an integer. */
uint64_t kv_geo_bits(double score);
/* Writes the usual geohash, whose latitudes reach the poles. Its last character is always '0'. */
enum { KV_GEO_TEXT_BYTES = 12 };
void kv_geo_text(struct kv_geo_point point, char text[KV_GEO_TEXT_BYTES]);
/* By the haversine formula. */
double kv_geo_distance_m(struct kv_geo_point a, struct kv_geo_point b);

/* A circle or a box. The caller fills the first four fields; lengths are not negative. */
struct kv_geo_area {
    struct kv_geo_point center;
    bool is_box;
    double half_width_m, half_height_m; /* both are the radius of a circle */
    /* Set by kv_geo_cover(): no point of the area differs from the center by more. */
    double reach_longitude, reach_latitude;
    double cosine; /* also set there: of the center's latitude */
};

/* The scores [from, to). */
struct kv_geo_range {
    double from, to;
};
/* Nine cells, and the lines of the greatest longitude and latitude along them. */
enum { KV_GEO_RANGES_MAX = 16 };

/* Returns disjoint ranges that hold all points of the area, in the order in which redis searches.
 */
size_t kv_geo_cover(struct kv_geo_area *area, struct kv_geo_range ret_ranges[KV_GEO_RANGES_MAX]);
/* A cheap test after kv_geo_cover(). False: the point is outside. */
bool kv_geo_is_near(const struct kv_geo_area *area, struct kv_geo_point point);
/* The exact test after kv_geo_cover(). False: the point is outside, and has no distance. */
bool kv_geo_contains(const struct kv_geo_area *area,
                     struct kv_geo_point point,
                     double *ret_distance_m);

#endif
