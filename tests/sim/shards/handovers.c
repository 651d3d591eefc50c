#include "tests/sim/shards/handovers.h"

#include "common/reached.h"
#include "server/machine/commands/shards/piece.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/state/internal.h"
#include "server/machine/types/limiter.h"
#include "server/machine/types/stream.h"
#include "tests/support/c/allocate.h"

#include <inttypes.h>

enum { LATE_MS = 1000 }; /* between the source's time in a piece, and in its log */

/* A live key, or an element of the key before it. */
struct item {
    struct kv_slice key;
    uint64_t hash;                     /* of all that a move must keep */
    int64_t expires_ms, tat_ms;        /* cluster times; 0: none */
    int64_t revision, former_revision; /* of a key */
    int64_t due_ms;                    /* of a key: its first deadline, or that of an element */
};

/* A shard begins or ceases to serve slots. */
struct change {
    unsigned shard;
    uint64_t at_ns;
    size_t order;
    bool is_gain;
    struct kv_slot_set slots;
    int64_t revision;
    int64_t opened_ms,
        time_ms;     /* cluster times: of the move's first step here, and of the change */
    int64_t late_ms; /* that the move's last pass tolerates */
    struct item *items;
    size_t n_items, capacity;
};

/* An entry of a shard. */
struct tick {
    unsigned shard;
    uint64_t at_ns;
    int64_t time_ms;
};

struct handovers {
    struct change *changes;
    size_t n_changes, capacity;
    struct tick *ticks;
    size_t n_ticks, ticks_capacity;
    const struct kv_shard_table *table; /* of the last look; one reference */
    int64_t opened_ms;
    uint64_t pass; /* of the incoming move, at the last look */
    struct kv_arena arena;
};

struct handovers *handovers_new(void)
{
    struct handovers *handovers = kv_test_calloc(1, sizeof *handovers);

    kv_arena_init(&handovers->arena, SIZE_MAX);
    return handovers;
}

void handovers_free(struct handovers *handovers)
{
    if (!handovers) {
        return;
    }
    for (size_t i = 0; i < handovers->n_changes; i++) {
        free(handovers->changes[i].items);
    }
    kv_shard_table_release(handovers->table);
    kv_arena_deinit(&handovers->arena);
    free(handovers->changes);
    free(handovers->ticks);
    free(handovers);
}

/* ---------------------------------------------------------------- looking */

static void add_item(struct change *change, struct kv_slice key, const struct kv_record *record)
{
    const struct kv_life life = kv_record_life(record);
    const struct kv_slice name = record->is_element ? kv_element_name(record) : key;
    const struct kv_slice value = kv_record_value(record);
    struct item item = {.key = key, .expires_ms = life.expires_at_ms};
    size_t skipped = record->is_large ? KV_LARGE_BYTES : 0;

    if (!record->is_element) {
        const uint64_t numbers[] = {record->type,
                                    record->version,
                                    (uint64_t)record->create_revision,
                                    life.flags,
                                    life.by_redis,
                                    record->has_fields};

        item.hash = XXH3_64bits(numbers, sizeof numbers);
        item.due_ms = kv_record_due_ms(record);
        item.revision = record->mod_revision;
    }
    if (record->type == KV_MACHINE_TYPE_LIMITER) {
        KV_REACHED("limiter-handed-over");
        item.tat_ms = (int64_t)kv_get_u64(value.data);
        skipped = sizeof item.tat_ms;
    }
    item.hash = XXH3_64bits_withSeed(name.data, name.size, item.hash);
    item.hash = XXH3_64bits_withSeed(value.data + skipped, value.size - skipped, item.hash);
    change->items = kv_test_grow(change->items, &change->capacity, change->n_items, sizeof item);
    change->items[change->n_items++] = item;
}

