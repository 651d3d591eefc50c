#include "raft/confirm.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

struct outcome {
    struct kv_read read;
    int calls;
    int status;
};

static void note(struct kv_read *read, int status)
{
    struct outcome *outcome = read->arg;

    outcome->calls++;
    outcome->status = status;
}

static const uint64_t voters[] = {1, 2, 3, 4, 5};

static void queue(struct kv_confirm *confirm, struct outcome *outcome)
{
    *outcome = (struct outcome){.read = {.done = note}};
    outcome->read.arg = outcome;
    kv_rounds_add(&confirm->rounds, &outcome->read, 0);
}

/* Starts a round for one read, and returns its number. */
static uint64_t
ask(struct kv_confirm *confirm, struct outcome *outcome, uint64_t term, uint64_t commit_index)
{
    queue(confirm, outcome);
    kv_confirm_start(confirm, term, commit_index, 1000);
    kv_confirm_ack(confirm, term, confirm->rounds.round, 1);
    return confirm->rounds.round;
}

/* A member answers, while the first n_voters of `voters` vote. */
static void answer(struct kv_confirm *confirm, uint64_t round, uint64_t id, size_t n_voters)
{
    kv_confirm_ack(confirm, confirm->term, round, id);
    kv_confirm_finish(confirm, voters, n_voters);
}

static void assert_served(const struct outcome *outcome, uint64_t index)
{
    assert_int_equal(outcome->calls, 1);
    assert_int_equal(outcome->status, 0);
    assert_int_equal(outcome->read.index, index);
}

static void a_majority_serves_what_was_queued_before(void **state)
{
    struct kv_confirm confirm = {0};
    struct outcome first, second;
    const uint64_t round = ask(&confirm, &first, 5, 100);

    (void)state;
    queue(&confirm, &second); /* came after the round began */
    /* The same voter twice is one voter. */
    answer(&confirm, round, 1, 3);
    assert_int_equal(first.calls, 0);
    answer(&confirm, round, 3, 3);
    assert_served(&first, 100);
    assert_int_equal(second.calls, 0);
    kv_rounds_fail(&confirm.rounds);
    assert_int_equal(second.status, KV_NO_LEADER);
}

static void answers_of_other_rounds_and_terms_do_not_count(void **state)
{
    struct kv_confirm confirm = {0};
    struct outcome outcome;
    const uint64_t old_round = ask(&confirm, &outcome, 5, 100);
    uint64_t round;

    (void)state;
    kv_rounds_fail(&confirm.rounds);
    assert_int_equal(outcome.status, KV_NO_LEADER);
    answer(&confirm, old_round, 2, 3);
    assert_int_equal(outcome.calls, 1);

    round = ask(&confirm, &outcome, 6, 101);
    kv_confirm_ack(&confirm, 5, round, 2);
    answer(&confirm, old_round, 3, 3);
    answer(&confirm, round + 1, 3, 3);
    assert_int_equal(outcome.calls, 0);
    answer(&confirm, round, 3, 3);
    assert_served(&outcome, 101);
}

static void even_clusters_need_more_than_half(void **state)
{
    struct kv_confirm confirm = {0};
    struct outcome outcome;
    const uint64_t round = ask(&confirm, &outcome, 1, 1);

    (void)state;
    answer(&confirm, round, 2, 4);
    assert_int_equal(outcome.calls, 0);
    answer(&confirm, round, 4, 4);
    assert_served(&outcome, 1);
}

/* Whoever stands where another one stood has not answered for that one. */
static void a_member_that_is_gone_does_not_count(void **state)
{
    static const uint64_t after[] = {1, 3, 4};
    struct kv_confirm confirm = {0};
    struct outcome outcome;
    const uint64_t round = ask(&confirm, &outcome, 1, 1);

    (void)state;
    kv_confirm_ack(&confirm, 1, round, 2);
    kv_confirm_finish(&confirm, after, 3);
    assert_int_equal(outcome.calls, 0);
    kv_confirm_ack(&confirm, 1, round, 4);
    kv_confirm_finish(&confirm, after, 3);
    assert_served(&outcome, 1);
}

static void an_answer_counts_for_earlier_rounds_and_not_for_later_ones(void **state)
{
    struct kv_confirm confirm = {0};
    struct outcome reads[3];
    uint64_t rounds[3];

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        rounds[i] = ask(&confirm, &reads[i], 1, 100 + i);
    }
    answer(&confirm, rounds[2], 2, 5);
    /* A late answer takes nothing back. */
    answer(&confirm, rounds[0], 2, 5);
    assert_int_equal(reads[0].calls, 0);
    answer(&confirm, rounds[1], 3, 5);
    assert_served(&reads[0], 100);
    assert_served(&reads[1], 101);
    assert_int_equal(reads[2].calls, 0);
    answer(&confirm, rounds[2], 4, 5);
    assert_served(&reads[2], 102);
}

static void former_members_leave_room_for_new_ones(void **state)
{
    struct kv_confirm confirm = {0};
    struct outcome outcome;

    (void)state;
    for (uint64_t id = 2; id < 2 + 2 * KV_MEMBERS_MAX; id++) {
        const uint64_t now[] = {1, id};

        kv_confirm_ack(&confirm, 1, ask(&confirm, &outcome, 1, id), id);
        kv_confirm_finish(&confirm, now, 2);
        assert_served(&outcome, id);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_majority_serves_what_was_queued_before),
        cmocka_unit_test(answers_of_other_rounds_and_terms_do_not_count),
        cmocka_unit_test(even_clusters_need_more_than_half),
        cmocka_unit_test(a_member_that_is_gone_does_not_count),
        cmocka_unit_test(an_answer_counts_for_earlier_rounds_and_not_for_later_ones),
        cmocka_unit_test(former_members_leave_room_for_new_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
