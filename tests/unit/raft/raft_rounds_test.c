/* Rounds of reads that overlap, on a leader and on a follower. The test plays node 2. */
#include "raft/peer_codec.h"
#include "tests/support/c/raft/replica_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { PENDING = 77, OVERLAP_MS = 2 };

struct reader {
    struct kv_read read;
    int status;
};

/* They outlive a test, because a replica that is closed ends its reads. */
static struct reader readers[3];

static int set_up(void **state)
{
    (void)open_follower(state);
    replica_rig_wait(&rig, 0);
    return 0;
}

static void lead(void)
{
    replica_rig_lead(&rig);
    replica_rig_answer_append(&rig, 2, 0, raft_last_index(&rig.replica->raft));
    replica_rig_answer_append(&rig, 3, 0, raft_last_index(&rig.replica->raft));
    replica_rig_wait(&rig, KV_COMMIT_NOTICE_MS);
}

static void follow(void)
{
    struct raft_append_entries append = {.term = 2, .prev_log_index = 1, .prev_log_term = 1};

    replica_rig_append(&rig, 2, &append, NULL, 0);
    replica_rig_settle(&rig);
}

static void on_read(struct kv_read *read, int status)
{
    ((struct reader *)read->arg)->status = status;
}

/* Returns the round that node 2 was asked for since the last call, or 0. */
static uint64_t take_round(void)
{
    const Kv__PeerMessage *confirm = replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_CONFIRM);
    const Kv__PeerMessage *request = replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_READ_INDEX);
    uint64_t round = request ? request->read_index->id : 0;

    round = confirm ? confirm->confirm->round : round;
    replica_rig_forget(&rig);
    return round;
}

/* Returns as take_round(). */
static uint64_t begin_read(struct reader *reader)
{
    *reader = (struct reader){.read = {.done = on_read, .arg = reader}, .status = PENDING};
    assert_int_equal(kv_replica_read(rig.replica, &reader->read), 0);
    kv_replica_turn(rig.replica);
    return take_round();
}

static void answer_confirm_of(uint64_t from_id, uint64_t round)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ConfirmResult result = KV__CONFIRM_RESULT__INIT;

    result.term = raft_current_term(&rig.replica->raft);
    result.round = round;
    result.same_term = true;
    message.body_case = KV__PEER_MESSAGE__BODY_CONFIRM_RESULT;
    message.confirm_result = &result;
    replica_rig_receive_other(&rig, from_id, &message, kv_slice_of(NULL, 0));
}

static void answer_confirm(uint64_t round)
{
    answer_confirm_of(2, round);
}

static bool is_asked(uint64_t id)
{
    return replica_rig_sent(&rig, id, KV__PEER_MESSAGE__BODY_CONFIRM) != NULL;
}

static void answer_read_index(uint64_t from_id, uint64_t round, uint64_t index)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ReadIndexResult result = KV__READ_INDEX_RESULT__INIT;

    result.id = round;
    result.index = index;
    message.body_case = KV__PEER_MESSAGE__BODY_READ_INDEX_RESULT;
    message.read_index_result = &result;
    replica_rig_receive_other(&rig, from_id, &message, kv_slice_of(NULL, 0));
}

/* Gives each reader a round of its own, while nobody answers. */
static void overlap(uint64_t ret_rounds[3])
{
    ret_rounds[0] = begin_read(&readers[0]);
    assert_int_not_equal(ret_rounds[0], 0);
    for (size_t i = 1; i < 3; i++) {
        assert_int_equal(begin_read(&readers[i]), 0);
        assert_int_equal(kv_replica_deadline_ms(rig.replica), rig.now_ns / 1000000 + OVERLAP_MS);
        replica_rig_wait(&rig, OVERLAP_MS);
        ret_rounds[i] = take_round();
        assert_int_equal(ret_rounds[i], ret_rounds[0] + i);
    }
    /* No read waits for a round, so the timer rests. */
    assert_true(kv_replica_deadline_ms(rig.replica) > rig.now_ns / 1000000 + OVERLAP_MS);
}

static void a_fast_network_has_one_round_at_a_time(void **state)
{
    uint64_t round;

    (void)state;
    lead();
    round = begin_read(&readers[0]);
    assert_int_equal(begin_read(&readers[1]), 0);
    assert_int_equal(begin_read(&readers[2]), 0);
    answer_confirm(round);
    assert_int_equal(readers[0].status, 0);
    assert_int_equal(readers[1].status, PENDING);
    assert_int_equal(take_round(), round + 1);
    answer_confirm(round + 1);
    assert_int_equal(readers[1].status, 0);
    assert_int_equal(readers[2].status, 0);
}

static void a_quick_round_asks_the_others_only_when_it_takes_long(void **state)
{
    uint64_t round;

    (void)state;
    lead();
    round = begin_read(&readers[0]);
    assert_int_equal(begin_read(&readers[1]), 0);
    answer_confirm(round);
    assert_false(is_asked(3));
    assert_int_equal(take_round(), round + 1);
    /* Node 2 stays silent, and no other read starts a round. */
    assert_int_equal(kv_replica_deadline_ms(rig.replica), rig.now_ns / 1000000 + OVERLAP_MS);
    replica_rig_wait(&rig, OVERLAP_MS);
    assert_true(is_asked(3));
    assert_true(kv_replica_deadline_ms(rig.replica) > rig.now_ns / 1000000 + OVERLAP_MS);
    assert_int_equal(readers[1].status, PENDING);
    answer_confirm_of(3, round + 1);
    assert_int_equal(readers[1].status, 0);
    /* After a slow round all are asked, also node 2. */
    replica_rig_forget(&rig);
    assert_int_equal(begin_read(&readers[2]), round + 2);
}