static void add_elements(struct change *change,
                         const struct kv_store *store,
                         struct kv_slice key,
                         const struct kv_record *collection)
{
    const uint64_t id = kv_record_large(collection).id;
    uint8_t prefix[KV_COLLECTION_ID_BYTES];
    struct kv_tree_cursor cursor;

    kv_put_u64_be(prefix, id);
    kv_tree_seek(&store->elements, kv_slice_of(prefix, sizeof prefix), &cursor);
    for (const struct kv_record *record;
         (record = kv_tree_cursor_get(&cursor)) && kv_get_u64_be(record->bytes) == id;
         kv_tree_next(&cursor)) {
        const struct kv_slice name = kv_element_name(record);

        if (record->tombstone) {
            continue;
        }
        add_item(change, key, record);
        if (record->has_expiry) {
            KV_REACHED("field-ttl-handed-over");
        } else if (collection->type == KV_MACHINE_TYPE_STRING) {
            KV_REACHED("page-handed-over");
        } else if (collection->type == KV_MACHINE_TYPE_STREAM &&
                   name.data[0] == KV_STREAMS_OF_GROUP &&
                   name.data[KV_STREAMS_GROUP_PREFIX_BYTES] == KV_STREAMS_PENDING) {
            KV_REACHED("pending-entry-handed-over");
        }
    }
}

