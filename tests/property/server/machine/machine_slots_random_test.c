/* Ranges that list slots, against a model, while keys change and slots come and go. */
#include "proto/bytes.h"
#include "server/machine/events/events.h"
#include "tests/support/c/machine/slots_rig.h"
#include "tests/support/c/rnd.h"
#include "tests/support/c/seeds.h"

enum { KEYS = 60, STEPS = 150 };

/* A set of keys has a bit for each. */
struct world {
    struct access_rig rig;
    char keys[KEYS + 1][16]; /* ascending; the last is only an end */
    unsigned slots[KEYS];
    struct kv_slot_set served;
    uint64_t live, past;
    int64_t past_revision;
};

struct question {
    char range[96];
    bool is_listed;
    struct kv_slot_set slots;
    uint64_t keys; /* of the range and its slots */
};

static uint64_t keys_of(const struct world *world, const struct kv_slot_set *slots)
{
    uint64_t keys = 0;

    for (unsigned i = 0; i < KEYS; i++) {
        keys |= (uint64_t)kv_slot_set_has(slots, world->slots[i]) << i;
    }
    return keys;
}

static uint64_t bit_of(const struct world *world, ProtobufCBinaryData key)
{
    for (unsigned i = 0; i < KEYS; i++) {
        if (kv_slice_equal(kv_slice_str(world->keys[i]), kv_slice_of_proto(key))) {
            return UINT64_C(1) << i;
        }
    }
    abort();
}

static void draw_question(const struct world *world, struct question *ret_question)
{
    const uint64_t first = rnd(2) * rnd(KEYS), end = KEYS - rnd(2) * rnd(KEYS - first);

    *ret_question = (struct question){.is_listed = rnd(2)};
    for (unsigned i = 0; i < KEYS; i++) {
        if (kv_slot_set_has(&world->served, world->slots[i]) &&
            (!ret_question->is_listed || rnd(world->slots[i] == KV_HOME_SLOT ? 30 : 2) == 0)) {
            kv_slot_set_add(&ret_question->slots, world->slots[i]);
        }
    }
    ret_question->keys =
        keys_of(world, &ret_question->slots) & ((UINT64_C(1) << end) - (UINT64_C(1) << first));
    (void)snprintf(ret_question->range,
                   sizeof ret_question->range,
                   "{ start: '%s' end: '%s' served_slots: %d }",
                   world->keys[first],
                   world->keys[end],
                   !ret_question->is_listed);
}

static void list_slots(const struct question *question, Kv__KeyRange *range)
{
    if (question->is_listed) {
        range->slots = owned_bytes(&question->slots, sizeof question->slots);
    }
}

static const Kv__Reply *
ask(struct world *world, const struct question *question, Kv__Request *request, Kv__KeyRange *range)
{
    list_slots(question, range);
    assert_int_equal(send_as(&world->rig, ADMIN, request), KV__CODE__OK);
    return world->rig.reply;
}

static void check_reads(struct world *world, const struct question *question, bool is_past)
{
    const long long revision = is_past ? world->past_revision : 0;
    const uint64_t expected = question->keys & (is_past ? world->past : world->live);
    const int n = __builtin_popcountll(expected);
    Kv__Request *request =
        request_of("range { range %s at_revision: %lld descending: %d order_by: %d }",
                   question->range,
                   revision,
                   (int)rnd(2),
                   (int)rnd(2));
    const Kv__Reply *reply = ask(world, question, request, request->range->range);
    uint64_t found = 0;

    for (size_t i = 0; i < reply->range->n_kvs; i++) {
        found += bit_of(world, reply->range->kvs[i]->key);
    }
    assert_int_equal(found, expected);
    request = request_of(
        "range { range %s at_revision: %lld limit: 1 with_total: 1 }", question->range, revision);
    assert_int_equal(ask(world, question, request, request->range->range)->range->total, n);
    request = request_of("count { range %s at_revision: %lld }", question->range, revision);
    assert_int_equal(ask(world, question, request, request->count->range)->count->count, n);
    if (!is_past) {
        request = request_of("key_random { ranges %s }", question->range);
        reply = ask(world, question, request, request->key_random->ranges[0]);
        assert_int_equal(reply->key_random->n_elements, n > 0);
        assert_true(n == 0 || (expected & bit_of(world, reply->key_random->elements[0])));
    }
}

struct watching {
    const struct world *world;
    struct kv_event_query query;
    uint64_t keys;
};

