/* TLS between transports on loopback. The rig's clock stands still unless a test moves it.
 * tests/integration/security/test_peer_tls.py has the hellos that no transport would send. */
#include "common/format.h"
#include "common/limits.h"
#include "proto/peer.pb-c.h"
#include "raft/io/tls_keeper.h"
#include "tests/support/c/raft/transport_rig.h"
#include "tls/issue.h"
#include "tls/tls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
/* cmocka wants the four above first */
#include <cmocka.h>

enum { FIRST_MS = 1000000, DAY_S = 86400, HALF_MIB = 512 * 1024, PATH_BYTES = 64 };
enum file { CA, CRL, CERT_1, KEY_1, CERT_2, KEY_2, N_FILES };

static struct rig rig;
static struct kv_crypto_pool *pool;
static struct kv_tls_issued ca, issued[2];
static char directory[PATH_BYTES];
static char paths[N_FILES][PATH_BYTES];
static int ports[2];
static _Atomic time_t clock_offset_s;

/* Replaces the function of the C library, by which OpenSSL reads the wall clock. */
time_t time(time_t *ret_now) /* NOLINT(readability-inconsistent-declaration-parameter-name) */
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    now.tv_sec += clock_offset_s;
    if (ret_now) {
        *ret_now = now.tv_sec;
    }
    return now.tv_sec;
}

static struct kv_slice slice_of(const struct kv_buf *buf)
{
    return kv_slice_of(buf->data, buf->size);
}

static void write_file(enum file file, const struct kv_buf *text)
{
    FILE *out = fopen(paths[file], "we");

    assert_non_null(out);
    assert_int_equal(fwrite(text->data, 1, text->size, out), text->size);
    assert_int_equal(fclose(out), 0);
}

static void make_ca(struct kv_tls_issued *ret_ca)
{
    const struct kv_tls_order order = {.holder = KV_TLS_HOLDER_CA, .now_s = time(NULL), .days = 99};

    assert_int_equal(kv_tls_issue(NULL, &order, ret_ca, NULL), 0);
}

static void revoke_certificate(struct kv_slice certificate)
{
    const struct kv_tls_authority authority = {slice_of(&ca.certificate), slice_of(&ca.key)};
    const struct kv_tls_revocation revocation = {.certificate = certificate, .now_s = time(NULL)};
    struct kv_buf list;

    kv_buf_init(&list, KV_MIB);
    assert_int_equal(kv_tls_revoke(&authority, &revocation, &list, NULL), 0);
    write_file(CRL, &list);
    kv_buf_deinit(&list);
}

struct certificate {
    const char *host;                   /* NULL: 127.0.0.1 */
    uint64_t node_id;                   /* 0: none */
    int days;                           /* 0: 30 */
    const struct kv_tls_issued *signer; /* NULL: the CA that all trust */
};

static void certify(uint64_t id, struct certificate wanted)
{
    const struct kv_tls_issued *signer = wanted.signer ? wanted.signer : &ca;
    const struct kv_tls_authority authority = {slice_of(&signer->certificate),
                                               slice_of(&signer->key)};
    const char *host = wanted.host ? wanted.host : "127.0.0.1";
    const struct kv_tls_order order = {
        KV_TLS_HOLDER_NODE, &host, 1, wanted.node_id, time(NULL), wanted.days ? wanted.days : 30};

    kv_tls_issued_deinit(&issued[id - 1]);
    assert_int_equal(kv_tls_issue(&authority, &order, &issued[id - 1], NULL), 0);
    write_file(id == 1 ? CERT_1 : CERT_2, &issued[id - 1].certificate);
    write_file(id == 1 ? KEY_1 : KEY_2, &issued[id - 1].key);
}

static int setup(void **state)
{
    (void)state;
    rig_setup(&rig);
    rig.now_ms = FIRST_MS;
    rig.bulk_bytes_per_s = KV_PEER_BULK_BYTES_PER_S_MAX;
    clock_offset_s = 0;
    kv_format(directory, sizeof directory, "/tmp/kvd-peer-tls-XXXXXX");
    assert_non_null(mkdtemp(directory));
    for (int i = 0; i < N_FILES; i++) {
        kv_format(paths[i], sizeof paths[i], "%s/%d", directory, i);
    }
    make_ca(&ca);
    write_file(CA, &ca.certificate);
    revoke_certificate(kv_slice_of(NULL, 0));
    certify(1, (struct certificate){.node_id = 1});
    certify(2, (struct certificate){.node_id = 2});
    return kv_crypto_pool_open("crypto", 1, &pool);
}

