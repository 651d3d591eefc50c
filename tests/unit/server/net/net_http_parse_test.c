/* Heads of HTTP requests, as browsers, monitors, people and strangers send them. */
#include "server/net/http/http_parse.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { BYTES_MAX = 256 };

static int64_t parse(const char *text, struct kv_http_request *ret_request)
{
    struct kv_error error = {0};
    int64_t size = kv_http_parse(kv_slice_str(text), BYTES_MAX, ret_request, &error);

    assert_true(size >= 0 || error.message[0]);
    return size;
}

static void requests_are_understood(void **state)
{
    static const struct {
        const char *text;
        const char *method;
        const char *path;
        bool has_body;
        bool closes;
    } cases[] = {
        {"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n", "GET", "/livez", false, false},
        {"HEAD /metrics?name=a HTTP/1.1\r\n\r\n", "HEAD", "/metrics", false, false},
        {"GET /livez HTTP/1.1\nHost: a\n\n", "GET", "/livez", false, false},
        {"\r\nGET / HTTP/1.1\r\n\r\n", "GET", "/", false, false},
        {"GET http://host:4702/ready?x HTTP/1.1\r\n\r\n", "GET", "/ready", false, false},
        {"GET http://host HTTP/1.1\r\n\r\n", "GET", "/", false, false},
        {"GET / HTTP/1.0\r\n\r\n", "GET", "/", false, true},
        {"GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n", "GET", "/", false, false},
        {"GET / HTTP/1.1\r\nconnection: te , CLOSE\r\n\r\n", "GET", "/", false, true},
        {"GET / HTTP/1.1\r\nContent-Length:  0 \r\n\r\n", "GET", "/", false, false},
        {"POST /put HTTP/1.1\r\nContent-Length: 5\r\n\r\n", "POST", "/put", true, false},
        {"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", "PUT", "/", true, false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kv_http_request request;

        assert_int_equal(parse(cases[i].text, &request), strlen(cases[i].text));
        assert_true(kv_slice_equal(request.method, kv_slice_str(cases[i].method)));
        assert_true(kv_slice_equal(request.path, kv_slice_str(cases[i].path)));
        assert_int_equal(request.has_body, cases[i].has_body);
        assert_int_equal(request.closes, cases[i].closes);
    }
}

static void half_a_request_needs_more(void **state)
{
    static const char text[] = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    struct kv_http_request request;
    struct kv_error error;

    (void)state;
    for (size_t size = 0; size < sizeof text - 1; size++) {
        assert_int_equal(kv_http_parse(kv_slice_of(text, size), BYTES_MAX, &request, &error), 0);
    }
}

static void strangers_are_refused(void **state)
{
    static const char *const texts[] = {
        "\x16\x03\x01",
        " GET / HTTP/1.1\r\n\r\n",
        "GET /\r\n\r\n",
        "GET / HTTP/2.0\r\n\r\n",
        "GET / HTTP/1.12\r\n\r\n",
        "GET  / HTTP/1.1\r\n\r\n",
        "G(T / HTTP/1.1\r\n\r\n",
        "GET / HTTP/1.1\r\nno colon\r\n\r\n",
        "GET / HTTP/1.1\r\nHost : a\r\n\r\n",
        "GET / HTTP/1.1\r\nA: b\r\n continued\r\n\r\n",
    };
    struct kv_http_request request;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_int_equal(parse(texts[i], &request), KV_INVALID);
    }
}

static void a_head_has_a_limit(void **state)
{
    char text[2 * BYTES_MAX];
    struct kv_http_request request;

    (void)state;
    memset(text, 'x', sizeof text);
    text[sizeof text - 1] = '\0';
    assert_int_equal(parse(text, &request), KV_TOO_LARGE);
    memcpy(text, "GET / HTTP/1.1\r\nA: ", 19);
    assert_int_equal(parse(text, &request), KV_TOO_LARGE);
}

/* Reads a request whose bytes come `step` at a time. Returns the size of all of it, or the error.
 */
static int64_t read_body(const char *text, size_t step, char ret_body[BYTES_MAX])
{
    const size_t size = strlen(text);
    struct kv_http_request request;
    size_t done = (size_t)parse(text, &request);
    size_t arrived = done;
    size_t n = 0;

    while (request.body.state != KV_HTTP_BODY_DONE) {
        struct kv_slice data;
        const int64_t used = kv_http_parse_body(
            &request.body, kv_slice_of(text + done, arrived - done), &data, NULL);

        if (used < 0 || (used == 0 && arrived == size)) {
            return used;
        }
        memcpy(ret_body + n, data.data, data.size);
        n += data.size;
        done += (size_t)used;
        if (used == 0) {
            arrived = arrived + step < size ? arrived + step : size;
        }
    }
    ret_body[n] = '\0';
    return (int64_t)done;
}

#define POST "POST / HTTP/1.1\r\n"
#define CHUNKED POST "Transfer-Encoding: Chunked\r\n\r\n"

static void a_body_ends_where_its_framing_says(void **state)
{
    static const char *const texts[] = {
        POST "Content-Length: 011\r\n\r\nhello world"
             "GET",
        CHUNKED "B\r\nhello world\r\n0\r\n\r\n"
                "GET",
        CHUNKED "1 ;a=b\r\nh\r\n0a\r\nello world\r\n00\r\nSum: 1\r\n\r\n"
                "GET",
    };
    char body[BYTES_MAX];

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        for (size_t step = 1; step < strlen(texts[i]); step++) {
            assert_int_equal(read_body(texts[i], step, body), strlen(texts[i]) - strlen("GET"));
            assert_string_equal(body, "hello world");
        }
    }
}

static void a_body_with_two_possible_ends_is_refused(void **state)
{
    static const char *const texts[] = {
        POST "Content-Length: 0\r\nContent-Length: 1\r\n\r\na",
        POST "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        POST "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
        POST "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
        POST "Content-Length: +1\r\n\r\na",
        POST "Content-Length: 1a\r\n\r\na",
        POST "Content-Length: 18446744073709551617\r\n\r\na",
        "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        CHUNKED "1\na\r\n0\r\n\r\n",
        CHUNKED "1;\ra\r\na\r\n0\r\n\r\n",
        CHUNKED "1\r\nab\r\n0\r\n\r\n",
        CHUNKED "0x1\r\na\r\n0\r\n\r\n",
        CHUNKED "10000000000000001\r\na\r\n0\r\n\r\n",
    };
    char body[BYTES_MAX];

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_int_equal(read_body(texts[i], 1, body), KV_INVALID);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_are_understood),
        cmocka_unit_test(a_body_ends_where_its_framing_says),
        cmocka_unit_test(a_body_with_two_possible_ends_is_refused),
        cmocka_unit_test(half_a_request_needs_more),
        cmocka_unit_test(strangers_are_refused),
        cmocka_unit_test(a_head_has_a_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
