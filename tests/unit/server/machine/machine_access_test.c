/* Users, roles and owners in the machine. machine_access_matrix_test.c has the rights of commands.
 */
#include "tests/support/c/machine/access_rig.h"

#define RW "read: 1 write: 1"
#define STAMP(session, sequence) "session { session_id: " #session " sequence: " #sequence " } "

static int open_rig(void **state)
{
    static struct access_rig rig;

    access_rig_open(&rig, 1);
    *state = &rig;
    return 0;
}

static int close_rig(void **state)
{
    access_rig_close(*state);
    return 0;
}

static void assert_says(const struct access_rig *rig, const char *part)
{
    if (!strstr(rig->reply->message, part)) {
        fail_msg("\"%s\" lacks \"%s\"", rig->reply->message, part);
    }
}

/* ---------------------------------------------------------------- ranges */

static void a_right_to_one_key_opens_no_range_from_it(void **state)
{
    static const char *const commands[] = {"watch { range",
                                           "range { range",
                                           "count { range",
                                           "delete { ranges",
                                           "key_random { ranges"};
    static const char *const ranges[] = {"start: 'k' special: 2",
                                         "start: 'k' special: 1",
                                         "start: 'k' end: 'l'",
                                         "start: 'j' end: 'k'",
                                         "special: 3",
                                         "special: 1",
                                         "special: 2"};
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", "grant { range { start: 'k' } " RW " }");

    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        EXPECT(rig, ci, OK, "%s { start: 'k' } }", commands[i]);
        for (size_t k = 0; k < sizeof ranges / sizeof ranges[0]; k++) {
            EXPECT(rig, ci, PERMISSION, "%s { %s } }", commands[i], ranges[k]);
        }
    }
    EXPECT(rig, ci, PERMISSION, "txn { compares { range { start: 'k' special: 2 } version: 0 } }");
}

static void a_range_needs_one_span_without_a_gap(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", GRANT("a", RW) GRANT("b", RW) GRANT("d", RW));

    EXPECT(rig, ci, OK, "range { range { start: 'a' end: 'c' } }");
    EXPECT(rig, ci, PERMISSION, "range { range { start: 'a' end: 'e' } }");
    assert_says(rig, "user ci may not read all keys of the range from \"a\"");
    EXPECT(rig, ci, PERMISSION, "put { key: 'prod/db' }");
    assert_string_equal(rig->reply->message,
                        "user ci may not write \"prod/db\": kvctl whoami shows what it may");
    EXPECT(rig, ci, PERMISSION, "get { key: 'x\n\"\xff' }");
    assert_says(rig, "read \"x\\x0a\\x22\\xff\"");
}

static void a_pattern_needs_its_literal_prefix(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(
        rig,
        "ci",
        GRANT("news/", "topics: 1 read: 1") "grant { range { start: 'x*' } topics: 1 read: 1 }");

    EXPECT(rig, ci, OK, "subscribe { topic: 'news/*' pattern: 1 }");
    EXPECT(rig, ci, OK, "subscribe { topic: 'x*' }");
    EXPECT(rig, ci, PERMISSION, "subscribe { topic: 'x*' pattern: 1 }");
    EXPECT(rig, ci, PERMISSION, "subscribe { topic: 'news?a' pattern: 1 }");
    EXPECT(rig, ci, PERMISSION, "subscribe { topic: 'news[/x]a' pattern: 1 }");
    EXPECT(rig, ci, PERMISSION, "subscribe { topic: '*' pattern: 1 }");
    EXPECT(rig, ci, PERMISSION, "topic_list { }");
}

/* ---------------------------------------------------------------- users and roles */

