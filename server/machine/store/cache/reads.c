#include "server/machine/store/cache/reads.h"

#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/machine/store/store.h"

#include <stdlib.h>
#include <string.h>

enum { SET_BITS = 13, KNOWN_BITS = 19 };
static_assert(1 << SET_BITS >= 2 * KV_CACHE_USES_MAX, "a search finds a free slot soon");

/* The notes of one report, by the hashes of their keys. The low bits of a slot are the level that
 * the notes give the key under LFU, and else 1. */
typedef uint64_t note_set_t[1 << SET_BITS];

/* The last use of a record, as a search of the tree of uses has found it. */
struct known_use {
    uint32_t tag;      /* of the key's hash, its last change, and the first idle mark */
    uint32_t revision; /* its low bits */
    uint32_t idle_from_s;
};

struct note {
    uint64_t *slot;
    uint64_t before, after; /* in the slot */
};

struct kv_cache_reads {
    size_t n, bytes;
    bool has_sent_loss; /* the last report has is_incomplete */
    int64_t sent_ms;    /* the cluster time when it was made */
    uint64_t random;
    note_set_t waiting, sent;
    struct note notes[KV_CACHE_USES_MAX];
    ProtobufCBinaryData keys[KV_CACHE_USES_MAX];
    uint8_t memory[KV_CACHE_USES_BYTES_MAX];
    struct known_use known[1 << KNOWN_BITS]; /* by the hashes of keys; LFU touches none */
};

/* ---------------------------------------------------------------- the notes */

/* Returns the slot of the hash, or the free one that it would get. */
static size_t slot_of(const note_set_t set, uint64_t hash)
{
    size_t at = hash >> (64 - SET_BITS);

    while (set[at] != 0 && (set[at] ^ hash) > KV_FREQUENCY_LEVEL_MAX) {
        at = (at + 1) % (1 << SET_BITS);
    }
    return at;
}

static unsigned level_in(const note_set_t set, uint64_t hash)
{
    return set[slot_of(set, hash)] & KV_FREQUENCY_LEVEL_MAX;
}

/* False: the report is full. */
static bool
add_note(struct kv_cache_reads *reads, struct kv_slice key, uint64_t hash, unsigned level)
{
    uint64_t *slot = &reads->waiting[slot_of(reads->waiting, hash)];

    if (reads->n == KV_CACHE_USES_MAX || key.size > KV_CACHE_USES_BYTES_MAX - reads->bytes) {
        return false;
    }
    reads->notes[reads->n] =
        (struct note){slot, *slot, (hash & ~(uint64_t)KV_FREQUENCY_LEVEL_MAX) | level};
    *slot = reads->notes[reads->n].after;
    memmove(reads->memory + reads->bytes, key.data, key.size);
    reads->keys[reads->n++] = (ProtobufCBinaryData){key.size, reads->memory + reads->bytes};
    reads->bytes += key.size;
    return true;
}

/* NULL: no memory, so the read is lost. */
static struct kv_cache_reads *reads_of(struct kv_cache *cache)
{
    if (!cache->reads) {
        cache->reads = calloc(1, sizeof *cache->reads);
        cache->has_all_reads &= cache->reads != nullptr;
    }
    return cache->reads;
}

size_t kv_cache_count_notes(const struct kv_cache *cache)
{
    return cache->reads ? cache->reads->n : 0;
}

/* Open addressing can undo only its newest insertions, so the other notes are added again. */
void kv_cache_drop_changed_notes(struct kv_store *store, size_t first)
{
    struct kv_cache_reads *reads = store->cache.reads;
    const size_t end = reads->n;

    for (; reads->n > first; reads->n--) {
        *reads->notes[reads->n - 1].slot = reads->notes[reads->n - 1].before;
        reads->bytes -= reads->keys[reads->n - 1].len;
    }
    for (size_t i = first; i < end; i++) {
        const size_t mark = kv_copies_mark(&store->copies);
        const struct kv_slice key = kv_slice_of_proto(reads->keys[i]);
        const struct kv_record *record = kv_store_peek(store, key);
        const uint64_t slot = reads->notes[i].after;

        if (record && record->mod_revision <= store->revision) {
            (void)add_note(reads, key, slot, slot & KV_FREQUENCY_LEVEL_MAX);
        }
        kv_copies_rewind(&store->copies, mark);
    }
}

/* ---------------------------------------------------------------- LFU */

unsigned kv_cache_noted_level(const struct kv_cache *cache, uint64_t frequency_hash)
{
    const struct kv_cache_reads *reads = cache->reads;
    const uint64_t noted = reads ? kv_max_u64(level_in(reads->waiting, frequency_hash),
                                              level_in(reads->sent, frequency_hash))
                                 : 0;

    return (unsigned)kv_max_u64(kv_frequencies_level(&cache->frequencies, frequency_hash), noted);
}

/* The node draws whether a read raises the level, so most reads of frequent keys need no note. */
static void note_frequency(struct kv_cache *cache, struct kv_slice key)
{
    struct kv_cache_reads *reads = reads_of(cache);
    const uint64_t hash = kv_frequency_hash(key);
    const unsigned level = kv_cache_noted_level(cache, hash);

    if (!reads || level == KV_FREQUENCY_LEVEL_MAX) {
        return;
    }
    reads->random = reads->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    if ((reads->random >> 32 & (kv_frequency_step(level) - 1)) == 0) {
        (void)add_note(reads, key, hash, level + 1);
    }
}

/* ---------------------------------------------------------------- LRU */

