/* The text of a member in a configuration. */
#include "raft/members/members.h"

#include "raft/members/configuration.h"

#include <raft.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void a_text_is_read(void **state)
{
    struct kv_raft_member member;
    uint64_t last_id;

    (void)state;
    assert_int_equal(
        kv_member_parse("c:4701 for=3 stay join=0123456789abcdef last=9", &member, &last_id), 0);
    assert_string_equal(member.address, "c:4701");
    assert_int_equal(member.replaces, 3);
    assert_int_equal(member.nonce, UINT64_C(0x0123456789abcdef));
    assert_true(member.stays);
    assert_int_equal(last_id, 9);
}

static void a_text_comes_back(void **state)
{
    static const char *const texts[] = {
        "10.0.0.1:4701",
        "127.0.0.1:0",
        "[fe80::1%eth0]:4701 last=7",
        "c:4701 for=3 join=00000000000000ff",
        "d:4701 stay join=ffffffffffffffff last=18446744073709551615",
        "e:4701 name=m1",
        "e:4701 stay last=7 name=a name= stay last=9 ",
    };

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char printed[KV_MEMBER_TEXT_BYTES];
        struct kv_raft_member member;
        uint64_t last_id;

        assert_int_equal(kv_member_parse(texts[i], &member, &last_id), 0);
        kv_member_print(&member, last_id, printed);
        assert_string_equal(printed, texts[i]);
    }
}

static void a_malformed_text_is_refused(void **state)
{
    static const char *const texts[] = {
        "",
        " a:1",
        "a:1 ",
        "a:1  stay",
        "a:1 stay stay",
        "a:1 for=",
        "a:1 for=0",
        "a:1 for=03",
        "a:1 for=-3",
        "a:1 for=3x",
        "a:1 for=99999999999999999999",
        "a:1 join=ff",
        "a:1 join=00000000000000FF",
        "a:1 last=2 for=3",
        "a:1 colour=red",
        "a:1 name=",
        "a:1  name=b",
    };
    char longest[KV_PEER_ADDRESS_BYTES + 1];
    struct kv_raft_member member = {.id = 5};
    uint64_t last_id = 6;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_int_equal(kv_member_parse(texts[i], &member, &last_id), KV_CORRUPT);
    }
    memset(longest, 'a', sizeof longest);
    longest[KV_PEER_ADDRESS_BYTES] = '\0';
    assert_int_equal(kv_member_parse(longest, &member, &last_id), KV_CORRUPT);
    assert_int_equal(member.id, 5);
    assert_int_equal(last_id, 6);
}

static void a_name_is_printable_text(void **state)
{
    char longest[KV_NAME_BYTES_MAX + 2] = "";

    (void)state;
    memset(longest, 'a', KV_NAME_BYTES_MAX + 1);
    assert_false(kv_member_is_name(longest));
    assert_true(kv_member_is_name(longest + 1));
    assert_true(kv_member_is_name("n\xc5\x93ud 1"));
    assert_false(kv_member_is_name(""));
    assert_false(kv_member_is_name("a\nb"));
    assert_false(kv_member_is_name("a\xff"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_text_is_read),
        cmocka_unit_test(a_text_comes_back),
        cmocka_unit_test(a_malformed_text_is_refused),
        cmocka_unit_test(a_name_is_printable_text),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
