/* The slot of a request, its check, and the changes of a shard's map. */
#include "proto/bytes.h"
#include "server/machine/commands/noop.h"
#include "server/machine/snapshot/format.h"
#include "server/machine/snapshot/snapshot.h"
#include "tests/support/c/machine/slots_rig.h"

/* The slots of the keys "a", "b" and "c" in Redis Cluster. */
enum { A = 15495, B = 3300, C = 7365 };

#define STAMP(sequence) "session { session_id: 1 sequence: " #sequence " } "
#define GROUP "txn { is_group: 1 each_alone: 1 "
#define SERVED "{ special: 3 served_slots: 1 }"
#define SETS(key) "redis.call(\"set\", \"" key "\", 1) "

static int open_rig(void **state)
{
    static struct access_rig rig;

    rig.reply = NULL;
    machine_rig_open(&rig.rig, 1);
    rig.rig.is_still = true;
    *state = &rig;
    return 0;
}

static int close_rig(void **state)
{
    access_rig_close(*state);
    return 0;
}

static void assert_says(const struct access_rig *rig, const char *part)
{
    if (!strstr(rig->reply->message, part)) {
        fail_msg("\"%s\" lacks \"%s\"", rig->reply->message, part);
    }
}

static void assert_hint(const struct access_rig *rig, unsigned slot, unsigned shard)
{
    assert_int_equal(rig->reply->hint->slot, slot);
    assert_int_equal(rig->reply->hint->shard, shard);
}

static const Kv__ShardState *state_of(struct access_rig *rig)
{
    ASK(rig, OK, "shard_get { with_counts: 1 }");
    return rig->reply->shard_get;
}

static Kv__Code hint_owner(struct access_rig *rig, uint8_t owner)
{
    Kv__Request *request = request_of(SHARD_SET(1, "hints { }"));
    uint8_t owners[KV_SLOTS];

    memset(owners, owner, sizeof owners);
    request->shard_set->hints->owners = owned_bytes(owners, sizeof owners);
    return send_as(rig, ADMIN, request);
}

static Kv__Code own_two(struct access_rig *rig, unsigned first, unsigned second)
{
    struct kv_slot_set slots = {0};

    kv_slot_set_add(&slots, first);
    kv_slot_set_add(&slots, second);
    return own_slots(rig, &slots);
}

/* Shard 2 is said to have all other slots. */
static void serve_a_and_c(struct access_rig *rig)
{
    become_shard(rig);
    assert_int_equal(own_two(rig, A, C), KV__CODE__OK);
    assert_int_equal(hint_owner(rig, 2), KV__CODE__OK);
}

static void put_keys(struct access_rig *rig, const char *prefix, unsigned n)
{
    rig->rig.checks = false;
    for (unsigned i = 0; i < n; i++) {
        ASK(rig, OK, "put { key: '%s%u' ttl_ms: 100000 }", prefix, i);
    }
    rig->rig.checks = true;
}

/* ---------------------------------------------------------------- the check */

static const char *const routes[][2] = {
    {"session_open { }", "any"},
    {"range { }", "any"},
    {"txn { compares { } }", "any"},
    {"script { text: 'x' }", "any"},
    {"subscribe { topic: '__key*' pattern: 1 }", "any"},
    {"subscribe { topic: '__keyspace@0__:a' }", "any"},
    {"get_many { keys: 'b' keys: 'x{b}{a}' }", "3300"},
    {"range { range { start: 'x{b}' special: 1 } }", "3300"},
    {"range { range { start: '{b}' end: '{b~' } }", "3300"},
    {"range { range { start: '{b}1' end: '{b}9' } }", "3300"},
    {"sort { key: 'b' by: '{b}*' }", "3300"},
    {"publish { topic: 'b' transient: 1 }", "3300"},
    {"subscribe { topic: '{b}*' pattern: 1 }", "3300"},
    {"script { keys: 'b' }", "3300"},
    {"script { keys: 'b' database: 1 }", "16384"},
    {"rename { key: 'home/{a}' to: 'flags/b' }", "16384"},
    {"watch { range { start: 'home/' end: 'home0' } }", "16384"},
    {"put { key: 'home/a' lease_id: 1 }", "16384"},
    {"lease_keep_alive { }", "16384"},
    {"database_swap { first: 1 second: 2 }", "16384"},
    {"delete { ranges " SERVED " ranges " SERVED " }", "listed"},
    {"get_many { keys: '{}{a}' keys: 'a' }", "slots"},
    {"txn { compares { range { start: 'a' } } otherwise { get { key: 'b' } } }", "slots"},
    {"delete { keys: 'a' ranges " SERVED " }", "range"},
    {"txn { then { count { range " SERVED " } } }", "range"},
    {"range { range { start: 'home' special: 1 } }", "range"},
    {"range { range { start: 'home/' special: 2 } }", "range"},
    {"range { range { start: 'home/' end: 'home00' } }", "range"},
    {"range { range { start: '{b' special: 1 } }", "range"},
    {"sort { key: 'b' get: '{*}' }", "range"},
    {"database_swap { first: 1 }", "range"},
    {"expire { key: 'a' lease_id: 1 }", "lease"},
    {"publish { topic: 'a' }", "topic"},
    {"subscribe { topic: '{b?}' pattern: 1 }", "pattern"},
};

