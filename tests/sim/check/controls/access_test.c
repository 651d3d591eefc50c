/* Negative controls of the checker of rights and quotas. A real machine runs the writes; a test
 * shows the checker another request or answer than the machine had. */
#include "tests/sim/check/access.h"

#include "server/machine/state/internal.h"
#include "tests/sim/check/checkers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

/* The set-up makes ann and bob, who may read and write "a/" and "b/". */
enum { ADMINISTRATOR = 1, ROOT, ANN, BOB, NO_USER = 99, CALLS_MAX = 32 };
enum { SET_UP_ENTRIES = 6, NEXT_ENTRY };

static struct checkers checkers;
static struct history history;
static struct access *checker;
static struct kv_machine *machine;
static struct kv_arena arena;

/* What the checker is shown of the next write. Zeros: the truth. */
static struct {
    uint64_t identity;
    bool has_status;
    int status;
    const Kv__SessionStamp *stamp;
    bool is_hidden;
} lie;

static void complains(const char *of)
{
    if (!checkers.has_failed || !strstr(checkers.message, of)) {
        fail_msg("\"%s\" does not say \"%s\"", checkers.message, of);
    }
}

static void is_content(void)
{
    if (checkers.has_failed) {
        fail_msg("%s", checkers.message);
    }
}

/* ---------------------------------------------------------------- requests */

static void *make(const ProtobufCMessageDescriptor *descriptor)
{
    void *message = kv_arena_alloc(&arena, descriptor->sizeof_message);

    assert_non_null(message);
    protobuf_c_message_init(descriptor, message);
    return message;
}

static void *list_of(void *item)
{
    return kv_arena_copy(&arena, &item, sizeof item);
}

static char *text(const char *constant)
{
    return (char *)(uintptr_t)constant;
}

static ProtobufCBinaryData bytes(const char *constant)
{
    return (ProtobufCBinaryData){strlen(constant), (uint8_t *)text(constant)};
}

static Kv__KeyRange *prefix(const char *start)
{
    Kv__KeyRange *range = make(&kv__key_range__descriptor);

    range->special = KV__KEY_RANGE__SPECIAL__PREFIX;
    range->start = bytes(start);
    return range;
}

static Kv__Request *request_of(uint64_t identity, const char *command)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(&kv__request__descriptor, command);
    Kv__Request *request = make(&kv__request__descriptor);

    request->identity = identity;
    request->command_case = (Kv__Request__CommandCase)field->id;
    request->put = make(field->descriptor); /* each is at this place */
    return request;
}

static Kv__Request *put(uint64_t identity, const char *key)
{
    Kv__Request *request = request_of(identity, "put");

    request->put->key = bytes(key);
    return request;
}

static Kv__Request *get(uint64_t identity, const char *key)
{
    Kv__Request *request = request_of(identity, "get");

    request->get->key = bytes(key);
    return request;
}

static Kv__Request *watch(uint64_t identity, const char *start)
{
    Kv__Request *request = request_of(identity, "watch");

    request->watch->range = prefix(start);
    return request;
}

/* start NULL: takes all grants. */
static Kv__Request *grant(const char *name, const char *start)
{
    Kv__Request *request = request_of(ADMINISTRATOR, "user_set");
    Kv__GrantChange *change = make(&kv__grant_change__descriptor);

    request->user_set->name = text(name);
    request->user_set->grants = change;
    change->clear_keys = !start;
    if (start) {
        change->n_grant = 1;
        change->grant = list_of(make(&kv__grant__descriptor));
        change->grant[0]->range = prefix(start);
        change->grant[0]->read = change->grant[0]->write = true;
    }
    return request;
}

static Kv__Request *quota(const char *start, uint64_t keys)
{
    Kv__Request *request = request_of(ADMINISTRATOR, "quota_set");

    request->quota_set->quota = make(&kv__quota__descriptor);
    request->quota_set->quota->prefix = bytes(start);
    request->quota_set->quota->keys = keys;
    return request;
}

static Kv__Request *lease(uint64_t identity, int64_t id)
{
    Kv__Request *request = request_of(identity, "lease_grant");

    request->lease_grant->lease_id = id;
    request->lease_grant->ttl_ms = 10000;
    return request;
}

/* In the first session. */
static Kv__Request *stamped(Kv__Request *request, uint64_t sequence)
{
    request->session = make(&kv__session_stamp__descriptor);
    request->session->session_id = 1;
    request->session->sequence = sequence;
    return request;
}

/* ---------------------------------------------------------------- the log */

static void on_reply(void *arg, Kv__Reply *reply)
{
    Kv__Reply shown = *reply;

    shown.code = lie.has_status ? (Kv__Code)-lie.status : reply->code;
    *(int *)arg = -(int)reply->code;
    if (!lie.is_hidden) {
        access_written(checker, &shown);
    }
}

