/* Requests and replies are packed and unpacked as by protobuf-c. */
#include "proto/kv.pb-c.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "tests/support/c/rnd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void check_bytes(const ProtobufCMessage *message)
{
    static uint8_t expected[1 << 20];
    static uint8_t bytes[1 << 20];
    const size_t size = protobuf_c_message_pack(message, expected);

    assert_int_equal(kv_proto_size(message), size);
    bytes[size] = 0xa5;
    assert_int_equal(kv_proto_pack(message, bytes), size);
    assert_memory_equal(bytes, expected, size);
    memset(bytes, 0, size);
    assert_int_equal(kv_proto_pack_large(message, size, bytes), size);
    assert_memory_equal(bytes, expected, size);
    memset(bytes, 0, size);
    assert_int_equal(kv_proto_size_in_steps(message), size);
    assert_int_equal(kv_proto_pack_in_steps(message, bytes), size);
    assert_memory_equal(bytes, expected, size);
    assert_int_equal(bytes[size], 0xa5);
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

static ProtobufCMessage *
draw_message(struct kv_arena *arena, const ProtobufCMessageDescriptor *type, int depth);

/* Returns the size of the value. */
static size_t
draw_value(struct kv_arena *arena, const ProtobufCFieldDescriptor *field, void *to, int depth)
{
    static uint8_t text[300] = "text";
    const unsigned shift = rnd64() % 64;
    const uint64_t number = rnd64() % 4 ? rnd64() >> shift : 0;

    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        *(void **)to = draw_message(arena, field->descriptor, depth - 1);
        return sizeof(void *);
    case PROTOBUF_C_TYPE_STRING:
        *(void **)to = text + number % 8;
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)to = (ProtobufCBinaryData){number % sizeof text, text};
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_UINT32:
        *(uint32_t *)to = (uint32_t)number;
        return sizeof(uint32_t);
    case PROTOBUF_C_TYPE_DOUBLE:
        *(uint64_t *)to = number | rnd64() % 2 << 63; /* also -0.0 */
        return sizeof number;
    default:
        *(uint64_t *)to = number;
        return sizeof number;
    }
}

static ProtobufCMessage *
draw_message(struct kv_arena *arena, const ProtobufCMessageDescriptor *type, int depth)
{
    char *message = kv_arena_alloc(arena, type->sizeof_message);

    protobuf_c_message_init(type, message);
    for (int i = 0; i < 3 && depth > 0 && type->n_fields > 0; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[rnd64() % type->n_fields];
        char *to = message + field->offset;
        size_t n = 1;

        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            n = rnd64() % 3;
            memcpy(message + field->quantifier_offset, &n, sizeof n);
            to = kv_arena_alloc(arena, 2 * sizeof(ProtobufCBinaryData));
            memcpy(message + field->offset, &to, sizeof to);
        } else if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
            memcpy(message + field->quantifier_offset, &field->id, sizeof field->id);
        }
        while (n-- > 0) {
            to += draw_value(arena, field, to, depth);
        }
    }
    return (ProtobufCMessage *)message;
}

/* The state hash has the packed commands and replies of sessions. */
static void test_random_messages(void **state)
{
    const ProtobufCMessageDescriptor *const types[] = {
        &kv__request__descriptor, &kv__reply__descriptor, &kv__stream_item__descriptor};
    struct kv_arena arena;

    (void)state;
    kv_arena_init(&arena, SIZE_MAX / 2);
    for (int i = 0; i < 120000; i++) {
        check_bytes(draw_message(&arena, types[i % 3], 4));
        kv_arena_reset(&arena);
    }
    kv_arena_deinit(&arena);
}

static void check_unpacked(struct kv_arena *arena,
                           const ProtobufCMessageDescriptor *type,
                           struct kv_slice bytes)
{
    const ProtobufCMessage *ours = kv_proto_unpack_in(arena, type, bytes);
    const ProtobufCMessage *theirs;
    ProtobufCAllocator allocator;

    kv_arena_protobuf_allocator(arena, &allocator);
    theirs = protobuf_c_message_unpack(type, &allocator, bytes.size, bytes.data);
    assert_int_equal(!ours, !theirs);
    assert_true(!ours ||
                kv_slice_equal(kv_proto_pack_in(arena, ours), kv_proto_pack_in(arena, theirs)));
}

static void test_random_bytes(void **state)
{
    static uint8_t bytes[1 << 20];
    struct kv_arena arena;

    (void)state;
    kv_arena_init(&arena, SIZE_MAX / 2);
    for (int i = 0; i < 200000; i++) {
        const ProtobufCMessageDescriptor *type = &kv__request__descriptor;
        size_t size = kv_proto_pack(draw_message(&arena, type, 4), bytes);

        if (i % 8 == 0) {
            size += kv_proto_pack(draw_message(&arena, type, 4), bytes + size);
        }
        for (int damage = 0; damage < 3 && size > 0; damage++) {
            const size_t at = rnd64() % (i % 2 ? size : 16);

            check_unpacked(&arena, type, kv_slice_of(bytes, size));
            bytes[at] ^= (uint8_t)(1 << rnd64() % 8);
        }
        kv_arena_reset(&arena);
    }
    kv_arena_deinit(&arena);
}

/* protobuf-c frees the old value of a oneof's bytes when it unpacks them, so it must find zeros. */
static void an_init_function_clears_a_whole_oneof(void **state)
{
    Kv__ShardSet set;

    (void)state;
    memset(&set, 0xff, sizeof set);
    kv__shard_set__init(&set);
    assert_null(set.link_fence.data);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_init_function_clears_a_whole_oneof),
        cmocka_unit_test(test_each_command_and_result),
        cmocka_unit_test(test_random_messages),
        cmocka_unit_test(test_random_bytes),
        cmocka_unit_test(test_unknown_fields_are_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