/* A key that was used within the newest eighth of the cache's span is far from eviction. The span
 * is a revision for each key, or less if the evicted keys show that revisions write many keys. */
KV_APART int64_t kv_cache_stale_age(struct kv_store *store, const struct kv_cache_scope *scope)
{
    struct kv_cache *cache = &store->cache;

    if (cache->stale_age_revision != store->revision) {
        struct kv_cache_pools pools;
        int64_t keys;
        const int64_t survived = store->revision - cache->evicted_use;

        kv_cache_find_pools(store, scope, &pools);
        keys = (int64_t)pools.n_cached;
        cache->stale_age = 1 + (survived < keys ? survived : keys) / KV_EVICT_SAMPLES_PER_KEY;
        cache->stale_age_revision = store->revision;
    }
    return cache->stale_age;
}

/* Returns the time until which a key must not become idle, for a read to need no note. It differs
 * by key, so that keys which become idle together do not overfill a report. */
static int64_t horizon_ms(const struct kv_store *store, uint64_t hash)
{
    const uint64_t spread_ms = (uint64_t)kv_cache_idle_delay_ms(store) / 2;

    return store->cache.now_ms + (int64_t)((hash & UINT16_MAX) * spread_ms >> 16);
}

static void note_use(struct kv_store *store, const struct kv_record *record)
{
    struct kv_cache *cache = &store->cache;
    const bool has_times = cache->idle_marks.n > 0;
    const int64_t stale_age = kv_cache_stale_age(store, &cache->read_scope);
    const bool is_new = store->revision - record->mod_revision < stale_age;
    struct kv_cache_reads *reads;
    struct known_use *known;
    struct kv_cache_use use;
    int64_t horizon;
    uint64_t hash;
    uint32_t tag;

    if (is_new && !has_times) {
        return;
    }
    hash = kv_frequency_hash(kv_record_key(record));
    horizon = has_times ? horizon_ms(store, hash) : -1;
    if (is_new && kv_idle_marks_find(&cache->idle_marks, record->mod_revision) > horizon) {
        return;
    }
    reads = reads_of(cache);
    if (!reads || level_in(reads->waiting, hash) != 0) {
        return;
    }
    /* Saves most reads the search of the tree. */
    known = &reads->known[hash >> (64 - KNOWN_BITS)];
    tag = (uint32_t)hash + (uint32_t)record->mod_revision * UINT32_C(0x9e3779b1) +
          (has_times ? (uint32_t)cache->idle_marks.all[0].idle_from_ms : 0);
    if (known->tag == tag && (uint32_t)store->revision - known->revision < stale_age &&
        1000 * (int64_t)known->idle_from_s > horizon) {
        return;
    }
    use = kv_cache_find_use(cache, record);
    *known =
        (struct known_use){tag,
                           (uint32_t)use.revision,
                           use.idle_from_ms < INT64_MAX ? (uint32_t)(use.idle_from_ms / 1000) : 0};
    if ((store->revision - use.revision >= stale_age || use.idle_from_ms <= horizon) &&
        !add_note(reads, kv_record_key(record), hash, 1) && use.idle_from_ms <= cache->now_ms) {
        cache->has_all_reads = false;
    }
}

KV_INLINE void kv_cache_note_read(struct kv_store *store, const struct kv_record *record)
{
    if (!record || !kv_cache_has(&store->cache.read_scope, record)) {
        return;
    }
    if (kv_cache_is_lfu(&store->cache)) {
        note_frequency(&store->cache, kv_record_key(record));
    } else {
        note_use(store, record);
    }
}

bool kv_cache_may_lack_read(const struct kv_cache *cache, const struct kv_record *record)
{
    const struct kv_cache_reads *reads = cache->reads;
    const uint64_t hash = kv_frequency_hash(kv_record_key(record));

    if (!cache->has_all_reads || (reads && level_in(reads->waiting, hash) != 0)) {
        return true;
    }
    return reads && (reads->has_sent_loss || level_in(reads->sent, hash) != 0) &&
           kv_cache_find_use(cache, record).idle_from_ms <= reads->sent_ms;
}

/* ---------------------------------------------------------------- reports */

static bool must_report_loss(const struct kv_cache *cache)
{
    return cache->idle_marks.n > 0 && !cache->has_all_reads;
}

bool kv_cache_has_reads(const struct kv_cache *cache)
{
    return kv_cache_count_notes(cache) > 0 || must_report_loss(cache);
}

bool kv_cache_report_is_half_full(const struct kv_cache *cache)
{
    return cache->reads && (cache->reads->n >= KV_CACHE_USES_MAX / 2 ||
                            cache->reads->bytes >= KV_CACHE_USES_BYTES_MAX / 2);
}

void kv_cache_take_reads(struct kv_cache *cache, Kv__CacheUse *ret_report)
{
    struct kv_cache_reads *reads = reads_of(cache);

    kv__cache_use__init(ret_report);
    ret_report->is_incomplete = must_report_loss(cache);
    cache->has_all_reads |= ret_report->is_incomplete;
    if (reads) {
        ret_report->keys = reads->keys;
        ret_report->n_keys = reads->n;
        reads->n = reads->bytes = 0;
        reads->sent_ms = cache->now_ms;
        reads->has_sent_loss = ret_report->is_incomplete;
        memcpy(reads->sent, reads->waiting, sizeof reads->sent);
        memset(reads->waiting, 0, sizeof reads->waiting);
    }
}

void kv_cache_end_report(struct kv_cache *cache, bool is_applied)
{
    cache->has_all_reads &= is_applied;
}