static void a_way_in_that_is_taken_away_ends_the_logins(void **state)
{
    static const char *const endings[] = {
        "verifier: 'new'", "no_password: 1", "by_certificate: 0", "logout: 1", "enabled: 0"};
    struct access_rig *rig = *state;

    (void)add_user(rig, "ci", "");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' by_certificate: 1 }");
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        const uint64_t before = identity_of(rig, "ci");

        EXPECT(
            rig, ADMIN, OK, "user_set { name: 'ci' leases: %zu grants { " GRANT("a", RW) "} }", i);
        EXPECT(rig, before, OK, "who_am_i { }");
        EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' %s }", endings[i]);
        EXPECT(rig, before, UNAUTHENTICATED, "who_am_i { }");
        assert_says(rig, "this login has ended");
    }
    EXPECT(rig, identity_of(rig, "ci"), UNAUTHENTICATED, "who_am_i { }");
}

static void a_name_that_is_used_again_is_another_user(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t first = add_user(rig, "ci", "");

    EXPECT(rig, first, OK, "session_open { }");
    EXPECT(rig, ADMIN, OK, "user_delete { name: 'ci' }");
    machine_rig_reload(&rig->rig);
    EXPECT(rig, add_user(rig, "ci", ""), SESSION_EXPIRED, "session_renew { session_id: 1 }");
    EXPECT(rig, first, UNAUTHENTICATED, "session_renew { session_id: 1 }");
}

static void a_user_changes_the_own_password_and_nothing_else(void **state)
{
    static const char *const more[] = {"add_roles: 'root'",
                                       "by_certificate: 1",
                                       "leases: 0",
                                       "redis_rules: ''",
                                       "grants { }",
                                       "at_bootstrap: 1"};
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", "");

    for (size_t i = 0; i < sizeof more / sizeof more[0]; i++) {
        EXPECT(rig, ci, PERMISSION, "user_set { name: 'ci' verifier: 'new' %s }", more[i]);
    }
    EXPECT(rig, ci, PERMISSION, "user_set { name: 'root' verifier: 'new' }");
    EXPECT(rig, ci, PERMISSION, "user_set { name: 'ci' no_password: 1 }");
    EXPECT(rig, ci, INVALID, "user_set { name: 'ci' password: 'plain' }");
    EXPECT(rig, ci, OK, "user_set { name: 'ci' verifier: 'new' if_present: 1 }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' no_password: 1 by_certificate: 1 }");
    EXPECT(rig, identity_of(rig, "ci"), PERMISSION, "user_set { name: 'ci' verifier: 'new' }");
}

static void a_client_without_a_login_is_the_user_default(void **state)
{
    struct access_rig *rig = *state;

    EXPECT(rig, NOBODY, UNAUTHENTICATED, "txn { }");
    assert_says(rig, "log in first");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'default' grants { " GRANT("a", RW) "} }");
    machine_rig_reload(&rig->rig);
    EXPECT(rig, NOBODY, OK, "put { key: 'a' }");
    EXPECT(rig, NOBODY, PERMISSION, "put { key: 'b' }");
    EXPECT(rig, NOBODY, PERMISSION, "user_set { name: 'default' verifier: 'v' }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'default' verifier: 'v' }");
    EXPECT(rig, NOBODY, UNAUTHENTICATED, "put { key: 'a' }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'default' no_password: 1 enabled: 0 }");
    EXPECT(rig, NOBODY, UNAUTHENTICATED, "put { key: 'a' }");
}

static void the_last_root_stays(void **state)
{
    static const char *const changes[] = {
        "enabled: 0", "no_password: 1", "clear_roles: 1", "remove_roles: 'root'"};
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "user_set { name: 'locked' add_roles: 'root' }");
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        EXPECT(rig, ADMIN, CONDITION_FAILED, "user_set { name: 'root' %s }", changes[i]);
    }
    EXPECT(rig, ADMIN, CONDITION_FAILED, "user_delete { name: 'root' }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'locked' by_certificate: 1 }");
    EXPECT(rig, ADMIN, OK, "user_delete { name: 'root' }");
    EXPECT(rig, ADMIN, OK, "auth_set { mode: 0 }");
    EXPECT(rig, NOBODY, PERMISSION, "auth_set { mode: 2 }");
    EXPECT(rig, NOBODY, OK, "user_delete { name: 'locked' }");
    EXPECT(rig, ADMIN, CONDITION_FAILED, "auth_set { mode: 2 }");
}

