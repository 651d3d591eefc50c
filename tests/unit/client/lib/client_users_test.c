/* What libkv's calls on users, roles and quotas send and return. */
#include "tests/support/c/client/typed_rig.h"

#define PROTO(string) ((ProtobufCBinaryData){sizeof(string) - 1, (uint8_t *)(string)})

static void test_a_role_is_sent_with_what_it_names(void **state)
{
    const struct kv_grant grants[] = {
        {.range = {.kind = KV_RANGE_PREFIX, .start = text("app/")}, .read = true},
        {.range = {KV_RANGE_BETWEEN, text("a"), text("c")}, .topics = true, .write = true},
    };
    const struct kv_grant endless = {.range = {.kind = KV_RANGE_BETWEEN, .start = text("a")}};
    struct kv_role_change change = {
        .if_absent = true,
        .grants =
            {.clear_topics = true, .revoke = grants, .n_revoke = 1, .grant = grants, .n_grant = 2},
        .operate = &(bool){false},
        .call.deadline_ms = 9,
    };
    const Kv__GrantChange *sent;

    (void)state;
    assert_int_equal(kv_role_set(NULL, "app", &change, &error), 0);
    sent = asked->role_set->grants;
    assert_string_equal(asked->role_set->name, "app");
    assert_true(asked->role_set->if_absent && asked_options.deadline_ms == 9);
    assert_true(asked->role_set->set_operate_case && !asked->role_set->set_audit_case);
    assert_true(sent->clear_topics && !sent->clear_keys && sent->n_revoke == 1 &&
                sent->n_grant == 2);
    assert_int_equal(sent->revoke[0]->range->special, KV__KEY_RANGE__SPECIAL__PREFIX);
    assert_true(sent->grant[0]->read && !sent->grant[0]->write && !sent->grant[0]->topics);
    assert_true(sent->grant[1]->topics && sent->grant[1]->write);
    assert_proto(sent->grant[1]->range->end, "c");
    change.grants.revoke = &endless;
    assert_int_equal(kv_role_set(NULL, "app", &change, &error), KV_INVALID);
    assert_int_equal(kv_role_delete(NULL, "old", NULL, &error), 0);
    assert_string_equal(asked->role_delete->name, "old");
}

static void test_a_user_is_sent_with_what_it_names(void **state)
{
    const char *const roles[] = {"a", "b"};
    struct kv_user_change change = {
        .no_password = true,
        .enabled = &(bool){false},
        .add_roles = roles,
        .n_add_roles = 2,
        .remove_roles = roles + 1,
        .n_remove_roles = 1,
        .requests_per_s = &(uint64_t){0},
        .watches = &(uint64_t){5},
        .redis_rules = "",
        .logout = true,
    };
    const Kv__UserSet *sent;

    (void)state;
    assert_int_equal(kv_user_set(NULL, "ci", &change, &error), 0);
    sent = asked->user_set;
    assert_int_equal(sent->secret_case, KV__USER_SET__SECRET_NO_PASSWORD);
    assert_true(sent->set_enabled_case && !sent->enabled && !sent->set_by_certificate_case);
    assert_true(sent->n_add_roles == 2 && sent->logout && sent->set_redis_rules_case);
    assert_string_equal(sent->remove_roles[0], "b");
    assert_true(sent->set_requests_per_s_case && !sent->set_leases_case && sent->watches == 5);
    change.password = "secret";
    assert_int_equal(kv_user_set(NULL, "ci", &change, &error), KV_INVALID);
    assert_int_equal(kv_user_set(NULL, "ci", &(struct kv_user_change){.password = "p"}, &error), 0);
    assert_proto(asked->user_set->password, "p");
    assert_null(asked->user_set->grants);
    assert_int_equal(kv_auth_set(NULL, KV_USERS_TRIAL, NULL, &error), 0);
    assert_int_equal(asked->auth_set->mode, KV__AUTH_MODE__AUTH_TRIAL);
    prepared_status = KV_NOT_FOUND;
    assert_int_equal(kv_user_delete(NULL, "ci", NULL, &error), KV_NOT_FOUND);
    assert_string_equal(asked->user_delete->name, "ci");
}

