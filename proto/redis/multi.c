/* Transactions. Commands between MULTI and EXEC are kept as words and translated by EXEC, all into
 * one transaction of kv.proto: so what one of them changes of the connection holds for the next. */
#include "proto/bytes.h"
#include "proto/redis/access.h"
#include "proto/redis/cursors.h"
#include "proto/redis/shards.h"

#include "common/budget.h"
#include "common/math/min_max.h"
#include "proto/commands.h"
#include "proto/gates.h"

#include <inttypes.h>
#include <string.h>

enum {
    /* Of a watched key: its revision, its size. An absent key has that of the store, negated. */
    WATCHED_HEAD_BYTES = 12,
    /* Of a transaction that is rendered at once: each is held against all patterns. */
    QUICK_MESSAGES_MAX = 32,
    /* Of a transaction that the core tries to read: the checks of a request have no pauses. */
    QUICK_COMMANDS_MAX = 8 * KV_READ_ELEMENTS,
    /* Of a long word, between two places where its copy may pause. */
    COPY_STEP_BYTES = KV_MIB,
};

/* In place of a revision. */
#define FAILED INT64_MIN

/* ---------------------------------------------------------------- multi and what follows */

/* A word, or a key, with its size before it. */
static int append_bytes(struct kv_buf *buf, struct kv_slice bytes)
{
    uint8_t *p = kv_buf_reserve(buf, 4 + bytes.size);

    if (!p) {
        return KV_TOO_LARGE;
    }
    kv_put_u32(p, (uint32_t)bytes.size);
    for (size_t at = 0; at < bytes.size; at += COPY_STEP_BYTES) {
        const size_t size = kv_min_size(bytes.size - at, COPY_STEP_BYTES);

        memcpy(p + 4 + at, bytes.data + at, size);
        kv_fiber_step_by(size / KV_FIBER_STEP_BYTES);
    }
    buf->size += 4 + bytes.size;
    return 0;
}

static struct kv_slice take_bytes(const uint8_t **p)
{
    const struct kv_slice bytes = kv_slice_of(*p + 4, kv_get_u32(*p));

    *p += 4 + bytes.size;
    return bytes;
}

static uint64_t commands_max(const struct kv_redis_client *client)
{
    return kv_min_u64(
        kv_max_u64(client->allowance_bytes / KV_REDIS_QUEUED_COMMAND_BYTES, KV_REDIS_QUEUED_MIN),
        KV_REDIS_QUEUED_MAX);
}

/* The node holds a staged transaction twice: as its queue, and packed. */
static uint64_t bytes_max(const struct kv_redis_client *client)
{
    const uint64_t unstaged = kv_min_u64(
        kv_max_u64(client->allowance_bytes / KV_REDIS_QUEUED_BYTE_BYTES, KV_REDIS_QUEUED_BYTES_MIN),
        KV_REDIS_QUEUED_BYTES_MAX);

    return client->long_bytes_max == 0
               ? unstaged
               : kv_max_u64(unstaged,
                            kv_min_u64(kv_budget_client_share() / 2, KV_REDIS_LONG_BYTES_MAX));
}

static int queue_words(struct kv_redis_client *client, const struct kv_redis_call *call)
{
    const size_t before = client->queued.size;
    uint8_t *p;
    int status;

    /* The clients' share may have shrunk since the first command. */
    client->queued.max_size = kv_max_u64(bytes_max(client), client->queued.capacity);
    p = kv_buf_reserve(&client->queued, 4);
    status = p && client->n_queued < commands_max(client) ? 0 : KV_TOO_LARGE;
    if (status == 0) {
        kv_put_u32(p, call->n_words);
        client->queued.size += 4;
    }
    for (uint32_t i = 0; i < call->n_words && status == 0; i++) {
        status = append_bytes(&client->queued, call->words[i]);
    }
    if (status != 0) {
        client->queued.size = before;
    }
    return status;
}

/* A password is not kept until EXEC. Without users AUTH and HELLO have none that counts. */
static bool has_password(const struct kv_redis_call *call)
{
    return kv_redis_has_trait(call->command, KV_REDIS_HAS_PASSWORD) ||
           (call->client->users.exist && kv_redis_logs_in(call));
}

static bool lacks_space(const struct kv_redis_call *call)
{
    return call->client->adds_data && call->host->is_overfull && call->host->is_overfull(call);
}

