/* Files of etcd from any bytes. A file is refused with a reason, or a node can load its state.
 *
 * The first byte chooses what the rest is: a db, a segment of the log, or an entry that gets a
 * record with the right checksum. */
#define _GNU_SOURCE /* memfd_create */
#include "common/assert.h"
#include "common/crc32c.h"
#include "proto/wire.h"
#include "server/machine/coordination/leases.h"
#include "server/offline/etcd/log.h"
#include "server/offline/etcd/state.h"

#include <sys/mman.h>
#include <unistd.h>

enum { ENTRY_BYTES_MAX = 4096 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int file_of(struct kv_slice bytes)
{
    const int fd = memfd_create("etcd", MFD_CLOEXEC);

    KV_ASSERT(fd >= 0 && write(fd, bytes.data, bytes.size) == (ssize_t)bytes.size);
    return fd;
}

static void load(struct kv_etcd_state *state)
{
    struct kv_machine_loader *loader = nullptr;
    struct kv_machine *machine = nullptr;
    struct kv_machine_stats stats;
    struct kv_error error;
    struct kv_buf raw;
    int more;

    kv_buf_init(&raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    KV_ASSERT(kv_machine_loader_open(&loader) == 0);
    while ((more = kv_etcd_state_next(state, &raw, &error)) == 1) {
        KV_ASSERT(kv_machine_loader_feed(loader, kv_buf_slice(&raw), &error) == 0);
    }
    KV_ASSERT(more == 0 && kv_machine_loader_finish(loader, &machine, &error) == 0);
    kv_machine_check_invariants(machine);
    kv_machine_stats(machine, &stats);
    KV_ASSERT(stats.keys == kv_etcd_keys_totals(state->keys)->keys);
    KV_ASSERT(stats.leases == state->n_leases && kv_machine_revision(machine) == state->revision);
    kv_machine_close(machine);
    kv_machine_loader_close(loader);
    kv_buf_deinit(&raw);
}

static void read_db(struct kv_slice bytes)
{
    const int fd = file_of(bytes);
    FILE *warnings = fopen("/dev/null", "w");
    struct kv_etcd_state state;
    struct kv_error error = {};

    KV_ASSERT(warnings);
    if (kv_etcd_state_init(&state, fd, warnings, &error) == 0 &&
        kv_etcd_state_check_sizes(&state, &error) == 0) {
        load(&state);
    } else {
        KV_ASSERT(error.status < 0 && error.status != KV_NO_MEMORY && error.message[0]);
    }
    kv_etcd_state_deinit(&state);
    (void)fclose(warnings);
    (void)close(fd);
}

static void read_segment(struct kv_slice bytes)
{
    const int fd = file_of(bytes);
    struct kv_slabs slabs;
    struct kv_leases leases;
    struct kv_etcd_log log = {.applied_index = 10, .leases = &leases};
    struct kv_error error;
    int status;

    kv_slabs_init(&slabs);
    kv_leases_init(&leases, &slabs);
    status = kv_etcd_log_read_segment(&log, fd, true, &error);
    KV_ASSERT(status == 0 || status == KV_CORRUPT);
    KV_ASSERT(log.newer_index == 0 || log.newer_index > log.applied_index);
    kv_leases_deinit(&leases);
    kv_slabs_deinit(&slabs);
    (void)close(fd);
}

static void read_entry(struct kv_slice entry)
{
    uint8_t segment[ENTRY_BYTES_MAX + 64];
    uint8_t *end = kv_wire_put(segment + 8, KV_WIRE_TAG(1, KV_WIRE_VARINT), 2);

    end = kv_wire_put(end, KV_WIRE_TAG(2, KV_WIRE_VARINT), kv_crc32c(entry.data, entry.size, 0));
    end = kv_wire_put_bytes(end, KV_WIRE_TAG(3, KV_WIRE_BYTES), entry);
    kv_put_u64(segment, (uint64_t)(end - segment - 8));
    read_segment(kv_slice_of(segment, (size_t)(end - segment)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    if (data[0] == 1) {
        read_segment(kv_slice_of(data + 1, size - 1));
    } else if (data[0] == 2 && size <= ENTRY_BYTES_MAX) {
        read_entry(kv_slice_of(data + 1, size - 1));
    } else {
        read_db(kv_slice_of(data + 1, size - 1));
    }
    return 0;
}
