/* Logs that the machines of the releases have run, and what came of them (tests/fixtures/COMMIT):
 * today's gives the same replies, state hashes and snapshots, and goes on from those of then. */
#include "common/crc32c.h"
#include "common/limits.h"
#include "proto/entry.h"
#include "server/machine/machine.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/state/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct recording {
    const char *name;
    uint32_t version; /* of the machine, at the end */
};

static const struct recording recordings[] = {
    {"a35bb3f/random", 1},
    {"a35bb3f/one", 1},
    {"1e0d0cec/random", 10},
    {"1e0d0cec/one", 10},
    {"1e0d0cec/ports", 10},
    {"7a33d8d1/random", 11},
    {"7a33d8d1/one", 11},
    {"7a33d8d1/ports", 11},
    {"7a33d8d1/shard1", 11},
    {"7a33d8d1/shard2", 11},
    {"2c9bc3db/random", 12},
    {"2c9bc3db/one", 12},
    {"2c9bc3db/ports", 12},
    {"2c9bc3db/shard1", 12},
    {"2c9bc3db/shard2", 12},
    {"2c9bc3db/tables", 12},
    {"2c9bc3db/bounds", 12},
};
enum { N_RECORDINGS = sizeof recordings / sizeof recordings[0] };

struct log {
    const struct recording *recording;
    struct kv_machine *machine;
    struct kv_buf entries;
    struct kv_slice left;
    FILE *results;
    uint64_t index;
    uint32_t crc; /* of the replies of this entry */
    bool is_judged;
};

static struct kv_buf read_file(const char *name, const char *suffix)
{
    char path[4096];
    struct kv_buf bytes;
    FILE *file;
    size_t n;

    snprintf(path, sizeof path, "%s/%s.%s", KV_RELEASED_DIR, name, suffix);
    file = fopen(path, "rb");
    if (!file) {
        fail_msg("%s is not there: configure the build again", path);
    }
    kv_buf_init(&bytes, 16 * KV_MIB);
    do {
        uint8_t *p = kv_buf_reserve(&bytes, 65536);

        assert_non_null(p);
        n = fread(p, 1, 65536, file);
        bytes.size += n;
    } while (n > 0);
    fclose(file);
    assert_true(bytes.size > 0);
    return bytes;
}

/* Without the text, as record.c did it: that of stamped writes is in the state hash. */
static void add_reply(struct log *log, const Kv__Reply *reply)
{
    Kv__Reply silent = *reply;
    uint8_t *packed;
    size_t size;

    silent.message = (char *)(uintptr_t) "";
    size = kv__reply__get_packed_size(&silent);
    packed = malloc(size + 1);
    assert_non_null(packed);
    kv__reply__pack(&silent, packed);
    log->crc = kv_crc32c(packed, size, log->crc);
    free(packed);
}

static void on_reply(void *arg, Kv__Reply *reply)
{
    add_reply(arg, reply);
}

static void on_wake(void *arg, void *tag, Kv__Reply *reply)
{
    (void)tag;
    add_reply(arg, reply);
}

static void log_open(struct log *log, const struct recording *recording)
{
    const char *name = recording->name;
    char path[4096];

    *log = (struct log){.recording = recording, .entries = read_file(name, "log")};
    log->left = kv_slice_of(log->entries.data, log->entries.size);
    snprintf(path, sizeof path, "%s/%s.results", KV_RELEASED_DIR, name);
    log->results = fopen(path, "r");
    assert_non_null(log->results);
    assert_int_equal(kv_machine_open(&log->machine), 0);
    kv_machine_on_wake(log->machine, on_wake, log);
}

static void log_close(struct log *log)
{
    kv_machine_close(log->machine);
    kv_buf_deinit(&log->entries);
    fclose(log->results);
}

static void apply(struct log *log, struct kv_slice entry)
{
    struct kv_entry_reader reader;
    struct kv_slice bytes;

    assert_int_equal(kv_entry_read_head(entry, &reader), 0);
    assert_int_equal(
        kv_machine_begin(log->machine, log->index, reader.machine_version, reader.cluster_time_ms),
        0);
    while (kv_entry_read_request(&reader, &bytes) == 1) {
        Kv__Request *request = kv__request__unpack(NULL, bytes.size, bytes.data);

        assert_non_null(request);
        if (!kv_machine_execute(log->machine, request, on_reply, log) && request->session) {
            kv_machine_tag_waiter(log->machine, request->session, log);
        }
        /* It decides where a script is stopped. */
        if (request->command_case == KV__REQUEST__COMMAND_SCRIPT) {
            uint8_t work[8];

            kv_put_u64(work, log->machine->store.work);
            log->crc = kv_crc32c(work, sizeof work, log->crc);
        }
        kv__request__free_unpacked(request, NULL);
    }
    kv_machine_end(log->machine);
}

