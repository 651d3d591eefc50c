/* The services KV and Lease on a real machine: what a comparison with etcd cannot show. That is
 * pages, limits, typed keys, older machine versions, and the order of events within a call. */
#include "proto/gates.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/net/etcd_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 300, VALUE_BYTES = 1000, TEXT_BYTES = 2048 };

static struct etcd_rig *rig;

static int open_rig(void **state)
{
    (void)state;
    rig = etcd_rig_open();
    return 0;
}

static int close_rig(void **state)
{
    (void)state;
    etcd_rig_close(rig);
    return 0;
}

/* Runs a command of kv.proto, and frees it. */
static void native(Kv__Request *request)
{
    Kv__Reply *reply = etcd_rig_execute(rig, request);

    assert_string_equal(reply->message, "");
    kv__reply__free_unpacked(reply, NULL);
    kv__request__free_unpacked(request, NULL);
}

static void set(const char *name, int value)
{
    native(request_of("config_set { name: '%s' value: %d }", name, value));
}

static void begin(const char *name)
{
    const struct kv_call_method *method;
    struct kv_error error;
    char path[64];

    (void)snprintf(
        path, sizeof path, "/etcdserverpb.%s/%s", strstr(name, "Lease") ? "Lease" : "KV", name);
    method = kv_etcd_method_find(kv_slice_str(path), &error);
    assert_non_null(method);
    etcd_rig_begin(rig, method);
}

static void say(const char *text)
{
    etcd_rig_message(rig, message_of(rig->call.method->request, text));
}

/* Runs a call to its end, and returns its last response, or NULL. */
static void *call(const char *name, const char *text)
{
    begin(name);
    say(text);
    kv_call_half_close(&rig->call);
    etcd_rig_run(rig);
    assert_true(kv_call_is_done(&rig->call));
    return rig->response_count > 0 ? rig->responses[rig->response_count - 1] : NULL;
}

static void *succeed(const char *name, const char *text)
{
    void *response = call(name, text);

    assert_string_equal(rig->text, "");
    assert_int_equal(rig->code, KV_GRPC_OK);
    return response;
}

static void assert_end(enum kv_grpc_code code, const char *part)
{
    if (strstr(rig->text, part) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", rig->text, part);
    }
    assert_int_equal(rig->code, code);
}

static void refuse(const char *name, const char *text, enum kv_grpc_code code, const char *part)
{
    call(name, text);
    assert_end(code, part);
}

static void assert_bytes(ProtobufCBinaryData bytes, const char *text)
{
    assert_int_equal(bytes.len, strlen(text));
    assert_true(bytes.len == 0 || memcmp(bytes.data, text, bytes.len) == 0);
}

static void assert_key(ProtobufCBinaryData key, int number)
{
    char name[16];

    (void)snprintf(name, sizeof name, "k%03d", number);
    assert_bytes(key, name);
}

/* Puts k000 to k299, the last one first. They fill about five replies. */
static void fill(const char *options)
{
    set("value-limit", 2048);
    set("reply-limit", 65536);
    for (int i = KEYS - 1; i >= 0; i--) {
        native(
            request_of("put { key: 'k%03d' value: '%0*d' %s }", i, VALUE_BYTES, KEYS - i, options));
    }
}

static void methods_are_found_by_their_paths(void **state)
{
    static const char *const wrong[][2] = {
        {"/etcdserverpb.KV/Get", "unknown method Get for service etcdserverpb.KV"},
        {"/etcdserverpb.KV/", "unknown method  for service etcdserverpb.KV"},
        {"/kv/Put", "unknown service kv"},
        {"etcdserverpb.KV/Put", "malformed method name: \"etcdserverpb.KV/Put\""},
        {"/", "malformed method name: \"/\""},
        {"", "malformed method name: \"\""},
    };
    struct kv_error error;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_null(kv_etcd_method_find(kv_slice_str(wrong[i][0]), &error));
        assert_string_equal(error.message, wrong[i][1]);
    }
    assert_string_equal(kv_etcd_method_of_gateway(kv_slice_str("kv/lease/revoke"))->name,
                        "LeaseRevoke");
    assert_null(kv_etcd_method_of_gateway(kv_slice_str("")));
}

