/* How a DynamoDB stream lies in the store (docs/internals/dynamodb.md). The API writes these keys,
 * and the state machine drops old records from them. So a change needs a new machine version.
 *
 *   TABLE/d          the table's definition
 *   TABLE/s LABEL m  the stream's head, a string
 *   TABLE/s LABEL r  its records, a stream key
 *
 * Pure; any thread. */
#ifndef KV_PROTO_DYNAMODB_STREAM_KEYS_H
#define KV_PROTO_DYNAMODB_STREAM_KEYS_H

#include "common/bytes.h"

#include <stdbool.h>

enum {
    KV_DYNAMO_LABEL_BYTES = 23, /* the time of the creation: 2027-01-02T08:19:38.123 */
    KV_DYNAMO_STREAM_SUFFIX_BYTES = 1 + KV_DYNAMO_LABEL_BYTES + 1, /* after "TABLE/" */
    KV_DYNAMO_STREAM_KEY_BYTES_MAX = 1024, /* above the longest prefix and name of a table */
};

/* The value of a head. Numbers are big endian. The names of the key attributes come last. */
enum {
    KV_DYNAMO_HEAD_CREATED_AT = 0,
    KV_DYNAMO_HEAD_CLOSED_AT = 8,
    KV_DYNAMO_HEAD_HORIZON_MS_AT = 16,
    KV_DYNAMO_HEAD_HORIZON_SEQUENCE_AT = 24,
    KV_DYNAMO_HEAD_VIEW_AT = 32,
    KV_DYNAMO_HEAD_FIRST_NAME_SIZE_AT = 33,
    KV_DYNAMO_HEAD_NAMES_AT = 34,
    /* A bit beside the view: a full store has dropped the record at the horizon. */
    KV_DYNAMO_HEAD_EVICTED = 0x80,
};

static inline bool kv_dynamo_is_label(struct kv_slice text)
{
    static const uint8_t form[] = "0000-00-00T00:00:00.000";
    bool is_label = text.size == KV_DYNAMO_LABEL_BYTES;

    for (size_t i = 0; is_label && i < text.size; i++) {
        is_label = form[i] == (text.data[i] >= '0' && text.data[i] <= '9' ? '0' : text.data[i]);
    }
    return is_label;
}

/* Tells whether a key has the form of a stream's records, below any prefix. */
static inline bool kv_dynamo_is_records_key(struct kv_slice key)
{
    const uint8_t *suffix;

    if (key.size <= KV_DYNAMO_STREAM_SUFFIX_BYTES || key.size > KV_DYNAMO_STREAM_KEY_BYTES_MAX) {
        return false;
    }
    suffix = key.data + key.size - KV_DYNAMO_STREAM_SUFFIX_BYTES;
    return suffix[-1] == '/' && suffix[0] == 's' && key.data[key.size - 1] == 'r' &&
           kv_dynamo_is_label(kv_slice_of(suffix + 1, KV_DYNAMO_LABEL_BYTES));
}

#endif
