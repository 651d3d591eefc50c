/* Swaps of databases among other writes, against a model of the keys. */
#include "proto/keyspace.h"
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/seeds.h"

enum { DATABASES = 3, NAMES = 6 };

/* A hash, which is large: its fields have long names. */
struct model {
    unsigned n_fields; /* 0: absent */
    bool by_redis;
    int64_t expires_at_ms;
};

static struct access_rig rig;
static struct model keys[DATABASES][NAMES];

static unsigned draw(unsigned below)
{
    return (unsigned)machine_rig_random(&rig.rig, below);
}

/* Name n is n letters long. The key is valid until the next call. */
static ProtobufCBinaryData key_of(unsigned database, unsigned name)
{
    static uint8_t key[] = KV_DATABASE_PREFIX "?kkkkk";

    key[KV_DATABASE_BYTES - 1] = (uint8_t)database;
    if (database > 0) {
        return (ProtobufCBinaryData){KV_DATABASE_BYTES + name, key};
    }
    return name > 0 ? (ProtobufCBinaryData){name, key + KV_DATABASE_BYTES}
                    : machine_rig_bytes(KV_EMPTY_KEY);
}

/* Adds a field to a key, or gives it a ttl. */
static void change_key(void)
{
    const unsigned database = draw(DATABASES), name = draw(NAMES);
    struct model *model = &keys[database][name];
    Kv__Request *request;
    ProtobufCBinaryData *key;

    if (model->n_fields > 0 && model->expires_at_ms == 0 && draw(2)) {
        request = request_of("expire { ttl_ms: 305 }");
        key = &request->expire->key;
        model->expires_at_ms = rig.rig.cluster_time_ms + 305;
    } else {
        request = request_of("hash_set { fields { name: '%02100u' } }", model->n_fields++);
        key = &request->hash_set->key;
    }
    request->by_redis = model->by_redis = draw(2);
    *key = key_of(database, name);
    machine_rig_expect(&rig.rig, request, KV__CODE__OK);
    *key = (ProtobufCBinaryData){0};
    kv__request__free_unpacked(request, NULL);
}

static void swap_in_model(unsigned a, unsigned b)
{
    for (unsigned name = 0; name < NAMES; name++) {
        const struct model of_a = keys[a][name];

        keys[a][name] = keys[b][name];
        keys[b][name] = of_a;
    }
}

/* The second swap finds keys that the first one has written at the same revision. */
static void swap_twice(void)
{
    const unsigned a = draw(DATABASES), b = draw(DATABASES);
    const unsigned c = draw(DATABASES), d = draw(DATABASES);

    EXPECT(&rig,
           NOBODY,
           OK,
           "txn { then { database_swap { first: %u second: %u } } "
           "then { database_swap { first: %u second: %u } } }",
           a,
           b,
           c,
           d);
    swap_in_model(a, b);
    swap_in_model(c, d);
}

static void swap(void)
{
    const unsigned a = draw(DATABASES), b = draw(DATABASES);
    const uint64_t hash = rig.rig.machine->store.state_hash;

    EXPECT(&rig,
           NOBODY,
           NOT_FOUND,
           "txn { then { database_swap { first: %u second: %u } } "
           "then { rename { key: 'absent' to: 'x' } } }",
           a,
           b);
    assert_int_equal(rig.rig.machine->store.state_hash, hash);
    EXPECT(&rig, NOBODY, OK, "by_redis: 1 database_swap { first: %u second: %u }", a, b);
    swap_in_model(a, b);
}

static void check_key(unsigned database, unsigned name)
{
    const ProtobufCBinaryData key = key_of(database, name);
    const struct kv_record *record =
        kv_store_peek(&rig.rig.machine->store, kv_slice_of(key.data, key.len));
    struct model *model = &keys[database][name];

    if (model->expires_at_ms != 0 && model->expires_at_ms < rig.rig.cluster_time_ms) {
        *model = (struct model){0};
    }
    assert_true(!record || record->is_large);
    assert_int_equal(record ? kv_record_elements(record) : 0, model->n_fields);
    assert_int_equal(kv_record_life(record).by_redis, model->by_redis);
    assert_int_equal(kv_record_life(record).expires_at_ms, model->expires_at_ms);
}

static void run_seed(uint64_t seed)
{
    rig = (struct access_rig){0};
    memset(keys, 0, sizeof keys);
    machine_rig_open(&rig.rig, seed);
    rig.rig.is_still = true;
    EXPECT(&rig, NOBODY, INVALID, "database_swap { second: 16 }");
    for (unsigned step = 0; step < 300; step++) {
        if (draw(4) == 0) {
            swap();
        } else if (draw(8) == 0) {
            swap_twice();
        } else {
            change_key();
        }
        machine_rig_pass_time(&rig.rig, 10);
        if (draw(20) == 0) {
            machine_rig_reload(&rig.rig);
        } else if (draw(20) == 0) {
            (void)send_as(
                &rig,
                NOBODY,
                request_of("compact { revision: %d }", (int)rig.rig.machine->store.revision));
        }
        for (unsigned i = 0; i < DATABASES * NAMES; i++) {
            check_key(i / NAMES, i % NAMES);
        }
    }
    access_rig_close(&rig);
}

static void keys_keep_their_elements_expiry_and_origin(void **state)
{
    (void)state;
    kv_test_each_seed(4, run_seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_keep_their_elements_expiry_and_origin),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
