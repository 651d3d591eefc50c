#include "proto/gates.h"

#include "proto/kv.pb-c.h"

#include <stddef.h>

#define KV_GATE_MESSAGE(message, name, number, since) \
    {&kv__##message##__descriptor, number, since, #message, name},
#define KV_GATE_ENUM KV_GATE_MESSAGE

/* In the order of their numbers. The last row ends every search. */
static const struct kv_gate gates[] = {
#include "proto/gates.inc"
    {NULL, UINT32_MAX, 0, "", ""}};

const struct kv_gate *kv_gate_find(const void *descriptor, uint64_t number)
{
    const struct kv_gate *gate = gates;

    for (size_t n = sizeof gates / sizeof gates[0]; n > 1; n -= n / 2) {
        gate += gate[n / 2 - 1].number < number ? n / 2 : 0;
    }
    for (; gate->descriptor && gate->number == number; gate++) {
        if (gate->descriptor == descriptor) {
            return gate;
        }
    }
    return NULL;
}
