/* Pops and reads of streams that wait: registered, served, timed out and cancelled by committed
 * entries only, so that every node and a leader to come know them. The result becomes the reply of
 * their sequence: a client that lost its connection gets it by a retry, which joins what waits. */
#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/reached.h"
#include "server/machine/commands/shards/move.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/commands/types/stream.h"
#include "server/machine/state/due.h"
#include "server/machine/store/memory.h"

#include <inttypes.h>

/* ---------------------------------------------------------------- the end of one */

static void wake(struct kv_machine *machine, const struct kv_waiter *waiter, Kv__Reply *reply)
{
    reply->id = 0;
    if (waiter->tag && machine->wake) {
        machine->wake(machine->wake_arg, waiter->tag, reply);
    }
}

/* DEADLINE and MOVED (H8) are kept when the session goes on: a retry must not wait again. */
static void end_with(struct kv_machine *machine, struct kv_waiter *waiter, Kv__Reply *reply)
{
    struct kv_sessions_one *one = kv_sessions_find(&machine->sessions, waiter->session_id);

    reply->revision = machine->store.revision;
    if ((reply->code == KV__CODE__DEADLINE || reply->code == KV__CODE__MOVED) && one &&
        waiter->sequence > one->acknowledged_through) {
        kv_session_keep(machine, one, waiter->sequence, waiter->command_hash, reply);
    }
    wake(machine, waiter, reply);
    kv_waiters_remove(&machine->waiters, waiter);
}

/* Nothing came. */
static void
end_without(struct kv_machine *machine, struct kv_waiter *waiter, int status, const char *message)
{
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = (Kv__Code)-status;
    reply.message = (char *)(uintptr_t)message;
    end_with(machine, waiter, &reply);
}

/* A waiter from before the mode on may have keys of several slots. */
static void end_if_moved(struct kv_machine *machine, struct kv_waiter *waiter)
{
    const struct kv_shard_table *table = machine->store.shards->table;
    struct kv_answer answer;

    for (size_t i = 0; i < waiter->n_turns; i++) {
        const unsigned slot =
            kv_slot_of(&table->homes, kv_waiters_queue_key(waiter->turns[i].queue));

        if (!kv_shard_table_serves(table, slot)) {
            KV_REACHED("move-ends-waiter");
            kv_answer_init(&answer);
            kv_answer_refuse(
                &answer,
                kv_shard_table_moved(table, slot, &answer.refusal.hint, &answer.refusal.error));
            end_with(machine, waiter, &answer.reply);
            return;
        }
    }
}

void kv_wait_end_moved(struct kv_machine *machine)
{
    for (struct kv_waiter *waiter = machine->waiters.oldest, *next; waiter; waiter = next) {
        next = waiter->newer;
        kv_fiber_step_by(waiter->n_turns);
        end_if_moved(machine, waiter);
    }
}

/* Its client has been away for too long. Nothing was done, so nothing is kept: if the request comes
 * after all, it waits again. */
static void end_parked(struct kv_machine *machine, struct kv_waiter *waiter)
{
    KV_REACHED("waiter-parked-ended");
    end_without(machine,
                waiter,
                KV_OUTCOME_UNKNOWN,
                "the client was away for too long: the same request waits again");
}

void kv_wait_expire(struct kv_machine *machine)
{
    struct kv_waiter *waiter;

    for (unsigned i = 0; i < KV_WAITERS_EXPIRE_MAX; i++) {
        waiter = kv_waiters_next_due(&machine->waiters);
        if (!waiter || waiter->due.deadline_ms > machine->cluster_time_ms) {
            return;
        }
        if (waiter->until_ms > machine->cluster_time_ms) {
            end_parked(machine, waiter);
            continue;
        }
        KV_REACHED("waiter-late");
        end_without(machine, waiter, KV_DEADLINE, "no element came in time; nothing was done");
    }
}

void kv_wait_session_ended(struct kv_machine *machine, uint64_t session_id)
{
    struct kv_waiter *waiter;

    while ((waiter = kv_waiters_of_session(&machine->waiters, session_id))) {
        KV_REACHED("waiter-session-ended");
        end_without(machine, waiter, KV_SESSION_EXPIRED, "the session has ended while it waited");
    }
}

