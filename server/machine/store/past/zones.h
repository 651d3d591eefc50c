/* Zones: intervals that partition the keys, each with the newest revision of a short event in it.
 * They tell which ranges have lost no event to the short budget
 * (docs/internals/history/classes.md).
 *
 * Short events stamp an open zone. A closed zone has long keys or none, and keeps its revision.
 * Zones are part of the state. They depend neither on freeing nor on packing. */
#ifndef KV_MACHINE_ZONES_H
#define KV_MACHINE_ZONES_H

#include "common/bytes.h"
#include "common/status.h"

struct kv_store;

enum {
    KV_ZONES_MAX = 1024,
    KV_ZONE_KEY_BYTES = 112, /* keys that share so many bytes are in one zone */
};

/* The keys [start, end), or one key. */
struct kv_key_span {
    struct kv_slice start, end;
    bool has_end;
    bool is_key; /* the one key `start` */
};

static inline struct kv_key_span kv_span_of_key(struct kv_slice key)
{
    return (struct kv_key_span){.start = key, .is_key = true};
}

/* Returns a prefix of all its keys. */
static inline struct kv_slice kv_span_prefix(const struct kv_key_span *span)
{
    const struct kv_slice start = span->start;
    const struct kv_slice end = span->has_end ? span->end : kv_slice_of(NULL, 0);
    size_t n;

    if (span->is_key) {
        return start;
    }
    n = kv_slice_common_size(start, end);
    /* The end of a prefix is that prefix with its last byte raised. */
    n += n < start.size && n + 1 == end.size && start.data[n] + 1 == end.data[n];
    return kv_slice_of(start.data, n);
}

/* It ends where the next one starts. */
struct kv_zone {
    int64_t revision;
    bool is_open;
    uint8_t size;
    uint8_t start[KV_ZONE_KEY_BYTES + 1];
};

struct kv_zones {
    struct kv_zone *all; /* ascending; the first one starts with the empty key */
    size_t n, capacity;
    size_t max;  /* at least 4; tests lower it */
    size_t last; /* the zone of the last event: a hint, not of the state */
};

/* What the zones of a span have in sum. */
struct kv_zones_sum {
    int64_t revision; /* the highest */
    bool has_open;
};

void kv_zones_init(struct kv_zones *zones);
void kv_zones_deinit(struct kv_zones *zones);
/* KV_NO_MEMORY. */
int kv_zones_copy(const struct kv_zones *zones, struct kv_zones *ret_copy) KV_MUST_CHECK;
struct kv_zones_sum kv_zones_sum(const struct kv_zones *zones, const struct kv_key_span *span);

/* Notes a short event of the key. */
void kv_zones_stamp(struct kv_store *store, struct kv_slice key, int64_t revision);
/* Notes a long event of the key. */
void kv_zones_close(struct kv_store *store, struct kv_slice key);
/* Closes all zones, and opens them over the short keys. They keep their revisions. It walks all
 * keys and events. */
void kv_zones_rebuild(struct kv_store *store);
/* Appends a zone of a snapshot, or replaces the first one. False: it does not fit there. */
bool kv_zones_restore(struct kv_zones *zones, struct kv_slice start, int64_t revision, bool is_open)
    KV_MUST_CHECK;

void kv_zones_check_invariants(const struct kv_zones *zones);

#endif
