/* Random grants against a list that is walked, and random writes under quotas against a recount. */
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/seeds.h"

enum { LETTERS = 3, DEPTH = 3, NAMES = 3 + 9 + 27, GRANTS = 6, NAME_BYTES = 16, ROUNDS = 150 };

/* All names of up to three letters, in order. Half of the runs have a prefix before them that is
 * longer than the head of a span. */
static char names[NAMES][NAME_BYTES];

static size_t fill_names(size_t n, const char *prefix, unsigned depth)
{
    for (unsigned i = 0; i < LETTERS && depth < DEPTH; i++) {
        char name[NAME_BYTES];

        (void)snprintf(name, sizeof name, "%.12s%c", prefix, 'a' + i);
        memcpy(names[n], name, sizeof name);
        n = fill_names(n + 1, name, depth + 1);
    }
    return n;
}

static size_t draw(struct access_rig *rig, size_t below)
{
    return (size_t)machine_rig_random(&rig->rig, below);
}

static bool begins(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* ---------------------------------------------------------------- grants */

struct range {
    unsigned special;
    const char *start, *end;
    char text[4 * NAME_BYTES];
};

static void draw_range(struct access_rig *rig, struct range *ret_range)
{
    const size_t first = draw(rig, NAMES - 1);
    const unsigned special = (unsigned[]){0, 0, 0, 1, 1, 1, 1, 2}[draw(rig, 8)];
    const char *end =
        special == 0 && draw(rig, 2) ? names[first + 1 + draw(rig, NAMES - 1 - first)] : "";

    *ret_range = (struct range){special, names[first], end, ""};
    (void)snprintf(ret_range->text,
                   sizeof ret_range->text,
                   "start: '%s' end: '%s' special: %u",
                   names[first],
                   end,
                   special);
}

static bool has(const struct range *range, const char *name)
{
    if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX) {
        return begins(name, range->start);
    }
    if (range->special == KV__KEY_RANGE__SPECIAL__NONE && !range->end[0]) {
        return strcmp(name, range->start) == 0;
    }
    return strcmp(name, range->start) >= 0 && (!range->end[0] || strcmp(name, range->end) < 0);
}

static bool any_has(const struct range *grants, const char *name)
{
    for (size_t i = 0; i < GRANTS; i++) {
        if (has(&grants[i], name)) {
            return true;
        }
    }
    return false;
}

/* Tries the names, and one in each gap between them: before and after the longer ones of a name. */
static bool all_have(const struct range *grants, const struct range *range)
{
    static const char *const tails[] = {"", "0", "z"};
    char name[2 * NAME_BYTES];

    for (size_t i = 0; i < (size_t)NAMES * 3; i++) {
        (void)snprintf(name, sizeof name, "%s%s", names[i / 3], tails[i % 3]);
        if (has(range, name) && !any_has(grants, name)) {
            return false;
        }
    }
    return !has(range, "z") || any_has(grants, "z");
}

/* Pages through the range, two keys at a time, and counts it. */
static void check_permitted_only(struct access_rig *rig,
                                 uint64_t ci,
                                 const struct range *grants,
                                 const struct range *range)
{
    const bool descending = draw(rig, 2);
    const int revision = draw(rig, 2) ? 0 : (int)kv_machine_revision(rig->rig.machine) - 1;
    const char *cursor = "";
    size_t n = 0;

    for (size_t i = 0; i < NAMES; i++) {
        const char *name = names[descending ? NAMES - 1 - i : i];

        if (!has(range, name) || !any_has(grants, name)) {
            continue;
        }
        if (n % 2 == 0) {
            EXPECT(rig,
                   ci,
                   OK,
                   "range { range { %s } permitted_only: 1 limit: 2 descending: %d cursor: '%s' "
                   "at_revision: %d }",
                   range->text,
                   descending,
                   cursor,
                   revision);
        }
        assert_true(rig->reply->range->n_kvs > n % 2);
        assert_true(kv_slice_equal(kv_slice_of_proto(rig->reply->range->kvs[n % 2]->key),
                                   kv_slice_str(name)));
        cursor = name;
        n++;
    }
    assert_false(n > 0 && (rig->reply->range->more || rig->reply->range->n_kvs != 2 - n % 2));
    EXPECT(rig,
           ci,
           OK,
           "count { range { %s } permitted_only: 1 at_revision: %d }",
           range->text,
           revision);
    assert_int_equal(rig->reply->count->count, n);
}

