/* Records of a snapshot: keys and elements as they were at the base revision, then every change
 * as its command made it, so that costs, versions, sums and hashes are computed anew. */
#include "server/machine/snapshot/load_internal.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/pack/weight.h"
#include "server/machine/store/shards/shards.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/collection.h"
#include "server/machine/types/sound.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int
corrupt(const struct kv_machine_loader *loader, struct kv_error *ret_error, const char *what)
{
    return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "%s", what);
}

/* ---------------------------------------------------------------- what an item may hold */

static int check_value(const struct kv_machine_loader *loader,
                       const struct kv_item *item,
                       struct kv_error *ret_error)
{
    const char *fault = kv_value_fault(item->type, item->is_large, item->value);
    uint64_t id;

    if (fault || !item->is_large) {
        return fault ? corrupt(loader, ret_error, fault) : 0;
    }
    id = kv_get_u64(item->value.data);
    if (id == 0 || id > loader->machine->store.last_collection_id) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "collection %" PRIu64, id);
    }
    return 0;
}

/* Key, value and type of a BASE or CHANGE. */
static int check_record(const struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    if (item->key.size == 0 || item->key.size > KV_LONG_KEY_BYTES_MAX ||
        item->value.size > KV_VALUE_BYTES_MAX) {
        return kv_loader_refuse(loader,
                                KV_CORRUPT,
                                ret_error,
                                "a key of %zu and a value of %zu bytes",
                                item->key.size,
                                item->value.size);
    }
    if (item->type > KV_MACHINE_TYPE_STREAM) {
        return kv_loader_refuse(loader,
                                KV_UNSUPPORTED,
                                ret_error,
                                "type %d is not known here: it was made by a newer version",
                                item->type);
    }
    if (item->kind == KV_ITEM_BASE && item->drops) {
        return corrupt(loader, ret_error, "a key of the base that ends a collection");
    }
    if (item->type == KV_MACHINE_TYPE_NONE && item->kind == KV_ITEM_BASE) {
        return corrupt(loader, ret_error, "a key without a type");
    }
    return check_value(loader, item, ret_error);
}

/* Key, value and type of an element, which is removed when `drops`. */
static int check_element(const struct kv_machine_loader *loader,
                         const struct kv_item *item,
                         struct kv_error *ret_error)
{
    const size_t name_size = item->key.size - KV_COLLECTION_ID_BYTES;
    bool sound = false;

    if (item->key.size < KV_COLLECTION_ID_BYTES ||
        name_size + item->value.size > KV_ELEMENT_BYTES_MAX ||
        item->value.size > KV_VALUE_BYTES_MAX ||
        (!kv_machine_type_is_collection(item->type) && item->type != KV_MACHINE_TYPE_STRING) ||
        item->is_large) {
        return kv_loader_refuse(loader,
                                KV_CORRUPT,
                                ret_error,
                                "an element of type %d with a key of %zu and a value of %zu bytes",
                                item->type,
                                item->key.size,
                                item->value.size);
    }
    if (item->drops) {
        sound = item->kind == KV_ITEM_ELEMENT_CHANGE && item->value.size == 0 &&
                (item->type != KV_MACHINE_TYPE_LIST || name_size == 8);
    } else {
        sound = kv_element_is_sound(
            item->type, kv_slice_after(item->key, KV_COLLECTION_ID_BYTES), item->value);
    }
    return sound ? 0 : corrupt(loader, ret_error, "an element is damaged");
}

