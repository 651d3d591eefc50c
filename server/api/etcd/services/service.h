/* What the handlers of a method use. They call the host only through these functions, which count
 * commands, and drop responses after the end of the call. */
#ifndef KV_FRONT_ETCD_SERVICE_H
#define KV_FRONT_ETCD_SERVICE_H

#include "server/net/calls/call.h"

/* The state of a call, as the method's own struct. */
#define KV_ETCD_STATE(call, type)     \
    ((type *)(void *)((call)->state + \
                      0 * sizeof(char[sizeof(type) <= KV_ETCD_STATE_BYTES ? 1 : -1])))

#define KV_ETCD_SERVICE(name, methods)                          \
    {                                                           \
        (name), (methods), sizeof(methods) / sizeof(*(methods)) \
    }

/* --- commands: as in struct kv_etcd_host --- */
void kv_etcd_submit(struct kv_etcd_call *call, uint64_t tag, const Kv__Request *request);
void kv_etcd_cancel(struct kv_etcd_call *call, uint64_t tag);
void kv_etcd_credit(struct kv_etcd_call *call, uint64_t tag, uint64_t bytes);
void kv_etcd_progress(struct kv_etcd_call *call, uint64_t tag, const Kv__Request *request);

/* --- responses --- */
Etcd__ResponseHeader kv_etcd_header(const struct kv_etcd_call *call, int64_t revision);
void kv_etcd_send(struct kv_etcd_call *call, const ProtobufCMessage *response);
void kv_etcd_send_packed(struct kv_etcd_call *call, struct kv_slice head, struct kv_shared *rest);
bool kv_etcd_has_room(struct kv_etcd_call *call);
/* Sends the last response, and ends the call with KV_GRPC_OK. */
void kv_etcd_answer(struct kv_etcd_call *call, const ProtobufCMessage *response);
/* The same for a packed response, as the host's send_large takes it. */
void kv_etcd_answer_large(struct kv_etcd_call *call, struct kv_buf *packed);

/* --- ends: each does nothing if the call has ended --- */
void kv_etcd_end(struct kv_etcd_call *call, enum kv_grpc_code code, const char *text);
void kv_etcd_fail(struct kv_etcd_call *call, enum kv_etcd_error error);
void kv_etcd_fail_memory(struct kv_etcd_call *call);
/* Ends the call as kv_etcd_status_of() says. */
void kv_etcd_fail_code(struct kv_etcd_call *call, Kv__Code code, const char *message);
/* Ends the call if the reply is an error, and says whether it was. */
bool kv_etcd_failed(struct kv_etcd_call *call, const Kv__Reply *reply);

/* --- memory: NULL or false has ended the call --- */
/* Returns count * size bytes, not cleared, until the handler returns. */
void *kv_etcd_alloc(struct kv_etcd_call *call, size_t count, size_t size) KV_MUST_CHECK;
/* Returns accounted memory that lives as long as the call. It is a copy of data, unless that is
 * NULL. */
void *kv_etcd_keep(struct kv_etcd_call *call, const void *data, size_t size) KV_MUST_CHECK;
/* Accounts memory that the method allocates itself; negative: returns it. The rest is returned with
 * the call. False does not end the call. */
bool kv_etcd_hold(struct kv_etcd_call *call, int64_t bytes);

/* --- keys --- */
/* Translates key and range_end, which it borrows. An end at or before the key gives the empty range
 * [key, key). */
Kv__KeyRange kv_etcd_key_range(ProtobufCBinaryData key, ProtobufCBinaryData range_end);
/* Translates a key, which it borrows. With with_value, a counter's value is its digits, which lie
 * in the arena. False: the arena is full. */
bool kv_etcd_key_value(struct kv_arena *arena,
                       const Kv__KeyValue *from,
                       bool with_value,
                       Etcd__KeyValue *ret_kv) KV_MUST_CHECK;

#endif
