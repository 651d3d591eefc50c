/* Transactions: compares, then one of two lists of operations. Each operation is a command that
 * runs on the machine as it is by then, so it sees what earlier ones wrote; what is changed takes
 * one revision, and is taken back as a whole by the caller when one of them fails (savepoint.c),
 * or alone when the transaction says so.
 *
 * A transaction within one is an operation like others. How deep they go is checked before anything
 * looks into them, so the recursion here is bounded by KV_TXN_DEPTH_MAX. */
#include "common/assert.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/noop.h"
#include "server/machine/commands/notices.h"
#include "server/machine/commands/script.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/state/retention.h"

#include <inttypes.h>
#include <stdio.h>

/* Of one reply within the list of them. */
enum { REPLY_OVERHEAD_BYTES = 8 };
enum {
    /* What the answer of an operation counts against the allowance. */
    ANSWER_BYTES = 1024,
    /* A branch of more operations keeps only a copy of each reply that packs into few bytes. */
    SHORT_BRANCH_OPERATIONS = 4096,
    COPIED_REPLY_BYTES_MAX = 64,
    COPY_BYTES = 192,
    WRITE_BYTES = 640, /* that a small write in such a branch takes in all */
    COPIES_VERSION = 12,
};
_Static_assert(sizeof(struct kv_answer) <= ANSWER_BYTES + KV_HELD_ELEMENT_BYTES, "it is counted");

/* ---------------------------------------------------------------- without the state */

/* Says where in the transaction the error is; what does not fit of the message goes. */
static void prefix_error(struct kv_error *ret_error, const char *what, size_t i)
{
    const struct kv_error inner = *ret_error;

    (void)snprintf(ret_error->message,
                   sizeof ret_error->message,
                   "%s %zu: %.*s",
                   what,
                   i,
                   KV_ERROR_MESSAGE_SIZE / 2,
                   inner.message);
}

struct check {
    const struct kv_machine_settings *settings;
    size_t n_operations;
    struct kv_error *ret_error;
};

static int check_txn(struct check *check, const Kv__Txn *txn, unsigned depth);

static int check_operation(struct check *check, const Kv__Request *operation, unsigned depth)
{
    const struct kv_command *command = kv_command_find(operation);

    if (operation->command_case == KV__REQUEST__COMMAND__NOT_SET) {
        return kv_error_set(check->ret_error, KV_INVALID, "it names no command");
    }
    if (operation->id || operation->deadline_ms || operation->serializable || operation->session ||
        operation->identity) {
        return kv_error_set(check->ret_error,
                            KV_INVALID,
                            "id, deadline, session and serializable are the whole request's: only "
                            "the command may be set");
    }
    if (!command->validate) {
        return kv_error_set(
            check->ret_error, KV_UNSUPPORTED, "this server does not support the command yet");
    }
    if (!(kv_command_flags(operation) & KV_IN_TXN) ||
        kv_command_is_stream(kv_command_classify(operation))) {
        return kv_error_set(
            check->ret_error, KV_INVALID, "this command may not be in a transaction");
    }
    if (operation->command_case == KV__REQUEST__COMMAND_TXN) {
        return check_txn(check, operation->txn, depth + 1);
    }
    return command->validate(operation, check->settings, check->ret_error);
}

static int check_branch(
    struct check *check, Kv__Request *const *operations, size_t n, unsigned depth, const char *what)
{
    const unsigned most =
        check->settings->version >= 11 ? KV_LONG_TXN_OPERATIONS_MAX : KV_TXN_OPERATIONS_MAX;
    int status = 0;

    check->n_operations += n;
    if (check->n_operations > most) {
        return kv_error_set(
            check->ret_error, KV_TOO_LARGE, "the transaction has more than %u operations", most);
    }
    for (size_t i = 0; i < n && status == 0; i++) {
        kv_fiber_step();
        status = check_operation(check, operations[i], depth);
        if (status != 0) {
            prefix_error(check->ret_error, what, i);
        }
    }
    return status;
}

