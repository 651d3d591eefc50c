/* Exactly-once sessions: opening, renewing, closing, and what the stamp of a write means. A session
 * is dead at its deadline, even while it waits for its turn to be removed. */
#include "common/assert.h"
#include "common/fiber.h"
#include "common/reached.h"
#include "proto/pack.h"
#include "server/machine/commands/cluster/stage.h"
#include "server/machine/commands/shards/slots.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

/* Ids given out so far are below the counter: one that is not there has ended. */
int kv_session_find_live(struct kv_machine *machine,
                         uint64_t id,
                         struct kv_sessions_one **ret_one,
                         struct kv_error *ret_error)
{
    struct kv_sessions_one *one = kv_sessions_find(&machine->sessions, id);

    if (id == 0 || id > machine->sessions.last_id) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "session %" PRIu64
                            " was never opened in this cluster: open one by SessionOpen",
                            id);
    }
    if (!one || one->due.deadline_ms <= machine->cluster_time_ms) {
        return kv_error_set(ret_error,
                            KV_SESSION_EXPIRED,
                            "session %" PRIu64
                            " has ended: what was sent in it and not answered may or may not have "
                            "been done",
                            id);
    }
    *ret_one = one;
    return 0;
}

KV_VALIDATE_NOTHING(session_open)
KV_VALIDATE_NOTHING(session_renew)
KV_VALIDATE_NOTHING(session_close)
KV_VALIDATE_NOTHING(session_cancel)
KV_VALIDATE_NOTHING(session_park)

int kv_run_session_open(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const struct kv_machine_settings *settings = &machine->settings;
    struct kv_sessions *sessions = &machine->sessions;
    uint64_t ttl_ms = request->session_open->ttl_ms;
    struct kv_sessions_one *one;

    if (ttl_ms == 0) {
        ttl_ms = KV_SESSION_TTL_DEFAULT_MS;
        ttl_ms = ttl_ms > settings->session_ttl_max_ms ? settings->session_ttl_max_ms : ttl_ms;
        ttl_ms = ttl_ms < settings->session_ttl_min_ms ? settings->session_ttl_min_ms : ttl_ms;
    } else if (ttl_ms < settings->session_ttl_min_ms || ttl_ms > settings->session_ttl_max_ms) {
        return kv_error_set(&answer->refusal.error,
                            KV_OUT_OF_BOUNDS,
                            "a ttl of %" PRIu64 " ms: %" PRIu64 " to %" PRIu64
                            " (settings session-ttl-min, session-ttl-max)",
                            ttl_ms,
                            settings->session_ttl_min_ms,
                            settings->session_ttl_max_ms);
    }
    if (sessions->n >= settings->sessions) {
        answer->refusal.hint.limit = (char *)(uintptr_t) "session-limit";
        answer->refusal.hint.limit_value = settings->sessions;
        return kv_error_set(&answer->refusal.error,
                            KV_BUSY,
                            "%zu sessions are open (setting session-limit): close some, or wait "
                            "until silent ones have ended",
                            sessions->n);
    }
    if (kv_access_check_share(machine, KV_SHARED_SESSIONS, &answer->refusal) != 0) {
        return KV_BUSY;
    }
    one = kv_sessions_add(sessions, ++sessions->last_id, ttl_ms, 0, request->session_open->ordered);
    kv_access_adopt_session(machine, one);
    kv_sessions_renew(sessions, one, machine->cluster_time_ms);
    kv__session_open_result__init(&answer->result.session_open);
    answer->result.session_open.session_id = one->id;
    answer->result.session_open.ttl_ms = ttl_ms;
    answer->reply.result_case = KV__REPLY__RESULT_SESSION_OPEN;
    answer->reply.session_open = &answer->result.session_open;
    return 0;
}

int kv_run_session_renew(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer)
{
    struct kv_sessions_one *one = NULL;
    int status = kv_access_session(
        machine, request->session_renew->session_id, &one, &answer->refusal.error);

    if (status == 0) {
        kv_sessions_renew(&machine->sessions, one, machine->cluster_time_ms);
    }
    return status;
}