/* What an item of this kind and type may have. */
static bool life_fits(const struct kv_item *item)
{
    const struct kv_life *life = &item->life;

    if (life->expires_at_ms == 0 && life->lease_id == 0 && life->fields_due_ms == 0 &&
        life->flags == 0 && !life->by_redis) {
        return item->kind >= KV_ITEM_BASE && item->kind <= KV_ITEM_MOVED;
    }
    switch (item->kind) {
    case KV_ITEM_ARCHIVED: /* kv_loader_new_version() checks it */
        return true;
    case KV_ITEM_BASE:
    case KV_ITEM_CHANGE:
    case KV_ITEM_MOVED:
        return item->type != KV_MACHINE_TYPE_NONE &&
               (life->expires_at_ms == 0 || life->lease_id == 0) &&
               (life->fields_due_ms == 0 || item->type == KV_MACHINE_TYPE_STREAM ||
                (item->type == KV_MACHINE_TYPE_HASH && item->is_large));
    case KV_ITEM_ELEMENT:
    case KV_ITEM_ELEMENT_CHANGE:
        return item->type == KV_MACHINE_TYPE_HASH && !item->drops && life->lease_id == 0 &&
               life->fields_due_ms == 0 && life->flags == 0 && !life->by_redis;
    default:
        return false;
    }
}

/* The next number, when the flag is set: then its bytes are there. */
static bool take_number(bool is_there, const uint8_t **p, int64_t *ret_number)
{
    if (!is_there) {
        return true;
    }
    *ret_number = (int64_t)kv_get_u64(*p);
    *p += 8;
    return *ret_number != 0;
}

static bool take_flags(bool are_there, const uint8_t *p, uint64_t *ret_flags)
{
    *ret_flags = are_there ? kv_get_u64(p) : 0;
    return !are_there || *ret_flags != 0;
}

int kv_loader_take_life(const struct kv_machine_loader *loader,
                        struct kv_item *item,
                        struct kv_error *ret_error)
{
    const size_t size = item->value.size;
    const unsigned which = size > 0 ? item->value.data[size - 1] : 0;
    const size_t life_size =
        8 * ((which & 1) + (which >> 1 & 1) + (which >> 2 & 1) + (which >> 3 & 1)) + 1;
    struct kv_life *life = &item->life;
    const uint8_t *p;

    if (which == 0 || which >= 2 * KV_ITEM_LIFE_SHORT || size < life_size) {
        return corrupt(loader, ret_error, "a life is cut off, or none");
    }
    life->by_redis = which & KV_ITEM_LIFE_BY_REDIS;
    life->is_short = which & KV_ITEM_LIFE_SHORT;
    item->value.size = size - life_size;
    p = item->value.data + item->value.size;
    if (!take_number(which & KV_ITEM_LIFE_EXPIRY, &p, &life->expires_at_ms) ||
        !take_number(which & KV_ITEM_LIFE_LEASE, &p, &life->lease_id) ||
        !take_number(which & KV_ITEM_LIFE_FIELDS, &p, &life->fields_due_ms) ||
        !take_flags(which & KV_ITEM_LIFE_FLAGS, p, &life->flags) || life->expires_at_ms < 0 ||
        life->fields_due_ms < 0 || !life_fits(item)) {
        return corrupt(loader, ret_error, "a life is damaged");
    }
    return 0;
}

int kv_loader_check_leases(const struct kv_machine_loader *loader, struct kv_error *ret_error)
{
    const struct kv_machine *machine = loader->machine;
    uint8_t next[8] = {0};
    struct kv_tree_cursor cursor;
    const struct kv_record *record;

    for (;;) {
        kv_tree_seek(&machine->store.lease_keys, kv_slice_of(next, sizeof next), &cursor);
        record = kv_tree_cursor_get(&cursor);
        if (!record) {
            return 0;
        }
        if (!kv_leases_find(&machine->leases, (int64_t)kv_get_u64_be(record->bytes))) {
            return kv_error_set(ret_error,
                                KV_CORRUPT,
                                "the snapshot is damaged: it has keys of lease %" PRId64
                                ", which it does not have",
                                (int64_t)kv_get_u64_be(record->bytes));
        }
        if (kv_get_u64_be(record->bytes) == UINT64_MAX) {
            return 0;
        }
        kv_put_u64_be(next, kv_get_u64_be(record->bytes) + 1);
    }
}

static bool is_origin(uint64_t mod_revision, uint64_t create_revision, uint64_t version)
{
    return create_revision > 0 && create_revision <= mod_revision && version > 0 &&
           version <= KV_VERSION_MAX;
}

