/* The JSON of the gateway: what clients send, what they get, and what bad input gets. */
#include "common/limits.h"
#include "common/text/base64.h"
#include "proto/etcd.pb-c.h"
#include "server/api/etcd/services/errors.h"
#include "server/api/etcd/services/json.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { BYTES_MAX = 4096 };

#define RANGE (&etcd__range_request__descriptor)
#define TXN (&etcd__txn_request__descriptor)
#define WATCH (&etcd__watch_create_request__descriptor)
#define MEMBER (&etcd__member__descriptor)

struct sample {
    const ProtobufCMessageDescriptor *descriptor;
    const char *text;
    const char *result; /* the message as it is written, or a part of the error */
};

static void assert_text(struct kv_buf *buf, const char *expected)
{
    assert_int_equal(kv_buf_append(buf, "", 1), 0);
    assert_string_equal((const char *)buf->data, expected);
    kv_buf_clear(buf);
}

static void assert_read(const struct sample *sample)
{
    ProtobufCMessage *message;
    struct kv_error error = {0};
    struct kv_buf buf;
    struct kv_etcd_json json = {.text = kv_slice_str(sample->text)};

    kv_buf_init(&buf, BYTES_MAX);
    if (kv_etcd_json_read(&json, sample->descriptor, &buf, &error) != 0) {
        fail_msg("%s: %s", sample->text, error.message);
    }
    assert_int_equal(json.at, strlen(sample->text));
    message = protobuf_c_message_unpack(sample->descriptor, NULL, buf.size, buf.data);
    assert_non_null(message);
    kv_buf_clear(&buf);
    assert_int_equal(kv_etcd_json_write(&buf, message, false), 0);
    assert_text(&buf, sample->result);
    protobuf_c_message_free_unpacked(message, NULL);
    kv_buf_deinit(&buf);
}

static void assert_refused(const struct sample *sample, size_t bytes_max, int status)
{
    struct kv_error error = {0};
    struct kv_buf buf;
    struct kv_etcd_json json = {.text = kv_slice_str(sample->text)};

    kv_buf_init(&buf, bytes_max);
    if (kv_etcd_json_read(&json, sample->descriptor, &buf, &error) != status ||
        !strstr(error.message, sample->result)) {
        fail_msg("%s: \"%s\"", sample->text, error.message);
    }
    assert_int_equal(json.at + buf.size, 0);
    kv_buf_deinit(&buf);
}

