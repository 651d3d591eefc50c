/* What the files of the commands share: how `translate` and `render` are written.
 *
 * A translate function looks at call->words and either asks the store (kv_redis_ask) or writes the
 * answer to call->out, also an error. What redis checks before it looks at the key is checked here,
 * in the same order, since clients get the first error. */
#ifndef KV_FRONT_REDIS_COMMAND_H
#define KV_FRONT_REDIS_COMMAND_H

#include "common/fiber.h"
#include "proto/bytes.h"
#include "proto/redis/host.h"
#include "proto/redis/row.h"
#include "proto/redis/table.h"

#define KV_REDIS_OOM "OOM command not allowed when used memory > 'maxmemory'."
#define KV_REDIS_EXEC_ABORT "EXECABORT Transaction discarded because of: "

#define KV_REDIS_DECLARE(name, arity, group, flags, needs, keys, translate, render, ...) \
    void kv_redis_translate_##translate(struct kv_redis_call *call);                     \
    void kv_redis_render_##render(                                                       \
        const struct kv_redis_call *call, const Kv__Reply *reply, struct kv_redis_out *out);
KV_REDIS_COMMAND_MAP(KV_REDIS_DECLARE)
#undef KV_REDIS_DECLARE

/* Of the machine: scripts get the commands and the answers of Redis 8. */
enum { KV_REDIS_8_VERSION = 11 };

/* Tells whether a script makes the call while the machine is older than this version. Nodes of an
 * earlier release may then run the same script, and the call must answer as it does there. */
static inline bool kv_redis_is_before(const struct kv_redis_call *call, uint32_t version)
{
    return call->host->is_of_machine && call->version < version;
}

/* Returns the active version of the state machine, as a script or the connection knows it. */
static inline uint32_t kv_redis_machine_version(const struct kv_redis_call *call)
{
    return call->host->is_of_machine ? call->version : call->client->machine_version;
}

/* Tells whether the node is a part of a Redis Cluster for its clients: from the trial of shards on.
 */
static inline bool kv_redis_is_sharded(const struct kv_redis_call *call)
{
    return call->client->shard_mode != KV__SHARD_MODE__SHARDS_OFF;
}

static inline const char *kv_redis_mode_name(const struct kv_redis_call *call)
{
    if (call->client->is_of_sentinel) {
        return "sentinel";
    }
    return kv_redis_is_sharded(call) ? "cluster" : "standalone";
}

/* Sets call->command from the words, and checks their number. False: it is answered. */
bool kv_redis_find_row(struct kv_redis_call *call) KV_MUST_CHECK;

/* Answers "client help" and its like. */
void kv_redis_write_help(const struct kv_redis_command *command, struct kv_redis_out *out);

/* --- pubsub.c --- */
/* A client of protocol 2 that has subscribed may do little else, which is answered. */
bool kv_redis_may_now(struct kv_redis_call *call) KV_MUST_CHECK;

/* --- cluster.c --- */
/* The Sentinel port has no data. False: the command is answered. */
bool kv_redis_sentinel_takes(struct kv_redis_call *call) KV_MUST_CHECK;
/* Tells whether the node is a replica for this client, and then gives its master. */
bool kv_redis_find_master(const struct kv_redis_call *call, struct kv_redis_node *ret_master);
/* Answers ROLE on the Sentinel port. */
void kv_redis_write_sentinel_role(const struct kv_redis_call *call);

/* --- group.c --- */
void kv_redis_render_group(struct kv_redis_group *group,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out);

/* --- introspect.c --- */
/* The n words of a command that are keys: `first`, then from `second` on, `step` words apart. */
struct kv_redis_key_words {
    uint32_t n, first, second, step;
};
/* Takes words that fit the arity. A wrong count of keys gives none. */
struct kv_redis_key_words kv_redis_key_words(const struct kv_redis_command *command,
                                             const struct kv_slice *words,
                                             uint32_t n_words);
static inline uint32_t kv_redis_key_word(const struct kv_redis_key_words *keys, uint32_t i)
{
    return i == 0 ? keys->first : keys->second + (i - 1) * keys->step;
}

/* --- json_render.c --- */
/* Writes the error of a reply that has Hint.json_error. */
void kv_redis_write_json_error(const Kv__Reply *reply, struct kv_redis_out *out);

/* --- key_flags.c --- */
/* Returns the key flags of a command for its first key, or for the others. The command is at word 2
 * of the call. */
uint32_t kv_redis_key_flags(const struct kv_redis_call *call,
                            const struct kv_redis_command *command,
                            bool is_first);
/* The same for any words, as in a key specification. */
uint32_t kv_redis_spec_flags(const struct kv_redis_command *command, bool is_first);

/* --- monitor.c --- */
void kv_redis_monitor_leave(struct kv_redis_client *client);

/* --- multi.c --- */
/* Within MULTI: keeps the command for EXEC and answers. False: it is one that runs at once. */
bool kv_redis_queue(struct kv_redis_call *call) KV_MUST_CHECK;
/* The last step of that, which may pause for a long command. */
void kv_redis_queue_words(struct kv_redis_call *call);
/* Forgets what WATCH and MULTI have kept. */
void kv_redis_forget(struct kv_redis_client *client);

/* --- numbers.c --- */
/* As kv_redis_parse_double(), also of a word with all the digits that a double has. */
bool kv_redis_parse_score(const struct kv_redis_call *call,
                          struct kv_slice word,
                          double *ret_value) KV_MUST_CHECK;