static void test_a_rotation_is_sent_only_if_named(void **state)
{
    const struct kv_user_change change = {.add_password = "new",
                                          .remove_password = "old",
                                          .add_access_key_id = "NEW",
                                          .add_access_key_secret = "secret",
                                          .remove_access_key_id = "OLD"};
    const Kv__UserSet *sent;

    (void)state;
    assert_int_equal(kv_user_set(NULL, "ci", &change, &error), 0);
    sent = asked->user_set;
    assert_proto(sent->add_passwords[0]->plain, "new");
    assert_proto(sent->remove_passwords[0]->plain, "old");
    assert_string_equal(sent->add_access_keys[0]->id, "NEW");
    assert_string_equal(sent->add_access_keys[0]->secret, "secret");
    assert_string_equal(sent->remove_access_keys[0], "OLD");
    assert_int_equal(kv_user_set(NULL, "ci", NULL, &error), 0);
    sent = asked->user_set;
    assert_int_equal(sent->n_add_passwords + sent->n_remove_passwords, 0);
    assert_int_equal(sent->n_add_access_keys + sent->n_remove_access_keys, 0);
}

static void test_a_list_has_the_ids_of_access_keys(void **state)
{
    Kv__UserListResult result = KV__USER_LIST_RESULT__INIT;
    Kv__AccessKey key = KV__ACCESS_KEY__INIT;
    Kv__User user = KV__USER__INIT;
    struct kv_user_list list;
    Kv__Reply reply;

    (void)state;
    key.id = (char *)"ID";
    user.has_password = true;
    user.n_access_keys = result.n_users = 1;
    user.access_keys = (Kv__AccessKey *[]){&key};
    result.users = (Kv__User *[]){&user};
    answer(&reply, KV__REPLY__RESULT_USER_LIST, &result);
    assert_int_equal(kv_user_list(NULL, NULL, &list, &error), 0);
    assert_true(list.users[0].n_passwords == 1 && list.users[0].n_access_keys == 1);
    assert_string_equal(list.users[0].access_key_ids[0], "ID");
    kv_user_list_free(&list);
}

/* A user with the role "app", and that role; both have one grant. */
struct people {
    Kv__KeyRange range;
    Kv__Grant grant;
    Kv__Grant *grants[1];
    char *role_names[1];
    Kv__UserLimits limits;
    Kv__User user;
    Kv__User *users[1];
    Kv__Role role;
    Kv__Role *roles[1];
};

static void make_people(struct people *p)
{
    *p = (struct people){KV__KEY_RANGE__INIT,
                         KV__GRANT__INIT,
                         {&p->grant},
                         {(char *)"app"},
                         KV__USER_LIMITS__INIT,
                         KV__USER__INIT,
                         {&p->user},
                         KV__ROLE__INIT,
                         {&p->role}};
    p->range.start = PROTO("app/");
    p->range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    p->grant.range = &p->range;
    p->grant.write = true;
    p->limits.leases = 3;
    p->user.name = (char *)"ci";
    p->user.has_password = true;
    p->user.limits = &p->limits;
    p->user.n_roles = p->user.n_grants = p->role.n_grants = 1;
    p->user.roles = p->role_names;
    p->user.grants = p->role.grants = p->grants;
    p->role.name = (char *)"app";
    p->role.audit = true;
}

