/* What a command answers with: memory, limits of a reply, and records as the protocol has them. */
#include "common/assert.h"
#include "common/inline.h"
#include "common/json/path.h"
#include "common/math/min_max.h"
#include "common/text/number.h"
#include "proto/bytes.h"
#include "server/machine/commands/cluster/work.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/noop.h"
#include "server/machine/commands/notices.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/script/engine.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int kv_machine_check_written(struct kv_machine *machine, uint64_t more, struct kv_answer *answer)
{
    const uint64_t written = machine->store.written_bytes;
    const uint64_t most = machine->store.written_max;

    if (more <= most && written <= most - more) {
        return kv_held_check(&machine->store.held, more, &answer->refusal);
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "written-bytes";
    answer->refusal.hint.limit_value = most;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        kv_machine_version(machine) < 11
                            ? "the command would write more than %llu bytes: do it in pieces"
                            : "the command would write more than %llu bytes: do it in pieces, or "
                              "raise the setting data-limit",
                        (unsigned long long)most);
}

uint64_t kv_page_elements(const struct kv_machine *machine)
{
    const uint64_t most = machine->settings.work_elements;
    const uint64_t own = machine->caller.work_max != 0 ? machine->caller.work_max : UINT32_MAX;

    /* A client of Redis cannot ask for the next page, and a write cannot be widened. */
    if (machine->narrow_elements > 0 ||
        (machine->store.writer == KV_WRITER_REDIS && !machine->reading)) {
        /* Some pages have half of this. They must exceed the user's bound, and not end early. */
        return kv_min_u64(kv_min_u64(most, KV_WHOLE_ELEMENTS_MAX), 2 * (own + 1));
    }
    /* The other half of the user's bound is for a transaction around the page. */
    return kv_min_u64(most <= KV_WORK_ELEMENTS_MAX ? most : KV_WORK_ELEMENTS_DEFAULT, own / 2);
}

uint64_t kv_reply_room(const struct kv_machine *machine)
{
    uint64_t bytes = kv_max_u64(machine->settings.reply_bytes, machine->long_reply_bytes);

    return bytes - (bytes / 2 < 4096 ? bytes / 2 : 4096);
}

int kv_reply_too_large(const struct kv_machine *machine,
                       struct kv_answer *answer,
                       const char *advice)
{
    answer->refusal.hint.limit = (char *)(uintptr_t) "reply-limit";
    answer->refusal.hint.limit_value = machine->settings.reply_bytes;
    if (machine->long_reply_bytes > machine->settings.reply_bytes) {
        answer->refusal.hint.limit_value = machine->long_reply_bytes;
        return kv_error_set(&answer->refusal.error,
                            KV_TOO_LARGE,
                            "the reply would have more than the %" PRIu64
                            " bytes that the node can hold for a write: %s",
                            machine->long_reply_bytes,
                            advice);
    }
    return kv_error_set(
        &answer->refusal.error,
        KV_TOO_LARGE,
        machine->narrow_elements > 0 /* no setting is the limit of such a read */
            ? "the reply would have more than %" PRIu64 " bytes (limit read-bytes): %s"
            : "the reply would have more than %" PRIu64 " bytes (setting reply-limit): %s",
        machine->settings.reply_bytes,
        advice);
}

int kv_begin_outcomes(struct kv_machine *machine, size_t n, struct kv_answer *answer)
{
    enum { WIRE_BYTES_MAX = 10 };

    if (n * WIRE_BYTES_MAX > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "delete fewer at once");
    }
    kv_answer_count(answer, 0);
    answer->result.count.outcomes = n > 0 ? kv_reply_alloc(machine, n * sizeof(int64_t)) : NULL;
    return 0;
}

void kv_add_outcome(struct kv_answer *answer, enum kv_outcome outcome)
{
    Kv__CountResult *result = &answer->result.count;

    result->count += outcome == KV_OUTCOME_DELETED;
    if (result->outcomes) {
        result->outcomes[result->n_outcomes++] = outcome;
    }
}

/* A read on trial leaves a large copy to the read worker, and gets no bytes. */
static struct kv_slice
copy_pages(struct kv_store *store, const struct kv_string *string, size_t offset, size_t size)
{
    uint8_t *bytes;

    if (kv_store_gives_up(store, size / (KV_READ_BYTES / KV_READ_ELEMENTS))) {
        return kv_slice_str("");
    }
    kv_store_count_pages(store, size);
    store->held.scratch_bytes += size;
    bytes = kv_store_alloc(store, size);
    kv_string_copy(store, string, offset, size, bytes);
    return kv_slice_of(bytes, size);
}

