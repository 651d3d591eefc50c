/* Client tracking (channel.h): a listener is notified when a key changes that it has read, or that
 * has one of its prefixes. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/list.h"
#include "proto/bytes.h"
#include "proto/keyspace.h"
#include "server/machine/access/users.h"
#include "server/machine/commands/notices.h"
#include "server/node/node_internal.h"

#include <stdlib.h>
#include <string.h>

/* Of one invalidation for a prefix. Its last key may exceed the bytes. */
enum { RUN_CHANGES_MAX = 64, RUN_BYTES = 4096 };
/* A lowered limit takes several turns, so that the clients can read meanwhile. */
enum { TURN_EVICTIONS = 4096 };

/* Writes of a session that are not to be reported. */
struct stamps {
    uint64_t session_id, first, last;
};

struct kv_tracker {
    struct kv_receiver receiver; /* first */
    struct kv_dlist keys;        /* the oldest first */
    size_t n_keys;
    struct stamps own[KV_TRACKING_STAMPS]; /* a ring */
    size_t newest_own;
    int64_t written_revision; /* of the newest answer to a write of its listener */
    uint64_t users_revision;  /* of the rights under which the client may have cached keys */
    size_t n_prefixes;
    struct kv_seat prefixes[];
};

struct kv_tracked_key {
    struct kv_seat seat;      /* first */
    struct kv_name name;      /* in the scope of its tracker */
    int64_t revision;         /* that the client has read */
    int64_t written_revision; /* of the tracker, at the last read */
    struct kv_dlink in_tracker, in_node;
};

static struct kv_tracker *tracker_of(const struct kv_seat *seat)
{
    return (struct kv_tracker *)seat->receiver;
}

static struct kv_push invalidation(struct kv_slice key)
{
    (void)kv_keyspace_split(&key);
    return (struct kv_push){.kind = KV_PUSH_INVALID_KEY, .name = key};
}

/* ---------------------------------------------------------------- the keys of a tracker */

static uint64_t cost_of(struct kv_slice key)
{
    return sizeof(struct kv_tracked_key) + sizeof(struct kv_audience) + key.size;
}

static void forget_key(struct kv_node *node, struct kv_tracked_key *key)
{
    struct kv_channels *channels = &node->channels;
    struct kv_tracker *tracker = tracker_of(&key->seat);

    kv_dlist_remove(&tracker->keys, &key->in_tracker);
    kv_dlist_remove(&channels->keys, &key->in_node);
    tracker->n_keys--;
    channels->n_items--;
    channels->n_keys -= key->seat.audience->n == 1;
    channels->key_bytes -= cost_of(key->name.text);
    kv_names_remove(&channels->names, &key->name);
    kv_audience_leave(node, &key->seat);
    free(key);
}

static void forget_keys(struct kv_node *node, const struct kv_tracker *tracker)
{
    KV_DLIST_FOR_EACH_SAFE (key, &tracker->keys, struct kv_tracked_key, in_tracker) {
        forget_key(node, key);
    }
}

static void invalidate_all(struct kv_node *node, struct kv_tracker *tracker)
{
    kv_receiver_send_one(node, &tracker->receiver, &(struct kv_push){.kind = KV_PUSH_INVALID_ALL});
    forget_keys(node, tracker);
}

static void evict_key(struct kv_node *node, struct kv_tracked_key *key)
{
    const struct kv_push push = invalidation(key->name.text);

    kv_receiver_send_one(node, key->seat.receiver, &push);
    forget_key(node, key);
}

bool kv_node_limit_tracking(struct kv_node *node, uint64_t n_max)
{
    const struct kv_channels *channels = &node->channels;

    for (size_t n = 0; channels->n_keys > n_max && n < TURN_EVICTIONS;) {
        const struct kv_audience *oldest =
            KV_DLIST_FIRST(&channels->keys, struct kv_tracked_key, in_node)->seat.audience;

        n += oldest->n;
        KV_DLIST_FOR_EACH_SAFE (key, &oldest->seats, struct kv_tracked_key, seat.link) {
            evict_key(node, key);
        }
    }
    return channels->n_keys <= n_max;
}

