#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/random.h"
#include "tests/support/c/request.h"

#include "common/limits.h"
#include "server/machine/machine.h"
#include "server/machine/memory.h"
#include "server/machine/prefetch.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/state/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { DEFRAG_WORK = 1500, PACK_WORK_MAX = 8000 };

/* What the machine answers borrows its memory: a copy by way of the wire. */
static void capture(void *arg, Kv__Reply *reply)
{
    Kv__Reply **ret_reply = arg;
    size_t size = kv__reply__get_packed_size(reply);
    uint8_t *packed = malloc(size + 1);

    kv__reply__pack(reply, packed);
    *ret_reply = kv__reply__unpack(NULL, size, packed);
    free(packed);
}

/* That a reader stays open. */
enum { HELD_ENTRIES = 20 };

void machine_rig_open(struct machine_rig *rig, uint64_t seed)
{
    *rig = (struct machine_rig){.cluster_time_ms = 1000,
                                .random_state = kv_test_random_start(seed),
                                .version = KV_MACHINE_VERSION,
                                .checks = true};
    assert_int_equal(kv_machine_open(&rig->machine), 0);
    rig->machine->store.history.chunk_bits = 1 + (unsigned)((seed + 3) % 6);
    rig->machine->store.copies.is_sparing = seed % 2 == 1;
}

static void assert_same_reply(const Kv__Reply *a, const Kv__Reply *b)
{
    const size_t size = kv__reply__get_packed_size(a);
    uint8_t *packed_a = malloc(size + 1);
    uint8_t *packed_b = malloc(size + 1);

    assert_int_equal(kv__reply__get_packed_size(b), size);
    kv__reply__pack(a, packed_a);
    kv__reply__pack(b, packed_b);
    assert_memory_equal(packed_a, packed_b, size);
    free(packed_a);
    free(packed_b);
}

static void release_held(struct machine_rig *rig)
{
    struct machine_rig_held *held = &rig->held;
    Kv__Reply *reply = NULL;

    if (held->reader) {
        kv_machine_reader_read(held->reader, held->request, capture, &reply);
        assert_same_reply(reply, held->reply);
        kv__reply__free_unpacked(reply, NULL);
        kv__reply__free_unpacked(held->reply, NULL);
        kv__request__free_unpacked(held->request, NULL);
        kv_machine_reader_close(rig->machine, held->reader);
        held->reader = NULL;
    }
}

void machine_rig_close(struct machine_rig *rig)
{
    release_held(rig);
    kv_machine_close(rig->machine);
    rig->machine = NULL;
}

uint64_t machine_rig_random(struct machine_rig *rig, uint64_t below)
{
    return kv_test_random_below(&rig->random_state, below);
}

/* Draws nothing from the test's own random numbers. */
static void pack_by_chance(struct machine_rig *rig)
{
    uint64_t state = kv_test_random_start(rig->random_state + rig->log_index);

    rig->machine->store.sweep.is_eager = true;
    if (!rig->is_loose && kv_test_random_below(&state, 3) > 0) {
        (void)kv_machine_pack(rig->machine, kv_test_random_below(&state, PACK_WORK_MAX));
    }
}

static void apply(struct machine_rig *rig, Kv__Request *request, Kv__Reply **ret_reply)
{
    rig->log_index++;
    assert_int_equal(
        kv_machine_begin(rig->machine, rig->log_index, rig->version, rig->cluster_time_ms), 0);
    if (request) {
        kv_machine_prefetch(rig->machine, &(const Kv__Request *){request}, 1);
        kv_machine_execute(rig->machine, request, capture, ret_reply);
    }
    kv_machine_end(rig->machine);
    if (rig->log_index >= rig->held.until_index) {
        release_held(rig);
    }
    pack_by_chance(rig);
    /* Records move between any two entries, in walks that span several. */
    rig->machine->store.slabs.defrag.moves_all = true;
    (void)kv_machine_defragment(rig->machine, DEFRAG_WORK);
    if (rig->checks) {
        kv_machine_check_invariants(rig->machine);
    }
}

Kv__Reply *machine_rig_write(struct machine_rig *rig, Kv__Request *request)
{
    Kv__Reply *reply = NULL;

    if (!rig->is_still) {
        rig->cluster_time_ms += (int64_t)machine_rig_random(rig, 3);
    }
    apply(rig, request, &reply);
    assert_non_null(reply);
    return reply;
}

/* Members by lot: other ones each time. */
static bool draws(const Kv__Request *request)
{
    const Kv__Txn *txn = request->command_case == KV__REQUEST__COMMAND_TXN ? request->txn : NULL;
    bool found = request->command_case == KV__REQUEST__COMMAND_SET_RANDOM ||
                 request->command_case == KV__REQUEST__COMMAND_KEY_RANDOM;

    for (size_t i = 0; txn && i < txn->n_then; i++) {
        found = found || draws(txn->then[i]);
    }
    for (size_t i = 0; txn && i < txn->n_otherwise; i++) {
        found = found || draws(txn->otherwise[i]);
    }
    return found;
}

static Kv__Request *copy_request(const Kv__Request *request)
{
    const size_t size = kv__request__get_packed_size(request);
    uint8_t *packed = malloc(size + 1);
    Kv__Request *copy;

    kv__request__pack(request, packed);
    copy = kv__request__unpack(NULL, size, packed);
    free(packed);
    return copy;
}

