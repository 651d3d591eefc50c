/* A view: what the machine was at one moment, and its items in order. */
#include "server/machine/snapshot/snapshot.h"

#include "common/assert.h"
#include "common/math/xxh3.h"
#include "server/machine/snapshot/access.h"
#include "server/machine/snapshot/shards.h"
#include "server/machine/snapshot/write_internal.h"
#include "server/machine/state/retention.h"
#include "server/machine/store/shards/moves.h"

#include <stdlib.h>
#include <string.h>

static void free_view(struct kv_machine_view *view)
{
    kv_view_past_deinit(&view->past);
    free(view->ids);
    kv_copies_deinit(&view->copies);
    kv_sessions_copy_deinit(&view->sessions);
    kv_waiters_copy_deinit(&view->waiters);
    kv_stagings_deinit(&view->stagings);
    kv_buf_deinit(&view->access);
    kv_buf_deinit(&view->moves);
    kv_scripts_release(view->scripts);
    (void)XXH3_freeState(view->hash);
    free(view);
}

static void note_lost_topics(struct kv_machine_view *view, const struct kv_topics *topics)
{
    if (topics->lost_until != 0) {
        kv_put_u64(view->topics_lost_until, (uint64_t)topics->lost_until);
        view->topics_lost_bytes = sizeof view->topics_lost_until;
    }
}

/* Takes what has replaced or deleted values: the history, and the answers that sessions keep. */
static int add_past(struct kv_machine_view *view, const struct kv_machine *machine)
{
    const struct kv_store *store = &machine->store;
    int status = kv_view_past_init(&view->past, store);

    view->oldest_revision = store->history.oldest_revision;
    view->base_revision = store->history.base_revision;
    view->empty_revision = store->empty_revision;
    view->totals.history_bytes = kv_store_history_bytes(store);
    view->totals.versions = kv_store_versions(store);
    kv_history_read_after(&store->history, view->base_revision, &view->events);
    status = status ? status : kv_sessions_copy(&machine->sessions, &view->sessions);
    status = status ? status : kv_stagings_copy(&machine->stagings, &view->stagings);
    return status ? status : kv_waiters_copy(&machine->waiters, &view->waiters);
}

/* The numbers of sessions and waiters are never given again, so the last ones stay. */
static void omit_past(struct kv_machine_view *view, const struct kv_machine *machine)
{
    view->oldest_revision = view->base_revision = view->revision;
    view->past.history.oldest_unix_ms = kv_retention_date(machine);
    view->sessions.last_id = machine->sessions.last_id;
    view->waiters.last_number = machine->waiters.last_number;
    view->totals.state_hash -=
        machine->sessions.hash + machine->waiters.hash + machine->stagings.hash;
}

static int open_view(struct kv_machine *machine, bool has_past, struct kv_machine_view **ret_view)
{
    struct kv_machine_view *view = malloc(sizeof *view);

    if (!view) {
        return KV_NO_MEMORY;
    }
    *view = (struct kv_machine_view){
        .settings = machine->settings,
        .revision = machine->store.revision,
        .cluster_time_ms = machine->cluster_time_ms,
        .applied_index = machine->applied_index,
        .version = kv_machine_version(machine),
        .last_collection_id = machine->store.last_collection_id,
        .deletions = machine->store.deletions,
        .topics_floor = machine->topics.floor,
        .topics_bytes = machine->topics.bytes,
        .evictions = machine->store.cache.evictions,
        .idle_marks = machine->store.cache.idle_marks,
        .scripts = kv_scripts_hold(machine->scripts),
        .totals = {.keys = kv_tree_count(&machine->store.tree),
                   .data_bytes = machine->store.data_bytes,
                   .state_hash = kv_machine_state_hash(machine)},
    };
    note_lost_topics(view, &machine->topics);
    kv_buf_init(&view->access, 4 * KV_USERS_BYTES_MAX);
    if (!has_past) {
        omit_past(view, machine);
    }
    view->hash = XXH3_createState();
    if (!view->hash || XXH3_64bits_reset(view->hash) != XXH_OK ||
        (has_past && add_past(view, machine) != 0) || kv_copies_grow(&view->copies) != 0 ||
        kv_flushed_items(machine, &view->access) != 0 ||
        kv_protected_items(machine, &view->access) != 0 ||
        kv_shards_item(machine, &view->access) != 0 ||
        kv_access_items(machine, &view->access) != 0 ||
        kv_moves_pack(machine->store.moves, &view->moves) != 0 ||
        kv_frequencies_copy(&machine->store.cache.frequencies, &view->frequencies) != 0) {
        free_view(view);
        return KV_NO_MEMORY;
    }
    kv_tree_pin(&machine->store.past.archive.index, &view->past.index, NULL);
    kv_tree_pin(&machine->store.tree, &view->pin, &view->copies);
    kv_tree_pin(&machine->store.elements, &view->elements, &view->copies);
    kv_tree_pin(&machine->store.cache.uses, &view->uses, &view->copies);
    kv_tree_pin(&machine->leases.by_id, &view->leases, NULL);
    kv_tree_pin(&machine->topics.names, &view->topics, NULL);
    kv_tree_pin(&machine->topics.messages, &view->messages, NULL);
    kv_tree_pin(&machine->subscribers.records, &view->subscribers, NULL);
    *ret_view = view;
    return 0;
}

