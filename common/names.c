#include "common/names.h"

#include "common/status.h"

#include <stdlib.h>
#include <string.h>

enum { BUCKETS_MIN = 8 };

static uint64_t mix(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * UINT64_C(0x9e3779b97f4a7c15);
    hash = (hash ^ hash >> 32) * UINT64_C(0xd6e8feb86659fd93);
    return hash ^ hash >> 32;
}

/* The table's address is the seed, so clients cannot compute names that collide. */
static uint64_t hash_of(const struct kv_names *names, uint64_t scope, struct kv_slice text)
{
    uint64_t hash = mix(mix((uintptr_t)names, scope), text.size);

    for (size_t at = 0; at < text.size; at += sizeof hash) {
        uint64_t word = 0;

        memcpy(&word, text.data + at, text.size - at < sizeof word ? text.size - at : sizeof word);
        hash = mix(hash, word);
    }
    return hash;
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
    struct kv_name *name = *bucket_of(names, hash);

    while (name &&
           (name->hash != hash || name->scope != scope || !kv_slice_equal(name->text, text))) {
        name = name->next;
    }
    return name;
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
    const int status = names->n == names->n_buckets ? grow(names) : 0;

    if (status == 0) {
        name->hash = hash_of(names, name->scope, name->text);
        put(names, name);
        names->n++;
    }
    return status;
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
