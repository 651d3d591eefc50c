/* String commands of kv.proto. */
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/past.h"

#include <inttypes.h>
#include <string.h>

/* Bytes of a value on the wire besides itself, at most. */
enum { VALUE_OVERHEAD_BYTES = 24 };
/* Of one answer to GetRange.skip_holes. */
enum { PIECES_MAX = 1000 };

/* A client of Redis may store a long string, unless an operator has lowered value-limit. */
static bool may_be_long(const Kv__Request *request, const struct kv_machine_settings *settings)
{
    return request->by_redis && settings->version >= KV_SINCE_STAGED_WRITES &&
           settings->value_bytes == KV_VALUE_BYTES_MAX;
}

static KV_INLINE int check_key_value(const Kv__Request *request,
                                     ProtobufCBinaryData key,
                                     ProtobufCBinaryData value,
                                     const struct kv_machine_settings *settings,
                                     struct kv_error *ret_error)
{
    int status = kv_check_key(key, settings, ret_error);

    if (value.len > KV_VALUE_BYTES_MAX && value.len <= KV_STRING_BYTES_MAX &&
        may_be_long(request, settings)) {
        return status;
    }
    return status ? status : kv_check_value(value, settings, ret_error);
}

int kv_validate_put(const Kv__Request *request,
                    const struct kv_machine_settings *settings,
                    struct kv_error *ret_error)
{
    const Kv__Put *put = request->put;

    int status = 0;

    if (put->expiry_case == KV__PUT__EXPIRY_TTL_MS) {
        status = kv_check_ttl_given(put->ttl_ms, ret_error);
    } else if (put->expiry_case == KV__PUT__EXPIRY_LEASE_ID) {
        status = kv_check_lease_id(put->lease_id, settings, ret_error);
    }
    if (status != 0) {
        return status;
    }
    if (put->keep_value && put->value.len > 0) {
        return kv_error_set(ret_error, KV_INVALID, "keep_value takes no value");
    }
    if (put->condition_case == KV__PUT__CONDITION_IF_MOD_REVISION && put->if_mod_revision < 0) {
        return kv_error_set(
            ret_error, KV_INVALID, "if_mod_revision %" PRId64 " is negative", put->if_mod_revision);
    }
    return check_key_value(request, put->key, put->value, settings, ret_error);
}

KV_VALIDATE_KEY(get)

int kv_validate_append(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    return check_key_value(
        request, request->append->key, request->append->value, settings, ret_error);
}

int kv_validate_getset(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    return check_key_value(
        request, request->getset->key, request->getset->value, settings, ret_error);
}

KV_VALIDATE_KEY(getdel)
KV_VALIDATE_KEY(strlen)
KV_VALIDATE_KEY(get_range)

int kv_validate_set_range(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    return check_key_value(
        request, request->set_range->key, request->set_range->value, settings, ret_error);
}

int kv_validate_get_many(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__GetMany *command = request->get_many;
    int status = 0;

    if (command->n_keys == 0) {
        return kv_error_set(ret_error, KV_INVALID, "no keys are named");
    }
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        status = kv_check_key(command->keys[i], settings, ret_error);
    }
    return status;
}

int kv_validate_put_many(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__PutMany *command = request->put_many;
    int status = 0;

    if (command->n_pairs == 0) {
        return kv_error_set(ret_error, KV_INVALID, "no keys are named");
    }
    for (size_t i = 0; i < command->n_pairs && status == 0; i++) {
        status = check_key_value(
            request, command->pairs[i]->key, command->pairs[i]->value, settings, ret_error);
    }
    return status;
}

int kv_get_string(struct kv_machine *machine,
                  struct kv_slice key,
                  int64_t revision,
                  struct kv_string *ret_string,
                  struct kv_answer *answer)
{
    const struct kv_record *record = kv_store_get_at(&machine->store, key, revision);

    *ret_string = (struct kv_string){.record = record};
    return !record || kv_record_string(machine, record, ret_string)
               ? 0
               : kv_wrong_type(&answer->refusal, record, KV_MACHINE_TYPE_STRING);
}

int kv_read_string(struct kv_machine *machine,
                   ProtobufCBinaryData key,
                   int64_t revision,
                   struct kv_string *ret_string,
                   struct kv_answer *answer)
{
    const int status = kv_check_keys_at(machine, &key, 1, revision, answer);

    *ret_string = (struct kv_string){0};
    return status ? status
                  : kv_get_string(machine, kv_slice_of_proto(key), revision, ret_string, answer);
}