static void each_request_has_its_slot_or_a_reason(void **state)
{
    struct kv_homes homes;

    (void)state;
    kv_homes_default(&homes);
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        Kv__Request *request = request_of("%s", routes[i][0]);
        const struct kv_route route = kv_command_slot(&homes, request);
        char slot[16];
        const char *words[] = {"any", slot, "listed", kv_spread_name(route.spread)};

        (void)snprintf(slot, sizeof slot, "%u", route.slot);
        if (strcmp(words[route.kind], routes[i][1]) != 0) {
            fail_msg("%s: %s", routes[i][0], words[route.kind]);
        }
        kv__request__free_unpacked(request, NULL);
    }
}

static void a_refusal_names_the_slot_and_the_shard(void **state)
{
    struct access_rig *rig = *state;
    Kv__Request *noop = request_of("delete { keys: 'b' }");

    serve_a_and_c(rig);
    assert_false(kv_machine_answer_noop(rig->rig.machine, noop, 1, NULL, NULL));
    assert_int_equal(send_as(rig, ADMIN, noop), KV__CODE__MOVED);
    assert_says(rig, "slot 3300 is not served here: ask shard 2");
    assert_int_equal(hint_owner(rig, 1), KV__CODE__OK);
    ASK(rig, MOVED, "get { key: 'b' }");
    assert_hint(rig, B, 2);
    ASK(rig, MOVED, "count { range { special: 3 slots: '@' } }");
    assert_hint(rig, 6, 2);
    ASK(rig, SPREAD, "get_many { keys: 'a' keys: '{c}\n' }");
    assert_says(rig, "\"a\" is in slot 15495, and \"{c}\\x0a\" in slot 7365");
    assert_int_equal(own_two(rig, A, A), KV__CODE__OK);
    ASK(rig, MOVED, "get { key: 'c' }");
    assert_hint(rig, C, 0);
    ASK(rig, INVALID, "role_set { name: 'r' grants { grant { read: 1 range " SERVED " } } }");
    ASK(rig, OK, "publish { topic: 'a' transient: 1 }");
    ASK(rig, OK, "publish { topic: 'home/a' transient: 1 }");
    assert_int_equal(kv_tree_count(&rig->rig.machine->topics.names), 1);
}

static void a_group_has_several_slots_and_a_script_one(void **state)
{
    struct access_rig *rig = *state;

    serve_a_and_c(rig);
    ASK(rig, INVALID, "txn { is_group: 1 }");
    ASK(rig, MOVED, GROUP "then { put { key: 'a' } } then { put { key: 'b' } } }");
    ASK(rig, MOVED, GROUP "then { put { key: 'a' } } then { script { text: '" SETS("b") "' } } }");
    assert_hint(rig, B, 2);
    ASK(rig,
        SPREAD,
        "txn { then { " GROUP "then { put { key: 'a' } } then { put { key: 'c' } } } } }");
    ASK(rig, MOVED, "script { text: 'pcall(redis.pcall, \"get\", \"b\") " SETS("a") "' }");
    ASK(rig, OK, "script { text: '" SETS("c") "' keys: 'a' }");
    assert_int_equal(state_of(rig)->self->keys, 0);
    ASK(rig, OK, "script { text: '" SETS("a") SETS("c") "' }");
    ASK(rig,
        OK,
        "txn { then { script { text: '" SETS("a") "' } } then { script { text: '" SETS(
            "c") "' } } }");
    assert_int_equal(state_of(rig)->self->keys, 1);
    ASK(rig,
        OK,
        GROUP "then { script { text: '" SETS("a") "' } } then { script { text: '" SETS(
            "c") "' } } then { count { range " SERVED " } } }");
    assert_int_equal(rig->reply->txn->replies[2]->count->count, 2);
}