static void a_unary_call_takes_exactly_one_request(void **state)
{
    (void)state;
    begin("Put");
    kv_call_half_close(&rig->call);
    assert_end(KV_GRPC_INTERNAL, "got none");
    begin("Put");
    say("key: 'a'");
    say("key: 'b'");
    assert_end(KV_GRPC_INTERNAL, "got two");
    assert_int_equal(rig->command_count, 1);
    assert_false(kv_call_is_done(&rig->call));
}

static void usual_calls_keep_no_memory(void **state)
{
    const Etcd__PutResponse *put;

    (void)state;
    rig->held_bytes_max = 0;
    put = succeed("Put", "key: 'a' value: '1'");
    assert_int_equal(put->header->cluster_id, 7);
    assert_int_equal(put->header->member_id, 8);
    assert_int_equal(put->header->raft_term, 9);
    assert_int_equal(put->header->revision, 2);
    succeed("Range",
            "key: '/registry/pods/default/' range_end: '/registry/pods/default0' limit: 500");
    succeed("Txn",
            "compare { key: 'a' target: 2 mod_revision: 2 } success { request_put { key: 'a' } } "
            "failure { request_range { key: 'a' } }");
}

static void errors_of_the_node_become_those_of_etcd(void **state)
{
    static const struct {
        Kv__Code from;
        enum kv_grpc_code code;
        const char *text;
    } cases[] = {
        {KV__CODE__NO_LEADER, 14, "etcdserver: no leader"},
        {KV__CODE__DEADLINE, 14, "etcdserver: request timed out"},
        {KV__CODE__OUTCOME_UNKNOWN,
         14,
         "etcdserver: request timed out, possibly due to previous leader failure"},
        {KV__CODE__SHUTTING_DOWN, 14, "etcdserver: server stopped"},
        {KV__CODE__BUSY, 8, "etcdserver: too many requests"},
        {KV__CODE__NO_SPACE, 8, "etcdserver: mvcc: database space exceeded"},
        {KV__CODE__TOO_LARGE, 3, "etcdserver: request is too large"},
        {KV__CODE__PERMISSION, 7, "etcdserver: permission denied"},
        {KV__CODE__UNAUTHENTICATED, 16, "etcdserver: invalid auth token"},
        {KV__CODE__CORRUPT, 15, "etcdserver: corrupt cluster"},
        {KV__CODE__QUOTA, 8, "kvd's words"},
        {KV__CODE__UNSUPPORTED, 12, "kvd's words"},
        {(Kv__Code)59, 13, "kvd's words"},
    };
    char message[] = "kvd's words";

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        Kv__Reply reply = KV__REPLY__INIT;

        reply.code = cases[i].from;
        reply.message = message;
        begin("LeaseGrant");
        say("ID: 1 TTL: 10");
        etcd_rig_reply(rig, 0, &reply);
        assert_int_equal(rig->code, cases[i].code);
        assert_string_equal(rig->text, cases[i].text);
    }
}

static void pages_of_a_range_have_one_revision(void **state)
{
    const Etcd__RangeResponse *range;

    (void)state;
    fill("");
    begin("Range");
    say("key: 'k' range_end: 'l'");
    assert_false(rig->commands[0].request->serializable);
    etcd_rig_answer(rig, 0);
    etcd_rig_answer(rig, 1);
    native(request_of("delete { keys: 'k299' }"));
    native(request_of("put { key: 'k298' }"));
    etcd_rig_run(rig);
    assert_true(rig->command_count > 3);
    range = (void *)rig->responses[0];
    assert_int_equal(range->header->revision, 1 + KEYS);
    assert_int_equal(range->count, KEYS);
    assert_int_equal(range->n_kvs, KEYS);
    assert_false(range->more);
    for (int i = 0; i < KEYS; i++) {
        assert_key(range->kvs[i]->key, i);
        assert_int_equal(range->kvs[i]->value.len, VALUE_BYTES);
    }
}