int kv_answer_string(struct kv_machine *machine,
                     const struct kv_string *string,
                     struct kv_answer *answer)
{
    struct kv_slice text;
    const int status = kv_string_text(machine, string, answer, &text);

    if (status == 0) {
        kv_answer_key_value(machine, &answer->kv, string->record, true);
        answer->kv.value = kv_proto_of_slice(text);
        answer->kv.elements = 0;
    }
    return status;
}

int kv_check_value_size(const struct kv_machine *machine, uint64_t size, struct kv_answer *answer)
{
    if (size <= machine->settings.value_bytes) {
        return 0;
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "value-limit";
    answer->refusal.hint.limit_value = machine->settings.value_bytes;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "the value would have %" PRIu64 " bytes, the limit is %" PRIu64
                        " (setting value-limit)",
                        size,
                        machine->settings.value_bytes);
}

/* Validation has admitted a long value. Its pages must fit the memory of the command. */
static int check_put_size(struct kv_machine *machine, uint64_t size, struct kv_answer *answer)
{
    return size > KV_VALUE_BYTES_MAX
               ? kv_machine_check_written(machine, kv_staging_loan(size), answer)
               : kv_check_value_size(machine, size, answer);
}

int kv_check_edited_size(const struct kv_machine *machine, uint64_t size, struct kv_answer *answer)
{
    if (kv_machine_version(machine) < 11 || machine->settings.value_bytes < KV_VALUE_BYTES_MAX) {
        return kv_check_value_size(machine, size, answer);
    }
    if (size <= KV_STRING_BYTES_MAX) {
        return 0;
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "value-limit";
    answer->refusal.hint.limit_value = KV_STRING_BYTES_MAX;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "the string would have %" PRIu64 " bytes, the limit is %" PRIu64
                        ": spread it over several keys",
                        size,
                        answer->refusal.hint.limit_value);
}

/* Pages take up to an eighth more than their bytes. That must not decide whether an edit fits. */
static bool fits_only_flat(const struct kv_machine *machine, size_t before, size_t size)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t room = limit - kv_min_u64(limit, kv_machine_held_bytes(machine));

    return limit != 0 && size - before <= room && size - before + size / 8 > room;
}

struct kv_string_edit kv_plan_edit(struct kv_machine *machine,
                                   struct kv_slice key,
                                   const struct kv_string *before,
                                   uint64_t end,
                                   size_t n_bytes)
{
    const size_t size = kv_max_size(before->size, end);
    /* A copy costs by the size of the edit, too, if that writes half of the string. */
    const bool may_copy = size <= KV_COPIED_STRING_BYTES_MAX ||
                          (size <= KV_VALUE_BYTES_MAX &&
                           (size <= 2 * n_bytes || fits_only_flat(machine, before->size, size)));

    return (struct kv_string_edit){
        .store = &machine->store,
        .key = key,
        .before = *before,
        .size = size,
        .is_paged = kv_string_is_paged(before) || (!may_copy && kv_machine_version(machine) >= 11),
    };
}

static KV_APART void put_long_string(struct kv_store *store,
                                     struct kv_slice key,
                                     struct kv_slice value,
                                     const struct kv_life *life)
{
    const struct kv_string_edit edit = {
        .store = store, .key = key, .size = value.size, .is_paged = true};
    struct kv_string_writer writer;

    kv_string_begin(&edit, &writer);
    writer.pages.life = *life;
    kv_string_write(&writer, 0, value);
    kv_string_commit(&writer);
}

void kv_put_string(struct kv_machine *machine,
                   struct kv_slice key,
                   struct kv_slice value,
                   const struct kv_life *life)
{
    struct kv_record *record;

    if (value.size > KV_VALUE_BYTES_MAX) {
        put_long_string(&machine->store, key, value, life);
        return;
    }
    record = kv_store_begin(&machine->store, key, KV_MACHINE_TYPE_STRING, value.size, life);
    if (value.size > 0) {
        memcpy(record->bytes + key.size, value.data, value.size);
    }
    kv_store_commit(&machine->store, record);
}

/* Adds to KV_NOT_FOUND what is missing. Sessions keep hints, so the version decides. */
static int with_missing(const struct kv_machine *machine,
                        int status,
                        Kv__Missing missing,
                        struct kv_answer *answer)
{
    if (status == KV_NOT_FOUND && kv_machine_version(machine) >= 10) {
        answer->refusal.hint.missing = missing;
    }
    return status;
}

