/* Two ends of a TLS connection in memory, and the contexts that they are made from. */
#include "tls/tls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "tests/support/c/raft/cert_rig.h"

enum { ROUNDS = 4 };

static const struct cert *ca;
static const struct cert *node;

struct end {
    struct kv_tls *tls;
    struct kv_buf records; /* that have arrived */
    struct kv_buf plain;
    bool is_established;
    int status;
    struct kv_error error;
};

static struct end client, server;

static void expect_text(const char *text, const char *part)
{
    if (!strstr(text, part)) {
        fail_msg("\"%s\" lacks \"%s\"", text, part);
    }
}

static struct kv_tls_context *context_of(const struct cert *own,
                                         struct kv_tls_context_options options)
{
    struct kv_tls_context *context = NULL;
    struct kv_error error = {0};

    options.cert_file = own ? own->file : NULL;
    options.key_file = own ? own->key_file : NULL;
    if (kv_tls_context_open(&options, &context, &error) != 0) {
        fail_msg("%s", error.message);
    }
    return context;
}

static struct kv_tls_context *trusting_ca(const struct cert *own)
{
    return context_of(own, (struct kv_tls_context_options){.ca_file = ca->file});
}

static int hang_up(void **state)
{
    struct end *const ends[] = {&client, &server};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        kv_tls_free(ends[i]->tls);
        kv_buf_deinit(&ends[i]->records);
        kv_buf_deinit(&ends[i]->plain);
        *ends[i] = (struct end){0};
        kv_buf_init(&ends[i]->records, KV_MIB);
        kv_buf_init(&ends[i]->plain, KV_MIB);
    }
    return 0;
}

/* Takes what has arrived. */
static void step(struct end *end, struct end *other)
{
    struct kv_slice records = kv_slice_of(end->records.data, end->records.size);

    if (end->status >= 0 && !end->is_established) {
        end->status = kv_tls_handshake(end->tls, &records, &other->records, &end->error);
        end->is_established = end->status == 0;
    }
    if (end->status == 0) {
        end->status = kv_tls_open(end->tls, &records, &end->plain, &end->error);
    }
    kv_buf_consume(&end->records, end->records.size - records.size);
}

/* Takes the contexts. Returns whether both ends are content. */
static bool dial_with(struct kv_tls_context *of_client,
                      struct kv_tls_context *of_server,
                      const char *host,
                      const struct kv_tls_ticket *ticket)
{
    hang_up(NULL);
    assert_int_equal(kv_tls_connect(of_client, host, ticket, &client.tls), 0);
    assert_int_equal(kv_tls_accept(of_server, &server.tls), 0);
    kv_tls_context_release(of_client);
    kv_tls_context_release(of_server);
    for (int i = 0; i < ROUNDS; i++) {
        step(&client, &server);
        step(&server, &client);
    }
    return client.status == 0 && server.status == 0;
}

static bool dial(struct kv_tls_context *of_client, struct kv_tls_context *of_server)
{
    return dial_with(of_client, of_server, "db.example", NULL);
}

static void expect_refusal(const struct end *end, const char *part)
{
    assert_int_equal(end->status, KV_PERMISSION);
    expect_text(end->error.message, part);
}

/* ---------------------------------------------------------------- records */

static void test_bytes_pass_in_pieces_of_any_size(void **state)
{
    static uint8_t bytes[3 * KV_TLS_RECORD_BYTES + 17];
    static const size_t pieces[] = {1, 5, 4096, sizeof bytes * 2};

    (void)state;
    assert_int_equal(kv_crypto_random(bytes, sizeof bytes), 0);
    assert_true(dial(trusting_ca(NULL), trusting_ca(node)));
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        struct kv_buf *sealed = &server.records;

        assert_int_equal(kv_tls_seal(client.tls, kv_slice_of(bytes, sizeof bytes), sealed), 0);
        assert_true(sealed->size <= kv_tls_sealed_size(sizeof bytes));
        for (size_t at = 0; at < sealed->size; at += pieces[i]) {
            const size_t left = sealed->size - at;
            struct kv_slice piece =
                kv_slice_of(sealed->data + at, left < pieces[i] ? left : pieces[i]);

            assert_int_equal(kv_tls_open(server.tls, &piece, &server.plain, NULL), 0);
            assert_int_equal(piece.size, 0);
            assert_true(at > 0 || left <= pieces[i] || kv_tls_has_half_record(server.tls));
        }
        assert_false(kv_tls_has_half_record(server.tls));
        assert_int_equal(server.plain.size, sizeof bytes);
        assert_memory_equal(server.plain.data, bytes, sizeof bytes);
        kv_buf_clear(sealed);
        kv_buf_clear(&server.plain);
    }
}

