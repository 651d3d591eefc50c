/* Flushed and due keys that wait for their removal. A machine that removes a few in each entry
 * answers like one that removes them all at once. */
#include "server/machine/machine.h"
#include "server/machine/state/allowance.h"
#include "server/machine/state/flush.h"
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/seeds.h"

#include <stdlib.h>

enum { NAMES = 200, TEXT_BYTES = 400 };

static struct access_rig slow, quick;
static unsigned n_hidden, n_waits;

#define ON(rig, code, ...) EXPECT(&(rig), NOBODY, code, __VA_ARGS__)

static unsigned draw(unsigned below)
{
    return (unsigned)machine_rig_random(&quick.rig, below);
}

static void open_rig(struct access_rig *rig, uint64_t seed)
{
    *rig = (struct access_rig){0};
    machine_rig_open(&rig->rig, seed);
    rig->rig.is_still = true;
}

static void slow_down(void)
{
    slow.rig.machine->store.backlog.flush_at_once_keys = 2;
    slow.rig.machine->store.backlog.flush_step_keys = 1;
    slow.rig.machine->expire_per_entry = 1;
}

static void keep_reply(void *arg, Kv__Reply *reply)
{
    struct access_rig *rig = arg;
    uint8_t *packed = malloc(kv__reply__get_packed_size(reply) + 1);

    kv__reply__free_unpacked(rig->reply, NULL);
    rig->reply = kv__reply__unpack(NULL, kv__reply__pack(reply, packed), packed);
    free(packed);
}

/* Writes the keys PREFIX0000 and on in one entry, with these fields of Put. */
static void put_keys(struct access_rig *rig, const char *prefix, unsigned n, const char *fields)
{
    struct machine_rig *own = &rig->rig;

    assert_int_equal(
        kv_machine_begin(own->machine, ++own->log_index, own->version, own->cluster_time_ms), 0);
    for (unsigned i = 0; i < n; i++) {
        Kv__Request *request = request_of("put { key: '%s%04u' value: '7' %s }", prefix, i, fields);

        assert_true(kv_machine_execute(own->machine, request, NULL, NULL));
        kv__request__free_unpacked(request, NULL);
    }
    kv_machine_end(own->machine);
}

/* Reads as a node does. False: the read waits. */
static bool read_now(struct access_rig *rig, const char *text, struct kv_due_progress **progress)
{
    struct kv_machine *machine = rig->rig.machine;
    Kv__Request *request = request_of("%s", text);
    const struct kv_due_read read = {request, rig->rig.cluster_time_ms, true, progress};
    bool is_read = !kv_machine_read_waits(machine, &read);

    kv_machine_set_read_time(machine, read.now_ms);
    is_read = is_read && kv_machine_try_read(machine, request, 1000000, keep_reply, rig);
    kv_machine_set_read_time(machine, 0);
    kv__request__free_unpacked(request, NULL);
    return is_read;
}

/* ---------------------------------------------------------------- against the quick machine */

static size_t pack_without_revisions(Kv__Reply *reply, uint8_t *to)
{
    reply->revision = 0;
    for (size_t i = 0; reply->result_case == KV__REPLY__RESULT_RANGE && i < reply->range->n_kvs;
         i++) {
        reply->range->kvs[i]->create_revision = reply->range->kvs[i]->mod_revision = 0;
    }
    if (reply->result_case == KV__REPLY__RESULT_RANGE) {
        reply->range->revision = 0;
    }
    return kv__reply__pack(reply, to);
}

static void assert_same_replies(void)
{
    uint8_t *a = malloc(kv__reply__get_packed_size(slow.reply) + 1);
    uint8_t *b = malloc(kv__reply__get_packed_size(quick.reply) + 1);
    const size_t size = pack_without_revisions(slow.reply, a);

    assert_int_equal(pack_without_revisions(quick.reply, b), size);
    assert_memory_equal(a, b, size);
    free(a);
    free(b);
}

static void write_both(const char *text)
{
    (void)send_as(&slow, NOBODY, request_of("%s", text));
    (void)send_as(&quick, NOBODY, request_of("%s", text));
    assert_same_replies();
}

#define KEY "'%c/%04u'"
#define PREFIX "{ start: '%c/' special: 1 }"