static void pages_keep_order_limit_and_filters(void **state)
{
    static const struct {
        const char *options;
        int first, last;
        bool more;
    } cases[] = {
        {"limit: 200", 0, 199, true},
        {"limit: 300", 0, 299, false},
        {"limit: 200 sort_order: 2", 299, 100, true},
        {"limit: 200 sort_order: 1 sort_target: 3", 299, 100, true},
        {"sort_order: 2 sort_target: 4", 0, 299, false},
        {"limit: 200 sort_target: 4 keys_only: 1", 200, 1, true},
        {"limit: 200 max_mod_revision: 201", 100, 299, false},
        {"limit: 199 max_mod_revision: 201", 100, 298, true},
    };
    char text[TEXT_BYTES];

    (void)state;
    fill("");
    for (size_t c = 0; c < sizeof cases / sizeof *cases; c++) {
        const int step = cases[c].first < cases[c].last ? 1 : -1;
        const Etcd__RangeResponse *range;

        (void)snprintf(text, sizeof text, "key: 'k' range_end: 'l%0300d' %s", 0, cases[c].options);
        range = succeed("Range", text);
        assert_true(rig->command_count > 1);
        assert_int_equal(range->count, KEYS);
        assert_int_equal(range->more, cases[c].more);
        assert_int_equal(range->n_kvs, abs(cases[c].last - cases[c].first) + 1);
        for (size_t i = 0; i < range->n_kvs; i++) {
            assert_key(range->kvs[i]->key, cases[c].first + step * (int)i);
            assert_int_equal(range->kvs[i]->value.len, strstr(text, "keys_only") ? 0 : VALUE_BYTES);
        }
    }
}

static void a_range_ends_clearly_when_its_pages_cannot_be_had(void **state)
{
    (void)state;
    fill("");
    begin("Range");
    say("key: 'k' range_end: 'l'");
    etcd_rig_answer(rig, 0);
    etcd_rig_answer(rig, 1); /* the rig pins no view */
    native(request_of("put { key: 'other' }"));
    native(request_of("compact { revision: %d }", KEYS + 2));
    etcd_rig_run(rig);
    assert_end(KV_GRPC_OUT_OF_RANGE, "has been compacted");

    rig->held_bytes_max = 50000;
    refuse("Range", "key: 'k' range_end: 'l'", KV_GRPC_RESOURCE_EXHAUSTED, "no memory");
}

static void fill_mib(unsigned mib)
{
    Kv__Request *put = request_of("put { key: 'ka' }");

    put->put->value = (ProtobufCBinaryData){KV_MIB, calloc(1, KV_MIB)};
    for (unsigned i = 0; i < mib; i++) {
        put->put->key.data[1] = (uint8_t)i;
        native(etcd_rig_copy(&put->base));
    }
    kv__request__free_unpacked(put, NULL);
}

static void only_a_sort_of_the_call_holds_all_keys(void **state)
{
    (void)state;
    fill_mib(KV_ETCD_SORTED_BYTES_MAX / KV_MIB);
    refuse("Range",
           "key: 'k' range_end: 'l' limit: 99 sort_target: 3",
           KV_GRPC_RESOURCE_EXHAUSTED,
           "name a sort order");
    rig->held_bytes_max = 17 * KV_MIB;
    assert_int_equal(
        ((const Etcd__RangeResponse *)succeed("Range", "key: 'k' range_end: 'l'"))->n_kvs, 64);
}

/* The connection is charged for the capacity. */
static void send_without_room(struct kv_net_call *call, struct kv_buf *packed)
{
    assert_int_equal(packed->capacity, packed->size);
    etcd_rig_send_packed(call, kv_call_after_headroom(packed), NULL);
}

static void a_response_of_several_pages_has_no_unused_room(void **state)
{
    static struct kv_call_host host;

    (void)state;
    fill_mib(20);
    begin("Range");
    host = *rig->call.host;
    host.send_large = send_without_room;
    rig->call.host = &host;
    say("key: 'k' range_end: 'l' limit: 99 sort_target: 3");
    etcd_rig_run(rig);
    assert_int_equal(rig->code, KV_GRPC_OK);
    assert_int_equal(((Etcd__RangeResponse *)rig->responses[0])->n_kvs, 20);
}

