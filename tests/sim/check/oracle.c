/* The judgement at the end: the committed log, run through a fresh machine, says what each client
 * should have been told. */
#include "tests/sim/check/calls.h"

#include "common/assert.h"
#include "common/reached.h"
#include "proto/entry.h"
#include "proto/frame.h"
#include "proto/gates.h"
#include "raft/replica.h"
#include "server/machine/commands/cluster/stage.h"
#include "server/machine/reader.h"
#include "server/machine/state/internal.h"
#include "tests/sim/check/access.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/noops.h"
#include "tests/sim/check/queues.h"
#include "tests/sim/check/ranges.h"
#include "tests/sim/check/truth.h"
#include "tests/sim/world/shape.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* How far the store was at the end of an entry. */
struct moment {
    int64_t revision, time_ms;
};

struct oracle {
    struct history *history;
    struct checkers *checkers;
    struct kv_machine *machine;
    struct truth *truth;                 /* NULL: nobody wants it */
    struct kv_machine_settings settings; /* the newest that explained refusals */
    bool time_has_passed;                /* what is due in this entry has ended */
    uint64_t index;
    /* calls that read, by the revision of their answers */
    struct history_call **reads;
    size_t n_reads, first_read;
    /* every id in the log so far */
    uint64_t *ids;
    size_t n_ids, ids_capacity;
    struct moment *moments; /* of each entry of commands so far */
    size_t n_moments;
    size_t oldest_moment;                 /* no earlier one has made the oldest revision */
    int64_t held_revision, held_until_ms; /* of the last lasting hold */
};

/* ---------------------------------------------------------------- cuts of the history */

/* After a request. former: the oldest revision before it. */
static void judge_cut(struct oracle *oracle, const Kv__Request *request, int64_t former)
{
    const struct history_cut cut = {.index = oracle->index,
                                    .revision = kv_machine_oldest_revision(oracle->machine),
                                    .request = request};

    if (cut.revision != former) {
        history_check_cut(&cut, oracle->checkers);
    }
    if (request->command_case == KV__REQUEST__COMMAND_HISTORY_HOLD &&
        request->history_hold->lasts_ms > 0) {
        KV_REACHED("history-held-long");
        oracle->held_revision = request->history_hold->revision;
        oracle->held_until_ms =
            kv_machine_cluster_time_ms(oracle->machine) + request->history_hold->lasts_ms;
    }
    if (oracle->truth && request->command_case == KV__REQUEST__COMMAND_COMPACT &&
        request->compact->with_events && request->compact->revision == cut.revision) {
        oracle->truth->oldest_without_events = cut.revision;
    }
}

/* Ends the entry, which trims the history. */
static void end_entry(struct oracle *oracle)
{
    struct kv_machine *machine = oracle->machine;
    const struct kv_machine_history *kept = &machine->store.history;
    const int64_t oldest = kept->oldest_revision;
    const int64_t now_ms = kv_machine_cluster_time_ms(machine);
    struct history_cut cut = {
        .index = oracle->index,
        .was_too_large = history_exceeds_limits(machine),
        .was_over_budget =
            kv_store_short_bytes(&machine->store) > machine->store.past.short_bytes_min,
        .max_age_ms = machine->settings.history_age_ms,
    };
    const size_t n_busy = ranges_count_busy(machine);
    const bool is_all_kept = cut.was_over_budget && ranges_are_all_quiet_kept(machine);
    /* A hold ends when history-age passes it. */
    const bool has_hold =
        now_ms < oracle->held_until_ms && history_can_hold(machine, oracle->held_revision) &&
        (uint64_t)(now_ms - oracle->moments[oracle->oldest_moment].time_ms) <= cut.max_age_ms;

    kv_machine_end(machine);
    if (is_all_kept && ranges_count_busy(machine) > n_busy) {
        checkers_fail(oracle->checkers,
                      "entry %" PRIu64 " makes a range busy, though all quiet history fits",
                      oracle->index);
    }
    oracle->moments[oracle->n_moments++] = (struct moment){kv_machine_revision(machine), now_ms};
    cut.revision = kept->oldest_revision;
    cut.is_held = has_hold && cut.revision > oracle->held_revision;
    while (oracle->moments[oracle->oldest_moment].revision < cut.revision) {
        oracle->oldest_moment++;
    }
    cut.age_ms = (uint64_t)(now_ms - oracle->moments[oracle->oldest_moment].time_ms);
    if (cut.revision != oldest) {
        history_check_cut(&cut, oracle->checkers);
    }
}

