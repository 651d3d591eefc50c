/* A machine made of a snapshot's items, none of which is believed. */
#include "server/machine/snapshot/snapshot.h"

#include "common/assert.h"
#include "common/format.h"
#include "common/math/min_max.h"
#include "common/math/xxh3.h"
#include "server/machine/snapshot/load_internal.h"
#include "server/machine/snapshot/shards.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int kv_machine_loader_open(struct kv_machine_loader **ret_loader)
{
    struct kv_machine_loader *loader = calloc(1, sizeof *loader);
    int status = KV_NO_MEMORY;

    if (!loader) {
        return KV_NO_MEMORY;
    }
    loader->hash = XXH3_createState();
    if (loader->hash && XXH3_64bits_reset(loader->hash) == XXH_OK) {
        status = kv_machine_open(&loader->machine);
    }
    if (status != 0) {
        kv_machine_loader_close(loader);
        return status;
    }
    *ret_loader = loader;
    return 0;
}

uint64_t kv_machine_loader_bytes(const struct kv_machine_loader *loader)
{
    const struct kv_slabs *slabs = loader->machine ? &loader->machine->store.slabs : NULL;

    return slabs ? slabs->n_blocks * KV_BLOCK_BYTES + slabs->plain_bytes : 0;
}

void kv_machine_loader_close(struct kv_machine_loader *loader)
{
    if (!loader) {
        return;
    }
    if (loader->machine) {
        kv_loader_end_leaf(loader);
    }
    kv_machine_close(loader->machine);
    (void)XXH3_freeState(loader->hash);
    free(loader->marks.all);
    free(loader->archive_marks.all);
    free(loader->expected);
    kv_sums_deinit(&loader->sums);
    free(loader);
}

int kv_loader_refuse(const struct kv_machine_loader *loader,
                     int status,
                     struct kv_error *ret_error,
                     const char *format,
                     ...)
{
    char what[256];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(what, sizeof what, format, arguments);
    va_end(arguments);
    return kv_error_set(
        ret_error, status, "item %" PRIu64 " of the snapshot: %s", loader->n_items, what);
}

static size_t fixed_size_of(enum kv_item_kind kind)
{
    switch (kind) {
    case KV_ITEM_HEAD:
        return KV_ITEM_HEAD_FIXED;
    case KV_ITEM_SETTING:
        return KV_ITEM_SETTING_FIXED;
    case KV_ITEM_BASE:
    case KV_ITEM_MOVED:
        return KV_ITEM_BASE_FIXED;
    case KV_ITEM_ELEMENT:
    case KV_ITEM_CHANGE:
    case KV_ITEM_ELEMENT_CHANGE:
    case KV_ITEM_CREATED:
        return KV_ITEM_CHANGE_FIXED;
    case KV_ITEM_END:
        return KV_ITEM_END_FIXED;
    case KV_ITEM_DELETIONS:
        return KV_ITEM_DELETIONS_FIXED;
    case KV_ITEM_PAST:
        return KV_ITEM_PAST_FIXED;
    case KV_ITEM_ZONE:
        return KV_ITEM_ZONE_FIXED;
    case KV_ITEM_QUIET:
        return KV_ITEM_QUIET_FIXED;
    case KV_ITEM_PATTERN:
        return KV_ITEM_PATTERN_FIXED;
    case KV_ITEM_DROPPED:
        return KV_ITEM_DROPPED_FIXED;
    case KV_ITEM_ARCHIVED:
        return KV_ITEM_ARCHIVED_FIXED;
    case KV_ITEM_SESSIONS:
        return KV_ITEM_SESSIONS_FIXED;
    case KV_ITEM_WAITERS:
        return KV_ITEM_WAITERS_FIXED;
    case KV_ITEM_STAGING:
        return KV_ITEM_STAGING_FIXED;
    case KV_ITEM_TOPICS:
        return KV_ITEM_TOPICS_FIXED;
    case KV_ITEM_TOPIC:
        return KV_ITEM_TOPIC_FIXED;
    case KV_ITEM_MESSAGE:
        return KV_ITEM_MESSAGE_FIXED;
    case KV_ITEM_SCRIPT:
        return KV_ITEM_SCRIPT_FIXED;
    case KV_ITEM_EVICTED:
    case KV_ITEM_USE:
    case KV_ITEM_FREQUENCIES:
        return KV_ITEM_CACHE_FIXED;
    case KV_ITEM_IDLE_MARKS:
    case KV_ITEM_MARKS:
    case KV_ITEM_ARCHIVE_MARKS:
    case KV_ITEM_SESSION:
    case KV_ITEM_WAITER:
    case KV_ITEM_LEASES:
    case KV_ITEM_FLUSHED:
    case KV_ITEM_PROTECTED:
    case KV_ITEM_SHARD:
    case KV_ITEM_MOVES:
    case KV_ITEM_USERS:
    case KV_ITEM_ROLE:
    case KV_ITEM_USER:
    case KV_ITEM_QUOTA:
    case KV_ITEM_SUBSCRIBERS:
        break;
    }
    return 0;
}