/* Makes a new version of the record, with another lease, expiry or flags. */
static void
put_same_value(struct kv_machine *machine, const struct kv_record *record, struct kv_life life)
{
    life.fields_due_ms = kv_record_life(record).fields_due_ms;
    kv_put_same_value(machine, record, &life);
}

/* What the put gives the key, whose present record is NULL when it is absent. */
static int life_of_put(struct kv_machine *machine,
                       const Kv__Put *put,
                       const struct kv_record *record,
                       struct kv_answer *answer,
                       struct kv_life *ret_life)
{
    struct kv_machine_lease *lease;

    *ret_life = (struct kv_life){0};
    switch (put->expiry_case) {
    case KV__PUT__EXPIRY_TTL_MS:
        ret_life->expires_at_ms = kv_ttl_end_ms(machine, put->ttl_ms);
        return kv_check_ttl(machine, put->ttl_ms, answer);
    case KV__PUT__EXPIRY_UNTIL_MS:
        return kv_until_end_ms(machine, put->until_ms, answer, &ret_life->expires_at_ms);
    case KV__PUT__EXPIRY_LEASE_ID:
        ret_life->lease_id = put->lease_id;
        return kv_lease_find_live(machine, put->lease_id, &lease, &answer->refusal.error);
    case KV__PUT__EXPIRY_KEEP:
        if (put->keep) {
            *ret_life = kv_record_life(record);
            ret_life->fields_due_ms = 0;
        }
        return 0;
    default:
        return 0;
    }
}

static bool
holds_value(struct kv_machine *machine, const struct kv_record *record, struct kv_slice value)
{
    const struct kv_string wanted = kv_string_of(value);
    struct kv_string string;

    return record && kv_record_string(machine, record, &string) && string.size == value.size &&
           kv_string_compare(&machine->store, &string, &wanted) == 0;
}

/* With only_string the caller wants the value, as of Get. Otherwise the key is listed. */
static int answer_previous(struct kv_machine *machine,
                           const Kv__Put *put,
                           const struct kv_record *record,
                           struct kv_answer *answer)
{
    struct kv_string string;

    if (kv_record_string(machine, record, &string) &&
        (put->only_string || string.size <= KV_VALUE_BYTES_MAX)) {
        return kv_answer_string(machine, &string, answer);
    }
    kv_answer_key_value(machine, &answer->kv, record, true);
    return 0;
}

static int check_condition(struct kv_machine *machine,
                           const Kv__Put *put,
                           const struct kv_record *record,
                           struct kv_answer *answer)
{
    int64_t mod_revision = record ? record->mod_revision : 0;

    switch (put->condition_case) {
    case KV__PUT__CONDITION_IF_ABSENT:
        return put->if_absent && record
                   ? kv_error_set(&answer->refusal.error, KV_EXISTS, "the key exists")
                   : 0;
    case KV__PUT__CONDITION_IF_PRESENT:
        return put->if_present && !record ? kv_answer_not_found(answer) : 0;
    case KV__PUT__CONDITION_IF_MOD_REVISION:
        return mod_revision == put->if_mod_revision
                   ? 0
                   : kv_error_set(&answer->refusal.error,
                                  KV_CONDITION_FAILED,
                                  "the key's mod_revision is %" PRId64 ", not %" PRId64,
                                  mod_revision,
                                  put->if_mod_revision);
    case KV__PUT__CONDITION_IF_VALUE:
        if (holds_value(machine, record, kv_slice_of_proto(put->if_value))) {
            return 0;
        }
        return kv_error_set(&answer->refusal.error,
                            KV_CONDITION_FAILED,
                            record ? "the key holds another value" : "the key does not exist");
    default:
        return 0;
    }
}