/* H8. */
static void a_stamp_keeps_its_answer_when_slots_move(void **state)
{
    struct access_rig *rig = *state;

    serve_a_and_c(rig);
    ASK(rig, OK, "session_open { }");
    for (int round = 0; round < 2; round++) {
        ASK(rig, OK, STAMP(1) "put { key: 'a' }");
        ASK(rig, MOVED, STAMP(2) "put { key: 'b' }");
        assert_hint(rig, B, 2);
        ASK(rig, MOVED, STAMP(3) "list_pop { key: 'b' block_ms: 1000 }");
        ASK(rig, MOVED, STAMP(4) GROUP "then { put { key: 'c' } } then { put { key: 'b' } } }");
        assert_hint(rig, B, 2);
        assert_int_equal(own_two(rig, B, C), KV__CODE__OK);
        machine_rig_reload(&rig->rig);
    }
    assert_int_equal(state_of(rig)->self->keys, 0);
}

static void moved_is_kept_without_room_for_answers(void **state)
{
    struct access_rig *rig = *state;
    struct kv_sessions *sessions = &rig->rig.machine->sessions;

    serve_a_and_c(rig);
    ASK(rig, OK, "session_open { }");
    rig->rig.checks = false;
    sessions->reply_bytes = KV_SESSIONS_REPLY_BYTES_MAX;
    ASK(rig, MOVED, STAMP(1) "put { key: 'b' }");
    sessions->reply_bytes = 0;
    assert_int_equal(kv_sessions_reply_of(sessions->first, 1)->size, 0);
    machine_rig_reload(&rig->rig);
    ASK(rig, MOVED, STAMP(1) "put { key: 'b' }");
    assert_hint(rig, B, 2);
    assert_int_equal(own_two(rig, B, C), KV__CODE__OK);
    ASK(rig, MOVED, STAMP(1) "put { key: 'b' }");
    assert_hint(rig, B, 0);
}

enum { NOTES_BYTES = 256 };

static void note(void *arg, const struct kv_slot_refusal *refusal)
{
    char *notes = arg;

    (void)snprintf(notes + strlen(notes),
                   NOTES_BYTES - strlen(notes),
                   "%s %s %.*s;",
                   refusal->reason,
                   refusal->user,
                   (int)refusal->example.size,
                   (const char *)refusal->example.data);
}

static void a_trial_refuses_nothing_and_reports(void **state)
{
    struct access_rig *rig = *state;
    char notes[NOTES_BYTES] = "";

    ASK(rig, OK, SHARD_SET(1, "init " HOMES));
    kv_machine_on_slot_trial(rig->rig.machine, note, notes);
    EXPECT(rig, add_user(rig, "ci", ""), OK, "delete { keys: 'a' keys: 'b' }");
    ASK(rig, OK, "script { text: '" SETS("a") SETS("b") SETS("c") "' }");
    ASK(rig, OK, "lease_grant { ttl_ms: 60000 }");
    ASK(rig, OK, "put { key: 'd' lease_id: %lld }", (long long)rig->reply->lease_grant->lease_id);
    ASK(rig, OK, "publish { topic: 't' }");
    ASK(rig, OK, "publish { topic: 'home/t' }");
    kv_machine_find_outside_home(rig->rig.machine, note, notes);
    assert_string_equal(notes,
                        "slots ci a;slots  b;lease  d;topic  t;leased-keys  d;retained-topics  t;");
    assert_int_equal(state_of(rig)->self->keys, 4);
}