static bool is_known(unsigned kind)
{
    return (kind >= KV_ITEM_HEAD && kind <= KV_ITEM_PATTERN) ||
           (kind >= KV_ITEM_SESSIONS && kind <= KV_ITEM_STAGING) || kind == KV_ITEM_LEASES ||
           (kind >= KV_ITEM_TOPICS && kind <= KV_ITEM_SUBSCRIBERS) ||
           (kind >= KV_ITEM_DROPPED && kind <= KV_ITEM_ARCHIVED) || kind == KV_ITEM_CHANGE ||
           kind == KV_ITEM_ELEMENT_CHANGE ||
           (kind >= KV_ITEM_EVICTED && kind <= KV_ITEM_FREQUENCIES) || kind == KV_ITEM_CREATED ||
           kind == KV_ITEM_END || (kind >= KV_ITEM_FLUSHED && kind <= KV_ITEM_MOVES) ||
           kind == KV_ITEM_MOVED;
}

/* Changes of keys and of elements are one log. */
static enum kv_item_kind phase_of(enum kv_item_kind kind)
{
    return kind > KV_ITEM_CHANGE && kind <= KV_ITEM_MOVED ? KV_ITEM_CHANGE : kind;
}

/* Items come by ascending kind, the head first; head and end are there once. */
static bool is_in_order(const struct kv_machine_loader *loader, enum kv_item_kind kind)
{
    if (loader->kind == 0 || kind == KV_ITEM_HEAD) {
        return loader->kind == 0 && kind == KV_ITEM_HEAD;
    }
    if ((kind == KV_ITEM_PAST || kind == KV_ITEM_SESSIONS || kind == KV_ITEM_WAITERS ||
         kind == KV_ITEM_TOPICS) &&
        loader->kind == kind) {
        return false;
    }
    return phase_of(kind) >= phase_of(loader->kind) && loader->kind != KV_ITEM_END;
}

/* Takes the first item apart; everything in it lies within `items`. */
static int split_item(const struct kv_machine_loader *loader,
                      struct kv_slice items,
                      struct kv_item *ret_item,
                      struct kv_error *ret_error)
{
    const uint8_t *p = items.data;
    size_t fixed_size;
    size_t key_size;
    size_t body_size;

