#include "server/offline/etcd/keys.h"

#include "common/math/min_max.h"
#include "server/machine/coordination/leases.h"
#include "server/offline/etcd/message.h"

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

enum {
    REVISION_BYTES = 17,
    TOMBSTONE_MARK = 't',
    INLINE_BYTES_MAX = 64,              /* of a value in the index: a read costs more than a copy */
    PACK_GROWTH_BYTES_MIN = 4 * KV_MIB, /* of the index, between two passes that pack it */
};

/* The fields of mvccpb.KeyValue. */
enum { KEY = 1, CREATE_REVISION, MOD_REVISION, VERSION, VALUE, LEASE };

/* An entry of the index has its key's revisions and version. Its value has these numbers as
 * varints. A small value follows the first two; a larger one stays in the file, with its change. */
enum { PLACE_VALUE_BYTES, PLACE_LEASE, PLACE_OFFSET, PLACE_BYTES, PLACE_NUMBERS };

struct kv_etcd_keys {
    const struct kv_bolt *bolt;
    const struct kv_leases *leases;
    struct kv_slabs slabs;
    struct kv_copies copies;
    struct kv_tree index;
    uint64_t pack_at_bytes;
    struct kv_tree_cursor cursor;
    struct kv_buf scratch;
    struct kv_record *record; /* of kv_etcd_keys_next() */
    struct kv_etcd_key_totals totals;
    uint8_t long_name[KV_LONG_KEY_BYTES_MAX + sizeof(XXH128_hash_t)];
};

bool kv_etcd_revision_read(struct kv_slice bytes, int64_t *ret_revision)
{
    if (bytes.size != REVISION_BYTES || bytes.data[8] != '_' ||
        kv_get_u64_be(bytes.data) > KV_RAISED_REVISION_MAX) {
        return false;
    }
    *ret_revision = (int64_t)kv_get_u64_be(bytes.data);
    return true;
}

static bool is_sound(const struct kv_wire_field *fields, int64_t revision)
{
    return fields[MOD_REVISION].value == (uint64_t)revision && fields[CREATE_REVISION].value > 0 &&
           fields[CREATE_REVISION].value <= (uint64_t)revision && fields[VERSION].value > 0 &&
           fields[VERSION].value <= KV_VERSION_MAX;
}

/* ---------------------------------------------------------------- the index */

/* Returns the name of a key in the index. A key that is too long for kvd ends with its hash there,
 * because a later change may delete it. */
static struct kv_slice name_of(struct kv_etcd_keys *keys, struct kv_slice key)
{
    XXH128_hash_t hash;

    if (key.size <= KV_LONG_KEY_BYTES_MAX) {
        return key;
    }
    hash = XXH3_128bits(key.data, key.size);
    memcpy(keys->long_name, key.data, KV_LONG_KEY_BYTES_MAX);
    memcpy(keys->long_name + KV_LONG_KEY_BYTES_MAX, &hash, sizeof hash);
    return kv_slice_of(keys->long_name, sizeof keys->long_name);
}

/* A node packs its keys. So does the index, or it could need more memory than the node. */
static void pack(struct kv_etcd_keys *keys)
{
    kv_buf_clear(&keys->scratch);
    do {
        (void)kv_tree_pack_leaf(&keys->index, &keys->scratch, INT64_MAX, false);
        kv_copies_reset(&keys->copies);
    } while (keys->scratch.size > 0);
    keys->pack_at_bytes =
        keys->slabs.used_bytes + kv_max_u64(PACK_GROWTH_BYTES_MIN, keys->slabs.used_bytes / 2);
}

static bool is_inline(const uint64_t place[PLACE_NUMBERS])
{
    return place[PLACE_VALUE_BYTES] <= INLINE_BYTES_MAX;
}