void kv_wait_acknowledged(struct kv_machine *machine, const struct kv_sessions_one *one)
{
    struct kv_waiter *waiter = kv_waiters_of_session(&machine->waiters, one->id);

    while (waiter) {
        struct kv_waiter *next = waiter->same_slot;

        if (waiter->session_id == one->id && waiter->sequence <= one->acknowledged_through) {
            end_without(machine, waiter, KV_INVALID, "the sequence is acknowledged by its client");
        }
        waiter = next;
    }
}

int kv_run_session_cancel(struct kv_machine *machine,
                          const Kv__Request *request,
                          struct kv_answer *answer)
{
    const Kv__SessionCancel *command = request->session_cancel;
    struct kv_sessions_one *one = NULL;
    struct kv_waiter *waiter;
    int status = kv_access_session(machine, command->session_id, &one, &answer->refusal.error);

    if (status != 0) {
        return status;
    }
    waiter = kv_waiters_find(&machine->waiters, command->session_id, command->sequence);
    kv_answer_done(answer, waiter != NULL);
    if (waiter) {
        KV_REACHED("waiter-cancelled");
        end_without(machine, waiter, KV_DEADLINE, "canceled while it waited; nothing was done");
    }
    KV_ANSWER(answer, SESSION_CANCEL, session_cancel, done);
    return 0;
}

static bool park(struct kv_machine *machine, struct kv_waiter *waiter)
{
    if (waiter->parked_until_ms != 0) {
        return false;
    }
    KV_REACHED("waiter-parked");
    kv_waiters_park(&machine->waiters, waiter, machine->cluster_time_ms + KV_WAITER_PARKED_MS);
    return true;
}

int kv_run_session_park(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const Kv__SessionPark *command = request->session_park;
    bool done = false;

    /* To version 1 it is a command that it does not know, which changes nothing. */
    if (kv_machine_version(machine) < 2) {
        return kv_error_set(&answer->refusal.error,
                            KV_UNSUPPORTED,
                            "not all members of the cluster know this command yet");
    }
    for (struct kv_waiter *waiter = command->all ? machine->waiters.oldest : NULL; waiter;
         waiter = waiter->newer) {
        done = park(machine, waiter) || done;
    }
    for (size_t i = 0; i < command->n_waits; i++) {
        const Kv__SessionPark__Wait *wait = command->waits[i];
        struct kv_waiter *waiter =
            kv_waiters_find(&machine->waiters, wait->session_id, wait->sequence);

        if (waiter && waiter->tries == wait->tries % KV_WAITER_TRIES) {
            done = park(machine, waiter) || done;
        }
    }
    kv_answer_done(answer, done);
    KV_ANSWER(answer, SESSION_PARK, session_park, done);
    return 0;
}

/* ---------------------------------------------------------------- the beginning */

/* The first key that holds something which is not for those that wait already; NULL: none. What is
 * of another type is for everybody, who gets an error. */
static const struct kv_record *find_free(const struct kv_machine *machine,
                                         const struct kv_command_wait *wait)
{
    for (size_t i = 0; i < wait->n_keys; i++) {
        const struct kv_slice key = kv_slice_of_proto(wait->keys[i]);
        const struct kv_record *record = kv_store_get(&machine->store, key);

        if (record && ((Kv__Type)record->type != wait->type ||
                       !kv_waiters_is_noted(&machine->waiters, key, wait->type))) {
            return record;
        }
    }
    return NULL;
}

KV_INLINE int kv_pop_check_keys(const Kv__Request *request,
                                const struct kv_machine_settings *settings,
                                struct kv_error *ret_error)
{
    const struct kv_command_wait wait = kv_command_wait(request);
    int status = 0;

    if (wait.n_keys > KV_POP_KEYS_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the command names %zu keys, the limit is %u",
                            wait.n_keys,
                            KV_POP_KEYS_MAX);
    }
    for (size_t i = 0; i < wait.n_keys && status == 0; i++) {
        status = kv_check_key(wait.keys[i], settings, ret_error);
    }
    return status;
}

int kv_pop_check_time(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    const uint64_t block_ms = kv_command_wait(request).block_ms;

    if (settings->version < 7 && block_ms > KV_DEADLINE_MAX_MS) {
        return kv_error_set(ret_error,
                            KV_OUT_OF_BOUNDS,
                            "a pop waits at most %u ms, not %" PRIu64,
                            KV_DEADLINE_MAX_MS,
                            block_ms);
    }
    if (block_ms > KV_WAIT_MS_MAX) {
        return kv_error_set(ret_error,
                            KV_OUT_OF_BOUNDS,
                            "a pop waits at most ten years, not %" PRIu64 " ms",
                            block_ms);
    }
    return 0;
}