    if (items.size < KV_ITEM_HEAD_BYTES) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "it is cut off in its head");
    }
    if (!is_known(p[0])) {
        return kv_loader_refuse(loader,
                                KV_UNSUPPORTED,
                                ret_error,
                                "kind %u is not known here: it was made by a newer version",
                                p[0]);
    }
    ret_item->kind = (enum kv_item_kind)p[0];
    ret_item->type = (enum kv_machine_type)(p[1] & KV_ITEM_TYPE);
    ret_item->is_large = p[1] & KV_ITEM_IS_LARGE;
    ret_item->drops = p[1] & KV_ITEM_DROPS;
    ret_item->expired = p[1] & KV_ITEM_EXPIRED;
    key_size = kv_get_u16(p + 2);
    body_size = kv_get_u32(p + 4);
    fixed_size = fixed_size_of(ret_item->kind);
    if (!is_in_order(loader, ret_item->kind)) {
        return kv_loader_refuse(loader,
                                KV_CORRUPT,
                                ret_error,
                                "kind %d does not come behind kind %d",
                                ret_item->kind,
                                loader->kind);
    }
    if (key_size == UINT16_MAX && items.size >= KV_ITEM_HEAD_BYTES + fixed_size + 8) {
        key_size = kv_get_u64(p + KV_ITEM_HEAD_BYTES + fixed_size);
        fixed_size += 8;
    }
    if (body_size > items.size - KV_ITEM_HEAD_BYTES || key_size > body_size ||
        fixed_size + key_size > body_size) {
        return kv_loader_refuse(loader,
                                KV_CORRUPT,
                                ret_error,
                                "%zu bytes with a key of %zu do not fit where %zu are",
                                body_size,
                                key_size,
                                items.size - KV_ITEM_HEAD_BYTES);
    }
    ret_item->size = KV_ITEM_HEAD_BYTES + body_size;
    ret_item->fixed = p + KV_ITEM_HEAD_BYTES;
    ret_item->key = kv_slice_of(ret_item->fixed + fixed_size, key_size);
    ret_item->value =
        kv_slice_of(ret_item->fixed + fixed_size + key_size, body_size - fixed_size - key_size);
    if (ret_item->expired && ret_item->kind != KV_ITEM_CHANGE) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "what is no change expires");
    }
    return p[1] & KV_ITEM_HAS_LIFE ? kv_loader_take_life(loader, ret_item, ret_error) : 0;
}

static int load_script(struct kv_machine_loader *loader,
                       const struct kv_item *item,
                       struct kv_error *ret_error)
{
    const uint64_t kind = kv_item_number(item, 0);
    const struct kv_scripts_item stored = {
        .kind = kind < KV_SCRIPTS_KINDS ? (enum kv_scripts_kind)kind : KV_SCRIPTS_KINDS,
        .number = kv_item_number(item, 1),
        .name = item->key,
        .body = item->value};

    if (!kv_scripts_may_append(loader->machine->scripts, &stored)) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "a script or library is malformed");
    }
    kv_scripts_put(&loader->machine->scripts, &stored);
    return 0;
}

static int load_base_revision(struct kv_machine_loader *loader,
                              struct kv_slice value,
                              struct kv_error *ret_error)
{
    struct kv_machine_history *history = &loader->machine->store.history;

    history->base_revision = history->oldest_revision - (value.size > 0);
    loader->change_revision = history->base_revision;
    if (value.size > 0 && (value.size != 8 || !kv_machine_keeps_oldest_events(loader->machine) ||
                           history->base_revision < KV_REVISION_FIRST ||
                           kv_get_u64(value.data) != (uint64_t)history->base_revision)) {
        return kv_loader_refuse(
            loader, KV_CORRUPT, ret_error, "the base revision is not the one before the oldest");
    }
    return 0;
}

/* The head's value: the base revision, and then the empty revision. */
static int
load_head_value(struct kv_machine_loader *loader, struct kv_slice value, struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;

    if (value.size == 16 && kv_machine_has(loader->machine, KV_SINCE_EMPTY_RAISE)) {
        store->empty_revision = (int64_t)kv_get_u64(value.data + 8);
        if (store->empty_revision <= KV_REVISION_FIRST || store->empty_revision > store->revision) {
            return kv_loader_refuse(
                loader, KV_CORRUPT, ret_error, "the empty revision is out of range");
        }
        value.size = kv_get_u64(value.data) == (uint64_t)store->history.oldest_revision ? 0 : 8;
    }
    return load_base_revision(loader, value, ret_error);
}