static void set_value(struct kv_record *record, const struct kv_item *item)
{
    if (item->value.size > 0) {
        memcpy(record->bytes + item->key.size, item->value.data, item->value.size);
    }
}

/* ---------------------------------------------------------------- the base */

/* The elements of a large collection of the base are yet to come. */
static int expect_elements(struct kv_machine_loader *loader,
                           const struct kv_record *record,
                           struct kv_error *ret_error)
{
    const struct kv_large large = kv_record_large(record);
    const int64_t fields_due_ms = kv_record_life(record).fields_due_ms;

    if (kv_sums_find(&loader->sums, large.id)) {
        return corrupt(loader, ret_error, "two keys have one collection");
    }
    (void)kv_sums_add(&loader->sums, large.id, (enum kv_machine_type)record->type);
    if (loader->n_expected == loader->expected_capacity) {
        size_t capacity = loader->expected_capacity ? 2 * loader->expected_capacity : 64;
        struct kv_expected_large *expected = realloc(loader->expected, capacity * sizeof *expected);

        if (!expected) {
            return kv_loader_refuse(loader, KV_NO_MEMORY, ret_error, "no memory for sums");
        }
        loader->expected = expected;
        loader->expected_capacity = capacity;
    }
    loader->expected[loader->n_expected++] = (struct kv_expected_large){large, fields_due_ms};
    return 0;
}

int kv_loader_base(struct kv_machine_loader *loader,
                   const struct kv_item *item,
                   struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    uint64_t mod = kv_item_number(item, 0);
    const bool is_later = mod > (uint64_t)machine->store.history.base_revision;
    const bool is_new = is_later && !machine->store.moves;
    uint64_t create = kv_item_number(item, 1) + (is_new ? mod : 0);
    uint64_t version = kv_item_number(item, 2) + is_new;
    struct kv_record *record;
    int status = check_record(loader, item, ret_error);

    if (status != 0) {
        return status;
    }
    if ((is_new && (version != 1 || create != mod)) ||
        (is_later && (item->is_large || kv_machine_version(machine) < 11)) ||
        !is_origin(mod, create, version)) {
        return kv_loader_refuse(loader,
                                KV_CORRUPT,
                                ret_error,
                                "a key of revision %" PRIu64 ", created at %" PRIu64
                                ", version %" PRIu64,
                                mod,
                                create,
                                version);
    }
    record = kv_record_new_living(&machine->store.slabs, item->key, item->value.size, &item->life);
    record->type = item->type & 0xf;
    record->is_large = item->is_large;
    record->mod_revision = (int64_t)mod;
    record->create_revision = (int64_t)create;
    record->version = version & KV_VERSION_MAX;
    set_value(record, item);
    if (!kv_loader_append(loader, record)) {
        kv_record_free(&machine->store.slabs, record);
        return corrupt(loader, ret_error, "its key is not behind the one before");
    }
    kv_deadlines_add(&machine->store, record);
    kv_quotas_note(&machine->store.quotas, record, 1);
    kv_shards_note(machine->store.shards, NULL, record, 1);
    machine->store.data_bytes += kv_record_data_bytes(record);
    kv_weight_add(&machine->store.weight, record);
    machine->store.state_hash += kv_record_hash(record);
    loader->unnamed_hash += is_later ? kv_record_name_hash(record) : 0;
    loader->read.base++;
    return record->is_large ? expect_elements(loader, record, ret_error) : 0;
}

static struct kv_record *new_element(struct kv_machine *machine, const struct kv_item *item)
{
    struct kv_record *record =
        kv_record_new_living(&machine->store.slabs, item->key, item->value.size, &item->life);

    record->is_element = 1;
    record->type = item->type & 0xf;
    record->mod_revision = (int64_t)kv_item_number(item, 0);
    set_value(record, item);
    return record;
}

