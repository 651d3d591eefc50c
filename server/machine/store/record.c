#include "server/machine/store/record.h"

#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/store/memory.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
/* Most inputs are short: a call would cost as much as the hash. */
#define XXH_INLINE_ALL
#include "common/math/xxh3.h"

const char *kv_machine_type_name(enum kv_machine_type type)
{
    static const char *const names[] = {
        "nothing", "string", "counter", "hash", "list", "set", "zset", "limiter", "stream"};

    return (size_t)type < sizeof names / sizeof names[0] ? names[type] : "unknown type";
}

void *kv_machine_alloc(size_t size)
{
    void *memory = malloc(size);

    if (!memory) {
        kv_out_of_memory("a committed command");
    }
    return memory;
}

static void *allocate(void *arg, size_t size)
{
    (void)arg;
    return kv_machine_alloc(size > 0 ? size : 1);
}

static void release(void *arg, void *memory)
{
    (void)arg;
    free(memory);
}

ProtobufCAllocator kv_machine_allocator = {allocate, release, NULL};

/* Returns a record without a life, which has room for life_bytes. */
static struct kv_record *
new_record(struct kv_slabs *slabs, struct kv_slice key, size_t value_size, size_t life_bytes)
{
    struct kv_record *record = kv_slabs_alloc(
        slabs, offsetof(struct kv_record, bytes) + key.size + value_size + life_bytes);

    /* All at once: a wide read of bit-fields after narrow writes would wait for them. */
    record->older = NULL;
    record->mod_revision = record->create_revision = 0;
    record->version = 0;
    record->state_bits = 0;
    record->short_key_size = (uint16_t)key.size;
    record->value_size = value_size & 0xffffff;
    record->life_bits = 0;
    record->type = KV_MACHINE_TYPE_NONE;
    if (key.size >= UINT16_MAX) {
        record->version = key.size & KV_VERSION_MAX;
        record->short_key_size = UINT16_MAX;
    }
    memcpy(record->bytes, key.data, key.size);
    return record;
}

struct kv_record *kv_record_new(struct kv_slabs *slabs, struct kv_slice key, size_t value_size)
{
    return new_record(slabs, key, value_size, 0);
}

static KV_APART struct kv_record *new_with_numbers(struct kv_slabs *slabs,
                                                   struct kv_slice key,
                                                   size_t value_size,
                                                   struct kv_life life)
{
    const int64_t numbers[] = {
        life.expires_at_ms, life.lease_id, life.fields_due_ms, (int64_t)life.flags};
    const size_t life_bytes =
        8 * ((size_t)(numbers[0] != 0) + (numbers[1] != 0) + (numbers[2] != 0) + (numbers[3] != 0));
    struct kv_record *record = new_record(slabs, key, value_size, life_bytes);
    uint8_t *p = record->bytes + key.size + value_size;

    record->has_expiry = numbers[0] != 0;
    record->has_lease = numbers[1] != 0;
    record->has_fields = numbers[2] != 0;
    record->has_flags = numbers[3] != 0;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (numbers[i] != 0) {
            kv_put_u64(p, (uint64_t)numbers[i]);
            p += 8;
        }
    }
    return record;
}

KV_FLAT struct kv_record *kv_record_new_living(struct kv_slabs *slabs,
                                               struct kv_slice key,
                                               size_t value_size,
                                               const struct kv_life *life)
{
    struct kv_record *record =
        life->expires_at_ms | life->lease_id | life->fields_due_ms | (int64_t)life->flags
            ? new_with_numbers(slabs, key, value_size, *life)
            : kv_record_new(slabs, key, value_size);

    record->is_short = life->is_short;
    record->by_redis = life->by_redis;
    return record;
}

static int64_t next_number(const uint8_t **p, bool is_there)
{
    int64_t number = is_there ? (int64_t)kv_get_u64(*p) : 0;

    *p += is_there ? 8 : 0;
    return number;
}

KV_INLINE struct kv_life kv_record_life(const struct kv_record *record)
{
    struct kv_life life = {.by_redis = record && record->by_redis,
                           .is_short = record && record->is_short};
    const uint8_t *p;

    if (record && record->life_bits != 0) {
        p = record->bytes + kv_record_key_size(record) + record->value_size;
        life.expires_at_ms = next_number(&p, record->has_expiry);
        life.lease_id = next_number(&p, record->has_lease);
        life.fields_due_ms = next_number(&p, record->has_fields);
        life.flags = (uint64_t)next_number(&p, record->has_flags);
    }
    return life;
}

int64_t kv_record_due_ms(const struct kv_record *record)
{
    const struct kv_life life = kv_record_life(record);
    int64_t due_ms = life.expires_at_ms != 0 ? life.expires_at_ms : INT64_MAX;

    return life.fields_due_ms != 0 && life.fields_due_ms < due_ms ? life.fields_due_ms : due_ms;
}

static size_t content_size(const struct kv_record *record)
{
    return kv_record_key_size(record) + (size_t)record->value_size + kv_record_life_bytes(record);
}

void kv_record_free(struct kv_slabs *slabs, struct kv_record *record)
{
    if (record) {
        kv_slabs_free(slabs, record, kv_record_size(record));
    }
}

struct kv_record *kv_record_move(struct kv_slabs *slabs, struct kv_record *record)
{
    return kv_slabs_move(slabs, record, kv_record_size(record));
}

/* Above the types; 0 of what never ends and has no flags. */
static uint64_t life_flags(const struct kv_record *record)
{
    const uint64_t by_redis = (uint64_t)record->by_redis << 12;

    if (record->life_bits == 0) {
        return by_redis;
    }
    return (uint64_t)record->has_expiry << 8 | (uint64_t)record->has_lease << 9 |
           (uint64_t)record->has_fields << 10 | (uint64_t)record->has_flags << 11 | by_redis;
}

static uint64_t key_hash(const struct kv_record *record)
{
    const uint64_t head[5] = {(uint64_t)record->mod_revision,
                              (uint64_t)record->create_revision,
                              record->version,
                              kv_record_key_size(record),
                              record->type | life_flags(record)};

    return kv_xxh3_seeded(record->bytes, content_size(record), XXH3_64bits(head, sizeof head));
}

KV_FLAT uint64_t kv_record_hash(const struct kv_record *record)
{
    if (record->is_element) {
        return kv_xxh3_seeded(record->bytes,
                              content_size(record),
                              (uint64_t)record->mod_revision ^ life_flags(record) << 32);
    }
    return key_hash(record);
}

uint64_t kv_record_name_hash(const struct kv_record *record)
{
    return kv_xxh3_seeded(record->bytes,
                          kv_record_key_size(record),
                          (uint64_t)record->mod_revision ^ (uint64_t)record->is_short << 63);
}
