#include "tests/sim/check/access.h"

#include "common/assert.h"
#include "common/reached.h"
#include "proto/keyspace.h"
#include "proto/redis/glob.h"
#include "server/machine/state/internal.h"
#include "tests/sim/check/amounts.h"
#include "tests/sim/check/policy.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PIECE_BYTES = 1024 * 1024 };

/* The user that owns a session or a lease; 0: none does. */
struct owned {
    uint64_t id, owner;
};

/* A write with a stamp, over all its tries. */
struct stamped {
    uint64_t session_id, sequence;
    const struct history_call *call;
    const Kv__Request *waiting; /* the try with which a pop waits; NULL: none does */
    bool is_kept;
    int status; /* that is kept */
};

struct table {
    void *items;
    size_t n, capacity;
};

struct access {
    struct checkers *checkers;
    struct kv_arena arena;
    struct table answers; /* in the replay: judged ones, due ones, then later ones by `from` */
    size_t n_judged, n_due;
    struct kv_machine *machine;
    struct policy policy;
    struct amounts amounts;
    struct table sessions, leases, stamps;
    uint64_t first_index; /* of an entry with commands */
    int64_t revision;     /* after the newest answer or step */
    /* The write that runs. */
    const Kv__Request *request;
    struct history_call *call;
    int verdict;
};

static void *add(struct table *table, size_t size)
{
    if (table->n == table->capacity) {
        table->capacity = table->capacity ? table->capacity * 2 : 64;
        table->items = realloc(table->items, table->capacity * size);
        KV_ASSERT(table->items);
    }
    return memset((uint8_t *)table->items + table->n++ * size, 0, size);
}

struct access *access_new(struct checkers *checkers)
{
    struct access *access = calloc(1, sizeof *access);

    KV_ASSERT(access);
    access->checkers = checkers;
    kv_arena_init(&access->arena, SIZE_MAX);
    return access;
}

void access_free(struct access *access)
{
    if (access) {
        free(access->answers.items);
        free(access->sessions.items);
        free(access->leases.items);
        free(access->stamps.items);
        kv_arena_deinit(&access->arena);
        free(access);
    }
}

void *access_keep(struct access *access, const ProtobufCMessage *message)
{
    uint8_t *packed = malloc(protobuf_c_message_get_packed_size(message) + 1);
    ProtobufCAllocator allocator;
    void *copy;

    KV_ASSERT(packed);
    kv_arena_protobuf_allocator(&access->arena, &allocator);
    copy = protobuf_c_message_unpack(
        message->descriptor, &allocator, protobuf_c_message_pack(message, packed), packed);
    KV_ASSERT(copy);
    free(packed);
    return copy;
}

static const char *name_of(const Kv__Request *request)
{
    return protobuf_c_message_descriptor_get_field(&kv__request__descriptor, request->command_case)
        ->name;
}

static bool is_denial(int status)
{
    return status == KV_PERMISSION || status == KV_UNAUTHENTICATED;
}

/* ---------------------------------------------------------------- owners */

/* Adds one without an owner if there is none. */
static struct owned *owned_of(struct table *table, uint64_t id)
{
    struct owned *owned = table->items;

    for (size_t i = 0; i < table->n; i++) {
        if (owned[i].id == id) {
            return &owned[i];
        }
    }
    owned = add(table, sizeof *owned);
    owned->id = id;
    return owned;
}

static uint64_t owner_of(const struct table *table, uint64_t id)
{
    const struct owned *owned = table->items;

    for (size_t i = 0; i < table->n; i++) {
        if (owned[i].id == id) {
            return owned[i].owner;
        }
    }
    return 0;
}