static void check_event(void *arg, const struct kv_machine_event *event)
{
    const struct watching *watching = arg;

    assert_int_equal(kv_event_passes(event, &watching->query),
                     (watching->keys & bit_of(watching->world, kv_proto_of_slice(event->key))) !=
                         0);
}

static void check_events(struct world *world, const struct question *question)
{
    static uint8_t memory[KV_EVENT_QUERY_MEMORY_BYTES];
    Kv__Request *request = request_of("watch { range %s }", question->range);
    struct watching watching = {.world = world, .keys = keys_of(world, &question->slots)};

    list_slots(question, request->watch->range);
    kv_event_query_of(request->watch, memory, &watching.query);
    kv_machine_each_event(world->rig.rig.machine, world->past_revision + 1, check_event, &watching);
    kv__request__free_unpacked(request, NULL);
}

/* A slot that comes back is empty, and so is all of its past that can be read. */
static void change_slots(struct world *world)
{
    const bool gains = rnd(3) == 0;
    struct kv_slot_set slots = {0};
    Kv__Code code;

    kv_slot_set_add(&slots, KV_HOME_SLOT);
    for (unsigned i = 0; i < KEYS; i++) {
        if (gains || (kv_slot_set_has(&world->served, world->slots[i]) && rnd(3) > 0)) {
            kv_slot_set_add(&slots, world->slots[i]);
        }
    }
    code = own_slots(&world->rig, &slots);
    assert_true(code == KV__CODE__OK || (gains && code == KV__CODE__BUSY));
    world->served = code == KV__CODE__OK ? slots : world->served;
    world->live &= keys_of(world, &world->served);
    world->past &= keys_of(world, &world->served);
}

static void put_key(struct world *world, uint64_t i)
{
    const bool is_served = kv_slot_set_has(&world->served, world->slots[i]);

    assert_int_equal(send_as(&world->rig, ADMIN, request_of("put { key: '%s' }", world->keys[i])),
                     is_served ? KV__CODE__OK : KV__CODE__MOVED);
    world->live |= (uint64_t)is_served << i;
}

static void step(struct world *world)
{
    const uint64_t choice = rnd(30);
    struct question question;

    draw_question(world, &question);
    if (choice == 0 || world->past_revision < kv_machine_oldest_revision(world->rig.rig.machine)) {
        world->past_revision = kv_machine_revision(world->rig.rig.machine);
        world->past = world->live;
    }
    check_reads(world, &question, false);
    check_reads(world, &question, true);
    check_events(world, &question);
    if (choice == 1) {
        Kv__Request *request = request_of("delete { ranges %s }", question.range);
        const Kv__Reply *reply = ask(world, &question, request, request->delete_->ranges[0]);

        assert_int_equal(reply->delete_->deleted,
                         __builtin_popcountll(world->live & question.keys));
        world->live &= ~question.keys;
    } else if (choice == 2) {
        machine_rig_reload(&world->rig.rig);
    } else if (choice < 7) {
        change_slots(world);
    } else {
        put_key(world, rnd(KEYS));
    }
}

static void run(uint64_t seed)
{
    static const char *const prefixes[] = {"a", "home/0", "home/1", "k", "z", "{t}", "~"};
    struct world world = {0};

    rnd_seed(seed);
    access_rig_open(&world.rig, seed);
    for (unsigned i = 0; i <= KEYS; i++) {
        (void)snprintf(world.keys[i], sizeof world.keys[i], "%s%u", prefixes[i / 10], i % 10);
    }
    for (unsigned i = 0; i < KEYS; i++) {
        world.slots[i] = strchr("hz", world.keys[i][0]) ? KV_HOME_SLOT
                                                        : kv_slot_hash(kv_slice_str(world.keys[i]));
        kv_slot_set_add(&world.served, world.slots[i]);
        put_key(&world, rnd(i + 1));
    }
    /* Keys change on both sides of the cursor. The rig counts them again after each write. */
    world.rig.rig.machine->count_per_entry = 2;
    ASK(&world.rig, OK, SHARD_SET(1, "init " HOMES));
    for (unsigned i = 0; i < KEYS; i++) {
        put_key(&world, rnd(KEYS));
    }
    become_shard(&world.rig);
    for (unsigned i = 0; i < STEPS; i++) {
        step(&world);
    }
    access_rig_close(&world.rig);
}

static void ranges_have_the_keys_of_their_slots(void **state)
{
    (void)state;
    kv_test_each_seed(8, run);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(ranges_have_the_keys_of_their_slots)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