static struct kv_slice listed_text(struct kv_store *store, const struct kv_string *string)
{
    return kv_string_is_paged(string) ? copy_pages(store, string, 0, kv_listed_size(string->record))
                                      : kv_slice_of(string->flat, string->size);
}

KV_INLINE void kv_key_value_fill(struct kv_machine *machine,
                                 Kv__KeyValue *kv,
                                 const struct kv_record *record,
                                 bool keys_only)
{
    struct kv_slice key = kv_record_key(record);
    struct kv_slice value = kv_record_value(record);
    const struct kv_life life = kv_record_life(record);

    kv__key_value__init(kv);
    kv->key = kv_proto_of_slice(key);
    if (!keys_only && record->type == KV_MACHINE_TYPE_STRING) {
        const struct kv_string string = kv_string_open(&machine->store, record);

        kv->value = kv_proto_of_slice(listed_text(&machine->store, &string));
    }
    kv->type = (Kv__Type)record->type;
    kv->create_revision = record->create_revision;
    kv->mod_revision = record->mod_revision;
    kv->version = (int64_t)record->version;
    kv->lease_id = life.lease_id;
    kv->expires_at_ms = life.expires_at_ms;
    kv->flags = life.flags;
    kv->counter = record->type == KV_MACHINE_TYPE_COUNTER ? (int64_t)kv_get_u64(value.data) : 0;
    kv->elements = kv_record_length(record) > KV_VALUE_BYTES_MAX ? kv_record_length(record)
                                                                 : kv_record_elements(record);
}

KV_INLINE bool kv_record_string(struct kv_machine *machine,
                                const struct kv_record *record,
                                struct kv_string *ret_string)
{
    const struct kv_slice value = kv_record_value(record);
    char *digits;

    if (record->type == KV_MACHINE_TYPE_STRING) {
        *ret_string = kv_string_open(&machine->store, record);
        return true;
    }
    if (record->type != KV_MACHINE_TYPE_COUNTER || kv_machine_version(machine) < 7) {
        return false;
    }
    digits = kv_reply_alloc(machine, KV_INT64_DIGITS_MAX);
    *ret_string = (struct kv_string){
        record, (uint8_t *)digits, kv_int64_format((int64_t)kv_get_u64(value.data), digits)};
    return true;
}

static KV_APART int paged_part(struct kv_machine *machine,
                               const struct kv_string *string,
                               size_t offset,
                               struct kv_answer *answer,
                               struct kv_slice *part)
{
    if (machine->leaves_out_strings) {
        machine->left_out_bytes += part->size;
        *part = kv_slice_str("");
        return 0;
    }
    /* The size of a flat string is answered whatever the reply limit is. */
    if (part->size > kv_max_u64(KV_VALUE_BYTES_MAX, kv_reply_room(machine))) {
        return kv_reply_too_large(machine, answer, "read the string in pieces, with GETRANGE");
    }
    if (kv_held_check(&machine->store.held, part->size, &answer->refusal) != 0) {
        return KV_TOO_LARGE;
    }
    *part = copy_pages(&machine->store, string, offset, part->size);
    return 0;
}

KV_INLINE int kv_string_part(struct kv_machine *machine,
                             const struct kv_string *string,
                             size_t offset,
                             struct kv_answer *answer,
                             struct kv_slice *part)
{
    if (kv_string_is_paged(string)) {
        return paged_part(machine, string, offset, answer, part);
    }
    part->data = string->flat ? string->flat + offset : NULL;
    return 0;
}

int kv_string_text(struct kv_machine *machine,
                   const struct kv_string *string,
                   struct kv_answer *answer,
                   struct kv_slice *ret_text)
{
    *ret_text = kv_slice_of(NULL, string->size);
    return kv_string_part(machine, string, 0, answer, ret_text);
}

bool kv_record_text(struct kv_machine *machine,
                    const struct kv_record *record,
                    struct kv_slice *ret_text)
{
    struct kv_string string;

    if (!kv_record_string(machine, record, &string)) {
        return false;
    }
    *ret_text = listed_text(&machine->store, &string);
    return true;
}

bool kv_record_number(const struct kv_machine *machine,
                      const struct kv_record *record,
                      int64_t *ret_number)
{
    if (record->type == KV_MACHINE_TYPE_COUNTER) {
        *ret_number = (int64_t)kv_get_u64(kv_record_value(record).data);
        return true;
    }
    return record->type == KV_MACHINE_TYPE_STRING && !record->is_large &&
           kv_machine_version(machine) >= 7 && kv_int64_parse(kv_record_value(record), ret_number);
}