bool kv_redis_queue(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;

    if (kv_redis_has_trait(call->command, KV_REDIS_RUNS_IN_MULTI)) {
        return false;
    }
    if (kv_redis_has_flag(call->command, KV_REDIS_FLAG_NO_MULTI) || has_password(call) ||
        kv_redis_has_trait(call->command, KV_REDIS_CHANGES_TOPICS)) {
        client->aborted = true;
        kv_redis_write_error(call->out, "ERR Command not allowed inside a transaction");
        return true;
    }
    if (!kv_redis_route_queued(call)) {
        client->aborted = true;
        return true;
    }
    client->adds_data =
        client->adds_data || kv_redis_has_flag(call->command, KV_REDIS_FLAG_DENYOOM);
    if (lacks_space(call)) {
        client->aborted = true;
        kv_redis_write_error(call->out, KV_REDIS_OOM);
        return true;
    }
    call->is_queued = call->input.size > KV_REDIS_COMMAND_BYTES_MAX;
    if (call->is_queued) {
        kv_redis_translate_slice(call);
    } else {
        kv_redis_queue_words(call);
    }
    return true;
}

void kv_redis_queue_words(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;

    if (queue_words(client, call) != 0) {
        client->aborted = true;
        kv_redis_write_error(call->out,
                             "ERR a transaction has at most %" PRIu64 " commands and %" PRIu64
                             " bytes: send it in parts, or give the nodes more memory",
                             commands_max(client),
                             (uint64_t)client->queued.max_size);
        return;
    }
    client->n_queued++;
    if (!(kv_redis_has_trait(call->command, KV_REDIS_WALKS) ||
          kv_redis_has_trait(call->command, KV_REDIS_RUNS_SCRIPT)) ||
        !kv_redis_fetch_place(call)) {
        kv_redis_write_text(call->out, "QUEUED");
    } else if (!call->request) {
        client->aborted = true;
    }
}

void kv_redis_translate_multi(struct kv_redis_call *call)
{
    if (call->client->in_multi) {
        kv_redis_write_error(call->out, "ERR MULTI calls can not be nested");
        return;
    }
    call->client->in_multi = true;
    kv_redis_write_text(call->out, "OK");
}

/* Keeps little memory for the next time. */
static void empty(struct kv_buf *buf)
{
    enum { KEEP_BYTES = 4096 };

    kv_buf_clear(buf);
    if (buf->capacity > KEEP_BYTES) {
        kv_buf_deinit(buf);
    }
}

static void leave_multi(struct kv_redis_client *client)
{
    client->in_multi = client->aborted = client->adds_data = client->queues_select = false;
    client->lacks_memory = false;
    client->n_queued = 0;
    empty(&client->queued);
}

void kv_redis_forget(struct kv_redis_client *client)
{
    leave_multi(client);
    empty(&client->watched);
}

void kv_redis_translate_discard(struct kv_redis_call *call)
{
    if (!call->client->in_multi) {
        kv_redis_write_error(call->out, "ERR DISCARD without MULTI");
        return;
    }
    kv_redis_forget(call->client);
    kv_redis_write_text(call->out, "OK");
}

/* ---------------------------------------------------------------- exec */

/* Translates one command of the queue; what it answers at once is kept. */
static struct kv_redis_call *
translate_part(struct kv_redis_call *exec, const uint8_t **p, struct kv_buf *answers)
{
    struct kv_redis_out out = {.to = answers};
    struct kv_redis_words words = {.n = kv_get_u32(*p)};
    struct kv_redis_call *part;

    *p += 4;
    words.words = kv_arena_alloc(exec->arena, words.n * sizeof *words.words);
    if (!words.words) {
        return NULL;
    }
    for (uint32_t i = 0; i < words.n; i++) {
        words.words[i] = take_bytes(p);
    }
    kv_buf_clear(answers);
    exec->client->runs_exec = true;
    part = kv_redis_translate(exec->client, exec->arena, &words, &out);
    exec->client->runs_exec = false;
    if (!part || out.status != 0) {
        return NULL;
    }
    if (part->request && !(kv_command_flags(part->request) & KV_IN_TXN)) {
        part->request = NULL;
        part->meets_limit = true;
        kv_redis_write_error(&out, "ERR the command is not possible in a transaction");
    }
    if (part->request) {
        kv_command_wait_not(part->request);
        part->request->serializable = false; /* the transaction says it for all */
    }
    part->answer =
        kv_slice_of(kv_arena_copy(exec->arena, answers->data, answers->size), answers->size);
    return part->answer.data || answers->size == 0 ? part : NULL;
}

