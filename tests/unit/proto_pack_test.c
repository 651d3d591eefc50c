/* Requests and replies are packed to the bytes of protobuf-c. */
#include "proto/kv.pb-c.h"
#include "proto/pack.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void check_bytes(const ProtobufCMessage *message)
{
    uint8_t expected[256];
    uint8_t bytes[256];
    const size_t size = protobuf_c_message_pack(message, expected);

    assert_int_equal(kv_proto_size(message), size);
    assert_int_equal(kv_proto_pack(message, bytes), size);
    assert_memory_equal(bytes, expected, size);
}

static void check_each_member(ProtobufCMessage *message)
{
    bool is_in_oneof = false;

    check_bytes(message);
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        const ProtobufCMessageDescriptor *type = field->descriptor;
        void *member;

        if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) {
            assert_false(is_in_oneof);
            continue;
        }
        is_in_oneof = true;
        member = malloc(type->sizeof_message);
        protobuf_c_message_init(type, member);
        memcpy((char *)message + field->offset, &member, sizeof member);
        memcpy((char *)message + field->quantifier_offset, &field->id, sizeof field->id);
        check_bytes(message);
        free(member);
    }
}

static void test_each_command_and_result(void **state)
{
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    (void)state;
    request.id = reply.id = stamp.sequence = 300;
    request.session = &stamp;
    reply.code = KV__CODE__EXISTS;
    reply.revision = 7;
    check_each_member(&request.base);
    check_each_member(&reply.base);
}

static void test_unknown_fields_are_kept(void **state)
{
    static const uint8_t bytes[] = {1 << 3, 1, 15 << 3, 2};
    Kv__Request *request = kv__request__unpack(NULL, sizeof bytes, bytes);

    (void)state;
    check_bytes(&request->base);
    kv__request__free_unpacked(request, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_command_and_result),
        cmocka_unit_test(test_unknown_fields_are_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
