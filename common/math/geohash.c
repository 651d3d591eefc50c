#include "common/math/geohash.h"

#include "common/assert.h"
#include "common/math/portable_math.h"

#include <math.h>

#define EARTH_RADIUS_M 6372797.560856
#define HALF_EQUATOR_M 20037726.37
#define RADIANS (KV_PI / 180) /* of a degree */
/* Added to a bound in degrees: far more than errors of rounding, far less than a step. */
#define MARGIN 1e-7

enum { FINEST = 26 }; /* a grid of level n has 2^n steps on each side */

/* ---------------------------------------------------------------- scores */

/* A cell of a grid. The greatest longitude and latitude have the step 2^level, as in redis. */
struct cell {
    uint32_t x, y;
};

static uint32_t step_of(double angle, double most, unsigned level)
{
    return (uint32_t)((angle + most) / (2 * most) * (double)(1u << level));
}

static double edge_of(double step, double most, unsigned level)
{
    return -most + step / (double)(1u << level) * (2 * most);
}

static uint64_t interleave(struct cell cell)
{
    uint64_t bits = 0;

    for (unsigned i = 0; i <= FINEST; i++) {
        bits |= (uint64_t)(cell.x >> i & 1) << (2 * i + 1) | (uint64_t)(cell.y >> i & 1) << 2 * i;
    }
    return bits;
}

static uint32_t even_bits(uint64_t bits)
{
    bits &= 0x5555555555555555;
    bits = (bits | bits >> 1) & 0x3333333333333333;
    bits = (bits | bits >> 2) & 0x0f0f0f0f0f0f0f0f;
    bits = (bits | bits >> 4) & 0x00ff00ff00ff00ff;
    bits = (bits | bits >> 8) & 0x0000ffff0000ffff;
    return (uint32_t)(bits | bits >> 16);
}

bool kv_geo_is_valid(struct kv_geo_point point)
{
    return fabs(point.longitude) <= KV_GEO_LONGITUDE_MAX &&
           fabs(point.latitude) <= KV_GEO_LATITUDE_MAX;
}

double kv_geo_score(struct kv_geo_point point)
{
    return (double)interleave((struct cell){step_of(point.longitude, KV_GEO_LONGITUDE_MAX, FINEST),
                                            step_of(point.latitude, KV_GEO_LATITUDE_MAX, FINEST)});
}

/* ZADD can store any score, and processors differ in how they convert one that is out of range. */
uint64_t kv_geo_bits(double score)
{
    if (score < 0) {
        return score > -0x1p63 ? (uint64_t)(int64_t)score : 1ULL << 63;
    }
    return score < 0x1p64 ? (uint64_t)score : 0;
}

static double middle_of(uint32_t step, double most)
{
    const double middle = (edge_of(step, most, FINEST) + edge_of(step + 1.0, most, FINEST)) / 2;

    return middle < most ? middle : most;
}

struct kv_geo_point kv_geo_point_of(double score)
{
    const uint64_t bits = kv_geo_bits(score);

    return (struct kv_geo_point){middle_of(even_bits(bits >> 1), KV_GEO_LONGITUDE_MAX),
                                 middle_of(even_bits(bits), KV_GEO_LATITUDE_MAX)};
}

void kv_geo_text(struct kv_geo_point point, char text[KV_GEO_TEXT_BYTES])
{
    const uint64_t bits =
        interleave((struct cell){step_of(point.longitude, KV_GEO_LONGITUDE_MAX, FINEST),
                                 step_of(point.latitude, 90, FINEST)});

    for (unsigned i = 0; i < 10; i++) {
        text[i] = "0123456789bcdefghjkmnpqrstuvwxyz"[bits >> (2 * FINEST - 5 - 5 * i) & 31];
    }
    text[10] = '0';
    text[11] = '\0';
}

/* ---------------------------------------------------------------- distances */

static double meridian_m(double latitude_a, double latitude_b)
{
    return EARTH_RADIUS_M * fabs(latitude_b * RADIANS - latitude_a * RADIANS);
}

