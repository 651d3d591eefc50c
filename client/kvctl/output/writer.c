/* One writer for JSON, and for rows of text. */
#include "client/kvctl/output/output.h"
#include "common/format.h"

#include <float.h>
#include <inttypes.h>
#include <kv/keys.h>
#include <math.h>
#include <stdarg.h>

enum { NUMBER_BYTES = DBL_MAX_10_EXP + 32, NAME_BYTES = 64 };

struct kvctl_out kvctl_out_to(FILE *file, enum kvctl_format format)
{
    return (struct kvctl_out){
        .file = file, .format = format, .json = {.file = file, .escapes = KV_JSON_FOR_TERMINAL}};
}

/* ---------------------------------------------------------------- structure */

static void end_line(struct kvctl_out *out)
{
    if (out->has_cell && !(out->is_exact && out->format == KVCTL_VALUE)) {
        fputc('\n', out->file);
    }
    out->has_cell = false;
}

/* False: the value is no cell, because the format is JSON or leaves it out. */
static bool begin_cell(struct kvctl_out *out)
{
    if (out->format == KVCTL_JSON || out->hidden_depth > 0) {
        return false;
    }
    if (out->has_cell) {
        fputc('\t', out->file);
    }
    out->has_cell = true;
    return true;
}

static void end_value(struct kvctl_out *out, const char *name)
{
    if (out->format == KVCTL_JSON && out->depth == 0) {
        kv_json_end_line(&out->json);
    } else if (!name && out->hidden_depth == 0) {
        end_line(out);
    }
}

static void begin_level(struct kvctl_out *out,
                        const char *name,
                        void (*begin_json)(struct kv_json_writer *, const char *))
{
    if (out->format == KVCTL_JSON) {
        begin_json(&out->json, name);
    }
    out->depth++;
}

static void end_level(struct kvctl_out *out, void (*end_json)(struct kv_json_writer *))
{
    if (out->format == KVCTL_JSON) {
        end_json(&out->json);
    }
    if (out->hidden_depth == out->depth--) {
        out->hidden_depth = 0;
    }
    end_value(out, NULL);
}

void kvctl_out_begin(struct kvctl_out *out, const char *name)
{
    begin_level(out, name, kv_json_begin_object);
}

void kvctl_out_end(struct kvctl_out *out)
{
    end_level(out, kv_json_end_object);
}

void kvctl_out_begin_list(struct kvctl_out *out, const char *name)
{
    begin_level(out, name, kv_json_begin_array);
}

void kvctl_out_end_list(struct kvctl_out *out)
{
    end_level(out, kv_json_end_array);
}

void kvctl_out_name(struct kvctl_out *out, const char *name)
{
    if (out->format == KVCTL_JSON) {
        kv_json_put_name(&out->json, kv_slice_str(name));
    }
}

void kvctl_out_show(struct kvctl_out *out, enum kvctl_shown shown)
{
    const bool is_shown =
        shown == KVCTL_ALWAYS || (shown == KVCTL_IN_JSON_AND_TEXT && out->format == KVCTL_TEXT);

    /* What an outer object leaves out stays out. */
    if (out->hidden_depth == 0 || out->hidden_depth == out->depth) {
        out->hidden_depth = is_shown ? 0 : out->depth;
    }
}

void kvctl_out_prose(struct kvctl_out *out, const char *format, ...)
{
    va_list arguments;

    if (out->format == KVCTL_TEXT) {
        va_start(arguments, format);
        vfprintf(out->file, format, arguments);
        va_end(arguments);
    }
}

/* ---------------------------------------------------------------- values */

static void put_word(struct kvctl_out *out, const char *name, const char *json, const char *text)
{
    if (out->format == KVCTL_JSON) {
        kv_json_put_raw(&out->json, name, kv_slice_str(json));
    } else if (begin_cell(out)) {
        fputs(text, out->file);
    }
    end_value(out, name);
}

void kvctl_out_number(struct kvctl_out *out, const char *name, const char *format, ...)
{
    char text[NUMBER_BYTES];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    put_word(out, name, text, text);
}

void kvctl_out_u64(struct kvctl_out *out, const char *name, uint64_t number)
{
    kvctl_out_number(out, name, "%" PRIu64, number);
}

void kvctl_out_i64(struct kvctl_out *out, const char *name, int64_t number)
{
    kvctl_out_number(out, name, "%" PRId64, number);
}

void kvctl_out_score(struct kvctl_out *out, const char *name, double score)
{
    char text[32];

    kvctl_format_score(score, text, sizeof text);
    if (isfinite(score)) {
        put_word(out, name, text, text);
    } else {
        kvctl_out_string(out, name, text);
    }
}