static void test_full_buffers_lose_nothing(void **state)
{
    struct kv_buf small;

    (void)state;
    assert_true(dial(trusting_ca(NULL), trusting_ca(node)));
    kv_buf_init(&small, 8);
    assert_int_equal(kv_tls_seal(client.tls, kv_slice_str("lost"), &small), KV_TOO_LARGE);
    assert_int_equal(kv_tls_seal(client.tls, kv_slice_str("0123456789"), &server.records), 0);
    kv_buf_deinit(&server.plain);
    server.plain = small;
    step(&server, &client);
    assert_int_equal(server.status, KV_TOO_LARGE);
    assert_memory_equal(server.plain.data, "01234567", 8);
    kv_buf_clear(&server.plain);
    server.status = 0;
    step(&server, &client);
    assert_int_equal(server.status, 0);
    assert_int_equal(server.plain.size, 2);
    assert_memory_equal(server.plain.data, "89", 2);
}

static void test_close_comes_after_the_last_bytes(void **state)
{
    (void)state;
    assert_true(dial(trusting_ca(NULL), trusting_ca(node)));
    assert_int_equal(kv_tls_seal(server.tls, kv_slice_str("bye"), &client.records), 0);
    kv_tls_close(server.tls, &client.records);
    step(&client, &server);
    assert_int_equal(client.status, KV_CLOSED);
    assert_int_equal(client.plain.size, 3);
    assert_int_equal(kv_tls_seal(server.tls, kv_slice_str("more"), &client.records), KV_CLOSED);
}

static void test_a_changed_record_fails_both_ends(void **state)
{
    (void)state;
    assert_true(dial(trusting_ca(NULL), trusting_ca(node)));
    assert_int_equal(kv_tls_seal(client.tls, kv_slice_str("pay 10"), &server.records), 0);
    server.records.data[7] ^= 1;
    step(&server, &client);
    assert_int_equal(server.status, KV_INVALID);
    assert_int_equal(server.plain.size, 0);
    kv_tls_close(server.tls, &client.records);
    step(&client, &server);
    assert_int_equal(client.status, KV_INVALID);
}

static void test_a_server_without_tls_is_recognized(void **state)
{
    const struct kv_slice answers[] = {
        kv_slice_of(KV_TLS_NO_TLS_ALERT, KV_TLS_NO_TLS_ALERT_BYTES),
        kv_slice_str("kvd: this is TLS, not a frame\r\n"),
    };
    struct kv_tls_context *context = trusting_ca(NULL);

    (void)state;
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        hang_up(NULL);
        assert_int_equal(kv_tls_connect(context, "db.example", NULL, &client.tls), 0);
        assert_int_equal(kv_buf_append(&client.records, answers[i].data, answers[i].size), 0);
        step(&client, &server);
        assert_int_equal(client.status, KV_UNSUPPORTED);
        assert_string_equal(client.error.message, "the server speaks no TLS");
    }
    kv_tls_context_release(context);
}

/* ---------------------------------------------------------------- certificates */

static void test_the_server_must_have_the_name(void **state)
{
    static const char *const good[] = {
        "db.example", "DB.example.", "a.pool.example", "10.0.0.1", "[fd00::1]", "fd00::1%eth0"};
    static const char *const bad[] = {
        "node", "example", ".example", "a.b.pool.example", "10.0.0.2", "[fd00::2]"};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_true(dial_with(trusting_ca(NULL), trusting_ca(node), good[i], NULL));
        assert_true(kv_tls_peer_names_host(kv_tls_peer(client.tls), good[i]));
        assert_false(kv_tls_peer_names_host(kv_tls_peer(client.tls), bad[i]));
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(dial_with(trusting_ca(NULL), trusting_ca(node), bad[i], NULL));
        expect_refusal(&client, "is for db.example, *.pool.example, 10.0.0.1, fd00::1, not for");
    }
    assert_false(dial(trusting_ca(NULL),
                      trusting_ca(cert_make((struct cert_wish){"db.example", .issuer = ca}))));
    expect_refusal(&client, "is for no host, not for db.example");
}

