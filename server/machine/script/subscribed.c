#include "server/machine/script/subscribed.h"

#include "proto/redis/glob.h"

#include <xxhash.h>

/* A pattern stands for all channels that share so many of its first bytes. */
enum { START_BYTES = 4 };

static uint64_t bits_of(struct kv_slice bytes, bool is_start)
{
    const uint64_t hash = XXH3_64bits_withSeed(bytes.data, bytes.size, is_start);

    return UINT64_C(1) << hash % KV_SUBSCRIBED_BITS | UINT64_C(1)
                                                          << (hash >> 32) % KV_SUBSCRIBED_BITS;
}

static uint64_t bits_of_start(struct kv_slice name)
{
    return name.size < START_BYTES ? UINT64_MAX
                                   : bits_of(kv_slice_of(name.data, START_BYTES), true);
}

uint64_t kv_subscribed_bits(struct kv_slice name, bool is_pattern)
{
    return is_pattern ? bits_of_start(kv_slice_of(name.data, kv_redis_glob_prefix(name)))
                      : bits_of(name, false);
}

bool kv_subscribed_has(uint64_t filter, struct kv_slice channel)
{
    return (bits_of(channel, false) & ~filter) == 0 || (bits_of_start(channel) & ~filter) == 0;
}