/* ---------------------------------------------------------------- writes */

struct expected {
    struct oracle *oracle;      /* NULL: the reply to a pop that waited */
    const Kv__Request *request; /* likewise */
    uint64_t id;
    struct history_call *call;
    int64_t revision; /* before the request */
    bool is_same;
    bool is_stamped;
    bool has_effect; /* it made a revision */
    Kv__Code code;
};

/* How many subscribe on a node is its own matter, and not in the log. */
static void adopt_subscribers(Kv__Reply *reply, const struct history_call *call)
{
    Kv__Reply *told = kv__reply__unpack(NULL, call->reply.size, call->reply.data);

    if (told && told->result_case == KV__REPLY__RESULT_TOPIC_LIST &&
        told->topic_list->n_topics == reply->topic_list->n_topics) {
        for (size_t i = 0; i < told->topic_list->n_topics; i++) {
            reply->topic_list->topics[i]->subscribers = told->topic_list->topics[i]->subscribers;
        }
    }
    if (told) {
        kv__reply__free_unpacked(told, NULL);
    }
}

static void compare(struct expected *expected, Kv__Reply *reply)
{
    size_t size;
    uint8_t *packed;

    expected->code = reply->code;
    reply->id = expected->id;
    if (reply->result_case == KV__REPLY__RESULT_TOPIC_LIST) {
        adopt_subscribers(reply, expected->call);
    }
    size = kv__reply__get_packed_size(reply);
    packed = malloc(size + 1);
    KV_ASSERT(packed);
    kv__reply__pack(reply, packed);
    expected->is_same =
        size == expected->call->reply.size && memcmp(packed, expected->call->reply.data, size) == 0;
    free(packed);
}

static void note_done(struct truth *truth,
                      const Kv__Request *request,
                      const Kv__Reply *reply,
                      int64_t revision);

static void
note_txn(struct truth *truth, const Kv__Txn *txn, const Kv__TxnResult *result, int64_t revision)
{
    Kv__Request **operations = result->succeeded ? txn->then : txn->otherwise;

    for (size_t i = 0; i < result->n_replies; i++) {
        note_done(truth, operations[i], result->replies[i], revision);
    }
}

/* What a command did that no key tells. */
static void
note_done(struct truth *truth, const Kv__Request *request, const Kv__Reply *reply, int64_t revision)
{
    switch (reply->result_case) {
    case KV__REPLY__RESULT_LEASE_GRANT:
        truth_lease(truth, reply->lease_grant->lease_id, reply->lease_grant->ttl_ms);
        break;
    case KV__REPLY__RESULT_LEASE_KEEP_ALIVE:
        for (size_t i = 0; i < reply->lease_keep_alive->n_leases; i++) {
            const Kv__LeaseResult *lease = reply->lease_keep_alive->leases[i];

            if (lease->ttl_ms > 0) {
                truth_lease(truth, lease->lease_id, lease->ttl_ms);
            }
        }
        break;
    case KV__REPLY__RESULT_LEASE_REVOKE:
        /* The keys that are left of it are taken away as if its time was over, but no events say
         * so. */
        truth_lease(truth, request->lease_revoke->lease_id, 0);
        break;
    case KV__REPLY__RESULT_PUBLISH:
        truth_message(truth, revision, request->publish);
        break;
    case KV__REPLY__RESULT_CONFIG_SET:
        truth_setting(truth, request->config_set);
        break;
    case KV__REPLY__RESULT_TXN:
        note_txn(truth, request->txn, reply->txn, revision);
        break;
    default:
        break;
    }
}

/* A retry with a stamp that was done before gets the answer of that, and does nothing. */
static bool is_done_again(struct history_call *call, const Kv__SessionStamp *stamp)
{
    bool result =
        stamp && call->done_session == stamp->session_id && call->done_sequence == stamp->sequence;

    if (stamp) {
        call->done_session = stamp->session_id;
        call->done_sequence = stamp->sequence;
    }
    return result;
}