int kv_run_put(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Put *put = request->put;
    struct kv_slice key = kv_slice_of_proto(put->key);
    const size_t mark = kv_copies_mark(&machine->store.copies);
    const struct kv_record *record = kv_store_get(&machine->store, key);
    struct kv_string before;
    struct kv_life life;
    int status = check_put_size(machine, put->value.len, answer);

    if (put->keep_value && !record) {
        return with_missing(machine, kv_answer_not_found(answer), KV__MISSING__MISSING_KEY, answer);
    }
    if (status == 0) {
        status = life_of_put(machine, put, record, answer, &life);
    }
    if (status != 0) {
        return with_missing(machine, status, KV__MISSING__MISSING_LEASE, answer);
    }
    if ((put->only_string && record && !kv_record_string(machine, record, &before)) ||
        (put->keep_value && put->flags != 0 && record->type != KV_MACHINE_TYPE_STRING)) {
        return kv_wrong_type(&answer->refusal, record, KV_MACHINE_TYPE_STRING);
    }
    kv__put_result__init(&answer->result.put);
    if (put->return_previous && record) {
        status = answer_previous(machine, put, record, answer);
        answer->result.put.previous = &answer->kv;
    }
    if (status == 0) {
        KV_ANSWER(answer, PUT, put, put);
        status = check_condition(machine, put, record, answer);
    }
    if (status != 0) {
        kv_cache_note_read(&machine->store, record);
        return with_missing(machine, status, KV__MISSING__MISSING_KEY, answer);
    }
    if (life.expires_at_ms == KV_END_PASSED) {
        if (record) {
            kv_store_delete(&machine->store, key);
        }
        return 0;
    }
    life.flags = put->flags | (kv_record_life(record).flags & put->keep_flags);
    if (put->keep_value) {
        put_same_value(machine, record, life);
    } else {
        kv_put_string(machine, key, kv_slice_of_proto(put->value), &life);
    }
    answer->result.put.version = record ? (int64_t)record->version + 1 : 1;
    if (!put->return_previous) {
        kv_copies_rewind(&machine->store.copies, mark);
    }
    return 0;
}

static int answer_get(struct kv_machine *machine,
                      struct kv_answer *answer,
                      Kv__Reply__ResultCase result,
                      const struct kv_string *string)
{
    const int status = string->record ? kv_answer_string(machine, string, answer) : 0;

    if (status == 0) {
        kv__get_result__init(&answer->result.get);
        answer->result.get.kv = string->record ? &answer->kv : NULL;
        answer->reply.result_case = result;
        answer->reply.get = &answer->result.get;
    }
    return status;
}

int kv_run_get(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Get *get = request->get;
    struct kv_string string = {0};
    int status = kv_read_string(machine, get->key, get->at_revision, &string, answer);

    if (status != 0 || !string.record) {
        return status ? status : kv_answer_not_found(answer);
    }
    return answer_get(machine, answer, KV__REPLY__RESULT_GET, &string);
}

static void answer_append(struct kv_answer *answer, Kv__Reply__ResultCase result, uint64_t length)
{
    kv__append_result__init(&answer->result.append);
    answer->result.append.length = length;
    answer->reply.result_case = result;
    answer->reply.append = &answer->result.append;
}

static void write_at(struct kv_machine *machine,
                     struct kv_slice key,
                     const struct kv_string *before,
                     size_t offset,
                     struct kv_slice bytes)
{
    const struct kv_string_edit edit =
        kv_plan_edit(machine, key, before, offset + bytes.size, bytes.size);
    struct kv_string_writer writer;

    kv_string_begin(&edit, &writer);
    kv_string_write(&writer, offset, bytes);
    kv_string_commit(&writer);
}

/* All bytes move, so the result is flat. */
static void prepend(struct kv_store *store,
                    struct kv_slice key,
                    const struct kv_string *before,
                    struct kv_slice bytes)
{
    const struct kv_life life = kv_record_life(before->record);
    struct kv_record *next =
        kv_store_begin(store, key, KV_MACHINE_TYPE_STRING, bytes.size + before->size, &life);

    memcpy(next->bytes + key.size, bytes.data, bytes.size);
    kv_string_copy(store, before, 0, before->size, next->bytes + key.size + bytes.size);
    kv_store_commit(store, next);
}

int kv_run_append(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Append *append = request->append;
    struct kv_slice key = kv_slice_of_proto(append->key);
    struct kv_string string = {0};
    int status = kv_get_string(machine, key, 0, &string, answer);
    size_t size = string.size + append->value.len;

    if (append->if_present && !string.record) {
        return kv_answer_not_found(answer);
    }
    if (status == 0) {
        /* Clients of memcached send these two, and can read an item only as a whole. */
        status = append->front || append->if_present ? kv_check_value_size(machine, size, answer)
                                                     : kv_check_edited_size(machine, size, answer);
    }
    status = status ? status : check_put_size(machine, append->value.len, answer);
    if (status != 0) {
        return status;
    }
    if (append->value.len > 0 && append->front) {
        prepend(&machine->store, key, &string, kv_slice_of_proto(append->value));
    } else if (append->value.len > 0 || !string.record) {
        write_at(machine, key, &string, string.size, kv_slice_of_proto(append->value));
    }
    answer_append(answer, KV__REPLY__RESULT_APPEND, size);
    return 0;
}