static int
load_head(struct kv_machine_loader *loader, const struct kv_item *item, struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    uint32_t format = kv_get_u32(item->fixed);
    uint32_t version = kv_get_u32(item->fixed + 4);

    if (format > KV_SNAPSHOT_FORMAT || version > KV_MACHINE_VERSION) {
        return kv_loader_refuse(
            loader,
            KV_UNSUPPORTED,
            ret_error,
            "it was made by a newer version: format %u and machine %u, here %u and %u",
            format,
            version,
            KV_SNAPSHOT_FORMAT,
            KV_MACHINE_VERSION);
    }
    for (unsigned i = 1; i <= 5; i++) {
        if (kv_item_number(item, i) > KV_LOADER_NUMBER_MAX) {
            return kv_loader_refuse(loader,
                                    KV_CORRUPT,
                                    ret_error,
                                    "number %u of the head is %" PRIu64,
                                    i,
                                    kv_item_number(item, i));
        }
    }
    machine->settings.version = version;
    machine->store.revision = (int64_t)kv_item_number(item, 1);
    machine->store.history.oldest_revision = (int64_t)kv_item_number(item, 2);
    machine->cluster_time_ms = (int64_t)kv_item_number(item, 3);
    machine->expired_ms = machine->cluster_time_ms - 1;
    machine->applied_index = kv_item_number(item, 4);
    machine->store.last_collection_id = kv_item_number(item, 5);
    if (format == 0 || version == 0 || machine->store.history.oldest_revision < KV_REVISION_FIRST ||
        machine->store.history.oldest_revision > machine->store.revision) {
        return kv_loader_refuse(loader,
                                KV_CORRUPT,
                                ret_error,
                                "format %u, machine %u, revision %" PRId64
                                ", oldest revision %" PRId64,
                                format,
                                version,
                                machine->store.revision,
                                machine->store.history.oldest_revision);
    }
    return load_head_value(loader, item->value, ret_error);
}

static int load_setting(struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    const struct kv_setting *setting;
    struct kv_error error;
    char name[64] = {0};
    int status;

    if (item->key.size == 0 || item->key.size >= sizeof name ||
        memchr(item->key.data, '\0', item->key.size)) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "a setting's name is damaged");
    }
    memcpy(name, item->key.data, item->key.size);
    status = kv_settings_check(
        name, kv_item_number(item, 0), kv_machine_version(loader->machine), &error);
    if (status == KV_NOT_FOUND) {
        return kv_loader_refuse(loader,
                                KV_UNSUPPORTED,
                                ret_error,
                                "setting \"%s\" is not known here: it was made by a newer version",
                                name);
    }
    setting = kv_settings_find(name);
    if (status == 0 && setting->text_offset != 0) {
        status = kv_settings_check_text(setting, item->value, &error);
    }
    if (status != 0) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "%s", error.message);
    }
    if (setting->text_offset != 0) {
        kv_settings_set_text(&loader->machine->settings, setting, item->value);
    } else {
        kv_settings_set(&loader->machine->settings, setting, kv_item_number(item, 0));
    }
    return 0;
}

static int load_sessions(struct kv_machine_loader *loader,
                         const struct kv_item *item,
                         struct kv_error *ret_error)
{
    loader->machine->sessions.last_id = kv_item_number(item, 0);
    loader->said_sessions = kv_item_number(item, 1);
    loader->said_session_bytes = kv_item_number(item, 2);
    if (item->key.size + item->value.size > 0 || loader->machine->sessions.last_id == 0 ||
        loader->machine->sessions.last_id > KV_LOADER_NUMBER_MAX) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "the last id of a session");
    }
    return 0;
}

static int load_session(struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_error error;
    int status;

    if (item->key.size > 0) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "a session with a key");
    }
    status = kv_sessions_restore(&machine->sessions, item->value, machine->cluster_time_ms, &error);
    return status == 0 ? 0 : kv_loader_refuse(loader, status, ret_error, "%s", error.message);
}

static int load_waiters(struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    loader->last_waiter = kv_item_number(item, 0);
    loader->said_waiters = kv_item_number(item, 1);
    if (item->key.size + item->value.size > 0 || loader->last_waiter == 0 ||
        loader->last_waiter > KV_LOADER_NUMBER_MAX) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "the last number of a waiter");
    }
    return 0;
}

static int load_waiter(struct kv_machine_loader *loader,
                       const struct kv_item *item,
                       struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_error error;
    int status;

    if (item->key.size > 0) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "a waiter with a key");
    }
    status = kv_waiters_restore(
        &machine->waiters, &machine->sessions, item->value, machine->cluster_time_ms, &error);
    return status == 0 ? 0 : kv_loader_refuse(loader, status, ret_error, "%s", error.message);
}