/* ---------------------------------------------------------------- hidden keys */

static void many_hidden_keys_cost_bounded_work(void **state)
{
    struct access_rig *rig = *state;
    struct kv_machine_stats stats;

    put_keys(rig, "{b}", 4500);
    put_keys(rig, "home/", 4500);
    put_keys(rig, "{c}", 2);
    serve_a_and_c(rig);
    ASK(rig, OK, "key_random { ranges { start: '{' special: 1 served_slots: 1 } }");
    assert_memory_equal(rig->reply->key_random->elements[0].data, "{c}", 3);
    machine_rig_set(&rig->rig, "work-limit", 1000);
    ASK(rig, OK, "count { range { start: 'i' end: '{c}1' served_slots: 1 } }");
    assert_int_equal(rig->reply->count->count, 1);
    ASK(rig, OK, "range { range { start: '{' special: 1 served_slots: 1 } }");
    assert_true(rig->reply->range->n_kvs == 0 && rig->reply->range->more);
    ASK(rig, BUSY, "delete { ranges { start: '{' special: 1 served_slots: 1 } }");
    assert_string_equal(rig->reply->hint->limit, "move");
    kv_machine_stats(rig->rig.machine, &stats);
    assert_int_equal(stats.keyspace.keys[0], 4502);
    assert_int_equal(stats.keyspace.expiring[0], 4502);
    assert_int_equal(own_two(rig, B, C), KV__CODE__BUSY);
}

static void take_piece(void *arg, Kv__RangeResult *result, int64_t revision)
{
    (void)revision;
    assert_int_equal(result->n_kvs, 1);
    assert_memory_equal(result->kvs[0]->key.data, arg, strlen(arg));
}

static void a_stream_ends_when_its_slot_leaves(void **state)
{
    static struct kv_range_stream stream;
    struct access_rig *rig = *state;
    Kv__Request *request = request_of("range { range { special: 3 } }");
    struct kv_slot_set slots = {0};
    char first[] = "{c}0";

    put_keys(rig, "{a}", 3);
    put_keys(rig, "{c}", 3);
    serve_a_and_c(rig);
    kv_slot_set_add(&slots, C);
    request->range->range->slots = owned_bytes(&slots, sizeof slots);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(kv_machine_range_piece(
                             rig->rig.machine, request->range, &stream, 1, take_piece, first, NULL),
                         round == 0 ? 1 : KV_MOVED);
        assert_int_equal(own_two(rig, A, A), KV__CODE__OK);
    }
    kv__request__free_unpacked(request, NULL);
}

static void a_flush_waits_for_the_end_of_a_move(void **state)
{
    struct access_rig *rig = *state;

    become_shard(rig);
    ASK(rig, OK, SHARD_SET(1, "add { number: 2 cluster_id: 2 }"));
    ASK(rig, OK, "delete { ranges " SERVED " }");
    ASK(rig, OK, "move_step { id { sharded_id: 7 source: 1 target: 2 } begin: '@' }");
    ASK(rig, BUSY, "delete { ranges " SERVED " }");
    assert_string_equal(rig->reply->hint->limit, "move");
    ASK(rig, OK, "delete { ranges { special: 3 slots: '@' } }");
}

/* ---------------------------------------------------------------- the map */