int kv_loader_new_version(const struct kv_machine_loader *loader,
                          const struct kv_item *item,
                          struct kv_record **ret_record,
                          struct kv_error *ret_error)
{
    const uint64_t create = kv_item_number(item, 1), version = kv_item_number(item, 2);
    const bool is_key = item->kind == KV_ITEM_BASE;
    const int status =
        is_key ? check_record(loader, item, ret_error) : check_element(loader, item, ret_error);
    struct kv_record *record;

    if (status != 0) {
        return status;
    }
    if (!life_fits(item) || (is_key && !is_origin(kv_item_number(item, 0), create, version))) {
        return corrupt(loader, ret_error, "a replaced version is damaged");
    }
    record = *ret_record = new_element(loader->machine, item);
    if (is_key) {
        record->is_element = 0;
        record->is_large = item->is_large;
        record->create_revision = (int64_t)create;
        record->version = version & KV_VERSION_MAX;
    }
    return 0;
}

static void add_to_sum(struct kv_sum *sum, const struct kv_record *element)
{
    sum->large.count++;
    sum->large.bytes += kv_record_cost(element);
    sum->large.hash += kv_record_hash(element);
}

int kv_loader_element(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_record *record;
    struct kv_sum *sum;
    int status = check_element(loader, item, ret_error);

    if (status != 0) {
        return status;
    }
    sum = kv_sums_find(&loader->sums, kv_get_u64_be(item->key.data));
    if (!sum || sum->type != item->type || kv_item_number(item, 0) == 0 ||
        kv_item_number(item, 0) > (uint64_t)machine->store.history.base_revision) {
        return corrupt(loader, ret_error, "an element of no collection, or of no revision");
    }
    record = new_element(machine, item);
    if (!kv_loader_append(loader, record)) {
        kv_record_free(&machine->store.slabs, record);
        return corrupt(loader, ret_error, "its key is not behind the one before");
    }
    add_to_sum(sum, record);
    kv_deadlines_add(&machine->store, record);
    if (record->type == KV_MACHINE_TYPE_ZSET) {
        kv_zset_index_put(&machine->store, record);
    }
    loader->read.elements++;
    return 0;
}

/* Are the elements that there are now what a key tells? */
static bool is_whole(const struct kv_machine_loader *loader,
                     const struct kv_large *large,
                     int64_t fields_due_ms)
{
    const struct kv_sum *sum = kv_sums_find(&loader->sums, large->id);
    struct kv_slice field;
    int64_t due_ms = 0;

    (void)kv_fields_first(&loader->machine->store, large->id, &due_ms, &field);
    return sum && !sum->is_dropped && memcmp(&sum->large, large, sizeof *large) == 0 &&
           (due_ms == fields_due_ms || sum->type == KV_MACHINE_TYPE_STREAM);
}

int kv_loader_check_base(struct kv_machine_loader *loader, struct kv_error *ret_error)
{
    for (size_t i = 0; i < loader->n_expected; i++) {
        const struct kv_expected_large *expected = &loader->expected[i];

        if (!is_whole(loader, &expected->large, expected->fields_due_ms)) {
            return kv_loader_refuse(loader,
                                    KV_CORRUPT,
                                    ret_error,
                                    "the elements of collection %" PRIu64
                                    " are not what its key tells",
                                    expected->large.id);
        }
    }
    return 0;
}

/* ---------------------------------------------------------------- changes */

/* Revisions of changes ascend, after the base revision. */
static int move_revision(struct kv_machine_loader *loader, uint64_t mod, struct kv_error *ret_error)
{
    const struct kv_machine *machine = loader->machine;

    if (mod > (uint64_t)machine->store.revision || (int64_t)mod < loader->change_revision ||
        (int64_t)mod <= machine->store.history.base_revision) {
        return kv_loader_refuse(loader,
                                KV_CORRUPT,
                                ret_error,
                                "a change of revision %" PRIu64 " behind one of %" PRId64,
                                mod,
                                loader->change_revision);
    }
    if ((int64_t)mod > loader->change_revision) {
        kv_loader_pack(loader);
    }
    loader->change_revision = (int64_t)mod;
    kv_loader_take_marks(&loader->marks, &loader->machine->store.history, loader->change_revision);
    return 0;
}