static int load_leases(struct kv_machine_loader *loader,
                       const struct kv_item *item,
                       struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_error error;
    int status = 0;

    if (item->key.size > 0 || item->value.size == 0 ||
        item->value.size % KV_LEASE_BODY_BYTES != 0) {
        return kv_loader_refuse(
            loader, KV_CORRUPT, ret_error, "%zu bytes of leases", item->value.size);
    }
    for (size_t at = 0; at < item->value.size && status == 0; at += KV_LEASE_BODY_BYTES) {
        status = kv_leases_restore(
            &machine->leases, item->value.data + at, machine->cluster_time_ms, &error);
    }
    return status == 0 ? 0 : kv_loader_refuse(loader, status, ret_error, "%s", error.message);
}

/* The numbers are those that were said; a list, sorted set or stream for which somebody waits is
 * to be looked at. */
static int finish_waiters(struct kv_machine_loader *loader, struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_waiters *waiters = &machine->waiters;

    kv_waiters_forget_ready(waiters);
    if (waiters->n != loader->said_waiters || waiters->last_number > loader->last_waiter) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "the snapshot is damaged: it says that %" PRIu64
                            " pops wait, it has %zu",
                            loader->said_waiters,
                            waiters->n);
    }
    waiters->last_number = loader->last_waiter;
    for (const struct kv_waiter *waiter = waiters->oldest; waiter; waiter = waiter->newer) {
        for (size_t i = 0; i < waiter->n_turns; i++) {
            const struct kv_slice key = kv_waiters_queue_key(waiter->turns[i].queue);
            const struct kv_record *record = kv_store_get(&machine->store, key);

            if (waiter->turns[i].queue->type == KV__TYPE__TYPE_STREAM) {
                kv_waiters_note_queue(waiters, waiter->turns[i].queue);
            } else if (record) {
                kv_waiters_note(waiters, key, (Kv__Type)record->type);
            }
        }
    }
    return 0;
}

static int
load_end(struct kv_machine_loader *loader, const struct kv_item *item, struct kv_error *ret_error)
{
    struct kv_snapshot_totals *said = &loader->said;

    if (item->key.size + item->value.size > 0 || item->type != KV_MACHINE_TYPE_NONE ||
        item->is_large || item->drops) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "more than totals in the last item");
    }
    if (!kv_frequencies_are_sound(&loader->machine->store.cache.frequencies)) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "the frequencies are damaged");
    }
    *said = (struct kv_snapshot_totals){kv_item_number(item, 0),
                                        kv_item_number(item, 1),
                                        kv_item_number(item, 2),
                                        kv_item_number(item, 3),
                                        kv_item_number(item, 4),
                                        kv_item_number(item, 5),
                                        kv_item_number(item, 6),
                                        kv_item_number(item, 7),
                                        kv_item_number(item, 8),
                                        kv_item_number(item, 9)};
    return 0;
}

