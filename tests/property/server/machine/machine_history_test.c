/* What the machine has for the clients of etcd. The events of the oldest revision, totals,
 * orders and digests are compared with a table of what each revision left. */
#include "common/limits.h"
#include "server/machine/commands/command.h"
#include "server/machine/events/events.h"
#include "server/machine/snapshot/snapshot.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/request.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 24, STEPS = 200, REVISIONS_MAX = STEPS + 2, TEXT_BYTES = 12, HISTORY_AGE_MS = 1000 };

/* A key at a revision. Version 0: absent. */
struct cell {
    int64_t version, create, mod;
    char text[TEXT_BYTES];
};

static char names[KEYS][TEXT_BYTES];
static struct cell table[REVISIONS_MAX][KEYS];
static uint64_t digests[REVISIONS_MAX]; /* of all keys, when the revision was the newest */

static int64_t newest(void)
{
    return kv_machine_revision(rig.machine);
}

static int64_t oldest(void)
{
    return kv_machine_oldest_revision(rig.machine);
}

/* The reply lives in the arena. */
static const Kv__Reply *ask(Kv__Request *request)
{
    Kv__Reply *reply = kv_command_writes(request) ? machine_rig_write(&rig, request)
                                                  : machine_rig_read(&rig, request);
    uint8_t *packed = kv_arena_alloc(&arena, kv__reply__get_packed_size(reply) + 1);
    const size_t size = kv__reply__pack(reply, packed);
    ProtobufCAllocator allocator;

    kv__reply__free_unpacked(reply, NULL);
    kv_arena_protobuf_allocator(&arena, &allocator);
    return kv__reply__unpack(&allocator, size, packed);
}

static const Kv__Reply *succeed(Kv__Request *request)
{
    const Kv__Reply *reply = ask(request);

    assert_string_equal(reply->message, "");
    return reply;
}

static const Kv__DigestResult *digest_of(const char *prefix, int64_t revision)
{
    Kv__Digest command = KV__DIGEST__INIT;
    Kv__Request request = request_for(&command);

    command.range = call_range(&arena, prefix, 0)->range->range;
    command.at_revision = revision;
    return succeed(&request)->digest;
}

/* Returns all events from the revision on, as a watch with these options gets them. */
static const Kv__WatchEvents *events_from(int64_t revision, bool no_elements)
{
    const struct kv_event_query query = {
        .kinds = UINT8_MAX, .types = UINT16_MAX, .with_previous = true, .no_elements = no_elements};
    struct kv_event_position position = {.revision = revision};
    struct kv_event_piece piece = {
        .max_bytes = KV_MIB, .max_records = UINT32_MAX, .to_revision = newest()};
    const Kv__WatchEvents *events;
    ProtobufCAllocator allocator;
    struct kv_buf buf;

    assert_in_range(kv_machine_oldest_start_revision(rig.machine), 1, revision);
    kv_buf_init(&buf, 2 * KV_MIB);
    kv_machine_read_events(rig.machine, &query, &position, &piece, &buf);
    assert_false(piece.more);
    kv_arena_protobuf_allocator(&arena, &allocator);
    events = kv__watch_events__unpack(&allocator, buf.size, buf.data);
    kv_buf_deinit(&buf);
    return events;
}

/* ---------------------------------------------------------------- against the table */

/* One revision that changes some keys, a few of them often. */
static void change_keys(void)
{
    const int64_t revision = newest() + 1;
    struct cell *row = table[revision];
    Kv__Request *txn = call_txn(&arena);
    bool is_touched[KEYS] = {false};

    memcpy(row, table[revision - 1], sizeof table[0]);
    for (unsigned n = 1 + rnd(rnd(4) ? 3 : KEYS); n > 0; n--) {
        const unsigned key = rnd(KEYS);
        struct cell *cell = &row[key];
        const bool is_counter = key % 5 == 0;
        /* Setting a counter to its value changes nothing. */
        const int number = is_counter ? (int)revision - 20 : (int)rnd(30) - 5;

        if (is_touched[key]) {
            continue;
        }
        is_touched[key] = true;
        if (cell->version > 0 && rnd(3) == 0) {
            *cell = (struct cell){0};
            (void)call_then(&arena, txn, call_delete(&arena, names[key], false));
            continue;
        }
        cell->create = cell->version > 0 ? cell->create : revision;
        cell->mod = revision;
        (void)snprintf(cell->text, sizeof cell->text, "%d", number);
        for (unsigned times = is_counter || rnd(8) ? 1 : 40; times > 0; times--) {
            cell->version++;
            (void)call_then(&arena,
                            txn,
                            is_counter ? call_counter_set(&arena, names[key], number)
                                       : call_put(&arena, names[key], cell->text));
        }
    }
    assert_int_equal(succeed(txn)->revision, revision);
    digests[revision] = digest_of("", 0)->hash;
}