int kv_run_getset(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__GetSet *getset = request->getset;
    struct kv_slice key = kv_slice_of_proto(getset->key);
    struct kv_string string = {0};
    int status = kv_get_string(machine, key, 0, &string, answer);

    if (status == 0) {
        status = check_put_size(machine, getset->value.len, answer);
    }
    if (status != 0) {
        return status;
    }
    /* The replaced record stays in the history at least until the reply is built. */
    status = answer_get(machine, answer, KV__REPLY__RESULT_GETSET, &string);
    if (status == 0) {
        kv_put_string(machine, key, kv_slice_of_proto(getset->value), &(struct kv_life){0});
    }
    return status;
}

int kv_run_getdel(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    struct kv_slice key = kv_slice_of_proto(request->getdel->key);
    struct kv_string string = {0};
    int status = kv_get_string(machine, key, 0, &string, answer);

    if (status != 0 || !string.record) {
        return status ? status : kv_answer_not_found(answer);
    }
    status = answer_get(machine, answer, KV__REPLY__RESULT_GETDEL, &string);
    if (status == 0) {
        kv_store_delete(&machine->store, key);
    }
    return status;
}

uint64_t kv_digest_value(struct kv_machine *machine, const struct kv_string *string)
{
    struct kv_store *store = &machine->store;

    store->work += string->size / KV_BITMAP_ELEMENT_BYTES;
    return store->work <= store->work_max ? kv_string_digest(store, string) : 0;
}

int kv_run_strlen(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__StrLen *command = request->strlen;
    struct kv_string string = {0};
    int status = kv_read_string(machine, command->key, command->at_revision, &string, answer);

    if (status != 0) {
        return status;
    }
    kv__str_len_result__init(&answer->result.strlen);
    if (command->digest) {
        answer->result.strlen.digest = kv_digest_value(machine, &string);
        status = string.record ? kv_machine_work(machine, 1, answer) : kv_answer_not_found(answer);
        if (status != 0) {
            return status;
        }
    }
    answer->result.strlen.length = string.size;
    answer->reply.result_case = KV__REPLY__RESULT_STRLEN;
    answer->reply.strlen = &answer->result.strlen;
    return 0;
}

static void add_piece(struct kv_machine *machine,
                      Kv__GetRangeResult *result,
                      size_t offset,
                      struct kv_slice piece)
{
    size_t zeros = 0;

    while (zeros + 1 < piece.size && piece.data[zeros] == 0) {
        zeros++;
    }
    result->offsets[result->n_offsets++] = offset + zeros;
    piece = kv_slice_after(piece, zeros);
    result->pieces[result->n_pieces++] = kv_proto_of(
        memcpy(kv_reply_alloc(machine, piece.size), piece.data, piece.size), piece.size);
    machine->store.held.scratch_bytes += piece.size;
}

static int list_pieces(struct kv_machine *machine,
                       const struct kv_string *string,
                       size_t from,
                       size_t to,
                       struct kv_answer *answer)
{
    Kv__GetRangeResult *result = &answer->result.get_range;
    const size_t most = kv_min_u64(kv_min_u64(PIECES_MAX, machine->settings.work_elements / 2),
                                   kv_reply_room(machine) / (KV_PAGE_BYTES + VALUE_OVERHEAD_BYTES));
    struct kv_string_cursor cursor;

    result->pieces = kv_reply_alloc(machine, most * sizeof *result->pieces);
    result->offsets = kv_reply_alloc(machine, most * sizeof *result->offsets);
    machine->store.held.scratch_bytes += most * VALUE_OVERHEAD_BYTES;
    /* A flat string would come as one piece. */
    to = string->flat ? kv_min_size(to, from + most * KV_PAGE_BYTES) : to;
    kv_string_seek(&machine->store, string, from, to, &cursor);
    while (result->n_pieces < most && kv_string_next(&cursor)) {
        add_piece(machine, result, cursor.offset, cursor.piece);
        from = cursor.offset + cursor.piece.size;
    }
    if (result->n_pieces < most && from < to) {
        add_piece(machine, result, to - 1, kv_slice_of("", 1));
    }
    return kv_store_steps(
        &machine->store, kv_max_u64(cursor.n_visited, string->flat ? most : 0), &answer->refusal);
}