static void check_grants(struct access_rig *rig)
{
    struct range grants[GRANTS];
    const uint64_t ci = add_user(rig, "ci", "clear_keys: 1");

    /* With a grant before all names the spans have no common stem. */
    EXPECT(rig,
           ADMIN,
           OK,
           "role_set { name: 'app' grants { clear_keys: 1 %s } }",
           draw(rig, 2) ? GRANT("0", "read: 1") : "");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' add_roles: 'app' }");
    for (size_t i = 0; i < GRANTS; i++) {
        draw_range(rig, &grants[i]);
        EXPECT(rig,
               ADMIN,
               OK,
               "%s grants { grant { range { %s } read: 1 } } }",
               i % 2 ? "role_set { name: 'app'" : "user_set { name: 'ci'",
               grants[i].text);
    }
    for (size_t i = 0; i < NAMES; i++) {
        struct range range;

        draw_range(rig, &range);
        assert_int_equal(send_as(rig, ci, request_of("get { key: '%s' }", names[i])),
                         any_has(grants, names[i]) ? KV__CODE__OK : KV__CODE__PERMISSION);
        assert_int_equal(send_as(rig, ci, request_of("count { range { %s } }", range.text)),
                         all_have(grants, &range) ? KV__CODE__OK : KV__CODE__PERMISSION);
        check_permitted_only(rig, ci, grants, &range);
    }
}

static void spans_are_the_grants(uint64_t seed)
{
    struct access_rig rig;

    (void)fill_names(0, seed % 2 ? "" : "prefix/of/", 0);
    access_rig_open(&rig, seed);
    for (size_t i = 0; i < NAMES; i++) {
        EXPECT(&rig, ADMIN, OK, "put { key: '%s' }", names[i]);
    }
    EXPECT(&rig, ADMIN, OK, "touch { keys: '%s' }", names[0]);
    for (unsigned i = 0; i < 4; i++) {
        check_grants(&rig);
    }
    access_rig_close(&rig);
}

/* ---------------------------------------------------------------- quotas */

enum { QUOTAS = 5 };
static const char *const prefixes[QUOTAS] = {"", "a", "ab", "abc", "b"};

struct amounts {
    uint64_t of[QUOTAS][KV_QUOTA_AMOUNTS];
};

static struct amounts recount(struct machine_rig *rig)
{
    struct amounts amounts = {0};

    for (size_t i = 0; i < NAMES; i++) {
        const struct kv_record *record =
            kv_store_peek(&rig->machine->store, kv_slice_str(names[i]));

        for (size_t k = 0; k < QUOTAS && record; k++) {
            if (begins(names[i], prefixes[k])) {
                amounts.of[k][KV_QUOTA_KEYS]++;
                amounts.of[k][KV_QUOTA_BYTES] += kv_record_is_paged(record)
                                                     ? kv_record_quota_bytes(record)
                                                     : 40 + kv_record_data_bytes(record);
                amounts.of[k][KV_QUOTA_LEASED_KEYS] += record->has_lease;
            }
        }
    }
    return amounts;
}

static void draw_write(struct access_rig *rig, char *text, size_t size)
{
    const char *key = names[draw(rig, NAMES)];
    const char *other = names[draw(rig, NAMES)];
    const int n = (int)draw(rig, 4) * (int)draw(rig, 900);

    switch (draw(rig, 9)) {
    case 0:
        (void)snprintf(text, size, "delete { ranges { start: '%s' special: 1 } }", key);
        break;
    case 1:
        (void)snprintf(text, size, "rename { key: '%s' to: '%s' }", key, other);
        break;
    case 2:
        (void)snprintf(text, size, "copy { key: '%s' to: '%s' }", key, other);
        break;
    case 3:
    case 4:
        (void)snprintf(text,
                       size,
                       "hash_set { key: '%s' fields { name: '%s' value: '%*s' } }",
                       key,
                       other,
                       n,
                       "");
        break;
    case 5:
        (void)snprintf(
            text, size, "put { key: '%s' %s }", key, draw(rig, 2) ? "lease_id: 7" : "ttl_ms: 50");
        break;
    default:
        (void)snprintf(text, size, "put { key: '%s' value: '%*s' }", key, n / 8, "");
    }
}