static void append_key(struct kv_channels *channels, struct kv_tracked_key *key)
{
    struct kv_tracker *tracker = tracker_of(&key->seat);

    kv_dlist_append(&tracker->keys, &key->in_tracker);
    kv_dlist_append(&channels->keys, &key->in_node);
    tracker->n_keys++;
    channels->n_items++;
    channels->n_keys += key->seat.audience->n == 1;
    channels->key_bytes += cost_of(key->name.text);
}

/* False: no memory. */
static bool
add_key(struct kv_node *node, struct kv_tracker *tracker, struct kv_slice name, int64_t revision)
{
    struct kv_channels *channels = &node->channels;
    struct kv_name *known = kv_names_find(&channels->names, (uintptr_t)tracker, name);
    struct kv_tracked_key *key;

    if (known) {
        key = KV_CONTAINER_OF(known, struct kv_tracked_key, name);
        key->revision = revision < key->revision ? revision : key->revision;
        key->written_revision = tracker->written_revision;
        return true;
    }
    if (tracker->n_keys == KV_TRACKING_KEYS_MAX) {
        evict_key(node, KV_DLIST_FIRST(&tracker->keys, struct kv_tracked_key, in_tracker));
    }
    while (channels->key_bytes + cost_of(name) >
           kv_budget_bound(KV_TRACKING_BYTES_MAX, KV_BUDGET_BUFFER_SHARE)) {
        evict_key(node, KV_DLIST_FIRST(&channels->keys, struct kv_tracked_key, in_node));
    }
    key = calloc(1, sizeof *key);
    if (!key || kv_audience_join(node, &key->seat, KV_LISTENS_TO_READ_KEYS, name) != 0) {
        free(key);
        return false;
    }
    key->seat.receiver = &tracker->receiver;
    key->name.scope = (uintptr_t)tracker;
    key->name.text = key->seat.audience->name.text;
    key->revision = revision;
    key->written_revision = tracker->written_revision;
    if (kv_names_add(&channels->names, &key->name) != 0) {
        kv_audience_leave(node, &key->seat);
        free(key);
        return false;
    }
    append_key(channels, key);
    return true;
}

/* ---------------------------------------------------------------- reads and writes of a client */

void kv_tracking_submit(struct kv_node *node, struct kv_op *op)
{
    const Kv__SessionStamp *stamp = op->request->session;
    struct kv_tracker *tracker = op->listener->tracker;
    struct stamps *newest;

    op->tracking->revision = kv_machine_revision(node->machine);
    if (!tracker || !stamp || !op->tracking->skips_own) {
        return;
    }
    newest = &tracker->own[tracker->newest_own];
    if (newest->session_id == stamp->session_id && newest->last + 1 == stamp->sequence) {
        newest->last++;
        return;
    }
    tracker->newest_own = (tracker->newest_own + 1) % KV_TRACKING_STAMPS;
    tracker->own[tracker->newest_own] =
        (struct stamps){stamp->session_id, stamp->sequence, stamp->sequence};
}

/* Returns a revision that is not after the one at which the op has read its keys. */
static int64_t revision_of_read(const struct kv_op *op, int64_t reply_revision)
{
    /* A transaction may have changed a key after it has read it. */
    const int64_t revision = reply_revision - (op->cls == KV_COMMAND_WRITE);
    const bool is_known = reply_revision > 0 && !op->is_sent_again;

    return is_known && revision > op->tracking->revision ? revision : op->tracking->revision;
}

/* T12: the reply may be older than this node's state. own_revision: a write there is no change. */
static bool
has_changed(const struct kv_node *node, struct kv_slice key, int64_t since, int64_t own_revision)
{
    const struct kv_record *record = kv_machine_newest_record(node->machine, key);

    if (!record) {
        /* Its tombstone may be freed. */
        return since < kv_machine_oldest_revision(node->machine);
    }
    return record->mod_revision > since &&
           (record->tombstone || record->mod_revision != own_revision);
}

