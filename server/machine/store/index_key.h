/* The key of a record in an index: one or two numbers of 8 bytes, big endian, and a name. */
#ifndef KV_MACHINE_INDEX_KEY_H
#define KV_MACHINE_INDEX_KEY_H

#include "common/bytes.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

struct kv_index_key {
    uint8_t *bytes; /* `small`, or memory of its own for a long name */
    uint8_t small[1024];
};

/* Returns the key, which is valid until kv_index_key_deinit(). */
static inline struct kv_slice kv_index_key_init(struct kv_index_key *key,
                                                const uint64_t *numbers,
                                                size_t n_numbers,
                                                struct kv_slice name)
{
    const size_t head = n_numbers * sizeof *numbers;
    const size_t size = head + name.size;

    key->bytes = size <= sizeof key->small ? key->small : kv_machine_alloc(size);
    for (size_t i = 0; i < n_numbers; i++) {
        kv_put_u64_be(key->bytes + i * sizeof *numbers, numbers[i]);
    }
    if (name.size > 0) {
        memcpy(key->bytes + head, name.data, name.size);
    }
    return kv_slice_of(key->bytes, size);
}

static inline void kv_index_key_deinit(struct kv_index_key *key)
{
    if (key->bytes != key->small) {
        free(key->bytes);
    }
}

#endif