static int check_txn(struct check *check, const Kv__Txn *txn, unsigned depth)
{
    int status = 0;

    if (depth > KV_TXN_DEPTH_MAX) {
        return kv_error_set(check->ret_error,
                            KV_INVALID,
                            "transactions are nested deeper than %u",
                            KV_TXN_DEPTH_MAX);
    }
    if (txn->n_compressed > 0) {
        return kv_error_set(
            check->ret_error, KV_INVALID, "compressed is for the nodes alone: send the operations");
    }
    if (txn->is_group && (!txn->each_alone || txn->n_compares > 0 || txn->n_otherwise > 0)) {
        return kv_error_set(check->ret_error,
                            KV_INVALID,
                            "a group needs each_alone, and has no compares and no otherwise");
    }
    for (size_t i = 0; i < txn->n_compares && status == 0; i++) {
        status = kv_check_compare(txn->compares[i], check->settings, check->ret_error);
        if (status != 0) {
            prefix_error(check->ret_error, "compare", i);
        }
    }
    if (status == 0) {
        status = check_branch(check, txn->then, txn->n_then, depth, "operation");
    }
    if (status == 0) {
        status =
            check_branch(check, txn->otherwise, txn->n_otherwise, depth, "operation of otherwise");
    }
    return status;
}

int kv_validate_txn(const Kv__Request *request,
                    const struct kv_machine_settings *settings,
                    struct kv_error *ret_error)
{
    struct check check = {.settings = settings, .ret_error = ret_error};

    return check_txn(&check, request->txn, 1);
}

/* ---------------------------------------------------------------- the run */

static int evaluate(struct kv_machine *machine,
                    const Kv__Txn *txn,
                    struct kv_answer *answer,
                    bool *ret_succeeded)
{
    int status = 0;

    *ret_succeeded = true;
    for (size_t i = 0; i < txn->n_compares && *ret_succeeded && status == 0; i++) {
        status = kv_compare(machine, txn->compares[i], answer, ret_succeeded);
        if (status != 0) {
            prefix_error(&answer->refusal.error, "compare", i);
        }
    }
    return status;
}

/* The result of a transaction's compares. */
struct plan {
    bool succeeded;
    /* One for each operation of the branch; those of transactions are filled. NULL: nested
     * transactions evaluate their compares when they run. */
    struct plan *nested;
};

/* Evaluates the compares and, if is_deep, those of all transactions in the chosen branch. */
static int make_plan(struct kv_machine *machine,
                     const Kv__Txn *txn,
                     bool is_deep,
                     struct kv_answer *answer,
                     struct plan *ret_plan)
{
    int status = evaluate(machine, txn, answer, &ret_plan->succeeded);
    Kv__Request *const *operations = ret_plan->succeeded ? txn->then : txn->otherwise;
    const size_t n = ret_plan->succeeded ? txn->n_then : txn->n_otherwise;

    ret_plan->nested = NULL;
    for (size_t i = 0; is_deep && i < n && status == 0; i++) {
        if (operations[i]->command_case != KV__REQUEST__COMMAND_TXN) {
            continue;
        }
        if (!ret_plan->nested) {
            ret_plan->nested = kv_reply_alloc(machine, n * sizeof *ret_plan->nested);
        }
        status = make_plan(machine, operations[i]->txn, true, answer, &ret_plan->nested[i]);
        if (status != 0) {
            prefix_error(&answer->refusal.error, "operation", i);
            answer->refusal.hint.operation = (uint32_t)i;
        }
    }
    return status;
}

static int run_branch(struct kv_machine *machine,
                      const Kv__Txn *txn,
                      const struct plan *plan,
                      struct kv_answer *answer);

/* An operation of a branch. */
struct step {
    const Kv__Request *request;
    const struct plan *plan; /* of a transaction whose compares are evaluated; else NULL */
    bool needs_whole_range;
};

/* For the replies of a transaction's operations. */
struct room {
    uint64_t left_bytes;
    uint64_t asked_bytes; /* reply_limit, if that is below the setting; else 0 */
};

static struct room room_of(const struct kv_machine *machine, const Kv__Txn *txn)
{
    const uint64_t most = kv_reply_room(machine);
    const uint64_t asked = txn->reply_limit < most ? txn->reply_limit : 0;

    return (struct room){asked > 0 ? asked : most, asked};
}

/* The reply belongs to the state that the operation has left. */
static int take_room(struct kv_machine *machine, struct kv_answer *answer, struct room *room)
{
    uint64_t size;

    answer->reply.revision = machine->store.revision + machine->store.changed;
    size = kv_proto_size(&answer->reply.base) + REPLY_OVERHEAD_BYTES;
    if (size <= room->left_bytes) {
        room->left_bytes -= size;
        return 0;
    }
    if (room->asked_bytes == 0) {
        return kv_reply_too_large(machine, answer, "read less in one transaction");
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "reply-limit";
    answer->refusal.hint.limit_value = room->asked_bytes;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "the replies would exceed the transaction's reply limit of %" PRIu64
                        " bytes: read less in one transaction",
                        room->asked_bytes);
}