static void the_only_shard_counts_in_steps_and_can_go_back(void **state)
{
    struct access_rig *rig = *state;
    uint64_t hash;

    put_keys(rig, "{a}", 9);
    hash = kv_machine_state_hash(rig->rig.machine);
    rig->rig.machine->count_per_entry = 1;
    ASK(rig, OK, SHARD_SET(1, "init " HOMES));
    ASK(rig, OK, SHARD_SET(1, "init " HOMES));
    ASK(rig, CONDITION_FAILED, "shard_set { sharded_id: 8 shard: 1 init { } }");
    ASK(rig, CONDITION_FAILED, SHARD_SET(1, "add { number: 2 }"));
    ASK(rig, BUSY, SHARD_SET(1, "mode: 2"));
    assert_int_equal(kv_machine_next_due_ms(rig->rig.machine), rig->rig.cluster_time_ms);
    machine_rig_reload(&rig->rig);
    assert_true(state_of(rig)->counting);
    become_shard(rig);
    assert_int_equal(state_of(rig)->slot_keys[A], 9);
    ASK(rig, OK, "put { key: 'b' }");
    ASK(rig, INVALID, SHARD_SET(1, "homes { prefixes: '{' }"));
    ASK(rig, OK, SHARD_SET(1, "homes { prefixes: 'b' }"));
    become_shard(rig);
    assert_int_equal(state_of(rig)->slot_keys[KV_HOME_SLOT], 1);
    ASK(rig, OK, "delete { keys: 'b' }");
    ASK(rig, OK, SHARD_SET(1, "mode: 0"));
    ASK(rig, OK, SHARD_SET(1, "mode: 0"));
    assert_null(state_of(rig)->map);
    assert_int_equal(kv_machine_state_hash(rig->rig.machine), hash);
}

static void shard_1_decides_which_shards_there_are(void **state)
{
    struct access_rig *rig = *state;

    become_shard(rig);
    for (int round = 0; round < 2; round++) {
        ASK(rig,
            OK,
            SHARD_SET(1, "add { number: 2 cluster_id: 2 members { client_address: 'x:1' } }"));
    }
    ASK(rig, EXISTS, SHARD_SET(1, "add { number: 2 cluster_id: 3 }"));
    ASK(rig, EXISTS, SHARD_SET(1, "add { number: 3 cluster_id: 2 }"));
    ASK(rig,
        EXISTS,
        SHARD_SET(1, "add { number: 3 cluster_id: 3 members { client_address: 'x:1' } }"));
    ASK(rig, INVALID, SHARD_SET(1, "add { number: 129 }"));
    ASK(rig, INVALID, SHARD_SET(1, "add { number: 3 members { redis_address: 'x\r\n' } }"));
    ASK(rig, INVALID, SHARD_SET(1, "hints { shards { number: 2 } shards { number: 2 } }"));
    ASK(rig, INVALID, SHARD_SET(1, "hints { owners: 'x' }"));
    assert_int_equal(hint_owner(rig, KV_SHARDS_MAX + 1), KV__CODE__INVALID);
    ASK(rig, CONDITION_FAILED, SHARD_SET(2, "hints { }"));
    ASK(rig, CONDITION_FAILED, SHARD_SET(1, "mode: 0"));
    ASK(rig, CONDITION_FAILED, SHARD_SET(1, "homes { }"));
    ASK(rig, OK, SHARD_SET(1, "replace { number: 2 cluster_id: 4 }"));
    machine_rig_pass_time(&rig->rig, 500);
    ASK(rig,
        OK,
        SHARD_SET(1, "by_controller: 1 hints { shards { number: 2 cluster_id: 4 leader_id: 5 } }"));
    machine_rig_pass_time(&rig->rig, 300);
    ASK(rig, OK, SHARD_SET(1, "hints { shards { number: 2 cluster_id: 2 } shards { number: 3 } }"));
    machine_rig_reload(&rig->rig);
    assert_int_equal(state_of(rig)->controller_ago_ms, 300);
    assert_int_equal(state_of(rig)->map->n_shards, 2);
    assert_int_equal(state_of(rig)->map->shards[1]->leader_id, 5);
    ASK(rig, INVALID, SHARD_SET(1, "remove: 1"));
    ASK(rig, OK, SHARD_SET(1, "remove: 2"));
    ASK(rig, OK, SHARD_SET(1, "mode: 0"));
}

