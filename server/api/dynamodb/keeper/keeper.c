/* A round jumps from each definition to the heads of its streams, and on to the next table. */
#include "common/format.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/api/dynamodb/keeper/round.h"

#include <string.h>

enum {
    MACHINE_VERSION = 12, /* of streams, and of protected prefixes */
    /* A round over many tables takes longer, and no more CPU time in a second. */
    JUMPS_AT_ONCE = 100,
    PAUSE_MS = 100,
};

struct round {
    struct kv_dynamo_task *task;
    struct kv_dynamo_findings findings;
    bool has_backlog;
    struct kv_slice *protected; /* prefixes; NULL: the cluster can have none yet */
    size_t n_protected;
    struct kv_dynamo_place place;
};

struct kv_dynamo_span kv_dynamo_rest_of(struct kv_dynamo_span span,
                                        const struct kv_dynamo_place *place)
{
    return (struct kv_dynamo_span){
        place->size > 0 ? kv_slice_of(place->key, place->size) : span.start, span.end};
}

void kv_dynamo_advance(struct kv_dynamo_place *place, struct kv_slice key)
{
    if (key.size > 0) {
        place->size = kv_min_size(key.size, sizeof place->key);
        memmove(place->key, key.data, place->size);
    }
}

static bool may_write(const struct kv_dynamo_task *task)
{
    const struct kv_call_context *context = task->call->context;

    return context->leader_id == context->member_id && context->machine_version >= MACHINE_VERSION;
}

/* ---------------------------------------------------------------- findings */

static void note(struct kv_dynamo_finding *finding, struct kv_slice name, uint64_t rank)
{
    if (finding->count++ == 0 || rank > finding->rank) {
        finding->rank = rank;
        kv_format(finding->name, sizeof finding->name, "%.*s", KV_DYNAMO_SHOW(name));
    }
}

static void note_failure(struct round *round, struct kv_slice name)
{
    if (!kv_dynamo_ok(&round->task->work)) {
        kv_format(round->findings.failure,
                  sizeof round->findings.failure,
                  "table %.*s: %s",
                  KV_DYNAMO_SHOW(name),
                  round->task->work.message);
    }
}

static void read_protected(struct round *round)
{
    struct kv_dynamo_work *work = &round->task->work;
    Kv__ProtectList list = KV__PROTECT_LIST__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    const Kv__Reply *reply;

    request.command_case = KV__REQUEST__COMMAND_PROTECT_LIST;
    request.protect_list = &list;
    reply = kv_dynamo_await(round->task, &request);
    if (reply && reply->result_case == KV__REPLY__RESULT_PROTECT_LIST) {
        const Kv__ElementsResult *found = reply->protect_list;

        round->n_protected = found->n_elements;
        round->protected = kv_dynamo_alloc(work, found->n_elements + 1, sizeof *round->protected);
        for (size_t i = 0; round->protected && i < found->n_elements; i++) {
            round->protected[i] = kv_dynamo_copy(work, kv_slice_of_proto(found->elements[i]));
        }
    }
    kv_dynamo_proceed();
}

static bool lacks_protection(const struct round *round, const struct kv_dynamo_table *table)
{
    bool lacks = table->is_protected && round->protected;

    for (size_t i = 0; lacks && i < round->n_protected; i++) {
        lacks = !kv_slice_has_prefix(kv_dynamo_table_prefix(table), round->protected[i]);
    }
    return lacks;
}

/* ---------------------------------------------------------------- visits */

/* Bypasses the cache of definitions, which would keep them all in memory. */
static const struct kv_dynamo_table *read_table(struct kv_dynamo_task *task, struct kv_slice name)
{
    struct kv_dynamo_txn txn = {.task = task};
    struct kv_dynamo_table *table;

    kv_dynamo_txn_get(&txn, kv_dynamo_definition_key(task, name));
    if (!kv_dynamo_txn_run(&txn) || txn.results->count == 0) {
        return NULL;
    }
    table = kv_dynamo_table_read(&task->work, txn.results->rows->value);
    if (!table || !kv_slice_equal(table->name, name) || table->job == KV_DYNAMO_DROP_TABLE) {
        return NULL;
    }
    table->key = txn.results->rows->key;
    table->revision = txn.results->rows->revision;
    return table;
}

static void visit_table(struct round *round, struct kv_slice name)
{
    const struct kv_dynamo_table *table = read_table(round->task, name);

    if (!table) {
        return;
    }
    if (table->recovery_days > 0) {
        note(&round->findings.recoverable, name, 0);
    }
    if (table->asks_encryption) {
        note(&round->findings.encrypted, name, (uint64_t)table->revision);
    }
    if (lacks_protection(round, table)) {
        note(&round->findings.unprotected, name, 0);
    }
    if (may_write(round->task) && kv_dynamo_expire(round->task, table)) {
        round->has_backlog = true;
    }
    note_failure(round, name);
}

