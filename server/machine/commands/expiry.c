/* When a key or field ends: expire, persist, ttl, and what other commands need to give a key its
 * time. */
#include "common/math/min_max.h"
#include "server/machine/commands/command.h"
#include "server/machine/types/map.h"

#include <inttypes.h>

int kv_check_ttl_given(uint64_t ttl_ms, struct kv_error *ret_error)
{
    return ttl_ms > 0 ? 0 : kv_error_set(ret_error, KV_INVALID, "a ttl of 0 ms: 1 or more");
}

int kv_check_lease_id(int64_t lease_id,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    if (settings->version >= 10) {
        return lease_id != 0 ? 0
                             : kv_error_set(ret_error, KV_INVALID, "lease id 0: no lease has it");
    }
    return lease_id > 0
               ? 0
               : kv_error_set(
                     ret_error, KV_INVALID, "lease id %" PRId64 ": they are 1 or more", lease_id);
}

int kv_check_ttl(const struct kv_machine *machine, uint64_t ttl_ms, struct kv_answer *answer)
{
    if (ttl_ms <= machine->settings.ttl_max_ms) {
        return 0;
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "ttl-max";
    answer->refusal.hint.limit_value = machine->settings.ttl_max_ms;
    return kv_error_set(&answer->refusal.error,
                        KV_OUT_OF_BOUNDS,
                        "a ttl of %" PRIu64 " ms, at most %" PRIu64 " (setting ttl-max)",
                        ttl_ms,
                        machine->settings.ttl_max_ms);
}

int64_t kv_ttl_end_ms(const struct kv_machine *machine, uint64_t ttl_ms)
{
    /* INT64_MAX stands for no deadline, and a key is due a millisecond after its deadline. */
    const uint64_t most_ms = (uint64_t)(INT64_MAX - 2 - machine->cluster_time_ms);

    if (ttl_ms == 0 || (ttl_ms > KV_TTL_MAX_MS && kv_machine_version(machine) < 11)) {
        return 0;
    }
    return machine->cluster_time_ms + (int64_t)kv_min_u64(ttl_ms, most_ms);
}

static uint64_t unix_ms(const struct kv_machine *machine, int64_t cluster_time_ms)
{
    return kv_min_u64(machine->settings.epoch_ms + (uint64_t)cluster_time_ms, INT64_MAX);
}

int kv_until_end_ms(const struct kv_machine *machine,
                    uint64_t until_ms,
                    struct kv_answer *answer,
                    int64_t *ret_end_ms)
{
    const uint64_t now_ms = unix_ms(machine, machine->cluster_time_ms);
    const uint64_t ttl_ms = until_ms > now_ms ? until_ms - now_ms : 0;

    *ret_end_ms = ttl_ms > 0 ? kv_ttl_end_ms(machine, ttl_ms) : KV_END_PASSED;
    return kv_check_ttl(machine, ttl_ms, answer);
}

int64_t kv_remaining_ms(const struct kv_machine *machine, int64_t end_ms)
{
    const int64_t now_ms = kv_present_ms(machine);

    return end_ms > now_ms ? end_ms - now_ms : 1;
}

/* ---------------------------------------------------------------- expire, persist */

int kv_validate_expire(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    const Kv__Expire *command = request->expire;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status != 0) {
        return status;
    }
    switch (command->expiry_case) {
    case KV__EXPIRE__EXPIRY_TTL_MS:
        return kv_check_ttl_given(command->ttl_ms, ret_error);
    case KV__EXPIRE__EXPIRY_LEASE_ID:
        return kv_check_lease_id(command->lease_id, settings, ret_error);
    case KV__EXPIRE__EXPIRY_UNTIL_MS:
        return 0;
    case KV__EXPIRE__EXPIRY_PERSIST:
        return command->persist ? 0 : kv_error_set(ret_error, KV_INVALID, "persist is not true");
    default:
        return kv_error_set(ret_error, KV_INVALID, "expire names neither a ttl nor a lease");
    }
}

KV_VALIDATE_KEY(persist)

/* The key as it is, with another life. False: it has that. */
static bool
change_life(struct kv_machine *machine, const struct kv_record *record, const struct kv_life *life)
{
    const struct kv_life present = kv_record_life(record);

    if (present.expires_at_ms == life->expires_at_ms && present.lease_id == life->lease_id) {
        return false;
    }
    if (life->expires_at_ms == KV_END_PASSED) {
        kv_store_delete(&machine->store, kv_record_key(record));
        return true;
    }
    kv_put_same_value(machine, record, life);
    return true;
}

/* INT64_MAX: it does not end by itself. */
static int64_t end_of(const struct kv_machine *machine, const struct kv_life *life)
{
    if (life->lease_id != 0) {
        return kv_leases_deadline_ms(&machine->leases, life->lease_id, machine->cluster_time_ms);
    }
    return life->expires_at_ms != 0 ? life->expires_at_ms : INT64_MAX;
}