uint64_t
kv_count_keys(const struct kv_machine *machine, const Kv__KeyRange *range, uint64_t *ret_first)
{
    const struct kv_tree *tree = &machine->store.tree;
    struct kv_bounds bounds;
    uint64_t end;

    kv_bounds_of(range, &bounds);
    end = bounds.has_end ? kv_tree_rank(tree, bounds.end) : kv_tree_count(tree);
    *ret_first = kv_tree_rank(tree, bounds.start);
    return end > *ret_first ? end - *ret_first : 0;
}

void kv_machine_reserve_kvs(struct kv_machine *machine, size_t n)
{
    const size_t before = machine->kvs_capacity;
    size_t capacity = before ? before : 1;
    Kv__KeyValue *added, **pointers;

    if (n <= before) {
        return;
    }
    while (capacity < n) {
        capacity *= 2;
    }
    added = kv_reply_alloc(machine, (capacity - before) * sizeof *added);
    pointers = kv_reply_alloc(machine, capacity * sizeof(Kv__KeyValue *));
    machine->store.held.scratch_bytes += capacity * KV_HELD_KEY_BYTES;
    for (size_t i = 0; i < capacity; i++) {
        pointers[i] = i < before ? machine->kv_pointers[i] : &added[i - before];
    }
    machine->kv_pointers = pointers;
    machine->kvs_capacity = capacity;
}

void kv_machine_reserve_records(struct kv_machine *machine, size_t n)
{
    size_t capacity = machine->records_capacity ? machine->records_capacity : 64;

    if (n <= machine->records_capacity) {
        return;
    }
    while (capacity < n) {
        capacity *= 2;
    }
    machine->records = realloc(machine->records, capacity * sizeof(struct kv_record *));
    KV_ASSERT(machine->records);
    machine->records_capacity = capacity;
}

void kv_machine_reset_scratch(struct kv_machine *machine)
{
    machine->kv_pointers = NULL;
    machine->kvs_capacity = 0;
}

void kv_answer_init(struct kv_answer *answer)
{
    kv__reply__init(&answer->reply);
    kv__hint__init(&answer->refusal.hint);
    answer->refusal.error.message[0] = '\0';
}

void kv_answer_refuse(struct kv_answer *answer, int status)
{
    answer->reply.code = (Kv__Code)-status;
    answer->reply.message = answer->refusal.error.message;
    answer->reply.hint = &answer->refusal.hint;
}

bool kv_answer_meets_limit(const struct kv_answer *answer, int status)
{
    const Kv__Hint *hint = &answer->refusal.hint;

    switch (status) {
    case KV_TOO_LARGE:
        /* A string of Redis ends at the same size. */
        return strcmp(hint->limit, "value-limit") != 0 || hint->limit_value != KV_STRING_BYTES_MAX;
    case KV_OUT_OF_BOUNDS:
        return strcmp(hint->limit, "ttl-max") == 0;
    case KV_INVALID:
        return strcmp(hint->json_error, KV_JSON_DEEP_FILTER_ERROR) == 0;
    default:
        return status == KV_NO_SPACE || status == KV_QUOTA || status == KV_BUSY;
    }
}

/* Validation has bounded the depth of this recursion by KV_TXN_DEPTH_MAX. */
static bool has_cut_reply(const Kv__Txn *txn, const Kv__TxnResult *result)
{
    Kv__Request *const *operations = result->succeeded ? txn->then : txn->otherwise;

    for (size_t i = 0; i < result->n_replies; i++) {
        if (kv_reply_is_cut(operations[i], result->replies[i])) {
            return true;
        }
    }
    return false;
}

bool kv_reply_is_cut(const Kv__Request *request, const Kv__Reply *reply)
{
    switch (reply->result_case) {
    case KV__REPLY__RESULT_RANGE:
        return reply->range->more && request->range->limit == 0;
    case KV__REPLY__RESULT_HASH_SCAN:
        return reply->hash_scan->more && request->hash_scan->limit == 0;
    case KV__REPLY__RESULT_HASH_NAMES:
        return reply->hash_names->more && request->hash_names->limit == 0;
    case KV__REPLY__RESULT_SET_MEMBERS:
        return reply->set_members->more && request->set_members->limit == 0;
    case KV__REPLY__RESULT_ZSET_RANGE:
        return reply->zset_range->more &&
               (request->zset_range->limit == 0 ||
                reply->zset_range->n_members < request->zset_range->limit);
    case KV__REPLY__RESULT_STREAM_RANGE:
        return reply->stream_range->more;
    case KV__REPLY__RESULT_STREAM_READ:
    case KV__REPLY__RESULT_GROUP_READ:
        for (size_t i = 0; i < reply->stream_read->n_streams; i++) {
            if (reply->stream_read->streams[i]->more) {
                return true;
            }
        }
        return false;
    case KV__REPLY__RESULT_GROUP_PENDING:
        return reply->group_pending->next != NULL;
    case KV__REPLY__RESULT_SCRIPT_READ:
        return reply->hint != NULL;
    case KV__REPLY__RESULT_TXN:
        return has_cut_reply(request->txn, reply->txn);
    default:
        return false;
    }
}