int kv_machine_view_open(struct kv_machine *machine, struct kv_machine_view **ret_view)
{
    return open_view(machine, true, ret_view);
}

int kv_machine_view_open_live(struct kv_machine *machine, struct kv_machine_view **ret_view)
{
    return open_view(machine, false, ret_view);
}

void kv_machine_view_give_keys(struct kv_machine_view *view, kv_machine_next_key_fn fn, void *arg)
{
    KV_ASSERT(view->totals.keys == 0 && view->base_revision == view->revision);
    view->given.next = fn;
    view->given.arg = arg;
    view->given.record = fn(arg);
}

void kv_machine_view_close(struct kv_machine *machine, struct kv_machine_view *view)
{
    if (!view) {
        return;
    }
    kv_tree_unpin(&machine->store.past.archive.index, &view->past.index);
    kv_tree_unpin(&machine->store.tree, &view->pin);
    kv_tree_unpin(&machine->store.elements, &view->elements);
    kv_tree_unpin(&machine->store.cache.uses, &view->uses);
    kv_frequencies_release(&machine->store.cache.frequencies, &view->frequencies);
    kv_tree_unpin(&machine->leases.by_id, &view->leases);
    kv_tree_unpin(&machine->topics.names, &view->topics);
    kv_tree_unpin(&machine->topics.messages, &view->messages);
    kv_tree_unpin(&machine->subscribers.records, &view->subscribers);
    free_view(view);
}

static bool head_item(const struct kv_machine_view *view, struct item *item)
{
    if (view->at > 0) {
        return false;
    }
    item->kind = KV_ITEM_HEAD;
    put_fixed(item, KV_SNAPSHOT_FORMAT | (uint64_t)view->version << 32);
    put_fixed(item, (uint64_t)view->revision);
    put_fixed(item, (uint64_t)view->oldest_revision);
    put_fixed(item, (uint64_t)view->cluster_time_ms);
    put_fixed(item, view->applied_index);
    put_fixed(item, view->last_collection_id);
    if (view->base_revision != view->oldest_revision || view->empty_revision != 0) {
        put_fixed(item, (uint64_t)view->base_revision);
    }
    if (view->empty_revision != 0) {
        put_fixed(item, (uint64_t)view->empty_revision);
    }
    return true;
}

static bool setting_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_setting *setting = kv_settings_at(view->at, view->version);

    if (!setting) {
        return false;
    }
    item->kind = KV_ITEM_SETTING;
    item->key = kv_slice_str(setting->name);
    item->value = kv_settings_text(&view->settings, setting);
    put_fixed(item, kv_settings_get(&view->settings, setting));
    return true;
}

static bool deletions_item(const struct kv_machine_view *view, struct item *item)
{
    if (view->at > 0 || view->deletions.first_revision == 0) {
        return false;
    }
    item->kind = KV_ITEM_DELETIONS;
    put_fixed(item, (uint64_t)view->deletions.first_revision);
    item->value =
        kv_slice_of(item->deletions, kv_deletions_pack(&view->deletions, item->deletions));
    return true;
}

static bool sessions_item(const struct kv_machine_view *view, struct item *item)
{
    if (view->at > 0 || view->sessions.last_id == 0) {
        return false;
    }
    item->kind = KV_ITEM_SESSIONS;
    put_fixed(item, view->sessions.last_id);
    put_fixed(item, view->sessions.n);
    put_fixed(item, view->sessions.bytes);
    return true;
}

/* Reads the body at *offset of a copy of sessions or waiters, and advances *offset. False: there
 * are no more. */
static bool next_body(const struct kv_buf *bodies, size_t *offset, struct kv_slice *ret_body)
{
    if (*offset == bodies->size) {
        return false;
    }
    *ret_body = kv_slice_of(bodies->data + *offset + 4, kv_get_u32(bodies->data + *offset));
    *offset += 4 + ret_body->size;
    return true;
}

