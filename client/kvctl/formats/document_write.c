/* Typed keys to text. The notation is written as JSON, and YAML is made from that JSON. */
#include "client/kvctl/formats/document_stream.h"
#include "common/text/json_read.h"
#include "common/text/json_records.h"

#include <string.h>
#include <strings.h>
#include <yaml.h>

/* ---------------------------------------------------------------- JSON */

static struct kv_slice slice_of(struct kv_bytes bytes)
{
    return kv_slice_of(bytes.data, bytes.size);
}

static void put_name(struct kv_json_writer *writer, struct kv_bytes name)
{
    (name.size > 0 ? kv_records_put_name : kv_json_put_name)(writer, slice_of(name));
}

static void put_pairs(struct kv_json_writer *writer, const char *name, struct kv_bytes pairs)
{
    struct kv_bytes one;

    kv_json_begin_array(writer, name);
    while (kvctl_record_next_pair(&pairs, &one)) {
        kv_records_put_bytes(writer, NULL, slice_of(one));
    }
    kv_json_end_array(writer);
}

static void put_record(struct kv_json_writer *writer, const struct kvctl_record *record)
{
    const struct kvctl_record_member *member = kvctl_record_members(record->kind);

    kv_json_begin_object(writer, NULL);
    for (; member->name; member++) {
        const void *field = (const char *)record + member->offset;
        const struct kv_xid *id = field;

        switch (member->type) {
        case KVCTL_MEMBER_ID:
            kv_records_put_id(writer, member->name, id->ms, id->sequence);
            break;
        case KVCTL_MEMBER_NUMBER:
            kv_json_put_int(writer, member->name, *(const int64_t *)field);
            break;
        case KVCTL_MEMBER_BYTES:
            kv_records_put_bytes(writer, member->name, slice_of(*(const struct kv_bytes *)field));
            break;
        case KVCTL_MEMBER_PAIRS:
            put_pairs(writer, member->name, record->pairs);
            break;
        }
    }
    kv_json_end_object(writer);
}

static void
put_element(struct kv_json_writer *writer, enum kv_type type, const struct kvctl_element *element)
{
    char score[32];

    if (type == KV_TYPE_STREAM) {
        const struct kvctl_record record = kvctl_record_of(element);

        put_record(writer, &record);
    } else if (type == KV_TYPE_HASH || type == KV_TYPE_STRING) {
        put_name(writer, element->name);
        kv_records_put_field(writer, slice_of(element->value), element->ttl_ms);
    } else if (type == KV_TYPE_ZSET) {
        kvctl_format_score(element->score, score, sizeof score);
        put_name(writer, element->name);
        kv_records_put_score(writer, score);
    } else {
        kv_records_put_bytes(writer, NULL, slice_of(element->name));
    }
}

static void put_content(struct kv_json_writer *writer, const struct kvctl_entry *entry)
{
    static const char *const names[] = {
        [KV_TYPE_STRING] = "$pieces",
        [KV_TYPE_HASH] = "$hash",
        [KV_TYPE_LIST] = "$list",
        [KV_TYPE_SET] = "$set",
        [KV_TYPE_ZSET] = "$zset",
        [KV_TYPE_STREAM] = "$stream",
    };
    const bool is_mapping =
        entry->type == KV_TYPE_HASH || entry->type == KV_TYPE_ZSET || kvctl_has_pieces(entry);

    if (entry->type == KV_TYPE_STRING && !kvctl_has_pieces(entry)) {
        kv_records_put_bytes(writer, "$string", slice_of(entry->value));
        return;
    }
    if (entry->type == KV_TYPE_COUNTER) {
        kv_json_put_int(writer, "$counter", entry->counter);
        return;
    }
    (is_mapping ? kv_json_begin_object : kv_json_begin_array)(writer, names[entry->type]);
    for (size_t i = 0; i < entry->n_elements; i++) {
        put_element(writer, entry->type, &entry->elements[i]);
    }
    (is_mapping ? kv_json_end_object : kv_json_end_array)(writer);
}

void kvctl_entry_put_json(struct kv_json_writer *writer, const struct kvctl_entry *entry)
{
    const struct kv_key_attributes attributes = {entry->ttl_ms, entry->lease_id, entry->flags};
    const bool was_spaced = writer->is_spaced;

    writer->is_spaced = true;
    if (entry->type == KV_TYPE_STRING && !kvctl_has_pieces(entry) && !entry->ttl_ms &&
        !entry->lease_id && !entry->flags) {
        kv_records_put_bytes(writer, NULL, slice_of(entry->value));
    } else {
        kv_json_begin_object(writer, NULL);
        put_content(writer, entry);
        kv_records_put_attributes(writer, &attributes);
        kv_json_end_object(writer);
    }
    writer->is_spaced = was_spaced;
}