static struct kv_record *new_entry(struct kv_etcd_keys *keys,
                                   struct kv_slice name,
                                   const struct kv_bolt_item *item,
                                   const struct kv_wire_field *fields)
{
    const struct kv_slice value = fields[VALUE].bytes;
    const uint64_t place[] = {value.size, fields[LEASE].value, item->offset, item->value.size};
    uint8_t bytes[PLACE_NUMBERS * KV_VARINT_BYTES_MAX + INLINE_BYTES_MAX];
    uint8_t *end = bytes;
    struct kv_record *entry;

    for (size_t i = 0; i < (is_inline(place) ? PLACE_OFFSET : PLACE_NUMBERS); i++) {
        end = kv_varint_put(end, place[i]);
    }
    if (is_inline(place) && value.size > 0) {
        memcpy(end, value.data, value.size);
        end += value.size;
    }
    entry = kv_record_new(&keys->slabs, name, (size_t)(end - bytes));
    entry->type = KV_MACHINE_TYPE_STRING;
    entry->create_revision = (int64_t)fields[CREATE_REVISION].value;
    entry->mod_revision = (int64_t)fields[MOD_REVISION].value;
    entry->version = fields[VERSION].value & KV_VERSION_MAX;
    memcpy(entry->bytes + name.size, bytes, entry->value_size);
    return entry;
}

/* Returns the entry at the cursor, valid until the next call; nullptr after the last. ret_value:
 * empty if the value is in the file. */
static const struct kv_record *
take_entry(struct kv_etcd_keys *keys, uint64_t ret_place[PLACE_NUMBERS], struct kv_slice *ret_value)
{
    const struct kv_record *entry;

    kv_copies_reset(&keys->copies);
    entry = kv_tree_cursor_get(&keys->cursor);
    if (!entry) {
        return nullptr;
    }
    *ret_value = kv_record_value(entry);
    for (size_t i = 0; i < PLACE_OFFSET || (i < PLACE_NUMBERS && !is_inline(ret_place)); i++) {
        (void)kv_varint_take(ret_value, &ret_place[i]);
    }
    kv_tree_next(&keys->cursor);
    return entry;
}

/* An unfinished compaction does no harm, because it removes the oldest changes first. */
static int apply_change(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct kv_etcd_keys *keys = arg;
    const bool deletes =
        item->key.size == REVISION_BYTES + 1 && item->key.data[REVISION_BYTES] == TOMBSTONE_MARK;
    struct kv_etcd_message change;
    const struct kv_wire_field *fields = change.fields;
    struct kv_slice name;

    if (!kv_etcd_revision_read(kv_slice_of(item->key.data, item->key.size - deletes),
                               &keys->totals.revision)) {
        return kv_error_set(
            ret_error, KV_CORRUPT, "the revision before byte %" PRIu64 " is damaged", item->offset);
    }
    /* `etcdutl snapshot restore --bump-revision` leaves such an item. */
    if (item->value.size == 0 && !deletes) {
        return 0;
    }
    if (!kv_etcd_message_read(item->value, &change) || fields[KEY].bytes.size == 0 ||
        (!deletes && !is_sound(fields, keys->totals.revision))) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "the change of revision %" PRId64 " at byte %" PRIu64 " is damaged",
                            keys->totals.revision,
                            item->offset);
    }
    name = name_of(keys, fields[KEY].bytes);
    if (deletes) {
        kv_record_free(&keys->slabs, kv_tree_remove(&keys->index, name));
    } else {
        kv_record_free(&keys->slabs,
                       kv_tree_put(&keys->index, new_entry(keys, name, item, fields)));
    }
    keys->totals.changes++;
    kv_copies_reset(&keys->copies);
    if (keys->slabs.used_bytes >= keys->pack_at_bytes) {
        pack(keys);
    }
    return 0;
}

static void add_to_group(struct kv_etcd_key_group *group, struct kv_slice key)
{
    if (group->count++ == 0) {
        kv_quote_name(key, group->first, sizeof group->first);
    }
}

static bool has_lease(const struct kv_etcd_keys *keys, uint64_t id)
{
    return id != 0 && kv_leases_find(keys->leases, (int64_t)id);
}

static void count_keys(struct kv_etcd_keys *keys)
{
    struct kv_etcd_key_totals *totals = &keys->totals;
    uint64_t place[PLACE_NUMBERS] = {};
    const struct kv_record *entry;
    struct kv_slice value;

    kv_tree_seek_first(&keys->index, &keys->cursor);
    while ((entry = take_entry(keys, place, &value))) {
        const struct kv_slice key = kv_record_key(entry);
        const uint64_t value_bytes = place[PLACE_VALUE_BYTES];

        totals->keys++;
        totals->data_bytes += key.size + value_bytes;
        totals->largest_value_bytes = kv_max_u64(totals->largest_value_bytes, value_bytes);
        if (key.size > KV_LONG_KEY_BYTES_MAX || value_bytes > KV_VALUE_BYTES_MAX) {
            add_to_group(&totals->too_large, key);
        }
        if (place[PLACE_LEASE] != 0 && !has_lease(keys, place[PLACE_LEASE])) {
            add_to_group(&totals->orphans, key);
        }
    }
}