static void on_wake(void *arg, void *tag, Kv__Reply *reply)
{
    (void)arg;
    access_woken(checker, tag, reply);
}

static struct history_call *newest_call(void)
{
    return &history.calls[history.n_calls - 1];
}

/* Runs the write as an entry of its own. Returns the machine's status; 0 also if it waits. */
static int run(const Kv__Request *request)
{
    const uint64_t index = kv_machine_applied_index(machine) + 1;
    Kv__Request shown = *request;
    int status = 0;

    shown.identity = lie.identity ? lie.identity : request->identity;
    shown.session = lie.stamp ? (Kv__SessionStamp *)(uintptr_t)lie.stamp : request->session;
    (void)history_call(&history, 0, index, request, false);
    assert_in_range(history.n_calls, 1, CALLS_MAX); /* so they do not move */
    assert_int_equal(kv_machine_begin(machine, index, KV_MACHINE_VERSION, 1000), 0);
    access_write(checker, &shown, newest_call());
    if (!kv_machine_execute(machine, request, on_reply, &status)) {
        (void)kv_machine_tag_waiter(machine, request->session, newest_call());
        access_written(checker, NULL);
    }
    kv_machine_end(machine);
    access_step(checker, access_place(index, ACCESS_WHOLE_ENTRY));
    memset(&lie, 0, sizeof lie);
    return status;
}

static void done(const Kv__Request *request)
{
    assert_int_equal(run(request), 0);
}

/* Answers are noted before this. It leaves the keys "a/1" and "b/1", at revision 3. */
static void begin(void)
{
    Kv__Request *root = grant("root", NULL);
    Kv__Request *on = request_of(ADMINISTRATOR, "auth_set");

    root->user_set->secret_case = KV__USER_SET__SECRET_VERIFIER;
    root->user_set->verifier = text("v");
    root->user_set->add_roles = list_of(text("root"));
    root->user_set->n_add_roles = 1;
    on->auth_set->mode = KV__AUTH_MODE__AUTH_ON;
    access_begin(checker, machine);
    done(root);
    done(grant("ann", "a/"));
    done(grant("bob", "b/"));
    done(on);
    done(put(ANN, "a/1"));
    done(put(BOB, "b/1"));
}

