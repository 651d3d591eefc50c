#include "proto/gates.h"

#include "proto/kv.pb-c.h"

#include <stddef.h>

#define KV_GATE_MESSAGE(message, name, number, since) \
    {&kv__##message##__descriptor, number, since, #message, name},
#define KV_GATE_ENUM KV_GATE_MESSAGE

/* In the order of their numbers. */
static const struct kv_gate gates[] = {
#include "proto/gates.inc"
};

/* The rows of a number end before this index; 0: it has none. */
static const uint16_t ends[] = {
#include "proto/gate_ends.inc"
};

const struct kv_gate *kv_gate_find(const void *descriptor, uint64_t number)
{
    size_t end = number < sizeof ends / sizeof ends[0] ? ends[number] : 0;

    for (; end > 0 && gates[end - 1].number == number; end--) {
        if (gates[end - 1].descriptor == descriptor) {
            return &gates[end - 1];
        }
    }
    return NULL;
}