void kv_session_remove(struct kv_machine *machine, struct kv_sessions_one *one)
{
    kv_wait_session_ended(machine, one->id);
    kv_users_count_session(&machine->users, one->owner, -1);
    kv_sessions_remove(&machine->sessions, one);
}

void kv_session_expire(struct kv_machine *machine)
{
    struct kv_sessions_one *one;
    size_t pieces = 0;

    while (pieces < KV_SESSION_EXPIRE_PIECES &&
           (one = kv_sessions_due(&machine->sessions, machine->cluster_time_ms))) {
        pieces += 1 + one->n_replies;
        kv_session_remove(machine, one);
    }
}

int kv_run_session_close(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer)
{
    struct kv_sessions_one *one = NULL;
    int status = kv_access_session(
        machine, request->session_close->session_id, &one, &answer->refusal.error);

    if (status == 0) {
        kv_session_remove(machine, one);
    }
    return status;
}

/* ---------------------------------------------------------------- stamps */

int kv_stamp_validate(const Kv__Request *request,
                      enum kv_command_class cls,
                      struct kv_error *ret_error)
{
    const Kv__SessionStamp *stamp = request->session;

    if (cls != KV_COMMAND_WRITE) {
        return kv_error_set(ret_error, KV_INVALID, "only a write carries the stamp of a session");
    }
    if (kv_command_flags(request) & KV_OF_SESSION) {
        return kv_error_set(
            ret_error, KV_INVALID, "a command about a session carries no stamp of one");
    }
    if (request->command_case == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE) {
        return kv_error_set(
            ret_error, KV_INVALID, "a keepalive carries no stamp: it may be repeated as it is");
    }
    if (stamp->session_id == 0 || stamp->sequence == 0 ||
        stamp->sequence > KV_SESSION_SEQUENCE_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the stamp of session %" PRIu64 " has sequence %" PRIu64
                            ": both begin with 1",
                            stamp->session_id,
                            stamp->sequence);
    }
    if (stamp->sequence <= stamp->acknowledged_through) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "sequence %" PRIu64
                            " is acknowledged by its own stamp (through %" PRIu64 ")",
                            stamp->sequence,
                            stamp->acknowledged_through);
    }
    return 0;
}

struct hash_buffer {
    ProtobufCBuffer base;
    XXH3_state_t *state;
};

static void hash_append(ProtobufCBuffer *buffer, size_t size, const uint8_t *data)
{
    struct hash_buffer *hash = (struct hash_buffer *)(void *)buffer;

    kv_fiber_step();
    (void)XXH3_64bits_update(hash->state, data, size);
}

/* What the node that is asked draws by chance differs between two tries of a request. So does the
 * id of a staging. */
union undrawn {
    Kv__UserSet user_set;
    Kv__AuthSet auth_set;
    Kv__Stage stage;
};

static const ProtobufCMessage *command_of(const Kv__Request *request, union undrawn *copy)
{
    if (request->command_case == KV__REQUEST__COMMAND_USER_SET) {
        copy->user_set = *request->user_set;
        copy->user_set.n_remove_passwords = copy->user_set.n_add_passwords = 0;
        if (copy->user_set.secret_case == KV__USER_SET__SECRET_VERIFIER) {
            copy->user_set.verifier = (char *)(uintptr_t)protobuf_c_empty_string;
        }
        return &copy->user_set.base;
    }
    if (request->command_case == KV__REQUEST__COMMAND_AUTH_SET) {
        copy->auth_set = *request->auth_set;
        copy->auth_set.token_secret.len = 0;
        return &copy->auth_set.base;
    }
    if (request->command_case == KV__REQUEST__COMMAND_STAGE) {
        kv__stage__init(&copy->stage);
        return &copy->stage.base;
    }
    return &request->put->base; /* each is at this place */
}

/* Of the command alone, as protobuf packs it: id, deadline and stamp differ between two tries of a
 * request, and the same message may come in other bytes. */