void kv_node_track(struct kv_node *node, const struct kv_op *op, int64_t reply_revision)
{
    const struct kv_op_tracking *tracking = op->tracking;
    const int64_t since = revision_of_read(op, reply_revision);
    const bool skips_own = tracking->skips_own && op->cls == KV_COMMAND_WRITE && !op->is_sent_again;
    struct kv_tracker *tracker = op->listener->tracker;

    if (!tracker) {
        return;
    }
    if (op->cls == KV_COMMAND_WRITE && reply_revision > tracker->written_revision) {
        tracker->written_revision = reply_revision;
    }
    /* Most of these keys would be invalidated one by one, which would hold the core. */
    if (tracking->n_keys > KV_TRACKING_READ_KEYS_MAX) {
        invalidate_all(node, tracker);
        return;
    }
    for (size_t i = 0; i < tracking->n_keys; i++) {
        const struct kv_slice key = tracking->keys[i];

        /* A key that cannot be tracked is invalidated at once. */
        if (key.size > KV_LONG_KEY_BYTES_MAX ||
            !kv_machine_may_read(node->machine, op->request->identity, key) ||
            has_changed(node, key, since, skips_own ? reply_revision : 0) ||
            !add_key(node, tracker, key, since)) {
            const struct kv_push push = invalidation(key);

            kv_receiver_send_one(node, &tracker->receiver, &push);
        }
    }
}

/* ---------------------------------------------------------------- changes */

/* One key that a revision has changed. */
struct change {
    const struct kv_record *record;
    const Kv__Request *request; /* NULL: no client has asked for it */
    struct kv_push push;
    struct kv_shared *item;
};

static bool is_own(const struct kv_node *node, const struct kv_seat *seat, const Kv__Request *write)
{
    const struct kv_tracker *tracker = tracker_of(seat);
    const struct kv_op *op = node->slice.op;

    if (!write) {
        return false;
    }
    if (op && op->request == write && op->listener == tracker->receiver.common.op->listener) {
        return op->tracking && op->tracking->skips_own;
    }
    for (size_t i = 0; write->session && i < KV_TRACKING_STAMPS; i++) {
        const struct stamps *own = &tracker->own[i];

        if (own->session_id == write->session->session_id &&
            own->first <= write->session->sequence && write->session->sequence <= own->last) {
            return true;
        }
    }
    return false;
}

static void notify_readers(struct kv_node *node, struct change *change)
{
    const struct kv_audience *audience =
        kv_audience_find(node, KV_LISTENS_TO_READ_KEYS, kv_record_key(change->record));

    if (!audience) {
        return;
    }
    /* The audience is freed with its last seat. */
    KV_DLIST_FOR_EACH_SAFE (key, &audience->seats, struct kv_tracked_key, seat.link) {
        const struct kv_seat *seat = &key->seat;

        /* The reply came from a leader that was ahead of this node. */
        if (change->record->mod_revision <= key->revision) {
            continue;
        }
        /* T14: NOLOOP does not hide a write that the client's read has followed. */
        if (change->record->mod_revision <= key->written_revision ||
            !is_own(node, seat, change->request)) {
            kv_receiver_send(node, seat->receiver, &change->push, &change->item);
        }
        forget_key(node, key);
    }
}

/* Consecutive changes of a revision. A prefix gets one push for all of them that it covers. */
struct run {
    struct change changes[RUN_CHANGES_MAX];
    size_t n, bytes;
    struct kv_audience *audiences;
};

