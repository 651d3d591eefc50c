/* libkv's calls on stream keys: what each asks for, and what it makes of the answer. */
#include "tests/support/c/client/typed_rig.h"

#define assert_id(id, ms_, sequence_)               \
    do {                                            \
        assert_int_equal((id).ms, ms_);             \
        assert_int_equal((id).sequence, sequence_); \
    } while (0)

static const struct kv_xconsumer ada = {{"g", 1}, {"ada", 3}};
static const struct kv_xid two_ids[] = {{1, 2}, {3, 4}};

static Kv__StreamId id = {PROTOBUF_C_MESSAGE_INIT(&kv__stream_id__descriptor), 5, 6};
static Kv__StreamId *id_list[] = {&id};
static ProtobufCBinaryData pairs[] = {{1, (uint8_t *)"a"}, {2, (uint8_t *)"bc"}};
static Kv__StreamEntry entry = {
    PROTOBUF_C_MESSAGE_INIT(&kv__stream_entry__descriptor), &id, 2, pairs, false};
static Kv__StreamEntry *entry_list[] = {&entry};

static void check_entry(const struct kv_xentry *got)
{
    assert_id(got->id, 5, 6);
    assert_int_equal(got->n_fields, 1);
    assert_text(got->fields[0].name, "a");
    assert_text(got->fields[0].value, "bc");
}

static void test_ids_as_text(void **state)
{
    static const char *const wrong[] = {"", "-", "1-", "-1", "1-2-3", "+1", "18446744073709551616"};
    const struct kv_xid greatest = {UINT64_MAX, UINT64_MAX};
    char digits[KV_XID_TEXT_SIZE];
    struct kv_xid got;

    (void)state;
    assert_true(kv_xid_parse(kv_xid_format(greatest, digits), &got));
    assert_int_equal(kv_xid_compare(got, greatest), 0);
    assert_true(kv_xid_parse("7", &got));
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(kv_xid_parse(wrong[i], &got));
    }
    assert_id(got, 7, 0);
    assert_int_equal(kv_xid_compare(got, (struct kv_xid){7, 1}), -1);
    assert_int_equal(kv_xid_compare(got, (struct kv_xid){6, 9}), 1);
}

static void test_add(void **state)
{
    const struct kv_xfield field = {text("a"), text("b")};
    const struct kv_xadd_options options = {.next_sequence = true,
                                            .trim = {.keep = KV_XKEEP_LENGTH}};
    Kv__StreamAddResult result = KV__STREAM_ADD_RESULT__INIT;
    Kv__Reply reply;
    struct kv_xid got;

    (void)state;
    answer(&reply, KV__REPLY__RESULT_STREAM_ADD, &result);
    assert_int_equal(kv_xadd(NULL, text("s"), &field, 1, NULL, &got, &error), KV_NOT_FOUND);
    assert_null(asked->stream_add->id);
    assert_null(asked->stream_add->trim);
    result.id = &id;
    assert_int_equal(kv_xadd(NULL, text("s"), &field, 1, &options, &got, &error), 0);
    assert_id(got, 5, 6);
    assert_id(*asked->stream_add->id, 0, 0);
    assert_int_equal(asked->stream_add->trim->keep_case, KV__STREAM_RETENTION__KEEP_MAX_LENGTH);
    assert_proto(asked->stream_add->pairs[1], "b");
}

static void test_counts(void **state)
{
    const struct kv_xretention trim = {.keep = KV_XKEEP_FROM_ID, .min_id = {8, 9}};
    Kv__CountResult result = KV__COUNT_RESULT__INIT;
    Kv__Reply reply;
    uint64_t n[5] = {0};

    (void)state;
    result.count = 3;
    answer(&reply, KV__REPLY__RESULT_STREAM_TRIM, &result);
    assert_int_equal(kv_xtrim(NULL, text("s"), &trim, NULL, &n[0], &error), 0);
    assert_id(*asked->stream_trim->trim->min_id, 8, 9);
    answer(&reply, KV__REPLY__RESULT_STREAM_DELETE, &result);
    assert_int_equal(kv_xdel(NULL, text("s"), two_ids, 2, NULL, &n[1], &error), 0);
    assert_id(*asked->stream_delete->ids[1], 3, 4);
    answer(&reply, KV__REPLY__RESULT_STREAM_LEN, &result);
    assert_int_equal(kv_xlen(NULL, text("s"), NULL, &n[2], &error), 0);
    answer(&reply, KV__REPLY__RESULT_GROUP_ACK, &result);
    assert_int_equal(kv_xack(NULL, text("s"), text("g"), two_ids, 2, NULL, &n[3], &error), 0);
    assert_id(*asked->group_ack->ids[0], 1, 2);
    answer(&reply, KV__REPLY__RESULT_GROUP_CONSUMER, &result);
    assert_int_equal(kv_xgroup_delconsumer(NULL, text("s"), &ada, NULL, &n[4], &error), 0);
    assert_true(asked->group_consumer->remove);
    assert_memory_equal(n, ((uint64_t[]){3, 3, 3, 3, 3}), sizeof n);
}

