/* Rules of commands, the check of a user, and the steps of AUTH and ACL SETUSER. */
#include "proto/redis/access.h"
#include "tests/support/c/redis_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const struct kv_redis_users on = {
    .mode = KV__AUTH_MODE__AUTH_ON, .exist = true, .default_is_closed = true};
static const struct kv_redis_user root = {.name = "root", .id = 3, .is_root = true, .rules = ""};
static const struct kv_redis_user nobody = {.rules = ""};

static int setup_as_root(void **state)
{
    (void)setup(state);
    kv_redis_set_user(&((struct rig *)*state)->client, &on, &root);
    return 0;
}

static struct kv_redis_call *say(struct rig *rig, const char *command)
{
    struct kv_redis_reader reader = {0};
    struct kv_redis_words words;
    struct kv_error error;
    char line[256];

    snprintf(line, sizeof line, "%s\n", command);
    kv_buf_clear(&rig->buf);
    assert_true(kv_redis_read(&reader, kv_slice_str(line), &rig->arena, &words, &error) > 0);
    return kv_redis_translate(&rig->client, &rig->arena, &words, &rig->out);
}

static void assert_answer_has(struct rig *rig, const char *part)
{
    assert_int_equal(kv_buf_append(&rig->buf, "", 1), 0);
    if (!strstr((const char *)rig->buf.data, part)) {
        fail_msg("\"%s\" lacks \"%s\"", (const char *)rig->buf.data, part);
    }
}

static void reply_with(struct rig *rig, struct kv_redis_call *call, Kv__Code code, Kv__User *user)
{
    Kv__UserListResult list = KV__USER_LIST_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    list.users = &user;
    list.n_users = 1;
    reply.code = code;
    reply.user_list = user ? &list : NULL;
    assert_non_null(call->request);
    kv_redis_continue(call, &reply, &rig->out);
}

static bool allows(struct rig *rig, const char *rules, const char *command)
{
    struct kv_redis_rows denied;

    kv_redis_rules_deny(&rig->host, rules, &denied);
    return !kv_redis_rows_have(&denied, kv_redis_command_find(kv_slice_str(command)));
}