static bool may_use_lease(const void *arg, uint64_t identity, int64_t id)
{
    const struct access *access = arg;
    const uint64_t owner = owner_of(&access->leases, (uint64_t)id);
    const struct kv_record *record;
    struct kv_tree_cursor cursor;
    bool has_keys = false;

    if (!kv_leases_find(&access->machine->leases, id) ||
        owner == policy_owner(&access->policy, identity) ||
        policy_may_write_all(&access->policy, identity)) {
        return true;
    }
    for (kv_tree_seek(&access->machine->store.tree, kv_slice_of(NULL, 0), &cursor);
         (record = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        if (record->tombstone || kv_record_life(record).lease_id != id) {
            continue;
        }
        if (!policy_may(&access->policy, identity, kv_record_key(record), POLICY_WRITE)) {
            return false;
        }
        has_keys = true;
    }
    return has_keys || owner == 0;
}

static int verdict_of(const struct access *access, const Kv__Request *request)
{
    return policy_judge(&access->policy, request, may_use_lease, access);
}

/* ---------------------------------------------------------------- reads and streams */

void access_note(struct access *access, const struct access_answer *answer)
{
    const bool tells_of_state = answer->revision > 0 && (answer->status == KV_NOT_FOUND ||
                                                         answer->status == KV_WRONG_TYPE ||
                                                         answer->status == KV_NOT_A_NUMBER);

    if (answer->status == 0 || is_denial(answer->status) || tells_of_state) {
        *(struct access_answer *)add(&access->answers, sizeof *answer) = *answer;
    }
}

/* Compares the keys that the user may read with those that a node found. */
struct listing {
    const struct access *access;
    uint64_t identity;
    const Kv__RangeResult *found;
    uint64_t n;
    bool differs;
    const Kv__KeyGlob *glob; /* of the request; a listing in pieces does not apply it */
};

static bool passes_glob(const Kv__KeyGlob *glob, struct kv_slice key)
{
    const size_t offset = kv_keyspace_is_empty_key(key) ? key.size : glob->offset;
    struct kv_redis_matcher matcher;

    kv_redis_matcher_init(&matcher, kv_slice_of(glob->text.data, glob->text.len));
    return key.size >= offset && kv_redis_matcher_accepts(&matcher, kv_slice_after(key, offset));
}

static void on_keys(void *arg, Kv__RangeResult *result, int64_t revision)
{
    struct listing *listing = arg;

    (void)revision;
    for (size_t i = 0; i < result->n_kvs; i++) {
        const struct kv_slice key = kv_slice_of(result->kvs[i]->key.data, result->kvs[i]->key.len);

        if (!policy_may(&listing->access->policy, listing->identity, key, POLICY_READ)) {
            KV_REACHED("key-left-out");
            continue;
        }
        if (listing->glob && !passes_glob(listing->glob, key)) {
            continue;
        }
        if (listing->n < listing->found->n_kvs) {
            const ProtobufCBinaryData told = listing->found->kvs[listing->n]->key;

            listing->differs |= !kv_slice_equal(key, kv_slice_of(told.data, told.len));
        }
        listing->n++;
    }
}

static int
list_readable(const struct access *access, const Kv__Range *range, struct listing *listing)
{
    struct kv_range_stream stream = {.identity = POLICY_ADMINISTRATOR};
    int status;

    do {
        status = kv_machine_range_piece(
            access->machine, range, &stream, PIECE_BYTES, on_keys, listing, NULL);
    } while (status == 1);
    return status;
}

/* A total counts the readable keys alone, and another order has no other keys. */
static bool has_readable_total(const struct access *access, const struct access_answer *answer)
{
    static const Kv__RangeResult nothing = KV__RANGE_RESULT__INIT;
    const Kv__Request *request = answer->request;
    struct listing listing = {access, request->identity, &nothing, 0, false, NULL};
    Kv__Range range = KV__RANGE__INIT;

    for (size_t i = 0; i < answer->found->n_kvs; i++) {
        const ProtobufCBinaryData key = answer->found->kvs[i]->key;

        if (!policy_may(
                &access->policy, request->identity, kv_slice_of(key.data, key.len), POLICY_READ)) {
            return false;
        }
    }
    range.range = request->range->range;
    range.at_revision = answer->found->revision;
    range.keys_only = true;
    return !request->range->with_total ||
           (list_readable(access, &range, &listing) == 0 && listing.n == answer->found->total);
}

static bool has_readable_keys(const struct access *access, const struct access_answer *answer)
{
    const Kv__Request *request = answer->request;
    const Kv__RangeResult *found = answer->found;
    struct listing listing = {access, request->identity, found, 0, false, NULL};
    Kv__Range range = KV__RANGE__INIT;
    int status;

    if (request->command_case == KV__REQUEST__COMMAND_COUNT) {
        range.range = request->count->range;
        range.at_revision = request->count->at_revision;
    } else if (!has_readable_total(access, answer)) {
        return false;
    } else if (request->range->order_by != KV__RANGE_ORDER__ORDER_KEY) {
        return true;
    } else {
        range = *request->range;
        range.at_revision = found->revision;
        range.cursor = answer->cursor.len > 0 ? answer->cursor : range.cursor;
        range.limit = 0;
        listing.glob = range.glob;
        range.count_only = range.permitted_only = false;
    }
    range.keys_only = true;
    status = list_readable(access, &range, &listing);
    /* A count may stop at the limit without `more`. */
    if (request->command_case == KV__REQUEST__COMMAND_RANGE && request->range->limit > 0 &&
        found->count == request->range->limit && listing.n > found->count) {
        listing.n = found->count;
    }
    return status == 0 && !listing.differs &&
           (found->more ? found->count <= listing.n : found->count == listing.n);
}

/* Returns NULL if the state of now explains the answer. */
static const char *objection_to(const struct access *access, const struct access_answer *answer)
{
    const int verdict = verdict_of(access, answer->request);

    if (verdict != (is_denial(answer->status) ? answer->status : 0)) {
        return verdict == 0               ? "its user has the rights"
               : verdict == KV_PERMISSION ? "its user lacks a right"
                                          : "its login has ended";
    }
    if (answer->revision > 0 && answer->revision != kv_machine_revision(access->machine)) {
        return "the rights differ at its revision";
    }
    return answer->found && !has_readable_keys(access, answer) ? "its user may read other keys"
                                                               : NULL;
}

static void fail_answer(struct access *access, const struct access_answer *answer, const char *why)
{
    checkers_fail(access->checkers,
                  "%s of identity %" PRIu64 " %s%s at node %u, but from entry %" PRIu64
                  " to %" PRIu64 " %s",
                  name_of(answer->request),
                  answer->request->identity,
                  answer->kind == ACCESS_OPEN   ? "stays open"
                  : answer->kind == ACCESS_ITEM ? "gets an item with "
                                                : "is answered ",
                  answer->kind == ACCESS_OPEN ? "" : kv_status_name(answer->status),
                  answer->node,
                  answer->from >> ACCESS_SLOT_BITS,
                  answer->to >> ACCESS_SLOT_BITS,
                  why);
}

static void judge_answers(struct access *access, uint64_t place)
{
    struct access_answer *answers = access->answers.items;

    while (access->n_due < access->answers.n && answers[access->n_due].from <= place) {
        access->n_due++;
    }
    for (size_t i = access->n_judged; i < access->n_due; i++) {
        const char *objection = objection_to(access, &answers[i]);

        if (objection && answers[i].to > place) {
            continue;
        }
        if (objection) {
            fail_answer(access, &answers[i], objection);
        }
        answers[i] = answers[access->n_judged++];
    }
}

static int by_from(const void *a, const void *b)
{
    const struct access_answer *first = a;
    const struct access_answer *second = b;

    return (first->from > second->from) - (first->from < second->from);
}

void access_begin(struct access *access, struct kv_machine *machine)
{
    if (!access) {
        return;
    }
    access->machine = machine;
    if (access->answers.n > 0) {
        qsort(access->answers.items, access->answers.n, sizeof(struct access_answer), by_from);
    }
    access_step(access, access_place(0, ACCESS_WHOLE_ENTRY));
}

/* Returns whether a revision was made since the last call. */
static bool recount(struct access *access, bool is_write)
{
    const int64_t former = access->revision;

    access->revision = kv_machine_revision(access->machine);
    amounts_count(&access->amounts, access->machine, is_write, access->checkers);
    return access->revision != former;
}

void access_step(struct access *access, uint64_t place)
{
    if (!access) {
        return;
    }
    if (access->first_index == 0) {
        access->first_index = kv_machine_applied_index(access->machine);
    }
    (void)recount(access, false);
    judge_answers(access, place);
}

/* ---------------------------------------------------------------- writes */

static void
fail_write(struct access *access, const Kv__Request *request, int status, const char *why)
{
    checkers_fail(access->checkers,
                  "%s of identity %" PRIu64 " at entry %" PRIu64 " ends with %s, but %s",
                  name_of(request),
                  request->identity,
                  kv_machine_applied_index(access->machine),
                  kv_status_name(status),
                  why);
}

static struct stamped *stamped_of(struct access *access, const Kv__SessionStamp *stamp)
{
    struct stamped *stamped = access->stamps.items;

    for (size_t i = access->stamps.n; i-- > 0;) {
        if (stamped[i].session_id == stamp->session_id && stamped[i].sequence == stamp->sequence) {
            return &stamped[i];
        }
    }
    stamped = add(&access->stamps, sizeof *stamped);
    *stamped = (struct stamped){
        .session_id = stamp->session_id, .sequence = stamp->sequence, .call = access->call};
    return stamped;
}

/* Answers of the session itself, which come before the check of rights and are not kept. INVALID
 * can be either. */
static bool is_of_session(int status)
{
    const enum kv_retry retry = kv_status_retry(status);

    return status == KV_UNAUTHENTICATED || status == KV_INVALID ||
           (retry != KV_RETRY_OK && retry != KV_RETRY_NEVER);
}

/* Refusals that come before the check of rights. */
static bool is_refused_before(const struct access *access, const Kv__Request *request, int status)
{
    struct kv_error error;

    return status != 0 && ((request->session && is_of_session(status) && !is_denial(status)) ||
                           (request->command_case == KV__REQUEST__COMMAND_AUTH_SET &&
                            status == KV_CONDITION_FAILED) ||
                           kv_command_validate(
                               request, kv_machine_settings_of(access->machine), &error) == status);
}

static void judge_run(struct access *access, const Kv__Request *request, int verdict, int status)
{
    const struct policy_holder *user = policy_user(&access->policy, request->identity);
    const bool has_limit = request->command_case == KV__REQUEST__COMMAND_LEASE_GRANT
                               ? user && user->leases_max > 0
                               : amounts_has_limit(&access->amounts);

    if (verdict == 0 && is_denial(status)) {
        fail_write(access, request, status, "its user has the rights");
    } else if (verdict != 0 && status != verdict && !is_refused_before(access, request, status)) {
        fail_write(access,
                   request,
                   status,
                   verdict == KV_PERMISSION ? "its user lacks a right" : "its login has ended");
    } else if (status == KV_QUOTA && !has_limit) {
        fail_write(access, request, status, "no limit is set");
    }
}

static uint64_t session_of(const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_SESSION_RENEW:
        return request->session_renew->session_id;
    case KV__REQUEST__COMMAND_SESSION_CLOSE:
        return request->session_close->session_id;
    case KV__REQUEST__COMMAND_SESSION_CANCEL:
        return request->session_cancel->session_id;
    default:
        return request->session ? request->session->session_id : 0;
    }
}

