/* Hashes: fields with values. */
#include "proto/redis/data/elements.h"

/* ---------------------------------------------------------------- changes */

static bool add_fields(struct kv_redis_call *call, Kv__HashSet *set)
{
    const uint32_t n = (call->n_words - 2) / 2;
    Kv__HashField *fields = kv_redis_alloc(call, n * sizeof *fields);

    set->fields = fields ? kv_redis_alloc(call, n * sizeof *set->fields) : NULL;
    for (uint32_t i = 0; set->fields && i < n; i++) {
        kv__hash_field__init(&fields[i]);
        fields[i].name = kv_redis_bytes(call, 2 * i + 2);
        fields[i].value = kv_redis_bytes(call, 2 * i + 3);
        set->fields[set->n_fields++] = &fields[i];
    }
    return set->fields != NULL;
}

static Kv__HashSet *ask_set(struct kv_redis_call *call)
{
    Kv__HashSet *set;

    if (call->n_words % 2 != 0) {
        kv_redis_arity_error(call);
        return NULL;
    }
    set = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_SET, &kv__hash_set__descriptor);
    if (!set || !add_fields(call, set)) {
        return NULL;
    }
    set->key = kv_redis_key(call, 1);
    return set;
}

/* hset, hmset */
void kv_redis_translate_hset(struct kv_redis_call *call)
{
    (void)ask_set(call);
}

void kv_redis_translate_hsetnx(struct kv_redis_call *call)
{
    Kv__HashSet *set = ask_set(call);

    if (set) {
        set->if_absent = true;
    }
}

void kv_redis_translate_hdel(struct kv_redis_call *call)
{
    Kv__HashDelete *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_DELETE, &kv__hash_delete__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->fields = kv_redis_names(call, 2, 1, &command->n_fields);
    }
}

void kv_redis_translate_hincrby(struct kv_redis_call *call)
{
    int64_t delta;
    Kv__HashAdd *add;

    if (!kv_redis_integer(call, 3, &delta)) {
        return;
    }
    add = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_ADD, &kv__hash_add__descriptor);
    if (add) {
        add->key = kv_redis_key(call, 1);
        add->field = kv_redis_bytes(call, 2);
        add->delta = delta;
    }
}

/* ---------------------------------------------------------------- some fields */

/* hget, hmget, hstrlen */
void kv_redis_translate_hget(struct kv_redis_call *call)
{
    Kv__HashGet *get = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_GET, &kv__hash_get__descriptor);

    if (get) {
        get->key = kv_redis_key(call, 1);
        get->fields = kv_redis_names(call, 2, 1, &get->n_fields);
    }
}

static void write_field(const Kv__HashGetResult *result, size_t i, struct kv_redis_out *out)
{
    if (result->present[i]) {
        kv_redis_write_bytes(out, result->values[i]);
    } else {
        kv_redis_write_nil(out);
    }
}

void kv_redis_render_hget(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    write_field(reply->hash_get, 0, out);
}

void kv_redis_render_hmget(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_array(out, reply->hash_get->n_present);
    for (size_t i = 0; i < reply->hash_get->n_present; i++) {
        write_field(reply->hash_get, i, out);
    }
}

void kv_redis_render_hstrlen(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const Kv__HashGetResult *result = reply->hash_get;

    (void)call;
    kv_redis_write_integer(out, result->present[0] ? (int64_t)result->values[0].len : 0);
}

void kv_redis_translate_hexists(struct kv_redis_call *call)
{
    Kv__HashExists *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_EXISTS, &kv__hash_exists__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
        command->fields = kv_redis_names(call, 2, 1, &command->n_fields);
    }
}

/* hexists, sismember: of one element. */
void kv_redis_render_present(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, reply->hash_exists->present[0]);
}

/* ---------------------------------------------------------------- all fields */

void kv_redis_translate_hlen(struct kv_redis_call *call)
{
    Kv__HashLen *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_LEN, &kv__hash_len__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

/* hgetall, hvals */
void kv_redis_translate_hgetall(struct kv_redis_call *call)
{
    Kv__HashGetAll *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_GET_ALL, &kv__hash_get_all__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_hgetall(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    const Kv__HashFieldsResult *result = reply->hash_get_all;

    (void)call;
    if (!kv_redis_is_whole(result->more, "HSCAN", out)) {
        return;
    }
    kv_redis_write_map(out, result->n_fields);
    for (size_t i = 0; i < result->n_fields; i++) {
        kv_redis_write_bytes(out, result->fields[i]->name);
        kv_redis_write_bytes(out, result->fields[i]->value);
    }
}

void kv_redis_render_hvals(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__HashFieldsResult *result = reply->hash_get_all;

    (void)call;
    if (!kv_redis_is_whole(result->more, "HSCAN", out)) {
        return;
    }
    kv_redis_write_array(out, result->n_fields);
    for (size_t i = 0; i < result->n_fields; i++) {
        kv_redis_write_bytes(out, result->fields[i]->value);
    }
}

void kv_redis_translate_hkeys(struct kv_redis_call *call)
{
    Kv__HashNames *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_NAMES, &kv__hash_names__descriptor);

    if (command) {
        command->key = kv_redis_key(call, 1);
    }
}

void kv_redis_render_hkeys(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__ElementsResult *result = reply->hash_names;

    (void)call;
    if (!kv_redis_is_whole(result->more, "HSCAN", out)) {
        return;
    }
    kv_redis_write_array(out, result->n_elements);
    for (size_t i = 0; i < result->n_elements; i++) {
        kv_redis_write_bytes(out, result->elements[i]);
    }
}

void kv_redis_translate_hscan(struct kv_redis_call *call)
{
    ProtobufCBinaryData cursor = {0};
    Kv__HashScan *scan;

    if (!kv_redis_begin_walk(call, 2, &cursor)) {
        return;
    }
    scan = kv_redis_ask(call, KV__REQUEST__COMMAND_HASH_SCAN, &kv__hash_scan__descriptor);
    if (scan) {
        scan->key = kv_redis_key(call, 1);
        scan->cursor = cursor;
        scan->limit = kv_redis_walk_limit(call);
    }
}

void kv_redis_render_hscan(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__HashFieldsResult *result = reply->hash_scan;
    struct kv_redis_matcher matcher;
    size_t n = 0;

    if (!kv_redis_write_cursor(
            call, result->more ? result->cursor : (ProtobufCBinaryData){0}, out)) {
        return;
    }
    kv_redis_begin_matching(call, &matcher);
    for (size_t i = 0; i < result->n_fields; i++) {
        n += kv_redis_is_wanted(&matcher, result->fields[i]->name);
    }
    kv_redis_write_array(out, 2 * n);
    for (size_t i = 0; i < result->n_fields; i++) {
        if (kv_redis_is_wanted(&matcher, result->fields[i]->name)) {
            kv_redis_write_bytes(out, result->fields[i]->name);
            kv_redis_write_bytes(out, result->fields[i]->value);
        }
    }
}