void kvctl_out_bool(struct kvctl_out *out, const char *name, bool value)
{
    put_word(out, name, value ? "true" : "false", value ? "yes" : "no");
}

void kvctl_out_null(struct kvctl_out *out, const char *name, const char *text)
{
    put_word(out, name, "null", text);
}

void kvctl_out_nil(struct kvctl_out *out, const char *name)
{
    kvctl_out_null(out, name, out->format == KVCTL_TEXT ? "(nil)" : "");
}

void kvctl_out_text(struct kvctl_out *out, const char *name, struct kv_bytes text)
{
    if (out->format == KVCTL_JSON) {
        kv_json_put_text(&out->json, name, kv_slice_of(text.data, text.size));
    } else if (begin_cell(out)) {
        kvctl_print_raw(out->file, text);
    }
    end_value(out, name);
}

void kvctl_out_string(struct kvctl_out *out, const char *name, const char *text)
{
    kvctl_out_text(out, name, kv_bytes_str(text));
}

void kvctl_out_xid(struct kvctl_out *out, const char *name, struct kv_xid id)
{
    char text[KV_XID_TEXT_SIZE];

    kvctl_out_string(out, name, kv_xid_format(id, text));
}

static void put_bytes(struct kvctl_out *out,
                      const char *name,
                      struct kv_bytes bytes,
                      void (*print_text)(FILE *, struct kv_bytes))
{
    const struct kv_slice slice = kv_slice_of(bytes.data, bytes.size);
    char exact_name[NAME_BYTES];

    if (begin_cell(out)) {
        (out->format == KVCTL_TEXT ? print_text : kvctl_print_raw)(out->file, bytes);
    } else if (out->format == KVCTL_JSON && !kv_json_put_text(&out->json, name, slice)) {
        snprintf(exact_name, sizeof exact_name, "%s_base64", name);
        kv_json_put_base64(&out->json, exact_name, "", slice, KV_BASE64_STANDARD);
    }
}

void kvctl_out_bytes(struct kvctl_out *out, const char *name, struct kv_bytes bytes)
{
    put_bytes(out, name, bytes, kvctl_print_text);
}

void kvctl_out_key(struct kvctl_out *out, const char *name, struct kv_bytes bytes)
{
    put_bytes(out, name, bytes, kvctl_print_escaped);
}

void kvctl_out_label(struct kvctl_out *out, const char *name, struct kv_bytes bytes)
{
    if (out->format != KVCTL_VALUE) {
        kvctl_out_key(out, name, bytes);
    }
}

void kvctl_out_stored_key(struct kvctl_out *out, const char *name, struct kv_bytes key)
{
    if (!out->by_name) {
        kvctl_out_key(out, name, key);
    } else if (begin_cell(out)) {
        kvctl_print_key(out->file, key, true);
    }
}

void kvctl_out_pair_members(struct kvctl_out *out, const struct kv_pair *pair, bool keys_only)
{
    kvctl_out_key(out, "key", pair->key);
    if (keys_only) {
        /* Neither value nor size was asked for. */
    } else if ((pair->type == KV_TYPE_STRING && pair->elements == 0) ||
               pair->type == KV_TYPE_NONE) {
        kvctl_out_bytes(out, "value", pair->value);
    } else if (pair->type == KV_TYPE_COUNTER) {
        kvctl_out_i64(out, "value", pair->counter);
    } else if (pair->type != KV_TYPE_LIMITER) {
        kvctl_out_u64(out, "elements", pair->elements);
    }
    kvctl_out_string(out, "type", kv_type_name(pair->type));
    kvctl_out_i64(out, "create_revision", pair->create_revision);
    kvctl_out_i64(out, "mod_revision", pair->mod_revision);
    kvctl_out_i64(out, "version", pair->version);
    if (pair->lease_id != 0) {
        kvctl_out_i64(out, "lease_id", pair->lease_id);
    }
    if (pair->flags != 0) {
        kvctl_out_u64(out, "flags", pair->flags);
    }
    if (pair->expires_at_ms != 0) {
        kvctl_out_i64(out, "expires_at_ms", pair->expires_at_ms);
    }
}

void kvctl_out_pair(struct kvctl_out *out,
                    const char *name,
                    const struct kv_pair *pair,
                    bool keys_only)
{
    if (out->format != KVCTL_JSON) {
        const bool is_cell = begin_cell(out);

        if (is_cell && out->format == KVCTL_TEXT) {
            kvctl_print_value(out->file, pair, out->by_name);
        } else if (is_cell) {
            kvctl_print_raw_value(out->file, pair);
        }
        end_value(out, name);
        return;
    }
    kvctl_out_begin(out, name);
    kvctl_out_pair_members(out, pair, keys_only);
    kvctl_out_end(out);
}