static int
load_item(struct kv_machine_loader *loader, const struct kv_item *item, struct kv_error *ret_error)
{
    switch (item->kind) {
    case KV_ITEM_HEAD:
        return load_head(loader, item, ret_error);
    case KV_ITEM_SETTING:
        return load_setting(loader, item, ret_error);
    case KV_ITEM_MARKS:
    case KV_ITEM_DELETIONS:
    case KV_ITEM_PAST:
    case KV_ITEM_ZONE:
    case KV_ITEM_ARCHIVE_MARKS:
    case KV_ITEM_QUIET:
    case KV_ITEM_PATTERN:
    case KV_ITEM_DROPPED:
    case KV_ITEM_ARCHIVED:
        return kv_loader_past(loader, item, ret_error);
    case KV_ITEM_SESSIONS:
        return load_sessions(loader, item, ret_error);
    case KV_ITEM_SESSION:
        return load_session(loader, item, ret_error);
    case KV_ITEM_WAITERS:
        return load_waiters(loader, item, ret_error);
    case KV_ITEM_WAITER:
        return load_waiter(loader, item, ret_error);
    case KV_ITEM_STAGING:
        return kv_loader_staging(loader, item, ret_error);
    case KV_ITEM_LEASES:
        return load_leases(loader, item, ret_error);
    case KV_ITEM_FLUSHED:
        return kv_loader_flushed(loader, item, ret_error);
    case KV_ITEM_PROTECTED:
        return kv_loader_protected(loader, item, ret_error);
    case KV_ITEM_SHARD:
        return kv_loader_shard(loader, item, ret_error);
    case KV_ITEM_MOVES:
        return kv_loader_moves(loader, item, ret_error);
    case KV_ITEM_USERS:
    case KV_ITEM_ROLE:
    case KV_ITEM_USER:
    case KV_ITEM_QUOTA:
        return kv_loader_access(loader, item, ret_error);
    case KV_ITEM_SCRIPT:
        return load_script(loader, item, ret_error);
    case KV_ITEM_TOPICS:
        return kv_loader_topics(loader, item, ret_error);
    case KV_ITEM_TOPIC:
        return kv_loader_topic(loader, item, ret_error);
    case KV_ITEM_MESSAGE:
        return kv_loader_message(loader, item, ret_error);
    case KV_ITEM_BASE:
        return kv_loader_base(loader, item, ret_error);
    case KV_ITEM_ELEMENT:
        return kv_loader_element(loader, item, ret_error);
    case KV_ITEM_CHANGE:
    case KV_ITEM_MOVED:
        return kv_loader_change(loader, item, ret_error);
    case KV_ITEM_ELEMENT_CHANGE:
        return kv_loader_element_change(loader, item, ret_error);
    case KV_ITEM_CREATED:
        return kv_loader_created(loader, item, ret_error);
    case KV_ITEM_SUBSCRIBERS:
        return kv_loader_subscribers(loader, item, ret_error);
    case KV_ITEM_EVICTED:
    case KV_ITEM_USE:
    case KV_ITEM_IDLE_MARKS:
    case KV_ITEM_FREQUENCIES:
        return kv_loader_cache(loader, item, ret_error);
    case KV_ITEM_END:
        return load_end(loader, item, ret_error);
    }
    return KV_INTERNAL; /* unreached: all cases return */
}

/* Fetches the leaves and records that the next changes go to: in the order of the log each is a
 * miss of the cache. Returns after how many items it is due again. */
static size_t prefetch_changes(struct kv_store *store, struct kv_slice items)
{
    const size_t before_key = KV_ITEM_HEAD_BYTES + KV_ITEM_CHANGE_FIXED;
    struct kv_slice keys[KV_TREE_PREFETCH_KEYS], elements[KV_TREE_PREFETCH_KEYS];
    size_t n_keys = 0, n_elements = 0;

    while (n_keys + n_elements < KV_TREE_PREFETCH_KEYS && items.size > before_key &&
           phase_of((enum kv_item_kind)items.data[0]) == KV_ITEM_CHANGE) {
        const struct kv_slice key = {items.data + before_key, kv_get_u16(items.data + 2)};
        const uint64_t size = KV_ITEM_HEAD_BYTES + (uint64_t)kv_get_u32(items.data + 4);

        if (size > items.size || before_key + key.size > size) {
            break;
        }
        if (items.data[0] == KV_ITEM_CHANGE) {
            keys[n_keys++] = key;
        } else {
            elements[n_elements++] = key;
        }
        items = kv_slice_of(items.data + size, items.size - (size_t)size);
    }
    if (n_keys + n_elements == 0) {
        return KV_TREE_PREFETCH_KEYS;
    }
    /* Keys that come in order find their leaf in the cache. */
    kv_tree_prefetch_many(&store->tree, keys, store->tree.is_run ? 0 : n_keys);
    kv_tree_prefetch_many(&store->elements, elements, store->elements.is_run ? 0 : n_elements);
    return n_keys + n_elements;
}

int kv_machine_loader_feed(struct kv_machine_loader *loader,
                           struct kv_slice items,
                           struct kv_error *ret_error)
{
    /* The hash goes first, because it brings the items into the cache at full speed. It covers all
     * but the end item, which can only be in the last bytes. */
    const uint8_t *hashed =
        items.data + (items.size - kv_min_size(items.size, KV_ITEM_HEAD_BYTES + KV_ITEM_END_FIXED));
    struct kv_item item = {0};
    size_t n_prefetched = 0;
    int status = 0;

