/* How often keys were used, for the LFU policies (docs/internals/eviction.md). It is part of the
 * state. Core thread.
 *
 * A *level* is a logarithmic count of uses. Levels 1 to 4 are exact, and then two levels double the
 * count. The table has levels by the hashes of keys, so it also remembers evicted keys. A *bucket*
 * is one cache line of entries, the last raised first. A new entry replaces the lowest of its
 * bucket. Each use pays for *aging*, which halves the counts of one bucket after the other.
 *
 * The table grows by one page at a time (linear hashing). A copy shares the pages until they
 * change.
 *
 * M21: an entry is 0, or has a level and lies in the page that its tag selects. `hash` is the sum
 * over the entries and their places. */
#ifndef KV_MACHINE_FREQUENCIES_H
#define KV_MACHINE_FREQUENCIES_H

#include "common/bytes.h"
#include "common/status.h"

enum {
    KV_FREQUENCY_LEVEL_MAX = 63,
    KV_FREQUENCY_PAGE_BYTES = 16384,
    KV_FREQUENCY_PAGES_MAX = 1 << 18, /* leaves 8 bits of a tag to tell keys apart */
};

struct kv_frequency_page;

/* All zeros: the table has no page, and counts nothing. */
struct kv_frequencies {
    struct kv_frequency_page **pages;
    size_t n_pages;
    uint64_t n_uses; /* its quotient selects the bucket that ages next */
    uint64_t hash;
    uint64_t replaced_bytes; /* of pages that only copies still have; not of the state */
};

void kv_frequencies_clear(struct kv_frequencies *table);
uint64_t kv_frequency_hash(struct kv_slice key);
/* Returns how many uses raise a level by one, on average. A power of two. */
uint64_t kv_frequency_step(unsigned level);

void kv_frequencies_prefetch(const struct kv_frequencies *table, uint64_t hash);
unsigned kv_frequencies_level(const struct kv_frequencies *table, uint64_t hash);
void kv_frequencies_raise(struct kv_frequencies *table, uint64_t hash);
/* Adds or removes a bounded number of pages, towards the size for so many keys. */
void kv_frequencies_resize(struct kv_frequencies *table, uint64_t n_keys);
uint64_t kv_frequencies_bytes(const struct kv_frequencies *table);
uint64_t kv_frequencies_state_hash(const struct kv_frequencies *table);
/* Returns whether M21 holds. */
bool kv_frequencies_are_sound(const struct kv_frequencies *table);

/* --- snapshots --- */
/* Another thread may read the copy. KV_NO_MEMORY. */
int kv_frequencies_copy(const struct kv_frequencies *table,
                        struct kv_frequencies *ret_copy) KV_MUST_CHECK;
void kv_frequencies_release(struct kv_frequencies *table, struct kv_frequencies *copy);
void kv_frequencies_write_page(const struct kv_frequencies *table,
                               size_t index,
                               uint8_t out[static KV_FREQUENCY_PAGE_BYTES]);
void kv_frequencies_append_page(struct kv_frequencies *table,
                                const uint8_t in[static KV_FREQUENCY_PAGE_BYTES]);

#endif