static void on_write(void *arg, Kv__Reply *reply)
{
    struct expected *expected = arg;

    /* Pops that are served after it make their own revisions. Also a refused piece raises it. */
    expected->has_effect = kv_machine_revision(expected->oracle->machine) != expected->revision &&
                           expected->request->command_case != KV__REQUEST__COMMAND_MOVE_WRITE;
    access_written(expected->oracle->history->access, reply);
    if (reply->code == 0 && !is_done_again(expected->call, expected->request->session) &&
        expected->oracle->truth && !expected->oracle->truth->times_alone) {
        note_done(expected->oracle->truth, expected->request, reply, reply->revision);
    }
    compare(expected, reply);
}

static bool is_refusal(int status)
{
    enum kv_retry retry = kv_status_retry(status);

    return status != 0 && (retry == KV_RETRY_LATER || retry == KV_RETRY_ELSEWHERE);
}

static void
check_write(struct oracle *oracle, struct history_call *call, const struct expected *expected)
{
    /* What the machine itself refuses may be asked again, and is no try that counts. */
    bool is_refused =
        is_refusal(-(int)expected->code) || expected->code == KV__CODE__UNAUTHENTICATED;

    if (expected->code == KV__CODE__NO_SPACE) {
        KV_REACHED("data-limit");
    }
    call->n_committed += !is_refused;
    call->n_effects += expected->has_effect;
    if (call->n_committed > 1 && !call->repeatable && !call->renews && !expected->is_stamped) {
        checkers_fail(oracle->checkers,
                      "%s of client %u is in the log twice, again at entry %" PRIu64,
                      history_call_name(call),
                      call->client,
                      oracle->index);
    }
    if (call->n_effects > 1 && expected->is_stamped) {
        checkers_fail(oracle->checkers,
                      "%s of client %u has a stamp and took effect twice, again at entry %" PRIu64,
                      history_call_name(call),
                      call->client,
                      oracle->index);
    }
    if (call->has_returned && is_refusal(call->status) && !call->renews &&
        (expected->has_effect || !(expected->is_stamped || is_refused))) {
        checkers_fail(oracle->checkers,
                      "%s of client %u was refused (%s) and is in the log at entry %" PRIu64,
                      history_call_name(call),
                      call->client,
                      kv_status_name(call->status),
                      oracle->index);
    }
    if (!call->has_reply || call->reply_id != expected->id ||
        kv_status_retry(call->status) == KV_RETRY_UNKNOWN) {
        return;
    }
    if (call->may_wait && !expected->is_same) {
        call->is_contradicted = true; /* unless another one explains it */
        return;
    }
    call->is_explained = true;
    if (!expected->is_same) {
        checkers_fail(oracle->checkers,
                      "%s of client %u at entry %" PRIu64 " was answered %s at revision %" PRId64
                      ", the log says %s at revision %" PRId64,
                      history_call_name(call),
                      call->client,
                      oracle->index,
                      kv_status_name(call->status),
                      call->revision,
                      kv_status_name(-(int)expected->code),
                      kv_machine_revision(oracle->machine));
    }
}

/* A try of a pop that waits now: the first, or one that joins the others. An earlier one comes
 * again when its node has sent it again. */
static void note_wait(struct oracle *oracle, const Kv__Request *request, struct history_call *call)
{
    const uint64_t id = request->id;

    call->first_wait = call->first_wait && call->first_wait < id ? call->first_wait : id;
    call->last_wait = call->last_wait > id ? call->last_wait : id;
    (void)kv_machine_tag_waiter(oracle->machine, request->session, call);
}

/* Whichever of its tries is told (nodes know the one that came by them): the answer is the same. */
static void on_wake(void *arg, void *tag, Kv__Reply *reply)
{
    struct oracle *oracle = arg;
    struct history_call *call = tag;
    struct expected expected = {.call = call, .is_stamped = true, .has_effect = reply->code == 0};

    access_woken(oracle->history->access, call, reply);
    if (call->reply_id >= call->first_wait && call->reply_id <= call->last_wait) {
        expected.id = call->reply_id;
    }
    compare(&expected, reply);
    check_write(oracle, call, &expected);
}

static void note_id(struct oracle *oracle, uint64_t id)
{
    if (oracle->n_ids == oracle->ids_capacity) {
        oracle->ids_capacity = oracle->ids_capacity ? oracle->ids_capacity * 2 : 1024;
        oracle->ids = realloc(oracle->ids, oracle->ids_capacity * sizeof *oracle->ids);
        KV_ASSERT(oracle->ids);
    }
    oracle->ids[oracle->n_ids++] = id;
}