static int set_up(void **state)
{
    (void)state;
    checkers_init(&checkers, 3);
    history_init(&history);
    kv_arena_init(&arena, SIZE_MAX);
    checker = access_new(&checkers);
    assert_int_equal(kv_machine_open(&machine), 0);
    kv_machine_on_wake(machine, on_wake, NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kv_machine_close(machine);
    access_free(checker);
    kv_arena_deinit(&arena);
    history_deinit(&history);
    checkers_deinit(&checkers);
    return 0;
}

/* ---------------------------------------------------------------- writes */

static void the_machine_and_the_checker_agree(void **state)
{
    (void)state;
    begin();
    assert_int_equal(run(put(ANN, "b/1")), KV_PERMISSION);
    assert_int_equal(run(put(NO_USER, "a/1")), KV_UNAUTHENTICATED);
    done(grant("ann", "b/"));
    done(put(ANN, "b/1"));
    done(quota("a/", 1));
    assert_int_equal(run(put(ANN, "a/2")), KV_QUOTA);
    access_end(checker, &history);
    is_content();
}

static void write_without_the_right(void **state)
{
    (void)state;
    begin();
    lie.identity = BOB;
    done(put(ANN, "a/1"));
    complains("its user lacks a right");
}

static void write_of_a_login_that_has_ended(void **state)
{
    Kv__Request *logout = request_of(ROOT, "user_set");

    (void)state;
    begin();
    logout->user_set->name = text("ann");
    logout->user_set->logout = true;
    done(logout);
    lie.identity = ANN;
    done(put(ROOT, "a/1"));
    complains("its login has ended");
}

static void write_refused_with_the_right(void **state)
{
    (void)state;
    begin();
    lie.identity = ANN;
    assert_int_equal(run(put(BOB, "a/1")), KV_PERMISSION);
    complains("its user has the rights");
}

static void forbidden_branch_that_does_not_run(void **state)
{
    Kv__Request *request = request_of(ROOT, "txn");

    (void)state;
    begin();
    request->txn->n_then = request->txn->n_otherwise = 1;
    request->txn->then = list_of(put(0, "a/1"));
    request->txn->otherwise = list_of(get(0, "b/1"));
    lie.identity = ANN;
    done(request);
    complains("its user lacks a right");
}

static void refusal_that_changes_keys(void **state)
{
    (void)state;
    begin();
    lie.identity = BOB;
    lie.has_status = true;
    lie.status = KV_PERMISSION;
    done(put(ANN, "a/1"));
    complains("it has changed keys");
}

static void client_is_refused_what_was_done(void **state)
{
    (void)state;
    begin();
    newest_call()->status = KV_PERMISSION;
    access_end(checker, &history);
    complains("the log has done it");
}

static void client_is_refused_without_the_log(void **state)
{
    (void)state;
    begin();
    (void)history_call(&history, 0, 0, put(ANN, "a/1"), false);
    newest_call()->status = KV_QUOTA;
    access_end(checker, &history);
    complains("the log has no such answer");
}

/* ---------------------------------------------------------------- sessions and leases */

static void refused_try_runs_after_a_grant(void **state)
{
    (void)state;
    begin();
    done(request_of(ANN, "session_open"));
    assert_int_equal(run(stamped(put(ANN, "b/1"), 1)), KV_PERMISSION);
    done(grant("ann", "b/"));
    assert_int_equal(run(stamped(put(ANN, "b/1"), 1)), KV_PERMISSION);
    is_content();
    lie.stamp = stamped(put(ANN, "b/1"), 1)->session;
    done(stamped(put(ANN, "b/1"), 2));
    complains("an earlier try has ended otherwise");
}

static void try_runs_twice(void **state)
{
    (void)state;
    begin();
    done(request_of(ANN, "session_open"));
    done(stamped(put(ANN, "a/1"), 1));
    lie.stamp = stamped(put(ANN, "a/1"), 1)->session;
    done(stamped(put(ANN, "a/1"), 2));
    complains("done so again");
}

static void session_of_another_user(void **state)
{
    (void)state;
    begin();
    done(request_of(ANN, "session_open"));
    lie.identity = ROOT;
    done(stamped(put(ANN, "a/1"), 1));
    complains("the session is another user's");
}

static Kv__Request *waiting_pop(void)
{
    Kv__Request *request = request_of(ANN, "list_pop");

    done(request_of(ANN, "session_open"));
    request->list_pop->key = bytes("a/list");
    request->list_pop->block_ms = 1000;
    return stamped(request, 1);
}

static void pop_waits_without_the_right(void **state)
{
    Kv__Request *pop;

    (void)state;
    begin();
    lie.is_hidden = true;
    done(grant("ann", "c/"));
    pop = waiting_pop();
    pop->list_pop->key = bytes("c/list");
    done(pop);
    complains("it waits without the rights");
}

static void pop_is_served_without_the_right(void **state)
{
    struct history_call *pop;

    (void)state;
    begin();
    done(waiting_pop());
    pop = newest_call();
    done(grant("ann", NULL));
    is_content();
    access_woken(checker, pop, make(&kv__reply__descriptor));
    complains("its user lacks a right");
}

static void lease_of_another_user_is_revoked(void **state)
{
    Kv__Request *revoke = request_of(ANN, "lease_revoke");

    (void)state;
    begin();
    done(lease(ANN, 7));
    revoke->lease_revoke->lease_id = 7;
    lie.identity = BOB;
    done(revoke);
    complains("its user lacks a right");
}

static void lease_of_another_user_is_renewed(void **state)
{
    Kv__Request *renewal = request_of(ANN, "lease_keep_alive");
    int64_t ids[] = {7, 8};

    (void)state;
    begin();
    done(lease(ANN, 7));
    renewal->lease_keep_alive->lease_ids = ids;
    renewal->lease_keep_alive->n_lease_ids = 2;
    lie.identity = BOB;
    done(renewal);
    complains("the lease is another user's");
}

/* ---------------------------------------------------------------- quotas */

static void too_many_leases(void **state)
{
    Kv__Request *limit = grant("ann", "a/");

    (void)state;
    begin();
    limit->user_set->set_leases_case = KV__USER_SET__SET_LEASES_LEASES;
    limit->user_set->leases = 1;
    done(limit);
    done(lease(ANN, 7));
    is_content();
    lie.identity = ANN;
    done(lease(BOB, 8));
    complains("too many leases");
}

static void amount_differs_from_the_recount(void **state)
{
    (void)state;
    begin();
    done(quota("a/", 5));
    machine->store.quotas.sorted[0]->used[KV_QUOTA_BYTES]++;
    done(put(BOB, "b/1"));
    complains("the machine counts otherwise");
}

static void write_exceeds_a_quota(void **state)
{
    (void)state;
    begin();
    done(quota("a/", 1));
    machine->store.quotas.sorted[0]->limit[KV_QUOTA_KEYS] = 0;
    done(put(ANN, "a/2"));
    complains("raised them above the limit");
}

static void quota_without_a_limit(void **state)
{
    (void)state;
    begin();
    done(quota("a/", 0));
    machine->store.quotas.sorted[0]->limit[KV_QUOTA_KEYS] = 1;
    assert_int_equal(run(put(ANN, "a/2")), KV_QUOTA);
    complains("no limit is set");
}

/* ---------------------------------------------------------------- reads and streams */

/* Ann loses all rights in NEXT_ENTRY, and gets them back in the entry after it. */
static void judge_answer(struct access_answer answer, uint64_t from, uint64_t to)
{
    answer.from = access_place(from, ACCESS_WHOLE_ENTRY);
    answer.to = access_place(to, ACCESS_WHOLE_ENTRY);
    access_note(checker, &answer);
    begin();
    done(grant("ann", NULL));
    done(grant("ann", "a/"));
    done(put(ANN, "a/1"));
    access_end(checker, &history);
}

static void read_refused_at_some_moment(void **state)
{
    (void)state;
    judge_answer((struct access_answer){.request = get(ANN, "a/1"), .status = KV_PERMISSION},
                 SET_UP_ENTRIES,
                 NEXT_ENTRY + 2);
    is_content();
}

static void read_refused_by_former_rights(void **state)
{
    (void)state;
    judge_answer((struct access_answer){.request = get(ANN, "a/1"), .status = KV_PERMISSION},
                 NEXT_ENTRY + 1,
                 NEXT_ENTRY + 2);
    complains("its user has the rights");
}

static void read_without_the_right(void **state)
{
    (void)state;
    judge_answer(
        (struct access_answer){.request = get(ANN, "a/2"), .status = KV_NOT_FOUND, .revision = 3},
        NEXT_ENTRY,
        NEXT_ENTRY);
    complains("its user lacks a right");
}

static void read_of_new_data_by_old_rights(void **state)
{
    (void)state;
    judge_answer(
        (struct access_answer){.request = get(BOB, "a/1"), .revision = 2}, 3, SET_UP_ENTRIES);
    complains("its user lacks a right");
}

static void item_after_the_revocation(void **state)
{
    (void)state;
    judge_answer((struct access_answer){.kind = ACCESS_ITEM, .request = watch(ANN, "a/")},
                 NEXT_ENTRY,
                 NEXT_ENTRY);
    complains("gets an item");
}

static void stream_stays_open(void **state)
{
    (void)state;
    judge_answer((struct access_answer){.kind = ACCESS_OPEN, .request = watch(ANN, "a")},
                 SET_UP_ENTRIES,
                 NEXT_ENTRY + 2);
    complains("stays open");
}

/* key NULL: no key was found. */
static void judge_listing(const char *key)
{
    Kv__Request *request = request_of(ANN, "range");
    Kv__RangeResult *found = make(&kv__range_result__descriptor);

    request->range->range = prefix("");
    request->range->permitted_only = true;
    found->count = found->n_kvs = key != NULL;
    found->kvs = list_of(make(&kv__key_value__descriptor));
    found->kvs[0]->key = bytes(key ? key : "");
    judge_answer(
        (struct access_answer){.request = request, .found = found}, SET_UP_ENTRIES, SET_UP_ENTRIES);
}

static void listing_has_the_readable_keys(void **state)
{
    (void)state;
    judge_listing("a/1");
    is_content();
}

static void listing_shows_a_forbidden_key(void **state)
{
    (void)state;
    judge_listing("b/1");
    complains("may read other keys");
}

static void listing_misses_a_key(void **state)
{
    (void)state;
    judge_listing(NULL);
    complains("may read other keys");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_machine_and_the_checker_agree),
        TEST(write_without_the_right),
        TEST(write_of_a_login_that_has_ended),
        TEST(write_refused_with_the_right),
        TEST(forbidden_branch_that_does_not_run),
        TEST(refusal_that_changes_keys),
        TEST(client_is_refused_what_was_done),
        TEST(client_is_refused_without_the_log),
        TEST(refused_try_runs_after_a_grant),
        TEST(try_runs_twice),
        TEST(session_of_another_user),
        TEST(pop_waits_without_the_right),
        TEST(pop_is_served_without_the_right),
        TEST(lease_of_another_user_is_revoked),
        TEST(lease_of_another_user_is_renewed),
        TEST(too_many_leases),
        TEST(amount_differs_from_the_recount),
        TEST(write_exceeds_a_quota),
        TEST(quota_without_a_limit),
        TEST(read_refused_at_some_moment),
        TEST(read_refused_by_former_rights),
        TEST(read_without_the_right),
        TEST(read_of_new_data_by_old_rights),
        TEST(item_after_the_revocation),
        TEST(stream_stays_open),
        TEST(listing_has_the_readable_keys),
        TEST(listing_shows_a_forbidden_key),
        TEST(listing_misses_a_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