int kv_etcd_keys_open(const struct kv_bolt *bolt,
                      const struct kv_leases *leases,
                      struct kv_etcd_keys **ret_keys,
                      struct kv_error *ret_error)
{
    struct kv_etcd_keys *keys = calloc(1, sizeof *keys);
    int status;

    if (!keys) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    keys->bolt = bolt;
    keys->leases = leases;
    keys->pack_at_bytes = PACK_GROWTH_BYTES_MIN;
    kv_slabs_init(&keys->slabs);
    kv_tree_init(&keys->index, &keys->slabs, &keys->copies);
    kv_buf_init(&keys->scratch, bolt->n_pages * bolt->page_bytes);
    status = kv_bolt_walk(bolt, "key", apply_change, keys, ret_error);
    if (status != 0) {
        kv_etcd_keys_close(keys);
        return status;
    }
    count_keys(keys);
    kv_tree_seek_first(&keys->index, &keys->cursor);
    *ret_keys = keys;
    return 0;
}

void kv_etcd_keys_close(struct kv_etcd_keys *keys)
{
    if (!keys) {
        return;
    }
    kv_record_free(&keys->slabs, keys->record);
    kv_tree_deinit(&keys->index);
    kv_copies_deinit(&keys->copies);
    kv_slabs_deinit(&keys->slabs);
    kv_buf_deinit(&keys->scratch);
    free(keys);
}

const struct kv_etcd_key_totals *kv_etcd_keys_totals(const struct kv_etcd_keys *keys)
{
    return &keys->totals;
}

/* ---------------------------------------------------------------- the records */

static struct kv_record *new_record(struct kv_etcd_keys *keys,
                                    const struct kv_record *entry,
                                    struct kv_slice value,
                                    uint64_t lease_id)
{
    const struct kv_slice key = kv_record_key(entry);
    const struct kv_life life = {.lease_id = has_lease(keys, lease_id) ? (int64_t)lease_id : 0};
    struct kv_record *record = kv_record_new_living(&keys->slabs, key, value.size, &life);

    record->type = KV_MACHINE_TYPE_STRING;
    record->create_revision = entry->create_revision;
    record->mod_revision = entry->mod_revision;
    record->version = entry->version;
    if (value.size > 0) {
        memcpy(record->bytes + key.size, value.data, value.size);
    }
    return record;
}

static int read_value(struct kv_etcd_keys *keys,
                      const struct kv_record *entry,
                      const uint64_t place[PLACE_NUMBERS],
                      struct kv_slice *ret_value,
                      struct kv_error *ret_error)
{
    struct kv_etcd_message change;
    int status;

    kv_buf_clear(&keys->scratch);
    status = kv_bolt_read(
        keys->bolt->fd, place[PLACE_OFFSET], place[PLACE_BYTES], &keys->scratch, ret_error);
    if (status != 0) {
        return status;
    }
    if (!kv_etcd_message_read(kv_buf_slice(&keys->scratch), &change) ||
        !kv_slice_equal(change.fields[KEY].bytes, kv_record_key(entry)) ||
        change.fields[VALUE].bytes.size != place[PLACE_VALUE_BYTES]) {
        return kv_error_set(ret_error, KV_CORRUPT, "it has changed during the restore");
    }
    *ret_value = change.fields[VALUE].bytes;
    return 0;
}

int kv_etcd_keys_next(struct kv_etcd_keys *keys,
                      const struct kv_record **ret_record,
                      struct kv_error *ret_error)
{
    uint64_t place[PLACE_NUMBERS] = {};
    struct kv_slice value;
    const struct kv_record *entry = take_entry(keys, place, &value);
    int status;

    kv_record_free(&keys->slabs, keys->record);
    *ret_record = keys->record = nullptr;
    if (!entry) {
        return 0;
    }
    status = is_inline(place) ? 0 : read_value(keys, entry, place, &value, ret_error);
    if (status == 0) {
        *ret_record = keys->record = new_record(keys, entry, value, place[PLACE_LEASE]);
    }
    return status;
}
