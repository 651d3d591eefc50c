/* A reader answers on a thread of its own while commands change, delete and free all that it reads.
 * Whether both touch the same memory shows in the preset tsan. */
#include "common/limits.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 400, MEMBERS = 600, READS = 5, ROUNDS = 20 };

struct packed {
    uint8_t *bytes;
    size_t size;
    Kv__Code code;
};

/* What the thread is given, and what it has answered. */
struct reading {
    struct kv_machine_reader *reader;
    Kv__Request *requests[READS];
    struct packed replies[READS];
    atomic_bool is_done;
};

static struct machine_rig rig;
static struct kv_arena reads, writes;

static void pack(void *arg, Kv__Reply *reply)
{
    struct packed *packed = arg;

    packed->code = reply->code;
    packed->size = kv__reply__get_packed_size(reply);
    packed->bytes = malloc(packed->size + 1);
    if (packed->bytes) {
        kv__reply__pack(reply, packed->bytes);
    }
}

static void *read_all(void *arg)
{
    struct reading *reading = arg;

    for (unsigned i = 0; i < READS; i++) {
        kv_machine_reader_read(reading->reader, reading->requests[i], pack, &reading->replies[i]);
    }
    atomic_store(&reading->is_done, true);
    return NULL;
}

/* By score: from the index that has no history. */
static Kv__Request *call_best(const char *key)
{
    Kv__ZSetSpan__Scores *all = kv_arena_alloc(&reads, sizeof *all);
    Kv__ZSetSpan *span = kv_arena_alloc(&reads, sizeof *span);
    Kv__ZSetRange *range = kv_arena_alloc(&reads, sizeof *range);
    Kv__Request *request = kv_arena_alloc(&reads, sizeof *request);

    kv__zset_span__scores__init(all);
    kv__zset_span__init(span);
    span->scores = all;
    span->span_case = KV__ZSET_SPAN__SPAN_SCORES;
    kv__zset_range__init(range);
    range->span = span;
    range->key = machine_rig_bytes(key);
    range->descending = true;
    kv__request__init(request);
    request->command_case = KV__REQUEST__COMMAND_ZSET_RANGE;
    request->zset_range = range;
    return request;
}

static void write_one(Kv__Request *request)
{
    machine_rig_expect(&rig, request, KV__CODE__OK);
    kv_arena_reset(&writes);
}

static void fill(unsigned round)
{
    char text[32];

    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];

        (void)snprintf(key, sizeof key, "key%03u", i);
        (void)snprintf(text, sizeof text, "%u of round %u", i, round);
        write_one(call_put(&writes, key, text));
    }
    write_one(call_hash_set(&writes, "hash", 0, MEMBERS, text));
    write_one(call_set_add(&writes, "set", 0, MEMBERS));
    write_one(call_zset_add(&writes, "zset", 0, MEMBERS));
}

/* Takes away everything, history included, so that its memory is free for what comes next. */
static void replace_all(unsigned round)
{
    write_one(call_hash_delete(&writes, "hash", 0, MEMBERS / 2));
    write_one(call_set_remove(&writes, "set", 0, MEMBERS / 2));
    write_one(call_zset_pop(&writes, "zset", MEMBERS / 2));
    write_one(call_delete_prefix(&writes, ""));
    write_one(call_compact(&writes, kv_machine_revision(rig.machine)));
    fill(round);
}

static void a_reader_is_undisturbed(void **state)
{
    (void)state;
    machine_rig_open(&rig, 1);
    rig.checks = false;
    kv_arena_init(&reads, KV_MIB);
    kv_arena_init(&writes, KV_MIB);
    fill(0);
    for (unsigned round = 1; round <= ROUNDS; round++) {
        struct reading reading = {.requests = {call_range(&reads, "", 0),
                                               call_hash_get_all(&reads, "hash", 0),
                                               call_set_members(&reads, "set"),
                                               call_best("zset"),
                                               call_key_history(&reads, "key007", 0, 0)}};
        struct packed expected[READS];
        pthread_t thread;

        for (unsigned i = 0; i < READS; i++) {
            kv_machine_read(rig.machine, reading.requests[i], pack, &expected[i]);
            assert_int_equal(expected[i].code, KV__CODE__OK);
        }
        assert_int_equal(kv_machine_reader_open(rig.machine, 0, &reading.reader), 0);
        assert_int_equal(pthread_create(&thread, NULL, read_all, &reading), 0);
        do {
            replace_all(round);
        } while (!atomic_load(&reading.is_done));
        assert_int_equal(pthread_join(thread, NULL), 0);
        kv_machine_reader_close(rig.machine, reading.reader);
        for (unsigned i = 0; i < READS; i++) {
            assert_int_equal(reading.replies[i].size, expected[i].size);
            assert_memory_equal(reading.replies[i].bytes, expected[i].bytes, expected[i].size);
            free(reading.replies[i].bytes);
            free(expected[i].bytes);
        }
        kv_arena_reset(&reads);
    }
    kv_arena_deinit(&reads);
    kv_arena_deinit(&writes);
    machine_rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_reader_is_undisturbed)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
