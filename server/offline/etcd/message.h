/* Reads the small protobuf messages that etcd stores. */
#ifndef KV_OFFLINE_ETCD_MESSAGE_H
#define KV_OFFLINE_ETCD_MESSAGE_H

#include "proto/wire.h"

enum { KV_ETCD_FIELDS = 7 };

/* The last occurrence of the fields 1 to 6, by number. An absent field is 0 and empty. */
struct kv_etcd_message {
    struct kv_wire_field fields[KV_ETCD_FIELDS];
};

/* Borrows the bytes. Ignores fields with higher numbers. False: the message is malformed. */
static inline bool kv_etcd_message_read(struct kv_slice bytes, struct kv_etcd_message *ret_message)
{
    struct kv_wire_field field;

    *ret_message = (struct kv_etcd_message){};
    while (bytes.size > 0) {
        if (!kv_wire_next(&bytes, &field) || field.number == 0) {
            return false;
        }
        if (field.number < KV_ETCD_FIELDS) {
            ret_message->fields[field.number] = field;
        }
    }
    return true;
}

#endif