static void a_round_beside_writes_asks_all(void **state)
{
    (void)state;
    lead();
    answer_confirm(begin_read(&readers[0]));
    assert_int_equal(replica_rig_propose(&rig), 0);
    readers[1] = (struct reader){.read = {.done = on_read, .arg = &readers[1]}};
    assert_int_equal(kv_replica_read(rig.replica, &readers[1].read), 0);
    kv_replica_turn(rig.replica);
    assert_true(is_asked(2) && is_asked(3));
}

static void a_leader_does_not_wait_for_a_slow_round(void **state)
{
    uint64_t rounds[3];

    (void)state;
    lead();
    overlap(rounds);
    answer_confirm(rounds[1]);
    assert_int_equal(readers[0].status, 0);
    assert_int_equal(readers[1].status, 0);
    assert_int_equal(readers[2].status, PENDING);
}

static void a_follower_does_not_wait_for_a_slow_request(void **state)
{
    uint64_t rounds[3];

    (void)state;
    follow();
    overlap(rounds);
    answer_read_index(3, rounds[0], 5);
    answer_read_index(2, rounds[0] - 1, 5);
    answer_read_index(2, rounds[2] + 1, 5);
    assert_int_equal(readers[0].status, PENDING);
    answer_read_index(2, rounds[1], 7);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(readers[i].status, 0);
        assert_int_equal(readers[i].read.index, 7);
    }
    assert_int_equal(readers[2].status, PENDING);
}

static void newer_rounds_do_not_put_off_the_timeout(void **state)
{
    uint64_t rounds[3];

    (void)state;
    follow();
    overlap(rounds);
    rig.now_ns += (KV_CONFIRM_TIMEOUT_MS - 2 * OVERLAP_MS - 1) * 1000000ULL;
    follow();
    replica_rig_wait(&rig, 0);
    assert_int_equal(readers[0].status, PENDING);
    assert_int_equal(take_round(), rounds[2]);
    replica_rig_wait(&rig, 1);
    assert_int_equal(readers[0].status, KV_NO_LEADER);
    assert_int_equal(readers[2].status, KV_NO_LEADER);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, close_healthy_replica)

static void answer_awaiting(uint64_t from_id, raft_index index)
{
    const struct raft_append_entries_result result = {.version = 2,
                                                      .term = raft_current_term(&rig.replica->raft),
                                                      .last_log_index = index,
                                                      .features = 1,
                                                      .capacity = KV_ROOM_ENOUGH};
    struct kv_buf buf;

    kv_buf_init(&buf, KV_KIB);
    assert_int_equal(kv_peer_encode_result(&buf, &result, true), 0);
    kv_replica_on_receive(rig.replica, from_id, buf.data, buf.size);
    kv_buf_deinit(&buf);
    replica_rig_settle(&rig);
}

static void a_peer_that_awaits_commits_gets_the_last_one_at_once(void **state)
{
    raft_index last;

    (void)state;
    replica_rig_lead(&rig);
    assert_int_equal(replica_rig_propose(&rig), 0);
    replica_rig_settle(&rig);
    replica_rig_answer_append(&rig, 2, 0, raft_last_index(&rig.replica->raft));
    replica_rig_answer_append(&rig, 3, 0, raft_last_index(&rig.replica->raft));
    assert_int_equal(replica_rig_propose(&rig), 0);
    assert_int_equal(replica_rig_propose(&rig), 0);
    last = raft_last_index(&rig.replica->raft);
    replica_rig_settle(&rig);
    replica_rig_forget(&rig);
    answer_awaiting(2, last - 1);
    assert_null(replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES));
    answer_awaiting(2, last);
    replica_rig_answer_append(&rig, 3, 0, last);
    assert_non_null(replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES));
    assert_int_equal(replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES)
                         ->append_entries->leader_commit,
                     last);
    assert_null(replica_rig_sent(&rig, 3, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES));
}

static void a_reader_gets_the_commit_index_as_soon_as_it_has_the_entries(void **state)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ReadIndex request = KV__READ_INDEX__INIT;
    raft_index last;

    (void)state;
    replica_rig_lead(&rig);
    assert_int_equal(replica_rig_propose(&rig), 0);
    last = raft_last_index(&rig.replica->raft);
    replica_rig_settle(&rig);
    replica_rig_answer_append(&rig, 2, 0, last);
    request.id = 1;
    message.body_case = KV__PEER_MESSAGE__BODY_READ_INDEX;
    message.read_index = &request;
    replica_rig_receive_other(&rig, 3, &message, kv_slice_of(NULL, 0));
    replica_rig_settle(&rig);
    answer_confirm(take_round());
    replica_rig_settle(&rig);
    assert_non_null(replica_rig_sent(&rig, 3, KV__PEER_MESSAGE__BODY_READ_INDEX_RESULT));
    replica_rig_forget(&rig);
    replica_rig_answer_append(&rig, 3, 0, last);
    assert_non_null(replica_rig_sent(&rig, 3, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_reader_gets_the_commit_index_as_soon_as_it_has_the_entries),
        CASE(a_peer_that_awaits_commits_gets_the_last_one_at_once),
        CASE(a_fast_network_has_one_round_at_a_time),
        CASE(a_quick_round_asks_the_others_only_when_it_takes_long),
        CASE(a_round_beside_writes_asks_all),
        CASE(a_leader_does_not_wait_for_a_slow_round),
        CASE(a_follower_does_not_wait_for_a_slow_request),
        CASE(newer_rounds_do_not_put_off_the_timeout),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
