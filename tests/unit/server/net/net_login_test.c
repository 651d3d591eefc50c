/* The parts of a login without a connection: directory, tokens, verifiers, the bound on waiting. */
#include "server/net/auth/logins.h"
#include "server/net/auth/password.h"
#include "server/net/auth/token.h"
#include "tests/support/c/machine/access_rig.h"

struct rig {
    struct access_rig access;
    struct kv_logins *logins;
};

static int open_rig(void **state)
{
    static struct rig rig;

    access_rig_open(&rig.access, 1);
    *state = &rig;
    return kv_logins_open(&rig.logins);
}

static int close_rig(void **state)
{
    struct rig *rig = *state;

    kv_logins_close(rig->logins);
    access_rig_close(&rig->access);
    return 0;
}

static const struct kv_directory *publish(struct rig *rig)
{
    return kv_logins_publish(rig->logins, rig->access.rig.machine);
}

static const struct kv_directory_user *find(struct rig *rig, const char *name)
{
    return kv_directory_find(publish(rig), kv_slice_str(name));
}

#define CHANGE(rig, ...) EXPECT(&(rig)->access, ADMIN, OK, __VA_ARGS__)

/* ---------------------------------------------------------------- the directory */

static void each_user_is_found_by_name_and_identity(void **state)
{
    struct rig *rig = *state;
    char name[16];

    for (unsigned i = 0; i < 100; i++) {
        CHANGE(rig, "user_set { name: 'u%u' enabled: %u }", i, i % 2);
        (void)publish(rig);
    }
    for (unsigned i = 0; i < 100; i++) {
        (void)snprintf(name, sizeof name, "u%u", i);
        assert_string_equal(find(rig, name)->name, name);
        assert_ptr_equal(kv_directory_identify(publish(rig), identity_of(&rig->access, name)),
                         i % 2 ? find(rig, name) : NULL);
    }
    assert_null(find(rig, "u"));
    assert_null(kv_directory_identify(publish(rig), KV_IDENTITY_NOBODY));
    assert_null(kv_directory_identify(publish(rig), KV_IDENTITY_ADMINISTRATOR));
}

static void a_state_lasts_as_long_as_its_user(void **state)
{
    struct rig *rig = *state;
    const uint64_t identity = add_user(&rig->access, "ci", "");
    const struct kv_directory_user *root = find(rig, "root");
    const struct kv_directory_user *before = find(rig, "ci");
    struct kv_directory *held = NULL;

    kv_logins_refresh(rig->logins, &held);
    CHANGE(rig, "put { key: 'k' }");
    assert_ptr_equal(publish(rig), held);
    CHANGE(rig, "user_set { name: 'ci' verifier: 'other' watches: 3 }");
    assert_ptr_equal(find(rig, "root"), root);
    assert_ptr_equal(find(rig, "ci")->state, before->state);
    assert_string_equal(find(rig, "ci")->secrets.passwords[0].verifier, "other");
    assert_int_equal(find(rig, "ci")->watches, 3);
    assert_null(kv_directory_identify(publish(rig), identity));
    assert_ptr_equal(kv_directory_identify(held, identity), before);
    CHANGE(rig, "user_delete { name: 'ci' }");
    CHANGE(rig, "user_set { name: 'ci' }");
    assert_ptr_not_equal(find(rig, "ci")->state, before->state);
    kv_directory_release(held);
}

static void a_user_follows_the_flags_of_its_roles(void **state)
{
    struct rig *rig = *state;

    CHANGE(rig, "role_set { name: 'a' operate: 1 }");
    CHANGE(rig, "role_set { name: 'b' audit: 1 }");
    CHANGE(rig, "user_set { name: 'ci' add_roles: 'a' }");
    assert_true(find(rig, "ci")->operates && !find(rig, "ci")->is_audited);
    CHANGE(rig, "role_set { name: 'a' operate: 0 audit: 1 }");
    CHANGE(rig, "role_set { name: 'b' operate: 1 audit: 0 }");
    assert_true(!find(rig, "ci")->operates && find(rig, "ci")->is_audited);
    CHANGE(rig, "role_delete { name: 'a' }");
    assert_false(find(rig, "ci")->is_audited || find(rig, "ci")->is_root);
    assert_true(find(rig, "root")->is_root && find(rig, "root")->operates);
}

static uint64_t rate_of(struct rig *rig, const char *key)
{
    const struct kv_directory_quota *quota = kv_directory_quota_of(publish(rig), kv_slice_str(key));

    return quota ? quota->requests_per_s : 0;
}