static uint64_t hash_command(struct kv_machine *machine, const Kv__Request *request)
{
    enum { SMALL_BYTES = 1024 };
    union undrawn copy;
    const ProtobufCMessage *command = command_of(request, &copy);
    const unsigned number = (unsigned)request->command_case;
    struct hash_buffer hash = {{hash_append}, machine->command_hash};
    uint8_t bytes[SMALL_BYTES];

    if (kv_proto_size_in_steps(command) <= sizeof bytes) {
        return XXH3_64bits_withSeed(bytes, kv_proto_pack(command, bytes), number);
    }
    (void)XXH3_64bits_reset_withSeed(hash.state, number);
    (void)protobuf_c_message_pack_to_buffer(command, &hash.base);
    return XXH3_64bits_digest(hash.state);
}

/* Gives an answer that no command made. */
static void reply_error(struct kv_machine *machine,
                        const Kv__Request *request,
                        const struct kv_error *error,
                        kv_machine_reply_fn fn,
                        void *arg)
{
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Hint hint = KV__HINT__INIT;

    if (!fn) {
        return;
    }
    reply.id = request->id;
    reply.code = (Kv__Code)-error->status;
    reply.message = (char *)(uintptr_t)error->message;
    reply.hint = &hint;
    reply.revision = machine->store.revision;
    fn(arg, &reply);
}

/* The session had room for the code only. It holds even if the slot has come here since (H8). */
static void reply_moved(const struct kv_machine *machine,
                        const Kv__Request *request,
                        kv_machine_reply_fn fn,
                        void *arg)
{
    const struct kv_shard_table *table = kv_machine_shard_table(machine);
    struct kv_answer answer;

    kv_answer_init(&answer);
    if (kv_slots_judge(table, request, &answer.refusal) != KV_MOVED) {
        answer.refusal.hint.slot = table ? kv_command_slot(&table->homes, request).slot : 0;
        (void)kv_error_set(
            &answer.refusal.error,
            KV_MOVED,
            "the slot was not served here at the first try: send the request with a new stamp");
    }
    kv_answer_refuse(&answer, KV_MOVED);
    answer.reply.id = request->id;
    answer.reply.revision = machine->store.revision;
    fn(arg, &answer.reply);
}

/* The answer of the time when it was done. */
static void reply_recorded(const struct kv_machine *machine,
                           const Kv__Request *request,
                           const struct kv_sessions_reply *recorded,
                           kv_machine_reply_fn fn,
                           void *arg)
{
    Kv__Reply lost = KV__REPLY__INIT;
    Kv__Reply *reply;
    char message[128];
    char *kept_message;

    if (!fn) {
        return;
    }
    if (recorded->size == 0 && recorded->code == KV__CODE__MOVED) {
        reply_moved(machine, request, fn, arg);
        return;
    }
    if (recorded->size == 0) {
        (void)snprintf(message,
                       sizeof message,
                       "done at revision %" PRId64
                       "; its answer was too large to be kept for a retry",
                       recorded->revision);
        lost.id = request->id;
        lost.code = (Kv__Code)recorded->code;
        lost.revision = recorded->revision;
        lost.message = message;
        fn(arg, &lost);
        return;
    }
    reply = kv__reply__unpack(NULL, recorded->size, recorded->bytes);
    KV_ASSERT(reply);
    reply->id = request->id;
    kept_message = reply->message;
    if (reply->code != KV__CODE__OK && kept_message[0] == '\0') {
        (void)snprintf(message,
                       sizeof message,
                       "%s: so ended the first try of this request, at revision %" PRId64,
                       kv_status_text((int)reply->code),
                       recorded->revision);
        reply->message = message;
    }
    fn(arg, reply);
    reply->message = kept_message;
    kv__reply__free_unpacked(reply, NULL);
}

/* ---------------------------------------------------------------- recording */

static bool has_popped(const Kv__Reply *reply)
{
    return reply->result_case == KV__REPLY__RESULT_LIST_POP ||
           reply->result_case == KV__REPLY__RESULT_SET_POP ||
           reply->result_case == KV__REPLY__RESULT_ZSET_POP;
}

/* A session may exceed its share for a pop, and for the answers after it. Half of the room stays
 * for those within their share. */