/* A session keeps answers, so it serves its owner alone. */
static bool may_use_session(const struct access *access, const Kv__Request *request)
{
    const uint64_t owner = owner_of(&access->sessions, session_of(request));

    return access->policy.mode != KV__AUTH_MODE__AUTH_ON || session_of(request) == 0 ||
           (!policy_is_stranger(&access->policy, request->identity) &&
            (owner == 0 || owner == policy_owner(&access->policy, request->identity)));
}

static void note_grant(struct access *access, int64_t id)
{
    const struct policy_holder *user = policy_user(&access->policy, access->request->identity);
    const struct owned *leases;
    uint64_t n = 0;

    owned_of(&access->leases, (uint64_t)id)->owner =
        policy_owner(&access->policy, access->request->identity);
    leases = access->leases.items;
    for (size_t i = 0; user && i < access->leases.n; i++) {
        n += leases[i].owner == user->id &&
             kv_leases_find(&access->machine->leases, (int64_t)leases[i].id);
    }
    if (user && user->leases_max > 0 && n > user->leases_max) {
        fail_write(access, access->request, 0, "its user has too many leases");
    }
}

/* A lease without an owner goes to the first user that renews it. */
static void note_renewals(struct access *access, const Kv__LeaseKeepAliveResult *result)
{
    const uint64_t identity = access->request->identity;

    for (size_t i = 0; i < result->n_leases; i++) {
        const int64_t id = result->leases[i]->lease_id;
        struct owned *lease = owned_of(&access->leases, (uint64_t)id);

        if (result->leases[i]->ttl_ms > 0 && !may_use_lease(access, identity, id)) {
            fail_write(access, access->request, 0, "the lease is another user's");
        } else if (result->leases[i]->ttl_ms > 0 && lease->owner == 0) {
            lease->owner = policy_owner(&access->policy, identity);
        }
    }
}

