/* Streams where the model of machine_stream_test.c does not reach: ids, errors, the lag, limits,
 * events, and the ends of a wait. */
#include "server/machine/events/events.h"
#include "server/machine/snapshot/snapshot.h"
#include "tests/support/c/machine/access_rig.h"

#include <inttypes.h>

#define PAIR "pairs: 'n' pairs: 'v' "
#define S "key: 's' "
#define G S "group: 'g' "
#define ID(ms, sequence) "{ ms: " #ms " sequence: " #sequence " } "
#define READ "group_read { keys: 's' group: 'g' consumer: 'c' "
#define WAITS(sequence) "session { session_id: 1 sequence: " #sequence " } "
#define ASK(code, ...) EXPECT(&rig, NOBODY, code, __VA_ARGS__)

static struct access_rig rig;
static Kv__Code woken_code;
static Kv__Missing woken_missing;
static unsigned n_woken;

static void on_wake(void *arg, void *tag, Kv__Reply *reply)
{
    (void)arg;
    (void)tag;
    woken_code = reply->code;
    woken_missing = reply->hint ? reply->hint->missing : KV__MISSING__MISSING_UNKNOWN;
    n_woken++;
}

static int open_rig(void **state)
{
    (void)state;
    machine_rig_open(&rig.rig, 1);
    rig.rig.is_still = true;
    rig.reply = NULL;
    n_woken = 0;
    kv_machine_on_wake(rig.rig.machine, on_wake, NULL);
    return 0;
}

static int close_rig(void **state)
{
    (void)state;
    machine_rig_reload(&rig.rig);
    access_rig_close(&rig);
    return 0;
}

static void assert_id(const Kv__StreamId *id, uint64_t ms, uint64_t sequence)
{
    assert_non_null(id);
    assert_int_equal(id->ms, ms);
    assert_int_equal(id->sequence, sequence);
}

/* Adds the entries 1-0 to n-0. */
static void fill(unsigned n)
{
    rig.rig.checks = false;
    for (unsigned i = 1; i <= n; i++) {
        ASK(OK, "stream_add { " S PAIR "id { ms: %u } }", i);
    }
    rig.rig.checks = true;
}

static uint64_t n_elements(void)
{
    return kv_record_large(kv_store_peek(&rig.rig.machine->store, kv_slice_str("s"))).count;
}

static void ids_ascend_whatever_the_clock_does(void **state)
{
    (void)state;
    machine_rig_set(&rig.rig, "epoch", 5000);
    ASK(OK, "stream_add { " S PAIR "}");
    assert_id(rig.reply->stream_add->id, 6000, 0);
    machine_rig_set(&rig.rig, "epoch", 10);
    ASK(OK, "stream_add { " S PAIR "trim { max_length: 0 } }");
    assert_id(rig.reply->stream_add->id, 6000, 1);
    machine_rig_reload(&rig.rig);
    ASK(OK, "stream_add { " S PAIR "}");
    assert_id(rig.reply->stream_add->id, 6000, 2);
    ASK(OK, "stream_add { " S PAIR "id { ms: 6000 } next_sequence: 1 }");
    assert_id(rig.reply->stream_add->id, 6000, 3);
    ASK(CONDITION_FAILED, "stream_add { " S PAIR "id { ms: 5999 } next_sequence: 1 }");
    ASK(OK, "stream_add { " S PAIR "id " ID(7000, -1) "}");
    ASK(CONDITION_FAILED, "stream_add { " S PAIR "id { ms: 7000 } next_sequence: 1 }");
    ASK(OK, "stream_add { " S PAIR "}");
    assert_id(rig.reply->stream_add->id, 7001, 0);
    ASK(OK, "stream_add { " S PAIR "id " ID(-1, -1) "}");
    ASK(OVERFLOW, "stream_add { " S PAIR "}");
    ASK(OK, "stream_read { keys: 's' positions { id " ID(-1, -1) "} }");
    assert_int_equal(rig.reply->stream_read->n_streams, 0);
    ASK(OK, "stream_read { keys: 's' positions { from: 2 } }");
    assert_id(rig.reply->stream_read->streams[0]->entries[0]->id, UINT64_MAX, UINT64_MAX);
    ASK(OK, "stream_add { key: 't' " PAIR "id { } next_sequence: 1 }");
    assert_id(rig.reply->stream_add->id, 0, 1);
}