static void test_a_later_rule_overrides(void **state)
{
    static const struct {
        const char *rules, *allowed, *denied;
    } cases[] = {
        {"+get", "get", "set"},
        {"-get", "set", "get"},
        {"  +@all   -@write +SET ", "set", "del"},
        {"+@read -@string", "hget", "get"},
        {"-@all +client -client|kill", "client|id", "client|kill"},
        {"+@all -command", "config|get", "command|info"},
        {"+@all -eval -@nothing -@dangerous", "get", "flushall"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(allows(*state, cases[i].rules, cases[i].allowed));
        assert_false(allows(*state, cases[i].rules, cases[i].denied));
    }
    assert_true(allows(*state, "", "flushall"));
    assert_false(allows(*state, "+@all flushall +get", "get"));
    assert_false(allows(*state, "+", "get"));
}

#define NAME(bit, name) name,
static const char *const categories[] = {KV_REDIS_CATEGORY_MAP(NAME)};
#undef NAME

/* The stored text means the same as all rules that were ever added, and stays within its limit. */
static void test_stored_rules_mean_the_same(void **state)
{
    struct rig *rig = *state;
    char stored[KV_REDIS_RULES_BYTES_MAX + 1] = "-get";
    struct kv_buf all;
    size_t n_rows = 0;

    while (kv_redis_command_at(n_rows)) {
        n_rows++;
    }
    kv_buf_init(&all, KV_MIB);
    assert_int_equal(kv_buf_append(&all, stored, sizeof "-get"), 0);
    for (size_t i = 1; i < 3 * n_rows; i++) {
        struct kv_redis_rows expected, found;
        char rule[64];

        snprintf(rule,
                 sizeof rule,
                 " %c%s",
                 i * i % 7 < 2 ? '+' : '-',
                 i % 11 ? kv_redis_command_at(i * 131 % n_rows)->name
                        : categories[i / 11 % KV_REDIS_CATEGORIES]);
        all.size--;
        assert_int_equal(kv_buf_append(&all, rule, strlen(rule) + 1), 0);
        assert_int_equal(kv_redis_rules_add(stored, kv_slice_str(rule + 1)), 0);
        kv_redis_rules_deny(&rig->host, (const char *)all.data, &expected);
        kv_redis_rules_deny(&rig->host, stored, &found);
        assert_memory_equal(&expected, &found, sizeof found);
    }
    assert_int_equal(kv_redis_rules_add(stored, kv_slice_str("-@ALL")), 0);
    assert_string_equal(stored, "-@all");
    kv_buf_deinit(&all);
}

/* A row that leaves the check to the machine must reach it. */
static void test_rows_with_keys_need_grants(void **state)
{
    const struct kv_redis_command *command;

    (void)state;
    for (size_t row = 0; (command = kv_redis_command_at(row)); row++) {
        const bool needs_grants = command->needs == KV_REDIS_NEEDS_GRANTS;

        /* Its "keys" are channels, by which clients of Redis Cluster choose a node. */
        assert_true(command->keys == KV_REDIS_KEYS_NONE || needs_grants ||
                    strcmp(command->name, "sunsubscribe") == 0);
        assert_true(!needs_grants || command->render != kv_redis_render_none ||
                    kv_redis_has_trait(command, KV_REDIS_CHANGES_TOPICS));
        assert_int_equal(command->needs == KV_REDIS_NEEDS_NOTHING,
                         kv_redis_has_flag(command, KV_REDIS_FLAG_NO_AUTH));
    }
}

static void test_exec_checks_its_commands_again(void **state)
{
    struct rig *rig = *state;

    say(rig, "multi");
    say(rig, "client list");
    assert_answer_has(rig, "+QUEUED");
    kv_redis_set_user(&rig->client, &on, &redis_host_ada);
    assert_null(say(rig, "exec")->request);
    assert_answer_has(rig, "*1\r\n-NOPERM");
}

static void test_only_users_bring_permitted_only(void **state)
{
    struct rig *rig = *state;

    assert_true(say(rig, "keys a*")->request->range->permitted_only);
    kv_redis_set_user(&rig->client, &(struct kv_redis_users){0}, &nobody);
    assert_false(say(rig, "keys a*")->request->range->permitted_only);
}

static void test_hello_changes_nothing_without_its_login(void **state)
{
    struct rig *rig = *state;
    struct kv_redis_call *call = say(rig, "hello 3 setname me auth ada pw");

    assert_string_equal(call->request->login->user, "ada");
    reply_with(rig, call, KV__CODE__UNAUTHENTICATED, NULL);
    assert_answer_has(rig, "-WRONGPASS");
    assert_int_equal(rig->client.protocol, 2);
    assert_string_equal(rig->client.name, "");
    reply_with(rig, say(rig, "auth ada pw"), KV__CODE__NO_LEADER, NULL);
    assert_answer_has(rig, "-MASTERDOWN");
}

static void test_a_new_user_is_one_request(void **state)
{
    struct rig *rig = *state;
    struct kv_redis_call *call = say(rig, "acl setuser u ~gone resetkeys %R~p\\** >pw +get");
    const Kv__UserSet *set;

    reply_with(rig, call, KV__CODE__NOT_FOUND, NULL);
    set = call->request->user_set;
    assert_true(set->if_absent && set->set_enabled_case && !set->enabled);
    assert_string_equal(set->redis_rules, "-@all +get");
    assert_int_equal(set->secret_case, KV__USER_SET__SECRET_PASSWORD);
    assert_int_equal(set->grants->n_grant, KV_REDIS_DATABASES);
    for (size_t i = 0; i < KV_REDIS_DATABASES; i++) {
        const Kv__Grant *grant = set->grants->grant[i];
        struct kv_slice name = kv_slice_of(grant->range->start.data, grant->range->start.len);

        assert_int_equal(kv_redis_split_key(&name), i);
        assert_true(kv_slice_equal(name, kv_slice_str("p*")));
        assert_true(grant->read && !grant->write && !grant->topics);
        assert_int_equal(grant->range->special, KV__KEY_RANGE__SPECIAL__PREFIX);
    }
}

static void test_a_stored_password_stays_unless_it_is_named(void **state)
{
    struct rig *rig = *state;
    Kv__User user = KV__USER__INIT;
    struct kv_redis_call *call = say(rig, "acl setuser u -get");

    user.enabled = user.has_password = true;
    user.n_passwords = 1;
    reply_with(rig, call, KV__CODE__OK, &user);
    assert_int_equal(call->request->user_set->secret_case, KV__USER_SET__SECRET__NOT_SET);
    assert_string_equal(call->request->user_set->redis_rules, "+@all -get");

    call = say(rig, "acl setuser u <wrong");
    reply_with(rig, call, KV__CODE__OK, &user);
    assert_int_equal(call->request->user_set->secret_case, KV__USER_SET__SECRET_NO_PASSWORD);
    assert_int_equal(call->request->user_set->n_remove_passwords, 1);

    call = say(rig, "acl setuser u <one <two");
    reply_with(rig, call, KV__CODE__OK, &user);
    assert_null(call->request);
    assert_answer_has(rig, "modifier 2: The password you are trying to remove");

    call = say(rig, "acl setuser default <right");
    reply_with(rig, call, KV__CODE__OK, &user);
    assert_null(call->request);
    assert_answer_has(rig, "add 'nopass'");
}

static void test_the_log_is_bounded(void **state)
{
    struct rig *rig = *state;
    char line[32];

    kv_redis_set_user(&rig->client, &on, &redis_host_ada);
    for (unsigned i = 0; i < 4 * KV_REDIS_DENIALS_MAX; i++) {
        snprintf(line, sizeof line, "subscribe c%u", i / 2);
        assert_true(say(rig, line)->is_denied);
    }
    kv_redis_set_user(&rig->client, &on, &root);
    say(rig, "acl log 1000");
    assert_answer_has(rig, "*128\r\n*20\r\n$5\r\ncount\r\n:2\r\n");
    assert_answer_has(rig, "c255");
    assert_null(strstr((const char *)rig->buf.data, "c127"));
}

static void test_genpass_has_the_bits(void **state)
{
    say(*state, "acl genpass 9");
    assert_answer_has(*state, "$3\r\n012\r\n");
    say(*state, "acl genpass");
    assert_answer_has(*state, "$64\r\n");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_as_root, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_later_rule_overrides),
        TEST(test_stored_rules_mean_the_same),
        TEST(test_rows_with_keys_need_grants),
        TEST(test_exec_checks_its_commands_again),
        TEST(test_only_users_bring_permitted_only),
        TEST(test_hello_changes_nothing_without_its_login),
        TEST(test_a_new_user_is_one_request),
        TEST(test_a_stored_password_stays_unless_it_is_named),
        TEST(test_the_log_is_bounded),
        TEST(test_genpass_has_the_bits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
