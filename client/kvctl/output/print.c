/* Bytes on paper: escaped text, values, scores. */
#include "client/kvctl/output/output.h"
#include "common/format.h"
#include "common/text/json_records.h"
#include "common/text/text.h"

#include <inttypes.h>
#include <kv/keys.h>
#include <math.h>
#include <stdlib.h>

enum { MESSAGE_BYTES = 4096 };

bool kvctl_is_text(struct kv_bytes bytes)
{
    return kv_records_is_text(kv_slice_of(bytes.data, bytes.size));
}

bool kvctl_has_control(struct kv_bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        if (kv_utf8_control((const uint8_t *)bytes.data + i, bytes.size - i)) {
            return true;
        }
    }
    return false;
}

static void print_escape(FILE *file, uint8_t byte)
{
    switch (byte) {
    case '\n':
        fputs("\\n", file);
        break;
    case '\t':
        fputs("\\t", file);
        break;
    case '\\':
        fputs("\\\\", file);
        break;
    default:
        fprintf(file, "\\x%02x", byte);
    }
}

static void print_escaped(FILE *file, struct kv_bytes bytes, bool with_backslashes)
{
    const uint8_t *p = bytes.data;

    for (size_t i = 0; i < bytes.size;) {
        size_t length = kv_utf8_length(p + i, bytes.size - i);

        /* The other bytes of a control character follow as bad UTF-8. */
        if (length == 0 || kv_utf8_control(p + i, length) || (p[i] == '\\' && with_backslashes)) {
            print_escape(file, p[i]);
            i++;
        } else {
            fwrite(p + i, 1, length, file);
            i += length;
        }
    }
}

void kvctl_print_escaped(FILE *file, struct kv_bytes bytes)
{
    print_escaped(file, bytes, true);
}

void kvctl_print_line(FILE *file, const char *format, ...)
{
    char text[MESSAGE_BYTES];
    char line[4 * MESSAGE_BYTES + 1];
    /* Standard error has no buffer, and other processes write to it too. */
    FILE *whole = fmemopen(line, sizeof line, "w");
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    print_escaped(whole ? whole : file, kv_bytes_str(text), false);
    fputc('\n', whole ? whole : file);
    if (whole && fclose(whole) == 0) {
        fputs(line, file);
    }
}

void kvctl_print_text(FILE *file, struct kv_bytes bytes)
{
    const char *p = bytes.data;

    if (bytes.size > 1 && p[0] == '(' && p[bytes.size - 1] == ')') {
        fputc('\\', file);
    }
    kvctl_print_escaped(file, bytes);
}

void kvctl_print_text_value(FILE *file, const struct kv_pair *pair)
{
    switch (pair->type) {
    case KV_TYPE_NONE:
    case KV_TYPE_STRING:
        if (pair->elements > 0) {
            fprintf(file, "(string of %" PRIu64 " bytes)", pair->elements);
        } else {
            kvctl_print_text(file, pair->value);
        }
        break;
    case KV_TYPE_COUNTER:
        fprintf(file, "%" PRId64, pair->counter);
        break;
    case KV_TYPE_LIMITER:
        fputs("(limiter)", file);
        break;
    default:
        fprintf(file, "(%s of %" PRIu64 ")", kv_type_name(pair->type), pair->elements);
    }
}

void kvctl_print_raw_value(FILE *file, const struct kv_pair *pair)
{
    if (pair->type == KV_TYPE_COUNTER) {
        fprintf(file, "%" PRId64, pair->counter);
    } else {
        kvctl_print_raw(file, pair->value);
    }
}

void kvctl_print_raw(FILE *file, struct kv_bytes bytes)
{
    if (bytes.size > 0) {
        fwrite(bytes.data, 1, bytes.size, file);
    }
}

bool kvctl_print_quoted(FILE *file, struct kv_bytes text)
{
    const uint8_t *p = text.data;
    size_t done = 0;

    for (size_t i = 0; i < text.size; i++) {
        const size_t length = p[i] < 0x7f ? 0 : kv_utf8_control(p + i, text.size - i);

        if (length > 0) {
            fwrite(p + done, 1, i - done, file);
            fprintf(file, "\\u%04" PRIX32, kv_utf8_get(p + i, length));
            done = i + length;
        }
    }
    return done == text.size || fwrite(p + done, 1, text.size - done, file) == text.size - done;
}

void kvctl_format_score(double score, char *ret_text, size_t size)
{
    if (isinf(score)) {
        snprintf(ret_text, size, "%s", score > 0 ? "inf" : "-inf");
        return;
    }
    for (int digits = 15; digits <= 17; digits++) {
        snprintf(ret_text, size, "%.*g", digits, score);
        if (strtod(ret_text, NULL) == score) {
            break;
        }
    }
}

void kvctl_print_score(FILE *file, double score)
{
    char text[32];

    kvctl_format_score(score, text, sizeof text);
    fputs(text, file);
}
