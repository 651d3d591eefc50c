/* Two passwords and stored access keys: which logins a change ends, and who may make it. */
#include "proto/commands.h"
#include "tests/support/c/machine/access_rig.h"

#define SECRET "0123456789012345678901234567890123456789"
#define ID_A "AAAAAAAAAAAAAAAAAAAA"
#define ID_B "BBBBBBBBBBBBBBBBBBBB"
#define ADD(verifier) "add_passwords { verifier: '" verifier "' } "
#define REMOVE(verifier) "remove_passwords { verifier: '" verifier "' } "
#define KEY(id) "add_access_keys { id: '" id "' secret: '" SECRET "' } "
#define SET(rig, code, fields) EXPECT(rig, ADMIN, code, "user_set { name: 'u' " fields " }")
#define WORKS(rig, identity) EXPECT(rig, identity, OK, "who_am_i { }")
#define HAS_ENDED(rig, identity) EXPECT(rig, identity, UNAUTHENTICATED, "who_am_i { }")

static int setup(void **state)
{
    static struct access_rig rig;

    access_rig_open(&rig, 1);
    *state = &rig;
    return 0;
}

static int teardown(void **state)
{
    machine_rig_reload(&((struct access_rig *)*state)->rig);
    access_rig_close(*state);
    return 0;
}

static const struct kv_secrets *secrets_of(const struct access_rig *rig)
{
    return &kv_users_find(&rig->rig.machine->users, "u")->secrets;
}

static uint64_t password(const struct access_rig *rig, size_t i)
{
    assert_true(i < secrets_of(rig)->n_passwords);
    return secrets_of(rig)->passwords[i].identity;
}

static uint64_t key(const struct access_rig *rig, size_t i)
{
    assert_true(i < secrets_of(rig)->n_keys);
    return secrets_of(rig)->keys[i].identity;
}

static void the_same_definition_changes_nothing(void **state)
{
#define DEFINITION                                                   \
    "no_password: 1 " ADD("b") ADD("a") "clear_access_keys: 1 " KEY( \
        ID_A) "enabled: 1 "                                          \
              "grants { clear_keys: 1 " GRANT("u/", "read: 1") "}"
    struct access_rig *rig = *state;
    uint64_t hash;

    SET(rig, OK, DEFINITION " dry_run: 1");
    assert_true(rig->reply->user_set->changed);
    assert_int_equal(rig->reply->user_set->passwords_added, 2);
    assert_null(kv_users_find(&rig->rig.machine->users, "u"));
    SET(rig, OK, DEFINITION);
    hash = kv_users_hash(&rig->rig.machine->users);
    SET(rig, OK, DEFINITION);
    assert_false(rig->reply->user_set->changed);
    assert_int_equal(rig->reply->user_set->passwords_kept, 2);
    SET(rig, OK, ADD("a") KEY(ID_A));
    SET(rig, OK, "verifier: 'c' logout: 1 dry_run: 1");
    assert_int_equal(rig->reply->user_set->passwords_removed, 2);
    assert_int_equal(kv_users_hash(&rig->rig.machine->users), hash);
}

static void a_password_ends_only_its_own_logins(void **state)
{
    struct access_rig *rig = *state;
    uint64_t a, b, c;

    SET(rig, OK, "verifier: 'a'");
    SET(rig, OK, ADD("b"));
    a = password(rig, 0), b = password(rig, 1);
    SET(rig, TOO_LARGE, ADD("c"));
    SET(rig, NOT_FOUND, REMOVE("c"));
    machine_rig_reload(&rig->rig);
    WORKS(rig, a);
    WORKS(rig, b);

    SET(rig, OK, REMOVE("a") ADD("c"));
    c = password(rig, 1);
    HAS_ENDED(rig, a);
    WORKS(rig, b);
    SET(rig, OK, "verifier: 'c'");
    HAS_ENDED(rig, b);
    WORKS(rig, c);

    /* A password that comes back does not revive its logins. */
    SET(rig, OK, ADD("a"));
    HAS_ENDED(rig, a);
    a = password(rig, 1);
    SET(rig, OK, "logout: 1");
    HAS_ENDED(rig, a);
    HAS_ENDED(rig, c);
    WORKS(rig, password(rig, 0));
    WORKS(rig, password(rig, 1));
}

static void a_certificate_outlasts_a_rotation(void **state)
{
    struct access_rig *rig = *state;
    uint64_t certified, a;

    SET(rig, OK, "by_certificate: 1");
    certified = identity_of(rig, "u");
    SET(rig, OK, "verifier: 'a'");
    a = password(rig, 0);
    SET(rig, OK, ADD("b"));
    SET(rig, OK, "verifier: 'b'");
    HAS_ENDED(rig, a);
    WORKS(rig, certified);
    SET(rig, OK, "by_certificate: 0");
    HAS_ENDED(rig, certified);
}