static void test_both_ends_learn_why_a_certificate_is_refused(void **state)
{
    const struct cert *other = cert_make((struct cert_wish){"other", .is_ca = true});
    const struct cert *revoked = cert_make((struct cert_wish){"gone", .issuer = ca});
    const struct {
        const struct cert *cert;
        const char *at_server;
        const char *at_client;
    } cases[] = {
        {NULL, "sent no certificate", "requires a client certificate"},
        {revoked, "CN=gone is revoked", "refuses our certificate as revoked"},
        {cert_make((struct cert_wish){.name = "me"}), "is self-signed", "does not know the CA"},
        {cert_make((struct cert_wish){"me", .issuer = other}), "unknown CA, CN=other", "the CA"},
        {cert_make((struct cert_wish){"me", .issuer = ca, .usage = "serverAuth"}),
         "usage clientAuth",
         "for this use"},
        {cert_make((struct cert_wish){"me", .issuer = node}), "CN=node", "certificate"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct kv_tls_context_options options = {
            .ca_file = ca->file,
            .crl_file = cert_revoke(ca, revoked, DAY_S, i % 2),
            .require_client_cert = true,
        };

        assert_false(dial(trusting_ca(cases[i].cert), context_of(node, options)));
        expect_refusal(&server, cases[i].at_server);
        expect_refusal(&client, cases[i].at_client);
    }
}

static void test_a_client_without_a_ca_file_trusts_no_private_ca(void **state)
{
    (void)state;
    assert_false(dial(context_of(NULL, (struct kv_tls_context_options){0}), trusting_ca(node)));
    expect_refusal(&client, "the server's certificate CN=node is signed by an unknown CA, CN=ca");
}

static void test_a_pinned_certificate_needs_no_ca_and_no_name(void **state)
{
    struct kv_tls_context *of_node = trusting_ca(node);
    uint8_t pinned[KV_SHA256_BYTES];
    const struct kv_tls_context_options options = {.pinned = pinned};

    (void)state;
    memcpy(pinned, kv_tls_context_info(of_node)->fingerprint, sizeof pinned);
    assert_true(dial_with(context_of(NULL, options), of_node, "elsewhere", NULL));
    pinned[KV_SHA256_BYTES - 1] ^= 1;
    assert_false(dial(context_of(NULL, options), trusting_ca(node)));
    expect_refusal(&client, "does not have the expected fingerprint");
}

static void test_names_of_users_and_nodes(void **state)
{
    static const struct {
        struct cert_wish wish;
        const char *user;
        uint64_t node_id;
    } cases[] = {
        {{.name = "alice"}, "alice", 0},
        {{"root", .names = "URI:kvd://user/bob"}, "bob", 0},
        {{"root", .names = "URI:kvd://user/bob,URI:kvd://user/root"}, "", 0},
        {{"root", .names = "URI:kvd://user/"}, "", 0},
        {{"root\0x", .name_size = 6}, "", 0},
        {{"n", .names = "URI:kvd://node/17,URI:spiffe://user/root"}, "n", 17},
        {{"n", .names = "URI:kvd://node/1,URI:kvd://node/2"}, "n", KV_TLS_NO_NODE},
        {{"n", .names = "URI:kvd://node/1x"}, "n", KV_TLS_NO_NODE},
        {{"n", .names = "URI:kvd://node/18446744073709551617"}, "n", KV_TLS_NO_NODE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct cert_wish wish = cases[i].wish;

        wish.issuer = ca;
        assert_true(dial(trusting_ca(cert_make(wish)), trusting_ca(node)));
        assert_string_equal(kv_tls_peer(server.tls)->user, cases[i].user);
        assert_int_equal(kv_tls_peer(server.tls)->node_id, cases[i].node_id);
    }
}

/* ---------------------------------------------------------------- tickets and reloads */

static bool resumes(struct kv_tls_context *of_client,
                    struct kv_tls_context *of_server,
                    const char *host,
                    const struct kv_tls_ticket *ticket)
{
    assert_true(
        dial_with(kv_tls_context_hold(of_client), kv_tls_context_hold(of_server), host, ticket));
    assert_int_equal(kv_tls_is_resumed(client.tls), kv_tls_is_resumed(server.tls));
    return kv_tls_is_resumed(server.tls);
}

static void test_a_ticket_belongs_to_two_contexts_and_a_host(void **state)
{
    const struct cert *team =
        cert_make((struct cert_wish){"team", .issuer = ca, .is_ca = true, .ends_in_s = DAY_S});
    const struct cert *alice = cert_make((struct cert_wish){"alice", .issuer = team});
    struct kv_tls_context *contexts[] = {
        trusting_ca(alice), trusting_ca(node), trusting_ca(alice), trusting_ca(node)};
    struct kv_tls_ticket *ticket = NULL;
    const int64_t end_ms = kv_tls_context_info(contexts[0])->expires_at_ms;

    (void)state;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(resumes(contexts[0], contexts[1], "db.example", ticket), i > 0);
        assert_string_equal(kv_tls_peer(server.tls)->user, "alice");
        assert_int_equal(kv_tls_peer(server.tls)->expires_at_ms, end_ms);
        assert_int_equal(kv_tls_peer_verify(kv_tls_peer(server.tls), contexts[3], NULL), 0);
        assert_true(kv_tls_peer_names_host(kv_tls_peer(client.tls), "db.example"));
        kv_tls_ticket_free(ticket);
        ticket = kv_tls_take_ticket(client.tls);
    }
    assert_true(end_ms < kv_tls_context_info(contexts[1])->expires_at_ms);
    assert_false(resumes(contexts[0], contexts[1], "10.0.0.1", ticket));
    assert_false(resumes(contexts[2], contexts[1], "db.example", ticket));
    assert_false(resumes(contexts[0], contexts[3], "db.example", ticket));
    kv_tls_ticket_free(ticket);
    for (size_t i = 0; i < sizeof contexts / sizeof contexts[0]; i++) {
        kv_tls_context_release(contexts[i]);
    }
}

static int verify_client(const char *ca_file, const char *crl_file, struct kv_error *ret_error)
{
    struct kv_tls_context *context =
        context_of(node, (struct kv_tls_context_options){.ca_file = ca_file, .crl_file = crl_file});
    const int status = kv_tls_peer_verify(kv_tls_peer(server.tls), context, ret_error);

    kv_tls_context_release(context);
    return status;
}

static void test_a_peer_is_verified_against_newer_files(void **state)
{
    const struct cert *team = cert_make((struct cert_wish){"team", .issuer = ca, .is_ca = true});
    const struct cert *bob = cert_make((struct cert_wish){"bob", .issuer = team});
    const struct cert *other = cert_make((struct cert_wish){"other", .is_ca = true});
    struct kv_error error;

    (void)state;
    assert_true(dial(trusting_ca(bob), trusting_ca(node)));
    assert_int_equal(verify_client(ca->file, cert_revoke(ca, node, -60, false), &error), 0);
    assert_int_equal(verify_client(team->file, NULL, &error), 0);
    assert_int_equal(verify_client(other->file, NULL, &error), KV_PERMISSION);
    assert_int_equal(verify_client(ca->file, cert_revoke(ca, team, -60, false), &error),
                     KV_PERMISSION);
    expect_text(error.message, "CA certificate CN=team is revoked");
    assert_int_equal(verify_client(team->file, cert_revoke(team, bob, DAY_S, false), &error),
                     KV_PERMISSION);
    expect_text(error.message, "certificate CN=bob is revoked");
}

/* ---------------------------------------------------------------- files */

static void test_bad_files_are_named(void **state)
{
    const struct cert *late = cert_make((struct cert_wish){"late", .ends_in_s = -60});
    const struct cert *early = cert_make((struct cert_wish){"early", .begins_in_s = DAY_S});
    const struct cert *cut = cert_make((struct cert_wish){.name = "cut"});
    const struct cert *mixed = cert_make((struct cert_wish){"mixed", .issuer = ca});
    const struct {
        struct kv_tls_context_options options;
        const char *part;
    } cases[] = {
        {{.cert_file = "/nowhere"}, "cannot read the certificate file /nowhere"},
        {{.ca_file = cert_directory}, "Is a directory"},
        {{.ca_file = "/dev/zero"}, "File too large"},
        {{.ca_file = "/dev/null"}, "has no certificate"},
        {{.ca_file = cut->file}, "is damaged"},
        {{.cert_file = node->key_file}, "has no certificate"},
        {{.cert_file = node->file}, "has no private key"},
        {{.key_file = node->key_file}, "needs its certificate"},
        {{.cert_file = node->file, .key_file = ca->key_file}, "does not match"},
        {{.cert_file = late->file, .key_file = late->key_file}, "expired at 20"},
        {{.cert_file = early->file, .key_file = early->key_file}, "is not valid before 20"},
        {{.cert_file = mixed->file, .key_file = mixed->key_file}, "is not signed by the next"},
        {{.ca_file = ca->file, .crl_file = ca->file}, "has no CRL"},
        {{.ca_file = ca->file, .crl_file = cert_revoke(early, node, DAY_S, false)}, "by no CA"},
        {{.crl_file = early->crl_file}, "needs a CA file"},
    };

    (void)state;
    assert_int_equal(truncate(cut->file, 200), 0);
    cert_write(mixed, node);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kv_tls_context *context = NULL;
        struct kv_error error;

        assert_int_equal(kv_tls_context_open(&cases[i].options, &context, &error), KV_INVALID);
        expect_text(error.message, cases[i].part);
    }
}

