/* Time: what is due ends, in the order of (deadline, key), a bounded number of pieces an entry;
 * what is left comes with the next one. A piece is a key, or a field of a hash; of a hash that is
 * due, all fields that are go together. All that one entry ends has one revision.
 *
 * A ttl is a lower bound: cluster time is whole milliseconds, cut off, so what began within one is
 * whole only when the millisecond of its deadline has passed, too.
 *
 * A lease is dead when its deadline has passed, whether its keys have had their turn or not. */
#include "common/assert.h"
#include "common/fiber.h"
#include "common/reached.h"
#include "server/machine/state/due.h"
#include "server/machine/state/flush.h"
#include "server/machine/state/hidden.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/types/stream.h"

const int64_t kv_lateness_bounds_ms[KV_LATENESS_BUCKETS] = {
    1, 2, 5, 10, 20, 50, 100, 200, 500, 1000};

static void note_lateness(struct kv_machine *machine, int64_t due_ms)
{
    const int64_t late_ms = machine->cluster_time_ms - due_ms;
    unsigned i = 0;

    while (i < KV_LATENESS_BUCKETS && late_ms > kv_lateness_bounds_ms[i]) {
        i++;
    }
    machine->lateness.counts[i]++;
    machine->lateness.sum_ms += (uint64_t)late_ms;
}

/* Ends fields of the hash that are due, at most n; returns how many. */
static size_t expire_fields(struct kv_machine *machine, struct kv_record *record, size_t n)
{
    struct kv_collection hash;
    struct kv_refusal unused;
    struct kv_slice field;
    int64_t due_ms;
    size_t done = 0;
    int status = kv_collection_open(
        &machine->store, kv_record_key(record), KV_MACHINE_TYPE_HASH, 0, &unused, &hash);
    const size_t mark = kv_copies_mark(&machine->store.copies);

    KV_ASSERT(status == 0);
    while (done < n && kv_fields_first(&machine->store, hash.large.id, &due_ms, &field) &&
           due_ms <= machine->expired_ms) {
        const struct kv_record *former = kv_element_remove(&hash, field);

        KV_ASSERT(former);
        note_lateness(machine, due_ms);
        machine->store.counts.expired_fields++;
        done++;
        kv_copies_rewind(&machine->store.copies, mark);
    }
    hash.expires = true;
    kv_changes_name_rest(machine);
    kv_collection_commit(&hash);
    kv_changes_name_removal(machine, 'h', "hexpired");
    return done;
}

/* Frees garbage of the stream, at most n elements; returns how many. The rest gets a new deadline,
 * so that it does not delay keys that are due. */
static size_t sweep_stream(struct kv_machine *machine, struct kv_record *record, size_t n)
{
    struct kv_machine_stream stream;
    struct kv_refusal unused;
    size_t done;
    int status = kv_streams_open(&machine->store, kv_record_key(record), 0, &unused, &stream);

    KV_ASSERT(status == 0);
    done = (size_t)kv_streams_sweep(&stream, n);
    stream.collection.life.fields_due_ms = 0;
    kv_changes_name_rest(machine);
    kv_streams_commit(&stream, machine->cluster_time_ms);
    (void)kv_changes_next_unnamed(machine); /* the trim has had its notice */
    return done;
}

/* Ends the key, or elements of it. */
static size_t expire_key(struct kv_machine *machine, struct kv_slice key, size_t n)
{
    struct kv_record *record = kv_store_get(&machine->store, key);
    struct kv_life life;

    KV_ASSERT(record);
    /* It may be incomplete, and its owner sends the notification. */
    if (kv_hidden_is_away(&machine->store, key)) {
        KV_REACHED("move-away-key-due");
        kv_flush_remove(machine, record);
        return 1;
    }
    /* The expiry of a field would give it a new version (G3). */
    if (kv_flush_has(&machine->store, record)) {
        kv_flush_remove(machine, record);
        return 1;
    }
    life = kv_record_life(record);
    if (life.expires_at_ms == 0 || life.expires_at_ms > machine->expired_ms) {
        return record->type == KV_MACHINE_TYPE_STREAM ? sweep_stream(machine, record, n)
                                                      : expire_fields(machine, record, n);
    }
    note_lateness(machine, life.expires_at_ms);
    /* The index's key goes with this: the record's own stays. */
    kv_store_expire(&machine->store, kv_record_key(record));
    return 1;
}

