#include "server/machine/store/cache/frequencies.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "common/math/xxh3.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

/* These change only with a version of the machine. */
enum {
    LEVEL_BITS = 6, /* of an entry; the other 26 are its tag, the low bits of the key's hash */
    EXACT_LEVELS = 4,
    BUCKET_ENTRIES = 16,
    PAGE_BUCKETS = 256,
    PAGE_KEYS = PAGE_BUCKETS * BUCKET_ENTRIES / 2,
    USES_PER_AGING = 256, /* of a bucket: a count halves after 32 uses for each key of the cache */
    RESIZED_PAGES_MAX = 32,
};

typedef uint32_t bucket_t[BUCKET_ENTRIES];

struct kv_frequency_page {
    alignas(sizeof(bucket_t)) bucket_t buckets[PAGE_BUCKETS];
    size_t n_owners; /* the table and its copies */
};
static_assert(sizeof(bucket_t) * PAGE_BUCKETS == KV_FREQUENCY_PAGE_BYTES);
static_assert(KV_FREQUENCY_LEVEL_MAX == (1 << LEVEL_BITS) - 1);

static unsigned level_of(uint32_t entry)
{
    return entry & KV_FREQUENCY_LEVEL_MAX;
}

uint64_t kv_frequency_hash(struct kv_slice key)
{
    return kv_xxh3_seeded(key.data, key.size, 0);
}

uint64_t kv_frequency_step(unsigned level)
{
    return level < EXACT_LEVELS ? 1 : UINT64_C(2) << (level - EXACT_LEVELS) / 2;
}

/* ---------------------------------------------------------------- pages */

/* Returns the power of two at or below n, which is not 0. */
static size_t floor_power(size_t n)
{
    return (size_t)1 << (63 - __builtin_clzll(n));
}

static size_t page_of(size_t n_pages, uint64_t tag)
{
    const size_t half = floor_power(n_pages);
    const size_t page = tag & (2 * half - 1);

    return page < n_pages ? page : page - half;
}

/* Buckets are numbered through all pages. */
static size_t bucket_of(const struct kv_frequencies *table, uint64_t hash)
{
    return page_of(table->n_pages, hash) * PAGE_BUCKETS + (hash >> 32) % PAGE_BUCKETS;
}

static uint32_t *bucket_at(const struct kv_frequencies *table, size_t bucket)
{
    return table->pages[bucket / PAGE_BUCKETS]->buckets[bucket % PAGE_BUCKETS];
}

/* An empty bucket has the hash 0. */
static uint64_t hash_bucket(const uint32_t *entries, size_t bucket)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < BUCKET_ENTRIES; i++) {
        sum += entries[i] * (UINT64_C(0x9e3779b97f4a7c15) >> i | 1);
    }
    return (sum ^ sum >> 29) * (2 * bucket + 1);
}

static struct kv_frequency_page *new_page(void)
{
    struct kv_frequency_page *page = aligned_alloc(alignof(typeof(*page)), sizeof *page);

    if (!page) {
        kv_out_of_memory("the frequencies of keys");
    }
    *page = (struct kv_frequency_page){.n_owners = 1};
    return page;
}

static void add_page(struct kv_frequencies *table)
{
    const size_t n = table->n_pages;

    if (n == 0 || n == floor_power(n)) {
        struct kv_frequency_page **pages = kv_machine_alloc(2 * (n + 1) * sizeof *pages);

        for (size_t i = 0; i < n; i++) {
            pages[i] = table->pages[i];
        }
        free((void *)table->pages);
        table->pages = pages;
    }
    table->pages[table->n_pages++] = new_page();
}

static void leave_page(struct kv_frequencies *table, struct kv_frequency_page *page)
{
    if (--page->n_owners == 0) {
        free(page);
    } else {
        table->replaced_bytes += sizeof *page;
    }
}

static void write_bucket(struct kv_frequencies *table, size_t bucket, const bucket_t entries)
{
    struct kv_frequency_page **page = &table->pages[bucket / PAGE_BUCKETS];

    if ((*page)->n_owners > 1) {
        struct kv_frequency_page *own = new_page();

        memcpy(own->buckets, (*page)->buckets, sizeof own->buckets);
        leave_page(table, *page);
        *page = own;
    }
    table->hash += hash_bucket(entries, bucket) - hash_bucket(bucket_at(table, bucket), bucket);
    memcpy(bucket_at(table, bucket), entries, sizeof(bucket_t));
}

