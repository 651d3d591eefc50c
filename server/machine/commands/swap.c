/* Swaps two databases of Redis. A database is a range of keys, so each key is renamed. */
#include "proto/needs.h"
#include "server/machine/commands/command.h"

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

/* Gathers the keys into machine->records, after the first *n. KV_TOO_LARGE. */
static int
gather(struct kv_machine *machine, uint32_t database, size_t *n, struct kv_answer *answer)
{
    Kv__KeyRange ranges[KV_DATABASE_RANGES_MAX];
    const size_t n_ranges = kv_database_ranges(database, ranges);
    int status = 0;

    for (size_t i = 0; i < n_ranges && status == 0; i++) {
        const struct kv_gathering gathering = {.range = &ranges[i], .skips_protected = true};

        status = kv_gather_range(machine, &gathering, n, answer);
    }
    return status;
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

int kv_run_database_swap(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer)
{
    const Kv__DatabaseSwap *command = request->database_swap;
    const enum kv_writer writer = machine->store.writer;
    const uint64_t n_events = machine->store.history.n_events;
    size_t n = 0;
    int status = 0;

    if (command->first != command->second) {
        status = gather(machine, command->first, &n, answer);
        status = status ? status : gather(machine, command->second, &n, answer);
    }
    /* The keys of other protocols must not become subject to maxmemory-policy. */
    machine->store.writer = KV_WRITER_NONE;
    for (size_t i = 0; i < n && status == 0; i++) {
        const struct kv_record *record = machine->records[i];
        const struct kv_record *now = kv_store_get(&machine->store, kv_record_key(record));

        /* A name that both databases have is done at its first record. */
        if (now && now->version == record->version) {
            status = swap_key(machine, command, record, answer);
        }
    }
    machine->store.writer = writer;
    if (status == 0) {
        kv_answer_done(answer, machine->store.history.n_events > n_events);
        KV_ANSWER(answer, DATABASE_SWAP, database_swap, done);
    }
    return status;
}
