#ifndef KV_TESTS_SUPPORT_REQUEST_H
#define KV_TESTS_SUPPORT_REQUEST_H

#include "proto/kv.pb-c.h"

#include <stdlib.h>
#include <string.h>

/* Returns a request that borrows the command, an initialized message such as a Kv__Put. A type that
 * serves two commands gives the one with the lower number. */
static inline Kv__Request request_for(void *command)
{
    const ProtobufCMessageDescriptor *type = ((ProtobufCMessage *)command)->descriptor;
    Kv__Request request = KV__REQUEST__INIT;

    for (unsigned i = 0; i < kv__request__descriptor.n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &kv__request__descriptor.fields[i];

        if (field->descriptor == type) {
            request.command_case = (Kv__Request__CommandCase)field->id;
            memcpy((char *)&request + field->offset, &command, sizeof command);
            return request;
        }
    }
    abort();
}

#endif