/* Of the results: "CRC", "CRC HASH", or "end HASH" behind the last entry. */
static void judge(struct log *log, const char *what)
{
    char line[64], is[64];
    char *hash;

    assert_non_null(fgets(line, sizeof line, log->results));
    hash = strchr(line, ' ');
    snprintf(is, sizeof is, "%s\n", what);
    if (hash) {
        snprintf(is,
                 sizeof is,
                 "%s %016llx\n",
                 what,
                 (unsigned long long)kv_machine_state_hash(log->machine));
    }
    if (log->is_judged && strcmp(line, is) != 0) {
        fail_msg("%s, entry %llu: replies, work of scripts and state hash were %sand are %s: "
                 "machine version %u must give the same for ever",
                 log->recording->name,
                 (unsigned long long)log->index,
                 line,
                 is,
                 log->recording->version);
    }
}

/* Up to the entry, or to the end. */
static void run(struct log *log, uint64_t last)
{
    char crc[16];

    while (log->left.size > 0 && log->index < last) {
        uint32_t size = kv_get_u32(log->left.data);

        log->index++;
        log->crc = 0;
        if (size > 0) {
            apply(log, kv_slice_of(log->left.data + 4, size));
        }
        log->left = kv_slice_of(log->left.data + 4 + size, log->left.size - 4 - size);
        snprintf(crc, sizeof crc, "%08x", log->crc);
        judge(log, crc);
    }
}

static struct kv_buf snapshot_of(struct kv_machine *machine)
{
    struct kv_machine_view *view;
    struct kv_buf bytes;

    kv_buf_init(&bytes, 256 * KV_MIB);
    assert_int_equal(kv_machine_view_open(machine, &view), 0);
    while (kv_machine_view_read(view, &bytes, bytes.size + 4096) == 1) {
    }
    kv_machine_view_close(machine, view);
    return bytes;
}

static struct kv_machine *load(const struct kv_buf *bytes)
{
    struct kv_machine_loader *loader;
    struct kv_machine *machine = NULL;
    struct kv_error error = {.message = ""};

    assert_int_equal(kv_machine_loader_open(&loader), 0);
    if (kv_machine_loader_feed(loader, kv_slice_of(bytes->data, bytes->size), &error) != 0 ||
        kv_machine_loader_finish(loader, &machine, &error) != 0) {
        fail_msg("%s", error.message);
    }
    kv_machine_loader_close(loader);
    return machine;
}

static void same_bytes(const struct kv_buf *is, const struct kv_buf *was)
{
    assert_int_equal(is->size, was->size);
    assert_memory_equal(is->data, was->data, was->size);
}

/* Members of either version read one another's snapshots, as long as the older one is active. */
static void end(struct log *log)
{
    struct kv_buf was = read_file(log->recording->name, "state");
    struct kv_buf is = snapshot_of(log->machine);
    struct kv_machine *loaded = load(&was);

    assert_int_equal(kv_machine_version(log->machine), log->recording->version);
    judge(log, "end");
    same_bytes(&is, &was);
    kv_machine_check_invariants(loaded);
    assert_int_equal(kv_machine_state_hash(loaded), kv_machine_state_hash(log->machine));
    kv_machine_close(loaded);
    kv_buf_deinit(&is);
    kv_buf_deinit(&was);
}

static void a_log_gives_what_it_gave(void **state)
{
    (void)state;
    for (size_t i = 0; i < N_RECORDINGS; i++) {
        struct log log;

        log_open(&log, &recordings[i]);
        log.is_judged = true;
        run(&log, UINT64_MAX);
        assert_true(log.index > 400);
        end(&log);
        log_close(&log);
    }
}

/* As after a restart: what was read from a snapshot goes on as what was not. */
static void it_does_so_from_a_snapshot_on(void **state)
{
    (void)state;
    for (size_t i = 0; i < N_RECORDINGS; i++) {
        struct log log;

        log_open(&log, &recordings[i]);
        log.is_judged = true;
        for (run(&log, 300); log.left.size > 0; run(&log, log.index + 300)) {
            struct kv_buf bytes = snapshot_of(log.machine);

            kv_machine_close(log.machine);
            log.machine = load(&bytes);
            kv_machine_on_wake(log.machine, on_wake, &log);
            kv_buf_deinit(&bytes);
        }
        end(&log);
        log_close(&log);
    }
}

/* The judge can find a difference: an entry that is left out shows at the next hash. */
static void a_difference_shows(void **state)
{
    struct log log;
    char line[64];
    unsigned long long was = 0;

    (void)state;
    log_open(&log, &recordings[0]);
    run(&log, 20);
    log.left = kv_slice_of(log.left.data + 4 + kv_get_u32(log.left.data),
                           log.left.size - 4 - kv_get_u32(log.left.data));
    log.index++;
    assert_non_null(fgets(line, sizeof line, log.results));
    run(&log, 63);
    log.index++;
    apply(&log, kv_slice_of(log.left.data + 4, kv_get_u32(log.left.data)));
    assert_non_null(fgets(line, sizeof line, log.results));
    assert_int_equal(sscanf(line, "%*s %llx", &was), 1);
    assert_int_not_equal(kv_machine_state_hash(log.machine), was);
    log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_gives_what_it_gave),
        cmocka_unit_test(it_does_so_from_a_snapshot_on),
        cmocka_unit_test(a_difference_shows),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
