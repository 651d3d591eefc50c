/* kv/dump.h. */
#include "client/lib/commands/typed.h"

#include <kv/dump.h>
#include <stdlib.h>

void kv_content_free(struct kv_content *content)
{
    free((void *)(uintptr_t)content->bytes.data);
    *content = (struct kv_content){0};
}

int kv_dump(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_call_options *options,
            struct kv_content *ret_content,
            struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__Dump command = KV__DUMP__INIT;
    Kv__Reply *reply;
    uint8_t *bytes;
    int status;

    command.key = kv_bytes_to_proto(key);
    status = kv_typed_call(&typed, KV__REQUEST__COMMAND_DUMP, &command, &reply);
    if (status != 0) {
        return status;
    }
    bytes = malloc(kv__content__get_packed_size(reply->dump) + 1);
    if (bytes) {
        *ret_content = (struct kv_content){
            kv_bytes_of(bytes, kv__content__pack(reply->dump, bytes)), reply->revision};
    }
    kv_reply_free(reply);
    return bytes ? 0 : kv_typed_no_memory(&typed);
}

int kv_restore(struct kv_client *client,
               struct kv_bytes key,
               struct kv_bytes content,
               const struct kv_restore_options *options,
               struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__Restore command = KV__RESTORE__INIT;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.content = kv__content__unpack(NULL, content.size, content.data);
    if (!command.content) {
        return kv_error_set(ret_error, KV_INVALID, "the bytes are not those of a dump");
    }
    command.if_absent = options && options->if_absent;
    if (options && options->ttl_ms > 0) {
        command.expiry_case = KV__RESTORE__EXPIRY_TTL_MS;
        command.ttl_ms = options->ttl_ms;
    }
    status = kv_typed_done(&typed, KV__REQUEST__COMMAND_RESTORE, &command);
    kv__content__free_unpacked(command.content, NULL);
    return status;
}