static void look(struct oracle *oracle)
{
    if (oracle->truth) {
        truth_look(oracle->truth, oracle->machine, false);
    }
}

/* Ends what is due, as the first command of the entry would, or its end. */
static void let_time_pass(struct oracle *oracle, size_t max_pieces)
{
    if (oracle->time_has_passed) {
        return;
    }
    kv_machine_expire(oracle->machine, max_pieces);
    oracle->time_has_passed = true;
    if (oracle->truth) {
        truth_look(oracle->truth, oracle->machine, true);
        truth_check_time(oracle->truth, max_pieces, oracle->checkers);
    }
}

/* Due keys that a write names expire before it, in a revision of their own (M20). */
static void expire_named(struct oracle *oracle, const Kv__Request *request)
{
    struct kv_machine *machine = oracle->machine;

    if (oracle->truth && machine->has_backlog &&
        kv_command_validate(request, &machine->settings, &(struct kv_error){0}) == 0) {
        const size_t first = oracle->truth->n_events;

        kv_machine_expire_named(machine, request);
        truth_look(oracle->truth, machine, true);
        for (size_t i = first; i < oracle->truth->n_events; i++) {
            oracle->truth->events[i].is_named = true;
        }
    }
}

static void check_reads(struct oracle *oracle);

static void on_own(void *arg, Kv__Reply *reply)
{
    access_written(arg, reply);
}

/* The first step of a staged write may evict, in a revision that no client has asked for. */
static void run_own(struct oracle *oracle, const Kv__Request *request)
{
    const uint64_t evictions = oracle->machine->store.cache.evictions;

    access_write(oracle->history->access, request, NULL);
    kv_machine_execute(oracle->machine, request, on_own, oracle->history->access);
    if (oracle->truth && request->command_case == KV__REQUEST__COMMAND_STAGE &&
        oracle->machine->store.cache.evictions > evictions) {
        look(oracle);
        truth_check_eviction(oracle->truth, oracle->machine, oracle->checkers);
    }
}

/* request: what the client has sent. It differs from `logged` if the write was staged. */
static void
run_decoded(struct oracle *oracle, const Kv__Request *logged, const Kv__Request *request)
{
    struct history_call *call;
    struct access *access = oracle->history->access;
    struct expected expected = {0};
    const int64_t oldest = kv_machine_oldest_revision(oracle->machine);

    /* Renewals come before what their time would end. */
    if (request->command_case != KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE) {
        let_time_pass(oracle, KV_EXPIRE_PIECES_BESIDE);
    }
    expire_named(oracle, request);
    call = history_find(oracle->history, request->id);
    if (history_is_of_leader(request)) {
        run_own(oracle, request);
    } else if (!call) {
        checkers_fail(oracle->checkers,
                      "entry %" PRIu64 " holds a request that nobody sent (id %" PRIx64 ")",
                      oracle->index,
                      request->id);
    } else {
        expected = (struct expected){
            .oracle = oracle, .request = request, .id = request->id, .call = call};
        if (!call->may_wait) {
            note_id(oracle, request->id);
        }
        expected.is_stamped = request->session != NULL;
        expected.revision = kv_machine_revision(oracle->machine);
        access_write(access, request, call);
        if (!noops_execute(oracle->checkers, oracle->machine, logged, on_write, &expected)) {
            access_written(access, NULL);
            note_wait(oracle, request, call);
            /* A read of a group has seen its consumer before it waits. */
            if (oracle->truth && request->command_case == KV__REQUEST__COMMAND_GROUP_READ &&
                kv_machine_revision(oracle->machine) != expected.revision) {
                look(oracle);
                truth_note_timely(oracle->truth);
            }
        } else if (!call->internal) {
            check_write(oracle, call, &expected);
        }
    }
    if (request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE) {
        truth_note_piece(oracle->truth, oracle->machine, oldest);
    } else if (oracle->truth && request->command_case == KV__REQUEST__COMMAND_COMPACT) {
        truth_note_compact(oracle->truth, oracle->machine);
    }
    look(oracle);
    judge_cut(oracle, request, oldest);
    history_step(oracle->history, oracle->machine, request);
}