/* Takes the cosine of a's latitude. */
static double distance_m(struct kv_geo_point a, double cosine, struct kv_geo_point b)
{
    const double across = kv_sin((b.longitude * RADIANS - a.longitude * RADIANS) / 2);
    double along, haversine;

    if (across == 0) {
        return meridian_m(a.latitude, b.latitude);
    }
    along = kv_sin((b.latitude * RADIANS - a.latitude * RADIANS) / 2);
    haversine = along * along + cosine * kv_cos(b.latitude * RADIANS) * across * across;
    /* Rounding can take opposite points beyond 1. */
    return 2 * EARTH_RADIUS_M * kv_asin(sqrt(fmin(haversine, 1)));
}

double kv_geo_distance_m(struct kv_geo_point a, struct kv_geo_point b)
{
    return a.longitude == b.longitude ? meridian_m(a.latitude, b.latitude)
                                      : distance_m(a, kv_cos(a.latitude * RADIANS), b);
}

bool kv_geo_is_near(const struct kv_geo_area *area, struct kv_geo_point point)
{
    const double across = fabs(point.longitude - area->center.longitude);

    return fabs(point.latitude - area->center.latitude) <= area->reach_latitude &&
           (across <= area->reach_longitude || 360 - across <= area->reach_longitude);
}

bool kv_geo_contains(const struct kv_geo_area *area,
                     struct kv_geo_point point,
                     double *ret_distance_m)
{
    const struct kv_geo_point beside = {area->center.longitude, point.latitude};

    if (area->is_box && (meridian_m(point.latitude, area->center.latitude) > area->half_height_m ||
                         kv_geo_distance_m(point, beside) > area->half_width_m)) {
        return false;
    }
    *ret_distance_m = distance_m(area->center, area->cosine, point);
    return area->is_box || *ret_distance_m <= area->half_width_m;
}

/* ---------------------------------------------------------------- the cells of an area */

/* Returns asin(sin(angle) / cos(latitude)) in degrees, or 180 if there is no such angle. */
static double widen(double angle, double latitude)
{
    const double sine = angle < KV_PI / 2 ? kv_sin(angle) / kv_cos(latitude * RADIANS) : 1;

    return sine < 0.999 ? kv_asin(sine) / RADIANS : 180;
}

static void set_reach(struct kv_geo_area *area)
{
    const double latitude = fabs(area->center.latitude);
    const double width = area->half_width_m / EARTH_RADIUS_M;

    area->reach_latitude = area->half_height_m / EARTH_RADIUS_M / RADIANS + MARGIN;
    /* A box is widest in degrees at its edge towards the pole. */
    area->reach_longitude =
        MARGIN +
        (area->is_box
             ? 2 * widen(width / 2, fmin(latitude + area->reach_latitude, KV_GEO_LATITUDE_MAX))
             : widen(width, latitude));
}

/* The cell of the center, in the grid of one level. */
struct grid {
    unsigned level;
    int32_t x, y;
};

static struct grid grid_of(struct kv_geo_point center, unsigned level)
{
    const uint32_t last = (1u << level) - 1;
    const uint32_t x = step_of(center.longitude, KV_GEO_LONGITUDE_MAX, level);
    const uint32_t y = step_of(center.latitude, KV_GEO_LATITUDE_MAX, level);

    return (struct grid){level, (int32_t)(x < last ? x : last), (int32_t)(y < last ? y : last)};
}

/* Returns the western edge of the column that is so many cells east of the center's. */
static double column_edge(struct grid grid, int east)
{
    return edge_of(grid.x + east, KV_GEO_LONGITUDE_MAX, grid.level);
}

static double row_edge(struct grid grid, int north)
{
    return edge_of(grid.y + north, KV_GEO_LATITUDE_MAX, grid.level);
}

/* Returns the level with which redis begins: cells of about the area's size. */
static unsigned first_level(const struct kv_geo_area *area)
{
    const double width = area->half_width_m, height = area->half_height_m;
    const double latitude = fabs(area->center.latitude);
    double size = area->is_box ? sqrt(width * width + height * height) : width;
    int level = -1 - (latitude > 66) - (latitude > 80);

    for (; size < HALF_EQUATOR_M && level < FINEST; level++) {
        size *= 2;
    }
    return level > 1 ? (unsigned)level : 1;
}