/* Returns whether the change from one state to the other goes over a quota that is counted. */
static bool
exceeds(const struct kv_quotas *quotas, const struct amounts *before, const struct amounts *after)
{
    for (size_t k = 0; k < QUOTAS; k++) {
        const struct kv_quota *quota = kv_quotas_find(quotas, kv_slice_str(prefixes[k]));

        for (size_t i = 0; i < KV_QUOTA_AMOUNTS && quota; i++) {
            if (quota->limit[i] && after->of[k][i] > quota->limit[i] &&
                after->of[k][i] > before->of[k][i]) {
                return true;
            }
        }
    }
    return false;
}

/* A copy without quotas shows what the write would do. Returns whether it was refused. */
static bool check_write(struct access_rig *rig, const char *text)
{
    struct kv_quotas *quotas = &rig->rig.machine->store.quotas;
    const bool is_counted = quotas->n_counting == 0;
    const struct amounts before = recount(&rig->rig);
    struct access_rig unlimited = {0};
    struct amounts after;
    Kv__Code expected, code;

    machine_rig_copy(&rig->rig, &unlimited.rig);
    while (unlimited.rig.machine->store.quotas.n > 0) {
        kv_quotas_remove(&unlimited.rig.machine->store.quotas,
                         unlimited.rig.machine->store.quotas.sorted[0]);
    }
    expected = send_as(&unlimited, ADMIN, request_of("%s", text));
    after = recount(&unlimited.rig);
    access_rig_close(&unlimited);
    code = send_as(rig, ADMIN, request_of("%s", text));
    if (is_counted && !strstr(text, "each_alone")) {
        assert_int_equal(code, exceeds(quotas, &before, &after) ? KV__CODE__QUOTA : expected);
    }
    after = recount(&rig->rig);
    assert_false(is_counted && exceeds(quotas, &before, &after));
    if (strstr(text, "each_alone")) {
        assert_int_equal(code, KV__CODE__OK);
    }
    return code == KV__CODE__QUOTA;
}

static size_t n_refused, n_counting;

static void change_quotas(struct access_rig *rig)
{
    const char *prefix = prefixes[draw(rig, QUOTAS)];

    (void)send_as(
        rig,
        ADMIN,
        request_of(
            "quota_set { quota { prefix: '%s' keys: %zu bytes: %zu leased_keys: %zu } remove: %d }",
            prefix,
            draw(rig, 2) * draw(rig, 20),
            draw(rig, 2) * draw(rig, 9000),
            draw(rig, 3),
            draw(rig, 3) == 0));
    if (rig->rig.machine->store.quotas.n_counting > 0) {
        assert_int_equal(kv_machine_next_due_ms(rig->rig.machine), rig->rig.cluster_time_ms);
        n_counting++;
    }
}

static void quotas_are_a_recount(uint64_t seed)
{
    struct access_rig rig;
    char first[4096], second[4096], text[9000];

    (void)fill_names(0, "", 0);
    access_rig_open(&rig, seed);
    EXPECT(&rig, ADMIN, OK, "lease_grant { lease_id: 7 ttl_ms: 9000000 }");
    for (unsigned i = 0; i < ROUNDS; i++) {
        rig.rig.machine->count_per_entry = 2;
        if (draw(&rig, 10) == 0) {
            change_quotas(&rig);
        }
        draw_write(&rig, first, sizeof first);
        draw_write(&rig, second, sizeof second);
        (void)snprintf(text,
                       sizeof text,
                       "txn { %s then { %s } then { %s } }",
                       i % 4 ? "" : "each_alone: 1",
                       first,
                       second);
        n_refused += check_write(&rig, i % 2 ? first : text);
        if (draw(&rig, 10) == 0) {
            machine_rig_pass_time(&rig.rig, 100);
            machine_rig_pass_time(&rig.rig, 0);
            machine_rig_reload(&rig.rig);
        }
    }
    access_rig_close(&rig);
}

static void rights_are_those_of_the_grants(void **state)
{
    (void)state;
    kv_test_each_seed(30, spans_are_the_grants);
}

static void quotas_refuse_what_a_recount_refuses(void **state)
{
    (void)state;
    kv_test_each_seed(12, quotas_are_a_recount);
    assert_true(n_refused > 0 && n_counting > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rights_are_those_of_the_grants),
        cmocka_unit_test(quotas_refuse_what_a_recount_refuses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
