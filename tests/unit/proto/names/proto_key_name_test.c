#include "proto/names/key_name.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>
/* cmocka wants the four above first */
#include <cmocka.h>

#define BYTES(text) kv_slice_of(text, sizeof(text) - 1)
#define TAIL \
    "\0\1"   \
    "0123456789abcdef"
#define LABEL "2027-01-02T08:19:38.123"

struct key {
    uint8_t bytes[256];
    size_t size;
};

static void add(struct key *key, struct kv_slice bytes)
{
    memcpy(key->bytes + key->size, bytes.data, bytes.size);
    key->size += bytes.size;
}

/* Returns the key of an item or entry. `second` is a further attribute of the partition. */
static struct key
key_of(const char *start, struct kv_slice first, struct kv_slice second, struct kv_slice rest)
{
    const uint64_t hash = XXH3_64bits(first.data, first.size);
    struct key key = {};

    add(&key, kv_slice_str(start));
    kv_put_u64_be(key.bytes + key.size,
                  second.size ? XXH3_64bits_withSeed(second.data, second.size, hash) : hash);
    kv_put_u16_be(key.bytes + key.size + 8, (uint16_t)first.size);
    key.size += 10;
    add(&key, first);
    if (second.size) {
        kv_put_u16_be(key.bytes + key.size, (uint16_t)second.size);
        key.size += 2;
        add(&key, second);
    }
    add(&key, rest);
    return key;
}

static void assert_name_in(size_t size, struct kv_slice key, const char *expected)
{
    uint8_t buffer[256] = {};

    assert_ptr_equal(kv_key_name(key, buffer, size).data, buffer);
    buffer[kv_key_name(key, buffer, size).size] = 0;
    assert_string_equal((const char *)buffer, expected);
}

static void assert_name(struct kv_slice key, const char *expected)
{
    assert_name_in(255, key, expected);
}

static void assert_key(struct key key, const char *expected)
{
    assert_name(kv_slice_of(key.bytes, key.size), expected);
}

static void assert_plain(struct kv_slice key)
{
    uint8_t buffer[KV_KEY_NAME_BYTES_MIN];
    const struct kv_slice name = kv_key_name(key, buffer, sizeof buffer);

    assert_ptr_equal(name.data, key.data);
    assert_int_equal(name.size, key.size);
}

static void plain_keys_stay(void **)
{
    struct key wrong_hash = key_of("dynamodb/orders/i", BYTES("ann"), BYTES(""), BYTES(""));

    assert_plain((struct kv_slice){});
    assert_plain(BYTES("a key that is longer than the buffer"));
    assert_plain(BYTES("app/orders/d"));
    assert_plain(BYTES("app/orders/"));
    assert_plain(BYTES("dynamodb/orders"));
    assert_plain(BYTES("dynamodb/orders/index"));
    assert_plain(BYTES("dynamodb/orders/data"));
    assert_plain(BYTES("dynamodb/orders/state"));
    assert_plain(BYTES("\xff\xffkvd\0d\x10k"));
    assert_plain(BYTES("\xff\xffkvd\0d\0k"));
    wrong_hash.bytes[wrong_hash.size - 1]++;
    assert_plain(kv_slice_of(wrong_hash.bytes, wrong_hash.size));
}

static void databases_have_numbers(void **)
{
    assert_name(BYTES("\xff\xffkvd\0d\1cart:1"), "[db 1] cart:1");
    assert_name(BYTES("\xff\xffkvd\0d\x0f"), "[db 15]");
    assert_name(BYTES("\xff\xffkvd\0d\2dynamodb/orders/d"), "[db 2] dynamodb/orders/d");
    assert_name(BYTES("\xff\xffkvd\0"), "[db 1 to 15]");
    assert_name(BYTES("\xff\xffkvd\1"), "[empty key]");
}

static void parts_of_a_table_have_words(void **)
{
    assert_name(BYTES("dynamodb/orders/"), "[table orders]");
    assert_name(BYTES("dynamodb/orders/d"), "[table orders] definition");
    assert_name(BYTES("dynamodb/orders/j"), "[table orders] job");
    assert_name(BYTES("dynamodb/orders/i"), "[table orders] items");
    assert_name(BYTES("dynamodb/orders/x\2"), "[table orders] index 2");
    assert_name(BYTES("dynamodb/orders/e\0\0\1"), "[table orders] expiry");
    assert_name(BYTES("dynamodb/orders/t\xff\1"), "[table orders] claim");
    assert_name(BYTES("dynamodb/orders/s" LABEL "r"), "[table orders] stream " LABEL " records");
    assert_name(BYTES("dynamodb/orders/s" LABEL "m"), "[table orders] stream " LABEL " head");
}

