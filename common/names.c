#include "common/names.h"

#include "common/status.h"

#include <stdlib.h>

enum { BUCKETS_MIN = 8 };

#define ODD_1 UINT64_C(0x9e3779b97f4a7c15)
#define ODD_2 UINT64_C(0xd6e8feb86659fd93)

/* A folded multiplication: the two halves of the product, combined. */
static uint64_t fold(uint64_t a, uint64_t b)
{
    const __uint128_t product = (__uint128_t)a * b;

    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* Takes 16 bytes a step. The table's address seeds both factors, so clients cannot compute names
 * that collide. */
static inline uint64_t hash_of(const struct kv_names *names, uint64_t scope, struct kv_slice text)
{
    const uint64_t seed = (uintptr_t)names * ODD_1;
    const uint8_t *p = text.data;
    uint64_t hash = ((uintptr_t)names + scope) * ODD_2;
    uint64_t first = 0, last = 0;
    size_t left = text.size;

    for (; left > 16; left -= 16, p += 16) {
        hash = fold(kv_get_u64(p) ^ seed, kv_get_u64(p + 8) ^ hash);
    }
    /* These loads may overlap. Together they cover all bytes that are left. */
    if (left >= 8) {
        first = kv_get_u64(p);
        last = kv_get_u64(p + left - 8);
    } else if (left >= 4) {
        first = kv_get_u32(p);
        last = kv_get_u32(p + left - 4);
    } else if (left > 0) {
        first = (uint64_t)p[0] << 8 | p[left / 2];
        last = p[left - 1];
    }
    return fold(fold(first ^ seed, last ^ hash) + text.size, ODD_1);
}

static struct kv_name **bucket_of(const struct kv_names *names, uint64_t hash)
{
    return &names->buckets[hash & (names->n_buckets - 1)];
}

struct kv_name *kv_names_find(const struct kv_names *names, uint64_t scope, struct kv_slice text)
{
    if (names->n == 0) {
        return NULL;
    }
    const uint64_t hash = hash_of(names, scope, text);

    return kv_names_search(*bucket_of(names, hash), hash, scope, text);
}

static void put(struct kv_names *names, struct kv_name *name)
{
    struct kv_name **bucket = bucket_of(names, name->hash);

    name->next = *bucket;
    *bucket = name;
}

static int grow(struct kv_names *names)
{
    const struct kv_names old = *names;
    const size_t n_buckets = old.n_buckets ? 2 * old.n_buckets : BUCKETS_MIN;
    struct kv_name **buckets = calloc(n_buckets, sizeof(struct kv_name *));

    if (!buckets) {
        return KV_NO_MEMORY;
    }
    names->buckets = buckets;
    names->n_buckets = n_buckets;
    for (size_t i = 0; i < old.n_buckets; i++) {
        for (struct kv_name *name = old.buckets[i], *next; name; name = next) {
            next = name->next;
            put(names, name);
        }
    }
    free(old.buckets);
    return 0;
}

int kv_names_add(struct kv_names *names, struct kv_name *name)
{
    /* A table that cannot grow gets longer chains. */
    if (names->n >= names->n_buckets && grow(names) != 0 && !names->buckets) {
        return KV_NO_MEMORY;
    }
    name->hash = hash_of(names, name->scope, name->text);
    put(names, name);
    names->n++;
    return 0;
}

void kv_names_remove(struct kv_names *names, struct kv_name *name)
{
    struct kv_name **link = bucket_of(names, name->hash);

    while (*link != name) {
        link = &(*link)->next;
    }
    *link = name->next;
    if (--names->n == 0) {
        kv_names_deinit(names);
    }
}

struct kv_name *kv_names_next(const struct kv_names *names, const struct kv_name *name)
{
    if (name && name->next) {
        return name->next;
    }
    for (size_t i = name ? (name->hash & (names->n_buckets - 1)) + 1 : 0; i < names->n_buckets;
         i++) {
        if (names->buckets[i]) {
            return names->buckets[i];
        }
    }
    return NULL;
}

void kv_names_deinit(struct kv_names *names)
{
    free(names->buckets);
    *names = (struct kv_names){0};
}