void kv_frequencies_clear(struct kv_frequencies *table)
{
    for (size_t i = 0; i < table->n_pages; i++) {
        leave_page(table, table->pages[i]);
    }
    free((void *)table->pages);
    *table = (struct kv_frequencies){.replaced_bytes = table->replaced_bytes};
}

uint64_t kv_frequencies_bytes(const struct kv_frequencies *table)
{
    return table->n_pages * sizeof(struct kv_frequency_page) + table->replaced_bytes;
}

/* ---------------------------------------------------------------- levels */

/* Returns the place of the entry with the tag of `entry`, or else that of the last lowest one. */
static size_t place_of(const uint32_t *entries, uint32_t entry)
{
    size_t lowest = 0;

    for (size_t i = 0; i < BUCKET_ENTRIES; i++) {
        if ((entries[i] ^ entry) <= KV_FREQUENCY_LEVEL_MAX) {
            return i;
        }
        lowest = level_of(entries[i]) <= level_of(entries[lowest]) ? i : lowest;
    }
    return lowest;
}

static void put_first(bucket_t entries, uint32_t entry)
{
    memmove(entries + 1, entries, place_of(entries, entry) * sizeof *entries);
    entries[0] = entry;
}

void kv_frequencies_prefetch(const struct kv_frequencies *table, uint64_t hash)
{
    if (table->n_pages > 0) {
        __builtin_prefetch(bucket_at(table, bucket_of(table, hash)));
    }
}

unsigned kv_frequencies_level(const struct kv_frequencies *table, uint64_t hash)
{
    const uint32_t tag = (uint32_t)hash << LEVEL_BITS;
    const uint32_t *entries;
    uint32_t level = 0;

    if (table->n_pages == 0) {
        return 0;
    }
    entries = bucket_at(table, bucket_of(table, hash));
    for (size_t i = 0; i < BUCKET_ENTRIES; i++) {
        level |= (entries[i] ^ tag) <= KV_FREQUENCY_LEVEL_MAX ? entries[i] ^ tag : 0;
    }
    return level;
}

/* An odd count is rounded up in every other round, so that a single use is not always forgotten. */
static void age(struct kv_frequencies *table, uint64_t turn)
{
    const size_t n_buckets = table->n_pages * PAGE_BUCKETS;
    const size_t bucket = turn % n_buckets;
    bucket_t entries;

    for (size_t i = 0; i < BUCKET_ENTRIES; i++) {
        const uint32_t entry = bucket_at(table, bucket)[i];
        const unsigned level = level_of(entry);
        const unsigned rounding = ((entry >> 31) + turn / n_buckets) % 2;
        const unsigned halved = level >= EXACT_LEVELS ? level - 2 : (level + rounding) / 2;

        entries[i] = halved > 0 ? entry - level + halved : 0;
    }
    write_bucket(table, bucket, entries);
}

void kv_frequencies_raise(struct kv_frequencies *table, uint64_t hash)
{
    const unsigned level = kv_frequencies_level(table, hash);
    const uint64_t turn = table->n_uses / USES_PER_AGING;
    bucket_t entries;
    size_t bucket;

    if (table->n_pages == 0) {
        return;
    }
    bucket = bucket_of(table, hash);
    memcpy(entries, bucket_at(table, bucket), sizeof entries);
    put_first(entries, (uint32_t)hash << LEVEL_BITS | (level + (level < KV_FREQUENCY_LEVEL_MAX)));
    write_bucket(table, bucket, entries);
    table->n_uses += kv_min_u64(kv_frequency_step(level), USES_PER_AGING);
    if (table->n_uses / USES_PER_AGING != turn) {
        age(table, turn);
    }
}

/* ---------------------------------------------------------------- the size */

/* Returns the page from which the last page was split. */
static size_t parent_of_last(const struct kv_frequencies *table)
{
    return table->n_pages - 1 - floor_power(table->n_pages - 1);
}

static void split_page(struct kv_frequencies *table)
{
    add_page(table);
    for (size_t b = 0; b < PAGE_BUCKETS && table->n_pages > 1; b++) {
        const size_t from = parent_of_last(table) * PAGE_BUCKETS + b;
        bucket_t halves[2] = {};
        size_t n[2] = {};

        for (size_t i = 0; i < BUCKET_ENTRIES; i++) {
            const uint32_t entry = bucket_at(table, from)[i];
            const bool moves = page_of(table->n_pages, entry >> LEVEL_BITS) == table->n_pages - 1;

            halves[moves][n[moves]++] = entry;
        }
        write_bucket(table, from, halves[0]);
        write_bucket(table, (table->n_pages - 1) * PAGE_BUCKETS + b, halves[1]);
    }
}

