#include "proto/wire.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define BYTES(literal) kv_slice_of(literal, sizeof(literal) - 1)

static void varints_of_every_size_are_read_as_written(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits <= 64; bits++) {
        const uint64_t ones = bits == 64 ? UINT64_MAX : (UINT64_C(1) << bits) - 1;
        const uint64_t values[] = {ones, ones + 1};

        for (size_t i = 0; i < 2; i++) {
            uint8_t bytes[KV_VARINT_BYTES_MAX];
            const uint8_t *end = kv_varint_put(bytes, values[i]), *at = bytes;
            struct kv_slice rest = kv_slice_of(bytes, kv_varint_size(values[i]));
            uint64_t value = 0;

            assert_ptr_equal(end, bytes + rest.size);
            assert_false(kv_varint_get(&at, end - 1, &value));
            at = bytes;
            assert_true(kv_varint_get_shortest(&at, end, &value) && value == values[i]);
            assert_ptr_equal(at, end);
            assert_true(kv_varint_take(&rest, &value) && value == values[i]);
            assert_int_equal(rest.size, 0);
        }
    }
}

static void only_the_strict_reader_refuses_other_forms(void **state)
{
    const struct {
        struct kv_slice bytes;
        bool is_valid;
        uint64_t value;
    } cases[] = {
        {BYTES("\x81\x00"), true, 1},
        {BYTES("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x7f"), true, UINT64_MAX},
        {BYTES("\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02"), true, 0},
        {BYTES("\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x00"), false, 0},
        {BYTES("\x80"), false, 0},
        {BYTES(""), false, 0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kv_slice rest = cases[i].bytes;
        const uint8_t *at = rest.data;
        uint64_t value = 0, ignored;

        assert_false(kv_varint_get_shortest(&at, at + rest.size, &ignored));
        assert_int_equal(kv_varint_take(&rest, &value), cases[i].is_valid);
        assert_int_equal(value, cases[i].value);
        assert_int_equal(rest.size, cases[i].is_valid ? 0 : cases[i].bytes.size);
    }
}

static void fields_are_written_with_their_tags(void **state)
{
    uint8_t bytes[16];
    uint8_t *end = kv_wire_put(bytes, KV_WIRE_TAG(1, KV_WIRE_VARINT), 150);

    (void)state;
    end = kv_wire_put_bytes(end, KV_WIRE_TAG(16, KV_WIRE_BYTES), BYTES("xy"));
    end = kv_wire_put_bytes(end, KV_WIRE_TAG(2, KV_WIRE_BYTES), kv_slice_of(NULL, 0));
    assert_int_equal(end - bytes, 10);
    assert_memory_equal(bytes, "\x08\x96\x01\x82\x01\x02xy\x12\x00", 10);
    assert_int_equal(kv_wire_bytes_size(KV_WIRE_TAG(16, KV_WIRE_BYTES), 2), 5);
}

static void fields_are_found_after_fields_of_every_type(void **state)
{
    const struct kv_slice message = BYTES("\x08\x96\x01\x11ssssssss\x1dtttt\x22\x02xy");
    struct kv_wire_field field;

    (void)state;
    assert_true(kv_wire_find(message, 1, &field) && field.value == 150);
    assert_true(kv_wire_find(message, 2, &field) && field.bytes.size == 8);
    assert_true(kv_wire_find(message, 3, &field) && field.bytes.size == 4);
    assert_true(kv_wire_find(message, 4, &field) && kv_slice_equal(field.bytes, BYTES("xy")));
    assert_false(kv_wire_find(message, 5, &field));
    for (size_t size = 0; size < message.size; size++) {
        assert_false(kv_wire_find(kv_slice_of(message.data, size), 4, &field));
    }
    assert_false(kv_wire_find(BYTES("\x0b\x0c"), 1, &field)); /* a group */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(varints_of_every_size_are_read_as_written),
        cmocka_unit_test(only_the_strict_reader_refuses_other_forms),
        cmocka_unit_test(fields_are_written_with_their_tags),
        cmocka_unit_test(fields_are_found_after_fields_of_every_type),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
