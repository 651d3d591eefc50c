/* The typed calls that sort. */
#include "client/lib/commands/typed.h"

#include <kv/sort.h>
#include <stdlib.h>

/* Adds the options to the command, and sends it. */
static int call_sort(struct kv_client *client,
                     Kv__Sort *command,
                     const struct kv_sort_options *options,
                     Kv__Reply **ret_reply,
                     struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    int status;

    *ret_reply = NULL;
    if (options) {
        command->by = kv_bytes_to_proto(options->by);
        command->n_get = options->n_get;
        command->get = kv_typed_list(options->get, options->n_get);
        command->alpha = options->alpha;
        command->descending = options->descending;
        command->unsorted = options->unsorted;
        command->offset = options->offset;
        command->limit = options->limit;
        command->at_revision = options->at_revision;
        if (!command->get) {
            return kv_typed_no_memory(&typed);
        }
    }
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_SORT, command, ret_reply);
    free(command->get);
    return status;
}

int kv_sort(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_sort_options *options,
            struct kv_fields *ret_values,
            struct kv_error *ret_error)
{
    Kv__Sort command = KV__SORT__INIT;
    const Kv__SortResult *result;
    struct kv_field *fields;
    Kv__Reply *reply;
    int status;

    command.key = kv_bytes_to_proto(key);
    status = call_sort(client, &command, options, &reply, ret_error);
    if (!reply) {
        return status;
    }
    result = reply->sort;
    fields = calloc(result->n_values + 1, sizeof *fields);
    if (!fields) {
        kv_reply_free(reply);
        return kv_typed_no_memory(&(struct kv_typed){.error = ret_error});
    }
    for (size_t i = 0; i < result->n_values; i++) {
        fields[i].value = kv_bytes_of_proto(result->values[i]);
        fields[i].present = i < result->n_present && result->present[i];
    }
    *ret_values = (struct kv_fields){
        .n_fields = result->n_values,
        .fields = fields,
        .revision = reply->revision,
        .memory = reply,
    };
    return 0;
}

int kv_sort_store(struct kv_client *client,
                  struct kv_bytes key,
                  struct kv_bytes store,
                  const struct kv_sort_options *options,
                  uint64_t *ret_stored,
                  struct kv_error *ret_error)
{
    Kv__Sort command = KV__SORT__INIT;
    Kv__Reply *reply;
    int status;

    /* Without a name this would be a read. */
    if (store.size == 0) {
        return kv_error_set(ret_error, KV_INVALID, "the key to store in is empty");
    }
    command.key = kv_bytes_to_proto(key);
    command.store = kv_bytes_to_proto(store);
    status = call_sort(client, &command, options, &reply, ret_error);
    if (reply && ret_stored) {
        *ret_stored = reply->sort->stored;
    }
    kv_reply_free(reply);
    return status;
}