static void note_done(struct access *access, const Kv__Reply *reply)
{
    const Kv__Request *request = access->request;

    if (reply->result_case == KV__REPLY__RESULT_SESSION_OPEN) {
        owned_of(&access->sessions, reply->session_open->session_id)->owner =
            policy_owner(&access->policy, request->identity);
    } else if (reply->result_case == KV__REPLY__RESULT_LEASE_GRANT) {
        note_grant(access, reply->lease_grant->lease_id);
    } else if (reply->result_case == KV__REPLY__RESULT_LEASE_KEEP_ALIVE) {
        note_renewals(access, reply->lease_keep_alive);
    } else if (request->command_case == KV__REQUEST__COMMAND_QUOTA_SET) {
        amounts_set(&access->amounts, request->quota_set);
    } else if (access->call || kv_machine_applied_index(access->machine) == access->first_index) {
        /* Users come from a leader only at the bootstrap, which is the first entry. */
        policy_apply(&access->policy, request);
    }
}

void access_write(struct access *access, const Kv__Request *request, struct history_call *call)
{
    const Kv__LeaseKeepAlive *renewal = request->lease_keep_alive;

    if (!access) {
        return;
    }
    (void)recount(access, false);
    access->request = request;
    access->call = call;
    access->verdict = verdict_of(access, request);
    if (access->verdict == 0 && request->command_case == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE &&
        renewal->n_lease_ids == 1 &&
        !may_use_lease(access, request->identity, renewal->lease_ids[0])) {
        access->verdict = KV_PERMISSION;
    }
}