static void a_stream_reads_only_what_its_client_takes(void **state)
{
    int next = 0;

    (void)state;
    fill("");
    rig->is_full = true;
    begin("RangeStream");
    say("key: 'k' range_end: 'l' limit: 290");
    etcd_rig_run(rig);
    assert_int_equal(rig->command_count, 1);
    native(request_of("delete { keys: 'k200' }"));
    rig->is_full = false;
    kv_call_room(&rig->call);
    kv_call_room(&rig->call);
    assert_int_equal(rig->command_count, 2);
    etcd_rig_run(rig);
    assert_int_equal(rig->code, KV_GRPC_OK);
    for (size_t r = 0; r < rig->response_count; r++) {
        const Etcd__RangeResponse *piece =
            ((Etcd__RangeStreamResponse *)rig->responses[r])->range_response;
        const bool is_last = r + 1 == rig->response_count;

        for (size_t i = 0; i < piece->n_kvs; i++) {
            assert_key(piece->kvs[i]->key, next++);
        }
        assert_int_equal(piece->header != NULL ? piece->header->revision : 0,
                         is_last ? 1 + KEYS : 0);
        assert_int_equal(piece->count, is_last ? KEYS : 0);
        assert_int_equal(piece->more, is_last);
    }
    assert_int_equal(next, 290);
    refuse("RangeStream", "key: 'k' sort_order: 2", KV_GRPC_UNIMPLEMENTED, "sort orders");
    refuse("RangeStream", "key: 'k' min_mod_revision: 2", KV_GRPC_UNIMPLEMENTED, "filters");
}

static void keys_of_other_types_are_visible(void **state)
{
    const Etcd__RangeResponse *range;
    const Etcd__TxnResponse *txn;
    const Etcd__PutResponse *put;

    (void)state;
    native(request_of("counter_set { key: 'c' value: -12 }"));
    native(request_of("set_add { key: 's' members: 'm' }"));
    range = succeed("Range", "key: 'a' range_end: 'z'");
    assert_int_equal(range->count, 2);
    assert_bytes(range->kvs[0]->value, "-12");
    assert_bytes(range->kvs[1]->value, "");
    range = succeed("Range", "key: 'c' keys_only: 1");
    assert_bytes(range->kvs[0]->value, "");
    txn = succeed("Txn", "compare { key: 's' target: 1 } success { request_put { key: 's' } }");
    assert_false(txn->succeeded);
    put = succeed("Put", "key: 'c' value: 'text' prev_kv: 1");
    assert_bytes(put->prev_kv->value, "-12");
}

static void keys_have_a_limit_and_a_page_can_follow_the_longest(void **state)
{
    static const struct {
        const char *method, *before, *after;
        int digits; /* of the longest key that works */
    } cases[] = {
        {"Put", "key: '", "'", KV_KEY_BYTES_MAX},
        {"DeleteRange", "key: '", "'", KV_KEY_BYTES_MAX},
        {"Range", "range_end: 'z' key: '", "'", KV_KEY_BYTES_MAX + 1},
        {"Txn", "compare { key: '0' range_end: '", "' }", KV_KEY_BYTES_MAX + 1},
    };
    char text[2 * KV_KEY_BYTES_MAX];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        (void)snprintf(
            text, sizeof text, "%s%0*d%s", cases[i].before, cases[i].digits, 0, cases[i].after);
        succeed(cases[i].method, text);
        (void)snprintf(
            text, sizeof text, "%s0%0*d%s", cases[i].before, cases[i].digits, 0, cases[i].after);
        refuse(cases[i].method, text, KV_GRPC_INVALID_ARGUMENT, "kvd allows 4096 bytes");
    }
}

/* Returns a transaction of so many puts, all of different keys. */
static ProtobufCMessage *puts_of(size_t count)
{
    Etcd__TxnRequest *txn = message_of(&etcd__txn_request__descriptor, "");
    char text[64];

    txn->n_success = count;
    txn->success = calloc(count, sizeof(Etcd__RequestOp *));
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(text, sizeof text, "request_put { key: '%zu' }", i);
        txn->success[i] = message_of(&etcd__request_op__descriptor, text);
    }
    return &txn->base;
}

#define NESTED(branch, inner) branch " { request_txn { " inner " } } "
#define PUT_A(branch) branch " { request_put { key: 'a' } } "