static void a_change_of_a_role_holds_for_the_next_command(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", "");

    EXPECT(rig, ADMIN, NOT_FOUND, "user_set { name: 'ci' add_roles: 'app' }");
    EXPECT(rig, ADMIN, OK, "role_set { name: 'app' grants { " GRANT("a", RW) "} }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' add_roles: 'app' }");
    EXPECT(rig, ci, OK, "put { key: 'a' }");
    EXPECT(rig,
           ADMIN,
           NOT_FOUND,
           "role_set { name: 'app' grants { revoke { range { start: 'a' } } } }");
    EXPECT(
        rig,
        ADMIN,
        OK,
        "role_set { name: 'app' grants { revoke { range { start: 'a' special: 1 } write: 1 } } }");
    EXPECT(rig, ci, PERMISSION, "put { key: 'a' }");
    EXPECT(rig, ci, OK, "get { key: 'a' }");
    EXPECT(rig, ADMIN, OK, "role_delete { name: 'app' }");
    EXPECT(rig, ci, PERMISSION, "get { key: 'a' }");
    EXPECT(rig, ADMIN, OK, "role_set { name: 'app' grants { " GRANT("a", RW) "} }");
    EXPECT(rig, ci, PERMISSION, "get { key: 'a' }");
    EXPECT(rig, ADMIN, INVALID, "role_set { name: 'root' }");
    EXPECT(rig, ADMIN, INVALID, "role_set { name: 'a b' }");
    EXPECT(rig, ADMIN, INVALID, "role_set { name: 'app' grants { " GRANT("a", "") "} }");
    EXPECT(rig, ADMIN, INVALID, "role_set { name: 'app' grants { grant { read: 1 } } }");
}

static void lists_come_in_pages_without_verifiers(void **state)
{
    struct access_rig *rig = *state;
    uint8_t packed[1024];
    size_t size;

    EXPECT(rig, ADMIN, OK, "user_set { name: 'a' verifier: 'SECRET' }");
    (void)add_user(rig, "b", "");
    EXPECT(rig, ADMIN, OK, "user_list { limit: 2 }");
    assert_true(rig->reply->user_list->more && rig->reply->user_list->n_users == 2);
    assert_true(rig->reply->user_list->users[0]->has_password);
    size = kv__reply__pack(rig->reply, packed);
    for (size_t i = 0; i + 6 <= size; i++) {
        assert_memory_not_equal(packed + i, "SECRET", 6);
    }
    EXPECT(rig, ADMIN, OK, "user_list { cursor: 'b' }");
    assert_true(!rig->reply->user_list->more && rig->reply->user_list->n_users == 1);
    assert_string_equal(rig->reply->user_list->users[0]->name, "root");
    EXPECT(rig, ADMIN, NOT_FOUND, "user_list { name: 'z' }");
    EXPECT(rig, ADMIN, NOT_FOUND, "role_list { name: 'z' }");
    EXPECT(rig, ADMIN, EXISTS, "user_set { name: 'a' if_absent: 1 }");
}