static void write_json(const struct kvctl_document *document, FILE *file)
{
    struct kv_json_writer writer = {
        .file = file, .escapes = KV_JSON_FOR_TERMINAL, .is_spaced = true};

    kv_json_begin_object(&writer, NULL);
    for (size_t i = 0; i < document->n_entries; i++) {
        kv_json_indent(&writer, "\n  ");
        put_name(&writer, document->entries[i].key);
        kvctl_entry_put_json(&writer, &document->entries[i]);
    }
    if (document->n_entries > 0) {
        kv_json_end_line(&writer);
    }
    kv_json_end_object(&writer);
    kv_json_end_line(&writer);
}

/* ---------------------------------------------------------------- YAML */

/* What other readers of YAML would not take for a text is quoted: the booleans, nulls, numbers,
 * dates, merge key and value key of YAML 1.1 and 1.2, and Ruby's :symbols. */
static bool is_special(struct kv_bytes text)
{
    static const char *const words[] = {
        "true", "false", "yes", "no", "on", "off", "null", "~", "y", "n", "<<", "="};
    const char *p = text.data;

    if (text.size == 0 || strchr("0123456789+-.:", p[0])) {
        return true;
    }
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (strlen(words[i]) == text.size && strncasecmp(words[i], p, text.size) == 0) {
            return true;
        }
    }
    return false;
}

/* Several lines stay lines where a block gives back exactly what it was given. */
static yaml_scalar_style_t style_of(enum kv_json_kind kind, struct kv_bytes text)
{
    const char *p = text.data;
    bool lines = false;

    if (kind != KV_JSON_STRING && kind != KV_JSON_NAME) {
        return YAML_PLAIN_SCALAR_STYLE;
    }
    if (is_special(text) || strchr(" \t\n", p[0])) {
        return YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    }
    for (size_t i = 0; i < text.size; i++) {
        if (p[i] == '\n' && kind != KV_JSON_NAME &&
            (i + 1 == text.size || !strchr(" \t\n", p[i + 1]))) {
            lines = true;
        } else if ((unsigned char)p[i] < 0x20 || (unsigned char)p[i] >= 0x7f) {
            return YAML_DOUBLE_QUOTED_SCALAR_STYLE;
        }
    }
    return lines ? YAML_LITERAL_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE;
}

static bool emit_scalar(yaml_emitter_t *emitter, enum kv_json_kind kind, struct kv_bytes text)
{
    const char *exponent = kind == KV_JSON_NUMBER ? memchr(text.data, 'e', text.size) : NULL;
    yaml_event_t event;
    char number[40];

    /* In YAML 1.1 the score 1e+20 is a text: a float has a point. */
    if (exponent && !memchr(text.data, '.', text.size)) {
        const int size = (int)(exponent - (const char *)text.data);

        snprintf(number,
                 sizeof number,
                 "%.*s.0%.*s",
                 size,
                 (const char *)text.data,
                 (int)text.size - size,
                 exponent);
        text = kv_bytes_str(number);
    }
    return yaml_scalar_event_initialize(&event,
                                        NULL,
                                        NULL,
                                        text.size ? (yaml_char_t *)text.data : (yaml_char_t *)"",
                                        (int)text.size,
                                        1,
                                        1,
                                        style_of(kind, text)) &&
           yaml_emitter_emit(emitter, &event);
}

static bool emit_start(yaml_emitter_t *emitter, bool is_mapping)
{
    yaml_event_t event;
    bool done =
        is_mapping
            ? yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE)
            : yaml_sequence_start_event_initialize(
                  &event, NULL, NULL, 1, YAML_BLOCK_SEQUENCE_STYLE);

    return done && yaml_emitter_emit(emitter, &event);
}

static bool emit_end(yaml_emitter_t *emitter, bool is_mapping)
{
    yaml_event_t event;
    bool done = is_mapping ? yaml_mapping_end_event_initialize(&event)
                           : yaml_sequence_end_event_initialize(&event);

    return done && yaml_emitter_emit(emitter, &event);
}