/* The commands of an EXEC that are not translated yet. */
struct rest {
    const uint8_t *words;
    uint32_t n;
    size_t answer_bytes; /* of the others, which have had their answer at once */
};

/* Returns the queued words in the arena, or NULL. A large queue moves there without a copy. */
static const uint8_t *take_queue(struct kv_buf *queued, struct kv_arena *arena)
{
    const uint8_t *words = queued->data;

    if (queued->size <= KV_COPY_BYTES_MAX) {
        return kv_arena_copy(arena, queued->data, queued->size);
    }
    if (kv_arena_adopt(arena, queued->data, queued->size) != 0) {
        return NULL;
    }
    kv_buf_init(queued, queued->max_size);
    return words;
}

/* Takes the queue from the client. False: no memory. */
static bool begin_parts(struct kv_redis_call *exec)
{
    struct kv_redis_client *client = exec->client;
    struct rest *rest = kv_arena_alloc(exec->arena, sizeof *rest);

    if (!rest) {
        return false;
    }
    exec->input.size = client->queued.size;
    exec->input.data = take_queue(&client->queued, exec->arena);
    *rest = (struct rest){.words = exec->input.data, .n = client->n_queued};
    leave_multi(client);
    client->exec_steps = 0;
    exec->memo = rest;
    exec->parts = kv_arena_alloc(exec->arena, (rest->n + 1) * sizeof(struct kv_redis_call *));
    exec->part_rows = kv_arena_alloc(exec->arena, (rest->n + 1) * sizeof *exec->part_rows);
    return rest->words && exec->parts && exec->part_rows;
}

static bool lacks_memory(const struct rest *rest)
{
    return rest->answer_bytes > KV_CONNECTION_SHORT_BYTES && kv_budget_calls_for(KV_SHED_CLIENTS);
}

/* Translates commands until none is left or the time is over. KV_BUSY, KV_TOO_LARGE. */
static int translate_parts(struct kv_redis_call *exec)
{
    const uint64_t pause_ns = exec->client->pause_ns;
    struct rest *rest = exec->memo;
    struct kv_buf answers;
    int status = 0;

    kv_buf_init(&answers, KV_REPLY_FRAME_BYTES_MAX);
    exec->is_partial = false;
    while (rest->n > 0 && status == 0 && !exec->is_partial) {
        struct kv_redis_call *part = translate_part(exec, &rest->words, &answers);

        exec->parts[exec->n_parts++] = part;
        exec->part_meets_limit |= part && part->meets_limit;
        rest->n--;
        rest->answer_bytes += answers.size;
        status = !part                                              ? KV_BUSY
                 : rest->answer_bytes > KV_CONNECTION_OUT_BYTES_MAX ? KV_TOO_LARGE
                                                                    : 0;
        status = kv_fiber_is_abandoned() || lacks_memory(rest) ? KV_BUSY : status;
        exec->is_partial = status == 0 && pause_ns > 0 && exec->host->now_ns() >= pause_ns;
    }
    kv_buf_deinit(&answers);
    return status;
}

static void
set_operand(const struct kv_redis_client *client, int64_t revision, Kv__Compare *compare)
{
    if (revision > 0 || client->lacks_absent_since) {
        compare->operand_case = KV__COMPARE__OPERAND_MOD_REVISION;
        compare->mod_revision = revision > 0 ? revision : 0;
    } else {
        compare->operand_case = KV__COMPARE__OPERAND_ABSENT_SINCE;
        compare->absent_since = -revision;
    }
}

/* Each watched key is as it was: a compare of the transaction. */
static bool add_compares(struct kv_redis_call *exec, Kv__Txn *txn)
{
    const struct kv_buf *watched = &exec->client->watched;
    const uint8_t *p = kv_arena_copy(exec->arena, watched->data, watched->size);
    const uint8_t *end = p + watched->size;
    size_t n = 0;

    for (const uint8_t *q = p; q && q < end; n++) {
        q += 8;
        (void)take_bytes(&q);
    }
    txn->compares = kv_arena_alloc(exec->arena, (n + 1) * sizeof *txn->compares);
    while (p && txn->compares && p < end) {
        struct {
            Kv__Compare compare;
            Kv__KeyRange range;
        } *one = kv_arena_alloc(exec->arena, sizeof *one);
        struct kv_slice key;

        if (!one) {
            return false;
        }
        kv__compare__init(&one->compare);
        kv__key_range__init(&one->range);
        one->compare.range = &one->range;
        set_operand(exec->client, (int64_t)kv_get_u64(p), &one->compare);
        p += 8;
        key = take_bytes(&p);
        one->range.start = kv_proto_of_slice(key);
        txn->compares[txn->n_compares++] = &one->compare;
    }
    return p && txn->compares;
}