static void what_is_refused_changes_nothing(void **state)
{
    static const struct {
        Kv__Code code;
        const char *request;
    } cases[] = {
        {KV__CODE__INVALID, "stream_add { " S "pairs: 'n' }"},
        {KV__CODE__INVALID, "stream_add { " S PAIR "id { } }"},
        {KV__CODE__INVALID, "stream_trim { " S "trim { limit: 1 } }"},
        {KV__CODE__INVALID, "stream_read { }"},
        {KV__CODE__INVALID, "stream_read { keys: 's' keys: 't' positions { } }"},
        {KV__CODE__INVALID, "stream_read { keys: 's' block_ms: 1 }"},
        {KV__CODE__INVALID, READ "positions { from: 2 } }"},
        {KV__CODE__INVALID, "stream_info { " S "detail: 4 }"},
        {KV__CODE__INVALID, "stream_dump { " S "cursor: 'gxx' }"},
        {KV__CODE__INVALID, "stream_set { " S "last_id { ms: 8 } max_deleted_id { ms: 9 } }"},
        {KV__CODE__INVALID, "group_set { " G "action: 3 }"},
        {KV__CODE__INVALID, "group_set { " G "entries_read: -1 }"},
        {KV__CODE__INVALID, "group_claim { " G "scan: 1 ids { } }"},
        {KV__CODE__INVALID, "stream_load { " S "}"},
        {KV__CODE__INVALID, "stream_load { " S "content { entries { id { ms: 1 } " PAIR "} } }"},
        {KV__CODE__WRONG_TYPE, "stream_add { key: 'text' " PAIR "}"},
        {KV__CODE__WRONG_TYPE, "stream_read { keys: 's' keys: 'text' }"},
        {KV__CODE__WRONG_TYPE, READ "keys: 'text' }"},
        {KV__CODE__WRONG_TYPE, "list_len { " S "}"},
        {KV__CODE__NOT_FOUND, READ "keys: 'none' }"},
        {KV__CODE__NOT_FOUND, "group_set { key: 'none' }"},
        {KV__CODE__NOT_FOUND, "stream_set { key: 'none' }"},
        {KV__CODE__NOT_FOUND, "stream_load { " S "replace: 1 content { groups { pending { } } } }"},
        {KV__CODE__EXISTS, "group_set { " G "}"},
        {KV__CODE__CONDITION_FAILED, "stream_set { " S "last_id { ms: 2 } }"},
        {KV__CODE__CONDITION_FAILED, "stream_load { " S "content { entries_added: 9 } }"},
        {KV__CODE__CONDITION_FAILED,
         "stream_load { " S "content { last_id { ms: 9 } entries_added: 9 "
         "entries { id { ms: 3 } " PAIR "} } }"},
        {KV__CODE__OUT_OF_BOUNDS, "stream_set { " S "last_id { ms: 9 } entries_added: 2 }"},
    };

    (void)state;
    fill(3);
    ASK(OK, "group_set { " G "}");
    ASK(OK, "put { key: 'text' }");
    ASK(OK, "session_open { }");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Kv__Request *request = request_of("%s", cases[i].request);

        machine_rig_refuse(&rig.rig, request, cases[i].code);
        kv__request__free_unpacked(request, NULL);
    }
    ASK(TOO_LARGE, "group_set { " S "group: '%01025d' }", 0);
    ASK(OK, "group_read { keys: 's' group: 'g' consumer: '%01024d' }", 0);
    ASK(OK, "stream_add { key: 'none' " PAIR "if_present: 1 }");
    assert_null(rig.reply->stream_add->id);
}

static const Kv__StreamGroup *the_group(void)
{
    ASK(OK, "stream_info { " S "detail: 3 }");
    return rig.reply->stream_info->groups[0];
}

