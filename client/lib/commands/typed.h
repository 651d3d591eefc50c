/* Inside libkv: from a command's message to its result, for the typed calls.
 *
 * A command and its result have the same number in kv.proto, and all results of one message share a
 * place in the union of Kv__Reply: so one reader serves all commands with the same result. */
#ifndef KV_CLIENT_TYPED_H
#define KV_CLIENT_TYPED_H

#include "client/lib/blocking.h"
#include "common/arena.h"

#include <kv/elements.h>
#include <kv/hash.h>

/* Where a typed call goes, and how. */
struct kv_typed {
    struct kv_client *client;
    const struct kv_call_options *options; /* may be NULL */
    struct kv_error *error;                /* may be NULL */
};

/* Sends the command `number` with its message. On success the reply has its result; the caller owns
 * it. On failure *ret_reply is NULL. */
int kv_typed_call(const struct kv_typed *typed,
                  Kv__Request__CommandCase number,
                  void *message,
                  Kv__Reply **ret_reply) KV_MUST_CHECK;
/* The same for results of one number or none. ret_... may be NULL. */
int kv_typed_count(const struct kv_typed *typed,
                   Kv__Request__CommandCase number,
                   void *message,
                   uint64_t *ret_count) KV_MUST_CHECK;
int kv_typed_counter(const struct kv_typed *typed,
                     Kv__Request__CommandCase number,
                     void *message,
                     int64_t *ret_value) KV_MUST_CHECK;
int kv_typed_done(const struct kv_typed *typed,
                  Kv__Request__CommandCase number,
                  void *message) KV_MUST_CHECK;
/* The same for a command that has no result. */
int kv_typed_plain(const struct kv_typed *typed,
                   Kv__Request__CommandCase number,
                   void *message) KV_MUST_CHECK;

/* A reply, and the arrays of the result that is made of it. */
struct kv_typed_memory {
    Kv__Reply *reply;
    struct kv_arena arena;
    bool has_failed; /* an allocation */
};
/* Takes the reply, which may be NULL. NULL: no memory. */
struct kv_typed_memory *kv_typed_memory_new(Kv__Reply *reply);
/* Takes NULL. */
void kv_typed_memory_free(struct kv_typed_memory *memory);
/* Returns an array that lives as long as the memory. NULL: no memory, which kv_typed_finish tells.
 */
void *kv_typed_alloc(struct kv_typed_memory *memory, size_t n, size_t size);
/* As kv_typed_call, for a result with arrays; kv_typed_finish follows. */
int kv_typed_begin(const struct kv_typed *typed,
                   Kv__Request__CommandCase number,
                   void *message,
                   struct kv_typed_memory **ret_memory) KV_MUST_CHECK;
/* KV_NO_MEMORY: an allocation has failed, and the memory is freed. */
int kv_typed_finish(const struct kv_typed *typed, struct kv_typed_memory *memory) KV_MUST_CHECK;

/* Results about each of the n things that were asked about. */
struct kv_typed_present {
    size_t n_asked;
    bool *ret_present;
};
int kv_typed_present(const struct kv_typed *typed,
                     Kv__Request__CommandCase number,
                     void *message,
                     const struct kv_typed_present *present) KV_MUST_CHECK;
int kv_typed_elements(const struct kv_typed *typed,
                      Kv__Request__CommandCase number,
                      void *message,
                      struct kv_elements *ret_elements) KV_MUST_CHECK;

/* The values of names, which the result borrows. */
struct kv_typed_values {
    const struct kv_bytes *names;
    size_t n_names;
    struct kv_fields *ret_fields;
};
int kv_typed_values(const struct kv_typed *typed,
                    Kv__Request__CommandCase number,
                    void *message,
                    const struct kv_typed_values *values) KV_MUST_CHECK;

/* Gives a call without a deadline the time to wait for block_ms. KV_INVALID. */
int kv_typed_wait(uint64_t block_ms,
                  struct kv_call_options *call,
                  struct kv_error *ret_error) KV_MUST_CHECK;
int kv_typed_no_memory(const struct kv_typed *typed);
/* The bytes are borrowed, the array is the caller's to free; NULL: no memory. */
ProtobufCBinaryData *kv_typed_list(const struct kv_bytes *list, size_t n);

#endif
