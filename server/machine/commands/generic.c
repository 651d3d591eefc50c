/* Commands on keys of any type: delete, exists, count, size. */
#include "common/fiber.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/past.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/state/flush.h"
#include "server/machine/state/walk.h"
#include "server/machine/store/shards/filter.h"

#include <inttypes.h>
#include <string.h>

int kv_validate_delete(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    const Kv__Delete *command = request->delete_;
    int status = 0;

    if (command->n_keys == 0 && command->n_ranges == 0) {
        return kv_error_set(ret_error, KV_INVALID, "delete names neither keys nor ranges");
    }
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        status = kv_check_key(command->keys[i], settings, ret_error);
    }
    for (size_t i = 0; i < command->n_ranges && status == 0; i++) {
        status = kv_check_listed_range(command->ranges[i], settings, ret_error);
    }
    return status;
}

int kv_validate_exists(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    int status = 0;

    if (request->exists->n_keys == 0) {
        return kv_error_set(ret_error, KV_INVALID, "exists names no keys");
    }
    for (size_t i = 0; i < request->exists->n_keys && status == 0; i++) {
        status = kv_check_key(request->exists->keys[i], settings, ret_error);
    }
    return status;
}

int kv_validate_count(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    return kv_check_listed_range(request->count->range, settings, ret_error);
}

static int refuse_in_move(const struct kv_shards *shards, struct kv_answer *answer)
{
    answer->refusal.hint.limit = (char *)(uintptr_t) "move";
    answer->refusal.hint.limit_value = 0;
    return kv_error_set(
        &answer->refusal.error,
        KV_BUSY,
        "shard %u moves slots, or deletes the keys that have moved: try again afterwards",
        shards->table->number);
}

/* A flush of each shard would miss a slot that changes its owner in between. After the move, each
 * piece of a flush would pass all hidden keys again. */
static bool is_flush_in_move(const struct kv_shards *shards, const Kv__KeyRange *range)
{
    unsigned slot;

    return shards && range->served_slots && range->slots.len == 0 &&
           (shards->table->is_moving || kv_shards_hidden(shards).keys > KV_WORK_ELEMENTS_DEFAULT) &&
           !(kv_range_slot(&shards->table->homes, range, &slot) && slot == KV_HOME_SLOT);
}

int kv_survey_walk(struct kv_machine *machine,
                   const struct kv_walk *walk,
                   uint64_t limit,
                   size_t *n,
                   struct kv_answer *answer)
{
    struct kv_store *store = &machine->store;
    const bool costs_itself = kv_machine_version(machine) < 2;
    const size_t mark = kv_copies_mark(&store->copies);
    const size_t before = *n;
    struct kv_slot_walk keys;
    int status = kv_machine_work(machine, costs_itself, answer);

    if (is_flush_in_move(store->shards, walk->range)) {
        return refuse_in_move(store->shards, answer);
    }
    kv_slot_walk_init(&keys, store, walk->range);
    while (status == 0 && (limit == 0 || *n < limit)) {
        const struct kv_record *record = NULL;
        struct kv_slice prefix;

        status = kv_slot_walk_next(&keys, &answer->refusal, &record);
        if (!record) {
            break;
        }
        status = kv_machine_work(machine, 1, answer);
        if (!walk->skips_protected ||
            !kv_protected_find(&store->cache.protected, kv_record_key(record), &prefix)) {
            ++*n;
            (void)walk->fn(walk->arg, record);
        } else if (!kv_walk_skip_prefix(store, prefix, &keys.cursor)) {
            break;
        }
        kv_copies_rewind(&store->copies, mark);
    }
    kv_copies_rewind(&store->copies, mark);
    /* A smaller limit would not help, but the hidden keys go by themselves. */
    if (status != 0 && keys.hidden_work > store->work_max / 2) {
        return refuse_in_move(store->shards, answer);
    }
    /* A command may name many that are empty. */
    if (status == 0 && !costs_itself && *n == before) {
        status = kv_machine_work(machine, 1, answer);
    }
    return status;
}

/* A deletion passes its keys twice, and keeps no list of them. The survey finds out whether it is
 * within all limits. Only then are the keys deleted. */
struct deletion {
    struct kv_machine *machine;
    const Kv__Delete *command;
    struct kv_walk walk;
    /* Of the survey. A key that is named twice counts twice. */
    size_t n_found;
    uint64_t tombstone_bytes, reply_bytes;
    size_t n_ranges;          /* up to the last one that has a key */
    struct kv_slice last_key; /* at which that range has reached the limit; else empty */
    /* Of the second pass. */
    bool is_last_range;
    size_t n_deleted;
};

static void count_victim(struct deletion *deletion, const struct kv_record *record)
{
    const uint64_t bytes = kv_record_cost(record) - record->value_size;

    deletion->tombstone_bytes += bytes;
    deletion->reply_bytes += bytes + kv_listed_size(record) + 32;
}