static void only_an_empty_cluster_joins_and_leaves(void **state)
{
    struct access_rig *rig = *state;

    ASK(rig, OK, "put { key: 'a' }");
    ASK(rig, CONDITION_FAILED, SHARD_SET(2, "join " HOMES));
    ASK(rig, OK, "delete { keys: 'a' }");
    ASK(rig, OK, "shard_set { at_bootstrap: 1 }");
    assert_int_equal(state_of(rig)->mode, KV__SHARD_MODE__SHARDS_OFF);
    ASK(rig, OK, SHARD_SET(2, "join " HOMES));
    ASK(rig, CONDITION_FAILED, SHARD_SET(3, "join " HOMES));
    ASK(rig, OK, SHARD_SET(2, "repair: '@'"));
    ASK(rig, CONDITION_FAILED, SHARD_SET(2, "leave: 1"));
    ASK(rig, OK, SHARD_SET(2, "repair: ''"));
    ASK(rig, OK, SHARD_SET(2, "leave: 1"));
    ASK(rig, OK, SHARD_SET(2, "leave: 1"));
    machine_rig_reload(&rig->rig);
    ASK(rig, MOVED, "lease_grant { ttl_ms: 60000 }");
    assert_hint(rig, KV_HOME_SLOT, 1);
    ASK(rig, CONDITION_FAILED, SHARD_SET(0, "repair: '@'"));
    ASK(rig, CONDITION_FAILED, SHARD_SET(1, "init " HOMES));
    ASK(rig, OK, SHARD_SET(3, "join " HOMES));
}

static void a_cluster_founded_as_sharded_serves_nothing(void **state)
{
    struct access_rig *rig = *state;

    ASK(rig, OK, "shard_set { at_bootstrap: 1 }");
    machine_rig_reload(&rig->rig);
    ASK(rig, MOVED, "put { key: 'a' }");
    assert_says(rig, "kvctl shard init");
    ASK(rig, OK, SHARD_SET(1, "init " HOMES));
    assert_int_equal(state_of(rig)->mode, KV__SHARD_MODE__SHARDS_ON);
}

static void restore(struct access_rig *rig)
{
    ASK(rig,
        OK,
        "restored { boundary: %llu }",
        (unsigned long long)kv_machine_applied_index(rig->rig.machine));
    machine_rig_reload(&rig->rig);
}

static void leases_wait_for_the_repair(void **state)
{
    struct access_rig *rig = *state;

    become_shard(rig);
    ASK(rig, OK, "lease_grant { lease_id: 5 ttl_ms: 5000 }");
    ASK(rig, OK, "put { key: 'home/a' lease_id: 5 }");
    restore(rig);
    ASK(rig, MOVED, "lease_keep_alive { lease_ids: 5 }");
    machine_rig_pass_time(&rig->rig, 60000);
    restore(rig);
    assert_int_equal(own_two(rig, A, C), KV__CODE__OK);
    machine_rig_pass_time(&rig->rig, 4000);
    ASK(rig, OK, "get { key: 'home/a' }");
    assert_int_equal(own_two(rig, A, C), KV__CODE__OK);
    machine_rig_pass_time(&rig->rig, 2000);
    ASK(rig, NOT_FOUND, "get { key: 'home/a' }");
}

static void a_restored_shard_waits_for_repair_unless_on_trial(void **state)
{
    struct access_rig *rig = *state;

    ASK(rig, OK, SHARD_SET(1, "init " HOMES));
    restore(rig);
    ASK(rig, OK, "put { key: 'a' }");
    ASK(rig, OK, SHARD_SET(1, "mode: 2"));
    restore(rig);
    ASK(rig, MOVED, "get { key: 'a' }");
    assert_hint(rig, A, 0);
    assert_says(rig, "kvctl shard repair");
    ASK(rig, MOVED, "put { key: 'home/a' }");
    ASK(rig, MOVED, "count { range " SERVED " }");
    assert_int_equal(state_of(rig)->hidden_keys, 1);
    assert_int_equal(own_two(rig, A, C), KV__CODE__OK);
    assert_int_equal(state_of(rig)->self->keys, 1);
    ASK(rig, OK, "put { key: 'home/a' }");
    ASK(rig, MOVED, "get { key: 'b' }");
}

/* Only feeds the items: the hashes at the end would refuse any change. */
static int feed(struct kv_slice items)
{
    struct kv_machine_loader *loader;
    struct kv_error error;
    int status;

    assert_int_equal(kv_machine_loader_open(&loader), 0);
    status = kv_machine_loader_feed(loader, items, &error);
    kv_machine_loader_close(loader);
    return status;
}