static bool session_item(struct kv_machine_view *view, struct item *item)
{
    item->kind = KV_ITEM_SESSION;
    view->session_next = view->session_at;
    return next_body(&view->sessions.bodies, &view->session_next, &item->value);
}

static bool waiters_item(const struct kv_machine_view *view, struct item *item)
{
    if (view->at > 0 || view->waiters.last_number == 0) {
        return false;
    }
    item->kind = KV_ITEM_WAITERS;
    put_fixed(item, view->waiters.last_number);
    put_fixed(item, view->waiters.n);
    return true;
}

static bool waiter_item(struct kv_machine_view *view, struct item *item)
{
    item->kind = KV_ITEM_WAITER;
    view->waiter_next = view->waiter_at;
    return next_body(&view->waiters.bodies, &view->waiter_next, &item->value);
}

static bool topics_item(const struct kv_machine_view *view, struct item *item)
{
    const uint64_t n = kv_tree_count(&view->topics.view);

    if (view->at > 0 ||
        (n == 0 && view->topics_floor.revision == 0 && view->topics_lost_bytes == 0)) {
        return false;
    }
    item->kind = KV_ITEM_TOPICS;
    item->value = kv_slice_of(view->topics_lost_until, view->topics_lost_bytes);
    put_fixed(item, (uint64_t)view->topics_floor.revision);
    put_fixed(item, view->topics_floor.number);
    put_fixed(item, n);
    put_fixed(item, kv_tree_count(&view->messages.view));
    put_fixed(item, view->topics_bytes);
    return true;
}

/* The topic itself is the core's: only its name and what was dropped may be looked at. */
static bool topic_item(struct kv_machine_view *view, struct item *item)
{
    const struct kv_record *name = kv_tree_cursor_get(&view->cursor);

    if (!name) {
        return false;
    }
    item->kind = KV_ITEM_TOPIC;
    item->key = kv_record_key(name);
    put_fixed(item, (uint64_t)kv_topic_dropped(name).revision);
    put_fixed(item, kv_topic_dropped(name).number);
    return true;
}

static bool message_item(struct kv_machine_view *view, struct item *item)
{
    const struct kv_record *record = kv_tree_cursor_get(&view->cursor);

    if (!record) {
        return false;
    }
    kv_tree_cursor_prefetch(&view->cursor, RECORDS_AHEAD);
    item->kind = KV_ITEM_MESSAGE;
    item->type = record->by_redis ? KV_ITEM_BY_REDIS : 0;
    item->key = kv_message_topic(record);
    item->value = kv_record_value(record);
    put_fixed(item, (uint64_t)kv_message_position(record).revision);
    put_fixed(item, kv_message_position(record).number);
    put_fixed(item, (uint64_t)kv_message_time_ms(record));
    return true;
}

static bool subscribers_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_record *record = kv_tree_cursor_get(&view->cursor);

    if (!record) {
        return false;
    }
    item->kind = KV_ITEM_SUBSCRIBERS;
    item->key = kv_record_key(record);
    item->value = kv_record_value(record);
    return true;
}

static size_t leases_of_item(const struct kv_machine_view *view)
{
    size_t left = kv_tree_count(&view->leases.view) - view->at;

    return left < KV_ITEM_LEASES_MAX ? left : KV_ITEM_LEASES_MAX;
}

static bool leases_item(const struct kv_machine_view *view, struct item *item)
{
    const size_t n = leases_of_item(view);

    item->kind = KV_ITEM_LEASES;
    kv_leases_read(&view->leases.view, view->at, n, item->leases);
    item->value = kv_slice_of(item->leases, n * KV_LEASE_BODY_BYTES);
    return n > 0;
}

static bool access_item(const struct kv_machine_view *view, struct item *item)
{
    const uint8_t *p;

    if (view->at == view->access.size) {
        return false;
    }
    p = view->access.data + view->at;
    item->kind = (enum kv_item_kind)p[0];
    item->key = kv_slice_of(p + KV_ITEM_HEAD_BYTES, kv_get_u16(p + 2));
    item->value = kv_slice_of(item->key.data + item->key.size, kv_get_u32(p + 4) - item->key.size);
    return true;
}

static bool script_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_scripts_item *stored;

    if (view->at == kv_scripts_place(view->scripts, KV_SCRIPTS_KINDS)) {
        return false;
    }
    stored = kv_scripts_at(view->scripts, view->at);
    item->kind = KV_ITEM_SCRIPT;
    item->key = stored->name;
    item->value = stored->body;
    put_fixed(item, stored->kind);
    put_fixed(item, stored->number);
    return true;
}

