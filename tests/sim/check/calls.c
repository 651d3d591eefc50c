#include "tests/sim/check/calls.h"

#include "common/assert.h"
#include "common/limits.h"
#include "common/reached.h"
#include "server/machine/state/internal.h"
#include "tests/sim/check/checkers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define ARENA_BYTES_MAX (1024 * KV_MIB)

/* Revisions within this time leave the history together, at the age of the first. */
enum { AGE_STEP_MS = 100 };

void history_init(struct history *history)
{
    *history = (struct history){0};
    kv_arena_init(&history->arena, ARENA_BYTES_MAX);
}

void history_deinit(struct history *history)
{
    for (unsigned i = 0; i < HISTORY_CLIENTS_MAX; i++) {
        free(history->tries[i].all);
    }
    free(history->calls);
    kv_arena_deinit(&history->arena);
}

static struct kv_slice pack(struct history *history, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *data = kv_arena_alloc(&history->arena, size + 1);

    KV_ASSERT(data);
    protobuf_c_message_pack(message, data);
    return kv_slice_of(data, size);
}

size_t history_call(struct history *history,
                    unsigned client,
                    uint64_t now_ns,
                    const Kv__Request *request,
                    bool repeatable)
{
    struct history_call *call;

    if (history->n_calls == history->capacity) {
        history->capacity = history->capacity ? history->capacity * 2 : 1024;
        history->calls = realloc(history->calls, history->capacity * sizeof *call);
        KV_ASSERT(history->calls);
    }
    call = &history->calls[history->n_calls];
    *call = (struct history_call){
        .client = client,
        .cls = kv_command_classify(request),
        .serializable = request->serializable,
        .repeatable = repeatable,
        .renews = request->command_case == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE,
        .may_wait = kv_command_waits(request),
        .called_ns = now_ns,
        .recorded = SIZE_MAX,
    };
    call->request = pack(history, &request->base);
    return history->n_calls++;
}

uint64_t history_hash_pairs(uint64_t hash, const Kv__RangeResult *result)
{
    for (size_t i = 0; i < result->n_kvs; i++) {
        const Kv__KeyValue *kv = result->kvs[i];
        const int64_t numbers[] = {kv->create_revision, kv->mod_revision, kv->version};

        hash = XXH3_64bits_withSeed(kv->key.data, kv->key.len, hash);
        hash = XXH3_64bits_withSeed(kv->value.data, kv->value.len, hash);
        hash = XXH3_64bits_withSeed(numbers, sizeof numbers, hash);
    }
    return hash;
}

void history_item(struct history *history, size_t number, const Kv__StreamItem *item)
{
    struct history_call *call = &history->calls[number];

    if (item->item_case == KV__STREAM_ITEM__ITEM_RANGE) {
        call->stream_revision = item->range->revision;
        call->stream_keys += item->range->n_kvs;
        call->stream_hash = history_hash_pairs(call->stream_hash, item->range);
    }
}

void history_return(
    struct history *history, size_t number, uint64_t now_ns, int status, const Kv__Reply *reply)
{
    struct history_call *call = &history->calls[number];

    KV_ASSERT(!call->has_returned);
    call->has_returned = true;
    call->returned_ns = now_ns;
    call->status = status;
    if (reply) {
        call->has_reply = true;
        call->reply_id = reply->id;
        call->revision = reply->revision;
        call->reply = pack(history, &reply->base);
    }
}

static uint64_t try_number(uint64_t wire_id)
{
    return (wire_id & ((UINT64_C(1) << HISTORY_ID_CLIENT_SHIFT) - 1)) >> HISTORY_ID_SLOT_BITS;
}

void history_try(struct history *history, unsigned client, uint64_t wire_id, size_t call)
{
    struct history_tries *tries = &history->tries[client];
    uint64_t number = try_number(wire_id);

    KV_ASSERT(wire_id >> HISTORY_ID_CLIENT_SHIFT == client);
    if (number >= tries->capacity) {
        size_t former = tries->capacity;

        while (number >= tries->capacity) {
            tries->capacity = tries->capacity ? tries->capacity * 2 : 256;
        }
        tries->all = realloc(tries->all, tries->capacity * sizeof *tries->all);
        KV_ASSERT(tries->all);
        memset(tries->all + former, 0, (tries->capacity - former) * sizeof *tries->all);
    }
    tries->all[number].call = (uint32_t)call + 1;
    tries->n = number >= tries->n ? number + 1 : tries->n;
}