static void
add_keys(struct handovers *handovers, struct change *change, const struct kv_store *store)
{
    struct kv_tree_cursor cursor;

    kv_tree_seek_first(&store->tree, &cursor);
    for (const struct kv_record *record; (record = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        struct kv_slice key = kv_record_key(record);

        if (record->tombstone ||
            !kv_slot_set_has(&change->slots, kv_slot_of(&store->shards->table->homes, key))) {
            continue;
        }
        key.data = memcpy(kv_test_alloc(&handovers->arena, key.size), key.data, key.size);
        add_item(change, key, record);
        if (record->is_large) {
            add_elements(change, store, key, record);
        }
    }
}

static void add_change(struct handovers *handovers,
                       struct kv_machine *machine,
                       const struct kv_slot_set *before,
                       uint64_t at_ns)
{
    const struct kv_shard_table *table = kv_machine_shard_table(machine);
    struct change change = {.shard = table->number,
                            .at_ns = at_ns,
                            .order = handovers->n_changes,
                            .revision = machine->store.revision,
                            .opened_ms = handovers->opened_ms,
                            .late_ms = machine->move_late_ms << handovers->pass / 2,
                            .time_ms = machine->cluster_time_ms};

    for (size_t i = 0; i < KV_SLOT_SET_BYTES; i++) {
        change.slots.bits[i] = before->bits[i] ^ table->served.bits[i];
        change.is_gain = change.is_gain || change.slots.bits[i] & table->served.bits[i];
    }
    add_keys(handovers, &change, &machine->store);
    handovers->changes =
        kv_test_grow(handovers->changes, &handovers->capacity, handovers->n_changes, sizeof change);
    handovers->changes[handovers->n_changes++] = change;
}

static void check_waiters(const struct kv_machine *machine, struct checkers *checkers)
{
    for (const struct kv_waiter *waiter = machine->waiters.oldest; waiter; waiter = waiter->newer) {
        const struct kv_waiters_queue *queue = waiter->turns[0].queue;

        if (kv_shards_hide(machine->store.shards, kv_slice_of(queue->key, queue->key_size))) {
            checkers_fail(checkers,
                          "a pop waits for the hidden key \"%.*s\" at entry %" PRIu64,
                          (int)queue->key_size,
                          (const char *)queue->key,
                          machine->applied_index);
        }
    }
}

void handovers_look(struct handovers *handovers,
                    struct kv_machine *machine,
                    const struct lives *lives,
                    struct checkers *checkers)
{
    static const struct kv_slot_set none;
    const struct kv_shard_table *table = kv_machine_shard_table(machine);
    const struct kv_shard_table *former = handovers->table;
    const struct kv_slot_set *before;
    struct kv_piece_position at;
    uint64_t at_ns;

    if (!table) {
        return;
    }
    at_ns = lives->applied_ns[machine->applied_index - 1];
    handovers->ticks = kv_test_grow(
        handovers->ticks, &handovers->ticks_capacity, handovers->n_ticks, sizeof(struct tick));
    handovers->ticks[handovers->n_ticks++] =
        (struct tick){table->number, at_ns, machine->cluster_time_ms};
    check_waiters(machine, checkers);
    if (kv_moves_stage(&machine->store) == KV_MOVE_RECEIVING) {
        handovers->pass =
            kv_piece_get_position(kv_buf_slice(&machine->store.moves->position), &at) ? at.pass : 0;
    }
    if (table == former) {
        return;
    }
    if (!former || !former->is_moving) {
        handovers->opened_ms = machine->cluster_time_ms;
        if (machine->store.shards->by_state[KV__SLOT_STATE__SLOT_INCOMING].keys > 0) {
            checkers_fail(checkers,
                          "entry %" PRIu64 " accepts slots whose old keys are left",
                          machine->applied_index);
        }
    }
    before = former && former->number == table->number ? &former->served : &none;
    if (memcmp(before, &table->served, sizeof *before) != 0) {
        add_change(handovers, machine, before, at_ns);
    }
    handovers->table = kv_shard_table_hold(table);
    kv_shard_table_release(former);
}

/* ---------------------------------------------------------------- judging */

/* What a move may add to a time: the target's time at a piece, less the source's. */
struct shift {
    int64_t min_ms, max_ms;
};

/* Returns the time of the shard's first entry after a moment, or of its last entry. */
static int64_t time_after(const struct handovers *handovers, unsigned shard, uint64_t at_ns)
{
    int64_t time_ms = 0;

    for (size_t i = 0; i < handovers->n_ticks; i++) {
        if (handovers->ticks[i].shard == shard) {
            time_ms = handovers->ticks[i].time_ms;
            if (handovers->ticks[i].at_ns > at_ns) {
                break;
            }
        }
    }
    return time_ms;
}

/* A time that has passed may become any other one that has. */
static bool is_shifted(int64_t was_ms, int64_t is_ms, struct shift shift, int64_t now_ms)
{
    return is_ms >= was_ms + shift.min_ms && (is_ms <= was_ms + shift.max_ms || is_ms <= now_ms);
}

static const char *
compare_items(const struct item *was, const struct item *is, struct shift shift, int64_t now_ms)
{
    if (was->hash != is->hash) {
        return "is missing, new or different";
    }
    if (was->expires_ms == 0 || is->expires_ms == 0
            ? was->expires_ms != is->expires_ms
            : !is_shifted(was->expires_ms, is->expires_ms, shift, now_ms)) {
        return "has another remaining time";
    }
    if (was->tat_ms != 0 && !is_shifted(was->tat_ms, is->tat_ms, shift, now_ms)) {
        return "is a limiter with another remaining time";
    }
    return NULL;
}

static void drop_key(struct change *change, struct kv_slice key)
{
    size_t n = 0;

    for (size_t i = 0; i < change->n_items; i++) {
        if (!kv_slice_equal(change->items[i].key, key)) {
            change->items[n++] = change->items[i];
        }
    }
    change->n_items = n;
}

/* Fenced keys still expire at the source, so those that were due in the pause are not compared. */
static void drop_due(struct change *loss, struct change *gain, int64_t source_ms)
{
    for (size_t i = loss->n_items; i-- > 0;) {
        if (loss->items[i].revision != 0 && loss->items[i].due_ms <= source_ms) {
            drop_key(gain, loss->items[i].key);
            drop_key(loss, loss->items[i].key);
        }
    }
}

static void compare(const struct handovers *handovers,
                    struct change *loss,
                    struct change *gain,
                    struct checkers *checkers)
{
    static const struct item absent;
    const bool is_takeover = loss->shard != gain->shard;
    const int64_t source_ms = time_after(handovers, loss->shard, gain->at_ns);
    struct shift shift = {0};

    drop_due(loss, gain, is_takeover ? source_ms : gain->time_ms);
    if (is_takeover) {
        shift.min_ms = gain->opened_ms - source_ms - LATE_MS;
        shift.max_ms = gain->time_ms - loss->time_ms + 1 + gain->late_ms;
    } else {
        KV_REACHED("move-refused-after-fence");
    }
    if (gain->revision < loss->revision) {
        checkers_fail(checkers,
                      "shard %u takes slots over at a lower revision than shard %u had",
                      gain->shard,
                      loss->shard);
    }
    for (size_t i = 0; i < loss->n_items || i < gain->n_items; i++) {
        const struct item *was = i < loss->n_items ? &loss->items[i] : &absent;
        const struct item *is = i < gain->n_items ? &gain->items[i] : &absent;
        const char *objection = compare_items(was, is, shift, gain->time_ms);

        if (!objection && was->revision != 0 && is->revision < was->revision + is_takeover) {
            objection = "has no higher mod_revision";
        }
        if (objection) {
            const struct kv_slice key = was == &absent ? is->key : was->key;

            checkers_fail(checkers,
                          "shard %u serves the slots of shard %u from revision %" PRId64
                          " on, and the key \"%.*s\" or the record before it %s",
                          gain->shard,
                          loss->shard,
                          gain->revision,
                          (int)key.size,
                          (const char *)key.data,
                          objection);
            return;
        }
        gain->items[i].former_revision = was->revision;
    }
}

static int by_time(const void *a, const void *b)
{
    const struct change *first = a;
    const struct change *second = b;

    if (first->at_ns != second->at_ns) {
        return first->at_ns < second->at_ns ? -1 : 1;
    }
    return first->order < second->order ? -1 : first->order > second->order;
}

static struct change *find_loss(const struct handovers *handovers, size_t gain)
{
    for (size_t i = gain; i-- > 0;) {
        if (memcmp(&handovers->changes[i].slots,
                   &handovers->changes[gain].slots,
                   sizeof(struct kv_slot_set)) == 0) {
            return &handovers->changes[i];
        }
    }
    return NULL;
}

uint64_t handovers_judge(struct handovers *handovers, struct checkers *checkers)
{
    struct kv_slot_set served = {0};
    uint64_t n_takeovers = 0;

    qsort(handovers->changes, handovers->n_changes, sizeof *handovers->changes, by_time);
    for (size_t i = 0; i < handovers->n_changes; i++) {
        struct change *change = &handovers->changes[i];
        struct change *loss = change->is_gain ? find_loss(handovers, i) : NULL;

        for (size_t k = 0; k < KV_SLOT_SET_BYTES; k++) {
            const unsigned twice = served.bits[k] & change->slots.bits[k];

            if (change->is_gain && twice != 0) {
                checkers_fail(checkers,
                              "shard %u serves slot %zu while another shard does",
                              change->shard,
                              8 * k + (size_t)__builtin_ctz(twice));
            }
            served.bits[k] ^= change->slots.bits[k];
        }
        if (loss) {
            compare(handovers, loss, change, checkers);
            n_takeovers += loss->shard != change->shard;
        } else if (change->is_gain && i > 0) {
            checkers_fail(checkers, "shard %u serves slots that no move gave it", change->shard);
        }
    }
    if (kv_slot_set_count(&served) != KV_ALL_SLOTS) {
        checkers_fail(checkers, "at the end a slot has no owner");
    }
    return n_takeovers;
}

int64_t handovers_origin(const struct handovers *handovers, struct kv_slice key, int64_t revision)
{
    for (size_t i = handovers->n_changes; i-- > 0;) {
        for (size_t k = 0; k < handovers->changes[i].n_items; k++) {
            const struct item *item = &handovers->changes[i].items[k];

            if (item->former_revision != 0 && item->revision == revision &&
                kv_slice_equal(item->key, key)) {
                revision = item->former_revision;
            }
        }
    }
    return revision;
}
