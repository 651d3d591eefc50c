/* Swaps two databases of Redis. A database is a range of keys, so each key is renamed. */
#include "proto/needs.h"
#include "server/machine/commands/command.h"
#include "server/machine/state/walk.h"

#include <inttypes.h>

int kv_validate_database_swap(const Kv__Request *request,
                              const struct kv_machine_settings *settings,
                              struct kv_error *ret_error)
{
    const Kv__DatabaseSwap *command = request->database_swap;

    (void)settings;
    return command->first < KV_REDIS_DATABASES && command->second < KV_REDIS_DATABASES
               ? 0
               : kv_error_set(
                     ret_error, KV_INVALID, "the databases are 0 to %u", KV_REDIS_DATABASES - 1);
}

/* Returns the key of a name in a database, which may borrow `memory`. Empty: there is none. */
static struct kv_slice
key_in(uint32_t database, struct kv_slice name, uint8_t memory[KV_LONG_KEY_BYTES_MAX])
{
    const struct kv_slice reserved = kv_slice_of(KV_DATABASE_PREFIX, KV_RESERVED_BYTES);

    if (database == 0 && !kv_slice_has_prefix(name, reserved) && !kv_keyspace_is_empty_key(name)) {
        return name.size > 0 ? name : kv_slice_str(KV_EMPTY_KEY);
    }
    if (database == 0 || KV_DATABASE_BYTES + name.size > KV_LONG_KEY_BYTES_MAX) {
        return kv_slice_of(NULL, 0);
    }
    memcpy(memory, KV_DATABASE_PREFIX, KV_DATABASE_BYTES - 1);
    memory[KV_DATABASE_BYTES - 1] = (uint8_t)database;
    memcpy(memory + KV_DATABASE_BYTES, name.data, name.size);
    return kv_slice_of(memory, KV_DATABASE_BYTES + name.size);
}

/* Moves a key to the other database, and the key of that name there to this one. */
static int swap_key(struct kv_machine *machine,
                    const Kv__DatabaseSwap *command,
                    const struct kv_record *record,
                    struct kv_answer *answer)
{
    uint8_t memory[KV_LONG_KEY_BYTES_MAX];
    struct kv_slice name = kv_record_key(record);
    const uint32_t database =
        kv_keyspace_split(&name) == command->first ? command->second : command->first;
    const struct kv_slice to = key_in(database, name, memory);
    const struct kv_record *other;

    if (to.size == 0 || to.size > machine->settings.key_bytes) {
        char quoted[KV_QUOTED_NAME_BYTES];

        kv_quote_name(name, quoted, sizeof quoted);
        return kv_error_set(&answer->refusal.error,
                            KV_INVALID,
                            "a key is reserved or too long in database %" PRIu32 ": rename %s",
                            database,
                            quoted);
    }
    if (kv_protected_has(&machine->store.cache.protected, to)) {
        return 0;
    }
    other = kv_store_get(&machine->store, to);
    if (other) {
        kv_store_exchange(&machine->store, record, other);
    } else {
        kv_store_rename(&machine->store, record, to);
    }
    return kv_machine_check_written(machine, 0, answer);
}

/* The swap walks the first database, and then those keys of the second one that it has not written
 * itself. Their revision tells them apart, except for keys that earlier operations of the same
 * transaction have written. The survey lists these in machine->records. They are never packed. */
struct swap {
    struct kv_machine *machine;
    const Kv__DatabaseSwap *command;
    struct kv_answer *answer;
    bool is_second;
    size_t n_listed, n_passed;
};

static int list_written(void *arg, const struct kv_record *record)
{
    struct swap *swap = arg;

    if (swap->is_second && record->mod_revision > swap->machine->store.revision) {
        kv_machine_reserve_records(swap->machine, swap->n_listed + 1);
        swap->machine->records[swap->n_listed++] = record;
    }
    return 0;
}

static bool is_swapped(struct swap *swap, const struct kv_record *record)
{
    if (!swap->is_second || record->mod_revision <= swap->machine->store.revision) {
        return false;
    }
    for (; swap->n_passed < swap->n_listed; swap->n_passed++) {
        const struct kv_record *listed = swap->machine->records[swap->n_passed];
        const int order = kv_slice_compare(kv_record_key(listed), kv_record_key(record));

        if (order >= 0) {
            return order > 0 || listed->version != record->version;
        }
    }
    return true;
}

static int swap_once(void *arg, const struct kv_record *record)
{
    struct swap *swap = arg;

    return is_swapped(swap, record) ? 0
                                    : swap_key(swap->machine, swap->command, record, swap->answer);
}

static int walk_databases(struct swap *swap, bool is_survey)
{
    const uint32_t databases[] = {swap->command->first, swap->command->second};
    struct kv_walk walk = {
        .skips_protected = true, .fn = is_survey ? list_written : swap_once, .arg = swap};
    size_t n = 0;
    int status = 0;

    for (size_t at = 0; at < 2; at++) {
        Kv__KeyRange ranges[KV_DATABASE_RANGES_MAX];
        const size_t n_ranges = kv_database_ranges(databases[at], ranges);

        swap->is_second = at == 1;
        for (size_t i = 0; i < n_ranges && status == 0; i++) {
            walk.range = &ranges[i];
            status = is_survey ? kv_survey_walk(swap->machine, &walk, 0, &n, swap->answer)
                               : kv_walk_keys(&swap->machine->store, &walk);
        }
    }
    return status;
}

int kv_run_database_swap(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer)
{
    struct swap swap = {.machine = machine, .command = request->database_swap, .answer = answer};
    const enum kv_writer writer = machine->store.writer;
    const uint64_t n_events = machine->store.history.n_events;
    int status = 0;

    if (swap.command->first != swap.command->second) {
        status = walk_databases(&swap, true);
        /* The keys of other protocols must not become subject to maxmemory-policy. */
        machine->store.writer = KV_WRITER_NONE;
        status = status ? status : walk_databases(&swap, false);
        machine->store.writer = writer;
    }
    if (status == 0) {
        kv_answer_done(answer, machine->store.history.n_events > n_events);
        KV_ANSWER(answer, DATABASE_SWAP, database_swap, done);
    }
    return status;
}
