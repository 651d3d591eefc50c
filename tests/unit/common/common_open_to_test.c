/* The first and last address of each network of open-to, and their neighbors. */
#include "common/text/open_to.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static const struct sockaddr *address_of(const char *text)
{
    static struct sockaddr_in v4 = {.sin_family = AF_INET};
    static struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};

    v4.sin_port = v6.sin6_port = htons(4700);
    if (inet_pton(AF_INET, text, &v4.sin_addr) == 1) {
        return (const struct sockaddr *)&v4;
    }
    assert_int_equal(inet_pton(AF_INET6, text, &v6.sin6_addr), 1);
    return (const struct sockaddr *)&v6;
}

/* Each address of the list is admitted by `narrowest`, and by no narrower value. */
static void expect(enum kv_open_to narrowest, char *list)
{
    char *rest = NULL;

    for (char *text = strtok_r(list, " ", &rest); text; text = strtok_r(NULL, " ", &rest)) {
        for (unsigned value = KV_OPEN_TO_ANY; value <= KV_OPEN_TO_LOOPBACK; value++) {
            if (kv_open_to_admits(value, address_of(text)) != (value <= narrowest)) {
                fail_msg("%s with open-to %s", text, kv_open_to_name(value));
            }
        }
    }
}

static void test_networks(void **state)
{
    char loopback[] = "127.0.0.0 127.255.255.255 ::1 ::ffff:127.0.0.1";
    char private[] = "10.0.0.0 10.255.255.255 172.16.0.0 172.31.255.255 192.168.0.0 "
                     "192.168.255.255 100.64.0.0 100.127.255.255 169.254.0.0 169.254.255.255 "
                     "fc00:: fdff::1 fe80::1 febf::1 ::ffff:10.0.0.1";
    char outside[] = "0.0.0.0 9.255.255.255 11.0.0.0 126.255.255.255 128.0.0.0 172.15.255.255 "
                     "172.32.0.0 192.167.255.255 192.169.0.0 100.63.255.255 100.128.0.0 "
                     "169.253.255.255 169.255.0.0 252.0.0.1 :: ::2 fbff::1 fe00::1 fec0::1 a00::1 "
                     "7f00::1 2001:db8::1 ::ffff:192.0.2.1 ::10.0.0.1";

    (void)state;
    expect(KV_OPEN_TO_LOOPBACK, loopback);
    expect(KV_OPEN_TO_PRIVATE, private);
    expect(KV_OPEN_TO_ANY, outside);
    assert_false(kv_open_to_admits(KV_OPEN_TO_PRIVATE, &(struct sockaddr){0}));
}

static void test_texts(void **state)
{
    char text[KV_SOCKET_ADDRESS_TEXT_BYTES];

    (void)state;
    kv_socket_address_text(address_of("::ffff:10.0.0.1"), text);
    assert_string_equal(text, "10.0.0.1:4700");
    kv_socket_address_text(address_of("fd00::1"), text);
    assert_string_equal(text, "[fd00::1]:4700");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_networks),
        cmocka_unit_test(test_texts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
