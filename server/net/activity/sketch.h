/* The heaviest names of a stream, in fixed memory. Pure; not thread safe.
 *
 * A name belongs to one set of four places. A new name takes the place with the lowest score in its
 * set, and inherits that score (Space-Saving; Metwally, Agrawal and El Abbadi, 2005). So a name
 * with over a quarter of its set's weight keeps its place. Its counts are only its own, since it
 * came. */
#ifndef KV_NET_ACTIVITY_SKETCH_H
#define KV_NET_ACTIVITY_SKETCH_H

#include "server/net/activity/keys.h"

enum { KV_SKETCH_WAYS = 4 };

/* Estimates for all requests, not only those of the sample. */
struct kv_sketch_counts {
    float reads, writes, bytes, work_us;
    float variance; /* of reads + writes */
    float missed;   /* the most that they may lack, from before the name got its place */
};

struct kv_sketch_name {
    struct kv_sketch_counts now, before; /* the two halves of the window */
    bool is_topic, is_cut;
    uint8_t size;
    uint8_t bytes[KV_SHOWN_KEY_BYTES];
};

/* Zeros are an empty set. */
struct kv_sketch_set {
    uint64_t hashes[KV_SKETCH_WAYS]; /* 0: the place is free */
    float scores[KV_SKETCH_WAYS];
    struct kv_sketch_name names[KV_SKETCH_WAYS];
};

struct kv_sketch {
    struct kv_sketch_set *sets;
    size_t n_sets; /* a power of two */
};

struct kv_sketch_sample {
    struct kv_sketch_counts counts;
    float score;
    bool is_topic;
};

void kv_sketch_add(struct kv_sketch sketch,
                   struct kv_slice name,
                   const struct kv_sketch_sample *sample);
/* Begins the next half of the window, and forgets the oldest one. */
void kv_sketch_age(struct kv_sketch sketch);

#endif