static void test_settings(void **state)
{
    const struct kv_xgroup_options options = {.after = {1, 2}};
    Kv__DoneResult result = KV__DONE_RESULT__INIT;
    Kv__Reply reply;

    (void)state;
    answer(&reply, KV__REPLY__RESULT_STREAM_SET, &result);
    assert_int_equal(kv_xsetid(NULL, text("s"), two_ids[1], NULL, &error), 0);
    assert_id(*asked->stream_set->last_id, 3, 4);
    answer(&reply, KV__REPLY__RESULT_GROUP_SET, &result);
    assert_int_equal(kv_xgroup_create(NULL, text("s"), text("g"), NULL, &error), 0);
    assert_int_equal(kv_xgroup_setid(NULL, text("s"), text("g"), &options, &error), 0);
    assert_int_equal(asked->group_set->action, KV__GROUP_ACTION__GROUP_MOVE);
    assert_id(*asked->group_set->last_id, 1, 2);
    assert_int_equal(kv_xgroup_destroy(NULL, text("s"), text("g"), NULL, &error), KV_NOT_FOUND);
}

static void test_reads(void **state)
{
    const struct kv_xposition positions[] = {{text("s"), true, {0, 0}}, {text("t"), false, {1, 2}}};
    const struct kv_xread_options options = {.block_ms = 20000};
    Kv__StreamEntries stream = KV__STREAM_ENTRIES__INIT;
    Kv__StreamReadResult result = KV__STREAM_READ_RESULT__INIT;
    Kv__Reply reply;
    struct kv_xentries got;

    (void)state;
    stream.n_entries = 1;
    stream.entries = entry_list;
    stream.key = pairs[1];
    stream.more = true;
    answer(&reply, KV__REPLY__RESULT_STREAM_RANGE, &stream);
    assert_int_equal(kv_xrange(NULL, text("s"), NULL, &got, &error), 0);
    assert_null(asked->stream_range->max);
    assert_true(got.more);
    check_entry(&got.entries[0]);
    kv_xentries_free(&got);

    result.n_streams = 2;
    result.streams = (Kv__StreamEntries *[]){&stream, &stream};
    answer(&reply, KV__REPLY__RESULT_STREAM_READ, &result);
    assert_int_equal(kv_xread(NULL, positions, 2, &options, &got, &error), 0);
    assert_true(asked_options.deadline_ms > 20000);
    assert_int_equal(asked->stream_read->positions[0]->from, KV__STREAM_FROM__FROM_NEW);
    assert_id(*asked->stream_read->positions[1]->id, 1, 2);
    assert_int_equal(got.n_entries, 2);
    assert_text(got.entries[1].key, "bc");
    kv_xentries_free(&got);

    answer(&reply, KV__REPLY__RESULT_GROUP_READ, &result);
    assert_int_equal(kv_xreadgroup(NULL, &ada, positions, 1, &options, &got, &error), 0);
    assert_proto(asked->group_read->consumer, "ada");
    assert_int_equal(asked->group_read->block_ms, 20000);
    check_entry(&got.entries[1]);
    kv_xentries_free(&got);
    prepared_status = KV_DEADLINE;
    assert_int_equal(kv_xreadgroup(NULL, &ada, positions, 1, &options, &got, &error), KV_DEADLINE);
}