static void test_lists_of_users_and_roles(void **state)
{
    const struct kv_names_options options = {.after = "b", .limit = 1};
    Kv__UserListResult users = KV__USER_LIST_RESULT__INIT;
    Kv__RoleListResult roles = KV__ROLE_LIST_RESULT__INIT;
    struct kv_user_list user_list;
    struct kv_role_list role_list;
    struct people people;
    Kv__Reply reply;

    (void)state;
    assert_int_equal(kv_user_list(NULL, NULL, &user_list, &error), KV_INTERNAL);
    make_people(&people);
    users.users = people.users;
    roles.roles = people.roles;
    users.n_users = roles.n_roles = 1;
    users.more = true;
    answer(&reply, KV__REPLY__RESULT_USER_LIST, &users);
    assert_int_equal(kv_user_list(NULL, &options, &user_list, &error), 0);
    assert_string_equal(asked->user_list->cursor, "b");
    assert_true(asked->user_list->limit == 1 && user_list.more && user_list.n_users == 1);
    assert_true(user_list.users[0].has_password && user_list.users[0].leases == 3);
    assert_string_equal(user_list.users[0].roles[0], "app");
    assert_int_equal(user_list.users[0].grants[0].range.kind, KV_RANGE_PREFIX);
    assert_text(user_list.users[0].grants[0].range.start, "app/");
    kv_user_list_free(&user_list);
    people.range.special = KV__KEY_RANGE__SPECIAL__NONE;
    answer(&reply, KV__REPLY__RESULT_ROLE_LIST, &roles);
    assert_int_equal(
        kv_role_list(NULL, &(struct kv_names_options){.name = "app"}, &role_list, &error), 0);
    assert_string_equal(asked->role_list->name, "app");
    assert_true(role_list.roles[0].audit && role_list.roles[0].grants[0].write && !role_list.more);
    assert_int_equal(role_list.roles[0].grants[0].range.kind, KV_RANGE_KEY);
    kv_role_list_free(&role_list);
}

static void test_who_am_i(void **state)
{
    Kv__WhoAmIResult result = KV__WHO_AM_IRESULT__INIT;
    struct kv_login_info info;
    struct people people;
    Kv__Reply reply;

    (void)state;
    result.administrator = true;
    answer(&reply, KV__REPLY__RESULT_WHO_AM_I, &result);
    assert_int_equal(kv_who_am_i(NULL, NULL, &info, &error), 0);
    assert_true(info.administrator && !info.user && info.mode == KV_USERS_OFF);
    kv_login_info_free(&info);
    make_people(&people);
    result.mode = KV__AUTH_MODE__AUTH_ON;
    result.user = &people.user;
    result.roles = people.roles;
    result.n_roles = 1;
    assert_int_equal(kv_who_am_i(NULL, NULL, &info, &error), 0);
    assert_int_equal(info.mode, KV_USERS_ON);
    assert_string_equal(info.user->name, "ci");
    assert_string_equal(info.roles[0].name, "app");
    kv_login_info_free(&info);
}

static void test_protection(void **state)
{
    Kv__ElementsResult result = KV__ELEMENTS_RESULT__INIT;
    ProtobufCBinaryData prefix = PROTO("app/");
    struct kv_elements list;
    Kv__Reply reply;

    (void)state;
    assert_int_equal(kv_protect(NULL, text("app/"), NULL, &error), 0);
    assert_proto(asked->protect->prefix, "app/");
    assert_false(asked->protect->remove);
    assert_int_equal(kv_unprotect(NULL, text("app/"), NULL, &error), 0);
    assert_true(asked->protect->remove);
    result.elements = &prefix;
    result.n_elements = 1;
    answer(&reply, KV__REPLY__RESULT_PROTECT_LIST, &result);
    assert_int_equal(kv_protect_list(NULL, NULL, &list, &error), 0);
    assert_true(list.n_elements == 1 && list.elements[0].size == 4);
    kv_elements_free(&list);
}