static void run_request(struct oracle *oracle, struct kv_slice bytes)
{
    Kv__Request *logged = kv__request__unpack(NULL, bytes.size, bytes.data);
    const Kv__Request *staged;
    struct kv_stagings kept; /* the staged request borrows its bytes */
    struct kv_arena arena;

    if (!logged) {
        checkers_fail(
            oracle->checkers, "entry %" PRIu64 " holds a request that is none", oracle->index);
        return;
    }
    KV_ASSERT(kv_stagings_copy(&oracle->machine->stagings, &kept) == 0);
    kv_arena_init(&arena, SIZE_MAX / 2);
    staged = kv_stage_unpack(oracle->machine, logged, &arena);
    run_decoded(oracle, logged, staged ? staged : logged);
    kv_arena_deinit(&arena);
    kv_stagings_deinit(&kept);
    kv__request__free_unpacked(logged, NULL);
}

/* Pops that wait are served, and then keys are evicted. */
static void finish_entry(struct oracle *oracle)
{
    const uint64_t evictions = oracle->machine->store.cache.evictions;

    kv_machine_serve_rest(oracle->machine);
    look(oracle);
    if (oracle->truth && oracle->machine->store.cache.evictions > evictions) {
        truth_check_eviction(oracle->truth, oracle->machine, oracle->checkers);
    }
}

static void run_entry(struct oracle *oracle)
{
    const struct checked_entry *entry = checkers_entry(oracle->checkers, oracle->index);
    struct kv_slice data = checkers_entry_bytes(oracle->checkers, oracle->index);
    struct kv_entry_reader reader;
    struct kv_slice request;

    if (entry->type != KV_ENTRY_COMMAND) {
        return;
    }
    if (kv_entry_read_head(data, &reader) != 0 ||
        kv_machine_begin(
            oracle->machine, oracle->index, reader.machine_version, reader.cluster_time_ms) != 0) {
        checkers_fail(oracle->checkers, "entry %" PRIu64 " is malformed", oracle->index);
        return;
    }
    kv_machine_set_subscribed(oracle->machine, reader.subscribed);
    oracle->time_has_passed = false;
    if (oracle->truth) {
        oracle->truth->index = oracle->index;
        oracle->truth->time_ms = kv_machine_cluster_time_ms(oracle->machine);
    }
    access_step(oracle->history->access, access_place(oracle->index, 0));
    for (uint32_t n = 1; kv_entry_read_request(&reader, &request) == 1; n++) {
        run_request(oracle, request);
        access_step(oracle->history->access, access_place(oracle->index, n));
        check_reads(oracle); /* nodes may answer between two */
    }
    let_time_pass(oracle, KV_EXPIRE_PIECES);
    finish_entry(oracle);
    end_entry(oracle);
    if (oracle->truth) {
        const char *objection =
            ranges_archive_objection(oracle->machine, oracle->truth, oracle->index);

        truth_note_oldest(oracle->truth, oracle->machine);
        if (objection) {
            checkers_fail(oracle->checkers, "entry %" PRIu64 ": %s", oracle->index, objection);
        }
    }
    if (entry->has_state && kv_machine_state_hash(oracle->machine) != entry->state_hash) {
        checkers_fail(oracle->checkers,
                      "the state of the nodes after entry %" PRIu64 " is not that of the log",
                      oracle->index);
    }
}

/* ---------------------------------------------------------------- reads */

static void on_read(void *arg, Kv__Reply *reply)
{
    const struct expected *expected = arg;
    const struct oracle *oracle = expected->oracle;
    const Kv__Request *request = expected->request;
    /* access.c judges what is left out for a user. */
    const bool is_partial = oracle->history->access &&
                            reply->result_case == KV__REPLY__RESULT_RANGE &&
                            request->range->permitted_only;
    const char *objection = is_partial ? NULL : ranges_objection(oracle->machine, request, reply);

    ranges_adopt_uses(reply, expected->call);
    if (objection) {
        checkers_fail(oracle->checkers,
                      "%s at entry %" PRIu64 ": %s",
                      history_call_name(expected->call),
                      oracle->index,
                      objection);
    }
    compare(arg, reply);
}

/* Nodes count in pieces what the work limit forbids at once. */
static void
read_whole(struct kv_machine *machine, const Kv__Request *request, struct expected *expected)
{
    const uint64_t limit = machine->settings.work_elements;

    machine->settings.work_elements = kv_command_counts_in_pieces(request) ? UINT64_MAX : limit;
    kv_machine_read(machine, request, on_read, expected);
    machine->settings.work_elements = limit;
}