static bool has_room(const struct kv_machine *machine,
                     const struct kv_sessions_one *one,
                     const Kv__Reply *reply,
                     size_t size)
{
    uint64_t most = kv_allowance_part(&machine->settings, KV_ALLOWANCE_ANSWERS);

    if (one->reply_bytes + size > KV_SESSION_REPLY_BYTES_MAX) {
        const bool may_exceed = has_popped(reply) || one->reply_bytes > KV_SESSION_REPLY_BYTES_MAX;

        most = may_exceed && kv_machine_version(machine) >= 11 ? most / 2 : 0;
    }
    return kv_sessions_has_room(&machine->sessions, one, size) &&
           machine->sessions.reply_bytes + size <= most;
}

/* Packs the reply without id. */
static struct kv_sessions_reply *
keep(const struct kv_machine *machine, const struct kv_sessions_one *one, Kv__Reply *reply)
{
    const uint64_t id = reply->id;
    /* The reply of a large MULTI needs pauses. That of a served pop must have none. */
    const bool may_pause = reply->result_case == KV__REPLY__RESULT_TXN;
    struct kv_sessions_reply *kept;
    size_t size;

    reply->id = 0;
    size = (may_pause ? kv_proto_size_in_steps : kv_proto_size)(&reply->base);
    kept = kv_sessions_reply_new(has_room(machine, one, reply, size) ? size : 0);
    if (kept->size > 0) {
        (void)(may_pause ? kv_proto_pack_in_steps : kv_proto_pack)(&reply->base, kept->bytes);
    }
    reply->id = id;
    return kept;
}

/* The code alone does not tell which stream or group is missing, what is wrong with a JSON command,
 * or where a slot is. */
static Kv__Hint *kept_hint(const Kv__Reply *reply)
{
    const Kv__Hint *hint = reply->hint;

    return hint && (hint->key.len > 0 || hint->json_error[0] || reply->code == KV__CODE__MOVED)
               ? reply->hint
               : NULL;
}

static Kv__Reply *without_words(struct kv_machine *machine, const Kv__Reply *reply);

/* The errors of operations that failed alone; others are in no result. Transactions are nested at
 * most KV_TXN_DEPTH_MAX deep. */
static Kv__TxnResult *txn_without_words(struct kv_machine *machine, const Kv__TxnResult *txn)
{
    Kv__TxnResult *copy = kv_reply_alloc(machine, sizeof *copy);

    *copy = *txn;
    copy->replies = kv_reply_alloc(machine, txn->n_replies * sizeof(Kv__Reply *));
    for (size_t i = 0; i < txn->n_replies; i++) {
        Kv__Reply *one = txn->replies[i];

        kv_fiber_step();
        copy->replies[i] = one->code != KV__CODE__OK || one->result_case == KV__REPLY__RESULT_TXN
                               ? without_words(machine, one)
                               : one;
    }
    return copy;
}

static Kv__Reply *without_words(struct kv_machine *machine, const Kv__Reply *reply)
{
    Kv__Reply *copy = kv_reply_alloc(machine, sizeof *copy);

    *copy = *reply;
    copy->message = (char *)(uintptr_t)protobuf_c_empty_string;
    copy->hint = kept_hint(reply);
    if (reply->result_case == KV__REPLY__RESULT_TXN) {
        copy->txn = txn_without_words(machine, reply->txn);
    }
    return copy;
}

/* What version 1 kept of an error has its wording, and so have its state hash and snapshots. */
static struct kv_sessions_reply *
keep_unworded(struct kv_machine *machine, const struct kv_sessions_one *one, const Kv__Reply *reply)
{
    Kv__Reply unworded = *reply;

    unworded.message = (char *)(uintptr_t)protobuf_c_empty_string;
    unworded.hint = kept_hint(reply);
    if (reply->result_case == KV__REPLY__RESULT_TXN) {
        unworded.txn = txn_without_words(machine, reply->txn);
    }
    return keep(machine, one, &unworded);
}

void kv_session_keep(struct kv_machine *machine,
                     struct kv_sessions_one *one,
                     uint64_t sequence,
                     uint64_t command_hash,
                     Kv__Reply *reply)
{
    struct kv_sessions_reply *kept = kv_machine_version(machine) >= 2
                                         ? keep_unworded(machine, one, reply)
                                         : keep(machine, one, reply);

    kept->command_hash = command_hash;
    kept->revision = reply->revision;
    kept->code = (uint32_t)reply->code;
    kv_sessions_record(&machine->sessions, one, sequence, kept);
}

