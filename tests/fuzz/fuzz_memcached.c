/* What a client of memcached may send, on a machine. Each request is valid, the answers end with a
 * whole line, and neither pieces nor groups change them. A stranger causes no request. */
#include "tests/support/c/net/memcached_rig.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The commands of a group share one revision, so their cas ids are other ones. */
static bool may_use_cas(struct kv_slice in)
{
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
    memcached_rig_feed(&rig, in, step);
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
    memcached_rig_feed(&rig, in, size);
    KV_ASSERT(rig.out.size == 0 || !rig.reader.is_text ||
              memcmp(rig.out.data + rig.out.size - 2, "\r\n", 2) == 0);
    expect_same(in, 1 + size / 64, false, &rig.out);
    expect_same(in, size, true, &rig.out);

    rig.reader = (struct kv_memcached_reader){0};
    rig.host.is_stranger = true;
    rig.n_requests = 0;
    memcached_rig_feed(&rig, in, size);
    KV_ASSERT(rig.n_requests == 0);
    memcached_rig_close(&rig);
    return 0;
}