static struct history_try *find_try(struct history *history, uint64_t wire_id)
{
    uint64_t client = wire_id >> HISTORY_ID_CLIENT_SHIFT;
    uint64_t number = try_number(wire_id);

    if (client >= HISTORY_CLIENTS_MAX || number >= history->tries[client].n ||
        history->tries[client].all[number].call == 0) {
        return NULL;
    }
    return &history->tries[client].all[number];
}

struct history_call *history_find(struct history *history, uint64_t wire_id)
{
    const struct history_try *try = find_try(history, wire_id);

    return try ? &history->calls[try->call - 1] : NULL;
}

void history_identify(struct history *history, uint64_t wire_id, uint64_t identity)
{
    struct history_try *try = find_try(history, wire_id);

    if (try) {
        try->identity = identity;
    }
}

uint64_t history_identity(struct history *history, uint64_t wire_id)
{
    const struct history_try *try = find_try(history, wire_id);

    return try ? try->identity : 0;
}

void history_note_time(struct history *history, uint64_t wire_id, int64_t time_ms)
{
    struct history_try *try = find_try(history, wire_id);

    if (try) {
        try->time_ms = time_ms;
    }
}

int64_t history_time_ms(struct history *history, uint64_t wire_id)
{
    const struct history_try *try = find_try(history, wire_id);

    return try ? try->time_ms : 0;
}

void history_note_noop(struct history *history, const Kv__Request *request)
{
    struct history_try *try = find_try(history, request->id);

    if (try) {
        try->is_noop = !request->session;
        try->identity = request->identity;
    }
    if (request->command_case == KV__REQUEST__COMMAND_SCRIPT) {
        KV_REACHED("noop-script");
    } else if (request->command_case == KV__REQUEST__COMMAND_TXN) {
        KV_REACHED("noop-transaction");
    }
}

bool history_is_noop(struct history *history, uint64_t wire_id)
{
    const struct history_try *try = find_try(history, wire_id);

    return try && try->is_noop;
}

bool history_is_refused_unseen(const struct history_call *call)
{
    return call->cls == KV_COMMAND_READ && call->has_reply && call->revision == 0 &&
           call->status != 0 && kv_status_retry(call->status) == KV_RETRY_NEVER;
}

void history_explain_refusals(struct history *history, const struct kv_machine_settings *settings)
{
    for (size_t i = 0; i < history->n_calls; i++) {
        struct history_call *call = &history->calls[i];
        Kv__Request *request;
        struct kv_error error;

        if (call->is_due || !history_is_refused_unseen(call)) {
            continue;
        }
        request = kv__request__unpack(NULL, call->request.size, call->request.data);
        KV_ASSERT(request);
        /* One that libkv stamps is refused for the stamp, which it has not here. */
        call->is_due = (call->status == KV_INVALID && call->is_stampable) ||
                       kv_command_validate(request, settings, &error) == call->status;
        kv__request__free_unpacked(request, NULL);
    }
}

void history_step(struct history *history, struct kv_machine *machine, const Kv__Request *request)
{
    if (history->on_step) {
        history->on_step(history->on_step_arg, machine, request);
    }
}

bool history_exceeds_limits(const struct kv_machine *machine)
{
    const struct kv_store *store = &machine->store;
    const uint64_t bytes = kv_store_history_bytes(store) + kv_store_oldest_bytes(store);

    return bytes > kv_machine_history_room(machine) || bytes > machine->settings.history_bytes;
}

bool history_can_hold(struct kv_machine *machine, int64_t revision)
{
    struct kv_store *store = &machine->store;
    const struct kv_machine_history *log = &store->history;
    const uint64_t end = kv_history_find(log, revision + 1);
    const size_t mark = kv_copies_mark(&store->copies);
    uint64_t bytes = kv_store_history_bytes(store) + kv_store_oldest_bytes(store);

    for (uint64_t at = kv_history_find(log, log->base_revision + 1); at < end; at++) {
        const struct kv_record *record = kv_history_peek(log, at);

        bytes += kv_archived_cost(record, kv_record_older(record, &store->copies));
        kv_copies_rewind(&store->copies, mark);
    }
    return revision >= log->oldest_revision && bytes <= kv_machine_history_room(machine) &&
           bytes <= machine->settings.history_bytes;
}

