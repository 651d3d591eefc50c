/* Long strings for kvctl and the libraries of releases before 0.11.0. A list of keys has a long
 * string without its value (KeyValue in kv.proto). These clients would take that for an empty
 * value, and could store it. So they get an error in place of such an answer. */
#include "common/text/quote.h"
#include "proto/wire.h"
#include "server/api/native/frames.h"

#include <string.h>

#define ADVICE "a string above 8 MiB, which needs kvctl or a library of kvd 0.11.0 or newer"

/* Their addresses are the `owner` of a request whose answers are checked, or were refused. */
static char checked, refused;

/* A hello has no release, but all these clients route since 0.11.0. Another program that does not
 * route may be written for the kv.proto of 0.11.0, and rely on lists with long strings. */
bool kv_frames_is_old(const struct kv_decoded_hello *hello)
{
    static const char *const names[] = {"kvctl", "libkv", "python", "kvd for Node.js"};

    for (size_t i = 0; !hello->routes && i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(hello->client_name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool may_list_values(const Kv__Request *request)
{
    switch ((int)request->command_case) {
    case KV__REQUEST__COMMAND_RANGE:
        return !request->range->keys_only;
    case KV__REQUEST__COMMAND_WATCH:
        return !request->watch->keys_only;
    case KV__REQUEST__COMMAND_PUT:
        return request->put->return_previous;
    case KV__REQUEST__COMMAND_DELETE:
        return request->delete_->return_previous;
    case KV__REQUEST__COMMAND_KEY_HISTORY:
    case KV__REQUEST__COMMAND_TXN:
        return true;
    default:
        return false;
    }
}

void kv_frames_old_begin(struct kv_net_request *request, const Kv__Request *asked)
{
    if (kv_frames_of(request->conn)->is_old && may_list_values(asked)) {
        request->owner = &checked;
    }
}

/* Returns the key of a packed KeyValue that is a long string without its value; else no bytes. */
static struct kv_slice key_if_long(struct kv_slice packed)
{
    enum { KEY = 1, VALUE = 2, TYPE = 3, ELEMENTS = 10 };
    struct kv_wire_field fields[ELEMENTS + 1] = {0};
    struct kv_wire_field field;

    while (kv_wire_next(&packed, &field) && field.number <= ELEMENTS) {
        fields[field.number] = field;
    }
    return fields[TYPE].value == KV__TYPE__TYPE_STRING && fields[ELEMENTS].value > 0 &&
                   fields[VALUE].bytes.size == 0
               ? fields[KEY].bytes
               : kv_slice_of(NULL, 0);
}

static struct kv_slice
find_long(const ProtobufCMessageDescriptor *type, struct kv_slice packed, const Kv__Request *asked);

/* KV_TXN_DEPTH_MAX bounds the depth. NOLINTBEGIN(misc-no-recursion) */
/* Searches the replies of the operations that have asked for values. */
static struct kv_slice find_in_txn(struct kv_slice packed, const Kv__Txn *txn)
{
    enum { SUCCEEDED = 1, REPLIES = 2 };
    Kv__Request *const *branch = txn->otherwise;
    size_t n = txn->n_otherwise;
    struct kv_wire_field field;
    struct kv_slice key = {0};

    for (size_t i = 0; key.size == 0 && kv_wire_next(&packed, &field);) {
        if (field.number == SUCCEEDED) {
            branch = txn->then;
            n = txn->n_then;
        } else if (field.number == REPLIES && i < n) {
            const Kv__Request *asked = branch[i++];

            if (may_list_values(asked)) {
                key = find_long(&kv__reply__descriptor, field.bytes, asked);
            }
        }
    }
    return key;
}

/* Returns the first key that key_if_long() finds in a packed message. asked: NULL for a stream. */
static struct kv_slice
find_long(const ProtobufCMessageDescriptor *type, struct kv_slice packed, const Kv__Request *asked)
{
    struct kv_wire_field field;
    struct kv_slice key = {0};

    if (type == &kv__key_value__descriptor) {
        return key_if_long(packed);
    }
    if (type == &kv__txn_result__descriptor) {
        const bool is_txn = asked && asked->command_case == KV__REQUEST__COMMAND_TXN;

        return is_txn ? find_in_txn(packed, asked->txn) : key;
    }
    while (key.size == 0 && kv_wire_next(&packed, &field)) {
        const ProtobufCFieldDescriptor *known =
            protobuf_c_message_descriptor_get_field(type, (unsigned)field.number);

        if (known && known->type == PROTOBUF_C_TYPE_MESSAGE) {
            key = find_long(known->descriptor, field.bytes, asked);
        }
    }
    return key;
}
/* NOLINTEND(misc-no-recursion) */

/* TOO_LARGE would tell the client that a write has changed nothing. */
static void refuse(const struct kv_net_answer *answer, struct kv_slice key)
{
    const struct kv_net_request *request = answer->request;
    const bool is_done = request->op.cls == KV_COMMAND_WRITE && answer->code == KV__CODE__OK;
    Kv__Request asked = KV__REQUEST__INIT;
    struct kv_decoded_request decoded;
    char quoted[KV_QUOTED_NAME_BYTES];

    kv_quote_name(key, quoted, sizeof quoted);
    asked.id = request->id;
    kv_decoded_request_init(&decoded, &asked);
    decoded.cls = request->op.cls;
    decoded.status = kv_error_set(&decoded.error,
                                  is_done ? KV_OUTCOME_UNKNOWN : KV_TOO_LARGE,
                                  "%sthe value of %s is " ADVICE,
                                  is_done ? "the write is done, but " : "",
                                  quoted);
    kv_frames_submit(kv_frames_of(request->conn), NULL, &decoded);
}

bool kv_frames_old_refuses(const struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_net_request *request = answer->request;
    struct kv_error error;
    struct kv_slice key;

    if (request->owner == &refused) {
        return true;
    }
    key = request->is_stream ? find_long(&kv__stream_item__descriptor, bytes, NULL)
                             : find_long(&kv__reply__descriptor, bytes, request->op.request);
    if (key.size == 0) {
        return false;
    }
    request->owner = &refused;
    refuse(answer, key);
    if (!answer->final) {
        /* Without memory for it the stream ends with the connection. */
        (void)!kv_net_request_tell(request, KV_ITEM_CANCEL, 0, &error);
    }
    return true;
}
