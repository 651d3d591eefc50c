/* What a client of memcached may send, on a machine. Each request is valid, the answers end with a
 * whole line or packet, and neither pieces nor groups change them. A stranger causes no request. */
#include "tests/support/c/net/memcached_rig.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { BODY_SIZE = 8, CAS = 16, HEADER_BYTES = 24 };

static uint64_t packet_size(const uint8_t *header)
{
    return HEADER_BYTES + (uint64_t)kv_get_u32_be(header + BODY_SIZE);
}

static bool has_packet_with_cas(struct kv_slice in)
{
    for (uint64_t at = 0; at + HEADER_BYTES <= in.size; at += packet_size(in.data + at)) {
        if (kv_get_u64_be(in.data + at + CAS) != 0) {
            return true;
        }
    }
    return false;
}

/* Checks that the answers are whole, and clears the cas ids of packets. */
static void feed(struct memcached_rig *rig, struct kv_slice in, size_t step)
{
    struct kv_buf *out = &rig->out;

    memcached_rig_feed(rig, in, step);
    if (!rig->host.is_binary) {
        KV_ASSERT(out->size == 0 || memcmp(out->data + out->size - 2, "\r\n", 2) == 0);
        return;
    }
    for (size_t at = 0; at < out->size; at += packet_size(out->data + at)) {
        KV_ASSERT(at + HEADER_BYTES <= out->size && out->data[at] == 0x81);
        KV_ASSERT(at + packet_size(out->data + at) <= out->size);
        kv_put_u64_be(out->data + at + CAS, 0);
    }
}

/* The commands of a group share one revision, so their cas ids are other ones. */
static bool may_use_cas(struct kv_slice in)
{
    if (kv_memcached_is_binary(in)) {
        return has_packet_with_cas(in);
    }
    for (size_t i = 1; i < in.size; i++) {
        const uint8_t before = in.data[i - 1];
        const uint8_t byte = in.data[i];

        if ((before == 't' && byte == 's') || (before == 'c' && byte == 'a') ||
            (before == 'm' && byte == 'e') || (before == ' ' && (byte == 'c' || byte == 'C'))) {
            return true;
        }
    }
    return false;
}

static void expect_same(struct kv_slice in, size_t step, bool groups, const struct kv_buf *wanted)
{
    struct memcached_rig rig;

    memcached_rig_open(&rig);
    rig.groups = groups;
    feed(&rig, in, step);
    KV_ASSERT((groups && may_use_cas(in)) ||
              kv_slice_equal(kv_slice_of(rig.out.data, rig.out.size),
                             kv_slice_of(wanted->data, wanted->size)));
    memcached_rig_close(&rig);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct kv_slice in = kv_slice_of(data, size);
    struct memcached_rig rig;

    if (size == 0) {
        return 0;
    }
    memcached_rig_open(&rig);
    feed(&rig, in, size);
    expect_same(in, 1 + size / 64, false, &rig.out);
    expect_same(in, size, true, &rig.out);

    rig.reader = (struct kv_memcached_reader){0};
    rig.host.is_stranger = true;
    rig.n_requests = 0;
    feed(&rig, in, size);
    KV_ASSERT(rig.n_requests == 0);
    memcached_rig_close(&rig);
    return 0;
}