static bool is_before(const Kv__Range *range, const struct cell *row, unsigned a, unsigned b)
{
    const int64_t signs[] = {[KV__RANGE_ORDER__ORDER_KEY] = (int64_t)a - (int64_t)b,
                             [KV__RANGE_ORDER__ORDER_VERSION] = row[a].version - row[b].version,
                             [KV__RANGE_ORDER__ORDER_CREATE] = row[a].create - row[b].create,
                             [KV__RANGE_ORDER__ORDER_MOD] = row[a].mod - row[b].mod,
                             [KV__RANGE_ORDER__ORDER_VALUE] = strcmp(row[a].text, row[b].text)};
    const int64_t sign = signs[range->order_by];

    return sign == 0 ? a < b : (sign > 0) == (range->descending != 0);
}

/* Sorts the keys that the range is to give; returns their number. */
static size_t expect(const Kv__Range *range, const char *prefix, unsigned *keys, size_t *ret_total)
{
    const struct cell *row = table[range->at_revision];
    size_t n = 0;

    *ret_total = 0;
    for (unsigned key = 0; key < KEYS; key++) {
        size_t at = n;

        if (row[key].version == 0 || strncmp(names[key], prefix, strlen(prefix)) != 0) {
            continue;
        }
        ++*ret_total;
        if (row[key].mod < range->min_mod_revision) {
            continue;
        }
        for (n++; at > 0 && is_before(range, row, key, keys[at - 1]); at--) {
            keys[at] = keys[at - 1];
        }
        keys[at] = key;
    }
    return n;
}

/* Reads a range in pages, some of them within a transaction that writes. */
static void check_pages(int64_t revision)
{
    static const char *const prefixes[] = {"", "a", "b", "c", "b0", "d"};
    const char *prefix = prefixes[rnd(sizeof prefixes / sizeof prefixes[0])];
    Kv__Request *request = call_range(&arena, prefix, revision);
    Kv__Request *txn = call_then(&arena, call_txn(&arena), call_delete(&arena, "absent", false));
    Kv__Range *range = request->range;
    const Kv__RangeResult *result;
    unsigned keys[KEYS];
    size_t n, total, at = 0;

    (void)call_then(&arena, txn, request);
    range->with_total = true;
    range->order_by = (Kv__RangeOrder)rnd(5);
    range->descending = rnd(2) != 0;
    range->limit = rnd(8);
    range->min_mod_revision = rnd(4) ? 0 : 1 + rnd((unsigned)revision);
    n = expect(range, prefix, keys, &total);
    do {
        result = rnd(4) ? succeed(request)->range : succeed(txn)->txn->replies[1]->range;
        assert_int_equal(result->total, total);
        assert_true(range->limit == 0 || result->n_kvs <= range->limit);
        for (size_t i = 0; i < result->n_kvs; i++, at++) {
            assert_true(at < n);
            assert_memory_equal(result->kvs[i]->key.data, names[keys[at]], result->kvs[i]->key.len);
        }
        range->cursor = result->cursor;
    } while (result->more);
    assert_int_equal(at, n);
    range->cursor.len = 0;
    range->limit = 0;
    range->count_only = true;
    result = succeed(request)->range;
    assert_int_equal(result->count, n);
    assert_int_equal(result->total, total);
}

static void check_digests(int64_t revision)
{
    const Kv__DigestResult *all = digest_of("", revision);
    uint64_t hash = 0, keys = 0;

    assert_int_equal(all->hash, digests[revision]);
    assert_int_equal(all->revision, revision);
    assert_int_equal(all->oldest_revision, oldest());
    assert_true(revision == 1 || digests[revision] != digests[revision - 1]);
    for (char prefix[] = "a"; prefix[0] <= 'c'; prefix[0]++) {
        const Kv__DigestResult *part = digest_of(prefix, revision);

        hash += part->hash;
        keys += part->keys;
    }
    assert_int_equal(hash, all->hash);
    assert_int_equal(keys, all->keys);
}