static int check_change(const struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    const bool needs_older = item->type == KV_MACHINE_TYPE_NONE || item->drops;
    const struct kv_record *older =
        needs_older ? kv_store_get(&loader->machine->store, item->key) : NULL;

    if (item->kind == KV_ITEM_MOVED &&
        (!loader->machine->store.moves || item->type == KV_MACHINE_TYPE_NONE ||
         !is_origin(kv_item_number(item, 0), kv_item_number(item, 1), kv_item_number(item, 2)))) {
        return corrupt(loader, ret_error, "a key that no move has brought");
    }
    if (item->expired && item->type != KV_MACHINE_TYPE_NONE) {
        return corrupt(loader, ret_error, "a key that expired is there");
    }
    if (item->type == KV_MACHINE_TYPE_NONE && !older) {
        return corrupt(loader, ret_error, "it deletes a key that is not there");
    }
    if (item->drops && !(older && older->is_large)) {
        return corrupt(loader, ret_error, "it ends a collection that is not there");
    }
    if (item->is_large) {
        const struct kv_large large = {kv_get_u64(item->value.data),
                                       kv_get_u64(item->value.data + 8),
                                       kv_get_u64(item->value.data + 16),
                                       kv_get_u64(item->value.data + 24)};

        if (!is_whole(loader, &large, item->life.fields_due_ms) ||
            kv_sums_find(&loader->sums, large.id)->type != item->type) {
            return corrupt(loader, ret_error, "a collection's elements are not what its key tells");
        }
    }
    return 0;
}

/* A collection's elements change before its key does, or ends: then the key's record is right. */
static void tell(struct kv_machine_loader *loader, uint64_t id)
{
    struct kv_sum *sum = kv_sums_find(&loader->sums, id);

    if (sum && sum->is_untold) {
        sum->is_untold = false;
        loader->n_untold--;
    }
}

int kv_loader_check_told(const struct kv_machine_loader *loader, struct kv_error *ret_error)
{
    if (loader->unnamed_hash != 0) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "the snapshot is damaged: its new keys are not those of its events");
    }
    return loader->n_untold == 0
               ? 0
               : kv_error_set(ret_error,
                              KV_CORRUPT,
                              "the snapshot is damaged: it changes elements of %zu collections "
                              "behind the last change of their keys",
                              loader->n_untold);
}

int kv_loader_change(struct kv_machine_loader *loader,
                     const struct kv_item *item,
                     struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_record *record;
    int status = check_record(loader, item, ret_error);

    if (status == 0) {
        status = move_revision(loader, kv_item_number(item, 0), ret_error);
    }
    if (status == 0 && item->is_large &&
        (item->type == KV_MACHINE_TYPE_STREAM || item->type == KV_MACHINE_TYPE_STRING ||
         machine->store.moves) &&
        !kv_sums_find(&loader->sums, kv_get_u64(item->value.data))) {
        /* A stream, a paged string or an incoming collection may begin without elements. */
        (void)kv_sums_add(&loader->sums, kv_get_u64(item->value.data), item->type);
    }
    if (status == 0) {
        status = check_change(loader, item, ret_error);
    }
    if (status != 0) {
        return status;
    }
    record = kv_store_begin(&machine->store, item->key, item->type, item->value.size, &item->life);
    record->mod_revision = loader->change_revision;
    record->tombstone = item->type == KV_MACHINE_TYPE_NONE;
    record->expired = item->expired;
    record->is_large = item->is_large;
    if (item->kind == KV_ITEM_MOVED) {
        record->create_revision = (int64_t)kv_item_number(item, 1);
        record->version = kv_item_number(item, 2) & KV_VERSION_MAX;
    }
    set_value(record, item);
    if (item->is_large) {
        tell(loader, kv_record_large(record).id);
    }
    if (item->drops) {
        tell(loader, kv_record_large(kv_store_get(&machine->store, item->key)).id);
    }
    kv_store_reload(&machine->store, record, item->drops);
    machine->store.changed = false;
    loader->read.changes++;
    return record->older && record->older->mod_revision > record->mod_revision
               ? corrupt(loader, ret_error, "it changes a key before its first version")
               : 0;
}

