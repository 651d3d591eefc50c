/* The protocol that the first bytes of a connection choose. */
#include "server/net/detect.h"

#include "proto/frame.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* The bytes may arrive in any pieces: each beginning says "more" or the final answer. */
static void expect(const void *bytes, size_t size, enum kv_detected want)
{
    bool is_chosen = false;

    for (size_t n = 0; n <= size; n++) {
        const enum kv_detected got = kv_detect(kv_slice_of(bytes, n));

        is_chosen = is_chosen || got != KV_DETECTED_MORE || n == size || n >= KV_DETECT_BYTES_MAX;
        if (is_chosen && got != want) {
            fail_msg("%zu bytes of \"%.*s\" choose %d", n, (int)size, (const char *)bytes, got);
        }
    }
}

static void expect_text(const char *text, enum kv_detected want)
{
    expect(text, strlen(text), want);
}

static void test_a_hello_of_any_size_is_a_frame(void **state)
{
    /* With the tag of the first field. */
    uint8_t header[KV_FRAME_HEADER_BYTES + 1] = {[KV_FRAME_HEADER_BYTES] = 0x08};

    (void)state;
    for (size_t size = 0; size <= 65536; size++) {
        kv_frame_write_header(header, KV_FRAME_HELLO, 0, size);
        expect(header, sizeof header, KV_DETECTED_FRAMES);
    }
}

static void test_each_client_gets_its_protocol(void **state)
{
    (void)state;
    expect_text("PRI * HTTP/2.0\r\n", KV_DETECTED_HTTP2);
    expect_text("GET /version HTTP/1.1\r\n", KV_DETECTED_HTTP1);
    expect_text("POST /v3/kv/put HTTP/1.1\r\n", KV_DETECTED_HTTP1);
    expect_text("OPTIONS * HTTP/1.1\r\n", KV_DETECTED_HTTP1);
    expect_text("mn\n", KV_DETECTED_TEXT);
    expect_text("version\r\n", KV_DETECTED_TEXT);
    expect_text("get a\r\n", KV_DETECTED_TEXT);
    expect_text("get /a\r\n", KV_DETECTED_TEXT);
    expect_text("get /a HTTP\r\n", KV_DETECTED_TEXT);
    expect_text("set /a 0 0 1\r\n", KV_DETECTED_TEXT);
    expect("\x80\x00\x00\x01\x00", 5, KV_DETECTED_TEXT);
    expect("\x80\x0b\x00\x00\x00", 5, KV_DETECTED_TEXT);
    expect("\x80\x08\x00\x00\x04\x00\x00\x00\x00", 9, KV_DETECTED_TEXT);
    expect_text("*1\r\n$4\r\nPING\r\n", KV_DETECTED_FRAMES);
    expect_text("PING\r\n", KV_DETECTED_FRAMES);
    expect_text("SSH-2.0-x\r\n", KV_DETECTED_FRAMES);
}

static void test_no_request_of_a_web_page_is_memcached(void **state)
{
    char word[400] = {0};
    char line[512];

    (void)state;
    for (size_t size = 1; size < sizeof word; size++) {
        word[size - 1] = 'a';
        (void)snprintf(line, sizeof line, "set /%s HTTP/1.1\r\n", word);
        expect_text(line, KV_DETECTED_HTTP1);
        (void)snprintf(line, sizeof line, "%s / HTTP/1.1\r\n", word);
        expect_text(line, size <= 32 ? KV_DETECTED_HTTP1 : KV_DETECTED_FRAMES);
        (void)snprintf(line, sizeof line, "get /%s\r\n", word);
        expect_text(line, size < 250 ? KV_DETECTED_TEXT : KV_DETECTED_HTTP1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_hello_of_any_size_is_a_frame),
        cmocka_unit_test(test_each_client_gets_its_protocol),
        cmocka_unit_test(test_no_request_of_a_web_page_is_memcached),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