static void a_damaged_item_of_the_shard_is_refused(void **state)
{
    /* From the start of the value: the mode, the number, a slot's state, a slot's owner. */
    static const size_t places[] = {1, 7, 1000, KV_SLOTS + 1000};
    struct access_rig *rig = *state;
    struct kv_machine_view *view;
    struct kv_buf buf;
    uint8_t *item;

    serve_a_and_c(rig);
    kv_buf_init(&buf, 2 * KV_SNAPSHOT_ITEM_BYTES_MAX);
    assert_int_equal(kv_machine_view_open(rig->rig.machine, &view), 0);
    assert_int_equal(kv_machine_view_read(view, &buf, KV_MIB), 0);
    kv_machine_view_close(rig->rig.machine, view);
    for (item = buf.data; item[0] != KV_ITEM_SHARD;) {
        item += KV_ITEM_HEAD_BYTES + kv_get_u32(item + 4);
    }
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        const uint8_t bits = i < 2 ? 3 : 0xf0;

        assert_int_equal(feed(kv_slice_of(buf.data, buf.size)), 0);
        item[KV_ITEM_HEAD_BYTES + places[i]] ^= bits;
        assert_int_equal(feed(kv_slice_of(buf.data, buf.size)), KV_CORRUPT);
        item[KV_ITEM_HEAD_BYTES + places[i]] ^= bits;
    }
    kv_buf_deinit(&buf);
}

static void the_secrets_of_links_are_hashed_and_read_with_care(void **state)
{
    static const char *const changes[] = {
        "link_offer: '0123456789abcdef0123456789abcdef'", "link_on: 1", "link_replaced: 9"};
    static const size_t counts[] = {offsetof(struct kv_link_state, secrets.n),
                                    offsetof(struct kv_link_state, n_replaced),
                                    offsetof(struct kv_link_state, replaced[0].secrets.n)};
    struct access_rig *rig = *state;
    struct kv_link_state links, read;
    struct kv_slice bytes;

    become_shard(rig);
    for (size_t i = 0; i < 2 * sizeof changes / sizeof changes[0]; i++) {
        const uint64_t hash = rig->rig.machine->store.shards->table->hash;

        ASK(rig, OK, SHARD_SET(1, "%s"), changes[i / 2]);
        assert_int_equal(rig->rig.machine->store.shards->table->hash == hash, i % 2);
    }
    links = rig->rig.machine->store.shards->table->links;
    bytes = kv_link_state_bytes(&links);
    for (size_t size = 1; size <= bytes.size; size++) {
        assert_int_equal(kv_link_state_of(kv_slice_of(&links, size), &read), size == bytes.size);
    }
    assert_memory_equal(&read, &links, sizeof links);
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        ((uint8_t *)&links)[counts[i]] = KV_LINK_SECRETS_MAX + 1;
        assert_false(kv_link_state_of(bytes, &read));
        ((uint8_t *)&links)[counts[i]] = 1;
    }
    ASK(rig, OK, SHARD_SET(1, "mode: 1"));
    assert_true(state_of(rig)->is_linked);
    ASK(rig, OK, SHARD_SET(1, "mode: 0"));
    assert_false(state_of(rig)->is_linked);
    ASK(rig, CONDITION_FAILED, SHARD_SET(1, "%s"), changes[0]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_request_has_its_slot_or_a_reason),
        TEST(a_refusal_names_the_slot_and_the_shard),
        TEST(a_group_has_several_slots_and_a_script_one),
        TEST(a_stamp_keeps_its_answer_when_slots_move),
        TEST(moved_is_kept_without_room_for_answers),
        TEST(a_trial_refuses_nothing_and_reports),
        TEST(many_hidden_keys_cost_bounded_work),
        TEST(a_stream_ends_when_its_slot_leaves),
        TEST(a_flush_waits_for_the_end_of_a_move),
        TEST(the_only_shard_counts_in_steps_and_can_go_back),
        TEST(shard_1_decides_which_shards_there_are),
        TEST(only_an_empty_cluster_joins_and_leaves),
        TEST(a_cluster_founded_as_sharded_serves_nothing),
        TEST(leases_wait_for_the_repair),
        TEST(a_restored_shard_waits_for_repair_unless_on_trial),
        TEST(a_damaged_item_of_the_shard_is_refused),
        TEST(the_secrets_of_links_are_hashed_and_read_with_care),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
