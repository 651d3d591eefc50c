/* What the commands of streams (stream.c), of their groups (stream_group.c) and XINFO
 * (stream_info.c) share. */
#ifndef KV_FRONT_REDIS_STREAM_H
#define KV_FRONT_REDIS_STREAM_H

#include "proto/redis/data/elements.h"

/* --- for translate --- */

/* What a word may be beside "ms-sequence" and "ms". */
enum kv_redis_id_form {
    KV_REDIS_ID_PLAIN,
    KV_REDIS_ID_OR_END, /* "-" and "+", the least and the greatest id */
    KV_REDIS_ID_MIN,    /* of a range: those, and "(id", which leaves the id out */
    KV_REDIS_ID_MAX,    /* the same; "ms" is the last id of that millisecond */
};

/* Returns the id in this word, in the arena. NULL: it is none, which is answered. */
Kv__StreamId *
kv_redis_id(struct kv_redis_call *call, uint32_t word, enum kv_redis_id_form form) KV_MUST_CHECK;
/* Returns the plain ids in n words. NULL as above. */
Kv__StreamId **kv_redis_ids(struct kv_redis_call *call, uint32_t first, size_t n) KV_MUST_CHECK;
/* Tells whether the word is a plain id. */
bool kv_redis_is_id(const struct kv_redis_call *call, uint32_t word);
/* Reads KEEPREF, DELREF or ACKED. False: the word is none of them. */
bool kv_redis_references(const struct kv_redis_call *call,
                         uint32_t word,
                         Kv__StreamReferences *ret_references);
/* As kv_redis_key(). False: no memory, which is answered. */
static inline bool
kv_redis_stream_key(struct kv_redis_call *call, uint32_t word, ProtobufCBinaryData *ret_key)
{
    *ret_key = kv_redis_key(call, word);
    return call->database == 0 || ret_key->data;
}
/* Makes call->request of a copy of the message of this command. */
void kv_redis_ask_with(struct kv_redis_call *call,
                       Kv__Request__CommandCase command,
                       const ProtobufCMessage *message);
/* Answers that the options of a subcommand are wrong. container: its name in capitals. */
void kv_redis_subcommand_error(struct kv_redis_call *call, const char *container);
/* Returns the position of the first key of XREAD or XREADGROUP. 0: the words have none. */
uint32_t kv_redis_first_stream(const struct kv_slice *words, uint32_t n_words);

/* --- for render --- */

/* NULL is 0-0. */
void kv_redis_write_id(struct kv_redis_out *out, const Kv__StreamId *id);
/* NULL is nil. */
void kv_redis_write_entry(struct kv_redis_out *out, const Kv__StreamEntry *entry);
void kv_redis_write_entries(struct kv_redis_out *out, Kv__StreamEntry *const *entries, size_t n);
/* Writes the time since `then_ms`, which is 0 if the clock was set back. */
void kv_redis_write_idle(struct kv_redis_out *out, int64_t now_ms, int64_t then_ms);
/* Writes the NOGROUP error of a command that does not tell an absent key from an absent group. */
void kv_redis_write_no_group(struct kv_redis_out *out,
                             struct kv_slice key,
                             struct kv_slice group,
                             const char *suffix);
/* Writes the error for NOT_FOUND of a subcommand with a key and a group. no_key: for the key. */
void kv_redis_write_missing(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            const char *no_key,
                            struct kv_redis_out *out);

#endif
