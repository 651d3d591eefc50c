#include "server/api/admin/console/json.h"

#include "proto/bytes.h"
#include "proto/json.h"
#include "proto/keyspace.h"
#include "proto/names/key_name.h"
#include "proto/redis/glob.h"
#include "server/api/admin/console/limits.h"
#include "server/api/admin/vitals.h"

#include <stdlib.h>
#include <string.h>

static size_t
item_bytes_max(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field, size_t)
{
    const bool is_key = message->descriptor == &kv__key_value__descriptor &&
                        field->offset == offsetof(Kv__KeyValue, key);
    const bool is_cursor = message->descriptor == &kv__range_result__descriptor;

    return is_key || is_cursor ? KV_LONG_KEY_BYTES_MAX : KV_CONSOLE_ELEMENT_BYTES_MAX;
}

/* The page needs a whole name to change its element. */
static size_t
name_bytes_max(const ProtobufCMessage *, const ProtobufCFieldDescriptor *, size_t size)
{
    return size <= KV_CONSOLE_NAME_BYTES_MAX ? size : KV_CONSOLE_ELEMENT_BYTES_MAX;
}

static size_t
edited_bytes_max(const ProtobufCMessage *, const ProtobufCFieldDescriptor *, size_t size)
{
    return size <= KV_CONSOLE_EDITED_BYTES_MAX ? size : KV_CONSOLE_ELEMENT_BYTES_MAX;
}

static size_t
reply_bytes_max(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field, size_t size)
{
    if (message->descriptor == &kv__key_value__descriptor &&
        field->offset != offsetof(Kv__KeyValue, key)) {
        return size <= KV_CONSOLE_WHOLE_BYTES_MAX ? size : KV_CONSOLE_VALUE_BYTES_MAX;
    }
    if (message->descriptor == &kv__key_value__descriptor ||
        message->descriptor == &kv__lease_info_result__descriptor ||
        strcmp(field->name, "cursor") == 0) {
        return size;
    }
    return name_bytes_max(message, field, size);
}

static size_t list_max(const ProtobufCMessage *message)
{
    return message->descriptor == &kv__event__descriptor ? KV_CONSOLE_EVENT_ELEMENTS_MAX
                                                         : KV_CONSOLE_ROWS_MAX;
}

static size_t list_without_elements(const ProtobufCMessage *message)
{
    return message->descriptor == &kv__elements_result__descriptor ? 0 : KV_CONSOLE_PROBES_MAX;
}

static const struct kv_json_style reply_style = {
    .base64 = KV_BASE64_URL, .bytes_max = reply_bytes_max, .list_max = list_max};
static const struct kv_json_style item_style = {
    .base64 = KV_BASE64_URL, .bytes_max = item_bytes_max, .list_max = list_max};
static const struct kv_json_style edited_style = {
    .base64 = KV_BASE64_URL, .bytes_max = edited_bytes_max, .list_max = list_max};
/* The request bounds its lists. */
static const struct kv_json_style scan_style = {.base64 = KV_BASE64_URL, .omits_defaults = true};
static const struct kv_json_style cursors_style = {
    .base64 = KV_BASE64_URL, .bytes_max = name_bytes_max, .list_max = list_without_elements};

static const struct kv_json_style *style_of(enum kv_console_form form)
{
    switch (form) {
    case KV_CONSOLE_BRIEF:
        return &item_style;
    case KV_CONSOLE_EDITED:
        return &edited_style;
    case KV_CONSOLE_SCAN:
        return &scan_style;
    case KV_CONSOLE_CURSORS:
        return &cursors_style;
    default:
        return &reply_style;
    }
}

int kv_console_json_reply(struct kv_buf *to, const Kv__Reply *reply, enum kv_console_form form)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_put_message(&writer, NULL, &reply->base, style_of(form));
    return writer.status;
}

int kv_console_json_item(struct kv_buf *to, const Kv__StreamItem *item)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_put_message(&writer, NULL, &item->base, &item_style);
    return writer.status;
}

int kv_console_json_matches(struct kv_buf *to,
                            const Kv__RangeResult *range,
                            struct kv_slice pattern)
{
    struct kv_redis_matcher *matcher = malloc(sizeof *matcher);
    struct kv_json_writer writer = {.to = to};
    size_t n_examined = 0;

    if (!matcher) {
        return KV_NO_MEMORY;
    }
    kv_redis_matcher_init(matcher, pattern);
    kv_json_begin_object(&writer, NULL);
    kv_json_begin_array(&writer, "kvs");
    for (size_t n_found = 0; n_examined < range->n_kvs && n_found < KV_CONSOLE_ROWS_MAX;) {
        const Kv__KeyValue *pair = range->kvs[n_examined++];

        if (kv_redis_matcher_accepts(matcher, kv_slice_of_proto(pair->key))) {
            kv_json_put_message(&writer, NULL, &pair->base, &reply_style);
            n_found++;
        }
    }
    kv_json_end_array(&writer);
    kv_json_put_uint(&writer, "examined", n_examined);
    if (range->more || n_examined < range->n_kvs) {
        /* A shard may have passed over nothing but keys that it does not serve. */
        const ProtobufCBinaryData last =
            n_examined < range->n_kvs ? range->kvs[n_examined - 1]->key : range->cursor;

        kv_json_put_base64(&writer, "last", "", kv_slice_of_proto(last), KV_BASE64_URL);
    }
    kv_json_end_object(&writer);
    free(matcher);
    return writer.status;
}