static bool moves_item(const struct kv_machine_view *view, struct item *item)
{
    item->kind = KV_ITEM_MOVES;
    item->value = kv_buf_slice(&view->moves);
    return view->at == 0 && view->moves.size > 0;
}

static bool end_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_snapshot_totals *totals = &view->totals;

    if (view->at > 0) {
        return false;
    }
    item->kind = KV_ITEM_END;
    put_fixed(item, view->past.history.n_marks);
    put_fixed(item, totals->base);
    put_fixed(item, totals->elements);
    put_fixed(item, totals->changes);
    put_fixed(item, totals->keys);
    put_fixed(item, totals->data_bytes);
    put_fixed(item, totals->history_bytes);
    put_fixed(item, totals->versions);
    put_fixed(item, totals->state_hash);
    put_fixed(item, XXH3_64bits_digest(view->hash));
    return true;
}

/* The step's next item; false: it has no more. */
static bool next_item(struct kv_machine_view *view, struct item *item)
{
    kv_copies_reset(&view->copies);
    item->type = 0;
    item->fixed_size = 0;
    item->life_size = 0;
    item->key = item->value = kv_slice_of(NULL, 0);
    switch (view->step) {
    case STEP_HEAD:
        return head_item(view, item);
    case STEP_SETTINGS:
        return setting_item(view, item);
    case STEP_MARKS:
    case STEP_ARCHIVE_MARKS:
        return kv_view_marks_item(view, item);
    case STEP_PAST:
        return kv_view_past_item(view, item);
    case STEP_ZONES:
        return kv_view_zone_item(view, item);
    case STEP_QUIET:
        return kv_view_quiet_item(view, item);
    case STEP_PATTERNS:
        return kv_view_pattern_item(view, item);
    case STEP_DROPPED:
        return kv_view_dropped_item(view, item);
    case STEP_ARCHIVED:
        return kv_view_archived_item(view, item);
    case STEP_DELETIONS:
        return deletions_item(view, item);
    case STEP_SESSIONS:
        return sessions_item(view, item);
    case STEP_SESSION:
        return session_item(view, item);
    case STEP_WAITERS:
        return waiters_item(view, item);
    case STEP_WAITER:
        return waiter_item(view, item);
    case STEP_STAGINGS:
        return kv_view_staging_item(view, item);
    case STEP_LEASES:
        return leases_item(view, item);
    case STEP_ACCESS:
        return access_item(view, item);
    case STEP_SCRIPTS:
        return script_item(view, item);
    case STEP_MOVES:
        return moves_item(view, item);
    case STEP_TOPICS:
        return topics_item(view, item);
    case STEP_TOPIC:
        return topic_item(view, item);
    case STEP_MESSAGE:
        return message_item(view, item);
    case STEP_SUBSCRIBERS:
        return subscribers_item(view, item);
    case STEP_BASE:
        return kv_view_base_item(view, item);
    case STEP_ELEMENTS:
        return kv_view_element_item(view, item);
    case STEP_CHANGES:
        return kv_view_change_item(view, item);
    case STEP_EVICTED:
    case STEP_USES:
    case STEP_IDLE_MARKS:
    case STEP_FREQUENCIES:
        return kv_view_cache_item(view, item);
    case STEP_END:
        return end_item(view, item);
    case STEP_DONE: /* unreached: kv_machine_view_read ends there */
        break;
    }
    return false;
}

static void advance_given(struct kv_machine_view *view)
{
    view->totals.keys++;
    view->totals.data_bytes += kv_record_data_bytes(view->given.record);
    view->totals.state_hash += kv_record_hash(view->given.record);
    view->given.record = view->given.next(view->given.arg);
}