static void judge_wait(struct access *access, struct stamped *stamped)
{
    if (!may_use_session(access, access->request) || (!stamped->waiting && access->verdict != 0)) {
        fail_write(access, access->request, 0, "it waits without the rights");
    }
    if (!stamped->waiting) {
        stamped->waiting = access_keep(access, &access->request->base);
    }
}

static void keep(struct stamped *stamped, int status)
{
    if (stamped && !is_of_session(status)) {
        stamped->is_kept = true;
        stamped->status = status;
    }
}

/* A lease that has expired is NOT_FOUND for every user. */
static bool renews_expired(const Kv__Request *request, int status)
{
    return request->command_case == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE && status == KV_NOT_FOUND;
}

static void judge_write(struct access *access, struct stamped *stamped, const Kv__Reply *reply)
{
    const Kv__Request *request = access->request;
    const int status = -(int)reply->code;
    const bool is_retry = stamped && stamped->is_kept;

    if (!may_use_session(access, request) && !is_of_session(status) &&
        !is_refused_before(access, request, status)) {
        fail_write(access, request, status, "the session is another user's");
    } else if (is_retry && status != stamped->status && !is_of_session(status)) {
        fail_write(access, request, status, "an earlier try has ended otherwise");
    } else if (!is_retry &&
               !(access->verdict == KV_PERMISSION && renews_expired(request, status))) {
        judge_run(access, request, access->verdict, status);
    }
    if (status == 0 && !is_retry) {
        note_done(access, reply);
    }
    if (recount(access, true) && (status != 0 || is_retry)) {
        fail_write(access, request, status, "it has changed keys, or done so again");
    }
    if (status == 0 && access->call) {
        access->call->is_done = true;
    }
    keep(stamped, status);
}

void access_written(struct access *access, const Kv__Reply *reply)
{
    const Kv__SessionStamp *stamp = access ? access->request->session : NULL;

    if (access && reply) {
        judge_write(access, stamp ? stamped_of(access, stamp) : NULL, reply);
    } else if (stamp) {
        judge_wait(access, stamped_of(access, stamp));
    }
}

void access_woken(struct access *access, struct history_call *call, const Kv__Reply *reply)
{
    const int status = -(int)reply->code;
    struct stamped *stamped;

    if (!access) {
        return;
    }
    stamped = access->stamps.items;
    while (stamped->call != call || !stamped->waiting) {
        stamped++;
        KV_ASSERT(stamped < (struct stamped *)access->stamps.items + access->stamps.n);
    }
    if (is_denial(status)) {
        KV_REACHED("waiter-refused");
    }
    judge_run(access, stamped->waiting, verdict_of(access, stamped->waiting), status);
    if (status == 0) {
        call->is_done = true;
        (void)recount(access, true);
    }
    stamped->waiting = NULL;
    keep(stamped, status);
}

/* ---------------------------------------------------------------- the end */

static void judge_call(struct access *access, const struct history_call *call)
{
    const char *why = NULL;
    Kv__Request *request;

    if (call->cls != KV_COMMAND_WRITE || call->renews ||
        !(is_denial(call->status) || call->status == KV_QUOTA)) {
        return;
    }
    if (call->is_done) {
        why = "the log has done it";
    } else if (call->status != KV_UNAUTHENTICATED && !call->is_explained) {
        why = "the log has no such answer";
    } else {
        return;
    }
    request = kv__request__unpack(NULL, call->request.size, call->request.data);
    KV_ASSERT(request);
    checkers_fail(access->checkers,
                  "%s of client %u was refused with %s, but %s",
                  name_of(request),
                  call->client,
                  kv_status_name(call->status),
                  why);
    kv__request__free_unpacked(request, NULL);
}

void access_end(struct access *access, const struct history *history)
{
    if (!access) {
        return;
    }
    judge_answers(access, UINT64_MAX);
    for (size_t i = 0; i < history->n_calls; i++) {
        judge_call(access, &history->calls[i]);
    }
}