static void visit_stream(struct round *round, struct kv_dynamo_stream *stream)
{
    const uint64_t bytes = kv_dynamo_meter_stream(round->task, stream);

    round->findings.stream_bytes += bytes;
    note(&round->findings.streamed, stream->table_name, bytes);
    if (kv_dynamo_lacks_records(round->task, stream)) {
        note(&round->findings.evicted, stream->table_name, 0);
    }
    if (may_write(round->task)) {
        kv_dynamo_trim(round->task, stream);
    }
    note_failure(round, stream->table_name);
}

/* Returns the name of the table whose definition is this key, or follows it. Empty: none. */
static struct kv_slice table_at(struct kv_dynamo_task *task, struct kv_slice key)
{
    struct kv_slice name = kv_slice_after(key, task->service->options.prefix.size);
    const uint8_t *slash = memchr(name.data, '/', name.size);

    name.size = slash ? (size_t)(slash - name.data) : 0;
    return kv_dynamo_is_name(name) &&
                   kv_slice_compare(key, kv_dynamo_definition_key(task, name)) <= 0
               ? name
               : kv_slice_str("");
}

/* Visits the first key of the span. False: the round cannot go on. The error of a visit does not
 * keep the other tables from theirs. */
static bool jump(struct round *round, struct kv_dynamo_span span)
{
    struct kv_dynamo_task *task = round->task;
    struct kv_dynamo_txn txn = {.task = task};
    struct kv_dynamo_stream stream;
    struct kv_slice name = {0};
    bool is_stream = false;

    kv_dynamo_txn_first(&txn, span);
    if (kv_dynamo_txn_run(&txn) && txn.results->count > 0) {
        name = table_at(task, txn.results->rows->key);
    }
    if (name.size > 0) {
        span.start = kv_dynamo_streams_span(task, name).start;
    } else {
        is_stream = kv_dynamo_seek_stream(task, &span, &stream);
    }
    if (span.start.size > KV_KEY_BYTES_MAX) {
        span.start = kv_dynamo_resume_key(&task->work, span.start);
    }
    if (!kv_dynamo_ok(&task->work)) {
        return false;
    }
    kv_dynamo_advance(&round->place, span.start);
    if (name.size > 0) {
        visit_table(round, name);
    } else if (is_stream) {
        visit_stream(round, &stream);
    }
    return true;
}

/* False: the round is incomplete. */
static bool visit_all(struct round *round, bool hurries)
{
    struct kv_dynamo_task *task = round->task;
    const struct kv_dynamo_span all = kv_dynamo_streams_span(task, kv_slice_str(""));
    const struct kv_arena mark = task->work.arena;

    for (uint64_t n = 1; !kv_dynamo_is_empty(kv_dynamo_rest_of(all, &round->place)); n++) {
        if (!jump(round, kv_dynamo_rest_of(all, &round->place))) {
            return false;
        }
        kv_dynamo_start_over(task, &mark);
        if (n % JUMPS_AT_ONCE == 0 && !hurries && !round->has_backlog) {
            kv_dynamo_sleep(task, PAUSE_MS);
        }
    }
    return kv_dynamo_ok(&task->work);
}

static void run_round(struct kv_dynamo_task *task)
{
    struct kv_dynamo_keeper *keeper = kv_dynamo_keeper_of(task);
    struct round round = {.task = task};

    for (size_t i = 0; i < KV_DYNAMO_METERS; i++) {
        keeper->meters[i] =
            (struct kv_dynamo_meter){.n_added_before = keeper->meters[i].n_added_before};
    }
    if (task->call->context->machine_version >= MACHINE_VERSION) {
        read_protected(&round);
    }
    if (visit_all(&round, keeper->has_backlog)) {
        round.findings.projected_bytes = kv_dynamo_project_growth(task);
        keeper->findings = round.findings;
    }
    keeper->has_backlog = round.has_backlog;
}

static void begin(struct kv_net_call *call, struct kv_slice body)
{
    kv_dynamo_task_begin(call, body, run_round);
}

const struct kv_call_method kv_dynamo_keeper_method = {.name = "Keeper",
                                                       .body = begin,
                                                       .reply = kv_dynamo_task_reply,
                                                       .wake = kv_dynamo_task_wake,
                                                       .deinit = kv_dynamo_task_end};