/* The oldest revision has all its events, each with the version that it replaced. */
static void check_oldest_events(void)
{
    const int64_t revision = oldest();
    const Kv__WatchEvents *events = events_from(revision, false);
    size_t n_changed = 0, n = 0;

    for (unsigned key = 0; key < KEYS; key++) {
        n_changed += table[revision][key].mod != table[revision - 1][key].mod;
    }
    for (; n < events->n_events && events->events[n]->kv->mod_revision == revision; n++) {
        const Kv__Event *event = events->events[n];
        const uint8_t *name = event->kv->key.data;
        const unsigned key = (unsigned)(name[0] - 'a') * (KEYS / 3) + (unsigned)(name[1] - '0');

        assert_int_equal(event->kv->version, table[revision][key].version);
        assert_int_equal(event->previous ? event->previous->mod_revision : 0,
                         table[revision - 1][key].mod);
    }
    assert_int_equal(n, n_changed);
}

static void cut_history(void)
{
    const int64_t before = oldest();
    const int64_t to = 1 + rnd((unsigned)newest());

    switch (rnd(30)) {
    case 0:
        assert_int_equal(succeed(call_compact(&arena, to))->compact->previous,
                         before > 1 ? before : 0);
        assert_true(oldest() >= to);
        break;
    case 1:
        machine_rig_pass_time(&rig, rnd(HISTORY_AGE_MS));
        break;
    case 2:
        machine_rig_reload(&rig);
        break;
    default:
        break;
    }
}

static void name_keys(void)
{
    for (unsigned key = 0; key < KEYS; key++) {
        (void)snprintf(names[key], TEXT_BYTES, "%c%u", 'a' + key / (KEYS / 3), key % (KEYS / 3));
    }
}

static void ranges_and_events_match_the_table(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(4);

    name_keys();
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        printf("KV_SEED=%llu\n", (unsigned long long)seed);
        (void)open_machine(state);
        rig.random_state += seed;
        machine_rig_set(&rig, "history-age", HISTORY_AGE_MS);
        for (unsigned step = 0; step < STEPS; step++) {
            change_keys();
            cut_history();
            check_pages(oldest() + rnd((unsigned)(newest() - oldest() + 1)));
            check_digests(oldest() + rnd((unsigned)(newest() - oldest() + 1)));
            check_oldest_events();
            kv_arena_reset(&arena);
        }
        (void)close_machine(state);
    }
}

/* ---------------------------------------------------------------- the oldest revision */

/* A client reads the revision of an idle store, another one writes, and the first one watches. */
static void an_idle_revision_can_be_watched_after_the_next_write(void **state)
{
    int64_t read;

    (void)state;
    (void)succeed(call_put(&arena, "k", "1"));
    (void)succeed(call_put(&arena, "k", "2"));
    machine_rig_pass_time(&rig, 10 * (int64_t)rig.machine->settings.history_age_ms);
    read = newest();
    assert_int_equal(oldest(), read);
    (void)succeed(call_put(&arena, "k", "3"));
    assert_int_equal(events_from(read, false)->n_events, 2);
    machine_rig_expect(&rig, call_get(&arena, "k", read - 1), KV__CODE__COMPACTED);
}

static void version_9_keeps_no_events_of_the_oldest_revision(void **state)
{
    (void)state;
    rig.version = 9;
    for (unsigned i = 0; i < 4; i++) {
        (void)succeed(call_put(&arena, "k", "v"));
    }
    (void)succeed(call_compact(&arena, 2));
    assert_int_equal(succeed(call_compact(&arena, 3))->compact->previous, 0);
    assert_int_equal(ask(call_put_lease(&arena, "k", "v", 7))->hint->missing, 0);
    machine_rig_reload(&rig);
    rig.version = 10;
    /* The upgrade does not bring them back, whether their memory is still there or not. */
    assert_int_equal(succeed(call_compact(&arena, 3))->compact->previous, 3);
    machine_rig_reload(&rig);
    assert_int_equal(kv_machine_oldest_start_revision(rig.machine), 4);
    (void)succeed(call_compact(&arena, 4));
    machine_rig_reload(&rig);
    assert_int_equal(events_from(4, false)->n_events, 2);
}