/* FIPS 180-2, B.1, and RFC 4231, case 2. */
static void test_digests_are_the_published_ones(void **state)
{
    uint8_t digest[KV_SHA256_BYTES];

    (void)state;
    assert_int_equal(kv_crypto_sha256(kv_slice_str("abc"), digest), 0);
    assert_true(kv_crypto_equal(digest, "\xba\x78\x16\xbf\x8f\x01\xcf\xea", 8));
    assert_false(kv_crypto_equal(digest, "\xba\x78\x16\xbf\x8f\x01\xcf\xeb", 8));
    assert_int_equal(
        kv_crypto_hmac(kv_slice_str("Jefe"), kv_slice_str("what do ya want for nothing?"), digest),
        0);
    assert_memory_equal(digest, "\x5b\xdc\xc1\x46\xbf\x60\x75\x4e", 8);
    assert_int_equal(kv_crypto_hmac(kv_slice_of(NULL, 0), kv_slice_of(NULL, 0), digest), 0);
}

static int set_up(void **state)
{
    ca = cert_make((struct cert_wish){"ca", .is_ca = true});
    node = cert_make((struct cert_wish){
        "node", .issuer = ca, .names = "DNS:db.example,DNS:*.pool.example,IP:10.0.0.1,IP:fd00::1"});
    return hang_up(state);
}

static int tear_down(void **state)
{
    return hang_up(state) + certs_delete(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bytes_pass_in_pieces_of_any_size),
        cmocka_unit_test(test_full_buffers_lose_nothing),
        cmocka_unit_test(test_close_comes_after_the_last_bytes),
        cmocka_unit_test(test_a_changed_record_fails_both_ends),
        cmocka_unit_test(test_a_server_without_tls_is_recognized),
        cmocka_unit_test(test_the_server_must_have_the_name),
        cmocka_unit_test(test_both_ends_learn_why_a_certificate_is_refused),
        cmocka_unit_test(test_a_client_without_a_ca_file_trusts_no_private_ca),
        cmocka_unit_test(test_a_pinned_certificate_needs_no_ca_and_no_name),
        cmocka_unit_test(test_names_of_users_and_nodes),
        cmocka_unit_test(test_a_ticket_belongs_to_two_contexts_and_a_host),
        cmocka_unit_test(test_a_peer_is_verified_against_newer_files),
        cmocka_unit_test(test_bad_files_are_named),
        cmocka_unit_test(test_digests_are_the_published_ones),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
