/* The gateway's JSON in both directions. Any text is refused, or becomes a message that protobuf-c
 * unpacks. Any message becomes JSON that is read back as the same message. */
#include "common/assert.h"
#include "proto/etcd.pb-c.h"
#include "server/api/etcd/services/json.h"

#include <string.h>

enum { INPUT_BYTES_MAX = 4096, BYTES_MAX = 1024 * 1024 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* NULL: the text is refused. */
static ProtobufCMessage *read_json(const ProtobufCMessageDescriptor *descriptor,
                                   struct kv_slice text,
                                   struct kv_error *ret_error)
{
    ProtobufCMessage *message = NULL;
    struct kv_buf packed;
    struct kv_etcd_json json = {.text = text};
    int status;

    kv_buf_init(&packed, BYTES_MAX);
    status = kv_etcd_json_read(&json, descriptor, &packed, ret_error);
    if (status == 0) {
        message = protobuf_c_message_unpack(descriptor, NULL, packed.size, packed.data);
        KV_ASSERT(message && json.at <= text.size && (json.at > 0 || text.size == 0));
    } else {
        KV_ASSERT(status == KV_INVALID && json.at == 0 && packed.size == 0);
    }
    kv_buf_deinit(&packed);
    return message;
}

/* Takes the message. The first text may differ from the next two: it replaces invalid UTF-8. */
static void go_round(ProtobufCMessage *message)
{
    struct kv_buf texts[3];
    struct kv_error error;
    size_t n = 0;

    for (; n < 3 && message; n++) {
        const ProtobufCMessageDescriptor *descriptor = message->descriptor;

        kv_buf_init(&texts[n], BYTES_MAX);
        KV_ASSERT(kv_etcd_json_write(&texts[n], message, false) == 0);
        protobuf_c_message_free_unpacked(message, NULL);
        message = read_json(descriptor, kv_slice_of(texts[n].data, texts[n].size), &error);
        KV_ASSERT(message || strstr(error.message, "levels of objects"));
    }
    KV_ASSERT(n < 3 || kv_slice_equal(kv_slice_of(texts[1].data, texts[1].size),
                                      kv_slice_of(texts[2].data, texts[2].size)));
    protobuf_c_message_free_unpacked(message, NULL);
    while (n > 0) {
        kv_buf_deinit(&texts[--n]);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* Together they have every type of field that etcd.proto uses. */
    static const ProtobufCMessageDescriptor *const descriptors[] = {
        &etcd__txn_request__descriptor,
        &etcd__watch_request__descriptor,
        &etcd__member_list_response__descriptor,
        &etcd__hash_response__descriptor,
    };
    struct kv_error error;

    for (size_t i = 0; i < sizeof descriptors / sizeof descriptors[0]; i++) {
        go_round(read_json(descriptors[i], kv_slice_of(data, size), &error));
        /* protobuf-c recurses as deep as its input is. */
        if (size <= INPUT_BYTES_MAX) {
            go_round(protobuf_c_message_unpack(descriptors[i], NULL, size, data));
        }
    }
    return 0;
}