/* The highest levels of both pages stay. */
static void merge_page(struct kv_frequencies *table)
{
    for (size_t b = 0; b < PAGE_BUCKETS; b++) {
        const size_t from = (table->n_pages - 1) * PAGE_BUCKETS + b;
        const size_t to = parent_of_last(table) * PAGE_BUCKETS + b;
        bucket_t entries;

        memcpy(entries, bucket_at(table, to), sizeof entries);
        for (size_t i = 0; i < BUCKET_ENTRIES; i++) {
            const uint32_t entry = bucket_at(table, from)[i];

            if (entry != 0 && level_of(entry) > level_of(entries[place_of(entries, entry)])) {
                put_first(entries, entry);
            }
        }
        write_bucket(table, to, entries);
        table->hash -= hash_bucket(bucket_at(table, from), from);
    }
    leave_page(table, table->pages[--table->n_pages]);
}

void kv_frequencies_resize(struct kv_frequencies *table, uint64_t n_keys)
{
    const size_t wanted = kv_min_u64(1 + n_keys / PAGE_KEYS, KV_FREQUENCY_PAGES_MAX);

    for (size_t i = 0; i < RESIZED_PAGES_MAX; i++) {
        if (table->n_pages < wanted) {
            split_page(table);
        } else if (table->n_pages > 2 * wanted) {
            merge_page(table);
        } else {
            return;
        }
    }
}

/* ---------------------------------------------------------------- the whole table */

uint64_t kv_frequencies_state_hash(const struct kv_frequencies *table)
{
    return table->hash + table->n_uses * UINT64_C(0xbf58476d1ce4e5b9) + table->n_pages;
}

bool kv_frequencies_are_sound(const struct kv_frequencies *table)
{
    uint64_t hash = 0;

    for (size_t bucket = 0; bucket < table->n_pages * PAGE_BUCKETS; bucket++) {
        const uint32_t *entries = bucket_at(table, bucket);

        for (size_t i = 0; i < BUCKET_ENTRIES; i++) {
            if (entries[i] != 0 &&
                (level_of(entries[i]) == 0 ||
                 page_of(table->n_pages, entries[i] >> LEVEL_BITS) != bucket / PAGE_BUCKETS)) {
                return false;
            }
        }
        hash += hash_bucket(entries, bucket);
    }
    return hash == table->hash;
}

int kv_frequencies_copy(const struct kv_frequencies *table, struct kv_frequencies *ret_copy)
{
    struct kv_frequency_page **pages =
        table->n_pages > 0 ? malloc(table->n_pages * sizeof *pages) : nullptr;

    if (!pages && table->n_pages > 0) {
        return KV_NO_MEMORY;
    }
    for (size_t i = 0; i < table->n_pages; i++) {
        pages[i] = table->pages[i];
        pages[i]->n_owners++;
    }
    *ret_copy = *table;
    ret_copy->pages = pages;
    return 0;
}

void kv_frequencies_release(struct kv_frequencies *table, struct kv_frequencies *copy)
{
    for (size_t i = 0; i < copy->n_pages; i++) {
        if (--copy->pages[i]->n_owners == 0) {
            KV_ASSERT(table->replaced_bytes >= sizeof *copy->pages[i]);
            table->replaced_bytes -= sizeof *copy->pages[i];
            free(copy->pages[i]);
        }
    }
    free((void *)copy->pages);
    *copy = (struct kv_frequencies){};
}

void kv_frequencies_write_page(const struct kv_frequencies *table,
                               size_t index,
                               uint8_t out[static KV_FREQUENCY_PAGE_BYTES])
{
    for (size_t b = 0; b < PAGE_BUCKETS; b++) {
        for (size_t i = 0; i < BUCKET_ENTRIES; i++, out += sizeof(uint32_t)) {
            kv_put_u32(out, table->pages[index]->buckets[b][i]);
        }
    }
}

void kv_frequencies_append_page(struct kv_frequencies *table,
                                const uint8_t in[static KV_FREQUENCY_PAGE_BYTES])
{
    KV_ASSERT(table->n_pages < KV_FREQUENCY_PAGES_MAX);
    add_page(table);
    for (size_t b = 0; b < PAGE_BUCKETS; b++) {
        bucket_t entries;

        for (size_t i = 0; i < BUCKET_ENTRIES; i++, in += sizeof(uint32_t)) {
            entries[i] = kv_get_u32(in);
        }
        write_bucket(table, (table->n_pages - 1) * PAGE_BUCKETS + b, entries);
    }
}