/* With each_alone, operations go on after one has exceeded the work limit, and each may do much
 * before it fails. At twice the limit they are refused before they begin. */
static bool is_exhausted(const struct kv_machine *machine)
{
    return machine->store.work / 2 > machine->store.work_max &&
           (machine->reading || kv_machine_version(machine) >= 11);
}

/* Txn.whole_ranges. The writes of the transaction may remove the keys that the page lacks. */
static int check_whole_range(const struct kv_machine *machine,
                             const Kv__Request *operation,
                             struct kv_answer *answer)
{
    const Kv__RangeResult *page = answer->reply.range;

    if (machine->reading || answer->reply.result_case != KV__REPLY__RESULT_RANGE || !page->more ||
        operation->range->count_only ||
        (operation->range->limit > 0 && page->n_kvs >= operation->range->limit)) {
        return 0;
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "range-page";
    answer->refusal.hint.limit_value = page->n_kvs;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "one page holds only %zu keys of the range: read that range by itself",
                        page->n_kvs);
}

/* Tells whether it moves one member from a set to another, as the translation of SMOVE does.
 * That counts as a command with KV_OVERDRAWS. */
static bool is_set_move(const Kv__Txn *txn)
{
    const Kv__SetRemove *removal;
    const Kv__SetAdd *addition;

    if (txn->n_then != 2 || txn->n_otherwise != 0 ||
        txn->then[0]->command_case != KV__REQUEST__COMMAND_SET_REMOVE ||
        txn->then[1]->command_case != KV__REQUEST__COMMAND_SET_ADD) {
        return false;
    }
    removal = txn->then[0]->set_remove;
    addition = txn->then[1]->set_add;
    return removal->n_members == 1 && addition->n_members == 1 &&
           kv_slice_equal(kv_slice_of_proto(removal->members[0]),
                          kv_slice_of_proto(addition->members[0]));
}

/* One command on the machine as it is now. Its answer has memory of its own: those of other
 * operations are still needed. */
static int run_operation(struct kv_machine *machine,
                         const struct step *step,
                         struct room *room,
                         struct kv_answer *answer)
{
    const Kv__Request *operation = step->request;
    const uint64_t written_bytes = machine->store.written_bytes;
    const bool is_move =
        operation->command_case == KV__REQUEST__COMMAND_TXN && is_set_move(operation->txn);
    const uint64_t live_bytes = is_move ? kv_machine_live_bytes(machine) : 0;
    int status;

    if (is_exhausted(machine)) {
        return kv_machine_work(machine, 0, answer);
    }
    if (machine->dry != KV_DRY_OFF && !kv_noop_admits(machine, operation)) {
        return KV_TOO_LARGE;
    }
    kv_machine_reset_scratch(machine);
    machine->store.counts_lookups =
        machine->is_asked && !step->plan && !kv_command_writes(operation);
    status = step->plan ? run_branch(machine, operation->txn, step->plan, answer)
                        : kv_command_run(kv_command_find(operation), machine, operation, answer);
    machine->store.counts_lookups = false;
    /* A read may come between two writes of an entry, on one node alone. */
    machine->operation += !machine->reading;
    if (status == 0 && step->needs_whole_range) {
        status = check_whole_range(machine, operation, answer);
    }
    if (is_move) {
        kv_machine_note_overdraft(machine, live_bytes);
    }
    if (status == 0) {
        kv_notices_name(machine, operation, &answer->reply);
        status = kv_machine_work(machine, 1, answer);
    }
    if (status == 0 && machine->store.written_bytes > written_bytes) {
        status = kv_machine_check_written(machine, 0, answer);
    }
    return status ? status : take_room(machine, answer, room);
}

/* Tells whether the transaction is a MULTI that writes. Its later commands rely on the earlier
 * ones, as DEL relies on the LRANGE before it. So no command may fail where Redis would run it. */
static bool is_whole_or_nothing(const struct kv_machine *machine, const Kv__Txn *txn)
{
    return txn->each_alone && txn->reply_limit == 0 && !machine->reading &&
           machine->store.writer == KV_WRITER_REDIS &&
           kv_machine_has(machine, KV_SINCE_WHOLE_MULTI);
}

