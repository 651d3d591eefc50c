/* Questions to the Redis ports of the other members, for cursors and for CLIENT. A question is the
 * only request of a dialog. Its first byte tells what follows:
 *
 *   'P'  a user's id (u64) and the number of a place (u64). The answer is that place.
 *   'C'  the words of CLIENT LIST, KILL or UNBLOCK, each after its size (u32). The answer is the
 *        lines of the list, or a count (u64).
 *
 * server/api/redis/resp_ties.c has two more, for CLIENT TRACKING.
 *
 * A member that has nothing, or does not know the first byte, gives an empty answer. */
#ifndef KV_PROTO_REDIS_PEERS_H
#define KV_PROTO_REDIS_PEERS_H

#include "proto/redis/redis.h"

/* These make the call such a dialog. Without memory the call is answered. `step` gets the answers
 * that are not empty as the elements of reply->key_random; `more` tells that a member was silent.
 */
void kv_redis_ask_for_place(struct kv_redis_call *call,
                            uint64_t number,
                            void (*step)(struct kv_redis_call *, const Kv__Reply *));
void kv_redis_ask_for_clients(struct kv_redis_call *call,
                              void (*step)(struct kv_redis_call *, const Kv__Reply *));

/* Appends the answer to a question. Any thread. KV_INVALID, KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_redis_answer_peer(struct kv_redis_host *host,
                         struct kv_slice question,
                         struct kv_buf *to) KV_MUST_CHECK;

/* --- client_list.c --- */
/* The same for a call of CLIENT, which has no client. */
int kv_redis_answer_for_clients(struct kv_redis_call *call, struct kv_buf *to) KV_MUST_CHECK;

#endif