int kv_pop_choose(struct kv_machine *machine,
                  const Kv__Request *request,
                  struct kv_answer *answer,
                  ProtobufCBinaryData *ret_key)
{
    const struct kv_command_wait wait = kv_command_wait(request);
    const struct kv_record *record = NULL;
    int status = wait.n_keys > 1 ? kv_machine_work(machine, wait.n_keys, answer) : 0;

    *ret_key = wait.keys[0];
    if (wait.n_keys == 1 || status != 0) {
        return status;
    }
    if (wait.block_ms > 0) {
        record = find_free(machine, &wait);
    }
    for (size_t i = 0; i < wait.n_keys && !record; i++) {
        record = kv_store_get(&machine->store, kv_slice_of_proto(wait.keys[i]));
    }
    if (record) {
        const struct kv_slice key = kv_record_key(record);

        *ret_key = kv_proto_of_slice(key);
    }
    return 0;
}

static void tell_former_try(struct kv_machine *machine, const struct kv_waiter *waiter)
{
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = KV__CODE__OUTCOME_UNKNOWN;
    reply.message = (char *)(uintptr_t) "another try of the same request has come";
    reply.revision = machine->store.revision;
    wake(machine, waiter, &reply);
}

/* Each queue of the waiter is looked at before the entry ends. */
static void note_queues(struct kv_machine *machine, const struct kv_waiter *waiter)
{
    for (size_t i = 0; i < waiter->n_turns; i++) {
        kv_waiters_note_queue(&machine->waiters, waiter->turns[i].queue);
    }
}

/* Its client is there, maybe again. True: an element is there for it, which it takes as a pop that
 * does not wait. */
static bool
resume(struct kv_machine *machine, struct kv_waiter *waiter, const struct kv_command_wait *wait)
{
    const struct kv_record *record = find_free(machine, wait);

    /* It is served as a waiter, because only that knows where "new" began. */
    if (wait->type == KV__TYPE__TYPE_STREAM) {
        kv_waiters_resume(&machine->waiters, waiter);
        note_queues(machine, waiter);
        return false;
    }
    if (waiter->parked_until_ms != 0 && record && (Kv__Type)record->type == wait->type) {
        KV_REACHED("waiter-resumed-served");
        tell_former_try(machine, waiter);
        kv_waiters_remove(&machine->waiters, waiter);
        return true;
    }
    KV_REACHED("waiter-joined");
    if (kv_machine_version(machine) >= 2) {
        kv_waiters_resume(&machine->waiters, waiter);
    }
    return false;
}

/* One element of one list needs no request, unless that has an identity or an origin. */
static bool is_plain(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_LIST_POP && request->identity == 0 &&
           !request->by_redis && request->list_pop->n_keys == 0 && request->list_pop->count <= 1;
}

/* The command alone, packed in the machine's memory. KV_TOO_LARGE. */
static int pack_request(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_slice *ret_packed,
                        struct kv_error *ret_error)
{
    Kv__Request command = *request;
    size_t size;
    uint8_t *bytes;

    /* It is no command's that runs: the memory is that of the next one. */
    kv_store_start_command(&machine->store, machine->settings.work_elements);
    kv_machine_reset_scratch(machine);
    if (request->command_case == KV__REQUEST__COMMAND_STREAM_READ) {
        command.stream_read = kv_streams_fix_positions(machine, request->stream_read);
    }
    command.id = 0;
    command.deadline_ms = 0;
    command.session = NULL;
    size = kv__request__get_packed_size(&command);
    if (size > KV_WAITER_REQUEST_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the command has %zu bytes, one that waits at most %llu",
                            size,
                            KV_WAITER_REQUEST_BYTES_MAX);
    }
    bytes = kv_reply_alloc(machine, size);
    (void)kv__request__pack(&command, bytes);
    *ret_packed = kv_slice_of(bytes, size);
    return 0;
}

static bool must_wait(struct kv_machine *machine, const struct kv_command_wait *wait)
{
    return wait->type == KV__TYPE__TYPE_STREAM ? kv_streams_must_wait(machine, wait)
                                               : !find_free(machine, wait);
}