/* tests/fixtures/machine-10.state is a snapshot of kvd 0.10.0 after these commands: put a 1, put b
 * 2, put a 3, compact 4, delete b. */
static void a_stored_base_revision_is_loaded(void **state)
{
    static uint8_t bytes[4096];
    FILE *file = fopen(KV_FIXTURES_DIR "/machine-10.state", "rb");
    struct kv_machine_loader *loader;
    const Kv__WatchEvents *events;
    struct kv_error error;
    size_t size;

    (void)state;
    assert_non_null(file);
    size = fread(bytes, 1, sizeof bytes, file);
    assert_int_equal(fclose(file), 0);
    machine_rig_close(&rig);
    assert_int_equal(kv_machine_loader_open(&loader), 0);
    assert_int_equal(kv_machine_loader_feed(loader, kv_slice_of(bytes, size), &error), 0);
    assert_int_equal(kv_machine_loader_finish(loader, &rig.machine, &error), 0);
    kv_machine_loader_close(loader);
    kv_machine_check_invariants(rig.machine);
    assert_int_equal(oldest(), 4);
    events = events_from(4, false);
    assert_int_equal(events->n_events, 2);
    assert_memory_equal(events->events[0]->previous->value.data, "1", 1);
}

/* A large deletion is kept beyond the limit only until the next change. */
static void large_oldest_events_go_with_the_next_revision(void **state)
{
    static const char value[256 * KV_KIB];

    (void)state;
    machine_rig_set(&rig, "history-bytes", KV_MIB);
    for (char key[] = "k0"; key[1] < '8'; key[1]++) {
        (void)succeed(call_put_bytes(&arena, key, value, sizeof value));
    }
    (void)succeed(call_delete_prefix(&arena, "k"));
    assert_int_equal(oldest(), newest());
    assert_true(rig.machine->store.history.oldest_bytes > KV_MIB);
    machine_rig_reload(&rig);
    (void)succeed(call_put(&arena, "small", "v"));
    assert_int_equal(oldest(), newest());
    assert_true(rig.machine->store.history.oldest_bytes < KV_KIB);
}

static void a_compaction_with_events_frees_the_newest_revision(void **state)
{
    Kv__Request *compact;
    struct kv_machine_stats stats;

    (void)state;
    (void)succeed(call_put(&arena, "k", "v"));
    compact = call_compact(&arena, succeed(call_delete(&arena, "k", false))->revision);
    for (int with_events = 0; with_events <= 1; with_events++) {
        compact->compact->with_events = with_events;
        (void)succeed(compact);
        machine_rig_reload(&rig);
        kv_machine_stats(rig.machine, &stats);
        assert_int_equal(stats.oldest_bytes == 0, with_events);
        assert_int_equal(kv_machine_oldest_start_revision(rig.machine), newest() + with_events);
    }
}

static void a_compaction_raises_the_revision(void **state)
{
    Kv__Request *compact = call_compact(&arena, 5000);

    (void)state;
    (void)succeed(call_put(&arena, "k", "v"));
    machine_rig_expect(&rig, compact, KV__CODE__OUT_OF_BOUNDS);
    compact->compact->raises = true;
    assert_int_equal(succeed(compact)->revision, 5000);
    machine_rig_reload(&rig);
    machine_rig_expect(&rig, call_get(&arena, "k", 4999), KV__CODE__COMPACTED);
    machine_rig_expect(&rig, call_get(&arena, "k", 1), KV__CODE__COMPACTED);
    (void)succeed(call_get(&arena, "k", 5000));
    assert_int_equal(succeed(call_put(&arena, "k", "w"))->revision, 5001);
    assert_int_equal(events_from(5000, false)->n_events, 1);
    assert_int_equal(succeed(compact)->revision, 5001);
    assert_int_equal(rig.machine->topics.lost_until, 0);
    compact->compact->revision = KV_RAISED_REVISION_MAX + 1;
    machine_rig_expect(&rig, compact, KV__CODE__INVALID);
    /* A restore to a skipped revision ends there. */
    kv_machine_halt_at(rig.machine, 6000);
    compact->compact->revision = 7000;
    (void)ask(compact);
    assert_int_equal(newest(), 6000);
}