Kv__Reply *machine_rig_read(struct machine_rig *rig, Kv__Request *request)
{
    struct kv_machine_reader *reader = NULL;
    Kv__Reply *read = NULL, *reply = NULL, *tried = NULL;

    if (kv_command_classify(request) != KV_COMMAND_READ || !kv_machine_reader_can(request)) {
        kv_machine_read(rig->machine, request, capture, &reply);
        return reply;
    }
    assert_int_equal(kv_machine_reader_open(rig->machine, request->identity, &reader), 0);
    if (request->command_case == KV__REQUEST__COMMAND_KEY_HISTORY) {
        kv_machine_reader_add_dates(rig->machine, reader);
    }
    kv_machine_reader_read(reader, request, capture, &read);
    kv_machine_read(rig->machine, request, capture, &reply);
    /* It has no event log to find old versions by, and passes over more of them. */
    if (read->code != KV__CODE__TOO_LARGE && !draws(request)) {
        assert_same_reply(read, reply);
    }
    if (!draws(request) && kv_machine_try_read(rig->machine, request, 3, capture, &tried)) {
        assert_same_reply(tried, reply);
        kv__reply__free_unpacked(tried, NULL);
    }
    if (rig->checks && !rig->held.reader && !draws(request)) {
        rig->held = (struct machine_rig_held){
            reader, copy_request(request), read, rig->log_index + HELD_ENTRIES};
        return reply;
    }
    kv_machine_reader_close(rig->machine, reader);
    kv__reply__free_unpacked(read, NULL);
    return reply;
}

void machine_rig_expect(struct machine_rig *rig, Kv__Request *request, Kv__Code code)
{
    Kv__Reply *reply = kv_command_classify(request) == KV_COMMAND_READ
                           ? machine_rig_read(rig, request)
                           : machine_rig_write(rig, request);

    if (reply->code != code) {
        print_error("code %d, not %d: %s\n", (int)reply->code, (int)code, reply->message);
    }
    assert_int_equal(reply->code, code);
    kv__reply__free_unpacked(reply, NULL);
}

void machine_rig_refuse(struct machine_rig *rig, Kv__Request *request, Kv__Code code)
{
    uint64_t hash = kv_machine_state_hash(rig->machine);
    int64_t revision = kv_machine_revision(rig->machine);

    machine_rig_expect(rig, request, code);
    assert_int_equal(kv_machine_state_hash(rig->machine), hash);
    assert_int_equal(kv_machine_revision(rig->machine), revision);
}

void machine_rig_put_string(struct machine_rig *rig, const char *key)
{
    Kv__Put put = KV__PUT__INIT;
    Kv__Request request = request_for(&put);

    put.key = machine_rig_bytes(key);
    machine_rig_expect(rig, &request, KV__CODE__OK);
}

void machine_rig_set(struct machine_rig *rig, const char *setting, uint64_t value)
{
    Kv__ConfigSet command = KV__CONFIG_SET__INIT;
    Kv__Request request = request_for(&command);

    command.name = (char *)(uintptr_t)setting;
    command.value = value;
    machine_rig_expect(rig, &request, KV__CODE__OK);
}

void machine_rig_pass_time(struct machine_rig *rig, int64_t ms)
{
    rig->cluster_time_ms += ms;
    apply(rig, NULL, NULL);
}

static void write_snapshot(struct kv_machine *machine, struct kv_buf *buf)
{
    struct kv_machine_view *view;

    kv_buf_init(buf, 1024 * KV_MIB);
    assert_int_equal(kv_machine_view_open(machine, &view), 0);
    while (kv_machine_view_read(view, buf, buf->size + 4096) == 1) {
    }
    kv_machine_view_close(machine, view);
}

static struct kv_machine *load(const struct kv_buf *bytes)
{
    struct kv_machine_loader *loader;
    struct kv_machine *loaded = NULL;
    struct kv_error error = {0};
    int status;

    assert_int_equal(kv_machine_loader_open(&loader), 0);
    status = kv_machine_loader_feed(loader, kv_slice_of(bytes->data, bytes->size), &error);
    if (status == 0) {
        status = kv_machine_loader_finish(loader, &loaded, &error);
    }
    if (status != 0) {
        print_error("%s\n", error.message);
    }
    assert_int_equal(status, 0);
    kv_machine_loader_close(loader);
    return loaded;
}

void machine_rig_copy(struct machine_rig *rig, struct machine_rig *ret_copy)
{
    struct kv_buf bytes;

    write_snapshot(rig->machine, &bytes);
    *ret_copy = *rig;
    ret_copy->machine = load(&bytes);
    ret_copy->held = (struct machine_rig_held){0};
    kv_buf_deinit(&bytes);
}

void machine_rig_reload(struct machine_rig *rig)
{
    struct kv_machine *loaded;
    struct kv_buf first, second;

    release_held(rig);
    write_snapshot(rig->machine, &first);
    loaded = load(&first);
    kv_machine_check_invariants(loaded);
    assert_int_equal(kv_machine_state_hash(loaded), kv_machine_state_hash(rig->machine));
    write_snapshot(loaded, &second);
    assert_int_equal(first.size, second.size);
    assert_memory_equal(first.data, second.data, first.size);
    kv_buf_deinit(&first);
    kv_buf_deinit(&second);
    kv_machine_close(rig->machine);
    rig->machine = loaded;
}
