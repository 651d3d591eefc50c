/* Commands for keys of any type. */
#include "proto/bytes.h"
#include "proto/gates.h"
#include "proto/redis/command.h"

void kv_redis_translate_del(struct kv_redis_call *call)
{
    Kv__Delete *command = kv_redis_ask(call, KV__REQUEST__COMMAND_DELETE, &kv__delete__descriptor);

    if (command) {
        command->keys = kv_redis_keys(call, 1, 1, &command->n_keys);
    }
}

void kv_redis_render_del(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, (int64_t)reply->delete_->deleted);
}

void kv_redis_translate_exists(struct kv_redis_call *call)
{
    Kv__Exists *command = kv_redis_ask(call, KV__REQUEST__COMMAND_EXISTS, &kv__exists__descriptor);

    if (command) {
        command->keys = kv_redis_keys(call, 1, 1, &command->n_keys);
    }
}

void kv_redis_render_exists(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, (int64_t)reply->exists->count);
}

void kv_redis_translate_type(struct kv_redis_call *call)
{
    Kv__TypeOf *command = kv_redis_ask(call, KV__REQUEST__COMMAND_TYPE, &kv__type_of__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

const char *kv_redis_type_name(Kv__Type type, bool is_json)
{
    static const char *const names[] = {
        [KV__TYPE__TYPE_NONE] = "none",
        [KV__TYPE__TYPE_STRING] = "string",
        [KV__TYPE__TYPE_COUNTER] = "string",
        [KV__TYPE__TYPE_HASH] = "hash",
        [KV__TYPE__TYPE_LIST] = "list",
        [KV__TYPE__TYPE_SET] = "set",
        [KV__TYPE__TYPE_ZSET] = "zset",
        [KV__TYPE__TYPE_STREAM] = "stream",
        [KV__TYPE__TYPE_LIMITER] = "limiter", /* of kvd alone */
    };

    if (is_json) {
        return "ReJSON-RL";
    }
    return (size_t)type < sizeof names / sizeof names[0] ? names[type] : "unknown";
}

void kv_redis_render_type(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_text(out, kv_redis_type_name(reply->type->type, reply->type->is_json));
}

void kv_redis_translate_rename(struct kv_redis_call *call)
{
    Kv__Rename *command = kv_redis_ask(call, KV__REQUEST__COMMAND_RENAME, &kv__rename__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->to = kv_redis_key(call, 2);
        command->if_absent = kv_redis_is_variant(call, KV_REDIS_IF_ABSENT);
    }
}

void kv_redis_render_renamenx(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    if (reply->code == KV__CODE__NOT_FOUND) {
        kv_redis_write_error(out, "ERR no such key");
    } else if (reply->code == KV__CODE__EXISTS) {
        kv_redis_write_integer(out, 0);
    } else {
        kv_redis_render_done(call, reply, out);
    }
}

/* False: answered. */
static bool read_database(struct kv_redis_call *call, uint32_t word, int64_t *ret_database)
{
    if (!kv_redis_integer(call, word, ret_database)) {
        return false;
    }
    if (*ret_database < 0 || *ret_database >= KV_REDIS_DATABASES) {
        kv_redis_write_error(call->out, "ERR DB index is out of range");
        return false;
    }
    return true;
}

void kv_redis_translate_copy(struct kv_redis_call *call)
{
    int64_t database = call->database;
    bool replaces = false;
    Kv__Copy *copy;

    for (uint32_t i = 3; i < call->n_words; i++) {
        if (kv_redis_is(call, i, "replace")) {
            replaces = true;
        } else if (!kv_redis_is(call, i, "db") || i + 1 == call->n_words) {
            kv_redis_syntax_error(call);
            return;
        } else if (!read_database(call, ++i, &database)) {
            return;
        }
    }
    if (database == call->database && kv_slice_equal(call->words[1], call->words[2])) {
        kv_redis_write_error(call->out, "ERR source and destination objects are the same");
        return;
    }
    copy = kv_redis_ask(call, KV__REQUEST__COMMAND_COPY, &kv__copy__descriptor);
    if (copy) {
        copy->key = kv_redis_key(call, 1);
        copy->to = kv_redis_key_at(call, (uint8_t)database, 2);
        copy->if_absent = !replaces;
        copy->keep_life = true;
    }
}

void kv_redis_translate_move(struct kv_redis_call *call)
{
    Kv__Rename *command;
    int64_t database;

    if (!read_database(call, 2, &database)) {
        return;
    }
    if (database == call->database) {
        kv_redis_write_error(call->out, "ERR source and destination objects are the same");
        return;
    }
    command = kv_redis_ask(call, KV__REQUEST__COMMAND_RENAME, &kv__rename__descriptor);
    if (command) {
        command->key = kv_redis_key(call, 1);
        command->to = kv_redis_key_at(call, (uint8_t)database, 1);
        command->if_absent = true;
    }
}

void kv_redis_translate_swapdb(struct kv_redis_call *call)
{
    Kv__DatabaseSwap *command;
    int64_t first, second;

    if (!kv_int64_parse(call->words[1], &first)) {
        kv_redis_write_error(call->out, "ERR invalid first DB index");
    } else if (!kv_int64_parse(call->words[2], &second)) {
        kv_redis_write_error(call->out, "ERR invalid second DB index");
    } else if (read_database(call, 1, &first) && read_database(call, 2, &second)) {
        command =
            kv_redis_ask(call, KV__REQUEST__COMMAND_DATABASE_SWAP, &kv__database_swap__descriptor);
        if (command) {
            command->first = (uint32_t)first;
            command->second = (uint32_t)second;
        }
    }
}

/* ---------------------------------------------------------------- object */

/* What is there under the key, with its value. */
void kv_redis_translate_object(struct kv_redis_call *call)
{
    Kv__Range *range = kv_redis_ask(call, KV__REQUEST__COMMAND_RANGE, &kv__range__descriptor);
    Kv__KeyRange *key = range ? kv_redis_alloc(call, sizeof *key) : NULL;

    if (key) {
        kv__key_range__init(key);
        key->start = kv_redis_key(call, 2);
        range->range = key;
        range->with_use = kv_redis_machine_version(call) >= KV_SINCE_KEY_USES;
    }
}

static const char *string_encoding(ProtobufCBinaryData value)
{
    enum { EMBEDDED_BYTES_MAX = 44 };
    int64_t number;

    if (kv_int64_parse(kv_slice_of_proto(value), &number)) {
        return "int";
    }
    return value.len <= EMBEDDED_BYTES_MAX ? "embstr" : "raw";
}

/* The name that redis has for a value of this type and size. */
static const char *encoding_of(const Kv__KeyValue *kv)
{
    enum { PACKED_ELEMENTS_MAX = 128 };
    const bool is_packed = kv->elements <= PACKED_ELEMENTS_MAX;

    switch (kv->type) {
    case KV__TYPE__TYPE_STRING:
        return kv->elements > 0 ? "raw" : string_encoding(kv->value);
    case KV__TYPE__TYPE_COUNTER:
        return "int";
    case KV__TYPE__TYPE_LIST:
        return is_packed ? "listpack" : "quicklist";
    case KV__TYPE__TYPE_ZSET:
        return is_packed ? "listpack" : "skiplist";
    case KV__TYPE__TYPE_HASH:
    case KV__TYPE__TYPE_SET:
        return is_packed ? "listpack" : "hashtable";
    default:
        return kv_redis_type_name(kv->type, false);
    }
}

void kv_redis_render_object(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const Kv__KeyUse *use = reply->range->use;

    if (reply->range->n_kvs == 0) {
        kv_redis_write_nil(out);
    } else if (kv_redis_is_variant(call, KV_REDIS_ENCODING)) {
        kv_redis_write_string(out, encoding_of(reply->range->kvs[0]));
    } else if (kv_redis_is_variant(call, KV_REDIS_FREQUENCY) && use && use->has_frequency) {
        kv_redis_write_integer(out, use->frequency);
    } else if (kv_redis_is_variant(call, KV_REDIS_FREQUENCY)) {
        kv_redis_write_error(
            out,
            "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please "
            "note that when switching between policies at runtime LRU and LFU data will take some "
            "time to adjust.");
    } else if (kv_redis_is_variant(call, KV_REDIS_COUNTS)) {
        kv_redis_write_integer(out, 1);
    } else {
        kv_redis_write_integer(out, use ? (int64_t)(use->idle_ms / 1000) : 0);
    }
}

/* The size is exact, so SAMPLES has no effect. */
void kv_redis_translate_memory_usage(struct kv_redis_call *call)
{
    Kv__KeySize *command;
    int64_t samples;

    if (call->n_words != 3 && (call->n_words != 5 || !kv_redis_is(call, 3, "samples"))) {
        kv_redis_syntax_error(call);
        return;
    }
    if (call->n_words == 5 && !kv_redis_integer(call, 4, &samples)) {
        return;
    }
    command = kv_redis_ask(call, KV__REQUEST__COMMAND_KEY_SIZE, &kv__key_size__descriptor);
    if (command) {
        command->key = kv_redis_key(call, 2);
    }
}

/* ---------------------------------------------------------------- of many commands */

void kv_redis_render_ok(const struct kv_redis_call *call,
                        const Kv__Reply *reply,
                        struct kv_redis_out *out)
{
    (void)call;
    (void)reply;
    kv_redis_write_text(out, "OK");
}

void kv_redis_render_one(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    (void)call;
    (void)reply;
    kv_redis_write_integer(out, 1);
}

void kv_redis_render_done(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    /* rename, copy, expire and persist have the same result. */
    kv_redis_write_integer(out, reply->persist->done);
}