int kv_console_json_shards(struct kv_buf *to, const Kv__ShardState *state)
{
    const Kv__ShardMap *map = state->map;
    struct kv_json_writer writer = {.to = to};
    unsigned n_slots[UINT8_MAX + 1] = {0};

    for (size_t slot = 0; map && slot < map->owners.len; slot++) {
        n_slots[map->owners.data[slot]]++;
    }
    kv_json_begin_object(&writer, NULL);
    kv_json_begin_array(&writer, "shards");
    for (size_t i = 0; map && i < map->n_shards; i++) {
        kv_json_begin_object(&writer, NULL);
        kv_json_put_message(&writer, "shard", &map->shards[i]->base, &reply_style);
        kv_json_put_uint(&writer, "slots", n_slots[(uint8_t)map->shards[i]->number]);
        kv_json_end_object(&writer);
    }
    kv_json_end_array(&writer);
    kv_json_put_uint(&writer, "unknown_slots", n_slots[0]);
    kv_json_put_bool(&writer, "needs_repair", state->needs_repair);
    kv_json_put_bool(&writer, "is_replaced", state->is_replaced);
    kv_json_put_uint(&writer, "controller_ago_ms", state->controller_ago_ms);
    kv_json_end_object(&writer);
    return writer.status;
}

int kv_console_json_members(struct kv_buf *to,
                            const Kv__MemberListResult *members,
                            const struct kv_vitals *vitals)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_begin_object(&writer, NULL);
    kv_json_put_message(&writer, "member_list", &members->base, &reply_style);
    kv_vitals_write(vitals, &writer);
    kv_json_end_object(&writer);
    return writer.status;
}

int kv_console_json_history(struct kv_buf *to, const struct kv_vitals *vitals)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_begin_object(&writer, NULL);
    kv_timeline_write(&vitals->timeline, &writer);
    kv_json_end_object(&writer);
    return writer.status;
}

int kv_console_json_busy(struct kv_buf *to,
                         const struct kv_busy *busy,
                         double seconds,
                         bool is_complete)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_begin_object(&writer, NULL);
    kv_json_put_format(&writer, "seconds", "%.3f", seconds);
    kv_json_put_bool(&writer, "complete", is_complete);
    kv_json_put_uint(&writer, "changes", busy->total);
    kv_json_begin_array(&writer, "prefixes");
    for (size_t i = 0; i < busy->n_prefixes && i < KV_CONSOLE_ROWS_MAX; i++) {
        kv_json_begin_object(&writer, NULL);
        kv_json_put_string(&writer, "prefix", busy->prefixes[i].text);
        kv_json_put_uint(&writer, "changes", busy->prefixes[i].changes);
        kv_json_end_object(&writer);
    }
    kv_json_end_array(&writer);
    kv_json_end_object(&writer);
    return writer.status;
}

int kv_console_json_activity(struct kv_buf *to, const Kv__ActivityResult *result, size_t n_skipped)
{
    struct kv_json_writer writer = {.to = to};
    Kv__ActivityResult page = *result;

    page.n_clients = result->n_clients > n_skipped ? result->n_clients - n_skipped : 0;
    page.clients = page.n_clients > 0 ? result->clients + n_skipped : NULL;
    kv_json_put_message(&writer, NULL, &page.base, &reply_style);
    return writer.status;
}

int kv_console_json_names(struct kv_buf *to, struct kv_slice keys, const char *table_prefix)
{
    const struct kv_slice database_prefix = kv_slice_of(KV_DATABASE_PREFIX, KV_DATABASE_BYTES - 1);
    struct kv_json_writer writer = {.to = to};
    uint8_t buffer[KV_CONSOLE_NAME_BYTES_MAX];
    struct kv_slice key;

    kv_json_begin_object(&writer, NULL);
    kv_json_put_base64(&writer, "database_prefix", "", database_prefix, KV_BASE64_URL);
    kv_json_put_base64(&writer, "table_prefix", "", kv_slice_str(table_prefix), KV_BASE64_URL);
    kv_json_begin_array(&writer, "names");
    for (size_t i = 0; i < KV_CONSOLE_SCAN_KEYS_MAX && kv_console_next_part(&keys, &key); i++) {
        const struct kv_slice name = kv_key_name(key, buffer, sizeof buffer);

        if (name.data == key.data) {
            kv_json_put_null(&writer, NULL);
        } else {
            kv_json_put_base64(&writer, NULL, "", name, KV_BASE64_URL);
        }
    }
    kv_json_end_array(&writer);
    kv_json_end_object(&writer);
    return writer.status;
}

int kv_console_json_user(struct kv_buf *to, const char *name, bool may_edit)
{
    struct kv_json_writer writer = {.to = to};

    kv_json_begin_object(&writer, NULL);
    kv_json_put_string(&writer, "user", name);
    if (may_edit) {
        kv_json_put_bool(&writer, "may_edit", true);
    }
    kv_json_end_object(&writer);
    return writer.status;
}