/* Watched keys are looked at even when no command needs the store. */
static void ask_txn(struct kv_redis_call *exec)
{
    Kv__Txn *txn = kv_redis_ask(exec, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);

    if (txn) {
        txn->then = kv_redis_alloc(exec, (exec->n_parts + 1) * sizeof *txn->then);
    }
    if (!txn || !txn->then) {
        return;
    }
    /* A command that fails leaves the others done. */
    txn->each_alone = true;
    for (uint32_t i = 0; i < exec->n_parts; i++) {
        kv_fiber_step();
        if (exec->parts[i]->request) {
            txn->then[txn->n_then++] = exec->parts[i]->request;
        }
    }
    if (exec->client->watched.size > 0 && !add_compares(exec, txn)) {
        kv_redis_refuse(exec, KV_BUSY, "the server has no memory for a transaction", "");
    }
}

static void render_parts(const struct kv_redis_call *exec,
                         const Kv__TxnResult *result,
                         struct kv_redis_out *out)
{
    size_t n = 0;

    kv_redis_write_array(out, exec->n_parts);
    for (uint32_t i = 0; i < exec->n_parts; i++) {
        const struct kv_redis_call *part = exec->parts[i];

        if (part->request) {
            out->protocol = part->protocol;
            kv_redis_render(part, result->replies[n++], out);
        } else {
            kv_redis_write_raw(out, part->answer);
        }
    }
}

/* False: it is answered. */
static bool may_exec(struct kv_redis_call *call)
{
    if (!call->client->in_multi) {
        kv_redis_write_error(call->out, "ERR EXEC without MULTI");
        return false;
    }
    if (call->client->aborted) {
        kv_redis_forget(call->client);
        kv_redis_write_error(call->out,
                             "EXECABORT Transaction discarded because of previous errors.");
        return false;
    }
    if (call->client->lacks_memory) {
        kv_redis_forget(call->client);
        kv_redis_refuse(call, KV_BUSY, "other large transactions take the node's memory", "");
        return false;
    }
    if (lacks_space(call)) {
        kv_redis_forget(call->client);
        kv_redis_write_error(call->out, KV_REDIS_EXEC_ABORT KV_REDIS_OOM);
        return false;
    }
    return true;
}

/* Redis would run the command, and the later ones may rely on that. */
static void refuse_all(struct kv_redis_call *exec, const struct kv_redis_call *refused)
{
    const struct kv_slice error = kv_slice_of(refused->answer.data + 1, refused->answer.size - 3);

    kv_redis_write_error(
        exec->out, KV_REDIS_EXEC_ABORT "%.*s", (int)error.size, (const char *)error.data);
}

static void end_parts(struct kv_redis_call *exec)
{
    const struct rest *rest = exec->memo;
    const struct kv_redis_call *refused = NULL;
    bool needs_store = exec->client->watched.size > 0, writes = false;
    uint32_t n_messages = 0;

    for (uint32_t i = 0; i < exec->n_parts; i++) {
        const struct kv_redis_call *part = exec->parts[i];

        kv_fiber_step();
        refused = !refused && part->meets_limit ? part : refused;
        writes = writes || (part->request && kv_command_writes(part->request));
        exec->is_long = exec->is_long || part->is_long;
        exec->part_rows[i] = (uint16_t)kv_redis_command_row(part->command);
        exec->has_client_pause |= !part->request && part->has_run &&
                                  strcmp(kv_redis_name_of_command(part), "client|pause") == 0;
        needs_store = needs_store || part->request;
        n_messages += part->command && kv_redis_has_trait(part->command, KV_REDIS_PUBLISHES);
    }
    exec->is_long = exec->is_long || rest->answer_bytes > KV_NET_RENDER_BYTES ||
                    n_messages > QUICK_MESSAGES_MAX || exec->n_parts > QUICK_COMMANDS_MAX;
    if (refused && writes && exec->client->machine_version >= KV_SINCE_WHOLE_MULTI) {
        refuse_all(exec, refused);
    } else if (needs_store) {
        ask_txn(exec);
    } else {
        render_parts(exec, NULL, exec->out);
    }
}