/* Tells whether an operation's error ends a transaction with each_alone. Redis never does a part of
 * a MULTI for lack of memory. A group of a pipeline is no MULTI: it has a reply limit. */
static bool aborts_all(const struct kv_machine *machine,
                       const Kv__Txn *txn,
                       const struct kv_answer *answer,
                       int status)
{
    /* A client sends all of the request again after MOVED (H8). */
    if (status == KV_MOVED) {
        return true;
    }
    if (txn->reply_limit > 0) {
        return status == KV_TOO_LARGE;
    }
    if (is_whole_or_nothing(machine, txn)) {
        return kv_answer_meets_limit(answer, status);
    }
    return status == KV_NO_SPACE && txn->each_alone && machine->store.writer == KV_WRITER_REDIS;
}

/* Fails an operation that has succeeded only in part, if the later ones may rely on it. A group
 * then goes one by one, so that its connection can keep the keys of a script that only reads. */
static int check_whole(const struct kv_machine *machine,
                       const Kv__Txn *txn,
                       const Kv__Request *operation,
                       struct kv_answer *answer)
{
    int status;

    if (answer->reply.hint && txn->reply_limit > 0 && machine->store.writer == KV_WRITER_REDIS &&
        kv_script_met_limit(answer) != 0) {
        return KV_TOO_LARGE;
    }
    if (!is_whole_or_nothing(machine, txn)) {
        return 0;
    }
    status = kv_script_met_limit(answer);
    return status == 0 && kv_reply_is_cut(operation, &answer->reply)
               ? kv_reply_refuse_cut(machine, answer, "read less in one transaction")
               : status;
}

/* As run_operation(); what it has changed is taken back when it fails, and its error is a reply.
 * Fails itself when not even that fits, or by aborts_all(). */
static int run_alone(struct kv_machine *machine,
                     const Kv__Txn *txn,
                     const struct step *step,
                     struct room *room,
                     struct kv_answer *answer)
{
    const uint64_t live_bytes = kv_machine_live_bytes(machine);
    const uint64_t n_messages = machine->topics.n_new;
    const struct room room_before = *room;
    const struct kv_arena arena = machine->store.arena;
    const size_t mark = kv_copies_mark(&machine->store.copies);
    const uint64_t scratch_bytes = machine->store.held.scratch_bytes;
    /* A read changes no script. It may run on the read worker, and references are the core's. */
    struct kv_scripts *scripts = machine->reading ? NULL : kv_scripts_hold(machine->scripts);
    struct kv_store_point point;
    int status;

    kv_store_save(&machine->store, &point);
    status = run_operation(machine, step, room, answer);
    status = status ? status : check_whole(machine, txn, step->request, answer);
    if (status == 0 && !machine->reading) {
        kv_machine_evict_for_changes(machine, &point, live_bytes);
        status = kv_machine_check_space(machine, &point, live_bytes, &answer->refusal);
        status = status ? status : kv_check_quotas(machine, &point, &answer->refusal);
    }
    kv_scripts_settle(&machine->scripts, scripts, machine->reading || status == 0);
    if (status == 0 || machine->store.gave_up || aborts_all(machine, txn, answer, status)) {
        return status;
    }
    if (!machine->reading) {
        const struct kv_topic_retention retention = {machine->settings.topic_messages,
                                                     machine->settings.topic_bytes};

        kv_store_restore(&machine->store, &point);
        kv_topics_undo_since(&machine->topics, n_messages, &retention);
    }
    /* Neither work nor room bounds the memory of such operations. Their hints borrow nothing. */
    if (status == KV_TOO_LARGE) {
        kv_arena_rewind(&machine->store.arena, &arena);
        kv_copies_rewind(&machine->store.copies, mark);
        kv_machine_reset_scratch(machine);
        machine->store.held.scratch_bytes = scratch_bytes;
    }
    *room = room_before;
    /* It may borrow from what is gone. */
    answer->reply.result_case = KV__REPLY__RESULT__NOT_SET;
    kv_answer_refuse(answer, status);
    return take_room(machine, answer, room);
}

int kv_run_alone(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    static const Kv__Txn txn = KV__TXN__INIT;
    struct room room = room_of(machine, &txn);

    return run_alone(machine, &txn, &(struct step){.request = request}, &room, answer);
}