static void the_lag_is_unknown_across_a_gap(void **state)
{
    (void)state;
    fill(5);
    ASK(OK, "group_set { " G "}");
    assert_int_equal(the_group()->entries_read, -1);
    assert_int_equal(the_group()->lag, 5);
    ASK(OK, READ "limit: 2 }");
    assert_int_equal(the_group()->entries_read, 2);
    assert_int_equal(the_group()->lag, 3);
    ASK(OK, "stream_delete { " S "ids { ms: 4 } }");
    assert_int_equal(the_group()->lag, -1);
    ASK(OK, READ "}");
    assert_int_equal(the_group()->entries_read, 5);
    assert_int_equal(the_group()->lag, 0);
    assert_int_equal(the_group()->consumers[0]->n_pending, 4);
    ASK(OK, "group_claim { " G "consumer: 'b' ids { ms: 5 } ids_only: 1 idle_ms: 7 }");
    ASK(OK, "group_pending { " G "summary: 1 }");
    assert_int_equal(rig.reply->group_pending->count, 4);
    assert_id(rig.reply->group_pending->max, 5, 0);
    assert_int_equal(rig.reply->group_pending->consumers[1]->pending_count, 3);
    ASK(OK, "group_pending { " G "min_idle_ms: 7 }");
    assert_int_equal(rig.reply->group_pending->n_pending, 1);
    assert_int_equal(rig.reply->group_pending->pending[0]->deliveries, 1);
}

static void a_trim_beyond_the_work_limit_is_freed_later(void **state)
{
    (void)state;
    fill(1250);
    ASK(OK, "group_set { " G "}");
    ASK(OK, READ "}");
    machine_rig_set(&rig.rig, "work-limit", 100);
    ASK(OK, "stream_trim { " S "trim { max_length: 1001 approximate: 1 } }");
    assert_int_equal(rig.reply->stream_trim->count, 200);
    ASK(OK, "stream_trim { " S "trim { max_length: 0 } }");
    assert_int_equal(rig.reply->stream_trim->count, 1050);
    ASK(BUSY, "stream_set { " S "}");
    ASK(TOO_LARGE, "group_consumer { " G "consumer: 'c' remove: 1 }");
    ASK(OK, "group_set { " G "action: 2 }");
    ASK(OK, "group_set { " G "}");
    assert_int_equal(the_group()->pending_count, 0);
    assert_true(n_elements() > 3000);
    ASK(OK, "expire { " S "ttl_ms: 100000 }");
    machine_rig_reload(&rig.rig);
    while (kv_machine_next_due_ms(rig.rig.machine) <= rig.rig.cluster_time_ms + 1) {
        machine_rig_pass_time(&rig.rig, 1);
    }
    assert_int_equal(n_elements(), 1);
    ASK(OK, "stream_set { " S "}");
    machine_rig_pass_time(&rig.rig, 100001);
    ASK(NOT_FOUND, "stream_info { " S "}");
}

static void reads_end_at_the_work_limit(void **state)
{
    size_t n;

    (void)state;
    fill(300);
    ASK(OK, "group_set { " G "}");
    machine_rig_set(&rig.rig, "work-limit", 100);
    ASK(OK, "stream_range { " S "}");
    assert_true(rig.reply->stream_range->more);
    assert_in_range(rig.reply->stream_range->n_entries, 50, 100);
    for (n = 0; n < 300; n += rig.reply->group_read->streams[0]->n_entries) {
        ASK(OK, READ "}");
        assert_id(rig.reply->group_read->streams[0]->entries[0]->id, n + 1, 0);
    }
    ASK(OK, "group_pending { " G "min_idle_ms: 1 }");
    assert_int_equal(rig.reply->group_pending->n_pending, 0);
    assert_in_range(rig.reply->group_pending->next->ms, 50, 100);
    ASK(OK, "group_claim { " G "scan: 1000 }");
    assert_id(rig.reply->group_claim->next, rig.reply->group_claim->n_entries + 1, 0);
    ASK(TOO_LARGE, "stream_info { " S "detail: 3 }");
    ASK(TOO_LARGE, "copy { " S "to: 't' }");
}

static void entries_and_pending_entries_count_against_quotas(void **state)
{
    (void)state;
    fill(10);
    ASK(OK, "group_set { " G "}");
    ASK(OK, "key_size { " S "}");
    ASK(OK,
        "quota_set { quota { prefix: 's' bytes: %" PRIu64 " } }",
        rig.reply->key_size->count + 50);
    ASK(OK, "session_open { }");
    ASK(QUOTA, "stream_add { " S PAIR "}");
    ASK(QUOTA, READ "}");
    ASK(OK, "stream_add { " S PAIR "trim { max_length: 10 } }");
    ASK(OK, "group_set { " G "action: 1 at_end: 1 }");
    ASK(QUOTA, WAITS(1) READ "block_ms: 10 }");
    assert_int_equal(rig.rig.machine->waiters.n, 0);
}

