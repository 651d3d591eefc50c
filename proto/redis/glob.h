/* Patterns of redis: * any bytes, ? one byte, [a-z] and [^a-z] one of a set, \ takes the next one
 * as it is. Pure; any thread. */
#ifndef KV_FRONT_REDIS_GLOB_H
#define KV_FRONT_REDIS_GLOB_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/status.h"

/* Steps of matching that take as long as a step of a fiber. */
enum { KV_REDIS_GLOB_FIBER_STEP = 512 };

enum { KV_REDIS_MATCHER_WORDS = KV_REDIS_PATTERN_BYTES_MAX / 64 + 1 };

/* One pattern for many texts. It follows all places of the pattern at once, as bits (Baeza-Yates
 * and Gonnet, "A new approach to text searching"). So a byte of a text takes one step for 64
 * places, and a pass over the pattern when the matcher first meets its value. 34 KiB. */
struct kv_redis_matcher {
    struct kv_slice pattern;
    size_t n_places; /* single bytes, ? and sets */
    size_t n_words;
    uint64_t steps;                         /* since the last kv_fiber_step() */
    uint64_t stays[KV_REDIS_MATCHER_WORDS]; /* a star stands before this place */
    bool is_known[256];
    uint64_t passes[256][KV_REDIS_MATCHER_WORDS]; /* the byte leads from this place to the next */
};

/* Borrows the pattern, which has at most KV_REDIS_PATTERN_BYTES_MAX. */
void kv_redis_matcher_init(struct kv_redis_matcher *matcher, struct kv_slice pattern);
/* May pause a fiber. On one that is abandoned nothing matches. */
bool kv_redis_matcher_accepts(struct kv_redis_matcher *matcher, struct kv_slice text);

/* Matches one text, and takes at most the product of the two sizes: the caller bounds that. May
 * pause a fiber. */
bool kv_redis_glob(struct kv_slice pattern, struct kv_slice text);
/* The bytes with which each text begins that matches: so many of the pattern's. */
size_t kv_redis_glob_prefix(struct kv_slice pattern);
/* Appends a pattern of kv.proto's Subscribe that matches the same texts. KV_TOO_LARGE,
 * KV_NO_MEMORY. */
int kv_redis_glob_to_topic(struct kv_slice pattern, struct kv_buf *to) KV_MUST_CHECK;

#endif