static void the_tables_have_limits(void **state)
{
    struct access_rig *rig = *state;

    rig->rig.checks = false;
    for (unsigned i = 0; i < KV_GRANTS_MAX; i++) {
        EXPECT(rig, ADMIN, OK, "role_set { name: '0' grants { " GRANT("%u", RW) "} }", i);
    }
    EXPECT(rig, ADMIN, TOO_LARGE, "role_set { name: '0' grants { " GRANT("x", RW) "} }");
    for (unsigned i = 0; i < KV_ROLES_MAX; i++) {
        EXPECT(rig, ADMIN, OK, "role_set { name: '%u' }", i);
    }
    EXPECT(rig, ADMIN, TOO_LARGE, "role_set { name: 'x' }");
    for (unsigned i = 1; i < KV_USER_ROLES_MAX; i++) {
        EXPECT(rig, ADMIN, OK, "user_set { name: 'root' add_roles: '%u' }", i);
    }
    EXPECT(rig, ADMIN, TOO_LARGE, "user_set { name: 'root' add_roles: '0' }");
    for (unsigned i = 1; i < KV_USERS_MAX; i++) {
        EXPECT(rig, ADMIN, OK, "user_set { name: '%u' }", i);
    }
    EXPECT(rig, ADMIN, TOO_LARGE, "user_set { name: 'x' }");
    EXPECT(rig, ADMIN, OK, "user_set { name: '1' logout: 1 }");
    machine_rig_reload(&rig->rig);
}

/* ---------------------------------------------------------------- sessions */

static void a_kept_answer_is_for_the_owner_alone(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", GRANT("a", RW));
    const uint64_t other = add_user(rig, "other", GRANT("a", RW));

    EXPECT(rig, ci, OK, "session_open { }");
    EXPECT(rig, ci, OK, STAMP(1, 1) "counter_add { key: 'a' delta: 5 }");
    machine_rig_reload(&rig->rig);
    EXPECT(rig, other, SESSION_EXPIRED, STAMP(1, 1) "counter_add { key: 'a' delta: 5 }");
    EXPECT(rig, other, SESSION_EXPIRED, "session_close { session_id: 1 }");
    EXPECT(rig, other, SESSION_EXPIRED, "session_cancel { session_id: 1 }");
    EXPECT(rig, NOBODY, UNAUTHENTICATED, STAMP(1, 1) "counter_add { key: 'a' delta: 5 }");

    /* After a new login, and without the right, the retry learns that the write was done. */
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' logout: 1 grants { clear_keys: 1 } }");
    EXPECT(rig, ci, UNAUTHENTICATED, STAMP(1, 1) "counter_add { key: 'a' delta: 5 }");
    EXPECT(rig, identity_of(rig, "ci"), OK, STAMP(1, 1) "counter_add { key: 'a' delta: 5 }");
    assert_int_equal(rig->reply->counter_add->value, 5);
}

static void a_refused_write_is_not_done_by_a_late_try(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", "");

    EXPECT(rig, ci, OK, "session_open { ordered: 1 }");
    EXPECT(rig, ci, PERMISSION, STAMP(1, 1) "put { key: 'a' }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' grants { " GRANT("a", RW) "} }");
    EXPECT(rig, ci, PERMISSION, STAMP(1, 1) "put { key: 'a' }");
    EXPECT(rig, ci, OK, STAMP(1, 2) "put { key: 'a' if_absent: 1 }");
}

static void a_session_from_before_belongs_to_its_first_user(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", "");

    EXPECT(rig, ADMIN, OK, "auth_set { mode: 0 }");
    EXPECT(rig, NOBODY, OK, "session_open { }");
    EXPECT(rig, ADMIN, OK, "auth_set { mode: 2 }");
    EXPECT(rig, ci, OK, "session_renew { session_id: 1 }");
    EXPECT(rig, add_user(rig, "other", ""), SESSION_EXPIRED, "session_renew { session_id: 1 }");
}