static int survey_in_range(void *arg, const struct kv_record *record)
{
    struct deletion *deletion = arg;

    count_victim(deletion, record);
    if (deletion->n_found == deletion->command->limit) {
        const struct kv_slice key = kv_record_key(record);
        uint8_t *copy = kv_store_alloc(&deletion->machine->store, key.size);

        deletion->last_key = kv_slice_of(memcpy(copy, key.data, key.size), key.size);
    }
    return 0;
}

static int survey(struct deletion *deletion, struct kv_answer *answer)
{
    struct kv_machine *machine = deletion->machine;
    const Kv__Delete *command = deletion->command;
    const size_t mark = kv_copies_mark(&machine->store.copies);
    int status = 0;

    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        const struct kv_record *record =
            kv_store_get(&machine->store, kv_slice_of_proto(command->keys[i]));

        status = kv_machine_work(machine, 1, answer);
        if (record) {
            deletion->n_found++;
            count_victim(deletion, record);
        }
        kv_copies_rewind(&machine->store.copies, mark);
    }
    deletion->walk.fn = survey_in_range;
    for (size_t i = 0; i < command->n_ranges && status == 0; i++) {
        const size_t before = deletion->n_found;

        deletion->walk.range = command->ranges[i];
        status =
            kv_survey_walk(machine, &deletion->walk, command->limit, &deletion->n_found, answer);
        deletion->n_ranges = deletion->n_found > before ? i + 1 : deletion->n_ranges;
    }
    return status;
}

static int
check_reply_size(const struct kv_machine *machine, uint64_t bytes, struct kv_answer *answer)
{
    if (bytes <= machine->settings.reply_bytes) {
        return 0;
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "reply-limit";
    answer->refusal.hint.limit_value = machine->settings.reply_bytes;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "the previous values take about %" PRIu64 " bytes, a reply at most %" PRIu64
                        " (setting reply-limit): delete in pieces, or without them",
                        bytes,
                        machine->settings.reply_bytes);
}

static void delete_victim(struct deletion *deletion, const struct kv_record *record)
{
    struct kv_machine *machine = deletion->machine;

    kv_store_delete(&machine->store, kv_record_key(record));
    if (deletion->command->return_previous) {
        kv_copies_hold(&machine->store.copies);
        kv_answer_key_value(machine, machine->kv_pointers[deletion->n_deleted], record, false);
    }
    deletion->n_deleted++;
}

static int delete_in_range(void *arg, const struct kv_record *record)
{
    struct deletion *deletion = arg;

    if (deletion->is_last_range && deletion->last_key.size > 0 &&
        kv_slice_compare(kv_record_key(record), deletion->last_key) > 0) {
        return 1;
    }
    delete_victim(deletion, record);
    return 0;
}