static void note_code(void *arg, Kv__Reply *reply)
{
    *(Kv__Code *)arg = reply->code;
}

/* Adds the waiter of a read of streams, whose request is packed. As kv_wait_start(). */
static int wait_for_streams(struct kv_machine *machine,
                            const Kv__Request *request,
                            const struct kv_waiter *like,
                            struct kv_error *ret_error)
{
    const struct kv_command_wait asked = kv_command_wait(request);
    const bool may_repeat = asked.group || kv_machine_version(machine) >= 11;
    int status = may_repeat ? 0 : kv_check_distinct(asked.keys, asked.n_keys, "key", ret_error);
    struct kv_command_wait wait;
    struct kv_waiter *waiter;
    Kv__Request *fixed;
    Kv__Code code = KV__CODE__OK;

    if (status != 0) {
        return status;
    }
    fixed = kv__request__unpack(&kv_machine_allocator, like->request.size, like->request.data);
    KV_ASSERT(fixed);
    wait = kv_command_wait(fixed);
    waiter = kv_waiters_add(&machine->waiters, like, machine->waiters.last_number + 1, &wait);
    kv__request__free_unpacked(fixed, &kv_machine_allocator);
    /* The read finds nothing, but its consumer is created and seen. If that is refused, the caller
     * runs it again for the error. */
    if (asked.group) {
        machine->answering = NULL;
        (void)kv_machine_answer(machine, request, KV_COMMAND_WRITE, note_code, &code);
    }
    if (code != KV__CODE__OK) {
        kv_waiters_remove(&machine->waiters, waiter);
        return 0;
    }
    KV_REACHED("stream-waits");
    return 1;
}

static bool is_refused(struct kv_machine *machine, const Kv__Request *request)
{
    struct kv_refusal unused;

    return kv_access_check(machine, request, &unused.error) != 0 ||
           (machine->store.shards && kv_slots_check(machine, request, &unused) != 0);
}

int kv_wait_start(struct kv_machine *machine,
                  const Kv__Request *request,
                  uint64_t command_hash,
                  struct kv_error *ret_error)
{
    const struct kv_command_wait wait = kv_command_wait(request);
    const Kv__SessionStamp *stamp = request->session;
    struct kv_waiter *waiter =
        kv_waiters_find(&machine->waiters, stamp->session_id, stamp->sequence);
    struct kv_waiter like = {
        .session_id = stamp->session_id, .sequence = stamp->sequence, .command_hash = command_hash};

    if (waiter && waiter->command_hash != command_hash) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "sequence %" PRIu64 " of session %" PRIu64
                            " is another command, which waits: it is not done",
                            stamp->sequence,
                            stamp->session_id);
    }
    if (waiter) {
        return resume(machine, waiter, &wait) ? 0 : 1;
    }
    /* What is wrong, or has an element, ends as a pop that does not wait. */
    if (wait.block_ms == 0 || kv_command_validate(request, &machine->settings, ret_error) != 0 ||
        !must_wait(machine, &wait) || is_refused(machine, request)) {
        return 0;
    }
    if (kv_waiters_is_full(&machine->waiters)) {
        /* unreached: no test has so many pops */
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "%u pops wait, which is the limit: try again later",
                            KV_WAITERS_MAX);
    }
    if (machine->waiters.bytes >= kv_allowance_part(&machine->settings, KV_ALLOWANCE_WAITERS)) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "the pops that wait have filled their memory: try again later, or "
                            "raise the setting data-limit");
    }
    like.until_ms = machine->cluster_time_ms + (int64_t)wait.block_ms;
    if (is_plain(request)) {
        like.last_end = request->list_pop->end == KV__LIST_END__LIST_RIGHT;
    } else {
        int status = pack_request(machine, request, &like.request, ret_error);

        if (status != 0) {
            return status;
        }
    }
    if (wait.type == KV__TYPE__TYPE_STREAM) {
        return wait_for_streams(machine, request, &like, ret_error);
    }
    (void)kv_waiters_add(&machine->waiters, &like, machine->waiters.last_number + 1, &wait);
    return 1;
}

/* ---------------------------------------------------------------- serving */

struct serving {
    struct kv_machine *machine;
    const struct kv_waiter *waiter;
    struct kv_sessions_one *one;
};