static char letter(void)
{
    return (char)('a' + draw(3));
}

static void draw_write(char text[TEXT_BYTES])
{
    const char a = letter(), b = letter();
    const unsigned i = draw(NAMES), k = draw(NAMES), ms = 1 + draw(40);

    switch (draw(12)) {
    case 0:
        (void)snprintf(text, TEXT_BYTES, "rename { key: " KEY " to: " KEY " }", a, i, b, k);
        break;
    case 1:
        (void)snprintf(text, TEXT_BYTES, "delete { ranges " PREFIX " limit: 2 }", a);
        break;
    case 2:
        (void)snprintf(text, TEXT_BYTES, "expire { key: " KEY " ttl_ms: %u }", a, i, ms);
        break;
    case 3:
    case 4:
        (void)snprintf(
            text, TEXT_BYTES, "hash_set { key: '%c/h' fields { name: '%u' } }", a, i % 3);
        break;
    case 5:
        (void)snprintf(
            text, TEXT_BYTES, "hash_expire { key: '%c/h' fields: '%u' ttl_ms: %u }", a, i % 3, ms);
        break;
    case 6:
        (void)snprintf(text,
                       TEXT_BYTES,
                       "script { text: 'return redis.call(\"incr\", \"%c/%04u\") + "
                       "(%u == 0 and #redis.call(\"keys\", \"%c/*\") or 0)' }",
                       a,
                       i,
                       draw(4),
                       b);
        break;
    default:
        (void)snprintf(text, TEXT_BYTES, "counter_add { key: " KEY " delta: 1 }", a, i);
        break;
    }
}

static void compare_read(void)
{
    static const char *const forms[] = {
        "strlen { key: " KEY " }",
        "hash_len { key: '%c/h' }",
        "count { range " PREFIX " }",
        "range { range { start: " KEY " } }",
        "range { range { start: " KEY " special: 2 } limit: 3 }",
        "script_read { text: 'return redis.call(\"get\", \"%c/%04u\")' }",
        "script_read { text: 'return #redis.call(\"keys\", \"%c/*\")' }",
    };
    char text[TEXT_BYTES];

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    (void)snprintf(
        text, sizeof text, forms[draw(sizeof forms / sizeof forms[0])], letter(), draw(NAMES));
#pragma GCC diagnostic pop
    if (!read_now(&slow, text, NULL)) {
        n_waits++;
        return;
    }
    n_hidden += kv_machine_is_flushing(slow.rig.machine);
    assert_true(read_now(&quick, text, NULL));
    assert_same_replies();
}

static void flush_both(void)
{
    char range[TEXT_BYTES] = "{ special: 3 }";

    if (draw(3) > 0) {
        (void)snprintf(range, sizeof range, PREFIX, letter());
    }
    ON(slow, OK, "delete { ranges %s gradual: 1 }", range);
    ON(quick, OK, "delete { ranges %s keep_protected: 1 }", range);
}

static void fill_both(void)
{
    const char prefix[] = {letter(), '/', '\0'};
    const char *fields = draw(2) ? "ttl_ms: 10" : "";

    put_keys(&slow, prefix, NAMES, fields);
    put_keys(&quick, prefix, NAMES, fields);
}

static void take_step(void)
{
    const unsigned kind = draw(60);
    char text[TEXT_BYTES];

    if (kind < 2) {
        flush_both();
    } else if (kind < 5) {
        fill_both();
    } else if (kind == 5) {
        machine_rig_reload(&slow.rig);
        slow_down();
    } else if (kind == 6) {
        const char *remove = slow.rig.machine->store.cache.protected.n > 0 ? "remove: 1" : "";

        if (send_as(&slow, NOBODY, request_of("protect { prefix: 'b/00' %s }", remove)) !=
            KV__CODE__BUSY) {
            ON(quick, OK, "protect { prefix: 'b/00' %s }", remove);
        }
    } else {
        draw_write(text);
        write_both(text);
    }
}