static void stop(uint64_t id)
{
    struct rig_node *node = rig_node(&rig, id);

    if (node->transport) {
        rig_close(&rig, id);
    }
    kv_tls_keeper_close(node->tls.keeper);
    node->tls.keeper = NULL;
    node->n_connected = 0;
}

static int teardown(void **state)
{
    (void)state;
    stop(1);
    stop(2);
    rig_teardown(&rig);
    kv_crypto_pool_close(pool);
    kv_tls_issued_deinit(&ca);
    kv_tls_issued_deinit(&issued[0]);
    kv_tls_issued_deinit(&issued[1]);
    for (int i = 0; i < N_FILES; i++) {
        assert_int_equal(unlink(paths[i]), 0);
    }
    return rmdir(directory);
}

static void start(uint64_t id, enum kv_tls_mode mode)
{
    struct kv_transport_tls *tls = &rig_node(&rig, id)->tls;
    const struct kv_tls_keeper_options options = {
        .loop = &rig.loop,
        .pool = pool,
        .name = "peers",
        .files = {.cert_file = paths[id == 1 ? CERT_1 : CERT_2],
                  .key_file = paths[id == 1 ? KEY_1 : KEY_2],
                  .ca_file = paths[CA],
                  .crl_file = paths[CRL],
                  .require_client_cert = true,
                  .only_tls13 = true,
                  .no_tickets = true},
    };
    struct kv_error error;

    *tls = (struct kv_transport_tls){.mode = mode, .pool = pool};
    if (mode != KV_TLS_OFF && kv_tls_keeper_open(&options, &tls->keeper, &error) != 0) {
        fail_msg("%s", error.message);
    }
    ports[id - 1] = rig_open(&rig, id, RIG_CLUSTER, 0);
}

static void introduce(void)
{
    rig_add_peer(&rig, 1, 2, ports[1]);
    rig_add_peer(&rig, 2, 1, ports[0]);
}

static void connect_both(enum kv_tls_mode first, enum kv_tls_mode second)
{
    start(1, first);
    start(2, second);
    introduce();
    rig_run_until(&rig, rig_stats(&rig, 1, 2).connected && rig_stats(&rig, 2, 1).connected);
}

static bool nobody_has_connected(void)
{
    return rig_node(&rig, 1)->n_connected + rig_node(&rig, 2)->n_connected == 0;
}

/* Waits until both nodes have failed to dial, and both texts are in the log. */
static void expect_refusals(const char *first, const char *second)
{
    rig_run_until(&rig,
                  !nobody_has_connected() ||
                      (rig_logged(&rig, "unreachable peer=1") > 0 &&
                       rig_logged(&rig, "unreachable peer=2") > 0 && rig_logged(&rig, first) > 0 &&
                       rig_logged(&rig, second) > 0));
    assert_true(nobody_has_connected());
}

static void exchange(enum kv_net_class cls, size_t size)
{
    const struct rig_node *two = rig_node(&rig, 2);
    const size_t n = two->n_messages;

    assert_int_equal(rig_send(&rig, 1, 2, cls, (uint32_t)n, size), 0);
    rig_run_until(&rig, two->n_messages > n);
    assert_int_equal(two->messages[n].size, size);
}

static void reload(uint64_t id)
{
    struct kv_tls_keeper *keeper = rig_node(&rig, id)->tls.keeper;
    const uint64_t generation = kv_tls_keeper_generation(keeper);

    kv_tls_keeper_reload(keeper);
    rig_run_until(&rig, kv_tls_keeper_generation(keeper) > generation);
}

/* ---------------------------------------------------------------- modes */

