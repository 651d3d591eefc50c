/* HyperLogLog in the format of redis, so that a string can move between the two.
 *
 * The header has 16 bytes: "HYLL", the form, three unused bytes, and a cached estimate (little
 * endian; stale if its highest bit is set). 16,384 registers follow in one of two forms:
 *
 *   dense    six bits each, from the lowest bit of a byte on
 *   sparse   runs: 00llllll           l + 1 registers of 0
 *                  01llllll llllllll  the same, for long runs
 *                  1vvvvvll           l + 1 registers of v + 1
 *
 * The same registers have many sparse forms. Runs are split and joined where redis does it, so
 * equal commands give equal bytes. Pure. */
#ifndef KV_MACHINE_HLL_H
#define KV_MACHINE_HLL_H

#include "common/bytes.h"

enum {
    KV_HLL_REGISTERS = 16384,
    KV_HLL_HEADER_BYTES = 16,
    KV_HLL_DENSE_BYTES = KV_HLL_HEADER_BYTES + KV_HLL_REGISTERS * 6 / 8,
    /* Valid, though neither kvd nor redis writes it: a long run for each register. */
    KV_HLL_BYTES_MAX = KV_HLL_HEADER_BYTES + KV_HLL_REGISTERS * 2,
};

/* Whether the string has a header, and the size of its form. The functions below need that. The
 * first three read only the header. */
bool kv_hll_has_header(struct kv_slice string);
bool kv_hll_is_dense(struct kv_slice string);
/* False: the cached estimate is stale. */
bool kv_hll_cached(struct kv_slice string, uint64_t *ret_estimate);
/* Raises each register to that of the string. False: the runs do not cover exactly all of them. */
bool kv_hll_unite(uint8_t registers[KV_HLL_REGISTERS], struct kv_slice string) KV_MUST_CHECK;
/* At most INT64_MAX. */
uint64_t kv_hll_estimate(const uint8_t registers[KV_HLL_REGISTERS]);
/* Estimates from the runs of a sparse string. False: as of kv_hll_unite(). */
bool kv_hll_estimate_sparse(struct kv_slice string, uint64_t *ret_estimate) KV_MUST_CHECK;

/* What an element asks of the dense form: a value for one of the registers in a group of bytes. */
enum { KV_HLL_GROUP_BYTES = 3 };
struct kv_hll_place {
    size_t offset; /* of the group in the string */
    unsigned index, value;
};
struct kv_hll_place kv_hll_place_of(struct kv_slice element);
/* Returns whether the register has risen. */
bool kv_hll_raise_group(uint8_t group[KV_HLL_GROUP_BYTES], unsigned index, unsigned value);
/* Marks the cached estimate as stale. False: it was so. */
bool kv_hll_mark_stale(uint8_t header[KV_HLL_HEADER_BYTES]);

/* A HyperLogLog that is being changed. */
struct kv_hll {
    uint8_t bytes[KV_HLL_BYTES_MAX];
    size_t size;
    uint64_t steps; /* runs and registers that were passed; the caller counts and resets them */
    /* A run near the last change, and its first register: a merge continues the search there. */
    size_t near_at;
    unsigned near_first;
};

/* Copies a string with a header; data NULL: an empty one. False: as of kv_hll_unite(). */
bool kv_hll_open(struct kv_hll *hll, struct kv_slice string) KV_MUST_CHECK;
/* Both return whether a register has risen. */
bool kv_hll_insert(struct kv_hll *hll, struct kv_slice element);
bool kv_hll_raise(struct kv_hll *hll, unsigned index, unsigned value);
void kv_hll_make_dense(struct kv_hll *hll);
/* Gives a dense one and the registers the higher value of each pair. */
void kv_hll_raise_dense(struct kv_hll *hll, uint8_t registers[KV_HLL_REGISTERS]);
/* Marks the cached estimate as stale, and returns the string. */
struct kv_slice kv_hll_finish(struct kv_hll *hll);

#endif