/* The read worker cannot search the events for a past version, so it may count more work. */
static void read_as_worker(struct kv_machine *machine,
                           const Kv__Request *request,
                           int64_t time_ms,
                           struct expected *expected)
{
    struct kv_machine_reader *reader;

    KV_ASSERT(kv_machine_reader_open(machine, request->identity, &reader) == 0);
    kv_machine_reader_set_time(reader, time_ms);
    kv_machine_reader_read(reader, request, on_read, expected);
    kv_machine_reader_close(machine, reader);
}

/* Has the request a part that works only from a later version on? */
static bool is_gated(const struct oracle *oracle, const struct history_call *call)
{
    const struct kv_gate *gate;
    struct kv_error error;
    bool unknown;

    KV_ASSERT(kv_proto_scan_gates(
                  &kv__request__descriptor, call->request, SIZE_MAX, &unknown, &gate, &error) == 0);
    return gate && gate->since > kv_machine_version(oracle->machine);
}

/* M20, for Get. */
static bool
has_read_due_key(const struct oracle *oracle, const Kv__Request *request, int64_t time_ms)
{
    struct kv_life life;

    if (request->command_case != KV__REQUEST__COMMAND_GET) {
        return false;
    }
    life = kv_record_life(kv_store_peek(
        &oracle->machine->store, kv_slice_of(request->get->key.data, request->get->key.len)));
    return life.expires_at_ms != 0 && life.expires_at_ms < time_ms;
}

/* Does the state as it is now explain the answer? */
static bool is_explained(struct oracle *oracle, struct history_call *call)
{
    Kv__Request *request = kv__request__unpack(NULL, call->request.size, call->request.data);
    struct expected expected = {
        .oracle = oracle, .request = request, .id = call->reply_id, .call = call};
    const int64_t time_ms = history_time_ms(oracle->history, call->reply_id);
    bool result;

    KV_ASSERT(request);
    request->identity = history_identity(oracle->history, call->reply_id);
    if (call->cls == KV_COMMAND_STREAM) {
        /* Rights may change between two pieces: access.c judges each piece. */
        result = (oracle->history->access && request->range->permitted_only) ||
                 ranges_explain_stream(oracle->machine, call, request->range);
    } else if (call->status == KV_UNSUPPORTED) {
        result = is_gated(oracle, call);
    } else if (call->cls == KV_COMMAND_WRITE) {
        result = kv_machine_answer_noop(oracle->machine, request, time_ms, on_read, &expected) &&
                 expected.is_same;
    } else {
        kv_machine_set_read_time(oracle->machine, time_ms);
        read_whole(oracle->machine, request, &expected);
        kv_machine_set_read_time(oracle->machine, 0);
        if (!expected.is_same && call->status == KV_TOO_LARGE && kv_machine_reader_can(request)) {
            read_as_worker(oracle->machine, request, time_ms, &expected);
        }
        result = expected.is_same && !has_read_due_key(oracle, request, time_ms);
    }
    kv__request__free_unpacked(request, NULL);
    return result;
}

static int64_t revision_of(const struct history_call *call)
{
    return call->cls == KV_COMMAND_STREAM && call->stream_revision ? call->stream_revision
                                                                   : call->revision;
}

/* A reply that the state alone explains. */
static bool is_read(struct history *history, const struct history_call *call)
{
    if (call->cls == KV_COMMAND_STREAM) {
        return call->has_returned && call->status == 0 && call->stream_revision > 0;
    }
    return call->has_reply &&
           (call->cls == KV_COMMAND_READ || history_is_noop(history, call->reply_id)) &&
           (call->status == 0 || kv_status_retry(call->status) == KV_RETRY_NEVER);
}

static int by_revision(const void *a, const void *b)
{
    const struct history_call *first = *(struct history_call *const *)a;
    const struct history_call *second = *(struct history_call *const *)b;

    if (revision_of(first) != revision_of(second)) {
        return revision_of(first) < revision_of(second) ? -1 : 1;
    }
    return first < second ? -1 : first > second;
}

static void collect_reads(struct oracle *oracle)
{
    struct history *history = oracle->history;

    oracle->reads = malloc((history->n_calls + 1) * sizeof *oracle->reads);
    KV_ASSERT(oracle->reads);
    for (size_t i = 0; i < history->n_calls; i++) {
        if (is_read(history, &history->calls[i]) &&
            !history_is_refused_unseen(&history->calls[i])) {
            oracle->reads[oracle->n_reads++] = &history->calls[i];
        }
    }
    qsort(oracle->reads, oracle->n_reads, sizeof *oracle->reads, by_revision);
}