static void neighbouring_modes_connect(void **state)
{
    static const struct {
        enum kv_tls_mode first, second;
        bool is_tls;
    } cases[] = {
        {KV_TLS_OFF, KV_TLS_ALLOW, false},
        {KV_TLS_ALLOW, KV_TLS_OFF, false},
        {KV_TLS_ALLOW, KV_TLS_ALLOW, true},
        {KV_TLS_ALLOW, KV_TLS_REQUIRE, true},
        {KV_TLS_REQUIRE, KV_TLS_REQUIRE, true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        connect_both(cases[i].first, cases[i].second);
        assert_int_equal(rig_stats(&rig, 1, 2).is_tls, cases[i].is_tls);
        assert_int_equal(rig_stats(&rig, 2, 1).is_tls, cases[i].is_tls);
        exchange(KV_NET_URGENT, 4);
        exchange(KV_NET_ORDERED, 3 * KV_MIB);
        exchange(KV_NET_BULK, 100000);
        stop(1);
        stop(2);
    }
}

static void require_and_off_refuse_each_other(void **state)
{
    (void)state;
    start(1, KV_TLS_REQUIRE);
    start(2, KV_TLS_OFF);
    introduce();
    expect_refusals("refuses: this peer port requires TLS", "does not answer with TLS");
    assert_int_equal(rig_logged(&rig, "this node has peer-tls: off"), 1);
}

static void allow_dials_a_release_without_tls_again(void **state)
{
    int port;
    const int listener = rig_raw_listen(&port);
    uint8_t first = 0;
    int fd;

    (void)state;
    start(1, KV_TLS_ALLOW);
    rig_add_peer(&rig, 1, 2, port);
    fd = rig_raw_accept(&rig, listener);
    rig_run_until(&rig, read(fd, &first, 1) == 1);
    assert_int_equal(first, KV_TLS_FIRST_BYTE);
    close(fd);
    fd = rig_raw_serve(&rig, listener, 2, NULL);
    rig_run_until(&rig, rig_stats(&rig, 1, 2).connected);
    assert_int_equal(rig_logged(&rig, "without_tls peer=2"), 1);
    /* The peer may return with TLS. */
    close(fd);
    fd = rig_raw_accept(&rig, listener);
    first = 0;
    rig_run_until(&rig, read(fd, &first, 1) == 1);
    assert_int_equal(first, KV_TLS_FIRST_BYTE);
    close(fd);
    close(listener);
}

static void a_checksum_that_looks_like_tls_is_plain(void **state)
{
    Kv__PeerHello hello = KV__PEER_HELLO__INIT;
    uint8_t packed[64];
    struct kv_buf frame;
    int fd;

    (void)state;
    hello.protocol_version = 1;
    hello.cluster_id = RIG_CLUSTER;
    hello.node_id = 2;
    hello.to_node_id = 1;
    kv_buf_init(&frame, KV_MIB);
    do {
        hello.machine_version++;
        const struct kv_slice body = {packed, kv__peer_hello__pack(&hello, packed)};

        kv_buf_clear(&frame);
        assert_int_equal(kv_peer_frame_append(&frame, KV_PEER_FRAME_HELLO, &body, 1, false), 0);
    } while (frame.data[0] != KV_TLS_FIRST_BYTE || frame.data[1] != 3);
    connect_both(KV_TLS_ALLOW, KV_TLS_OFF);
    stop(2);
    fd = rig_raw_connect(ports[0]);
    assert_true(rig_raw_send(&rig, fd, frame.data, frame.size));
    assert_true(rig_raw_is_accepted(&rig, fd, NULL));
    close(fd);
    kv_buf_deinit(&frame);
}

static void plain_joins_can_be_refused(void **state)
{
    char reason[200];

    (void)state;
    start(1, KV_TLS_ALLOW);
    for (int refuses = 0; refuses < 2; refuses++) {
        const int fd = rig_raw_connect(ports[0]);

        kv_transport_refuse_plain_joins(rig_node(&rig, 1)->transport, refuses);
        assert_true(rig_raw_send_hello(&rig, fd, (struct rig_hello){.join = true}));
        assert_false(rig_raw_is_accepted(&rig, fd, reason));
        assert_int_equal(strstr(reason, "joins only with a certificate") != NULL, refuses);
        close(fd);
    }
}

/* ---------------------------------------------------------------- certificates */

/* A refused certificate is no reason to go on without TLS, so both nodes only allow it. */
static void expect_refusal_of(struct certificate wanted, const char *dialing, const char *accepting)
{
    certify(2, wanted);
    start(1, KV_TLS_ALLOW);
    start(2, KV_TLS_ALLOW);
    introduce();
    expect_refusals(dialing, accepting);
}

static void another_host_is_refused(void **state)
{
    (void)state;
    expect_refusal_of((struct certificate){.host = "other.test", .node_id = 2},
                      "is for other.test, not for 127.0.0.1",
                      "does not name the host of 127.0.0.1");
}

static void another_node_id_is_refused(void **state)
{
    (void)state;
    expect_refusal_of((struct certificate){.node_id = 3},
                      "its answer is not trusted: the certificate is that of another node",
                      "refuses: the certificate is that of another node");
}

static void another_ca_is_refused(void **state)
{
    struct kv_tls_issued other;
    struct kv_buf both;

    (void)state;
    make_ca(&other);
    certify(2, (struct certificate){.signer = &other});
    start(1, KV_TLS_ALLOW);
    kv_buf_init(&both, KV_MIB);
    assert_int_equal(kv_buf_append(&both, ca.certificate.data, ca.certificate.size), 0);
    assert_int_equal(kv_buf_append(&both, other.certificate.data, other.certificate.size), 0);
    write_file(CA, &both);
    start(2, KV_TLS_ALLOW);
    introduce();
    expect_refusals("the server's certificate CN=kvd node 127.0.0.1 is signed by an unknown CA",
                    "the client's certificate CN=kvd node 127.0.0.1 is signed by an unknown CA");
    kv_buf_deinit(&both);
    kv_tls_issued_deinit(&other);
}

static void a_revoked_peer_is_disconnected(void **state)
{
    (void)state;
    connect_both(KV_TLS_REQUIRE, KV_TLS_REQUIRE);
    exchange(KV_NET_BULK, 1000);
    revoke_certificate(slice_of(&issued[1].certificate));
    reload(1);
    /* Node 2 has the old list, so node 1 has closed all three connections. */
    rig_run_until(&rig, !rig_stats(&rig, 1, 2).connected && !rig_stats(&rig, 2, 1).connected);
    assert_false(rig_stats(&rig, 1, 2).bulk_connected);
    rig_node(&rig, 1)->n_connected = rig_node(&rig, 2)->n_connected = 0;
    expect_refusals("the server's certificate CN=kvd node 127.0.0.1 is revoked",
                    "the client's certificate CN=kvd node 127.0.0.1 is revoked");
    certify(2, (struct certificate){.node_id = 2});
    reload(2);
    rig.advance_ms = 5;
    rig_run_until(&rig, rig_stats(&rig, 1, 2).connected && rig_stats(&rig, 2, 1).connected);
}

static void on_tick(uv_timer_t *timer)
{
    uv_close((uv_handle_t *)timer, NULL);
}

static void set_flag(struct kv_crypto_job *job)
{
    *(bool *)job->arg = true;
}

static void do_nothing(struct kv_crypto_job *job)
{
    (void)job;
}

/* Waits for the transports' next look at their connections, and for the jobs that it submits. */
static void finish_checks(void)
{
    bool is_done = false;
    struct kv_crypto_job job = {.run = do_nothing, .done = set_flag, .arg = &is_done};
    struct kv_crypto_inbox *inbox;
    uv_timer_t timer;

    uv_timer_init(&rig.loop, &timer);
    uv_timer_start(&timer, on_tick, 201, 0); /* timers of one loop run in order */
    rig_run_until(&rig, uv_is_closing((uv_handle_t *)&timer));
    assert_int_equal(kv_crypto_inbox_open(pool, &rig.loop, &inbox), 0);
    kv_crypto_submit(inbox, &job, KV_CRYPTO_PEER);
    rig_run_until(&rig, is_done);
    kv_crypto_inbox_close(inbox);
    rig_turn(&rig);
}

static void an_expired_peer_stays_until_it_disconnects(void **state)
{
    (void)state;
    certify(2, (struct certificate){.days = 1});
    connect_both(KV_TLS_REQUIRE, KV_TLS_REQUIRE);
    clock_offset_s = (time_t)2 * DAY_S;
    reload(1);
    finish_checks();
    exchange(KV_NET_ORDERED, 1000);
    assert_int_equal(rig_node(&rig, 1)->n_disconnected + rig_node(&rig, 2)->n_disconnected, 0);

    stop(1);
    rig_node(&rig, 2)->net.ops->remove_peer(rig_node(&rig, 2)->net.net, 1);
    rig_node(&rig, 2)->n_connected = 0;
    start(1, KV_TLS_REQUIRE);
    introduce();
    expect_refusals("the client's certificate CN=kvd node 127.0.0.1 expired at", "renew it");
}

/* ---------------------------------------------------------------- bounds */

static void bulk_messages_keep_their_rate_and_queue(void **state)
{
    const struct rig_node *two = rig_node(&rig, 2);
    uint32_t n = 0;

    (void)state;
    connect_both(KV_TLS_REQUIRE, KV_TLS_REQUIRE);
    while (rig_send(&rig, 1, 2, KV_NET_BULK, n, HALF_MIB) == 0) {
        n++;
    }
    assert_int_equal(n, KV_PEER_BULK_QUEUE_BYTES_MAX / kv_peer_frames_bytes(HALF_MIB));
    /* One burst passes while the clock stands still. */
    rig_run_until(&rig, two->n_messages == KV_PEER_BULK_BURST_BYTES / HALF_MIB);
    exchange(KV_NET_ORDERED, 1000);
    assert_int_equal(rig_stats(&rig, 1, 2).bulk_queued_bytes,
                     (n - 2) * kv_peer_frames_bytes(HALF_MIB));
    rig.advance_ms = 1;
    rig_run_until(&rig, two->n_messages == n + 1);
    assert_int_equal(two->messages[n].number, n - 1);
}

static void make_client_hello(struct kv_buf *ret_records)
{
    struct kv_tls_context *context = kv_tls_keeper_get(rig_node(&rig, 1)->tls.keeper, NULL);
    struct kv_slice nothing = {0};
    struct kv_tls *tls;

    kv_buf_init(ret_records, KV_TLS_HANDSHAKE_BYTES_MAX);
    assert_int_equal(kv_tls_connect(context, NULL, NULL, &tls), 0);
    assert_int_equal(kv_tls_handshake(tls, &nothing, ret_records, NULL), KV_TLS_MORE);
    kv_tls_free(tls);
    kv_tls_context_release(context);
}

/* Returns a connection that has the answer to its ClientHello, and goes no further. */
static int stop_midway(const struct kv_buf *hello)
{
    const int fd = rig_raw_connect(ports[0]);
    uint8_t first;

    assert_true(rig_raw_send(&rig, fd, hello->data, hello->size));
    rig_run_until(&rig, read(fd, &first, 1) == 1);
    return fd;
}

static void unfinished_handshakes_end_in_time(void **state)
{
    struct kv_buf hello;
    int fds[3];

    (void)state;
    start(1, KV_TLS_REQUIRE);
    make_client_hello(&hello);
    fds[0] = rig_raw_connect(ports[0]);
    fds[1] = rig_raw_connect(ports[0]);
    assert_true(rig_raw_send(&rig, fds[1], hello.data, hello.size / 2));
    fds[2] = stop_midway(&hello);
    rig.now_ms += KV_HELLO_TIMEOUT_MS - 1;
    finish_checks();
    for (size_t i = 0; i < 3; i++) {
        assert_true(rig_raw_is_open(fds[i]));
    }
    rig.now_ms += 1;
    for (size_t i = 0; i < 3; i++) {
        rig_run_until(&rig, !rig_raw_is_open(fds[i]));
        close(fds[i]);
    }
    kv_buf_deinit(&hello);
}

static void silent_connections_displace_no_handshake(void **state)
{
    int silent[2 * KV_PEER_ACCEPTED_MAX];
    const size_t n = sizeof silent / sizeof silent[0];
    struct kv_buf hello;
    int fd;

    (void)state;
    start(1, KV_TLS_REQUIRE);
    make_client_hello(&hello);
    fd = stop_midway(&hello);
    for (size_t i = 0; i < n; i++) {
        silent[i] = rig_raw_connect(ports[0]);
        rig_turn(&rig);
    }
    rig_run_until(&rig, !rig_raw_is_open(silent[KV_PEER_ACCEPTED_MAX - 1]));
    assert_true(rig_raw_is_open(fd));
    for (size_t i = 0; i < n; i++) {
        close(silent[i]);
    }
    close(fd);
    kv_buf_deinit(&hello);
}

static void a_transport_closes_during_handshakes(void **state)
{
    (void)state;
    for (int n_turns = 0; n_turns < 8; n_turns++) {
        start(1, KV_TLS_REQUIRE);
        start(2, KV_TLS_REQUIRE);
        introduce();
        for (int i = 0; i < n_turns; i++) {
            rig_turn(&rig);
        }
        rig_node(&rig, 2)->net.ops->remove_peer(rig_node(&rig, 2)->net.net, 1);
        stop(1);
        stop(2);
    }
    connect_both(KV_TLS_REQUIRE, KV_TLS_REQUIRE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(neighbouring_modes_connect),
        TEST(require_and_off_refuse_each_other),
        TEST(allow_dials_a_release_without_tls_again),
        TEST(a_checksum_that_looks_like_tls_is_plain),
        TEST(plain_joins_can_be_refused),
        TEST(another_host_is_refused),
        TEST(another_node_id_is_refused),
        TEST(another_ca_is_refused),
        TEST(a_revoked_peer_is_disconnected),
        TEST(an_expired_peer_stays_until_it_disconnects),
        TEST(bulk_messages_keep_their_rate_and_queue),
        TEST(unfinished_handshakes_end_in_time),
        TEST(silent_connections_displace_no_handshake),
        TEST(a_transport_closes_during_handshakes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
