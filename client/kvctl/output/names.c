/* On a terminal, the keys of databases and tables appear by name (proto/names/key_name.h). */
#include "client/kvctl/output/output.h"
#include "common/limits.h"
#include "proto/names/key_name.h"

#include <ctype.h>
#include <kv/keys.h>
#include <stdlib.h>
#include <string.h>

/* A key of a database is never cut. */
enum { NAME_BYTES = KV_LONG_KEY_BYTES_MAX + KV_KEY_NAME_BYTES_MIN };

static bool begins_with(struct kv_slice bytes, const char *text)
{
    return kv_slice_has_prefix(bytes, kv_slice_str(text));
}

bool kvctl_has_name(struct kv_bytes key)
{
    uint8_t buffer[KV_KEY_NAME_BYTES_MIN];

    return kv_key_name(kv_slice_of(key.data, key.size), buffer, sizeof buffer).data == buffer;
}

void kvctl_print_key(FILE *file, struct kv_bytes key, bool by_name)
{
    uint8_t buffer[NAME_BYTES];
    struct kv_slice name = kv_slice_of(key.data, key.size);

    if (by_name) {
        /* A plain key must not pass for a name. */
        if (begins_with(name, "[db ") || begins_with(name, "[table ") ||
            begins_with(name, "[empty key]")) {
            fputc('\\', file);
        }
        name = kv_key_name(name, buffer, sizeof buffer);
    }
    kvctl_print_escaped(file, kv_bytes_of(name.data, name.size));
}

void kvctl_print_value(FILE *file, const struct kv_pair *pair, bool by_name)
{
    /* The value of an index entry is the key of its item. */
    if (by_name && kvctl_has_name(pair->key) && *(const char *)pair->key.data != '\xff' &&
        pair->value.size > 0 && *(const char *)pair->value.data != '{' &&
        kvctl_has_name(pair->value)) {
        kvctl_print_key(file, pair->value, true);
    } else {
        kvctl_print_text_value(file, pair);
    }
}

/* Reads what kv_quote_name() has written, after its first quote. Returns the end of that. */
static const char *unquote(const char *text, uint8_t *to, size_t *ret_size)
{
    size_t size = 0;

    for (; *text && *text != '"' && size < KV_ERROR_MESSAGE_SIZE; size++) {
        if (text[0] == '\\' && text[1] == 'x' && isxdigit((uint8_t)text[2]) &&
            isxdigit((uint8_t)text[3])) {
            to[size] = (uint8_t)strtoul((const char[]){text[2], text[3], '\0'}, NULL, 16);
            text += 4;
        } else {
            to[size] = (uint8_t)*text++;
        }
    }
    *ret_size = size;
    return text;
}

void kvctl_name_quoted_keys(const char *message, char *ret_text, size_t size)
{
    FILE *file = fmemopen(memset(ret_text, 0, size), size - 1, "w");
    uint8_t key[KV_ERROR_MESSAGE_SIZE];

    if (!file) {
        snprintf(ret_text, size, "%s", message);
        return;
    }
    for (const char *quote; (quote = strchr(message, '"'));) {
        size_t key_size;
        const char *end = unquote(quote + 1, key, &key_size);
        const bool is_closed = *end == '"';

        /* A key without escapes is readable, and may be a word of advice. */
        if (is_closed && key_size < (size_t)(end - quote - 1) &&
            kvctl_has_name(kv_bytes_of(key, key_size))) {
            fwrite(message, 1, (size_t)(quote - message), file);
            kvctl_print_key(file, kv_bytes_of(key, key_size), true);
        } else {
            fwrite(message, 1, (size_t)(end - message) + is_closed, file);
        }
        message = end + is_closed;
    }
    fputs(message, file);
    fclose(file);
}