static void a_retry_with_another_salt_is_the_same_command(void **state)
{
    struct access_rig *rig = *state;
    uint64_t identity;

    EXPECT(rig, ADMIN, OK, "session_open { }");
    EXPECT(rig, ADMIN, OK, STAMP(1, 1) "user_set { name: 'ci' if_absent: 1 verifier: 'one' }");
    identity = identity_of(rig, "ci");
    EXPECT(rig, ADMIN, OK, STAMP(1, 1) "user_set { name: 'ci' if_absent: 1 verifier: 'two' }");
    assert_int_equal(identity_of(rig, "ci"), identity);
    EXPECT(rig, ADMIN, OK, STAMP(1, 2) "auth_set { mode: 2 token_secret: '%032d' }", 1);
    EXPECT(rig, ADMIN, OK, STAMP(1, 2) "auth_set { mode: 2 token_secret: '%032d' }", 2);
    machine_rig_reload(&rig->rig);
    assert_int_equal(rig->rig.machine->users.secret[31], '1');
}

/* Returns whether the pop waits. */
static bool begin_pop(struct access_rig *rig, uint64_t identity, unsigned sequence)
{
    Kv__Request *pop = request_of(
        "session { session_id: 1 sequence: %u } list_pop { key: 'a' block_ms: 9000 }", sequence);
    struct machine_rig *inner = &rig->rig;
    bool is_answered;

    pop->identity = identity;
    assert_int_equal(kv_machine_begin(inner->machine, ++inner->log_index, inner->version, 0), 0);
    is_answered = kv_machine_execute(inner->machine, pop, NULL, NULL);
    kv_machine_end(inner->machine);
    kv__request__free_unpacked(pop, NULL);
    return !is_answered;
}

static uint64_t push_and_count(struct access_rig *rig)
{
    EXPECT(rig, ADMIN, OK, "list_push { key: 'a' elements: 'v' }");
    EXPECT(rig, ADMIN, OK, "list_len { key: 'a' }");
    return rig->reply->list_len->count;
}

static void a_waiting_pop_is_checked_when_its_turn_comes(void **state)
{
    struct access_rig *rig = *state;
    uint64_t ci = add_user(rig, "ci", GRANT("a", RW));

    EXPECT(rig, ci, OK, "session_open { }");
    assert_true(begin_pop(rig, ci, 1));
    machine_rig_reload(&rig->rig);
    assert_int_equal(push_and_count(rig), 0);

    assert_true(begin_pop(rig, ci, 2));
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' logout: 1 }");
    assert_int_equal(push_and_count(rig), 1);
    ci = identity_of(rig, "ci");
    EXPECT(rig, ci, OK, STAMP(1, 2) "list_pop { key: 'a' block_ms: 9000 }");

    assert_true(begin_pop(rig, ci, 3));
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' grants { clear_keys: 1 } }");
    assert_int_equal(push_and_count(rig), 1);
    EXPECT(rig, ci, PERMISSION, STAMP(1, 3) "list_pop { key: 'a' block_ms: 9000 }");
    EXPECT(rig, ADMIN, OK, "delete { keys: 'a' }");
    assert_false(begin_pop(rig, ci, 4));
}

/* ---------------------------------------------------------------- leases */

static void expect_lease_uses(struct access_rig *rig, uint64_t identity, Kv__Code code)
{
    static const char *const uses[] = {
        "lease_keep_alive { lease_ids: 7 }",
        "lease_info { lease_id: 7 with_keys: 1 }",
        "put { key: 'b' lease_id: 7 }",
        "txn { otherwise { put { key: 'b' lease_id: 7 } } }",
        "expire { key: 'b' lease_id: 7 }",
    };

    for (size_t i = 0; i < sizeof uses / sizeof uses[0]; i++) {
        assert_int_equal(send_as(rig, identity, request_of("%s", uses[i])), code);
    }
    EXPECT(rig, identity, OK, "lease_keep_alive { lease_ids: 7 lease_ids: 8 }");
    assert_int_equal(rig->reply->lease_keep_alive->leases[0]->ttl_ms > 0, code == KV__CODE__OK);
    EXPECT(rig, identity, OK, "lease_list { }");
    assert_int_equal(rig->reply->lease_list->n_lease_ids, code == KV__CODE__OK);
    assert_int_equal(rig->reply->lease_list->hidden, code != KV__CODE__OK);
}