static void test_claims(void **state)
{
    Kv__GroupClaimResult result = KV__GROUP_CLAIM_RESULT__INIT;
    Kv__Reply reply;
    struct kv_xentries got;

    (void)state;
    result.n_entries = result.n_deleted = 1;
    result.entries = entry_list;
    result.deleted = id_list;
    result.next = &id;
    answer(&reply, KV__REPLY__RESULT_GROUP_CLAIM, &result);
    assert_int_equal(kv_xclaim(NULL, text("s"), &ada, two_ids, 2, NULL, &got, &error), 0);
    assert_int_equal(asked->group_claim->n_ids, 2);
    check_entry(&got.entries[0]);
    kv_xentries_free(&got);
    assert_int_equal(kv_xautoclaim(NULL, text("s"), &ada, NULL, &got, &error), 0);
    assert_int_equal(asked->group_claim->scan, 100);
    assert_id(got.deleted[0], 5, 6);
    assert_id(got.next, 5, 6);
    kv_xentries_free(&got);
}

static void test_pending(void **state)
{
    const struct kv_bytes nameless = text("");
    const struct kv_xpending_options options = {.consumer = &nameless};
    Kv__StreamPending pending = KV__STREAM_PENDING__INIT;
    Kv__GroupPendingResult result = KV__GROUP_PENDING_RESULT__INIT;
    Kv__Reply reply;
    struct kv_xdeliveries got;

    (void)state;
    pending.id = &id;
    pending.delivered_ms = 100;
    result.now_ms = 130;
    result.n_pending = 1;
    result.pending = (Kv__StreamPending *[]){&pending};
    answer(&reply, KV__REPLY__RESULT_GROUP_PENDING, &result);
    assert_int_equal(kv_xpending(NULL, text("s"), text("g"), &options, &got, &error), 0);
    assert_int_equal(asked->group_pending->of_consumer_case,
                     KV__GROUP_PENDING__OF_CONSUMER_CONSUMER);
    assert_int_equal(got.deliveries[0].idle_ms, 30);
    kv_xdeliveries_free(&got);
}

static void test_info(void **state)
{
    Kv__StreamConsumer consumer = KV__STREAM_CONSUMER__INIT;
    Kv__StreamGroup group = KV__STREAM_GROUP__INIT;
    Kv__StreamInfoResult result = KV__STREAM_INFO_RESULT__INIT;
    Kv__Reply reply;
    struct kv_xstream_info got;

    (void)state;
    group.consumer_count = 1;
    result.last_id = &id;
    result.n_groups = 1;
    result.groups = (Kv__StreamGroup *[]){&group};
    answer(&reply, KV__REPLY__RESULT_STREAM_INFO, &result);
    assert_int_equal(kv_xinfo(NULL, text("s"), NULL, &got, &error), 0);
    assert_id(got.last_id, 5, 6);
    assert_int_equal(got.groups[0].n_consumers, 1);
    assert_null(got.groups[0].consumers);
    kv_xstream_info_free(&got);

    consumer.seen_ms = 9; /* after now_ms: the clock was set back */
    group.n_consumers = 1;
    group.consumers = (Kv__StreamConsumer *[]){&consumer};
    assert_int_equal(kv_xinfo_consumers(NULL, text("s"), text("g"), NULL, &got, &error), 0);
    assert_int_equal(got.groups[0].consumers[0].idle_ms, 0);
    kv_xstream_info_free(&got);
}

static void test_dump_and_load(void **state)
{
    Kv__StreamContent content = KV__STREAM_CONTENT__INIT;
    Kv__StreamDumpResult result = KV__STREAM_DUMP_RESULT__INIT;
    Kv__CountResult length = KV__COUNT_RESULT__INIT;
    Kv__Reply reply;
    struct kv_xpiece piece;

    (void)state;
    content.n_entries = 1;
    content.entries = entry_list;
    result.content = &content;
    answer(&reply, KV__REPLY__RESULT_STREAM_DUMP, &result);
    assert_int_equal(kv_xdump(NULL, text("s"), text(""), NULL, &piece, &error), 0);
    assert_int_equal(piece.revision, 7);
    answer(&reply, KV__REPLY__RESULT_STREAM_LOAD, &length);
    assert_int_equal(kv_xload(NULL, text("t"), piece.content, true, NULL, &error), 0);
    assert_proto(asked->stream_load->content->entries[0]->pairs[1], "bc");
    kv_xpiece_free(&piece);
    assert_int_equal(kv_xload(NULL, text("t"), text("\xff"), true, NULL, &error), KV_INVALID);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_ids_as_text),
        TEST(test_add),
        TEST(test_counts),
        TEST(test_settings),
        TEST(test_reads),
        TEST(test_claims),
        TEST(test_pending),
        TEST(test_info),
        TEST(test_dump_and_load),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