int kv_loader_created(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const uint8_t *p = item->value.data, *end = p + item->value.size;
    uint64_t revision = kv_item_number(item, 0);
    uint8_t key[KV_TABLE_ROW_BYTES_MAX];
    size_t key_size = 0;

    do {
        const size_t size = end - p >= KV_ITEM_NAME_HEAD_BYTES ? kv_get_u16(p + 2) : 0;
        struct kv_record *name;
        int status;

        if (KV_ITEM_NAME_HEAD_BYTES + size > (size_t)(end - p) || p[1] > key_size ||
            p[1] + size > sizeof key) {
            return corrupt(loader, ret_error, "the name of a new key is damaged");
        }
        memcpy(key + p[1], p + KV_ITEM_NAME_HEAD_BYTES, size);
        key_size = p[1] + size;
        revision += *p;
        status = move_revision(loader, revision, ret_error);
        if (status != 0) {
            return status;
        }
        name = kv_record_new(&store->slabs, kv_slice_of(key, key_size), 0);
        name->type = KV_RECORD_NAME;
        name->is_short = (int)item->type == KV_ITEM_SHORT;
        name->mod_revision = (int64_t)revision;
        kv_history_note(&store->history, name);
        store->history.key_writes++;
        loader->unnamed_hash -= kv_record_name_hash(name);
        loader->read.changes++;
        p += KV_ITEM_NAME_HEAD_BYTES + size;
    } while (p < end);
    return 0;
}

/* A collection may begin with this change. */
static struct kv_sum *sum_of_change(struct kv_machine_loader *loader, const struct kv_item *item)
{
    uint64_t id = kv_get_u64_be(item->key.data);
    struct kv_sum *sum = kv_sums_find(&loader->sums, id);

    if (!sum && id > 0 && id <= loader->machine->store.last_collection_id) {
        sum = kv_sums_add(&loader->sums, id, item->type);
    }
    return sum && sum->type == item->type && !sum->is_dropped ? sum : NULL;
}

int kv_loader_element_change(struct kv_machine_loader *loader,
                             const struct kv_item *item,
                             struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_record *record, *older;
    struct kv_sum *sum = NULL;
    int status = check_element(loader, item, ret_error);

    if (status == 0) {
        status = move_revision(loader, kv_item_number(item, 0), ret_error);
    }
    if (status == 0) {
        sum = sum_of_change(loader, item);
        older = kv_tree_find(&machine->store.elements, item->key);
        if (!sum || (item->drops && !(older && !older->tombstone))) {
            status = corrupt(loader, ret_error, "an element of no collection, or not there");
        }
    }
    if (status != 0) {
        return status;
    }
    record = new_element(machine, item);
    record->tombstone = item->drops;
    older = record->older = kv_tree_put(&machine->store.elements, record);
    kv_record_supersede(older, record);
    if (older && !older->tombstone) {
        kv_deadlines_remove(&machine->store, older);
        sum->large.count--;
        sum->large.bytes -= kv_record_cost(older);
        sum->large.hash -= kv_record_hash(older);
        if (record->type == KV_MACHINE_TYPE_ZSET) {
            kv_zset_index_remove(&machine->store, older);
        }
    }
    if (!record->tombstone) {
        add_to_sum(sum, record);
        kv_deadlines_add(&machine->store, record);
        if (record->type == KV_MACHINE_TYPE_ZSET) {
            kv_zset_index_put(&machine->store, record);
        }
    }
    loader->n_untold += !sum->is_untold;
    sum->is_untold = true;
    kv_history_note(&machine->store.history, record);
    loader->read.changes++;
    return 0;
}