static void run_seed(uint64_t seed)
{
    open_rig(&slow, seed);
    open_rig(&quick, seed);
    slow_down();
    quick.rig.checks = false;
    for (unsigned step = 0; step < 500; step++) {
        take_step();
        machine_rig_pass_time(&slow.rig, 1);
        machine_rig_pass_time(&quick.rig, 1);
        while (kv_machine_next_due_ms(quick.rig.machine) <= quick.rig.cluster_time_ms) {
            machine_rig_pass_time(&quick.rig, 0);
        }
        for (unsigned i = 0; i < 4; i++) {
            compare_read();
        }
    }
    while (!read_now(&slow, "range { range { special: 3 } }", NULL)) {
        machine_rig_pass_time(&slow.rig, 0);
    }
    assert_true(read_now(&quick, "range { range { special: 3 } }", NULL));
    assert_same_replies();
    access_rig_close(&slow);
    access_rig_close(&quick);
}

static void no_command_sees_the_backlog(void **state)
{
    (void)state;
    kv_test_each_seed(4, run_seed);
    assert_true(n_hidden > 100 && n_waits > 100);
}

/* ---------------------------------------------------------------- single cases */

static int open_slow(void **state)
{
    (void)state;
    open_rig(&slow, 1);
    slow_down();
    slow.rig.checks = false;
    return 0;
}

static int close_slow(void **state)
{
    (void)state;
    access_rig_close(&slow);
    return 0;
}

static uint64_t stored_keys(void)
{
    return kv_tree_count(&slow.rig.machine->store.tree);
}

static void a_limit_counts_keys_that_are_named_twice(void **state)
{
    (void)state;
    put_keys(&slow, "a/", 100, "");
    ON(slow,
       OK,
       "delete { keys: 'a/0001' ranges { start: 'a/0000' end: 'a/0040' } "
       "ranges { start: 'a/0030' special: 2 } ranges { special: 3 } limit: 56 return_previous: 1 "
       "}");
    assert_int_equal(slow.reply->delete_->deleted, 45);
    assert_memory_equal(slow.reply->delete_->previous[1]->key.data, "a/0000", 6);
    assert_memory_equal(slow.reply->delete_->previous[44]->key.data, "a/0044", 6);
    assert_int_equal(stored_keys(), 55);
}

static void a_flush_reports_its_progress_and_keeps_its_history(void **state)
{
    int64_t before;

    (void)state;
    put_keys(&slow, "a/", 20, "");
    before = kv_machine_revision(slow.rig.machine);
    ON(slow, OK, "delete { ranges { special: 3 } gradual: 1 }");
    assert_true(slow.reply->delete_->in_progress);
    assert_true(kv_machine_next_due_ms(slow.rig.machine) <= slow.rig.cluster_time_ms);
    ON(slow, BUSY, "protect { prefix: 'a/' }");
    ON(slow, OK, "put { key: 'a/0019' if_absent: 1 }");
    do {
        ON(slow, OK, "delete { ranges { special: 3 } gradual: 1 only_asks: 1 }");
    } while (slow.reply->delete_->in_progress);
    assert_int_equal(stored_keys(), 1);
    ON(slow, OK, "count { range { special: 3 } at_revision: %d }", (int)before);
    assert_int_equal(slow.reply->count->count, 20);
}

static void a_flush_ends_its_keys_for_the_rest_of_its_entry(void **state)
{
    Kv__Request *flush = request_of("delete { ranges { special: 3 } gradual: 1 }");
    Kv__Request *add = request_of("counter_add { key: 'a/0019' delta: 1 }");
    struct machine_rig *rig = &slow.rig;

    (void)state;
    put_keys(&slow, "a/", 20, "");
    assert_int_equal(
        kv_machine_begin(rig->machine, ++rig->log_index, rig->version, rig->cluster_time_ms), 0);
    assert_true(kv_machine_execute(rig->machine, flush, NULL, NULL));
    assert_true(kv_machine_execute(rig->machine, add, keep_reply, &slow));
    kv_machine_end(rig->machine);
    assert_int_equal(slow.reply->counter_add->value, 1);
    kv__request__free_unpacked(flush, NULL);
    kv__request__free_unpacked(add, NULL);
}

static void a_transaction_deletes_at_once(void **state)
{
    (void)state;
    put_keys(&slow, "a/", 20, "");
    ON(slow, OK, "txn { then { delete { ranges { special: 3 } gradual: 1 } } }");
    assert_int_equal(slow.reply->txn->replies[0]->delete_->deleted, 20);
    assert_false(kv_machine_is_flushing(slow.rig.machine));
}