/* Emits the members of a JSON object, whose strings are unescaped in their place. */
static bool emit_members(yaml_emitter_t *emitter, struct kv_buf *json)
{
    struct kv_json_reader reader = {
        .text = kv_buf_slice(json), .depth_max = KVCTL_DEPTH_MAX, .values_max = SIZE_MAX};
    bool is_good = kv_json_next(&reader).kind == KV_JSON_OBJECT;

    while (is_good && reader.depth > 0) {
        const bool is_in_mapping = !kv_json_is_in_array(&reader);
        const struct kv_json_token token = kv_json_next(&reader);
        uint8_t *text = json->data + token.offset;

        if (token.kind == KV_JSON_OBJECT || token.kind == KV_JSON_ARRAY) {
            is_good = emit_start(emitter, token.kind == KV_JSON_OBJECT);
        } else if (token.kind == KV_JSON_END) {
            is_good = reader.depth == 0 || emit_end(emitter, is_in_mapping);
        } else {
            is_good =
                token.kind != KV_JSON_FAULT &&
                emit_scalar(emitter, token.kind, kv_bytes_of(text, kv_json_unescape(&token, text)));
        }
    }
    return is_good;
}

/* libyaml passes whole characters. All but ASCII are in double quotes, where escapes are read. */
static int write_yaml(void *file, unsigned char *text, size_t size)
{
    return kvctl_print_quoted(file, kv_bytes_of(text, size));
}

static bool begin_yaml(yaml_emitter_t *emitter, FILE *file)
{
    yaml_event_t event;

    yaml_emitter_set_output(emitter, write_yaml, file);
    yaml_emitter_set_unicode(emitter, 1);
    yaml_emitter_set_width(emitter, -1);
    return yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING) &&
           yaml_emitter_emit(emitter, &event) &&
           yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1) &&
           yaml_emitter_emit(emitter, &event) && emit_start(emitter, true);
}

static bool end_yaml(yaml_emitter_t *emitter)
{
    yaml_event_t event;

    return emit_end(emitter, true) && yaml_document_end_event_initialize(&event, 1) &&
           yaml_emitter_emit(emitter, &event) && yaml_stream_end_event_initialize(&event) &&
           yaml_emitter_emit(emitter, &event);
}

static int emit_entries(const struct kvctl_document *document,
                        yaml_emitter_t *emitter,
                        struct kv_error *ret_error)
{
    struct kv_buf json;
    int status = 0;

    kv_buf_init(&json, KVCTL_DOCUMENT_BYTES_MAX);
    for (size_t i = 0; i < document->n_entries && status == 0; i++) {
        struct kv_json_writer writer = {.to = &json, .escapes = KV_JSON_MINIMAL};

        kv_buf_clear(&json);
        kv_json_begin_object(&writer, NULL);
        put_name(&writer, document->entries[i].key);
        kvctl_entry_put_json(&writer, &document->entries[i]);
        kv_json_end_object(&writer);
        if (writer.status != 0) {
            status = kv_error_set(ret_error, KV_NO_MEMORY, "out of memory for one value");
        } else if (!emit_members(emitter, &json)) {
            status = kv_error_set(ret_error, KV_IO, "cannot write the output");
        }
    }
    kv_buf_deinit(&json);
    return status;
}

/* ---------------------------------------------------------------- documents */

int kvctl_document_write(const struct kvctl_document *document,
                         enum kvctl_notation notation,
                         FILE *file,
                         struct kv_error *ret_error)
{
    yaml_emitter_t emitter;
    int status;

    if (notation == KVCTL_JSON_TEXT) {
        write_json(document, file);
        return 0;
    }
    if (!yaml_emitter_initialize(&emitter)) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    status = begin_yaml(&emitter, file) ? emit_entries(document, &emitter, ret_error)
                                        : kv_error_set(ret_error, KV_IO, "cannot write the output");
    if (status == 0 && !end_yaml(&emitter)) {
        status = kv_error_set(ret_error, KV_IO, "cannot write the output");
    }
    yaml_emitter_delete(&emitter);
    return status;
}

int kvctl_json_to_yaml(struct kv_buf *json, FILE *file, struct kv_error *ret_error)
{
    yaml_emitter_t emitter;
    bool is_written;

    if (!yaml_emitter_initialize(&emitter)) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    is_written = begin_yaml(&emitter, file) && emit_members(&emitter, json) && end_yaml(&emitter);
    yaml_emitter_delete(&emitter);
    return is_written ? 0 : kv_error_set(ret_error, KV_IO, "cannot write the output");
}