void history_check_cut(const struct history_cut *cut, struct checkers *checkers)
{
    const uint64_t term = checkers_entry(checkers, cut->index)->term;
    const char *objection = NULL;

    if (!cut->request) {
        if (!cut->was_too_large && cut->age_ms + AGE_STEP_MS <= cut->max_age_ms) {
            objection = !cut->was_over_budget ? "it is neither too old nor too large"
                        : cut->is_held        ? "a lasting hold keeps it"
                                              : NULL;
        }
    } else if (cut->request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE) {
        objection = cut->request->move_write->piece->is_final ? NULL : "the piece is no takeover";
    } else if (cut->request->command_case != KV__REQUEST__COMMAND_COMPACT) {
        objection = "the command is no compaction";
    } else if (history_is_of_leader(cut->request) &&
               !checkers->is_short_in[term % CHECKERS_TERMS]) {
        objection = "no client has asked for it, and no disk was short in that term";
    }
    if (objection) {
        checkers_fail(checkers,
                      "entry %" PRIu64 " cuts the history at revision %" PRId64 ", though %s",
                      cut->index,
                      cut->revision,
                      objection);
    }
}

/* A leader without a memory limit sets both rooms to 0. */
static bool clears_room(const Kv__ConfigSet *set)
{
    return set->value == 0 &&
           (strcmp(set->name, "memory-room") == 0 || strcmp(set->name, "data-room") == 0);
}

bool history_is_of_leader(const Kv__Request *request)
{
    return request->id == 0 &&
           ((request->command_case == KV__REQUEST__COMMAND_CONFIG_SET &&
             (request->config_set->at_bootstrap || clears_room(request->config_set))) ||
            (request->command_case == KV__REQUEST__COMMAND_USER_SET &&
             request->user_set->at_bootstrap) ||
            (request->command_case == KV__REQUEST__COMMAND_AUTH_SET &&
             request->auth_set->at_bootstrap) ||
            request->command_case == KV__REQUEST__COMMAND_COMPACT ||
            request->command_case == KV__REQUEST__COMMAND_CACHE_USE ||
            request->command_case == KV__REQUEST__COMMAND_HISTORY_HOLD ||
            request->command_case == KV__REQUEST__COMMAND_STAGE ||
            request->command_case == KV__REQUEST__COMMAND_SUBSCRIBERS_SET ||
            request->command_case == KV__REQUEST__COMMAND_SESSION_PARK ||
            request->command_case == KV__REQUEST__COMMAND_SESSION_CANCEL);
}

const char *history_call_name(const struct history_call *call)
{
    Kv__Request *request = kv__request__unpack(NULL, call->request.size, call->request.data);
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(
        &kv__request__descriptor, request ? request->command_case : 0);

    if (request) {
        kv__request__free_unpacked(request, NULL);
    }
    return field ? field->name : "?";
}

void history_check_explained(const struct history *history, struct checkers *checkers)
{
    for (size_t i = 0; i < history->n_calls; i++) {
        const struct history_call *call = &history->calls[i];

        if (call->internal) {
            continue;
        }
        if (!call->has_returned) {
            checkers_fail(
                checkers, "%s of client %u never ended", history_call_name(call), call->client);
        } else if (call->cls == KV_COMMAND_WRITE && call->status == 0 && !call->is_explained) {
            checkers_fail(checkers,
                          "the acknowledged %s of client %u (revision %" PRId64
                          ") is not in the log",
                          history_call_name(call),
                          call->client,
                          call->revision);
        } else if (history_is_refused_unseen(call) && !call->is_due) {
            checkers_fail(
                checkers,
                "%s of client %u was refused unseen: %s, which nothing in the log asks for",
                history_call_name(call),
                call->client,
                kv_status_name(call->status));
        } else if (call->is_contradicted && !call->is_explained) {
            checkers_fail(checkers,
                          "%s of client %u was answered %s at revision %" PRId64
                          ", which is none of the answers that the log has for it",
                          history_call_name(call),
                          call->client,
                          kv_status_name(call->status),
                          call->revision);
        }
    }
}