static void expire_leased(struct kv_machine *machine,
                          const struct kv_machine_lease *lease,
                          const struct kv_record *record)
{
    if (lease->revoked) {
        kv_store_delete(&machine->store, kv_record_key(record));
    } else {
        note_lateness(machine, lease->item.deadline_ms);
        kv_store_expire(&machine->store, kv_record_key(record));
    }
}

/* Ends the next key of a dead lease, or the lease when it has none. */
static void expire_lease(struct kv_machine *machine, struct kv_machine_lease *lease)
{
    struct kv_slice key;
    struct kv_record *record;

    if (!kv_lease_keys_next(
            &machine->store, kv_machine_lease_id(lease), kv_slice_of(NULL, 0), &key)) {
        kv_machine_remove_lease(machine, lease);
        return;
    }
    record = kv_store_get(&machine->store, key);
    KV_ASSERT(record);
    expire_leased(machine, lease, record);
}

/* Expires at most `left` pieces, in order. Returns whether more may be due. */
static bool expire_next(struct kv_machine *machine, size_t left)
{
    const int64_t passed_ms = machine->expired_ms;
    const size_t mark = kv_copies_mark(&machine->store.copies);

    for (size_t i = 0; left > 0; i++) {
        struct kv_machine_lease *lease = kv_leases_first(&machine->leases);
        const int64_t lease_due_ms = lease ? lease->item.deadline_ms : INT64_MAX;
        int64_t key_due_ms = INT64_MAX;
        struct kv_slice key;

        if (i % KV_TREE_PREFETCH_KEYS == 0) {
            kv_deadlines_prefetch(&machine->store, passed_ms);
        }
        (void)kv_deadlines_first(&machine->store, &key_due_ms, &key);
        if (key_due_ms <= passed_ms && key_due_ms <= lease_due_ms) {
            left -= expire_key(machine, key, left);
        } else if (lease_due_ms <= passed_ms) {
            expire_lease(machine, lease);
            left--;
        } else {
            break;
        }
        kv_copies_rewind(&machine->store.copies, mark);
    }
    return left == 0;
}

static void finish_revision(struct kv_machine *machine)
{
    if (machine->is_in_command) {
        kv_changes_name_rest(machine);
        return;
    }
    kv_machine_count_revision(machine);
    kv_changes_report(machine, NULL);
}

void kv_machine_expire(struct kv_machine *machine, size_t max_pieces)
{
    const int64_t passed_ms = machine->cluster_time_ms - 1;
    size_t left = max_pieces < machine->expire_per_entry ? max_pieces : machine->expire_per_entry;

    if (machine->expired) {
        return;
    }
    machine->expired = true;
    machine->expired_ms = passed_ms;
    machine->has_backlog = kv_machine_is_flushing(machine);
    if (expire_next(machine, left)) {
        KV_REACHED("expiry-in-pieces");
        machine->has_backlog = kv_machine_version(machine) >= 11;
    }
    finish_revision(machine);
}

/* ---------------------------------------------------------------- before a write */

static void expire_record(struct kv_machine *machine, struct kv_record *record)
{
    const int64_t lease_id = kv_record_life(record).lease_id;
    const struct kv_machine_lease *lease =
        lease_id != 0 ? kv_leases_find(&machine->leases, lease_id) : NULL;

    if (lease && lease->item.deadline_ms <= machine->expired_ms) {
        expire_leased(machine, lease, record);
    } else {
        (void)expire_key(machine, kv_record_key(record), SIZE_MAX);
    }
}

