/* What the files of the commands of sorted sets share. */
#ifndef KV_FRONT_REDIS_ZSET_H
#define KV_FRONT_REDIS_ZSET_H

#include "proto/redis/data/elements.h"

/* False: the word is no number, which is answered. */
bool kv_redis_score(struct kv_redis_call *call, uint32_t word, double *ret_score) KV_MUST_CHECK;
/* Asks for the scores of the members from this word on. */
void kv_redis_ask_score(struct kv_redis_call *call, uint32_t first);
/* The score of the i-th member that was asked for; nil when it is absent. */
void kv_redis_write_score(const Kv__ZSetScoreResult *result, size_t i, struct kv_redis_out *out);

/* How members have their scores. */
enum kv_redis_scores {
    KV_REDIS_SCORES_NONE,
    KV_REDIS_SCORES_FLAT,
    KV_REDIS_SCORES_PAIRS, /* in protocol 3; flat in protocol 2 */
    KV_REDIS_SCORES_ALWAYS_PAIRS,
};
void kv_redis_write_members(const Kv__ZSetMembersResult *result,
                            enum kv_redis_scores scores,
                            struct kv_redis_out *out);

#endif
