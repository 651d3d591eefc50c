/* XXH3 of long inputs with the vector instructions of this processor. The values are those of
 * xxhash.h, on any processor.
 *
 * libxxhash has its functions that choose the instructions only on x86, and only in some builds.
 * So they are weak symbols here. */
#ifndef KV_COMMON_XXH3_H
#define KV_COMMON_XXH3_H

#include <stddef.h>
#include <stdint.h>
#include <xxhash.h>

__attribute__((weak)) XXH64_hash_t
XXH3_64bits_withSeed_dispatch(const void *data, size_t size, XXH64_hash_t seed);
__attribute__((weak)) XXH_errorcode
XXH3_64bits_update_dispatch(XXH3_state_t *state, const void *data, size_t size);

/* XXH3 uses no vectors up to this size. */
enum { KV_XXH3_SHORT_BYTES = 240 };

static inline uint64_t kv_xxh3_seeded(const void *data, size_t size, uint64_t seed)
{
    return size > KV_XXH3_SHORT_BYTES && XXH3_64bits_withSeed_dispatch
               ? XXH3_64bits_withSeed_dispatch(data, size, seed)
               : XXH3_64bits_withSeed(data, size, seed);
}

/* Not for a file that defines XXH_INLINE_ALL: its state may differ from the library's. */
static inline void kv_xxh3_update(XXH3_state_t *state, const void *data, size_t size)
{
    (void)(XXH3_64bits_update_dispatch ? XXH3_64bits_update_dispatch(state, data, size)
                                       : XXH3_64bits_update(state, data, size));
}

#endif
