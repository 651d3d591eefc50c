#include "server/machine/coordination/stagings.h"

#include "common/assert.h"
#include "common/memory/blocks.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* Leaves out the request's bytes. They enter the state hash as the keys that the request writes. */
static uint64_t hash_of(const struct kv_staging *staging)
{
    uint8_t numbers[32];

    kv_put_u64(numbers, staging->id);
    kv_put_u64(numbers + 8, (uint64_t)staging->deadline_ms);
    kv_put_u64(numbers + 16, staging->received_bytes);
    kv_put_u64(numbers + 24, staging->bytes->size);
    return XXH3_64bits_withSeed(staging->bytes->prefix.data,
                                staging->bytes->prefix.size,
                                XXH3_64bits(numbers, sizeof numbers));
}

static void release(const struct kv_staging *staging)
{
    if (--staging->bytes->references == 0) {
        kv_blocks_free_later(staging->bytes);
    }
}

void kv_stagings_deinit(struct kv_stagings *stagings)
{
    for (size_t i = 0; i < stagings->n; i++) {
        release(&stagings->all[i]);
    }
    free(stagings->all);
    *stagings = (struct kv_stagings){0};
}

struct kv_staging *
kv_stagings_add(struct kv_stagings *stagings, uint64_t id, uint64_t size, struct kv_slice prefix)
{
    struct kv_staging staging = {.id = id};

    KV_ASSERT(stagings->n < KV_STAGINGS_MAX && size > 0 && size <= KV_STAGED_BYTES_MAX);
    KV_ASSERT(stagings->n == 0 || stagings->all[stagings->n - 1].id < id);
    /* The pages of the request cost nothing until its pieces come. */
    staging.bytes = kv_machine_alloc(sizeof *staging.bytes + size + prefix.size);
    *staging.bytes = (struct kv_staged_bytes){
        .references = 1, .prefix = {staging.bytes->request + size, prefix.size}, .size = size};
    if (!stagings->all) {
        stagings->all = kv_machine_alloc(KV_STAGINGS_MAX * sizeof *stagings->all);
    }
    if (prefix.size > 0) {
        memcpy(staging.bytes->request + size, prefix.data, prefix.size);
    }
    stagings->reserved_bytes += kv_staging_cost(size);
    stagings->hash += hash_of(&staging);
    stagings->all[stagings->n] = staging;
    return &stagings->all[stagings->n++];
}

struct kv_staging *kv_stagings_find(const struct kv_stagings *stagings, uint64_t id)
{
    for (size_t i = 0; i < stagings->n; i++) {
        if (stagings->all[i].id == id) {
            return &stagings->all[i];
        }
    }
    return NULL;
}

void kv_stagings_append(struct kv_stagings *stagings,
                        struct kv_staging *staging,
                        struct kv_slice piece,
                        int64_t deadline_ms)
{
    KV_ASSERT(piece.size <= staging->bytes->size - staging->received_bytes);
    stagings->hash -= hash_of(staging);
    if (piece.size > 0) {
        memcpy(staging->bytes->request + staging->received_bytes, piece.data, piece.size);
    }
    staging->received_bytes += piece.size;
    staging->deadline_ms = deadline_ms;
    stagings->hash += hash_of(staging);
}

void kv_stagings_remove(struct kv_stagings *stagings, struct kv_staging *staging)
{
    const size_t at = (size_t)(staging - stagings->all);

    KV_ASSERT(at < stagings->n);
    stagings->reserved_bytes -= kv_staging_cost(staging->bytes->size);
    stagings->hash -= hash_of(staging);
    release(staging);
    memmove(staging, staging + 1, (--stagings->n - at) * sizeof *staging);
}

void kv_stagings_expire(struct kv_stagings *stagings, int64_t now_ms)
{
    for (size_t i = stagings->n; i > 0; i--) {
        if (stagings->all[i - 1].deadline_ms <= now_ms) {
            KV_REACHED("staging-expired");
            kv_stagings_remove(stagings, &stagings->all[i - 1]);
        }
    }
}

int64_t kv_stagings_next_due_ms(const struct kv_stagings *stagings)
{
    int64_t due_ms = INT64_MAX;

    for (size_t i = 0; i < stagings->n; i++) {
        due_ms = stagings->all[i].deadline_ms < due_ms ? stagings->all[i].deadline_ms : due_ms;
    }
    return due_ms;
}

uint64_t kv_stagings_bytes_under(const struct kv_stagings *stagings, struct kv_slice prefix)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < stagings->n; i++) {
        if (kv_slice_has_prefix(stagings->all[i].bytes->prefix, prefix)) {
            bytes += stagings->all[i].bytes->size;
        }
    }
    return bytes;
}

int kv_stagings_copy(const struct kv_stagings *stagings, struct kv_stagings *ret_copy)
{
    struct kv_staging *all = stagings->n > 0 ? malloc(stagings->n * sizeof *all) : NULL;

    if (stagings->n > 0 && !all) {
        return KV_NO_MEMORY;
    }
    for (size_t i = 0; i < stagings->n; i++) {
        all[i] = stagings->all[i];
        all[i].bytes->references++;
    }
    *ret_copy = *stagings;
    ret_copy->all = all;
    return 0;
}

void kv_stagings_check_invariants(const struct kv_stagings *stagings)
{
    uint64_t bytes = 0, hash = 0;

    for (size_t i = 0; i < stagings->n; i++) {
        const struct kv_staging *staging = &stagings->all[i];

        KV_ASSERT(i == 0 || staging[-1].id < staging->id);
        KV_ASSERT(staging->received_bytes <= staging->bytes->size);
        bytes += kv_staging_cost(staging->bytes->size);
        hash += hash_of(staging);
    }
    KV_ASSERT(bytes == stagings->reserved_bytes && hash == stagings->hash);
}