void kv_redis_translate_exec(struct kv_redis_call *call)
{
    int status;

    if (!call->is_partial && !may_exec(call)) {
        return;
    }
    status = call->is_partial || begin_parts(call) ? translate_parts(call) : KV_BUSY;
    if (call->is_partial) {
        return;
    }
    if (status == 0) {
        end_parts(call);
    } else if (status == KV_TOO_LARGE) {
        kv_redis_write_error(call->out,
                             "ERR the answers of the transaction exceed %llu bytes: no key was "
                             "changed; send fewer commands in one",
                             KV_CONNECTION_OUT_BYTES_MAX);
    } else {
        kv_redis_refuse(call, KV_BUSY, "the server has no memory for a transaction", "");
    }
    kv_redis_forget(call->client);
}

void kv_redis_render_exec(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    if (reply->txn->succeeded) {
        render_parts(call, reply->txn, out);
    } else {
        kv_redis_write_nil_array(out);
    }
}

/* ---------------------------------------------------------------- watch */

/* What is there under the key now, without its value. */
static Kv__Request *make_look(struct kv_redis_call *call, ProtobufCBinaryData key)
{
    struct {
        Kv__Request request;
        Kv__Range range;
        Kv__KeyRange keys;
    } *look = kv_redis_alloc(call, sizeof *look);

    if (!look) {
        return NULL;
    }
    kv__request__init(&look->request);
    kv__range__init(&look->range);
    kv__key_range__init(&look->keys);
    look->request.command_case = KV__REQUEST__COMMAND_RANGE;
    look->request.range = &look->range;
    look->range.range = &look->keys;
    look->range.keys_only = true;
    look->keys.start = key;
    return &look->request;
}

/* Notes the key; its revision comes with the answer. */
static bool note_watched(struct kv_redis_call *call, ProtobufCBinaryData key)
{
    struct kv_buf *watched = &call->client->watched;
    uint8_t *p = kv_buf_reserve(watched, WATCHED_HEAD_BYTES + key.len);

    if (!p) {
        kv_redis_refuse(call, KV_TOO_LARGE, "WATCH has too many keys for one connection", "");
        return false;
    }
    kv_put_u64(p, 0);
    kv_put_u32(p + 8, (uint32_t)key.len);
    if (key.len > 0) {
        memcpy(p + WATCHED_HEAD_BYTES, key.data, key.len);
    }
    watched->size += WATCHED_HEAD_BYTES + key.len;
    return true;
}

void kv_redis_translate_watch(struct kv_redis_call *call)
{
    const uint32_t n = call->n_words - 1;
    const size_t before = call->client->watched.size;
    Kv__Txn *txn;

    if (call->client->in_multi) {
        kv_redis_write_error(call->out, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    if (!txn) {
        return;
    }
    call->revisions = kv_redis_alloc(call, (n + 1) * sizeof *call->revisions);
    txn->then = kv_redis_alloc(call, n * sizeof *txn->then);
    for (uint32_t i = 0; txn->then && call->request && i < n; i++) {
        const ProtobufCBinaryData key = kv_redis_key(call, i + 1);

        txn->then[txn->n_then++] = make_look(call, key);
        if (call->request && !note_watched(call, key)) {
            break;
        }
    }
    if (!call->request || !call->revisions) {
        call->client->watched.size = before;
        return;
    }
    call->is_lesson = true;
    call->options = (uint32_t)before;
    call->revisions[0] = FAILED;
}

void kv_redis_render_watch(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    for (size_t i = 0; i < reply->txn->n_replies; i++) {
        const Kv__RangeResult *range = reply->txn->replies[i]->range;

        call->revisions[i] = range->n_kvs > 0 ? range->kvs[0]->mod_revision : -reply->revision;
    }
    kv_redis_write_text(out, "OK");
}

void kv_redis_learn(struct kv_redis_client *client, const struct kv_redis_call *call)
{
    if (!call->revisions) {
        return;
    }
    uint8_t *p = client->watched.data + call->options;

    if (call->revisions[0] == FAILED) {
        client->watched.size = call->options;
        return;
    }
    for (uint32_t i = 0; i + 1 < call->n_words; i++) {
        kv_put_u64(p, (uint64_t)call->revisions[i]);
        p += WATCHED_HEAD_BYTES + kv_get_u32(p + 8);
    }
}

void kv_redis_translate_unwatch(struct kv_redis_call *call)
{
    empty(&call->client->watched);
    kv_redis_write_text(call->out, "OK");
}