static void a_raise_of_the_empty_store_keeps_the_first_revision(void **state)
{
    Kv__Request *compact = call_compact(&arena, 4000);

    (void)state;
    compact->compact->raises = true;
    (void)succeed(compact);
    machine_rig_reload(&rig);
    /* The snapshot's head also has this raise where the base is the oldest revision. */
    compact->compact->revision = 5000;
    compact->compact->with_events = true;
    (void)succeed(compact);
    assert_int_equal(succeed(call_put(&arena, "k", "v"))->revision, 5001);
    (void)succeed(call_put(&arena, "k", "w"));
    machine_rig_reload(&rig);
    assert_int_equal(kv_machine_empty_revision(rig.machine), 5000);
    machine_rig_expect(&rig, call_get(&arena, "k", 1), KV__CODE__NOT_FOUND);
    machine_rig_expect(&rig, call_get(&arena, "k", 2), KV__CODE__COMPACTED);
    machine_rig_expect(&rig, call_get(&arena, "k", 4000), KV__CODE__COMPACTED);
    compact->compact->revision = 6000;
    (void)succeed(compact);
    machine_rig_expect(&rig, call_get(&arena, "k", 1), KV__CODE__COMPACTED);
}

static void an_event_without_elements_comes_once(void **state)
{
    const Kv__WatchEvents *events;

    (void)state;
    (void)succeed(call_set_add(&arena, "set", 0, 300));
    (void)succeed(call_set_add(&arena, "set", 300, 300));
    (void)succeed(call_compact(&arena, newest()));
    machine_rig_reload(&rig);
    assert_int_equal(events_from(newest(), false)->events[0]->n_elements, 300);
    events = events_from(newest(), true);
    assert_int_equal(events->n_events, 1);
    assert_int_equal(events->events[0]->n_elements, 0);
    assert_int_equal(events->events[0]->kv->elements, 600);
}

/* ---------------------------------------------------------------- bounds and refusals */

static void put_keys(char letter, unsigned n)
{
    for (unsigned i = 0; i < n; i += 100) {
        Kv__Request *txn = call_txn(&arena);

        for (unsigned j = i; j < i + 100; j++) {
            char *key = kv_arena_alloc(&arena, TEXT_BYTES);

            (void)snprintf(key, TEXT_BYTES, "%c%05u", letter, j);
            (void)call_then(&arena, txn, call_put(&arena, key, "v"));
        }
        (void)succeed(txn);
    }
}

static void a_total_takes_the_shorter_way(void **state)
{
    Kv__Request *request = call_range(&arena, "a", 0);

    (void)state;
    rig.checks = false;
    put_keys('a', 3000);
    (void)succeed(call_put(&arena, "one", "v"));
    request->range->at_revision = newest();
    request->range->with_total = true;
    request->range->limit = 1;
    (void)succeed(call_delete_prefix(&arena, "a000"));
    machine_rig_set(&rig, "work-limit", 1000);
    /* Many keys, few changes. */
    assert_int_equal(succeed(request)->range->total, 3000);
    assert_int_equal(digest_of("", request->range->at_revision)->keys, 3001);
    /* Many of both. */
    put_keys('b', 17000);
    assert_string_equal(ask(request)->hint->limit, "work-limit");
    /* Few keys, many changes. */
    request->range->range->start = machine_rig_bytes("a000");
    assert_int_equal(succeed(request)->range->total, 100);
    /* An order looks at all keys. */
    request = call_range(&arena, "a", 0);
    request->range->order_by = KV__RANGE_ORDER__ORDER_CREATE;
    request->range->limit = 1;
    assert_string_equal(ask(request)->hint->limit, "work-limit");
}