static void test_quotas(void **state)
{
    const struct kv_quota_list_options options = {.from = text("c"), .limit = 2};
    Kv__QuotaListResult result = KV__QUOTA_LIST_RESULT__INIT;
    Kv__QuotaUse use = KV__QUOTA_USE__INIT;
    Kv__QuotaUse *uses[] = {&use};
    Kv__Quota quota = KV__QUOTA__INIT;
    const Kv__Quota *sent;
    struct kv_quota_list list;
    Kv__Reply reply;

    (void)state;
    assert_int_equal(
        kv_quota_set(NULL, text("ci/"), &(struct kv_quota_limits){1, 2, 3, 4}, NULL, &error), 0);
    sent = asked->quota_set->quota;
    assert_proto(sent->prefix, "ci/");
    assert_true(sent->keys == 1 && sent->bytes == 2 && sent->leased_keys == 3);
    assert_true(sent->requests_per_s == 4 && !asked->quota_set->remove);
    assert_int_equal(kv_quota_delete(NULL, text("ci/"), NULL, &error), 0);
    assert_true(asked->quota_set->remove);
    quota.prefix = PROTO("ci/");
    quota.bytes = 100;
    use.quota = &quota;
    use.bytes = 40;
    use.refused = 6;
    result.quotas = uses;
    result.n_quotas = 1;
    answer(&reply, KV__REPLY__RESULT_QUOTA_LIST, &result);
    assert_int_equal(kv_quota_list(NULL, &options, &list, &error), 0);
    assert_proto(asked->quota_list->from, "c");
    assert_text(list.quotas[0].prefix, "ci/");
    assert_true(list.quotas[0].limits.bytes == 100 && list.quotas[0].bytes == 40);
    assert_int_equal(list.quotas[0].refused, 6);
    kv_quota_list_free(&list);
}

static void test_reports(void **state)
{
    Kv__AuthReportResult refused = KV__AUTH_REPORT_RESULT__INIT;
    Kv__UsageReportResult used = KV__USAGE_REPORT_RESULT__INIT;
    Kv__AuthRefusal refusal = KV__AUTH_REFUSAL__INIT;
    Kv__AuthRefusal *refusals[] = {&refusal};
    Kv__Usage usage = KV__USAGE__INIT;
    Kv__Usage *usages[] = {&usage};
    struct kv_auth_report auth;
    struct kv_usage_report report;
    Kv__Reply reply;

    (void)state;
    refusal.right = (char *)"write";
    refusal.example = PROTO("prod/db");
    refused.refusals = refusals;
    refused.n_refusals = 1;
    refused.others = 2;
    answer(&reply, KV__REPLY__RESULT_AUTH_REPORT, &refused);
    assert_int_equal(kv_auth_report(NULL, true, NULL, &auth, &error), 0);
    assert_true(asked->auth_report->reset && auth.others == 2);
    assert_string_equal(auth.refusals[0].right, "write");
    assert_text(auth.refusals[0].example, "prod/db");
    kv_auth_report_free(&auth);
    usage.name = PROTO("ci/");
    usage.rate_limited = 8;
    used.prefixes = usages;
    used.n_prefixes = 1;
    answer(&reply, KV__REPLY__RESULT_USAGE_REPORT, &used);
    assert_int_equal(kv_usage_report(NULL, NULL, &report, &error), 0);
    assert_true(report.n_users == 0 && report.prefixes[0].rate_limited == 8);
    assert_text(report.prefixes[0].name, "ci/");
    kv_usage_report_free(&report);
}

static void test_permitted_only(void **state)
{
    const struct kv_range_spec all = {.kind = KV_RANGE_ALL};
    Kv__RangeResult range = KV__RANGE_RESULT__INIT;
    Kv__CountResult counted = KV__COUNT_RESULT__INIT;
    struct kv_range_iterator *iterator;
    struct kv_pair pair;
    uint64_t count;
    Kv__Reply reply;

    (void)state;
    answer(&reply, KV__REPLY__RESULT_COUNT, &counted);
    assert_int_equal(
        kv_count(NULL, &all, &(struct kv_get_options){.permitted_only = true}, &count, &error), 0);
    assert_true(asked->count->permitted_only);
    answer(&reply, KV__REPLY__RESULT_RANGE, &range);
    assert_int_equal(
        kv_range(NULL, &all, &(struct kv_range_options){.permitted_only = true}, &iterator, &error),
        0);
    assert_int_equal(kv_range_next(iterator, &pair, &error), 0);
    assert_true(asked->range->permitted_only);
    kv_range_close(iterator);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_role_is_sent_with_what_it_names),
        TEST(test_a_user_is_sent_with_what_it_names),
        TEST(test_a_rotation_is_sent_only_if_named),
        TEST(test_a_list_has_the_ids_of_access_keys),
        TEST(test_lists_of_users_and_roles),
        TEST(test_who_am_i),
        TEST(test_quotas),
        TEST(test_protection),
        TEST(test_reports),
        TEST(test_permitted_only),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