/* Returns those bits of the audience's `changed` that are for this seat. */
static uint64_t
select_changes(struct kv_node *node, const struct kv_seat *seat, const struct run *run)
{
    const uint64_t users_revision = kv_machine_users(node->machine)->revision;
    struct kv_tracker *tracker = tracker_of(seat);
    uint64_t selected = 0;

    for (uint64_t bits = seat->audience->changed; bits != 0; bits &= bits - 1) {
        const struct change *change = &run->changes[__builtin_ctzll(bits)];

        if (is_own(node, seat, change->request)) {
            continue;
        }
        if (kv_machine_may_read(
                node->machine, seat->receiver->common.identity, kv_record_key(change->record))) {
            selected |= bits & -bits;
        } else if (tracker->users_revision != users_revision) {
            /* The client may have cached the key while its user had the right. */
            tracker->users_revision = users_revision;
            kv_receiver_send_one(
                node, seat->receiver, &(struct kv_push){.kind = KV_PUSH_INVALID_ALL});
        }
    }
    return selected;
}

static struct kv_slice list_names(const struct run *run, uint64_t bits, uint8_t *list)
{
    size_t size = 0;

    for (; bits != 0; bits &= bits - 1) {
        const struct kv_slice name = run->changes[__builtin_ctzll(bits)].push.name;

        kv_put_u32(list + size, (uint32_t)name.size);
        memcpy(list + size + 4, name.data, name.size);
        size += 4 + name.size;
    }
    return kv_slice_of(list, size);
}

/* Neighbouring seats that get the same keys share one item. */
static void
notify_prefix(struct kv_node *node, const struct kv_audience *audience, const struct run *run)
{
    uint8_t list[RUN_BYTES + 4 + KV_LONG_KEY_BYTES_MAX];
    struct kv_push push = {.kind = KV_PUSH_INVALID_KEYS};
    struct kv_shared *item = NULL;
    uint64_t listed = 0;

    KV_DLIST_FOR_EACH (seat, &audience->seats, const struct kv_seat, link) {
        const uint64_t selected = select_changes(node, seat, run);

        if (selected == 0) {
            continue;
        }
        if (selected != listed) {
            kv_shared_release(item);
            item = NULL;
            push.payload = list_names(run, selected, list);
            listed = selected;
        }
        kv_receiver_send(node, seat->receiver, &push, &item);
    }
    kv_shared_release(item);
}

static void end_run(struct kv_node *node, struct run *run)
{
    for (; run->audiences; run->audiences = run->audiences->next_changed) {
        notify_prefix(node, run->audiences, run);
        run->audiences->changed = 0;
    }
    run->n = run->bytes = 0;
}

static void add_to_run(struct kv_node *node, struct run *run, const struct change *change)
{
    const struct kv_slice name = change->push.name;

    for (size_t size = 0; size <= name.size && size <= KV_TRACKING_PREFIX_BYTES_MAX; size++) {
        struct kv_audience *audience =
            node->channels.n_prefixes_of_size[size] > 0
                ? kv_audience_find(node, KV_LISTENS_TO_PREFIXES, kv_slice_of(name.data, size))
                : NULL;

        if (!audience || !kv_audience_visit(node, audience).first) {
            continue;
        }
        if (audience->changed == 0) {
            audience->next_changed = run->audiences;
            run->audiences = audience;
        }
        audience->changed |= UINT64_C(1) << run->n;
    }
    run->changes[run->n++] = *change;
    run->bytes += 4 + name.size;
    if (run->n == RUN_CHANGES_MAX || run->bytes >= RUN_BYTES) {
        end_run(node, run);
    }
}

void kv_tracking_flush(struct kv_node *node)
{
    KV_DLIST_FOR_EACH (each, &node->channels.receivers, struct kv_receiver, link) {
        if (each->common.op->listens >= KV_LISTENS_TO_READ_KEYS) {
            invalidate_all(node, (struct kv_tracker *)each);
        }
    }
}