int kv_reply_refuse_cut(const struct kv_machine *machine,
                        struct kv_answer *answer,
                        const char *advice)
{
    /* Some pages end at half of that. */
    if (machine->store.work < kv_page_elements(machine) / 2) {
        return kv_reply_too_large(machine, answer, advice);
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "work-limit";
    answer->refusal.hint.limit_value = machine->settings.work_elements;
    return kv_error_set(
        &answer->refusal.error,
        KV_TOO_LARGE,
        "the reply would have more elements than a write may return (setting work-limit): %s",
        advice);
}

static int refuse_in_flood(const struct kv_machine *machine, struct kv_answer *answer)
{
    answer->refusal.hint.limit = (char *)(uintptr_t) "data-limit";
    answer->refusal.hint.limit_value = kv_settings_data_limit(&machine->settings);
    return kv_error_set(&answer->refusal.error,
                        KV_BUSY,
                        "the writes just before this one have filled the memory with versions "
                        "(setting data-limit): try again");
}

/* A small request can copy a large string, and the leader's estimate knows only strings that exist
 * already. Without this bound one entry could take more memory than a node has, at each replay. */
static int
check_flood(const struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const uint64_t most = kv_allowance_part(&machine->settings, KV_ALLOWANCE_FLOOD_WRITE);

    return machine->store.written_bytes > most && kv_command_grows(request)
               ? refuse_in_flood(machine, answer)
               : 0;
}

static KV_INLINE int run_bounded(struct kv_machine *machine,
                                 const struct kv_command *command,
                                 const Kv__Request *request,
                                 struct kv_answer *answer)
{
    const int status = kv_command_run(command, machine, request, answer);

    return machine->caller.work_max != 0 ? kv_work_check(machine, status, answer) : status;
}

/* What a write that failed had changed is taken back. No write changes both store and settings. */
static int run_write(struct kv_machine *machine,
                     const struct kv_command *command,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const uint64_t live_bytes = kv_machine_live_bytes(machine);
    const bool is_flooded = kv_allowance_is_flooded(machine);
    struct kv_scripts *scripts = kv_scripts_hold(machine->scripts);
    struct kv_store_point point;
    int status;

    if (request->command_case == KV__REQUEST__COMMAND_TXN) {
        kv_prepare_txn(machine, request->txn);
    }
    kv_store_save(&machine->store, &point);
    status = run_bounded(machine, command, request, answer);
    if (status == 0 && is_flooded) {
        status = check_flood(machine, request, answer);
    }
    if (kv_allowance_was_short(machine)) {
        answer->reply.result_case = KV__REPLY__RESULT__NOT_SET;
        status = refuse_in_flood(machine, answer);
    }
    if (status == 0) {
        if (machine->store.notices.is_wanted) {
            kv_notices_name(machine, request, &answer->reply);
        }
        kv_machine_evict_for_changes(machine, &point, live_bytes);
        status = kv_machine_check_space(machine, &point, live_bytes, &answer->refusal);
    }
    if (status == 0) {
        status = kv_check_quotas(machine, &point, &answer->refusal);
    }
    if (status != 0 && machine->store.changed) {
        kv_store_restore(&machine->store, &point);
        kv_topics_undo(&machine->topics);
        /* It may borrow from what is gone. */
        answer->reply.result_case = KV__REPLY__RESULT__NOT_SET;
    }
    if (status != 0) {
        machine->store.notices.n = point.n_notices;
    }
    kv_scripts_settle(&machine->scripts, scripts, status == 0);
    machine->operation++;
    return status;
}

static int run(struct kv_machine *machine,
               const Kv__Request *request,
               enum kv_command_class cls,
               struct kv_answer *answer)
{
    const struct kv_command *command = kv_command_find(request);
    int status = kv_command_validate(request, &machine->settings, &answer->refusal.error);

    if (status != 0) {
        return status;
    }
    if (!command->run || kv_command_writes(request) != (cls == KV_COMMAND_WRITE)) {
        return kv_error_set(&answer->refusal.error, KV_INVALID, "the command does not belong here");
    }
    status = kv_access_check(machine, request, &answer->refusal.error);
    if (status == 0 && machine->store.shards) {
        kv_slots_enter(machine, request);
        status = kv_slots_check(machine, request, &answer->refusal);
    }
    if (status != 0) {
        return status;
    }
    if (machine->dry != KV_DRY_OFF && !kv_noop_admits(machine, request)) {
        return KV_TOO_LARGE;
    }
    kv_cover_begin(&machine->store.cover, request);
    status = cls == KV_COMMAND_WRITE ? run_write(machine, command, request, answer)
                                     : run_bounded(machine, command, request, answer);
    kv_cover_end(&machine->store.cover);
    return status;
}

static void start_command(struct kv_machine *machine, enum kv_command_class cls)
{
    const uint64_t most = kv_work_limit(machine);
    const uint64_t trial = machine->trial_elements;
    const bool is_trial = trial > 0 && trial < most;

    machine->trial_elements = 0;
    kv_store_start_command(&machine->store, is_trial ? trial : most);
    kv_allowance_start(machine, cls == KV_COMMAND_WRITE);
    machine->store.is_read = cls == KV_COMMAND_READ;
    machine->store.is_trial = is_trial;
    kv_machine_reset_scratch(machine);
    machine->reading = cls == KV_COMMAND_READ;
    machine->evictions_left = machine->settings.work_elements;
    machine->n_free_texts = 0;
    machine->may_overdraw = false;
}

/* An operator who has lowered reply-limit keeps that bound. */
static uint64_t long_reply_bytes(const struct kv_machine *machine, const Kv__Request *request)
{
    return kv_machine_has(machine, KV_SINCE_WHOLE_MULTI) &&
                   machine->settings.reply_bytes == kv_settings_find("reply-limit")->default_value
               ? kv_min_u64(request->reply_mib * KV_MIB, KV_WHOLE_BYTES_MAX)
               : 0;
}

bool kv_machine_answer(struct kv_machine *machine,
                       const Kv__Request *request,
                       enum kv_command_class cls,
                       kv_machine_reply_fn fn,
                       void *arg)
{
    const bool is_dry = machine->dry == KV_DRY_ON;
    struct kv_answer answer;
    int status;

    start_command(machine, cls);
    kv_answer_init(&answer);
    kv_cache_begin_command(machine, request);
    machine->store.writer = request->by_redis && kv_machine_version(machine) >= 11 ? KV_WRITER_REDIS
                            : request->is_short                                    ? KV_WRITER_SHORT
                                                : KV_WRITER_OTHER;
    machine->store.counts_lookups = machine->reading;
    machine->is_in_command = true;
    machine->long_reply_bytes = request->reply_mib > 0 ? long_reply_bytes(machine, request) : 0;
    status = run(machine, request, cls, &answer);
    machine->long_reply_bytes = 0;
    machine->is_in_command = machine->store.counts_lookups = false;
    kv_cache_end_command(machine);
    machine->store.writer = KV_WRITER_NONE;
    /* A client sends a write again after these, so they must follow its earlier writes. */
    machine->store.gave_up |= is_dry && (status == KV_MOVED || status == KV_BUSY);
    if (machine->caller.has_work_rate && !(is_dry && machine->store.gave_up)) {
        kv_work_report(machine, 1 + kv_work_effort(machine), cls == KV_COMMAND_WRITE && !is_dry);
    }
    /* The read worker may have more memory for it. */
    machine->store.gave_up |= machine->store.is_trial && machine->store.held.was_exceeded;
    if (machine->engine) {
        /* A reader that was stopped has no work left. */
        kv_script_end_command(machine->engine,
                              machine->store.gave_up || machine->store.work_max == 0);
    }
    if (machine->store.gave_up) {
        machine->store.is_trial = machine->store.gave_up = false;
        return false;
    }
    machine->store.is_trial = false;
    if (status != 0) {
        kv_answer_refuse(&answer, status);
    }
    if (machine->store.changed) {
        KV_ASSERT(status == 0);
        kv_machine_count_revision(machine);
        machine->store.dropped_bytes += machine->topics.excess_bytes;
        kv_topics_commit(&machine->topics);
    }
    if (cls == KV_COMMAND_WRITE) {
        kv_changes_report(machine, request);
    }
    answer.reply.id = request->id;
    answer.reply.revision = machine->store.revision;
    if (fn) {
        fn(arg, &answer.reply);
    }
    return true;
}