/* A script can be undone, and the removal of a lease cannot. So this leaves the leases there. */
static void expire_all_keys(struct kv_machine *machine)
{
    const size_t mark = kv_copies_mark(&machine->store.copies);
    struct kv_machine_lease *lease;
    struct kv_tree_cursor cursor;
    struct kv_slice key;
    int64_t due_ms;

    while (kv_deadlines_first(&machine->store, &due_ms, &key) && due_ms <= machine->expired_ms) {
        (void)expire_key(machine, key, KV_EXPIRE_PIECES);
        kv_copies_rewind(&machine->store.copies, mark);
        kv_fiber_step();
    }
    lease = kv_leases_first(&machine->leases);
    if (!lease || lease->item.deadline_ms > machine->expired_ms) {
        return;
    }
    for (kv_leases_seek(&machine->leases, 0, &cursor); (lease = kv_leases_at(&cursor));
         kv_tree_next(&cursor)) {
        while (lease->item.deadline_ms <= machine->expired_ms &&
               kv_lease_keys_next(
                   &machine->store, kv_machine_lease_id(lease), kv_slice_of(NULL, 0), &key)) {
            expire_leased(machine, lease, kv_store_get(&machine->store, key));
            kv_copies_rewind(&machine->store.copies, mark);
        }
        machine->store.work++;
        kv_fiber_step();
    }
}

static int expire_due(struct kv_machine *machine, struct kv_record *record)
{
    if (record) {
        expire_record(machine, record);
        return 0;
    }
    if (machine->is_in_command) {
        expire_all_keys(machine);
        return 1;
    }
    while (machine->has_backlog && !kv_store_is_halted(&machine->store)) {
        machine->has_backlog = expire_next(machine, KV_EXPIRE_PIECES);
        finish_revision(machine);
        kv_fiber_step_by(KV_EXPIRE_PIECES);
    }
    machine->has_backlog |= kv_machine_is_flushing(machine);
    return 1;
}

/* A read-only script cannot wait at a call. It is given up, and runs again as a long read. */
static void check_call_of_read(struct kv_machine *machine, const Kv__Request *request)
{
    struct kv_store *store = &machine->store;
    const struct kv_due_read call = {
        .request = request, .now_ms = machine->read_time_ms, .is_trial = true};

    if (store->backlog.checks_calls && kv_machine_read_waits(machine, &call)) {
        store->gave_up |= machine->read_time_ms > 0;
        store->backlog.checks_calls = store->flushed.is_hiding = false;
    }
}

void kv_machine_expire_named(struct kv_machine *machine, const Kv__Request *request)
{
    struct kv_store *store = &machine->store;
    const uint64_t written_bytes = store->written_bytes, made_bytes = store->held.made_bytes;
    const enum kv_writer writer = store->writer;
    const bool is_checked = store->cover.is_checked;

    if (machine->is_in_command && machine->reading) {
        check_call_of_read(machine, request);
        return;
    }
    if (machine->dry == KV_DRY_ON) {
        store->gave_up |= kv_machine_meets_due(machine, request, machine->cluster_time_ms);
        return;
    }
    if (!machine->has_backlog || store->backlog.is_too_large || kv_flush_takes(machine, request)) {
        return;
    }
    /* The removals need no right of the command, and are not among its versions. */
    store->cover.is_checked = false;
    store->writer = KV_WRITER_NONE;
    kv_flush_remove_named(machine, request);
    if (!store->backlog.is_too_large) {
        (void)kv_due_visit(machine, request, machine->expired_ms, expire_due);
    }
    store->cover.is_checked = is_checked;
    store->writer = writer;
    store->written_bytes = written_bytes;
    store->held.made_bytes = made_bytes;
    finish_revision(machine);
}

void kv_machine_expire_key(struct kv_machine *machine, struct kv_slice key)
{
    struct kv_record *record = machine->has_backlog ? kv_store_peek(&machine->store, key) : NULL;

    if (kv_flush_has(&machine->store, record)) {
        kv_flush_remove(machine, record);
        finish_revision(machine);
    } else if (kv_due_is_key(machine, record, machine->expired_ms)) {
        expire_record(machine, record);
        finish_revision(machine);
    }
}

void kv_machine_remove_lease(struct kv_machine *machine, struct kv_machine_lease *lease)
{
    kv_users_count_lease(&machine->users, lease->owner, -1);
    kv_leases_remove(&machine->leases, lease);
}