/* Behind the item that was written. */
static void advance(struct kv_machine_view *view, const struct item *item)
{
    switch (view->step) {
    case STEP_DROPPED:
        view->ids[view->n_ids++] = kv_get_u64(item->fixed);
        kv_history_reader_next(&view->past.next);
        return;
    case STEP_ARCHIVED:
        kv_history_reader_next(&view->past.next);
        return;
    case STEP_SESSION:
        view->session_at = view->session_next;
        return;
    case STEP_WAITER:
        view->waiter_at = view->waiter_next;
        return;
    case STEP_STAGINGS:
        kv_view_advance_staging(view, item);
        return;
    case STEP_LEASES:
        view->at += leases_of_item(view);
        return;
    case STEP_ACCESS:
        view->at += KV_ITEM_HEAD_BYTES + kv_get_u32(view->access.data + view->at + 4);
        return;
    case STEP_TOPIC:
    case STEP_MESSAGE:
    case STEP_SUBSCRIBERS:
    case STEP_USES:
        kv_tree_next(&view->cursor);
        return;
    case STEP_BASE:
        view->totals.base++;
        if (view->given.record) {
            advance_given(view);
            return;
        }
        if (item->type & KV_ITEM_IS_LARGE) {
            view->ids[view->n_ids++] = kv_get_u64(item->value.data);
        }
        kv_tree_next(&view->cursor);
        return;
    case STEP_ELEMENTS:
        view->totals.elements++;
        kv_tree_next(&view->cursor);
        return;
    case STEP_CHANGES:
        view->totals.changes += view->events.left - item->events.left;
        view->events = item->events;
        return;
    default:
        view->at++;
        return;
    }
}

static size_t item_size(const struct item *item)
{
    return KV_ITEM_HEAD_BYTES + item->fixed_size + item->key.size + item->value.size +
           item->life_size;
}

static int append_item(struct kv_buf *buf, const struct item *item)
{
    size_t size = item_size(item);
    uint8_t *p = kv_buf_reserve(buf, size);

    if (!p) {
        return KV_NO_MEMORY;
    }
    p[0] = (uint8_t)item->kind;
    p[1] = item->type;
    kv_put_u16(p + 2, item->key.size < UINT16_MAX ? (uint16_t)item->key.size : UINT16_MAX);
    kv_put_u32(p + 4, (uint32_t)(size - KV_ITEM_HEAD_BYTES));
    p += KV_ITEM_HEAD_BYTES;
    memcpy(p, item->fixed, item->fixed_size);
    p += item->fixed_size;
    if (item->key.size > 0) {
        memcpy(p, item->key.data, item->key.size);
    }
    if (item->value.size > 0) {
        memcpy(p + item->key.size, item->value.data, item->value.size);
    }
    memcpy(p + item->key.size + item->value.size, item->life, item->life_size);
    buf->size += size;
    return 0;
}

/* Takes what the buffer holds behind *hashed into the hash. */
static void hash_behind(struct kv_machine_view *view, const struct kv_buf *buf, size_t *hashed)
{
    if (buf->size > *hashed) {
        kv_xxh3_update(view->hash, buf->data + *hashed, buf->size - *hashed);
    }
    *hashed = buf->size;
}

static void begin_step(struct kv_machine_view *view, enum step step)
{
    view->step = step;
    view->at = 0;
    if (step == STEP_TOPIC) {
        kv_tree_seek(&view->topics.view, kv_slice_of(NULL, 0), &view->cursor);
    } else if (step == STEP_MESSAGE) {
        kv_tree_seek(&view->messages.view, kv_slice_of(NULL, 0), &view->cursor);
    } else if (step == STEP_SUBSCRIBERS) {
        kv_tree_seek_first(&view->subscribers.view, &view->cursor);
    } else if (step == STEP_DROPPED || step == STEP_ARCHIVED) {
        view->past.next = view->past.events;
    } else if (step == STEP_BASE) {
        kv_tree_seek(&view->pin.view, kv_slice_of(NULL, 0), &view->cursor);
    } else if (step == STEP_ELEMENTS) {
        kv_view_begin_elements(view);
    } else if (step == STEP_USES) {
        kv_tree_seek(&view->uses.view, kv_slice_of(NULL, 0), &view->cursor);
    }
}

int kv_machine_view_read(struct kv_machine_view *view, struct kv_buf *buf, size_t max_bytes)
{
    size_t hashed = buf->size;
    bool any = false;
    struct item item = {};
    int status = 0;

    while (view->step != STEP_DONE) {
        /* The last item tells the hash of all before it. */
        if (view->step == STEP_END) {
            hash_behind(view, buf, &hashed);
        }
        if (!next_item(view, &item)) {
            begin_step(view, view->step + 1);
            continue;
        }
        if (item.key.size >= UINT16_MAX) {
            put_fixed(&item, item.key.size);
        }
        status = kv_view_reserve_id(view);
        if (status != 0) {
            break;
        }
        if (any && (buf->size >= max_bytes || item_size(&item) > max_bytes - buf->size)) {
            status = 1;
            break;
        }
        status = append_item(buf, &item);
        if (status != 0) {
            break;
        }
        advance(view, &item);
        any = true;
    }
    hash_behind(view, buf, &hashed);
    return status;
}
