/* DUMP and RESTORE: the payloads of redis, as the content of a key. */
#include "common/assert.h"
#include "proto/gates.h"
#include "proto/redis/command.h"
#include "proto/redis/rdb/rdb.h"

void kv_redis_translate_dump(struct kv_redis_call *call)
{
    Kv__Dump *command = kv_redis_ask(call, KV__REQUEST__COMMAND_DUMP, &kv__dump__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_dump(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    struct kv_buf payload;
    int status;

    kv_buf_init(&payload, 2 * KV_WHOLE_BYTES_MAX);
    status = kv_rdb_write_value(reply->dump, &payload);
    out->steps += reply->dump->is_json ? reply->dump->value.len * KV_RDB_DOCUMENT_BYTE_STEPS : 0;
    if (status == KV_NO_MEMORY && call->host->is_of_machine) {
        kv_out_of_memory("a call of a script");
    }
    if (status == 0) {
        kv_redis_write_bulk(out, kv_slice_of(payload.data, payload.size));
    } else {
        kv_redis_write_error(out, "ERR the server has no memory for the payload");
    }
    kv_buf_deinit(&payload);
}

struct options {
    bool replaces, is_absolute;
};

/* Checks IDLETIME or FREQ, of which kvd keeps neither. False: answered. */
static bool read_usage(struct kv_redis_call *call, uint32_t word)
{
    enum { FREQUENCY_MAX = 255 };
    const bool is_idle = kv_redis_is(call, word, "idletime");
    int64_t number;

    if (!kv_redis_integer(call, word + 1, &number)) {
        return false;
    }
    if (number >= 0 && (is_idle || number <= FREQUENCY_MAX)) {
        return true;
    }
    kv_redis_write_error(call->out,
                         is_idle ? "ERR Invalid IDLETIME value, must be >= 0"
                                 : "ERR Invalid FREQ value, must be >= 0 and <= 255");
    return false;
}

/* False: answered. */
static bool read_options(struct kv_redis_call *call, struct options *options)
{
    const char *usage = NULL;

    for (uint32_t i = 4; i < call->n_words; i++) {
        const char *name = kv_redis_is(call, i, "idletime") ? "idletime" : "freq";

        if (kv_redis_is(call, i, "replace")) {
            options->replaces = true;
        } else if (kv_redis_is(call, i, "absttl")) {
            options->is_absolute = true;
        } else if (!kv_redis_is(call, i, name) || !kv_redis_is(call, i, usage ? usage : name) ||
                   i + 1 == call->n_words) {
            kv_redis_syntax_error(call);
            return false;
        } else if (!read_usage(call, i++)) {
            return false;
        } else {
            usage = name;
        }
    }
    return true;
}

struct whole {
    struct kv_arena *arena;
    Kv__Content *content;
};

static int take_whole(void *arg, Kv__Content *piece, bool is_last, struct kv_error *ret_error)
{
    struct whole *whole = arg;

    whole->content = piece;
    if (!is_last || piece->value.len > KV_REQUEST_BYTES_MAX) {
        return kv_error_set(ret_error, KV_TOO_LARGE, "it is too large for one request");
    }
    if (piece->value.len <= KV_VALUE_BYTES_MAX) {
        return 0;
    }
    piece->value.data = kv_arena_copy(whole->arena, piece->value.data, piece->value.len);
    return piece->value.data ? 0 : kv_error_set(ret_error, KV_NO_MEMORY, "no memory for its bytes");
}

/* A small payload may expand to much work. So scripts pay for it, the commands of an EXEC share a
 * limit, and a pipeline runs such a command alone, between the turns of other connections. */
static void account(struct kv_redis_call *call, uint64_t steps)
{
    if (call->host->is_of_machine) {
        call->out->steps += steps;
    } else if (call->client->runs_exec) {
        call->client->exec_steps += steps;
    }
    call->is_long |= steps > KV_PIPELINE_GROUP_BYTES;
}

/* Returns `most`, or less if a script has no room for so many of this size. */
static size_t fitting(const struct kv_redis_out *out, uint64_t most, uint64_t bytes_each)
{
    const uint64_t n = out->room_bytes / bytes_each + 1;

    return out->room_bytes > 0 && n < most ? n : most;
}

/* False: the version or the checksum is wrong. */
static bool open_payload(const struct kv_redis_call *call, struct kv_slice *body, unsigned *version)
{
    struct kv_error why;

    if (kv_rdb_open_payload(call->words[3], body, version, &why) != 0) {
        return false;
    }
    if (!kv_redis_is_before(call, KV_REDIS_8_VERSION)) {
        return true;
    }
    /* The release takes the version of redis 8.6, but only the types of 7.4. */
    if (*version == KV_RDB_REDIS_8_6) {
        *version = KV_RDB_REDIS_7_4;
    }
    return *version <= KV_RDB_REDIS_7_4 || *version == KV_RDB_VALKEY_9;
}

/* Returns the content of the payload, or NULL and the answer in ret_error. */
static Kv__Content *read_payload(struct kv_redis_call *call, struct kv_error *ret_error)
{
    /* An element takes a struct and its place in a growing array. A byte is expanded and copied. */
    const size_t n_elements = fitting(call->out, KV_WORK_ELEMENTS_MAX, 256);
    const size_t n_bytes = fitting(call->out, KV_REQUEST_BYTES_MAX, 3);
    struct whole whole = {.arena = call->arena};
    /* Scripts keep the limit of their releases, and with it their steps and memory. */
    const struct kv_rdb_sink sink = {call->arena,
                                     n_elements,
                                     n_bytes,
                                     take_whole,
                                     &whole,
                                     !call->host->is_of_machine,
                                     !kv_redis_is_before(call, KV_JSON_VERSION)};
    struct kv_error why;
    struct kv_slice body;
    unsigned version;
    uint64_t steps;
    int status;

    if (!open_payload(call, &body, &version)) {
        kv_error_set(ret_error, KV_INVALID, "DUMP payload version or checksum are wrong");
        return NULL;
    }
    if (call->client->runs_exec && call->client->exec_steps > KV_RDB_EXEC_STEPS_MAX) {
        kv_error_set(ret_error, KV_TOO_LARGE, "the payloads are too large for one transaction");
        return NULL;
    }
    status = kv_rdb_read_value(body, version, n_bytes, &sink, &steps, &why);
    if (status == KV_NO_MEMORY && call->host->is_of_machine) {
        kv_out_of_memory("a call of a script");
    }
    account(call, steps);
    if (status == KV_TOO_LARGE &&
        (n_elements < KV_WORK_ELEMENTS_MAX || n_bytes < KV_REQUEST_BYTES_MAX)) {
        call->out->lacks_room = true;
    }
    if (status == KV_CORRUPT) {
        kv_error_set(ret_error, status, "Bad data format");
    } else if (status != 0) {
        kv_error_set(ret_error, status, "the value cannot be restored: %s", why.message);
    } else if (whole.content->is_json && call->client->lacks_json) {
        status = kv_error_set(ret_error, KV_UNSUPPORTED, KV_RDB_DOCUMENT_TOO_EARLY);
    }
    return status == 0 ? whole.content : NULL;
}

/* Redis says BUSYKEY before it looks at the time and the payload. So a command with such a fault
 * and without REPLACE asks whether the key exists, and `render` chooses the error. */
static void refuse(struct kv_redis_call *call, const struct options *options, const char *fault)
{
    const size_t size = kv_slice_str(fault).size + 1;
    Kv__TypeOf *command;

    call->memo = options->replaces ? NULL : kv_arena_copy(call->arena, fault, size);
    if (!call->memo) {
        kv_redis_write_error(call->out, "ERR %s", fault);
        return;
    }
    command = kv_redis_ask(call, KV__REQUEST__COMMAND_TYPE, &kv__type_of__descriptor);
    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_translate_restore(struct kv_redis_call *call)
{
    struct options options = {0};
    struct kv_error error;
    Kv__Restore *command;
    Kv__Content *content;
    int64_t time_ms;

    if (!read_options(call, &options)) {
        return;
    }
    if (!kv_int64_parse(call->words[2], &time_ms)) {
        refuse(call, &options, "value is not an integer or out of range");
        return;
    }
    if (time_ms < 0) {
        refuse(call, &options, "Invalid TTL value, must be >= 0");
        return;
    }
    content = read_payload(call, &error);
    if (!content && error.status == KV_TOO_LARGE &&
        !kv_redis_is_before(call, KV_SINCE_WHOLE_MULTI)) {
        kv_redis_refuse(call, error.status, error.message, "");
        return;
    }
    if (!content) {
        refuse(call, &options, error.message);
        return;
    }
    command = kv_redis_ask(call, KV__REQUEST__COMMAND_RESTORE, &kv__restore__descriptor);
    if (!command) {
        return;
    }
    command->key = kv_redis_key(call, 1);
    command->content = content;
    if (content->value.len > KV_VALUE_BYTES_MAX) {
        command->tail.data = content->value.data + KV_VALUE_BYTES_MAX;
        command->tail.len = content->value.len - KV_VALUE_BYTES_MAX;
        content->value.len = KV_VALUE_BYTES_MAX;
    }
    command->if_absent = !options.replaces;
    if (time_ms > 0 && options.is_absolute) {
        command->expiry_case = KV__RESTORE__EXPIRY_UNTIL_MS;
        command->until_ms = (uint64_t)time_ms;
    } else if (time_ms > 0) {
        command->expiry_case = KV__RESTORE__EXPIRY_TTL_MS;
        command->ttl_ms = (uint64_t)time_ms;
    }
}

void kv_redis_render_restore(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const bool is_refused = reply->result_case == KV__REPLY__RESULT_TYPE;

    if (reply->code == KV__CODE__EXISTS ||
        (is_refused && reply->type->type != KV__TYPE__TYPE_NONE)) {
        kv_redis_write_error(out, "BUSYKEY Target key name already exists.");
    } else if (is_refused) {
        kv_redis_write_error(out, "ERR %s", (const char *)call->memo);
    } else if (reply->code != KV__CODE__OK) {
        kv_redis_write_error(out, "ERR Bad data format");
    } else {
        kv_redis_write_text(out, "OK");
    }
}