static bool is_wanted(const struct kv_machine *machine,
                      const Kv__Expire *command,
                      struct kv_life present,
                      const struct kv_life *life)
{
    const int64_t end_ms = end_of(machine, &present);
    const int64_t wanted_ms = end_of(machine, life);

    return (!command->if_endless || end_ms == INT64_MAX) &&
           (!command->if_ending || end_ms != INT64_MAX) &&
           (!command->if_later || wanted_ms > end_ms) &&
           (!command->if_earlier || wanted_ms < end_ms) &&
           (!command->if_unprotected ||
            !kv_protected_has(&machine->store.cache.protected, kv_slice_of_proto(command->key)));
}

/* What the command gives a key in place of what it has. */
static int life_of_expire(const struct kv_machine *machine,
                          const Kv__Expire *command,
                          struct kv_answer *answer,
                          struct kv_life *life)
{
    struct kv_machine_lease *lease;

    life->expires_at_ms = life->lease_id = 0;
    switch (command->expiry_case) {
    case KV__EXPIRE__EXPIRY_TTL_MS:
        life->expires_at_ms = kv_ttl_end_ms(machine, command->ttl_ms);
        return kv_check_ttl(machine, command->ttl_ms, answer);
    case KV__EXPIRE__EXPIRY_UNTIL_MS:
        return kv_until_end_ms(machine, command->until_ms, answer, &life->expires_at_ms);
    case KV__EXPIRE__EXPIRY_LEASE_ID:
        life->lease_id = command->lease_id;
        return kv_lease_find_live(machine, command->lease_id, &lease, &answer->refusal.error);
    default:
        return 0;
    }
}

int kv_run_expire(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Expire *command = request->expire;
    const struct kv_record *record = kv_store_get(&machine->store, kv_slice_of_proto(command->key));
    struct kv_life life = kv_record_life(record);
    struct kv_string string;
    bool wanted, has_changed;
    int status;

    if (!record) {
        return kv_answer_not_found(answer);
    }
    status = life_of_expire(machine, command, answer, &life);
    if (status != 0) {
        return status;
    }
    if (command->return_value && !kv_record_string(machine, record, &string)) {
        return kv_wrong_type(&answer->refusal, record, KV_MACHINE_TYPE_STRING);
    }
    if (command->return_value && kv_answer_string(machine, &string, answer) != 0) {
        return KV_TOO_LARGE;
    }
    wanted = is_wanted(machine, command, kv_record_life(record), &life);
    has_changed = wanted && change_life(machine, record, &life);
    /* For Redis a condition that holds is a success, also if the key has this deadline already. */
    kv_answer_done(answer,
                   has_changed ||
                       (wanted && command->if_ending && machine->store.writer == KV_WRITER_REDIS));
    if (!has_changed) {
        kv_cache_note_read(&machine->store, record);
    }
    if (command->return_value) {
        /* The replaced record stays in the history at least until the reply is built. */
        answer->result.done.kv = &answer->kv;
    }
    KV_ANSWER(answer, EXPIRE, expire, done);
    return 0;
}

int kv_run_persist(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const struct kv_record *record =
        kv_store_get(&machine->store, kv_slice_of_proto(request->persist->key));
    struct kv_life life = kv_record_life(record);

    if (!record) {
        return kv_answer_not_found(answer);
    }
    life.expires_at_ms = 0;
    life.lease_id = 0;
    kv_answer_done(answer, change_life(machine, record, &life));
    if (!answer->result.done.done) {
        kv_cache_note_read(&machine->store, record);
    }
    KV_ANSWER(answer, PERSIST, persist, done);
    return 0;
}

/* ---------------------------------------------------------------- ttl */

KV_VALIDATE_KEY(ttl)

int kv_run_ttl(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const struct kv_record *record =
        kv_store_get(&machine->store, kv_slice_of_proto(request->ttl->key));
    const struct kv_life life = kv_record_life(record);
    Kv__TtlResult *result = &answer->result.ttl;
    const int64_t end_ms = end_of(machine, &life);

    if (!record) {
        return kv_answer_not_found(answer);
    }
    kv__ttl_result__init(result);
    result->lease_id = life.lease_id;
    result->remaining_ms = end_ms == INT64_MAX ? -1 : kv_remaining_ms(machine, end_ms);
    if (end_ms != INT64_MAX && kv_machine_version(machine) >= 7) {
        result->until_ms = unix_ms(machine, end_ms);
    }
    KV_ANSWER(answer, TTL, ttl, ttl);
    return 0;
}

/* ---------------------------------------------------------------- fields */

/* The numbers of the results, as kv.proto has them. */
enum { FIELD_ABSENT = -2, FIELD_ENDLESS, FIELD_UNCHANGED, FIELD_DONE, FIELD_DELETED };
enum { NUMBER_BYTES_MAX = 10 }; /* on the wire */