struct recording {
    struct kv_machine *machine;
    const Kv__Request *request;
    struct kv_sessions_one *one;
    uint64_t command_hash;
    kv_machine_reply_fn fn;
    void *arg;
};

/* What was just answered: kept, unless it is to be tried again. */
static void record(void *arg, Kv__Reply *reply)
{
    struct recording *recording = arg;
    const struct kv_machine *machine = recording->machine;
    const Kv__Request *request = recording->request;
    enum kv_retry retry = kv_status_retry(-(int)reply->code);

    if (retry == KV_RETRY_OK || retry == KV_RETRY_NEVER) {
        kv_session_keep(recording->machine,
                        recording->one,
                        recording->request->session->sequence,
                        recording->command_hash,
                        reply);
    }
    if (recording->fn) {
        recording->fn(recording->arg, reply);
    } else if (request->by_redis && reply->code == KV__CODE__OK && machine->on_unkept_reply &&
               kv_sessions_reply_of(recording->one, request->session->sequence)->size == 0) {
        machine->on_unkept_reply(machine->on_unkept_reply_arg, request->session, reply);
    }
}

/* May the sequence be run now? It is not done yet. */
static int check_sequence(const struct kv_sessions_one *one,
                          const Kv__SessionStamp *stamp,
                          struct kv_error *ret_error)
{
    uint64_t through = stamp->acknowledged_through > one->acknowledged_through
                           ? stamp->acknowledged_through
                           : one->acknowledged_through;

    if (stamp->sequence <= through) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "sequence %" PRIu64 " of session %" PRIu64
                            " is acknowledged already (through %" PRIu64 "): it is not done again",
                            stamp->sequence,
                            one->id,
                            through);
    }
    if (stamp->sequence - through > KV_SESSION_WINDOW) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "sequence %" PRIu64 " of session %" PRIu64
                            " is more than %u beyond the acknowledged %" PRIu64,
                            stamp->sequence,
                            one->id,
                            KV_SESSION_WINDOW,
                            through);
    }
    if (one->ordered && stamp->sequence - 1 > through &&
        !kv_sessions_reply_of(one, stamp->sequence - 1)) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "sequence %" PRIu64 " of session %" PRIu64
                            ", which is ordered, waits for the one before it",
                            stamp->sequence,
                            one->id);
    }
    return 0;
}

bool kv_execute_stamped(struct kv_machine *machine,
                        const Kv__Request *request,
                        kv_machine_reply_fn fn,
                        void *arg)
{
    const Kv__SessionStamp *stamp = request->session;
    struct recording recording = {.machine = machine, .request = request, .fn = fn, .arg = arg};
    const struct kv_sessions_reply *recorded = NULL;
    struct kv_sessions_one *one = NULL;
    struct kv_error error;
    int status = kv_stamp_validate(request, kv_command_classify(request), &error);

    if (status == 0) {
        status = kv_access_session(machine, stamp->session_id, &one, &error);
    }
    if (status == 0) {
        recording.command_hash = hash_command(machine, request);
        recorded = kv_sessions_reply_of(one, stamp->sequence);
        if (recorded && recorded->command_hash != recording.command_hash) {
            status = kv_error_set(&error,
                                  KV_INVALID,
                                  "sequence %" PRIu64 " of session %" PRIu64
                                  " was another command before: it is not done",
                                  stamp->sequence,
                                  one->id);
        } else if (!recorded) {
            status = check_sequence(one, stamp, &error);
            if (status == 0) {
                status = kv_wait_start(machine, request, recording.command_hash, &error);
            }
        }
    }
    if (status < 0) {
        reply_error(machine, request, &error, fn, arg);
        return true;
    }
    /* All before the answer, with which the request may go. */
    kv_sessions_renew(&machine->sessions, one, machine->cluster_time_ms);
    kv_sessions_acknowledge(&machine->sessions, one, stamp->acknowledged_through);
    kv_wait_acknowledged(machine, one);
    if (recorded) {
        KV_REACHED("session-retry");
        reply_recorded(machine, request, recorded, fn, arg);
        return true;
    }
    if (status == 0) {
        recording.one = one;
        kv_machine_write(machine, request, record, &recording);
    }
    return status == 0;
}
