/* Inside libkv and kvctl: the ids of stream keys in kv.proto and in kv/xstream.h. */
#ifndef KV_CLIENT_XSTREAM_H
#define KV_CLIENT_XSTREAM_H

#include "proto/kv.pb-c.h"

#include <kv/xstream.h>

/* NULL is 0-0. */
static inline struct kv_xid kv_xid_of_proto(const Kv__StreamId *id)
{
    return id ? (struct kv_xid){id->ms, id->sequence} : (struct kv_xid){0, 0};
}

static inline Kv__StreamId kv_xid_to_proto(struct kv_xid id)
{
    Kv__StreamId message = KV__STREAM_ID__INIT;

    message.ms = id.ms;
    message.sequence = id.sequence;
    return message;
}

static inline bool kv_xid_is_zero(struct kv_xid id)
{
    return id.ms == 0 && id.sequence == 0;
}

/* Returns the time since `then_ms`, which is 0 if the clock was set back. */
static inline uint64_t kv_xstream_idle_ms(int64_t now_ms, int64_t then_ms)
{
    return now_ms > then_ms ? (uint64_t)now_ms - (uint64_t)then_ms : 0;
}

#endif
