/* Bitmaps and HyperLogLogs. Both are strings, in the formats of redis. Conventions (status,
 * threads, memory, retries): kv/client.h. Every call: KV_WRONG_TYPE when a key holds something
 * else; KV_UNSUPPORTED when a member of the cluster runs a kvd older than 0.10.0. */
#ifndef KV_BITS_H
#define KV_BITS_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

/* --- bitmaps. Bit 0 is the highest bit of the first byte; bits after the end are 0. --- */

enum kv_bit_action {
    KV_BIT_GET,
    KV_BIT_SET, /* the result is the former number */
    KV_BIT_ADD, /* the result is the new number */
};
/* What happens to a number that does not fit into its field. */
enum kv_bit_overflow { KV_BIT_WRAP, KV_BIT_SATURATE, KV_BIT_FAIL };

/* An integer in a bitmap. {.offset = 7, .action = KV_BIT_SET, .value = 1} sets one bit. */
struct kv_bit_field {
    uint64_t offset; /* of its first bit */
    unsigned width;  /* 1 to 63 bits, or to 64 if signed; 0: one */
    bool is_signed;
    enum kv_bit_action action;
    int64_t value;
    enum kv_bit_overflow overflow;
};
struct kv_bit_result {
    int64_t number;
    bool done; /* false: KV_BIT_FAIL has left the field as it was */
};

/* Does the actions in order, at one revision. A change copies the whole string. ret_results (may be
 * NULL) has room for n_fields. KV_TOO_LARGE: the string would exceed 512 MiB, or a value-limit
 * below 8 MiB. */
int kv_bits(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_bit_field *fields,
            size_t n_fields,
            const struct kv_call_options *options,
            struct kv_bit_result *ret_results,
            struct kv_error *ret_error) KV_MUST_CHECK;
/* The same as a read. KV_INVALID: an action is not KV_BIT_GET. */
int kv_bits_get(struct kv_client *client,
                struct kv_bytes key,
                const struct kv_bit_field *fields,
                size_t n_fields,
                const struct kv_get_options *options,
                struct kv_bit_result *ret_results,
                struct kv_error *ret_error) KV_MUST_CHECK;

/* Bytes of a bitmap, both included. Negative positions count from the end. */
struct kv_bit_range {
    int64_t first;
    int64_t last;
    bool in_bits; /* the positions are bits */
};
/* Counts the bits that are 1. range NULL: all. */
int kv_bit_count(struct kv_client *client,
                 struct kv_bytes key,
                 const struct kv_bit_range *range,
                 const struct kv_get_options *options,
                 uint64_t *ret_count,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Finds the first such bit; *ret_offset is -1 if there is none. range NULL: all, and the zeros
 * after the end. */
int kv_bit_find(struct kv_client *client,
                struct kv_bytes key,
                bool bit,
                const struct kv_bit_range *range,
                const struct kv_get_options *options,
                int64_t *ret_offset,
                struct kv_error *ret_error) KV_MUST_CHECK;

enum kv_bit_operator { KV_BIT_OR, KV_BIT_AND, KV_BIT_XOR, KV_BIT_NOT /* of one key */ };
/* Replaces `store` by a string as long as the longest source; an empty result deletes it.
 * *ret_length (may be NULL): its bytes. */
int kv_bit_combine(struct kv_client *client,
                   enum kv_bit_operator operation,
                   struct kv_bytes store,
                   const struct kv_bytes *keys,
                   size_t n_keys,
                   const struct kv_call_options *options,
                   uint64_t *ret_length,
                   struct kv_error *ret_error) KV_MUST_CHECK;

/* --- HyperLogLogs count different elements in 12 KiB, with a standard error of 0.81 %. --- */

/* Creates the key when it is absent. *ret_changed (may be NULL): the estimate may have changed. */
int kv_hll_add(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_bytes *elements,
               size_t n_elements,
               const struct kv_call_options *options,
               bool *ret_changed,
               struct kv_error *ret_error) KV_MUST_CHECK;
/* Estimates the size of the union. An absent key is empty. */
int kv_hll_count(struct kv_client *client,
                 const struct kv_bytes *keys,
                 size_t n_keys,
                 const struct kv_get_options *options,
                 uint64_t *ret_count,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Adds the elements of the sources to `key`, which is created when it is absent. */
int kv_hll_merge(struct kv_client *client,
                 struct kv_bytes key,
                 const struct kv_bytes *sources,
                 size_t n_sources,
                 const struct kv_call_options *options,
                 struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