static void a_waiter_does_not_revive_its_flushed_destination(void **state)
{
    Kv__Request *move;

    (void)state;
    put_keys(&slow, "a/", 20, "");
    ON(slow, OK, "list_push { key: 'to' elements: 'old' }");
    ON(slow, OK, "session_open { }");
    move = request_of("session { session_id: %llu sequence: 1 } "
                      "list_move { key: 'from' to: 'to' block_ms: 1000 }",
                      (unsigned long long)slow.reply->session_open->session_id);
    assert_int_equal(
        kv_machine_begin(
            slow.rig.machine, ++slow.rig.log_index, slow.rig.version, slow.rig.cluster_time_ms),
        0);
    assert_false(kv_machine_execute(slow.rig.machine, move, NULL, NULL));
    kv_machine_end(slow.rig.machine);
    kv__request__free_unpacked(move, NULL);
    ON(slow, OK, "delete { ranges { special: 3 } gradual: 1 }");
    ON(slow, OK, "list_push { key: 'from' elements: 'new' }");
    assert_true(read_now(&slow, "list_len { key: 'to' }", NULL));
    assert_int_equal(slow.reply->list_len->count, 1);
}

static void an_expiring_field_does_not_revive_its_flushed_hash(void **state)
{
    (void)state;
    put_keys(&slow, "a/", 20, "");
    ON(slow, OK, "hash_set { key: 'h' fields { name: 'goes' } fields { name: 'stays' } }");
    ON(slow, OK, "hash_expire { key: 'h' fields: 'goes' ttl_ms: 5 }");
    ON(slow, OK, "delete { ranges { special: 3 } gradual: 1 }");
    machine_rig_pass_time(&slow.rig, 10);
    assert_true(read_now(&slow, "exists { keys: 'h' }", NULL));
    assert_int_equal(slow.reply->exists->count, 0);
}

/* Returns the entries for which the read waits. */
static unsigned entries_until(const char *text)
{
    struct kv_due_progress *progress = NULL;
    unsigned n = 0;

    for (; !read_now(&slow, text, &progress); n++) {
        machine_rig_pass_time(&slow.rig, 0);
    }
    free(progress);
    assert_int_equal(slow.reply->code, KV__CODE__OK);
    return n;
}

static void a_read_waits_only_for_due_keys_that_it_would_return(void **state)
{
    (void)state;
    put_keys(&slow, "cfg/", 200, "");
    put_keys(&slow, "long/", 5000, "");
    put_keys(&slow, "ttl/", 300, "ttl_ms: 5");
    ON(slow, OK, "lease_grant { lease_id: 1 ttl_ms: 1000 }");
    machine_rig_pass_time(&slow.rig, 10);
    assert_int_equal(entries_until("range { range { start: 'cfg/' special: 1 } }"), 0);
    assert_int_equal(entries_until("range { range { special: 3 } limit: 10 }"), 0);
    assert_int_equal(entries_until("lease_info { lease_id: 1 }"), 0);
    assert_int_equal(entries_until("lease_list { }"), 0);
    assert_int_equal(
        entries_until("script_read { text: 'return redis.call(\"get\", \"cfg/0000\")' }"), 0);
    assert_int_equal(entries_until("count { range { start: 'long/' special: 1 } }"), 4);
    assert_int_equal(entries_until("count { range { special: 3 } }"), 295);
    assert_int_equal(slow.reply->count->count, 5200);
}

/* Returns the entries for which a read of `n` keys and then `last` waits. */
static unsigned entries_for_many(bool is_txn, unsigned n, const char *last)
{
    Kv__Request *live = request_of("strlen { key: 'cfg/0000' }");
    Kv__Request *final = request_of("strlen { key: '%s' }", last);
    Kv__Request **operations = calloc(n + 1, sizeof *operations);
    ProtobufCBinaryData *keys = calloc(n + 1, sizeof *keys);
    Kv__GetMany many = KV__GET_MANY__INIT;
    Kv__Txn txn = KV__TXN__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    struct kv_due_progress *progress = NULL;
    const struct kv_due_read read = {&request, slow.rig.cluster_time_ms, false, &progress};
    unsigned n_entries = 0;

    for (unsigned i = 0; i <= n; i++) {
        operations[i] = i < n ? live : final;
        keys[i] = operations[i]->strlen->key;
    }
    txn.then = operations;
    many.keys = keys;
    txn.n_then = many.n_keys = n + 1;
    request.command_case = is_txn ? KV__REQUEST__COMMAND_TXN : KV__REQUEST__COMMAND_GET_MANY;
    if (is_txn) {
        request.txn = &txn;
    } else {
        request.get_many = &many;
    }
    for (; kv_machine_read_waits(slow.rig.machine, &read); n_entries++) {
        machine_rig_pass_time(&slow.rig, 0);
    }
    free(progress);
    free(keys);
    free(operations);
    kv__request__free_unpacked(live, NULL);
    kv__request__free_unpacked(final, NULL);
    return n_entries;
}

