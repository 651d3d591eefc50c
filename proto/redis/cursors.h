/* Cursors of SCAN, HSCAN, SSCAN and ZSCAN (docs/internals/redis.md#cursors).
 *
 * A cursor is the number of a *place*, and a count of its walk's restarts. A place has the last
 * name of a page, after the walk's progress. A node numbers the places of its port and of reads. A
 * logged script numbers a place by its hash. */
#ifndef KV_PROTO_REDIS_CURSORS_H
#define KV_PROTO_REDIS_CURSORS_H

#include "proto/redis/redis.h"

/* A number is this tag, an origin of 6 bits, and a count. Numbers of machine versions before 13
 * have no tag, and their places have only the name. */
#define KV_REDIS_PLACE_TAG (UINT64_C(1) << 62)
enum { KV_REDIS_PLACE_COUNT_BITS = 35, KV_REDIS_PLACE_ORIGINS = 64, KV_REDIS_ORIGIN_LOG = 0 };
enum { KV_REDIS_OLD_PLACE_BITS = 50 };

static inline uint64_t kv_redis_origin_of_node(uint64_t node_id)
{
    return 1 + node_id % (KV_REDIS_PLACE_ORIGINS - 1);
}

/* Uses the low bits of the count. */
static inline uint64_t kv_redis_place_number(uint64_t origin, uint64_t count)
{
    return KV_REDIS_PLACE_TAG | origin << KV_REDIS_PLACE_COUNT_BITS |
           count % (UINT64_C(1) << KV_REDIS_PLACE_COUNT_BITS);
}

/* A place in two parts. progress is empty before machine version 13. */
struct kv_redis_place {
    struct kv_slice progress, name;
};

/* --- places.c: the node's table. Any thread. --- */

/* Returns the number of the place, which one more walk has now. 0: no memory. */
uint64_t kv_redis_keep_place(struct kv_redis_host *host,
                             uint64_t user_id,
                             struct kv_redis_place place) KV_MUST_CHECK;
/* The same for a place that a peer or a logged script has numbered. Without memory it is lost. */
void kv_redis_adopt_place(struct kv_redis_host *host,
                          uint64_t user_id,
                          uint64_t number,
                          struct kv_slice place);
/* Appends the place to `to`, which may be NULL. False: it is dropped, or of another node or user.
 */
bool kv_redis_peek_place(struct kv_redis_host *host,
                         uint64_t user_id,
                         uint64_t number,
                         struct kv_buf *to);
/* The same for a walk that continues, so that the place may be dropped sooner. */
bool kv_redis_find_place(struct kv_redis_host *host,
                         uint64_t user_id,
                         uint64_t number,
                         struct kv_buf *to);
void kv_redis_forget_places(struct kv_redis_host *host);

/* --- cursors.c --- */

/* One step of a walk. */
struct kv_redis_walk {
    bool has_progress; /* from machine version 13 on */
    bool is_first;     /* it has no place */
    uint8_t n_restarts;
    uint8_t n_steps;     /* modulo 256 */
    uint8_t n_doublings; /* of its pages */
    uint32_t rest_max;   /* elements that may be left if the walk makes progress; 0: unknown */
};

/* Asks the other members for a place that the call needs and the node lacks. False: there is no
 * need, or no way. */
bool kv_redis_fetch_place(struct kv_redis_call *call) KV_MUST_CHECK;
/* Gives a script the places of the cursors among its keys and arguments. */
void kv_redis_attach_places(struct kv_redis_call *call, Kv__Script *script);
/* Reads the cursor in this word. The walk continues after *ret_name; empty: from the start. False:
 * the call is answered, or is a dialog that fetches the place. */
bool kv_redis_find_cursor(struct kv_redis_call *call,
                          uint32_t word,
                          struct kv_redis_walk *ret_walk,
                          ProtobufCBinaryData *ret_name) KV_MUST_CHECK;
/* Returns the limit of the step's page. count: the limit beside no writer. */
uint64_t kv_redis_walk_page(const struct kv_redis_walk *walk, uint64_t count);

struct kv_redis_page_end {
    ProtobufCBinaryData name; /* empty: the walk has ended */
    uint64_t rest;            /* elements after it; 0: unknown */
    uint64_t count;           /* as above */
};

/* Writes the head of a step's answer: an array of two, and the cursor. False: an error is written.
 */
bool kv_redis_write_cursor(const struct kv_redis_call *call,
                           const struct kv_redis_walk *walk,
                           struct kv_redis_page_end end,
                           struct kv_redis_out *out) KV_MUST_CHECK;

#endif