static void transactions_have_limits(void **state)
{
    (void)state;
    begin("Txn");
    etcd_rig_message(rig, puts_of(KV_TXN_OPERATIONS_MAX + 1));
    assert_end(KV_GRPC_INVALID_ARGUMENT, "too many operations");
    begin("Txn");
    etcd_rig_message(rig, puts_of(KV_TXN_OPERATIONS_MAX));
    etcd_rig_run(rig);
    assert_int_equal(((Etcd__TxnResponse *)rig->responses[0])->n_responses, KV_TXN_OPERATIONS_MAX);

    succeed(
        "Txn",
        NESTED("success", NESTED("success", NESTED("success", PUT_A("success") PUT_A("failure")))));
    refuse("Txn",
           NESTED("success",
                  NESTED("failure",
                         NESTED("success", PUT_A("failure")) NESTED("success", PUT_A("success")))),
           KV_GRPC_INVALID_ARGUMENT,
           "duplicate key");
    refuse("Txn",
           NESTED("success", NESTED("success", NESTED("success", NESTED("success", "")))),
           KV_GRPC_INVALID_ARGUMENT,
           "deeper than 4");
    refuse("Txn", "compare { key: 'a' target: 5 }", KV_GRPC_INVALID_ARGUMENT, "unknown target");
    refuse("Txn", "compare { key: 'a' result: -1 }", KV_GRPC_INVALID_ARGUMENT, "unknown target");
}

static void a_range_in_a_transaction_is_never_cut_silently(void **state)
{
    (void)state;
    fill("");
    refuse("Txn",
           "success { request_range { key: 'k' range_end: 'l' } }",
           KV_GRPC_RESOURCE_EXHAUSTED,
           "kvd: a range in");
    refuse("Txn",
           "success { request_range { key: 'k' range_end: 'l' } }" PUT_A("success"),
           KV_GRPC_RESOURCE_EXHAUSTED,
           "was applied");
    rig->context.machine_version = KV_SINCE_WHOLE_MULTI;
    refuse("Txn",
           "success { request_delete_range { key: 'a' } }" NESTED(
               "success", "success { request_range { key: 'k' range_end: 'l' } }"),
           KV_GRPC_RESOURCE_EXHAUSTED,
           "kvd: a range in");
    assert_int_equal(((Etcd__RangeResponse *)succeed("Range", "key: 'a'"))->count, 1);
    refuse("DeleteRange",
           "key: 'k' range_end: 'l' prev_kv: 1",
           KV_GRPC_INVALID_ARGUMENT,
           "reply-limit");
}

static bool is_serializable(const char *text)
{
    begin("Txn");
    say(text);
    return rig->commands[0].request->serializable;
}

static void a_transaction_is_serializable_only_if_all_operations_are(void **state)
{
    (void)state;
    assert_true(is_serializable("success { request_range { key: 'a' serializable: 1 } }"));
    assert_false(is_serializable("success { request_range { key: 'a' serializable: 1 } } failure { "
                                 "request_range { key: 'a' } }"));
    assert_false(is_serializable("success { request_range { key: 'a' } } "
                                 "failure { request_range { key: 'a' serializable: 1 } }"));
    assert_false(is_serializable("compare { key: 'a' }"));
}

static void usual_calls_work_before_machine_version_10(void **state)
{
    const Etcd__RangeResponse *range;

    (void)state;
    rig->version = 9;
    succeed("Put", "key: 'a'");
    succeed("Txn", "compare { key: 'b' target: 1 } success { request_put { key: 'b' } }");
    range = succeed("Range", "key: 'a' range_end: 'c'");
    assert_int_equal(range->count, 2);
    refuse("Put", "key: 'a' lease: 5", KV_GRPC_NOT_FOUND, "lease not found");
    refuse("Put", "key: 'c' ignore_lease: 1", KV_GRPC_INVALID_ARGUMENT, "key not found");
}

static void renewals_overlap_and_are_answered_in_order(void **state)
{
    char text[32];

    (void)state;
    succeed("LeaseGrant", "ID: 3 TTL: 30");
    begin("LeaseKeepAlive");
    say("ID: 0");
    for (unsigned id = 1; id <= KV_CALL_KEEP_ALIVES_MAX; id++) {
        assert_false(rig->call.is_paused);
        (void)snprintf(text, sizeof text, "ID: %u", id);
        say(text);
    }
    assert_true(rig->call.is_paused);
    for (size_t i = KV_CALL_KEEP_ALIVES_MAX - 1; i > 1; i--) {
        etcd_rig_answer(rig, i);
    }
    assert_int_equal(rig->response_count, 1);
    etcd_rig_answer(rig, 0);
    assert_false(rig->call.is_paused);
    kv_call_half_close(&rig->call);
    assert_false(rig->call.is_ended);
    etcd_rig_answer(rig, 1);
    assert_int_equal(rig->code, KV_GRPC_OK);
    assert_int_equal(rig->response_count, KV_CALL_KEEP_ALIVES_MAX + 1);
    for (size_t i = 0; i < rig->response_count; i++) {
        const Etcd__LeaseKeepAliveResponse *response = (void *)rig->responses[i];

        assert_int_equal(response->id, i);
        assert_int_equal(response->ttl, i == 3 ? 30 : 0);
    }
}