static void a_key_has_the_quota_of_its_longest_prefix(void **state)
{
    struct rig *rig = *state;
    const struct kv_prefix_state *before;

    CHANGE(rig, "quota_set { quota { prefix: 'a' requests_per_s: 1 } }");
    CHANGE(rig, "quota_set { quota { prefix: 'abc' requests_per_s: 3 } }");
    before = kv_directory_quota_of(publish(rig), kv_slice_str("abc"))->state;
    CHANGE(rig, "quota_set { quota { prefix: 'ab' requests_per_s: 2 } }");
    assert_ptr_equal(kv_directory_quota_of(publish(rig), kv_slice_str("abc"))->state, before);
    assert_ptr_not_equal(publish(rig)->quotas[1].state, publish(rig)->quotas[0].state);
    assert_int_equal(rate_of(rig, "abcd"), 3);
    assert_int_equal(rate_of(rig, "abd"), 2);
    assert_int_equal(rate_of(rig, "ac"), 1);
    assert_int_equal(rate_of(rig, "b"), 0);
    CHANGE(rig, "quota_set { quota { requests_per_s: 9 } }");
    assert_int_equal(rate_of(rig, "b"), 9);
}

/* ---------------------------------------------------------------- secrets */

static void each_digit_of_a_token_counts(void **state)
{
    const uint8_t secret[KV_TOKEN_SECRET_BYTES] = {1};
    const uint8_t other[KV_TOKEN_SECRET_BYTES] = {2};
    char text[KV_TOKEN_BYTES + 1];
    struct kv_token token;

    (void)state;
    assert_int_equal(kv_token_write(secret, (struct kv_token){0xabcdef0123, 456789}, text), 0);
    assert_int_equal(kv_token_read(secret, kv_slice_str(text), &token), 0);
    assert_true(token.identity == 0xabcdef0123 && token.expires_ms == 456789);
    assert_int_equal(kv_token_read(other, kv_slice_str(text), &token), KV_UNAUTHENTICATED);
    for (unsigned i = 0; i < 8 * KV_TOKEN_BYTES; i++) {
        uint8_t changed[KV_TOKEN_BYTES];

        memcpy(changed, text, sizeof changed);
        changed[i / 8] ^= (uint8_t)(1u << i % 8);
        assert_int_equal(kv_token_read(secret, kv_slice_of(changed, sizeof changed), &token),
                         KV_UNAUTHENTICATED);
    }
}

static const uint8_t first[KV_SHA256_BYTES] = {1}, second[KV_SHA256_BYTES] = {2};
static const uint8_t wrong[KV_SHA256_BYTES] = {0};

/* With the passwords `first` and `second`, of the identities 7 and 8. */
static struct kv_secrets two_passwords(void)
{
    struct kv_secrets secrets = {.passwords = {{.identity = 7}, {.identity = 8}}};

    assert_int_equal(kv_password_find(first, &secrets, secrets.passwords[0].verifier),
                     KV_UNAUTHENTICATED);
    secrets.n_passwords++;
    assert_int_equal(kv_password_find(second, &secrets, secrets.passwords[1].verifier),
                     KV_UNAUTHENTICATED);
    secrets.n_passwords++;
    return secrets;
}

static void a_verifier_is_argon2id_with_the_salt_of_its_user(void **state)
{
    struct kv_secrets secrets = two_passwords();
    const char *one = secrets.passwords[0].verifier;
    char verifier[KV_VERIFIER_BYTES_MAX + 1];

    (void)state;
    assert_non_null(strstr(one, "$argon2id$v=19$m=19456,t=2,p=1$"));
    assert_memory_equal(one, secrets.passwords[1].verifier, (size_t)(strrchr(one, '$') - one));
    assert_int_equal(kv_password_find(first, &secrets, verifier), 0);
    assert_int_equal(kv_password_find(second, &secrets, verifier), 1);
    assert_int_equal(kv_password_find(wrong, &secrets, verifier), KV_UNAUTHENTICATED);

    /* Another user gets another salt, and passwords with two salts both work. */
    assert_int_equal(kv_password_hash(first, verifier), 0);
    assert_string_not_equal(one, verifier);
    assert_int_equal(kv_password_hash(second, secrets.passwords[1].verifier), 0);
    assert_int_equal(kv_password_find(first, &secrets, verifier), 0);
    assert_int_equal(kv_password_find(second, &secrets, verifier), 1);

    strcpy(secrets.passwords[0].verifier, "malformed");
    assert_int_equal(kv_password_find(first, &secrets, verifier), KV_UNAUTHENTICATED);
    assert_int_equal(kv_password_find(second, &secrets, verifier), 1);
}