static void delete_surveyed(struct deletion *deletion)
{
    struct kv_store *store = &deletion->machine->store;
    const Kv__Delete *command = deletion->command;
    const size_t mark = kv_copies_mark(&store->copies);

    for (size_t i = 0; i < command->n_keys && deletion->n_deleted < deletion->n_found; i++) {
        const struct kv_record *record = kv_store_get(store, kv_slice_of_proto(command->keys[i]));

        if (record) {
            delete_victim(deletion, record);
        }
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    deletion->walk.fn = delete_in_range;
    for (size_t i = 0; i < deletion->n_ranges; i++) {
        deletion->walk.range = command->ranges[i];
        deletion->is_last_range = i + 1 == deletion->n_ranges;
        (void)kv_walk_keys(store, &deletion->walk);
    }
}

/* A deletion that ends at its limit is a piece of a larger one, such as flush_all or DeleteTable.
 * The keys that are left count as deleted too, with the average size of the piece's keys. */
static void count_later_pieces(const struct deletion *deletion, uint64_t piece_bytes)
{
    struct kv_store *store = &deletion->machine->store;
    const Kv__Delete *command = deletion->command;

    if (command->limit == 0 || deletion->n_deleted < command->limit) {
        return;
    }
    for (size_t i = 0; i < command->n_ranges; i++) {
        store->past.deleted_bytes +=
            kv_walk_count(store, command->ranges[i]) * (piece_bytes / deletion->n_deleted);
        kv_fiber_step();
    }
}

static int
delete_at_once(struct kv_machine *machine, const Kv__Delete *command, struct kv_answer *answer)
{
    /* A client of Redis deletes a range only by a flush. */
    const bool skips_protected =
        command->keep_protected || command->gradual || machine->store.writer == KV_WRITER_REDIS;
    struct deletion deletion = {.machine = machine,
                                .command = command,
                                .walk = {.skips_protected = skips_protected, .arg = &deletion}};
    const uint64_t deleted_bytes = machine->store.past.deleted_bytes;
    int status = survey(&deletion, answer);

    /* Tombstones take memory, too. A page of keys can always be deleted. */
    if (status == 0 && deletion.n_found > kv_page_elements(machine)) {
        status = kv_machine_check_written(machine, deletion.tombstone_bytes, answer);
    }
    if (status == 0 && command->return_previous) {
        status = check_reply_size(machine, deletion.reply_bytes, answer);
    }
    if (status != 0) {
        return status;
    }
    kv_machine_reserve_kvs(machine, command->return_previous ? deletion.n_found : 0);
    delete_surveyed(&deletion);
    count_later_pieces(&deletion, machine->store.past.deleted_bytes - deleted_bytes);
    answer->result.delete_.deleted = deletion.n_deleted;
    if (command->return_previous) {
        answer->result.delete_.n_previous = deletion.n_deleted;
        answer->result.delete_.previous = machine->kv_pointers;
    }
    return 0;
}

int kv_run_delete(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Delete *command = request->delete_;
    int status = 0;

    kv__delete_result__init(&answer->result.delete_);
    if (kv_flush_takes(machine, request)) {
        answer->result.delete_.in_progress = kv_flush_run(machine, command);
    } else if (!command->only_asks) {
        status = delete_at_once(machine, command, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, DELETE, delete_, delete_);
    }
    return status;
}

int kv_run_exists(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Exists *command = request->exists;
    int status =
        kv_check_keys_at(machine, command->keys, command->n_keys, command->at_revision, answer);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_keys, answer);
    }
    if (status != 0) {
        return status;
    }
    kv__exists_result__init(&answer->result.exists);
    answer->result.exists.present =
        kv_reply_alloc(machine, command->n_keys * sizeof(protobuf_c_boolean));
    answer->result.exists.n_present = command->n_keys;
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);
        bool present = kv_store_get_at(&machine->store,
                                       kv_slice_of_proto(command->keys[i]),
                                       command->at_revision) != NULL;

        kv_copies_rewind(&machine->store.copies, mark);
        answer->result.exists.present[i] = present;
        answer->result.exists.count += present;
        status = kv_machine_work(machine, 0, answer);
    }
    if (status != 0) {
        return status;
    }
    answer->reply.result_case = KV__REPLY__RESULT_EXISTS;
    answer->reply.exists = &answer->result.exists;
    return 0;
}

/* Keys that lived in the range at a revision; costs its size. */
static int count_at(struct kv_machine *machine,
                    const struct kv_bounds *bounds,
                    int64_t revision,
                    uint64_t *ret_count,
                    struct kv_answer *answer)
{
    struct kv_tree_cursor cursor;
    const size_t mark = kv_copies_mark(&machine->store.copies);
    uint64_t count = 0;
    int status;

    kv_tree_seek(&machine->store.tree, bounds->start, &cursor);
    for (const struct kv_record *record; (record = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        if (bounds->has_end && kv_slice_compare(kv_record_key(record), bounds->end) >= 0) {
            break;
        }
        if (kv_store_is_dead(&machine->store, record)) {
            continue;
        }
        status = kv_machine_work(machine, 1, answer);
        if (status != 0) {
            return status;
        }
        count += kv_store_record_at(&machine->store, record, revision) != NULL;
        kv_copies_rewind(&machine->store.copies, mark);
    }
    *ret_count = count;
    return 0;
}

int kv_run_count(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Count *command = request->count;
    struct kv_bounds bounds;
    uint64_t count = 0;
    int status;

    kv_bounds_of(command->range, &bounds);
    status = kv_check_bounds_at(machine, &bounds, command->at_revision, answer);
    if (status != 0) {
        return status;
    }
    if (kv_range_lists_slots(command->range) ||
        (command->permitted_only && kv_caller_readable(&machine->caller))) {
        status = kv_count_filtered(machine, command, answer, &count);
    } else if (command->at_revision != 0 &&
               !kv_store_is_now(&machine->store, command->at_revision)) {
        status = count_at(machine, &bounds, command->at_revision, &count, answer);
    } else if (!bounds.has_end || kv_slice_compare(bounds.start, bounds.end) < 0) {
        count = (bounds.has_end ? kv_tree_rank(&machine->store.tree, bounds.end)
                                : kv_tree_count(&machine->store.tree)) -
                kv_tree_rank(&machine->store.tree, bounds.start);
    }
    if (status != 0) {
        return status;
    }
    kv_answer_count(answer, count);
    answer->reply.result_case = KV__REPLY__RESULT_COUNT;
    answer->reply.count = &answer->result.count;
    return 0;
}

KV_VALIDATE_KEY(key_size)

int kv_run_key_size(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const struct kv_record *record =
        kv_store_get(&machine->store, kv_slice_of_proto(request->key_size->key));

    if (!record) {
        return kv_answer_not_found(answer);
    }
    kv__count_result__init(&answer->result.count);
    answer->result.count.count = kv_record_quota_bytes(record);
    KV_ANSWER(answer, KEY_SIZE, key_size, count);
    return 0;
}