static void a_failed_renewal_does_not_declare_the_lease_lost(void **state)
{
    Kv__Reply reply = KV__REPLY__INIT;

    (void)state;
    reply.code = KV__CODE__NO_LEADER;
    begin("LeaseKeepAlive");
    say("ID: 3");
    etcd_rig_reply(rig, 0, &reply);
    assert_int_equal(rig->response_count, 0);
    assert_end(KV_GRPC_UNAVAILABLE, "no leader");
}

static void leases_and_their_keys_come_in_pages(void **state)
{
    const Etcd__LeaseTimeToLiveResponse *info;
    const Etcd__LeaseLeasesResponse *list;

    (void)state;
    for (int id = 1; id <= KEYS; id++) {
        native(request_of("lease_grant { lease_id: %d ttl_ms: 10000 }", id));
    }
    fill("lease_id: 1");
    set("work-limit", 100);
    rig->cluster_time_ms += 1500;
    etcd_rig_apply(rig, NULL, NULL);
    info = succeed("LeaseTimeToLive", "ID: 1 keys: 1");
    assert_true(rig->command_count > 1);
    assert_int_equal(info->ttl, 8);
    assert_int_equal(info->grantedttl, 10);
    assert_int_equal(info->n_keys, KEYS);
    for (int i = 0; i < KEYS; i++) {
        assert_key(info->keys[i], i);
    }
    list = succeed("LeaseLeases", "");
    assert_true(rig->command_count > 1);
    assert_int_equal(list->n_leases, KEYS);
    for (int i = 0; i < KEYS; i++) {
        assert_int_equal(list->leases[i]->id, i + 1);
    }
}

static void an_id_is_in_use_until_the_keys_of_its_lease_are_gone(void **state)
{
    (void)state;
    succeed("LeaseGrant", "ID: 1 TTL: 10");
    for (int i = 0; i < 5000; i++) {
        native(request_of("put { key: '%d' lease_id: 1 }", i));
    }
    set("work-limit", 100);
    succeed("LeaseRevoke", "ID: 1");
    refuse("LeaseGrant", "ID: 1", KV_GRPC_RESOURCE_EXHAUSTED, "too many requests");
    rig->cluster_time_ms++;
    for (int i = 0; i <= 5000 / (int)KV_EXPIRE_PIECES; i++) {
        etcd_rig_apply(rig, NULL, NULL);
    }
    succeed("LeaseGrant", "ID: 1");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(methods_are_found_by_their_paths),
        TEST(a_unary_call_takes_exactly_one_request),
        TEST(usual_calls_keep_no_memory),
        TEST(errors_of_the_node_become_those_of_etcd),
        TEST(pages_of_a_range_have_one_revision),
        TEST(pages_keep_order_limit_and_filters),
        TEST(a_range_ends_clearly_when_its_pages_cannot_be_had),
        TEST(only_a_sort_of_the_call_holds_all_keys),
        TEST(a_response_of_several_pages_has_no_unused_room),
        TEST(a_stream_reads_only_what_its_client_takes),
        TEST(keys_of_other_types_are_visible),
        TEST(keys_have_a_limit_and_a_page_can_follow_the_longest),
        TEST(transactions_have_limits),
        TEST(a_range_in_a_transaction_is_never_cut_silently),
        TEST(a_transaction_is_serializable_only_if_all_operations_are),
        TEST(usual_calls_work_before_machine_version_10),
        TEST(renewals_overlap_and_are_answered_in_order),
        TEST(a_failed_renewal_does_not_declare_the_lease_lost),
        TEST(leases_and_their_keys_come_in_pages),
        TEST(an_id_is_in_use_until_the_keys_of_its_lease_are_gone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