/* Returns the one event of the newest revision. */
static const Kv__Event *last_event(void)
{
    static Kv__WatchEvents *events;
    const int64_t revision = kv_machine_revision(rig.rig.machine);
    const struct kv_event_query all = {.kinds = UINT8_MAX, .types = 1 << KV__TYPE__TYPE_STREAM};
    struct kv_event_position position = {.revision = revision};
    struct kv_event_piece piece = {.max_bytes = 4096, .max_records = 100, .to_revision = revision};
    struct kv_buf buf;

    kv_buf_init(&buf, 8192);
    kv_machine_read_events(rig.rig.machine, &all, &position, &piece, &buf);
    kv__watch_events__free_unpacked(events, NULL);
    events = kv__watch_events__unpack(NULL, buf.size, buf.data);
    kv_buf_deinit(&buf);
    assert_int_equal(events->n_events, 1);
    return events->events[0];
}

static void events_name_the_entries(void **state)
{
    (void)state;
    fill(1);
    assert_false(last_event()->replaced);
    assert_int_equal(last_event()->entries[0]->n_pairs, 2);
    ASK(OK, "stream_add { " S PAIR "id { ms: 2 } trim { max_length: 1 } }");
    assert_id(last_event()->entries[0]->id, 2, 0);
    assert_id(last_event()->removed_ids[0], 1, 0);
    ASK(OK, "group_set { " G "}");
    assert_int_equal(last_event()->n_entries + last_event()->n_removed_ids, 0);
    assert_int_equal(last_event()->kv->elements, 1);
    ASK(OK, "copy { " S "to: 't' }");
    assert_true(last_event()->replaced);
}

static void begin_to_wait(const char *text)
{
    struct machine_rig *m = &rig.rig;
    Kv__Request *request = request_of("%s", text);

    assert_int_equal(kv_machine_begin(m->machine, ++m->log_index, m->version, m->cluster_time_ms),
                     0);
    assert_false(kv_machine_execute(m->machine, request, NULL, NULL));
    (void)kv_machine_tag_waiter(m->machine, request->session, &rig);
    kv_machine_end(m->machine);
    kv__request__free_unpacked(request, NULL);
}

static void a_wait_ends_with_its_stream(void **state)
{
    (void)state;
    ASK(OK, "session_open { }");
    ASK(OK, "group_set { " G "create_stream: 1 }");
    begin_to_wait(WAITS(1) READ "block_ms: 9000 }");
    begin_to_wait(WAITS(2) "stream_read { keys: 's' block_ms: 9000 }");
    ASK(OK, "put { " S "}");
    assert_int_equal(n_woken, 1);
    assert_int_equal(woken_code, KV__CODE__WRONG_TYPE);
    ASK(OK, "delete { keys: 's' }");
    ASK(OK, "group_set { " G "create_stream: 1 }");
    ASK(OK, "expire { " S "ttl_ms: 5 }");
    begin_to_wait(WAITS(3) READ "block_ms: 9000 }");
    machine_rig_pass_time(&rig.rig, 6);
    assert_int_equal(woken_missing, KV__MISSING__MISSING_KEY);
    /* A retry learns as much as the first try. */
    ASK(NOT_FOUND, WAITS(3) READ "block_ms: 9000 }");
    assert_int_equal(rig.reply->hint->missing, KV__MISSING__MISSING_KEY);
    ASK(OK, "txn { then { stream_add { " S PAIR "} } }");
    assert_int_equal(n_woken, 3);
    assert_int_equal(woken_code, KV__CODE__OK);
}

static void a_cancelled_wait_takes_no_entry(void **state)
{
    (void)state;
    ASK(OK, "session_open { }");
    ASK(OK, "group_set { " G "create_stream: 1 }");
    begin_to_wait(WAITS(1) READ "block_ms: 9000 }");
    ASK(OK, "session_cancel { session_id: 1 sequence: 1 }");
    assert_int_equal(woken_code, KV__CODE__DEADLINE);
    fill(1);
    assert_int_equal(the_group()->lag, 1);
    assert_int_equal(the_group()->consumer_count, 1);
}