/* --- slices.c --- */
/* Runs the command's `translate`, or the next slice of it. Sets call->is_partial. */
void kv_redis_translate_slice(struct kv_redis_call *call);

/* --- scan.c --- */
/* Notes whether another piece of the flush follows this reply. False: there are too many pieces. */
bool kv_redis_plan_piece(const struct kv_redis_call *call, const Kv__Reply *reply) KV_MUST_CHECK;
/* Tells whether the call is a flush of which a piece is done. */
bool kv_redis_flush_has_deleted(const struct kv_redis_call *call);

/* --- for translate --- */

/* Marks the work on one word, where a translation may pause. That of a script has few words. */
static inline void kv_redis_step(const struct kv_redis_call *call)
{
    if (kv_fiber_steps != 0 && !call->host->is_of_machine) {
        kv_fiber_step();
    }
}

/* Makes call->request with this command, and returns the command's message, initialised. NULL: no
 * memory, which is answered.
 *
 *     Kv__Get *get = kv_redis_ask(call, KV__REQUEST__COMMAND_GET, &kv__get__descriptor); */
void *kv_redis_ask(struct kv_redis_call *call,
                   Kv__Request__CommandCase command,
                   const ProtobufCMessageDescriptor *message) KV_MUST_CHECK;
/* The same as an operation of call->request, which is this transaction of up to n operations. */
void *kv_redis_add_operation(struct kv_redis_call *call,
                             Kv__Txn *txn,
                             size_t n,
                             Kv__Request__CommandCase command,
                             const ProtobufCMessageDescriptor *message) KV_MUST_CHECK;
/* As kv_redis_ask(), for a dialog: `step` gets the reply, and asks again or answers. */
void *kv_redis_ask_step(struct kv_redis_call *call,
                        Kv__Request__CommandCase command,
                        const ProtobufCMessageDescriptor *message,
                        void (*step)(struct kv_redis_call *, const Kv__Reply *)) KV_MUST_CHECK;
/* Memory until the answer; NULL as above. */
void *kv_redis_alloc(struct kv_redis_call *call, size_t size) KV_MUST_CHECK;
/* The same, with a word as a string; "": it has a null byte. */
char *kv_redis_string(struct kv_redis_call *call, uint32_t word) KV_MUST_CHECK;
/* Puts the prefix of a database before a name. data NULL: no memory, which is answered. */
ProtobufCBinaryData
kv_redis_key_in(struct kv_redis_call *call, uint8_t database, struct kv_slice name);
/* Returns the key that this word names in a database, ... */
ProtobufCBinaryData kv_redis_key_at(struct kv_redis_call *call, uint8_t database, uint32_t word);
/* ... and in the client's. */
static inline ProtobufCBinaryData kv_redis_key(struct kv_redis_call *call, uint32_t word)
{
    return kv_redis_key_at(call, call->database, word);
}
/* Takes the prefix of a database from a key, and returns the database. */
uint8_t kv_redis_split_key(struct kv_slice *key);
/* Whether names of database 0 that begin so can be keys of another database. */
bool kv_redis_reaches_databases(struct kv_slice prefix);
/* The name of a key of the client's database. */
struct kv_slice kv_redis_name_of(const struct kv_redis_call *call, ProtobufCBinaryData key);
/* The keys from this word on, `step` words apart. NULL: no memory, which is answered. */
ProtobufCBinaryData *kv_redis_keys(struct kv_redis_call *call,
                                   uint32_t first,
                                   uint32_t step,
                                   size_t *ret_n) KV_MUST_CHECK;
/* The bytes of a word. */
static inline ProtobufCBinaryData kv_redis_bytes(const struct kv_redis_call *call, uint32_t word)
{
    kv_redis_step(call);
    return kv_proto_of_slice(call->words[word]);
}
/* As kv_redis_word_is(). */
static inline bool kv_redis_is(const struct kv_redis_call *call, uint32_t word, const char *name)
{
    kv_redis_step(call);
    return kv_redis_word_is(call->words[word], name);
}
/* Takes the word as the client's name, library or version, and keeps it there. False: it is none,
 * which is answered. */
bool kv_redis_set_name(struct kv_redis_call *call, uint32_t word, char *name) KV_MUST_CHECK;
/* False: it is none, which is answered as redis does. */
bool kv_redis_integer(struct kv_redis_call *call, uint32_t word, int64_t *ret_value) KV_MUST_CHECK;
/* The same of a time-out in milliseconds. */
bool kv_redis_time_ms(struct kv_redis_call *call, uint32_t word, int64_t *ret_ms) KV_MUST_CHECK;
/* False: the pattern is too long, which is answered. */
bool kv_redis_check_pattern(struct kv_redis_call *call, struct kv_slice pattern) KV_MUST_CHECK;
/* For words, from this one on, that are each compared with a whole table. False: they are too many,
 * which is answered. */
bool kv_redis_check_names(struct kv_redis_call *call, uint32_t first) KV_MUST_CHECK;
/* Answers "ERR syntax error". */
void kv_redis_syntax_error(struct kv_redis_call *call);
/* Answers that a time is none that a key can have. */
void kv_redis_expire_error(struct kv_redis_call *call);

/* --- for render --- */

/* Writes the error for the code of a reply. */
void kv_redis_write_failure(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out);
/* As TYPE says it. */
const char *kv_redis_type_name(Kv__Type type, bool is_json);

#endif
