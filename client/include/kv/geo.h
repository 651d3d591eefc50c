/* Places: members of a sorted set whose scores are positions on the earth, as in redis. A stored
 * position is within 0.4 m of the given one. kv/zset.h removes and counts places. Conventions
 * (status, threads, memory, retries): kv/client.h. Every call: KV_WRONG_TYPE when the key holds
 * something else; KV_UNSUPPORTED when a member of the cluster runs a kvd older than 0.10.0. */
#ifndef KV_GEO_H
#define KV_GEO_H

#include <kv/zset.h>

#ifdef __cplusplus
extern "C" {
#endif

struct kv_place {
    struct kv_bytes member;
    double longitude;  /* -180 to 180 degrees */
    double latitude;   /* -85.05112878 to 85.05112878 degrees */
    double distance_m; /* in results only */
};
struct kv_places {
    size_t n_places;
    struct kv_place *places;
    uint64_t stored;  /* of kv_geo_search with store: the members of that key */
    int64_t revision; /* of the store when this was answered */
    void *memory;     /* libkv's own */
};
/* Takes NULL. */
void kv_places_free(struct kv_places *places);

struct kv_geo_add_options {
    bool if_absent;  /* only new members */
    bool if_present; /* only members that are there */
    struct kv_call_options call;
};
/* Adds or moves places, all at one revision. options and ret_result may be NULL. KV_INVALID: a
 * position is out of range. */
int kv_geo_add(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_place *places,
               size_t n_places,
               const struct kv_geo_add_options *options,
               struct kv_zset_add_result *ret_result,
               struct kv_error *ret_error) KV_MUST_CHECK;

/* Returns the members that are there, in the order asked, with their distances from the first. */
int kv_geo_get(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_bytes *members,
               size_t n_members,
               const struct kv_get_options *options,
               struct kv_places *ret_places,
               struct kv_error *ret_error) KV_MUST_CHECK;

enum kv_geo_order { KV_GEO_NEAREST, KV_GEO_FARTHEST, KV_GEO_UNORDERED };

struct kv_geo_query {
    struct kv_place center; /* with from_member its member counts, else its position */
    bool from_member;
    double radius_m;
    bool in_box; /* width and height count, instead of the radius */
    double width_m;
    double height_m;
    enum kv_geo_order order;
    uint64_t limit;        /* 0: all */
    bool any;              /* stops when `limit` places are found, although nearer ones may exist */
    struct kv_bytes store; /* not empty: the places replace this key, and only `stored` is set */
    bool store_distances;  /* the stored scores are distances */
};
/* Finds the places in a circle or a box. KV_NOT_FOUND: the key is there, and the member at the
 * center is not. KV_TOO_LARGE: over the work limit, or over one reply. */
int kv_geo_search(struct kv_client *client,
                  struct kv_bytes key,
                  const struct kv_geo_query *query,
                  const struct kv_call_options *options,
                  struct kv_places *ret_places,
                  struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