/* Whether redis keeps this grid. Its test is rough, and fails at the edges of the map. */
static bool suits_redis(const struct kv_geo_area *area, struct grid grid)
{
    const struct kv_geo_point center = area->center;
    const int32_t last = (int32_t)(1u << grid.level) - 1;
    const double along = area->half_height_m / EARTH_RADIUS_M / RADIANS;
    double across;

    if (grid.x == 0 || grid.x == last || grid.y == 0 || grid.y == last) {
        return false;
    }
    across = area->half_width_m / EARTH_RADIUS_M /
             kv_cos((fabs(center.latitude) + along) * RADIANS) / RADIANS;
    return row_edge(grid, 2) >= center.latitude + along &&
           row_edge(grid, -1) <= center.latitude - along &&
           column_edge(grid, 2) >= center.longitude + across &&
           column_edge(grid, -1) <= center.longitude - across;
}

static bool holds_area(const struct kv_geo_area *area, struct grid grid)
{
    const struct kv_geo_point center = area->center;

    return row_edge(grid, 2) >= fmin(center.latitude + area->reach_latitude, KV_GEO_LATITUDE_MAX) &&
           row_edge(grid, -1) <=
               fmax(center.latitude - area->reach_latitude, -KV_GEO_LATITUDE_MAX) &&
           column_edge(grid, 2) >= center.longitude + area->reach_longitude &&
           column_edge(grid, -1) <= center.longitude - area->reach_longitude;
}

/* The grid decides the order of an unsorted result, so it is that of redis. Only where redis would
 * miss a part of the area is it coarser. */
static struct grid choose_grid(const struct kv_geo_area *area)
{
    struct grid grid = grid_of(area->center, first_level(area));

    if (grid.level > 1 && !suits_redis(area, grid)) {
        grid = grid_of(area->center, grid.level - 1);
    }
    while (grid.level > 1 && !holds_area(area, grid)) {
        grid = grid_of(area->center, grid.level - 1);
    }
    return grid;
}

/* Whether the area reaches into the neighbour in this direction. */
static bool reaches(const struct kv_geo_area *area, struct grid grid, int east, int north)
{
    const struct kv_geo_point center = area->center;

    return (east <= 0 || center.longitude + area->reach_longitude >= column_edge(grid, 1)) &&
           (east >= 0 || center.longitude - area->reach_longitude <= column_edge(grid, 0)) &&
           (north <= 0 || center.latitude + area->reach_latitude >= row_edge(grid, 1)) &&
           (north >= 0 || center.latitude - area->reach_latitude <= row_edge(grid, 0));
}

/* Returns the new number of ranges. On a coarse grid two neighbours are the same cell. */
static size_t add_cell(struct kv_geo_range *ranges, size_t n, struct cell cell, unsigned level)
{
    const unsigned shift = 2 * (FINEST - level);
    const uint64_t bits = interleave(cell);
    const struct kv_geo_range range = {(double)(bits << shift), (double)((bits + 1) << shift)};

    for (size_t i = 0; i < n; i++) {
        if (ranges[i].from == range.from && ranges[i].to == range.to) {
            return n;
        }
    }
    KV_ASSERT(n < KV_GEO_RANGES_MAX);
    ranges[n] = range;
    return n + 1;
}

size_t kv_geo_cover(struct kv_geo_area *area, struct kv_geo_range ret_ranges[KV_GEO_RANGES_MAX])
{
    static const struct {
        int east, north;
    } around[] = {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
    struct grid grid;
    uint32_t last;
    size_t n = 0;

    set_reach(area);
    area->cosine = kv_cos(area->center.latitude * RADIANS);
    grid = choose_grid(area);
    last = (1u << grid.level) - 1;
    for (size_t i = 0; i < sizeof around / sizeof around[0]; i++) {
        const uint32_t x = (uint32_t)(grid.x + around[i].east) & last;
        const uint32_t y = (uint32_t)(grid.y + around[i].north) & last;

        if (grid.level > 1 && !reaches(area, grid, around[i].east, around[i].north)) {
            continue;
        }
        /* The last column and row also stand for the step after them. */
        for (uint32_t to_x = x; to_x <= x + (x == last); to_x++) {
            for (uint32_t to_y = y; to_y <= y + (y == last); to_y++) {
                n = add_cell(ret_ranges, n, (struct cell){to_x, to_y}, grid.level);
            }
        }
    }
    return n;
}