static void idle_waiters_do_not_hold_the_core(void **state)
{
    enum { N = 200 };
    char text[160];

    (void)state;
    ASK(OK, "session_open { }");
    for (unsigned i = 1; i <= N; i++) {
        (void)snprintf(text,
                       sizeof text,
                       "session { session_id: 1 sequence: %u } stream_read { keys: 's' "
                       "positions { id { ms: 9 sequence: %u } } block_ms: 9000 }",
                       i,
                       i);
        begin_to_wait(text);
    }
    /* A new stream makes the machine look at each queue. The node learns of this work. */
    fill(1);
    assert_in_range(kv_machine_effort(rig.rig.machine), N, 2 * N);
    ASK(OK, "stream_add { " S PAIR "id " ID(9, 1) "}");
    assert_in_range(kv_machine_effort(rig.rig.machine), 0, N / 10);
    assert_int_equal(n_woken, 0);
    ASK(OK, "stream_add { " S PAIR "id " ID(9, 3) "}");
    assert_int_equal(n_woken, 2);
    ASK(OK, "stream_add { " S PAIR "id " ID(10, 0) "}");
    assert_int_equal(n_woken, N);
}

/* tests/fixtures/streams-10.state is a snapshot of kvd 0.10.0. The stream "s" got the entries 1-0
 * to 200-0. Its group "g" delivered three to the consumer "c". The stream was trimmed to two
 * entries, and has garbage. A read of the group "h" waits. */
static void a_stored_stream_is_loaded(void **state)
{
    static uint8_t bytes[32768];
    FILE *file = fopen(KV_FIXTURES_DIR "/streams-10.state", "rb");
    struct kv_machine_loader *loader;
    struct kv_error error;
    size_t size;

    (void)state;
    assert_non_null(file);
    size = fread(bytes, 1, sizeof bytes, file);
    assert_int_equal(fclose(file), 0);
    machine_rig_close(&rig.rig);
    assert_int_equal(kv_machine_loader_open(&loader), 0);
    assert_int_equal(kv_machine_loader_feed(loader, kv_slice_of(bytes, size), &error), 0);
    assert_int_equal(kv_machine_loader_finish(loader, &rig.rig.machine, &error), 0);
    kv_machine_loader_close(loader);
    rig.rig.log_index = rig.rig.machine->applied_index;
    assert_int_equal(the_group()->consumers[0]->n_pending, 3);
    assert_int_equal(rig.reply->stream_info->n_entries, 2);
    assert_id(rig.reply->stream_info->first_id, 199, 0);
    assert_memory_equal(rig.reply->stream_info->entries[0]->pairs[1].data, "v", 1);
    assert_int_equal(rig.rig.machine->waiters.n, 1);
    ASK(OK, "stream_add { " S PAIR "}");
    assert_int_equal(rig.rig.machine->waiters.n, 0);
}

static void a_full_store_removes_the_shortest_consumer(void **state)
{
    (void)state;
    ASK(OK, "stream_add { " S "pairs: 'name' pairs: '%0100d' }", 0);
    ASK(OK, "group_set { " G "}");
    ASK(OK, "group_consumer { " G "consumer: 'c' }");
    machine_rig_set(&rig.rig, "data-limit", 1);
    ASK(NO_SPACE, "stream_add { " S PAIR "}");
    ASK(OK, "group_consumer { " G "consumer: 'c' remove: 1 }");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(ids_ascend_whatever_the_clock_does),
        TEST(what_is_refused_changes_nothing),
        TEST(the_lag_is_unknown_across_a_gap),
        TEST(a_trim_beyond_the_work_limit_is_freed_later),
        TEST(reads_end_at_the_work_limit),
        TEST(entries_and_pending_entries_count_against_quotas),
        TEST(events_name_the_entries),
        TEST(a_wait_ends_with_its_stream),
        TEST(a_cancelled_wait_takes_no_entry),
        TEST(idle_waiters_do_not_hold_the_core),
        TEST(a_stored_stream_is_loaded),
        TEST(a_full_store_removes_the_shortest_consumer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
