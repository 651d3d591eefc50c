#include "server/machine/coordination/leases.h"
#include "server/machine/store/memory.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/limits.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { ID_BYTES = 8 };

_Static_assert(offsetof(struct kv_machine_lease, item) == 0, "an item of the heap is its lease");

void kv_leases_init(struct kv_leases *leases, struct kv_slabs *slabs)
{
    *leases = (struct kv_leases){0};
    kv_tree_init(&leases->by_id, slabs, NULL);
}

static struct kv_machine_lease *lease_of(const struct kv_record *record)
{
    struct kv_machine_lease *lease;

    memcpy(&lease, kv_record_value(record).data + KV_LEASE_BODY_BYTES, sizeof lease);
    return lease;
}

struct kv_record *kv_leases_move_record(struct kv_leases *leases, struct kv_record *record)
{
    struct kv_machine_lease *lease = lease_of(record);

    lease->record = kv_record_move(leases->by_id.slabs, record);
    return lease->record;
}

void kv_leases_deinit(struct kv_leases *leases)
{
    for (size_t i = 0; i < leases->heap.n; i++) {
        free(leases->heap.items[i]);
    }
    kv_heap_deinit(&leases->heap);
    kv_tree_deinit(&leases->by_id);
}

static const struct kv_record *find_record(const struct kv_leases *leases, int64_t id)
{
    uint8_t key[ID_BYTES];

    kv_put_u64_be(key, (uint64_t)id);
    return kv_tree_find(&leases->by_id, kv_slice_of(key, sizeof key));
}

struct kv_machine_lease *kv_leases_find(const struct kv_leases *leases, int64_t id)
{
    const struct kv_record *record = find_record(leases, id);

    return record ? lease_of(record) : NULL;
}

int64_t kv_leases_deadline_ms(const struct kv_leases *leases, int64_t id, int64_t absent_ms)
{
    const struct kv_record *record = find_record(leases, id);

    return record ? (int64_t)kv_get_u64(kv_record_value(record).data + 16) : absent_ms;
}

void kv_leases_seek(const struct kv_leases *leases, int64_t id, struct kv_tree_cursor *ret_cursor)
{
    uint8_t key[ID_BYTES + 1];

    /* The least key after that of the id. */
    kv_put_u64_be(key, (uint64_t)id);
    key[ID_BYTES] = 0;
    kv_tree_seek(&leases->by_id, kv_slice_of(key, sizeof key), ret_cursor);
}

struct kv_machine_lease *kv_leases_at(const struct kv_tree_cursor *cursor)
{
    const struct kv_record *record = kv_tree_cursor_get(cursor);

    return record ? lease_of(record) : NULL;
}

/* The first with an id above; NULL: there is none. */
static struct kv_machine_lease *next_lease(const struct kv_leases *leases, int64_t id)
{
    struct kv_tree_cursor cursor;

    kv_leases_seek(leases, id, &cursor);
    return kv_leases_at(&cursor);
}

/* Writes the lease into its record; into a new one while a snapshot may read the old. */
static void write_record(struct kv_leases *leases, struct kv_machine_lease *lease)
{
    struct kv_record *former = lease->record;
    uint8_t key[ID_BYTES];
    uint8_t *p;

    if (!former || leases->by_id.pins) {
        kv_put_u64_be(key, lease->item.number);
        lease->record = kv_record_new(
            leases->by_id.slabs, kv_slice_of(key, sizeof key), KV_LEASE_BODY_BYTES + sizeof lease);
        KV_ASSERT(kv_tree_put(&leases->by_id, lease->record) == former);
        if (former) {
            kv_tree_retire_record(&leases->by_id, former);
        }
    }
    p = lease->record->bytes + ID_BYTES;
    kv_put_u64(p, lease->item.number);
    kv_put_u64(p + 8, lease->ttl_ms);
    kv_put_u64(p + 16, (uint64_t)lease->item.deadline_ms);
    kv_put_u64(p + 24, lease->revoked | lease->owner << 1);
    memcpy(p + KV_LEASE_BODY_BYTES, &lease, sizeof lease);
}

/* Updates its record, and its part of the hash. */
static void changed(struct kv_leases *leases, struct kv_machine_lease *lease)
{
    const uint64_t content[] = {lease->item.number,
                                (uint64_t)lease->item.deadline_ms,
                                lease->ttl_ms,
                                lease->revoked | lease->owner << 1};

    leases->hash -= lease->hash;
    lease->hash = XXH3_64bits(content, sizeof content);
    leases->hash += lease->hash;
    write_record(leases, lease);
}

struct kv_machine_lease *kv_leases_add(
    struct kv_leases *leases, int64_t id, uint64_t ttl_ms, int64_t deadline_ms, bool revoked)
{
    struct kv_machine_lease *lease = kv_machine_alloc(sizeof *lease);