static void a_key_ends_only_when_it_is_deleted_or_disabled(void **state)
{
    struct access_rig *rig = *state;
    uint64_t a, b;

    SET(rig, OK, "verifier: 'a' " KEY(ID_A) KEY(ID_B));
    a = key(rig, 0), b = key(rig, 1);
    SET(rig, OK, "verifier: 'b' logout: 1");
    SET(rig, OK, "no_password: 1");
    EXPECT(rig, ADMIN, OK, "auth_set { mode: 2 }");
    machine_rig_reload(&rig->rig);
    WORKS(rig, a);
    SET(rig, OK, "remove_access_keys: '" ID_A "'");
    SET(rig, NOT_FOUND, "remove_access_keys: '" ID_A "'");
    HAS_ENDED(rig, a);
    WORKS(rig, b);

    SET(rig, OK, "enabled: 0");
    HAS_ENDED(rig, key(rig, 0));
    SET(rig, OK, "enabled: 1");
    HAS_ENDED(rig, b);
    b = key(rig, 0);
    WORKS(rig, b);

    SET(rig, EXISTS, "add_access_keys { id: '" ID_B "' secret: '" SECRET "x' }");
    SET(rig, OK, "clear_access_keys: 1 add_access_keys { id: '" ID_B "' secret: '" SECRET "x' }");
    HAS_ENDED(rig, b);
    EXPECT(rig, ADMIN, EXISTS, "user_set { name: 'other' " KEY(ID_B) " }");
    SET(rig, INVALID, KEY("short"));
    SET(rig, INVALID, "add_access_keys { id: '" ID_A "' secret: 'short' }");
    SET(rig, INVALID, "add_access_keys { id: '" ID_A "' secret: '" SECRET " x' }");
    SET(rig, TOO_LARGE, KEY(ID_A) KEY("CCCCCCCCCCCCCCCCCCCC"));
}

static void a_user_rotates_its_own_passwords_and_no_key(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t a = add_user(rig, "u", "");

    EXPECT(rig, a, OK, "user_set { name: 'u' " ADD("b") " }");
    EXPECT(rig, a, PERMISSION, "user_set { name: 'root' " ADD("b") " }");
    EXPECT(rig, a, PERMISSION, "user_set { name: 'u' " ADD("b") " add_roles: 'root' }");
    EXPECT(rig, a, PERMISSION, "user_set { name: 'u' " KEY(ID_A) " }");
    EXPECT(rig, a, PERMISSION, "user_set { name: 'u' " REMOVE("v") REMOVE("b") " }");
    EXPECT(rig, a, OK, "user_set { name: 'u' " REMOVE("v") " }");
    HAS_ENDED(rig, a);
    EXPECT(rig, ADMIN, CONDITION_FAILED, "user_set { name: 'root' " REMOVE("v") " }");
}

static void a_removal_does_not_open_default(void **state)
{
    struct access_rig *rig = *state;

    (void)add_user(rig, "default", "");
    EXPECT(rig, ADMIN, CONDITION_FAILED, "user_set { name: 'default' " REMOVE("v") " }");
    HAS_ENDED(rig, NOBODY);
    EXPECT(rig, ADMIN, OK, "user_set { name: 'default' no_password: 1 " REMOVE("v") " }");
    WORKS(rig, NOBODY);
}

static void keys_need_a_real_root_in_every_mode(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t root = identity_of(rig, "root"), user = add_user(rig, "u", "");

    for (int mode = KV__AUTH_MODE__AUTH_OFF; mode <= KV__AUTH_MODE__AUTH_TRIAL; mode++) {
        EXPECT(rig, root, OK, "auth_set { mode: %d }", mode);
        EXPECT(rig, NOBODY, OK, "backup { }");
        EXPECT(rig, NOBODY, PERMISSION, "user_set { name: 'u' " KEY(ID_A) " }");
        EXPECT(rig, user, PERMISSION, "user_set { name: 'u' " KEY(ID_A) " dry_run: 1 }");
        EXPECT(rig, root, OK, "user_set { name: 'u' " KEY(ID_A) " }");
        EXPECT(rig, NOBODY, PERMISSION, "backup { }");
        EXPECT(rig, user, PERMISSION, "backup_resume { }");
        EXPECT(rig, user, PERMISSION, "log_read { }");
        EXPECT(rig, root, OK, "backup { }");
        EXPECT(rig, ADMIN, OK, "log_read { }");
        EXPECT(rig, root, OK, "user_list { name: 'u' }");
        assert_string_equal(rig->reply->user_list->users[0]->access_keys[0]->id, ID_A);
        assert_string_equal(rig->reply->user_list->users[0]->access_keys[0]->secret, "");
        assert_int_equal(rig->reply->user_list->users[0]->passwords[0]->secret_case, 0);
        EXPECT(rig, NOBODY, OK, "user_set { name: 'u' clear_access_keys: 1 }");
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(the_same_definition_changes_nothing),
        TEST(a_password_ends_only_its_own_logins),
        TEST(a_certificate_outlasts_a_rotation),
        TEST(a_key_ends_only_when_it_is_deleted_or_disabled),
        TEST(a_user_rotates_its_own_passwords_and_no_key),
        TEST(a_removal_does_not_open_default),
        TEST(keys_need_a_real_root_in_every_mode),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