/* The operation's error is the transaction's, and tells which one it was. */
static void take_error(struct kv_answer *answer, const struct kv_answer *failed, size_t i)
{
    answer->refusal.error = failed->refusal.error;
    prefix_error(&answer->refusal.error, "operation", i);
    answer->refusal.hint = failed->refusal.hint;
    answer->refusal.hint.operation = (uint32_t)i;
}

/* Returns the reply of an operation in a long branch. *answer becomes NULL if that needs it. */
static Kv__Reply *keep_reply(struct kv_machine *machine, struct kv_answer **answer, uint64_t size)
{
    Kv__Reply *reply = &(*answer)->reply;
    uint8_t *packed;

    if (reply->code != KV__CODE__OK || size > COPIED_REPLY_BYTES_MAX) {
        machine->store.held.scratch_bytes += ANSWER_BYTES - COPY_BYTES;
        *answer = NULL;
        return reply;
    }
    packed = kv_reply_alloc(machine, size);
    reply = kv_proto_unpack_in(&machine->store.arena,
                               &kv__reply__descriptor,
                               kv_slice_of(packed, kv_proto_pack(&reply->base, packed)));
    if (!reply) {
        kv_out_of_memory("a transaction");
    }
    return reply;
}

static int run_branch(struct kv_machine *machine,
                      const Kv__Txn *txn,
                      const struct plan *plan,
                      struct kv_answer *answer)
{
    Kv__Request *const *operations = plan->succeeded ? txn->then : txn->otherwise;
    Kv__TxnResult *result = &answer->result.txn;
    struct room room = room_of(machine, txn);
    const bool is_group = txn->is_group && machine->store.shards && machine->routed->txn == txn;
    const size_t n = plan->succeeded ? txn->n_then : txn->n_otherwise;
    const bool is_long =
        n > SHORT_BRANCH_OPERATIONS && kv_machine_version(machine) >= COPIES_VERSION;
    struct kv_answer *one = NULL;

    kv__txn_result__init(result);
    result->succeeded = plan->succeeded;
    result->n_replies = n;
    machine->store.held.scratch_bytes += n * (is_long ? COPY_BYTES : ANSWER_BYTES);
    if (kv_store_gives_up(&machine->store, result->n_replies) ||
        kv_held_check(&machine->store.held, 0, &answer->refusal) != 0) {
        return KV_TOO_LARGE;
    }
    result->replies = kv_reply_alloc(machine, result->n_replies * sizeof(Kv__Reply *));
    for (size_t i = 0; i < result->n_replies; i++) {
        const bool is_planned =
            plan->nested && operations[i]->command_case == KV__REQUEST__COMMAND_TXN;
        const struct step step = {
            operations[i], is_planned ? &plan->nested[i] : NULL, txn->whole_ranges};
        const uint64_t left_bytes = room.left_bytes;
        int status;

        one = one && is_long ? one : kv_reply_alloc(machine, sizeof *one);
        kv_answer_init(one);
        if (is_group) {
            kv_slots_enter(machine, operations[i]);
        }
        status = txn->each_alone ? run_alone(machine, txn, &step, &room, one)
                                 : run_operation(machine, &step, &room, one);
        if (status != 0) {
            take_error(answer, one, i);
            return status;
        }
        result->replies[i] =
            is_long ? keep_reply(machine, &one, left_bytes - room.left_bytes - REPLY_OVERHEAD_BYTES)
                    : &one->reply;
    }
    KV_ANSWER(answer, TXN, txn, txn);
    return 0;
}

void kv_prepare_txn(struct kv_machine *machine, const Kv__Txn *txn)
{
    if (txn->n_then > SHORT_BRANCH_OPERATIONS && is_whole_or_nothing(machine, txn)) {
        const uint64_t own = kv_allowance_bytes(&machine->settings);
        const uint64_t wanted =
            kv_min_u64(txn->n_then * WRITE_BYTES, KV_ALLOWANCE_BORROWING_BYTES_MAX);

        if (wanted > kv_max_u64(own, machine->store.held.max_bytes)) {
            kv_retention_make_room(machine, wanted - own);
        }
        kv_allowance_lend_free_room(machine);
    }
}

int kv_run_txn(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Txn *txn = request->txn;
    struct plan plan;
    const int status = make_plan(machine, txn, txn->compares_first, answer, &plan);

    return status ? status : run_branch(machine, txn, &plan, answer);
}