static void a_lease_is_for_its_owner_and_the_writers_of_all_its_keys(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t owner = add_user(rig, "owner", GRANT("a", RW) GRANT("b", RW));
    const uint64_t other = add_user(rig, "other", GRANT("a", "read: 1") GRANT("b", RW));
    const uint64_t writer = add_user(rig, "writer", GRANT("a", "write: 1") GRANT("b", RW));

    EXPECT(rig, owner, OK, "lease_grant { lease_id: 7 ttl_ms: 9000 }");
    expect_lease_uses(rig, other, KV__CODE__PERMISSION);
    EXPECT(rig, owner, OK, "put { key: 'a' lease_id: 7 }");
    machine_rig_reload(&rig->rig);
    expect_lease_uses(rig, other, KV__CODE__PERMISSION);
    EXPECT(rig, other, PERMISSION, "copy { key: 'a' to: 'b' keep_life: 1 }");
    EXPECT(rig, other, PERMISSION, "lease_revoke { lease_id: 7 }");
    expect_lease_uses(rig, writer, KV__CODE__OK);
    EXPECT(rig, writer, OK, "lease_info { lease_id: 7 with_keys: 1 }");
    assert_true(rig->reply->lease_info->hidden && rig->reply->lease_info->n_keys == 1);
    assert_int_equal(rig->reply->lease_info->keys[0].data[0], 'b');
    EXPECT(rig, ADMIN, OK, "user_set { name: 'owner' logout: 1 grants { clear_keys: 1 } }");
    EXPECT(rig, identity_of(rig, "owner"), OK, "lease_revoke { lease_id: 7 }");
}

static void a_user_has_a_limit_of_leases(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", "");

    EXPECT(rig, ADMIN, OK, "auth_set { mode: 0 }");
    EXPECT(rig, NOBODY, OK, "lease_grant { lease_id: 7 ttl_ms: 9000 }");
    EXPECT(rig, ADMIN, OK, "auth_set { mode: 2 }");
    EXPECT(rig, ci, OK, "lease_keep_alive { lease_ids: 7 }");
    EXPECT(rig, ci, OK, "lease_grant { ttl_ms: 1000 }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' leases: 2 }");
    machine_rig_reload(&rig->rig);
    EXPECT(rig, ci, QUOTA, "lease_grant { ttl_ms: 1000 }");
    machine_rig_pass_time(&rig->rig, 2000);
    EXPECT(rig, ci, OK, "lease_grant { ttl_ms: 1000 }");
    EXPECT(rig, ci, QUOTA, "lease_grant { ttl_ms: 1000 }");
    EXPECT(rig, ci, OK, "lease_revoke { lease_id: 7 }");
    EXPECT(rig, ci, OK, "lease_grant { ttl_ms: 1000 }");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(a_right_to_one_key_opens_no_range_from_it),
        TEST(a_range_needs_one_span_without_a_gap),
        TEST(a_pattern_needs_its_literal_prefix),
        TEST(a_way_in_that_is_taken_away_ends_the_logins),
        TEST(a_name_that_is_used_again_is_another_user),
        TEST(a_user_changes_the_own_password_and_nothing_else),
        TEST(a_client_without_a_login_is_the_user_default),
        TEST(the_last_root_stays),
        TEST(a_change_of_a_role_holds_for_the_next_command),
        TEST(lists_come_in_pages_without_verifiers),
        TEST(the_tables_have_limits),
        TEST(a_kept_answer_is_for_the_owner_alone),
        TEST(a_refused_write_is_not_done_by_a_late_try),
        TEST(a_session_from_before_belongs_to_its_first_user),
        TEST(a_retry_with_another_salt_is_the_same_command),
        TEST(a_waiting_pop_is_checked_when_its_turn_comes),
        TEST(a_lease_is_for_its_owner_and_the_writers_of_all_its_keys),
        TEST(a_user_has_a_limit_of_leases),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
