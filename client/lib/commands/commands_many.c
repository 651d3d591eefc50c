/* The typed calls on many strings at once. */
#include "client/lib/commands/typed.h"

#include <kv/many.h>
#include <stdlib.h>

int kv_get_many(struct kv_client *client,
                const struct kv_bytes *keys,
                size_t n_keys,
                const struct kv_get_options *options,
                struct kv_fields *ret_values,
                struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__GetMany command = KV__GET_MANY__INIT;
    int status;

    command.n_keys = n_keys;
    command.keys = kv_typed_list(keys, n_keys);
    command.at_revision = options ? options->at_revision : 0;
    if (!command.keys) {
        return kv_typed_no_memory(&typed);
    }
    status = kv_typed_values(&typed,
                             KV__REQUEST__COMMAND_GET_MANY,
                             &command,
                             &(struct kv_typed_values){keys, n_keys, ret_values});
    free(command.keys);
    return status;
}

int kv_put_many(struct kv_client *client,
                const struct kv_string_pair *pairs,
                size_t n_pairs,
                bool if_absent,
                const struct kv_call_options *options,
                uint64_t *ret_added,
                struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__PutMany command = KV__PUT_MANY__INIT;
    Kv__StringPair **pointers = calloc(n_pairs + 1, sizeof(Kv__StringPair *) + sizeof **pointers);
    Kv__StringPair *messages = (Kv__StringPair *)(void *)(pointers + n_pairs + 1);
    int status;

    if (!pointers) {
        return kv_typed_no_memory(&typed);
    }
    for (size_t i = 0; i < n_pairs; i++) {
        kv__string_pair__init(&messages[i]);
        messages[i].key = kv_bytes_to_proto(pairs[i].key);
        messages[i].value = kv_bytes_to_proto(pairs[i].value);
        pointers[i] = &messages[i];
    }
    command.n_pairs = n_pairs;
    command.pairs = pointers;
    command.if_absent = if_absent;
    status = kv_typed_count(&typed, KV__REQUEST__COMMAND_PUT_MANY, &command, ret_added);
    free(pointers);
    return status;
}
