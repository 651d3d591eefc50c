/* What the translation of the JSON commands tells their rendering. */
#ifndef KV_PROTO_REDIS_JSON_H
#define KV_PROTO_REDIS_JSON_H

#include "common/json/path.h"
#include "proto/redis/command.h"

/* How a JSON value becomes an answer. call->options has one of these. */
enum kv_redis_json_form {
    KV_REDIS_JSON_TEXT,    /* a bulk string of JSON */
    KV_REDIS_JSON_EXPAND1, /* the same, but numbers, booleans and null have their own types */
    KV_REDIS_JSON_EXPAND,  /* each value has its own type */
    KV_REDIS_JSON_RESP,    /* as JSON.RESP: an array or object is an array with its bracket */
};

#endif
