#include "server/api/admin/console/json.h"

#include "proto/json.h"

#include <inttypes.h>

static size_t item_bytes_max(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    const bool is_key = message->descriptor == &kv__key_value__descriptor &&
                        field->offset == offsetof(Kv__KeyValue, key);

    return is_key ? KV_KEY_BYTES_MAX : KV_CONSOLE_ELEMENT_BYTES_MAX;
}

static size_t reply_bytes_max(const ProtobufCMessage *message,
                              const ProtobufCFieldDescriptor *field)
{
    const bool is_value = message->descriptor == &kv__key_value__descriptor &&
                          field->offset != offsetof(Kv__KeyValue, key);

    return is_value ? KV_CONSOLE_VALUE_BYTES_MAX : item_bytes_max(message, field);
}

static size_t list_max(const ProtobufCMessage *message)
{
    return message->descriptor == &kv__event__descriptor ? KV_CONSOLE_EVENT_ELEMENTS_MAX
                                                         : KV_CONSOLE_ROWS_MAX;
}

static const struct kv_json_style reply_style = {
    .base64 = KV_BASE64_URL, .bytes_max = reply_bytes_max, .list_max = list_max};
static const struct kv_json_style item_style = {
    .base64 = KV_BASE64_URL, .bytes_max = item_bytes_max, .list_max = list_max};

int kv_console_json_reply(struct kv_buf *to, const Kv__Reply *reply)
{
    struct kv_json_writer writer = {.to = to, .style = &reply_style};

    kv_json_add_message(&writer, &reply->base);
    return writer.status;
}

int kv_console_json_item(struct kv_buf *to, const Kv__StreamItem *item)
{
    struct kv_json_writer writer = {.to = to, .style = &item_style};

    kv_json_add_message(&writer, &item->base);
    return writer.status;
}

int kv_console_json_busy(struct kv_buf *to,
                         const struct kv_busy *busy,
                         double seconds,
                         bool is_complete)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_add_format(&writer,
                       "{\"seconds\":%.3f,\"complete\":%s,\"changes\":%" PRIu64 ",\"prefixes\":[",
                       seconds,
                       is_complete ? "true" : "false",
                       busy->total);
    for (size_t i = 0; i < busy->n_prefixes && i < KV_CONSOLE_ROWS_MAX; i++) {
        kv_json_add(&writer, i > 0 ? ",{\"prefix\":" : "{\"prefix\":");
        kv_json_add_string(&writer, busy->prefixes[i].text);
        kv_json_add_format(&writer, ",\"changes\":%" PRIu64 "}", busy->prefixes[i].changes);
    }
    kv_json_add(&writer, "]}");
    return writer.status;
}

int kv_console_json_user(struct kv_buf *to, const char *name)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_add(&writer, "{\"user\":");
    kv_json_add_string(&writer, name);
    kv_json_add(&writer, "}");
    return writer.status;
}
