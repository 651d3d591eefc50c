/* What the typed calls share: see client/lib/commands/typed.h. */
#include "client/lib/commands/typed.h"

#include "common/limits.h"

#include <stdlib.h>

int kv_typed_no_memory(const struct kv_typed *typed)
{
    return kv_error_set(typed->error, KV_NO_MEMORY, "out of memory");
}

ProtobufCBinaryData *kv_typed_list(const struct kv_bytes *list, size_t n)
{
    ProtobufCBinaryData *copy = calloc(n ? n : 1, sizeof *copy);

    for (size_t i = 0; copy && i < n; i++) {
        copy[i] = kv_bytes_to_proto(list[i]);
    }
    return copy;
}

static int send_command(const struct kv_typed *typed,
                        Kv__Request__CommandCase number,
                        void *message,
                        Kv__Reply **ret_reply)
{
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = number;
    /* Any member of the union: they are all pointers to messages. */
    request.put = message;
    return kv_call(typed->client, &request, typed->options, ret_reply, typed->error);
}

int kv_typed_call(const struct kv_typed *typed,
                  Kv__Request__CommandCase number,
                  void *message,
                  Kv__Reply **ret_reply)
{
    Kv__Reply *reply;
    int status = send_command(typed, number, message, &reply);

    if (status == 0 && (int)reply->result_case != (int)number) {
        status = kv_missing_result(typed->error);
    }
    if (status < 0) {
        kv_reply_free(reply);
        reply = NULL;
    }
    *ret_reply = reply;
    return status;
}

int kv_typed_count(const struct kv_typed *typed,
                   Kv__Request__CommandCase number,
                   void *message,
                   uint64_t *ret_count)
{
    Kv__Reply *reply;
    int status = kv_typed_call(typed, number, message, &reply);

    if (status == 0 && ret_count) {
        *ret_count = reply->count->count;
    }
    kv_reply_free(reply);
    return status;
}

int kv_typed_counter(const struct kv_typed *typed,
                     Kv__Request__CommandCase number,
                     void *message,
                     int64_t *ret_value)
{
    Kv__Reply *reply;
    int status = kv_typed_call(typed, number, message, &reply);

    if (status == 0 && ret_value) {
        *ret_value = reply->counter_get->value;
    }
    kv_reply_free(reply);
    return status;
}

int kv_typed_done(const struct kv_typed *typed, Kv__Request__CommandCase number, void *message)
{
    Kv__Reply *reply;
    int status = kv_typed_call(typed, number, message, &reply);

    kv_reply_free(reply);
    return status;
}

int kv_typed_plain(const struct kv_typed *typed, Kv__Request__CommandCase number, void *message)
{
    Kv__Reply *reply;
    int status = send_command(typed, number, message, &reply);

    kv_reply_free(reply);
    return status;
}

struct kv_typed_memory *kv_typed_memory_new(Kv__Reply *reply)
{
    enum { CHUNK_BYTES = 4096 };
    struct kv_typed_memory *memory = calloc(1, sizeof *memory);

    if (!memory) {
        kv_reply_free(reply);
        return NULL;
    }
    memory->reply = reply;
    kv_arena_init_small(&memory->arena, KV_DECODED_BYTES_MAX, CHUNK_BYTES);
    return memory;
}

void kv_typed_memory_free(struct kv_typed_memory *memory)
{
    if (memory) {
        kv_reply_free(memory->reply);
        kv_arena_deinit(&memory->arena);
        free(memory);
    }
}

void *kv_typed_alloc(struct kv_typed_memory *memory, size_t n, size_t size)
{
    void *array =
        n < KV_DECODED_BYTES_MAX / size ? kv_arena_alloc(&memory->arena, n ? n * size : 1) : NULL;

    memory->has_failed = memory->has_failed || !array;
    return array;
}

int kv_typed_begin(const struct kv_typed *typed,
                   Kv__Request__CommandCase number,
                   void *message,
                   struct kv_typed_memory **ret_memory)
{
    Kv__Reply *reply;
    int status = kv_typed_call(typed, number, message, &reply);