static void a_password_is_remembered_for_one_verifier(void **state)
{
    struct rig *rig = *state;
    struct kv_user_state *user = find(rig, "root")->state;
    struct kv_secrets secrets = two_passwords();
    char verifier[KV_VERIFIER_BYTES_MAX + 1];

    assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, first), KV_UNAUTHENTICATED);
    assert_int_equal(kv_logins_verify(rig->logins, user, &secrets, first, verifier), 0);
    assert_int_equal(kv_logins_verify(rig->logins, user, &secrets, second, verifier), 1);
    assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, first), 0);
    assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, second), 1);
    assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, wrong), KV_UNAUTHENTICATED);

    /* After a logout, no client waits for a hash. */
    secrets.passwords[1].identity = 9;
    assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, second), 1);

    /* The first password goes, and the second takes its place. */
    secrets.passwords[0] = secrets.passwords[--secrets.n_passwords];
    assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, first), KV_UNAUTHENTICATED);
    assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, second), 0);
}

/* A password that is forgotten waits for its hash behind the clients that have a wrong one. */
static void a_password_in_use_is_never_forgotten_for_another(void **state)
{
    struct rig *rig = *state;
    struct kv_user_state *user = find(rig, "root")->state;
    struct kv_secrets secrets = {.n_passwords = 1};
    char verifier[KV_VERIFIER_BYTES_MAX + 1];
    uint8_t passwords[2][KV_SHA256_BYTES] = {};

    assert_int_equal(kv_password_hash(passwords[0], secrets.passwords[0].verifier), 0);
    assert_int_equal(kv_logins_verify(rig->logins, user, &secrets, passwords[0], verifier), 0);
    for (uint8_t rotation = 1; rotation <= 4; rotation++) {
        passwords[1][0] = rotation;
        assert_int_equal(kv_password_hash(passwords[1], secrets.passwords[1].verifier), 0);
        secrets.n_passwords = 2;
        assert_int_equal(kv_logins_verify(rig->logins, user, &secrets, passwords[1], verifier), 1);
        assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, passwords[0]), 0);
        assert_int_equal(kv_logins_recall(rig->logins, user, &secrets, passwords[1]), 1);

        secrets.passwords[0] = secrets.passwords[--secrets.n_passwords];
        passwords[0][0] = rotation;
    }
}

static void one_host_gets_half_of_a_queue(void **state)
{
    static const char *const hosts[] = {"10.0.0.1", "[::1]"};
    struct rig *rig = *state;
    char address[32];
    int place = 0;

    for (unsigned i = 0; i < KV_LOGINS_WAITING_MAX; i++) {
        (void)snprintf(address, sizeof address, "%s:%u", hosts[2 * i / KV_LOGINS_WAITING_MAX], i);
        place = kv_logins_enter(rig->logins, KV_QUEUE_LOGINS, address);
        assert_true(place >= 0);
        if (i + 1 >= KV_LOGINS_WAITING_MAX / 2) {
            assert_int_equal(kv_logins_enter(rig->logins, KV_QUEUE_LOGINS, "10.0.0.1:9"), KV_BUSY);
        }
    }
    assert_int_equal(kv_logins_enter(rig->logins, KV_QUEUE_LOGINS, "10.0.0.11:1"), KV_BUSY);
    assert_true(kv_logins_enter(rig->logins, KV_QUEUE_NEW_PASSWORDS, "10.0.0.1:1") >= 0);
    kv_logins_leave(rig->logins, KV_QUEUE_LOGINS, place);
    assert_int_equal(kv_logins_enter(rig->logins, KV_QUEUE_LOGINS, "10.0.0.11:1"), place);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_user_is_found_by_name_and_identity),
        TEST(a_state_lasts_as_long_as_its_user),
        TEST(a_user_follows_the_flags_of_its_roles),
        TEST(a_key_has_the_quota_of_its_longest_prefix),
        TEST(each_digit_of_a_token_counts),
        TEST(a_verifier_is_argon2id_with_the_salt_of_its_user),
        TEST(a_password_is_remembered_for_one_verifier),
        TEST(a_password_in_use_is_never_forgotten_for_another),
        TEST(one_host_gets_half_of_a_queue),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