static void items_show_their_keys(void **)
{
    const struct kv_slice none = BYTES("");

    assert_key(key_of("dynamodb/t.1/i", BYTES("ann"), none, none), "[table t.1] item \"ann\"");
    assert_key(key_of("my/tables:t.1/i", BYTES("a/b"), none, BYTES("\3\x83\x2b\0")),
               "[table t.1] item \"a/b\", 42");
    assert_key(key_of("dynamodb/t.1/i", BYTES("\2"), none, BYTES("\0\xff")),
               "[table t.1] item 0, 0x00ff");
    assert_key(key_of("dynamodb/t.1/i", BYTES("\1\x7f\xcc\xff"), none, BYTES("\3\x85\x0b\0")),
               "[table t.1] item -0.05, 1000");
    assert_key(key_of("dynamodb/t.1/x\1", BYTES("a"), none, BYTES(TAIL)),
               "[table t.1] index 1 \"a\"");
    assert_key(
        key_of("dynamodb/t.1/x\1", BYTES("a"), BYTES("b"), BYTES("\3\x83\x2b\0\xff\0\1z" TAIL)),
        "[table t.1] index 1 \"a\", \"b\", 42, \"z\"");
}

static void cuts_have_a_mark(void **)
{
    struct key key = key_of("dynamodb/t.1/i", BYTES("añña"), BYTES(""), BYTES(""));

    key.size -= 2;
    assert_key(key, "[table t.1] item \"añ...");
    assert_name(BYTES("dynamodb/t.1/i\xfe\1"), "[table t.1] item...");
    assert_name_in(16,
                   BYTES("\xff\xffkvd\0d\1"
                         "123456789"),
                   "[db 1] 123456789");
    assert_name_in(16,
                   BYTES("\xff\xffkvd\0d\1"
                         "1234567890"),
                   "[db 1] 123456...");
    assert_name_in(16,
                   BYTES("\xff\xffkvd\0d\1"
                         "1234€€"),
                   "[db 1] 1234...");
}

/* Key and buffer have allocations of their exact sizes, for the sanitizers. */
static void any_bytes_are_safe(void **)
{
    const struct key samples[] = {
        key_of("dynamodb/t.1/i", BYTES("\3\x83\x2b\0"), BYTES(""), BYTES("\1\x7f\xcc\xff")),
        key_of("dynamodb/t.1/x\1", BYTES("é"), BYTES("b"), BYTES("\0\xff\0\1z" TAIL)),
        key_of("dynamodb/t.1/s" LABEL "r", BYTES("a"), BYTES(""), BYTES("")),
        key_of("\xff\xffkvd\1", BYTES("a"), BYTES(""), BYTES("")),
    };

    for (uint64_t round = 0; round < 200'000; round++) {
        const uint64_t random = XXH3_64bits(&round, sizeof round);
        const struct key *sample = &samples[round % 4];
        const size_t size = 1 + (random & 0xffff) % sample->size;
        const size_t buffer_bytes = KV_KEY_NAME_BYTES_MIN + (random >> 16 & 63);
        uint8_t *key = malloc(size), *buffer = malloc(buffer_bytes);

        assert_true(key && buffer);
        memcpy(key, sample->bytes, size);
        for (size_t i = (random >> 24 & 0xff) % (2 * size); i < size; i += 1 + (random >> 60)) {
            key[i] = (uint8_t)(random >> (32 + i % 24));
        }
        const struct kv_slice name = kv_key_name(kv_slice_of(key, size), buffer, buffer_bytes);

        assert_true(name.data == key ? name.size == size
                                     : name.size <= buffer_bytes && name.data[0] == '[');
        free(key);
        free(buffer);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_keys_stay),
        cmocka_unit_test(databases_have_numbers),
        cmocka_unit_test(parts_of_a_table_have_words),
        cmocka_unit_test(items_show_their_keys),
        cmocka_unit_test(cuts_have_a_mark),
        cmocka_unit_test(any_bytes_are_safe),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