    if (status < 0) {
        return status;
    }
    *ret_memory = kv_typed_memory_new(reply);
    return *ret_memory ? 0 : kv_typed_no_memory(typed);
}

int kv_typed_finish(const struct kv_typed *typed, struct kv_typed_memory *memory)
{
    if (!memory->has_failed) {
        return 0;
    }
    kv_typed_memory_free(memory);
    return kv_typed_no_memory(typed);
}

int kv_typed_present(const struct kv_typed *typed,
                     Kv__Request__CommandCase number,
                     void *message,
                     const struct kv_typed_present *present)
{
    Kv__Reply *reply;
    int status = kv_typed_call(typed, number, message, &reply);

    if (status == 0 && reply->set_has->n_present != present->n_asked) {
        status = kv_missing_result(typed->error);
    }
    for (size_t i = 0; status == 0 && i < present->n_asked; i++) {
        present->ret_present[i] = reply->set_has->present[i];
    }
    kv_reply_free(reply);
    return status;
}

int kv_typed_elements(const struct kv_typed *typed,
                      Kv__Request__CommandCase number,
                      void *message,
                      struct kv_elements *ret_elements)
{
    const Kv__ElementsResult *result;
    struct kv_bytes *elements;
    Kv__Reply *reply;
    int status = kv_typed_call(typed, number, message, &reply);

    if (status < 0) {
        return status;
    }
    result = reply->list_range;
    elements = calloc(result->n_elements + 1, sizeof *elements);
    if (!elements) {
        kv_reply_free(reply);
        return kv_typed_no_memory(typed);
    }
    for (size_t i = 0; i < result->n_elements; i++) {
        elements[i] = kv_bytes_of_proto(result->elements[i]);
    }
    *ret_elements = (struct kv_elements){
        .n_elements = result->n_elements,
        .elements = elements,
        .more = result->more,
        .cursor = kv_bytes_of_proto(result->cursor),
        .revision = reply->revision,
        .memory = reply,
        .key = kv_bytes_of_proto(result->key),
    };
    return 0;
}

void kv_elements_free(struct kv_elements *elements)
{
    if (elements) {
        kv_reply_free(elements->memory);
        free(elements->elements);
        *elements = (struct kv_elements){0};
    }
}

int kv_typed_values(const struct kv_typed *typed,
                    Kv__Request__CommandCase number,
                    void *message,
                    const struct kv_typed_values *values)
{
    const size_t n = values->n_names;
    const Kv__HashGetResult *result;
    struct kv_field *fields;
    Kv__Reply *reply;
    int status = kv_typed_call(typed, number, message, &reply);

    if (status < 0) {
        return status;
    }
    result = reply->hash_get;
    if (result->n_present != n || result->n_values != n) {
        kv_reply_free(reply);
        return kv_missing_result(typed->error);
    }
    fields = calloc(n + 1, sizeof *fields);
    if (!fields) {
        kv_reply_free(reply);
        return kv_typed_no_memory(typed);
    }
    for (size_t i = 0; i < n; i++) {
        fields[i] = (struct kv_field){
            .name = values->names[i],
            .value = kv_bytes_of_proto(result->values[i]),
            .present = result->present[i],
        };
    }
    *values->ret_fields = (struct kv_fields){
        .n_fields = n,
        .fields = fields,
        .revision = reply->revision,
        .memory = reply,
    };
    return 0;
}

int kv_typed_wait(uint64_t block_ms, struct kv_call_options *call, struct kv_error *ret_error)
{
    const uint64_t deadline_ms = block_ms + KV_DEADLINE_DEFAULT_MS;

    if (block_ms == 0 || call->deadline_ms != 0) {
        return 0;
    }
    if (block_ms > KV_DEADLINE_MAX_MS) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "block_ms %llu is over the %u ms that a request may wait",
                            (unsigned long long)block_ms,
                            KV_DEADLINE_MAX_MS);
    }
    call->deadline_ms =
        deadline_ms > KV_DEADLINE_MAX_MS ? KV_DEADLINE_MAX_MS : (unsigned)deadline_ms;
    return 0;
}