int kv_run_get_range(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__GetRange *command = request->get_range;
    struct kv_string string = {0};
    int status = kv_read_string(machine, command->key, command->at_revision, &string, answer);
    uint64_t from, to;

    if (status != 0) {
        return status;
    }
    kv__get_range_result__init(&answer->result.get_range);
    kv_clamp_range(string.size, command->first, command->last, &from, &to);
    if (to > from && command->skip_holes) {
        status = list_pieces(machine, &string, from, to, answer);
    } else if (to > from) {
        struct kv_slice part = {.size = to - from};

        status = kv_string_part(machine, &string, from, answer, &part);
        answer->result.get_range.value = kv_proto_of_slice(part);
    }
    if (status == 0) {
        KV_ANSWER(answer, GET_RANGE, get_range, get_range);
    }
    return status;
}

int kv_run_set_range(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__SetRange *command = request->set_range;
    struct kv_slice key = kv_slice_of_proto(command->key);
    struct kv_string string = {0};
    int status = kv_get_string(machine, key, 0, &string, answer);
    uint64_t old_size = string.size;
    uint64_t end = command->offset + command->value.len;
    uint64_t size = end > old_size ? end : old_size;

    if (status != 0) {
        return status;
    }
    if (command->value.len == 0) {
        answer_append(answer, KV__REPLY__RESULT_SET_RANGE, old_size);
        return 0;
    }
    if (end < command->offset) {
        size = UINT64_MAX;
    }
    status = kv_check_edited_size(machine, size, answer);
    status = status ? status : check_put_size(machine, command->value.len, answer);
    if (status == 0) {
        write_at(machine, key, &string, command->offset, kv_slice_of_proto(command->value));
        answer_append(answer, KV__REPLY__RESULT_SET_RANGE, size);
    }
    return status;
}

int kv_run_get_many(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__GetMany *command = request->get_many;
    Kv__HashGetResult *result = &answer->result.hash_get;
    uint64_t bytes = 0;
    int status =
        kv_check_keys_at(machine, command->keys, command->n_keys, command->at_revision, answer);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_keys, answer);
    }
    if (status != 0) {
        return status;
    }
    kv__hash_get_result__init(result);
    result->n_present = result->n_values = command->n_keys;
    result->present = kv_reply_alloc(machine, result->n_present * sizeof *result->present);
    result->values = kv_reply_alloc(machine, result->n_values * sizeof *result->values);
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);
        const struct kv_record *record = kv_store_get_at(
            &machine->store, kv_slice_of_proto(command->keys[i]), command->at_revision);
        struct kv_string string = {0};
        struct kv_slice text = {0};

        result->present[i] = record && kv_record_string(machine, record, &string);
        bytes += string.size + VALUE_OVERHEAD_BYTES;
        status = kv_machine_work(machine, 0, answer);
        if (status == 0 && bytes <= kv_reply_room(machine)) {
            status = kv_string_text(machine, &string, answer, &text);
        }
        result->values[i] =
            kv_proto_of_slice(kv_copies_keep_part(&machine->store.copies, mark, text));
    }
    if (status != 0) {
        return status;
    }
    if (bytes > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "ask for fewer keys at once");
    }
    KV_ANSWER(answer, GET_MANY, get_many, hash_get);
    return 0;
}

int kv_run_put_many(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__PutMany *command = request->put_many;
    const uint64_t n_before = kv_tree_count(&machine->store.tree);
    int status = kv_machine_work(machine, command->n_pairs, answer);

    for (size_t i = 0; command->if_absent && i < command->n_pairs && status == 0; i++) {
        const struct kv_record *record;

        kv_fiber_step();
        record = kv_store_get(&machine->store, kv_slice_of_proto(command->pairs[i]->key));
        if (record) {
            kv_cache_note_read(&machine->store, record);
            status =
                kv_error_set(&answer->refusal.error, KV_EXISTS, "key %zu of the command exists", i);
        }
    }
    for (size_t i = 0; i < command->n_pairs && status == 0; i++) {
        struct kv_slice key = kv_slice_of_proto(command->pairs[i]->key);
        struct kv_slice value = kv_slice_of_proto(command->pairs[i]->value);

        status = check_put_size(machine, value.size, answer);
        if (status == 0) {
            kv_put_string(machine, key, value, &(struct kv_life){0});
        }
    }
    if (status != 0) {
        return status;
    }
    kv_answer_count(answer, kv_tree_count(&machine->store.tree) - n_before);
    KV_ANSWER(answer, PUT_MANY, put_many, count);
    return 0;
}