int kv_validate_hash_expire(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__HashExpire *command = request->hash_expire;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status == 0 && command->expiry_case == KV__HASH_EXPIRE__EXPIRY_TTL_MS) {
        status = kv_check_ttl_given(command->ttl_ms, ret_error);
    }
    return status
               ? status
               : kv_check_names(command->fields, command->n_fields, "field", settings, ret_error);
}

int kv_validate_hash_ttl(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__HashTtl *command = request->hash_ttl;
    const int status = kv_check_key(command->key, settings, ret_error);

    return status
               ? status
               : kv_check_names(command->fields, command->n_fields, "field", settings, ret_error);
}

/* Opens the hash, and makes a result with room for a number of each field. */
static int begin_fields(struct kv_machine *machine,
                        ProtobufCBinaryData key,
                        size_t n_fields,
                        struct kv_answer *answer,
                        struct kv_collection *ret_hash)
{
    Kv__NumbersResult *result = &answer->result.numbers;
    const int status = kv_machine_work(machine, n_fields, answer);

    if (status != 0) {
        return status;
    }
    if (n_fields * NUMBER_BYTES_MAX > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "name fewer fields at once");
    }
    kv__numbers_result__init(result);
    result->n_numbers = n_fields;
    result->numbers = kv_reply_alloc(machine, n_fields * sizeof *result->numbers);
    return kv_open_hash(machine, key, 0, answer, ret_hash);
}

/* Returns the same expiry and conditions as a command for a key. */
static Kv__Expire as_expire(const Kv__HashExpire *command)
{
    Kv__Expire expire = KV__EXPIRE__INIT;

    if (command->expiry_case == KV__HASH_EXPIRE__EXPIRY_TTL_MS) {
        expire.expiry_case = KV__EXPIRE__EXPIRY_TTL_MS;
        expire.ttl_ms = command->ttl_ms;
    } else if (command->expiry_case == KV__HASH_EXPIRE__EXPIRY_UNTIL_MS) {
        expire.expiry_case = KV__EXPIRE__EXPIRY_UNTIL_MS;
        expire.until_ms = command->until_ms;
    }
    expire.if_endless = command->if_endless;
    expire.if_ending = command->if_ending || expire.expiry_case == KV__EXPIRE__EXPIRY__NOT_SET;
    expire.if_later = command->if_later;
    expire.if_earlier = command->if_earlier;
    return expire;
}

static int expire_field(const struct kv_machine *machine,
                        const Kv__Expire *expire,
                        struct kv_collection *hash,
                        struct kv_slice name,
                        const struct kv_life *life)
{
    const struct kv_life present = {.expires_at_ms = kv_map_expires_at_ms(hash, name)};
    struct kv_slice value;

    if (!kv_map_find(hash, name, &value)) {
        return FIELD_ABSENT;
    }
    if (!is_wanted(machine, expire, present, life)) {
        return FIELD_UNCHANGED;
    }
    if (life->expires_at_ms == KV_END_PASSED) {
        (void)kv_map_remove(hash, name);
        return FIELD_DELETED;
    }
    (void)kv_map_put_until(hash, name, value, life->expires_at_ms);
    return FIELD_DONE;
}

int kv_run_hash_expire(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__HashExpire *command = request->hash_expire;
    const Kv__Expire expire = as_expire(command);
    struct kv_collection hash;
    struct kv_life life = {0};
    int status = begin_fields(machine, command->key, command->n_fields, answer, &hash);

    if (status == 0) {
        status = life_of_expire(machine, &expire, answer, &life);
    }
    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);

        answer->result.numbers.numbers[i] =
            expire_field(machine, &expire, &hash, kv_slice_of_proto(command->fields[i]), &life);
        kv_copies_rewind(&machine->store.copies, mark);
        status = kv_machine_check_written(machine, 0, answer);
    }
    if (status == 0) {
        kv_collection_commit(&hash);
        KV_ANSWER(answer, HASH_EXPIRE, hash_expire, numbers);
    }
    return status;
}

int kv_run_hash_ttl(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__HashTtl *command = request->hash_ttl;
    struct kv_collection hash;
    const int status = begin_fields(machine, command->key, command->n_fields, answer, &hash);

    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < command->n_fields; i++) {
        const struct kv_slice name = kv_slice_of_proto(command->fields[i]);
        const int64_t end_ms = kv_map_expires_at_ms(&hash, name);
        int64_t *number = &answer->result.numbers.numbers[i];

        if (end_ms == 0) {
            *number = kv_map_has(&hash, name) ? FIELD_ENDLESS : FIELD_ABSENT;
        } else {
            *number = command->until ? (int64_t)unix_ms(machine, end_ms)
                                     : kv_remaining_ms(machine, end_ms);
        }
    }
    KV_ANSWER(answer, HASH_TTL, hash_ttl, numbers);
    return 0;
}
