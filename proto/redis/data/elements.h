/* What the commands of hashes, lists, sets and sorted sets share. Each of these types has a file of
 * its own. */
#ifndef KV_FRONT_REDIS_ELEMENTS_H
#define KV_FRONT_REDIS_ELEMENTS_H

#include "proto/redis/command.h"
#include "proto/redis/cursors.h"
#include "proto/redis/glob.h"

/* --- for translate --- */

/* The bytes of the words from this one on, `step` words apart. NULL: no memory, which is answered.
 */
ProtobufCBinaryData *kv_redis_names(struct kv_redis_call *call,
                                    uint32_t first,
                                    uint32_t step,
                                    size_t *ret_n) KV_MUST_CHECK;
/* A number from 0 on. False: the word is none, which is answered. */
bool kv_redis_count(struct kv_redis_call *call, uint32_t word, uint64_t *ret_count) KV_MUST_CHECK;
/* The first key, to store a result in. An empty key is refused: the request would be a read. */
ProtobufCBinaryData kv_redis_store_key(struct kv_redis_call *call);
void kv_redis_arity_error(struct kv_redis_call *call);
/* How long a pop waits. False: the word is no such time, which is answered. */
bool kv_redis_timeout(struct kv_redis_call *call, uint32_t word, uint64_t *ret_ms) KV_MUST_CHECK;
/* The one condition of the transaction, on this key. Its operand is to be set. NULL: no memory,
 * which is answered. */
Kv__Compare *kv_redis_set_compare(struct kv_redis_call *call,
                                  Kv__Txn *txn,
                                  ProtobufCBinaryData key) KV_MUST_CHECK;

/* What SCAN and its kin leave out. */
struct kv_redis_filter {
    struct kv_slice pattern;
    Kv__KeyGlob *glob; /* the pattern, if the state machine matches it */
    struct kv_slice type;
    bool has_pattern, has_type;
    bool knows_json; /* the mark of a document decides its type */
    uint64_t limit;  /* 0: none */
    bool names_only; /* NOVALUES, NOSCORES */
    bool has_slot;
    int64_t slot;
    struct kv_redis_walk walk;
};

/* Redis returns a collection of up to so many elements in one page, whatever COUNT says. */
enum { KV_REDIS_SMALL_ZSET = 128, KV_REDIS_SMALL_MAP = 512 };

/* Reads the cursor in this word, and the options behind it into call->memo. False: they are wrong,
 * which is answered. */
bool kv_redis_begin_walk(struct kv_redis_call *call,
                         uint32_t word,
                         ProtobufCBinaryData *ret_cursor) KV_MUST_CHECK;
static inline const struct kv_redis_walk *kv_redis_walk_of(const struct kv_redis_call *call)
{
    return &((const struct kv_redis_filter *)call->memo)->walk;
}
/* Returns how many elements a step through a collection asks for. small: one of the two above. */
uint64_t kv_redis_walk_limit(const struct kv_redis_call *call, uint64_t small);

/* --- for render --- */

/* As kv_redis_write_cursor(), of a step through a collection. */
bool kv_redis_end_step(const struct kv_redis_call *call,
                       ProtobufCBinaryData last,
                       uint64_t rest,
                       struct kv_redis_out *out) KV_MUST_CHECK;
/* Makes the matcher of a walk's pattern. */
void kv_redis_begin_matching(const struct kv_redis_call *call, struct kv_redis_matcher *matcher);
/* Whether the walk gives this name or member. */
bool kv_redis_is_wanted(struct kv_redis_matcher *matcher, ProtobufCBinaryData name);
void kv_redis_write_bytes(struct kv_redis_out *out, ProtobufCBinaryData bytes);
void kv_redis_write_elements(const Kv__ElementsResult *result, struct kv_redis_out *out);
/* False: there are more elements than an answer holds. The error names the command that walks. */
bool kv_redis_is_whole(bool more, const char *walk, struct kv_redis_out *out) KV_MUST_CHECK;
/* How many there are, up to the limit; 0: there is none. */
void kv_redis_write_limited(uint64_t limit, size_t n, struct kv_redis_out *out);

#endif
