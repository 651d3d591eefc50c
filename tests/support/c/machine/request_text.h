/* Requests from a text like protobuf's own: "put { key: 'a' return_previous: 1 }". Enums are
 * numbers, and texts have no escapes. A text that is malformed aborts the test. */
#ifndef KV_TESTS_SUPPORT_REQUEST_TEXT_H
#define KV_TESTS_SUPPORT_REQUEST_TEXT_H

#include "common/status.h"
#include "proto/kv.pb-c.h"

/* Returns an owned request: kv__request__free_unpacked(). */
Kv__Request *request_of(const char *format, ...) KV_PRINTF(1, 2);
/* Returns an owned message of any type: protobuf_c_message_free_unpacked(). */
void *message_of(const ProtobufCMessageDescriptor *type, const char *text);

#endif