/* The reads of this revision; several entries may leave the revision as it is, and any of them may
 * be the one that the node had applied last. */
static void check_reads(struct oracle *oracle)
{
    int64_t revision = kv_machine_revision(oracle->machine);
    const struct kv_machine_settings *settings = kv_machine_settings_of(oracle->machine);

    if (memcmp(settings, &oracle->settings, sizeof *settings) != 0) {
        oracle->settings = *settings;
        history_explain_refusals(oracle->history, settings);
    }
    while (oracle->first_read < oracle->n_reads &&
           (oracle->reads[oracle->first_read]->is_explained ||
            revision_of(oracle->reads[oracle->first_read]) < revision)) {
        struct history_call *call = oracle->reads[oracle->first_read++];
        /* A stream at a former revision need not begin between two entries, and a node refuses a
         * command of a later version also while it applies an entry in slices. */
        const bool may_be_within = call->cls == KV_COMMAND_STREAM || call->status == KV_UNSUPPORTED;

        if (!call->is_explained && (!may_be_within || !is_explained(oracle, call))) {
            checkers_fail(oracle->checkers,
                          "%s of client %u was answered %s at revision %" PRId64
                          ", where the log says otherwise",
                          history_call_name(call),
                          call->client,
                          kv_status_name(call->status),
                          revision_of(call));
        }
    }
    for (size_t i = oracle->first_read;
         i < oracle->n_reads && revision_of(oracle->reads[i]) == revision;
         i++) {
        oracle->reads[i]->is_explained =
            oracle->reads[i]->is_explained || is_explained(oracle, oracle->reads[i]);
    }
}

/* ---------------------------------------------------------------- all */

static int by_value(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a;
    uint64_t second = *(const uint64_t *)b;

    return first < second ? -1 : first > second;
}

static void check_ids(struct oracle *oracle)
{
    if (oracle->n_ids == 0) {
        return;
    }
    qsort(oracle->ids, oracle->n_ids, sizeof *oracle->ids, by_value);
    for (size_t i = 1; i < oracle->n_ids; i++) {
        if (oracle->ids[i] == oracle->ids[i - 1]) {
            checkers_fail(oracle->checkers,
                          "the request with id %" PRIx64 " is in the log twice",
                          oracle->ids[i]);
        }
    }
}

void history_check(struct history *history, struct checkers *checkers, struct truth *truth)
{
    struct oracle oracle = {.history = history, .checkers = checkers, .truth = truth};

    oracle.moments = calloc(checkers->n_entries + 1, sizeof *oracle.moments);
    KV_ASSERT(oracle.moments);
    KV_ASSERT(kv_machine_open(&oracle.machine) == 0);
    shape_history(oracle.machine, checkers->history_marks);
    shape_past(oracle.machine, checkers->short_bytes);
    shape_moves(oracle.machine, checkers->move_records);
    kv_machine_on_wake(oracle.machine, on_wake, &oracle);
    access_begin(history->access, oracle.machine);
    collect_reads(&oracle);
    check_reads(&oracle);
    for (uint64_t index = 1; index <= checkers->n_entries && !checkers->has_failed; index++) {
        if (checkers->entries[index - 1].term == 0) {
            break; /* committed, and not yet applied anywhere */
        }
        oracle.index = index;
        run_entry(&oracle);
        history_step(history, oracle.machine, NULL);
        access_step(history->access, access_place(index, ACCESS_WHOLE_ENTRY));
        check_reads(&oracle);
    }
    while (oracle.first_read < oracle.n_reads && !checkers->has_failed) {
        const struct history_call *call = oracle.reads[oracle.first_read++];

        if (!call->is_explained) {
            checkers_fail(checkers,
                          "%s of client %u was answered %s at revision %" PRId64
                          ", where the log says otherwise",
                          history_call_name(call),
                          call->client,
                          kv_status_name(call->status),
                          revision_of(call));
        }
    }
    access_end(history->access, history);
    check_ids(&oracle);
    history_check_explained(history, checkers);
    history_check_real_time(history, checkers);
    if (!oracle.machine->store.shards) {
        queues_check(history, &oracle.machine, 1, checkers);
    }
    kv_machine_close(oracle.machine);
    free(oracle.reads);
    free(oracle.ids);
    free(oracle.moments);
}