static void on_served(void *arg, Kv__Reply *reply)
{
    struct serving *serving = arg;
    const struct kv_waiter *waiter = serving->waiter;
    const enum kv_retry retry = kv_status_retry(-(int)reply->code);

    /* What is to be tried again waits again, also after a new login. */
    if ((retry == KV_RETRY_OK || retry == KV_RETRY_NEVER) &&
        reply->code != KV__CODE__UNAUTHENTICATED) {
        kv_session_keep(
            serving->machine, serving->one, waiter->sequence, waiter->command_hash, reply);
    }
    wake(serving->machine, waiter, reply);
}

/* The request that it waits with, as one that does not wait. */
static Kv__Request *unpack_request(const struct kv_waiter *waiter)
{
    Kv__Request *request = kv__request__unpack(NULL, waiter->request.size, waiter->request.data);

    KV_ASSERT(request);
    kv_command_wait_not(request);
    return request;
}

static void serve(struct kv_machine *machine, struct kv_waiter *waiter)
{
    struct serving serving = {.machine = machine, .waiter = waiter};
    const Kv__SessionStamp stamp = {.session_id = waiter->session_id, .sequence = waiter->sequence};
    struct kv_slice key = kv_waiters_queue_key(waiter->turns[0].queue);
    Kv__Request *own = NULL;
    Kv__ListPop pop = KV__LIST_POP__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    struct kv_error error;

    /* Dead, and not removed yet: nobody would hear of the element. */
    if (kv_session_find_live(machine, waiter->session_id, &serving.one, &error) != 0) {
        end_without(machine, waiter, KV_SESSION_EXPIRED, "the session has ended while it waited");
        return;
    }
    pop.key = kv_proto_of_slice(key);
    pop.end = waiter->last_end ? KV__LIST_END__LIST_RIGHT : KV__LIST_END__LIST_LEFT;
    request.command_case = KV__REQUEST__COMMAND_LIST_POP;
    request.list_pop = &pop;
    KV_REACHED("waiter-served");
    if (waiter->request.size > 0) {
        own = unpack_request(waiter);
    }
    if (own && kv_machine_is_flushing(machine)) {
        kv_machine_expire_named(machine, own);
    }
    if (own && own->command_case == KV__REQUEST__COMMAND_LIST_MOVE) {
        kv_machine_expire_key(machine, kv_slice_of_proto(own->list_move->to));
    }
    kv_caller_open(machine, own ? own->identity : 0, &machine->caller);
    machine->is_asked = false;
    machine->answering = &stamp;
    kv_machine_answer(machine,
                      own ? own : &request,
                      own ? kv_command_classify(own) : KV_COMMAND_WRITE,
                      on_served,
                      &serving);
    machine->answering = NULL;
    kv_caller_close(&machine->caller);
    kv_waiters_remove(&machine->waiters, waiter);
    if (own) {
        kv__request__free_unpacked(own, NULL);
    }
}

bool kv_wait_is_due(struct kv_store *store, const struct kv_waiters_queue *queue)
{
    const struct kv_record *record;

    if (queue->type == KV__TYPE__TYPE_STREAM) {
        return kv_streams_is_due(store, queue);
    }
    record = kv_store_get(store, kv_waiters_queue_key(queue));
    return record && (Kv__Type)record->type == queue->type;
}

void kv_wait_serve(struct kv_machine *machine)
{
    /* Readers of a stream may all get the same many entries: so many count as one more waiter. */
    enum { WAITER_ELEMENTS = 64 };
    struct kv_waiters_queue *queue;
    size_t n = 0, n_idle = 0;

    while (n < machine->serve_per_command && !kv_store_is_halted(&machine->store) &&
           (queue = kv_waiters_ready(&machine->waiters))) {
        const bool is_stream = queue->type == KV__TYPE__TYPE_STREAM;

        if (machine->has_backlog && kv_wait_is_due(&machine->store, queue)) {
            kv_machine_expire_key(machine, kv_waiters_queue_key(queue));
        }
        if (kv_wait_is_due(&machine->store, queue)) {
            machine->store.work = 0;
            serve(machine, kv_waiters_first(queue));
            n += 1 + (is_stream ? (size_t)machine->store.work / WAITER_ELEMENTS : 0);
        } else {
            kv_waiters_unready(&machine->waiters, queue);
            n_idle += is_stream;
        }
    }
    /* A stream can have thousands of queues. Their number differs after a snapshot, so it counts
     * only as effort, by which the node divides an entry into slices. */
    machine->store.work += n_idle;
}