    KV_ASSERT(!loader->failed);
    kv_xxh3_update(loader->hash, items.data, (size_t)(hashed - items.data));
    while (items.size > 0 && status == 0) {
        item.life = (struct kv_life){0};
        if (n_prefetched == 0) {
            n_prefetched = prefetch_changes(&loader->machine->store, items);
        }
        n_prefetched--;
        loader->n_items++;
        kv_copies_reset(&loader->machine->store.copies);
        status = split_item(loader, items, &item, ret_error);
        if (status == 0 && item.kind == KV_ITEM_END) {
            hashed = items.data + item.size;
        }
        if (status == 0) {
            items = kv_slice_of(items.data + item.size, items.size - item.size);
            if (item.kind != loader->kind) {
                kv_loader_end_leaf(loader);
            }
            if (phase_of(item.kind) > KV_ITEM_ELEMENT &&
                phase_of(loader->kind) <= KV_ITEM_ELEMENT) {
                status = kv_loader_check_base(loader, ret_error);
            }
        }
        if (status == 0) {
            status = load_item(loader, &item, ret_error);
        }
        if (status == 0) {
            loader->kind = item.kind;
        }
    }
    loader->failed = status != 0;
    if (status == 0 && items.data > hashed) {
        kv_xxh3_update(loader->hash, hashed, (size_t)(items.data - hashed));
    }
    return status;
}

/* Are the totals those of what was read? */
static int check_totals(const struct kv_snapshot_totals *said,
                        const struct kv_snapshot_totals *is,
                        struct kv_error *ret_error)
{
    const struct {
        const char *what;
        uint64_t said, is;
    } rows[] = {
        {"the marks are", said->marks, is->marks},
        {"the base has keys", said->base, is->base},
        {"the elements of the base are", said->elements, is->elements},
        {"the changes are", said->changes, is->changes},
        {"the live keys are", said->keys, is->keys},
        {"the bytes of data are", said->data_bytes, is->data_bytes},
        {"the bytes of history are", said->history_bytes, is->history_bytes},
        {"the replaced values are", said->versions, is->versions},
        {"the state's hash is", said->state_hash, is->state_hash},
        {"the hash of the bytes is", said->stream_hash, is->stream_hash},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (rows[i].said != rows[i].is) {
            return kv_error_set(ret_error,
                                KV_CORRUPT,
                                "the snapshot is damaged: %s %" PRIu64
                                ", its last item says %" PRIu64,
                                rows[i].what,
                                rows[i].is,
                                rows[i].said);
        }
    }
    return 0;
}

int kv_machine_loader_finish(struct kv_machine_loader *loader,
                             struct kv_machine **ret_machine,
                             struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_snapshot_totals *is = &loader->read;
    int status;

    KV_ASSERT(!loader->failed && machine);
    if (loader->kind != KV_ITEM_END) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "it is the last, but no end item");
    }
    kv_loader_release_loose(loader);
    if (loader->said_sessions != machine->sessions.n ||
        loader->said_session_bytes != machine->sessions.bytes) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "the snapshot is damaged: it says that it has %" PRIu64
                            " sessions of %" PRIu64 " bytes, it has %zu of %" PRIu64,
                            loader->said_sessions,
                            loader->said_session_bytes,
                            machine->sessions.n,
                            machine->sessions.bytes);
    }
    status = kv_loader_finish_past(loader, ret_error);
    if (status == 0) {
        status = finish_waiters(loader, ret_error);
    }
    if (status == 0) {
        status = kv_loader_check_told(loader, ret_error);
    }
    if (status == 0) {
        status = kv_loader_check_leases(loader, ret_error);
    }
    if (status == 0) {
        status = kv_loader_finish_topics(loader, ret_error);
    }
    if (status != 0) {
        return status;
    }
    is->keys = kv_tree_count(&machine->store.tree);
    is->data_bytes = machine->store.data_bytes;
    is->marks = loader->marks.n;
    is->history_bytes = kv_store_history_bytes(&machine->store);
    is->versions = kv_store_versions(&machine->store);
    is->state_hash = kv_machine_state_hash(machine);
    is->stream_hash = XXH3_64bits_digest(loader->hash);
    status = check_totals(&loader->said, is, ret_error);
    if (status != 0) {
        return status;
    }
    kv_loader_count_owned(machine);
    *ret_machine = machine;
    loader->machine = NULL;
    return 0;
}
