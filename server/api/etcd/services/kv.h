/* The operations of the service KV, each alone or in a transaction. Commands borrow from the
 * request, and responses from the reply. */
#ifndef KV_FRONT_ETCD_KV_H
#define KV_FRONT_ETCD_KV_H

#include "server/api/etcd/services/service.h"

/* --- range.c --- */

/* How the keys that the machine has found become the response. */
struct kv_etcd_range_plan {
    uint64_t limit;  /* of the client; 0: none */
    uint8_t sort_by; /* the sort target, if the front sorts; else KEY */
    bool keys_only;
    bool count_only; /* also: the filters let no key pass */
    bool has_total;  /* the result has the count; otherwise it is that of the keys */
    bool has_filter;
};

struct kv_etcd_range_command {
    Kv__Range range;
    Kv__KeyRange keys;
};

enum kv_etcd_error kv_etcd_range_check(const struct kv_net_call *call,
                                       const Etcd__RangeRequest *request);
/* Translates a request that has passed the check. */
struct kv_etcd_range_plan kv_etcd_range_command(const Etcd__RangeRequest *request,
                                                struct kv_etcd_range_command *ret_command);
/* Whether the machine has stopped at its own limits, after `found` keys in all. */
bool kv_etcd_range_is_partial(const struct kv_etcd_range_plan *plan,
                              const Kv__RangeResult *result,
                              uint64_t found);
/* Translates a complete result, without the header. False has ended the call. */
bool kv_etcd_range_response(struct kv_net_call *call,
                            const struct kv_etcd_range_plan *plan,
                            const Kv__RangeResult *result,
                            Etcd__RangeResponse *ret_response) KV_MUST_CHECK;
/* Translates keys into the scratch arena. NULL has ended the call. */
Etcd__KeyValue **kv_etcd_key_values(struct kv_net_call *call,
                                    Kv__KeyValue *const *kvs,
                                    size_t count,
                                    bool with_values) KV_MUST_CHECK;

void kv_etcd_range_message(struct kv_net_call *call, const ProtobufCMessage *request);
void kv_etcd_range_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply);
void kv_etcd_range_room(struct kv_net_call *call);
void kv_etcd_range_deinit(struct kv_net_call *call);
void kv_etcd_range_stream_message(struct kv_net_call *call, const ProtobufCMessage *request);
void kv_etcd_range_stream_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply);
void kv_etcd_range_stream_room(struct kv_net_call *call);

/* --- kv.c --- */

struct kv_etcd_delete_command {
    Kv__Delete delete_;
    Kv__KeyRange keys;
    Kv__KeyRange *ranges[1];
};

enum kv_etcd_error kv_etcd_keys_check(const struct kv_net_call *call,
                                      ProtobufCBinaryData key,
                                      ProtobufCBinaryData range_end);
enum kv_etcd_error kv_etcd_put_check(const struct kv_net_call *call,
                                     const Etcd__PutRequest *request);
void kv_etcd_put_command(const Etcd__PutRequest *request, Kv__Put *ret_put);
void kv_etcd_delete_command(const Etcd__DeleteRangeRequest *request,
                            struct kv_etcd_delete_command *ret_command);
/* These translate a result, without the header. False has ended the call. */
bool kv_etcd_put_response(struct kv_net_call *call,
                          const Kv__PutResult *result,
                          Etcd__PutResponse *ret_response) KV_MUST_CHECK;
bool kv_etcd_delete_response(struct kv_net_call *call,
                             const Kv__DeleteResult *result,
                             Etcd__DeleteRangeResponse *ret_response) KV_MUST_CHECK;
/* As kv_etcd_failed(), for a command with puts. has_lease: one of them names a lease. */
bool kv_etcd_put_failed(struct kv_net_call *call, const Kv__Reply *reply, bool has_lease);

/* --- txn.c --- */

void kv_etcd_txn_message(struct kv_net_call *call, const ProtobufCMessage *request);
void kv_etcd_txn_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply);

#endif