static void every_spelling_of_a_request_is_read(void **state)
{
    static const struct sample samples[] = {
        {RANGE, "", "{}"},
        {RANGE, " null\n", "{}"},
        {RANGE, "{\"limit\":0,\"key\":\"\",\"keys_only\":false,\"range_end\":null}", "{}"},
        {RANGE, " {\t\"limit\" : 5 ,\r\n\"key\":\"YQ==\" } ", "{\"key\":\"YQ==\",\"limit\":\"5\"}"},
        {RANGE, "{\"minModRevision\":\"-7\"}", "{\"min_mod_revision\":\"-7\"}"},
        {RANGE, "{\"limit\":-9223372036854775808}", "{\"limit\":\"-9223372036854775808\"}"},
        {RANGE, "{\"key\":\"-_8\"}", "{\"key\":\"+/8=\"}"},
        {RANGE, "{\"k\\u0065y\":\"+\\/8=\\n\"}", "{\"key\":\"+/8=\"}"},
        {RANGE, "{\"key\":\"Yg==\",\"key\":\"YQ==\"}", "{\"key\":\"YQ==\"}"},
        {RANGE,
         "{\"sort_order\":2,\"sortTarget\":\"MOD\"}",
         "{\"sort_order\":\"DESCEND\",\"sort_target\":\"MOD\"}"},
        {RANGE, "{\"sort_order\":-7}", "{\"sort_order\":-7}"},
        {RANGE,
         "{\"KEY\":1,\"key\\u0000\":2,\"x\":{\"key\":[-1.5e+3,null,true,\"\\\"\",[]]}}",
         "{}"},
        {WATCH, "{\"filters\":[\"NOPUT\",1]}", "{\"filters\":[\"NOPUT\",\"NODELETE\"]}"},
        {MEMBER, "{\"ID\":18446744073709551615}", "{\"ID\":\"18446744073709551615\"}"},
        {MEMBER,
         "{\"peerURLs\":[\"\",\"\\ud83d\\ude00\\ud83d\\t\"]}",
         "{\"peerURLs\":[\"\",\"\xf0\x9f\x98\x80\xef\xbf\xbd\\u0009\"]}"},
        {TXN,
         "{\"compare\":[{\"createRevision\":0}],\"failure\":[]}",
         "{\"compare\":[{\"create_revision\":\"0\"}]}"},
        {TXN,
         "{\"success\":[{\"requestTxn\":{\"failure\":[{}]}},{\"request_put\":{}}]}",
         "{\"success\":[{\"request_txn\":{\"failure\":[{}]}},{\"request_put\":{}}]}"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        assert_read(&samples[i]);
    }
}

static void an_error_names_the_byte_and_the_field(void **state)
{
    static const struct sample samples[] = {
        {RANGE, "[]", "invalid JSON at byte 0: expected an object"},
        {RANGE, "key=a", "at byte 0: expected an object"},
        {RANGE, "{", "at byte 1: expected the name of a field in quotes, but the text ends"},
        {RANGE, "{\"key\" 1}", "at byte 7: expected a colon"},
        {RANGE, "{\"limit\":1,}", "at byte 11: expected the name of a field"},
        {RANGE, "{\"limit\":01}", "at byte 10: expected a comma or }"},
        {RANGE, "{\"key\":\"a b\"}", "at byte 7, in the field key: expected a string of base64"},
        {RANGE, "{\"key\":\"YQ=\"}", "a string of base64"},
        {RANGE, "{\"key\":\"YQ", "closing quote, but the text ends"},
        {RANGE, "{\"key\":\"\\u12\"}", "at byte 8, in the field key"},
        {RANGE, "{\"x\":\"\xff\"}", "at byte 6: expected a character of UTF-8"},
        {RANGE, "{\"x\":nul}", "expected a value"},
        {RANGE, "{\"x\":1.}", "expected a value"},
        {RANGE, "{\"x\":[1,]}", "expected a value"},
        {RANGE, "{\"x\":[1}}", "expected a comma or ]"},
        {RANGE, "{\"limit\":1.5}", "at byte 9, in the field limit: expected an integer of 64 bits"},
        {RANGE, "{\"limit\":9223372036854775808}", "an integer of 64 bits"},
        {RANGE, "{\"limit\":\"1 \"}", "an integer of 64 bits"},
        {RANGE, "{\"keys_only\":\"true\"}", "expected true or false"},
        {RANGE, "{\"sort_order\":\"descend\"}", "the name of one of its values"},
        {MEMBER, "{\"ID\":-1}", "an unsigned integer"},
        {MEMBER, "{\"ID\":18446744073709551616}", "an unsigned integer"},
        {MEMBER, "{\"name\":\"root\\u0000x\"}", "without a zero byte"},
        {TXN, "{\"success\":{}}", "in the field success: expected an array"},
        {TXN, "{\"success\":[null]}", "in the field success: expected an object"},
        {TXN, "{\"success\":[[]]}", "expected an object"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        assert_refused(&samples[i], BYTES_MAX, KV_INVALID);
    }
}

static void depth_and_size_are_bounded(void **state)
{
    char opens[KV_JSON_DEPTH_MAX + 1] = "";
    char closes[KV_JSON_DEPTH_MAX + 1] = "";
    char text[3 * KV_JSON_DEPTH_MAX];

    (void)state;
    memset(opens, '[', KV_JSON_DEPTH_MAX);
    memset(closes, ']', KV_JSON_DEPTH_MAX);
    (void)snprintf(text, sizeof text, "{\"x\":%s%s}", opens + 1, closes + 1);
    assert_read(&(struct sample){RANGE, text, "{}"});
    (void)snprintf(text, sizeof text, "{\"x\":%s%s}", opens, closes);
    assert_refused(&(struct sample){RANGE, text, "more than 32 levels"}, BYTES_MAX, KV_INVALID);
    assert_refused(
        &(struct sample){TXN, "{\"success\":[{},{},{},{}]}", "too large"}, 16, KV_TOO_LARGE);
}

static void objects_follow_each_other(void **state)
{
    const struct kv_slice text = kv_slice_str("{\"limit\":1}\n{\"limit\":2}");
    struct kv_buf buf;
    struct kv_etcd_json json = {.text = text};

    (void)state;
    kv_buf_init(&buf, BYTES_MAX);
    assert_int_equal(kv_etcd_json_read(&json, RANGE, &buf, NULL), 0);
    assert_int_equal(json.at, 12);
    assert_int_equal(kv_etcd_json_read(&json, RANGE, &buf, NULL), 0);
    assert_int_equal(json.at, text.size);
    assert_text(&buf, "\x18\x01\x18\x02");
    kv_buf_deinit(&buf);
}

static void errors_and_streams_have_the_form_of_etcd(void **state)
{
    const Etcd__PutResponse response = ETCD__PUT_RESPONSE__INIT;
    struct kv_buf buf;

    (void)state;
    kv_buf_init(&buf, BYTES_MAX);
    assert_int_equal(kv_etcd_json_write(&buf, &response.base, true), 0);
    assert_text(&buf, "{\"result\":{}}\n");
    assert_int_equal(kv_etcd_json_write_error(&buf, KV_GRPC_NOT_FOUND, "a\"\xff", false), 0);
    assert_text(&buf, "{\"error\":\"a\\u0022\\ufffd\",\"message\":\"a\\u0022\\ufffd\",\"code\":5}");
    assert_int_equal(kv_etcd_json_write_error(&buf, KV_GRPC_UNAVAILABLE, "b", true), 0);
    assert_text(&buf,
                "{\"error\":{\"grpc_code\":14,\"http_code\":503,\"message\":\"b\","
                "\"http_status\":\"Service Unavailable\"}}\n");
    assert_int_equal(kv_etcd_http_code(KV_GRPC_DATA_LOSS), 500);
    assert_int_equal(kv_etcd_http_code(KV_GRPC_CODE_COUNT), 500);
    kv_buf_deinit(&buf);
}

static bool decodes(const char *text, enum kv_base64_form form, const char *expected)
{
    uint8_t bytes[16];
    size_t size;

    return kv_base64_decode(kv_slice_str(text), form, bytes, &size) &&
           (!expected || kv_slice_equal(kv_slice_of(bytes, size), kv_slice_str(expected)));
}

static void base64_keeps_its_forms_apart(void **state)
{
    /* RFC 4648, section 10. */
    static const char *const texts[] = {
        "", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};
    char text[16];

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        text[kv_base64_encode(kv_slice_of("foobar", i), KV_BASE64_STANDARD, text)] = '\0';
        assert_string_equal(text, texts[i]);
        (void)snprintf(text, sizeof text, "%.*s", (int)i, "foobar");
        assert_true(decodes(texts[i], KV_BASE64_STANDARD, text));
    }
    text[kv_base64_encode(kv_slice_str("\xfb\xff"), KV_BASE64_URL, text)] = '\0';
    assert_string_equal(text, "-_8");
    assert_true(decodes("-_8", KV_BASE64_URL, "\xfb\xff"));
    assert_false(decodes("+/8", KV_BASE64_URL, NULL) || decodes("-_8=", KV_BASE64_URL, NULL));
    assert_false(decodes("-_8=", KV_BASE64_STANDARD, NULL) ||
                 decodes("Zg", KV_BASE64_STANDARD, NULL));
    assert_false(decodes("Z", KV_BASE64_ANY, NULL) || decodes("Zg==Zg==", KV_BASE64_ANY, NULL));
    assert_false(decodes("Zm9v====", KV_BASE64_ANY, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_spelling_of_a_request_is_read),
        cmocka_unit_test(an_error_names_the_byte_and_the_field),
        cmocka_unit_test(depth_and_size_are_bounded),
        cmocka_unit_test(objects_follow_each_other),
        cmocka_unit_test(errors_and_streams_have_the_form_of_etcd),
        cmocka_unit_test(base64_keeps_its_forms_apart),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
