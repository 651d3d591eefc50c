/* The typed calls on bitmaps and HyperLogLogs. */
#include "client/lib/commands/typed.h"

#include <kv/bits.h>
#include <stdlib.h>

_Static_assert((int)KV_BIT_ADD == KV__BIT_ACTION__BIT_ADD &&
                   (int)KV_BIT_FAIL == KV__BIT_OVERFLOW__BIT_FAIL &&
                   (int)KV_BIT_NOT == KV__BIT_OPERATOR__BIT_NOT,
               "the enums have the numbers of kv.proto");

/* ---------------------------------------------------------------- bitmaps */

/* The array of pointers and the messages, as one block that the caller frees. NULL: no memory. */
static Kv__BitField **fields_to_proto(const struct kv_bit_field *fields, size_t n)
{
    Kv__BitField **list = calloc(n + 1, sizeof(Kv__BitField *) + sizeof(Kv__BitField));

    for (size_t i = 0; list && i < n; i++) {
        Kv__BitField *field = list[i] = (Kv__BitField *)(list + n) + i;

        kv__bit_field__init(field);
        field->offset = fields[i].offset;
        field->width = fields[i].width;
        field->is_signed = fields[i].is_signed;
        field->action = (Kv__BitAction)fields[i].action;
        field->value = fields[i].value;
        field->overflow = (Kv__BitOverflow)fields[i].overflow;
    }
    return list;
}

/* Takes the reply of a call that has succeeded. */
static int
take_results(Kv__Reply *reply, size_t n, struct kv_bit_result *results, struct kv_error *ret_error)
{
    const bool is_whole = reply->bits->n_numbers == n && reply->bits->n_done == n;

    for (size_t i = 0; results && is_whole && i < n; i++) {
        results[i] = (struct kv_bit_result){reply->bits->numbers[i], reply->bits->done[i]};
    }
    kv_reply_free(reply);
    return is_whole ? 0
                    : kv_error_set(ret_error, KV_INTERNAL, "the answer is not about each field");
}

int kv_bits(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_bit_field *fields,
            size_t n_fields,
            const struct kv_call_options *options,
            struct kv_bit_result *ret_results,
            struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__Bits command = KV__BITS__INIT;
    Kv__Reply *reply;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.n_fields = n_fields;
    command.fields = fields_to_proto(fields, n_fields);
    if (!command.fields) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_BITS, &command, &reply);
    free(command.fields);
    return status < 0 ? status : take_results(reply, n_fields, ret_results, ret_error);
}

int kv_bits_get(struct kv_client *client,
                struct kv_bytes key,
                const struct kv_bit_field *fields,
                size_t n_fields,
                const struct kv_get_options *options,
                struct kv_bit_result *ret_results,
                struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__BitsGet command = KV__BITS_GET__INIT;
    Kv__Reply *reply;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.at_revision = options ? options->at_revision : 0;
    command.n_fields = n_fields;
    command.fields = fields_to_proto(fields, n_fields);
    if (!command.fields) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_BITS_GET, &command, &reply);
    free(command.fields);
    return status < 0 ? status : take_results(reply, n_fields, ret_results, ret_error);
}

int kv_bit_count(struct kv_client *client,
                 struct kv_bytes key,
                 const struct kv_bit_range *range,
                 const struct kv_get_options *options,
                 uint64_t *ret_count,
                 struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__BitCount command = KV__BIT_COUNT__INIT;

    command.key = kv_bytes_to_proto(key);
    command.first = range ? range->first : 0;
    command.last = range ? range->last : -1;
    command.in_bits = range && range->in_bits;
    command.at_revision = options ? options->at_revision : 0;
    return kv_typed_count(&typed, KV__REQUEST__COMMAND_BIT_COUNT, &command, ret_count);
}

int kv_bit_find(struct kv_client *client,
                struct kv_bytes key,
                bool bit,
                const struct kv_bit_range *range,
                const struct kv_get_options *options,
                int64_t *ret_offset,
                struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__BitFind command = KV__BIT_FIND__INIT;

    command.key = kv_bytes_to_proto(key);
    command.bit = bit;
    command.first = range ? range->first : 0;
    command.last = range ? range->last : -1;
    command.in_bits = range && range->in_bits;
    command.past_end = !range;
    command.at_revision = options ? options->at_revision : 0;
    return kv_typed_counter(&typed, KV__REQUEST__COMMAND_BIT_FIND, &command, ret_offset);
}

int kv_bit_combine(struct kv_client *client,
                   enum kv_bit_operator operation,
                   struct kv_bytes store,
                   const struct kv_bytes *keys,
                   size_t n_keys,
                   const struct kv_call_options *options,
                   uint64_t *ret_length,
                   struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__BitCombine command = KV__BIT_COMBINE__INIT;
    int status;

    command.operation = (Kv__BitOperator)operation;
    command.store = kv_bytes_to_proto(store);
    command.n_keys = n_keys;
    command.keys = kv_typed_list(keys, n_keys);
    if (!command.keys) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_count(&typed, KV__REQUEST__COMMAND_BIT_COMBINE, &command, ret_length);
    free(command.keys);
    return status;
}

/* ---------------------------------------------------------------- HyperLogLogs */

int kv_hll_add(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_bytes *elements,
               size_t n_elements,
               const struct kv_call_options *options,
               bool *ret_changed,
               struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__HllAdd command = KV__HLL_ADD__INIT;
    Kv__Reply *reply;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.n_elements = n_elements;
    command.elements = kv_typed_list(elements, n_elements);
    if (!command.elements) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_HLL_ADD, &command, &reply);
    if (reply && ret_changed) {
        *ret_changed = reply->hll_add->done;
    }
    kv_reply_free(reply);
    free(command.elements);
    return status;
}

int kv_hll_count(struct kv_client *client,
                 const struct kv_bytes *keys,
                 size_t n_keys,
                 const struct kv_get_options *options,
                 uint64_t *ret_count,
                 struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__HllCount command = KV__HLL_COUNT__INIT;
    int status;

    command.at_revision = options ? options->at_revision : 0;
    command.n_keys = n_keys;
    command.keys = kv_typed_list(keys, n_keys);
    if (!command.keys) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_count(&typed, KV__REQUEST__COMMAND_HLL_COUNT, &command, ret_count);
    free(command.keys);
    return status;
}

int kv_hll_merge(struct kv_client *client,
                 struct kv_bytes key,
                 const struct kv_bytes *sources,
                 size_t n_sources,
                 const struct kv_call_options *options,
                 struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__HllMerge command = KV__HLL_MERGE__INIT;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.n_sources = n_sources;
    command.sources = kv_typed_list(sources, n_sources);
    if (!command.sources) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_done(&typed, KV__REQUEST__COMMAND_HLL_MERGE, &command);
    free(command.sources);
    return status;
}