static void a_read_of_many_keys_is_searched_in_steps(void **state)
{
    (void)state;
    put_keys(&slow, "cfg/", 1, "");
    put_keys(&slow, "ttl/", 300, "ttl_ms: 5");
    machine_rig_pass_time(&slow.rig, 10);
    for (int is_txn = 0; is_txn <= 1; is_txn++) {
        assert_int_equal(entries_for_many(is_txn, KV_DUE_NEEDS_MAX - 1, "cfg/0000"), 0);
        assert_int_equal(entries_for_many(is_txn, 3 * KV_DUE_NEEDS_MAX, "cfg/0000"), 3);
    }
    /* Seven keys have expired, and each entry expires one more. */
    assert_int_equal(entries_for_many(false, KV_DUE_NEEDS_MAX, "ttl/0099"), 93);
    assert_int_equal(entries_for_many(true, KV_DUE_NEEDS_MAX, "ttl/0199"), 100);
}

static void a_write_expires_only_the_due_keys_of_its_range(void **state)
{
    (void)state;
    put_keys(&slow, "cfg/", 200, "");
    put_keys(&slow, "ttl/", 300, "ttl_ms: 5");
    put_keys(&slow, "cfg/x", 10, "ttl_ms: 6");
    machine_rig_pass_time(&slow.rig, 10);
    ON(slow, OK, "delete { ranges { start: 'cfg/' special: 1 } }");
    assert_int_equal(slow.reply->delete_->deleted, 200);
    assert_int_equal(stored_keys(), 298);
}

/* The data limit and the least allowance hold the removal of most of these keys. */
static void a_write_gets_busy_for_a_backlog_above_its_allowance(void **state)
{
    const char *const write = "txn { then { count { range { start: 'a/' special: 1 } } } "
                              "then { put { key: 'b' if_absent: 1 } } }";

    (void)state;
    slow.rig.is_loose = true;
    ON(slow, OK, "config_set { name: 'work-limit' value: 1000000 }");
    ON(slow, OK, "config_set { name: 'data-limit' value: %u }", 16u << 20);
    for (unsigned by_expiry = 0; by_expiry < 2; by_expiry++) {
        put_keys(&slow, "a/", 300000, by_expiry ? "ttl_ms: 5" : "");
        if (!by_expiry) {
            ON(slow, OK, "delete { ranges { special: 3 } gradual: 1 }");
        }
        machine_rig_pass_time(&slow.rig, 10);
        ON(slow, BUSY, "%s", write);
        assert_in_range(stored_keys(), 1, 150000);
        ON(slow, OK, "%s", write);
        assert_int_equal(slow.reply->txn->replies[0]->count->count, 0);
        ON(slow, OK, "delete { keys: 'b' }");
    }
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_slow, close_slow)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_command_sees_the_backlog),
        CASE(a_limit_counts_keys_that_are_named_twice),
        CASE(a_flush_reports_its_progress_and_keeps_its_history),
        CASE(a_flush_ends_its_keys_for_the_rest_of_its_entry),
        CASE(a_transaction_deletes_at_once),
        CASE(a_waiter_does_not_revive_its_flushed_destination),
        CASE(an_expiring_field_does_not_revive_its_flushed_hash),
        CASE(a_read_waits_only_for_due_keys_that_it_would_return),
        CASE(a_read_of_many_keys_is_searched_in_steps),
        CASE(a_write_expires_only_the_due_keys_of_its_range),
        CASE(a_write_gets_busy_for_a_backlog_above_its_allowance),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