void kv_tracking_changed(struct kv_node *node, struct kv_changes *changes)
{
    const struct kv_record *record;
    struct run run = {0};

    if (changes->has_flushed) {
        kv_tracking_flush(node);
        return;
    }
    while ((record = kv_machine_next_change(node->machine, changes))) {
        struct change change = {
            .record = record,
            .request = record->tombstone && changes->has_evicted ? NULL : changes->request,
            .push = invalidation(kv_record_key(record)),
        };

        notify_readers(node, &change);
        if (node->channels.n_prefixes > 0) {
            add_to_run(node, &run, &change);
        }
        kv_shared_release(change.item);
    }
    end_run(node, &run);
}

/* ---------------------------------------------------------------- life */

static struct kv_need need(const struct kv_subscription *sub, Kv__KeyRange *range)
{
    (void)sub;
    (void)range;
    return (struct kv_need){.kind = KV_NEED_LOGIN};
}

/* A tracker works from its submission on, because the client's next read may follow at once. */
static int begin(struct kv_node *node, struct kv_subscription *sub, struct kv_error *ret_error)
{
    (void)node;
    (void)sub;
    (void)ret_error;
    return 0;
}

static void free_tracker(struct kv_node *node, struct kv_subscription *sub)
{
    struct kv_tracker *tracker = (struct kv_tracker *)sub;
    struct kv_channels *channels = &node->channels;

    forget_keys(node, tracker);
    for (size_t i = 0; i < tracker->n_prefixes; i++) {
        const size_t size = tracker->prefixes[i].audience->name.text.size;

        channels->n_prefixes--;
        channels->n_prefixes_of_size[size]--;
        channels->bytes -= sizeof(struct kv_audience) + size;
        kv_audience_leave(node, &tracker->prefixes[i]);
    }
    if (sub->op->listener->tracker == tracker) {
        sub->op->listener->tracker = NULL;
    }
    channels->n_trackers--;
    kv_channels_ask_machine(node);
    kv_receiver_deinit(node, &tracker->receiver);
    free(tracker);
}

static const struct kv_subscription_kind tracker_kind = {
    .need = need,
    .begin = begin,
    .catch_up = kv_receiver_catch_up,
    .join = kv_receiver_stay,
    .leave = kv_receiver_stay,
    .free = free_tracker,
};

static int add_prefixes(struct kv_node *node, struct kv_tracker *tracker, struct kv_slice list)
{
    struct kv_channels *channels = &node->channels;
    struct kv_slice prefix;

    while (kv_slice_take_sized(&list, &prefix)) {
        struct kv_seat *seat = &tracker->prefixes[tracker->n_prefixes];

        KV_ASSERT(prefix.size <= KV_TRACKING_PREFIX_BYTES_MAX);
        seat->receiver = &tracker->receiver;
        if (kv_audience_join(node, seat, KV_LISTENS_TO_PREFIXES, prefix) != 0) {
            return KV_NO_MEMORY;
        }
        tracker->n_prefixes++;
        channels->n_prefixes++;
        channels->n_prefixes_of_size[prefix.size]++;
        channels->bytes += sizeof(struct kv_audience) + prefix.size;
    }
    return 0;
}

struct kv_subscription *kv_tracker_new(struct kv_node *node, struct kv_op *op)
{
    const ProtobufCBinaryData topic = op->request->subscribe->topic;
    struct kv_slice list = kv_slice_of_proto(topic), prefix;
    struct kv_tracker *tracker;
    size_t n = 0;

    while (kv_slice_take_sized(&list, &prefix)) {
        n++;
    }
    tracker = calloc(1, sizeof *tracker + n * sizeof *tracker->prefixes);
    if (!tracker) {
        return NULL;
    }
    kv_receiver_init(node, &tracker->receiver, &tracker_kind, op);
    tracker->users_revision = kv_machine_users(node->machine)->revision;
    node->channels.n_trackers++;
    kv_channels_ask_machine(node);
    op->listener->tracker = tracker;
    if (add_prefixes(node, tracker, kv_slice_of_proto(topic)) != 0) {
        free_tracker(node, &tracker->receiver.common);
        return NULL;
    }
    return &tracker->receiver.common;
}