static void wrong_orders_are_refused(void **state)
{
    Kv__Request *request = call_range(&arena, "a", 0);
    Kv__Range *range = request->range;
    struct kv_error error;

    (void)state;
    (void)succeed(call_put(&arena, "a", "v"));
    (void)succeed(call_put(&arena, "b", "v"));
    range->order_by = (Kv__RangeOrder)5;
    assert_string_equal(ask(request)->message, "unknown order 5");
    range->order_by = KV__RANGE_ORDER__ORDER_VALUE;
    range->cursor = machine_rig_bytes("a");
    assert_non_null(strstr(ask(request)->message, "needs at_revision"));
    range->at_revision = newest();
    assert_int_equal(succeed(request)->range->n_kvs, 0);
    /* A key outside of the range is refused as one that is absent: the user may not read it. */
    range->cursor = machine_rig_bytes("b");
    assert_string_equal(ask(request)->message, "the cursor is not of this range and revision");
    range->cursor = machine_rig_bytes("aa");
    assert_string_equal(ask(request)->message, "the cursor is not of this range and revision");
    range->stream = true;
    assert_int_equal(kv_command_validate(request, &rig.machine->settings, &error), KV_INVALID);
}

/* ---------------------------------------------------------------- puts and transactions */

static Kv__Request *put_same(const char *key, int64_t lease_id)
{
    Kv__Request *request =
        lease_id ? call_put_lease(&arena, key, "", lease_id) : call_put(&arena, key, "");

    request->put->keep_value = true;
    return request;
}

static void a_put_keeps_the_value(void **state)
{
    Kv__Request *request = put_same("k", 7);
    const Kv__KeyValue *kv;

    (void)state;
    assert_int_equal(ask(request)->hint->missing, KV__MISSING__MISSING_KEY);
    (void)succeed(call_put(&arena, "k", "v"));
    assert_int_equal(ask(call_then(&arena, call_txn(&arena), request))->hint->missing,
                     KV__MISSING__MISSING_LEASE);
    (void)succeed(call_lease_grant(&arena, 7, 60000));
    assert_int_equal(succeed(request)->put->version, 2);
    kv = succeed(call_get(&arena, "k", 0))->get->kv;
    assert_true(kv->lease_id == 7 && kv->value.len == 1 && kv->value.data[0] == 'v');
    (void)succeed(put_same("k", 0));
    assert_int_equal(succeed(call_get(&arena, "k", 0))->get->kv->lease_id, 0);
    request->put->value = machine_rig_bytes("w");
    machine_rig_refuse(&rig, request, KV__CODE__INVALID);
    /* A large hash keeps its fields, and their expiries. */
    (void)succeed(call_hash_set_ttl(&arena, "hash", 0, 300, 500));
    (void)succeed(put_same("hash", 7));
    assert_int_equal(succeed(call_hash_len(&arena, "hash"))->hash_len->count, 300);
    machine_rig_reload(&rig);
}

static Kv__Request *if_absent(const char *key, Kv__Request *operation)
{
    Kv__Compare *compare = call_compare(&arena, key, KV__COMPARISON__COMPARE_EQUAL);

    compare->operand_case = KV__COMPARE__OPERAND_VERSION;
    return call_then(&arena, call_if(&arena, call_txn(&arena), compare), operation);
}

static void nested_compares_see_the_state_before_the_transaction(void **state)
{
    (void)state;
    for (int is_first = 0; is_first <= 1; is_first++) {
        Kv__Request *txn = call_then(&arena, call_txn(&arena), call_put(&arena, "a", "v"));
        const Kv__TxnResult *result;

        (void)call_then(&arena, txn, if_absent("b", if_absent("a", call_put(&arena, "b", "v"))));
        (void)call_then(&arena, txn, if_absent("a", call_get(&arena, "a", 0)));
        txn->txn->compares_first = is_first;
        result = succeed(txn)->txn;
        assert_int_equal(result->replies[1]->txn->replies[0]->txn->succeeded, is_first);
        /* Operations still see what earlier ones wrote. */
        assert_int_equal(result->replies[2]->txn->n_replies, is_first);
        assert_int_equal(succeed(call_delete_prefix(&arena, ""))->delete_->deleted, 1 + is_first);
    }
}