    *lease = (struct kv_machine_lease){.item = {.deadline_ms = deadline_ms, .number = (uint64_t)id},
                                       .ttl_ms = ttl_ms,
                                       .revoked = revoked};
    kv_heap_add(&leases->heap, &lease->item);
    changed(leases, lease);
    return lease;
}

void kv_leases_remove(struct kv_leases *leases, struct kv_machine_lease *lease)
{
    KV_ASSERT(kv_tree_remove_record(&leases->by_id, lease->record));
    kv_tree_retire_record(&leases->by_id, lease->record);
    kv_heap_remove(&leases->heap, &lease->item);
    leases->hash -= lease->hash;
    free(lease);
}

void kv_leases_set_owner(struct kv_leases *leases, struct kv_machine_lease *lease, uint64_t owner)
{
    if (owner != lease->owner) {
        lease->owner = owner;
        changed(leases, lease);
    }
}

static void
move_deadline(struct kv_leases *leases, struct kv_machine_lease *lease, int64_t deadline_ms)
{
    kv_heap_move(&leases->heap, &lease->item, deadline_ms);
    changed(leases, lease);
}

void kv_leases_renew(struct kv_leases *leases, struct kv_machine_lease *lease, int64_t now_ms)
{
    const int64_t deadline_ms = now_ms + (int64_t)lease->ttl_ms;

    if (deadline_ms != lease->item.deadline_ms) {
        move_deadline(leases, lease, deadline_ms);
    }
}

/* The deadline of a paused lease. It is part of the state, and leaves room for sums. */
#define PAUSED_MS (INT64_C(1) << 61)

void kv_leases_pause(struct kv_leases *leases, struct kv_machine_lease *lease)
{
    move_deadline(leases, lease, PAUSED_MS);
}

void kv_leases_resume(struct kv_leases *leases, int64_t now_ms)
{
    for (struct kv_machine_lease *lease = next_lease(leases, 0); lease;
         lease = next_lease(leases, kv_machine_lease_id(lease))) {
        if (lease->item.deadline_ms == PAUSED_MS) {
            kv_leases_renew(leases, lease, now_ms);
        }
        kv_fiber_step();
    }
}

void kv_leases_revoke(struct kv_leases *leases, struct kv_machine_lease *lease, int64_t now_ms)
{
    lease->revoked = true;
    move_deadline(leases, lease, now_ms);
}

void kv_leases_check_invariants(const struct kv_leases *leases)
{
    uint64_t hash = 0;
    size_t n = 0;

    kv_tree_check_invariants(&leases->by_id);
    kv_heap_check_invariants(&leases->heap);
    for (const struct kv_machine_lease *lease = next_lease(leases, 0); lease;
         lease = next_lease(leases, kv_machine_lease_id(lease))) {
        hash += lease->hash;
        n++;
        KV_ASSERT(leases->heap.items[lease->item.at] == &lease->item);
    }
    KV_ASSERT(n == leases->heap.n && hash == leases->hash);
}

/* ---------------------------------------------------------------- snapshot */

void kv_leases_read(const struct kv_tree *pinned, uint64_t first, size_t n, uint8_t *bodies)
{
    struct kv_tree_cursor cursor;

    if (n == 0) {
        return;
    }
    kv_tree_seek(pinned, kv_record_key(kv_tree_nth(pinned, first)), &cursor);
    for (size_t i = 0; i < n; i++, kv_tree_next(&cursor)) {
        memcpy(bodies + i * KV_LEASE_BODY_BYTES,
               kv_record_value(kv_tree_cursor_get(&cursor)).data,
               KV_LEASE_BODY_BYTES);
    }
}

int kv_leases_restore(struct kv_leases *leases,
                      const uint8_t *body,
                      int64_t now_ms,
                      struct kv_error *ret_error)
{
    const uint64_t id = kv_get_u64(body);
    const uint64_t ttl_ms = kv_get_u64(body + 8);
    const int64_t deadline_ms = (int64_t)kv_get_u64(body + 16);
    const uint64_t revoked = kv_get_u64(body + 24) & 1;

    if (id == 0 || leases->heap.n >= KV_LEASES_MAX || next_lease(leases, (int64_t)(id - 1)) ||
        ttl_ms == 0 || ttl_ms > KV_LEASE_TTL_LONGEST_MS || deadline_ms < 0 ||
        (deadline_ms > now_ms + (int64_t)ttl_ms && deadline_ms != PAUSED_MS) ||
        (revoked == 1 && deadline_ms > now_ms)) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "lease %" PRIu64 " of %" PRIu64 " ms until %" PRId64 " at %" PRId64,
                            id,
                            ttl_ms,
                            deadline_ms,
                            now_ms);
    }
    kv_leases_set_owner(leases,
                        kv_leases_add(leases, (int64_t)id, ttl_ms, deadline_ms, revoked == 1),
                        kv_get_u64(body + 24) >> 1);
    return 0;
}
