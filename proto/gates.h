/* Which parts of a request work only from a version of the machine on
 * (server/machine/state/state.h): the fields, commands and enum values of kv.proto with a comment
 * "since N", and no others. A request with one of them must not reach the log before that version
 * is active: members that do not know it would do something else. Pure; any thread. */
#ifndef KV_PROTO_GATES_H
#define KV_PROTO_GATES_H

#include <stdint.h>

struct kv_gate {
    const void *descriptor; /* of the message, or of the enum */
    uint32_t number;        /* of the field, or the value */
    uint32_t since;
    const char *message; /* as a request's field is called: hash_get; an enum's too */
    const char *name;    /* of the field, or the value */
};

/* Returns the gate of a message's field, or of an enum's value. NULL: it worked from the first
 * version on. */
const struct kv_gate *kv_gate_find(const void *descriptor, uint64_t number);

#endif