static void an_empty_range_is_one_absent_key(void **state)
{
    Kv__Request *txn = if_absent("k", call_count(&arena, "", 0));
    Kv__Compare *compare = txn->txn->compares[0];

    (void)state;
    compare->range->special = KV__KEY_RANGE__SPECIAL__PREFIX;
    compare->comparison = KV__COMPARISON__COMPARE_GREATER;
    assert_true(succeed(txn)->txn->succeeded);
    compare->not_empty = true;
    assert_false(succeed(txn)->txn->succeeded);
    compare->comparison = KV__COMPARISON__COMPARE_EQUAL;
    assert_true(succeed(txn)->txn->succeeded);
    (void)succeed(call_put(&arena, "k1", "v"));
    assert_false(succeed(txn)->txn->succeeded);
}

/* Returns whether the gap of one key, or of its prefix, was read. Then it matches the table. */
static bool check_gap(unsigned key, bool is_key, int64_t from)
{
    const uint8_t end = (uint8_t)(names[key][0] + 1);
    const struct kv_event_query query = {.start = kv_slice_of(names[key], is_key ? 2 : 1),
                                         .end = kv_slice_of(&end, 1),
                                         .has_end = true,
                                         .is_key = is_key,
                                         .kinds = UINT8_MAX,
                                         .types = UINT16_MAX};
    size_t changes = 0;
    struct kv_buf buf;
    bool was_read;

    for (int64_t at = from; at < kv_machine_oldest_start_revision(rig.machine); at++) {
        for (unsigned each = 0; each < KEYS; each++) {
            changes += memcmp(names[each], names[key], query.start.size) == 0 &&
                       table[at][each].mod != table[at - 1][each].mod;
        }
    }
    kv_buf_init(&buf, KV_MIB);
    was_read = kv_machine_read_gap(rig.machine, &query, from, &buf);
    if (was_read) {
        assert_int_equal(buf.size > 0, changes);
    } else if (is_key && table[from][key].version > 0) {
        assert_int_not_equal(changes, 0);
    }
    kv_buf_deinit(&buf);
    return was_read;
}

static void a_gap_that_is_read_hides_no_event(void **state)
{
    unsigned n_read[2] = {0};

    (void)state;
    name_keys();
    machine_rig_set(&rig, "history-age", HISTORY_AGE_MS);
    for (unsigned step = 0; step < STEPS; step++) {
        change_keys();
        machine_rig_pass_time(&rig, rnd(2 * HISTORY_AGE_MS));
        if (rnd(10) == 0) {
            machine_rig_reload(&rig);
        }
        for (int64_t from = oldest() - 1; from >= 1 && from > oldest() - 20; from--) {
            n_read[0] += check_gap(rnd(KEYS), false, from);
            n_read[1] += check_gap(rnd(KEYS), true, from);
        }
    }
    assert_true(n_read[0] > STEPS / 2 && n_read[1] > STEPS);
}

static void a_snapshot_keeps_the_added_role_root(void **state)
{
    char root[] = "root";
    Kv__RoleSet set = KV__ROLE_SET__INIT;
    Kv__RoleList list = KV__ROLE_LIST__INIT;
    Kv__Request change = request_for(&set);
    Kv__Request read = request_for(&list);

    (void)state;
    set.name = root;
    set.set_root_added_case = KV__ROLE_SET__SET_ROOT_ADDED_ROOT_ADDED;
    for (set.root_added = 1; set.root_added >= 0; set.root_added--) {
        (void)succeed(&change);
        machine_rig_reload(&rig);
        assert_int_equal(succeed(&read)->role_list->root_added, set.root_added);
    }
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, open_machine, close_machine)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_and_events_match_the_table),
        WITH(an_idle_revision_can_be_watched_after_the_next_write),
        WITH(a_gap_that_is_read_hides_no_event),
        WITH(a_snapshot_keeps_the_added_role_root),
        WITH(version_9_keeps_no_events_of_the_oldest_revision),
        WITH(a_stored_base_revision_is_loaded),
        WITH(large_oldest_events_go_with_the_next_revision),
        WITH(a_compaction_with_events_frees_the_newest_revision),
        WITH(a_compaction_raises_the_revision),
        WITH(a_raise_of_the_empty_store_keeps_the_first_revision),
        WITH(an_event_without_elements_comes_once),
        WITH(a_total_takes_the_shorter_way),
        WITH(wrong_orders_are_refused),
        WITH(a_put_keeps_the_value),
        WITH(nested_compares_see_the_state_before_the_transaction),
        WITH(an_empty_range_is_one_absent_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
