#include "tests/support/c/machine/collection_model.h"

#include "tests/support/c/request.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { SEEDS = 12, RELOAD_STEPS = 40, PASS_STEPS = 30, PASS_MS = 400000 };

struct machine_rig model_rig;
int64_t model_revision;

static const struct model_type *type;
static uint8_t *states; /* by revision, then by key */
static Kv__Reply *last_reply;

unsigned model_choose(unsigned below)
{
    return (unsigned)machine_rig_random(&model_rig, below);
}

int64_t model_choose_revision(void)
{
    const int64_t oldest = kv_machine_oldest_revision(model_rig.machine);

    return oldest + model_choose((unsigned)(model_revision - oldest) + 1);
}

ProtobufCBinaryData model_key(unsigned key)
{
    static const char *const texts[MODEL_KEYS_MAX] = {"key/a", "key/b", "key/c", "key/d"};

    return machine_rig_bytes(texts[key]);
}

void *model_at(int64_t at, unsigned key)
{
    return states + ((size_t)at * type->n_keys + key) * type->state_bytes;
}

void *model_next(unsigned key)
{
    memcpy(model_at(model_revision + 1, 0),
           model_at(model_revision, 0),
           type->n_keys * type->state_bytes);
    return model_at(model_revision + 1, key);
}

static const Kv__Reply *keep(Kv__Reply *reply, Kv__Code code)
{
    kv__reply__free_unpacked(last_reply, NULL);
    last_reply = reply;
    if (reply->code != code) {
        fail_msg("code %d, not %d: %s", (int)reply->code, (int)code, reply->message);
    }
    return reply;
}

const Kv__Reply *model_write(void *command, Kv__Code code, bool changes)
{
    const uint64_t hash = kv_machine_state_hash(model_rig.machine);
    Kv__Request request = request_for(command);
    const Kv__Reply *reply;

    assert_int_equal(kv_command_classify(&request), KV_COMMAND_WRITE);
    reply = keep(machine_rig_write(&model_rig, &request), code);
    model_revision += changes;
    assert_int_equal(reply->revision, model_revision);
    assert_int_equal(kv_machine_revision(model_rig.machine), model_revision);
    assert_true(changes || hash == kv_machine_state_hash(model_rig.machine));
    return reply;
}

const Kv__Reply *model_read(void *command, int64_t at, Kv__Code code)
{
    const bool has_expired = at > 0 && at < kv_machine_oldest_revision(model_rig.machine);
    Kv__Request request = request_for(command);
    const Kv__Reply *reply;

    assert_int_equal(kv_command_classify(&request), KV_COMMAND_READ);
    reply = keep(machine_rig_read(&model_rig, &request), has_expired ? KV__CODE__COMPACTED : code);
    return has_expired ? NULL : reply;
}

void model_delete(unsigned key, bool exists)
{
    ProtobufCBinaryData name = model_key(key);
    Kv__Delete command = KV__DELETE__INIT;

    memset(model_next(key), 0, type->state_bytes);
    command.n_keys = 1;
    command.keys = &name;
    (void)model_write(&command, KV__CODE__OK, exists);
}

void model_check(int64_t at)
{
    for (unsigned key = 0; key < type->n_keys; key++) {
        type->check(key, at);
    }
}

static void run_seed(uint64_t seed)
{
    machine_rig_open(&model_rig, seed);
    machine_rig_put_string(&model_rig, MODEL_STRING_KEY);
    model_revision = kv_machine_revision(model_rig.machine);
    states = calloc((size_t)model_revision + type->n_steps + 1, type->n_keys * type->state_bytes);
    assert_non_null(states);
    type->begin(seed);
    for (unsigned i = 0; i < type->n_steps; i++) {
        type->step();
        model_check(1 + model_choose((unsigned)model_revision));
        if (model_choose(RELOAD_STEPS) == 0) {
            machine_rig_reload(&model_rig);
        }
        if (seed % 2 == 0 && model_choose(PASS_STEPS) == 0) {
            machine_rig_pass_time(&model_rig, PASS_MS);
        }
    }
    for (int64_t at = 1; at <= model_revision; at++) {
        model_check(at);
    }
    machine_rig_close(&model_rig);
    free(states);
}

void model_run(const struct model_type *tested)
{
    type = tested;
    kv_test_each_seed(SEEDS, run_seed);
    kv__reply__free_unpacked(last_reply, NULL);
    last_reply = NULL;
}
